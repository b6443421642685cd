//! Enforces exclusion constraints, which `schema::exclusion` describes.
//!
//! A write takes three steps, so that it waits and fails where PostgreSQL's does:
//!
//! 1. It locks the span of its claim, and so waits for the uncommitted rows that overlap it.
//! 2. It searches the latest commits and its own transaction's rows for a conflict.
//! 3. If it finds one, it waits for any writer of that row, and searches again.
//!
//! The commit repeats the search under the commit lock. That alone guarantees the constraint, also for transactions
//! that take no span locks.

use std::sync::Arc;

use aurora_page::{KeyBuf, LeafRef, Lsn, Value};
use aurora_proto::Volume;

use crate::engine::Engine;
use crate::error::{Attempt, DisplayCell, EngineError, Stop};
use crate::index::maintain::indexed_value;
use crate::lock_wait::LockName;
use crate::locks::{Acquisition, LockMode, LockWaitPolicy, span_lock};
use crate::schema::exclusion::{CLAIM_PART, Claim};
use crate::schema::index::{Entry, Index};
use crate::schema::table::Table;
use crate::storage::btree::{Pages, descend_at_or_above};
use crate::storage::calls::Misses;
use crate::storage::edit::Edit;
use crate::storage::row::RowView;
use crate::txn::deferred::Violation;
use crate::txn::{Txn, Write};

/// A transaction with this many locks takes no more span locks, because those cannot be packed.
const LOCKS_MAX: usize = 4096;

type Constraint<'t> = (&'t Table, &'t Index);

fn first_key_from(pages: &impl Pages, tree: &Table, from: &[u8]) -> Attempt<Option<KeyBuf>> {
    let Some((page, rank)) = descend_at_or_above(pages, tree, from)? else {
        return Ok(None);
    };
    let key = LeafRef::new(&page)?.key_at(rank);
    Ok(Some(key))
}

fn violation((table, index): Constraint<'_>, rows: [Vec<DisplayCell>; 2], seen: Lsn) -> Stop {
    let (table, constraint) = (table.name.clone(), index.name().to_owned());
    EngineError::ExclusionViolation {
        table,
        constraint,
        rows: Box::new(rows),
        seen,
    }
    .into()
}

impl Entry {
    /// The primary key's values, if this is the entry of a claim.
    #[inline]
    pub fn claimant(&self, index: &Index) -> Option<&[Value]> {
        match &self.values[..] {
            [Value::Bytes(stored), key @ ..]
                if index.is_exclusion() && stored.first() == Some(&CLAIM_PART) =>
            {
                Some(key)
            }
            _ => None,
        }
    }
}

impl Edit<'_> {
    /// Checks the row with this primary key against the MTR's state. A transaction with an older snapshot may have
    /// missed the other row, so it gets a write conflict.
    pub fn check_exclusion(
        &mut self,
        of: Constraint<'_>,
        key: &[Value],
        snapshot: Lsn,
    ) -> Attempt<()> {
        let (table, index) = of;
        if index.is_outdated() {
            return self.check_outdated(table, index);
        }
        self.effects.footprint.note_check(index.tree.id);
        let (edit, key) = (&*self, table.key(key)?);
        let claim_of = |key: &[u8]| {
            edit.derive_at(of, &edit.find(table, key)?, true, |value| {
                index.claim(table, value)
            })
        };
        let seek = |from: &KeyBuf| first_key_from(edit, &index.tree, from);
        let Some(claim) = claim_of(&key[..])? else {
            return Ok(());
        };
        let misses = Misses::default();
        let known_claim = |key: &[u8]| misses.pass(claim_of(key)).map(Option::flatten);
        let Some(other) =
            claim.find_conflict((&index.tree, &seek), Some(&key[..]), &known_claim)?
        else {
            return misses.check();
        };
        if snapshot < edit.at {
            return Err(table.write_conflict(&other, snapshot, edit.at).into());
        }
        let cells = |key: &[u8]| {
            edit.derive_at(of, &edit.find(table, key)?, true, |value| {
                index.part_cells(table, value)
            })
        };
        Err(violation(
            of,
            [cells(&key[..])?, cells(&other[..])?],
            edit.at,
        ))
    }
}

