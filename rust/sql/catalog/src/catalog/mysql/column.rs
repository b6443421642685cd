//! Columns as MySQL sees them.

use std::sync::Arc;

use aurora_datum::{Modifier, Result, Type};
use aurora_engine::{Index, IndexSource, Table};
use aurora_page::DataType;

use super::collation::Collation;
use super::default::MySqlDefault;
use super::digits::Digits;
use super::notes::{self, Declared, Generated};
use super::types::{IntSize, KEY_BYTES_MAX, MySqlType};
use crate::catalog::{ColumnDefault, SqlColumn, column_subject, has_key, note, type_declaration};

/// Precedes the name of an enum in [`SqlColumn::carried_type`]. Its labels are those of the column's MySQL type.
pub const CARRIED_ENUM: &str = "enum ";

/// A column of any table, as MySQL would declare it.
#[derive(Clone, PartialEq, Debug)]
pub struct MySqlColumn {
    /// Its id in the engine.
    pub id: u16,
    /// Its name.
    pub name: String,
    /// Its type.
    pub ty: MySqlType,
    /// The digits that its type declares.
    pub digits: Digits,
    /// [`Collation::BINARY`] unless it is text.
    pub collation: Collation,
    /// Whether it has named its collation, and has not just taken its table's.
    pub has_own_collation: bool,
    /// Whether it takes null.
    pub nullable: bool,
    /// Its default.
    pub default: MySqlDefault,
    /// `AUTO_INCREMENT`
    pub is_auto: bool,
    /// `ON UPDATE CURRENT_TIMESTAMP`
    pub sets_on_update: bool,
    /// Whether it is the row id of a table without a key. MySQL does not see such a column.
    pub hidden: bool,
    /// Whether `*` leaves it out.
    pub is_invisible: bool,
    /// Set if MySQL has declared it as a generated column.
    pub generated: Option<Generated>,
    /// The expression of that, with the names of its columns.
    pub generation_text: String,
    /// Empty if it has none.
    pub comment: String,
    /// Set in a dump if `ty` is only the nearest type: see [`SqlColumn::carried_type`].
    pub sql_type: Option<String>,
}

impl MySqlColumn {
    /// The column at a position of a table.
    pub fn of(table: &Table, position: usize) -> Result<MySqlColumn> {
        let column = SqlColumn::of(table, position)?;
        let mut ty = column.mysql_type();
        if let Some(bytes) = key_share(table, position).filter(|_| column.mysql.is_none()) {
            ty = match ty {
                MySqlType::Text(_) => MySqlType::Varchar(bytes / 4),
                MySqlType::Varchar(length) => MySqlType::Varchar(length.min(KEY_BYTES_MAX / 4)),
                MySqlType::Blob(_) => MySqlType::Varbinary(bytes),
                other => other,
            };
        }
        let subject = column_subject(table, position);
        let comment = table.definition.annotation(subject, note::COMMENT);
        let name_of = |id| {
            table
                .schema
                .columns()
                .iter()
                .find(|of| of.id == id)
                .map_or("", |of| &of.name)
        };
        Ok(MySqlColumn {
            generation_text: column
                .mysql_generated()
                .map(|of| of.text.with_names(name_of))
                .unwrap_or_default(),
            id: table.schema.columns()[position].id,
            comment: comment.unwrap_or_default().to_owned(),
            ..MySqlColumn::with_type(&column, ty)
        })
    }

    /// A column that belongs to no table.
    pub fn with_type(column: &SqlColumn, ty: MySqlType) -> MySqlColumn {
        MySqlColumn {
            id: 0,
            name: column.name.clone(),
            digits: column.digits(),
            collation: column.collation().current(),
            has_own_collation: column.mysql.as_ref().is_some_and(|of| of.has_own_collation),
            nullable: column.nullable,
            default: MySqlDefault::of(column, &ty),
            is_auto: matches!(column.default, ColumnDefault::Auto { .. }),
            sets_on_update: column.sets_on_update(),
            hidden: column.hidden,
            is_invisible: column.is_invisible(),
            generated: column.mysql_generated().cloned(),
            generation_text: String::new(),
            comment: String::new(),
            sql_type: None,
            ty,
        }
    }
}

/// The positions of the columns among an index's parts.
pub(super) fn plain_columns(index: &Index) -> Vec<u16> {
    let columns = index.parts().filter_map(|(source, _)| match source {
        IndexSource::Column(position) => Some(*position),
        IndexSource::Expr(_) => None,
    });
    columns.collect()
}

/// The bytes that each long column gets of a key with these columns.
pub(super) fn share_of(table: &Table, positions: &[u16]) -> u32 {
    let (mut left, mut long) = (KEY_BYTES_MAX, 0);
    for position in positions {
        let ty = SqlColumn::of(table, usize::from(*position)).map(|of| of.mysql_type());
        match ty {
            Ok(ty) if ty.is_lob() => long += 1,
            Ok(ty) => left = left.saturating_sub(4 * ty.length().unwrap_or(8)),
            Err(_) => {}
        }
    }
    (left / long.max(1)).max(4)
}

