//! The reachability of a node in this process. Each check costs one atomic load.

use aurora_os::sync::atomic::{AtomicU8, Ordering};

const DOWN: u8 = 1;
const PAUSED: u8 = 2;
const REFUSING: u8 = 4;
const LOSSY: u8 = 8;
const HUNG: u8 = 16;

/// The state of the link to a node. The default is a healthy link.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct LinkReport {
    /// No message is delivered, and the node counts as missing.
    pub(crate) is_down: bool,
    /// Delivery is paused briefly, and the node does not count as missing.
    pub(crate) is_paused: bool,
    /// The node serves reads but rejects batches.
    pub(crate) is_refusing: bool,
    /// Some batches are late or lost.
    pub(crate) is_lossy: bool,
}

/// The state of a node's link, and whether its disk is hung. A node that is rebuilt in place inherits it.
#[derive(Default)]
pub struct Reachability(AtomicU8);

impl Reachability {
    pub(crate) fn set_link(&self, link: LinkReport) {
        let flag = |on: bool, flag: u8| if on { flag } else { 0 };
        let flags = flag(link.is_down, DOWN)
            | flag(link.is_paused, PAUSED)
            | flag(link.is_refusing, REFUSING)
            | flag(link.is_lossy, LOSSY);
        self.replace(!HUNG, flags);
    }

    /// Records whether the node's disk hangs.
    pub fn set_hung(&self, is_hung: bool) {
        self.replace(HUNG, if is_hung { HUNG } else { 0 });
    }

    fn replace(&self, mask: u8, flags: u8) {
        let replaced = |old| Some(old & !mask | flags);
        let _ = (self.0).fetch_update(Ordering::AcqRel, Ordering::Acquire, replaced);
    }

    fn has(&self, flags: u8) -> bool {
        self.0.load(Ordering::Acquire) & flags != 0
    }

    /// Whether the node's disk neither answers nor fails.
    pub fn is_hung(&self) -> bool {
        self.has(HUNG)
    }

    /// Whether the node is down or its disk is hung. Unlike a paused node, it then counts as missing.
    pub fn is_down_or_hung(&self) -> bool {
        self.has(DOWN | HUNG)
    }

    /// Whether the node is unreachable, even briefly.
    pub fn is_unreachable(&self) -> bool {
        self.has(DOWN | HUNG | PAUSED)
    }

    /// Whether the node cannot contribute to a write quorum, because it is down, hung or rejecting batches.
    pub(crate) fn is_unwritable(&self) -> bool {
        self.has(DOWN | HUNG | REFUSING)
    }

    /// Whether a batch can reach the node now.
    pub(crate) fn takes_batches(&self) -> bool {
        !self.has(DOWN | HUNG | REFUSING | PAUSED)
    }

    /// Whether the link and the disk have no fault, so that every batch is delivered at once.
    pub fn is_fault_free(&self) -> bool {
        !self.has(u8::MAX)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_link_and_the_disk_change_independently() {
        let reach = Reachability::default();
        assert!(reach.is_fault_free());
        reach.set_hung(true);
        reach.set_link(LinkReport {
            is_paused: true,
            ..LinkReport::default()
        });
        assert!(reach.is_hung() && reach.is_down_or_hung() && reach.is_unwritable());
        reach.set_hung(false);
        assert!(reach.is_unreachable() && !reach.takes_batches());
        assert!(!reach.is_down_or_hung() && !reach.is_unwritable());
        reach.set_link(LinkReport::default());
        assert!(reach.is_fault_free());
    }
}
