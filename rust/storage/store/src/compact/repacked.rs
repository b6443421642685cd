//! Compaction of repacked pages.
//!
//! A repack rewrites leaves into a column run in a blob, and logs a reference to the blob for each leaf. Like an image,
//! that reference makes the page's earlier images and records obsolete. A spilled commit (a large commit that writes
//! its new page versions to a blob) logs references with the same effect, so this module treats them as repacks too.

use std::sync::Arc;

use aurora_page::{Lsn, PageId};
use aurora_redo::History;

use crate::error::StoreError;
use crate::layer::Layer;
use crate::layer::map::LayerSet;
use crate::layer::memory::MemLayer;
use crate::node::NodeStore;
use crate::read::chain::Chain;

pub(super) fn has_repacks(layer: &Layer) -> bool {
    let meta = layer.meta();
    meta.is_ok_and(|meta| meta.blobs.iter().any(|blob| blob.replaces_pages()))
}

impl NodeStore {
    /// The LSN of the page's last repack in `(after, upto]`, if there is one.
    pub(super) fn repacked_at(
        &self,
        (memory, set): (&[Arc<MemLayer>], &LayerSet),
        page: PageId,
        (after, upto): (Lsn, Lsn),
        history: &History,
    ) -> Option<Lsn> {
        let mut records = Vec::new();
        for layer in memory {
            layer.records_of(page, after, upto, &mut records);
        }
        for layer in &set.deltas {
            // Ignore corrupt layers. Missing a repack only retains more data.
            if layer.overlaps(page, after, upto)
                && has_repacks(layer)
                && !self.damaged_layers().contains(&layer.layer)
            {
                let _ = layer.records_of(&self.map.cache, &[(page, after)], upto, &mut records);
            }
        }
        records
            .retain(|record| record.replaces_page() && history.contains(record.origin, record.lsn));
        records.iter().map(|record| record.lsn).max()
    }

    /// The LSN up to which no read at or above the GC horizon `floor` needs the page's records.
    pub(super) fn covered_in(
        &self,
        set: &LayerSet,
        page: PageId,
        floor: Lsn,
        history: &History,
    ) -> Result<Lsn, StoreError> {
        let is_valid = |origin, lsn| history.contains(origin, lsn);
        let image = set.image(&self.map.cache, page, floor, is_valid)?;
        let image_lsn = image.map_or(Lsn::NONE, |(_, image)| image.lsn);
        let repacked = self.repacked_at((&[], set), page, (image_lsn, floor), history);
        Ok(repacked.map_or(image_lsn, Lsn::prev))
    }

    /// Returns the total size of a page's records since its last repack, or `None` if it was not repacked in `(after,
    /// upto]`.
    pub(super) fn bytes_since_repack(
        &self,
        page: PageId,
        (after, upto): (Lsn, Lsn),
        history: &History,
    ) -> Result<Option<u64>, StoreError> {
        // Read memory before the layer set, so that a concurrent flush cannot hide records.
        let (memory, set) = (self.memory(), self.map.set());
        let Some(lsn) = self.repacked_at((&memory, &set), page, (after, upto), history) else {
            return Ok(None);
        };
        let mut chain = [Chain::since(page, lsn, lsn)];
        self.find_chains_in(&memory, &set, &mut chain, upto, history)?;
        Ok(Some(
            chain[0]
                .records
                .iter()
                .map(|record| record.op.len() as u64)
                .sum(),
        ))
    }
}
