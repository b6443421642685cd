//! Detects that the cluster's own (*home*) directory is a stale copy, or was rolled back. If some nodes are stored
//! outside it, the copy and the original refer to the same nodes, but only one has the newest WAL. A recovery from the
//! other would lose commits.
//!
//! Creation, open, flush and close record a *mark* in the manifest. It holds the epoch and write count of the *home
//! WAL* (the WAL on the home directory's device), and the home directory's path. Before writing anything, an open
//! checks its home WAL. It fails if that WAL is behind the mark, or behind the WAL found at the mark's path.
//!
//! ```text
//!   /db is copied to /old      both WALs: epoch 3, 100 writes
//!   /db is used and closed     manifest "home" = 4 250 /db, also on the nodes outside /db
//!   /old is opened             its WAL (3, 100) is behind (4, 250) -> rejected
//! ```
//! The WAL is written before the mark, so a crash never leaves the original's WAL behind the mark. The mark's path is
//! only a hint, because a cluster may be moved.
//!
//! After a crash the mark is only a lower bound, so a copy that was made since the last open may pass. The mark
//! therefore comes with the directory's identity. Another directory then opens only if the original is there to compare
//! with, or if the caller accepts the risk.

use std::fmt;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use aurora_control::directory_id::DirectoryId;
use aurora_os::error::{Error, Result};
use aurora_os::io::directory_id::directory_id;
use aurora_os::io::readonly_disk::ReadOnlyDisk;
use aurora_os::util::text::plural;
use aurora_proto::{Manifest, NodeInfo, NodeSet, VolumeState};
use aurora_store::{Disk, KnownEnd, LogEntry, WalSet};

use crate::meta::{layout, wal_layout};
use crate::options::OpenOptions;
use crate::storage::Storage;
use crate::storage::site::Site;
use crate::volume::log_device::Device;

const HOME_KEY: &str = "home";
const HOME_ID_KEY: &str = "home-id";

/// A WAL's progress: its epoch and its number of writes. A WAL with an older epoch is behind, however long it is.
#[derive(Clone, Copy, Default)]
struct WalProgress {
    epoch: u64,
    groups: u64,
}

impl WalProgress {
    fn is_behind(self, other: WalProgress) -> bool {
        self.epoch < other.epoch || self.groups < other.groups
    }
}

impl fmt::Display for WalProgress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "{} up to epoch {}",
            plural(self.groups, "write"),
            self.epoch
        )
    }
}

fn read(manifest: &Manifest) -> Option<(WalProgress, &Path)> {
    let mut parts = manifest.config.get(HOME_KEY)?.splitn(3, ' ');
    let mut number = || parts.next()?.parse().ok();
    let (epoch, groups) = (number()?, number()?);
    Some((WalProgress { epoch, groups }, Path::new(parts.next()?)))
}

fn encode(mark: WalProgress, dir: &Path) -> String {
    format!("{} {} {}", mark.epoch, mark.groups, dir.display())
}

/// Stores a mark, and the identity of the directory that it describes.
fn note(manifest: &mut Manifest, mark: WalProgress, dir: &Path) {
    manifest.config.insert(HOME_KEY.into(), encode(mark, dir));
    match directory_id(dir).and_then(|id| serde_json::to_string(&id).ok()) {
        Some(id) => manifest.config.insert(HOME_ID_KEY.into(), id),
        None => manifest.config.remove(HOME_ID_KEY),
    };
}

/// Whether `dir` is known not to be the directory that the mark describes.
fn is_copy(manifest: &Manifest, dir: &Path) -> bool {
    let recorded = manifest.config.get(HOME_ID_KEY);
    let recorded = recorded.and_then(|text| serde_json::from_str(text).ok());
    DirectoryId::differ(recorded, directory_id(dir))
}

fn shared_log(devices: &[Arc<Device>]) -> Option<&Arc<Device>> {
    devices.iter().find(|device| device.is_home)
}

/// Returns the number of writes that the manifest records for the WAL on the cluster directory's device, and whether a
/// clean close makes that count exact.
pub fn known_end(manifest: &Manifest) -> KnownEnd {
    read(manifest).map_or_else(KnownEnd::default, |(mark, _)| KnownEnd {
        groups: mark.groups,
        is_final: manifest.state == VolumeState::Closed,
    })
}

/// Sets the mark for a new, empty home WAL. If that replaces a lost WAL, the mark must be durable before the new WAL is
/// used.
pub fn note_new(manifest: &mut Manifest, dir: &Path) {
    note(manifest, WalProgress::default(), dir);
}

/// Records the home WAL's progress under the new epoch. Does nothing unless a node that uses this WAL is in `fenced`,
/// which proves that the WAL holds that epoch's fence entry.
pub fn note_opened(manifest: &mut Manifest, dir: &Path, devices: &[Arc<Device>], fenced: NodeSet) {
    if let Some(device) = shared_log(devices)
        && !device.nodes().intersection(fenced).is_empty()
    {
        let (epoch, groups) = (manifest.epoch, device.log().position().groups());
        note(manifest, WalProgress { epoch, groups }, dir);
    }
}

impl Storage {
    /// Encodes the home WAL's current progress as a manifest setting, if it is ahead of the recorded one.
    fn newer_wal_progress(&self, manifest: &Manifest) -> Option<String> {
        let (recorded, _) = read(manifest)?;
        let log = shared_log(&self.volume.devices())?.log();
        let groups = log.position().groups();
        (groups > recorded.groups).then(|| encode(WalProgress { groups, ..recorded }, &self.dir))
    }

