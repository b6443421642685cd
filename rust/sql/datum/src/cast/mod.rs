//! Casts and common types.

pub(crate) mod convert;
pub(crate) mod rules;
