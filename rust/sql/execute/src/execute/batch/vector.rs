//! Vectors, which pick rows of a column, and batches of them.
//!
//! A filter or a join copies no values. It only makes a new list of row numbers, which all vectors of one table share.
//! A value is fetched when an expression or the reader needs it.

use std::borrow::Cow;
use std::ops::Range;
use std::sync::Arc;

use aurora_datum::Datum;
use aurora_sql_plan::Slot;

use super::column::{Column, Data, Kind};

/// Row numbers, in any order and with repetitions.
pub(crate) type RowList = Arc<Vec<u32>>;

#[derive(Clone)]
enum Picks {
    Range(Range<usize>),
    Listed(RowList),
    /// The first row, so many times.
    Repeated(usize),
}

impl Picks {
    fn is_same(&self, other: &Picks) -> bool {
        match (self, other) {
            (Picks::Range(a), Picks::Range(b)) => a == b,
            (Picks::Listed(a), Picks::Listed(b)) => Arc::ptr_eq(a, b),
            _ => false,
        }
    }

    fn take(&self, rows: &RowList) -> Picks {
        Picks::Listed(match self {
            Picks::Repeated(_) => return Picks::Repeated(rows.len()),
            Picks::Range(range) if range.start == 0 => rows.clone(),
            Picks::Range(range) => {
                Arc::new(rows.iter().map(|row| row + range.start as u32).collect())
            }
            Picks::Listed(own) => Arc::new(rows.iter().map(|row| own[*row as usize]).collect()),
        })
    }

    fn slice(&self, rows: Range<usize>) -> Picks {
        match self {
            Picks::Range(own) => Picks::Range(own.start + rows.start..own.start + rows.end),
            Picks::Listed(own) => Picks::Listed(Arc::new(own[rows].to_vec())),
            Picks::Repeated(_) => Picks::Repeated(rows.len()),
        }
    }
}

/// One value for each row of a batch.
#[derive(Clone)]
pub(crate) struct Vector {
    pub column: Arc<Column>,
    picks: Picks,
}

impl From<Column> for Vector {
    fn from(column: Column) -> Vector {
        Vector::whole(Arc::new(column))
    }
}

impl Vector {
    pub fn whole(column: Arc<Column>) -> Vector {
        let picks = Picks::Range(0..column.len());
        Vector { column, picks }
    }

    pub fn listed(column: Arc<Column>, rows: RowList) -> Vector {
        let picks = Picks::Listed(rows);
        Vector { column, picks }
    }

    pub fn repeated(value: &Datum, count: usize) -> Vector {
        Vector {
            column: Arc::new(Column::of_values([value])),
            picks: Picks::Repeated(count),
        }
    }

    pub fn len(&self) -> usize {
        match &self.picks {
            Picks::Range(range) => range.len(),
            Picks::Listed(rows) => rows.len(),
            Picks::Repeated(count) => *count,
        }
    }

    /// Whether it was made from one value.
    #[inline]
    pub fn is_repeated(&self) -> bool {
        matches!(self.picks, Picks::Repeated(_))
    }

    /// The row of the column that has the value at an index.
    #[inline]
    pub fn row(&self, index: usize) -> usize {
        match &self.picks {
            Picks::Range(range) => range.start + index,
            Picks::Listed(rows) => rows[index] as usize,
            Picks::Repeated(_) => 0,
        }
    }

    #[inline]
    pub fn datum(&self, index: usize) -> Datum {
        self.column.datum(self.row(index))
    }

    /// See [`Column::read`].
    #[inline]
    pub fn read(&self, index: usize, value: &mut Datum) {
        self.column.read(self.row(index), value);
    }

    #[inline]
    pub fn is_null(&self, index: usize) -> bool {
        self.column.is_null(self.row(index))
    }

    pub fn datums(&self) -> impl Iterator<Item = Datum> {
        (0..self.len()).map(|index| self.datum(index))
    }

