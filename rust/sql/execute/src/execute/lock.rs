//! FOR UPDATE and FOR SHARE, and the locking read that they share with UPDATE and DELETE.

use aurora_datum::{Datum, Implied, Result};
use aurora_engine::{LockMode, LockWaitPolicy, Snapshot};
use aurora_page::{KeyBuf, Lsn, Value};
use aurora_session::ForkSafe;
use aurora_sql_catalog::SqlTable;
use aurora_sql_catalog::error::OrSql;
use aurora_sql_plan::{
    Comparison, Expr, ExprKind, OuterMatch, Plan, Quantifier, RowLock, Slot, SubqueryKind,
};
use smallvec::SmallVec;

use super::env::{Env, Run};
use super::moved_rows::lock_wherever;
use super::operator::{Node, Operator};
use super::rows::{Rows, is_identical, restore};
use super::scan::searched::ReadLocks;

/// How often a statement of MySQL's dialect reads again because a new lock has moved its snapshot. Locks that it holds
/// do not move it, so only rows that keep arriving reach this limit. They would otherwise keep the statement from
/// ending.
pub(super) const MAX_REREADS: usize = 4;

/// The primary key of the row whose columns are in `slots`; `None` for the null row of an outer join.
pub(super) fn key_in_slots(
    env: &Env<'_, '_>,
    table: &SqlTable,
    slots: &[Slot],
) -> Result<Option<KeyBuf>> {
    let mut values: SmallVec<[Value; 4]> = SmallVec::new();
    for part in table.table().schema.key() {
        let position = usize::from(part.column);
        match &env.slots[slots[position]] {
            Datum::Null => return Ok(None),
            datum => values.push(table.columns[position].to_value(datum)?),
        }
    }
    table.table().key(&values).map(Some).or_sql()
}

/// Locks a row, and writes it to those of `slots` that are wanted. Returns its read point, or `None` if it is gone or was
/// skipped.
pub(super) fn lock_row(
    env: &mut Env<'_, '_>,
    (table, slots): (&SqlTable, &[Slot]),
    key: &[u8],
    how: (LockMode, LockWaitPolicy),
    is_wanted: &dyn Fn(Slot) -> bool,
) -> Result<Option<Lsn>> {
    // InnoDB keeps the lock of a row that is gone. PostgreSQL has none, and lets others insert its key.
    let unlocks = how.1 == LockWaitPolicy::Wait && !env.run.settings.is_mysql();
    let (row, at) = env.at_newest(|env| {
        env.step(|engine, txn| {
            let row = engine.get_locked(txn, table.table(), key, how)?;
            if row.is_none() && unlocks {
                txn.unlock_missing_row(table.table(), key);
            }
            Ok((row, txn.snapshot()))
        })
    })?;
    let Some(row) = row else { return Ok(None) };
    env.run.transaction()?.note_locked_row();
    let columns = slots.iter().copied().enumerate();
    env.decode(
        table,
        (&row, at),
        columns.filter(|(_, slot)| is_wanted(*slot)),
    )?;
    if env.reads_xmin(table) {
        env.note_locked_version(table, slots, key)?;
    }
    Ok(Some(at))
}

/// Whether a locked row still meets the conditions. `read` has the slots and the values with which it met them.
pub(super) fn still_passes<'p>(
    env: &mut Env<'_, 'p>,
    recheck: &'p [Expr],
    (slots, values): (&[Slot], &[Datum]),
) -> Result<bool> {
    let is_unchanged = |slot: &Slot| {
        let place = slots.iter().position(|read| read == slot);
        place.is_some_and(|place| is_identical(&env.slots[*slot], &values[place]))
    };
    let is_outdated = |value: &Expr| {
        matches!(&value.kind, ExprKind::Call(function, _) if *function == Implied::RowId.function())
            && !value.slots().iter().all(is_unchanged)
    };
    // The new version of a row has another `ctid`, even if its checksum happens to be the same.
    if recheck.iter().any(|of| requires_value_of(of, &is_outdated)) {
        return Ok(false);
    }
    // A volatile condition must not get a second chance to reject a row that has not changed.
    let changed: Vec<&Expr> = recheck
        .iter()
        .filter(|condition| {
            !condition.slots().iter().all(is_unchanged) || condition.contains(&Expr::is_xmin)
        })
        .collect();
    env.passes(changed)
}

/// Whether a condition holds only if one of the chosen expressions is equal to something.
fn requires_value_of(condition: &Expr, is_chosen: &dyn Fn(&Expr) -> bool) -> bool {
    match &condition.kind {
        ExprKind::Compare(Comparison::Eq, left, right) => is_chosen(left) != is_chosen(right),
        ExprKind::CompareArray(Comparison::Eq, Quantifier::Any, value, _) => is_chosen(value),
        ExprKind::And(all) => all.iter().any(|of| requires_value_of(of, is_chosen)),
        ExprKind::Subquery(of) => {
            matches!(&of.kind, SubqueryKind::Test(Quantifier::Any, test) if requires_value_of(test, is_chosen))
        }
        _ => false,
    }
}

/// Whether reading a plan may lock rows. A shared query may.
pub(super) fn may_lock(plan: &Plan) -> bool {
    plan.has_operator(&|part| {
        matches!(
            part,
            Plan::Lock { .. } | Plan::Shared { .. } | Plan::WithScan { .. }
        )
    })
}

