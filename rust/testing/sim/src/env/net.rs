//! The simulated network, which delays, reorders, duplicates and drops messages. A node's links can be slowed, or cut
//! in either direction, and an instance can be isolated.

use std::collections::{BTreeMap, BTreeSet};

use aurora_proto::{NodeId, NodeSet};

use crate::env::rng::Rng;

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

/// The network.
#[derive(Debug)]
pub struct Net {
    rng: Rng,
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
            rng,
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

    /// The message loss rate, per mille.
    pub fn loss(&self) -> u32 {
        self.config.loss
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

    /// The delay of each delivery of a message to or from `node`: none if it is lost, two if it is duplicated.
    pub fn arrivals(&mut self, node: NodeId, way: Direction) -> impl Iterator<Item = u64> + use<> {
        let cut = match way {
            Direction::In => self.cut_in,
            Direction::Out => self.cut_out,
        };
        let first =
            (!cut.contains(node) && !self.rng.chance(self.config.loss)).then(|| self.delay(node));
        let second =
            (first.is_some() && self.rng.chance(self.config.duplicates)).then(|| self.delay(node));
        first.into_iter().chain(second)
    }

    fn delay(&mut self, node: NodeId) -> u64 {
        let NetConfig {
            delay_us_min,
            delay_us_max,
            ..
        } = self.config;
        let delay = self.rng.between(delay_us_min, delay_us_max);
        let delay = delay * self.slow.get(&node).copied().unwrap_or(1);
        if self.rng.chance(20) {
            delay * 10
        } else {
            delay
        }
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
