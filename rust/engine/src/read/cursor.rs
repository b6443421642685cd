//! Range cursors: rows in key order, a leaf at a time, forward or backward.

use std::cmp::Ordering;
use std::ops::{Bound, Range};
use std::sync::Arc;

use aurora_page::{InnerRef, KeyBuf, LeafRef, Lsn, Page, prefix_end, skip_if_bug};
use aurora_proto::Volume;

use crate::engine::Engine;
use crate::error::{Attempt, Stop};
use crate::pool::read_points::ReadPoint;
use crate::read::leaf_walk::LeafWalk;
use crate::read::merged;
use crate::read::own_changes::OwnChanges;
use crate::read::prefetch::{LEAVES_AHEAD, leaves_after};
use crate::schema::table::Table;
use crate::spill::KeyRange;
use crate::storage::btree::{Fences, child_below, column_map, descend_recording_fences};
use crate::storage::row::RowView;
use crate::txn::read_set::{ReadRange, Reads};
use crate::txn::{Txn, Write};

/// The bounds, direction and row limit of a range scan.
///
/// A bound is a key or a key prefix, the encoded values of the first key columns. A prefix stands for all keys that
/// begin with it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct RangeSpec {
    /// The lower bound.
    pub low: Bound<KeyBuf>,
    /// The upper bound.
    pub high: Bound<KeyBuf>,
    /// Whether to scan in descending key order.
    pub reverse: bool,
    /// The row limit.
    pub limit: Option<usize>,
}

impl Default for RangeSpec {
    fn default() -> RangeSpec {
        RangeSpec {
            low: Bound::Unbounded,
            high: Bound::Unbounded,
            reverse: false,
            limit: None,
        }
    }
}

impl RangeSpec {
    /// Every key that begins with `prefix`, in ascending order.
    pub fn prefix(prefix: KeyBuf) -> RangeSpec {
        RangeSpec {
            low: Bound::Included(prefix.clone()),
            high: Bound::Included(prefix),
            ..RangeSpec::default()
        }
    }

    /// Every key between a lower and an upper bound, in ascending order.
    pub fn between([low, high]: [Bound<KeyBuf>; 2]) -> RangeSpec {
        RangeSpec {
            low,
            high,
            ..RangeSpec::default()
        }
    }

    /// Whether a key lies between the bounds.
    pub(crate) fn contains(&self, key: &[u8]) -> bool {
        let is_inside = |bound: &Bound<KeyBuf>, side| match bound {
            Bound::Unbounded => true,
            Bound::Included(bound) => key.starts_with(bound) || key.cmp(bound) == side,
            Bound::Excluded(bound) => !key.starts_with(bound) && key.cmp(bound) == side,
        };
        is_inside(&self.low, Ordering::Greater) && is_inside(&self.high, Ordering::Less)
    }
}

/// A batch of consecutive rows from a cursor.
pub struct Block {
    rows: Rows,
    reverse: bool,
}

enum Rows {
    Leaf {
        page: Arc<Page>,
        ranks: Range<usize>,
    },
    Merged(Vec<RowView>),
}

impl Block {
    /// Wraps individually read rows, which must already be in scan order.
    pub(crate) fn of_rows(rows: Vec<RowView>, reverse: bool) -> Block {
        let rows = Rows::Merged(rows);
        Block { rows, reverse }
    }

    /// The number of rows.
    pub fn len(&self) -> usize {
        self.rows.len()
    }

    /// Whether the block has no rows. Only an index cursor that is filtered by index intersection returns empty blocks.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Whether the rows are in descending key order.
    pub fn is_reverse(&self) -> bool {
        self.reverse
    }

    /// The underlying leaf and the rows' ranks, for reading whole columns. `None` if the leaf has an older schema or
    /// the transaction has changed its rows. The ranks ascend even in a reverse scan.
    pub fn leaf(&self) -> Option<(&Arc<Page>, Range<usize>)> {
        match &self.rows {
            Rows::Leaf { page, ranks } => Some((page, ranks.clone())),
            Rows::Merged(_) => None,
        }
    }

    /// The keys of the rows, in the order of the range.
    pub(crate) fn keys(&self, table: &Table) -> Attempt<Vec<KeyBuf>> {
        let mut keys = match &self.rows {
            Rows::Merged(rows) => {
                let key = |row: &RowView| row_key(table, row);
                return rows.iter().map(key).collect();
            }
            Rows::Leaf { page, ranks } => {
                let leaf = LeafRef::new(page)?;
                let key = |rank| leaf.key_at(rank);
                ranks.clone().map(key).collect::<Vec<_>>()
            }
        };
        if self.reverse {
            keys.reverse();
        }
        Ok(keys)
    }

