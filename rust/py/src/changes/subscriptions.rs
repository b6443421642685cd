//! The parts of a subscription that the Python package drives: connections to its source, its transactions, and its applier.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};

use aurora_datum::{Error, Result, SqlState};
use aurora_session::{Interruptible, ReplicationState, StateChanges};
use aurora_sql::subscriptions::ConnectionInfo;
use aurora_sql::{SourceLink, SourceRows, Subscriber};
use aurora_wire::Reach;
use parking_lot::Mutex;
use pyo3::prelude::*;

use super::mysql::run;
use crate::cluster::handle::Cluster;
use crate::interpreter::attach::{Carried, attached};
use crate::interpreter::exit::detach;
use crate::session::OrRaise;

fn open<T>(part: Option<T>) -> Result<T> {
    part.ok_or_else(|| Error::new(SqlState::CONNECTION_DOES_NOT_EXIST, "it was closed"))
}

/// The OID, the database, the name, the publications, the slot, `disable_on_error`, and the digest of a mirrored schema.
type Definition = (
    u32,
    String,
    String,
    Vec<String>,
    Option<String>,
    bool,
    Option<String>,
);

/// The subscriptions of all databases.
#[pyfunction]
pub fn subscriptions(py: Python<'_>, db: &Cluster) -> PyResult<Vec<Definition>> {
    let database = &db.db.sql;
    let all = run(py, |interrupt| {
        database.subscriptions(Interruptible(interrupt))
    })?;
    let definitions = all.into_iter().map(|of| {
        let (name, own) = (of.name, of.definition);
        (
            of.oid,
            name.database,
            name.name,
            own.publications,
            own.slot,
            own.disable_on_error,
            own.mirrored_schema,
        )
    });
    Ok(definitions.collect())
}

/// Sets what is called when a statement of this handle creates or alters a subscription.
#[pyfunction]
pub fn on_subscription(db: &Cluster, call: Py<PyAny>) {
    let call = Carried::new(call);
    db.db.sql.on_subscription(move || {
        attached(|py| {
            if let Err(error) = call.get(py).call0() {
                error.write_unraisable(py, None);
            }
        })
    });
}

/// The parameters in a connection string or a URL.
#[pyfunction]
pub fn connection_parameters(py: Python<'_>, text: &str) -> PyResult<BTreeMap<String, String>> {
    ConnectionInfo::parameters(text).or_raise(py)
}

/// A connection to a PostgreSQL server.
#[pyclass(module = "aurora_engine._engine", frozen)]
pub struct PostgresLink {
    link: Mutex<Option<aurora_wire::PostgresLink>>,
    /// The major version of the server.
    #[pyo3(get)]
    version: u32,
    copied_rows: AtomicU64,
}

impl PostgresLink {
    fn open(
        py: Python<'_>,
        replicates: bool,
        info: impl FnOnce(Interruptible<'_>) -> Result<ConnectionInfo> + Send,
    ) -> PyResult<PostgresLink> {
        let link = run(py, |interrupt| {
            let waiter = Interruptible(interrupt);
            aurora_wire::PostgresLink::open(&info(waiter)?, replicates, &waiter)
        })?;
        Ok(PostgresLink {
            version: link.version(),
            link: Mutex::new(Some(link)),
            copied_rows: AtomicU64::new(0),
        })
    }
}

#[pymethods]
impl PostgresLink {
    #[new]
    fn new(py: Python<'_>, connection: &str, replicates: bool) -> PyResult<PostgresLink> {
        PostgresLink::open(py, replicates, |_| ConnectionInfo::parse(connection))
    }

    /// A connection to the source of a subscription.
    #[staticmethod]
    fn of(py: Python<'_>, db: &Cluster, oid: u32, replicates: bool) -> PyResult<PostgresLink> {
        let database = &db.db.sql;
        PostgresLink::open(py, replicates, |waiter| {
            database.subscription(oid, waiter)?.source()
        })
    }

    /// Runs a statement or a command, and returns its rows.
    fn query(&self, py: Python<'_>, text: &str) -> PyResult<SourceRows> {
        run(py, |interrupt| {
            open(self.link.lock().as_mut())?.query(text, &Interruptible(interrupt))
        })
    }

    /// The rows that have been copied through it. Another thread can watch it.
    #[getter]
    fn copied_rows(&self) -> u64 {
        self.copied_rows.load(Ordering::Relaxed)
    }

