//! Distinguishes a replaced disk from one that is not mounted.
//!
//! In both cases the node's files are missing. If the disk was replaced, the node is rebuilt. If it is only unmounted,
//! the node must not be rebuilt, because the files would go to the parent file system. Device numbers cannot tell the
//! cases apart: they change with a new disk, and with reboots. So the manifest records where each node's file system is
//! mounted, and the record is updated whenever the cluster is opened for writing.
//!
//! ```text
//!   mount:<node path> = /mnt/disk1     a mount point outside the cluster's directory
//!                       az1/node1      one inside it, which moves with the cluster
//!                       .              the file system of the cluster's directory
//! ```

use std::path::{Path, PathBuf};

use aurora_proto::{Manifest, NodeInfo, NodeSet};
use aurora_store::{Disk, IDENTITY_FILE};

use crate::meta::layout;
use crate::meta::path_overlap::resolved;

const MOUNT_KEY: &str = "mount:";

/// The file system that a path leads to, or would be created on.
pub struct Mount {
    /// The highest directory above the path that is on the same device.
    point: PathBuf,
    /// The file system's device number.
    pub device: u64,
}

impl Mount {
    /// Finds the file system of a path or of its nearest existing ancestor. Returns `None` on an I/O error.
    pub fn of(disk: &dyn Disk, path: &Path) -> Option<Mount> {
        let existing = resolved(path.ancestors().find(|above| disk.exists(above))?);
        let device = disk.device_of(&existing).ok()?;
        let is_on_it = |above: &&Path| disk.device_of(above).is_ok_and(|found| found == device);
        let point = existing.ancestors().take_while(is_on_it).last()?;
        let point = point.to_path_buf();
        Some(Mount { point, device })
    }
}

fn key(info: &NodeInfo) -> String {
    format!("{MOUNT_KEY}{}", info.path)
}

/// Records the mount points of the `present` nodes, and forgets those of nodes that were removed.
pub fn note(manifest: &mut Manifest, disk: &dyn Disk, home: &Path, present: NodeSet) {
    let (nodes, config) = (&manifest.nodes, &mut manifest.config);
    let is_listed = |path: &str| nodes.iter().any(|info| info.path == path);
    config.retain(|key, _| key.strip_prefix(MOUNT_KEY).is_none_or(is_listed));
    let home = resolved(home);
    for info in nodes.iter().filter(|info| present.contains(info.id)) {
        let dir = resolved(&layout::node_dir(&home, info));
        let Some(Mount { point, .. }) = Mount::of(disk, &dir) else {
            continue;
        };
        let point = match dir.starts_with(&home) && home.starts_with(&point) {
            true => Path::new("."),
            false => point.strip_prefix(&home).unwrap_or(&point),
        };
        if let Some(point) = point.to_str() {
            config.insert(key(info), point.into());
        }
    }
}

/// Records the mount points of a new cluster.
pub fn note_all(manifest: &mut Manifest, disk: &dyn Disk, home: &Path) {
    let all = manifest.nodes.iter().map(|info| info.id).collect();
    note(manifest, disk, home, all);
}

/// The node's recorded mount point, or the cluster's directory if it shares that file system.
pub fn recorded(manifest: &Manifest, home: &Path, info: &NodeInfo) -> Option<PathBuf> {
    Some(home.join(manifest.config.get(&key(info))?))
}

/// The directories of nodes whose disks are not mounted.
pub fn unmounted(disk: &dyn Disk, manifest: &Manifest, home: &Path) -> Vec<PathBuf> {
    let is_unmounted = |info: &&NodeInfo| {
        let dir = layout::node_dir(home, info);
        let is_mounted_there = |mount: Mount| mount.is_for(disk, manifest, home, info, info.device);
        !disk.exists(&dir.join(IDENTITY_FILE))
            && !Mount::of(disk, &dir).is_some_and(is_mounted_there)
    };
    let nodes = manifest.nodes.iter().filter(is_unmounted);
    nodes.map(|info| layout::node_dir(home, info)).collect()
}

impl Mount {
    /// Whether this file system is the node's disk or a replacement for it. `device`, the node's expected device
    /// number, is used only if the manifest records no mount point.
    pub fn is_for(
        &self,
        disk: &dyn Disk,
        manifest: &Manifest,
        home: &Path,
        info: &NodeInfo,
        device: u64,
    ) -> bool {
        self.matches_recorded_mount(disk, manifest, home, info)
            .unwrap_or_else(|| self.device == device || self.is_dedicated_to(manifest, home, info))
    }

