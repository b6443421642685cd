//! INSERT, UPDATE and DELETE.
//!
//! A subquery must not see the statement's own changes. So all new rows and RETURNING are computed before the first
//! write. ON CONFLICT is the exception: each row depends on the writes before it.

mod compound;
mod generated;
mod in_turn;
mod merge;
pub(super) mod read_locks;
pub(super) mod write;
pub(super) mod writer_context;

use aurora_datum::{Datum, Error, Field, Result, SqlState};
use aurora_engine::{LockMode, LockWaitPolicy};
use aurora_page::{KeyBuf, Lsn, Value};
use rustc_hash::FxHashSet;

pub(super) use compound::{Compound, is_compound, run_compound};

use super::change::write::{
    Write, apply_all, assign_auto_increment, check_row, stored_value, with_failing_row,
};
use super::env::{Env, Run};
use super::lock::{key_in_slots, lock_row, lock_seen_row, still_passes};
use super::operator::Node;
use super::rows::{Reservation, Rows, bytes_of, is_identical, restore};
use crate::catalog::{SqlColumn, SqlTable};
use crate::client::Event;
use crate::error::OrSql;
use crate::plan::{
    Change, ChangeKind, ConflictAction, Expr, OnConflict, Plan, Slot, Target, UniqueKey,
};

const FOR_UPDATE: (LockMode, LockWaitPolicy) = (LockMode::Exclusive, LockWaitPolicy::Wait);

/// A member of a shared cluster asks for this many row locks at a time.
const LOCKS_AHEAD: usize = 1024;

struct Changer<'p> {
    change: &'p Change,
    table: &'p SqlTable,
    slots: &'p [Slot],
    /// The keys of the rows that the statement has changed.
    touched: FxHashSet<KeyBuf>,
    missed_a_row: bool,
    writes: Vec<Write>,
    /// Whether nothing can observe an inserted row, so that it need not wait in `writes`.
    inserts_at_once: Option<bool>,
    /// Whether it is a part of a compound statement, which applies all `writes` at its end.
    is_part: bool,
    reserved: Reservation<'p>,
    count: u64,
    returned: Rows<'p>,
}

/// Runs a change. Returns the number of changed rows, and the rows of RETURNING.
pub(super) fn run<'p>(env: &mut Env<'_, 'p>, change: &'p Change) -> Result<(u64, Rows<'p>)> {
    if let Some(rules) = &change.in_turn {
        return Ok((
            in_turn::run(env, change, rules)?,
            Rows::new(&env.run.memory, 0),
        ));
    }
    if let ChangeKind::Insert {
        values,
        on_conflict: None,
    } = &change.kind
        && change.returning.is_empty()
        && change.view_checks.is_empty()
        && !matches!(change.source.plan, Plan::Values { .. })
    {
        let table = &change.target.table;
        // `currval` must know the last number of a serial column.
        let is_asked =
            |(value, column): (&Option<Expr>, &SqlColumn)| value.is_none() && !column.hidden;
        let is_numbered = values.iter().zip(&table.columns).any(is_asked);
        let count = append(env, change, &|env| {
            let mut row = Vec::with_capacity(values.len());
            for (position, expr) in values.iter().enumerate() {
                row.push(match expr {
                    Some(expr) => stored_value(table, position, &env.value(expr)?)
                        .map_err(|error| with_unfinished_row(error, env, table, &row, values))?,
                    None => Value::Null,
                });
            }
            if is_numbered {
                assign_auto_increment(env, table, &mut row)?;
            }
            Ok(row)
        })?;
        return Ok((count, Rows::new(&env.run.memory, 0)));
    }
    loop {
        if let Some(outcome) = attempt(env, change)? {
            return Ok(outcome);
        }
        env.caches.release();
        env.prepare_xmin()?;
    }
}

/// Shows a row that has a forbidden null after its `first` values.
#[cold]
fn with_unfinished_row<'p>(
    error: Error,
    env: &mut Env<'_, 'p>,
    table: &SqlTable,
    first: &[Value],
    values: &'p [Option<Expr>],
) -> Error {
    if error.state() != SqlState::NOT_NULL_VIOLATION {
        return error;
    }
    let row = values
        .iter()
        .enumerate()
        .map(|(at, expr)| match (first.get(at), expr) {
            (Some(value), _) => table.columns[at].to_datum(value.as_ref()).ok(),
            (None, Some(expr)) if at > first.len() => env.value(expr).ok(),
            _ => Some(Datum::Null),
        });
    let row = row.collect();
    with_failing_row(error, env, table, row)
}

