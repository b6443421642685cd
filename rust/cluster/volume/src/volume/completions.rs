//! Reports durable commits to an event loop, with one wake-up per advance of the VDL, however many commits it covers.

use std::io;
use std::os::fd::{AsRawFd, OwnedFd, RawFd};
use std::sync::{Arc, OnceLock};

use aurora_os::error::{Error, Result};
use aurora_os::sync::{Mutex, planted};
use aurora_page::Lsn;
use rustix::event::{EventfdFlags, eventfd};

use crate::volume::commit_outcomes::{CommitOutcome, CommitOutcomes};

/// Outcome of one awaited commit: its caller's id, and whether it is durable.
pub type Completion = (u64, Result<()>);

#[derive(Default)]
struct Inner {
    /// The commits that are not durable yet, unordered, as (commit LSN, caller's id).
    waiting: Vec<(Lsn, u64)>,
    ready: Vec<Completion>,
}

/// The commits an event loop waits for, and an eventfd that is readable while some are done.
pub struct CompletionQueue {
    inner: Mutex<Inner>,
    event: OwnedFd,
    redirect: OnceLock<Redirect>,
}

/// See [`CompletionQueue::redirect`].
struct Redirect {
    to: Arc<CompletionQueue>,
    keeps_waiting: Box<dyn Fn() -> bool + Send + Sync>,
}

impl CompletionQueue {
    /// An empty queue.
    ///
    /// # Errors
    /// The error of `eventfd(2)`, when the process has no file descriptor left.
    pub fn new() -> io::Result<CompletionQueue> {
        let event = eventfd(0, EventfdFlags::CLOEXEC | EventfdFlags::NONBLOCK)?;
        Ok(CompletionQueue {
            inner: Mutex::new(Inner::default()),
            event,
            redirect: OnceLock::new(),
        })
    }

    /// A descriptor that polls readable while [`CompletionQueue::drain`] has outcomes to return.
    pub fn fd(&self) -> RawFd {
        self.event.as_raw_fd()
    }

    /// Takes every outcome that is ready, and makes the descriptor unreadable.
    pub fn drain(&self) -> Vec<Completion> {
        if planted("drained before the signal is taken back") {
            let ready = std::mem::take(&mut self.inner.lock().ready);
            let _locked = self.inner.lock();
            let _ = rustix::io::read(&self.event, &mut [0_u8; 8]);
            return ready;
        }
        let mut inner = self.inner.lock();
        let mut counter = [0_u8; 8];
        // Reset the eventfd. Ignore EAGAIN, which means that nothing was signalled since the last drain.
        let _ = rustix::io::read(&self.event, &mut counter);
        std::mem::take(&mut inner.ready)
    }

    /// Posts the outcomes of commits to a queue that outlives this volume. A failure of the volume leaves them waiting
    /// if `keeps_waiting` then returns true, for [`CompletionQueue::take_waiting`].
    pub fn redirect(
        &self,
        to: Arc<CompletionQueue>,
        keeps_waiting: Box<dyn Fn() -> bool + Send + Sync>,
    ) {
        let _ = self.redirect.set(Redirect { to, keeps_waiting });
    }

    /// Removes the commits that have no outcome yet, and returns the LSN and the id of each.
    pub fn take_waiting(&self) -> Vec<(Lsn, u64)> {
        std::mem::take(&mut self.inner.lock().waiting)
    }

    /// Whether any commit is still waiting to become durable.
    pub(crate) fn is_waiting(&self) -> bool {
        !self.inner.lock().waiting.is_empty()
    }

    /// Registers a commit. The caller has checked that it is not yet durable, and checks once more afterwards.
    pub(crate) fn register(&self, lsn: Lsn, id: u64) {
        self.inner.lock().waiting.push((lsn, id));
    }

    /// Posts completions that are not for commits, such as lock grants, and signals the eventfd once.
    pub fn push(&self, outcomes: Vec<Completion>) {
        if outcomes.is_empty() {
            return;
        }
        let mut inner = self.inner.lock();
        // Whoever posted the first of the undrained completions signals for all of them.
        let is_signaled = !inner.ready.is_empty();
        inner.ready.extend(outcomes);
        drop(inner);
        if is_signaled {
            return;
        }
        // Ignore EAGAIN: an eventfd whose counter is full is already readable.
        let _ = rustix::io::write(&self.event, &1_u64.to_ne_bytes());
    }

    /// Moves every commit at or below `vdl` to the ready list and signals once.
    pub(crate) fn advance(&self, vdl: Lsn, outcomes: &CommitOutcomes) {
        self.complete(|lsn| match outcomes.of(lsn) {
            _ if lsn > vdl => None,
            CommitOutcome::Acknowledged => Some(Ok(())),
            CommitOutcome::Unacknowledged | CommitOutcome::Lost => Some(Err(Error::WriterCrashed)),
            CommitOutcome::Withheld => None,
        });
    }

    /// Fails every commit above `vdl`: their outcome is unknown until the cluster is opened again.
    pub(crate) fn fail(&self, vdl: Lsn, outcomes: &CommitOutcomes, error: impl Fn() -> Error) {
        self.advance(vdl, outcomes);
        if !self.redirect.get().is_some_and(|it| (it.keeps_waiting)()) {
            self.complete(|_| Some(Err(error())));
        }
    }

    fn complete(&self, outcome: impl Fn(Lsn) -> Option<Result<()>>) {
        let mut guard = self.inner.lock();
        let inner = &mut *guard;
        let had = inner.ready.len();
        let ready = &mut inner.ready;
        inner.waiting.retain(|&(lsn, id)| match outcome(lsn) {
            Some(result) => {
                ready.push((id, result));
                false
            }
            None => true,
        });
        if let Some(redirect) = self.redirect.get() {
            let done = inner.ready.split_off(had);
            drop(guard);
            redirect.to.push(done);
        } else if inner.ready.len() > had {
            // Ignore EAGAIN: an eventfd whose counter is full is already readable.
            let _ = rustix::io::write(&self.event, &1_u64.to_ne_bytes());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_signal_covers_every_commit_at_or_below_the_vdl() {
        let queue = CompletionQueue::new().unwrap();
        for lsn in 1..=10 {
            queue.register(Lsn(lsn), lsn);
        }
        let outcomes = CommitOutcomes::default();
        queue.advance(Lsn(7), &outcomes);
        let mut ids: Vec<u64> = queue.drain().into_iter().map(|(id, _)| id).collect();
        ids.sort_unstable();
        assert_eq!(ids, (1..=7).collect::<Vec<_>>());
        assert!(queue.is_waiting());
        queue.fail(Lsn(8), &outcomes, || Error::Closed);
        let failed = queue
            .drain()
            .iter()
            .filter(|(_, outcome)| outcome.is_err())
            .count();
        assert_eq!((failed, queue.is_waiting()), (2, false));
    }
}
