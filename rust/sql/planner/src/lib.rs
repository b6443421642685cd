//! The SQL planner, from a syntax tree to the plan that runs.
//!
//! A module imports only from those listed before it.
//!
//! | module | contents |
//! |---|---|
//! | `bind` | resolves names and types |
//! | `optimize` | chooses join order, join methods and indexes |

#![allow(missing_docs, reason = "only the other SQL crates use these items")]

pub mod bind;
pub mod optimize;

use aurora_sql_execute::{catalog, collation, execute, lower, plan, settings, stored, system};
use aurora_sql_syntax::{error, program, recurse, syntax};
