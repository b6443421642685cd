//! An open cluster: tables, transactions, reads, status.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use aurora_engine::Mode;
use aurora_page::Lsn;
use aurora_runtime::{
    Encryption, EncryptionKey, EndpointRule, Error, NodePlacement, OpenOptions, RemoteOptions,
    ReplicaSpec, RestorePlan, TableChecksum, WalMode, plural,
};
use aurora_session::{Actor, Backend, Database, Interruptible, admin};
use parking_lot::Mutex;
use pyo3::prelude::*;
use pyo3::types::{PyDict, PyList};

use crate::cluster::budget::Budget;
use crate::cluster::instance::Instance;
use crate::cluster::{backup, history, shared};
use crate::convert::errors::raise;
use crate::convert::from_py::datetime_us;
use crate::convert::iterable::bounded;
use crate::convert::pytypes::types;
use crate::db::Db;
use crate::event_loop::in_flight::InFlight;
use crate::exceptions::{
    both_given, duration, duration_if_any, invalid_argument, invalid_option, is_a,
};
use crate::interpreter::exit::detach;
use crate::interpreter::signals::signalled;
use crate::query::options::{mode_name, parse_mode};
use crate::query::scan::Scan;
use crate::session::{Gil, OrRaise};
use crate::sql::block_file::BlockFile;
use crate::sql::functions::Definition;
use crate::sql::result::SqlResult;
use crate::sql::session::{SqlArgs, SqlSession};
use crate::sql::tables::TableDefinition;
use crate::statement::commit::PyCommit;
use crate::statement::lookup::Get;
use crate::statement::ops::{GetMany, Operation};
use crate::statement::range::RangeArgs;
use crate::statement::txn::Core;
use crate::statement::waiting::{LockTimeout, options};
use crate::table::arguments;
use crate::table::definition::readable;
use crate::table::handle::PyTable;
use crate::table::index::PyIndex;
use crate::transaction::blocking::Transaction;
use crate::transaction::time_travel::target;
use crate::transaction::view::View;

/// An open cluster. `aurora_engine.Cluster` adds the policies.
#[pyclass(module = "aurora_engine._engine", subclass, frozen, dict)]
pub struct Cluster {
    pub db: Arc<Db>,
    pub in_flight: Arc<InFlight>,
    /// See [`Db::named_tables`].
    _named_tables: Arc<Py<PyDict>>,
    /// The cluster's directory or URL; None in memory.
    #[pyo3(get)]
    path: Option<String>,
    restored: Option<RestorePlan>,
    /// `None` once the cluster is closed.
    budget: Mutex<Option<Budget>>,
}

