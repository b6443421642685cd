//! An instance's interface to the storage nodes, whether they are in this process or are servers.
//!
//! Commits bypass this interface. The `volume` layer below chooses between local and remote nodes for them, so that in
//! an embedded cluster a committing thread can write the WAL itself.
//!
//! | module | job |
//! |---|---|
//! | `pace` | chooses the node for each read of a scan |
//! | `read_pool` | threads that read for scans |
//! | `blob_transfer` | copies a blob between two nodes in this process |
//! | `local_network` | carries messages to and between the nodes in this process |
//! | `local_trim` | trims the log-only nodes in this process |
//! | `backfill` | copies the pages of abandoned timelines between nodes |
//! | `transport` | the trait [`Transport`] |
//! | `in_process`, `tls` | its two implementations |
//! | `blob` | writes a blob to the nodes of its protection group |
//! | `scan` | the reads of one scan |

pub mod backfill;
pub(crate) mod blob;
pub mod blob_transfer;
mod in_process;
pub mod local_network;
mod local_trim;
pub mod pace;
mod read_pool;
pub mod scan;
mod tls;
pub mod transport;

use std::ops::Deref;
use std::sync::Arc;

use crate::link::in_process::InProcess;
use crate::link::read_pool::ReadPool;
use crate::link::tls::OverTls;
use crate::link::transport::Transport;
use crate::remote::Remote;
use crate::volume::ClusterVolume;

/// A volume's [`Transport`], and the uploads and scans that build on it.
pub struct NodeLink {
    volume: Arc<ClusterVolume>,
    transport: Box<dyn Transport>,
    read_pool: ReadPool,
}

impl NodeLink {
    /// Links to the storage servers of `remote` if it is given, and otherwise to the volume's local nodes.
    pub fn new(volume: Arc<ClusterVolume>, remote: Option<Arc<Remote>>) -> NodeLink {
        NodeLink {
            volume: volume.clone(),
            transport: match remote {
                Some(remote) => Box::new(OverTls { volume, remote }),
                None => Box::new(InProcess::new(volume)),
            },
            read_pool: ReadPool::default(),
        }
    }

    /// Stops the threads that read for scans.
    pub fn close(&self) {
        self.read_pool.close();
    }
}

impl Deref for NodeLink {
    type Target = dyn Transport;

    fn deref(&self) -> &Self::Target {
        &*self.transport
    }
}
