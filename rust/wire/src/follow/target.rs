//! A table of this cluster, and the images that a source logs of its rows.
//!
//! With `binlog_row_image=MINIMAL`, a before image has only a key, and an after image has only the assigned columns.

use std::hash::Hasher;
use std::sync::Arc;

use aurora_datum::{Context, Datum, Error, Result, Type};
use aurora_engine::Table;
use aurora_page::{KeyBuf, Value};
use aurora_sql::{Collation, LobSize, MySqlTable, MySqlType, OrSql, StoredColumn};
use mysql_common::constants::ColumnType;
use rustc_hash::{FxHashMap, FxHasher};

use super::references::{Tables, diverged};
use crate::binlog::event::kind;
use crate::binlog::input::Input;
use crate::binlog::layout::{Layout, TableMap};
use crate::binlog::{json, values};

/// What an image has for a column.
#[derive(Clone)]
pub(super) enum Cell<'b> {
    Absent,
    Value(Value),
    JsonChanges(&'b [u8]),
}

/// A cell for each position in the table.
pub(super) type Image<'b> = Vec<Cell<'b>>;

impl Cell<'_> {
    fn value(&self) -> Option<&Value> {
        match self {
            Cell::Value(value) => Some(value),
            _ => None,
        }
    }
}

fn hash_of(values: &mut dyn Iterator<Item = &Value>) -> u64 {
    let mut hasher = FxHasher::default();
    for value in values {
        match value {
            Value::Int(number) | Value::Timestamp(number) => hasher.write_i64(*number),
            Value::Text(text) => hasher.write(text.as_bytes()),
            Value::Bytes(bytes) => hasher.write(bytes),
            Value::Float64(number) => hasher.write_u64(number.to_bits()),
            // The comparison tells the rarer types apart.
            _ => {}
        }
    }
    hasher.finish()
}

fn has_bit(bitmap: &[u8], at: usize) -> bool {
    bitmap
        .get(at / 8)
        .is_some_and(|byte| byte >> (at % 8) & 1 == 1)
}

fn bitmap<'b>(input: &mut Input<'b>, bits: usize) -> Result<&'b [u8]> {
    input.bytes(bits.div_ceil(8) as u64)
}

pub(super) struct Target {
    pub layout: Layout,
    /// One for each column of the layout.
    stored: Vec<StoredColumn>,
    /// What a table map must say about its columns.
    pub types: (Vec<u8>, Vec<u8>),
    /// The positions of the JSON columns that the source has as text.
    json_texts: Vec<usize>,
    /// The position of its hidden row id, if it has one.
    pub row_id: Option<usize>,
    /// The positions of the key by which the source identifies a row. It is empty if there is none.
    key: Vec<u16>,
    /// See [`Tables::reaches_inexact_key`].
    pub reaches_inexact_key: bool,
}

impl Target {
    pub fn of(table: &Arc<Table>, source: &TableMap<'_>, tables: Tables<'_>) -> Result<Target> {
        let declared = MySqlTable::of(table, &|_| None)?;
        let parts = declared
            .identifying_key()
            .into_iter()
            .flat_map(|key| &key.parts);
        let position = |id| table.schema.columns().iter().position(|of| of.id == id);
        let key = parts
            .filter_map(|part| Some(position(part.column()?)? as u16))
            .collect();
        let mut layout = Layout::of(table, declared)?;
        // MariaDB's `json` is another name for `longtext`.
        let mut json_texts = Vec::new();
        for ((at, column), ty) in layout.columns.iter_mut().zip(source.types.0) {
            if column.ty == MySqlType::Json && *ty == ColumnType::MYSQL_TYPE_BLOB as u8 {
                (column.ty, column.collation) =
                    (MySqlType::Text(LobSize::Long), Collation::DEFAULT);
                json_texts.push(*at);
            }
        }
        let mut parameters = Vec::new();
        let types = layout
            .columns
            .iter()
            .map(|(_, column)| values::describe(column, &mut parameters));
        let types = types.collect();
        let stored = layout
            .columns
            .iter()
            .map(|(at, _)| StoredColumn::of(table, *at));
        let is_hidden = |at: &usize| layout.columns.iter().all(|(shown, _)| shown != at);
        Ok(Target {
            types: (types, parameters),
            json_texts,
            stored: stored.collect::<Result<_>>()?,
            row_id: (0..table.schema.columns().len()).find(is_hidden),
            key,
            reaches_inexact_key: tables.reaches_inexact_key(table)?,
            layout,
        })
    }