    /// Picks its entries from a list that has one for each row of the column.
    pub(super) fn gather<'a, T: Copy>(&self, entries: &'a [T]) -> Cow<'a, [T]> {
        match &self.picks {
            Picks::Range(range) => Cow::Borrowed(&entries[range.clone()]),
            Picks::Listed(rows) => rows.iter().map(|row| entries[*row as usize]).collect(),
            Picks::Repeated(count) => Cow::Owned(vec![entries[0]; *count]),
        }
    }

    /// Its values as numbers, if they have that form.
    pub fn numbers(&self) -> Option<(Kind, Cow<'_, [i64]>)> {
        match &self.column.data {
            Data::Numbers(kind, numbers) => Some((*kind, self.gather(numbers))),
            _ => None,
        }
    }

    /// Whether each value is null. It may be empty if none is.
    pub fn nulls(&self) -> Cow<'_, [bool]> {
        match self.column.nulls.is_empty() {
            true => Cow::Borrowed(&[]),
            false => self.gather(&self.column.nulls),
        }
    }

    /// As [`Vector::nulls`], for whether any of the vectors is null.
    pub fn any_nulls<'v>(vectors: impl IntoIterator<Item = &'v Vector>) -> Vec<bool> {
        let mut any = Vec::new();
        for nulls in vectors.into_iter().map(Vector::nulls) {
            any.resize(any.len().max(nulls.len()), false);
            any.iter_mut()
                .zip(&*nulls)
                .for_each(|(any, is_null)| *any |= is_null);
        }
        any
    }

    pub fn take(&self, rows: &RowList) -> Vector {
        Vector {
            column: self.column.clone(),
            picks: self.picks.take(rows),
        }
    }

    pub fn slice(&self, rows: Range<usize>) -> Vector {
        Vector {
            column: self.column.clone(),
            picks: self.picks.slice(rows),
        }
    }

    /// The most that [`Vector::append_to`] adds to the size of a column. Another form can turn all values into `Datum`s.
    pub fn bytes_for(&self, target: &Column) -> usize {
        let as_datums = |column: &Column, count: usize| match &column.data {
            Data::Numbers(..) => count * size_of::<Datum>(),
            Data::Texts(texts) => count * (2 * size_of::<Datum>() + texts.padding.unwrap_or(0)),
            Data::Values(..) => 0,
        };
        let is_same_form = match (&self.column.data, &target.data) {
            (Data::Numbers(own, _), Data::Numbers(kind, _)) => own == kind,
            (Data::Texts(own), Data::Texts(texts)) => own.padding == texts.padding,
            _ => false,
        };
        match is_same_form || target.len() == 0 {
            true => self.bytes(),
            false => {
                self.bytes()
                    + as_datums(&self.column, self.len())
                    + as_datums(target, target.len())
                    + target.len()
            }
        }
    }

    /// The size of a copy of its values.
    fn bytes(&self) -> usize {
        let rows = (0..self.len()).map(|index| self.row(index));
        let (each, more): (usize, usize) = match &self.column.data {
            Data::Numbers(..) => (size_of::<i64>(), 0),
            Data::Texts(texts) => (
                size_of::<usize>(),
                match &self.picks {
                    Picks::Range(range) => texts.bounds[range.end] - texts.bounds[range.start],
                    _ => rows.map(|row| texts.bytes(row).len()).sum(),
                },
            ),
            Data::Values(values, _) => (
                size_of::<Datum>(),
                rows.map(|row| values[row].heap_bytes()).sum(),
            ),
        };
        (each + size_of::<bool>()) * self.len() + more
    }

    /// The same values in adjacent rows, so that their next reader does not miss the CPU cache.
    pub fn compact(self) -> Vector {
        if !matches!(self.picks, Picks::Listed(_)) {
            return self;
        }
        let mut column = Column::default();
        self.append_to(&mut column);
        column.into()
    }

    pub fn append_to(&self, target: &mut Column) {
        let before = target.len();
        if before == 0 {
            *target = self.column.empty_like();
        }
        match (&mut target.data, &self.column.data) {
            (Data::Numbers(kind, all), Data::Numbers(own, numbers)) if kind == own => {
                all.extend_from_slice(&self.gather(numbers));
            }
            (Data::Texts(all), Data::Texts(texts)) if all.padding == texts.padding => {
                if let Picks::Range(rows) = &self.picks {
                    all.extend(texts, rows.clone());
                } else {
                    all.bounds.reserve(self.len());
                    (0..self.len()).for_each(|index| all.push(texts.get(self.row(index))));
                }
            }
            _ => return self.datums().for_each(|value| target.push(&value)),
        }
        let nulls = self.nulls();
        if nulls.contains(&true) {
            target.nulls.resize(before, false);
            target.nulls.extend_from_slice(&nulls);
        } else if !target.nulls.is_empty() {
            target.nulls.resize(before + self.len(), false);
        }
    }
}

