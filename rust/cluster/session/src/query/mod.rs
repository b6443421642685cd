//! Plans and runs queries over one table, and reads ranges of rows.
//!
//! A [`scan::Scan`] is built step by step into a `plan`. `choice` decides whether the storage nodes
//! or this instance run it. Groups and sorted rows are computed by `collect`; other results are
//! streamed by `stream`. Both are read through an [`answer::Answer`].
//!
//! `cursor` reads stored rows one at a time, without a plan.

pub(crate) mod answer;
mod blocks;
mod choice;
mod collect;
pub(crate) mod cursor;
mod explain;
pub(crate) mod join;
pub(crate) mod key_range;
pub(crate) mod plan;
mod preview;
pub(crate) mod scan;
mod split;
mod stream;
