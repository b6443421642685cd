//! Decides which copy scans which pages, and which answers count.
//!
//! The pages of a scan are a list of *units*, such as extents or leaves. A *task* is a range of them. It goes to
//! another copy if its node refuses, disappears or is late. A node may answer for only the first units of a task.
//! Whatever is lost, repeated or late, each unit counts once at most.

use std::collections::{BTreeMap, VecDeque};
use std::ops::Range;

use aurora_page::{inject_bug, mark};
use aurora_proto::{NodeId, NodeSet};

/// A task is late after this multiple of its expected duration.
const LATE_FACTOR: u64 = 3;
const LATE_MIN_US: u64 = 50_000;
/// A task without an expected duration is late after this long.
const LATE_WITHOUT_ESTIMATE_US: u64 = 2_000_000;
/// The most tasks in flight at one node, not counting hedged requests.
const IN_FLIGHT_MAX: usize = 4;

/// Units that go to one node together.
#[derive(Clone, Debug)]
pub struct Task {
    /// The units. Those of different tasks do not overlap.
    pub units: Range<usize>,
    /// The nodes that have them.
    pub copies: NodeSet,
    /// The round-robin position of the copy that is asked first.
    pub turn: usize,
    /// The task's expected duration, relative to that of the others. At least 1.
    pub weight: u64,
    /// The task is given up if the last of its copies has not answered for this long.
    pub limit_us: u64,
}

impl Task {
    /// A task of average weight, which waits for its copies for as long as they are reachable.
    pub fn new(units: Range<usize>, copies: NodeSet) -> Task {
        Task {
            units,
            copies,
            turn: 0,
            weight: 1,
            limit_us: u64::MAX,
        }
    }
}

/// One request for a task.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Attempt {
    /// The units that are asked for.
    pub units: Range<usize>,
    /// The node that is asked.
    pub node: NodeId,
    sent_us: u64,
    weight: u64,
}

/// What a scan has learned of the nodes' speed. Several dispatches may share it.
#[derive(Debug, Default)]
pub struct Pace {
    /// Nodes that were late, and are asked last.
    pub slow: NodeSet,
    /// The longest response time so far, for a weight of 1.
    slowest_us: Option<u64>,
}

#[derive(Debug)]
struct Pending {
    /// Its units shrink as answers count.
    task: Task,
    /// The copies that have not been asked, in order of preference.
    unasked: VecDeque<NodeId>,
    /// The copies that may still answer.
    awaited: NodeSet,
    /// The time of the last request.
    sent_us: u64,
}

/// The unfinished tasks of a scan.
#[derive(Debug)]
pub struct Dispatch {
    /// By the end of their units.
    pending: BTreeMap<usize, Pending>,
    has_given_up: bool,
}

impl Dispatch {
    /// Starts with no task sent.
    pub fn new(tasks: impl IntoIterator<Item = Task>) -> Dispatch {
        let pending = |task: Task| {
            let mut unasked: VecDeque<NodeId> = task.copies.iter().collect();
            unasked.rotate_left(task.turn % task.copies.len().max(1));
            let pending = Pending {
                task,
                unasked,
                awaited: NodeSet::EMPTY,
                sent_us: 0,
            };
            (pending.task.units.end, pending)
        };
        let tasks = tasks.into_iter().filter(|task| !task.units.is_empty());
        Dispatch {
            pending: tasks.map(pending).collect(),
            has_given_up: false,
        }
    }

    /// Whether every task is answered or given up.
    pub fn is_done(&self) -> bool {
        self.pending.is_empty()
    }

    /// Whether some task has no copy left to ask. Its remaining units will never count.
    pub fn has_given_up(&self) -> bool {
        self.has_given_up
    }

    /// Returns the requests to send now. Call it after each answer, and at short intervals.
    pub fn due(&mut self, pace: &mut Pace, reachable: NodeSet, now_us: u64) -> Vec<Attempt> {
        // Examine only the first tasks, so that the cost of a call is independent of the table's size.
        let window = 4 * IN_FLIGHT_MAX * reachable.len().max(1);
        let mut load = BTreeMap::<NodeId, usize>::new();
        for node in self.pending.values().take(window).flat_map(|it| it.awaited) {
            *load.entry(node).or_default() += 1;
        }
        let (mut due, mut given_up) = (Vec::new(), Vec::new());
        for (end, it) in self.pending.iter_mut().take(window) {
            it.awaited = it.awaited.intersection(reachable);
            it.unasked.retain(|node| reachable.contains(*node));
            let waited_us = (!it.awaited.is_empty()).then(|| now_us - it.sent_us);
            let late_us = pace.slowest_us.map_or(LATE_WITHOUT_ESTIMATE_US, |us| {
                (us * it.task.weight * LATE_FACTOR).max(LATE_MIN_US)
            });
            if waited_us.is_some_and(|us| us < late_us) {
                continue;
            }
            pace.slow = pace.slow.union(it.awaited);
            // Hedge to a slow node only after a long wait. If every node is slow, a second request just adds load.
            let is_stuck = waited_us.is_none_or(|us| us >= LATE_WITHOUT_ESTIMATE_US);
            let fast = it.unasked.iter().position(|it| !pace.slow.contains(*it));
            let Some(at) = fast.or((is_stuck && !it.unasked.is_empty()).then_some(0)) else {
                if it.unasked.is_empty() && waited_us.is_none_or(|us| us >= it.task.limit_us) {
                    given_up.push(*end);
                }
                continue;
            };
            let load = load.entry(it.unasked[at]).or_default();
            if (*load < IN_FLIGHT_MAX || waited_us.is_some())
                && let Some(node) = it.unasked.remove(at)
            {
                *load += 1;
                (it.awaited, it.sent_us) = (it.awaited.with(node), now_us);
                due.push(Attempt {
                    units: it.task.units.clone(),
                    node,
                    sent_us: now_us,
                    weight: it.task.weight,
                });
            }
        }
        for end in given_up {
            self.pending.remove(&end);
            self.has_given_up = true;
        }
        due
    }

