//! The scan cache: leaves by extent, sealed or plain, so that later scans need not read and decode them.
//!
//! An extent's pages are good for a read point if nothing has changed them between the read point that they were read for and
//! this one; the volume's change clock tells, for all commits of this owner go through it. A read point before a page's newest
//! record is not served from here.
//!
//! Scans read the leaves of an extent in [runs](crate::scan_cache::runs), whose columns are kept with the extent as long as there is room.
//! Pages that are in use come first: columns are made of them, and pages are read.

pub(crate) mod runs;

use std::sync::{Arc, OnceLock};

use aurora_page::{Lsn, PageId, PageKind};
use aurora_proto::Volume;
use aurora_redo::History;
use aurora_scan::{Job, ZoneMap};
use aurora_store::ScanPage;
use rustc_hash::FxHashMap;

use crate::error::Error;
use crate::scan_cache::runs::{CachedRun, leaf_bytes, runs_of};
use crate::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use crate::sync::{Mutex, planted};
use crate::volume::EmbeddedVolume;

/// What a scan looks at.
pub(crate) struct ScanPoint<'a> {
    pub(crate) volume: &'a EmbeddedVolume,
    pub(crate) history: &'a Arc<History>,
    pub(crate) at: Lsn,
    /// The scan's number in the cache.
    pub(crate) scan: u64,
}

/// One page and what it was read as.
pub(crate) struct CachedPage {
    pub(crate) id: PageId,
    pub(crate) page: Arc<ScanPage>,
}

/// The pages of an extent that were in use.
pub(crate) struct CachedExtent {
    history: Arc<History>,
    used: u64,
    pub(crate) pages: Vec<CachedPage>,
    /// Of its leaves, if all of them are sealed and nothing has changed them since.
    pub(crate) zones: Option<ZoneMap>,
    /// The newest record of any of them.
    newest: Lsn,
    /// The highest read point that they are known to be good for.
    good_to: AtomicU64,
    bytes: usize,
    /// The scan that used it last.
    used_by: AtomicU64,
    /// Its leaves, once a query has asked for them.
    runs: OnceLock<Vec<Arc<CachedRun>>>,
    /// What their columns count for in the cache, under its lock.
    column_bytes: AtomicUsize,
}

impl CachedExtent {
    /// `runs` are those of the pages that were here before, if they are known.
    fn new(
        point: &ScanPoint<'_>,
        used: u64,
        pages: Vec<CachedPage>,
        runs: Option<&Vec<Arc<CachedRun>>>,
    ) -> CachedExtent {
        let newest = pages.iter().map(|cached| cached.page.lsn()).max();
        let bytes = pages.iter().map(|cached| bytes_of(&cached.page)).sum();
        let good_to = match planted("what was read is good up to now") {
            true => point.volume.vdl(),
            false => point.at,
        };
        let runs = runs.map(|runs| runs_of(pages.iter().map(|cached| &cached.page), runs));
        CachedExtent {
            history: point.history.clone(),
            used,
            newest: newest.unwrap_or(Lsn::NONE),
            zones: zones_of(&pages),
            pages,
            good_to: AtomicU64::new(good_to.0),
            bytes,
            used_by: AtomicU64::new(0),
            runs: runs.map_or_else(OnceLock::new, OnceLock::from),
            column_bytes: AtomicUsize::new(0),
        }
    }

    /// Its leaves.
    pub(crate) fn runs(&self) -> &[Arc<CachedRun>] {
        let pages = self.pages.iter().map(|cached| &cached.page);
        self.runs.get_or_init(|| runs_of(pages, &[]))
    }

    /// The same without columns.
    fn bare(&self) -> CachedExtent {
        let pages = self.pages.iter().map(|cached| CachedPage {
            id: cached.id,
            page: cached.page.clone(),
        });
        CachedExtent {
            history: self.history.clone(),
            used: self.used,
            pages: pages.collect(),
            zones: self.zones.clone(),
            newest: self.newest,
            good_to: AtomicU64::new(self.good_to.load(Ordering::Acquire)),
            bytes: self.bytes,
            used_by: AtomicU64::new(self.used_by.load(Ordering::Relaxed)),
            runs: OnceLock::new(),
            column_bytes: AtomicUsize::new(0),
        }
    }

    /// Whether the pages are those of the read point.
    pub(crate) fn serves(&self, used: u64, point: &ScanPoint<'_>) -> bool {
        let (at, clock) = (point.at, &point.volume.changes);
        if self.used != used || self.newest > at || !Arc::ptr_eq(&self.history, point.history) {
            return false;
        }
        let good_to = Lsn(self.good_to.load(Ordering::Acquire));
        if at <= good_to {
            return true;
        }
        let is_changed = |cached: &CachedPage| clock.newest(cached.id) > good_to;
        if self.pages.iter().any(is_changed) {
            return false;
        }
        // Whatever is up to `at` is in the clock already, so none of it changed them.
        self.good_to.fetch_max(at.0, Ordering::AcqRel);
        true
    }

