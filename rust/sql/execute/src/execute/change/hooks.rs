//! What surrounds the write of a row: triggers, policies and the check options of views.
//!
//! The row that a hook is about is in the slots of [`Changer::table`]: the new one, or the one that is deleted.

use aurora_datum::{Datum, Error, Result, SqlState, Volatility};
use aurora_sql_plan::{ChangeKind, CheckedRow};
use aurora_sql_syntax::tables::TriggerEvent;

use super::Changer;
use super::write::with_failing_row;
use crate::execute::env::{Env, Run};

pub(super) const CHECK_OPTION_VIOLATION: SqlState = SqlState("44000");

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum RowEvent {
    Insert,
    Update,
    Delete,
}

impl From<RowEvent> for TriggerEvent {
    fn from(event: RowEvent) -> TriggerEvent {
        match event {
            RowEvent::Insert => TriggerEvent::Insert,
            RowEvent::Update => TriggerEvent::Update,
            RowEvent::Delete => TriggerEvent::Delete,
        }
    }
}

impl<'p> Changer<'p> {
    /// Whether the hooks for rows are called at all. Rows are then read whole, and written one at a time.
    #[inline]
    pub(super) fn has_hooks(&self, run: &Run) -> bool {
        run.statement.needs.routines == Some(Volatility::Volatile)
            || self.table.has_triggers()
            || self.is_late()
            || !self.change.view_checks.is_empty()
            || self.target.routes.is_some()
            || !self.change.policy_checks.is_empty()
    }

    /// Whether it has [`aurora_sql_plan::LateWork`].
    #[inline]
    pub(super) fn is_late(&self) -> bool {
        (self.change.in_turn.as_ref()).is_some_and(|rules| rules.late.is_some())
    }

    /// Called once for each target, before the source is read.
    pub(super) fn before_statement(
        &mut self,
        env: &mut Env<'_, 'p>,
        kind: &'p ChangeKind,
    ) -> Result<()> {
        match self.table.has_triggers() {
            true => env.at_newest(|env| self.fire_before_statement(env, kind)),
            false if self.target.routes.is_some() => {
                self.note_updated_columns(kind);
                Ok(())
            }
            false => Ok(()),
        }
    }

    /// Called before generated columns and constraints, with the `old` row of an update. It may change the new row.
    /// Returns false if the row is to be skipped.
    pub(super) fn before_row(
        &mut self,
        env: &mut Env<'_, 'p>,
        event: RowEvent,
        old: Option<&[Datum]>,
    ) -> Result<bool> {
        if !self.table.has_triggers() {
            return Ok(true);
        }
        let goes_on = self.fire_before_row(env, event.into(), old)?;
        env.follow_programs();
        Ok(goes_on)
    }

    /// Called with a complete new row before it is written or found to conflict, and with the old row of a conflict or a MERGE.
    pub(super) fn check_policies(&self, env: &mut Env<'_, 'p>, row: CheckedRow) -> Result<()> {
        for check in &self.change.policy_checks {
            if (check.target, check.row) == (self.target.slots[0], row)
                && !env.passes([&check.holds])?
            {
                return Err(Error::new(SqlState::INSUFFICIENT_PRIVILEGE, &check.message));
            }
        }
        if self.table.has_triggers()
            && !self.table.table().checks.is_empty()
            && matches!(row, CheckedRow::Inserted | CheckedRow::Updated)
        {
            self.test_session_checks(env)?;
        }
        // MySQL tests these before the write, so that IGNORE can skip the row.
        if self.change.in_turn.is_some()
            && matches!(row, CheckedRow::Inserted | CheckedRow::Updated)
        {
            self.check_views(env)?;
        }
        Ok(())
    }

    /// Called after the write, and before RETURNING.
    pub(super) fn after_row(
        &mut self,
        env: &mut Env<'_, 'p>,
        event: RowEvent,
        old: Option<&[Datum]>,
    ) -> Result<()> {
        if self.table.has_triggers() {
            self.queue_after_row(env, event.into(), old)?;
            env.follow_programs();
        }
        self.capture_for_target(env, event.into(), old.map(|old| (old, self.slots)))?;
        match event {
            _ if self.change.in_turn.is_some() => Ok(()),
            RowEvent::Delete => Ok(()),
            RowEvent::Insert | RowEvent::Update => self.check_views(env),
        }
    }

    pub(super) fn check_views(&self, env: &mut Env<'_, 'p>) -> Result<()> {
        for (view, condition) in &self.change.view_checks {
            if !env.passes([condition])? {
                if view.is_empty() {
                    return Err(Error::new(
                        CHECK_OPTION_VIOLATION,
                        "Found a row not matching the given partition set",
                    )
                    .mysql(1748));
                }
                let message = format!("new row violates check option for view \"{view}\"");
                let error = Error::new(CHECK_OPTION_VIOLATION, message);
                return Err(with_failing_row(
                    error,
                    env,
                    self.table,
                    Some(self.row_in_slots(env)),
                ));
            }
        }
        Ok(())
    }
}
