//! Measures the cost of commits, a status call, a failover and a rebuild on a volume with many groups and nodes.
//!
//! The production writer, recovery, WALs and stores run with every message counted. Faults are scripted: the last
//! commits reach only two zones, then the writer dies, along with one complete node of each changed group.
//! [`aurora_control::Placement`] places the groups.

mod rebuild;

use std::cell::Cell;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use aurora_control::Placement;
use aurora_control::health::{groups_by_health, groups_by_node, lowest_behind};
use aurora_control::placement::without_spare;
use aurora_coordinator::Send;
use aurora_coordinator::servers::{Fleet, Occupant, Outbox, STRAGGLER_WAIT};
use aurora_node::{Out, Reply, ToInstance, ToNode};
use aurora_proto::{Manifest, Membership, MetaStore, NewCluster, NodeId, NodeInfo, NodeSet};
use aurora_redo::PgId;

use crate::check::model::Table;
use crate::config::Config;
use crate::env::digest::Contents;
use crate::env::meta::{MetaLink, SimMeta, WriteOutcome};
use crate::env::net::InstanceId;
use crate::env::rng::Rng;
use crate::simulation::ORIGIN;
use crate::simulation::messages::payload_bytes;
use crate::storage::machine::{CLUSTER, Machine, node_dir};
use crate::writer::instance::{Instance, Phase, Step};
use crate::writer::random_mtrs::{self, LatestPages};

pub use rebuild::RebuildCosts;

/// The number of commits whose cost is measured.
pub const COMMITS: u64 = 200;
/// The number of further commits that reach only two zones.
pub const LATE: u64 = 8;
/// The number of protection groups in a 128 TiB volume with 10 GiB segments.
pub const GROUPS_OF_128_TIB: u32 = 13_107;
/// The number of groups that the commits change.
const TOUCHED: u64 = 3;
const SEGMENT_PAGES: u64 = 64;
/// The number of message rounds after which an unfinished recovery counts as stuck.
const ROUNDS_MAX: u64 = 20;

/// How large a volume is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Scale {
    /// The number of storage nodes. They are spread over three zones.
    pub nodes: u16,
    /// Protection groups.
    pub groups: u32,
}

/// Message counts.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Traffic {
    /// Messages to nodes.
    pub sent: u64,
    /// The encoded size of the records in those messages.
    pub bytes: u64,
    /// Replies from nodes.
    pub answers: u64,
}

/// The total cost of the measured commits.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct CommitCosts {
    /// The number of commits.
    pub commits: u64,
    /// The number of record batches. A commit has one batch for each group that it changes, which goes to six nodes.
    pub batches: u64,
    /// Messages.
    pub traffic: Traffic,
    /// Processor time of the writer, in seconds.
    pub writer_s: f64,
}

/// What a recovery costs.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct RecoveryCosts {
    /// The number of request and reply rounds.
    pub rounds: u64,
    /// Compare-and-swaps of the manifest.
    pub swaps: u64,
    /// Fence requests in the first round, one for each copy.
    pub fences: u64,
    /// Fenced nodes. This is the message count if fences are batched per node.
    pub fenced_nodes: u64,
    /// The number of records that the fenced copies listed in their replies.
    pub listed: u64,
    /// The number of requests to copy records to copies that lack them.
    pub jobs: u64,
    /// The bytes of records that those requests copied.
    pub job_bytes: u64,
    /// The number of messages that install the new epoch on nodes.
    pub installs: u64,
    /// Processor time of the recovering instance, in seconds.
    pub instance_s: f64,
}

/// The cost of computing the cluster status over all groups, and the figures that it reports.
#[derive(Clone, Debug, PartialEq)]
pub struct StatusCosts {
    /// The number of SCLs read.
    pub scls_read: u64,
    /// A histogram: (healthy copies, number of groups).
    pub health: Vec<(usize, u64)>,
    /// The number of nodes that are missing durable records.
    pub nodes_behind: usize,
    /// The number of nodes that are down and have no spare node to take over their copies.
    pub without_spare: usize,
    /// The minimum and maximum number of copies per node.
    pub copies: [usize; 2],
    /// Processor time, in seconds.
    pub time_s: f64,
}

