//! A cluster inside this process: what a caller holds, and the loop that serves the engine's stops.

pub(crate) mod create;
pub(crate) mod failover;
pub(crate) mod node_admin;
pub(crate) mod open;
pub(crate) mod recover;
pub(crate) mod status;
pub(crate) mod threads;

use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::RecvTimeoutError;
use std::thread::JoinHandle;
use std::time::Duration;

use aurora_backup::LazyRestore;
use aurora_engine::{Attempt, Commit, Engine, EngineConfig, EngineError, Mode, Stop, Txn};
use aurora_page::{Geometry, Lsn, Page, PageId};
use aurora_proto::{Refused, Volume, Writer};
use aurora_redo::History;
use aurora_store::Disk;
use parking_lot::Mutex;

use crate::backup::Backups;
use crate::cluster::recover::first_acks;
use crate::error::Error;
use crate::faults::Faults;
use crate::instance::Instance;
use crate::instance::lock_wait::{LOCK_TIMEOUT_DEFAULT, LockWaiters};
use crate::instance::prefetch::Prefetcher;
use crate::instance::registry::Roster;
use crate::instance::set::{Instances, ReplicaSpec, cache_bytes};
use crate::instance::warmup::Warm;
use crate::io::dir_lock::DirectoryLock;
use crate::maintenance::Maintenance;
use crate::meta::clean_shutdown;
use crate::meta::manifest_store::Meta;
use crate::meta::placement::ALL_HOLD;
use crate::options::OpenOptions;
use crate::query::cache::ScanCache;
use crate::query::read_pool::ScanHelpers;
use crate::query::stats::PqCounters;
use crate::repair::hung_nodes::Silences;
use crate::repair::node_rebuild::Rebuilds;
use crate::repair::rebalance::Rearranging;
use crate::storage::fetch::Fetcher;
use crate::storage::growth::{Growth, segments_max};
use crate::util::clock::wall_us;
use crate::util::worker::{Rounds, Work};
use crate::volume::completions::CompletionQueue;
use crate::volume::{EmbeddedVolume, Failure};

/// A caller that waits for a page of a restore is asked this often whether it still does.
const INTERRUPT_EVERY: Duration = Duration::from_millis(50);
/// How long a step waits under back-pressure before it asks again.
const PRESSURE_WAIT: Duration = Duration::from_millis(2);

/// What the handle and the threads share.
pub(crate) struct Shared {
    pub(crate) disk: Arc<dyn Disk>,
    /// Of a clone in memory, until it is closed: where what it reads has names.
    pub(crate) borrowed: Mutex<Option<crate::timeline::clone_links::Borrowed>>,
    pub(crate) dir: PathBuf,
    pub(crate) in_memory: bool,
    pub(crate) options: OpenOptions,
    pub(crate) volume: Arc<EmbeddedVolume>,
    pub(crate) instances: Instances,
    /// Who of them belongs to the cluster.
    pub(crate) roster: Roster,
    /// The thread that looks after the instances.
    pub(crate) control: Rounds,
    pub(crate) locks: Arc<LockWaiters>,
    pub(crate) fetcher: Arc<Fetcher>,
    /// Fetches what readers will want soon.
    pub(crate) prefetcher: Arc<Prefetcher>,
    pub(crate) meta: Mutex<Meta>,
    pub(crate) read_only: Option<String>,
    pub(crate) maintenance: Maintenance,
    /// Nodes that are lost, and what is done about them.
    pub(crate) rebuilds: Rebuilds,
    pub(crate) silences: Silences,
    pub(crate) rearranging: Rearranging,
    pub(crate) backups: Backups,
    /// What of a restore is still to come, or was when the cluster was opened.
    pub(crate) filling: Option<Arc<LazyRestore>>,
    pub(crate) stop: AtomicBool,
    pub(crate) work: Work,
    /// The window that was chosen by whoever has it open.
    pub(crate) window_set: Mutex<Option<Duration>>,
    /// Leaves that scans have read.
    pub(crate) scans: ScanCache,
    pub(crate) scan_helpers: Arc<ScanHelpers>,
    pub(crate) pq: PqCounters,
    /// What was injected.
    pub(crate) faults: Faults,
    pub(crate) growth: Growth,
    /// Pages that instances had before the cluster was opened.
    pub(crate) warm: Warm,
}

