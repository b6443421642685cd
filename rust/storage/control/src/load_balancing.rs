//! Chooses the instance that serves a connection to a reader endpoint.

/// A reader with more lag than this is chosen only if all readers exceed it.
pub const LAG_US_MAX: i64 = 1_000_000;

/// A candidate instance.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Reader {
    /// The number of its open views and transactions.
    pub connections: usize,
    /// The replication lag. `None` if the reader is so far behind that the redo log no longer covers it.
    pub lag_us: Option<i64>,
}

/// Picks the reader with the fewest connections among those within [`LAG_US_MAX`], or else the one with the least lag.
/// Ties are broken round-robin, starting at index `turn`.
pub fn pick(readers: &[Reader], turn: usize) -> Option<usize> {
    let count = readers.len();
    let order = (0..count).map(|n| (turn % count.max(1) + n) % count);
    order.min_by_key(|&n| {
        let lag_us = readers[n].lag_us.unwrap_or(i64::MAX);
        let behind_us = (lag_us > LAG_US_MAX).then_some(lag_us);
        (behind_us, readers[n].connections)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn reader(connections: usize, lag_us: i64) -> Reader {
        Reader {
            connections,
            lag_us: Some(lag_us),
        }
    }

    /// A replica that the redo log no longer covers must rank last. Estimating its lag from the oldest retained record
    /// could make the stalest replica look like the freshest.
    #[test]
    fn one_that_has_fallen_out_of_the_redo_log_comes_last() {
        let fallen = Reader {
            connections: 0,
            lag_us: None,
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