/// Streams the rows of INSERT ... SELECT, so that neither memory nor the size of a transaction limits their number.
fn append<'p>(
    env: &mut Env<'_, 'p>,
    change: &'p Change,
    row_of: &dyn Fn(&mut Env<'_, 'p>) -> Result<Vec<Value>>,
) -> Result<u64> {
    let (run, waiter, table) = (env.run, env.waiter, &change.target.table);
    let mut rows = run
        .transaction()?
        .schema(waiter)
        .append(table.table().clone());
    rows.set_bulk_numbers(run.settings.bulk_numbers);
    let (mut source, mut count) = (Node::new(run, &change.source.plan), 0);
    source.open(env)?;
    while source.next(env)? {
        waiter.finish(rows.push(row_of(env)?))?;
        count += 1;
    }
    drop(source);
    run.settings.count(table.table(), Event::Insert, count);
    waiter.finish(rows.finish()).map(|()| count)
}

/// Gives `None`, with nothing written, if a row vanished before it was locked. Its key may have changed, and only a
/// read of the newer snapshot finds it again.
fn attempt<'p>(env: &mut Env<'_, 'p>, change: &'p Change) -> Result<Option<(u64, Rows<'p>)>> {
    let (run, source) = (env.run, &change.source);
    let read_at = env.snapshot()?;
    let rows = Node::new(run, &source.plan).read_all(env, &source.slots)?;
    let mut changer = Changer::new(run, change, &change.target);
    changer.change_rows(env, &rows, read_at)?;
    if changer.missed_a_row {
        return Ok(None);
    }
    drop(rows);
    apply_all(env, changer.table, changer.writes)?;
    Ok(Some((changer.count, changer.returned)))
}

impl<'p> Changer<'p> {
    fn new(run: &'p Run, change: &'p Change, target: &'p Target) -> Changer<'p> {
        Changer {
            change,
            table: &target.table,
            slots: &target.slots,
            touched: FxHashSet::default(),
            missed_a_row: false,
            writes: Vec::new(),
            inserts_at_once: None,
            is_part: false,
            reserved: Reservation::new(&run.memory),
            count: 0,
            returned: Rows::new(&run.memory, change.returning.len()),
        }
    }

    /// Locks the target rows of the source's rows, and computes their writes.
    fn change_rows(&mut self, env: &mut Env<'_, 'p>, rows: &Rows<'p>, read_at: Lsn) -> Result<()> {
        let change = self.change;
        let early = self.assign_early(env, &change.kind, rows)?;
        for (number, row) in rows.iter().enumerate() {
            env.tick()?;
            self.expect_locks(env, &change.kind, rows, number)?;
            restore(env.slots, &change.source.slots, row);
            match &change.kind {
                ChangeKind::Insert {
                    values,
                    on_conflict,
                } => self.insert(env, values, on_conflict.as_ref())?,
                ChangeKind::Update {
                    assignments,
                    recheck,
                } => {
                    if let Some(key) = self.lock(env, recheck, (row, read_at))? {
                        let values = self.values_for(env, assignments, early.as_ref(), number)?;
                        let write = self.assign(env, key, assignments, values)?;
                        self.postpone(env, write)?;
                    }
                }
                ChangeKind::Delete { recheck } => {
                    if let Some(key) = self.lock(env, recheck, (row, read_at))? {
                        self.postpone(env, Write::Delete(key))?;
                    }
                }
                ChangeKind::Merge { arms, recheck } => {
                    self.merge(env, arms, recheck, (row, read_at))?
                }
            }
        }
        Ok(())
    }

    /// Notes that a row of the source was gone when it was locked.
    fn note_missing(&mut self, env: &mut Env<'_, 'p>, read_at: Lsn) -> Result<()> {
        self.missed_a_row |= env.at_newest(|env| env.snapshot())? != read_at;
        Ok(())
    }

    /// Applies a write of ON CONFLICT, which the next row must see.
    fn write_now(&mut self, env: &Env<'_, 'p>, write: Write) -> Result<()> {
        write.apply(env, self.table)?;
        self.writes.extend(self.is_part.then_some(write));
        Ok(())
    }

    /// Computes assignments that have a subquery before a lock moves the snapshot.
    ///
    /// For each source row, the result has the target row as it was read, and then the new values.
    fn assign_early(
        &self,
        env: &mut Env<'_, 'p>,
        kind: &'p ChangeKind,
        source: &Rows<'p>,
    ) -> Result<Option<Rows<'p>>> {
        let ChangeKind::Update { assignments, .. } = kind else {
            return Ok(None);
        };
        if self.is_part || !assignments.iter().any(|(_, value)| value.has_subquery()) {
            return Ok(None);
        }
        let mut early = Rows::new(&env.run.memory, self.slots.len() + assignments.len());
        for row in source.iter() {
            env.tick()?;
            restore(env.slots, &self.change.source.slots, row);
            if let Some(key) = key_in_slots(env, self.table, self.slots)?
                && let (Some(row), at) = env.step(|engine, txn| {
                    Ok((engine.get(txn, self.table.table(), &key)?, txn.snapshot()))
                })?
            {
                env.decode(
                    self.table,
                    (&row, at),
                    self.slots.iter().copied().enumerate(),
                )?;
            }
            let values = self.new_values(env, assignments)?;
            early.push(
                self.slots
                    .iter()
                    .map(|slot| env.slots[*slot].clone())
                    .chain(values),
            )?;
        }
        Ok(Some(early))
    }

