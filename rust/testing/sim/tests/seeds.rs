//! Runs the scenarios with faults, and checks that the runs pass and reach their coverage goals.

mod common;

use std::collections::BTreeSet;
use std::ops::Range;

use aurora_sim::{Config, Occurrence, Report, Scenario, Simulation, Workload};

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// A search for a rare event gives up after so many seeds.
const SEEDS_MAX: u64 = 200;

fn is_quick() -> bool {
    std::env::var("AURORA_TEST_TIER").as_deref() == Ok("quick")
}

/// The quick tier runs a quarter of what the full one does.
fn divisor() -> u64 {
    if is_quick() { 4 } else { 1 }
}

/// Runs a configuration. On failure, panics with the end of the trace and the replay command.
fn run(config: Config) -> Report {
    let report = Simulation::run(config.clone());
    if report.failure.is_some() {
        let traced = Simulation::run_traced(config.clone());
        let what = traced.failure.unwrap_or_default();
        let lines: Vec<&str> = traced.trace.lines().collect();
        let tail = lines[lines.len().saturating_sub(60)..].join("\n");
        panic!("{tail}\n{what}\n{}", config.replay_command());
    }
    report
}

/// A coverage goal: its name, its count in one run, and the total that all runs together must exceed.
type Goal<'a> = (&'a str, &'a dyn Fn(&Report) -> u64, u64);

