//! The state that all transactions share, and the commit lock under which every MTR is made.

pub(crate) mod blocking;
pub(crate) mod claims;
pub(crate) mod counters;
pub(crate) mod feed;
pub(crate) mod hold;
pub(crate) mod log_head;
pub(crate) mod memory_link;
pub(crate) mod ranges;
pub(crate) mod replica;
pub(crate) mod shared_ranges;
pub(crate) mod spilled_claims;
mod spilling;
pub(crate) mod upload;

use std::sync::{Arc, OnceLock};

use aurora_page::{Geometry, KeyBuf, Lsn, Page, PageId, inject_bug};
use aurora_proto::Volume;
use aurora_redo::History;

use crate::engine::blocking::BlockingCommits;
use crate::engine::claims::{Claimed, MtrConcurrency};
use crate::engine::counters::RowCounts;
use crate::engine::feed::{BranchUpdate, Feed};
use crate::engine::hold::Hold;
use crate::engine::log_head::LogHead;
use crate::engine::memory_link::{MemoryLink, Redo};
use crate::engine::ranges::Ranges;
use crate::engine::replica::{Role, RoleCell};
use crate::engine::spilled_claims::SpilledClaims;
use crate::error::{Attempt, EngineError, Stop};
use crate::locks::forwarded::ForwardedLocks;
use crate::locks::{Locks, PackingLimits, TxnLockSet};
use crate::pool::excerpts::ExcerptSource;
use crate::pool::read_points::{ReadPoint, ReadPoints};
use crate::pool::{CacheStats, Pins, Pool};
use crate::schema::cache::DefinitionCache;
use crate::schema::table::System;
use crate::spill::SpillStore;
use crate::storage::calls::CallSource;
use crate::storage::combine::CombinePermission;
use crate::storage::deferred::Deferred;
use crate::storage::edit::{Edit, View};
use crate::storage::effects::Effects;
use crate::storage::free_space::FreeSpace;
use crate::storage::mtr::MtrBuilder;
use crate::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use crate::sync::{Mutex, RwLock};
use crate::txn::conflicts::Conflicts;
use crate::txn::read_set::Reads;
use crate::txn::{Commit, Isolation, Mode, Txn};

/// Limits of an engine.
#[derive(Clone, Copy, Debug)]
pub struct EngineConfig {
    /// Bytes of page versions in memory.
    pub cache_bytes: u64,
    /// Once nobody has used some page for this many microseconds, the pages that commits create replace the least
    /// recently used ones. With `None`, the pool evicts only when it is full.
    pub idle_page_us: Option<i64>,
    /// The most bytes in a transaction that has not spilled, and in one batch of rows. Must be well below the volume's
    /// limit on bytes in flight.
    pub tx_bytes_max: u64,
    /// The most changes in a transaction that has not spilled, and in one batch of rows. Must be well below the LSN
    /// allocation limit, because one change can take several redo records.
    pub tx_records_max: u64,
    /// A write buffer of this size spills to a temporary file, if the engine has a [`SpillStore`].
    pub tx_spill_bytes: u64,
    /// The most bytes in one temporary file of a transaction.
    pub tx_spilled_bytes_max: u64,
    /// A commit with at least this many changes, or this many KiB of them, is *large*: it builds its pages without
    /// holding the commit lock.
    pub large_changes: u64,
    /// A large commit with at least this many bytes of new pages stages them: it logs them in small MTRs before its
    /// final one.
    pub staged_bytes: u64,
    /// A large commit combines the redo records of each leaf into one, if that saves this many records.
    pub combined_records: usize,
    /// The memory budget for recently changed keys, which conflict detection uses.
    pub conflict_bytes: u64,
    /// The memory budget for the MTRs that the replicas in this process have yet to apply.
    pub feed_log_bytes: usize,
    /// The latest commit time on any retained timeline. New commits get later times.
    pub last_time_us: i64,
    /// Whether the volume may have a change log or replay another cluster's. If false, the engine skips the catalog
    /// lookups for both.
    pub replication: bool,
    /// Returns how many bytes of memory are currently available for a commit's pages.
    pub free_memory: fn() -> usize,
}

