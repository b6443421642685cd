//! Fires the triggers of one statement in PostgreSQL's order.
//!
//! There, a foreign key's action is an AFTER trigger of the parent that precedes most of the user's. The AFTER triggers
//! of the rows that it changes go to the end of the same queue. So each entry notes how many actions must have run before it.
//! A delete of two customers with one order each gives:
//!
//! ```text
//! BEFORE customer 1, BEFORE customer 2,
//! BEFORE order 1, AFTER customer 1, BEFORE order 2, AFTER customer 2, AFTER STATEMENT customers,
//! AFTER order 1, AFTER order 2, AFTER STATEMENT orders
//! ```

use std::sync::Arc;

use aurora_datum::{Datum, Result};
use aurora_engine::{ActionStep, Table};
use aurora_sql_catalog::SqlTable;
use aurora_sql_catalog::materialized::refuse_materialized;
use aurora_sql_plan::PartitionTree;
use aurora_sql_syntax::tables::{TriggerEvent, TriggerTiming};
use aurora_sql_system::settings::Settings;

use super::Firing;
use super::deferred::DeferredTriggers;
use super::set::{Images, NO_ROWS, Ready, TriggerSet};
use super::transition::TransitionTable;
use crate::execute::RowFile;
use crate::execute::change::write::count_actions;

/// The triggers' state during one statement.
pub(in crate::execute) struct Events {
    operations: Vec<Operation>,
    /// Each entry has the index of an operation, that of a row trigger or null for the statement triggers, the number of
    /// actions that precede it, and the old and the new row.
    queue: RowFile,
    /// How many foreign key actions have begun.
    actions_begun: usize,
    /// How many had been queued before the present row was written, if one of its triggers precedes its own.
    actions_before_row: Datum,
    /// The constraints are not checked before this position of the queue, because a trigger up to there may satisfy them.
    checks_from: usize,
    /// Whether an action is running. As in MySQL, it fires none of that dialect's triggers.
    pub(super) is_in_action: bool,
    /// The operations that have begun since statement triggers were last queued.
    unended: Vec<usize>,
    /// The tables that actions have changed, each with the settings of its owner.
    pub(super) children: Vec<(Arc<SqlTable>, Arc<Settings>)>,
    /// The partitioned tables within which actions have moved rows.
    pub(super) trees: Vec<Arc<PartitionTree>>,
}

/// One kind of change of one relation. However many parts of the statement make it, its statement triggers fire once.
struct Operation {
    table: Arc<Table>,
    event: TriggerEvent,
    set: Arc<TriggerSet>,
    /// The names of the columns that an update assigns.
    updated: Vec<String>,
    /// The indexes of the triggers that apply.
    active: Vec<usize>,
    transition_tables: [Option<TransitionTable>; 2],
    has_begun: bool,
    /// The position in the queue at which its AFTER STATEMENT triggers fire.
    ends_at: Option<usize>,
    /// Set once a trigger has seen its outcome. A later action begins another operation.
    is_closed: bool,
}

impl Operation {
    fn triggers(&self, is_after: bool, is_row: bool) -> impl Iterator<Item = usize> {
        self.active.iter().copied().filter(move |index| {
            let trigger = &self.set.all[*index].trigger;
            (trigger.timing == TriggerTiming::After, trigger.is_row) == (is_after, is_row)
        })
    }

    fn choose_triggers(&mut self, firing: Firing<'_>, updated: &[String]) {
        self.updated = updated.to_vec();
        let columns = self.table.schema.columns();
        let generated = self.table.generated.iter().filter(|of| {
            of.expr
                .columns()
                .iter()
                .any(|at| updated.contains(&columns[*at].name))
        });
        let changed = Vec::from_iter(
            generated
                .map(|of| &columns[of.position].name)
                .chain(updated)
                .cloned(),
        );
        self.active = (0..self.set.all.len())
            .filter(|index| self.set.all[*index].applies(firing, self.event, &changed))
            .collect();
        for trigger in self
            .active
            .iter()
            .map(|index| &self.set.all[*index].trigger)
        {
            for (name, table) in [&trigger.old_table, &trigger.new_table]
                .into_iter()
                .zip(&mut self.transition_tables)
            {
                if name.is_some() {
                    table.get_or_insert_with(|| TransitionTable::new(firing));
                }
            }
        }
    }

    fn fire_statement(&mut self, firing: Firing<'_>, is_after: bool) -> Result<()> {
        for index in Vec::from_iter(self.triggers(is_after, false)) {
            if self.set.passes(firing, index, &NO_ROWS)? {
                self.fire(firing, index, NO_ROWS)?;
            }
        }
        Ok(())
    }