/// Some rows, as a vector for each slot. A slot that it lacks belongs to an outer row.
#[derive(Clone, Default)]
pub(crate) struct Batch {
    pub len: usize,
    /// `None` for a value that the reader has asked for by its expression.
    pub slots: Vec<Option<Slot>>,
    pub vectors: Vec<Vector>,
}

impl Batch {
    pub fn new(len: usize) -> Batch {
        Batch {
            len,
            ..Batch::default()
        }
    }

    /// Whole columns, without slots.
    pub fn of_columns(len: usize, columns: Vec<Column>) -> Batch {
        Batch {
            len,
            slots: vec![None; columns.len()],
            vectors: columns.into_iter().map(Into::into).collect(),
        }
    }

    /// Adds a vector, or replaces the one of its slot.
    pub fn push(&mut self, slot: Option<Slot>, vector: Vector) {
        if let Some(at) = self
            .slots
            .iter()
            .position(|own| slot.is_some() && *own == slot)
        {
            self.vectors[at] = vector;
        } else {
            self.slots.push(slot);
            self.vectors.push(vector);
        }
    }

    pub fn vector(&self, slot: Slot) -> Option<&Vector> {
        let at = self.slots.iter().position(|own| *own == Some(slot))?;
        Some(&self.vectors[at])
    }

    /// Writes the values of a row to their slots.
    #[inline]
    pub fn write_row(&self, index: usize, slots: &mut [Datum]) {
        for (slot, vector) in self.slots.iter().zip(&self.vectors) {
            if let Some(slot) = slot {
                vector.read(index, &mut slots[*slot]);
            }
        }
    }

    /// The listed rows.
    pub fn take(&self, rows: Vec<u32>) -> Batch {
        if rows.len() == self.len && rows.iter().zip(0..).all(|(row, index)| *row == index) {
            return self.clone();
        }
        let rows = Arc::new(rows);
        self.with_picks(rows.len(), |picks| picks.take(&rows))
    }

    pub fn slice(&self, rows: Range<usize>) -> Batch {
        self.with_picks(rows.len(), |picks| picks.slice(rows.clone()))
    }

    /// The rows in which none of the vectors at these positions is null.
    pub fn without_nulls(self, positions: &[usize]) -> Batch {
        let nulls = Vector::any_nulls(positions.iter().map(|at| &self.vectors[*at]));
        match nulls.contains(&true) {
            true => self.take(rows_where(&nulls, |is_null| !is_null)),
            false => self,
        }
    }

    /// The size of a copy of its values.
    pub fn bytes(&self) -> usize {
        self.vectors.iter().map(Vector::bytes).sum()
    }

    /// See [`Vector::compact`].
    pub fn compact(self) -> Batch {
        let vectors = self.vectors.into_iter().map(Vector::compact).collect();
        Batch { vectors, ..self }
    }

    fn with_picks(&self, len: usize, change: impl Fn(&Picks) -> Picks) -> Batch {
        let mut vectors: Vec<Vector> = Vec::with_capacity(self.vectors.len());
        for vector in &self.vectors {
            let mut done = self.vectors.iter().zip(&vectors);
            let picks = match done.find(|(old, _)| old.picks.is_same(&vector.picks)) {
                Some((_, new)) => new.picks.clone(),
                None => change(&vector.picks),
            };
            let column = vector.column.clone();
            vectors.push(Vector { column, picks });
        }
        let slots = self.slots.clone();
        Batch {
            len,
            slots,
            vectors,
        }
    }
}

/// The positions of the entries that pass a test.
#[inline]
pub(crate) fn rows_where<T: Copy>(entries: &[T], test: impl Fn(T) -> bool) -> Vec<u32> {
    // Writing every position and counting only those that pass needs no branch, which the CPU could not predict.
    let (mut rows, mut count) = (vec![0; entries.len()], 0);
    for (row, entry) in entries.iter().enumerate() {
        rows[count] = row as u32;
        count += usize::from(test(*entry));
    }
    rows.truncate(count);
    rows
}
