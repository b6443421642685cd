//! The facade: [`Cluster`] checks that it is open and delegates to the part that owns the state.

pub(crate) mod backup;
pub(crate) mod faults;
pub(crate) mod instances;
pub(crate) mod keeper;
pub(crate) mod keys;
pub(crate) mod lifecycle;
pub(crate) mod nodes;
pub(crate) mod query;
pub(crate) mod sequences;
pub(crate) mod status;
#[cfg(test)]
mod tests;
pub(crate) mod threads;
pub(crate) mod timeline;

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::JoinHandle;

use aurora_engine::{Attempt, Commit, Engine, Mode, Stop, Txn};
use aurora_instance::instance::Instance;
use aurora_instance::instance::set::Instances;
use aurora_instance::instance::steps::at_writer;
use aurora_instance::instance::volume::InstanceVolume;
use aurora_instance::query::Query;
use aurora_os::error::{Error, Result};
use aurora_os::io::dir_lock::DirectoryLock;
use aurora_os::io::temp_file::TempLocation;
use aurora_os::util::clock::wall_us;
use aurora_os::util::interrupt::check_interrupt;
use aurora_page::Lsn;
use aurora_proto::{Manifest, Volume};
use aurora_store::Disk;
use aurora_volume::options::OpenOptions;
use aurora_volume::storage::Storage;
use aurora_volume::volume::ClusterVolume;
use aurora_volume::volume::completions::CompletionQueue;
use parking_lot::Mutex;

use crate::backup::Backups;
use crate::failover::Supervisor;
use crate::faults::Faults;
use crate::maintenance::Maintenance;
use crate::repair::Repair;
use crate::startup::open;
use crate::timeline::Timeline;

/// The parts of an open cluster, bottom layer first. Each holds only parts that are listed before it.
pub(crate) struct Parts {
    pub(crate) volume: Arc<ClusterVolume>,
    pub(crate) storage: Arc<Storage>,
    pub(crate) instances: Arc<Instances>,
    pub(crate) query: Arc<Query>,
    pub(crate) faults: Arc<Faults>,
    pub(crate) repair: Arc<Repair>,
    pub(crate) timeline: Arc<Timeline>,
    pub(crate) supervisor: Arc<Supervisor>,
    pub(crate) backups: Arc<Backups>,
    pub(crate) maintenance: Arc<Maintenance>,
}

/// The state shared by all clones of a [`Cluster`]. Dropping it closes the cluster.
struct Handle {
    parts: Parts,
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
    /// Opens or creates a cluster; see [`OpenOptions`].
    ///
    /// # Errors
    /// [`Error::NotACluster`], [`Error::AlreadyOpen`], [`Error::NewerFormat`], [`Error::QuorumLost`],
    /// [`Error::DiskFull`], [`Error::InvalidOption`], [`Error::Corrupt`]: each says what was expected and what was
    /// found. A failed open changes nothing that a later open needs.
    pub fn open(options: OpenOptions) -> Result<Cluster> {
        Cluster::open_unless(options, &|| false)
    }

    /// Like [`Cluster::open`], but a wait for nodes or disks ends when `interrupt` returns true.
    ///
    /// # Errors
    /// As [`Cluster::open`], and [`Error::Interrupted`].
    pub fn open_unless(options: OpenOptions, interrupt: &dyn Fn() -> bool) -> Result<Cluster> {
        Cluster::open_with(options, interrupt, ())
    }

    /// Opens a cluster on the given disk, so that tests and simulators can inject faults below it. No lock is taken:
    /// the caller must open only one cluster at a time on the disk.
    ///
    /// # Errors
    /// As [`Cluster::open`].
    pub fn open_on(options: OpenOptions, disk: Arc<dyn Disk>) -> Result<Cluster> {
        let opened = open::open_on(&options, disk)?;
        Cluster::start(options, opened)
    }

    /// Closes the cluster. Commits are already durable, so this only stops threads and releases the directory. Later
    /// calls on any clone of this handle return [`Error::Closed`]. Closing twice is harmless.
    pub fn close(&self) -> Result<()> {
        self.handle.close(&|| false)
    }

    /// Like [`Cluster::close`], but `interrupt` can end the wait for the last backup upload. It is polled about every
    /// 50 ms.
    ///
    /// # Errors
    /// [`Error::Interrupted`] if the wait was ended. The cluster is still closed.
    pub fn close_unless(&self, interrupt: &dyn Fn() -> bool) -> Result<()> {
        self.handle.close(interrupt)
    }

