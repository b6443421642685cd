//! Tells the commits that have only rewritten a table from those that have changed its rows.
//!
//! The change log has all rows of a table's new tree, with the transaction's own changes among them. PostgreSQL sends
//! nothing for a rewrite. So a transaction keeps track of its rewrites, and its commit leaves a note in each table whose
//! rows it has not changed otherwise. A table without that note is sent whole.

use std::sync::Arc;

use aurora_datum::Result;
use aurora_engine::{Attempt, LOG_SLOTS, OwnChange, SchemaChange, Subject, Table};
use aurora_session::{Transaction, Via};
use aurora_sql_catalog::error::OrSql;

const REPLACED: &str = "replaced";

fn note(old_tree: u64, new_tree: u64) -> String {
    format!("rewrite {old_tree} {new_tree}")
}

/// Whether a commit has copied the rows of a table for schema changes, and has changed none of them otherwise.
pub(super) fn is_only_rewritten(before: &Table, after: &Table) -> bool {
    let expected = note(before.id.0, after.id.0);
    after.definition.annotation(Subject::Table, REPLACED) == Some(expected.as_str())
}

/// The buffered change of each row of a table, in the order of their keys. `None` if the transaction has written none.
type Buffered = Option<Vec<OwnChange>>;

fn has_written(txn: &Transaction, waiter: Via<'_>, name: &str) -> Result<bool> {
    (txn.later_step(waiter, |_, txn| Attempt::Ok(txn.has_written(name)))).or_sql()
}

fn is_spilled(txn: &Transaction, waiter: Via<'_>) -> Result<bool> {
    (txn.later_step(waiter, |_, txn| Attempt::Ok(txn.is_spilled()))).or_sql()
}

fn buffered(txn: &Transaction, waiter: Via<'_>, table: &Arc<Table>) -> Result<Vec<OwnChange>> {
    let mut all = Vec::new();
    let visited = txn.schema(waiter).visit_rows(table, &mut |row| {
        let parts = table.schema.key().iter();
        let key = table.key(&Vec::from_iter(
            parts.map(|of| row[usize::from(of.column)].clone()),
        ))?;
        all.push(txn.later_step(waiter, |_, txn| -> Attempt<OwnChange> {
            Ok(txn.change_of(table, &key)?)
        })?);
        Ok(())
    });
    visited.or_sql().map(|()| all)
}

/// One or more rewrites in a row, with the ids of the first and the last tree.
#[derive(Clone)]
struct Rewritten {
    name: String,
    from: u64,
    to: u64,
    /// As the last rewrite has left them. It writes the rows of a small table as a statement would.
    rows: Arc<Buffered>,
}

/// What a transaction has rewritten.
#[derive(Clone, Default)]
pub struct Rewrites {
    tables: Vec<Rewritten>,
    /// The tables whose rows it has changed under an earlier name, or in an earlier tree.
    changed: Vec<String>,
    /// The table that [`Rewrites::carry_changes`] has looked at last.
    checked: Option<String>,
}

impl Rewrites {
    /// `None` unless the cluster has ever had a slot.
    fn of(txn: &Transaction, waiter: Via<'_>) -> Result<Option<Rewrites>> {
        let found = txn.later_step(waiter, |engine, txn| -> Attempt<Option<Rewrites>> {
            let slots = engine.table(LOG_SLOTS, engine.readable())?;
            Ok(slots.map(|_| txn.attached::<Rewrites>().cloned().unwrap_or_default()))
        });
        found.or_sql()
    }

    fn store(self, txn: &Transaction, waiter: Via<'_>) -> Result<()> {
        let stored = txn.later_step(waiter, |_, txn| {
            txn.attach(self.clone());
            Attempt::Ok(())
        });
        stored.or_sql()
    }

    /// Whether the transaction has changed rows of a table other than by rewrites.
    fn has_changed(&self, txn: &Transaction, waiter: Via<'_>, name: &str) -> Result<bool> {
        if self.changed.iter().any(|of| of == name) {
            return Ok(true);
        }
        let Some(last) = self.tables.iter().find(|of| of.name == name) else {
            return has_written(txn, waiter, name);
        };
        let table = txn.later_step(waiter, |engine, txn| engine.table_in(txn, name));
        match (table.or_sql()?.filter(|of| of.id.0 == last.to), &*last.rows) {
            (None, _) => Ok(true),
            (Some(_), None) => has_written(txn, waiter, name),
            // The comparison would hold in memory what did not fit there.
            (Some(_), Some(_)) if is_spilled(txn, waiter)? => Ok(true),
            (Some(table), Some(rows)) => Ok(buffered(txn, waiter, &table)? != *rows),
        }
    }

    /// Call it before a table gets a new tree, or the name `to`.
    pub fn carry_changes(txn: &Transaction, waiter: Via<'_>, name: &str, to: &str) -> Result<()> {
        let Some(mut all) = Rewrites::of(txn, waiter)? else {
            return Ok(());
        };
        if all.has_changed(txn, waiter, name)? {
            all.changed.push(to.to_owned());
        }
        for table in all.tables.iter_mut().filter(|of| of.name == name) {
            to.clone_into(&mut table.name);
        }
        all.checked = Some(to.to_owned());
        all.store(txn, waiter)
    }

    /// Notes that a schema change has copied the rows of `old` to `new`.
    pub fn add(txn: &Transaction, waiter: Via<'_>, old: &Table, new: &Arc<Table>) -> Result<()> {
        let Some(mut all) = Rewrites::of(txn, waiter)? else {
            return Ok(());
        };
        // The first slot may have come during the rewrite.
        if all.checked.take().as_ref() != Some(&new.name) {
            all.changed.push(new.name.clone());
        }
        if !all.changed.contains(&new.name) {
            let earlier = all.tables.iter().position(|of| of.name == new.name);
            let from = earlier.map_or(old.id.0, |at| all.tables.remove(at).from);
            let rows = has_written(txn, waiter, &new.name)?.then(|| buffered(txn, waiter, new));
            all.tables.push(Rewritten {
                name: new.name.clone(),
                from,
                to: new.id.0,
                rows: Arc::new(rows.transpose()?),
            });
        }
        all.store(txn, waiter)
    }

    /// Leaves the notes. Nothing but the commit may follow.
    #[inline]
    pub fn mark(txn: &Transaction, waiter: Via<'_>) -> Result<()> {
        let attached = txn.later_step(waiter, |_, txn| {
            Attempt::Ok(txn.attached::<Rewrites>().cloned())
        });
        // The commit reports why a transaction can take no step.
        match attached {
            Ok(Some(all)) => all.mark_each(txn, waiter),
            _ => Ok(()),
        }
    }

    #[cold]
    fn mark_each(&self, txn: &Transaction, waiter: Via<'_>) -> Result<()> {
        for table in &self.tables {
            if !self.has_changed(txn, waiter, &table.name)? {
                let text = Some(note(table.from, table.to));
                let change = SchemaChange::Annotate(Subject::Table, REPLACED.to_owned(), text);
                txn.schema(waiter).change(&table.name, &change).or_sql()?;
            }
        }
        Ok(())
    }
}
