//! Distinguishes full copies, which store pages, from log-only copies (tails).

use std::sync::Arc;

use crate::node::Node;
use crate::storage::Storage;

impl Storage {
    /// The nodes that can be read and keep pages.
    pub fn full(&self) -> Vec<Arc<Node>> {
        let mut full = self.live_nodes();
        full.retain(|node| !self.volume.is_tail(node.id()));
        full
    }

    /// Whether the volume has log-only copies.
    pub fn has_tails(&self) -> bool {
        !self.volume.tails().is_empty()
    }

    /// Lets any log-only copies drop, or skip, what all full copies have. The caller holds the maintenance lock.
    pub fn trim_tails(&self, is_loading: impl Fn() -> bool) {
        if self.has_tails() {
            self.note_failure(self.link.trim_tails(&self.meta, &is_loading));
        }
    }

    /// Requests a flush after a bulk load, because log-only copies keep the load's blobs until the records that refer
    /// to those blobs are in layer files.
    pub fn loaded(&self) {
        if self.has_tails() {
            self.flush_soon();
            self.background.wake();
        }
    }
}
