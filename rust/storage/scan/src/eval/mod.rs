//! Evaluates filters and expressions on the rows of a page.

pub(crate) mod arrow_kernels;
pub(crate) mod conditions;
pub(crate) mod filter;
pub(crate) mod json_filter;
pub(crate) mod long_results;
pub(crate) mod number_set;
pub(crate) mod row;
pub(crate) mod semi_join;
pub(crate) mod vector;
