//! What the threads of a storage server share.
//!
//! Lock order: [`State::slot`], [`Served::background`], [`Served::blobs`], [`Served::repairs`], [`Served::marking`],
//! [`Served::wal`], [`Served::host`]. The other locks are leaves.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::{Duration, Instant, UNIX_EPOCH};

use aurora_node::policy::LoadMeter;
use aurora_node::wire::{Identity, Report, Size};
use aurora_node::{
    Checkpoint, CorruptionRepair, Directory, Found, HistoryMeter, Host, HostError, Idleness, Marks,
    Node, Out, RefillLimit, Seed, Testimony,
};
use aurora_page::Lsn;
use aurora_proto::{Manifest, VolumeState};
use aurora_redo::BlobId;
use parking_lot::{Condvar, Mutex, RwLock};

use crate::backoff::Backoff;
use crate::connection::Connection;
use crate::link::Dialer;
use crate::server::peers::Peers;
use crate::server::work::{Queue, Worker};

/// Lines for the log that nobody has taken. Older ones are dropped.
const EVENTS_MAX: usize = 256;
/// A connection flushes the node itself if the upkeep thread is this far behind. That slows the writer down.
const UNFLUSHED_BYTES_MAX: u64 = 128 << 20;
/// The limit on background I/O until a writer sends its own.
const BACKGROUND_BYTES_PER_S: u64 = 64 << 20;

/// See the module.
pub(super) struct State {
    pub(super) directory: Directory,
    zone: String,
    pub(super) dialer: Dialer,
    /// Requests and upkeep hold it for reading. It is written to replace the node.
    pub(super) slot: RwLock<Slot>,
    /// Why it could not create a node. It is no spare until its disk takes writes again.
    pub(super) unusable: Mutex<Option<String>>,
    /// The writer's limit on the I/O of compaction and scrubbing.
    pub(super) background_bytes_per_s: AtomicU64,
    /// The connection of each instance that has named itself.
    pub(super) instances: Mutex<BTreeMap<u64, Arc<Connection>>>,
    pub(super) events: Events,
    /// Lets the upkeep thread rest.
    pub(super) backoff: Backoff,
    pub(super) work: Queue,
    pub(super) worker: Arc<dyn Worker>,
    /// The folders of discarded records, as of the last look.
    discarded: Mutex<Vec<String>>,
    is_stopped: Mutex<bool>,
    stopping: Condvar,
}

/// What the server holds.
pub(super) enum Slot {
    /// No node, or one whose files are lost.
    Blank,
    Served(Box<Served>),
}

/// A node that is open.
pub(super) struct Served {
    pub(super) identity: Identity,
    /// Held during compaction and a trim, while data from a peer is on its way to disk, and while the epoch changes.
    /// Garbage collection removes the blobs of older epochs that the store has no reference to.
    pub(super) background: Mutex<()>,
    /// Held during a sync, and while a checkpoint is taken.
    pub(super) wal: Mutex<()>,
    pub(super) host: Mutex<Host>,
    /// Held while a blob is written, because the writer and a peer may send the same one.
    pub(super) blobs: Mutex<()>,
    /// The bytes of the blobs that it has taken and not yet acknowledged.
    pub(super) arriving_bytes: AtomicU64,
    /// The blobs that it has asked its peers for, and that have not arrived.
    pub(super) wanted_blobs: Mutex<BTreeSet<BlobId>>,
    /// The size of a blob whose write has failed. The node opens again only with room for that.
    pub(super) needed_bytes: AtomicU64,
    pub(super) refill_limit: Mutex<RefillLimit>,
    pub(super) peers: Mutex<Peers>,
    /// Why it answers nothing until it has been opened again.
    pub(super) failure: Mutex<Option<String>>,
    /// The highest epoch that it has promised, also after a failure.
    promised: AtomicU64,
    /// Only the upkeep thread locks it.
    pub(super) repairs: Mutex<CorruptionRepair>,
    pub(super) repaired: AtomicU64,
    /// Whether it has corruption that it cannot repair.
    pub(super) is_corrupt: AtomicBool,
    pub(super) size: Mutex<Size>,
    /// Only the upkeep thread locks these.
    pub(super) idleness: Mutex<Idleness>,
    pub(super) history: Mutex<HistoryMeter>,
    /// With the time of its last measurement.
    pub(super) load: Mutex<(LoadMeter, Instant)>,
    /// Whether garbage collection waits for a flush.
    pub(super) flush_soon: AtomicBool,
    /// The marks that are on disk.
    marks: Mutex<Marks>,
    /// Held while they are written.
    pub(super) marking: Mutex<()>,
    /// See [`Report::reviewed`].
    pub(super) reviewed: AtomicU64,
    /// The first LSN of the last interval of the timeline whose records it has put into a folder.
    pub(super) kept: Mutex<Option<Lsn>>,
    /// Tells this opening of the node from the others.
    pub(super) opening: u64,
}

