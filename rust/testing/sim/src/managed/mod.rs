//! Managed runs: the simulator only injects faults, and the product's procedures detect them and react.
//!
//! The checkers do not call those. Times are counted in control ticks, so the same limits apply at every
//! time scale (`Config::time_scale`).
//!
//! | Module | Drives | Checked by |
//! |---|---|---|
//! | `heartbeats` | `Detector`: a new instance replaces an unresponsive writer process | `outages` |
//! | `promotions` | `Detector` and `choose`: a replica replaces an unresponsive engine | itself |
//! | `disks` | `PendingCalls` and `Downtimes`: detection of hung disks and long absences | `check_moves` |
//! | `nodes`, `writer::rebalance` | `Rebalancer`, while an operator adds and drains nodes | `check_moves`, `check_zones` |
//! | `repairs` | `RefillLimit`: the rate at which copies get pages | `check_repairs` |
//! | `writer::rebuilds` | `Replacer`: a lost node is rebuilt in place | `check_rebuilds` |
//! | `tails` | faults that leave records only on log-only copies | `check_discarded` |
//! | `growth` | `growth_trigger_page`: preallocation of the next segment | itself |

mod check_moves;
mod check_rebuilds;
pub(crate) mod check_repairs;
mod check_zones;
mod disks;
mod growth;
mod heartbeats;
mod nodes;
mod outages;
pub(crate) mod promotions;
mod repairs;
mod streaks;
mod tails;

use aurora_coordinator::servers::TICK;
use aurora_proto::{NodeId, NodeSet};

use crate::config::Config;
use crate::env::net::{Direction, InstanceId};
use crate::simulation::Simulation;
use crate::simulation::messages::Event;

/// Ticks without a heartbeat until an instance is declared dead.
const DETECTION_TICKS: u64 = 10;
/// Ticks until an outstanding call marks its disk as hung.
const HANG_TICKS: u64 = 5;
/// Ticks until an unreachable node's copies move elsewhere.
const REPLACE_TICKS: u64 = 15;
/// Ticks until an unreachable zone is excluded from the quorum.
const EXCLUDE_ZONE_TICKS: u64 = 25;