    /// True after [`Cluster::close`].
    pub fn is_closed(&self) -> bool {
        self.parts().storage.stop.load(Ordering::Acquire)
    }

    /// The process that opened the cluster; a fork must not use it.
    pub fn pid(&self) -> u32 {
        self.handle.pid
    }

    pub(crate) fn parts(&self) -> &Parts {
        &self.handle.parts
    }

    /// Registers a thread to be joined at the close.
    pub(crate) fn keep_thread(&self, thread: JoinHandle<()>) {
        self.handle.threads.lock().push(thread);
    }

    /// The writer instance, for calling its engine directly. An engine call (a *step*) never blocks: it returns a
    /// `Stop` when it needs I/O or a lock. Pass that to [`Cluster::settle_on`], then retry.
    pub fn engine(&self) -> Arc<Instance> {
        self.parts().instances.writer()
    }

    /// The volume durable LSN.
    pub fn vdl(&self) -> Lsn {
        self.parts().volume.vdl()
    }

    /// The wall clock in microseconds since 1970.
    pub fn now_us(&self) -> i64 {
        wall_us()
    }

    /// The reason why the cluster is read-only, or `None` if it was opened for writing.
    pub fn read_only(&self) -> Option<&str> {
        self.parts().storage.read_only.as_deref()
    }

    /// The location of the temporary files to which sorts, joins and aggregations spill.
    pub fn temp_location(&self) -> TempLocation {
        self.parts().storage.temp_location()
    }

    /// Raises the volume's feature level before its first SQL declaration is stored.
    pub fn allow_sql_declarations(&self) -> Result<()> {
        self.allow_feature(Manifest::SQL_DECLARATIONS_KEY)
    }

    /// Raises the volume's feature level to 8, before a change log or another feature of that on-disk format is first
    /// stored.
    pub fn allow_format_8(&self) -> Result<()> {
        self.allow_feature(Manifest::CHANGE_LOG_KEY)
    }

    /// Raises the volume's feature level to 10, before a feature of that on-disk format is first stored.
    pub fn allow_format_10(&self) -> Result<()> {
        self.allow_feature(Manifest::SQL_CALLS_KEY)
    }

    /// Raises the volume's feature level to 13, before a feature of that on-disk format is first stored.
    pub fn allow_format_13(&self) -> Result<()> {
        self.allow_feature(Manifest::SPILLED_COMMITS_KEY)
    }

    /// The same for level 14.
    pub fn allow_format_14(&self) -> Result<()> {
        self.allow_feature(Manifest::SEARCH_INDEXES_KEY)
    }

    /// The same for level 16.
    pub fn allow_format_16(&self) -> Result<()> {
        self.allow_feature(Manifest::HOST_ACCOUNTS_KEY)
    }

    /// The same for level 17.
    pub fn allow_format_17(&self) -> Result<()> {
        self.allow_feature(Manifest::BOUND_DEFINITIONS_KEY)
    }

    /// Waits until the vector indexes of a table have linked the rows that are queued now.
    pub fn link_vectors(&self, table: &str, interrupt: &dyn Fn() -> bool) -> Result<()> {
        self.check_writable()?;
        let interrupt = &|| interrupt() || self.is_closed();
        while !self
            .parts()
            .maintenance
            .link_vectors(Some(table), interrupt)?
        {
            aurora_os::util::interrupt::check_interrupt(interrupt)?;
            std::thread::sleep(std::time::Duration::from_millis(10));
        }
        Ok(())
    }

    fn allow_feature(&self, key: &str) -> Result<()> {
        self.check_writable()?;
        self.parts().storage.record_feature(key)
    }

    /// Raises the volume's feature level before a table first records which transaction wrote each row.
    pub fn allow_row_writers(&self) -> Result<()> {
        self.check_writable()?;
        let key = aurora_proto::Manifest::ROW_WRITERS_KEY;
        self.parts().storage.record_feature(key)
    }

    /// The cluster's id and the time of its last backtrack. `None` unless [`Cluster::allow_format_8`] was ever called.
    pub fn replication_identity(&self) -> Option<String> {
        self.parts().storage.with_recent_manifest(|manifest| {
            let may_replicate = manifest.config.contains_key(Manifest::CHANGE_LOG_KEY);
            may_replicate
                .then(|| format!("{:032x} {}", manifest.cluster.0, manifest.history_since_us))
        })
    }