impl Served {
    fn new(identity: Identity, host: Host, marks: Marks) -> Box<Served> {
        Box::new(Served {
            identity,
            background: Mutex::default(),
            wal: Mutex::default(),
            host: Mutex::new(host),
            blobs: Mutex::default(),
            arriving_bytes: AtomicU64::new(0),
            wanted_blobs: Mutex::default(),
            needed_bytes: AtomicU64::new(0),
            refill_limit: Mutex::default(),
            peers: Mutex::default(),
            failure: Mutex::default(),
            promised: AtomicU64::new(0),
            repairs: Mutex::default(),
            repaired: AtomicU64::new(0),
            is_corrupt: AtomicBool::new(false),
            size: Mutex::default(),
            idleness: Mutex::default(),
            history: Mutex::default(),
            load: Mutex::new((LoadMeter::default(), Instant::now())),
            flush_soon: AtomicBool::new(false),
            marks: Mutex::new(marks),
            marking: Mutex::default(),
            reviewed: AtomicU64::new(0),
            kept: Mutex::default(),
            opening: UNIX_EPOCH.elapsed().unwrap_or_default().as_nanos() as u64,
        })
    }

    /// Writes the marks if there is a new manifest or, `with_wal`, if the WAL has grown.
    pub(super) fn mark(&self, directory: &Directory, with_wal: bool) -> io::Result<()> {
        let _marking = self.marking.lock();
        let before = *self.marks.lock();
        let newer = self.peers.lock().manifest.clone();
        let newer = newer.filter(|it| it.version > before.seen_version);
        let seen_version = newer.as_ref().map_or(before.seen_version, |it| it.version);
        if seen_version == before.seen_version && !with_wal {
            return Ok(());
        }
        let wal_groups = {
            let (_wal, host) = (self.wal.lock(), self.host.lock());
            let log = host.log.as_ref();
            log.map_or(before.wal_groups, |log| log.position().groups())
        };
        let marks = Marks {
            wal_groups,
            seen_version,
        };
        if marks != before {
            // The manifest of a recovery has the new epoch, but not yet its timeline.
            let newer = newer.filter(|it| it.state != VolumeState::Recovering);
            directory.write_marks(marks, newer.as_deref())?;
            *self.marks.lock() = marks;
        }
        Ok(())
    }

    /// Writes a manifest to disk, unless a later one is there. The node acts on it only once it is configured with it.
    pub(super) fn keep(&self, directory: &Directory, manifest: &Manifest) -> io::Result<()> {
        let _marking = self.marking.lock();
        let mut marks = *self.marks.lock();
        if manifest.version > marks.seen_version {
            marks.seen_version = manifest.version;
            directory.write_marks(marks, Some(manifest))?;
            *self.marks.lock() = marks;
        }
        Ok(())
    }

    /// See [`Testimony`]. `None` after a failure.
    pub(super) fn testify(&self, directory: &Directory) -> Option<Testimony> {
        let _marking = self.marking.lock();
        let kept = directory.kept_manifest().ok()?;
        // A full disk may have kept the newest one from being written.
        let heard = self.peers.lock().manifest.clone();
        let seen = heard.as_ref().map_or(0, |it| it.version);
        let seen = seen.max(self.marks.lock().seen_version);
        let heard = heard.filter(|it| it.state != VolumeState::Recovering);
        let copies = kept.into_iter().chain(heard.as_deref().cloned());
        let newest = copies.max_by_key(|it| it.version);
        self.host.lock().testify(self.identity, newest, seen)
    }

    /// Stops the node after a failure of its disk. What it has in memory may promise more than the disk has.
    pub(super) fn fail(&self, host: &mut Host, fault: impl ToString) {
        self.promised(host);
        self.failure.lock().get_or_insert_with(|| fault.to_string());
        host.stop();
    }

    pub(super) fn promised(&self, host: &Host) -> u64 {
        let now = host.nodes.values().map(|node| node.promised).max();
        let now = now.unwrap_or(0);
        self.promised.fetch_max(now, Ordering::Relaxed).max(now)
    }

    /// Whether it may lack records that it has acknowledged. After a failure, nothing is known.
    fn is_doubtful(&self) -> bool {
        let host = self.host.lock();
        (host.nodes.get(&self.identity.node)).is_none_or(Node::is_doubtful)
    }

