//! A simulation run: machines, network, metadata store and instances, and its event loop.

pub mod budget;
pub mod message_digest;
pub mod messages;
pub(crate) mod routine;
mod stragglers;
pub mod trace;
pub(crate) mod transport;

use std::collections::BTreeMap;
use std::sync::Arc;

use aurora_control::Placement;
use aurora_page::{Lsn, PageId, VolumeId};
use aurora_proto::{Manifest, MetaStore, NewCluster, NodeId, NodeInfo, NodeSet};
use aurora_redo::{History, PgId};

use crate::backup::{Backup, BackupEvent};
use crate::check::model::{Model, Table};
use crate::clones::Clones;
use crate::config::{Config, Scenario};
use crate::database::DatabaseLayer;
use crate::database::session::ClientContext;
use crate::env::meta::SimMeta;
use crate::env::net::{InstanceId, Net};
use crate::env::queue::Queue;
use crate::env::rng::{Draws, Rng};
use crate::faults::manifest_loss::ManifestLoss;
use crate::faults::transient::{End, Process};
use crate::managed::Managed;
use crate::report::Report;
use crate::script::Progress;
use crate::simulation::budget::WorkDone;
use crate::simulation::messages::Event;
use crate::simulation::trace::Trace;
use crate::storage::machine::{CLUSTER, Machine, address_of};
use crate::writer::instance::{Instance, Phase, Step, Writing};
use crate::writer::loads::Loads;
use crate::writer::questions::ServerQueries;

/// The origin (volume id) of the records of a run.
pub const ORIGIN: VolumeId = VolumeId(1);
/// The time allowed for quiescing after the faults end, before scaling by `time_scale`.
const QUIESCE_US_MAX: u64 = 2_000_000;

/// The whole state of one simulation run.
#[derive(Debug)]
pub struct Simulation {
    pub(crate) config: Config,
    pub(crate) fault_rng: Rng,
    pub(crate) work: Rng,
    /// How long each machine's syncs take. Their number follows that of the messages, so they do not draw from `work`.
    sync_delays: Draws,
    pub(crate) queue: Queue<Event>,
    pub(crate) trace: Trace,
    pub(crate) net: Net,
    pub(crate) meta: SimMeta,
    pub(crate) machines: Vec<Machine>,
    stragglers: stragglers::Stragglers,
    pub(crate) home: BTreeMap<NodeId, usize>,
    /// The log-only nodes.
    pub(crate) tails: NodeSet,
    pub(crate) instances: BTreeMap<InstanceId, Instance>,
    pub(crate) model: Model,
    pub(crate) table: Table,
    /// Nodes whose data may be missing or corrupt. The fault model allows one zone plus one node.
    pub(crate) data_loss_nodes: NodeSet,
    pub(crate) incarnations: BTreeMap<NodeId, u64>,
    pub(crate) ending: bool,
    pub(crate) report: Report,
    pub(crate) commit_us: i64,
    pub(crate) database: Option<DatabaseLayer>,
    pub(crate) backup: Option<Backup>,
    pub(crate) clones: Option<Clones>,
    pub(crate) loads: Option<Loads>,
    pub(crate) manifest_loss: Option<ManifestLoss>,
    pub(crate) questions: Option<ServerQueries>,
    pub(crate) ends: BTreeMap<u64, End>,
    pub(crate) ends_begun: u64,
    pub(crate) paused: BTreeMap<Process, u64>,
    pub(crate) managed: Managed,
    /// The highest VDL reached so far.
    pub(crate) durable: Lsn,
    pub(crate) progress: Progress,
    effort: WorkDone,
    failure: Option<String>,
}

impl Simulation {
    /// Runs a configuration to its end.
    pub fn run(config: Config) -> Report {
        Simulation::run_caught(config, Trace::default())
    }

    /// Like [`Simulation::run`], but keeps the text of the trace in the report.
    pub fn run_traced(config: Config) -> Report {
        Simulation::run_caught(config, Trace::kept())
    }