    /// The page, if it is that of the read point though others are not.
    pub(crate) fn page(&self, id: PageId, point: &ScanPoint<'_>) -> Option<Arc<ScanPage>> {
        if !Arc::ptr_eq(&self.history, point.history) {
            return None;
        }
        let (at, clock) = (point.at, &point.volume.changes);
        let good_to = Lsn(self.good_to.load(Ordering::Acquire));
        let found = self.pages.iter().find(|cached| cached.id == id)?;
        let unchanged = at <= good_to || clock.newest(id) <= good_to;
        (unchanged && found.page.lsn() <= at).then(|| found.page.clone())
    }
}

fn zones_of(pages: &[CachedPage]) -> Option<ZoneMap> {
    let mut sealed = Vec::with_capacity(pages.len());
    for cached in pages {
        match &*cached.page {
            ScanPage::Sealed { leaf, .. } => sealed.push(leaf),
            ScanPage::Patched(_) => return None,
            ScanPage::Plain(page) if page.kind() == PageKind::Leaf => return None,
            // Inner nodes and overflow pages, which no scan looks at.
            ScanPage::Plain(_) => {}
        }
    }
    ZoneMap::of(sealed)
}

fn bytes_of(page: &ScanPage) -> usize {
    leaf_bytes(page) + 200
}

#[derive(Default)]
struct Extents {
    by_number: FxHashMap<u64, Arc<CachedExtent>>,
    /// Of pages.
    bytes: usize,
    /// Of the columns of their runs.
    column_bytes: usize,
    /// What columns may take that are being made.
    deferred_sync: usize,
    bytes_max: usize,
}

impl Extents {
    fn all_bytes(&self) -> usize {
        self.bytes + self.column_bytes + self.deferred_sync
    }

    fn insert(&mut self, extent: u64, entry: Arc<CachedExtent>) {
        self.bytes += entry.bytes;
        self.by_number.insert(extent, entry);
        self.count_columns(extent);
    }

    /// Counts what an extent's columns take now: those of its runs that an earlier entry has too may have been made by way of that.
    fn count_columns(&mut self, extent: u64) {
        let Some(entry) = self.by_number.get(&extent) else {
            return;
        };
        let runs = entry.runs.get().into_iter().flatten();
        let bytes = runs.map(|run| run.column_bytes()).sum();
        self.column_bytes += bytes;
        self.column_bytes -= entry.column_bytes.swap(bytes, Ordering::Relaxed);
    }

    fn remove(&mut self, extent: u64) {
        if let Some(old) = self.by_number.remove(&extent) {
            self.bytes -= old.bytes;
            self.column_bytes -= old.column_bytes.load(Ordering::Relaxed);
        }
    }

    fn retain_if(&mut self, is_kept: impl Fn(&CachedExtent) -> bool) {
        let extents = self.by_number.iter();
        let gone = extents
            .filter(|(_, old)| !is_kept(old))
            .map(|(extent, _)| *extent);
        for extent in gone.collect::<Vec<_>>() {
            self.remove(extent);
        }
    }

    /// Gives up columns, and then the extents that were not used for longest.
    fn shrink_to(&mut self, bytes_max: usize) {
        self.drop_columns(bytes_max);
        let extents = self.by_number.iter();
        let mut by_use: Vec<_> = extents
            .map(|(extent, entry)| (entry.used_by.load(Ordering::Relaxed), *extent))
            .collect();
        by_use.sort_unstable();
        for (_, extent) in by_use {
            if self.bytes <= bytes_max {
                break;
            }
            self.remove(extent);
        }
    }

    /// Gives up columns until all is within a budget, or none are left: first those of extents that were not used for longest.
    fn drop_columns(&mut self, bytes_max: usize) {
        let mut over = self.all_bytes().saturating_sub(bytes_max);
        let with_columns = self.by_number.iter_mut().filter_map(|(_, entry)| {
            let bytes = entry.column_bytes.load(Ordering::Relaxed);
            (bytes > 0).then(|| (entry.used_by.load(Ordering::Relaxed), bytes, entry))
        });
        let mut with_columns: Vec<_> = with_columns.collect();
        with_columns.sort_by_key(|(used_by, ..)| *used_by);
        for (_, bytes, entry) in with_columns {
            if over == 0 {
                break;
            }
            *entry = Arc::new(entry.bare());
            self.column_bytes -= bytes;
            over = over.saturating_sub(bytes);
        }
    }
}

