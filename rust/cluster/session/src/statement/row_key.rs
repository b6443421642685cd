//! Finds the row that a write names by its primary key.
//!
//! Rows are normally stored by that key. If its stored form compares wrongly, as `1.0` and `1.00` do, they are stored
//! by a hidden row ID, and the primary key is a unique index.

use std::collections::HashMap;
use std::sync::Arc;

use aurora_engine::{
    Attempt, EngineError, Index, IndexSource, LockMode, LockWaitPolicy, Table, Txn,
};
use aurora_page::{KeyBuf, Value};

use crate::statement::lookup::IndexLookup;
use crate::step::Engine;

const FOR_UPDATE: (LockMode, LockWaitPolicy) = (LockMode::Exclusive, LockWaitPolicy::Wait);

/// The primary key of a row.
pub struct RowKey {
    stored: KeyBuf,
    /// The lookup that gives `stored`, and the key as a message shows it.
    indexed: Option<Box<(IndexLookup, String)>>,
}

impl From<KeyBuf> for RowKey {
    fn from(stored: KeyBuf) -> RowKey {
        RowKey {
            stored,
            indexed: None,
        }
    }
}

impl RowKey {
    /// A key that is in a unique index.
    pub fn indexed(lookup: IndexLookup, shown: String) -> RowKey {
        RowKey {
            stored: KeyBuf::new(),
            indexed: Some(Box::new((lookup, shown))),
        }
    }

    /// The key for a message.
    pub fn show(&self, table: &Table) -> String {
        match self.indexed.as_deref() {
            Some((_, shown)) => shown.clone(),
            None => table.show_key(&self.stored),
        }
    }

    /// The key under which the row is stored. An index locks the row, or gives `None` if it has no such row.
    #[inline]
    pub(super) fn stored(
        &mut self,
        engine: &Engine,
        txn: &mut Txn,
        table: &Arc<Table>,
    ) -> Attempt<Option<&[u8]>> {
        if let Some((lookup, _)) = self.indexed.as_deref_mut() {
            let Some(row) = lookup.lock(engine, txn, table, FOR_UPDATE)? else {
                return Ok(None);
            };
            self.stored = table.key_of(&row.values()?)?;
        }
        Ok(Some(&self.stored[..]))
    }
}

/// What a part of an index holds for a value of its column: the value itself, or its sort key.
pub fn indexed_form(
    table: &Table,
    index: &Index,
    part: usize,
    value: Value,
) -> Result<Value, EngineError> {
    let Some((IndexSource::Expr(key), _)) = index.parts().nth(part) else {
        return Ok(value);
    };
    let column = &index.tree.schema.columns()[part];
    let computed = key.value_for(column, &|_| value.as_ref());
    computed.map_err(|error| table.call_error(index.name(), &error))
}

/// Gives each row of an upsert the row ID of the row that it replaces.
pub(super) struct RowIds {
    index: Arc<Index>,
    search: Option<Search>,
    /// The stored keys of the statement's earlier rows, by their keys in the index.
    earlier: HashMap<KeyBuf, Vec<Value>>,
}

/// The progress of one row between attempts.
struct Search {
    key: KeyBuf,
    lookup: IndexLookup,
    is_numbered: bool,
    was_missing: bool,
}

impl RowIds {
    pub(super) fn new(index: Arc<Index>) -> Box<RowIds> {
        Box::new(RowIds {
            index,
            search: None,
            earlier: HashMap::new(),
        })
    }

    /// Call it once the earlier rows are written, so that the index finds them.
    pub(super) fn forget_earlier(&mut self) {
        self.earlier.clear();
    }

    /// Whether the current row has passed its checks, so that an error is no fault of its values.
    pub(super) fn is_searching(&self) -> bool {
        self.search.is_some()
    }

    /// `is_numbered` says that the row's auto-increment value was just generated, so the stored one takes its place.
    pub(super) fn assign(
        &mut self,
        engine: &Engine,
        txn: &mut Txn,
        table: &Arc<Table>,
        row: &mut [Value],
        is_numbered: bool,
    ) -> Attempt<()> {
        let search = match &mut self.search {
            Some(search) => search,
            unstarted => {
                table.generate(row)?;
                engine.check_row(table, row)?;
                let key = key_in(table, &self.index, row)?;
                let lookup = IndexLookup::new(self.index.clone(), key.clone(), false);
                unstarted.insert(Search {
                    key,
                    lookup,
                    is_numbered,
                    was_missing: false,
                })
            }
        };
        let columns = || {
            table
                .schema
                .key()
                .iter()
                .map(|part| usize::from(part.column))
        };
        if !self.earlier.contains_key(&search.key) {
            let found = search.lock(engine, txn, table, &self.index)?;
            let source = found.as_deref().unwrap_or(row);
            let stored = columns().map(|column| source[column].clone()).collect();
            self.earlier.insert(search.key.clone(), stored);
        }
        for (column, value) in columns().zip(&self.earlier[&search.key]) {
            if search.is_numbered || table.declaration(column).is_some_and(|of| of.hidden) {
                row[column].clone_from(value);
            }
        }
        self.search = None;
        Ok(())
    }
}

impl Search {
    /// Locks the row and returns its values. Without a row it locks the key, because another upsert may be inserting
    /// it.
    fn lock(
        &mut self,
        engine: &Engine,
        txn: &mut Txn,
        table: &Arc<Table>,
        index: &Index,
    ) -> Attempt<Option<Vec<Value>>> {
        if self.was_missing || self.lookup.lock(engine, txn, table, FOR_UPDATE)?.is_none() {
            self.was_missing = true;
            engine.lock_unique_value(txn, index, &self.key)?;
        }
        let row = self.lookup.lock(engine, txn, table, FOR_UPDATE)?;
        row.map(|row| row.values()).transpose()
    }
}

fn key_in(table: &Table, index: &Index, row: &[Value]) -> Result<KeyBuf, EngineError> {
    let columns = index.parts().filter_map(|(source, _)| source.column());
    let values = columns
        .enumerate()
        .map(|(part, column)| indexed_form(table, index, part, row[usize::from(column)].clone()));
    index.tree.key(&values.collect::<Result<Vec<_>, _>>()?)
}
