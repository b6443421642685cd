//! Lists the leaves of a key range from the inner pages, for callers that read many leaves at once.
//!
//! A cursor reads one leaf at a time, because it merges in buffered writes and records its reads. Without those, only
//! the inner pages must be read in sequence, and the leaves can be read independently.

use std::sync::Arc;

use aurora_page::{InnerRef, KeyBuf, Lsn, Page, PageId, PageKind};
use aurora_proto::Volume;

use crate::engine::Engine;
use crate::error::Attempt;
use crate::pool::read_points::ReadPoint;
use crate::schema::table::Table;
use crate::storage::btree::{LEVELS_MAX, Pages, too_deep, tree_page};

/// A leaf that overlaps the key range.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct LeafInRange {
    /// The page.
    pub page: PageId,
    /// Whether the leaf is at an end of the range, and so may hold rows outside [`LeafWalk::range`].
    pub is_cut: bool,
}

/// An iterator over the leaves of a key range. It keeps the read point open.
pub struct LeafWalk {
    table: Arc<Table>,
    point: Arc<ReadPoint>,
    /// The range: `low` inclusive, `high` exclusive. `None` is unbounded.
    low: Option<KeyBuf>,
    high: Option<KeyBuf>,
    /// The first key of the next inner page to visit. `None` before the first call.
    next: Option<KeyBuf>,
    done: bool,
}

/// The leaves of the range under one inner page.
struct Found {
    leaves: Vec<LeafInRange>,
    /// The first key of the next inner page; `None` at the end of the tree.
    upper: Option<KeyBuf>,
}

impl LeafWalk {
    pub(crate) fn new(
        table: Arc<Table>,
        point: Arc<ReadPoint>,
        (low, high): (Option<KeyBuf>, Option<KeyBuf>),
        done: bool,
    ) -> LeafWalk {
        LeafWalk {
            table,
            point,
            low,
            high,
            next: None,
            done,
        }
    }

    /// The LSN of the read point.
    pub fn at(&self) -> Lsn {
        self.point.at
    }

    /// The table.
    pub fn table(&self) -> &Arc<Table> {
        &self.table
    }

    /// The leaves under the next inner page; `None` at the end. The walk keeps its position if a call must be retried,
    /// as after a cache miss.
    pub fn next_leaves<V: Volume>(
        &mut self,
        engine: &Engine<V>,
    ) -> Attempt<Option<Vec<LeafInRange>>> {
        if self.done {
            return Ok(None);
        }
        let view = engine.view_of(&self.point);
        let found = self.find(&view)?;
        let is_over = match (&found.upper, &self.high) {
            (None, _) => true,
            (Some(next), Some(high)) => next >= high,
            (Some(_), None) => false,
        };
        self.done = is_over;
        self.next = found.upper;
        Ok(Some(found.leaves))
    }

    /// Whether there are no more leaves.
    pub fn is_done(&self) -> bool {
        self.done
    }

    /// The inclusive lower bound and the exclusive upper bound.
    pub fn range(&self) -> (Option<&KeyBuf>, Option<&KeyBuf>) {
        (self.low.as_ref(), self.high.as_ref())
    }

    fn find<P: Pages>(&self, pages: &P) -> Attempt<Found> {
        self.table.check_not_dropped(pages.at())?;
        self.table.check_adopted(pages.at())?;
        let key = self.next.as_ref().or(self.low.as_ref());
        let key = key.map(|key| &key[..]).unwrap_or_default();
        let (mut id, mut newest, mut upper) = (self.table.root, Lsn::NONE, None);
        for _ in 0..LEVELS_MAX {
            let page = tree_page(pages, &self.table, id)?;
            newest = newest.max(page.lsn());
            if page.kind() == PageKind::Leaf {
                self.point.note(newest);
                let is_cut = self.low.is_some() || self.high.is_some();
                let leaves = vec![LeafInRange { page: id, is_cut }];
                return Ok(Found {
                    leaves,
                    upper: None,
                });
            }
            let inner = InnerRef::new(&page)?;
            let pos = inner.child_for(key).0;
            if inner.level() == 1 {
                self.point.note(newest);
                let leaves = self.children(&inner, pos, upper.as_ref());
                return Ok(Found { leaves, upper });
            }
            if pos < inner.len() {
                upper = Some(KeyBuf::from_slice(inner.key(pos)));
            }
            id = inner.child(pos);
        }
        Err(too_deep(&self.table, pages.at()))
    }

    /// The children from `first` on that may hold rows of the range.
    fn children(
        &self,
        inner: &InnerRef<'_>,
        first: usize,
        upper: Option<&KeyBuf>,
    ) -> Vec<LeafInRange> {
        let is_first = self.next.is_none();
        let begins_before_high = |pos: usize| {
            pos == first
                || self
                    .high
                    .as_ref()
                    .is_none_or(|high| inner.key(pos - 1) < &high[..])
        };
        let ends_after_high = |pos: usize| {
            let upper = match pos < inner.len() {
                true => Some(inner.key(pos)),
                false => upper.map(|key| &key[..]),
            };
            self.high
                .as_ref()
                .is_some_and(|high| upper.is_none_or(|upper| upper > &high[..]))
        };
        (first..=inner.len())
            .take_while(|pos| begins_before_high(*pos))
            .map(|pos| LeafInRange {
                page: inner.child(pos),
                is_cut: (is_first && pos == first && self.low.is_some()) || ends_after_high(pos),
            })
            .collect()
    }
}

impl<V: Volume> Engine<V> {
    /// Returns a page as of a read point, without checking its kind or owner.
    pub fn page_at(&self, page: PageId, at: Lsn) -> Attempt<Arc<Page>> {
        self.pool.at(page, at, self.volume.fetchable())
    }

    /// Whether a page is in memory as of a read point. Asking does not count as a hit or a miss.
    pub fn is_resident(&self, page: PageId, at: Lsn) -> bool {
        self.pool.has(page, at)
    }

    /// A page as of a read point, if it is in memory.
    pub fn resident(&self, page: PageId, at: Lsn) -> Option<Arc<Page>> {
        if !self.pool.has(page, at) {
            return None;
        }
        self.pool.at(page, at, self.volume.fetchable()).ok()
    }
}
