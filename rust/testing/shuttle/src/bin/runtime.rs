//! The code of `rust/runtime` in which threads meet: group commit, waits for locks, completions, pages fetched ahead, scans, the background,
//! backups.

#![allow(
    dead_code,
    missing_docs,
    unused_imports,
    reason = "the modules are the product's, and a scenario uses a part of each"
)]
#![allow(
    clippy::disallowed_methods,
    reason = "these are the product's threads, and the scheduler's"
)]

mod sync {
    pub(crate) use aurora_shuttle::sync::*;
}

// The product's files.
#[path = "../../../../runtime/src/background.rs"]
mod background;
#[path = "../../../../runtime/src/changes.rs"]
mod changes;
#[path = "../../../../runtime/src/completions.rs"]
mod completions;
#[path = "../../../../runtime/src/copies.rs"]
mod copies;
#[path = "../../../../runtime/src/device.rs"]
mod device;
#[path = "../../../../runtime/src/flush.rs"]
mod flush;
#[path = "../../../../runtime/src/gather.rs"]
mod gather;
#[path = "../../../../runtime/src/lockwait.rs"]
mod lockwait;
#[path = "../../../../runtime/src/members.rs"]
mod members;
#[path = "../../../../runtime/src/membership.rs"]
mod membership;
#[path = "../../../../runtime/src/meter.rs"]
mod meter;
#[path = "../../../../runtime/src/node.rs"]
mod node;
#[path = "../../../../runtime/src/parts.rs"]
mod parts;
#[path = "../../../../runtime/src/prefetch.rs"]
mod prefetch;
/// Which thread runs is up to the scenario.
mod courtesy {
    pub(crate) fn give_way() {}
}
#[path = "../../../../runtime/src/removals.rs"]
mod removals;
#[path = "../../../../runtime/src/restore.rs"]
mod restore;
#[path = "../../../../runtime/src/scan_cache.rs"]
mod scan_cache;
#[path = "../../../../runtime/src/scan_runs.rs"]
mod scan_runs;
#[path = "../../../../runtime/src/stream.rs"]
mod stream;
#[path = "../../../../runtime/src/volume/mod.rs"]
mod volume;
#[path = "../../../../runtime/src/waiters.rs"]
mod waiters;

// What they need of others.
#[path = "../runtime/faults.rs"]
mod faults;
#[path = "../runtime/stand_ins.rs"]
mod stand_ins;
use stand_ins::{clock, cluster, fetch, hydrate, instance, lock, recover};

// The scenarios.
#[path = "../runtime/ahead.rs"]
mod ahead;
#[path = "../runtime/backup.rs"]
mod backup;
#[path = "../runtime/commits.rs"]
mod commits;
#[path = "../runtime/events.rs"]
mod events;
#[path = "../runtime/row_locks.rs"]
mod row_locks;
#[path = "../runtime/scans.rs"]
mod scans;
#[path = "../runtime/slow_disk.rs"]
mod slow_disk;
#[path = "../runtime/upkeep.rs"]
mod upkeep;
#[path = "../runtime/world.rs"]
mod world;

pub(crate) use aurora_runtime::Error;

use std::process::ExitCode;

fn main() -> ExitCode {
    let scenarios = [
        commits::SCENARIOS,
        events::SCENARIOS,
        row_locks::SCENARIOS,
        ahead::SCENARIOS,
        scans::SCENARIOS,
        upkeep::SCENARIOS,
        backup::SCENARIOS,
    ]
    .concat();
    aurora_shuttle::harness::main("shuttle-runtime", &scenarios)
}
