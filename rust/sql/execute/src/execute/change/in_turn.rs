//! Changes that work as MySQL's do: see [`InTurn`].
//!
//! MySQL reads the newest rows in a change. So an update or a delete first locks all its rows and computes their values,
//! and starts again if what it has read is stale by then. It writes only after that.

use std::borrow::Cow;

use aurora_datum::{Datum, Field, Result, SqlState};
use aurora_engine::{Check, LockMode};
use aurora_page::{KeyBuf, Value};
use aurora_sql_catalog::SqlTable;
use aurora_sql_catalog::error::OrSql;
use aurora_sql_plan::{
    Change, ChangeKind, CheckedRow, ConflictAction, Expr, InTurn, OnConflict, Plan, Query,
};
use aurora_sql_system::check_violation;
use aurora_sql_system::client::Tally;

use super::append::append;
use super::generated::outdated_inputs;
use super::hooks::RowEvent;
use super::in_step::{each_row, is_in_step};
use super::late::Late;
use super::read_locks::{Pass, with_locks};
use super::row::Assigned;
use super::update_time::update_times;
use super::write::{Write, assign_auto_increment, check_constraints, stored_value};
use super::{Changer, end_statement, has_row};
use crate::execute::env::Env;
use crate::execute::expression::integer_of;
use crate::execute::lock::MAX_REREADS;
use crate::execute::operator::Node;
use crate::execute::rows::{is_identical, restore};
use crate::execute::spill::{RowKeys, RowQueue};

/// Up to this size, `INSERT ... SELECT` keeps its rows while it locks their sources. A larger one reads them again.
const KEPT_BYTES_MAX: usize = 256 << 10;

/// Returns the affected rows, as MySQL counts them.
pub(super) fn run<'p>(env: &mut Env<'_, 'p>, change: &'p Change, rules: &InTurn) -> Result<u64> {
    let is_upsert =
        matches!(&change.kind, ChangeKind::Insert { on_conflict, .. } if on_conflict.is_some());
    env.step(|engine, txn| {
        txn.wait_for_foreign_keys();
        txn.lock_duplicates(!is_upsert);
        (change.targets())
            .filter(|(_, kind)| !matches!(kind, ChangeKind::Delete { .. }))
            .try_for_each(|(target, _)| engine.announce_unchecked_rows(txn, target.table.table()))
    })?;
    let mut changers = Vec::new();
    for (target, kind) in change.targets() {
        let mut changer = Changer::new(env.run, change, target);
        changer.hold_partitions(env)?;
        changer.before_statement(env, kind)?;
        changers.push(changer);
    }
    let mut pass = Pass::begin(env)?;
    let writes = pass.writes;
    if let ChangeKind::Insert {
        values,
        on_conflict,
    } = &change.kind
    {
        insert(
            env,
            (&mut changers[0], rules),
            values,
            on_conflict.as_ref(),
            &mut pass,
        )?;
    } else {
        let locked = lock_all(env, change, &mut changers, &mut pass)?;
        match limit_with_actions(env, change)? {
            _ if is_in_step(change) => {
                write_in_step(env, (&mut changers[0], rules), locked, &mut pass)?
            }
            Some(limit) => delete_up_to(env, (&mut changers[0], rules), locked, limit)?,
            None => write_targets(env, rules, &mut changers, locked)?,
        }
    }
    Pass::keep(env, writes)?;
    end_statement(env, &mut changers)?;
    env.run.settings.note_tally(tally(change, rules, &changers));
    Ok(changers.iter().map(|changer| changer.count).sum())
}

/// Locks the rows of an update or a delete, and reads again until they are the newest.
fn lock_all<'p>(
    env: &mut Env<'_, 'p>,
    change: &'p Change,
    changers: &mut [Changer<'p>],
    pass: &mut Pass,
) -> Result<Vec<Locked<'p>>> {
    Pass::rehearse(env);
    loop {
        if let Some(locked) = lock_targets(env, change, changers, pass)?
            && Pass::end_rehearsal(env)
        {
            return Ok(locked);
        }
        pass.repeat(env)?;
    }
}

