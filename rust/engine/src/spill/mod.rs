//! Sorted records in temporary files, for the parts of a transaction that outgrow memory.
//!
//! A *record* is a key and a value, both bytes. A *run* is an immutable sequence of records in key order.
//!
//! | module | contents |
//! |---|---|
//! | `store` | the driver's interface for temporary files, and its implementation in memory |
//! | `block` | the unit of reading and writing |
//! | `space` | one file, with its size limit and its block cache |
//! | `filter` | the Bloom filter that avoids reads for absent keys |
//! | `run` | how a run is written and searched |
//! | `run_merge`, `cursor` | reading several runs in key order |
//! | `tiers` | keeping the number of runs small |
//! | `sorter` | an external sort |
//! | `queue` | a queue of unsorted items |

mod block;
mod cursor;
mod filter;
mod queue;
mod run;
pub(crate) mod run_merge;
mod sorter;
mod space;
pub(crate) mod store;
mod tiers;

pub(crate) use cursor::{KeyRange, RecordCursor, sort_prefix};
pub(crate) use queue::{SpillQueue, Spillable};
pub(crate) use run::{Run, RunWriter};
pub(crate) use sorter::Sorter;
pub(crate) use space::SpillSpace;
pub(crate) use store::{SpillBlock, SpillStore, damaged};
pub(crate) use tiers::{Merges, Tiers};
