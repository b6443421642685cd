//! Handles one message: takes the locks that it needs, and runs its disk work without the host.

use std::io;
use std::sync::atomic::Ordering;

use aurora_proto::NodeId;
use parking_lot::MutexGuard;

use crate::comparison::Mismatch;
use crate::host::Host;
use crate::message::{Blob, Caller, Out, ToNode};
use crate::node_server::NodeServer;

/// What a [`NodeServer`] needs of its caller while it handles a message.
pub trait Driver {
    /// Takes the output of the message. It must not wait for a receiver. After an [`Out::Failed`] the host has stopped.
    fn send(&mut self, outs: Vec<Out>);

    /// Takes a line for the operator.
    fn warn(&mut self, line: &str);

    /// The space that is left on the host's disk, if that is known.
    fn free_bytes(&self) -> Option<u64>;

    /// Durably records how long the WAL is, so that the next open notices if it has lost its end.
    fn record_wal_end(&self) -> io::Result<()>;
}

impl NodeServer {
    /// Handles a message for one of the nodes. Returns whether an answer waits for [`NodeServer::sync`], which several
    /// messages may share.
    pub fn handle(
        &self,
        id: NodeId,
        from: Caller,
        message: ToNode,
        driver: &mut impl Driver,
    ) -> bool {
        if let ToNode::Compared {
            mismatch: Some(fault @ Mismatch::Unreadable(_)),
            ..
        } = &message
        {
            driver.warn(&fault.to_string());
        }
        let is_from_peer = matches!(
            message,
            ToNode::Answer(..)
                | ToNode::Hydrate { .. }
                | ToNode::Compared { .. }
                | ToNode::Replicate { .. }
                | ToNode::Patch { .. }
        );
        let is_new_epoch = match &message {
            ToNode::Fence { epoch, .. } | ToNode::Install { epoch, .. } => {
                (self.host.lock().nodes.get(&id)).is_some_and(|node| *epoch > node.promised)
            }
            _ => false,
        };
        let writes_states = matches!(message, ToNode::Settle { .. } | ToNode::Release { .. });
        let _background =
            (is_from_peer || is_new_epoch || writes_states).then(|| self.background.lock());
        let (blob_bytes, writing) = match &message {
            ToNode::PutBlob { blob, .. } => match self.admit(id, blob, driver) {
                None => return false,
                writing => (blob.bytes(), writing),
            },
            _ => (0, None),
        };
        self.arriving_bytes.fetch_add(blob_bytes, Ordering::Relaxed);
        let (mut outs, mut next, mut needs_sync) = (Vec::new(), Some(message), false);
        while let Some(message) = next.take() {
            let mut host = self.host.lock();
            let Some(task) = host.dispatch(id, from, message, &mut outs) else {
                needs_sync = host.has_pending();
                break;
            };
            drop(host);
            // Those states count on records that only the WAL has, so a loss of its end must not go unnoticed.
            if writes_states && let Err(error) = driver.record_wal_end() {
                self.fail(&mut self.host.lock(), error);
                break;
            }
            outs.extend(task());
            if let Some(Out::Failed(error)) = outs.last() {
                self.needed_bytes.fetch_max(blob_bytes, Ordering::Relaxed);
                self.fail(&mut self.host.lock(), error);
            }
            next = Out::take_again(&mut outs);
        }
        drop(writing);
        // No garbage collection may come between the pages from a peer and the records that complete them.
        if is_from_peer {
            outs.extend(self.sync());
        }
        for out in &outs {
            if let Out::Peer { message, .. } = out
                && let ToNode::WantBlob { blob, .. } = message
            {
                self.wanted_blobs.lock().insert((id, *blob));
            }
        }
        driver.send(outs);
        self.arriving_bytes.fetch_sub(blob_bytes, Ordering::Relaxed);
        needs_sync && !is_from_peer
    }

    /// Returns the lock under which the blob is written, or `None` if the node refuses it.
    ///
    /// A load must leave a reserve on the disk. A blob that the log refers to may use it, because the copy cannot
    /// advance without that blob. If even that fails, so does the node, and a spare replaces it.
    fn admit(
        &self,
        id: NodeId,
        blob: &Blob,
        driver: &mut impl Driver,
    ) -> Option<MutexGuard<'_, ()>> {
        let writing = self.blobs.lock();
        let is_wanted = self.wanted_blobs.lock().remove(&(id, blob.id));
        let fits = || driver.free_bytes().is_none_or(|free| blob.fits_in(free));
        let is_stored = || {
            let store = |host: &Host| host.nodes.get(&id)?.store.clone();
            let store = store(&self.host.lock());
            store.is_some_and(|store| store.has_blob(blob.id))
        };
        if is_wanted || fits() || is_stored() {
            return Some(writing);
        }
        // The writer learns the reason from the next report.
        driver.warn("no space left for the pages of a load; free some space");
        None
    }
}
