//! Any number of rows, of which only the first stay in memory.

use aurora_datum::{Datum, Result};
use aurora_sql_plan::{Query, Slot};

use super::RowFile;
use crate::execute::env::{Env, Run};
use crate::execute::operator::Node;
use crate::execute::rows::Rows;

/// Rows of one width that are appended, and read by their index. Reading them in order is fast.
pub(in crate::execute) struct RowQueue<'p> {
    run: &'p Run,
    width: usize,
    len: usize,
    first: Rows<'p>,
    rest: Option<Box<RowFile>>,
}

impl<'p> RowQueue<'p> {
    pub fn new(run: &'p Run, width: usize) -> RowQueue<'p> {
        RowQueue {
            run,
            width,
            len: 0,
            first: Rows::new(&run.memory, width),
            rest: None,
        }
    }

    /// Runs a query to its end.
    pub fn of_query(env: &mut Env<'_, 'p>, query: &'p Query) -> Result<RowQueue<'p>> {
        RowQueue::first_of(env, query, usize::MAX)
    }

    /// The same, but stops after `rows_max` rows.
    pub fn first_of(
        env: &mut Env<'_, 'p>,
        query: &'p Query,
        rows_max: usize,
    ) -> Result<RowQueue<'p>> {
        let mut root = Node::new(env.run, &query.plan);
        root.open(env)?;
        let mut rows = RowQueue::new(env.run, query.slots.len());
        while rows.len() < rows_max && root.next(env)? {
            rows.push_slots(env.slots, &query.slots)?;
        }
        Ok(rows)
    }

    /// Keeps some slots of the remaining rows of an open operator.
    pub fn rest_of(
        env: &mut Env<'_, 'p>,
        input: &mut Node<'p>,
        slots: &[Slot],
    ) -> Result<RowQueue<'p>> {
        let mut rows = RowQueue::new(env.run, slots.len());
        while input.next(env)? {
            rows.push_slots(env.slots, slots)?;
        }
        Ok(rows)
    }

    pub fn len(&self) -> usize {
        self.len
    }

    pub fn clear(&mut self) {
        self.first.clear();
        (self.len, self.rest) = (0, None);
    }

    pub fn is_spilled(&self) -> bool {
        self.rest.is_some()
    }

    /// The size of the first rows, which stay in memory.
    pub fn memory_bytes(&self) -> usize {
        self.first.bytes()
    }

    #[inline]
    pub fn push(&mut self, row: impl IntoIterator<Item = Datum>) -> Result<()> {
        if self.len > 0 && self.rest.is_none() {
            self.spill_if_full();
        }
        self.len += 1;
        match &mut self.rest {
            None if self.width == 0 => Ok(()),
            None => self.first.push(row),
            Some(rest) => rest.push(row),
        }
    }

    #[inline]
    pub fn push_slots(&mut self, slots: &[Datum], sources: &[Slot]) -> Result<()> {
        self.push(sources.iter().map(|slot| slots[*slot].clone()))
    }

    fn spill_if_full(&mut self) {
        if self.first.bytes() > self.run.memory.for_buffers() / 2 || self.first.is_full() {
            self.rest = Some(Box::new(RowFile::of_statement(self.run, self.width)));
        }
    }

    /// As `push`, for rows that are read many times. All stay in memory while they fit, and then all move to the file.
    #[inline]
    pub fn hold(
        &mut self,
        env: &mut Env<'_, 'p>,
        row: impl IntoIterator<Item = Datum>,
    ) -> Result<()> {
        if self.rest.is_none() && self.first.is_full() {
            self.spill_all(env)?;
        }
        self.len += 1;
        match &mut self.rest {
            None => self.first.push(row),
            Some(rest) => rest.push(row),
        }
    }

    #[cold]
    fn spill_all(&mut self, env: &mut Env<'_, 'p>) -> Result<()> {
        let _spilling = aurora_memory::Spilling::begin();
        let mut file = RowFile::of_statement(self.run, self.width);
        for row in self.first.iter() {
            env.tick()?;
            file.push(row.iter().cloned())?;
        }
        self.first.clear();
        self.rest = Some(Box::new(file));
        Ok(())
    }

    /// Hands its rows over to another statement.
    pub fn move_to<'q>(&mut self, run: &'q Run) -> Result<RowQueue<'q>> {
        let mut first = Rows::new(&run.memory, self.width);
        self.first
            .iter()
            .try_for_each(|row| first.push(row.iter().cloned()))?;
        Ok(RowQueue {
            run,
            width: self.width,
            len: std::mem::take(&mut self.len),
            first,
            rest: self.rest.take(),
        })
    }

    #[inline]
    pub fn row(&mut self, index: usize) -> Result<&[Datum]> {
        match &mut self.rest {
            Some(rest) if index >= self.first.len() => rest.row(index - self.first.len()),
            _ if self.width == 0 => Ok(&[]),
            _ => Ok(self.first.row(index)),
        }
    }
}
