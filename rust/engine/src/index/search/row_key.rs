//! Primary keys in the forms that a search compares.

use aurora_page::{DataType, KeyBuf, LeafRef, ValueRef, encode_part};

use crate::error::Attempt;
use crate::schema::table::Table;
use crate::storage::row::RowView;

/// Whether the primary key is one ascending integer of 4 or 8 bytes.
pub(crate) fn has_integer_key(table: &Table) -> bool {
    let [part] = table.schema.key() else {
        return false;
    };
    let column = table.schema.key_column(*part);
    !part.descending
        && !column.nullable
        && matches!(column.data_type, DataType::Int32 | DataType::Int64)
}

/// The value of such a key, which is big-endian with its sign bit flipped.
#[inline]
pub(crate) fn decode_integer_key(key: &[u8]) -> i64 {
    let biased = key
        .iter()
        .fold(0_i64, |number, byte| number << 8 | i64::from(*byte));
    biased.wrapping_sub(1_i64 << (8 * key.len() - 1))
}

/// Locates the primary key of `table` in the entries of some tree.
#[derive(Clone, Copy)]
pub(super) struct KeyColumns<'a> {
    pub table: &'a Table,
    /// The tree's column for each part of the key.
    pub positions: &'a [usize],
}

/// A primary key, with the order of the table.
pub(super) trait RowKey: Ord + Clone {
    /// No key is smaller.
    fn least() -> Self;

    /// The smallest key above this one, which no row needs to have.
    fn successor(&self) -> Option<Self>;

    /// Returns a function that gives the key of the entry at a rank.
    fn reader<'a>(leaf: LeafRef<'a>, columns: KeyColumns<'a>) -> impl Fn(usize) -> Self + 'a;

    fn of_entry(entry: &RowView, columns: KeyColumns<'_>) -> Attempt<Self>;

    fn encoded(self, table: &Table) -> KeyBuf;

    fn decoded(key: &KeyBuf) -> Self;
}

fn encode<'v>(table: &Table, values: impl IntoIterator<Item = ValueRef<'v>>) -> KeyBuf {
    let mut key = KeyBuf::new();
    for (part, value) in table.schema.key().iter().zip(values) {
        let column = table.schema.key_column(*part);
        encode_part(
            &mut key,
            column.data_type,
            value,
            column.nullable,
            part.descending,
        );
    }
    key
}

impl RowKey for i64 {
    fn least() -> i64 {
        i64::MIN
    }

    fn successor(&self) -> Option<i64> {
        self.checked_add(1)
    }

    #[inline]
    fn reader<'a>(leaf: LeafRef<'a>, columns: KeyColumns<'a>) -> impl Fn(usize) -> i64 + 'a {
        let values = leaf.fixed_column(columns.positions[0]);
        let is_wide = leaf.column_type(columns.positions[0]) == DataType::Int64;
        let (wide, narrow) = (values.as_chunks::<8>().0, values.as_chunks::<4>().0);
        move |rank| match (usize::from(leaf.slot(rank)), is_wide) {
            (slot, true) => i64::from_le_bytes(wide[slot]),
            (slot, false) => i32::from_le_bytes(narrow[slot]).into(),
        }
    }

    fn of_entry(entry: &RowView, columns: KeyColumns<'_>) -> Attempt<i64> {
        match entry.value(columns.positions[0])? {
            ValueRef::Int(number) => Ok(number),
            other => {
                let expected = "an integer key in each index entry".to_owned();
                Err(columns
                    .table
                    .corrupt_definition(expected, format!("{other:?}"))
                    .into())
            }
        }
    }

    fn decoded(key: &KeyBuf) -> i64 {
        decode_integer_key(key)
    }

    fn encoded(self, table: &Table) -> KeyBuf {
        // The successor of a key may exceed the column's type.
        let number = match table.schema.key_column(table.schema.key()[0]).data_type {
            DataType::Int32 => self.clamp(i32::MIN.into(), i32::MAX.into()),
            _ => self,
        };
        encode(table, [ValueRef::Int(number)])
    }
}

impl RowKey for KeyBuf {
    fn least() -> KeyBuf {
        KeyBuf::new()
    }

    fn successor(&self) -> Option<KeyBuf> {
        // No key is a prefix of another.
        aurora_page::prefix_end(self)
    }

    fn reader<'a>(leaf: LeafRef<'a>, columns: KeyColumns<'a>) -> impl Fn(usize) -> KeyBuf + 'a {
        move |rank| {
            encode(
                columns.table,
                columns.positions.iter().map(|at| leaf.value_at(rank, *at)),
            )
        }
    }

    fn of_entry(entry: &RowView, columns: KeyColumns<'_>) -> Attempt<KeyBuf> {
        let values = columns.positions.iter().map(|at| entry.value(*at));
        Ok(encode(columns.table, values.collect::<Attempt<Vec<_>>>()?))
    }

    fn decoded(key: &KeyBuf) -> KeyBuf {
        key.clone()
    }

    fn encoded(self, _: &Table) -> KeyBuf {
        self
    }
}
