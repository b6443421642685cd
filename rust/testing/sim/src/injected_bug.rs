//! Bugs that are injected into a run, to prove that the checkers catch them.
//!
//! Each stands for a line of the product that could be missing or wrong. Nearly all are `inject_bug!` lines there; see
//! [`aurora_page::injected_bug`]. The others stand for lines that need threads or Python, and are in this crate's models
//! of them.

use aurora_page::injected_bug::Bug;

use crate::config::Scenario;
use crate::workloads::Workload;

/// A bug that can be injected into a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum InjectedBug {
    /// A bug injected into a production crate.
    In(Bug),
}

impl InjectedBug {
    /// All injectable bugs.
    pub fn all() -> impl Iterator<Item = InjectedBug> {
        Bug::ALL.into_iter().map(InjectedBug::In)
    }

    /// The scenario needed to expose this bug, if it needs a particular one.
    pub fn only_in(self) -> Option<Scenario> {
        match self {
            InjectedBug::In(
                Bug::SealedWithoutFlush
                | Bug::TornObjectAccepted
                | Bug::RangeCutShort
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
            InjectedBug::In(
                Bug::LogOnlyCopyTrimsEarly
                | Bug::LogOnlyCopyHidesTruncation
                | Bug::GivenUpBetweenRecords,
            ) => Some(Scenario::Tails),
            InjectedBug::In(Bug::PagesFoldedTwice | Bug::PatchesIgnored) => {
                Some(Scenario::Database(Workload::Scans))
            }
            InjectedBug::In(
                Bug::StaleExcerptServed | Bug::OverwrittenExcerptServed | Bug::ExcerptEndsLeaf,
            ) => Some(Scenario::Database(Workload::Lookups)),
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
            InjectedBug::In(Bug::TierIgnored) => Some(Scenario::Service),
            InjectedBug::In(
                Bug::SilenceUnnoticed
                | Bug::HangUnnoticed
                | Bug::ReplacedAtOnce
                | Bug::DrainIgnored
                | Bug::DebtForgotten,
            ) => Some(Scenario::Managed),
            InjectedBug::In(
                Bug::ZoneNeverLeft
                | Bug::ZoneLeftUnasked
                | Bug::LossUnnoticed
                | Bug::LostStillCounts
                | Bug::RebuiltBeforeQuorum,
            ) => Some(Scenario::Repair),
            InjectedBug::In(
                Bug::SessionForgets
                | Bug::GrowsOnDemandOnly
                | Bug::StaysNearlyFull
                | Bug::LagIgnored
                | Bug::ConnectionsIgnored
                | Bug::DeadReaderTaken,
            ) => Some(Scenario::Elastic),
            InjectedBug::In(
                Bug::ForwardedNotValidated
                | Bug::IdentityNotStored
                | Bug::EarlierCommitCounts
                | Bug::ResentWithoutAsking
                | Bug::UnknownSlotReused
                | Bug::MissedCommitsIgnored
                | Bug::LostLocksAssumed
                | Bug::AcknowledgedBeforePublished
                | Bug::ReadPointsNotAwaited
                | Bug::AnsweredBeforeDurable
                | Bug::DiscardedLsnTrusted,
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

    /// The bug with this name.
    pub fn named(name: &str) -> Result<InjectedBug, String> {
        InjectedBug::all()
            .find(|bug| bug.name() == name)
            .ok_or_else(|| {
                let known = Vec::from_iter(InjectedBug::all().map(InjectedBug::name));
                format!("unknown injected bug {name}; known: {}", known.join(" "))
            })
    }

    /// The bug's name on the command line.
    pub fn name(self) -> String {
        match self {
            InjectedBug::In(fault) => format!("{fault:?}"),
        }
    }
}