/// Whether it is a delete whose foreign key actions can reach its own further rows.
fn acts_on_own_rows(table: &SqlTable, kind: &ChangeKind) -> bool {
    matches!(kind, ChangeKind::Delete { .. }) && table.own_delete_actions().next().is_some()
}

/// The limit of such a delete. If it sorts its rows, MySQL applies the limit before the first action.
fn limit_with_actions<'p>(env: &mut Env<'_, 'p>, change: &'p Change) -> Result<Option<u64>> {
    match &change.source.plan {
        Plan::Limit { input, .. } if matches!(**input, Plan::Sort { .. }) => Ok(None),
        Plan::Limit {
            count: Some(count), ..
        } if acts_on_own_rows(&change.target.table, &change.kind) => {
            Ok(integer_of(&env.value(count)?).map(i64::cast_unsigned))
        }
        _ => Ok(None),
    }
}

/// A row that an action has deleted, or has moved out of the condition, does not count. So it searches for more rows.
fn delete_up_to<'p>(
    env: &mut Env<'_, 'p>,
    (changer, rules): (&mut Changer<'p>, &InTurn),
    mut locked: Vec<Locked<'p>>,
    limit: u64,
) -> Result<()> {
    let change = changer.change;
    let mut late = Late::of(env, change)?;
    loop {
        let (found, tried) = (locked[0].rows.len(), changer.tried);
        for number in 0..found {
            changer.write_locked(env, rules, (&mut locked[0], number), late.as_mut())?;
            if changer.count == limit {
                return Ok(());
            }
        }
        if (found as u64) < limit || changer.tried - tried == found as u64 {
            return Ok(());
        }
        let mut pass = Pass::begin(env)?;
        locked = lock_all(env, change, std::slice::from_mut(&mut *changer), &mut pass)?;
        Pass::keep(env, pass.writes)?;
    }
}

fn tally(change: &Change, rules: &InTurn, changers: &[Changer<'_>]) -> Option<Tally> {
    let tried: u64 = changers.iter().map(|of| of.tried).sum();
    let overwritten: u64 = changers.iter().map(|of| of.overwritten).sum();
    match change.kind {
        ChangeKind::Update { .. } => Some(Tally::Updated {
            matched: tried,
            changed: overwritten,
        }),
        ChangeKind::Insert { .. }
            if tried != 1 || !matches!(change.source.plan, Plan::Values { .. }) =>
        {
            Some(Tally::Inserted {
                records: tried,
                duplicates: match rules.skips_violations {
                    true => (tried + overwritten).saturating_sub(changers[0].count),
                    false => overwritten,
                },
            })
        }
        _ => None,
    }
}

/// Whether a write has changed a row. A violation that the statement skips becomes a warning.
fn took_effect(env: &Env<'_, '_>, rules: &InTurn, written: Result<bool>) -> Result<bool> {
    const VIOLATIONS: [SqlState; 4] = [
        super::hooks::CHECK_OPTION_VIOLATION,
        SqlState::UNIQUE_VIOLATION,
        SqlState::FOREIGN_KEY_VIOLATION,
        SqlState::CHECK_VIOLATION,
    ];
    match written {
        // An error with a context comes from within a routine, whose writes so far only the statement's failure undoes.
        Err(error)
            if rules.skips_violations
                && VIOLATIONS.contains(&error.state())
                && error.field(Field::Context).is_none() =>
        {
            // The message of the engine may show values of a row that the user cannot read.
            let number = aurora_sql_catalog::error::mysql_code(&error).0;
            env.run
                .settings
                .warn(number, "a row that violates a constraint was skipped");
            env.caches.numbering.borrow_mut().intervals.reuse();
            Ok(false)
        }
        written => written,
    }
}

/// The rows of one target that an update or a delete has locked.
struct Locked<'p> {
    kind: &'p ChangeKind,
    assignments: &'p [(usize, Expr)],
    /// Each has the target's columns, and then the values of the assignments. If those are late, it has the source's.
    rows: RowQueue<'p>,
    /// The same for each row of the source as it was read, if an assignment has a subquery.
    early: Option<RowQueue<'p>>,
    /// If several targets have late values: the number of each row in the source.
    origins: Vec<usize>,
}

