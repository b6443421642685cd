//! Regression seeds: runs that once failed or never ended.
//!
//! One extra random draw changes what a seed does, so each bug also has a direct test in its own crate. The seeds are
//! kept because a state that was hard to reach is often close to other bugs.

use std::collections::BTreeSet;

use aurora_sim::{Config, Scenario, Simulation, Workload};

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

struct Regression {
    kind: Scenario,
    seed: u64,
    /// The `--faults` and `--end` values of the shrunk run.
    faults: Option<u64>,
    end_us: Option<u64>,
    /// What went wrong.
    description: &'static str,
}

const fn database(workload: Workload, seed: u64, description: &'static str) -> Regression {
    Regression {
        kind: Scenario::Database(workload),
        seed,
        faults: None,
        end_us: None,
        description,
    }
}

const fn branches(seed: u64, description: &'static str) -> Regression {
    Regression {
        kind: Scenario::Branches,
        seed,
        faults: None,
        end_us: None,
        description,
    }
}

const CORPUS: &[Regression] = &[
    database(
        Workload::Indexes,
        117,
        "a hydration was interrupted, and hundreds of gaps below the floor were each answered with a whole group",
    ),
    database(
        Workload::Register,
        37,
        "a damaged copy was repaired by a peer that had installed a later epoch and lacked records of the one before",
    ),
    database(
        Workload::Load,
        51,
        "a blob that a peer gave under an old epoch was collected before the reference to it came",
    ),
    database(
        Workload::Load,
        62,
        "the head of a blob was damaged on disk, and every scrub looked at the one in memory",
    ),
    database(
        Workload::Load,
        71,
        "whole groups are given to copies that lack blobs, more than the bound of other runs",
    ),
    database(
        Workload::Load,
        300_034,
        "a sweep of a small cache read extent maps in turn without end: what it had fetched went with the step before it",
    ),
    database(
        Workload::Load,
        2825,
        "a crash cut the removal of a directory short, and its node came back without its blobs",
    ),
    database(
        Workload::Load,
        922,
        "a node that was rebuilt, and flushed before the log's mark was durable, took its predecessor's records for its own",
    ),
    database(
        Workload::Snapshots,
        7355,
        "a copy was repaired with records of a History that it had not installed, and counted them under its own",
    ),
    database(
        Workload::Large,
        7529,
        "a layer was damaged while it was being written, and its node counted as sound before it had its name",
    ),
    database(
        Workload::Append,
        7747,
        "a client took a table for made that was in the engine, and not durable yet",
    ),
    database(
        Workload::Ddl,
        1227,
        "a node that had installed an epoch before it had a copy forgot it when the log was discarded",
    ),
    database(Workload::Ring, 1937, "the same, of a promise"),
    database(
        Workload::Indexes,
        4562,
        "the same: without its History nothing that it had counted after a crash",
    ),
    database(
        Workload::Scans,
        3148,
        "one message in 25 was lost, and every try of one transfer to a rebuilt node broke off until the first deadline",
    ),
    branches(
        0,
        "after a way forward that had crashed, a copy that lacked what was left counted as complete",
    ),
    branches(
        340,
        "what a copy had acknowledged before a way back was held against it after a way forward",
    ),
    Regression {
        kind: Scenario::Pages,
        seed: 10,
        faults: None,
        end_us: None,
        description: "a disk wrote a block of the log beside its place, and the log was refused as that of other nodes",
    },
    database(
        Workload::Large,
        85,
        "the disk of a node was slow; a sync that had queued behind its work still waited for it when the disk was well again",
    ),
    Regression {
        kind: Scenario::Backup,
        seed: 2556,
        faults: Some(20),
        end_us: Some(581_250),
        description: "an idle volume that had gone back and forward was given a new base every day, for ever",
    },
    Regression {
        kind: Scenario::Backup,
        seed: 3045,
        faults: None,
        end_us: None,
        description: "a rebuilt node took an install for its predecessor, and counted as having what that one had",
    },
    Regression {
        kind: Scenario::Backup,
        seed: 2609,
        faults: None,
        end_us: None,
        description: "a node lost the epoch in a crash, and a quiet writer never heard of that",
    },
    Regression {
        kind: Scenario::Backup,
        seed: 1228,
        faults: Some(34),
        end_us: Some(363_462),
        description: "a History that the cluster had forgotten stayed open in the backup, and had what was written after it",
    },
    Regression {
        kind: Scenario::Backup,
        seed: 268,
        faults: Some(7),
        end_us: None,
        description: "the fix for that cut off a History that was known to its end",
    },
    Regression {
        kind: Scenario::Backup,
        seed: 1112,
        faults: None,
        end_us: None,
        description: "a base was deleted that alone could give back the end of a History that a backtrack had left",
    },
    Regression {
        kind: Scenario::Backup,
        seed: 546,
        faults: None,
        end_us: None,
        description: "a late manifest brought a base with the number of a running one, and readers saw only one of the two",
    },
    Regression {
        kind: Scenario::Backup,
        seed: 265,
        faults: None,
        end_us: None,
        description: "a replaced owner went on deleting, and removed a layer that its successor's base had taken over",
    },
    Regression {
        kind: Scenario::Backup,
        seed: 467,
        faults: None,
        end_us: None,
        description: "a late manifest dropped a layer that a running base reused, and the next one listed that base without it",
    },
    database(
        Workload::Large,
        2789,
        "a lost log was recreated before its nodes were removed, and a crash left them beside it",
    ),
    database(
        Workload::Load,
        6985,
        "collection left out what a late copy had beyond a gap, and after a crash it knew less than it had acknowledged",
    ),
    database(
        Workload::Snapshots,
        7095,
        "an identity that was rewritten and not synced was read as sound, and gone after a crash",
    ),
    Regression {
        faults: Some(10),
        end_us: Some(12_500_000),
        ..database(
            Workload::Indexes,
            117,
            "the same, with as few faults as it takes",
        )
    },
    database(
        Workload::Followed,
        33,
        "who took the writer's place by force gave the extents of a load back that went on, and wrote over other tables",
    ),
    database(
        Workload::Followed,
        45,
        "a load that ended while one writer handed over to another stayed under way for ever, with its extents",
    ),
    Regression {
        kind: Scenario::WideTails,
        seed: 357,
        faults: None,
        end_us: None,
        description: "a node knew what was left, got a copy of another group, and that one passed for whole when the volume went forward",
    },
    Regression {
        kind: Scenario::Managed,
        seed: 23,
        faults: None,
        end_us: None,
        description: "a group that had got one of two copies back kept its place before one that lacked two",
    },
    Regression {
        kind: Scenario::Managed,
        seed: 101,
        faults: None,
        end_us: None,
        description: "a late acknowledgement of a dropped copy counted for the empty one that its node got next",
    },
    Regression {
        kind: Scenario::Repair,
        seed: 81,
        faults: None,
        end_us: None,
        description: "a recovery started over and overtook a later one, and the checker of outages saw no writer",
    },
    Regression {
        kind: Scenario::RepairTails,
        seed: 47,
        faults: None,
        end_us: None,
        description: "a recovery heard two tails and an empty full copy, and took for lost what a full copy had that was cut off",
    },
    Regression {
        kind: Scenario::RepairTails,
        seed: 2049,
        faults: None,
        end_us: None,
        description: "a plan was followed after the moves that it had counted on were reverted, and took copies from a zone that was even",
    },
    Regression {
        kind: Scenario::RepairTails,
        seed: 2017,
        faults: None,
        end_us: None,
        description: "the same, where one move was reverted because its newcomer was lost, and that node was rebuilt at once",
    },
    Regression {
        kind: Scenario::Embedded,
        seed: 1018,
        faults: None,
        end_us: None,
        description: "a tail passed over to the VDL, which was no record of its group; the next one was cut off, and the volume did not open",
    },
];

#[test]
fn regression_seeds_pass() {
    let is_quick = std::env::var("AURORA_TEST_TIER").as_deref() == Ok("quick");
    let mut kinds = BTreeSet::new();
    for past in CORPUS {
        // The quick tier runs one seed of each scenario.
        if is_quick && !kinds.insert(past.kind.name()) {
            continue;
        }
        let drawn = Config::of(past.seed, past.kind);
        let config = Config {
            faults_max: past.faults.unwrap_or(drawn.faults_max),
            end_us: past.end_us.unwrap_or(drawn.end_us),
            ..drawn
        };
        let report = Simulation::run(config);
        assert_eq!(
            report.failure,
            None,
            "{} {}: {}",
            past.kind.name(),
            past.seed,
            past.description
        );
        // A run must commit, and then recover the volume or repair a copy.
        let [_, transferred_pages] = report.effort;
        assert!(
            report.acknowledged > 0 && (report.opened > 0 || transferred_pages > 0),
            "{} {} proves nothing",
            past.kind.name(),
            past.seed
        );
    }
}
