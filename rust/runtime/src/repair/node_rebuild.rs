//! Rebuilds lost nodes of an embedded cluster while it is open. It drives [`rebuild`], and then has the repair queue
//! fill the new nodes.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

use aurora_control::{Seen, renewals};
use aurora_coordinator::{Rebuilder, rebuild};
use aurora_page::Lsn;
use aurora_proto::{Manifest, NodeId, NodeInfo, NodeSet, Volume, VolumeState};
use aurora_redo::PgId;
use aurora_store::{LogEntry, NodeIdentity, WalSet};
use parking_lot::Mutex;

use crate::error::Error;
use crate::meta::layout;
use crate::meta::manifest_store::Meta;
use crate::node::Node;
use crate::repair::Repair;
use crate::repair::empty_node::{create_empty_node, probe_node};
use crate::repair::set_aside::set_aside_already;
use crate::storage::site::{Site, identity};
use crate::volume::log_device::{Device, device_of};

/// A node that could not be made anew waits this long, twice as long each time, up to [`BACK_OFF_MAX`]; and so does one that is lost
/// again soon after: its disk may go on failing.
const BACK_OFF: Duration = Duration::from_millis(200);
const BACK_OFF_MAX: Duration = Duration::from_secs(300);
/// A node that has stood for this long after it was made anew is lost for another reason.
const STOOD: Duration = Duration::from_secs(600);
/// Directories of one node that are set aside at most; then somebody has to look.
const SET_ASIDE_MAX: usize = 3;

/// Nodes that are lost or were, and what is done about them.
#[derive(Default)]
pub(crate) struct Rebuilds(Mutex<BTreeMap<NodeId, Rebuild>>);

struct Rebuild {
    /// When it was lost.
    since: Instant,
    stage: Stage,
    /// Attempts that failed, and times that it was lost soon after it had been made anew.
    failures: u32,
    /// Not before this moment.
    after: Option<Instant>,
}

enum Stage {
    Lost,
    Filling(Filling),
    /// It has everything, since then.
    Whole(Instant),
}

struct Filling {
    began: Instant,
    moved_bytes: u64,
    of_bytes: u64,
    /// All that was there when its pages had come.
    upto: Option<Lsn>,
}

impl Rebuild {
    fn is_ready(&self, now: Instant, lost_for: Duration) -> bool {
        matches!(self.stage, Stage::Lost)
            && now.saturating_duration_since(self.since) >= lost_for
            && self.after.is_none_or(|after| after <= now)
    }

    fn failed(&mut self, now: Instant) {
        let wait = BACK_OFF
            .saturating_mul(1 << self.failures.min(16))
            .min(BACK_OFF_MAX);
        self.failures += 1;
        self.after = Some(now + wait);
    }
}

impl Rebuilds {
    /// How much of what its peers have a node has by now, from 0 to 1, while it is filled.
    pub(crate) fn progress(&self, node: NodeId) -> Option<f64> {
        self.with_filling(node, |filling| match filling.of_bytes {
            0 => 0.0,
            all => (filling.moved_bytes as f64 / all as f64).min(1.0),
        })
    }

    /// Bytes have come to a node.
    pub(crate) fn moved(&self, node: NodeId, bytes: u64) {
        self.with_filling(node, |filling| filling.moved_bytes += bytes);
    }

    /// Whether a node was made anew and is not whole yet.
    pub(crate) fn fills(&self, node: NodeId) -> bool {
        self.with_filling(node, |_| ()).is_some()
    }

    /// Whether a node that was made anew has not got its pages yet.
    pub(crate) fn waits(&self, node: NodeId) -> bool {
        self.with_filling(node, |filling| filling.upto.is_none()) == Some(true)
    }

    /// A node is none any more.
    pub(crate) fn forget(&self, node: NodeId) {
        self.0.lock().remove(&node);
    }

