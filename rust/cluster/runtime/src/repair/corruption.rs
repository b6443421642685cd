//! Repairs corrupt layers, pages and blobs of the nodes in this process from their peers, as [`CorruptionRepair`]
//! directs. A node whose disk keeps failing is marked as lost.
//!
//! If no suitable peer answers for several passes, the manifest stops counting on the node for abandoned timelines, so
//! that any complete peer may answer.

use std::fmt::Display;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use aurora_coordinator::Conversation;
use aurora_node::{CorruptionRepair, LastResort, Obstacle, ToNode};
use aurora_os::error::{Error, Result};
use aurora_proto::NodeId;
use aurora_redo::BlobId;
use aurora_store::{ImmutableFile, NodeStore, StoreError};
use aurora_volume::link::blob_transfer::{BlobCopyError, copy_blob};
use aurora_volume::link::local_network::{LocalNetwork, Undelivered};
use aurora_volume::node::Node;

use crate::repair::Repair;

/// The time that one maintenance round spends on a node's corruption. Nothing is flushed meanwhile, and unflushed
/// records slow the repair down.
pub(crate) const REPAIR_TIME_MAX: Duration = Duration::from_millis(100);

impl Repair {
    /// Repairs each node's corrupt parts. `limit` bounds the time spent on each node, but at least one repair step
    /// always runs. The next call resumes any unfinished work.
    pub(crate) fn repair_corruption(&self, limit: Option<Duration>) {
        for (id, page) in self.storage.link.take_damaged() {
            if let Some(node) = self.volume.node(id) {
                node.corruption.lock().add_page(&node.store, page);
            }
        }
        for node in self.storage.live_nodes() {
            let mut repair = node.corruption.lock();
            if limit.is_none() {
                repair.restart_pass();
            }
            let result = self.run_pass(&node, &mut repair, limit.unwrap_or(Duration::MAX));
            self.storage.note_failure(result);
        }
    }

    fn run_pass(&self, node: &Node, repair: &mut CorruptionRepair, limit: Duration) -> Result<()> {
        if !repair.has_work(&node.store) {
            return Ok(());
        }
        let (begun, mut talk, mut undelivered) = (Instant::now(), Conversation::default(), None);
        let (manifest, network) = (self.storage.manifest(), self.network());
        // Wait until the node has installed the manifest's epoch. A read-only open is exempt, because it installs none.
        if !node.with_state(|it| it.follows(&manifest)) && self.storage.read_only.is_none() {
            return Ok(());
        }
        repair.prefer(|| {
            // The smallest peer has the least garbage to copy.
            let mut peers = self.storage.peers(node);
            peers.sort_by_cached_key(|it| (!it.store.damage().is_empty(), it.store.used_bytes()));
            peers.iter().map(|peer| peer.id()).collect()
        });
        loop {
            let round = repair.round(network.reach(node.id())?.1, &node.store, &manifest);
            (round.found.iter()).for_each(|it| self.report_corruption(&node.info.path, it));
            (round.repaired.iter()).for_each(|it| self.report_repaired(&node.info.path, it));
            let unserved = || {
                undelivered
                    .take()
                    .unwrap_or_else(|| self.volume.quorum_lost())
            };
            let unserved = round.has_asked_all.then(unserved);
            let failure = round.failure.map(Error::from).or(unserved);
            failure
                .iter()
                .for_each(|it| self.storage.background.note(it));
            if !repair.is_waiting() {
                return self.end_pass(node, repair, failure);
            }
            let mut obstacle = Obstacle::Peers;
            if let Some(request) = round.send.filter(|(peer, _)| network.reach(*peer).is_ok())
                && let Err(failed) = fetch(&network, node, request, &mut talk)
            {
                obstacle = obstacle_of(node, &failed);
                undelivered = Some(failed.error);
            }
            repair.on_delivered(obstacle);
            if self.storage.is_closed() || node.is_lost() || begun.elapsed() >= limit {
                return Ok(());
            }
        }
    }

    /// After repeated failures, marks the node as lost if its disk is at fault, or allows more peers as sources.
    fn end_pass(&self, node: &Node, repair: &CorruptionRepair, last: Option<Error>) -> Result<()> {
        let last = last.filter(|_| node.reach.is_fault_free());
        let peers = self.storage.peers(node).iter().map(|it| it.id()).collect();
        let (manifest, others) = (self.storage.manifest(), self.volume.unavailable_nodes());
        let resort = repair.last_resort((node.id(), last.is_some()), &manifest, (peers, others));
        match (resort, last) {
            (Some(LastResort::Rebuild), Some(error)) => {
                let why = format!("its corruption cannot be repaired: {error}");
                self.volume.mark_lost(node, &why);
            }
            (Some(LastResort::GiveUpTimelines(own)), _) => {
                (self.storage).edit(|manifest| Ok(manifest.with_incomplete_node(own)))?;
            }
            _ => {}
        }
        Ok(())
    }

