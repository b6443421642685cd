//! Conversion between tables and Arrow: schemas, import and export.

pub(crate) mod column_builder;
pub(crate) mod column_reader;
pub(crate) mod export;
pub(crate) mod import;
pub(crate) mod requested;
pub(crate) mod schema;
pub(crate) mod unpack;
pub(crate) mod wire;