    /// Fires or defers a trigger whose result does not matter.
    fn fire(&mut self, firing: Firing<'_>, index: usize, images: Images) -> Result<()> {
        let (trigger, mut tables) = (&self.set.all[index].trigger, Vec::new());
        if DeferredTriggers::waits(firing, &self.table, trigger)? {
            return DeferredTriggers::push(firing, &self.table.name, trigger, images);
        }
        for (name, table) in [&trigger.old_table, &trigger.new_table]
            .into_iter()
            .zip(&mut self.transition_tables)
        {
            if let (Some(name), Some(table)) = (name, table) {
                tables.push((name.clone(), table.value()));
                self.is_closed = true;
            }
        }
        self.set
            .call(firing, (index, self.event), images, &tables)
            .map(drop)
    }
}

fn number(value: &Datum) -> Option<usize> {
    match value {
        Datum::Int(number) => Some(*number as usize),
        _ => None,
    }
}

fn images_of(entry: &[Datum]) -> Images {
    [entry[3].clone(), entry[4].clone()]
}

impl Events {
    pub(super) fn new(firing: Firing<'_>) -> Events {
        Events {
            operations: Vec::new(),
            queue: RowFile::new(Some(firing.txn), 5),
            actions_begun: 0,
            actions_before_row: Datum::Null,
            checks_from: 0,
            is_in_action: false,
            unended: Vec::new(),
            children: Vec::new(),
            trees: Vec::new(),
        }
    }

    /// The index of the operation for an event on a table. `updated` names the columns that an update assigns.
    pub(super) fn operation(
        &mut self,
        firing: Firing<'_>,
        table: &SqlTable,
        event: TriggerEvent,
        updated: &[String],
    ) -> Result<usize> {
        let is_it =
            |of: &Operation| of.event == event && !of.is_closed && of.table.name == table.name();
        if let Some(index) = self.operations.iter().rposition(is_it) {
            if self.operations[index].updated != updated {
                self.operations[index].choose_triggers(firing, updated);
            }
            return Ok(index);
        }
        let mut operation = Operation {
            table: table.table().clone(),
            event,
            set: TriggerSet::of(firing, table)?,
            updated: Vec::new(),
            active: Vec::new(),
            transition_tables: [None, None],
            has_begun: false,
            ends_at: None,
            is_closed: false,
        };
        operation.choose_triggers(firing, updated);
        self.operations.push(operation);
        Ok(self.operations.len() - 1)
    }

    /// Fires the BEFORE STATEMENT triggers of an operation, unless it has begun.
    pub(super) fn begin(&mut self, firing: Firing<'_>, operation: usize) -> Result<()> {
        if !self.unended.contains(&operation) {
            self.unended.push(operation);
        }
        match std::mem::replace(&mut self.operations[operation].has_begun, true) {
            true => Ok(()),
            false => self.operations[operation].fire_statement(firing, false),
        }
    }

    /// Queues the AFTER STATEMENT triggers of an operation, in place of any earlier entry for them.
    pub(super) fn end(&mut self, firing: Firing<'_>, operation: usize) -> Result<()> {
        self.unended.retain(|other| *other != operation);
        if self.operations[operation]
            .triggers(true, false)
            .next()
            .is_none()
        {
            return Ok(());
        }
        let actions = self.actions_before(firing, operation)?;
        self.operations[operation].ends_at = Some(self.queue.len());
        self.queue.push(
            [Datum::Int(operation as i64), Datum::Null, actions]
                .into_iter()
                .chain(NO_ROWS),
        )
    }

    /// Ends the operations of an upsert, whose update ends before its insert.
    pub(super) fn end_in_reverse(&mut self, firing: Firing<'_>) -> Result<()> {
        self.unended.reverse();
        self.end_all(firing)
    }

    fn end_all(&mut self, firing: Firing<'_>) -> Result<()> {
        std::mem::take(&mut self.unended)
            .into_iter()
            .try_for_each(|operation| self.end(firing, operation))
    }

    /// How many actions precede an entry that is queued now.
    fn actions_before(&self, firing: Firing<'_>, operation: usize) -> Result<Datum> {
        let waiting = match self.operations[operation].table.linked().next() {
            Some(_) => firing.step(|_, txn| Ok(txn.waiting_actions()))?,
            None => 0,
        };
        Ok(Datum::Int((self.actions_begun + waiting) as i64))
    }

