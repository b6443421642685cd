//! An instance: recovers the volume with the product's [`Opener`], then writes. It may die, or be overtaken, at any step.

use std::sync::Arc;

use aurora_coordinator::{Opener, Patience, Progress, Roster, Send, TailTrim};
use aurora_node::{Caller, Reply, ToInstance, ToNode};
use aurora_page::Lsn;
use aurora_page::injected_bug::Bug;
use aurora_proto::{
    Ack, Inventory, Job, Manifest, MetaStore, NodeId, RecoveryError, Replacement, Writer,
    WriterStart,
};
use aurora_redo::PgId;
use parking_lot::MutexGuard;

use crate::env::meta::SimMeta;
use crate::env::net::InstanceId;
use crate::injected_bug::InjectedBug;
use crate::writer::random_mtrs::Heads;
use crate::writer::volume::SimVolume;

/// How long a recovery waits for copies that do not answer, once it has enough.
pub(crate) const PATIENCE_US: u64 = 30_000;
/// How long it goes on copying before it starts over.
const COPYING_US_MAX: u64 = 200_000;

/// What an instance is doing.
#[derive(Debug, Default)]
pub enum Phase {
    /// About to take the next epoch.
    #[default]
    Start,
    /// Recovering.
    Recovering(Box<Opener>),
    /// The writer.
    Writing(Box<Writing>),
    /// Crashed, or overtaken.
    Dead,
}

/// A writer and what its shell remembers.
#[derive(Debug)]
pub struct Writing {
    /// The volume with the production writer.
    pub volume: Arc<SimVolume>,
    /// Pages as it has numbered them.
    pub heads: Heads,
    /// Its manifest, and what it knows of the nodes.
    pub roster: Roster,
    /// Its rounds for log-only copies.
    pub tail_trim: TailTrim,
    /// Jobs that go on beside the writer are gossip's work.
    pub appended: u64,
}

/// What a step of an instance led to.
#[derive(Debug)]
pub enum Step {
    /// Nothing to tell.
    Nothing,
    /// Worth a note.
    Note(String),
    /// The volume is open with this VDL; the writer needs its pages.
    Opened {
        /// The branch point.
        vdl: Lsn,
    },
    /// Durable up to here now.
    Durable {
        /// The VDL before.
        from: Lsn,
        /// The VDL.
        to: Lsn,
    },
    /// A recovery has ended, as nobody has the records of a group above an LSN.
    Hole {
        /// The group.
        pg: PgId,
        /// Everything up to here is there.
        after: Lsn,
        /// What it says.
        what: String,
    },
    /// Something that must never happen.
    Violation(String),
}

/// One instance.
#[derive(Debug, Default)]
pub struct Instance {
    /// Its name.
    pub id: InstanceId,
    /// What it is doing.
    pub phase: Phase,
    /// The epoch that it took, 0 before.
    pub epoch: u64,
    /// Whether it goes on fencing while those that have answered are too few to open the volume. Otherwise it plans with them, and
    /// starts over much later: as safe, and too slow for a bound on failovers.
    pub(crate) awaits_quorum: bool,
    bug: Option<InjectedBug>,
    pace: u64,
}

impl Instance {
    /// An instance that will recover the volume.
    pub fn new(id: InstanceId, bug: Option<InjectedBug>, pace: u64) -> Instance {
        Instance {
            id,
            bug,
            pace,
            ..Instance::default()
        }
    }

    /// The writer of a volume that was just created.
    pub fn first(
        id: InstanceId,
        manifest: &Manifest,
        bug: Option<InjectedBug>,
        pace: u64,
    ) -> Instance {
        let start = WriterStart::of_new(manifest, BYTES_IN_FLIGHT_MAX);
        let mut first = Instance::new(id, bug, pace);
        first.epoch = manifest.epoch;
        first.phase = Phase::Writing(Box::new(Writing::new(start, manifest.clone(), bug)));
        first
    }

    /// Is it neither dead nor overtaken?
    pub fn lives(&self) -> bool {
        !matches!(self.phase, Phase::Dead)
    }

