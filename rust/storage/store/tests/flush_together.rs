//! Nodes with the same batches share one encoding of a layer. One node's missing records or failure do not affect the
//! others.

use crate::common;

use std::sync::Arc;

use aurora_page::{Lsn, PageId};
use aurora_redo::{History, PgBatch};
use aurora_store::{
    Flush, MemDisk, NodeStore, StoreError, atomic_file, flush_together, layer_path,
};
use common::{ORIGIN, Rng, Writer, batch, config, new_node, node_dir, open_node, state};

const RECORDS: u64 = 300;

fn batches(writer: &mut Writer, count: u64) -> Vec<Arc<PgBatch>> {
    let mut rng = Rng(count);
    let mut next = || batch(vec![writer.some(rng.below(5), &mut rng)]);
    (0..count).map(|_| next()).collect()
}

fn flush(nodes: &[NodeStore], scl: u64) -> Vec<Result<u64, StoreError>> {
    let states = [state(1, scl)];
    let flush = |store| Flush {
        store,
        frozen: store.freeze(),
        states: &states,
        oldest_tracked_lsn: None,
    };
    let nodes: Vec<Flush<'_>> = nodes.iter().map(flush).collect();
    flush_together(&nodes)
}

/// Three nodes on separate disks, with the same unflushed batches.
fn alike() -> (Vec<MemDisk>, Vec<NodeStore>) {
    let disks: Vec<MemDisk> = (0..3).map(|_| MemDisk::new()).collect();
    let nodes: Vec<NodeStore> = disks.iter().map(|disk| new_node(disk, config())).collect();
    for batch in batches(&mut Writer::new(), RECORDS) {
        nodes.iter().for_each(|node| node.ingest(batch.clone()));
    }
    (disks, nodes)
}

/// The first layer of a node, byte for byte.
fn layer(disk: &MemDisk) -> Vec<u8> {
    let path = layer_path(&node_dir(), 1);
    atomic_file::read(disk, &path, u64::MAX).expect("a layer")
}

fn pages(node: &NodeStore, upto: u64) -> Vec<Vec<u8>> {
    let history = History::new(ORIGIN);
    let page = |page| node.materialise(PageId(page), Lsn(upto), &history);
    let pages = (0..5).map(|number| page(number).expect("a page"));
    pages.map(|page| page.bytes().to_vec()).collect()
}

#[test]
fn only_nodes_with_equal_batches_get_equal_layers() {
    let disks: Vec<MemDisk> = (0..4).map(|_| MemDisk::new()).collect();
    let nodes: Vec<NodeStore> = disks.iter().map(|disk| new_node(disk, config())).collect();
    let (mut writer, mut late) = (Writer::new(), Vec::new());
    for (index, batch) in batches(&mut writer, RECORDS).into_iter().enumerate() {
        nodes[..3]
            .iter()
            .for_each(|node| node.ingest(batch.clone()));
        // The last node receives the second half later.
        match index < RECORDS as usize / 2 {
            true => nodes[3].ingest(batch),
            false => late.push(batch),
        }
    }
    let written = flush(&nodes, RECORDS / 2);
    assert!(written.iter().all(Result::is_ok), "{written:?}");
    assert_eq!(layer(&disks[0]), layer(&disks[1]));
    assert_eq!(layer(&disks[0]), layer(&disks[2]));
    assert_ne!(layer(&disks[0]), layer(&disks[3]));
    late.into_iter().for_each(|batch| nodes[3].ingest(batch));
    flush(&nodes, RECORDS);
    let expected = pages(&nodes[0], RECORDS);
    for disk in &disks {
        let node = open_node(disk, config());
        assert_eq!(node.unflushed_bytes(), 0);
        assert_eq!(pages(&node, RECORDS), expected);
    }
}

#[test]
fn one_that_fails_holds_up_none_of_the_others() {
    for failing in 0..3 {
        let (disks, nodes) = alike();
        disks[failing].set_capacity(Some(disks[failing].used_bytes()));
        for (index, written) in flush(&nodes, RECORDS).into_iter().enumerate() {
            match index == failing {
                true => assert!(
                    matches!(written, Err(StoreError::Full { .. })),
                    "{written:?}"
                ),
                false => assert!(written.is_ok(), "{written:?}"),
            }
        }
        assert!(nodes[failing].unflushed_bytes() > 0);
        let expected = pages(&nodes[(failing + 1) % 3], RECORDS);
        assert_eq!(pages(&nodes[failing], RECORDS), expected);
        disks[failing].set_capacity(None);
        assert!(flush(&nodes, RECORDS)[failing].is_ok());
        assert_eq!(
            pages(&open_node(&disks[failing], config()), RECORDS),
            expected
        );
    }
}

#[test]
fn a_failed_sync_affects_only_its_node() {
    for failing in 0..3 {
        let (disks, nodes) = alike();
        disks[failing].fail_syncs(1);
        for (index, written) in flush(&nodes, RECORDS).into_iter().enumerate() {
            assert_eq!(written.is_err(), index == failing, "{written:?}");
        }
        let expected = pages(&nodes[failing], RECORDS);
        for (index, disk) in disks.iter().enumerate().filter(|(i, _)| *i != failing) {
            assert_eq!(
                pages(&open_node(disk, config()), RECORDS),
                expected,
                "{index}"
            );
        }
    }
}

#[test]
fn what_another_flush_has_written_is_not_written_again() {
    let (disks, nodes) = alike();
    let states = [state(1, RECORDS)];
    let flushes: Vec<Flush<'_>> = nodes
        .iter()
        .map(|store| Flush {
            store,
            frozen: store.freeze(),
            states: &states,
            oldest_tracked_lsn: None,
        })
        .collect();
    nodes[0].flush(&states).expect("flushed");
    let files = disks[0].files(&node_dir()).len();
    for written in flush_together(&flushes) {
        written.expect("flushed");
    }
    assert_eq!(disks[0].files(&node_dir()).len(), files);
    assert_eq!(layer(&disks[0]), layer(&disks[1]));
}
