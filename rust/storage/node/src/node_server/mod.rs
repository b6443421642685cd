//! A [`Host`] that several threads may call at once. It decides what waits for what, and keeps slow disk work out of
//! the host's lock.
//!
//! Lock order: `background`, `blobs`, `repairs`, the locks of the [`Driver`], `wal`, `host`. The others are leaves.

mod messages;
mod upkeep;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicU64, Ordering};

use aurora_page::inject_bug;
use aurora_proto::NodeId;
use aurora_redo::BlobId;
use parking_lot::Mutex;

use crate::corruption::CorruptionRepair;
use crate::host::Host;
use crate::host::upkeep::Checkpoint;
use crate::message::{Caller, HostError, Out};
pub use crate::node_server::messages::Driver;
pub use crate::node_server::upkeep::Upkeep;

/// See the module.
#[derive(Debug)]
pub struct NodeServer {
    /// A sync also flushes once a node has this much only in memory and in the WAL. That slows the writer down.
    flush_bytes: u64,
    /// Held during compaction and a trim, while data from a peer is on its way to disk, and while the epoch changes.
    /// Garbage collection removes the blobs of older epochs that the store has no reference to.
    pub(crate) background: Mutex<()>,
    /// Held while a blob is written, because the writer and a peer may send the same one.
    blobs: Mutex<()>,
    repairs: Mutex<BTreeMap<NodeId, CorruptionRepair>>,
    /// Held during a sync, and while a checkpoint is taken.
    pub(crate) wal: Mutex<()>,
    pub(crate) host: Mutex<Host>,
    /// The bytes of the blobs that it has taken and not yet acknowledged.
    pub(crate) arriving_bytes: AtomicU64,
    /// The blobs that its nodes have asked their peers for, and that have not arrived.
    wanted_blobs: Mutex<BTreeSet<(NodeId, BlobId)>>,
    /// The size of a blob whose write has failed. The host should open again only with room for that.
    pub(crate) needed_bytes: AtomicU64,
    failure: Mutex<Option<String>>,
    /// The highest epoch that a node has promised, also after a failure.
    promised: AtomicU64,
}

impl NodeServer {
    /// Serves a host that has just been opened or created.
    pub fn new(host: Host, flush_bytes: u64) -> NodeServer {
        NodeServer {
            flush_bytes,
            background: Mutex::default(),
            blobs: Mutex::default(),
            repairs: Mutex::default(),
            wal: Mutex::default(),
            host: Mutex::new(host),
            arriving_bytes: AtomicU64::new(0),
            wanted_blobs: Mutex::default(),
            needed_bytes: AtomicU64::new(0),
            failure: Mutex::default(),
            promised: AtomicU64::new(0),
        }
    }

    /// The host, for a caller that has the server to itself.
    pub fn host_mut(&mut self) -> &mut Host {
        self.host.get_mut()
    }

    /// Drops what it knows of a node, because the host has a new incarnation of it.
    pub fn forget(&self, id: NodeId) {
        self.repairs.lock().remove(&id);
        self.wanted_blobs.lock().retain(|(node, _)| *node != id);
    }

    /// Why it answers nothing. Only a new server, over a host that was opened again, will.
    pub fn failure(&self) -> Option<String> {
        self.failure.lock().clone()
    }

    /// Stops the host after a failure of its disk. What it has in memory may promise more than the disk has [8].
    pub(crate) fn fail(&self, host: &mut Host, fault: impl ToString) {
        self.promised(host);
        self.failure.lock().get_or_insert_with(|| fault.to_string());
        host.stop();
    }

    pub(crate) fn promised(&self, host: &Host) -> u64 {
        let now = host.nodes.values().map(|node| node.promised).max();
        let now = now.unwrap_or(0);
        self.promised.fetch_max(now, Ordering::Relaxed).max(now)
    }

    /// Writes what was accepted to the WAL, and returns the answers that waited for it. Messages are handled meanwhile.
    /// After an [`Out::Failed`] the host has stopped.
    pub fn sync(&self) -> Vec<Out> {
        let _wal = self.wal.lock();
        let group = {
            let mut host = self.host.lock();
            host.has_pending().then(|| host.begin_sync()).flatten()
        };
        let Some(group) = group else {
            return Vec::new();
        };
        let appended = group.append();
        let mut host = self.host.lock();
        let finish = || -> Result<Vec<Out>, HostError> {
            let mut outs = host.finish_sync(group, appended?);
            outs.extend(host.write_owed_states()?);
            if host.unflushed_bytes() >= self.flush_bytes {
                host.flush()?;
            }
            Ok(outs)
        };
        finish().unwrap_or_else(|error| {
            self.fail(&mut host, &error);
            vec![Out::Failed(error)]
        })
    }

    /// Writes the records in memory to layers, and trims the WAL. Commits go on meanwhile.
    pub fn flush(&self) -> Result<(), HostError> {
        inject_bug!(SealedWithoutFlush => return Ok(()));
        let checkpoint = (self.wal.lock(), self.host.lock().checkpoint()).1;
        checkpoint.map_or(Ok(()), Checkpoint::write)
    }

    /// [`Host::promise`], and the sync that makes it hold.
    pub(crate) fn promise(&self, id: NodeId, epoch: u64) -> Vec<Out> {
        let _background = self.background.lock();
        self.host.lock().promise(id, Caller::default(), epoch);
        self.sync()
    }
}
