//! A table as row events see it: its map, and the images of its rows.

use std::sync::Arc;

use aurora_datum::{Error, Result, SqlState};
use aurora_engine::{INTERNAL_PREFIX, RowImages, Table};
use aurora_page::Value;
use aurora_sql::{
    Charset, FullName, KeyKind, KeySource, MySqlColumn, MySqlTable, MySqlType, StoredColumn,
};
use bytes::BufMut;
use mysql_common::collations::{Collation, CollationId};
use mysql_common::io::BufMutExt;

use super::input::Input;
use super::values;

const NAME_CHARS_MAX: usize = 64;
/// The flags of a row event.
pub(crate) const ENDS_STATEMENT: u16 = 1;
pub(crate) const WITHOUT_FOREIGN_KEYS: u16 = 2;
/// The rows that foreign keys have changed have events of their own.
pub(crate) const WITH_LOGGED_ACTIONS: u16 = 16;

/// The optional fields of a table map.
mod field {
    pub const SIGNEDNESS: u8 = 1;
    pub const DEFAULT_CHARSET: u8 = 2;
    pub const CHARSETS: u8 = 3;
    pub const NAMES: u8 = 4;
    pub const SET_LABELS: u8 = 5;
    pub const LABELS: u8 = 6;
    pub const KEY: u8 = 8;
    pub const KEY_WITH_PREFIXES: u8 = 9;
    pub const DEFAULT_LABEL_CHARSET: u8 = 10;
    pub const VISIBILITY: u8 = 12;
}

/// The error for what MySQL cannot hold. It alone has this state, and every attempt gets it at the same place.
pub(super) fn unfit(what: impl std::fmt::Display) -> Error {
    Error::new(
        SqlState::DATA_EXCEPTION,
        format!("MySQL cannot hold {what}"),
    )
}

pub(super) fn is_unfit(error: &Error) -> bool {
    error.state() == SqlState::DATA_EXCEPTION
}

pub(super) fn is_internal(table: &Table) -> bool {
    table.name.starts_with(INTERNAL_PREFIX)
}

/// The MySQL database of a table or a schema. That of a schema other than `public` has both names.
pub(super) fn database_of(name: &FullName) -> String {
    match name.schema.as_str() {
        "" | "public" => name.database.clone(),
        schema => format!("{}.{schema}", name.database),
    }
}

/// The database and the name of the table that the engine calls `stored`.
pub(super) fn names_of(stored: &str) -> Result<(String, String)> {
    let name = FullName::of_stored(stored);
    let names = (database_of(&name), name.name);
    match [&names.0, &names.1]
        .map(|name| name.chars().count() <= NAME_CHARS_MAX && name.len() < 256)
    {
        [true, true] => Ok(names),
        _ => Err(unfit(format_args!(
            "the long name of table {}.{}",
            names.0, names.1
        ))),
    }
}

/// A table as a MySQL replica gets it.
pub(super) fn declared(
    table: &Table,
    find: &dyn Fn(&str) -> Option<Arc<Table>>,
) -> Result<MySqlTable> {
    let declared = MySqlTable::of(table, find).map(|of| of.portable(table, find));
    declared.map_err(|error| unfit(format_args!("table {}: {error}", table.name)))
}

fn bitmap(bits: impl Iterator<Item = bool>, is_high_first: bool) -> Vec<u8> {
    let mut bytes = Vec::new();
    for (at, bit) in bits.enumerate() {
        bytes.resize(at / 8 + 1, 0);
        bytes[at / 8] |= u8::from(bit) << if is_high_first { 7 - at % 8 } else { at % 8 };
    }
    bytes
}

pub(crate) struct Layout {
    pub table: Arc<Table>,
    /// The columns that MySQL sees, each with its position in the table.
    pub columns: Vec<(usize, MySqlColumn)>,
    /// The positions of the columns that unique keys read.
    unique: Vec<usize>,
    /// By position, the columns whose types MySQL has only as text.
    as_text: Vec<Option<StoredColumn>>,
    /// The body of its table map.
    pub map: Vec<u8>,
}

