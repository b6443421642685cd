//! Changes an HNSW graph. The nodes that a change visits are copied into memory, so the same code serves one insert
//! into a huge graph and the build of a whole one.

use std::sync::OnceLock;

use rustc_hash::{FxHashMap, FxHashSet};

use crate::hnsw::{NODES, Near, explore, links_on, top_level, upper_breadth};
use crate::kernel::prefetch;
use crate::records::{
    Failure, InParallel, Key, Linker, NewNode, NodeId, Section, Sink, Store, node_record,
    read_number, split_node,
};
use crate::sketch::Sketcher;

/// A node's position in [`GraphLinker::nodes`].
type Slot = u32;

/// When a node is removed, each of its neighbors is linked to this many of the others.
const REPAIR_LINKS: usize = 2;

/// What the next flush writes for a node, in the order of the writes.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
enum Change {
    Added,
    Relinked,
    Removed,
    #[default]
    None,
}

#[derive(Default)]
struct Node {
    id: NodeId,
    /// Empty if the node does not exist, or has not been read.
    sketch: Box<[u8]>,
    is_read: bool,
    /// One list for each level. Empty until they have been read.
    links: Box<[Vec<Slot>]>,
    change: Change,
}

/// The buffers of a search on one level.
#[derive(Default)]
struct Visit {
    seen: FxHashSet<Slot>,
    unseen: Vec<Slot>,
    fresh: Vec<Near<Slot>>,
}

/// The search for a new node's neighbors, from the top level down.
struct Descent {
    nearest: Vec<Near<Slot>>,
    levels: usize,
    own_levels: usize,
    breadth: usize,
}

impl Descent {
    /// Returns the near nodes on each level of the new node.
    fn run(
        mut self,
        mut expand: impl FnMut((Slot, usize), &mut Visit) -> Result<(), Failure>,
    ) -> Result<Vec<Vec<Near<Slot>>>, Failure> {
        let (mut found, mut visit) = (vec![Vec::new(); self.own_levels], Visit::default());
        visit.seen.reserve(32 * self.breadth);
        for level in (0..self.levels).rev() {
            visit.seen.clear();
            visit
                .seen
                .extend(self.nearest.iter().map(|(_, slot)| *slot));
            let breadth = if level < self.own_levels {
                self.breadth
            } else {
                upper_breadth(self.breadth)
            };
            self.nearest = explore(self.nearest, breadth, |slot, fresh| {
                expand((slot, level), &mut visit).map(|()| std::mem::swap(fresh, &mut visit.fresh))
            })?;
            if let Some(own) = found.get_mut(level) {
                own.clone_from(&self.nearest);
            }
        }
        Ok(found)
    }
}

pub(crate) struct GraphLinker {
    sketcher: Sketcher,
    m: u16,
    breadth: usize,
    nodes: Vec<Node>,
    slots: FxHashMap<NodeId, Slot>,
    start: Option<NodeId>,
    /// The records of the nodes that were added since the last flush.
    added: Vec<(NodeId, Vec<u8>)>,
    bytes: usize,
}

impl GraphLinker {
    pub fn open(
        store: &dyn Store,
        sketcher: Sketcher,
        m: u16,
        breadth: usize,
    ) -> Result<GraphLinker, Failure> {
        Ok(GraphLinker {
            sketcher,
            m,
            breadth,
            nodes: Vec::new(),
            slots: FxHashMap::default(),
            start: read_number(store, Key::START)?,
            added: Vec::new(),
            bytes: 0,
        })
    }

    fn slot(&mut self, id: NodeId) -> Slot {
        *self.slots.entry(id).or_insert_with(|| {
            // The list and the map both grow by doubling.
            self.bytes += 2 * size_of::<(Node, NodeId, Slot)>();
            self.nodes.push(Node {
                id,
                ..Node::default()
            });
            self.nodes.len() as Slot - 1
        })
    }

    fn node(&mut self, slot: Slot) -> &mut Node {
        &mut self.nodes[slot as usize]
    }

    fn vector(&self, slot: Slot) -> &[u8] {
        &self.nodes[slot as usize].sketch
    }

    fn links_max(&self, level: usize) -> usize {
        usize::from(self.m) * if level == 0 { 2 } else { 1 }
    }

