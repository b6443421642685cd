//! The code of `rust/cluster` in which threads meet: group commit, waits for locks, completions, pages fetched ahead, scans, the background,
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

// The files import each other across these crates, which are all this one here.
extern crate self as aurora_os;
extern crate self as aurora_volume;

mod sync {
    pub(crate) use aurora_shuttle::sync::*;
}

// The product's files, and stand-ins for what they import from the others.
#[path = "../../../../cluster/os/src/util"]
mod util {
    pub(crate) mod pipeline;
    pub(crate) mod rng;
    pub(crate) mod waiters;
    pub(crate) mod wakeups;
    pub(crate) mod worker;
    pub(crate) use crate::stand_ins::{clock, cpu_yield, helpers};
}
#[path = "../../../../cluster/os/src/io"]
mod io {
    pub(crate) mod unlink_watch;
    pub(crate) use crate::stand_ins::dir_lock;
}
#[path = "../../../../cluster/volume/src/telemetry"]
mod telemetry {
    pub(crate) mod metrics;
}
#[path = "../../../../cluster/volume/src/node/mod.rs"]
mod node;
#[path = "../../../../cluster/volume/src/volume/mod.rs"]
mod volume;
#[path = "../../../../cluster/instance/src/instance"]
mod instance {
    pub(crate) mod lock_wait;
    pub(crate) mod prefetch;
    pub(crate) use crate::stand_ins::instance::Instance;
    pub(crate) use crate::stand_ins::set;
}
#[path = "../../../../cluster/instance/src/scan_cache/mod.rs"]
mod scan_cache;
mod storage {
    pub(crate) use crate::stand_ins::fetch;
}
mod error {
    pub(crate) use aurora_runtime::Error;
    pub(crate) type Result<T, E = Error> = std::result::Result<T, E>;
}

#[path = "../runtime/stand_ins.rs"]
mod stand_ins;
use backup::object_store;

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
