//! The values of a dump. A column of another interface is restored with the nearest MySQL type, which may not hold them all.

use aurora_datum::{Context, Datum, Error, Result, SqlState, Type};
use aurora_sql::OutputColumn;

use crate::binlog::{decimal, json};

/// A row that a restore turns into the same values, or else an error.
pub(super) fn exact_row(columns: &[OutputColumn], row: &[Datum]) -> Result<Vec<Datum>> {
    let exact = |(column, value): (&OutputColumn, &Datum)| {
        let origin = column.origin.as_deref();
        let declared = origin.and_then(|of| Some((of, of.declared?.nearest?, of.declared?.length)));
        let Some((origin, nearest, length)) = declared else {
            return Ok(value.clone());
        };
        if !is_held(value, nearest.digits, length) {
            let message = format!(
                "table {}.{} cannot be dumped in MySQL's dialect, which lacks a value of column \"{}\"; dump it with pg_dump, or copy the cluster with a backup",
                origin.database, origin.table, origin.column
            );
            return Err(Error::new(SqlState::FEATURE_NOT_SUPPORTED, message));
        }
        Ok(match value {
            // MySQL's text of a `FLOAT` has only six digits.
            Datum::Float4(number) => Datum::Float8((*number).into()),
            _ => value.clone(),
        })
    };
    columns.iter().zip(row).map(exact).collect()
}

fn is_held(value: &Datum, digits: Option<(u8, u8)>, length: Option<u32>) -> bool {
    let most = length.map_or(usize::MAX, |of| of as usize);
    match value {
        Datum::Float4(number) => number.is_finite(),
        Datum::Float8(number) => number.is_finite(),
        Datum::Numeric(number) => digits.is_none_or(|(precision, scale)| {
            decimal::put(&mut Vec::new(), &number.to_string(), precision, scale).is_some()
        }),
        // The zero date stands for the other infinity.
        Datum::Date(days) => *days != i32::MAX,
        Datum::Timestamp(us) | Datum::TimestampTz(us) => *us != i64::MAX,
        Datum::Text(text) => text.len() <= most || text.chars().count() <= most,
        Datum::Bytes(bytes) => bytes.len() <= most,
        Datum::Jsonb(document) => json::encode(document).is_some(),
        Datum::Json(text) => Datum::parse(&Context::default(), text, Type::Jsonb)
            .is_ok_and(|parsed| is_held(&parsed, None, None)),
        _ => true,
    }
}
