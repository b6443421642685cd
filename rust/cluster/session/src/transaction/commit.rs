//! A commit has two phases: `submit` assigns its LSN, and `acknowledge` follows once that is durable.

use std::sync::{Arc, Weak};
use std::time::Duration;

use aurora_engine::{EngineError, Isolation, Txn};
use aurora_page::Lsn;
use aurora_runtime::{ForwardedCommit, Member};
use parking_lot::Mutex;

use crate::backend::Backend;
use crate::database::Commit;
use crate::error::{Error, Result};
use crate::step::{Engine, Progress, Tried, Wait, Waiter};
use crate::transaction::memory::has_large_commit;
use crate::transaction::{State, Transaction};
use crate::waiting::{Awaited, Waiting};

/// A commit that may not be durable yet.
#[must_use = "a commit is acknowledged only once it is durable"]
#[derive(Debug)]
pub struct Submitted(Stage);

#[derive(Debug)]
enum Stage {
    /// It has its LSN.
    Numbered {
        commit: aurora_engine::Commit,
        snapshot: Lsn,
    },
    /// It is on its way to the owner of a shared cluster, which replies once it is durable or has failed.
    Forwarded(Arc<ForwardedCommit>),
}

impl Submitted {
    /// The LSN that must be durable before the commit is acknowledged; `None` if another process assigns it.
    pub fn durable_at(&self) -> Option<Lsn> {
        match &self.0 {
            Stage::Numbered { commit, .. } => Some(durable_at(commit)),
            Stage::Forwarded(_) => None,
        }
    }

    /// Whether the commit can be acknowledged without a wait.
    pub fn is_durable(&self, cluster: &Backend) -> bool {
        match &self.0 {
            Stage::Numbered { commit, .. } => cluster.can_acknowledge(durable_at(commit)),
            Stage::Forwarded(_) => false,
        }
    }

    /// A handle for canceling the commit, if it was sent to the owner of a shared cluster.
    pub fn forwarded(&self) -> Option<Weak<ForwardedCommit>> {
        match &self.0 {
            Stage::Numbered { .. } => None,
            Stage::Forwarded(commit) => Some(Arc::downgrade(commit)),
        }
    }

    /// Has `id` appear in the cluster's completions when the commit can be acknowledged.
    pub fn notify(&self, cluster: &Backend, id: u64) {
        match (&self.0, cluster.member()) {
            (Stage::Numbered { commit, .. }, _) => cluster.notify_durable(durable_at(commit), id),
            (Stage::Forwarded(commit), member) => member
                .iter()
                .for_each(|member| member.notify_forwarded(commit, id)),
        }
    }
}

fn durable_at(commit: &aurora_engine::Commit) -> Lsn {
    commit.after.max(commit.lsn)
}

impl Transaction {
    /// Commits and waits until the commit is durable. The transaction ends whatever the outcome.
    pub fn commit(&self, waiter: impl Waiter) -> Result<&Commit> {
        self.wait_committed(waiter, self.submit(waiter)?)
    }

    /// Assigns the commit its LSN. The transaction ends whatever the outcome.
    pub fn submit(&self, waiter: impl Waiter) -> Result<Submitted> {
        let submitted = self.submit_changes(waiter);
        self.audited.note_submission(&submitted);
        submitted
    }

    #[inline(never)]
    fn submit_changes(&self, waiter: impl Waiter) -> Result<Submitted> {
        if self.keeps_snapshot() {
            // The changes were made at a later state than the kept one.
            self.later_step(waiter, |engine, txn| {
                engine.begin_statement(txn);
                Ok::<_, aurora_engine::Stop>(())
            })?;
        }
        if self.has_stages() {
            self.run_stages(&waiter)
                .inspect_err(|_| self.rollback(waiter))?;
        }
        loop {
            if let Some(submitted) = self.submit_once(waiter)? {
                return Ok(submitted);
            }
        }
    }

