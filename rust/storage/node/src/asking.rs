//! Limits how often a copy asks its peers for the same data.
//!
//! Every peer's summary shows what the copy lacks, and each answer may have megabytes. A copy that asked every time
//! would get everything five times, and a slow peer would fall further behind with each request. A node has no clock,
//! so it counts summaries.

use aurora_page::{Lsn, PageId};

/// A copy asks at one of so many summaries at least. The number is prime, so that the peers take turns.
const PERIOD_MAX: u32 = 31;

/// A copy's SCL, and the next page of a transfer that has begun.
pub(crate) type Position = (Lsn, Option<PageId>);

/// See the module.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Asking {
    position: Option<Position>,
    /// It doubles with each repeat, and shrinks with each step forward.
    period: u32,
    /// The summaries since the last request or step.
    summaries: u32,
    /// The end of the first range that was asked for, and where the last request for a rest of it begins.
    upto: Lsn,
    continued: Option<Lsn>,
    /// No request is on its way, so there is nothing to wait for.
    is_lost: bool,
}

impl Asking {
    /// Something has arrived, so the last request is being served.
    pub(crate) fn on_progress(&mut self) {
        (self.period, self.summaries) = ((self.period * 3 / 4).max(2), 0);
    }

    /// The last request will get no answer.
    pub(crate) fn on_lost(&mut self) {
        self.is_lost = true;
    }

    /// The copy asks a peer for a range. Its parts ask for their rests, whatever earlier ranges have brought.
    pub(crate) fn begin(&mut self, upto: Lsn) {
        (self.upto, self.continued) = (upto, None);
    }

    /// The records up to `after` have arrived. Returns the end of the rest, unless that was asked for already.
    pub(crate) fn rest(&mut self, after: Lsn) -> Option<Lsn> {
        if after >= self.upto || self.continued >= Some(after) {
            return None;
        }
        self.continued = Some(after);
        self.on_progress();
        Some(self.upto)
    }

    /// Counts a summary that has what the copy lacks. Returns whether the copy asks that peer.
    pub(crate) fn is_due(&mut self, position: Position) -> bool {
        if std::mem::take(&mut self.is_lost) {
            return true;
        }
        self.summaries += 1;
        if self.position.replace(position) != Some(position) {
            self.on_progress();
            // Each part of a transfer asks for the next one itself.
            return position.1.is_none() && self.continued < Some(position.0);
        }
        let is_due = self.summaries >= self.period;
        if is_due {
            (self.period, self.summaries) = ((2 * self.period).min(PERIOD_MAX), 0);
        }
        is_due
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_copy_asks_at_once_for_new_data_and_ever_less_often_for_the_same() {
        let mut asking = Asking::default();
        let mut asked = |position, summaries| -> Vec<u32> {
            (0..summaries).filter(|_| asking.is_due(position)).collect()
        };
        assert_eq!(asked((Lsn(1), None), 100), [0, 2, 6, 14, 30, 61, 92]);
        assert_eq!(asked((Lsn(2), None), 30), [0, 23]);
        assert_eq!(
            asked((Lsn(2), Some(PageId(7))), 30),
            [23],
            "only a transfer that has stalled is resumed"
        );
    }

    #[test]
    fn each_part_of_a_range_asks_for_the_rest_once() {
        let mut asking = Asking::default();
        asking.begin(Lsn(9));
        assert_eq!(
            [4, 4, 2].map(|after| asking.rest(Lsn(after))),
            [Some(Lsn(9)), None, None]
        );
        assert!(!asking.is_due((Lsn(4), None)), "the rest is on its way");
        assert_eq!(asking.rest(Lsn(9)), None);
        assert!(asking.is_due((Lsn(9), None)));
        asking.begin(Lsn(20));
        assert_eq!(
            asking.rest(Lsn(3)),
            Some(Lsn(20)),
            "a range below the last one goes on too"
        );
    }
}
