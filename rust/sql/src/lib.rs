//! SQL on top of [`aurora_session`]: PostgreSQL's and MySQL's dialects, from text to rows.
//!
//! ```text
//! text ── syntax ──> tree ── bind ──> plan ── optimize ──> plan ── execute ──> rows
//! ```
//!
//! The dialect ends at the binder. A plan spells out every cast and function, so the optimizer and the executor never
//! ask which dialect a statement had. What is not supported is refused with SQLSTATE 0A000, and never ignored.
//!
//! A module imports only from those listed before it.
//!
//! | module | contents |
//! |---|---|
//! | `error` | the SQLSTATE of each error of the engine |
//! | `password` | what is stored of a password |
//! | `syntax` | the parser, its limits, and statements that control a session |
//! | `catalog` | tables and other objects as SQL sees them, their names, who may use them, and values as the engine stores them |
//! | `collation` | the functions that ignore case and accents |
//! | `plan` | bound expressions and operators |
//! | `lower` | expressions in the form that the storage nodes evaluate |
//! | `client` | notices, advisory locks and the activity of connections |
//! | `settings` | session variables |
//! | `system` | `pg_catalog` and `information_schema` |
//! | `execute` | runs plans |
//! | `bind` | resolves names and types |
//! | `optimize` | chooses join order, join methods and indexes |
//! | `schema` | statements that change the schema |
//! | `session` | transaction state, the plan cache and results |

mod bind;
mod catalog;
mod client;
mod collation;
mod error;
mod execute;
mod lower;
mod optimize;
mod password;
mod plan;
mod schema;
mod session;
mod settings;
mod syntax;
mod system;

pub use catalog::mysql::{
    Charset, Collation, IntSize, KeyKind, KeySource, LobSize, MySqlCheck, MySqlColumn,
    MySqlDefault, MySqlForeignKey, MySqlKey, MySqlKeyPart, MySqlTable, MySqlType, RowText,
    StoredColumn, member_name, mysql_name, mysql_string, namespace_in,
};
pub use catalog::{DEFAULT_DATABASE, FullName, kind_of_object};
pub use client::{Activity, Client, Notice, Signal, is_standby};
pub use error::{OrSql, mysql_code};
pub use execute::Host;
pub use password::{MySqlVerifier, Verifier};
pub use plan::{BaseColumn, ColumnOrigin, FieldType, MySqlField, OutputColumn};
pub use schema::{ComputedDefault, claim_table, computed_default, has_dependents, keyless_spec};
pub use session::{BinaryLog, Summary, TextRows};
pub use session::{Outcome, Parameter, Request, Session, SqlDatabase, TransactionStatus};
pub use session::{Portal, PreparedStatement, RESULT_CHANGED};
pub use settings::{LoggedSettings, MYSQL_VERSION};
pub use syntax::mysql::BinlogStatement;
pub use syntax::mysql::{decode as decode_mysql, statements as mysql_statements};
pub use syntax::{Dialect, check_syntax, split, statements};

/// Runs one level of a recursion over a tree, on an additional stack if little of the current one is left.
#[inline]
pub(crate) fn recurse<T>(level: impl FnOnce() -> T) -> T {
    stacker::maybe_grow(256 << 10, 4 << 20, level)
}
