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

mod arrow_column;
pub mod arrow_schema;
mod column_builder;
mod conditions;
pub mod decimal;
mod error;
pub mod expr;
mod filter;
mod float_sum;
mod fold;
mod fold_most;
mod from_arrow;
mod group;
mod having;
mod json;
mod kernels;
mod key_bounds;
mod long_tail;
mod number_index;
mod number_set;
mod on_row;
mod page_rows;
mod plan;
mod prefetch;
mod quantile;
mod run;
mod semi;
mod spill;
mod state;
mod to_arrow;
mod unpack;
mod vector;
mod view;
mod zones;

pub use crate::arrow_schema::{
    ArrowSchemaError, TIMESTAMP_ZONE, from_arrow_field, from_arrow_schema, to_arrow_field,
    to_arrow_schema, to_arrow_type,
};
pub use error::{ReadLong, ScanError};
pub use expr::{Aggregate, AggregateFunction, Interpolation, Share};
pub use fold::{Counters, Job, Partial, RowOrder, sort_rows};
pub use from_arrow::{BatchRows, EncodedRow, FromArrowError, each_row};
pub use page_rows::{PageReader, PageRows, PageRowsError};
pub use plan::{BoundPlan, Output, Plan};
pub use prefetch::prefetch_value;
pub use run::LeafRun;
pub use semi::{KeySet, KeySetBuilder, SemiJoin, join_key};
pub use spill::{decode_row, encode_row, sort_key};
pub use to_arrow::{AppendError, BatchBuilder, ReadOverflow, ToArrowError};
pub use view::{LeafView, PageView};
pub use zones::ZoneMap;
