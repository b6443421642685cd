//! Copies that are empty, or behind the collection floor, are filled a chunk at a time and not by gossip: what `runtime::repair` does.

use std::collections::BTreeMap;

use aurora_control::by_need;
use aurora_control::repair::{AT_ONCE_MAX, Budget};
use aurora_page::Lsn;
use aurora_proto::{Ask, Gap, NodeId, NodeSet};
use aurora_redo::PgId;

use super::Occurrence;
use crate::config::{Kind, Planted};
use crate::machine::Out;
use crate::messages::{InstanceId, ToNode};
use crate::world::World;

/// A copy that is to be filled.
#[derive(Clone, Copy, Debug)]
pub(super) struct Repair {
    pub(super) pg: PgId,
    pub(super) to: NodeId,
    pub(super) upto: Lsn,
    /// How many groups the volume had when it was found.
    groups: usize,
}

#[derive(Debug, Default)]
pub(super) struct Repairs {
    pending: Vec<Repair>,
    /// What a copy lacks is found anew in each epoch: the History may be another.
    epoch: u64,
    budget: Budget,
}

impl World {
    /// Whether a copy is left to the repairs.
    pub(crate) fn is_filled(&self, pg: PgId, node: NodeId) -> bool {
        let mut pending = self.managed.repairs.pending.iter();
        pending.any(|repair| (repair.pg, repair.to) == (pg, node))
    }

    /// Whether a repair of this epoch is under way during which the volume has grown.
    pub(super) fn has_grown_in_repair(&self) -> bool {
        let (repairs, latest) = (&self.managed.repairs, self.meta.latest());
        let is_open = |repair: &&Repair| self.scl(repair.pg, repair.to) < Some(repair.upto);
        let mut open = repairs.pending.iter().filter(is_open);
        repairs.epoch == latest.epoch && open.any(|repair| repair.groups < latest.pgs.len())
    }

    /// The SCL of a copy that takes part in the present epoch.
    pub(super) fn scl(&self, pg: PgId, id: NodeId) -> Option<Lsn> {
        let copy = self.machines[self.home[&id]]
            .nodes
            .get(&id)?
            .copies
            .get(&pg)?;
        (copy.is_open() && copy.state().epoch == self.meta.epoch()).then(|| copy.scl())
    }

    /// The same of all members of all groups, but for these nodes.
    pub(super) fn scls(&self, without: NodeSet) -> BTreeMap<(PgId, NodeId), Lsn> {
        let groups = (0..).map(PgId).zip(self.meta.latest().pgs);
        let copies = groups.flat_map(|(pg, members)| {
            members
                .nodes()
                .difference(without)
                .iter()
                .map(move |id| (pg, id))
        });
        copies
            .filter_map(|(pg, id)| Some(((pg, id), self.scl(pg, id)?)))
            .collect()
    }

    /// One round of repairs, as far as the budget goes.
    pub(super) fn repair_some(&mut self, writer: Option<InstanceId>) {
        let allowed = self.managed.repairs.budget.grant(self.config.repair_bytes);
        let Some(writer) = writer else { return };
        let mut ready = self.find_repairs(writer);
        self.check_sources(&ready);
        let health = self.health_of(&ready, writer);
        self.lose_only_source(&ready);
        let at_once = match self.config.has(Planted::RepairsOneByOne) {
            true => 1,
            false => AT_ONCE_MAX,
        };
        let mut moved = 0;
        while moved < allowed && !ready.is_empty() {
            let waiting = ready.split_off(at_once.min(ready.len()));
            self.check_repairs(&ready, &waiting, &health);
            // One that gets no further is tried again in the next round.
            ready.retain(|repair| {
                let before = self.scl(repair.pg, repair.to);
                moved += self.move_chunk(repair, writer).unwrap_or(0);
                let scl = self.scl(repair.pg, repair.to);
                before < scl && scl < Some(repair.upto)
            });
            ready.extend(waiting);
        }
        if !self.config.has(Planted::DebtForgotten) {
            self.managed.repairs.budget.spend(moved);
        }
        if !ready.is_empty() {
            self.count(Occurrence::RepairsThrottled);
            self.disturb_repairs();
        }
    }

