//! Foreign keys that compare text as the source does.
//!
//! At the source `'a'` can refer to `'A'`, and in most collations to `'a '` too. The engine's checks reject such a row,
//! and its cascades respell it. Where a change can reach one, the checks and actions run here instead.

use std::sync::Arc;

use aurora_datum::{Error, Result, SqlState};
use aurora_engine::{
    Index, IndexSource, LockWaitPolicy, RangeSpec, ReferenceAction, Table, TextEquality,
};
use aurora_page::{KeyBuf, Value};
use aurora_session::{Interruptible, LongValues, Transaction};
use aurora_sql::{OrSql, StoredColumn};

/// InnoDB refuses a cascade long before this depth.
const DEPTH_MAX: usize = 64;

pub(super) fn diverged(table: &str, fault: &str) -> Error {
    Error::new(SqlState::DATA_EXCEPTION, format!("table {table} {fault}"))
}

/// How the source compares the columns at these positions.
fn equalities(table: &Table, positions: &[u16]) -> Result<Vec<TextEquality>> {
    let equality = |&position: &u16| {
        let collation = StoredColumn::of(table, position.into())?.collation();
        Ok(TextEquality {
            order: collation.order(),
            pads: collation.pads(),
        })
    };
    positions.iter().map(equality).collect()
}

fn values_at(row: &[Value], positions: &[u16]) -> Vec<Value> {
    Vec::from_iter(positions.iter().map(|at| row[usize::from(*at)].clone()))
}

/// The ranges of an index that have all rows with these values, and few others.
fn ranges(
    index: &Index,
    columns: &[u16],
    parts: &[TextEquality],
    values: &[Value],
) -> Option<Vec<RangeSpec>> {
    let mut own = index.parts();
    for (&column, part) in columns.iter().zip(parts) {
        own.next().filter(|(source, _)| match part.order {
            Some(order) => source.collated_column() == Some((column, order)),
            None => **source == IndexSource::Column(column),
        })?;
    }
    let padded = index.padded_bounds(parts, values).into_iter();
    let mut ranges = Vec::from_iter(padded.map(RangeSpec::between));
    ranges.push(RangeSpec::prefix(index.unpadded_prefix(parts, values)?));
    index.filter().is_none().then_some(ranges)
}

/// The rows of the applier's transaction.
#[derive(Clone, Copy)]
pub(super) struct Tables<'t> {
    pub txn: &'t Transaction,
    pub waiter: Interruptible<'t>,
}

