//! Under a heavy load, images that nobody needs are postponed, and no kind of background work starves.

use crate::common;

use aurora_page::{Lsn, PageId};
use aurora_store::{LayerKind, Load, MemDisk, NodeStore, Roots, Round};
use common::{Rng, Writer, batch, config, new_node, roots, state};

struct Node {
    store: NodeStore,
    writer: Writer,
    pages: u64,
}

impl Node {
    /// A node with an image of each page.
    fn new(pages: u64) -> Node {
        let (store, mut writer) = (new_node(&MemDisk::new(), config()), Writer::new());
        for page in 0..pages {
            store.ingest(batch(vec![writer.format(page, 8), writer.insert(page, 0)]));
        }
        let mut node = Node {
            store,
            writer,
            pages,
        };
        node.flush(600);
        node.work(Load::Light, 0, u64::MAX);
        assert_eq!(node.imaged_upto(), node.vdl());
        node
    }

    fn vdl(&self) -> u64 {
        self.writer.next - 1
    }

    /// Flushes so many updates of each page, of about 20 bytes each.
    fn flush(&mut self, updates: u64) {
        let (mut rng, pages) = (Rng(self.vdl()), self.pages);
        let update = |n| (self.writer).update(n % pages, 0, rng.below(1 << 40) as i64);
        let records = (0..updates * pages).map(update).collect();
        self.store.ingest(batch(records));
        (self.store.flush(&[state(1, self.vdl())])).expect("flushed");
    }

    /// Runs one round, and returns the bytes that garbage collection has used.
    fn work(&self, load: Load, floor: u64, budget: u64) -> u64 {
        let roots: Roots = roots(self.vdl(), floor);
        let round = Round {
            load,
            ..Round::new(&roots)
        };
        let used = self.store.compact_in(round, budget).expect("compacted");
        let left = budget.saturating_sub(used);
        self.store.collect_in(round, left).expect("collected")
    }

    fn layers(&self, kind: LayerKind) -> Vec<(u64, u64)> {
        let layers = self.store.layers().into_iter().filter(|it| it.kind == kind);
        layers
            .map(|it| (it.lsns.start().0, it.lsns.end().0))
            .collect()
    }

    fn imaged_upto(&self) -> u64 {
        let images = self.layers(LayerKind::Image).into_iter();
        images.map(|(_, last)| last).max().unwrap_or(0)
    }
}

#[test]
fn an_image_waits_until_something_needs_it() {
    type Need = fn(&mut Node);
    let needs: [Need; 4] = [
        |node| _ = node.work(Load::Light, 0, u64::MAX),
        |node| _ = node.work(Load::Mixed, 0, u64::MAX),
        |node| _ = node.work(Load::WriteOnly, node.vdl() - 1, u64::MAX),
        |node| {
            node.flush(600);
            node.work(Load::WriteOnly, 0, u64::MAX);
        },
    ];
    for need in needs {
        let mut node = Node::new(1);
        let before = node.vdl();
        node.flush(150);
        node.work(Load::WriteOnly, 0, u64::MAX);
        assert_eq!(node.imaged_upto(), before);
        need(&mut node);
        assert_eq!(node.imaged_upto(), node.vdl());
    }
}

#[test]
fn only_reads_of_others_count_as_reads() {
    let node = Node::new(3);
    assert_eq!(node.store.pages_read(), 0);
    let history = &roots(1, 0).histories[0];
    (node.store.materialise(PageId(1), Lsn(node.vdl()), history)).expect("a page");
    assert_eq!(node.store.pages_read(), 1);
}

/// Each flush brings more candidates for images than a round can serve.
#[test]
fn merges_and_garbage_collection_get_their_turns() {
    const BUDGET: u64 = 24 << 10;
    let mut node = Node::new(16);
    let floor = node.vdl();
    for _ in 0..40 {
        node.flush(100);
        node.work(Load::Mixed, floor, BUDGET);
    }
    let deltas = node.layers(LayerKind::Delta);
    assert!(deltas.len() < 40, "nothing was merged: {deltas:?}");
    assert!(deltas.iter().all(|(first, _)| *first > floor), "{deltas:?}");
}

#[test]
fn a_layer_without_garbage_is_not_examined_after_every_flush() {
    let spent = |load| {
        let mut node = Node::new(20);
        let floor = node.vdl();
        node.work(Load::Light, floor, u64::MAX);
        let round = |_| {
            node.flush(1);
            node.work(load, floor, u64::MAX)
        };
        (0..30).map(round).sum::<u64>()
    };
    let (light, heavy) = (spent(Load::Light), spent(Load::Mixed));
    assert!(heavy * 2 < light, "{heavy} against {light} bytes");
}
