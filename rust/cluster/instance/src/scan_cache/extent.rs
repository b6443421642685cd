//! The scan cache's entry for one extent: its pages and its column runs.

use std::ops::Range;
use std::sync::{Arc, OnceLock};

use aurora_os::error::{Error, Result};
use aurora_os::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use aurora_os::sync::planted;
use aurora_page::{Lsn, ObjectId, PageId, PageKind};
use aurora_proto::Volume;
use aurora_redo::{History, Record};
use aurora_scan::{Job, ZoneMap};
use aurora_store::{ColumnChoice, ScanPage, Scanned};
use aurora_volume::volume::ClusterVolume;

use crate::scan_cache::columns::{ColumnRun, MissingColumns};
use crate::scan_cache::runs::{CachedRun, leaf_bytes, runs_of, table_of};

/// Tells when pages last changed, so that the cache can check whether its versions are still valid.
pub trait Changes {
    /// Returns an upper bound on the LSN of the page's last change. The bound covers at least all changes up to the
    /// scan's read point.
    fn newest(&self, page: PageId) -> Lsn;
    /// Returns the durable LSN, which is the highest possible read point.
    fn durable(&self) -> Lsn;
}

impl Changes for ClusterVolume {
    fn newest(&self, page: PageId) -> Lsn {
        self.changes.newest(page)
    }

    fn durable(&self) -> Lsn {
        self.vdl()
    }
}

/// A scan's read point and plan.
pub struct ScanPoint<'a> {
    /// Tells when each page last changed.
    pub volume: &'a dyn Changes,
    /// The timeline that the scan reads.
    pub history: &'a Arc<History>,
    /// The read point.
    pub at: Lsn,
    /// The scan's sequence number, which the cache uses to track recent use.
    pub scan: u64,
    /// The plan of a parallel query, which reads columns. Without one the scan reads whole leaves.
    pub job: Option<&'a Arc<Job>>,
}

/// The pages of an extent that are in use.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct UsedPages {
    /// The extent's index.
    pub extent: u64,
    /// Its first page.
    pub first: PageId,
    /// A bitmap in which bit `i` is set if page `first + i` is in use.
    pub bits: u64,
}

impl UsedPages {
    fn bit(&self, page: PageId) -> u64 {
        1 << (page.0 - self.first.0)
    }

    fn bits_of(&self, run: &ColumnRun) -> u64 {
        run.pages().fold(0, |bits, (page, _)| bits | self.bit(page))
    }

    /// Returns the used pages whose bits are set in `bits`.
    pub(crate) fn among(self, bits: u64) -> impl Iterator<Item = PageId> {
        let set = (0..64).filter(move |bit| (self.bits & bits) >> bit & 1 == 1);
        set.map(move |bit| PageId(self.first.0 + bit))
    }
}

/// One cached page.
#[derive(Clone)]
pub(crate) struct CachedPage {
    pub(crate) id: PageId,
    pub(crate) page: Arc<ScanPage>,
    /// Whether this leaf is also part of a column run. If so, only ordered scans use it; parallel query reads the run.
    is_of_run: bool,
}

/// The cached contents of one extent.
pub struct CachedExtent {
    history: Arc<History>,
    used: UsedPages,
    /// Sorted by page id.
    pub(crate) pages: Vec<CachedPage>,
    pub(crate) column_runs: Vec<Arc<ColumnRun>>,
    /// Whether the column runs and the other cached pages together cover every used page of the extent.
    is_complete: bool,
    /// The zone map of the leaves outside column runs, if all of them are sealed (compressed) and unchanged.
    pub(crate) zones: Option<ZoneMap>,
    /// The highest page LSN in this entry.
    newest: Lsn,
    /// The highest read point at which the pages are known to be valid.
    valid_upto: AtomicU64,
    pub(super) bytes: usize,
    /// The last scan that used this extent.
    pub(super) used_by: AtomicU64,
    /// The leaves outside column runs, grouped to be scanned together. Built when a query first needs them.
    pub(super) runs: OnceLock<Vec<Arc<CachedRun>>>,
    /// The bytes charged to the cache for the column data that queries have copied out of the leaves in `runs` (the
    /// *extracted* columns). Changed under the cache's lock.
    pub(super) column_bytes: AtomicUsize,
}

impl CachedExtent {
    fn new(
        (history, used, valid_upto): (Arc<History>, UsedPages, Lsn),
        mut pages: Vec<CachedPage>,
        column_runs: Vec<Arc<ColumnRun>>,
    ) -> CachedExtent {
        let in_runs = column_runs
            .iter()
            .fold(0, |bits, run| bits | used.bits_of(run));
        let mut covered = in_runs;
        pages.sort_unstable_by_key(|cached| cached.id);
        for cached in &mut pages {
            // Flag the pages that a column run also covers, so that no row is scanned twice.
            cached.is_of_run |= in_runs & used.bit(cached.id) != 0;
            if !cached.is_of_run {
                covered |= used.bit(cached.id);
            }
        }
        let lsns = column_runs
            .iter()
            .flat_map(|run| run.pages().map(|(_, lsn)| lsn));
        let newest = lsns
            .chain(pages.iter().map(|cached| cached.page.lsn()))
            .max();
        let bytes = pages.iter().map(|cached| leaf_bytes(&cached.page) + 200);
        CachedExtent {
            history,
            used,
            is_complete: covered == used.bits,
            newest: newest.unwrap_or(Lsn::NONE),
            zones: zones_of(&pages),
            valid_upto: AtomicU64::new(valid_upto.0),
            bytes: bytes.chain(column_runs.iter().map(|run| run.bytes())).sum(),
            used_by: AtomicU64::new(0),
            runs: OnceLock::new(),
            column_bytes: AtomicUsize::new(0),
            pages,
            column_runs,
        }
    }

