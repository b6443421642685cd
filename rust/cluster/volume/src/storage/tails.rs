//! Distinguishes full copies, which store pages, from log-only copies (tails), and prepares the trimming of the latter.

use std::sync::Arc;

use aurora_node::{Out, ToNode};
use aurora_os::error::{Error, Result};
use aurora_page::Lsn;
use aurora_proto::Volume;
use aurora_redo::PgId;

use crate::node::Node;
use crate::storage::Storage;
use crate::volume::log_device::device_of;

impl Storage {
    /// The nodes that can be read and keep pages.
    pub fn full(&self) -> Vec<Arc<Node>> {
        let mut full = self.live_nodes();
        full.retain(|node| !self.volume.is_tail(node.id()));
        full
    }

    /// The live nodes with log-only copies.
    pub fn tails(&self) -> Vec<Arc<Node>> {
        let mut tails = self.live_nodes();
        tails.retain(|node| self.volume.is_tail(node.id()));
        tails
    }

    /// Whether the volume has log-only copies.
    pub fn has_tails(&self) -> bool {
        !self.volume.tails().is_empty()
    }

    /// The LSN above which a node retains all of a group's records that it received. For a full copy that is `floor`,
    /// the GC horizon.
    pub fn records_from(&self, node: &Node, pg: PgId, floor: Lsn) -> Lsn {
        match self.volume.is_tail(node.id()) {
            true => self.volume.history().floor(node.store.released(pg)),
            false => floor,
        }
    }

    /// Requests a flush after a bulk load, because log-only copies keep the load's blobs until the records that refer
    /// to those blobs are in layer files.
    pub fn loaded(&self) {
        if self.has_tails() {
            self.flush_soon();
            self.background.wake();
        }
    }

    /// Makes the full copies persist the VDL. That must precede any trimming of log-only copies, so that no full copy's
    /// SCL can later fall back to before the trimmed records (see `proto::tails`).
    pub fn persist_vdl_on_full_copies(&self) -> Result<()> {
        let mut full = self.full();
        full.retain(|node| node.acknowledges());
        let (epoch, vdl) = (self.volume.epoch(), self.volume.vdl());
        full.iter().try_for_each(|node| {
            let settle = ToNode::Settle {
                epoch,
                round: 0,
                vdl,
                ends: Vec::new(),
            };
            match self.trim_step(node, settle)?.is_empty() {
                true => Err(Error::corrupt(format!("{} lacks epoch {epoch}", node.id()))),
                false => Ok(()),
            }
        })
    }

    /// Sends a node one step of the trimming: a message to persist the VDL, or to drop layers as well. Fails if the
    /// node's disk is stalled.
    pub fn trim_step(&self, node: &Node, message: ToNode) -> Result<Vec<Out>> {
        let devices = self.volume.devices();
        let Some(device) = device_of(&devices, node.id()) else {
            return Ok(Vec::new());
        };
        drop(device.io_unless_stalled()?);
        device.host.lock().tails = self.volume.tails();
        device.request(node, message, &|_| Ok(()))
    }
}
