//! The pages that one transaction or operation has pinned.

use std::sync::Arc;

use aurora_page::PageId;
use rustc_hash::FxHashSet;

use super::Pool;

/// A set of pinned pages, which stay cached until a retried step completes.
pub(crate) struct Pins {
    pool: Arc<Pool>,
    pages: FxHashSet<PageId>,
}

impl Pins {
    /// Creates an empty set.
    pub fn new(pool: Arc<Pool>) -> Pins {
        Pins {
            pool,
            pages: FxHashSet::default(),
        }
    }

    /// Rebinds the set to `pool`. If the transaction has moved to another instance, its old pins are released.
    pub fn of(&mut self, pool: &Arc<Pool>) -> &mut Pins {
        if !Arc::ptr_eq(&self.pool, pool) {
            self.release();
            self.pool = pool.clone();
        }
        self
    }

    /// Pins a page.
    pub fn add(&mut self, page: PageId) {
        if self.pages.insert(page) {
            self.pool.pin(page);
        }
    }

    /// The number of pinned pages.
    pub fn count(&self) -> usize {
        self.pages.len()
    }

    /// Unpins all pages if there are more than `most`.
    pub fn release_above(&mut self, most: usize) {
        if self.pages.len() > most {
            self.release();
        }
    }

    /// Unpins all pages.
    pub fn release(&mut self) {
        if self.pages.is_empty() {
            return;
        }
        self.pages.drain().for_each(|page| self.pool.unpin(page));
    }
}

impl Drop for Pins {
    fn drop(&mut self) {
        self.release();
    }
}
