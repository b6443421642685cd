//! Stores the pages that another copy has exported.

use std::sync::Arc;

use crate::error::StoreError;
use crate::layer::iter::{Images, Key, LayerRecords, Merge, Records, Source, key_of};
use crate::layer::{DeltaWriter, ImageEntry, ImageWriter, Layer};
use crate::node::NodeStore;
use crate::types::{Export, PageChain};

impl NodeStore {
    /// Durably imports another copy's export, and returns the bytes written. The blobs that it refers to must be stored
    /// first.
    ///
    /// Also adopts the source's GC horizon if that is higher. The export lacks older versions, so a read below that
    /// horizon would return the wrong version of a page.
    ///
    /// A copy that has fallen below the GC horizon gets all pages of its group, although it still has most of them. It
    /// stores only what its layers lack, because garbage collection would keep both of two equal versions.
    pub fn import(&self, export: &Export) -> Result<u64, StoreError> {
        self.adopt_floor(export.floor, export.floor_commit)?;
        let missing = self.missing_from_layers(&export.chains);
        let missing = missing.inspect_err(|e| self.record_corruption(e));
        // If a layer is unreadable or disagrees with the export, store everything.
        self.write_chains(missing.ok().flatten().as_ref().unwrap_or(&export.chains))
    }

    /// The chains without the images and records that the layers have already.
    ///
    /// `None` if a layer has other bytes for one of them, as after a part that the witness has disputed. A read prefers
    /// the layer with the newest records, so a layer with only the corrected ones would not replace them.
    fn missing_from_layers(
        &self,
        chains: &[PageChain],
    ) -> Result<Option<Vec<PageChain>>, StoreError> {
        let (Some(first), Some(last)) = (chains.first(), chains.last()) else {
            return Ok(Some(Vec::new()));
        };
        self.abort_merge_after_return();
        let (set, damaged) = (self.map.set(), self.damaged_layers());
        // A repair may discard the whole of a corrupt layer, so even its readable blocks do not count.
        let may_have = |layer: &&Arc<Layer>| {
            layer.footer.first_page <= last.page
                && layer.footer.last_page >= first.page
                && !damaged.contains(&layer.layer)
        };
        let mut own_records = Seeker::new(set.deltas.iter().filter(may_have).map(|layer| {
            LayerRecords::new(layer.clone(), first.page, Arc::default()).map(Records::Layer)
        }))?;
        let mut own_images = Seeker::new(
            (set.images.iter().filter(may_have))
                .map(|layer| Images::new(layer.clone(), first.page, Arc::default())),
        )?;
        let mut missing = Vec::new();
        for chain in chains {
            let (page, mut images, mut records) = (chain.page, Vec::new(), Vec::new());
            for image in &chain.images {
                match own_images.seek((page, image.lsn, image.origin))? {
                    None => images.push(image.clone()),
                    Some((layer, own)) if layer.image(own)? == image.sealed => {}
                    Some(_) => return Ok(None),
                }
            }
            for record in &chain.records {
                match own_records.seek(key_of(record))? {
                    None => records.push(record.clone()),
                    Some(own) if own == record => {}
                    Some(_) => return Ok(None),
                }
            }
            missing.push(PageChain {
                page,
                images,
                records,
            });
        }
        Ok(Some(missing))
    }

    fn write_chains(&self, chains: &[PageChain]) -> Result<u64, StoreError> {
        let mut layers = Vec::new();
        if chains.iter().any(|c| !c.images.is_empty()) {
            let mut writer = ImageWriter::create(&self.map.dir, self.map.number())?;
            for chain in chains {
                for image in &chain.images {
                    let (lsn, origin) = (image.lsn, image.origin);
                    writer.push(
                        &ImageEntry {
                            page: chain.page,
                            lsn,
                            origin,
                            offset: 0,
                            len: 0,
                        },
                        &image.sealed,
                    )?;
                }
            }
            layers.push(writer.finish(self.floor(), &[])?);
        }
        if chains.iter().any(|c| !c.records.is_empty()) {
            let mut writer = DeltaWriter::create(&self.map.dir, self.map.number())?;
            let records = chains.iter().flat_map(|c| &c.records);
            let commits = writer.push_all(records.map(Ok))?;
            let layer = writer.finish(commits.into_iter().map(Ok), self.floor(), &[])?;
            self.note_candidates(layer.meta()?);
            layers.push(layer);
        }
        let bytes = layers.iter().map(|l| l.bytes).sum();
        self.map.publish(layers, &[])?;
        Ok(bytes)
    }
}

/// Looks up ascending keys in the records or images of several layers, in one pass over them.
struct Seeker<S: Source> {
    items: Merge<S>,
    head: Option<S::Item>,
}

impl<S: Source> Seeker<S> {
    fn new(sources: impl Iterator<Item = Result<S, StoreError>>) -> Result<Seeker<S>, StoreError> {
        let mut items = Merge::new(sources.collect::<Result<_, _>>()?);
        let head = items.next()?;
        Ok(Seeker { items, head })
    }

    fn seek(&mut self, key: Key) -> Result<Option<&S::Item>, StoreError> {
        while self.head.as_ref().is_some_and(|item| S::key(item) < key) {
            self.head = self.items.next()?;
        }
        Ok(self.head.as_ref().filter(|item| S::key(item) == key))
    }
}
