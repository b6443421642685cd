//! Moves copies between nodes while the cluster is open. A new node gets its share, a draining node is
//! emptied, and the copies of a lost or hung node that cannot be rebuilt in place go to others in its zone.
//!
//! ```text
//!   begin      the newcomer has an empty copy, and the quorums of both memberships are needed; what is durable has met both; CAS [4]
//!   fill       pages from several peers, each compared with another peer's, as for a node that was made anew
//!   complete   it has everything: the same way to the membership without the other one, whose copy goes
//!   revert     it was lost before that: the same way back
//! ```
//! `control::moves` says what moves. Commits go on all the while: four of the five others are a quorum of either membership [14].

use aurora_control::displaced::displaced_groups;
use aurora_control::moves::{Mover, Presence, Step};
use aurora_proto::{Manifest, Membership, NodeId, NodeSet, VolumeState};
use aurora_redo::PgId;
use parking_lot::Mutex;

use crate::error::Error;
use crate::meta::manifest_store::Meta;
use crate::repair::Repair;

/// After so many looks a change that has not met its quorums is given up. Another one may.
const LOOKS_MAX: u32 = 100;

type Absent<'a> = &'a dyn Fn() -> (NodeSet, NodeSet);

/// What is to move, and the changes of members that wait for their quorums.
#[derive(Default)]
pub(crate) struct Rebalancer(Mutex<State>);

#[derive(Default)]
struct State {
    steps: Vec<Step>,
    looks: u32,
    /// Whether a manifest with the steps was written is not known: both quorums are needed until one is.
    in_doubt: bool,
    /// In a distributed cluster: the version of the manifest that the newcomers must have, and whether they count.
    admission: (u64, bool),
    mover: Mover,
}

impl Repair {
    /// Takes the next steps. The caller does the background's work, so no branch begins meanwhile.
    pub(crate) fn rebalance(&self) -> Result<(), Error> {
        self.rebalance_around(&|| {
            (
                self.volume.gone(),
                self.away_for(self.storage.options.replace_after),
            )
        })
    }

    /// The same, where `absent` gives the nodes that are lost, and those whose copies should go to others.
    pub(crate) fn rebalance_around(&self, absent: Absent<'_>) -> Result<(), Error> {
        if self.volume.failure().is_some() {
            return Ok(());
        }
        // Held to the end: the volume does not grow, and nobody else changes the manifest.
        let mut meta = self.storage.meta.lock();
        let manifest = &meta.manifest;
        if manifest.state != VolumeState::Open || !manifest.is_spread() {
            return Ok(());
        }
        self.fill_newcomers(manifest);
        let mut state = self.rebalancer.0.lock();
        let state = &mut *state;
        self.plan_steps(manifest, state, absent)?;
        if state.steps.is_empty() {
            return Ok(());
        }
        let is_admitted = self.admit_newcomers(&mut meta, state)?;
        let manifest = &meta.manifest;
        let pairs = |step: &Step| (step.pg, step.next.clone());
        let members: Vec<(PgId, Membership)> = state.steps.iter().map(pairs).collect();
        if !is_admitted || !self.volume.prepare_members(&members) {
            state.looks += 1;
            if state.looks > LOOKS_MAX && !state.in_doubt {
                self.abort_steps(manifest, std::mem::take(&mut state.steps));
            }
            return Ok(());
        }
        let next = manifest.with_members(&members);
        let next = next.map_err(Error::corrupt)?.with_receiving(NodeSet::EMPTY);
        let holds = |manifest: &Manifest, id| manifest.pgs.iter().any(|pg| pg.holds(id));
        let draining = manifest.draining().iter();
        let drained: Vec<NodeId> = draining
            .filter(|id| holds(manifest, *id) && !holds(&next, *id))
            .collect();
        let displaced = [manifest, &next].map(|manifest| displaced_groups(manifest) > 0);
        let ends = state.steps.iter().filter(|step| !step.is_begin);
        let moved = |step: &Step| {
            let mut moves = manifest.membership(step.pg)?.moves();
            let (from, to) = moves.find(|(from, _)| *from == step.leaves)?;
            Some((
                step.pg,
                manifest.node(from)?.path.clone(),
                manifest.node(to)?.path.clone(),
            ))
        };
        let moved: Vec<_> = ends.filter_map(moved).collect();
        state.in_doubt = true;
        let begin = state.steps.iter().filter(|step| step.is_begin);
        let newcomers = begin.map(|step| step.leaves);
        meta.advance(newcomers.fold(next, Manifest::with_newcomer))?;
        self.volume.set_members(&members);
        for step in state.steps.drain(..).filter(|step| !step.is_begin) {
            self.drop_copy(step.pg, step.leaves);
        }
        for (pg, from, to) in moved {
            let events = &self.storage.events;
            events.note_rarely("copy moved", &from, format!("{pg} moved to {to}"));
        }
        drained.into_iter().for_each(|id| self.report_drained(id));
        self.report_displaced(displaced);
        Ok(())
    }

