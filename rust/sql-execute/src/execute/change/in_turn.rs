//! Changes that work as MySQL's do: see [`InTurn`].

use aurora_datum::{Datum, Modifier, Result, SqlState, Type, cast};
use aurora_page::{KeyBuf, Value};

use super::{Changer, FOR_UPDATE, append};
use crate::catalog::SqlTable;
use crate::error::OrSql;
use crate::execute::change::read_locks::{Pass, ReadLocks};
use crate::execute::change::write::{Write, apply_all, assign_auto_increment, stored_value};
use crate::execute::env::Env;
use crate::execute::lock::{MAX_REREADS, lock_row};
use crate::execute::operator::Node;
use crate::execute::rows::{Rows, is_identical, restore};
use crate::plan::{Change, ChangeKind, ConflictAction, Expr, InTurn, OnConflict, Plan, Query};

/// Up to this size, `INSERT ... SELECT` keeps its rows while it locks their sources. A larger one reads them again.
const KEPT_BYTES_MAX: usize = 256 << 10;

/// Returns the affected rows, as MySQL counts them.
pub(super) fn run<'p>(env: &mut Env<'_, 'p>, change: &'p Change, rules: &InTurn) -> Result<u64> {
    env.step(|_, txn| {
        txn.wait_for_foreign_keys();
        Ok(())
    })?;
    let mut pass = Pass::begin(env)?;
    let count = match &change.kind {
        ChangeKind::Insert {
            values,
            on_conflict,
        } => insert(env, (change, rules), values, on_conflict.as_ref(), pass)?,
        _ => loop {
            if let Some(count) = attempt(env, change, rules, &pass)? {
                break count;
            }
            pass.repeat(env)?;
        },
    };
    for (target, _) in change.targets() {
        apply_all(env, &target.table, Vec::new())?;
    }
    Ok(count)
}

/// Whether a write has changed a row. A violation that the statement skips becomes a warning.
fn took_effect(env: &Env<'_, '_>, rules: &InTurn, written: Result<bool>) -> Result<bool> {
    const VIOLATIONS: [SqlState; 3] = [
        SqlState::UNIQUE_VIOLATION,
        SqlState::FOREIGN_KEY_VIOLATION,
        SqlState::CHECK_VIOLATION,
    ];
    match written {
        Err(error) if rules.skips_violations && VIOLATIONS.contains(&error.state()) => {
            // The message of the engine may show values of a row that the user cannot read.
            let number = crate::error::mysql_code(&error).0;
            env.run
                .settings
                .warn(number, "a row that violates a constraint was skipped");
            Ok(false)
        }
        written => written,
    }
}

/// Updates or deletes. Gives `None`, with nothing written, if it must read a newer snapshot.
fn attempt<'p>(
    env: &mut Env<'_, 'p>,
    change: &'p Change,
    rules: &InTurn,
    pass: &Pass,
) -> Result<Option<u64>> {
    let (run, source) = (env.run, &change.source);
    let read_at = pass.snapshot.at();
    let rows = Node::new(run, &source.plan).read_all(env, &source.slots)?;
    let mut changers = Vec::new();
    for (target, kind) in change.targets() {
        let changer = Changer::new(run, change, target);
        changers.push((changer.assign_early(env, kind, &rows)?, changer, kind));
    }
    // An application that names its tables in the order in which it locks them must get no deadlock.
    if run
        .read_locks
        .as_ref()
        .is_some_and(ReadLocks::precedes_targets)
        && pass.lock_reads(env)?
    {
        return Ok(None);
    }
    let mut count = 0;
    for (number, row) in rows.iter().enumerate() {
        // The locks of several targets alternate.
        if let [(_, changer, kind)] = &changers[..] {
            changer.expect_locks(env, kind, &rows, number)?;
        }
        for (early, changer, kind) in &mut changers {
            env.tick()?;
            restore(env.slots, &source.slots, row);
            let (ChangeKind::Update { recheck, .. } | ChangeKind::Delete { recheck }) = *kind
            else {
                continue;
            };
            let Some(key) = changer.lock(env, recheck, (row, read_at))? else {
                continue;
            };
            let write = match *kind {
                ChangeKind::Update { assignments, .. } => {
                    let values = changer.values_for(env, assignments, early.as_ref(), number)?;
                    changer.update_of(env, key, assignments, values)?
                }
                _ => Some(Write::Delete(key)),
            };
            match write {
                Some(write) => changer.postpone(env, write)?,
                None => count += u64::from(run.settings.mysql.counts_found_rows),
            }
        }
    }
    let has_changed = pass.lock_reads(env)?;
    // Locking a row reads only that row again, so what a join or a subquery gave may be stale.
    let is_stale = pass.rereads < MAX_REREADS && pass.has_moved(env)? && {
        let mut reads_more = changers.iter().any(|(early, ..)| early.is_some());
        source.plan.walk(&mut |plan| {
            reads_more |=
                matches!(plan, Plan::Join(_)) || plan.exprs().into_iter().any(Expr::has_subquery);
        });
        reads_more
    };
    if has_changed || is_stale || changers.iter().any(|(_, changer, _)| changer.missed_a_row) {
        return Ok(None);
    }
    for (_, changer, _) in changers {
        for write in changer.writes {
            env.tick()?;
            count += u64::from(took_effect(
                env,
                rules,
                write.apply_with(env, changer.table, false),
            )?);
        }
    }
    Ok(Some(count))
}

