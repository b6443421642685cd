//! Finds the stored values for which a source's schema change may have given another result than this server's.

use aurora_datum::mysql_dates::{date_fields, date_of, datetime_fields, is_partial_date};
use aurora_datum::{Context, Datum, Result, SqlMode};

use crate::catalog::SqlTable;
use crate::catalog::mysql::{Charset, Collation};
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
