//! Checks foreign keys against what a transaction sees, at once or when deferred constraints are due.

use std::sync::Arc;

use aurora_page::{KeyBuf, Value};
use aurora_proto::Volume;

use crate::engine::Engine;
use crate::error::{Attempt, EngineError};
use crate::index::buffered::ENTRIES_AT_ONCE;
use crate::read::cursor::RangeSpec;
use crate::schema::constraints::Reference;
use crate::schema::index::{Entry, Index};
use crate::schema::spelling::Spellings;
use crate::schema::table::Table;
use crate::storage::row::RowView;
use crate::txn::deferred::{Cause, Link, Pending, Violation};
use crate::txn::{Isolation, Txn};

impl Link {
    pub fn reference(&self) -> &Reference {
        &self.child.references[self.position]
    }

    /// Builds the error for child rows whose foreign key `values` match no parent row.
    pub fn violation(&self, parent: &Arc<Table>, values: &[Value], cause: Cause) -> EngineError {
        let reference = self.reference();
        match cause {
            Cause::Child => reference.parent_missing(&self.child, parent, values),
            _ => EngineError::ParentReferenced {
                table: self.child.name.clone(),
                constraint: reference.def.name.clone(),
                parent: parent.name.clone(),
                key: reference.show(parent, values),
                parts: self
                    .child
                    .display_cells(reference.columns.iter().copied(), values),
                is_update: cause == Cause::ParentUpdated,
            },
        }
    }

    /// Records the violation for a later recheck, if the foreign key is deferred. Returns whether it was recorded.
    pub fn postpone(&self, txn: &Txn, values: &[Value], cause: Cause) -> bool {
        let (def, orphans) = (
            &self.reference().def,
            Violation::Orphans(values.to_vec(), cause),
        );
        txn.postpone(&self.child, (&def.name, def.timing), orphans)
    }
}

impl<V: Volume> Engine<V> {
    /// Checks that the parents of a new or changed row exist, or postpones the violation.
    #[inline(never)]
    pub(crate) fn check_parents(
        &self,
        txn: &Txn,
        table: &Arc<Table>,
        key: &[u8],
        before: Option<&RowView>,
        after: &RowView,
    ) -> Attempt<()> {
        if !txn.checks_foreign_keys() || !table.enforces_foreign_keys {
            return Ok(());
        }
        for (position, reference) in table.references.iter().enumerate() {
            let Some(values) =
                self.changed_foreign_key_values(txn, table, reference, before, after)?
            else {
                continue;
            };
            let parent = self.latest_linked_table(txn, table, &reference.def.parent)?;
            let is_itself = parent.id == table.id
                && match &reference.def.parent_index {
                    None => parent.key(&values).is_ok_and(|own| *own == *key),
                    Some(_) => {
                        self.referenced_values(txn, table, reference, after)?
                            .as_ref()
                            == Some(&values)
                    }
                };
            if !is_itself && !self.has_parent(txn, reference, &parent, &values)? {
                let child = table.clone();
                let link = Link { child, position };
                if !link.postpone(txn, &values, Cause::Child) {
                    let shown = reference.readable(&values, |column| after.shown(column));
                    return Err(link.violation(&parent, &shown, Cause::Child).into());
                }
            }
        }
        Ok(())
    }

    /// Returns the primary key of the parent row for these foreign key values. Through a unique index, that takes a
    /// lookup. Otherwise the values are only encoded, and the row may not exist.
    #[inline(never)]
    pub(super) fn parent_key(
        &self,
        txn: &Txn,
        reference: &Reference,
        parent: &Arc<Table>,
        values: &[Value],
    ) -> Attempt<Option<KeyBuf>> {
        if values.contains(&Value::Null) {
            return Ok(None);
        }
        // A value that the parent's column cannot hold has no key.
        let key = reference.target(parent)?.key(values).ok();
        let index = reference.def.parent_index.as_ref();
        match (key, index.and_then(|name| parent.index(name))) {
            (Some(prefix), Some(index)) => {
                self.check_readable(txn, parent, index)?;
                Ok(self.first_rows(txn, (parent, index), &prefix, 1)?.pop())
            }
            (key, _) => Ok(key),
        }
    }

