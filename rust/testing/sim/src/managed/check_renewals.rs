//! The checker of nodes that are made anew beside a writer: not before a quorum of the others has everything, and not long after; and
//! they count for nothing that they do not have.

use std::collections::BTreeMap;

use aurora_page::Lsn;
use aurora_proto::{NodeId, NodeInfo, NodeSet};
use aurora_redo::PgId;

use super::streaks::Streaks;
use super::{Occurrence, RENEW_LOOKS};
use crate::env::net::InstanceId;
use crate::world::World;

#[derive(Debug, Default)]
pub(super) struct Renewed {
    lost: Streaks,
    /// Those that nothing keeps from being made anew.
    due: Streaks,
    /// Those that are not whole yet: who made them, and with which incarnation.
    filling: BTreeMap<NodeId, (InstanceId, u64)>,
}

impl World {
    /// At every look, before anybody is made anew.
    pub(super) fn check_losses(&mut self, writer: Option<InstanceId>) {
        let lost = self.presence().lost;
        let due = writer.map_or(NodeSet::EMPTY, |writer| self.renewable(writer, lost));
        let renewed = &mut self.managed.renewed;
        renewed.lost.note(lost);
        renewed.due.note(due);
        // The look at which it is due, and one for a node that is lost beside it.
        let late = renewed.due.above(RENEW_LOOKS + 2);
        if !late.is_empty() {
            self.fail(format!("renewal: nobody makes them anew, {late}"));
        }
        for (id, (by, incarnation)) in std::mem::take(&mut self.managed.renewed.filling) {
            let machine = &self.machines[self.home[&id]];
            let is_same = machine.incarnation(id) == Some(incarnation) && !machine.log_is_astray;
            if self.writer() != Some(by) {
                self.count(Occurrence::FailoverWhileRenewing);
            } else if is_same && !self.harmed.contains(id) {
                self.count(Occurrence::RenewedNodeFilled);
            } else if is_same {
                self.check_counted(by, id, None);
                self.managed.renewed.filling.insert(id, (by, incarnation));
            }
        }
    }

    /// Those of the lost whose places are there, if nothing moves and the writer has heard that a quorum of the others has everything.
    fn renewable(&self, writer: InstanceId, lost: NodeSet) -> NodeSet {
        let writing = self.instances[&writer].written();
        let Some(writing) = writing.filter(|_| !lost.is_empty() && !self.is_regrouping(writer))
        else {
            return NodeSet::EMPTY;
        };
        let mut groups = (0..).map(PgId).zip(self.meta.latest().pgs.clone());
        let is_safe = groups.all(|(pg, members)| {
            let pgcl = writing.writer().pgcl(pg);
            let has_all =
                |id: &NodeId| pgcl.is_none() || writing.roster.scls.get(&(pg, *id)) >= Some(&pgcl);
            let others = members.nodes().difference(lost).iter().filter(has_all);
            members.settled() && members.write_quorum().satisfied(others.collect())
        });
        let is_due = |id: &NodeId| is_safe && self.is_place_there(*id);
        lost.iter().filter(is_due).collect()
    }

    /// These nodes are about to be made anew: a recovery that hears them must find everything all the same [10].
    pub(super) fn check_renewal(&mut self, writer: InstanceId, ids: NodeSet) {
        if !ids.is_subset(self.managed.renewed.lost.above(RENEW_LOOKS)) {
            return self.fail(format!("renewal: too early, {ids}"));
        }
        self.managed.renewed.due = Streaks::default();
        let Some(writing) = self.instances[&writer].written() else {
            return;
        };
        let vdl = writing.writer().vdl();
        for (pg, members) in (0..).map(PgId).zip(self.meta.latest().pgs.clone()) {
            let tail = self
                .model
                .tail(self.pages_of(pg), vdl, &writing.roster.history);
            // What is lost after it was told is the fault of whatever lost it. One that is being filled has told what it has.
            let is_excused = |id: &NodeId| {
                self.harmed.contains(*id) && !self.managed.renewed.filling.contains_key(id)
            };
            let has_all = |id: &NodeId| is_excused(id) || self.told(*id, pg) >= tail;
            let others = members.nodes().difference(ids);
            let having: NodeSet = others.iter().filter(has_all).collect();
            if !members.write_quorum().satisfied(having) {
                return self.fail(format!(
                    "[10] renewal: no quorum of the others, only {having} have {pg} to {tail} without {ids}"
                ));
            }
        }
    }

    /// A node has been made anew, and is in the manifest.
    pub(super) fn watch_renewed(&mut self, writer: InstanceId, info: &NodeInfo) {
        self.count(Occurrence::NodeRenewed);
        self.count_if_tail(info.id, Occurrence::TailRenewed);
        let filling = &mut self.managed.renewed.filling;
        filling.insert(info.id, (writer, info.incarnation));
        self.check_counted(writer, info.id, None);
    }

    /// A machine has started, and has read its log.
    pub(crate) fn count_replay(&mut self, machine: usize) {
        let ids = self.machines[machine].ids;
        let mut there = ids.intersection(self.meta.nodes()).iter();
        if ids.len() > 1 && there.any(|id| self.incarnations[&id] > 1) {
            self.count(Occurrence::SharedLogReplayed);
        }
    }

    /// Whether a node was made anew beside the writer, and is not whole yet.
    pub(super) fn is_being_filled(&self, id: NodeId) -> bool {
        self.harmed.contains(id) && self.managed.renewed.filling.contains_key(&id)
    }

    /// The writer takes a node for complete only as far as this making of it has said so.
    pub(crate) fn check_counted(&mut self, writer: InstanceId, id: NodeId, only: Option<PgId>) {
        let Some(writing) = self.instances[&writer].written() else {
            return;
        };
        let wrong = (0..self.meta.latest().pgs.len() as u32)
            .map(PgId)
            .filter(|pg| only.is_none_or(|only| only == *pg))
            .find(|pg| {
                let (writer, told) = (writing.writer(), self.told(id, *pg));
                writer.pgcl(*pg) > told && writer.readable(*pg, told.next()).contains(id)
            });
        if let Some(pg) = wrong {
            self.fail(format!(
                "renewal: a node counts for what it lacks, {id} in {pg}"
            ));
        }
    }

    fn told(&self, id: NodeId, pg: PgId) -> Lsn {
        let told = self.machines[self.home[&id]].told.get(&(id, pg));
        told.copied().unwrap_or_default()
    }
}
