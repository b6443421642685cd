//! Copies that are empty, or behind the collection floor, are filled a chunk at a time and not by gossip: what `runtime::repair` does.

use std::collections::BTreeMap;
use std::time::Duration;

use aurora_control::by_need;
use aurora_control::repair::{AT_ONCE_MAX, BackOff, Budget, next_source};
use aurora_node::Out;
use aurora_node::ToNode;
use aurora_page::Lsn;
use aurora_proto::{Ask, Gap, NodeId, NodeSet};
use aurora_redo::PgId;

use super::Occurrence;
use crate::env::net::InstanceId;
use crate::injected_bug::InjectedBug;
use crate::world::World;
use crate::world::messages::payload_bytes;

/// What a look counts for in a back-off, at every pace: its length in worlds with a database.
const LOOK: Duration = Duration::from_millis(200);

/// A copy that is to be filled.
#[derive(Clone, Copy, Debug)]
pub(super) struct Repair {
    pub(super) pg: PgId,
    pub(super) to: NodeId,
    pub(super) upto: Lsn,
    /// How many groups the volume had when it was found.
    groups: usize,
    back_off: BackOff,
    /// The source that it goes on with, once one has failed. Until then any gives a chunk.
    from: Option<NodeId>,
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
        let (pending, now) = (ready.clone(), self.back_off_time());
        ready.retain(|repair| repair.back_off.is_ready(now));
        if self.config.has(InjectedBug::FailedRepairForgotten) {
            ready.retain(|repair| repair.back_off.failures() == 0);
        }
        self.check_back_offs(&pending, &ready);
        let at_once = match self.config.has(InjectedBug::RepairsOneByOne) {
            true => 1,
            false => AT_ONCE_MAX,
        };
        let mut moved = 0;
        while moved < allowed && !ready.is_empty() {
            let waiting = ready.split_off(at_once.min(ready.len()));
            self.check_repairs(&ready, &waiting, &health);
            ready.retain_mut(|repair| {
                let (bytes, has_more) = self.step_repair(repair, writer);
                moved += bytes;
                has_more
            });
            ready.extend(waiting);
        }
        if !self.config.has(InjectedBug::DebtForgotten) {
            self.managed.repairs.budget.spend(moved);
        }
        if !ready.is_empty() {
            self.count(Occurrence::RepairsThrottled);
            self.disturb_repairs();
        }
    }

    fn back_off_time(&self) -> Duration {
        LOOK * (self.queue.now_us() / self.config.look_us()) as u32
    }

    /// Moves a chunk; gives its bytes, and whether the repair goes on in this round. One that gets no further has failed, and backs off.
    fn step_repair(&mut self, repair: &mut Repair, writer: InstanceId) -> (u64, bool) {
        let Repair { pg, to, upto, .. } = *repair;
        let (before, sources) = (self.scl(pg, to), self.sources_of(repair));
        let in_turn: Vec<NodeId> = sources.iter().collect();
        let from = match repair.from {
            _ if sources.is_empty() || self.tails.contains(to) => None,
            Some(from) if sources.contains(from) => Some(from),
            Some(from) => Some(next_source(from, &in_turn)),
            None => self.any_of(sources),
        };
        let bytes = self.move_chunk(repair, (from, sources), writer);
        let scl = self.scl(pg, to);
        let has_failed = scl <= before;
        self.check_step(repair, (from, sources), has_failed);
        if has_failed {
            let asked = from.or(repair.from);
            let now = self.back_off_time();
            let next = repair.back_off.failed(asked.unwrap_or(to), &in_turn, now);
            repair.from = match self.config.has(InjectedBug::FailedSourceKept) {
                true => asked,
                false => asked.and(Some(next)),
            };
            let pending = self.managed.repairs.pending.iter_mut();
            let same = pending.filter(|other| (other.pg, other.to) == (pg, to));
            same.for_each(|other| *other = *repair);
        }
        (bytes.unwrap_or(0), !has_failed && scl < Some(upto))
    }

    /// The full copies that have everything. Among them are those whose disks hang, as long as nobody has found that.
    fn sources_of(&self, &Repair { pg, upto, .. }: &Repair) -> NodeSet {
        let members = self.meta.latest().pgs[pg.0 as usize].nodes();
        let peers = members.difference(self.presence().mute.union(self.tails));
        let has_all = |id: &NodeId| self.scl(pg, *id) >= Some(upto);
        peers.iter().filter(has_all).collect()
    }

    /// The volume grows in the middle of repairs, and then its writer dies. They are over too soon for both to meet them by chance.
    fn disturb_repairs(&mut self) {
        if !self.config.kind.is_embedded() || self.ending {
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
                    back_off: BackOff::default(),
                    from: None,
                });
                self.managed.failures.remove(&(pg, to));
            }
        }
        let pending = &mut self.managed.repairs.pending;
        if !self.config.has(InjectedBug::RepairsUnordered) {
            by_need(pending, |repair| {
                let copies = scls.iter().filter(|((pg, _), _)| *pg == repair.pg);
                copies
                    .filter(|(_, scl)| **scl >= durable[repair.pg.0 as usize])
                    .count()
            });
        }
        pending.clone()
    }

    /// Reads a chunk at one of the sources, and writes it at the copy; gives its bytes. As in the product, no network is between.
    fn move_chunk(
        &mut self,
        &Repair { pg, to, upto, .. }: &Repair,
        (from, sources): (Option<NodeId>, NodeSet),
        writer: InstanceId,
    ) -> Option<u64> {
        let out_of_reach = self.presence().mute.union(self.hanging());
        let after = self
            .scl(pg, to)
            .filter(|scl| *scl < upto && !out_of_reach.contains(to))?;
        let sources = sources.difference(out_of_reach);
        if self.tails.contains(to) {
            let passed = self.pass_over(to, (pg, after, upto), sources, writer);
            return passed.map(|()| 0);
        }
        let from = from.filter(|from| sources.contains(*from))?;
        let ask = Ask {
            pg,
            epoch: self.meta.epoch(),
            gap: Gap { after, upto },
        };
        let (caller, asker, resume) = (self.caller(writer), to, None);
        let ask = ToNode::Ask { asker, ask, resume };
        let mut outs = self.machines[self.home[&from]].handle(from, caller, ask);
        let Out::Peer { message, .. } = outs.pop()? else {
            return None;
        };
        let of_blobs = self.bring_blobs_for(&message, (pg, from, to), writer);
        let (bytes, home) = (of_blobs + payload_bytes(&message), self.home[&to]);
        self.managed.meter.add(bytes);
        self.on_node_message(to, caller, message);
        self.on_sync(home, self.machines[home].boot);
        Some(bytes)
    }
}
