//! Flushes memory into delta layers, for one node or for several nodes of a process at once.
//!
//! Nodes that were given the same batches have the same records, and nothing in a layer says whose it is. So what nodes have alike is
//! sorted, compressed and indexed once, and written to each of them. That is a sixth of the work, and one thing more that the copies have in
//! common: what goes wrong in memory after the records were accepted is in all of them.

use std::sync::Arc;

use aurora_page::Lsn;
use aurora_proto::CopyState;

use crate::error::StoreError;
use crate::layer::iter::{Merge, Records};
use crate::layer::memory::MemLayer;
use crate::layer::{DeltaWriter, Layer, LayerDir};
use crate::node::NodeStore;
use crate::types::CommitPoint;

/// What a node had in memory at a moment; nothing is added to it any more. Made by [`NodeStore::freeze`].
#[derive(Clone, Debug)]
pub struct Frozen(pub(crate) Vec<Arc<MemLayer>>);

/// A node that is to be flushed.
#[derive(Clone, Debug)]
pub struct Flush<'a> {
    /// The node. No list has it twice: it would wait for itself.
    pub store: &'a NodeStore,
    /// What of its memory.
    pub frozen: Frozen,
    /// Its copies; they must not promise more than was ingested before it was frozen.
    pub states: &'a [CopyState],
    /// See [`NodeStore::flush_settled`].
    pub unsettled: Option<Lsn>,
}

/// Flushes nodes, each as [`NodeStore::flush_settled`] does, and gives the bytes written of each.
pub fn flush_together(nodes: &[Flush<'_>]) -> Vec<Result<u64, StoreError>> {
    let _flushing: Vec<_> = nodes
        .iter()
        .map(|node| node.store.flushing.lock())
        .collect();
    let memories: Vec<_> = nodes.iter().map(Flush::left).collect();
    let mut layers: Vec<_> = nodes.iter().map(|_| Ok(None)).collect();
    let full: Vec<usize> = (0..nodes.len())
        .filter(|&node| !memories[node].is_empty())
        .collect();
    let deltas: Vec<Delta<'_>> = full
        .iter()
        .map(|&node| {
            let map = &nodes[node].store.map;
            Delta {
                memory: &memories[node],
                place: (map.dir.clone(), map.number()),
            }
        })
        .collect();
    for (node, layer) in full.into_iter().zip(write_deltas(&deltas)) {
        layers[node] = layer;
    }
    let written = nodes.iter().zip(&memories).zip(layers);
    written
        .map(|((node, memory), layer)| node.finish(memory, layer?))
        .collect()
}

impl Flush<'_> {
    /// What of it no other flush has put into a layer meanwhile.
    fn left(&self) -> Vec<Arc<MemLayer>> {
        let memory = self.store.memory.read();
        let is_left = |layer: &&Arc<MemLayer>| memory.frozen.iter().any(|m| Arc::ptr_eq(m, layer));
        self.frozen.0.iter().filter(is_left).cloned().collect()
    }

    /// The layer takes the place of the memory, and the states are written down.
    fn finish(&self, memory: &[Arc<MemLayer>], layer: Option<Layer>) -> Result<u64, StoreError> {
        let store = self.store;
        let mut written = 0;
        if let Some(layer) = layer {
            written += layer.bytes;
            store.note_candidates(&*layer.meta()?);
            store.map.publish(vec![layer], &[])?;
        }
        // Only now: a read that finds it neither in memory nor in the set would miss it.
        let is_written = |layer: &Arc<MemLayer>| memory.iter().any(|m| Arc::ptr_eq(m, layer));
        store
            .memory
            .write()
            .frozen
            .retain(|layer| !is_written(layer));
        // What has come since the states were taken may be in a layer already; it is in the log too.
        let deltas = &store.map.set().deltas;
        let newest = deltas.iter().map(|l| l.footer.last_lsn).max();
        let settled = self.unsettled.map_or(Lsn::MAX, Lsn::prev);
        written += store.persist_state(|state| {
            state.copies = self.states.to_vec();
            state.quiet = newest.unwrap_or(Lsn::NONE).min(settled);
        })?;
        Ok(written)
    }
}

