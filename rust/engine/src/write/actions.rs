//! The actions of foreign keys: what becomes of rows whose parent is deleted or changes its key.
//!
//! A write and all its actions happen together or not at all. Foreign keys are checked after the last of them.

use std::collections::VecDeque;
use std::sync::Arc;

use aurora_page::{KeyBuf, Value};
use aurora_proto::Volume;

use crate::engine::Engine;
use crate::error::Attempt;
use crate::index::maintain::long_value;
use crate::locks::LockWaiting;
use crate::schema::definition::ReferenceAction;
use crate::schema::table::Table;
use crate::storage::row::RowView;
use crate::txn::conflicts::key_hash;
use crate::txn::deferred::{Cause, Loss};
use crate::txn::{Txn, check_limits};
use crate::write::{apply, check_values_of};

type Losses = VecDeque<Loss>;

impl<V: Volume> Engine<V> {
    /// Runs writes that are undone if they fail or stop. They may violate foreign keys in between.
    pub(crate) fn atomically<T>(
        &self,
        txn: &mut Txn,
        writes: impl FnOnce(&mut Txn) -> Attempt<T>,
    ) -> Attempt<T> {
        let (before, pending) = (txn.savepoint(None)?, txn.deferred.pending.lock().len());
        let is_nested = std::mem::replace(&mut txn.deferred.until_statement_ends, true);
        let mut done = writes(txn);
        txn.deferred.until_statement_ends = is_nested;
        if done.is_ok() && !is_nested {
            let checked = self.check_pending(txn, pending, |txn, of| {
                !txn.deferred.defers(&of.constraint, of.timing)
            });
            done = checked.and(done);
        }
        if done.is_err() {
            txn.rollback_to(before)?;
            txn.deferred.pending.lock().truncate(pending);
        }
        txn.release(before)?;
        self.keep_awaited_by(txn, &done);
        done
    }

    /// Deletes a row, and deletes or changes those that refer to it.
    pub(crate) fn delete_with_actions(
        &self,
        txn: &mut Txn,
        table: &Arc<Table>,
        key: &[u8],
    ) -> Attempt<bool> {
        self.with_actions(txn, |txn, losses| {
            self.delete_parent(txn, table, key, losses)
        })
    }

    /// Changes any columns of a row, and the rows that refer to them.
    pub(crate) fn update_with_actions(
        &self,
        txn: &mut Txn,
        table: &Arc<Table>,
        key: &[u8],
        changes: Vec<(u16, Value)>,
    ) -> Attempt<bool> {
        self.with_actions(txn, |txn, losses| {
            self.update_parent(txn, table, (key, changes), losses)
        })
    }

    /// Runs the actions that have waited for the statement's other writes.
    pub(super) fn run_waiting_actions(&self, txn: &mut Txn) -> Attempt<()> {
        txn.deferred.actions_wait = false;
        while let Some((loss, _)) = txn.deferred.losses.front().cloned() {
            txn.deferred.until_statement_ends = true;
            self.with_actions(txn, |_, losses| {
                losses.push_back(loss);
                Ok(true)
            })?;
            txn.deferred.losses.pop_front();
        }
        Ok(())
    }

    fn with_actions(
        &self,
        txn: &mut Txn,
        first: impl FnOnce(&mut Txn, &mut Losses) -> Attempt<bool>,
    ) -> Attempt<bool> {
        self.atomically(txn, |txn| {
            let (mut losses, mut rows) = (Losses::new(), 0);
            let is_found = first(txn, &mut losses)?;
            if txn.deferred.actions_wait {
                let savepoints = txn.writes.savepoints;
                txn.deferred
                    .losses
                    .extend(losses.drain(..).map(|loss| (loss, savepoints)));
            }
            while let Some(loss) = losses.pop_front() {
                if txn.deferred.waits_for_foreign_keys && loss.only_checks() {
                    let first =
                        |txn: &Txn| Ok(self.referring(txn, &loss.link, &loss.old, 1)?.pop());
                    self.share_found(txn, &loss.link.child, first)?;
                }
                let keys = self.affected(txn, &loss)?;
                // This also ends updates that cascade in a circle.
                rows += keys.len() as u64;
                check_limits(0, rows, (u64::MAX, self.config.tx_records_max))?;
                let child = loss.link.child.id;
                txn.locks
                    .expect(keys.iter().map(|key| key_hash(child, key)));
                keys.iter()
                    .try_for_each(|key| self.act(txn, &loss, key, &mut losses))?;
            }
            Ok(is_found)
        })
    }

