//! The checkers catch every injected bug. The tests search for a seed, because any change of the code can alter what
//! a seed does.

mod common;

use std::ops::Range;

use aurora_page::injected_bug::Bug;
use aurora_sim::Scenario::*;
use aurora_sim::Workload::*;
use aurora_sim::shrink::shrink;
use aurora_sim::{Config, Scenario, Simulation, scenario_for};

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// A bug, the kind of run that exposes it, and the checker that must catch it. The checker is the start of the
/// failure's message: the invariant's number, or the name of a workload or of a rule that has no number.
type Expected = (Bug, Scenario, &'static str);

/// The seeds that a search tries. A bug that needs more than about ten belongs in `scripts/bugs`.
const SEEDS: Range<u64> = 0..1_000;

const EXPECTED: &[Expected] = &[
    (Bug::OlderRunWins, Database(Bulk), "bulk:"),
    (Bug::ReplacedPageStaysCached, Database(Bulk), "[5]"),
    (Bug::ReplicaKeepsReplacedPage, Database(Bulk), "[5]"),
    (Bug::SpilledKeysNotNoted, Database(Bulk), "bulk:"),
    (Bug::SpilledClaimIgnored, Database(Bulk), "bulk:"),
    (Bug::RowStreamNotRestarted, SpilledShared, "shared: [10]"),
    (Bug::AnyNodeKnowsTheCommit, Servers, "[21]"),
    (Bug::LateAckOfLostNode, Repair, "renewal:"),
    (Bug::LateAckOfMovedCopy, Managed, "renewal:"),
    (Bug::UnknownSlotReused, Shared, "shared: [10]"),
    (Bug::ForwardedNotValidated, Shared, "shared: G2"),
    (Bug::IdentityNotStored, Shared, "shared: [15]"),
    (Bug::EarlierCommitCounts, Shared, "shared: [10]"),
    (Bug::ResentWithoutAsking, Shared, "shared: [15]"),
    (Bug::MissedCommitsIgnored, Shared, "shared: [10]"),
    (Bug::LostLocksAssumed, Shared, "[16]"),
    (Bug::AcknowledgedBeforePublished, Shared, "shared: G-single"),
    (Bug::ReadPointsNotAwaited, Shared, "[19]"),
    (Bug::AnsweredBeforeDurable, Shared, "shared: [10]"),
    (Bug::DiscardedLsnTrusted, Shared, "shared: [15]"),
    (Bug::HeadStartSpentEarly, Shared, "election:"),
    (Bug::ShortestWalWins, ZoneWals, "[12]"),
    (Bug::ManifestCopyUnchecked, LostManifest, "[10]"),
    (Bug::AuthorNotNamed, Pages, "[4]"),
    (Bug::WriterOutlivesBranch, Branches, "[12]"),
    (Bug::UnequalMergeFollowed, Pages, "[21]"),
    (Bug::InstallAssumed, Database(Bank), "[5]"),
    (Bug::ZoneNeverLeft, Repair, "moves:"),
    (Bug::ZoneLeftUnasked, Repair, "zones:"),
    (Bug::LossUnnoticed, Repair, "renewal:"),
    (Bug::LostStillCounts, Repair, "renewal:"),
    (Bug::RebuiltBeforeQuorum, Repair, "[10]"),
    (Bug::GrowsOnDemandOnly, Elastic, "growth:"),
    (Bug::StaysNearlyFull, Elastic, "growth:"),
    (Bug::LagIgnored, Elastic, "readers:"),
    (Bug::ConnectionsIgnored, Elastic, "readers:"),
    (Bug::DeadReaderTaken, Elastic, "readers:"),
    (Bug::SessionForgets, Elastic, "endpoints:"),
    (Bug::SilenceUnnoticed, Managed, "failover:"),
    (Bug::TierIgnored, Service, "promotion:"),
    (Bug::HangUnnoticed, Managed, "silence:"),
    (Bug::ReplacedAtOnce, Managed, "moves:"),
    (Bug::DrainIgnored, Managed, "moves:"),
    (Bug::DebtForgotten, Managed, "repairs:"),
    (Bug::PagesFoldedTwice, Database(Scans), "scans:"),
    (Bug::StaleExcerptServed, Database(Lookups), "[5]"),
    (Bug::OverwrittenExcerptServed, Database(Lookups), "[5]"),
    (Bug::ExcerptEndsLeaf, Database(Lookups), "lookups:"),
    (Bug::PatchesIgnored, Database(Scans), "scans:"),
    (Bug::LogOnlyCopyTrimsEarly, Tails, "[10]"),
    (Bug::LogOnlyCopyHidesTruncation, Tails, "[21]"),
    (Bug::MembershipChangedEarly, Wide, "[10]"),
    (Bug::AcknowledgeBeforeSync, Pages, "[8]"),
    (Bug::QuorumOfThree, Wide, "[10]"),
    (Bug::FenceNotPersisted, Pages, "[12]"),
    (Bug::FenceIgnored, Database(Ring), "[10]"),
    (Bug::HistoryIgnored, Pages, "[10]"),
    (Bug::WindowNotSkipped, Pages, "[3]"),
    (Bug::NoReplication, Pages, "[10]"),
    (Bug::LostCopyNotNoticed, Database(Bank), "[14]"),
    (Bug::CopyDiverges, Pages, "[5]"),
    (Bug::TrimBeforeFlush, Pages, "[8]"),
    (Bug::CommitInTwoParts, Database(Ring), "[6]"),
    (Bug::ReadAnywhere, Database(Append), "append:"),
    (Bug::ReferenceBeforeQuorum, Database(Load), "[10]"),
    (Bug::ReferenceWithoutBlob, Database(Load), "[8]"),
    (Bug::GossipWithoutBlob, Database(Load), "[8]"),
    (Bug::PromotedBehind, Database(Replicas), "[5]"),
    (Bug::RedoInParts, Database(Replicas), "bank:"),
    (Bug::ManifestBeforeObjects, Backup, "[backup]"),
    (Bug::DeletedBeforeManifest, Backup, "[backup]"),
    (Bug::SealedWithoutFlush, Backup, "[backup]"),
    (Bug::TornObjectAccepted, Backup, "[backup]"),
    (Bug::InventoryUnfenced, Pages, "[10]"),
    (Bug::ImageAboveVdl, Pages, "[15]"),
    (Bug::PanicAtStart, Pages, "panicked:"),
    (Bug::ReadOnlyAboveVdl, Database(Append), "append: [15]"),
    (Bug::FirstCommitterIgnored, Database(Ring), "[6]"),
    (Bug::ConflictNotNoted, Database(Ring), "[6]"),
    (Bug::LockReleasedEarly, Database(Ring), "[6]"),
    (Bug::ReadsNotChecked, Database(Append), "append: G2"),
    (
        Bug::ReadDependencyNotAwaited,
        Database(Append),
        "append: G-single",
    ),
    (Bug::TokenNotWritten, Database(Register), "[10]"),
    (Bug::ReadPointIgnored, Database(Snapshots), "snapshots:"),
    (Bug::FetchOverNewer, Database(Large), "[5]"),
    (Bug::PageNotMarked, Database(Ring), "structure"),
    (Bug::PageNotReleased, Database(Register), "structure"),
    (Bug::SplitLosesRow, Database(Append), "append: [10]"),
    (Bug::ClockTrusted, Database(Register), "clock:"),
    (Bug::IndexNotMaintained, Database(Bank), "bank:"),
    (
        Bug::BuildingIndexNotMaintained,
        Database(Indexes),
        "indexes:",
    ),
    (Bug::UniqueIgnored, Database(Indexes), "indexes:"),
    (Bug::LoadLosesConcurrentCommits, Database(Load), "[10]"),
    (Bug::RejoinKeepsPages, Database(Replicas), "[5]"),
    (Bug::RedoNotNoted, Database(Replicas), "bank:"),
    (Bug::RetiredWrites, Database(Replicas), "failover:"),
    (Bug::RedoAboveVdl, Database(Replicas), "[15]"),
    (Bug::DropKeepsExtents, Database(Ddl), "structure"),
    (Bug::LalIgnored, Pages, "[2]"),
    (Bug::SclOverGap, Pages, "[5]"),
    (Bug::GcIgnoresHorizon, Pages, "[21]"),
    (Bug::LayerNotSynced, Pages, "[8]"),
    (Bug::BlobNotSynced, Database(Load), "[8]"),
    (Bug::BlobCollectedEarly, Database(Load), "[8]"),
    (Bug::RangeCutShort, Backup, "[backup]"),
    (Bug::RangeHoleAccepted, Backup, "[backup]"),
    (Bug::TimeResolvedOnWrongTimeline, Backup, "[backup]"),
    (Bug::UploadSkipsCollectedRecords, Backup, "[backup]"),
    (Bug::BranchBelowGcHorizon, Backup, "[backup]"),
    (Bug::ResumedTimelineNotAnnounced, Branches, "[10]"),
    (Bug::BranchTakesNext, Branches, "[3]"),
    (Bug::ForkForgetsMemory, Branches, "[clone]"),
    (Bug::ForkWithoutBlobs, Branches, "[clone]"),
    (Bug::RetentionDropsNeededObjects, Backup, "[backup]"),
];

/// Asserts that each bug is caught by its checker in some run. Another checker may come first in other runs.
fn are_caught<'a>(expected: impl IntoIterator<Item = &'a Expected>) {
    let mut missed = Vec::new();
    for &(bug, kind, checker) in expected {
        let mut other = None;
        let caught_by = SEEDS.into_iter().find(|seed| {
            let failure = Simulation::run(Config::of(*seed, kind).with(bug)).failure;
            failure.is_some_and(|failure| other.insert(failure).starts_with(checker))
        });
        println!("{bug:?} in {kind:?}: seed {caught_by:?}");
        if caught_by.is_none() {
            let kind = kind.name();
            missed.push(format!(
                "{bug:?} in {kind}: expected {checker:?}, and last got {other:?}"
            ));
        }
    }
    assert!(missed.is_empty(), "{}", missed.join("\n"));
}

