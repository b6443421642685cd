//! Garbage collection. It removes records and images that an image at or below the GC horizon
//! covers, records on no retained timeline, and unreferenced blobs.
//!
//! Nothing is made in order to drop something: a cold page keeps its few records for ever, because an image of it would
//! cost more. Chains that are long have images already.

use std::collections::BTreeSet;
use std::sync::Arc;

use aurora_page::{Lsn, PageId, inject_bug};
use aurora_redo::{BlobId, Op};
use bytes::Bytes;

use crate::compact::merge::SEARCH_BYTES;
use crate::compact::repacked::has_repacks;
use crate::error::StoreError;
use crate::layer::Layer;
use crate::layer::map::LayerSet;
use crate::layer::shared_images::SharedImages;
use crate::node::NodeStore;
use crate::node::jobs::{Background, Clean, Job};
use crate::read::commit_times::Bound;
use crate::types::{CommitPoint, LayerKind, Roots};

/// A layer is written anew when one part in so many of it is garbage.
const GARBAGE_PART: u64 = 2;
/// The same of what left with copies that went to other nodes: that happens once, and makes room where somebody added a disk for it.
const LEFT_PART: u64 = 8;
/// What looking up one page or image counts for, against the budget.
const LOOKUP_BYTES: u64 = 64;
/// Blocks of a layer that one look searches for references to blobs.
const BLOCKS_PER_LOOK: usize = 256;

impl Clean {
    fn now(node: &NodeStore, roots: &Roots) -> Clean {
        Clean {
            set: Arc::downgrade(&node.map.set()),
            state: Arc::downgrade(&node.state()),
            damaged: node.damaged_layers().len(),
            floor: roots.floor,
            histories: roots.histories.clone(),
            left: node.left(),
            layers: 0,
            blobs: false,
        }
    }

    /// Goes it by the same as the other?
    fn is_like(&self, other: &Clean) -> bool {
        self.set.ptr_eq(&other.set)
            && self.state.ptr_eq(&other.state)
            && (self.damaged, self.floor) == (other.damaged, other.floor)
            && (&self.histories, &self.left) == (&other.histories, &other.left)
    }
}

/// About how many bytes of a layer are garbage.
#[derive(Clone, Copy, Default)]
pub(super) struct Garbage {
    bytes: u64,
    /// Those of them that are of groups without a copy here.
    left: u64,
    /// Whether any are of a vacant group. However few, they go: that happens once.
    is_vacated: bool,
    /// Whether the next look may find more.
    pub(super) is_partial: bool,
    /// What looking cost.
    looked: u64,
}

impl Garbage {
    fn add(&mut self, bytes: u64, is_left: bool) {
        self.bytes += bytes;
        self.left += if is_left { bytes } else { 0 };
    }

    /// Whether a layer of this weight is worth writing anew.
    fn outweighs(&self, weight: u64) -> bool {
        let weight = weight.max(1);
        self.is_vacated || self.bytes * GARBAGE_PART >= weight || self.left * LEFT_PART >= weight
    }
}

impl NodeStore {
    /// Makes `roots.floor` durable, then looks for layers that are mostly garbage and rewrites or removes them, until
    /// about `budget` bytes are used; gives the bytes used. From then on, reads below the floor are refused.
    pub fn collect(&self, budget: u64, roots: &Roots) -> Result<u64, StoreError> {
        inject_bug!(CollectIgnoresFloor => let roots = &Roots { floor: roots.vdl, ..roots.clone() });
        let mut background = self.background.lock();
        if roots.histories.is_empty() {
            return Ok(0);
        }
        let mut used = self.raise_floor(roots)?;
        let shared = SharedImages::new(roots);
        if !matches!(background.job, Job::None) {
            used += self.step(&mut background.job, budget.saturating_sub(used), &shared)?;
        }
        if self.is_clean(&mut background, roots) {
            return Ok(used);
        }
        let set = self.covering();
        let mut layers: Vec<&Arc<Layer>> = set.all().collect();
        layers.sort_by_key(|l| l.layer);
        let start = layers.partition_point(|l| l.layer <= background.collected);
        layers.rotate_left(start);
        let damaged = self.damaged_layers();
        for layer in layers.into_iter().filter(|l| !damaged.contains(&l.layer)) {
            if used >= budget || !matches!(background.job, Job::None) {
                break;
            }
            background.collected = layer.layer;
            used += LOOKUP_BYTES;
            let is_new = layer.footer.first_lsn > roots.floor;
            let found = match is_new && self.left().is_empty() {
                true => Garbage::default(),
                false => self
                    .garbage(&set, layer, roots)
                    .inspect_err(|e| self.note(e))?,
            };
            used += found.looked;
            if !found.outweighs(layer.footer.weight) {
                match found.is_partial {
                    true => background.clean = None,
                    false => background.clean.iter_mut().for_each(|c| c.layers += 1),
                }
                continue;
            }
            background.clean = None;
            let inputs = vec![layer.clone()];
            background.job = match layer.kind() {
                LayerKind::Delta => self.merge_job(inputs, roots, &Arc::default())?,
                LayerKind::Image => self.merge_images_job(inputs, roots, &Arc::default())?,
            };
            used += self.step(
                &mut background.job,
                budget.saturating_sub(used).max(1),
                &shared,
            )?;
        }
        if used < budget {
            used += self.collect_blobs()?;
            background.clean.iter_mut().for_each(|c| c.blobs = true);
        }
        Ok(used)
    }