    fn new_values(
        &self,
        env: &mut Env<'_, 'p>,
        assignments: &'p [(usize, Expr)],
    ) -> Result<Vec<Datum>> {
        match self.change.in_turn {
            Some(_) => self.values_in_turn(env, assignments),
            None => env.list(assignments.iter().map(|(_, value)| value)),
        }
    }

    /// The new values for the source row with this number, whose target row is locked.
    fn values_for(
        &self,
        env: &mut Env<'_, 'p>,
        assignments: &'p [(usize, Expr)],
        early: Option<&Rows<'p>>,
        number: usize,
    ) -> Result<Vec<Datum>> {
        match early.map(|early| early.row(number).split_at(self.slots.len())) {
            Some((old, new)) if self.has_row(env, old) => Ok(new.to_vec()),
            _ => self.new_values(env, assignments),
        }
    }

    /// Whether the target's slots hold this row.
    fn has_row(&self, env: &Env<'_, 'p>, row: &[Datum]) -> bool {
        self.slots
            .iter()
            .zip(row)
            .all(|(slot, value)| is_identical(&env.slots[*slot], value))
    }

    /// Counts the row that is in the target's slots, and computes RETURNING.
    fn report(&mut self, env: &mut Env<'_, 'p>) -> Result<()> {
        for (view, condition) in &self.change.view_checks {
            if !env.passes([condition])? {
                let message = format!("new row violates check option for view \"{view}\"");
                let row = self
                    .slots
                    .iter()
                    .map(|slot| env.slots[*slot].clone())
                    .collect();
                return Err(with_failing_row(
                    Error::new(SqlState("44000"), message),
                    env,
                    self.table,
                    Some(row),
                ));
            }
        }
        self.count += 1;
        if !self.is_part && env.run.statement.columns.is_none() {
            return Ok(());
        }
        if env.reads_xmin(self.table) && !matches!(self.change.kind, ChangeKind::Delete { .. }) {
            env.note_written_version(self.table, self.slots)?;
        }
        self.returned.push(env.list(&self.change.returning)?)
    }

    fn postpone(&mut self, env: &mut Env<'_, 'p>, write: Write) -> Result<()> {
        let bytes_in = |slot: Slot| bytes_of(&env.slots[slot..=slot]);
        let bytes: usize = match &write {
            Write::Insert(_) => self.slots.iter().copied().map(bytes_in).sum(),
            Write::Update(_, changes) => changes
                .iter()
                .map(|(position, _)| bytes_in(self.slots[usize::from(*position)]))
                .sum(),
            Write::Delete(_) => 0,
        };
        self.reserved.grow(size_of::<Write>() + bytes)?;
        self.writes.push(write);
        self.report(env)
    }

