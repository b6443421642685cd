//! Rebuilds lost nodes of an embedded cluster while it is open. [`Replacer`] decides which, [`change_nodes`] replaces
//! them, and gossip fills the new nodes.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

use aurora_coordinator::servers::{Fleet, Occupant, Replacer, Successor};
use aurora_coordinator::{Rebuilder, Roster, change_nodes};
use aurora_os::error::{Error, Result};
use aurora_page::Lsn;
use aurora_proto::{Manifest, NodeId, NodeInfo, NodeSet, Volume, VolumeState};
use aurora_redo::PgId;
use aurora_store::{LogEntry, NodeIdentity, WalSet};
use aurora_volume::meta::layout;
use aurora_volume::meta::manifest_store::Meta;
use aurora_volume::node::Node;
use aurora_volume::storage::site::{Site, identity};
use aurora_volume::volume::log_device::{Device, device_of};
use parking_lot::Mutex;

use crate::repair::Repair;
use crate::repair::empty_node::{create_empty_node, is_rebuildable};
use crate::repair::set_aside::set_aside_count;

/// The delay after a failed rebuild, which doubles up to [`BACK_OFF_MAX`]. It also applies to a node that is lost again
/// soon after its rebuild, because its disk may still be failing.
const BACK_OFF: Duration = Duration::from_millis(200);
const BACK_OFF_MAX: Duration = Duration::from_secs(300);
/// A loss this long after a rebuild counts as unrelated, and resets the back-off.
const STABLE_AFTER: Duration = Duration::from_secs(600);
/// After this many of a node's directories have been set aside, rebuilds stop until an operator removes them.
const SET_ASIDE_MAX: usize = 3;

/// The state of the rebuild of each node that has been lost.
#[derive(Default)]
pub(crate) struct Rebuilds(Mutex<BTreeMap<NodeId, Rebuild>>);

struct Rebuild {
    /// When the node was lost.
    since: Instant,
    stage: Stage,
    /// Failed attempts, plus losses soon after a rebuild.
    failures: u32,
    /// The earliest time of the next attempt.
    after: Option<Instant>,
}

enum Stage {
    Lost,
    Hydration(Hydration),
    /// The node has been complete since this time.
    Complete(Instant),
}

struct Hydration {
    began: Instant,
    moved_bytes: u64,
    total_bytes: u64,
    /// The VDL at the time when the last pages arrived. The rebuild ends once gossip has brought the node up to it.
    upto: Option<Lsn>,
}

impl Rebuild {
    /// How long the node has been lost. `None` while a failed attempt holds the next one back.
    fn absence(&self, now: Instant) -> Option<Duration> {
        let may_try = matches!(self.stage, Stage::Lost) && self.after.is_none_or(|it| it <= now);
        may_try.then(|| now.saturating_duration_since(self.since))
    }

    fn record_failure(&mut self, now: Instant) {
        let wait = BACK_OFF
            .saturating_mul(1 << self.failures.min(16))
            .min(BACK_OFF_MAX);
        self.failures += 1;
        self.after = Some(now + wait);
    }
}

impl Rebuilds {
    /// The progress of a node's hydration, from 0 to 1.
    pub(crate) fn progress(&self, node: NodeId) -> Option<f64> {
        self.with_hydration(node, |filling| match filling.total_bytes {
            0 => 0.0,
            all => (filling.moved_bytes as f64 / all as f64).min(1.0),
        })
    }

    /// Counts bytes that were copied to a node.
    pub(crate) fn moved(&self, node: NodeId, bytes: u64) {
        self.with_hydration(node, |filling| filling.moved_bytes += bytes);
    }

    /// Whether a node has been recreated and is not complete yet.
    pub(crate) fn is_hydrating(&self, node: NodeId) -> bool {
        self.with_hydration(node, |_| ()).is_some()
    }

    /// Forgets a node that was removed from the cluster.
    pub(crate) fn forget(&self, node: NodeId) {
        self.0.lock().remove(&node);
    }

    /// The nodes that have been lost for at least `long`.
    pub(crate) fn lost_for(&self, long: Duration) -> NodeSet {
        let states = self.0.lock();
        let long_unavailable = states.iter().filter(|(_, state)| {
            matches!(state.stage, Stage::Lost) && state.since.elapsed() >= long
        });
        long_unavailable.map(|(id, _)| *id).collect()
    }

