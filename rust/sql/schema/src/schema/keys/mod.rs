//! What the engine computes from a row: the parts of indexes, stored expressions and generated columns.

mod classes;
mod exclusion;
mod expressions;
mod generated;
mod named_types;
mod parts;
mod vectors;
mod virtual_columns;

pub(super) use expressions::{check_immutable, give_session};
pub(super) use expressions::{refresh_types, replace_types};
pub(super) use generated::generation_of;
pub(super) use named_types::parts_naming;
pub(super) use parts::{converted_key, needs_key, reference_key};
pub(super) use vectors::vector_options;
pub(super) use virtual_columns::{check_not_virtual, check_virtual_keys, is_virtual};
