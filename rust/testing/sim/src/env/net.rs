//! The simulated network, which delays, reorders, duplicates and drops messages. A node's links can be slowed, or cut
//! in either direction, and an instance can be isolated.
//!
//! A message's fate depends only on the seed, its link and its number on that link. So a change of the code that sends
//! one more message leaves the other links as they were.

use std::collections::{BTreeMap, BTreeSet};

use aurora_proto::{NodeId, NodeSet};

use crate::env::rng::{Draws, Rng};

/// The loss rate, per mille, from which message loss counts as heavy. At this rate, a transfer that takes five messages
/// fails about 20% of the time.
const HEAVY_LOSS: u32 = 40;

/// The network's delays and fault rates.
#[derive(Clone, Copy, Debug)]
pub struct NetConfig {
    /// Shortest delay.
    pub delay_us_min: u64,
    /// Longest ordinary delay; some messages take ten times as long.
    pub delay_us_max: u64,
    /// The message loss rate, per mille.
    pub loss: u32,
    /// The message duplication rate, per mille.
    pub duplicates: u32,
}

/// The direction of a message relative to the storage node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Direction {
    /// To the node.
    In,
    /// From the node.
    Out,
}

/// One end of a link.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Endpoint {
    /// A storage node.
    Node(NodeId),
    /// A machine, which sends what its nodes have for their peers.
    Machine(usize),
    /// A database process.
    Instance(InstanceId),
    /// The failure detector.
    Detector,
    /// The owner, in shared mode.
    Owner,
}

impl Endpoint {
    fn number(self) -> u64 {
        let (kind, index) = match self {
            Endpoint::Node(node) => (0, node.0.into()),
            Endpoint::Machine(machine) => (1, machine as u64),
            Endpoint::Instance(instance) => (2, instance.0.into()),
            Endpoint::Detector => (3, 0),
            Endpoint::Owner => (4, 0),
        };
        index << 3 | kind
    }

    fn node(self) -> Option<NodeId> {
        match self {
            Endpoint::Node(node) => Some(node),
            _ => None,
        }
    }
}

/// The network.
#[derive(Debug)]
pub struct Net {
    fates: Draws,
    config: NetConfig,
    cut_in: NodeSet,
    cut_out: NodeSet,
    /// Instances that nobody can reach.
    isolated: BTreeSet<InstanceId>,
    /// The delay multiplier of each slow node.
    slow: BTreeMap<NodeId, u64>,
}

impl Net {
    /// Creates a network without partitions.
    pub fn new(rng: Rng, config: NetConfig) -> Net {
        Net {
            fates: Draws::new(rng),
            config,
            cut_in: NodeSet::EMPTY,
            cut_out: NodeSet::EMPTY,
            isolated: BTreeSet::new(),
            slow: BTreeMap::new(),
        }
    }

    /// Cuts or restores one direction of a node's links.
    pub fn set_link_cut(&mut self, node: NodeId, way: Direction, off: bool) {
        let set = match way {
            Direction::In => &mut self.cut_in,
            Direction::Out => &mut self.cut_out,
        };
        *set = if off {
            set.with(node)
        } else {
            set.without(node)
        };
    }

    /// Isolates or reconnects an instance.
    pub fn isolate(&mut self, instance: InstanceId, off: bool) {
        if off {
            self.isolated.insert(instance);
        } else {
            self.isolated.remove(&instance);
        }
    }

    /// Whether the instance is isolated.
    pub fn is_isolated(&self, instance: InstanceId) -> bool {
        self.isolated.contains(&instance)
    }

    /// Multiplies the delay of a node's links. 1 is normal.
    pub fn slow_down(&mut self, node: NodeId, times: u64) {
        self.slow.insert(node, times.max(1));
    }

    /// Ends all partitions and slowdowns.
    pub fn heal(&mut self) {
        (self.cut_in, self.cut_out) = (NodeSet::EMPTY, NodeSet::EMPTY);
        self.isolated.clear();
        self.slow.clear();
    }

    /// Ends the random loss of messages if it is heavy. Returns whether it was.
    pub fn end_heavy_loss(&mut self) -> bool {
        let is_heavy = self.config.loss >= HEAVY_LOSS;
        if is_heavy {
            self.config.loss = 0;
        }
        is_heavy
    }

    /// Whether the node's outgoing links are cut.
    pub fn is_cut(&self, node: NodeId) -> bool {
        self.cut_out.contains(node)
    }

    /// The delay of each delivery of a link's next message: none if it is lost, two if it is duplicated.
    pub fn arrivals(&mut self, from: Endpoint, to: Endpoint) -> impl Iterator<Item = u64> + use<> {
        let mut fate = self.fates.next(from.number() << 32 | to.number());
        let is_cut = from.node().is_some_and(|node| self.cut_out.contains(node))
            || to.node().is_some_and(|node| self.cut_in.contains(node));
        let node = to.node().or(from.node());
        let slow = node.and_then(|node| self.slow.get(&node)).unwrap_or(&1);
        let config = self.config;
        let first = (!is_cut && !fate.chance(config.loss)).then(|| config.delay(&mut fate) * slow);
        let second = (first.is_some() && fate.chance(config.duplicates))
            .then(|| config.delay(&mut fate) * slow);
        first.into_iter().chain(second)
    }
}

impl NetConfig {
    fn delay(&self, fate: &mut Rng) -> u64 {
        let delay = fate.between(self.delay_us_min, self.delay_us_max);
        if fate.chance(20) { delay * 10 } else { delay }
    }
}

/// Identifies a database process that writes or recovers the volume. Several may be alive at once, which tests that
/// fencing stops all but the newest.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct InstanceId(pub u32);

impl From<aurora_node::Caller> for InstanceId {
    fn from(caller: aurora_node::Caller) -> InstanceId {
        InstanceId(caller.instance as u32)
    }
}

impl std::fmt::Display for InstanceId {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "i{}", self.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_more_message_leaves_the_fates_on_other_links_alone() {
        let config = NetConfig {
            delay_us_min: 50,
            delay_us_max: 3_000,
            loss: 100,
            duplicates: 100,
        };
        let (writer, node) = (Endpoint::Instance(InstanceId(1)), Endpoint::Node(NodeId(1)));
        let fates = |seed, (from, to), others: &[(Endpoint, Endpoint)]| {
            let mut net = Net::new(Rng::new(seed), config);
            let next = |_| {
                for (from, to) in others {
                    net.arrivals(*from, *to).for_each(drop);
                }
                Vec::from_iter(net.arrivals(from, to))
            };
            Vec::from_iter((0..200).map(next))
        };
        let alone = fates(7, (writer, node), &[]);
        let others = [(node, writer), (Endpoint::Machine(1), node)];
        assert_eq!(alone, fates(7, (writer, node), &others));
        assert_ne!(alone, fates(8, (writer, node), &[]));
        assert_ne!(alone, fates(7, (node, writer), &[]));
        for deliveries in 0..3 {
            assert!(alone.iter().any(|fate| fate.len() == deliveries));
        }
    }
}
