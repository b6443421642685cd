//! Foreign key actions, such as `CASCADE` and `SET NULL`, for rows whose parent is deleted or changes its key.
//!
//! A write and all its actions happen together or not at all. Foreign keys are checked after the last of them.
//!
//! Actions run from a FIFO queue. A write that runs its actions immediately starts over after a `Stop`. Actions
//! postponed to the end of a statement or of an [`Atomic`] keep their progress, because a cascade may stop for a page
//! or a lock at every row. Each postponed action finishes, with everything that it cascades to, before the next begins.
//!
//! ```text
//!   delete customer 1                           queue: customer 1
//!   its action deletes orders 10 and 11         queue: order 10, order 11
//!   the action of order 10 deletes its items    queue: order 11
//! ```

use std::sync::Arc;

use aurora_page::{KeyBuf, Value, encode_row};
use aurora_proto::Volume;

use crate::engine::Engine;
use crate::error::{Attempt, EngineError, Stop};
use crate::locks::{LockMode, LockWaitPolicy};
use crate::schema::constraints::as_referring;
use crate::schema::definition::ReferenceAction;
use crate::schema::spelling::Spellings;
use crate::schema::table::Table;
use crate::storage::overflow::long_value;
use crate::storage::row::RowView;
use crate::txn::deferred::{ActionProgress, Cause, ParentChange};
use crate::txn::savepoint::Savepoint;
use crate::txn::{Txn, Write, check_limits};
use crate::write::journal::Images;
use crate::write::triggered::ActionStep;
use crate::write::{apply, check_values_of};

/// The number of child row locks that a follower requests from the sequencer in one batch.
const LOCKS_AHEAD: usize = 4096;
/// After a cache miss, an action prefetches the leaves of this many child rows.
const ROWS_AHEAD: usize = 32;
/// The most rows that actions process per call, so that the caller can check for an interrupt.
const ROWS_AT_ONCE: usize = 256;
/// The most child rows that a long cascade may visit per buffered change. Beyond that, it is assumed to be a cycle.
const VISITS_PER_CHANGE_MAX: u64 = 8;

/// Writes that happen together or not at all. They may violate foreign keys in between.
pub struct Atomic {
    before: Savepoint,
    pending: usize,
    is_nested: bool,
    actions_waited: bool,
}

impl Txn {
    /// Begins writes that may take several steps. The actions of their foreign keys wait for [`Engine::finish_atomic`].
    ///
    /// Nobody else may use the transaction before [`Txn::end_atomic`].
    pub fn begin_atomic(&mut self) -> Result<Atomic, EngineError> {
        let atomic = self.open_atomic()?;
        self.deferred.actions_wait = true;
        Ok(atomic)
    }

    /// Lets rows share unique values until the outermost [`Atomic`] ends, so that its batches can swap them.
    pub fn postpone_unique_checks(&mut self) {
        self.deferred.uniques_wait = true;
    }

    /// Reports and resets the counts of rows changed by foreign key actions. Calls `report(table's stable id,
    /// is_delete, row count)` for each.
    pub fn take_action_counts(&mut self, mut report: impl FnMut(u64, bool, u64)) {
        for ((table, is_delete), rows) in std::mem::take(&mut self.deferred.action_counts) {
            report(table, is_delete, rows);
        }
    }

    fn count_action(&mut self, table: &Table, is_delete: bool) {
        *self
            .deferred
            .action_counts
            .entry((table.stable_id().0, is_delete))
            .or_default() += 1;
    }

    fn open_atomic(&mut self) -> Result<Atomic, EngineError> {
        let (before, pending) = (self.savepoint(None)?, self.deferred.pending.lock().len());
        Ok(Atomic {
            before,
            pending,
            is_nested: std::mem::replace(&mut self.deferred.until_statement_ends, true),
            actions_waited: self.deferred.actions_wait,
        })
    }

