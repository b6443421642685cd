//! The checkers catch every injected bug. The tests search for a seed, because any change of the code can alter what
//! a seed does.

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
/// failure's message, with `#` for each run-specific number: the invariant's number, where the message has one.
type Expected = (InjectedBug, Scenario, &'static str);

/// The seeds that a search tries. Most bugs are caught within ten, and the rarest within a few hundred.
const SEEDS: Range<u64> = 0..4_000;

const EXPECTED: &[Expected] = &[
    (In(Bug::OlderRunWins), Database(Bulk), "bulk:"),
    (In(Bug::ReplacedPageStaysCached), Database(Bulk), "[5]"),
    (
        In(Bug::ReplicaKeepsReplacedPage),
        Database(Bulk),
        "member-# of i# has Page",
    ),
    (In(Bug::SpilledKeysNotNoted), Database(Bulk), "bulk:"),
    (In(Bug::SpilledClaimIgnored), Database(Bulk), "bulk:"),
    (
        In(Bug::RowStreamNotRestarted),
        SpilledShared,
        "shared: [10]",
    ),
    (In(Bug::EpochConfirmedByOne), Servers, "[18]"),
    (In(Bug::AnyNodeKnowsTheCommit), Servers, "[21]"),
    (In(Bug::AdmittedBeforeNotified), Servers, "[20]"),
    (In(Bug::LateAckOfLostNode), Repair, "renewal:"),
    (In(Bug::LateAckOfMovedCopy), Managed, "renewal:"),
    (In(Bug::IncompleteCopyServes), Database(Append), "[5]"),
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
    (In(Bug::CrashedNodesTrusted), Outages, "[10]"),
    (In(Bug::DiscardedUnnoticed), Outages, "[10]"),
    (In(Bug::ShortestWalWins), ZoneWals, "[12]"),
    (In(Bug::FirstManifestTaken), LostManifest, "[4]"),
    (In(Bug::ManifestCopyUnchecked), LostManifest, "[10]"),
    (In(Bug::AuthorNotNamed), Pages, "[4]"),
    (InjectedBug::WriterOutlivesBranch, Pages, "[12]"),
    (In(Bug::InstallAssumed), Database(Bank), "page # at # of n#"),
    (In(Bug::GivenUpBetweenRecords), Tails, "tails:"),
    (In(Bug::FailedRepairForgotten), Managed, "[14]"),
    (In(Bug::FailedSourceKept), Managed, "repairs:"),
    (In(Bug::LostSourceAwaited), RepairTails, "[14]"),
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
    (InjectedBug::SessionForgets, Elastic, "endpoints:"),
    (In(Bug::SilenceUnnoticed), Managed, "failover:"),
    (In(Bug::TierIgnored), Service, "promotion:"),
    (In(Bug::HangUnnoticed), Managed, "silence:"),
    (In(Bug::ReplacedAtOnce), Managed, "moves:"),
    (In(Bug::DrainIgnored), Managed, "moves:"),
    (In(Bug::RepairsUnordered), Managed, "repairs:"),
    (In(Bug::RepairsOneByOne), Managed, "repairs:"),
    (In(Bug::DebtForgotten), Managed, "repairs:"),
    (In(Bug::LostRangeLeftOut), Backup, "[backup]"),
    (InjectedBug::PagesFoldedTwice, Database(Scans), "scans:"),
    (In(Bug::PatchesIgnored), Database(Scans), "scans:"),
    (In(Bug::LogOnlyCopyTrimsEarly), Tails, "[10]"),
    (
        In(Bug::LogOnlyCopyHidesTruncation),
        Tails,
        "n# cannot read page #",
    ),
    (In(Bug::MembershipChangedEarly), Wide, "[10]"),
    (In(Bug::AcknowledgeBeforeSync), Pages, "[8]"),
    (In(Bug::QuorumOfThree), Wide, "[10]"),
    (In(Bug::FenceNotPersisted), Pages, "[12]"),
    (In(Bug::FenceIgnored), Database(Ring), "[10]"),
    (In(Bug::HistoryIgnored), Pages, "[10]"),
    (In(Bug::WindowNotSkipped), Pages, "[3]"),
    (In(Bug::RecoveryFromTwo), Pages, "[10]"),
    (In(Bug::NoReplication), Pages, "[10]"),
    (In(Bug::LostCopyNotNoticed), Database(Bank), "[14]"),
    (In(Bug::CopyDiverges), Pages, "page # at # of n#"),
    (In(Bug::TrimBeforeFlush), Pages, "[8]"),
    (In(Bug::CommitInTwoParts), Database(Ring), "[6]"),
    (In(Bug::ReadAnywhere), Database(Append), "append:"),
    (
        In(Bug::ReferenceBeforeQuorum),
        Database(Load),
        "record # refers to blob #b#, which",
    ),
    (
        In(Bug::ReferenceWithoutBlob),
        Database(Load),
        "n# is complete to #, beyond the",
    ),
    (
        In(Bug::GossipWithoutBlob),
        Database(Load),
        "n# is complete to #, beyond the reference",
    ),
    (In(Bug::PromotedBehind), Database(Replicas), "[5]"),
    (In(Bug::RedoInParts), Database(Replicas), "bank:"),
    (In(Bug::ManifestBeforeObjects), Backup, "[backup]"),
    (In(Bug::DeletedBeforeManifest), Backup, "[backup]"),
    (In(Bug::ManifestOverwritten), Backup, "[backup]"),
    (In(Bug::SealedWithoutFlush), Backup, "[backup]"),
    (In(Bug::TornObjectAccepted), Backup, "[backup]"),
    (In(Bug::InventoryUnfenced), Pages, "[10]"),
    (In(Bug::ImageAboveVdl), Pages, "layer # of n# has images up"),
    (In(Bug::SplitInTwoParts), Database(Indexes), "indexes:"),
    (In(Bug::PanicAtStart), Pages, "panicked:"),
    (In(Bug::ReadOnlyAboveVdl), Database(Append), "append: [15]"),
    (In(Bug::FirstCommitterIgnored), Database(Ring), "[6]"),
    (In(Bug::ConflictNotNoted), Database(Ring), "[6]"),
    (In(Bug::ConflictFloorIgnored), Database(Bank), "bank:"),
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
    (
        In(Bug::ClockTrusted),
        Database(Register),
        "a commit at # follows one at",
    ),
    (In(Bug::IndexNotMaintained), Database(Bank), "bank:"),
    (
        In(Bug::BuildingIndexNotMaintained),
        Database(Indexes),
        "indexes:",
    ),
    (In(Bug::UniqueIgnored), Database(Indexes), "indexes:"),
    (
        In(Bug::SweepTakesLoads),
        Database(Load),
        "the engine of i# reads",
    ),
    (In(Bug::LoadsForgotten), Database(Followed), "ddl:"),
    (In(Bug::LoadLosesConcurrentCommits), Database(Load), "[10]"),
    (In(Bug::RejoinKeepsPages), Database(Replicas), "[5]"),
    (In(Bug::RedoNotNoted), Database(Replicas), "bank:"),
    (
        In(Bug::RetiredWrites),
        Database(Replicas),
        "a failover of i#",
    ),
    (In(Bug::RedoAboveVdl), Database(Replicas), "[15]"),
    (In(Bug::DropKeepsExtents), Database(Ddl), "structure"),
    (In(Bug::LalIgnored), Pages, "[2]"),
    (In(Bug::SclOverGap), Pages, "page # at # of n#"),
    (In(Bug::GcIgnoresHorizon), Pages, "n# cannot read page #"),
    (
        In(Bug::CrcIgnored),
        Database(Ddl),
        "n# cannot read page # at",
    ),
    (
        In(Bug::LayerNotSynced),
        Pages,
        "n# was synced and cannot be read",
    ),
    (
        In(Bug::TornTailAccepted),
        Database(Indexes),
        "n# was synced and cannot be read",
    ),
    (
        In(Bug::BlobNotSynced),
        Database(Load),
        "n# is complete to #, beyond the reference",
    ),
    (
        In(Bug::BlobCollectedEarly),
        Database(Load),
        "n# acknowledged that it has blob",
    ),
    (In(Bug::RangeCutShort), Backup, "[backup]"),
    (In(Bug::RangeHoleAccepted), Backup, "[backup]"),
    (In(Bug::TimeResolvedOnWrongTimeline), Backup, "[backup]"),
    (In(Bug::UploadSkipsCollectedRecords), Backup, "[backup]"),
    (In(Bug::BranchBelowGcHorizon), Backup, "[backup]"),
    (In(Bug::DeletedAtOnce), Backup, "[backup]"),
    (In(Bug::ResumedTimelineNotAnnounced), Branches, "[10]"),
    (In(Bug::BranchTakesNext), Branches, "[3]"),
    (In(Bug::ForkForgetsMemory), Branches, "[clone]"),
    (In(Bug::ForkWithoutBlobs), Branches, "[clone]"),
    (In(Bug::RetentionDropsNeededObjects), Backup, "[backup]"),
    (In(Bug::BaseUsedForAnyTimeline), Backup, "[backup]"),
    (In(Bug::PartialTimelineCountsAsComplete), Backup, "[backup]"),
    (In(Bug::BlobOverwritten), Backup, "[backup]"),
];

/// Seeds that have caught the rare bugs. A search tries these first, to save minutes. A stale one only costs that time.
/// They are runs in which nodes copy pages unchecked, as in an embedded cluster.
const HINTS: &[(InjectedBug, u64)] = &[
    (In(Bug::EpochConfirmedByOne), 35),
    (In(Bug::IncompleteCopyServes), 31),
    (In(Bug::FirstManifestTaken), 29),
    (In(Bug::LostRangeLeftOut), 303),
    (In(Bug::ManifestOverwritten), 46),
    (In(Bug::ConflictFloorIgnored), 319),
    (In(Bug::SweepTakesLoads), 22),
    (In(Bug::LoadsForgotten), 102),
    (In(Bug::CrcIgnored), 96),
    (In(Bug::TornTailAccepted), 21),
    (In(Bug::DeletedAtOnce), 61),
    (In(Bug::BaseUsedForAnyTimeline), 481),
    (In(Bug::PartialTimelineCountsAsComplete), 481),
    (In(Bug::BlobOverwritten), 42),
];

/// Replaces run-specific numbers with `#`. Keeps those that name an invariant or an anomaly.
fn without_numbers(text: &str) -> String {
    let mut out = String::new();
    let mut chars = text.chars().peekable();
    while let Some(c) = chars.next() {
        if !c.is_ascii_digit() || out.ends_with('G') {
            out.push(c);
            continue;
        }
        let mut number = String::from(c);
        while let Some(next) = chars.next_if(char::is_ascii_digit) {
            number.push(next);
        }
        let names = out.ends_with('[') && chars.peek() == Some(&']');
        out.push_str(if names { &number } else { "#" });
    }
    out
}

/// Asserts that each bug is caught by its checker in some run. Another checker may come first in other runs.
fn are_caught<'a>(expected: impl IntoIterator<Item = &'a Expected>) {
    let mut missed = Vec::new();
    for &(bug, kind, checker) in expected {
        let hints = HINTS
            .iter()
            .filter(|(of, _)| *of == bug)
            .map(|(_, seed)| Config {
                checks_refills: false,
                ..Config::of(*seed, kind)
            });
        let mut failures = hints
            .chain(SEEDS.map(|seed| Config::of(seed, kind)))
            .filter_map(|config| Simulation::run(config.with(bug)).failure);
        let mut other = None;
        let is_caught =
            failures.any(|failure| without_numbers(other.insert(failure)).starts_with(checker));
        if !is_caught {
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
    for bug in InjectedBug::all() {
        let runs = EXPECTED.iter().filter(|(of, ..)| *of == bug).count();
        assert_eq!(runs, 1, "{bug:?}");
    }
    for (bug, kind, _) in EXPECTED {
        assert!(bug.only_in().is_none_or(|only| only == *kind), "{bug:?}");
    }
}

#[test]
fn driver_bugs_are_caught() {
    are_caught(EXPECTED.iter().filter(|(bug, ..)| !matches!(bug, In(_))));
}

#[test]
fn production_bugs_are_caught() {
    are_caught(EXPECTED.iter().filter(|(bug, ..)| matches!(bug, In(_))));
}

/// The general checkers also catch bugs in managed runs.
#[test]
fn bugs_are_caught_in_managed_runs() {
    let runs = [
        (In(Bug::LogOnlyCopyTrimsEarly), RepairTails, "[10]"),
        (In(Bug::GossipWithoutBlob), Loading, "n# cannot read page #"),
        (
            In(Bug::GossipWithoutBlob),
            Embedded,
            "the tail n# is complete to #, beyond the reference",
        ),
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
