//! Runs a plan: folds pages into partial results, merges them and spills them.

pub(crate) mod dense_fold;
pub(crate) mod finish;
pub(crate) mod fold;
pub(crate) mod job;
pub(crate) mod key_bounds;
pub(crate) mod order;
pub(crate) mod page_rows;
pub(crate) mod partial;
pub(crate) mod prefetch;
pub(crate) mod prepare_run;
pub(crate) mod spill;
pub(crate) mod wire;
pub(crate) mod zone_map;
