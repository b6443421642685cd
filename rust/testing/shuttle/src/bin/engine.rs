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
#[path = "../../../../engine/src/ahead.rs"]
mod ahead;
#[path = "../../../../engine/src/alter.rs"]
mod alter;
#[path = "../../../../engine/src/btree/mod.rs"]
mod btree;
#[path = "../../../../engine/src/cascade.rs"]
mod cascade;
#[path = "../../../../engine/src/catalogue.rs"]
mod catalogue;
#[path = "../../../../engine/src/commit.rs"]
mod commit;
#[path = "../../../../engine/src/conflicts.rs"]
mod conflicts;
#[path = "../../../../engine/src/constraints.rs"]
mod constraints;
#[path = "../../../../engine/src/cursor.rs"]
mod cursor;
#[path = "../../../../engine/src/defaults.rs"]
mod defaults;
#[path = "../../../../engine/src/definition.rs"]
mod definition;
#[path = "../../../../engine/src/derive.rs"]
mod derive;
#[path = "../../../../engine/src/edit.rs"]
mod edit;
#[path = "../../../../engine/src/engine.rs"]
mod engine;
#[path = "../../../../engine/src/error.rs"]
mod error;
#[path = "../../../../engine/src/extents.rs"]
mod extents;
#[path = "../../../../engine/src/follow.rs"]
mod follow;
#[path = "../../../../engine/src/index.rs"]
mod index;
#[path = "../../../../engine/src/index_build.rs"]
mod index_build;
#[path = "../../../../engine/src/index_cursor.rs"]
mod index_cursor;
#[path = "../../../../engine/src/leaf_walk.rs"]
mod leaf_walk;
#[path = "../../../../engine/src/load/mod.rs"]
mod load;
#[path = "../../../../engine/src/locking.rs"]
mod locking;
#[path = "../../../../engine/src/locking_cursor.rs"]
mod locking_cursor;
#[path = "../../../../engine/src/locks/mod.rs"]
mod locks;
#[path = "../../../../engine/src/make_table.rs"]
mod make_table;
#[path = "../../../../engine/src/overflow.rs"]
mod overflow;
#[path = "../../../../engine/src/pool/mod.rs"]
mod pool;
#[path = "../../../../engine/src/read.rs"]
mod read;
#[path = "../../../../engine/src/readpoints.rs"]
mod readpoints;
#[path = "../../../../engine/src/reads.rs"]
mod reads;
#[path = "../../../../engine/src/replica.rs"]
mod replica;
#[path = "../../../../engine/src/row.rs"]
mod row;
#[path = "../../../../engine/src/rules.rs"]
mod rules;
#[path = "../../../../engine/src/savepoint.rs"]
mod savepoint;
#[path = "../../../../engine/src/sequence.rs"]
mod sequence;
#[path = "../../../../engine/src/space.rs"]
mod space;
#[path = "../../../../engine/src/statistics.rs"]
mod statistics;
#[path = "../../../../engine/src/sweep.rs"]
mod sweep;
#[path = "../../../../engine/src/table.rs"]
mod table;
#[path = "../../../../engine/src/tokens.rs"]
mod tokens;
#[path = "../../../../engine/src/txn.rs"]
mod txn;
#[path = "../../../../engine/src/work.rs"]
mod work;
#[path = "../../../../engine/src/write.rs"]
mod write;
#[path = "../../../../engine/src/write_many.rs"]
mod write_many;

#[path = "../../../../engine/tests/common/mod.rs"]
mod common;
#[path = "../engine/scenarios.rs"]
mod scenarios;

pub use ahead::Prefetch;
pub use alter::Alter;
pub use catalogue::{TABLE_NAME_BYTES_MAX, TableSpec};
pub use constraints::{Check, CheckSpec, Reference, ReferenceSpec};
pub use cursor::{Block, Cursor, RangeSpec};
pub use definition::{
    CheckDef, Definition, IndexDef, IndexPart, IndexState, OnDelete, ReferenceDef,
};
pub use engine::{Engine, EngineConfig};
pub use error::{Attempt, EngineError, ErrorClass, Stop};
pub use extents::Run;
pub use index::{INDEX_NAME_BYTES_MAX, Index, IndexOn, IndexSource, IndexSpec};
pub use index_build::{BuildProgress, IndexBuild};
pub use index_cursor::IndexCursor;
pub use load::{Load, LoadEntry, LoadPart};
pub use locking_cursor::LockingCursor;
pub use locks::{LockName, LockWait, LockWaiting, LockWaker, TxnId, WaitsFor};
pub use overflow::{OverflowReader, VALUE_BYTES_MAX};
pub use pool::CacheStats;
pub use replica::{HandOver, Role};
pub use row::RowView;
pub use rules::{NewRule, RuleBuild};
pub use savepoint::Savepoint;
pub use statistics::{Analysis, ColumnStatistics, Statistics, TableSize};
pub use table::Table;
pub use tokens::{Purged, TOKEN_BYTES_MAX};
pub use txn::{Commit, Isolation, Mode, Txn};
pub use write_many::NewRows;

use std::process::ExitCode;

fn main() -> ExitCode {
    aurora_shuttle::harness::main("shuttle-engine", scenarios::SCENARIOS)
}