    /// Records an event, because operators should know of a failing disk even if its data is repaired.
    pub(crate) fn report_corruption(&self, node: &str, what: &dyn Display) {
        let events = &self.storage.events;
        events.note_rate_limited("corruption found", node, format!("in {what}"));
    }

    pub(crate) fn report_repaired(&self, node: &str, what: &dyn Display) {
        self.repaired_parts.fetch_add(1, Ordering::Relaxed);
        let events = &self.storage.events;
        events.note_rate_limited("corruption repaired", node, format!("{what}, from a peer"));
    }

    /// Opens a verified blob for a backup. If the node's file is corrupt, returns a peer's and repairs the node's.
    pub(crate) fn verified_blob(&self, node: &Node, blob: BlobId) -> Result<ImmutableFile> {
        let first = match checked_blob(&node.store, blob) {
            Ok(file) => return Ok(file),
            Err(error) => error,
        };
        for peer in self.storage.peers(node) {
            if let Ok(file) = checked_blob(&peer.store, blob) {
                let (events, who) = (&self.storage.events, &node.info.path);
                events.note(
                    "backup found corruption",
                    who,
                    Some(first.to_string()),
                    None,
                );
                self.repair_blob(node, blob);
                return Ok(file);
            }
        }
        Err(first.into())
    }

    /// Replaces a corrupt blob with a peer's, and records the events.
    fn repair_blob(&self, node: &Node, blob: BlobId) {
        let what = format!("blob {blob}");
        self.report_corruption(&node.info.path, &what);
        if self.refetch_blob(node, blob) {
            self.report_repaired(&node.info.path, &what);
        }
    }

    /// Copies a blob from any peer. Returns whether the node has it now.
    fn refetch_blob(&self, node: &Node, blob: BlobId) -> bool {
        for peer in self.storage.peers(node) {
            match copy_blob(&peer.store, &node.store, blob, self.volume.epoch()) {
                Ok(_) => return true,
                // Another peer may have the blob.
                Err(BlobCopyError::Source(_)) => {}
                Err(BlobCopyError::Target(error)) => self.storage.background.note(error),
            }
        }
        false
    }

    /// Copies missing blobs to nodes that dropped batches for lack of them, and has those batches resent.
    pub(crate) fn fetch_missing_blobs(&self) {
        for node in &self.storage.acknowledging_nodes() {
            let missing = node.take_missing_blobs();
            if missing.is_empty() {
                continue;
            }
            for blob in missing {
                self.refetch_blob(node, blob);
            }
            // Resend even if a blob could not be copied: the resent batch then registers it as missing again.
            self.faults.request_resend();
        }
    }
}

fn fetch(
    network: &LocalNetwork,
    node: &Node,
    (peer, request): (NodeId, ToNode),
    talk: &mut Conversation,
) -> Result<(), Undelivered> {
    talk.send(node.id(), peer, request);
    network.finish(talk)
}

fn obstacle_of(node: &Node, failed: &Undelivered) -> Obstacle {
    let is_busy = !node.reach.is_fault_free() || node.may_retry(&failed.error);
    match failed.error {
        Error::DiskFull { .. } => Obstacle::Transient,
        _ if failed.node != node.id() => Obstacle::Peers,
        _ if is_busy => Obstacle::Transient,
        _ => Obstacle::Disk,
    }
}

fn checked_blob(store: &NodeStore, blob: BlobId) -> Result<ImmutableFile, StoreError> {
    let file = store.open_blob_file(blob)?;
    store.check_blob(blob)?;
    Ok(file)
}

#[cfg(test)]
mod tests {
    use aurora_engine::{Engine, Mode};
    use aurora_os::util::clock::wall_us;
    use aurora_page::{PageId, Value, canonical};
    use aurora_proto::Volume;
    use aurora_store::{LayerKind, OpenMode, layer_path};

    use super::*;
    use crate::testing::ids;
    use crate::{Cluster, OpenOptions};

