//! Takes a statement from its text to its outcome, in the right transaction.
//!
//! A statement runs in one of three ways:
//!
//! - [`SqlDatabase::run`]: in a transaction of its own.
//! - [`SqlDatabase::run_in`]: in the caller's transaction, which a failed statement leaves as it was.
//! - [`Session::run`]: as on a connection to PostgreSQL, with `BEGIN`, `SET` and savepoints.
//!
//! | module | contents |
//! |---|---|
//! | `outcome` | command tags and rows |
//! | `request` | parameters, and what kind of statement a text is |
//! | `prepared` | a plan, and the check that it is still valid |
//! | `cache` | the plans of a database |
//! | `sharing` | one plan for statements that differ only in their literals |
//! | `database` | what sessions share, and how a transaction begins and commits |
//! | `planning` | the kind of a statement, and its plan |
//! | `running`, `autocommit`, `schema_change` | runs single statements |
//! | `connection`, `transaction_timeout` | transaction blocks, and their time limit |
//! | `committing` | a commit whose wait is left to the server |
//! | `control`, `variables` | `BEGIN`, `SET` and their relatives |
//! | `statements`, `cursor`, `portals`, `locked_rows` | prepared statements and cursors |
//! | `routines` | `CALL`, `DO`, and the sessions in which functions run |
//! | `temporary` | the schema of temporary objects |
//! | `client` | what a server needs besides |
//! | `memory_waits` | deadlocks of locks and memory |
//! | `notifications` | `LISTEN` and `NOTIFY` |
//! | `login` | the role that a session acts as |
//! | `replication` | the commands of logical replication |
//! | `backtrack` | keeps the roles and the replication slots across a backtrack |
//! | `subscriptions` | the transactions that copy and apply a source's rows |
//! | `measuring`, `auditing` | feed `pg_stat_statements` and the audit log |
//! | `mysql` | what a session of MySQL does differently |
//! | `redact`, `violation` | keeps unreadable values out of errors, and names their constraints |

mod auditing;
mod autocommit;
mod backtrack;
mod cache;
mod client;
mod committing;
mod connection;
mod control;
mod cursor;
mod database;
mod explain;
mod locked_rows;
mod login;
mod long_names;
mod measuring;
mod memory_waits;
mod mysql;
mod notifications;
mod outcome;
mod partitions;
mod planning;
mod portals;
mod prepared;
mod redact;
mod replication;
mod request;
mod retry;
mod routines;
mod running;
mod schema_change;
mod sharing;
mod statements;
mod subscriptions;
mod temporary;
mod transaction_timeout;
mod triggers;
mod upgrade;
mod usable_indexes;
mod variables;
mod violation;

pub use connection::{Session, TransactionStatus};
pub use database::SqlDatabase;
pub use mysql::{BinaryLog, CallResult, Summary, TextRows};
pub use outcome::Outcome;
pub use portals::Portal;
pub use replication::SlotSnapshot;
pub use request::{ClientFiles, Parameter, RESULT_CHANGED, Request};
pub use routines::install_sql_calls;
pub use statements::PreparedStatement;
pub use subscriptions::{AppliedNumbers, Cell, SourceTable, Subscribed, Subscriber, Target};
pub use transaction_timeout::TRANSACTION_TIMEOUT;
