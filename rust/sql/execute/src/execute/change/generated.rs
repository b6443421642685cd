//! The values of generated columns for RETURNING and ON CONFLICT, which need them before the engine writes the row.

use aurora_datum::{Datum, Result};
use aurora_page::Value;
use aurora_sql_catalog::SqlTable;
use aurora_sql_catalog::error::OrSql;
use aurora_sql_plan::Slot;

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

/// An input of each stored column of MySQL that has another value in the session's time zone. MySQL computes such a column
/// in every update, and writing that input makes the engine do so.
#[inline]
pub(super) fn outdated_inputs(
    table: &SqlTable,
    (values, slots): (&[Datum], &[Slot]),
) -> Result<Vec<usize>> {
    let mut inputs = Vec::new();
    for column in &table.table().generated {
        let own = &table.columns[column.position];
        if !own
            .mysql_generated()
            .is_some_and(|of| of.is_in_zone && of.is_stored)
        {
            continue;
        }
        let mut row = vec![Value::Null; slots.len()];
        for read in column.expr.columns() {
            row[*read] = table.columns[*read].to_value(&values[slots[*read]])?;
        }
        // The update may replace the input that fails.
        if column.value(table.table(), &row).ok()
            != Some(own.to_value(&values[slots[column.position]])?)
        {
            let key = table.key();
            inputs.extend(
                column
                    .expr
                    .columns()
                    .iter()
                    .min_by_key(|at| key.contains(at)),
            );
        }
    }
    Ok(inputs)
}
