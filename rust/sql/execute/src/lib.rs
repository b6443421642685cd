//! The SQL executor, from a plan to rows.
//!
//! A module imports only from those listed before it.
//!
//! | module | contents |
//! |---|---|
//! | `logical` | replication slots and their changes |
//! | `execute` | runs plans |
//! | `stored` | computes the expressions of a table's definition for the engine |

#![allow(missing_docs, reason = "only the other SQL crates use these items")]

mod execute;
pub mod logical;
pub mod stored;

pub use execute::*;