impl Tables<'_> {
    fn table(self, name: &str) -> Result<Arc<Table>> {
        let table = self
            .txn
            .later_step(self.waiter, |engine, txn| engine.table_in(txn, name));
        table
            .or_sql()?
            .ok_or_else(|| diverged(name, "does not exist"))
    }

    /// Locks and reads a row.
    pub fn row(self, table: &Arc<Table>, key: &KeyBuf) -> Result<Option<Vec<Value>>> {
        let mut long = LongValues::default();
        let row = self.txn.later_step(self.waiter, |engine, txn| {
            let row = engine.get_for_update(txn, table, key, LockWaitPolicy::Wait)?;
            row.map(|row| long.row(engine, txn.snapshot(), table, &row))
                .transpose()
        });
        row.or_sql()
    }

    /// Updates a row, or without changes deletes it.
    pub fn change(
        self,
        table: &Arc<Table>,
        key: &KeyBuf,
        changes: Option<&[(u16, Value)]>,
    ) -> Result<()> {
        let changed = self
            .txn
            .later_step(self.waiter, |engine, txn| match changes {
                None => engine.delete(txn, table, key),
                Some(changes) => engine.update_row(txn, table, key, changes.to_vec()),
            });
        changed.or_sql().map(drop)
    }

    /// Whether a change of the table can meet a foreign key that the source does not compare exactly.
    pub fn reaches_inexact_key(self, table: &Arc<Table>) -> Result<bool> {
        let (mut seen, mut open) = (vec![table.name.clone()], vec![table.clone()]);
        while let Some(table) = open.pop() {
            for reference in &table.references {
                let is_inexact = |part: &TextEquality| part.pads || part.order.is_some();
                if equalities(&table, &reference.columns)?
                    .iter()
                    .any(is_inexact)
                {
                    return Ok(true);
                }
            }
            for child in &table.definition.referenced {
                if !seen.contains(child) {
                    seen.push(child.clone());
                    open.push(self.table(child)?);
                }
            }
        }
        Ok(false)
    }

    /// The keys of the rows whose columns have these values.
    pub fn find(
        self,
        table: &Arc<Table>,
        columns: &[u16],
        values: &[Value],
    ) -> Result<Vec<KeyBuf>> {
        let (parts, mut keys) = (equalities(table, columns)?, Vec::new());
        let mut visit = |row: Vec<Value>| -> aurora_session::Result<()> {
            let mut pairs = parts.iter().zip(columns).zip(values);
            if pairs.all(|((part, at), value)| part.key(&row[usize::from(*at)]) == part.key(value))
            {
                keys.push(table.key_of(&row)?);
            }
            Ok(())
        };
        let Tables { txn, waiter } = self;
        let mut indexes = table.indexes.iter();
        let Some((index, ranges)) =
            indexes.find_map(|index| Some((index, ranges(index, columns, &parts, values)?)))
        else {
            txn.schema(waiter).visit_rows(table, &mut visit).or_sql()?;
            return Ok(keys);
        };
        for range in ranges {
            let cursor = txn.later_step(waiter, |engine, txn| {
                engine.index_range(txn, table, index, range.clone())
            });
            let mut cursor = cursor.or_sql()?;
            while let Some(rows) = txn
                .later_step(waiter, |engine, txn| cursor.next_rows(engine, txn))
                .or_sql()?
            {
                for row in rows {
                    let mut long = LongValues::default();
                    let row = txn.later_step(waiter, |engine, txn| {
                        long.row(engine, txn.snapshot(), table, &row)
                    });
                    row.and_then(&mut visit).or_sql()?;
                }
            }
        }
        Ok(keys)
    }

    /// The source has found the parents of a row that it has written. If they are not found here, neither would the row be.
    pub fn check_parents(
        self,
        table: &Table,
        before: Option<&[Value]>,
        after: &[Value],
    ) -> Result<()> {
        for reference in &table.references {
            let (def, values) = (&reference.def, values_at(after, &reference.columns));
            if values.contains(&Value::Null)
                || before.is_some_and(|row| values_at(row, &reference.columns) == values)
            {
                continue;
            }
            let parent = self.table(&def.parent)?;
            if let (None, Ok(key)) = (&def.parent_index, parent.key(&values))
                && self.row(&parent, &key)?.is_some()
            {
                continue;
            }
            let columns = parent
                .referred_columns(def.parent_index.as_deref())
                .unwrap_or_default();
            if self.find(&parent, &columns, &values)?.is_empty() {
                let fault = format!(
                    "has a row whose parent by the foreign key {} is not found; give it its parent's exact key at the source, \
                     and follow from a new dump",
                    def.name
                );
                return Err(diverged(&table.name, &fault));
            }
        }
        Ok(())
    }

    /// Runs the actions for a row that has been changed, or without `after` deleted.
    pub fn cascade(
        self,
        parent: &Table,
        before: &[Value],
        after: Option<&[Value]>,
        depth: usize,
    ) -> Result<()> {
        if depth > DEPTH_MAX {
            return Err(diverged(
                &parent.name,
                "has a deeper cascade than its source can run; follow from a new dump",
            ));
        }
        for name in &parent.definition.referenced {
            let child = self.table(name)?;
            for reference in child
                .references
                .iter()
                .filter(|of| of.def.parent == parent.name)
            {
                let (def, own) = (&reference.def, reference.columns.iter().copied());
                let columns = parent
                    .referred_columns(def.parent_index.as_deref())
                    .unwrap_or_default();
                let (old, new) = (
                    values_at(before, &columns),
                    after.map(|row| values_at(row, &columns)),
                );
                // For InnoDB another spelling is a change too.
                if old.contains(&Value::Null) || new.as_ref() == Some(&old) {
                    continue;
                }
                let changes: Option<Vec<_>> = match after.map_or(def.on_delete, |_| def.on_update) {
                    // The other columns keep their own spelling.
                    ReferenceAction::Cascade => new.map(|new| {
                        let changed = own.zip(new).zip(&old).filter(|((_, new), old)| new != *old);
                        changed.map(|(change, _)| change).collect()
                    }),
                    ReferenceAction::SetNull => Some(own.map(|at| (at, Value::Null)).collect()),
                    _ => continue,
                };
                for key in self.find(&child, &reference.columns, &old)? {
                    self.act(&child, &key, changes.as_deref(), depth + 1)?;
                }
            }
        }
        Ok(())
    }

    fn act(
        self,
        table: &Arc<Table>,
        key: &KeyBuf,
        changes: Option<&[(u16, Value)]>,
        depth: usize,
    ) -> Result<()> {
        // The action for an earlier row may have deleted it.
        let Some(before) = self.row(table, key)? else {
            return Ok(());
        };
        self.change(table, key, changes)?;
        let after = changes.map(|changes| {
            let mut row = before.clone();
            for (at, value) in changes {
                row[usize::from(*at)].clone_from(value);
            }
            row
        });
        self.cascade(table, &before, after.as_deref(), depth)
    }
}
