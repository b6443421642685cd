//! Flushes memory into delta layers, for one node or for several nodes of a process at once.
//!
//! Nodes that ingested the same batches have the same records, and a layer file does not name its node. Their records
//! are therefore sorted, compressed and indexed once, and the result is written to each node. With six copies this
//! takes a sixth of the work. The price is a correlated failure: memory corruption after the records were accepted
//! reaches all of these copies.

use std::sync::Arc;

use aurora_page::Lsn;
use aurora_proto::CopyState;

use crate::error::StoreError;
use crate::layer::iter::{Merge, Records};
use crate::layer::memory::MemLayer;
use crate::layer::{DeltaWriter, Layer, LayerDir};
use crate::node::NodeStore;
use crate::types::CommitPoint;

/// A node's frozen memory layers, which accept no more records. Returned by [`NodeStore::freeze`].
#[derive(Clone, Debug)]
pub struct Frozen(pub(crate) Vec<Arc<MemLayer>>);

/// A node that is to be flushed.
#[derive(Clone, Debug)]
pub struct Flush<'a> {
    /// The node. Passing the same node twice to [`flush_together`] deadlocks.
    pub store: &'a NodeStore,
    /// The memory layers to write.
    pub frozen: Frozen,
    /// The states of the node's copies. They must cover only records that were ingested before the freeze.
    pub states: &'a [CopyState],
    /// The oldest record that any of the node's copies has above `min(SCL, VDL hint)`. The next open can skip the
    /// layers below this LSN.
    pub oldest_tracked_lsn: Option<Lsn>,
}

/// Flushes each node as [`NodeStore::flush_with_skip_hint`] does, and returns the bytes written for each.
pub fn flush_together(nodes: &[Flush<'_>]) -> Vec<Result<u64, StoreError>> {
    let _flushing: Vec<_> = nodes
        .iter()
        .map(|node| node.store.flushing.lock())
        .collect();
    let memories: Vec<_> = nodes.iter().map(Flush::unflushed).collect();
    let mut layers: Vec<_> = nodes.iter().map(|_| Ok(None)).collect();
    let nonempty_nodes: Vec<usize> = (0..nodes.len())
        .filter(|&node| !memories[node].is_empty())
        .collect();
    let deltas: Vec<Delta<'_>> = nonempty_nodes
        .iter()
        .map(|&node| {
            let map = &nodes[node].store.map;
            Delta {
                memory: &memories[node],
                destination: (map.dir.clone(), map.number()),
            }
        })
        .collect();
    for (node, layer) in nonempty_nodes.into_iter().zip(write_deltas(&deltas)) {
        layers[node] = layer;
    }
    let written = nodes.iter().zip(&memories).zip(layers);
    written
        .map(|((node, memory), layer)| node.finish(memory, layer?))
        .collect()
}

impl Flush<'_> {
    /// The frozen layers that no other flush has written in the meantime.
    fn unflushed(&self) -> Vec<Arc<MemLayer>> {
        let memory = self.store.memory.read();
        let is_unflushed =
            |layer: &&Arc<MemLayer>| memory.frozen.iter().any(|m| Arc::ptr_eq(m, layer));
        self.frozen.0.iter().filter(is_unflushed).cloned().collect()
    }

    /// Replaces the memory layers with the new layer file, and persists the copies' states.
    fn finish(&self, memory: &[Arc<MemLayer>], layer: Option<Layer>) -> Result<u64, StoreError> {
        let store = self.store;
        let mut written = 0;
        if let Some(layer) = layer {
            written += layer.bytes;
            store.note_candidates(layer.meta()?);
            store.map.publish(vec![layer], &[])?;
        }
        // Drop the memory layers only after publishing the file, or a concurrent read could miss their records.
        let is_written = |layer: &Arc<MemLayer>| memory.iter().any(|m| Arc::ptr_eq(m, layer));
        store
            .memory
            .write()
            .frozen
            .retain(|layer| !is_written(layer));
        // Compute the LSN up to which the next open can skip layers. Those layers may hold records that were ingested
        // after the states were captured, but skipping them is safe because they are also still in the WAL.
        let deltas = &store.map.set().deltas;
        let newest = deltas.iter().map(|l| l.footer.last_lsn).max();
        let last_untracked_lsn = self.oldest_tracked_lsn.map_or(Lsn::MAX, Lsn::prev);
        written += store.persist_state(|state| {
            state.copies = self.states.to_vec();
            state.skippable_lsn = newest.unwrap_or(Lsn::NONE).min(last_untracked_lsn);
        })?;
        Ok(written)
    }
}

