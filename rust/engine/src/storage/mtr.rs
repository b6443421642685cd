//! A mini-transaction (MTR) under construction: draft pages and the redo records that change them.
//!
//! Nothing is visible before [`MtrBuilder::append`], so dropping the MTR rolls it back. Every change goes through
//! `redo::apply_op`, which storage nodes also use for replay, so the published pages equal those in storage [5].

use std::cell::RefCell;
use std::ops::Deref;
use std::sync::Arc;

use aurora_page::{
    Geometry, LeafRef, Lsn, ObjectId, Page, PageId, PageKind, VolumeId, inject_bug, skip_if_bug,
};
use aurora_proto::{AssignedLsns, Refused, Volume};
use aurora_redo::{Mtr, MtrRecord, Op, Prev, Record, RowsRef, apply_op, apply_op_in_place};
use rustc_hash::FxHashMap;

use crate::error::{Attempt, EngineError, Stop};
use crate::pool::Pool;
use crate::storage::btree::Path;
use crate::storage::combine::Combination;
use crate::storage::deferred::Claimant;

/// The base of provisional LSNs. Until the MTR is appended, record `i` has this LSN plus `i`. No real LSN is this high.
const PROVISIONAL_LSN_BASE: u64 = 1 << 63;

/// An MTR begins with room for this many pages and records, which suffices for most small commits.
const FIRST_CAPACITY: usize = 7;

/// A page that this MTR changes.
#[derive(Clone)]
struct Draft {
    page: Page,
    /// The page's latest published version (its *head*) before this MTR. `None` if the MTR formats the page, or
    /// changes that version itself.
    before: Option<Arc<Page>>,
    /// The page's LSN before this MTR; [`Lsn::MAX`] if the MTR formats the page.
    seen: Lsn,
    /// The page's records with their LSNs. They are collected only when the MTR is published.
    published: Vec<Record>,
}

impl Draft {
    fn new(page: Page, before: Option<Arc<Page>>) -> Draft {
        Draft {
            page,
            seen: before.as_ref().map_or(Lsn::MAX, |before| before.lsn()),
            before,
            published: Vec::new(),
        }
    }
}

/// Consecutive inserts at the end of one leaf. They share one redo record, so the common case of ascending keys logs a
/// few records instead of one per row.
struct AppendRun {
    page: PageId,
    /// The index of the first row's record, which is rewritten to hold all rows.
    record: usize,
    /// The rows, encoded as a [`RowsRef`]. Empty while there is only the first.
    rows: Vec<u8>,
}

impl AppendRun {
    fn take(&mut self, op: &Op<'_>) {
        if let Op::LeafInsert { row, .. } = op {
            RowsRef::push(&mut self.rows, row);
        }
    }
}

/// A page as the MTR sees it: its own draft, or the head.
pub(crate) enum PageRef<'w> {
    /// Changed by this MTR.
    Draft(&'w Page),
    /// Not changed by this MTR.
    Head(Arc<Page>),
}

impl Deref for PageRef<'_> {
    type Target = Page;

    #[inline]
    fn deref(&self) -> &Page {
        match self {
            PageRef::Draft(page) => page,
            PageRef::Head(page) => page,
        }
    }
}

/// The drafts and records of a suspended [`MtrBuilder`], to be resumed and appended later.
#[derive(Clone, Default)]
pub(crate) struct BuiltMtr {
    drafts: FxHashMap<PageId, Draft>,
    records: Vec<MtrRecord>,
}

impl BuiltMtr {
    /// Combines the records of each leaf if that saves at least `min_saved` records, and returns whether it has.
    pub fn combine(
        &mut self,
        (geometry, origin): (&Geometry, VolumeId),
        min_saved: usize,
    ) -> Attempt<bool> {
        let plan = Combination::of(&self.records, geometry.page_bytes);
        if plan.saved() < min_saved {
            return Ok(false);
        }
        self.records = plan.apply(std::mem::take(&mut self.records))?;
        // Combining has renumbered the records, so restamp each page's LSN and previous LSN to match what replay on a
        // storage node produces.
        for (index, record) in (PROVISIONAL_LSN_BASE..).zip(&self.records) {
            if let Some(draft) = self.drafts.get_mut(&record.page) {
                let prev = match record.prev {
                    Prev::Lsn(lsn) => lsn,
                    Prev::InMtr(earlier) => Lsn(PROVISIONAL_LSN_BASE + u64::from(earlier)),
                };
                draft.page.stamp(origin, prev);
                draft.page.stamp(origin, Lsn(index));
            }
        }
        Ok(true)
    }

