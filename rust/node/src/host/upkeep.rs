//! Flush, compaction and garbage collection. The slow parts run without the host.

use std::sync::Arc;

use aurora_page::{Lsn, inject_bug};
use aurora_proto::CopyState;
use aurora_redo::PgId;
use aurora_store::{Flush, Frozen, NodeStore, Position, Roots, StoreError, WalSet, flush_together};
use parking_lot::Mutex;

use crate::host::{Host, HostError};
use crate::node::Node;

/// The place of a write of the copies' states among all such writes of a host.
#[derive(Debug)]
pub(super) struct Turn {
    number: u64,
    newest_written: Arc<Mutex<u64>>,
}

impl Turn {
    /// Runs `write`, unless later states are on disk. It must not replace those.
    pub(super) fn take<T>(&self, write: impl FnOnce() -> T) -> Option<T> {
        let mut newest_written = self.newest_written.lock();
        *newest_written = self.number.max(*newest_written);
        (*newest_written == self.number).then(write)
    }
}

/// What the nodes of a host had in memory at one position of the WAL.
#[derive(Debug)]
pub struct Checkpoint {
    log: Arc<WalSet>,
    position: Position,
    turn: Turn,
    nodes: Vec<FrozenNode>,
}

#[derive(Debug)]
struct FrozenNode {
    store: Arc<NodeStore>,
    frozen: Frozen,
    states: Vec<CopyState>,
}

impl Checkpoint {
    /// Writes the records to layers, then the states of the copies, and then trims the WAL. If later states are on disk
    /// already, it leaves all that to a later checkpoint.
    pub fn write(self) -> Result<(), HostError> {
        self.turn.take(|| self.write_in_turn()).unwrap_or(Ok(()))
    }

    fn write_in_turn(&self) -> Result<(), HostError> {
        inject_bug!(TrimBeforeFlush => return Ok(self.log.trim(self.position)?));
        for node in &self.nodes {
            let flush = Flush {
                store: &node.store,
                frozen: node.frozen.clone(),
                states: &node.states,
                // A restart reads the links from the layers, so none of them counts as settled.
                unsettled: Some(Lsn(1)),
            };
            for written in flush_together(&[flush]) {
                written?;
            }
        }
        self.log.trim(self.position)?;
        self.log.prepare()?;
        Ok(())
    }
}

impl Host {
    pub(super) fn next_turn(&mut self) -> Turn {
        self.turns += 1;
        Turn {
            number: self.turns,
            newest_written: Arc::clone(&self.newest_written),
        }
    }

    /// Freezes what the nodes have in memory. No sync may be under way.
    pub fn checkpoint(&mut self) -> Option<Checkpoint> {
        let log = self.log.clone()?;
        let turn = self.next_turn();
        let freeze = |node: &Node| {
            let store = node.store.clone().filter(|store| store.is_alive())?;
            Some(FrozenNode {
                states: node.states(),
                frozen: store.freeze(),
                store,
            })
        };
        Some(Checkpoint {
            position: log.position(),
            turn,
            nodes: self.nodes.values().filter_map(freeze).collect(),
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
