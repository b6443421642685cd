//! A node's small metadata files.

mod file;
pub(crate) mod identity;
pub(crate) mod layer_list;
pub(crate) mod rewrite;
pub(crate) mod state;