    /// The changed pages.
    pub fn pages(&self) -> impl Iterator<Item = &Page> {
        self.drafts.values().map(|draft| &draft.page)
    }

    pub fn into_pages(self) -> impl Iterator<Item = Page> {
        self.drafts.into_values().map(|draft| draft.page)
    }

    /// The kind of a changed page; `None` for any other page.
    pub fn kind_of(&self, page: PageId) -> Option<PageKind> {
        self.drafts.get(&page).map(|draft| draft.page.kind())
    }

    /// Splits the MTR into `count` MTRs. `part_of` assigns each page, with all its records, to one of them.
    pub fn split(
        self,
        origin: VolumeId,
        count: usize,
        part_of: impl Fn(PageId) -> usize,
    ) -> Vec<BuiltMtr> {
        let mut parts = vec![BuiltMtr::default(); count];
        let mut new_index: Vec<u32> = Vec::with_capacity(self.records.len());
        for mut record in self.records {
            if let Prev::InMtr(earlier) = &mut record.prev {
                *earlier = new_index[*earlier as usize];
            }
            let records = &mut parts[part_of(record.page)].records;
            new_index.push(records.len() as u32);
            records.push(record);
        }
        for (id, mut draft) in self.drafts {
            restamp(&mut draft.page, origin, |index| {
                Lsn(PROVISIONAL_LSN_BASE + u64::from(new_index[index as usize]))
            });
            parts[part_of(id)].drafts.insert(id, draft);
        }
        parts
    }
}

/// The leaf in which the last search ended, and the path to it.
pub(crate) struct LastLeaf {
    /// The id and the root of its tree.
    pub tree: (ObjectId, PageId),
    pub path: Path,
    pub leaf: PageId,
}

/// Collects the modified pages and redo records of one MTR. It must either run under the commit lock, or claim each
/// page that it reads, which blocks other MTRs from changing that page.
pub(crate) struct MtrBuilder<'p> {
    pool: &'p Pool,
    claimant: Option<&'p dyn Claimant>,
    /// Whether changes produce redo records. If false, they only modify the page drafts.
    is_logged: bool,
    /// Whether leaves are taken out of the pool and changed in place, where possible.
    takes_leaves: bool,
    vdl: Lsn,
    origin: VolumeId,
    page_bytes: usize,
    drafts: FxHashMap<PageId, Draft>,
    records: Vec<MtrRecord>,
    run: Option<AppendRun>,
    /// Caches the last descent. Cleared by any change other than a single-row insert, update or delete.
    pub last_leaf: RefCell<Option<LastLeaf>>,
}

impl<'p> MtrBuilder<'p> {
    /// Creates an empty MTR.
    pub fn new(pool: &'p Pool, vdl: Lsn, origin: VolumeId, page_bytes: usize) -> MtrBuilder<'p> {
        let (drafts, records) = (FxHashMap::default(), Vec::new());
        MtrBuilder {
            pool,
            claimant: None,
            is_logged: true,
            takes_leaves: false,
            vdl,
            origin,
            page_bytes,
            drafts,
            records,
            run: None,
            last_leaf: RefCell::default(),
        }
    }

    /// Lets an MTR that holds the commit lock change leaves in place, if the latest commit, `published`, is durable and
    /// no reader is behind it. The pool then keeps no older version of those leaves, and dropping the MTR evicts them.
    pub fn change_in_place(&mut self, published: Lsn) {
        self.takes_leaves = published <= self.vdl && !self.pool.has_reader_below(published);
    }

    /// Lets the MTR be built without the commit lock, by claiming each page through `claimant`.
    pub fn detach(&mut self, claimant: &'p dyn Claimant) {
        self.claimant = Some(claimant);
    }

    /// As [`MtrBuilder::detach`], for changes that are never logged. The pages of `claimant` need not be in the pool.
    pub fn detach_unlogged(&mut self, claimant: &'p dyn Claimant) {
        (self.claimant, self.is_logged) = (Some(claimant), false);
    }

    /// Returns the source of page claims, if the MTR is being built without the commit lock.
    #[inline]
    pub fn claimant(&self) -> Option<&'p dyn Claimant> {
        self.claimant
    }