    fn columns(&self) -> impl Iterator<Item = (usize, &StoredColumn)> {
        self.layout
            .columns
            .iter()
            .map(|(at, _)| *at)
            .zip(&self.stored)
    }

    /// The rows before and after an event.
    pub fn read_images<'b>(&self, kind: u8, mut input: Input<'b>) -> Result<[Vec<Image<'b>>; 2]> {
        /// The only option of an after image in a partial update.
        const PARTIAL_JSON: u64 = 1;
        let has_before = !matches!(kind, kind::WRITE_ROWS | kind::WRITE_ROWS_V1);
        let has_after = !matches!(kind, kind::DELETE_ROWS | kind::DELETE_ROWS_V1);
        let count = self.stored.len();
        if input.packed()? != count as u64 || count == 0 {
            return Err(input.malformed());
        }
        let in_before = has_before.then(|| bitmap(&mut input, count)).transpose()?;
        let in_after = has_after.then(|| bitmap(&mut input, count)).transpose()?;
        let (mut before, mut after) = (Vec::new(), Vec::new());
        // An image without columns has no bytes, so its event has one row.
        loop {
            let unread = input.0.len();
            before.extend(
                in_before
                    .map(|present| self.read_image(&mut input, present, &[]))
                    .transpose()?,
            );
            let partial = match (kind == kind::PARTIAL_UPDATE_ROWS)
                .then(|| input.packed())
                .transpose()?
            {
                None | Some(0) => &[][..],
                Some(PARTIAL_JSON) => {
                    let columns = self.layout.columns.iter();
                    bitmap(
                        &mut input,
                        columns.filter(|(_, of)| of.ty == MySqlType::Json).count(),
                    )?
                }
                Some(_) => return Err(input.malformed()),
            };
            after.extend(
                in_after
                    .map(|present| self.read_image(&mut input, present, partial))
                    .transpose()?,
            );
            match input.0.len() {
                0 => return Ok([before, after]),
                left if left == unread => return Err(input.malformed()),
                _ => {}
            }
        }
    }

    /// `present` has a bit for each column, and `partial` has one for each JSON column.
    fn read_image<'b>(
        &self,
        input: &mut Input<'b>,
        present: &[u8],
        partial: &[u8],
    ) -> Result<Image<'b>> {
        let nulls = bitmap(
            input,
            (0..self.stored.len())
                .filter(|at| has_bit(present, *at))
                .count(),
        )?;
        let mut image = vec![Cell::Absent; self.layout.table.schema.columns().len()];
        let (mut cells, mut documents) = (0, 0);
        for (at, (position, column)) in self.layout.columns.iter().enumerate() {
            let is_json = column.ty == MySqlType::Json;
            if has_bit(present, at) {
                image[*position] = if has_bit(nulls, cells) {
                    Cell::Value(Value::Null)
                } else if is_json && has_bit(partial, documents) {
                    Cell::JsonChanges(input.counted(4)?)
                } else {
                    Cell::Value(self.stored[at].value(&match values::take(input, column)? {
                        Datum::Text(text) if self.json_texts.contains(position) => {
                            Datum::parse(&Context::default(), &text, Type::Jsonb)?
                        }
                        value => value,
                    })?)
                };
                cells += 1;
            }
            documents += usize::from(is_json);
        }
        Ok(image)
    }

    fn key_values(&self, image: &[Cell<'_>]) -> Option<Vec<Value>> {
        let values = self
            .key
            .iter()
            .map(|at| image[usize::from(*at)].value().cloned());
        values
            .collect::<Option<Vec<_>>>()
            .filter(|values| !values.is_empty())
    }

    /// Finds the rows of images that have no key, with one scan. It gives `None` for the others.
    pub fn scan_for(
        &self,
        images: &[Image<'_>],
        tables: Tables<'_>,
    ) -> Result<Vec<Option<KeyBuf>>> {
        let (table, mut keys) = (&self.layout.table, vec![None; images.len()]);
        let Some(first) = images
            .first()
            .filter(|first| self.key_values(first).is_none())
        else {
            return Ok(keys);
        };
        let mut wanted = FxHashMap::<u64, Vec<usize>>::default();
        for (at, image) in images.iter().enumerate().rev() {
            wanted
                .entry(hash_of(&mut image.iter().filter_map(Cell::value)))
                .or_default()
                .push(at);
        }
        let mut visit = |row: Vec<Value>| -> aurora_session::Result<()> {
            let values = || {
                row.iter()
                    .zip(first)
                    .filter_map(|(value, cell)| cell.value().and(Some(value)))
            };
            let is_equal = |at: &usize| images[*at].iter().filter_map(Cell::value).eq(values());
            if let Some(open) = wanted.get_mut(&hash_of(&mut values()))
                && let Some(place) = open.iter().rposition(is_equal)
            {
                keys[open.remove(place)] = Some(table.key_of(&row)?);
            }
            Ok(())
        };
        tables
            .txn
            .schema(tables.waiter)
            .visit_rows(table, &mut visit)
            .or_sql()?;
        Ok(keys)
    }

    /// The key and the values of the row that has a before image. `scanned` is what [`Target::scan_for`] gave for it.
    pub fn old_row(
        &self,
        image: &Image<'_>,
        scanned: Option<KeyBuf>,
        tables: Tables<'_>,
    ) -> Result<(KeyBuf, Vec<Value>)> {
        let table = &self.layout.table;
        let key = match self.key_values(image) {
            Some(values) if self.row_id.is_none() => Some(table.key(&values).or_sql()?),
            Some(values) => tables.find(table, &self.key, &values)?.pop(),
            // An earlier row of the same event may have made it.
            None if scanned.is_none() => self
                .scan_for(std::slice::from_ref(image), tables)?
                .pop()
                .flatten(),
            None => scanned,
        };
        let key =
            key.ok_or_else(|| diverged(&table.name, "lacks a row that the source has changed"))?;
        let Some(row) = tables.row(table, &key)? else {
            let fault = format!(
                "lacks a row with key {} that the source has changed",
                table.show_key(&key)
            );
            return Err(diverged(&table.name, &fault));
        };
        self.confirm(&row, image).map(|()| (key, row))
    }

    fn confirm(&self, row: &[Value], image: &[Cell<'_>]) -> Result<()> {
        for (at, stored) in self.columns() {
            if let Some(value) = image[at].value()
                && !stored.matches(&row[at], value)?
            {
                return Err(self.differs(row, at));
            }
        }
        Ok(())
    }

    fn differs(&self, row: &[Value], at: usize) -> Error {
        let table = &self.layout.table;
        let key = table
            .key_of(row)
            .map(|key| format!(" of the row with key {}", table.show_key(&key)));
        let (column, key) = (&table.schema.columns()[at].name, key.unwrap_or_default());
        diverged(
            &table.name,
            &format!("differs from the source in column {column}{key}; follow from a new dump"),
        )
    }

    /// The row that an after image makes of an `old` one, or of the defaults.
    pub fn new_row(&self, old: Option<&[Value]>, mut image: Image<'_>) -> Result<Vec<Value>> {
        let mut row = old.map_or_else(|| vec![Value::Null; image.len()], <[_]>::to_vec);
        for (at, stored) in self.columns().filter(|(_, of)| !of.is_generated()) {
            let value = match std::mem::replace(&mut image[at], Cell::Absent) {
                Cell::Value(value) => Some(value),
                Cell::Absent if old.is_some() => continue,
                Cell::Absent => stored.omitted_value()?,
                Cell::JsonChanges(changes) => match stored.datum(&row[at])? {
                    Datum::Jsonb(old) => json::patched(old, changes)?
                        .map(|new| stored.value(&Datum::Jsonb(new)))
                        .transpose()?,
                    _ => None,
                },
            };
            row[at] = value.ok_or_else(|| self.differs(&row, at))?;
        }
        // The engine computes generated columns itself, so they must come out as the source's did.
        self.layout.table.generate(&mut row).or_sql()?;
        self.confirm(&row, &image).map(|()| row)
    }
}
