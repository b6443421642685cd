//! Chooses the node for each read of a scan: round-robin, without the nodes that have been slow.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use aurora_os::util::clock::micros;

/// A node is slow if a page takes over `SLOW_US`, and over `SLOW_FACTOR` times the mean of the fastest other node.
const SLOW_US: u64 = 5_000;
const SLOW_FACTOR: u64 = 8;

/// The indexes of the nodes that store a group's pages, and a round-robin position among them.
#[derive(Clone, Copy)]
pub struct RoundRobin<'h> {
    /// The node indexes.
    pub holders: &'h [usize],
    /// The position among them.
    pub position: usize,
}

/// How fast a node has been in this scan.
#[derive(Default)]
struct NodeLatency {
    pages: AtomicU64,
    took_us: AtomicU64,
    /// The values of `pages` and `took_us` at the last report.
    reported: [AtomicU64; 2],
    /// The node's slowness score: zero until its first slow read, then [`SLOW_US`]. Further stalls raise it to the
    /// longest time waited.
    delay_us: AtomicU64,
}

/// The speed of each node, by index.
pub(super) struct NodeLatencies(Vec<NodeLatency>);

impl NodeLatencies {
    pub(super) fn new(nodes: usize) -> NodeLatencies {
        NodeLatencies((0..nodes).map(|_| NodeLatency::default()).collect())
    }

    /// Returns the index of the next node in round-robin order, skipping nodes that are avoided as slow.
    pub(super) fn choose(&self, turn: RoundRobin<'_>) -> usize {
        let count = turn.holders.len();
        let mut turns = (0..count).map(|step| turn.holders[(turn.position + step) % count]);
        let fast = turns
            .clone()
            .find(|node_index| !self.avoids(*node_index, turn));
        fast.or_else(|| turns.next()).unwrap_or_default()
    }

    /// Records that the node at `node_index` took `took` to read `pages` pages.
    pub(super) fn note(&self, node_index: usize, pages: usize, took: Duration) {
        let (pace, us) = (&self.0[node_index], micros(took));
        pace.pages.fetch_add(pages as u64, Ordering::Relaxed);
        pace.took_us.fetch_add(us, Ordering::Relaxed);
        if self.is_slow(node_index, us) {
            pace.delay_us.fetch_max(SLOW_US, Ordering::Relaxed);
        }
    }

    /// Whether to abandon a read that has `waited` this long for a node, and ask another node.
    pub(super) fn should_abandon(
        &self,
        node_index: usize,
        waited: Duration,
        turn: RoundRobin<'_>,
    ) -> bool {
        let (delay_us, us) = (&self.0[node_index].delay_us, micros(waited));
        // A node's first stall only marks it as slow, since one stall may be chance. Later stalls record their full
        // duration.
        if self.is_slow(node_index, us) && delay_us.fetch_max(SLOW_US, Ordering::Relaxed) > 0 {
            delay_us.fetch_max(us, Ordering::Relaxed);
        }
        self.avoids(node_index, turn)
    }

    /// The growth of the totals since the last call.
    pub(super) fn take_totals(&self) -> impl Iterator<Item = (u64, u64)> {
        let growth = |last: &AtomicU64, now: u64| now - last.swap(now, Ordering::Relaxed);
        (self.0.iter().zip(self.totals())).map(move |(pace, (pages, us))| {
            (
                growth(&pace.reported[0], pages),
                growth(&pace.reported[1], us),
            )
        })
    }

    /// The pages that each node has read, and the microseconds that they took.
    fn totals(&self) -> impl Iterator<Item = (u64, u64)> {
        let load = |counter: &AtomicU64| counter.load(Ordering::Relaxed);
        (self.0.iter()).map(move |pace| (load(&pace.pages), load(&pace.took_us)))
    }

    /// Whether to avoid a node. On a busy machine every node is slow at times, so only those much slower than the best
    /// are avoided.
    fn avoids(&self, node_index: usize, turn: RoundRobin<'_>) -> bool {
        let delay = |node_index: &usize| self.0[*node_index].delay_us.load(Ordering::Relaxed);
        let least = turn.holders.iter().map(delay).min();
        least.is_some_and(|least| delay(&node_index) > least.saturating_mul(SLOW_FACTOR))
    }

    fn is_slow(&self, node_index: usize, us: u64) -> bool {
        if us <= SLOW_US {
            return false;
        }
        let others = self
            .totals()
            .enumerate()
            .filter(|(of, _)| *of != node_index);
        let means = others.filter_map(|(_, (pages, took_us))| took_us.checked_div(pages));
        // If no other node has been measured, assume that one of them is faster.
        us > means.min().unwrap_or(0).saturating_mul(SLOW_FACTOR)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TURN: RoundRobin<'_> = RoundRobin {
        holders: &[0, 1, 2],
        position: 0,
    };

    fn millis(count: u64) -> Duration {
        Duration::from_millis(count)
    }

    #[test]
    fn a_slow_node_is_avoided_while_others_are_fast() {
        let paces = NodeLatencies::new(3);
        assert!(!paces.should_abandon(0, millis(4), TURN));
        assert_eq!(paces.choose(TURN), 0);
        assert!(paces.should_abandon(0, millis(6), TURN));
        assert_eq!(paces.choose(TURN), 1);
    }

    #[test]
    fn a_hung_node_is_avoided_although_every_node_was_slow_once() {
        let paces = NodeLatencies::new(3);
        for node_index in 0..3 {
            paces.should_abandon(node_index, millis(10), TURN);
        }
        assert!(!paces.should_abandon(0, millis(30), TURN));
        assert!(paces.should_abandon(0, millis(50), TURN));
        assert_eq!(paces.choose(TURN), 1);
    }

    #[test]
    fn nodes_that_stalled_once_share_the_reads_with_a_slow_one() {
        let paces = NodeLatencies::new(3);
        paces.note(0, 1, millis(10));
        for node_index in [1, 2] {
            paces.should_abandon(node_index, millis(500), TURN);
        }
        let chosen = [0, 1, 2].map(|position| paces.choose(RoundRobin { position, ..TURN }));
        assert_eq!(chosen, [0, 1, 2]);
    }

    #[test]
    fn the_only_node_is_waited_for() {
        let alone = RoundRobin {
            holders: &[1],
            position: 0,
        };
        assert!(!NodeLatencies::new(3).should_abandon(1, millis(60_000), alone));
    }
}
