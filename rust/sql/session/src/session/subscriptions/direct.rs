//! Changes rows in the engine, without a plan. Nearly all changes come this way.

use std::sync::Arc;

use aurora_datum::Result;
use aurora_engine::{Attempt, LockMode, LockWaitPolicy, Table, Txn};
use aurora_page::{KeyBuf, Value};
use aurora_session::{Engine, Interruptible, LongValues};
use aurora_sql_catalog::error::OrSql;
use aurora_sql_execute::writing_in;
use aurora_sql_schema::value_of_text;
use aurora_sql_system::client::Event;

use super::Subscriber;
use super::target::{Cell, Target};

/// Each range of numbers waits for the disks, and nobody sees a gap among hidden ones.
const HIDDEN_ROW_WEIGHT: u64 = 64;

/// From this size on, a row's unchanged values cost more to write than to compare.
const WIDE_ROW_BYTES: usize = 256;

/// Updates a row, and returns whether it exists.
///
/// A source sends all values. Those that are unchanged would be logged again, and would have their indexes checked.
fn update(
    (engine, txn): (&Engine, &mut Txn),
    (table, key): (&Arc<Table>, &[u8]),
    values: &[(u16, Value)],
) -> Attempt<bool> {
    let bytes = values.iter().map(|(_, value)| value.heap_bytes());
    if table.indexes.is_empty() && bytes.sum::<usize>() < WIDE_ROW_BYTES {
        return engine.update_row(txn, table, key, values.to_vec());
    }
    let how = (LockMode::Update, LockWaitPolicy::Wait);
    let Some(row) = engine.get_locked(txn, table, key, how)? else {
        return Ok(false);
    };
    let mut changes = Vec::new();
    for (at, value) in values {
        // The two zeros are equal, and yet differ.
        let is_float = matches!(value, Value::Float32(_) | Value::Float64(_));
        if is_float || row.value(usize::from(*at))? != value.as_ref() {
            changes.push((*at, value.clone()));
        }
    }
    // Also without changes, so that the consumers of slots learn of the update.
    engine.update_row(txn, table, key, changes)
}

impl Subscriber {
    #[inline]
    fn value(&self, target: &Target, number: usize, cell: Cell<'_>) -> Result<Value> {
        match cell {
            Cell::Text(text) => value_of_text(
                text,
                &target.table.columns[target.positions[number]],
                &self.context,
            ),
            Cell::Null | Cell::Unchanged => Ok(Value::Null),
        }
    }

    /// Runs a write. A check that calls a function runs it as the role for the table.
    #[inline]
    fn write<T>(
        &self,
        (target, event): (&Target, Event),
        waiter: Interruptible<'_>,
        step: impl FnMut(&Engine, &mut Txn) -> Attempt<T>,
    ) -> Result<T> {
        self.txn.check_memory(waiter).or_sql()?;
        target.settings.count(target.table.table(), event, 1);
        writing_in(&self.context, &target.settings, || {
            self.txn.later_step(waiter, step)
        })
        .or_sql()
    }

    /// Makes the newest rows visible. Call it before the changes of each of the source's transactions.
    pub fn begin_statement(&self, waiter: Interruptible<'_>) -> Result<()> {
        let begun = self.txn.later_step(waiter, |engine, txn| {
            engine.begin_statement(txn);
            Attempt::Ok(())
        });
        begun.or_sql()
    }

    pub(super) fn insert_directly(
        &mut self,
        target: &Target,
        mut row: Vec<Value>,
        new: &[Cell<'_>],
        waiter: Interruptible<'_>,
    ) -> Result<()> {
        let table = target.table.table();
        for (number, cell) in new.iter().enumerate() {
            if target.is_written(number) {
                row[target.positions[number]] = self.value(target, number, *cell)?;
            }
        }
        match table
            .auto
            .filter(|at| target.table.columns[usize::from(*at)].hidden)
        {
            None => {}
            Some(_) if self.is_mirror => {
                (self.applied_numbers).number((table, &mut row), true, &self.txn, waiter)?
            }
            Some(_) => {
                let (numbering, now_us) = (&mut self.numbering, self.context.statement_us);
                let numbered = self.database.db.step(waiter, |engine| {
                    engine.number_row(table, &mut row, numbering, now_us)
                });
                numbered.or_sql()?;
                numbering.count_rows(HIDDEN_ROW_WEIGHT);
            }
        }
        self.write((target, Event::Insert), waiter, |engine, txn| {
            engine.insert(txn, table, row.clone())
        })
    }

    pub(super) fn change_directly(
        &self,
        target: &Target,
        key_columns: &[usize],
        (old, new): (&[Cell<'_>], Option<&[Cell<'_>]>),
        waiter: Interruptible<'_>,
    ) -> Result<()> {
        let table = target.table.table();
        let values = key_columns
            .iter()
            .map(|of| self.value(target, *of, old[*of]));
        let key = table.key(&values.collect::<Result<Vec<_>>>()?).or_sql()?;
        if target.identity.len() > key_columns.len() {
            self.confirm(target, &key, old, waiter)?;
        }
        let was_there = match new {
            None => self.write((target, Event::Delete), waiter, |engine, txn| {
                engine.delete(txn, table, &key)
            })?,
            Some(new) => {
                let mut changes = Vec::with_capacity(new.len());
                for (number, cell) in new.iter().enumerate() {
                    let stays = match (*cell, old[number]) {
                        (Cell::Unchanged, _) => true,
                        (Cell::Text(new), Cell::Text(old)) => {
                            key_columns.contains(&number) && new == old
                        }
                        _ => false,
                    };
                    if !stays && target.is_written(number) {
                        let position = target.positions[number] as u16;
                        changes.push((position, self.value(target, number, *cell)?));
                    }
                }
                self.write((target, Event::Update), waiter, |engine, txn| {
                    update((engine, txn), (table, &key[..]), &changes)
                })?
            }
        };
        match was_there {
            true => Ok(()),
            false => Err(target.diverged("lacks the row", old)),
        }
    }

    /// Compares the row that has a key, if there is one, with all that the source has sent of it.
    fn confirm(
        &self,
        target: &Target,
        key: &KeyBuf,
        old: &[Cell<'_>],
        waiter: Interruptible<'_>,
    ) -> Result<()> {
        let (table, mut long) = (target.table.table(), LongValues::default());
        let row = self.txn.later_step(waiter, |engine, txn| {
            let row = engine.get_for_update(txn, table, key, LockWaitPolicy::Wait)?;
            row.map(|row| long.row(engine, txn.snapshot(), table, &row))
                .transpose()
        });
        let Some(row) = row.or_sql()? else {
            return Ok(());
        };
        for number in target.identity.iter().filter(|of| target.is_written(**of)) {
            let (at, theirs) = (
                target.positions[*number],
                self.value(target, *number, old[*number])?,
            );
            let column = &target.table.columns[at];
            // NaN is not equal to itself, and the Python API stores texts as they were written.
            let text = |value: &Value| {
                column
                    .to_datum(value.as_ref())
                    .map(|of| of.to_text(&self.context))
            };
            if row[at] != theirs && text(&row[at])? != text(&theirs)? {
                let fault = format!("has another value in column \"{}\" of the row", column.name);
                return Err(target.diverged(&fault, old));
            }
        }
        Ok(())
    }
}
