//! Forwards commits to the owner, and learns their outcome across a change of owner [17].
//!
//! ```text
//!   validate ── send ──> committed, or an error
//!      ^          ├── "too old": the feed has caught up by the time of this reply
//!      │          └── the link ends: the next owner is asked whether the commit has happened
//!      └───────────── if it has not
//! ```

use std::sync::Arc;
use std::time::Instant;

use aurora_engine::{Commit, CommitId, EngineError, Stop, Txn};
use parking_lot::Mutex;
use rustc_hash::FxHashMap;

use crate::error::Error;
use crate::instance::lock_wait::Waiter;
use crate::shared::member::join::RETRY;
use crate::shared::member::{Core, Member};
use crate::shared::message::ToOwner;
use crate::shared::socket::POLL;
use crate::util::waiters::Parker;

/// How often a commit is sent before "too old" reaches its caller.
const SENDS_MAX: u32 = 16;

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

struct InFlight {
    /// It holds the locks, and is validated again before each send.
    txn: Txn,
    token: Option<String>,
    id: CommitId,
    sends: u32,
    /// Whether an owner may have committed it.
    is_in_doubt: bool,
    /// Whether the present owner got the commit itself, and so releases its locks.
    is_at_owner: bool,
    caller: ForwardedCommit,
}

#[derive(Default)]
pub(super) struct Commits {
    /// The owner's name for the engine's present branch; `None` while there is no link.
    pub branch: Option<u64>,
    in_flight: FxHashMap<u32, InFlight>,
    /// Slots that are free, with the time of their last commit. A slot whose outcome stayed unknown never returns.
    free: Vec<(u32, i64)>,
    slots: u32,
}

impl Member {
    /// Sends a transaction that has changes or a token to the owner. It never blocks.
    pub fn forward(&self, txn: Txn, token: Option<String>) -> ForwardedCommit {
        let (core, caller) = (&self.core, ForwardedCommit::default());
        let mut commits = core.commits.lock();
        let (slot, after_us) = commits.free.pop().unwrap_or_else(|| {
            commits.slots += 1;
            (commits.slots, 0)
        });
        let session = core.seeker.session;
        let commit = InFlight {
            txn,
            token,
            id: CommitId {
                session,
                slot,
                after_us,
            },
            sends: 0,
            is_in_doubt: false,
            is_at_owner: false,
            caller: caller.clone(),
        };
        match self
            .check_writable()
            .and_then(|()| core.check_owner(&core.link.lock()))
        {
            Ok(()) => core.send_commit(&mut commits, commit),
            Err(error) => core.finish(&mut commits, commit, Err(error)),
        }
        caller
    }

    /// Waits until no commit with this token is in flight. A caller that was interrupted may have left one.
    ///
    /// # Errors
    /// [`Error::Interrupted`].
    pub fn wait_token(&self, token: &str, interrupt: &dyn Fn() -> bool) -> Result<(), Error> {
        let has_token = |commit: &InFlight| commit.token.as_deref() == Some(token);
        while self.core.commits.lock().in_flight.values().any(has_token) {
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

impl Core {
    fn send_commit(&self, commits: &mut Commits, mut commit: InFlight) {
        if let Some(branch) = commits.branch {
            let set = match self.instance.write_set(&commit.txn) {
                Ok(set) => set,
                Err(Stop::Failed(error)) => return self.finish(commits, commit, Err(error.into())),
                Err(stop) => {
                    let error =
                        Error::corrupt(format!("the validation of a commit stopped for {stop:?}"));
                    return self.finish(commits, commit, Err(error));
                }
            };
            let (id, token) = (commit.id, commit.token.clone());
            self.sender.send(&ToOwner::Commit {
                id,
                branch,
                token,
                set,
            });
            (commit.sends, commit.is_in_doubt) = (commit.sends + 1, true);
            commit.is_at_owner = true;
        }
        commits.in_flight.insert(commit.id.slot, commit);
    }

    /// Takes the owner's reply to a commit, or to the question whether it has happened.
    pub(super) fn note_outcome(&self, slot: u32, outcome: Result<Option<Commit>, Error>) {
        let mut commits = self.commits.lock();
        let Some(mut commit) = commits.in_flight.remove(&slot) else {
            return;
        };
        commit.is_in_doubt = false;
        let outcome = match outcome {
            Ok(Some(done)) => {
                Ok(self
                    .instance
                    .close_forwarded(&mut commit.txn, done, commit.is_at_owner))
            }
            Ok(None) => return self.send_commit(&mut commits, commit),
            Err(Error::Engine(EngineError::SnapshotTooOld { .. })) if commit.sends < SENDS_MAX => {
                return self.send_commit(&mut commits, commit);
            }
            Err(Error::Engine(error)) => Err(self.instance.with_other_writer(error).into()),
            Err(error) => Err(error),
        };
        self.finish(&mut commits, commit, outcome);
    }

    fn finish(&self, commits: &mut Commits, commit: InFlight, outcome: Result<Commit, Error>) {
        let InFlight {
            txn, id, caller, ..
        } = commit;
        drop(txn);
        match &outcome {
            Ok(done) => commits.free.push((id.slot, done.time_us)),
            Err(Error::CommitUnknown { .. }) => {}
            Err(_) => commits.free.push((id.slot, id.after_us)),
        }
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

    /// Continues the commits in flight on a new link.
    pub(super) fn resume_commits(&self, commits: &mut Commits) {
        for (slot, mut commit) in std::mem::take(&mut commits.in_flight) {
            commit.is_at_owner = false;
            if commit.is_in_doubt {
                self.sender.send(&ToOwner::Resolve(commit.id));
                commits.in_flight.insert(slot, commit);
            } else {
                self.send_commit(commits, commit);
            }
        }
    }

    pub(super) fn fail_commits(&self, error: &dyn Fn() -> Error) {
        let mut commits = self.commits.lock();
        for (_, commit) in std::mem::take(&mut commits.in_flight) {
            let error = match commit.is_in_doubt {
                true => Error::unknown_commit(error()),
                false => error(),
            };
            self.finish(&mut commits, commit, Err(error));
        }
    }

    /// Gives the commits in flight one lease to finish before a close.
    pub(super) fn finish_commits(&self) {
        let deadline = Instant::now() + self.link.lock().settings.lease();
        while !self.commits.lock().in_flight.is_empty() && Instant::now() < deadline {
            std::thread::sleep(RETRY);
        }
    }
}
