//! Counts the rows of a table that differ between two views.
//!
//! It merges the two trees in key order and compares stored values. So it needs constant memory, no GIL, and no Python
//! object for a value, which an infinite date does not have.

use std::cmp::Ordering;
use std::fmt::Write;
use std::sync::Arc;
use std::time::{Duration, Instant};

use aurora_engine::{RangeSpec, Stop, Table, Txn};
use aurora_page::{DataType, KeyBuf, Value};
use aurora_scan::decimal::format_decimal;
use aurora_scan::expr::{format_date, format_time, format_timestamp, format_uuid};
use aurora_session::{Engine, Order, Result, RowCursor, Thread, Transaction, Tried};
use pyo3::prelude::*;

use crate::convert::schema::hidden_key;

const EXAMPLES_MAX: usize = 5;
const VALUE_CHARS_MAX: usize = 200;

/// The names of a row's columns, each with the beginning of its value.
type ShownRow = Vec<(String, Option<String>)>;

/// What a return from the present state of a table to a former one would do.
#[derive(Default, IntoPyObject)]
pub struct Comparison {
    restored: u64,
    reverted: u64,
    removed: u64,
    /// False if the time ran out, so that the counts are lower bounds.
    complete: bool,
    /// The first rows that differ, as they are now and as they were.
    examples: Vec<(Option<ShownRow>, Option<ShownRow>)>,
}

/// Compares the table of this name in two views, for at most `limit`. A view that lacks the table has no rows of it.
pub fn compare(
    now: &Transaction,
    then: &Transaction,
    name: &str,
    limit: Duration,
) -> Result<Comparison> {
    let began = Instant::now();
    let (mut now, mut then) = (Side::open(now, name)?, Side::open(then, name)?);
    let pairing = now.as_ref().zip(then.as_ref());
    let pairing = pairing.and_then(|(now, then)| Pairing::of(&now.table, &then.table));
    let mut found = Comparison::default();
    while began.elapsed() < limit {
        let (present, former) = (
            now.as_ref().and_then(Side::current),
            then.as_ref().and_then(Side::current),
        );
        let order = match (present, former, &pairing) {
            (None, None, _) => {
                found.complete = true;
                break;
            }
            (Some(present), Some(former), Some(_)) => present.key.cmp(former.key),
            (Some(_), _, _) => Ordering::Less,
            (None, Some(_), _) => Ordering::Greater,
        };
        let (present, former) = (
            present.filter(|_| order.is_le()),
            former.filter(|_| order.is_ge()),
        );
        let count = match (present, former, &pairing) {
            (Some(present), Some(former), Some(pairing)) => pairing
                .differs(present, former)
                .then_some(&mut found.reverted),
            (Some(_), _, _) => Some(&mut found.removed),
            (None, _, _) => Some(&mut found.restored),
        };
        if let Some(count) = count {
            *count += 1;
            if found.examples.len() < EXAMPLES_MAX {
                let example = (present.map(Row::shown), former.map(Row::shown));
                found.examples.push(example);
            }
        }
        for (side, is_used) in [(&mut now, order.is_le()), (&mut then, order.is_ge())] {
            if let Some(side) = side.as_mut().filter(|_| is_used) {
                side.advance()?;
            }
        }
    }
    Ok(found)
}

/// The rows of a table in one view.
struct Side<'a> {
    view: &'a Transaction,
    table: Arc<Table>,
    cursor: RowCursor,
    row: Option<(KeyBuf, Vec<Value>)>,
}

impl<'a> Side<'a> {
    fn open(view: &'a Transaction, name: &str) -> Result<Option<Side<'a>>> {
        let Some(table) = view.step(Thread, |engine, txn| engine.table_in(txn, name))? else {
            return Ok(None);
        };
        let mut side = Side {
            view,
            cursor: RowCursor::new(table.clone(), Order::Key, RangeSpec::default(), None),
            table,
            row: None,
        };
        side.advance()?;
        Ok(Some(side))
    }

    fn advance(&mut self) -> Result<()> {
        let (table, cursor) = (&self.table, &mut self.cursor);
        let next = |engine: &Engine, txn: &mut Txn| -> Tried<_> {
            let Some((row, at, long)) = cursor.peek(Thread, engine, txn)? else {
                return Ok(None);
            };
            let values = long.row(engine, at, table, row)?;
            let key = table.key_of(&values).map_err(Stop::from)?;
            cursor.advance();
            Ok(Some((key, values)))
        };
        self.row = self.view.step(Thread, next)?;
        Ok(())
    }

    fn current(&self) -> Option<Row<'_>> {
        let (key, values) = self.row.as_ref()?;
        Some(Row {
            table: &self.table,
            key,
            values,
        })
    }
}

