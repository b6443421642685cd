//! Fits rows and keys into MySQL's limits.

use aurora_engine::{Subject, Table};

use crate::catalog::mysql::column::MySqlColumn;
use crate::catalog::mysql::default::MySqlDefault;
use crate::catalog::mysql::notes;
use crate::catalog::mysql::table::{KeyKind, MySqlKey, MySqlKeyPart, MySqlTable};
use crate::catalog::mysql::types::{KEY_BYTES_MAX, LobSize, MySqlType};

/// The server's limit for a row without its `text` and `blob` values.
const ROW_BYTES_MAX: u32 = 65_535;
/// InnoDB's limit for the part of a row that stays in its page, without the header and the system columns.
const RECORD_BYTES_MAX: u32 = 8_125 - 24;
/// What InnoDB keeps in the page at most of a value that it can move out.
const LOCAL_BYTES_MAX: u32 = 41;
const KEYS_MAX: usize = 64;
const PARTS_MAX: usize = 16;

fn char_bytes(column: &MySqlColumn) -> u32 {
    column.collation.charset().char_bytes_max()
}

/// The most bytes of a value, without its length.
fn value_bytes(column: &MySqlColumn) -> u32 {
    let packed = |digits: u8| u32::from(digits / 9 * 4 + (digits % 9).div_ceil(2));
    let fraction = u32::from(column.ty.fraction_digits().unwrap_or(0).div_ceil(2));
    match &column.ty {
        MySqlType::Bool | MySqlType::Year => 1,
        MySqlType::Int { size, .. } => size.bytes(),
        MySqlType::Decimal {
            precision, scale, ..
        } => packed(precision - scale) + packed(*scale),
        MySqlType::Bit(bits) => bits.div_ceil(8).into(),
        MySqlType::Enum(_) | MySqlType::Set(_) => column.ty.label_bytes() as u32,
        MySqlType::Date | MySqlType::Time(_) => 3 + fraction,
        MySqlType::Float { .. } | MySqlType::Timestamp(_) => 4 + fraction,
        MySqlType::DateTime(_) => 5 + fraction,
        MySqlType::Double { .. } => 8,
        ty => ty
            .length()
            .unwrap_or(u32::MAX)
            .saturating_mul(char_bytes(column)),
    }
}

fn part_bytes(column: &MySqlColumn, part: &MySqlKeyPart) -> u32 {
    part.prefix
        .map_or(value_bytes(column), |chars| chars * char_bytes(column))
}

impl MySqlTable {
    /// The `key_len` that EXPLAIN shows for a search of a key's first parts.
    pub fn searched_bytes(&self, key: &MySqlKey, parts: usize) -> u64 {
        let bytes_of = |part: &MySqlKeyPart| {
            let value = part.column().and_then(|id| self.column(id)).map(|of| {
                let has_length = of.ty.is_lob()
                    || matches!(of.ty, MySqlType::Varchar(_) | MySqlType::Varbinary(_));
                u64::from(part_bytes(of, part)) + 2 * u64::from(has_length)
            });
            value.unwrap_or(0) + u64::from(self.is_nullable(part))
        };
        match key.is_fulltext {
            true => 0,
            false => key.parts.iter().take(parts).map(bytes_of).sum(),
        }
    }
}

fn row_bytes(column: &MySqlColumn) -> u32 {
    match (&column.ty, value_bytes(column)) {
        (MySqlType::Text(size) | MySqlType::Blob(size), _) => 9 + *size as u32,
        (MySqlType::Json, _) => 12,
        (MySqlType::Varchar(_) | MySqlType::Varbinary(_), bytes) => {
            bytes + 1 + u32::from(bytes > 255)
        }
        (_, bytes) => bytes,
    }
}