    /// Returns the foreign key values of `after`, or `None` if it needs no parent or they are the same as in `before`.
    #[inline(never)]
    pub(crate) fn changed_foreign_key_values(
        &self,
        txn: &Txn,
        table: &Table,
        reference: &Reference,
        before: Option<&RowView>,
        after: &RowView,
    ) -> Attempt<Option<Vec<Value>>> {
        let values = self.foreign_key_values(txn, table, reference, after)?;
        Ok(match before.filter(|_| values.is_some()) {
            Some(row) if self.foreign_key_values(txn, table, reference, row)? == values => None,
            _ => values,
        })
    }

    /// Returns a child row's foreign key values, or `None` if nulls exempt it from having a parent.
    pub(crate) fn foreign_key_values(
        &self,
        txn: &Txn,
        table: &Table,
        reference: &Reference,
        row: &RowView,
    ) -> Attempt<Option<Vec<Value>>> {
        let entry = self.entry_of(txn, table, &table.indexes[reference.index], row)?;
        Ok(entry.and_then(|entry| reference.parent_values(&entry)))
    }

    /// Returns a parent row's values in the referenced columns, or `None` if one is null.
    pub(crate) fn referenced_values(
        &self,
        txn: &Txn,
        parent: &Table,
        reference: &Reference,
        row: &RowView,
    ) -> Attempt<Option<Vec<Value>>> {
        match reference
            .def
            .parent_index
            .as_ref()
            .and_then(|name| parent.index(name))
        {
            Some(index) => Ok(self
                .entry_of(txn, parent, index, row)?
                .and_then(|entry| reference.parent_values(&entry))
                .filter(|values| !values.contains(&Value::Null))),
            None => {
                let value = |column: u16| Ok(row.value(usize::from(column))?.to_owned());
                parent
                    .key_columns()
                    .map(value)
                    .collect::<Attempt<_>>()
                    .map(Some)
            }
        }
    }

    pub(crate) fn has_parent(
        &self,
        txn: &Txn,
        reference: &Reference,
        parent: &Arc<Table>,
        values: &[Value],
    ) -> Attempt<bool> {
        Ok(self
            .stored_parent_key(txn, reference, parent, values)?
            .is_some())
    }

    /// Returns the primary key of the parent row for these foreign key values, if that row exists.
    pub(super) fn stored_parent_key(
        &self,
        txn: &Txn,
        reference: &Reference,
        parent: &Arc<Table>,
        values: &[Value],
    ) -> Attempt<Option<KeyBuf>> {
        match self.parent_key(txn, reference, parent, values)? {
            Some(key) if reference.def.parent_index.is_none() => {
                Ok(self.get(txn, parent, &key)?.map(|_| key))
            }
            found => Ok(found),
        }
    }

    /// Returns all foreign keys that reference `parent`.
    pub(crate) fn links_to(&self, txn: &Txn, parent: &Table) -> Attempt<Vec<Link>> {
        let mut links = Vec::new();
        for name in &parent.definition.referenced {
            let child = self.latest_linked_table(txn, parent, name)?;
            let positions = (0..child.references.len())
                .filter(|at| child.references[*at].def.parent == parent.name);
            links.extend(positions.map(|position| Link {
                child: child.clone(),
                position,
            }));
        }
        Ok(links)
    }

    /// Whether a foreign key refers to one of the table's unique indexes.
    pub(crate) fn is_referred_by_index(&self, txn: &Txn, table: &Table) -> Attempt<bool> {
        if table.definition.referenced.is_empty()
            || table.indexes.iter().all(|index| !index.def.unique)
        {
            return Ok(false);
        }
        let links = self.links_to(txn, table)?;
        Ok(links
            .iter()
            .any(|link| link.reference().def.parent_index.is_some()))
    }

    /// Returns the primary keys of up to `most` child rows that reference exactly `values`.
    pub(super) fn exact_child_keys(
        &self,
        txn: &Txn,
        link: &Link,
        values: &[Value],
        most: usize,
    ) -> Attempt<Vec<KeyBuf>> {
        let index = &link.child.indexes[link.reference().index];
        self.check_readable(txn, &link.child, index)?;
        let Ok(prefix) = index.tree.key(values) else {
            return Ok(Vec::new());
        };
        self.first_rows(txn, (&link.child, index), &prefix, most)
    }

