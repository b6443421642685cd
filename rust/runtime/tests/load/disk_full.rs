//! Bulk loads while copies have no room. A record that refers to a blob reaches no copy that lacks the blob.
//!
//! The story: a copy that could not store a blob took the reference to it all the same, and acknowledged it.
//! The blob came when a read asked for it. Until then fewer copies than a write quorum had the rows that a write quorum had
//! acknowledged, and the repair of a lost zone counted that copy as one that has everything (found in review).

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

/// How many files a node has where its blobs are whose names begin so.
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

/// Pushes rows until a blob is stored whose reference is not logged: that comes with the next row. No second one is on its way: it would
/// meet what the test does next.
fn until_a_blob_is_stored(dir: &TempDir, load: &mut BulkLoad) -> i64 {
    let mut rows = 0;
    while load.blobs_waiting() == 0 {
        load.push(&row(rows), &never).unwrap();
        rows += 1;
    }
    eventually("it is stored", || (0..4).all(|node| blobs(dir, node) == 1));
    rows
}

/// A load under way, of which a blob was stored while a zone had no room for blobs. Now it has.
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
        // Whoever says that it has everything has the blobs.
        (4..6)
            .filter(whole)
            .for_each(|node| assert_eq!(blobs(&dir, node), blobs(&dir, 0)));
        (0..6).all(|node| whole(&node))
    });
    assert!(has_bulk(&cluster, &table, rows - 1));
    cluster.close().unwrap();
    // The zone that had no room and one more are all that is left.
    common::remove_dir(dir.0.join("az1"));
    common::remove_dir(node_dir(&dir, 2));
    let cluster = Cluster::open(small(&dir)).unwrap();
    let table = bulky(&cluster);
    (0..rows).for_each(|id| assert!(has_bulk(&cluster, &table, id), "row {id}"));
}

/// Only with the copies that had no room is there a write quorum: the blob is brought, and then they take its reference.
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

/// Pushes rows from `first` on until it is so.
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

/// All copies are complete, and have the same blobs.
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

/// A blob comes in parts; a copy that lacks one of them has no such blob, however sound the others are.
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
    // The copy that has missed it and two others are all that is left.
    common::remove_dir(dir.0.join("az1"));
    common::remove_dir(node_dir(&dir, 2));
    let cluster = Cluster::open(roomy(&dir)).unwrap();
    let table = bulky(&cluster);
    (0..rows).for_each(|id| assert!(has_bulk(&cluster, &table, id), "row {id}"));
}

#[test]
fn a_copy_that_is_lost_in_the_middle_of_a_blob_is_made_anew_with_it() {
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
fn a_load_that_is_given_up_in_the_middle_of_a_blob_leaves_no_file() {
    let dir = TempDir::new();
    let cluster = Cluster::open(roomy(&dir)).unwrap();
    let table = bulky(&cluster);
    let mut load = cluster.bulk_load(&table, 64 << 20, &never).unwrap();
    push_until(&mut load, 0, |_| (0..6).all(|n| unfinished(&dir, n) == 1));
    drop(load);
    assert!((0..6).all(|node| unfinished(&dir, node) + blobs(&dir, node) == 0));
    assert!(!has_bulk(&cluster, &table, 0));
}