/// All measurements for one volume size.
#[derive(Clone, Debug, PartialEq)]
pub struct Costs {
    /// The volume's size.
    pub scale: Scale,
    /// The manifest's size in bytes. Each new segment, recovery and membership change rewrites the whole manifest.
    pub manifest_bytes: u64,
    /// Commits.
    pub commit: CommitCosts,
    /// A status call after the commits, with some copies behind and some nodes down.
    pub status: StatusCosts,
    /// The recovery that follows.
    pub recovery: RecoveryCosts,
    /// The rebuild of a lost node after that.
    pub rebuild: RebuildCosts,
}

/// A clock in seconds, supplied by the caller because the simulator has no real clock.
pub type Clock<'a> = &'a dyn Fn() -> f64;

/// Builds a volume, commits, kills the writer, recovers, and rebuilds a node.
///
/// # Errors
/// Fails if a commit does not become durable, or if the recovery does not open the volume or loses a commit.
pub fn measure(scale: Scale, clock: Clock<'_>) -> Result<Costs, String> {
    let mut volume = Volume::new(scale, clock)?;
    volume.install()?;
    let mut commit = CommitCosts::default();
    for _ in 0..COMMITS {
        volume.commit(&mut commit, NodeSet::ALL)?;
    }
    let manifest = volume.meta.latest();
    let two_zones = manifest.nodes.iter().filter(|node| node.az != "az3");
    let two_zones: NodeSet = two_zones.map(|node| node.id).collect();
    for _ in 0..LATE {
        volume.commit(&mut CommitCosts::default(), two_zones)?;
    }
    let touched = manifest.pgs.iter().take(TOUCHED as usize);
    volume.down = touched.filter_map(|pg| pg.nodes().first()).collect();
    Ok(Costs {
        scale,
        manifest_bytes: manifest.encode().len() as u64,
        commit,
        status: volume.status(&manifest)?,
        recovery: volume.recover()?,
        rebuild: volume.rebuild_node()?,
    })
}

/// Builds a manifest of the given size.
pub fn manifest(scale: Scale) -> Result<Manifest, String> {
    let info = |n: u16| NodeInfo {
        id: NodeId(n),
        az: format!("az{}", u32::from(n) * 3 / u32::from(scale.nodes) + 1),
        path: node_dir(NodeId(n)).display().to_string(),
        device: u64::from(n),
        incarnation: 1,
    };
    let nodes: Vec<NodeInfo> = (0..scale.nodes).map(info).collect();
    let mut placement =
        Placement::of(&nodes, NodeSet::EMPTY, &[]).map_err(|error| error.to_string())?;
    let pgs: Result<Vec<Membership>, _> = (0..scale.groups)
        .map(|pg| placement.place(PgId(pg)))
        .collect();
    let mut manifest = Manifest::create(NewCluster {
        cluster: CLUSTER,
        origin: ORIGIN,
        region: "sim".into(),
        page_bytes: 1024,
        segment_pages: SEGMENT_PAGES,
        window: 1_000_000,
        nodes,
        config: BTreeMap::new(),
        created_us: 0,
    });
    manifest.pgs = pgs.map_err(|error| error.to_string())?;
    Ok(manifest)
}

/// A volume with its machines, each with one node.
struct Volume<'a> {
    machines: Vec<Machine>,
    meta: SimMeta,
    instance: Instance,
    rng: Rng,
    table: Table,
    latest_pages: LatestPages,
    time_us: i64,
    traffic: Traffic,
    /// The peer that was last asked for each group's data.
    sources: BTreeMap<PgId, NodeId>,
    /// Nodes whose messages are dropped.
    down: NodeSet,
    /// The recovering instance's virtual clock.
    now: Duration,
    clock: Clock<'a>,
}