    /// Records the end of the home WAL at shutdown.
    pub fn note_log_end(&self, manifest: &mut Manifest) {
        if let Some(mark) = self.newer_wal_progress(manifest) {
            manifest.config.insert(HOME_KEY.into(), mark);
        }
    }

    /// Records the home WAL's progress in the manifest after a flush. Skipped with several devices: a manifest write
    /// waits for every disk, and a stalled one must not delay the others' flushes.
    pub(crate) fn record_wal_progress(&self) -> Result<()> {
        if self.in_memory || self.volume.devices().len() > 1 {
            return Ok(());
        }
        let manifest = self.manifest();
        if let Some(mark) = self.newer_wal_progress(&manifest)
            && is_spread(&self.dir, &manifest)
        {
            self.edit(|manifest| Ok(manifest.with_config(HOME_KEY, &mark)))?;
        }
        Ok(())
    }
}

/// A node's canonical directory, given the home directory `dir`.
fn canonical_node_dir(dir: &Path, info: &NodeInfo) -> PathBuf {
    let path = layout::node_dir(dir, info);
    path.canonicalize().unwrap_or(path)
}

/// Whether some nodes are outside the home directory or on other devices, so that it can be copied or rolled back
/// without them.
pub fn is_spread(dir: &Path, manifest: &Manifest) -> bool {
    let is_outside = |info| !canonical_node_dir(dir, info).starts_with(dir);
    manifest.nodes.iter().any(is_outside) || wal_layout::devices(dir, manifest).len() > 1
}

/// Reads the progress of the home WAL in `dir`, or returns `None` if it is unreadable. If no entry has an epoch, the
/// `recorded` epoch is assumed.
fn read_wal_progress(
    (site, disk): (&Site, &Arc<dyn Disk>),
    dir: &Path,
    manifest: &Manifest,
    recorded: WalProgress,
) -> Option<WalProgress> {
    let mut layout = site.wal_layout(manifest, &wal_layout::home(dir, manifest)?);
    layout.disk = disk.clone();
    let found = WalSet::inspect(layout, KnownEnd::default()).ok()?;
    let epochs = found.entries.iter().filter_map(LogEntry::epoch);
    found.is_complete.then(|| WalProgress {
        epoch: epochs.max().unwrap_or(recorded.epoch),
        groups: found.set.position().groups(),
    })
}

/// Whether the home WAL serves only one zone. The other zones then hold anything that it has lost [10].
fn serves_one_zone(dir: &Path, manifest: &Manifest) -> bool {
    let at_home = wal_layout::home(dir, manifest).map_or(NodeSet::EMPTY, |home| home.all_nodes());
    let shares = |info: &&NodeInfo| at_home.contains(info.id);
    let mut zones = manifest.nodes.iter().filter(shares).map(|info| &info.az);
    zones
        .next()
        .is_none_or(|first| zones.all(|zone| zone == first))
}

/// Fails if the home WAL is stale, or is a copy that may be. Writes nothing. A lost WAL is left to recovery.
pub fn check(site: &Site, manifest: &Manifest, options: &OpenOptions) -> Result<()> {
    let Some((recorded, last)) = read(manifest) else {
        return Ok(());
    };
    let disk = site.unlocked(Arc::new(ReadOnlyDisk(site.disk.clone())), options, manifest)?;
    let progress_in = |dir: &Path| read_wal_progress((site, &disk), dir, manifest, recorded);
    let Some(own_progress) = progress_in(&site.dir) else {
        return Ok(());
    };
    // A copy that shares no node with the original cannot harm it.
    let is_shared = |info| canonical_node_dir(last, info) == canonical_node_dir(&site.dir, info);
    let shares_nodes = manifest.nodes.iter().any(is_shared);
    let has_rival = last != site.dir && shares_nodes;
    let other_progress = has_rival.then(|| progress_in(last));
    // Ignore the last used directory if its WAL is also behind the recorded progress.
    let other_progress = other_progress
        .flatten()
        .filter(|other_progress| !other_progress.is_behind(recorded));
    let expected = other_progress.unwrap_or(recorded);
    let accepts_loss = options.salvage || serves_one_zone(&site.dir, manifest);
    if !own_progress.is_behind(expected) {
        let is_end_known = manifest.state == VolumeState::Closed
            || other_progress.is_some() && !is_copy(manifest, last);
        if is_end_known || accepts_loss || !shares_nodes || !is_copy(manifest, &site.dir) {
            return Ok(());
        }
        return Err(Error::corrupt(format!(
            "{} is a copy of the directory of a cluster that was not closed cleanly, and may lack its newest commits; \
             open the original, which was at {}, or pass salvage=True if the copy was made after the cluster stopped",
            site.dir.display(),
            last.display()
        )));
    }
    if !has_rival && accepts_loss {
        return Ok(());
    }
    let remedy = match has_rival {
        true => "",
        false => ", or pass salvage=True if this is that directory and its WAL is damaged",
    };
    Err(Error::corrupt(format!(
        "{} is a stale copy of the cluster's directory, and opening it would lose commits (expected a \
             WAL with {expected}, got {own_progress}); open the directory that was used last, which was at {}{remedy}",
        site.dir.display(),
        last.display()
    )))
}
