//! Shrinks a B+tree after deletes: merges underfull pages with a sibling, frees empty ones and collapses the root.
//!
//! ```text
//!        [ 20 | 40 ]                            [ 40 ]
//!       /     |     \          merge           /      \
//!   [5 10]   [25]   [40 50]    ---->    [5 10 25]    [40 50]
//! ```
//! The right page of a pair moves into the left one, and the parent loses their separator. That may leave the parent
//! underfull in turn.

use aurora_page::{ColumnMap, InnerRef, KeyBuf, LeafRef, PageId, PageKind};
use aurora_redo::Op;
use smallvec::SmallVec;

use super::descend::{Path, PathStep};
use super::root::Root;
use super::rows::{Rows, format_op, is_empty_leaf};
use super::split::entries_of;
use super::upgrade::{column_map, dropped_values, rows_of};
use crate::error::{Attempt, Stop};
use crate::schema::table::Table;
use crate::storage::btree::Pages;
use crate::storage::edit::Edit;

/// Once an MTR has more records than this, it skips a merge whose sibling is not cached, because the fetch would
/// restart the MTR.
const RESTART_RECORDS_MAX: usize = 1024;

/// Two adjacent pages and their position in the parent.
struct SiblingPair {
    parent: PageId,
    /// Position of the left one among the parent's children; also that of the separator between them.
    pos: usize,
    left: PageId,
    right: PageId,
}

