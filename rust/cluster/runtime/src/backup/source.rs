//! Implements the traits through which the backup uploader reads the cluster and its storage nodes.

use std::path::Path;
use std::sync::Arc;

use aurora_backup::{
    BackupSource, BackupState, Error, Home, PinnedBase, SourceNode, known_as, redact,
};
use aurora_control::backup::has_abandoned_timelines;
use aurora_os::util::clock::{retention_clock_us, wall_us};
use aurora_page::Lsn;
use aurora_proto::{Manifest, NodeInfo, Snapshot, Volume};
use aurora_redo::{BlobId, History, PgId, Record};
use aurora_store::{CommitPoint, ImmutableFile, Sealed, StoreError};
use aurora_volume::node::Node;

use crate::backup::{Backups, remote_node};
use crate::repair::Repair;

impl BackupSource for Backups {
    fn state(&self) -> &BackupState {
        &self.state
    }

    fn home(&self) -> Option<&Home> {
        self.setup.home.as_ref()
    }

    fn is_closed(&self) -> bool {
        self.storage.is_closed()
    }

    fn check_writable(&self) -> Result<(), Error> {
        Ok(self.volume.check()?)
    }

    fn manifest_and_vdl(&self) -> (Manifest, Lsn) {
        let meta = self.storage.meta.lock();
        let manifest = self.storage.key.with_open_names(meta.manifest.clone());
        (manifest, self.volume.vdl())
    }

    fn edit_manifest(&self, edit: &dyn Fn(&Manifest) -> Manifest) -> Result<(), Error> {
        self.storage.edit(|manifest| Ok(edit(manifest)))?;
        Ok(())
    }

    fn history(&self) -> Arc<History> {
        self.volume.history()
    }

    fn assigned_lsn(&self) -> Lsn {
        self.volume.last_assigned_lsn()
    }

    fn gc_horizon(&self) -> Lsn {
        self.storage.meta.lock().manifest.collection_floor
    }

    fn commit_at(&self, lsn: Lsn, history: &History) -> Result<Option<CommitPoint>, Error> {
        Ok(self.timeline.commit_at(lsn, history)?)
    }

    fn snapshot_time_us(&self, snapshot: &Snapshot) -> Result<i64, Error> {
        Ok(self.timeline.time_of_snapshot(snapshot)?)
    }

    fn covering_nodes(
        &self,
        manifest: &Manifest,
        vdl: Lsn,
        from: Lsn,
    ) -> Result<Vec<Arc<dyn SourceNode>>, Error> {
        let sets = match &self.storage.remote {
            Some(remote) => remote_node::covers((remote, &self.volume), manifest, vdl),
            None => self.local_covers(manifest, vdl),
        };
        // Prefer a set of nodes that also holds the timelines abandoned by backtracks. If there is none, those
        // timelines were lost with their nodes, and the uploaded log omits them.
        let best = sets
            .iter()
            .find(|set| has_abandoned_timelines(manifest, &known_as(set), from));
        let best = best.or(sets.first()).cloned();
        Ok(best.ok_or_else(|| self.volume.quorum_lost())?)
    }

    fn seal(&self) -> Result<PinnedBase, Error> {
        // Pause maintenance, so that no layer file is added or removed, and the volume neither changes timeline nor
        // grows.
        let _work = self.storage.lock_maintenance()?;
        let mut base = self.flush_and_pin_files()?;
        base.manifest = self.storage.key.with_open_names(base.manifest);
        Ok(base)
    }

    fn wake_repair(&self) {
        self.storage.background.wake();
    }

    fn event(&self, kind: &'static str, subject: &str, detail: Option<String>) {
        let detail = detail.as_deref().map(redact);
        let events = &self.storage.events;
        events.note(kind, &redact(subject), detail, None);
    }

    fn now_us(&self) -> i64 {
        wall_us()
    }

    fn retention_now_us(&self) -> i64 {
        retention_clock_us()
    }
}

impl Backups {
    /// Returns the candidate sets of source nodes in an embedded cluster. The nodes of each set together hold every log
    /// record up to `vdl`.
    fn local_covers(&self, manifest: &Manifest, vdl: Lsn) -> Vec<Vec<Arc<dyn SourceNode>>> {
        let groups = manifest.pgs.len();
        let pgs = (0..groups as u32).map(PgId);
        let tails: Vec<Lsn> = pgs.map(|pg| self.volume.tail(pg).min(vdl)).collect();
        let has = |node: &Arc<Node>, pg: PgId| self.storage.scl(node, pg) >= tails[pg.0 as usize];
        let mut living = self.storage.full();
        living.retain(|node| node.acknowledges() && !self.repair.rebuilds.is_hydrating(node.id()));
        // Nodes with known corruption come last.
        living.sort_by_key(|node| !node.store.damage().is_empty());
        let handle = |node| Arc::new(NodeHandle(self.repair.clone(), node)) as Arc<dyn SourceNode>;
        let sets = self.storage.covers(&living, groups, has).into_iter();
        sets.map(|set| set.into_iter().map(handle).collect())
            .collect()
    }

    /// Flushes the source nodes and pins their layer files, for a base backup or a clone. Unlike
    /// [`BackupSource::seal`], this expects the caller to have paused maintenance.
    pub(super) fn flush_and_pin_files(&self) -> Result<PinnedBase, Error> {
        let (manifest, vdl) = self.manifest_and_vdl();
        let nodes = self.covering_nodes(&manifest, vdl, Lsn::NONE)?;
        for device in self.volume.devices().iter() {
            let has_node = |node: &Arc<dyn SourceNode>| device.nodes().contains(node.info().id);
            if nodes.iter().any(has_node) {
                self.storage.flush(device)?;
            }
        }
        let time_us = self.timeline.time_of(vdl, &manifest.history)?;
        let seal = |node: Arc<dyn SourceNode>| Ok((node.sealed()?, node));
        let files = nodes.into_iter().map(seal).collect::<Result<_, Error>>()?;
        Ok(PinnedBase {
            manifest,
            vdl,
            time_us,
            files,
        })
    }
}

struct NodeHandle(Arc<Repair>, Arc<Node>);

impl SourceNode for NodeHandle {
    fn info(&self) -> &NodeInfo {
        &self.1.info
    }

    fn dir(&self) -> &Path {
        &self.1.dir
    }

    fn records_in(
        &self,
        (after, upto): (Lsn, Lsn),
        histories: &[History],
        max_bytes: u64,
    ) -> Result<(Vec<Record>, Lsn), Error> {
        Ok(self.1.store.records_in(after, upto, histories, max_bytes)?)
    }

    fn sealed(&self) -> Result<Sealed, Error> {
        Ok(self.1.store.sealed()?)
    }

    fn may_have_blob(&self, blob: BlobId) -> bool {
        self.1.store.has_blob(blob)
    }

    fn report(&self, error: &StoreError) {
        self.1.store.report(error);
    }

    fn verified_blob(&self, blob: BlobId) -> Result<ImmutableFile, Error> {
        Ok(self.0.verified_blob(&self.1, blob)?)
    }
}
