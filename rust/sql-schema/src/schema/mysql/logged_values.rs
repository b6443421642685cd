//! Finds the stored values for which a source's schema change may have given another result than this server's.

use aurora_datum::mysql_dates::{
    ZERO_DATETIME, date_fields, date_of, datetime_fields, is_partial_date,
};
use aurora_datum::{Context, Datum, Result, SqlMode};

use crate::catalog::SqlTable;
use crate::catalog::mysql::{Charset, Collation, MySqlType};
use crate::error::OrSql;
use crate::schema::Ddl;

/// Whether a text sorts here as in MySQL, among others that do. Only a legacy collation may differ.
pub(super) fn sorts_alike(text: &str, collation: Collation) -> bool {
    if !collation.is_legacy() {
        return true;
    }
    let is_alike = |char: char| match collation.current() {
        // Beyond Cyrillic, the versions of Unicode's order differ.
        Collation::DEFAULT => char.is_ascii() || char.is_alphabetic() && char < '\u{460}',
        _ if collation.ignores_case() => char.is_ascii_alphanumeric() || " -.".contains(char),
        _ if collation.name().ends_with("_bin") => {
            char >= ' ' && (char.is_ascii() || collation.charset() != Charset::Latin1)
        }
        _ => char.is_ascii_digit() || char.is_ascii_lowercase(),
    };
    text.chars().all(is_alike) && !(collation.pads() && text.ends_with(' '))
}

/// Whether MySQL reads and writes each number of a JSON text with the digits that it has here.
pub(super) fn has_plain_numbers(json: &str) -> bool {
    let is_plain = |number: &str| match number.parse::<f64>() {
        Ok(value) if value == 0.0 && value.is_sign_negative() => false,
        Ok(_) if number.parse::<i64>().is_err() && number.parse::<u64>().is_err() => {
            !number.contains(['e', 'E'])
                && number.bytes().filter(u8::is_ascii_digit).count() <= f64::DIGITS as usize
        }
        _ => true,
    };
    let unescaped = json.replace("\\\\", "").replace("\\\"", "");
    let between_strings = unescaped.split('"').step_by(2);
    between_strings
        .flat_map(|part| part.split([',', ':', '[', ']', '}']))
        .all(|word| is_plain(word.trim()))
}

/// Whether `ALTER TABLE` is known to convert a value here as in MySQL, whose rules are not those of an assignment.
pub(super) fn converts_alike(
    value: &Datum,
    from: &MySqlType,
    to: &MySqlType,
    is_strict: bool,
) -> bool {
    const SECOND_US: i64 = 1_000_000;
    let is_temporal = |ty: &MySqlType| *ty == MySqlType::Date || ty.fraction_digits().is_some();
    let is_integer = from.int_range().is_some();
    let fits = |number: f64| {
        to.int_range().is_none_or(|(least, most)| {
            (least as f64..(most as f64).min(i64::MAX as f64)).contains(&number)
        })
    };
    match (value, to) {
        (Datum::Null, _) => true,
        _ if matches!(from, MySqlType::Bit(_)) => to.int_range().is_some(),
        (_, MySqlType::Bit(_)) => is_integer,
        _ if from.is_text() => true,
        (_, MySqlType::Set(_)) => from.length().is_none(),
        (_, MySqlType::Enum(_)) => is_strict || from.length().is_none(),
        _ if is_temporal(to) && !is_temporal(from) => is_strict || is_integer,
        (Datum::Float4(number), _) => fits(f64::from(*number)),
        (Datum::Float8(number), _) => fits(*number),
        _ if from.fraction_digits() <= Some(0)
            || to.fraction_digits().is_some()
            || to.length().is_some() =>
        {
            true
        }
        (Datum::Timestamp(ZERO_DATETIME) | Datum::TimestampTz(ZERO_DATETIME), _) => true,
        // Only the last second of a day can be rounded to another date.
        (Datum::Timestamp(us), MySqlType::Date) => {
            us.rem_euclid(86_400 * SECOND_US) <= 86_399 * SECOND_US
        }
        (Datum::Timestamp(us) | Datum::TimestampTz(us) | Datum::Time(us), _) => us % SECOND_US == 0,
        _ => false,
    }
}

/// Whether a mode accepts a value's date. MySQL makes any other the zero date if it copies the table.
pub(super) fn allows_date(mode: SqlMode, value: &Datum) -> bool {
    let date = match value {
        Datum::Date(days) => date_fields(*days),
        Datum::Timestamp(us) => datetime_fields(*us).0,
        _ => return true,
    };
    match date {
        _ if !is_partial_date(date_of(date)) => true,
        [_, 0, _] | [_, _, 0] => !mode.has(SqlMode::NO_ZERO_IN_DATE),
        _ => mode.has(SqlMode::ALLOW_INVALID_DATES),
    }
}

impl Ddl<'_> {
    /// Whether the text of each value in a column passes a test.
    pub(super) fn all_texts(
        &self,
        table: &SqlTable,
        position: usize,
        test: &dyn Fn(&str) -> bool,
    ) -> Result<bool> {
        let (is_padded, context) = (
            table.columns[position].ty == aurora_datum::Type::Char,
            Context::default(),
        );
        self.all_values(table, position, &|value| {
            let text = value.to_text(&context).unwrap_or_default();
            test(if is_padded {
                text.trim_end_matches(' ')
            } else {
                &text
            })
        })
    }

    pub(super) fn all_values(
        &self,
        table: &SqlTable,
        position: usize,
        test: &dyn Fn(&Datum) -> bool,
    ) -> Result<bool> {
        let (column, mut passes) = (&table.columns[position], true);
        let visited = self.edit().visit_rows(table.table(), &mut |row| {
            passes &= column
                .to_datum(row[position].as_ref())
                .is_ok_and(|value| test(&value));
            Ok(())
        });
        visited.or_sql().map(|()| passes)
    }
}