#[pymethods]
impl Cluster {
    #[new]
    #[expect(
        clippy::too_many_arguments,
        reason = "each is a keyword argument of Python's"
    )]
    #[pyo3(signature = (
        path, *, create=true, read_only=false, takeover=false, region=None, cache_bytes=None, scan_cache_bytes=None, disk_cache_bytes=None,
        page_bytes=None, segment_bytes=None, window_s=None, nodes=None, background_bytes_per_s=None, repair_bytes_per_s=None, replicas=0, detection_s=None,
        conflict_bytes=None, transaction_spill_bytes=None, volume_bytes_max=None, clone_of=None, clone_at=None, backup=None, backup_off=false, restore_from=None,
        restore_at=None, restore_report=None, restore_at_once=false, restore_rest=None, restore_bytes_per_s=None,
        tails=None, repair_across_zones=false, private=true, shared_wal=None, salvage=false, shared=None, timeout_s=None, repack=true,
        remote=None, replace_after_s=None, narrow_after_s=None, recovery_wait_s=None, memory_bytes=None,
        encryption_key=None, needs_no_key=false
    ))]
    fn new(
        py: Python<'_>,
        path: Option<String>,
        create: bool,
        read_only: bool,
        takeover: bool,
        region: Option<String>,
        cache_bytes: Option<u64>,
        scan_cache_bytes: Option<u64>,
        disk_cache_bytes: Option<u64>,
        page_bytes: Option<usize>,
        segment_bytes: Option<u64>,
        window_s: Option<f64>,
        nodes: Option<Vec<(String, PathBuf)>>,
        background_bytes_per_s: Option<u64>,
        repair_bytes_per_s: Option<u64>,
        replicas: usize,
        detection_s: Option<f64>,
        conflict_bytes: Option<u64>,
        transaction_spill_bytes: Option<u64>,
        volume_bytes_max: Option<u64>,
        clone_of: Option<&Bound<'_, Cluster>>,
        clone_at: Option<&Bound<'_, PyAny>>,
        backup: Option<backup::Place>,
        backup_off: bool,
        restore_from: Option<backup::Source>,
        restore_at: Option<&Bound<'_, PyAny>>,
        restore_report: Option<&Bound<'_, PyAny>>,
        restore_at_once: bool,
        restore_rest: Option<(String, Option<Vec<u8>>)>,
        restore_bytes_per_s: Option<u64>,
        tails: Option<bool>,
        repair_across_zones: bool,
        private: bool,
        shared_wal: Option<bool>,
        salvage: bool,
        shared: Option<shared::Options>,
        timeout_s: Option<f64>,
        repack: bool,
        remote: Option<(PathBuf, Option<f64>, Option<String>)>,
        replace_after_s: Option<f64>,
        narrow_after_s: Option<f64>,
        recovery_wait_s: Option<f64>,
        memory_bytes: Option<u64>,
        encryption_key: Option<Vec<u8>>,
        needs_no_key: bool,
    ) -> PyResult<Cluster> {
        let directory = path
            .as_ref()
            .filter(|_| remote.is_none())
            .map(std::path::absolute);
        let mut options = match &path {
            Some(path) => OpenOptions::at(path),
            None => OpenOptions::memory(),
        };
        if let Some(((tls, lease_s, listen), url)) = remote.zip(path.clone()) {
            let lease = duration_if_any(py, "lease", lease_s)?;
            options.remote = Some(RemoteOptions {
                url,
                tls,
                lease,
                listen,
                replaces: None,
            });
        }
        if let Some(seconds) = narrow_after_s {
            options.narrow_after = duration(py, "exclude_zone_after", seconds)?;
        }
        if let Some(seconds) = replace_after_s {
            options.replace_after = duration(py, "replace_after", seconds)?;
        }
        if let Some(seconds) = recovery_wait_s {
            options.recovery_wait = duration(py, "recovery_wait", seconds)?;
        }
        options.create = create;
        options.read_only = read_only;
        options.takeover = takeover;
        options.private = private;
        let key = encryption_key
            .map(|key| EncryptionKey::new(&key))
            .transpose();
        options.encryption = match needs_no_key && read_only && options.remote.is_some() {
            true => Encryption::unchecked(),
            false => key.map_err(|error| raise(py, error))?.into(),
        };
        options.region = region;
        options.page_bytes = page_bytes;
        options.segment_bytes = segment_bytes;
        options.tails = tails;
        options.salvage = salvage;
        options.repack = repack;
        options.shared = shared
            .map(|shared| shared::options(py, shared))
            .transpose()?;
        options.wal = shared_wal.map(|is_shared| match is_shared {
            true => WalMode::Shared,
            false => WalMode::PerZone,
        });
        options.repair_across_zones = repair_across_zones;
        options.window = duration_if_any(py, "window", window_s)?;
        options.replicas = replicas;
        if let Some(seconds) = detection_s {
            options.detection = duration(py, "detection", seconds)?;
        }
        options.nodes = nodes.map(|nodes| {
            nodes
                .into_iter()
                .map(|(az, path)| NodePlacement { az, path })
                .collect()
        });
        options.disk_cache_bytes = disk_cache_bytes.unwrap_or(options.disk_cache_bytes);
        options.scan_cache_bytes = scan_cache_bytes;
        let budget = Budget::apply(py, &mut options, memory_bytes, cache_bytes)?;
        options.conflict_bytes = conflict_bytes.unwrap_or(options.conflict_bytes);
        options.transaction_spill_bytes =
            transaction_spill_bytes.unwrap_or(options.transaction_spill_bytes);
        options.repair_bytes_per_s = repair_bytes_per_s.unwrap_or(options.repair_bytes_per_s);
        options.background_bytes_per_s =
            background_bytes_per_s.unwrap_or(options.background_bytes_per_s);
        options.volume_bytes_max = volume_bytes_max.unwrap_or(options.volume_bytes_max);
        options.backup = backup.map(|place| backup::options(py, place)).transpose()?;
        if let Some(backup) = &mut options.backup {
            backup.private = private;
        }
        options.backup_off = backup_off;
        let rest = restore_rest.map(|(url, key)| backup::source(py, url, key));
        options.restore = rest.transpose()?;
        options.restore_bytes_per_s = restore_bytes_per_s;
        let mut restored = None;
        let opened = match (clone_of, restore_from) {
            (None, None) => {
                Database::open(Gil(py), options, duration_if_any(py, "timeout", timeout_s)?)
            }
            (None, Some(from)) => {
                let how = (restore_at_once, restore_report);
                let opened = backup::restore(py, options, from, restore_at, how);
                let (cluster, plan) = opened?;
                restored = Some(plan);
                Ok(Database::serving(cluster))
            }
            (Some(parent), _) => {
                let at = clone_at.map(|at| target("at", at)).transpose()?;
                parent.get().db.clone_to(Gil(py), options, at)
            }
        };
        let named_tables = Arc::new(PyDict::new(py).unbind());
        let db = Db::new(opened.or_raise(py)?, Arc::downgrade(&named_tables));
        if let Some(Ok(directory)) = directory {
            db.sql.set_data_directory(&directory);
        }
        Ok(Cluster {
            _named_tables: named_tables,
            in_flight: Arc::new(InFlight::new(db.clone())),
            db,
            path,
            restored,
            budget: Mutex::new(Some(budget)),
        })
    }

    /// Closes the cluster: waits for commits in flight, saves state that speeds up the next open,
    /// and releases the directory lock.
    fn close(&self, py: Python<'_>) -> PyResult<()> {
        let is_foreign = self.db.is_foreign();
        // In a fork, a member is only marked as closed: its link and threads are the parent's.
        let is_first = (!is_foreign || self.db.is_member()) && self.db.begin_close();
        if !is_first || is_foreign {
            return Ok(());
        }
        let cluster = self.db.cluster_any(py)?;
        let fd = cluster.completions().fd();
        let pending = Mutex::new(None);
        let closed = detach(py, || cluster.close_unless(&|| signalled(&pending)));
        self.in_flight.close(py, fd);
        self.budget.lock().take();
        self.db.sql.host_functions().tables.clear();
        match pending.into_inner() {
            Some(signal) => Err(signal),
            None => closed.or_raise(py),
        }
    }

    /// Whether the cluster was closed.
    #[getter]
    fn closed(&self) -> bool {
        self.db.is_closed()
    }

    /// Whether other processes may own the cluster: it is shared, or this process reads it beside its owner.
    #[getter]
    fn _is_member(&self) -> bool {
        self.db.is_member()
    }

    /// The directory with the certificates of a distributed cluster.
    #[getter]
    fn _tls(&self, py: Python<'_>) -> PyResult<Option<PathBuf>> {
        Ok(self
            .db
            .cluster(py)?
            .remote_options()
            .map(|it| it.tls.clone()))
    }

    /// This process's instance: its name, whether it takes writes, and whether it owns the storage.
    fn _own_instance(&self, py: Python<'_>) -> PyResult<(String, bool, bool)> {
        let cluster = self.db.cluster(py)?;
        let is_owner = cluster
            .member()
            .is_none_or(|member| member.own_cluster().is_some());
        let name = cluster.instance().name().to_owned();
        Ok((name, !aurora_sql::is_standby(cluster), is_owner))
    }

    /// Waits up to `seconds` for the role to change. Returns false at once if it may be changing.
    fn _rest_while_role_is_stable(&self, py: Python<'_>, seconds: u64) -> PyResult<bool> {
        let changes = self.db.cluster(py)?.member().map(|it| it.role_changes());
        let limit = Duration::from_secs(seconds);
        Ok(changes.is_some_and(|it| detach(py, || it.rest(limit))))
    }

    /// Why the nodes cannot take a commit, if so. `None` also means that this process has caught up with the owner.
    fn _quorum_fault(&self, py: Python<'_>) -> PyResult<Option<String>> {
        let fault = self.db.ask(py, admin::QuorumFault {})?;
        if fault.is_none() {
            self.db.sync(Gil(py)).or_raise(py)?;
        }
        Ok(fault)
    }

    /// A warning, if this process holds a lease that etcd has raised.
    fn _raised_lease(&self, py: Python<'_>) -> PyResult<Option<String>> {
        let backend = self.db.cluster(py)?;
        Ok(match backend.member() {
            Some(member) => member.own_cluster().and_then(|own| own.raised_lease()),
            None => backend.local().ok().and_then(|own| own.raised_lease()),
        })
    }

    /// Stops counting statements for `pg_stat_statements`.
    fn _turn_statement_stats_off(&self) {
        self.db.sql.turn_statement_stats_off();
    }

    /// The volume durable LSN. Read-only work sees every commit up to it.
    #[getter]
    fn vdl(&self, py: Python<'_>) -> PyResult<u64> {
        Ok(self.db.current(py)?.vdl().0)
    }

    /// Drops a table and frees its space.
    fn drop_table(&self, py: Python<'_>, name: &str) -> PyResult<()> {
        crate::table::arguments::check_reachable(py, name)?;
        self.db.drop_table(Gil(py), name).or_raise(py)
    }

    /// The names of the tables.
    fn tables(&self, py: Python<'_>) -> PyResult<Vec<String>> {
        self.db.table_names(py)
    }

    /// Drops the table of this handle, atomically and only if it has no rows.
    #[pyo3(name = "_drop_if_empty")]
    fn drop_if_empty(&self, py: Python<'_>, table: &PyTable) -> PyResult<()> {
        self.db.drop_if_empty(Gil(py), table).or_raise(py)
    }

    /// A transaction: `with db.transaction() as tx`.
    #[pyo3(signature = (*, isolation="snapshot", read_only=false, token=None, lock_timeout=LockTimeout::default()))]
    fn transaction(
        &self,
        py: Python<'_>,
        isolation: &str,
        read_only: bool,
        #[pyo3(from_py_with = arguments::token_if_any)] token: Option<String>,
        lock_timeout: LockTimeout,
    ) -> PyResult<Transaction> {
        let options = options(py, isolation, read_only, lock_timeout)?;
        let core = Core::new(self.db.clone(), token, options, None);
        Ok(Transaction::new(core))
    }

    /// The latest durable row with a key, or None.
    #[pyo3(signature = (table, key, *, columns=None))]
    pub fn get<'py>(
        &self,
        table: &Bound<'py, PyAny>,
        key: &Bound<'py, PyAny>,
        columns: Option<&Bound<'py, PyAny>>,
    ) -> PyResult<Bound<'py, PyAny>> {
        let py = table.py();
        let get = || Get::new(table, key, columns, |table| readable(&self.db, table));
        if table.is_instance_of::<PyIndex>() {
            return self.read(py, get);
        }
        let (lookup, cluster) = (get()?, self.db.cluster(py)?);
        match lookup.quick(py, cluster, &cluster.engine())? {
            Some(row) => Ok(row),
            None => self.read(py, get),
        }
    }

    /// The latest durable rows with the given keys.
    #[pyo3(signature = (table, keys, *, columns=None))]
    pub fn get_many<'py>(
        &self,
        table: &Bound<'py, PyAny>,
        keys: &Bound<'py, PyAny>,
        columns: Option<&Bound<'py, PyAny>>,
    ) -> PyResult<Bound<'py, PyAny>> {
        let keys = bounded("keys", keys)?;
        let get = || GetMany::new(&readable(&self.db, table)?, &keys, columns);
        self.read(table.py(), get)
    }

    /// A consistent view as of an LSN, a time or a commit, or at the newest durable LSN.
    #[pyo3(signature = (*, at=None, after=None))]
    fn view(
        &self,
        py: Python<'_>,
        at: Option<&Bound<'_, PyAny>>,
        after: Option<&Bound<'_, PyAny>>,
    ) -> PyResult<View> {
        let lsn = read_point(&self.db, at, after, |lsn| self.db.wait(py, lsn))?;
        View::new(py, self.db.clone(), None, lsn)
    }

    /// A lazy query over a table or a key range, readable as rows or as an Arrow stream.
    #[pyo3(signature = (table, lo=None, hi=None, *, prefix=None, reverse=false, at=None, parallel_query=None, memory_bytes=None, show_progress=None))]
    #[expect(
        clippy::too_many_arguments,
        reason = "they are the keywords that Python sees"
    )]
    fn scan<'py>(
        &self,
        py: Python<'py>,
        table: &Bound<'py, PyAny>,
        lo: Option<&Bound<'py, PyAny>>,
        hi: Option<&Bound<'py, PyAny>>,
        prefix: Option<&Bound<'py, PyAny>>,
        reverse: bool,
        at: Option<&Bound<'py, PyAny>>,
        parallel_query: Option<&str>,
        memory_bytes: Option<usize>,
        show_progress: Option<bool>,
    ) -> PyResult<Scan> {
        let mode = parse_mode(py, parallel_query)?;
        let at = at.map(|at| moment_of(&self.db, at)).transpose()?;
        let (core, _) = Core::view(py, self.db.clone(), None, at)?;
        let args = RangeArgs::new(lo, hi, prefix, reverse);
        let scan = Scan::new(&core, table, args, (mode, memory_bytes, show_progress))?;
        Ok(if at.is_none() { scan.floating() } else { scan })
    }

    /// Runs one SQL statement and commits it.
    #[pyo3(signature = (text, params=None, *, dialect=None))]
    fn sql(
        &self,
        text: &Bound<'_, PyAny>,
        params: Option<&Bound<'_, PyAny>>,
        dialect: Option<&Bound<'_, PyAny>>,
    ) -> PyResult<SqlResult> {
        SqlArgs(text, params).run(&self.db, dialect)
    }

    /// Adds, replaces or removes a Python function that SQL can call. Returns whether there was one of that name.
    fn _set_function(
        &self,
        py: Python<'_>,
        name: &str,
        definition: Option<Definition>,
    ) -> PyResult<bool> {
        self.db.cluster(py)?;
        let function = definition
            .map(|of| of.into_function(py, name))
            .transpose()?;
        Ok(self.db.sql.host_functions().set(name, function.as_ref()))
    }

    /// Adds, replaces or removes an Arrow source that SQL reads as a table. Returns whether there was one of that name.
    fn _set_table(
        &self,
        py: Python<'_>,
        name: &str,
        definition: Option<TableDefinition>,
    ) -> PyResult<bool> {
        self.db.cluster(py)?;
        let table = definition.map(|of| of.into_table(py, name)).transpose()?;
        Ok(self.db.sql.host_functions().tables.set(name, table))
    }

    /// A new temporary file.
    fn _block_file(&self, py: Python<'_>) -> PyResult<BlockFile> {
        BlockFile::new(py, &self.db)
    }

    /// A SQL session, with its own transaction and settings.
    #[pyo3(signature = (*, autocommit=true, database=None, user=None, dialect=None))]
    fn sql_session(
        &self,
        py: Python<'_>,
        autocommit: bool,
        database: Option<&str>,
        user: Option<&str>,
        dialect: Option<&Bound<'_, PyAny>>,
    ) -> PyResult<SqlSession> {
        self.db.cluster(py)?;
        SqlSession::new(py, &self.db, autocommit, database, user, dialect)
    }

    /// The commit that used a token within the last 24 hours, or None.
    fn committed(
        &self,
        py: Python<'_>,
        #[pyo3(from_py_with = arguments::token)] token: String,
    ) -> PyResult<Option<PyCommit>> {
        let found = self.db.committed(Gil(py), &token).or_raise(py)?;
        Ok(found.map(PyCommit::from))
    }

    #[expect(clippy::too_many_arguments, reason = "each is an argument of Python's")]
    #[pyo3(signature = (table, parts, report, sort, on_conflict, memory_bytes))]
    fn _load(
        &self,
        py: Python<'_>,
        #[pyo3(from_py_with = arguments::table)] table: &Bound<'_, PyTable>,
        parts: &Bound<'_, PyAny>,
        report: &Bound<'_, PyAny>,
        sort: Option<bool>,
        on_conflict: &str,
        memory_bytes: usize,
    ) -> PyResult<(u64, u64, u64)> {
        let table = crate::table::definition::newest(&self.db, table)?;
        let options = crate::statement::load::options(py, sort, on_conflict, memory_bytes)?;
        crate::statement::load::load(py, &self.db, table.get(), parts, report, options)
    }

    #[pyo3(signature = (to, use_earliest))]
    fn _backtrack<'py>(
        &self,
        to: &Bound<'py, PyAny>,
        use_earliest: bool,
    ) -> PyResult<Bound<'py, PyDict>> {
        let (py, to) = (to.py(), target("to", to)?);
        let done = self
            .db
            .backtrack(Gil(py), &Actor::of_this_thread(), to, use_earliest);
        history::backtracked(py, &done.or_raise(py)?)
    }

    fn _upgrade_catalog(&self, py: Python<'_>) -> Vec<String> {
        self.db.sql.upgrade_catalog(&Gil(py))
    }

    fn _find<'py>(&self, to: &Bound<'py, PyAny>) -> PyResult<(u64, Bound<'py, PyAny>)> {
        crate::transaction::time_travel::find(&self.db, to)
    }

    fn _snapshot<'py>(&self, py: Python<'py>, name: &str) -> PyResult<Bound<'py, PyDict>> {
        let made = self.db.snapshot(Gil(py), &Actor::of_this_thread(), name);
        history::snapshot(py, &made.or_raise(py)?)
    }

    fn _snapshots<'py>(&self, py: Python<'py>) -> PyResult<Vec<Bound<'py, PyDict>>> {
        let known = self.db.ask(py, admin::Snapshots {})?;
        known.iter().map(|it| history::snapshot(py, it)).collect()
    }

    /// Deletes a snapshot.
    fn delete_snapshot(&self, py: Python<'_>, name: &str) -> PyResult<()> {
        self.db
            .delete_snapshot(Gil(py), &Actor::of_this_thread(), name)
            .or_raise(py)
    }

    fn _add_node(&self, py: Python<'_>, az: String, path: PathBuf) -> PyResult<u16> {
        let place = NodePlacement { az, path };
        self.db.ask(py, admin::AddNode { place })
    }

    /// Moves a storage node's copies to other nodes of its zone, in the background. The node keeps
    /// serving meanwhile.
    #[pyo3(signature = (node, *, undo = false))]
    fn drain_node(&self, py: Python<'_>, node: &str, undo: bool) -> PyResult<()> {
        self.db.ask(
            py,
            admin::DrainNode {
                node: node.into(),
                undo,
            },
        )
    }

    /// Removes a drained storage node and empties its directory.
    fn remove_node(&self, py: Python<'_>, node: &str) -> PyResult<()> {
        self.db.ask(py, admin::RemoveNode { node: node.into() })
    }

    /// Name, tier and class of each replica that belongs to the cluster.
    fn _kept_replicas(&self, py: Python<'_>) -> PyResult<Vec<(String, u8, String)>> {
        let kept = self.db.ask(py, admin::KeptReplicas {})?.into_iter();
        Ok(kept.map(|it| (it.name, it.tier, it.class)).collect())
    }

    fn _backup_status<'py>(&self, py: Python<'py>) -> PyResult<Option<Bound<'py, PyDict>>> {
        let status = self.db.ask(py, admin::BackupStatus {})?;
        status.map(|status| backup::status(py, &status)).transpose()
    }

    /// Waits until a commit, or all that are durable, can be restored.
    fn _backup_wait(&self, py: Python<'_>, lsn: Option<u64>, seconds: f64) -> PyResult<u64> {
        let (lsn, limit) = (lsn.map(Lsn), duration(py, "timeout", seconds)?);
        Ok(self.db.ask(py, admin::BackupWait { lsn, limit })?.0)
    }

    /// Waits briefly for the first upload round. Returns false if the store has not answered.
    fn _backup_await_start(&self, py: Python<'_>) -> PyResult<bool> {
        self.db.ask(py, admin::BackupAwaitStart {})
    }

    fn _backup_confirm(&self, py: Python<'_>) -> PyResult<()> {
        self.db.ask(py, admin::BackupConfirm {})
    }

    fn _backup_base(&self, py: Python<'_>, seconds: f64) -> PyResult<u64> {
        let limit = duration(py, "timeout", seconds)?;
        Ok(self.db.ask(py, admin::BackupBase { limit })?.0)
    }

    /// Records the name, row count and digest of each table of a snapshot.
    fn _record_tables(
        &self,
        py: Python<'_>,
        snapshot: String,
        tables: Vec<(String, u64, String)>,
    ) -> PyResult<()> {
        let table = |(name, rows, digest)| TableChecksum { name, rows, digest };
        let tables = tables.into_iter().map(table).collect();
        self.db.ask(py, admin::RecordTables { snapshot, tables })
    }

    /// Copies a snapshot to another location.
    fn _copy_snapshot<'py>(
        &self,
        py: Python<'py>,
        name: &str,
        to: backup::CopyTarget,
        seconds: f64,
        report: Option<&Bound<'py, PyAny>>,
    ) -> PyResult<Bound<'py, PyDict>> {
        backup::copy_of(py, &self.db, name, to, seconds, report)
    }

    /// The progress of a lazy restore.
    fn _restore_status<'py>(&self, py: Python<'py>) -> PyResult<Option<Bound<'py, PyDict>>> {
        let status = self.db.ask(py, admin::RestoreStatus {})?;
        status
            .map(|status| backup::restore_status(py, &status))
            .transpose()
    }

    /// Waits until a lazy restore is complete.
    #[pyo3(signature = (seconds, report))]
    fn _restore_wait(
        &self,
        py: Python<'_>,
        seconds: Option<f64>,
        report: Option<&Bound<'_, PyAny>>,
    ) -> PyResult<()> {
        backup::restore_wait(py, &self.db, seconds, report)
    }

    /// Records the result of a restore drill as an event.
    fn _note_drill(
        &self,
        py: Python<'_>,
        held: bool,
        detail: String,
        seconds: f64,
    ) -> PyResult<()> {
        let took = duration(py, "window", seconds)?;
        self.db.ask(py, admin::NoteDrill { held, detail, took })
    }

    /// The backup that the cluster was restored from, if any.
    fn _restored<'py>(&self, py: Python<'py>) -> PyResult<Option<Bound<'py, PyDict>>> {
        let plan = self.restored.as_ref();
        plan.map(|plan| backup::plan(py, plan)).transpose()
    }

    fn _window<'py>(&self, py: Python<'py>) -> PyResult<Bound<'py, PyDict>> {
        history::window(py, &self.db)
    }

    fn _abandoned_timelines<'py>(&self, py: Python<'py>) -> PyResult<Vec<Bound<'py, PyDict>>> {
        history::abandoned(py, &self.db)
    }

    fn _set_window(&self, py: Python<'_>, seconds: f64) -> PyResult<()> {
        let hours = || plural(seconds / 3600.0, "hour");
        let window = Duration::try_from_secs_f64(seconds)
            .map_err(|_| invalid_option(py, "window", "0 to 72 hours", hours()))?;
        self.db.ask(py, admin::SetBacktrackWindow { window })
    }

    /// Sets the default parallel query mode and the instance class.
    #[pyo3(signature = (mode, instance_class))]
    fn _set_parallel_query(
        &self,
        py: Python<'_>,
        mode: &str,
        instance_class: Option<String>,
    ) -> PyResult<()> {
        let mode = parse_mode(py, Some(mode))?.unwrap_or_default();
        self.db.parallel_query().set(mode, instance_class);
        Ok(())
    }

    fn _parallel_query(&self) -> (&'static str, Option<String>) {
        let (mode, class) = self.db.parallel_query().get();
        (mode_name(mode), class)
    }

    /// The parallel query counters, under Aurora's names.
    fn _pq_counters(&self, py: Python<'_>) -> PyResult<BTreeMap<String, u64>> {
        let status = self.db.ask(py, admin::PqStatus {})?;
        let not_chosen = self.db.parallel_query().not_chosen();
        let mut counters = BTreeMap::from([
            ("request_attempted".to_owned(), status.attempted),
            ("request_executed".to_owned(), status.executed),
            ("request_failed".to_owned(), status.failed),
            ("request_in_progress".to_owned(), status.in_progress),
            ("pages_pushed_down".to_owned(), status.pages_pushed_down),
            ("bytes_returned".to_owned(), status.bytes_returned),
            ("scan_cache_bytes".to_owned(), status.cache_bytes),
            ("request_not_chosen".to_owned(), not_chosen.values().sum()),
        ]);
        for (reason, count) in not_chosen {
            counters.insert(format!("request_not_chosen_{reason}"), count);
        }
        Ok(counters)
    }

    /// The volume's activity over roughly the given number of recent seconds.
    fn _activity(&self, py: Python<'_>, seconds: u64) -> PyResult<BTreeMap<&'static str, f64>> {
        let period = Duration::from_secs(seconds);
        let activity = self.db.ask(py, admin::Activity { period })?;
        Ok(BTreeMap::from([
            ("seconds", activity.period.as_secs_f64()),
            ("commits", activity.commits as f64),
            ("commit_us", activity.commit_us as f64),
            ("records", activity.records as f64),
            ("writes", activity.writes as f64),
            ("reads", activity.reads as f64),
        ]))
    }

    fn _add_replica(
        &self,
        py: Python<'_>,
        name: Option<String>,
        tier: Option<u8>,
        instance_class: Option<String>,
        region: Option<String>,
    ) -> PyResult<Instance> {
        let spec = ReplicaSpec {
            name,
            tier,
            class: instance_class,
            region,
        };
        Ok(self.handle(self.db.detached(py, |cluster| cluster.add_replica(spec))?))
    }

    /// Removes a replica. Views and transactions that are open on it can still read.
    fn remove_replica(&self, py: Python<'_>, name: &str) -> PyResult<()> {
        self.db.detached(py, |cluster| cluster.remove_replica(name))
    }

    fn _instances(&self, py: Python<'_>) -> PyResult<Vec<Instance>> {
        let cluster = self.db.cluster(py)?;
        let all = cluster.local().map_or_else(
            |_| vec![cluster.instance().into_owned()],
            |local| local.instances(),
        );
        Ok(all.into_iter().map(|found| self.handle(found)).collect())
    }

    fn _instance(&self, py: Python<'_>, name: &str) -> PyResult<Instance> {
        let cluster = self.db.cluster(py)?;
        let found = match cluster.member() {
            Some(member) if member.instance().name() == name => Ok(member.instance().clone()),
            _ => cluster.local().and_then(|local| local.instance(name)),
        };
        Ok(self.handle(found.or_raise(py)?))
    }

    #[pyo3(signature = (names=None))]
    fn _reader(&self, py: Python<'_>, names: Option<Vec<String>>) -> PyResult<Instance> {
        let cluster = self.db.cluster(py)?;
        let chosen = match (cluster, names) {
            (Backend::Member(member), _) => member.instance().clone(),
            (Backend::Local(cluster, _), Some(names)) => {
                cluster.reader_among(&names).or_raise(py)?
            }
            (Backend::Local(cluster, _), None) => cluster.reader(),
        };
        Ok(self.handle(chosen))
    }

    /// The name, kind, listed instances and excluded instances of each custom endpoint.
    fn _endpoint_rules(&self, py: Python<'_>) -> PyResult<Vec<EndpointRule>> {
        let local = self.db.cluster_any(py)?.local();
        Ok(local.map(|local| local.endpoints()).unwrap_or_default())
    }

    fn _set_endpoint_rules(&self, py: Python<'_>, rules: Vec<EndpointRule>) -> PyResult<()> {
        self.db.detached(py, |cluster| cluster.set_endpoints(rules))
    }

    fn _failover(
        &self,
        py: Python<'_>,
        to: Option<String>,
        forced: bool,
    ) -> PyResult<(String, String, f64)> {
        let (db, pending) = (&self.db.session, Mutex::new(None));
        let done = detach(py, || {
            let waiter = Interruptible(&|| signalled(&pending));
            db.fail_over(waiter, &Actor::of_this_thread(), to.as_deref(), forced)
        });
        // One that came too late to end it is raised all the same: it was heard, and comes once.
        if let Some(signal) = pending.into_inner() {
            return Err(signal);
        }
        let done = done.or_raise(py)?;
        Ok((done.from, done.to, done.gap.as_secs_f64()))
    }

    fn _set_choose(&self, py: Python<'_>, choose: Option<Py<PyAny>>) -> PyResult<()> {
        let cluster = self.db.local(py)?;
        cluster.set_writer_chooser(choose.map(crate::cluster::instance::policy));
        Ok(())
    }

    fn _events<'py>(&self, py: Python<'py>) -> PyResult<Bound<'py, PyList>> {
        let events = self.db.ask(py, admin::Events {})?;
        crate::cluster::status::events(py, &events)
    }

    fn _status<'py>(&self, py: Python<'py>) -> PyResult<Bound<'py, PyDict>> {
        let status = self.db.ask(py, admin::Status {})?;
        let out = crate::cluster::status::status_dict(py, &status)?;
        out.set_item("backup", self._backup_status(py)?)?;
        out.set_item("restore", self._restore_status(py)?)?;
        Ok(out)
    }
}

