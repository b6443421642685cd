//! Fires triggers for the rows that a planned change has in its slots.

use aurora_datum::{Datum, Error, Field, Result, SqlState};
use aurora_engine::TriggeredAction;
use aurora_sql_plan::{ChangeKind, ConflictAction, Slot};
use aurora_sql_syntax::tables::TriggerEvent::{self, Delete, Insert, Update};

use super::set::TriggerSet;
use super::{Events, Firing};
use crate::execute::change::Changer;
use crate::execute::change::hooks::RowEvent;
use crate::execute::change::write::with_failing_row;
use crate::execute::env::Env;
use crate::execute::lock::key_in_slots;
use crate::execute::routine_depth;
use crate::execute::rows::restore;
use crate::execute::spill::RowQueue;

/// What a change does to its target, for the choice of triggers.
#[derive(Default)]
pub(in crate::execute::change) struct Intent {
    /// In the order in which their BEFORE STATEMENT triggers fire.
    events: Vec<TriggerEvent>,
    /// The names of the columns that it assigns.
    updated: Vec<String>,
}

impl Env<'_, '_> {
    pub(super) fn with_firing<T>(
        &mut self,
        work: impl FnOnce(&mut Self, Firing<'_>) -> Result<T>,
    ) -> Result<T> {
        let (run, waiter) = (self.run, self.waiter);
        let firing = Firing {
            txn: run.transaction()?,
            settings: &run.settings,
            context: &run.context,
            // Within a routine, the host already has the deadline of the outermost statement.
            host: if routine_depth() == 0 {
                &waiter
            } else {
                waiter.host
            },
        };
        work(self, firing).map_err(|error| waiter.explain(error))
    }

    pub(super) fn with_events<T>(
        &mut self,
        work: impl FnOnce(&mut Self, Firing<'_>, &mut Events) -> Result<T>,
    ) -> Result<T> {
        self.with_firing(|env, firing| {
            let mut events = env
                .caches
                .trigger_events
                .take()
                .unwrap_or_else(|| Box::new(Events::new(firing)));
            let result = work(env, firing, &mut events);
            env.caches.trigger_events = Some(events);
            result
        })
    }

    /// Ends a statement that has triggers, or whose foreign key actions have just reached a table that has some.
    pub(in crate::execute::change) fn finish_triggers(
        &mut self,
        action: Option<TriggeredAction>,
    ) -> Result<()> {
        self.with_events(|_, firing, events| {
            if let Some(action) = action {
                events.run_action(firing, action)?;
            }
            events.finish(firing)
        })?;
        self.caches.trigger_events = None;
        Ok(())
    }
}

/// The old and the new row of an event, of which the slots hold `row`.
fn sides<'r>(
    event: TriggerEvent,
    old: Option<&'r [Datum]>,
    row: &'r [Datum],
) -> [Option<&'r [Datum]>; 2] {
    match event {
        Delete => [Some(row), None],
        _ => [old, Some(row)],
    }
}

fn changed_by_trigger(event: TriggerEvent) -> Error {
    let verb = if event == Delete {
        "deleted"
    } else {
        "updated"
    };
    let message = format!(
        "tuple to be {verb} was already modified by an operation triggered by the current command"
    );
    let hint = "Consider using an AFTER trigger instead of a BEFORE trigger to propagate changes to other rows.";
    Error::new(SqlState("27000"), message).with(Field::Hint, hint)
}

impl<'p> Changer<'p> {
    fn intent_of(&self, kind: &ChangeKind) -> Intent {
        let (mut events, mut updated) = (Vec::new(), Vec::new());
        for action in kind.actions() {
            let (own, assignments): (&[TriggerEvent], &[_]) = match action {
                ChangeKind::Insert { on_conflict, .. } => {
                    match on_conflict.as_ref().map(|of| &of.action) {
                        Some(ConflictAction::Update { assignments, .. }) => {
                            (&[Insert, Update][..], &assignments[..])
                        }
                        Some(ConflictAction::Replace) => (&[Insert, Delete][..], &[][..]),
                        _ => (&[Insert][..], &[][..]),
                    }
                }
                ChangeKind::Update { assignments, .. } => (&[Update][..], &assignments[..]),
                _ => (&[Delete][..], &[][..]),
            };
            events.extend_from_slice(own);
            updated.extend(
                assignments
                    .iter()
                    .map(|(at, _)| self.target.table.columns[*at].name.clone()),
            );
        }
        Intent {
            events: [Insert, Update, Delete]
                .into_iter()
                .filter(|event| events.contains(event))
                .collect(),
            updated,
        }
    }