/// Writes one target after another. Late values are computed for all targets as the first one is written, as in MySQL.
fn write_targets<'p>(
    env: &mut Env<'_, 'p>,
    rules: &InTurn,
    changers: &mut [Changer<'p>],
    mut locked: Vec<Locked<'p>>,
) -> Result<()> {
    let mut late = Late::of(env, changers[0].change)?;
    if let (Some(late), [_, _, ..]) = (&mut late, &*changers) {
        let widths = changers.iter().zip(&locked);
        let widths = widths.map(|(changer, of)| changer.target.slots.len() + of.assignments.len());
        let mut computed = Vec::from_iter(widths.map(|width| RowQueue::new(env.run, width)));
        // The next row of each target, and its number among the rows of the source.
        let mut next = vec![0; changers.len()];
        let origin = |at: usize, next: &[usize], locked: &[Locked<'p>]| {
            Some((*locked[at].origins.get(next[at])?, at))
        };
        while let Some((_, at)) = (0..next.len())
            .filter_map(|at| origin(at, &next, &locked))
            .min()
        {
            let (changer, of) = (&mut changers[at], &mut locked[at]);
            if at == 0 {
                changer.write_locked(env, rules, (of, next[at]), Some(&mut *late))?;
            } else {
                let (old, read) = of.rows.row(next[at])?.split_at(changer.target.slots.len());
                restore(env.slots, &changer.change.source.slots, read);
                restore(env.slots, &changer.target.slots, old);
                let values =
                    late.complete(env, |env| changer.values_in_turn(env, of.assignments))?;
                computed[at].push(old.iter().cloned().chain(values.into_iter().flatten()))?;
            }
            next[at] += 1;
        }
        for (of, rows) in locked.iter_mut().zip(computed) {
            of.rows = rows;
        }
    }
    let mut late = late.filter(|_| changers.len() == 1);
    for (changer, of) in changers.iter_mut().zip(&mut locked) {
        for number in 0..of.rows.len() {
            changer.write_locked(env, rules, (of, number), late.as_mut())?;
        }
    }
    Ok(())
}

/// Locks and writes each row of an update or a delete before it reads the next. `locked` is from the first pass.
fn write_in_step<'p>(
    env: &mut Env<'_, 'p>,
    (changer, rules): (&mut Changer<'p>, &InTurn),
    mut locked: Vec<Locked<'p>>,
    pass: &mut Pass,
) -> Result<()> {
    let (change, locked) = (changer.change, &mut locked[0]);
    let mut late = Late::of(env, change)?;
    changer.touched = changer.touched.take().map(|_| RowKeys::default());
    changer.is_group_unchanged = false;
    let read_at = env.snapshot()?;
    each_row(env, change, pass, |env, row| {
        if changer.lock(env, locked.kind, (row, read_at))?.is_none() {
            return Ok(());
        }
        locked.rows.clear();
        changer.push_with_values(env, locked.assignments, &mut locked.rows)?;
        changer.write_locked(env, rules, (&mut *locked, 0), late.as_mut())
    })
}

