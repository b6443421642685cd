//! An open cluster as sessions share it: runs steps outside of transactions, and rejoins a shared one in a fork.

use std::any::Any;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock, Weak};
use std::time::Duration;

use aurora_engine::Stop;
use aurora_page::Lsn;
use aurora_runtime::{Cluster, Instance, LOCK_TIMEOUT_DEFAULT};

use crate::audit_log::AuditLog;
use crate::backend::Backend;
use crate::error::{Error, Result};
use crate::fork::{ForkSafe, generation, watch_forks};
use crate::parallel_query::ParallelQuery;
use crate::step::{Engine, Halt, Wait, Waiter};
use crate::waiting::{Awaited, Waiting};

/// A durable commit.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Commit {
    /// Its LSN. For a transaction that changed nothing, the LSN of the state that it read.
    pub lsn: Lsn,
    /// Its time in microseconds since 1970.
    pub time_us: i64,
    /// The caller's token.
    pub token: Option<String>,
}

/// How long the child of a fork looks for the owner of a shared cluster.
const REOPEN_TIMEOUT: Duration = Duration::from_secs(60);

/// An open cluster. Clones share it.
#[derive(Clone)]
pub struct Database {
    inner: Arc<Inner>,
    /// Set for a transaction: it works only in the process of this fork generation.
    only_in: Option<u32>,
}

struct Inner {
    backends: Backends,
    opened_by: u32,
    closed: AtomicBool,
    /// Set once the volume is known to have the feature level for infinite dates.
    takes_infinity: AtomicBool,
    parallel_query: ParallelQuery,
    attached: OnceLock<Box<dyn Any + Send + Sync>>,
    audit_log: OnceLock<Arc<AuditLog>>,
}

/// A reference that does not keep the cluster open.
#[derive(Clone)]
pub(crate) struct WeakDatabase(Weak<Inner>);

impl WeakDatabase {
    pub fn is_alive(&self) -> bool {
        self.0.strong_count() > 0
    }

    /// Reads the handle, if it still exists. The cluster's own threads may call this.
    pub fn with<T>(&self, read: impl FnOnce(&Database) -> T) -> Option<T> {
        let db = Database {
            inner: self.0.upgrade()?,
            only_in: None,
        };
        let result = read(&db);
        if let Some(last) = Arc::into_inner(db.inner) {
            // The drop joins the cluster's threads.
            std::thread::spawn(move || drop(last));
        }
        Some(result)
    }
}

/// The backend of the process that opened the cluster, then that of each fork which has rejoined it.
struct Backends {
    backend: ForkSafe<Backend>,
    in_fork: OnceLock<Box<Backends>>,
}

impl Backends {
    fn new(backend: Backend) -> Backends {
        Backends {
            backend: ForkSafe::new(backend),
            in_fork: OnceLock::new(),
        }
    }

    fn last(&self) -> &Backends {
        self.in_fork.get().map_or(self, |next| next.last())
    }
}

impl Database {
    /// Wraps a cluster that was opened in this process. No other process can attach to it.
    pub fn new(cluster: Cluster) -> Database {
        Database::on(Backend::Local(cluster, None))
    }

    pub(crate) fn on(backend: Backend) -> Database {
        watch_forks();
        let inner = Arc::new(Inner {
            backends: Backends::new(backend),
            opened_by: std::process::id(),
            closed: AtomicBool::new(false),
            takes_infinity: AtomicBool::new(false),
            parallel_query: ParallelQuery::default(),
            attached: OnceLock::new(),
            audit_log: OnceLock::new(),
        });
        Database {
            inner,
            only_in: None,
        }
    }

    /// What the layer above keeps for as long as the cluster is open. `None` if that has another type.
    pub fn attached<T: Any + Default + Send + Sync>(&self) -> Option<&T> {
        let attached = self.inner.attached.get_or_init(|| Box::new(T::default()));
        attached.downcast_ref()
    }

    pub(crate) fn downgrade(&self) -> WeakDatabase {
        WeakDatabase(Arc::downgrade(&self.inner))
    }

    #[inline]
    pub(crate) fn audit_slot(&self) -> &OnceLock<Arc<AuditLog>> {
        &self.inner.audit_log
    }

