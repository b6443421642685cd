//! Fetches pages for the buffer pools: from the disk cache, or else from the storage nodes.

use std::sync::{Arc, Weak};

use aurora_engine::{Excerpt, ExcerptSource};
use aurora_os::error::Result;
use aurora_page::{Lsn, Page, PageId};
use aurora_proto::Volume;

use crate::link::NodeLink;
use crate::storage::disk_cache::DiskCache;
use crate::volume::ClusterVolume;

/// Serves buffer pool misses.
pub struct Fetcher {
    /// The link to the nodes.
    pub link: Arc<NodeLink>,
    /// The local cache of pages that repeatedly miss the buffer pool.
    pub disk_cache: DiskCache,
}

impl Fetcher {
    /// Reads a page as of `at`: from the disk cache if that version is current, or else from a storage node.
    pub fn page(&self, volume: &ClusterVolume, page: PageId, at: Lsn) -> Result<Page> {
        let history = volume.history();
        let mut cached = self.disk_cache.get(page, at, &history);
        let is_current =
            |(_, valid_upto): &mut (Page, Lsn)| volume.changes.newest(page) <= *valid_upto;
        if let Some((found, _)) = cached.take_if(is_current) {
            self.disk_cache.cut_if_looked_up(&found);
            return Ok(found);
        }
        let is_durable = at <= volume.vdl();
        let found = self.link.page(page, (at, &history), cached)?;
        if is_durable && (found.is_worth_keeping || self.disk_cache.is_looked_up(page)) {
            self.disk_cache.put(&found.page, at, &history);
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
        // Read the timeline first: a switch marks every page as changed before it takes effect.
        let (fetcher, history) = (self.fetcher.upgrade()?, self.volume.history());
        history.origin_of(at)?;
        let changed = self.volume.changes.newest(leaf);
        (fetcher.disk_cache).excerpt((leaf, key), (at, changed), &history)
    }
}
