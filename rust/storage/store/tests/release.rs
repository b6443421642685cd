//! Truncating a log-only copy first persists the truncation point, then deletes whole layers. Page reads fail from then
//! on.

use crate::common;

use std::sync::Arc;

use aurora_page::{Lsn, PageId};
use aurora_proto::CopyState;
use aurora_redo::{History, PgId};
use aurora_store::{MemDisk, NodeConfig, NodeStore, StoreError};
use common::*;

const PAGES_OF_A_GROUP: u64 = 4;
const RECORDS: u64 = 40;
const IN_A_LAYER: u64 = 10;

fn two_groups() -> NodeConfig {
    NodeConfig {
        segment_pages: PAGES_OF_A_GROUP,
        ..config()
    }
}

fn states(scl: u64) -> Vec<CopyState> {
    let of = |pg| CopyState {
        pg: PgId(pg),
        ..state(1, scl)
    };
    vec![of(0), of(1)]
}

/// The groups take turns, three records each.
fn group_of(lsn: u64) -> u64 {
    lsn / 3 % 2
}

fn newest_of(group: u64, upto: u64) -> Lsn {
    Lsn((1..=upto)
        .rev()
        .find(|lsn| group_of(*lsn) == group)
        .unwrap())
}

fn filled(disk: &MemDisk) -> NodeStore {
    let node = new_node(disk, two_groups());
    for lsn in 1..=RECORDS {
        let page = group_of(lsn) * PAGES_OF_A_GROUP + lsn % PAGES_OF_A_GROUP;
        node.ingest(batch(vec![raw_record(lsn, page, b"op")]));
        if lsn % IN_A_LAYER == 0 {
            node.flush_with_skip_hint(&states(lsn), None)
                .expect("flushed");
        }
    }
    node
}

fn kept() -> [Arc<History>; 1] {
    [Arc::new(History::new(ORIGIN))]
}

/// Asserts that each group has every record above its truncation point.
fn check(node: &NodeStore, about: &str) {
    for group in 0..2 {
        let pg = PgId(group as u32);
        let released = node.released(pg);
        let found = node.records(pg, released, Lsn::MAX, u64::MAX);
        let found: Vec<u64> = found.expect("readable").iter().map(|r| r.lsn.0).collect();
        let expected = (released.0 + 1..=RECORDS).filter(|lsn| group_of(*lsn) == group);
        assert_eq!(found, expected.collect::<Vec<_>>(), "{about}, {pg}");
    }
}

#[test]
fn truncation_deletes_old_layers_and_rejects_page_reads() {
    let disk = MemDisk::new();
    let node = filled(&disk);
    assert_eq!(node.release(Lsn(9), &kept()).unwrap(), 0, "no layer ends");
    assert!(node.release(Lsn(25), &kept()).unwrap() > 0);
    for node in [node, open_node(&disk, two_groups())] {
        assert_eq!(node.layers().len(), 2);
        for group in 0..2 {
            assert_eq!(node.released(PgId(group as u32)), newest_of(group, 20));
        }
        check(&node, "released up to 20");
        let page = PageId(PAGES_OF_A_GROUP);
        let read = node.materialise(page, Lsn(RECORDS), &kept()[0]);
        assert!(matches!(read, Err(StoreError::Released { .. })), "{read:?}");
        let scanned = node.scan_page(page, Lsn(RECORDS), &kept()[0]);
        assert!(matches!(scanned, Err(StoreError::Released { .. })));
        let export = node.export(PageId(0)..=PageId(1), u64::MAX);
        assert!(matches!(export, Err(StoreError::Released { .. })));
    }
}

/// Records that a restart needs to rebuild the copy's state are kept, even if the full copies have them.
#[test]
fn what_the_states_do_not_cover_stays() {
    let disk = MemDisk::new();
    let node = filled(&disk);
    node.write_states(&states(15), Lsn(15)).unwrap();
    node.release(Lsn(RECORDS), &kept()).unwrap();
    assert_eq!(node.layers().len(), 3);
    check(&node, "states up to 15");
    // A recovery truncated the timeline at 30, so later records do not raise the truncation point.
    let cut = [Arc::new(History::new(ORIGIN).clip(Lsn(30)))];
    node.write_states(&states(RECORDS), Lsn(RECORDS)).unwrap();
    node.release(Lsn(RECORDS), &cut).unwrap();
    assert_eq!(node.layers().len(), 0);
    for group in 0..2 {
        assert_eq!(node.released(PgId(group as u32)), newest_of(group, 30));
    }
}

#[test]
fn a_crash_keeps_all_records_above_the_truncation_point() {
    for stop in 0..40 {
        let disk = MemDisk::faulty();
        let node = filled(&disk);
        disk.stop_after(stop);
        let _ = node.release(Lsn(25), &kept());
        for seed in 0..4 {
            let left = disk.crash(seed);
            let about = format!("stopped after {stop} changes, seed {seed}");
            check(&open_node(&left, two_groups()), &about);
        }
    }
}

/// A log-only copy that has truncated no record must still export pages. It may be the only source for a full copy.
#[test]
fn an_untruncated_copy_still_exports_pages() {
    let node = filled(&MemDisk::new());
    node.release_group(PgId(0), Lsn::NONE).unwrap();
    let export = node.export(PageId(0)..=PageId(1), u64::MAX).unwrap();
    assert!(!export.chains.is_empty());
}
