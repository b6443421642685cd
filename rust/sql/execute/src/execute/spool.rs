//! Keeps the rows of an operator for readers that need them again.

use aurora_datum::{Error, Result, SqlState};
use aurora_sql_plan::Slot;

use super::env::{Env, Run};
use super::operator::Node;
use super::rows::restore;
use super::spill::RowQueue;

/// The rows of an operator that runs once, and only as far as they are read.
pub(super) struct Spool<'p> {
    input: Node<'p>,
    slots: &'p [Slot],
    rows: RowQueue<'p>,
    has_begun: bool,
    /// One reader may ignore an error from rows that it has read in advance. Any other that gets so far must meet it too.
    failure: Option<Error>,
}

impl<'p> Spool<'p> {
    pub fn new(run: &'p Run, input: Node<'p>, slots: &'p [Slot]) -> Spool<'p> {
        Spool {
            input,
            slots,
            rows: RowQueue::new(run, slots.len()),
            has_begun: false,
            failure: None,
        }
    }

    /// Opens the operator before the first `read`, to see how it gives its rows.
    pub fn begin(&mut self, env: &mut Env<'_, 'p>) -> Result<&mut Node<'p>> {
        self.has_begun = true;
        self.input.open(env).inspect_err(|error| self.fail(error))?;
        Ok(&mut self.input)
    }

    pub fn into_input(self) -> Node<'p> {
        self.input
    }

    /// Writes a row to `targets`. Each reader asks for the rows in order.
    pub fn read(&mut self, env: &mut Env<'_, 'p>, index: usize, targets: &[Slot]) -> Result<bool> {
        env.tick()?;
        while index >= self.rows.len() {
            if let Some(error) = &self.failure {
                return Err(error.repeated());
            }
            if !self.add_row(env).inspect_err(|error| self.fail(error))? {
                return Ok(false);
            }
        }
        restore(env.slots, targets, self.rows.row(index)?);
        Ok(true)
    }

    #[inline]
    fn add_row(&mut self, env: &mut Env<'_, 'p>) -> Result<bool> {
        if !std::mem::replace(&mut self.has_begun, true) {
            self.input.open(env)?;
        }
        let has_row = self.input.next(env)?;
        if has_row {
            self.rows.push_slots(env.slots, self.slots)?;
        }
        Ok(has_row)
    }

    #[cold]
    fn fail(&mut self, error: &Error) {
        match error.state() {
            // The reader may free memory and try again.
            SqlState::OUT_OF_MEMORY => self.discard(),
            _ => self.failure = Some(error.repeated()),
        }
    }

    /// The number of rows so far.
    pub fn len(&self) -> usize {
        self.rows.len()
    }

    /// Whether the operator may have more rows.
    pub fn is_partial(&self) -> bool {
        self.input.is_open()
    }

    /// Starts again unless all rows were read: the input cannot go on once its slots were overwritten.
    pub fn discard_if_partial(&mut self) {
        if self.is_partial() {
            self.discard();
        }
    }

    /// Makes the next `read` run the operator again.
    pub fn discard(&mut self) {
        self.rows.clear();
        (self.has_begun, self.failure) = (false, None);
    }

    /// The operator, to run it without keeping its rows. The next `read` starts it again.
    pub fn bypass(&mut self) -> &mut Node<'p> {
        &mut self.input
    }
}