/// The least such share among the keys that need the whole column: the primary key, unique keys and foreign keys.
fn key_share(table: &Table, position: usize) -> Option<u32> {
    let key = table.referred_columns(None).filter(|_| has_key(table));
    let unique = table.indexes.iter().filter(|index| index.def.unique);
    let unique = unique.map(|index| plain_columns(index));
    let foreign = table.references.iter().map(|key| key.columns.clone());
    let keys = key.into_iter().chain(unique).chain(foreign);
    keys.filter(|key| key.contains(&(position as u16)))
        .map(|key| share_of(table, &key))
        .min()
}

impl SqlColumn {
    /// Its type in MySQL.
    pub fn mysql_type(&self) -> MySqlType {
        match (&self.mysql, self.stored) {
            (Some(declared), _) => declared.ty.clone(),
            (None, DataType::Int8) => MySqlType::Int {
                size: IntSize::Tiny,
                unsigned: false,
            },
            (None, _) => MySqlType::of(self.ty, self.modifier),
        }
    }

    /// The name of its SQL type, if another interface has declared it, and a column that is declared as `shown` would
    /// have another type. A dump has it in a comment, so that a restore into a cluster creates the same column.
    pub fn carried_type(&self, shown: &MySqlType) -> Option<String> {
        if let (Type::Enum(of), MySqlType::Enum(_)) = (self.ty, shown) {
            return Some(format!("{CARRIED_ENUM}{}", of.name));
        }
        let is_same = match shown.sql_type() {
            (ty, Modifier::Precision(6)) if self.modifier == Modifier::None => ty == self.ty,
            other => other == (self.ty, self.modifier),
        };
        let is_carried = self.mysql.is_none()
            && matches!(
                self.ty,
                Type::Bool
                    | Type::Oid
                    | Type::Numeric
                    | Type::Text
                    | Type::Varchar
                    | Type::Char
                    | Type::Bytea
                    | Type::TimestampTz
                    | Type::Uuid
                    | Type::Json
            );
        (is_carried && !is_same).then(|| type_declaration(self.ty, self.modifier))
    }

    /// How MySQL's dialect compares its values.
    pub fn collation(&self) -> Collation {
        match (&self.mysql, self.stored) {
            (Some(declared), _) => declared.collation,
            (None, _) if self.mysql_type().is_text() => Collation::CODE_POINTS,
            (None, _) => Collation::BINARY,
        }
    }

    /// The digits that its type in MySQL declares.
    pub fn digits(&self) -> Digits {
        self.mysql.as_ref().map(|of| of.digits).unwrap_or_default()
    }

    /// Whether `*` leaves it out in MySQL's dialect.
    pub fn is_invisible(&self) -> bool {
        self.mysql.as_ref().is_some_and(|of| of.is_invisible)
    }

    /// Set if MySQL has declared it as a generated column.
    pub fn mysql_generated(&self) -> Option<&Generated> {
        self.mysql.as_ref()?.generated.as_ref()
    }

    /// Whether it has ON UPDATE CURRENT_TIMESTAMP.
    pub fn sets_on_update(&self) -> bool {
        self.mysql.as_ref().is_some_and(|of| of.sets_on_update)
    }

    /// What MySQL has declared about this column of a table, as far as it still holds.
    pub(in crate::catalog) fn declared_in(&self, table: &Table, id: u16) -> Option<Arc<Declared>> {
        if table.definition.annotations.is_empty() {
            return None;
        }
        let subject = aurora_engine::Subject::Column(id);
        let mut declared: Declared = notes::read(table, subject, notes::COLUMN)?;
        if declared.ty.is_extensible() {
            declared.table.clone_from(&table.name);
        }
        declared.generated.take_if(|_| self.generation.is_none());
        let (ty, own) = (&declared.ty, (self.ty, self.modifier));
        let fits = (ty.sql_type() == own
            || ty.is_big_unsigned() && own == (Type::Int8, Modifier::None))
            && ty.is_byte() == (self.stored == DataType::Int8)
            && (!declared.is_limited || notes::limit_of(table, id).is_some());
        if fits {
            return Some(Arc::new(declared));
        }
        // Its indexes keep their collation under another type of text, and partial dates outlast a change of precision.
        (ty.is_text() && self.ty.is_string()
            || declared.is_extended && matches!(self.ty, Type::Date | Type::Time | Type::Timestamp))
        .then(|| {
            Arc::new(Declared {
                ty: MySqlType::of(self.ty, self.modifier),
                is_limited: false,
                ..declared.clone()
            })
        })
    }
}
