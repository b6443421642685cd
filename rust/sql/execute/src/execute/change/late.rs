//! Computes what a change of MySQL has left for the moment before each row's write: see [`LateWork`].

use aurora_datum::Result;
use aurora_sql_plan::{Change, LateWork};

use super::read_locks::with_locks;
use crate::execute::env::Env;
use crate::execute::expression::integer_of;

pub(super) struct Late<'p> {
    work: &'p LateWork,
    has_subquery: bool,
    /// How many more rows may pass.
    left: u64,
}

impl<'p> Late<'p> {
    pub fn of(env: &mut Env<'_, 'p>, change: &'p Change) -> Result<Option<Late<'p>>> {
        let Some(work) = change.in_turn.as_ref().and_then(|of| of.late.as_ref()) else {
            return Ok(None);
        };
        let limit = work.limit.as_ref().map(|of| env.value(of)).transpose()?;
        let limit = limit.as_ref().and_then(integer_of);
        Ok(Some(Late {
            work,
            has_subquery: change.has_subquery(),
            left: limit.map_or(u64::MAX, i64::cast_unsigned),
        }))
    }

    /// Completes the source's row in the slots, and then calls `compute`. Gives `None` if the row is left out.
    pub fn complete<T>(
        &mut self,
        env: &mut Env<'_, 'p>,
        mut compute: impl FnMut(&mut Env<'_, 'p>) -> Result<T>,
    ) -> Result<Option<T>> {
        if self.left == 0 {
            return Ok(None);
        }
        let work = self.work;
        let mut read = |env: &mut Env<'_, 'p>| {
            if !env.passes(&work.conditions)? {
                return Ok(None);
            }
            for (slot, expr) in &work.columns {
                env.slots[*slot] = env.value(expr)?;
            }
            compute(env).map(Some)
        };
        let computed = match self.has_subquery {
            true => with_locks(env, read)?,
            false => read(env)?,
        };
        self.left -= u64::from(computed.is_some());
        Ok(computed)
    }
}
