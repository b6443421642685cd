//! Carries the messages of [`aurora_coordinator::servers`].

use std::collections::BTreeMap;
use std::time::Duration;

use aurora_control::liveness::Downtimes;
use aurora_coordinator::Roster;
use aurora_coordinator::servers::{Fleet, Heartbeat, Outbox, Refusal, Server, TICK};
use aurora_node::wire::{Identity, Report, Request, WriterState};
use aurora_proto::{Manifest, NodeId, RecoveryError};

use crate::config::Scenario;
use crate::env::meta::MetaLink;
use crate::env::net::{Endpoint, InstanceId};
use crate::simulation::Simulation;
use crate::storage::machine::address_of;
use crate::writer::instance::{CLOCK_SPEED, Instance, Phase, Step};

/// For how many heartbeats a server may be silent.
const SILENT_TICKS: u32 = 10;

/// What an instance knows of the servers.
#[derive(Debug)]
pub(crate) struct Watch {
    pub(crate) fleet: Fleet,
    /// The number of each server's newest report. A connection keeps them in order, and the network does not.
    newest: BTreeMap<NodeId, u64>,
    heartbeat: Heartbeat,
    pub(crate) absences: Downtimes,
    /// The nodes of a recovery under way.
    pub(super) routed: Option<Box<Manifest>>,
}

impl Default for Watch {
    fn default() -> Watch {
        Watch {
            fleet: Fleet {
                servers: BTreeMap::new(),
                silent_after: TICK * SILENT_TICKS,
                is_in_process: false,
            },
            newest: BTreeMap::new(),
            heartbeat: Heartbeat::default(),
            absences: Downtimes::default(),
            routed: None,
        }
    }
}

impl Simulation {
    pub(crate) fn instance(&mut self, id: InstanceId) -> &mut Instance {
        self.instances.get_mut(&id).expect("instances stay listed")
    }

    /// Creates the nodes of a new volume.
    pub(crate) fn assign_first_nodes(&mut self, manifest: &Manifest) {
        for identity in (manifest.nodes.iter()).filter_map(|it| Identity::of(manifest, it.id)) {
            let (replaces, manifest) = (None, manifest.clone().into());
            let request = Request::Assign {
                replaces,
                identity,
                manifest,
            };
            self.on_server_request(
                self.home[&identity.node],
                Endpoint::Instance(InstanceId(1)),
                request,
            );
        }
        if let Some(writing) = self.writing_of(InstanceId(1)) {
            writing.roster = Roster::of_servers(manifest.clone());
        }
    }

    /// The identity that an instance expects of a node.
    pub(crate) fn identity_for(&self, id: InstanceId, node: NodeId) -> Option<Identity> {
        let (instance, latest) = (&self.instances[&id], self.meta.latest());
        let own = instance.written().map(|it| &it.roster.manifest);
        Identity::of(
            own.or(instance.watch.routed.as_deref()).unwrap_or(&latest),
            node,
        )
    }

    fn post(&mut self, id: InstanceId, out: Outbox) {
        if self.net.is_isolated(id) {
            return;
        }
        for (address, request) in out.requests {
            match self.config.servers {
                true => {
                    self.send_to_server(Endpoint::Instance(id), self.node_at(&address), request, 0)
                }
                false => self.assign_in_process(request),
            }
        }
        self.send(id, out.sends);
    }

    pub(crate) fn on_report(&mut self, to: InstanceId, node: NodeId, number: u64, report: Report) {
        let watch = &mut self.instance(to).watch;
        if watch.newest.get(&node) < Some(&number) {
            watch.newest.insert(node, number);
            let server = Server {
                report: Some(report),
                ..Server::default()
            };
            watch.fleet.servers.insert(address_of(node), server);
        }
    }

    /// Ages the reports by one heartbeat, and asks for new ones.
    fn send_heartbeats(&mut self, id: InstanceId, writer: Option<WriterState>) {
        let mut out = Outbox::default();
        for (node, machine) in self.home.clone() {
            let is_down = !self.machines[machine].up;
            let server = (self
                .instance(id)
                .watch
                .fleet
                .servers
                .entry(address_of(node)))
            .or_default();
            (server.age, server.is_down) = (server.age + TICK, is_down);
            server.report.take_if(|_| is_down);
            out.requests
                .push((address_of(node), Request::Heartbeat { writer }));
        }
        self.post(id, out);
    }

