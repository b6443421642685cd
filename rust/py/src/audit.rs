//! The audit log, as `aurora_engine.audit` uses it.

use std::path::PathBuf;
use std::sync::Arc;

use aurora_session::{Actor, Record, Thread};
use pyo3::prelude::*;

use crate::cluster::handle::Cluster;
use crate::ddl::scope::Scope;
use crate::interpreter::exit::detach;
use crate::session::{Gil, OrRaise};

/// The file of an audit log.
#[pyclass(module = "aurora_engine._engine", frozen)]
pub struct AuditLog(Arc<aurora_session::AuditLog>);

/// The names of a record's fields, each with its value as JSON.
type Fields = Vec<(String, String)>;

fn record_of(event: &str, fields: &Fields) -> Record {
    let record = Record::new(event, &Actor::of_this_thread());
    (fields.iter()).fold(record, |record, (name, value)| {
        record.with_json(name, value)
    })
}

#[pymethods]
impl AuditLog {
    #[new]
    fn new(path: PathBuf) -> PyResult<AuditLog> {
        Ok(AuditLog(Arc::new(aurora_session::AuditLog::open(path)?)))
    }

    /// Gives the log to a cluster's handle, unless that has one. Returns the path of the one that it has now.
    fn attach(&self, handle: &Bound<'_, Cluster>) -> PathBuf {
        let log = handle.get().db.set_audit_log(self.0.clone());
        log.path().to_owned()
    }

    /// Appends a record.
    fn record(&self, py: Python<'_>, event: &str, outcome: &str, fields: Fields) {
        let line = record_of(event, &fields).line(outcome);
        detach(py, || self.0.append(&line));
    }

    /// Creates the file again after a rotation.
    fn reopen(&self) -> PyResult<()> {
        Ok(self.0.reopen()?)
    }

    /// Waits for a message about lost records. None after `end_faults`.
    fn next_fault(&self, py: Python<'_>) -> Option<String> {
        detach(py, || self.0.next_fault())
    }

    /// Ends the wait for faults.
    fn end_faults(&self) {
        self.0.end_faults();
    }
}

/// Writes a record to a handle's log. That of a change also goes to the log of the cluster's owner.
#[pyfunction]
pub fn audit_event(
    handle: &Bound<'_, Cluster>,
    event: &str,
    outcome: &str,
    fields: Fields,
    is_change: bool,
) {
    let (db, record) = (&handle.get().db.session, record_of(event, &fields));
    detach(handle.py(), || match is_change {
        true => db.audit_change(&record, outcome),
        false => db.audit(&record, outcome),
    });
}

/// Records a schema change. In a transaction, one that is `committed` waits for the outcome of that.
#[pyfunction]
pub fn audit_schema_change(
    py: Python<'_>,
    scope: Scope,
    outcome: &str,
    fields: Fields,
) -> PyResult<()> {
    let (db, is_done) = (&scope.db.session, outcome == "committed");
    if is_done && !detach(py, || db.is_audited(Thread)) {
        return Ok(());
    }
    let record = record_of("schema", &fields);
    match scope.txn.filter(|_| is_done) {
        Some(core) => core.txn.audit_change(Gil(py), record).or_raise(py)?,
        None if outcome == "failed" => detach(py, || db.audit(&record, outcome)),
        None => detach(py, || db.audit_change(&record, outcome)),
    }
    Ok(())
}

/// An interface, a user and an address.
type Acting = (String, Option<String>, Option<String>);

/// Replaces who acts in this thread, and whether its statements are counted. Returns the previous values.
#[pyfunction]
pub fn set_actor(acting: Option<Acting>, is_counted: bool) -> (Option<Acting>, bool) {
    let actor = acting.map(|(interface, user, address)| Actor {
        interface,
        user,
        address,
        ..Actor::default()
    });
    (
        Actor::set_for_this_thread(actor).map(|old| (old.interface, old.user, old.address)),
        aurora_sql::count_statements_of_thread(is_counted),
    )
}
