//! The instances of an open cluster: one writer, up to fifteen replicas that follow it.

use std::path::Path;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, Weak};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use aurora_control::{CLASSES, Candidate, TIER_MAX, class_rank};
use aurora_engine::{EngineError, InstanceSet};
use aurora_os::error::{AtPath, Error, Result};
use aurora_os::util::clock::wall_us;
use aurora_os::util::waiters::{Parker, Waiters};
use aurora_page::Lsn;
use aurora_volume::options::REPLICAS_MAX;
use aurora_volume::storage::Storage;
use aurora_volume::telemetry::events::Events;
use aurora_volume::volume::ClusterVolume;
use parking_lot::{Mutex, RwLock};

use crate::instance::lock_wait::LockWaiters;
use crate::instance::prefetch::Prefetcher;
use crate::instance::registry::Registry;
use crate::instance::volume::InstanceVolume;
use crate::instance::warmup::Warmup;
use crate::instance::{Instance, InstanceSpec, engine_config};
use crate::scan_cache::ScanCache;

/// The default instance class. Its buffer pool has the configured size, from which the other classes are scaled.
pub const CLASS_DEFAULT: &str = "large";
/// The tier of an instance unless the caller says otherwise.
pub const TIER_DEFAULT: u8 = 1;
/// How often a waiting thread checks whether it should stop.
const STOP_POLL_INTERVAL: Duration = Duration::from_millis(50);
/// How long an operation waits for a new writer during a failover.
const WRITER_WAIT: Duration = Duration::from_secs(60);

/// A callback that picks the next writer. If it returns `None`, the built-in rule decides.
pub type WriterChooser = Arc<dyn Fn(&[Candidate]) -> Option<String> + Send + Sync>;

/// A cluster's instances and the state that they share.
pub struct Instances {
    pub(super) storage: Arc<Storage>,
    pub(super) volume: Arc<ClusterVolume>,
    writer: RwLock<Arc<Instance>>,
    replicas: RwLock<Vec<Arc<Instance>>>,
    /// Removed instances, whose open views can still read.
    removed: Mutex<Vec<Weak<Instance>>>,
    next_id: AtomicU64,
    turn: AtomicUsize,
    /// Serializes adding, removing and promoting instances.
    pub changing: Mutex<()>,
    /// The threads that wait for a writer.
    waiters: Waiters,
    threads: Mutex<Vec<JoinHandle<()>>>,
    /// The user's callback that picks the next writer.
    pub choose: Mutex<Option<WriterChooser>>,
    /// The persisted list of instances and endpoints.
    pub registry: Registry,
    /// The threads and event loops that wait for locks.
    pub locks: Arc<LockWaiters>,
    /// Fetches pages before a step needs them.
    pub prefetcher: Arc<Prefetcher>,
    /// Pages to load into the caches after a restart.
    pub warmup: Warmup,
    /// The cache of B+tree leaves that scans have read. It borrows the memory that the writer's cache does not use.
    pub scans: ScanCache,
    /// When the extents of dropped objects were last freed because the volume was full. The lock is held while they are
    /// freed, except during calls to the interrupt callback.
    pub(crate) last_reclaim: Mutex<Option<Instant>>,
}

impl Instances {
    /// Starts with a writer and no replicas.
    pub fn new(storage: Arc<Storage>, writer: Instance, registry: Registry) -> Instances {
        let volume = storage.volume.clone();
        let locks = Arc::new(LockWaiters::new(volume.completions.clone()));
        // All instances share one table of locks.
        writer.set_lock_waker(locks.clone());
        let warmup = match (&storage.options.path, &storage.read_only) {
            (Some(_), None) => Warmup::read(&*storage.disk, &storage.dir),
            _ => Warmup::default(),
        };
        Instances {
            next_id: AtomicU64::new(writer.id + 1),
            writer: RwLock::new(Arc::new(writer)),
            replicas: RwLock::default(),
            removed: Mutex::default(),
            turn: AtomicUsize::new(0),
            changing: Mutex::default(),
            waiters: Waiters::default(),
            threads: Mutex::default(),
            choose: Mutex::new(None),
            registry,
            locks,
            prefetcher: Prefetcher::new(volume.clone(), storage.fetcher.clone()),
            warmup,
            scans: ScanCache::default(),
            last_reclaim: Mutex::default(),
            storage,
            volume,
        }
    }

