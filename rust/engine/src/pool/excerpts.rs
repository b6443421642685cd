//! Lets a lookup that misses a leaf read an *excerpt* of it instead: a small leaf with only the rows around its key.
//!
//! An excerpt costs a fraction of a fetch, and evicts nothing, because it is not cached.

use std::sync::Arc;

use aurora_page::{KeyBuf, Lsn, Page, PageId};

use super::{PageReads, Pool};

/// The rows of a leaf that lie between two keys.
pub struct Excerpt {
    /// A leaf of those rows, from [`aurora_page::LeafRef::excerpts`].
    pub page: Page,
    /// The inclusive lower bound. `None` if the excerpt begins where the leaf does.
    pub lower: Option<KeyBuf>,
    /// The exclusive upper bound. `None` if the excerpt ends where the leaf does.
    pub upper: Option<KeyBuf>,
}

/// Supplies excerpts. The driver implements it.
pub trait ExcerptSource: Send + Sync {
    /// Returns the excerpt in which `key` belongs, of the leaf as of `at`. It must not block. After `None`, the reader
    /// asks for the whole page.
    fn excerpt(&self, leaf: PageId, at: Lsn, key: &[u8]) -> Option<Excerpt>;
}

impl Pool {
    /// Registers the source of excerpts. Later calls are ignored, because a pool has one driver.
    pub fn set_excerpt_source(&self, source: Arc<dyn ExcerptSource>) {
        let _ = self.excerpts.set(source);
    }

    /// Returns an excerpt of a page that has just missed.
    pub fn excerpt(&self, leaf: PageId, at: Lsn, key: &[u8]) -> Option<Excerpt> {
        let excerpt = self.excerpts.get()?.excerpt(leaf, at, key);
        excerpt.inspect(|_| PageReads::note(false))
    }
}
