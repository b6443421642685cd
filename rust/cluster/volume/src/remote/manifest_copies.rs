//! Keeps the nodes' copies of the manifest current, and detects when etcd has lost the manifest.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::{Duration, Instant};

use aurora_net::ManifestKeys;
use aurora_os::error::Error;
use aurora_proto::{Manifest, ManifestError, NodeSet, VolumeState};
use parking_lot::Mutex;

use crate::meta::etcd_store::{manifest_lost, recovery_hint};
use crate::remote::Remote;
use crate::remote::create::is_finished;
use crate::remote::work::{Lane, Work, result_of};

/// How long a manifest change waits for the nodes. It is already committed in etcd, so a timeout is not an error.
const REPLICATION_TIMEOUT: Duration = Duration::from_secs(2);
const POLL_INTERVAL: Duration = Duration::from_millis(10);

/// This process's view of the manifest in etcd.
#[derive(Default)]
pub(super) struct StoredManifest {
    /// The newest version that this process has written.
    written: AtomicU64,
    /// The etcd revisions and the manifest version of the last read, so that an unchanged manifest is not read again.
    read: Mutex<(Vec<i64>, u64)>,
    is_lost: AtomicBool,
}

impl Remote {
    /// Records the version of a manifest that was just written to etcd, and replicates it to the nodes.
    pub(super) fn on_manifest_written(&self, manifest: &Manifest) {
        (self.stored.written).store(manifest.version, Ordering::Release);
        self.replicate_manifest(manifest);
    }

    /// Sends the nodes a manifest that is committed in etcd, and waits until a write quorum has it on disk. The other
    /// nodes receive it with later heartbeats.
    pub(super) fn replicate_manifest(&self, manifest: &Manifest) {
        // Skip the intermediate manifests of a recovery. Until the volume opens, a recovery changes nothing that is
        // needed to rebuild a lost manifest.
        if manifest.state == VolumeState::Recovering || !is_finished(manifest) || self.is_closed() {
            return;
        }
        let (mut stored_on, mut unasked) = (NodeSet::EMPTY, self.routes_of(manifest));
        unasked.retain(|route| {
            let report = route.endpoint.report(self.silent_after);
            match report.filter(|it| it.identity == Some(route.identity)) {
                Some(report) if report.seen_version < manifest.version => return true,
                Some(_) => stored_on = stored_on.with(route.identity.node),
                None => {}
            }
            false
        });
        let Ok(call) = Work::StoreManifest(Box::new(manifest.clone())).encode() else {
            return;
        };
        let (mut exchange, mut awaited, begun) = (self.client.exchange(), 0, Instant::now());
        while begun.elapsed() < REPLICATION_TIMEOUT {
            for route in unasked.extract_if(.., |it| it.is_up(Lane::Bulk)) {
                exchange.send(&route, call.clone(), route.identity.node);
                awaited += 1;
            }
            let has_quorums =
                (manifest.pgs.iter()).all(|pg| pg.write_quorum().satisfied(stored_on));
            if has_quorums || awaited == 0 && !unasked.iter().any(|it| it.endpoint.is_connecting())
            {
                return;
            }
            if let Some((node, called)) = exchange.next(POLL_INTERVAL) {
                awaited -= 1;
                if result_of::<()>(&called) == Some(Ok(())) {
                    stored_on.insert(node);
                }
            }
        }
    }

    /// Checks that etcd still has the version that this process wrote last, or a later one.
    pub(super) fn watch_manifest(&self) -> Result<(), Error> {
        // Load the last written version before reading etcd. In the other order, a write between the two would make
        // etcd appear to have lost that version.
        let written = self.stored.written.load(Ordering::Acquire);
        if written == 0 {
            return Ok(());
        }
        let version_of = |bytes: &[u8]| match Manifest::decode(bytes) {
            Ok(found) => found.version,
            Err(ManifestError::NewerFormat { .. }) => u64::MAX,
            Err(_) => 0,
        };
        let mut read = self.stored.read.lock();
        let keys = ManifestKeys(&self.etcd);
        let revisions = keys.revisions()?;
        if revisions != read.0 {
            *read = (revisions, keys.get()?.map_or(0, |it| version_of(&it.value)));
        }
        let is_lost = read.1 < written;
        self.stored.is_lost.store(is_lost, Ordering::Relaxed);
        Ok(())
    }

    /// Returns an error message with the remedy, if etcd has lost this writer's current manifest.
    pub fn manifest_fault(&self) -> Option<String> {
        let is_lost = self.stored.is_lost.load(Ordering::Relaxed);
        is_lost.then(|| manifest_lost(self.url()))
    }

    /// Fails if at least `holders_min` responding servers hold data. Called when etcd has no manifest, to distinguish a
    /// lost manifest from a cluster that never existed.
    pub(super) fn check_no_data(&self, holders_min: usize) -> Result<(), Error> {
        let endpoints = self.all_endpoints();
        let reports = endpoints
            .iter()
            .filter_map(|it| it.report(self.silent_after));
        let holders = reports.filter(|it| it.identity.is_some()).count();
        if holders < holders_min {
            return Ok(());
        }
        Err(self.unavailable(format!(
            "etcd has no manifest of this cluster, but {holders} of its nodes hold data; {}",
            recovery_hint(self.url())
        )))
    }
}
