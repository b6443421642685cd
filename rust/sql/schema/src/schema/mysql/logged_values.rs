//! Finds the stored values for which a source's schema change may have given another result than this server's.

use aurora_datum::mysql_dates::{
    ZERO_DATETIME, date_fields, date_of, datetime_fields, is_partial_date,
};
use aurora_datum::{Context, Datum, Result, SqlMode};
use aurora_sql_catalog::SqlTable;
use aurora_sql_catalog::error::OrSql;
use aurora_sql_catalog::mysql::{Charset, Collation, MySqlType};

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

/// Whether a string has the same bytes in every character set.
pub(super) fn is_ascii(value: &Datum) -> bool {
    match value {
        Datum::Text(text) | Datum::Char(text) => text.is_ascii(),
        Datum::Bytes(bytes) => bytes.is_ascii(),
        _ => true,
    }
}

/// Whether a float fits a precision and a scale without being rounded.
pub(super) fn has_digits(value: &Datum, (precision, scale): (u8, u8)) -> bool {
    let text = match value {
        Datum::Float4(number) => number.abs().to_string(),
        Datum::Float8(number) => number.abs().to_string(),
        _ => return true,
    };
    let (whole, fraction) = text.split_once('.').unwrap_or((&text, ""));
    whole.trim_start_matches('0').len() <= usize::from(precision - scale)
        && fraction.len() <= usize::from(scale)
}

/// [`converts_alike`] for a float or a decimal.
fn number_converts_alike(value: &Datum, to: &MySqlType, is_strict: bool) -> bool {
    let text = value.to_text(&Context::default()).unwrap_or_default();
    let size = text.parse().map_or(f64::INFINITY, f64::abs);
    let is_single = matches!(value, Datum::Float4(_));
    // Outside this range, MySQL's text for a float may have an exponent where ours has none.
    let has_plain_text = matches!(value, Datum::Numeric(_))
        || size == 0.0
        || (1e-4..if is_single { 1e12 } else { 1e15 }).contains(&size);
    // MySQL reads the digits around a point as the fields of a date, and has rules of its own for more than two.
    let has_long_field = !text.starts_with('-')
        && text
            .split_once('.')
            .is_some_and(|(whole, fraction)| whole.len().max(fraction.len()) > 2);
    match to {
        MySqlType::Date | MySqlType::DateTime(_) | MySqlType::Timestamp(_) => {
            is_strict || has_plain_text && !has_long_field
        }
        MySqlType::Time(_) => is_strict || has_plain_text,
        _ if to.length().is_some() => has_plain_text || (1e15..).contains(&size),
        // MySQL converts through a signed integer. A `FLOAT` beyond that range gives what the processor makes of it.
        _ => to.int_range().is_none_or(|(_, most)| {
            size < i64::MAX as f64
                || !is_single && most <= i128::from(i64::MAX) && !matches!(to, MySqlType::Bit(_))
        }),
    }
}

/// Whether `ALTER TABLE` is known to convert a value here as in MySQL, whose rules are not those of an assignment.
pub(super) fn converts_alike(
    value: &Datum,
    from: &MySqlType,
    to: &MySqlType,
    mode: SqlMode,
) -> bool {
    const SECOND_US: i64 = 1_000_000;
    let is_whole = |text: &[u8]| {
        text.len() < 19 && text.iter().all(u8::is_ascii_digit)
            || !text.iter().any(u8::is_ascii_digit)
    };
    let has_labels = matches!(from, MySqlType::Enum(_) | MySqlType::Set(_));
    match (value, to) {
        (Datum::Null, _) => true,
        (_, MySqlType::Time(_)) if matches!(from, MySqlType::Bit(_)) => {
            matches!(from, MySqlType::Bit(..=32))
        }
        _ if from.int_range().is_some() => true,
        (Datum::Float4(_) | Datum::Float8(_) | Datum::Numeric(_), _) => {
            number_converts_alike(value, to, mode.has(SqlMode::STRICT))
        }
        (Datum::Text(text) | Datum::Char(text), MySqlType::Bit(_)) => {
            !has_labels && is_whole(text.trim_end().as_bytes())
        }
        (Datum::Bytes(bytes), MySqlType::Bit(_)) => is_whole(bytes),
        (_, MySqlType::Bit(_)) => false,
        (Datum::Text(text) | Datum::Char(text), MySqlType::Time(_)) => {
            let has = |test: fn(&u8) -> bool| text.as_bytes().iter().any(test);
            mode.has(SqlMode::STRICT) || !(has(u8::is_ascii_digit) && has(u8::is_ascii_alphabetic))
        }
        (Datum::Bytes(bytes), MySqlType::Set(_)) => bytes.is_ascii(),
        // Only the last second of a day can be rounded to another date.
        (Datum::Timestamp(us), MySqlType::Date)
            if us.rem_euclid(86_400 * SECOND_US) <= 86_399 * SECOND_US =>
        {
            true
        }
        // These are the dates and times that lose a fraction of a second.
        (Datum::Timestamp(us) | Datum::TimestampTz(us) | Datum::Time(us), _)
            if to.fraction_digits().is_none() && to.length().is_none() =>
        {
            *us == ZERO_DATETIME
                || us % SECOND_US == 0
                || !mode.has(SqlMode::TIME_TRUNCATE_FRACTIONAL)
        }
        _ => true,
    }
}

/// What MariaDB needs besides [`converts_alike`]. Its rules for the unusual conversions are its own.
pub(super) fn mariadb_converts_alike(
    value: &Datum,
    from: &MySqlType,
    to: &MySqlType,
    mode: SqlMode,
) -> bool {
    let is_temporal = |ty: &MySqlType| *ty == MySqlType::Date || ty.fraction_digits().is_some();
    let (is_integer, is_strict) = (from.int_range().is_some(), mode.has(SqlMode::STRICT));
    let fits = |number: f64| {
        to.int_range()
            .is_none_or(|(least, most)| (least as f64..most as f64).contains(&number))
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
        _ => true,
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
