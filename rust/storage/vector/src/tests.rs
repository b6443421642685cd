use std::collections::BTreeMap;
use std::ops::Range;

use crate::kernel::{ABSOLUTES, PRODUCTS, PRODUCTS_AND_NORMS, SQUARES, portable_sums, sums};
use crate::records::mix;
use crate::{
    Element, Failure, IndexOptions, Key, Method, Metric, NewNode, NodeId, Section, Space, Store,
};

const DIMENSIONS: u64 = 64;
const METHODS: [Method; 2] = [
    Method::Hnsw {
        m: 16,
        ef_construction: 64,
    },
    Method::IvfFlat { lists: 20 },
];

/// A point in one of 50 clusters.
fn point(row: u64, element: Element) -> Vec<u8> {
    let noise = |seed: u64, at: u64| (mix(mix(seed) ^ at) % 2001) as f32 / 1000.0 - 1.0;
    element.encode(&Vec::from_iter(
        (0..DIMENSIONS).map(|at| noise(!(row % 50), at) + noise(row, at) / 2.0),
    ))
}

struct Index {
    options: IndexOptions,
    records: BTreeMap<Key, Vec<u8>>,
}

impl Store for Index {
    fn get(&self, keys: &[Key], visit: &mut dyn FnMut(usize, &[u8])) -> Result<(), Failure> {
        for (at, key) in keys.iter().enumerate() {
            self.records
                .get(key)
                .into_iter()
                .for_each(|record| visit(at, record));
        }
        Ok(())
    }

    fn scan(
        &self,
        section: Section,
        visit: &mut dyn FnMut(NodeId, &[u8]) -> bool,
    ) -> Result<(), Failure> {
        self.records
            .range(section.key(0)..=section.key(u64::MAX))
            .all(|(key, record)| visit(key.id(), record));
        Ok(())
    }
}

impl Index {
    fn new(method: Method, metric: Metric) -> Index {
        let space = Space {
            element: Element::Float32,
            metric,
        };
        Index {
            options: IndexOptions {
                space,
                dimensions: DIMENSIONS as u32,
                method,
            },
            records: BTreeMap::new(),
        }
    }

    /// Changes nodes, as if the process crashed after so many writes.
    fn change(&mut self, added: Range<u64>, removed: Range<u64>, mut writes: usize) {
        let vectors = Vec::from_iter(added.clone().map(|row| point(row, Element::Float32)));
        let mut linker = self.options.linker(self).unwrap();
        if linker.samples_wanted() > 0 {
            linker.train(self, &vectors).unwrap();
        }
        removed.for_each(|row| linker.remove(self, row).unwrap());
        let nodes = added.zip(vectors).map(|(id, vector)| NewNode {
            id,
            row: b"row".to_vec(),
            vector,
        });
        for group in Vec::from_iter(nodes).chunks(64) {
            linker
                .add(self, group, |count, task| (0..count).for_each(task))
                .unwrap();
        }
        let _ = linker.flush(&mut |key, record| {
            writes = writes.checked_sub(1).ok_or("crash")?;
            self.records.remove(&key);
            self.records.extend(record.map(|record| (key, record)));
            Ok(())
        });
    }

    /// The percentage of the nearest 10 among `rows` that searches find.
    fn recall(&self, rows: Range<u64>) -> usize {
        let mut all = Vec::from_iter(rows.map(|row| (row, point(row, Element::Float32))));
        let hits = (1_000_000..1_000_050).map(|query| {
            let query = point(query, Element::Float32);
            all.sort_by_cached_key(|(_, vector)| self.options.space.rank(vector, &query));
            let found = self.options.search(self, &query, 40, 5).unwrap();
            all[..10]
                .iter()
                .filter(|(row, _)| found.iter().any(|it| it.id == *row))
                .count()
        });
        hits.sum::<usize>() / 5
    }
}

#[test]
fn the_portable_kernel_gives_the_same_bits() {
    fn compare<const SUM: u8>(row: u64) {
        let [a, b] = [row, row + 1].map(|row| point(row, Element::Float32));
        assert_eq!(
            sums::<SUM, 4>(&a, &b).map(f32::to_bits),
            portable_sums::<SUM, 4>(&a, &b).map(f32::to_bits)
        );
        let [a, b] = [row, row + 1].map(|row| point(row, Element::Float16));
        assert_eq!(
            sums::<SUM, 2>(&a, &b).map(f32::to_bits),
            portable_sums::<SUM, 2>(&a, &b).map(f32::to_bits)
        );
    }
    for compare in [
        compare::<SQUARES>,
        compare::<ABSOLUTES>,
        compare::<PRODUCTS>,
        compare::<PRODUCTS_AND_NORMS>,
    ] {
        (0..100).for_each(compare);
    }
}

#[test]
fn recall_survives_replacing_and_then_deleting_most_nodes() {
    for (method, metric) in METHODS
        .into_iter()
        .flat_map(|method| [Metric::L2, Metric::InnerProduct].map(|metric| (method, metric)))
    {
        let mut index = Index::new(method, metric);
        index.change(0..4000, 0..0, usize::MAX);
        let built = index.recall(0..4000);
        for from in (0..4000).step_by(500) {
            index.change(from + 4000..from + 4500, from..from + 500, usize::MAX);
        }
        let replaced = index.recall(4000..8000);
        index.change(0..0, 4000..7500, usize::MAX);
        let recalls = [built, replaced, index.recall(7500..8000)];
        assert!(
            recalls.iter().all(|recall| *recall >= 95),
            "{method:?} {metric:?}: {recalls:?}"
        );
    }
}

#[test]
fn an_interrupted_flush_leaves_a_searchable_index_and_can_be_repeated() {
    for (method, writes) in METHODS
        .into_iter()
        .flat_map(|method| (100..1500).step_by(250).map(move |writes| (method, writes)))
    {
        let mut index = Index::new(method, Metric::Cosine);
        index.change(0..800, 0..0, writes);
        index.change(0..800, 0..0, usize::MAX);
        index.change(800..1000, 0..200, writes);
        assert!(
            index.recall(200..800) >= 95,
            "{method:?} after {writes} writes"
        );
        index.change(800..1000, 0..200, usize::MAX);
        assert!(
            index.recall(200..1000) >= 95,
            "{method:?} after {writes} writes"
        );
        index.change(0..0, 200..1000, usize::MAX);
        assert!(
            index
                .records
                .keys()
                .all(|key| key.section() < Section::LINKS)
        );
    }
}
