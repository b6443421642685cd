//! Bugs that are injected into a run, to prove that the checkers catch them.
//!
//! Each is a line of the product that could be missing or wrong; see [`aurora_page::injected_bug`].

use aurora_page::injected_bug::Bug;

use crate::config::Scenario;
use crate::workloads::Workload;

/// The scenario needed to expose a bug, if it needs a particular one.
pub fn scenario_for(bug: Bug) -> Option<Scenario> {
    match bug {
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
        | Bug::BlobOverwritten => Some(Scenario::Backup),
        Bug::LogOnlyCopyTrimsEarly
        | Bug::LogOnlyCopyHidesTruncation
        | Bug::GivenUpBetweenRecords => Some(Scenario::Tails),
        Bug::PagesFoldedTwice | Bug::PatchesIgnored => Some(Scenario::Database(Workload::Scans)),
        Bug::StaleExcerptServed | Bug::OverwrittenExcerptServed | Bug::ExcerptEndsLeaf => {
            Some(Scenario::Database(Workload::Lookups))
        }
        Bug::ForkForgetsMemory | Bug::ForkWithoutBlobs => Some(Scenario::Branches),
        Bug::LoadsForgotten => Some(Scenario::Database(Workload::Followed)),
        Bug::EpochConfirmedByOne | Bug::AnyNodeKnowsTheCommit | Bug::AdmittedBeforeNotified => {
            Some(Scenario::Servers)
        }
        Bug::CrashedNodesTrusted | Bug::DiscardedUnnoticed => Some(Scenario::Outages),
        Bug::FirstManifestTaken | Bug::ManifestCopyUnchecked => Some(Scenario::LostManifest),
        Bug::TierIgnored => Some(Scenario::Service),
        Bug::SilenceUnnoticed
        | Bug::HangUnnoticed
        | Bug::ReplacedAtOnce
        | Bug::DrainIgnored
        | Bug::DebtForgotten => Some(Scenario::Managed),
        Bug::ZoneNeverLeft
        | Bug::ZoneLeftUnasked
        | Bug::LossUnnoticed
        | Bug::LostStillCounts
        | Bug::RebuiltBeforeQuorum => Some(Scenario::Repair),
        Bug::SessionForgets
        | Bug::GrowsOnDemandOnly
        | Bug::StaysNearlyFull
        | Bug::LagIgnored
        | Bug::ConnectionsIgnored
        | Bug::DeadReaderTaken => Some(Scenario::Elastic),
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
        | Bug::HeadStartSpentEarly
        | Bug::DiscardedLsnTrusted => Some(Scenario::Shared),
        Bug::OlderRunWins
        | Bug::ReplacedPageStaysCached
        | Bug::ReplicaKeepsReplacedPage
        | Bug::SpilledKeysNotNoted
        | Bug::SpilledClaimIgnored => Some(Scenario::Database(Workload::Bulk)),
        Bug::RowStreamNotRestarted => Some(Scenario::SpilledShared),
        _ => None,
    }
}

/// The bug with this name on the command line.
pub fn bug_named(name: &str) -> Result<Bug, String> {
    let names = Bug::ALL.map(|bug| format!("{bug:?}"));
    match names.iter().position(|it| it == name) {
        Some(at) => Ok(Bug::ALL[at]),
        None => Err(format!(
            "unknown injected bug {name}; known: {}",
            names.join(" ")
        )),
    }
}
