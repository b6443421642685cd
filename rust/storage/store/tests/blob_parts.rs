//! A blob that is written in parts appears atomically.

use crate::common;

use std::sync::Arc;

use aurora_redo::BlobId;
use aurora_store::{
    BlobLayout, BlobPart, BlobRun, Disk, MemDisk, NodeStore, OpenMode, atomic_file,
};
use bytes::Bytes;
use common::*;

const BLOB: BlobId = BlobId(3);
const PARTS: usize = 4;

/// The pages of a part; no two are equal.
fn pages(part: usize) -> Vec<Bytes> {
    let page = |n| Bytes::from(vec![(part * 50 + n) as u8; 600 + 90 * part + n]);
    (0..20 + part).map(page).collect()
}

fn all() -> Vec<Bytes> {
    (0..PARTS).flat_map(pages).collect()
}

fn laid_out() -> (BlobLayout, Vec<BlobPart>) {
    let mut layout = BlobLayout::default();
    let parts = (0..PARTS).map(|part| layout.add(&pages(part))).collect();
    (layout, parts)
}

fn files(disk: &MemDisk) -> usize {
    disk.files(&node_dir().join("blobs")).len()
}

fn blob_file(disk: &MemDisk) -> Vec<u8> {
    let path = node_dir().join(format!("blobs/blob-{:032x}", BLOB.0));
    atomic_file::read(disk, &path, u64::MAX).expect("open")
}

fn write(node: &NodeStore) -> Result<(), aurora_store::StoreError> {
    let (layout, parts) = laid_out();
    let writer = node.begin_blob(BLOB)?;
    for part in &parts {
        writer.write(part)?;
    }
    writer.finish(&layout, 1).map(drop)
}

#[test]
fn parts_in_any_order_make_the_same_file_as_all_pages_at_once() {
    let disks = [MemDisk::new(), MemDisk::new()];
    let [whole, parted] = disks.each_ref().map(|disk| new_node(disk, config()));
    whole.put_blob(BLOB, 1, &all()).expect("stored");
    let (layout, parts) = laid_out();
    assert_eq!(layout.pages() as usize, all().len());
    let writer = parted.begin_blob(BLOB).expect("begun");
    for part in [2, 0, 3, 1] {
        writer.write(&parts[part]).expect("written");
        assert!(!parted.has_blob(BLOB) && parted.blobs().expect("listed").is_empty());
    }
    let stored = writer.finish(&layout, 1).expect("finished");
    assert_eq!(stored.blob(), BLOB);
    let [one, other] = disks.each_ref().map(blob_file);
    assert!(one == other);
    assert_eq!(parted.blob_pages(BLOB).expect("pages"), all());
}

#[test]
fn runs_of_another_copy_make_the_same_file() {
    let disks = [MemDisk::new(), MemDisk::new()];
    let [giver, taker] = disks.each_ref().map(|disk| new_node(disk, config()));
    giver.put_blob(BLOB, 1, &all()).expect("stored");
    let writer = taker.begin_blob(BLOB).expect("begun");
    let (mut layout, mut run, mut runs) = (BlobLayout::default(), BlobRun::default(), 0);
    while runs == 0 || !run.is_empty() {
        let read = giver.read_blob_run(BLOB, layout.pages(), 5_000, &mut run);
        read.expect("a run");
        writer.append(&mut layout, &run).expect("written");
        runs += 1;
    }
    assert!(runs > 10, "{runs}");
    writer.finish_checked(&layout, 1).expect("finished");
    let [one, other] = disks.each_ref().map(blob_file);
    assert!(one == other);
}

#[test]
fn a_crash_at_every_io_leaves_all_of_a_blob_or_nothing() {
    let changes = {
        let disk = MemDisk::faulty();
        let node = new_node(&disk, config());
        let before = disk.changes();
        write(&node).expect("written");
        disk.changes() - before
    };
    let mut whole = 0;
    for stop in 0..=changes {
        for seed in 0..8 {
            let disk = MemDisk::faulty();
            let node = new_node(&disk, config());
            disk.stop_after(stop);
            let written = write(&node);
            assert_eq!(written.is_ok(), stop == changes, "stop {stop}");
            let crashed = disk.crash(seed);
            let node = open_node(&crashed, config());
            // The temporary file is gone in every case.
            assert_eq!(files(&crashed), usize::from(node.has_blob(BLOB)));
            if node.has_blob(BLOB) {
                whole += 1;
                assert_eq!(node.blob_pages(BLOB).expect("its pages"), all());
                node.check_blob(BLOB).expect("sound");
            } else {
                assert!(written.is_err(), "stop {stop}, seed {seed}");
            }
            write(&node).expect("another try");
            assert_eq!(node.blob_pages(BLOB).expect("its pages"), all());
        }
    }
    assert!(whole >= 8);
}

