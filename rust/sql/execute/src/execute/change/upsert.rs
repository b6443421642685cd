//! ON CONFLICT. Each row depends on the writes before it, so conflicts are looked up in the newest state.

use aurora_datum::{Error, Field, Result, SqlState};
use aurora_page::{KeyBuf, Value};
use aurora_sql_catalog::error::OrSql;
use aurora_sql_plan::{CheckedRow, ConflictAction, OnConflict, Slot, UniqueKey};

use super::Changer;
use super::hooks::RowEvent;
use super::write::{Write, check_row, with_failing_row};
use crate::execute::env::Env;

impl<'p> Changer<'p> {
    /// Inserts the row in the slots, whose stored form is `row`, or acts on the row that is in its way.
    pub(super) fn upsert(
        &mut self,
        env: &mut Env<'_, 'p>,
        on_conflict: &'p OnConflict,
        row: Vec<Value>,
    ) -> Result<()> {
        let (keys, insert) = (self.conflict_keys(on_conflict), Write::Insert(row));
        let Write::Insert(row) = &insert else {
            unreachable!("it was just made");
        };
        // A failed attempt keeps no lock. Otherwise an upsert of one row could hold one row while it waits for another.
        let mark = env.step(|_, txn| Ok(txn.mark_locks()))?;
        let unlock = |env: &Env<'_, 'p>| {
            env.step(|_, txn| {
                txn.unlock_keys_since(mark);
                Ok(())
            })
        };
        loop {
            let Some(key) = self.insert_or_find(env, keys, &insert)? else {
                // This is how `xmax` tells that the row was inserted.
                if let ConflictAction::Update { excluded, .. } = &on_conflict.action {
                    env.set_null(excluded);
                }
                return self.report(env, RowEvent::Insert);
            };
            unlock(env)?;
            check_row(self.table, row).map_err(|error| {
                with_failing_row(error, env, self.table, Some(self.row_in_slots(env)))
            })?;
            let ConflictAction::Update {
                excluded,
                assignments,
                condition,
            } = &on_conflict.action
            else {
                // Whoever is changing the row may delete it, or take the conflicting values away.
                let table = self.table.table();
                if env.at_newest(|env| {
                    env.step(|engine, txn| engine.await_writer(txn, table, &key))
                })? && self.find_conflict(env, keys, row)?.as_ref() == Some(&key)
                {
                    return Ok(());
                }
                continue;
            };
            if self.has_touched(&key)? {
                let message = "ON CONFLICT DO UPDATE command cannot affect row a second time";
                let hint = "Ensure that no rows proposed for insertion within the same command have duplicate constrained values.";
                return Err(
                    Error::new(SqlState::CARDINALITY_VIOLATION, message).with(Field::Hint, hint)
                );
            }
            self.copy_row_to(env, excluded);
            // The row may have been deleted, or have lost the conflicting values, before its lock was free.
            if self.lock_and_read(env, &key, self.update_mode(assignments))?
                && self.find_conflict(env, keys, row)?.as_ref() == Some(&key)
            {
                if let Err(refusal) = self.check_policies(env, CheckedRow::ToUpdate) {
                    // WHERE may skip a forbidden row, unless testing it could reveal that row.
                    let hidden = self.target.slots.iter().copied().collect();
                    let may_test = refusal.state() == SqlState::INSUFFICIENT_PRIVILEGE
                        && condition.iter().all(|of| of.is_leakproof(&hidden));
                    return if may_test && !env.passes(condition)? {
                        Ok(())
                    } else {
                        Err(refusal)
                    };
                }
                return match env.passes(condition)? {
                    true => self.update(env, key, assignments),
                    false => Ok(()),
                };
            }
            unlock(env)?;
            for (own, other) in self.target.slots.iter().zip(excluded) {
                env.slots.swap(*own, *other);
            }
        }
    }

    /// Copies the row in the target's slots to those of `excluded`.
    pub(super) fn copy_row_to(&self, env: &mut Env<'_, 'p>, excluded: &[Slot]) {
        for (own, other) in self.target.slots.iter().zip(excluded) {
            env.slots[*other] = env.slots[*own].clone();
        }
    }

    /// Inserts a row, or else returns the primary key of a row that conflicts with it in one of the unique keys.
    pub(super) fn insert_or_find(
        &mut self,
        env: &mut Env<'_, 'p>,
        keys: &[UniqueKey],
        insert: &Write,
    ) -> Result<Option<KeyBuf>> {
        let Write::Insert(row) = insert else {
            unreachable!("the callers pass inserts");
        };
        env.tick()?;
        if let Some(key) = self.find_conflict(env, keys, row)? {
            return Ok(Some(key));
        }
        match self.insert_row(env, insert) {
            // The insert has waited for the other row's transaction, so a second lookup finds that row.
            Err(error)
                if [SqlState::UNIQUE_VIOLATION, SqlState::EXCLUSION_VIOLATION]
                    .contains(&error.state()) =>
            {
                self.find_conflict(env, keys, row)?.ok_or(error).map(Some)
            }
            inserted => inserted.map(|()| None),
        }
    }

    /// The primary key of a row that has the same values as `row` in one of the unique keys. The row may be newer than
    /// the snapshot of REPEATABLE READ, and locking it then fails.
    pub(super) fn find_conflict(
        &self,
        env: &mut Env<'_, 'p>,
        keys: &[UniqueKey],
        row: &[Value],
    ) -> Result<Option<KeyBuf>> {
        let table = self.table.table();
        for unique in keys {
            let found = env.at_newest(|env| match unique {
                UniqueKey::Primary => {
                    let key = table.key_of(row).or_sql()?;
                    Ok(env
                        .step(|engine, txn| {
                            engine.check_at_newest(txn, |txn| engine.get(txn, table, &key))
                        })?
                        .map(|_| key))
                }
                UniqueKey::Index(index) => env.step(|engine, txn| {
                    engine
                        .check_at_newest(txn, |txn| engine.conflicting_row(txn, table, index, row))
                }),
            })?;
            if found.is_some() {
                return Ok(found);
            }
        }
        Ok(None)
    }
}
