//! INSERT, UPDATE, DELETE and MERGE.
//!
//! A change first reads its source into a queue that spills to disk, so the source never sees the change's own writes.
//! Then it locks, rechecks and writes one row after another. Nothing is undone or repeated, so a trigger fires once.
//! Only a source whose functions could tell the difference is read in step with the writes.
//!
//! | module | contents |
//! |---|---|
//! | `source` | when the rows of the source are read |
//! | `locking`, `moved` | the lock of a target row, and what follows if another transaction has changed that row |
//! | `row`, `generated`, `update_time`, `write` | the steps by which one row is inserted, updated or deleted |
//! | `hooks`, `triggers` | triggers, policies and check options |
//! | `append`, `upsert`, `merge`, `compound` | INSERT ... SELECT, ON CONFLICT, MERGE and changes within WITH |
//! | `returning` | RETURNING |
//! | `supplied` | COPY |
//! | `partitions` | the partition of each row |
//! | `in_turn`, `late`, `in_step`, `read_locks`, `mysql_triggers` | MySQL's rules |
//! | `view` | what subqueries see meanwhile |
//! | `writer_context` | the session's settings for the engine's checks |

mod append;
mod compound;
mod generated;
mod hooks;
mod in_step;
mod in_turn;
mod late;
mod locking;
mod merge;
mod moved;
mod mysql_triggers;
mod partitions;
pub(super) mod read_locks;
mod returning;
mod row;
mod source;
pub(super) mod supplied;
pub(super) mod triggers;
mod update_time;
mod upsert;
mod view;
pub(super) mod write;
pub(super) mod writer_context;

use aurora_datum::{Datum, Result};
use aurora_page::{KeyBuf, Lsn};
use aurora_sql_catalog::SqlTable;
use aurora_sql_plan::{Change, ChangeKind, ConflictAction, JoinKind, Plan, Slot, Target};

pub(super) use compound::{Compound, run_compound};
pub(super) use view::{KeptView, View};

use super::env::{Env, Run};
use super::rows::{is_identical, restore};
use super::spill::{RowKeys, RowQueue};
use super::table_locks::lock_table_without_row;
use write::{check_constraints, delete_all};

/// The progress of a change of one target.
struct Changer<'p> {
    change: &'p Change,
    target: &'p Target,
    /// The table that stores the present row, and the slots of its columns.
    table: &'p SqlTable,
    slots: &'p [Slot],
    /// Its index among the leaves of a partitioned target.
    leaf: Option<usize>,
    /// Set while an update deletes and inserts a row, to move it between partitions.
    is_moving_row: bool,
    /// Set if the BEFORE triggers of the row that is being updated have fired already.
    has_fired: bool,
    /// The rows that the statement has changed; `None` if it cannot meet a row twice.
    touched: Option<RowKeys<'p>>,
    /// The rows of the source whose target row was gone when it was locked.
    missed: RowQueue<'p>,
    /// Whether the present group of rows is locked, and known to be as the source has read it.
    is_group_unchanged: bool,
    /// The keys of rows that are locked and yet to be deleted.
    deleted: Vec<KeyBuf>,
    /// Whether it is a part of a statement with changes within WITH.
    is_part: bool,
    intent: triggers::Intent,
    count: u64,
    /// In a change of MySQL: the rows that it has tried to write, and the existing ones that it has updated or replaced.
    tried: u64,
    overwritten: u64,
    returned: RowQueue<'p>,
}

/// Runs a change. Returns the number of changed rows, and the rows of RETURNING.
pub(super) fn run<'p>(env: &mut Env<'_, 'p>, change: &'p Change) -> Result<(u64, RowQueue<'p>)> {
    if let Some(rules) = &change.in_turn {
        return Ok((in_turn::run(env, change, rules)?, RowQueue::new(env.run, 0)));
    }
    let mut changer = Changer::new(env.run, change, &change.target);
    if let Some(values) = changer.appended_values(env) {
        return Ok((append::run(env, change, values)?, changer.returned));
    }
    changer.hold_partitions(env)?;
    let is_in_step = source::is_read_in_step(&env.run.statement, change);
    if is_in_step || changer.needs_view(env) {
        changer.change_in_view(env, is_in_step)?;
    } else {
        changer.before_statement(env, &change.kind)?;
        changer.change_source(env)?;
    }
    end_statement(env, std::slice::from_mut(&mut changer))?;
    Ok((changer.count, changer.returned))
}

/// Does what waits for the last row of a statement.
fn end_statement<'p>(env: &mut Env<'_, 'p>, changers: &mut [Changer<'p>]) -> Result<()> {
    if env.caches.trigger_events.is_some() {
        changers
            .iter_mut()
            .try_for_each(|changer| changer.queue_after_statement(env))?;
        return env.finish_triggers(None);
    }
    if changers
        .iter()
        .any(|changer| changer.leaf.is_some() || changer.table.table().has_indexes_or_constraints())
    {
        check_constraints(env)?;
    }
    Ok(())
}

fn may_meet_a_row_twice(change: &Change) -> bool {
    if let ChangeKind::Insert { on_conflict, .. } = &change.kind {
        let action = on_conflict.as_ref().map(|of| &of.action);
        return change.in_turn.is_none() && matches!(action, Some(ConflictAction::Update { .. }));
    }
    if matches!(change.source.plan, Plan::Scan(_)) && !matches!(change.kind, ChangeKind::Merge(_)) {
        return false;
    }
    let mut has_join = matches!(change.kind, ChangeKind::Merge(_));
    change.source.plan.walk(&mut |plan| {
        has_join |= matches!(plan, Plan::Join(join) if !matches!(join.kind, JoinKind::Semi | JoinKind::Anti));
    });
    has_join
}

