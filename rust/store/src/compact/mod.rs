//! Background work on layers: flush, compaction and garbage collection.

pub(crate) mod empty_groups;
pub(crate) mod flush;
pub(crate) mod gc;
pub(crate) mod history_size;
pub(crate) mod merge;
pub(crate) mod moved_groups;
mod repacked;
pub(crate) mod tail_trim;