    /// Keeps the writes, or undoes them if they have failed.
    pub fn end_atomic(&mut self, atomic: &Atomic, has_failed: bool) -> Result<(), EngineError> {
        self.deferred.until_statement_ends = atomic.is_nested;
        self.deferred.uniques_wait &= atomic.is_nested;
        self.deferred.actions_wait = atomic.actions_waited;
        if has_failed {
            self.rollback_to(atomic.before)?;
            self.deferred.pending.lock().truncate(atomic.pending);
        }
        self.release(atomic.before)
    }
}

impl<V: Volume> Engine<V> {
    /// Runs a batch of the pending foreign key actions, and checks the constraints once none are left. A retry after a
    /// [`Stop`] resumes where it left off.
    ///
    /// Call it until it returns true.
    pub fn finish_atomic(&self, txn: &mut Txn, atomic: &Atomic) -> Attempt<bool> {
        if !atomic.actions_waited && !self.advance_actions(txn)? {
            return Ok(false);
        }
        self.check_atomic(txn, atomic).map(|()| true)
    }

    #[inline(never)]
    fn check_atomic(&self, txn: &mut Txn, atomic: &Atomic) -> Attempt<()> {
        if atomic.is_nested {
            return Ok(());
        }
        self.check_pending(txn, atomic.pending, |txn, of| {
            !txn.deferred
                .defers(of.table.stable_id(), &of.constraint, of.timing)
        })
    }

    /// Runs `writes` under a savepoint, and rolls back to it if they return an error or any other [`Stop`].
    pub(crate) fn atomically<T>(
        &self,
        txn: &mut Txn,
        writes: impl FnOnce(&mut Txn) -> Attempt<T>,
    ) -> Attempt<T> {
        let atomic = txn.open_atomic()?;
        let done = writes(txn).and_then(|done| self.check_atomic(txn, &atomic).map(|()| done));
        txn.end_atomic(&atomic, done.is_err())?;
        self.update_step_pins(txn, &done);
        done
    }

    /// Deletes a locked row, and deletes or changes those that refer to it.
    pub(crate) fn delete_with_actions(
        &self,
        txn: &mut Txn,
        table: &Arc<Table>,
        key: &[u8],
    ) -> Attempt<bool> {
        self.with_actions(txn, |txn| match self.current(txn, table, key)? {
            Some(row) => self.delete_parent(txn, table, key, &row),
            None => Ok(false),
        })
    }

    /// Updates a row, possibly including its key, and runs the `ON UPDATE` actions of the rows that reference it.
    pub(crate) fn update_with_actions(
        &self,
        txn: &mut Txn,
        table: &Arc<Table>,
        key: &[u8],
        changes: Vec<(u16, Value)>,
    ) -> Attempt<bool> {
        self.with_actions(txn, |txn| self.update_parent(txn, table, key, changes))
    }

    /// Runs a batch of the actions that were postponed to the end of the statement. Returns true once none are left.
    /// After a failure, the caller must roll back the statement.
    pub(super) fn advance_actions(&self, txn: &mut Txn) -> Attempt<bool> {
        match self.advance_waiting(txn, &mut 0, usize::MAX)? {
            ActionStep::Triggered(action) => Err(action.refusal().into()),
            step => Ok(matches!(step, ActionStep::Done)),
        }
    }

    /// As [`Engine::advance_actions`], but returns a change to a table with triggers for the caller to make. Increments
    /// `begun` for each postponed action that it starts, and starts no more once `begun` reaches `count`.
    pub fn advance_waiting(
        &self,
        txn: &mut Txn,
        begun: &mut usize,
        count: usize,
    ) -> Attempt<ActionStep> {
        txn.deferred.actions_wait = false;
        for _ in 0..ROWS_AT_ONCE {
            if txn.deferred.running_actions.is_empty() {
                if *begun >= count {
                    return Ok(ActionStep::Done);
                }
                let Some(next) = txn.deferred.waiting.pop_front()? else {
                    return Ok(ActionStep::Done);
                };
                *begun += 1;
                txn.deferred.running_actions.push_back(next);
                txn.deferred.action_row_count = 0;
            }
            txn.deferred.until_statement_ends = true;
            let mut action_progress = txn.deferred.action_progress.take();
            let done = self.atomically(txn, |txn| self.next_action(txn, &mut action_progress));
            txn.deferred.action_progress = action_progress;
            let triggered = txn.deferred.triggered.take();
            done?;
            if let Some(action) = triggered {
                return Ok(ActionStep::Triggered(action));
            }
        }
        Ok(ActionStep::Progress)
    }

