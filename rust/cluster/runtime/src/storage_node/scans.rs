//! A storage server's share of a scan, with the same scan cache and scan code as an embedded cluster.

use std::collections::VecDeque;
use std::ops::ControlFlow;
use std::sync::Arc;

use aurora_engine::{LeafInRange, OverflowReader, Stop};
use aurora_instance::query::fold::{Caller, ExtentEvaluator, Folds};
use aurora_instance::query::leaf_batches::{Leaves, LoadedLeaf};
use aurora_instance::query::message::{Pages, ScanAnswer, ScanFault, ScanRequest};
use aurora_instance::query::ordered_pages::LastExtent;
use aurora_instance::query::run::{OpenScan, Site};
use aurora_instance::scan_cache::ScanCache;
use aurora_instance::scan_cache::extent::{Changes, ScanPoint, UsedPages};
use aurora_node::NodeView;
use aurora_os::error::{Error, Result};
use aurora_os::util::interrupt::{Interrupt, check_interrupt};
use aurora_page::{Lsn, ObjectId, OverflowRef, PageId};
use aurora_scan::{Job, Partial};
use aurora_store::{ColumnChoice, ScanPage, Scanned};
use parking_lot::Mutex;
use rustc_hash::FxHashMap;

/// A fold stops early once its result reaches about this size. The instance then requests the remaining extents.
const FOLD_BYTES: usize = 4 << 20;
/// The size limit of a reply's rows. Above it the instance reads the pages, and builds the rows itself.
const ROWS_BYTES_MAX: usize = 16 << 20;

pub(super) struct Scanner {
    cache: ScanCache,
    cache_bytes: usize,
    /// The most recent parallel query, for reuse by its further requests.
    last: Mutex<Option<LastScan>>,
}

struct LastScan {
    encoded: Vec<u8>,
    at: Lsn,
    job: Arc<Job>,
    /// Its scan id in the cache.
    number: u64,
}

impl Scanner {
    pub(super) fn new(cache_bytes: u64) -> Scanner {
        Scanner {
            cache: ScanCache::default(),
            cache_bytes: usize::try_from(cache_bytes).unwrap_or(usize::MAX),
            last: Mutex::default(),
        }
    }

    /// Runs a request. `changed` has an LSN for each of its extents, after which the extent has not changed. Returns
    /// `None` if another copy should be asked, above all if this one is not complete for the read point [21].
    pub(super) fn run(
        &self,
        (view, changed): (&NodeView, &[Lsn]),
        ScanRequest { plan, pages }: ScanRequest,
        canceled: Interrupt<'_>,
    ) -> Option<ScanAnswer> {
        let is_readable = |page| view.complete.contains(&view.store.group_of(page));
        let plan = *plan.filter(|_| pages.first_pages().into_iter().all(is_readable))?;
        let mut site = StoredPages {
            view,
            table: plan.table,
            at: plan.at,
            cache: &self.cache,
            scan: 0,
            changed,
            read: Mutex::default(),
        };
        let run = |scan: OpenScan, site| scan.run(site, &pages, (canceled, &|_, _| ()));
        if let Pages::Leaves(_) = pages {
            let answer = OpenScan::new(plan).and_then(|scan| run(scan, &site));
            // The fault may be this node's own, so it must not fail the query.
            return Some(answer.or(Err(ScanFault::Declined)));
        }
        let scan = OpenScan::decoding_with(plan, |encoded| {
            let (job, number) = self.begin(encoded, site.at)?;
            site.scan = number;
            Some(job)
        });
        run(scan.ok()?, &site).ok().map(Ok)
    }

    fn begin(&self, encoded: &[u8], at: Lsn) -> Option<(Arc<Job>, u64)> {
        let mut last = self.last.lock();
        if (last.as_ref()).is_none_or(|it| it.at != at || it.encoded != encoded) {
            *last = Some(LastScan {
                job: Job::decode(encoded)?.into(),
                encoded: encoded.to_vec(),
                at,
                number: self.cache.begin(self.cache_bytes),
            });
        }
        last.as_ref().map(|it| (it.job.clone(), it.number))
    }
}

/// The LSN after which no page of an extent has changed, as the request states it.
struct LastChange(Lsn);

impl Changes for LastChange {
    fn newest(&self, _: PageId) -> Lsn {
        self.0
    }

