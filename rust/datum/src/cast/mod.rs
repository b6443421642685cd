//! Casts, modifiers and common types.

pub(crate) mod convert;
pub(crate) mod modifier;
pub(crate) mod rules;