/// The last handle closes the cluster.
struct Handle {
    shared: Arc<Shared>,
    threads: Mutex<Vec<JoinHandle<()>>>,
    closing: AtomicBool,
    lock: Mutex<Option<Arc<DirectoryLock>>>,
    pid: u32,
}

/// An open cluster. Cheap to clone; the cluster closes when [`Cluster::close`] is called or the last clone is dropped.
#[derive(Clone)]
pub struct Cluster {
    handle: Arc<Handle>,
}

impl Cluster {
    /// Opens a cluster, or makes it; see [`OpenOptions`].
    ///
    /// # Errors
    /// [`Error::NotACluster`], [`Error::AlreadyOpen`], [`Error::NewerFormat`], [`Error::QuorumLost`], [`Error::DiskFull`],
    /// [`Error::InvalidOption`], [`Error::Corrupt`]: each says what was expected and what was found, and has changed nothing that
    /// a later open needs.
    pub fn open(options: OpenOptions) -> Result<Cluster, Error> {
        let opened = open::open(&options)?;
        Cluster::start(options, opened)
    }

    /// The same on a disk that is handed in, for tests and simulators: faults can be injected below a whole cluster. No lock is
    /// taken, so whoever hands in the disk sees to it that one cluster at a time is open on it.
    ///
    /// # Errors
    /// As [`Cluster::open`].
    pub fn open_on(options: OpenOptions, disk: Arc<dyn Disk>) -> Result<Cluster, Error> {
        let opened = open::open_on(&options, disk)?;
        Cluster::start(options, opened)
    }

