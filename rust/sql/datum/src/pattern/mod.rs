//! `LIKE`, `SIMILAR TO` and regular expressions.

mod backtrack;
mod complexity;
mod dissect;
pub(crate) mod icu;
pub(crate) mod like;
mod outline;
pub(crate) mod regex;
pub(crate) mod search;
mod translate;

pub use translate::ASCII_PATTERN;
