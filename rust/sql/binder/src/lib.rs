//! The SQL binder, from a syntax tree to a plan.
//!
//! | module | contents |
//! |---|---|
//! | `bind` | resolves names and types |

#![forbid(unsafe_code)]
#![allow(missing_docs, reason = "only the other SQL crates use these items")]

mod bind;

pub use bind::*;
