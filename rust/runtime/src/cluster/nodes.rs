//! Adds, drains and removes storage nodes.

use std::sync::Arc;

use aurora_proto::NodeId;

use crate::cluster::{Cluster, threads};
use crate::error::Error;
use crate::meta::layout::NodePlacement;
use crate::options::RemoteOptions;
use crate::volume::log_device::Device;

impl Cluster {
    /// Adds a storage node to one of the cluster's zones, in a directory that is empty or not there yet. Copies come to it in the
    /// background, until each node of the zone has as many as the others. On a cluster with tails it is one if its zone has fewer of them than
    /// full nodes.
    ///
    /// # Errors
    /// [`Error::InvalidOption`] for a zone that the cluster does not have, and for a directory that is taken. What keeps the directory or the manifest from being written.
    pub fn add_node(&self, place: &NodePlacement) -> Result<NodeId, Error> {
        self.check_writable()?;
        let parts = self.parts();
        if let Some(remote) = &parts.storage.remote {
            remote.find_server(&place.path.to_string_lossy())?;
        }
        let _work = parts.storage.lock_maintenance()?;
        let mut meta = parts.repair.open_meta("add_node")?;
        let id = parts
            .repair
            .add_node(&mut meta, place, &|device| self.run_device(device))?;
        drop(meta);
        parts.faults.apply_faults();
        parts.storage.background.wake();
        Ok(id)
    }

    /// Has everything that a node has go to others of its zone, in the background. It takes part until then, and nothing new comes to it.
    /// With `undo` it stays after all.
    ///
    /// # Errors
    /// [`Error::InvalidOption`] for a node that is not there, and for one of a zone that has no two others, or with tails no other one of its kind.
    pub fn drain_node(&self, node: &str, undo: bool) -> Result<(), Error> {
        self.check_writable()?;
        self.parts().repair.drain_node(node, undo)
    }

    /// Takes a node away that has no copies any more, and empties its directory.
    ///
    /// # Errors
    /// [`Error::InvalidOption`] for a node that is not there; [`Error::Unavailable`] for one that still has copies: [`Cluster::drain_node`] comes first.
    pub fn remove_node(&self, node: &str) -> Result<(), Error> {
        self.check_writable()?;
        self.parts().repair.remove_node(node)
    }

    /// How this process reaches the cluster, if that is distributed.
    pub fn remote_options(&self) -> Option<&RemoteOptions> {
        self.parts().storage.options.remote.as_ref()
    }

    /// Starts the thread of a log, where it has none.
    fn run_device(&self, device: &Arc<Device>) -> Result<(), Error> {
        if device.begins_to_run() {
            let thread = threads::start_device(self.parts(), device)?;
            self.keep_thread(thread);
        }
        Ok(())
    }
}
