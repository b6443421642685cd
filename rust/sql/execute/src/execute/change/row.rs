//! Inserts, updates or deletes the row that is in the slots. All kinds of change, in both dialects, end here.

use aurora_datum::{Datum, Error, Result, SqlState};
use aurora_page::{KeyBuf, Value};
use aurora_sql_plan::{ChangeKind, CheckedRow, Expr, OnConflict};
use smallvec::SmallVec;

use super::hooks::RowEvent;
use super::update_time::update_times;
use super::write::{Write, assign_auto_increment, delete_all, stored_value, with_failing_row};
use super::{Changer, generated};
use crate::execute::env::Env;
use crate::execute::lock::key_in_slots;
use crate::execute::rows::is_identical;

/// One step of the transaction deletes this many rows.
const DELETES_AT_ONCE: usize = 64;

/// Positions of the target's columns, with their new values.
pub(super) type Assigned = SmallVec<[(usize, Datum); 4]>;

impl<'p> Changer<'p> {
    pub(super) fn insert(
        &mut self,
        env: &mut Env<'_, 'p>,
        values: &'p [Option<Expr>],
        on_conflict: Option<&'p OnConflict>,
    ) -> Result<()> {
        self.compute_values(env, values)?;
        self.insert_from_slots(env, values.iter().position(Option::is_none), on_conflict)
    }

    /// Puts the values of an insert into the target's slots.
    #[inline]
    pub(super) fn compute_values(
        &self,
        env: &mut Env<'_, 'p>,
        values: &'p [Option<Expr>],
    ) -> Result<()> {
        for (expr, slot) in values.iter().zip(&self.target.slots) {
            env.slots[*slot] = expr
                .as_ref()
                .map_or(Ok(Datum::Null), |expr| env.value(expr))?;
        }
        Ok(())
    }

    /// Inserts the row in the target's slots. The column at `numbered` gets the next auto-increment value.
    pub(super) fn insert_from_slots(
        &mut self,
        env: &mut Env<'_, 'p>,
        numbered: Option<usize>,
        on_conflict: Option<&'p OnConflict>,
    ) -> Result<()> {
        let row = self.number_row(env, numbered)?;
        self.insert_numbered(env, row, numbered, on_conflict)
    }

    /// Puts the next auto-increment value into the slot of the column at `numbered`. Returns room for the stored row.
    #[inline]
    pub(super) fn number_row(
        &self,
        env: &mut Env<'_, 'p>,
        numbered: Option<usize>,
    ) -> Result<Vec<Value>> {
        let (table, slots) = (&*self.target.table, &self.target.slots);
        let mut row = vec![Value::Null; slots.len()];
        // As in PostgreSQL, a row that is rejected has still used up its number.
        if let Some(at) = numbered.filter(|_| self.target.routes.is_none()) {
            assign_auto_increment(env, table, &mut row)?;
            env.slots[slots[at]] = table.columns[at].to_datum(row[at].as_ref())?;
        }
        Ok(row)
    }

    /// Inserts the row in the slots after [`Changer::number_row`].
    pub(super) fn insert_numbered(
        &mut self,
        env: &mut Env<'_, 'p>,
        mut row: Vec<Value>,
        numbered: Option<usize>,
        on_conflict: Option<&'p OnConflict>,
    ) -> Result<()> {
        if !self.prepare_insert(env, &mut row, RowEvent::Insert)? {
            return Ok(());
        }
        if numbered.is_none() {
            assign_auto_increment(env, self.table, &mut row)?;
        }
        if let Some(on_conflict) = on_conflict {
            return self.upsert(env, on_conflict, row);
        }
        self.insert_row(env, &Write::Insert(row))?;
        self.report(env, RowEvent::Insert)
    }

    /// Completes and checks a new row, and puts its stored form into `row`. Returns false if a trigger skips it.
    /// The `cause` is an update if the row moves between partitions.
    pub(super) fn prepare_insert(
        &mut self,
        env: &mut Env<'_, 'p>,
        row: &mut Vec<Value>,
        cause: RowEvent,
    ) -> Result<bool> {
        self.route(env)?;
        let has_hooks = self.has_hooks(env.run);
        if has_hooks && !self.before_row(env, RowEvent::Insert, None)? {
            return Ok(false);
        }
        if self.has_left_partition(env)? {
            return Err(Error::unsupported(
                "moving row to another partition during a BEFORE FOR EACH ROW trigger",
            ));
        }
        self.store_row(env, row)?;
        if has_hooks {
            self.check_policies(
                env,
                if cause == RowEvent::Update {
                    CheckedRow::Updated
                } else {
                    CheckedRow::Inserted
                },
            )?;
        }
        Ok(true)
    }

    /// Computes the generated columns of the row in the slots, and puts its stored form into `row`.
    #[inline]
    pub(super) fn store_row(&self, env: &mut Env<'_, 'p>, row: &mut Vec<Value>) -> Result<()> {
        row.clear();
        for (position, slot) in self.slots.iter().enumerate() {
            let value = stored_value(self.table, position, &env.slots[*slot]);
            row.push(value.map_err(|error| self.with_row_in_slots(error, env))?);
        }
        generated::complete_row(self.table, (env.slots, self.slots), row)
            .map_err(|error| self.with_row_in_slots(error, env))
    }

    #[cold]
    fn with_row_in_slots(&self, error: Error, env: &Env<'_, 'p>) -> Error {
        match error.state() {
            SqlState::NOT_NULL_VIOLATION => {
                with_failing_row(error, env, self.table, Some(self.row_in_slots(env)))
            }
            _ => error,
        }
    }