    /// Runs with the configured bug enabled. A panic is reported like any other failure, with the trace up to that
    /// point.
    fn run_caught(config: Config, trace: Trace) -> Report {
        aurora_page::injected_bug::set(config.bug);
        aurora_page::mark::record(config.script.is_some());
        let report = match config.kind {
            Scenario::Shared => crate::shared::run(config, trace),
            _ => Simulation::run_volume(config, trace),
        };
        aurora_page::injected_bug::set(None);
        aurora_page::mark::record(false);
        report
    }

    fn run_volume(config: Config, trace: Trace) -> Report {
        let seed = config.seed;
        match caught(|| Simulation::new(config, trace)) {
            Ok(Ok(mut sim)) => {
                if let Err(what) = caught(|| sim.play()) {
                    sim.fail(what);
                }
                sim.finish()
            }
            Ok(Err(what)) | Err(what) => Report {
                failure: Some(format!("the run cannot begin: {what}")),
                ..Report::blank(seed)
            },
        }
    }

    fn play(&mut self) {
        if self.is_database() {
            self.open_session(InstanceId(1));
            self.start_clients();
        }
        while self.failure.is_none() && self.report.stopped.is_none() {
            let Some(event) = self.queue.pop() else {
                break;
            };
            self.on_event(event);
        }
    }

    fn new(config: Config, trace: Trace) -> Result<Simulation, String> {
        let mut rng = Rng::new(config.seed);
        let (manifest, mut machines) = (first_manifest(&config), Vec::new());
        let mut home = BTreeMap::new();
        for index in 0..config.machines {
            let ids: NodeSet = (0..config.nodes)
                .filter(|n| usize::from(*n) % config.machines == index)
                .map(NodeId)
                .collect();
            home.extend(ids.iter().map(|id| (id, index)));
            let (nodes, salt) = ((ids, &manifest), rng.bits());
            machines.push(Machine::create(&config, nodes, salt, trace.contents())?);
        }
        let meta = SimMeta::new(trace.contents());
        let tails = manifest.tails();
        machines
            .iter_mut()
            .for_each(|machine| machine.tails = tails);
        meta.cas(0, &manifest).map_err(|e| e.to_string())?;
        let first = Instance::first(InstanceId(1), &manifest);
        let mut sim = Simulation {
            fault_rng: rng.fork(),
            work: rng.fork(),
            queue: Queue::default(),
            trace,
            net: Net::new(rng.fork(), config.net),
            sync_delays: Draws::new(Rng::new(config.seed ^ 0x5f9c)),
            meta,
            machines,
            stragglers: Default::default(),
            home,
            tails,
            instances: BTreeMap::from([(first.id, first)]),
            model: Model::default(),
            table: Table::new(config.page_bytes),
            data_loss_nodes: NodeSet::EMPTY,
            incarnations: (0..config.nodes).map(|n| (NodeId(n), 1)).collect(),
            ending: false,
            report: Report::blank(config.seed),
            commit_us: 1_000_000,
            database: None,
            backup: None,
            clones: None,
            loads: None,
            manifest_loss: (config.kind == Scenario::LostManifest).then(ManifestLoss::default),
            questions: None,
            ends: BTreeMap::new(),
            ends_begun: 0,
            paused: BTreeMap::new(),
            managed: Managed::new(&config),
            durable: Lsn::NONE,
            progress: Progress::default(),
            effort: WorkDone::default(),
            failure: None,
            config,
        };
        if let Some(workload) = sim.config.kind.workload() {
            sim.database = Some(DatabaseLayer::new(ClientContext::new(rng.fork()), workload));
        }
        if sim.config.kind == Scenario::Backup {
            sim.backup = Some(Backup::new(rng.fork(), sim.config.script.is_some()));
            sim.queue.after(0, Event::Backup(BackupEvent::Maintenance));
        }
        if sim.config.kind.clones() {
            sim.clones = Some(Clones::new(rng.fork()));
        }
        if sim.config.kind.loads() {
            sim.loads = Some(Loads::new(rng.fork()));
        }
        if sim.config.kind == Scenario::Servers {
            sim.questions = Some(ServerQueries::new(rng.fork()));
        }
        if sim.config.servers {
            sim.assign_first_nodes(&manifest);
        }
        if sim.config.kind.is_managed() {
            sim.queue.after(0, Event::ControlTick);
        }
        sim.queue.after(0, Event::Tick(InstanceId(1)));
        for machine in 0..sim.machines.len() {
            sim.queue.after(
                3_000 + machine as u64,
                Event::Maintenance { machine, boot: 1 },
            );
        }
        sim.queue
            .after(sim.config.fault_interval_us, Event::InjectFault);
        sim.queue.after(5_000 * sim.config.time_scale, Event::Check);
        Ok(sim)
    }

