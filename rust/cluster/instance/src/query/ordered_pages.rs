//! Reads leaves for ordered scans: from the scan cache, the buffer pool, or storage.
//!
//! If a unit of work needs most leaves of an extent, the whole extent is read and cached, as in parallel query.
//! Otherwise only the needed leaves are read. A scan that only filters and selects columns reads those columns of
//! column runs, in place of their leaves.

use std::collections::VecDeque;
use std::sync::Arc;

use aurora_engine::LeafInRange;
use aurora_os::error::Result;
use aurora_os::util::interrupt::Interrupt;
use aurora_page::{Lsn, ObjectId, OverflowRef, Page, PageId};
use aurora_proto::Volume;
use aurora_redo::PgId;
use aurora_scan::{Job, PageReader, prefetch_value};
use aurora_store::{ColumnChoice, ScanPage, Scanned};
use aurora_volume::link::pace::RoundRobin;
use aurora_volume::link::scan::ScanReads;
use parking_lot::Mutex;
use rustc_hash::FxHashMap;

use crate::query::Query;
use crate::query::fold::{Caller, Folds};
use crate::query::head::used_of;
use crate::query::leaf_batches::{Leaves, LoadedLeaf, RunLeaves};
use crate::query::link::Reach;
use crate::query::message::ScanFault;
use crate::query::ordered::{Asked, OverLink, ScanHead};
use crate::query::run::Site;
use crate::query::scan::WhenFull;
use crate::query::stats::{NodeReport, ScanReport};
use crate::scan_cache::extent::{CachedExtent, ScanPoint, UsedPages};

/// Reading a few columns of an extent pays if a unit of work needs so many of its leaves.
const RUN_LEAVES_MIN: usize = 8;
/// A reply to another process ends once it reaches this size, which is well below the message size limit.
const REPLY_BYTES_MAX: usize = 128 << 20;
/// The limit for a query with `HAVING`. It is higher because the filter applies only if one reply covers all extents.
const FILTERED_BYTES_MAX: usize = 256 << 20;

/// The source of leaves for one ordered scan.
pub struct LeafPages {
    query: Arc<Query>,
    table: ObjectId,
    reads: ScanReads,
    /// The scan's sequence number, which the scan cache uses to track recent use.
    number: u64,
    /// The extent maps read so far.
    maps: Mutex<FxHashMap<PageId, Arc<Page>>>,
}

/// The extent of the most recently read leaf, remembered because it probably contains the next leaf too.
pub struct LastExtent {
    number: u64,
    extent: Arc<CachedExtent>,
}

impl LastExtent {
    /// Prefetches the pages after `id` into the CPU cache. After a bulk load, they are the next leaves.
    pub(crate) fn look_ahead(&self, id: PageId, reader: &PageReader) {
        let pages = &self.extent.pages;
        if let [next, later, ..] = &pages[pages.partition_point(|page| page.id <= id)..] {
            prefetch_value(&*later.page);
            if let ScanPage::Sealed { leaf, .. } = &*next.page {
                reader.prefetch(leaf);
            }
        }
    }
}

impl LeafPages {
    /// Opens a table's leaves, once the read point `at` is durable.
    pub fn open(
        query: &Arc<Query>,
        (table, at): (ObjectId, Lsn),
        interrupt: Interrupt<'_>,
    ) -> Result<LeafPages> {
        query.volume.wait(at, interrupt)?;
        Ok(LeafPages {
            reads: ScanReads::new(query.storage.link.clone(), query.volume.history(), at),
            query: query.clone(),
            table,
            number: query.instances.scans.newest(),
            maps: Mutex::default(),
        })
    }

    /// Returns an uncompressed page from the buffer pool, or reads it from storage.
    fn resident_or_read(&self, id: PageId) -> Result<Arc<Page>> {
        if let Some(page) = self.query.instances.writer().resident(id, self.reads.at) {
            return Ok(page);
        }
        let page = self
            .query
            .storage
            .fetcher
            .page(&self.query.volume, id, self.reads.at)?;
        Ok(Arc::new(page))
    }

