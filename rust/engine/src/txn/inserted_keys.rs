//! The entries that a transaction's new rows have in an inverted index.
//!
//! An entry in the write buffer costs as much as a row, and a document has dozens. So the entries of inserted rows are
//! kept as posting lists instead, at four bytes each. Nothing is ever removed from these lists, not even by a rollback.
//! That is safe because a transaction rechecks the rows that it finds in a table that it has changed.

use std::collections::BTreeMap;
use std::sync::Arc;

use aurora_page::{KeyBuf, ObjectId};
use smallvec::SmallVec;

use crate::schema::inverted::{key_head, unpack_keys};
use crate::txn::writes::{Write, Writes};

/// Once the lists of a transaction take this much memory, further entries go to the write buffer, which can spill.
const LIST_BYTES_MAX: usize = 16 << 20;
/// The memory of a distinct key or of a row, besides its bytes.
const ITEM_BYTES: usize = 112;
/// The memory that a commit needs for an entry, unless the transaction has spilled.
const COMMIT_ENTRY_BYTES: u64 = 96;

/// The keys of one new row in one index.
pub(crate) struct RowKeys {
    pub table: ObjectId,
    pub tree: ObjectId,
    pub row: KeyBuf,
    /// A key list of the prefixes of its entries.
    pub prefixes: Vec<u8>,
}

/// The bytes with which the entries of one key begin.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Prefix {
    /// The first bytes as a number, which decides most comparisons.
    head: u128,
    pub bytes: KeyBuf,
}

impl Prefix {
    fn new(bytes: &[u8]) -> Prefix {
        Prefix {
            head: key_head(bytes),
            bytes: KeyBuf::from_slice(bytes),
        }
    }
}

/// The posting lists of one index.
#[derive(Clone)]
pub(crate) struct InsertedLists {
    table: ObjectId,
    pub tree: ObjectId,
    /// The primary keys, in the order of their insertion.
    pub rows: Vec<KeyBuf>,
    /// For the prefix of each key's entries, positions in `rows`.
    pub lists: BTreeMap<Prefix, SmallVec<[u32; 4]>>,
}

/// The posting lists of all indexes.
#[derive(Default)]
pub(crate) struct InsertedKeys {
    indexes: Vec<Arc<InsertedLists>>,
    bytes: usize,
    pub(super) commit_bytes: u64,
}

impl InsertedKeys {
    pub fn is_full(&self) -> bool {
        self.bytes >= LIST_BYTES_MAX
    }

    pub fn has_table(&self, table: ObjectId) -> bool {
        self.indexes.iter().any(|index| index.table == table)
    }

    pub fn add(
        &mut self,
        RowKeys {
            table,
            tree,
            row,
            prefixes,
        }: RowKeys,
    ) {
        let known = self.indexes.iter().position(|index| index.tree == tree);
        let position = known.unwrap_or_else(|| {
            let (rows, lists) = Default::default();
            self.indexes.push(Arc::new(InsertedLists {
                table,
                tree,
                rows,
                lists,
            }));
            self.indexes.len() - 1
        });
        let index = Arc::make_mut(&mut self.indexes[position]);
        for prefix in unpack_keys(&prefixes) {
            let list = index.lists.entry(Prefix::new(prefix)).or_default();
            self.bytes += if list.is_empty() {
                ITEM_BYTES + prefix.len()
            } else {
                size_of::<u32>()
            };
            self.commit_bytes += COMMIT_ENTRY_BYTES;
            list.push(index.rows.len() as u32);
        }
        self.bytes += ITEM_BYTES + row.len();
        index.rows.push(row);
    }

    /// The primary keys of the entries from `low` up to `high`.
    pub fn rows_between(
        &self,
        tree: ObjectId,
        (low, high): (KeyBuf, Option<KeyBuf>),
    ) -> Vec<KeyBuf> {
        let Some(index) = self.indexes.iter().find(|index| index.tree == tree) else {
            return Vec::new();
        };
        let lists = (index.lists.range(Prefix::new(&low)..))
            .take_while(|(prefix, _)| high.as_ref().is_none_or(|high| prefix.bytes < *high));
        lists
            .flat_map(|(_, list)| list)
            .map(|row| index.rows[*row as usize].clone())
            .collect()
    }
}

impl Writes {
    /// The lists that are exactly what the commit must add to their indexes.
    #[inline]
    pub fn final_lists(&self) -> Vec<Arc<InsertedLists>> {
        let own = self
            .inserted
            .indexes
            .iter()
            .filter(|index| self.is_final(index));
        own.cloned().collect()
    }

    fn is_final(&self, index: &InsertedLists) -> bool {
        // Each insert has added a row to the lists, so equal counts mean that none was undone. A later change of a row's
        // keys would have buffered entries.
        !self.is_spilled()
            && !self.inserted.is_full()
            && self.drafts.is_empty()
            && !self.misses_index_entries(index.table, index.tree)
            && self.of(index.tree).next().is_none()
            && self.of(index.table).count() == index.rows.len()
            && (self.of(index.table))
                .all(|(_, write)| matches!(write, Write::Put { new: true, .. }))
    }
}
