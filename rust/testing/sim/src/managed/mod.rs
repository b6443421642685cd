//! Worlds that look after themselves: faults only break things, and `aurora-control` finds out and decides what follows.
//!
//! | module | drives | is checked by |
//! |---|---|---|
//! | `heartbeats` | `Detector`: a writer's process is silent, and another one recovers the volume | `outages` |
//! | `promotions` | `Detector` and `choose`: an engine is silent, and a replica takes its place | itself |
//! | `disks` | `Calls` and `Absences`: who hangs, and who is away for long | `check_moves` |
//! | `nodes` | `Mover` and `geometry`, and an operator who adds, drains and removes nodes | `check_moves`, `check_zones` |
//! | `repairs` | `RepairQueue`, `Group` and `Budget`: which copies are filled when | `check_repairs` |
//! | `renewals` | `renewals` and `rebuild`: a lost node is rebuilt in its place | `check_renewals` |
//! | `tails` | the repair of a log-only copy, which skips what the full copies have | `check_repairs`, `check_given_up` |
//! | `blobs` | the blobs of a chunk go before it | `check_references` |
//! | `growth` | `ahead_from`: the next segment comes before anybody needs it | itself |
//!
//! The checkers call nothing of `aurora-control`. Times are counted in looks, so that they hold at every pace.

mod blobs;
mod check_moves;
mod check_renewals;
mod check_repairs;
mod check_zones;
mod disks;
mod growth;
mod heartbeats;
mod nodes;
mod outages;
pub(crate) mod promotions;
mod renewals;
mod repairs;
mod streaks;
mod tails;

use std::collections::BTreeMap;

use aurora_control::moves::Mover;
use aurora_proto::{NodeId, NodeSet};
use aurora_redo::PgId;

use crate::config::Config;
use crate::env::net::{InstanceId, Way};
use crate::world::World;
use crate::world::messages::Event;

/// Silence after which an instance is taken for dead.
const DETECTION_LOOKS: u64 = 10;
/// The age of a call at which its disk is taken for hung.
const SILENT_LOOKS: u64 = 5;
/// Loss after which a node is made anew.
const RENEW_LOOKS: u64 = 2;
/// Absence after which the copies of a node go to others.
const REPLACE_LOOKS: u64 = 15;
/// Absence after which a zone goes out.
const NARROW_LOOKS: u64 = 25;

/// What such worlds count, so that tests can show that it happens.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Occurrence {
    /// The process of a writer was found dead.
    WriterDead,
    /// One was taken for dead that still wrote.
    WriterSuspected,
    /// Such a writer learned that it is fenced.
    WriterFenced,
    /// A failover that no other fault disturbed ended within its bound.
    FailoverInTime,
    /// A failover began while copies moved.
    FailoverWhileMoving,
    /// A replica was promoted for its tier.
    PromotedByTier,
    /// One was promoted for its class, among equal tiers.
    PromotedByClass,
    /// A silent replica was made anew.
    ReplicaRestarted,
    /// A disk was found to hang.
    DiskSilent,
    /// It answered again before its copies were to go.
    DiskBackInTime,
    /// A copy on a disk that hangs was replaced.
    SilentCopyReplaced,
    /// Any copy has gone to another node.
    CopyMoved,
    /// As many copies as allowed were filled at once.
    RepairsAtOnce,
    /// A repair went before one of a group with more healthy copies.
    RepairPreferred,
    /// Repairs waited for their budget.
    RepairsThrottled,
    /// A repair that had failed was left out of a round.
    RepairBackedOff,
    /// One got from another source what the first had failed to give.
    RepairTurned,
    /// A node was added.
    NodeAdded,
    /// A node was drained and removed.
    NodeRemoved,
    /// The volume grew while copies moved.
    GrowthWhileMoving,
    /// A copy has gone to another zone.
    CopyDisplaced,
    /// A group has two copies in each zone again.
    CopyBack,
    /// A lost node was made anew beside the writer.
    NodeRenewed,
    /// It had everything again, under the same writer.
    RenewedNodeFilled,
    /// A lost node had to wait until a quorum of the others had everything.
    RenewalWaited,
    /// The writer died when a node was made, and not yet in the manifest.
    RenewalCutShort,
    /// The writer was replaced before a node that it had made was filled.
    FailoverWhileRenewing,
    /// The volume grew before anybody needed it.
    GrownAhead,
    /// It did so under a writer that had recovered it.
    GrownAheadAfterFailover,
    /// It did so while a node did not answer.
    GrownAheadWithoutNode,
    /// A replica got a reader because another one was further behind.
    ReaderByLag,
    /// One got it for having fewer connections.
    ReaderByConnections,
    /// One got it among equals.
    ReaderByTurn,
    /// The writer got it, as no replica lived.
    ReadAtWriter,
    /// A session came to a replica that did not show yet what it had seen.
    SessionWaited,
    /// A node was added as a tail.
    TailAdded,
    /// The copy of a tail has gone to another one.
    TailMoved,
    /// A lost tail was made anew beside the writer.
    TailRenewed,
    /// The repair of a tail passed over what full copies have.
    TailPassedOver,
    /// The repair of a full copy had no source any more, and ended.
    RepairLeftToTails,
    /// A repair brought a blob to a member of its group.
    BlobRepaired,
    /// One brought it to a node that the group moves to.
    BlobMoved,
    /// A blob of a load got to its quorum while copies moved.
    LoadWhileMoving,
    /// A machine started from a log that several nodes share, of which one was added or made anew.
    SharedLogReplayed,
    /// While a member that had failed was being replaced, another one of its group failed.
    SecondFailureInStep,
    /// A failover began in the middle of a repair during which the volume had grown.
    FailoverInRepairInGrowth,
    /// A member kept its locks across a hand-over.
    LocksHandedOver,
    /// An owner dropped a silent member.
    LeaseExpired,
    /// A commit that was sent on an earlier link turned out to have happened.
    CommitInDoubtFound,
    /// Such a commit had not happened.
    CommitInDoubtNotFound,
    /// The sequencer refused a write set that its follower had validated too early.
    ValidationTooOld,
    /// A member had applied a commit that a recovery dropped.
    AppliedCommitLost,
    /// An MTR waited for a large commit that was staging its pages.
    StagingAwaited,
    /// An engine combined the records of a leaf for the first time.
    RecordsCombined,
}

