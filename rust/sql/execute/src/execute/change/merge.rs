//! The action of MERGE on one row of its join.

use aurora_datum::{Datum, Error, Field, Result, SqlState};
use aurora_page::{KeyBuf, Lsn};
use aurora_sql_plan::{ChangeKind, CheckedRow, Merge, MergeCase};

use super::Changer;
use crate::execute::env::Env;
use crate::execute::lock::still_passes;

/// The action of the first WHEN clause that applies to the row in the slots.
fn choose<'p>(
    env: &mut Env<'_, 'p>,
    merge: &'p Merge,
    case: MergeCase,
) -> Result<Option<&'p ChangeKind>> {
    for arm in merge.arms.iter().filter(|arm| arm.case == case) {
        if env.passes(&arm.condition)? {
            return Ok(arm.action.as_ref());
        }
    }
    Ok(None)
}

/// The case of a row in the slots that has a target row.
fn case_with_target<'p>(env: &mut Env<'_, 'p>, merge: &'p Merge) -> Result<MergeCase> {
    Ok(match env.passes(&merge.has_source)? {
        true => MergeCase::Matched,
        false => MergeCase::OnlyTarget,
    })
}

impl<'p> Changer<'p> {
    /// Only a row that has an action is locked. If it has changed by then, the action is chosen again.
    pub(super) fn merge(
        &mut self,
        env: &mut Env<'_, 'p>,
        merge: &'p Merge,
        (row, read_at): (&[Datum], Lsn),
    ) -> Result<()> {
        let Some(key) = self.locate(env)? else {
            return self.merge_without_target(env, merge);
        };
        let case = case_with_target(env, merge)?;
        let Some(action) = choose(env, merge, case)? else {
            return Ok(());
        };
        if self.has_touched(&key)? {
            let message = "MERGE command cannot affect row a second time";
            return Err(Error::new(SqlState::CARDINALITY_VIOLATION, message)
                .with_hint("let at most one source row match each target row")
                .with(
                    Field::Hint,
                    "Ensure that not more than one source row matches any one target row.",
                ));
        }
        self.check_not_changed_by_routine(env, action, &key)?;
        if !self.lock_and_read(env, &key, self.lock_mode(action))?
            || self.has_moved(env, &key, read_at)?
        {
            return self.note_missing(env, (row, read_at));
        }
        match self.has_changed(env, row) {
            true => self.merge_changed(env, merge, (key, case), row),
            false => self.change_target(env, key, Some(action)),
        }
    }

    /// Acts on a target row that another transaction has changed. If that has ended a match, each side gets an action.
    #[cold]
    fn merge_changed(
        &mut self,
        env: &mut Env<'_, 'p>,
        merge: &'p Merge,
        (key, case): (KeyBuf, MergeCase),
        row: &[Datum],
    ) -> Result<()> {
        let read = (&self.change.source.slots[..], row);
        if still_passes(env, &merge.recheck, read)? {
            if case == MergeCase::Matched
                && still_passes(env, std::slice::from_ref(&merge.on), read)?
            {
                let action = choose(env, merge, case)?;
                return self.change_target(env, key, action);
            }
            let action = choose(env, merge, MergeCase::OnlyTarget)?;
            self.change_target(env, key, action)?;
        }
        self.merge_without_target(env, merge)
    }

    fn change_target(
        &mut self,
        env: &mut Env<'_, 'p>,
        key: KeyBuf,
        action: Option<&'p ChangeKind>,
    ) -> Result<()> {
        let Some(action) = action else { return Ok(()) };
        self.touch(env, &key)?;
        if let ChangeKind::Update { assignments, .. } = action {
            self.check_policies(env, CheckedRow::ToUpdate)?;
            return self.update(env, key, assignments);
        }
        self.check_policies(env, CheckedRow::ToDelete)?;
        self.delete(env, key)
    }

    /// Acts on the source row in the slots, if there is one, as one that has no match.
    pub(super) fn merge_without_target(
        &mut self,
        env: &mut Env<'_, 'p>,
        merge: &'p Merge,
    ) -> Result<()> {
        if env.passes(&merge.has_source)?
            && let Some(ChangeKind::Insert { values, .. }) =
                choose(env, merge, MergeCase::OnlySource)?
        {
            return self.insert(env, values, None);
        }
        Ok(())
    }

    /// The action for the row in the slots, if the target is a view with INSTEAD OF triggers.
    pub(super) fn choose_for_view(
        &self,
        env: &mut Env<'_, 'p>,
        merge: &'p Merge,
    ) -> Result<Option<&'p ChangeKind>> {
        let case = match self
            .slots
            .last()
            .is_some_and(|key| env.slots[*key].is_null())
        {
            true => MergeCase::OnlySource,
            false => case_with_target(env, merge)?,
        };
        choose(env, merge, case)
    }
}
