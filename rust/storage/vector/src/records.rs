//! The keys and values of an index. `docs/reference/formats/vector-indexes.md` lists them.

use crate::distance::Space;

/// A *node* is one vector of one row. Its id is a hash of both, so a row with a new vector is a new node.
pub type NodeId = u64;

/// An error of the [`Store`] or the [`Sink`], which the caller gets back unchanged.
pub type Failure = Box<dyn std::error::Error + Send + Sync>;

/// A kind of record. The records of a section are adjacent.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Section(pub u32);

impl Section {
    /// The nodes that commits have added or removed, and that the [`Linker`] has yet to handle.
    pub const QUEUE: Section = Section(0);
    const STATE: Section = Section(1);
    pub(crate) const CENTROIDS: Section = Section(2);
    /// For each node, its neighbors in a graph, or the number of its list.
    pub(crate) const LINKS: Section = Section(3);

    /// The rows' keys and vectors of one list. A graph has only list 0.
    pub(crate) const fn list(number: u32) -> Section {
        Section(number.saturating_add(4))
    }

    /// The key of a record in this section.
    pub const fn key(self, id: NodeId) -> Key {
        Key((self.0 as u128) << 96 | (id as u128) << 32)
    }
}

/// A section (32 bits), an id (64 bits) and a suffix (32 bits). The store uses the suffix to number the parts of a long
/// record. In the queue, the suffix has more bits of the hash.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Key(pub u128);

impl Key {
    /// A number that changes with each write of the linker.
    pub const VERSION: Key = Section::STATE.key(0);
    /// The node at which the searches of a graph start, or the number of lists.
    pub(crate) const START: Key = Section::STATE.key(1);

    /// The key under which a node is queued. Indexes store it, so the hash must never change.
    pub fn queued(row: &[u8], vector: &[u8]) -> Key {
        let (mut id, mut suffix) = (mix(row.len() as u64), vector.len() as u64);
        for bytes in [row, vector] {
            let (words, rest) = bytes.as_chunks();
            let last = rest
                .iter()
                .fold(1, |word, byte| word << 8 | u64::from(*byte));
            for word in words
                .iter()
                .map(|word| u64::from_le_bytes(*word))
                .chain([last])
            {
                id = mix(id ^ word);
                suffix = suffix.wrapping_add(id);
            }
        }
        Key(Section::QUEUE.key(id).0 | u128::from(suffix >> 32))
    }

    /// Its section.
    pub fn section(self) -> Section {
        Section((self.0 >> 96) as u32)
    }

    /// Its id.
    pub fn id(self) -> NodeId {
        (self.0 >> 32) as u64
    }
}

/// One step of the SplitMix64 generator.
pub(crate) fn mix(state: u64) -> u64 {
    let state = state.wrapping_add(0x9e37_79b9_7f4a_7c15);
    let state = (state ^ state >> 30).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    let state = (state ^ state >> 27).wrapping_mul(0x94d0_49bb_1331_11eb);
    state ^ state >> 31
}

/// The records of an index at one snapshot. Each call may fail because the work was canceled.
pub trait Store {
    /// Visits the records that exist, each with its position in `keys`.
    fn get(&self, keys: &[Key], visit: &mut dyn FnMut(usize, &[u8])) -> Result<(), Failure>;

    /// Visits the records of a section until `visit` returns false.
    fn scan(
        &self,
        section: Section,
        visit: &mut dyn FnMut(NodeId, &[u8]) -> bool,
    ) -> Result<(), Failure>;
}

/// Stores a record, or deletes it for `None`. Readers, and a crash, may see any prefix of the calls.
pub type Sink<'s> = dyn FnMut(Key, Option<Vec<u8>>) -> Result<(), Failure> + 's;

/// Calls a task once for each number below the count, on any threads.
pub type InParallel = fn(usize, &(dyn Fn(usize) + Sync));

/// A node to add.
pub struct NewNode {
    /// Its id.
    pub id: NodeId,
    /// The key of its row.
    pub row: Vec<u8>,
    /// Its vector.
    pub vector: Vec<u8>,
}

/// Changes an index in memory, and then writes the records that differ. Adding or removing a node twice does no harm.
pub trait Linker {
    /// How many vectors it wants for [`Linker::train`] before the first node is added.
    fn samples_wanted(&self) -> usize {
        0
    }

    /// Adapts the index to a random sample of its vectors.
    fn train(&mut self, _store: &dyn Store, _samples: &[Vec<u8>]) -> Result<(), Failure> {
        Ok(())
    }

    /// Adds a few dozen nodes at most.
    fn add(
        &mut self,
        store: &dyn Store,
        nodes: &[NewNode],
        in_parallel: InParallel,
    ) -> Result<(), Failure>;

    /// Removes a node.
    fn remove(&mut self, store: &dyn Store, id: NodeId) -> Result<(), Failure>;

    /// The memory that it holds.
    fn bytes(&self) -> usize;

    /// Writes the changes. The store of later calls must have them.
    fn flush(&mut self, sink: &mut Sink<'_>) -> Result<(), Failure>;
}

/// A result of a search.
#[derive(Clone, Debug)]
pub struct Neighbor {
    /// Its distance from the query.
    pub distance: f64,
    /// Its node.
    pub id: NodeId,
    /// The key of its row.
    pub row: Vec<u8>,
}

pub(crate) fn node_record(row: &[u8], vector: &[u8]) -> Vec<u8> {
    [vector, row, &(row.len() as u16).to_le_bytes()].concat()
}

/// The vector and the row's key in a [`node_record`].
#[inline]
pub(crate) fn split_node(record: &[u8]) -> (&[u8], &[u8]) {
    record
        .split_last_chunk()
        .map_or((&[], &[]), |(both, row_bytes)| {
            both.split_at(
                both.len()
                    .saturating_sub(u16::from_le_bytes(*row_bytes).into()),
            )
        })
}

pub(crate) fn read_number(store: &dyn Store, key: Key) -> Result<Option<u64>, Failure> {
    let mut number = None;
    store.get(&[key], &mut |_, record| {
        number = record.try_into().ok().map(u64::from_le_bytes)
    })?;
    Ok(number)
}

pub(crate) fn read_neighbors(
    store: &dyn Store,
    space: Space,
    query: &[u8],
    keys: &[Key],
) -> Result<Vec<Neighbor>, Failure> {
    let mut found = Vec::with_capacity(keys.len());
    store.get(keys, &mut |at, record| {
        let (vector, row) = split_node(record);
        found.extend(space.distance(vector, query).map(|distance| Neighbor {
            distance,
            id: keys[at].id(),
            row: row.to_vec(),
        }));
    })?;
    Ok(found)
}
