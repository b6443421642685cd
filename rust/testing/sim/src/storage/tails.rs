//! Volumes of which three nodes keep the end of the log only: the driver of `proto::tails` and `store::compact::tail_trim`.
//!
//! ```text
//!   look      up to where all full members have everything, in every History that is kept
//!   give up   the layers of the tails that end there, once their states say that nothing of them is needed to start again
//!   pass      a tail that lacks what may have been collected takes no pages: what all full members have it need not have
//!   mend      damage at a tail goes with its layer; where it does not, the tail is made anew
//! ```
//! As in the product, whoever does this sees all nodes, and no branch begins meanwhile.

use std::sync::Arc;

use aurora_node::{Node, Out};
use aurora_page::Lsn;
use aurora_proto::{Manifest, Membership, NodeId, NodeSet, Writer, shared_by_full};
use aurora_redo::{History, PgId};
use aurora_store::StoreError;

use crate::env::net::InstanceId;
use crate::injected_bug::InjectedBug;
use crate::storage::machine::Machine;
use crate::world::World;
use crate::writer::instance::{Instance, Writing};
use crate::writer::loads::Loads;

/// Looks after which a damaged tail is made anew.
const LOOKS: u32 = 10;

impl World {
    /// Nodes have come or gone, and these are the tails now.
    pub(crate) fn set_tails(&mut self, tails: NodeSet) {
        self.tails = tails;
        for machine in &mut self.machines {
            machine.tails = tails;
        }
    }

    /// The tails of a machine give up what all full members have.
    pub(crate) fn tend_tails(&mut self, machine: usize) {
        if self.tails.is_empty() {
            return;
        }
        let Some(id) = self.writer() else { return };
        // Where there are repairs, that is one of them.
        if !self.config.kind.is_managed() {
            self.pass_collected(machine, id);
        }
        if self.is_loading() {
            return;
        }
        let latest = self.meta.latest();
        let Some((vdl, upto)) = self.at_all_full(&latest) else {
            return;
        };
        let histories: Vec<_> = latest.histories().cloned().map(Arc::new).collect();
        let here = self.tails.intersection(self.machines[machine].ids);
        let holds = |id| {
            let store = self
                .present(id, &latest)
                .and_then(|node| node.store.as_deref());
            store.is_some_and(|store| store.holds_upto(upto))
        };
        if !here.iter().any(holds) || !self.settle_full(&latest, vdl) {
            return;
        }
        for tail in here {
            match self.machines[machine].release(tail, latest.epoch, (vdl, upto), &histories) {
                Ok(0) => {}
                Ok(bytes) => {
                    self.report.released += bytes;
                    self.note(format_args!("{tail} gives up {bytes} bytes, up to {upto}"));
                }
                Err(error) if error.other_copy_may_have_it() => {
                    self.note(format_args!("{tail} cannot give up its layers: {error}"));
                }
                Err(error) => {
                    return self.route(machine, None, vec![Out::Failed(error.to_string())]);
                }
            }
        }
    }

    /// Full copies hear of the VDL and write it down, before a tail gives anything up; whether all that are there have.
    pub(crate) fn settle_full(&mut self, latest: &Manifest, vdl: Lsn) -> bool {
        latest.full().iter().all(|id| {
            let Some(&home) = self
                .home
                .get(&id)
                .filter(|_| self.present(id, latest).is_some())
            else {
                return true;
            };
            match self.machines[home].alive(id).map(|node| settle(node, vdl)) {
                Some(Err(error)) if !error.other_copy_may_have_it() => {
                    self.route(home, None, vec![Out::Failed(error.to_string())]);
                    false
                }
                settled => settled.is_some_and(|settled| settled.is_ok()),
            }
        })
    }

    /// While a load is under way, a blob that is given up may be one to which more references come.
    fn is_loading(&self) -> bool {
        match self.is_database() {
            true => self
                .session()
                .is_none_or(|session| session.engine().is_loading()),
            false => self.loads.as_ref().is_some_and(Loads::is_loading),
        }
    }

    /// The VDL, and up to where all full members have everything that counts in some History. Nothing where one of them cannot say.
    fn at_all_full(&self, latest: &Manifest) -> Option<(Lsn, Lsn)> {
        let writing = self.writing()?;
        let writer = writing.writer();
        let vdl = writer.vdl();
        if self.config.has(InjectedBug::TailReleasesAll) {
            return Some((vdl, vdl));
        }
        let full: Option<Vec<&Node>> = latest
            .full()
            .iter()
            .map(|id| self.present(id, latest))
            .collect();
        let full = full?;
        let at_all = |pg: PgId| {
            let complete = writer.pgcl(pg);
            // A group in which nobody writes ends far below what the others have.
            let members = latest.membership(pg);
            let holds = |node: &&&Node| members.is_some_and(|pg| pg.holds(node.id));
            let scls = full.iter().filter(holds).map(|node| node.scl(pg));
            let behind = scls.filter(|scl| *scl < complete);
            behind.min().unwrap_or(Lsn::MAX)
        };
        let groups = (0..latest.pgs.len() as u32).map(PgId);
        Some((
            vdl,
            groups
                .map(at_all)
                .fold(vdl.min(latest.full_know()), Lsn::min),
        ))
    }