impl Default for EngineConfig {
    fn default() -> EngineConfig {
        EngineConfig {
            cache_bytes: 128 * 1024 * 1024,
            idle_page_us: None,
            tx_bytes_max: 128 * 1024 * 1024,
            tx_records_max: 1_000_000,
            tx_spill_bytes: 32 * 1024 * 1024,
            tx_spilled_bytes_max: 1 << 40,
            large_changes: 4096,
            staged_bytes: 4 * 1024 * 1024,
            combined_records: 4096,
            conflict_bytes: 16 * 1024 * 1024,
            feed_log_bytes: 64 * 1024 * 1024,
            last_time_us: 0,
            replication: false,
            free_memory: || usize::MAX,
        }
    }
}

impl EngineConfig {
    /// The limits for storing a large transaction's row locks as bitmaps. They give the locks about as much memory as
    /// the write buffer.
    pub(crate) fn packing_limits(&self) -> PackingLimits {
        const BITMAP_BYTES: u64 = 16;
        const BITMAPS_MIN: usize = 4096;
        let most = PackingLimits::default();
        PackingLimits {
            grants: (self.large_changes as usize).clamp(1, most.grants),
            bitmaps: ((self.tx_spill_bytes / BITMAP_BYTES) as usize)
                .clamp(BITMAPS_MIN, most.bitmaps),
        }
    }
}

/// The state that the commit lock protects.
pub(crate) struct CommitState {
    pub space: FreeSpace,
    pub conflicts: Conflicts,
    pub last_time_us: i64,
    pub counts: RowCounts,
    /// The number of constraint builds begun, used to give each a unique id for tracking changed keys.
    pub constraint_builds: u64,
    /// The keys at which the purge of idempotency tokens and the sweep for unused extents resume.
    pub purge_from: KeyBuf,
    pub sweep_from: KeyBuf,
    /// The number of timeline switches so far (the *branch*), which identifies the timeline of new commits.
    pub branch: u64,
    /// The pages that other commits must not change. Set while a large commit is being built or staged.
    pub claimed: Option<Claimed>,
    pub spilled: SpilledClaims,
    /// The cached state of the change log. `None` until it is read from the volume.
    pub log: Option<LogHead>,
}

impl CommitState {
    /// The initial state of a writer that takes over a log ending at `newest`.
    pub fn new(config: &EngineConfig, newest: Lsn, last_time_us: i64, branch: u64) -> CommitState {
        CommitState {
            space: FreeSpace::default(),
            conflicts: Conflicts::new(config.conflict_bytes, newest),
            last_time_us,
            counts: RowCounts::default(),
            constraint_builds: 0,
            purge_from: KeyBuf::new(),
            sweep_from: KeyBuf::new(),
            branch,
            claimed: None,
            spilled: SpilledClaims::default(),
            log: (!config.replication).then(LogHead::default),
        }
    }
}

/// The state that all engines of one volume share within a process.
#[derive(Default)]
struct SharedState {
    points: ReadPoints,
    names: Arc<RwLock<DefinitionCache>>,
    altered: Arc<AtomicU64>,
    branch: Arc<AtomicU64>,
    locks: Arc<Locks>,
    feed: Arc<Feed>,
    hold: Arc<Hold>,
    has_left: Arc<AtomicBool>,
}

/// Operations outside transactions share one set of page pins. An operation that commits nothing releases the set only
/// if the set has more pins than this.
const SYSTEM_PINS_MAX: usize = 256;