impl NodeStore {
    /// Puts what is in memory into a delta layer, then the copies' states into the state file. Gives the bytes written.
    ///
    /// `states` must not promise more than was ingested before the call. If it fails, everything stays in memory, can
    /// be read, and is written by the next flush; the log must not be trimmed.
    pub fn flush(&self, states: &[CopyState]) -> Result<u64, StoreError> {
        self.flush_settled(states, Some(Lsn(1)))
    }

    /// The same for copies of which the driver knows their oldest record above the lower of SCL and VDL hint, taken with the
    /// states: opening the node again then reads no index of a layer below that [13].
    pub fn flush_settled(
        &self,
        states: &[CopyState],
        unsettled: Option<Lsn>,
    ) -> Result<u64, StoreError> {
        let node = Flush {
            store: self,
            frozen: self.freeze(),
            states,
            unsettled,
        };
        flush_together(&[node]).into_iter().sum()
    }

    /// What is in memory now. What comes from here on is kept apart from it.
    pub fn freeze(&self) -> Frozen {
        let mut memory = self.memory.write();
        if !memory.open.is_empty() {
            let open = std::mem::take(&mut memory.open);
            memory.frozen.push(open);
        }
        Frozen(memory.frozen.clone())
    }
}

/// A delta layer that is to be written.
pub(crate) struct Delta<'a> {
    /// Of what.
    pub(crate) memory: &'a [Arc<MemLayer>],
    /// In which directory, and its number there.
    pub(crate) place: (LayerDir, u64),
}

/// Writes a layer for each; none where nothing is in memory.
pub(crate) fn write_deltas(deltas: &[Delta<'_>]) -> Vec<Result<Option<Layer>, StoreError>> {
    let mut written: Vec<Option<Result<Option<Layer>, StoreError>>> = Vec::new();
    written.resize_with(deltas.len(), || None);
    for (first, delta) in deltas.iter().enumerate() {
        if written[first].is_some() {
            continue;
        }
        let is_alike = |other: &usize| {
            written[*other].is_none() && are_alike(delta.memory, deltas[*other].memory)
        };
        let alike: Vec<usize> = (first + 1..deltas.len()).filter(is_alike).collect();
        let also: Vec<_> = alike.iter().map(|&o| deltas[o].place.clone()).collect();
        let (dir, layer) = &delta.place;
        let mut writer = match DeltaWriter::create(dir, *layer) {
            Ok(writer) => writer,
            // The next one that is like it writes for the others.
            Err(error) => {
                written[first] = Some(Err(error));
                continue;
            }
        };
        writer.also(&also);
        let alike = std::iter::once(first).chain(alike);
        match write_records(&mut writer, delta.memory) {
            Ok(_) if writer.is_empty() => alike.for_each(|node| written[node] = Some(Ok(None))),
            outcome => {
                let layers = match outcome {
                    Ok(commits) => writer.finish_all(commits.into_iter().map(Ok), Lsn::NONE, &[]),
                    Err(error) => writer.failed(error),
                };
                for (node, layer) in alike.zip(layers) {
                    written[node] = Some(layer.map(Some));
                }
            }
        }
    }
    written.into_iter().flatten().collect()
}

/// Have they the very same batches?
fn are_alike(ours: &[Arc<MemLayer>], theirs: &[Arc<MemLayer>]) -> bool {
    let mut pairs = ours.iter().zip(theirs);
    ours.len() == theirs.len() && pairs.all(|(a, b)| Arc::ptr_eq(a, b) || a.is_like(b))
}

/// Writes all records; gives their commits, ascending by LSN.
fn write_records(
    writer: &mut DeltaWriter,
    memory: &[Arc<MemLayer>],
) -> Result<Vec<CommitPoint>, StoreError> {
    let sources = memory
        .iter()
        .map(|m| Records::Memory(m.sorted(|_| true).into_iter()))
        .collect();
    let mut merge = Merge::new(sources);
    writer.push_all(std::iter::from_fn(|| merge.next().transpose()))
}
