//! Full and tail copies: three that keep pages, and three that keep the end of the log.
//!
//! A *tail* takes part in every write and every recovery like any other member. It gives up a record once all *full* members have it, and
//! never makes pages. Any four of six have a full one among them, and so do the three that a lost zone and one node more leave; so
//! whatever was acknowledged is at a full member, or at tails that have not given it up [10].
//!
//! A tail that passes over a stretch notes as given up the group's last *record* in it. Were it an LSN between two records, and the
//! second were cut off, full copies would end with the first and nobody could give them what the tail says that there is.
//!
//! For the same reason full copies hear of the VDL, and write that into their states, before a tail gives anything up: they forget the
//! links below it, so one that misses a backtrack to there stays complete up to the cut.
//!
//! Who is a tail belongs to the volume: it is a setting of the manifest, chosen when the cluster is made.

use aurora_page::Lsn;

use crate::codec::ManifestError;
use crate::manifest::{Abandoned, Manifest, NodeInfo};
use crate::quorum::{NodeId, NodeSet};

/// The setting that lists the ids of the tails.
const TAILS_KEY: &str = "tails";

/// Up to where every full member of a group has everything: a tail need not have that. `full` is how far each of them has, where that is
/// known. Where one is away, other tails know: what they have `given_up` it has.
pub fn shared_by_full(
    full: impl Iterator<Item = Option<Lsn>>,
    given_up: impl Iterator<Item = Lsn>,
) -> Lsn {
    let at_all = full.min().flatten();
    at_all.max(given_up.max()).unwrap_or(Lsn::NONE)
}

impl Manifest {
    /// The nodes that keep the end of the log and no pages; mostly none.
    pub fn tails(&self) -> NodeSet {
        self.listed(TAILS_KEY)
    }

    /// The members that keep pages and count: what a tail gives up, all of them have.
    pub fn full(&self) -> NodeSet {
        let pages = self.members().difference(self.tails());
        pages.difference(self.out())
    }

    /// Up to here full members that have all of the present History have all of every kept one. What a backtrack left while one of them
    /// lacked something lies above: tails keep it for the way forward.
    pub fn full_know(&self) -> Lsn {
        let full = self.full();
        let had_all = |past: &&Abandoned| {
            let complete: NodeSet = past.complete.iter().map(|(node, _)| *node).collect();
            full.is_subset(complete)
        };
        let lacked = self.abandoned.iter().filter(|past| !had_all(past));
        let shared = lacked.map(|past| past.history.common_prefix(&self.history));
        shared.min().unwrap_or(Lsn::MAX)
    }

    /// The second node of each zone is a tail. For the first manifest of a cluster, before it is written.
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

    /// These nodes are tails, and no others. A node is what it is for as long as it is there.
    #[must_use]
    pub fn with_tail_nodes(self, tails: NodeSet) -> Manifest {
        self.with_listed(TAILS_KEY, tails)
    }

    /// A list that cannot be read would make a tail pass for a full copy.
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
