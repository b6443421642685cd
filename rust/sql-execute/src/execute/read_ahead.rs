//! The rows that a cursor has read ahead, because its transaction goes on and may change the tables.

use aurora_datum::{Error, Result, SqlState};

use super::env::Env;
use super::operator::{Node, Operator, output_slots};
use super::rows::{Rows, restore};
use crate::plan::{Plan, Slot};

/// Takes the place of an open operator, and gives its remaining rows.
pub(super) struct ReadAhead<'p> {
    slots: Vec<Slot>,
    rows: Rows<'p>,
    given: usize,
    /// It is raised after the rows, if anybody reads that far.
    failure: Option<Error>,
}

impl<'p> ReadAhead<'p> {
    /// Reads up to `rows_max` rows from the operator of a plan. Only an interrupt fails it.
    pub fn of(
        env: &mut Env<'_, 'p>,
        node: &mut Node<'p>,
        plan: &Plan,
        rows_max: u64,
    ) -> Result<ReadAhead<'p>> {
        let slots = output_slots(plan);
        let mut rows = Rows::new(&env.run.memory, slots.len());
        let mut read = || -> Result<()> {
            while (rows.len() as u64) < rows_max && node.next(env)? {
                rows.push_slots(env.slots, &slots)?;
            }
            Ok(())
        };
        match read().err() {
            Some(error) if error.state() == SqlState::QUERY_CANCELED => Err(error),
            failure => Ok(ReadAhead {
                slots,
                rows,
                given: 0,
                failure,
            }),
        }
    }
}

impl<'p> Operator<'p> for ReadAhead<'p> {
    fn open(&mut self, _: &mut Env<'_, 'p>) -> Result<()> {
        self.given = 0;
        Ok(())
    }

    fn next(&mut self, env: &mut Env<'_, 'p>) -> Result<bool> {
        if self.given == self.rows.len() {
            return self.failure.take().map_or(Ok(false), Err);
        }
        restore(env.slots, &self.slots, self.rows.row(self.given));
        self.given += 1;
        Ok(true)
    }
}
