//! Reads all rows of a table that the transaction has locked for a schema change, to check them against a constraint or
//! to build an index.

use std::collections::VecDeque;
use std::sync::Arc;

use aurora_page::{Column, KeyBuf, LeafRef, Value, ValueRef, encode_part};
use aurora_proto::Volume;
use smallvec::SmallVec;

use super::EncodedRows;
use crate::constraint_build::row_violation;
use crate::engine::Engine;
use crate::error::{Attempt, EngineError, Stop};
use crate::read::cursor::{Block, Cursor, RangeSpec};
use crate::schema::constraints::{Check, Reference, check_values};
use crate::schema::evolve::NewConstraint;
use crate::schema::index::{Entry, Index};
use crate::schema::table::Table;
use crate::storage::overflow::long_value;
use crate::storage::row::RowView;
use crate::txn::Txn;

type RowTest<'a> = Box<dyn Fn(&RowView) -> Attempt<()> + 'a>;

/// A scan of a table or an index, as a transaction sees it. Each step reads a leaf, and returns false at the end. The
/// scan keeps its position if a call must be retried, as after a cache miss.
pub struct RowScan {
    tree: Arc<Table>,
    cursor: Option<Cursor>,
    rows: VecDeque<RowView>,
    /// The encoded unique columns of the previous index entry, for detecting duplicates.
    last: Option<KeyBuf>,
    /// The foreign key values that were looked up last, so that a repeated value needs no lookup.
    parent: Vec<Value>,
}

impl RowScan {
    /// Creates a scan positioned before the first row.
    pub fn new(tree: Arc<Table>) -> RowScan {
        RowScan {
            tree,
            cursor: None,
            rows: VecDeque::new(),
            last: None,
            parent: Vec::new(),
        }
    }

    fn next_block<V: Volume>(&mut self, engine: &Engine<V>, txn: &Txn) -> Attempt<Option<Block>> {
        let cursor = match &mut self.cursor {
            Some(cursor) => cursor,
            none => none.insert(engine.range(txn, &self.tree, RangeSpec::default())?),
        };
        cursor.next_block(engine)
    }

    /// Calls `visit` for each row of the next leaf. Returns false at the end of the scan.
    pub fn step<V: Volume>(
        &mut self,
        engine: &Engine<V>,
        txn: &Txn,
        mut visit: impl FnMut(&RowView) -> Attempt<()>,
    ) -> Attempt<bool> {
        if self.rows.is_empty() {
            let Some(block) = self.next_block(engine, txn)? else {
                return Ok(false);
            };
            self.rows = block.rows()?.into();
        }
        while let Some(row) = self.rows.front() {
            visit(row)?;
            self.rows.pop_front();
        }
        Ok(true)
    }

    /// Derives the index entries for the next batch of rows and appends them to `entries`, unsorted.
    pub fn index<V: Volume>(
        &mut self,
        engine: &Engine<V>,
        txn: &Txn,
        index: &Index,
        entries: &mut EncodedRows,
    ) -> Attempt<bool> {
        let (table, schema) = (self.tree.clone(), &index.tree.schema);
        if self.rows.is_empty() {
            let Some(block) = self.next_block(engine, txn)? else {
                return Ok(false);
            };
            if let Some((page, ranks)) = block.leaf() {
                let (leaf, mut values) = (LeafRef::new(page)?, SmallVec::new());
                for slot in ranks.map(|rank| leaf.slot(rank)) {
                    let value =
                        |column| (column < leaf.column_count()).then(|| leaf.value(slot, column));
                    match index.entry_fast_path(value, &mut values) {
                        Some(key) => entries.push(schema, key, values.iter().copied()),
                        None => self.rows.push_back(RowView::stored(page.clone(), slot)),
                    }
                }
            } else {
                self.rows = block.rows()?.into();
            }
            return Ok(true);
        }
        self.step(engine, txn, |row| {
            for entry in engine.entries_of(txn, &table, index, row)? {
                entries.push(schema, entry.key, entry.values.iter().map(Value::as_ref));
            }
            Ok(())
        })
    }

    /// In the tree of a unique index of `table`, checks that no two entries have the same values.
    pub fn check_unique<V: Volume>(
        &mut self,
        engine: &Engine<V>,
        txn: &Txn,
        table: &Arc<Table>,
        index: &Index,
    ) -> Attempt<bool> {
        let mut last = self.last.take();
        let step = self.step(engine, txn, |row| {
            let (mut prefix, mut has_null) = (KeyBuf::new(), false);
            let columns = &index.tree.schema.columns()[..index.def.parts.len()];
            for (position, column) in columns.iter().enumerate() {
                let value = row.value(position)?;
                has_null |= matches!(value, ValueRef::Null);
                encode_part(&mut prefix, column.data_type, value, column.nullable, false);
            }
            let prefix = (index.def.nulls_equal || !has_null).then_some(prefix);
            if prefix.is_some() && prefix == last {
                let entry = Entry {
                    key: KeyBuf::new(),
                    values: row.values()?,
                    unique_prefix_len: None,
                };
                return Err(engine.duplicate_of(txn, table, index, &entry)?.into());
            }
            last = prefix;
            Ok(())
        });
        self.last = last;
        step
    }

