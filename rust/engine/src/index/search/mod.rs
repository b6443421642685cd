//! Finds rows by a Boolean combination of index ranges, in primary key order.
//!
//! A search opens in three phases, each of which resumes after a cache miss:
//!
//! 1. It reads the first leaf of each range. That is all of a short range, and a longer one gets an estimate.
//! 2. It drops the ranges that would cost more than the row lookups that they save (`plan`).
//! 3. It reads and sorts the remaining ranges that span several keys. The posting list of one key is sorted already.
//!
//! It then advances through the primary keys a window at a time (`merge`).

mod merge;
mod plan;
mod postings;
mod row_key;

use std::ops::Bound;
use std::sync::Arc;

use aurora_page::{DataType, KeyBuf, Lsn, Schema, Value, decode_key, prefix_end};
use aurora_proto::Volume;

use crate::engine::Engine;
use crate::error::{Attempt, EngineError, Stop};
use crate::pool::read_points::ReadPoint;
use crate::read::cursor::RangeSpec;
use crate::schema::index::Index;
use crate::schema::inverted::{entry_bound, key_prefix, open_prefix};
use crate::schema::table::Table;
use crate::storage::row::RowView;
use crate::txn::Txn;
use merge::Merge;
pub use plan::{SORTED_ENTRIES_MAX, SORTED_ENTRIES_PER_ROW};
pub(crate) use row_key::{decode_integer_key, has_integer_key};

/// Rows are looked up in rounds that grow from the first size to the second, because many readers stop early.
const ROUND_ROWS_MIN: usize = 16;
const ROUND_ROWS_MAX: usize = 128;

/// A range of an index or of the primary key.
#[derive(Clone, Debug)]
pub struct EntryRange {
    /// `None` stands for the primary key.
    pub index: Option<Arc<Index>>,
    /// The range, which must ascend and have no limit.
    pub range: RangeSpec,
    /// Set if each entry consists of these bytes and a primary key. The search can then skip within the range.
    pub shared_prefix: Option<KeyBuf>,
}

impl EntryRange {
    /// Its inclusive lower and exclusive upper end, for an estimate.
    pub fn ends(&self) -> (KeyBuf, Option<KeyBuf>) {
        let low = match &self.range.low {
            Bound::Unbounded => None,
            Bound::Included(key) => Some(key.clone()),
            Bound::Excluded(key) => prefix_end(key),
        };
        let high = match &self.range.high {
            Bound::Unbounded => None,
            Bound::Included(key) => prefix_end(key),
            Bound::Excluded(key) => Some(key.clone()),
        };
        (low.unwrap_or_default(), high)
    }
}

/// Whether `prefix` encodes a value for each part of an ordered index, and the whole primary key follows those.
fn precedes_primary_key(table: &Table, index: &Index, prefix: &[u8]) -> bool {
    let (schema, parts) = (&index.tree.schema, index.def.parts.len());
    schema.key().len() == parts + table.schema.key().len()
        && Schema::new(
            1,
            schema.columns()[..parts].to_vec(),
            schema.key()[..parts].to_vec(),
        )
        .is_ok_and(|own| decode_key(&own, prefix).is_ok())
}

impl Table {
    /// Whether the primary key has the exact values of a column. A key does not tell -0 from 0.
    pub fn is_kept_in_key(&self, position: usize) -> bool {
        let data_type = self.schema.columns()[position].data_type;
        self.is_key(position as u16) && !matches!(data_type, DataType::Float32 | DataType::Float64)
    }
}

/// A set of rows of one table.
#[derive(Clone, Debug)]
pub enum KeySearch {
    /// The rows that have an entry in a range.
    Entries(Box<EntryRange>),
    /// The rows that are in at least so many of these sets. With 1 it is a union, and with 0 the whole table.
    AtLeast(usize, Vec<KeySearch>),
    /// The rows of the first set that are not in the second.
    Except(Box<[KeySearch; 2]>),
}