    /// The current writer, or the last one during a failover.
    #[inline]
    pub fn writer(&self) -> Arc<Instance> {
        self.writer.read().clone()
    }

    /// Whether the writer is being replaced. For tests of the lock order.
    pub fn is_writer_locked(&self) -> bool {
        self.writer.is_locked_exclusive()
    }

    /// Whether a thread is freeing the extents of dropped objects. For tests of the lock order.
    pub fn is_reclaim_locked(&self) -> bool {
        self.last_reclaim.is_locked()
    }

    /// The current replicas.
    pub fn replicas(&self) -> Vec<Arc<Instance>> {
        self.replicas.read().clone()
    }

    /// Marks an instance as removed. Its open views can still read.
    fn remove(&self, instance: &Arc<Instance>) {
        instance.remove();
        let mut removed = self.removed.lock();
        removed.retain(|left| left.strong_count() > 0);
        removed.push(Arc::downgrade(instance));
    }

    /// The instances other than the writer whose caches may still be read: replicas and removed instances.
    pub fn non_writer_caches(&self) -> Vec<Arc<Instance>> {
        let mut all = self.replicas();
        all.extend(self.removed.lock().iter().filter_map(Weak::upgrade));
        all
    }

    /// All instances, the writer first.
    pub fn all(&self) -> Vec<Arc<Instance>> {
        let mut all = vec![self.writer()];
        all.extend(self.replicas());
        all
    }

    /// The instance with this name, or [`Error::UnknownInstance`].
    pub fn find(&self, name: &str) -> Result<Arc<Instance>> {
        let all = self.all();
        let found = all.iter().find(|instance| instance.name() == name);
        found.cloned().ok_or_else(|| unknown_instance(name, &all))
    }

    /// The oldest read point that any instance needs (Aurora's protection group minimum read point LSN).
    pub fn oldest_read_point(&self) -> Lsn {
        let oldest = self
            .all()
            .iter()
            .map(|instance| instance.oldest_read_point())
            .min();
        oldest.unwrap_or(Lsn::NONE)
    }

    /// Adds a replica, replacing the one with id `in_place_of` if given. The two may have the same name.
    pub fn put(&self, instance: Arc<Instance>, in_place_of: Option<u64>) {
        let mut replicas = self.replicas.write();
        if let Some(id) = in_place_of {
            replicas.retain(|other| other.id != id);
        }
        replicas.push(instance);
    }

    /// Takes a replica off the list, without marking it as removed.
    pub fn drop_replica(&self, id: u64) {
        self.replicas.write().retain(|other| other.id != id);
    }

    /// Installs a new writer. `note` records its event under the same lock, so that both become visible together.
    pub fn set_writer(&self, instance: Arc<Instance>, note: impl FnOnce(&Events)) {
        let mut writer = self.writer.write();
        note(&self.storage.events);
        *writer = instance;
        drop(writer);
        self.waiters.wake_all();
        self.locks.wake_threads();
    }

    /// Wakes every thread that waits for a writer or for an instance.
    pub fn wake_all(&self) {
        self.waiters.wake_all();
        self.all().iter().for_each(|instance| instance.wake_all());
    }

    /// Waits for the condition `holds`. Changes are signalled by [`Instances::wake_all`] or by a new writer.
    ///
    /// # Errors
    /// [`Error::Interrupted`].
    pub fn wait_until(&self, holds: &dyn Fn() -> bool, interrupt: &dyn Fn() -> bool) -> Result<()> {
        let parker = Parker::current();
        while !holds() {
            self.waiters.register(Lsn::MAX, &parker);
            let woken = holds() || parker.park(STOP_POLL_INTERVAL);
            self.waiters.unregister(&parker);
            if !woken && interrupt() {
                return Err(Error::Interrupted);
            }
        }
        Ok(())
    }

    /// Registers a thread to be joined at the close.
    pub(crate) fn join_later(&self, thread: JoinHandle<()>) {
        let mut threads = self.threads.lock();
        threads.retain(|thread| !thread.is_finished());
        threads.push(thread);
    }

    /// Waits for the threads of all replicas, which have been told to end.
    pub fn join_threads(&self) {
        for thread in std::mem::take(&mut *self.threads.lock()) {
            // Ignore a thread's panic, which was already printed to standard error.
            let _ = thread.join();
        }
    }

