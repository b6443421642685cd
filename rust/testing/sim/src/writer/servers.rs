//! Carries the messages of [`aurora_coordinator::servers`] for an instance whose nodes are on storage servers.

use std::collections::BTreeMap;
use std::slice::from_ref;
use std::time::Duration;

use aurora_control::liveness::Downtimes;
use aurora_coordinator::servers::{
    self, Assignment, Fleet, Heartbeat, NodeChange, Outbox, Refusal, Replacer, Server,
    ServerRecovery, Spare, TICK,
};
use aurora_coordinator::{Rebuilder, Roster, rebuild};
use aurora_node::wire::{Identity, Report, Request, WriterState};
use aurora_proto::{Manifest, MetaStore, NodeId, NodeInfo, NodeSet, RecoveryError};

use crate::config::Scenario;
use crate::env::meta::MetaLink;
use crate::env::net::{Endpoint, InstanceId};
use crate::managed::Occurrence;
use crate::simulation::Simulation;
use crate::storage::machine::address_of;
use crate::writer::instance::{Instance, POST_CRASH_WAIT_US, Phase, Step, Writing};

/// A recovery's clock runs so many times as fast as that of a page-level run, so that its timeouts fit into one.
const CLOCK_SPEED: u64 = 100;
/// In heartbeats: how long a server may be silent, and how long a node may be absent before it is rebuilt.
const SILENT_TICKS: u32 = 10;
const REBUILD_TICKS: u32 = 3;

/// What an instance knows of the servers.
#[derive(Debug)]
pub(crate) struct Watch {
    pub(crate) fleet: Fleet,
    /// The number of each server's newest report. A connection keeps them in order, and the network does not.
    newest: BTreeMap<NodeId, u64>,
    heartbeat: Heartbeat,
    absences: Downtimes,
    /// The nodes of a recovery under way.
    routed: Option<Box<Manifest>>,
}

impl Default for Watch {
    fn default() -> Watch {
        Watch {
            fleet: Fleet {
                servers: BTreeMap::new(),
                silent_after: TICK * SILENT_TICKS,
            },
            newest: BTreeMap::new(),
            heartbeat: Heartbeat::default(),
            absences: Downtimes::default(),
            routed: None,
        }
    }
}