    /// Suspends an MTR that was built without the commit lock.
    pub fn suspend(mut self) -> Attempt<BuiltMtr> {
        self.end_run()?;
        let (drafts, records) = (self.drafts, self.records);
        Ok(BuiltMtr { drafts, records })
    }

    /// Resumes a suspended MTR. `self` must be empty.
    pub fn resume(&mut self, built: BuiltMtr) {
        debug_assert!(self.is_empty());
        self.last_leaf.take();
        (self.drafts, self.records) = (built.drafts, built.records);
    }

    /// Returns the page, including this MTR's changes so far.
    #[inline]
    pub fn page(&self, id: PageId) -> Attempt<PageRef<'_>> {
        if let Some(draft) = self.drafts.get(&id) {
            return Ok(PageRef::Draft(&draft.page));
        }
        match self.claimant {
            Some(claimant) => claimant.claim(id).map(PageRef::Head),
            None => self.pool.head(id, self.vdl).map(PageRef::Head),
        }
    }

    /// The page's LSN before this MTR. [`Lsn::MAX`] if that is unknown, because the MTR has reformatted the page.
    #[inline]
    pub fn seen(&self, id: PageId, page: &Page) -> Lsn {
        match self.drafts.get(&id) {
            Some(draft) => draft.seen,
            None => page.lsn(),
        }
    }

    /// Changes a page.
    pub fn change(&mut self, id: PageId, op: &Op<'_>) -> Attempt<()> {
        if !self.drafts.contains_key(&id) {
            let draft = self.new_draft(id)?;
            if self.drafts.is_empty() {
                self.drafts.reserve(FIRST_CAPACITY);
                self.records.reserve(FIRST_CAPACITY);
            }
            self.drafts.insert(id, draft);
        }
        self.record(id, op)
    }

    fn new_draft(&self, id: PageId) -> Attempt<Draft> {
        if self.takes_leaves
            && let Some(page) = self.pool.take_leaf(id, self.vdl)
        {
            let seen = page.lsn();
            return Ok(Draft {
                seen,
                ..Draft::new(page, None)
            });
        }
        let (before, page) = match self.claimant.map(|it| it.claim(id)).transpose()? {
            Some(private) if !self.is_logged => (private.clone(), Page::clone(&private)),
            _ => self.pool.draft(id, self.vdl)?,
        };
        Ok(Draft::new(page, Some(before)))
    }

    /// Formats a page. Its previous version need not be cached.
    pub fn start(&mut self, id: PageId, op: &Op<'_>) -> Attempt<()> {
        debug_assert!(op.initializes_page());
        let page = Page::empty(id, self.page_bytes);
        self.drafts.insert(id, Draft::new(page, None));
        self.record(id, op)
    }

    fn record(&mut self, id: PageId, op: &Op<'_>) -> Attempt<()> {
        if !matches!(
            op,
            Op::LeafInsert { .. } | Op::LeafUpdate { .. } | Op::LeafDelete { .. }
        ) {
            self.last_leaf.take();
        }
        if self.join_run(id, op)? {
            return Ok(());
        }
        let Some(draft) = self.drafts.get_mut(&id) else {
            return Err(EngineError::inconsistent(id, self.vdl, "it has no draft"));
        };
        if !self.is_logged {
            return Ok(apply_op(&mut draft.page, op)?);
        }
        let prev = match draft.page.lsn().0.checked_sub(PROVISIONAL_LSN_BASE) {
            _ if op.initializes_page() => Prev::Lsn(Lsn::NONE),
            Some(index) => Prev::InMtr(index as u32),
            None => Prev::Lsn(draft.page.lsn()),
        };
        let begins_run = inserts_at_end(&draft.page, op);
        // Match `redo::apply`: freeing clears the header, but the page must still link to its previous record.
        let before = draft.page.lsn();
        apply_op_in_place(&mut draft.page, op)?;
        if matches!(op, Op::Free) {
            draft.page.stamp(self.origin, before);
        }
        draft.page.stamp(
            self.origin,
            Lsn(PROVISIONAL_LSN_BASE + self.records.len() as u64),
        );
        let op = op.encode();
        self.records.push(MtrRecord { page: id, prev, op });
        if begins_run {
            self.end_run()?;
            self.run = Some(AppendRun {
                page: id,
                record: self.records.len() - 1,
                rows: Vec::new(),
            });
        }
        Ok(())
    }

    /// Adds an insert to the current append run, if it goes at the end of the same leaf and nothing else has changed
    /// that leaf since.
    fn join_run(&mut self, id: PageId, op: &Op<'_>) -> Attempt<bool> {
        let (Some(run), Some(draft)) = (&mut self.run, self.drafts.get_mut(&id)) else {
            return Ok(false);
        };
        let newest = Lsn(PROVISIONAL_LSN_BASE + run.record as u64);
        if run.page != id || draft.page.lsn() != newest || !inserts_at_end(&draft.page, op) {
            return Ok(false);
        }
        apply_op(&mut draft.page, op)?;
        if run.rows.is_empty() {
            run.take(&Op::parse(&self.records[run.record].op)?);
        }
        run.take(op);
        Ok(true)
    }

    /// Ends the append run by rewriting its record to hold all of its rows.
    fn end_run(&mut self) -> Attempt<()> {
        if let Some(run) = self.run.take().filter(|run| !run.rows.is_empty()) {
            let rows = RowsRef::parse(&run.rows)?;
            self.records[run.record].op = Op::LeafAppend { rows }.encode();
        }
        Ok(())
    }

    /// Logs a reference record, which gives the page its content from a blob. The content bypasses the pool.
    pub fn reference(&mut self, id: PageId, op: &Op<'_>) {
        self.last_leaf.take();
        let op = op.encode();
        self.records.push(MtrRecord {
            page: id,
            prev: Prev::Lsn(Lsn::NONE),
            op,
        });
    }

    /// As [`MtrBuilder::reference`], for a blob that has the page's current rows. A cached page stays cached.
    pub fn repack(&mut self, id: PageId, op: &Op<'_>) {
        if self.pool.has_head(id)
            && let Ok((before, mut page)) = self.pool.draft(id, self.vdl)
        {
            page.stamp(self.origin, Lsn::NONE);
            page.stamp(
                self.origin,
                Lsn(PROVISIONAL_LSN_BASE + self.records.len() as u64),
            );
            self.drafts.insert(id, Draft::new(page, Some(before)));
        }
        self.reference(id, op);
    }

    /// Frees a page without reading it, by logging a format and then a free. Its old content then serves only older
    /// read points. Waits until its latest change is durable, because the cached version is dropped.
    pub fn clear(&mut self, id: PageId) -> Attempt<()> {
        if let Some(lsn) = self.pool.newest_above(id, self.vdl) {
            return Err(Stop::WaitLsn(lsn));
        }
        self.last_leaf.take();
        self.drafts.remove(&id);
        let begun = self.records.len() as u32;
        let begin = Op::FormatOverflow {
            object: ObjectId(0),
            next: PageId(0),
            bytes: &[],
        };
        let format_and_free = [
            (Prev::Lsn(Lsn::NONE), begin),
            (Prev::InMtr(begun), Op::Free),
        ];
        self.records
            .extend(format_and_free.map(|(prev, op)| MtrRecord {
                page: id,
                prev,
                op: op.encode(),
            }));
        Ok(())
    }

    /// Whether nothing was changed.
    pub fn is_empty(&self) -> bool {
        self.records.is_empty()
    }

    /// The number of records so far.
    pub fn records(&self) -> usize {
        self.records.len()
    }

    /// The number of changed pages.
    pub fn draft_count(&self) -> usize {
        self.drafts.len()
    }

    /// The page of each record.
    pub fn pages(&self) -> impl Iterator<Item = PageId> {
        self.records.iter().map(|record| record.page)
    }

    /// The changed pages, each with its previous version unless this MTR formatted it or changed it in place.
    pub fn drafted(&self) -> impl Iterator<Item = (&Page, Option<&Page>)> {
        self.drafts
            .values()
            .map(|draft| (&draft.page, draft.before.as_deref()))
    }

    /// Appends the records to the volume, which assigns their LSNs, and publishes the drafts as heads. In between,
    /// `on_numbered` can copy the MTR. If the volume rejects the MTR, nothing changes.
    pub fn append<V: Volume + ?Sized>(
        &mut self,
        volume: &V,
        time_us: i64,
        on_numbered: impl FnOnce(AssignedLsns, &dyn Fn() -> Mtr),
    ) -> Attempt<AssignedLsns> {
        let append: fn(&V, Mtr) -> _ = V::append;
        inject_bug!(CommitInTwoParts => let append = |volume: &V, mtr: Mtr| append_in_two(volume, mtr.len() / 2, mtr));
        inject_bug!(SplitInTwoParts => let append = |volume: &V, mtr: Mtr| {
            let cuts = |it: &MtrRecord| matches!(Op::parse(&it.op), Ok(Op::LeafTruncate { .. }));
            append_in_two(volume, mtr.records.iter().position(cuts).map_or(0, |at| at + 1), mtr)
        });
        self.end_run()?;
        let mtr = || Mtr {
            records: self.records.clone(),
            time_us,
        };
        let numbered = append(volume, mtr())
            .map_err(|refused| rejection_error(refused, volume, self.records.len() as u64))?;
        on_numbered(numbered, &mtr);
        self.publish(numbered, volume.vdl(), time_us);
        Ok(numbered)
    }

    fn publish(&mut self, numbered: AssignedLsns, vdl: Lsn, time_us: i64) {
        self.pool.prepare_for(&self.records, time_us);
        for (index, record) in std::mem::take(&mut self.records).into_iter().enumerate() {
            // A page that now points to a blob, or was freed unread, has no new version in memory. Invalidate its
            // cached one.
            let Some(draft) = self.drafts.get_mut(&record.page) else {
                skip_if_bug!(
                    ReplacedPageStaysCached,
                    self.pool.supersede(record.page, numbered.last, vdl)
                );
                continue;
            };
            let lsn = numbered.base.offset(index as u64);
            let prev_page = match record.prev {
                Prev::Lsn(lsn) => lsn,
                Prev::InMtr(earlier) => numbered.base.offset(u64::from(earlier)),
            };
            let cpl = (lsn == numbered.last).then_some(time_us);
            let (origin, page, op) = (self.origin, record.page, record.op);
            let record = Record {
                lsn,
                origin,
                prev_pg: Lsn::NONE,
                prev_page,
                page,
                cpl,
                op,
            };
            // Most pages get one record, which the pool then keeps for a long time.
            if draft.published.is_empty() {
                draft.published.reserve_exact(1);
            }
            draft.published.push(record);
        }
        for (_, mut draft) in self.drafts.drain() {
            if draft.published.is_empty() {
                continue;
            }
            restamp(&mut draft.page, self.origin, |index| {
                numbered.base.offset(index)
            });
            let head = Arc::new(draft.page);
            self.pool.publish(draft.before, head, draft.published, vdl);
        }
    }
}

