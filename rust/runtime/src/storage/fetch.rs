//! Fetches pages for the buffer pools: from the disk cache, or else from the storage nodes.

use std::sync::Arc;

use aurora_page::{Lsn, Page, PageId};
use aurora_proto::Volume;

use crate::error::Result;
use crate::link::NodeLink;
use crate::storage::disk_cache::DiskCache;
use crate::volume::EmbeddedVolume;

/// Serves buffer pool misses.
pub(crate) struct Fetcher {
    pub(crate) link: Arc<NodeLink>,
    pub(crate) disk_cache: DiskCache,
}

impl Fetcher {
    /// Reads a page as of `at`: from the disk cache if that version is current, or else from a storage node.
    pub(crate) fn page(&self, volume: &EmbeddedVolume, page: PageId, at: Lsn) -> Result<Page> {
        let history = volume.history();
        let mut cached = self.disk_cache.get(page, at, &history);
        let is_current =
            |(_, valid_upto): &mut (Page, Lsn)| volume.changes.newest(page) <= *valid_upto;
        if let Some((found, _)) = cached.take_if(is_current) {
            return Ok(found);
        }
        let is_durable = at <= volume.vdl();
        let found = self.link.page(page, (at, &history), cached)?;
        if is_durable && found.is_worth_keeping {
            self.disk_cache.put(&found.page, at, &history);
        }
        Ok(found.page)
    }
}