    /// Builds the extent as of a read point. Reuses the parts of the earlier cache entry `kept` that are still valid or
    /// that `redo` can update, and calls `read` for the rest.
    pub(super) fn renewed(
        used: UsedPages,
        kept: Option<&CachedExtent>,
        redo: Option<&[Record]>,
        point: &ScanPoint<'_>,
        read: impl FnOnce(&[PageId], Option<Arc<dyn ColumnChoice>>) -> Result<Vec<Scanned>>,
    ) -> Result<CachedExtent> {
        let kept = kept.filter(|kept| Arc::ptr_eq(&kept.history, point.history));
        let (mut pages, mut runs) = kept.map_or_else(Default::default, |kept| {
            kept.reusable_parts(used, redo, point)
        });
        let known = kept.map_or(&[][..], |kept| &kept.column_runs);
        let is_wanted = |cached: &&CachedPage| point.job.is_none() || !cached.is_of_run;
        let present = pages
            .iter()
            .filter(is_wanted)
            .map(|cached| used.bit(cached.id));
        let in_runs = runs
            .iter()
            .filter(|_| point.job.is_some())
            .map(|run| used.bits_of(run));
        let present = present.chain(in_runs).fold(0, |all, bits| all | bits);
        let missing: Vec<PageId> = used.among(!present).collect();
        let choice = point.job.map(|job| {
            let (job, known) = (job.clone(), known.to_vec());
            Arc::new(MissingColumns { job, known }) as Arc<dyn ColumnChoice>
        });
        for found in read(&missing, choice)? {
            let (id, page, is_of_run) = match found {
                Scanned::Page(id, page) => (id, Arc::new(page), false),
                Scanned::LeafOfRun(id, page) => (id, Arc::new(page), true),
                Scanned::Run(found) => {
                    let run = ColumnRun::new(&found, known).map_err(Error::corrupt)?;
                    runs.push(Arc::new(run));
                    continue;
                }
            };
            pages.retain(|cached| cached.id != id);
            pages.push(CachedPage {
                id,
                page,
                is_of_run,
            });
        }
        let valid_upto = match planted("what was read is good up to now") {
            true => point.volume.durable(),
            false => point.at,
        };
        let renewed = CachedExtent::new((point.history.clone(), used, valid_upto), pages, runs);
        if let Some(earlier) = kept.and_then(|kept| kept.runs.get()) {
            renewed
                .runs
                .get_or_init(|| runs_of(outside_runs(&renewed.pages), earlier));
        }
        Ok(renewed)
    }

    /// Returns the cached pages and column runs that are valid at the read point, or that `redo` can update. `redo` has
    /// all of the extent's log records since `valid_upto`.
    fn reusable_parts(
        &self,
        used: UsedPages,
        redo: Option<&[Record]>,
        point: &ScanPoint<'_>,
    ) -> (Vec<CachedPage>, Vec<Arc<ColumnRun>>) {
        let is_valid =
            |page, lsn| used.bits & used.bit(page) != 0 && self.is_valid(page, lsn, point);
        let pages = self
            .pages
            .iter()
            .filter(|cached| is_valid(cached.id, cached.page.lsn()));
        let current = |run: &Arc<ColumnRun>| {
            if run.pages().all(|(page, lsn)| is_valid(page, lsn)) {
                return Some(run.clone());
            }
            let is_behind = |(page, lsn)| used.bits & used.bit(page) != 0 && lsn <= point.at;
            let redo = redo.filter(|_| run.pages().all(is_behind))?;
            run.caught_up(redo).map(Arc::new)
        };
        let runs = self.column_runs.iter().filter_map(current);
        let runs = runs.filter(|run| point.job.is_none_or(|job| run.serves(job)));
        (pages.cloned().collect(), runs.collect())
    }

    /// Returns the table's leaves that are candidates for repacking: those in no column run, and those in a run that
    /// now serves fewer than half of its original leaves.
    pub fn loose_leaves(&self, table: ObjectId) -> UsedPages {
        let pages = self.pages.iter().filter(|cached| !cached.is_of_run);
        let leaves = pages.filter(|cached| table_of(&cached.page) == Some(table));
        let sparse = self.column_runs.iter().filter(|run| {
            run.head.object() == table && 2 * run.pages().count() < run.head.leaves().len()
        });
        let bits = leaves.map(|cached| self.used.bit(cached.id));
        let bits = bits.chain(sparse.map(|run| self.used.bits_of(run)));
        UsedPages {
            bits: bits.fold(0, |all, bits| all | bits),
            ..self.used
        }
    }