    /// Nodes that have been lost for so long.
    pub(crate) fn lost_for(&self, long: Duration) -> NodeSet {
        let known = self.0.lock();
        let away = known.iter().filter(|(_, known)| {
            matches!(known.stage, Stage::Lost) && known.since.elapsed() >= long
        });
        away.map(|(id, _)| *id).collect()
    }

    fn filling(&self) -> Vec<NodeId> {
        let known = self.0.lock();
        let filling = known
            .iter()
            .filter(|(_, known)| matches!(known.stage, Stage::Filling(_)));
        filling.map(|(id, _)| *id).collect()
    }

    fn with_filling<T>(&self, node: NodeId, f: impl FnOnce(&mut Filling) -> T) -> Option<T> {
        match &mut self.0.lock().get_mut(&node)?.stage {
            Stage::Filling(filling) => Some(f(filling)),
            Stage::Lost | Stage::Whole(_) => None,
        }
    }
}

impl Repair {
    /// Takes the next step with every node that is lost or being filled; `now` also with those that are to wait a while. The caller
    /// does the background's work, so no branch begins meanwhile.
    pub(crate) fn rebuild_lost(&self, now: bool) {
        self.repair_wals(now);
        let lost = self.volume.gone();
        self.note_losses(lost);
        if self.volume.failure().is_some() {
            // Too few are left, or nothing can be written: the next opening decides.
            return;
        }
        if !lost.is_empty() {
            self.storage.note_failure(self.renew(lost, now));
        }
        for id in self.rebuilds.filling() {
            self.fill(id);
        }
    }

