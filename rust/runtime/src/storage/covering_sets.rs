//! Sets of nodes that together hold every group: the sources of backups and clones.

use std::sync::Arc;

use aurora_redo::PgId;

use crate::node::Node;
use crate::storage::Storage;

/// One node of six, some of more.
pub(crate) type Cover = Vec<Arc<Node>>;

impl Storage {
    /// Sets of these nodes that each have all groups together, of which `has` says who has them. Those that come first are in the first one, and none is in
    /// two of them.
    pub(crate) fn covers(
        &self,
        nodes: &[Arc<Node>],
        groups: usize,
        has: impl Fn(&Arc<Node>, PgId) -> bool,
    ) -> Vec<Cover> {
        let groups_of = |node| (0..groups as u32).map(|pg| has(node, PgId(pg))).collect();
        let held: Vec<Vec<bool>> = nodes.iter().map(groups_of).collect();
        let sets = aurora_control::covers(&held).into_iter();
        sets.map(|set| set.iter().map(|at| nodes[*at].clone()).collect())
            .collect()
    }
}
