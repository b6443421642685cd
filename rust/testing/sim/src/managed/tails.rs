//! What tails change for nodes that come and for repairs, as in `runtime::nodes`, `runtime::tails` and `runtime::maintenance`.
//!
//! | far behind | gets | as far as |
//! |---|---|---|
//! | a full copy | pages, from a full copy | the one that has most, if that is beyond what may be collected |
//! | a tail | nothing: it passes over them | all full copies have |
//!
//! Gossip brings the rest, record by record.

use std::collections::BTreeMap;

use aurora_node::Out;
use aurora_page::Lsn;
use aurora_proto::{Manifest, NodeId, NodeSet, shared_by_full};
use aurora_redo::PgId;

use super::repairs::Repair;
use super::{NARROW_LOOKS, Occurrence};
use crate::env::net::{InstanceId, Way};
use crate::injected_bug::InjectedBug;
use crate::world::World;

/// A tail counts as having what so many full copies have.
const FULL_MIN: usize = 2;

impl World {
    /// The tails of a volume with one node more: of each kind a zone has as many as of the other, or one full node more.
    pub(super) fn tails_with(&self, manifest: &Manifest, new: NodeId) -> NodeSet {
        let zone = self.zone_around(new).intersection(self.meta.nodes());
        let staying = zone.difference(manifest.draining());
        let of_tails = staying.intersection(self.tails).len();
        match !self.tails.is_empty() && of_tails < staying.len() - of_tails {
            true => self.tails.with(new),
            false => self.tails,
        }
    }

    /// Up to where a repair can bring a copy, of a group that is durable up to there; nothing if it is left to gossip.
    pub(super) fn reach(
        &self,
        manifest: &Manifest,
        (pg, to): (PgId, NodeId),
        durable: Lsn,
        scls: &BTreeMap<(PgId, NodeId), Lsn>,
    ) -> Lsn {
        if self.tails.is_empty() {
            return durable;
        }
        let members = manifest.pgs[pg.0 as usize].nodes();
        let full = members.difference(self.tails).without(to).iter();
        let Some(most) = full.filter_map(|id| scls.get(&(pg, id)).copied()).max() else {
            return Lsn::NONE;
        };
        let upto = most.min(durable);
        match self.tails.contains(to) {
            true => upto.min(self.passed_by(manifest, pg, to)),
            false if upto >= manifest.collection_floor.min(durable) => upto,
            false => Lsn::NONE,
        }
    }

    /// Whether the repair of a copy that is complete so far still has something to bring. One that has not must end, for gossip leaves
    /// its copy alone: and where the only full copy with everything is gone, the others get it from tails or not at all.
    pub(super) fn goes_on(
        &mut self,
        &Repair { pg, to, upto, .. }: &Repair,
        scl: Lsn,
        scls: &BTreeMap<(PgId, NodeId), Lsn>,
    ) -> bool {
        if self.tails.contains(to) {
            return scl < self.passed_by(&self.meta.latest(), pg, to);
        }
        if self.tails.is_empty() || self.config.has(InjectedBug::LostSourceAwaited) {
            return true;
        }
        let mut full = self.meta.nodes().difference(self.tails).iter();
        let has_source = full.any(|id| scls.get(&(pg, id)) >= Some(&upto));
        if !has_source {
            self.count(Occurrence::RepairLeftToTails);
        }
        has_source
    }

    /// Up to here a tail need not have a group. A full copy that was made anew is not waited for: it gets pages.
    fn passed_by(&self, manifest: &Manifest, pg: PgId, tail: NodeId) -> Lsn {
        let members = manifest.pgs[pg.0 as usize].nodes();
        let full = manifest.full().intersection(members).iter();
        let awaited = full.filter(|id| !self.is_being_filled(*id));
        let scl = |id| self.present(id, manifest).and(self.scl(pg, id));
        let others = self.tails.intersection(members).without(tail).iter();
        let stores = others.filter_map(|id| self.present(id, manifest)?.store.as_ref());
        let given_up = stores.map(|store| manifest.history.floor(store.released(pg)));
        shared_by_full(awaited.map(scl), given_up)
    }

    /// The whole repair of a tail, once enough of these full copies have the stretch.
    pub(super) fn pass_over(
        &mut self,
        tail: NodeId,
        (pg, after, upto): (PgId, Lsn, Lsn),
        having: NodeSet,
        writer: InstanceId,
    ) -> Option<()> {
        let upto = upto.min(self.passed_by(&self.meta.latest(), pg, tail));
        if upto <= after || having.len() < FULL_MIN {
            return None;
        }
        let writing = self.instances[&writer].written()?.writer();
        let (vdl, last) = (writing.vdl(), self.last_record(&writing, pg, upto));
        drop(writing);
        self.check_passed(pg, last, upto);
        if !self.settle_full(&self.meta.latest(), vdl) {
            return None;
        }
        self.note(format_args!(
            "{tail} need not have {pg} from {after} to {upto}"
        ));
        let home = self.home[&tail];
        let at = (tail, self.caller(writer));
        if let Err(error) = self.machines[home].skip(at, (pg, after, upto), (last, vdl)) {
            self.route(home, None, vec![Out::Failed(error.to_string())]);
            return None;
        }
        self.count(Occurrence::TailPassedOver);
        self.on_sync(home, self.machines[home].boot);
        Some(())
    }

    /// What makes tails matter: two full copies of a group are away, and the third collects what they lack.
    pub(crate) fn leave_full_behind(&mut self) {
        if self.chaos.chance(600) {
            return self.raise_floor();
        }
        let latest = self.meta.latest();
        let full = self.chaos.pick(&latest.pgs).nodes().difference(self.tails);
        let Some(stays) = self.any_of(full) else {
            return;
        };
        let delay = self.chaos.between(NARROW_LOOKS / 2, 2 * NARROW_LOOKS) * self.config.look_us();
        self.cut_for(full.without(stays), &[Way::In, Way::Out], delay);
    }

    /// The one full copy that can fill another is lost. Repairs are over too soon for other faults to meet them there.
    pub(super) fn lose_only_source(&mut self, repairs: &[Repair]) {
        if self.tails.is_empty() || self.ending {
            return;
        }
        let full = self.meta.nodes().difference(self.tails);
        let only_source = |repair: &Repair| {
            let has_all = |id: &NodeId| self.scl(repair.pg, *id) >= Some(repair.upto);
            let sources: NodeSet = full.iter().filter(has_all).collect();
            sources.first().filter(|_| sources.len() == 1)
        };
        if let Some(source) = repairs.iter().find_map(only_source)
            && self.chaos.chance(300)
        {
            self.wipe_node(source);
        }
    }

    /// Counts something that has happened to a node, if that is a tail.
    pub(super) fn count_if_tail(&mut self, id: NodeId, what: Occurrence) {
        if self.tails.contains(id) {
            self.count(what);
        }
    }
}