    /// The rows that an action changes. An action that changes none is checked here.
    fn affected(&self, txn: &Txn, loss: &Loss) -> Attempt<Vec<KeyBuf>> {
        use ReferenceAction::{NoAction, Restrict, SetDefault};
        let Loss {
            parent, link, old, ..
        } = loss;
        let (action, cause) = loss.action();
        let only_checks = loss.only_checks();
        let keys = self.referring(txn, link, old, if only_checks { 1 } else { usize::MAX })?;
        match action {
            _ if keys.is_empty() => {}
            Restrict => return Err(link.violation(parent, old, cause).into()),
            // A default may be the value that is gone.
            NoAction | SetDefault => link.postpone(txn, parent, old, cause)?,
            _ => {}
        }
        Ok(if only_checks { Vec::new() } else { keys })
    }

    fn act(&self, txn: &mut Txn, loss: &Loss, key: &[u8], losses: &mut Losses) -> Attempt<()> {
        let (child, reference) = (&loss.link.child, loss.link.reference());
        self.lock(txn, child, key, LockWaiting::Wait)?;
        // Whoever had its lock may have deleted it, or given it another parent.
        let Some(row) = self.current(txn, child, key)? else {
            return Ok(());
        };
        let key_of = |values: &[Value]| child.indexes[reference.index].tree.key(values).ok();
        if self
            .referred_by(txn, child, reference, &row)?
            .is_none_or(|values| key_of(&values) != key_of(&loss.old))
        {
            return Ok(());
        }
        let columns = reference.columns.iter().copied();
        let changes: Vec<(u16, Value)> = match (loss.action().0, &loss.new) {
            (ReferenceAction::Cascade, None) => {
                return self.delete_parent(txn, child, key, losses).map(drop);
            }
            (ReferenceAction::Cascade, Some(new)) => columns.zip(new.iter().cloned()).collect(),
            (ReferenceAction::SetDefault, _) => columns
                .map(|column| (column, child.default_of(column.into())))
                .collect(),
            _ => columns.map(|column| (column, Value::Null)).collect(),
        };
        check_values_of(child, &changes)?;
        self.update_parent(txn, child, (key, changes), losses)
            .map(drop)
    }

    fn delete_parent(
        &self,
        txn: &mut Txn,
        table: &Arc<Table>,
        key: &[u8],
        losses: &mut Losses,
    ) -> Attempt<bool> {
        let Some(before) = self.current(txn, table, key)? else {
            return Ok(false);
        };
        self.note_losses(txn, table, (&before, None), losses)?;
        self.delete_row(txn, table, key)
    }

    fn update_parent(
        &self,
        txn: &mut Txn,
        table: &Arc<Table>,
        (key, mut changes): (&[u8], Vec<(u16, Value)>),
        losses: &mut Losses,
    ) -> Attempt<bool> {
        self.lock(txn, table, key, LockWaiting::Wait)?;
        let Some(before) = self.current(txn, table, key)? else {
            return Ok(false);
        };
        let mut values = before.values()?;
        apply(&mut values, &changes);
        self.note_losses(
            txn,
            table,
            (&before, Some(&RowView::own(values.clone()))),
            losses,
        )?;
        if *table.key_of(&values)? == *key {
            changes.retain(|(column, _)| !table.is_key(*column));
            return self.update_in_place(txn, table, key, changes);
        }
        for (column, value) in (0..).zip(&mut values) {
            if let Value::Overflow(reference) = value {
                *value = long_value(&self.view_of(&txn.point), table, column, *reference)?;
            }
        }
        self.delete_row(txn, table, key)?;
        self.insert(txn, table, values).map(|()| true)
    }

    fn note_losses(
        &self,
        txn: &Txn,
        parent: &Arc<Table>,
        (before, after): (&RowView, Option<&RowView>),
        losses: &mut Losses,
    ) -> Attempt<()> {
        if !txn.checks_foreign_keys() {
            return Ok(());
        }
        for link in self.links_to(txn, parent)? {
            let Some(old) = self.offered_by(txn, parent, link.reference(), before)? else {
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
            // Equal keys can come from values that differ, such as 0 and -0.
            if new
                .as_ref()
                .is_none_or(|new| tree.key(new).ok() != tree.key(&old).ok())
            {
                losses.push_back(Loss {
                    parent: parent.clone(),
                    link,
                    old,
                    new,
                });
            }
        }
        Ok(())
    }
}

impl Loss {
    fn only_checks(&self) -> bool {
        matches!(
            self.action().0,
            ReferenceAction::Restrict | ReferenceAction::NoAction
        )
    }

    fn action(&self) -> (ReferenceAction, Cause) {
        let def = &self.link.reference().def;
        match self.new {
            None => (def.on_delete, Cause::ParentDeleted),
            Some(_) => (def.on_update, Cause::ParentUpdated),
        }
    }
}