    pub(crate) fn start(options: OpenOptions, opened: open::Opened) -> Result<Cluster, Error> {
        let manifest = opened.manifest;
        let mut writer = Writer::new(opened.writer);
        first_acks(&mut writer, &opened.nodes);
        let answers = |id| {
            opened
                .nodes
                .iter()
                .any(|node| node.id() == id && node.acknowledges())
        };
        writer.set_lost(
            manifest
                .nodes
                .iter()
                .map(|info| info.id)
                .filter(|id| !answers(*id))
                .collect(),
        );
        let geometry = Geometry::new(manifest.page_bytes as usize, manifest.segment_pages);
        let history = Arc::new(manifest.history.clone());
        let volume = EmbeddedVolume::new(
            writer,
            geometry,
            history.clone(),
            opened.nodes,
            opened.devices,
            &manifest.nodes,
        )?;
        *volume.tails.write() = manifest.tails();
        volume.leave_groups(&manifest);
        volume.update_lost();
        if let Some(reason) = &opened.read_only {
            volume.fail(Failure::ReadOnly {
                reason: reason.clone(),
            });
        }
        let segment_bytes = manifest.segment_pages * u64::from(manifest.page_bytes);
        volume.set_segments_max(segments_max(options.volume_bytes_max, segment_bytes));
        let volume = Arc::new(volume);
        let mut last_time_us = manifest.created_us;
        for history in manifest.histories() {
            last_time_us = last_time_us.max(last_commit_us(&volume, history)?);
        }
        let (roster, unread) = Roster::read(&manifest);
        let first = roster.writer();
        let config = EngineConfig {
            cache_bytes: cache_bytes(&first.class, options.cache_bytes),
            conflict_bytes: options.conflict_bytes,
            last_time_us,
            ..EngineConfig::default()
        };
        let engine = Engine::new(volume.clone(), config)?;

        let locks = Arc::new(LockWaiters::new(volume.clone()));
        // All instances share one table of locks.
        engine.set_lock_waker(locks.clone());
        let numbered = volume.numbered();
        let writer = Instance::new(0, first, engine, numbered);
        let replicas = options.replicas;
        let fetcher = Arc::new(Fetcher::new());
        let prefetcher = Prefetcher::new(volume.clone(), fetcher.clone());
        let site = opened.site;
        if opened.read_only.is_none() && site.lock.is_some() {
            for (_, home) in
                crate::timeline::clone_links::homes(&*site.disk, &site.dir, &volume.nodes())?
            {
                crate::timeline::clone_links::clear(&*site.disk, &home);
            }
        }
        let warm = match (&options.path, &opened.read_only) {
            (Some(_), None) => Warm::read(&*site.disk, &site.dir),
            _ => Warm::default(),
        };
        let shared = Arc::new(Shared {
            warm,
            disk: site.disk,
            borrowed: Mutex::new(opened.borrowed),
            dir: site.dir,
            in_memory: options.path.is_none(),
            window_set: Mutex::new(options.window),
            options,
            volume,
            instances: Instances::new(writer),
            roster,
            control: Rounds::default(),
            locks,
            prefetcher,
            fetcher,
            meta: Mutex::new(Meta {
                store: opened.meta,
                manifest,
            }),
            read_only: opened.read_only,
            maintenance: Maintenance::new(opened.jobs),
            rebuilds: Rebuilds::default(),
            silences: Silences::default(),
            rearranging: Rearranging::default(),
            backups: Backups::default(),
            filling: site.filling,
            stop: AtomicBool::new(false),
            work: Work::default(),
            scans: ScanCache::default(),
            scan_helpers: Arc::default(),
            pq: PqCounters::default(),
            faults: Faults::new(site.disk_faults),
            growth: Growth::default(),
        });
        shared.prefetcher.serve(&shared.instances.writer());
        if !shared.in_memory {
            let writes = shared.read_only.is_none();
            shared
                .instances
                .events
                .keep_in(shared.disk.clone(), &shared.dir, writes);
        }
        if unread.is_some() {
            let writer = shared.instances.writer();
            let events = &shared.instances.events;
            events.note("instances not read", writer.name(), unread, None);
        }
        // Before any thread calls a disk that is not watched yet.
        shared.listen_to_nodes(Duration::ZERO);
        let threads = Mutex::new(threads::start(&shared)?);
        let lock = site.lock.map(Arc::new);
        if let Some(lock) = &lock {
            shared.volume.set_owner(lock);
        }
        let lock = Mutex::new(lock);
        let cluster = Cluster {
            handle: Arc::new(Handle {
                shared,
                threads,
                closing: AtomicBool::new(false),
                lock,
                pid: std::process::id(),
            }),
        };
        if cluster.read_only().is_none() {
            // A reader reads what is durable: it must find the system tables.
            if let Some(made) = cluster.run(&|| false, |engine| engine.bootstrap(wall_us()))? {
                cluster.wait_durable(made.lsn, &|| false)?;
            }
            let shared = cluster.shared();
            shared.start_kept_replicas();
            for _ in shared.instances.replicas().len()..replicas {
                shared.add_replica(ReplicaSpec::default(), false)?;
            }
        }
        Ok(cluster)
    }

    /// Closes the cluster: what was committed is durable already, so this only stops threads and gives the directory free. Later
    /// calls on any clone answer [`Error::Closed`]; closing twice is harmless.
    pub fn close(&self) -> Result<(), Error> {
        self.handle.close(&|| false)
    }

    /// The same; while the last commits go into the backup, `interrupt` is asked about every 50 ms. True ends that wait, and the
    /// cluster closes all the same.
    ///
    /// # Errors
    /// [`Error::Interrupted`] when the wait was ended: the cluster is closed.
    pub fn close_unless(&self, interrupt: &dyn Fn() -> bool) -> Result<(), Error> {
        self.handle.close(interrupt)
    }

    /// True after [`Cluster::close`].
    pub fn is_closed(&self) -> bool {
        self.handle.shared.stop.load(Ordering::Acquire)
    }

    /// The process that opened the cluster; a fork must not use it.
    pub fn pid(&self) -> u32 {
        self.handle.pid
    }

