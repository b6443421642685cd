//! The source data of a new cluster: a point in time in a backup, or the layer files and blobs of a running cluster.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use aurora_backup::{PutPiece, Restore, SourceNode};
use aurora_node::Seed;
use aurora_os::error::{AtPath, Result};
use aurora_os::util::clock::wall_us;
use aurora_os::util::interrupt::check_interrupt;
use aurora_page::Lsn;
use aurora_proto::{Manifest, TimelineRef};
use aurora_redo::{BlobId, History};
use aurora_store::{ImmutableFile, NodeFile};

use crate::backup::Backups;
use crate::timeline::lookup::Target;

const PIECE_BYTES: u64 = 4 << 20;

/// A volume's files and metadata at one point in time.
pub(crate) trait Image {
    /// Returns the source cluster's manifest, with the fields that the new cluster inherits.
    fn parent(&self) -> Result<Manifest>;
    /// Returns the timeline that contains the image's LSN.
    fn history(&self) -> &History;
    /// Returns the initial state of the new storage nodes: the image's LSN, its layer file ids and its GC horizon.
    fn seed(&self) -> Result<Seed>;
    /// Notes in the new manifest where the cluster came from.
    fn record(&self, manifest: &mut Manifest);
    /// Passes the contents of every layer file and blob to `put`, in chunks.
    fn stream(&self, put: PutPiece<'_>) -> Result<()>;
    /// Fails if the caller has cancelled the work.
    fn check(&self) -> Result<()>;
    /// Checks for cancellation one last time, just before the new cluster's creation is committed.
    fn commit(&self) -> Result<()> {
        self.check()
    }
}

impl Image for Restore<'_> {
    fn parent(&self) -> Result<Manifest> {
        Ok(self.parent_manifest()?)
    }

    fn history(&self) -> &History {
        self.history
    }

    fn seed(&self) -> Result<Seed> {
        let (floor, floor_commit) = self.gc_horizon();
        Ok(Seed {
            at: self.lsn,
            layers: self.layers()?.into_keys().collect(),
            floor,
            floor_commit,
        })
    }

    fn record(&self, manifest: &mut Manifest) {
        aurora_backup::record_restore(manifest, wall_us());
    }

    fn stream(&self, put: PutPiece<'_>) -> Result<()> {
        Ok(Restore::stream(self, put)?)
    }

    fn check(&self) -> Result<()> {
        Ok(Restore::check(self)?)
    }

    fn commit(&self) -> Result<()> {
        Ok(Restore::commit(self)?)
    }
}

/// The files of a running cluster, for a clone that cannot hard-link them. The layer files are pinned, so that they
/// stay readable until this value is dropped.
pub(crate) struct PinnedImage<'i> {
    parent: Manifest,
    history: History,
    seed: Seed,
    layers: BTreeMap<u64, (ImmutableFile, Arc<dyn SourceNode>)>,
    blobs: BTreeMap<BlobId, Arc<dyn SourceNode>>,
    interrupt: &'i dyn Fn() -> bool,
}

impl Backups {
    /// Captures an image of the cluster as of the point in time `at`, or of its current state if `at` is `None`.
    pub(crate) fn image<'i>(
        &self,
        at: Option<&Target>,
        interrupt: &'i dyn Fn() -> bool,
    ) -> Result<PinnedImage<'i>> {
        // Reject a read-only cluster, because taking an image flushes the nodes' records to new layer files.
        self.storage.check_not_read_only()?;
        self.timeline.check_clock();
        let _work = self.storage.begin_work()?;
        let manifest = self.storage.manifest();
        let (timeline_ref, lsn) = self.timeline.resolve_or_latest(&manifest, at)?;
        let base = self.flush_and_pin_files()?;
        let mut parent = base.manifest;
        if let TimelineRef::Abandoned(past) = timeline_ref {
            let (past, available) = (
                &parent.abandoned[past],
                self.storage.link.available_nodes(&parent),
            );
            let holders = parent.holders_of(past, &available).unwrap_or_default();
            if !(base.files.iter()).all(|(_, node)| holders.contains(node.info().id)) {
                return Err(self.volume.abandoned_timeline_unavailable(past));
            }
        }
        let (mut layers, mut blobs) = (BTreeMap::new(), BTreeMap::new());
        let (mut floor, mut floor_commit) = (Lsn::NONE, None);
        let number_of = |layer: &ImmutableFile| layer.name.rsplit('-').next()?.parse::<u64>().ok();
        let all = base.files.iter().flat_map(|(sealed, _)| &sealed.layers);
        // A layer refers to the older layers that it replaces by number, and each node has its own numbering. So when
        // layers come from several nodes, renumber them above all existing numbers, as a restore does. Otherwise one
        // node's layer could appear to replace another's.
        let mut unused = all.filter_map(number_of).max().unwrap_or(0) + 1..;
        let is_single_node = base.files.len() == 1;
        for (sealed, node) in base.files {
            for layer in sealed.layers {
                let number = number_of(&layer)
                    .filter(|_| is_single_node)
                    .or_else(|| unused.next());
                layers.extend(number.map(|number| (number, (layer, node.clone()))));
            }
            blobs.extend(sealed.blobs.iter().map(|blob| (*blob, node.clone())));
            floor = floor.max(sealed.floor);
            floor_commit =
                (floor_commit.into_iter().chain(sealed.floor_commit)).max_by_key(|it| it.lsn);
        }
        parent.collection_floor = parent.collection_floor.max(floor);
        Ok(PinnedImage {
            history: parent.timeline(&timeline_ref).clone(),
            seed: Seed {
                at: lsn,
                layers: layers.keys().copied().collect::<BTreeSet<u64>>(),
                floor,
                floor_commit,
            },
            parent,
            layers,
            blobs,
            interrupt,
        })
    }
}

impl PinnedImage<'_> {
    /// Passes one file to `put` in chunks. Verifies its checksums on the way, so that corruption is not copied.
    fn copy(
        &self,
        (to, from): (NodeFile, &ImmutableFile),
        node: &dyn SourceNode,
        put: PutPiece<'_>,
    ) -> Result<()> {
        let mut check = from.check();
        for offset in (0..from.bytes).step_by(PIECE_BYTES as usize) {
            self.check()?;
            let mut piece = vec![0; PIECE_BYTES.min(from.bytes - offset) as usize];
            from.file
                .read_exact_at(&mut piece, offset)
                .at_path(node.dir())?;
            check.pass(&piece).inspect_err(|it| node.report(it))?;
            put(to, offset, &piece)?;
        }
        Ok(check.finish().inspect_err(|it| node.report(it))?)
    }
}

impl Image for PinnedImage<'_> {
    fn parent(&self) -> Result<Manifest> {
        Ok(self.parent.clone())
    }

    fn history(&self) -> &History {
        &self.history
    }

    fn seed(&self) -> Result<Seed> {
        Ok(self.seed.clone())
    }

    fn record(&self, manifest: &mut Manifest) {
        aurora_backup::record_clone(manifest);
    }

    fn stream(&self, put: PutPiece<'_>) -> Result<()> {
        // Copy the blobs first. Unlike the layer files they are not pinned, so garbage collection may delete them.
        for (blob, node) in &self.blobs {
            self.copy(
                (NodeFile::Blob(*blob), &node.verified_blob(*blob)?),
                &**node,
                put,
            )?;
        }
        let mut layers = self.layers.iter();
        layers.try_for_each(|(number, (file, node))| {
            self.copy((NodeFile::Layer(*number), file), &**node, put)
        })
    }

    fn check(&self) -> Result<()> {
        check_interrupt(self.interrupt)
    }
}
