//! Opens a distributed cluster: the lease and the manifest in etcd, then recovery over the network.

use std::cell::Cell;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use aurora_os::encryption::wrapped_key;
use aurora_os::error::{Error, Result};
use aurora_os::io::permissions::{FileMode, ModeDisk};
use aurora_os::util::interrupt::run_interruptible;
use aurora_proto::{Manifest, MetaStore};
use aurora_volume::meta::clean_shutdown;
use aurora_volume::meta::etcd_store::EtcdMetaStore;
use aurora_volume::meta::manifest_store::{ManifestStore, Meta};
use aurora_volume::options::OpenOptions;
use aurora_volume::remote::create::{is_finished, is_unfinished_copy};
use aurora_volume::remote::{EPOCH_CHECK_TTL, Remote};
use aurora_volume::storage::site::{BYTES_IN_FLIGHT_MAX, Site};

use crate::startup::create::new_manifest;
use crate::startup::loss::note_salvage;
use crate::startup::open::{Opened, check_against};

/// How many times an open is retried if its manifest write conflicts with a write by the previous writer.
/// While a node is silent, each attempt waits for it, so a writer that takes a series of snapshots can win many times.
const RETRIES_MAX: u32 = 100;

/// Opens the cluster, and creates it on empty nodes if there is none and the options allow it.
///
/// An interrupt closes `remote`. That ends every wait for nodes, and leaves the volume as a crash would.
pub(crate) fn open(
    remote: &Remote,
    options: &OpenOptions,
    interrupt: &dyn Fn() -> bool,
) -> Result<Opened> {
    let is_interrupted = Cell::new(false);
    let close_if_interrupted = || {
        if interrupt() {
            is_interrupted.set(true);
            remote.close();
        }
        is_interrupted.get()
    };
    let opened = run_interruptible(&close_if_interrupted, |_| open_latest(remote, options));
    match is_interrupted.get() {
        true => Err(Error::Interrupted),
        false => opened,
    }
}

fn open_latest(remote: &Remote, options: &OpenOptions) -> Result<Opened> {
    let mut retries = 0..RETRIES_MAX;
    loop {
        let store = remote.manifest_store();
        let found = store.read_latest()?;
        let epoch = found.as_ref().map(|manifest| manifest.epoch);
        match open_from(remote, options, store, found) {
            Err(Error::Fenced { by }) if Some(by) == epoch && retries.next().is_some() => {}
            opened => return opened,
        }
    }
}

fn open_from(
    remote: &Remote,
    options: &OpenOptions,
    store: EtcdMetaStore,
    found: Option<Manifest>,
) -> Result<Opened> {
    let refused = |expected: &str, got: &str| Error::NotACluster {
        path: remote.url().into(),
        expected: expected.into(),
        got: got.into(),
    };
    let manifest = match found {
        Some(found) if is_finished(&found) => {
            (options.encryption).unlock(wrapped_key(&found), remote.url())?;
            check_against(&found, options)?;
            found
        }
        // Reject an unfinished restore or clone. Creating an empty cluster over it would look like a loss of all data.
        Some(found) if is_unfinished_copy(&found) => {
            let got = "the target of a restore or clone that did not finish";
            return Err(refused(
                "the URL of a complete cluster (repeat the restore or clone)",
                got,
            ));
        }
        None if !options.create => return Err(remote.does_not_exist()),
        found => remote.create((&store, found), |nodes| new_manifest(options, nodes), None)?,
    };
    recover(remote, store, manifest, options.salvage)
}

/// Recovers an existing volume under the next epoch.
pub(crate) fn recover(
    remote: &Remote,
    store: EtcdMetaStore,
    manifest: Manifest,
    may_salvage: bool,
) -> Result<Opened> {
    let store = ManifestStore::Etcd(store);
    let was_closed = clean_shutdown::closed_at(&manifest).is_some();
    (remote.follows_clean_close).store(was_closed, Ordering::Relaxed);
    (remote.previous_epoch).store(manifest.epoch, Ordering::Relaxed);
    let mut meta = Meta { store, manifest };
    let (mut loss, disk) = (None, Arc::new(ModeDisk::new(FileMode::PRIVATE)));
    let accept: &mut dyn FnMut(Error) = &mut |error| loss = Some(error);
    let salvage = may_salvage.then_some(accept);
    let writer = remote.recover(&mut meta, BYTES_IN_FLIGHT_MAX, salvage)?;
    if !was_closed {
        // The fenced owner may be alive, and would read past new commits. Its clock may run a little slower.
        std::thread::sleep(EPOCH_CHECK_TTL * 11 / 10);
    }
    let mut site = Site::new(disk, remote.temp_dir.clone(), None);
    loss.inspect(|loss| note_salvage(&mut site, loss));
    if let Some(raised) = remote.raised_lease() {
        site.note("lease raised", Path::new(&remote.url()), &raised);
    }
    let Meta { store, manifest } = meta;
    Ok(Opened::new(site, store, manifest, writer, vec![], vec![]))
}
