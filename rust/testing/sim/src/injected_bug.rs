//! Bugs that are injected into a run, to prove that the checkers catch them.
//!
//! Each stands for a line of the product that could be missing or wrong. Bugs of the runtime are
//! injected in this crate, which has its own drivers. Bugs of the core crates are `inject_bug!`
//! lines there; see [`aurora_page::injected_bug`].

use aurora_page::injected_bug::Bug;

use crate::config::Scenario;
use crate::workloads::Workload;

/// A bug that can be injected into a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum InjectedBug {
    /// A commit counts as durable with three copies.
    QuorumOfThree,
    /// A recovery continues right above its VDL, without skipping the LSNs that the old writer may have assigned.
    WindowNotSkipped,
    /// A recovery proceeds with only two copies.
    RecoveryFromTwo,
    /// A recovery opens the volume without first copying the recovered records to a write quorum.
    NoReplication,
    /// A commit is split into two MTRs, so that it is no longer atomic.
    CommitInTwoParts,
    /// Pages are read from copies that may not have them yet.
    ReadAnywhere,
    /// Replicas get an MTR in two parts.
    RedoInParts,
    /// A base backup omits the node's unflushed records.
    SealedWithoutFlush,
    /// A truncated download is accepted as the whole object.
    TornObjectAccepted,
    /// A page split is two MTRs: one truncates the page, and the other writes the moved rows.
    SplitInTwoParts,
    /// A scan aggregates a page twice if two copies return it.
    PagesFoldedTwice,
    /// A machine that starts for the fourth time panics.
    PanicAtStart,
    /// The failure detector never notices that a writer's heartbeats have stopped.
    SilenceUnnoticed,
    /// Promotion ignores the replicas' tiers (their configured failover priorities).
    TierIgnored,
    /// Hang detection times only the newest call to a disk, so no call ever looks overdue.
    HangUnnoticed,
    /// An unreachable node is replaced without a grace period.
    ReplacedAtOnce,
    /// Copy moves are planned as if no node were being drained.
    DrainIgnored,
    /// Repair bytes in excess of the budget are not charged to later rounds.
    DebtForgotten,
    /// Copies never move to another zone, even if that is enabled and necessary.
    ZoneNeverLeft,
    /// Copies move to another zone although that is disabled.
    ZoneLeftUnasked,
    /// A lost node is not rebuilt until the next recovery.
    LossUnnoticed,
    /// A lost node's acknowledgements count for its replacement.
    LostStillCounts,
    /// A log-only copy that skips an LSN range gets the wrong LSN for its last discarded record: the end of the range,
    /// instead of the LSN of the group's last record.
    GivenUpBetweenRecords,
    /// The old writer keeps committing after a backtrack has written its manifest. That would be safe only if one lock
    /// covered all nodes.
    WriterOutlivesBranch,
    /// Segments are not preallocated.
    GrowsOnDemandOnly,
    /// The "nearly full" flag is not cleared after the volume has grown.
    StaysNearlyFull,
    /// The reader endpoint ignores replica lag.
    LagIgnored,
    /// The reader endpoint ignores the replicas' connection counts.
    ConnectionsIgnored,
    /// Readers are routed to crashed replicas.
    DeadReaderTaken,
    /// A session reads from a replica that has not reached the LSN of the session's previous read.
    SessionForgets,
    /// A bug injected into a production crate.
    In(Bug),
}

impl InjectedBug {
    /// The bugs that are injected into the simulator's drivers.
    pub const DRIVER_BUGS: [InjectedBug; 30] = [
        InjectedBug::QuorumOfThree,
        InjectedBug::WindowNotSkipped,
        InjectedBug::RecoveryFromTwo,
        InjectedBug::NoReplication,
        InjectedBug::CommitInTwoParts,
        InjectedBug::ReadAnywhere,
        InjectedBug::RedoInParts,
        InjectedBug::SealedWithoutFlush,
        InjectedBug::TornObjectAccepted,
        InjectedBug::SplitInTwoParts,
        InjectedBug::PagesFoldedTwice,
        InjectedBug::PanicAtStart,
        InjectedBug::SilenceUnnoticed,
        InjectedBug::TierIgnored,
        InjectedBug::HangUnnoticed,
        InjectedBug::ReplacedAtOnce,
        InjectedBug::DrainIgnored,
        InjectedBug::DebtForgotten,
        InjectedBug::ZoneNeverLeft,
        InjectedBug::ZoneLeftUnasked,
        InjectedBug::LossUnnoticed,
        InjectedBug::LostStillCounts,
        InjectedBug::GivenUpBetweenRecords,
        InjectedBug::WriterOutlivesBranch,
        InjectedBug::GrowsOnDemandOnly,
        InjectedBug::StaysNearlyFull,
        InjectedBug::LagIgnored,
        InjectedBug::ConnectionsIgnored,
        InjectedBug::DeadReaderTaken,
        InjectedBug::SessionForgets,
    ];

