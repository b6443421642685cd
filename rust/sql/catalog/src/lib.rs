//! The SQL catalog: the cluster's tables and errors as SQL sees them, and the objects that only SQL has.
//!
//! A module imports only from those listed before it.
//!
//! | module | contents |
//! |---|---|
//! | `error` | the SQLSTATE of each error of the cluster, and the errors that several statements share |
//! | `catalog` | tables and other objects, their names, who may use them, and values as the engine stores them |

#![forbid(unsafe_code)]
#![allow(missing_docs, reason = "only the other SQL crates use these items")]

mod catalog;
pub mod error;

pub use catalog::*;
