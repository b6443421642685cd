//! Flush, compaction and garbage collection. The slow parts run without the host.

use std::sync::Arc;

use aurora_page::{Lsn, inject_bug};
use aurora_redo::PgId;
use aurora_store::{NodeStore, Position, Roots, StoreError, WalSet};

use crate::host::Host;
use crate::message::HostError;
use crate::node::Node;
use crate::states::{FrozenNode, write_layers};

/// What the nodes of a host had in memory at one position of the WAL.
#[derive(Debug)]
pub struct Checkpoint {
    log: Arc<WalSet>,
    position: Position,
    nodes: Vec<FrozenNode>,
}

impl Checkpoint {
    /// Writes the records to layers, then the states of the copies, and then trims the WAL.
    pub fn write(self) -> Result<(), HostError> {
        inject_bug!(TrimBeforeFlush => return Ok(self.log.trim(self.position)?));
        for written in write_layers(&self.nodes) {
            written?;
        }
        self.log.trim(self.position)?;
        self.log.prepare()?;
        Ok(())
    }
}

impl Host {
    /// Freezes what the nodes have in memory. No sync may be under way.
    pub fn checkpoint(&mut self) -> Option<Checkpoint> {
        let log = self.log.clone()?;
        let alive = self.nodes.values_mut().filter(|node| node.alive());
        Some(Checkpoint {
            position: log.position(),
            nodes: alive.filter_map(Node::freeze).collect(),
            log,
        })
    }

    /// Takes a checkpoint and writes it.
    pub fn flush(&mut self) -> Result<(), HostError> {
        self.checkpoint().map_or(Ok(()), Checkpoint::write)
    }

    /// The most bytes that one of the nodes has only in memory and in the WAL.
    pub fn unflushed_bytes(&self) -> u64 {
        let stores = self.nodes.values().filter_map(|node| node.store.as_deref());
        stores.map(NodeStore::unflushed_bytes).max().unwrap_or(0)
    }
}

/// Compacts a store and collects its garbage, each within about `budget` bytes. Returns the bytes used.
///
/// The free extents of `mapped` groups count as garbage. Corruption is no error here: the store records it.
pub fn compact(
    store: &NodeStore,
    mapped: impl IntoIterator<Item = PgId>,
    roots: &Roots,
    budget: u64,
) -> Result<u64, StoreError> {
    let for_images = roots;
    let all = Roots {
        vdl: Lsn::MAX,
        ..roots.clone()
    };
    inject_bug!(ImageAboveVdl => let for_images = &all);
    let vacate = |pg| store.vacate(pg, roots).map(drop);
    let steps = [
        mapped.into_iter().try_for_each(vacate).map(|()| 0),
        store.compact(budget, for_images),
        store.collect(budget, roots),
    ];
    let used = steps.into_iter().map(|step| match step {
        Err(error) if error.other_copy_may_have_it() => Ok(0),
        step => step,
    });
    used.sum()
}
