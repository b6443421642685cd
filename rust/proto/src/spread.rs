//! Groups on different nodes: a volume with more than six of them, or one that has had more.
//!
//! With six nodes each is a member of every group, and versions before this one take that for granted: to those, a node without a copy of a
//! group would have lost it. So such a volume says what it is, and its manifest has a format that they refuse.

use std::sync::Arc;

use aurora_page::Lsn;
use aurora_redo::PgId;

use crate::answer::CopyState;
use crate::manifest::Manifest;
use crate::quorum::{NodeId, NodeSet};

/// The setting that says so.
const SPREAD_KEY: &str = "spread";
/// The setting that lists the ids of the nodes that are to go.
const DRAINING_KEY: &str = "draining";
const RECEIVING_KEY: &str = "receiving";

impl Manifest {
    /// Whether a node may be a member of some groups and not of others.
    pub fn is_spread(&self) -> bool {
        self.config.contains_key(SPREAD_KEY)
    }

    /// From now on a node may be a member of some groups and not of others. To be written before, or with, the first such group.
    #[must_use]
    pub fn spread(mut self) -> Manifest {
        self.config.insert(SPREAD_KEY.into(), "yes".into());
        self
    }

    /// The nodes that are to go: what they have goes to others of their zones.
    pub fn draining(&self) -> NodeSet {
        self.listed(DRAINING_KEY)
    }

    /// These nodes are to go, and no others.
    #[must_use]
    pub fn with_draining(self, nodes: NodeSet) -> Manifest {
        self.with_listed(DRAINING_KEY, nodes)
    }

    /// The storage servers that drop no copy, because the writer may count one that no manifest names yet.
    pub fn receiving(&self) -> NodeSet {
        self.listed(RECEIVING_KEY)
    }

    /// Sets those nodes.
    #[must_use]
    pub fn with_receiving(self, nodes: NodeSet) -> Manifest {
        self.with_listed(RECEIVING_KEY, nodes)
    }

    /// The states of a node's copies in a volume that begins as a branch at `at`. Each copy is complete up to its group's tail.
    pub fn branch_states(&self, node: NodeId, at: Lsn, tails: &[Lsn]) -> Vec<CopyState> {
        let history = Arc::new(self.history.clone());
        let state = |(pg, scl): (u32, &Lsn)| CopyState {
            pg: PgId(pg),
            node,
            epoch: self.epoch,
            installed: self.epoch,
            history: history.clone(),
            scl: *scl,
            vdl_hint: at,
        };
        (0..).zip(tails).map(state).collect()
    }
    /// The nodes whose ids a setting lists.
    pub(crate) fn listed(&self, key: &str) -> NodeSet {
        let listed = self.config.get(key);
        let ids = listed.into_iter().flat_map(|ids| ids.split(' '));
        ids.filter_map(|id| id.parse().ok()).map(NodeId).collect()
    }

    /// A setting that lists these nodes; without any there is none.
    pub(crate) fn with_listed(mut self, key: &str, nodes: NodeSet) -> Manifest {
        let ids: Vec<String> = nodes.iter().map(|node| node.0.to_string()).collect();
        match ids.is_empty() {
            true => self.config.remove(key),
            false => self.config.insert(key.into(), ids.join(" ")),
        };
        self
    }
}
