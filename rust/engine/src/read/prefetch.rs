//! Tells the runtime which pages will be needed soon, so that it fetches them in the background.
//!
//! ```text
//!   trigger                                    pages prefetched
//!   a cursor misses a leaf                     the next leaves under the same inner page
//!   a batch of row lookups misses a page       the leaves of all its keys
//!   a commit stops for a page                  the pages of all its changes, one tree level at a time
//! ```
//! Prefetching starts only after a miss, so a cached scan pays nothing. It is only a hint: the reader still requests
//! each page, and is correct whether or not the page was prefetched.
//!
//! A commit fetches its pages outside the commit lock, so that it does not restart for each one. A page that cannot be
//! predicted, such as a sibling to merge with, still stops it under the lock. The keys to look up in indexes and
//! foreign key tables derive from the rows. The write buffer has some of them, and the first attempt that misses the
//! page of another lists them all (`Probes`).

use std::sync::Arc;
use std::sync::atomic::Ordering;

use aurora_page::{
    InnerRef, KeyBuf, LeafRef, Lsn, ObjectId, OverflowView, Page, PageId, PageKind, Value,
    chunk_capacity,
};
use aurora_proto::Volume;
use smallvec::SmallVec;

use crate::engine::{Engine, Prefetch};
use crate::error::{Attempt, EngineError, Stop};
use crate::pool::read_points::ReadPoint;
use crate::schema::table::Table;
use crate::storage::btree::{Fences, LEVELS_MAX, Pages, descend_recording_fences, tree_page};
use crate::storage::edit::View;
use crate::storage::overflow::{VALUE_BYTES_MAX, overflow_ref};
use crate::txn::{CommitFetch, Txn, Write};

/// The most leaves that a cursor prefetches.
pub(crate) const LEAVES_AHEAD: usize = 8;
/// The most pages that a commit prefetches at once, which leaves the driver capacity for other readers.
const COMMIT_AHEAD: usize = 64;

/// While the pool is full, a commit with this many changes fetches its pages before its first attempt.
const FETCH_FIRST_CHANGES: usize = 64;

/// Pages to prefetch.
pub(crate) type PrefetchList = SmallVec<[PageId; LEAVES_AHEAD]>;

impl<V: Volume> Engine<V> {
    /// Registers the prefetcher. Without one, nothing is prefetched.
    pub fn set_prefetch(&self, prefetch: Arc<dyn Prefetch>) {
        // Later calls are ignored, because an engine has one driver.
        let _ = self.prefetch.set(prefetch);
    }

    /// Prefetches those of `pages` that are not cached at the read point.
    pub(crate) fn prefetch_pages(&self, point: &ReadPoint, pages: PrefetchList) {
        self.prefetch_at(point.at, pages);
    }

    fn prefetch_at(&self, read_at: Lsn, mut pages: PrefetchList) {
        let Some(prefetch) = self.prefetch.get() else {
            return;
        };
        let at = read_at.min(self.volume.fetchable());
        pages.retain(|page| !self.pool.has(*page, read_at));
        if !pages.is_empty() {
            prefetch.prefetch(&pages, at);
        }
    }

    /// Prefetches the leaves of `keys`, except `fetched`, which the reader fetches itself.
    pub(crate) fn prefetch_rows(
        &self,
        point: &ReadPoint,
        table: &Table,
        keys: &[KeyBuf],
        fetched: PageId,
    ) {
        if self.prefetch.get().is_none() || keys.len() < 2 {
            return;
        }
        let view = self.view_of(point);
        let mut leaves = PrefetchList::new();
        for key in keys {
            let choose = |inner: &InnerRef<'_>| inner.child_for(key).0;
            // Skip a key with a missing inner page, because its leaf is not known yet.
            if let Ok(Some((parent, pos))) = above_leaf(&view, table, choose)
                && let Ok(inner) = InnerRef::new(&parent)
            {
                leaves.push(inner.child(pos));
            }
        }
        leaves.retain(|leaf| *leaf != fetched);
        leaves.sort_unstable();
        leaves.dedup();
        self.prefetch_pages(point, leaves);
    }
}