impl NodeStore {
    /// Writes the records in memory to a delta layer, then the copies' states to the state file. Returns the bytes
    /// written.
    ///
    /// `states` must cover only records that were ingested before the call. After a failure the records stay readable,
    /// the next flush retries, and the WAL must not be trimmed.
    pub fn flush(&self, states: &[CopyState]) -> Result<u64, StoreError> {
        self.flush_with_skip_hint(states, Some(Lsn(1)))
    }

    /// Like [`flush`](Self::flush), but lets the next open skip the indexes of layers below `oldest_tracked_lsn` [13].
    ///
    /// `oldest_tracked_lsn` is the oldest record that any copy has above `min(SCL, VDL hint)`, captured together with
    /// `states`.
    pub fn flush_with_skip_hint(
        &self,
        states: &[CopyState],
        oldest_tracked_lsn: Option<Lsn>,
    ) -> Result<u64, StoreError> {
        let node = Flush {
            store: self,
            frozen: self.freeze(),
            states,
            oldest_tracked_lsn,
        };
        flush_together(&[node]).into_iter().sum()
    }

    /// Freezes and returns the memory layers. Later records go to a new memory layer.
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
    /// The memory layers that supply the records.
    pub(crate) memory: &'a [Arc<MemLayer>],
    /// The target directory and the new layer's number.
    pub(crate) destination: (LayerDir, u64),
}

/// Writes one layer per delta, encoding identical deltas only once. A delta without records yields `None`.
pub(crate) fn write_deltas(deltas: &[Delta<'_>]) -> Vec<Result<Option<Layer>, StoreError>> {
    let mut written: Vec<Option<Result<Option<Layer>, StoreError>>> = Vec::new();
    written.resize_with(deltas.len(), || None);
    for (first, delta) in deltas.iter().enumerate() {
        if written[first].is_some() {
            continue;
        }
        let has_same_records = |other: &usize| {
            written[*other].is_none() && have_same_batches(delta.memory, deltas[*other].memory)
        };
        let identical: Vec<usize> = (first + 1..deltas.len()).filter(has_same_records).collect();
        let destinations: Vec<_> = identical
            .iter()
            .map(|&o| deltas[o].destination.clone())
            .collect();
        let (dir, layer) = &delta.destination;
        let mut writer = match DeltaWriter::create(dir, *layer) {
            Ok(writer) => writer,
            // Fail only this node. The next node with the same records then writes the layer for the remaining ones.
            Err(error) => {
                written[first] = Some(Err(error));
                continue;
            }
        };
        writer.also_write_to(&destinations);
        let identical = std::iter::once(first).chain(identical);
        match write_records(&mut writer, delta.memory) {
            Ok(_) if writer.is_empty() => identical.for_each(|node| written[node] = Some(Ok(None))),
            outcome => {
                let layers = match outcome {
                    Ok(commits) => writer.finish_all(commits.into_iter().map(Ok), Lsn::NONE, &[]),
                    Err(error) => writer.into_errors(error),
                };
                for (node, layer) in identical.zip(layers) {
                    written[node] = Some(layer.map(Some));
                }
            }
        }
    }
    written.into_iter().flatten().collect()
}

/// Whether both sides hold the same batches, compared by pointer.
fn have_same_batches(ours: &[Arc<MemLayer>], theirs: &[Arc<MemLayer>]) -> bool {
    let mut pairs = ours.iter().zip(theirs);
    ours.len() == theirs.len() && pairs.all(|(a, b)| Arc::ptr_eq(a, b) || a.has_same_batches(b))
}

/// Writes all records, and returns the commits among them in LSN order.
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