    /// Whether this file system matches the node's recorded mount point. `None` if the manifest records none, as in
    /// older releases.
    fn matches_recorded_mount(
        &self,
        disk: &dyn Disk,
        manifest: &Manifest,
        home: &Path,
        info: &NodeInfo,
    ) -> Option<bool> {
        let home = resolved(home);
        let point = recorded(manifest, &home, info)?;
        Some(match point == home {
            true => disk.device_of(&home).is_ok_and(|own| own == self.device),
            false if point.parent().is_some() && self.is_root(disk) => false,
            false if self.point.starts_with(&point) => true,
            // The mount point differs. Accept it if the node's path may be a symlink that now leads to a new disk.
            // Reject an ancestor of the recorded mount point, because that is what an unmounted disk looks like.
            false => {
                !point.starts_with(&self.point)
                    && disk.exists(&layout::node_dir(&home, info))
                    && self.is_dedicated_to(manifest, &home, info)
            }
        })
    }

    fn is_root(&self, disk: &dyn Disk) -> bool {
        disk.device_of(Path::new("/"))
            .is_ok_and(|root| root == self.device)
    }

    /// Whether this mount is dedicated to the node's disk: its mount point contains neither the cluster's directory nor
    /// the directory of a node on another device. That rules out the root file system, and one that holds the mount
    /// points of several disks.
    fn is_dedicated_to(&self, manifest: &Manifest, home: &Path, info: &NodeInfo) -> bool {
        let nodes = manifest.nodes.iter();
        let elsewhere = nodes.filter(|other| other.device != info.device);
        let dirs = elsewhere.map(|other| layout::node_dir(home, other));
        dirs.chain([home.to_path_buf()])
            .all(|dir| !resolved(&dir).starts_with(&self.point))
    }
}

#[cfg(test)]
mod tests {
    use aurora_page::VolumeId;
    use aurora_proto::{ClusterId, NewCluster, NodeId};
    use aurora_store::MemDisk;

    use super::*;

    const HOME: &str = "/fake/home";

    /// Node 0 is in the cluster's directory. Each other one has a disk below `/fake/mnt`, which is a file system too.
    fn cluster() -> (MemDisk, Manifest) {
        let disk = MemDisk::new();
        disk.set_device(Path::new("/fake/mnt"), 2);
        let node = |n: u16| {
            let path = if n == 0 {
                "n".into()
            } else {
                format!("/fake/mnt/{n}/node")
            };
            let dir = Path::new(HOME).join(&path);
            disk.create_dir_all(&dir).unwrap();
            disk.set_device(Path::new(&format!("/fake/mnt/{n}")), 10 + u64::from(n));
            let (az, device) = (format!("az{}", n / 2), disk.device_of(&dir).unwrap());
            NodeInfo {
                id: NodeId(n),
                az,
                path,
                device,
                incarnation: 1,
            }
        };
        let manifest = Manifest::create(NewCluster {
            cluster: ClusterId(1),
            origin: VolumeId(1),
            region: "local".into(),
            page_bytes: 16 << 10,
            segment_pages: 64,
            window: 1000,
            nodes: (0..6).map(node).collect(),
            config: Default::default(),
            created_us: 0,
        });
        (disk, manifest)
    }

    fn mount_of(disk: &MemDisk, info: &NodeInfo) -> Mount {
        Mount::of(disk, &layout::node_dir(Path::new(HOME), info)).unwrap()
    }

    #[test]
    fn device_numbers_do_not_decide() {
        let (disk, mut manifest) = cluster();
        note_all(&mut manifest, &disk, Path::new(HOME));
        let is_mounted = |n: usize| {
            let info = &manifest.nodes[n];
            mount_of(&disk, info).matches_recorded_mount(&disk, &manifest, Path::new(HOME), info)
        };
        // After a reboot the root file system has the number of disk 1, which is not mounted. Disk 2 is new and empty.
        disk.set_device(Path::new("/"), 11);
        disk.set_device(Path::new("/fake/mnt/2"), 99);
        disk.remove_dir_all(Path::new("/fake/mnt/2/node")).unwrap();
        assert_eq!([0, 1, 2].map(is_mounted), [true, false, true].map(Some));
    }

    #[test]
    fn without_a_record_only_a_mount_of_its_own_counts() {
        let (disk, manifest) = cluster();
        let is_own = |device| {
            let info = &manifest.nodes[1];
            disk.set_device(Path::new("/fake/mnt/1"), device);
            mount_of(&disk, info).is_dedicated_to(&manifest, Path::new(HOME), info)
        };
        assert!(is_own(99), "a new disk");
        assert!(!is_own(2), "the file system that holds the mount points");
        disk.set_device(Path::new("/fake/mnt"), 1);
        assert!(!is_own(1), "the root file system");
    }
}