#[derive(Clone, Copy)]
struct Row<'a> {
    table: &'a Table,
    key: &'a [u8],
    values: &'a [Value],
}

impl Row<'_> {
    fn data_type(self, column: usize) -> DataType {
        self.table.schema.columns()[column].data_type
    }

    fn text(self, column: usize) -> Option<String> {
        Some(match (&self.values[column], self.data_type(column)) {
            (Value::Null | Value::Overflow(_), _) => return None,
            (Value::Bool(v), _) => v.to_string(),
            (Value::Int(v), _) => v.to_string(),
            (Value::Float32(v), _) => v.to_string(),
            (Value::Float64(v), _) => v.to_string(),
            (Value::Decimal(v), DataType::Decimal { scale, .. }) => format_decimal(*v, scale),
            (Value::Decimal(v), _) => v.to_string(),
            (Value::Date(v), _) => format_date(i64::from(*v)),
            (Value::Time(v), _) => format_time(*v),
            (Value::Timestamp(v), DataType::Timestamp { zoned: true })
                if !matches!(*v, i64::MIN | i64::MAX) =>
            {
                format!("{}+00", format_timestamp(*v))
            }
            (Value::Timestamp(v), _) => format_timestamp(*v),
            (Value::Text(v) | Value::Json(v), _) => v.to_string(),
            (Value::Uuid(v), _) => format_uuid(*v),
            (Value::Bytes(v), _) => v.iter().fold("\\x".to_owned(), |mut text, byte| {
                let _ = write!(text, "{byte:02x}");
                text
            }),
        })
    }

    fn shown(self) -> ShownRow {
        let beginning = |text: String| match text.char_indices().nth(VALUE_CHARS_MAX) {
            Some((end, _)) => format!("{}…", &text[..end]),
            None => text,
        };
        let hidden = hidden_key(self.table);
        let columns = self.table.schema.columns().iter().enumerate();
        columns
            .filter(|(at, _)| Some(*at) != hidden)
            .map(|(at, column)| (column.name.clone(), self.text(at).map(beginning)))
            .collect()
    }
}

/// The position of each column in the present table and in the former one, where it exists.
struct Pairing(Vec<(Option<usize>, Option<usize>)>);

impl Pairing {
    /// `None` if the keys are encoded differently, so that no row of one table has a key of the other.
    fn of(now: &Table, then: &Table) -> Option<Pairing> {
        let key = |table: &Table| -> Vec<(DataType, bool)> {
            let parts = table.schema.key().iter();
            parts
                .map(|part| (table.schema.key_column(*part).data_type, part.descending))
                .collect()
        };
        if key(now) != key(then) {
            return None;
        }
        let former = then.schema.columns();
        // A column keeps its id when it is renamed. A table that was rewritten or made anew has only the names.
        let mut pairs: Vec<_> = (now.schema.columns().iter().enumerate())
            .map(|(at, column)| {
                let other = former.iter().position(|other| match now.id == then.id {
                    true => other.id == column.id,
                    false => other.name == column.name,
                });
                (Some(at), other)
            })
            .collect();
        for at in 0..former.len() {
            if pairs.iter().all(|(_, other)| *other != Some(at)) {
                pairs.push((None, Some(at)));
            }
        }
        Some(Pairing(pairs))
    }

    /// A column that only one of the tables has changes the rows in which it is not null.
    fn differs(&self, now: Row<'_>, then: Row<'_>) -> bool {
        self.0.iter().any(|pair| match *pair {
            (Some(a), Some(b)) if now.data_type(a) == then.data_type(b) => {
                !now.values[a].as_ref().is_identical(then.values[b].as_ref())
            }
            (Some(a), Some(b)) => now.text(a) != then.text(b),
            (Some(a), None) => !now.values[a].is_null(),
            (None, b) => b.is_some_and(|b| !then.values[b].is_null()),
        })
    }
}
