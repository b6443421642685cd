//! Garbage collection. It removes records and images that an image at or below the GC horizon makes obsolete, records
//! on no retained timeline, and unreferenced blobs.
//!
//! Garbage collection never creates an image just to drop records. A cold page keeps its few records indefinitely,
//! because an image would be larger. Compaction has already made images of pages with long record chains.

use std::collections::BTreeSet;
use std::ops::RangeInclusive;
use std::sync::Arc;

use aurora_page::{Lsn, PageId, inject_bug};
use aurora_redo::{BlobId, Op};
use bytes::Bytes;

use crate::compact::merge::SEARCH_BYTES;
use crate::compact::repacked::has_repacks;
use crate::compact::round::Round;
use crate::error::StoreError;
use crate::layer::Layer;
use crate::layer::map::LayerSet;
use crate::node::NodeStore;
use crate::node::jobs::{Background, GcProgress, Job, Pause};
use crate::read::commit_times::Bound;
use crate::types::{CommitPoint, LayerKind, Roots};

/// A layer is rewritten when at least 1/N of it is garbage.
const GARBAGE_DIVISOR: u64 = 2;
/// A layer is also rewritten when at least 1/N of it belongs to protection groups that moved to other nodes. The
/// threshold is lower because a move happens once, and is meant to free space.
const MOVED_DIVISOR: u64 = 8;
/// The bytes charged to the work budget for looking up one page or image.
const LOOKUP_BYTES: u64 = 64;
/// The maximum number of a layer's blocks that one pass searches for blob references.
const BLOCKS_PER_PASS: usize = 256;
/// Under a heavy load, a layer with too little garbage is passed over for this many changes of the inputs: the least
/// after its first examination, and half as many again after each further one. Every flush is such a change, and
/// examining all layers after each would cost more and more as the volume grows.
const PAUSE: RangeInclusive<u64> = 8..=256;

impl Background {
    fn is_paused(&self, layer: u64) -> bool {
        (self.pauses.get(&layer)).is_some_and(|pause| self.gc_changes < pause.until)
    }

    fn pause(&mut self, layer: u64) {
        let last = self.pauses.get(&layer).map_or(0, |pause| pause.length);
        let length = (last * 3 / 2).clamp(*PAUSE.start(), *PAUSE.end());
        let until = self.gc_changes + length;
        self.pauses.insert(layer, Pause { until, length });
    }
}

impl GcProgress {
    fn now(node: &NodeStore, Round { roots, load, .. }: Round<'_>) -> GcProgress {
        GcProgress {
            set: Arc::downgrade(&node.map.set()),
            state: Arc::downgrade(&node.state()),
            damaged: node.damaged_layers().len(),
            floor: roots.floor,
            histories: roots.histories.clone(),
            moved_groups: node.moved_groups(),
            is_heavy: load.is_heavy(),
            layers: 0,
            blobs: false,
        }
    }

    /// Whether two garbage collection passes have the same inputs, and so would find the same garbage.
    fn has_same_inputs(&self, other: &GcProgress) -> bool {
        self.set.ptr_eq(&other.set)
            && self.state.ptr_eq(&other.state)
            && (self.damaged, self.floor) == (other.damaged, other.floor)
            && self.is_heavy == other.is_heavy
            && (&self.histories, &self.moved_groups) == (&other.histories, &other.moved_groups)
    }
}

/// About how many bytes of a layer are garbage.
#[derive(Clone, Copy, Default)]
pub(super) struct Garbage {
    bytes: u64,
    /// The part of `bytes` that belongs to protection groups that moved to other nodes.
    moved_bytes: u64,
    /// Whether the layer has obsolete data of a protection group whose extents were all freed. Any amount triggers a
    /// rewrite, since a group is emptied in one event, and no more garbage will follow.
    is_vacated: bool,
    /// Whether the search is incomplete, so that the next pass may find more.
    pub(super) is_partial: bool,
    /// The budget spent on this estimate, in bytes.
    cost: u64,
}

impl Garbage {
    fn add(&mut self, bytes: u64, is_moved: bool) {
        self.bytes += bytes;
        self.moved_bytes += if is_moved { bytes } else { 0 };
    }

