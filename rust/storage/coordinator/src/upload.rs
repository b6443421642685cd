//! Stores a blob on a write quorum of its group. The other copies get it from their peers if they miss it.

use std::collections::BTreeMap;
use std::sync::Arc;

use aurora_node::{Blob, ToNode};
use aurora_page::inject_bug;
use aurora_proto::{NodeId, NodeSet, Writer};

use crate::roster::Roster;

/// A blob on its way. No record may refer to it before [`Upload::lacking`] returns `None`.
#[derive(Debug)]
pub struct Upload {
    /// The blob.
    pub blob: Arc<Blob>,
    /// The nodes that have stored it, each with the incarnation that said so.
    stored: BTreeMap<NodeId, u64>,
}

impl Upload {
    /// An upload that no node has answered.
    pub fn new(blob: Arc<Blob>) -> Upload {
        let stored = BTreeMap::new();
        Upload { blob, stored }
    }

    /// The request, from the writer of this epoch.
    pub fn request(&self, epoch: u64) -> ToNode {
        let blob = Arc::clone(&self.blob);
        ToNode::PutBlob { blob, epoch }
    }

    /// Takes a node's answer.
    pub fn on_stored(&mut self, node: NodeId, incarnation: u64) {
        let known = self.stored.entry(node).or_default();
        *known = incarnation.max(*known);
    }

    /// The nodes that may lack the blob, or `None` once a write quorum has it. A node that was rebuilt since its
    /// answer has lost it [20].
    pub fn lacking(&self, roster: &Roster, writer: &Writer) -> Option<NodeSet> {
        let stored = self.stored.iter();
        let stored = stored.filter(|(node, incarnation)| roster.is_in_group(**node, **incarnation));
        let stored: NodeSet = stored.map(|(node, _)| *node).collect();
        inject_bug!(ReferenceBeforeQuorum => if !stored.is_empty() { return None });
        match writer.membership(self.blob.pg) {
            Some(membership) if membership.write_quorum().satisfied(stored) => None,
            membership => {
                Some(membership.map_or(NodeSet::EMPTY, |it| it.nodes().difference(stored)))
            }
        }
    }
}
