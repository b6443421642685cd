//! The scan cache: leaves by extent, sealed or plain, so that later scans need not read and decode them.
//!
//! An extent's pages are good for a read point if nothing has changed them between the read point that they were read for and
//! this one; the volume's change clock tells, for all commits of this owner go through it. A read point before a page's newest
//! record is not served from here.
//!
//! Of loaded data it keeps [only the columns](columns) that queries read. Other leaves are scanned in [runs], whose columns are kept
//! with the extent as long as there is room. Pages that are in use come first: columns are made of them, and pages are read.

pub(crate) mod columns;
pub(crate) mod extent;
pub(crate) mod loose;
pub(crate) mod redo;
pub(crate) mod runs;

use std::sync::Arc;

use aurora_page::{Lsn, PageId};
use aurora_scan::Job;
use aurora_store::{ColumnChoice, Scanned};
use rustc_hash::FxHashMap;

use crate::error::Error;
use crate::scan_cache::extent::{CachedExtent, ScanPoint, UsedPages};
use crate::scan_cache::loose::LooseLeaves;
use crate::scan_cache::redo::RecentRedo;
use crate::scan_cache::runs::CachedRun;
use crate::sync::Mutex;
use crate::sync::atomic::{AtomicU64, Ordering};

#[derive(Default)]
struct Extents {
    by_number: FxHashMap<u64, Arc<CachedExtent>>,
    /// Of pages and column runs.
    bytes: usize,
    /// Of the columns of their runs.
    column_bytes: usize,
    /// What columns may take that are being made.
    reserved: usize,
    bytes_max: usize,
    /// The last scan that has evicted what was not used lately.
    swept_by: u64,
}

impl Extents {
    fn all_bytes(&self) -> usize {
        self.bytes + self.column_bytes + self.reserved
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
    pub(crate) redo: RecentRedo,
    pub(crate) loose: LooseLeaves,
}

impl ScanCache {
    /// A scan begins, and there is so much room: its number.
    pub(crate) fn begin(&self, bytes_max: usize) -> u64 {
        self.fit(bytes_max);
        self.scans.fetch_add(1, Ordering::Relaxed) + 1
    }

    /// The number of the scan that began last.
    pub(crate) fn newest(&self) -> u64 {
        self.scans.load(Ordering::Relaxed)
    }

    /// There is so much room from now on. Where that is too little, a sixteenth more is given up than has to be: room goes page by page.
    pub(crate) fn fit(&self, bytes_max: usize) {
        let mut extents = self.extents.lock();
        extents.bytes_max = bytes_max;
        if extents.all_bytes() > bytes_max {
            extents.shrink_to(bytes_max - bytes_max / 16);
        }
    }

    /// How many of some extents it has nothing of.
    pub(crate) fn lacks(&self, extents: impl Iterator<Item = u64>) -> usize {
        let kept = &self.extents.lock().by_number;
        extents.filter(|extent| !kept.contains_key(extent)).count()
    }

    pub(crate) fn get(&self, extent: u64, scan: u64) -> Option<Arc<CachedExtent>> {
        let found = self.extents.lock().by_number.get(&extent).cloned()?;
        found.used_by.store(scan, Ordering::Relaxed);
        Some(found)
    }

    /// An extent as of a read point: what is kept of it and is still good, and the other pages as `read` gives them. It is
    /// kept for the next scan.
    pub(crate) fn renew(
        &self,
        used: UsedPages,
        kept: Option<&Arc<CachedExtent>>,
        point: &ScanPoint<'_>,
        read: impl FnOnce(&[PageId], Option<Arc<dyn ColumnChoice>>) -> Result<Vec<Scanned>, Error>,
    ) -> Result<Arc<CachedExtent>, Error> {
        let known = kept.map_or(Lsn::NONE, |kept| kept.good_to());
        let redo = self
            .redo
            .take(used.extent, point.history, (known, point.at));
        let kept = kept.map(|kept| &**kept);
        let renewed = Arc::new(CachedExtent::renewed(
            used,
            kept,
            redo.as_deref(),
            point,
            read,
        )?);
        // A look back must not take the place of what the present needs.
        let is_wanted = point.at >= known.min(point.volume.durable());
        if is_wanted
            && !self.put(used.extent, renewed.clone(), point.scan)
            && let Some(job) = point.job.filter(|_| kept.is_some())
        {
            // It may hold what only earlier scans have read.
            self.put(used.extent, Arc::new(renewed.only_for(job)), point.scan);
        }
        Ok(renewed)
    }

    /// Keeps an extent if there is room, or what has not been used lately makes some: a scan of more than fits keeps what it has,
    /// where throwing out the oldest would serve the next scan nothing. Returns whether it is kept.
    fn put(&self, extent: u64, entry: Arc<CachedExtent>, scan: u64) -> bool {
        entry.used_by.store(scan, Ordering::Relaxed);
        let mut extents = self.extents.lock();
        let bytes_max = extents.bytes_max;
        extents.remove(extent);
        extents.insert(extent, entry);
        if extents.all_bytes() > bytes_max && extents.column_bytes > 0 {
            extents.drop_columns(bytes_max);
        }
        // Once for each scan: a second search would find nothing more.
        if extents.bytes > bytes_max && std::mem::replace(&mut extents.swept_by, scan) != scan {
            extents.retain_if(|old| old.used_by.load(Ordering::Relaxed) + 1 >= scan);
        }
        let fits = extents.bytes <= bytes_max;
        if !fits {
            extents.remove(extent);
        }
        fits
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
            extents.reserved += most;
        }
        runs.iter().for_each(|run| run.make(job));
        let mut extents = self.extents.lock();
        extents.reserved -= most;
        extents.count_columns(extent);
    }

    /// Bytes kept.
    pub(crate) fn bytes(&self) -> usize {
        let extents = self.extents.lock();
        extents.bytes + extents.column_bytes
    }
}