/// A database engine over a volume. Shared by threads; no method does I/O or waits for it ([`Stop`]).
///
/// Lock order:
///
/// 1. The lock of the large commit, or [`Engine::lock_following`].
/// 2. The commit lock, or the lock of the pins.
/// 3. One of: a pool shard, the definition cache, the read points, the sequences, the lock table, the feed's log,
///    or a serializable transaction's read set. Nothing else is locked or called under these.
///
/// Readers never take the commit lock.
pub struct Engine<V: Volume> {
    pub(crate) volume: Arc<V>,
    pub(crate) config: EngineConfig,
    pub(crate) geometry: Geometry,
    pub(crate) pool: Arc<Pool>,
    pub(crate) system: System,
    /// The cache of table definitions, shared by all instances of the volume.
    pub(crate) names: Arc<RwLock<DefinitionCache>>,
    /// The [`crate::Table::since`] LSN of the latest table alteration. A definition at least this new needs no
    /// staleness check.
    pub(crate) altered: Arc<AtomicU64>,
    pub(crate) points: ReadPoints,
    pub(crate) locks: Arc<Locks>,
    pub(crate) feed: Arc<Feed>,
    /// Open while this engine is a replica of a writer in the same process.
    link: MemoryLink,
    following: Mutex<()>,
    hold: Arc<Hold>,
    /// See [`Engine::leave`].
    pub(crate) has_left: Arc<AtomicBool>,
    /// All commits up to this LSN are completely in the buffer pool.
    pub(crate) published: AtomicU64,
    /// The current branch, shared by all instances. A timeline switch updates it last.
    pub(crate) branch: Arc<AtomicU64>,
    pub(crate) role: RoleCell,
    pub(crate) committing: Mutex<CommitState>,
    /// Held for each step of a large commit.
    pub(crate) large_commit: Mutex<CombinePermission>,
    /// The driver's prefetcher.
    pub(crate) prefetch: OnceLock<Arc<dyn Prefetch>>,
    /// The driver's temporary files.
    pub(crate) spill_store: OnceLock<Arc<dyn SpillStore>>,
    /// Pins the pages that operations outside transactions have requested, so that they are still cached at the retry.
    pins: Mutex<Pins>,
    /// The reserved but unused auto-increment values.
    pub(crate) sequences: Mutex<Ranges>,
}

impl<V: Volume> Engine<V> {
    /// Creates the only writer of a volume. Reads nothing: pages are fetched on demand.
    pub fn new(volume: Arc<V>, config: EngineConfig) -> Result<Engine<V>, EngineError> {
        let (vdl, numbered) = (volume.vdl(), volume.last_assigned_lsn());
        let shared = SharedState {
            locks: Arc::new(Locks::local(config.packing_limits())),
            ..SharedState::default()
        };
        Engine::with(volume, config, Role::Writer, shared, (vdl, numbered))
    }

    /// An engine that follows a sequencer in another process, from [`Volume::last_assigned_lsn`] on. It starts on
    /// `branch`, and looks up again any table definition that was found on an earlier one.
    pub fn follower(
        volume: Arc<V>,
        config: EngineConfig,
        locks: ForwardedLocks,
        branch: u64,
    ) -> Result<Engine<V>, EngineError> {
        let locks = Locks::forwarded(locks, config.packing_limits());
        Engine::of_member(volume, config, locks, branch)
    }

    /// As [`Engine::follower`], for a member that opens the cluster, and so begins on its sequencer.
    pub fn sequencer(
        volume: Arc<V>,
        config: EngineConfig,
        branch: u64,
    ) -> Result<Engine<V>, EngineError> {
        Engine::of_member(
            volume,
            config,
            Locks::local(config.packing_limits()),
            branch,
        )
    }

    fn of_member(
        volume: Arc<V>,
        config: EngineConfig,
        locks: Locks,
        branch: u64,
    ) -> Result<Engine<V>, EngineError> {
        let at = volume.last_assigned_lsn();
        let known = SharedState {
            names: Arc::new(RwLock::new(DefinitionCache::after_branches(branch, at))),
            branch: Arc::new(AtomicU64::new(branch)),
            locks: Arc::new(locks),
            ..SharedState::default()
        };
        let made = Engine::with(volume, config, Role::Writer, known, (at, at))?;
        made.pool.start_on(branch);
        Ok(made)
    }

    /// Creates another engine on which this one's member can run (`forwarding::takeover`).
    pub(crate) fn relative(
        &self,
        volume: Arc<V>,
        config: EngineConfig,
        mut locks: Locks,
    ) -> Result<Engine<V>, EngineError> {
        let at = volume.last_assigned_lsn();
        locks.readers = self.locks.readers.clone();
        let known = SharedState {
            points: self.points.clone(),
            names: self.names.clone(),
            altered: self.altered.clone(),
            branch: self.branch.clone(),
            locks: Arc::new(locks),
            ..SharedState::default()
        };
        let made = Engine::with(volume, config, Role::Writer, known, (at, at))?;
        made.pool.join(&self.pool);
        Ok(made)
    }