    /// The rows in the order of the range.
    pub fn rows(&self) -> Attempt<Vec<RowView>> {
        match &self.rows {
            Rows::Merged(rows) => Ok(rows.clone()),
            Rows::Leaf { page, ranks } => {
                let leaf = LeafRef::new(page)?;
                let row = |rank: usize| RowView::stored(page.clone(), leaf.slot(rank));
                Ok(if self.reverse {
                    ranks.clone().rev().map(row).collect()
                } else {
                    ranks.clone().map(row).collect()
                })
            }
        }
    }
}

/// Encodes a row's primary key.
pub(crate) fn row_key(table: &Table, row: &RowView) -> Attempt<KeyBuf> {
    let column = |column: u16| Ok(row.value(usize::from(column))?.to_owned());
    let values = table
        .key_columns()
        .map(column)
        .collect::<Attempt<Vec<_>>>()?;
    Ok(table.key(&values)?)
}

/// A cursor over a key range. It sees its transaction's changes as of when it was opened, and keeps the read point
/// open.
pub struct Cursor {
    table: Arc<Table>,
    point: Arc<ReadPoint>,
    /// The remaining range: `low` inclusive, `high` exclusive. `None` is unbounded.
    low: Option<KeyBuf>,
    high: Option<KeyBuf>,
    reverse: bool,
    left: usize,
    done: bool,
    /// The transaction's own changes within the range, if it has any.
    own: Option<OwnChanges>,
    /// The read set of a serializable transaction, which the commit validates.
    reads: Option<Arc<Reads>>,
    ahead: ReadAhead,
}

/// A cursor's read-ahead state.
#[derive(Clone, Copy)]
struct ReadAhead {
    /// The number of rows that the reader is still expected to consume.
    expected: usize,
    /// Whether the cursor has had a cache miss, which suggests more to come.
    is_cold: bool,
    /// The number of rows in range on the previous leaf, used to estimate how many leaves to prefetch.
    leaf_rows: usize,
    /// Whether the range is that of one key prefix, which usually has few rows.
    is_prefix: bool,
    /// How many more excerpts the cursor may read in place of missing leaves.
    excerpts_left: u8,
}

impl ReadAhead {
    fn new(expected: usize, is_prefix: bool, reads_excerpts: bool) -> ReadAhead {
        ReadAhead {
            expected,
            is_cold: false,
            leaf_rows: 0,
            is_prefix,
            excerpts_left: if reads_excerpts { EXCERPTS_MAX } else { 0 },
        }
    }

    /// Whether the reader probably needs only a small part of the next leaf.
    fn wants_excerpt(&self) -> bool {
        self.excerpts_left > 0 && (self.is_prefix || self.expected <= EXCERPT_ROWS)
    }

    /// The number of leaves to prefetch.
    fn leaves(&self) -> usize {
        // Do not prefetch beyond the row limit. Before the first leaf, the rows per leaf are a guess.
        let rows = if self.leaf_rows == 0 {
            LEAF_ROWS
        } else {
            self.leaf_rows
        };
        (self.expected / rows).min(LEAVES_AHEAD)
    }
}

/// The assumed rows per leaf, until a leaf has been read.
const LEAF_ROWS: usize = 128;
/// A cursor that is expected to return at most this many rows reads excerpts.
const EXCERPT_ROWS: usize = 10;
/// A range that goes on after this many excerpts reads whole leaves.
const EXCERPTS_MAX: u8 = 2;

impl<V: Volume> Engine<V> {
    /// Opens a range of a table.
    #[inline(never)]
    pub fn range(&self, txn: &Txn, table: &Arc<Table>, spec: RangeSpec) -> Attempt<Cursor> {
        txn.freeze_snapshot();
        self.open_range(txn, table, spec)
    }