impl<V: Volume> Engine<V> {
    /// Checks a write that is about to be buffered against the table's exclusion constraints.
    #[inline(never)]
    pub(crate) fn check_exclusions(
        &self,
        txn: &mut Txn,
        table: &Arc<Table>,
        key: &[u8],
        write: &Write,
    ) -> Attempt<()> {
        let Some(row) = self.written(txn, table, key, write)? else {
            return Ok(());
        };
        for index in table.exclusions().filter(|index| write.may_change(index)) {
            let (of, rule) = ((&**table, index), (index.name(), index.def.timing));
            let Some(claim) = self.claim_of(txn, of, &row)? else {
                continue;
            };
            if self.claim_at(txn, of, key)?.as_ref() == Some(&claim) {
                continue;
            }
            if !txn.postpones(table, rule, false) {
                self.enforce_claim(txn, of, (key, &row), &claim)?;
            } else if !self.lock_claim(txn, of, &claim, false)?
                || self
                    .check_at_newest(txn, |txn| self.find_conflict(txn, of, Some(key), &claim))?
                    .is_some()
            {
                txn.postpone(table, rule, Violation::Exclusion(key.to_vec()));
            }
        }
        Ok(())
    }

    /// Locks the claims of a batch's row in advance, because a later wait would undo the batch.
    pub(crate) fn lock_claims(&self, txn: &mut Txn, table: &Table, row: &RowView) -> Attempt<()> {
        for index in table.exclusions() {
            // An error recurs when the row is buffered.
            if let Ok(Some(claim)) = self.claim_of(txn, (table, index), row) {
                let waits = !txn.postpones(table, (index.name(), index.def.timing), false);
                self.lock_claim(txn, (table, index), &claim, waits)?;
            }
        }
        Ok(())
    }

    /// Checks a row whose conflict was postponed.
    pub(crate) fn recheck_exclusion(
        &self,
        txn: &mut Txn,
        table: &Table,
        name: &str,
        key: &[u8],
    ) -> Attempt<()> {
        if let Some(index) = table.exclusions().find(|index| index.name() == name)
            && let Some(row) = self.own_or_stored(txn, table, key)?
            && let Some(claim) = self.claim_of(txn, (table, index), &row)?
        {
            self.enforce_claim(txn, (table, index), (key, &row), &claim)?;
        }
        Ok(())
    }

    /// Checks an existing row of a table that the transaction has locked.
    pub(crate) fn validate_exclusion(
        &self,
        txn: &Txn,
        of: Constraint<'_>,
        row: &RowView,
    ) -> Attempt<()> {
        let key = of.0.key_of(&row.values()?)?;
        match self.excluded_by(txn, of, Some(&key[..]), row)? {
            Some(other) => Err(self.violation_by(txn, of, row, &other)?),
            None => Ok(()),
        }
    }

    /// Returns the primary key of a row other than `own` that conflicts with `row`.
    pub(crate) fn excluded_by(
        &self,
        txn: &Txn,
        of: Constraint<'_>,
        own: Option<&[u8]>,
        row: &RowView,
    ) -> Attempt<Option<KeyBuf>> {
        let claim = self.claim_of(txn, of, row)?;
        claim.map_or(Ok(None), |claim| self.find_conflict(txn, of, own, &claim))
    }

    fn enforce_claim(
        &self,
        txn: &mut Txn,
        of: Constraint<'_>,
        (key, row): (&[u8], &RowView),
        claim: &Claim,
    ) -> Attempt<()> {
        self.lock_claim(txn, of, claim, true)?;
        let mut awaited: Option<KeyBuf> = None;
        loop {
            let found = self.check_at_newest(txn, |txn| {
                match self.find_conflict(txn, of, Some(key), claim)? {
                    Some(other)
                        if awaited.as_ref() == Some(&other) || !txn.waits_for_constraints() =>
                    {
                        Err(self.violation_by(txn, of, row, &other)?)
                    }
                    found => Ok(found),
                }
            })?;
            let Some(other) = found else { return Ok(()) };
            self.lock_as(
                txn,
                of.0,
                &other,
                (LockMode::AwaitWriter, LockWaitPolicy::Wait),
            )?;
            awaited = Some(other);
        }
    }

