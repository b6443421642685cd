//! Finds the file systems that fail together because they share a disk.
//!
//! Each partition, logical volume, btrfs subvolume and ZFS dataset has a device number of its own. sysfs and the mount
//! table lead from that number to the disks below it.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::read_dir;
use std::path::{Path, PathBuf};

use rustix::fs::{major, minor};

use crate::io::mount_table::{self, MountEntry};

/// The names of the physical disks, ZFS pools or NFS servers that back a file system.
type Disks = BTreeSet<String>;

/// Maps each device number to its fault domain, identified by the lowest device number in the domain. `devices` has one
/// path on each device. `root` is the directory that contains `proc`, `sys` and `dev`. The devices themselves are not
/// accessed, so a hung device cannot block this call.
pub fn fault_domains(root: &Path, devices: &BTreeMap<u64, PathBuf>) -> BTreeMap<u64, u64> {
    let mounts = mount_table::read(root);
    let mut domains: Vec<(BTreeSet<u64>, Disks)> = Vec::new();
    for (&device, path) in devices {
        let mut disks = disks_of(root, &mounts, device, path).unwrap_or_default();
        let mut members = BTreeSet::from([device]);
        domains.retain_mut(|(others, theirs)| {
            let is_apart = disks.is_disjoint(theirs);
            if !is_apart {
                members.append(others);
                disks.append(theirs);
            }
            is_apart
        });
        domains.push((members, disks));
    }
    let mut lowest = BTreeMap::new();
    for (members, _) in &domains {
        lowest.extend(
            members
                .iter()
                .copied()
                .zip(members.first().into_iter().copied().cycle()),
        );
    }
    lowest
}

fn disks_of(root: &Path, mounts: &[MountEntry], device: u64, path: &Path) -> Option<Disks> {
    if major(device) != 0 {
        let link = format!("sys/dev/block/{}:{}", major(device), minor(device));
        return disks_below(&root.join(link));
    }
    // A btrfs subvolume's device number is not in the mount table, so fall back on the nearest enclosing mount.
    let above = mounts.iter().filter(|mount| path.starts_with(&mount.point));
    let nearest = above.max_by_key(|mount| mount.point.as_os_str().len());
    let numbered = mounts.iter().find(|mount| mount.device == device);
    let mount = numbered.or(nearest.filter(|mount| mount.kind == "btrfs"))?;
    let named = |name: &str| Disks::from([format!("{} {name}", mount.kind)]);
    match mount.kind.as_str() {
        "zfs" => mount.source.split('/').next().map(named),
        "nfs" | "nfs4" => mount.source.split(":/").next().map(named),
        "tmpfs" | "ramfs" => Some(Disks::from(["memory".to_owned()])),
        _ => {
            let source = root.join(mount.source.strip_prefix('/')?);
            // Resolve symlinks, as in `/dev/mapper`. Keep the path if that fails, since a container may have no device
            // files.
            let source = source.canonicalize().unwrap_or(source);
            let name = source.file_name()?;
            let mut pools = entries(&root.join("sys/fs/btrfs")).map(|pool| pool.join("devices"));
            match pools.find(|members| members.join(name).exists()) {
                Some(members) => Some(disks_below_all(&members)),
                None => disks_below(&root.join("sys/class/block").join(name)),
            }
        }
    }
}

/// Returns the physical disks that back a block device, given its directory in sysfs.
fn disks_below(block: &Path) -> Option<Disks> {
    let block = block.canonicalize().ok()?;
    if block.join("partition").exists() {
        return disks_below(block.parent()?);
    }
    let mut disks = disks_below_all(&block.join("slaves"));
    if disks.is_empty() {
        disks.insert(block.display().to_string());
    }
    Some(disks)
}

fn disks_below_all(links: &Path) -> Disks {
    let each = entries(links).filter_map(|block| disks_below(&block));
    each.flatten().collect()
}

fn entries(dir: &Path) -> impl Iterator<Item = PathBuf> + use<> {
    let entries = read_dir(dir).into_iter().flatten().flatten();
    entries.map(|entry| entry.path())
}

#[cfg(test)]
mod tests {
    use rustix::fs::makedev;

    use super::*;
    use crate::io::mount_table::fake::FakeRoot;

    /// Three disks with two partitions each, and a logical volume on `sda2` and `sdb1`.
    fn host(name: &str) -> FakeRoot {
        let root = FakeRoot::new(name);
        for (disk, first) in [("sda", 0), ("sdb", 16), ("sdc", 32)] {
            root.link(
                &format!("sys/dev/block/8:{first}"),
                &format!("sys/devices/{disk}"),
            );
            for n in 1..=2 {
                let partition = format!("sys/devices/{disk}/{disk}{n}");
                root.write(&format!("{partition}/partition"), "1");
                root.link(&format!("sys/dev/block/8:{}", first + n), &partition);
                root.link(&format!("sys/class/block/{disk}{n}"), &partition);
            }
        }
        root.link("sys/devices/dm-0/slaves/sda2", "sys/devices/sda/sda2");
        root.link("sys/devices/dm-0/slaves/sdb1", "sys/devices/sdb/sdb1");
        root.link("sys/dev/block/253:0", "sys/devices/dm-0");
        root
    }

    fn count(root: &FakeRoot, devices: &[(u32, u32, &str)]) -> usize {
        let device =
            |&(major, minor, path): &(u32, u32, &str)| (makedev(major, minor), path.into());
        let domains = fault_domains(&root.0, &devices.iter().map(device).collect());
        assert_eq!(domains.len(), devices.len());
        domains.values().collect::<BTreeSet<_>>().len()
    }

    #[test]
    fn partitions_and_logical_volumes_fail_with_their_disks() {
        let root = host("partitions");
        assert_eq!(count(&root, &[(8, 1, "/a"), (8, 2, "/b")]), 1);
        assert_eq!(
            count(&root, &[(8, 1, "/a"), (8, 18, "/b"), (8, 32, "/c")]),
            3
        );
        assert_eq!(
            count(&root, &[(8, 1, "/a"), (8, 18, "/b"), (253, 0, "/c")]),
            1
        );
        assert_eq!(count(&root, &[(8, 33, "/a"), (253, 0, "/b")]), 2);
        assert_eq!(count(&root, &[(9, 1, "/unknown"), (9, 2, "/other")]), 2);
    }

    #[test]
    fn subvolumes_and_datasets_fail_with_their_pools() {
        let root = host("pools");
        root.link("sys/fs/btrfs/id/devices/sda1", "sys/devices/sda/sda1");
        root.link("sys/fs/btrfs/id/devices/sdb1", "sys/devices/sdb/sdb1");
        root.write(
            "proc/self/mountinfo",
            "1 0 8:33 / / rw - ext4 /dev/sdc1 rw\n\
             2 1 0:40 / /my\\040pool rw shared:1 - btrfs /dev/sda1 rw\n\
             3 1 0:50 / /z1 rw - zfs tank/one rw\n\
             4 1 0:51 / /z2 rw - zfs tank/two rw\n\
             5 1 0:52 / /z3 rw - zfs other rw\n",
        );
        let (one, two) = ((0, 41, "/my pool/one"), (0, 42, "/my pool/two"));
        assert_eq!(count(&root, &[one, two, (8, 18, "/b")]), 1);
        assert_eq!(count(&root, &[one, two, (8, 33, "/")]), 2);
        assert_eq!(
            count(&root, &[(0, 50, "/z1"), (0, 51, "/z2"), (0, 52, "/z3")]),
            2
        );
    }
}
