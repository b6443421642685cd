//! Statements that change data.
//!
//! | module | contents |
//! |---|---|
//! | `change` | UPDATE and DELETE, and assignments |
//! | `insert`, `conflict` | INSERT and ON CONFLICT |
//! | `merge` | MERGE |
//! | `parts` | assignments to subscripts |
//! | `published` | what a publication asks of the replica identity |
//! | `returning` | RETURNING, with the old and the new row |
//! | `view` | changes through a view |

pub(super) mod change;
pub(super) mod conflict;
pub(super) mod insert;
mod instead;
mod merge;
mod parts;
mod published;
mod returning;
pub(super) mod trigger_condition;
mod view;

pub(super) use parts::{Part, listed_parts};
pub(super) use view::ChangedView;
pub use view::{columns_of_tables, writable_columns};
