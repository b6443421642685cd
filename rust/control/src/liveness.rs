//! Tracks how long a disk has been unresponsive and how long a node has been unreachable.
//! The caller passes in the time.

use std::collections::BTreeMap;
use std::time::Duration;

use aurora_proto::{NodeId, NodeSet};

/// The calls under way at one disk. They age only while somebody listens, so a pause of the whole process is held against no disk.
#[derive(Debug, Default)]
pub struct Calls {
    ages: BTreeMap<u64, Duration>,
    last: u64,
}

impl Calls {
    /// A call begins; gives its number.
    pub fn begin(&mut self) -> u64 {
        self.last += 1;
        self.ages.insert(self.last, Duration::ZERO);
        self.last
    }

    /// The call of this number has returned.
    pub fn end(&mut self, call: u64) {
        self.ages.remove(&call);
    }

    /// Whether every call has returned.
    pub fn is_empty(&self) -> bool {
        self.ages.is_empty()
    }

    /// So much time has passed; gives the age of the oldest call, if one is under way.
    pub fn tick(&mut self, passed: Duration) -> Option<Duration> {
        // Before it is added: a call that is seen for the first time may have only just begun.
        let oldest = self.ages.values().next().copied();
        self.ages.values_mut().for_each(|age| *age += passed);
        oldest
    }
}

/// The nodes that count as hung from now on: those with an overdue call, unless too few would be left for a write quorum.
/// Then there is nothing better to do than to wait.
pub fn newly_hung(
    overdue: NodeSet,
    mute: NodeSet,
    is_blocked_without: impl FnOnce(NodeSet) -> bool,
) -> NodeSet {
    match overdue.is_empty() || is_blocked_without(mute.union(overdue)) {
        true => NodeSet::EMPTY,
        false => overdue,
    }
}

/// For how long nodes have been away without a break.
#[derive(Debug, Default)]
pub struct Absences(BTreeMap<NodeId, Duration>);

impl Absences {
    /// So much time has passed, and now these nodes are away and no others.
    pub fn tick(&mut self, passed: Duration, away: NodeSet) {
        self.0.retain(|id, _| away.contains(*id));
        for id in away {
            self.0
                .entry(id)
                .and_modify(|age| *age += passed)
                .or_default();
        }
    }

    /// For how long a node has been away, if it is.
    pub fn of(&self, id: NodeId) -> Option<Duration> {
        self.0.get(&id).copied()
    }

    /// The nodes that have been away for so long.
    pub fn at_least(&self, long: Duration) -> NodeSet {
        let away = self.0.iter().filter(|(_, age)| **age >= long);
        away.map(|(id, _)| *id).collect()
    }
}