    /// Writes a row that [`Changer::prepare_insert`] has accepted.
    pub(super) fn insert_row(&mut self, env: &mut Env<'_, 'p>, insert: &Write) -> Result<()> {
        self.write(env, insert)?;
        self.touch_new_row(env)?;
        match self.has_hooks(env.run) {
            true => self.after_row(env, RowEvent::Insert, None),
            false => Ok(()),
        }
    }

    /// Notes a written row for a later ON CONFLICT, which must not change it again.
    fn touch_new_row(&mut self, env: &Env<'_, 'p>) -> Result<()> {
        if self.touched.is_some()
            && (self.is_part || matches!(self.change.kind, ChangeKind::Insert { .. }))
            && let Some(key) = key_in_slots(env, self.table, self.slots)?
        {
            self.touch(env, &key)?;
        }
        Ok(())
    }

    pub(super) fn update(
        &mut self,
        env: &mut Env<'_, 'p>,
        key: KeyBuf,
        assignments: &'p [(usize, Expr)],
    ) -> Result<()> {
        self.keep_old_row(env)?;
        let mut assigned = Assigned::new();
        for (position, expr) in assignments {
            assigned.push((*position, env.value(expr)?));
        }
        if env.run.statement.calls_volatile_routine()
            && assignments.iter().any(|(_, expr)| expr.has_routine())
        {
            self.check_not_changed_by_routine(env, &self.change.kind, &key)?;
        }
        let (table, slots) = (&self.target.table, &self.target.slots);
        let is_new = |(at, value): &(usize, Datum)| !is_identical(&env.slots[slots[*at]], value);
        if table.sets_on_update && assigned.iter().any(is_new) {
            let is_assigned = |column| assignments.iter().any(|(at, _)| *at == column);
            assigned.extend(update_times(table, &env.run.context, is_assigned)?);
        }
        match self.update_row(env, key, assigned)? {
            true => self.report(env, RowEvent::Update),
            false => Ok(()),
        }
    }

    /// Turns the locked row in the slots into the new one, and writes that. Returns false if it was skipped.
    pub(super) fn update_row(
        &mut self,
        env: &mut Env<'_, 'p>,
        key: KeyBuf,
        assigned: Assigned,
    ) -> Result<bool> {
        let old = self.has_hooks(env.run).then(|| self.row_in_slots(env));
        let mut changes = Vec::with_capacity(assigned.len());
        for (position, value) in assigned {
            env.slots[self.target.slots[position]] = value;
            changes.push((self.own_position(position) as u16, Value::Null));
        }
        if let Some(old) = &old {
            if !std::mem::take(&mut self.has_fired)
                && !self.before_row(env, RowEvent::Update, Some(old))?
            {
                return Ok(false);
            }
            if self.has_left_partition(env)? {
                return self.move_row(env, key, old);
            }
            for (position, (slot, old)) in (0..).zip(self.slots.iter().zip(old)) {
                if !is_identical(&env.slots[*slot], old)
                    && changes.iter().all(|(at, _)| *at != position)
                {
                    changes.push((position, Value::Null));
                }
            }
        }
        let update = self.stored_update(env, key, changes)?;
        if old.is_some() {
            self.check_policies(env, CheckedRow::Updated)?;
        }
        if !self.write(env, &update)? {
            return Ok(false);
        }
        self.touch_new_row(env)?;
        if let Some(old) = &old {
            self.after_row(env, RowEvent::Update, Some(old))?;
        }
        Ok(true)
    }

    /// Takes the values of `changes` from the slots, and computes the generated columns there.
    fn stored_update(
        &self,
        env: &mut Env<'_, 'p>,
        key: KeyBuf,
        mut changes: Vec<(u16, Value)>,
    ) -> Result<Write> {
        let mut violation = None;
        for (position, value) in &mut changes {
            let datum = &env.slots[self.slots[usize::from(*position)]];
            match stored_value(self.table, usize::from(*position), datum) {
                // The error shows the whole new row.
                Err(error) if datum.is_null() => violation = violation.or(Some(error)),
                stored => *value = stored?,
            }
        }
        if let Some(error) = violation {
            let row =
                env.at_newest(|env| Ok(Write::Update(key, changes).new_row(env, self.table)))?;
            return Err(with_failing_row(error, env, self.table, row));
        }
        generated::complete_update(self.table, (env.slots, self.slots), &mut changes)?;
        Ok(Write::Update(key, changes))
    }

    pub(super) fn delete(&mut self, env: &mut Env<'_, 'p>, key: KeyBuf) -> Result<()> {
        if matches!(self.change.kind, ChangeKind::Delete { .. }) && !self.has_hooks(env.run) {
            self.deleted.push(key);
            if self.deleted.len() == DELETES_AT_ONCE {
                delete_all(env, self.table, &mut self.deleted)?;
            }
        } else if !self.delete_row(env, key)? {
            return Ok(());
        }
        self.report(env, RowEvent::Delete)
    }

    /// Deletes the locked row in the slots. Returns false if it was skipped.
    pub(super) fn delete_row(&mut self, env: &mut Env<'_, 'p>, key: KeyBuf) -> Result<bool> {
        let has_hooks = self.has_hooks(env.run);
        if has_hooks && !self.before_row(env, RowEvent::Delete, None)? {
            return Ok(false);
        }
        let was_there = self.write(env, &Write::Delete(key))?;
        if has_hooks && was_there {
            self.after_row(env, RowEvent::Delete, None)?;
        }
        Ok(was_there)
    }

    /// Returns whether the row was there. MySQL checks constraints at once, and PostgreSQL at the statement's end.
    fn write(&self, env: &mut Env<'_, 'p>, write: &Write) -> Result<bool> {
        env.at_newest(|env| match self.change.in_turn {
            Some(_) if !self.is_moving_row => write.apply_with(env, self.table, false),
            _ => write.apply(env, self.table),
        })
    }
}
