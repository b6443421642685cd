//! What a tail gives up is written down first, goes as whole layers, and is refused from then on.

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
            node.flush_settled(&states(lsn), None).expect("flushed");
        }
    }
    node
}

fn kept() -> [Arc<History>; 1] {
    [Arc::new(History::new(ORIGIN))]
}

/// Above what was given up a group has every record.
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
fn layers_go_that_end_below_and_their_groups_give_no_pages() {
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

/// What a copy is restored with stays, whatever others have.
#[test]
fn what_the_states_do_not_cover_stays() {
    let disk = MemDisk::new();
    let node = filled(&disk);
    node.write_states(&states(15), Lsn(15)).unwrap();
    node.release(Lsn(RECORDS), &kept()).unwrap();
    assert_eq!(node.layers().len(), 3);
    check(&node, "states up to 15");
    // A crash has cut off what came after 30: it counts for nobody.
    let cut = [Arc::new(History::new(ORIGIN).clip(Lsn(30)))];
    node.write_states(&states(RECORDS), Lsn(RECORDS)).unwrap();
    node.release(Lsn(RECORDS), &cut).unwrap();
    assert_eq!(node.layers().len(), 0);
    for group in 0..2 {
        assert_eq!(node.released(PgId(group as u32)), newest_of(group, 30));
    }
}

#[test]
fn a_crash_at_any_moment_leaves_all_that_was_not_given_up() {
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

/// A tail that had passed over a stretch without records refused the group's pages, also to a full copy that nobody else could fill.
/// Found in review.
#[test]
fn who_has_given_up_no_record_still_gives_pages() {
    let node = filled(&MemDisk::new());
    node.release_group(PgId(0), Lsn::NONE).unwrap();
    let export = node.export(PageId(0)..=PageId(1), u64::MAX).unwrap();
    assert!(!export.chains.is_empty());
}