    fn set_vector(&mut self, slot: Slot, vector: &[u8]) {
        let sketch = self.sketcher.sketch(vector);
        self.bytes += sketch.len();
        let node = self.node(slot);
        (node.sketch, node.is_read) = (sketch, true);
    }

    /// Reads the vectors of these nodes, and drops those that do not exist.
    fn keep_existing(&mut self, store: &dyn Store, slots: &mut Vec<Slot>) -> Result<(), Failure> {
        let unread = Vec::from_iter(
            slots
                .iter()
                .copied()
                .filter(|slot| !std::mem::replace(&mut self.node(*slot).is_read, true)),
        );
        if !unread.is_empty() {
            let keys = Vec::from_iter(unread.iter().map(|slot| NODES.key(self.node(*slot).id)));
            store.get(&keys, &mut |at, record| {
                self.set_vector(unread[at], split_node(record).0)
            })?;
        }
        slots.retain(|slot| !self.vector(*slot).is_empty());
        Ok(())
    }

    fn links(
        &mut self,
        store: &dyn Store,
        slot: Slot,
        level: usize,
    ) -> Result<&mut Vec<Slot>, Failure> {
        if self.node(slot).links.is_empty() {
            let (id, mut record) = (self.node(slot).id, Vec::new());
            store.get(&[Section::LINKS.key(id)], &mut |_, stored| {
                record = stored.to_vec()
            })?;
            let levels = 0..=top_level(id, self.m);
            self.node(slot).links = levels
                .map(|level| links_on(&record, level).map(|id| self.slot(id)).collect())
                .collect();
            self.bytes += size_of::<Vec<Slot>>() + 2 * self.links_max(0) * size_of::<Slot>();
        }
        self.node(slot)
            .links
            .get_mut(level)
            .ok_or_else(|| "a link points to a node that is not on its level".into())
    }

    fn existing_links(
        &mut self,
        store: &dyn Store,
        slot: Slot,
        level: usize,
    ) -> Result<Vec<Slot>, Failure> {
        let mut links = self.links(store, slot, level)?.clone();
        self.keep_existing(store, &mut links).map(|()| links)
    }

    /// Equal vectors count as points on a line, in the order of their ids. Otherwise they would all link to the same few,
    /// and those have no room to link back.
    fn rank(&self, a: Slot, b: Slot) -> i64 {
        let (a, b) = (&self.nodes[a as usize], &self.nodes[b as usize]);
        if a.sketch == b.sketch {
            i64::MIN + (a.id.abs_diff(b.id) >> 2) as i64
        } else {
            self.sketcher.space.rank(&a.sketch, &b.sketch)
        }
    }

    fn measure(&self, from: Slot, slots: &[Slot], out: &mut Vec<Near<Slot>>) {
        const HEAD_BYTES: usize = 512;
        for vector in slots.iter().map(|slot| self.vector(*slot)) {
            prefetch(vector.get(..HEAD_BYTES).unwrap_or(vector));
        }
        out.extend(slots.iter().map(|slot| (self.rank(from, *slot), *slot)));
    }

    fn by_distance(&self, from: Slot, slots: &[Slot]) -> Vec<Near<Slot>> {
        let mut near = Vec::new();
        self.measure(from, slots, &mut near);
        near.sort_unstable();
        near
    }

    /// Chooses a node's links among candidates in order of distance. It prefers those that no chosen one leads to, so
    /// that the links point in all directions. Others only fill the list up to `least`.
    fn choose(&self, candidates: &[Near<Slot>], least: usize, most: usize) -> Vec<Slot> {
        let (mut chosen, mut others) = (Vec::<Near<Slot>>::new(), Vec::new());
        for &(rank, slot) in candidates {
            let leads_to_it = |&(_, own): &Near<Slot>| self.rank(own, slot) < rank;
            if chosen.len() == most {
                break;
            } else if chosen.iter().any(leads_to_it) {
                others.push((rank, slot));
            } else {
                chosen.push((rank, slot));
            }
        }
        others.truncate(least.saturating_sub(chosen.len()));
        chosen
            .iter()
            .chain(&others)
            .map(|(_, slot)| *slot)
            .collect()
    }

    fn note_relinked(&mut self, slot: Slot) {
        let node = self.node(slot);
        node.change = node.change.min(Change::Relinked);
    }