    fn finish(mut self) -> Report {
        self.report.hash = self.trace.hash();
        self.report.events = self.trace.events();
        self.report.numbered = self.model.mtrs().count();
        self.report.acknowledged = self.model.mtrs().filter(|mtr| mtr.acknowledged).count();
        self.report.now_us = self.queue.now_us();
        self.report.effort = [self.effort.events, self.effort.pages];
        self.report.objects_deleted = self.backup.as_ref().map_or(0, Backup::deleted);
        if let Some(database) = &self.database {
            let context = &database.context;
            self.report.clients = [
                context.commits.get(),
                context.in_doubt.get(),
                context.reads.get(),
            ];
            self.report.pages_scanned = context.pages_scanned.get();
            self.report.occurred.extend(context.occurred.take());
            self.report.locks = [context.lock_waits.get(), context.lock_fails.get()];
        }
        self.report.unreached_step = self.unreached_step();
        self.report.failure = self.failure;
        self.report.trace = self.trace.tail(usize::MAX);
        self.report
    }

    /// Records an invariant violation. The first one ends the run.
    pub(crate) fn fail(&mut self, what: String) {
        self.note(format_args!("VIOLATION {what}"));
        self.failure.get_or_insert(what);
    }

    pub(crate) fn note(&mut self, what: std::fmt::Arguments<'_>) {
        self.trace.note(self.queue.now_us(), what);
    }

    fn on_event(&mut self, event: Event) {
        if let Some(what) = self.effort.spend(&event) {
            return self.fail(what);
        }
        if matches!(event, Event::ToNode { node, .. } if self.is_declared_hung(node)) {
            return;
        }
        if let Some(until) = self.paused_until(&event) {
            return self.queue.after(until - self.queue.now_us(), event);
        }
        self.dispatch(event);
        self.hand_manifest_to_nodes();
        self.follow_script();
        self.reap_sessions();
    }

    fn dispatch(&mut self, event: Event) {
        match event {
            Event::ToNode {
                node,
                from,
                message,
            } => self.on_node_message(node, from, message),
            Event::ToServer {
                machine,
                boot,
                from,
                request,
            } => {
                if self.machines[machine].up && self.machines[machine].boot == boot {
                    self.on_server_request(machine, from, request);
                }
            }
            Event::Report {
                to,
                node,
                number,
                report,
            } => self.on_report(to, node, number, *report),
            Event::ToInstance(reply) => {
                self.stragglers.keep(&reply);
                self.on_instance_message(reply);
            }
            Event::Sync { machine, boot } => self.on_sync(machine, boot),
            Event::Boot { machine } => self.boot(machine),
            Event::Tick(id) => self.on_tick(id),
            Event::Maintenance { machine, boot } => self.on_maintenance(machine, boot),
            Event::Wake {
                task,
                ticket,
                response,
            } => self.on_wake(task, ticket, response),
            Event::RetryRead(ticket) => self.on_retry_read(ticket),
            Event::RetryBlobUpload(ticket) => self.on_retry_blob_upload(ticket),
            Event::FaultEnds(number) => self.on_fault_ends(number),
            Event::Follow(id, engine_index) => self.on_follow(id, engine_index),
            Event::Backup(event) => {
                self.trace.sent_to_store(&event);
                self.on_backup(event);
            }
            Event::ControlTick => self.on_control_tick(),
            Event::InjectFault => self.inject_random_fault(),
            Event::Check => self.on_check(),
        }
    }

