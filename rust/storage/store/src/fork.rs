//! Creates the nodes of a clone. A new node shares the files of one source node, or of several that together hold all
//! the data.
//!
//! - A *linked* fork hard-links the source's layers and blobs, and writes only the unflushed records. Each node removes
//!   its own links independently.
//! - A *shared* fork is for a node on a memory disk. It uses the source's open layer files and in-memory batches. A
//!   blob is hard-linked for the clone only when the source is about to delete it.
//!
//! Sharing is safe because layers are immutable.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use aurora_page::inject_bug;
use aurora_proto::CopyState;

use crate::compact::flush::{Delta, write_deltas};

use crate::disk::link::link_or_copy;
use crate::error::StoreError;
use crate::layer::map::LayerSet;
use crate::layer::memory::MemLayer;
use crate::layer::{Layer, LayerDir};
use crate::meta::identity::NodeIdentity;
use crate::meta::layer_list;
use crate::meta::state::State;
use crate::node::{BLOBS, ForkTarget, LAYERS, NodeStore};

/// A request to create a node with the data of existing nodes.
#[derive(Clone, Debug)]
pub struct Fork<'a> {
    /// One node with all the data, or several that together have it.
    pub sources: Vec<&'a NodeStore>,
    /// The new node's location. A linked fork must be on the same disk as its sources.
    pub target: &'a ForkTarget,
    /// The states of the new node's copies.
    pub states: &'a [CopyState],
}