    /// The first unused name of the form `instance-N`.
    fn unused_name(&self) -> String {
        let all = self.all();
        let name = |n: usize| format!("instance-{n}");
        let free = (1..)
            .map(name)
            .find(|name| all.iter().all(|other| other.name() != name));
        free.unwrap_or_default()
    }
}

/// A replica that is to be added.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ReplicaSpec {
    /// Its name; `instance-N` with the first free number if none is given.
    pub name: Option<String>,
    /// Its promotion tier.
    pub tier: Option<u8>,
    /// Its class.
    pub class: Option<String>,
    /// The region it is to be in, which must be the cluster's.
    pub region: Option<String>,
}

/// Returns the buffer pool size for an instance class, scaled from the size for the default class.
pub fn cache_bytes(class: &str, default_class_bytes: u64) -> u64 {
    const QUARTERS: [u64; CLASSES.len()] = [1, 2, 4, 8, 16, 32, 64, 96, 128, 192];
    let rank = usize::from(class_rank(class).unwrap_or(0));
    default_class_bytes.saturating_mul(QUARTERS[rank]) / 4
}

/// The error for a name that no instance has.
pub fn unknown_instance(name: &str, all: &[Arc<Instance>]) -> Error {
    let available = all.iter().map(|one| one.name().to_owned()).collect();
    let instance = name.to_owned();
    Error::UnknownInstance {
        instance,
        available,
    }
}

impl Instances {
    fn check_region(&self, region: Option<&str>) -> Result<()> {
        let Some(got) = region else {
            return Ok(());
        };
        let region = self.storage.meta.lock().manifest.region.clone();
        if got == region {
            return Ok(());
        }
        let expected = format!(
            "{region} (a replica must be in its cluster's region, because it reads the cluster's storage)"
        );
        Err(Error::invalid("region", expected, got))
    }

    fn check_spec(&self, spec: ReplicaSpec) -> Result<InstanceSpec> {
        let tier = spec.tier.unwrap_or(TIER_DEFAULT);
        if tier > TIER_MAX {
            return Err(Error::invalid("tier", format!("0 to {TIER_MAX}"), tier));
        }
        let class = spec.class.unwrap_or_else(|| CLASS_DEFAULT.to_owned());
        if class_rank(&class).is_none() {
            return Err(Error::invalid("instance_class", CLASSES.join(", "), class));
        }
        let count = self.replicas().len();
        if count >= REPLICAS_MAX {
            let expected = format!("at most {REPLICAS_MAX} replicas of one volume");
            return Err(Error::invalid("replicas", expected, count + 1));
        }
        let name = spec.name.unwrap_or_else(|| self.unused_name());
        if name.is_empty() || name.len() > 63 {
            return Err(Error::invalid("name", "1 to 63 bytes", name.len()));
        }
        if self.find(&name).is_ok() {
            let expected = "a name that no other instance uses";
            return Err(Error::invalid("name", expected, name));
        }
        Ok(InstanceSpec { name, tier, class })
    }

    /// Creates a replica with an empty cache, which has no thread and is not listed.
    fn new_replica(&self, spec: InstanceSpec) -> Result<Arc<Instance>> {
        let (writer, options) = (self.writer(), &self.storage.options);
        let cache_bytes = cache_bytes(&spec.class, options.replica_cache_bytes());
        let engine = writer.replica(engine_config(options, cache_bytes), writer.name())?;
        let id = self.next_id.fetch_add(1, Ordering::Relaxed);
        let instance = Arc::new(Instance::new(id, spec, engine));
        self.prefetcher.serve(&instance);
        instance.set_excerpt_source(self.storage.fetcher.excerpts(&self.volume));
        Ok(instance)
    }

    /// Starts the thread that applies the feed to a replica.
    pub fn start_following(&self, replica: &Arc<Instance>) -> Result<()> {
        let thread = replica.spawn_follower(&self.storage);
        self.join_later(thread.at_path(Path::new("a replica's thread"))?);
        Ok(())
    }

    /// Starts a replica. The caller holds `changing`.
    pub(crate) fn start_replica(&self, spec: ReplicaSpec) -> Result<Arc<Instance>> {
        let instance = self.new_replica(self.check_spec(spec)?)?;
        self.start_following(&instance)?;
        self.put(instance.clone(), None);
        Ok(instance)
    }

