//! A commit has two phases: `submit` assigns its LSN, and `acknowledge` follows once that is durable.

use aurora_engine::Txn;
use aurora_page::Lsn;

use crate::database::Commit;
use crate::error::{Error, Result};
use crate::step::{Engine, Progress, Tried, Wait, Waiter};
use crate::transaction::{State, Transaction};

/// A commit that has its LSN and may not be durable yet.
#[must_use = "a commit is acknowledged only once it is durable"]
#[derive(Debug)]
pub struct Submitted {
    commit: aurora_engine::Commit,
    snapshot: Lsn,
}

impl Submitted {
    /// The LSN that must be durable before the commit is acknowledged.
    pub fn durable_at(&self) -> Lsn {
        self.commit.after.max(self.commit.lsn)
    }
}

impl Transaction {
    /// Commits and waits until the commit is durable. The transaction ends whatever the outcome.
    pub fn commit(&self, waiter: impl Waiter) -> Result<&Commit> {
        self.wait_committed(waiter, self.submit(waiter)?)
    }

    /// Assigns the commit its LSN. The transaction ends whatever the outcome.
    pub fn submit(&self, waiter: impl Waiter) -> Result<Submitted> {
        let mut ended = {
            let mut state = waiter.lock(&self.state);
            if matches!(*state, State::New) {
                state.open(&self.db)?;
            }
            std::mem::replace(&mut *state, State::Ended)
        };
        let txn = ended.open(&self.db)?;
        self.db.step(waiter, |engine| self.submit_at(engine, txn))
    }

    /// As [`Transaction::submit`], without blocking. It never returns `Lock`.
    ///
    /// After `Blocked` the transaction is still open: call `submit` or `commit` in a thread.
    pub fn try_submit(&self) -> Result<Progress<Submitted>> {
        self.db.cluster()?;
        let Some(mut state) = self.state.try_lock() else {
            return Ok(Progress::Blocked);
        };
        let txn = state.open(&self.db)?;
        let outcome = match self.db.attempt(None, |engine| self.submit_at(engine, txn)) {
            Ok(Ok(submitted)) => Ok(Progress::Done(submitted)),
            Ok(Err(Wait::Failure(held))) => Ok(Progress::Durable(held)),
            Ok(Err(Wait::Lock(_) | Wait::Storage { .. })) => return Ok(Progress::Blocked),
            Err(error) => Err(error),
        };
        *state = State::Ended;
        outcome
    }

    fn submit_at(&self, engine: &Engine, txn: &mut Txn) -> Tried<Submitted> {
        let cluster = self.db.cluster()?;
        let (now_us, snapshot) = (cluster.now_us(), txn.snapshot());
        let commit = cluster.committing(engine, |engine| {
            engine.commit(txn, now_us, self.token.as_deref())
        })?;
        Ok(Submitted { commit, snapshot })
    }

    /// Waits until a submitted commit is durable, and acknowledges it.
    pub fn wait_committed(&self, waiter: impl Waiter, submitted: Submitted) -> Result<&Commit> {
        let (cluster, lsn) = (self.db.cluster_even_if_closed()?, submitted.durable_at());
        let outcome = match cluster.is_told(lsn) {
            true => Ok(()),
            false => waiter.block(|interrupt| match cluster.wait_told(lsn, interrupt) {
                interrupted @ Err(aurora_runtime::Error::Interrupted) => interrupted.map(Ok),
                outcome => Ok(outcome),
            })?,
        };
        self.acknowledge(submitted, outcome)
    }

    /// Completes a commit with the outcome of the wait for [`Submitted::durable_at`], as `Cluster::notify_durable` delivers it.
    pub fn acknowledge(
        &self,
        Submitted { commit, snapshot }: Submitted,
        outcome: Result<(), aurora_runtime::Error>,
    ) -> Result<&Commit> {
        outcome.map_err(|source| Error::CommitUnknown {
            lsn: commit.lsn,
            token: self.token.clone(),
            source: Box::new(source),
        })?;
        // Without changes, the engine gives the newest record that was read, which may be in the
        // middle of another commit. Report the durable part of the snapshot instead.
        let lsn = match commit.lsn == commit.after {
            true => (self.db.cluster()).map_or(snapshot, |cluster| snapshot.min(cluster.vdl())),
            false => commit.lsn,
        };
        Ok(self.committed.get_or_init(|| Commit {
            lsn,
            time_us: commit.time_us,
            token: self.token.clone(),
        }))
    }

    /// The commit, once it is acknowledged.
    pub fn committed(&self) -> Option<&Commit> {
        self.committed.get()
    }
}
