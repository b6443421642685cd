//! Reads what a copy sends to another: records that the peer has missed (gossip), and whole pages to fill an empty copy
//! (hydration) or to repair a corrupt one.

use std::cell::Cell;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;
use std::sync::Arc;

use aurora_page::{Lsn, PageId, VolumeId};
use aurora_proto::{CopyState, Link};
use aurora_redo::{History, Op, PgId, Record};

use crate::error::StoreError;
use crate::layer::Layer;
use crate::layer::footer::BlockEntry;
use crate::layer::iter::{Images, LayerRecords, Merge, Records};
use crate::layer::map::LayerSet;
use crate::node::NodeStore;
use crate::types::{Export, Image, PageChain, Roots};

/// An export stops after reading this multiple of its size limit, which bounds the work when most data is garbage.
const READ_FACTOR: u64 = 8;

impl NodeStore {
    /// Returns a protection group's records in `(after, upto]` in LSN order, cut off at about `max_bytes`. The result
    /// has every stored record up to its last one, but may end before `upto`. Records below the GC horizon may be
    /// missing.
    pub fn records(
        &self,
        pg: PgId,
        after: Lsn,
        upto: Lsn,
        max_bytes: u64,
    ) -> Result<Vec<Record>, StoreError> {
        let mut found: BTreeMap<(Lsn, VolumeId), Record> = BTreeMap::new();
        let (mut bytes, upto) = (0, Cell::new(upto));
        self.visit_below(&self.pages_of(pg), (after, &upto), |record| {
            if record.lsn > upto.get() {
                return;
            }
            let weight = record.weight() as u64;
            if found
                .insert((record.lsn, record.origin), record.clone())
                .is_none()
            {
                bytes += weight;
            }
            while bytes > max_bytes && found.len() > 1 {
                if let Some((_, gone)) = found.pop_last() {
                    bytes -= gone.weight() as u64;
                    upto.set(upto.get().min(gone.lsn));
                }
            }
        })?;
        Ok(found.into_values().collect())
    }

    /// The pages with records in `(after, upto]` on any timeline. `None` if such records may have been garbage
    /// collected.
    pub fn pages_changed(
        &self,
        after: Lsn,
        upto: Lsn,
    ) -> Result<Option<BTreeSet<PageId>>, StoreError> {
        let mut pages = BTreeSet::new();
        self.visit_pages(&(PageId(0)..=PageId(u64::MAX)), after, |record| {
            pages.extend((record.lsn <= upto).then_some(record.page));
        })?;
        Ok((self.floor() <= after).then_some(pages))
    }

    /// The LSN of a protection group's last record at or below `lsn` on a timeline. It is read from the back link of
    /// the following record, so the result is `None` if this node lacks that record.
    pub fn last_upto(
        &self,
        pg: PgId,
        lsn: Lsn,
        history: &History,
    ) -> Result<Option<Lsn>, StoreError> {
        let mut last = None;
        self.visit(pg, lsn, |record| {
            if history.contains(record.origin, record.lsn) {
                last = last.or(Link::from(record).last_upto(lsn));
            }
        })?;
        Ok(last)
    }

    /// The back links of a protection group's records above `above`, from which a copy recomputes its SCL.
    pub fn links(&self, pg: PgId, above: Lsn) -> Result<Vec<Link>, StoreError> {
        let mut links: BTreeMap<(Lsn, VolumeId), Link> = BTreeMap::new();
        self.visit(pg, above, |record| {
            links.insert((record.lsn, record.origin), Link::from(record));
        })?;
        Ok(links.into_values().collect())
    }