    pub(crate) fn shared(&self) -> &Arc<Shared> {
        &self.handle.shared
    }

    /// Waits for a thread when the cluster is closed.
    pub(crate) fn keep_thread(&self, thread: JoinHandle<()>) {
        self.handle.threads.lock().push(thread);
    }

    /// The writer's engine, for calls that may be ready at once; what stops is served by [`Cluster::settle_on`].
    pub fn engine(&self) -> Arc<Instance> {
        self.handle.shared.instances.writer()
    }

    /// The volume durable LSN.
    pub fn vdl(&self) -> Lsn {
        self.handle.shared.volume.vdl()
    }

    /// The wall clock in microseconds since 1970.
    pub fn now_us(&self) -> i64 {
        wall_us()
    }

    /// Why nothing may be written, if so.
    pub fn read_only(&self) -> Option<&str> {
        self.handle.shared.read_only.as_deref()
    }

    /// Refuses a write to a cluster that cannot take it, before it buffers anything.
    pub fn check_writable(&self) -> Result<(), Error> {
        match &self.handle.shared.read_only {
            Some(reason) => Err(Error::ReadOnly {
                reason: reason.clone(),
            }),
            None => self.handle.shared.volume.check_or_retry(),
        }
    }

    /// Does what a step asks for that has stopped at an instance; the caller then tries again. A step of the writer's that finds that
    /// it is the writer no more waits for the next one: it is to be tried there.
    ///
    /// # Errors
    /// The step's own failure, or what storage answered. [`Error::Interrupted`] when `interrupt`, polled about every 50 ms while
    /// waiting, says so.
    pub fn settle_on(
        &self,
        instance: &Instance,
        stop: Stop,
        interrupt: &dyn Fn() -> bool,
    ) -> Result<(), Error> {
        self.check_open()?;
        let seen = self.handle.shared.volume.segments();
        self.handle.shared.settle(instance, stop, seen, interrupt)
    }

    /// The same for work that belongs to whoever writes: it was tried at `writer`, which may have handed over meanwhile.
    ///
    /// # Errors
    /// As [`Cluster::settle_on`].
    pub fn settle(
        &self,
        writer: &Instance,
        stop: Stop,
        interrupt: &dyn Fn() -> bool,
    ) -> Result<(), Error> {
        self.settle_on(writer, at_writer(stop), interrupt)
    }

    /// Runs a step to its end at one instance.
    ///
    /// # Errors
    /// As [`Cluster::settle_on`].
    pub fn run_on<T>(
        &self,
        instance: &Instance,
        interrupt: &dyn Fn() -> bool,
        mut step: impl FnMut(&Engine<EmbeddedVolume>) -> Attempt<T>,
    ) -> Result<T, Error> {
        loop {
            match step(instance) {
                Ok(done) => return Ok(done),
                Err(stop) => self.settle_on(instance, stop, interrupt)?,
            }
            if interrupt() {
                return Err(Error::Interrupted);
            }
        }
    }

    /// Runs a step to its end at the writer, whoever that is.
    ///
    /// # Errors
    /// As [`Cluster::settle_on`].
    pub fn run<T>(
        &self,
        interrupt: &dyn Fn() -> bool,
        step: impl FnMut(&Engine<EmbeddedVolume>) -> Attempt<T>,
    ) -> Result<T, Error> {
        self.check_open()?;
        self.handle.shared.run(interrupt, step)
    }

    /// Refuses work on a closed cluster.
    pub fn check_open(&self) -> Result<(), Error> {
        if self.is_closed() {
            Err(Error::Closed)
        } else {
            Ok(())
        }
    }

    /// Waits until `lsn` is durable. The calling thread may lead the group commit meanwhile.
    ///
    /// # Errors
    /// The volume's failure or [`Error::Interrupted`]: what was numbered has an unknown fate then.
    pub fn wait_durable(&self, lsn: Lsn, interrupt: &dyn Fn() -> bool) -> Result<(), Error> {
        self.handle.shared.volume.wait(lsn, interrupt)
    }

