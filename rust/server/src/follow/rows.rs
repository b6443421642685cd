//! Applies row events.
//!
//! A source does not log what its foreign keys change, so their actions are carried out here too.

use std::sync::Arc;

use aurora_datum::{Context, Datum, Error, Result, SqlState, Type};
use aurora_engine::{Attempt, Table};
use aurora_page::{KeyBuf, Value};
use aurora_session::{Interruptible, Transaction};
use aurora_sql::{Collation, FullName, LobSize, MySqlType, OrSql, StoredColumn};
use mysql_common::constants::ColumnType;
use rustc_hash::FxHashMap;

use super::references::{Tables, diverged};
use crate::binlog::event::{Event, kind};
use crate::binlog::input::Input;
use crate::binlog::layout::{ENDS_STATEMENT, Layout, TableMap, WITHOUT_FOREIGN_KEYS};
use crate::binlog::values;

/// The databases of the source's own accounts and statistics.
pub(super) fn is_system(database: &str) -> bool {
    matches!(database, "mysql" | "sys" | "performance_schema")
}

/// A table of this cluster.
struct Target {
    layout: Layout,
    /// One for each column of the layout.
    stored: Vec<StoredColumn>,
    /// What a table map must say about its columns.
    types: (Vec<u8>, Vec<u8>),
    /// The positions of the JSON columns that the source has as text.
    json_texts: Vec<usize>,
    /// The position of its hidden row id, if it has one.
    row_id: Option<usize>,
    /// See [`Tables::reaches_inexact_key`].
    reaches_inexact_key: bool,
}

impl Target {
    fn of(table: &Arc<Table>, source: &TableMap<'_>, tables: Tables<'_>) -> Result<Target> {
        let mut layout = Layout::of(table)?;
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
            reaches_inexact_key: tables.reaches_inexact_key(table)?,
            layout,
        })
    }

    fn read_row(&self, input: &mut Input<'_>) -> Result<Vec<Value>> {
        let nulls = input.bytes(self.stored.len().div_ceil(8) as u64)?;
        let mut row = vec![Value::Null; self.layout.table.schema.columns().len()];
        for (at, ((position, column), stored)) in
            self.layout.columns.iter().zip(&self.stored).enumerate()
        {
            if nulls[at / 8] >> (at % 8) & 1 == 0 {
                row[*position] = stored.value(&match values::take(input, column)? {
                    Datum::Text(text) if self.json_texts.contains(position) => {
                        Datum::parse(&Context::default(), &text, Type::Jsonb)?
                    }
                    value => value,
                })?;
            }
        }
        Ok(row)
    }

    /// The key of the row that has each image. In a table without a key, it takes a scan to find them.
    fn keys(
        &self,
        images: &[Vec<Value>],
        txn: &Transaction,
        waiter: Interruptible<'_>,
    ) -> Result<Vec<Option<KeyBuf>>> {
        let table = &self.layout.table;
        let Some(row_id) = self.row_id.filter(|_| !images.is_empty()) else {
            return images
                .iter()
                .map(|image| table.key_of(image).map(Some).or_sql())
                .collect();
        };
        let encoded = |row: &[Value]| {
            let mut row = row.to_vec();
            row[row_id] = Value::Int(0);
            aurora_page::encode_row(&table.schema, &row)
        };
        let (mut keys, mut wanted) = (
            vec![None; images.len()],
            FxHashMap::<_, Vec<usize>>::default(),
        );
        for (at, image) in images.iter().enumerate() {
            let mut checked = image.clone();
            checked[row_id] = Value::Int(0);
            if table.schema.check_row(&checked).is_ok() {
                wanted.entry(encoded(image)).or_default().push(at);
            }
        }
        let mut visit = |row: Vec<Value>| -> aurora_session::Result<()> {
            if let Some(at) = wanted.get_mut(&encoded(&row)).and_then(Vec::pop) {
                keys[at] = Some(table.key_of(&row)?);
            }
            Ok(())
        };
        txn.schema(waiter).visit_rows(table, &mut visit).or_sql()?;
        Ok(keys)
    }

    /// The key that was found for an image, if its row is what the source had before its change.
    fn confirmed(
        &self,
        key: Option<KeyBuf>,
        image: &[Value],
        txn: &Transaction,
        waiter: Interruptible<'_>,
    ) -> Result<KeyBuf> {
        let table = &self.layout.table;
        let key =
            key.ok_or_else(|| diverged(&table.name, "lacks a row that the source has changed"))?;
        let Some(row) = (Tables { txn, waiter }).row(table, &key)? else {
            let fault = format!(
                "lacks a row with key {} that the source has changed",
                table.show_key(&key)
            );
            return Err(diverged(&table.name, &fault));
        };
        for ((at, column), stored) in self.layout.columns.iter().zip(&self.stored) {
            if !stored.matches(&row[*at], &image[*at])? {
                let fault = format!(
                    "differs from the source in column {} of the row with key {}; follow from a new dump",
                    column.name,
                    table.show_key(&key)
                );
                return Err(diverged(&table.name, &fault));
            }
        }
        Ok(key)
    }
}

