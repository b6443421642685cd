//! Reads pages for a scan. Returns column runs and sealed (compressed, columnar) leaves without converting them to
//! rows.

use std::ops::ControlFlow;
use std::sync::Arc;

use aurora_page::{Lsn, Opened, Page, PageId, PatchedLeaf, RunHeader, SealedRef, inject_bug};
use aurora_redo::{BlobId, History, Op, Record, patch_leaf};
use bytes::Bytes;

use crate::blob::columns::StoredRun;
use crate::error::StoreError;
use crate::node::NodeStore;
use crate::read::chain::Chain;

/// The maximum number of changes with which a leaf is still scanned in sealed form.
///
/// Patching one row costs 5 us, and unsealing all 170 rows costs 8 us. With more changes than this, a `SUM` over the
/// patched leaf is over 25% slower than over the plain page. A `GROUP BY` on strings would gain with any number of
/// changes: it takes 170 us on the plain page and 20 us on the patched sealed one.
const PATCHES_MAX: usize = 4;

/// A page in the form that is cheapest to scan.
#[derive(Debug)]
pub enum ScanPage {
    /// A leaf in the sealed form of its image or bulk load.
    Sealed {
        /// The leaf.
        leaf: SealedRef<'static>,
        /// The LSN of this version of the leaf.
        lsn: Lsn,
    },
    /// A sealed leaf with the few row changes made since.
    Patched(PatchedLeaf),
    /// An ordinary page with all records applied.
    Plain(Page),
}

impl ScanPage {
    /// The LSN of the page's newest record.
    pub fn lsn(&self) -> Lsn {
        match self {
            ScanPage::Sealed { lsn, .. } => *lsn,
            ScanPage::Patched(leaf) => leaf.header().lsn,
            ScanPage::Plain(page) => page.lsn(),
        }
    }
}

/// Identifies a column run by its blob and block index.
pub type RunId = (BlobId, u32);

/// A column run, and the changes to its leaves since it was written.
#[derive(Debug)]
pub struct FoundRun {
    /// The run's id.
    pub id: RunId,
    /// The run's header.
    pub head: Arc<RunHeader>,
    /// For each leaf, the record that refers to the blob, followed by the row changes. Empty for a leaf that is not
    /// read from the run.
    pub records: Vec<Vec<Record>>,
    /// The index and verified data of each chosen column.
    pub chunks: Vec<(usize, Bytes)>,
}

impl FoundRun {
    /// The pages that are read from the run.
    pub fn pages(&self) -> impl Iterator<Item = PageId> + '_ {
        let leaves = self.head.leaves().iter().zip(&self.records);
        leaves.filter_map(|(leaf, records)| records.first().map(|_| leaf.id))
    }
}

/// Tells [`NodeStore::scan_pages`] which parts of a column run to read.
pub trait ColumnChoice: Send + Sync {
    /// The run's header, if the scan has cached it.
    fn head(&self, run: RunId) -> Option<Arc<RunHeader>>;

    /// The columns to read, ascending.
    fn columns(&self, run: &FoundRun) -> Vec<usize>;
}

/// A part of the result of [`NodeStore::scan_pages`].
#[derive(Debug)]
pub enum Scanned {
    /// One page.
    Page(PageId, ScanPage),
    /// One leaf of a column run with all its columns, returned when the scan passed no [`ColumnChoice`].
    LeafOfRun(PageId, ScanPage),
    /// Several leaves of one column run, with only the chosen columns.
    Run(FoundRun),
}

impl Scanned {
    /// The pages that this item covers.
    pub fn pages(&self) -> Vec<PageId> {
        match self {
            Scanned::Page(page, _) | Scanned::LeafOfRun(page, _) => vec![*page],
            Scanned::Run(run) => run.pages().collect(),
        }
    }
}

/// A column run whose header has been read, and whose columns are being prefetched.
struct PlannedRun {
    stored: StoredRun,
    found: FoundRun,
    columns: Vec<usize>,
}

/// Returns the blob block (usually a column run) that holds the page's initial content. `None` unless the chain starts
/// with a blob reference, has no gap, and contains only row changes after that.
fn run_of(chain: &Chain) -> Option<RunId> {
    let Ok(Op::Reference { blob, index, .. }) = Op::parse(&chain.initialising_record()?.op) else {
        return None;
    };
    (changes_rows(&chain.records[1..]) && chain.is_linked()).then_some((blob, index))
}

fn changes_rows(records: &[Record]) -> bool {
    (records.iter()).all(|record| Op::encoded_changes_only_rows(&record.op))
}

impl NodeStore {
    /// Like [`materialise`](Self::materialise), but leaves a leaf in its compressed columnar form if it can be scanned
    /// that way.
    pub fn scan_page(
        &self,
        page: PageId,
        at: Lsn,
        history: &History,
    ) -> Result<ScanPage, StoreError> {
        let mut chain = [Chain::of(page)];
        self.find_retained_chains(&mut chain, at, history)?;
        let start = self.stored_start(&chain[0]);
        let found = start.and_then(|start| self.build_scan_page(&chain[0], start));
        found.inspect_err(|e| self.record_corruption(e))
    }

