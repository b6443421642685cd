//! Expressions as Python classes.

pub(crate) mod expression;
pub(crate) mod functions;
pub(crate) mod stored;
