//! The defaults of columns as MySQL shows them.

use aurora_datum::{Context, Datum};

use super::text::{hex_literal, mysql_string};
use super::types::MySqlType;
use crate::catalog::{ColumnDefault, SqlColumn};

/// The default of a column.
#[derive(Clone, PartialEq, Debug)]
pub enum MySqlDefault {
    /// Null. It also stands for an expression of PostgreSQL's that MySQL lacks.
    None,
    /// A constant.
    Value(Datum),
    /// `CURRENT_TIMESTAMP`, with the column's digits.
    Now,
    /// An expression in MySQL's dialect.
    Expression(String),
}

/// The stored default for `CURRENT_TIMESTAMP`. Like every stored default, it is in PostgreSQL's dialect.
///
/// MySQL cuts off the further digits. An assignment rounds them, so half a unit is taken away first.
pub fn now_expression(digits: u8) -> String {
    match digits {
        0 => "date_trunc('second', statement_timestamp())".to_owned(),
        6.. => "statement_timestamp()".to_owned(),
        _ => {
            let zeros = "0".repeat(digits.into());
            format!("statement_timestamp() - INTERVAL '0.{zeros}5 seconds'")
        }
    }
}

impl SqlColumn {
    /// A text that changes whenever the stored default does.
    pub fn default_text(&self) -> String {
        match &self.default {
            ColumnDefault::Expression(text) => text.clone(),
            ColumnDefault::Value(value) => value.to_text(&Context::default()).unwrap_or_default(),
            ColumnDefault::None | ColumnDefault::Auto { .. } => String::new(),
        }
    }

    /// A line with the type and the stored default. A note that starts with another is about an earlier default.
    pub fn default_key(&self) -> String {
        let value = (!matches!(self.default, ColumnDefault::None)).then(|| self.default_text());
        let value = value.map_or("NULL".to_owned(), |text| {
            aurora_sql_syntax::string_literal(&text)
        });
        format!("{} {value}\n", self.ty.oid())
    }
}

impl MySqlDefault {
    pub(super) fn of(column: &SqlColumn, ty: &MySqlType) -> MySqlDefault {
        let written = column.mysql.as_ref().and_then(|of| of.expression.as_ref());
        if let Some((text, _)) = written.filter(|(_, stored)| *stored == column.default_text()) {
            return MySqlDefault::Expression(text.clone());
        }
        let text = match &column.default {
            ColumnDefault::Value(value) if ty.is_lob() || *ty == MySqlType::Json => {
                return MySqlDefault::Expression(ty.literal(value));
            }
            ColumnDefault::Value(value) => return MySqlDefault::Value(value.clone()),
            ColumnDefault::Expression(text) => text,
            ColumnDefault::None | ColumnDefault::Auto { .. } => return MySqlDefault::None,
        };
        match (text.to_ascii_lowercase().as_str(), ty) {
            (lower, MySqlType::DateTime(digits) | MySqlType::Timestamp(digits))
                if *text == now_expression(*digits)
                    || matches!(lower, "now()" | "current_timestamp" | "localtimestamp") =>
            {
                MySqlDefault::Now
            }
            ("gen_random_uuid()", _) => MySqlDefault::Expression("uuid()".to_owned()),
            ("current_date", _) => MySqlDefault::Expression("curdate()".to_owned()),
            _ => MySqlDefault::None,
        }
    }
}

impl MySqlType {
    /// A value of a column of this type as a literal. An instant is in UTC.
    pub fn literal(&self, value: &Datum) -> String {
        match (self, value) {
            (_, Datum::Null) => "NULL".to_owned(),
            (MySqlType::Bit(_), _) => self.shown(value),
            (_, Datum::Bytes(bytes)) => match std::str::from_utf8(bytes) {
                Ok(text) if text.is_ascii() => mysql_string(text),
                _ => hex_literal(bytes),
            },
            _ => mysql_string(&self.shown(value)),
        }
    }

    /// The same as `information_schema` shows it.
    pub fn shown(&self, value: &Datum) -> String {
        let text = value.to_text(&Context::default()).unwrap_or_default();

        match (self, value) {
            (MySqlType::Bit(_), _) => format!("b'{:b}'", text.parse::<u64>().unwrap_or(0)),
            (MySqlType::Year, _) => format!("{text:0>4}"),
            (_, Datum::Bool(value)) => u8::from(*value).to_string(),
            (_, Datum::Float4(_) | Datum::Float8(_)) => text.replace("e+", "e"),
            (_, Datum::Char(_)) => text.trim_end_matches(' ').to_owned(),
            (_, Datum::Bytes(bytes)) if bytes.is_empty() => String::new(),
            (_, Datum::Bytes(bytes)) => hex_literal(bytes),
            (_, Datum::Date(_) | Datum::Time(_) | Datum::Timestamp(_) | Datum::TimestampTz(_)) => {
                let digits = self.fraction_digits().unwrap_or(0);
                value
                    .to_mysql_text(digits, &Context::default())
                    .unwrap_or(text)
            }
            _ => text,
        }
    }
}