    /// Called before a row is written.
    pub(super) fn begin_row(&mut self, firing: Firing<'_>, operation: usize) -> Result<()> {
        let of = &self.operations[operation];
        let is_early = |index: usize| of.set.all[index].precedes_foreign_keys();
        if of.event != TriggerEvent::Insert && of.triggers(true, true).any(is_early) {
            self.actions_before_row = self.actions_before(firing, operation)?;
        }
        Ok(())
    }

    pub(super) fn has_row_triggers(&self, operation: usize, is_after: bool) -> bool {
        self.operations[operation]
            .triggers(is_after, true)
            .next()
            .is_some()
    }

    /// The index of the only BEFORE ROW trigger, if it can run in a series. The WHEN condition of any trigger prevents that,
    /// because within the series it would get the wrong `pg_trigger_depth()`.
    pub(super) fn before_row_series(&self, operation: usize) -> Option<usize> {
        let of = &self.operations[operation];
        let mut before = of.triggers(false, true);
        let index = before.next()?;
        let has_condition = |index: &usize| of.set.all[*index].trigger.condition.is_some();
        (before.next().is_none()
            && of.set.all[index].runs_in_series()
            && !of.active.iter().any(has_condition))
        .then_some(index)
    }

    /// Whether a trigger may read tables as they were when the statement began.
    pub fn reads_view(&self) -> bool {
        self.operations
            .iter()
            .any(|of| !of.set.checks.is_empty() || of.set.all.iter().any(Ready::reads_view))
    }

    /// Whether a BEFORE ROW trigger may write, and sees the writes of its statement.
    pub(super) fn has_volatile_before_row(&self, operation: usize) -> bool {
        let of = &self.operations[operation];
        of.triggers(false, true)
            .any(|index| of.set.all[index].is_volatile())
    }

    /// Fires the BEFORE or INSTEAD OF triggers of a row, which may change the new one. Returns false if one skips it.
    pub(super) fn before_row(
        &self,
        firing: Firing<'_>,
        operation: usize,
        old: Option<&[Datum]>,
        new: Option<&mut [Datum]>,
    ) -> Result<bool> {
        let (of, set) = (&self.operations[operation], &self.operations[operation].set);
        let mut images = [set.image(old, true), set.image(new.as_deref(), false)];
        for index in of.triggers(false, true) {
            let is_skipped = self.is_in_action && set.all[index].trigger.body.is_some();
            if !is_skipped && set.passes(firing, index, &images)? {
                // The function can change the new record in place if nobody else holds it.
                let given = [
                    images[0].clone(),
                    std::mem::replace(&mut images[1], Datum::Null),
                ];
                match set.call(firing, (index, of.event), given, &[])? {
                    Datum::Null => return Ok(false),
                    returned if new.is_some() => images[1] = returned,
                    _ => {}
                }
            }
        }
        if let Some(new) = new {
            set.copy_image(&images[1], false, new);
        }
        Ok(true)
    }

    /// Whether one of MySQL's triggers fires after each row.
    pub(super) fn fires_at_once(&self, operation: usize) -> bool {
        let of = &self.operations[operation];
        of.triggers(true, true)
            .any(|index| of.set.all[index].trigger.body.is_some())
    }

    /// Queues the AFTER triggers of a row that has been written. Those of MySQL fire at once.
    pub(super) fn after_row(
        &mut self,
        firing: Firing<'_>,
        operation: usize,
        rows: [Option<&[Datum]>; 2],
    ) -> Result<()> {
        if !self.has_row_triggers(operation, true) {
            return Ok(());
        }
        let (actions, of) = (
            self.actions_before(firing, operation)?,
            &self.operations[operation],
        );
        let images = rows.map(|row| of.set.image(row, true));
        for index in of.triggers(true, true) {
            if of.set.all[index].trigger.body.is_some() {
                if !self.is_in_action {
                    of.set
                        .call(firing, (index, of.event), images.clone(), &[])?;
                }
            } else if of.set.passes(firing, index, &images)? {
                let is_early = of.set.all[index].precedes_foreign_keys();
                if is_early {
                    self.checks_from = self.queue.len() + 1;
                }
                let head = [
                    Datum::Int(operation as i64),
                    Datum::Int(index as i64),
                    match is_early && of.event != TriggerEvent::Insert {
                        true => self.actions_before_row.clone(),
                        false => actions.clone(),
                    },
                ];
                self.queue.push(head.into_iter().chain(images.clone()))?;
            }
        }
        Ok(())
    }

    pub(super) fn has_transition_tables(&self, operation: usize) -> bool {
        self.operations[operation]
            .transition_tables
            .iter()
            .any(Option::is_some)
    }

