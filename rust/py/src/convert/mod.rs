//! Conversion of values, rows, schemas and errors between Rust and Python.

pub(crate) mod arrow_stream;
pub(crate) mod errors;
pub(crate) mod from_py;
pub(crate) mod iterable;
pub(crate) mod pytypes;
pub(crate) mod row_shape;
pub(crate) mod scalars;
pub(crate) mod schema;
pub(crate) mod special_times;
pub(crate) mod to_py;
pub(crate) mod vectors;
