//! The action of MERGE on one row of its join.

use aurora_datum::{Datum, Error, Field, Result, SqlState};
use aurora_page::Lsn;
use aurora_sql_plan::{ChangeKind, CheckedRow, Expr, MergeArm};

use super::Changer;
use crate::execute::env::Env;
use crate::execute::lock::still_passes;

/// The action of the first WHEN clause that applies to the row in the slots.
fn choose<'p>(
    env: &mut Env<'_, 'p>,
    arms: &'p [MergeArm],
    is_matched: bool,
) -> Result<Option<&'p ChangeKind>> {
    for arm in arms.iter().filter(|arm| arm.is_matched == is_matched) {
        if env.passes(&arm.condition)? {
            return Ok(arm.action.as_ref());
        }
    }
    Ok(None)
}

impl<'p> Changer<'p> {
    /// Only a row that has an action is locked. If it has changed by then, the action is chosen again.
    pub(super) fn merge(
        &mut self,
        env: &mut Env<'_, 'p>,
        arms: &'p [MergeArm],
        recheck: &'p [Expr],
        (row, read_at): (&[Datum], Lsn),
    ) -> Result<()> {
        let key = self.locate(env)?;
        let mut action = choose(env, arms, key.is_some())?;
        if let (Some(key), Some(kind)) = (&key, action) {
            if self.has_touched(key)? {
                let message = "MERGE command cannot affect row a second time";
                return Err(Error::new(SqlState::CARDINALITY_VIOLATION, message)
                    .with_hint("let at most one source row match each target row")
                    .with(
                        Field::Hint,
                        "Ensure that not more than one source row matches any one target row.",
                    ));
            }
            self.check_not_changed_by_routine(env, kind, key)?;
            if !self.lock_and_read(env, key, self.lock_mode(kind))?
                || self.has_moved(env, key, read_at)?
            {
                return self.note_missing(env, (row, read_at));
            }
            if self.has_changed(env, row) {
                let is_matched = still_passes(env, recheck, (&self.change.source.slots, row))?;
                action = choose(env, arms, is_matched)?;
            }
        }
        match (action, key) {
            (Some(ChangeKind::Insert { values, .. }), _) => self.insert(env, values, None),
            (Some(ChangeKind::Update { assignments, .. }), Some(key)) => {
                self.touch(env, &key)?;
                self.check_policies(env, CheckedRow::ToUpdate)?;
                self.update(env, key, assignments)
            }
            (Some(ChangeKind::Delete { .. }), Some(key)) => {
                self.touch(env, &key)?;
                self.check_policies(env, CheckedRow::ToDelete)?;
                self.delete(env, key)
            }
            _ => Ok(()),
        }
    }
}
