//! Groups the leaves of a cached extent into runs that are scanned as a unit.

use std::sync::Arc;

use aurora_os::sync::atomic::{AtomicBool, Ordering};
use aurora_page::{LeafRef, ObjectId, PageKind};
use aurora_scan::{Job, LeafRun, LeafView};
use aurora_store::ScanPage;

/// Consecutive leaves of one table, and their combined columnar form.
pub(crate) struct CachedRun {
    pub(crate) table: ObjectId,
    pub(crate) leaves: Vec<Arc<ScanPage>>,
    /// The combined form. `None` for a single leaf.
    run: Option<LeafRun>,
    /// The size of the leaves in memory.
    pub(crate) bytes: usize,
    scanned: AtomicBool,
}

/// Groups an extent's leaves into runs. Unchanged runs are reused from `earlier`, with their extracted columns.
pub(crate) fn runs_of<'p>(
    pages: impl Iterator<Item = &'p Arc<ScanPage>>,
    earlier: &[Arc<CachedRun>],
) -> Vec<Arc<CachedRun>> {
    let leaves = pages.filter_map(|page| Some((table_of(page)?, page.clone())));
    let leaves: Vec<(ObjectId, Arc<ScanPage>)> = leaves.collect();
    let mut runs = Vec::new();
    // Split the leaves by table, because a freed extent may be reused for another table.
    for table_leaves in leaves.chunk_by(|(table, _), (next, _)| table == next) {
        let table = table_leaves[0].0;
        let table_leaves: Vec<Arc<ScanPage>> =
            table_leaves.iter().map(|(_, leaf)| leaf.clone()).collect();
        // If a leaf is unreadable, keep the leaves separate and let the scan report it.
        let one_run_per_leaf = || (0..table_leaves.len()).map(|at| at..at + 1).collect();
        for range in with_views(&table_leaves, LeafRun::cut).unwrap_or_else(one_run_per_leaf) {
            let leaves = &table_leaves[range];
            let known = earlier.iter().find(|known| known.is_of(leaves)).cloned();
            runs.push(known.unwrap_or_else(|| Arc::new(CachedRun::new(table, leaves))));
        }
    }
    runs
}

impl CachedRun {
    fn new(table: ObjectId, leaves: &[Arc<ScanPage>]) -> CachedRun {
        CachedRun {
            table,
            leaves: leaves.to_vec(),
            run: with_views(leaves, LeafRun::new).flatten(),
            bytes: leaves.iter().map(|leaf| leaf_bytes(leaf)).sum(),
            scanned: AtomicBool::new(false),
        }
    }

    fn is_of(&self, leaves: &[Arc<ScanPage>]) -> bool {
        let mut pairs = self.leaves.iter().zip(leaves);
        self.leaves.len() == leaves.len() && pairs.all(|(known, leaf)| Arc::ptr_eq(known, leaf))
    }

    /// Whether the columns that a plan reads should be extracted now. False for the first scan, because extraction
    /// costs more than one scan of the leaves.
    pub(crate) fn lacks(&self, job: &Job) -> bool {
        // Write the flag only once, so that the cores keep sharing its cache line.
        let was_scanned =
            self.scanned.load(Ordering::Relaxed) || self.scanned.swap(true, Ordering::Relaxed);
        was_scanned
            && self
                .run
                .as_ref()
                .is_some_and(|run| !run.is_prepared_for(job))
    }

    /// Extracts the columns that a plan reads.
    pub(crate) fn make(&self, job: &Job) {
        if let Some(run) = &self.run {
            with_views(&self.leaves, |views| run.make(job, views));
        }
    }

    /// Returns an upper bound on the memory needed to extract the columns that a plan reads.
    pub(crate) fn build_bytes_max(&self, job: &Job) -> usize {
        self.run.as_ref().map_or(0, |run| run.build_bytes_max(job))
    }

    /// Returns the memory used by the columns extracted so far.
    pub(crate) fn column_bytes(&self) -> usize {
        self.run.as_ref().map_or(0, LeafRun::bytes)
    }

    /// Returns the combined form, if it has all columns that a plan reads.
    pub(crate) fn serving(&self, job: &Job) -> Option<&LeafRun> {
        self.run.as_ref().filter(|run| run.serves(job))
    }
}

/// Returns the table of a leaf. `None` for inner nodes and overflow pages, which share the same extents.
pub(super) fn table_of(page: &ScanPage) -> Option<ObjectId> {
    match page {
        ScanPage::Sealed { leaf, .. } => Some(leaf.header().object),
        ScanPage::Patched(leaf) => Some(leaf.header().object),
        ScanPage::Plain(page) => (page.kind() == PageKind::Leaf).then(|| page.object()),
    }
}

/// Returns the size of a page's contents in memory.
pub(crate) fn leaf_bytes(page: &ScanPage) -> usize {
    match page {
        ScanPage::Sealed { leaf, .. } => leaf.body_bytes(),
        ScanPage::Patched(leaf) => leaf.bytes(),
        ScanPage::Plain(page) => page.bytes().len(),
    }
}

/// Runs `work` on views of the leaves. Returns `None` if one is unreadable.
fn with_views<T>(leaves: &[Arc<ScanPage>], work: impl FnOnce(&[LeafView<'_>]) -> T) -> Option<T> {
    let plain = leaves.iter().map(|leaf| match &**leaf {
        ScanPage::Plain(page) => LeafRef::new(page).map(Some),
        ScanPage::Patched(leaf) => LeafRef::new(leaf.patches()).map(Some),
        ScanPage::Sealed { .. } => Ok(None),
    });
    let plain: Vec<Option<LeafRef<'_>>> = plain.collect::<Result<_, _>>().ok()?;
    let leaves = leaves.iter().map(|leaf| &**leaf).zip(&plain);
    let views: Option<Vec<LeafView<'_>>> = leaves
        .map(|(leaf, plain)| match (leaf, plain) {
            (ScanPage::Patched(leaf), Some(patches)) => Some(LeafView::Patched(leaf, patches)),
            (_, Some(leaf)) => Some(LeafView::Plain(leaf)),
            (ScanPage::Sealed { leaf, .. }, None) => Some(LeafView::Sealed(leaf)),
            (_, None) => None,
        })
        .collect();
    views.map(|views| work(&views))
}
