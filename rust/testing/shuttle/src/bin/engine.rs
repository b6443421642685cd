//! The code of `rust/engine`, all of it: its locks, latches and atomics.

#![allow(
    dead_code,
    missing_docs,
    unused_imports,
    reason = "the modules are the product's, and a scenario uses a part of each"
)]

// The volume in memory of the engine's tests names the crate from outside.
extern crate self as aurora_engine;

mod sync {
    pub(crate) use aurora_shuttle::sync::{Mutex, RwLock, atomic, planted};
}

// The product's files, as lib.rs of the engine has them.
#[path = "../../../../engine/src/analyze.rs"]
mod analyze;
#[path = "../../../../engine/src/catalog/mod.rs"]
mod catalog;
#[path = "../../../../engine/src/changes/mod.rs"]
mod changes;
#[path = "../../../../engine/src/constraint_build.rs"]
mod constraint_build;
#[path = "../../../../engine/src/draw.rs"]
mod draw;
#[path = "../../../../engine/src/engine/mod.rs"]
mod engine;
#[path = "../../../../engine/src/error.rs"]
mod error;
#[path = "../../../../engine/src/index/mod.rs"]
mod index;
#[path = "../../../../engine/src/ddl/level_10.rs"]
mod level_10;
#[path = "../../../../engine/src/load/mod.rs"]
mod load;
#[path = "../../../../engine/src/lock_wait.rs"]
mod lock_wait;
#[path = "../../../../engine/src/locks/mod.rs"]
mod locks;
#[path = "../../../../engine/src/naming.rs"]
mod naming;
#[path = "../../../../engine/src/pool/mod.rs"]
mod pool;
#[path = "../../../../engine/src/read/mod.rs"]
mod read;
#[path = "../../../../engine/src/schema/mod.rs"]
mod schema;
#[path = "../../../../engine/src/spill/mod.rs"]
mod spill;
#[path = "../../../../engine/src/storage/mod.rs"]
mod storage;
#[path = "../../../../engine/src/txn/mod.rs"]
mod txn;
#[path = "../../../../engine/src/write/mod.rs"]
mod write;

#[path = "../../../../engine/tests/common/mod.rs"]
mod common;
#[path = "../engine/scenarios.rs"]
mod scenarios;

pub use analyze::{Analysis, TableSize};
pub use catalog::reclaim::SweepProgress;
pub use catalog::spec::TableSpec;
pub use constraint_build::ConstraintBuild;
pub use engine::replica::{HandOver, Role};
pub use engine::{Engine, EngineConfig, Prefetch};
pub use error::{Attempt, EngineError, ErrorClass, Stop};
pub use index::build::{BuildProgress, IndexBuild};
pub use index::cursor::IndexCursor;
pub use load::{Load, LoadEntry};
pub use lock_wait::{LockName, LockWait, TxnId, WaitsFor};
pub use locks::{LockMode, LockWaitPolicy, LockWaker};
pub use naming::{INTERNAL_PREFIX, QUALIFIED_PREFIX, TABLE_NAME_BYTES_MAX};
pub use pool::CacheStats;
pub use read::cursor::{Block, Cursor, RangeSpec};
pub use read::leaf_walk::{LeafInRange, LeafWalk};
pub use schema::constraints::{Check, CheckSpec, Reference, ReferenceSpec};
pub use schema::definition::{
    CheckDef, DefaultDef, Definition, IndexDef, IndexPart, IndexState, ReferenceAction,
    ReferenceDef, Subject,
};
pub use schema::evolve::{Alter, NewConstraint};
pub use schema::index::{INDEX_NAME_BYTES_MAX, Index, IndexOn, IndexSource, IndexSpec};
pub use schema::statistics::{ColumnStatistics, Statistics};
pub use schema::table::Table;
pub use storage::extents::Run;
pub use storage::overflow::{OverflowReader, VALUE_BYTES_MAX};
pub use storage::parts::LoadPart;
pub use storage::row::RowView;
pub use txn::conflicts::MovedRows;
pub use txn::savepoint::Savepoint;
pub use txn::{Commit, Isolation, Mode, Txn};
pub use write::batch::NewRows;
pub use write::for_update::LockingCursor;
pub use write::tokens::{Purged, TOKEN_BYTES_MAX};

use std::process::ExitCode;

fn main() -> ExitCode {
    aurora_shuttle::harness::main("shuttle-engine", scenarios::SCENARIOS)
}
