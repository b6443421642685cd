//! Runs the coordinator's `Rebalancer` while the cluster is open, and reports what it has changed.
//!
//! A new node gets its share of the copies, a draining node is emptied, and the copies of a lost or hung node that cannot
//! be rebuilt in place go to others in its zone. During a long zone outage, the write quorum is three of four.

use aurora_control::QuorumChange;
use aurora_control::displaced::displaced_groups;
use aurora_control::moves::{Availability, Step};
use aurora_os::error::Result;
use aurora_proto::{Manifest, NodeId, NodeSet, VolumeState};

use crate::repair::Repair;
use crate::repair::membership::LockedCluster;

/// The nodes that a round must do without.
#[derive(Clone, Copy, Default)]
pub(crate) struct Absent {
    /// Those whose data is gone.
    pub(crate) lost: NodeSet,
    /// Those whose zone may leave the quorum.
    pub(crate) past_narrow_after: NodeSet,
    /// Those whose copies should move away.
    pub(crate) past_replace_after: NodeSet,
}

impl Repair {
    /// Runs a round of membership changes. The caller holds the maintenance lock, so the timeline cannot change.
    pub(crate) fn rebalance(&self, absent: Absent) -> Result<()> {
        if self.volume.failure().is_some() {
            return Ok(());
        }
        // The lock is held to the end, so that the volume cannot grow and the manifest cannot change.
        let meta = &mut *self.storage.meta.lock();
        if meta.manifest.state != VolumeState::Open {
            return Ok(());
        }
        let nodes = Availability {
            unresponsive: self.volume.unavailable_nodes(),
            lost: absent.lost,
            long_unresponsive: absent.past_replace_after,
            across_zones: self.storage.options.repair_across_zones,
        };
        let (mut rebalancer, repair) = (self.rebalancer.lock(), self);
        let cluster = &mut LockedCluster { repair, meta };
        let outcome = rebalancer.round(cluster, &nodes, absent.past_narrow_after);
        *self.planned_moves.lock() = rebalancer.plan().clone();
        outcome
    }

    /// Records the event of a zone that has left or rejoined the quorum.
    pub(super) fn report_zones(&self, change: &QuorumChange, manifest: &Manifest) {
        match change {
            QuorumChange::ExcludeZone { zone, .. } => {
                let detail =
                    "its copies are excluded from the quorum: writes need three of the other four";
                self.storage.note_event("zone excluded", zone, detail);
            }
            QuorumChange::ReadmitZone { nodes } => {
                let node = nodes.first().and_then(|node| manifest.node(node));
                let detail = "all copies are in the quorum: writes need four of six";
                self.storage
                    .note_event("zone included", node.map_or("", |info| &info.az), detail);
            }
        }
    }

    /// Records the events of moves that have begun or ended.
    pub(super) fn report_moves(&self, steps: &[Step], [before, after]: [&Manifest; 2]) {
        let paths = |step: &Step| {
            let mut moves = before.membership(step.pg)?.moves();
            let (from, to) = moves.find(|(from, _)| *from == step.leaves)?;
            Some((step.pg, &before.node(from)?.path, &before.node(to)?.path))
        };
        for (pg, from, to) in steps.iter().filter_map(paths) {
            let events = &self.storage.events;
            events.note_rate_limited("copy moved", from, format!("{pg} moved to {to}"));
        }
        let drained = before.nodes_in_groups().difference(after.nodes_in_groups());
        (drained.intersection(before.draining()).iter()).for_each(|id| self.report_drained(id));
        self.report_displaced([before, after].map(|it| displaced_groups(it) > 0));
    }

    /// Reports when the first copy leaves its zone and when the last one returns, because the fault tolerance changes
    /// then.
    fn report_displaced(&self, before_and_after: [bool; 2]) {
        let (what, detail) = match before_and_after {
            [false, true] => (
                "copies displaced",
                "a zone has too few nodes, so another zone holds three copies",
            ),
            [true, false] => ("copies returned", "each zone has two copies"),
            _ => return,
        };
        self.storage.note_event(what, "volume", detail);
    }

    /// Reports that a draining node has no copies left.
    pub(crate) fn report_drained(&self, id: NodeId) {
        let detail = "its copies have moved to other nodes of its zone; it can be removed";
        let (events, who) = (&self.storage.events, self.volume.path_of(id));
        events.note("node drained", &who, Some(detail.into()), None);
    }