    /// Records the end of the WAL, and that no acknowledged record lies beyond it, if that is known.
    fn note_stop(&self, directory: &Directory) -> io::Result<()> {
        self.mark(directory, true)?;
        match self.is_doubtful() {
            true => Ok(()),
            false => directory.note_clean_stop(),
        }
    }

    /// Whether it has never installed an epoch, and so has no data.
    pub(super) fn is_unused(&self) -> bool {
        let host = self.host.lock();
        let node = host.nodes.get(&self.identity.node);
        node.is_some_and(|node| node.installed == 0)
    }

    /// Writes the records in memory to layers, and trims the WAL. Commits go on meanwhile.
    pub(super) fn flush(&self) -> Result<(), HostError> {
        let checkpoint = (self.wal.lock(), self.host.lock().checkpoint()).1;
        checkpoint.map_or(Ok(()), Checkpoint::write)
    }

    /// Writes what was accepted to the WAL, and returns the answers that waited for it.
    pub(super) fn sync(&self) -> Vec<Out> {
        let _wal = self.wal.lock();
        let group = {
            let mut host = self.host.lock();
            host.has_pending().then(|| host.begin_sync()).flatten()
        };
        let Some(group) = group else {
            return Vec::new();
        };
        let appended = group.append();
        let mut host = self.host.lock();
        let finish = || -> Result<Vec<Out>, HostError> {
            let mut outs = host.finish_sync(group, appended?);
            outs.extend(host.write_owed_states()?);
            if host.unflushed_bytes() > UNFLUSHED_BYTES_MAX {
                host.flush()?;
            }
            Ok(outs)
        };
        finish().unwrap_or_else(|error| {
            self.fail(&mut host, error);
            Vec::new()
        })
    }
}

impl State {
    pub(super) fn open(
        directory: Directory,
        zone: String,
        dialer: Dialer,
        worker: Arc<dyn Worker>,
    ) -> Result<State, HostError> {
        let state = State {
            directory,
            zone,
            dialer,
            slot: RwLock::new(Slot::Blank),
            unusable: Mutex::default(),
            background_bytes_per_s: AtomicU64::new(BACKGROUND_BYTES_PER_S),
            instances: Mutex::default(),
            events: Events::default(),
            backoff: Backoff::default(),
            work: Queue::default(),
            worker,
            discarded: Mutex::default(),
            is_stopped: Mutex::new(false),
            stopping: Condvar::new(),
        };
        state.load(&mut state.slot.write())?;
        state.list_discarded();
        Ok(state)
    }

    /// Looks which folders of discarded records there are. The user removes them.
    pub(super) fn list_discarded(&self) {
        let folders = self.directory.discarded();
        *self.discarded.lock() = folders.iter().map(|it| it.display().to_string()).collect();
    }

    /// Opens the directory. After an error the slot is unchanged.
    pub(super) fn load(&self, slot: &mut Slot) -> Result<(), HostError> {
        *slot = match self.directory.open()? {
            Found::Blank => {
                self.events.info("the node is empty, and waits as a spare");
                Slot::Blank
            }
            Found::Lost(fault) => {
                self.events.warn(format!(
                    "the node has lost its data ({fault}); the writer will rebuild it"
                ));
                Slot::Blank
            }
            Found::Node(identity, host, marks) => {
                self.events.info(format!("opened {}", name(identity)));
                Slot::Served(Served::new(identity, *host, marks))
            }
        };
        Ok(())
    }

    /// Erases the node and creates an empty one, unless the sender's view of the server is out of date.
    pub(super) fn assign(
        &self,
        replaces: Option<Identity>,
        identity: Identity,
        manifest: Arc<Manifest>,
    ) {
        let mut slot = self.slot.write();
        let may = match &*slot {
            Slot::Blank => replaces.is_none(),
            Slot::Served(old) => {
                let is_newer = old.promised(&old.host.lock()) <= manifest.epoch;
                replaces == Some(old.identity)
                    && old.identity.cluster == identity.cluster
                    && is_newer
            }
        };
        if !may || self.is_stopped() {
            return;
        }
        *slot = Slot::Blank;
        match self.directory.create(identity, &manifest) {
            Ok(host) => {
                self.events.info(format!("created {}", name(identity)));
                *slot = Slot::Served(Served::new(identity, host, Marks::default()));
            }
            Err(error) => {
                let fault = format!("cannot create the node: {error}");
                self.events.warn(&fault);
                *self.unusable.lock() = Some(fault);
            }
        }
    }

