//! Scrubbing: rereads all stored data in the background and repairs corruption from another copy.

use std::collections::BTreeSet;
use std::iter::from_fn;
use std::path::Path;
use std::sync::Arc;

use aurora_page::{PageId, mark};
use aurora_redo::BlobId;

use crate::blob;
use crate::blob::CheckProgress;
use crate::error::{StoreError, is_host_error};
use crate::layer::entry::RecordReader;
use crate::layer::footer::BlockEntry;
use crate::layer::iter::{Images, LayerRecords, Merge, Records};
use crate::layer::{DeltaWriter, ImageWriter, Layer, Meta};
use crate::node::NodeStore;
use crate::node::jobs::ScrubCursor;
use crate::types::{Damage, Export, LayerKind, ScrubReport};

impl NodeStore {
    /// Verifies about `budget` bytes of layers and blobs, resuming where the last call stopped. At the end of a full
    /// pass, also verifies the node's metadata files and rewrites corrupt ones.
    pub fn scrub(&self, budget: u64) -> Result<ScrubReport, StoreError> {
        let mut cursor = self.scrubbed.lock();
        let mut report = ScrubReport::default();
        let damage_count_before = self.damaged.lock().len();
        let set = self.map.set();
        let mut layers: Vec<_> = set
            .all()
            .filter(|l| l.layer >= cursor.layer)
            .cloned()
            .collect();
        layers.sort_by_key(|l| l.layer);
        for layer in layers {
            if layer.layer != cursor.layer {
                *cursor = ScrubCursor {
                    layer: layer.layer,
                    ..*cursor
                };
                cursor.block = 0;
            }
            if self.scrub_layer(&layer, &mut cursor.block, budget, &mut report) {
                (cursor.layer, cursor.block) = (layer.layer + 1, 0);
            }
            if report.bytes >= budget {
                report.found = self
                    .damaged
                    .lock()
                    .iter()
                    .skip(damage_count_before)
                    .cloned()
                    .collect();
                return Ok(report);
            }
        }
        report.found = self
            .damaged
            .lock()
            .iter()
            .skip(damage_count_before)
            .cloned()
            .collect();
        self.scrub_blobs(&mut cursor, budget, &mut report)?;
        if report.finished {
            self.repair_metadata_files()?;
            *cursor = ScrubCursor::default();
        }
        Ok(report)
    }

    /// Checks at least one block, however small the budget is. Returns whether the layer is finished.
    fn scrub_layer(
        &self,
        layer: &Layer,
        block: &mut usize,
        budget: u64,
        report: &mut ScrubReport,
    ) -> bool {
        let meta = layer.meta().and_then(|meta| {
            // Reread the footers and the index, because the cached ones would hide corruption on disk.
            if *block == 0 {
                report.bytes += u64::from(layer.footer.meta_len);
                layer.check_footers()?;
                layer.block(layer.footer.meta_offset, layer.footer.meta_len)?;
            }
            Ok(meta)
        });
        // A layer's blocks cannot be found without an intact index.
        let Some(meta) = self.record_read(layer, 0, meta) else {
            return true;
        };
        loop {
            if let Some(entry) = meta.blocks.get(*block) {
                report.bytes += u64::from(entry.len);
                self.scrub_block(layer, entry, report);
            } else if let Some(commits) = meta.commits.get(*block - meta.blocks.len()) {
                report.bytes += u64::from(commits.len);
                self.record_read(layer, commits.offset, layer.commits(commits));
            } else {
                return true;
            }
            *block += 1;
            if report.bytes >= budget {
                return false;
            }
        }
    }

    fn scrub_block(&self, layer: &Layer, entry: &BlockEntry, report: &mut ScrubReport) {
        let checked = match layer.kind() {
            LayerKind::Delta => layer.block(entry.offset, entry.len).and_then(|block| {
                let checked = RecordReader::new(block).check();
                checked.map_err(|error| layer.unreadable(entry.offset, &error))
            }),
            LayerKind::Image => layer.listing(entry).map(|images| {
                for image in images {
                    report.bytes += u64::from(image.len);
                    self.record_read(layer, image.offset, layer.image(&image));
                }
            }),
        };
        self.record_read(layer, entry.offset, checked);
    }

