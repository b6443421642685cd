//! Tracks how long a disk has been unresponsive and how long a node has been unreachable.
//! The caller passes in the time.

use std::collections::BTreeMap;
use std::time::Duration;

use aurora_page::inject_bug;
use aurora_proto::{NodeId, NodeSet};

/// The I/O calls in progress on one disk. They age only through [`PendingCalls::tick`], so a pause of the whole process
/// does not make a disk look hung.
#[derive(Debug, Default)]
pub struct PendingCalls {
    ages: BTreeMap<u64, Duration>,
    last: u64,
}

impl PendingCalls {
    /// Records the start of a call and returns its id.
    pub fn begin(&mut self) -> u64 {
        self.last += 1;
        self.ages.insert(self.last, Duration::ZERO);
        self.last
    }

    /// Records that a call has returned.
    pub fn end(&mut self, call: u64) {
        self.ages.remove(&call);
    }

    /// Whether every call has returned.
    pub fn is_empty(&self) -> bool {
        self.ages.is_empty()
    }

    /// Ages all calls by `passed`. Returns the previous age of the oldest call, if any.
    pub fn tick(&mut self, passed: Duration) -> Option<Duration> {
        // Read the age before adding to it, because a call seen for the first time may have only just begun.
        let oldest = self.ages.values().next().copied();
        inject_bug!(HangUnnoticed => let oldest = self.ages.values().next_back().copied());
        self.ages.values_mut().for_each(|age| *age += passed);
        oldest
    }
}

/// The nodes to mark as hung: those with an overdue call. None are marked if that would leave no write quorum, because
/// waiting is then the only option.
pub fn newly_hung(
    overdue: NodeSet,
    unresponsive: NodeSet,
    is_blocked_without: impl FnOnce(NodeSet) -> bool,
) -> NodeSet {
    match overdue.is_empty() || is_blocked_without(unresponsive.union(overdue)) {
        true => NodeSet::EMPTY,
        false => overdue,
    }
}

/// How long each node has been continuously unreachable.
#[derive(Debug, Default)]
pub struct Downtimes(BTreeMap<NodeId, Duration>);

impl Downtimes {
    /// Advances the time by `passed`. `unreachable` is the full set of nodes that are unreachable now.
    pub fn tick(&mut self, passed: Duration, unreachable: NodeSet) {
        self.0.retain(|id, _| unreachable.contains(*id));
        for id in unreachable {
            self.0
                .entry(id)
                .and_modify(|age| *age += passed)
                .or_default();
        }
    }

    /// How long a node has been unreachable, or `None` if it is reachable.
    pub fn of(&self, id: NodeId) -> Option<Duration> {
        self.0.get(&id).copied()
    }

    /// The nodes that are unreachable.
    pub fn nodes(&self) -> NodeSet {
        self.0.keys().copied().collect()
    }

    /// The nodes that have been unreachable for at least `long`.
    pub fn at_least(&self, long: Duration) -> NodeSet {
        let unreachable = self.0.iter().filter(|(_, age)| **age >= long);
        unreachable.map(|(id, _)| *id).collect()
    }
}
