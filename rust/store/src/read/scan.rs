//! Reads pages for a scan: as column runs where a load has stored them so, and otherwise without unsealing them.

use std::ops::ControlFlow;
use std::sync::Arc;

use aurora_page::{Lsn, Opened, Page, PageId, PatchedLeaf, RunHead, SealedRef, inject_bug};
use aurora_redo::{BlobId, History, Op, Record, patch_leaf};
use bytes::Bytes;

use crate::blob::columns::StoredRun;
use crate::error::StoreError;
use crate::node::NodeStore;
use crate::read::chain::Chain;

/// Most records for which a leaf stays sealed for a scan. Taking a row that has changed out of it costs 5 us, and unsealing all 170 rows
/// 8 us, so with more a scan that only sums up is slower than on the plain page by more than a quarter. Groups by texts would gain
/// from any number: a fold of the plain page takes 170 us, one of the sealed page with its patches 20.
const PATCHES_MAX: usize = 4;

/// A page as a scan wants it: the leaf as it was sealed, with what little has changed since, or the plain page.
#[derive(Debug)]
pub enum ScanPage {
    /// A leaf in the sealed form of its image or bulk load.
    Sealed {
        /// The leaf.
        leaf: SealedRef<'static>,
        /// The record that made it.
        lsn: Lsn,
    },
    /// Such a leaf, and the rows that came and went since.
    Patched(PatchedLeaf),
    /// The page as records have made it.
    Plain(Page),
}

impl ScanPage {
    /// The newest record of the page.
    pub fn lsn(&self) -> Lsn {
        match self {
            ScanPage::Sealed { lsn, .. } => *lsn,
            ScanPage::Patched(leaf) => leaf.header().lsn,
            ScanPage::Plain(page) => page.lsn(),
        }
    }
}

/// Names a column run: its blob, and its block in that.
pub type RunId = (BlobId, u32);

/// A column run, and what has happened to its leaves since the load.
#[derive(Debug)]
pub struct FoundRun {
    /// Which run it is.
    pub id: RunId,
    /// Its head.
    pub head: Arc<RunHead>,
    /// For each leaf, its reference and then the changes to its rows. Empty for a leaf that is not read from the run.
    pub records: Vec<Vec<Record>>,
    /// The chosen columns, each with its checked chunk.
    pub chunks: Vec<(usize, Bytes)>,
}

impl FoundRun {
    /// The pages that are read from the run.
    pub fn pages(&self) -> impl Iterator<Item = PageId> + '_ {
        let leaves = self.head.leaves().iter().zip(&self.records);
        leaves.filter_map(|(leaf, records)| records.first().map(|_| leaf.id))
    }
}

/// Tells [`NodeStore::scan_pages`] what a scan needs of column runs.
pub trait ColumnChoice: Send + Sync {
    /// The head of a run, if the scan has it already.
    fn head(&self, run: RunId) -> Option<Arc<RunHead>>;

    /// The columns to read, ascending.
    fn columns(&self, run: &FoundRun) -> Vec<usize>;
}

/// A part of the result of [`NodeStore::scan_pages`].
#[derive(Debug)]
pub enum Scanned {
    /// One page.
    Page(PageId, ScanPage),
    /// One leaf of a column run, for a scan that made no choice of columns.
    LeafOfRun(PageId, ScanPage),
    /// Several leaves.
    Run(FoundRun),
}

impl Scanned {
    /// The pages that it stands for.
    pub fn pages(&self) -> Vec<PageId> {
        match self {
            Scanned::Page(page, _) | Scanned::LeafOfRun(page, _) => vec![*page],
            Scanned::Run(run) => run.pages().collect(),
        }
    }
}

/// A run whose head was read, and whose chunks are on their way.
struct PlannedRun {
    stored: StoredRun,
    found: FoundRun,
    columns: Vec<usize>,
}

/// The run in which a chain begins, if only rows have changed since.
fn run_of(chain: &Chain) -> Option<RunId> {
    let Ok(Op::Reference { blob, index, .. }) = Op::parse(&chain.life_start()?.op) else {
        return None;
    };
    (changes_rows(&chain.records[1..]) && chain.is_linked()).then_some((blob, index))
}

fn changes_rows(records: &[Record]) -> bool {
    (records.iter()).all(|record| Op::bytes_change_rows(&record.op))
}

impl NodeStore {
    /// As [`materialise`](Self::materialise), without unsealing what can be scanned as it is.
    pub fn scan_page(
        &self,
        page: PageId,
        at: Lsn,
        history: &History,
    ) -> Result<ScanPage, StoreError> {
        self.check_retained(page, at, history)?;
        let mut chain = [Chain::of(page)];
        self.find_chains(&mut chain, at, history)?;
        let start = self.stored_start(&chain[0]);
        let found = start.and_then(|start| self.scanned(&chain[0], start));
        found.inspect_err(|e| self.note(e))
    }

    /// Reads some pages of one extent, which ascend, and passes them to `take` until that breaks. With a `choice`, the
    /// leaves of a column run come as one item that has only the chosen columns.
    ///
    /// # Errors
    /// The first failure. What was passed to `take` before it is good.
    pub fn scan_pages(
        &self,
        pages: &[PageId],
        (at, history): (Lsn, &History),
        choice: Option<&dyn ColumnChoice>,
        take: &mut dyn FnMut(Scanned) -> ControlFlow<()>,
    ) -> Result<(), StoreError> {
        (pages.iter()).try_for_each(|page| self.check_retained(*page, at, history))?;
        let mut chains: Vec<Chain> = pages.iter().copied().map(Chain::of).collect();
        self.find_chains(&mut chains, at, history)?;
        let read = self.read_chains(chains, choice, take);
        read.inspect_err(|e| self.note(e))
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
                let scanned = self.scanned(&chain, Some(Opened::Leaf(leaf)))?;
                if take(Scanned::LeafOfRun(page, scanned)).is_break() {
                    return Ok(());
                }
            }
        }
        for chain in &chains {
            let scanned = self.scanned(chain, self.stored_start(chain)?)?;
            if take(Scanned::Page(chain.page, scanned)).is_break() {
                break;
            }
        }
        Ok(())
    }

    /// Takes the chains out that share a run, and has the disk fetch first all heads and then all chunks at once.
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
            // A block that only one page refers to may be a sealed page.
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

    /// The page of a chain. A leaf stays sealed if only a few of its rows have changed.
    fn scanned(
        &self,
        chain: &Chain,
        start: Option<Opened<'static>>,
    ) -> Result<ScanPage, StoreError> {
        let reference = chain.life_start();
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
            // Whatever is wrong with a record, building the plain page finds it.
            Err(_) => self
                .build(chain, self.stored_start(chain)?)
                .map(ScanPage::Plain),
        }
    }
}
