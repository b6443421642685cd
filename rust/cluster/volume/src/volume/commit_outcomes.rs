//! The outcomes of commits in flight at a writer crash: lost, or durable but unacknowledged.

use aurora_os::sync::Mutex;
use aurora_os::sync::atomic::{AtomicBool, Ordering};
use aurora_page::Lsn;

/// The outcome of a commit that is no longer in flight: it is either durable or discarded.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum CommitOutcome {
    /// Durable and acknowledged.
    Acknowledged,
    /// The acknowledgement is withheld, because an injected writer crash is about to happen.
    Withheld,
    /// Durable, but the writer crashed before it acknowledged the commit.
    Unacknowledged,
    /// Lost, because the writer crashed before the commit was durable.
    Lost,
}

#[derive(Default)]
struct Inner {
    lost: Vec<(Lsn, Lsn)>,
    unacknowledged: Vec<(Lsn, Lsn)>,
    withheld: Option<(Lsn, Lsn)>,
}

/// The inclusive LSN ranges of commits that are lost, unacknowledged or withheld.
#[derive(Default)]
pub struct CommitOutcomes {
    any: AtomicBool,
    inner: Mutex<Inner>,
}

fn within((first, last): (Lsn, Lsn), lsn: Lsn) -> bool {
    (first..=last).contains(&lsn)
}

impl CommitOutcomes {
    /// Returns the outcome of the commit at `lsn`, which must already be durable or discarded.
    #[inline]
    pub(crate) fn of(&self, lsn: Lsn) -> CommitOutcome {
        if self.any.load(Ordering::Acquire) {
            self.find(lsn)
        } else {
            CommitOutcome::Acknowledged
        }
    }

    #[cold]
    fn find(&self, lsn: Lsn) -> CommitOutcome {
        let inner = self.inner.lock();
        if inner.lost.iter().any(|range| within(*range, lsn)) {
            CommitOutcome::Lost
        } else if inner.unacknowledged.iter().any(|range| within(*range, lsn)) {
            CommitOutcome::Unacknowledged
        } else if inner.withheld.is_some_and(|range| within(range, lsn)) {
            CommitOutcome::Withheld
        } else {
            CommitOutcome::Acknowledged
        }
    }

    /// Marks a range as lost.
    pub(crate) fn forget(&self, first: Lsn, last: Lsn) {
        let mut inner = self.inner.lock();
        if first <= last {
            inner.lost.push((first, last));
            self.any.store(true, Ordering::Release);
        }
    }

    /// Withholds the acknowledgement of a range until [`CommitOutcomes::resolve_withheld`].
    pub(crate) fn hold(&self, first: Lsn, last: Lsn) {
        let mut inner = self.inner.lock();
        inner.withheld = Some((first, last));
        self.any.store(true, Ordering::Release);
    }

    /// Resolves the range of [`CommitOutcomes::hold`]: unacknowledged if the writer `crashed`, and acknowledged
    /// otherwise.
    pub fn resolve_withheld(&self, crashed: bool) {
        let mut inner = self.inner.lock();
        if let Some(range) = inner.withheld.take().filter(|_| crashed) {
            inner.unacknowledged.push(range);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_withheld_commit_is_acknowledged_later_or_never() {
        let outcomes = CommitOutcomes::default();
        outcomes.hold(Lsn(5), Lsn(7));
        assert_eq!([4, 5, 7, 8].map(|lsn| outcomes.of(Lsn(lsn))), {
            [
                CommitOutcome::Acknowledged,
                CommitOutcome::Withheld,
                CommitOutcome::Withheld,
                CommitOutcome::Acknowledged,
            ]
        });
        outcomes.resolve_withheld(false);
        assert_eq!(outcomes.of(Lsn(6)), CommitOutcome::Acknowledged);
        outcomes.hold(Lsn(9), Lsn(9));
        outcomes.resolve_withheld(true);
        outcomes.forget(Lsn(11), Lsn(10));
        outcomes.forget(Lsn(20), Lsn(30));
        assert_eq!([6, 9, 10, 11, 25].map(|lsn| outcomes.of(Lsn(lsn))), {
            [
                CommitOutcome::Acknowledged,
                CommitOutcome::Unacknowledged,
                CommitOutcome::Acknowledged,
                CommitOutcome::Acknowledged,
                CommitOutcome::Lost,
            ]
        });
    }
}