    /// Runs a writer's heartbeat. On servers, its round of maintenance follows.
    pub(crate) fn remind_nodes(&mut self, id: InstanceId) {
        if !self.config.servers {
            self.instance(id).watch.fleet = self.fleet_while_open();
        }
        // A server spends its limit by rounds, and those of a database run are far apart.
        let refill_bytes_per_s = (4 << 20) * self.config.time_scale;
        let Instance {
            phase: Phase::Writing(writing),
            watch,
            ..
        } = self.instance(id)
        else {
            return;
        };
        let (roster, mut out) = (&writing.roster, Outbox::default());
        let beat = (watch.heartbeat).tick(roster, || writing.writer(), &watch.fleet, &mut out);
        if let Some(epoch) = beat.fenced_by {
            writing.writer().on_fenced(epoch);
        }
        let state = WriterState {
            cluster: roster.manifest.cluster,
            epoch: roster.manifest.epoch,
            vdl: beat.vdl,
            background_bytes_per_s: 4 << 20,
            refill_bytes_per_s,
        };
        if watch.fleet.is_in_process {
            return self.post(id, out);
        }
        let unavailable = roster.unavailable(watch.fleet.serving(&roster.manifest));
        watch.absences.tick(TICK, unavailable);
        self.post(id, out);
        self.send_heartbeats(id, Some(state));
        if self.writer() == Some(id) {
            self.replace_nodes(id);
        }
    }

    /// Runs one tick of a recovery. To provoke a race, the instance sometimes pauses after it has read the manifest,
    /// while a rival claims the epoch.
    pub(crate) fn recover(&mut self, id: InstanceId) -> Step {
        match self.config.servers {
            true => self.send_heartbeats(id, None),
            false => self.instance(id).watch.fleet = self.fleet_at_open(),
        }
        let now_us = self.queue.now_us();
        let speed = CLOCK_SPEED / self.config.time_scale.min(10);
        let now = (Duration::from_micros(now_us * speed), now_us);
        loop {
            let (fate, mut out) = (self.draw_write_outcome(), Outbox::default());
            let (meta, Some(instance)) = (MetaLink(&self.meta, fate), self.instances.get_mut(&id))
            else {
                return Step::Nothing;
            };
            if matches!(instance.phase, Phase::Start) && !self.meta.is_lost() {
                instance.begin_recovery(meta, now_us);
                let can_claim = !self.config.servers && self.refusal().is_none();
                if can_claim && self.may_disturb_meta() && self.fault_rng.chance(40) {
                    let rival = self.start_instance();
                    return self.recover(rival);
                }
                continue;
            }
            match instance.recover(meta, now, &mut out) {
                Ok(None) => {}
                Ok(Some(Step::Claimed)) => self.on_step(id, Step::Claimed),
                Ok(Some(Step::Opened { .. }))
                    if self.config.kind == Scenario::Outages
                        && !self.check_recovery_after_outage(id) =>
                {
                    return Step::Nothing;
                }
                Ok(Some(step)) => {
                    self.post(id, out);
                    return step;
                }
                Err(refusal) => return self.on_refusal(id, refusal),
            }
        }
    }

    /// The newest instance tries again, as a supervisor would have it. Only a loss beyond the fault model, or the
    /// absence of a node, may leave a hole in the log.
    fn on_refusal(&mut self, id: InstanceId, refusal: Refusal) -> Step {
        let what = format!("[10] {id} cannot recover: {refusal:?}");
        match refusal {
            Refusal::Log(RecoveryError::MissingCommit { missing, .. }) if !missing.is_empty() => {}
            Refusal::Log(RecoveryError::Hole { .. } | RecoveryError::MissingCommit { .. })
                if self.config.kind == Scenario::Outages => {}
            Refusal::Log(RecoveryError::Hole { pg, after, .. }) => {
                return Step::Hole { pg, after, what };
            }
            Refusal::Log(_) | Refusal::Manifest(_) => return Step::Violation(what),
            _ => {}
        }
        let is_overtaken = self
            .instances
            .values()
            .any(|it| it.id > id && it.is_alive());
        self.instance(id).phase = if is_overtaken {
            Phase::Dead
        } else {
            Phase::Start
        };
        Step::Note(format!("{id} gives up: {refusal:?}"))
    }
}
