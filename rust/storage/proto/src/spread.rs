//! Manifest settings for a *spread* volume: one that has, or once had, more than six nodes.
//!
//! With six nodes, every node is in every group. Older releases assume this, and would conclude that a node
//! without a copy of some group had lost it. A spread volume is therefore marked, which raises its feature level so
//! that those releases reject it.

use std::sync::Arc;

use aurora_page::Lsn;
use aurora_redo::PgId;

use crate::answer::CopyState;
use crate::manifest::Manifest;
use crate::quorum::{NodeId, NodeSet};

/// The setting that marks a volume as spread.
const SPREAD_KEY: &str = "spread";
/// The setting that lists the ids of the draining nodes.
const DRAINING_KEY: &str = "draining";
const RECEIVING_KEY: &str = "receiving";

impl Manifest {
    /// Whether a node may be in some groups and not in others.
    pub fn is_spread(&self) -> bool {
        self.config.contains_key(SPREAD_KEY)
    }

    /// Marks the volume as spread. Store this before, or together with, the first group that omits a node.
    #[must_use]
    pub fn spread(mut self) -> Manifest {
        self.config.insert(SPREAD_KEY.into(), "yes".into());
        self
    }

    /// The draining nodes. Their copies move to other nodes in the same zone.
    pub fn draining(&self) -> NodeSet {
        self.listed(DRAINING_KEY)
    }

    /// Replaces the set of draining nodes.
    #[must_use]
    pub fn with_draining(self, nodes: NodeSet) -> Manifest {
        self.with_listed(DRAINING_KEY, nodes)
    }

    /// The storage servers that are receiving new copies. They must not delete any copy, because the writer may already
    /// count one towards a quorum before a manifest lists it.
    pub fn receiving(&self) -> NodeSet {
        self.listed(RECEIVING_KEY)
    }

    /// Replaces the set of [`Manifest::receiving`] nodes.
    #[must_use]
    pub fn with_receiving(self, nodes: NodeSet) -> Manifest {
        self.with_listed(RECEIVING_KEY, nodes)
    }

    /// Builds the initial states of a node's copies, for a new volume that branches from another at LSN `at`. Each
    /// copy's SCL is its group's last LSN, taken from `tails`.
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

    /// Stores the ids of `nodes` under `key`, or removes the setting if the set is empty.
    pub(crate) fn with_listed(mut self, key: &str, nodes: NodeSet) -> Manifest {
        let ids: Vec<String> = nodes.iter().map(|node| node.0.to_string()).collect();
        match ids.is_empty() {
            true => self.config.remove(key),
            false => self.config.insert(key.into(), ids.join(" ")),
        };
        self
    }
}
