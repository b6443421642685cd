//! Bugs that are injected into a run, to prove that the checkers catch them.
//!
//! Each stands for a line of the product that could be missing or wrong. Bugs of the runtime are
//! injected in this crate, which has its own drivers. Bugs of the core crates are `inject_bug!`
//! lines there; see [`aurora_page::injected_bug`].

use aurora_page::injected_bug::Bug;

use crate::config::Kind;
use crate::workloads::Workload;

/// A bug that can be injected into a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum InjectedBug {
    /// Nodes acknowledge what is not yet on disk.
    AcknowledgeBeforeSync,
    /// A commit counts as durable with three copies.
    QuorumOfThree,
    /// A fence is promised and not written down.
    FenceNotPersisted,
    /// Old epochs are not refused.
    FenceIgnored,
    /// Nodes believe that everything happened: what a recovery cut off comes back by gossip.
    HistoryIgnored,
    /// A recovery goes on above its VDL without leaving out the window.
    WindowNotSkipped,
    /// A recovery is content with two copies.
    RecoveryFromTwo,
    /// A recovery opens without copying anything to a write quorum.
    NoReplication,
    /// Some record is applied differently by one copy.
    CopyDiverges,
    /// A commit is two MTRs.
    CommitInTwoParts,
    /// Pages are read from copies that may not have them yet.
    ReadAnywhere,
    /// Replicas get an MTR in two parts.
    RedoInParts,
    /// A base is the layers of a node, without what it has in memory.
    SealedWithoutFlush,
    /// What was read of an object counts as all of it.
    TornObjectAccepted,
    /// A copy gives its inventory, and promises nothing.
    InventoryUnfenced,
    /// A page is divided in two MTRs: it is cut, and then what was cut off comes to another page.
    SplitInTwoParts,
    /// A page that two copies have given for a scan counts twice.
    PagesFoldedTwice,
    /// A machine that starts for the fourth time panics.
    PanicAtStart,
    /// A writer that is watched counts as heard.
    SilenceUnnoticed,
    /// All replicas are candidates of one tier.
    TierIgnored,
    /// Only the newest call to a disk is watched.
    HangUnnoticed,
    /// A node that is away gets no time to come back.
    ReplacedAtOnce,
    /// Moves are planned as if no node drained.
    DrainIgnored,
    /// What a round of repairs moves beyond its budget is not paid for.
    DebtForgotten,
    /// Copies stay in their zone, though they may leave it.
    ZoneNeverLeft,
    /// Copies leave their zone, though nobody has allowed it.
    ZoneLeftUnasked,
    /// A lost node is left to the next recovery.
    LossUnnoticed,
    /// What a lost node has acknowledged counts for the one that is made in its place.
    LostStillCounts,
    /// A tail that passes over a stretch notes its end as given up, though that is no record of the group.
    GivenUpBetweenRecords,
    /// A backtrack writes its manifest while the writer goes on committing, as if one lock covered all nodes.
    WriterOutlivesBranch,
    /// Nobody looks whether the last segment is nearly full.
    GrowsOnDemandOnly,
    /// A volume that has grown counts as nearly full still.
    StaysNearlyFull,
    /// All replicas count as keeping up.
    LagIgnored,
    /// All replicas count as idle.
    ConnectionsIgnored,
    /// Readers go to replicas that have broken down.
    DeadReaderTaken,
    /// A session does not wait for what it has seen.
    SessionForgets,
    /// A mistake in the product itself.
    In(Bug),
}

impl InjectedBug {
    /// Those of the shell.
    pub const SHELL: [InjectedBug; 36] = [
        InjectedBug::AcknowledgeBeforeSync,
        InjectedBug::QuorumOfThree,
        InjectedBug::FenceNotPersisted,
        InjectedBug::FenceIgnored,
        InjectedBug::HistoryIgnored,
        InjectedBug::WindowNotSkipped,
        InjectedBug::RecoveryFromTwo,
        InjectedBug::NoReplication,
        InjectedBug::CopyDiverges,
        InjectedBug::CommitInTwoParts,
        InjectedBug::ReadAnywhere,
        InjectedBug::RedoInParts,
        InjectedBug::SealedWithoutFlush,
        InjectedBug::TornObjectAccepted,
        InjectedBug::InventoryUnfenced,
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

    /// All of them.
    pub fn all() -> impl Iterator<Item = InjectedBug> {
        let product = Bug::ALL.into_iter().map(InjectedBug::In);
        InjectedBug::SHELL.into_iter().chain(product)
    }

    /// The only kind of world that can show it, where there is one: elsewhere nothing is backed up, cloned or scanned.
    pub fn only_in(self) -> Option<Kind> {
        match self {
            InjectedBug::SealedWithoutFlush
            | InjectedBug::TornObjectAccepted
            | InjectedBug::In(
                Bug::RangeCutShort
                | Bug::RangeHoleAccepted
                | Bug::BaseServesAny
                | Bug::LeftCountsAsKnown
                | Bug::AbandonedCounts
                | Bug::RetireTakesNeeded
                | Bug::LogGoesOnOverCollected
                | Bug::BranchBelowFloor
                | Bug::DeletedAtOnce
                | Bug::ManifestBeforeObjects
                | Bug::DeletedBeforeManifest
                | Bug::ManifestOverwritten
                | Bug::LostRangeLeftOut
                | Bug::BlobOverwritten,
            ) => Some(Kind::Backup),
            InjectedBug::In(Bug::TailReleasesAll | Bug::TailPassesForFull) => Some(Kind::Tails),
            InjectedBug::PagesFoldedTwice | InjectedBug::In(Bug::PatchesIgnored) => {
                Some(Kind::Database(Workload::Scans))
            }
            InjectedBug::In(Bug::ForkForgetsMemory | Bug::ForkWithoutBlobs) => Some(Kind::Branches),
            InjectedBug::In(Bug::LoadsForgotten) => Some(Kind::Database(Workload::Followed)),
            InjectedBug::In(
                Bug::EpochConfirmedByOne | Bug::AnyNodeKnowsTheCommit | Bug::AdmittedUntold,
            ) => Some(Kind::Servers),
            InjectedBug::In(Bug::CrashedNodesTrusted | Bug::DiscardedUnnoticed) => {
                Some(Kind::Outages)
            }
            InjectedBug::In(Bug::FirstManifestTaken | Bug::ManifestCopyUnchecked) => {
                Some(Kind::LostManifest)
            }
            InjectedBug::TierIgnored => Some(Kind::Service),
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
            ) => Some(Kind::Managed),
            InjectedBug::ZoneNeverLeft
            | InjectedBug::ZoneLeftUnasked
            | InjectedBug::LossUnnoticed
            | InjectedBug::LostStillCounts
            | InjectedBug::In(Bug::RenewedBeforeQuorum) => Some(Kind::Mending),
            InjectedBug::In(Bug::LostSourceAwaited) | InjectedBug::GivenUpBetweenRecords => {
                Some(Kind::MendingTails)
            }
            InjectedBug::GrowsOnDemandOnly
            | InjectedBug::StaysNearlyFull
            | InjectedBug::LagIgnored
            | InjectedBug::ConnectionsIgnored
            | InjectedBug::DeadReaderTaken
            | InjectedBug::SessionForgets => Some(Kind::Elastic),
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
            ) => Some(Kind::Shared),
            _ => None,
        }
    }

    /// Its name for a command line.
    pub fn name(self) -> String {
        match self {
            InjectedBug::In(fault) => format!("{fault:?}"),
            shell => format!("{shell:?}"),
        }
    }
}
