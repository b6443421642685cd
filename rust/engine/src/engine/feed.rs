//! The feed: what other engines must learn of each commit, in commit order.
//!
//! An MTR enters the feed as soon as it has its LSNs. So a follower's writes can build on a commit that is not durable
//! yet, as the writer's own do. The sending engine is the *sequencer*, and each receiving engine is a *follower*.
//!
//! The feed copies an MTR once. Replicas in this process get that copy over a [`MemoryLink`]. Other processes get it
//! through the [`Subscriber`], with the changed keys and tables, because they cannot share the sequencer's.

use std::ops::Deref;
use std::sync::{Arc, OnceLock};

use aurora_page::{Lsn, ObjectId, PageId, Schema, wire};
use aurora_proto::Volume;
use aurora_redo::History;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::engine::Engine;
use crate::engine::memory_link::{FeedLog, MemoryLink, Redo};
use crate::engine::shared_ranges::{SharedRanges, SharedWords};
use crate::schema::counter::{CounterState, DraftCounter};
use crate::schema::table::Table;
use crate::sync::Mutex;
use crate::sync::atomic::{AtomicBool, Ordering};
use crate::txn::Forwarded;
use crate::txn::changed_keys::ChangedKeys;

/// Receives the feed. It is called under the commit lock, so it must not block.
pub trait Subscriber: Send + Sync {
    /// The feed starts after `at`, on this branch of the volume.
    fn start(&self, at: Lsn, branch: u64);
    /// Receives the next update, in commit order.
    fn publish(&self, update: Update);
    /// The memory through which the followers on this machine take auto-increment values, if there is any.
    fn shared_words(&self) -> Option<Arc<dyn SharedWords>> {
        None
    }
}

/// One message of the feed.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Update {
    /// An MTR was assigned its LSNs.
    Mtr(Box<MtrUpdate>),
    /// The volume has switched to another timeline, as in a backtrack.
    Branch(BranchUpdate),
    /// Transactions must not begin below this LSN; see [`Engine::begin_hold`].
    Hold(Lsn),
}

/// An MTR with its LSNs, and the keys and tables that it changes.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct MtrUpdate {
    #[serde(serialize_with = "write_redo", deserialize_with = "read_redo")]
    redo: Arc<Redo>,
    pub(crate) keys: ChangedKeys,
    pub(crate) catalog: Vec<CatalogChange>,
    /// The tables whose auto-increment counters it sets. Followers must discard the values that they have drawn.
    pub(crate) reset_counters: Vec<ObjectId>,
    /// The name of the member that ran the transaction.
    pub(crate) writer: Option<String>,
}

fn write_redo<S: Serializer>(redo: &Arc<Redo>, serializer: S) -> Result<S::Ok, S::Error> {
    Redo::serialize(redo, serializer)
}

fn read_redo<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Arc<Redo>, D::Error> {
    Redo::deserialize(deserializer).map(Arc::new)
}

impl Deref for MtrUpdate {
    type Target = Redo;

    fn deref(&self) -> &Redo {
        &self.redo
    }
}

impl MtrUpdate {
    /// The page and the LSN of each record.
    pub fn pages(&self) -> impl Iterator<Item = (PageId, Lsn)> {
        let records = self.mtr.records.iter().zip(self.numbered.base.0..);
        records.map(|(record, lsn)| (record.page, Lsn(lsn)))
    }
}

/// A timeline switch, described by the arguments of [`Engine::rebranch`].
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct BranchUpdate {
    /// The new timeline.
    pub history: History,
    /// The old and the new timeline are identical up to this LSN.
    pub common: Lsn,
    /// Cached pages at or below this LSN stay valid. `None` means that all cached pages must be discarded.
    pub kept: Option<Lsn>,
    /// The branch point: the LSN on the new timeline from which the database continues. It is above `common` if the new
    /// timeline has commits that the old one lacks, as when a backtrack is undone.
    pub at: Lsn,
}

/// A change that affects a whole table.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) enum CatalogChange {
    /// The table was created, or its indexes, constraints or statistics changed.
    Defined(StoredTable),
    /// The table that had this id was altered, renamed or given a new id. The second field is its new catalog row.
    Altered(ObjectId, StoredTable),
    Dropped(ObjectId),
    Loaded(ObjectId),
}

/// A table's row in the catalog.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct StoredTable {
    pub name: String,
    pub id: ObjectId,
    pub root: PageId,
    pub schema: Schema,
    pub version: u64,
    #[serde(with = "wire::bytes")]
    pub definition: Vec<u8>,
    pub since: Lsn,
    /// The auto-increment counter, if an uncommitted transaction has set it. `None` for a committed definition.
    pub draft_counter: Option<CounterState>,
}

impl StoredTable {
    pub fn of(table: &Table) -> StoredTable {
        StoredTable {
            name: table.name.clone(),
            id: table.id,
            root: table.root,
            schema: table.schema.clone(),
            version: table.version,
            definition: table.definition.encode(),
            since: table.since,
            draft_counter: table.draft_counter.as_ref().map(DraftCounter::get),
        }
    }
}

/// The feed of a volume, which all its instances in one process share. It is fed only under the commit lock.
#[derive(Default)]
pub(crate) struct Feed {
    /// Whether the subscriber gets MTRs.
    on: AtomicBool,
    pub log: Arc<FeedLog>,
    /// The name of the member that runs on the sequencer.
    own_name: OnceLock<String>,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    subscriber: Option<Arc<dyn Subscriber>>,
    /// This field and the next three accumulate for the MTR that is being built.
    keys: ChangedKeys,
    catalog: Vec<CatalogChange>,
    reset_counters: Vec<ObjectId>,
    writer: Option<String>,
    /// The last MTR with a [`CatalogChange`], or the start of the feed.
    catalog_changed: Lsn,
}