    /// The same for whoever made the commit that ends at `lsn`.
    ///
    /// # Errors
    /// As [`Cluster::wait_durable`], and [`Error::WriterCrashed`] where the writer crashed before it could confirm the commit.
    pub fn wait_told(&self, lsn: Lsn, interrupt: &dyn Fn() -> bool) -> Result<(), Error> {
        self.handle.shared.volume.wait_told(lsn, interrupt)
    }

    /// Waits until a commit that a call has made by itself is durable.
    ///
    /// # Errors
    /// [`Error::CommitUnknown`] where that could not be learnt, so that nobody takes it for undone, and [`Error::Interrupted`].
    pub fn confirm(&self, commit: &Commit, interrupt: &dyn Fn() -> bool) -> Result<(), Error> {
        let told = self.wait_told(commit.lsn.max(commit.after), interrupt);
        told.map_err(|error| match error {
            Error::Interrupted => Error::Interrupted,
            error => Error::CommitUnknown {
                lsn: commit.lsn,
                source: Box::new(error),
            },
        })
    }

    /// Whether what ends at `lsn` is durable, and was not lost in a crash of the writer.
    #[inline]
    pub fn is_there(&self, lsn: Lsn) -> bool {
        self.handle.shared.volume.is_there(lsn)
    }

    /// Whether the committer of what ends at `lsn` may be told, without waiting, that it is durable.
    #[inline]
    pub fn is_told(&self, lsn: Lsn) -> bool {
        self.handle.shared.volume.is_told(lsn)
    }

    /// Has `id` appear in [`Cluster::completions`] when `lsn` is durable, or the volume has failed.
    pub fn notify_durable(&self, lsn: Lsn, id: u64) {
        self.handle.shared.volume.notify(lsn, id);
    }

    /// The commits that event loops wait for.
    pub fn completions(&self) -> &CompletionQueue {
        &self.handle.shared.volume.completions
    }

    /// The last commit at or before a time, in the present History.
    ///
    /// # Errors
    /// [`Error::OutsideWindow`] for a time in the future, or before the oldest that can still be read.
    pub fn lsn_at(&self, time_us: i64) -> Result<Lsn, Error> {
        self.handle.shared.lsn_at(time_us)
    }

    /// Repairs now what the background would repair by and by: copies that are behind, damage that was found.
    ///
    /// # Errors
    /// What stood in the way of the first repair that failed.
    pub fn repair_now(&self) -> Result<(), Error> {
        self.handle.shared.repair_all()
    }

    /// Puts what is in memory and in the hot log into layers now, as the background does when the log has grown.
    ///
    /// # Errors
    /// [`Error::DiskFull`] when there is no room: everything stays in the log, and can be read.
    pub fn flush_now(&self) -> Result<(), Error> {
        self.handle.shared.flush_all()
    }

    /// Where the newest commit up to an LSN ends: between there and the LSN may be half of the next one.
    ///
    /// # Errors
    /// [`Error::OutsideWindow`] where a backtrack has left it; the volume's failure while what is not durable is waited for.
    pub fn whole(&self, at: Lsn, interrupt: &dyn Fn() -> bool) -> Result<Lsn, Error> {
        let shared = &self.handle.shared;
        shared.check_kept(at)?;
        if at > self.vdl() {
            // The nodes may not know yet what it ends in.
            shared.volume.wait(at, interrupt)?;
        }
        shared.whole(at)
    }

    /// Begins a view of everything as it was at `at`, where a commit ends ([`Cluster::whole`]), and keeps it readable until the view ends.
    ///
    /// # Errors
    /// [`Error::OutsideWindow`] when `at` lies before what is kept, or after what has been given out.
    pub fn begin_at(&self, at: Lsn, interrupt: &dyn Fn() -> bool) -> Result<Txn, Error> {
        self.begin_on(&self.writer(), at, interrupt)
    }

