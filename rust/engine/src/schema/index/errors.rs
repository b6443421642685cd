//! The errors of an index, and the values that they show.

use aurora_page::{KEY_BYTES_MAX, KeyError, Lsn, Value};
use aurora_scan::expr::{Expr, Function, Node};

use super::{Entry, Index, IndexSource, expr_text};
use crate::error::{Attempt, DisplayCell, EngineError};
use crate::schema::table::Table;

impl Index {
    /// A row's values in the parts of an inverted index, for an error message.
    pub(crate) fn part_cells(
        &self,
        table: &Table,
        value: &mut dyn FnMut(u16) -> Attempt<Value>,
    ) -> Attempt<Vec<DisplayCell>> {
        let mut row = vec![Value::Null; table.schema.columns().len()];
        for (position, slot) in row.iter_mut().enumerate().filter(|(at, _)| self.reads(*at)) {
            *slot = value(position as u16)?;
        }
        let cell = |source: &IndexSource| match (source, source.column()) {
            (IndexSource::Expr(bound), None) => {
                let of = bound.expr().as_key()?.1;
                let value = sort_key_input(source, |at| row.get(at).cloned())?;
                Some(DisplayCell::new(
                    expr_text(table, of),
                    &value,
                    of.bind(&table.schema).ok()?.data_type()?,
                ))
            }
            (_, position) => position.map(|at| table.cell(at.into(), &row[usize::from(at)])),
        };
        Ok(self
            .parts()
            .filter_map(|(source, _)| cell(source))
            .collect())
    }

    pub(crate) fn key_error(&self, table: &Table, source: KeyError) -> EngineError {
        EngineError::IndexKey {
            table: table.name.clone(),
            index: self.def.name.clone(),
            source: Box::new(source),
        }
    }

    /// The error for an overflow value that is too long for any key.
    pub(crate) fn too_long(&self, table: &Table, bytes: u64) -> EngineError {
        debug_assert!(bytes > KEY_BYTES_MAX as u64);
        let got = usize::try_from(bytes).unwrap_or(usize::MAX);
        self.key_error(
            table,
            KeyError::TooLong {
                limit: KEY_BYTES_MAX,
                got,
            },
        )
    }

    /// Formats an entry's indexed values for an error message.
    pub(crate) fn show_values(&self, values: &[Value]) -> String {
        crate::schema::table::show_values(&values[..self.def.parts.len()])
    }

    pub(crate) fn display_cells(&self, table: &Table, values: &[Value]) -> Box<[DisplayCell]> {
        let parts = self
            .sources
            .iter()
            .zip(values)
            .zip(self.tree.schema.columns());
        let cells =
            parts
                .take(self.def.parts.len())
                .map(|((source, value), stored)| match source {
                    IndexSource::Column(position) => table.cell(usize::from(*position), value),
                    IndexSource::Expr(bound) => {
                        let named = bound.expr().with_names(&table.schema);
                        let shown = named.as_key().map_or(&named, |(_, of)| of);
                        match (shown, bound.columns()) {
                            (
                                Expr::Column(_) | Expr::Call(Function::CollationKey, _),
                                [position],
                            ) => table.cell(*position, value),
                            _ => DisplayCell::new(shown.to_string(), value, stored.data_type),
                        }
                    }
                });
        cells.collect()
    }

    pub(crate) fn duplicate_key_error(
        &self,
        table: &Table,
        entry: &Entry,
        seen: Lsn,
    ) -> EngineError {
        EngineError::DuplicateKey {
            table: table.name.clone(),
            index: Some(self.def.name.clone()),
            key: self.show_values(&entry.values),
            parts: self.display_cells(table, &entry.values),
            seen,
        }
    }

    /// Prepares an entry for an error message, replacing opaque sort keys with the row's values.
    pub(crate) fn entry_for_display(
        &self,
        entry: &Entry,
        value: impl Fn(usize) -> Option<Value>,
    ) -> Entry {
        let mut shown = entry.clone();
        for (source, part) in self.sources.iter().zip(&mut shown.values) {
            if let IndexSource::Expr(expr) = source
                && let (Expr::Call(Function::CollationKey, _), [column]) =
                    (expr.expr(), expr.columns())
                && let Some(text @ Value::Text(_)) = value(*column)
            {
                *part = text;
            } else if let Some(keyed) = sort_key_input(source, &value) {
                *part = keyed;
            }
        }
        shown
    }
}

/// Returns the original value from which an index column's sort key is computed. Returns `None` if the column does not
/// store sort keys, or the value cannot be computed.
fn sort_key_input(source: &IndexSource, value: impl Fn(usize) -> Option<Value>) -> Option<Value> {
    let IndexSource::Expr(bound) = source else {
        return None;
    };
    let Node::Sql(call, arguments) = &bound.root().node else {
        return None;
    };
    let keyed = arguments.first().filter(|_| call.is_key)?;
    let row: Vec<Value> = (0..=*bound.columns().last()?)
        .map(value)
        .collect::<Option<_>>()?;
    let datum = keyed.evaluate(&|column| row[column].as_ref()).ok()?;
    datum.into_value(keyed.kind.data_type()?).ok()
}