/// Walks the latest page versions without the commit lock, and collects the pages that are not cached.
///
/// A concurrent commit may be publishing its pages, so a path can mix old and new versions. The result is only used to
/// choose pages to fetch.
struct MissingPageSearch<'v> {
    heads: View<'v>,
    missing: Vec<PageId>,
    /// Where the last descent ended. Keys are sorted, so the next descent often ends there too.
    last: Option<DescentResult>,
    /// Bounds the walk of an overflow chain, because a mix of old and new page versions may form a cycle.
    chain_pages_max: u64,
}

/// The result of a descent: the leaf, or `None` if a page was missing, and the key range that leads to the same page.
struct DescentResult {
    tree: ObjectId,
    keys: Fences,
    leaf: Option<Arc<Page>>,
}

impl DescentResult {
    fn has(&self, tree: &Table, key: &[u8]) -> bool {
        let Fences { lower, upper } = &self.keys;
        self.tree == tree.id
            && lower.as_deref().is_none_or(|lower| lower <= key)
            && upper.as_deref().is_none_or(|upper| key < upper)
    }
}

impl MissingPageSearch<'_> {
    /// Records a missing page. Other errors are ignored: if they are real, the commit finds them under the lock.
    fn note<T>(&mut self, step: Attempt<T>) -> Option<T> {
        match step {
            Ok(found) => Some(found),
            Err(Stop::NeedPage { page, .. }) => {
                self.missing.push(page);
                None
            }
            Err(_) => None,
        }
    }

    /// Descends to the leaf of `key`.
    fn visit_key(&mut self, tree: &Table, key: &[u8]) -> Option<Arc<Page>> {
        if !self.last.as_ref().is_some_and(|last| last.has(tree, key)) {
            let mut keys = Fences::default();
            let choose = |inner: &InnerRef<'_>| inner.child_for(key).0;
            let leaf =
                descend_recording_fences(&self.heads, tree, choose, &mut Lsn::default(), &mut keys);
            let (tree, leaf) = (tree.id, self.note(leaf));
            self.last = Some(DescentResult { tree, keys, leaf });
        }
        self.last.as_ref()?.leaf.clone()
    }

    /// Descends to the leaf of a changed key, and walks the overflow chains that the commit will read.
    fn visit_change(&mut self, table: &Table, key: &[u8], write: &Write, is_logged: bool) {
        let Some(leaf) = self.visit_key(table, key) else {
            return;
        };
        for first in values_read(table, &leaf, key, write, is_logged) {
            self.visit_chain(first);
        }
    }

    /// Walks an overflow chain. Replacing a value does not read it first, so these pages are often missing.
    fn visit_chain(&mut self, first: PageId) {
        let mut next = first;
        for _ in 0..self.chain_pages_max {
            let page = self.heads.page(next);
            let Some(page) = self.note(page) else {
                return;
            };
            match OverflowView::new(&page) {
                Ok(piece) if piece.next() != PageId::default() => next = piece.next(),
                _ => return,
            }
        }
    }
}

/// The first pages of the overflow values that a write replaces or deletes. With `is_logged`, those of all the row's
/// values, because the change log needs them.
fn values_read(
    table: &Table,
    page: &Page,
    key: &[u8],
    write: &Write,
    is_logged: bool,
) -> Vec<PageId> {
    // Skip a leaf with an older schema, because its column positions differ.
    if page.schema_version() != table.schema.version
        || matches!(write, Write::Put { new: true, .. })
    {
        return Vec::new();
    }
    let Ok(leaf) = LeafRef::new(page) else {
        return Vec::new();
    };
    let Ok(rank) = leaf.search(key) else {
        return Vec::new();
    };
    let first = |column: usize| Some(overflow_ref(leaf.value_at(rank, column))?.first);
    match write {
        Write::Update { changes, .. } if !is_logged => {
            let changed = changes.iter().map(|(column, _)| usize::from(*column));
            changed.filter_map(first).collect()
        }
        Write::Update { .. } | Write::Put { .. } | Write::Delete => {
            let columns = 0..table.schema.columns().len();
            columns.filter_map(first).collect()
        }
    }
}

impl<V: Volume> Engine<V> {
    /// Whether a commit should fetch its pages first. An attempt that misses one has copied the others in vain.
    pub(crate) fn expects_misses(&self, txn: &Txn) -> bool {
        txn.changes() >= FETCH_FIRST_CHANGES
            && txn.prepared.is_none()
            && !txn.has_drafts()
            && self.pool.is_full()
    }

