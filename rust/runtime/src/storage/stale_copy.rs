//! Detects a copy or an older state of a cluster's home directory. If nodes are stored elsewhere, both lead to
//! the same nodes, but only one has the newest WAL. Recovery from the other would lose commits.
//!
//! ```text
//!   making, opening, flush, close   manifest "home" = <epoch> <groups> <directory>      how far the shared log has come, and where
//!   before an opening writes        is the log here behind that mark, or behind the log in that directory?  then it is refused
//! ```
//! The log has everything before the manifest says so, so no crash leaves the true home behind its mark. The directory only says where to
//! look: a cluster may be moved.

use std::fmt;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use aurora_proto::{Manifest, NodeInfo, NodeSet, VolumeState};
use aurora_store::{KnownEnd, LogEntry, WalSet};

use crate::error::Error;
use crate::io::readonly_disk::ReadOnlyDisk;
use crate::meta::{layout, wal_layout};
use crate::storage::Storage;
use crate::storage::site::Site;
use crate::util::text::plural;
use crate::volume::log_device::Device;

const HOME_KEY: &str = "home";

/// How far a log has come. One that has missed an opening is behind, however long it is.
#[derive(Clone, Copy, Default)]
struct Mark {
    epoch: u64,
    groups: u64,
}

impl Mark {
    fn is_behind(self, other: Mark) -> bool {
        self.epoch < other.epoch || self.groups < other.groups
    }
}

impl fmt::Display for Mark {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "{} up to epoch {}",
            plural(self.groups, "write"),
            self.epoch
        )
    }
}

fn read(manifest: &Manifest) -> Option<(Mark, &Path)> {
    let mut parts = manifest.config.get(HOME_KEY)?.splitn(3, ' ');
    let mut number = || parts.next()?.parse().ok();
    let (epoch, groups) = (number()?, number()?);
    Some((Mark { epoch, groups }, Path::new(parts.next()?)))
}

fn encode(mark: Mark, dir: &Path) -> String {
    format!("{} {} {}", mark.epoch, mark.groups, dir.display())
}

fn shared_log(devices: &[Arc<Device>]) -> Option<&Arc<Device>> {
    devices.iter().find(|device| device.is_home)
}

/// What the manifest knows about the end of the log on the cluster directory's device.
pub(crate) fn known_end(manifest: &Manifest) -> KnownEnd {
    read(manifest).map_or_else(KnownEnd::default, |(mark, _)| KnownEnd {
        groups: mark.groups,
        is_final: manifest.state == VolumeState::Closed,
    })
}

/// Notes a shared log that is empty. For one that replaces a lost log, this must be on record before it is used.
pub(crate) fn note_new(manifest: &mut Manifest, dir: &Path) {
    let mark = encode(Mark::default(), dir);
    manifest.config.insert(HOME_KEY.into(), mark);
}

/// Notes that the shared log has the fence of this opening, if one of its nodes has answered that.
pub(crate) fn note_opened(
    manifest: &mut Manifest,
    dir: &Path,
    devices: &[Arc<Device>],
    fenced: NodeSet,
) {
    if let Some(device) = shared_log(devices)
        && !device.nodes().intersection(fenced).is_empty()
    {
        let (epoch, groups) = (manifest.epoch, device.log().position().groups());
        let mark = encode(Mark { epoch, groups }, dir);
        manifest.config.insert(HOME_KEY.into(), mark);
    }
}

impl Storage {
    /// The mark of the shared log, if that has grown since the manifest's.
    fn grown_mark(&self, manifest: &Manifest) -> Option<String> {
        let (noted, _) = read(manifest)?;
        let log = shared_log(&self.volume.devices())?.log();
        let groups = log.position().groups();
        (groups > noted.groups).then(|| encode(Mark { groups, ..noted }, &self.dir))
    }

    /// Notes the end of the shared log in the manifest of a close.
    pub(crate) fn note_log_end(&self, manifest: &mut Manifest) {
        if let Some(mark) = self.grown_mark(manifest) {
            manifest.config.insert(HOME_KEY.into(), mark);
        }
    }

