//! Table definitions in memory and their stored form. Nothing here reads a page.

pub(crate) mod cache;
pub(crate) mod cells;
pub(crate) mod constraints;
pub(crate) mod counter;
pub(crate) mod declarations;
pub(crate) mod defaults;
pub(crate) mod definition;
pub(crate) mod encoding;
pub(crate) mod enforcement;
pub(crate) mod evolve;
pub(crate) mod exclusion;
pub(crate) mod generated;
pub(crate) mod index;
pub(crate) mod inverted;
pub(crate) mod spelling;
pub(crate) mod statistics;
pub(crate) mod table;
pub(crate) mod table_list;
pub(crate) mod vector;