/// Coverage events. Runs count them, so that tests can assert that each situation is reached.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Occurrence {
    /// A lookup read an excerpt in place of its leaf.
    ExcerptRead,
    /// The process of a writer was found dead.
    WriterDead,
    /// A live writer was declared dead.
    WriterSuspected,
    /// A writer that was wrongly declared dead learned that it is fenced.
    WriterFenced,
    /// A failover that no other fault disturbed ended within its bound.
    FailoverInTime,
    /// A failover began while copies moved.
    FailoverWhileMoving,
    /// A replica was promoted because it had the better promotion tier.
    PromotedByTier,
    /// A replica was promoted because it had the larger instance class, among equal tiers.
    PromotedByClass,
    /// An unresponsive replica was restarted.
    ReplicaRestarted,
    /// A disk was found to hang.
    DiskHung,
    /// A hung disk recovered before its copies were due to move.
    DiskBackInTime,
    /// A copy on a disk that hangs was replaced.
    HungCopyReplaced,
    /// A copy moved to another node.
    CopyMoved,
    /// Repairs waited for their budget.
    RepairsThrottled,
    /// A node was added.
    NodeAdded,
    /// A node was drained and removed.
    NodeRemoved,
    /// The volume grew while copies moved.
    GrowthWhileMoving,
    /// A copy moved out of its home zone.
    CopyDisplaced,
    /// A group has two copies in each zone again.
    CopyReturnedToZone,
    /// A lost node was rebuilt online.
    NodeRebuilt,
    /// A rebuilt node finished hydrating under the same writer.
    RebuiltNodeHydrated,
    /// A rebuild waited for a write quorum of the other nodes to become complete.
    RebuildWaited,
    /// The writer died between creating a node and adding it to the manifest.
    RebuildInterrupted,
    /// The writer was replaced while a node that it had rebuilt was hydrating.
    FailoverWhileRebuilding,
    /// A segment was preallocated.
    Preallocated,
    /// A segment was preallocated after a failover.
    PreallocatedAfterFailover,
    /// A segment was preallocated while a node was unresponsive.
    PreallocatedWithNodeDown,
    /// A reader was routed to a replica because another replica lagged more.
    ReaderByLag,
    /// A reader was routed to the replica with fewer connections.
    ReaderByConnections,
    /// A reader was routed by round robin.
    ReaderByRoundRobin,
    /// A reader was routed to the writer because no replica was alive.
    ReadAtWriter,
    /// A session waited for a replica to reach the LSN that it had last read.
    SessionWaited,
    /// A log-only node was added.
    TailAdded,
    /// A log-only copy moved to another node.
    TailMoved,
    /// A lost log-only node was rebuilt online.
    TailRebuilt,
    /// A log-only copy was told to skip records that the full copies have.
    TailSkippedRange,
    /// A log-only copy sent a full copy records that no full copy had.
    RepairLeftToTails,
    /// A peer sent a blob to a node of its group.
    BlobRepaired,
    /// A peer sent a blob to the target of a move.
    BlobMoved,
    /// A bulk load's blob reached its write quorum while copies were moving.
    LoadWhileMoving,
    /// A machine replayed a WAL shared with an added or rebuilt node.
    SharedLogReplayed,
    /// A second node of a protection group failed while the first was being replaced.
    SecondFailureInStep,
    /// A failover began in the middle of a repair during which the volume had grown.
    FailoverInRepairInGrowth,
    /// Shared mode: a process kept its locks while the cluster's owner changed.
    LocksHandedOver,
    /// Shared mode: the successor that an owner had named took over.
    SuccessorElected,
    /// Shared mode: a member took over after it had waited in vain for better ones.
    LaterRankElected,
    /// Shared mode: the owner dropped an unresponsive process.
    LeaseExpired,
    /// Shared mode: a commit that was in doubt after a lost connection had taken effect.
    CommitInDoubtFound,
    /// Shared mode: a commit that was in doubt after a lost connection had not taken effect.
    CommitInDoubtNotFound,
    /// Shared mode: the sequencer rejected a commit because it might conflict with changes made after the follower had
    /// checked it.
    ValidationTooOld,
    /// Shared mode: a process had applied a commit that a recovery then discarded.
    AppliedCommitLost,
    /// An MTR waited for a large commit that was writing its new pages ahead of the commit itself.
    StagingAwaited,
    /// An engine combined several changes to a leaf into one log record for the first time.
    RecordsCombined,
    /// A spilled commit (one whose changes overflowed to temporary files) stored its pages as blobs.
    SpilledPagesStored,
    /// An MTR waited for a spilled commit.
    SpilledCommitAwaited,
    /// A spilled commit was canceled before it had its LSN.
    SpilledCommitCanceled,
    /// Shared mode: a commit ran after its member's earlier slow commits, and not on its link.
    SlowCommitQueued,
    /// Shared mode: the owner dismissed a member whose queue had outgrown its limit.
    QueueOverflowed,
    /// A member sent the rows of a spilled commit in more than one batch.
    RowsStreamed,
}

/// The state of the drivers and their checkers. It outlives writers.
#[derive(Debug)]
pub(crate) struct Managed {
    heartbeats: heartbeats::Heartbeats,
    outages: outages::Outages,
    disks: disks::Disks,
    seen: check_moves::MoveChecker,
    repairs: repairs::Repairs,
    meter: check_repairs::LeakyBucket,
    rebuild_checker: check_rebuilds::RebuildChecker,
}

impl Managed {
    pub(crate) fn new(config: &Config) -> Managed {
        Managed {
            heartbeats: heartbeats::Heartbeats::new(config),
            outages: outages::Outages::default(),
            disks: disks::Disks::default(),
            seen: check_moves::MoveChecker::default(),
            repairs: repairs::Repairs::default(),
            meter: check_repairs::LeakyBucket::default(),
            rebuild_checker: check_rebuilds::RebuildChecker::default(),
        }
    }
}

