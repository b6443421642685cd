//! Fetches pages for the buffer pools: from the disk cache, or else from the storage nodes.

use std::sync::{Arc, Weak};

use aurora_engine::{DiskCache, Excerpt, ExcerptSource};
use aurora_os::error::Result;
use aurora_page::{Lsn, Page, PageId};
use aurora_proto::Volume;

use crate::link::NodeLink;
use crate::storage::cache_file::TempCacheFile;
use crate::volume::ClusterVolume;

/// Serves buffer pool misses.
pub struct Fetcher {
    /// The link to the nodes.
    pub link: Arc<NodeLink>,
    /// The local cache of pages that repeatedly miss the buffer pool.
    pub disk_cache: DiskCache<TempCacheFile>,
}

impl Fetcher {
    /// Reads a page as of `at`: from the disk cache if that version is current, or else from a storage node.
    pub fn page(&self, volume: &ClusterVolume, page: PageId, at: Lsn) -> Result<Page> {
        // Read the timeline first: a switch marks every page as changed before it takes effect.
        let (history, changed) = (volume.history(), volume.changes.newest(page));
        let older = match self.disk_cache.current(page, (at, changed), &history) {
            Ok(found) => return Ok(found),
            Err(older) => older,
        };
        let is_durable = at <= volume.vdl();
        let found = self.link.page(page, (at, &history), older)?;
        if is_durable {
            (self.disk_cache).offer(&found.page, (at, &history), found.is_worth_keeping);
        }
        Ok(found.page)
    }

    /// Returns the source from which an engine on `volume` reads excerpts of the leaves in the disk cache.
    pub fn excerpts(self: &Arc<Self>, volume: &Arc<ClusterVolume>) -> Arc<CachedExcerpts> {
        Arc::new(CachedExcerpts {
            fetcher: Arc::downgrade(self),
            volume: volume.clone(),
        })
    }
}

/// The excerpts in the disk cache. The reference is weak, because an open view keeps its engine after a close.
pub struct CachedExcerpts {
    fetcher: Weak<Fetcher>,
    volume: Arc<ClusterVolume>,
}

impl ExcerptSource for CachedExcerpts {
    fn excerpt(&self, leaf: PageId, at: Lsn, key: &[u8]) -> Option<Excerpt> {
        // Read the timeline first, as for a whole page.
        let (fetcher, history) = (self.fetcher.upgrade()?, self.volume.history());
        let changed = self.volume.changes.newest(leaf);
        (fetcher.disk_cache).excerpt((leaf, key), (at, changed), &history)
    }
}