    /// Records the outcome of the scrub's read at `offset`. A device error may be transient, so it counts as corruption
    /// only if the previous pass had one there too.
    fn record_read<T>(&self, layer: &Layer, offset: u64, read: Result<T, StoreError>) -> Option<T> {
        match &read {
            Ok(_) => _ = layer.failed_reads.lock().remove(&offset),
            Err(error) if error.is_device_error() => {
                let is_first = layer.failed_reads.lock().insert(offset);
                if !is_first {
                    self.record_corruption(&StoreError::corrupt(&layer.path, offset, error));
                }
            }
            Err(error) => self.record_corruption(error),
        }
        read.ok()
    }

    fn scrub_blobs(
        &self,
        cursor: &mut ScrubCursor,
        budget: u64,
        report: &mut ScrubReport,
    ) -> Result<(), StoreError> {
        let done = cursor.blob;
        for blob in self
            .blobs
            .list()?
            .into_iter()
            .filter(|b| done.is_none_or(|done| *b > done))
        {
            if report.bytes >= budget {
                return Ok(());
            }
            let begun = cursor.begun.take().filter(|(begun, _)| *begun == blob);
            let mut checked = begun.map_or_else(CheckProgress::default, |(_, checked)| checked);
            let left = budget - report.bytes;
            match self.blobs.check_some(blob, &mut checked, left) {
                Ok((bytes, is_finished)) => {
                    report.bytes += bytes;
                    if !is_finished {
                        cursor.begun = Some((blob, checked));
                        return Ok(());
                    }
                }
                // These errors say nothing about the blob. The next pass retries.
                Err(StoreError::Full { .. } | StoreError::NotRestoredYet { .. }) => {}
                Err(StoreError::Io { source, .. }) if is_host_error(&source) => {}
                Err(_) => {
                    mark!("a scrub finds a corrupt blob", self.identity().node);
                    report.blobs.push(blob);
                }
            }
            cursor.blob = Some(blob);
        }
        report.finished = true;
        Ok(())
    }

    /// The unrepaired corruption that reads, scrubs and compactions have found.
    pub fn damage(&self) -> Vec<Damage> {
        self.damaged.lock().clone()
    }

    /// The numbers of the layers with unrepaired corruption.
    pub(crate) fn damaged_layers(&self) -> BTreeSet<u64> {
        self.damaged.lock().iter().map(|d| d.layer).collect()
    }

    /// If the error reports corruption in a layer or blob, records its location for repair.
    pub(crate) fn record_corruption(&self, error: &StoreError) {
        let StoreError::Corrupt { path, offset, .. } = error else {
            return;
        };
        let name = path.file_name().and_then(|name| name.to_str());
        self.damaged_blobs.lock().extend(name.and_then(blob::id_of));
        let Some(damage) = self.locate(path, *offset) else {
            return;
        };
        let mut damaged = self.damaged.lock();
        if !damaged.contains(&damage) {
            damaged.push(damage);
        }
    }

    /// The blobs that reads have found corrupt since the last call.
    pub fn take_damaged_blobs(&self) -> BTreeSet<BlobId> {
        std::mem::take(&mut self.damaged_blobs.lock())
    }

    /// Determines which pages are affected by corruption at `offset` of a layer file.
    fn locate(&self, path: &Path, offset: u64) -> Option<Damage> {
        let set = self.map.set();
        let layer = set.all().find(|l| l.path == path)?;
        if offset == 0 {
            return Some(layer.damage(None));
        }
        let Ok(meta) = layer.meta() else {
            return Some(layer.damage(None));
        };
        if let Some(block) = meta.blocks.iter().find(|b| b.offset == offset) {
            return Some(layer.damage(Some(block)));
        }
        if meta.commits.iter().any(|c| c.offset == offset) {
            // Commit times can be rebuilt from the records, so the range of pages to fetch is empty.
            let nothing = BlockEntry {
                first_page: 1,
                last_page: 0,
                first_lsn: 0,
                last_lsn: 0,
                offset,
                len: 0,
            };
            return Some(layer.damage(Some(&nothing)));
        }
        let page = page_of_image(layer, meta, offset);
        Some(page.map_or_else(
            || layer.damage(None),
            |page| Damage {
                offset,
                pages: page..=page,
                ..layer.damage(None)
            },
        ))
    }