/// Applies the row events of one transaction of this cluster.
#[derive(Default)]
pub(super) struct RowApplier {
    /// By name in the engine.
    targets: FxHashMap<String, Arc<Target>>,
    /// The tables of the source's statement, by their number there. Those of the source itself have no target.
    mapped: FxHashMap<u64, Option<Arc<Target>>>,
    /// The next auto-increment number of each table that has got rows.
    numbers: FxHashMap<String, i64>,
    /// The table of the last row event, until the end of the source's transaction takes it.
    pub last_table: Option<Arc<Table>>,
}

impl RowApplier {
    /// Call it when a definition may have changed.
    pub fn forget_tables(&mut self) {
        self.targets.clear();
    }

    pub fn map_table(
        &mut self,
        event: &Event<'_>,
        txn: &Transaction,
        waiter: Interruptible<'_>,
    ) -> Result<()> {
        let map = TableMap::read(event.body)?;
        if is_system(map.database) {
            self.mapped.insert(map.id, None);
            return Ok(());
        }
        let name = FullName::new(map.database, "public", map.name).stored();
        let shown = || format!("{}.{}", map.database, map.name);
        if !self.targets.contains_key(&name) {
            let table = txn
                .step(waiter, |engine, txn| engine.table_in(txn, &name))
                .or_sql()?;
            let table = table.ok_or_else(|| {
                diverged(
                    &shown(),
                    "does not exist; the dump must have all the source's databases",
                )
            })?;
            self.targets.insert(
                name.clone(),
                Arc::new(Target::of(&table, &map, Tables { txn, waiter })?),
            );
        }
        let target = &self.targets[&name];
        if (&target.types.0[..], &target.types.1[..]) != map.types
            || !map.agrees_with(&target.layout.columns)?
        {
            return Err(diverged(
                &shown(),
                "has other columns or character sets than at the source",
            ));
        }
        self.mapped.insert(map.id, Some(target.clone()));
        Ok(())
    }

