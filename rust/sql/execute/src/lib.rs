//! The SQL executor, with the plans, the catalog and the session state that it reads for each row.
//!
//! A module imports only from those listed before it.
//!
//! | module | contents |
//! |---|---|
//! | `catalog` | tables and other objects as SQL sees them, their names, who may use them, and values as the engine stores them |
//! | `collation` | the functions that ignore case and accents |
//! | `plan` | bound expressions and operators |
//! | `lower` | expressions in the form that the storage nodes evaluate |
//! | `client` | notices, advisory locks and the activity of connections |
//! | `settings` | session variables |
//! | `system` | `pg_catalog` and `information_schema` |
//! | `execute` | runs plans |
//! | `stored` | expressions as a table's definition stores them, and how the engine computes them |

#![allow(missing_docs, reason = "only the other SQL crates use these items")]

pub mod catalog;
pub mod client;
pub mod collation;
pub mod execute;
pub mod lower;
pub mod plan;
pub mod settings;
pub mod stored;
pub mod system;

use aurora_sql_syntax::{error, password, program, recurse, syntax};