    /// Returns `None`, with the transaction open, if this process has ceased to be the owner before the commit got its
    /// LSN.
    #[inline]
    fn submit_once(&self, waiter: impl Waiter) -> Result<Option<Submitted>> {
        let forwarder = self.forwarder();
        if forwarder.is_some() {
            self.check_deferred(waiter)?;
        }
        // The commit may wait for the commit gate.
        let limit = self.lock_timeout(waiter);
        let mut ended = {
            let mut state = waiter.lock(&self.state);
            if matches!(*state, State::New) {
                state.open(&self.db)?;
            }
            if self.lacks_feature_level(&state) {
                (self.db.allow_infinity(waiter)).inspect_err(|_| *state = State::Ended)?;
            }
            if has_large_commit(&state) {
                self.claim_commit_memory(waiter, &mut state)?;
            }
            if matches!(&*state, State::Open(txn) if txn.is_spilled()) && forwarder.is_some() {
                // Otherwise the changes that are still in memory would be copied for the owner.
                let (engine, txn) = (self.db.cluster()?.engine(), state.open(&self.db)?);
                let spilled = waiter.block(|_| Ok(engine.spill_writes(txn)?));
                spilled.inspect_err(|_| *state = State::Ended)?;
            }
            if let Some(forwarded) = forwarder.and_then(|it| self.forward(it, &mut state, limit)) {
                return Ok(Some(Submitted(Stage::Forwarded(Arc::new(forwarded)))));
            }
            std::mem::replace(&mut *state, State::Ended)
        };
        let txn = ended.open(&self.db)?;
        // A hand-over waits for a spilled commit, which would otherwise start again under the next owner.
        let _call = match self.db.cluster()?.member().filter(|_| txn.is_spilled()) {
            Some(member) => waiter.block(|_| Ok(member.own_call()))?,
            None => None,
        };
        let submitted = self.db.step_within(waiter, None, limit, |engine| {
            match engine.is_large(txn) {
                // The caller's other threads run meanwhile.
                true => waiter.block(|_| Ok(self.submit_at(engine, txn)))?,
                false => self.submit_at(engine, txn),
            }
        });
        if !matches!(submitted, Ok(Some(_))) {
            *self.commit_memory.lock() = None;
        }
        if matches!(submitted, Ok(None)) {
            *waiter.lock(&self.state) = ended;
        }
        submitted
    }

    /// The member, if it has to send its commits to the owner.
    #[inline]
    fn forwarder(&self) -> Option<&Member> {
        self.db.cluster().ok()?.member().filter(|it| it.forwards())
    }

    /// As [`Transaction::submit`], without blocking.
    ///
    /// After `Lock` the transaction is still open: try again once the lock has come. After `Blocked` it is open too: call
    /// `submit` or `commit` in a thread.
    pub fn try_submit(&self) -> Result<Progress<Submitted>> {
        self.db.cluster()?;
        let Some(mut state) = self.state.try_lock() else {
            return Ok(Progress::Blocked);
        };
        if has_large_commit(&state)
            || self.has_stages()
            || self.lacks_feature_level(&state)
            || matches!(&*state, State::Open(txn) if self.needs_checks(txn))
        {
            return Ok(Progress::Blocked);
        }
        let limit = self.options.lock_timeout;
        if let Some(forwarded) =
            (self.forwarder()).and_then(|it| self.forward(it, &mut state, limit))
        {
            return Ok(Progress::Done(Submitted(Stage::Forwarded(Arc::new(
                forwarded,
            )))));
        }
        let txn = state.open(&self.db)?;
        if self.db.cluster()?.engine().is_large(txn) {
            return Ok(Progress::Blocked);
        }
        let outcome = match self.db.attempt(None, |engine| self.submit_at(engine, txn)) {
            Ok(Ok(Some(submitted))) => Ok(Progress::Done(submitted)),
            Ok(Err(Wait::Failure(held))) => Ok(Progress::Durable(held)),
            Ok(Err(Wait::Lock(wait))) => return Ok(Progress::Lock(wait)),
            Ok(Ok(None) | Err(Wait::Storage { .. })) => return Ok(Progress::Blocked),
            Err(error) => Err(error),
        };
        *state = State::Ended;
        outcome
    }

    #[inline]
    fn lacks_feature_level(&self, state: &State) -> bool {
        matches!(state, State::Open(txn) if txn.has_infinity()) && !self.db.takes_infinity()
    }

    /// Whether the commit begins with checks that may read pages: of deferred constraints, or of old serializable reads.
    #[inline]
    fn needs_checks(&self, txn: &Txn) -> bool {
        txn.has_pending_checks()
            || txn.isolation() == Isolation::Serializable
                && (self.db.cluster())
                    .is_ok_and(|cluster| cluster.engine().has_unverified_reads(txn))
    }

    /// A member must run those checks before it sends its commit. A failure ends the transaction.
    #[inline]
    fn check_deferred(&self, waiter: impl Waiter) -> Result<()> {
        if !matches!(&*waiter.lock(&self.state), State::Open(txn) if self.needs_checks(txn)) {
            return Ok(());
        }
        let checked = self.step(waiter, |engine, txn| {
            engine.check_deferred(txn)?;
            match txn.commits_nothing(self.token.as_deref()) {
                true => Ok(()),
                false => engine.verify_reads(txn),
            }
        });
        checked.inspect_err(|_| self.rollback(waiter))
    }

    /// In a member, ends a transaction that has something to commit, and sends it to the owner in another process.
    #[inline]
    fn forward(
        &self,
        member: &Member,
        state: &mut State,
        lock_timeout: Option<Duration>,
    ) -> Option<ForwardedCommit> {
        if state
            .open(&self.db)
            .ok()?
            .commits_nothing(self.token.as_deref())
        {
            return None;
        }
        let take_txn = || match std::mem::replace(state, State::Ended) {
            State::Open(txn) => Some(txn.into_inner()),
            State::New | State::Ended => None,
        };
        member.forward(take_txn, self.token.clone(), lock_timeout)
    }

