//! SQL plans: what the binder makes, the planner improves and the executor runs.
//!
//! A module imports only from those listed before it.
//!
//! | module | contents |
//! |---|---|
//! | `collation` | the functions that ignore case and accents |
//! | `plan` | bound expressions and operators |
//! | `executor` | what binding and planning need of the executor |
//! | `display` | expressions as text |
//! | `lower` | expressions in the form that the storage nodes evaluate |
//! | `stored` | expressions as a table's definition stores them |
//! | `partial_index` | whether a partial index has all the rows that meet some conditions |
//! | `key_ranges` | the keys between which a search reads |
//! | `key_search` | what a probe reads of an inverted index |

#![forbid(unsafe_code)]
#![allow(missing_docs, reason = "only the other SQL crates use these items")]

pub mod collation;
pub mod display;
pub mod executor;
pub mod key_ranges;
pub mod key_search;
pub mod lower;
pub mod partial_index;
mod plan;
pub mod stored;

pub use plan::*;