impl Simulation {
    fn instance(&mut self, id: InstanceId) -> &mut Instance {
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
            self.send_to_server(Endpoint::Instance(id), self.node_at(&address), request, 0);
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

    /// Runs a writer's heartbeat, and then its round of maintenance.
    pub(crate) fn beat_on_servers(&mut self, id: InstanceId) {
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
        self.post(id, out);
        self.send_heartbeats(id, Some(state));
        if self.writer() == Some(id) {
            self.replace_nodes(id);
        }
    }

    fn replace_nodes(&mut self, id: InstanceId) {
        let wall_us = self.queue.now_us();
        let Instance {
            phase: Phase::Writing(writing),
            watch,
            ..
        } = self.instance(id)
        else {
            return;
        };
        let (roster, fleet, manifest) = (&writing.roster, &watch.fleet, &writing.roster.manifest);
        let unavailable = roster.unavailable(fleet.serving(manifest));
        watch.absences.tick(TICK, unavailable);
        let replacer = Replacer {
            fleet,
            manifest,
            roster,
            absence: &|node| watch.absences.of(node),
            rebuild_after: TICK * REBUILD_TICKS,
            replace_after: Duration::MAX,
        };
        let lacks_quorum = writing.writer().is_blocked_without(unavailable);
        if lacks_quorum && replacer.is_any_due() && ServerRecovery::could_rebuild(manifest, fleet) {
            self.instance(id).phase = Phase::Dead;
            let next = self.start_instance();
            return self.note(format_args!("{id} has lost its quorum, so {next} recovers"));
        }
        for change in replacer.changes(|| writing.writer(), wall_us) {
            let NodeChange::Replaced(spare, node, why) = change else {
                return self.fail(format!("{id} finds a node at another address: {change:?}"));
            };
            self.note(format_args!("{id} wants to rebuild {}: {why}", node.id));
            let mut on_spare = SpareRebuild {
                sim: self,
                writer: id,
                spare: *spare,
                has_joined: false,
            };
            if rebuild(&mut on_spare, &[node]).is_err() || on_spare.has_joined {
                break;
            }
        }
    }

    /// Runs one tick of a recovery.
    pub(crate) fn recover_on_servers(&mut self, id: InstanceId) -> Step {
        self.send_heartbeats(id, None);
        let (now_us, speed) = (
            self.queue.now_us(),
            CLOCK_SPEED / self.config.time_scale.min(10),
        );
        loop {
            let (fate, mut out) = (self.draw_write_outcome(), Outbox::default());
            let (meta, Some(instance)) = (MetaLink(&self.meta, fate), self.instances.get_mut(&id))
            else {
                return Step::Nothing;
            };
            if matches!(instance.phase, Phase::Start) && !self.meta.is_lost() {
                (instance.read, instance.began_us) = (None, now_us);
                instance.read_manifest(meta);
                let wait = Duration::from_micros(POST_CRASH_WAIT_US * CLOCK_SPEED);
                instance.phase = Phase::OnServers(ServerRecovery::new(wait, false).into());
            }
            let (Phase::OnServers(recovery), Some(stored)) = (&mut instance.phase, &instance.read)
            else {
                return Step::Nothing;
            };
            let now = (Duration::from_micros(now_us * speed), now_us);
            match recovery.tick(now, stored, &instance.watch.fleet, &mut out) {
                Ok(servers::Step::Wait) => {
                    self.post(id, out);
                    return Step::Nothing;
                }
                Ok(servers::Step::Survey) => {}
                Ok(servers::Step::Route(manifest)) => instance.watch.routed = Some(manifest),
                Ok(servers::Step::Claim { manifest, .. }) => {
                    if let Err(step) = instance.write_manifest(meta, &manifest) {
                        return step;
                    }
                    (instance.epoch, instance.read) = (manifest.epoch, Some(*manifest));
                    let epoch = instance.epoch;
                    self.note(format_args!("{id} takes e{epoch}"));
                }
                Ok(servers::Step::Open {
                    manifest, opener, ..
                }) => {
                    let plan = opener.plan().expect("a recovery ends with a plan");
                    let step = instance.open_with(meta, plan, *manifest);
                    let Some(writing) = instance.writing() else {
                        return step;
                    };
                    writing.roster = Roster::of_servers(Manifest::clone(&self.meta.latest()));
                    let goes_on = self.config.kind != Scenario::Outages
                        || self.check_recovery_after_outage(id);
                    return if goes_on { step } else { Step::Nothing };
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

/// Rebuilds a node on a spare. Its request bypasses the network, because [`rebuild`] waits for the outcome.
struct SpareRebuild<'s> {
    sim: &'s mut Simulation,
    writer: InstanceId,
    spare: Spare,
    has_joined: bool,
}

impl Rebuilder for SpareRebuild<'_> {
    type Node = NodeId;
    type Error = ();

    fn forget(&mut self, nodes: NodeSet) -> bool {
        (self.sim.writing_of(self.writer)).is_some_and(|it: &mut Writing| {
            let is_safe = it.writer().forget(nodes);
            if is_safe {
                it.roster.retire(nodes);
            }
            is_safe
        })
    }

    fn create(&mut self, info: &NodeInfo) -> Result<NodeId, ()> {
        let (sim, mut out) = (&mut *self.sim, Outbox::default());
        if sim.unreachable_nodes().contains(info.id) || sim.net.is_isolated(self.writer) {
            return Err(());
        }
        sim.data_loss_nodes.insert(info.id);
        let manifest = sim.meta.latest().with_rebuilt_nodes(from_ref(info));
        let mut assignment = Assignment::new(&manifest, from_ref(&self.spare), Duration::ZERO);
        assignment.tick(
            Duration::ZERO,
            &sim.instance(self.writer).watch.fleet,
            &mut out,
        );
        let machine = sim.home[&info.id];
        for (_, request) in out.requests {
            sim.on_server_request(machine, Endpoint::Instance(self.writer), request);
        }
        let is_created = sim.machines[machine].incarnation(info.id) == Some(info.incarnation);
        is_created.then_some(info.id).ok_or(())
    }

    fn record(&mut self, nodes: &[NodeInfo]) -> Result<(), ()> {
        let next = self.sim.meta.latest().with_rebuilt_nodes(nodes);
        self.sim.meta.cas(next.version - 1, &next).map_err(drop)?;
        self.sim
            .writing_of(self.writer)
            .ok_or(())?
            .roster
            .adopt(&next);
        Ok(())
    }

    fn join(&mut self, node: NodeId) {
        self.has_joined = true;
        self.sim.count(Occurrence::NodeRebuilt);
        self.sim.repeat_old_acks(node, None);
        self.sim.check_not_overcounted(self.writer, node, None);
    }
}
