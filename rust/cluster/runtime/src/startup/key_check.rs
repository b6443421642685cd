//! Rejects a wrong or missing encryption key before an open takes a lock, ends another process or writes a file.

use std::path::Path;
use std::sync::Arc;

use aurora_os::encryption::{Encryption, wrapped_key};
use aurora_os::error::Result;
use aurora_os::io::os_disk::OsDisk;
use aurora_proto::{Manifest, MetaStore};
use aurora_store::Disk;
use aurora_volume::meta::etcd_store::EtcdMetaStore;
use aurora_volume::meta::manifest_store::DirMetaStore;
use aurora_volume::options::{OpenOptions, RemoteOptions};
use aurora_volume::remote::create::is_finished;
use aurora_volume::remote::reach;
use aurora_volume::storage::site::Site;

use crate::startup::open::find_newest_manifest;

/// Checks the key against the cluster that the options name. Passes if no manifest can be read: the open then creates
/// the cluster or reports the fault, and it checks the key again in any case.
pub(crate) fn check_key(options: &OpenOptions) -> Result<()> {
    match (&options.remote, &options.path) {
        // Without a takeover, taking the lease harms nobody, so the open's own read of the manifest is early enough.
        (Some(at), _) if options.takeover => check_remote_key(at, &options.encryption),
        (None, Some(dir)) => in_directory(dir).map_or(Ok(()), |manifest| {
            (options
                .encryption
                .unlock(wrapped_key(&manifest), dir.display()))
            .map(drop)
        }),
        _ => Ok(()),
    }
}

/// Reads the manifest of a distributed cluster without taking its lease.
pub(crate) fn in_etcd(at: &RemoteOptions) -> Result<Option<Manifest>> {
    let store = EtcdMetaStore::new(reach(at)?.0, 0);
    Ok(store.read_latest()?.filter(is_finished))
}

/// Checks a key against a distributed cluster, without opening it. Passes if etcd has no readable manifest of it.
///
/// # Errors
/// [`Error::Unavailable`](crate::Error::Unavailable) if the key is wrong or missing.
pub fn check_remote_key(at: &RemoteOptions, encryption: &Encryption) -> Result<()> {
    let found = in_etcd(at).ok().flatten();
    found.map_or(Ok(()), |manifest| {
        (encryption.unlock(wrapped_key(&manifest), &at.url)).map(drop)
    })
}

fn in_directory(dir: &Path) -> Option<Manifest> {
    let (disk, dir): (Arc<dyn Disk>, _) = (Arc::new(OsDisk), dir.canonicalize().ok()?);
    let known = DirMetaStore::discover(&disk, &dir).ok()??;
    if wrapped_key(&known).is_none() {
        return Some(known);
    }
    // After an interrupted change of the key, only the newest version tells which key is valid.
    let newest = find_newest_manifest(&Site::new(disk, dir, None), known.clone(), true);
    Some(newest.map_or(known, |(_, manifest)| manifest))
}