/// Replaces the provisional LSNs in a page's header. `lsn_of` maps a record's index in the MTR to its LSN.
fn restamp(page: &mut Page, origin: VolumeId, lsn_of: impl Fn(u64) -> Lsn) {
    for lsn in [page.prev_lsn(), page.lsn()] {
        page.stamp(
            origin,
            lsn.0.checked_sub(PROVISIONAL_LSN_BASE).map_or(lsn, &lsn_of),
        );
    }
}

/// Whether `op` inserts a row after the last row of `leaf`.
fn inserts_at_end(leaf: &Page, op: &Op<'_>) -> bool {
    let Op::LeafInsert { rank, .. } = op else {
        return false;
    };
    LeafRef::new(leaf).is_ok_and(|leaf| leaf.len() == usize::from(*rank))
}

/// For injected bugs: appends the records before `at` as an MTR of their own, with an earlier commit time.
fn append_in_two<V: Volume + ?Sized>(
    volume: &V,
    at: usize,
    mtr: Mtr,
) -> Result<AssignedLsns, Refused> {
    if at == 0 || at == mtr.len() {
        return volume.append(mtr);
    }
    let base = volume.spent().next();
    let mut first = mtr.part(0..at, base);
    first.time_us -= 1;
    volume.append(first)?;
    let last = volume.append(mtr.part(at..mtr.len(), base))?.last;
    Ok(AssignedLsns { base, last })
}

fn rejection_error<V: Volume + ?Sized>(refused: Refused, volume: &V, records: u64) -> Stop {
    match refused {
        Refused::NeedSegment => Stop::NeedSegment,
        // Waiting helps only while other MTRs are in flight. Otherwise this MTR itself is too large.
        Refused::BackPressure { vdl, .. } if vdl < volume.last_assigned_lsn() => {
            Stop::WaitLsn(vdl.next())
        }
        Refused::BackPressure { vdl, lal } if lal > volume.spent() && records > lal.0 - vdl.0 => {
            let (what, limit, got) = ("redo records", lal.0 - vdl.0, records);
            EngineError::TransactionTooLarge { what, limit, got }.into()
        }
        refused => Stop::from(EngineError::Volume(refused)),
    }
}
