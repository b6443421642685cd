//! Nodes with equal layers share their merges. A node that differs, fails or falls behind loses no data by that, and
//! takes none from the others.

use crate::common;

use aurora_page::{Lsn, Page, PageId, canonical};
use aurora_store::{
    LayerKind, MemDisk, NodeConfig, NodeStore, Roots, Round, SharedWork, StoreError, layer_path,
};
use common::{Rng, Writer, batch, config, new_node, node_dir, open_node, roots, state};

const PAGES: u64 = 8;
const RECORDS_PER_FLUSH: u64 = 1500;
/// Small enough for a merge to take many rounds.
const BUDGET: u64 = 8 << 10;

fn without_images() -> NodeConfig {
    NodeConfig {
        image_percent: 1 << 30,
        ..config()
    }
}

/// Nodes on separate disks. The last one is never compacted, so it knows the right pages.
struct Nodes {
    disks: Vec<MemDisk>,
    stores: Vec<NodeStore>,
    writer: Writer,
    budget: u64,
}

impl Nodes {
    fn new(configs: [NodeConfig; 3]) -> Nodes {
        let disks = Vec::from_iter((0..4).map(|_| MemDisk::faulty()));
        let configs = disks.iter().zip(configs.into_iter().chain([config()]));
        let stores = Vec::from_iter(configs.map(|(disk, config)| new_node(disk, config)));
        let mut writer = Writer::new();
        for page in 0..PAGES {
            let first = batch(vec![writer.format(page, 8), writer.insert(page, 0)]);
            stores.iter().for_each(|it| it.ingest(first.clone()));
        }
        Nodes {
            disks,
            stores,
            writer,
            budget: BUDGET,
        }
    }

    fn vdl(&self) -> u64 {
        self.writer.next - 1
    }

    fn flush(&mut self, times: u64) {
        for _ in 0..times {
            let mut rng = Rng(self.vdl());
            let update = |_| (self.writer).update(rng.below(PAGES), 0, rng.below(1 << 40) as i64);
            let updates = batch((0..RECORDS_PER_FLUSH).map(update).collect());
            for store in &self.stores {
                store.ingest(updates.clone());
                store.flush(&[state(1, self.vdl())]).expect("flushed");
            }
        }
    }

    /// Runs a round on some of the nodes. Returns the bytes that each has used, and those that sharing has saved.
    fn round(&self, nodes: &[usize], roots: &Roots) -> (Vec<Result<u64, StoreError>>, u64) {
        let shared = SharedWork::default();
        let round = Round {
            shared: Some(&shared),
            ..Round::new(roots)
        };
        let run = |node: &usize| {
            let store = &self.stores[*node];
            let used = store.compact_in(round, self.budget)?;
            Ok(used + store.collect_in(round, self.budget.saturating_sub(used))?)
        };
        (nodes.iter().map(run).collect(), shared.saved_bytes())
    }

    /// Runs rounds until no node has work. Returns the bytes that sharing has saved.
    fn settle(&self, roots: &Roots) -> u64 {
        let mut saved = 0;
        for _ in 0..2000 {
            let (used, more) = self.round(&[0, 1, 2], roots);
            saved += more;
            if used.iter().all(|used| matches!(used, Ok(0))) {
                return saved;
            }
        }
        panic!("compaction does not end");
    }

    fn deltas(&self, node: usize) -> usize {
        let layers = self.stores[node].layers().into_iter();
        layers.filter(|it| it.kind == LayerKind::Delta).count()
    }

    /// Opens a node as after a crash, and compares its pages at the GC horizon and at the VDL with the right ones.
    fn check(&self, node: usize, roots: &Roots) {
        let read = |store: &NodeStore, page, at: Lsn| -> Page {
            let page = store.materialise(PageId(page), at, &roots.histories[0]);
            page.expect("a page")
        };
        let reopened = open_node(&self.disks[node].crash(7), config());
        for at in [roots.floor.max(Lsn(100)), roots.vdl] {
            for page in 0..PAGES {
                let (got, right) = (read(&reopened, page, at), read(&self.stores[3], page, at));
                assert!(
                    canonical(&got) == canonical(&right),
                    "node {node}, page {page} at {at}"
                );
            }
        }
        while !reopened.scrub(u64::MAX).expect("scrubbed").finished {}
        assert_eq!(reopened.damage(), []);
    }
}

/// Three nodes that are ready to merge three layers.
fn before_a_merge() -> (Nodes, Roots) {
    let mut nodes = Nodes::new([without_images(); 3]);
    // A failed flush uses up a layer number, so this node's footers must name other layers than its leader's.
    nodes.disks[1].fail_syncs(1);
    nodes.stores[1].flush(&[]).expect_err("a failed sync");
    nodes.flush(3);
    let roots = roots(nodes.vdl(), 0);
    (nodes, roots)
}

