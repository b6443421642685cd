//! Computes the expressions that a table's definition stores, for the engine and for the Python API.

mod routine;
mod rules;
mod session_check;
mod text_types;

pub use routine::install_sql_calls;
pub use text_types::TextColumn;
