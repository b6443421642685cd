//! The digits that a column of numbers declares: `FLOAT(7,2)` and `INT(5) ZEROFILL`.

use aurora_datum::Datum;
use serde::{Deserialize, Serialize};

use super::column::MySqlColumn;
use super::text::mysql_string;
use super::types::MySqlType;

/// The default is that of a column which declares neither.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Digits {
    /// All digits of a float, and those after its point.
    pub fixed: Option<(u8, u8)>,
    /// The width to which ZEROFILL pads a value's text, or 0.
    pub zero_fill: u8,
}

impl Digits {
    /// Whether the column declares neither.
    pub fn is_plain(&self) -> bool {
        *self == Digits::default()
    }
}

impl MySqlColumn {
    /// Its type as SHOW CREATE TABLE has it.
    pub fn type_text(&self) -> String {
        let (ty, Digits { fixed, zero_fill }) = (&self.ty, self.digits);
        let sign = if ty.is_unsigned() { " unsigned" } else { "" };
        let text = match (ty, fixed) {
            (_, Some((precision, scale))) => format!("{}({precision},{scale}){sign}", ty.name()),
            (MySqlType::Int { .. }, _) if zero_fill > 0 => {
                format!("{}({zero_fill}){sign}", ty.name())
            }
            _ => ty.to_string(),
        };
        text + if zero_fill > 0 { " zerofill" } else { "" }
    }

    /// One of its values as `information_schema` shows it.
    pub fn shown(&self, value: &Datum) -> String {
        let text = match self.digits.fixed {
            Some((_, scale)) => value.to_fixed_text(scale),
            None => self.ty.shown(value),
        };
        format!("{text:0>0$}", usize::from(self.digits.zero_fill))
    }

    /// One of its values as a literal.
    pub fn literal(&self, value: &Datum) -> String {
        match self.digits.is_plain() || value.is_null() {
            true => self.ty.literal(value),
            false => mysql_string(&self.shown(value)),
        }
    }
}
