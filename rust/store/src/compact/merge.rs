//! Compaction: merges layers, and writes images of pages that have long record chains.
//!
//! Two rules bound write amplification:
//!
//! - *Size-tiered merging*: `fan_in` layers of similar size are merged into one, so a record is rewritten once per
//!   tier. With flushes of 2 MiB and a fan-in of 8, the tiers are 2, 16 and 128 MiB.
//! - *Images only when they pay off*: a page gets a new image when the records since its last image reach
//!   `image_percent` of that image's size. At 50 percent, an image of 8 KiB is replaced by a new one after 4 KiB of
//!   records. Images then take at most twice the bytes of the records, and a read applies about 4 KiB of records at
//!   most. A freed page gets an image at once, because that image is tiny and makes all earlier data obsolete.
//!
//! A job resumes where the last call stopped, so a call stays within its budget however large a layer is. A crash loses
//! only the job's progress, because the output has a temporary name until it is complete.

use std::collections::BTreeSet;
use std::sync::Arc;

use aurora_page::{Lsn, PageId};
use aurora_redo::{History, Op, Record};

use crate::error::StoreError;
use crate::layer::iter::{Images, LayerRecords, Merge, Records, merged_commits};
use crate::layer::map::LayerSet;
use crate::layer::shared_images::{BuiltImage, SharedImages};
use crate::layer::{DeltaWriter, ImageEntry, ImageWriter, Layer, Meta};
use crate::node::NodeStore;
use crate::node::jobs::{ImageJob, Job, MergeImagesJob, MergeJob};
use crate::read::chain::Chain;
use crate::types::{LayerKind, Roots};

/// An image layer is closed at this size.
const IMAGE_LAYER_BYTES: u64 = 64 << 20;
/// The fan-in for image layers is this multiple of the fan-in for delta layers.
const IMAGE_FAN_IN_FACTOR: usize = 2;
/// The budget charged for searching all layers for one page.
pub(super) const SEARCH_BYTES: u64 = 1024;

impl NodeStore {
    /// Writes images and merges layers until about `budget` bytes are read and written, or no work is left. Returns the
    /// bytes used.
    ///
    /// Images are built on the current timeline, at or below the VDL. Merges drop obsolete data below the GC horizon,
    /// but only as far as [`collect`](Self::collect) has persisted that horizon.
    pub fn compact(&self, budget: u64, roots: &Roots) -> Result<u64, StoreError> {
        self.compact_sharing(budget, &SharedImages::new(roots))
    }

    /// Like [`compact`](Self::compact), but reuses images that other nodes have built for the same roots.
    pub fn compact_sharing(
        &self,
        budget: u64,
        images: &SharedImages<'_>,
    ) -> Result<u64, StoreError> {
        let roots = images.roots;
        let mut background = self.background.lock();
        if roots.histories.is_empty() {
            return Ok(0);
        }
        if !std::mem::replace(&mut background.has_scanned_for_images, true) {
            self.find_candidates()?;
        }
        let job = &mut background.job;
        let mut used = 0;
        while used < budget {
            if matches!(job, Job::None) && !self.begin(job, roots)? {
                break;
            }
            used += self.step(job, budget - used, images)?;
        }
        Ok(used)
    }

    /// Aborts the current job and removes its temporary files. The next process or store that opens the directory may
    /// use the same file names.
    pub fn abort_background_job(&self) {
        self.background.lock().job = Job::None;
    }

    /// Chooses the next compaction job and stores it in `job`. Returns false if there is no work.
    fn begin(&self, job: &mut Job, roots: &Roots) -> Result<bool, StoreError> {
        if !self.candidates.lock().is_empty() {
            *job = Job::Images(Box::new(ImageJob {
                writer: None,
                last: None,
            }));
            return Ok(true);
        }
        let set = self.map.set();
        if let Some(inputs) = self.full_tier(&set.deltas, self.config.fan_in) {
            *job = self.merge_job(inputs, roots, &Arc::default())?;
            return Ok(true);
        }
        if let Some(inputs) = self.full_tier(&set.images, self.config.fan_in * IMAGE_FAN_IN_FACTOR)
        {
            *job = self.merge_images_job(inputs, roots, &Arc::default())?;
            return Ok(true);
        }
        Ok(false)
    }

