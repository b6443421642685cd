//! Joins.
//!
//! | module | contents |
//! |---|---|
//! | `probe` | the left side, and the rules of each kind of join |
//! | `nested_loop` | runs the right side for each left row |
//! | `table`, `hash` | keeps the right side in a hash table |
//! | `spilled` | a hash join whose right side does not fit in memory |

mod hash;
mod nested_loop;
mod probe;
mod spilled;
mod table;

pub(super) use hash::HashJoin;
pub(super) use nested_loop::NestedLoop;
