//! Writes rows that come as stored values, without a plan, and fires their triggers.

use std::sync::Arc;

use aurora_datum::{Datum, Result};
use aurora_engine::{LockWaitPolicy, Table, TriggeredAction};
use aurora_page::{KeyBuf, Value};
use aurora_session::{LongValues, RowChange, TableHandle};
use aurora_sql_catalog::error::OrSql;
use aurora_sql_catalog::mysql::is_made_by_mysql;
use aurora_sql_catalog::{ADMIN, Catalog, Rights, SqlTable, primary_index};
use aurora_sql_syntax::tables::TriggerEvent;
use aurora_sql_system::client::Event;
use aurora_sql_system::settings::Settings;

use super::set::TriggerSet;
use super::{Events, Firing};
use crate::execute::change::update_time::update_times;
use crate::execute::rows::is_identical;
use crate::execute::{stored_value, writing_in};

type Assignments = Vec<(u16, Value)>;

/// The outcome of [`write_rows`]. It leaves out the rows that a trigger has skipped.
#[derive(Default)]
pub struct RowsWritten {
    pub count: usize,
    /// The key of the last row that was inserted.
    pub last_key: Option<KeyBuf>,
    /// In its place, the only row that was inserted into a partitioned table.
    pub last_row: Option<Vec<Value>>,
}

/// Makes changes of one table as one statement. The caller undoes it if it fails.
pub fn write_rows(
    firing: Firing<'_>,
    table: &SqlTable,
    changes: &mut dyn Iterator<Item = Result<RowChange>>,
) -> Result<RowsWritten> {
    writing_in(firing.context, firing.settings, || {
        firing.step(|engine, txn| engine.begin_writing(txn, table.table()))?;
        let (mut events, mut written) = (Events::new(firing), RowsWritten::default());
        let mut writer = Writer {
            firing,
            table,
            target: table,
            statement: 0,
            events: &mut events,
            last_key: None,
        };
        for (round, change) in changes.enumerate() {
            firing.tick(round)?;
            written.count += usize::from(writer.write(change?)?);
        }
        written.last_key = writer.last_key;
        events.end_in_reverse(firing)?;
        events.finish(firing).map(|()| written)
    })
}

impl Events {
    /// Makes the change that a foreign key's action asks of a table with triggers.
    pub(super) fn run_action(&mut self, firing: Firing<'_>, action: TriggeredAction) -> Result<()> {
        let (table, _) = self.child(firing, action.child)?;
        let (target, settings) = self.child(firing, action.target)?;
        let firing = Firing {
            settings: &settings,
            ..firing
        };
        let change = match action.assignments {
            Some(assignments) => {
                TriggerSet::of(firing, &table)?.test_domains(firing, &assignments)?;
                RowChange::Update(action.key, assignments)
            }
            None => RowChange::Delete(action.key),
        };
        self.is_in_action = true;
        let mut writer = Writer {
            firing,
            table: &table,
            target: &target,
            statement: 0,
            events: self,
            last_key: None,
        };
        let written = writing_in(firing.context, firing.settings, || writer.write(change));
        self.is_in_action = false;
        written.map(drop)
    }

    /// A table that an action changes, and the settings for its checks and BEFORE triggers. As in PostgreSQL, those run as its owner.
    pub(super) fn child(
        &mut self,
        firing: Firing<'_>,
        stored: Arc<Table>,
    ) -> Result<(Arc<SqlTable>, Arc<Settings>)> {
        if let Some(known) = self
            .children
            .iter()
            .find(|known| known.0.table().id == stored.id)
        {
            return Ok(known.clone());
        }
        let mut settings = firing.settings.clone();
        let objects = firing.catalog()?.objects_for(&settings.path)?.0;
        if let Some(owner) = objects
            .get(Rights::of_table(&stored).owner)
            .filter(|owner| owner.oid != settings.path.user.oid)
            // The superuser only holds a table of MySQL's in place of an owner, and must not lend it any rights.
            .filter(|owner| owner.oid != ADMIN || !is_made_by_mysql(&stored))
        {
            let mut identity = settings.identity.clone();
            identity.definer = Some(owner.as_user());
            Arc::make_mut(&mut settings).set_identity(identity);
        }
        let branch = firing.step(|engine, _| Ok(engine.branch()))?;
        let handle = TableHandle::new(firing.txn.database().clone(), stored, branch);
        let child = (Arc::new(SqlTable::new(handle)?), settings);
        self.children.push(child.clone());
        Ok(child)
    }
}

