//! Questions about the whole volume, which several nodes must answer.

use std::collections::BTreeSet;
use std::sync::Arc;

use aurora_node::{CommitPoint, CommitQuery, FoundCommit, ToNode};
use aurora_page::{Lsn, inject_bug};
use aurora_proto::{NodeId, NodeSet, Writer};
use aurora_redo::{History, PgId};

use crate::reads::read_point;

/// Confirms that no other writer had acknowledged a commit when the check began [18]. That writer would have fenced a
/// write quorum, so it is enough to hear from nodes without which there is none.
#[derive(Debug, Default)]
pub struct EpochCheck {
    confirmed: NodeSet,
}

impl EpochCheck {
    /// Whether a node should be sent a [`ToNode::Confirm`].
    pub fn awaits(&self, node: NodeId) -> bool {
        !self.confirmed.contains(node)
    }

    /// Takes the epoch that a node has promised. Returns whether the check has succeeded.
    pub fn on_promised(&mut self, writer: &Writer, node: NodeId, epoch: u64) -> bool {
        // A later epoch does not fail the check: a backtrack of this writer raises the epoch too.
        if epoch <= writer.epoch() {
            self.confirmed.insert(node);
            inject_bug!(EpochConfirmedByOne => return true);
        }
        writer.is_blocked_without(self.confirmed)
    }
}

/// Looks up a commit. A commit ends in one group, so a complete copy of every group must answer.
#[derive(Debug)]
pub struct CommitSearch {
    query: CommitQuery,
    history: Arc<History>,
    /// The VDL when the search began.
    vdl: Lsn,
    /// The groups that no answer covers yet.
    open: BTreeSet<PgId>,
    best: Option<CommitPoint>,
}

impl CommitSearch {
    /// A search among the commits of a timeline that are durable now.
    pub fn new(query: CommitQuery, history: Arc<History>, writer: &Writer) -> CommitSearch {
        CommitSearch {
            query,
            history,
            vdl: writer.vdl(),
            open: (0..writer.pgs() as u32).map(PgId).collect(),
            best: None,
        }
    }

    /// The request for what is unanswered, and the nodes that can answer a part of it.
    pub fn request(&self, writer: &Writer, read: u64) -> (ToNode, NodeSet) {
        let (mut needs, mut nodes) = (Vec::with_capacity(self.open.len()), NodeSet::EMPTY);
        for pg in &self.open {
            let (point, copies) = read_point(writer, *pg, self.vdl);
            needs.push((*pg, point.need));
            nodes = nodes.union(copies);
        }
        let request = ToNode::FindCommit {
            read,
            query: self.query,
            history: Arc::clone(&self.history),
            epoch: writer.epoch(),
            needs,
        };
        (request, nodes)
    }

    /// Takes a node's answer.
    pub fn on_found(&mut self, writer: &Writer, node: NodeId, found: &FoundCommit) {
        self.best = self.query.best(self.best.into_iter().chain(found.commit));
        // Every node is complete for a group that has no record on the present timeline. It may have some on another.
        let is_member = |pg: &&PgId| writer.membership(**pg).is_some_and(|it| it.holds(node));
        for pg in found.complete.iter().filter(is_member) {
            self.open.remove(pg);
        }
        inject_bug!(AnyNodeKnowsTheCommit => self.open.clear());
    }

    /// Whether every group is covered.
    pub fn is_done(&self) -> bool {
        self.open.is_empty()
    }

    /// The best commit so far.
    pub fn best(&self) -> Option<CommitPoint> {
        self.best
    }
}