    /// Whether this much garbage justifies rewriting a layer with `weight` bytes of content.
    fn justifies_rewrite(&self, weight: u64) -> bool {
        let weight = weight.max(1);
        self.is_vacated
            || self.bytes * GARBAGE_DIVISOR >= weight
            || self.moved_bytes * MOVED_DIVISOR >= weight
    }
}

impl NodeStore {
    /// Persists `roots.floor` as the GC horizon, so that older reads are rejected. Then rewrites or removes layers that
    /// are mostly garbage, until about `budget` bytes are used. Returns the bytes used.
    pub fn collect(&self, budget: u64, roots: &Roots) -> Result<u64, StoreError> {
        self.collect_in(Round::new(roots), budget)
    }

    /// Like [`collect`](Self::collect), but adapts to the load and reuses the results of other nodes.
    pub fn collect_in(&self, round: Round<'_>, budget: u64) -> Result<u64, StoreError> {
        let roots = round.roots;
        inject_bug!(GcIgnoresHorizon => let roots = &Roots { floor: roots.vdl, ..roots.clone() });
        let (round, is_heavy) = (Round { roots, ..round }, round.load.is_heavy());
        let background = &mut *self.background.lock();
        if roots.histories.is_empty() {
            return Ok(0);
        }
        let mut used = self.raise_floor(roots)?;
        if !matches!(background.job, Job::None) {
            used += self.step(background, budget.saturating_sub(used), round)?;
        }
        if self.is_clean(background, round) {
            return Ok(used);
        }
        let set = self.covering();
        let mut layers: Vec<&Arc<Layer>> = set.all().collect();
        layers.sort_by_key(|l| l.layer);
        let exists = |number: &u64| layers.binary_search_by_key(number, |l| l.layer).is_ok();
        background.pauses.retain(|number, _| exists(number));
        let start = layers.partition_point(|l| l.layer <= background.collected);
        layers.rotate_left(start);
        let damaged = self.damaged_layers();
        for layer in layers.into_iter().filter(|l| !damaged.contains(&l.layer)) {
            if used >= budget || !matches!(background.job, Job::None) {
                break;
            }
            background.collected = layer.layer;
            used += LOOKUP_BYTES;
            let is_new = layer.footer.first_lsn > roots.floor && self.moved_groups().is_empty();
            let is_passed_over = is_new || is_heavy && background.is_paused(layer.layer);
            let found = match is_passed_over {
                true => Garbage::default(),
                false => self
                    .garbage(&set, layer, roots)
                    .inspect_err(|e| self.record_corruption(e))?,
            };
            used += found.cost;
            if found.justifies_rewrite(layer.footer.weight) {
                (background.gc_progress, background.is_collecting) = (None, true);
                self.begin_merge(background, vec![layer.clone()], round)?;
                used += self.step(background, budget.saturating_sub(used).max(1), round)?;
            } else if found.is_partial {
                background.gc_progress = None;
            } else {
                let progress = background.gc_progress.iter_mut();
                progress.for_each(|progress| progress.layers += 1);
                if is_heavy && !is_passed_over {
                    background.pause(layer.layer);
                }
            }
        }
        if used < budget {
            used += self.collect_blobs()?;
            background
                .gc_progress
                .iter_mut()
                .for_each(|c| c.blobs = true);
        }
        Ok(used)
    }

    /// Whether earlier passes found nothing to collect, and the inputs of garbage collection have not changed since.
    fn is_clean(&self, background: &mut Background, round: Round<'_>) -> bool {
        let now = GcProgress::now(self, round);
        match &background.gc_progress {
            Some(clean) if clean.has_same_inputs(&now) => {
                let layers = self.map.set().all().count();
                let idle = matches!(background.job, Job::None);
                idle && clean.blobs && clean.layers >= layers
            }
            _ => {
                background.gc_progress = Some(now);
                background.gc_changes += 1;
                false
            }
        }
    }

