//! Adds, drains and removes storage nodes.

use std::sync::Arc;

use aurora_os::error::Result;
use aurora_proto::NodeId;
use aurora_volume::meta::layout::NodePlacement;
use aurora_volume::options::RemoteOptions;
use aurora_volume::volume::log_device::Device;

use crate::cluster::{Cluster, threads};

impl Cluster {
    /// Adds a storage node to one of the cluster's zones, in an empty or new directory. Copies move to it in the
    /// background until the zone is balanced. In a cluster with log-only nodes, the new node is log-only if its zone
    /// has fewer log-only nodes than full ones.
    ///
    /// # Errors
    /// [`Error::InvalidOption`](crate::Error::InvalidOption) for an unknown zone or a directory in use, or a failure to
    /// write the directory or the manifest.
    pub fn add_node(&self, node_placement: &NodePlacement) -> Result<NodeId> {
        self.check_writable()?;
        let parts = self.parts();
        if let Some(remote) = &parts.storage.remote {
            remote.find_server(&node_placement.path.to_string_lossy())?;
        }
        let _work = parts.storage.lock_maintenance()?;
        let mut meta = parts.repair.open_meta("add_node")?;
        let id = parts
            .repair
            .add_node(&mut meta, node_placement, &|device| self.run_device(device))?;
        drop(meta);
        parts.faults.apply_faults();
        parts.storage.background.wake();
        Ok(id)
    }

    /// Moves a node's copies to other nodes of its zone in the background. The node keeps serving meanwhile, but gets
    /// no new copies. `undo` cancels the drain.
    ///
    /// # Errors
    /// [`Error::InvalidOption`](crate::Error::InvalidOption) for an unknown node, or if its zone has fewer than two
    /// other nodes. In a cluster with log-only nodes, the zone needs another node of the same kind, full or log-only.
    pub fn drain_node(&self, node: &str, undo: bool) -> Result<()> {
        self.check_writable()?;
        self.parts().repair.drain_node(node, undo)
    }

    /// Removes a drained node, and empties its directory.
    ///
    /// # Errors
    /// [`Error::InvalidOption`](crate::Error::InvalidOption) for an unknown node.
    /// [`Error::Unavailable`](crate::Error::Unavailable) if it still has copies: call [`Cluster::drain_node`] first.
    pub fn remove_node(&self, node: &str) -> Result<()> {
        self.check_writable()?;
        self.parts().repair.remove_node(node)
    }

    /// How this process reaches the cluster, if that is distributed.
    pub fn remote_options(&self) -> Option<&RemoteOptions> {
        self.parts().storage.options.remote.as_ref()
    }

    /// Starts a WAL device's thread, unless it has one.
    fn run_device(&self, device: &Arc<Device>) -> Result<()> {
        if device.claim_thread_start() {
            let thread = threads::start_device(self.parts(), device)?;
            self.keep_thread(thread);
        }
        Ok(())
    }
}