    fn with_actions(
        &self,
        txn: &mut Txn,
        first: impl FnOnce(&mut Txn) -> Attempt<bool>,
    ) -> Attempt<bool> {
        if txn.deferred.running_actions.is_empty() {
            txn.deferred.action_row_count = 0;
        }
        self.atomically(txn, |txn| {
            let (is_found, mut action_progress) = (first(txn)?, None);
            while !txn.deferred.actions_wait && !txn.deferred.running_actions.is_empty() {
                self.next_action(txn, &mut action_progress)?;
                txn.check_none_handed_over()?;
            }
            Ok(is_found)
        })
    }

    /// Advances the first queued action by one step: finds its child rows, changes one of them, or ends it.
    #[inline(never)]
    fn next_action(
        &self,
        txn: &mut Txn,
        action_progress: &mut Option<Box<ActionProgress>>,
    ) -> Attempt<()> {
        self.spill_queues_if_full(txn)?;
        let Some(action) = action_progress else {
            *action_progress = self.begin_action(txn)?;
            return Ok(());
        };
        if action.done == action.keys.len()
            && let Some(after) = &action.next_after
        {
            let (change, spellings) = (&action.parent_change, action.spellings.as_ref());
            (action.keys, action.next_after) = self.check_at_newest(txn, |txn| {
                self.affected_child_keys(txn, change, spellings, Some(after))
            })?;
            action.done = 0;
            return self.count_action_rows(txn, action.keys.len());
        }
        let (child, rest) = (
            &action.parent_change.link.child,
            &action.keys[action.done..],
        );
        let Some(key) = rest.first() else {
            // After a lock wait, the previous holder may have changed which rows reference the parent, so look them up
            // again.
            if !action.has_waited {
                txn.deferred.running_actions.pop_front()?;
            }
            *action_progress = None;
            return Ok(());
        };
        if action.done.is_multiple_of(LOCKS_AHEAD) {
            self.expect_locks(
                txn,
                child,
                rest.iter().take(LOCKS_AHEAD),
                action.parent_change.child_lock_mode(),
            );
        }
        let result = self.apply_action_to_child(txn, action, key);
        match &result {
            Ok(()) => action.done += 1,
            Err(Stop::WaitLock(_)) => action.has_waited = true,
            Err(Stop::NeedPage { page, .. }) => {
                let coming = &rest[..rest.len().min(ROWS_AHEAD)];
                self.prefetch_rows(&txn.point, child, coming, *page);
            }
            Err(_) => {}
        }
        result
    }

    /// Finds the child rows of the first queued action. If there are none, dequeues it.
    fn begin_action(&self, txn: &mut Txn) -> Attempt<Option<Box<ActionProgress>>> {
        let Some((parent_change, _)) = txn.deferred.running_actions.front()?.cloned() else {
            return Ok(None);
        };
        let (link, old) = (&parent_change.link, &parent_change.old);
        self.await_unchecked_children(txn, link, old)?;
        let spellings = self.spellings(txn, link, old)?;
        // `RESTRICT` locks a child row now. `NO ACTION` does so only when its postponed check runs, except in MySQL's
        // dialect, which postpones nothing.
        let checks_now = txn.deferred.waits_for_foreign_keys
            || parent_change.action().0 == ReferenceAction::Restrict;
        if checks_now && parent_change.only_checks() && txn.waits_for_constraints() {
            self.lock_a_child(txn, link, old)?;
        }
        let (keys, next_after) = self.check_at_newest(txn, |txn| {
            self.affected_child_keys(txn, &parent_change, spellings.as_ref(), None)
        })?;
        let triggered_target = self.triggered_target(txn, &parent_change)?;
        if keys.is_empty() && next_after.is_none() {
            if let Some(target) = &triggered_target {
                txn.hand_over_empty(&parent_change, target);
            }
            txn.deferred.running_actions.pop_front()?;
            return Ok(None);
        }
        self.count_action_rows(txn, keys.len())?;
        Ok(Some(Box::new(ActionProgress {
            parent_change,
            triggered_target,
            spellings,
            keys,
            next_after,
            done: 0,
            has_waited: false,
        })))
    }