    /// The layer set used to decide which data is obsolete. Excludes corrupt image layers: a repair will discard them
    /// in whole or in part, so data fetched from another copy for the repair must not be dropped as obsolete because of
    /// their images.
    pub(crate) fn covering(&self) -> Arc<LayerSet> {
        let set = self.map.set();
        let damaged = self.damaged_layers();
        if damaged.is_empty() {
            return set;
        }
        let intact = set.images.iter().filter(|l| !damaged.contains(&l.layer));
        Arc::new(LayerSet {
            images: intact.cloned().collect(),
            deltas: set.deltas.clone(),
            broken: set.broken.clone(),
        })
    }

    /// The oldest `fan_in` layers of the smallest size tier that has that many.
    fn full_tier(&self, layers: &[Arc<Layer>], fan_in: usize) -> Option<Vec<Arc<Layer>>> {
        let fan_in = fan_in.clamp(2, crate::layer::footer::REPLACED_MAX);
        let damaged = self.damaged_layers();
        let class = |layer: &Layer| layer.bytes.max(1).ilog2() / 3;
        let mut by_class = std::collections::BTreeMap::<u32, Vec<Arc<Layer>>>::new();
        for layer in layers.iter().rev() {
            if !damaged.contains(&layer.layer) && layer.bytes < self.config.layer_bytes_max / 2 {
                by_class
                    .entry(class(layer))
                    .or_default()
                    .push(layer.clone());
            }
        }
        let mut full = by_class.into_values().find(|some| some.len() >= fan_in)?;
        full.truncate(fan_in);
        Some(full)
    }

    /// `roots`, with the GC horizon lowered to the one that this node has persisted.
    fn persisted_roots(&self, roots: &Roots) -> Roots {
        let mut roots = roots.clone();
        roots.floor = roots.floor.min(self.floor());
        roots
    }

    pub(crate) fn merge_job(
        &self,
        inputs: Vec<Arc<Layer>>,
        roots: &Roots,
        skip: &Arc<BTreeSet<u64>>,
    ) -> Result<Job, StoreError> {
        let sources: Result<Vec<_>, _> = inputs
            .iter()
            .map(|l| LayerRecords::new(l.clone(), PageId(0), skip.clone()).map(Records::Layer))
            .collect();
        let merge = Merge::new(sources.inspect_err(|e| self.record_corruption(e))?);
        let writer = DeltaWriter::create(&self.map.dir, self.map.number())?;
        let roots = self.persisted_roots(roots);
        Ok(Job::Merge(Box::new(MergeJob {
            inputs,
            merge,
            writer,
            roots,
            head: None,
        })))
    }

    pub(crate) fn merge_images_job(
        &self,
        inputs: Vec<Arc<Layer>>,
        roots: &Roots,
        skip: &Arc<BTreeSet<u64>>,
    ) -> Result<Job, StoreError> {
        let sources: Result<Vec<_>, _> = inputs
            .iter()
            .map(|l| Images::new(l.clone(), PageId(0), skip.clone()))
            .collect();
        let merge = Merge::new(sources.inspect_err(|e| self.record_corruption(e))?);
        let writer = ImageWriter::create(&self.map.dir, self.map.number())?;
        let roots = self.persisted_roots(roots);
        Ok(Job::MergeImages(Box::new(MergeImagesJob {
            inputs,
            merge,
            writer,
            roots,
        })))
    }

    /// Continues the job for about `budget` bytes. Resets it to `Job::None` when it finishes or fails.
    pub(crate) fn step(
        &self,
        job: &mut Job,
        budget: u64,
        shared: &SharedImages<'_>,
    ) -> Result<u64, StoreError> {
        let stepped = match job {
            Job::None => Ok((0, true)),
            Job::Merge(merge) => self.step_merge(merge, budget),
            Job::Images(images) => self.step_images(images, budget, shared),
            Job::MergeImages(merge) => self.step_merge_images(merge, budget),
        };
        match stepped {
            Ok((used, false)) => Ok(used.max(1)),
            Ok((used, true)) => {
                self.finish(std::mem::take(job))?;
                Ok(used.max(1))
            }
            Err(error) => {
                // Dropping the job removes its unfinished output.
                *job = Job::None;
                self.record_corruption(&error);
                Err(error)
            }
        }
    }