impl Config {
    /// The interval between control ticks.
    pub(crate) fn tick_us(&self) -> u64 {
        2_000 * self.time_scale
    }
}

impl Simulation {
    /// Runs one round of the work of production's control and maintenance threads.
    pub(crate) fn on_control_tick(&mut self) {
        // Faults on nodes outside the cluster do not count against the fault model.
        self.data_loss_nodes = self.data_loss_nodes.intersection(self.meta.nodes());
        self.detect_dead_writer();
        self.check_outage();
        // Rebuild before counting absences, because a rebuilt node is no longer absent.
        if self.config.kind.rebuilds_online() {
            self.check_losses(self.active_writer());
            self.rebuild_lost();
        }
        self.detect_hung_disks();
        self.check_hang_detection();
        self.count_second_failures();
        self.check_zones();
        let writer = self.active_writer();
        if let Some(writer) = writer {
            if self.config.kind.preallocates_segments() {
                self.preallocate_segment(writer);
            }
            self.remove_drained();
            self.rebalance(writer, self.unreachable_for(EXCLUDE_ZONE_TICKS));
        }
        self.repair_some(writer);
        self.queue.after(self.config.tick_us(), Event::ControlTick);
    }

    fn active_writer(&self) -> Option<InstanceId> {
        self.writer().filter(|id| self.is_reachable(*id))
    }

    /// Counts how long nodes have been lost, and lets a writer that can rebuild them.
    fn rebuild_lost(&mut self) {
        let (Some(writer), lost) = (self.writer(), self.presence().lost) else {
            return;
        };
        self.instance(writer).watch.absences.tick(TICK, lost);
        if !lost.is_empty() && self.is_reachable(writer) {
            self.instance(writer).watch.fleet = self.fleet_while_open();
            self.replace_nodes(writer);
        }
    }

    /// Deletes a node's directory without starting a recovery.
    pub(crate) fn wipe_node(&mut self, node: NodeId) {
        if !self.data_loss_nodes.contains(node) && self.tolerates_loss(node) {
            self.note(format_args!("{node} loses its directory"));
            self.lose(node);
        }
    }

    /// Wipes a node, or partitions a node or zone for long enough to overlap with the next fault.
    pub(crate) fn wipe_or_partition_nodes(&mut self) {
        let Some(node) = self.any_of(self.meta.nodes()) else {
            return;
        };
        let nodes = match self.fault_rng.below(100) {
            0..50 => return self.wipe_node(node),
            50..85 => NodeSet::one(node),
            _ => self.nodes_in_same_zone(node),
        };
        let ticks = self
            .fault_rng
            .between(EXCLUDE_ZONE_TICKS, 4 * EXCLUDE_ZONE_TICKS);
        self.cut_for(
            nodes,
            &[Direction::In, Direction::Out],
            ticks * self.config.tick_us(),
        );
    }

    /// Injects one of the additional faults or operator actions of managed runs.
    pub(crate) fn managed_fault(&mut self) {
        match self.fault_rng.below(100) {
            0..30 => self.hang_disk(),
            30..50 => self.add_node(),
            50..70 => self.drain_node(),
            // In runs that test preallocation, kill the writer instead of growing the volume: random growth would keep
            // the last segment from ever filling.
            70..80 if self.config.kind.preallocates_segments() => self.kill_writer(),
            70..80 => self.grow(),
            80..87 => self.isolate_writer(),
            87..92 => self.pause(),
            92..97 => self.kill_writer(),
            _ => self.cut_zone(),
        }
    }

    pub(crate) fn count(&mut self, what: Occurrence) {
        *self.report.occurred.entry(what).or_default() += 1;
    }

    pub(crate) fn count_if_moving(&mut self, what: Occurrence) {
        if !self.meta.latest().pgs.iter().all(|pg| pg.settled()) {
            self.count(what);
        }
    }
}