#[test]
fn an_aborted_blob_leaves_no_file() {
    let disk = MemDisk::new();
    let node = new_node(&disk, config());
    let (layout, parts) = laid_out();
    let writer = node.begin_blob(BLOB).expect("begun");
    writer.write(&parts[0]).expect("written");
    assert_eq!(files(&disk), 1);
    drop(writer);
    assert_eq!(files(&disk), 0);
    // After the disk fills up midway, the partial file is removed.
    let writer = node.begin_blob(BLOB).expect("begun");
    writer.write(&parts[0]).expect("written");
    disk.set_capacity(Some(disk.used_bytes() + 100));
    writer.write(&parts[1]).expect_err("no room");
    drop(writer);
    assert_eq!(files(&disk), 0);
    disk.set_capacity(None);
    // The pages fit, but the table does not.
    let writer = node.begin_blob(BLOB).expect("begun");
    for part in &parts {
        writer.write(part).expect("written");
    }
    disk.set_capacity(Some(disk.used_bytes()));
    writer.finish(&layout, 1).expect_err("no room");
    assert_eq!(files(&disk), 0);
    assert!(!node.has_blob(BLOB));
}

/// A blob arrives from a peer while the load is still writing the same blob. The two writers must not interfere.
#[test]
fn two_may_write_the_same_blob_at_once() {
    let disk = MemDisk::new();
    let node = new_node(&disk, config());
    let (layout, parts) = laid_out();
    let writer = node.begin_blob(BLOB).expect("begun");
    writer.write(&parts[0]).expect("written");
    write(&node).expect("the other one");
    for part in &parts[1..] {
        writer.write(part).expect("written");
    }
    assert_eq!(node.blob_pages(BLOB).expect("its pages"), all());
    writer.finish(&layout, 1).expect("finished");
    assert_eq!(node.blob_pages(BLOB).expect("its pages"), all());
    assert_eq!(files(&disk), 1);
}

/// A scrub stays within its budget, even for a blob many times that size.
#[test]
fn a_scrub_reads_a_blob_a_little_at_a_time() {
    let disk = MemDisk::new();
    let node = new_node(&disk, config());
    write(&node).expect("written");
    let other = BlobId(BLOB.0 + 1);
    node.put_blob(other, 1, &all()).expect("written");
    let bytes: usize = all().iter().map(Bytes::len).sum();
    let round = |found: &[BlobId]| {
        let (mut read, mut damaged, mut steps) = (0, Vec::new(), 0);
        loop {
            let report = node.scrub(2_000).expect("scrubbed");
            assert!(report.bytes < 4_000, "{}", report.bytes);
            read += report.bytes;
            damaged.extend(report.blobs);
            steps += 1;
            if report.finished {
                break;
            }
        }
        assert_eq!(damaged, found);
        (read, steps)
    };
    let (read, steps) = round(&[]);
    assert!(read >= 2 * bytes as u64 && steps > bytes / 2_000, "{steps}");
    let last = disk.files(&node_dir().join("blobs"))[0].clone();
    disk.flip(&last, bytes as u64, 1).expect("flipped");
    round(&[BLOB]);
    write(&node).expect("rewritten");
    round(&[]);
}

#[test]
fn damage_in_any_part_is_found() {
    let disk = MemDisk::new();
    let node = new_node(&disk, config());
    write(&node).expect("written");
    let arc: Arc<dyn Disk> = Arc::new(disk.clone());
    let path = disk.files(&node_dir().join("blobs"))[0].clone();
    let len = arc.open(&path, OpenMode::Read).expect("open").len();
    for at in (0..len.expect("len")).step_by(997) {
        disk.flip(&path, at, 1).expect("flipped");
        assert!(!node.has_durable_blob(BLOB).expect("looked"), "byte {at}");
        assert_eq!(node.scrub(u64::MAX).expect("scrubbed").blobs, [BLOB]);
        write(&node).expect("rewritten");
        assert!(node.has_durable_blob(BLOB).expect("looked"));
    }
}
