//! A table handle stays usable after a schema change or a backtrack.
//!
//! A statement uses the definition that is valid at its read point, not the one that the handle was opened with.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use aurora_engine::Table;
use aurora_page::Lsn;

use crate::database::Database;
use crate::error::{Error, Result};
use crate::step::{Engine, Waiter};

/// One definition of a table, and the timeline on which it was found.
pub struct TableHandle {
    /// The definition.
    pub table: Arc<Table>,
    db: Database,
    branch: AtomicU64,
}

impl Clone for TableHandle {
    fn clone(&self) -> TableHandle {
        let branch = self.branch.load(Ordering::Acquire);
        TableHandle::new(self.db.clone(), self.table.clone(), branch)
    }
}

impl TableHandle {
    /// A handle for a definition. Read `branch` from the engine before looking the definition up.
    pub fn new(db: Database, table: Arc<Table>, branch: u64) -> TableHandle {
        let branch = AtomicU64::new(branch);
        TableHandle { table, db, branch }
    }

    /// The table that has a name at a read point, or in the newest durable state.
    pub fn named(
        db: &Database,
        waiter: impl Waiter,
        name: &str,
        at: Option<Lsn>,
    ) -> Result<Option<TableHandle>> {
        if at.is_none() {
            db.catch_up(waiter)?;
        }
        let branch = db.cluster()?.engine().branch();
        let table = db.step(waiter, |engine| match at {
            Some(at) => engine.table(name, at),
            None => {
                let at = engine.readable();
                engine.check_hold(at)?;
                engine.table(name, at)
            }
        })?;
        Ok(table.map(|table| TableHandle::new(db.clone(), table, branch)))
    }

    /// Whether a handle that was the newest of its name still is. This check is cheap and never blocks.
    #[inline]
    pub fn is_newest(&self, engine: &Engine) -> bool {
        !self.table.is_dropped() && !self.may_be_stale(engine)
    }

    /// Rejects the handle of another cluster, whose table id would name an unrelated table here.
    #[inline]
    pub fn check_owner(&self, db: &Database) -> Result<()> {
        if self.db.is(db) {
            return Ok(());
        }
        let table = self.table.name.clone();
        Err(Error::ForeignTable { table })
    }

    /// Whether another definition may apply. This check is cheap and never blocks.
    #[inline]
    pub fn may_be_stale(&self, engine: &Engine) -> bool {
        engine.newer_definition(&self.table).is_some()
            || engine.branch() != self.branch.load(Ordering::Acquire)
            || self.table.is_draft()
    }

    /// The table's definition at a read point.
    pub fn definition_at(&self, waiter: impl Waiter, at: Lsn) -> Result<Arc<Table>> {
        let (engine, table) = (self.db.cluster()?.engine(), &self.table);
        let unknown = || Error::UnknownTable {
            table: table.name.clone(),
        };
        if table.is_draft() {
            let found = self
                .db
                .step(waiter, |engine| engine.published_as(table, at))?;
            return found.ok_or_else(unknown);
        }
        let found_on = self.branch.load(Ordering::Acquire);
        if let Some(definition) = engine.definition_at(table, found_on, at) {
            return Ok(definition);
        }
        // On another timeline the table may have another name. If it is missing or was truncated, its name decides.
        let found = self.db.step(waiter, |engine| {
            match engine.same_table(table, found_on, at)? {
                Some(same) => Ok(Some(same)),
                None => engine.table(&table.name, at),
            }
        })?;
        found.ok_or_else(unknown)
    }

    /// The handle that replaces this one at a read point; `None` if this one is valid there.
    pub fn replacement_at(&self, waiter: impl Waiter, at: Lsn) -> Result<Option<TableHandle>> {
        let engine = self.db.cluster()?.engine();
        let branch = engine.branch();
        let seen = self.definition_at(waiter, at)?;
        if (seen.id, seen.since) != (self.table.id, self.table.since) {
            return Ok(Some(TableHandle::new(self.db.clone(), seen, branch)));
        }
        if engine.adopt(&self.table, at) && seen.since <= at {
            self.branch.store(branch, Ordering::Release);
        }
        Ok(None)
    }
}
