//! An open cluster as sessions share it: runs steps outside of transactions and looks up commit tokens.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use aurora_engine::{EngineError, Stop};
use aurora_page::Lsn;
use aurora_runtime::{Cluster, Instance, LOCK_TIMEOUT_DEFAULT};

use crate::error::{Error, Result};
use crate::fork::{ForkSafe, watch_forks};
use crate::parallel_query::ParallelQuery;
use crate::step::{Engine, Halt, Wait, Waiter};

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

/// An open cluster. Clones share it.
#[derive(Clone)]
pub struct Database(Arc<Inner>);

struct Inner {
    cluster: ForkSafe<Cluster>,
    closed: AtomicBool,
    parallel_query: ParallelQuery,
}

impl Database {
    /// Wraps a cluster that was opened in this process.
    pub fn new(cluster: Cluster) -> Database {
        watch_forks();
        Database(Arc::new(Inner {
            cluster: ForkSafe::new(cluster),
            closed: AtomicBool::new(false),
            parallel_query: ParallelQuery::default(),
        }))
    }

    /// The cluster. Fails in a fork and after [`Database::begin_close`].
    #[inline]
    pub fn cluster(&self) -> Result<&Cluster> {
        let cluster = self.cluster_even_if_closed()?;
        match self.is_closed() {
            true => Err(aurora_runtime::Error::Closed.into()),
            false => Ok(cluster),
        }
    }

    /// The cluster, to read its status or to close it. Fails in a fork.
    #[inline]
    pub fn cluster_even_if_closed(&self) -> Result<&Cluster> {
        if self.is_foreign() {
            let (opened_by, pid) = (self.0.cluster.pid(), std::process::id());
            return Err(Error::Forked { opened_by, pid });
        }
        Ok(&self.0.cluster)
    }

    /// The parallel query settings and counters.
    pub fn parallel_query(&self) -> &ParallelQuery {
        &self.0.parallel_query
    }

    /// Whether this is a fork of the process that opened the cluster.
    #[inline]
    pub fn is_foreign(&self) -> bool {
        self.0.cluster.is_foreign()
    }

    /// Whether [`Database::begin_close`] was called.
    #[inline]
    pub fn is_closed(&self) -> bool {
        self.0.closed.load(Ordering::Relaxed)
    }

    /// Rejects all further work. Returns true to the first caller, which then closes the cluster.
    pub fn begin_close(&self) -> bool {
        !self.0.closed.swap(true, Ordering::AcqRel)
    }

    #[inline]
    pub(crate) fn is(&self, other: &Database) -> bool {
        Arc::ptr_eq(&self.0, &other.0)
    }

    /// Tries a step once, at the pinned instance or else at the writer. It finishes or says what it waits for.
    #[inline]
    pub(crate) fn attempt<T, H: Into<Halt>>(
        &self,
        pinned: Option<&Arc<Instance>>,
        step: impl FnOnce(&Engine) -> Result<T, H>,
    ) -> Result<Result<T, Wait>> {
        let cluster = self.cluster()?;
        let instance = pinned.map_or_else(|| cluster.engine(), Arc::clone);
        match step(&instance) {
            Ok(done) => Ok(Ok(done)),
            Err(halt) => Wait::of(halt.into(), cluster, instance, pinned.is_some()).map(Err),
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
        waiter.block(|interrupt| match wait {
            Wait::Lock(wait) => cluster.wait_lock(&wait, lock_timeout, interrupt),
            Wait::Failure(held) => {
                cluster.settle(&cluster.engine(), Stop::Failed(*held.error), interrupt)
            }
            Wait::Storage {
                instance,
                pinned,
                stop,
            } => match pinned {
                true => cluster.settle_on(&instance, stop, interrupt),
                false => cluster.settle(&instance, stop, interrupt),
            },
        })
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
        mut step: impl FnMut(&Engine) -> Result<T, H>,
    ) -> Result<T> {
        loop {
            match self.attempt(pinned, &mut step)? {
                Ok(done) => return Ok(done),
                Err(wait) => self.wait(waiter, wait, Some(LOCK_TIMEOUT_DEFAULT))?,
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
        if cluster.is_told(commit.lsn) {
            return Ok(());
        }
        waiter.block(|interrupt| cluster.confirm(&commit, interrupt))
    }

    /// Waits until an LSN is durable, for a caller that did not commit it.
    pub fn wait_durable(&self, waiter: impl Waiter, lsn: Lsn) -> Result<()> {
        let cluster = self.cluster()?;
        if cluster.is_told(lsn) {
            return Ok(());
        }
        waiter.block(|interrupt| cluster.wait_durable(lsn, interrupt))
    }

    /// The durable commit that was made with a token, if there is one.
    pub fn committed(&self, waiter: impl Waiter, token: &str) -> Result<Option<Commit>> {
        use aurora_runtime::Error::{Engine, WriterCrashed};
        let cluster = self.cluster()?;
        loop {
            let found = match self.step(waiter, |engine| engine.token_status(token)) {
                // The timeline changed during the lookup: ask the current one.
                Err(Error::Cluster(Engine(EngineError::Branched { .. }))) => continue,
                found => found?,
            };
            let Some(found) = found else { return Ok(None) };
            let durable = waiter.block(|interrupt| {
                cluster.wait_durable(found.lsn, interrupt)?;
                // The engine knows only an upper bound of the LSN. Within the backtrack window, the time gives the exact one.
                Ok(cluster.lsn_at(found.time_us).unwrap_or(found.lsn))
            });
            let lsn = match durable {
                // The writer crashed before storage had the commit.
                Err(Error::Cluster(WriterCrashed)) => continue,
                lsn => lsn?,
            };
            return Ok(Some(Commit {
                lsn,
                time_us: found.time_us,
                token: Some(token.to_owned()),
            }));
        }
    }
}