/// MySQL accepts a table with many short strings, but not its longer rows. Only a table of MySQL's own may be like that.
fn record_bytes(column: &MySqlColumn, is_own: bool) -> u32 {
    match (&column.ty, value_bytes(column)) {
        (MySqlType::Char(_) | MySqlType::Binary(_), bytes) if char_bytes(column) == 1 => bytes,
        (MySqlType::Char(chars) | MySqlType::Varchar(chars), ..=255) if !is_own => chars + 1,
        (_, bytes) => bytes.min(LOCAL_BYTES_MAX),
    }
}

/// The column as a kind of `text` or `blob`, if it is another string.
fn as_lob(column: &MySqlColumn) -> Option<MySqlColumn> {
    let size = LobSize::holding(value_bytes(column).into()).max(LobSize::Plain);
    let ty = match column.ty {
        MySqlType::Char(_) | MySqlType::Varchar(_) => MySqlType::Text(size),
        MySqlType::Binary(_) | MySqlType::Varbinary(_) => MySqlType::Blob(size),
        _ => return None,
    };
    let default = match &column.default {
        MySqlDefault::Value(value) => MySqlDefault::Expression(ty.literal(value)),
        other => other.clone(),
    };
    Some(MySqlColumn {
        ty,
        default,
        ..column.clone()
    })
}

/// Makes the longest strings `text` or `blob` until a row fits. Those in keys come last.
pub(super) fn fit_row(declared: &mut MySqlTable, table: &Table) {
    let is_own = table
        .definition
        .annotation(Subject::Table, notes::TABLE)
        .is_some();
    shrink(declared, ROW_BYTES_MAX, &row_bytes);
    shrink(declared, RECORD_BYTES_MAX, &|column| {
        record_bytes(column, is_own)
    });
}

fn shrink(table: &mut MySqlTable, bytes_max: u32, bytes_of: &dyn Fn(&MySqlColumn) -> u32) {
    let nulls = table
        .columns
        .iter()
        .filter(|of| of.nullable)
        .count()
        .div_ceil(8);
    let mut bytes = nulls as u32 + table.columns.iter().map(bytes_of).sum::<u32>();
    let mut parts = Vec::from_iter(
        table
            .keys
            .iter_mut()
            .filter(|key| !key.is_fulltext)
            .flat_map(|key| &mut key.parts),
    );
    let mut columns = Vec::from_iter(&mut table.columns);
    columns.sort_by_cached_key(|of| {
        (
            parts.iter().all(|part| part.column() != Some(of.id)),
            bytes_of(of),
        )
    });
    while bytes > bytes_max
        && let Some(column) = columns.pop()
    {
        if let Some(lob) = as_lob(column).filter(|lob| bytes_of(lob) < bytes_of(column)) {
            for part in parts
                .iter_mut()
                .filter(|part| part.column() == Some(lob.id))
            {
                part.prefix = part.prefix.or(column.ty.length());
            }
            bytes -= bytes_of(column) - bytes_of(&lob);
            *column = lob;
        }
    }
}

/// Shortens the keys that are too long. Different rows may then have the same key, so it is no longer unique.
pub(super) fn fit_keys(table: &mut MySqlTable) {
    let mut keys = std::mem::take(&mut table.keys);
    keys.truncate(KEYS_MAX);
    let column_of = |part: &MySqlKeyPart| table.column(part.column()?);
    let bytes_of = |part: &MySqlKeyPart| column_of(part).map_or(0, |of| part_bytes(of, part));
    for key in &mut keys {
        let mut seen = rustc_hash::FxHashSet::default();
        key.parts
            .retain(|part| part.column().is_none_or(|id| seen.insert(id)));
        if key.parts.len() > PARTS_MAX
            || key.parts.iter().map(bytes_of).fold(0, u32::saturating_add) > KEY_BYTES_MAX
        {
            if key.is_fulltext {
                continue;
            }
            key.parts.truncate(PARTS_MAX);
            let share = KEY_BYTES_MAX / key.parts.len() as u32;
            for part in key.parts.iter_mut().filter(|part| bytes_of(part) > share) {
                part.prefix = column_of(part).map(|of| share / char_bytes(of));
            }
            key.kind = KeyKind::Plain;
        }
    }
    table.keys = keys;
}