    /// Creates a replica with an empty cache, which follows this engine's feed. The writer's name is `writer`.
    pub fn replica(&self, config: EngineConfig, writer: &str) -> Result<Engine<V>, EngineError> {
        let role = Role::Replica {
            writer: writer.into(),
        };
        // Read the VDL first. Later it could cover MTRs that the link has yet to deliver.
        let readable = self.volume.vdl();
        let (link, joined) = self.open_link();
        let known = SharedState {
            points: self.points.clone(),
            names: self.names.clone(),
            altered: self.altered.clone(),
            branch: self.branch.clone(),
            locks: self.locks.clone(),
            feed: self.feed.clone(),
            hold: self.hold.clone(),
            has_left: self.has_left.clone(),
        };
        let mut made = Engine::with(self.volume.clone(), config, role, known, (joined, readable))?;
        made.link = link;
        made.pool.join(&self.pool);
        if let Some(store) = self.spill_store.get() {
            made.set_spill_store(store.clone());
        }
        Ok(made)
    }

    fn with(
        volume: Arc<V>,
        config: EngineConfig,
        role: Role,
        known: SharedState,
        (floor, published): (Lsn, Lsn),
    ) -> Result<Engine<V>, EngineError> {
        let SharedState {
            points,
            names,
            altered,
            branch,
            locks,
            feed,
            hold,
            has_left,
        } = known;
        let geometry = volume.geometry();
        let began = branch.load(Ordering::Acquire);
        let committing = CommitState::new(&config, published, config.last_time_us, began);
        let pool = Pool::new(config.cache_bytes, geometry.page_bytes, floor);
        let pool = Arc::new(pool.with_idle_limit(config.idle_page_us));
        Ok(Engine {
            pins: Mutex::new(Pins::new(pool.clone())),
            sequences: Mutex::default(),
            link: MemoryLink::new(&feed.log),
            following: Mutex::default(),
            pool,
            system: System::new(geometry)?,
            volume,
            config,
            geometry,
            names,
            altered,
            points,
            locks,
            feed,
            hold,
            has_left,
            published: AtomicU64::new(published.0),
            branch,
            role: RoleCell::new(role),
            committing: Mutex::new(committing),
            large_commit: Mutex::new(CombinePermission::Unknown),
            prefetch: OnceLock::new(),
            spill_store: OnceLock::new(),
        })
    }

    /// The volume.
    pub fn volume(&self) -> &Arc<V> {
        &self.volume
    }

    /// Sizes of pages, segments and extents.
    pub fn geometry(&self) -> Geometry {
        self.geometry
    }

    /// The latest commit time of any timeline. The next commit's time is above it.
    pub fn last_commit_us(&self) -> i64 {
        self.committing.lock().last_time_us
    }

    /// The LSN of the latest commit whose pages are all in the pool. Read-write transactions read here.
    pub fn published(&self) -> Lsn {
        inject_bug!("what is numbered is taken for published" => return self.volume.last_assigned_lsn());
        Lsn(self.published.load(Ordering::Acquire))
    }

    /// The latest LSN that is both durable and published. Read-only work reads here [15]. A commit can become durable
    /// just before its last page is published, and readers must not see it until then.
    pub fn readable(&self) -> Lsn {
        // Both LSNs only rise, so their minimum is still published and durable when it is returned.
        let published = self.published();
        inject_bug!(ReadOnlyAboveVdl => return published);
        self.volume.vdl().min(published)
    }

    /// Begins a transaction, at [`Isolation::Snapshot`]. A read point above what is readable answers `WaitLsn`.
    pub fn begin(&self, mode: Mode) -> Attempt<Txn> {
        match mode {
            Mode::ReadWrite => self.begin_isolated(Isolation::Snapshot, true),
            Mode::ReadOnly { at: None } => self.begin_isolated(Isolation::Snapshot, false),
            Mode::ReadOnly { at: Some(at) } if at > self.readable() => Err(Stop::WaitLsn(at)),
            Mode::ReadOnly { at: Some(at) } => {
                Ok(self.begin_txn(Isolation::Snapshot, false, || at))
            }
        }
    }

    /// Begins a transaction at the latest published LSN if it is writable, and at the latest readable one otherwise.
    pub fn begin_isolated(&self, isolation: Isolation, writable: bool) -> Attempt<Txn> {
        if writable {
            self.check_begin()?;
        }
        let mut txn = match (isolation, writable) {
            (Isolation::Serializable, true) => self.begin_serializable(),
            (_, true) => self.begin_txn(isolation, true, || self.published()),
            (_, false) => self.begin_txn(isolation, false, || self.readable()),
        };
        self.check_not_left()?;
        if txn.point.at < self.held_until() {
            self.check_hold(txn.point.at)?;
            txn.skips_commit_gate = self.is_held();
        }
        Ok(txn)
    }

