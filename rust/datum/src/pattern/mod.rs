//! `LIKE`, `SIMILAR TO` and regular expressions.

pub(crate) mod like;
pub(crate) mod regex;
mod translate;