    /// Writes a manifest with the present mark after a flush. Not where there are several logs: a manifest waits for every disk, and one
    /// that stands still must not hold up the flushes of the others.
    pub(crate) fn renew_mark(&self) -> Result<(), Error> {
        if self.in_memory || self.volume.devices().len() > 1 {
            return Ok(());
        }
        let manifest = self.manifest();
        if let Some(mark) = self.grown_mark(&manifest)
            && is_spread(&self.dir, &manifest)
        {
            self.edit(|manifest| Ok(manifest.with_config(HOME_KEY, &mark)))?;
        }
        Ok(())
    }
}

/// Where a node lies, seen from a home directory, with links followed.
fn resolved(dir: &Path, info: &NodeInfo) -> PathBuf {
    let path = layout::node_dir(dir, info);
    path.canonicalize().unwrap_or(path)
}

/// Whether the home can be copied or put back without all of the nodes: some lie outside it or on other devices.
pub(crate) fn is_spread(dir: &Path, manifest: &Manifest) -> bool {
    let is_outside = |info| !resolved(dir, info).starts_with(dir);
    manifest.nodes.iter().any(is_outside) || wal_layout::devices(dir, manifest).len() > 1
}

/// How far the shared log in a directory has come; `None` where none can be read. One whose entries name no epoch is of the noted one.
fn survey(site: &Site, dir: &Path, manifest: &Manifest, noted: Mark) -> Option<Mark> {
    let mut layout = site.wal_layout(manifest, &wal_layout::home(dir, manifest)?);
    layout.disk = Arc::new(ReadOnlyDisk(layout.disk));
    let found = WalSet::inspect(layout, KnownEnd::default()).ok()?;
    let epochs = found.entries.iter().filter_map(LogEntry::epoch);
    found.is_complete.then(|| Mark {
        epoch: epochs.max().unwrap_or(noted.epoch),
        groups: found.set.position().groups(),
    })
}

/// Whether the shared log is of one zone's nodes only. Whatever it has lost, the other zones have [10].
fn serves_one_zone(dir: &Path, manifest: &Manifest) -> bool {
    let at_home = wal_layout::home(dir, manifest).map_or(NodeSet::EMPTY, |home| home.all_nodes());
    let shares = |info: &&NodeInfo| at_home.contains(info.id);
    let mut zones = manifest.nodes.iter().filter(shares).map(|info| &info.az);
    zones
        .next()
        .is_none_or(|first| zones.all(|zone| zone == first))
}

/// Refuses a home whose shared log is known not to be the newest. Writes nothing. A log that is lost is left to recovery.
pub(crate) fn check(site: &Site, manifest: &Manifest, salvage: bool) -> Result<(), Error> {
    let Some((noted, last)) = read(manifest) else {
        return Ok(());
    };
    let Some(here) = survey(site, &site.dir, manifest, noted) else {
        return Ok(());
    };
    // A copy that has nodes of its own takes nothing from the original.
    let is_shared = |info| resolved(last, info) == resolved(&site.dir, info);
    let has_rival = last != site.dir && manifest.nodes.iter().any(is_shared);
    let there = has_rival.then(|| survey(site, last, manifest, noted));
    // What is behind the mark there is an older state itself.
    let there = there.flatten().filter(|there| !there.is_behind(noted));
    let expected = there.unwrap_or(noted);
    if !here.is_behind(expected) || !has_rival && (salvage || serves_one_zone(&site.dir, manifest))
    {
        return Ok(());
    }
    let remedy = match has_rival {
        true => "",
        false => ", or pass salvage=True if this is that directory and its WAL is damaged",
    };
    Err(Error::corrupt(format!(
        "{} is a stale copy of the cluster's directory, and opening it would lose commits (expected a \
             WAL with {expected}, got {here}); open the directory that was used last, which was at {}{remedy}",
        site.dir.display(),
        last.display()
    )))
}