    pub(crate) fn on_step(&mut self, id: InstanceId, step: Step) {
        match step {
            Step::Nothing => {}
            Step::Note(what) => self.note(format_args!("{what}")),
            Step::Claimed => self.on_claimed(id),
            Step::Hole { pg, after, what } => self.on_hole(pg, after, what),
            Step::Violation(what) => self.fail(what),
            Step::Opened { vdl } => {
                self.report.opened += 1;
                self.on_opened(id, vdl);
            }
            Step::Durable { from, to } => self.on_durable(id, from, to),
        }
    }

    fn on_claimed(&mut self, id: InstanceId) {
        let epoch = self.instances[&id].epoch;
        self.note(format_args!("{id} takes e{epoch}"));
        let mut others = self.instances.values().filter(|it| it.id != id);
        if let Some(other) = others.find(|it| it.epoch == epoch).map(|it| it.id) {
            self.fail(format!("[4] {id} and {other} have both taken e{epoch}"));
        }
    }

    pub(crate) fn on_opened(&mut self, id: InstanceId, vdl: Lsn) {
        self.durable = vdl.max(self.durable);
        let Some(writing) = self.instances.get_mut(&id).and_then(Instance::writing) else {
            return;
        };
        let history = Arc::clone(&writing.roster.history);
        let pages: Vec<PageId> = match self.config.kind.workload().is_some() {
            false => self.model.pages().collect(),
            true => Vec::new(),
        };
        for page in pages {
            writing
                .latest_pages
                .insert(page, self.model.content(page, vdl, &history));
        }
        self.note(format_args!("{id} opens at {vdl}: {history}"));
        self.drop_unnamed_copies();
        self.check_nothing_lost();
        self.check_quorum_of_opening(vdl);
        self.open_session(id);
    }

    fn on_durable(&mut self, id: InstanceId, from: Lsn, to: Lsn) {
        self.durable = to.max(self.durable);
        let epoch = self.instances[&id].epoch;
        let count = self.model.acknowledge(epoch, from, to);
        self.note(format_args!("{id} durable to {to}, {count} commits"));
        self.wake_durable(id, to);
        // A superseded writer may acknowledge a commit only if its successor has recovered it [12].
        let latest = self.meta.latest();
        let lost = self.model.mtrs_between(from, to).find(|mtr| {
            mtr.epoch == epoch && !latest.histories().any(|h| h.contains(mtr.origin, mtr.last))
        });
        if let Some(mtr) = lost {
            self.fail(format!(
                "[12] {id} of e{epoch} acknowledges {mtr:?}, which e{} does not have",
                latest.epoch
            ));
        }
    }

    fn on_tick(&mut self, id: InstanceId) {
        if !self.instances[&id].is_alive() {
            return;
        }
        if self.config.kind.is_managed() {
            self.beat(id);
        }
        let mut sends = Vec::new();
        let mut step = Step::Nothing;
        match self.instances[&id].phase {
            Phase::Writing(_) => {
                self.continue_membership_change(id);
                self.trim_tails(id, &mut sends);
                self.release_groups(id);
                self.write(id, &mut sends);
            }
            _ => step = self.recover(id),
        }
        self.on_step(id, step);
        self.send(id, sends);
        let delay = if matches!(self.instances[&id].phase, Phase::Recovering(_)) {
            4_000 * self.config.time_scale.min(10)
        } else {
            self.work.between(300, 2_000) * self.config.time_scale
        };
        self.queue.after(delay, Event::Tick(id));
    }

    /// Starts a new instance, which will recover the volume.
    pub(crate) fn start_instance(&mut self) -> InstanceId {
        let id = InstanceId(self.newest_instance().0 + 1);
        self.instances.insert(id, Instance::new(id));
        let delay = self.fault_rng.between(100, 5_000) * self.config.time_scale;
        self.queue.after(delay, Event::Tick(id));
        id
    }