    /// The same at one instance.
    ///
    /// # Errors
    /// As [`Cluster::begin_at`].
    pub fn begin_on(
        &self,
        instance: &Instance,
        at: Lsn,
        interrupt: &dyn Fn() -> bool,
    ) -> Result<Txn, Error> {
        let (vdl, numbered) = (self.vdl(), self.handle.shared.volume.numbered());
        self.handle.shared.check_kept(at)?;
        if at > numbered {
            let expected = format!("{} to {vdl}", self.floor());
            return Err(Error::OutsideWindow {
                what: "LSN",
                expected,
                got: at.to_string(),
            });
        }
        let txn = self.run_on(instance, interrupt, |engine| {
            engine.begin(Mode::ReadOnly { at: Some(at) })
        })?;
        self.check_window(at)?;
        Ok(txn)
    }

    /// Refuses a read point below what is kept. To be asked once the read point is open: from then on the floor stays below it.
    pub fn check_window(&self, at: Lsn) -> Result<(), Error> {
        let floor = self.floor();
        if at >= floor {
            return Ok(());
        }
        let expected = format!("{floor} to {}", self.vdl());
        Err(Error::OutsideWindow {
            what: "LSN",
            expected,
            got: at.to_string(),
        })
    }

    /// The lowest LSN that can still be read.
    pub fn floor(&self) -> Lsn {
        self.handle.shared.floor()
    }
}

impl Shared {
    /// `seen` is the number of segments that the step may have known.
    fn settle(
        &self,
        instance: &Instance,
        stop: Stop,
        seen: u64,
        interrupt: &dyn Fn() -> bool,
    ) -> Result<(), Error> {
        match stop {
            Stop::NeedPage { page, at } if self.prefetcher.has_come(instance, page, at) => Ok(()),
            Stop::NeedPage { page, at } => {
                // Before the page is fetched: of another branch it is dropped, and asked for again.
                let branch = instance.branch();
                let found = self.fetch(page, at, interrupt)?;
                self.fit_scan_cache();
                Ok(instance.install_of(branch, page, found, at)?)
            }
            Stop::NeedSegment => self.grow(seen, interrupt),
            Stop::WaitLsn(lsn) if instance.is_writer() => self.volume.wait(lsn, interrupt),
            Stop::WaitLsn(lsn) => {
                self.volume.wait(lsn, interrupt)?;
                instance.wait_shown(lsn, None, interrupt)
            }
            Stop::WaitLock(wait) => self.wait_lock(&wait, Some(LOCK_TIMEOUT_DEFAULT), interrupt),
            Stop::Failed(error @ EngineError::WriterMoved { .. })
                if !(instance.is_writer() && instance.id == self.instances.writer().id) =>
            {
                self.wait_writer(error, interrupt)
            }
            Stop::Failed(error) => self.failed(error, interrupt),
        }
    }

    /// A page from storage. While a restore is under way it may have to come from an object store that does not answer: then the
    /// caller waits for it only as long as it likes.
    fn fetch(&self, page: PageId, at: Lsn, interrupt: &dyn Fn() -> bool) -> Result<Page, Error> {
        if !self.is_filling() {
            return self.fetcher.page(&self.volume, page, at);
        }
        let (fetcher, volume) = (self.fetcher.clone(), self.volume.clone());
        let (done, answer) = std::sync::mpsc::channel();
        let body = move || {
            // Nobody may be left to hear of it.
            let _ = done.send(fetcher.page(&volume, page, at));
        };
        std::thread::Builder::new()
            .name("aurora-fetch".into())
            .spawn(body)
            .map_err(|source| Error::io(&self.dir, source))?;
        loop {
            match answer.recv_timeout(INTERRUPT_EVERY) {
                Ok(found) => return found,
                Err(RecvTimeoutError::Timeout) if interrupt() => return Err(Error::Interrupted),
                Err(RecvTimeoutError::Timeout) => {}
                Err(RecvTimeoutError::Disconnected) => {
                    return Err(Error::Corrupt {
                        detail: format!("the thread that read page {page} died"),
                    });
                }
            }
        }
    }

    /// Whether a restore is under way of which something is still to come.
    pub(crate) fn is_filling(&self) -> bool {
        let filling = self.filling.as_ref();
        filling.is_some_and(|filling| !filling.is_complete())
    }

