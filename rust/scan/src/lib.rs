//! The parallel-query kernel, and rows of pages as Arrow and back.
//!
//! ```text
//!   Plan (filter, then rows or groups) --bind(&Schema)--> BoundPlan --> Job
//!   Partial::new(job), fold_sealed | fold_patched | fold_leaf | fold_row ..., merge with those of other parts, finish --> rows
//! ```
//! [`expr`] is what rows are filtered by and computed from. Pages are folded as they lie: conditions on packed columns without
//! unpacking, on dictionaries once per entry; sums of integers and decimals exact, of floats too, rounded once; so one answer
//! comes back for any order of pages and any number of parts.
//!
//! For Arrow there are schemas both ways ([`to_arrow_schema`], [`from_arrow_schema`]), record batches out of
//! leaves and rows ([`BatchBuilder`]), keys and encoded rows out of record batches ([`BatchRows`]). Nothing here does
//! I/O: pages, rows and the values of overflow chains are handed in. Needs only `aurora-page`.
//!
//! A module imports only from those listed before it.
//!
//! | Module | Role |
//! |---|---|
//! | `infinity` | infinite dates and timestamps |
//! | `stack` | recursion on small thread stacks |
//! | `decimal` | decimals as text and as unscaled integers |
//! | `collation` | keys that ignore case and accents |
//! | `json` | JSON validation |
//! | `cpu` | vectorized loops and prefetch hints |
//! | `arrow` | schemas, rows and pages to and from Arrow |
//! | `expr` | expressions: binding, encoding and evaluation on one row |
//! | `error` | scan errors |
//! | `view` | a page, or a run of leaves, as columns |
//! | `eval` | filters, semi-joins and vectorized expressions on a page |
//! | `plan` | what a scan computes, bound to a schema |
//! | `aggregate` | groups and aggregate states |
//! | `execute` | jobs and partial results: fold, merge, spill, send, finish |

mod aggregate;
mod arrow;
pub mod collation;
mod cpu;
pub mod decimal;
mod error;
mod eval;
mod execute;
pub mod expr;
pub mod infinity;
mod json;
mod plan;
mod stack;
mod view;

pub use arrow::export::{AppendError, BatchBuilder, ReadOverflow, ToArrowError};
pub use arrow::import::{BatchRows, EncodedRow, FromArrowError, VALUE_BYTES_MAX, each_row};
pub use arrow::requested::RequestedSchema;
pub use arrow::schema::{ArrowSchemaError, from_arrow_field, from_arrow_schema, to_arrow_schema};
pub use arrow::wire::WireBatch;
pub use cpu::prefetch::prefetch_value;
pub use error::{ReadLong, ScanError};
pub use eval::long_results::check_room_with;
pub use eval::row::long_value;
pub use eval::semi_join::{KeySet, KeySetBuilder, SemiJoin, join_key};
pub use execute::fold::{Counters, Job, Partial, RowOrder, sort_rows};
pub use execute::page_rows::{PageReader, PageRows, PageRowsError};
pub use execute::spill::{decode_row, encode_row, sort_key};
pub use execute::wire::WirePartial;
pub use execute::zone_map::ZoneMap;
pub use expr::{Aggregate, AggregateFunction, Interpolation, Share};
pub use plan::{BoundPlan, Output, Plan};
pub use view::run::LeafRun;
pub use view::{LeafView, PageView};
