//! A session of MySQL. It uses the transaction blocks, plans and prepared statements of any session, by other rules.
//!
//! | module | contents |
//! |---|---|
//! | `binary_log` | what the server's binary log is asked |
//! | `client` | the start of a session, `USE` and `KILL` |
//! | `roles` | `SET ROLE`, and a user's defaults |
//! | `running` | the transaction in which a statement runs, and what an error undoes |
//! | `variables` | `SET`, and the values of `@name` and `@@name` |
//! | `extend` | the schema change before the first partial date of a column |
//! | `temporary` | temporary tables in a transaction |
//! | `locks`, `trigger_tables` | `LOCK TABLES` and `FLUSH TABLES WITH READ LOCK` |
//! | `maintenance` | `CHECK TABLE` and its relatives |
//! | `prepared` | prepared statements |
//! | `procedures` | `CALL` |
//! | `show` | `SHOW` of variables, warnings and connections |
//! | `records`, `load` | `LOAD DATA LOCAL` |
//! | `control` | runs the statements that control the session |

mod binary_log;
mod client;
mod control;
mod extend;
mod load;
mod locks;
mod maintenance;
mod prepared;
mod procedures;
mod records;
mod roles;
mod running;
mod show;
mod temporary;
mod trigger_tables;
mod variables;

use std::sync::Arc;

pub use binary_log::{BinaryLog, TextRows};
pub use procedures::CallResult;
pub use running::Summary;

/// What only a session of MySQL has.
#[derive(Default)]
pub(super) struct MySqlParts {
    binary_log: Option<Arc<dyn BinaryLog>>,
    /// Whether its table locks are those of `FLUSH TABLES WITH READ LOCK`.
    locks_all: bool,
    results: Vec<CallResult>,
    /// How many of its `CALL` statements are running.
    call_depth: usize,
    /// The user variables that the running `EXECUTE` has named.
    placeholder_names: Vec<String>,
    temporary_changes: Vec<temporary::TemporaryChange>,
}
