//! The injected faults of a node. Only the fault wrappers of links and disks act on them.

use aurora_os::util::rng::Delay;

use crate::node::reach::LinkReport;

/// The combined effect of all faults injected at one node.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Condition {
    /// The node is down or partitioned.
    pub is_down: bool,
    /// The node is paused.
    pub stalled: bool,
    /// The node's disk is full.
    pub full: bool,
    /// The percentage of I/Os that fail.
    pub percent: u8,
    /// An injected delay.
    pub delay: Option<Delay>,
}

/// The injected faults of a node's disk. The default has none.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct DiskFault {
    pub(crate) delay: Option<Delay>,
    /// The percentage of I/Os that fail.
    pub(crate) percent: u8,
    pub(crate) full: bool,
}

impl Condition {
    /// The faults that affect the disk, if any.
    pub fn of_disk(&self) -> Option<DiskFault> {
        let fault = DiskFault {
            delay: self.delay,
            percent: self.percent,
            full: self.full,
        };
        (fault != DiskFault::default()).then_some(fault)
    }

    /// The link state that these faults cause.
    pub(crate) fn of_link(&self) -> LinkReport {
        LinkReport {
            is_down: self.is_down,
            is_paused: self.stalled,
            is_refusing: self.full || self.percent >= 100,
            is_lossy: self.percent > 0 || self.delay.is_some(),
        }
    }
}
