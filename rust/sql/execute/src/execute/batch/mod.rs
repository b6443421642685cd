//! The batch pipeline: filters, expressions and joins that work on a few thousand rows at a time, column by column.
//!
//! An aggregate, a sort or the build side of a join asks its input for *morsels* in place of rows. A morsel starts as a
//! record batch of a scan. Each operator on the way up only adds its *stage* to it, and any thread can then run them all:
//!
//! ```text
//!                     ┌─ morsel: filter, probe, probe, project ─> batches ─┐
//! scan ── batches ──> ├─ morsel: filter, probe, probe, project ─> batches ─┼──> the reader, in the order of the morsels
//!                     └─ morsel: filter, probe, probe, project ─> batches ─┘
//! ```
//!
//! The reader gets the rows in the order that the row operators give them. So the sums of floats and the ties of a sort
//! depend neither on the path nor on the number of threads.
//!
//! | module | contents |
//! |---|---|
//! | `column`, `vector` | the values of a column, a choice of its rows, and a batch of such choices |
//! | `collected` | all rows of an input, by column |
//! | `import` | columns from Arrow arrays |
//! | `arithmetic`, `compare`, `by_operands`, `by_rows`, `evaluate` | the values of expressions |
//! | `hash`, `key_table` | the hashes of keys, and a table that numbers them |
//! | `local_groups` | the equal keys within one batch |
//! | `join_index`, `probe` | the right rows of a join, and the search in them |
//! | `morsel` | rows with the stages that they still have to pass |
//! | `supply` | which operators give morsels, and the conversions to and from rows |
//! | `drain`, `steps` | runs morsels on all cores, to their end or some at a time |

mod arithmetic;
mod by_operands;
mod by_rows;
mod collected;
mod column;
mod compare;
mod drain;
mod evaluate;
mod hash;
mod import;
mod join_index;
mod key_table;
mod local_groups;
mod morsel;
mod probe;
mod steps;
mod supply;
mod vector;

pub(super) use by_rows::{Memo, needs_statement, part_needs_statement};
pub(super) use collected::{Collected, KeyedLayout, ROWS_MAX};
pub(super) use column::{Column, Data, Kind};
pub(super) use compare::{compare_within, keep_equal};
pub(super) use drain::{Input, drain, drain_while};
pub(super) use evaluate::{Merged, evaluate, is_small, select, spread};
pub(super) use hash::{ABSENT, hash_rows};
pub(super) use import::{Imported, import_column};
pub(super) use join_index::{INDEX_BYTES_PER_ROW, JoinIndex, distinct_integers};
pub(super) use key_table::KeyTable;
pub(super) use local_groups::LocalGroups;
pub(super) use morsel::{Morsel, Output, Source, Stage};
pub(super) use probe::ColumnTable;
pub(super) use steps::{Remaining, Step, Steps};
pub(super) use supply::{BatchRows, Packer, Supply, is_worth_packing};
pub(super) use vector::{Batch, Vector, rows_where};
