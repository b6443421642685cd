//! The rows that a cursor has read ahead, because its transaction goes on and may change the tables.

use aurora_datum::{Body, Error, Result, SqlState, Volatility};

use super::env::Env;
use super::operator::{Node, Operator};
use super::rows::{Rows, restore};
use crate::plan::{Expr, ExprKind, Slot};

/// Whether it calls a volatile function that reaches the database or the session, as `nextval` does. For one like `random`,
/// keeping the inputs is not worth the memory: they can be far larger than the results.
pub(super) fn has_effects(expr: &Expr) -> bool {
    matches!(&expr.kind, ExprKind::Call(function, _)
        if function.volatility == Volatility::Volatile && !matches!(function.body, Body::Scalar(_)))
        || matches!(&expr.kind, ExprKind::Routine(call, _) if call.routine().volatility == Volatility::Volatile)
}

/// Takes the place of an open operator, and gives its remaining rows.
pub(super) struct ReadAhead<'p> {
    slots: Vec<Slot>,
    rows: Rows<'p>,
    given: usize,
    /// It is raised after the rows, if anybody reads that far.
    failure: Option<Error>,
}

impl<'p> ReadAhead<'p> {
    /// Keeps some slots of up to `rows_max` rows of an operator. Only an interrupt fails it.
    pub fn of(
        env: &mut Env<'_, 'p>,
        node: &mut Node<'p>,
        slots: Vec<Slot>,
        rows_max: u64,
    ) -> Result<ReadAhead<'p>> {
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