/// It reads and locks each row only when it is asked for. Taking a lock may move the snapshot, so the transaction
/// returns to the first one for each read. No lock can be taken there, so an input that takes locks itself is read at
/// once.
pub(super) struct LockRows<'p> {
    plan: &'p Plan,
    input: Node<'p>,
    locks: &'p [RowLock],
    outer_joins: &'p [OuterMatch],
    recheck: &'p [Expr],
    /// The slots of its input, in ascending order.
    slots: Vec<Slot>,
    rows: Rows<'p>,
    read_at: Lsn,
    /// The snapshot at which the input has more rows to read.
    unread: Option<ForkSafe<Snapshot>>,
    next: usize,
    /// MySQL reads the newest rows, so a move of the snapshot before the first row starts the read again.
    rereads_left: usize,
    /// Set if the statement locks the rows later, in the order of its search.
    notes: Option<&'p ReadLocks>,
}

impl<'p> LockRows<'p> {
    pub fn new(
        run: &'p Run,
        input: &'p Plan,
        locks: &'p [RowLock],
        outer_joins: &'p [OuterMatch],
        recheck: &'p [Expr],
    ) -> LockRows<'p> {
        let notes = (run.read_locks.as_ref()).filter(|notes| notes.add_clause(locks, input));
        let (slots, rows) = (
            input.slots().into_iter().collect(),
            Rows::new(&run.memory, 0),
        );
        LockRows {
            plan: input,
            input: Node::new(run, input),
            locks,
            outer_joins,
            recheck,
            slots,
            rows,
            read_at: Lsn::NONE,
            unread: None,
            next: 0,
            rereads_left: 0,
            notes,
        }
    }

    fn read(&mut self, env: &mut Env<'_, 'p>) -> Result<()> {
        let snapshot = env.step(|_, txn| Ok(txn.hold_snapshot()))?;
        (self.read_at, self.next, self.unread) = (snapshot.at(), 0, None);
        let has_one_row =
            matches!(self.plan, Plan::Scan(scan) if scan.access.is_key_lookup(&scan.table));
        if has_one_row || may_lock(self.plan) {
            self.rows = self.input.read_all(env, &self.slots)?;
            return Ok(());
        }
        self.rows = Rows::new(&env.run.memory, self.slots.len());
        self.unread = Some(ForkSafe::new(snapshot));
        self.input.open(env)
    }

    /// Whether `rows` has another row, after reading one if that is necessary.
    fn has_row(&mut self, env: &mut Env<'_, 'p>) -> Result<bool> {
        let Some(first) = self.unread.as_mut().map(ForkSafe::get_mut) else {
            return Ok(self.next < self.rows.len());
        };
        // The input may rely on its slots, which the locked row has overwritten.
        if let Some(last) = self.rows.iter().next() {
            restore(env.slots, &self.slots, last);
        }
        let present = env.step(|_, txn| Ok(txn.return_to(first)))?;
        let has_row = self.input.next(env);
        env.advance_to(&present)?;
        self.rows.clear();
        self.next = 0;
        match has_row? {
            true => self.rows.push_slots(env.slots, &self.slots)?,
            false => self.unread = None,
        }
        Ok(self.unread.is_some())
    }

    fn lock(&self, env: &mut Env<'_, 'p>, row: &[Datum]) -> Result<bool> {
        restore(env.slots, &self.slots, row);
        let mut has_moved = false;
        for lock in self.locks {
            let RowLock {
                table,
                slots,
                mode,
                waiting,
            } = lock;
            let (table, slots) = env.home_of(table, slots)?;
            let slots = &*slots;
            let Some(key) = key_in_slots(env, table, slots)? else {
                env.set_null(slots);
                continue;
            };
            // As in PostgreSQL, a row is left out if this transaction has changed it since the statement began.
            if env.is_written_since_view(table, &key)? {
                return Ok(false);
            }
            if (self.notes).is_some_and(|notes| notes.note_locked(table.table(), lock, &key)) {
                continue;
            }
            let is_read = |slot| self.slots.binary_search(&slot).is_ok();
            let (read, how) = ((&key[..], self.read_at), (*mode, *waiting));
            let Some(at) = lock_wherever(env, (table, slots), read, how, &is_read)? else {
                return Ok(false);
            };
            has_moved |= at != self.read_at || env.reads_xmin(table);
        }
        if !has_moved {
            return Ok(true);
        }
        for join in self.outer_joins {
            if !still_passes(env, &join.conditions, (&self.slots, row))? {
                let read = join
                    .right
                    .iter()
                    .filter(|slot| self.slots.binary_search(slot).is_ok());
                read.for_each(|slot| env.slots[*slot] = Datum::Null);
            }
        }
        still_passes(env, self.recheck, (&self.slots, row))
    }
}

impl<'p> Operator<'p> for LockRows<'p> {
    fn open(&mut self, env: &mut Env<'_, 'p>) -> Result<()> {
        let waits = self
            .locks
            .iter()
            .all(|of| of.waiting == LockWaitPolicy::Wait);
        self.rereads_left = MAX_REREADS * usize::from(waits && env.run.settings.is_mysql());
        self.read(env)
    }

    fn next(&mut self, env: &mut Env<'_, 'p>) -> Result<bool> {
        while self.has_row(env)? {
            env.tick()?;
            self.next += 1;
            let passes = self.lock(env, self.rows.row(self.next - 1))?;
            if self.rereads_left > 0 && env.snapshot()? != self.read_at {
                self.input = Node::new(env.run, self.plan);
                self.rereads_left -= 1;
                self.read(env)?;
            } else if passes {
                self.rereads_left = 0;
                return Ok(true);
            }
        }
        Ok(false)
    }
}