/// Locks the rows of an update or a delete. Gives `None` if it must read a newer snapshot.
fn lock_targets<'p>(
    env: &mut Env<'_, 'p>,
    change: &'p Change,
    changers: &mut [Changer<'p>],
    pass: &Pass,
) -> Result<Option<Vec<Locked<'p>>>> {
    let (run, source) = (env.run, &change.source);
    let read_at = pass.snapshot.at();
    let mut rows = RowQueue::of_query(env, source)?;
    let mut targets = Vec::new();
    for (changer, (_, kind)) in changers.iter_mut().zip(change.targets()) {
        changer.touched = changer.touched.take().map(|_| RowKeys::default());
        changer.missed = RowQueue::new(run, source.slots.len());
        let assignments = match kind {
            ChangeKind::Update { assignments, .. } => &assignments[..],
            _ => &[],
        };
        targets.push(Locked {
            kind,
            assignments,
            rows: RowQueue::new(run, changer.locked_width(assignments)),
            early: changer.assign_early(env, assignments, &mut rows)?,
            origins: Vec::new(),
        });
    }
    if pass.lock_reads(env)? {
        return Ok(None);
    }
    let is_interleaved = changers.len() > 1 && changers[0].is_late();
    for number in 0..rows.len() {
        // The locks of several targets alternate.
        if let [changer] = changers {
            changer.lock_group(env, &change.kind, (&mut rows, number), read_at)?;
        }
        let row = rows.row(number)?;
        for (changer, locked) in changers.iter_mut().zip(&mut targets) {
            env.tick()?;
            restore(env.slots, &source.slots, row);
            if changer.lock(env, locked.kind, (row, read_at))?.is_none() {
                continue;
            }
            if is_interleaved {
                locked.origins.push(number);
            }
            match locked
                .early
                .as_mut()
                .map(|early| early.row(number))
                .transpose()?
            {
                Some(early) if has_row(env, &changer.target.slots, early) => {
                    locked.rows.push(early.iter().cloned())?
                }
                _ => changer.push_with_values(env, locked.assignments, &mut locked.rows)?,
            }
        }
    }
    let has_changed = pass.lock_reads(env)?;
    // Locking a row reads only that row again, so what a join or a subquery gave may be stale.
    let is_all_locked = run.read_locks.as_ref().is_some_and(|of| of.locks_ranges);
    let is_stale = !is_all_locked && pass.rereads < MAX_REREADS && pass.has_moved(env)? && {
        let mut reads_more = targets.iter().any(|locked| locked.early.is_some());
        source.plan.walk(&mut |plan| {
            reads_more |=
                matches!(plan, Plan::Join(_)) || plan.exprs().into_iter().any(Expr::has_subquery);
        });
        reads_more
    };
    // A missed row may have a new key. Rows that keep coming and going must not keep a long statement from ending.
    let lacks_a_row = changers.iter().any(|changer| changer.missed.len() > 0)
        && (pass.rereads < MAX_REREADS || matches!(source.plan, Plan::Limit { .. }));
    Ok((!has_changed && !is_stale && !lacks_a_row).then_some(targets))
}

fn insert<'p>(
    env: &mut Env<'_, 'p>,
    (changer, rules): (&mut Changer<'p>, &InTurn),
    values: &'p [Option<Expr>],
    on_conflict: Option<&'p OnConflict>,
    pass: &mut Pass,
) -> Result<()> {
    let (change, has_hooks) = (changer.change, changer.has_hooks(env.run));
    let (source, table) = (&change.source, &*change.target.table);
    let may_stream = !rules.skips_violations
        && pass.writes.is_none()
        && !is_in_step(change)
        && changer.appended_values(env).is_some();
    let Some(mut rows) = locked_source(env, (source, table), may_stream, pass)? else {
        changer.count = append(env, change, &|env| {
            let (mut row, is_generated) = new_row(env, table, values, false)?;
            assign_auto_increment(env, table, &mut row)?;
            table.table().generate(&mut row).or_sql()?;
            note_id(env, table, &row, is_generated);
            Ok(row)
        })?;
        changer.tried = changer.count;
        return Ok(());
    };
    let mut late = Late::of(env, change)?;
    let mut write = |env: &mut Env<'_, 'p>, read: &[Datum]| {
        restore(env.slots, &source.slots, read);
        if let Some(late) = &mut late
            && late.complete(env, |_| Ok(()))?.is_none()
        {
            return Ok(());
        }
        changer.tried += 1;
        if has_hooks && changer.follows_mysql_order(env)? {
            let written = changer.insert_after_triggers(env, values, on_conflict);
            return took_effect(env, rules, written).map(drop);
        }
        let (mut row, is_generated) = new_row(env, table, values, has_hooks)?;
        if is_generated && !has_hooks && !took_effect(env, rules, check_unnumbered(table, &row))? {
            return Ok(());
        }
        changer.number_before_write(env, &mut row)?;
        table.table().generate(&mut row).or_sql()?;
        if has_hooks {
            restore(env.slots, &change.target.slots, &datums_of(table, &row)?);
            let prepared = changer.prepare_insert(env, &mut row, RowEvent::Insert);
            if !took_effect(env, rules, prepared)? {
                return Ok(());
            }
        }
        let written = changer.insert_in_turn(env, row, is_generated, on_conflict);
        took_effect(env, rules, written.map(|()| true)).map(drop)
    };
    if is_in_step(change) {
        drop(rows);
        return each_row(env, change, pass, write);
    }
    (0..rows.len()).try_for_each(|number| write(env, rows.row(number)?))
}

