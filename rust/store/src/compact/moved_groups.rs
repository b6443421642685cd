//! Protection groups whose copies have moved to other nodes. Their data is garbage collected.
//!
//! Who is a member of which group is in the volume's manifest. The shell says it: when a copy comes or goes, and for all groups after an
//! opening, before the background begins.

use std::collections::BTreeSet;
use std::sync::Arc;

use aurora_page::PageId;
use aurora_redo::PgId;

use crate::error::StoreError;
use crate::node::NodeStore;

impl NodeStore {
    /// These groups have no copy here any more, besides those that were left before.
    pub fn leave(&self, groups: impl IntoIterator<Item = PgId>) {
        let mut left = self.left.write();
        let more = left.iter().copied().chain(groups);
        *left = Arc::new(more.collect());
    }

    /// A group gets a copy here, again or for the first time: before anything of it comes.
    pub fn join(&self, group: PgId) {
        let mut left = self.left.write();
        if left.contains(&group) {
            let others = left.iter().copied().filter(|other| *other != group);
            *left = Arc::new(others.collect());
        }
    }

    pub(crate) fn left(&self) -> Arc<BTreeSet<PgId>> {
        self.left.read().clone()
    }

    /// Whether a group is one of those.
    pub fn has_left(&self, pg: PgId) -> bool {
        self.left.read().contains(&pg)
    }

    /// Whether a page is of such a group.
    pub(crate) fn is_left(&self, page: PageId) -> bool {
        let left = self.left.read();
        !left.is_empty() && left.contains(&self.group_of(page))
    }

    /// Refuses a page of such a group: without its records it would pass for one that was never written. To be asked when the layers that
    /// are to be read are taken: those of before have everything.
    pub(crate) fn check_member(&self, page: PageId) -> Result<(), StoreError> {
        match self.is_left(page) {
            true => Err(StoreError::Left { page }),
            false => Ok(()),
        }
    }
}
