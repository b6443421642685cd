//! The parsers of PostgreSQL's and MySQL's dialects, from text to a syntax tree.
//!
//! A module imports only from those listed before it.
//!
//! | module | contents |
//! |---|---|
//! | `error` | the errors that the parser shares with the later stages |
//! | `password` | what is stored of a password |
//! | `syntax` | the parser, its limits, and statements that control a session |
//! | `program` | the bodies of routines, and the parser of PL/pgSQL |

#![forbid(unsafe_code)]
#![allow(missing_docs, reason = "only the other SQL crates use these items")]

pub mod error;
pub mod password;
pub mod program;
mod syntax;

pub use syntax::*;

/// Runs one level of a recursion over a tree, on an additional stack if little of the current one is left.
#[inline]
pub fn recurse<T>(level: impl FnOnce() -> T) -> T {
    aurora_stack::with_room(256 << 10, 4 << 20, level)
}
