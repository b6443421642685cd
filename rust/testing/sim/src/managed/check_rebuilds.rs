//! Checks online node rebuilds. A rebuild must start soon after a write quorum of the other nodes has all durable
//! records, and never before. The writer must not assume that the rebuilt node has records that it lacks.

use std::collections::BTreeMap;

use aurora_page::Lsn;
use aurora_proto::{NodeId, NodeInfo, NodeSet};
use aurora_redo::PgId;

use super::Occurrence;
use super::streaks::Streaks;
use crate::env::net::InstanceId;
use crate::simulation::Simulation;
use crate::writer::rebuilds::REBUILD_TICKS;

#[derive(Debug, Default)]
pub(super) struct RebuildChecker {
    lost: Streaks,
    /// The lost nodes whose rebuild nothing blocks.
    due: Streaks,
    /// Rebuilt nodes that are still hydrating, each with the writer that rebuilt it and its incarnation.
    hydrating: BTreeMap<NodeId, (InstanceId, u64)>,
}

impl Simulation {
    /// Checks for overdue rebuilds and tracks hydration. Runs at each control tick, before rebuilds start.
    pub(super) fn check_losses(&mut self, writer: Option<InstanceId>) {
        let lost = self.presence().lost;
        let due = writer.map_or(NodeSet::EMPTY, |writer| self.rebuildable(writer, lost));
        let rebuild_checker = &mut self.managed.rebuild_checker;
        rebuild_checker.lost.note(lost);
        rebuild_checker.due.note(due);
        // Allow two extra ticks before a rebuild counts as overdue. The count includes the tick in which the rebuild
        // becomes due, so an on-time rebuild can start as late as `REBUILD_TICKS + 1`. The second tick is a margin for
        // runs that lose another node at the same time.
        let late = rebuild_checker.due.above(REBUILD_TICKS + 2);
        if !late.is_empty() {
            self.fail(format!("renewal: nobody rebuilds them, {late}"));
        }
        for (id, (by, incarnation)) in std::mem::take(&mut self.managed.rebuild_checker.hydrating) {
            let machine = &self.machines[self.home[&id]];
            let is_same =
                machine.incarnation(id) == Some(incarnation) && !machine.wal_is_misdirected;
            if self.writer() != Some(by) {
                self.count(Occurrence::FailoverWhileRebuilding);
            } else if is_same && !self.data_loss_nodes.contains(id) {
                self.count(Occurrence::RebuiltNodeHydrated);
            } else if is_same {
                self.check_not_overcounted(by, id, None);
                self.managed
                    .rebuild_checker
                    .hydrating
                    .insert(id, (by, incarnation));
            }
        }
    }

    /// The lost nodes that can be rebuilt now: their disk is writable, no copy is moving, and the writer knows that a
    /// write quorum of the others is complete.
    fn rebuildable(&self, writer: InstanceId, lost: NodeSet) -> NodeSet {
        let writing = self.instances[&writer].written();
        let Some(writing) =
            writing.filter(|_| !lost.is_empty() && !self.is_changing_membership(writer))
        else {
            return NodeSet::EMPTY;
        };
        let mut groups = (0..).map(PgId).zip(self.meta.latest().pgs.clone());
        let is_safe = groups.all(|(pg, membership)| {
            let pgcl = writing.writer().pgcl(pg);
            let has_all =
                |id: &NodeId| pgcl.is_none() || writing.roster.scls.get(&(pg, *id)) >= Some(&pgcl);
            let others = membership.nodes().difference(lost).iter().filter(has_all);
            membership.settled() && membership.write_quorum().satisfied(others.collect())
        });
        let is_due = |id: &NodeId| is_safe && self.is_disk_writable(*id);
        lost.iter().filter(is_due).collect()
    }

    /// Runs just before the nodes `ids` are recreated empty. Checks that a recovery would lose nothing even if its
    /// quorum included them [10].
    pub(crate) fn check_rebuild(&mut self, writer: InstanceId, ids: NodeSet) {
        if !ids.is_subset(self.managed.rebuild_checker.lost.above(REBUILD_TICKS)) {
            return self.fail(format!("renewal: too early, {ids}"));
        }
        self.managed.rebuild_checker.due = Streaks::default();
        let Some(writing) = self.instances[&writer].written() else {
            return;
        };
        let vdl = writing.writer().vdl();
        for (pg, membership) in (0..).map(PgId).zip(self.meta.latest().pgs.clone()) {
            let tail = self
                .model
                .tail(self.pages_of(pg), vdl, &writing.roster.history);
            // Assume that a node with injected data loss had all records: it may have acknowledged them before the
            // fault, which erased the checker's record of its acknowledgements. A rebuilt node that is hydrating needs
            // no such assumption, because its recorded acknowledgements are accurate.
            let is_excused = |id: &NodeId| {
                self.data_loss_nodes.contains(*id)
                    && !self.managed.rebuild_checker.hydrating.contains_key(id)
            };
            let has_all = |id: &NodeId| is_excused(id) || self.acked(*id, pg) >= tail;
            let others = membership.nodes().difference(ids);
            let complete: NodeSet = others.iter().filter(has_all).collect();
            if !membership.write_quorum().satisfied(complete) {
                return self.fail(format!(
                    "[10] renewal: no quorum of the others, only {complete} have {pg} to {tail} without {ids}"
                ));
            }
        }
    }

    /// Starts tracking a rebuilt node that has entered the manifest.
    pub(crate) fn watch_rebuilt(&mut self, writer: InstanceId, info: &NodeInfo) {
        self.count(Occurrence::NodeRebuilt);
        self.count_if_tail(info.id, Occurrence::TailRebuilt);
        let hydrating = &mut self.managed.rebuild_checker.hydrating;
        hydrating.insert(info.id, (writer, info.incarnation));
        self.check_not_overcounted(writer, info.id, None);
    }

    /// Counts a restart that replayed a WAL shared with an added or rebuilt node.
    pub(crate) fn count_replay(&mut self, machine: usize) {
        let ids = self.machines[machine].ids;
        let mut in_cluster = ids.intersection(self.meta.nodes()).iter();
        if ids.len() > 1 && in_cluster.any(|id| self.incarnations[&id] > 1) {
            self.count(Occurrence::SharedLogReplayed);
        }
    }

    /// Checks that the writer does not believe a node to have records beyond those that the node's current incarnation
    /// has acknowledged.
    pub(crate) fn check_not_overcounted(
        &mut self,
        writer: InstanceId,
        id: NodeId,
        only: Option<PgId>,
    ) {
        let Some(writing) = self.instances[&writer].written() else {
            return;
        };
        let wrong = (0..self.meta.latest().pgs.len() as u32)
            .map(PgId)
            .filter(|pg| only.is_none_or(|only| only == *pg))
            .find(|pg| {
                let (writer, acked) = (writing.writer(), self.acked(id, *pg));
                writer.pgcl(*pg) > acked && writer.readable(*pg, acked.next()).contains(id)
            });
        if let Some(pg) = wrong {
            self.fail(format!(
                "renewal: a node counts for what it lacks, {id} in {pg}"
            ));
        }
    }

    fn acked(&self, id: NodeId, pg: PgId) -> Lsn {
        let acked = self.machines[self.home[&id]].acked.get(&(id, pg));
        acked.copied().unwrap_or_default()
    }
}
