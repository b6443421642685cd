//! Manifest edits that add, drain or remove a node, and the choice of nodes for a new group.

use aurora_proto::{Manifest, Membership, NodeId, NodeInfo, NodeSet};

use crate::placement::{PlacementError, has_spare, place_next};

/// Returns the next manifest, with the node `new` added. On a volume with log-only copies, the nodes added to a zone
/// alternate between full and log-only.
pub fn with_node(manifest: &Manifest, new: NodeInfo) -> Manifest {
    let zone = manifest.nodes.iter().filter(|info| info.az == new.az);
    let zone: NodeSet = zone.map(|info| info.id).collect();
    let (staying, mut tails) = (zone.difference(manifest.draining()), manifest.tails());
    if !tails.is_empty() && staying.intersection(tails).len() < staying.difference(tails).len() {
        tails.insert(new.id);
    }
    let nodes = manifest.nodes.iter().cloned().chain([new]).collect();
    manifest.with_nodes(nodes).spread().with_tail_nodes(tails)
}

/// Returns the next manifest, in which the node `id` drains or does not. `None` if its zone would keep too few nodes.
pub fn with_drain(manifest: &Manifest, id: NodeId, drains: bool) -> Option<Manifest> {
    let draining = match drains {
        true => manifest.draining().with(id),
        false => manifest.draining().without(id),
    };
    let next = manifest.with_nodes(manifest.nodes.clone());
    has_spare(manifest, id, draining).then(|| next.with_draining(draining))
}

/// Returns the next manifest, with the node `id` removed. The node must hold no copies. All references to its id are
/// removed too, because the id may be reused.
pub fn without_node(manifest: &Manifest, id: NodeId) -> Manifest {
    let others = manifest.nodes.iter().filter(|other| other.id != id);
    let mut next = manifest
        .with_nodes(others.cloned().collect())
        .with_tail_nodes(manifest.tails().without(id))
        .with_draining(manifest.draining().without(id));
    for past in &mut next.abandoned {
        past.complete.retain(|(node, _)| *node != id);
    }
    next
}

/// Chooses the nodes of a new protection group, avoiding the `unavailable` nodes if possible. A zone that is excluded
/// from the quorum is excluded in the new group too.
pub fn next_membership(
    manifest: &Manifest,
    unavailable: NodeSet,
) -> Result<Membership, PlacementError> {
    if !manifest.is_spread() {
        return Ok(manifest.next_membership());
    }
    let membership = place_next(manifest, unavailable)?;
    // Find the nodes to exclude by their zone. A node without copies is in no group yet, so the manifest does not
    // list it as excluded.
    let zone = |id| manifest.node(id).map(|info| &info.az);
    let excluded = manifest.excluded_nodes().first().and_then(zone);
    let out: NodeSet = membership
        .nodes()
        .iter()
        .filter(|id| zone(*id) == excluded)
        .collect();
    if out.is_empty() {
        return Ok(membership);
    }
    // If the zone cannot be excluded, keep the four-of-six quorum, which is always safe.
    Ok(membership.without_zone(out).unwrap_or(membership))
}