    /// A tail that is behind the collection floor, as one that was made anew, need not have what all full members have.
    fn pass_collected(&mut self, machine: usize, writer: InstanceId) {
        let latest = self.meta.latest();
        let Some(vdl) = self.writing().map(|writing| writing.writer().vdl()) else {
            return;
        };
        for tail in self.tails.intersection(self.machines[machine].ids) {
            for pg in (0..latest.pgs.len() as u32).map(PgId) {
                let Some(node) = self.present(tail, &latest) else {
                    continue;
                };
                let after = node.scl(pg);
                let Some(members) = latest.membership(pg).filter(|pg| pg.holds(tail)) else {
                    continue;
                };
                let members = members.nodes();
                let full = latest.full().intersection(members);
                let full = full.iter().map(|id| self.present(id, &latest));
                let others = self.tails.intersection(members).without(tail);
                let others = others.iter();
                let others = others.filter_map(|id| self.present(id, &latest)?.store.as_ref());
                let given_up = others.map(|store| latest.history.floor(store.released(pg)));
                let full = full.map(|node| Some(node?.scl(pg)));
                let upto = shared_by_full(full, given_up).min(vdl);
                if after >= latest.collection_floor || upto <= after {
                    continue;
                }
                let Some(writing) = self.writing() else {
                    continue;
                };
                let last = self.last_record(&writing.writer(), pg, upto);
                self.note(format_args!(
                    "{tail} need not have {pg} from {after} to {upto}"
                ));
                self.check_passed(pg, last, upto);
                if !self.settle_full(&latest, vdl) {
                    return;
                }
                let at = (tail, self.caller(writer));
                if let Err(error) = self.machines[machine].skip(at, (pg, after, upto), (last, vdl))
                {
                    return self.route(machine, None, vec![Out::Failed(error.to_string())]);
                }
            }
        }
        self.schedule_sync(machine);
    }

    /// The last record of a group up to an LSN, as the writer knows it or the next one names it.
    pub(crate) fn last_record(&self, writer: &Writer, pg: PgId, upto: Lsn) -> Lsn {
        if self.config.has(InjectedBug::GivenUpBetweenRecords) {
            return upto;
        }
        let latest = self.meta.latest();
        let named = |id| {
            let store = self.present(id, &latest)?.store.as_ref()?;
            store.last_upto(pg, upto, &latest.history).ok()?
        };
        let known = writer.last_upto(pg, upto);
        let known = known.or_else(|| writer.recipients(pg).iter().find_map(named));
        known.unwrap_or(upto)
    }

    /// What a tail notes as given up is the last record of the stretch. Only an LSN that a branch has left may lie behind that, for the next
    /// record links to it; or one below the floor, where nothing is cut.
    pub(crate) fn check_passed(&mut self, pg: PgId, last: Lsn, upto: Lsn) {
        let (latest, pages) = (self.meta.latest(), self.config.segment_pages);
        let first = u64::from(pg.0) * pages;
        let record = self.model.tail(first..first + pages, upto, &latest.history);
        let stays = last < latest.history.first_new_lsn() || last <= latest.collection_floor;
        if last < record || (last > record && !stays) {
            self.fail(format!(
                "tails: {pg} is given up to {last}, and ends with {record} there"
            ));
        }
    }

    /// Damage at a tail goes with its layer. One that stays has the tail made anew.
    pub(crate) fn mend_tails(&mut self) {
        for id in self.harmed.intersection(self.tails) {
            let store = self.machines[self.home[&id]]
                .nodes
                .get(&id)
                .and_then(|node| node.store.as_deref());
            let is_damaged =
                store.is_some_and(|store| store.is_alive() && !store.damage().is_empty());
            let looks = self.tail_looks.entry(id).or_default();
            *looks = if is_damaged { *looks + 1 } else { 0 };
            if *looks > LOOKS {
                *looks = 0;
                self.note(format_args!("{id} is given up: its damage stays"));
                self.lose(id);
                if !self.config.kind.mends() {
                    self.start_instance();
                }
            }
        }
    }