    fn nodes_being_filled(&self) -> Vec<NodeId> {
        let states = self.0.lock();
        let filling = states
            .iter()
            .filter(|(_, state)| matches!(state.stage, Stage::Hydration(_)));
        filling.map(|(id, _)| *id).collect()
    }

    fn with_hydration<T>(&self, node: NodeId, f: impl FnOnce(&mut Hydration) -> T) -> Option<T> {
        match &mut self.0.lock().get_mut(&node)?.stage {
            Stage::Hydration(filling) => Some(f(filling)),
            Stage::Lost | Stage::Complete(_) => None,
        }
    }
}

impl Repair {
    /// Advances the rebuild of every lost or hydrating node. If `skip_delay` is true, the rebuild delay and back-off
    /// are skipped. The caller holds the maintenance lock, so the timeline cannot change.
    pub(crate) fn rebuild_lost(&self, skip_delay: bool) {
        self.repair_wals(skip_delay);
        let lost = self.volume.permanently_lost();
        self.note_losses(lost);
        if self.volume.failure().is_some() {
            // The quorum is lost or writes fail, so the rebuild is left to the next open.
            return;
        }
        if !lost.is_empty() {
            self.storage
                .note_failure(self.recreate_lost(lost, skip_delay));
        }
        for id in self.rebuilds.nodes_being_filled() {
            self.fill(id);
        }
    }

    /// Registers and reports the nodes that were lost since the last round.
    fn note_losses(&self, lost: NodeSet) {
        let now = Instant::now();
        for id in lost {
            let node = self.volume.node(id);
            let loss = node.as_ref().and_then(|node| node.loss());
            let since = loss.map_or(now, |loss| loss.at);
            let mut states = self.rebuilds.0.lock();
            let before = states.get(&id);
            if before.is_some_and(|state| matches!(state.stage, Stage::Lost)) {
                continue;
            }
            // A node that is lost again soon after its rebuild backs off.
            let failures = match before {
                Some(state) if !matches!(state.stage, Stage::Complete(completed_at) if completed_at.elapsed() > STABLE_AFTER) => {
                    state.failures + 1
                }
                _ => 0,
            };
            let mut rebuild = Rebuild {
                since,
                stage: Stage::Lost,
                failures: failures.saturating_sub(1),
                after: None,
            };
            if failures > 0 {
                rebuild.record_failure(now);
            }
            states.insert(id, rebuild);
            drop(states);
            let why = loss.map_or("it was missing when the cluster was opened", |loss| {
                &loss.why
            });
            let (who, why) = (self.volume.path_of(id), Some(why.to_owned()));
            self.storage.events.note("node lost", &who, why, None);
        }
    }

    /// Recreates the lost nodes whose disks are mounted, once a write quorum of other nodes has every durable record.
    fn recreate_lost(&self, lost: NodeSet, skip_delay: bool) -> Result<()> {
        let absence = |id| self.rebuilds.0.lock().get(&id)?.absence(Instant::now());
        let rebuild_after = Some(self.storage.options.rebuild_after);
        let is_due = |id: &NodeId| skip_delay || absence(*id) >= rebuild_after;
        let due: NodeSet = lost.iter().filter(is_due).collect();
        if due.is_empty() {
            return Ok(());
        }
        let site = self.storage.site();
        // The lock is held to the end, so that the volume cannot grow and the manifest cannot change.
        let mut meta = self.storage.meta.lock();
        let manifest = meta.manifest.clone();
        if manifest.state != VolumeState::Open {
            return Ok(());
        }
        let living = self.storage.live_nodes();
        // A look at a lost node's disk may hang, so it waits until that node is due.
        let fleet = Fleet::in_process(&manifest, |info| match info.id {
            id if !lost.contains(id) => Occupant::Node(info.incarnation),
            id if due.contains(id) && self.may_rebuild(&site, &manifest, info, &living) => {
                Occupant::Nothing
            }
            _ => Occupant::Unknown,
        });
        let replacer = Replacer {
            fleet: &fleet,
            manifest: &manifest,
            roster: &Roster::new(manifest.clone()),
            absent: lost,
            past_rebuild_after: due,
            past_replace_after: NodeSet::EMPTY,
        };
        let changes = replacer.changes(|| self.volume.lock_writer(), 0);
        let (repair, meta) = (self, &mut *meta);
        // This does nothing while the other nodes lack durable records. Gossip catches them up before a later attempt.
        change_nodes(&mut InPlaceRebuild { repair, site, meta }, &changes)
    }

