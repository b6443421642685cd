//! Splits full leaves and inner pages, and grows the root.
//!
//! ```text
//!   a full rightmost leaf   [10 20 30]
//!   insert 25               [10 20] [25 30]    halves; the parent gets the separator 25
//!   or insert 40            [10 20 30] [40]    an append leaves the old leaf full
//! ```
//! A parent that has no space for the separator splits in turn.

use std::ops::Range;

use aurora_page::{InnerRef, KeyBuf, LeafRef, PageId, PageKind, inject_bug, mark};
use aurora_redo::{EntriesRef, Op, RowsRef};

use super::descend::path_to;
use super::insert::Found;
use super::rows::{Rows, format_op};
use crate::error::Attempt;
use crate::schema::table::Table;
use crate::storage::btree::Pages;
use crate::storage::edit::Edit;

/// So many inserts in key order count as a run that will continue.
const RUN_ROWS: usize = 32;
/// The leaf of such a run gives at least one row in so many to its new sibling. If it gave none, descending keys just
/// behind it would each get a leaf of their own.
const MOVED_PART: usize = 16;

/// Where to split a leaf if the row at `rank` continues a run of ascending inserts, as the orders of each shop do under
/// the key `(shop, number)`. Halves would stay half empty for ever.
///
/// A new row takes the lowest free slot, so a run has consecutive slots, and the row behind it does not continue them.
fn split_behind_run(leaf: &LeafRef<'_>, rank: usize) -> Option<usize> {
    let follows =
        |rank: usize| rank < leaf.len() && leaf.slot(rank) == leaf.slot(rank - 1).wrapping_add(1);
    let is_run = rank > RUN_ROWS.max(leaf.len() / 2)
        && !follows(rank)
        && (rank - RUN_ROWS..rank).all(follows);
    is_run.then(|| (rank + 1).min(leaf.len() - leaf.len() / MOVED_PART))
}

/// Rows for one leaf, with the layout it needs.
pub(super) struct Group {
    pub range: Range<usize>,
    pub layout: Vec<u8>,
}

/// The shortest prefix of `right` that is greater than `left` (suffix truncation). For "apple" and "apricot" it is
/// "apr".
pub fn separator(left: &[u8], right: &[u8]) -> KeyBuf {
    let common = left.iter().zip(right).take_while(|(a, b)| a == b).count();
    KeyBuf::from_slice(&right[..right.len().min(common + 1)])
}

/// Computes the separator between each pair of adjacent groups. `key_at` returns the key of a row.
pub(super) fn bounds_of(groups: &[Group], key_at: &dyn Fn(usize) -> KeyBuf) -> Vec<KeyBuf> {
    let before =
        |group: &Group| separator(&key_at(group.range.start - 1), &key_at(group.range.start));
    groups[1..].iter().map(before).collect()
}

/// A copy of the separators of `inner`, each with the child to its right.
pub(super) fn entries_of(inner: &InnerRef<'_>) -> Vec<(KeyBuf, PageId)> {
    let owned = |(key, child)| (KeyBuf::from_slice(key), child);
    inner.entries().map(owned).collect()
}