#[test]
fn every_bug_has_a_checker() {
    let scripts = common::scripts("bugs");
    let scripted = scripts.iter().map(|it| it.catches.as_ref().unwrap().0);
    let checked = Vec::from_iter(EXPECTED.iter().map(|(bug, ..)| *bug).chain(scripted));
    for bug in Bug::ALL {
        let runs = checked.iter().filter(|of| **of == bug).count();
        assert_eq!(runs, 1, "{bug:?}");
    }
    for (bug, kind, _) in EXPECTED {
        assert!(
            scenario_for(*bug).is_none_or(|only| only == *kind),
            "{bug:?}"
        );
    }
}

#[test]
fn bugs_are_caught_in_page_level_runs() {
    are_caught(
        EXPECTED
            .iter()
            .filter(|(_, kind, _)| kind.workload().is_none()),
    );
}

#[test]
fn bugs_are_caught_in_database_runs() {
    are_caught(
        EXPECTED
            .iter()
            .filter(|(_, kind, _)| kind.workload().is_some()),
    );
}

/// The general checkers also catch bugs in managed runs.
#[test]
fn bugs_are_caught_in_managed_runs() {
    let runs = [
        (Bug::LogOnlyCopyTrimsEarly, RepairTails, "[10]"),
        (Bug::GossipWithoutBlob, Loading, "[21]"),
        (Bug::GossipWithoutBlob, Embedded, "[8]"),
        (Bug::TrimBeforeFlush, Embedded, "[8]"),
    ];
    are_caught(&runs);
}

