//! Hard links that keep a parent's files alive for its in-memory clones.
//!
//! ```text
//!   bank/                               the cluster: it may be closed and deleted before its clones
//!   .aurora-clone-<random>/owner.lock   held for as long as anybody reads here
//!                         /<random>/    names of one clone's, a directory for each of its nodes
//! ```
//! Names lie on the disk of their file, so a shelf is made within the directory of what it is for and then moved out beside it. Where that
//! cannot be, as it is another disk or somebody else's, it stays within, and goes when the directory does.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use aurora_store::Disk;

use crate::error::Error;
use crate::io::dir_lock::{self, DirectoryLock};
use crate::io::permissions::FileMode;
use crate::node::Node;
use crate::util::random::random_u64;

const LINK_DIR_PREFIX: &str = ".aurora-clone-";

/// A directory that goes with the last clone that reads in it: one in memory, its clones, and theirs.
#[derive(Debug)]
struct LinkDir {
    disk: Arc<dyn Disk>,
    dir: PathBuf,
    /// By which whoever clears away knows that it is read. A cluster in memory has its disk for itself.
    _lock: Option<DirectoryLock>,
}

impl LinkDir {
    /// On the disk of a cluster in memory.
    fn within(disk: &Arc<dyn Disk>, home: &Path) -> Result<LinkDir, Error> {
        Ok(LinkDir {
            disk: disk.clone(),
            dir: home.join(random_name(LINK_DIR_PREFIX)?),
            _lock: None,
        })
    }

    /// Beside a directory that may be deleted before it.
    fn beside(disk: &Arc<dyn Disk>, home: &Path) -> Result<LinkDir, Error> {
        let name = random_name(LINK_DIR_PREFIX)?;
        let dir = home.join(&name);
        disk.create_dir_all(&dir)
            .map_err(|source| Error::io(&dir, source))?;
        // From here on it is removed again if anything fails.
        let mut link_dir = LinkDir {
            disk: disk.clone(),
            dir,
            _lock: None,
        };
        // Before it comes to where others clear away.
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
        // What cannot be removed now, the next owner of a cluster there removes.
        let _ = self.disk.remove_dir_all(&self.dir);
    }
}

/// The part of a shelf that goes with the clone that reads it.
#[derive(Debug)]
pub(crate) struct CloneLinks {
    link_dir: Arc<LinkDir>,
    pub(crate) dir: PathBuf,
}

impl CloneLinks {
    /// For a clone of a cluster in memory.
    pub(crate) fn within(disk: &Arc<dyn Disk>, home: &Path) -> Result<CloneLinks, Error> {
        CloneLinks::on(Arc::new(LinkDir::within(disk, home)?))
    }

    /// For a clone of a cluster on disk.
    pub(crate) fn beside(disk: &Arc<dyn Disk>, home: &Path) -> Result<CloneLinks, Error> {
        CloneLinks::on(Arc::new(LinkDir::beside(disk, home)?))
    }

    /// For a clone of the clone that has this one.
    pub(crate) fn next(&self) -> Result<CloneLinks, Error> {
        CloneLinks::on(self.link_dir.clone())
    }

    fn on(link_dir: Arc<LinkDir>) -> Result<CloneLinks, Error> {
        let dir = link_dir.dir.join(random_name("")?);
        Ok(CloneLinks { link_dir, dir })
    }
}

impl Drop for CloneLinks {
    fn drop(&mut self) {
        let _ = self.link_dir.disk.remove_dir_all(&self.dir);
    }
}

fn random_name(before: &str) -> Result<String, Error> {
    Ok(format!("{before}{:016x}", random_u64()?))
}

/// The directories beside which shelves are made, each on a disk of its own: the cluster's, then those of nodes elsewhere.
pub(crate) fn homes(
    disk: &dyn Disk,
    cluster: &Path,
    nodes: &[Arc<Node>],
) -> Result<Vec<(u64, PathBuf)>, Error> {
    let device = disk.device_of(cluster);
    let device = device.map_err(|source| Error::io(cluster, source))?;
    let mut homes = vec![(device, cluster.to_path_buf())];
    for node in nodes {
        if homes.iter().all(|(device, _)| *device != node.device) {
            homes.push((node.device, node.dir.clone()));
        }
    }
    Ok(homes)
}

/// Removes what clones in memory of processes that are gone have left within a directory and beside it, also those of other clusters there.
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
    use super::*;
    use crate::io::os_disk::OsDisk;

    /// The number of a process in the name said whether anybody read there. In containers numbers repeat, and those of others are not seen:
    /// what a killed process had left stayed for ever, and what a living one read went.
    #[test]
    fn what_nobody_holds_is_cleared_away() {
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