    /// Requests pages until all that the commit predictably needs are cached. They stay pinned until the commit
    /// completes, so each pass makes progress however small the pool is.
    pub(crate) fn fetch_commit_pages(&self, txn: &mut Txn) -> Attempt<()> {
        // This commit will fail under the lock, so it needs no pages.
        if !self.is_writer() || txn.branch != self.branch() {
            return Ok(());
        }
        while let Some(commit_fetch) = &mut txn.commit_fetch {
            if txn.applied.is_none() && commit_fetch.has_missed {
                self.check_memory(txn.pins.count(), commit_fetch)?;
            }
            self.await_next(commit_fetch)?;
            let mut missing = self.missing_after(&commit_fetch.missing);
            if missing.is_empty() {
                missing = self.missing_for(txn);
            }
            if missing.is_empty() {
                txn.commit_fetch = None;
                txn.probes.lock().clear();
                break;
            }
            let pins = txn.pins.of(&self.pool);
            missing.iter().for_each(|page| pins.add(*page));
            txn.commit_fetch = Some(Box::new(CommitFetch {
                missing,
                ..CommitFetch::after_miss()
            }));
        }
        Ok(())
    }

    /// If a spilled commit has stopped for a page, prefetches the leaves of its next keys.
    pub(crate) fn prefetch_keys(
        &self,
        stop: &Stop,
        tree: &Table,
        keys: &mut dyn Iterator<Item = &[u8]>,
    ) {
        let Stop::NeedPage { page: fetched, .. } = stop else {
            return;
        };
        let mut search = self.search();
        while search.missing.len() < COMMIT_AHEAD
            && let Some(key) = keys.next()
        {
            search.visit_key(tree, key);
        }
        search.missing.retain(|page| page != fetched);
        self.prefetch_at(Lsn::MAX, search.missing.into());
    }

    /// Rejects a commit whose pages do not fit in memory. Scattered rows may need far more than their own size: each
    /// page stays pinned, beyond the pool's budget if need be, and is also copied for modification.
    fn check_memory(&self, pinned: usize, commit_fetch: &CommitFetch) -> Attempt<()> {
        const PINNED_ALWAYS_MAX: usize = 128;
        if pinned <= PINNED_ALWAYS_MAX {
            return Ok(());
        }
        let bytes = |pages: usize| (pages * self.geometry.page_bytes) as u64;
        let beyond_pool = bytes(pinned).saturating_sub(self.config.cache_bytes);
        let got = bytes(pinned)
            + bytes(commit_fetch.missing.len() - commit_fetch.arrived).min(beyond_pool);
        let (what, limit) = (EngineError::FREE_MEMORY, (self.config.free_memory)() as u64);
        match got > limit {
            true => Err(EngineError::TransactionTooLarge { what, limit, got }.into()),
            false => Ok(()),
        }
    }

    /// Requests the next page that has not arrived, and prefetches those after it.
    fn await_next(&self, commit_fetch: &mut CommitFetch) -> Attempt<()> {
        let CommitFetch {
            missing,
            arrived,
            requested,
            ..
        } = commit_fetch;
        let has_arrived = |page: &&PageId| self.pool.has(**page, Lsn::MAX);
        *arrived += missing[*arrived..].iter().take_while(has_arrived).count();
        let Some(next) = missing.get(*arrived) else {
            return Ok(());
        };
        if *arrived >= *requested {
            *requested = missing.len().min(*arrived + COMMIT_AHEAD);
            self.prefetch_at(
                Lsn::MAX,
                PrefetchList::from_slice(&missing[*arrived + 1..*requested]),
            );
        }
        Err(self.pool.miss(*next, Lsn::MAX, self.volume.vdl()))
    }

    /// The first missing page on the path to each key that the commit needs. Pages below those are not known yet.
    fn missing_for(&self, txn: &Txn) -> Vec<PageId> {
        let (mut search, writes, probes) = (self.search(), &txn.writes, &*txn.probes.lock());
        let is_logged = txn.has_before_image_miss.load(Ordering::Relaxed);
        // Skip the rows if an earlier attempt listed index and foreign key lookups (probes): it already had the rows'
        // pages.
        for table in writes.applied_tables().filter(|_| probes.is_empty()) {
            for (key, write) in writes.of(table.id) {
                search.visit_change(table, key, write, is_logged);
            }
            for tree in table.indexes.iter().map(|index| &index.tree) {
                for (key, _) in writes.of(tree.id) {
                    search.visit_key(tree, key);
                }
            }
        }
        for (tree, key) in probes {
            search.visit_key(tree, key);
        }
        if txn.changes() >= FETCH_FIRST_CHANGES {
            self.visit_bookkeeping(&mut search, txn);
        }
        self.still_missing(search.missing)
    }

