//! Takes a statement from its text to its outcome, in the right transaction.
//!
//! A statement runs in one of three ways:
//!
//! - [`SqlDatabase::run`]: in a transaction of its own.
//! - [`SqlDatabase::run_in`]: in the caller's transaction, which a failed statement leaves as it was.
//! - [`Session::run`]: as on a connection to PostgreSQL, with `BEGIN`, `SET` and savepoints.
//!
//! | module | contents |
//! |---|---|
//! | `outcome` | command tags and rows |
//! | `request` | parameters, and what kind of statement a text is |
//! | `prepared` | a plan, and the check that it is still valid |
//! | `cache` | the plans of a database |
//! | `database` | runs single statements |
//! | `connection` | transaction blocks and settings |
//! | `login` | the role that a session acts as |

mod cache;
mod connection;
mod database;
mod login;
mod outcome;
mod prepared;
mod request;
mod retry;

pub use connection::{Session, TransactionStatus};
pub use database::SqlDatabase;
pub use outcome::Outcome;
pub use request::{Parameter, Request};