    /// Returns the primary keys of up to `most` child rows that reference `values` in any spelling.
    pub(crate) fn child_keys(
        &self,
        txn: &Txn,
        (link, spellings): (&Link, Option<&Spellings>),
        values: &[Value],
        most: usize,
    ) -> Attempt<Vec<KeyBuf>> {
        let mut keys = self.exact_child_keys(txn, link, values, most)?;
        if let Some(spellings) = spellings.filter(|_| keys.len() < most) {
            keys.extend(self.respelled_children(txn, (link, spellings), values, &keys, most)?);
            keys.truncate(most);
        }
        Ok(keys)
    }

    /// As [`Engine::child_keys`], for the next batch of index entries after `after`. Also returns the entry after which
    /// to continue, unless this batch is the last.
    pub(super) fn child_key_batch(
        &self,
        txn: &Txn,
        (link, spellings): (&Link, Option<&Spellings>),
        values: &[Value],
        after: Option<&KeyBuf>,
    ) -> Attempt<(Vec<KeyBuf>, Option<KeyBuf>)> {
        let index = &link.child.indexes[link.reference().index];
        self.check_readable(txn, &link.child, index)?;
        let (mut keys, mut last) = (Vec::new(), None);
        if let Ok(prefix) = index.tree.key(values) {
            let range = (&RangeSpec::prefix(prefix), after);
            last =
                self.append_rows_in(txn, (&link.child, index), range, ENTRIES_AT_ONCE, &mut keys)?;
        }
        if let Some(spellings) = spellings.filter(|_| last.is_none()) {
            keys.extend(self.respelled_children(
                txn,
                (link, spellings),
                values,
                &keys,
                usize::MAX,
            )?);
        }
        Ok((keys, last))
    }

    /// Returns the primary key of a child row that references `values` in any spelling.
    pub(super) fn first_child(
        &self,
        txn: &Txn,
        link: &Link,
        values: &[Value],
    ) -> Attempt<Option<KeyBuf>> {
        let spellings = self.spellings(txn, link, values)?;
        Ok(self
            .child_keys(txn, (link, spellings.as_ref()), values, 1)?
            .pop())
    }

    /// Prepares foreign key values for an error message, replacing sort keys and converted values with those of a child
    /// row.
    #[inline(never)]
    pub(crate) fn readable_orphans(
        &self,
        txn: &Txn,
        link: &Link,
        values: &[Value],
    ) -> Attempt<Vec<Value>> {
        let (reference, mut row) = (link.reference(), None);
        if !reference.keys.is_empty()
            && let Some(key) = self.first_child(txn, link, values)?
        {
            row = self.get(txn, &link.child, &key)?;
        }
        Ok(reference.readable(values, |column| row.as_ref()?.shown(column)))
    }

    /// Builds the duplicate key error for an entry of a unique index.
    #[inline(never)]
    pub(crate) fn duplicate_of(
        &self,
        txn: &Txn,
        table: &Arc<Table>,
        index: &Index,
        entry: &Entry,
    ) -> Attempt<EngineError> {
        let mut row = None;
        if index.spec().needs_level_10() {
            let key = index.row_key(table, |column| Ok(entry.values[column].as_ref()))?;
            row = self.get(txn, table, &key)?;
        }
        let shown = index.entry_for_display(entry, |column| row.as_ref()?.shown(column));
        Ok(index.duplicate_key_error(table, &shown, txn.newest_read()))
    }

    /// Ends a statement: runs the actions of foreign keys, and checks the postponed violations of all constraints that
    /// do not wait for the commit.
    pub fn check_constraints(&self, txn: &mut Txn) -> Attempt<()> {
        while !self.advance_constraints(txn)? {}
        Ok(())
    }

    /// Runs one batch of the work of [`Engine::check_constraints`], so that the caller can check for interrupts. Call
    /// it until it returns true.
    pub fn advance_constraints(&self, txn: &mut Txn) -> Attempt<bool> {
        if !self.advance_actions(txn)? {
            return Ok(false);
        }
        txn.deferred.until_statement_ends = false;
        self.check_pending(txn, txn.deferred.seen, |txn, pending| {
            let table = pending.table.stable_id();
            !txn.deferred
                .defers(table, &pending.constraint, pending.timing)
                && !txn.deferred.statements.is_suspended(pending.statement)
        })?;
        txn.deferred.statements.advance();
        txn.deferred.seen = txn.deferred.pending.lock().len();
        Ok(true)
    }

    /// Checks all postponed violations. [`Engine::commit`] calls this, but in a follower the driver must call it before
    /// forwarding the commit.
    pub fn check_deferred(&self, txn: &mut Txn) -> Attempt<()> {
        self.spill_if_over_limits(txn)?;
        if txn.has_pending_checks() && txn.isolation == Isolation::ReadCommitted {
            self.refresh_snapshot(txn);
        }
        self.check_pending(txn, 0, |_, _| true)
    }