/// Runs the configurations and checks the goals, because a run in which nothing happens proves nothing.
///
/// The quick tier runs its share of the seeds, and continues until it meets its share of the goals. So it needs no
/// selected seeds, which would go stale whenever the event order changes.
fn cover(runs: impl Iterator<Item = Config>, goals: &[Goal<'_>]) {
    cover_with_spares(runs, std::iter::empty(), goals);
}

/// Like `cover`, but continues with `spares` while a goal is missed.
fn cover_with_spares(
    runs: impl Iterator<Item = Config>,
    spares: impl Iterator<Item = Config>,
    goals: &[Goal<'_>],
) {
    let runs: Vec<Config> = runs.collect();
    let runs_min = runs.len().div_ceil(divisor() as usize);
    let (mut reports, mut missed) = (Vec::new(), Vec::new());
    for config in runs.into_iter().chain(spares) {
        reports.push(run(config));
        missed.clear();
        for (name, count, goal) in goals {
            let (sum, goal) = (reports.iter().map(count).sum::<u64>(), goal / divisor());
            if sum <= goal {
                missed.push(format!("{name}: expected more than {goal}, got {sum}"));
            }
        }
        if reports.len() >= runs_min && missed.is_empty() {
            break;
        }
    }
    assert!(missed.is_empty(), "{}", missed.join("\n"));
}

fn runs(kind: Scenario, seeds: Range<u64>) -> impl Iterator<Item = Config> {
    seeds.map(move |seed| Config::of(seed, kind))
}

/// The runs of a script in `scripts/cases`.
fn scripted(name: &str, seeds: Range<u64>) -> impl Iterator<Item = Config> {
    let mut all = common::scripts("cases").into_iter();
    let script = all.find(|it| it.path.ends_with(name)).unwrap();
    seeds.map(move |seed| script.config(seed))
}

#[test]
fn page_level_runs_pass() {
    cover(
        (0..40).map(Config::draw),
        &[
            ("commits", &|report| report.acknowledged as u64, 5_000),
            ("recoveries", &|report| report.opened, 40),
            ("starts", &|report| report.boots, 40),
        ],
    );
}

/// Runs four seeds of a workload for 60 virtual seconds each, with goals for commits, recoveries and faults.
fn databases_with(workload: Workload, more: &[Goal<'_>]) {
    let goals: [Goal<'_>; 3] = [
        ("commits", &|report| report.clients[0], 400),
        ("recoveries", &|report| report.opened, 4),
        ("faults", &|report| report.faults, 80),
    ];
    let runs = (0..4).map(|seed| Config::database(seed, workload));
    cover(runs, &[&goals, more].concat());
}

fn databases(workload: Workload) {
    databases_with(workload, &[]);
}

#[test]
fn rings_stay_rings() {
    databases(Workload::Ring);
}

#[test]
fn bank_totals_stay_constant() {
    databases(Workload::Bank);
}

#[test]
fn list_append_has_no_anomalies() {
    databases(Workload::Append);
}

#[test]
fn increments_happen_once() {
    databases(Workload::Register);
}

#[test]
fn large_values_are_whole() {
    databases(Workload::Large);
}

#[test]
fn tables_come_and_go() {
    databases(Workload::Ddl);
}

#[test]
fn snapshots_do_not_change() {
    databases(Workload::Snapshots);
}

#[test]
fn tables_and_their_indexes_agree() {
    databases(Workload::Indexes);
}

#[test]
fn loads_happen_as_a_whole_or_not_at_all() {
    databases(Workload::Load);
}

#[test]
fn replicas_show_what_happened_and_take_over() {
    databases(Workload::Replicas);
}

/// Replicas match the writer during bulk loads, DDL and failovers.
#[test]
fn replicas_follow_loads_and_changes_of_the_schema() {
    databases(Workload::Followed);
}

#[test]
fn a_table_holds_what_happened_in_its_history() {
    databases(Workload::Undo);
}

/// Parallel queries give what the engine reads, from pages in every form that storage nodes scan.
#[test]
fn parts_of_a_query_count_once() {
    databases_with(
        Workload::Scans,
        &[
            ("sealed pages", &|report| report.pages_scanned[0], 100),
            ("patched pages", &|report| report.pages_scanned[1], 100),
            ("plain pages", &|report| report.pages_scanned[2], 100),
        ],
    );
}

#[test]
fn lookups_find_the_same_rows_in_excerpts() {
    let excerpts = |report: &Report| {
        let count = report.occurred.get(&Occurrence::ExcerptRead);
        count.copied().unwrap_or(0)
    };
    databases_with(Workload::Lookups, &[("excerpts", &excerpts, 2_000)]);
}

/// Backtracks with crashes between any two steps. Clones share the source's layers, and all are deleted in random
/// order.
#[test]
fn backtracks_and_clones_keep_history_up_to_the_branch_point() {
    cover_with_spares(
        runs(Scenario::Branches, 0..16),
        runs(Scenario::Branches, 16..SEEDS_MAX),
        &[
            ("backtracks", &|report| report.backtracks, 32),
            ("forward backtracks", &|report| report.resumed, 8),
            ("switches in place", &|report| report.switched_in_place, 8),
            ("clones", &|report| report.cloned, 64),
        ],
    );
}

/// Runs a scenario with log-only nodes and backtracks. Requires more than `opened_min` recoveries.
fn tails(kind: Scenario, opened_min: u64) {
    cover(
        runs(kind, 0..24),
        &[
            ("released bytes", &|report| report.released, 100_000),
            ("recoveries", &|report| report.opened, opened_min),
            ("backtracks", &|report| report.backtracks, 12),
        ],
    );
}

/// Full copies become complete after any allowed loss, and log-only copies then discard their records.
#[test]
fn tails_keep_what_a_full_copy_lacks() {
    tails(Scenario::Tails, 48);
}

/// Log-only copies on a larger cluster, where both kinds of copy move.
#[test]
fn full_copies_and_tails_move() {
    tails(Scenario::WideTails, 24);
}

/// Copies move and zones are excluded during writes, failovers and growth.
#[test]
fn groups_move_and_nothing_is_lost() {
    cover(
        runs(Scenario::Wide, 0..20),
        &[
            ("MTRs", &|report| report.acknowledged as u64, 2_000),
            ("recoveries", &|report| report.opened, 20),
        ],
    );
    cover(
        runs(Scenario::Servers, 0..10),
        &[("MTRs", &|report| report.acknowledged as u64, 500)],
    );
    cover(
        runs(Scenario::Outages, 0..20),
        &[("recoveries", &|report| report.opened, 20)],
    );
    cover(
        runs(Scenario::Together, 0..4),
        &[("commits", &|report| report.clients[0], 400)],
    );
}

/// Databases and log-only copies on storage servers, whose lost nodes are rebuilt while the writer runs.
#[test]
fn storage_servers_lose_no_commit() {
    let rebuilt = |report: &Report| {
        report
            .occurred
            .get(&Occurrence::NodeRebuilt)
            .copied()
            .unwrap_or(0)
    };
    cover(
        runs(Scenario::Served, 0..16),
        &[
            ("commits", &|report| report.clients[0], 400),
            ("recoveries", &|report| report.opened, 20),
            ("rebuilt nodes", &rebuilt, 4),
        ],
    );
}

/// The manifest is rebuilt from the nodes, or refused, while writers go on and machines fail.
#[test]
fn a_lost_manifest_loses_no_commit() {
    cover(
        runs(Scenario::LostManifest, 0..30),
        &[
            ("MTRs", &|report| report.acknowledged as u64, 2_000),
            ("rebuilt manifests", &|report| report.manifests_rebuilt, 20),
            ("refusals", &|report| report.manifests_refused, 2),
        ],
    );
}

/// Asserts that each expected event occurs at least three times, or once in the quick tier. Later seeds may make up for
/// a shortfall, because code changes shift which seeds reach a rare event.
fn occur(kind: Scenario, seeds: u64, expected: &[Occurrence]) {
    let counters = expected.iter().map(|what| {
        let count = move |report: &Report| report.occurred.get(what).copied().unwrap_or(0);
        (format!("{what:?}"), count)
    });
    let counters: Vec<_> = counters.collect();
    let goals = counters
        .iter()
        .map(|(name, count)| -> Goal<'_> { (name, count, 2) });
    let spares = runs(kind, seeds..SEEDS_MAX);
    cover_with_spares(runs(kind, 0..seeds), spares, &goals.collect::<Vec<_>>());
}

#[test]
fn large_commits_stage_their_pages_under_faults() {
    occur(
        Scenario::Database(Workload::Large),
        4,
        &[Occurrence::StagingAwaited, Occurrence::RecordsCombined],
    );
}

#[test]
fn spilled_commits_are_atomic_under_faults() {
    let expected = [
        Occurrence::SpilledPagesStored,
        Occurrence::SpilledCommitAwaited,
    ];
    occur(Scenario::Database(Workload::Bulk), 1, &expected);
}

#[test]
fn members_stream_and_cancel_spilled_commits_under_faults() {
    occur(
        Scenario::SpilledShared,
        4,
        &[
            Occurrence::SpilledPagesStored,
            Occurrence::SpilledCommitCanceled,
            Occurrence::RowsStreamed,
            Occurrence::CommitInDoubtNotFound,
        ],
    );
}

#[test]
fn a_cluster_finds_its_failures_and_heals_while_nodes_come_and_go() {
    occur(
        Scenario::Managed,
        8,
        &[
            Occurrence::WriterDead,
            Occurrence::WriterSuspected,
            Occurrence::WriterFenced,
            Occurrence::FailoverInTime,
            Occurrence::FailoverWhileMoving,
            Occurrence::DiskHung,
            Occurrence::DiskBackInTime,
            Occurrence::HungCopyReplaced,
            Occurrence::RepairsThrottled,
            Occurrence::NodeAdded,
            Occurrence::NodeRemoved,
            Occurrence::GrowthWhileMoving,
            Occurrence::SecondFailureInStep,
        ],
    );
}

#[test]
fn processes_share_a_cluster_while_its_owner_changes() {
    occur(
        Scenario::Shared,
        20,
        &[
            Occurrence::LocksHandedOver,
            Occurrence::SuccessorElected,
            Occurrence::LaterRankElected,
            Occurrence::LeaseExpired,
            Occurrence::CommitInDoubtFound,
            Occurrence::CommitInDoubtNotFound,
            Occurrence::ValidationTooOld,
            Occurrence::AppliedCommitLost,
            Occurrence::SlowCommitQueued,
            Occurrence::QueueOverflowed,
        ],
    );
}

#[test]
fn a_managed_database_promotes_by_tier_and_class() {
    occur(
        Scenario::Service,
        4,
        &[
            Occurrence::PromotedByTier,
            Occurrence::PromotedByClass,
            Occurrence::ReplicaRestarted,
            Occurrence::WriterSuspected,
            Occurrence::HungCopyReplaced,
            Occurrence::CopyMoved,
            Occurrence::NodeAdded,
            Occurrence::NodeRemoved,
        ],
    );
}

#[test]
fn lost_nodes_are_rebuilt_and_displaced_copies_return() {
    occur(
        Scenario::Repair,
        6,
        &[
            Occurrence::CopyDisplaced,
            Occurrence::CopyReturnedToZone,
            Occurrence::NodeRebuilt,
            Occurrence::RebuiltNodeHydrated,
            Occurrence::RebuildWaited,
            Occurrence::RebuildInterrupted,
            Occurrence::FailoverWhileRebuilding,
        ],
    );
}

#[test]
fn a_managed_database_preallocates_and_balances_readers() {
    occur(
        Scenario::Elastic,
        4,
        &[
            Occurrence::Preallocated,
            Occurrence::PreallocatedAfterFailover,
            Occurrence::PreallocatedWithNodeDown,
            Occurrence::ReaderByLag,
            Occurrence::ReaderByConnections,
            Occurrence::ReaderByRoundRobin,
            Occurrence::ReadAtWriter,
            Occurrence::SessionWaited,
            Occurrence::NodeRebuilt,
        ],
    );
    // This event is rare and depends on every routing choice, so search for a seed that reaches it.
    let occurred = |seed| run(Config::of(seed, Scenario::Elastic)).occurred;
    assert!((0..SEEDS_MAX).any(|seed| occurred(seed).contains_key(&Occurrence::CopyDisplaced)));
}

#[test]
fn a_cluster_with_tails_heals_and_moves_both_kinds_of_copies() {
    occur(
        Scenario::RepairTails,
        24,
        &[
            Occurrence::TailAdded,
            Occurrence::TailMoved,
            Occurrence::TailRebuilt,
            Occurrence::TailSkippedRange,
            Occurrence::RepairLeftToTails,
            Occurrence::SecondFailureInStep,
            Occurrence::RebuiltNodeHydrated,
            Occurrence::CopyDisplaced,
            Occurrence::DiskHung,
            Occurrence::RepairsThrottled,
        ],
    );
}

#[test]
fn blobs_come_before_their_references_when_copies_are_repaired_and_moved() {
    occur(
        Scenario::Loading,
        4,
        &[
            Occurrence::BlobRepaired,
            Occurrence::BlobMoved,
            Occurrence::LoadWhileMoving,
            Occurrence::NodeRebuilt,
            Occurrence::TailSkippedRange,
        ],
    );
}

#[test]
fn nodes_that_share_a_wal_are_added_removed_and_rebuilt() {
    occur(
        Scenario::Embedded,
        10,
        &[
            Occurrence::SharedLogReplayed,
            Occurrence::NodeRebuilt,
            Occurrence::NodeAdded,
            Occurrence::NodeRemoved,
            Occurrence::DiskHung,
            Occurrence::BlobRepaired,
            Occurrence::BlobMoved,
            Occurrence::TailSkippedRange,
            Occurrence::FailoverInRepairInGrowth,
        ],
    );
}

#[test]
fn a_database_loads_and_fails_over_above_nodes_that_share_a_log() {
    occur(
        Scenario::EmbeddedLoading,
        4,
        &[
            Occurrence::SharedLogReplayed,
            Occurrence::NodeRebuilt,
            Occurrence::NodeAdded,
            Occurrence::CopyMoved,
            Occurrence::BlobRepaired,
            Occurrence::BlobMoved,
            Occurrence::LoadWhileMoving,
            Occurrence::PromotedByTier,
            Occurrence::WriterDead,
        ],
    );
}

/// Reads through the reader endpoint stay monotonic across planned failovers too.
#[test]
fn sessions_never_go_back() {
    let kind = Scenario::Database(Workload::Endpoints);
    occur(kind, 1, &[Occurrence::SessionWaited]);
}

/// A segment is preallocated while a zone is excluded. The new group has no records, and thus no copies in the
/// simulator. That must not keep the zone from rejoining.
#[test]
fn an_empty_group_keeps_no_zone_out() {
    let grown = |report: &Report| {
        let what = Occurrence::PreallocatedWithNodeDown;
        report.occurred.get(&what).copied().unwrap_or(0)
    };
    cover_with_spares(
        runs(Scenario::Elastic, 0..1),
        runs(Scenario::Elastic, 1..SEEDS_MAX),
        &[("growth while a node is silent", &grown, 0)],
    );
}

/// Uploaders die or are superseded, and the object store is unreliable. Each published restore point must match the
/// model throughout its retention, and unneeded objects must be deleted. A restore must name any lost or corrupt
/// object.
#[test]
fn what_a_backup_promised_can_be_restored() {
    cover(
        runs(Scenario::Backup, 0..24),
        &[
            ("restores", &|report| report.restored, 400),
            ("deleted objects", &|report| report.objects_deleted, 1_000),
            ("recoveries", &|report| report.opened, 24),
        ],
    );
    let mut losses = scripted("lost_objects.txt", 0..SEEDS_MAX).map(run);
    assert!(
        losses.any(|report| report.named > 0),
        "no restore met a lost object"
    );
}

/// Outside the fault model a volume may stop, but must not return wrong results. It must stop with an error that says
/// how many copies are left.
#[test]
fn results_stay_correct_outside_the_fault_model() {
    // Order by seed, so that the first few runs cover every scenario.
    let of_seed = |seed| {
        let workloads = [Workload::Ring, Workload::Bank, Workload::Append];
        let databases = workloads.map(|workload| Config::database(seed, workload));
        let has_databases = seed < 6;
        std::iter::once(Config::of(seed, Scenario::Pages))
            .chain(databases.into_iter().filter(move |_| has_databases))
    };
    let beyond = |config| Config {
        beyond: true,
        ..config
    };
    let clear_stops = |report: &Report| {
        let Some(why) = &report.stopped else { return 0 };
        let refused = ["the opening is refused: ", "read-only: "];
        let is_refusal = refused.iter().any(|so| why.starts_with(so));
        assert!(
            is_refusal && why.contains(" of 6 copies left, missing {n"),
            "{why}"
        );
        1
    };
    cover_with_spares(
        (0..40).flat_map(of_seed).map(beyond),
        (40..120).flat_map(of_seed).map(beyond),
        &[("stops", &clear_stops, 5)],
    );
}

/// Nodes whose disks drop synced writes cannot report a commit that all of them have lost.
#[test]
fn outages_beyond_the_fault_model_can_erase_a_commit() {
    let beyond = |config| Config {
        beyond: true,
        ..config
    };
    let reports = runs(Scenario::Outages, 0..SEEDS_MAX).map(beyond).map(run);
    let mut stops = reports.filter_map(|report| report.stopped);
    assert!(stops.any(|why| why.starts_with("a write quorum has lost")));
}

/// Byte for byte: the hash covers every message and everything that is written, and not only the names of events.
#[test]
fn one_seed_is_one_history() {
    let mut hashes = BTreeSet::new();
    for kind in Scenario::all() {
        let mut config = Config::of(3, kind);
        config.end_us /= divisor();
        if config.kind != kind {
            // With a larger write buffer, a short run may never spill, and so equal the scenario that it is based on.
            config.spill_bytes = Some(1);
        }
        let [a, b] = [config.clone(), config].map(Simulation::run);
        assert_eq!(
            (a.hash, a.events, a.numbered),
            (b.hash, b.events, b.numbered),
            "{kind:?}"
        );
        assert!(hashes.insert(a.hash), "{kind:?} is as another kind");
    }
}

#[test]
fn copies_discard_unused_groups() {
    let mut runs = scripted("unused_group.txt", 0..SEEDS_MAX).map(run);
    let is_seen = runs.any(|report| report.unreached_step.is_none() && report.vacated > 0);
    assert!(is_seen, "no run has released a group and given up a page");
}

#[test]
fn repairs_in_one_process_back_off_and_give_up_timelines() {
    for name in [
        "failed_transfer.txt",
        "last_holder_is_corrupt.txt",
        "last_holding_disk_is_corrupt.txt",
    ] {
        let mut runs = scripted(name, 0..SEEDS_MAX).map(run);
        assert!(runs.any(|it| it.unreached_step.is_none()), "{name}");
    }
}

/// The other tests show that runs of these kinds end well.
#[test]
fn a_second_peer_confirms_refills() {
    let kinds = [
        Scenario::Pages,
        Scenario::Servers,
        Scenario::Branches,
        Scenario::WideTails,
        Scenario::Managed,
    ];
    for kind in kinds {
        let mut reports = runs(kind, 0..SEEDS_MAX).map(Simulation::run_traced);
        let compares = |it: Report| it.failure.is_none() && it.trace.contains("compared by");
        assert!(reports.any(compares), "{kind:?}");
    }
}