    pub fn apply(
        &mut self,
        event: &Event<'_>,
        txn: &Transaction,
        waiter: Interruptible<'_>,
    ) -> Result<()> {
        let mut input = Input(event.body, "row event");
        let (id, flags) = (input.number(6)?, input.number(2)? as u16);
        if event.kind >= kind::WRITE_ROWS {
            let extra = input.number(2)?;
            input.bytes(extra.saturating_sub(2))?;
        }
        let target = self
            .mapped
            .get(&id)
            .cloned()
            .ok_or_else(|| input.malformed())?;
        if flags & ENDS_STATEMENT != 0 {
            self.mapped.clear();
        }
        let Some(target) = target else {
            return Ok(());
        };
        let (before, after) = read_images(&target, event.kind, input)?;
        self.last_table = Some(target.layout.table.clone());
        let (tables, has_checked) = (Tables { txn, waiter }, flags & WITHOUT_FOREIGN_KEYS == 0);
        let checks_here = has_checked && target.reaches_inexact_key;
        txn.step(waiter, |engine, txn| {
            engine.begin_statement(txn);
            txn.set_checks_foreign_keys(has_checked && !checks_here);
            Attempt::Ok(())
        })
        .or_sql()?;
        let (table, mut after) = (&target.layout.table, after.into_iter());
        for (key, image) in target.keys(&before, txn, waiter)?.into_iter().zip(&before) {
            let key = target.confirmed(key, image, txn, waiter)?;
            let mut new = after.next();
            let changes = new.as_mut().map(|row| {
                self.number(&target, row, false, txn, waiter)?;
                let shown = target.layout.columns.iter();
                Ok::<_, Error>(Vec::from_iter(
                    shown.map(|(at, _)| (*at as u16, row[*at].clone())),
                ))
            });
            tables.change(table, &key, changes.transpose()?.as_deref())?;
            if checks_here {
                tables.cascade(table, image, new.as_deref(), 0)?;
                new.map_or(Ok(()), |row| tables.check_parents(table, Some(image), &row))?;
            }
        }
        for mut row in after {
            self.number(&target, &mut row, true, txn, waiter)?;
            txn.later_step(waiter, |engine, txn| engine.insert(txn, table, row.clone()))
                .or_sql()?;
            if checks_here {
                tables.check_parents(table, None, &row)?;
            }
        }
        Ok(())
    }

    /// Gives a new row its hidden id, and moves the table's counter past a row's number.
    fn number(
        &mut self,
        target: &Target,
        row: &mut [Value],
        is_new: bool,
        txn: &Transaction,
        waiter: Interruptible<'_>,
    ) -> Result<()> {
        let table = &target.layout.table;
        let Some(auto) = table.auto.map(usize::from) else {
            return Ok(());
        };
        let next = match self.numbers.get_mut(&table.name) {
            Some(next) => next,
            None => {
                let next = txn
                    .later_step(waiter, |engine, _| engine.peek_auto_value(table))
                    .or_sql()?;
                self.numbers.entry(table.name.clone()).or_insert(next)
            }
        };
        if is_new && target.row_id == Some(auto) {
            row[auto] = Value::Int(*next);
        }
        if let Value::Int(number) = row[auto] {
            *next = number.saturating_add(1).max(*next);
        }
        Ok(())
    }

    /// Lets the commit store the counters, since a read-only cluster cannot reserve numbers.
    pub fn finish(&mut self, txn: &Transaction, waiter: Interruptible<'_>) -> Result<()> {
        self.mapped.clear();
        let stored = txn.later_step(waiter, |_, txn| {
            self.numbers
                .drain()
                .for_each(|(table, next)| txn.mirror_counter_value(table, next));
            Attempt::Ok(())
        });
        stored.or_sql()
    }
}

type Images = Vec<Vec<Value>>;

/// The rows before and after an event.
fn read_images(target: &Target, kind: u8, mut input: Input<'_>) -> Result<(Images, Images)> {
    let has_before = !matches!(kind, kind::WRITE_ROWS | kind::WRITE_ROWS_V1);
    let has_after = !matches!(kind, kind::DELETE_ROWS | kind::DELETE_ROWS_V1);
    let count = target.stored.len();
    if input.packed()? != count as u64 || count == 0 {
        return Err(input.malformed());
    }
    for _ in 0..u8::from(has_before) + u8::from(has_after) {
        let present = input.bytes(count.div_ceil(8) as u64)?;
        if (0..count).any(|at| present[at / 8] >> (at % 8) & 1 == 0) {
            let message = "a row event lacks columns; set binlog_row_image=FULL at the source";
            return Err(Error::new(SqlState::FEATURE_NOT_SUPPORTED, message));
        }
    }
    let (mut before, mut after) = (Vec::new(), Vec::new());
    while !input.0.is_empty() {
        before.extend(
            has_before
                .then(|| target.read_row(&mut input))
                .transpose()?,
        );
        after.extend(has_after.then(|| target.read_row(&mut input)).transpose()?);
    }
    Ok((before, after))
}