    /// Disconnects.
    fn close(&self, py: Python<'_>) {
        detach(py, || *self.link.lock() = None);
    }
}

/// One transaction of a subscription.
#[pyclass(module = "aurora_engine._engine", frozen)]
pub struct SubscriptionBatch(Mutex<Option<Subscriber>>);

impl SubscriptionBatch {
    fn with<T: Send>(
        &self,
        py: Python<'_>,
        call: impl FnOnce(&mut Subscriber, Interruptible<'_>) -> Result<T> + Send,
    ) -> PyResult<T> {
        run(py, |interrupt| {
            call(open(self.0.lock().as_mut())?, Interruptible(interrupt))
        })
    }
}

#[pymethods]
impl SubscriptionBatch {
    #[new]
    fn new(py: Python<'_>, db: &Cluster, oid: u32) -> PyResult<SubscriptionBatch> {
        let database = db.db.sql.clone();
        let subscriber = run(py, |interrupt| {
            Subscriber::begin(database, oid, Interruptible(interrupt))
        })?;
        Ok(SubscriptionBatch(Mutex::new(Some(subscriber))))
    }

    /// Runs a statement as a role, or else as the subscription's owner, and returns its rows. One that fails changes nothing.
    #[pyo3(signature = (text, role=None))]
    fn query(&self, py: Python<'_>, text: &str, role: Option<&str>) -> PyResult<SourceRows> {
        self.with(py, |of, waiter| of.sql(text, role, waiter))
    }

    /// Adds the rows of the source's `COPY ... TO STDOUT`, in a snapshot of the position `at`, to a table's columns.
    fn copy(
        &self,
        py: Python<'_>,
        source: &PostgresLink,
        command: &str,
        at: u64,
        target: (String, String, Vec<String>),
    ) -> PyResult<()> {
        let (schema, name, columns) = &target;
        self.with(py, |of, waiter| {
            let (mut link, rows) = (source.link.lock(), &source.copied_rows);
            open(link.as_mut())?.copy_into(
                of,
                (command, at),
                ([schema, name], columns),
                rows,
                waiter.0,
            )
        })
    }

    /// Has the commit note that a table waits for a copy.
    fn await_copy(&self, py: Python<'_>, schema: &str, name: &str) -> PyResult<()> {
        self.with(py, |of, waiter| of.await_copy([schema, name], waiter))
    }

    /// Sets the digest of the schema that the subscription mirrors. With None, it removes the subscription.
    fn store_schema(&self, py: Python<'_>, digest: Option<&str>) -> PyResult<()> {
        self.with(py, |of, waiter| of.store_mirrored_schema(digest, waiter))
    }

    /// Commits with changes of the state of replication, if that is as expected.
    fn commit(
        &self,
        py: Python<'_>,
        expected: StateChanges,
        changes: StateChanges,
    ) -> PyResult<()> {
        run(py, |interrupt| {
            open(self.0.lock().take())?.commit(&expected, changes, Interruptible(interrupt))
        })
    }

    /// Rolls it back, unless it has committed.
    fn close(&self, py: Python<'_>) {
        detach(py, || *self.0.lock() = None);
    }
}

/// Applies the transactions of a subscription's source, from the position in a state of replication.
#[pyclass(module = "aurora_engine._engine", frozen)]
pub struct PostgresApplier(Mutex<Option<aurora_wire::PostgresApplier>>);

#[pymethods]
impl PostgresApplier {
    #[new]
    fn new(
        db: &Bound<'_, Cluster>,
        oid: u32,
        state: ReplicationState,
        until: Option<u64>,
        names: Option<BTreeMap<u32, (String, String)>>,
    ) -> PyResult<PostgresApplier> {
        let (database, names) = (
            db.get().db.sql.clone(),
            names.map(|of| of.into_iter().collect()),
        );
        let applier = run(db.py(), |interrupt| {
            aurora_wire::PostgresApplier::open(
                database,
                oid,
                &state,
                Reach { until, names },
                interrupt,
            )
        })?;
        Ok(PostgresApplier(Mutex::new(Some(applier))))
    }

    /// Applies up to `most` transactions, and returns their number; None once all before `until` are applied.
    fn apply(&self, py: Python<'_>, most: usize) -> PyResult<Option<usize>> {
        run(py, |interrupt| {
            open(self.0.lock().as_mut())?.apply(most, interrupt)
        })
    }

    /// After an error: the source's OID of the table whose change has caused it, if one has.
    fn failed_table(&self, py: Python<'_>) -> Option<u32> {
        detach(py, || self.0.lock().as_ref()?.failed_table())
    }

    /// After an error: a position that only an applier which has got past its cause can store.
    fn position_after_failure(&self, py: Python<'_>) -> Option<u64> {
        detach(py, || {
            Some(self.0.lock().as_ref()?.position_after_failure())
        })
    }

    /// Disconnects, which frees the slot.
    fn close(&self, py: Python<'_>) {
        detach(py, || *self.0.lock() = None);
    }
}
