//! Reads the process's mounts from `/proc/self/mountinfo`; see proc_pid_mountinfo(5).

use std::path::{Path, PathBuf};

use rustix::fs::makedev;

/// One mount.
pub(crate) struct MountEntry {
    pub(crate) device: u64,
    /// The directory within the file system that appears at the mount point.
    pub(crate) root: PathBuf,
    pub(crate) point: PathBuf,
    /// The type of the file system, such as `ext4`.
    pub(crate) kind: String,
    /// A block device, a dataset or a server's export.
    pub(crate) source: String,
    /// The options of the file system, separated by commas.
    pub(crate) options: String,
}

/// Reads the mounts, oldest first. The list is empty if the table is unreadable. `root` is the parent of `proc`.
pub(crate) fn read(root: &Path) -> Vec<MountEntry> {
    let table = std::fs::read(root.join("proc/self/mountinfo")).unwrap_or_default();
    let table = String::from_utf8_lossy(&table);
    table.lines().filter_map(parse).collect()
}

fn parse(line: &str) -> Option<MountEntry> {
    let (mount, file_system) = line.split_once(" - ")?;
    let mut fields = mount.split(' ').skip(2);
    let device = fields.next()?;
    let (major, minor) = device.split_once(':')?;
    let (root, point) = (unescape(fields.next()?), unescape(fields.next()?));
    let mut fields = file_system.split(' ').map(unescape);
    Some(MountEntry {
        device: makedev(major.parse().ok()?, minor.parse().ok()?),
        root: root.into(),
        point: point.into(),
        kind: fields.next()?,
        source: fields.next()?,
        options: fields.next()?,
    })
}

fn unescape(field: &str) -> String {
    field
        .replace("\\040", " ")
        .replace("\\011", "\t")
        .replace("\\012", "\n")
        .replace("\\134", "\\")
}

#[cfg(test)]
pub(crate) mod fake {
    use std::fs;
    use std::path::PathBuf;

    /// A temporary directory that stands in for `/`.
    pub(crate) struct FakeRoot(pub(crate) PathBuf);

    impl FakeRoot {
        pub(crate) fn new(name: &str) -> FakeRoot {
            let name = format!("aurora-root-{name}-{}", std::process::id());
            let root = std::env::temp_dir().join(name);
            fs::create_dir_all(&root).unwrap();
            FakeRoot(root)
        }

        fn prepared(&self, path: &str) -> PathBuf {
            let path = self.0.join(path);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            path
        }

        pub(crate) fn write(&self, path: &str, text: &str) {
            fs::write(self.prepared(path), text).unwrap();
        }

        pub(crate) fn link(&self, path: &str, target: &str) {
            std::os::unix::fs::symlink(self.0.join(target), self.prepared(path)).unwrap();
        }
    }

    impl Drop for FakeRoot {
        fn drop(&mut self) {
            let _ = fs::remove_dir_all(&self.0);
        }
    }
}