    /// Raises the feature level for an infinite date or timestamp, which earlier releases would misread.
    pub fn allow_infinity(&self, waiter: impl Waiter) -> Result<()> {
        if !self.takes_infinity() {
            self.allow_format_10(waiter)?;
            self.inner.takes_infinity.store(true, Ordering::Release);
        }
        Ok(())
    }

    pub(crate) fn takes_infinity(&self) -> bool {
        self.inner.takes_infinity.load(Ordering::Acquire)
    }

    /// The same cluster, for work that a fork must not continue.
    pub(crate) fn in_this_process(self) -> Database {
        let only_in = self.only_in.or(Some(generation()));
        Database { only_in, ..self }
    }

    /// The cluster. Fails after [`Database::begin_close`], and in a fork unless the cluster is shared.
    #[inline]
    pub fn cluster(&self) -> Result<&Backend> {
        let cluster = self.cluster_even_if_closed()?;
        match self.is_closed() {
            true => Err(aurora_runtime::Error::Closed.into()),
            false => Ok(cluster),
        }
    }

    /// The cluster, to read its status or to close it.
    #[inline]
    pub fn cluster_even_if_closed(&self) -> Result<&Backend> {
        let first = &self.inner.backends.backend;
        match first.is_foreign() {
            false => Ok(first),
            true => self.cluster_in_fork(),
        }
    }

    fn cluster_in_fork(&self) -> Result<&Backend> {
        let last = self.inner.backends.last();
        let forked = || (self.inner.opened_by, std::process::id());
        let Some(parent) = last.backend.member() else {
            let (opened_by, pid) = forked();
            return Err(Error::Forked { opened_by, pid });
        };
        if self.only_in.is_some_and(|only_in| only_in != generation()) {
            let (opened_by, pid) = forked();
            return Err(Error::Inherited { opened_by, pid });
        }
        if last.backend.is_foreign() {
            if self.is_closed() {
                return Err(aurora_runtime::Error::Closed.into());
            }
            let member = parent.reopen_in_fork(REOPEN_TIMEOUT)?;
            // Of two threads that get here, one closes its member again.
            let _ = last
                .in_fork
                .set(Box::new(Backends::new(Backend::Member(member))));
        }
        Ok(&last.last().backend)
    }

    /// Waits until a transaction that begins now would see every acknowledged commit [18].
    #[inline]
    pub fn catch_up(&self, waiter: impl Waiter) -> Result<()> {
        match self.cluster()?.is_current() {
            true => Ok(()),
            false => self.sync(waiter),
        }
    }

    /// Waits until this process has everything that is durable now, also if it is a replica.
    pub fn sync(&self, waiter: impl Waiter) -> Result<()> {
        let member = self.cluster()?.member();
        member.map_or(Ok(()), |member| {
            waiter.block(|interrupt| member.sync(interrupt))
        })
    }

    /// The parallel query settings and counters.
    pub fn parallel_query(&self) -> &ParallelQuery {
        &self.inner.parallel_query
    }

    /// Whether this is a fork that has nothing of the cluster open by itself.
    pub fn is_foreign(&self) -> bool {
        self.inner.backends.last().backend.is_foreign()
    }

    /// Whether a fork can use the cluster.
    pub fn is_member(&self) -> bool {
        self.inner.backends.backend.member().is_some()
    }

    /// Whether [`Database::begin_close`] was called.
    #[inline]
    pub fn is_closed(&self) -> bool {
        self.inner.closed.load(Ordering::Relaxed)
    }

    /// Rejects all further work. Returns true to the first caller, which then closes the cluster.
    pub fn begin_close(&self) -> bool {
        !self.inner.closed.swap(true, Ordering::AcqRel)
    }

    /// Whether both are handles of one open cluster.
    #[inline]
    pub fn is(&self, other: &Database) -> bool {
        Arc::ptr_eq(&self.inner, &other.inner)
    }