    fn step_merge(&self, job: &mut MergeJob, budget: u64) -> Result<(u64, bool), StoreError> {
        let set = self.covering();
        let before = job.writer.bytes();
        let mut read = 0;
        while job.writer.bytes() - before + read < budget {
            if job.head.is_none() {
                job.head = job.merge.next()?;
            }
            let Some(page) = job.head.as_ref().map(|r| r.page) else {
                return Ok((job.writer.bytes() - before + read, true));
            };
            let mut group = job.take_group(page)?;
            read += group.iter().map(|r| 8 + r.op.len() as u64).sum::<u64>();
            let needs_layer_search =
                |r: &Record| r.lsn <= job.roots.floor && Op::blob_in(&r.op).is_some();
            read += SEARCH_BYTES * u64::from(group.iter().any(needs_layer_search));
            self.keep_needed(&set, page, &mut group, &job.roots)?;
            group
                .iter()
                .try_for_each(|record| job.writer.push(record))?;
        }
        Ok((job.writer.bytes() - before + read, false))
    }

    /// Keeps only those records of a page that a read at or above the GC horizon may need on some retained timeline.
    ///
    /// ```text
    ///   records 10 20 30 40 50, image at 20, GC horizon 35   keeps 30 40 50 (a read at 35 is the image plus 30)
    ///   records 10 20 30 40 50, image at 40, GC horizon 35   keeps all (a read at 35 cannot use the image)
    /// ```
    pub(crate) fn keep_needed(
        &self,
        set: &LayerSet,
        page: PageId,
        group: &mut Vec<Record>,
        roots: &Roots,
    ) -> Result<(), StoreError> {
        if self.is_moved_away(page) {
            group.clear();
            return Ok(());
        }
        let empty_maps = self.empty_map_versions_of(page, roots);
        group.retain(|r| !empty_maps.cover(r.origin, r.lsn, roots));
        if group.first().is_some_and(|r| r.lsn > roots.floor)
            && group.iter().all(|r| roots.contain(r.origin, r.lsn))
        {
            return Ok(());
        }
        // Keep records above the persisted SCL: after a restart, they are the only evidence that the copy received
        // them.
        let persisted_scl = self.persisted_scl(page);
        let proves_scl = |r: &Record| r.lsn > persisted_scl && roots.contain(r.origin, r.lsn);
        let mut needed: Vec<bool> = group.iter().map(proves_scl).collect();
        for history in &roots.histories {
            let valid = |origin, lsn| history.contains(origin, lsn);
            let covered = self.covered_in(set, page, roots.floor, history)?;
            let initialisations = group
                .iter()
                .filter(|r| r.lsn <= roots.floor && valid(r.origin, r.lsn) && r.initializes_page());
            let mut initialised_at = initialisations.map(|r| r.lsn).max().unwrap_or(Lsn::NONE);
            // If the record that initialises the page refers to a blob, search the other layers for a later
            // initialisation that makes it obsolete. The search pays off because a single reference keeps a whole blob
            // alive.
            if group.iter().any(|r| {
                r.lsn == initialised_at && initialised_at > covered && Op::blob_in(&r.op).is_some()
            }) {
                initialised_at =
                    self.last_initialisation(set, page, initialised_at, roots.floor, history);
            }
            for (needed, record) in needed.iter_mut().zip(group.iter()) {
                *needed |= valid(record.origin, record.lsn)
                    && record.lsn > covered
                    && record.lsn >= initialised_at;
            }
        }
        let mut keep = needed.into_iter();
        group.retain(|_| keep.next().unwrap_or(true));
        Ok(())
    }

    /// The LSN of the page's last initialisation at or below the GC horizon, given that there was one at `known`.
    fn last_initialisation(
        &self,
        set: &LayerSet,
        page: PageId,
        known: Lsn,
        floor: Lsn,
        history: &History,
    ) -> Lsn {
        let mut chain = [Chain::since(page, known, known)];
        match self.find_chains_in(&[], set, &mut chain, floor, history) {
            Ok(()) => chain[0]
                .initialising_record()
                .map_or(known, |start| start.lsn),
            // If a layer is unreadable, assume no later initialisation.
            Err(_) => known,
        }
    }

