//! The simulated cluster's normal work between injected faults: writes, compaction and restarts.

use aurora_coordinator::Send;
use aurora_proto::Refused;

use crate::check::model::ModelMtr;
use crate::config::Scenario;
use crate::env::meta::WriteOutcome;
use crate::env::net::InstanceId;
use crate::simulation::messages::Event;
use crate::simulation::{ORIGIN, Simulation};
use crate::writer::instance::{Instance, Phase};
use crate::writer::random_mtrs::{self, Draft};

impl Simulation {
    /// Randomly chooses whether the next manifest write succeeds normally, is repeated, or loses its request or reply.
    /// Runs that check failover times get no such faults.
    pub(crate) fn draw_write_outcome(&mut self) -> WriteOutcome {
        let fates = [
            WriteOutcome::Repeated,
            WriteOutcome::AnswerLost,
            WriteOutcome::RequestLost,
        ];
        match self.may_disturb_meta() && self.fault_rng.chance(60) {
            true => *self.fault_rng.pick(&fates),
            false => WriteOutcome::Answered,
        }
    }

    pub(crate) fn may_disturb_meta(&self) -> bool {
        !self.ending && !self.config.kind.is_managed() && self.machines.len() > 1
    }

    /// One writer tick: appends random MTRs, sends batches and retransmits to lagging copies.
    pub(crate) fn write(&mut self, id: InstanceId, sends: &mut Vec<Send>) {
        let count = if self.ending || self.is_database() {
            0
        } else {
            self.work.below(4)
        };
        for _ in 0..count {
            self.append(id);
        }
        let is_heartbeat_due = self.work.chance(250);
        let Some(writing) = self.instances.get_mut(&id).and_then(Instance::writing) else {
            return;
        };
        // A writer that knows that it is fenced sends nothing.
        if writing.writer().fenced_by().is_some() {
            return;
        }
        writing.send(sends);
        if is_heartbeat_due {
            self.remind_nodes(id);
        }
    }

    pub(crate) fn append(&mut self, id: InstanceId) {
        let (segment_pages, clock_us) = (self.config.segment_pages, self.clock_us());
        let Some(writing) = self.instances.get_mut(&id).and_then(Instance::writing) else {
            return;
        };
        let pages = writing.writer().pgs() as u64 * segment_pages;
        self.commit_us += 1 + self.work.below(50) as i64;
        self.commit_us = self.commit_us.max(clock_us);
        let draft = random_mtrs::draft(
            &mut self.work,
            &self.table,
            &writing.latest_pages,
            pages,
            self.commit_us,
        );
        self.append_and_record(id, draft);
    }

    /// Has the writer assign LSNs to an MTR, and records the MTR in the model.
    pub(crate) fn append_and_record(&mut self, id: InstanceId, draft: Draft) {
        let Some(instance) = self.instances.get_mut(&id) else {
            return;
        };
        let epoch = instance.epoch;
        let Some(writing) = instance.writing() else {
            return;
        };
        let appended = writing.writer().append(draft.mtr);
        match appended {
            Ok(aurora_proto::AssignedLsns { base, last }) => {
                writing.appended += 1;
                let mut lsn = base;
                for (page, _) in &draft.changes {
                    writing.latest_pages.entry(*page).or_default().0 = lsn;
                    lsn = lsn.next();
                }
                for (page, content) in draft.after {
                    writing.latest_pages.entry(page).or_default().1 = content;
                }
                let time_us = self.commit_us;
                let mtr = ModelMtr {
                    origin: ORIGIN,
                    base,
                    last,
                    time_us,
                    epoch,
                    acknowledged: false,
                };
                self.note(format_args!(
                    "{id} numbers {base}..{last}: {:?}",
                    draft.changes
                ));
                if let Err(what) = self.model.record_mtr(mtr, &draft.changes) {
                    self.fail(what);
                }
            }
            Err(
                refused @ (Refused::BackPressure { .. }
                | Refused::Fenced { .. }
                | Refused::Branching),
            ) => {
                self.note(format_args!("{id} {refused}"));
                if matches!(refused, Refused::Fenced { .. })
                    && let Some(instance) = self.instances.get_mut(&id)
                {
                    instance.phase = Phase::Dead;
                }
            }
            Err(refused) => self.fail(format!("{id} is refused: {refused}")),
        }
    }

    pub(crate) fn on_maintenance(&mut self, machine: usize, boot: u64) {
        if !self.machines[machine].up || self.machines[machine].boot != boot {
            return;
        }
        match self.config.servers {
            true => self.tend_server(machine),
            false => self.tend_nodes(machine),
        }
        if !self.machines[machine].up {
            return;
        }
        if let Some(what) = self.machines[machine].image_above(self.durable) {
            return self.fail(what);
        }
        let delay = self.work.between(3_000, 9_000) * self.config.time_scale;
        self.queue
            .after(delay, Event::Maintenance { machine, boot });
    }

    fn tend_nodes(&mut self, machine: usize) {
        // Every simulated node message names a database instance as its sender, so use the newest one. Gossip itself
        // runs only between storage nodes, but it can trigger a blob transfer, which needs a reply address.
        let from = self.caller(self.newest_instance());
        self.gossip(machine, from);
        for id in self.machines[machine].ids {
            self.repair_corruption(id);
        }
        if !self.machines[machine].up {
            return;
        }
        let (manifest, is_requested) = (self.manifest_with_newcomers(), self.requests_flush());
        let before = self.machines[machine].disk.operations();
        let done = self.machines[machine].tend(&manifest, is_requested, self.data_loss_nodes);
        self.charge_disk_time(machine, before);
        self.note(format_args!("m{machine} tends its layers"));
        if let Err(error) = done {
            self.on_disk_failure(machine, error);
        }
    }

    /// Randomly asks for a flush, as backups, loads and released groups do.
    pub(crate) fn requests_flush(&mut self) -> bool {
        self.work.chance(100)
    }

    /// Cuts a machine's power and schedules its restart. If it is the only machine, all instances die too.
    pub(crate) fn crash(&mut self, machine: usize) {
        let seed = self.fault_rng.bits();
        self.note(format_args!("m{machine} crashes"));
        self.machines[machine].crash(seed);
        if self.machines.len() == 1 {
            self.instances
                .values_mut()
                .for_each(|instance| instance.phase = Phase::Dead);
            let id = self.start_instance();
            self.note(format_args!("{id} will take over"));
        }
        let delay = if self.ending {
            1_000
        } else {
            self.fault_rng.between(1_000, 60_000) * self.config.time_scale
        };
        self.queue.after(delay, Event::Boot { machine });
    }

    pub(crate) fn boot(&mut self, machine: usize) {
        if self.machines[machine].up {
            return;
        }
        self.report.boots += 1;
        let manifest = self.manifest_with_newcomers();
        match self.machines[machine].start(&manifest) {
            Ok(notes) => notes
                .into_iter()
                .for_each(|what| self.note(format_args!("m{machine} starts: {what}"))),
            Err(error) => return self.fail(format!("m{machine} cannot start: {error}")),
        }
        if self.config.kind == Scenario::ZoneWals && !self.repair_and_convert_wals(machine) {
            return;
        }
        self.note_lost(machine);
        self.check_acknowledged(machine);
        self.count_replay(machine);
        let boot = self.machines[machine].boot;
        self.queue.after(
            self.config.net.delay_us_max,
            Event::Maintenance { machine, boot },
        );
    }
}
