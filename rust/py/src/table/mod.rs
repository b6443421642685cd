//! Table and index handles, and the rows that Python passes to them.

pub(crate) mod arguments;
pub(crate) mod arrow_rows;
pub(crate) mod batches;
pub(crate) mod defaults;
pub(crate) mod definition;
pub(crate) mod encoders;
pub(crate) mod handle;
pub(crate) mod index;
pub(crate) mod input;
pub(crate) mod named;
pub(crate) mod preview;
pub(crate) mod spec;