/// What the drivers and their checkers remember. It outlives writers.
#[derive(Debug)]
pub(crate) struct Managed {
    heartbeats: heartbeats::Heartbeats,
    outages: outages::Outages,
    disks: disks::Disks,
    mover: Mover,
    seen: check_moves::Seen,
    repairs: repairs::Repairs,
    meter: check_repairs::Meter,
    failures: BTreeMap<(PgId, NodeId), check_repairs::Failure>,
    losses: renewals::Losses,
    renewed: check_renewals::Renewed,
}

impl Managed {
    pub(crate) fn new(config: &Config) -> Managed {
        Managed {
            heartbeats: heartbeats::Heartbeats::new(config),
            outages: outages::Outages::default(),
            disks: disks::Disks::default(),
            mover: Mover::default(),
            seen: check_moves::Seen::default(),
            repairs: repairs::Repairs::default(),
            meter: check_repairs::Meter::default(),
            failures: BTreeMap::new(),
            losses: renewals::Losses::default(),
            renewed: check_renewals::Renewed::default(),
        }
    }
}

impl Config {
    /// The time from one look to the next.
    pub(crate) fn look_us(&self) -> u64 {
        2_000 * self.pace
    }
}

impl World {
    /// One round of what the product's control and maintenance threads do.
    pub(crate) fn on_look(&mut self) {
        // What happens to a machine that is not part of the cluster takes nothing from the volume.
        self.harmed = self.harmed.intersection(self.meta.nodes());
        self.listen_to_writer();
        self.check_outage();
        // Before absences are counted: who is made anew is not away any more.
        if self.config.kind.mends() {
            self.check_losses(self.writer_at_work());
            self.renew_lost(self.writer_at_work());
        }
        self.listen_to_disks();
        self.check_silences();
        self.count_second_failures();
        self.check_zones();
        let writer = self.writer_at_work();
        if let Some(writer) = writer {
            if self.config.kind.grows_ahead() {
                self.grow_ahead(writer);
            }
            self.remove_drained();
            self.rearrange(writer);
        }
        self.repair_some(writer);
        self.queue.after(self.config.look_us(), Event::Look);
    }

    fn writer_at_work(&self) -> Option<InstanceId> {
        self.writer().filter(|id| self.is_reachable(*id))
    }

    /// A node is lost; or it is away for so long that the next one may go meanwhile, or a zone is.
    pub(crate) fn take_nodes(&mut self) {
        let Some(node) = self.any_of(self.meta.nodes()) else {
            return;
        };
        let nodes = match self.chaos.below(100) {
            0..50 => return self.wipe_node(node),
            50..85 => NodeSet::one(node),
            _ => self.zone_around(node),
        };
        let looks = self.chaos.between(NARROW_LOOKS, 4 * NARROW_LOOKS);
        self.cut_for(nodes, &[Way::In, Way::Out], looks * self.config.look_us());
    }

    /// One of the things that happen to these worlds beside the faults of all others.
    pub(crate) fn managed_fault(&mut self) {
        match self.chaos.below(100) {
            0..30 => self.hang_disk(),
            30..50 => self.add_node(),
            50..70 => self.drain_node(),
            // Segments for no reason would keep the last one from filling.
            70..80 if self.config.kind.grows_ahead() => self.writer_dies(),
            70..80 => self.grow(),
            80..87 => self.isolate_writer(),
            87..92 => self.pause(),
            92..97 => self.writer_dies(),
            _ => self.cut_zone(),
        }
    }

    fn count(&mut self, what: Occurrence) {
        *self.report.occurred.entry(what).or_default() += 1;
    }

    pub(crate) fn count_if_moving(&mut self, what: Occurrence) {
        if !self.meta.latest().pgs.iter().all(|pg| pg.settled()) {
            self.count(what);
        }
    }
}