    /// The number of copy moves that are running or planned.
    pub(crate) fn moving(&self, manifest: &Manifest) -> usize {
        self.planned_moves.lock().pending(manifest)
    }
}

#[cfg(test)]
mod tests {
    use aurora_proto::Membership;
    use aurora_redo::PgId;
    use aurora_volume::meta::layout::NodePlacement;
    use aurora_volume::node::Node;

    use super::*;
    use crate::cluster::Parts;
    use crate::{Cluster, OpenOptions};

    const GROUP: PgId = PgId(0);

    /// Empties the node's copy, as when a move to the node is aborted and restarted.
    fn begin_again(parts: &Parts, node: &Node) {
        parts.repair.drop_copy(GROUP, node.id());
        assert!(parts.volume.forget([node.id()].into_iter().collect()));
        node.add_copy(GROUP);
    }

    /// Drains the node at `path`, and runs maintenance steps until `is_done` accepts the group's membership.
    fn drain_until(parts: &Parts, path: &str, is_done: impl Fn(&Membership) -> bool) {
        let mut meta = parts.storage.meta.lock();
        let mut nodes = meta.manifest.nodes.iter();
        let id = nodes.find(|info| info.path == path).unwrap().id;
        let next = meta.manifest.with_nodes(meta.manifest.nodes.clone());
        meta.advance(next.with_draining(NodeSet::one(id))).unwrap();
        drop(meta);
        loop {
            parts.repair.rebalance(Absent::default()).unwrap();
            if is_done(parts.storage.manifest().membership(GROUP).unwrap()) {
                return;
            }
            parts.repair.catch_up_all().unwrap();
        }
    }

    /// If the state file still described the earlier copy, the node would look complete after a crash, although that
    /// copy's pages were garbage-collected. It would serve them as if they had never been written.
    #[test]
    fn a_copy_that_returns_to_a_node_is_empty_after_a_crash() {
        let cluster = Cluster::open(OpenOptions::memory()).unwrap();
        let parts = cluster.parts();
        let spare = NodePlacement {
            az: "az1".into(),
            path: "az1/spare".into(),
        };
        parts.storage.flush_all().unwrap();
        cluster.add_node(&spare).unwrap();
        let _work = parts.storage.lock_maintenance().unwrap();
        let mut nodes = parts.storage.live_nodes();
        nodes.retain(|node| node.info.az == "az1" && node.holds(GROUP));
        let node = &nodes[0];
        drain_until(parts, &node.info.path, |group| !group.holds(node.id()));
        drain_until(parts, "az1/spare", |group| group.holds(node.id()));

        let manifest = parts.storage.manifest();
        let mut restored = aurora_node::Node::new(node.id(), Some(node.store.clone()));
        restored.restore_memberships(&manifest, &[]).unwrap();
        let copy = &restored.copies[&GROUP];
        assert!(copy.scl().is_none(), "{:?}", copy.state());
    }

    /// A late acknowledgement from a dropped copy must not count for the node's new, empty copy, in quorums or for
    /// reads.
    #[test]
    fn the_late_acknowledgement_of_a_dropped_copy_counts_for_nothing() {
        let cluster = Cluster::open(OpenOptions::memory()).unwrap();
        let parts = cluster.parts();
        let (_work, node) = (
            parts.storage.lock_maintenance().unwrap(),
            parts.storage.live_nodes().swap_remove(5),
        );
        let late = node.acks()[0];
        let counts = || parts.volume.readable(GROUP, late.scl).contains(node.id());
        assert!(counts());
        begin_again(parts, &node);
        parts.volume.acknowledge_one(&node, late);
        assert!(!counts());
    }

    /// A dropped copy's repair must not resume midway for the next copy, which would then look complete without its
    /// first pages.
    #[test]
    fn the_repair_of_a_dropped_copy_ends() {
        let cluster = Cluster::open(OpenOptions::memory()).unwrap();
        let parts = cluster.parts();
        let (_work, node) = (
            parts.storage.lock_maintenance().unwrap(),
            parts.storage.live_nodes().swap_remove(5),
        );
        begin_again(parts, &node);
        parts.repair.gossip().1.unwrap();
        assert!(parts.repair.catch_ups.has(node.id()));
        begin_again(parts, &node);
        assert!(!parts.repair.catch_ups.has(node.id()));
    }
}
