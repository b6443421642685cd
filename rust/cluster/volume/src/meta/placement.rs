//! Chooses the nodes of a protection group: all six nodes, or those that `control::placement` picks.

use aurora_control::nodes::next_membership;
use aurora_control::{Placement, PlacementError};
use aurora_os::error::Error;
use aurora_proto::{Manifest, Membership, NodeId, NodeSet};
use aurora_redo::PgId;

/// With this many nodes, every node holds a copy of every group.
pub const COPIES_PER_GROUP: usize = 6;

/// Assigns the nodes of `groups` protection groups in a new volume's manifest.
pub fn placed(mut manifest: Manifest, groups: usize) -> Result<Manifest, Error> {
    if manifest.nodes.len() <= COPIES_PER_GROUP {
        let membership = manifest.pgs[0].clone();
        manifest.pgs.resize(groups, membership);
        return Ok(manifest);
    }
    manifest.pgs.clear();
    let mut placement = Placement::of_volume(&manifest, NodeSet::EMPTY).map_err(placement_error)?;
    let pgs = (0..groups as u32).map(|pg| placement.place(PgId(pg)));
    manifest.pgs = pgs.collect::<Result<_, _>>().map_err(placement_error)?;
    Ok(manifest.spread())
}

/// Chooses the nodes of the volume's next protection group, avoiding the `unavailable` nodes where possible.
pub(crate) fn of_next(manifest: &Manifest, unavailable: NodeSet) -> Result<Membership, Error> {
    next_membership(manifest, unavailable).map_err(placement_error)
}

/// The groups of which a node holds a copy.
pub(crate) fn groups_of(manifest: &Manifest, node: NodeId) -> impl Iterator<Item = PgId> + '_ {
    let groups = (0..).map(PgId).zip(&manifest.pgs);
    let held = groups.filter(move |(_, membership)| membership.holds(node));
    held.map(|(pg, _)| pg)
}

fn placement_error(error: PlacementError) -> Error {
    Error::InvalidOption {
        option: "nodes",
        expected: "at least two nodes in each of 3 zones".into(),
        got: error.to_string(),
    }
}