    /// Starts to retain changed keys before it chooses the read point, so that range reads can be validated at commit.
    fn begin_serializable(&self) -> Txn {
        let watch = self.committing.lock().conflicts.watch(self.published());
        let mut txn = self.begin_txn(Isolation::Serializable, true, || self.published());
        txn.reads = Some(Arc::new(Reads::new(self.read_set_bytes_max(), watch)));
        txn
    }

    pub(crate) fn begin_txn(
        &self,
        isolation: Isolation,
        writable: bool,
        choose: impl FnOnce() -> Lsn,
    ) -> Txn {
        let (pins, locks) = (Pins::new(self.pool.clone()), TxnLockSet::new(&self.locks));
        // Read the branch before the read point. A race can then only make the branch stale, which is detected.
        let branch = self.branch();
        let point = self.points.open(writable, choose);
        Txn::new(point, isolation, writable, pins, locks, branch)
    }

    /// Returns the limits of the write buffer's memory as (bytes, changes). A buffer that can spill has none. Nor has a
    /// transaction that replays another cluster's change log, because it writes whole rows, which may be larger than
    /// the source's original changes.
    #[inline]
    pub(crate) fn limits_of(&self, txn: &Txn) -> (u64, u64) {
        match txn.applied.is_some() || self.spill_store.get().is_some() {
            true => (u64::MAX, u64::MAX),
            false => (self.config.tx_bytes_max, self.config.tx_records_max),
        }
    }

    /// Pins the page that a step stopped for, until the step completes. A step may need more pages at once than the
    /// pool holds.
    pub(crate) fn pin_missing_page(&self, txn: &mut Txn, stop: &Stop) {
        if let Stop::NeedPage { page, .. } = stop {
            txn.pins.of(&self.pool).add(*page);
        }
    }

    /// As [`Engine::pin_missing_page`], but releases the pins once the step has succeeded or failed.
    pub(crate) fn update_step_pins<T>(&self, txn: &mut Txn, step: &Attempt<T>) {
        match step {
            Ok(_) | Err(Stop::Failed(_)) => txn.pins.release(),
            Err(stop) => self.pin_missing_page(txn, stop),
        }
    }

    /// Gives the engine a page that the driver fetched because of [`Stop::NeedPage`].
    pub fn install(&self, page: PageId, version: Page, at: Lsn) -> Result<(), EngineError> {
        self.install_of(self.branch(), page, version, at)
    }

    /// As [`Engine::install`], for a fetch that began on `branch`. The page is discarded if the branch has changed.
    pub fn install_of(
        &self,
        branch: u64,
        page: PageId,
        version: Page,
        at: Lsn,
    ) -> Result<(), EngineError> {
        self.pool
            .install(page, version, at, self.volume.fetchable(), branch)
    }

    /// The current branch: the number of timeline switches ([`Engine::rebranch`]) so far.
    pub fn branch(&self) -> u64 {
        self.branch.load(Ordering::Acquire)
    }

    /// Switches to another timeline. `switch` switches the volume itself. It runs under the commit lock, once the
    /// abandoned timeline has become unreadable. Every LSN assigned so far must be durable.
    ///
    /// Open read-write transactions, and reads at LSNs outside `history`, then get [`EngineError::Branched`]. Cached
    /// pages up to `kept` stay, because they are valid on the new timeline up to the branch point `at`. If `kept` is
    /// `None`, no page stays. The two timelines are identical up to `common`.
    pub fn rebranch(
        &self,
        history: &Arc<History>,
        common: Lsn,
        kept: Option<Lsn>,
        at: Lsn,
        switch: impl FnOnce(),
    ) {
        let mut committing = self.committing.lock();
        if self.check_not_left().is_err() {
            // The definitions and the branch belong to another engine now.
            switch();
            return self.feed.log.rebranch(at);
        }
        let branch = committing.branch + 1;
        self.names.write().forget_known();
        self.pool.rebranch(branch, history, kept, at);
        switch();
        let numbered = self.volume.last_assigned_lsn();
        // The row counts on the new timeline are unknown, so they are reset too.
        *committing = CommitState::new(&self.config, numbered, committing.last_time_us, branch);
        // This must follow the switch of all instances' pools: until then, readers on either timeline need the record
        // of altered and dropped tables. It also discards definitions that were read before the switch and cached
        // during it.
        self.names
            .write()
            .rebranch(common, kept.unwrap_or(Lsn::NONE), at);
        self.feed.publish_branch(BranchUpdate {
            history: History::clone(history),
            common,
            kept,
            at,
        });
        // Discard the auto-increment ranges, which were reserved on the abandoned timeline. The stored counters say
        // where to continue.
        self.sequences.lock().clear();
        self.published.store(numbered.0, Ordering::Release);
        self.branch.store(branch, Ordering::Release);
    }