    /// Fails if the cluster is read-only or has failed, so that a write is rejected before it buffers anything.
    pub fn check_writable(&self) -> Result<()> {
        self.parts().storage.check_not_read_only()?;
        self.parts().volume.check_or_retry()
    }

    /// Services the request `stop`, which a step on `instance` returned, for example by fetching a page. The caller
    /// then retries the step. If the instance is no longer the writer, waits for the next writer, where the step must
    /// be retried.
    ///
    /// # Errors
    /// The step's own error or a storage error. [`Error::Interrupted`] if `interrupt`, polled about every 50 ms,
    /// returns true.
    pub fn settle_on(
        &self,
        instance: &Instance,
        stop: Stop,
        interrupt: &dyn Fn() -> bool,
    ) -> Result<()> {
        self.check_open()?;
        let seen = self.parts().volume.segments();
        self.parts()
            .instances
            .settle(instance, stop, seen, interrupt)
    }

    /// Like [`Cluster::settle_on`] for a step that must run on the writer. `writer` may have been demoted meanwhile.
    ///
    /// # Errors
    /// As [`Cluster::settle_on`].
    pub fn settle(
        &self,
        writer: &Instance,
        stop: Stop,
        interrupt: &dyn Fn() -> bool,
    ) -> Result<()> {
        self.settle_on(writer, at_writer(stop), interrupt)
    }

    /// Runs an engine step on `instance`, servicing its requests and retrying until it completes.
    ///
    /// # Errors
    /// As [`Cluster::settle_on`].
    pub fn run_on<T>(
        &self,
        instance: &Instance,
        interrupt: &dyn Fn() -> bool,
        mut step: impl FnMut(&Engine<InstanceVolume>) -> Attempt<T>,
    ) -> Result<T> {
        loop {
            match step(instance) {
                Ok(done) => return Ok(done),
                Err(stop) => self.settle_on(instance, stop, interrupt)?,
            }
            check_interrupt(interrupt)?;
        }
    }

    /// Runs an engine step to completion on the current writer. After a failover, it is retried on the new writer.
    ///
    /// # Errors
    /// As [`Cluster::settle_on`].
    pub fn run<T>(
        &self,
        interrupt: &dyn Fn() -> bool,
        step: impl FnMut(&Engine<InstanceVolume>) -> Attempt<T>,
    ) -> Result<T> {
        self.check_open()?;
        self.parts().instances.run(interrupt, step)
    }

    /// Waits until `lsn` is durable. The calling thread may lead the group commit meanwhile.
    ///
    /// # Errors
    /// The volume's failure or [`Error::Interrupted`]. The commit's outcome is then unknown.
    pub fn wait_durable(&self, lsn: Lsn, interrupt: &dyn Fn() -> bool) -> Result<()> {
        self.parts().volume.wait(lsn, interrupt)
    }

    /// Waits until the commit at `lsn` can be acknowledged to its committer.
    ///
    /// # Errors
    /// As [`Cluster::wait_durable`], and [`Error::WriterCrashed`] where the writer crashed before it could confirm the
    /// commit.
    pub fn wait_to_acknowledge(&self, lsn: Lsn, interrupt: &dyn Fn() -> bool) -> Result<()> {
        self.parts().volume.wait_to_acknowledge(lsn, interrupt)
    }

    /// Waits until a commit that an operation made internally, such as that of a bulk load, is durable.
    ///
    /// # Errors
    /// [`Error::Interrupted`], or [`Error::CommitUnknown`] for any other failure, so that it is not mistaken for a
    /// rollback.
    pub fn confirm(&self, commit: &Commit, interrupt: &dyn Fn() -> bool) -> Result<()> {
        let acknowledged = self.wait_to_acknowledge(commit.lsn.max(commit.after), interrupt);
        acknowledged.map_err(|error| match error {
            Error::Interrupted => Error::Interrupted,
            error => Error::CommitUnknown {
                lsn: commit.lsn,
                source: Box::new(error),
            },
        })
    }

    /// Whether the commit at `lsn` is durable, rather than pending or lost in a writer crash.
    #[inline]
    pub fn is_durable_in_timeline(&self, lsn: Lsn) -> bool {
        self.parts().volume.is_durable_in_timeline(lsn)
    }