impl<'p> Changer<'p> {
    fn new(run: &'p Run, change: &'p Change, target: &'p Target) -> Changer<'p> {
        Changer {
            change,
            target,
            table: &target.table,
            slots: &target.slots,
            leaf: None,
            is_moving_row: false,
            has_fired: false,
            touched: may_meet_a_row_twice(change).then(RowKeys::default),
            missed: RowQueue::new(run, change.source.slots.len()),
            is_group_unchanged: false,
            deleted: Vec::new(),
            is_part: false,
            intent: triggers::Intent::default(),
            count: 0,
            tried: 0,
            overwritten: 0,
            returned: RowQueue::new(run, change.returning.len()),
        }
    }

    /// Runs the change in a view. That begins before the BEFORE STATEMENT triggers, whose writes the source must not see.
    fn change_in_view(&mut self, env: &mut Env<'_, 'p>, is_in_step: bool) -> Result<()> {
        let change = self.change;
        let unwritten = env.holding_view(|env| {
            self.before_statement(env, &change.kind)?;
            if is_in_step {
                self.change_in_step(env).map(|()| None)
            } else if self.inserts_without_reading(env) {
                let read_at = env.snapshot()?;
                RowQueue::of_query(env, &change.source).map(|rows| Some((rows, read_at)))
            } else {
                self.change_source(env).map(|()| None)
            }
        })?;
        if let Some((mut rows, read_at)) = unwritten
            && !self.insert_in_batches(env, &mut rows)?
        {
            self.change_rows(env, &mut rows, read_at)?;
        }
        Ok(())
    }

    /// Reads the source, and changes its rows.
    fn change_source(&mut self, env: &mut Env<'_, 'p>) -> Result<()> {
        let change = self.change;
        if let ChangeKind::Insert {
            values,
            on_conflict,
        } = &change.kind
            && let Plan::Values { rows, slots } = &change.source.plan
            && let [row] = &rows[..]
            && self.table.view.is_none()
            && !env.run.analyze
        {
            // One row needs no queue.
            for (slot, expr) in slots.iter().zip(row) {
                env.slots[*slot] = env.value(expr)?;
            }
            return self.insert(env, values, on_conflict.as_ref());
        }
        let mut first = env.step(|_, txn| Ok(txn.hold_snapshot()))?;
        let mut rows = RowQueue::of_query(env, &self.change.source)?;
        if rows.len() == 0 && lock_table_without_row(env, change)? {
            first = env.step(|_, txn| Ok(txn.hold_snapshot()))?;
            rows = RowQueue::of_query(env, &change.source)?;
        }
        self.change_all(env, &mut rows, &first)
    }

    /// Whether something reads tables after the first write.
    fn needs_view(&self, env: &Env<'_, 'p>) -> bool {
        env.run.statement.needs.routines.is_some()
            || !env.run.statement.needs.xmin_of.is_empty()
            || self.change.has_subquery()
    }

    /// Whether it is a plain insert in which only the source reads the statement's view. That saves leaving the view for each
    /// trigger and each write.
    fn inserts_without_reading(&self, env: &Env<'_, 'p>) -> bool {
        matches!(
            self.change.kind,
            ChangeKind::Insert {
                on_conflict: None,
                ..
            }
        ) && self.target.routes.is_none()
            && env.run.statement.needs.xmin_of.is_empty()
            && env
                .caches
                .trigger_events
                .as_ref()
                .is_some_and(|events| !events.reads_view())
            && self
                .change
                .exprs()
                .into_iter()
                .all(|expr| !expr.has_subquery() && !expr.has_routine())
    }

    /// Acts on the rows of the source, which were read at `read_at`.
    fn change_rows(
        &mut self,
        env: &mut Env<'_, 'p>,
        rows: &mut RowQueue<'p>,
        read_at: Lsn,
    ) -> Result<()> {
        if self.table.view.is_some() {
            return self.change_instead(env, rows);
        }
        let change = self.change;
        for number in 0..rows.len() {
            env.tick()?;
            self.lock_group(env, &change.kind, (rows, number), read_at)?;
            let row = rows.row(number)?;
            restore(env.slots, &change.source.slots, row);
            match &change.kind {
                ChangeKind::Insert {
                    values,
                    on_conflict,
                } => self.insert(env, values, on_conflict.as_ref())?,
                ChangeKind::Update { assignments, .. } => {
                    if let Some(key) = self.lock(env, &change.kind, (row, read_at))? {
                        self.update(env, key, assignments)?;
                    }
                }
                ChangeKind::Delete { .. } => {
                    if let Some(key) = self.lock(env, &change.kind, (row, read_at))? {
                        self.delete(env, key)?;
                    }
                }
                ChangeKind::Merge(merge) => self.merge(env, merge, (row, read_at))?,
            }
        }
        delete_all(env, self.table, &mut self.deleted)
    }

    fn has_touched(&self, key: &[u8]) -> Result<bool> {
        self.touched
            .as_ref()
            .map_or(Ok(false), |keys| keys.contains(self.table, key))
    }

    fn touch(&mut self, env: &Env<'_, 'p>, key: &[u8]) -> Result<()> {
        match &mut self.touched {
            Some(keys) => keys.insert(env, self.table, key),
            None => Ok(()),
        }
    }

    /// The row that is in the table's slots.
    fn row_in_slots(&self, env: &Env<'_, 'p>) -> Vec<Datum> {
        self.slots
            .iter()
            .map(|slot| env.slots[*slot].clone())
            .collect()
    }
}

/// Whether some slots hold this row.
fn has_row(env: &Env<'_, '_>, slots: &[Slot], row: &[Datum]) -> bool {
    slots
        .iter()
        .zip(row)
        .all(|(slot, value)| is_identical(&env.slots[*slot], value))
}
