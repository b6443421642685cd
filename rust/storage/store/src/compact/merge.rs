//! Compaction: chooses between writing images and merging layers, and does the merges.
//!
//! Merging is *size-tiered*: `fan_in` layers of similar size are merged into one, so a record is rewritten once per
//! tier. With flushes of 2 MiB and a fan-in of 8, the tiers are 2, 16 and 128 MiB.
//!
//! A job resumes where the last call stopped, so a call stays within its budget however large a layer is. A crash loses
//! only the job's progress, because the output has a temporary name until it is complete.

use std::borrow::Borrow;
use std::collections::BTreeSet;
use std::sync::Arc;

use aurora_page::{Lsn, PageId, mark};
use aurora_redo::{History, Op, Record};

use crate::compact::round::{Load, Round};
use crate::compact::shared::Outcome;
use crate::error::StoreError;
use crate::layer::iter::{Images, LayerRecords, Merge, Records, key_of, merged_commits};
use crate::layer::map::LayerSet;
use crate::layer::{DeltaWriter, ImageEntry, ImageWriter, Layer};
use crate::node::NodeStore;
use crate::node::jobs::{
    Background, Dropped, ImageJob, Job, MergeImagesJob, MergeJob, MergeKey, Offer,
};
use crate::read::chain::Chain;
use crate::types::{LayerKind, Roots};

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
        self.compact_in(Round::new(roots), budget)
    }

    /// Like [`compact`](Self::compact), but adapts to the load and reuses the results of other nodes.
    pub fn compact_in(&self, round: Round<'_>, budget: u64) -> Result<u64, StoreError> {
        let background = &mut *self.background.lock();
        if round.roots.histories.is_empty() {
            return Ok(0);
        }
        if !std::mem::replace(&mut background.has_scanned_for_images, true) {
            self.find_candidates()?;
        }
        self.resume_images(&mut background.postponed, round);
        let takes_turns = round.load.is_heavy() && !round.roots.floor.is_none();
        let mut used = 0;
        while used < budget {
            if matches!(background.job, Job::None) {
                // Garbage collection can begin a job only between two of compaction's, which may never run out of work.
                let yields = takes_turns && used > 0 && !background.is_collecting;
                if yields || !self.begin(background, round)? {
                    break;
                }
            }
            used += self.step(background, budget - used, round)?;
        }
        Ok(used)
    }

    /// Aborts the current job and removes its temporary files. The next process or store that opens the directory may
    /// use the same file names.
    pub fn abort_background_job(&self) {
        self.background.lock().job = Job::None;
    }

    /// Begins the next compaction job. Returns false if there is no work.
    fn begin(&self, background: &mut Background, round: Round<'_>) -> Result<bool, StoreError> {
        // While nobody reads, more layers cost little, and wider merges rewrite each record fewer times.
        let widening = if round.load == Load::WriteOnly { 2 } else { 1 };
        let (set, fan_in) = (self.map.set(), self.config.fan_in * widening);
        let tier = self
            .full_tier(&set.deltas, fan_in)
            .or_else(|| self.full_tier(&set.images, fan_in * IMAGE_FAN_IN_FACTOR));
        // Images come first. Under a heavy load every flush brings new candidates, so merges get every other turn.
        let is_merge_turn = round.load.is_heavy() && background.chose_images && tier.is_some();
        background.chose_images = !is_merge_turn && !self.candidates.lock().is_empty();
        background.is_collecting = false;
        match tier {
            _ if background.chose_images => {
                background.offer = None;
                background.job = Job::Images(Box::new(ImageJob {
                    writer: None,
                    last: None,
                }));
            }
            Some(inputs) => self.begin_merge(background, inputs, round)?,
            None => return Ok(false),
        }
        Ok(true)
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

    /// Begins to merge layers of one kind. Follows another node that has begun the same merge in this round.
    pub(super) fn begin_merge(
        &self,
        background: &mut Background,
        inputs: Vec<Arc<Layer>>,
        round: Round<'_>,
    ) -> Result<(), StoreError> {
        let roots = self.persisted_roots(round.roots);
        let key = MergeKey::of(&inputs, &roots).inspect_err(|e| self.record_corruption(e))?;
        let sharing = round.shared.zip(key);
        let may_follow = !std::mem::take(&mut background.must_lead);
        background.offer = None;
        if let Some((shared, key)) = sharing.as_ref().filter(|_| may_follow)
            && let Some(leader) = shared.new_merge(key)
        {
            background.job = self.follow_job(inputs, roots, leader)?;
            return Ok(());
        }
        let offer = sharing.map(|(_, key)| Offer {
            key: Arc::new(key),
            steps: 0,
            output: Arc::default(),
            dropped: Dropped::default(),
        });
        background.job = match inputs[0].kind() {
            LayerKind::Delta => self.merge_job(inputs, roots, offer.as_ref())?,
            LayerKind::Image => self.merge_images_job(inputs, roots, offer.as_ref())?,
        };
        background.offer = offer;
        Ok(())
    }

    fn merge_job(
        &self,
        inputs: Vec<Arc<Layer>>,
        roots: Roots,
        offer: Option<&Offer>,
    ) -> Result<Job, StoreError> {
        let sources: Result<Vec<_>, _> = inputs
            .iter()
            .map(|l| LayerRecords::new(l.clone(), PageId(0), Arc::default()).map(Records::Layer))
            .collect();
        let merge = Merge::new(sources.inspect_err(|e| self.record_corruption(e))?);
        let mut writer = DeltaWriter::create(&self.map.dir, self.map.number())?;
        offer.inspect(|offer| writer.copy_to(&offer.output));
        Ok(Job::Merge(Box::new(MergeJob {
            inputs,
            merge,
            writer,
            roots,
            head: None,
        })))
    }

    fn merge_images_job(
        &self,
        inputs: Vec<Arc<Layer>>,
        roots: Roots,
        offer: Option<&Offer>,
    ) -> Result<Job, StoreError> {
        let sources: Result<Vec<_>, _> = inputs
            .iter()
            .map(|l| Images::new(l.clone(), PageId(0), Arc::default()))
            .collect();
        let merge = Merge::new(sources.inspect_err(|e| self.record_corruption(e))?);
        let mut writer = ImageWriter::create(&self.map.dir, self.map.number())?;
        offer.inspect(|offer| writer.copy_to(&offer.output));
        Ok(Job::MergeImages(Box::new(MergeImagesJob {
            inputs,
            merge,
            writer,
            roots,
        })))
    }

    /// Continues the job for about `budget` bytes. Resets it to `Job::None` when it finishes or fails. Dropping a job
    /// removes its unfinished output.
    pub(super) fn step(
        &self,
        background: &mut Background,
        budget: u64,
        round: Round<'_>,
    ) -> Result<u64, StoreError> {
        let mut job = std::mem::take(&mut background.job);
        let mut offer = background.offer.take().zip(round.shared);
        let dropped = offer.as_mut().map(|(offer, _)| &mut offer.dropped);
        let stepped = match job {
            Job::None => Ok((0, true)),
            Job::Merge(ref mut merge) => self.step_merge(merge, dropped, budget),
            Job::MergeImages(ref mut merge) => self.step_merge_images(merge, dropped, budget),
            Job::Images(ref mut images) => {
                self.step_images(images, &mut background.postponed, budget, round)
            }
            Job::Follow(follow) => {
                let used = self.step_follow(follow, background, budget, round.shared);
                return Ok(used.inspect_err(|e| self.record_corruption(e))?.max(1));
            }
        };
        let (used, has_ended) = stepped.inspect_err(|e| self.record_corruption(e))?;
        let outcome = match has_ended {
            true => self.finish(job)?,
            false => {
                background.job = job;
                Outcome::Continues
            }
        };
        if let Some((mut offer, shared)) = offer {
            offer.publish(shared, used.max(1), outcome);
            background.offer = (!has_ended).then_some(offer);
        }
        Ok(used.max(1))
    }

    fn step_merge(
        &self,
        job: &mut MergeJob,
        mut dropped: Option<&mut Dropped>,
        budget: u64,
    ) -> Result<(u64, bool), StoreError> {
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
            let group = job.take_group(page)?;
            read += group.iter().map(|r| 8 + r.op.len() as u64).sum::<u64>();
            let needs_layer_search =
                |r: &Record| r.lsn <= job.roots.floor && Op::blob_in(&r.op).is_some();
            read += SEARCH_BYTES * u64::from(group.iter().any(needs_layer_search));
            let mut kept: Vec<&Record> = group.iter().collect();
            self.keep_needed(&set, page, &mut kept, &job.roots)?;
            kept.iter().try_for_each(|record| job.writer.push(record))?;
            if let Some(dropped) = dropped.as_mut().filter(|_| kept.len() < group.len()) {
                let keys = kept.into_iter().map(key_of).collect();
                dropped.groups.push((group, keys));
            }
        }
        Ok((job.writer.bytes() - before + read, false))
    }

    /// Keeps only those records of a page that a read at or above the GC horizon may need on some retained timeline.
    ///
    /// ```text
    ///   records 10 20 30 40 50, image at 20, GC horizon 35   keeps 30 40 50 (a read at 35 is the image plus 30)
    ///   records 10 20 30 40 50, image at 40, GC horizon 35   keeps all (a read at 35 cannot use the image)
    /// ```
    pub(crate) fn keep_needed<R: Borrow<Record>>(
        &self,
        set: &LayerSet,
        page: PageId,
        group: &mut Vec<R>,
        roots: &Roots,
    ) -> Result<(), StoreError> {
        if self.is_moved_away(page) {
            group.clear();
            return Ok(());
        }
        let empty_maps = self.empty_map_versions_of(page, roots);
        let record_of = <R as Borrow<Record>>::borrow;
        group.retain(|r| !empty_maps.cover(record_of(r).origin, record_of(r).lsn, roots));
        let records = || group.iter().map(record_of);
        if records().next().is_some_and(|r| r.lsn > roots.floor)
            && records().all(|r| roots.contain(r.origin, r.lsn))
        {
            return Ok(());
        }
        // Keep records above the persisted SCL: after a restart, they are the only evidence that the copy received
        // them.
        let persisted_scl = self.persisted_scl(page);
        let proves_scl = |r: &Record| r.lsn > persisted_scl && roots.contain(r.origin, r.lsn);
        mark!("collection meets records beyond a gap" if records().any(|r| proves_scl(r) && r.lsn <= roots.floor), self.identity().node);
        let mut needed: Vec<bool> = records().map(proves_scl).collect();
        for history in &roots.histories {
            let valid = |origin, lsn| history.contains(origin, lsn);
            let covered = self.covered_in(set, page, roots.floor, history)?;
            let initialisations = records()
                .filter(|r| r.lsn <= roots.floor && valid(r.origin, r.lsn) && r.initializes_page());
            let mut initialised_at = initialisations.map(|r| r.lsn).max().unwrap_or(Lsn::NONE);
            // If the record that initialises the page refers to a blob, search the other layers for a later
            // initialisation that makes it obsolete. The search pays off because a single reference keeps a whole blob
            // alive.
            if records().any(|r| {
                r.lsn == initialised_at && initialised_at > covered && Op::blob_in(&r.op).is_some()
            }) {
                initialised_at =
                    self.last_initialisation(set, page, initialised_at, roots.floor, history);
            }
            for (needed, record) in needed.iter_mut().zip(records()) {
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

    fn step_merge_images(
        &self,
        job: &mut MergeImagesJob,
        mut dropped: Option<&mut Dropped>,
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
            } else if let Some(dropped) = &mut dropped {
                dropped.images.push(image);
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

    /// Makes the output of a job durable, and publishes it.
    fn finish(&self, job: Job) -> Result<Outcome, StoreError> {
        let numbers = |inputs: &[Arc<Layer>]| Vec::from_iter(inputs.iter().map(|l| l.layer));
        let (layer, inputs) = match job {
            Job::None | Job::Follow(_) => return Ok(Outcome::Empty),
            Job::Images(job) => {
                let layer = job.writer.map(|writer| writer.finish(Lsn::NONE, &[]));
                (layer, Vec::new())
            }
            Job::Merge(job) => {
                let MergeJob {
                    inputs,
                    writer,
                    roots,
                    ..
                } = *job;
                let commits = merged_commits(&inputs, |c| {
                    c.lsn > roots.floor && roots.contain(c.origin, c.lsn)
                });
                let mut commits = commits.peekable();
                let is_empty = writer.is_empty() && commits.peek().is_none();
                let finish = || writer.finish(commits, roots.floor, &numbers(&inputs));
                ((!is_empty).then(finish), inputs.clone())
            }
            Job::MergeImages(job) => {
                let MergeImagesJob {
                    inputs,
                    writer,
                    roots,
                    ..
                } = *job;
                let is_empty = writer.is_empty();
                let finish = || writer.finish(roots.floor, &numbers(&inputs));
                ((!is_empty).then(finish), inputs)
            }
        };
        let layer = layer.transpose()?;
        let outcome = match &layer {
            Some(layer) => Outcome::Written(layer.footer.clone(), layer.meta()?.clone()),
            None => Outcome::Empty,
        };
        self.replace(&inputs, layer)?;
        Ok(outcome)
    }

    /// Publishes a durable layer in the place of `inputs`.
    pub(super) fn replace(
        &self,
        inputs: &[Arc<Layer>],
        layer: Option<Layer>,
    ) -> Result<(), StoreError> {
        let mut blobs = BTreeSet::new();
        for input in inputs {
            blobs.extend(input.meta()?.blobs.iter().copied());
        }
        if let Some(layer) = &layer {
            let meta = layer.meta()?;
            self.note_candidates(meta);
            blobs.retain(|blob| !meta.blobs.contains(blob));
        }
        let replaced: Vec<u64> = inputs.iter().map(|l| l.layer).collect();
        self.map.publish(layer.into_iter().collect(), &replaced)?;
        // Remove the blobs whose references this merge dropped. Other unreferenced blobs may belong to a running load,
        // so they are removed only in a later epoch.
        self.release_blobs(&blobs).map(drop)
    }
}
