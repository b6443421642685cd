//! Where the files that a clone in memory reads have names of its own, once the cluster on disk that it was made of gives them up.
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
use crate::node::Node;
use crate::startup::create::random_u64;

const SHELF: &str = ".aurora-clone-";

/// A directory that goes with the last clone that reads in it: one in memory, its clones, and theirs.
#[derive(Debug)]
struct Shelf {
    disk: Arc<dyn Disk>,
    dir: PathBuf,
    /// By which whoever clears away knows that it is read. A cluster in memory has its disk for itself.
    _lock: Option<DirectoryLock>,
}

impl Shelf {
    /// On the disk of a cluster in memory.
    fn within(disk: &Arc<dyn Disk>, home: &Path) -> Result<Shelf, Error> {
        Ok(Shelf {
            disk: disk.clone(),
            dir: home.join(random_name(SHELF)?),
            _lock: None,
        })
    }

    /// Beside a directory that may be deleted before it.
    fn beside(disk: &Arc<dyn Disk>, home: &Path) -> Result<Shelf, Error> {
        let name = random_name(SHELF)?;
        let dir = home.join(&name);
        disk.create_dir_all(&dir)
            .map_err(|source| Error::io(&dir, source))?;
        // From here on it is removed again if anything fails.
        let mut shelf = Shelf {
            disk: disk.clone(),
            dir,
            _lock: None,
        };
        // Before it comes to where others clear away.
        shelf._lock = Some(DirectoryLock::take(&shelf.dir, false)?);
        let outside = home.parent().map(|parent| parent.join(&name));
        if let Some(outside) = outside
            && disk.rename(&shelf.dir, &outside).is_ok()
        {
            shelf.dir = outside;
        }
        Ok(shelf)
    }
}

impl Drop for Shelf {
    fn drop(&mut self) {
        // What cannot be removed now, the next owner of a cluster there removes.
        let _ = self.disk.remove_dir_all(&self.dir);
    }
}

/// The part of a shelf that goes with the clone that reads it.
#[derive(Debug)]
pub(crate) struct Borrowed {
    shelf: Arc<Shelf>,
    pub(crate) dir: PathBuf,
}

impl Borrowed {
    /// For a clone of a cluster in memory.
    pub(crate) fn within(disk: &Arc<dyn Disk>, home: &Path) -> Result<Borrowed, Error> {
        Borrowed::on(Arc::new(Shelf::within(disk, home)?))
    }

    /// For a clone of a cluster on disk.
    pub(crate) fn beside(disk: &Arc<dyn Disk>, home: &Path) -> Result<Borrowed, Error> {
        Borrowed::on(Arc::new(Shelf::beside(disk, home)?))
    }

    /// For a clone of the clone that has this one.
    pub(crate) fn next(&self) -> Result<Borrowed, Error> {
        Borrowed::on(self.shelf.clone())
    }

    fn on(shelf: Arc<Shelf>) -> Result<Borrowed, Error> {
        let dir = shelf.dir.join(random_name("")?);
        Ok(Borrowed { shelf, dir })
    }
}

impl Drop for Borrowed {
    fn drop(&mut self) {
        let _ = self.shelf.disk.remove_dir_all(&self.dir);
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
        for name in names.iter().filter(|name| name.starts_with(SHELF)) {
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
        let [within, beside] = [&home, &parent].map(|dir| dir.join(format!("{SHELF}left")));
        for dir in [&within, &beside] {
            std::fs::create_dir_all(dir.join("0")).unwrap();
        }
        let disk: Arc<dyn Disk> = Arc::new(OsDisk);
        let read = Borrowed::beside(&disk, &home).unwrap();
        let shelf = read.shelf.dir.clone();
        assert_eq!(shelf.parent(), Some(&*parent));
        clear(&OsDisk, &home);
        assert!(!within.exists() && !beside.exists() && shelf.exists());
        let next = read.next().unwrap();
        drop(read);
        assert!(shelf.exists());
        drop(next);
        assert!(!shelf.exists());
        std::fs::remove_dir_all(&parent).unwrap();
    }
}