    /// Returns, for each copy, the back links of its records above `min(SCL, VDL hint)`, unordered and possibly
    /// duplicated. `copies[i]` must be the copy of protection group `i`.
    ///
    /// Used when a node opens. Makes one pass over memory for all groups, and skips the layers that, according to the
    /// state file, have no such record [13].
    pub fn links_of_all(&self, copies: &[CopyState]) -> Result<Vec<Vec<Link>>, StoreError> {
        let state = self.state();
        let above: Vec<Lsn> = copies.iter().map(|c| c.scl.min(c.vdl_hint)).collect();
        let skippable_lsn = |c: &CopyState, above: &Lsn| state.skippable_upto(c).max(*above);
        let skippable_lsn: Vec<Lsn> = copies
            .iter()
            .zip(&above)
            .map(|(c, a)| skippable_lsn(c, a))
            .collect();
        let segment = self.config.segment_pages.max(1);
        let mut links = vec![Vec::new(); above.len()];
        let mut take = |record: &Record| {
            let pg = (record.page.0 / segment) as usize;
            if above.get(pg).is_some_and(|above| record.lsn > *above) {
                links[pg].push(Link::from(record));
            }
        };
        // Read memory before the layer set, so that a concurrent flush cannot hide records.
        self.memory()
            .iter()
            .for_each(|memory| memory.for_each(&mut take));
        let set = self.map.set();
        self.check_readable(&set)?;
        let lowest = skippable_lsn.iter().min().copied().unwrap_or(Lsn::MAX);
        let wanted = |block: &BlockEntry| {
            let first = (block.first_page / segment) as usize;
            let last = (block.last_page / segment) as usize;
            let groups = skippable_lsn.get(first..=last.min(skippable_lsn.len().wrapping_sub(1)));
            groups.is_some_and(|groups| {
                groups
                    .iter()
                    .any(|skippable_lsn| block.last_lsn > skippable_lsn.0)
            })
        };
        for layer in set.deltas.iter().filter(|l| l.footer.last_lsn > lowest) {
            visit_blocks(layer, &wanted, &mut take).inspect_err(|e| self.record_corruption(e))?;
        }
        Ok(links)
    }

    /// Fails if any layer could not be opened, since that layer could hold data for any page.
    pub(crate) fn check_readable(&self, set: &LayerSet) -> Result<(), StoreError> {
        match set.broken.first() {
            Some(broken) => Err(broken.unreadable()),
            None => Ok(()),
        }
    }

    /// Calls `each` for a group's records above `after`, unordered and possibly with duplicates.
    fn visit(&self, pg: PgId, after: Lsn, each: impl FnMut(&Record)) -> Result<(), StoreError> {
        self.visit_pages(&self.pages_of(pg), after, each)
    }

    /// Like [`visit`](Self::visit), for a range of pages.
    pub(crate) fn visit_pages(
        &self,
        pages: &RangeInclusive<PageId>,
        after: Lsn,
        each: impl FnMut(&Record),
    ) -> Result<(), StoreError> {
        self.visit_below(pages, (after, &Cell::new(Lsn::MAX)), each)
    }

    /// Like [`visit_pages`](Self::visit_pages), but skips layers that start above `upto`, which `each` may lower.
    /// Visits the oldest layers first, so that fetching the start of a long log does not read the rest.
    fn visit_below(
        &self,
        pages: &RangeInclusive<PageId>,
        (after, upto): (Lsn, &Cell<Lsn>),
        mut each: impl FnMut(&Record),
    ) -> Result<(), StoreError> {
        // Read memory before the layer set, so that a concurrent flush cannot hide records.
        for memory in self.memory() {
            memory.for_each_above(after, |r| {
                if pages.contains(&r.page) {
                    each(r);
                }
            });
        }
        let set = self.map.set();
        self.check_readable(&set)?;
        let overlaps =
            |l: &&Arc<Layer>| l.footer.last_lsn > after && l.footer.first_lsn <= upto.get();
        for layer in set.deltas.iter().rev().filter(overlaps) {
            visit_layer(layer, pages, after, &mut each)
                .inspect_err(|e| self.record_corruption(e))?;
        }
        Ok(())
    }

    /// Exports all images and records of a range of pages. Stops at about `max_bytes`, but not before the first page.
    pub fn export(
        &self,
        pages: RangeInclusive<PageId>,
        max_bytes: u64,
    ) -> Result<Export, StoreError> {
        self.export_pages(pages, max_bytes, None)
            .inspect_err(|e| self.record_corruption(e))
    }

    /// Like [`export`](Self::export), but omits data that no read at or above the GC horizon needs. `histories` must
    /// list every retained timeline. Without this filter, garbage can spread between copies faster than they collect
    /// it.
    pub fn export_needed(
        &self,
        pages: RangeInclusive<PageId>,
        max_bytes: u64,
        histories: &[Arc<History>],
    ) -> Result<Export, StoreError> {
        self.export_pages(pages, max_bytes, Some(histories))
            .inspect_err(|e| self.record_corruption(e))
    }