    /// As [`Engine::range`], but the transaction's snapshot may still advance afterwards.
    #[inline(never)]
    pub(crate) fn open_range(
        &self,
        txn: &Txn,
        table: &Arc<Table>,
        spec: RangeSpec,
    ) -> Attempt<Cursor> {
        txn.check_open("range")?;
        self.check_definition_in(txn, table)?;
        table.check_not_dropped(txn.snapshot())?;
        let is_prefix = spec.low != Bound::Unbounded && spec.low == spec.high;
        let (low, empty_low) = match spec.low {
            Bound::Unbounded => (None, false),
            Bound::Included(key) => (Some(key), false),
            Bound::Excluded(key) => after(&key),
        };
        let (high, _) = match spec.high {
            Bound::Unbounded => (None, false),
            Bound::Excluded(key) => (Some(key), false),
            Bound::Included(key) => after(&key),
        };
        let crossed = matches!((&low, &high), (Some(low), Some(high)) if low >= high);
        let done = empty_low || crossed || spec.limit == Some(0);
        let (reverse, left) = (spec.reverse, spec.limit.unwrap_or(usize::MAX));
        let own = if done {
            None
        } else {
            let (low, high) = (low.as_ref(), high.as_ref());
            let range = KeyRange { low, high, reverse };
            let changes = txn.writes.range(table.id, range, (left, is_prefix))?;
            changes.map(|changes| OwnChanges::new(changes, reverse))
        };
        Ok(Cursor {
            table: table.clone(),
            point: txn.point.clone(),
            low,
            high,
            reverse,
            left,
            done,
            own,
            reads: txn.reads.clone(),
            ahead: ReadAhead::new(left, is_prefix, txn.reads_excerpts()),
        })
    }
}

/// The smallest key above all keys with the prefix `key`. The flag is true if there is none.
fn after(key: &KeyBuf) -> (Option<KeyBuf>, bool) {
    let end = prefix_end(key);
    let nothing = end.is_none();
    (end, nothing)
}

/// The rows of one leaf that fall within the cursor's range.
struct LeafSlice {
    page: Arc<Page>,
    ranks: Range<usize>,
    fences: Fences,
}

impl Cursor {
    /// Keeps the range out of a serializable transaction's read set.
    pub(crate) fn without_read_set(mut self) -> Cursor {
        self.reads = None;
        self
    }

    /// The LSN of the cursor's read point.
    pub fn at(&self) -> Lsn {
        self.point.at
    }

    /// The cursor's read point. At READ COMMITTED, its transaction may have advanced to a later one.
    pub(crate) fn point(&self) -> &ReadPoint {
        &self.point
    }

    /// Whether the rows are in descending key order.
    pub fn is_reverse(&self) -> bool {
        self.reverse
    }

    /// Lists the remaining leaves, for a caller that reads them itself. Only for a forward cursor with no buffered
    /// writes in its range and no read set. The row limit is ignored.
    pub fn leaf_walk(&self) -> Option<LeafWalk> {
        let is_simple = self.own.is_none() && self.reads.is_none() && !self.reverse;
        is_simple.then(|| {
            let range = (self.low.clone(), self.high.clone());
            LeafWalk::new(self.table.clone(), self.point.clone(), range, self.done)
        })
    }

    /// Whether the transaction has changed rows of the range.
    pub fn has_own_changes(&self) -> bool {
        self.own.is_some()
    }

    /// The next rows; `None` at the end. The cursor keeps its position if a call must be retried, as after a cache
    /// miss.
    pub fn next_block<V: Volume>(&mut self, engine: &Engine<V>) -> Attempt<Option<Block>> {
        while !self.done {
            if let Some(own) = &mut self.own {
                let position = if self.reverse { &self.high } else { &self.low };
                own.slide_to(position.as_ref())?;
            }
            let leaf_slice = self.next_leaf_slice(engine)?;
            // Everything that may need a retry, such as a page read, runs before the position advances.
            let own = self.own_within(&leaf_slice.fences);
            let is_old = leaf_slice.page.schema_version() != self.table.schema.version;
            let mut rows = if own.is_empty() && !is_old {
                Rows::Leaf {
                    page: leaf_slice.page.clone(),
                    ranks: leaf_slice.ranks.clone(),
                }
            } else {
                Rows::Merged(self.merge(&leaf_slice, own)?)
            };
            let (low, high) = self.within(&leaf_slice.fences);
            let mut read = self.reads.is_some().then(|| ReadRange {
                table: self.table.clone(),
                low: low.cloned(),
                high: high.cloned(),
            });
            let is_cut = rows.len() > self.left;
            rows.truncate(self.left, self.reverse);
            if let (Some(read), true) = (&mut read, is_cut) {
                self.narrow(read, &rows)?;
            }
            if let (Some(reads), Some(read)) = (&self.reads, read) {
                reads.note_range(read);
            }
            self.left -= rows.len();
            self.ahead.expected = self.ahead.expected.saturating_sub(rows.len());
            self.advance(leaf_slice.fences);
            self.done |= self.left == 0;
            let block = Block {
                rows,
                reverse: self.reverse,
            };
            if !block.is_empty() {
                return Ok(Some(block));
            }
        }
        Ok(None)
    }