    /// A newer image in the corrupt layer makes the fetched versions look obsolete. Garbage collection must keep them
    /// anyway, because the repair discards that image.
    #[test]
    fn fetched_pages_survive_garbage_collection_until_the_repair_ends() {
        let cluster = Cluster::open(OpenOptions::memory()).unwrap();
        let parts = cluster.parts();
        let _work = parts.storage.lock_maintenance().unwrap();
        let tables = ["a", "b"].map(|name| {
            let make = |engine: &Engine<_>| engine.create_table(name, ids(), false, wall_us());
            let (table, commit) = cluster.run(&|| false, make).unwrap();
            cluster.confirm(&commit.unwrap(), &|| false).unwrap();
            table
        });
        let write = |first: i64| {
            let begin = |engine: &Engine<_>| engine.begin(Mode::ReadWrite);
            let mut txn = cluster.run(&|| false, begin).unwrap();
            // The keys interleave, so that both writes change the same pages.
            for id in (first..2000).step_by(2) {
                for table in &tables {
                    let row = vec![Value::Int(id)];
                    let put = |engine: &Engine<_>| engine.upsert(&mut txn, table, row.clone());
                    cluster.run(&|| false, put).unwrap();
                }
            }
            let commit = |engine: &Engine<_>| engine.commit(&mut txn, wall_us(), None);
            let commit = cluster.run(&|| false, commit).unwrap();
            cluster.confirm(&commit, &|| false).unwrap();
            let devices = parts.volume.devices();
            devices
                .iter()
                .for_each(|device| parts.storage.flush(device).unwrap());
        };
        let nodes = parts.storage.live_nodes();
        let node = &nodes[3];
        write(0);
        for node in &nodes {
            while node
                .store
                .compact(u64::MAX, &parts.storage.roots())
                .unwrap()
                > 0
            {}
        }
        write(1);
        // Only this node has images of the last write.
        while node
            .store
            .compact(u64::MAX, &parts.storage.roots())
            .unwrap()
            > 0
        {}
        let (vdl, history) = (parts.volume.vdl(), parts.volume.history());
        parts
            .storage
            .edit(|manifest| Ok(manifest.with_floor(vdl).unwrap()))
            .unwrap();
        for node in &nodes {
            node.store.collect(1, &parts.storage.roots()).unwrap();
        }
        let newest = node.store.layers().into_iter();
        let newest = newest.filter(|layer| layer.kind == LayerKind::Image);
        let newest = newest.max_by_key(|layer| *layer.lsns.end()).unwrap();
        let path = layer_path(&node.dir, newest.layer);
        let file = parts.storage.disk.open(&path, OpenMode::ReadWrite).unwrap();
        file.write_all_at(&[0xff], 9).unwrap();
        while !node.store.scrub(u64::MAX).unwrap().finished {}
        let damaged = node.store.damage();
        assert_eq!(damaged.len(), 1);
        while !node.store.damage().is_empty() {
            parts.repair.repair_corruption(Some(Duration::ZERO));
            parts
                .maintenance
                .rewrite(1 << 30, aurora_store::Load::Light);
        }
        for page in (damaged[0].pages.start().0..=damaged[0].pages.end().0).map(PageId) {
            let read =
                |node: &Node| canonical(&node.store.materialise(page, vdl, &history).unwrap());
            assert!(read(node) == read(&nodes[0]), "page {page}");
        }
    }

    /// Repairing everything in one round, or even one whole layer, can block flushes for minutes.
    #[test]
    fn a_repair_is_spread_over_several_rounds() {
        let cluster = Cluster::open(OpenOptions::memory()).unwrap();
        let parts = cluster.parts();
        // Keeps the maintenance thread from repairing or compacting.
        let _work = parts.storage.lock_maintenance().unwrap();
        for name in ["a", "b", "c"] {
            let made = cluster.run(&|| false, |engine| {
                engine.create_table(name, ids(), false, wall_us())
            });
            let (_, commit) = made.unwrap();
            cluster.confirm(&commit.unwrap(), &|| false).unwrap();
            let devices = parts.volume.devices();
            devices
                .iter()
                .for_each(|device| parts.storage.flush(device).unwrap());
        }
        let node = parts.storage.live_nodes().swap_remove(3);
        let dir = node.dir.join("layers");
        for name in parts.storage.disk.list(&dir).unwrap() {
            let layer = parts
                .storage
                .disk
                .open(&dir.join(name), OpenMode::ReadWrite)
                .unwrap();
            let mut byte = [0];
            layer.read_exact_at(&mut byte, 64).unwrap();
            layer.write_all_at(&[!byte[0]], 64).unwrap();
        }
        while !node.store.scrub(u64::MAX).unwrap().finished {}
        let (damaged, mut rounds) = (node.store.damage().len(), 0);
        assert!(damaged > 1);
        while let left @ 1.. = node.store.damage().len() {
            parts.repair.repair_corruption(Some(Duration::ZERO));
            assert!(node.store.damage().len() + 1 >= left, "{left} were left");
            rounds += 1;
        }
        assert!(
            rounds > 2 * damaged,
            "{damaged} parts of several pages took {rounds} rounds"
        );
    }
}
