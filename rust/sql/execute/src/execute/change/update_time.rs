//! MySQL's `ON UPDATE CURRENT_TIMESTAMP`, which holds for the updates of every interface.

use aurora_datum::{Context, Datum, Modifier, Result, Type, cast};
use aurora_sql_catalog::SqlTable;

/// The new times of a row that an update changes, with the positions of their columns. An assigned column gets none.
pub(super) fn update_times(
    table: &SqlTable,
    context: &Context,
    is_assigned: impl Fn(usize) -> bool,
) -> Result<Vec<(usize, Datum)>> {
    let mut times = Vec::new();
    for (position, column) in table.columns.iter().enumerate() {
        if column.sets_on_update() && !is_assigned(position) {
            let unit = match column.modifier {
                Modifier::Precision(digits) => 10_i64.pow(6_u8.saturating_sub(digits).into()),
                _ => 1,
            };
            let now = Datum::TimestampTz(context.statement_us / unit * unit);
            times.push((position, cast(context, now, Type::TimestampTz, column.ty)?));
        }
    }
    Ok(times)
}
