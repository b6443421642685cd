//! The keys of one side of a hash join, as a filter for the scans of the other side.

use std::sync::Arc;

use arrow_array::ArrayRef;
use arrow_schema::FieldRef;
use aurora_datum::Datum;
use aurora_page::{Column, DataType, Schema};
use aurora_scan::BatchBuilder;
use aurora_scan::expr::Expr as Lowered;
use aurora_session::{JoinOn, Scan};
use aurora_sql_catalog::{SqlColumn, key_value};
use aurora_sql_plan::{Join, Slot};
use rustc_hash::FxHashSet;

use crate::execute::batch::{self, Data, Kind, distinct_integers};
use crate::execute::env::Run;
use crate::execute::expression::integer_of;
use crate::execute::host::Timed;
use crate::execute::rows::Rows;

/// More keys take longer to collect than their filter saves.
pub(crate) const KEYS_MAX: usize = 1 << 20;
/// A filter has at most one key for so many bytes of the memory limit.
const MEMORY_BYTES_PER_KEY: usize = 512;
/// The same two limits for integers, which are cheaper.
pub(crate) const INTEGER_KEYS_MAX: usize = 1 << 24;
const MEMORY_BYTES_PER_INTEGER: usize = 128;
const NAME: &str = "a hash join";

/// Distinct values, without null.
pub(crate) enum Keys {
    /// In ascending order.
    Integers(Vec<i64>),
    Values(Vec<Datum>),
}

impl Keys {
    pub fn len(&self) -> usize {
        match self {
            Keys::Integers(keys) => keys.len(),
            Keys::Values(keys) => keys.len(),
        }
    }

    /// `None` if there are more than `keys_max`.
    fn of_values(run: &Run, values: impl Iterator<Item = Datum>, keys_max: usize) -> Option<Keys> {
        let keys_max = keys_max
            .min(KEYS_MAX)
            .min(run.memory.for_pushed() / MEMORY_BYTES_PER_KEY);
        let (mut seen, mut keys) = (FxHashSet::default(), Vec::new());
        for value in values.filter(|value| !value.is_null()) {
            if seen.insert(value.clone()) {
                if keys.len() == keys_max {
                    return None;
                }
                keys.push(value);
            }
        }
        let integers: Option<Vec<i64>> = keys.iter().map(integer_of).collect();
        Some(integers.map_or(Keys::Values(keys), |mut integers| {
            integers.sort_unstable();
            Keys::Integers(integers)
        }))
    }

    fn of_column(run: &Run, column: &batch::Column, keys_max: usize) -> Option<Keys> {
        let rows = 0..column.len();
        let (Data::Numbers(Kind::Int, integers), 1..) = (&column.data, keys_max) else {
            return Keys::of_values(run, rows.map(|row| column.datum(row)), keys_max);
        };
        let keys_max = keys_max
            .min(INTEGER_KEYS_MAX)
            .min(run.memory.for_pushed() / MEMORY_BYTES_PER_INTEGER);
        let keys = match rows.clone().any(|row| column.is_null(row)) {
            true => {
                let present = rows.filter(|row| !column.is_null(*row));
                distinct_integers(&Vec::from_iter(present.map(|row| integers[row])), keys_max)
            }
            false => distinct_integers(integers, keys_max),
        };
        keys.map(Keys::Integers)
    }
}

/// Says that the reader discards each row whose value in `slot` is not among `keys`.
#[derive(Clone)]
pub(crate) struct KeyFilter {
    pub slot: Slot,
    pub keys: Arc<Keys>,
}

impl KeyFilter {
    /// The filters for the side of a join that is read second, from all rows of the first. Those begin with their keys.
    pub fn of_rows(run: &Run, join: &Join, rows: &Rows<'_>) -> Vec<KeyFilter> {
        KeyFilter::of_join(join, |position, keys_max| {
            Keys::of_values(run, rows.iter().map(|row| row[position].clone()), keys_max)
        })
    }

    /// As [`KeyFilter::of_rows`], from a column for each key.
    pub fn of_columns(run: &Run, join: &Join, keys: &[Arc<batch::Column>]) -> Vec<KeyFilter> {
        KeyFilter::of_join(join, |position, keys_max| {
            Keys::of_column(run, &keys[position], keys_max)
        })
    }

    /// `keys_of` gives the values of the key at a position, unless they are more than a limit.
    fn of_join(join: &Join, keys_of: impl Fn(usize, usize) -> Option<Keys>) -> Vec<KeyFilter> {
        let mut filters: Vec<KeyFilter> = Vec::new();
        let pairs = join.keys.iter().zip(&join.filters.keys_max);
        for (position, ((left, right), keys_max)) in pairs.enumerate() {
            let target = if join.filters.from_left { right } else { left };
            if let Some(slot) = target.as_slot()
                && filters.iter().all(|known| known.slot != slot)
                && let Some(keys) = keys_of(position, *keys_max)
            {
                let keys = Arc::new(keys);
                filters.push(KeyFilter { slot, keys });
            }
        }
        filters
    }

    /// The same filters for other slots that have the same values, where there are such slots.
    pub fn renamed(filters: &[KeyFilter], rename: impl Fn(Slot) -> Option<Slot>) -> Vec<KeyFilter> {
        let renamed = |filter: &KeyFilter| {
            let (slot, keys) = (rename(filter.slot)?, filter.keys.clone());
            Some(KeyFilter { slot, keys })
        };
        filters.iter().filter_map(renamed).collect()
    }

    /// Adds it to a parallel query, if the storage layer compares the column's values as SQL does.
    pub fn push_down(&self, waiter: Timed<'_>, scan: &Scan, column: &SqlColumn) -> Option<Scan> {
        if !column.is_native() || matches!(column.stored, DataType::Float32 | DataType::Float64) {
            return None;
        }
        let (field, array) = match &*self.keys {
            Keys::Integers(keys) if column.stored.int_range().is_some() => {
                return scan.clone().join_integers(&column.name, (keys, NAME)).ok();
            }
            Keys::Integers(keys) => to_arrow(
                &Vec::from_iter(keys.iter().copied().map(Datum::Int)),
                column,
            )?,
            Keys::Values(keys) => to_arrow(keys, column)?,
        };
        let on = JoinOn {
            left: vec![Lowered::column(&column.name)],
            right: vec![Lowered::column(&column.name)],
            anti: false,
        };
        let arrays = std::iter::once(Ok(array));
        let joined = scan.clone().join_arrow(waiter, (field, NAME), arrays, &on);
        joined.ok()
    }
}

/// The keys that the column can hold, in its stored type.
fn to_arrow(keys: &[Datum], column: &SqlColumn) -> Option<(FieldRef, ArrayRef)> {
    let only = Column::new(0, column.name.clone(), column.stored, false);
    let schema = Schema::keyed_by_first(0, vec![only]).ok()?;
    let mut builder = BatchBuilder::new(&schema, None, keys.len().max(1)).ok()?;
    for value in keys.iter().filter_map(|key| key_value(column.stored, key)) {
        let is_taken = builder.append_row(&[value.as_ref()], &mut |_| Err(()));
        is_taken.ok().filter(|is_taken| *is_taken)?;
    }
    let batch = builder.finish().ok()?;
    Some((batch.schema().fields()[0].clone(), batch.column(0).clone()))
}
