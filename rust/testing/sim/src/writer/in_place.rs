//! The simulated nodes as those of an embedded cluster, which a [`Switch`] moves to a new timeline without a recovery.

use aurora_coordinator::{LocalVolume, Switch};
use aurora_node::Node;
use aurora_page::Lsn;
use aurora_proto::{Link, Manifest, MetaStore, NodeId};
use aurora_redo::PgId;
use aurora_store::LogEntry;

use crate::simulation::Simulation;
use crate::storage::machine::Machine;
use crate::writer::instance::{Instance, Phase};

impl Simulation {
    /// Randomly chooses to switch in place, and lets the WAL writes finish, as taking their locks does. As in one
    /// process, every node must run and follow the writer. Scripts wait for recoveries, so they never switch in place.
    pub(crate) fn prepare_switch_in_place(&mut self) -> bool {
        let is_allowed = self.config.kind.keeps_abandoned() && self.config.script.is_none();
        if !is_allowed || !self.fault_rng.chance(500) {
            return false;
        }
        for index in 0..self.machines.len() {
            self.on_sync(index, self.machines[index].boot);
        }
        let latest = self.meta.latest();
        let follows = |node: &Node| node.alive() && node.follows(&latest);
        let is_ready = |it: &Machine| it.up && it.log.is_some() && it.nodes.values().all(follows);
        let writing = self.writer().and_then(|id| self.instances[&id].written());
        let Some(writing) = writing.filter(|_| self.machines.iter().all(is_ready)) else {
            return false;
        };
        // A backtrack needs a writer with nothing in flight. That is rare, so an injected crash brings it about.
        let vdl = writing.writer().vdl();
        if writing.writer().last_assigned_lsn() > vdl {
            let Ok(switch) = Switch::after_crash(&latest, vdl) else {
                return false;
            };
            self.note(format_args!("the writer crashes at {vdl}"));
            self.switch_in_place(&switch);
        }
        true
    }

    /// A disk that fails ends the process, so the switch may stop at any step.
    pub(crate) fn switch_in_place(&mut self, switch: &Switch) {
        match switch.run_in_place(self) {
            Ok(()) => {
                self.report.switched_in_place += 1;
                self.on_opened(self.newest_instance(), switch.at);
            }
            Err(None) => {}
            Err(Some((machine, error))) => {
                self.replace_instances();
                self.on_disk_failure(machine, error);
            }
        }
    }

    fn replace_instances(&mut self) {
        (self.instances.values_mut()).for_each(|it| it.phase = Phase::Dead);
        self.start_instance();
    }

    /// Stores the manifest of a switch, and returns whether that succeeded.
    pub(crate) fn store_switch(&mut self, next: &Manifest) -> bool {
        let latest = self.meta.latest();
        if self.meta.cas(latest.version, next).is_err() {
            return false;
        }
        // Cap the recorded acknowledgements at the LSN where the timelines diverge, because copies need not keep later
        // records.
        let shared = latest.history.common_prefix(&next.history);
        for machine in &mut self.machines {
            machine.last_backtrack = (next.epoch, shared);
            let acked = machine.acked.values_mut();
            acked.for_each(|acked| *acked = shared.min(*acked));
        }
        true
    }
}

impl LocalVolume for Simulation {
    /// The machine whose disk has failed, with its error. `None` if the manifest was not stored.
    type Error = Option<(usize, String)>;

    fn store(&mut self, next: &Manifest) -> Result<(), Self::Error> {
        self.store_switch(next).then_some(()).ok_or(None)
    }

    fn log_epoch(&mut self, next: &Manifest) -> Result<(), Self::Error> {
        for (index, machine) in self.machines.iter().enumerate() {
            let entry = [LogEntry::install(machine.ids, next)];
            let logged = machine
                .log
                .iter()
                .try_for_each(|log| log.append(&entry).map(drop));
            logged.map_err(|error| (index, error.to_string()))?;
        }
        Ok(())
    }

    fn ends(&self, pg: PgId, at: Lsn) -> (Lsn, Option<Lsn>) {
        let writing = self.instances.values().filter_map(Instance::written);
        let newest = writing.max_by_key(|it| it.roster.manifest.epoch);
        let writer = newest.expect("a switch has a writer").writer();
        (writer.tail(pg), writer.last_upto(pg, at))
    }

    fn for_each_node(&mut self, visit: impl FnMut(&mut Node)) {
        let machines = self.machines.iter_mut();
        machines
            .flat_map(|it| it.nodes.values_mut())
            .for_each(visit);
    }

    fn links(&self, node: NodeId, pg: PgId, above: Lsn) -> Vec<Link> {
        let store = self.machines[self.home[&node]].node_store(node);
        (store.and_then(|it| it.links(pg, above).ok())).unwrap_or_default()
    }

    fn replace_writer(&mut self, switch: &Switch, install: impl FnOnce(&mut Self) -> Vec<Lsn>) {
        let tails = install(self);
        self.replace_instances();
        let id = self.newest_instance();
        let instance = Instance::at(id, &self.meta.latest(), switch.at, &tails);
        self.instances.insert(id, instance);
    }

    fn persist_states(&mut self, closed: Lsn, _: bool) -> Result<(), Self::Error> {
        for (index, machine) in self.machines.iter_mut().enumerate() {
            let mut states = machine.nodes.values_mut().filter_map(Node::states);
            let written = states.try_for_each(|it| it.write(closed));
            written.map_err(|error| (index, error.to_string()))?;
            // The new writer of an embedded cluster takes every SCL as an acknowledgement.
            let copies = machine.nodes.values().flat_map(|it| it.copies.values());
            let acks = Vec::from_iter(copies.map(|it| it.ack()));
            (machine.acked).extend(acks.iter().map(|it| ((it.node, it.pg), it.scl)));
        }
        Ok(())
    }
}
