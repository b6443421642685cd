//! The directory of a node's layer files.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::disk::Disk;
use crate::error::StoreError;

const TEMP_PREFIX: &str = "new-";
const LAYER_PREFIX: &str = "layer-";

/// Where a node keeps its layers.
#[derive(Clone, Debug)]
pub(crate) struct LayerDir {
    pub(crate) disk: Arc<dyn Disk>,
    pub(crate) dir: PathBuf,
}

impl LayerDir {
    pub(super) fn temp_path(&self, layer: u64) -> PathBuf {
        self.dir.join(format!("{TEMP_PREFIX}{layer:016}"))
    }

    pub(crate) fn path(&self, layer: u64) -> PathBuf {
        self.dir.join(format!("{LAYER_PREFIX}{layer:016}"))
    }

    /// Returns the sorted numbers of the layer files, and removes unfinished files.
    pub(crate) fn list(&self) -> Result<Vec<u64>, StoreError> {
        let names = list_and_clean(&*self.disk, &self.dir, TEMP_PREFIX)?;
        let number = |name: &String| name.strip_prefix(LAYER_PREFIX)?.parse().ok();
        let mut layers: Vec<u64> = names.iter().filter_map(number).collect();
        layers.sort_unstable();
        Ok(layers)
    }

    pub(crate) fn remove(&self, layer: u64) -> Result<(), StoreError> {
        let path = self.path(layer);
        self.disk.remove_file(&path).map_err(StoreError::io(&path))
    }

    /// Makes the removal of layers durable.
    pub(crate) fn sync(&self) -> Result<(), StoreError> {
        self.disk
            .sync_dir(&self.dir)
            .map_err(StoreError::io(&self.dir))
    }
}

/// Lists the names in `dir`, and deletes the files whose names begin with `temp`, which a crash has left unfinished.
pub(crate) fn list_and_clean(
    disk: &dyn Disk,
    dir: &Path,
    temp: &str,
) -> Result<Vec<String>, StoreError> {
    let names = disk.list(dir).map_err(StoreError::io(dir))?;
    for name in names.iter().filter(|name| name.starts_with(temp)) {
        let path = dir.join(name);
        disk.remove_file(&path).map_err(StoreError::io(&path))?;
    }
    Ok(names)
}
