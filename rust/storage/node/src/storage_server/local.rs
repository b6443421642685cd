//! The node as the calls of queries, backups and restores see it. What they do is the business of the layer above.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use aurora_page::Lsn;
use aurora_proto::Manifest;
use aurora_redo::{History, PgId};
use aurora_store::{NodeFile, NodeStore};

use crate::directory::Seed;
use crate::message::{Caller, HostError};
use crate::node_server::NodeServer;
use crate::storage_server::messages::Serving;
use crate::storage_server::requests::send;
use crate::storage_server::served::Served;
use crate::storage_server::{Slot, StorageServer};
use crate::testimony::Testimony;
use crate::wire::Identity;

impl StorageServer {
    /// The node that a call is for. Its caller sets `is_canceled` when nobody waits for the answer any more.
    pub fn node<'s>(&'s self, identity: Identity, is_canceled: &'s AtomicBool) -> LocalNode<'s> {
        LocalNode {
            storage: self,
            identity,
            is_canceled,
        }
    }
}

/// The node that a request is for. Its methods return `None` if the server is not that node.
pub struct LocalNode<'s> {
    storage: &'s StorageServer,
    identity: Identity,
    is_canceled: &'s AtomicBool,
}

/// The page store of a node, under one epoch.
pub struct NodeView {
    /// The store.
    pub store: Arc<NodeStore>,
    /// The epoch's timeline.
    pub history: Arc<History>,
    /// Those of the groups asked for that may be read.
    pub complete: Vec<PgId>,
}

impl LocalNode<'_> {
    /// Whether the answer is no longer wanted: the caller has canceled or left, or the server is stopping.
    pub fn is_canceled(&self) -> bool {
        self.is_canceled.load(Ordering::Relaxed) || self.storage.env.is_stopped()
    }

    fn with<T>(&self, work: impl FnOnce(&Served) -> Option<T>) -> Option<T> {
        match &*self.storage.slot.read() {
            Slot::Served(served) if served.identity == self.identity => work(served),
            _ => None,
        }
    }

    /// The store, if the node has installed `epoch`. `needs` says how far each group must be complete [21].
    pub fn view(&self, epoch: u64, needs: &[(PgId, Lsn)]) -> Option<NodeView> {
        self.with(|served| {
            let (host, id) = (served.server.host.lock(), self.identity.node);
            let node = host.nodes.get(&id).filter(|it| it.installed == epoch)?;
            Some(NodeView {
                store: node.store.clone()?,
                history: node.history.clone(),
                complete: host.complete_groups(id, epoch, needs),
            })
        })
    }

    /// The store, whatever the node's epoch is.
    pub fn store(&self) -> Option<Arc<NodeStore>> {
        self.with(Served::store)
    }

    /// Writes everything that the node has acknowledged to layers.
    pub fn flush(&self) -> Option<()> {
        self.with(|served| {
            let node = Serving(self.storage, served);
            node.flush().map_err(|error| node.stop(error)).ok()
        })
    }

    /// Runs `work` while no compaction or garbage collection does. It must not call this node's other methods.
    pub fn without_collection<T>(&self, work: impl FnOnce() -> T) -> Option<T> {
        self.with(|served| {
            let _background = served.server.background.lock();
            Some(work())
        })
    }

    /// Has upkeep flush the node within about a second.
    pub fn flush_soon(&self) -> Option<()> {
        self.with(|served| {
            served.flush_soon.store(true, Ordering::Relaxed);
            Some(())
        })
    }

    /// Stores a piece of a file for [`LocalNode::adopt`].
    pub fn receive(&self, file: NodeFile, offset: u64, bytes: &[u8]) -> Option<io::Result<()>> {
        let directory = &self.storage.directory;
        self.with(|it| {
            it.is_unused()
                .then(|| directory.receive(file, offset, bytes))
        })
    }

    /// Makes the files that were received the node's data. Only a node that no writer has used may do that.
    pub fn adopt(&self, seed: &Seed) -> Option<Result<(), HostError>> {
        self.storage.adopt(self.identity, seed)
    }

    /// Writes a manifest that etcd has to disk, so that it can be rebuilt from there.
    pub fn keep(&self, manifest: &Manifest) -> Option<io::Result<()>> {
        let is_own = manifest.cluster == self.identity.cluster;
        self.with(|it| is_own.then(|| it.keep(&self.storage.directory, manifest)))
    }

    /// What the node knows of the manifest, after it has durably made a `promise` of an epoch.
    pub fn testify(&self, promise: Option<u64>) -> Option<Testimony> {
        self.with(|served| {
            if let Some(epoch) = promise {
                let (node, _background) = (
                    Serving(self.storage, served),
                    served.server.background.lock(),
                );
                (node.lock_host()).promise(self.identity.node, Caller::default(), epoch);
                send(self.storage, served, node.sync_or_stop(), None);
            }
            served.testify(&self.storage.directory)
        })
    }

    /// Erases the node. The server is then a spare.
    pub fn erase(&self) -> Option<Result<(), HostError>> {
        self.storage.erase(self.identity)
    }
}