    /// Replaces a crashed replica or a fenced writer by a replica of the same name. The caller holds `changing`.
    pub fn restart_as_replica(&self, old: &Arc<Instance>) -> Result<()> {
        let again = self.new_replica(old.spec().clone())?;
        // If no thread can be started, the failure detector tries again later.
        let started = self.start_following(&again).inspect_err(|_| again.crash());
        self.put(again, Some(old.id));
        self.discard(old);
        started
    }

    /// Removes an instance that another one replaces, and has its cached pages loaded again.
    pub fn discard(&self, old: &Arc<Instance>) {
        self.remove(old);
        self.warmup.inherit(old);
    }

    /// Adds a replica. If `kept` is true, it is stored in the manifest. Otherwise it lasts until the cluster closes.
    pub fn add_replica(&self, spec: ReplicaSpec, kept: bool) -> Result<Arc<Instance>> {
        // Check before locking `changing`. This may wait for a manifest write, which must not block a failover.
        self.check_region(spec.region.as_deref())?;
        let changing = self.changing.lock();
        self.storage.check_open()?;
        self.storage.check_not_read_only()?;
        let instance = self.start_replica(spec)?;
        self.storage
            .events
            .note("replica added", instance.name(), None, None);
        if kept {
            self.registry.add(instance.spec());
            drop(changing);
            self.persist_registry();
        }
        Ok(instance)
    }

    /// Removes a replica by name. Fails if it is the writer.
    pub fn remove_replica(&self, name: &str) -> Result<()> {
        let changing = self.changing.lock();
        let instance = self.find(name)?;
        if instance.id == self.writer().id {
            let fault = format!("cannot remove {name}, because it is the writer; fail over first");
            let got = format!("the writer {name}");
            return Err(Error::unavailable("name", fault, "a replica", got));
        }
        self.drop_replica(instance.id);
        self.remove(&instance);
        self.storage
            .events
            .note("replica removed", name, None, None);
        self.registry.remove(name);
        drop(changing);
        self.persist_registry();
        Ok(())
    }

    /// Picks an instance of `among` for a read, or the writer if none is usable.
    pub fn reader(&self, among: &[Arc<Instance>]) -> Arc<Instance> {
        let turn = self.turn.fetch_add(1, Ordering::Relaxed);
        let picked = Self::pick_reader(among, turn, wall_us());
        picked.cloned().unwrap_or_else(|| self.writer())
    }

    /// Waits for a writer after a step reached an instance that is no longer, or not yet, the writer.
    pub(crate) fn wait_writer(
        &self,
        error: EngineError,
        interrupt: &dyn Fn() -> bool,
    ) -> Result<()> {
        let begun = Instant::now();
        let is_overdue = || begun.elapsed() > WRITER_WAIT;
        let has_writer = || self.writer().is_writer();
        let should_abort = || self.storage.is_closed() || is_overdue() || interrupt();
        match self.wait_until(&has_writer, &should_abort) {
            Err(_) if self.storage.is_closed() => Err(Error::Closed),
            Err(_) if is_overdue() => Err(error.into()),
            waited => waited,
        }
    }
}

impl InstanceSet for Instances {
    type Volume = InstanceVolume;
    type Instance = Arc<Instance>;
    type Error = Error;

    fn name(instance: &Arc<Instance>) -> &str {
        instance.name()
    }

    fn rank(instance: &Arc<Instance>) -> (u8, u8) {
        (instance.tier(), class_rank(instance.class()).unwrap_or(0))
    }

    fn connections(instance: &Arc<Instance>) -> usize {
        instance.connections()
    }

    fn lag_error(replica: &Arc<Instance>, expected: Lsn) -> Error {
        replica.lag_error(expected)
    }

    fn replicas(&self) -> Vec<Arc<Instance>> {
        self.replicas()
    }

    fn restart(&self, old: &Arc<Instance>) -> Result<Arc<Instance>> {
        self.new_replica(old.spec().clone())
    }

    fn follow(&self, replica: &Arc<Instance>) -> Result<bool> {
        self.storage.check_open()?;
        Ok(replica.follow(usize::MAX))
    }
}
