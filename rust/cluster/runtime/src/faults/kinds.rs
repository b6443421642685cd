//! The kinds of lasting faults: their descriptions, their limits, and their effect on a node.

use std::time::Duration;

use aurora_net::LinkFault;
use aurora_os::error::{Error, Result};
use aurora_os::util::rng::Delay;
use aurora_volume::node::condition::Condition;
use serde::{Deserialize, Serialize};

/// The longest injected delay. Use [`Fault::Pause`] to stall a node for longer.
const DELAY_MAX: Duration = Duration::from_secs(60);

/// A fault that lasts until it is ended. Nodes are named as in `Cluster::node_names`; the name of an Availability Zone
/// selects its nodes, and `None` selects all nodes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Fault {
    /// The node's process is down. It neither receives nor answers messages.
    NodeDown {
        /// Which node or zone.
        node: String,
    },
    /// The node is cut off: nothing reaches it, and nothing comes from it.
    Partition {
        /// Which node or zone.
        node: String,
    },
    /// The node is frozen. It is not treated as down, so operations that need it wait.
    Pause {
        /// Which node or zone.
        node: Option<String>,
    },
    /// The node's disk is slow: `percent` of its I/Os are delayed.
    DiskCongestion {
        /// Which node or zone.
        node: Option<String>,
        /// The minimum delay.
        least: Duration,
        /// The maximum delay.
        most: Duration,
        /// The percentage of I/Os that are delayed, from 0 to 100.
        percent: u8,
    },
    /// On the node's disk, `percent` of the I/Os fail.
    DiskFailure {
        /// Which node or zone.
        node: Option<String>,
        /// The percentage of I/Os that fail, from 0 to 100.
        percent: u8,
    },
    /// The node's disk is full.
    DiskFull {
        /// Which node or zone.
        node: Option<String>,
    },
    /// The replica gets nothing from the writer.
    ReplicaFailure {
        /// Which replica.
        to: Option<String>,
    },
    /// The writer's link to a storage server is slow, or loses messages.
    Network {
        /// Which node or zone.
        node: Option<String>,
        /// Added to each round trip.
        delay: Duration,
        /// The percentage of messages that are lost.
        percent: u8,
    },
}

impl Fault {
    pub(super) fn target(&self) -> Option<&str> {
        match self {
            Fault::NodeDown { node } | Fault::Partition { node } => Some(node),
            Fault::Pause { node }
            | Fault::DiskCongestion { node, .. }
            | Fault::DiskFailure { node, .. }
            | Fault::Network { node, .. }
            | Fault::DiskFull { node } => node.as_deref(),
            Fault::ReplicaFailure { to } => to.as_deref(),
        }
    }

    /// The fault's name in events.
    fn name(&self) -> &'static str {
        match self {
            Fault::NodeDown { .. } => "node down",
            Fault::Partition { .. } => "partition",
            Fault::Pause { .. } => "pause",
            Fault::DiskCongestion { .. } => "disk congestion",
            Fault::DiskFailure { .. } => "disk failure",
            Fault::DiskFull { .. } => "disk full",
            Fault::ReplicaFailure { .. } => "replica failure",
            Fault::Network { .. } => "network fault",
        }
    }

    pub(super) fn text(&self) -> String {
        let target = self.target().unwrap_or("all");
        match self {
            Fault::DiskCongestion {
                least,
                most,
                percent,
                ..
            } => {
                let share = match percent {
                    100 => String::new(),
                    _ => format!("{percent} percent "),
                };
                let (least, most) = (least.as_millis(), most.as_millis());
                format!("{share}disk congestion between {least} and {most} ms at {target}")
            }
            Fault::DiskFailure { percent, .. } => {
                format!("{percent} percent disk failure at {target}")
            }
            Fault::Network { delay, percent, .. } => {
                format!("{delay:?} of delay and {percent} percent loss at {target}")
            }
            other => format!("{} at {target}", other.name()),
        }
    }

    /// The fault's effect on the writer's link to the node in a distributed cluster. A node that is down, partitioned
    /// or paused is simulated by dropping every message.
    pub(super) fn on_link(&self) -> Option<LinkFault> {
        let (delay, loss_percent) = match self {
            Fault::Network { delay, percent, .. } => (*delay, *percent),
            Fault::NodeDown { .. } | Fault::Partition { .. } | Fault::Pause { .. } => {
                (Duration::ZERO, 100)
            }
            _ => return None,
        };
        Some(LinkFault {
            delay,
            loss_percent,
        })
    }

    pub(super) fn check(&self) -> Result<()> {
        match self {
            Fault::DiskFailure { percent, .. }
            | Fault::DiskCongestion { percent, .. }
            | Fault::Network { percent, .. }
                if *percent > 100 =>
            {
                Err(Error::invalid("percent", "0 to 100", percent))
            }
            Fault::DiskCongestion { least, most, .. } if least > most || *most > DELAY_MAX => {
                let expected = format!("{} to {}", least.as_millis(), DELAY_MAX.as_millis());
                Err(Error::invalid("max_ms", expected, most.as_millis()))
            }
            Fault::Network { delay, .. } if *delay > DELAY_MAX => {
                let expected = format!("0 to {}", DELAY_MAX.as_millis());
                Err(Error::invalid("delay_ms", expected, delay.as_millis()))
            }
            _ => Ok(()),
        }
    }

    /// Adds the fault's effect to a node's condition.
    pub(super) fn add_to(&self, condition: &mut Condition) {
        match self {
            Fault::NodeDown { .. } | Fault::Partition { .. } => condition.is_down = true,
            Fault::Pause { .. } => condition.stalled = true,
            Fault::DiskCongestion {
                least,
                most,
                percent,
                ..
            } => {
                let slowest = condition.delay.unwrap_or_default();
                condition.delay = Some(Delay {
                    least: slowest.least.max(*least),
                    most: slowest.most.max(*most),
                    percent: slowest.percent.max(*percent),
                });
            }
            Fault::DiskFailure { percent, .. } => {
                condition.percent = condition.percent.max(*percent);
            }
            Fault::DiskFull { .. } => condition.full = true,
            Fault::ReplicaFailure { .. } | Fault::Network { .. } => {}
        }
    }
}
