//! A stale copy of a cluster's directory is rejected.
//!
//! If the nodes are stored elsewhere, a copy of the home directory points to the same nodes but lacks the end of the
//! shared WAL. Opening it, alongside the original or after a crash, would truncate acknowledged commits.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use aurora_runtime::{Cluster, Error, NodePlacement, OpenOptions};
use aurora_store::{Disk, MemDisk, OpenMode, atomic_file};

use crate::common::{TempDir, accounts, balance, copy_dir, put};

fn options(home: impl AsRef<Path>, nodes: &str) -> OpenOptions {
    let place = |n| NodePlacement {
        az: format!("az{}", n / 2),
        path: format!("{nodes}/{n}").into(),
    };
    OpenOptions {
        segment_bytes: Some(4 << 20),
        nodes: Some((0..6).map(place).collect()),
        ..OpenOptions::at(home.as_ref())
    }
}

fn open(disk: &MemDisk, home: &str) -> Result<Cluster, Error> {
    Cluster::open_on(options(home, "/nodes"), Arc::new(disk.clone()))
}

fn write(cluster: &Cluster, value: i64) {
    put(cluster, &accounts(cluster), &[(1, value)]).unwrap();
}

fn read(cluster: &Cluster) -> i64 {
    balance(cluster, &accounts(cluster), 1).unwrap().unwrap()
}

type Files = Vec<(PathBuf, Vec<u8>)>;

/// The files of the home directory on a disk that nobody writes to.
fn home_files(disk: &MemDisk) -> Files {
    let content = |path: PathBuf| {
        let bytes = atomic_file::read(disk, &path, u64::MAX).unwrap();
        (path.strip_prefix("/db").unwrap().to_owned(), bytes)
    };
    let paths = disk.files(Path::new("/db"));
    paths.into_iter().map(content).collect()
}

fn put_at(disk: &MemDisk, home: &str, files: &Files) {
    let _ = disk.remove_dir_all(Path::new(home));
    for (name, bytes) in files {
        let path = Path::new(home).join(name);
        disk.create_dir_all(path.parent().unwrap()).unwrap();
        let file = disk.open(&path, OpenMode::Create).unwrap();
        file.write_all_at(bytes, 0).unwrap();
    }
}

/// A cluster that is open, and its home as it was one commit ago.
fn copied() -> (MemDisk, Cluster, Files) {
    let disk = MemDisk::faulty();
    let cluster = open(&disk, "/db").unwrap();
    write(&cluster, 1);
    let old = home_files(&disk.crash(0));
    write(&cluster, 2);
    (disk, cluster, old)
}

fn assert_refused(disk: &MemDisk, home: &str) {
    let before = disk.changes();
    let error = open(disk, home).map(drop).unwrap_err().to_string();
    assert!(error.contains("is a stale copy"), "{error}");
    assert_eq!(disk.changes(), before);
}

/// Checks that the stale home is rejected at the original path, and that the current home opens after a move.
fn assert_told_apart(disk: &MemDisk, old: &Files) {
    put_at(disk, "/moved", &home_files(disk));
    put_at(disk, "/db", old);
    assert_refused(disk, "/db");
    assert_eq!(read(&open(disk, "/moved").unwrap()), 2);
}

#[test]
fn a_copy_beside_a_crashed_cluster_is_refused() {
    let (disk, _cluster, old) = copied();
    let disk = disk.crash(0);
    put_at(&disk, "/copy", &old);
    assert_refused(&disk, "/copy");
    assert_eq!(read(&open(&disk, "/db").unwrap()), 2);
}

#[test]
fn a_state_from_before_an_opening_is_refused() {
    let (disk, _cluster, old) = copied();
    let disk = disk.crash(0);
    let _again = open(&disk, "/db").unwrap();
    assert_told_apart(&disk.crash(0), &old);
}

#[test]
fn a_state_from_before_a_flush_is_refused() {
    let (disk, cluster, old) = copied();
    cluster.flush_now().unwrap();
    assert_told_apart(&disk.crash(0), &old);
}

#[test]
fn a_state_from_before_a_close_is_refused() {
    let (disk, cluster, old) = copied();
    cluster.close().unwrap();
    assert_told_apart(&disk, &old);
}

#[test]
fn a_copy_that_lacks_nothing_takes_the_place_of_the_original() {
    let (disk, _cluster, _) = copied();
    let disk = disk.crash(0);
    put_at(&disk, "/copy", &home_files(&disk));
    assert_eq!(read(&open(&disk, "/copy").unwrap()), 2);
    assert_refused(&disk, "/db");
}

/// Losing the end of one zone's WAL is no worse than losing the zone, so it must not be rejected as a stale copy.
#[test]
fn a_log_of_one_zone_may_have_lost_its_end() {
    let disk = MemDisk::faulty();
    (2..6).for_each(|n| disk.set_device(Path::new(&format!("/nodes/{n}")), 10 + n));
    let cluster = open(&disk, "/db").unwrap();
    write(&cluster, 1);
    let old = home_files(&disk.crash(0));
    (2..=20).for_each(|value| write(&cluster, value));
    cluster.close().unwrap();
    put_at(&disk, "/db", &old);
    assert_eq!(read(&open(&disk, "/db").unwrap()), 20);
}

#[test]
fn a_crash_during_an_opening_leaves_a_home_that_opens() {
    for loses_log in [false, true] {
        let disk = MemDisk::faulty();
        for n in (2..6).filter(|_| loses_log) {
            disk.set_device(Path::new(&format!("/nodes/{n}")), 10 + n);
        }
        write(&open(&disk, "/db").unwrap(), 1);
        if loses_log {
            disk.remove_dir_all(Path::new("/db/log")).unwrap();
            disk.sync_dir(Path::new("/db")).unwrap();
        }
        // Each attempt is slow. Sampling is enough, because each relevant state spans the many writes of a manifest
        // update.
        for step in (0..).step_by(13) {
            let disk = disk.crash(0);
            disk.stop_after(step);
            let opened = open(&disk, "/db");
            let again = open(&disk.crash(step), "/db");
            assert_eq!(read(&again.unwrap()), 1, "step {step}");
            if opened.is_ok() {
                break;
            }
        }
    }
}

#[test]
fn beside_an_open_cluster_only_a_copy_with_nodes_of_its_own_opens() {
    let (dir, whole) = (TempDir::new(), TempDir::new());
    let at = |dir: &TempDir, home| options(dir.0.join(home), "../nodes");
    let cluster = Cluster::open(at(&dir, "db")).unwrap();
    write(&cluster, 1);
    copy_dir(&dir.0, &whole.0);
    copy_dir(&dir.0.join("db"), &dir.0.join("copy"));
    for read_only in [false, true] {
        let opened = Cluster::open(OpenOptions {
            read_only,
            ..at(&dir, "copy")
        })
        .map(drop);
        assert!(
            matches!(opened, Err(Error::AlreadyOpen { .. })),
            "{opened:?}"
        );
    }
    write(&cluster, 2);
    assert_eq!(read(&Cluster::open(at(&whole, "db")).unwrap()), 1);
    cluster.close().unwrap();
    assert_eq!(read(&Cluster::open(at(&dir, "db")).unwrap()), 2);
}
