//! The system catalogs, with the settings and the state of connections that they show.
//!
//! A module imports only from those listed before it.
//!
//! | module | contents |
//! |---|---|
//! | `client` | notices, advisory locks and the activity of connections |
//! | `settings` | session variables |
//! | `system` | `pg_catalog` and `information_schema` |

#![forbid(unsafe_code)]
#![allow(missing_docs, reason = "only the other SQL crates use these items")]

pub mod client;
pub mod settings;
mod system;

pub use system::*;
