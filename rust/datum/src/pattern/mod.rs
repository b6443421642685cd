//! `LIKE`, `SIMILAR TO` and regular expressions.

mod backtrack;
mod complexity;
pub(crate) mod like;
pub(crate) mod regex;
pub(crate) mod search;
mod translate;
