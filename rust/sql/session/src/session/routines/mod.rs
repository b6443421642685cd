//! Gives routines a session in which to run their statements.
//!
//! `CALL` and `DO` use the client's own session, and so can end its transaction. A function or a trigger is called in the
//! middle of a statement, while that session is busy. It gets an *inner session* on the same transaction:
//!
//! ```text
//! session ── statement ── executor ── runner ── inner session ── statement ── ...
//!    └──────── lends its cursors and temporary schema ──┘
//! ```
//!
//! | module | contents |
//! |---|---|
//! | `instances` | the parsed bodies that are kept |
//! | `inner` | inner sessions, and what they share with the outer one |
//! | `backend` | runs a routine's statements in a session |
//! | `repeated` | keeps the changes of a loop or a trigger ready to run again |
//! | `caller_view` | what a stable function reads |
//! | `loops` | reads the query of a `FOR` loop in parts |
//! | `detached` | the same for a check or an index, without a session |
//! | `definer` | the role that a routine runs as |
//! | `mysql` | what differs for MySQL's stored programs |
//! | `runner` | the calls from the executor |
//! | `procedures` | `CALL` and `DO` |

mod backend;
mod caller_view;
mod definer;
mod detached;
mod inner;
mod instances;
mod loops;
mod mysql;
mod procedures;
mod repeated;
mod runner;

pub(super) use backend::{check_embedded, not_volatile};
pub(super) use inner::{Inner, Shared};
pub(super) use instances::KeptInstances;
pub use runner::install_sql_calls;
pub(super) use runner::{register, runner_of};
