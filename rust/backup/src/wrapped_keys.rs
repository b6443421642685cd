//! The wrapped data keys of encrypted clusters whose backup key derives from their data key. With them, a cluster's
//! encryption key is enough to restore it.
//!
//! ```text
//!   keys/<cluster>   the manifest's setting, as plain text; replaced when the cluster's key changes
//! ```

use aurora_proto::Manifest;

use crate::error::Result;
use crate::object_store::BackupStore;
use crate::objects::{StepResult, at};
use crate::options::BackupOptions;

const KEYS: &str = "keys";

/// Reads the name and the content of each key object in a location.
pub(crate) fn read_all(root: &dyn BackupStore) -> StepResult<Vec<(String, Vec<u8>)>> {
    let read = |name: String| {
        let bytes = root.get(&name).map_err(at(&name))?;
        Ok((name, bytes))
    };
    let names = root.list(KEYS).map_err(at(KEYS))?;
    names.into_iter().map(read).collect()
}

/// Whether the location is known to have a key object.
pub(crate) fn has_wrapped_keys(options: &BackupOptions) -> bool {
    let root = BackupOptions {
        prefix: String::new(),
        ..options.clone()
    };
    let store = root.open_store(false);
    store.is_ok_and(|store| store.list(KEYS).is_ok_and(|names| !names.is_empty()))
}

/// Writes the wrapped data key of a cluster, if it has one.
pub(crate) fn write(root: &dyn BackupStore, manifest: &Manifest) -> StepResult<()> {
    let Some(wrapped) = manifest.config.get(Manifest::ENCRYPTION_KEY) else {
        return Ok(());
    };
    let name = format!("{KEYS}/{}", manifest.cluster);
    let written = root.put(&name, wrapped.clone().into_bytes(), false);
    written.map_err(at(&name))
}

/// Stores a cluster's wrapped data key in its backup now, without waiting for the uploader.
///
/// # Errors
/// [`Error::Backup`](crate::Error::Backup) if the location cannot be written.
pub fn store_wrapped_key(options: &BackupOptions, manifest: &Manifest) -> Result<()> {
    write(&*options.open_store(false)?, manifest).map_err(|error| error.of(options))
}
