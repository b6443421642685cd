//! Runs parallel queries, and converts their batches to rows and groups.

use std::sync::Arc;

use arrow_array::{ArrayRef, RecordBatch};
use arrow_schema::Field;
use aurora_datum::{
    Body, Datum, Error, Modifier, Numeric, Result, SqlState, Type, cast, resolve_operator,
};
use aurora_page::{DataType, ValueRef};
use aurora_scan::each_row;
use aurora_scan::expr::Expr as Lowered;
use aurora_session::{Answer, ForkSafe, JoinOn};

use super::env::{Env, internal};
use super::push_down::{
    Combine, GroupScan, Lowering, column_of, grouped_table, project, table_rows,
};
use crate::catalog::{ColumnDefault, SqlColumn};
use crate::plan::{Aggregate, Expr, Scan, Slot};

/// The keys of a join are pushed down if the table has at least this many rows for each.
const ROWS_PER_JOIN_KEY: f64 = 8.0;
/// Rows that are converted at a time, so that their values stay in the CPU cache.
const CHUNK_ROWS: usize = 512;
const DATA_EXCEPTION_CLASS: &str = "22";

/// The result of a parallel query, as rows of values.
struct Batches {
    answer: ForkSafe<Answer>,
    columns: Vec<SqlColumn>,
    /// The rows of the last batch that were not converted yet.
    batch: Option<RecordBatch>,
    values: Vec<Datum>,
    position: usize,
    has_ended: bool,
}

impl Batches {
    /// Reads the first batch. `None` after an error in the data, because the rows must then decide: the storage
    /// layer also fails on a decimal of more than 38 digits, and on rows beyond a limit.
    fn start(
        env: &Env<'_, '_>,
        scan: &aurora_session::Scan,
        columns: Vec<SqlColumn>,
    ) -> Result<Option<Batches>> {
        let started = env
            .waiter
            .finish(scan.run_in_statement(env.waiter))
            .and_then(|answer| {
                let answer = ForkSafe::new(answer);
                let mut batches = Batches {
                    answer,
                    columns,
                    batch: None,
                    values: Vec::new(),
                    position: 0,
                    has_ended: false,
                };
                batches.convert_more(env)?;
                Ok(batches)
            });
        match started {
            Err(error) if error.state().0.starts_with(DATA_EXCEPTION_CLASS) => Ok(None),
            started => started.map(Some),
        }
    }

    #[inline]
    fn next(&mut self, env: &Env<'_, '_>) -> Result<Option<&mut [Datum]>> {
        while self.position == self.values.len() {
            if !self.convert_more(env)? {
                return Ok(None);
            }
        }
        let start = self.position;
        self.position += self.columns.len();
        Ok(Some(&mut self.values[start..self.position]))
    }

    fn convert_more(&mut self, env: &Env<'_, '_>) -> Result<bool> {
        if self.batch.is_none() && !self.has_ended {
            self.batch = env
                .waiter
                .finish(self.answer.get_mut().next_batch(env.waiter))?;
        }
        self.has_ended = self.batch.is_none();
        let Some(mut batch) = self.batch.take() else {
            return Ok(false);
        };
        if let Some(rest @ 1..) = batch.num_rows().checked_sub(CHUNK_ROWS) {
            self.batch = Some(batch.slice(CHUNK_ROWS, rest));
            batch = batch.slice(0, CHUNK_ROWS);
        }
        let arrays: Vec<_> = self
            .columns
            .iter()
            .zip(batch.columns())
            .map(|(column, array)| (column.stored, &**array))
            .collect();
        self.values.clear();
        self.position = 0;
        let converted = each_row(&arrays, |row| {
            for (column, value) in self.columns.iter().zip(row) {
                self.values.push(match (column.ty, *value) {
                    (Type::Numeric, ValueRef::Int(value)) => {
                        Datum::Numeric(Numeric::new(value.into(), 0))
                    }
                    (_, value) => column.to_datum(value).map_err(Unconverted)?,
                });
            }
            Ok(())
        });
        converted.map(|()| true).map_err(|Unconverted(error)| error)
    }
}

struct Unconverted(Error);

impl From<String> for Unconverted {
    fn from(fault: String) -> Unconverted {
        Unconverted(Error::new(SqlState::INTERNAL_ERROR, fault))
    }
}

/// The rows of a scan.
pub(super) struct PushedRows<'p> {
    scan: &'p Scan,
    batches: Batches,
    remaining: Vec<&'p Expr>,
}