impl Edit<'_> {
    /// Frees or merges an underfull leaf that is not the root.
    pub(super) fn shrink_leaf(&mut self, table: &Table, path: &Path, leaf: PageId) -> Attempt<()> {
        if is_empty_leaf(&*self.page(leaf)?) {
            self.free_page(leaf)?;
            return self.remove_child(table, path);
        }
        for pair in self.siblings(path)? {
            // In a long MTR, skip an uncached sibling. An underfull leaf costs less than restarting the MTR.
            let is_missing = |page| matches!(self.page(page), Err(Stop::NeedPage { .. }));
            if self.work.records() > RESTART_RECORDS_MAX
                && (is_missing(pair.left) || is_missing(pair.right))
            {
                continue;
            }
            if self.merge_leaves(table, &pair)? {
                return self.remove_right(table, path, &pair);
            }
        }
        Ok(())
    }

    /// The merge candidates for a page: with its left sibling, then with its right one, under the same parent. A commit
    /// deletes in key order, so the left sibling has already shrunk and the right one has not.
    fn siblings(&self, path: &Path) -> Attempt<SmallVec<[SiblingPair; 2]>> {
        let Some(&PathStep { page: parent, pos }) = path.last() else {
            return Ok(SmallVec::new());
        };
        let page = self.page(parent)?;
        let inner = InnerRef::new(&page)?;
        let lefts = pos.saturating_sub(1)..inner.len().min(pos + 1);
        let pairs = lefts.map(|pos| SiblingPair {
            parent,
            pos,
            left: inner.child(pos),
            right: inner.child(pos + 1),
        });
        Ok(pairs.collect())
    }

    /// Moves the right leaf's rows into the left one, if the two leave a quarter of a leaf free.
    fn merge_leaves(&mut self, table: &Table, pair: &SiblingPair) -> Attempt<bool> {
        let (left, right) = (self.page(pair.left)?, self.page(pair.right)?);
        let (a, b) = (LeafRef::new(&left)?, LeafRef::new(&right)?);
        let usable = self.geometry.page_bytes * 3 / 4;
        if a.live_bytes() + b.live_bytes() > usable {
            return Ok(false);
        }
        let (map_a, map_b) = (
            column_map(table, &left, &a)?,
            column_map(table, &right, &b)?,
        );
        let has_dropped_overflow = |map: &Option<ColumnMap>, leaf: &LeafRef<'_>| {
            map.is_some() && !dropped_values(table, leaf).is_empty()
        };
        if has_dropped_overflow(&map_a, &a) || has_dropped_overflow(&map_b, &b) {
            // Merging would leak the overflow values of dropped columns. They are freed only when the leaf is upgraded
            // to the current schema.
            return Ok(false);
        }
        let moved = rows_of(table, &b, map_b.as_ref());
        let has_room = map_a.is_none() && map_b.is_none() && a.has_room(b.len(), b.heap_live());
        if has_room {
            drop((left, right));
            self.append_rows(pair.left, &moved)?;
            return Ok(true);
        }
        // The left leaf's layout does not fit these rows, or a leaf has an older schema. Rebuild the left one.
        let mut all = rows_of(table, &a, map_a.as_ref());
        drop((left, right));
        all.extend(moved);
        let rows = Rows::new(&table.schema, all)?;
        let Some(layout) = rows.layout(table, 0..rows.rows.len(), self.geometry.page_bytes)? else {
            return Ok(false);
        };
        self.start(pair.left, &format_op(table, &layout))?;
        self.append_rows(pair.left, &rows.rows)?;
        Ok(true)
    }

    /// Frees the right page of a merged pair, and removes its separator from the parent.
    fn remove_right(&mut self, table: &Table, path: &Path, pair: &SiblingPair) -> Attempt<()> {
        self.free_page(pair.right)?;
        self.change(
            pair.parent,
            &Op::InnerRemove {
                pos: pair.pos as u16,
            },
        )?;
        self.shrink_inner(table, &path[..path.len() - 1], pair.parent)
    }

    /// Removes the freed page at the end of `path` from its parent.
    fn remove_child(&mut self, table: &Table, path: &[PathStep]) -> Attempt<()> {
        let Some((&PathStep { page: parent, pos }, above)) = path.split_last() else {
            return Ok(());
        };
        let (separators, second) = {
            let page = self.page(parent)?;
            let inner = InnerRef::new(&page)?;
            (
                inner.len(),
                if inner.is_empty() {
                    PageId::default()
                } else {
                    inner.child(1)
                },
            )
        };
        if separators == 0 {
            // The freed page was the only child.
            if parent == table.root {
                return self.empty_root(table);
            }
            self.free_page(parent)?;
            return self.remove_child(table, above);
        }
        if pos == 0 {
            self.change(
                parent,
                &Op::InnerSetChild {
                    pos: 0,
                    child: second,
                },
            )?;
        }
        self.change(
            parent,
            &Op::InnerRemove {
                pos: pos.saturating_sub(1) as u16,
            },
        )?;
        self.shrink_inner(table, above, parent)
    }

    /// Merges or collapses an inner page, if necessary, after it has lost a separator.
    fn shrink_inner(&mut self, table: &Table, above: &[PathStep], id: PageId) -> Attempt<()> {
        if id == table.root {
            return self.shrink_root(table);
        }
        if !InnerRef::new(&*self.page(id)?)?.is_underfull() {
            return Ok(());
        }
        let above = Path::from_slice(above);
        for pair in self.siblings(&above)? {
            if self.merge_inner(&pair)? {
                return self.remove_right(table, &above, &pair);
            }
        }
        Ok(())
    }

    /// Moves the right inner page's children into the left one, if the two leave a quarter of a page free.
    fn merge_inner(&mut self, pair: &SiblingPair) -> Attempt<bool> {
        let bound = KeyBuf::from_slice(InnerRef::new(&*self.page(pair.parent)?)?.key(pair.pos));
        let (left, right) = (self.page(pair.left)?, self.page(pair.right)?);
        let (a, b) = (InnerRef::new(&left)?, InnerRef::new(&right)?);
        let live = a.live_bytes() + b.live_bytes() + bound.len();
        let key_bytes = bound.len() + b.entries().map(|(key, _)| key.len()).sum::<usize>();
        if live * 4 > a.capacity_bytes() * 3 || !a.has_room(b.len() + 1, key_bytes) {
            return Ok(false);
        }
        let mut moved = vec![(bound, b.child(0))];
        moved.extend(entries_of(&b));
        drop((left, right));
        self.append_entries(pair.left, &moved)?;
        Ok(true)
    }

    /// While the root has a single child, copies that child into the root and frees it.
    fn shrink_root(&mut self, table: &Table) -> Attempt<()> {
        loop {
            let child = {
                let page = self.page(table.root)?;
                if page.kind() != PageKind::Inner {
                    return Ok(());
                }
                let inner = InnerRef::new(&page)?;
                if !inner.is_empty() {
                    return Ok(());
                }
                inner.child(0)
            };
            self.copy_into_root(table, child)?;
        }
    }

    fn copy_into_root(&mut self, table: &Table, child: PageId) -> Attempt<()> {
        let root = Root::of(&*self.page(child)?)?;
        self.fill_root(table, &root)?;
        self.free_page(child)
    }
}
