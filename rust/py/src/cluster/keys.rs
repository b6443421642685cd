//! The keys of encrypted clusters.

use aurora_runtime::{BackupOptions, EncryptionKey};
use aurora_session::admin;
use pyo3::prelude::*;
use pyo3::types::PyBytes;

use crate::cluster::handle::Cluster;
use crate::convert::errors::raise;
use crate::db::interruptible;

/// Changes the key of an encrypted cluster.
#[pyfunction]
pub fn change_encryption_key(py: Python<'_>, db: &Cluster, key: Vec<u8>) -> PyResult<()> {
    let key = EncryptionKey::new(&key).map_err(|error| raise(py, error))?;
    db.db.ask(py, admin::ChangeEncryptionKey { key })
}

/// The key of the backups that an encrypted cluster makes unless it is given one. `None` for a plain cluster.
#[pyfunction]
pub fn derived_backup_key<'py>(
    py: Python<'py>,
    db: &Cluster,
) -> PyResult<Option<Bound<'py, PyBytes>>> {
    let key = db.db.cluster(py)?.encryption().backup_key();
    Ok(key.map(|key| PyBytes::new(py, &key)))
}

/// The key of the backup at `url`, given its cluster's key. `None` if the backup is plain, or has a key of its own.
#[pyfunction]
pub fn unlock_backup(
    py: Python<'_>,
    url: String,
    key: Vec<u8>,
) -> PyResult<Option<Bound<'_, PyBytes>>> {
    let key = EncryptionKey::new(&key).map_err(|error| raise(py, error))?;
    let unlocked = interruptible(py, |interrupt| {
        aurora_runtime::unlock_backup(&mut BackupOptions::new(url), &Some(key).into(), interrupt)
    })?;
    Ok(unlocked.backup_key().map(|key| PyBytes::new(py, &key)))
}