impl<'a> Volume<'a> {
    fn new(scale: Scale, clock: Clock<'a>) -> Result<Volume<'a>, String> {
        let mut config = Config::draw(1);
        let copies = u64::from(scale.groups) * 6 / u64::from(scale.nodes);
        config.page_bytes = 1024;
        config.segment_pages = SEGMENT_PAGES;
        config.log_file_bytes = (copies * 128).next_power_of_two().max(64 << 10);
        config.flush_bytes = u64::MAX;
        config.gossip_reply_bytes = 1 << 20;
        let meta = SimMeta::default();
        let first = manifest(scale)?;
        meta.cas(0, &first).map_err(|error| error.to_string())?;
        let machine = |n: u16| {
            let (ids, salt) = (NodeSet::one(NodeId(n)), u64::from(n) + 1);
            Machine::create(&config, (ids, &first), salt, &Contents::default())
        };
        Ok(Volume {
            machines: (0..scale.nodes).map(machine).collect::<Result<_, _>>()?,
            instance: Instance::first(InstanceId(1), &first),
            meta,
            rng: Rng::new(7),
            table: Table::new(config.page_bytes),
            latest_pages: LatestPages::new(),
            time_us: 1_000_000,
            traffic: Traffic::default(),
            sources: BTreeMap::new(),
            down: NodeSet::EMPTY,
            now: Duration::ZERO,
            clock,
        })
    }

    /// Delivers messages and syncs the WALs of the receiving nodes. Repeats that for any messages that the nodes send
    /// to each other. Returns the replies to the instance.
    fn deliver(&mut self, sends: Vec<Send>) -> Result<Vec<Reply>, String> {
        let (mut queue, mut answers) = (sends, Vec::new());
        while !queue.is_empty() {
            let (mut touched, mut outs) = (BTreeSet::new(), Vec::new());
            for (node, message) in std::mem::take(&mut queue) {
                self.traffic.sent += 1;
                self.traffic.bytes += payload_bytes(&message);
                if self.down.contains(node) {
                    continue;
                }
                if let ToNode::Ask { ask, .. } = &message {
                    self.sources.insert(ask.pg, node);
                }
                let machine = usize::from(node.0);
                touched.insert(machine);
                outs.extend(self.machines[machine].handle(node, self.instance.caller(), message));
            }
            for machine in touched {
                outs.extend(self.machines[machine].sync());
            }
            for out in outs {
                match out {
                    Out::Reply(reply) => answers.push(reply),
                    Out::Peer { to, message, .. } => queue.push((to, message)),
                    Out::Note(_) => {}
                    other => return Err(format!("{other:?}")),
                }
            }
        }
        self.traffic.answers += answers.len() as u64;
        Ok(answers)
    }

    /// Installs the writer's epoch on every node. Returns the number of messages.
    fn install(&mut self) -> Result<u64, String> {
        let mut sends = Vec::new();
        let writing = self.instance.writing().ok_or("there is no writer")?;
        (writing.roster).remind_of_epoch(&writing.writer(), &mut sends);
        let count = sends.len() as u64;
        self.deliver(sends)?;
        Ok(count)
    }

    /// Commits one MTR in the first groups, delivering it only to `receivers`. The commit must become durable.
    fn commit(&mut self, costs: &mut CommitCosts, receivers: NodeSet) -> Result<(), String> {
        self.time_us += 1;
        let pages = TOUCHED * SEGMENT_PAGES;
        let draft = random_mtrs::draft(
            &mut self.rng,
            &self.table,
            &self.latest_pages,
            pages,
            self.time_us,
        );
        let before = std::mem::take(&mut self.traffic);
        let began = (self.clock)();
        let writing = self.instance.writing().ok_or("there is no writer")?;
        let numbered = writing.writer().append(draft.mtr);
        let numbered = numbered.map_err(|refused| refused.to_string())?;
        let mut sends = Vec::new();
        writing.send(&mut sends);
        costs.writer_s += (self.clock)() - began;
        costs.batches += sends.len() as u64 / 6;
        sends.retain(|(node, _)| receivers.contains(*node));
        let mut lsn = numbered.base;
        for (page, _) in &draft.changes {
            self.latest_pages.entry(*page).or_default().0 = lsn;
            lsn = lsn.next();
        }
        for (page, content) in draft.after {
            self.latest_pages.entry(page).or_default().1 = content;
        }
        let answers = self.deliver(sends)?;
        let began = (self.clock)();
        for reply in answers {
            if let ToInstance::Ack(ack) = reply.message {
                self.instance.on_ack(reply.node, &ack);
            }
        }
        costs.writer_s += (self.clock)() - began;
        let vdl = self.instance.written().map(|w| w.writer().vdl());
        if vdl != Some(numbered.last) {
            return Err(format!(
                "commit {} is not durable: VDL {vdl:?}",
                numbered.last
            ));
        }
        costs.commits += 1;
        costs.traffic.sent += self.traffic.sent;
        costs.traffic.bytes += self.traffic.bytes;
        costs.traffic.answers += self.traffic.answers;
        self.traffic = before;
        Ok(())
    }

    /// Computes the status figures with the same passes over the copies as `runtime::status`.
    fn status(&self, manifest: &Manifest) -> Result<StatusCosts, String> {
        let (began, read) = ((self.clock)(), Cell::new(0));
        let writing = self.instance.written().ok_or("there is no writer")?;
        let writer = writing.writer();
        let groups = (0..writer.pgs() as u32).map(PgId);
        let durable: Vec<_> = groups.map(|pg| writer.pgcl(pg).min(writer.vdl())).collect();
        drop(writer);
        let scls = |id: NodeId| {
            let copies = self.machines[usize::from(id.0)].nodes[&id].copies.iter();
            copies
                .map(|(pg, copy)| (*pg, copy.scl()))
                .inspect(|_| read.set(read.get() + 1))
        };
        let (groups, nodes) = (groups_by_node(manifest), self.meta.nodes());
        let loads = || nodes.iter().map(|id| groups.get(&id).copied().unwrap_or(0));
        let behind = nodes
            .iter()
            .filter_map(|id| lowest_behind(scls(id), &durable));
        Ok(StatusCosts {
            health: groups_by_health(nodes.difference(self.down).iter().flat_map(scls), &durable),
            nodes_behind: behind.count(),
            without_spare: without_spare(manifest, self.down).len(),
            copies: [loads().min().unwrap_or(0), loads().max().unwrap_or(0)],
            scls_read: read.get(),
            time_s: (self.clock)() - began,
        })
    }

    /// Recovers the volume with a new instance, and checks that no durable commit is lost.
    fn recover(&mut self) -> Result<RecoveryCosts, String> {
        let durable = self.instance.written().map(|w| w.writer().vdl());
        let versions = self.meta.count();
        let mut costs = RecoveryCosts::default();
        let began = (self.clock)();
        self.instance = Instance::new(InstanceId(2));
        (self.instance).begin_recovery(MetaLink(&self.meta, WriteOutcome::Answered), 0);
        let is_up = |info: &NodeInfo| match self.down.contains(info.id) {
            true => Occupant::Unknown,
            false => Occupant::Node(info.incarnation),
        };
        self.instance.watch.fleet = Fleet::in_process(&self.meta.latest(), is_up);
        costs.instance_s += (self.clock)() - began;
        while !matches!(self.instance.phase, Phase::Writing(_)) {
            self.round(&mut costs)?;
            if costs.rounds > ROUNDS_MAX {
                return Err(format!("{ROUNDS_MAX} rounds did not open the volume"));
            }
        }
        costs.swaps = (self.meta.count() - versions) as u64;
        let found = self.instance.written().map(|w| w.writer().vdl());
        if found != durable {
            return Err(format!("{durable:?} was durable, {found:?} was found"));
        }
        costs.installs = self.install()?;
        Ok(costs)
    }

    /// Runs one tick of the recovering instance, and delivers its messages and their replies.
    fn round(&mut self, costs: &mut RecoveryCosts) -> Result<(), String> {
        let (mut out, began) = (Outbox::default(), (self.clock)());
        let meta = MetaLink(&self.meta, WriteOutcome::Answered);
        let step = self.instance.recover(meta, (self.now, 0), &mut out);
        costs.instance_s += (self.clock)() - began;
        if let Some(Step::Violation(what)) = step.map_err(|refusal| format!("{refusal:?}"))? {
            return Err(what);
        }
        let sends = out.sends;
        if sends.is_empty() {
            return Ok(());
        }
        costs.rounds += 1;
        self.now += 2 * STRAGGLER_WAIT;
        let fenced: NodeSet = sends
            .iter()
            .filter(|(_, message)| matches!(message, ToNode::Fence { .. }))
            .map(|(node, _)| *node)
            .collect();
        if fenced.is_empty() {
            costs.jobs += sends.len() as u64;
        } else if costs.rounds == 1 {
            costs.fences += sends.len() as u64;
            costs.fenced_nodes += fenced.len() as u64;
        }
        self.traffic = Traffic::default();
        let answers = self.deliver(sends)?;
        costs.job_bytes += self.traffic.bytes;
        let began = (self.clock)();
        for reply in answers {
            if let ToInstance::Inventory { inventory, .. } = &reply.message {
                costs.listed += inventory.records.len() as u64;
            }
            if let Phase::Recovering(recovery) = &mut self.instance.phase {
                recovery.on_reply(reply);
            }
        }
        costs.instance_s += (self.clock)() - began;
        Ok(())
    }
}
