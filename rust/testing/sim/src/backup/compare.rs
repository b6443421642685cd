//! Compares a restored volume with the model, page by page and row by row.

use std::collections::BTreeSet;
use std::error::Error;
use std::sync::Arc;

use aurora_page::VolumeId;
use aurora_proto::{Manifest, NodeId};
use aurora_store::{ForkTarget, MemDisk, NodeConfig, NodeFile, NodeStore};

use super::restore::Restored;
use crate::check::model::read;
use crate::simulation::Simulation;
use crate::storage::machine::{CLUSTER, node_identity};

/// The volume id of a restored volume.
const ORIGIN: VolumeId = VolumeId(2);

impl Simulation {
    pub(super) fn compare_restored(&mut self, restored: &Restored) {
        let compared = self.restored_pages(restored);
        match compared {
            Ok(pages) => {
                self.report.compared += pages;
                self.report.restored += 1;
                let count = restored.files.len();
                self.note(format_args!(
                    "{}: {pages} pages of {count} files",
                    restored.why
                ));
            }
            Err(what) => self.fail(format!("[backup] {}: {what}", restored.why)),
        }
    }

    fn restored_pages(&self, restored: &Restored) -> Result<u64, String> {
        let Restored { parent, point, .. } = restored;
        let manifest = point.manifest(parent, (CLUSTER, ORIGIN), self.meta.latest().nodes.clone());
        let store = self.adopt(restored, &manifest).map_err(|e| e.to_string())?;
        let mut pages = 0;
        for page in self.model.pages() {
            let got = store
                .materialise(page, point.at, &manifest.history)
                .map_err(|e| format!("page {page}: {e}"))?;
            let (lsn, content) = self.model.content(page, point.at, &point.history);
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

    /// Builds a node's store from the downloaded files, using the production code.
    fn adopt(&self, restored: &Restored, manifest: &Manifest) -> Result<NodeStore, Box<dyn Error>> {
        let point = &restored.point;
        let target = ForkTarget {
            disk: Arc::new(MemDisk::new()),
            dir: "/restored".into(),
            identity: node_identity(NodeId(0), 1),
            config: NodeConfig::new(manifest.page_bytes as usize, manifest.segment_pages),
            blobs: None,
        };
        let mut layers = BTreeSet::new();
        for (file, bytes) in &restored.files {
            file.write(&*target.disk, &target.dir, 0, bytes)?;
            if let NodeFile::Layer(number) = file {
                layers.insert(*number);
            }
        }
        let states = manifest.branch_states(NodeId(0), point.at, &point.tails);
        Ok(NodeStore::adopt(
            &target,
            &layers,
            point.floor,
            restored.floor_commit,
            &states,
        )?)
    }
}
