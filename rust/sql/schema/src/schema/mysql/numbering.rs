//! Numbers the rows of a table that gets an auto-increment column.
//!
//! InnoDB numbers them in the order of its clustered index. That is the primary key, or else the first unique key without
//! nulls, or else the order in which they were inserted. The engine's order is another, if that key has a collation or is
//! not the primary one.

use std::cmp::Ordering;

use aurora_datum::{Datum, Error, Result, SqlState};
use aurora_page::Value;
use aurora_sql_binder::{bind_converted, bind_order_key};
use aurora_sql_catalog::SqlTable;
use aurora_sql_catalog::error::OrSql;
use aurora_sql_catalog::mysql::{KeyKind, MySqlKey, MySqlType};
use aurora_sql_plan::Expr;

use super::columns::Column;
use super::logged::unrepeatable;
use super::logged_values::sorts_alike;
use crate::schema::Ddl;
use crate::schema::rewrite::Source;

/// The values of a row's key as they sort, and its number if it has one.
type Row = (Box<[Datum]>, Option<i64>);

impl Ddl<'_> {
    /// The values of a column that was not the auto-increment one. The numbers begin at `first`.
    pub(super) fn numbers_for(
        &self,
        old: &SqlTable,
        column: &Column,
        first: i64,
    ) -> Result<Source> {
        let stored = old.table().schema.columns();
        let position = |id| stored.iter().position(|of| of.id == id);
        let is_clustered = |key: &&MySqlKey| {
            key.kind == KeyKind::Primary
                || key.kind == KeyKind::Unique
                    && key.parts.iter().all(|part| {
                        let at = part.column().and_then(position);
                        part.prefix.is_none() && at.is_some_and(|at| !old.columns[at].nullable)
                    })
        };
        let design = self.design_of(old.table())?;
        // The other engines have no clustered index.
        let key = design
            .keys
            .iter()
            .find(is_clustered)
            .filter(|_| design.engine.is_none() || self.logged().is_none());
        let (mut order, mut sorts_otherwise) = (Vec::new(), false);
        for part in key.iter().flat_map(|key| &key.parts) {
            if let Some(at) = part.column().and_then(position) {
                let value = self.binding(|names| bind_order_key(names, &old.columns, at))?;
                order.push((value, part.descending));
                let (ty, collation) = (old.columns[at].mysql_type(), old.columns[at].collation());
                if self.logged().is_some() && ty.is_text() && !matches!(ty, MySqlType::Enum(_)) {
                    sorts_otherwise |=
                        !self.all_texts(old, at, &|text| sorts_alike(text, collation))?;
                }
            }
        }
        if key.is_some_and(|key| key.kind == KeyKind::Primary)
            && order.iter().all(|(value, _)| value.as_slot().is_some())
        {
            order.clear();
        }
        let given = position(column.id)
            .map(|at| self.binding(|names| bind_converted(names, &old.columns, at, &column.sql)))
            .transpose()?;
        let may_differ = self
            .logged()
            .is_some_and(|of| of.skips_numbers || key.is_none() || sorts_otherwise);
        if order.is_empty() && given.is_none() && !may_differ {
            return Ok(Source::Constant(Value::Null));
        }
        let rows = self.rows_to_number(old, &order, given.as_ref())?;
        if let Some(logged) = self
            .logged()
            .filter(|_| rows.iter().any(|row| row.1.is_none()))
        {
            if logged.skips_numbers {
                let fault = "is numbered in steps; set auto_increment_increment and auto_increment_offset to 1 at the source";
                return Err(unrepeatable(column.name(), fault));
            }
            if sorts_otherwise && rows.len() > 1 {
                let fault = "is numbered in the order of a collation that may sort these keys differently here; follow from a newer dump";
                return Err(unrepeatable(column.name(), fault));
            }
            // The log has the order of the commits, and not that of the inserts.
            if key.is_none() && rows.len() > 1 {
                let fault = "is numbered in an order that the log does not tell, as the table has no key that orders its rows; follow from a newer dump";
                return Err(unrepeatable(column.name(), fault));
            }
        }
        Ok(Source::Listed(numbered(&rows, &order, first)))
    }

    /// The rows in the engine's order. `given` computes the column's present value.
    fn rows_to_number(
        &self,
        old: &SqlTable,
        order: &[(Expr, bool)],
        given: Option<&(Expr, usize)>,
    ) -> Result<Vec<Row>> {
        let keeps_zero = self.settings.mysql.no_auto_value_on_zero;
        let (mut rows, mut bytes, mut failure) = (Vec::new(), 0, None);
        let slots = given.map_or(old.columns.len(), |(_, slots)| *slots);
        self.evaluating(slots, |evaluate| {
            let mut add = |row: Vec<Value>| -> Result<()> {
                let data = old.columns.iter().zip(&row).map(|(of, value)| of.to_datum(value.as_ref()));
                let data: Vec<Datum> = data.collect::<Result<_>>()?;
                let key = order.iter().map(|(value, _)| evaluate(value, &data));
                let key: Box<[Datum]> = key.collect::<Result<_>>()?;
                let number = match given.map(|(value, _)| evaluate(value, &data)).transpose()? {
                    Some(Datum::Int(number)) if number != 0 || keeps_zero => Some(number),
                    _ => None,
                };
                bytes += size_of::<Row>() + size_of_val(&*key) + key.iter().map(Datum::heap_bytes).sum::<usize>();
                if bytes > self.settings.memory_bytes {
                    let message = "numbering the rows needs more than aurora_query_memory; raise that setting";
                    return Err(Error::new(SqlState::OUT_OF_MEMORY, message));
                }
                rows.push((key, number));
                Ok(())
            };
            let visited = self.edit().visit_rows(old.table(), &mut |row| {
                add(row).map_err(|error| {
                    failure = Some(error);
                    aurora_runtime::Error::Interrupted.into()
                })
            });
            failure.take().map_or_else(|| visited.or_sql(), Err)
        })?;
        Ok(rows)
    }
}

/// The number of each row. One without a number gets the next above those of the rows that sort before it.
fn numbered(rows: &[Row], order: &[(Expr, bool)], mut next: i64) -> Vec<i64> {
    let mut sorted = Vec::from_iter(0..rows.len());
    sorted.sort_by(|one, other| {
        let parts = rows[*one].0.iter().zip(&rows[*other].0).zip(order);
        parts.fold(Ordering::Equal, |found, ((one, other), (_, descending))| {
            found.then_with(|| {
                if *descending {
                    other.cmp(one)
                } else {
                    one.cmp(other)
                }
            })
        })
    });
    let mut numbers = vec![0; rows.len()];
    for at in sorted {
        numbers[at] = rows[at].1.unwrap_or(next);
        next = next.max(numbers[at].saturating_add(1));
    }
    numbers
}
