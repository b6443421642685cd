//! Writer heartbeats. When the failure detector misses them, a new instance recovers the volume.
//!
//! The detector cannot distinguish a dead process from an isolated or paused one. Two writers may then run, and only
//! fencing keeps that safe [12].

use aurora_control::Detector;

use super::{DETECTION_TICKS, Occurrence};
use crate::config::Config;
use crate::env::net::{Endpoint, InstanceId};
use crate::faults::transient::Process;
use crate::simulation::Simulation;
use crate::writer::instance::Instance;

#[derive(Debug)]
pub(super) struct Heartbeats {
    detector: Detector,
    /// Live writers that were declared dead and do not know it yet.
    suspected: Vec<InstanceId>,
}

impl Heartbeats {
    pub(super) fn new(config: &Config) -> Heartbeats {
        Heartbeats {
            detector: Detector::new((DETECTION_TICKS * config.tick_us()) as i64),
            suspected: Vec::new(),
        }
    }
}

fn is_fenced(instance: &Instance) -> bool {
    instance
        .written()
        .is_some_and(|writing| writing.writer().fenced_by().is_some())
}

impl Simulation {
    /// Whether an instance is running, connected and not known to be fenced.
    pub(super) fn is_reachable(&self, id: InstanceId) -> bool {
        let instance = &self.instances[&id];
        instance.is_alive()
            && !is_fenced(instance)
            && !self.net.is_isolated(id)
            && !self.is_paused(Process::Instance(id))
    }

    /// Sends an instance's heartbeat, which may be lost like any message.
    pub(crate) fn beat(&mut self, id: InstanceId) {
        let suspected = &mut self.managed.heartbeats.suspected;
        if suspected.contains(&id) && is_fenced(&self.instances[&id]) {
            suspected.retain(|other| *other != id);
            self.count(Occurrence::WriterFenced);
        }
        let mut arrivals = (self.net).arrivals(Endpoint::Instance(id), Endpoint::Detector);
        if self.is_reachable(id) && arrivals.next().is_some() {
            let now_us = self.queue.now_us();
            self.managed
                .heartbeats
                .detector
                .record_heartbeat(&id.to_string(), now_us as i64);
            self.managed.outages.record_heartbeat(id, now_us);
        }
    }

    /// Starts another instance if the newest one, writing or recovering, has sent no heartbeat for too long.
    pub(super) fn detect_dead_writer(&mut self) {
        let id = self.newest_instance();
        let (name, now_us) = (id.to_string(), self.queue.now_us() as i64);
        let detector = &mut self.managed.heartbeats.detector;
        let Some(silence_us) = detector.check(&name, false, now_us) else {
            return;
        };
        self.check_suspicion(id);
        if self.writer() == Some(id) {
            self.managed.heartbeats.suspected.push(id);
            self.count(Occurrence::WriterSuspected);
        } else if !self.instances[&id].is_alive() {
            self.count(Occurrence::WriterDead);
        }
        self.count_if_moving(Occurrence::FailoverWhileMoving);
        if self.has_grown_in_repair() {
            self.count(Occurrence::FailoverInRepairInGrowth);
        }
        let next = self.start_instance();
        self.note(format_args!(
            "{id} was silent for {silence_us} us, {next} takes over"
        ));
    }
}
