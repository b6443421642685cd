//! The value of `MATCH ... AGAINST`, which depends on how many rows of the table have each word.

use std::sync::Arc;

use aurora_datum::index::KEY_BYTES_MAX;
use aurora_datum::index::fulltext::Search;
use aurora_datum::{Datum, Result};
use aurora_engine::{KeySearch, Table};
use aurora_sql_catalog::error::OrSql;
use aurora_sql_catalog::{Catalog, missing};
use aurora_sql_plan::fulltext::search_in;
use aurora_sql_syntax::ObjectKind;

use super::call::{Scalar, integer, text};
use crate::execute::env::Env;

#[rustfmt::skip]
pub(super) const FUNCTIONS: &[(&str, Scalar)] = &[
    // A document, a search, the engine's names of the table and the index, and the result of the next function.
    ("mysql_relevance(bytea, bytea, text, text, bool) float8 stable", relevance),
    // The engine's name of a table, the key of a row, and the positions of the document's columns.
    ("mysql_is_searchable(text, any...) bool stable", is_searchable),
];

/// The size of a larger table is estimated, as it is in InnoDB.
const COUNTED_ROWS_MAX: f64 = 10_000.0;

fn relevance(env: &mut Env<'_, '_>, a: &[Datum]) -> Result<Datum> {
    if a[4] == Datum::Bool(false) {
        return Ok(Datum::Float8(0.0));
    }
    let (search, key) = (search_in(&a[1])?, &a[1..4]);
    if !env.caches.catalog.word_shares.contains_key(key) {
        let shares = word_shares(env, search, text(&a[2]), text(&a[3]))?;
        env.caches.catalog.word_shares.insert(key.to_vec(), shares);
    }
    Ok(Datum::Float8(
        search
            .relevance(&a[0], &env.caches.catalog.word_shares[key])?
            .into(),
    ))
}

/// InnoDB indexes a document when its transaction commits.
fn is_searchable(env: &mut Env<'_, '_>, a: &[Datum]) -> Result<Datum> {
    if env.step(|_, txn| Ok(txn.edits()))? == 0 {
        return Ok(Datum::Bool(true));
    }
    let name = text(&a[0]);
    let found = (env.catalog()?.table(name)?).ok_or_else(|| missing(ObjectKind::Table, name))?;
    let (table, parts) = (found.table(), found.key());
    let (key, columns) = a[1..].split_at(parts.len());
    let values = parts.iter().zip(key);
    let values = values.map(|(at, value)| found.columns[*at].to_value(value));
    let key = table.key(&values.collect::<Result<Vec<_>>>()?).or_sql()?;
    let columns = Vec::from_iter(columns.iter().map(|of| integer(of) as u16));
    let is_changed =
        env.step(|engine, txn| engine.has_changed_columns(txn, table, &key, &columns))?;
    Ok(Datum::Bool(!is_changed))
}

fn word_shares(
    env: &mut Env<'_, '_>,
    search: &Search,
    table: &str,
    index: &str,
) -> Result<Vec<f64>> {
    let found = env
        .catalog()?
        .table(table)?
        .ok_or_else(|| missing(ObjectKind::Table, table))?;
    let table = found.table();
    let index = table
        .index(index)
        .ok_or_else(|| missing(ObjectKind::Index, index))?;
    let mut rows = env.step(|engine, _| engine.estimate_rows(table, &[], None))?;
    if rows <= COUNTED_ROWS_MAX {
        rows = count(env, table, &KeySearch::all_of(Vec::new()))?;
    }
    let mut shares = Vec::new();
    for (word, _) in &search.words {
        let key = &word.key[..word.key.len().min(KEY_BYTES_MAX)];
        let entries = match KeySearch::prefix(index, 0, key) {
            // A row counts once for each of its words with the prefix, and a search would give it only once.
            KeySearch::Entries(range) if word.is_prefix => {
                let (low, high) = range.ends();
                env.step(|engine, _| engine.estimate_rows(&index.tree, &low, high.as_deref()))?
            }
            _ => count(env, table, &KeySearch::key(index, 0, key))?,
        };
        shares.push(entries.max(1.0) / rows.max(1.0));
    }
    Ok(shares)
}

fn count(env: &mut Env<'_, '_>, table: &Arc<Table>, search: &KeySearch) -> Result<f64> {
    let (mut cursor, mut rows) = (
        env.step(|engine, txn| engine.search_inverted(txn, table, search))?,
        0,
    );
    while let Some(ready) = env.step(|engine, txn| cursor.advance(engine, txn))? {
        env.check_interrupt()?;
        cursor.skip_keys();
        rows += ready;
    }
    Ok(rows as f64)
}