impl Layout {
    pub fn of(table: &Arc<Table>, declared: MySqlTable) -> Result<Layout> {
        let position = |id| table.schema.columns().iter().position(|of| of.id == id);
        let unique = declared
            .keys
            .iter()
            .filter(|key| key.kind != KeyKind::Plain);
        let unique = unique
            .flat_map(|key| &key.parts)
            .flat_map(|part| match &part.source {
                KeySource::Column(id) => vec![*id],
                KeySource::Expression(text) => text.columns().collect(),
            });
        let stored = (0..table.schema.columns().len()).map(|at| StoredColumn::of(table, at).ok());
        Ok(Layout {
            as_text: stored
                .map(|of| of.filter(StoredColumn::is_shown_as_text))
                .collect(),
            table: table.clone(),
            unique: unique.filter_map(position).collect(),
            map: table_map(table, &declared)?,
            columns: (declared.columns.into_iter())
                .filter_map(|column| Some((position(column.id)?, column)))
                .collect(),
        })
    }

    /// Whether an update changes what a unique key holds.
    pub fn moves_unique(&self, row: &RowImages) -> bool {
        let both = row.before.as_ref().zip(row.after.as_ref());
        both.is_some_and(|(before, after)| self.unique.iter().any(|at| before[*at] != after[*at]))
    }

    /// The start of a row event with so many images of each row.
    pub fn rows_head(&self, images: usize) -> Vec<u8> {
        const NO_EXTRA_DATA: u16 = 2;
        let mut out = self.map[..6].to_vec();
        // The entry has the rows that foreign keys have changed, and parents may come after their children.
        out.put_u16_le(ENDS_STATEMENT | WITHOUT_FOREIGN_KEYS);
        out.put_u16_le(NO_EXTRA_DATA);
        out.put_lenenc_int(self.columns.len() as u64);
        out.put_bytes(0xff, images * self.columns.len().div_ceil(8));
        out
    }

    /// Appends the image of a row. A value that MySQL lacks becomes null, or else gets a substitute.
    /// Returns the fault of the first such value.
    pub fn put_row(&self, out: &mut Vec<u8>, row: &[Value]) -> Result<Option<Error>> {
        let is_null = |at: usize| matches!(row[at], Value::Null);
        let (nulls, mut fault) = (out.len(), None);
        out.extend(bitmap(
            self.columns.iter().map(|(at, _)| is_null(*at)),
            false,
        ));
        for (bit, (at, column)) in self.columns.iter().enumerate() {
            if is_null(*at) {
                continue;
            }
            let stored = self.table.schema.columns()[*at].data_type;
            let text = self.as_text[*at]
                .as_ref()
                .map(|of| of.text(&row[*at]))
                .transpose()
                .map_err(unfit)?;
            let value = text.as_ref().unwrap_or(&row[*at]);
            if values::put(out, column, stored, value).is_some() {
                continue;
            }
            if column.nullable {
                out[nulls + bit / 8] |= 1 << (bit % 8);
            } else {
                values::put(out, column, stored, &values::substitute(column, value))
                    .ok_or_else(|| self.unfit_value(column, row))?;
            }
            fault = fault.or_else(|| Some(self.unfit_value(column, row)));
        }
        Ok(fault)
    }

    fn unfit_value(&self, column: &MySqlColumn, row: &[Value]) -> Error {
        let key = self.table.key_of(row).map(|key| self.table.show_key(&key));
        unfit(format_args!(
            "the value of column {} ({}) in the row of table {} with key {}",
            column.name,
            column.ty,
            self.table.name,
            key.unwrap_or_default()
        ))
    }
}

/// Whether its primary key looks like one of `sql_generate_invisible_primary_key`.
fn has_generated_key(table: &MySqlTable) -> bool {
    table
        .columns
        .first()
        .zip(table.keys.first())
        .is_some_and(|(column, key)| {
            column.name.eq_ignore_ascii_case("my_row_id")
                && column.is_invisible
                && column.is_auto
                && column.ty.is_big_unsigned()
                && key.kind == KeyKind::Primary
                && key.parts.len() == 1
                && key.begins_with(&[column.id])
        })
}

