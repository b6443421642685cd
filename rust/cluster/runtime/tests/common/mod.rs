//! Shared helpers of the runtime tests: sample tables, and functions to write and read them.

#![allow(dead_code, reason = "each test binary uses a part")]

pub mod moody;
pub mod places;
pub mod seeds;

use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::time::{Duration, Instant};

use aurora_engine::{Commit, Mode, Table, Txn};
use aurora_page::{Column, DataType, Lsn, Schema, Value};
use aurora_runtime::{Cluster, Error, NodeState, OpenOptions};

/// An interrupt callback that never fires.
pub fn never() -> bool {
    false
}

/// A directory that is removed when the test ends.
pub struct TempDir(pub PathBuf);

impl TempDir {
    pub fn new() -> TempDir {
        static NEXT: AtomicU32 = AtomicU32::new(0);
        let n = NEXT.fetch_add(1, Ordering::Relaxed);
        let path = std::env::temp_dir().join(format!("aurora-runtime-{}-{n}", std::process::id()));
        let _ = std::fs::remove_dir_all(&path);
        TempDir(path)
    }
}

impl Drop for TempDir {
    fn drop(&mut self) {
        let _ = std::fs::remove_dir_all(&self.0);
    }
}

/// Small segments, so that files stay small and volumes grow.
pub fn small(dir: &TempDir) -> OpenOptions {
    OpenOptions {
        segment_bytes: Some(4 << 20),
        ..OpenOptions::at(&dir.0)
    }
}

/// The same options, but a lost node or WAL stays lost until `repair_now` or the next open.
pub fn without_rebuilds(options: OpenOptions) -> OpenOptions {
    OpenOptions {
        rebuild_after: Duration::MAX,
        ..options
    }
}

pub fn schema() -> Schema {
    let columns = vec![
        Column::new(0, "id", DataType::Int64, false),
        Column::new(1, "owner", DataType::Text, true),
        Column::new(2, "balance", DataType::Int64, false),
    ];
    Schema::keyed_by_first(1, columns).unwrap()
}

pub fn accounts(cluster: &Cluster) -> Arc<Table> {
    durable_table(cluster, "accounts", &schema(), cluster.now_us())
}

/// Creates a table unless it exists, and waits until it is durable.
pub fn durable_table(cluster: &Cluster, name: &str, schema: &Schema, now_us: i64) -> Arc<Table> {
    let created = cluster.run(&never, |engine| {
        engine.create_table(name, schema.clone(), true, now_us)
    });
    let (table, commit) = created.unwrap();
    if let Some(commit) = commit {
        cluster.wait_durable(commit.lsn, &never).unwrap();
    }
    table
}

pub fn row(id: i64, balance: i64) -> Vec<Value> {
    vec![
        Value::Int(id),
        Value::Text(format!("owner {id}")),
        Value::Int(balance),
    ]
}

/// Writes rows in one transaction, and waits until it is durable.
pub fn put(cluster: &Cluster, table: &Arc<Table>, rows: &[(i64, i64)]) -> Result<Commit, Error> {
    cluster.check_writable()?;
    let mut txn = cluster.run(&never, |engine| engine.begin(Mode::ReadWrite))?;
    for &(id, balance) in rows {
        cluster.run(&never, |engine| {
            engine.upsert(&mut txn, table, row(id, balance))
        })?;
    }
    let now = cluster.now_us();
    let commit = cluster.run(&never, |engine| engine.commit(&mut txn, now, None))?;
    cluster.wait_durable(commit.lsn, &never)?;
    Ok(commit)
}

pub fn balance(cluster: &Cluster, table: &Arc<Table>, id: i64) -> Result<Option<i64>, Error> {
    let txn = cluster.run(&never, |engine| engine.begin(Mode::ReadOnly { at: None }))?;
    balance_in(cluster, table, &txn, id)
}

/// A balance as of an LSN.
pub fn balance_at(
    cluster: &Cluster,
    table: &Arc<Table>,
    id: i64,
    at: Lsn,
) -> Result<Option<i64>, Error> {
    let txn = cluster.begin_at(at, &never)?;
    balance_in(cluster, table, &txn, id)
}

/// A balance as a transaction sees it.
pub fn balance_in(
    cluster: &Cluster,
    table: &Arc<Table>,
    txn: &Txn,
    id: i64,
) -> Result<Option<i64>, Error> {
    let key = table.key(&[Value::Int(id)])?;
    let found = cluster.run(&never, |engine| {
        engine
            .get(txn, table, &key)?
            .map(|view| view.values())
            .transpose()
    })?;
    Ok(found.map(|values| match values[2] {
        Value::Int(balance) => balance,
        ref other => panic!("expected an integer, got {other:?}"),
    }))
}

/// The directory of a node, from 0, as a cluster lays them out by default.
pub fn node_dir(dir: &TempDir, node: usize) -> PathBuf {
    dir.0.join(format!("az{}/node{}", node / 2 + 1, node + 1))
}

/// The state of each node, in order.
pub fn states(cluster: &Cluster) -> Vec<NodeState> {
    cluster
        .status()
        .nodes
        .iter()
        .map(|node| node.state)
        .collect()
}