    fn point<'a>(&'a self, job: Option<&'a Arc<Job>>) -> ScanPoint<'a> {
        ScanPoint {
            volume: &*self.query.volume,
            history: &self.reads.history,
            at: self.reads.at,
            scan: self.number,
            job,
        }
    }

    /// Returns the cache's entry for an extent, and remembers it in `last`.
    fn cached<'l>(
        &self,
        number: u64,
        last: &'l mut Option<LastExtent>,
    ) -> Option<&'l Arc<CachedExtent>> {
        if last.as_ref().is_none_or(|last| last.number != number) {
            let extent = self.query.instances.scans.get(number, self.number);
            *last = extent.map(|extent| LastExtent { number, extent });
        }
        last.as_ref().map(|last| &last.extent)
    }

    /// Reads all used pages of an extent, reusing the valid ones in the earlier cache entry `kept`. `None` if the table
    /// does not own the extent.
    fn extent(
        &self,
        number: u64,
        kept: Option<&Arc<CachedExtent>>,
        point: &ScanPoint<'_>,
    ) -> Result<Option<Arc<CachedExtent>>> {
        let query = &self.query;
        let Some(bits) = self.used_pages(number)? else {
            return Ok(None);
        };
        let first = PageId(query.volume.geometry().page_range(number).start);
        let read = |missing: &[PageId], choice| self.read(number, missing, choice);
        let used = UsedPages {
            extent: number,
            first,
            bits,
        };
        (query.instances.scans)
            .renew(used, kept, point, read)
            .map(Some)
    }

    /// Returns the bitmap of an extent's used pages, or `None` if the table does not own the extent.
    fn used_pages(&self, extent: u64) -> Result<Option<u64>> {
        let (map, index) = self.query.volume.geometry().map_position(extent);
        let known = self.maps.lock().get(&map).cloned();
        let page = match known {
            Some(page) => page,
            None => {
                let page = self
                    .query
                    .instances
                    .serve(|engine| engine.page_at(map, self.reads.at))?;
                self.maps.lock().insert(map, page.clone());
                page
            }
        };
        used_of(&page, index, self.table)
    }

    /// Reads the given pages of an extent. Extents are assigned to nodes round-robin, skipping slow ones.
    fn read(
        &self,
        extent: u64,
        pages: &[PageId],
        choice: Option<Arc<dyn ColumnChoice>>,
    ) -> Result<Vec<Scanned>> {
        let geometry = self.query.volume.geometry();
        let segment = geometry.segment_of(PageId(geometry.page_range(extent).start));
        let turn = RoundRobin {
            holders: &self.reads.holders(PgId(segment as u32)),
            position: extent as usize,
        };
        let check_cancelled = || self.query.storage.check_open();
        let read = self.reads.pages(pages, choice, turn, &check_cancelled)?;
        Ok(read.into_iter().map(|read| read.found).collect())
    }
}

impl Leaves for LeafPages {
    fn run(
        &self,
        job: &Arc<Job>,
        next: &VecDeque<LeafInRange>,
        last: &mut Option<LastExtent>,
    ) -> Result<Option<RunLeaves>> {
        self.query.storage.check_open()?;
        let geometry = self.query.volume.geometry();
        let uncut = next
            .iter()
            .take_while(|leaf| !leaf.is_cut)
            .map(|leaf| leaf.page);
        let first = uncut.clone().next();
        let Some((first, number)) = first.and_then(|id| Some((id, geometry.extent_of(id)?))) else {
            return Ok(None);
        };
        let wanted = uncut.take_while(|id| geometry.extent_of(*id) == Some(number));
        let (kept, point) = (self.cached(number, last), self.point(Some(job)));
        let mut found = kept.and_then(|kept| kept.run_with(wanted.clone(), &point));
        let is_resident = |id| {
            self.query
                .instances
                .writer()
                .resident(id, self.reads.at)
                .is_some()
        };
        if found.is_none()
            && kept.is_none_or(|kept| kept.page(first, &point).is_none())
            && let Some(later) = wanted.clone().nth(RUN_LEAVES_MIN - 1)
            && !(is_resident(first) && is_resident(later))
            && let Some(extent) = self.extent(number, kept, &point)?
        {
            found = extent.run_with(wanted, &point);
            *last = Some(LastExtent { number, extent });
        }
        // The leaves of a run with an older schema are converted one by one.
        Ok(found.filter(|(run, _)| {
            run.head.object() == self.table
                && (run.run.serves(job) || run.excluding_zone_map(job).is_some())
        }))
    }