    /// For a partitioned table without triggers, whose partitions may have their own.
    pub(in crate::execute::change) fn note_updated_columns(&mut self, kind: &ChangeKind) {
        self.intent.updated = self.intent_of(kind).updated;
    }

    /// Adds the row of a partition to the transition tables of the partitioned target. The `old` row of an update comes with
    /// the slots of its columns.
    pub(in crate::execute::change) fn capture_for_target(
        &self,
        env: &mut Env<'_, 'p>,
        event: TriggerEvent,
        old: Option<(&[Datum], &[Slot])>,
    ) -> Result<()> {
        if self.leaf.is_none() || self.is_moving_row || !self.target.table.has_triggers() {
            return Ok(());
        }
        env.with_events(|env, firing, events| {
            let operation =
                events.operation(firing, &self.target.table, event, &self.intent.updated)?;
            if !events.has_transition_tables(operation) {
                return Ok(());
            }
            let columns = || self.target.slots.iter();
            let row = Vec::from_iter(columns().map(|slot| env.slots[*slot].clone()));
            let old = old.map(|(old, slots)| {
                Vec::from_iter(columns().map(|slot| {
                    slots
                        .iter()
                        .position(|own| own == slot)
                        .map_or(Datum::Null, |at| old[at].clone())
                }))
            });
            events.capture(operation, sides(event, old.as_deref(), &row))
        })
    }

    pub(in crate::execute::change) fn fire_before_statement(
        &mut self,
        env: &mut Env<'_, 'p>,
        kind: &ChangeKind,
    ) -> Result<()> {
        self.intent = self.intent_of(kind);
        let table = &*self.target.table;
        // After a schema change the statement is planned again, which must happen before any trigger fires.
        if table.view.is_none() {
            env.step(|engine, txn| engine.begin_writing(txn, table.table()))?;
        }
        env.with_events(|_, firing, events| {
            self.intent.events.iter().try_for_each(|event| {
                let operation = events.operation(firing, table, *event, &self.intent.updated)?;
                events.begin(firing, operation)
            })
        })
    }

    pub(in crate::execute::change) fn queue_after_statement(
        &mut self,
        env: &mut Env<'_, 'p>,
    ) -> Result<()> {
        while let Some(event) = self.intent.events.pop() {
            env.with_events(|_, firing, events| {
                let operation =
                    events.operation(firing, &self.target.table, event, &self.intent.updated)?;
                events.end(firing, operation)
            })?;
        }
        Ok(())
    }

    pub(in crate::execute::change) fn fire_before_row(
        &self,
        env: &mut Env<'_, 'p>,
        event: TriggerEvent,
        old: Option<&[Datum]>,
    ) -> Result<bool> {
        env.with_events(|env, firing, events| {
            let operation = events.operation(firing, self.table, event, &self.intent.updated)?;
            events.begin_row(firing, operation)?;
            if !events.has_row_triggers(operation, false) {
                return Ok(true);
            }
            let mut row = self.row_in_slots(env);
            if let Some(old) = old {
                restore(env.slots, self.slots, old);
            }
            let is_volatile = events.has_volatile_before_row(operation);
            let may_be_changed = is_volatile && event != Insert && self.table.view.is_none();
            let key = if may_be_changed {
                key_in_slots(env, self.table, self.slots)?
            } else {
                None
            };
            let own_change = || {
                key.as_ref()
                    .map(|key| firing.step(|_, txn| Ok(txn.change_of(self.table.table(), key)?)))
                    .transpose()
            };
            // The statement's view shows the row as it was before the triggers of earlier rows. ON CONFLICT has read a newer one.
            let before = match self.change.kind {
                ChangeKind::Insert { .. } if may_be_changed => env.at_newest(|_| own_change())?,
                _ => own_change()?,
            };
            let mut fire = || {
                let goes_on = match event {
                    Delete => events.before_row(firing, operation, Some(&row), None)?,
                    _ => events.before_row(firing, operation, old, Some(&mut row))?,
                };
                match goes_on && own_change()? != before {
                    true => Err(changed_by_trigger(event)),
                    false => Ok(goes_on),
                }
            };
            let goes_on = if is_volatile {
                env.at_newest(|_| fire())?
            } else {
                fire()?
            };
            self.slots
                .iter()
                .zip(row)
                .for_each(|(slot, value)| env.slots[*slot] = value);
            Ok(goes_on)
        })
    }

