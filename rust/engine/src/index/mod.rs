//! Secondary indexes: maintenance, reads and online builds. `schema::index` defines them.

pub(crate) mod buffered;
pub(crate) mod build;
pub(crate) mod cursor;
mod exclusion;
pub(crate) mod intersection;
pub(crate) mod inverted;
pub(crate) mod maintain;
pub(crate) mod search;
pub(crate) mod vector;