impl KeySearch {
    fn entries(index: &Arc<Index>, range: RangeSpec, shared_prefix: Option<KeyBuf>) -> KeySearch {
        let index = Some(index.clone());
        KeySearch::Entries(Box::new(EntryRange {
            index,
            range,
            shared_prefix,
        }))
    }

    /// The rows that have a key in a part of an inverted index.
    pub fn key(index: &Arc<Index>, part: u8, key: &[u8]) -> KeySearch {
        let prefix = key_prefix(part, key);
        KeySearch::entries(index, RangeSpec::prefix(prefix.clone()), Some(prefix))
    }

    /// The rows that have a key that begins with `start`.
    pub fn prefix(index: &Arc<Index>, part: u8, start: &[u8]) -> KeySearch {
        KeySearch::entries(index, RangeSpec::prefix(open_prefix(part, start)), None)
    }

    /// The rows that have a key between two bounds.
    pub fn between(index: &Arc<Index>, part: u8, bounds: [Bound<&[u8]>; 2]) -> KeySearch {
        let range = RangeSpec::between(bounds.map(|bound| entry_bound(part, bound)));
        KeySearch::entries(index, range, None)
    }

    /// The rows in a range of an ordered index or, without one, of the primary key.
    pub fn ordered(table: &Table, index: Option<&Arc<Index>>, range: RangeSpec) -> KeySearch {
        let mut entries = EntryRange {
            index: index.cloned(),
            range,
            shared_prefix: Some(KeyBuf::new()),
        };
        if let Some(index) = index {
            let (low, high) = entries.ends();
            let is_one_value = high == prefix_end(&low) && precedes_primary_key(table, index, &low);
            entries.shared_prefix = is_one_value.then_some(low);
        }
        KeySearch::Entries(Box::new(entries))
    }

    /// The intersection of sets.
    pub fn all_of(sets: Vec<KeySearch>) -> KeySearch {
        KeySearch::AtLeast(sets.len(), sets)
    }

    /// The union of sets.
    pub fn any_of(sets: Vec<KeySearch>) -> KeySearch {
        KeySearch::AtLeast(1, sets)
    }
}

/// Most tables have one integer as their key, which compares much faster as a number.
enum Keyed {
    Integer(Merge<i64>),
    Encoded(Merge<KeyBuf>),
}

/// A cursor over the rows of a [`KeySearch`]. It gives each of them once, and further rows unless it
/// [is exact](SearchCursor::is_exact). It keeps its position if a call must be retried, as after a cache miss.
pub struct SearchCursor {
    table: Arc<Table>,
    point: Arc<ReadPoint>,
    merge: Keyed,
    had_writes_at_open: bool,
    /// The keys of the current round, and the rows that were found for them before a `Stop`.
    round: Vec<KeyBuf>,
    found: Vec<Option<RowView>>,
    round_rows: usize,
}

impl<V: Volume> Engine<V> {
    /// Starts a search. It reads no page yet. The transaction's snapshot must not move while the cursor is opening.
    pub fn search_inverted(
        &self,
        txn: &Txn,
        table: &Arc<Table>,
        search: &KeySearch,
    ) -> Attempt<SearchCursor> {
        self.check_definition_in(txn, table)?;
        txn.freeze_snapshot();
        let inserted = &txn.writes.inserted;
        let own = (txn.writes.table(table.id).is_some() || inserted.has_table(table.id))
            .then_some(inserted);
        Ok(SearchCursor {
            table: table.clone(),
            point: txn.point.clone(),
            merge: match has_integer_key(table) {
                true => Keyed::Integer(Merge::new(table, search, own)),
                false => Keyed::Encoded(Merge::new(table, search, own)),
            },
            had_writes_at_open: own.is_some(),
            round: Vec::new(),
            found: Vec::new(),
            round_rows: ROUND_ROWS_MIN,
        })
    }
}

impl SearchCursor {
    /// The cursor's read point.
    pub fn at(&self) -> Lsn {
        self.point.at
    }

    /// Whether the keys or rows of the last call are certain to be in the searched set.
    pub fn is_exact(&self, txn: &Txn) -> bool {
        !self.sees_writes(txn)
            && match &self.merge {
                Keyed::Integer(merge) => merge.is_exact,
                Keyed::Encoded(merge) => merge.is_exact,
            }
    }

