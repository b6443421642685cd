//! What the definition of a result column tells a MySQL client about a table's column.

use super::column::MySqlColumn;
use super::default::MySqlDefault;
use super::table::{KeyKind, MySqlKey, MySqlKeyPart, MySqlTable};
use super::types::MySqlType;
use crate::catalog::SqlTable;

/// The protocol's column flags that depend on a declaration.
mod flag {
    pub const PRIMARY_KEY: u16 = 1 << 1;
    pub const UNIQUE_KEY: u16 = 1 << 2;
    pub const MULTIPLE_KEY: u16 = 1 << 3;
    pub const BINARY: u16 = 1 << 7;
    pub const ENUM: u16 = 1 << 8;
    pub const AUTO_INCREMENT: u16 = 1 << 9;
    pub const TIMESTAMP: u16 = 1 << 10;
    pub const SET: u16 = 1 << 11;
    pub const NO_DEFAULT: u16 = 1 << 12;
    pub const ON_UPDATE_NOW: u16 = 1 << 13;
    pub const PART_OF_KEY: u16 = 1 << 14;
}

/// The parts of a column definition that the type of a value does not determine.
#[derive(Clone, Copy, Debug)]
pub struct DeclaredField {
    /// The flags for keys, defaults and the like. Connector/J needs those of the primary key to update a result.
    pub flags: u16,
    /// The declared length, in characters if it is text.
    pub length: Option<u32>,
    /// Whether `LOAD DATA` gives it null if a line lacks its field.
    pub is_null_if_missing: bool,
    /// Set if another interface has declared it, so that it may have values which its MySQL type cannot hold.
    pub nearest: Option<NearestType>,
}

/// What the nearest MySQL type of a column holds, beside its length.
#[derive(Clone, Copy, Debug)]
pub struct NearestType {
    /// The precision and the scale of a `decimal`.
    pub digits: Option<(u8, u8)>,
}

impl SqlTable {
    /// The description of the column with a name.
    pub fn mysql_field(&self, name: &str) -> Option<DeclaredField> {
        let fields = self.mysql_fields.get_or_init(|| {
            let Ok(table) = MySqlTable::of(self.table(), &|_| None) else {
                return Default::default();
            };
            let field = |column: &MySqlColumn| {
                let (flags, length) = (table.flags_of(column), length_of(column));
                let has_value =
                    matches!(&column.default, MySqlDefault::Value(value) if !value.is_null());
                let is_null_if_missing = column.is_auto || column.nullable && !has_value;
                let mut all = self.columns.iter();
                let is_adopted = all.any(|of| of.name == column.name && of.mysql.is_none());
                let digits = match column.ty {
                    MySqlType::Decimal {
                        precision, scale, ..
                    } => Some((precision, scale)),
                    _ => None,
                };
                (
                    column.name.clone(),
                    DeclaredField {
                        flags,
                        length,
                        is_null_if_missing,
                        nearest: is_adopted.then_some(NearestType { digits }),
                    },
                )
            };
            table.columns.iter().map(field).collect()
        });
        fields.get(name).copied()
    }
}

fn length_of(column: &MySqlColumn) -> Option<u32> {
    let chars = |label: &String| label.chars().count() as u32;
    match &column.ty {
        MySqlType::Float { .. } | MySqlType::Double { .. } if column.digits.zero_fill == 0 => {
            column.digits.fixed.map(|(all, _)| all.into())
        }
        MySqlType::Bool => Some(1),
        MySqlType::Bit(bits) => Some((*bits).into()),
        MySqlType::Enum(labels) => labels.iter().map(chars).max(),
        MySqlType::Set(labels) => Some(chars(&labels.join(","))),
        ty => ty.length(),
    }
}

impl MySqlTable {
    /// Without a primary key, MySQL takes the first unique key that has no null and no prefix for one.
    pub fn identifying_key(&self) -> Option<&MySqlKey> {
        let is_whole = |part: &MySqlKeyPart| {
            !self.is_nullable(part) && part.prefix.is_none() && part.column().is_some()
        };
        self.keys.first().filter(|key| {
            key.kind == KeyKind::Primary
                || key.kind == KeyKind::Unique && key.parts.iter().all(is_whole)
        })
    }

    fn flags_of(&self, column: &MySqlColumn) -> u16 {
        let (ty, primary) = (&column.ty, self.identifying_key());
        let is_own = |part: &MySqlKeyPart| part.column() == Some(column.id);
        let has_column = |key: &MySqlKey| key.parts.iter().any(is_own);
        let leads_key = |is_unique: bool| {
            self.keys.iter().skip(primary.is_some().into()).any(|key| {
                key.parts.first().is_some_and(is_own)
                    && (key.kind == KeyKind::Unique && key.parts.len() == 1) == is_unique
            })
        };
        let is_binary = match ty {
            _ if ty.is_text() => column.collation.name().ends_with("_bin"),
            MySqlType::Date | MySqlType::Json => true,
            _ => ty.length().is_some() || ty.fraction_digits().is_some(),
        };
        let is_timestamp = matches!(ty, MySqlType::Timestamp(_));
        let takes_time = column.sets_on_update || column.default == MySqlDefault::Now;
        let has_default = column.nullable
            || column.is_auto
            || column.generated.is_some()
            || column.default != MySqlDefault::None;
        let flags = [
            (flag::PRIMARY_KEY, primary.is_some_and(has_column)),
            (flag::UNIQUE_KEY, leads_key(true)),
            (flag::MULTIPLE_KEY, leads_key(false)),
            (flag::BINARY, is_binary),
            (flag::ENUM, matches!(ty, MySqlType::Enum(_))),
            (flag::AUTO_INCREMENT, column.is_auto),
            (flag::TIMESTAMP, is_timestamp && takes_time),
            (flag::SET, matches!(ty, MySqlType::Set(_))),
            (flag::NO_DEFAULT, !has_default),
            (flag::ON_UPDATE_NOW, is_timestamp && column.sets_on_update),
            (flag::PART_OF_KEY, self.keys.iter().any(has_column)),
        ];
        flags
            .iter()
            .map(|(flag, is_set)| flag * u16::from(*is_set))
            .sum()
    }
}
