//! The SQL planner, from a bound plan to the plan that runs.
//!
//! | module | contents |
//! |---|---|
//! | `optimize` | chooses join order, join methods and indexes |

#![forbid(unsafe_code)]
#![allow(missing_docs, reason = "only the other SQL crates use these items")]

mod optimize;

pub use optimize::*;
