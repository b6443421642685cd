//! Filters, projects and aggregates the rows of B-tree leaves for parallel query, and converts rows to and from Arrow.
//!
//! ```text
//!   Plan --bind(&Schema)--> BoundPlan --> Job
//!   Partial::new(job) --fold pages--> Partial --merge other partials--> Partial --finish--> rows
//! ```
//! Filters and outputs are [`expr`] expressions. Pages are scanned in their stored form: a condition runs on packed
//! integers without unpacking them, and once per entry on a dictionary. All sums are exact, and float sums are rounded
//! only at the end. The result is therefore the same for any page order and any number of partial results.
//!
//! [`to_arrow_schema`] and [`from_arrow_schema`] convert schemas, [`BatchBuilder`] exports rows as record batches, and
//! [`BatchRows`] imports them. The crate does no I/O: the caller supplies pages, rows and overflow values. Within the
//! project, it depends only on `aurora-page`.
//!
//! # Terms
//!
//! | Term | Meaning |
//! |---|---|
//! | plain leaf | a B-tree leaf in its updatable form |
//! | sealed leaf | a leaf in its read-only storage form, with packed or dictionary-encoded columns |
//! | patched leaf | a sealed leaf together with the few row changes made since |
//! | run | adjacent leaves that are scanned as one page |
//! | rank, slot | a row's index in key order; its physical index in a plain leaf |
//! | position | a slot in a plain leaf, otherwise a rank |
//! | mask | one byte per position, 1 if the row is selected |
//! | lane | one fixed-width integer of a packed column |
//! | zone | a column's minimum and maximum, as in a zone map (not an availability zone) |
//! | shape | a fingerprint of the columns of a page or schema |
//! | long value | a value that is stored in overflow pages |
//! | kind | the type of an expression; integers and decimals are the *exact* kinds |
//! | fold | to accumulate rows into a partial result |
//!
//! # Modules
//!
//! A module imports only from those listed before it.
//!
//! | Module | Role |
//! |---|---|
//! | `infinity` | infinite dates and timestamps |
//! | `stack` | recursion on small thread stacks |
//! | `decimal` | decimals as text and as unscaled integers |
//! | `collation` | keys that ignore case and accents |
//! | `json` | Validates JSON text, and finds its parts |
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
pub use error::{OverflowFetcher, ScanError};
pub use eval::long_results::set_memory_check;
pub use eval::row::long_value;
pub use eval::semi_join::{KeySet, KeySetBuilder, SemiJoin, join_key};
pub use execute::job::Job;
pub use execute::order::{RowOrder, sort_rows};
pub use execute::page_rows::{PageReader, PageRows, PageRowsError};
pub use execute::partial::{Counters, Partial};
pub use execute::spill::{decode_row, encode_row, sort_key};
pub use execute::wire::WirePartial;
pub use execute::zone_map::ZoneMap;
pub use expr::{Aggregate, AggregateFunction, Fraction, Interpolation};
pub use plan::{BoundPlan, Output, Plan};
pub use view::run::LeafRun;
pub use view::{LeafView, PageView};
