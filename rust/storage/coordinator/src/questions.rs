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
        writer.blocks_successors(self.confirmed)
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
        let is_in_group = |pg: &&PgId| writer.membership(**pg).is_some_and(|it| it.holds(node));
        for pg in found.complete.iter().filter(is_in_group) {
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

#[cfg(test)]
mod tests {
    use aurora_page::VolumeId;
    use aurora_proto::{ClusterId, Manifest, Membership, NewCluster, NodeInfo, WriterStart};

    use super::*;

    /// The writer of one empty group, which is on the first six of seven nodes.
    fn writer() -> Writer {
        let node = |id| NodeInfo {
            id: NodeId(id),
            az: format!("az{}", id % 3),
            path: format!("n{id}"),
            device: 1,
            incarnation: 1,
        };
        let mut manifest = Manifest::create(NewCluster {
            cluster: ClusterId(1),
            origin: VolumeId(1),
            region: "local".into(),
            page_bytes: 32 << 10,
            segment_pages: 64,
            window: 100,
            nodes: (0..7).map(node).collect(),
            config: Default::default(),
            created_us: 0,
        });
        manifest.pgs = vec![Membership::new(1, (0..6).map(NodeId))];
        Writer::new(WriterStart::of_branch(
            &manifest,
            Lsn::NONE,
            &[Lsn::NONE],
            u64::MAX,
        ))
    }

    /// The manifest that excludes a zone may have been written. A successor then needs only three of the other four.
    #[test]
    fn an_epoch_check_allows_for_a_change_of_membership_in_doubt() {
        let (mut writer, mut check) = (writer(), EpochCheck::default());
        let zone = [4, 5].map(NodeId).into_iter().collect();
        let narrow = writer
            .membership(PgId(0))
            .unwrap()
            .without_zone(zone)
            .unwrap();
        writer.prepare(PgId(0), narrow);
        let confirmed =
            [5, 4, 3, 2].map(|id| check.on_promised(&writer, NodeId(id), writer.epoch()));
        assert_eq!(confirmed, [false, false, false, true]);
    }

    /// Every node is complete for a group without a record on the present timeline. A node that has no copy of the group
    /// ended the search, and a commit on an abandoned timeline was missed.
    #[test]
    fn only_its_own_node_answers_for_a_group() {
        let writer = writer();
        let mut search = CommitSearch::new(CommitQuery::Oldest, Arc::default(), &writer);
        let found = FoundCommit {
            commit: None,
            complete: vec![PgId(0)],
        };
        search.on_found(&writer, NodeId(6), &found);
        assert!(!search.is_done());
        search.on_found(&writer, NodeId(5), &found);
        assert!(search.is_done());
    }
}
