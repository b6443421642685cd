//! The checkers catch every injected bug. The tests search for a seed, because any change of the code can alter what
//! a seed does.

mod common;

use std::ops::Range;

use aurora_page::injected_bug::Bug;
use aurora_sim::InjectedBug::In;
use aurora_sim::Scenario::*;
use aurora_sim::Workload::*;
use aurora_sim::shrink::shrink;
use aurora_sim::{Config, InjectedBug, Scenario, Simulation};

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// A bug, the kind of run that exposes it, and the checker that must catch it. The checker is the start of the
/// failure's message: the invariant's number, or the name of a workload or of a rule that has no number.
type Expected = (InjectedBug, Scenario, &'static str);

/// The seeds that a search tries. A bug that needs more than about ten belongs in `scripts/bugs`.
const SEEDS: Range<u64> = 0..1_000;

const EXPECTED: &[Expected] = &[
    (In(Bug::OlderRunWins), Database(Bulk), "bulk:"),
    (In(Bug::ReplacedPageStaysCached), Database(Bulk), "[5]"),
    (In(Bug::ReplicaKeepsReplacedPage), Database(Bulk), "[5]"),
    (In(Bug::SpilledKeysNotNoted), Database(Bulk), "bulk:"),
    (In(Bug::SpilledClaimIgnored), Database(Bulk), "bulk:"),
    (
        In(Bug::RowStreamNotRestarted),
        SpilledShared,
        "shared: [10]",
    ),
    (In(Bug::AnyNodeKnowsTheCommit), Servers, "[21]"),
    (In(Bug::LateAckOfLostNode), Repair, "renewal:"),
    (In(Bug::LateAckOfMovedCopy), Managed, "renewal:"),
    (In(Bug::UnknownSlotReused), Shared, "shared: [10]"),
    (In(Bug::ForwardedNotValidated), Shared, "shared: G2"),
    (In(Bug::IdentityNotStored), Shared, "shared: [15]"),
    (In(Bug::EarlierCommitCounts), Shared, "shared: [10]"),
    (In(Bug::ResentWithoutAsking), Shared, "shared: [15]"),
    (In(Bug::MissedCommitsIgnored), Shared, "shared: [10]"),
    (In(Bug::LostLocksAssumed), Shared, "[16]"),
    (
        In(Bug::AcknowledgedBeforePublished),
        Shared,
        "shared: G-single",
    ),
    (In(Bug::ReadPointsNotAwaited), Shared, "[19]"),
    (In(Bug::AnsweredBeforeDurable), Shared, "shared: [10]"),
    (In(Bug::DiscardedLsnTrusted), Shared, "shared: [15]"),
    (In(Bug::ShortestWalWins), ZoneWals, "[12]"),
    (In(Bug::ManifestCopyUnchecked), LostManifest, "[10]"),
    (In(Bug::AuthorNotNamed), Pages, "[4]"),
    (In(Bug::WriterOutlivesBranch), Branches, "[12]"),
    (In(Bug::UnequalMergeFollowed), Pages, "[5]"),
    (In(Bug::MergeStepMissed), Pages, "[5]"),
    (In(Bug::InstallAssumed), Database(Bank), "[5]"),
    (In(Bug::ZoneNeverLeft), Repair, "moves:"),
    (In(Bug::ZoneLeftUnasked), Repair, "zones:"),
    (In(Bug::LossUnnoticed), Repair, "renewal:"),
    (In(Bug::LostStillCounts), Repair, "renewal:"),
    (In(Bug::RebuiltBeforeQuorum), Repair, "[10]"),
    (In(Bug::GrowsOnDemandOnly), Elastic, "growth:"),
    (In(Bug::StaysNearlyFull), Elastic, "growth:"),
    (In(Bug::LagIgnored), Elastic, "readers:"),
    (In(Bug::ConnectionsIgnored), Elastic, "readers:"),
    (In(Bug::DeadReaderTaken), Elastic, "readers:"),
    (In(Bug::SessionForgets), Elastic, "endpoints:"),
    (In(Bug::SilenceUnnoticed), Managed, "failover:"),
    (In(Bug::TierIgnored), Service, "promotion:"),
    (In(Bug::HangUnnoticed), Managed, "silence:"),
    (In(Bug::ReplacedAtOnce), Managed, "moves:"),
    (In(Bug::DrainIgnored), Managed, "moves:"),
    (In(Bug::DebtForgotten), Managed, "repairs:"),
    (In(Bug::PagesFoldedTwice), Database(Scans), "scans:"),
    (In(Bug::StaleExcerptServed), Database(Lookups), "lookups:"),
    (
        In(Bug::OverwrittenExcerptServed),
        Database(Lookups),
        "lookups:",
    ),
    (In(Bug::ExcerptEndsLeaf), Database(Lookups), "lookups:"),
    (In(Bug::PatchesIgnored), Database(Scans), "scans:"),
    (In(Bug::LogOnlyCopyTrimsEarly), Tails, "[10]"),
    (In(Bug::LogOnlyCopyHidesTruncation), Tails, "[21]"),
    (In(Bug::MembershipChangedEarly), Wide, "[10]"),
    (In(Bug::AcknowledgeBeforeSync), Pages, "[8]"),
    (In(Bug::QuorumOfThree), Wide, "[10]"),
    (In(Bug::FenceNotPersisted), Pages, "[12]"),
    (In(Bug::FenceIgnored), Database(Ring), "[10]"),
    (In(Bug::HistoryIgnored), Pages, "[10]"),
    (In(Bug::WindowNotSkipped), Pages, "[3]"),
    (In(Bug::NoReplication), Pages, "[10]"),
    (In(Bug::LostCopyNotNoticed), Database(Bank), "[14]"),
    (In(Bug::CopyDiverges), Pages, "[5]"),
    (In(Bug::TrimBeforeFlush), Pages, "[8]"),
    (In(Bug::CommitInTwoParts), Database(Ring), "[6]"),
    (In(Bug::ReadAnywhere), Database(Append), "append:"),
    (In(Bug::ReferenceBeforeQuorum), Database(Load), "[10]"),
    (In(Bug::ReferenceWithoutBlob), Database(Load), "[8]"),
    (In(Bug::GossipWithoutBlob), Database(Load), "[8]"),
    (In(Bug::PromotedBehind), Database(Replicas), "[5]"),
    (In(Bug::RedoInParts), Database(Replicas), "bank:"),
    (In(Bug::ManifestBeforeObjects), Backup, "[backup]"),
    (In(Bug::DeletedBeforeManifest), Backup, "[backup]"),
    (In(Bug::SealedWithoutFlush), Backup, "[backup]"),
    (In(Bug::TornObjectAccepted), Backup, "[backup]"),
    (In(Bug::InventoryUnfenced), Pages, "[10]"),
    (In(Bug::ImageAboveVdl), Pages, "[15]"),
    (In(Bug::PanicAtStart), Pages, "panicked:"),
    (In(Bug::ReadOnlyAboveVdl), Database(Append), "append: [15]"),
    (In(Bug::FirstCommitterIgnored), Database(Ring), "[6]"),
    (In(Bug::ConflictNotNoted), Database(Ring), "[6]"),
    (In(Bug::LockReleasedEarly), Database(Ring), "[6]"),
    (In(Bug::ReadsNotChecked), Database(Append), "append: G2"),
    (
        In(Bug::ReadDependencyNotAwaited),
        Database(Append),
        "append: G-single",
    ),
    (In(Bug::TokenNotWritten), Database(Register), "[10]"),
    (In(Bug::ReadPointIgnored), Database(Snapshots), "snapshots:"),
    (In(Bug::FetchOverNewer), Database(Large), "[5]"),
    (In(Bug::PageNotMarked), Database(Ring), "structure"),
    (In(Bug::PageNotReleased), Database(Register), "structure"),
    (In(Bug::SplitLosesRow), Database(Append), "append: [10]"),
    (In(Bug::ClockTrusted), Database(Register), "clock:"),
    (In(Bug::IndexNotMaintained), Database(Bank), "bank:"),
    (
        In(Bug::BuildingIndexNotMaintained),
        Database(Indexes),
        "indexes:",
    ),
    (In(Bug::UniqueIgnored), Database(Indexes), "indexes:"),
    (In(Bug::LoadLosesConcurrentCommits), Database(Load), "[10]"),
    (In(Bug::RejoinKeepsPages), Database(Replicas), "[5]"),
    (In(Bug::RedoNotNoted), Database(Replicas), "bank:"),
    (In(Bug::RetiredWrites), Database(Replicas), "failover:"),
    (In(Bug::RedoAboveVdl), Database(Replicas), "[15]"),
    (In(Bug::DropKeepsExtents), Database(Ddl), "structure"),
    (In(Bug::LalIgnored), Pages, "[2]"),
    (In(Bug::SclOverGap), Pages, "[5]"),
    (In(Bug::GcIgnoresHorizon), Pages, "[21]"),
    (In(Bug::LayerNotSynced), Pages, "[8]"),
    (In(Bug::BlobNotSynced), Database(Load), "[8]"),
    (In(Bug::BlobCollectedEarly), Database(Load), "[8]"),
    (In(Bug::RangeCutShort), Backup, "[backup]"),
    (In(Bug::RangeHoleAccepted), Backup, "[backup]"),
    (In(Bug::TimeResolvedOnWrongTimeline), Backup, "[backup]"),
    (In(Bug::UploadSkipsCollectedRecords), Backup, "[backup]"),
    (In(Bug::BranchBelowGcHorizon), Backup, "[backup]"),
    (In(Bug::ResumedTimelineNotAnnounced), Branches, "[10]"),
    (In(Bug::BranchTakesNext), Branches, "[3]"),
    (In(Bug::ForkForgetsMemory), Branches, "[clone]"),
    (In(Bug::ForkWithoutBlobs), Branches, "[clone]"),
    (In(Bug::RetentionDropsNeededObjects), Backup, "[backup]"),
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
            let (name, kind) = (bug.name(), kind.name());
            missed.push(format!(
                "{name} in {kind}: expected {checker:?}, and last got {other:?}"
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
    for bug in InjectedBug::all() {
        let runs = checked.iter().filter(|of| **of == bug).count();
        assert_eq!(runs, 1, "{bug:?}");
    }
    for (bug, kind, _) in EXPECTED {
        assert!(bug.only_in().is_none_or(|only| only == *kind), "{bug:?}");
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
        (In(Bug::LogOnlyCopyTrimsEarly), RepairTails, "[10]"),
        (In(Bug::GossipWithoutBlob), Loading, "[21]"),
        (In(Bug::GossipWithoutBlob), Embedded, "[8]"),
        (In(Bug::TrimBeforeFlush), Embedded, "[8]"),
    ];
    are_caught(&runs);
}

/// A panic must keep the trace and the counters. Shrinking takes its initial bounds from them, and would otherwise
/// report a configuration that never ran.
#[test]
fn a_panicking_run_is_shrunk_and_replays() {
    let mut configs = SEEDS.map(|seed| Config::of(seed, Pages).with(In(Bug::PanicAtStart)));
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
