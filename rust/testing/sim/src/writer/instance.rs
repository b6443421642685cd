//! An instance: recovers the volume with the production [`Opener`], then writes. It may die or be superseded at any
//! step.

use std::sync::Arc;

use aurora_coordinator::servers::ServerRecovery;
use aurora_coordinator::{
    ManifestWriter, Opener, Patience, Progress, Roster, Send, TailTrim, Written,
};
use aurora_node::{Caller, Reply, ToInstance, ToNode};
use aurora_page::Lsn;
use aurora_proto::{
    Ack, Inventory, Manifest, NodeId, Plan, RecoveryError, Replacement, Writer, WriterStart,
};
use aurora_redo::PgId;
use parking_lot::MutexGuard;

use crate::env::meta::MetaLink;
use crate::env::net::InstanceId;
use crate::writer::random_mtrs::LatestPages;
use crate::writer::servers::Watch;
use crate::writer::volume::SimVolume;

/// How long a recovery waits for the remaining copies once it has a quorum.
pub(crate) const STRAGGLER_WAIT_US: u64 = 30_000;
/// How long a recovery waits for the remaining copies if those that answered have crashed and so may have lost WAL
/// writes. Applies only on storage servers.
pub(crate) const POST_CRASH_WAIT_US: u64 = 120_000;
/// How long a recovery re-replicates before it starts over.
const COPYING_US_MAX: u64 = 200_000;

/// What an instance is doing.
#[derive(Debug, Default)]
pub enum Phase {
    /// About to take the next epoch.
    #[default]
    Start,
    /// Recovering.
    Recovering(Box<Opener>),
    /// Recovering, on storage servers.
    OnServers(Box<ServerRecovery>),
    /// The writer.
    Writing(Box<Writing>),
    /// Crashed or superseded.
    Dead,
}

/// A writer and the state of its driver.
#[derive(Debug)]
pub struct Writing {
    /// The volume with the production writer.
    pub volume: Arc<SimVolume>,
    /// The latest version of each page, including changes that are not durable yet.
    pub latest_pages: LatestPages,
    /// The writer's manifest, and its view of each node's epoch and progress.
    pub roster: Roster,
    /// The state of the trimming of log-only copies.
    pub tail_trim: TailTrim,
    /// The number of MTRs appended without an engine.
    pub appended: u64,
}

/// The outcome of an instance's step.
#[derive(Debug)]
pub enum Step {
    /// Nothing to report.
    Nothing,
    /// A line for the trace.
    Note(String),
    /// The recovery has opened the volume. The caller must load the writer's page versions as of this VDL.
    Opened {
        /// The recovered VDL, after which the new timeline continues.
        vdl: Lsn,
    },
    /// The VDL has advanced.
    Durable {
        /// The VDL before.
        from: Lsn,
        /// The VDL.
        to: Lsn,
    },
    /// The recovery failed, because no copy has a group's records above an LSN.
    Hole {
        /// The group.
        pg: PgId,
        /// The last LSN before the hole.
        after: Lsn,
        /// The error message.
        what: String,
    },
    /// An invariant violation.
    Violation(String),
}

/// One instance.
#[derive(Debug, Default)]
pub struct Instance {
    /// The instance's id.
    pub id: InstanceId,
    /// What it is doing.
    pub phase: Phase,
    /// The instance's epoch, or 0 until it has taken one.
    pub epoch: u64,
    /// Whether recovery keeps fencing copies until a write quorum has answered. If false, recovery may proceed with
    /// fewer copies, stall, and start over much later. That is safe, but would exceed the failover time limit of
    /// managed runs.
    pub(crate) awaits_quorum: bool,
    /// When its recovery began.
    pub(crate) began_us: u64,
    /// The LSN of each group's last record, as found by this instance's recovery.
    pub(crate) found: Vec<Lsn>,
    manifests: ManifestWriter,
    /// The manifest that the instance has read, and will replace by CAS to claim the next epoch.
    pub(super) read: Option<Manifest>,
    pub(crate) watch: Watch,
    time_scale: u64,
}

impl Instance {
    /// Creates an instance that will recover the volume.
    pub fn new(id: InstanceId, time_scale: u64) -> Instance {
        Instance {
            id,
            manifests: ManifestWriter::new(id.0.into()),
            time_scale,
            ..Instance::default()
        }
    }

    /// Creates the first writer of a new volume, which needs no recovery.
    pub fn first(id: InstanceId, manifest: &Manifest, time_scale: u64) -> Instance {
        let start = WriterStart::of_new(manifest, BYTES_IN_FLIGHT_MAX);
        let mut first = Instance::new(id, time_scale);
        first.epoch = manifest.epoch;
        first.phase = Phase::Writing(Box::new(Writing::new(start, manifest.clone())));
        first
    }

