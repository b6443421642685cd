//! Runs a storage server's share of a parallel query, with the same scan cache and scan code as an embedded cluster.

use std::ops::ControlFlow;
use std::sync::Arc;

use aurora_engine::{OverflowReader, Stop};
use aurora_instance::query::fold::{ExtentEvaluator, QueryError};
use aurora_instance::scan_cache::ScanCache;
use aurora_instance::scan_cache::extent::{Changes, ScanPoint, UsedPages};
use aurora_node::NodeView;
use aurora_os::error::Error;
use aurora_os::util::interrupt::Interrupt;
use aurora_page::{Lsn, OverflowRef, PageId};
use aurora_scan::{Job, Partial};
use aurora_store::ColumnChoice;
use aurora_volume::remote::work::{Extent, Fold, Folded};
use parking_lot::Mutex;

/// A task stops early once its result reaches about this size. The instance then requests the remaining extents.
const RESULT_BYTES: usize = 4 << 20;

pub(super) struct Scanner {
    cache: ScanCache,
    cache_bytes: usize,
    /// The most recent plan, its read point and its scan id in the cache, for reuse by further tasks of the same query.
    last: Mutex<Option<LastScan>>,
}

struct LastScan {
    encoded: Vec<u8>,
    at: Lsn,
    job: Arc<Job>,
    number: u64,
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

impl Scanner {
    pub(super) fn new(cache_bytes: u64) -> Scanner {
        Scanner {
            cache: ScanCache::default(),
            cache_bytes: usize::try_from(cache_bytes).unwrap_or(usize::MAX),
            last: Mutex::default(),
        }
    }

    /// Runs one task of a parallel query. Returns `None` if the node's copy is not complete for the read point [21], or
    /// the plan is invalid.
    pub(super) fn fold(
        &self,
        view: &NodeView,
        task: &Fold,
        canceled: Interrupt<'_>,
    ) -> Option<Result<Folded, String>> {
        let is_readable =
            |extent: &Extent| view.complete.contains(&view.store.group_of(extent.first));
        let (job, number) = self
            .begin(task)
            .filter(|_| task.extents.iter().all(is_readable))?;
        let folded = self.fold_extents(view, task, (&job, number), canceled);
        Some(folded.map_err(|error| error.to_string()))
    }

    fn begin(&self, task: &Fold) -> Option<(Arc<Job>, u64)> {
        let mut last = self.last.lock();
        if (last.as_ref()).is_none_or(|it| it.at != task.at || it.encoded != task.job.0) {
            *last = Some(LastScan {
                job: Job::decode(&task.job.0)?.into(),
                encoded: task.job.0.clone(),
                at: task.at,
                number: self.cache.begin(self.cache_bytes),
            });
        }
        last.as_ref().map(|it| (it.job.clone(), it.number))
    }

    fn fold_extents(
        &self,
        view: &NodeView,
        task: &Fold,
        (job, scan): (&Arc<Job>, u64),
        canceled: Interrupt<'_>,
    ) -> Result<Folded, QueryError> {
        let (cache, table, at) = (&self.cache, task.table, task.at);
        let evaluator = ExtentEvaluator {
            cache,
            job,
            table,
            interrupt: canceled,
        };
        let mut partial = Partial::new(job.clone());
        let (mut extents, mut pages, mut pages_read, mut bytes_scanned) = (0, 0, 0, 0);
        let mut loose = Vec::new();
        for extent in &task.extents {
            if canceled() {
                return Err(Error::Interrupted.into());
            }
            let Extent {
                number,
                first,
                bits,
                ..
            } = *extent;
            let used = UsedPages {
                extent: number,
                first,
                bits,
            };
            let point = ScanPoint {
                volume: &LastChange(extent.changed),
                history: &view.history,
                at,
                scan,
                job: Some(job),
            };
            let read = |missing: &[PageId], choice: Option<Arc<dyn ColumnChoice>>| {
                let mut found = Vec::new();
                let mut take = |page| {
                    found.push(page);
                    ControlFlow::Continue(())
                };
                (view.store).scan_pages(
                    missing,
                    (at, &view.history),
                    choice.as_deref(),
                    &mut take,
                )?;
                pages_read += missing.len() as u64;
                Ok::<_, Error>(found)
            };
            let cached = match cache.get(number, scan) {
                Some(kept) if kept.serves(used, &point) => kept,
                kept => cache.renew(used, kept.as_ref(), &point, read)?,
            };
            let leaves = cached.loose_leaves(table).bits;
            loose.extend((leaves != 0).then_some((number, first, leaves)));
            let mut long = |reference| match canceled() {
                true => Err(Error::Interrupted.to_string()),
                false => read_long(view, reference, at),
            };
            bytes_scanned += evaluator.fold((number, &cached), &mut partial, &mut long)?;
            (extents, pages) = (extents + 1, pages + u64::from(bits.count_ones()));
            if partial.is_over(RESULT_BYTES) {
                break;
            }
        }
        Ok(Folded {
            extents,
            partial: partial.into_wire(),
            pages,
            pages_cached: pages - pages_read,
            bytes_scanned,
            loose,
        })
    }
}

/// Reads a value from overflow pages. Fails unless this node has up-to-date copies of all those pages.
pub(super) fn read_long(
    view: &NodeView,
    reference: OverflowRef,
    at: Lsn,
) -> Result<Vec<u8>, String> {
    let read = OverflowReader::new(reference, at).read_from(|page| {
        let is_readable = view.complete.contains(&view.store.group_of(page));
        let found = is_readable.then(|| view.store.materialise(page, at, &view.history).ok());
        found
            .flatten()
            .map(Arc::new)
            .ok_or(Stop::NeedPage { page, at })
    });
    read.map_err(|_| "the node does not have a long value".into())
}