    /// Whether the copies that the steps begin may count. A storage server drops a copy that its manifest does not name,
    /// so it is first told to keep them.
    fn admit_newcomers(&self, meta: &mut Meta, state: &mut State) -> Result<bool, Error> {
        let begins = state.steps.iter().filter(|step| step.is_begin);
        let copies: Vec<(PgId, NodeId)> = begins.map(|step| (step.pg, step.leaves)).collect();
        let (Some(remote), (version, is_admitted @ false), false) = (
            &self.storage.remote,
            &mut state.admission,
            copies.is_empty(),
        ) else {
            return Ok(true);
        };
        if *version == 0 {
            let next = meta.manifest.with_nodes(meta.manifest.nodes.clone());
            meta.advance(next.with_receiving(copies.iter().map(|(_, node)| *node).collect()))?;
            *version = meta.manifest.version;
        }
        *is_admitted = remote.admit(&copies, *version);
        Ok(*is_admitted)
    }

    /// What the volume bears changes with the first copy that leaves its zone, and with the last that comes back.
    fn report_displaced(&self, before_and_after: [bool; 2]) {
        let (what, detail) = match before_and_after {
            [false, true] => (
                "copies displaced",
                "a zone has too few nodes, so another zone holds three copies",
            ),
            [true, false] => ("copies back", "each zone has two copies"),
            _ => return,
        };
        self.storage.note_event(what, "volume", detail);
    }

    /// Finds the next steps, if none is under way.
    fn plan_steps(
        &self,
        manifest: &Manifest,
        state: &mut State,
        absent: Absent<'_>,
    ) -> Result<(), Error> {
        if !state.steps.iter().all(|step| step.applies(manifest)) {
            self.abort_steps(manifest, std::mem::take(&mut state.steps));
        }
        if state.steps.is_empty() {
            state.steps = self.next_steps(manifest, state, absent())?;
            (state.looks, state.in_doubt, state.admission) = (0, false, (0, false));
        }
        Ok(())
    }

    /// Nothing is left at a node that is to go.
    pub(crate) fn report_drained(&self, id: NodeId) {
        let detail = "its copies have moved to other nodes of its zone; it can be removed";
        let (events, who) = (&self.storage.events, self.volume.path_of(id));
        events.note("node drained", &who, Some(detail.into()), None);
    }

    /// Moves that are under way or planned.
    pub(crate) fn moving(&self, manifest: &Manifest) -> usize {
        self.rebalancer.0.lock().mover.pending(manifest)
    }

    fn abort_steps(&self, manifest: &Manifest, steps: Vec<Step>) {
        let before = steps.iter().filter_map(|step| {
            let members = manifest.membership(step.pg)?;
            Some((step.pg, members.clone()))
        });
        self.volume.set_members(&before.collect::<Vec<_>>());
        for step in steps.into_iter().filter(|step| step.is_begin) {
            self.drop_copy(step.pg, step.leaves);
        }
    }

    fn drop_copy(&self, pg: PgId, node: NodeId) {
        self.forget_job(node, pg);
        if let Some(node) = self.volume.node(node) {
            node.with_copies(|copies| copies.remove(pg));
            node.store.leave([pg]);
        }
    }

    /// The next steps. Each newcomer gets an empty copy, which takes part from then on and counts for nothing.
    fn next_steps(
        &self,
        manifest: &Manifest,
        state: &mut State,
        (lost, away): (NodeSet, NodeSet),
    ) -> Result<Vec<Step>, Error> {
        let nodes = Presence {
            mute: self.volume.mute(),
            lost,
            away,
            across_zones: self.storage.options.repair_across_zones,
        };
        let has_all = |pg, id| self.has_all(pg, id);
        let steps = state.mover.next_steps(manifest, &nodes, has_all);
        for step in steps.iter().filter(|step| step.is_begin) {
            // Without its node the move is reverted, as when that is lost a moment later.
            let Some(node) = self.volume.node(step.leaves) else {
                continue;
            };
            node.add_copy(step.pg, self.volume.epoch(), &self.volume.history());
            let stored = node.store.states();
            // A new node's promises are in no entry of its WAL. And the state of an earlier copy
            // of this group would pass for this one's after a crash, although its pages are gone.
            if stored.is_empty() || stored.iter().any(|state| state.pg == step.pg) {
                self.storage.write_states(&node)?;
            }
        }
        Ok(steps)
    }

