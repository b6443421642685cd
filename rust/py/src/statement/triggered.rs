//! Writes that reach a table with triggers. The SQL layer makes them, one row at a time.

use std::sync::Arc;

use aurora_engine::{EngineError, Stop};
use aurora_session::{Error, Halt, RowChange, RowChanges, Transaction};
use aurora_sql::{OrSql, RowsWritten};
use pyo3::prelude::*;

use crate::db::Db;
use crate::host::with_host;
use crate::session::{Gil, OrRaise};
use crate::statement::txn::Core;
use crate::table::handle::PyTable;

/// Whether a write has changed nothing, and must be repeated through the SQL layer.
pub fn needs_triggers(error: &Error) -> bool {
    matches!(
        error,
        Error::Cluster(aurora_runtime::Error::Engine(
            EngineError::NeedsTriggers { .. }
        ))
    )
}

/// Other errors of the engine are held back until what they have read is durable. The user never sees this one.
pub fn at_once(halt: Halt) -> Halt {
    match halt {
        Halt::Stop(Stop::Failed(error)) if matches!(*error, EngineError::NeedsTriggers { .. }) => {
            Halt::Failed((*error).into())
        }
        other => other,
    }
}

impl Core {
    /// Does work in a transaction of its own, and commits that.
    pub fn alone<T>(
        py: Python<'_>,
        db: &Arc<Db>,
        work: impl FnOnce(&Core) -> PyResult<T>,
    ) -> PyResult<T> {
        let txn = Transaction::read_committed(
            &db.session,
            Gil(py),
            Some(aurora_runtime::LOCK_TIMEOUT_DEFAULT),
        );
        let core = Core::of(db.clone(), txn.or_raise(py)?);
        let done = work(&core).inspect_err(|_| core.roll_back(py))?;
        core.commit(py).map(|()| done)
    }

    /// The value of `now()`.
    pub fn transaction_us(&self, py: Python<'_>) -> PyResult<i64> {
        let cluster = self.db.cluster(py)?;
        Ok(*self.first_sql_us.get_or_init(|| cluster.now_us()))
    }

    pub fn write_triggered(
        &self,
        py: Python<'_>,
        table: &PyTable,
        statement: &mut impl RowChanges,
    ) -> PyResult<RowsWritten> {
        let changes = self
            .txn
            .step(Gil(py), |engine, txn| statement.changes(engine, txn))
            .or_raise(py)?;
        self.write_changes(py, table, &mut changes.map(|change| change.or_sql()))
    }

    pub fn write_changes(
        &self,
        py: Python<'_>,
        table: &PyTable,
        changes: &mut (dyn Iterator<Item = aurora_datum::Result<RowChange>> + Send),
    ) -> PyResult<RowsWritten> {
        let within = (&self.txn, self.transaction_us(py)?);
        with_host(py, |host| {
            self.db.sql.write_rows(within, host, table, changes)
        })
    }

    pub fn truncate_triggered(&self, py: Python<'_>, tables: &[String]) -> PyResult<()> {
        let within = (&self.txn, self.transaction_us(py)?);
        with_host(py, |host| self.db.sql.truncate(within, host, tables))
    }
}
