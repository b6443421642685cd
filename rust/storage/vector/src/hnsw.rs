//! Searches a hierarchical navigable small world (HNSW) graph.
//!
//! Every node is on level 0, and one in `m` of a level's nodes is also on the next. On each of its levels, a node has
//! links to near nodes. A search walks greedily down the sparse levels, and then explores level 0 around the query.
//!
//! A link may point to a node that has been removed. Searches skip it.

use std::cmp::Reverse;
use std::collections::BinaryHeap;

use rustc_hash::{FxBuildHasher, FxHashSet};

use crate::distance::Space;
use crate::records::{
    Failure, Key, Neighbor, NodeId, Section, Store, mix, read_neighbors, read_number, split_node,
};

pub(crate) const NODES: Section = Section::list(0);

/// The rank of a node's distance ([`Space::rank`]), and the node.
pub(crate) type Near<N> = (i64, N);

/// The highest level of a node. It follows from the id, so it is not stored.
pub(crate) fn top_level(id: NodeId, m: u16) -> usize {
    (u64::MAX / mix(id).max(1)).ilog(u64::from(m.max(2))) as usize
}

/// The links on one level. For each level, the record has their count in one byte, and then their ids.
pub(crate) fn links_on(mut record: &[u8], level: usize) -> impl Iterator<Item = NodeId> {
    let mut ids: &[u8] = &[];
    for _ in 0..=level {
        let split = record
            .split_first()
            .and_then(|(count, rest)| rest.split_at_checked(8 * usize::from(*count)));
        (ids, record) = split.unwrap_or_default();
    }
    ids.as_chunks().0.iter().map(|id| u64::from_le_bytes(*id))
}

/// The nearest nodes that a search has found.
///
/// Nodes that tie with an earlier one have a list of their own. Otherwise many equal vectors, such as placeholders of
/// zeros, would displace all others and end the search.
struct Nearest<N> {
    breadth: usize,
    distinct: BinaryHeap<Near<N>>,
    ties: BinaryHeap<Near<N>>,
    /// The ranks that have entered `distinct`.
    ranks: FxHashSet<i64>,
}

impl<N: Copy + Ord> Nearest<N> {
    /// Whether a node of this rank is near enough to lead to nearer ones.
    #[inline]
    fn reaches(&self, rank: i64) -> bool {
        self.distinct.len() < self.breadth
            || self.distinct.peek().is_some_and(|worst| rank <= worst.0)
    }

    /// Returns whether the node is kept.
    #[inline]
    fn offer(&mut self, near: Near<N>) -> bool {
        if !self.reaches(near.0) {
            return false;
        }
        let list = match self.ranks.insert(near.0) {
            true => &mut self.distinct,
            false => &mut self.ties,
        };
        if list.len() < self.breadth {
            list.push(near);
            return true;
        }
        let worst = list.peek_mut().filter(|worst| near.0 < worst.0);
        worst.map(|mut worst| *worst = near).is_some()
    }
}

/// Finds up to `breadth` near nodes on one level, and as many that tie with them, the nearest first. `expand` appends
/// those neighbors of a node that it has not seen before.
pub(crate) fn explore<N: Copy + Ord>(
    starts: Vec<Near<N>>,
    breadth: usize,
    mut expand: impl FnMut(N, &mut Vec<Near<N>>) -> Result<(), Failure>,
) -> Result<Vec<Near<N>>, Failure> {
    let mut nearest = Nearest {
        breadth,
        distinct: BinaryHeap::new(),
        ties: BinaryHeap::new(),
        ranks: FxHashSet::with_capacity_and_hasher(4 * breadth.min(1024), FxBuildHasher),
    };
    let (mut frontier, mut fresh) = (BinaryHeap::new(), starts);
    loop {
        let kept = fresh.drain(..).filter(|near| nearest.offer(*near));
        kept.for_each(|near| frontier.push(Reverse(near)));
        match frontier.pop() {
            Some(Reverse((rank, node))) if nearest.reaches(rank) => expand(node, &mut fresh)?,
            _ => break,
        }
    }
    nearest.distinct.append(&mut nearest.ties);
    Ok(nearest.distinct.into_sorted_vec())
}

/// The breadth on the levels above 0. With a breadth of 1, a search often ends in the wrong cluster.
pub(crate) fn upper_breadth(breadth: usize) -> usize {
    (breadth / 8).clamp(2, 32)
}

pub(crate) fn search(
    store: &dyn Store,
    space: Space,
    m: u16,
    query: &[u8],
    breadth: usize,
) -> Result<Vec<Neighbor>, Failure> {
    let Some(start) = read_number(store, Key::START)? else {
        return Ok(Vec::new());
    };
    let measure = |keys: &[Key], out: &mut Vec<Near<NodeId>>| {
        store.get(keys, &mut |at, record| {
            out.push((space.rank(split_node(record).0, query), keys[at].id()))
        })
    };
    let (mut nearest, mut keys, mut seen) = (Vec::new(), Vec::new(), FxHashSet::default());
    seen.reserve(1024);
    measure(&[NODES.key(start)], &mut nearest)?;
    for level in (0..=top_level(start, m)).rev() {
        seen.clear();
        seen.extend(nearest.iter().map(|(_, id)| *id));
        let breadth = if level == 0 {
            breadth
        } else {
            upper_breadth(breadth)
        };
        nearest = explore(nearest, breadth, |id, fresh| {
            keys.clear();
            store.get(&[Section::LINKS.key(id)], &mut |_, record| {
                keys.extend(
                    links_on(record, level)
                        .filter(|id| seen.insert(*id))
                        .map(|id| NODES.key(id)),
                );
            })?;
            measure(&keys, fresh)
        })?;
    }
    nearest.truncate(breadth);
    read_neighbors(
        store,
        space,
        query,
        &Vec::from_iter(nearest.iter().map(|(_, id)| NODES.key(*id))),
    )
}