/// Creates nodes that hard-link the layers of their sources. The identity file is written last and makes a directory a
/// valid node.
///
/// The new nodes still read blobs from the sources' directories. Call
/// [`link_borrowed_blobs`](NodeStore::link_borrowed_blobs) on each before relying on its durability.
pub fn fork_linked(forks: &[Fork<'_>]) -> Result<Vec<NodeStore>, StoreError> {
    // Capture the memory layers before the layer files, so that a concurrent flush cannot hide records. Freeze all
    // sources together, so that their memory layers are likely to be identical and are encoded once.
    let memories: Vec<_> = forks.iter().map(Fork::memory).collect();
    let linked: Result<Vec<LinkedLayers>, _> = forks.iter().map(Fork::link_layers).collect();
    let linked = linked?;
    let deltas: Vec<Delta<'_>> = memories
        .iter()
        .zip(&linked)
        .map(|(memory, linked)| Delta {
            memory,
            destination: (linked.layers.clone(), linked.next),
        })
        .collect();
    let written = write_deltas(&deltas);
    let forked = forks.iter().zip(&linked).zip(written);
    forked
        .map(|((fork, linked), layer)| fork.finish(linked, layer?.is_some()))
        .collect()
}

/// The layers that have been linked into a new node's directory.
struct LinkedLayers {
    layers: LayerDir,
    numbers: BTreeSet<u64>,
    /// The number of the layer that will hold the sources' unflushed records.
    next: u64,
}

impl Fork<'_> {
    /// Creates the new node on a memory disk. It shares the layer files, blobs and unflushed records of its sources.
    pub fn shared(&self) -> Result<NodeStore, StoreError> {
        let target = self.target;
        let memory = self.memory();
        let (layers, next) = self.layers()?;
        let ForkTarget { disk, dir, .. } = target;
        let mut new_store = NodeStore::create(disk.clone(), dir, target.identity, target.config)?;
        let lenders = self.sources.iter();
        let lenders: Vec<_> = lenders
            .map(|s| Ok((s.has_blobs()?, s)))
            .collect::<Result<_, StoreError>>()?;
        let mut lenders = lenders
            .into_iter()
            .filter_map(|(has, source)| has.then_some(source));
        if let Some(blobs) = &target.blobs
            && let Some(first) = lenders.next()
        {
            new_store.set_blob_dir(first.blobs.disk().clone(), blobs.clone());
            std::iter::once(first)
                .chain(lenders)
                .try_for_each(|source| new_store.borrow_blobs_of(source))?;
        }
        new_store.share(memory, Arc::new(LayerSet::of(layers)), next);
        new_store.persist_state(|present| *present = self.state())?;
        Ok(new_store)
    }

    fn memory(&self) -> Vec<Arc<MemLayer>> {
        let memories = self.sources.iter().map(|source| source.memory_to_fork());
        memories.flatten().collect()
    }

    /// Returns the sources' layers, with the layer numbers that they get in the new node, and the next unused layer
    /// number.
    fn layers(&self) -> Result<(Vec<Arc<Layer>>, u64), StoreError> {
        let (mut all, mut next) = (Vec::new(), 0);
        for source in &self.sources {
            let set = source.map.set();
            source.check_readable(&set)?;
            all.extend(set.all().cloned());
            next = source.map.number().max(next);
        }
        if self.sources.len() == 1 {
            return Ok((all, next));
        }
        // Renumber the layers of several sources. Layer numbers are unique only within a node, so they could collide
        // with each other or with those in a footer's `replaced` list.
        let numbered = (next..).zip(&all);
        let numbered: Vec<_> = numbered
            .map(|(number, layer)| Arc::new(layer.renumbered(number)))
            .collect();
        next += numbered.len() as u64;
        Ok((numbered, next))
    }

    fn link_layers(&self) -> Result<LinkedLayers, StoreError> {
        let ForkTarget { disk, dir, .. } = self.target;
        for sub in [LAYERS, BLOBS] {
            disk.create_dir_all(&dir.join(sub))
                .map_err(StoreError::io(dir))?;
        }
        let (all, next) = self.layers()?;
        let layers = LayerDir {
            disk: disk.clone(),
            dir: dir.join(LAYERS),
        };
        let mut numbers = BTreeSet::new();
        for layer in all {
            let to = layers.path(layer.layer);
            link_or_copy(&**disk, &layer.path, &to).map_err(StoreError::io(&to))?;
            numbers.insert(layer.layer);
        }
        Ok(LinkedLayers {
            layers,
            numbers,
            next,
        })
    }

    fn finish(
        &self,
        linked: &LinkedLayers,
        is_delta_written: bool,
    ) -> Result<NodeStore, StoreError> {
        let mut numbers = linked.numbers.clone();
        numbers.extend(is_delta_written.then_some(linked.next));
        linked.layers.sync()?;
        let new_store = self.target.finish(&self.state(), &numbers)?;
        let mut sources = self.sources.iter();
        sources.try_for_each(|source| new_store.borrow_blobs_of(source))?;
        Ok(new_store)
    }

    /// The new node's initial state. It takes the highest GC horizon of the sources, below which versions may be
    /// missing.
    fn state(&self) -> State {
        let states = self.sources.iter().map(|source| source.state());
        let highest = states.max_by_key(|state| state.floor).unwrap_or_default();
        let released = match &self.sources[..] {
            [_] => highest.released.clone(),
            _ => BTreeMap::new(),
        };
        State {
            copies: self.states.to_vec(),
            floor: highest.floor,
            floor_commit: highest.floor_commit,
            // Let startup skip all inherited layers, because their records above the copies' SCLs are not on the
            // clone's timeline.
            skippable_lsn: self.states.first().map_or(highest.skippable_lsn, |copy| {
                copy.history.first_new_lsn().prev()
            }),
            released,
        }
    }
}

impl NodeStore {
    fn memory_to_fork(&self) -> Vec<Arc<MemLayer>> {
        inject_bug!(ForkForgetsMemory => return Vec::new());
        self.freeze().0
    }

    fn borrow_blobs_of(&self, source: &NodeStore) -> Result<(), StoreError> {
        inject_bug!(ForkWithoutBlobs => return Ok(()));
        self.blobs.borrow_from(&source.blobs)
    }
}

impl ForkTarget {
    /// Writes the metadata of a node whose layers are in place, and opens it. The identity file is written last,
    /// because it makes the directory a valid node.
    pub(crate) fn finish(
        &self,
        state: &State,
        layers: &BTreeSet<u64>,
    ) -> Result<NodeStore, StoreError> {
        let ForkTarget { disk, dir, .. } = self;
        state.write(&**disk, dir)?;
        layer_list::write(&**disk, &dir.join(LAYERS), layers)?;
        self.identity.write(&**disk, dir)?;
        if let Some(parent) = dir.parent() {
            disk.sync_dir(parent).map_err(StoreError::io(parent))?;
        }
        let NodeIdentity { cluster, node, .. } = self.identity;
        NodeStore::open(disk.clone(), dir, cluster, node, self.config)
    }
}
