//! Columns that hold values which only MySQL has.
//!
//! Such a value is a partial date, a `TIME` outside a day, a zero `TIMESTAMP`, or the empty text that stands for an invalid
//! label of an `ENUM`. Plans, check constraints and older releases all assume that a column has none. So the first one fails
//! with [`SqlState::COLUMN_NOT_EXTENDED`]. The session then marks the column as *extended*, and repeats the statement.

use aurora_datum::mysql_dates::{ZERO_DATETIME, is_partial_date, is_partial_datetime};
use aurora_datum::{Datum, Error, Field, SqlState, Type};
use aurora_page::TIME_US_END;

use super::types::MySqlType;
use crate::catalog::SqlColumn;

impl MySqlType {
    /// Whether it has values that only an extended column holds.
    pub fn is_extensible(&self) -> bool {
        matches!(self, MySqlType::Date | MySqlType::Enum(_)) || self.fraction_digits().is_some()
    }
}

impl SqlColumn {
    #[inline]
    pub fn is_extended(&self) -> bool {
        self.mysql.as_ref().is_some_and(|of| of.is_extended)
    }

    /// Whether it may hold partial dates, which are not stored in their order.
    #[inline]
    pub fn has_partial_dates(&self) -> bool {
        self.is_extended() && matches!(self.ty, Type::Date | Type::Timestamp)
    }

    /// Whether it cannot hold a value of its type unless it is extended first.
    #[inline]
    pub fn needs_extension(&self, value: &Datum) -> bool {
        let is_special = match (value, self.mysql.as_ref().map(|of| &of.ty)) {
            (Datum::Date(days), _) => is_partial_date(*days),
            (Datum::Timestamp(us), _) => is_partial_datetime(*us),
            (Datum::Time(us), _) => !(0..TIME_US_END).contains(us),
            (Datum::TimestampTz(us), Some(_)) => *us == ZERO_DATETIME,
            (Datum::Text(text), Some(MySqlType::Enum(labels))) => {
                text.is_empty() && !labels.iter().any(String::is_empty)
            }
            _ => false,
        };
        is_special && !self.is_extended()
    }

    /// The error for such a value. Only a column that MySQL's dialect has declared can be extended.
    pub(in crate::catalog) fn not_extended(&self, cause: Error) -> Error {
        match &self.mysql {
            Some(declared) => Error::new(SqlState::COLUMN_NOT_EXTENDED, cause.message())
                .with(Field::Table, declared.table.clone())
                .with(Field::Column, self.name.clone())
                .mysql(1264),
            None => cause,
        }
    }

    /// The labels of an `ENUM` in their order, after the empty text if the column may hold that for an invalid one.
    pub fn with_invalid_label(&self, labels: &[String]) -> Vec<String> {
        let has_it = self.is_extended() && !labels.iter().any(String::is_empty);
        has_it
            .then(String::new)
            .into_iter()
            .chain(labels.iter().cloned())
            .collect()
    }
}

/// The table's name in the engine and the column, if an error asks for a column to be extended.
pub fn column_to_extend(error: &Error) -> Option<(&str, &str)> {
    let names = error.field(Field::Table).zip(error.field(Field::Column));
    names.filter(|_| error.state() == SqlState::COLUMN_NOT_EXTENDED)
}