    /// The volume grows in the middle of repairs, and then its writer dies. They are over too soon for both to meet them by chance.
    fn disturb_repairs(&mut self) {
        if self.config.kind != Kind::Embedded || self.ending {
            return;
        }
        match self.has_grown_in_repair() {
            true if self.chaos.chance(500) => self.writer_dies(),
            false if self.chaos.chance(100) => self.grow(),
            _ => {}
        }
    }

    /// Brings the list of repairs up to date, and gives it in the order in which they are done.
    fn find_repairs(&mut self, writer: InstanceId) -> Vec<Repair> {
        let Some(writing) = self.instances[&writer].written() else {
            return Vec::new();
        };
        let (manifest, scls) = (self.meta.latest(), self.scls(self.presence().mute));
        let durable = writing.durable_by_group();
        let repairs = &mut self.managed.repairs;
        if std::mem::replace(&mut repairs.epoch, manifest.epoch) != manifest.epoch {
            repairs.pending.clear();
        }
        let mut pending = std::mem::take(&mut repairs.pending);
        pending.retain(|repair| {
            let scl = scls.get(&(repair.pg, repair.to));
            scl.is_some_and(|scl| *scl < repair.upto && self.goes_on(repair, *scl, &scls))
        });
        self.managed.repairs.pending = pending;
        let groups = manifest.pgs.len();
        for (&(pg, to), &scl) in &scls {
            let upto = self.reach(&manifest, (pg, to), durable[pg.0 as usize], &scls);
            let is_far_behind = scl.is_none() || scl < manifest.collection_floor;
            if scl < upto && is_far_behind && !self.is_filled(pg, to) {
                self.managed.repairs.pending.push(Repair {
                    pg,
                    to,
                    upto,
                    groups,
                });
            }
        }
        let pending = &mut self.managed.repairs.pending;
        if !self.config.has(Planted::RepairsUnordered) {
            by_need(pending, |repair| {
                let copies = scls.iter().filter(|((pg, _), _)| *pg == repair.pg);
                copies
                    .filter(|(_, scl)| **scl >= durable[repair.pg.0 as usize])
                    .count()
            });
        }
        pending.clone()
    }

    /// Reads a chunk at any full copy that has everything, and writes it at the copy; gives its bytes. As in the product, no network is between.
    fn move_chunk(
        &mut self,
        &Repair { pg, to, upto, .. }: &Repair,
        writer: InstanceId,
    ) -> Option<u64> {
        let out_of_reach = self.presence().mute.union(self.hanging());
        let after = self
            .scl(pg, to)
            .filter(|scl| *scl < upto && !out_of_reach.contains(to))?;
        let peers = self
            .meta
            .latest()
            .membership(pg)?
            .nodes()
            .difference(out_of_reach.union(self.tails));
        let sources = peers.iter().filter(|id| self.scl(pg, *id) >= Some(upto));
        if self.tails.contains(to) {
            let passed = self.pass_over(to, (pg, after, upto), sources.collect(), writer);
            return passed.map(|()| 0);
        }
        let from = self.any_of(sources.collect())?;
        let ask = Ask {
            pg,
            epoch: self.meta.epoch(),
            gap: Gap { after, upto },
        };
        let mut outs =
            self.machines[self.home[&from]].handle(from, writer, ToNode::Ask { asker: to, ask });
        let Out::Peer { message, .. } = outs.pop()? else {
            return None;
        };
        let of_blobs = self.bring_blobs_for(&message, (pg, from, to), writer);
        let (bytes, home) = (of_blobs + message.payload_bytes(), self.home[&to]);
        self.managed.meter.add(bytes);
        self.on_node_message(to, writer, message);
        self.on_sync(home, self.machines[home].boot);
        Some(bytes)
    }
}
