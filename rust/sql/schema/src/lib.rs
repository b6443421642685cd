//! The SQL statements that change the schema, and `COPY`.
//!
//! | module | contents |
//! |---|---|
//! | `schema` | statements that change the schema |

#![forbid(unsafe_code)]
#![allow(missing_docs, reason = "only the other SQL crates use these items")]

mod schema;

pub use schema::*;
