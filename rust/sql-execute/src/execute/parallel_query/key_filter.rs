//! The keys of one side of a hash join, as a filter for the scans of the other side.

use std::sync::Arc;

use arrow_array::ArrayRef;
use arrow_schema::FieldRef;
use aurora_datum::Datum;
use aurora_page::{Column, DataType, Schema};
use aurora_scan::BatchBuilder;
use aurora_scan::expr::Expr as Lowered;
use aurora_session::{JoinOn, Scan};
use rustc_hash::FxHashSet;

use crate::catalog::{SqlColumn, key_value};
use crate::execute::env::Run;
use crate::execute::host::Timed;
use crate::plan::{Expr, Slot};

/// More keys take longer to collect than their filter saves.
pub(crate) const KEYS_MAX: usize = 1 << 20;
/// A filter has at most one key for so many bytes of the memory limit.
const MEMORY_BYTES_PER_KEY: usize = 512;

/// Says that the reader discards each row whose value in `slot` is not among `keys`.
#[derive(Clone)]
pub(crate) struct KeyFilter {
    pub slot: Slot,
    pub keys: Arc<Vec<Datum>>,
}

impl KeyFilter {
    /// `None` if `target` is not a column, or if there are more than `keys_max` distinct values.
    pub fn new<'v>(
        run: &Run,
        target: &Expr,
        values: impl Iterator<Item = &'v Datum>,
        keys_max: usize,
    ) -> Option<KeyFilter> {
        let slot = target.as_slot()?;
        let keys_max = keys_max
            .min(KEYS_MAX)
            .min(run.memory.for_pushed() / MEMORY_BYTES_PER_KEY);
        // Integers are the usual keys, and a set of them need not fetch the values that it compares.
        let (mut integers, mut others) = (FxHashSet::default(), FxHashSet::default());
        let mut keys = Vec::new();
        for value in values {
            let is_new = match value {
                Datum::Null => false,
                Datum::Int(value) => integers.insert(*value),
                value => others.insert(value),
            };
            if is_new {
                if keys.len() == keys_max {
                    return None;
                }
                keys.push(value.clone());
            }
        }
        let keys = Arc::new(keys);
        Some(KeyFilter { slot, keys })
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
        let (field, array) = self.to_arrow(column)?;
        let on = JoinOn {
            left: vec![Lowered::column(&column.name)],
            right: vec![Lowered::column(&column.name)],
            anti: false,
        };
        let arrays = std::iter::once(Ok(array));
        let joined = scan
            .clone()
            .join_arrow(waiter, (field, "a hash join"), arrays, &on);
        joined.ok()
    }

    /// The keys that the column can hold, in its stored type.
    fn to_arrow(&self, column: &SqlColumn) -> Option<(FieldRef, ArrayRef)> {
        let only = Column::new(0, column.name.clone(), column.stored, false);
        let schema = Schema::keyed_by_first(0, vec![only]).ok()?;
        let mut builder = BatchBuilder::new(&schema, None, self.keys.len().max(1)).ok()?;
        for value in self
            .keys
            .iter()
            .filter_map(|key| key_value(column.stored, key))
        {
            let is_taken = builder.append_row(&[value.as_ref()], &mut |_| Err(()));
            is_taken.ok().filter(|is_taken| *is_taken)?;
        }
        let batch = builder.finish().ok()?;
        Some((batch.schema().fields()[0].clone(), batch.column(0).clone()))
    }
}
