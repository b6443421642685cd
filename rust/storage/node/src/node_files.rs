//! Opens and creates the directory of a node whose WAL is elsewhere, as in an embedded cluster.

use std::path::PathBuf;
use std::sync::Arc;

use aurora_proto::{Manifest, VolumeState};
use aurora_store::{
    Disk, LogEntry, NodeConfig, NodeIdentity, NodeStore, StoreError, is_host_error,
};

use crate::node::Node;

/// A node's page store, and the node.
pub type OpenNode = (Arc<NodeStore>, Node);

/// The directory of one incarnation of a node.
pub struct NodeFiles {
    /// Its disk.
    pub disk: Arc<dyn Disk>,
    /// Its path.
    pub dir: PathBuf,
    /// The node that belongs there.
    pub identity: NodeIdentity,
    /// The sizes of its store.
    pub config: NodeConfig,
}

impl NodeFiles {
    /// Opens the node, and restores the copies that the manifest puts on it from its files and the `entries` of its WAL.
    /// `None` means that it is lost: its directory is missing, corrupt, or of another node or incarnation.
    pub fn open(
        &self,
        manifest: &Manifest,
        entries: &[LogEntry],
    ) -> Result<Option<OpenNode>, StoreError> {
        let (disk, NodeIdentity { cluster, node, .. }) = (self.disk.clone(), self.identity);
        let open = || {
            // First, because opening a store removes its unfinished files.
            if NodeIdentity::read(&*disk, &self.dir)? != self.identity {
                return Ok(None);
            }
            let store = Arc::new(NodeStore::open(
                disk,
                &self.dir,
                cluster,
                node,
                self.config,
            )?);
            let mut node = Node::new(node, Some(store.clone()));
            node.restore_memberships(manifest, entries)?;
            Ok(Some((store, node)))
        };
        match open() {
            Err(error) if is_loss(&error) => Ok(None),
            opened => opened,
        }
    }

    /// Creates an empty node at the manifest's epoch. During a recovery it installs none, and is fenced like the others.
    pub fn create(&self, manifest: &Manifest) -> Result<OpenNode, StoreError> {
        let store = NodeStore::create(self.disk.clone(), &self.dir, self.identity, self.config);
        let store = Arc::new(store?);
        let mut node = Node::new(self.identity.node, Some(store.clone()));
        if manifest.state != VolumeState::Recovering {
            node.begin(manifest, Vec::new());
        }
        Ok((store, node))
    }

    /// The same in the place of a lost node, whose promises it must durably keep [12].
    pub fn recreate(&self, manifest: &Manifest) -> Result<OpenNode, StoreError> {
        let (store, mut node) = self.create(manifest)?;
        node.begin_empty(manifest)?;
        Ok((store, node))
    }
}

/// Sizes and thresholds of every node of the volume.
pub fn node_config(manifest: &Manifest) -> NodeConfig {
    NodeConfig::new(manifest.page_bytes as usize, manifest.segment_pages)
}

/// Whether an error means that the files are missing or corrupt.
pub(crate) fn is_loss(error: &StoreError) -> bool {
    match error {
        StoreError::Io { source, .. } => !is_host_error(source),
        StoreError::NewerFormat { .. }
        | StoreError::Full { .. }
        | StoreError::NotRestoredYet { .. } => false,
        _ => true,
    }
}