    pub(in crate::execute::change) fn has_mysql_triggers(
        &self,
        env: &mut Env<'_, 'p>,
    ) -> Result<bool> {
        Ok(self.table.has_triggers()
            && env
                .with_firing(|_, firing| TriggerSet::of(firing, self.table))?
                .all
                .iter()
                .any(|of| of.trigger.body.is_some()))
    }

    /// Refuses to update or delete a row that a function or a trigger of the same statement has changed.
    #[inline]
    pub(in crate::execute::change) fn check_not_changed_by_routine(
        &self,
        env: &Env<'_, 'p>,
        kind: &ChangeKind,
        key: &[u8],
    ) -> Result<()> {
        // ON CONFLICT acts on the newest version of a row, whoever has written it.
        if !env.run.statement.calls_volatile_routine()
            || matches!(kind, ChangeKind::Insert { .. })
            || self.change.in_turn.is_some()
            || !env.is_written_since_view(self.table, key)?
        {
            return Ok(());
        }
        Err(changed_by_trigger(match kind {
            ChangeKind::Delete { .. } => Delete,
            _ => Update,
        }))
    }

    /// Tests the new row against the checks that the engine cannot compute.
    pub(in crate::execute::change) fn test_session_checks(
        &self,
        env: &mut Env<'_, 'p>,
    ) -> Result<()> {
        env.with_events(|env, firing, _| {
            for check in &TriggerSet::of(firing, self.table)?.checks {
                let row = self.row_in_slots(env);
                let violation = match check.is_volatile() {
                    true => env.at_newest(|_| check.test(firing, &row))?,
                    false => check.test(firing, &row)?,
                };
                if let Some(error) = violation {
                    return Err(with_failing_row(error, env, self.table, Some(row)));
                }
            }
            Ok(())
        })
    }

    pub(in crate::execute::change) fn queue_after_row(
        &self,
        env: &mut Env<'_, 'p>,
        event: TriggerEvent,
        old: Option<&[Datum]>,
    ) -> Result<()> {
        env.with_events(|env, firing, events| {
            let operation = events.operation(firing, self.table, event, &self.intent.updated)?;
            if !events.has_row_triggers(operation, true) && !events.has_transition_tables(operation)
            {
                return Ok(());
            }
            let row = self.row_in_slots(env);
            events.capture(operation, sides(event, old, &row))?;
            match events.fires_at_once(operation) {
                true => {
                    env.at_newest(|_| events.after_row(firing, operation, sides(event, old, &row)))
                }
                false => events.after_row(firing, operation, sides(event, old, &row)),
            }
        })
    }

    /// Changes the rows of a view by calling its INSTEAD OF triggers. The source has all columns of each old row.
    pub(in crate::execute::change) fn change_instead(
        &mut self,
        env: &mut Env<'_, 'p>,
        rows: &mut RowQueue<'p>,
    ) -> Result<()> {
        let change = self.change;
        for number in 0..rows.len() {
            env.tick()?;
            restore(env.slots, &change.source.slots, rows.row(number)?);
            let action = match &change.kind {
                ChangeKind::Merge(merge) => self.choose_for_view(env, merge)?,
                kind => Some(kind),
            };
            let Some(action) = action else { continue };
            let (old, mut new) = (self.row_in_slots(env), self.row_in_slots(env));
            let event = match action {
                ChangeKind::Insert { values, .. } => {
                    for (value, expr) in new.iter_mut().zip(values) {
                        *value = expr
                            .as_ref()
                            .map_or(Ok(Datum::Null), |expr| env.value(expr))?;
                    }
                    RowEvent::Insert
                }
                ChangeKind::Update { assignments, .. } => {
                    self.keep_old_row(env)?;
                    for (position, expr) in assignments {
                        new[*position] = env.value(expr)?;
                    }
                    RowEvent::Update
                }
                _ => RowEvent::Delete,
            };
            restore(env.slots, self.slots, &new);
            let old = (event == RowEvent::Update).then_some(&old[..]);
            if self.fire_before_row(env, event.into(), old)? {
                if event != RowEvent::Delete {
                    self.check_views(env)?;
                }
                self.report(env, event)?;
            }
        }
        Ok(())
    }
}
