//! Transactions, statements, retries and query planning on top of an open cluster.
//!
//! The engine offers restartable steps and the runtime serves what they wait for. This crate
//! drives both correctly, so that the Python binding and other front ends only convert values.
//!
//! ```
//! use aurora_page::{Column, DataType, KeyPart, Schema, Value};
//! use aurora_runtime::{Cluster, OpenOptions};
//! use aurora_session::{Database, Get, Insert, Options, Thread, Transaction};
//!
//! # fn main() -> Result<(), Box<dyn std::error::Error>> {
//! let db = Database::new(Cluster::open(OpenOptions::memory())?);
//! let id = Column { id: 0, name: "id".into(), data_type: DataType::Int64, nullable: false };
//! let schema = Schema::new(1, vec![id], vec![KeyPart { column: 0, descending: false }])?;
//! let now_us = db.cluster()?.now_us();
//! let (table, commit) = db.step(Thread, |engine| engine.create_table("t", schema.clone(), false, now_us))?;
//! db.confirm(Thread, commit)?;
//!
//! let row = vec![Value::Int(7)];
//! let txn = Transaction::new(db.clone(), None, Options::default(), None);
//! txn.begin(Thread)?;
//! txn.execute(Thread, Insert::new(table.clone(), row.clone()))?;
//! let found = txn.execute(Thread, Get::new(table.clone(), table.key(&row)?))?;
//! txn.commit(Thread)?;
//! assert_eq!(found, Some(row));
//! # Ok(())
//! # }
//! ```
//!
//! Every step is written once: it finishes or says what it waits for. Two drivers do the waiting.
//!
//! - A thread calls [`Transaction::execute`] and [`Transaction::commit`], which block through its
//!   [`Waiter`].
//! - An event loop calls [`Transaction::poll`] and [`Transaction::try_submit`], which never block.
//!   It awaits row locks and durability through the cluster's completion queue, and hands other
//!   waits to a thread.
//!
//! | module | contents |
//! |---|---|
//! | `error` | the crate's error type |
//! | `fork` | fork detection |
//! | `backend` | a cluster in this process, or a member of a shared one |
//! | `waiting` | what a thread waits for, as monitoring shows it |
//! | `step` | the outcomes of a step, and how a caller blocks |
//! | `host` | such a caller as a trait object |
//! | `parallel_query` | a cluster's parallel query settings and counters |
//! | `audit_log` | the lines of the audit log, and its file |
//! | `database` | the open cluster; steps outside of transactions |
//! | `call` | calls that run at the cluster's owner |
//! | `admin` | status, time travel, nodes, backups and faults, as such calls |
//! | `audit` | what a handle records, and in whose log |
//! | `tokens` | commit tokens |
//! | `table` | table handles that follow schema changes; column defaults |
//! | `typing` | the order of the SQL types that are stored as text |
//! | `statement` | reads and writes of rows |
//! | `transaction` | begin, statements, savepoints and commit |
//! | `retry` | the retry policy and its blocking driver |
//! | `query` | query planning and execution; row cursors |
//! | `load` | bulk loads |
//! | `ddl` | schema changes, online index and constraint builds, statistics |
//! | `changes` | the change log's consumers, and the applier of a region replica |
//! | `open` | opening and cloning |

pub mod admin;
mod audit;
mod audit_log;
mod backend;
mod call;
mod changes;
mod database;
mod ddl;
mod error;
mod fork;
mod host;
mod load;
mod open;
mod parallel_query;
mod query;
mod retry;
mod statement;
mod step;
mod table;
mod tokens;
mod transaction;
mod typing;
mod waiting;

pub use audit_log::{Actor, AuditLog, Record};
pub use backend::Backend;
pub use call::OwnerCall;
pub use changes::applier::{Applier, OBJECTS_TABLE};
pub use changes::reader::{ChangeReader, LoadCursor};
pub use changes::settings::{ReplicationState, StateChanges};
pub use changes::source::{LocalSource, LogSource};
pub use database::{Commit, Database};
pub use ddl::alter::column_position;
pub use ddl::appender::Appender;
pub use ddl::build::{index_named, index_spec};
pub use ddl::editor::{SchemaEditor, TruncateOptions};
pub use ddl::statistics::TableStatistics;
pub use ddl::table_builder::{ExplicitValues, TableBuilder};
pub use error::{Error, LogFault, Result};
pub use fork::{ForkSafe, watch_forks};
pub use host::{Host, Via};
pub use load::Load;
pub use parallel_query::ParallelQuery;
pub use query::answer::Answer;
pub use query::cursor::{Filter, RowCursor};
pub use query::join::JoinOn;
pub use query::key_range::{KeyBound, KeyRange};
pub use query::plan::{EXPR_PARTS_MAX, Named};
pub use query::scan::{Grouped, Order, Scan, ScanProgress};
pub use retry::{Failure, Next, Retry};
pub use statement::Statement;
pub use statement::long_values::LongValues;
pub use statement::lookup::IndexLookup;
pub use statement::read::{Get, GetMany};
pub use statement::row_change::{ChangeList, RowChange, RowChanges};
pub use statement::row_key::{RowKey, indexed_form};
pub use statement::write::{Changes, Delete, Insert, Update, UpdateKey, Upsert};
pub use statement::write_many::WriteMany;
pub use step::{Engine, Halt, HeldError, Interruptible, Progress, Thread, Tried, Waiter, block};
pub use table::defaults::Defaults;
pub use table::handle::TableHandle;
pub use transaction::before_commit::{CommitStage, CommitWork};
pub use transaction::commit::Submitted;
pub use transaction::execute::Call;
pub use transaction::{Options, Phase, Transaction};
pub use typing::{Form, TextType, TextTypeFinder, Typing, install_text_types};
pub use waiting::{Awaited, WaitSlot, Waiting, memory_wait_hooks};
