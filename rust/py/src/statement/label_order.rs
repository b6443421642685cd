//! Reads an index or a primary key in the order of an enum, although it holds the texts of the labels.
//!
//! SQL stores an enum so, because a new label then changes no index. The range is read as one range for each label. That
//! works if the enum is the first column on which the bounds do not agree.

use std::ops::Bound::{Excluded, Included, Unbounded};

use aurora_datum::Type;
use aurora_engine::{RangeSpec, Table};
use aurora_page::KeyBuf;
use pyo3::prelude::*;
use pyo3::types::{PyString, PyTuple};

use crate::exceptions::invalid_argument;
use crate::statement::range::RangeArgs;
use crate::table::handle::PyTable;
use crate::table::index::PyIndex;

fn values_of<'py>(bound: Option<&Bound<'py, PyAny>>) -> Vec<Bound<'py, PyAny>> {
    match bound.map(|bound| (bound, bound.cast::<PyTuple>())) {
        Some((_, Ok(values))) => values.iter().collect(),
        Some((value, Err(_))) => vec![value.clone()],
        None => Vec::new(),
    }
}

/// False only if no column holds the labels of an enum.
#[inline]
fn may_have_labels(table: &Table) -> bool {
    let mut declarations = table.definition.declarations.values();
    declarations.any(|of| !of.sql_type.is_empty() && of.chars_max.is_none())
}

/// If a part of an index, or else of the stored key, holds the texts of an enum: its labels in their order, and whether
/// the part descends.
fn labels_of(table: &Table, index: Option<&PyIndex>, part: usize) -> Option<(Vec<String>, bool)> {
    let (position, descending) = match index {
        Some(index) => index.column_part(table, part)?,
        None => (table.schema.key().get(part)).map(|of| (of.column, of.descending))?,
    };
    let declared = &table.declaration(usize::from(position))?.sql_type;
    let Type::Enum(of) = aurora_sql::declared_type(declared)?.0.base() else {
        return None;
    };
    Some((of.texts().cloned().collect(), descending))
}

/// The ranges that together read `range` of an index, or else of the table's stored key, in the order of an enum. `None`
/// if it has that order by itself.
pub fn by_labels<'py>(
    py: Python<'py>,
    (handle, index): (&PyTable, Option<&PyIndex>),
    args: &RangeArgs<'_, 'py>,
    range: &RangeSpec,
) -> PyResult<Option<Vec<RangeSpec>>> {
    let table = &*handle.table;
    if !may_have_labels(table) || index.is_some_and(|of| !of.is_ordered()) {
        return Ok(None);
    }
    let encode = |values: &[Bound<'py, PyAny>]| {
        let values = PyTuple::new(py, values)?.into_any();
        index.map_or_else(|| handle.bound(&values), |index| index.bound(&values))
    };
    let (lo, hi) = (
        values_of(args.prefix.or(args.lo)),
        values_of(args.prefix.or(args.hi)),
    );
    let mut fixed = 0;
    while fixed < lo.len().min(hi.len()) && encode(&lo[..=fixed])? == encode(&hi[..=fixed])? {
        fixed += 1;
    }
    let is_empty = args.hi.is_some() && hi.len() == fixed;
    let Some((labels, descending)) = labels_of(table, index, fixed).filter(|_| !is_empty) else {
        return Ok(None);
    };
    let key_of = |label: Option<&str>| {
        let label = label.map_or_else(
            || py.None().into_bound(py),
            |of| PyString::new(py, of).into_any(),
        );
        encode(&[&lo[..fixed], &[label][..]].concat())
    };
    let keys = labels.iter().map(|label| key_of(Some(label.as_str())));
    let mut keys: Vec<KeyBuf> = keys.collect::<PyResult<_>>()?;
    if descending {
        keys.reverse();
    }
    // A column that is not nullable has no key for a null.
    if let Ok(null) = key_of(None) {
        let is_last = descending || index.is_some_and(|of| of.has_nulls_last);
        keys.insert(if is_last { keys.len() } else { 0 }, null);
    }
    let place = |name: &str, values: &[Bound<'py, PyAny>]| -> PyResult<Option<usize>> {
        let Some(label) = values.get(fixed) else {
            return Ok(None);
        };
        let key = encode(&values[..=fixed])?;
        let found = keys.iter().position(|own| *own == key);
        found
            .map(Some)
            .ok_or_else(|| invalid_argument(name, "a label of the enum", label))
    };
    let (first, last) = (place("lo", &lo)?, place("hi", &hi)?);
    let between = |low, high| RangeSpec {
        low,
        high,
        ..range.clone()
    };
    let mut parts = Vec::new();
    let end = last.map_or(keys.len(), |last| last + 1);
    for (at, key) in keys.iter().enumerate().take(end).skip(first.unwrap_or(0)) {
        let own = || Included(key.clone());
        let low = if Some(at) == first {
            range.low.clone()
        } else {
            own()
        };
        let high = if Some(at) == last {
            range.high.clone()
        } else {
            own()
        };
        parts.push(between(low, high));
    }
    if last.is_none() {
        // Earlier releases stored any text. Such rows come last.
        let end = if fixed == 0 {
            Unbounded
        } else {
            Included(encode(&lo[..fixed])?)
        };
        keys.sort();
        let inner = keys.iter().cloned().map(Excluded);
        let lows = std::iter::once(end.clone()).chain(inner.clone());
        parts.extend(
            lows.zip(inner.chain([end]))
                .map(|(low, high)| between(low, high)),
        );
    }
    if parts.is_empty() {
        // `lo` comes after `hi`.
        parts.push(between(range.low.clone(), Excluded(encode(&lo)?)));
    }
    if range.reverse {
        parts.reverse();
    }
    Ok(Some(parts))
}