    fn export_pages(
        &self,
        pages: RangeInclusive<PageId>,
        max_bytes: u64,
        histories: Option<&[Arc<History>]>,
    ) -> Result<Export, StoreError> {
        let (first, last) = (*pages.start(), *pages.end());
        let mut export = Export::default();
        if first > last {
            return Ok(export);
        }
        self.check_all_unreleased(first, last)?;
        let memory = self.memory();
        let set = self.map.set();
        self.check_readable(&set)?;
        // Read the state after the layer set, so that none of these layers was compacted with a higher GC horizon.
        let state = self.state();
        (export.floor, export.floor_commit) = (state.floor, state.floor_commit);
        let roots = histories.map(|histories| Roots {
            histories: histories.to_vec(),
            vdl: Lsn::MAX,
            floor: state.floor,
        });
        let mut sources: Vec<Records> = Vec::new();
        for memory in memory {
            sources.push(Records::Memory(
                memory.sorted(|r| pages.contains(&r.page)).into_iter(),
            ));
        }
        for layer in &set.deltas {
            sources.push(Records::Layer(LayerRecords::new(
                layer.clone(),
                first,
                Arc::default(),
            )?));
        }
        let mut records = Merge::new(sources);
        let images: Result<Vec<_>, _> = set
            .images
            .iter()
            .map(|l| Images::new(l.clone(), first, Arc::default()))
            .collect();
        let mut images = Merge::new(images?);
        let (mut record, mut image) = (records.next()?, images.next()?);
        let (mut bytes, mut read) = (0, 0);
        loop {
            let heads = record
                .as_ref()
                .map(|r| r.page)
                .into_iter()
                .chain(image.as_ref().map(|(_, i)| i.page));
            let Some(page) = heads.min().filter(|page| *page <= last) else {
                return Ok(export);
            };
            if read > 0 && (bytes >= max_bytes || read / READ_FACTOR >= max_bytes) {
                export.next = Some(page);
                return Ok(export);
            }
            let mut chain = PageChain {
                page,
                images: Vec::new(),
                records: Vec::new(),
            };
            while let Some((layer, entry)) = image.take_if(|(_, i)| i.page == page) {
                read += u64::from(entry.len);
                let needed = roots
                    .as_ref()
                    .map(|roots| self.image_needed(&set, &entry, roots));
                if needed.unwrap_or(Ok(true))? {
                    let sealed = layer.image(&entry)?;
                    bytes += sealed.len() as u64;
                    chain.images.push(Image {
                        lsn: entry.lsn,
                        origin: entry.origin,
                        sealed,
                    });
                }
                image = images.next()?;
            }
            while let Some(one) = record.take_if(|r| r.page == page) {
                read += one.weight() as u64;
                chain.records.push(one);
                record = records.next()?;
            }
            if let Some(roots) = &roots {
                self.keep_needed(&set, page, &mut chain.records, roots)?;
            }
            for one in &chain.records {
                bytes += one.weight() as u64;
                export
                    .blobs
                    .extend(Op::blob_in(&one.op).filter(|b| !export.blobs.contains(b)));
            }
            if !chain.images.is_empty() || !chain.records.is_empty() {
                export.chains.push(chain);
            }
        }
    }
}

fn visit_layer(
    layer: &Layer,
    pages: &RangeInclusive<PageId>,
    after: Lsn,
    each: &mut impl FnMut(&Record),
) -> Result<(), StoreError> {
    let overlap = |first: u64, last: u64| first <= pages.end().0 && last >= pages.start().0;
    let wanted = |b: &BlockEntry| b.last_lsn > after.0 && overlap(b.first_page, b.last_page);
    visit_blocks(layer, &wanted, &mut |record| {
        if record.lsn > after && pages.contains(&record.page) {
            each(record);
        }
    })
}

/// Calls `each` for every record of the blocks that `wanted` accepts.
fn visit_blocks(
    layer: &Layer,
    wanted: &impl Fn(&BlockEntry) -> bool,
    each: &mut impl FnMut(&Record),
) -> Result<(), StoreError> {
    let meta = layer.meta()?;
    for block in meta.blocks.iter().filter(|b| wanted(b)) {
        for record in layer.records(block)? {
            each(&record?);
        }
    }
    Ok(())
}
