//! Hedged requests: decides when a query task is late at a storage server, and which copy gets it next.

use std::time::Duration;

use aurora_proto::{NodeId, NodeSet};

/// A task is late after this multiple of its expected duration.
const LATE_FACTOR: u32 = 3;
const LATE_MIN: Duration = Duration::from_millis(50);
/// A task without an expected duration is late after this long.
const LATE_WITHOUT_ESTIMATE: Duration = Duration::from_secs(2);
/// A task fails if the last available copy has not answered for this long.
const TASK_LIMIT: Duration = Duration::from_secs(30);

pub(super) enum NextCopy {
    /// Send the task to the copy at this index in the list of copies not yet tried.
    At(usize),
    Wait,
    NoneLeft,
}

/// Returns the time after which a task is late.
pub(super) fn late_after(expected: Option<Duration>) -> Duration {
    expected.map_or(LATE_WITHOUT_ESTIMATE, |it| (it * LATE_FACTOR).max(LATE_MIN))
}

/// Chooses the copy that gets a task next, preferring nodes that are not `slow`. `waited` is the age of the task's
/// outstanding request, or `None` if it has none.
pub(super) fn next_copy(
    mut unasked: impl ExactSizeIterator<Item = NodeId>,
    slow: NodeSet,
    waited: Option<Duration>,
    expected: Option<Duration>,
) -> NextCopy {
    let has_any = unasked.len() > 0;
    // Hedge to a slow node only after a long wait. If every node is slow, a second request just adds load.
    let is_stuck = waited.is_none_or(|it| it >= late_after(expected).max(LATE_WITHOUT_ESTIMATE));
    match unasked.position(|node| !slow.contains(node)) {
        Some(at) => NextCopy::At(at),
        None if has_any && is_stuck => NextCopy::At(0),
        None if waited.is_some_and(|it| has_any || it < TASK_LIMIT) => NextCopy::Wait,
        None => NextCopy::NoneLeft,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_task_is_not_repeated_or_given_up_quickly_when_every_node_is_slow() {
        let (slow, expected) = (NodeSet::one(NodeId(1)), Some(Duration::from_millis(1)));
        let after = |unasked: &[u16], seconds| {
            let nodes = unasked.iter().map(|id| NodeId(*id));
            next_copy(nodes, slow, Some(Duration::from_secs(seconds)), expected)
        };
        assert!(matches!(after(&[1, 2], 1), NextCopy::At(1)));
        assert!(matches!(after(&[1], 1), NextCopy::Wait));
        assert!(matches!(after(&[1], 2), NextCopy::At(0)));
        assert!(matches!(after(&[], 29), NextCopy::Wait));
        assert!(matches!(after(&[], 30), NextCopy::NoneLeft));
    }
}
