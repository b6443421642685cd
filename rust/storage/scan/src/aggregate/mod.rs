//! Grouping and aggregate states. Results do not depend on the order in which rows or partial results are added.

pub(crate) mod decode;
pub(crate) mod float_sum;
pub(crate) mod group;
pub(crate) mod having;
pub(crate) mod number_index;
pub(crate) mod sketch;
pub(crate) mod state;