fn datums_of(table: &SqlTable, row: &[Value]) -> Result<Vec<Datum>> {
    let values = table.columns.iter().zip(row);
    values
        .map(|(column, value)| column.to_datum(value.as_ref()))
        .collect()
}

/// Locks what the source of an insert reads, and returns its rows. Gives `None` if they are to be streamed.
fn locked_source<'p>(
    env: &mut Env<'_, 'p>,
    (source, target): (&'p Query, &SqlTable),
    may_stream: bool,
    pass: &mut Pass,
) -> Result<Option<RowQueue<'p>>> {
    let run = env.run;
    let Some(locks) = &run.read_locks else {
        let read = || RowQueue::of_query(env, source);
        return (!may_stream).then(read).transpose();
    };
    let tables = run.statement.tables.iter().map(|of| of.table());
    let sources = tables.filter(|of| of.id != target.table().id);
    Pass::rehearse(env);
    loop {
        let mut input = Node::new(run, &source.plan);
        let mut rows = Some(RowQueue::new(run, source.slots.len()));
        input.open(env)?;
        while (rows.is_some() || !locks.has_whole(sources.clone())) && input.next(env)? {
            if let Some(kept) = &mut rows {
                kept.push_slots(env.slots, &source.slots)?;
            }
            rows.take_if(|kept| may_stream && kept.memory_bytes() > KEPT_BYTES_MAX);
        }
        drop(input);
        let is_stale = pass.lock_reads(env)? || !Pass::end_rehearsal(env);
        if is_stale || rows.is_none() {
            pass.repeat(env)?;
        }
        if !is_stale {
            return Ok(rows);
        }
    }
}

/// The row to insert, and whether it asks for a number. If it `has_hooks`, a trigger may still replace a null.
fn new_row<'p>(
    env: &mut Env<'_, 'p>,
    table: &SqlTable,
    values: &'p [Option<Expr>],
    has_hooks: bool,
) -> Result<(Vec<Value>, bool)> {
    let (auto, keeps_zero) = (
        table.table().auto.map(usize::from),
        env.run.settings.mysql.no_auto_value_on_zero,
    );
    let mut row = Vec::with_capacity(values.len());
    for (position, expr) in values.iter().enumerate() {
        row.push(
            match expr
                .as_ref()
                .map_or(Ok(Datum::Null), |expr| env.value(expr))?
            {
                Datum::Null if has_hooks || auto == Some(position) => Value::Null,
                Datum::Int(0) if auto == Some(position) && !keeps_zero => Value::Null,
                datum => stored_value(table, position, &datum)?,
            },
        );
    }
    let is_generated = auto.is_some_and(|auto| row[auto].is_null());
    Ok((row, is_generated))
}

/// Tests the checks of a row that has no number yet. In MySQL, a row that fails one uses up none.
pub(super) fn check_unnumbered(table: &SqlTable, row: &[Value]) -> Result<bool> {
    let stored = table.table();
    let Some(auto) = id_position(table).filter(|_| !stored.checks.is_empty()) else {
        return Ok(true);
    };
    let mut row = Cow::Borrowed(row);
    if !stored.generated.is_empty() && stored.generate(row.to_mut()).is_err() {
        return Ok(true);
    }
    let is_violated = |check: &&Check| {
        !check.condition.columns().contains(&auto)
            && matches!(
                check.condition.test(&|at| row[at].as_ref()),
                Ok(Some(false))
            )
    };
    match stored.checks.iter().find(is_violated) {
        Some(check) => Err(check_violation(table.name(), &check.name)),
        None => Ok(true),
    }
}