    /// Has those that are to come get what they lack.
    fn fill_newcomers(&self, manifest: &Manifest) {
        let moves = manifest.pgs.iter().flat_map(Membership::moves);
        let newcomers: NodeSet = moves.map(|(_, to)| to).collect();
        for id in newcomers {
            let node = self.volume.node(id).filter(|node| node.acknowledges());
            let mut jobs = node.map_or_else(Vec::new, |node| self.jobs_for(&node));
            jobs.retain(|job| !self.repairs_group(id, job.pg));
            if !jobs.is_empty() {
                self.queue(jobs);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::Parts;
    use crate::meta::layout::NodePlacement;
    use crate::node::Node;
    use crate::node::copy_replay::restore_copies;
    use crate::{Cluster, OpenOptions};

    const GROUP: PgId = PgId(0);

    /// As when a move to the node is given up and begun again.
    fn begin_again(parts: &Parts, node: &Node) {
        parts.repair.drop_copy(GROUP, node.id());
        assert!(parts.volume.forget([node.id()].into_iter().collect()));
        node.add_copy(GROUP, parts.volume.epoch(), &parts.volume.history());
    }

    /// Drains `path`, and runs the maintenance steps until the members of the group are as `is_done` wants them.
    fn drain_until(parts: &Parts, path: &str, is_done: impl Fn(&Membership) -> bool) {
        let mut meta = parts.storage.meta.lock();
        let mut nodes = meta.manifest.nodes.iter();
        let id = nodes.find(|info| info.path == path).unwrap().id;
        let next = meta.manifest.with_nodes(meta.manifest.nodes.clone());
        meta.advance(next.with_draining(NodeSet::one(id))).unwrap();
        drop(meta);
        loop {
            parts.repair.rebalance().unwrap();
            if is_done(parts.storage.manifest().membership(GROUP).unwrap()) {
                return;
            }
            parts.repair.repair_some(u64::MAX);
        }
    }

    /// The state file still described the earlier copy, whose pages were collected. After a crash the node
    /// passed for complete, and served those pages as never written.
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
        let mut nodes = parts.storage.living();
        nodes.retain(|node| node.info.az == "az1" && node.holds(GROUP));
        let node = &nodes[0];
        drain_until(parts, &node.info.path, |group| !group.holds(node.id()));
        drain_until(parts, "az1/spare", |group| group.holds(node.id()));

        let manifest = parts.storage.manifest();
        let restored = restore_copies(&manifest, &node.store, &[]).unwrap();
        assert!(restored[0].scl().is_none(), "{:?}", restored[0].state());
    }

    /// It counted for the empty copy, in quorums and for reads. Found by the simulator (`managed`, seed 101).
    #[test]
    fn the_late_acknowledgement_of_a_dropped_copy_counts_for_nothing() {
        let cluster = Cluster::open(OpenOptions::memory()).unwrap();
        let parts = cluster.parts();
        let (_work, node) = (
            parts.storage.lock_maintenance().unwrap(),
            parts.storage.living().swap_remove(5),
        );
        let late = node.with_copies(|copies| copies.get(GROUP).unwrap().ack());
        let counts = || parts.volume.readable(GROUP, late.scl).contains(node.id());
        assert!(counts());
        begin_again(parts, &node);
        parts.volume.acknowledge_one(&node, late);
        assert!(!counts());
    }

    /// It went on in the middle for the next copy, which passed for complete without the first pages. Found in review.
    #[test]
    fn the_repair_of_a_dropped_copy_ends() {
        let cluster = Cluster::open(OpenOptions::memory()).unwrap();
        let parts = cluster.parts();
        let (_work, node) = (
            parts.storage.lock_maintenance().unwrap(),
            parts.storage.living().swap_remove(5),
        );
        begin_again(parts, &node);
        parts.repair.queue(parts.repair.jobs_for(&node));
        assert!(parts.repair.repairs_group(node.id(), GROUP));
        begin_again(parts, &node);
        assert!(!parts.repair.repairs_group(node.id(), GROUP));
    }
}