    /// Whether the commit at `lsn` can be acknowledged without waiting.
    #[inline]
    pub fn can_acknowledge(&self, lsn: Lsn) -> bool {
        self.parts().volume.can_acknowledge(lsn)
    }

    /// Posts `id` to [`Cluster::completions`] when `lsn` is durable, or the volume has failed.
    pub fn notify_durable(&self, lsn: Lsn, id: u64) {
        self.parts().volume.notify(lsn, id);
    }

    /// The queue through which event loops learn that a commit is durable or a lock is granted.
    pub fn completions(&self) -> &CompletionQueue {
        &self.parts().volume.completions
    }

    /// The last commit at or before a time, on the current timeline.
    ///
    /// # Errors
    /// [`Error::OutsideWindow`] for a time in the future, or before the oldest that can still be read.
    pub fn lsn_at(&self, time_us: i64) -> Result<Lsn> {
        self.parts().timeline.lsn_at(time_us)
    }

    /// Repairs lagging copies and known corruption now, instead of in the background.
    ///
    /// # Errors
    /// The error of the first repair that failed.
    pub fn repair_now(&self) -> Result<()> {
        let fault = "the nodes of a distributed cluster repair themselves; follow their progress in status()";
        self.parts().storage.check_embedded(fault)?;
        self.parts().repair.repair_all()
    }

    /// Flushes all records from memory and the WAL to layers now.
    ///
    /// # Errors
    /// [`Error::DiskFull`]. The records then stay in the WAL and remain readable.
    pub fn flush_now(&self) -> Result<()> {
        self.parts().storage.flush_all()
    }

    /// Rounds an LSN down to the end of a commit, because it may point into the middle of one.
    ///
    /// # Errors
    /// [`Error::OutsideWindow`] if a backtrack has abandoned the LSN, or the volume's failure while waiting for it to
    /// be durable.
    pub fn whole(&self, at: Lsn, interrupt: &dyn Fn() -> bool) -> Result<Lsn> {
        let parts = self.parts();
        parts.timeline.check_not_abandoned(at)?;
        if at > self.vdl() {
            // Wait for durability before the lookup, because the nodes may not have received that commit yet.
            parts.volume.wait(at, interrupt)?;
        }
        parts.timeline.round_down_to_commit(at)
    }

    /// Begins a view at `at`, which must be the end of a commit ([`Cluster::whole`]). That LSN stays readable until the
    /// view ends.
    ///
    /// # Errors
    /// [`Error::OutsideWindow`] if `at` is below the GC horizon or has not been assigned yet.
    pub fn begin_at(&self, at: Lsn, interrupt: &dyn Fn() -> bool) -> Result<Txn> {
        self.begin_on(&self.writer(), at, interrupt)
    }

    /// Like [`Cluster::begin_at`], on a given instance.
    ///
    /// # Errors
    /// As [`Cluster::begin_at`].
    pub fn begin_on(
        &self,
        instance: &Instance,
        at: Lsn,
        interrupt: &dyn Fn() -> bool,
    ) -> Result<Txn> {
        let (vdl, numbered) = (self.vdl(), self.parts().volume.last_assigned_lsn());
        self.parts().timeline.check_not_abandoned(at)?;
        if at > numbered {
            return Err(Error::lsn_outside(at, self.floor(), vdl));
        }
        let txn = self.run_on(instance, interrupt, |engine| {
            engine.begin(Mode::ReadOnly { at: Some(at) })
        })?;
        self.check_window(at)?;
        Ok(txn)
    }

    /// Rejects a read point below the GC horizon. Call this after beginning the view or transaction at `at`, which
    /// keeps the horizon from passing `at` later.
    pub fn check_window(&self, at: Lsn) -> Result<()> {
        let floor = self.floor();
        // Between the two lie only the commits of other timelines.
        if at == floor || at >= self.parts().storage.floor() {
            return Ok(());
        }
        Err(Error::lsn_outside(at, floor, self.vdl()))
    }

    /// The lowest LSN that can still be read. After a backtrack to an old snapshot, the GC horizon is among the LSNs
    /// that the timeline skips, and stands for the last one before them.
    pub fn floor(&self) -> Lsn {
        let parts = self.parts();
        let horizon = parts.storage.floor();
        parts.volume.history().floor(horizon)
    }

    /// Fails with [`Error::Closed`] on a closed cluster.
    #[inline]
    pub fn check_open(&self) -> Result<()> {
        self.parts().storage.check_open()
    }
}