    /// Refuses what reads or copies everything while a restore is under way.
    pub(crate) fn check_filled(&self, what: &str) -> Result<(), Error> {
        match &self.filling {
            Some(filling) if !filling.is_complete() => Err(filling.incomplete(what).into()),
            _ => Ok(()),
        }
    }

    /// An error that rests on another's row is raised once that row is durable [15]; back-pressure is waited out.
    fn failed(&self, error: EngineError, interrupt: &dyn Fn() -> bool) -> Result<(), Error> {
        let rests_on = error.rests_on();
        match error {
            _ if !self.volume.is_there(rests_on) => {
                self.volume
                    .wait(rests_on.min(self.volume.numbered()), interrupt)?;
                Err(error.into())
            }
            EngineError::Volume(Refused::BackPressure { vdl, .. }) => {
                let relieved = self.volume.wait_past(vdl, PRESSURE_WAIT, interrupt);
                self.maintenance.wake();
                relieved
            }
            // The failure that lost the quorum says more than that it is lost.
            EngineError::Volume(Refused::QuorumLost { .. }) => Err(self
                .volume
                .check()
                .err()
                .unwrap_or_else(|| self.volume.quorum_lost())),
            EngineError::Volume(Refused::Fenced { by, .. }) => Err(Error::Fenced { by }),
            other => Err(other.into()),
        }
    }

    pub(crate) fn run<T>(
        &self,
        interrupt: &dyn Fn() -> bool,
        mut step: impl FnMut(&Engine<EmbeddedVolume>) -> Attempt<T>,
    ) -> Result<T, Error> {
        loop {
            let (seen, writer) = (self.volume.segments(), self.instances.writer());
            match step(&writer) {
                Ok(done) => return Ok(done),
                Err(stop) => self.settle(&writer, at_writer(stop), seen, interrupt)?,
            }
            if interrupt() {
                return Err(Error::Interrupted);
            }
        }
    }

    /// Runs a step of the background; it ends when the cluster closes.
    pub(crate) fn serve<T>(
        &self,
        step: impl FnMut(&Engine<EmbeddedVolume>) -> Attempt<T>,
    ) -> Result<T, Error> {
        let done = self.run(&|| self.is_closed(), step);
        done.map_err(|error| match error {
            // Nobody else could interrupt it.
            Error::Interrupted => Error::Closed,
            error => error,
        })
    }

    /// True once nothing may be changed any more.
    pub(crate) fn is_closed(&self) -> bool {
        self.stop.load(Ordering::Acquire)
    }

    /// The lowest LSN that every living node can still serve.
    pub(crate) fn floor(&self) -> Lsn {
        self.meta.lock().manifest.collection_floor
    }
}

