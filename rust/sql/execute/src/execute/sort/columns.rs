//! A stable sort of rows that are stored by column. It reads only the keys, and moves no values.

use std::cmp::Ordering;
use std::sync::Arc;

use aurora_datum::Result;

use super::packed::PackedKeys;
use super::places::sort_places;
use super::sorter::{Direction, Sorted, Sorter};
use crate::execute::batch::{
    Batch, Collected, Column, Data, KeyTable, KeyedLayout, Vector, compare_within, drain, hash_rows,
};
use crate::execute::env::Env;
use crate::execute::operator::Node;

/// About the most that the sort takes for a row.
pub(in crate::execute) const SORT_BYTES_PER_ROW: usize = 40;
/// Texts are replaced by their ranks if each occurs so often on average.
const REPEATS_MIN: usize = 4;

pub(in crate::execute) enum SortInput<'p, C> {
    Columns(C),
    /// It did not fit in memory. A row has the keys, then the kept slots.
    Rows(Sorted<'p>),
}

impl<'p, C> SortInput<'p, C> {
    pub fn and_then<D>(self, sort: impl FnOnce(C) -> Result<D>) -> Result<SortInput<'p, D>> {
        match self {
            SortInput::Columns(columns) => sort(columns).map(SortInput::Columns),
            SortInput::Rows(rows) => Ok(SortInput::Rows(rows)),
        }
    }
}

/// Reads an open input in batches. Once `append` finds no room for one, all rows go to the `sorter`.
pub(in crate::execute) fn collect_for_sort<'p>(
    env: &mut Env<'_, 'p>,
    input: &mut Node<'p>,
    (layout, row_bytes): (&KeyedLayout<'p>, usize),
    mut sorter: Sorter<'p>,
    mut append: impl FnMut(&mut Collected<'p>, &Batch) -> Result<bool>,
) -> Result<SortInput<'p, Collected<'p>>> {
    let mut collected = Some(Collected::new(env.run, layout.outputs.len(), row_bytes));
    let row = layout.row_columns();
    let mut sort_by_rows = |env: &mut Env<'_, 'p>, batch: &Batch| {
        (0..batch.len).try_for_each(|index| {
            env.tick()?;
            sorter.push(
                env.waiter,
                row.iter().map(|at| batch.vectors[*at].datum(index)),
            )
        })
    };
    let take = |env: &mut Env<'_, 'p>, batch| {
        if let Some(rows) = &mut collected
            && append(rows, &batch)?
        {
            return Ok(());
        }
        if let Some((held, _reserved)) = collected.take().map(Collected::into_batch) {
            let _spilling = aurora_memory::Spilling::begin();
            sort_by_rows(env, &held)?;
        }
        sort_by_rows(env, &batch)
    };
    drain(env, input, layout.outputs.clone(), Batch::compact, take)?;
    match collected {
        Some(rows) => Ok(SortInput::Columns(rows)),
        None => sorter.finish(env.waiter).map(SortInput::Rows),
    }
}

/// The numbers of `len` rows, in the order of their keys.
pub(in crate::execute) fn sort_columns(
    env: &Env<'_, '_>,
    mut keys: &[(Arc<Column>, Direction)],
    len: usize,
) -> Result<Vec<u32>> {
    // The sort is stable, so a last key that is in order already, such as a table's own, decides nothing.
    while let [others @ .., (column, direction)] = keys
        && !direction.descending
        && !column.has_nulls()
        && sortable_numbers(column).is_some_and(<[i64]>::is_sorted)
    {
        keys = others;
    }
    if keys.is_empty() {
        return Ok((0..len as u32).collect());
    }
    let mut packed = PackedKeys::new(len);
    for (column, direction) in keys {
        env.check_interrupt()?;
        if !packed.has_room() {
            packed.is_exact = false;
        } else if let Some(numbers) = sortable_numbers(column) {
            packed.add_numbers(
                |row| (!column.is_null(row)).then(|| numbers[row]),
                *direction,
            );
        } else if let Some(ranks) = text_ranks(env, column, *direction)? {
            packed.add_numbers(|row| Some(ranks[row].into()), Direction::default());
        } else {
            packed.add_values(|row| column.datum(row), *direction);
        }
    }
    let places = sort_places(env.run, env.waiter, packed, |a, b| {
        compare_in_columns(
            keys.iter()
                .map(|(column, direction)| (&**column, *direction)),
            a,
            b,
        )
    })?;
    Ok(places.iter().map(|(_, row)| *row as u32).collect())
}

/// Compares two rows by some of their columns.
#[inline]
pub(super) fn compare_in_columns<'c>(
    keys: impl Iterator<Item = (&'c Column, Direction)>,
    a: usize,
    b: usize,
) -> Ordering {
    let mut orderings = keys.map(|(column, direction)| {
        direction.apply(
            compare_within(column, a, b),
            column.is_null(a) || column.is_null(b),
        )
    });
    orderings
        .find(|ordering| ordering.is_ne())
        .unwrap_or(Ordering::Equal)
}

fn sortable_numbers(column: &Column) -> Option<&[i64]> {
    match &column.data {
        Data::Numbers(kind, numbers) if kind.sorts_like(numbers) => Some(numbers),
        _ => None,
    }
}

/// The rank of each text among the distinct ones, if those are few. Unlike a prefix, it leaves bits for the next key.
fn text_ranks(
    env: &Env<'_, '_>,
    column: &Arc<Column>,
    direction: Direction,
) -> Result<Option<Vec<u32>>> {
    if !matches!(column.data, Data::Texts(_)) {
        return Ok(None);
    }
    let (mut table, mut numbers) = (KeyTable::new(1), Vec::new());
    for rows in env.run.batch_ranges(0..column.len()) {
        env.check_interrupt()?;
        let texts = [Vector::whole(column.clone()).slice(rows.clone())];
        numbers.extend(table.number(&texts, &hash_rows(&texts, rows.len()), true));
        if table.len() > column.len() / REPEATS_MIN || env.run.memory.is_crowded_by(table.bytes()) {
            return Ok(None);
        }
    }
    let mut ranks = vec![0; table.len()];
    let distinct = [(Arc::new(table.columns.remove(0)), direction)];
    for (number, rank) in sort_columns(env, &distinct, ranks.len())?
        .into_iter()
        .zip(0..)
    {
        ranks[number as usize] = rank;
    }
    numbers
        .iter_mut()
        .for_each(|number| *number = ranks[*number as usize]);
    Ok(Some(numbers))
}