fn insert<'p>(
    env: &mut Env<'_, 'p>,
    (change, rules): (&'p Change, &InTurn),
    values: &'p [Option<Expr>],
    on_conflict: Option<&'p OnConflict>,
    pass: Pass,
) -> Result<u64> {
    let (source, table) = (&change.source, &*change.target.table);
    let may_stream = on_conflict.is_none()
        && !rules.skips_violations
        && !matches!(source.plan, Plan::Values { .. });
    let Some(rows) = locked_source(env, source, may_stream, pass)? else {
        return append(env, change, &|env| {
            let (row, is_generated) = new_row(env, table, values)?;
            note_id(env, table, &row, is_generated);
            Ok(row)
        });
    };
    let mut changer = Changer::new(env.run, change, &change.target);
    for row in rows.iter() {
        env.tick()?;
        restore(env.slots, &source.slots, row);
        let (row, is_generated) = new_row(env, table, values)?;
        let written = changer.insert_in_turn(env, row, is_generated, on_conflict);
        took_effect(env, rules, written.map(|()| true))?;
    }
    Ok(changer.count)
}

/// Locks what the source of an insert reads, and returns its rows. Gives `None` if they are to be streamed.
fn locked_source<'p>(
    env: &mut Env<'_, 'p>,
    source: &'p Query,
    may_stream: bool,
    mut pass: Pass,
) -> Result<Option<Rows<'p>>> {
    let run = env.run;
    let Some(locks) = &run.read_locks else {
        let read = || Node::new(run, &source.plan).read_all(env, &source.slots);
        return (!may_stream).then(read).transpose();
    };
    loop {
        let mut input = Node::new(run, &source.plan);
        let mut rows = Some(Rows::new(&run.memory, source.slots.len()));
        input.open(env)?;
        while (rows.is_some() || locks.has_rows()) && input.next(env)? {
            if let Some(kept) = &mut rows {
                kept.push_slots(env.slots, &source.slots)?;
            }
            rows.take_if(|kept| may_stream && kept.bytes() > KEPT_BYTES_MAX);
        }
        drop(input);
        // A stream reads again, and would find rows without a lock in any newer snapshot.
        let needs_same_snapshot = rows.is_none() && locks.has_rows();
        let is_stale = pass.lock_reads(env)? || needs_same_snapshot && pass.has_moved(env)?;
        if is_stale || rows.is_none() {
            pass.repeat(env)?;
        }
        if !is_stale {
            return Ok(rows);
        }
    }
}

/// The row to insert, and whether its number was generated.
fn new_row<'p>(
    env: &mut Env<'_, 'p>,
    table: &SqlTable,
    values: &'p [Option<Expr>],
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
                Datum::Null if auto == Some(position) => Value::Null,
                Datum::Int(0) if auto == Some(position) && !keeps_zero => Value::Null,
                datum => stored_value(table, position, &datum)?,
            },
        );
    }
    let is_generated = auto.is_some_and(|auto| row[auto].is_null());
    assign_auto_increment(env, table, &mut row)?;
    table.table().generate(&mut row).or_sql()?;
    Ok((row, is_generated))
}

/// The position of the auto-increment column that a client can see.
fn id_position(table: &SqlTable) -> Option<usize> {
    table
        .table()
        .auto
        .map(usize::from)
        .filter(|auto| !table.columns[*auto].hidden)
}

fn note_id(env: &Env<'_, '_>, table: &SqlTable, row: &[Value], is_generated: bool) {
    if let Some(Value::Int(id)) = id_position(table).map(|auto| &row[auto]) {
        env.run
            .settings
            .note_insert_id(id.cast_unsigned(), is_generated);
    }
}

impl<'p> Changer<'p> {
    /// Computes each assignment on the row that those before it have made. The slots keep the old row.
    pub(super) fn values_in_turn(
        &self,
        env: &mut Env<'_, 'p>,
        assignments: &'p [(usize, Expr)],
    ) -> Result<Vec<Datum>> {
        let mut values = Vec::with_capacity(assignments.len());
        for (position, expr) in assignments {
            let value = env.value(expr)?;
            values.push(std::mem::replace(
                &mut env.slots[self.slots[*position]],
                value,
            ));
        }
        for ((position, _), value) in assignments.iter().zip(&mut values).rev() {
            std::mem::swap(&mut env.slots[self.slots[*position]], value);
        }
        Ok(values)
    }