    fn rebuild_failed(&self, id: NodeId, error: &Error) {
        let first = {
            let mut states = self.rebuilds.0.lock();
            states.get_mut(&id).is_some_and(|rebuild| {
                rebuild.record_failure(Instant::now());
                rebuild.failures == 1
            })
        };
        if first {
            let who = self.volume.path_of(id);
            self.storage.note_event("node repair failed", &who, error);
        }
    }

    /// Whether a lost node may be rebuilt now. A missing device is left alone, because it may return with the data. A
    /// directory that may be intact is left to the next open.
    fn may_rebuild(
        &self,
        site: &Site,
        manifest: &Manifest,
        info: &NodeInfo,
        living: &[Arc<Node>],
    ) -> bool {
        let dir = layout::node_dir(&site.dir, info);
        let Some(node) = self.volume.node(info.id) else {
            let found = NodeIdentity::read(&*site.disk, &dir);
            let may_be_intact = found.is_ok_and(|found| found == identity(manifest, info));
            return !may_be_intact && is_rebuildable(site, manifest, info, living);
        };
        let existing = dir.ancestors().find(|path| site.disk.exists(path));
        let device = existing.and_then(|path| site.disk.device_of(path).ok());
        // If the device number has changed, perhaps because the disk was swapped, the mount point decides.
        device == Some(node.device) || is_rebuildable(site, manifest, info, &[])
    }

    /// Creates an empty node in place of a lost one, and starts its incarnation in the WAL.
    fn create_node(&self, site: &Site, manifest: &Manifest, info: &NodeInfo) -> Result<Arc<Node>> {
        let dir = layout::node_dir(&site.dir, info);
        let devices = self.volume.devices();
        let Some(device) = device_of(&devices, info.id) else {
            return Err(failure(
                &dir,
                "its WAL could not be opened when the cluster was opened",
            ));
        };
        if set_aside_count(&*site.disk, &dir) >= SET_ASIDE_MAX {
            let what = format!(
                "{SET_ASIDE_MAX} failed directories of this node have been set aside; check its disk, then remove them"
            );
            return Err(failure(&dir, &what));
        }
        check_log(&dir, device)?;
        let old = self.volume.node(info.id);
        if let Some(old) = &old {
            // Before the directory is cleared, give clones their own hard links to the shared blobs in it. If that
            // fails, they read those blobs from their other nodes.
            let _ = old.store.link_blobs_into_clones();
        }
        let mut node = create_empty_node(site, manifest, info)?;
        // The new node inherits the state of the link and the disk, including injected faults.
        if let Some(old) = old {
            node.reach = old.reach.clone();
        }
        self.begin_log(info, &dir, device)?;
        Ok(Arc::new(node))
    }

    fn begin_log(&self, info: &NodeInfo, dir: &Path, device: &Device) -> Result<()> {
        let path = device.log().dir().to_path_buf();
        if path.starts_with(dir) {
            // Recreate the WAL, because it was in the lost directory.
            return device.renew(WalSet::create(device.log().layout().clone())?);
        }
        let _io = device.io_unless_stalled()?;
        if device.has_held() {
            return Err(Error::DiskFull {
                path,
                shortage: device.shortage(),
            });
        }
        device.append_entries(&[LogEntry::NewIncarnation {
            node: info.id,
            incarnation: info.incarnation,
        }])?;
        Ok(())
    }

    /// Adds a node to the running volume, after the manifest has recorded it.
    fn join(&self, node: Arc<Node>) {
        let id = node.id();
        self.volume.replace(node);
        // Drop the previous incarnation's repairs, whose progress does not apply to the empty node.
        self.catch_ups.forget(|_, node| node == id);
        // Resend the in-flight batches, which went to the previous incarnation, and reapply its injected faults.
        self.faults.request_resend();
        self.faults.apply_faults();
        let peers = self.storage.live_nodes();
        let stored_bytes =
            |node: &Arc<Node>| node.store.used_bytes() + node.store.unflushed_bytes();
        let total_bytes = peers.iter().map(stored_bytes).max().unwrap_or(0);
        if let Some(rebuild) = self.rebuilds.0.lock().get_mut(&id) {
            rebuild.stage = Stage::Hydration(Hydration {
                began: Instant::now(),
                moved_bytes: 0,
                total_bytes,
                upto: None,
            });
        }
    }
}

