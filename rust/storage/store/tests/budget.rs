//! Background work exceeds its byte budget by at most the step in progress.

use crate::common;

use aurora_page::{Lsn, PageId};
use aurora_store::{MemDisk, NodeConfig};
use common::*;

/// The allowance for finishing one step: a block, a layer's index and its two footers.
const STEP_BYTES: u64 = 128 << 10;

#[test]
fn compaction_and_scrub_stop_when_their_budget_is_spent() {
    let disk = MemDisk::new();
    let (node, mut writer, mut rng) = (new_node(&disk, config()), Writer::new(), Rng(11));
    for i in 1..=20_000_u64 {
        let record = writer.some(rng.below(200), &mut rng);
        node.ingest(batch(vec![record]));
        if i % 1000 == 0 {
            node.flush(&[state(1, i)]).expect("flushed");
        }
    }
    let budget = 64 << 10;
    let mut calls = 0;
    loop {
        let used = node.compact(budget, &roots(20_000, 0)).expect("compacted");
        assert!(
            used <= budget + STEP_BYTES,
            "a budget of {budget} bytes, {used} used"
        );
        if used == 0 {
            break;
        }
        calls += 1;
    }
    assert!(calls > 10, "{calls} calls: there was hardly anything to do");
    let mut steps = 0;
    loop {
        let report = node.scrub(budget).expect("scrubbed");
        assert!(
            report.bytes <= budget + STEP_BYTES,
            "a budget of {budget} bytes, {} used",
            report.bytes
        );
        steps += 1;
        if report.finished {
            break;
        }
    }
    let stored: u64 = node.layers().iter().map(|layer| layer.bytes).sum();
    assert!(
        steps > 1 && steps * (budget + STEP_BYTES) >= stored,
        "{steps} steps for {stored} bytes"
    );
}

/// A merge must not load all records of a hot page at once, which would exceed its budget and use unbounded memory.
#[test]
fn the_records_of_a_hot_page_are_merged_in_parts() {
    const LAST: u64 = 80_000;
    let without_images = NodeConfig {
        image_percent: 1 << 30,
        ..config()
    };
    let (node, mut writer) = (new_node(&MemDisk::new(), without_images), Writer::new());
    node.ingest(batch(vec![writer.format(1, 8), writer.insert(1, 0)]));
    for lsn in 3..=LAST {
        node.ingest(batch(vec![writer.update(1, 0, lsn as i64)]));
        if lsn % 10_000 == 0 {
            node.flush(&[state(1, lsn)]).expect("flushed");
        }
    }
    let (roots, budget) = (roots(LAST, 0), 16 << 10);
    let versions = || {
        [513, 40_000, LAST].map(|at| {
            node.materialise(PageId(1), Lsn(at), &roots.histories[0])
                .expect("read")
        })
    };
    let before = versions();
    while let used @ 1.. = node.compact(budget, &roots).expect("compacted") {
        assert!(used <= budget + STEP_BYTES, "{used} bytes used");
    }
    assert!(node.layers().len() < 8 && versions() == before);
}

#[test]
fn a_scrub_finishes_with_a_budget_below_the_size_of_an_index() {
    let (node, mut writer) = (new_node(&MemDisk::new(), config()), Writer::new());
    node.ingest(batch(vec![writer.format(1, 8), writer.insert(1, 0)]));
    node.flush(&[state(1, 2)]).expect("flushed");
    assert!((0..10).any(|_| node.scrub(1).expect("scrubbed").finished));
}
