//! Scans and queries as Python classes.

pub(crate) mod answer;
pub(crate) mod blocks;
pub(crate) mod choice;
pub(crate) mod explain;
pub(crate) mod group_by;
pub(crate) mod join;
pub(crate) mod key_range;
pub(crate) mod plan;
pub(crate) mod result;
pub(crate) mod scan;
pub(crate) mod scan_batches;
pub(crate) mod split;
