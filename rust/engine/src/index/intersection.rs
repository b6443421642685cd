//! Index intersection: the entries of a second index tell a cursor which rows it need not look up.

use aurora_page::{LeafRef, Lsn};
use rustc_hash::FxHashSet;

use crate::error::Attempt;
use crate::locks::key_hash;
use crate::read::cursor::Block;
use crate::schema::index::Index;
use crate::schema::table::Table;

/// The set of rows that some index entries point to. It stores hashes of their primary keys, so false positives are
/// possible.
pub struct RowSet {
    pub(super) at: Lsn,
    hashes: FxHashSet<u64>,
}

impl RowSet {
    /// An empty set for entries that are read at `at`.
    pub fn new(at: Lsn) -> RowSet {
        let hashes = FxHashSet::default();
        RowSet { at, hashes }
    }

    /// Adds the rows that a block of index entries points to.
    pub fn add(&mut self, table: &Table, index: &Index, entries: &Block) -> Attempt<()> {
        self.hashes.reserve(entries.len());
        let mut add = |key: &[u8]| self.hashes.insert(key_hash(table.id, key));
        if let Some((page, ranks)) = entries.leaf() {
            let leaf = LeafRef::new(page)?;
            for rank in ranks {
                add(&index.row_key(table, |at| Ok(leaf.value_at(rank, at)))?);
            }
        } else {
            for entry in entries.rows()? {
                add(&index.row_key(table, |at| entry.value(at))?);
            }
        }
        Ok(())
    }

    #[inline]
    pub(super) fn admits(&self, table: &Table, key: &[u8]) -> bool {
        self.hashes.contains(&key_hash(table.id, key))
    }
}