    /// Links two nodes in both directions.
    fn connect(
        &mut self,
        store: &dyn Store,
        a: Slot,
        b: Slot,
        level: usize,
    ) -> Result<(), Failure> {
        let most = self.links_max(level);
        for (from, to) in [(a, b), (b, a)] {
            let links = self.links(store, from, level)?;
            if links.contains(&to) {
                continue;
            }
            links.push(to);
            if links.len() > most {
                // Choosing is costly, so it leaves room for the next few links.
                let links = self.existing_links(store, from, level)?;
                *self.links(store, from, level)? =
                    self.choose(&self.by_distance(from, &links), most - most / 4, most);
            }
            self.note_relinked(from);
        }
        Ok(())
    }

    /// Appends the neighbors of a node that a search for `query` has not seen. Fails if that needs the store.
    fn expand(
        &self,
        query: Slot,
        (slot, level): (Slot, usize),
        visit: &mut Visit,
    ) -> Result<(), Failure> {
        let links = self.nodes[slot as usize]
            .links
            .get(level)
            .ok_or("unread links")?;
        visit.unseen.clear();
        visit.unseen.extend(
            links
                .iter()
                .filter(|link| **link != query && visit.seen.insert(**link)),
        );
        if !visit
            .unseen
            .iter()
            .all(|link| self.nodes[*link as usize].is_read)
        {
            return Err("unread vectors".into());
        }
        visit.unseen.retain(|link| !self.vector(*link).is_empty());
        self.measure(query, &visit.unseen, &mut visit.fresh);
        Ok(())
    }

    /// Where the search for a new node's neighbors begins.
    fn descent(&self, slot: Slot, starts: &[Slot]) -> Descent {
        let top = |slot: Slot| top_level(self.nodes[slot as usize].id, self.m);
        Descent {
            nearest: self.by_distance(slot, starts),
            levels: starts
                .iter()
                .filter(|start| **start != slot)
                .map(|start| top(*start) + 1)
                .sum(),
            own_levels: top(slot) + 1,
            breadth: self.breadth,
        }
    }

    /// Chooses a new node's links on each level. The search may have missed the nodes that are added just before it.
    fn choose_all(
        &self,
        slot: Slot,
        found: Vec<Vec<Near<Slot>>>,
        earlier: &[Slot],
    ) -> Vec<Vec<Slot>> {
        let earlier = self.by_distance(slot, earlier);
        let choose = |(level, mut near): (usize, Vec<Near<Slot>>)| {
            near.extend(
                earlier
                    .iter()
                    .filter(|(_, other)| level < self.nodes[*other as usize].links.len()),
            );
            near.sort_unstable();
            near.dedup();
            // One link reaches all copies of another vector, and more would leave no room for other neighbors.
            near.dedup_by(|(rank, copy), (kept_rank, kept)| {
                let vector = self.vector(*copy);
                rank == kept_rank && vector == self.vector(*kept) && vector != self.vector(slot)
            });
            near.truncate(self.breadth);
            self.choose(&near, self.links_max(level) / 2, self.links_max(level))
        };
        found.into_iter().enumerate().map(choose).collect()
    }

    /// Any node that remains, for a graph whose start had no neighbor.
    fn any_node(&self, store: &dyn Store) -> Result<Option<NodeId>, Failure> {
        let in_memory = self.nodes.iter().filter(|node| !node.sketch.is_empty());
        let mut found = in_memory
            .map(|node| node.id)
            .max_by_key(|id| top_level(*id, self.m));
        store.scan(NODES, &mut |id, _| {
            let is_unread = self
                .slots
                .get(&id)
                .is_none_or(|slot| !self.nodes[*slot as usize].is_read);
            found = found.or(is_unread.then_some(id));
            found.is_none()
        })?;
        Ok(found)
    }

    fn links_record(&self, node: &Node) -> Vec<u8> {
        let mut record = Vec::new();
        for links in &node.links {
            record.push(links.len() as u8);
            record.extend(
                links
                    .iter()
                    .flat_map(|slot| self.nodes[*slot as usize].id.to_le_bytes()),
            );
        }
        record
    }
}

