//! Locks the target row of a source row. If another transaction has changed it since the source was read, the conditions
//! are tested again on its new version, as in PostgreSQL.

use aurora_datum::{Datum, Result};
use aurora_engine::{LockMode, LockWaitPolicy};
use aurora_page::{KeyBuf, Lsn};
use aurora_sql_plan::{ChangeKind, Expr, Plan};

use super::{Changer, has_row};
use crate::execute::env::Env;
use crate::execute::lock::{lock_row, still_passes};
use crate::execute::rows::restore;
use crate::execute::spill::RowQueue;

/// So many rows are locked with one request.
const GROUP_ROWS: usize = 1024;

impl<'p> Changer<'p> {
    /// The lock that an update with these assignments takes.
    pub(super) fn update_mode(&self, assignments: &[(usize, Expr)]) -> LockMode {
        let columns = assignments
            .iter()
            .map(|(position, _)| self.own_position(*position) as u16);
        self.table.table().update_lock_mode(columns)
    }

    pub(super) fn lock_mode(&self, kind: &ChangeKind) -> LockMode {
        match kind {
            ChangeKind::Update { assignments, .. } => self.update_mode(assignments),
            _ => LockMode::Exclusive,
        }
    }

    /// Locks a row and reads all its columns. Returns whether it exists.
    pub(super) fn lock_and_read(
        &self,
        env: &mut Env<'_, 'p>,
        key: &[u8],
        mode: LockMode,
    ) -> Result<bool> {
        let how = (mode, LockWaitPolicy::Wait);
        Ok(lock_row(env, (self.table, self.slots), key, how, &|_| true)?.is_some())
    }

    /// The same, but reads only the source's columns if those are enough.
    fn lock_and_reread(
        &self,
        env: &mut Env<'_, 'p>,
        key: &[u8],
        kind: &ChangeKind,
    ) -> Result<bool> {
        let (how, is_whole) = (
            (self.lock_mode(kind), LockWaitPolicy::Wait),
            self.needs_whole_row(env, kind),
        );
        let is_wanted = |slot| is_whole || self.change.source.slots.contains(&slot);
        Ok(lock_row(env, (self.table, self.slots), key, how, &is_wanted)?.is_some())
    }

    /// If the source row with this number begins a group, locks the group's target rows. It overwrites the source's
    /// slots.
    #[inline]
    pub(super) fn lock_group(
        &mut self,
        env: &mut Env<'_, 'p>,
        kind: &ChangeKind,
        (rows, number): (&mut RowQueue<'p>, usize),
        read_at: Lsn,
    ) -> Result<()> {
        if !number.is_multiple_of(GROUP_ROWS) {
            return Ok(());
        }
        self.is_group_unchanged = false;
        if rows.len() == 1 || matches!(kind, ChangeKind::Insert { .. } | ChangeKind::Merge(_)) {
            return Ok(());
        }
        let (mut keys, mut last_leaf) = (Vec::new(), None);
        for next in number..rows.len().min(number + GROUP_ROWS) {
            restore(env.slots, &self.change.source.slots, rows.row(next)?);
            let key = self.locate(env)?;
            // The rows of several partitions are locked singly.
            if next > number && self.leaf != last_leaf {
                return Ok(());
            }
            last_leaf = self.leaf;
            keys.extend(key);
        }
        let (table, mode, mut unlocked) = (self.table.table(), self.lock_mode(kind), &keys[..]);
        let is_unchanged = env.at_newest(|env| {
            env.step(|engine, txn| {
                engine.lock_rows(txn, table, &mut unlocked, mode)?;
                Ok(engine.is_table_unchanged(txn, table, read_at))
            })
        })?;
        self.is_group_unchanged = is_unchanged && !self.needs_whole_row(env, kind);
        Ok(())
    }

    /// Whether a row must be read again in any case, because the source has only the columns that expressions name.
    fn needs_whole_row(&self, env: &Env<'_, 'p>, kind: &ChangeKind) -> bool {
        let reads_others =
            self.change.in_turn.is_some() || !self.table.table().generated.is_empty();
        self.has_hooks(env.run)
            || env.reads_xmin(self.table)
            || self.table.sets_on_update && self.change.in_turn.is_none()
            || reads_others && matches!(kind, ChangeKind::Update { .. })
    }

    /// Locks the target row of the source row in the slots. Returns its key if it is to be updated or deleted.
    pub(super) fn lock(
        &mut self,
        env: &mut Env<'_, 'p>,
        kind: &'p ChangeKind,
        (row, read_at): (&[Datum], Lsn),
    ) -> Result<Option<KeyBuf>> {
        let (ChangeKind::Update { recheck, .. } | ChangeKind::Delete { recheck }) = kind else {
            return Ok(None);
        };
        let Some(key) = self.locate(env)? else {
            return Ok(None);
        };
        if self.has_touched(&key)? {
            return Ok(None);
        }
        self.check_not_changed_by_routine(env, kind, &key)?;
        if !self.is_group_unchanged {
            if !self.lock_and_reread(env, &key, kind)? || self.has_moved(env, &key, read_at)? {
                return self.note_missing(env, (row, read_at)).map(|()| None);
            }
            if self.has_changed(env, row)
                && !still_passes(env, recheck, (&self.change.source.slots, row))?
            {
                // Under MySQL's limit, another row must take its place.
                if self.change.in_turn.is_some()
                    && matches!(self.change.source.plan, Plan::Limit { .. })
                {
                    self.note_missing(env, (row, read_at))?;
                }
                return Ok(None);
            }
        }
        self.touch(env, &key)?;
        Ok(Some(key))
    }

    /// Whether the locked row in the slots may differ from what the source has read.
    pub(super) fn has_changed(&self, env: &Env<'_, 'p>, row: &[Datum]) -> bool {
        env.reads_xmin(self.table) || !has_row(env, &self.change.source.slots, row)
    }

    /// Notes that the target row of a source row is gone, if another transaction can have done that.
    pub(super) fn note_missing(
        &mut self,
        env: &mut Env<'_, 'p>,
        (row, read_at): (&[Datum], Lsn),
    ) -> Result<()> {
        match env.at_newest(|env| env.snapshot())? == read_at {
            true => Ok(()),
            false => self.missed.push(row.iter().cloned()),
        }
    }
}