    fn get(
        &self,
        leaf_ref: LeafInRange,
        next: &VecDeque<LeafInRange>,
        last: &mut Option<LastExtent>,
        _: Interrupt<'_>,
    ) -> Result<LoadedLeaf> {
        self.query.storage.check_open()?;
        let id = leaf_ref.page;
        let geometry = self.query.volume.geometry();
        let Some(number) = geometry.extent_of(id).filter(|_| !leaf_ref.is_cut) else {
            // A leaf at a range bound is searched by key, which needs the uncompressed form.
            return self.resident_or_read(id).map(LoadedLeaf::Pooled);
        };
        let (kept, point) = (self.cached(number, last), self.point(None));
        if let Some(page) = kept.and_then(|kept| kept.page(id, &point)) {
            return LoadedLeaf::of(page);
        }
        if let Some(page) = self.query.instances.writer().resident(id, self.reads.at) {
            return Ok(LoadedLeaf::Pooled(page));
        }
        let wanted = next
            .iter()
            .take_while(|leaf_ref| geometry.extent_of(leaf_ref.page) == Some(number));
        if wanted.count() as u64 >= geometry.page_range(number).count() as u64 / 2
            && let Some(extent) = self.extent(number, kept, &point)?
        {
            let found = extent.page(id, &point);
            *last = Some(LastExtent { number, extent });
            if let Some(page) = found {
                return LoadedLeaf::of(page);
            }
        }
        match self.read(number, &[id], None)?.pop() {
            Some(Scanned::Page(_, page) | Scanned::LeafOfRun(_, page)) => {
                LoadedLeaf::of(Arc::new(page))
            }
            _ => unreachable!("a read without a choice of columns gives each page"),
        }
    }

    fn read_overflow(&self, reference: OverflowRef, _: Interrupt<'_>) -> Result<Vec<u8>> {
        self.query.instances.read_long(reference, self.reads.at)
    }

    fn report(&self, report: &mut ScanReport) {
        report.nodes = NodeReport::of_all(self.reads.names().zip(self.reads.take_totals()));
        report.fallback_pages = self.reads.take_fallback_pages();
    }
}

impl ScanHead for LeafPages {
    fn reach(&self) -> Option<Reach> {
        self.query.reach()
    }

    fn with_link(&self, _: PageId, _: Interrupt<'_>, ask: OverLink<'_>) -> Asked {
        self.query.storage.check_open()?;
        let point = (self.reads.at, &*self.reads.history);
        self.query.on_servers(point, |it| ask(&mut it.link()))
    }
}

impl Site for LeafPages {
    fn fold(
        &self,
        job: &Arc<Job>,
        extents: &[UsedPages],
        is_filtered: bool,
        caller: Caller<'_>,
    ) -> Result<Folds, ScanFault> {
        let when_full = WhenFull::Stop(match is_filtered {
            true => FILTERED_BYTES_MAX,
            false => REPLY_BYTES_MAX,
        });
        let parts = (self.table, extents.to_vec());
        let point = (self.reads.at, self.reads.history.clone());
        Ok((self.query)
            .fold_parts(parts, (job, when_full), point, caller)?
            .0)
    }

    fn leaves(&self) -> Option<(&dyn Leaves, usize)> {
        Some((self, REPLY_BYTES_MAX))
    }
}