fn table_map(table: &Table, declared: &MySqlTable) -> Result<Vec<u8>> {
    const HAS_EXACT_BIT_LENGTHS: u16 = 1;
    /// Without it, a replica takes such a key for one that only it has.
    const HAS_GENERATED_KEY: u16 = 4;
    let (columns, (database, name)) = (&declared.columns, names_of(&table.name)?);
    let (mut out, mut parameters) = (table.id.0.to_le_bytes()[..6].to_vec(), Vec::new());
    out.put_u16_le(
        HAS_EXACT_BIT_LENGTHS | (HAS_GENERATED_KEY * u16::from(has_generated_key(declared))),
    );
    for name in [database, name] {
        out.extend([&[name.len() as u8], name.as_bytes(), &[0]].concat());
    }
    out.put_lenenc_int(columns.len() as u64);
    out.extend(
        columns
            .iter()
            .map(|column| values::describe(column, &mut parameters)),
    );
    out.put_lenenc_str(&parameters);
    out.extend(bitmap(columns.iter().map(|column| column.nullable), false));
    for (field, bytes) in optional_fields(declared) {
        if !bytes.is_empty() {
            out.push(field);
            out.put_lenenc_str(&bytes);
        }
    }
    Ok(out)
}

/// What `binlog_row_metadata=FULL` adds to a table map.
fn optional_fields(table: &MySqlTable) -> [(u8, Vec<u8>); 8] {
    let [mut charsets, mut names, mut labels, mut set_labels, mut key] =
        [(); 5].map(|()| Vec::<u8>::new());
    let mut label_charsets = Vec::new();
    for column in &table.columns {
        names.put_lenenc_str(column.name.as_bytes());
        let collation = column.collation.id().into();
        match &column.ty {
            MySqlType::Enum(own) | MySqlType::Set(own) => {
                let labels = if matches!(column.ty, MySqlType::Set(_)) {
                    &mut set_labels
                } else {
                    &mut labels
                };
                label_charsets.push(collation);
                labels.put_lenenc_int(own.len() as u64);
                for label in own {
                    labels.put_lenenc_str(&column.collation.charset().encode(label));
                }
            }
            ty if ty.length().is_some() => charsets.put_lenenc_int(collation),
            _ => {}
        }
    }
    let primary = table.keys.iter().find(|key| key.kind == KeyKind::Primary);
    let parts = primary.map_or(&[][..], |key| &key.parts);
    let has_prefix = parts.iter().any(|part| part.prefix.is_some());
    for part in parts {
        let at = (table.columns.iter()).position(|column| Some(column.id) == part.column());
        key.put_lenenc_int(at.unwrap_or(0) as u64);
        if has_prefix {
            key.put_lenenc_int(part.prefix.unwrap_or(0).into());
        }
    }
    [
        (field::SIGNEDNESS, signs(table.columns.iter())),
        (field::CHARSETS, charsets),
        (field::NAMES, names),
        (
            field::DEFAULT_LABEL_CHARSET,
            with_exceptions(&label_charsets),
        ),
        (field::SET_LABELS, set_labels),
        (field::LABELS, labels),
        (
            if has_prefix {
                field::KEY_WITH_PREFIXES
            } else {
                field::KEY
            },
            key,
        ),
        (
            field::VISIBILITY,
            bitmap(
                table.columns.iter().map(|column| !column.is_invisible),
                true,
            ),
        ),
    ]
}

/// The first collation, then the index and the collation of each column that has another. MySQL writes this form unless
/// a plain list is shorter, and some consumers can read only this one for enums.
fn with_exceptions(collations: &[u64]) -> Vec<u8> {
    let mut out = Vec::new();
    for (index, collation) in (0..).zip(collations) {
        if index == 0 {
            out.put_lenenc_int(*collation);
        } else if *collation != collations[0] {
            out.put_lenenc_int(index);
            out.put_lenenc_int(*collation);
        }
    }
    out
}