    /// Whoever was found lost since the last look.
    fn note_losses(&self, lost: NodeSet) {
        let now = Instant::now();
        for id in lost {
            let node = self.volume.node(id);
            let loss = node.as_ref().and_then(|node| node.loss());
            let since = loss.map_or(now, |loss| loss.at);
            let mut known = self.rebuilds.0.lock();
            let before = known.get(&id);
            if before.is_some_and(|known| matches!(known.stage, Stage::Lost)) {
                continue;
            }
            // One that was just made anew is not tried again at once.
            let failures = match before {
                Some(known) if !matches!(known.stage, Stage::Whole(whole) if whole.elapsed() > STOOD) => {
                    known.failures + 1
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
                rebuild.failed(now);
            }
            known.insert(id, rebuild);
            drop(known);
            let why = loss.map_or("it was missing when the cluster was opened", |loss| {
                &loss.why
            });
            let (who, why) = (self.volume.path_of(id), Some(why.to_owned()));
            self.storage.events.note("node lost", &who, why, None);
        }
    }

    /// Makes those anew whose places are there, as soon as the others have everything without them.
    fn renew(&self, lost: NodeSet, now: bool) -> Result<(), Error> {
        let ready: NodeSet = {
            let (known, at) = (self.rebuilds.0.lock(), Instant::now());
            let lost_for = self.storage.options.rebuild_after;
            let ready = |id: &NodeId| {
                known
                    .get(id)
                    .is_some_and(|r| now || r.is_ready(at, lost_for))
            };
            lost.iter().filter(ready).collect()
        };
        if ready.is_empty() {
            return Ok(());
        }
        let site = self.storage.site();
        // Held to the end: the volume does not grow, and nobody else changes the manifest.
        let mut meta = self.storage.meta.lock();
        let manifest = meta.manifest.clone();
        if manifest.state != VolumeState::Open {
            return Ok(());
        }
        let living = self.storage.living();
        let gone = manifest.nodes.iter().filter(|info| lost.contains(info.id));
        let seen: Vec<_> = gone
            .map(|info| (info.id, self.probe_lost(&site, &manifest, info, &living)))
            .collect();
        let successors = renewals(&manifest, &seen).into_iter().map(|it| it.with);
        let successors: Vec<_> = successors.filter(|it| ready.contains(it.id)).collect();
        let (repair, meta) = (self, &mut *meta);
        // If the others lack something, gossip brings it before a later attempt.
        rebuild(&mut InPlace { repair, site, meta }, &successors)
    }

    fn rebuild_failed(&self, id: NodeId, error: &Error) {
        let first = {
            let mut known = self.rebuilds.0.lock();
            known.get_mut(&id).is_some_and(|rebuild| {
                rebuild.failed(Instant::now());
                rebuild.failures == 1
            })
        };
        if first {
            let who = self.volume.path_of(id);
            self.storage.note_event("node repair failed", &who, error);
        }
    }

    /// What is where a lost node was. A device that is not there may come back with the copy, and a directory that may be whole is
    /// looked at when the cluster is opened.
    fn probe_lost(
        &self,
        site: &Site,
        manifest: &Manifest,
        info: &NodeInfo,
        living: &[Arc<Node>],
    ) -> Seen {
        let dir = layout::node_dir(&site.dir, info);
        match self.volume.node(info.id) {
            Some(node) => {
                let standing = dir.ancestors().find(|path| site.disk.exists(path));
                let device = standing.and_then(|path| site.disk.device_of(path).ok());
                match device {
                    Some(device) if device == node.device => Seen::Lost {
                        device: info.device,
                    },
                    // A disk that was swapped while the cluster is open has another number.
                    _ => probe_node(site, manifest, info, &[]),
                }
            }
            None if NodeIdentity::read(&*site.disk, &dir)
                .is_ok_and(|found| found == identity(manifest, info)) =>
            {
                Seen::Unknown
            }
            None => probe_node(site, manifest, info, living),
        }
    }

    /// An empty node in the place of a lost one, and a log that knows it.
    fn make(&self, site: &Site, manifest: &Manifest, info: &NodeInfo) -> Result<Arc<Node>, Error> {
        let dir = layout::node_dir(&site.dir, info);
        let devices = self.volume.devices();
        let Some(device) = device_of(&devices, info.id) else {
            return Err(failure(
                &dir,
                "its WAL could not be opened when the cluster was opened",
            ));
        };
        if set_aside_already(&*site.disk, &dir) >= SET_ASIDE_MAX {
            let what = format!(
                "{SET_ASIDE_MAX} failed directories of this node have been set aside; check its disk, then remove them"
            );
            return Err(failure(&dir, &what));
        }
        check_log(&dir, device)?;
        let old = self.volume.node(info.id);
        if let Some(old) = &old {
            // What is left of it. Clones read the rest at their other nodes.
            let _ = old.store.name_blobs_of_clones();
        }
        let mut node = create_empty_node(site, manifest, info)?;
        // The link and the disk belong to the place.
        if let Some(old) = old {
            node.reach = old.reach.clone();
        }
        self.begin_log(info, &dir, device)?;
        Ok(Arc::new(node))
    }

    fn begin_log(&self, info: &NodeInfo, dir: &Path, device: &Device) -> Result<(), Error> {
        let path = device.log().dir().to_path_buf();
        if path.starts_with(dir) {
            // The log went with its node.
            return device.renew(WalSet::create(device.log().layout().clone())?);
        }
        let _io = device.io_unless_stalled()?;
        if device.has_held() {
            return Err(Error::DiskFull {
                path,
                shortage: device.shortage(),
            });
        }
        device.append(&[LogEntry::NewIncarnation {
            node: info.id,
            incarnation: info.incarnation,
        }])?;
        Ok(())
    }

    /// The node is in the manifest, and takes part from here on.
    fn join(&self, node: Arc<Node>) {
        let id = node.id();
        self.volume.replace(node);
        // It has nothing of what its predecessor was given.
        self.forget_jobs_of(id);
        // What is in flight was offered to its predecessor, whose injected faults apply to it too.
        self.faults.request_resend();
        self.faults.apply_faults();
        let peers = self.storage.living();
        let has = |node: &Arc<Node>| node.store.used_bytes() + node.store.unflushed_bytes();
        let of_bytes = peers.iter().map(has).max().unwrap_or(0);
        if let Some(rebuild) = self.rebuilds.0.lock().get_mut(&id) {
            rebuild.stage = Stage::Filling(Filling {
                began: Instant::now(),
                moved_bytes: 0,
                of_bytes,
                upto: None,
            });
        }
    }
}

/// The cluster while its manifest is locked.
struct InPlace<'a> {
    repair: &'a Repair,
    site: Site,
    meta: &'a mut Meta,
}