    /// Persists a higher GC horizon and the newest commit at or below it. Lookups by time return that commit for times
    /// before the first retained one.
    fn raise_floor(&self, roots: &Roots) -> Result<u64, StoreError> {
        if roots.floor <= self.floor() {
            return Ok(0);
        }
        let commit = match roots.histories.first() {
            Some(history) => self.newest_commit(
                Bound {
                    lsn: roots.floor,
                    time_us: i64::MAX,
                },
                history,
            )?,
            None => None,
        };
        // An import may have raised the horizon further meanwhile.
        self.adopt_floor(roots.floor, commit)
    }

    /// Raises the GC horizon, unless it is that high already.
    pub(crate) fn adopt_floor(
        &self,
        floor: Lsn,
        floor_commit: Option<CommitPoint>,
    ) -> Result<u64, StoreError> {
        if floor <= self.floor() {
            return Ok(0);
        }
        self.persist_state(|state| {
            if floor > state.floor {
                state.floor = floor;
                state.floor_commit = floor_commit.or(state.floor_commit);
            }
        })
    }

    fn garbage(&self, set: &LayerSet, layer: &Layer, roots: &Roots) -> Result<Garbage, StoreError> {
        let meta = layer.meta()?;
        let (is_vacated, cost) = self.holds_vacated(layer, roots)?;
        let mut found = Garbage {
            is_vacated,
            cost,
            ..Garbage::default()
        };
        if is_vacated {
            return Ok(found);
        }
        let lookup_bytes = match set.deltas.iter().any(|layer| has_repacks(layer)) {
            true => SEARCH_BYTES,
            false => LOOKUP_BYTES,
        };
        if layer.kind() == LayerKind::Delta {
            for candidate in &meta.image_candidates {
                found.cost += lookup_bytes;
                let bytes = candidate.bytes_upto(self.obsolete_upto(set, candidate.page, roots)?);
                found.add(bytes, self.is_moved_away(candidate.page));
            }
            // The index does not list pages with few records, so use the first page of each block as a sample.
            let mut blocks = Garbage::default();
            for block in &meta.blocks {
                found.cost += LOOKUP_BYTES;
                let first = PageId(block.first_page);
                let is_covered = self.obsolete_upto(set, first, roots)?.0 >= block.last_lsn;
                blocks.add(u64::from(is_covered), self.is_moved_away(first));
            }
            let share = |of: u64| layer.footer.weight * of / meta.blocks.len().max(1) as u64;
            let blobs = self.dead_blobs(set, layer, roots, &mut found)?;
            return Ok(Garbage {
                bytes: found.bytes.max(share(blocks.bytes)) + blobs,
                moved_bytes: found.moved_bytes.max(share(blocks.moved_bytes)),
                ..found
            });
        }
        for block in &meta.blocks {
            for image in layer.listing(block)? {
                found.cost += lookup_bytes;
                if !self.image_needed(set, &image, roots)? {
                    found.add(u64::from(image.len), self.is_moved_away(image.page));
                }
            }
        }
        Ok(found)
    }

    /// Estimates the blob bytes that rewriting the layer would free. A blob counts if its first and last references are
    /// garbage.
    pub(super) fn dead_blobs(
        &self,
        set: &LayerSet,
        layer: &Layer,
        roots: &Roots,
        found: &mut Garbage,
    ) -> Result<u64, StoreError> {
        let meta = layer.meta()?;
        if meta.blobs.is_empty() {
            return Ok(0);
        }
        let mut known = layer.references.lock();
        for block in meta.blocks[known.blocks_read..]
            .iter()
            .take(BLOCKS_PER_PASS)
        {
            found.cost += u64::from(block.len);
            for record in layer.records(block)? {
                let mut record = record?;
                if let Some(blob) = Op::blob_in(&record.op) {
                    // Copy the op's bytes, because a shared slice would keep the whole block in memory.
                    record.op = Bytes::copy_from_slice(&record.op);
                    let first = || [record.clone(), record.clone()];
                    known.ends.entry(blob).or_insert_with(first)[1] = record.clone();
                }
            }
            known.blocks_read += 1;
        }
        found.is_partial = known.blocks_read < meta.blocks.len();
        let mut bytes = 0;
        for (blob, ends) in known.ends.iter().filter(|_| !found.is_partial) {
            let mut is_dead = true;
            for reference in ends {
                found.cost += LOOKUP_BYTES;
                let mut group = vec![reference.clone()];
                self.keep_needed(set, reference.page, &mut group, roots)?;
                is_dead &= group.is_empty();
            }
            if is_dead {
                bytes += self.blobs.bytes(*blob).unwrap_or(0);
            }
        }
        Ok(bytes)
    }

