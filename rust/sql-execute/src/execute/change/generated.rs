//! The values of generated columns for RETURNING and ON CONFLICT, which need them before the engine writes the row.

use aurora_datum::{Datum, Result};
use aurora_page::Value;

use crate::catalog::SqlTable;
use crate::error::OrSql;
use crate::plan::Slot;

/// Completes a new row, as SQL sees it and as it is stored.
#[inline]
pub(super) fn complete_row(
    table: &SqlTable,
    (values, slots): (&mut [Datum], &[Slot]),
    row: &mut [Value],
) -> Result<()> {
    table.table().generate(row).or_sql()?;
    for at in table.table().generated.iter().map(|column| column.position) {
        values[slots[at]] = table.columns[at].to_datum(row[at].as_ref())?;
    }
    Ok(())
}

/// Completes an updated row, whose columns are in some slots. An assignment of DEFAULT is left to the engine.
#[inline]
pub(super) fn complete_update(
    table: &SqlTable,
    (values, slots): (&mut [Datum], &[Slot]),
    changes: &mut Vec<(u16, Value)>,
) -> Result<()> {
    for column in &table.table().generated {
        if !column.is_affected_by(changes) {
            continue;
        }
        let (at, mut row) = (column.position, vec![Value::Null; slots.len()]);
        for read in column.expr.columns() {
            row[*read] = table.columns[*read].to_value(&values[slots[*read]])?;
        }
        let value = column.value(table.table(), &row).or_sql()?;
        values[slots[at]] = table.columns[at].to_datum(value.as_ref())?;
        changes.retain(|(position, _)| usize::from(*position) != at);
    }
    Ok(())
}