/// A lower bound on the size of a fully preallocated WAL file, which is up to 16 MiB in whole stripes.
pub const LOG_FILE_BYTES: u64 = 16_000_000;

/// The timeout for background work, long enough for a loaded machine.
pub const WITHIN: Duration = Duration::from_secs(240);

/// Polls until the condition holds. Panics after [`WITHIN`].
pub fn eventually(what: &str, mut holds: impl FnMut() -> bool) {
    let started = Instant::now();
    while !holds() {
        assert!(started.elapsed() < WITHIN, "not within {WITHIN:?}: {what}");
        std::thread::sleep(Duration::from_millis(5));
    }
}

/// Sets a stop flag when it is dropped. Without it, a failed assertion would leave a scope waiting for its threads for
/// ever.
pub struct StopOnDrop<'a>(pub &'a AtomicBool);

impl Drop for StopOnDrop<'_> {
    fn drop(&mut self) {
        self.0.store(true, Ordering::Release);
    }
}

/// A table whose rows fill the log.
pub fn bulky(cluster: &Cluster) -> Arc<Table> {
    let schema =
        Schema::not_null(&[("id", DataType::Int64), ("bytes", DataType::Bytes)], 1).unwrap();
    durable_table(cluster, "bulky", &schema, 1)
}

/// Writes 60 KB in one transaction.
pub fn put_bulk(cluster: &Cluster, table: &Arc<Table>, id: i64) -> Result<(), Error> {
    // A value that the row has already would not be written again.
    put_seeded_bulk(cluster, table, id, (cluster.vdl().0 << 20) ^ id as u64)
}

/// Like [`put_bulk`], with a value that depends only on `seed`.
pub fn put_seeded_bulk(
    cluster: &Cluster,
    table: &Arc<Table>,
    id: i64,
    mut seed: u64,
) -> Result<(), Error> {
    cluster.check_writable()?;
    let mut txn = cluster.run(&never, |engine| engine.begin(Mode::ReadWrite))?;
    // Incompressible bytes.
    let bytes = (0..60_000).map(|_| {
        seed = seed.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
        (seed >> 33) as u8
    });
    let row = vec![Value::Int(id), Value::Bytes(bytes.collect())];
    cluster.run(&never, |engine| engine.upsert(&mut txn, table, row.clone()))?;
    let commit = cluster.run(&never, |engine| engine.commit(&mut txn, 1, None))?;
    cluster.wait_durable(commit.lsn, &never)
}

/// Writes enough that a WAL of two or more nodes is prepared in full, with a spare file.
pub fn outgrow_new_wals(cluster: &Cluster) {
    let table = bulky(cluster);
    (0..40).for_each(|_| put_bulk(cluster, &table, -1).unwrap());
}

/// Whether a row of a bulky table is there.
pub fn has_bulk(cluster: &Cluster, table: &Arc<Table>, id: i64) -> bool {
    let txn = begin(cluster, Mode::ReadOnly { at: None });
    let key = table.key(&[Value::Int(id)]).unwrap();
    cluster
        .run(&never, |engine| engine.get(&txn, table, &key))
        .unwrap()
        .is_some()
}

/// Removes a directory, retrying if the cluster creates files in it meanwhile.
pub fn remove_dir(path: impl AsRef<std::path::Path>) {
    for _ in 0..1000 {
        match std::fs::remove_dir_all(&path) {
            Err(error) if error.kind() == std::io::ErrorKind::DirectoryNotEmpty => {}
            done => return done.unwrap(),
        }
    }
    panic!("{} does not get empty", path.as_ref().display());
}

/// Renames a directory, and returns the new path. Its nodes are lost only when their files are deleted. Deleting them
/// under the new path cannot remove files that a rebuild creates under the old one.
pub fn move_aside(path: PathBuf) -> PathBuf {
    let aside = path.with_extension("aside");
    std::fs::rename(path, &aside).unwrap();
    aside
}

/// Copies a directory, replacing `to`. Files deleted during the copy are skipped.
pub fn copy_dir(from: &std::path::Path, to: &std::path::Path) {
    let _ = std::fs::remove_dir_all(to);
    std::fs::create_dir_all(to).unwrap();
    for entry in std::fs::read_dir(from).unwrap() {
        let entry = entry.unwrap();
        let (from, to) = (entry.path(), to.join(entry.file_name()));
        if from.is_dir() {
            copy_dir(&from, &to);
        } else if let Err(error) = std::fs::copy(from, to) {
            assert_eq!(error.kind(), std::io::ErrorKind::NotFound);
        }
    }
}

pub fn caught_up(cluster: &Cluster) {
    eventually("every copy has everything", || {
        let status = cluster.status();
        let whole = |node: &aurora_runtime::NodeStatus| {
            node.state == NodeState::Healthy && node.complete_to == status.points.vdl
        };
        status.nodes.iter().all(whole)
    });
}

pub fn commit_some(cluster: &Cluster, from: i64, count: i64) {
    let table = accounts(cluster);
    for id in from..from + count {
        put(cluster, &table, &[(id, id)]).unwrap();
    }
}

pub fn begin(cluster: &Cluster, mode: Mode) -> Txn {
    cluster.run(&never, |engine| engine.begin(mode)).unwrap()
}