    /// The oldest read point in use (Aurora's protection group minimum read point LSN). Storage must be able to serve
    /// reads at this LSN and above.
    pub fn oldest_read_point(&self) -> Lsn {
        let readable = self.readable();
        inject_bug!(ReadPointIgnored => return readable);
        self.points
            .oldest()
            .map_or(readable, |oldest| oldest.min(readable))
    }

    /// Tells the buffer pool which older page versions the open transactions may need. Call it before pages change.
    pub(crate) fn note_oldest_reader(&self) {
        let oldest = self.points.oldest();
        self.pool.note_oldest_reader(oldest.unwrap_or(Lsn::MAX));
    }

    /// Registers the source of excerpts. Without one, a lookup that misses a leaf fetches all of it.
    pub fn set_excerpt_source(&self, source: Arc<dyn ExcerptSource>) {
        self.pool.set_excerpt_source(source);
    }

    /// The buffer pool's statistics.
    pub fn cache_stats(&self) -> CacheStats {
        self.pool.stats()
    }

    /// Evicts every evictable page, to free memory.
    pub fn evict_all(&self) {
        self.pool.evict_all(self.volume.fetchable());
    }

    /// Whether the newest version of a page is in memory.
    pub fn is_cached(&self, page: PageId) -> bool {
        self.pool.has_head(page)
    }

    /// Returns the latest version of every cached page, for checks against storage.
    pub fn cached_heads(&self) -> Vec<Arc<Page>> {
        self.pool.heads()
    }