    /// Tries a step once, at the pinned instance or else at the writer. It finishes or says what it waits for.
    #[inline]
    pub(crate) fn attempt<T, H: Into<Halt>>(
        &self,
        pinned: Option<&Arc<Instance>>,
        step: impl FnOnce(&Engine) -> Result<T, H>,
    ) -> Result<Result<T, Wait>> {
        let cluster = self.cluster()?;
        let instance = cluster.engine_for(pinned);
        let stepped = step(&instance);
        cluster.publish_read(&instance);
        match stepped {
            Ok(done) => Ok(Ok(done)),
            Err(halt) => Wait::of(
                halt.into(),
                cluster,
                instance.into_owned(),
                pinned.is_some(),
            )
            .map(Err),
        }
    }

    /// Blocks until a halted step can be tried again, or returns its error.
    #[cold]
    pub(crate) fn wait(
        &self,
        waiter: impl Waiter,
        wait: Wait,
        lock_timeout: Option<Duration>,
    ) -> Result<()> {
        let cluster = self.cluster()?;
        let awaited = match &wait {
            Wait::Lock(_) => Some(Awaited::Lock),
            Wait::Failure(_) => Some(Awaited::Commit),
            Wait::Storage { stop, .. } => match stop {
                Stop::NeedPage { .. } => Some(Awaited::Page),
                // This thread computes them.
                Stop::NeedResults(_) => None,
                _ => Some(Awaited::Writer),
            },
        };
        let _waiting = awaited.map(Waiting::on);
        let (instance, pinned, stop) = match wait {
            Wait::Lock(wait) => {
                return waiter
                    .block_for_lock(|interrupt| cluster.wait_lock(&wait, lock_timeout, interrupt));
            }
            Wait::Failure(held) => (cluster.engine(), false, Stop::Failed(held.error)),
            Wait::Storage {
                instance,
                pinned,
                stop,
            } => (instance, pinned, stop),
        };
        waiter.block(|interrupt| cluster.settle(&instance, pinned, stop, interrupt))
    }

    /// Runs a step to its end at the writer.
    pub fn step<T, H: Into<Halt>>(
        &self,
        waiter: impl Waiter,
        step: impl FnMut(&Engine) -> Result<T, H>,
    ) -> Result<T> {
        self.step_at(waiter, None, step)
    }

    /// Runs a step to its end at the pinned instance, or else at the writer.
    #[inline]
    pub(crate) fn step_at<T, H: Into<Halt>>(
        &self,
        waiter: impl Waiter,
        pinned: Option<&Arc<Instance>>,
        step: impl FnMut(&Engine) -> Result<T, H>,
    ) -> Result<T> {
        self.step_within(waiter, pinned, Some(LOCK_TIMEOUT_DEFAULT), step)
    }

    /// As [`Database::step_at`], with a limit of its own for each wait for a lock.
    #[inline]
    pub(crate) fn step_within<T, H: Into<Halt>>(
        &self,
        waiter: impl Waiter,
        pinned: Option<&Arc<Instance>>,
        lock_timeout: Option<Duration>,
        mut step: impl FnMut(&Engine) -> Result<T, H>,
    ) -> Result<T> {
        loop {
            match self.attempt(pinned, &mut step)? {
                Ok(done) => return Ok(done),
                Err(wait) => self.wait(waiter, wait, lock_timeout)?,
            }
        }
    }

    /// Waits until the commit that a step made by itself, if any, is durable. A failure is reported as an unknown outcome.
    pub fn confirm(
        &self,
        waiter: impl Waiter,
        commit: Option<aurora_engine::Commit>,
    ) -> Result<()> {
        let Some(commit) = commit else {
            return Ok(());
        };
        let cluster = self.cluster_even_if_closed()?;
        if cluster.can_acknowledge(commit.lsn) {
            return Ok(());
        }
        waiter.block(|interrupt| cluster.local()?.confirm(&commit, interrupt))
    }

    /// Waits until an LSN is durable, for a caller that did not commit it.
    pub fn wait_durable(&self, waiter: impl Waiter, lsn: Lsn) -> Result<()> {
        let cluster = self.cluster()?;
        if cluster.can_acknowledge(lsn) {
            cluster.publish(lsn);
            return Ok(());
        }
        waiter.block(|interrupt| cluster.wait_durable(lsn, interrupt))
    }
}
