//! Bulk loads while some copies are out of space. A copy must not accept a record that refers to a blob it lacks.
//!
//! Otherwise fewer copies than a write quorum would hold acknowledged rows, and a repair would treat that copy as
//! complete.

use crate::common;

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use aurora_engine::Table;
use aurora_page::Value;
use aurora_runtime::{BulkLoad, Cluster, NodeState, OpenOptions, OsDisk};
use common::moody::moody;
use common::{TempDir, bulky, eventually, has_bulk, never, node_dir, small};

fn row(id: i64) -> Vec<Value> {
    vec![Value::Int(id), Value::Bytes(vec![id as u8; 3000])]
}

/// Counts the files in a node's blob directory whose names start with `begin`.
fn files(dir: &TempDir, node: usize, begin: &str) -> usize {
    let entries = std::fs::read_dir(node_dir(dir, node).join("blobs"));
    let names = entries.into_iter().flatten().flatten();
    names
        .filter(|entry| entry.file_name().to_string_lossy().starts_with(begin))
        .count()
}

/// How many blobs a node has.
fn blobs(dir: &TempDir, node: usize) -> usize {
    files(dir, node, "blob-")
}

/// How many blobs are being written at a node.
fn unfinished(dir: &TempDir, node: usize) -> usize {
    files(dir, node, "new-")
}

/// Pushes rows until a blob is stored but not yet referenced in the log, which the next row triggers. No second blob is
/// in flight, so the test's next step cannot affect one.
fn until_a_blob_is_stored(dir: &TempDir, load: &mut BulkLoad) -> i64 {
    let mut rows = 0;
    while load.blobs_waiting() == 0 {
        load.push(&row(rows), &never).unwrap();
        rows += 1;
    }
    eventually("it is stored", || (0..4).all(|node| blobs(dir, node) == 1));
    rows
}

/// Starts a load, and stores one blob while a zone is out of space. The zone has space again on return.
fn loading(dir: &TempDir, options: OpenOptions) -> (Cluster, Arc<Table>, BulkLoad, i64) {
    let fifth = moody(Arc::new(OsDisk), node_dir(dir, 4).join("blobs"));
    let sixth = moody(fifth.clone(), node_dir(dir, 5).join("blobs"));
    let full = |on: bool| [&fifth, &sixth].map(|disk| disk.full.store(on, Ordering::Release));
    let cluster = Cluster::open_on(options, sixth.clone()).unwrap();
    let table = bulky(&cluster);
    let mut load = cluster.bulk_load(&table, 64 << 20, &never).unwrap();
    full(true);
    let rows = until_a_blob_is_stored(dir, &mut load);
    assert_eq!((blobs(dir, 4), blobs(dir, 5)), (0, 0));
    full(false);
    (cluster, table, load, rows)
}

#[test]
fn a_copy_without_room_takes_no_reference_without_its_blob() {
    let dir = TempDir::new();
    let (cluster, table, load, rows) = loading(&dir, small(&dir));
    load.finish(&never).unwrap();
    eventually("every copy has everything", || {
        let status = cluster.status();
        let whole = |n: &usize| {
            let node = &status.nodes[*n];
            node.state == NodeState::Healthy && node.complete_to == status.points.vdl
        };
        // A node that reports itself complete must have the blobs.
        (4..6)
            .filter(whole)
            .for_each(|node| assert_eq!(blobs(&dir, node), blobs(&dir, 0)));
        (0..6).all(|node| whole(&node))
    });
    assert!(has_bulk(&cluster, &table, rows - 1));
    cluster.close().unwrap();
    // Keep only the zone that was full, and one more node.
    common::remove_dir(dir.0.join("az1"));
    common::remove_dir(node_dir(&dir, 2));
    let cluster = Cluster::open(small(&dir)).unwrap();
    let table = bulky(&cluster);
    (0..rows).for_each(|id| assert!(has_bulk(&cluster, &table, id), "row {id}"));
}

/// The write quorum needs the copies that were full, so they must receive the blob and then its reference.
#[test]
fn a_reference_waits_for_its_blob_where_a_quorum_needs_the_copy() {
    let dir = TempDir::new();
    let options = OpenOptions {
        rebuild_after: Duration::from_secs(3600),
        ..small(&dir)
    };
    let (cluster, _, load, rows) = loading(&dir, options);
    common::remove_dir(dir.0.join("az1"));
    load.finish(&never).unwrap();
    let stored: Vec<usize> = (2..6).map(|node| blobs(&dir, node)).collect();
    assert!(
        stored[0] > 0 && stored.iter().all(|blobs| *blobs == stored[0]),
        "a write quorum has acknowledged them: {stored:?}"
    );
    drop(cluster);
    common::remove_dir(node_dir(&dir, 2));
    let cluster = Cluster::open(small(&dir)).unwrap();
    let table = bulky(&cluster);
    (0..rows).for_each(|id| assert!(has_bulk(&cluster, &table, id), "row {id}"));
}