impl Edit<'_> {
    /// Splits a full leaf to insert `row` at `rank`.
    pub(super) fn split_leaf(
        &mut self,
        table: &Table,
        key: &[u8],
        found: &Found,
        rank: usize,
        row: &[u8],
    ) -> Attempt<()> {
        self.split_leaf_with(table, key, found, (rank, row), false)
    }

    /// The same for an entry of an inverted index whose posting list has this `prefix`. A list that has filled the leaf and
    /// grows at its end keeps the leaf to itself, so that its leaves become full and its entries are not moved again.
    pub fn split_posting_leaf(
        &mut self,
        tree: &Table,
        (prefix, key): (&[u8], &[u8]),
        found: &Found,
        rank: usize,
        row: &[u8],
    ) -> Attempt<()> {
        let ends_run = {
            let page = self.page(found.leaf)?;
            let leaf = LeafRef::new(&page)?;
            let is_in_list =
                |rank: usize| rank < leaf.len() && leaf.key_at(rank).starts_with(prefix);
            rank > leaf.len() / 2 && is_in_list(0) && !is_in_list(rank)
        };
        self.split_leaf_with(tree, key, found, (rank, row), ends_run)
    }

    /// If the row `ends_run` of ascending inserts, the leaf splits next to it.
    fn split_leaf_with(
        &mut self,
        table: &Table,
        key: &[u8],
        found: &Found,
        (rank, row): (usize, &[u8]),
        ends_run: bool,
    ) -> Attempt<()> {
        self.effects.footprint.split_leaves.push(found.leaf);
        let is_last = LeafRef::new(&*self.page(found.leaf)?)?.len() == rank;
        let appends = is_last && (ends_run || self.is_rightmost(found)?);
        if appends && found.leaf != table.root && rank > 0 {
            let only = Rows::new(&table.schema, vec![row.to_vec()])?;
            if let Some(layout) = only.layout(table, 0..1, self.geometry.page_bytes)? {
                let range = 0..1;
                return self.grow_right(table, key, found.leaf, &only, &Group { range, layout });
            }
        }
        let rows = self.rows_with(table, found.leaf, rank, row)?;
        let split_at = match appends || ends_run {
            true => Some(rank + usize::from(!is_last)),
            false => split_behind_run(&LeafRef::new(&*self.page(found.leaf)?)?, rank),
        };
        let groups = self.groups(table, &rows, split_at)?;
        let bounds = {
            let page = self.page(found.leaf)?;
            let leaf = LeafRef::new(&page)?;
            bounds_of(&groups, &|at| match at == rank {
                true => KeyBuf::from_slice(key),
                false => leaf.key_at(at - usize::from(at > rank)),
            })
        };
        if found.leaf == table.root {
            return self.root_leaf_becomes_inner(table, &rows, &groups, &bounds);
        }
        self.keep_first_group(table, found.leaf, &rows, &groups[0], rank)?;
        for (group, bound) in groups[1..].iter().zip(&bounds) {
            let page = self.new_leaf(table, found.leaf, &rows, group)?;
            self.insert_separator(table, 1, bound, page)?;
        }
        Ok(())
    }

    /// Starts a new rightmost leaf for one row, so that ascending inserts leave full leaves behind.
    fn grow_right(
        &mut self,
        table: &Table,
        key: &[u8],
        full: PageId,
        row: &Rows,
        group: &Group,
    ) -> Attempt<()> {
        let last = {
            let page = self.page(full)?;
            let leaf = LeafRef::new(&page)?;
            leaf.key_at(leaf.len() - 1)
        };
        let page = self.new_leaf(table, full, row, group)?;
        self.insert_separator(table, 1, &separator(&last, key), page)
    }

    fn rows_with(&self, table: &Table, leaf: PageId, rank: usize, row: &[u8]) -> Attempt<Rows> {
        let page = self.page(leaf)?;
        let leaf = LeafRef::new(&page)?;
        let mut rows: Vec<Vec<u8>> = (0..leaf.len()).map(|rank| leaf.row_bytes(rank)).collect();
        rows.insert(rank, row.to_vec());
        Rows::new(&table.schema, rows)
    }

    /// Whether `found` is in the tree's rightmost leaf.
    fn is_rightmost(&self, found: &Found) -> Attempt<bool> {
        for step in &found.path {
            if step.pos < InnerRef::new(&*self.page(step.page)?)?.len() {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Divides rows into groups that each fit a leaf: two halves, or more if row sizes are very uneven. The
    /// second group begins at `split_at` if that is given.
    pub(super) fn groups(
        &self,
        table: &Table,
        rows: &Rows,
        split_at: Option<usize>,
    ) -> Attempt<Vec<Group>> {
        let count = rows.rows.len();
        let middle = split_at.unwrap_or_else(|| rows.middle(0..count));
        let mut groups = Vec::new();
        let mut pending = vec![middle..count, 0..middle];
        while let Some(range) = pending.pop() {
            match rows.layout(table, range.clone(), self.geometry.page_bytes)? {
                Some(layout) => groups.push(Group { range, layout }),
                None => {
                    let middle = rows.middle(range.clone());
                    pending.extend([middle..range.end, range.start..middle]);
                }
            }
        }
        Ok(groups)
    }

    /// Truncates the split leaf to the first group, and inserts the new row if it belongs there.
    fn keep_first_group(
        &mut self,
        table: &Table,
        leaf: PageId,
        rows: &Rows,
        group: &Group,
        rank: usize,
    ) -> Attempt<()> {
        let end = group.range.end;
        let new_row = rank < end;
        let kept = end - usize::from(new_row);
        if LeafRef::new(&*self.page(leaf)?)?.len() > kept {
            mark!("a split truncates a leaf");
            self.change(leaf, &Op::LeafTruncate { rank: kept as u16 })?;
        }
        if !new_row {
            return Ok(());
        }
        let row = &rows.rows[rank];
        if LeafRef::new(&*self.page(leaf)?)?.fits(row) {
            return self.change(
                leaf,
                &Op::LeafInsert {
                    rank: rank as u16,
                    row,
                },
            );
        }
        self.start(leaf, &format_op(table, &group.layout))?;
        self.append_rows(leaf, &rows.rows[group.range.clone()])
    }

    pub(super) fn new_leaf(
        &mut self,
        table: &Table,
        near: PageId,
        rows: &Rows,
        group: &Group,
    ) -> Attempt<PageId> {
        let page = self.allocate(table.id, near)?;
        self.start(page, &format_op(table, &group.layout))?;
        let moved = &rows.rows[group.range.clone()];
        inject_bug!(SplitLosesRow => let moved = &moved[..moved.len() - usize::from(moved.len() > 1)]);
        self.append_rows(page, moved)?;
        Ok(page)
    }

    pub(super) fn append_rows(&mut self, leaf: PageId, rows: &[Vec<u8>]) -> Attempt<()> {
        if rows.is_empty() {
            return Ok(());
        }
        let bytes = RowsRef::encode(rows);
        self.change(
            leaf,
            &Op::LeafAppend {
                rows: RowsRef::parse(&bytes)?,
            },
        )
    }

    pub(super) fn root_leaf_becomes_inner(
        &mut self,
        table: &Table,
        rows: &Rows,
        groups: &[Group],
        bounds: &[KeyBuf],
    ) -> Attempt<()> {
        let mut pages = Vec::with_capacity(groups.len());
        for group in groups {
            pages.push(self.new_leaf(table, table.root, rows, group)?);
        }
        let entries: Vec<_> = bounds
            .iter()
            .cloned()
            .zip(pages[1..].iter().copied())
            .collect();
        self.make_inner(table, table.root, 1, pages[0], &entries)
    }

    /// Makes `page` an inner page with these children.
    pub(super) fn make_inner(
        &mut self,
        table: &Table,
        page: PageId,
        level: u8,
        leftmost: PageId,
        entries: &[(KeyBuf, PageId)],
    ) -> Attempt<()> {
        self.start(
            page,
            &Op::FormatInner {
                object: table.id,
                level,
                leftmost,
            },
        )?;
        self.append_entries(page, entries)
    }

    /// Adds separators at the end of an inner page.
    pub(super) fn append_entries(
        &mut self,
        page: PageId,
        entries: &[(KeyBuf, PageId)],
    ) -> Attempt<()> {
        if entries.is_empty() {
            return Ok(());
        }
        let bytes = EntriesRef::encode(entries.iter().map(|(key, child)| (key, *child)));
        let entries = EntriesRef::parse(&bytes)?;
        self.change(page, &Op::InnerAppend { entries })
    }

    /// Puts a separator and the child to its right into the page of `level` that holds the key.
    pub(super) fn insert_separator(
        &mut self,
        table: &Table,
        level: u8,
        key: &[u8],
        child: PageId,
    ) -> Attempt<()> {
        let (_, id) = path_to(self, table, key, level)?;
        let page = self.page(id)?;
        if page.kind() != PageKind::Inner {
            let expected = format!("an inner page of level {level}");
            return Err(crate::error::EngineError::wrong_owner(
                &page, self.at, table.id, &expected,
            )
            .into());
        }
        let inner = InnerRef::new(&page)?;
        let pos = inner.child_for(key).0;
        if inner.fits(key.len()) {
            drop(page);
            return self.change(
                id,
                &Op::InnerInsert {
                    pos: pos as u16,
                    key,
                    child,
                },
            );
        }
        let leftmost = inner.child(0);
        let mut entries = entries_of(&inner);
        drop(page);
        entries.insert(pos, (KeyBuf::from_slice(key), child));
        self.split_inner(table, id, level, leftmost, &entries, pos)
    }

    /// Splits an inner page. `entries` are its separators, including the new one at index `new`.
    fn split_inner(
        &mut self,
        table: &Table,
        id: PageId,
        level: u8,
        leftmost: PageId,
        entries: &[(KeyBuf, PageId)],
        new: usize,
    ) -> Attempt<()> {
        let middle = inner_middle(entries, new + 1 == entries.len());
        let (bound, right_leftmost) = &entries[middle];
        let near = id;
        let right = self.allocate(table.id, near)?;
        self.make_inner(table, right, level, *right_leftmost, &entries[middle + 1..])?;
        if id == table.root {
            let left = self.allocate(table.id, near)?;
            self.make_inner(table, left, level, leftmost, &entries[..middle])?;
            return self.make_inner(table, id, level + 1, left, &[(bound.clone(), right)]);
        }
        // The left half stays in place. Truncate it, and insert the new separator if it belongs on this side.
        let kept = middle - usize::from(new < middle);
        self.change(id, &Op::InnerTruncate { pos: kept as u16 })?;
        if new < middle {
            let (key, child) = &entries[new];
            self.change(
                id,
                &Op::InnerInsert {
                    pos: new as u16,
                    key,
                    child: *child,
                },
            )?;
        }
        self.insert_separator(table, level + 1, bound, right)
    }
}

/// The separator to promote to the parent: the middle one by bytes. For ascending inserts it is the second to last, so
/// that the left page stays full.
fn inner_middle(entries: &[(KeyBuf, PageId)], ascending: bool) -> usize {
    let last = entries.len() - 2;
    if ascending {
        return last;
    }
    let weight = |(key, _): &(KeyBuf, PageId)| key.len() + 12;
    let total: usize = entries.iter().map(weight).sum();
    let mut sum = 0;
    let middle = entries.iter().position(|entry| {
        sum += weight(entry);
        sum * 2 >= total
    });
    middle.unwrap_or(last).max(1).min(last)
}