    /// The writer, if that is what it is.
    pub fn writing(&mut self) -> Option<&mut Writing> {
        match &mut self.phase {
            Phase::Writing(writing) => Some(writing),
            _ => None,
        }
    }

    /// The writer, to look at.
    pub fn written(&self) -> Option<&Writing> {
        match &self.phase {
            Phase::Writing(writing) => Some(writing),
            _ => None,
        }
    }

    /// Takes the next epoch, with these nodes created anew.
    pub fn take_epoch(&mut self, meta: &SimMeta, replace: &[Replacement], now_us: u64) -> Step {
        let manifest = meta.latest();
        let next = manifest.recovering();
        if let Err(error) = meta.cas(manifest.version, &next) {
            self.phase = Phase::Dead;
            return Step::Note(format!("{} gives up: {error}", self.id));
        }
        let replace = match self.bug {
            Some(InjectedBug::In(Bug::LostCopyNotNoticed)) => &[],
            _ => replace,
        };
        let patience = Patience {
            stragglers_us: PATIENCE_US,
            write_quorum_us: u64::from(self.awaits_quorum) * COPYING_US_MAX,
            copying_us: COPYING_US_MAX * self.pace.min(20),
        };
        match Opener::new(&next, replace, patience, now_us) {
            Ok(opener) => {
                self.epoch = next.epoch;
                self.phase = Phase::Recovering(Box::new(opener));
                Step::Note(format!(
                    "{} takes e{} of {} replacing {replace:?}",
                    self.id, next.epoch, next.history
                ))
            }
            Err(error) => Step::Violation(format!("a recovery cannot begin: {error}")),
        }
    }

    /// The sender of a request that it makes now.
    pub fn caller(&self) -> Caller {
        let instance = self.id.0.into();
        let first = Caller { instance, stamp: 0 };
        self.written()
            .map_or(first, |it| it.roster.caller(instance))
    }

    /// Whether an answer counts [20].
    pub fn counts(&self, reply: &Reply) -> bool {
        match (&self.phase, &reply.message) {
            (Phase::Writing(writing), _) => writing.roster.counts(reply),
            (Phase::Recovering(opener), ToInstance::Ack(_)) => {
                opener.counts(reply.node, reply.incarnation)
            }
            _ => true,
        }
    }

    /// Its periodic work while it recovers. The writer's is the world's.
    pub fn tick(&mut self, meta: &SimMeta, now_us: u64, sends: &mut Vec<Send>) -> Step {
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
        let (vcl, vdl, jobs) = (plan.vcl(), plan.vdl(), plan.jobs().to_vec());
        let note = format!("{} plans vcl {vcl} vdl {vdl} jobs {jobs:?}", self.id);
        if self.bug == Some(InjectedBug::NoReplication) {
            for Job { pg, to: node, .. } in jobs {
                let (epoch, scl) = (self.epoch, Lsn::MAX);
                self.on_ack(
                    node,
                    &Ack {
                        pg,
                        node,
                        epoch,
                        scl,
                    },
                );
            }
        }
        Step::Note(note)
    }

    fn plan(&self) -> Option<&aurora_proto::Plan> {
        match &self.phase {
            Phase::Recovering(opener) => opener.plan(),
            _ => None,
        }
    }

    /// The CAS that makes the recovery happen [4].
    fn open(&mut self, meta: &SimMeta) -> Step {
        let Some(plan) = self.plan() else {
            return Step::Nothing;
        };
        let mut opened = match plan.opened() {
            Ok(opened) => opened,
            Err(error) => return Step::Violation(format!("a ready plan cannot open: {error}")),
        };
        if self.bug == Some(InjectedBug::WindowNotSkipped) {
            let kept = opened.history.clip(plan.vdl());
            opened.history = kept.branch(plan.vdl(), opened.origin, 0);
        }
        let vdl = plan.vdl();
        if let Err(error) = meta.cas(opened.version - 1, &opened) {
            self.phase = Phase::Dead;
            return Step::Note(format!("{} is overtaken: {error}", self.id));
        }
        let start = plan.writer_start(&opened, BYTES_IN_FLIGHT_MAX);
        self.phase = Phase::Writing(Box::new(Writing::new(start, opened, self.bug)));
        Step::Opened { vdl }
    }

