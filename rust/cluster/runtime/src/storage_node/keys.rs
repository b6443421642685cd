//! Gives a storage server the data key of its cluster. The server learns the wrapped key from the manifest.

use std::io::{self, ErrorKind};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use aurora_node::{Directory, Unlock};
use aurora_os::encryption::disk::EncryptedDisk;
use aurora_os::encryption::{Encryption, wrapped_key};
use aurora_os::error::{AtPath, Error, Result};
use aurora_os::io::os_disk::OsDisk;
use aurora_os::util::helpers::spawn_named;
use aurora_proto::Manifest;
use aurora_store::Disk;
use aurora_volume::options::RemoteOptions;
use parking_lot::Mutex;

use crate::startup::key_check::in_etcd;

/// How often a server without a data key asks etcd whether its cluster has been created.
const ASK_EVERY: Duration = Duration::from_secs(1);

#[derive(Debug)]
pub(super) struct ServerKeys {
    url: String,
    encryption: Mutex<Encryption>,
    /// `None` if the server was started without a key.
    disk: Option<Arc<EncryptedDisk>>,
}

impl ServerKeys {
    /// Checks the key against the node in `dir`, or against the cluster if there is no node. Writes nothing.
    pub(super) fn check(dir: &Path, at: &RemoteOptions, encryption: &mut Encryption) -> Result<()> {
        let unlock = |manifest: &Manifest| encryption.unlock(wrapped_key(manifest), &at.url);
        let own = Directory::new(Arc::new(OsDisk), dir.into()).read_volume();
        let key = match own {
            Ok(own) => match unlock(&own) {
                // The key may have changed while the server was down.
                Err(error) if encryption.has_key() && wrapped_key(&own).is_some() => {
                    let current = in_etcd(at).map_err(|cause| Error::Unreachable {
                        detail: format!(
                            "the encryption key does not fit this node's copy of the manifest, and etcd cannot tell whether the key has changed ({cause}); check the key, or start etcd first"
                        ),
                    })?;
                    unlock(
                        &current
                            .filter(|it| it.cluster == own.cluster)
                            .ok_or(error)?,
                    )?
                }
                unlocked => unlocked?,
            },
            Err(_) => match encryption.has_key().then(|| in_etcd(at).ok()?).flatten() {
                Some(current) => unlock(&current)?,
                None => return Ok(()),
            },
        };
        encryption.remember(&key);
        Ok(())
    }

    /// If the cluster does not exist yet, starts a thread that unwraps its data key once it does. A spare could
    /// otherwise not replace a node after the user's key has changed.
    pub(super) fn await_cluster(self: &Arc<Self>, at: RemoteOptions) -> Result<()> {
        let is_waiting = |keys: Arc<ServerKeys>| keys.encryption.lock().is_locked();
        if !is_waiting(self.clone()) {
            return Ok(());
        }
        let this = Arc::downgrade(self);
        let ask = move || {
            while this.upgrade().is_some_and(is_waiting) {
                if let (Ok(Some(manifest)), Some(keys)) = (in_etcd(&at), this.upgrade()) {
                    // A wrong key is reported when the server is given a node.
                    let _ = keys.unlock(&manifest);
                    return;
                }
                std::thread::sleep(ASK_EVERY);
            }
        };
        let name = "aurora-keys";
        spawn_named(name, ask).map(drop).at_path(Path::new(name))
    }

    /// Returns the keys, and the disk through which the server must reach its files.
    pub(super) fn over(
        plain: Arc<dyn Disk>,
        url: &str,
        encryption: Encryption,
    ) -> (Arc<ServerKeys>, Arc<dyn Disk>) {
        let encrypted = || Arc::new(EncryptedDisk::over(plain.clone()));
        let disk = encryption.has_key().then(encrypted);
        let used = disk.clone().map_or(plain, |disk| disk as Arc<dyn Disk>);
        let keys = ServerKeys {
            url: url.into(),
            encryption: Mutex::new(encryption),
            disk,
        };
        (Arc::new(keys), used)
    }
}

impl Unlock for ServerKeys {
    fn unlock(&self, manifest: &Manifest) -> io::Result<()> {
        let mut encryption = self.encryption.lock();
        // This kind of error blames the host, so the node does not count as lost, and is not erased.
        let denied = |error| io::Error::new(ErrorKind::PermissionDenied, error);
        let key = encryption.unlock(wrapped_key(manifest), &self.url);
        let key = key.map_err(denied)?;
        encryption.remember(&key);
        self.disk.iter().for_each(|disk| disk.set_key(&key));
        Ok(())
    }
}