    #[inline]
    pub(crate) fn view(&self, at: Lsn) -> View<'_> {
        View {
            pool: &self.pool,
            at,
            vdl: self.volume.fetchable(),
        }
    }

    #[inline]
    pub(crate) fn view_of(&self, point: &ReadPoint) -> View<'_> {
        self.view(point.at)
    }

    /// [`Engine::mutate`] for changes outside of transactions. Pages that such changes stop for stay pinned until one
    /// of them commits.
    pub(crate) fn mutate_system<T>(
        &self,
        now_us: i64,
        make: impl FnOnce(&mut Edit<'_>, &Conflicts) -> Attempt<T>,
        on_commit: impl FnOnce(&mut Conflicts, Lsn, &T),
    ) -> Attempt<(T, Option<Commit>)> {
        self.mutate_system_with(MtrConcurrency::Serial, now_us, make, on_commit)
    }

    /// [`Engine::mutate_system`] with an explicit [`MtrConcurrency`].
    pub(crate) fn mutate_system_with<T>(
        &self,
        concurrency: MtrConcurrency,
        now_us: i64,
        make: impl FnOnce(&mut Edit<'_>, &Conflicts) -> Attempt<T>,
        on_commit: impl FnOnce(&mut Conflicts, Lsn, &T),
    ) -> Attempt<(T, Option<Commit>)> {
        let made = self.mutate(concurrency, now_us, make, on_commit);
        match &made {
            Ok((_, Some(_))) => self.pins.lock().release(),
            // A step that had nothing to do must not unpin the pages of other steps. With a small pool, a sweep would
            // otherwise fetch two extent maps alternately forever.
            Ok((_, None)) => self.pins.lock().release_above(SYSTEM_PINS_MAX),
            Err(Stop::NeedPage { page, .. }) => self.pins.lock().add(*page),
            Err(_) => {}
        }
        made
    }

    /// Creates an empty [`Edit`], the context in which one MTR is built.
    #[inline]
    pub(crate) fn edit<'e>(
        &'e self,
        space: &'e mut FreeSpace,
        time_us: i64,
        branch: u64,
    ) -> Edit<'e> {
        let (vdl, origin) = (self.volume.vdl(), self.volume.origin());
        Edit {
            work: MtrBuilder::new(&self.pool, vdl, origin, self.geometry.page_bytes),
            space,
            deferred: Deferred::default(),
            system: &self.system,
            names: &self.names,
            geometry: self.geometry,
            segments: self.volume.segments(),
            can_grow: self.volume.can_grow(),
            at: self.published(),
            counted: Vec::new(),
            effects: Effects::default(),
            calls: CallSource::None,
            time_us,
            branch,
        }
    }

    /// Builds and appends one MTR under the commit lock. `make` fills it, and `on_commit` receives its LSN before the
    /// lock is released. An empty MTR is not appended and has no commit.
    pub(crate) fn mutate<T>(
        &self,
        concurrency: MtrConcurrency,
        now_us: i64,
        make: impl FnOnce(&mut Edit<'_>, &Conflicts) -> Attempt<T>,
        on_commit: impl FnOnce(&mut Conflicts, Lsn, &T),
    ) -> Attempt<(T, Option<Commit>)> {
        let mut committing = self.committing.lock();
        let _blocking = BlockingCommits::begin();
        let crash_guard = self.begin_change()?;
        committing.end_lapsed_claims(&self.geometry);
        let CommitState {
            space,
            conflicts,
            last_time_us,
            branch,
            counts,
            claimed,
            spilled,
            log,
            ..
        } = &mut *committing;
        let time_us = now_us.max(last_time_us.saturating_add(1));
        inject_bug!(ClockTrusted => let time_us = now_us);
        inject_bug!(CommitInTwoParts => let time_us = time_us + 1);
        inject_bug!(SplitInTwoParts => let time_us = time_us + 1);
        let mut edit = self.edit(space, time_us, *branch);
        let (mut feed_update, mut writers) = (None, None);
        let made = concurrency.take(claimed.as_ref(), &mut edit, |edit| {
            let head = match log {
                Some(head) => head,
                None => log.insert(edit.read_log_head()?),
            };
            edit.effects.policy.clone_from(&head.policy);
            let made = make(edit, conflicts)?;
            if !spilled.is_empty() || edit.effects.footprint.claims.is_some() {
                spilled.admit(edit)?;
            }
            writers = edit.effects.policy.writers.take();
            Ok((made, edit.log_effects(head)?))
        });
        let made = made.and_then(|(made, appended)| {
            if edit.work.is_empty() {
                return Ok((made, None));
            }
            let numbered = edit.work.append(&*self.volume, time_us, |numbered, mtr| {
                let copy = || Redo::new(numbered, self.volume.origin(), mtr());
                feed_update = self.feed.add(copy, self.config.feed_log_bytes);
            })?;
            *last_time_us = time_us;
            counts.add(&edit.counted);
            if let Some(head) = log.as_mut() {
                head.policy.writers = writers;
            }
            self.advance_log(log, appended, &edit.effects);
            Ok((
                made,
                Some(Commit {
                    lsn: numbered.last,
                    time_us,
                    after: numbered.last,
                }),
            ))
        });
        let (made, commit) = match made {
            Ok(made) => made,
            Err(stop) => {
                edit.abandon();
                crash_guard.disarm();
                return Err(stop);
            }
        };
        if let Some(commit) = commit {
            on_commit(conflicts, commit.lsn, &made);
            if let Some(redo) = feed_update {
                let numbered = redo.numbered;
                if let Some(writer) = self.feed.publish_mtr(redo) {
                    conflicts.note_writer(numbered, writer);
                }
            }
            // From here on transactions begin after this commit: all its pages are in the pool.
            self.published.store(commit.lsn.0, Ordering::Release);
            self.locks.newest.store(commit.lsn.0, Ordering::Release);
        }
        crash_guard.disarm();
        Ok((made, commit))
    }
}

/// Prefetches pages. The driver implements it.
pub trait Prefetch: Send + Sync {
    /// Starts to fetch uncached pages that will soon be read as of `at`. Does not block.
    fn prefetch(&self, pages: &[PageId], at: Lsn);
}