/// Rebuilds lost nodes in their own directories, while the manifest is locked.
struct InPlaceRebuild<'a> {
    repair: &'a Repair,
    site: Site,
    meta: &'a mut Meta,
}

impl Rebuilder for InPlaceRebuild<'_> {
    type Node = Arc<Node>;
    type Error = Error;

    fn forget(&mut self, nodes: NodeSet) -> bool {
        self.repair.volume.forget(nodes)
    }

    fn create(&mut self, successor: &Successor) -> Result<Arc<Node>> {
        self.repair
            .create_node(&self.site, &self.meta.manifest, &successor.node)
    }

    fn record(&mut self, nodes: &[NodeInfo]) -> Result<()> {
        Ok(self
            .meta
            .advance(self.meta.manifest.with_rebuilt_nodes(nodes))?)
    }

    fn join(&mut self, node: Arc<Node>) {
        self.repair.join(node);
    }

    fn on_failure(&mut self, node: NodeId, error: &Error) {
        self.repair.rebuild_failed(node, error);
    }
}

/// The hydration of a recreated node.
impl Repair {
    fn fill(&self, id: NodeId) {
        let Some(node) = self.volume.node(id).filter(|node| node.acknowledges()) else {
            // The node is unavailable. If it was lost again, the next maintenance round records that.
            return;
        };
        let is_empty = |(pg, scl): (PgId, Lsn)| scl.is_none() && !self.volume.pgcl(pg).is_none();
        if self.catch_ups.has(id) || node.scls().into_iter().any(is_empty) {
            return;
        }
        let vdl = self.volume.vdl();
        let upto = self
            .rebuilds
            .with_hydration(id, |f| *f.upto.get_or_insert(vdl))
            .unwrap_or(vdl);
        let is_complete = |pg: &PgId| node.has_upto(*pg, self.volume.pgcl(*pg).min(upto));
        if node.groups().iter().all(is_complete) {
            self.mark_filled(id);
        }
    }

    fn mark_filled(&self, id: NodeId) {
        let mut states = self.rebuilds.0.lock();
        let Some(rebuild) = states.get_mut(&id) else {
            return;
        };
        let Stage::Hydration(filling) = &rebuild.stage else {
            return;
        };
        let detail = format!(
            "rebuilt with {} bytes in {:.3} s",
            filling.moved_bytes,
            filling.began.elapsed().as_secs_f64()
        );
        rebuild.stage = Stage::Complete(Instant::now());
        let took = rebuild.since.elapsed();
        drop(states);
        let (who, detail) = (self.volume.path_of(id), Some(detail));
        self.storage
            .events
            .note("node repaired", &who, detail, Some(took));
    }
}

/// Checks that the WAL can record a new incarnation. The old files are set aside only if it can.
fn check_log(dir: &Path, device: &Device) -> Result<()> {
    let log = device.log();
    if log.dir().starts_with(dir) {
        // A node's own WAL is recreated with the node.
        return Ok(());
    }
    match log.failure() {
        Some(reason) => Err(failure(
            dir,
            &format!("the WAL that it shares with other nodes has failed: {reason}"),
        )),
        None if device.has_held() => Err(Error::DiskFull {
            path: log.dir().to_path_buf(),
            shortage: device.shortage(),
        }),
        None => Ok(()),
    }
}

pub(crate) fn failure(dir: &Path, what: &str) -> Error {
    Error::io(dir, std::io::Error::other(what.to_owned()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn failed_rebuilds_back_off() {
        let now = Instant::now();
        let mut rebuild = Rebuild {
            since: now,
            stage: Stage::Lost,
            failures: 0,
            after: None,
        };
        let ready = |rebuild: &Rebuild, after| rebuild.absence(now + after) >= Some(BACK_OFF / 2);
        assert!(!ready(&rebuild, BACK_OFF / 4), "it may come back");
        assert!(ready(&rebuild, BACK_OFF / 2));
        rebuild.record_failure(now);
        assert!(!ready(&rebuild, BACK_OFF / 2) && ready(&rebuild, BACK_OFF));
        rebuild.record_failure(now);
        assert!(!ready(&rebuild, BACK_OFF) && ready(&rebuild, BACK_OFF * 2));
        (0..40).for_each(|_| rebuild.record_failure(now));
        assert!(ready(&rebuild, BACK_OFF_MAX));
        rebuild.stage = Stage::Complete(now);
        assert!(!ready(&rebuild, BACK_OFF_MAX), "nothing is to be done");
    }
}
