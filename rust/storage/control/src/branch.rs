//! Decides how a new volume, a clone or a restored one, branches from its parent [3].

use aurora_page::{Lsn, VolumeId, inject_bug};
use aurora_proto::{ClusterId, Manifest, Membership, NewCluster, NodeId, NodeInfo, TimelineRef};
use aurora_redo::{History, PgId};

use crate::covering_sets::covers;

/// The point at which a new volume leaves its parent's timeline.
#[derive(Clone, Debug)]
pub struct BranchPoint {
    /// That timeline.
    pub history: History,
    /// The last commit that the new volume has.
    pub at: Lsn,
    /// For each group, the LSN of its last record in the new volume. A higher LSN is also valid if the group has no
    /// record in between.
    pub tails: Vec<Lsn>,
    /// The highest GC horizon of the parent and of the nodes that supply the files. A node's can be the higher one if
    /// the parent is itself a clone of an older point in time.
    pub floor: Lsn,
}

/// An open volume that is being cloned. `N` is a storage node.
pub struct Parent<'a, N> {
    /// Its manifest.
    pub manifest: &'a Manifest,
    /// The LSN of a group's last record.
    pub tail: &'a dyn Fn(PgId) -> Lsn,
    /// The nodes that answer, each with its incarnation.
    pub available: &'a [(NodeId, u64)],
    /// The nodes whose pages a clone can share.
    pub full: &'a [N],
    /// The id and the GC horizon of a node.
    pub id_and_floor: fn(&N) -> (NodeId, Lsn),
    /// The SCL of a node's copy of a group, if it has one.
    pub scl: fn(&N, PgId) -> Option<Lsn>,
}

impl<N: Clone> Parent<'_, N> {
    /// The point for a clone at `at`, and the alternative sets of nodes to clone from. The nodes of each set together
    /// hold all records up to `at`. `None` if there is no such set.
    pub fn branch_point(&self, on: &TimelineRef, at: Lsn) -> Option<(BranchPoint, Vec<Vec<N>>)> {
        let manifest = self.manifest;
        let groups = || (0..manifest.pgs.len() as u32).map(PgId);
        let mut point = BranchPoint::of_files(manifest, manifest.timeline(on).clone(), at);
        let mut holders = None;
        match on {
            // The SCLs and the writer's tails say nothing about an abandoned timeline.
            TimelineRef::Abandoned(past) => {
                holders = Some(manifest.holders_of(&manifest.abandoned[*past], self.available)?);
            }
            _ => point.tails = groups().map(|pg| (self.tail)(pg).min(at)).collect(),
        }
        let has = |node: &N, pg: PgId| match (holders, (self.scl)(node, pg)) {
            (Some(holders), scl) => holders.contains((self.id_and_floor)(node).0) && scl.is_some(),
            (None, scl) => scl.unwrap_or(Lsn::NONE) >= point.tails[pg.0 as usize],
        };
        let groups_of = |node| groups().map(|pg| has(node, pg)).collect();
        let sets = covers(&Vec::from_iter(self.full.iter().map(groups_of)));
        let nodes_of = |set: &Vec<usize>| set.iter().map(|it| self.full[*it].clone()).collect();
        let sets: Vec<Vec<N>> = sets.iter().map(nodes_of).collect();
        let floors = sets.iter().flatten().map(|it| (self.id_and_floor)(it).1);
        point.floor = point.floor.max(floors.max()?);
        Some((point, sets))
    }
}

impl BranchPoint {
    /// The point for files that hold all of `history` up to `at`.
    pub fn of_files(parent: &Manifest, history: History, at: Lsn) -> BranchPoint {
        BranchPoint {
            history,
            at,
            tails: vec![at; parent.pgs.len()],
            floor: parent.collection_floor,
        }
    }

    /// The new volume's first manifest, in the parent's region and without settings. Every node is in every group.
    pub fn manifest(
        &self,
        parent: &Manifest,
        (cluster, origin): (ClusterId, VolumeId),
        nodes: Vec<NodeInfo>,
    ) -> Manifest {
        let floor = self.floor;
        inject_bug!(BranchBelowGcHorizon => let floor = Lsn::NONE);
        Manifest {
            // Start above the parent's epoch, because the inherited blobs must have earlier epochs than the new volume.
            epoch: parent.epoch + 1,
            // New LSNs start above the GC horizon, or reads of the new volume's own commits would be below it.
            history: (self.history).branch_past(self.at, floor, origin, parent.window),
            pgs: vec![Membership::new(1, nodes.iter().map(|node| node.id)); parent.pgs.len()],
            collection_floor: parent.collection_floor.min(self.at),
            ..Manifest::create(NewCluster {
                cluster,
                origin,
                region: parent.region.clone(),
                page_bytes: parent.page_bytes,
                segment_pages: parent.segment_pages,
                window: parent.window,
                nodes,
                config: Default::default(),
                created_us: parent.created_us,
            })
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::manifest_of;

    /// A clone or restore of a snapshot that is below the GC horizon by more than the LSN allocation limit must still
    /// assign LSNs above the horizon, or nothing could be read.
    #[test]
    fn a_branch_starts_above_the_gc_horizon() {
        let mut parent = manifest_of(Vec::new());
        let (history, origin) = (parent.history.clip(Lsn(25)), VolumeId(9));
        let mut branch_with = |floor| {
            parent.collection_floor = Lsn(floor);
            let point = BranchPoint::of_files(&parent, history.clone(), Lsn(25));
            (point.manifest(&parent, (ClusterId(2), origin), Vec::new())).history
        };
        let far = branch_with(500);
        assert!(far.next_after(Lsn(25)) > Some(Lsn(500)), "{far}");
        assert_eq!(branch_with(20), history.branch(Lsn(25), origin, 100));
    }
}