impl Linker for GraphLinker {
    /// The searches run in parallel as far as their nodes are in memory. The result does not depend on the threads.
    fn add(
        &mut self,
        store: &dyn Store,
        nodes: &[NewNode],
        in_parallel: InParallel,
    ) -> Result<(), Failure> {
        let slots = Vec::from_iter(nodes.iter().map(|node| self.slot(node.id)));
        for (NewNode { id, row, vector }, &slot) in nodes.iter().zip(&slots) {
            let record = node_record(row, vector);
            self.bytes += record.len();
            self.added.push((*id, record));
            self.set_vector(slot, vector);
            self.node(slot).change = Change::Added;
            self.links(store, slot, 0)?;
        }
        let mut starts = Vec::from_iter(self.start.map(|id| self.slot(id)));
        self.keep_existing(store, &mut starts)?;
        let chosen = Vec::from_iter(slots.iter().map(|_| OnceLock::new()));
        in_parallel(slots.len(), &|at| {
            let slot = slots[at];
            if let Ok(found) = self
                .descent(slot, &starts)
                .run(|node, visit| self.expand(slot, node, visit))
            {
                chosen[at].get_or_init(|| self.choose_all(slot, found, &slots[..at]));
            }
        });
        for (at, (&slot, chosen)) in slots.iter().zip(chosen).enumerate() {
            let chosen = match chosen.into_inner() {
                Some(chosen) => chosen,
                None => {
                    let found = self.descent(slot, &starts).run(|node, visit| {
                        self.existing_links(store, node.0, node.1)?;
                        self.expand(slot, node, visit)
                    })?;
                    self.choose_all(slot, found, &slots[..at])
                }
            };
            for (level, neighbors) in chosen.into_iter().enumerate() {
                neighbors
                    .into_iter()
                    .try_for_each(|neighbor| self.connect(store, slot, neighbor, level))?;
            }
        }
        // Among equals, this takes the last, so the start moves only to a higher node.
        self.start = nodes
            .iter()
            .map(|node| node.id)
            .chain(self.start)
            .max_by_key(|id| top_level(*id, self.m));
        Ok(())
    }

    fn remove(&mut self, store: &dyn Store, id: NodeId) -> Result<(), Failure> {
        let (slot, mut successor) = (self.slot(id), None);
        self.set_vector(slot, &[]);
        self.node(slot).change = Change::Removed;
        for level in 0..=top_level(id, self.m) {
            let neighbors = self.existing_links(store, slot, level)?;
            self.links(store, slot, level)?.clear();
            successor = neighbors.first().copied().or(successor);
            for &neighbor in &neighbors {
                let links = self.links(store, neighbor, level)?;
                links.retain(|link| *link != slot);
                let others = Vec::from_iter(
                    neighbors
                        .iter()
                        .copied()
                        .filter(|other| *other != neighbor && !links.contains(other)),
                );
                self.note_relinked(neighbor);
                for (_, other) in self
                    .by_distance(neighbor, &others)
                    .into_iter()
                    .take(REPAIR_LINKS)
                {
                    self.connect(store, neighbor, other, level)?;
                }
            }
        }
        if self.start == Some(id) {
            self.start = match successor {
                Some(slot) => Some(self.node(slot).id),
                None => self.any_node(store)?,
            };
        }
        Ok(())
    }

    fn bytes(&self) -> usize {
        self.bytes
    }

    /// A new node is complete before an old one links to it, and a node is deleted after the paths around it exist.
    fn flush(&mut self, sink: &mut Sink<'_>) -> Result<(), Failure> {
        let mut changed =
            Vec::from_iter(self.nodes.iter().filter(|node| node.change != Change::None));
        changed.sort_unstable_by_key(|node| (node.change, node.id));
        let (kept, removed) =
            changed.split_at(changed.partition_point(|node| node.change < Change::Removed));
        self.added.sort_unstable();
        for (id, record) in self.added.drain(..) {
            self.bytes -= record.len();
            sink(NODES.key(id), Some(record))?;
        }
        for node in kept {
            sink(Section::LINKS.key(node.id), Some(self.links_record(node)))?;
        }
        sink(Key::START, self.start.map(|id| id.to_le_bytes().to_vec()))?;
        for section in [NODES, Section::LINKS] {
            removed
                .iter()
                .try_for_each(|node| sink(section.key(node.id), None))?;
        }
        self.nodes
            .iter_mut()
            .for_each(|node| node.change = Change::None);
        Ok(())
    }
}