pub(super) struct Writer<'a> {
    pub firing: Firing<'a>,
    pub table: &'a SqlTable,
    /// The table whose statement triggers fire, which may be a partitioned table above `table`, and its latest operation.
    pub target: &'a SqlTable,
    pub statement: usize,
    pub events: &'a mut Events,
    pub last_key: Option<KeyBuf>,
}

impl Writer<'_> {
    /// Returns whether a row was written.
    fn write(&mut self, change: RowChange) -> Result<bool> {
        match change {
            RowChange::Insert(row) => self.insert(row, None),
            RowChange::InsertOrSkip(row) => self.insert(row, Some(Vec::new())),
            RowChange::Upsert(row, mut kept) => {
                let stored = self.table.table();
                kept.extend(stored.generated.iter().map(|column| column.position as u16));
                let is_assigned =
                    |at: &u16| !kept.contains(at) && !self.table.columns[usize::from(*at)].hidden;
                // A number that is generated now must not replace the stored one.
                let assigned = (0..row.len() as u16).filter(|at| {
                    is_assigned(at)
                        && !(stored.auto == Some(*at) && row[usize::from(*at)].is_null())
                });
                let assigned = assigned.collect();
                self.insert(row, Some(assigned))
            }
            RowChange::Update(key, assignments) => {
                let operation = self.begin(
                    TriggerEvent::Update,
                    &Vec::from_iter(assignments.iter().map(|of| of.0)),
                )?;
                key.map_or(Ok(false), |key| self.update(operation, &key, assignments))
            }
            RowChange::Delete(key) => {
                let operation = self.begin(TriggerEvent::Delete, &[])?;
                key.map_or(Ok(false), |key| self.delete(operation, &key))
            }
        }
    }

    fn begin(&mut self, event: TriggerEvent, assigned: &[u16]) -> Result<usize> {
        let names = Vec::from_iter(
            assigned
                .iter()
                .map(|at| self.table.columns[usize::from(*at)].name.clone()),
        );
        self.statement = self
            .events
            .operation(self.firing, self.target, event, &names)?;
        self.events.begin(self.firing, self.statement)?;
        self.events
            .operation(self.firing, self.table, event, &names)
    }

    /// If its key exists, `on_conflict` has the columns that the row replaces.
    fn insert(&mut self, mut row: Vec<Value>, on_conflict: Option<Vec<u16>>) -> Result<bool> {
        let (firing, stored) = (self.firing, self.table.table());
        let operation = self.begin(TriggerEvent::Insert, &[])?;
        let replaced = on_conflict.as_ref().filter(|columns| !columns.is_empty());
        let update = replaced
            .map(|columns| self.begin(TriggerEvent::Update, columns))
            .transpose()?;
        self.number(&mut row)?;
        if self.before(operation, None, &mut row)?.is_none() {
            return Ok(false);
        }
        if let Some(columns) = on_conflict
            && let Some(key) = self.lock_conflict(&row)?
        {
            let assignments = columns
                .into_iter()
                .map(|at| (at, row[usize::from(at)].clone()));
            return update.map_or(Ok(false), |update| {
                self.update(update, &key, assignments.collect())
            });
        }
        firing.step(|engine, txn| {
            txn.defer_until_statement_ends();
            engine.insert(txn, stored, row.clone())
        })?;
        self.last_key = Some(stored.key_of(&row).or_sql()?);
        self.after(operation, Event::Insert, None, Some(&row))
    }

    /// Gives a new row its auto-increment value, unless it has one.
    pub(super) fn number(&self, row: &mut [Value]) -> Result<()> {
        let (firing, stored) = (self.firing, self.table.table());
        let now_us = firing.txn.database().cluster().or_sql()?.now_us();
        let mut numbering = aurora_engine::Numbering::default();
        firing.step(|engine, _| engine.number_row(stored, row, &mut numbering, now_us))?;
        Ok(())
    }

    /// Locks the row that has the primary key of a new one, and returns its stored key.
    fn lock_conflict(&self, row: &[Value]) -> Result<Option<KeyBuf>> {
        let stored = self.table.table();
        let key = match primary_index(stored) {
            Some(index) => self
                .firing
                .step(|engine, txn| engine.conflicting_row(txn, stored, index, row))?,
            None => Some(stored.key_of(row).or_sql()?),
        };
        let Some(key) = key else { return Ok(None) };
        Ok(self.lock(&key)?.map(|_| key))
    }

    fn update(
        &mut self,
        operation: usize,
        key: &[u8],
        mut assignments: Assignments,
    ) -> Result<bool> {
        let Some(mut row) = self.lock(key)? else {
            return Ok(false);
        };
        self.events.begin_row(self.firing, operation)?;
        let old = self.datums(&row)?;
        for (at, value) in &assignments {
            row[usize::from(*at)] = value.clone();
        }
        // As in MySQL, the action of a foreign key sets no time.
        if self.table.sets_on_update
            && !self.events.is_in_action
            && !(old.iter().zip(&self.datums(&row)?)).all(|(old, new)| is_identical(old, new))
        {
            let is_assigned = |column| assignments.iter().any(|(at, _)| usize::from(*at) == column);
            for (at, now) in update_times(self.table, self.firing.context, is_assigned)? {
                row[at] = stored_value(self.table, at, &now)?;
                assignments.push((at as u16, row[at].clone()));
            }
        }
        let Some(changed) = self.before(operation, Some(&old), &mut row)? else {
            return Ok(false);
        };
        if self.has_left_partition(&row) {
            return self.move_row(key, &old, &row);
        }
        assignments.retain(|(at, _)| changed.iter().all(|(other, _)| at != other));
        assignments.extend(changed);
        let was_there = self.firing.step(|engine, txn| {
            txn.defer_until_statement_ends();
            engine.update_row(txn, self.table.table(), key, assignments.clone())
        })?;
        Ok(was_there && self.after(operation, Event::Update, Some(&old), Some(&row))?)
    }

    fn delete(&mut self, operation: usize, key: &[u8]) -> Result<bool> {
        let Some(row) = self.lock(key)? else {
            return Ok(false);
        };
        self.events.begin_row(self.firing, operation)?;
        let old = self.datums(&row)?;
        let was_there = self
            .events
            .before_row(self.firing, operation, Some(&old), None)?
            && self.firing.step(|engine, txn| {
                txn.defer_until_statement_ends();
                engine.delete(txn, self.table.table(), key)
            })?;
        Ok(was_there && self.after(operation, Event::Delete, Some(&old), None)?)
    }

    fn lock(&self, key: &[u8]) -> Result<Option<Vec<Value>>> {
        let (stored, mut long) = (self.table.table(), LongValues::default());
        self.firing.step(|engine, txn| {
            let row = engine.get_for_update(txn, stored, key, LockWaitPolicy::Wait)?;
            row.map(|row| long.row(engine, txn.snapshot(), stored, &row))
                .transpose()
        })
    }

    pub(super) fn datums(&self, row: &[Value]) -> Result<Vec<Datum>> {
        self.table
            .columns
            .iter()
            .zip(row)
            .map(|(column, value)| column.to_datum(value.as_ref()))
            .collect()
    }

    /// Fires the BEFORE triggers of a new row, and completes it. Returns what they have changed, unless one skips it.
    pub(super) fn before(
        &self,
        operation: usize,
        old: Option<&[Datum]>,
        row: &mut [Value],
    ) -> Result<Option<Assignments>> {
        let mut changed = Assignments::new();
        if self.events.has_row_triggers(operation, false) {
            let given = self.datums(row)?;
            let mut new = given.clone();
            if !self
                .events
                .before_row(self.firing, operation, old, Some(&mut new))?
            {
                return Ok(None);
            }
            for at in (0..row.len()).filter(|at| !is_identical(&given[*at], &new[*at])) {
                row[at] = stored_value(self.table, at, &new[at])?;
                changed.push((at as u16, row[at].clone()));
            }
        }
        self.table.table().generate(row).or_sql()?;
        for check in &TriggerSet::of(self.firing, self.table)?.checks {
            check
                .test(self.firing, &self.datums(row)?)?
                .map_or(Ok(()), Err)?;
        }
        Ok(Some(changed))
    }

    /// A partition may have its columns in another order.
    pub(super) fn as_target_row(&self, row: &[Datum]) -> Vec<Datum> {
        let positions = self.target.columns.iter().map(|column| {
            self.table
                .columns
                .iter()
                .position(|own| own.name == column.name)
        });
        positions
            .map(|at| at.map_or(Datum::Null, |at| row[at].clone()))
            .collect()
    }

    /// Records a row that was written. Returns true.
    fn after(
        &mut self,
        operation: usize,
        counted: Event,
        old: Option<&[Datum]>,
        new: Option<&[Value]>,
    ) -> Result<bool> {
        self.firing.settings.count(self.table.table(), counted, 1);
        let new = new.map(|row| self.datums(row)).transpose()?;
        if self.target.name() == self.table.name() {
            self.events.capture(operation, [old, new.as_deref()])?;
        } else if self.events.has_transition_tables(self.statement) {
            let [old, new] =
                [old, new.as_deref()].map(|row| row.map(|row| self.as_target_row(row)));
            self.events
                .capture(self.statement, [old.as_deref(), new.as_deref()])?;
        }
        self.events
            .after_row(self.firing, operation, [old, new.as_deref()])
            .map(|()| true)
    }
}