/// A panic must keep the trace and the counters. Shrinking takes its initial bounds from them, and would otherwise
/// report a configuration that never ran.
#[test]
fn a_panicking_run_is_shrunk_and_replays() {
    let mut configs = SEEDS.map(|seed| Config::of(seed, Pages).with(Bug::PanicAtStart));
    let config = configs
        .find(|config| Simulation::run(config.clone()).failure.is_some())
        .unwrap();
    let report = Simulation::run_traced(config.clone());
    let panicked = Some("panicked: a machine starts once more");
    assert_eq!(report.failure.as_deref(), panicked);
    assert!(report.faults > 0 && report.now_us > 0 && report.events > 0);
    assert_eq!(report.trace.lines().count() as u64, report.events);
    assert!(report.trace.contains("VIOLATION panicked"));
    let (small, shrunk, tries) = shrink(&config, report.clone());
    assert!(tries > 0);
    let (faults, end_us) = (small.faults_max, small.end_us);
    assert!(faults <= report.faults, "{faults} of {}", report.faults);
    assert!(
        faults < report.faults || end_us < config.end_us,
        "{faults} {end_us}"
    );
    let again = Simulation::run(small);
    assert_eq!(again.failure.as_deref(), panicked);
    assert_eq!((again.hash, again.faults), (shrunk.hash, shrunk.faults));
}

/// Shrinking must not accept a run that fails in a different way.
#[test]
fn only_a_failure_of_the_same_kind_is_the_same() {
    let kind = |text: &str| {
        let mut report = Simulation::run(Config {
            end_us: 1,
            ..Config::of(0, Pages)
        });
        report.failure = Some(text.to_owned());
        report.kind_of_failure().unwrap_or_default()
    };
    assert_eq!(kind("[8] n4 acknowledged that pg0 is complete to 9"), "[8]");
    assert_eq!(kind("append: G2: T3 did not see"), "append: G2:");
    assert_ne!(kind("append: G1a: T3"), kind("append: G2: T3"));
    assert_eq!(
        kind("panicked: a machine starts once more"),
        "panicked: a machine starts once"
    );
    assert_eq!(kind("bank: at 50 the sum"), kind("bank: at 70 the index"));
}
