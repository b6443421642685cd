//! Changes an HNSW graph. The nodes that a change visits are copied into memory, so the same code serves one insert
//! into a huge graph and the build of a whole one.

use rustc_hash::FxHashMap;

use crate::distance::Space;
use crate::hnsw::{NODES, Near, explore, links_on, top_level, upper_breadth};
use crate::kernel::prefetch;
use crate::records::{
    Failure, Key, Linker, NodeId, Section, Sink, Store, node_record, read_number, split_node,
};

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
    record: Box<[u8]>,
    vector_bytes: u32,
    is_read: bool,
    /// One list for each level. Empty until they have been read.
    links: Box<[Vec<Slot>]>,
    /// The number of the last exploration that saw it.
    seen_by: u64,
    change: Change,
}

pub(crate) struct GraphLinker {
    space: Space,
    m: u16,
    breadth: usize,
    nodes: Vec<Node>,
    slots: FxHashMap<NodeId, Slot>,
    start: Option<NodeId>,
    explorations: u64,
    bytes: usize,
}

impl GraphLinker {
    pub fn open(
        store: &dyn Store,
        space: Space,
        m: u16,
        breadth: usize,
    ) -> Result<GraphLinker, Failure> {
        Ok(GraphLinker {
            space,
            m,
            breadth,
            nodes: Vec::new(),
            slots: FxHashMap::default(),
            start: read_number(store, Key::START)?,
            explorations: 0,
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
        let node = &self.nodes[slot as usize];
        &node.record[..node.vector_bytes as usize]
    }

    fn links_max(&self, level: usize) -> usize {
        usize::from(self.m) * if level == 0 { 2 } else { 1 }
    }

    fn set_record(&mut self, slot: Slot, record: Vec<u8>) {
        self.bytes += record.len() + record.len() / 4;
        let node = self.node(slot);
        node.vector_bytes = split_node(&record).0.len() as u32;
        (node.record, node.is_read) = (record.into(), true);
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
                self.set_record(unread[at], record.to_vec())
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

    fn measure(&self, from: Slot, slots: &[Slot], out: &mut Vec<Near<Slot>>) {
        const HEAD_BYTES: usize = 256;
        for vector in slots.iter().map(|slot| self.vector(*slot)) {
            prefetch(vector.get(..HEAD_BYTES).unwrap_or(vector));
        }
        out.extend(slots.iter().map(|slot| {
            (
                self.space.rank(self.vector(from), self.vector(*slot)),
                *slot,
            )
        }));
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
            let leads_to_it = |&(own_rank, own): &Near<Slot>| {
                let (a, b) = (self.vector(own), self.vector(slot));
                own_rank == rank && a == b || self.space.rank(a, b) < rank
            };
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

    fn explore(
        &mut self,
        store: &dyn Store,
        (query, level): (Slot, usize),
        starts: Vec<Near<Slot>>,
        breadth: usize,
    ) -> Result<Vec<Near<Slot>>, Failure> {
        self.explorations += 1;
        let (number, mut unseen) = (self.explorations, Vec::new());
        starts
            .iter()
            .for_each(|(_, slot)| self.node(*slot).seen_by = number);
        explore(starts, breadth, |slot, fresh| {
            unseen.clone_from(self.links(store, slot, level)?);
            // A node that returns after its removal may still have links to it, which would be dead ends.
            unseen.retain(|slot| {
                std::mem::replace(&mut self.node(*slot).seen_by, number) != number && *slot != query
            });
            self.keep_existing(store, &mut unseen)?;
            self.measure(query, &unseen, fresh);
            Ok(())
        })
    }

    /// Any node that remains, for a graph whose start had no neighbor.
    fn any_node(&self, store: &dyn Store) -> Result<Option<NodeId>, Failure> {
        let in_memory = self.nodes.iter().filter(|node| !node.record.is_empty());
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
    fn add(
        &mut self,
        store: &dyn Store,
        id: NodeId,
        row: &[u8],
        vector: &[u8],
    ) -> Result<(), Failure> {
        let (slot, start) = (self.slot(id), self.start.unwrap_or(id));
        self.set_record(slot, node_record(row, vector));
        self.node(slot).change = Change::Added;
        self.links(store, slot, 0)?;
        let (own_top, top) = (top_level(id, self.m), top_level(start, self.m));
        let mut starts = vec![self.slot(start)];
        self.keep_existing(store, &mut starts)?;
        let mut nearest = self.by_distance(slot, &starts);
        for level in (0..=top).rev().filter(|_| start != id) {
            let breadth = if level > own_top {
                upper_breadth(self.breadth)
            } else {
                self.breadth
            };
            nearest = self.explore(store, (slot, level), nearest, breadth)?;
            if level <= own_top {
                let most = self.links_max(level);
                for neighbor in self.choose(&nearest, most / 2, most) {
                    self.connect(store, slot, neighbor, level)?;
                }
            }
        }
        self.start = Some(if own_top > top { id } else { start });
        Ok(())
    }

    fn remove(&mut self, store: &dyn Store, id: NodeId) -> Result<(), Failure> {
        let (slot, mut successor) = (self.slot(id), None);
        self.set_record(slot, Vec::new());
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
        for node in kept.iter().filter(|node| node.change == Change::Added) {
            sink(NODES.key(node.id), Some(node.record.to_vec()))?;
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
