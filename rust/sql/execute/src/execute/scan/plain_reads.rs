//! Reads without locks within a statement that locks or changes rows, at MySQL's REPEATABLE READ.
//!
//! The statement runs at the newest state. But in `SELECT ... FROM a JOIN b FOR UPDATE OF a`, InnoDB reads `b` in the
//! transaction's snapshot. So does a subquery without a locking clause, and the `SELECT` of a function.

use aurora_datum::{Error, Result, SqlState};
use aurora_engine::{Attempt, Isolation, Txn, temporary_owner};
use aurora_session::Engine;
use aurora_sql_plan::{Action, Scan};

use crate::execute::env::{Env, Run};
use crate::execute::{Inputs, is_within_write, locks_as_expression, trigger_depth};

/// Whether a statement runs at the newest state, but must not read that without a lock.
#[inline]
pub(crate) fn has_plain_reads(inputs: &Inputs, takes_read_locks: bool) -> bool {
    let (statement, settings) = (&inputs.statement, &inputs.settings);
    let modes = settings.modes;
    let is_nested = || !modes.keeps_snapshot && (is_within_write() || trigger_depth() > 0);
    settings.is_mysql()
        && modes.locks_ranges
        && matches!(statement.action, Action::Query(_))
        && (takes_read_locks || !statement.writes && is_nested())
        && modes.isolation == Isolation::ReadCommitted
        && !modes.locks_all_reads
        && settings.mysql.locked_tables.is_none()
        // The scan of a partition does not show whether its parent has a locking clause.
        && statement.partitions.is_empty()
        && !locks_as_expression(statement, settings)
}

/// The error for a table that the transaction's snapshot lacks.
#[cold]
pub fn newer_than_snapshot() -> Error {
    let message = "Table definition has changed, please retry transaction";
    Error::new(SqlState::SERIALIZATION_FAILURE, message).mysql(1412)
}

impl Run {
    /// Whether a scan reads the transaction's snapshot, although its statement does not.
    #[inline]
    pub fn is_plain_read(&self, scan: &Scan) -> bool {
        self.has_plain_reads
            && self.read_locks_of(scan).is_none()
            && temporary_owner(scan.table.name()).is_none()
    }
}

impl Env<'_, '_> {
    /// Runs a step that reads rows for a scan.
    #[inline]
    pub fn read_step<T>(
        &self,
        scan: &Scan,
        mut read: impl FnMut(&Engine, &Txn) -> Attempt<T>,
    ) -> Result<T> {
        let is_plain = self.run.is_plain_read(scan);
        let found = self.step(|engine, txn| match is_plain {
            true => engine.read_plain(txn, |txn| read(engine, txn)),
            false => engine.read_in_view(txn, scan.table.table(), |txn| read(engine, txn)),
        });
        found.map_err(
            |error| match is_plain && error.state() == SqlState::UNDEFINED_TABLE {
                true => newer_than_snapshot(),
                false => error,
            },
        )
    }

    /// Reconciles the transaction's changes with its snapshot. A frozen view of them would not show that later.
    pub fn prepare_plain_reads(&self) -> Result<()> {
        match self.run.has_plain_reads && self.run.transaction()?.keeps_snapshot() {
            true => self.step(|engine, txn| engine.read_plain(txn, |_| Ok(()))),
            false => Ok(()),
        }
    }
}
