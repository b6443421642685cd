//! Background work on layers: flush, compaction and garbage collection.

pub(crate) mod empty_groups;
pub(crate) mod flush;
mod follow;
pub(crate) mod gc;
pub(crate) mod history_size;
mod images;
pub(crate) mod merge;
pub(crate) mod moved_groups;
mod repacked;
pub(crate) mod round;
pub(crate) mod shared;
pub(crate) mod tail_trim;
