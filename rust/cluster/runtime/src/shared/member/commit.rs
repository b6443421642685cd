//! Forwards commits to the owner, and wakes their callers. [`aurora_engine::Forwarder`] has the protocol.

use std::sync::Arc;
use std::time::{Duration, Instant};

use aurora_engine::member::MemberProcess;
use aurora_engine::{Commit, CommitChannel, CommitRequest, Engine, EngineError, Txn, WriteSet};
use aurora_instance::instance::lock_wait::Waiter;
use aurora_instance::instance::volume::InstanceVolume;
use aurora_os::error::{Error, Result};
use aurora_os::util::interrupt::check_interrupt;
use aurora_os::util::waiters::Parker;
use aurora_page::Lsn;
use parking_lot::Mutex;

use crate::shared::member::call::CANCEL_MAX;
use crate::shared::member::join::RETRY;
use crate::shared::member::{Core, Member};
use crate::shared::message::ToOwner;
use crate::shared::socket::POLL;

/// A commit that was forwarded to the owner, whose outcome may still be pending.
pub struct ForwardedCommit {
    progress: Arc<Mutex<Progress>>,
    is_spilled: bool,
}

#[derive(Default)]
pub(super) struct Progress {
    outcome: Option<Result<Commit>>,
    waiter: Option<Waiter>,
    /// Whether the caller was interrupted. If so, the commit is aborted when it would wait for the commit gate.
    is_canceled: bool,
    /// How long the commit may wait for the commit gate. `at_gate_since` is when that wait began.
    lock_timeout: Option<Duration>,
    at_gate_since: Option<Instant>,
    /// The rows of a large commit. Freeing them takes long, so its caller does it, and not the member's thread.
    rows: Option<Box<dyn Send>>,
}

impl std::fmt::Debug for ForwardedCommit {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        out.write_str("ForwardedCommit")
    }
}

impl ForwardedCommit {
    /// Takes the outcome, or returns `None` if it is pending or was already taken. A successful commit is durable.
    pub fn take_outcome(&self) -> Option<Result<Commit>> {
        self.progress.lock().outcome.take()
    }

    /// Whether the commit was canceled, and is known not to have happened.
    pub fn is_rolled_back(&self) -> bool {
        matches!(self.progress.lock().outcome, Some(Err(Error::Interrupted)))
    }

    /// Registers the waiter, or returns true if the outcome is known.
    fn wake_later(&self, waiter: Waiter) -> bool {
        let mut progress = self.progress.lock();
        progress.waiter = Some(waiter);
        progress.outcome.is_some()
    }
}

impl Member {
    /// Sends a transaction that has changes or an idempotency token to the owner. It does not wait for the outcome.
    /// `lock_timeout` limits the commit's wait for the commit gate.
    ///
    /// If this process has become the owner, it returns `None` without calling `take_txn`.
    pub fn forward(
        &self,
        take_txn: impl FnOnce() -> Option<Txn>,
        token: Option<String>,
        lock_timeout: Option<Duration>,
    ) -> Option<ForwardedCommit> {
        let progress = Progress {
            lock_timeout,
            ..Progress::default()
        };
        self.note_write();
        let (core, progress) = (&*self.core, Arc::new(Mutex::new(progress)));
        let mut commits = core.state.commits.lock();
        // Decide under this lock. A new owner that finds no commit in flight pauses its feed, and can then validate none.
        let txn = self.forwards().then(take_txn)??;
        let checked = self.check_writable();
        let checked = checked.and_then(|()| core.check_owner(&core.state.link.lock()));
        let is_spilled = txn.is_spilled();
        match checked {
            Ok(()) => commits.forward(core, txn, token, progress.clone()),
            Err(error) => core.finish(progress.clone(), Err(error)),
        }
        Some(ForwardedCommit {
            progress,
            is_spilled,
        })
    }

    /// Waits until a commit's outcome is known.
    ///
    /// # Errors
    /// [`Error::Interrupted`]. The commit is then treated as by [`Member::cancel_forwarded`].
    pub fn wait_forwarded(
        &self,
        commit: &ForwardedCommit,
        interrupt: &dyn Fn() -> bool,
    ) -> Result<()> {
        let parker = Parker::current();
        while !commit.wake_later(Waiter::Thread(parker.clone())) {
            if !parker.park(POLL) && interrupt() {
                self.cancel_forwarded(commit);
                let deadline = Instant::now() + CANCEL_MAX;
                while commit.is_spilled
                    && Instant::now() < deadline
                    && !commit.wake_later(Waiter::Thread(parker.clone()))
                {
                    parker.park(POLL);
                }
                return Err(Error::Interrupted);
            }
        }
        let cause = self.core.cause_of_failure(&commit.progress.lock());
        self.wait_durable(cause, interrupt)
    }

