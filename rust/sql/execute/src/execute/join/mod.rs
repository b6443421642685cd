//! Joins.
//!
//! | module | contents |
//! |---|---|
//! | `probe` | the left side, and the rules of each kind of join |
//! | `nested_loop` | runs the right side for each left row |
//! | `kept_index` | a hash table of the right rows that a nested loop keeps |
//! | `table`, `columns` | the right side in a hash table, by row or by column |
//! | `left`, `hash` | the hash join, and its left rows that are read ahead |
//! | `spilled`, `pass` | a hash join whose right side does not fit in memory |
//! | `files` | batches to and from the partitions of such a join |

mod columns;
mod files;
mod hash;
mod kept_index;
mod left;
mod nested_loop;
mod pass;
mod probe;
mod spilled;
mod table;

pub(super) use hash::HashJoin;
pub(super) use nested_loop::NestedLoop;
