//! Volumes of which three nodes are log-only: the driver of [`aurora_coordinator::TailTrim`], and its checkers.
//!
//! A *log-only* copy, or *tail*, keeps recent redo records but no pages. It trims (discards) the records that all
//! *full* copies, which also keep pages, have received. A copy's *SCL* is the LSN up to which it has every record.

use aurora_coordinator::{Send, TailFacts, release_point};
use aurora_node::{Node, ToNode};
use aurora_page::Lsn;
use aurora_proto::{Manifest, Membership, NodeId, NodeSet};
use aurora_redo::PgId;

use crate::env::net::InstanceId;
use crate::managed::Occurrence;
use crate::simulation::Simulation;
use crate::writer::instance::{Instance, Writing};
use crate::writer::loads::Loads;

impl Simulation {
    /// Updates the set of log-only nodes after a membership change.
    pub(crate) fn set_tails(&mut self, tails: NodeSet) {
        self.tails = tails;
        for machine in &mut self.machines {
            machine.tails = tails;
        }
    }

    /// Runs one tick of the writer's trimming of log-only copies.
    pub(crate) fn trim_tails(&mut self, writer: InstanceId, sends: &mut Vec<Send>) {
        if self.tails.is_empty() {
            return;
        }
        let all = self.home.keys().copied();
        let store = |id| {
            self.machines[self.home[&id]]
                .nodes
                .get(&id)?
                .store
                .as_deref()
        };
        let answers = |id: &NodeId| store(*id).is_some_and(|it| it.is_alive());
        let has_layers = |id: &NodeId| store(*id).is_some_and(|it| it.holds_upto(Lsn::MAX));
        let mut facts = TailFacts {
            responsive: all
                .clone()
                .filter(answers)
                .collect::<NodeSet>()
                .difference(self.unreachable_nodes()),
            with_layers: all.filter(has_layers).collect(),
            is_loading: self.is_loading(),
        };
        let instance = &self.instances[&writer];
        if let Some(writing) = instance.written().filter(|_| self.config.servers) {
            facts = (instance.watch.fleet).tail_facts(&writing.roster.manifest, facts.is_loading);
        }
        let (asks, mut trim_messages) = (self.work.chance(100), Vec::new());
        let Some(Writing {
            volume,
            roster,
            tail_trim,
            ..
        }) = self.writing_of(writer)
        else {
            return;
        };
        let volume = volume.writer();
        tail_trim.tick(roster, &volume, facts, &mut trim_messages);
        for node in roster.manifest.nodes_in_groups().iter().filter(|_| asks) {
            roster.ask_if_behind(&volume, node, sends);
        }
        drop(volume);
        for (_, message) in &trim_messages {
            if let ToNode::Skip { pg, upto, last, .. } = message
                && self.writer() == Some(writer)
            {
                self.check_skip(*pg, *last, *upto);
                self.count(Occurrence::TailSkippedRange);
            }
        }
        sends.append(&mut trim_messages);
    }

    /// Whether a bulk load may be running. Its blobs must be kept, because more references may follow.
    fn is_loading(&self) -> bool {
        match self.is_database() {
            true => self
                .session()
                .is_none_or(|session| session.engine().is_loading()),
            false => self.loads.as_ref().is_some_and(Loads::is_loading),
        }
    }

    /// The LSN up to which all full copies are complete. `None` if one of them is unavailable.
    fn full_copies_complete_to(&self, latest: &Manifest) -> Option<Lsn> {
        let (writer, present) = (self.writing()?.writer(), |id| self.present(id, latest));
        let scl = |pg, id| present(id).map_or(Lsn::NONE, |node| node.scl(pg));
        let upto = release_point(latest, writer.vdl(), |pg| writer.pgcl(pg), scl);
        latest
            .full()
            .iter()
            .all(|id| present(id).is_some())
            .then_some(upto)
    }

    /// Checks a `Skip` message, which advances a log-only copy to `upto`. The copy records `last` as its last discarded
    /// record, so `last` must be the LSN of the group's last record at or below `upto`. A higher value is valid in two
    /// cases. One is that `last` is below the current writer's first LSN, because the group's next record then links
    /// back to `last`. The other is that `last` is at or below the GC horizon, where the log is never truncated.
    fn check_skip(&mut self, pg: PgId, last: Lsn, upto: Lsn) {
        let (latest, pages) = (self.meta.latest(), self.config.segment_pages);
        let first = u64::from(pg.0) * pages;
        let record = self.model.tail(first..first + pages, upto, &latest.history);
        let stays = last < latest.history.first_new_lsn() || last <= latest.collection_floor;
        if last < record || (last > record && !stays) {
            self.fail(format!(
                "tails: {pg} is truncated to {last}, and ends with {record} there"
            ));
        }
    }

    /// Checks that every healthy full copy has the records that a log-only copy has discarded, because the full copy
    /// may have no other source for them [10].
    pub(crate) fn check_discarded(&mut self) {
        let latest = self.meta.latest();
        let sound = |id: &NodeId| !self.data_loss_nodes.contains(*id);
        let present = |id: NodeId| self.present(id, &latest);
        for tail in self.tails.iter().filter(sound).filter_map(present) {
            for full in latest.full().iter().filter(sound).filter_map(present) {
                let both = [tail.id, full.id];
                let is_present =
                    |of: &Membership| of.settled() && both.iter().all(|id| of.holds(*id));
                let groups = (0..).map(PgId).zip(&latest.pgs);
                for (pg, _) in groups.filter(|(_, of)| is_present(of)) {
                    let released = tail.store.as_deref().map(|store| store.released(pg));
                    let upto = latest.history.floor(released.unwrap_or_default());
                    let tail_of = self.model.tail(self.pages_of(pg), upto, &latest.history);
                    if full.scl(pg) < tail_of {
                        let what = format!(
                            "[10] {} has truncated {pg} to {upto}, of which {} has what is up to {}",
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

    /// Handles a recovery that finds a hole in the log. That is valid only outside the fault model, when no surviving
    /// full copy has the records that log-only copies discarded.
    pub(crate) fn on_hole(&mut self, pg: PgId, after: Lsn, what: String) {
        let nodes = self
            .machines
            .iter()
            .flat_map(|machine| machine.nodes.values());
        let membership = self.meta.latest().pgs[pg.0 as usize].nodes();
        let mut full = nodes.filter(|node| membership.difference(self.tails).contains(node.id));
        let is_lost = !full.any(|node| node.alive() && node.scl(pg) > after);
        if !(self.config.beyond && self.config.tails && is_lost) {
            return self.fail(what);
        }
        self.note(format_args!("stopped: {what}"));
        self.report.stopped = Some(what);
    }

    /// Explains why trimming is unfinished. Returns an empty string once the log-only nodes have discarded every record
    /// that all full copies have.
    pub(crate) fn why_not_released(&self) -> String {
        if self.tails.is_empty() {
            return String::new();
        }
        let Some(upto) = self.full_copies_complete_to(&self.meta.latest()) else {
            return "a full copy has not heard of the epoch".into();
        };
        let keeps = |id: &NodeId| {
            let store = self.machines[self.home[id]].node_store(*id);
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

    /// Node `id`, if it is running with the manifest's incarnation and epoch. Its SCLs then refer to the current
    /// timeline.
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