    /// Repairs corruption with data from another copy. `exports` must be a complete [`export`](Self::export) of
    /// `damage.pages`. The layer is rewritten without the corrupt block, or discarded if it is entirely unreadable.
    pub fn repair(&self, damage: &Damage, exports: &[Export]) -> Result<(), StoreError> {
        exports
            .iter()
            .try_for_each(|export| self.import(export).map(|_| ()))?;
        // Abort the background job, which may be using the layer.
        let mut background = self.background.lock();
        background.job = crate::node::jobs::Job::None;
        let set = self.map.set();
        let layer = set.all().find(|l| l.layer == damage.layer).cloned();
        match layer {
            Some(layer) if damage.offset != 0 => {
                let skip = background.replaced.entry(damage.layer).or_default();
                skip.insert(damage.offset);
                let skip = Arc::new(skip.clone());
                let rewritten = match self
                    .rewrite(&layer, skip)
                    .inspect_err(|e| self.record_corruption(e))
                {
                    // Another block is corrupt too. The layer is rewritten when that block has been repaired.
                    Err(error)
                        if (matches!(error, StoreError::Corrupt { .. })
                            || error.is_device_error())
                            && self.has_other_damage(damage) =>
                    {
                        return Ok(());
                    }
                    rewritten => rewritten?,
                };
                self.map
                    .publish(rewritten.into_iter().collect(), &[damage.layer])?;
            }
            // Discard the whole layer. Do so even if it is no longer in the layer set, because an earlier attempt may
            // have failed before deleting the file.
            _ => self.map.publish(Vec::new(), &[damage.layer])?,
        }
        background.replaced.remove(&damage.layer);
        self.damaged.lock().retain(|d| d.layer != damage.layer);
        Ok(())
    }

    /// Whether the layer has other corruption besides `damage`. If so, removes `damage` from the list.
    fn has_other_damage(&self, damage: &Damage) -> bool {
        let mut damaged = self.damaged.lock();
        let other = |d: &Damage| d.layer == damage.layer && d != damage;
        let others = damaged.iter().any(other);
        if others {
            damaged.retain(|d| d != damage);
        }
        others
    }

    /// Rewrites a layer without the blocks at the offsets in `skip`. Rebuilds the commit blocks from the records.
    fn rewrite(
        &self,
        layer: &Arc<Layer>,
        skip: Arc<BTreeSet<u64>>,
    ) -> Result<Option<Layer>, StoreError> {
        if layer.kind() == LayerKind::Image {
            let mut images = Merge::new(vec![Images::new(layer.clone(), PageId(0), skip)?]);
            let mut writer = ImageWriter::create(&self.map.dir, self.map.number())?;
            while let Some((layer, image)) = images.next()? {
                writer.push(&image, &layer.image(&image)?)?;
            }
            let written =
                (!writer.is_empty()).then(|| writer.finish(layer.footer.floor, &[layer.layer]));
            return written.transpose();
        }
        let source = LayerRecords::new(layer.clone(), PageId(0), skip)?;
        let mut records = Merge::new(vec![Records::Layer(source)]);
        let mut writer = DeltaWriter::create(&self.map.dir, self.map.number())?;
        let commits = writer.push_all(from_fn(|| records.next().transpose()))?;
        let commits = commits.into_iter().map(Ok);
        let (floor, replaced) = (layer.footer.floor, [layer.layer]);
        let written = (!writer.is_empty()).then(|| writer.finish(commits, floor, &replaced));
        written.transpose()
    }
}

fn page_of_image(layer: &Layer, meta: &Meta, offset: u64) -> Option<PageId> {
    let listings = meta.blocks.iter().filter_map(|b| layer.listing(b).ok());
    listings
        .flatten()
        .find(|image| image.offset == offset)
        .map(|image| image.page)
}