    fn durable(&self) -> Lsn {
        Lsn::MAX
    }
}

/// The pages of one request, in the node's page store.
struct StoredPages<'v> {
    view: &'v NodeView,
    table: ObjectId,
    at: Lsn,
    cache: &'v ScanCache,
    scan: u64,
    changed: &'v [Lsn],
    /// Leaves that were read ahead, together with an earlier leaf of the same extent.
    read: Mutex<FxHashMap<PageId, ScanPage>>,
}

impl Site for StoredPages<'_> {
    /// The rest of a part would cost another round trip, and go to another copy.
    fn finishes_parts(&self) -> bool {
        true
    }

    fn fold(
        &self,
        job: &Arc<Job>,
        extents: &[UsedPages],
        _: bool,
        (interrupt, _): Caller<'_>,
    ) -> Result<Folds, ScanFault> {
        let evaluator = ExtentEvaluator {
            cache: self.cache,
            job,
            table: self.table,
            interrupt,
        };
        let (mut partial, mut folds) = (Partial::new(job.clone()), Folds::default());
        for (used, changed) in extents.iter().zip(self.changed) {
            check_interrupt(interrupt)?;
            let point = ScanPoint {
                volume: &LastChange(*changed),
                history: &self.view.history,
                at: self.at,
                scan: self.scan,
                job: Some(job),
            };
            let read =
                |pages: &[PageId], choice: Option<Arc<_>>| self.scan(pages, choice.as_deref());
            let read_long = |reference| self.read_overflow(reference, interrupt);
            evaluator.fold((*used, &point), read, read_long, (&mut partial, &mut folds))?;
            if partial.is_over(FOLD_BYTES) {
                break;
            }
        }
        folds.report.counters = partial.counters;
        folds.partials.push(partial);
        Ok(folds)
    }

    fn leaves(&self) -> Option<(&dyn Leaves, usize)> {
        Some((self, ROWS_BYTES_MAX))
    }
}

impl StoredPages<'_> {
    fn scan(&self, pages: &[PageId], choice: Option<&dyn ColumnChoice>) -> Result<Vec<Scanned>> {
        let (NodeView { store, history, .. }, mut found) = (self.view, Vec::new());
        store.scan_pages(pages, (self.at, history), choice, &mut |page| {
            found.push(page);
            ControlFlow::Continue(())
        })?;
        Ok(found)
    }
}

impl Leaves for StoredPages<'_> {
    fn get(
        &self,
        leaf_ref: LeafInRange,
        next: &VecDeque<LeafInRange>,
        _: &mut Option<LastExtent>,
        _: Interrupt<'_>,
    ) -> Result<LoadedLeaf> {
        let NodeView { store, history, .. } = self.view;
        let (mut read, geometry) = (self.read.lock(), store.geometry());
        let extent = geometry.extent_of(leaf_ref.page);
        if !leaf_ref.is_cut && !read.contains_key(&leaf_ref.page) {
            let is_near = |it: &&LeafInRange| !it.is_cut && geometry.extent_of(it.page) == extent;
            let near = next.iter().take_while(is_near).map(|it| it.page);
            let mut pages: Vec<PageId> = near.chain([leaf_ref.page]).collect();
            pages.sort_unstable();
            pages.dedup();
            for found in self.scan(&pages, None)? {
                if let Scanned::Page(id, page) | Scanned::LeafOfRun(id, page) = found {
                    read.insert(id, page);
                }
            }
        }
        if let Some(page) = read.remove(&leaf_ref.page) {
            return LoadedLeaf::of(Arc::new(page));
        }
        let page = store.materialise(leaf_ref.page, self.at, history)?;
        Ok(LoadedLeaf::Pooled(Arc::new(page)))
    }

    /// Fails unless this node has up-to-date copies of all of the value's pages.
    fn read_overflow(&self, reference: OverflowRef, _: Interrupt<'_>) -> Result<Vec<u8>> {
        let (view, at) = (self.view, self.at);
        let read = OverflowReader::new(reference, at).read_from(|page| {
            let is_readable = view.complete.contains(&view.store.group_of(page));
            let found = is_readable.then(|| view.store.materialise(page, at, &view.history).ok());
            (found.flatten().map(Arc::new)).ok_or(Stop::NeedPage { page, at })
        });
        read.map_err(|_| Error::corrupt("the node does not have a long value"))
    }
}
