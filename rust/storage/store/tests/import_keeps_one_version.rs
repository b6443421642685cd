//! A copy that imports pages stores only what its layers lack.

use crate::common;

use aurora_page::{Lsn, PageId};
use aurora_redo::{History, Op, PgId};
use aurora_store::{Disk, Export, LayerKind, MemDisk, NodeStore, OpenMode};
use common::*;

const PAGES: u64 = 4;
const VDL: u64 = 2_000;

/// Two copies with images and records. The second has only the records up to `received`.
fn copies(disks: &[MemDisk; 2], received: u64) -> [NodeStore; 2] {
    let nodes = disks.each_ref().map(|disk| new_node(disk, config()));
    let (mut writer, mut rng) = (Writer::new(), Rng(5));
    for lsn in 1..=VDL {
        let records = batch(vec![writer.some(lsn % PAGES, &mut rng)]);
        for node in &nodes[..if lsn <= received { 2 } else { 1 }] {
            node.ingest(records.clone());
            if lsn % 500 == 0 {
                node.flush(&[]).expect("flushed");
                while node.compact(1 << 20, &roots(lsn, 0)).expect("compacted") > 0 {}
            }
        }
    }
    let has_images = |node: &NodeStore| node.layers().iter().any(|l| l.kind == LayerKind::Image);
    assert!(nodes.iter().all(has_images));
    nodes
}

fn all_of(node: &NodeStore) -> Export {
    (node.export(PageId(0)..=PageId(PAGES), u64::MAX)).expect("exported")
}

fn assert_same_pages(source: &NodeStore, target: &NodeStore) {
    let history = History::new(ORIGIN);
    for page in (0..PAGES).map(PageId) {
        for lsn in [700, 1_400, VDL].map(Lsn) {
            let read = |node: &NodeStore| node.materialise(page, lsn, &history).expect("read");
            assert!(read(source) == read(target), "{page:?} at {lsn:?}");
        }
    }
}

#[test]
fn a_stale_copy_stores_only_the_later_versions() {
    let disks = [MemDisk::new(), MemDisk::new()];
    let [source, target] = copies(&disks, 1_500);
    let (export, before) = (all_of(&source), target.layers());
    target.import(&export).expect("imported");
    let mut added = target.layers();
    added.retain(|new| before.iter().all(|old| old.layer != new.layer));
    assert!(
        added.iter().all(|l| *l.lsns.start() > Lsn(1_500)),
        "{added:?}"
    );
    assert_eq!(target.import(&export).expect("imported"), 0);
    drop(target);
    let target = open_node(&disks[1], config());
    assert_eq!(all_of(&target).chains, export.chains);
    assert_same_pages(&source, &target);
}

#[test]
fn records_in_memory_do_not_count_as_stored() {
    let disks = [MemDisk::new(), MemDisk::new()];
    let [source, target] = copies(&disks, 1_700);
    target.import(&all_of(&source)).expect("imported");
    drop(target);
    assert_same_pages(&source, &open_node(&disks[1], config()));
}

#[test]
fn a_group_that_comes_back_survives_a_merge_that_was_dropping_it() {
    for steps in 1..40 {
        let disks = [MemDisk::new(), MemDisk::new()];
        let [source, target] = copies(&disks, VDL);
        target.leave([PgId(0)]);
        for _ in 0..steps {
            target.collect(1, &roots(VDL, 0)).expect("collected");
        }
        target.join(PgId(0));
        target.import(&all_of(&source)).expect("imported");
        while target.collect(1 << 20, &roots(VDL, 0)).expect("collected") > 0 {}
        assert_eq!(all_of(&target).chains, all_of(&source).chains, "{steps}");
    }
}

#[test]
fn a_part_that_is_fetched_again_replaces_a_wrong_record() {
    let disks = [MemDisk::new(), MemDisk::new()];
    let [source, _] = copies(&disks, VDL);
    let mut right = all_of(&source);
    right.chains.iter_mut().for_each(|c| c.images.clear());
    let mut wrong = right.clone();
    let mut records = wrong.chains[0].records.iter_mut();
    records.find(|r| r.lsn == Lsn(700)).expect("found").op = Op::Free.encode();
    let [target, undisturbed] = [(); 2].map(|()| new_node(&MemDisk::new(), config()));
    undisturbed.import(&right).expect("imported");
    target.import(&wrong).expect("imported");
    target.import(&right).expect("imported");
    assert_same_pages(&undisturbed, &target);
}

#[test]
fn the_readable_blocks_of_a_layer_that_a_repair_discards_are_stored_again() {
    let disks = [MemDisk::new(), MemDisk::new()];
    let [source, target] = copies(&disks, VDL);
    for path in disks[1].files(&node_dir().join("layers")) {
        let file = disks[1].open(&path, OpenMode::Read).expect("opened");
        let footer_end = file.len().expect("measured") - 1;
        disks[1].flip(&path, footer_end, 1).expect("flipped");
    }
    target.scrub(u64::MAX).expect("scrubbed");
    assert_eq!(target.damage().len(), target.layers().len());
    for damage in target.damage() {
        let export = source.export(damage.pages.clone(), u64::MAX);
        target.import(&export.expect("exported")).expect("imported");
        target.repair(&damage, &[]).expect("repaired");
    }
    drop(target);
    assert_same_pages(&source, &open_node(&disks[1], config()));
}