    /// Visits the pages that a commit of many rows probably needs besides its trees: their extent maps, and the leaf of
    /// a follower's commit id.
    fn visit_bookkeeping(&self, search: &mut MissingPageSearch<'_>, txn: &Txn) {
        for table in txn.writes.applied_tables() {
            if let Some(extent) = self.geometry.extent_of(table.root) {
                let map = search.heads.page(self.geometry.map_position(extent).0);
                search.note(map);
            }
        }
        let tokens = &self.system.tokens;
        if let Some(forwarded) = &txn.forwarded
            && let Ok(key) = tokens.key(&[Value::Text(forwarded.identity.clone())])
        {
            search.visit_key(tokens, &key);
        }
    }

    /// If all pages in `arrived` are overflow pages, continues their chains and returns the next missing page of each.
    /// Rewalking each chain from its start would take quadratic time.
    fn missing_after(&self, arrived: &[PageId]) -> Vec<PageId> {
        let mut search = self.search();
        let is_overflow_page = |id: &PageId| {
            search
                .heads
                .page(*id)
                .is_ok_and(|page| page.kind() == PageKind::Overflow)
        };
        if arrived.iter().all(is_overflow_page) {
            arrived.iter().for_each(|page| search.visit_chain(*page));
        }
        self.still_missing(search.missing)
    }

    fn search(&self) -> MissingPageSearch<'_> {
        MissingPageSearch {
            heads: self.view(Lsn::MAX),
            missing: Vec::new(),
            last: None,
            chain_pages_max: VALUE_BYTES_MAX
                .div_ceil(chunk_capacity(self.geometry.page_bytes) as u64),
        }
    }

    fn still_missing(&self, mut missing: Vec<PageId>) -> Vec<PageId> {
        missing.sort_unstable();
        missing.dedup();
        // Skip pages that another reader has fetched in the meantime.
        missing.retain(|page| !self.pool.has(*page, Lsn::MAX));
        missing
    }
}

/// Descends through the children that `choose` picks, and returns the leaf's parent and the leaf's position in it.
/// `None` if the root is a leaf.
fn above_leaf<'a, P: Pages>(
    pages: &'a P,
    table: &Table,
    choose: impl Fn(&InnerRef<'_>) -> usize,
) -> Attempt<Option<(P::Ref<'a>, usize)>> {
    let mut id = table.root;
    for _ in 0..LEVELS_MAX {
        let page = tree_page(pages, table, id)?;
        if page.kind() == PageKind::Leaf {
            return Ok(None);
        }
        let inner = InnerRef::new(&page)?;
        let pos = choose(&inner);
        if inner.level() == 1 {
            return Ok(Some((page, pos)));
        }
        id = inner.child(pos);
    }
    Ok(None)
}

/// Returns up to `count` siblings that follow the leaf that `choose` picks, in scan order. Stops at the key `end`, or
/// at the end of the parent page.
pub(crate) fn leaves_after<P: Pages>(
    pages: &P,
    table: &Table,
    choose: impl Fn(&InnerRef<'_>) -> usize,
    reverse: bool,
    end: Option<&KeyBuf>,
    count: usize,
) -> Attempt<PrefetchList> {
    let mut upcoming_leaves = PrefetchList::new();
    let Some((parent, pos)) = above_leaf(pages, table, choose)? else {
        return Ok(upcoming_leaves);
    };
    let inner = InnerRef::new(&parent)?;
    if reverse {
        // The keys of child `pos` are all below separator `pos`.
        let within = |pos: &usize| end.is_none_or(|low| inner.key(*pos) > &low[..]);
        let before = (0..pos).rev().take_while(within);
        upcoming_leaves.extend(before.take(count).map(|pos| inner.child(pos)));
    } else {
        let within = |pos: &usize| end.is_none_or(|high| inner.key(*pos - 1) < &high[..]);
        let after = (pos + 1..=inner.len()).take_while(within);
        upcoming_leaves.extend(after.take(count).map(|pos| inner.child(pos)));
    }
    Ok(upcoming_leaves)
}