impl Cluster {
    fn handle(&self, instance: Arc<aurora_runtime::Instance>) -> Instance {
        Instance::new(self.db.clone(), instance)
    }

    /// Reads what is durable now. If the cluster goes back meanwhile, the operation is made anew: it reads what is there then, by the
    /// definitions of that moment.
    fn read<'py, O: Operation>(
        &self,
        py: Python<'py>,
        operation: impl Fn() -> PyResult<O>,
    ) -> PyResult<Bound<'py, PyAny>> {
        loop {
            let mut op = operation()?;
            let mut txn = self
                .db
                .run(py, |engine| engine.begin(Mode::ReadOnly { at: None }))?;
            match self.db.run(py, |engine| op.attempt(py, engine, &mut txn)) {
                Err(error) if is_a(py, &error, "HistoryChanged") => {}
                read => return read,
            }
        }
    }
}

/// The LSN at which a view opens, or `None` for the newest. `wait` blocks until the commit `after` is visible.
pub fn read_point(
    db: &Db,
    at: Option<&Bound<'_, PyAny>>,
    after: Option<&Bound<'_, PyAny>>,
    wait: impl FnOnce(Lsn) -> PyResult<()>,
) -> PyResult<Option<Lsn>> {
    if let Some(after) = after {
        if at.is_some() {
            return Err(both_given(after.py(), "view", "at or after"));
        }
        wait(within_window(after.py(), db, lsn_of(db, after, false)?)?)?;
    }
    at.map(|at| moment_of(db, at)).transpose()
}

