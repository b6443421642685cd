//! Gives messages to the node of a storage server: keeps them apart from its upkeep, admits blobs, and stops the node
//! when its disk fails.

use std::cell::RefCell;
use std::ops::DerefMut;
use std::sync::atomic::Ordering;

use aurora_store::{Appended, LogError, StoreError};
use parking_lot::MutexGuard;

use crate::comparison::Mismatch;
use crate::host::Host;
use crate::host::log::Group;
use crate::message::{Blob, Caller, HostError, Out, ToNode};
use crate::node_server::NodeServer;
use crate::storage_server::StorageServer;
use crate::storage_server::served::Served;

/// A storage server and its open node.
#[derive(Clone, Copy)]
pub(super) struct Serving<'s>(pub(super) &'s StorageServer, pub(super) &'s Served);

impl NodeServer for Serving<'_> {
    type Error = HostError;

    fn lock_host(&self) -> impl DerefMut<Target = Host> {
        self.1.server.host.lock()
    }

    fn lock_wal(&self) -> Result<impl Sized, HostError> {
        Ok(self.1.server.wal.lock())
    }

    /// The host stops before the WAL is unlocked, so that no later entry follows one that is missing.
    fn append(&self, group: &Group) -> Result<Appended, LogError> {
        group.append().inspect_err(|error| self.stop(error))
    }

    /// Records how long the WAL is, so that the next open notices if it has lost its end.
    fn before_settling(&self) -> Result<(), HostError> {
        let (Serving(storage, served), path) = (self, self.0.directory.path().into());
        let marked = served.mark(&storage.directory, true);
        Ok(marked.map_err(|source| StoreError::Io { path, source })?)
    }
}

impl Serving<'_> {
    /// Stops the node after a failure of its disk.
    pub(super) fn stop(&self, fault: impl ToString) {
        self.1.server.fail(&mut self.lock_host(), fault);
    }

    /// Handles a message, and gives `send` the output. Returns whether an answer waits for a sync.
    pub(super) fn on_message(
        &self,
        from: Caller,
        message: ToNode,
        send: impl FnOnce(Vec<Out>),
    ) -> bool {
        let (server, id) = (&self.1.server, self.1.identity.node);
        if let ToNode::Compared {
            mismatch: Some(fault @ Mismatch::Unreadable(_)),
            ..
        } = &message
        {
            self.0.env.warn(&fault.to_string());
        }
        let is_from_peer = matches!(
            message,
            ToNode::Answer(..)
                | ToNode::Hydrate { .. }
                | ToNode::Compared { .. }
                | ToNode::Replicate { .. }
                | ToNode::Patch { .. }
        );
        let (excludes_upkeep, may_wait) = match &message {
            ToNode::Fence { epoch, .. } | ToNode::Install { epoch, .. } => {
                let host = self.lock_host();
                (
                    host.nodes.get(&id).is_some_and(|it| *epoch > it.promised),
                    true,
                )
            }
            ToNode::Batch(_) | ToNode::Skip { .. } => (false, true),
            ToNode::Settle { .. } | ToNode::Release { .. } => (true, false),
            _ => (is_from_peer, false),
        };
        let _background = excludes_upkeep.then(|| server.background.lock());
        let (blob_bytes, writing) = match &message {
            ToNode::PutBlob { blob, .. } => match self.admit(blob) {
                None => return false,
                writing => (blob.bytes(), writing),
            },
            _ => (0, None),
        };
        (server.arriving_bytes).fetch_add(blob_bytes, Ordering::Relaxed);
        let handled = self.handle((id, from), message, || Ok(()));
        let mut outs = handled.unwrap_or_else(|error| vec![Out::Failed(error)]);
        for out in &outs {
            match out {
                Out::Failed(error) => {
                    server.needed_bytes.fetch_max(blob_bytes, Ordering::Relaxed);
                    self.stop(error);
                }
                Out::Peer {
                    message: ToNode::WantBlob { blob, .. },
                    ..
                } => _ = server.wanted_blobs.lock().insert(*blob),
                _ => {}
            }
        }
        drop(writing);
        if is_from_peer {
            outs.extend(self.sync_or_stop());
        }
        send(outs);
        (server.arriving_bytes).fetch_sub(blob_bytes, Ordering::Relaxed);
        may_wait && self.lock_host().has_pending()
    }

    /// [`NodeServer::sync`], which also flushes if the node has too much only in memory and in the WAL. That slows the
    /// writer down.
    pub(super) fn sync_or_stop(&self) -> Vec<Out> {
        let synced = self.sync().and_then(|outs| {
            let is_due = self.lock_host().unflushed_bytes() >= self.0.directory.sizes.flush_bytes;
            if is_due {
                let (_wal, mut host) = (self.lock_wal()?, self.lock_host());
                RefCell::new(&mut *host).flush()?;
            }
            Ok(outs)
        });
        synced.unwrap_or_else(|error| {
            self.stop(&error);
            vec![Out::Failed(error)]
        })
    }

    /// Returns the lock under which the blob is written, or `None` if the node refuses it.
    ///
    /// A load must leave a reserve on the disk. A blob that the log refers to may use it, because the copy cannot
    /// advance without that blob. If even that fails, so does the node, and a spare replaces it.
    fn admit(&self, blob: &Blob) -> Option<MutexGuard<'_, ()>> {
        let Serving(storage, Served { server, .. }) = self;
        let writing = server.blobs.lock();
        let is_wanted = server.wanted_blobs.lock().remove(&blob.id);
        let fits = || (storage.directory.free_bytes()).is_none_or(|free| blob.fits_in(free));
        let is_stored = || self.1.store().is_some_and(|store| store.has_blob(blob.id));
        if is_wanted || fits() || is_stored() {
            return Some(writing);
        }
        // The writer learns the reason from the next report.
        (storage.env).warn("no space left for the pages of a load; free some space");
        None
    }
}