/// A bit for each number column, which is set if it is unsigned.
fn signs<'c>(columns: impl Iterator<Item = &'c MySqlColumn>) -> Vec<u8> {
    let signs = columns.filter_map(|column| match column.ty {
        MySqlType::Year => Some(true),
        MySqlType::Bool
        | MySqlType::Int { .. }
        | MySqlType::Decimal { .. }
        | MySqlType::Float { .. }
        | MySqlType::Double { .. } => Some(column.ty.is_unsigned()),
        _ => None,
    });
    bitmap(signs, true)
}

/// Whether a column has the character set of the collation with a number. MariaDB has numbers of its own, which pass.
fn has_charset(column: &MySqlColumn, id: u64) -> bool {
    let collation = Collation::resolve(CollationId::from(id as u16));
    collation.id == CollationId::UNKNOWN_COLLATION_ID
        || Charset::named(collation.charset) == Some(column.collation.charset())
}

/// How a table differs from its source's.
pub(crate) enum Difference {
    /// A column has the character set of the collation with this number there.
    Collation(u16),
    Other,
}

/// A source's table map.
pub(crate) struct TableMap<'b> {
    pub id: u64,
    pub database: &'b str,
    pub name: &'b str,
    /// The type of each column, and the parameters of all.
    pub types: (&'b [u8], &'b [u8]),
    /// The bitmap of the nullable columns, and the optional fields.
    rest: Input<'b>,
}

impl<'b> TableMap<'b> {
    pub fn read(body: &'b [u8]) -> Result<TableMap<'b>> {
        let mut input = Input(body, "table map");
        let (id, _) = (input.number(6)?, input.number(2)?);
        let mut name = || {
            let (name, _) = (input.counted(1)?, input.number(1)?);
            input.text(name)
        };
        let (database, name) = (name()?, name()?);
        let types = (input.packed_bytes()?, input.packed_bytes()?);
        Ok(TableMap {
            id,
            database,
            name,
            types,
            rest: input,
        })
    }

    /// How columns of the right types differ from the signs, character sets and names of the map, as far as it tells them.
    pub fn difference(&self, columns: &[(usize, MySqlColumn)]) -> Result<Option<Difference>> {
        let (columns, mut rest) = (columns.iter().map(|(_, column)| column), self.rest);
        let strings = columns
            .clone()
            .filter(|of| of.ty.length().is_some() && !matches!(of.ty, MySqlType::Enum(_)));
        rest.bytes(columns.len().div_ceil(8) as u64)?;
        while let Ok(code) = rest.number(1) {
            let mut input = Input(rest.packed_bytes()?, rest.1);
            let (mut agrees, mut ids) = (true, Vec::new());
            match code as u8 {
                // Not all versions count a year as a number.
                field::SIGNEDNESS => {
                    let without_years = columns.clone().filter(|of| of.ty != MySqlType::Year);
                    agrees = input.0 == signs(columns.clone()) || input.0 == signs(without_years);
                }
                field::DEFAULT_CHARSET => {
                    ids = vec![input.packed()?; strings.clone().count()];
                    while let Ok(at) = input.packed() {
                        let malformed = || rest.malformed();
                        *ids.get_mut(at as usize).ok_or_else(malformed)? = input.packed()?;
                    }
                }
                field::CHARSETS => {
                    ids = strings
                        .clone()
                        .map(|_| input.packed())
                        .collect::<Result<_>>()?;
                }
                field::NAMES => {
                    for column in columns.clone() {
                        let name = rest.text(input.packed_bytes()?)?;
                        agrees &= name.to_lowercase() == column.name.to_lowercase();
                    }
                }
                _ => {}
            }
            if let Some((_, id)) = strings
                .clone()
                .zip(ids)
                .find(|(column, id)| !has_charset(column, *id))
            {
                return Ok(Some(Difference::Collation(id as u16)));
            } else if !agrees {
                return Ok(Some(Difference::Other));
            }
        }
        Ok(None)
    }
}
