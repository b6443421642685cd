//! Forwards commits to the owner, and wakes their callers. [`aurora_engine::Forwarder`] has the protocol.

use std::sync::Arc;
use std::time::Instant;

use aurora_engine::{Commit, CommitChannel, CommitReply, CommitRequest, Engine, Txn};
use parking_lot::Mutex;

use crate::error::Error;
use crate::instance::lock_wait::Waiter;
use crate::instance::volume::InstanceVolume;
use crate::shared::member::join::RETRY;
use crate::shared::member::{Core, Member};
use crate::shared::message::ToOwner;
use crate::shared::socket::POLL;
use crate::util::waiters::Parker;

/// A commit whose outcome the owner has yet to tell.
#[derive(Clone, Default)]
pub struct ForwardedCommit(Arc<Mutex<Progress>>);

#[derive(Default)]
struct Progress {
    outcome: Option<Result<Commit, Error>>,
    waiter: Option<Waiter>,
}

impl std::fmt::Debug for ForwardedCommit {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        out.write_str("ForwardedCommit")
    }
}

impl ForwardedCommit {
    /// The outcome, once it is known. A commit is durable then. It can be taken once.
    pub fn take_outcome(&self) -> Option<Result<Commit, Error>> {
        self.0.lock().outcome.take()
    }

    /// Waits until the outcome is known.
    ///
    /// # Errors
    /// [`Error::Interrupted`].
    pub fn wait(&self, interrupt: &dyn Fn() -> bool) -> Result<(), Error> {
        let parker = Parker::current();
        while !self.wake_later(Waiter::Thread(parker.clone())) {
            if !parker.park(POLL) && interrupt() {
                return Err(Error::Interrupted);
            }
        }
        Ok(())
    }

    /// Registers the waiter, or returns true if the outcome is known.
    fn wake_later(&self, waiter: Waiter) -> bool {
        let mut progress = self.0.lock();
        progress.waiter = Some(waiter);
        progress.outcome.is_some()
    }
}

impl Member {
    /// Sends a transaction that has changes or a token to the owner. It never blocks.
    pub fn forward(&self, txn: Txn, token: Option<String>) -> ForwardedCommit {
        let (core, caller) = (&*self.core, ForwardedCommit::default());
        let mut commits = core.commits.lock();
        let checked = self.check_writable();
        match checked.and_then(|()| core.check_owner(&core.link.lock())) {
            Ok(()) => commits.forward(core, txn, token, caller.clone()),
            Err(error) => core.finish(caller.clone(), Err(error)),
        }
        caller
    }

    /// Waits until no commit with this token is in flight. A caller that was interrupted may have left one.
    ///
    /// # Errors
    /// [`Error::Interrupted`].
    pub fn wait_token(&self, token: &str, interrupt: &dyn Fn() -> bool) -> Result<(), Error> {
        while self.core.commits.lock().has_token(token) {
            if interrupt() {
                return Err(Error::Interrupted);
            }
            std::thread::sleep(RETRY);
        }
        Ok(())
    }

    /// Has `id` appear in [`Member::completions`] when the commit's outcome is known.
    pub fn notify_forwarded(&self, commit: &ForwardedCommit, id: u64) {
        if commit.wake_later(Waiter::Event(id)) {
            self.core.completions.push(vec![(id, Ok(()))]);
        }
    }
}

impl CommitChannel for Core {
    type Volume = InstanceVolume;
    type Caller = ForwardedCommit;
    type Error = Error;

    fn engine(&self) -> &Engine<InstanceVolume> {
        &self.instance
    }

    fn send(&self, request: CommitRequest) {
        self.sender.send(&ToOwner::Commit(request));
    }

    fn finish(&self, caller: ForwardedCommit, outcome: Result<Commit, Error>) {
        let mut progress = caller.0.lock();
        progress.outcome = Some(outcome);
        let waiter = progress.waiter.take();
        drop(progress);
        match waiter {
            Some(Waiter::Thread(parker)) => parker.wake(),
            Some(Waiter::Event(id)) => self.completions.push(vec![(id, Ok(()))]),
            None => {}
        }
    }
}

impl Core {
    /// Takes the owner's reply to a commit, or to the question whether it has happened.
    pub(super) fn note_outcome(&self, slot: u32, outcome: Result<Option<Commit>, Error>) {
        let reply = match outcome {
            Ok(Some(commit)) => CommitReply::Committed(commit),
            Ok(None) => CommitReply::NotCommitted,
            Err(Error::Engine(error)) => CommitReply::Refused(error),
            Err(error @ Error::CommitUnknown { .. }) => CommitReply::Unknown(error),
            Err(error) => CommitReply::Failed(error),
        };
        self.commits.lock().receive(self, slot, reply);
    }

    pub(super) fn fail_commits(&self, error: &dyn Fn() -> Error) {
        self.commits
            .lock()
            .fail_all(self, |is_in_doubt| match is_in_doubt {
                true => Error::unknown_commit(error()),
                false => error(),
            });
    }

    /// Gives the commits in flight one lease to finish before a close.
    pub(super) fn finish_commits(&self) {
        let deadline = Instant::now() + self.link.lock().settings.lease();
        while !self.commits.lock().is_idle() && Instant::now() < deadline {
            std::thread::sleep(RETRY);
        }
    }
}
