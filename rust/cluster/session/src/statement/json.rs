//! Keeps a stored JSON document when a program writes back what it has read.
//!
//! A program's objects say less than the stored text. JSON's `null` is read as SQL's is, and a column of type `json` has
//! spaces and escapes of its own. So a write that differs only in those leaves the stored text as it is.

use std::sync::Arc;

use aurora_engine::{Attempt, LockWaitPolicy, Table, Txn};
use aurora_page::{DataType, Value, ValueRef};

use crate::statement::long_values::LongValues;
use crate::step::Engine;

fn is_json(table: &Table, position: usize) -> bool {
    let column = table.schema.columns().get(position);
    column.is_some_and(|column| column.data_type == DataType::Json) && !table.is_partitioned
}

/// Whether a table has a column for which [`is_ambiguous`] can hold.
pub(super) fn has_json(table: &Table) -> bool {
    (0..table.schema.columns().len()).any(|position| is_json(table, position))
}

/// Whether a program may have read this value where the column stores another.
pub(super) fn is_ambiguous(table: &Table, position: usize, value: &Value) -> bool {
    match value {
        Value::Null => is_json(table, position),
        Value::Json(_) => {
            let declaration = table.declaration(position);
            declaration.is_some_and(|of| of.sql_type == "json") && is_json(table, position)
        }
        _ => false,
    }
}

/// Replaces the values, each with its position, that stand for what the row with this key stores. It locks that row.
pub(super) fn keep_documents<'v>(
    engine: &Engine,
    txn: &mut Txn,
    (table, key): (&Arc<Table>, &[u8]),
    values: impl Iterator<Item = (usize, &'v mut Value)>,
    long: &mut LongValues,
) -> Attempt<()> {
    let Some(row) = engine.get_for_update(txn, table, key, LockWaitPolicy::Wait)? else {
        return Ok(());
    };
    for (position, value) in values.filter(|(at, value)| is_ambiguous(table, *at, value)) {
        let stored = match row.value(position)? {
            ValueRef::Json(text) => text.as_bytes(),
            ValueRef::Overflow(reference) if !value.is_null() => {
                long.get(engine, txn.snapshot(), reference)?
            }
            _ => continue,
        };
        let written = match &*value {
            Value::Json(text) => text.as_str(),
            _ => "null",
        };
        if let Ok(stored) = std::str::from_utf8(stored)
            && tokens(stored).eq(tokens(written))
        {
            *value = Value::Json(stored.to_owned());
        }
    }
    long.clear();
    Ok(())
}

/// [`keep_documents`] for a row that replaces the one with its key.
pub(super) fn keep_documents_of_row(
    engine: &Engine,
    txn: &mut Txn,
    table: &Arc<Table>,
    row: &mut [Value],
    long: &mut LongValues,
) -> Attempt<()> {
    // The write reports a row that has no key.
    if (row.iter().enumerate()).any(|(at, value)| is_ambiguous(table, at, value))
        && let Ok(key) = table.key_of(row)
    {
        keep_documents(engine, txn, (table, &key), row.iter_mut().enumerate(), long)?;
    }
    Ok(())
}

#[derive(PartialEq)]
enum Token {
    /// A string, without its escapes.
    String(String),
    /// A character outside of strings.
    Sign(char),
}

/// The tokens of a valid document, apart from its spaces.
fn tokens(mut text: &str) -> impl Iterator<Item = Token> {
    std::iter::from_fn(move || {
        text = text.trim_ascii_start();
        let sign = text.chars().next()?;
        let mut strings = serde_json::Deserializer::from_str(text).into_iter::<String>();
        let (token, bytes) = match (sign == '"').then(|| strings.next()).flatten() {
            Some(Ok(string)) => (Token::String(string), strings.byte_offset()),
            _ => (Token::Sign(sign), sign.len_utf8()),
        };
        text = &text[bytes..];
        Some(token)
    })
}