    /// Before a group of source rows, announces the locks of their target rows. It overwrites the source's slots.
    fn expect_locks(
        &self,
        env: &mut Env<'_, 'p>,
        kind: &ChangeKind,
        rows: &Rows<'p>,
        number: usize,
    ) -> Result<()> {
        if !number.is_multiple_of(LOCKS_AHEAD)
            || rows.len() == 1
            || matches!(kind, ChangeKind::Insert { .. } | ChangeKind::Merge { .. })
            || !env.run.transaction()?.database().is_member()
        {
            return Ok(());
        }
        let mut keys = Vec::new();
        for next in number..rows.len().min(number + LOCKS_AHEAD) {
            restore(env.slots, &self.change.source.slots, rows.row(next));
            keys.extend(key_in_slots(env, self.table, self.slots)?);
        }
        env.step(|engine, txn| {
            engine.expect_locks(txn, self.table.table(), keys.iter());
            Ok(())
        })
    }

    /// Locks the target row of a source row, and reads it. Returns its key if it is to be changed.
    fn lock(
        &mut self,
        env: &mut Env<'_, 'p>,
        recheck: &'p [Expr],
        (row, read_at): (&[Datum], Lsn),
    ) -> Result<Option<KeyBuf>> {
        let Some(key) =
            key_in_slots(env, self.table, self.slots)?.filter(|key| !self.touched.contains(key))
        else {
            return Ok(None);
        };
        let needs_only_key = matches!(self.change.kind, ChangeKind::Delete { .. })
            && self.change.returning.is_empty();
        let locked = match needs_only_key {
            true => lock_seen_row(env, (self.table, self.slots), &key, read_at)?,
            false => lock_row(env, (self.table, self.slots), &key, FOR_UPDATE)?,
        };
        let Some(at) = locked else {
            return self.note_missing(env, read_at).map(|()| None);
        };
        if at != read_at && !still_passes(env, recheck, (&self.change.source.slots, row))? {
            // Under a limit, another row must take its place.
            self.missed_a_row |= matches!(self.change.source.plan, Plan::Limit { .. })
                && self.change.in_turn.is_some();
            return Ok(None);
        }
        self.touched.insert(key.clone());
        Ok(Some(key))
    }

    /// Turns the old row in the target's slots into the new one, and returns the write for that.
    fn assign(
        &self,
        env: &mut Env<'_, 'p>,
        key: KeyBuf,
        assignments: &'p [(usize, Expr)],
        values: Vec<Datum>,
    ) -> Result<Write> {
        let (mut changes, mut violation) = (Vec::with_capacity(values.len()), None);
        for ((position, _), datum) in assignments.iter().zip(values) {
            let value = match stored_value(self.table, *position, &datum) {
                // The error shows the whole new row.
                Err(error) if datum.is_null() => {
                    violation.get_or_insert(error);
                    Value::Null
                }
                value => value?,
            };
            changes.push((*position as u16, value));
            env.slots[self.slots[*position]] = datum;
        }
        if violation.is_none() {
            generated::complete_update(self.table, (env.slots, self.slots), &mut changes)?;
        }
        let write = Write::Update(key, changes);
        match violation {
            Some(error) => Err(with_failing_row(
                error,
                env,
                self.table,
                write.new_row(env, self.table),
            )),
            None => Ok(write),
        }
    }

    fn insert(
        &mut self,
        env: &mut Env<'_, 'p>,
        values: &'p [Option<Expr>],
        on_conflict: Option<&'p OnConflict>,
    ) -> Result<()> {
        let (new, row) = self.new_row(env, values)?;
        if let Some(on_conflict) = on_conflict {
            return self.upsert(env, on_conflict, &new, row);
        }
        restore(env.slots, self.slots, &new);
        let change = self.change;
        let checks = change.view_checks.iter().map(|(_, condition)| condition);
        let mut exprs = values
            .iter()
            .flatten()
            .chain(&change.returning)
            .chain(checks);
        let decide = || !exprs.any(Expr::has_subquery);
        if !self.is_part && *self.inserts_at_once.get_or_insert_with(decide) {
            Write::Insert(row).apply(env, self.table)?;
            return self.report(env);
        }
        self.postpone(env, Write::Insert(row))
    }