    /// Returns `None` if the engine is a follower, and the commit must be forwarded instead.
    fn submit_at(&self, engine: &Engine, txn: &mut Txn) -> Tried<Option<Submitted>> {
        if engine.forwarded_locks().is_some() && !txn.commits_nothing(self.token.as_deref()) {
            return Ok(None);
        }
        engine.enter(txn);
        let cluster = self.db.cluster()?;
        let (now_us, snapshot) = (cluster.now_us(), txn.snapshot());
        let commit = |engine: &Engine| engine.commit(txn, now_us, self.token.as_deref());
        let commit = match cluster {
            Backend::Local(cluster, _) => cluster.committing(engine, commit)?,
            Backend::Member(member) => member.committing(engine, commit)?,
        };
        Ok(Some(Submitted(Stage::Numbered { commit, snapshot })))
    }

    /// Waits until a submitted commit is durable, and acknowledges it.
    pub fn wait_committed(&self, waiter: impl Waiter, submitted: Submitted) -> Result<&Commit> {
        let cluster = self.db.cluster_even_if_closed()?;
        let wait = |interrupt: &dyn Fn() -> bool| match &submitted.0 {
            Stage::Numbered { commit, .. } => {
                cluster.wait_to_acknowledge(durable_at(commit), interrupt)
            }
            Stage::Forwarded(commit) => {
                (cluster.member()).map_or(Ok(()), |member| member.wait_forwarded(commit, interrupt))
            }
        };
        let _waiting = Waiting::on(Awaited::Commit);
        let outcome = match submitted.is_durable(cluster) {
            true => Ok(()),
            false => waiter.block(|interrupt| match wait(interrupt) {
                interrupted @ Err(aurora_runtime::Error::Interrupted) => interrupted.map(Ok),
                outcome => Ok(outcome),
            })?,
        };
        let commit = self.acknowledge(submitted, outcome)?;
        if let Some(tables) = self.unlinked.get() {
            // The commit has succeeded, and the background linker finishes what an error or an interrupt leaves.
            let _ = tables
                .lock()
                .iter()
                .try_for_each(|table| self.db.link_vectors(waiter, table));
        }
        Ok(commit)
    }

    /// Whether [`Transaction::wait_committed`] has to wait for durability, and has nothing else to do. One thread can
    /// then wait for many commits in turn.
    pub fn only_awaits_durability(&self, submitted: &Submitted) -> bool {
        self.unlinked.get().is_none()
            && match &submitted.0 {
                Stage::Numbered { .. } => {
                    (self.db.cluster()).is_ok_and(|cluster| !submitted.is_durable(cluster))
                }
                Stage::Forwarded(_) => false,
            }
    }

    /// Has [`Transaction::wait_committed`] also wait until the vector indexes of a table have linked its rows.
    pub fn link_vectors_after_commit(&self, table: &str) {
        self.unlinked
            .get_or_init(Mutex::default)
            .lock()
            .push(table.to_owned());
    }

    /// Completes a commit with the outcome of its wait, as [`Submitted::notify`] delivers it.
    pub fn acknowledge(
        &self,
        submitted: Submitted,
        outcome: Result<(), aurora_runtime::Error>,
    ) -> Result<&Commit> {
        let committed = self.conclude(submitted, outcome);
        self.audited.note_commit(&committed);
        committed
    }

    fn conclude(
        &self,
        submitted: Submitted,
        outcome: Result<(), aurora_runtime::Error>,
    ) -> Result<&Commit> {
        self.commit_memory.lock().take();
        let unknown = |lsn, source| Error::CommitUnknown {
            lsn,
            token: self.token.clone(),
            source,
        };
        let member = (self.db.cluster_even_if_closed().ok()).and_then(Backend::member);
        let (commit, snapshot) = match (submitted.0, outcome) {
            (Stage::Numbered { commit, snapshot }, Ok(())) => {
                member.inspect(|it| it.publish(durable_at(&commit)));
                (commit, snapshot)
            }
            (Stage::Numbered { commit, snapshot }, Err(source)) => {
                return Err(match member {
                    // It wrote nothing, so it can simply run again.
                    Some(_) if commit.lsn == commit.after => source.into(),
                    Some(member) if member.was_discarded(commit.lsn) => {
                        EngineError::Branched { at: snapshot }.into()
                    }
                    _ => unknown(commit.lsn, Box::new(source)),
                });
            }
            (Stage::Forwarded(commit), _) => match commit.take_outcome() {
                Some(Ok(commit)) => (commit, commit.lsn),
                Some(Err(aurora_runtime::Error::CommitUnknown { lsn, source })) => {
                    return Err(unknown(lsn, source));
                }
                Some(Err(error)) => return Err(error.into()),
                None => return Err(unknown(Lsn::NONE, Box::new(aurora_runtime::Error::Closed))),
            },
        };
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