#[test]
fn equal_layers_are_merged_once() {
    let (nodes, roots) = before_a_merge();
    // Each follower is charged at least 8 bytes for each record that it has not read.
    assert!(nodes.settle(&roots) > 2 * 3 * RECORDS_PER_FLUSH * 8);
    for node in 0..3 {
        assert_eq!(nodes.deltas(node), 1);
        nodes.check(node, &roots);
    }
}

#[test]
fn nodes_stay_alike_through_images_merges_and_garbage_collection() {
    let mut nodes = Nodes::new([config(); 3]);
    let (mut now, mut saved) = (roots(1, 0), 0);
    for flush in 0..14_u64 {
        nodes.flush(1);
        now = roots(nodes.vdl(), flush.saturating_sub(8) * RECORDS_PER_FLUSH);
        saved += nodes.settle(&now);
        let sizes = |node: usize| nodes.stores[node].used_bytes();
        assert_eq!([sizes(1), sizes(2)], [sizes(0); 2]);
    }
    assert!(saved > nodes.disks[0].written_bytes());
    (0..3).for_each(|node| nodes.check(node, &now));
}

#[test]
fn a_node_keeps_records_that_only_its_leader_has_images_for() {
    let mut nodes = Nodes::new([config(), without_images(), config()]);
    nodes.budget = 1 << 30;
    nodes.flush(2);
    let floor = nodes.vdl();
    nodes.settle(&roots(floor, 0));
    for store in &nodes.stores[..3] {
        store.collect(0, &roots(floor, floor)).expect("raised");
    }
    nodes.flush(1);
    let roots = roots(nodes.vdl(), floor);
    nodes.settle(&roots);
    let oldest = |node: usize| *nodes.stores[node].layers()[0].lsns.start();
    assert!(oldest(0) > Lsn(floor) && oldest(1) == Lsn(1));
    (0..3).for_each(|node| nodes.check(node, &roots));
}

#[test]
fn a_leader_that_lacks_a_record_is_not_followed() {
    let mut nodes = Nodes::new([without_images(); 3]);
    let missed = batch(vec![nodes.writer.insert(3, 77)]);
    (nodes.stores[1..].iter()).for_each(|store| store.ingest(missed.clone()));
    nodes.flush(3);
    let roots = roots(nodes.vdl(), 0);
    nodes.settle(&roots);
    (1..3).for_each(|node| nodes.check(node, &roots));
}

#[test]
fn corruption_on_the_leader_stays_there() {
    let (nodes, roots) = before_a_merge();
    let layer = nodes.stores[0].layers().remove(0);
    let path = layer_path(&node_dir(), layer.layer);
    (nodes.disks[0].flip(&path, layer.bytes * 3 / 5, 4)).expect("flipped");
    nodes.settle(&roots);
    assert_eq!(nodes.stores[0].damage().len(), 1);
    assert_eq!([0, 1, 2].map(|node| nodes.deltas(node)), [3, 1, 1]);
    (1..3).for_each(|node| nodes.check(node, &roots));
}

#[test]
fn a_leader_that_keeps_failing_holds_up_nobody() {
    let (nodes, roots) = before_a_merge();
    nodes.disks[0].set_capacity(Some(nodes.disks[0].used_bytes() + 1000));
    (0..200).for_each(|_| drop(nodes.round(&[0, 1, 2], &roots)));
    assert_eq!([0, 1, 2].map(|node| nodes.deltas(node)), [3, 1, 1]);
    (0..3).for_each(|node| nodes.check(node, &roots));
}

#[test]
fn any_node_may_miss_a_round() {
    for (present, missed_round) in [([1, 2], 1), ([0, 2], 1), ([0, 2], 8), ([0, 1], 0)] {
        let (nodes, roots) = before_a_merge();
        (0..missed_round).for_each(|_| drop(nodes.round(&[0, 1, 2], &roots)));
        nodes.round(&present, &roots);
        nodes.settle(&roots);
        assert_eq!([0, 1, 2].map(|node| nodes.deltas(node)), [1, 1, 1]);
        (0..3).for_each(|node| nodes.check(node, &roots));
    }
}

#[test]
fn a_follower_may_crash_at_any_write() {
    for writes in 0.. {
        let (mut nodes, roots) = before_a_merge();
        nodes.budget = 1 << 30;
        nodes.disks[1].stop_after(writes);
        nodes.round(&[0, 1, 2], &roots);
        nodes.check(1, &roots);
        assert_eq!(nodes.deltas(2), 1);
        if !nodes.disks[1].has_stopped() {
            break;
        }
    }
}
