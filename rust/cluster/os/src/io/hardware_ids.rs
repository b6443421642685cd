//! Identifies the disk and the machine of a directory. A snapshot of a whole disk keeps everything within the file
//! system, so only these tell it from the original.
//!
//! An id that could change at a reboot, or when a container is recreated, is left out.

use std::collections::BTreeMap;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use aurora_backup::Home;
use ring::digest::{SHA256, digest};
use rustix::fs::{major, minor};

const MACHINE_ID: &str = "/etc/machine-id";
/// The attributes in sysfs that name a block device for as long as it exists.
const DISK_IDS: [&str; 5] = [
    Home::WORLDWIDE_IDS[0],
    Home::WORLDWIDE_IDS[1],
    "serial",
    "dm/uuid",
    "loop/backing_file",
];

/// Returns a digest of each id that the system has, by the id's name. The ids themselves are confidential.
pub fn hardware_ids(dir: &Path) -> BTreeMap<String, String> {
    let machine = PathBuf::from(MACHINE_ID);
    // The id in a container's image, and one that is drawn at each boot, are on file systems without a block device.
    let machine = block_device(&machine).map(|_| (Home::MACHINE_ID, machine));
    let disk = block_device(dir);
    let of_disk = disk
        .iter()
        .flat_map(|disk| DISK_IDS.map(|name| (name, disk.join(name))));
    let read = |(name, path): (&str, PathBuf)| {
        let bytes = std::fs::read(path).ok()?;
        let id = Some(bytes.trim_ascii()).filter(|id| !id.is_empty() && *id != b"uninitialized")?;
        let hash = digest(&SHA256, &[b"aurora-engine ", id].concat());
        let short = u64::from_be_bytes(*hash.as_ref().first_chunk()?);
        Some((name.to_owned(), format!("{short:016x}")))
    };
    of_disk.chain(machine).filter_map(read).collect()
}

/// The directory in sysfs of the block device that holds a file. For a partition, it is that of the whole disk.
fn block_device(path: &Path) -> Option<PathBuf> {
    let device = path.metadata().ok()?.dev();
    let block = PathBuf::from(format!(
        "/sys/dev/block/{}:{}",
        major(device),
        minor(device)
    ));
    (major(device) != 0).then(|| match block.join("partition").exists() {
        true => block.join(".."),
        false => block,
    })
}