    /// Counts the child rows that actions visit, and fails above a limit. This stops a cycle of cascading updates,
    /// which visits far more rows than it changes.
    fn count_action_rows(&self, txn: &mut Txn, rows: usize) -> Attempt<()> {
        txn.deferred.action_row_count += rows as u64;
        let limit = (self.config.tx_records_max).max(VISITS_PER_CHANGE_MAX * txn.changes() as u64);
        Ok(check_limits(
            0,
            txn.deferred.action_row_count,
            (u64::MAX, limit),
        )?)
    }

    /// One batch of the rows that an action changes ([`Engine::child_key_batch`]). `RESTRICT` and `NO ACTION` change
    /// none, and are checked here.
    fn affected_child_keys(
        &self,
        txn: &Txn,
        parent_change: &ParentChange,
        spellings: Option<&Spellings>,
        after: Option<&KeyBuf>,
    ) -> Attempt<(Vec<KeyBuf>, Option<KeyBuf>)> {
        use ReferenceAction::{NoAction, Restrict, SetDefault};
        let ParentChange {
            parent, link, old, ..
        } = parent_change;
        let (action, cause) = parent_change.action();
        let only_checks = parent_change.only_checks();
        let (mut keys, last) = match only_checks {
            true => (self.child_keys(txn, (link, spellings), old, 1)?, None),
            false => self.child_key_batch(txn, (link, spellings), old, after)?,
        };
        let respelled = &parent_change.respelled;
        // The `respelled` rows already match the parent's new key, so a postponed check would pass. Fail now instead,
        // as InnoDB does.
        let may_respell = parent_change.new.is_some() && link.reference().is_collated();
        let is_final = action == NoAction && (may_respell || !respelled.is_empty());
        if last.is_none() {
            keys.extend_from_slice(respelled);
        }
        match action {
            _ if keys.is_empty() => {}
            // The default may itself be the removed parent key, so `SET DEFAULT` is checked too.
            NoAction | SetDefault if !is_final && link.postpone(txn, old, cause) => {}
            Restrict | NoAction | SetDefault => {
                let shown = self.readable_orphans(txn, link, old)?;
                return Err(link.violation(parent, &shown, cause).into());
            }
            _ => {}
        }
        Ok((if only_checks { Vec::new() } else { keys }, last))
    }

