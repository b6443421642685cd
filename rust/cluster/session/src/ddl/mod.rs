//! Schema changes and table statistics, as methods of [`Database`](crate::database::Database).
//!
//! Each call commits by itself, outside of any transaction, and returns once it is durable.

pub(crate) mod alter;
pub(crate) mod appender;
pub(crate) mod build;
pub(crate) mod calls;
pub(crate) mod editor;
pub(crate) mod fill;
pub(crate) mod mirror;
pub(crate) mod numbers;
pub(crate) mod replace;
pub(crate) mod statistics;
pub(crate) mod table_builder;
mod validate;
