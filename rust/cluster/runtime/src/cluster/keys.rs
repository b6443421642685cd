//! The keys of an encrypted cluster and of its backups.

use aurora_backup::{BackupKey, BackupOptions, redact};
use aurora_os::encryption::{Encryption, EncryptionKey};
use aurora_os::error::{Error, Result};
use aurora_proto::Manifest;
use aurora_volume::meta::layout;
use aurora_volume::meta::manifest_store::ManifestStore;

use crate::cluster::Cluster;

impl Cluster {
    /// The keys with which this process can open the cluster, or a clone that shares its files.
    pub fn encryption(&self) -> Encryption {
        self.parts().storage.key.encryption()
    }

    /// Wraps the data key with a new key. One manifest write commits the change, so after a crash either the old or the
    /// new key opens the cluster.
    ///
    /// # Errors
    /// [`Error::Unavailable`] for a plain cluster, or a failure to write the manifest. After [`Error::Backup`] the
    /// cluster has the new key, and its backup still has the old one.
    pub fn change_encryption_key(&self, key: &EncryptionKey) -> Result<()> {
        self.check_open()?;
        self.check_writable()?;
        let (storage, backups) = (&self.parts().storage, &self.parts().backups);
        let wrapped = storage.key.wrapped_with(key)?;
        storage.edit(|m| Ok(m.with_config(Manifest::ENCRYPTION_KEY, &wrapped)))?;
        storage.note_event("encryption key changed", "cluster", "no data was rewritten");
        {
            // The old key still unwraps the data key in older versions of the manifest.
            let meta = storage.meta.lock();
            if let ManifestStore::Dir(store) = &meta.store {
                let others = layout::non_replica_dirs(&storage.dir, &meta.manifest.nodes);
                store.replace_older_versions(&meta.manifest, &others);
            }
        }
        let Some(backup) = backups.options().filter(|it| it.is_key_derived) else {
            return Ok(());
        };
        backups.await_start(&|| false)?;
        let cause = match backups.active() {
            None => "the backup is paused".into(),
            Some(_) => match aurora_backup::store_wrapped_key(&**backups, backup) {
                Ok(()) => return Ok(()),
                Err(error) => error.to_string(),
            },
        };
        Err(Error::Backup {
            url: redact(&backup.url),
            detail: format!(
                "the cluster has the new key, but its backup needs the old one until the next upload; keep both ({cause})"
            ),
        })
    }
}

/// Gives `from` the key of a backup that an encrypted cluster made without a backup key, and returns the keys of a
/// cluster that is restored from it. Changes nothing if `from` has a key, or the backup is of another kind.
///
/// # Errors
/// [`Error::Unavailable`] if the key is wrong or missing; [`Error::Backup`]; [`Error::Interrupted`].
pub fn unlock_backup(
    from: &mut BackupOptions,
    encryption: &Encryption,
    interrupt: &dyn Fn() -> bool,
) -> Result<Encryption> {
    if from.key.is_some() || !encryption.has_key() {
        return Ok(encryption.clone());
    }
    let wrapped_keys = aurora_backup::wrapped_keys(from, interrupt)?;
    let Some(first) = wrapped_keys.first().cloned() else {
        return Ok(encryption.clone());
    };
    let Some(restoring) = encryption.restoring(wrapped_keys) else {
        let place = format!("the backup at {}", redact(&from.url));
        return (encryption.unlock(Some(&first), place)).map(|_| encryption.clone());
    };
    from.key = (restoring.backup_key().map(|key| BackupKey::new(&key))).transpose()?;
    Ok(restoring)
}