    /// Whether the instance has not ended.
    pub fn is_alive(&self) -> bool {
        !matches!(self.phase, Phase::Dead)
    }

    /// The mutable writer state, if the instance is writing.
    pub fn writing(&mut self) -> Option<&mut Writing> {
        match &mut self.phase {
            Phase::Writing(writing) => Some(writing),
            _ => None,
        }
    }

    /// The writer state, if the instance is writing.
    pub fn written(&self) -> Option<&Writing> {
        match &self.phase {
            Phase::Writing(writing) => Some(writing),
            _ => None,
        }
    }

    /// Reads the manifest in preparation for claiming the next epoch, unless the instance has already read it.
    pub fn read_manifest(&mut self, meta: MetaLink<'_>) {
        if self.read.is_none() && self.manifests.read(&meta).is_ok() {
            self.read = Some(Manifest::clone(&meta.0.latest()));
        }
    }

    /// Replaces the manifest. A superseded instance ends, and one that gets no reply starts over.
    pub(super) fn write_manifest(
        &mut self,
        meta: MetaLink<'_>,
        next: &Manifest,
    ) -> Result<(), Step> {
        let (phase, why) = match self.manifests.write(&meta, next) {
            Ok(Written::Done) => return Ok(()),
            Ok(_) if self.epoch < next.epoch => (Phase::Start, "another was first".into()),
            Ok(_) => (Phase::Dead, "it is overtaken".into()),
            Err(error) => (Phase::Start, error),
        };
        self.phase = phase;
        Err(Step::Note(format!(
            "{} gives up e{}: {why}",
            self.id, next.epoch
        )))
    }

    /// Takes the next epoch and starts a recovery. `replace` lists the recreated nodes.
    pub fn take_epoch(&mut self, meta: MetaLink<'_>, replace: &[Replacement], now_us: u64) -> Step {
        self.read_manifest(meta);
        let Some(next) = self.read.take().map(|it| it.recovering()) else {
            return Step::Nothing;
        };
        if let Err(step) = self.write_manifest(meta, &next) {
            return step;
        }
        let patience = Patience {
            stragglers_us: STRAGGLER_WAIT_US,
            write_quorum_us: u64::from(self.awaits_quorum) * COPYING_US_MAX,
            copying_us: COPYING_US_MAX * self.time_scale.min(20),
        };
        match Opener::new(&next, replace, patience, now_us) {
            Ok(opener) => {
                (self.epoch, self.began_us) = (next.epoch, now_us);
                self.phase = Phase::Recovering(Box::new(opener));
                Step::Note(format!(
                    "{} takes e{} of {} replacing {replace:?}",
                    self.id, next.epoch, next.history
                ))
            }
            Err(error) => Step::Violation(format!("a recovery cannot begin: {error}")),
        }
    }

    /// Returns the sender identity to attach to a request that this instance sends now.
    pub fn caller(&self) -> Caller {
        let instance = self.id.0.into();
        let first = Caller { instance, stamp: 0 };
        self.written()
            .map_or(first, |it| it.roster.caller(instance))
    }

    /// Whether to accept a reply. An acknowledgement is ignored if its node has since been rebuilt, or its copy has
    /// since been dropped [20].
    pub fn counts(&self, reply: &Reply) -> bool {
        match (&self.phase, &reply.message) {
            (Phase::Writing(writing), _) => writing.roster.counts(reply),
            (Phase::Recovering(opener), ToInstance::Ack(_)) => {
                opener.counts(reply.node, reply.incarnation)
            }
            _ => true,
        }
    }

    /// Runs one tick of the recovery. Does nothing for a writer, whose ticks `Simulation` runs.
    pub fn tick(&mut self, meta: MetaLink<'_>, now_us: u64, sends: &mut Vec<Send>) -> Step {
        let (id, Phase::Recovering(opener)) = (self.id, &mut self.phase) else {
            return Step::Nothing;
        };
        match opener.tick(now_us, sends) {
            Ok(Progress::Waiting) => Step::Nothing,
            Ok(Progress::Planned) => self.on_plan(),
            Ok(Progress::Ready) => self.open(meta),
            Ok(Progress::Stalled) => {
                self.phase = Phase::Start;
                Step::Note(format!("{id} starts over"))
            }
            Err(error @ RecoveryError::Hole { pg, after, .. }) => {
                let what = format!("[10] {id} cannot recover: {error}");
                Step::Hole { pg, after, what }
            }
            Err(error) => Step::Violation(format!("[10] {id} cannot recover: {error}")),
        }
    }

