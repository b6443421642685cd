//! After a protection group's copy moves to another node, its data is garbage collected here. Reads of its pages fail
//! instead of returning empty pages.

use crate::common;

use aurora_page::{Lsn, PageId};
use aurora_redo::PgId;
use aurora_store::{MemDisk, StoreError};
use common::{Rng, Writer, batch, config, new_node, roots, state};

#[test]
fn a_moved_group_is_collected_and_unreadable_until_it_rejoins() {
    let (disk, mut writer, mut rng) = (MemDisk::new(), Writer::new(), Rng(7));
    let node = new_node(&disk, config());
    let (stays, goes) = (0, config().segment_pages);
    for lsn in 1..=2_000_u64 {
        let page = if lsn % 2 == 0 { stays } else { goes };
        node.ingest(batch(vec![writer.some(page, &mut rng)]));
    }
    node.flush(&[state(1, 2_000)]).expect("flushed");
    let roots = roots(2_000, 0);
    let read = |page| node.materialise(PageId(page), Lsn(2_000), &roots.histories[0]);
    let bytes = || node.layers().iter().map(|layer| layer.bytes).sum::<u64>();
    let (before, page) = (bytes(), read(stays).expect("it is here"));
    assert_eq!(read(goes).expect("it is here").lsn(), Lsn(1_999));

    node.leave([PgId(1)]);
    assert!(matches!(read(goes), Err(StoreError::MovedAway { .. })));
    // The GC horizon is still 0, so only the move makes this data garbage.
    for _ in 0..5 {
        node.collect(1 << 20, &roots).expect("collected");
    }
    assert!(bytes() * 4 < before * 3, "{} of {before}", bytes());
    assert_eq!(read(stays).expect("it is here").lsn(), page.lsn());
    assert!(node.damage().is_empty());

    node.join(PgId(1));
    assert_eq!(read(goes).expect("new").lsn(), Lsn::NONE);
}
