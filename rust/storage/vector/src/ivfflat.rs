//! An inverted file (IVFFlat): k-means chooses centroids, and each vector joins the list of the nearest one. A search
//! reads only the lists whose centroids are nearest to the query.

use std::collections::BinaryHeap;

use crate::distance::{Metric, Space};
use crate::records::{
    Failure, InParallel, Key, Linker, Neighbor, NewNode, NodeId, Section, Sink, Store, node_record,
    read_neighbors, read_number, split_node,
};

const SAMPLES_PER_LIST: usize = 50;
/// With fewer samples than this for each list, the index gets fewer lists.
const SAMPLES_PER_LIST_MIN: usize = 4;
const KMEANS_ROUNDS: usize = 10;

fn each_centroid(store: &dyn Store, visit: &mut dyn FnMut(u32, &[u8])) -> Result<(), Failure> {
    // A training that was interrupted may have left more.
    let lists = read_number(store, Key::START)?.unwrap_or(0);
    store.scan(Section::CENTROIDS, &mut |list, centroid| {
        if list < lists {
            visit(list as u32, centroid);
        }
        list < lists
    })
}

/// Reads `probes` lists, and more if those have fewer than `count` vectors.
pub(crate) fn search(
    store: &dyn Store,
    space: Space,
    query: &[u8],
    count: usize,
    probes: usize,
) -> Result<Vec<Neighbor>, Failure> {
    let (mut lists, mut best) = (Vec::new(), BinaryHeap::new());
    each_centroid(store, &mut |list, centroid| {
        lists.push((space.rank(centroid, query), Section::list(list)))
    })?;
    lists.sort_unstable();
    for (probed, (_, list)) in lists.into_iter().enumerate() {
        if probed >= probes && best.len() >= count {
            break;
        }
        store.scan(list, &mut |id, record| {
            let near = (space.rank(split_node(record).0, query), list.key(id));
            if best.len() < count {
                best.push(near);
            } else if let Some(mut worst) = best.peek_mut().filter(|worst| near < **worst) {
                *worst = near;
            }
            true
        })?;
    }
    read_neighbors(
        store,
        space,
        query,
        &Vec::from_iter(best.iter().map(|(_, key)| *key)),
    )
}

pub(crate) struct ListLinker {
    space: Space,
    lists_max: usize,
    centroids: Vec<Vec<u8>>,
    has_new_centroids: bool,
    added: Vec<(Key, Vec<u8>)>,
    added_bytes: usize,
    removed: Vec<Key>,
}

impl ListLinker {
    pub fn open(store: &dyn Store, space: Space, lists_max: usize) -> Result<ListLinker, Failure> {
        let mut centroids = Vec::new();
        each_centroid(store, &mut |_, centroid| centroids.push(centroid.to_vec()))?;
        Ok(ListLinker {
            space,
            lists_max,
            centroids,
            has_new_centroids: false,
            added: Vec::new(),
            added_bytes: 0,
            removed: Vec::new(),
        })
    }

    fn nearest_list(&self, vector: &[u8]) -> usize {
        (0..self.centroids.len())
            .min_by_key(|list| self.space.rank(&self.centroids[*list], vector))
            .unwrap_or(0)
    }

    /// The mean of some vectors. For the metrics of angles, it is scaled to length 1.
    fn centroid(&self, members: &[&[u8]]) -> Vec<u8> {
        let Space { element, metric } = self.space;
        let mut sums = vec![0.0; element.dimensions(members[0])];
        for member in members {
            sums.iter_mut()
                .zip(element.numbers(member))
                .for_each(|(sum, number)| *sum += f64::from(number));
        }
        let divisor = match metric {
            Metric::Cosine | Metric::InnerProduct => sums
                .iter()
                .map(|sum| sum * sum)
                .sum::<f64>()
                .sqrt()
                .max(f64::MIN_POSITIVE),
            _ => members.len() as f64,
        };
        element.encode(&Vec::from_iter(
            sums.iter().map(|sum| (sum / divisor) as f32),
        ))
    }
}

impl Linker for ListLinker {
    fn samples_wanted(&self) -> usize {
        if self.centroids.is_empty() {
            self.lists_max * SAMPLES_PER_LIST
        } else {
            0
        }
    }

    fn train(&mut self, store: &dyn Store, samples: &[Vec<u8>]) -> Result<(), Failure> {
        let lists = self
            .lists_max
            .min(samples.len().div_ceil(SAMPLES_PER_LIST_MIN));
        self.centroids = samples[..lists]
            .iter()
            .map(|sample| self.centroid(&[sample]))
            .collect();
        for _ in 0..KMEANS_ROUNDS {
            let mut members = vec![Vec::new(); lists];
            for sample in samples {
                // An empty read lets the caller cancel.
                store.get(&[], &mut |_, _| {})?;
                members[self.nearest_list(sample)].push(&sample[..]);
            }
            for (list, members) in members
                .iter()
                .enumerate()
                .filter(|(_, members)| !members.is_empty())
            {
                self.centroids[list] = self.centroid(members);
            }
        }
        self.has_new_centroids = true;
        Ok(())
    }

    fn add(&mut self, _: &dyn Store, nodes: &[NewNode], _: InParallel) -> Result<(), Failure> {
        for NewNode { id, row, vector } in nodes {
            let list = self.nearest_list(vector);
            self.added.push((
                Section::LINKS.key(*id),
                (list as u64).to_le_bytes().to_vec(),
            ));
            self.added.push((
                Section::list(list as u32).key(*id),
                node_record(row, vector),
            ));
            self.added_bytes += row.len() + vector.len() + 4 * size_of::<(Key, Vec<u8>)>();
        }
        Ok(())
    }

    fn remove(&mut self, store: &dyn Store, id: NodeId) -> Result<(), Failure> {
        if let Some(list) = read_number(store, Section::LINKS.key(id))? {
            self.removed
                .extend([Section::list(list as u32).key(id), Section::LINKS.key(id)]);
        }
        Ok(())
    }

    fn bytes(&self) -> usize {
        self.added_bytes + size_of_val(&self.removed[..])
    }

    /// A removal finds a node through its link. So links are written first and deleted last.
    fn flush(&mut self, sink: &mut Sink<'_>) -> Result<(), Failure> {
        if std::mem::take(&mut self.has_new_centroids) {
            for (list, centroid) in (0..).zip(&self.centroids) {
                sink(Section::CENTROIDS.key(list), Some(centroid.clone()))?;
            }
            sink(
                Key::START,
                Some((self.centroids.len() as u64).to_le_bytes().to_vec()),
            )?;
        }
        self.added.sort_unstable_by_key(|(key, _)| *key);
        self.added
            .drain(..)
            .try_for_each(|(key, record)| sink(key, Some(record)))?;
        self.added_bytes = 0;
        self.removed.sort_unstable();
        self.removed
            .drain(..)
            .rev()
            .try_for_each(|key| sink(key, None))
    }
}
