//! Checks the foreign keys of buffered writes ahead of the commit.
//!
//! Not every write locks the parent rows that it references, so the commit normally rechecks them. That recheck would
//! wrongly fail if the table is allowed to have orphans among its buffered rows, and is impossible once a table rewrite
//! has moved those rows out of the write buffer. In both cases the table is *settled* first: locks protect the rows
//! that foreign keys link to it, its writes so far are checked now, and the commit skips the recheck.

use std::sync::Arc;

use aurora_page::Value;
use aurora_proto::Volume;

use super::change::{children, parents};
use crate::engine::Engine;
use crate::error::Attempt;
use crate::schema::table::Table;
use crate::txn::deferred::{Cause, Link};
use crate::txn::{Isolation, Txn, WriteCursor};

/// One step checks this many rows.
const STEP_ROWS: usize = 1024;

/// The buffered writes that [`Engine::settle_foreign_keys`] has yet to check.
pub struct UncheckedWrites(WriteCursor);

impl Table {
    /// Returns the names of the tables that this table references, and of those that reference it.
    pub fn linked(&self) -> impl Iterator<Item = &String> {
        parents(self).chain(children(self))
    }
}

impl Txn {
    /// Whether the transaction has buffered writes to the table `name`.
    pub fn has_written(&self, name: &str) -> bool {
        self.writes.tables().any(|table| table.name == name)
    }

    /// Turns foreign key checks on or off for writes to a settled table, and returns the previous setting. Unlike with
    /// [`Txn::set_checks_foreign_keys`], the commit still checks all other tables.
    pub fn replace_checks_foreign_keys(&mut self, checks: bool) -> bool {
        !std::mem::replace(&mut self.deferred.ignores_foreign_keys, !checks)
    }
}

impl<V: Volume> Engine<V> {
    /// Settles a table, checking one batch of its buffered writes per call. Returns true when done. `unchecked` holds
    /// the remaining keys between calls, and starts as `None`.
    pub fn settle_foreign_keys(
        &self,
        txn: &mut Txn,
        name: &str,
        unchecked: &mut Option<UncheckedWrites>,
    ) -> Attempt<bool> {
        let Some(table) = self.draft(txn, name)? else {
            return Ok(true);
        };
        for child in children(&table) {
            self.draft(txn, child)?;
        }
        // At READ COMMITTED, each write locks the parent rows that it needs.
        if txn.isolation != Isolation::ReadCommitted {
            for parent in parents(&table) {
                self.draft_parent(txn, parent)?;
            }
        }
        let needs_check = table.enforces_foreign_keys
            && table.linked().next().is_some()
            && !txn.deferred.has_ignored_foreign_keys
            && !txn
                .writes
                .drafts
                .iter()
                .any(|draft| draft.is_of(table.id) && draft.is_settled);
        if needs_check {
            let UncheckedWrites(writes) = match unchecked {
                Some(unchecked) => unchecked,
                none => none.insert(UncheckedWrites(txn.writes.cursor(table.id, &[])?)),
            };
            for _ in 0..STEP_ROWS {
                let Some((key, _)) = writes.peek() else { break };
                self.confirm_write(txn, &table, key)?;
                writes.next()?;
            }
            if writes.peek().is_some() {
                return Ok(false);
            }
        }
        for draft in txn.writes.drafts_mut() {
            draft.is_settled |= draft.is_of(table.id);
        }
        Ok(true)
    }

    fn confirm_write(&self, txn: &Txn, table: &Arc<Table>, key: &[u8]) -> Attempt<()> {
        let (before, after) = (
            self.look_up(txn, table, key)?,
            self.current(txn, table, key)?,
        );
        for (position, reference) in table.references.iter().enumerate() {
            if let Some(after) = &after
                && let Some(values) =
                    self.changed_foreign_key_values(txn, table, reference, before.as_ref(), after)?
            {
                let child = table.clone();
                self.confirm_link(txn, &Link { child, position }, &values, Cause::Child)?;
            }
        }
        let Some(before) = before else {
            return Ok(());
        };
        let cause = after.map_or(Cause::ParentDeleted, |_| Cause::ParentUpdated);
        for link in self.links_to(txn, table)? {
            if let Some(values) = self.referenced_values(txn, table, link.reference(), &before)? {
                self.confirm_link(txn, &link, &values, cause)?;
            }
        }
        Ok(())
    }

    fn confirm_link(&self, txn: &Txn, link: &Link, values: &[Value], cause: Cause) -> Attempt<()> {
        let parent = self.latest_linked_table(txn, &link.child, &link.reference().def.parent)?;
        if !parent.enforces_foreign_keys || !link.child.enforces_foreign_keys {
            return Ok(());
        }
        match self.orphans_of(txn, link, values, cause)? {
            Some(violation) if !link.postpone(txn, values, cause) => Err(violation.into()),
            _ => Ok(()),
        }
    }
}
