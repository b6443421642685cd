//! Bytes of a page that rot on one node's disk.

use std::path::PathBuf;
use std::sync::Arc;

use aurora_store::{LayerInfo, OpenMode, layer_path};
use serde::{Deserialize, Serialize};

use crate::error::Error;
use crate::faults::Faults;
use crate::node::Node;

/// Sector that is spoilt.
const SECTOR: usize = 512;

/// What was spoilt.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Corruption {
    /// The file.
    pub path: PathBuf,
    /// Where in it.
    pub offset: u64,
    /// How many bytes.
    pub bytes: u64,
}

impl Faults {
    pub(crate) fn corrupt_page(&self, node: &str) -> Result<Corruption, Error> {
        let meant = self.nodes_of(Some(node))?;
        let rng = self.volume.delayed.rng();
        let mut nodes = self.storage.living();
        nodes.retain(|node| meant.contains(node.id()));
        self.storage.flush_all()?;
        // Nobody merges meanwhile: a layer that is being written is none yet, and one that was replaced is gone.
        let _work = self.storage.lock_maintenance()?;
        let layers = |node: &Arc<Node>| {
            let path = |layer: LayerInfo| layer_path(&node.dir, layer.layer);
            node.store
                .layers()
                .into_iter()
                .map(path)
                .collect::<Vec<_>>()
        };
        let mut files: Vec<PathBuf> = nodes.iter().flat_map(layers).collect();
        if files.is_empty() {
            return Err(Error::invalid(
                "node",
                "a node that has pages on disk",
                node,
            ));
        }
        let path = files.swap_remove(rng.below(files.len() as u64) as usize);
        let io = |source| Error::io(&path, source);
        let file = self
            .storage
            .disk
            .open(&path, OpenMode::ReadWrite)
            .map_err(io)?;
        // The first half: that is data, the directory of a layer is at its end.
        let len = file.len().map_err(io)? / 2;
        let offset = rng.below(len.max(1));
        let mut sector = vec![0; SECTOR.min((len - offset).max(1) as usize)];
        file.read_exact_at(&mut sector, offset).map_err(io)?;
        sector.iter_mut().for_each(|byte| *byte ^= 0x5a);
        file.write_all_at(&sector, offset).map_err(io)?;
        file.sync_data().map_err(io)?;
        let done = Corruption {
            bytes: sector.len() as u64,
            offset,
            path,
        };
        let detail = format!("{} at {}", done.path.display(), done.offset);
        self.storage.note_event("page corrupted", node, detail);
        Ok(done)
    }
}
