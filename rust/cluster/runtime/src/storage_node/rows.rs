//! A storage server's part of an ordered scan.

use std::collections::VecDeque;
use std::ops::ControlFlow;
use std::sync::Arc;

use aurora_engine::LeafInRange;
use aurora_instance::query::leaf_batches::{BatchMaker, Leaves, LoadedLeaf, Part};
use aurora_instance::query::ordered_pages::LastExtent;
use aurora_node::NodeView;
use aurora_os::error::{Error, Result};
use aurora_os::util::interrupt::Interrupt;
use aurora_page::{KeyBuf, Lsn, OverflowRef, PageId};
use aurora_scan::{Job, WireBatch};
use aurora_store::{ScanPage, Scanned};
use aurora_volume::remote::work::{Rows, RowsResult};
use parking_lot::Mutex;
use rustc_hash::FxHashMap;

use crate::storage_node::fold::read_long;
use crate::storage_node::worker::text;

/// The size limit of a result. Above it the request fails, and the instance reads those pages and builds the rows
/// itself.
const RESULT_BYTES_MAX: usize = 16 << 20;

/// Builds the row batches for one part of an ordered scan. Returns `None` if the node's copy is not complete for the
/// read point [21], or the plan is invalid.
pub(super) fn rows(
    view: &NodeView,
    task: &Rows,
    canceled: Interrupt<'_>,
) -> Option<Result<RowsResult, String>> {
    let is_readable = |(page, _): &(PageId, _)| view.complete.contains(&view.store.group_of(*page));
    let job = Job::decode(&task.job.0).filter(|it| !it.plan().is_grouped())?;
    (task.leaves.iter().all(is_readable)).then(|| make(view, task, Arc::new(job), canceled))
}

fn make(
    view: &NodeView,
    task: &Rows,
    job: Arc<Job>,
    canceled: Interrupt<'_>,
) -> Result<RowsResult, String> {
    let [low, high] = (task.bounds.each_ref()).map(|key| key.as_deref().map(KeyBuf::from_slice));
    let table = (task.table, job.plan().input());
    let maker = BatchMaker::new(table, Some(job.clone()), (low, high), task.at);
    let source = StoredLeaves {
        view,
        at: task.at,
        read: Mutex::default(),
    };
    let leaf_ref = |&(page, is_cut)| LeafInRange { page, is_cut };
    let mut rest = Some(Part::new(task.leaves.iter().map(leaf_ref).collect()));
    let mut all = RowsResult::default();
    while let Some(part) = rest {
        let made = text(maker.make(&source, part, canceled))?;
        all.batches.extend(made.batches.iter().map(WireBatch::of));
        all.counters.add(&made.counters);
        (all.bytes_scanned, rest) = (all.bytes_scanned + made.bytes_scanned, made.rest);
        if all.batches.iter().map(WireBatch::bytes).sum::<usize>() > RESULT_BYTES_MAX {
            return Err("the rows are too large".into());
        }
    }
    Ok(all)
}

/// The leaves in a node's page store.
struct StoredLeaves<'v> {
    view: &'v NodeView,
    at: Lsn,
    /// Leaves that were read ahead, together with an earlier leaf of the same extent.
    read: Mutex<FxHashMap<PageId, ScanPage>>,
}

impl Leaves for StoredLeaves<'_> {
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
            store.scan_pages(&pages, (self.at, history), None, &mut |found| {
                if let Scanned::Page(id, page) | Scanned::LeafOfRun(id, page) = found {
                    read.insert(id, page);
                }
                ControlFlow::Continue(())
            })?;
        }
        match read.remove(&leaf_ref.page) {
            Some(page) => LoadedLeaf::of(Arc::new(page)),
            None => Ok(LoadedLeaf::Pooled(Arc::new(store.materialise(
                leaf_ref.page,
                self.at,
                history,
            )?))),
        }
    }

    fn read_overflow(&self, reference: OverflowRef, _: Interrupt<'_>) -> Result<Vec<u8>> {
        read_long(self.view, reference, self.at).map_err(Error::corrupt)
    }
}