    /// See [`super::LocalNode::adopt`].
    pub(super) fn adopt(&self, identity: Identity, seed: &Seed) -> Option<Result<(), HostError>> {
        let mut slot = self.slot.write();
        let may =
            matches!(&*slot, Slot::Served(old) if old.identity == identity && old.is_unused());
        (may && !self.is_stopped()).then(|| {
            *slot = Slot::Blank;
            let host = self.directory.adopt(identity, seed)?;
            self.events.info(format!("restored {}", name(identity)));
            *slot = Slot::Served(Served::new(identity, host, Marks::default()));
            Ok(())
        })
    }

    /// See [`super::LocalNode::erase`].
    pub(super) fn erase(&self, identity: Identity) -> Option<Result<(), HostError>> {
        let mut slot = self.slot.write();
        let may = matches!(&*slot, Slot::Served(old) if old.identity == identity);
        (may && !self.is_stopped()).then(|| {
            // First, because a drop that is repeated passes over a blank server.
            self.directory.remove_discarded()?;
            self.list_discarded();
            *slot = Slot::Blank;
            self.directory.clear()?;
            self.events.info(format!(
                "erased {}, because its cluster was dropped",
                name(identity)
            ));
            Ok(())
        })
    }

    pub(super) fn report(&self, slot: &Slot) -> Report {
        let (zone, discarded) = (self.zone.clone(), self.discarded.lock().clone());
        let Slot::Served(served) = slot else {
            return Report {
                zone,
                failure: self.unusable.lock().clone(),
                discarded,
                ..Report::default()
            };
        };
        let promised = served.promised(&served.host.lock());
        let mut size = served.size.lock().clone();
        // The writer refuses a load by this figure, and a busy server measures the others late.
        if let Some(disk) = &mut size.disk {
            // A blob must not seem too large because of the space that it takes itself.
            let arriving = served.arriving_bytes.load(Ordering::Relaxed);
            disk.free = self.directory.free_bytes().map(|free| free + arriving);
        }
        let manifest_version = served.peers.lock().version();
        let crashed = served.is_doubtful().then_some(served.opening);
        Report {
            zone,
            identity: Some(served.identity),
            promised,
            manifest_version,
            seen_version: manifest_version.max(served.marks.lock().seen_version),
            failure: served.failure.lock().clone(),
            is_corrupt: served.is_corrupt.load(Ordering::Relaxed),
            repaired: served.repaired.load(Ordering::Relaxed),
            size,
            crashed,
            reviewed: Lsn(served.reviewed.load(Ordering::Acquire)),
            discarded,
        }
    }

    pub(super) fn is_stopped(&self) -> bool {
        *self.is_stopped.lock()
    }

    /// Waits, and returns false if the server has stopped.
    pub(super) fn sleep(&self, time: Duration) -> bool {
        let mut is_stopped = self.is_stopped.lock();
        self.stopping
            .wait_while_for(&mut is_stopped, |it| !*it, time);
        !*is_stopped
    }

    /// Tells every thread to end.
    pub(super) fn halt(&self) {
        *self.is_stopped.lock() = true;
        self.stopping.notify_all();
        self.backoff.note_activity();
        self.work.wake();
    }

    /// Closes the node. When this returns, nothing is written to the directory any more.
    pub(super) fn stop(&self) {
        self.halt();
        let mut slot = self.slot.write();
        if let Slot::Served(served) = std::mem::replace(&mut *slot, Slot::Blank)
            && let Err(error) = served.note_stop(&self.directory)
        {
            self.events
                .warn(format!("cannot record the end of the WAL: {error}"));
        }
    }
}

fn name(identity: Identity) -> String {
    format!("node {} of cluster {}", identity.node.0, identity.cluster)
}

/// Lines for the server's log, each with whether it is a warning.
#[derive(Default)]
pub(super) struct Events {
    lines: Mutex<(VecDeque<(bool, String)>, String)>,
    added: Condvar,
}

impl Events {
    pub(super) fn info(&self, line: impl ToString) {
        self.add(false, line.to_string());
    }

    pub(super) fn warn(&self, line: impl ToString) {
        self.add(true, line.to_string());
    }

    fn add(&self, is_warning: bool, line: String) {
        let (lines, last) = &mut *self.lines.lock();
        // A peer that is refused tries again ten times a second.
        if std::mem::replace(last, line.clone()) == line {
            return;
        }
        if lines.len() == EVENTS_MAX {
            lines.pop_front();
        }
        lines.push_back((is_warning, line));
        self.added.notify_all();
    }

    pub(super) fn take(&self, limit: Duration) -> Vec<(bool, String)> {
        let mut lines = self.lines.lock();
        self.added
            .wait_while_for(&mut lines, |it| it.0.is_empty(), limit);
        lines.0.drain(..).collect()
    }
}
