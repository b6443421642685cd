//! Checks that call a stable or volatile function of a user.
//!
//! Such a function may read tables, which is impossible within a write of the engine. So the engine lets every row pass, and
//! the SQL layer tests the row just before the write, on the path that fires triggers.

use aurora_datum::{Datum, Error, Result};
use aurora_sql_plan::Expr;
use aurora_sql_system::check_violation;

use super::Firing;
use crate::execute::evaluating;

pub struct SessionCheck {
    pub name: String,
    pub(crate) table: String,
    pub(crate) condition: Expr,
    pub(crate) slots: usize,
    /// The positions of the columns that the first slots hold.
    pub(crate) positions: Vec<usize>,
}

impl SessionCheck {
    /// Whether it sees the rows that its statement has written so far.
    pub fn is_volatile(&self) -> bool {
        self.condition.is_volatile()
    }

    /// Returns the violation, if the row has one.
    pub fn test(&self, firing: Firing<'_>, row: &[Datum]) -> Result<Option<Error>> {
        let arguments = Vec::from_iter(self.positions.iter().map(|at| row[*at].clone()));
        let within = Some((firing.txn, firing.settings, firing.host));
        let value = evaluating(self.slots, firing.context, within, |evaluate| {
            evaluate(&self.condition, &arguments)
        })?;
        Ok(matches!(value, Datum::Bool(false)).then(|| check_violation(&self.table, &self.name)))
    }
}
