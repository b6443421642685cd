//! A takeover must not kill an unrelated process.
//!
//! The lock file holds the PID of the last owner. Readers share the lock and write no PID. While only a reader holds
//! the lock, the recorded PID may have been reused by any process.

mod common;

use std::process::{Command, Stdio};

use aurora_runtime::{Cluster, Error, OpenOptions};
use common::{TempDir, accounts, put, small};

#[test]
fn a_takeover_kills_no_unrelated_process() {
    let dir = TempDir::new();
    let cluster = Cluster::open(small(&dir)).unwrap();
    put(&cluster, &accounts(&cluster), &[(1, 1)]).unwrap();
    cluster.close().unwrap();
    let mut stranger = Command::new("sleep")
        .arg("60")
        .stdin(Stdio::null())
        .spawn()
        .unwrap();
    std::fs::write(dir.0.join("owner.lock"), format!("{}\n", stranger.id())).unwrap();
    let reader = Cluster::open(OpenOptions {
        read_only: true,
        ..small(&dir)
    })
    .unwrap();
    let refused = Cluster::open(OpenOptions {
        takeover: true,
        ..small(&dir)
    });
    let alive = stranger.try_wait().unwrap().is_none();
    stranger.kill().unwrap();
    stranger.wait().unwrap();
    assert!(alive, "the stranger was ended");
    assert!(
        matches!(refused, Err(Error::AlreadyOpen { .. })),
        "{:?}",
        refused.map(|_| ())
    );
    reader.close().unwrap();
}
