//! The parsers of PostgreSQL's and MySQL's dialects, from text to a syntax tree.
//!
//! A module imports only from those listed before it.
//!
//! | module | contents |
//! |---|---|
//! | `error` | the SQLSTATE of each error of the engine, and the errors that several statements share |
//! | `password` | what is stored of a password |
//! | `syntax` | the parser, its limits, and statements that control a session |
//! | `program` | the bodies of routines, and the parser of PL/pgSQL |

#![allow(missing_docs, reason = "only the other SQL crates use these items")]

pub mod error;
pub mod password;
pub mod program;
pub mod syntax;

/// Runs one level of a recursion over a tree, on an additional stack if little of the current one is left.
#[inline]
pub fn recurse<T>(level: impl FnOnce() -> T) -> T {
    aurora_stack::with_room(256 << 10, 4 << 20, level)
}