    /// Whether the range is known to have no further rows.
    pub(crate) fn is_done(&self) -> bool {
        self.done
    }

    /// Estimates the stored rows that are still to come.
    pub(crate) fn estimate_rest<V: Volume>(&self, engine: &Engine<V>) -> Attempt<f64> {
        let low = self.low.as_deref().unwrap_or_default();
        engine.estimate_rows_at(self.at(), &self.table, low, self.high.as_deref())
    }

    /// Lets a forward cursor omit the rows below `key`. It omits none if the transaction has changed the range.
    pub(crate) fn skip_to(&mut self, key: KeyBuf) {
        if self.own.is_none() && self.low.as_ref().is_none_or(|low| *low < key) {
            self.done |= self.high.as_ref().is_some_and(|high| *high <= key);
            self.low = Some(key);
        }
    }

    /// Hints that only `rows` rows will be consumed, which bounds the read-ahead.
    pub(crate) fn expect(&mut self, rows: usize) {
        self.ahead.expected = rows;
    }

    /// Reads the next leaf. After the first cache miss, also prefetches the following leaves.
    fn next_leaf_slice<V: Volume>(&mut self, engine: &Engine<V>) -> Attempt<LeafSlice> {
        let leaf_slice = self.leaf_slice(engine);
        match &leaf_slice {
            Ok(leaf_slice) => self.ahead.leaf_rows = leaf_slice.ranks.len().max(1),
            Err(Stop::NeedPage { .. }) => self.ahead.is_cold = true,
            Err(_) => {}
        }
        if self.ahead.is_cold {
            self.prefetch_next_leaves(engine);
        }
        leaf_slice
    }

    fn prefetch_next_leaves<V: Volume>(&self, engine: &Engine<V>) {
        let count = self.ahead.leaves();
        if count == 0 {
            return;
        }
        let view = engine.view_of(&self.point);
        let choose = |inner: &InnerRef<'_>| self.next_child(inner);
        let end = if self.reverse { &self.low } else { &self.high };
        // If an inner page is not cached, skip the prefetch. The cursor's own descent requests that page.
        if let Ok(coming) = leaves_after(
            &view,
            &self.table,
            choose,
            self.reverse,
            end.as_ref(),
            count,
        ) {
            engine.prefetch_pages(&self.point, coming);
        }
    }

    /// The child of `inner` that holds the cursor's next row.
    fn next_child(&self, inner: &InnerRef<'_>) -> usize {
        match (self.reverse, &self.low, &self.high) {
            (false, low, _) => inner.child_for(low.as_deref().unwrap_or_default()).0,
            (true, _, Some(high)) => child_below(inner, high),
            (true, _, None) => inner.len(),
        }
    }

    fn leaf_slice<V: Volume>(&mut self, engine: &Engine<V>) -> Attempt<LeafSlice> {
        let view = engine.view_of(&self.point);
        let (mut newest, mut fences) = (Lsn::NONE, Fences::default());
        let choose = |inner: &InnerRef<'_>| self.next_child(inner);
        let page =
            match descend_recording_fences(&view, &self.table, choose, &mut newest, &mut fences) {
                Err(stop) if !self.reverse && self.own.is_none() && self.ahead.wants_excerpt() => {
                    let key = self.low.as_deref().unwrap_or_default();
                    let excerpt = view.excerpt_for(stop, (&self.table, key), &mut newest)?;
                    self.ahead.excerpts_left -= 1;
                    fences.lower = excerpt.lower.or(fences.lower);
                    skip_if_bug!(
                        ExcerptEndsLeaf,
                        fences.upper = excerpt.upper.or(fences.upper)
                    );
                    Arc::new(excerpt.page)
                }
                page => page?,
            };
        self.point.note(newest);
        let leaf = LeafRef::new(&page)?;
        let (mut low, mut high) = (self.low.as_ref(), self.high.as_ref());
        if let Some(own) = &self.own {
            own.clip(&mut fences);
            (low, high) = self.within(&fences);
        }
        let start = low.map_or(0, |low| leaf.lower_bound(low));
        let end = high.map_or(leaf.len(), |high| leaf.lower_bound(high));
        Ok(LeafSlice {
            ranks: start..end.max(start),
            page,
            fences,
        })
    }

