//! The checkers catch every injected bug, and the same runs pass without it.

use aurora_page::injected_bug::Bug;
use aurora_sim::shrink::shrink;
use aurora_sim::{Config, InjectedBug, Scenario, Simulation, Workload};

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// A run that exposes an injected bug.
struct Known {
    bug: InjectedBug,
    kind: Scenario,
    seed: u64,
    /// The start of the failure message, with `#` for each run-specific number.
    says: &'static str,
}

const fn known(bug: InjectedBug, kind: Scenario, seed: u64, says: &'static str) -> Known {
    Known {
        bug,
        kind,
        seed,
        says,
    }
}

/// One run for each bug, found by `aurora-sim --mutations --planted NAME --kind KIND`. If a code change invalidates a
/// seed, search for another, and check whether the same checker catches the bug.
const KNOWN: [Known; 132] = [
    known(
        InjectedBug::In(Bug::OlderRunWins),
        Scenario::Database(Workload::Bulk),
        0,
        "bulk: ",
    ),
    known(
        InjectedBug::In(Bug::ReplacedPageStaysCached),
        Scenario::Database(Workload::Bulk),
        0,
        "[5] record # of page # follows",
    ),
    known(
        InjectedBug::In(Bug::ReplicaKeepsReplacedPage),
        Scenario::Database(Workload::Bulk),
        0,
        "member-# of i# has Page",
    ),
    known(
        InjectedBug::In(Bug::SpilledKeysNotNoted),
        Scenario::Database(Workload::Bulk),
        11,
        "bulk: ",
    ),
    known(
        InjectedBug::In(Bug::SpilledClaimIgnored),
        Scenario::Database(Workload::Bulk),
        0,
        "bulk: ",
    ),
    known(
        InjectedBug::In(Bug::RowStreamNotRestarted),
        Scenario::SpilledShared,
        1,
        "shared: [10] lost",
    ),
    known(
        InjectedBug::In(Bug::EpochConfirmedByOne),
        Scenario::Servers,
        35,
        "[18] i# confirms its epoch after a commit",
    ),
    known(
        InjectedBug::In(Bug::AnyNodeKnowsTheCommit),
        Scenario::Servers,
        0,
        "[21] i# finds the commit",
    ),
    known(
        InjectedBug::In(Bug::AdmittedBeforeNotified),
        Scenario::Servers,
        4,
        "[20] n# drops pg#, on which the writer counts",
    ),
    known(
        InjectedBug::In(Bug::LateAckOfLostNode),
        Scenario::Repair,
        0,
        "renewal: a node counts for what it lacks",
    ),
    known(
        InjectedBug::In(Bug::LateAckOfMovedCopy),
        Scenario::Managed,
        0,
        "renewal: a node counts for what it lacks",
    ),
    known(
        InjectedBug::In(Bug::IncompleteCopyServes),
        Scenario::Database(Workload::Append),
        31,
        "[5] record # of page # follows",
    ),
    known(
        InjectedBug::In(Bug::UnknownSlotReused),
        Scenario::Shared,
        11,
        "shared: [10] lost",
    ),
    known(
        InjectedBug::In(Bug::ForwardedNotValidated),
        Scenario::Shared,
        0,
        "shared: G2",
    ),
    known(
        InjectedBug::In(Bug::IdentityNotStored),
        Scenario::Shared,
        0,
        "shared: [15] G1a",
    ),
    known(
        InjectedBug::In(Bug::EarlierCommitCounts),
        Scenario::Shared,
        0,
        "shared: [10] lost",
    ),
    known(
        InjectedBug::In(Bug::ResentWithoutAsking),
        Scenario::Shared,
        0,
        "shared: [15] G1a",
    ),
    known(
        InjectedBug::In(Bug::MissedCommitsIgnored),
        Scenario::Shared,
        1,
        "shared: [10] lost",
    ),
    known(
        InjectedBug::In(Bug::LostLocksAssumed),
        Scenario::Shared,
        0,
        "[16] the follower sent a row that it has not locked",
    ),
    known(
        InjectedBug::In(Bug::AcknowledgedBeforePublished),
        Scenario::Shared,
        0,
        "shared: G-single",
    ),
    known(
        InjectedBug::In(Bug::ReadPointsNotAwaited),
        Scenario::Shared,
        0,
        "[19] shared: a snapshot was collected",
    ),
    known(
        InjectedBug::In(Bug::CrashedNodesTrusted),
        Scenario::Outages,
        3,
        "[10] i# has lost LSN #, and did not wait for the absent nodes",
    ),
    known(
        InjectedBug::In(Bug::DiscardedUnnoticed),
        Scenario::Outages,
        3,
        "[10] LSN # is lost, and no node says so",
    ),
    known(
        InjectedBug::In(Bug::ShortestWalWins),
        Scenario::ZoneWals,
        5,
        "[12] n# promised",
    ),
    known(
        InjectedBug::In(Bug::FirstManifestTaken),
        Scenario::LostManifest,
        29,
        "[4] the lost manifest is not rebuilt",
    ),
    known(
        InjectedBug::In(Bug::ManifestCopyUnchecked),
        Scenario::LostManifest,
        0,
        "[10] ModelMtr {",
    ),
    known(
        InjectedBug::In(Bug::AuthorNotNamed),
        Scenario::Pages,
        3,
        "[4] i# and i# have both taken e#",
    ),
    known(
        InjectedBug::WriterOutlivesBranch,
        Scenario::Pages,
        0,
        "[12] i# of e# acknowledges",
    ),
    known(
        InjectedBug::In(Bug::InstallAssumed),
        Scenario::Database(Workload::Bank),
        3,
        "page # at # of n#: expected",
    ),
    known(
        InjectedBug::GivenUpBetweenRecords,
        Scenario::RepairTails,
        1,
        "tails: pg# is truncated to #, and ends with # there",
    ),
    known(
        InjectedBug::In(Bug::FailedRepairForgotten),
        Scenario::Managed,
        0,
        "[14] repairs: not tried again",
    ),
    known(
        InjectedBug::In(Bug::FailedSourceKept),
        Scenario::Managed,
        0,
        "repairs: the source that failed is asked again",
    ),
    known(
        InjectedBug::In(Bug::LostSourceAwaited),
        Scenario::RepairTails,
        0,
        "[14] repairs: all full copies wait for each other",
    ),
    known(
        InjectedBug::ZoneNeverLeft,
        Scenario::Repair,
        2,
        "moves: a copy is not replaced",
    ),
    known(
        InjectedBug::ZoneLeftUnasked,
        Scenario::Repair,
        5,
        "zones: a group lies as",
    ),
    known(
        InjectedBug::LossUnnoticed,
        Scenario::Repair,
        0,
        "renewal: nobody rebuilds them",
    ),
    known(
        InjectedBug::LostStillCounts,
        Scenario::Repair,
        0,
        "renewal: a node counts for what it lacks",
    ),
    known(
        InjectedBug::In(Bug::RebuiltBeforeQuorum),
        Scenario::Repair,
        0,
        "[10] renewal: no quorum of the others",
    ),
    known(
        InjectedBug::GrowsOnDemandOnly,
        Scenario::Elastic,
        0,
        "growth: too late",
    ),
    known(
        InjectedBug::StaysNearlyFull,
        Scenario::Elastic,
        1,
        "growth: without need",
    ),
    known(
        InjectedBug::LagIgnored,
        Scenario::Elastic,
        0,
        "readers: one that lags",
    ),
    known(
        InjectedBug::ConnectionsIgnored,
        Scenario::Elastic,
        0,
        "readers: a busier one",
    ),
    known(
        InjectedBug::DeadReaderTaken,
        Scenario::Elastic,
        2,
        "readers: no living replica",
    ),
    known(
        InjectedBug::SessionForgets,
        Scenario::Elastic,
        0,
        "endpoints: a session goes back",
    ),
    known(
        InjectedBug::SilenceUnnoticed,
        Scenario::Managed,
        1,
        "failover: nobody takes over from",
    ),
    known(
        InjectedBug::TierIgnored,
        Scenario::Service,
        1,
        "promotion: the wrong replica",
    ),
    known(
        InjectedBug::HangUnnoticed,
        Scenario::Managed,
        0,
        "silence: the disks of",
    ),
    known(
        InjectedBug::ReplacedAtOnce,
        Scenario::Managed,
        0,
        "moves: a copy is taken without need",
    ),
    known(
        InjectedBug::DrainIgnored,
        Scenario::Managed,
        0,
        "moves: a group is left waiting",
    ),
    known(
        InjectedBug::In(Bug::RepairsUnordered),
        Scenario::Managed,
        0,
        "repairs: out of order",
    ),
    known(
        InjectedBug::In(Bug::RepairsOneByOne),
        Scenario::Managed,
        0,
        "repairs: a wrong number at once",
    ),
    known(
        InjectedBug::DebtForgotten,
        Scenario::Managed,
        0,
        "repairs: over budget",
    ),
    known(
        InjectedBug::In(Bug::LostRangeLeftOut),
        Scenario::Backup,
        303,
        "[backup] restore of manifest # to Latest: page #",
    ),
    known(
        InjectedBug::PagesFoldedTwice,
        Scenario::Database(Workload::Scans),
        1,
        "scans: table load#_# at # gives Ok(",
    ),
    known(
        InjectedBug::In(Bug::PatchesIgnored),
        Scenario::Database(Workload::Scans),
        0,
        "scans: table load#_# at # gives Ok(",
    ),
    known(
        InjectedBug::In(Bug::LogOnlyCopyTrimsEarly),
        Scenario::Tails,
        0,
        "[10] n# has truncated pg# to #, of which",
    ),
    known(
        InjectedBug::In(Bug::LogOnlyCopyHidesTruncation),
        Scenario::Tails,
        2,
        "n# cannot read page # at #: page",
    ),
    known(
        InjectedBug::In(Bug::MembershipChangedEarly),
        Scenario::Wide,
        0,
        "[10] pg# is to be complete to # on a write quorum of",
    ),
    known(
        InjectedBug::AcknowledgeBeforeSync,
        Scenario::Pages,
        1,
        "[8] n# acknowledged that pg# is complete",
    ),
    known(
        InjectedBug::QuorumOfThree,
        Scenario::Pages,
        0,
        "n# cannot read page # at #:",
    ),
    known(
        InjectedBug::FenceNotPersisted,
        Scenario::Pages,
        0,
        "[12] n# promised e# for pg#, and",
    ),
    known(
        InjectedBug::FenceIgnored,
        Scenario::Database(Workload::Ring),
        3,
        "[10] ModelMtr {",
    ),
    known(
        InjectedBug::HistoryIgnored,
        Scenario::Pages,
        0,
        "[10] ModelMtr { origin: VolumeId(#), base: Lsn(#),",
    ),
    known(
        InjectedBug::WindowNotSkipped,
        Scenario::Pages,
        0,
        "[3] LSNs #..# are given again: ModelMtr",
    ),
    known(
        InjectedBug::RecoveryFromTwo,
        Scenario::Pages,
        134,
        "[10] i# cannot recover: pg#: the records after LSN",
    ),
    known(
        InjectedBug::NoReplication,
        Scenario::Pages,
        2,
        "[10] pg# is to be complete to # on a write quorum of",
    ),
    known(
        InjectedBug::In(Bug::LostCopyNotNoticed),
        Scenario::Database(Workload::Bank),
        0,
        "[14] the volume does not come to",
    ),
    known(
        InjectedBug::CopyDiverges,
        Scenario::Pages,
        0,
        "page # at # of n#: expected",
    ),
    known(
        InjectedBug::In(Bug::TrimBeforeFlush),
        Scenario::Pages,
        0,
        "[8] n# acknowledged that pg# is complete",
    ),
    known(
        InjectedBug::CommitInTwoParts,
        Scenario::Database(Workload::Ring),
        0,
        "[6] ring: at # the ring closes",
    ),
    known(
        InjectedBug::ReadAnywhere,
        Scenario::Database(Workload::Append),
        2,
        "append: refused: table \"aurora.tables\" does not exist at",
    ),
    known(
        InjectedBug::In(Bug::ReferenceBeforeQuorum),
        Scenario::Database(Workload::Load),
        0,
        "record # refers to blob #b#, which",
    ),
    known(
        InjectedBug::In(Bug::ReferenceWithoutBlob),
        Scenario::Database(Workload::Load),
        0,
        "n# is complete to #, beyond the",
    ),
    known(
        InjectedBug::In(Bug::GossipWithoutBlob),
        Scenario::Database(Workload::Load),
        1,
        "n# is complete to #, beyond the reference",
    ),
    known(
        InjectedBug::In(Bug::PromotedBehind),
        Scenario::Database(Workload::Replicas),
        0,
        "[5] record # of page # follows",
    ),
    known(
        InjectedBug::RedoInParts,
        Scenario::Database(Workload::Replicas),
        0,
        "bank: at # the index has [[Int(#),",
    ),
    known(
        InjectedBug::In(Bug::ManifestBeforeObjects),
        Scenario::Backup,
        5,
        "[backup] restore of manifest # to",
    ),
    known(
        InjectedBug::In(Bug::DeletedBeforeManifest),
        Scenario::Backup,
        1,
        "[backup] restore of manifest # to Snapshot(\"s#\"): base/",
    ),
    known(
        InjectedBug::In(Bug::ManifestOverwritten),
        Scenario::Backup,
        46,
        "[backup] restore of manifest # to Promised(History([Interval",
    ),
    known(
        InjectedBug::SealedWithoutFlush,
        Scenario::Backup,
        3,
        "[backup] restore of manifest # to Latest: page #: expected LSN",
    ),
    known(
        InjectedBug::TornObjectAccepted,
        Scenario::Backup,
        0,
        "[backup] restore of manifest # to",
    ),
    known(
        InjectedBug::InventoryUnfenced,
        Scenario::Pages,
        1,
        "[10] pg# is to be complete to #",
    ),
    known(
        InjectedBug::In(Bug::ImageAboveVdl),
        Scenario::Pages,
        0,
        "layer # of n# has images up",
    ),
    known(
        InjectedBug::SplitInTwoParts,
        Scenario::Database(Workload::Indexes),
        39,
        "indexes: at # by_",
    ),
    known(
        InjectedBug::PanicAtStart,
        Scenario::Pages,
        0,
        "panicked: a machine starts once",
    ),
    known(
        InjectedBug::In(Bug::ReadOnlyAboveVdl),
        Scenario::Database(Workload::Append),
        13,
        "append: [15] G1a, a read of what",
    ),
    known(
        InjectedBug::In(Bug::FirstCommitterIgnored),
        Scenario::Database(Workload::Ring),
        0,
        "[6] ring: at # the ring closes",
    ),
    known(
        InjectedBug::In(Bug::ConflictNotNoted),
        Scenario::Database(Workload::Ring),
        0,
        "[6] ring: at # the ring closes",
    ),
    known(
        InjectedBug::In(Bug::ConflictFloorIgnored),
        Scenario::Database(Workload::Bank),
        319,
        "bank: at # the sum of #",
    ),
    known(
        InjectedBug::In(Bug::LockReleasedEarly),
        Scenario::Database(Workload::Ring),
        1,
        "[6] ring: at # the ring closes",
    ),
    known(
        InjectedBug::In(Bug::ReadsNotChecked),
        Scenario::Database(Workload::Append),
        3,
        "append: G2: T# did not see what",
    ),
    known(
        InjectedBug::In(Bug::ReadDependencyNotAwaited),
        Scenario::Database(Workload::Append),
        2,
        "append: G-single: T# did not see what was",
    ),
    known(
        InjectedBug::In(Bug::TokenNotWritten),
        Scenario::Database(Workload::Register),
        0,
        "[10] register: counter # is #, and",
    ),
    known(
        InjectedBug::In(Bug::ReadPointIgnored),
        Scenario::Database(Workload::Snapshots),
        1,
        "snapshots: # was collected while it was",
    ),
    known(
        InjectedBug::In(Bug::FetchOverNewer),
        Scenario::Database(Workload::Large),
        15,
        "[5] record # of page # follows #, but the page's newest change is",
    ),
    known(
        InjectedBug::In(Bug::PageNotMarked),
        Scenario::Database(Workload::Ring),
        0,
        "structure at #: page # of extent",
    ),
    known(
        InjectedBug::In(Bug::PageNotReleased),
        Scenario::Database(Workload::Register),
        4,
        "structure at #: page # of extent",
    ),
    known(
        InjectedBug::In(Bug::SplitLosesRow),
        Scenario::Database(Workload::Append),
        0,
        "append: [10] lost: T# was told that",
    ),
    known(
        InjectedBug::In(Bug::ClockTrusted),
        Scenario::Database(Workload::Register),
        4,
        "a commit at # follows one at",
    ),
    known(
        InjectedBug::In(Bug::IndexNotMaintained),
        Scenario::Database(Workload::Bank),
        0,
        "bank: at # the index has [],",
    ),
    known(
        InjectedBug::In(Bug::BuildingIndexNotMaintained),
        Scenario::Database(Workload::Indexes),
        1,
        "indexes: at # by_owner has # rows and",
    ),
    known(
        InjectedBug::In(Bug::UniqueIgnored),
        Scenario::Database(Workload::Indexes),
        6,
        "indexes: at # rows # and # both have",
    ),
    known(
        InjectedBug::In(Bug::SweepTakesLoads),
        Scenario::Database(Workload::Load),
        22,
        "the engine of i# reads: page # is corrupt",
    ),
    known(
        InjectedBug::In(Bug::LoadsForgotten),
        Scenario::Database(Workload::Followed),
        102,
        "ddl: t#_#: refused: table",
    ),
    known(
        InjectedBug::In(Bug::LoadLosesConcurrentCommits),
        Scenario::Database(Workload::Load),
        0,
        "[10] load: row # of load#_# is",
    ),
    known(
        InjectedBug::In(Bug::RejoinKeepsPages),
        Scenario::Database(Workload::Replicas),
        13,
        "[5] record # of page # follows #,",
    ),
    known(
        InjectedBug::In(Bug::RedoNotNoted),
        Scenario::Database(Workload::Replicas),
        3,
        "bank: at # the index has",
    ),
    known(
        InjectedBug::In(Bug::RetiredWrites),
        Scenario::Database(Workload::Replicas),
        4,
        "a failover of i#: member-# at #",
    ),
    known(
        InjectedBug::In(Bug::RedoAboveVdl),
        Scenario::Database(Workload::Replicas),
        0,
        "[15] member-# is given #, above the",
    ),
    known(
        InjectedBug::In(Bug::DropKeepsExtents),
        Scenario::Database(Workload::Ddl),
        0,
        "structure at #: page # of extent",
    ),
    known(
        InjectedBug::In(Bug::LalIgnored),
        Scenario::Pages,
        4,
        "[2] Points { vdl: Lsn(#), vcl: Lsn(#),",
    ),
    known(
        InjectedBug::In(Bug::SclOverGap),
        Scenario::Pages,
        0,
        "page # at # of n#: expected",
    ),
    known(
        InjectedBug::In(Bug::GcIgnoresHorizon),
        Scenario::Pages,
        0,
        "n# cannot read page # at #:",
    ),
    known(
        InjectedBug::In(Bug::CrcIgnored),
        Scenario::Database(Workload::Ddl),
        96,
        "n# cannot read page # at",
    ),
    known(
        InjectedBug::In(Bug::LayerNotSynced),
        Scenario::Pages,
        0,
        "n# was synced and cannot be read",
    ),
    known(
        InjectedBug::In(Bug::TornTailAccepted),
        Scenario::Database(Workload::Indexes),
        21,
        "n# was synced and cannot be read",
    ),
    known(
        InjectedBug::In(Bug::BlobNotSynced),
        Scenario::Database(Workload::Load),
        1,
        "n# is complete to #, beyond the reference",
    ),
    known(
        InjectedBug::In(Bug::BlobCollectedEarly),
        Scenario::Database(Workload::Load),
        0,
        "n# acknowledged that it has blob",
    ),
    known(
        InjectedBug::In(Bug::RangeCutShort),
        Scenario::Backup,
        1,
        "[backup] restore of manifest # to Latest: page #",
    ),
    known(
        InjectedBug::In(Bug::RangeHoleAccepted),
        Scenario::Backup,
        9,
        "[backup] restore of manifest # to",
    ),
    known(
        InjectedBug::In(Bug::TimeResolvedOnWrongTimeline),
        Scenario::Backup,
        4,
        "[backup] restore of manifest # to Time(#, Lsn(#)): expected commit",
    ),
    known(
        InjectedBug::In(Bug::UploadSkipsCollectedRecords),
        Scenario::Backup,
        9,
        "[backup] restore of manifest # to Latest: page #",
    ),
    known(
        InjectedBug::In(Bug::BranchBelowGcHorizon),
        Scenario::Backup,
        1,
        "[backup] restore of manifest # to Snapshot(\"s#\"):",
    ),
    known(
        InjectedBug::In(Bug::DeletedAtOnce),
        Scenario::Backup,
        61,
        "[backup] restore of manifest # to Latest: base/",
    ),
    known(
        InjectedBug::In(Bug::ResumedTimelineNotAnnounced),
        Scenario::Branches,
        0,
        "[10] pg# is to be complete to # on a write quorum of",
    ),
    known(
        InjectedBug::In(Bug::BranchTakesNext),
        Scenario::Branches,
        0,
        "[3] ModelMtr { origin: VolumeId(#), base: Lsn(#),",
    ),
    known(
        InjectedBug::In(Bug::ForkForgetsMemory),
        Scenario::Branches,
        9,
        "[clone] clone # on disk at m# cannot",
    ),
    known(
        InjectedBug::In(Bug::ForkWithoutBlobs),
        Scenario::Branches,
        0,
        "[clone] clone # in memory at m# cannot",
    ),
    known(
        InjectedBug::In(Bug::RetentionDropsNeededObjects),
        Scenario::Backup,
        8,
        "[backup] restore of manifest # to Snapshot(\"s#\"): # of",
    ),
    known(
        InjectedBug::In(Bug::BaseUsedForAnyTimeline),
        Scenario::Backup,
        481,
        "[backup] restore of manifest # to Time(#, Lsn(#)): page #: expected LSN",
    ),
    known(
        InjectedBug::In(Bug::PartialTimelineCountsAsComplete),
        Scenario::Backup,
        481,
        "[backup] restore of manifest # to Time(#, Lsn(#)): page #: expected LSN",
    ),
    known(
        InjectedBug::In(Bug::BlobOverwritten),
        Scenario::Backup,
        42,
        "[backup] restore of manifest # to Latest: blob/#",
    ),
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

/// Asserts that each selected bug is caught in its run, by the expected checker.
fn are_found(known: &[Known], is_meant: impl Fn(&InjectedBug) -> bool) {
    let mut wrong = Vec::new();
    for one in known.iter().filter(|one| is_meant(&one.bug)) {
        let report = Simulation::run(Config::of(one.seed, one.kind).with(one.bug));
        let failure = report.failure.unwrap_or_default();
        if !without_numbers(&failure).starts_with(one.says) {
            let (name, kind, seed) = (one.bug.name(), one.kind.name(), one.seed);
            let expected = one.says;
            wrong.push(format!(
                "{name} in {kind} {seed}: expected {expected:?}, got {failure:?}"
            ));
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

#[test]
fn every_bug_has_a_known_seed() {
    for bug in InjectedBug::all() {
        let runs = KNOWN.iter().filter(|one| one.bug == bug).count();
        assert_eq!(runs, 1, "{bug:?}");
    }
    for one in &KNOWN {
        let only = one.bug.only_in();
        assert!(only.is_none_or(|kind| kind == one.kind), "{:?}", one.bug);
    }
}

#[test]
fn driver_bugs_are_caught() {
    are_found(&KNOWN, |bug| !matches!(bug, InjectedBug::In(_)));
}

#[test]
fn production_bugs_are_caught() {
    are_found(&KNOWN, |bug| matches!(bug, InjectedBug::In(_)));
}

/// The general checkers also catch bugs in managed runs.
#[test]
fn bugs_are_caught_in_managed_runs() {
    let runs = [
        known(
            InjectedBug::In(Bug::LogOnlyCopyTrimsEarly),
            Scenario::RepairTails,
            0,
            "[10] n# has truncated",
        ),
        known(
            InjectedBug::In(Bug::GossipWithoutBlob),
            Scenario::Loading,
            9,
            "n# cannot read page # at #: page #: blob",
        ),
        known(
            InjectedBug::In(Bug::GossipWithoutBlob),
            Scenario::Embedded,
            9,
            "the tail n# is complete to #, beyond the reference",
        ),
        known(
            InjectedBug::In(Bug::TrimBeforeFlush),
            Scenario::Embedded,
            0,
            "[8] n# acknowledged that",
        ),
    ];
    are_found(&runs, |_| true);
}

/// A panic must keep the trace and the counters. Shrinking takes its initial bounds from them, and would otherwise
/// report a configuration that never ran.
#[test]
fn a_panicking_run_is_shrunk_and_replays() {
    let config = Config::of(0, Scenario::Pages).with(InjectedBug::PanicAtStart);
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
            ..Config::of(0, Scenario::Pages)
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