    /// Returns the leaves outside column runs, in groups that are scanned together.
    pub(crate) fn runs(&self) -> &[Arc<CachedRun>] {
        self.runs
            .get_or_init(|| runs_of(outside_runs(&self.pages), &[]))
    }

    /// Returns a copy of this entry without the columns that were extracted from its leaves, to save memory.
    pub(super) fn without_extracted_columns(&self) -> CachedExtent {
        self.with(self.pages.clone(), self.column_runs.clone())
    }

    /// Returns a copy with only the data that a plan reads.
    pub(super) fn only_for(&self, job: &Job) -> CachedExtent {
        let pages = self
            .pages
            .iter()
            .filter(|cached| !cached.is_of_run)
            .cloned();
        let runs = self
            .column_runs
            .iter()
            .map(|run| Arc::new(run.only_for(job)));
        self.with(pages.collect(), runs.collect())
    }

    fn with(&self, pages: Vec<CachedPage>, runs: Vec<Arc<ColumnRun>>) -> CachedExtent {
        CachedExtent {
            used_by: AtomicU64::new(self.used_by.load(Ordering::Relaxed)),
            ..CachedExtent::new(
                (self.history.clone(), self.used, self.valid_upto()),
                pages,
                runs,
            )
        }
    }

    pub(super) fn valid_upto(&self) -> Lsn {
        Lsn(self.valid_upto.load(Ordering::Acquire))
    }

    /// Whether the entry has all that a parallel query needs at the read point.
    pub fn serves(&self, used: UsedPages, point: &ScanPoint<'_>) -> bool {
        let (at, clock) = (point.at, point.volume);
        let has_columns = |job: &Arc<Job>| self.column_runs.iter().all(|run| run.serves(job));
        let is_same =
            self.is_complete && self.used == used && Arc::ptr_eq(&self.history, point.history);
        if !is_same || self.newest > at || !point.job.is_none_or(has_columns) {
            return false;
        }
        let valid_upto = self.valid_upto();
        if at <= valid_upto {
            return true;
        }
        if used
            .among(u64::MAX)
            .any(|page| clock.newest(page) > valid_upto)
        {
            return false;
        }
        // The volume's change tracking covers every change up to `at` and shows none here, so extend the validity to
        // `at`.
        self.valid_upto.fetch_max(at.0, Ordering::AcqRel);
        true
    }

    /// Returns one page, if it is valid at the read point. The rest of the extent may be stale.
    pub(crate) fn page(&self, id: PageId, point: &ScanPoint<'_>) -> Option<Arc<ScanPage>> {
        let found = self.pages.iter().find(|cached| cached.id == id)?;
        let is_valid =
            Arc::ptr_eq(&self.history, point.history) && self.is_valid(id, found.page.lsn(), point);
        is_valid.then(|| found.page.clone())
    }

    /// Finds the column run that has the first of these leaves and serves the plan. Returns it with the range of its
    /// leaves that equal the first ones of `leaves`, and are valid at the read point.
    pub(crate) fn run_with(
        &self,
        leaves: impl Iterator<Item = PageId>,
        point: &ScanPoint<'_>,
    ) -> Option<(Arc<ColumnRun>, Range<usize>)> {
        let mut leaves = leaves.peekable();
        let (first, job) = (*leaves.peek()?, point.job?);
        let mut runs = self.column_runs.iter();
        let (run, start) =
            runs.find_map(|run| Some((run, run.pages().position(|(page, _)| page == first)?)))?;
        let pairs = run.pages().skip(start).zip(leaves);
        let count = pairs
            .take_while(|((page, lsn), leaf)| page == leaf && self.is_valid(*page, *lsn, point))
            .count();
        let is_usable = count > 0 && Arc::ptr_eq(&self.history, point.history) && run.serves(job);
        is_usable.then(|| (run.clone(), start..start + count))
    }

    /// Whether the cached version `lsn` of a page is valid at the read point.
    fn is_valid(&self, page: PageId, lsn: Lsn, point: &ScanPoint<'_>) -> bool {
        let valid_upto = self.valid_upto();
        lsn <= point.at && (point.at <= valid_upto || point.volume.newest(page) <= valid_upto)
    }
}

fn outside_runs(pages: &[CachedPage]) -> impl Iterator<Item = &Arc<ScanPage>> {
    pages
        .iter()
        .filter(|cached| !cached.is_of_run)
        .map(|cached| &cached.page)
}

fn zones_of(pages: &[CachedPage]) -> Option<ZoneMap> {
    let mut sealed = Vec::with_capacity(pages.len());
    for page in outside_runs(pages) {
        match &**page {
            ScanPage::Sealed { leaf, .. } => sealed.push(leaf),
            ScanPage::Patched(_) => return None,
            ScanPage::Plain(page) if page.kind() == PageKind::Leaf => return None,
            // Ignore inner B-tree pages and overflow pages, which have no rows to scan.
            ScanPage::Plain(_) => {}
        }
    }
    ZoneMap::of(sealed)
}