    /// The write that gives the row in the target's slots these values; `None` if it has them.
    fn update_of(
        &self,
        env: &mut Env<'_, 'p>,
        key: KeyBuf,
        assignments: &[(usize, Expr)],
        values: Vec<Datum>,
    ) -> Result<Option<Write>> {
        let (table, mut changes) = (self.table, Vec::new());
        let assigns = |from: usize, column: usize| {
            assignments[from..]
                .iter()
                .any(|(position, _)| *position == column)
        };
        for (at, ((position, _), value)) in assignments.iter().zip(values).enumerate() {
            let old = &mut env.slots[self.slots[*position]];
            if !is_identical(old, &value) && !assigns(at + 1, *position) {
                changes.push((*position as u16, stored_value(table, *position, &value)?));
                *old = value;
            }
        }
        if changes.is_empty() {
            return Ok(None);
        }
        // A later insert must not get this number, or an upsert would overwrite the row.
        if let Some(auto) = id_position(table)
            && let Some((_, id @ Value::Int(_))) =
                changes.iter().find(|(at, _)| usize::from(*at) == auto)
        {
            let mut row = vec![Value::Null; table.columns.len()];
            row[auto] = id.clone();
            assign_auto_increment(env, table, &mut row)?;
        }
        for (position, column) in table.columns.iter().enumerate() {
            if column.sets_on_update() && !assigns(0, position) {
                let (context, mut unit) = (&env.run.context, 1);
                if let Modifier::Precision(digits) = column.modifier {
                    unit = 10_i64.pow(6_u8.saturating_sub(digits).into());
                }
                let now = Datum::TimestampTz(context.statement_us / unit * unit);
                let now = cast(context, now, Type::TimestampTz, column.ty)?;
                changes.push((position as u16, stored_value(table, position, &now)?));
            }
        }
        Ok(Some(Write::Update(key, changes)))
    }

    fn insert_in_turn(
        &mut self,
        env: &mut Env<'_, 'p>,
        row: Vec<Value>,
        is_generated: bool,
        on_conflict: Option<&'p OnConflict>,
    ) -> Result<()> {
        let (table, keys) = (self.table, on_conflict.map_or(&[][..], |of| &of.keys));
        let insert = Write::Insert(row);
        let Write::Insert(row) = &insert else {
            unreachable!("it was just made");
        };
        let mut conflict = self.find_conflict(env, keys, row)?;
        loop {
            env.tick()?;
            let Some(key) = conflict else {
                match insert.apply_with(env, table, false) {
                    // The insert has waited for the other row's transaction, so a second look finds that row.
                    Err(error) if error.state() == SqlState::UNIQUE_VIOLATION => {
                        conflict = Some(self.find_conflict(env, keys, row)?.ok_or(error)?);
                        continue;
                    }
                    inserted => self.count += u64::from(inserted?),
                }
                note_id(env, table, row, is_generated);
                return Ok(());
            };
            let is_present = lock_row(env, (table, self.slots), &key, FOR_UPDATE)?.is_some();
            // The row may have been deleted, or have lost the conflicting values, before its lock was free.
            conflict = self.find_conflict(env, keys, row)?;
            if !is_present || conflict.as_ref() != Some(&key) {
                continue;
            }
            let new = table
                .columns
                .iter()
                .zip(row)
                .map(|(column, value)| column.to_datum(value.as_ref()));
            let new = new.collect::<Result<Vec<_>>>()?;
            if let Some(ConflictAction::Update {
                excluded,
                assignments,
                ..
            }) = on_conflict.map(|of| &of.action)
            {
                restore(env.slots, excluded, &new);
                return self.update_duplicate(env, key, assignments);
            }
            // MySQL overwrites the row of a table's only key in place, and then counts none that it has left as it was.
            let is_kept = keys.len() == 1
                && table.table().definition.referenced.is_empty()
                && self.has_row(env, &new);
            Write::Delete(key).apply_with(env, table, false)?;
            self.count += u64::from(!is_kept);
            conflict = self.find_conflict(env, keys, row)?;
        }
    }

    fn update_duplicate(
        &mut self,
        env: &mut Env<'_, 'p>,
        key: KeyBuf,
        assignments: &'p [(usize, Expr)],
    ) -> Result<()> {
        let mut pass = Pass::begin(env)?;
        let values = loop {
            let values = self.values_in_turn(env, assignments)?;
            if !pass.lock_reads(env)? {
                break values;
            }
            pass.repeat(env)?;
        };
        let Some(write) = self.update_of(env, key, assignments, values)? else {
            self.count += u64::from(env.run.settings.mysql.counts_found_rows);
            return Ok(());
        };
        write.apply_with(env, self.table, false)?;
        self.count += 2;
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