    /// Rechecks the postponed violations from index `from` on that are due. Forgets those that are resolved, unless a
    /// rollback to a savepoint could revive them.
    pub(crate) fn check_pending(
        &self,
        txn: &mut Txn,
        from: usize,
        is_due: impl Fn(&Txn, &Pending) -> bool,
    ) -> Attempt<()> {
        let mut all = std::mem::take(&mut *txn.deferred.pending.lock());
        let from = from.min(all.len());
        let checked = all.retain_from(from, &mut |pending| {
            let is_dropped = (txn.deferred.dropping.as_ref()).is_some_and(|(table, name)| {
                pending.table.name == *table && pending.constraint == *name
            });
            if is_dropped || !is_due(txn, pending) {
                return Ok(true);
            }
            self.check_again(txn, pending)?;
            let newest = txn.writes.savepoint_stack.last();
            Ok(newest.is_some_and(|mark| mark.is_after(pending.savepoints)))
        });
        txn.deferred.seen = txn.deferred.seen.min(from);
        txn.deferred.statements.recheck_from(from);
        *txn.deferred.pending.lock() = all;
        checked
    }

    /// Fails if a postponed violation still exists. A dropped constraint counts as satisfied.
    #[inline(never)]
    fn check_again(&self, txn: &mut Txn, pending: &Pending) -> Attempt<()> {
        let Some(table) = txn.draft_of(&pending.table).unwrap_or(Some(&pending.table)) else {
            return Ok(());
        };
        // Ignore the violation if its write was rolled back, together with the uncommitted table definition that it
        // used.
        if table.is_draft() && txn.draft_of(table).is_none() {
            return Ok(());
        }
        let table = table.clone();
        self.lock_for_recheck(txn, &table, pending)?;
        let check = |txn: &Txn| self.check_resolved(txn, &table, pending);
        match pending.violation {
            Violation::Exclusion(ref key) => {
                self.recheck_exclusion(txn, &table, &pending.constraint, key)
            }
            // As in PostgreSQL, a parent that is newer than the snapshot does not count.
            Violation::Orphans(_, Cause::Child) => check(txn),
            _ => self.check_at_newest(txn, check),
        }
    }

    fn check_resolved(&self, txn: &Txn, table: &Arc<Table>, pending: &Pending) -> Attempt<()> {
        match &pending.violation {
            Violation::Exclusion(_) => unreachable!("`check_again` handles it"),
            Violation::Duplicate(entry) => {
                let (Some(index), Some(prefix)) =
                    (table.index(&pending.constraint), entry.unique_prefix())
                else {
                    return Ok(());
                };
                match self.first_rows(txn, (table, index), prefix, 2)?.len() {
                    0 | 1 => Ok(()),
                    _ => Err(self.duplicate_of(txn, table, index, entry)?.into()),
                }
            }
            Violation::Orphans(values, cause) => {
                let Some(position) = table
                    .references
                    .iter()
                    .position(|of| of.def.name == pending.constraint)
                else {
                    return Ok(());
                };
                let link = Link {
                    child: table.clone(),
                    position,
                };
                let violation = self.orphans_of(txn, &link, values, *cause)?;
                violation.map_or(Ok(()), |violation| Err(violation.into()))
            }
        }
    }

    /// Returns a violation if child rows reference `values` and no parent row has them.
    pub(crate) fn orphans_of(
        &self,
        txn: &Txn,
        link: &Link,
        values: &[Value],
        cause: Cause,
    ) -> Attempt<Option<EngineError>> {
        let parent = self.latest_linked_table(txn, &link.child, &link.reference().def.parent)?;
        // If a write to the child caused the violation, only rows with exactly the written values count. If a change to
        // the parent did, every spelling counts.
        let child = || match cause {
            Cause::Child => self
                .exact_child_keys(txn, link, values, 1)
                .map(|mut keys| keys.pop()),
            _ => self.first_child(txn, link, values),
        };
        if self.has_parent(txn, link.reference(), &parent, values)? || child()?.is_none() {
            return Ok(None);
        }
        let shown = self.readable_orphans(txn, link, values)?;
        Ok(Some(link.violation(&parent, &shown, cause)))
    }
}
