//! Where a schema change happens: at once on the cluster, or inside a transaction.

use std::sync::Arc;

use aurora_engine::{Alter, SchemaChange, Table};
use aurora_session::SchemaEditor;
use pyo3::prelude::*;

use crate::cluster::handle::Cluster;
use crate::db::Db;
use crate::host::with_host;
use crate::session::{Gil, OrRaise};
use crate::statement::txn::Core;
use crate::table::arguments::{check_not_partitioned, check_reachable};
use crate::table::definition::newest;
use crate::table::handle::PyTable;
use crate::transaction::blocking::Transaction;

/// A `Cluster` or a `Transaction`, as an argument.
pub struct Scope {
    pub db: Arc<Db>,
    pub txn: Option<Arc<Core>>,
}

impl<'a, 'py> FromPyObject<'a, 'py> for Scope {
    type Error = PyErr;

    fn extract(object: Borrowed<'a, 'py, PyAny>) -> PyResult<Scope> {
        let Ok(txn) = object.cast::<Transaction>() else {
            let db = object.cast::<Cluster>()?.get().db.clone();
            return Ok(Scope { db, txn: None });
        };
        let core = txn.get().core(object.py())?;
        Ok(Scope {
            db: core.db.clone(),
            txn: Some(core.clone()),
        })
    }
}

impl Scope {
    pub fn editor<'py>(&self, py: Python<'py>) -> Option<SchemaEditor<'_, Gil<'py>>> {
        self.txn.as_ref().map(|core| core.schema(Gil(py)))
    }

    pub fn check_writable(&self, py: Python<'_>) -> PyResult<()> {
        self.db.cluster(py)?.check_writable().or_raise(py)
    }

    /// The definition that a change applies to. A transaction locks the table.
    pub fn definition(&self, py: Python<'_>, table: &str) -> PyResult<Arc<Table>> {
        check_reachable(py, table)?;
        match self.editor(py) {
            Some(editor) => editor.existing(table),
            None => self.db.find_table(Gil(py), table),
        }
        .or_raise(py)
    }

    /// The same for a table that is given by handle or by name.
    pub fn handle<'py>(&self, table: &Bound<'py, PyAny>) -> PyResult<Bound<'py, PyTable>> {
        self.check_writable(table.py())?;
        let handle = match &self.txn {
            None => newest(&self.db, table)?,
            Some(core) => {
                self.definition(table.py(), &core.table(table)?.get().table.name)?;
                core.table(table)?
            }
        };
        check_not_partitioned(table.py(), &handle.get().table).map(|()| handle)
    }

    /// Refuses to alter a table whose row type SQL has stored.
    pub fn check_row_type_unused(&self, py: Python<'_>, table: &str) -> PyResult<()> {
        self.check_writable(py)?;
        let found = self.definition(py, table)?;
        let seen_by = (&self.db.session, self.txn.as_ref().map(|core| &*core.txn));
        with_host(py, |host| {
            aurora_sql::check_row_type_unused(seen_by, host, &found)
        })
    }

    /// Changes columns. Outside of a transaction it waits until that is durable.
    pub fn alter(&self, py: Python<'_>, table: &str, change: Alter) -> PyResult<()> {
        self.check_row_type_unused(py, table)?;
        match self.editor(py) {
            Some(editor) => editor.change(table, &SchemaChange::Alter(change)),
            None => self.db.alter_table(Gil(py), table, &change),
        }
        .or_raise(py)
    }
}
