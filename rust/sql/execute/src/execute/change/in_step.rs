//! Reads the source of a change of MySQL in step with its writes: see [`aurora_sql_plan::LateWork::is_in_step`].
//!
//! A first pass has read the whole source, to lock what it searches. The second one acts on each row before it reads the next.

use aurora_datum::{Datum, Error, Result, SqlState};
use aurora_sql_plan::Change;

use super::read_locks::Pass;
use super::source::Source;
use crate::execute::env::Env;

pub(super) fn is_in_step(change: &Change) -> bool {
    let late = change.in_turn.as_ref().and_then(|of| of.late.as_ref());
    late.is_some_and(|late| late.is_in_step)
}

/// Undoes the first pass, and calls `write` with each row of the second in the slots.
pub(super) fn each_row<'p>(
    env: &mut Env<'_, 'p>,
    change: &'p Change,
    pass: &mut Pass,
    mut write: impl FnMut(&mut Env<'_, 'p>, &[Datum]) -> Result<()>,
) -> Result<()> {
    pass.repeat(env)?;
    env.caches.calls_see_writes = true;
    env.holding_view(|env| {
        let mut source = Source::open(env, change, true)?;
        while source.read_row(env)? {
            let row = source.last_row()?;
            env.at_newest(|env| write(env, row))?;
        }
        Ok(())
    })?;
    // The earlier rows may have led it to others than the first pass has locked.
    let locks_ranges = (env.run.read_locks.as_ref()).is_some_and(|of| of.locks_ranges);
    if locks_ranges && pass.lock_reads(env)? {
        let message =
            "another transaction has changed a row that a join has read; restart the transaction";
        return Err(Error::new(SqlState::SERIALIZATION_FAILURE, message));
    }
    Ok(())
}
