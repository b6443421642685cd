//! The syntax of keys and collations that the parser lacks.

mod classes;
mod collations;
mod columns;
mod conflict;
pub mod text_search;

pub(super) use classes::respell_class_parameters;
pub use collations::{CollationSource, names_collation, with_collations};
pub use conflict::conflict_elements;
pub(super) use conflict::respell_conflict_targets;