    /// Takes an answer that covers the first `count` units of an attempt. A refusal covers none. Returns the units for
    /// which the answer counts, or `None` if the caller must discard it.
    pub fn on_answer(
        &mut self,
        pace: &mut Pace,
        attempt: &Attempt,
        count: usize,
        now_us: u64,
    ) -> Option<Range<usize>> {
        let Attempt { units, node, .. } = attempt;
        let is_valid = (1..=units.len()).contains(&count);
        let covered = is_valid.then(|| units.start..units.start + count);
        if is_valid {
            let took_us = (now_us - attempt.sent_us).div_ceil(attempt.weight);
            pace.slowest_us = pace.slowest_us.max(Some(took_us));
            pace.slow.remove(*node);
        }
        let pending = self.pending.get_mut(&units.end);
        let Some(it) = pending.filter(|it| it.task.units == *units) else {
            mark!("a second copy answers for the same pages of a scan" if is_valid, node);
            inject_bug!(PagesFoldedTwice => return covered);
            return None;
        };
        it.awaited.remove(*node);
        it.task.units.start = covered.as_ref()?.end;
        // Ask the same node first for the rest.
        let others = it.task.copies.without(*node);
        (it.unasked, it.awaited) = ([*node].into_iter().chain(others).collect(), NodeSet::EMPTY);
        if it.task.units.is_empty() {
            self.pending.remove(&units.end);
        }
        covered
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NODES: NodeSet = NodeSet::of_low_bits(0b111);
    const SECOND: u64 = 1_000_000;

    fn nodes_of(attempts: &[Attempt]) -> Vec<u16> {
        attempts.iter().map(|it| it.node.0).collect()
    }

    #[test]
    fn only_the_first_answer_for_a_unit_counts() {
        let (mut dispatch, pace) = (
            Dispatch::new([Task::new(0..4, NODES)]),
            &mut Pace::default(),
        );
        let first = dispatch.due(pace, NODES, 0).remove(0);
        assert_eq!(dispatch.due(pace, NODES, SECOND), []);
        let hedged = dispatch.due(pace, NODES, 2 * SECOND).remove(0);
        assert_eq!(dispatch.on_answer(pace, &hedged, 3, 3 * SECOND), Some(0..3));
        assert_eq!(dispatch.on_answer(pace, &first, 4, 3 * SECOND), None);
        let rest = dispatch.due(pace, NODES, 3 * SECOND).remove(0);
        assert_eq!((rest.units.clone(), rest.node), (3..4, hedged.node));
        assert_eq!(dispatch.on_answer(pace, &rest, 1, 4 * SECOND), Some(3..4));
        assert_eq!(dispatch.on_answer(pace, &rest, 1, 4 * SECOND), None);
        assert!(dispatch.is_done() && !dispatch.has_given_up());
    }

    #[test]
    fn a_task_is_given_up_once_every_copy_has_refused_or_is_gone() {
        let (mut dispatch, pace) = (
            Dispatch::new([Task::new(0..4, NODES)]),
            &mut Pace::default(),
        );
        // An answer for more units than were asked for is a refusal.
        for count in [0, 5] {
            let attempt = dispatch.due(pace, NODES, 0).remove(0);
            assert_eq!(dispatch.on_answer(pace, &attempt, count, 0), None);
        }
        assert_eq!(nodes_of(&dispatch.due(pace, NODES, 0)), [2]);
        assert!(!dispatch.has_given_up());
        assert_eq!(dispatch.due(pace, NODES.without(NodeId(2)), 0), []);
        assert!(dispatch.is_done() && dispatch.has_given_up());
    }

    #[test]
    fn a_node_gets_only_a_few_tasks_at_a_time() {
        let task = |turn| Task {
            turn,
            ..Task::new(turn..turn + 1, NODES)
        };
        let (mut dispatch, pace) = (Dispatch::new((0..100).map(task)), &mut Pace::default());
        let sent = dispatch.due(pace, NODES, 0);
        assert_eq!(nodes_of(&sent), [0, 1, 2].repeat(IN_FLIGHT_MAX));
        assert_eq!(dispatch.on_answer(pace, &sent[1], 1, 10), Some(1..2));
        assert_eq!(nodes_of(&dispatch.due(pace, NODES, 10)), [1]);
    }

    #[test]
    fn a_task_is_not_repeated_or_given_up_quickly_when_every_node_is_slow() {
        let mut dispatch = Dispatch::new([Task {
            limit_us: 30 * SECOND,
            ..Task::new(0..1, NODES)
        }]);
        let mut pace = Pace {
            slow: NodeSet::one(NodeId(1)),
            slowest_us: Some(1_000),
        };
        let mut after = |seconds| {
            let due = dispatch.due(&mut pace, NODES, seconds * SECOND);
            (nodes_of(&due), dispatch.has_given_up())
        };
        assert_eq!(after(0), (vec![0], false));
        assert_eq!(after(1), (vec![2], false));
        assert_eq!(after(2), (vec![], false));
        assert_eq!(after(3), (vec![1], false));
        assert_eq!(after(32), (vec![], false));
        assert_eq!(after(33), (vec![], true));
    }
}