    pub(crate) fn newest_instance(&self) -> InstanceId {
        self.instances
            .keys()
            .next_back()
            .copied()
            .unwrap_or_default()
    }

    /// The instance that has the volume open at the latest epoch.
    pub(crate) fn writer(&self) -> Option<InstanceId> {
        let epoch = self.meta.latest().epoch;
        let open = self
            .instances
            .values()
            .find(|i| i.epoch == epoch && matches!(i.phase, Phase::Writing(_)));
        open.map(|instance| instance.id)
    }

    /// The current writer, with its VDL and timeline.
    pub(crate) fn writer_position(&self) -> Option<(InstanceId, Lsn, Arc<History>)> {
        let id = self.writer()?;
        let writing = self.instances[&id].written()?;
        Some((
            id,
            writing.writer().vdl(),
            Arc::clone(&writing.roster.history),
        ))
    }

    /// The state of instance `id`, if it is writing.
    pub(crate) fn writing_of(&mut self, id: InstanceId) -> Option<&mut Writing> {
        self.instances.get_mut(&id)?.writing()
    }

    pub(crate) fn quiesce_deadline(&self) -> u64 {
        let since = self.report.lossless_since_us.unwrap_or(self.config.end_us);
        since + QUIESCE_US_MAX * self.config.time_scale.min(15)
    }

    /// Returns the range of page ids that a protection group covers.
    pub(crate) fn pages_of(&self, pg: PgId) -> std::ops::Range<u64> {
        let n = self.config.segment_pages;
        u64::from(pg.0) * n..(u64::from(pg.0) + 1) * n
    }
}

/// Calls `run`, and converts a panic to a failure message.
pub fn caught<T>(run: impl FnOnce() -> T) -> Result<T, String> {
    std::panic::catch_unwind(std::panic::AssertUnwindSafe(run)).map_err(|panic| {
        let text = panic.downcast_ref::<String>().cloned();
        let text = text.or_else(|| panic.downcast_ref::<&str>().map(|s| (*s).to_owned()));
        format!("panicked: {}", text.unwrap_or_default())
    })
}

/// The manifest entry of a node's first incarnation.
pub(crate) fn node_info(config: &Config, id: NodeId) -> NodeInfo {
    NodeInfo {
        id,
        az: format!("az{}", id.0 * 3 / config.nodes + 1),
        path: address_of(id),
        device: u64::from(id.0) % config.machines as u64,
        incarnation: 1,
    }
}

fn first_manifest(config: &Config) -> Manifest {
    // Leave some nodes out of the initial cluster. Managed runs reserve one node per zone, to add later. Rebuild
    // scenarios reserve a second node in two of the zones, so that those zones start without a spare.
    let is_reserved = |n: u16| match (n / (config.nodes / 3), n % (config.nodes / 3)) {
        (_, 0) => config.kind.is_managed(),
        (0 | 1, 1) => config.kind.rebuilds_online(),
        _ => false,
    };
    let ids = (0..config.nodes).filter(|n| !is_reserved(*n)).map(NodeId);
    let mut manifest = Manifest::create(NewCluster {
        cluster: CLUSTER,
        origin: ORIGIN,
        region: "sim".into(),
        page_bytes: config.page_bytes as u32,
        segment_pages: config.segment_pages,
        window: config.window,
        nodes: ids.map(|id| node_info(config, id)).collect(),
        config: BTreeMap::new(),
        created_us: 0,
    });
    if config.tails {
        manifest = manifest.with_tails();
    }
    let placed = Placement::of_volume(&manifest, NodeSet::EMPTY);
    let mut placement = placed.expect("a run has three zones");
    let membership = |pg| placement.place(PgId(pg));
    let placed: Result<_, _> = (0..config.segments as u32).map(membership).collect();
    manifest.pgs = placed.expect("each zone has two nodes at the least");
    match config.regroup || usize::from(config.nodes) > manifest.pgs[0].slots.len() {
        true => manifest.spread(),
        false => manifest,
    }
}
