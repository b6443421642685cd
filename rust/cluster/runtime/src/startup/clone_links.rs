//! Hard links that keep a parent's files alive for its in-memory clones.
//!
//! ```text
//!   bank/                               the cluster, which may be closed and deleted before its clones
//!   .aurora-clone-<random>/owner.lock   held while any clone uses this link directory
//!                         /<random>/    one clone's links, with a subdirectory for each of its nodes
//! ```
//! A hard link must be on its file's file system. So the link directory is created inside the parent's directory, and
//! then moved next to it. If the move fails (another file system, or no permission), it stays inside and is deleted
//! with the parent.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use aurora_os::error::{AtPath, Result};
use aurora_os::io::dir_lock::{self, DirectoryLock};
use aurora_os::io::permissions::FileMode;
use aurora_os::util::random::random_u64;
use aurora_store::Disk;
use aurora_volume::node::Node;

const LINK_DIR_PREFIX: &str = ".aurora-clone-";

/// A link directory shared by an in-memory clone and its descendants. It is removed with the last of them.
#[derive(Debug)]
struct LinkDir {
    disk: Arc<dyn Disk>,
    dir: PathBuf,
    /// Keeps other processes from removing the directory as a leftover. An in-memory disk is private and needs no lock.
    _lock: Option<DirectoryLock>,
}

impl LinkDir {
    /// Chooses a link directory inside `home`, on the disk of an in-memory cluster.
    fn within(disk: &Arc<dyn Disk>, home: &Path) -> Result<LinkDir> {
        Ok(LinkDir {
            disk: disk.clone(),
            dir: home.join(random_name(LINK_DIR_PREFIX)?),
            _lock: None,
        })
    }

    /// Creates a link directory next to `home`, so that it survives if `home` is deleted.
    fn beside(disk: &Arc<dyn Disk>, home: &Path) -> Result<LinkDir> {
        let name = random_name(LINK_DIR_PREFIX)?;
        let dir = home.join(&name);
        disk.create_dir_all(&dir).at_path(&dir)?;
        // From here on, `Drop` removes the directory if anything fails.
        let mut link_dir = LinkDir {
            disk: disk.clone(),
            dir,
            _lock: None,
        };
        // Lock the directory before moving it to where other processes clean up.
        link_dir._lock = Some(DirectoryLock::take(
            &link_dir.dir,
            false,
            FileMode::PRIVATE,
        )?);
        let outside = home.parent().map(|parent| parent.join(&name));
        if let Some(outside) = outside
            && disk.rename(&link_dir.dir, &outside).is_ok()
        {
            link_dir.dir = outside;
        }
        Ok(link_dir)
    }
}

impl Drop for LinkDir {
    fn drop(&mut self) {
        // If this fails, the next open of a cluster in that directory cleans up.
        let _ = self.disk.remove_dir_all(&self.dir);
    }
}

/// One clone's subdirectory of a link directory. It is removed with the clone.
#[derive(Debug)]
pub(crate) struct CloneLinks {
    link_dir: Arc<LinkDir>,
    pub(crate) dir: PathBuf,
}

impl CloneLinks {
    /// Allocates a directory for the hard links of a clone whose parent is in memory.
    pub(crate) fn within(disk: &Arc<dyn Disk>, home: &Path) -> Result<CloneLinks> {
        CloneLinks::on(Arc::new(LinkDir::within(disk, home)?))
    }

    /// Allocates a directory for the hard links of a clone whose parent is on disk.
    pub(crate) fn beside(disk: &Arc<dyn Disk>, home: &Path) -> Result<CloneLinks> {
        CloneLinks::on(Arc::new(LinkDir::beside(disk, home)?))
    }

    /// Allocates a directory for the hard links of a clone of this clone, in the same link directory.
    pub(crate) fn next(&self) -> Result<CloneLinks> {
        CloneLinks::on(self.link_dir.clone())
    }

    fn on(link_dir: Arc<LinkDir>) -> Result<CloneLinks> {
        let dir = link_dir.dir.join(random_name("")?);
        Ok(CloneLinks { link_dir, dir })
    }
}

impl Drop for CloneLinks {
    fn drop(&mut self) {
        let _ = self.link_dir.disk.remove_dir_all(&self.dir);
    }
}

fn random_name(before: &str) -> Result<String> {
    Ok(format!("{before}{:016x}", random_u64()?))
}

/// Returns one directory for each device. The device's link directories are created next to it. The directory is the
/// cluster's directory if that is on the device, and otherwise the directory of a node on the device.
pub(crate) fn homes(
    disk: &dyn Disk,
    cluster: &Path,
    nodes: &[Arc<Node>],
) -> Result<Vec<(u64, PathBuf)>> {
    let device = disk.device_of(cluster).at_path(cluster)?;
    let mut homes = vec![(device, cluster.to_path_buf())];
    for node in nodes {
        if homes.iter().all(|(device, _)| *device != node.device) {
            homes.push((node.device, node.dir.clone()));
        }
    }
    Ok(homes)
}

/// Removes the link directories that dead processes have left in `home` or next to it, including those of other
/// clusters.
pub(crate) fn clear(disk: &dyn Disk, home: &Path) {
    for dir in [Some(home), home.parent()].into_iter().flatten() {
        let names = disk.list(dir).unwrap_or_default();
        for name in names
            .iter()
            .filter(|name| name.starts_with(LINK_DIR_PREFIX))
        {
            let left = dir.join(name);
            if dir_lock::is_free(&left) {
                let _ = disk.remove_dir_all(&left);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use aurora_os::io::os_disk::OsDisk;

    use super::*;

    /// A lock must decide which directories are in use. Process ids cannot: containers reuse them and hide those of
    /// others.
    #[test]
    fn unlocked_link_directories_are_removed() {
        let parent = std::env::temp_dir().join(format!("aurora-shelves-{}", std::process::id()));
        let home = parent.join("bank");
        let [within, beside] =
            [&home, &parent].map(|dir| dir.join(format!("{LINK_DIR_PREFIX}left")));
        for dir in [&within, &beside] {
            std::fs::create_dir_all(dir.join("0")).unwrap();
        }
        let disk: Arc<dyn Disk> = Arc::new(OsDisk);
        let read = CloneLinks::beside(&disk, &home).unwrap();
        let link_dir = read.link_dir.dir.clone();
        assert_eq!(link_dir.parent(), Some(&*parent));
        clear(&OsDisk, &home);
        assert!(!within.exists() && !beside.exists() && link_dir.exists());
        let next = read.next().unwrap();
        drop(read);
        assert!(link_dir.exists());
        drop(next);
        assert!(!link_dir.exists());
        std::fs::remove_dir_all(&parent).unwrap();
    }
}
