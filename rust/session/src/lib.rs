//! Transactions, statements, retries and query planning on top of an open cluster.
//!
//! The engine offers restartable steps and the runtime serves what they wait for. This crate
//! drives both correctly, so that the Python binding and other front ends only convert values.
//!
//! | module | contents |
//! |---|---|
//! | `error` | the crate's error type |

mod error;

pub use error::{Error, Result};
