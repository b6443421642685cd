//! The wrapped data keys of encrypted clusters whose backup key derives from their data key. With them, a cluster's
//! encryption key is enough to restore it.
//!
//! ```text
//!   keys/<cluster>   the manifest's setting, as plain text; replaced when the cluster's key changes
//! ```

use aurora_proto::ClusterId;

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

/// Writes the wrapped data key of a cluster.
pub(crate) fn write(root: &dyn BackupStore, cluster: ClusterId, wrapped: &str) -> StepResult<()> {
    let name = format!("{KEYS}/{cluster}");
    let written = root.put(&name, wrapped.as_bytes().to_vec(), false);
    written.map_err(at(&name))
}
