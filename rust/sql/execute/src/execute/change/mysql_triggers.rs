//! MySQL fires BEFORE triggers earlier than PostgreSQL does: before a new row gets its number, and before it decides whether
//! an update changes anything.

use aurora_datum::{Datum, Result};
use aurora_page::Value;
use aurora_sql_plan::{CheckedRow, Expr, OnConflict};

use super::Changer;
use super::hooks::RowEvent;
use super::in_turn::{check_unnumbered, id_position};
use super::row::Assigned;
use super::write::stored_value;
use crate::execute::env::Env;
use crate::execute::rows::{is_identical, restore};

impl<'p> Changer<'p> {
    /// A table with one of MySQL's triggers does. The functions of PostgreSQL's triggers rely on their own order.
    pub(super) fn follows_mysql_order(&self, env: &mut Env<'_, 'p>) -> Result<bool> {
        Ok(self.target.routes.is_none() && self.has_mysql_triggers(env)?)
    }

    /// Returns false if a trigger skips the row.
    pub(super) fn insert_after_triggers(
        &mut self,
        env: &mut Env<'_, 'p>,
        values: &'p [Option<Expr>],
        on_conflict: Option<&'p OnConflict>,
    ) -> Result<bool> {
        let (table, slots) = (self.table, self.slots);
        self.compute_values(env, values)?;
        let omitted = id_position(table).filter(|at| env.slots[slots[*at]].is_null());
        if let Some(at) = omitted {
            env.slots[slots[at]] = Datum::Int(0);
        }
        if !self.before_row(env, RowEvent::Insert, None)? {
            return Ok(false);
        }
        let (mut row, mut is_generated) = (vec![Value::Null; slots.len()], false);
        if let Some(at) = table.table().auto.map(usize::from) {
            match &env.slots[slots[at]] {
                Datum::Null => is_generated = true,
                Datum::Int(0)
                    if omitted.is_some() || !env.run.settings.mysql.no_auto_value_on_zero =>
                {
                    is_generated = true
                }
                given => row[at] = stored_value(table, at, given)?,
            }
            if is_generated && !table.table().checks.is_empty() {
                env.slots[slots[at]] = Datum::Int(0);
                let mut unnumbered = Vec::new();
                self.store_row(env, &mut unnumbered)?;
                check_unnumbered(table, &unnumbered)?;
            }
            self.number_before_write(env, &mut row)?;
            env.slots[slots[at]] = table.columns[at].to_datum(row[at].as_ref())?;
        }
        self.store_row(env, &mut row)?;
        self.check_policies(env, CheckedRow::Inserted)?;
        self.insert_in_turn(env, row, is_generated, on_conflict)
            .map(|()| true)
    }

    /// What is left of the changes to the row in the slots. If nothing is, and the row `is_written` for no other
    /// reason, the AFTER triggers have fired too.
    pub(super) fn changes_after_triggers(
        &mut self,
        env: &mut Env<'_, 'p>,
        assigned: Assigned,
        is_written: bool,
    ) -> Result<Assigned> {
        let old = self.row_in_slots(env);
        for (position, value) in assigned {
            env.slots[self.slots[position]] = value;
        }
        let goes_on = self.before_row(env, RowEvent::Update, Some(&old))?;
        let new = self.row_in_slots(env).into_iter().enumerate();
        let changes: Assigned = new
            .filter(|(at, value)| goes_on && !is_identical(&old[*at], value))
            .collect();
        restore(env.slots, self.slots, &old);
        self.has_fired = !changes.is_empty() || goes_on && is_written;
        if goes_on && !self.has_fired {
            self.after_row(env, RowEvent::Update, Some(&old))?;
        }
        Ok(changes)
    }
}
