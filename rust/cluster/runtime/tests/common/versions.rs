//! A workload that rewrites a few rows many times. It fills disks, and checks that each row has its newest version.

use std::sync::Arc;

use aurora_engine::{Mode, Table};
use aurora_page::{Lsn, Value};
use aurora_runtime::{Cluster, Error};

use crate::common::{bulky, never};

/// How many rows there are.
pub const IDS: i64 = 8;
/// The size of each row's value.
pub const ROW_BYTES: usize = 2_000;

/// Incompressible bytes that differ for each version.
fn bytes(id: i64, version: u64) -> Vec<u8> {
    let mut seed = (id as u64) << 32 | version;
    let byte = |_| {
        seed = seed.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
        (seed >> 33) as u8
    };
    (0..ROW_BYTES).map(byte).collect()
}

/// Writes versions of rows in one commit.
fn write(cluster: &Cluster, table: &Arc<Table>, rows: &[(i64, u64)]) -> Result<Lsn, Error> {
    cluster.check_writable()?;
    let mut txn = cluster.run(&never, |engine| engine.begin(Mode::ReadWrite))?;
    for (id, version) in rows {
        let row = vec![Value::Int(*id), Value::Bytes(bytes(*id, *version))];
        cluster.run(&never, |engine| engine.upsert(&mut txn, table, row.clone()))?;
    }
    let now = cluster.now_us();
    let commit = cluster.run(&never, |engine| engine.commit(&mut txn, now, None))?;
    cluster.wait_durable(commit.lsn, &never)?;
    Ok(commit.lsn)
}

fn read(cluster: &Cluster, id: i64) -> Vec<u8> {
    let table = bulky(cluster);
    let begin = |engine: &aurora_engine::Engine<_>| engine.begin(Mode::ReadOnly { at: None });
    let txn = cluster.run(&never, begin).unwrap();
    let key = table.key(&[Value::Int(id)]).unwrap();
    let found = cluster.run(&never, |engine| {
        let found = engine.get(&txn, &table, &key)?;
        found.map(|view| view.values()).transpose()
    });
    match found.unwrap().unwrap().swap_remove(1) {
        Value::Bytes(bytes) => bytes,
        other => panic!("expected bytes, got {other:?}"),
    }
}

/// Which version of each row was written last.
#[derive(Default)]
pub struct Versions([u64; IDS as usize]);

impl Versions {
    /// Version 1 of every row.
    pub fn first() -> Versions {
        Versions([1; IDS as usize])
    }

    /// Writes the next version of a row. A failed commit may still have been applied, so a retry writes the same
    /// version.
    pub fn next(&mut self, cluster: &Cluster, id: i64) -> Result<(), Error> {
        let version = self.0[id as usize] + 1;
        write(cluster, &bulky(cluster), &[(id, version)])?;
        self.0[id as usize] = version;
        Ok(())
    }

    /// Writes the next version of all rows in one commit, and returns its LSN.
    pub fn next_of_all(&mut self, cluster: &Cluster) -> Result<Lsn, Error> {
        let next = self.0.map(|version| version + 1);
        let rows: Vec<(i64, u64)> = (0..IDS).zip(next).collect();
        let lsn = write(cluster, &bulky(cluster), &rows)?;
        self.0 = next;
        Ok(lsn)
    }

    pub fn check(&self, cluster: &Cluster, ids: impl Iterator<Item = i64>) {
        for id in ids {
            let version = self.0[id as usize];
            assert!(
                read(cluster, id) == bytes(id, version),
                "row {id}, version {version}"
            );
        }
    }
}

/// The largest node's bytes in layers and blobs.
pub fn node_bytes(cluster: &Cluster) -> u64 {
    let nodes = cluster.status().nodes;
    nodes.iter().map(|node| node.bytes).max().unwrap()
}
