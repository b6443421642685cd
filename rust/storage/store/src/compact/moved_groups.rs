//! Protection groups whose copies have moved to other nodes. Their data is garbage collected.
//!
//! Group membership is stored in the manifest, not on the node. The runtime reports it whenever a copy is added or
//! removed, and for all groups after opening the node, before background work starts.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use aurora_page::PageId;
use aurora_redo::PgId;

use crate::error::StoreError;
use crate::node::NodeStore;
use crate::node::jobs::Job;

impl NodeStore {
    /// Marks more protection groups as no longer having a copy on this node.
    pub fn leave(&self, groups: impl IntoIterator<Item = PgId>) {
        let mut moved_groups = self.moved_groups.write();
        let more = moved_groups.iter().copied().chain(groups);
        *moved_groups = Arc::new(more.collect());
    }

    /// Marks a protection group as having a copy on this node. Must be called before any of its data arrives.
    pub fn join(&self, group: PgId) {
        let mut moved_groups = self.moved_groups.write();
        if moved_groups.contains(&group) {
            let others = moved_groups.iter().copied().filter(|other| *other != group);
            *moved_groups = Arc::new(others.collect());
            self.has_returned_group.store(true, Ordering::SeqCst);
        }
    }

    /// Aborts the running merge if a group has come back since the last call. The merge may have dropped that group's
    /// data, although its inputs still have it. [`join`](Self::join) cannot do this, because it must not wait for a disk.
    pub(crate) fn abort_merge_after_return(&self) {
        if self.has_returned_group.load(Ordering::SeqCst) {
            let mut background = self.background.lock();
            self.has_returned_group.store(false, Ordering::SeqCst);
            if !matches!(background.job, Job::Images(_)) {
                background.job = Job::None;
            }
        }
    }

    pub(crate) fn moved_groups(&self) -> Arc<BTreeSet<PgId>> {
        self.moved_groups.read().clone()
    }

    /// Whether the group's copy has moved to another node.
    pub fn has_moved_away(&self, pg: PgId) -> bool {
        self.moved_groups.read().contains(&pg)
    }

    /// Whether the copy of the page's group has moved to another node.
    pub(crate) fn is_moved_away(&self, page: PageId) -> bool {
        let moved_groups = self.moved_groups.read();
        !moved_groups.is_empty() && moved_groups.contains(&self.group_of(page))
    }

    /// Rejects a read of a page whose group has moved away: without its records, the page would look as if it had never
    /// been written. Call this after taking the layer set: if the group has not moved by then, that set still has all
    /// of the group's data. Every read of a page passes here, so this also counts them.
    pub(crate) fn check_holds(&self, page: PageId) -> Result<(), StoreError> {
        self.reads.note();
        match self.is_moved_away(page) {
            true => Err(StoreError::MovedAway { page }),
            false => Ok(()),
        }
    }
}