impl Handle {
    fn close(&self, interrupt: &dyn Fn() -> bool) -> Result<(), Error> {
        if self.pid != std::process::id() {
            // A fork: the threads and the lock are the parent's.
            self.shared.stop.store(true, Ordering::Release);
            return Ok(());
        }
        if self.closing.swap(true, Ordering::AcqRel) {
            return Ok(());
        }
        self.shared.volume.flush_pending();
        let finished = self.shared.finish_backup(interrupt);
        if self.shared.stop.swap(true, Ordering::AcqRel) {
            return Ok(());
        }
        self.shared.backups.state.stop();
        if let Some(filling) = &self.shared.filling {
            filling.stop();
        }
        self.shared.end_faults();
        self.shared.volume.flush_pending();
        let healthy = self.shared.volume.failure().is_none();
        self.shared.volume.fail(Failure::Closed);
        self.shared.locks.close();
        self.shared.volume.wake_threads();
        self.shared.maintenance.wake();
        self.shared.control.wake();
        self.shared.instances.wake_all();
        // A change of instances that is under way ends; after it none begins.
        drop(self.shared.instances.changing.lock());
        self.shared.instances.join_threads();
        self.shared.volume.late.join();
        self.shared.prefetcher.close();
        self.shared.scan_helpers.close();
        for thread in self.threads.lock().drain(..) {
            // A thread that panicked has been reported on standard error; closing goes on.
            let _ = thread.join();
        }
        self.shared.stop_listening();
        // Whoever is in the middle of a write, a repair or a change of the manifest ends it; whoever comes later finds the cluster closed.
        // Only then may another owner come.
        self.shared.work.end();
        drop(self.shared.meta.lock());
        // Whoever has the place of a directory that was moved away must not find anything of this cluster there.
        let owns = self.lock.lock().as_ref().is_none_or(|lock| lock.is_held());
        if owns {
            for node in self.shared.volume.nodes().iter() {
                node.store.give_up_work();
            }
            self.shared.volume.name_blobs_of_clones();
            if let Some(filling) = &self.shared.filling {
                // What is not written down is fetched once more.
                let _ = filling.save();
            }
        }
        for device in self.shared.volume.devices().iter() {
            device.write_last(&self.shared.volume);
            device.close();
        }
        if owns {
            self.shared.instances.events.write();
        }
        // A volume that has failed has told its callers so; closing it is no second failure, and the next open recovers.
        let closed = if healthy && owns {
            if !self.shared.in_memory && self.shared.read_only.is_none() {
                self.shared.remember_warm();
            }
            self.shared.mark_closed()
        } else {
            Ok(())
        };
        *self.lock.lock() = None;
        // What its own clones read has names of theirs by now.
        drop(self.shared.borrowed.lock().take());
        match finished {
            true => closed,
            false => closed.and(Err(Error::Interrupted)),
        }
    }
}

impl Shared {
    /// The owner leaves in good order; the next one recovers all the same, so a failure here loses nothing.
    fn mark_closed(&self) -> Result<(), Error> {
        if self.read_only.is_some() || self.in_memory {
            return Ok(());
        }
        let mut meta = self.meta.lock();
        let kept = match self.roster.is_in(&meta.manifest) {
            true => Ok(()),
            false => {
                let next = self.roster.put_into(&meta.manifest);
                meta.advance(next)
            }
        };
        let Ok(mut next) = meta.manifest.closed() else {
            return Ok(());
        };
        clean_shutdown::note(&mut next, self.volume.vdl());
        self.note_log_end(&mut next);
        match kept.and_then(|()| meta.advance(next)) {
            Ok(()) => {}
            // With so many directories gone every write has been refused already, and why is known.
            Err(_) if self.lacks_places() => {}
            Err(error) => return Err(error.into()),
        }
        Ok(())
    }

    /// Whether so many directories are gone that most of the manifest's places may be.
    fn lacks_places(&self) -> bool {
        let lost = self.volume.lost();
        lost.len() > ALL_HOLD / 2 && self.volume.is_blocked_without(lost)
    }
}

/// What a step has stopped for that was to run at the writer: one that is a replica by now has handed over.
fn at_writer(stop: Stop) -> Stop {
    match stop {
        Stop::Failed(EngineError::ReadOnlyInstance { writer }) => {
            Stop::Failed(EngineError::WriterMoved {
                what: "has handed over",
                writer: Some(writer),
            })
        }
        other => other,
    }
}

/// The newest commit time that any copy knows; a copy that is damaged knows less than the others.
fn last_commit_us(volume: &EmbeddedVolume, history: &History) -> Result<i64, Error> {
    let mut failed = None;
    let mut answered = false;
    let mut last_us = i64::MIN;
    for node in volume.nodes().iter() {
        match node.store.latest(history) {
            Ok(latest) => {
                answered = true;
                last_us = latest.map_or(last_us, |latest| last_us.max(latest.time_us));
            }
            Err(error) => failed = Some(error),
        }
    }
    match failed {
        Some(error) if !answered => Err(error.into()),
        _ => Ok(last_us),
    }
}

impl Drop for Handle {
    fn drop(&mut self) {
        // Nobody is left to hear of an error, and the next open recovers.
        let _ = self.close(&|| false);
    }
}