    /// Returns false if another transaction holds an overlapping span, and this one does not wait.
    fn lock_claim(
        &self,
        txn: &mut Txn,
        (table, index): Constraint<'_>,
        claim: &Claim,
        waits: bool,
    ) -> Attempt<bool> {
        let count = txn.locks.grant_count() + txn.deferred.busy_spans.len();
        if !txn.waits_for_constraints() || txn.has_drafted_exclusively(table) || count >= LOCKS_MAX
        {
            return Ok(true);
        }
        let spec = span_lock(txn.locks.txn(), claim.span(&index.tree));
        if !waits && txn.deferred.busy_spans.contains(&spec.lock_id) {
            return Ok(false);
        }
        let policy = if waits {
            LockWaitPolicy::Wait
        } else {
            LockWaitPolicy::Skip
        };
        let name = || LockName {
            table: index.tree.name.clone(),
            key: "(overlapping values)".to_owned(),
        };
        let taken = txn.locks.take(spec, policy, name)?;
        self.refresh_after_lock(txn, taken);
        if taken == Acquisition::Skipped {
            txn.deferred.busy_spans.push(spec.lock_id);
        }
        Ok(taken != Acquisition::Skipped)
    }

    /// Searches the stored entries and then the buffered ones. It adds nothing to a serializable transaction's read
    /// set, which would make the writers of neighbouring ranges fail.
    fn find_conflict(
        &self,
        txn: &Txn,
        of: Constraint<'_>,
        own: Option<&[u8]>,
        claim: &Claim,
    ) -> Attempt<Option<KeyBuf>> {
        // The commit checks a constraint that is newer than the snapshot.
        if !of.1.is_readable(txn.snapshot()) {
            return Ok(None);
        }
        let (tree, view) = (&*of.1.tree, self.view_of(&txn.point));
        let claim_of = |key: &[u8]| self.claim_at(txn, of, key);
        let stored = |from: &KeyBuf| first_key_from(&view, tree, from);
        let buffered = |from: &KeyBuf| txn.writes.first_key_from(tree.id, from).map_err(Stop::from);
        match claim.find_conflict((tree, &stored), own, &claim_of)? {
            None => claim.find_conflict((tree, &buffered), own, &claim_of),
            found => Ok(found),
        }
    }

    fn own_or_stored(&self, txn: &Txn, table: &Table, key: &[u8]) -> Attempt<Option<RowView>> {
        match txn.writes.get(table, key)?.as_deref() {
            Some(write) => self.written(txn, table, key, write),
            None => self.look_up(txn, table, key),
        }
    }

    fn claim_at(&self, txn: &Txn, of: Constraint<'_>, key: &[u8]) -> Attempt<Option<Claim>> {
        let row = self.own_or_stored(txn, of.0, key)?;
        row.map_or(Ok(None), |row| self.claim_of(txn, of, &row))
    }

    fn claim_of(
        &self,
        txn: &Txn,
        (table, index): Constraint<'_>,
        row: &RowView,
    ) -> Attempt<Option<Claim>> {
        let view = self.view_of(&txn.point);
        index.claim(table, &mut |column: u16| {
            indexed_value(&view, table, index, column, row.value(column.into())?)
        })
    }

    fn violation_by(
        &self,
        txn: &Txn,
        of: Constraint<'_>,
        row: &RowView,
        other: &[u8],
    ) -> Attempt<Stop> {
        let ((table, index), view) = (of, self.view_of(&txn.point));
        let cells = |row: &RowView| {
            index.part_cells(table, &mut |column: u16| {
                indexed_value(&view, table, index, column, row.value(column.into())?)
            })
        };
        let other = self
            .own_or_stored(txn, table, other)?
            .map(|row| cells(&row))
            .transpose()?;
        Ok(violation(
            of,
            [cells(row)?, other.unwrap_or_default()],
            txn.newest_read(),
        ))
    }
}
