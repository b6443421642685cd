//! The numbers on which the optimizer's choices rest.
//!
//! | module | contents |
//! |---|---|
//! | `statistics`, `sample`, `frequencies` | the samples of tables, and what they say about each column |
//! | `columns` | the distinct values of columns, groups and the keys of joins |
//! | `estimate` | row counts, and the share of rows that meet a condition |

pub(super) mod columns;
pub(super) mod estimate;
pub(super) mod frequencies;
pub(super) mod sample;
pub(super) mod statistics;
