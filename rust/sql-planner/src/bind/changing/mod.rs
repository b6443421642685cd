//! The further forms of data changes.
//!
//! | module | contents |
//! |---|---|
//! | `merge` | MERGE |
//! | `parts` | assignments to subscripts |
//! | `view` | changes through a view |

mod merge;
mod parts;
mod view;

pub(super) use parts::{Part, listed_parts};
pub(super) use view::ChangedView;
pub use view::writable_columns;