    fn on_plan(&mut self) -> Step {
        let Some(plan) = self.plan() else {
            return Step::Nothing;
        };
        let (vcl, vdl, jobs) = (plan.vcl(), plan.vdl(), plan.jobs());
        Step::Note(format!(
            "{} plans vcl {vcl} vdl {vdl} jobs {jobs:?}",
            self.id
        ))
    }

    fn plan(&self) -> Option<&Plan> {
        match &self.phase {
            Phase::Recovering(opener) => opener.plan(),
            _ => None,
        }
    }

    /// Commits the recovery with a CAS of the manifest [4].
    fn open(&mut self, meta: MetaLink<'_>) -> Step {
        let Phase::Recovering(opener) = std::mem::take(&mut self.phase) else {
            return Step::Nothing;
        };
        match opener.plan().map(|plan| (plan, plan.opened())) {
            Some((plan, Ok(opened))) => self.open_with(meta, plan, opened),
            other => Step::Violation(format!("a ready plan cannot open: {other:?}")),
        }
    }

    pub(super) fn open_with(&mut self, meta: MetaLink<'_>, plan: &Plan, opened: Manifest) -> Step {
        let groups = (0..opened.pgs.len() as u32).map(PgId);
        let found = groups.map(|pg| plan.tail(pg)).collect();
        let vdl = plan.vdl();
        let start = plan.writer_start(&opened, BYTES_IN_FLIGHT_MAX);
        self.found = found;
        if let Err(step) = self.write_manifest(meta, &opened) {
            return step;
        }
        let writing = Writing::new(start, opened);
        self.phase = Phase::Writing(Box::new(writing));
        Step::Opened { vdl }
    }

    /// Handles a copy's reply to a fence: the inventory of its records.
    pub fn on_inventory(&mut self, inventory: Inventory, released: Option<Lsn>) -> Step {
        let Phase::Recovering(opener) = &mut self.phase else {
            return Step::Nothing;
        };
        if let Err(error) = opener.on_inventory(inventory, released) {
            return Step::Violation(format!("an inventory is refused: {error}"));
        }
        Step::Nothing
    }

    /// Handles a copy's acknowledgement.
    pub fn on_ack(&mut self, from: NodeId, ack: &Ack) -> Step {
        match &mut self.phase {
            Phase::Recovering(opener) => opener.on_ack(ack),
            Phase::Writing(writing) => {
                writing.roster.on_ack(ack);
                let before = writing.writer().vdl();
                writing.writer().on_ack(from, ack);
                let points = writing.writer().points();
                if !points.ordered() {
                    return Step::Violation(format!("[2] {points:?}"));
                }
                let now = writing.writer().vdl();
                if now > before {
                    return Step::Durable {
                        from: before,
                        to: now,
                    };
                }
            }
            _ => {}
        }
        Step::Nothing
    }

    /// Handles a rejection from a node that is fenced at `epoch`. If that epoch is newer, this instance has been
    /// superseded.
    pub fn on_stale(&mut self, epoch: u64) {
        if epoch <= self.epoch {
            return;
        }
        match &mut self.phase {
            Phase::Writing(writing) => writing.writer().on_fenced(epoch),
            Phase::Recovering(_) => self.phase = Phase::Dead,
            Phase::Start | Phase::OnServers(_) | Phase::Dead => {}
        }
    }
}

/// The limit on a writer's unacknowledged bytes. It is small, so that runs exercise back-pressure.
const BYTES_IN_FLIGHT_MAX: u64 = 64 << 10;

impl Writing {
    fn new(start: WriterStart, manifest: Manifest) -> Writing {
        let (writer, geometry) = (Writer::new(start), manifest.geometry());
        Writing {
            volume: SimVolume::new(writer, &manifest.history, geometry),
            latest_pages: LatestPages::new(),
            roster: Roster::new(manifest),
            tail_trim: TailTrim::default(),
            appended: 0,
        }
    }

    /// The writer.
    pub fn writer(&self) -> MutexGuard<'_, Writer> {
        self.volume.writer()
    }

    /// Resends the epoch, and then the unacknowledged batches, to the storage nodes that lack them.
    pub fn resend_unacknowledged(&mut self, sends: &mut Vec<Send>) {
        let writer = self.volume.writer();
        self.roster.remind_of_epoch(&writer, sends);
        self.roster.remind_of_batches(&writer, sends);
    }

    /// Sends all pending batches to their groups.
    pub fn send(&mut self, sends: &mut Vec<Send>) {
        while let Some(batch) = self.volume.poll_send() {
            let membership = self.volume.writer().recipients(batch.pg);
            sends.extend(
                membership
                    .iter()
                    .map(|node| (node, ToNode::Batch(Arc::clone(&batch)))),
            );
        }
    }
}