impl Rebuilder for InPlace<'_> {
    type Node = Arc<Node>;
    type Error = Error;

    fn forget(&mut self, nodes: NodeSet) -> bool {
        self.repair.volume.forget(nodes)
    }

    fn create(&mut self, info: &NodeInfo) -> Result<Arc<Node>, Error> {
        self.repair.make(&self.site, &self.meta.manifest, info)
    }

    fn record(&mut self, nodes: &[NodeInfo]) -> Result<(), Error> {
        Ok(self.meta.advance(self.meta.manifest.renewed(nodes))?)
    }

    fn join(&mut self, node: Arc<Node>) {
        self.repair.join(node);
    }

    fn on_failure(&mut self, node: NodeId, error: &Error) {
        self.repair.rebuild_failed(node, error);
    }
}

/// Filling a node that was rebuilt.
impl Repair {
    fn fill(&self, id: NodeId) {
        let Some(node) = self.volume.node(id).filter(|node| node.acknowledges()) else {
            // Lost again, which the next look notes.
            return;
        };
        if self.repairs(id) {
            return;
        }
        let jobs = self.jobs_for(&node);
        if !jobs.is_empty() {
            self.queue(jobs);
            return;
        }
        let vdl = self.volume.vdl();
        let upto = self
            .rebuilds
            .with_filling(id, |f| *f.upto.get_or_insert(vdl))
            .unwrap_or(vdl);
        let whole = |pg: &PgId| node.has_upto(*pg, self.volume.pgcl(*pg).min(upto));
        if node.groups().iter().all(whole) {
            self.filled(id);
        }
    }

    fn filled(&self, id: NodeId) {
        let mut known = self.rebuilds.0.lock();
        let Some(rebuild) = known.get_mut(&id) else {
            return;
        };
        let Stage::Filling(filling) = &rebuild.stage else {
            return;
        };
        let detail = format!(
            "rebuilt with {} bytes in {:.3} s",
            filling.moved_bytes,
            filling.began.elapsed().as_secs_f64()
        );
        rebuild.stage = Stage::Whole(Instant::now());
        let took = rebuild.since.elapsed();
        drop(known);
        let (who, detail) = (self.volume.path_of(id), Some(detail));
        self.storage
            .events
            .note("node repaired", &who, detail, Some(took));
    }
}

/// What is in the way is set aside only when the log can say that another node begins.
fn check_log(dir: &Path, device: &Device) -> Result<(), Error> {
    let log = device.log();
    if log.dir().starts_with(dir) {
        // It is made anew with its node.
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
    fn what_fails_again_and_again_is_tried_less_and_less_often() {
        let now = Instant::now();
        let mut rebuild = Rebuild {
            since: now,
            stage: Stage::Lost,
            failures: 0,
            after: None,
        };
        let ready = |rebuild: &Rebuild, after| rebuild.is_ready(now + after, BACK_OFF / 2);
        assert!(!ready(&rebuild, BACK_OFF / 4), "it may come back");
        assert!(ready(&rebuild, BACK_OFF / 2));
        rebuild.failed(now);
        assert!(!ready(&rebuild, BACK_OFF / 2) && ready(&rebuild, BACK_OFF));
        rebuild.failed(now);
        assert!(!ready(&rebuild, BACK_OFF) && ready(&rebuild, BACK_OFF * 2));
        (0..40).for_each(|_| rebuild.failed(now));
        assert!(ready(&rebuild, BACK_OFF_MAX));
        rebuild.stage = Stage::Whole(now);
        assert!(!ready(&rebuild, BACK_OFF_MAX), "nothing is to be done");
    }
}