    fn apply_action_to_child(
        &self,
        txn: &mut Txn,
        action: &ActionProgress,
        key: &[u8],
    ) -> Attempt<()> {
        let (parent_change, spellings) = (&action.parent_change, action.spellings.as_ref());
        let (child, reference) = (&parent_change.link.child, parent_change.link.reference());
        self.lock_as(
            txn,
            child,
            key,
            (parent_change.child_lock_mode(), LockWaitPolicy::Wait),
        )?;
        // The previous lock holder may have deleted the row, or given it another parent.
        let Some(row) = self.current(txn, child, key)? else {
            return Ok(());
        };
        let key_of = |values: &[Value]| child.indexes[reference.index].tree.key(values).ok();
        let Some(values) = self.foreign_key_values(txn, child, reference, &row)? else {
            return Ok(());
        };
        if key_of(&values) != key_of(&parent_change.old)
            && !spellings.is_some_and(|of| of.are_equal(&values, &parent_change.old))
        {
            return Ok(());
        }
        let columns = match parent_change.new.is_none() && !reference.delete_sets.is_empty() {
            true => reference.delete_sets.iter().copied(),
            false => reference.columns.iter().copied(),
        };
        let changes: Vec<(u16, Value)> = match (parent_change.action().0, &parent_change.new) {
            (ReferenceAction::Cascade, None) => {
                if let Some(target) = &action.triggered_target {
                    txn.hand_over(parent_change, target, Some(key), None);
                    return Ok(());
                }
                return self
                    .delete_parent(txn, child, key, &row)
                    .map(|_| txn.count_action(child, true));
            }
            (ReferenceAction::Cascade, Some(new)) => {
                let all = columns.zip(parent_change.cascaded(new)?).enumerate();
                let changed = all.filter(|(at, _)| !parent_change.kept.contains(at));
                changed.map(|(_, change)| change).collect()
            }
            (ReferenceAction::SetDefault, _) => columns
                .map(|column| (column, child.default_of(column.into())))
                .collect(),
            _ => columns.map(|column| (column, Value::Null)).collect(),
        };
        if let Some(target) = &action.triggered_target {
            txn.hand_over(parent_change, target, Some(key), Some(changes));
            return Ok(());
        }
        let changes = self.with_generated(txn, child, key, changes)?;
        check_values_of(child, &changes)?;
        self.update_parent(txn, child, key, changes)
            .map(|_| txn.count_action(child, false))
    }

    fn delete_parent(
        &self,
        txn: &mut Txn,
        table: &Arc<Table>,
        key: &[u8],
        row: &RowView,
    ) -> Attempt<bool> {
        self.queue_actions(txn, table, (row, None))?;
        self.delete_found(txn, table, key)
    }

    #[inline(never)]
    fn update_parent(
        &self,
        txn: &mut Txn,
        table: &Arc<Table>,
        key: &[u8],
        mut changes: Vec<(u16, Value)>,
    ) -> Attempt<bool> {
        let mode = txn.update_mode(table, &changes);
        self.lock_as(txn, table, key, (mode, LockWaitPolicy::Wait))?;
        let Some(before) = self.current(txn, table, key)? else {
            return Ok(false);
        };
        let mut values = before.values()?;
        let flips_key = changes.iter().any(|(column, new)| {
            table.is_key(*column) && flips_zero(&values[usize::from(*column)], new)
        });
        apply(&mut values, &changes);
        self.queue_actions(txn, table, (&before, Some(&RowView::own(values.clone()))))?;
        let new_key = table.key_of(&values)?;
        if *new_key == *key && !flips_key {
            changes.retain(|(column, _)| !table.is_key(*column));
            return self.update_in_place(txn, table, key, changes);
        }
        for (column, value) in (0..).zip(&mut values) {
            if let Value::Overflow(reference) = value {
                *value = long_value(&self.view_of(&txn.point), table, column, *reference)?;
            }
        }
        txn.note_moved_row(table, key, table, &new_key);
        let Some(Images(old, _)) = self.images(txn, table, key, &Write::Delete)? else {
            self.delete_row(txn, table, key)?;
            return self.insert(txn, table, values).map(|()| true);
        };
        // The journal gets one update. If a write fails, the caller's rollback ends the pause.
        txn.pause_journal(table);
        self.delete_row(txn, table, key)?;
        self.insert(txn, table, values)?;
        txn.resume_journal();
        let new = self.locked_values(txn, table, &new_key, true)?;
        Images(old, new.map(|new| encode_row(&table.schema, &new))).record(txn, table, key);
        Ok(true)
    }