    /// The LSN up to which the page's records are obsolete, because every retained timeline has an image or a repack of
    /// the page at or below the GC horizon. `Lsn::MAX` if the page's group has moved to another node.
    fn obsolete_upto(
        &self,
        set: &LayerSet,
        page: PageId,
        roots: &Roots,
    ) -> Result<Lsn, StoreError> {
        if self.is_moved_away(page) {
            return Ok(Lsn::MAX);
        }
        let mut covered = roots.floor.min(self.persisted_scl(page));
        for history in &roots.histories {
            covered = covered.min(self.covered_in(set, page, roots.floor, history)?);
        }
        Ok(covered)
    }

    /// The SCL of the page's protection group as of the last flush, or `Lsn::MAX` if that flush recorded no copy of the
    /// group.
    pub(crate) fn persisted_scl(&self, page: PageId) -> Lsn {
        let pg = self.group_of(page);
        let state = self.state();
        let copy = state.copies.iter().find(|copy| copy.pg == pg);
        copy.map_or(Lsn::MAX, |copy| copy.scl)
    }

    /// Whether a record in memory frees or replaces a page. The page's disk space can be reclaimed only after a flush.
    pub fn has_unflushed_frees(&self) -> bool {
        let (free, mut found) = (Op::Free.encode(), false);
        for layer in self.memory() {
            layer.for_each(|record| found |= record.op == free || record.replaces_page());
        }
        found
    }

    /// The blobs that records refer to. `None` if a layer is unreadable, since it could refer to any blob.
    pub(crate) fn blobs_in_use(&self) -> Result<Option<BTreeSet<BlobId>>, StoreError> {
        let mut used = BTreeSet::new();
        // Read memory before the layer set, so that a concurrent flush cannot hide records.
        self.memory()
            .iter()
            .for_each(|m| m.for_each(|r| used.extend(Op::blob_in(&r.op))));
        let set = self.map.set();
        if !set.broken.is_empty() {
            return Ok(None);
        }
        for layer in &set.deltas {
            used.extend(
                layer
                    .meta()
                    .inspect_err(|e| self.record_corruption(e))?
                    .blobs
                    .iter(),
            );
        }
        Ok(Some(used))
    }

    /// Removes the unreferenced blobs of a load that has ended. Skips blobs that this node does not have.
    pub fn discard_blobs(&self, blobs: &[BlobId]) -> Result<(), StoreError> {
        // Take the background lock, because a concurrent garbage collection or scrub would mistake a removed file for a
        // fault.
        let _background = self.background.lock();
        let local_blobs = blobs.iter().copied().filter(|blob| self.blobs.has(*blob));
        self.release_blobs(&local_blobs.collect()).map(drop)
    }

    /// Removes blobs of earlier epochs that nothing refers to any more: their pages have images, or their load was
    /// abandoned.
    pub(crate) fn collect_blobs(&self) -> Result<u64, StoreError> {
        let local_blobs = self.blobs.list()?;
        if local_blobs.is_empty() {
            return Ok(0);
        }
        let Some(used) = self.blobs_in_use()? else {
            return Ok(0);
        };
        let epoch = self
            .state()
            .copies
            .iter()
            .map(|c| c.epoch)
            .max()
            .unwrap_or(0);
        for blob in local_blobs.iter().filter(|b| !used.contains(b)) {
            let is_orphan = self.blobs.epoch(*blob)? < epoch;
            inject_bug!(BlobCollectedEarly => let is_orphan = true);
            if is_orphan {
                self.blobs.remove(*blob)?;
            }
        }
        Ok(local_blobs.len() as u64 * LOOKUP_BYTES)
    }
}
