//! Inserts rows that the caller supplies, as COPY does for a table with triggers or partitions.

use aurora_datum::Result;
use aurora_page::Value;
use aurora_session::Host;
use aurora_sql_plan::{Action, ChangeKind};

use super::{Changer, end_statement};
use crate::execute::env::{Run, internal};
use crate::execute::{Inputs, RowsWritten, State};

/// Inserts a row that has a stored value for each column. The flag says whether a null in the auto-increment column asks
/// for the next number.
pub type InsertRow<'a> = dyn FnMut(Vec<Value>, bool) -> Result<()> + 'a;

/// Runs an INSERT with the rows that `supply` passes in place of its own. The caller
/// has checked the privileges.
pub fn insert_rows(
    inputs: Inputs,
    host: &dyn Host,
    supply: &mut dyn FnMut(&mut InsertRow<'_>) -> Result<()>,
) -> Result<RowsWritten> {
    let run = Run::new(inputs);
    let Action::Change(change) = &run.statement.action else {
        return Err(internal("rows are supplied to a query"));
    };
    let ChangeKind::Insert { on_conflict, .. } = &change.kind else {
        return Err(internal("rows are supplied to an update"));
    };
    let (table, slots) = (&*change.target.table, &change.target.slots);
    State::new(&run).enter(host, |env, _| {
        let mut changer = Changer::new(env.run, change, &change.target);
        // Of several rows with one key, the last one wins.
        changer.touched = None;
        // The rows cannot come again for a new plan, so a partition that was attached just now does not count.
        env.step(|engine, txn| engine.begin_writing(txn, table.table()))?;
        changer.before_statement(env, &change.kind)?;
        supply(&mut |row, takes_number| {
            env.tick()?;
            for ((column, slot), value) in table.columns.iter().zip(slots).zip(&row) {
                env.slots[*slot] = column.to_datum(value.as_ref())?;
            }
            let numbered = table
                .table()
                .auto
                .map(usize::from)
                .filter(|auto| takes_number && row[*auto].is_null());
            changer.insert_from_slots(env, numbered, on_conflict.as_ref())
        })?;
        end_statement(env, std::slice::from_mut(&mut changer))?;
        let last = table
            .columns
            .iter()
            .zip(slots)
            .map(|(column, slot)| match column.hidden {
                true => Ok(Value::Null),
                false => column.to_value(&env.slots[*slot]),
            });
        Ok(RowsWritten {
            count: changer.count as usize,
            last_key: None,
            last_row: (changer.count == 1).then(|| last.collect()).transpose()?,
        })
    })
}
