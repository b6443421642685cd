//! The SQL statements that change the schema, and `COPY`.
//!
//! | module | contents |
//! |---|---|
//! | `schema` | statements that change the schema |

#![allow(missing_docs, reason = "only the other SQL crates use these items")]

pub mod schema;

use aurora_sql_execute::{catalog, client, execute, plan, settings, stored, system};
use aurora_sql_planner::{bind, optimize};
use aurora_sql_syntax::{error, program, recurse, syntax};
