//! Read routing: picks the fastest copy, occasionally probes another, and hedges with a second copy if a reply is late.
//!
//! A read goes to a single copy; only recovery reads a quorum. Each node's latency is tracked as a moving average and
//! as the 95th percentile of its recent replies. The caller measures time and does the waiting.

use aurora_page::Lsn;

use crate::quorum::{NodeId, NodeSet};

/// The number of recent replies from which the percentile is computed.
const SAMPLES: usize = 64;
/// The percentile is recomputed after this many replies.
const PERCENTILE_REFRESH_REPLIES: u32 = 16;
/// The newest reply has weight `1 / 2^MEAN_SHIFT` in the moving average.
const MEAN_SHIFT: u32 = 3;
/// A hedge is never sent earlier than this.
const HEDGE_US_MIN: u64 = 200;
/// The hedge delay for a node whose percentile is not known yet.
const HEDGE_US_UNKNOWN: u64 = 5_000;
/// The penalty that an error adds to the moving average.
const ERROR_US: u64 = 10_000;

/// Whether a copy with this SCL can serve a read at `at`. `tail` is the group's newest record that a reader may depend
/// on, so an idle group stays readable as the VDL advances.
pub fn serves(scl: Lsn, tail: Lsn, at: Lsn) -> bool {
    scl >= tail.min(at)
}

#[derive(Clone, Debug)]
struct Latency {
    mean_us: u64,
    p95_us: u64,
    samples: [u32; SAMPLES],
    count: u32,
}

impl Latency {
    const UNKNOWN: Latency = Latency {
        mean_us: 0,
        p95_us: HEDGE_US_UNKNOWN,
        samples: [0; SAMPLES],
        count: 0,
    };

    fn add(&mut self, us: u64) {
        self.samples[self.count as usize % SAMPLES] = u32::try_from(us).unwrap_or(u32::MAX);
        self.mean_us = match self.count {
            0 => us,
            _ => self.mean_us - (self.mean_us >> MEAN_SHIFT) + (us >> MEAN_SHIFT),
        };
        self.count = match self.count.checked_add(1) {
            Some(count) => count,
            None => SAMPLES as u32,
        };
        if self.count.is_multiple_of(PERCENTILE_REFRESH_REPLIES) {
            self.p95_us = self.percentile();
        }
    }

    fn percentile(&self) -> u64 {
        let n = SAMPLES.min(self.count as usize);
        let mut sorted = self.samples;
        let at = (n * 95 / 100).min(n - 1);
        let (_, value, _) = sorted[..n].select_nth_unstable(at);
        u64::from(*value)
    }
}

/// Chooses copies for reads.
#[derive(Clone, Debug)]
pub struct ReadRouter {
    /// Indexed by node id, up to the highest id that has replied.
    nodes: Vec<Latency>,
    reads: u64,
    probe_every: u64,
}

impl ReadRouter {
    /// Every `probe_every`-th read goes to one of the slower copies, to detect when it has become faster.
    pub fn new(probe_every: u64) -> ReadRouter {
        ReadRouter {
            nodes: Vec::new(),
            reads: 0,
            probe_every: probe_every.max(2),
        }
    }

    /// The copy to read from, of those that can serve the read. A copy that was never asked is asked first.
    pub fn choose(&mut self, candidates: NodeSet) -> Option<NodeId> {
        self.reads = self.reads.wrapping_add(1);
        let fastest = candidates
            .iter()
            .min_by_key(|node| self.latency(*node).mean_us)?;
        if !self.reads.is_multiple_of(self.probe_every) {
            return Some(fastest);
        }
        let others = candidates.without(fastest);
        let turn = (self.reads / self.probe_every) as usize % others.len().max(1);
        Some(others.iter().nth(turn).unwrap_or(fastest))
    }

    /// How long to wait for `node` before also asking a second copy: its 95th percentile latency.
    pub fn hedge_after_us(&self, node: NodeId) -> u64 {
        self.latency(node).p95_us.max(HEDGE_US_MIN)
    }

    /// Records the latency of a reply.
    pub fn on_reply(&mut self, node: NodeId, us: u64) {
        self.latency_mut(node).add(us);
    }

    /// Records a failed read. The node ranks as slow until it has replied a few times.
    pub fn on_error(&mut self, node: NodeId) {
        let latency = self.latency_mut(node);
        latency.mean_us = latency.mean_us.saturating_mul(2).saturating_add(ERROR_US);
        latency.count = latency.count.max(1);
    }

    /// The node's moving average latency, or 0 if it was never asked.
    pub fn mean_us(&self, node: NodeId) -> u64 {
        self.latency(node).mean_us
    }

    fn latency_mut(&mut self, node: NodeId) -> &mut Latency {
        let index = usize::from(node.0);
        if self.nodes.len() <= index {
            self.nodes.resize(index + 1, Latency::UNKNOWN);
        }
        &mut self.nodes[index]
    }

    fn latency(&self, node: NodeId) -> &Latency {
        self.nodes
            .get(usize::from(node.0))
            .unwrap_or(&Latency::UNKNOWN)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn set(ids: &[u16]) -> NodeSet {
        ids.iter().map(|&id| NodeId(id)).collect()
    }

    #[test]
    fn the_fastest_is_chosen_and_others_are_probed_in_turn() {
        let mut router = ReadRouter::new(10);
        for (node, us) in [(0, 300), (1, 100), (2, 500)] {
            (0..20).for_each(|_| router.on_reply(NodeId(node), us));
        }
        let chosen: Vec<u16> = (0..40)
            .map(|_| router.choose(set(&[0, 1, 2])).unwrap().0)
            .collect();
        assert_eq!(chosen.iter().filter(|&&n| n == 1).count(), 36);
        assert!(chosen.contains(&0) && chosen.contains(&2));
    }

    #[test]
    fn an_unmeasured_node_is_tried_first_and_a_failing_one_is_avoided() {
        let mut router = ReadRouter::new(1000);
        router.on_reply(NodeId(0), 100);
        assert_eq!(router.choose(set(&[0, 1])), Some(NodeId(1)));
        router.on_error(NodeId(1));
        assert_eq!(router.choose(set(&[0, 1])), Some(NodeId(0)));

        assert_eq!(router.choose(NodeSet::EMPTY), None);
    }

    #[test]
    fn the_hedge_follows_the_percentile() {
        let mut router = ReadRouter::new(10);
        assert_eq!(router.hedge_after_us(NodeId(5)), HEDGE_US_UNKNOWN);
        for i in 0..64 {
            router.on_reply(NodeId(5), if i % 10 == 0 { 9_000 } else { 300 });
        }
        assert_eq!(router.hedge_after_us(NodeId(5)), 9_000);
        (0..64).for_each(|_| router.on_reply(NodeId(5), 100));
        assert_eq!(router.hedge_after_us(NodeId(5)), HEDGE_US_MIN);
        assert!(router.mean_us(NodeId(5)) < 200);
    }

    #[test]
    fn an_idle_group_is_readable() {
        assert!(serves(Lsn(7), Lsn(7), Lsn(104)));
        assert!(!serves(Lsn(101), Lsn(103), Lsn(104)));
        assert!(serves(Lsn(104), Lsn(110), Lsn(104)));
    }
}