    /// Reads sorted pages of one extent, and passes them to `take` until it returns `Break`. With a `choice`, the
    /// leaves of a column run are passed as one item that has only the chosen columns.
    ///
    /// # Errors
    /// Stops at the first failure. The items already passed to `take` are valid.
    pub fn scan_pages(
        &self,
        pages: &[PageId],
        (at, history): (Lsn, &History),
        choice: Option<&dyn ColumnChoice>,
        take: &mut dyn FnMut(Scanned) -> ControlFlow<()>,
    ) -> Result<(), StoreError> {
        let mut chains: Vec<Chain> = pages.iter().copied().map(Chain::of).collect();
        self.find_retained_chains(&mut chains, at, history)?;
        let read = self.read_chains(chains, choice, take);
        read.inspect_err(|e| self.record_corruption(e))
    }

    fn read_chains(
        &self,
        mut chains: Vec<Chain>,
        choice: Option<&dyn ColumnChoice>,
        take: &mut dyn FnMut(Scanned) -> ControlFlow<()>,
    ) -> Result<(), StoreError> {
        for run in self.plan_runs(&mut chains, choice)? {
            let PlannedRun {
                stored,
                mut found,
                columns,
            } = run;
            let chunks = stored.chunks(&found.head, &columns)?;
            if choice.is_some() {
                found.chunks = columns.into_iter().zip(chunks).collect();
                match take(Scanned::Run(found)) {
                    ControlFlow::Continue(()) => continue,
                    ControlFlow::Break(()) => return Ok(()),
                }
            }
            for (index, records) in found.records.into_iter().enumerate() {
                let Some(page) = records.first().map(|reference| reference.page) else {
                    continue;
                };
                let leaf = stored.leaf_of_chunks(&found.head, index, &chunks)?;
                let mut chain = Chain::of(page);
                chain.records = records;
                let scanned = self.build_scan_page(&chain, Some(Opened::Leaf(leaf)))?;
                if take(Scanned::LeafOfRun(page, scanned)).is_break() {
                    return Ok(());
                }
            }
        }
        for chain in &chains {
            let scanned = self.build_scan_page(chain, self.stored_start(chain)?)?;
            if take(Scanned::Page(chain.page, scanned)).is_break() {
                break;
            }
        }
        Ok(())
    }

    /// Removes the chains that share a column run from `chains`, and plans their reads. Prefetches all run headers
    /// first, and then all chosen columns.
    fn plan_runs(
        &self,
        chains: &mut Vec<Chain>,
        choice: Option<&dyn ColumnChoice>,
    ) -> Result<Vec<PlannedRun>, StoreError> {
        let mut groups: Vec<(RunId, Vec<Chain>)> = Vec::new();
        for chain in std::mem::take(chains) {
            let Some(id) = run_of(&chain) else {
                chains.push(chain);
                continue;
            };
            match groups.iter_mut().rfind(|(known, _)| *known == id) {
                Some((_, group)) => group.push(chain),
                None => groups.push((id, vec![chain])),
            }
        }
        let mut opened = Vec::new();
        for (id, group) in groups {
            // Use the single-page path for a block that only one page refers to, because the block may hold one sealed
            // page instead of a column run.
            if group.len() == 1 {
                chains.extend(group);
                continue;
            }
            let stored = self.blobs.block(id.0, id.1, group[0].page)?;
            let head = choice.and_then(|choice| choice.head(id));
            if head.is_none() {
                stored.prefetch_head();
            }
            opened.push((id, stored, head, group));
        }
        let plan = |(id, stored, head, group): (RunId, StoredRun, Option<_>, Vec<Chain>)| {
            let head = match head {
                Some(head) => head,
                None => Arc::new(stored.head()?),
            };
            let mut found = FoundRun {
                id,
                records: vec![Vec::new(); head.leaves().len()],
                head,
                chunks: Vec::new(),
            };
            for chain in group {
                let leaf = found.head.leaf_of(chain.page);
                found.records[leaf.map_err(StoreError::of_page(chain.page))?] = chain.records;
            }
            let columns = match choice {
                Some(choice) => choice.columns(&found),
                None => (0..found.head.columns().len()).collect(),
            };
            stored.prefetch_chunks(&found.head, &columns);
            Ok(PlannedRun {
                stored,
                found,
                columns,
            })
        };
        opened.into_iter().map(plan).collect()
    }

    /// Builds a chain's page for scanning. A leaf stays in its sealed (compressed) form if only a few of its rows have
    /// changed.
    fn build_scan_page(
        &self,
        chain: &Chain,
        start: Option<Opened<'static>>,
    ) -> Result<ScanPage, StoreError> {
        let reference = chain.initialising_record();
        let later = &chain.records[usize::from(reference.is_some())..];
        let leaf = match start {
            Some(Opened::Leaf(leaf))
                if Record::count_ops(later) <= PATCHES_MAX && changes_rows(later) =>
            {
                leaf
            }
            start => return self.build(chain, start).map(ScanPage::Plain),
        };
        let lsn = reference.map_or(leaf.header().lsn, |reference| reference.lsn);
        inject_bug!(PatchesIgnored => return Ok(ScanPage::Sealed { leaf, lsn }));
        if later.is_empty() {
            return Ok(ScanPage::Sealed { leaf, lsn });
        }
        match patch_leaf(leaf, reference, later, self.config.page_bytes) {
            Ok(patched) => Ok(ScanPage::Patched(patched)),
            // Fall back to building the plain page, which reports any invalid record.
            Err(_) => self
                .build(chain, self.stored_start(chain)?)
                .map(ScanPage::Plain),
        }
    }
}