    /// Makes a new cursor give its rows in descending key order. It then finds all keys before it reads a row.
    pub fn reverse(&mut self) {
        match &mut self.merge {
            Keyed::Integer(merge) => merge.is_reverse = true,
            Keyed::Encoded(merge) => merge.is_reverse = true,
        }
    }

    /// Whether it has yet to open some of its ranges.
    pub fn is_opening(&self) -> bool {
        match &self.merge {
            Keyed::Integer(merge) => merge.is_opening(),
            Keyed::Encoded(merge) => merge.is_opening(),
        }
    }

    fn sees_writes(&self, txn: &Txn) -> bool {
        self.had_writes_at_open || txn.writes.table(self.table.id).is_some()
    }

    /// Does a bounded amount of work, and returns the number of primary keys that are ready, which may be 0. Returns
    /// `None` at the end.
    pub fn advance<V: Volume>(&mut self, engine: &Engine<V>, txn: &Txn) -> Attempt<Option<usize>> {
        match &mut self.merge {
            _ if !self.round.is_empty() => Ok(Some(self.round.len())),
            Keyed::Integer(merge) => merge.advance(engine, txn),
            Keyed::Encoded(merge) => merge.advance(engine, txn),
        }
    }

    /// Takes up to `most` of the primary keys that are ready.
    pub fn take_keys(&mut self, most: usize) -> Vec<KeyBuf> {
        match &mut self.merge {
            Keyed::Integer(merge) => merge.take(most),
            Keyed::Encoded(merge) => merge.take(most),
        }
    }

    /// The same as rows that are null outside of the primary key. It reads no page.
    pub fn take_key_rows(&mut self, most: usize) -> Attempt<Vec<RowView>> {
        let keys = self.take_keys(most);
        let width = self
            .table
            .key_columns()
            .max()
            .map_or(0, |last| usize::from(last) + 1);
        let row = |key: &KeyBuf| -> Attempt<RowView> {
            let mut row = vec![Value::Null; width];
            for (column, value) in self.table.key_columns().zip(self.table.key_values(key)?) {
                row[usize::from(column)] = value;
            }
            Ok(RowView::own(row))
        };
        keys.iter().map(row).collect()
    }

    /// Discards the primary keys that are ready, for a reader that only counts them.
    pub fn skip_keys(&mut self) {
        match &mut self.merge {
            Keyed::Integer(merge) => merge.ready.clear(),
            Keyed::Encoded(merge) => merge.ready.clear(),
        }
    }

    /// The next rows, which may be none; `None` at the end.
    pub fn next_rows<V: Volume>(
        &mut self,
        engine: &Engine<V>,
        txn: &Txn,
    ) -> Attempt<Option<Vec<RowView>>> {
        match self.advance(engine, txn)? {
            None => return Ok(None),
            Some(0) => return Ok(Some(Vec::new())),
            Some(_) if self.round.is_empty() => {
                self.round = self.take_keys(self.round_rows);
                self.round_rows = ROUND_ROWS_MAX.min(2 * self.round_rows);
            }
            Some(_) => {}
        }
        let looked_up =
            engine.get_many_at(txn, &self.point, &self.table, &self.round, &mut self.found);
        if let Err(Stop::NeedPage { page, .. }) = &looked_up {
            let missing = self.round.get(self.found.len()..).unwrap_or_default();
            engine.prefetch_rows(&self.point, &self.table, missing, *page);
        }
        looked_up?;
        if let Some(lost) = self.found.iter().position(Option::is_none)
            && !self.sees_writes(txn)
        {
            let (name, key) = (&self.table.name, self.table.show_key(&self.round[lost]));
            let fault =
                format!("an index of table {name:?} has an entry for the missing row {key}");
            return Err(EngineError::inconsistent(self.table.root, self.at(), fault));
        }
        self.round.clear();
        Ok(Some(self.found.drain(..).flatten().collect()))
    }
}
