//! Decides whether one flush of the disk's cache may make writes to several files durable.
//!
//! A disk without Force Unit Access (FUA) needs a flush after each durable write, and kernel threads issue them one
//! after another. But a flush covers all writes that the disk has completed, whatever their files:
//!
//! ```text
//!   each on its own   write a, b, c ──> flush for a ──> flush for b and c
//!   shared            write a, b, c ──> fdatasync(a)
//! ```
//! That is enough only if a write needs no metadata to be found again. So it must be direct, and must overwrite blocks
//! in place that an earlier durable write has already mapped. ext4 never copies on write, so it leaves them there, unless
//! a tool such as `e4defrag` moves them. That WAL alone could then lose its last seconds in a power cut.

use std::fs::{self, File};
use std::ops::Range;
use std::path::Path;

use rustix::fs::{AtFlags, StatxAttributes, StatxFlags, fstatfs, statx};

/// Returns the file's device, if direct overwrites of the file go straight to it and it needs a flush for them.
pub(super) fn flushed_device(file: &File) -> Option<(u32, u32)> {
    let is_ext4 = i128::from(fstatfs(file).ok()?.f_type) == i128::from(libc::EXT4_SUPER_MAGIC);
    let status = statx(file, "", AtFlags::EMPTY_PATH, StatxFlags::DIOALIGN).ok()?;
    // With `data=journal`, ext4 accepts `O_DIRECT` but writes through its journal. It then reports no alignment.
    let is_direct = status.stx_mask & StatxFlags::DIOALIGN.bits() != 0
        && status.stx_dio_offset_align != 0
        && !status.stx_attributes.contains(StatxAttributes::DAX);
    let (major, minor) = (status.stx_dev_major, status.stx_dev_minor);
    let device = format!("/sys/dev/block/{major}:{minor}");
    (is_ext4 && is_direct && needs_flushes(Path::new(&device))).then_some((major, minor))
}

/// Whether the device with this directory in sysfs has a volatile cache and no FUA. On any other, a durable write is
/// already a single request.
fn needs_flushes(device: &Path) -> bool {
    // A partition has no queue of its own.
    let read = |name: &str| {
        fs::read_to_string(device.join("queue").join(name))
            .or_else(|_| fs::read_to_string(device.join("../queue").join(name)))
            .unwrap_or_default()
    };
    read("write_cache").trim() == "write back" && read("fua").trim() == "0"
}

/// A range of a file that this process has written durably, so that its blocks are mapped on disk.
///
/// Nothing else is trusted. A WAL is zero-filled when it is created, but a copy of it may have holes.
#[derive(Debug, Default)]
pub(super) struct MappedRange(Range<u64>);

impl MappedRange {
    /// Adds the bytes of a durable write. A WAL is written from start to end, so one range is enough.
    pub(super) fn add(&mut self, bytes: Range<u64>) {
        let known = &self.0;
        self.0 = match bytes.start <= known.end && known.start <= bytes.end {
            true => known.start.min(bytes.start)..known.end.max(bytes.end),
            false => bytes,
        };
    }

    pub(super) fn covers(&self, bytes: &Range<u64>) -> bool {
        self.0.start <= bytes.start && bytes.end <= self.0.end
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_bytes_that_were_written_count_as_mapped() {
        let mut mapped = MappedRange::default();
        assert!(!mapped.covers(&(0..8)));
        for bytes in [16..24, 24..40, 16..24] {
            mapped.add(bytes);
        }
        let covered = [16..40, 8..24, 32..48].map(|bytes| mapped.covers(&bytes));
        assert_eq!(covered, [true, false, false]);
        mapped.add(0..8);
        assert!(mapped.covers(&(0..8)) && !mapped.covers(&(8..16)));
    }

    #[test]
    fn only_a_volatile_cache_without_fua_needs_flushes() {
        let disk = std::env::temp_dir().join(format!("aurora-sysfs-{}", std::process::id()));
        let (queue, partition) = (disk.join("queue"), disk.join("partition"));
        fs::create_dir_all(&queue).unwrap();
        fs::create_dir_all(&partition).unwrap();
        assert!(!needs_flushes(&disk));
        for (cache, fua, is_needed) in [
            ("write back\n", "0\n", true),
            ("write back\n", "1\n", false),
            ("write through\n", "0\n", false),
        ] {
            fs::write(queue.join("write_cache"), cache).unwrap();
            fs::write(queue.join("fua"), fua).unwrap();
            assert_eq!(
                [needs_flushes(&disk), needs_flushes(&partition)],
                [is_needed; 2]
            );
        }
        fs::remove_dir_all(disk).unwrap();
    }
}
