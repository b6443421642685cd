//! Compares a restored volume with the model, page by page and row by row.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::Arc;

use aurora_control::backup::branched;
use aurora_page::VolumeId;
use aurora_proto::{CopyState, NodeId};
use aurora_redo::{History, PgId};
use aurora_store::{
    Disk, ForkTarget, MemDisk, NodeConfig, NodeStore, OpenMode, blob_path, layer_path,
};

use super::restore::Restored;
use crate::check::model::read;
use crate::simulation::Simulation;
use crate::storage::machine::node_identity;

/// The volume id of a restored volume.
const ORIGIN: VolumeId = VolumeId(2);

impl Simulation {
    pub(super) fn compare_restored(&mut self, restored: &Restored) {
        let compared = self.restored_pages(restored);
        match compared {
            Ok(pages) => {
                self.report.compared += pages;
                self.report.restored += 1;
                let count = restored.layers.len();
                self.note(format_args!(
                    "{}: {pages} pages of {count} layers",
                    restored.why
                ));
            }
            Err(what) => self.fail(format!("[backup] {}: {what}", restored.why)),
        }
    }

    fn restored_pages(&self, restored: &Restored) -> Result<u64, String> {
        let store = self.adopt(restored)?;
        let history = self.branch(restored);
        let mut pages = 0;
        for page in self.model.pages() {
            let got = store
                .materialise(page, restored.lsn, &history)
                .map_err(|e| format!("page {page}: {e}"))?;
            let (lsn, content) = self.model.content(page, restored.lsn, &restored.history);
            if got.lsn() != lsn {
                let got = got.lsn();
                return Err(format!("page {page}: expected LSN {lsn}, got {got}"));
            }
            let got = read(&got).map_err(|e| format!("page {page}: {e}"))?;
            if got != content {
                return Err(format!("page {page}: expected {content:?}, got {got:?}"));
            }
            pages += 1;
        }
        Ok(pages)
    }

    fn branch(&self, restored: &Restored) -> History {
        let (at, floor) = (restored.lsn, restored.floor);
        branched(&restored.history, at, floor, ORIGIN, self.config.window)
    }

    /// Builds a node store from the downloaded layers and blobs, using the production code.
    fn adopt(&self, restored: &Restored) -> Result<NodeStore, String> {
        let disk: Arc<dyn Disk> = Arc::new(MemDisk::new());
        let dir = PathBuf::from("/restored");
        let layers = restored.layers.iter();
        let layers = layers.map(|(number, bytes)| (layer_path(&dir, *number), bytes));
        let blobs = restored.blobs.iter();
        let blobs = blobs.map(|(id, bytes)| (blob_path(&dir, *id), bytes));
        for (path, bytes) in layers.chain(blobs) {
            if let Some(parent) = path.parent() {
                disk.create_dir_all(parent).map_err(|e| e.to_string())?;
            }
            let file = disk.open(&path, OpenMode::Create);
            let file = file.map_err(|e| e.to_string())?;
            file.write_all_at(bytes, 0).map_err(|e| e.to_string())?;
        }
        let history = Arc::new(self.branch(restored));
        let state = |pg: u32| CopyState {
            pg: PgId(pg),
            node: NodeId(0),
            epoch: 1,
            installed: 1,
            history: Arc::clone(&history),
            scl: restored.lsn,
            vdl_hint: restored.lsn,
        };
        let pgs = self.meta.latest().pgs.len() as u32;
        let states: Vec<CopyState> = (0..pgs).map(state).collect();
        let target = ForkTarget {
            disk,
            dir,
            identity: node_identity(NodeId(0), 1),
            config: NodeConfig::new(self.config.page_bytes, self.config.segment_pages),
            blobs: None,
        };
        let layers: BTreeSet<u64> = restored.layers.keys().copied().collect();
        NodeStore::adopt(
            &target,
            &layers,
            restored.floor,
            restored.floor_commit,
            &states,
        )
        .map_err(|e| e.to_string())
    }
}