    /// All injectable bugs.
    pub fn all() -> impl Iterator<Item = InjectedBug> {
        let product = Bug::ALL.into_iter().map(InjectedBug::In);
        InjectedBug::DRIVER_BUGS.into_iter().chain(product)
    }

    /// The scenario needed to expose this bug, if it needs a particular one.
    pub fn only_in(self) -> Option<Scenario> {
        match self {
            InjectedBug::SealedWithoutFlush
            | InjectedBug::TornObjectAccepted
            | InjectedBug::In(
                Bug::RangeCutShort
                | Bug::RangeHoleAccepted
                | Bug::BaseUsedForAnyTimeline
                | Bug::PartialTimelineCountsAsComplete
                | Bug::TimeResolvedOnWrongTimeline
                | Bug::RetentionDropsNeededObjects
                | Bug::UploadSkipsCollectedRecords
                | Bug::BranchBelowGcHorizon
                | Bug::DeletedAtOnce
                | Bug::ManifestBeforeObjects
                | Bug::DeletedBeforeManifest
                | Bug::ManifestOverwritten
                | Bug::LostRangeLeftOut
                | Bug::BlobOverwritten,
            ) => Some(Scenario::Backup),
            InjectedBug::In(Bug::LogOnlyCopyTrimsEarly | Bug::LogOnlyCopyHidesTruncation) => {
                Some(Scenario::Tails)
            }
            InjectedBug::PagesFoldedTwice | InjectedBug::In(Bug::PatchesIgnored) => {
                Some(Scenario::Database(Workload::Scans))
            }
            InjectedBug::In(Bug::ForkForgetsMemory | Bug::ForkWithoutBlobs) => {
                Some(Scenario::Branches)
            }
            InjectedBug::In(Bug::LoadsForgotten) => Some(Scenario::Database(Workload::Followed)),
            InjectedBug::In(
                Bug::EpochConfirmedByOne | Bug::AnyNodeKnowsTheCommit | Bug::AdmittedBeforeNotified,
            ) => Some(Scenario::Servers),
            InjectedBug::In(Bug::CrashedNodesTrusted | Bug::DiscardedUnnoticed) => {
                Some(Scenario::Outages)
            }
            InjectedBug::In(Bug::FirstManifestTaken | Bug::ManifestCopyUnchecked) => {
                Some(Scenario::LostManifest)
            }
            InjectedBug::TierIgnored => Some(Scenario::Service),
            InjectedBug::SilenceUnnoticed
            | InjectedBug::HangUnnoticed
            | InjectedBug::ReplacedAtOnce
            | InjectedBug::DrainIgnored
            | InjectedBug::DebtForgotten
            | InjectedBug::In(
                Bug::RepairsUnordered
                | Bug::RepairsOneByOne
                | Bug::FailedRepairForgotten
                | Bug::FailedSourceKept,
            ) => Some(Scenario::Managed),
            InjectedBug::ZoneNeverLeft
            | InjectedBug::ZoneLeftUnasked
            | InjectedBug::LossUnnoticed
            | InjectedBug::LostStillCounts
            | InjectedBug::In(Bug::RebuiltBeforeQuorum) => Some(Scenario::Repair),
            InjectedBug::In(Bug::LostSourceAwaited) | InjectedBug::GivenUpBetweenRecords => {
                Some(Scenario::RepairTails)
            }
            InjectedBug::GrowsOnDemandOnly
            | InjectedBug::StaysNearlyFull
            | InjectedBug::LagIgnored
            | InjectedBug::ConnectionsIgnored
            | InjectedBug::DeadReaderTaken
            | InjectedBug::SessionForgets => Some(Scenario::Elastic),
            InjectedBug::In(
                Bug::ForwardedNotValidated
                | Bug::IdentityNotStored
                | Bug::EarlierCommitCounts
                | Bug::ResentWithoutAsking
                | Bug::UnknownSlotReused
                | Bug::MissedCommitsIgnored
                | Bug::LostLocksAssumed
                | Bug::AcknowledgedBeforePublished
                | Bug::ReadPointsNotAwaited,
            ) => Some(Scenario::Shared),
            InjectedBug::In(
                Bug::OlderRunWins
                | Bug::ReplacedPageStaysCached
                | Bug::ReplicaKeepsReplacedPage
                | Bug::SpilledKeysNotNoted
                | Bug::SpilledClaimIgnored,
            ) => Some(Scenario::Database(Workload::Bulk)),
            InjectedBug::In(Bug::RowStreamNotRestarted) => Some(Scenario::SpilledShared),
            _ => None,
        }
    }

    /// The bug's name on the command line.
    pub fn name(self) -> String {
        match self {
            InjectedBug::In(fault) => format!("{fault:?}"),
            shell => format!("{shell:?}"),
        }
    }
}