    fn step_images(
        &self,
        job: &mut ImageJob,
        budget: u64,
        shared: &SharedImages<'_>,
    ) -> Result<(u64, bool), StoreError> {
        let before = job.bytes();
        let mut read = 0;
        while job.bytes() - before + read < budget {
            let from = job.last.map_or(PageId(0), |p| PageId(p.0 + 1));
            let Some(page) = self.next_candidate(from) else {
                return Ok((job.bytes() - before + read, true));
            };
            job.last = Some(page);
            match self.image_if_due(page, shared) {
                Ok((chain, image)) => {
                    read += chain;
                    image.map_or(Ok(()), |image| self.write_image(job, &image))?;
                }
                // Record the corruption and skip the page, which gets its image after the repair.
                Err(error) if error.other_copy_may_have_it() => self.record_corruption(&error),
                Err(error) => return Err(error),
            }
            if job.bytes() >= IMAGE_LAYER_BYTES {
                return Ok((job.bytes() - before + read, true));
            }
        }
        Ok((job.bytes() - before + read, false))
    }

    fn next_candidate(&self, from: PageId) -> Option<PageId> {
        let mut candidates = self.candidates.lock();
        let page = candidates.range(from..).next().copied()?;
        candidates.remove(&page);
        Some(page)
    }

    fn write_image(&self, job: &mut ImageJob, image: &BuiltImage) -> Result<(), StoreError> {
        let writer = match &mut job.writer {
            Some(writer) => writer,
            none => none.insert(ImageWriter::create(&self.map.dir, self.map.number())?),
        };
        writer.push(&image.entry, &image.sealed)
    }

    /// Builds a new image of the page if enough records have accumulated. Also returns the budget to charge, in bytes.
    fn image_if_due(
        &self,
        page: PageId,
        shared: &SharedImages<'_>,
    ) -> Result<(u64, Option<BuiltImage>), StoreError> {
        let roots = shared.roots;
        let history = roots
            .histories
            .first()
            .filter(|_| !self.is_moved_away(page));
        let Some(history) = history else {
            return Ok((64, None));
        };
        let set = self.map.set();
        let image = set.image(&self.map.cache, page, roots.vdl, |origin, lsn| {
            history.contains(origin, lsn)
        })?;
        let (after, size) = image
            .map_or((Lsn::NONE, self.config.page_bytes as u64 / 2), |(_, i)| {
                (i.lsn, u64::from(i.len))
            });
        let (mut chain, mut newest, mut is_freed) = (64, after, false);
        for layer in set
            .deltas
            .iter()
            .filter(|l| l.overlaps(page, after, Lsn::MAX))
        {
            let meta = layer.meta()?;
            let found = meta
                .image_candidates
                .binary_search_by_key(&page, |h| h.page);
            let candidate = found.ok().map(|i| &meta.image_candidates[i]);
            if let Some(candidate) = candidate.filter(|candidate| candidate.last_lsn > after) {
                chain += candidate.bytes;
                is_freed = if candidate.last_lsn > newest {
                    candidate.is_freed
                } else {
                    is_freed
                };
                newest = newest.max(candidate.last_lsn);
            }
        }
        let is_short = |chain: u64| chain * 100 < size * self.config.image_percent as u64;
        // For a repacked leaf, also require enough records since the repack. An image would replace the leaf's columnar
        // form in the blob, and so undo the repack.
        let since_repack = || self.bytes_since_repack(page, (after, roots.vdl), history);
        if !is_freed && (is_short(chain) || since_repack()?.is_some_and(is_short)) {
            return Ok((64, None));
        }
        // A shared image from a lagging copy would not shorten the chain, so require one that has the newest record.
        let image = match shared.of(page, newest.min(roots.vdl)) {
            Some(image) => image,
            None => {
                // Take the image at the LSN that freed the page. A bulk load may have reused the page since, and an
                // image of that newer version would replace the blob's columnar form, which is faster to scan.
                let freed = (is_freed && newest <= roots.vdl)
                    .then(|| self.version_at(page, newest, history));
                let page = match freed {
                    Some(Ok(freed)) if freed.lsn() == newest => freed,
                    _ => self.materialise(page, roots.vdl, history)?,
                };
                let image = BuiltImage::of(&page);
                shared.keep(&image);
                image
            }
        };
        Ok((chain, Some(image).filter(|image| image.entry.lsn > after)))
    }