    /// The intersection of the remaining range with a leaf's fences.
    fn within<'k>(&'k self, fences: &'k Fences) -> (Option<&'k KeyBuf>, Option<&'k KeyBuf>) {
        let low = self.low.as_ref().max(fences.lower.as_ref());
        let high = match (&self.high, &fences.upper) {
            (Some(a), Some(b)) => Some(a.min(b)),
            (a, b) => a.as_ref().or(b.as_ref()),
        };
        (low, high)
    }

    fn own_within(&self, fences: &Fences) -> &[(KeyBuf, Write)] {
        let Some(OwnChanges { window, .. }) = &self.own else {
            return &[];
        };
        let (low, high) = self.within(fences);
        let position = |key: &KeyBuf| window.partition_point(|(own, _)| own < key);
        let start = low.map_or(0, position);
        &window[start..high.map_or(window.len(), position).max(start)]
    }

    /// Merges the leaf's rows with the transaction's buffered changes, in scan order.
    fn merge(&self, leaf_slice: &LeafSlice, own: &[(KeyBuf, Write)]) -> Attempt<Vec<RowView>> {
        let leaf = LeafRef::new(&leaf_slice.page)?;
        let map = column_map(&self.table, &leaf_slice.page, &leaf)?.map(Arc::new);
        let stored =
            |rank: usize| RowView::mapped(leaf_slice.page.clone(), leaf.slot(rank), map.as_ref());
        let (mut rows, mut rank) = (
            Vec::with_capacity(leaf_slice.ranks.len() + own.len()),
            leaf_slice.ranks.start,
        );
        for (key, write) in own {
            let found = leaf.search(key);
            let position = found.unwrap_or_else(|position| position);
            rows.extend((rank..position.max(rank)).map(stored));
            rank = position.max(rank) + usize::from(found.is_ok());
            rows.extend(merged(&self.table, found.ok().map(stored), write)?);
        }
        rows.extend((rank..leaf_slice.ranks.end).map(stored));
        if self.reverse {
            rows.reverse();
        }
        Ok(rows)
    }

    fn advance(&mut self, fences: Fences) {
        let (low, high) = (self.low.as_ref(), self.high.as_ref());
        self.done = match (self.reverse, &fences.lower, &fences.upper) {
            (true, Some(lower), _) => low.is_some_and(|low| lower <= low),
            (false, _, Some(upper)) => high.is_some_and(|high| upper >= high),
            _ => true,
        };
        if self.done {
            return;
        }
        match self.reverse {
            true => self.high = fences.lower,
            false => self.low = fences.upper,
        }
    }

    /// Shrinks the recorded read range to end at the last returned row, when the limit cuts a leaf short.
    fn narrow(&self, read: &mut ReadRange, rows: &Rows) -> Attempt<()> {
        let last = match rows {
            Rows::Merged(rows) => rows
                .last()
                .map(|row| row_key(&self.table, row))
                .transpose()?,
            Rows::Leaf { page, ranks } => {
                let leaf = LeafRef::new(page)?;
                let last = if self.reverse {
                    ranks.clone().next()
                } else {
                    ranks.clone().next_back()
                };
                last.map(|rank| leaf.key_at(rank))
            }
        };
        match last {
            Some(last) if self.reverse => read.low = Some(last),
            Some(last) => read.high = after(&last).0,
            None => {}
        }
        Ok(())
    }
}

impl Rows {
    fn len(&self) -> usize {
        match self {
            Rows::Leaf { ranks, .. } => ranks.len(),
            Rows::Merged(rows) => rows.len(),
        }
    }

    /// Drops the rows beyond `limit`.
    fn truncate(&mut self, limit: usize, reverse: bool) {
        match self {
            Rows::Merged(rows) => rows.truncate(limit),
            Rows::Leaf { ranks, .. } => {
                let kept = ranks.len().min(limit);
                *ranks = if reverse {
                    ranks.end - kept..ranks.end
                } else {
                    ranks.start..ranks.start + kept
                };
            }
        }
    }
}