    /// What a tail has given up, every full copy has that is not lost: it may have nobody else to get it from [10].
    pub(crate) fn check_given_up(&mut self) {
        let latest = self.meta.latest();
        let sound = |id: &NodeId| !self.harmed.contains(*id);
        let present = |id: NodeId| self.present(id, &latest);
        for tail in self.tails.iter().filter(sound).filter_map(present) {
            for full in latest.full().iter().filter(sound).filter_map(present) {
                let both = [tail.id, full.id];
                let is_there =
                    |of: &Membership| of.settled() && both.iter().all(|id| of.holds(*id));
                let groups = (0..).map(PgId).zip(&latest.pgs);
                for (pg, _) in groups.filter(|(_, of)| is_there(of)) {
                    let released = tail.store.as_deref().map(|store| store.released(pg));
                    let upto = latest.history.floor(released.unwrap_or_default());
                    let tail_of = self.model.tail(self.pages_of(pg), upto, &latest.history);
                    if full.scl(pg) < tail_of {
                        let what = format!(
                            "[10] {} has given up {pg} to {upto}, of which {} has what is up to {}",
                            tail.id,
                            full.id,
                            full.scl(pg)
                        );
                        return self.fail(what);
                    }
                }
            }
        }
    }

    /// A recovery refuses the volume. So it must beyond the promise, once the full copies that had what tails have given up are lost.
    pub(crate) fn on_hole(&mut self, pg: PgId, after: Lsn, what: String) {
        let nodes = self
            .machines
            .iter()
            .flat_map(|machine| machine.nodes.values());
        let members = self.meta.latest().pgs[pg.0 as usize].nodes();
        let mut full = nodes.filter(|node| members.difference(self.tails).contains(node.id));
        let is_lost = !full.any(|node| node.alive() && node.scl(pg) > after);
        if !(self.config.beyond && self.config.tails && is_lost) {
            return self.fail(what);
        }
        self.note(format_args!("stopped: {what}"));
        self.report.stopped = Some(what);
    }

    /// At rest tails have nothing that all full members have.
    pub(crate) fn why_not_released(&self) -> String {
        if self.tails.is_empty() {
            return String::new();
        }
        let Some((_, upto)) = self.at_all_full(&self.meta.latest()) else {
            return "a full copy has not heard of the epoch".into();
        };
        let keeps = |id: &NodeId| {
            let node = self.machines[self.home[id]].nodes.get(id);
            let store = node.and_then(|node| node.store.as_deref());
            store.is_none_or(|store| store.unflushed_bytes() > 0 || store.holds_upto(upto))
        };
        match self.tails.iter().find(keeps) {
            Some(id) => format!("{id} keeps what all full copies have up to {upto}"),
            None => String::new(),
        }
    }

    fn writing(&self) -> Option<&Writing> {
        self.instances
            .get(&self.writer()?)
            .and_then(Instance::written)
    }

    /// A node of the manifest that runs and has its epoch: what its copies say is of the present History.
    pub(crate) fn present(&self, id: NodeId, latest: &Manifest) -> Option<&Node> {
        let machine = &self.machines[self.home[&id]];
        let node = machine
            .nodes
            .get(&id)
            .filter(|node| machine.up && node.alive())?;
        let known = machine.incarnation(id) == latest.node(id).map(|info| info.incarnation);
        (known && node.installed == latest.epoch).then_some(node)
    }
}

impl Machine {
    /// A tail of this epoch gives up its layers up to an LSN; gives their bytes.
    fn release(
        &mut self,
        id: NodeId,
        epoch: u64,
        (vdl, upto): (Lsn, Lsn),
        histories: &[Arc<History>],
    ) -> Result<u64, StoreError> {
        // Nobody tells the epoch to one whose copies have all gone to others.
        let may = |node: &&mut Node| {
            node.copies.is_empty() || node.installed == epoch && node.promised == epoch
        };
        let Some(node) = self.alive(id).filter(may) else {
            return Ok(0);
        };
        let holds = node
            .store
            .as_deref()
            .is_some_and(|store| store.holds_upto(upto));
        if !holds {
            return Ok(0);
        }
        settle(node, vdl)?;
        let store = node.store.as_deref();
        store.map_or(Ok(0), |store| store.release(upto, histories))
    }
}

/// Writes down what a node's copies have by now.
fn settle(node: &mut Node, vdl: Lsn) -> Result<(), StoreError> {
    node.hear_vdl(vdl);
    // Nothing at or below it is in a layer and needed to start again.
    let quiet = node.unsettled().map_or(vdl, |lsn| lsn.prev().min(vdl));
    let store = node.store.as_deref();
    store.map_or(Ok(()), |store| store.write_states(&node.states(), quiet))
}
