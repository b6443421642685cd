//! B+trees: rows in leaves, separators above them, and a root page that never moves.
//!
//! ```text
//!                     root (inner, level 2)
//!                    /          |          \
//!              inner (1)     inner (1)    inner (1)
//!              /   |   \
//!           leaf  leaf  leaf                          no sibling links: the separators on the way down say
//!                                                     where the next leaf begins
//! ```
//!
//! - Readers traverse a tree as of one read point. All pages that they see are versions at that LSN, so they need no
//!   latches and never see half a split.
//! - Writers change the latest versions, one MTR at a time, in a [`crate::storage::mtr::MtrBuilder`].
//! - A full leaf is split into halves by bytes. For ascending inserts, the old leaf stays full instead, or nearly
//!   full if they are not at the end of the tree.
//! - A leaf that is less than a quarter full is merged with a sibling under the same parent, if the result leaves a
//!   quarter free. An empty leaf is freed.
//! - A full root is copied into two new pages and becomes their parent. A root with one child takes over its content.

mod append;
mod descend;
mod insert;
mod merge;
mod root;
mod rows;
mod split;
mod upgrade;

pub(crate) use descend::{
    Fences, LEVELS_MAX, Pages, Path, child_below, descend, descend_at_or_above, descend_below,
    descend_choosing, descend_from, descend_recording_fences, descend_to, descend_to_prefix,
    leaf_ids, too_deep, tree_page,
};
pub(crate) use insert::Found;
pub(crate) use root::Root;
pub(crate) use rows::{corrupt_row, first_layout, format_op, is_empty_leaf};
pub use split::separator;
pub(crate) use upgrade::column_map;
