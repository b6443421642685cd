//! The writer's state for one protection group: each node's SCL, and the LSN that a write quorum has reached (PGCL).

use std::collections::VecDeque;
use std::sync::Arc;

use aurora_page::{Lsn, inject_bug};
use aurora_redo::{PgBatch, Record};
use smallvec::SmallVec;

use crate::membership::Membership;
use crate::quorum::{NodeId, NodeSet, Quorum};

#[derive(Debug)]
pub(crate) struct Pg {
    pub(crate) membership: Membership,
    /// The target of a membership change in progress. Until the change ends, a record needs a write quorum of both this
    /// membership and the current one.
    next: Option<Membership>,
    /// The write quorum. `None` in the usual case, where any `k` of the nodes in `scls` suffice.
    pub(crate) joint: Option<Quorum>,
    pub(crate) k: usize,
    pub(crate) scls: SmallVec<[(NodeId, Lsn); 8]>,
    pub(crate) tail: Lsn,
    pub(crate) pgcl: Lsn,
    pub(crate) pending: Vec<Record>,
    /// Sent batches above the PGCL, kept for retransmission.
    pub(crate) sent: VecDeque<Arc<PgBatch>>,
    pub(crate) blocked: bool,
}

impl Pg {
    pub(crate) fn new(membership: Membership, tail: Lsn) -> Pg {
        let mut pg = Pg {
            membership: Membership::new(0, []),
            next: None,
            joint: None,
            k: 0,
            scls: SmallVec::new(),
            tail,
            pgcl: tail,
            pending: Vec::new(),
            sent: VecDeque::new(),
            blocked: false,
        };
        pg.set_memberships(membership);
        inject_bug!(InstallAssumed => pg.scls.iter_mut().for_each(|(_, scl)| *scl = tail));
        pg
    }

    pub(crate) fn set_memberships(&mut self, membership: Membership) {
        self.next = None;
        self.membership = membership;
        self.recompute_quorum();
    }

    /// Requires a write quorum of `next` in addition to that of the current membership.
    pub(crate) fn prepare(&mut self, next: Membership) {
        self.next = Some(next);
        self.recompute_quorum();
    }

    fn recompute_quorum(&mut self) {
        let known = std::mem::take(&mut self.scls);
        let scl = |node| {
            known
                .iter()
                .find(|(n, _)| *n == node)
                .map_or(Lsn::NONE, |(_, scl)| *scl)
        };
        let nodes = self.nodes().iter();
        self.scls = nodes.map(|node| (node, scl(node))).collect();
        let is_plain = self.next.is_none() && self.membership.is_plain();
        self.joint = (!is_plain).then(|| self.write_quorum());
        self.k = usize::from(self.membership.write_k());
        inject_bug!(QuorumOfThree => self.k = 3);
    }

    /// The recipients of batches: the nodes of the current and the prepared membership.
    pub(crate) fn nodes(&self) -> NodeSet {
        let next = self.next.as_ref().map(Membership::nodes);
        self.membership.nodes().union(next.unwrap_or_default())
    }

    /// The prepared next membership.
    pub(crate) fn next(&self) -> Option<&Membership> {
        self.next.as_ref()
    }

    /// The quorum that must have a record before it is durable.
    pub(crate) fn write_quorum(&self) -> Quorum {
        match &self.next {
            None => self.membership.write_quorum(),
            Some(next) => Quorum::All(vec![self.membership.write_quorum(), next.write_quorum()]),
        }
    }

    /// The highest LSN that a write quorum has acknowledged.
    pub(crate) fn reached(&self) -> Lsn {
        self.reached_without(NodeSet::EMPTY)
    }

    /// Like [`Pg::reached`], ignoring the acknowledgements of `nodes`.
    pub(crate) fn reached_without(&self, nodes: NodeSet) -> Lsn {
        let counted = || self.scls.iter().filter(|(node, _)| !nodes.contains(*node));
        if let Some(quorum) = &self.joint {
            let at = |node| {
                counted()
                    .find(|(n, _)| *n == node)
                    .map_or(Lsn::NONE, |(_, scl)| *scl)
            };
            return quorum.reached(&at);
        }
        // Find the k-th highest SCL. There are few nodes, so a quadratic search is fine.
        let reached_by = |lsn| counted().filter(|(_, scl)| *scl >= lsn).count();
        let candidates = counted().map(|(_, scl)| *scl);
        candidates
            .filter(|&lsn| reached_by(lsn) >= self.k)
            .max()
            .unwrap_or(Lsn::NONE)
    }
}
