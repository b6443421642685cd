//! Runs the [`Program`](aurora_sql_syntax::program::Program) of a routine. It reaches the database only through a [`Backend`].
//!
//! An expression is computed in the cheapest of three ways:
//!
//! | expression | way |
//! |---|---|
//! | `i * 2 + 1` | on plain integers |
//! | `lower(r.name)` | by the executor, with the variables as its slots |
//! | `(SELECT max(id) FROM t)` | as a statement, with the variables as its parameters |
//!
//! | module | contents |
//! |---|---|
//! | `backend` | what a routine needs from a session |
//! | `arithmetic`, `simple` | the first two ways |
//! | `instance` | a program with the types of its variables, and what is kept between calls |
//! | `call_stack` | where each running routine is |
//! | `frame` | one call: its variables, its start and its end |
//! | `expressions` | computes expressions and runs statements |
//! | `assignment` | stores values in variables, and converts them |
//! | `results` | `RETURN` and its relatives |
//! | `errors` | `RAISE`, handlers and diagnostics |
//! | `statements`, `cursors` | the steps that run SQL |
//! | `flow` | blocks, conditions and loops |
//! | `mysql` | the steps that only MySQL's stored programs have |

mod arithmetic;
mod assignment;
mod backend;
mod call_stack;
mod cursors;
mod errors;
mod expressions;
mod flow;
mod frame;
mod instance;
mod mysql;
mod results;
mod simple;
mod statements;

pub(crate) use backend::{Answer, Backend, CursorUse, Embedded, MySqlBackend, Origin, Wanted};
pub(crate) use frame::run;
pub(crate) use instance::Instance;
