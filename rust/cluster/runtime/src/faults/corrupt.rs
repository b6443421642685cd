//! Injects bit rot into one node's layer files.

use std::path::{Path, PathBuf};

use aurora_os::error::{Error, Result};
use aurora_os::util::rng::Rng;
use aurora_proto::NodeSet;
use aurora_store::{Disk, NodeStore, OpenMode, layer_path};
use aurora_volume::remote::Remote;
use aurora_volume::remote::work::Work;
use serde::{Deserialize, Serialize};

use crate::faults::Faults;

/// The most bytes to corrupt.
const SECTOR: usize = 512;

/// The location of injected corruption.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Corruption {
    /// The file.
    pub path: PathBuf,
    /// The offset in the file.
    pub offset: u64,
    /// How many bytes.
    pub bytes: u64,
}

impl Faults {
    pub(crate) fn corrupt_page(&self, node: &str) -> Result<Corruption> {
        let targets = self.nodes_of(Some(node))?;
        let done = match &self.storage.remote {
            Some(remote) => corrupt_server(remote, targets)?,
            None => self.corrupt_directory(targets)?,
        };
        let done =
            done.ok_or_else(|| Error::invalid("node", "a node that has pages on disk", node))?;
        let detail = format!("{} at {}", done.path.display(), done.offset);
        self.storage.note_event("page corrupted", node, detail);
        Ok(done)
    }

    fn corrupt_directory(&self, targets: NodeSet) -> Result<Option<Corruption>> {
        let mut nodes = self.storage.live_nodes();
        nodes.retain(|node| targets.contains(node.id()));
        self.storage.flush_all()?;
        // Block compaction, so that the chosen layer is complete and is not deleted meanwhile.
        let _work = self.storage.lock_maintenance()?;
        let files = nodes.iter().flat_map(|it| layers_of(&it.store, &it.dir));
        corrupt_one(
            &*self.storage.disk,
            files.collect(),
            self.volume.fault_link.rng(),
        )
    }
}

fn corrupt_server(remote: &Remote, targets: NodeSet) -> Result<Option<Corruption>> {
    let (routes, targets) = (
        remote.client.routes(),
        targets.intersection(remote.responsive()),
    );
    let route = routes.iter().find(|it| targets.contains(it.id()));
    route.map_or(Ok(None), |route| remote.work(route, &Work::Corrupt))
}

/// The layer files of the store in a directory.
pub(crate) fn layers_of(store: &NodeStore, dir: &Path) -> Vec<PathBuf> {
    let layers = store.layers().into_iter();
    layers.map(|it| layer_path(dir, it.layer)).collect()
}

/// Corrupts up to one sector of a file chosen at random from `files`. Returns `None` if the list is empty.
pub(crate) fn corrupt_one(
    disk: &dyn Disk,
    mut files: Vec<PathBuf>,
    rng: &Rng,
) -> Result<Option<Corruption>> {
    if files.is_empty() {
        return Ok(None);
    }
    let path = files.swap_remove(rng.below(files.len() as u64) as usize);
    let io = |source| Error::io(&path, source);
    let file = disk.open(&path, OpenMode::ReadWrite).map_err(io)?;
    // Stay in the first half, which holds data. A layer's index is at its end.
    let len = file.len().map_err(io)? / 2;
    let offset = rng.below(len.max(1));
    let mut sector = vec![0; SECTOR.min((len - offset).max(1) as usize)];
    file.read_exact_at(&mut sector, offset).map_err(io)?;
    sector.iter_mut().for_each(|byte| *byte ^= 0x5a);
    file.write_all_at(&sector, offset).map_err(io)?;
    file.sync_data().map_err(io)?;
    Ok(Some(Corruption {
        bytes: sector.len() as u64,
        offset,
        path,
    }))
}
