//! The scan cache: leaves by extent, compressed or plain, so that later scans need not read and decode them.
//!
//! A cached page is valid at a later read point if it has not changed since it was read. The volume's *change clock*
//! decides that: it bounds the LSN of each page's last change, and sees all commits of this process. A read point
//! before the page's newest record is a miss.
//!
//! ```text
//!   cached: page LSN 40, read at 50     change clock: last change at 40    read at 70 -> hit; at 30 -> miss
//!                                       change clock: last change at 60    read at 70 -> miss; at 45 -> hit
//! ```
//! For column runs, the cache keeps [only the columns](columns) that queries read. Other leaves are scanned in groups,
//! called [runs]. The columns extracted from those leaves are cached too if the budget allows. Extracted columns are
//! evicted before pages, because they can be rebuilt without I/O.

pub(crate) mod columns;
pub mod extent;
pub mod loose;
pub(crate) mod redo;
pub(crate) mod runs;

use std::sync::Arc;

use aurora_os::error::Result;
use aurora_os::sync::Mutex;
use aurora_os::sync::atomic::{AtomicU64, Ordering};
use aurora_page::{Lsn, PageId};
use aurora_scan::Job;
use aurora_store::{ColumnChoice, Scanned};
use rustc_hash::FxHashMap;

use crate::scan_cache::extent::{CachedExtent, ScanPoint, UsedPages};
use crate::scan_cache::loose::LooseLeaves;
use crate::scan_cache::redo::RecentRedo;
use crate::scan_cache::runs::CachedRun;

#[derive(Default)]
struct Extents {
    by_number: FxHashMap<u64, Arc<CachedExtent>>,
    /// The bytes of pages and column runs.
    bytes: usize,
    /// The bytes of columns extracted from leaves.
    column_bytes: usize,
    /// The bytes reserved for extractions in progress.
    reserved: usize,
    bytes_max: usize,
    /// The last scan that evicted unused extents.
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

    /// Recounts the bytes of an extent's extracted columns. The entry may share runs with the one that it replaced, and
    /// a scan that still uses the old entry may have extracted more columns into them.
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
        let evicted = extents
            .filter(|(_, old)| !is_kept(old))
            .map(|(extent, _)| *extent);
        for extent in evicted.collect::<Vec<_>>() {
            self.remove(extent);
        }
    }

    /// Evicts extracted columns, and then the least recently used extents.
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

    /// Evicts extracted columns, least recently used first, until the cache fits in `bytes_max` or none are left.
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
            *entry = Arc::new(entry.without_extracted_columns());
            self.column_bytes -= bytes;
            over = over.saturating_sub(bytes);
        }
    }
}

/// The cached extents of one volume.
#[derive(Default)]
pub struct ScanCache {
    extents: Mutex<Extents>,
    scans: AtomicU64,
    /// The recent redo, which brings cached leaves up to date.
    pub redo: RecentRedo,
    /// The leaves that are candidates for repacking.
    pub loose: LooseLeaves,
}

impl ScanCache {
    /// Sets the cache's memory budget at the start of a scan, and returns the scan's sequence number.
    pub fn begin(&self, bytes_max: usize) -> u64 {
        self.fit(bytes_max);
        self.scans.fetch_add(1, Ordering::Relaxed) + 1
    }

    /// Returns the sequence number of the most recently started scan.
    pub(crate) fn newest(&self) -> u64 {
        self.scans.load(Ordering::Relaxed)
    }

    /// Sets the budget. If the cache exceeds it, evicts an extra sixteenth, because the budget tends to shrink page by
    /// page.
    pub(crate) fn fit(&self, bytes_max: usize) {
        let mut extents = self.extents.lock();
        extents.bytes_max = bytes_max;
        if extents.all_bytes() > bytes_max {
            extents.shrink_to(bytes_max - bytes_max / 16);
        }
    }

    /// Returns how many of these extents are not cached at all.
    pub(crate) fn lacks(&self, extents: impl Iterator<Item = u64>) -> usize {
        let kept = &self.extents.lock().by_number;
        extents.filter(|extent| !kept.contains_key(extent)).count()
    }

    /// Returns a cached extent, and marks it as used by `scan`.
    pub fn get(&self, extent: u64, scan: u64) -> Option<Arc<CachedExtent>> {
        let found = self.extents.lock().by_number.get(&extent).cloned()?;
        found.used_by.store(scan, Ordering::Relaxed);
        Some(found)
    }

    /// Returns an extent as of a read point, and caches it. Reuses the valid parts of the earlier cache entry `kept`,
    /// and calls `read` for the rest.
    pub fn renew(
        &self,
        used: UsedPages,
        kept: Option<&Arc<CachedExtent>>,
        point: &ScanPoint<'_>,
        read: impl FnOnce(&[PageId], Option<Arc<dyn ColumnChoice>>) -> Result<Vec<Scanned>>,
    ) -> Result<Arc<CachedExtent>> {
        let known = kept.map_or(Lsn::NONE, |kept| kept.valid_upto());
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
        // A historical read must not replace a newer entry.
        let is_wanted = point.at >= known.min(point.volume.durable());
        if is_wanted
            && !self.put(used.extent, renewed.clone(), point.scan)
            && let Some(job) = point.job.filter(|_| kept.is_some())
        {
            // The entry did not fit. Retry without the data that only earlier scans needed.
            self.put(used.extent, Arc::new(renewed.only_for(job)), point.scan);
        }
        Ok(renewed)
    }

    /// Caches an extent if it fits after evicting those that neither this scan nor the previous one used. Returns
    /// whether it is cached. With plain LRU, repeated scans of a table larger than the cache would never hit.
    fn put(&self, extent: u64, entry: Arc<CachedExtent>, scan: u64) -> bool {
        entry.used_by.store(scan, Ordering::Relaxed);
        let mut extents = self.extents.lock();
        let bytes_max = extents.bytes_max;
        extents.remove(extent);
        extents.insert(extent, entry);
        if extents.all_bytes() > bytes_max && extents.column_bytes > 0 {
            extents.drop_columns(bytes_max);
        }
        // Evict unused extents only once per scan, because a second pass would find no more.
        if extents.bytes > bytes_max && std::mem::replace(&mut extents.swept_by, scan) != scan {
            extents.retain_if(|old| old.used_by.load(Ordering::Relaxed) + 1 >= scan);
        }
        let fits = extents.bytes <= bytes_max;
        if !fits {
            extents.remove(extent);
        }
        fits
    }

    /// Extracts the columns that a plan reads from an extent's runs, if the extent is cached, the runs were scanned
    /// before, and the budget allows.
    pub(crate) fn extract_columns(&self, extent: u64, entry: &Arc<CachedExtent>, job: &Job) {
        let runs = entry.runs().iter().filter(|run| run.lacks(job));
        let runs: Vec<&Arc<CachedRun>> = runs.collect();
        if runs.is_empty() {
            return;
        }
        let most: usize = runs.iter().map(|run| run.build_bytes_max(job)).sum();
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

    /// Returns the size of the cache.
    pub(crate) fn bytes(&self) -> usize {
        let extents = self.extents.lock();
        extents.bytes + extents.column_bytes
    }
}
