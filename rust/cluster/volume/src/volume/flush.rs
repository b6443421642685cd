//! Flushes records to layer files and trims the WAL, concurrently with commits.
//!
//! ```text
//!   1. under the device's `io` lock   read the WAL position; freeze the copies' states and in-memory records
//!   2. without the lock               write the records as delta layers, then the states
//!   3. last                           run `before_trim`, then trim the WAL to that position
//! ```

use aurora_node::NodeServer;
use aurora_os::error::Result;
use aurora_os::sync::{planted, thread};
use aurora_proto::{NodeSet, Volume};
use aurora_store::{Position, StoreError};

use crate::volume::ClusterVolume;
use crate::volume::log_device::Device;

impl ClusterVolume {
    /// Flushes the nodes of a device to layers, then trims the WAL. `on_flushed` gets each node's written bytes, or the
    /// error for which the node was marked as lost. `before_trim` runs while the WAL is still complete.
    pub(crate) fn flush(
        &self,
        device: &Device,
        on_flushed: &dyn Fn(Result<u64, StoreError>),
        before_trim: impl FnOnce() -> Result<()>,
    ) -> Result<()> {
        let Some(position) = self.flush_nodes(device, on_flushed)? else {
            return Ok(());
        };
        before_trim()?;
        let position = match planted("the log is trimmed to where it ends by now") {
            true => device.log().position(),
            false => position,
        };
        Ok(device.log().trim(position)?)
    }

    /// Writes the layers, and returns the WAL position that they cover. Returns `None` if too few nodes are left to
    /// trim the WAL safely.
    fn flush_nodes(
        &self,
        device: &Device,
        on_flushed: &dyn Fn(Result<u64, StoreError>),
    ) -> Result<Option<Position>> {
        let nodes = self.live_nodes();
        let node_of = |id| nodes.iter().find(|node| node.id() == id);
        let checkpoint = device.checkpoint(|state| {
            // The copies normally learn the VDL only from the next batch.
            state.raise_vdl_hint(self.vdl());
            node_of(state.id).is_some()
        })?;
        let Some(checkpoint) = checkpoint else {
            return Ok(None);
        };
        let position = checkpoint.position();
        if planted("the log is trimmed before the layers are there") {
            device.log().trim(position)?;
            thread::yield_now();
        }
        let (mut blocked, mut failed, mut written) = (None, Vec::new(), NodeSet::EMPTY);
        for (id, flushed) in checkpoint.write_layers() {
            let Some(node) = node_of(id) else { continue };
            match flushed {
                Ok(bytes) => {
                    written.insert(node.id());
                    on_flushed(Ok(bytes));
                }
                // The disk is full or busy. Keep the node, and leave the WAL untrimmed until a later flush succeeds.
                Err(error) if node.may_flush_later(&error) => {
                    blocked = blocked.or(Some(error));
                }
                Err(error) => failed.push((node, error)),
            }
        }
        let unwritten = device.nodes().difference(written);
        device.set_unflushed(self.is_blocked_without(self.permanently_lost().union(unwritten)));
        let lost: NodeSet = failed.iter().map(|(node, _)| node.id()).collect();
        if self.is_blocked_without(self.permanently_lost().union(lost)) {
            // Do not trim the WAL, because too few nodes have its records in layers.
            return failed
                .pop()
                .map_or(Ok(None), |(_, error)| Err(error.into()));
        }
        for (node, error) in failed {
            // A node that cannot write its layers is lost. Its peers have the data.
            self.mark_lost(node, &error.to_string());
            on_flushed(Err(error));
        }
        if let Some(error) = blocked {
            return Err(error.into());
        }
        Ok(Some(position))
    }
}