impl Feed {
    #[inline]
    pub fn is_on(&self) -> bool {
        self.on.load(Ordering::Acquire)
    }

    pub fn note_keys(&self, keys: ChangedKeys, forwarded: Option<&Forwarded>) {
        if self.is_on() {
            let mut state = self.state.lock();
            state.keys = keys;
            state.writer = forwarded.map(|forwarded| forwarded.writer.clone());
        }
    }

    /// Records that the next MTR sets this table's counter.
    pub fn note_counter_reset(&self, id: ObjectId) {
        if self.is_on() {
            self.state.lock().reset_counters.push(id);
        }
    }

    pub fn note_catalog(&self, change: impl FnOnce() -> CatalogChange) {
        if self.is_on() {
            self.state.lock().catalog.push(change());
        }
    }

    /// Returns an upper bound on the LSN of the last catalog change. Changes from before the start of the feed or the
    /// last timeline switch are not tracked, so the bound is never below that point.
    pub fn catalog_changed(&self) -> Lsn {
        self.state.lock().catalog_changed
    }

    /// Takes in an MTR that has just been assigned its LSNs, if anybody needs it. The links get it at once, so that
    /// they miss no MTR even if the engine crashes now. The result is for [`Feed::publish_mtr`].
    #[inline]
    pub fn add(&self, copy: impl FnOnce() -> Redo, log_bytes: usize) -> Option<Arc<Redo>> {
        let (has_links, is_on) = (self.log.has_links(), self.is_on());
        let redo = (has_links || is_on).then(|| Arc::new(copy()))?;
        if has_links {
            self.log.push(redo.clone(), log_bytes);
        }
        is_on.then_some(redo)
    }

    /// Sends an MTR to the subscriber, with the keys, catalog changes and counter values recorded since the previous
    /// MTR. Returns the name of the follower that ran it.
    pub fn publish_mtr(&self, redo: Arc<Redo>) -> Option<String> {
        let mut state = self.state.lock();
        if !state.catalog.is_empty() {
            state.catalog_changed = redo.numbered.last;
        }
        let follower = state.writer.take();
        let update = MtrUpdate {
            redo,
            keys: std::mem::take(&mut state.keys),
            catalog: std::mem::take(&mut state.catalog),
            reset_counters: std::mem::take(&mut state.reset_counters),
            writer: follower.clone().or_else(|| self.own_name.get().cloned()),
        };
        let subscriber = state.subscriber.clone();
        drop(state);
        if let Some(subscriber) = subscriber {
            subscriber.publish(Update::Mtr(Box::new(update)));
        }
        follower
    }

    pub fn publish_hold(&self, until: Lsn) {
        let subscriber = self.state.lock().subscriber.clone();
        if let Some(subscriber) = subscriber {
            subscriber.publish(Update::Hold(until));
        }
    }

    pub fn publish_branch(&self, update: BranchUpdate) {
        self.log.rebranch(update.at);
        let mut state = self.state.lock();
        if self.is_on() {
            state.catalog_changed = update.at;
        }
        let subscriber = state.subscriber.clone();
        drop(state);
        if let Some(subscriber) = subscriber {
            subscriber.publish(Update::Branch(update));
        }
    }
}

impl<V: Volume> Engine<V> {
    /// Opens a link that delivers every later MTR, and returns it with the last LSN before them.
    pub fn open_link(&self) -> (MemoryLink, Lsn) {
        let link = MemoryLink::new(&self.feed.log);
        let at = link.open(|| self.volume.last_assigned_lsn());
        (link, at)
    }

    /// Names the member that runs on this sequencer, for the write conflicts that its commits cause.
    pub fn set_own_member(&self, name: &str) {
        let _ = self.feed.own_name.set(name.to_owned());
    }

    /// Keeps MTRs out of the feed while there is no follower, which saves a copy of each.
    pub fn pause_feed(&self) {
        let _committing = self.committing.lock();
        self.feed.on.store(false, Ordering::Release);
        self.feed.state.lock().catalog_changed = Lsn::MAX;
    }

    /// Starts the feed again after [`Engine::pause_feed`]. Returns false if another engine has become the writer.
    pub fn resume_feed(&self) -> bool {
        let committing = self.committing.lock();
        if !self.is_writer() && !self.is_crashed() {
            return false;
        }
        let mut state = self.feed.state.lock();
        if let Some(subscriber) = state.subscriber.clone().filter(|_| !self.feed.is_on()) {
            state.catalog_changed = self.published();
            drop(state);
            subscriber.start(self.published(), committing.branch);
            self.feed.on.store(true, Ordering::Release);
        }
        true
    }

    /// Sets or removes the feed's subscriber. Must be called on the writer.
    pub fn subscribe(&self, subscriber: Option<Arc<dyn Subscriber>>) {
        let committing = self.committing.lock();
        let at = self.published();
        if let Some(subscriber) = &subscriber {
            subscriber.start(at, committing.branch);
        }
        let words = subscriber.as_ref().and_then(|it| it.shared_words());
        let mut ranges = self.sequences.lock();
        ranges.share(words);
        ranges.shared.iter().for_each(SharedRanges::close_all);
        drop(ranges);
        self.feed.on.store(subscriber.is_some(), Ordering::Release);
        *self.feed.state.lock() = State {
            subscriber,
            catalog_changed: at,
            ..State::default()
        };
    }
}
