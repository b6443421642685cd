//! Statements that make several changes from one snapshot: MERGE, and those with data changes within WITH.
//!
//! No part of such a statement sees what another part writes. So each part only locks its rows and computes its writes,
//! and all writes are applied at the end. A change within WITH runs when its rows are first read. As in PostgreSQL, those
//! that nothing reads run after the main statement, the last one first.
//!
//! At READ COMMITTED, a lock moves the transaction to the newest state. Here it returns to the statement's snapshot after
//! each lock.

use aurora_datum::Result;
use aurora_engine::{Isolation, Snapshot};
use aurora_page::KeyBuf;
use rustc_hash::FxHashMap;

use super::Changer;
use crate::catalog::SqlTable;
use crate::error::OrSql;
use crate::execute::change::write::{Write, check_constraints, end_numbering};
use crate::execute::env::Env;
use crate::execute::operator::Node;
use crate::execute::rows::{Reservation, Rows, restore};
use crate::plan::{Action, Change, ChangeKind, Plan, Slot, Statement};

/// The progress of such a statement.
#[derive(Default)]
pub(in crate::execute) struct Compound<'p> {
    /// Set while the transaction is held at the statement's snapshot.
    snapshots: Option<Snapshots>,
    /// The rows of RETURNING, by the index of the change.
    returned: FxHashMap<usize, Rows<'p>>,
    pending: Vec<Pending<'p>>,
    missed_a_row: bool,
}

struct Snapshots {
    statement: Snapshot,
    newest: Snapshot,
}

/// The writes of one part.
struct Pending<'p> {
    table: &'p SqlTable,
    writes: Vec<Write>,
    _reserved: Reservation<'p>,
}

impl Pending<'_> {
    fn is_for(&self, table: &SqlTable) -> bool {
        self.table.table().id == table.table().id
    }

    fn key_of(&self, write: &Write) -> Result<KeyBuf> {
        match write {
            Write::Insert(row) => self.table.table().key_of(row).or_sql(),
            Write::Update(key, _) | Write::Delete(key) => Ok(key.clone()),
        }
    }

    fn apply(&self, env: &mut Env<'_, '_>) -> Result<()> {
        for write in &self.writes {
            env.tick()?;
            write.apply(env, self.table)?;
        }
        Ok(())
    }
}

#[inline]
pub(in crate::execute) fn is_compound(statement: &Statement) -> bool {
    !statement.changes.is_empty()
        || matches!(&statement.action, Action::Change(change) if matches!(change.kind, ChangeKind::Merge { .. }))
}

/// Returns the number of rows that the main statement has changed, and its result.
pub(in crate::execute) fn run_compound<'p>(env: &mut Env<'_, 'p>) -> Result<(u64, Rows<'p>)> {
    loop {
        env.caches.compound.snapshots = env.step(|_, txn| {
            let moves = txn.isolation() == Isolation::ReadCommitted;
            Ok(moves.then(|| Snapshots {
                statement: txn.hold_snapshot(),
                newest: txn.hold_snapshot(),
            }))
        })?;
        let outcome = run_parts(env);
        let compound = std::mem::take(&mut env.caches.compound);
        let advanced = compound
            .snapshots
            .map_or(Ok(()), |held| env.advance_to(&held.newest));
        let outcome = outcome?;
        advanced?;
        env.caches.release();
        // The row's key may have changed, and only a read of the newer snapshot finds it again.
        if compound.missed_a_row {
            env.prepare_xmin()?;
            continue;
        }
        for part in compound.pending {
            part.apply(env)?;
        }
        return check_constraints(env).map(|()| outcome);
    }
}

fn run_parts<'p>(env: &mut Env<'_, 'p>) -> Result<(u64, Rows<'p>)> {
    let run = env.run;
    let outcome = match &run.statement.action {
        Action::Query(query) => (0, Node::new(run, &query.plan).read_all(env, &query.slots)?),
        Action::Change(change) => run_part(env, change, usize::MAX)?,
    };
    for index in run.statement.changes.keys().rev() {
        env.run_once(*index)?;
    }
    Ok(outcome)
}

