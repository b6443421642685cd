//! Single-row changes of a tree.

use aurora_page::{LeafRef, PageId, encode_row};
use aurora_redo::Op;

use super::descend::{Path, path_to};
use crate::error::{Attempt, EngineError, Stop};
use crate::schema::table::Table;
use crate::storage::btree::Pages;
use crate::storage::edit::Edit;
use crate::storage::mtr::LastLeaf;

/// The result of a key search in the MTR's current state.
pub(crate) struct Found {
    pub path: Path,
    pub leaf: PageId,
    /// `Ok` with the row's rank, or `Err` with the rank at which to insert it.
    pub rank: Result<usize, usize>,
    /// The leaf's LSN before this MTR; `Lsn::MAX` if that is not known.
    pub seen: aurora_page::Lsn,
}

impl Edit<'_> {
    /// Looks for a key.
    #[inline]
    pub fn find(&self, table: &Table, key: &[u8]) -> Attempt<Found> {
        let (tree, mut last) = ((table.id, table.root), self.work.last_leaf.borrow_mut());
        // Try the previous search's leaf first. A commit changes keys in ascending order, so this often saves a
        // descent.
        if let Some(last) = last.as_ref().filter(|last| last.tree == tree) {
            let (found, rows) = self.find_in(Path::from_slice(&last.path), last.leaf, key)?;
            if found.rank.err().is_none_or(|rank| 0 < rank && rank < rows) {
                return Ok(found);
            }
        }
        let (path, leaf) = path_to(self, table, key, 0)?;
        let (found, _) = self.find_in(Path::from_slice(&path), leaf, key)?;
        *last = Some(LastLeaf { tree, path, leaf });
        Ok(found)
    }

    /// Looks for a key in one leaf. Also returns the number of its rows.
    #[inline]
    fn find_in(&self, path: Path, leaf: PageId, key: &[u8]) -> Attempt<(Found, usize)> {
        let page = self.page(leaf)?;
        let rows = LeafRef::new(&page)?;
        let found = Found {
            path,
            leaf,
            rank: rows.search(key),
            seen: self.work.seen(leaf, &page),
        };
        Ok((found, rows.len()))
    }

    /// Inserts a row whose key must be new.
    pub fn insert_row(&mut self, table: &Table, key: &[u8], row: &[u8]) -> Attempt<()> {
        let found = self.find(table, key)?;
        match found.rank {
            Err(rank) => self.insert_at(table, key, &found, rank, row),
            Ok(_) => Err(self.unexpected(table, key, &found, "already exists")),
        }
    }

    /// Inserts a row where [`Edit::find`] has found that it belongs.
    pub fn insert_at(
        &mut self,
        table: &Table,
        key: &[u8],
        found: &Found,
        rank: usize,
        row: &[u8],
    ) -> Attempt<()> {
        if LeafRef::new(&*self.page(found.leaf)?)?.fits(row) {
            let rank = rank as u16;
            return self.change(found.leaf, &Op::LeafInsert { rank, row });
        }
        self.split_leaf(table, key, found, rank, row)
    }

    /// Updates a row that must exist.
    pub fn update_row(&mut self, table: &Table, key: &[u8], changes: &[u8]) -> Attempt<()> {
        let found = self.find(table, key)?;
        match found.rank {
            Ok(rank) => self.update_at(table, key, &found, rank, changes),
            Err(_) => Err(self.unexpected(table, key, &found, "is missing")),
        }
    }

    /// Updates the row at position `rank` in the leaf of `found`.
    pub fn update_at(
        &mut self,
        table: &Table,
        key: &[u8],
        found: &Found,
        rank: usize,
        changes: &[u8],
    ) -> Attempt<()> {
        let page = self.page(found.leaf)?;
        let leaf = LeafRef::new(&page)?;
        if leaf.fits_changes(rank, changes) {
            drop(page);
            let rank = rank as u16;
            return self.change(found.leaf, &Op::LeafUpdate { rank, changes });
        }
        // The longer row no longer fits.
        drop(page);
        self.rewrite_at(table, key, found, rank, changes)
    }

    /// As [`Self::update_at`], but deletes the row and inserts it again, which may split the leaf.
    pub fn rewrite_at(
        &mut self,
        table: &Table,
        key: &[u8],
        found: &Found,
        rank: usize,
        changes: &[u8],
    ) -> Attempt<()> {
        let page = self.page(found.leaf)?;
        let mut values = LeafRef::new(&page)?.row(rank);
        let corrupt = aurora_page::PageError::row(found.leaf);
        for change in aurora_page::read_changes(changes) {
            let change = change.map_err(corrupt)?;
            values[change.column] = change.value().map_err(corrupt)?.to_owned();
        }
        drop(page);
        let row = encode_row(&table.schema, &values);
        self.change(found.leaf, &Op::LeafDelete { rank: rank as u16 })?;
        self.insert_at(table, key, found, rank, &row)
    }

    /// Deletes a row that must exist.
    pub fn delete_row(&mut self, table: &Table, key: &[u8]) -> Attempt<()> {
        let found = self.find(table, key)?;
        match found.rank {
            Ok(rank) => self.delete_at(table, &found, rank),
            Err(_) => Err(self.unexpected(table, key, &found, "is missing")),
        }
    }

    /// Deletes the row at a rank. Frees the leaf if that empties it, or tries to merge it if it is underfull.
    pub fn delete_at(&mut self, table: &Table, found: &Found, rank: usize) -> Attempt<()> {
        self.change(found.leaf, &Op::LeafDelete { rank: rank as u16 })?;
        if found.path.is_empty() || !LeafRef::new(&*self.page(found.leaf)?)?.is_underfull() {
            return Ok(());
        }
        self.shrink_leaf(table, &found.path, found.leaf)
    }

    fn unexpected(&self, table: &Table, key: &[u8], found: &Found, fault: &str) -> Stop {
        let (name, key) = (&table.name, table.show_key(key));
        let fault = format!("row {key} of table {name:?} {fault}");
        EngineError::inconsistent(found.leaf, self.at, fault)
    }
}