/// Segments with room for blobs of many parts.
fn roomy(dir: &TempDir) -> OpenOptions {
    OpenOptions {
        segment_bytes: Some(64 << 20),
        ..OpenOptions::at(&dir.0)
    }
}

/// Pushes rows from `first` on until the condition holds.
fn push_until(load: &mut BulkLoad, first: i64, holds: impl Fn(&BulkLoad) -> bool) -> i64 {
    let mut rows = first;
    while !holds(load) {
        for id in rows..rows + 100 {
            load.push(&row(id), &never).unwrap();
        }
        rows += 100;
    }
    rows
}

/// Waits until all copies are complete and have the same blobs.
fn all_have_everything(cluster: &Cluster, dir: &TempDir) {
    eventually("every copy has everything", || {
        let status = cluster.status();
        status.nodes.iter().enumerate().all(|(n, node)| {
            node.state == NodeState::Healthy
                && node.complete_to == status.points.vdl
                && blobs(dir, n) == blobs(dir, 0)
        })
    });
    assert!(blobs(dir, 0) > 1);
    assert!((0..6).all(|node| unfinished(dir, node) == 0));
}

/// A blob is sent in parts. A copy that misses one part must treat the whole blob as missing.
#[test]
fn a_copy_that_misses_a_part_gets_the_whole_blob_from_its_peers() {
    let dir = TempDir::new();
    let fifth = moody(Arc::new(OsDisk), node_dir(&dir, 4).join("blobs"));
    let cluster = Cluster::open_on(roomy(&dir), fifth.clone()).unwrap();
    let table = bulky(&cluster);
    let mut load = cluster.bulk_load(&table, 64 << 20, &never).unwrap();
    let rows = push_until(&mut load, 0, |_| (0..6).all(|n| unfinished(&dir, n) == 1));
    fifth.read_only.store(true, Ordering::Release);
    let rows = push_until(&mut load, rows, |_| unfinished(&dir, 4) == 0);
    assert!(
        (0..4).all(|node| unfinished(&dir, node) == 1),
        "the others go on"
    );
    fifth.read_only.store(false, Ordering::Release);
    let rows = push_until(&mut load, rows, |load| load.blobs_waiting() > 0);
    eventually("it is stored", || (0..4).all(|node| blobs(&dir, node) == 1));
    assert_eq!(blobs(&dir, 4), 0);
    load.finish(&never).unwrap();
    all_have_everything(&cluster, &dir);
    cluster.close().unwrap();
    // Keep only the copy that missed the part, and two others.
    common::remove_dir(dir.0.join("az1"));
    common::remove_dir(node_dir(&dir, 2));
    let cluster = Cluster::open(roomy(&dir)).unwrap();
    let table = bulky(&cluster);
    (0..rows).for_each(|id| assert!(has_bulk(&cluster, &table, id), "row {id}"));
}

#[test]
fn a_copy_that_is_lost_in_the_middle_of_a_blob_is_rebuilt_with_it() {
    let dir = TempDir::new();
    let cluster = Cluster::open(roomy(&dir)).unwrap();
    let table = bulky(&cluster);
    let mut load = cluster.bulk_load(&table, 64 << 20, &never).unwrap();
    let rows = push_until(&mut load, 0, |_| (0..6).all(|n| unfinished(&dir, n) == 1));
    common::remove_dir(node_dir(&dir, 3));
    let rows = push_until(&mut load, rows, |load| load.blobs_waiting() > 0);
    let rows = push_until(&mut load, rows, |load| load.blobs_waiting() == 0);
    load.finish(&never).unwrap();
    all_have_everything(&cluster, &dir);
    (0..rows)
        .step_by(7)
        .for_each(|id| assert!(has_bulk(&cluster, &table, id), "row {id}"));
}

#[test]
fn a_load_that_is_aborted_in_the_middle_of_a_blob_leaves_no_file() {
    let dir = TempDir::new();
    let cluster = Cluster::open(roomy(&dir)).unwrap();
    let table = bulky(&cluster);
    let mut load = cluster.bulk_load(&table, 64 << 20, &never).unwrap();
    push_until(&mut load, 0, |_| (0..6).all(|n| unfinished(&dir, n) == 1));
    drop(load);
    assert!((0..6).all(|node| unfinished(&dir, node) + blobs(&dir, node) == 0));
    assert!(!has_bulk(&cluster, &table, 0));
}
