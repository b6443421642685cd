//! Compaction must keep records above a copy's persisted SCL, even if an image below the GC horizon covers them.
//! Otherwise a copy that fills its gap and reports a higher SCL would come back from a crash with a lower one.

use crate::common;

use aurora_page::Lsn;
use aurora_redo::PgId;
use aurora_store::MemDisk;
use common::{Rng, Writer, batch, config, new_node, open_node, roots, state};

#[test]
fn records_beyond_a_gap_outlive_the_collection_floor() {
    let (disk, mut writer, mut rng) = (MemDisk::new(), Writer::new(), Rng(7));
    let node = new_node(&disk, config());
    for lsn in 1..=6_000_u64 {
        // The records that the copy misses are the only ones for page 9.
        let page = if (6..=7).contains(&lsn) { 9 } else { lsn % 3 };
        let record = writer.some(page, &mut rng);
        if page != 9 {
            node.ingest(batch(vec![record]));
        }
        if lsn % 1_000 == 0 {
            node.flush(&[state(1, 5)]).expect("flushed");
            // Create images that cover the records that will fall below the GC horizon.
            node.compact(1 << 20, &roots(lsn, 0)).expect("compacted");
        }
    }
    let links = |node: &aurora_store::NodeStore| node.links(PgId(0), Lsn(5)).expect("links").len();
    let had = links(&node);
    for _ in 0..20 {
        node.compact(1 << 20, &roots(6_000, 5_800))
            .expect("compacted");
        node.collect(1 << 20, &roots(6_000, 5_800))
            .expect("collected");
    }
    assert_eq!(links(&node), had);
    drop(node);
    let node = open_node(&disk, config());
    assert_eq!(links(&node), had);
    // Once the persisted SCL has passed them, the records can be collected.
    node.flush(&[state(1, 6_000)]).expect("flushed");
    for _ in 0..20 {
        node.compact(1 << 20, &roots(6_000, 5_801))
            .expect("compacted");
        node.collect(1 << 20, &roots(6_000, 5_801))
            .expect("collected");
    }
    assert!(links(&node) < had);
}