/// Computes the writes of a change, which can read the WITH queries before `index`.
fn run_part<'p>(
    env: &mut Env<'_, 'p>,
    change: &'p Change,
    index: usize,
) -> Result<(u64, Rows<'p>)> {
    let (run, source, table) = (env.run, &change.source, &*change.target.table);
    // A function that takes a lock may have moved the transaction.
    env.at_newest(|_| Ok(()))?;
    let read_at = env.snapshot()?;
    let rows = Node::new(run, &source.plan).read_all(env, &source.slots)?;
    // No other change may start in the middle of this one.
    let is_shared = |plan: &Plan| matches!(plan, Plan::Shared { .. });
    if change
        .exprs()
        .iter()
        .any(|expr| expr.has_operator(&is_shared))
    {
        for (earlier, _) in run.statement.changes.range(..index) {
            env.run_once(*earlier)?;
        }
    }
    let mut changer = Changer::new(run, change, &change.target);
    changer.is_part = true;
    for part in env
        .caches
        .compound
        .pending
        .iter()
        .filter(|part| part.is_for(table))
    {
        for write in &part.writes {
            changer.touched.insert(part.key_of(write)?);
        }
    }
    let mut compute = |env: &mut Env<'_, 'p>| changer.change_rows(env, &rows, read_at);
    let computed = match &change.kind {
        ChangeKind::Insert {
            on_conflict: Some(_),
            ..
        } => env.at_newest(|env| rehearse(env, table, &mut compute)),
        _ => compute(env),
    };
    end_numbering(env, table, computed.is_ok().then_some(changer.count));
    computed?;
    let compound = &mut env.caches.compound;
    compound.missed_a_row |= changer.missed_a_row;
    compound.pending.push(Pending {
        table,
        writes: changer.writes,
        _reserved: changer.reserved,
    });
    Ok((changer.count, changer.returned))
}

/// ON CONFLICT depends on all writes to its table before it. So those and its own are applied, and then undone. Their
/// locks stay, so they have the same effect when they are applied again.
fn rehearse<'p>(
    env: &mut Env<'_, 'p>,
    table: &SqlTable,
    upsert: &mut dyn FnMut(&mut Env<'_, 'p>) -> Result<()>,
) -> Result<()> {
    let savepoint = env.step(|_, txn| Ok(txn.savepoint(None)?))?;
    let pending = std::mem::take(&mut env.caches.compound.pending);
    for part in pending.iter().filter(|part| part.is_for(table)) {
        part.apply(env)?;
    }
    env.caches.compound.pending = pending;
    upsert(env)?;
    env.step(|_, txn| {
        txn.rollback_to(savepoint)?;
        Ok(txn.release(savepoint)?)
    })
}

impl Env<'_, '_> {
    /// Does work that locks or writes rows.
    #[inline]
    pub fn at_newest<T>(&mut self, work: impl FnOnce(&mut Self) -> Result<T>) -> Result<T> {
        let Some(Snapshots { statement, newest }) = self.caches.compound.snapshots.take() else {
            return work(self);
        };
        self.advance_to(&newest)?;
        let result = work(self)?;
        let newest = self.step(|_, txn| Ok(txn.return_to(&statement)))?;
        self.caches.compound.snapshots = Some(Snapshots { statement, newest });
        Ok(result)
    }

    pub fn advance_to(&self, later: &Snapshot) -> Result<()> {
        self.step(|_, txn| {
            txn.advance_to(later);
            Ok(())
        })
    }

    fn run_once(&mut self, index: usize) -> Result<()> {
        if !self.caches.compound.returned.contains_key(&index) {
            let run = self.run;
            let (_, rows) =
                crate::recurse(|| run_part(self, &run.statement.changes[&index], index))?;
            self.caches.compound.returned.insert(index, rows);
        }
        Ok(())
    }

    /// Writes a row that the change with this index has returned to `slots`, if there are so many rows.
    pub fn read_returned(&mut self, index: usize, row: usize, slots: &[Slot]) -> Result<bool> {
        self.run_once(index)?;
        let rows = &self.caches.compound.returned[&index];
        if row < rows.len() {
            restore(self.slots, slots, rows.row(row));
        }
        Ok(row < rows.len())
    }
}