/// The position of the auto-increment column that a client can see.
pub(super) fn id_position(table: &SqlTable) -> Option<usize> {
    table
        .table()
        .auto
        .map(usize::from)
        .filter(|auto| !table.columns[*auto].hidden)
}

fn note_id(env: &Env<'_, '_>, table: &SqlTable, row: &[Value], is_generated: bool) {
    env.caches.numbering.borrow_mut().intervals.keep();
    if let Some(Value::Int(id)) = id_position(table).map(|auto| &row[auto]) {
        env.run
            .settings
            .note_insert_id(id.cast_unsigned(), is_generated);
    }
}

impl<'p> Changer<'p> {
    /// Computes assignments that have a subquery before a lock moves the snapshot: see [`Locked::early`].
    fn assign_early(
        &mut self,
        env: &mut Env<'_, 'p>,
        assignments: &'p [(usize, Expr)],
        source: &mut RowQueue<'p>,
    ) -> Result<Option<RowQueue<'p>>> {
        if self.is_late() || !assignments.iter().any(|(_, value)| value.has_subquery()) {
            return Ok(None);
        }
        let mut early = RowQueue::new(env.run, self.target.slots.len() + assignments.len());
        for number in 0..source.len() {
            env.tick()?;
            restore(env.slots, &self.change.source.slots, source.row(number)?);
            if let Some(key) = self.locate(env)?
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
            self.push_with_values(env, assignments, &mut early)?;
        }
        Ok(Some(early))
    }

    /// The number of values in each of [`Locked::rows`].
    fn locked_width(&self, assignments: &[(usize, Expr)]) -> usize {
        match self.is_late() {
            true => self.target.slots.len() + self.change.source.slots.len(),
            false => self.target.slots.len() + assignments.len(),
        }
    }

    /// Appends the row in the slots to [`Locked::rows`].
    fn push_with_values(
        &self,
        env: &mut Env<'_, 'p>,
        assignments: &'p [(usize, Expr)],
        rows: &mut RowQueue<'p>,
    ) -> Result<()> {
        let read = self.change.source.slots.iter();
        let values = match self.is_late() {
            true => read.map(|slot| env.slots[*slot].clone()).collect(),
            false => self.values_in_turn(env, assignments)?,
        };
        let old = self
            .target
            .slots
            .iter()
            .map(|slot| env.slots[*slot].clone());
        rows.push(old.chain(values))
    }

    fn write_locked(
        &mut self,
        env: &mut Env<'_, 'p>,
        rules: &InTurn,
        (locked, number): (&mut Locked<'p>, usize),
        late: Option<&mut Late<'p>>,
    ) -> Result<()> {
        env.tick()?;
        let (old, values) = locked.rows.row(number)?.split_at(self.target.slots.len());
        restore(env.slots, &self.target.slots, old);
        let Some(key) = self.locate(env)? else {
            return Ok(());
        };
        if late.is_some() {
            restore(env.slots, &self.change.source.slots, values);
        }
        if acts_on_own_rows(self.table, locked.kind)
            && !self.lock_and_read(env, &key, LockMode::Exclusive)?
        {
            return Ok(());
        }
        let mut current = None;
        if let Some(late) = late {
            current = late.complete(env, |env| self.values_in_turn(env, locked.assignments))?;
            if current.is_none() {
                return Ok(());
            }
        }
        self.tried += 1;
        let written = match locked.kind {
            ChangeKind::Update { .. } => {
                let values = current.as_deref().unwrap_or(values);
                match self.changes_of(env, locked.assignments, values)? {
                    Some(assigned) => self
                        .update_in_turn(env, key, assigned)
                        .inspect(|is_changed| self.overwritten += u64::from(*is_changed)),
                    None => Ok(env.run.settings.mysql.counts_found_rows),
                }
            }
            _ => self.delete_row(env, key),
        };
        let is_found = written.is_err()
            && !locked.assignments.is_empty()
            && env.run.settings.mysql.counts_found_rows;
        self.count += u64::from(took_effect(env, rules, written)? || is_found);
        // Actions that reach a table with triggers have been postponed. Only PostgreSQL's triggers rely on that.
        if acts_on_own_rows(self.table, locked.kind)
            && env.step(|_, txn| Ok(txn.waiting_actions() > 0))?
            && (!self.table.has_triggers() || self.follows_mysql_order(env)?)
        {
            check_constraints(env)?;
        }
        Ok(())
    }

    /// Computes each assignment on the row that those before it have made. The slots keep the old row.
    fn values_in_turn(
        &self,
        env: &mut Env<'_, 'p>,
        assignments: &'p [(usize, Expr)],
    ) -> Result<Vec<Datum>> {
        let mut values = Vec::with_capacity(assignments.len());
        for (position, expr) in assignments {
            let value = env.value(expr)?;
            values.push(std::mem::replace(
                &mut env.slots[self.target.slots[*position]],
                value,
            ));
        }
        for ((position, _), value) in assignments.iter().zip(&mut values).rev() {
            std::mem::swap(&mut env.slots[self.target.slots[*position]], value);
        }
        Ok(values)
    }

    /// What must change to give the row in the target's slots these values; `None` if it has them.
    fn changes_of(
        &mut self,
        env: &mut Env<'_, 'p>,
        assignments: &[(usize, Expr)],
        values: &[Datum],
    ) -> Result<Option<Assigned>> {
        let (table, mut changes) = (&*self.target.table, Assigned::new());
        let assigns = |from: usize, column: usize| {
            assignments[from..]
                .iter()
                .any(|(position, _)| *position == column)
        };
        for (at, ((position, _), value)) in assignments.iter().zip(values).enumerate() {
            let old = &env.slots[self.target.slots[*position]];
            if !is_identical(old, value) && !assigns(at + 1, *position) {
                changes.push((*position, value.clone()));
            }
        }
        let outdated = outdated_inputs(table, (env.slots, &self.target.slots))?;
        let is_changed = !changes.is_empty() || !outdated.is_empty();
        // A BEFORE trigger sees the new time, and may replace it.
        if table.sets_on_update && is_changed {
            changes.extend(update_times(table, &env.run.context, |at| assigns(0, at))?);
        }
        if table.has_triggers() && self.follows_mysql_order(env)? {
            changes = self.changes_after_triggers(env, changes, !outdated.is_empty())?;
            if !self.has_fired {
                return Ok(None);
            }
        } else if !is_changed {
            // Triggers fire for such a row too, and may change it.
            let unchanged = assignments
                .iter()
                .take(1)
                .map(|(at, _)| (*at, env.slots[self.target.slots[*at]].clone()));
            return Ok(self.table.has_triggers().then(|| unchanged.collect()));
        }
        for input in outdated {
            if changes.iter().all(|(at, _)| *at != input) {
                changes.push((input, env.slots[self.target.slots[input]].clone()));
            }
        }
        Ok(Some(changes))
    }

    pub(super) fn insert_in_turn(
        &mut self,
        env: &mut Env<'_, 'p>,
        row: Vec<Value>,
        is_generated: bool,
        on_conflict: Option<&'p OnConflict>,
    ) -> Result<()> {
        let (table, keys) = (
            self.table,
            on_conflict.map_or(&[][..], |of| self.conflict_keys(of)),
        );
        let insert = Write::Insert(row);
        let Write::Insert(row) = &insert else {
            unreachable!("it was just made");
        };
        while let Some(key) = self.insert_or_find(env, keys, &insert)? {
            let new = datums_of(table, row)?;
            let update = match on_conflict.map(|of| &of.action) {
                Some(ConflictAction::Update {
                    excluded,
                    assignments,
                    ..
                }) => {
                    restore(env.slots, self.slots, &new);
                    self.copy_row_to(env, excluded);
                    Some(assignments)
                }
                _ => None,
            };
            // The row may have been deleted, or have lost the conflicting values, before its lock was free.
            if self.lock_and_read(env, &key, LockMode::Exclusive)?
                && self.find_conflict(env, keys, row)?.as_ref() == Some(&key)
            {
                if let Some(assignments) = update {
                    self.check_policies(env, CheckedRow::ToUpdate)?;
                    env.caches.numbering.get_mut().intervals.reuse();
                    return self.update_duplicate(env, key, assignments);
                }
                self.check_policies(env, CheckedRow::ToDelete)?;
                // MySQL overwrites the row of a table's only key in place, and then counts none that it has left as it was.
                let is_kept = keys.len() == 1
                    && table.table().definition.referenced.is_empty()
                    && has_row(env, self.slots, &new)
                    && !aurora_sql_catalog::mysql::is_like_myisam(table.table());
                if !self.delete_row(env, key)? {
                    return Ok(());
                }
                self.count += u64::from(!is_kept);
                self.overwritten += u64::from(!is_kept);
            }
            restore(env.slots, self.slots, &new);
        }
        self.count += 1;
        note_id(env, table, row, is_generated);
        match insert {
            Write::Insert(mut row) if !is_generated && self.numbers_after_write() => {
                assign_auto_increment(env, table, &mut row)
            }
            _ => Ok(()),
        }
    }

    /// Whether an explicit value moves the counter only once its row is written. InnoDB moves it for any row of a query.
    fn numbers_after_write(&self) -> bool {
        self.target.routes.is_none() && matches!(self.change.source.plan, Plan::Values { .. })
    }

    /// Gives a new row its number, if it asks for one.
    pub(super) fn number_before_write(&self, env: &Env<'_, 'p>, row: &mut [Value]) -> Result<()> {
        let table = &*self.target.table;
        match table.table().auto.map(usize::from) {
            Some(auto) if row[auto].is_null() || !self.numbers_after_write() => {
                assign_auto_increment(env, table, row)
            }
            _ => Ok(()),
        }
    }

    /// Writes the changes of the locked row in the slots. Returns false if it was skipped.
    fn update_in_turn(
        &mut self,
        env: &mut Env<'_, 'p>,
        key: KeyBuf,
        changes: Assigned,
    ) -> Result<bool> {
        let table = &*self.target.table;
        let id =
            id_position(table).and_then(|auto| changes.iter().find(|(at, _)| *at == auto).cloned());
        let is_changed = self.update_row(env, key, changes)?;
        // A later insert must not get this number, or an upsert would overwrite the row.
        if let Some((auto, id @ Datum::Int(_))) = id.filter(|_| is_changed) {
            let mut row = vec![Value::Null; table.columns.len()];
            row[auto] = stored_value(table, auto, &id)?;
            assign_auto_increment(env, table, &mut row)?;
        }
        Ok(is_changed)
    }

    fn update_duplicate(
        &mut self,
        env: &mut Env<'_, 'p>,
        key: KeyBuf,
        assignments: &'p [(usize, Expr)],
    ) -> Result<()> {
        let values = with_locks(env, |env| self.values_in_turn(env, assignments))?;
        let Some(assigned) = self.changes_of(env, assignments, &values)? else {
            let found = u64::from(env.run.settings.mysql.counts_found_rows);
            self.count += found;
            self.overwritten += found;
            return Ok(());
        };
        let changed = u64::from(self.update_in_turn(env, key, assigned)?);
        self.count += 2 * changed;
        self.overwritten += changed;
        if !matches!(self.change.source.plan, Plan::Values { .. }) {
            return Ok(());
        }
        if let Some(Datum::Int(id)) =
            id_position(self.table).map(|auto| &env.slots[self.slots[auto]])
        {
            env.run.settings.note_insert_id(id.cast_unsigned(), false);
        }
        Ok(())
    }
}