    /// An answer to a fence.
    pub fn on_inventory(&mut self, inventory: Inventory, released: Option<Lsn>) -> Step {
        let Phase::Recovering(opener) = &mut self.phase else {
            return Step::Nothing;
        };
        let (pg, epoch) = (inventory.pg, inventory.epoch);
        if let Err(error) = opener.on_inventory(inventory, released) {
            return Step::Violation(format!("an inventory is refused: {error}"));
        }
        if self.bug == Some(InjectedBug::RecoveryFromTwo) {
            let mut silent = opener.unfenced();
            silent.retain(|(of, _)| *of == pg);
            // Once two of six have answered, the others are said to have nothing.
            for (pg, node) in silent.iter().copied().filter(|_| silent.len() == 4) {
                let nothing = Inventory {
                    pg,
                    node,
                    epoch,
                    scl: Lsn::NONE,
                    vdl_hint: Lsn::NONE,
                    records: Vec::new(),
                };
                let _ = opener.on_inventory(nothing, None);
            }
        }
        Step::Nothing
    }

    /// A copy has come further.
    pub fn on_ack(&mut self, from: NodeId, ack: &Ack) -> Step {
        let three = self.bug == Some(InjectedBug::QuorumOfThree);
        match &mut self.phase {
            Phase::Recovering(opener) => opener.on_ack(ack),
            Phase::Writing(writing) => {
                writing.roster.on_ack(ack);
                let before = writing.writer().vdl();
                writing.writer().on_ack(from, ack);
                if three {
                    writing.forge_fourth(ack);
                }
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

    /// A node has promised a later epoch.
    pub fn on_stale(&mut self, epoch: u64) {
        if epoch <= self.epoch {
            return;
        }
        match &mut self.phase {
            Phase::Writing(writing) => writing.writer().on_fenced(epoch),
            Phase::Recovering(_) => self.phase = Phase::Dead,
            Phase::Start | Phase::Dead => {}
        }
    }
}

/// Bytes that a writer may have in flight: few, so that back-pressure happens.
const BYTES_IN_FLIGHT_MAX: u64 = 64 << 10;

impl Writing {
    fn new(start: WriterStart, manifest: Manifest, bug: Option<InjectedBug>) -> Writing {
        let (writer, geometry) = (Writer::new(start), manifest.geometry());
        Writing {
            volume: SimVolume::new(writer, &manifest.history, geometry, bug),
            heads: Heads::new(),
            roster: Roster::new(manifest),
            tail_trim: TailTrim::default(),
            appended: 0,
        }
    }

    /// The writer.
    pub fn writer(&self) -> MutexGuard<'_, Writer> {
        self.volume.writer()
    }

    /// What members lack of what was sent: the epoch first, then batches that they did not acknowledge.
    pub fn remind(&mut self, sends: &mut Vec<Send>) {
        let writer = self.volume.writer();
        self.roster.remind_of_epoch(&writer, sends);
        self.roster.remind_of_batches(&writer, sends);
    }

    /// Everything pending, to all members.
    pub fn send(&mut self, sends: &mut Vec<Send>) {
        while let Some(batch) = self.volume.poll_send() {
            let members = self.volume.writer().recipients(batch.pg);
            sends.extend(
                members
                    .iter()
                    .map(|node| (node, ToNode::Batch(Arc::clone(&batch)))),
            );
        }
    }

    /// The injected bug: what three members have counts as acknowledged by a fourth.
    fn forge_fourth(&mut self, ack: &Ack) {
        let Some(nodes) = self.writer().membership(ack.pg).map(|m| m.nodes()) else {
            return;
        };
        let scl = |node: NodeId| self.roster.scl(ack.pg, node);
        let mut scls: Vec<Lsn> = nodes.iter().map(scl).collect();
        scls.sort_unstable();
        let third = scls[scls.len() - 3];
        for node in nodes
            .iter()
            .filter(|node| scl(*node) < third)
            .collect::<Vec<_>>()
        {
            self.writer().on_ack(
                node,
                &Ack {
                    node,
                    scl: third,
                    ..*ack
                },
            );
        }
    }
}
