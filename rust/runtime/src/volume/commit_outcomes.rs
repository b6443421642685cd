//! The outcomes of commits in flight at a writer crash: lost, or durable but unacknowledged.

use aurora_page::Lsn;

use crate::sync::Mutex;
use crate::sync::atomic::{AtomicBool, Ordering};

/// What the committer of an LSN that has been passed is told.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum CommitOutcome {
    /// It is durable.
    Told,
    /// Nothing for now: the writer is about to crash.
    Later,
    /// The writer crashed before it could tell: it is there.
    Untold,
    /// The writer crashed before storage had it: it is not there.
    Gone,
}

#[derive(Default)]
struct Inner {
    gone: Vec<(Lsn, Lsn)>,
    untold: Vec<(Lsn, Lsn)>,
    due: Option<(Lsn, Lsn)>,
}

/// The LSNs of a volume that nobody is told of, or that are gone: stretches, first and last.
#[derive(Default)]
pub(crate) struct CommitOutcomes {
    any: AtomicBool,
    inner: Mutex<Inner>,
}

fn within((first, last): (Lsn, Lsn), lsn: Lsn) -> bool {
    (first..=last).contains(&lsn)
}

impl CommitOutcomes {
    /// What is said of an LSN once the volume has passed it.
    #[inline]
    pub(crate) fn of(&self, lsn: Lsn) -> CommitOutcome {
        if self.any.load(Ordering::Acquire) {
            self.find(lsn)
        } else {
            CommitOutcome::Told
        }
    }

    #[cold]
    fn find(&self, lsn: Lsn) -> CommitOutcome {
        let inner = self.inner.lock();
        if inner.gone.iter().any(|range| within(*range, lsn)) {
            CommitOutcome::Gone
        } else if inner.untold.iter().any(|range| within(*range, lsn)) {
            CommitOutcome::Untold
        } else if inner.due.is_some_and(|range| within(range, lsn)) {
            CommitOutcome::Later
        } else {
            CommitOutcome::Told
        }
    }

    /// These are gone.
    pub(crate) fn forget(&self, first: Lsn, last: Lsn) {
        let mut inner = self.inner.lock();
        if first <= last {
            inner.gone.push((first, last));
            self.any.store(true, Ordering::Release);
        }
    }

    /// Nobody is told of these until [`CommitOutcomes::settle_due`].
    pub(crate) fn hold(&self, first: Lsn, last: Lsn) {
        let mut inner = self.inner.lock();
        inner.due = Some((first, last));
        self.any.store(true, Ordering::Release);
    }

    /// Ends what [`CommitOutcomes::hold`] began: nobody is told, or everybody.
    pub(crate) fn settle_due(&self, crashed: bool) {
        let mut inner = self.inner.lock();
        if let Some(range) = inner.due.take().filter(|_| crashed) {
            inner.untold.push(range);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_held_back_is_told_later_or_never() {
        let outcomes = CommitOutcomes::default();
        outcomes.hold(Lsn(5), Lsn(7));
        assert_eq!([4, 5, 7, 8].map(|lsn| outcomes.of(Lsn(lsn))), {
            [
                CommitOutcome::Told,
                CommitOutcome::Later,
                CommitOutcome::Later,
                CommitOutcome::Told,
            ]
        });
        outcomes.settle_due(false);
        assert_eq!(outcomes.of(Lsn(6)), CommitOutcome::Told);
        outcomes.hold(Lsn(9), Lsn(9));
        outcomes.settle_due(true);
        outcomes.forget(Lsn(11), Lsn(10));
        outcomes.forget(Lsn(20), Lsn(30));
        assert_eq!([6, 9, 10, 11, 25].map(|lsn| outcomes.of(Lsn(lsn))), {
            [
                CommitOutcome::Told,
                CommitOutcome::Untold,
                CommitOutcome::Told,
                CommitOutcome::Told,
                CommitOutcome::Gone,
            ]
        });
    }
}