    /// Cancels a commit where that is still possible. It is rolled back if it is waiting for the commit gate or later
    /// has to, or if it is a spilled commit that has no LSN yet. Any other commit continues.
    pub fn cancel_forwarded(&self, commit: &ForwardedCommit) {
        commit.progress.lock().is_canceled = true;
        let core = &*self.core;
        let is_caller = |caller: &Arc<Mutex<Progress>>| Arc::ptr_eq(caller, &commit.progress);
        let mut commits = core.state.commits.lock();
        commits.cancel_at_gate(core, is_caller, Error::Interrupted);
        commits.cancel_spilled(core, is_caller, Error::Interrupted);
    }

    /// Waits until no commit with this idempotency token is in flight. A caller that was interrupted may have left one.
    ///
    /// # Errors
    /// [`Error::Interrupted`].
    pub fn wait_token(&self, token: &str, interrupt: &dyn Fn() -> bool) -> Result<()> {
        while self.core.state.commits.lock().has_token(token) {
            check_interrupt(interrupt)?;
            std::thread::sleep(RETRY);
        }
        Ok(())
    }

    /// Arranges for `id` to be posted to [`Member::completions`] when the commit's outcome is known.
    pub fn notify_forwarded(&self, commit: &ForwardedCommit, id: u64) {
        if commit.wake_later(Waiter::Event(id)) {
            let cause = self.core.cause_of_failure(&commit.progress.lock());
            self.core.post_outcome(cause, id);
        }
    }
}

impl CommitChannel for Core {
    type Volume = InstanceVolume;
    type Caller = Arc<Mutex<Progress>>;
    type Error = Error;

    fn engine(&self) -> &Engine<InstanceVolume> {
        &self.instance
    }

    fn write_set(&self, txn: &Txn) -> Result<WriteSet, EngineError> {
        Core::engine(self).write_set(txn)
    }

    fn discard(&self, caller: &Self::Caller, rows: Box<dyn Send>) {
        caller.lock().rows = Some(rows);
    }

    fn send(&self, request: CommitRequest) {
        self.state.uplink.send(&ToOwner::Commit(request));
    }

    fn finish(&self, caller: Self::Caller, outcome: Result<Commit>) {
        let mut progress = caller.lock();
        progress.outcome = Some(outcome);
        let (waiter, cause) = (progress.waiter.take(), self.cause_of_failure(&progress));
        drop(progress);
        match waiter {
            Some(Waiter::Thread(parker)) => parker.wake(),
            Some(Waiter::Event(id)) => self.post_outcome(cause, id),
            None => {}
        }
    }
}

impl MemberProcess for Core {
    fn is_canceled(caller: &Self::Caller) -> bool {
        caller.lock().is_canceled
    }

    fn restart_feed(&self, at: Lsn) {
        self.direct.iter().for_each(|it| it.restart(at));
    }
}

impl Core {
    /// The LSN of the other commit that made this one fail, if any. The member's own validation sees commits that are
    /// not durable yet, and the caller must not learn of such a commit before it is durable [15].
    fn cause_of_failure(&self, progress: &Progress) -> Lsn {
        match &progress.outcome {
            Some(Err(Error::Engine(error))) => {
                error.depends_on_lsn().min(Core::engine(self).published())
            }
            _ => Lsn::NONE,
        }
    }

    /// Posts `id` to the completion queue once `cause` is durable.
    fn post_outcome(&self, cause: Lsn, id: u64) {
        match cause.is_none() {
            true => self.completions.push(vec![(id, Ok(()))]),
            false => self.notify_durable(cause, id),
        }
    }

    /// Starts the clock of each commit that has reached the commit gate, and times out those that have waited too long.
    /// The member's thread calls this at least once per [`POLL`].
    pub(super) fn watch_gate(&self) {
        if !self.state.waits_at_gate() {
            return;
        }
        if self.sequencer().is_some() {
            // No reply about a lock comes from a sequencer in this process.
            self.state.continue_at_gate(self);
        }
        let (commits, now) = (self.state.commits.lock(), Instant::now());
        for (caller, wait) in commits.gate_waits() {
            let mut progress = caller.lock();
            let waited = now - *progress.at_gate_since.get_or_insert(now);
            let is_overdue = progress.lock_timeout.is_some_and(|limit| waited >= limit);
            drop(progress);
            if is_overdue {
                self.cancel_lock_wait(&wait, waited);
            }
        }
    }

    /// Waits up to one lease period for the commits in flight to finish, before the member closes.
    pub(super) fn finish_commits(&self) {
        let deadline = Instant::now() + self.settings.lock().lease();
        while !self.state.commits.lock().is_idle() && Instant::now() < deadline {
            std::thread::sleep(RETRY);
        }
    }
}
