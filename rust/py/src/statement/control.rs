//! Operations that change no row: table locks, and the timing of constraints.

use aurora_engine::{LockMode, LockWaitPolicy, Txn};
use aurora_session::Engine;
use pyo3::prelude::*;

use crate::exceptions::choice;
use crate::session::Tried;
use crate::statement::ops::Operation;
use crate::table::handle::PyTable;

/// Locks a table against writers.
pub struct LockTable(String, LockMode, LockWaitPolicy);

impl LockTable {
    pub fn new(table: &Bound<'_, PyTable>, mode: &str, nowait: bool) -> PyResult<LockTable> {
        let modes = [
            ("exclusive", LockMode::Exclusive),
            ("share", LockMode::Share),
        ];
        let mode = choice(table.py(), "mode", &modes, mode)?;
        let waiting = if nowait {
            LockWaitPolicy::NoWait
        } else {
            LockWaitPolicy::Wait
        };
        Ok(LockTable(table.get().table.name.clone(), mode, waiting))
    }
}

impl Operation for LockTable {
    fn writes(&self) -> bool {
        true
    }

    fn attempt<'py>(
        &mut self,
        py: Python<'py>,
        engine: &Engine,
        txn: &mut Txn,
    ) -> Tried<Bound<'py, PyAny>> {
        engine.lock_table(txn, &self.0, self.1, self.2)?;
        Ok(py.None().into_bound(py))
    }
}

/// Chooses whether all deferrable constraints wait for the commit.
pub struct SetDeferred(pub bool);

impl Operation for SetDeferred {
    fn attempt<'py>(
        &mut self,
        py: Python<'py>,
        engine: &Engine,
        txn: &mut Txn,
    ) -> Tried<Bound<'py, PyAny>> {
        txn.set_deferred(None, self.0);
        engine.check_constraints(txn)?;
        Ok(py.None().into_bound(py))
    }
}