impl<'p> PushedRows<'p> {
    /// `None` if the table must be read by rows. `key_filters` are the keys of the hash joins above it.
    pub fn start(
        env: &mut Env<'_, 'p>,
        scan: &'p Scan,
        key_filters: &[(Slot, ArrayRef)],
    ) -> Result<Option<PushedRows<'p>>> {
        let (mut pushed, remaining) = Lowering {
            env,
            scan,
            may_run: true,
        }
        .filtered()?;
        for (slot, keys) in key_filters {
            let Some(column) =
                column_of(scan, *slot).filter(|column| column.stored.int_range().is_some())
            else {
                continue;
            };
            if keys.len() as f64 * ROWS_PER_JOIN_KEY > table_rows(env, scan)? {
                continue;
            }
            let field = Arc::new(Field::new("key", keys.data_type().clone(), false));
            let on = JoinOn {
                left: vec![Lowered::column(&column.name)],
                right: vec![Lowered::column("key")],
                anti: false,
            };
            let arrays = std::iter::once(Ok(keys.clone()));
            pushed = pushed
                .clone()
                .join_arrow(env.waiter, (field, "a hash join"), arrays, &on)
                .unwrap_or(pushed);
        }
        let Some((pushed, columns)) = project(pushed, scan) else {
            return Ok(None);
        };
        Ok(
            Batches::start(env, &pushed, columns)?.map(|batches| PushedRows {
                scan,
                batches,
                remaining,
            }),
        )
    }

    pub fn next(&mut self, env: &mut Env<'_, 'p>) -> Result<bool> {
        while let Some(row) = self.batches.next(env)? {
            for ((_, slot), value) in self.scan.columns.iter().zip(row) {
                env.slots[*slot] = std::mem::take(value);
            }
            if env.passes(self.remaining.iter().copied())? {
                return Ok(true);
            }
            env.tick()?;
        }
        Ok(false)
    }
}

/// The groups of an aggregate.
pub(super) struct PushedGroups<'p> {
    plan: &'p Aggregate,
    calls: Vec<(Combine, usize)>,
    batches: Batches,
    divide: Body,
}

impl<'p> PushedGroups<'p> {
    /// `None` if the groups must be computed from rows.
    pub fn start(env: &mut Env<'_, 'p>, plan: &'p Aggregate) -> Result<Option<PushedGroups<'p>>> {
        let Some(table) = grouped_table(env, plan)? else {
            return Ok(None);
        };
        let Some(GroupScan {
            scan,
            sources,
            calls,
        }) = (Lowering {
            env,
            scan: table,
            may_run: true,
        })
        .grouped(plan)?
        else {
            return Ok(None);
        };
        let Ok(output) = scan.output() else {
            return Ok(None);
        };
        let columns = output
            .columns()
            .iter()
            .zip(sources)
            .map(|(column, source)| result_column(table, source, column.data_type));
        let divide = resolve_operator("/", &[Type::Numeric, Type::Numeric])?
            .function
            .body;
        Ok(
            Batches::start(env, &scan, columns.collect())?.map(|batches| PushedGroups {
                plan,
                calls,
                batches,
                divide,
            }),
        )
    }

    pub fn next(&mut self, env: &mut Env<'_, 'p>) -> Result<bool> {
        let Some(row) = self.batches.next(env)? else {
            return Ok(false);
        };
        let (context, Body::Scalar(divide)) = (&env.run.context, self.divide) else {
            return Err(internal("division is not a scalar function"));
        };
        let numeric = |value: Datum| match value {
            Datum::Int(_) => cast(context, value, Type::Int8, Type::Numeric),
            value => Ok(value),
        };
        for ((slot, _), value) in self.plan.keys.iter().zip(row.iter_mut()) {
            env.slots[*slot] = std::mem::take(value);
        }
        for (call, (combine, column)) in self.plan.calls.iter().zip(&self.calls) {
            let value = std::mem::take(&mut row[*column]);
            env.slots[call.slot] = match combine {
                Combine::Same => value,
                _ if row[column + 1] == Datum::Int(0) => Datum::Null,
                Combine::Sum => value,
                Combine::Average => divide(
                    context,
                    &[numeric(value)?, numeric(row[column + 1].clone())?],
                )?,
            };
        }
        Ok(true)
    }
}

/// Describes a column of groups like one of a table, so that its values convert in the same way.
fn result_column(scan: &Scan, source: Option<&Expr>, stored: DataType) -> SqlColumn {
    let plain = source.and_then(|source| column_of(scan, source.as_slot()?));
    if let Some(column) = plain.filter(|column| column.stored == stored) {
        return column.clone();
    }
    let ty = match source.map_or(Type::Int8, |source| source.ty) {
        _ if matches!(stored, DataType::Decimal { .. }) => Type::Numeric,
        ty if ty.is_integer() => Type::Int8,
        ty => ty,
    };
    SqlColumn {
        name: String::new(),
        ty,
        modifier: Modifier::None,
        stored,
        nullable: true,
        default: ColumnDefault::None,
        hidden: false,
        generated: None,
    }
}