    /// Adds the old and the new row to the transition tables.
    pub(super) fn capture(&mut self, operation: usize, rows: [Option<&[Datum]>; 2]) -> Result<()> {
        let of = &mut self.operations[operation];
        for (table, row) in of.transition_tables.iter_mut().zip(rows) {
            if let (Some(table), Some(_)) = (table, row) {
                table.push(of.set.without_virtual(of.set.image(row, true)))?;
            }
        }
        Ok(())
    }

    /// Ends the statement: runs the actions of foreign keys, checks the postponed constraints, and fires the queue.
    pub(super) fn finish(&mut self, firing: Firing<'_>) -> Result<()> {
        self.end_all(firing)?;
        let (mut is_checked, mut position) = (false, 0);
        loop {
            firing.tick(position)?;
            if !is_checked && position < self.queue.len() {
                let count = number(&self.queue.row(position)?[2]).unwrap_or_default();
                is_checked = self.run_actions(firing, count, position)?;
            }
            while !is_checked && position == self.queue.len() {
                firing.tick(self.actions_begun)?;
                is_checked = self.run_actions(firing, self.actions_begun + 1, position)?;
            }
            if position == self.queue.len() {
                break;
            }
            let entry = self.queue.row(position)?;
            let of = &mut self.operations[number(&entry[0]).unwrap_or_default()];
            match number(&entry[1]) {
                Some(index) if of.set.all[index].runs_in_series() => {
                    position = self.fire_series(firing, index, position)?;
                }
                Some(index) => of.fire(firing, index, images_of(entry))?,
                None if of.ends_at == Some(position) => {
                    of.is_closed = true;
                    of.fire_statement(firing, true)?;
                }
                None => {}
            }
            position += 1;
        }
        Ok(())
    }

    /// Fires the entry at a position, and those right after it that have the same trigger and wait for no action.
    /// Returns the position of the last.
    fn fire_series(
        &mut self,
        firing: Firing<'_>,
        index: usize,
        mut position: usize,
    ) -> Result<usize> {
        let (queue, actions_begun) = (&mut self.queue, self.actions_begun);
        let entry = queue.row(position)?;
        let (operation, first) = (number(&entry[0]), images_of(entry));
        let of = &self.operations[operation.unwrap_or_default()];
        of.set
            .call_series(firing, (index, of.event), first, &mut |_, may_follow| {
                if !may_follow || position + 1 == queue.len() {
                    return Ok(None);
                }
                let entry = queue.row(position + 1)?;
                if (number(&entry[0]), number(&entry[1])) != (operation, Some(index))
                    || number(&entry[2]) > Some(actions_begun)
                {
                    return Ok(None);
                }
                position += 1;
                firing.tick(position)?;
                Ok(Some(images_of(entry)))
            })?;
        Ok(position)
    }

    /// Runs foreign key actions until so many have ended. If none is left, and no trigger from this position of the queue
    /// on must fire first, checks the constraints and returns true.
    fn run_actions(&mut self, firing: Firing<'_>, count: usize, position: usize) -> Result<bool> {
        for round in 0.. {
            firing.tick(round)?;
            match firing
                .step(|engine, txn| engine.advance_waiting(txn, &mut self.actions_begun, count))?
            {
                ActionStep::Progress => {}
                ActionStep::Triggered(action) => self.run_action(firing, *action)?,
                ActionStep::Done => break,
            }
        }
        self.end_all(firing)?;
        firing.step(|engine, txn| {
            count_actions(txn, firing.settings);
            Ok(position >= self.checks_from
                && txn.waiting_actions() == 0
                && engine.advance_constraints(txn)?)
        })
    }
}

/// Fires the triggers of some tables around their truncation.
pub fn with_truncate_triggers(
    firing: Firing<'_>,
    tables: &[Arc<SqlTable>],
    truncate: &dyn Fn() -> Result<()>,
) -> Result<()> {
    tables
        .iter()
        .try_for_each(|table| refuse_materialized(table.table(), "truncate"))?;
    tables
        .iter()
        .try_for_each(|table| crate::execute::check_not_in_use(table.name(), "TRUNCATE"))?;
    if tables.iter().all(|table| !table.has_triggers()) {
        return truncate();
    }
    let mut events = Events::new(firing);
    for table in tables {
        DeferredTriggers::check_none_pending(firing, table.name(), "TRUNCATE")?;
        let operation = events.operation(firing, table, TriggerEvent::Truncate, &[])?;
        events.begin(firing, operation)?;
    }
    truncate()?;
    events.finish(firing)
}
