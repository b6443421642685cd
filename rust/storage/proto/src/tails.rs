//! Log-only copies ("tails"): a layout with three full copies, and three that keep only recent records.
//!
//! A log-only copy takes part in every write and recovery. It never builds pages, and it trims a record once all *full*
//! copies have it. Any four of the six nodes include a full copy, and so do the three that survive the loss of a zone
//! and one more node. So every acknowledged record is on a full copy, or on log-only copies that have not trimmed
//! it [10].
//!
//! A log-only copy that skips a range must use the group's last *record* in that range as its trim point. Suppose that
//! a group has records 5 and 9, and the trim point were 7. If 9 is then truncated, the full copies end at 5, and no
//! copy can supply the range (5, 7] that the log-only copy claims.
//!
//! For the same reason, the full copies learn and persist the VDL before a log-only copy trims anything. A full copy
//! then stops tracking the back links below the VDL. If it misses a backtrack into that range, its SCL later drops only
//! to the branch point, and not to an earlier record.
//!
//! The log-only nodes are listed in a manifest setting. The layout is chosen when the cluster is created.

use aurora_page::Lsn;

use crate::codec::ManifestError;
use crate::manifest::{Abandoned, Manifest, NodeInfo};
use crate::quorum::{NodeId, NodeSet};

/// The setting that lists the ids of the log-only nodes.
const TAILS_KEY: &str = "tails";

/// The LSN up to which all full copies of a group are complete, so that a log-only copy needs no records below it.
///
/// `full` yields each full copy's SCL, or `None` if unknown. `trimmed` yields the trim points of the log-only copies.
/// These are a lower bound for every full copy, even an unreachable one.
pub fn full_copies_complete_lsn(
    full: impl Iterator<Item = Option<Lsn>>,
    trimmed: impl Iterator<Item = Lsn>,
) -> Lsn {
    let lowest_scl = full.min().flatten();
    lowest_scl.max(trimmed.max()).unwrap_or(Lsn::NONE)
}

impl Manifest {
    /// The log-only nodes. Most volumes have none.
    pub fn tails(&self) -> NodeSet {
        self.listed(TAILS_KEY)
    }

    /// The nodes that keep pages and are not excluded from the quorum. A record is trimmed only once all of them have
    /// it.
    pub fn full(&self) -> NodeSet {
        let pages = self.nodes_in_groups().difference(self.tails());
        pages.difference(self.excluded_nodes())
    }

    /// Returns the highest LSN up to which log-only copies may trim without making a backtrack impossible to undo. If a
    /// full copy lacks part of an abandoned timeline, the log-only copies must keep the records above the point where
    /// that timeline diverges from the current one. Returns the lowest such point, or `Lsn::MAX` if there is none.
    pub fn trim_limit_for_backtrack(&self) -> Lsn {
        let full = self.full();
        let is_on_all_full_copies = |past: &&Abandoned| {
            let complete: NodeSet = past.complete.iter().map(|(node, _)| *node).collect();
            full.is_subset(complete)
        };
        let incomplete = self
            .abandoned
            .iter()
            .filter(|past| !is_on_all_full_copies(past));
        let shared = incomplete.map(|past| past.history.common_prefix(&self.history));
        shared.min().unwrap_or(Lsn::MAX)
    }

    /// Makes every second node of each zone log-only. Call this on a cluster's first manifest, before storing it.
    #[must_use]
    pub fn with_tails(self) -> Manifest {
        let is_second = |(at, node): &(usize, &NodeInfo)| {
            let before = self.nodes[..*at].iter();
            before.filter(|other| other.az == node.az).count() % 2 == 1
        };
        let tails = self.nodes.iter().enumerate().filter(is_second);
        let tails = tails.map(|(_, node)| node.id).collect();
        self.with_tail_nodes(tails)
    }

    /// Replaces the set of log-only nodes. An existing node must never change its kind.
    #[must_use]
    pub fn with_tail_nodes(self, tails: NodeSet) -> Manifest {
        self.with_listed(TAILS_KEY, tails)
    }

    /// Validates the list of log-only nodes. With an unreadable list, one of them would be mistaken for a full copy.
    pub(crate) fn check_tails(&self) -> Result<(), ManifestError> {
        let Some(listed) = self.config.get(TAILS_KEY) else {
            return Ok(());
        };
        let is_node = |id: &str| id.parse().is_ok_and(|id| self.node(NodeId(id)).is_some());
        match listed.split(' ').all(is_node) {
            true => Ok(()),
            false => Err(ManifestError::Field {
                field: "tails",
                expected: "ids of nodes".into(),
                got: listed.clone(),
            }),
        }
    }
}