/// The LSN of a moment that is to be read. A commit and a time stand for where a commit ends; a number may lie within one, and means the
/// one before it.
pub fn moment_of(db: &Db, at: &Bound<'_, PyAny>) -> PyResult<Lsn> {
    let py = at.py();
    let lsn = within_window(py, db, lsn_of(db, at, true)?)?;
    if at.extract::<u64>().is_err() {
        return Ok(lsn);
    }
    db.ask(py, admin::Whole { lsn })
}

/// Refuses an LSN that is no longer kept, or was not given out yet.
pub fn within_window(py: Python<'_>, db: &Db, lsn: Lsn) -> PyResult<Lsn> {
    let cluster = db.cluster(py)?;
    let floor = db.ask(py, admin::Floor {})?;
    if lsn > cluster.engine().published() {
        db.sync(Gil(py)).or_raise(py)?;
    }
    let newest = cluster.engine().published();
    if (floor..=newest).contains(&lsn) {
        return Ok(lsn);
    }
    Err(raise(py, Error::lsn_outside(lsn, floor, newest)))
}

/// The LSN that a commit, an LSN or a time stands for.
pub fn lsn_of(db: &Db, object: &Bound<'_, PyAny>, times: bool) -> PyResult<Lsn> {
    let py = object.py();
    if let Ok(commit) = object.cast::<PyCommit>() {
        return Ok(commit.get().lsn());
    }
    if let Ok(lsn) = object.extract::<u64>() {
        return Ok(Lsn(lsn));
    }
    let types = types(py)?;
    let invalid = |option, expected| Err(invalid_argument(option, expected, object));
    if times && object.is_instance(types.datetime.bind(py))? {
        let aware = !object.call_method0("utcoffset")?.is_none();
        if !aware {
            return invalid("at", "an aware datetime (with tzinfo)");
        }
        let time_us = datetime_us(object, types, true)?;
        return db.ask(py, admin::LsnAt { time_us });
    }
    match times {
        true => invalid("at", "a Commit, an LSN or an aware datetime"),
        false => invalid("after", "a Commit or an LSN"),
    }
}
