//! Estimates how many bytes of a node's files are needed only for past page versions.

use std::sync::Arc;

use aurora_page::Lsn;
use aurora_redo::{History, Record};

use crate::compact::gc::Garbage;
use crate::error::StoreError;
use crate::layer::Layer;
use crate::layer::footer::BlockEntry;
use crate::layer::map::LayerSet;
use crate::node::NodeStore;
use crate::types::{LayerKind, Roots};

/// The approximate number of blocks sampled. At least one block of each layer is read.
const SAMPLES: u64 = 32;

impl NodeStore {
    /// Estimates how many bytes garbage collection could free if only the current state, at `vdl`, had to stay
    /// readable. Returns `None` if the search for blob references in a large layer is unfinished; the next call
    /// continues it.
    pub fn history_bytes(
        &self,
        history: Arc<History>,
        vdl: Lsn,
    ) -> Result<Option<u64>, StoreError> {
        let (histories, floor) = (vec![history], vdl);
        let (set, roots) = (
            self.covering(),
            Roots {
                histories,
                vdl,
                floor,
            },
        );
        let total: u64 = set.all().map(|layer| layer.bytes).sum();
        let (mut bytes, mut is_partial) = (0, false);
        for layer in set.all() {
            let meta = layer.meta()?;
            let samples = (layer.bytes * SAMPLES).div_ceil(total.max(1)).max(1) as usize;
            let (mut all, mut needed) = (0, 0);
            for block in meta
                .blocks
                .iter()
                .step_by(meta.blocks.len().div_ceil(samples).max(1))
            {
                let sizes = self.sizes_in(&set, layer, block, &roots)?;
                (all, needed) = (all + sizes.0, needed + sizes.1);
            }
            bytes += layer.bytes * (all - needed) / all.max(1);
            let mut blob_search = Garbage::default();
            bytes += self.dead_blobs(&set, layer, &roots, &mut blob_search)?;
            is_partial |= blob_search.is_partial;
        }
        Ok((!is_partial).then_some(bytes))
    }

    /// Returns the total bytes of a block's records or images, and how many of those bytes must be retained.
    fn sizes_in(
        &self,
        set: &LayerSet,
        layer: &Layer,
        block: &BlockEntry,
        roots: &Roots,
    ) -> Result<(u64, u64), StoreError> {
        let (mut all, mut needed) = (0, 0);
        if layer.kind() == LayerKind::Image {
            for image in layer.listing(block)? {
                all += u64::from(image.len);
                needed += u64::from(image.len) * u64::from(self.image_needed(set, &image, roots)?);
            }
            return Ok((all, needed));
        }
        let size = |records: &[Record]| {
            records
                .iter()
                .map(|record| record.op.len() as u64)
                .sum::<u64>()
        };
        let records: Vec<Record> = layer.records(block)?.collect::<Result<_, _>>()?;
        for of_page in records.chunk_by(|one, next| one.page == next.page) {
            let mut kept = of_page.to_vec();
            self.keep_needed(set, of_page[0].page, &mut kept, roots)?;
            (all, needed) = (all + size(of_page), needed + size(&kept));
        }
        Ok((all, needed))
    }
}
