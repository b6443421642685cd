//! Creates a volume on storage servers: an empty one, or one that begins with the files of a backup or of another
//! volume.
//!
//! The manifest is written first, flagged as unfinished. If the creation is interrupted, the next process sees the flag
//! and starts over on the same servers.

use std::collections::BTreeMap;
use std::time::Instant;

use aurora_backup::PutPiece;
use aurora_control::placement::{COPIES_PER_ZONE, ZONES};
use aurora_coordinator::servers::{ANSWER_LIMIT, STRAGGLER_WAIT};
use aurora_node::Seed;
use aurora_os::error::{Error, Result};
use aurora_os::util::clock::wall_us;
use aurora_os::util::deadline::Deadline;
use aurora_proto::{Manifest, MetaStore, NodeId, NodeInfo};

use crate::meta::etcd_store::EtcdMetaStore;
use crate::remote::Remote;
use crate::remote::placement::Spare;
use crate::remote::work::{Bytes, Work};

/// The manifest setting that flags a volume as partly created or partly dropped. Such a volume has no commits that must
/// be preserved.
const CREATING_KEY: &str = "creating";
/// The value of `CREATING_KEY` if the volume is created from existing files.
const FROM_FILES: &str = "copy";
/// The value of `CREATING_KEY` while the volume is being dropped.
const DROPPED: &str = "dropped";
/// If this many servers hold data, they may contain a recoverable volume. Fewer may be leftovers of a dropped cluster.
const READ_QUORUM: usize = 3;

/// The data that a new volume begins with.
pub struct Files<'f> {
    /// What the nodes install once they have the files.
    pub seed: Seed,
    /// Streams the contents of every file, in pieces, to the given callback.
    pub stream: &'f dyn Fn(PutPiece<'_>) -> Result<()>,
}

/// Whether all nodes of a manifest were created.
pub fn is_finished(manifest: &Manifest) -> bool {
    !manifest.config.contains_key(CREATING_KEY)
}

/// Whether an unfinished restore or clone left this manifest.
pub fn is_unfinished_copy(manifest: &Manifest) -> bool {
    (manifest.config.get(CREATING_KEY)).is_some_and(|it| it == FROM_FILES)
}

/// Whether an unfinished drop left this manifest.
fn is_dropped(manifest: &Manifest) -> bool {
    (manifest.config.get(CREATING_KEY)).is_some_and(|it| it == DROPPED)
}

/// The next version of a manifest, marked so that the cluster can no longer be opened.
pub(super) fn mark_dropped(manifest: &Manifest) -> Manifest {
    manifest.with_config(CREATING_KEY, DROPPED)
}

impl Remote {
    /// Creates the six nodes of a new volume. `new` builds its first manifest, which replaces the `unfinished` manifest
    /// of an interrupted creation, if any.
    pub fn create(
        &self,
        (store, unfinished): (&EtcdMetaStore, Option<Manifest>),
        new: impl FnOnce(Vec<NodeInfo>) -> Result<Manifest>,
        files: Option<Files<'_>>,
    ) -> Result<Manifest> {
        // Do not create over an unfinished drop. The new volume would reuse the dropped one's id, whose backups may
        // still exist.
        if unfinished.as_ref().is_some_and(is_dropped) {
            return Err(self.unavailable("a drop of this cluster did not finish; repeat drop_cluster() with skip_final_snapshot=True"));
        }
        let spares = self.six_spares(unfinished.as_ref())?;
        let info =
            |(id, spare): (u16, &Spare)| spare.new_node(NodeId(id), wall_us().unsigned_abs());
        let mut manifest = new((0..).zip(&spares).map(info).collect())?;
        if let Some(old) = &unfinished {
            // Reuse the unfinished volume's cluster id with a higher epoch, because its servers reject any other id or
            // an earlier epoch.
            (manifest.cluster, manifest.version) = (old.cluster, old.version + 1);
            manifest.epoch = manifest.epoch.max(old.epoch + 1);
        }
        let mark = files.as_ref().map_or("1", |_| FROM_FILES);
        manifest.config.insert(CREATING_KEY.into(), mark.into());
        store.cas(unfinished.map_or(0, |old| old.version), &manifest)?;
        self.assign(&manifest, &spares)?;
        if let Some(Files { seed, stream }) = files {
            let nodes = self.routes_of(&manifest);
            let mut full = nodes.clone();
            full.retain(|it| !manifest.tails().contains(it.id()));
            stream(&|file, offset, bytes| {
                let bytes = Bytes(bytes.to_vec());
                let put = Work::Put {
                    file,
                    offset,
                    bytes,
                };
                Ok(self.work_on_nodes::<()>(&full, &put).map(drop)?)
            })?;
            self.work_on_nodes::<()>(&nodes, &Work::Adopt(seed))?;
        }
        let mut finished = manifest.with_nodes(manifest.nodes.clone());
        finished.config.remove(CREATING_KEY);
        store.cas(manifest.version, &finished)?;
        Ok(finished)
    }

    /// Waits for two spare servers in each of three zones, and returns them.
    fn six_spares(&self, unfinished: Option<&Manifest>) -> Result<Vec<Spare>> {
        let begun = Instant::now();
        loop {
            self.list_servers()?;
            self.probe(|_| false);
            // Fail if servers still hold a volume whose manifest etcd has lost. Creating an empty cluster under its
            // name would look like a loss of all data.
            if unfinished.is_none() {
                self.check_no_data(READ_QUORUM)?;
            }
            let mut zones: BTreeMap<String, Vec<Spare>> = BTreeMap::new();
            for spare in self
                .fleet()
                .spares(|it| unfinished.is_some_and(|own| own.cluster == it.cluster))
            {
                zones
                    .entry(spare.report.zone.clone())
                    .or_default()
                    .push(spare);
            }
            let pairs = zones.values().filter_map(|it| it.get(..COPIES_PER_ZONE));
            let six: Vec<Spare> = pairs.take(ZONES).flatten().cloned().collect();
            if six.len() == ZONES * COPIES_PER_ZONE {
                return Ok(six);
            }
            if begun.elapsed() >= Deadline::Creation.or(ANSWER_LIMIT) {
                if unfinished.is_none() {
                    self.check_no_data(1)?;
                }
                return Err(self.too_few_spares(&zones));
            }
            std::thread::sleep(STRAGGLER_WAIT);
        }
    }

    fn too_few_spares(&self, zones: &BTreeMap<String, Vec<Spare>>) -> Error {
        let endpoints = self.all_endpoints();
        let counts = zones
            .iter()
            .map(|(zone, it)| format!("{} in {zone}", it.len()));
        let faults = endpoints
            .iter()
            .filter_map(|it| Some(format!("{}: {}", it.address, it.fault()?)));
        let found = counts.chain(faults).collect::<Vec<_>>().join(", ");
        self.unavailable(format!(
            "a new cluster needs two storage nodes in each of three zones, and found {}; start them with `aurora-engine node`",
            if found.is_empty() { "none" } else { &found }
        ))
    }
}