    /// Whether the last looks for garbage have found none anywhere, and nothing has changed since that decides what is garbage.
    fn is_clean(&self, background: &mut Background, roots: &Roots) -> bool {
        let now = Clean::now(self, roots);
        match &background.clean {
            Some(clean) if clean.is_like(&now) => {
                let layers = self.map.set().all().count();
                let idle = matches!(background.job, Job::None);
                idle && clean.blobs && clean.layers >= layers
            }
            _ => {
                background.clean = Some(now);
                false
            }
        }
    }

    /// The floor, and the newest commit at or below it: the answer to times that lie before all kept commits.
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
        self.persist_state(|state| {
            state.floor = roots.floor;
            state.floor_commit = commit.or(state.floor_commit);
        })
    }

    /// Takes over the floor of a copy whose pages come here, if it is the higher one.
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
        let (is_vacated, looked) = self.holds_vacated(layer, roots)?;
        let mut found = Garbage {
            is_vacated,
            looked,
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
            for heavy in &meta.heavy {
                found.looked += lookup_bytes;
                let bytes = heavy.bytes_upto(self.covered(set, heavy.page, roots)?);
                found.add(bytes, self.is_left(heavy.page));
            }
            // Pages with few records are not named: the first one of each block speaks for them.
            let mut blocks = Garbage::default();
            for block in &meta.blocks {
                found.looked += LOOKUP_BYTES;
                let first = PageId(block.first_page);
                let is_covered = self.covered(set, first, roots)?.0 >= block.last_lsn;
                blocks.add(u64::from(is_covered), self.is_left(first));
            }
            let share = |of: u64| layer.footer.weight * of / meta.blocks.len().max(1) as u64;
            let blobs = self.dead_blobs(set, layer, roots, &mut found)?;
            return Ok(Garbage {
                bytes: found.bytes.max(share(blocks.bytes)) + blobs,
                left: found.left.max(share(blocks.left)),
                ..found
            });
        }
        for block in &meta.blocks {
            for image in layer.listing(block)? {
                found.looked += lookup_bytes;
                if !self.image_needed(set, &image, roots)? {
                    found.add(u64::from(image.len), self.is_left(image.page));
                }
            }
        }
        Ok(found)
    }

    /// The bytes of the blobs that would go if the layer were rewritten. A blob counts if its first and last reference do.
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
            .take(BLOCKS_PER_LOOK)
        {
            found.looked += u64::from(block.len);
            for record in layer.records(block)? {
                let mut record = record?;
                if let Some(blob) = Op::blob_in(&record.op) {
                    // A slice would keep the whole block in memory.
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
                found.looked += LOOKUP_BYTES;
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

    /// Up to where every kept History has an image or a repack of the page at or below the floor, or nothing of the page is needed here.
    fn covered(&self, set: &LayerSet, page: PageId, roots: &Roots) -> Result<Lsn, StoreError> {
        if self.is_left(page) {
            return Ok(Lsn::MAX);
        }
        let mut covered = roots.floor.min(self.complete_to(page));
        for history in &roots.histories {
            covered = covered.min(self.covered_in(set, page, roots.floor, history)?);
        }
        Ok(covered)
    }

    /// Up to where the copy of a page's group had everything at the last flush.
    pub(crate) fn complete_to(&self, page: PageId) -> Lsn {
        let pg = self.group_of(page);
        let state = self.state();
        let copy = state.copies.iter().find(|copy| copy.pg == pg);
        copy.map_or(Lsn::MAX, |copy| copy.scl)
    }

    /// Whether a record in memory frees or repacks a page. Its space can come back only after a flush.
    pub fn has_unflushed_frees(&self) -> bool {
        let (free, mut found) = (Op::Free.encode(), false);
        for layer in self.memory() {
            layer.for_each(|record| found |= record.op == free || record.is_repack());
        }
        found
    }

    /// The blobs that records refer to; `None` where a layer cannot be read, which may refer to any.
    pub(crate) fn blobs_in_use(&self) -> Result<Option<BTreeSet<BlobId>>, StoreError> {
        let mut used = BTreeSet::new();
        // Memory before layers, as for reads.
        self.memory()
            .iter()
            .for_each(|m| m.for_each(|r| used.extend(Op::blob_in(&r.op))));
        let set = self.map.set();
        if !set.broken.is_empty() {
            return Ok(None);
        }
        for layer in &set.deltas {
            used.extend(layer.meta().inspect_err(|e| self.note(e))?.blobs.iter());
        }
        Ok(Some(used))
    }

    /// Removes blobs that no record will ever refer to, because their load has ended. Those that are not here are skipped.
    pub fn discard_blobs(&self, blobs: &[BlobId]) -> Result<(), StoreError> {
        // A collection or a scrub would take the missing file for a fault.
        let _background = self.background.lock();
        let here = blobs.iter().copied().filter(|blob| self.blobs.has(*blob));
        self.release_blobs(&here.collect()).map(drop)
    }

    /// Removes blobs of earlier epochs that nothing refers to any more: their pages have images, or their load was
    /// abandoned.
    pub(crate) fn collect_blobs(&self) -> Result<u64, StoreError> {
        let here = self.blobs.list()?;
        if here.is_empty() {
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
        for blob in here.iter().filter(|b| !used.contains(b)) {
            let is_orphan = self.blobs.epoch(*blob)? < epoch;
            inject_bug!(BlobCollectedEarly => let is_orphan = true);
            if is_orphan {
                self.blobs.remove(*blob)?;
            }
        }
        Ok(here.len() as u64 * LOOKUP_BYTES)
    }
}