    /// The row to insert, as SQL sees it and as it is stored.
    fn new_row(
        &self,
        env: &mut Env<'_, 'p>,
        values: &'p [Option<Expr>],
    ) -> Result<(Vec<Datum>, Vec<Value>)> {
        let (mut new, mut row) = (
            Vec::with_capacity(values.len()),
            Vec::with_capacity(values.len()),
        );
        for expr in values {
            new.push(
                expr.as_ref()
                    .map_or(Ok(Datum::Null), |expr| env.value(expr))?,
            );
        }
        // As in PostgreSQL, a row that is rejected has still used up its number.
        let checked: Result<()> =
            new.iter()
                .zip(values)
                .enumerate()
                .try_for_each(|(position, (datum, expr))| {
                    row.push(if expr.is_some() {
                        stored_value(self.table, position, datum)?
                    } else {
                        Value::Null
                    });
                    Ok(())
                });
        let generated = values.iter().position(Option::is_none);
        if checked.is_ok() || generated.is_some() {
            row.resize(values.len(), Value::Null);
            assign_auto_increment(env, self.table, &mut row)?;
        }
        if let Some(position) = generated {
            new[position] = self.table.columns[position].to_datum(row[position].as_ref())?;
        }
        match checked.and_then(|()| generated::complete_row(self.table, &mut new, &mut row)) {
            Err(error) if Error::state(&error) == SqlState::NOT_NULL_VIOLATION => {
                Err(with_failing_row(error, env, self.table, Some(new)))
            }
            checked => checked.map(|()| (new, row)),
        }
    }

    fn upsert(
        &mut self,
        env: &mut Env<'_, 'p>,
        on_conflict: &'p OnConflict,
        new: &[Datum],
        row: Vec<Value>,
    ) -> Result<()> {
        let mut conflict = self.find_conflict(env, &on_conflict.keys, &row)?;
        loop {
            env.tick()?;
            let Some(key) = conflict else {
                match self.write_now(env, Write::Insert(row.clone())) {
                    // The insert has waited for the other row's transaction, so a second look finds that row.
                    Err(error) if error.state() == SqlState::UNIQUE_VIOLATION => {
                        conflict = Some(
                            self.find_conflict(env, &on_conflict.keys, &row)?
                                .ok_or(error)?,
                        );
                        continue;
                    }
                    inserted => inserted?,
                }
                self.touched
                    .insert(self.table.table().key_of(&row).or_sql()?);
                restore(env.slots, self.slots, new);
                // This is how `xmax` tells that the row was inserted.
                if let ConflictAction::Update { excluded, .. } = &on_conflict.action {
                    env.set_null(excluded);
                }
                return self.report(env);
            };
            check_row(self.table, &row)
                .map_err(|error| with_failing_row(error, env, self.table, Some(new.to_vec())))?;
            let ConflictAction::Update {
                excluded,
                assignments,
                condition,
            } = &on_conflict.action
            else {
                return Ok(());
            };
            if self.touched.contains(&key) {
                let message = "ON CONFLICT DO UPDATE command cannot affect row a second time";
                return Err(Error::new(SqlState::CARDINALITY_VIOLATION, message).with(Field::Hint, "Ensure that no rows proposed for insertion within the same command have duplicate constrained values."));
            }
            let is_present = lock_row(env, (self.table, self.slots), &key, FOR_UPDATE)?.is_some();
            // The row may have been deleted, or have lost the conflicting values, before its lock was free.
            conflict = self.find_conflict(env, &on_conflict.keys, &row)?;
            if is_present && conflict.as_ref() == Some(&key) {
                restore(env.slots, excluded, new);
                return if env.passes(condition)? {
                    self.update_now(env, key, assignments)
                } else {
                    Ok(())
                };
            }
        }
    }

    fn update_now(
        &mut self,
        env: &mut Env<'_, 'p>,
        key: KeyBuf,
        assignments: &'p [(usize, Expr)],
    ) -> Result<()> {
        let values = self.new_values(env, assignments)?;
        let write = self.assign(env, key, assignments, values)?;
        self.write_now(env, write)?;
        self.touched
            .extend(key_in_slots(env, self.table, self.slots)?);
        self.report(env)
    }

    /// The primary key of a row that has the same values as `row` in one of the unique keys.
    fn find_conflict(
        &self,
        env: &Env<'_, 'p>,
        keys: &[UniqueKey],
        row: &[Value],
    ) -> Result<Option<KeyBuf>> {
        let table = self.table.table();
        for unique in keys {
            let found = match unique {
                UniqueKey::Primary => {
                    let key = table.key_of(row).or_sql()?;
                    env.step(|engine, txn| engine.get(txn, table, &key))?
                        .map(|_| key)
                }
                UniqueKey::Index(index) => {
                    env.step(|engine, txn| engine.conflicting_row(txn, table, index, row))?
                }
            };
            if found.is_some() {
                return Ok(found);
            }
        }
        Ok(None)
    }
}
