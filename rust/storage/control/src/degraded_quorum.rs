//! Chooses the write quorum: four of six, or three of four during a long zone outage.
//!
//! | State | Write quorum | With one zone down, writes survive | Read quorum |
//! |---|---|---|---|
//! | all zones count | 4 of 6 | no further failure | 3 of 6 |
//! | that zone is excluded | 3 of 4 | the loss of one more node | 2 of 4 |
//!
//! Each switch is a membership change. One compare-and-swap applies it to all groups, in the order that
//! `aurora_proto::membership` describes.

use aurora_proto::{Manifest, NodeId, NodeSet};
use aurora_redo::PgId;

use crate::displaced::displaced_groups;

/// A change to the set of zones that count towards the quorum.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum QuorumChange {
    /// Exclude all of a zone's nodes.
    ExcludeZone {
        /// The zone.
        zone: String,
        /// Its nodes.
        nodes: NodeSet,
    },
    /// Readmit the excluded nodes.
    ReadmitZone {
        /// The excluded nodes.
        nodes: NodeSet,
    },
}

/// Excludes a zone whose nodes have all been unreachable for long, or readmits one that is back and caught up.
/// `complete(group, node)` says whether a copy has every durable record. Returns `None` while any copy is moving.
pub fn next_quorum_change(
    manifest: &Manifest,
    long_unreachable: NodeSet,
    complete: impl Fn(PgId, NodeId) -> bool,
) -> Option<QuorumChange> {
    if !manifest.pgs.iter().all(|pg| pg.settled()) {
        return None;
    }
    let out = manifest.excluded_nodes();
    if !out.is_empty() {
        let groups = (0..manifest.pgs.len() as u32).map(PgId);
        let is_caught_up = groups.zip(&manifest.pgs).all(|(pg, membership)| {
            membership
                .excluded_nodes()
                .iter()
                .all(|node| complete(pg, node))
        });
        let can_readmit = long_unreachable.intersection(out).is_empty() && is_caught_up;
        return can_readmit.then_some(QuorumChange::ReadmitZone { nodes: out });
    }
    let membership = manifest.nodes_in_groups();
    let zones = manifest.nodes.iter().map(|node| &node.az);
    let of_zone = |az: &String| -> NodeSet {
        let nodes = manifest.nodes.iter().filter(|node| node.az == *az);
        nodes
            .map(|node| node.id)
            .collect::<NodeSet>()
            .intersection(membership)
    };
    let mut down_zones = zones.filter(|az| {
        let nodes = of_zone(az);
        !nodes.is_empty() && nodes.is_subset(long_unreachable)
    });
    let zone = down_zones.next()?;
    let nodes = of_zone(zone);
    // Exclude a zone only if no other zone is down. With two zones down, no choice of quorum allows writes.
    let is_only_zone_down = down_zones.all(|other| other == zone);
    // Exclude no zone while a group has three copies in one zone, because that zone alone could then form a
    // three-of-four quorum.
    let possible = is_only_zone_down
        && displaced_groups(manifest) == 0
        && manifest.without_zone(nodes).is_ok();
    possible.then(|| QuorumChange::ExcludeZone {
        zone: zone.clone(),
        nodes,
    })
}

#[cfg(test)]
mod tests {

    use aurora_proto::NodeInfo;

    use super::*;
    use crate::testing::manifest_of;

    fn manifest() -> Manifest {
        let node = |id: u16| NodeInfo {
            id: NodeId(id),
            az: format!("az{}", id / 2 + 1),
            path: format!("az{}/node{}", id / 2 + 1, id + 1),
            device: 1,
            incarnation: 1,
        };
        let mut manifest = manifest_of((0..6).map(node).collect());
        manifest.pgs.push(manifest.next_membership());
        manifest
    }

    fn nodes(ids: &[u16]) -> NodeSet {
        ids.iter().map(|&id| NodeId(id)).collect()
    }

    #[test]
    fn an_unreachable_zone_is_excluded_until_it_has_caught_up() {
        let all = manifest();
        let decide = |m: &Manifest, down: &[u16], complete: bool| {
            next_quorum_change(m, nodes(down), |pg, node| {
                complete || (pg, node) != (PgId(1), NodeId(5))
            })
        };
        for down in [&[][..], &[4], &[3, 4], &[2, 3, 4, 5]] {
            assert_eq!(decide(&all, down, true), None, "{down:?}");
        }
        let narrow = |zone: &str, ids: &[u16]| {
            Some(QuorumChange::ExcludeZone {
                zone: zone.into(),
                nodes: nodes(ids),
            })
        };
        assert_eq!(decide(&all, &[4, 5], true), narrow("az3", &[4, 5]));
        assert_eq!(decide(&all, &[0, 4, 5], true), narrow("az3", &[4, 5]));
        let out = all.without_zone(nodes(&[4, 5])).unwrap();
        assert_eq!(decide(&out, &[4, 5], true), None, "it is away");
        assert_eq!(decide(&out, &[4], true), None, "half of it is");
        assert_eq!(decide(&out, &[], false), None, "it lacks something");
        let widen = Some(QuorumChange::ReadmitZone {
            nodes: nodes(&[4, 5]),
        });
        assert_eq!(decide(&out, &[], true), widen);
        let mut moving = all.clone();
        moving.pgs[0] = all.pgs[0].begin_replace(NodeId(0), NodeId(6)).unwrap();
        assert_eq!(decide(&moving, &[4, 5], true), None, "one thing at a time");
    }
}
