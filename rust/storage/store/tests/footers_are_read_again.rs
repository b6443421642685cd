//! A scrub must reread a layer's footers from disk.
//!
//! A running node has the footers in memory, so reads do not notice their corruption. Unless a scrub finds it and the
//! layer is repaired from a peer, the layer may be impossible to open at the next restart.

use crate::common;

use aurora_page::{Lsn, PageId};
use aurora_redo::History;
use aurora_store::{Disk, MemDisk, OpenMode};
use common::*;

#[test]
fn a_corrupt_footer_is_repaired_while_the_node_runs() {
    let build = |disk: &MemDisk| {
        let node = new_node(disk, config());
        let (mut writer, mut rng) = (Writer::new(), Rng(5));
        for lsn in 1..=500u64 {
            node.ingest(batch(vec![writer.some(lsn % 40, &mut rng)]));
        }
        node.flush(&[]).expect("flushed");
        // Also create an image layer, in which a corrupt offset may belong to a page image.
        node.compact(u64::MAX, &roots(500, 1)).expect("compacted");
        node
    };
    let healthy_disk = MemDisk::new();
    let healthy = build(&healthy_disk);
    let layers = healthy_disk.files(&node_dir().join("layers")).len();
    // Corrupt the front footer (0), the back footer (1) or both, or extend the file (2).
    let cases = (0..layers)
        .flat_map(|layer| [[0usize, 0], [1, 1], [2, 2], [0, 1]].map(|places| (layer, places)));
    for (layer, places) in cases {
        let disk = MemDisk::new();
        let node = build(&disk);
        let path = disk.files(&node_dir().join("layers"))[layer].clone();
        let file = disk.open(&path, OpenMode::ReadWrite).expect("opened");
        let len = file.len().expect("len");
        for place in places {
            match place {
                0 => disk.flip(&path, 9, 1).expect("flip"),
                1 => disk.flip(&path, len - 9, 1).expect("flip"),
                _ => file.write_all_at(&[0; 512], len).expect("grown"),
            }
            if places[0] == places[1] {
                break;
            }
        }
        node.scrub(u64::MAX).expect("scrubbed");
        let damage = node.damage();
        assert_eq!(damage.len(), 1, "{places:?}: {damage:?}");
        let export = healthy
            .export(damage[0].pages.clone(), u64::MAX)
            .expect("exported");
        node.repair(&damage[0], &[export]).expect("repaired");
        node.scrub(u64::MAX).expect("scrubbed");
        assert!(node.damage().is_empty(), "{places:?}: {:?}", node.damage());
        drop(node);
        let node = open_node(&disk, config());
        let history = History::new(ORIGIN);
        for page in 0..40 {
            let at = |n: &aurora_store::NodeStore| n.materialise(PageId(page), Lsn(500), &history);
            let (repaired, other) = (at(&node).expect("repaired"), at(&healthy).expect("healthy"));
            assert_eq!(repaired.bytes(), other.bytes(), "{places:?}: page {page}");
        }
    }
}

#[test]
fn a_damaged_layer_stays_removed_although_a_sync_of_its_repair_failed() {
    let disk = MemDisk::faulty();
    let node = new_node(&disk, config());
    node.ingest(batch(vec![Writer::new().some(1, &mut Rng(5))]));
    node.flush(&[]).expect("flushed");
    let export = node
        .export(PageId(1)..=PageId(1), u64::MAX)
        .expect("exported");
    let path = disk.files(&node_dir().join("layers"))[0].clone();
    // Corrupt the layer's only record block, so that the repair writes no replacement layer.
    disk.flip(&path, 520, 1).expect("flip");
    node.scrub(u64::MAX).expect("scrubbed");
    let damage = node.damage().remove(0);
    node.import(&export).expect("imported");
    disk.fail_syncs(1);
    assert!(node.repair(&damage, &[]).is_err());
    node.repair(&damage, &[]).expect("repaired");
    for seed in 0..4 {
        let disk = disk.crash(seed);
        let node = open_node(&disk, config());
        assert!(!disk.exists(&path));
        let page = node.materialise(PageId(1), Lsn(1), &History::new(ORIGIN));
        assert_eq!(page.expect("read").lsn(), Lsn(1));
    }
}
