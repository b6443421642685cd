//! Rows that are the same in every run, with an index for each search of their keys.

use std::cmp::Reverse;
use std::collections::BinaryHeap;
use std::sync::Arc;

use aurora_datum::{Datum, Result, SqlState};
use aurora_sql_plan::{KeySearch, Plan, Slot, Wanted};

use crate::execute::batch::{
    Batch, Collected, Column, INDEX_BYTES_PER_ROW, JoinIndex, KeyedLayout, Output, ROWS_MAX,
};
use crate::execute::env::{Env, Run, address};
use crate::execute::rows::Reservation;

/// Turns an error into `None`, because plain runs might avoid it. They compute a key only for the rows that reach it.
pub(in crate::execute) fn unless_failed<T>(result: Result<Option<T>>) -> Result<Option<T>> {
    /// A lost connection, a rollback, a cancel or shutdown, an I/O error and an internal error.
    const FATAL_CLASSES: [&str; 5] = ["08", "40", "57", "58", "XX"];
    let is_fatal = |state: SqlState| FATAL_CLASSES.iter().any(|of| state.0.starts_with(of));
    match result {
        Err(error) if !is_fatal(error.state()) => Ok(None),
        result => result,
    }
}

/// Collects the rows of a [`Table`].
pub(in crate::execute) struct Loader<'p> {
    layout: KeyedLayout<'p>,
    /// No search finds a row that has a null in one of these columns.
    not_null: Vec<usize>,
    rows: Collected<'p>,
}

impl<'p> Loader<'p> {
    pub fn new(run: &'p Run, searches: &[KeySearch<'p>], keep: &[Slot]) -> Loader<'p> {
        let keys = || searches.iter().flat_map(|of| &of.keys);
        let layout = KeyedLayout::new(keys().map(|(key, _)| *key), keep);
        let not_null = (keys().zip(&layout.keys))
            .filter(|((_, wanted), _)| searches.len() == 1 && !matches!(wanted, Wanted::Same(_)));
        let row_bytes = INDEX_BYTES_PER_ROW * searches.len();
        Loader {
            not_null: not_null.map(|(_, column)| *column).collect(),
            rows: Collected::new(run, layout.outputs.len(), row_bytes),
            layout,
        }
    }

    /// The columns that each batch must have.
    pub fn outputs(&self) -> &[Output<'p>] {
        &self.layout.outputs
    }

    /// Adds the rows if they fit in memory. Returns whether they do.
    pub fn append(&mut self, run: &Run, batch: Batch) -> Result<bool> {
        self.rows.append(run, &batch.without_nulls(&self.not_null))
    }

    /// Indexes the elements of the arrays in a column. `None` if they do not fit in memory.
    fn index_elements(&mut self, env: &mut Env<'_, 'p>, at: usize) -> Result<Option<Index>> {
        let (mut elements, mut owners) = (Column::default(), Vec::new());
        let mut bytes = 0;
        for row in 0..self.rows.len {
            env.tick()?;
            let Datum::Array(array) = self.rows.columns[at].datum(row) else {
                continue;
            };
            for item in array.items().iter().filter(|item| !item.is_null()) {
                elements.push(item);
                owners.push(row as u32);
            }
            bytes = elements.bytes() + owners.len() * (INDEX_BYTES_PER_ROW + size_of::<u32>());
            if owners.len() >= ROWS_MAX || env.run.memory.is_crowded_by(bytes) {
                return Ok(None);
            }
        }
        self.rows.reserved.grow(bytes)?;
        let keys = JoinIndex::new(env, &[&elements], false)?;
        let kept_bytes = keys.bytes() + size_of_val(&owners[..]);
        self.rows.reserved.shrink(bytes.saturating_sub(kept_bytes));
        let owners = Some(owners);
        Ok(Some(Index { keys, owners }))
    }

    /// `None` if an index does not fit in memory. EXPLAIN shows the number of rows under `plan`.
    pub fn finish(
        mut self,
        env: &mut Env<'_, 'p>,
        searches: &[KeySearch<'p>],
        plan: &Plan,
    ) -> Result<Option<Table<'p>>> {
        let (mut indexes, mut columns) = (Vec::new(), self.layout.keys.clone().into_iter());
        for search in searches {
            let own = Vec::from_iter(columns.by_ref().take(search.keys.len()));
            indexes.push(if search.has_array_key() {
                let Some(index) = self.index_elements(env, own[0])? else {
                    return Ok(None);
                };
                index
            } else {
                let keys = self.rows.index(env, &own, false, 0)?;
                Index { keys, owners: None }
            });
        }
        if env.run.analyze {
            env.caches.counts.entry(address(plan)).or_default().hashed = Some(self.rows.len);
        }
        Ok(Some(Table {
            indexes,
            columns: self.layout.keys_and_kept(self.rows.columns).1,
            cursors: BinaryHeap::new(),
            last_row: None,
            key: Vec::new(),
            _reserved: self.rows.reserved,
        }))
    }
}