    fn step_merge_images(
        &self,
        job: &mut MergeImagesJob,
        budget: u64,
    ) -> Result<(u64, bool), StoreError> {
        let set = self.covering();
        let before = job.writer.bytes();
        let mut read = 0;
        while job.writer.bytes() - before + read < budget {
            let Some((layer, image)) = job.merge.next()? else {
                return Ok((job.writer.bytes() - before + read, true));
            };
            read += u64::from(image.len);
            if self.image_needed(&set, &image, &job.roots)? {
                job.writer.push(&image, &layer.image(&image)?)?;
            }
        }
        Ok((job.writer.bytes() - before + read, false))
    }

    /// Whether a read at or above the GC horizon may start from this image on some retained timeline.
    pub(crate) fn image_needed(
        &self,
        set: &LayerSet,
        image: &ImageEntry,
        roots: &Roots,
    ) -> Result<bool, StoreError> {
        let empty_maps = self.empty_map_versions_of(image.page, roots);
        if self.is_moved_away(image.page) || empty_maps.cover(image.origin, image.lsn, roots) {
            return Ok(false);
        }
        for history in roots
            .histories
            .iter()
            .filter(|h| h.contains(image.origin, image.lsn))
        {
            if image.lsn > roots.floor {
                return Ok(true);
            }
            let newest = set.image(&self.map.cache, image.page, roots.floor, |o, l| {
                history.contains(o, l)
            })?;
            let since = (image.lsn, roots.floor);
            // The lookup can return an older image if this image's layer has since been found corrupt.
            if newest.is_none_or(|(_, newest)| newest.lsn <= image.lsn)
                && self
                    .repacked_at((&[], set), image.page, since, history)
                    .is_none()
            {
                return Ok(true);
            }
        }
        Ok(false)
    }

    fn finish(&self, job: Job) -> Result<(), StoreError> {
        let mut blobs = BTreeSet::new();
        let (layer, inputs) = match job {
            Job::None => return Ok(()),
            Job::Images(job) => {
                let layer = job
                    .writer
                    .map(|writer| writer.finish(Lsn::NONE, &[]))
                    .transpose()?;
                return self.map.publish(layer.into_iter().collect(), &[]);
            }
            Job::Merge(job) => {
                let replaced: Vec<u64> = job.inputs.iter().map(|l| l.layer).collect();
                for input in &job.inputs {
                    blobs.extend(input.meta()?.blobs.iter().copied());
                }
                let roots = &job.roots;
                let commits = merged_commits(&job.inputs, |c| {
                    c.lsn > roots.floor && roots.contain(c.origin, c.lsn)
                });
                let mut commits = commits.peekable();
                let empty = job.writer.is_empty() && commits.peek().is_none();
                let layer = if empty {
                    None
                } else {
                    Some(job.writer.finish(commits, roots.floor, &replaced)?)
                };
                (layer, replaced)
            }
            Job::MergeImages(job) => {
                let replaced: Vec<u64> = job.inputs.iter().map(|l| l.layer).collect();
                let empty = job.writer.is_empty();
                let layer = if empty {
                    None
                } else {
                    Some(job.writer.finish(job.roots.floor, &replaced)?)
                };
                (layer, replaced)
            }
        };
        if let Some(layer) = layer.as_ref().filter(|l| l.kind() == LayerKind::Delta) {
            let meta = layer.meta()?;
            self.note_candidates(&meta);
            blobs.retain(|blob| !meta.blobs.contains(blob));
        }
        self.map.publish(layer.into_iter().collect(), &inputs)?;
        // Remove the blobs whose references this merge dropped. Other unreferenced blobs may belong to a running load,
        // so they are removed only in a later epoch.
        self.release_blobs(&blobs).map(drop)
    }

    /// Rebuilds the set of image candidates after the node is opened.
    fn find_candidates(&self) -> Result<(), StoreError> {
        for layer in &self.map.set().deltas {
            let meta = layer.meta().inspect_err(|e| self.record_corruption(e))?;
            self.note_candidates(&meta);
        }
        Ok(())
    }

    /// Marks the pages with many records in a layer as candidates for an image.
    pub(crate) fn note_candidates(&self, meta: &Meta) {
        let pages = meta.image_candidates.iter().map(|candidate| candidate.page);
        self.candidates.lock().extend(pages);
    }
}