    fn queue_actions(
        &self,
        txn: &mut Txn,
        parent: &Arc<Table>,
        (before, after): (&RowView, Option<&RowView>),
    ) -> Attempt<()> {
        if !txn.checks_foreign_keys() || !parent.enforces_foreign_keys {
            return Ok(());
        }
        let mut changes = Vec::new();
        for link in self.links_to(txn, parent)? {
            let Some(old) = self.referenced_values(txn, parent, link.reference(), before)? else {
                continue;
            };
            let columns = parent
                .referred_columns(link.reference().def.parent_index.as_deref())
                .unwrap_or_default();
            let values_of = |row: &RowView| {
                let value = |column: &u16| match row.value(usize::from(*column))?.to_owned() {
                    Value::Overflow(reference) => {
                        long_value(&self.view_of(&txn.point), parent, *column, reference)
                    }
                    value => Ok(value),
                };
                columns.iter().map(value).collect::<Attempt<Vec<_>>>()
            };
            let new = after.map(values_of).transpose()?;
            let tree = link.reference().target(parent)?;
            let is_old_key_removed = match &new {
                None => true,
                // As in PostgreSQL, a change from 0 to -0, or from 1.0 to 1.00, runs the action.
                Some(new) if link.reference().keys.is_empty() => {
                    tree.key(new).ok() != tree.key(&old).ok()
                        || old.iter().zip(new).any(|(old, new)| flips_zero(old, new))
                }
                Some(new) => (values_of(before)?.iter().zip(new))
                    .any(|(old, new)| !old.as_ref().is_identical(new.as_ref())),
            };
            if is_old_key_removed {
                let mut kept = Vec::new();
                if let Some(new) = &new
                    && link.reference().is_collated()
                {
                    let spelled = values_of(before)?;
                    kept.extend((0..new.len()).filter(|at| new[*at] == spelled[*at]));
                }
                if !self.hold_child_table(txn, parent, &link.child)? {
                    return self.queue_actions(txn, parent, (before, after));
                }
                let respelled = match &new {
                    Some(new) => self.children_in_new_spelling(txn, &link, &old, new)?,
                    None => Vec::new(),
                };
                let parent_change = ParentChange {
                    parent: parent.clone(),
                    link,
                    old,
                    new,
                    respelled,
                    kept,
                };
                changes.push((parent_change, txn.writes.savepoints));
            }
        }
        let queue = match txn.deferred.actions_wait {
            true => &mut txn.deferred.waiting,
            false => &mut txn.deferred.running_actions,
        };
        for change in changes {
            queue.push_back(change);
        }
        Ok(())
    }
}

/// Whether one value is 0 and the other -0. They have the same key.
fn flips_zero(old: &Value, new: &Value) -> bool {
    old == new && !old.as_ref().is_identical(new.as_ref())
}

impl ParentChange {
    /// Converts the parent's new key values to the types of the child's columns.
    fn cascaded(&self, new: &[Value]) -> Result<Vec<Value>, EngineError> {
        let (parent, reference) = (&self.parent, self.link.reference());
        if reference.keys.is_empty() {
            return Ok(new.to_vec());
        }
        let referred = parent.referred_columns(reference.def.parent_index.as_deref());
        let referred = (referred.iter().flatten())
            .map(|at| parent.schema.columns()[usize::from(*at)].data_type);
        (new.iter().zip(referred).zip(&reference.types))
            .map(|((value, referred), own)| as_referring(value, referred, *own))
            .collect::<Option<_>>()
            .ok_or_else(|| self.link.violation(parent, new, Cause::Child))
    }

    fn child_lock_mode(&self) -> LockMode {
        match (self.action().0, &self.new) {
            (ReferenceAction::Cascade, None) => LockMode::Exclusive,
            _ => LockMode::Update,
        }
    }

    pub(super) fn only_checks(&self) -> bool {
        matches!(
            self.action().0,
            ReferenceAction::Restrict | ReferenceAction::NoAction
        )
    }

    pub(super) fn action(&self) -> (ReferenceAction, Cause) {
        let def = &self.link.reference().def;
        match self.new {
            None => (def.on_delete, Cause::ParentDeleted),
            Some(_) => (def.on_update, Cause::ParentUpdated),
        }
    }
}