    /// Validates the next batch of rows against an exclusion constraint.
    pub fn check_exclusion<V: Volume>(
        &mut self,
        engine: &Engine<V>,
        txn: &Txn,
        index: &Index,
    ) -> Attempt<bool> {
        let table = self.tree.clone();
        self.step(engine, txn, |row| {
            engine.validate_exclusion(txn, (&table, index), row)
        })
    }

    /// Scans a foreign key's index and looks up each distinct parent key once. Sets `holds` to false if a parent is
    /// missing or the index cannot be read.
    pub fn find_parents<V: Volume>(
        &mut self,
        engine: &Engine<V>,
        txn: &Txn,
        (table, reference): (&Table, &Reference),
        holds: &mut bool,
    ) -> Attempt<bool> {
        let index = &table.indexes[reference.index];
        if engine.check_readable(txn, table, index).is_err() {
            *holds = false;
            return Ok(false);
        }
        let parent = engine.latest_table_for_txn(txn, &reference.def.parent)?;
        let mut found = std::mem::take(&mut self.parent);
        let step = self.step(engine, txn, |row| {
            let is_same = |(column, value): (usize, &Value)| {
                row.value(column)
                    .is_ok_and(|own| own.is_identical(value.as_ref()))
            };
            if !found.is_empty() && found.iter().enumerate().all(is_same) {
                return Ok(());
            }
            let mut values = row.values()?;
            values.truncate(reference.columns.len());
            if reference.needs_parent(&values) {
                *holds &= engine.has_parent(txn, reference, &parent, &values)?;
                found = values;
            }
            Ok(())
        });
        self.parent = found;
        step
    }

    /// Validates the next batch of rows against a check or NOT NULL constraint that is being added, or against one of
    /// the table's foreign keys.
    ///
    /// `is_excused` receives the key of each violating row, and returns true to ignore the violation.
    pub fn check<V: Volume>(
        &mut self,
        engine: &Engine<V>,
        txn: &Txn,
        rule: &NewConstraint,
        is_excused: &mut dyn FnMut(&KeyBuf) -> bool,
    ) -> Attempt<bool> {
        let table = self.tree.clone();
        let holds: RowTest<'_> = match rule {
            NewConstraint::Check(spec) => {
                let checks = vec![Check::resolve(
                    &table,
                    &Check::def_from_spec(&table, spec)?,
                )?];
                let (probe, view) = (
                    Table {
                        checks,
                        ..Table::clone(&table)
                    },
                    engine.view_of(&txn.point),
                );
                Box::new(move |row| {
                    check_values(&probe, row.values()?, |column, long| {
                        long_value(&view, &probe, column as u16, long)
                    })
                })
            }
            NewConstraint::NotNull { column } => {
                let position = table
                    .schema
                    .find(column)
                    .map_err(|source| table.alter_error(source))?;
                let (column, table) = (
                    Column {
                        nullable: false,
                        ..table.schema.columns()[position].clone()
                    },
                    &table,
                );
                Box::new(move |row| {
                    Ok(column
                        .check(row.value(position)?)
                        .map_err(|source| table.value_error(source))?)
                })
            }
            NewConstraint::Reference(_) if !txn.checks_foreign_keys() => return Ok(false),
            NewConstraint::Reference(spec) => {
                let unknown = || EngineError::UnknownConstraint {
                    table: table.name.clone(),
                    constraint: spec.name.clone(),
                };
                let reference = table
                    .references
                    .iter()
                    .find(|of| of.def.name == spec.name)
                    .ok_or_else(unknown)?;
                let (parent, table) = (engine.latest_table_for_txn(txn, &spec.parent)?, &table);
                Box::new(move |row| {
                    match engine.foreign_key_values(txn, table, reference, row)? {
                        Some(values) if !engine.has_parent(txn, reference, &parent, &values)? => {
                            let values = reference.readable(&values, |column| row.shown(column));
                            Err(reference.parent_missing(table, &parent, &values).into())
                        }
                        _ => Ok(()),
                    }
                })
            }
        };
        self.step(engine, txn, |row| match holds(row) {
            Err(Stop::Failed(source)) => {
                let key = table.key_of(&row.values()?)?;
                match source.is_caused_by_row() && is_excused(&key) {
                    true => Ok(()),
                    false => Err(row_violation(&table, &key, *source).into()),
                }
            }
            other => other,
        })
    }
}
