//! SQL on top of [`aurora_session`]: PostgreSQL's and MySQL's dialects, from text to rows.
//!
//! ```text
//! text ── syntax ──> tree ── bind ──> plan ── optimize ──> plan ── execute ──> rows
//! ```
//!
//! The dialect ends at the binder. A plan spells out every cast and function, so the optimizer and the executor never
//! ask which dialect a statement had. What is not supported is refused with SQLSTATE 0A000, and never ignored.
//!
//! This crate holds the sessions, and exports what the server and the binding need of the crates below it:
//!
//! - [`aurora_sql_syntax`] parses.
//! - [`aurora_sql_catalog`] has the tables and the other objects.
//! - [`aurora_sql_plan`] has the expressions and operators.
//! - [`aurora_sql_system`] has the settings and the system catalogs.
//! - [`aurora_sql_binder`] binds, [`aurora_sql_planner`] optimizes, and [`aurora_sql_execute`] executes. None of the three
//!   depends on another.
//! - [`aurora_sql_schema`] changes the schema.
//!
//! | module | contents |
//! |---|---|
//! | `interpreter` | runs the bodies of functions, procedures and triggers |
//! | `session` | transaction state, the plan cache and results |

#![forbid(unsafe_code)]

mod interpreter;
mod session;

pub use aurora_session::Host;
pub use aurora_sql_catalog::error::{OrSql, mysql_code};
pub use aurora_sql_catalog::mysql::notes::sets_on_update;
pub use aurora_sql_catalog::mysql::{
    Charset, Collation, IntSize, KeyKind, KeySource, LobSize, MySqlCheck, MySqlColumn,
    MySqlDefault, MySqlForeignKey, MySqlKey, MySqlKeyPart, MySqlTable, MySqlType, RowText,
    StoredColumn, is_like_myisam, is_portable, mysql_name, mysql_string, namespace_in,
    portable_name,
};
pub use aurora_sql_catalog::partitions::is_hidden_check;
pub use aurora_sql_catalog::routines::{HostCode, HostFunction};
pub use aurora_sql_catalog::subscriptions;
pub use aurora_sql_catalog::{
    DEFAULT_DATABASE, FullName, HostTable, SqlColumn, declared_type, kind_of_object, primary_index,
};
pub use aurora_sql_execute::logical;
pub use aurora_sql_execute::stored::TextColumn;
pub use aurora_sql_execute::{HostRows, RowFile, RowsWritten, statement_timeout};
pub use aurora_sql_plan::{BaseColumn, ColumnOrigin, FieldType, MySqlField, OutputColumn};
pub use aurora_sql_schema::{
    ComputedDefault, DomainGuard, check_row_type_unused, claim_table, computed_default,
    default_collation, grant_defaults, has_dependents, is_hashed, keyless_spec,
};
pub use aurora_sql_schema::{SourceLink, SourceRows, install_connector};
pub use aurora_sql_syntax::mysql::{
    AccountName, BinlogStatement, Outline, decode as decode_mysql,
    first_statement as first_mysql_statement, in_default_syntax,
};
pub use aurora_sql_syntax::password::{MySqlVerifier, Verifier};
pub use aurora_sql_syntax::{Dialect, check_syntax, split, statements};
pub use aurora_sql_system::client::{
    Activity, Client, Encryption, Notice, Notification, Registration, SenderProgress, ServerView,
    Signal, Transport, Usage, count_statements_of_thread, is_standby,
};
pub use aurora_sql_system::mysql::LoggedProgram;
pub use aurora_sql_system::settings::{LoggedSettings, MYSQL_VERSION, parse_number};
pub use session::{AppliedNumbers, Cell, SourceTable, Subscribed, Subscriber, Target};
pub use session::{BinaryLog, CallResult, ClientFiles, Summary, TextRows};
pub use session::{Outcome, Parameter, Request, Session, SqlDatabase, TransactionStatus};
pub use session::{Portal, PreparedStatement, RESULT_CHANGED, TRANSACTION_TIMEOUT};
pub use session::{SlotSnapshot, install_sql_calls};
