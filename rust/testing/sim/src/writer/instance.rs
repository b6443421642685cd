//! An instance: recovers the volume with the production [`VolumeRecovery`], then writes. It may die or be superseded at any
//! step.

use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use aurora_coordinator::catch_up::CatchUps;
use aurora_coordinator::servers::{self, Outbox, Refusal, VolumeRecovery};
use aurora_coordinator::{ManifestWriter, Rebalancer, Roster, Send, Shrinker, TailTrim, Written};
use aurora_node::{Caller, Reply, ToNode};
use aurora_page::Lsn;
use aurora_proto::{Ack, Manifest, NodeId, Plan, Writer, WriterStart};
use aurora_redo::PgId;
use parking_lot::MutexGuard;

use crate::env::meta::MetaLink;
use crate::env::net::InstanceId;
use crate::storage::gossip::Pace;
use crate::writer::random_mtrs::LatestPages;
use crate::writer::servers::Watch;
use crate::writer::volume::SimVolume;

/// How long a recovery waits for the remaining copies if those that answered have crashed and so may have lost WAL
/// writes. Applies only on storage servers.
pub(crate) const POST_CRASH_WAIT_US: u64 = 120_000;
/// A recovery's clock runs so many times as fast as that of a page-level run, so that its timeouts fit into one.
pub(crate) const CLOCK_SPEED: u64 = 100;

/// What an instance is doing.
#[derive(Debug, Default)]
pub enum Phase {
    /// About to take the next epoch.
    #[default]
    Start,
    /// Recovering.
    Recovering(Box<VolumeRecovery>),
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
    /// The changes of membership.
    pub rebalancer: Rebalancer,
    /// The groups that were checked for free extents.
    pub shrinker: Shrinker,
    /// The copies that catch up, if the nodes are in its process.
    pub catch_ups: Rc<CatchUps>,
    /// How fast those may go.
    pub(crate) repairs: Pace,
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
    /// The recovery has taken its epoch.
    Claimed,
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
    /// When its recovery began.
    pub(crate) began_us: u64,
    /// The LSN of each group's last record, as found by this instance's recovery.
    pub(crate) found: Vec<Lsn>,
    manifests: ManifestWriter,
    /// The manifest that the recovery has read or written last.
    stored: Option<Manifest>,
    pub(crate) watch: Watch,
}

impl Instance {
    /// Creates an instance that will recover the volume.
    pub fn new(id: InstanceId) -> Instance {
        Instance {
            id,
            manifests: ManifestWriter::new(id.0.into()),
            ..Instance::default()
        }
    }

    /// Creates the first writer of a new volume, which needs no recovery.
    pub fn first(id: InstanceId, manifest: &Manifest) -> Instance {
        Instance::at(
            id,
            manifest,
            Lsn::NONE,
            &vec![Lsn::NONE; manifest.pgs.len()],
        )
    }

    /// Creates a writer without a recovery, at this VDL and with these tails of the groups.
    pub fn at(id: InstanceId, manifest: &Manifest, vdl: Lsn, tails: &[Lsn]) -> Instance {
        let start = WriterStart::of_branch(manifest, vdl, tails, BYTES_IN_FLIGHT_MAX);
        let mut instance = Instance::new(id);
        instance.epoch = manifest.epoch;
        instance.phase = Phase::Writing(Box::new(Writing::new(start, manifest.clone())));
        instance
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

    /// Reads the manifest, and begins a recovery from it.
    pub fn begin_recovery(&mut self, meta: MetaLink<'_>, now_us: u64) {
        if self.manifests.read(&meta).is_ok() {
            (self.stored, self.began_us) = (Some(Manifest::clone(&meta.0.latest())), now_us);
            let wait = Duration::from_micros(POST_CRASH_WAIT_US * CLOCK_SPEED);
            self.phase = Phase::Recovering(VolumeRecovery::new(wait, false).into());
        }
    }

    /// Replaces the manifest. A superseded instance ends, and one that gets no reply starts over.
    fn write_manifest(&mut self, meta: MetaLink<'_>, next: &Manifest) -> Result<(), Step> {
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

    /// Runs one step of the recovery. `None` if another follows at once.
    pub fn recover(
        &mut self,
        meta: MetaLink<'_>,
        now: (Duration, u64),
        out: &mut Outbox,
    ) -> Result<Option<Step>, Refusal> {
        let (Phase::Recovering(recovery), Some(stored)) = (&mut self.phase, &self.stored) else {
            return Ok(Some(Step::Nothing));
        };
        Ok(match recovery.tick(now, stored, &self.watch.fleet, out)? {
            servers::Step::Wait => Some(Step::Nothing),
            servers::Step::Survey => None,
            servers::Step::Route(manifest) => {
                self.watch.routed = Some(manifest);
                None
            }
            servers::Step::Claim { manifest, .. } => {
                let claimed = self.write_manifest(meta, &manifest).map(|()| {
                    (self.epoch, self.stored) = (manifest.epoch, Some(*manifest));
                });
                claimed.err().or(Some(Step::Claimed))
            }
            servers::Step::Open {
                manifest, opener, ..
            } => opener.plan().map(|plan| self.open(meta, plan, *manifest)),
        })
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
        self.written().is_none_or(|it| it.roster.counts(reply))
    }

    /// Commits the recovery with a CAS of the manifest [4].
    fn open(&mut self, meta: MetaLink<'_>, plan: &Plan, opened: Manifest) -> Step {
        let groups = (0..opened.pgs.len() as u32).map(PgId);
        let found = groups.map(|pg| plan.tail(pg)).collect();
        let vdl = plan.vdl();
        let start = plan.writer_start(&opened, BYTES_IN_FLIGHT_MAX);
        self.found = found;
        if let Err(step) = self.write_manifest(meta, &opened) {
            return step;
        }
        // The stored manifest names its author, and the nodes must get the same one.
        let mut writing = Writing::new(start, Manifest::clone(&meta.0.latest()));
        writing.catch_ups = CatchUps::new(plan.open_jobs().map(|job| (job.pg, job.to))).into();
        if !self.watch.fleet.is_in_process {
            writing.roster = Roster::of_servers(writing.roster.manifest);
        }
        self.phase = Phase::Writing(Box::new(writing));
        Step::Opened { vdl }
    }

    /// Handles a copy's acknowledgement.
    pub fn on_ack(&mut self, from: NodeId, ack: &Ack) -> Step {
        let Some(writing) = self.writing() else {
            return Step::Nothing;
        };
        writing.roster.on_ack(ack);
        let mut writer = writing.writer();
        let before = writer.vdl();
        writer.on_ack(from, ack);
        match (writer.points(), writer.vdl()) {
            (points, _) if !points.ordered() => Step::Violation(format!("[2] {points:?}")),
            (_, to) if to > before => Step::Durable { from: before, to },
            _ => Step::Nothing,
        }
    }

    /// Handles a rejection from a node that is fenced at `epoch`. If that epoch is newer, this instance has been
    /// superseded.
    pub fn on_stale(&mut self, epoch: u64) {
        if let Some(writing) = self.written().filter(|_| epoch > self.epoch) {
            writing.writer().on_fenced(epoch);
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
            rebalancer: Rebalancer::default(),
            shrinker: Shrinker::default(),
            catch_ups: Rc::default(),
            repairs: Default::default(),
            appended: 0,
        }
    }

    /// The writer.
    pub fn writer(&self) -> MutexGuard<'_, Writer> {
        self.volume.writer()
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
