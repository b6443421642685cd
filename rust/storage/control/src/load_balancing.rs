//! Chooses the instance that serves a connection to a reader endpoint.

use std::sync::atomic::{AtomicU64, Ordering};

use aurora_page::{Lsn, inject_bug};

/// A reader with more lag than this is chosen only if all readers exceed it.
pub const LAG_US_MAX: i64 = 1_000_000;

/// A candidate instance.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Reader {
    /// Whether it answers.
    pub is_responsive: bool,
    /// The number of its open views and transactions.
    pub connections: usize,
    /// The replication lag. `None` if the reader is so far behind that the redo log no longer covers it.
    pub lag_us: Option<i64>,
}

/// Picks the responsive reader with the fewest connections among those within [`LAG_US_MAX`], or else the one with the
/// least lag. Ties are broken round-robin by `turn`.
pub fn pick(readers: &[Reader], turn: usize) -> Option<usize> {
    let is_usable = |n: &usize| {
        inject_bug!(DeadReaderTaken => return true);
        readers[*n].is_responsive
    };
    let usable = (0..readers.len()).filter(is_usable);
    let count = usable.clone().count();
    let order = usable.cycle().skip(turn % count.max(1)).take(count);
    order.min_by_key(|&n| {
        let (lag_us, connections) = (
            readers[n].lag_us.unwrap_or(i64::MAX),
            readers[n].connections,
        );
        inject_bug!(LagIgnored => let lag_us = 0);
        inject_bug!(ConnectionsIgnored => let connections = 0);
        ((lag_us > LAG_US_MAX).then_some(lag_us), connections)
    })
}

/// Keeps a session's reads monotonic, whichever instance serves them.
#[derive(Debug, Default)]
pub struct ReadSession {
    seen: AtomicU64,
}

impl ReadSession {
    /// Notes that the session has read or written at this LSN.
    pub fn saw(&self, lsn: Lsn) {
        self.seen.fetch_max(lsn.0, Ordering::AcqRel);
    }

    /// The LSN that an instance must reach before the session reads from it. That is at most the `vdl`, because nobody
    /// will show again what a backtrack has taken back.
    pub fn owed(&self, vdl: Lsn) -> Lsn {
        inject_bug!(SessionForgets => return Lsn::NONE);
        Lsn(self.seen.load(Ordering::Acquire)).min(vdl)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn reader(connections: usize, lag_us: i64) -> Reader {
        Reader {
            is_responsive: true,
            connections,
            lag_us: Some(lag_us),
        }
    }

    /// A replica that the redo log no longer covers must rank last. Estimating its lag from the oldest retained record
    /// could make the stalest replica look like the freshest.
    #[test]
    fn one_that_has_fallen_out_of_the_redo_log_comes_last() {
        let fallen = Reader {
            lag_us: None,
            ..reader(0, 0)
        };
        assert_eq!(pick(&[fallen, reader(9, 5 * LAG_US_MAX)], 0), Some(1));
        assert_eq!(pick(&[fallen], 0), Some(0));
    }

    #[test]
    fn few_connections_first_unless_behind_and_equals_take_turns() {
        assert_eq!(pick(&[], 3), None);
        let equal = [reader(0, 5), reader(0, 9), reader(0, 0)];
        let turns: Vec<_> = (0..4).map(|turn| pick(&equal, turn)).collect();
        assert_eq!(turns, [Some(0), Some(1), Some(2), Some(0)]);
        assert_eq!(pick(&[reader(2, 0), reader(1, 900_000)], 0), Some(1));
        assert_eq!(pick(&[reader(2, 0), reader(1, LAG_US_MAX + 1)], 0), Some(0));
        let late = [reader(0, LAG_US_MAX + 9), reader(7, LAG_US_MAX + 1)];
        assert_eq!(pick(&late, 0), Some(1));
    }
}