struct Index {
    keys: JoinIndex,
    /// If the keys are the elements of arrays, the row of each.
    owners: Option<Vec<u32>>,
}

impl Index {
    fn row(&self, position: u32) -> u32 {
        let entry = self.keys.row(position);
        (self.owners.as_ref()).map_or(entry, |owners| owners[entry as usize])
    }
}

/// The rows of one key that a run has still to try.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Cursor {
    /// The row at `position`. It comes first, because it decides the order.
    row: u32,
    index: usize,
    position: u32,
    end: u32,
}

pub(in crate::execute) struct Table<'p> {
    /// For each search of the keys.
    indexes: Vec<Index>,
    /// For each kept slot.
    columns: Vec<Arc<Column>>,
    /// Merging the cursors gives the rows in their former order.
    cursors: BinaryHeap<Reverse<Cursor>>,
    /// Several cursors can have the same row, and an array can repeat an element.
    last_row: Option<u32>,
    key: Vec<Datum>,
    _reserved: Reservation<'p>,
}

impl<'p> Table<'p> {
    /// Begins a run. Returns how many rows it has to try, or `None` if the outer row rules out none of them.
    pub fn find(
        &mut self,
        env: &mut Env<'_, 'p>,
        searches: &[KeySearch<'p>],
    ) -> Result<Option<usize>> {
        self.cursors.clear();
        self.last_row = None;
        'searches: for (index, of) in searches.iter().enumerate() {
            for guard in &of.guards {
                if env.test(guard)? != Some(true) {
                    continue 'searches;
                }
            }
            if of.keys.is_empty() {
                return Ok(None);
            }
            self.add_matches(env, index, of)?;
        }
        let lengths = self.cursors.iter().map(|Reverse(of)| of.end - of.position);
        Ok(Some(lengths.map(|len| len as usize).sum()))
    }

    fn add_matches(
        &mut self,
        env: &mut Env<'_, 'p>,
        index: usize,
        search: &KeySearch<'p>,
    ) -> Result<()> {
        self.key.clear();
        let mut elements = None;
        for (at, (_, wanted)) in search.keys.iter().enumerate() {
            let value = match *wanted {
                Wanted::True => Datum::Bool(true),
                Wanted::Equal(value)
                | Wanted::Same(value)
                | Wanted::Element(value)
                | Wanted::Holding(value) => env.value(value)?,
            };
            match (wanted, &value) {
                (Wanted::Element(_), Datum::Array(array)) => elements = Some((at, array.clone())),
                (Wanted::Equal(_) | Wanted::Element(_), Datum::Null) => return Ok(()),
                _ => {}
            }
            self.key.push(value);
        }
        let Some((at, array)) = elements else {
            self.add_cursor(index, self.indexes[index].keys.number_with_nulls(&self.key));
            return Ok(());
        };
        let mut numbers = Vec::new();
        for item in array.items().iter().filter(|item| !item.is_null()) {
            env.tick()?;
            self.key[at] = item.clone();
            numbers.push(self.indexes[index].keys.number_with_nulls(&self.key));
        }
        numbers.sort_unstable();
        numbers.dedup();
        (numbers.into_iter()).for_each(|number| self.add_cursor(index, number));
        Ok(())
    }

    /// For the rows whose key has this number.
    fn add_cursor(&mut self, index: usize, number: u32) {
        let positions = self.indexes[index].keys.positions(number);
        self.push(index, positions.start, positions.end);
    }

    fn push(&mut self, index: usize, position: u32, end: u32) {
        if position < end {
            self.cursors.push(Reverse(Cursor {
                row: self.indexes[index].row(position),
                index,
                position,
                end,
            }));
        }
    }

    /// Writes the run's next row to the slots. It may only have the hash of a wanted key.
    pub fn next(&mut self, env: &mut Env<'_, 'p>, keep: &[Slot]) -> Result<bool> {
        while let Some(Reverse(cursor)) = self.cursors.pop() {
            env.tick()?;
            self.push(cursor.index, cursor.position + 1, cursor.end);
            if self.last_row.replace(cursor.row) != Some(cursor.row) {
                for (slot, column) in keep.iter().zip(&self.columns) {
                    env.slots[*slot] = column.datum(cursor.row as usize);
                }
                return Ok(true);
            }
        }
        Ok(false)
    }
}
