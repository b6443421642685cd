//! The statements on functions, procedures and aggregates.

mod tree;

pub use tree::{ParameterMode, RoutineKind};