/// See the module.
#[derive(Default)]
pub(crate) struct ScanCache {
    extents: Mutex<Extents>,
    scans: AtomicU64,
}

impl ScanCache {
    /// A scan begins, and there is so much room: its number.
    pub(crate) fn begin(&self, bytes_max: usize) -> u64 {
        self.fit(bytes_max);
        self.scans.fetch_add(1, Ordering::Relaxed) + 1
    }

    /// There is so much room from now on. Where that is too little, a sixteenth more is given up than has to be: room goes page by page.
    pub(crate) fn fit(&self, bytes_max: usize) {
        let mut extents = self.extents.lock();
        extents.bytes_max = bytes_max;
        if extents.all_bytes() > bytes_max {
            extents.shrink_to(bytes_max - bytes_max / 16);
        }
    }

    pub(crate) fn get(&self, extent: u64, scan: u64) -> Option<Arc<CachedExtent>> {
        let found = self.extents.lock().by_number.get(&extent).cloned()?;
        found.used_by.store(scan, Ordering::Relaxed);
        Some(found)
    }

    /// An extent's pages that are in use, as of a read point: what is kept of them and is still good, and the others as `read` gives them,
    /// in the order in which it is asked for them. They are kept for the next scan.
    pub(crate) fn renew(
        &self,
        (extent, first, used): (u64, PageId, u64),
        kept: Option<&Arc<CachedExtent>>,
        point: &ScanPoint<'_>,
        read: impl FnOnce(&[PageId]) -> Result<Vec<Arc<ScanPage>>, Error>,
    ) -> Result<Arc<CachedExtent>, Error> {
        let mut pages = Vec::with_capacity(used.count_ones() as usize);
        let mut missing = Vec::new();
        for bit in (0..64).filter(|bit| used >> bit & 1 == 1) {
            let id = PageId(first.0 + bit);
            match kept.and_then(|kept| kept.page(id, point)) {
                Some(page) => pages.push(CachedPage { id, page }),
                None => missing.push(id),
            }
        }
        if !missing.is_empty() {
            let read = missing.iter().zip(read(&missing)?);
            pages.extend(read.map(|(id, page)| CachedPage { id: *id, page }));
            pages.sort_unstable_by_key(|cached| cached.id);
        }
        let runs = kept.and_then(|kept| kept.runs.get());
        let renewed = Arc::new(CachedExtent::new(point, used, pages, runs));
        // A look back must not take the place of what the present needs.
        if point.at >= point.volume.vdl() || kept.is_none() {
            self.put(extent, &renewed, point.scan);
        }
        Ok(renewed)
    }

    /// Keeps an extent if there is room, or what has not been used lately makes some: a scan of more than fits keeps what it has,
    /// where throwing out the oldest would serve the next scan nothing.
    fn put(&self, extent: u64, entry: &Arc<CachedExtent>, scan: u64) {
        entry.used_by.store(scan, Ordering::Relaxed);
        let mut extents = self.extents.lock();
        let bytes_max = extents.bytes_max;
        extents.remove(extent);
        extents.insert(extent, entry.clone());
        if extents.all_bytes() > bytes_max {
            extents.drop_columns(bytes_max);
        }
        if extents.bytes > bytes_max {
            extents.retain_if(|old| old.used_by.load(Ordering::Relaxed) + 1 >= scan);
        }
        if extents.bytes > bytes_max {
            extents.remove(extent);
        }
    }

    /// Makes the columns that a plan reads of an extent's runs, if the extent is kept, these are scanned again, and there is room.
    pub(crate) fn make_columns(&self, extent: u64, entry: &Arc<CachedExtent>, job: &Job) {
        let runs = entry.runs().iter().filter(|run| run.lacks(job));
        let runs: Vec<&Arc<CachedRun>> = runs.collect();
        if runs.is_empty() {
            return;
        }
        let most: usize = runs.iter().map(|run| run.most_bytes(job)).sum();
        {
            let mut extents = self.extents.lock();
            let kept = extents.by_number.get(&extent);
            let is_kept = kept.is_some_and(|kept| Arc::ptr_eq(kept, entry));
            if !is_kept || extents.all_bytes() + most > extents.bytes_max {
                return;
            }
            extents.deferred_sync += most;
        }
        runs.iter().for_each(|run| run.make(job));
        let mut extents = self.extents.lock();
        extents.deferred_sync -= most;
        extents.count_columns(extent);
    }

    /// Bytes kept.
    pub(crate) fn bytes(&self) -> usize {
        let extents = self.extents.lock();
        extents.bytes + extents.column_bytes
    }
}
