//! A disk in memory on which a durable write takes time.

use std::io;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use aurora_shuttle::sync::time;
use aurora_store::{Disk, DiskFile, MemDisk, OpenMode, forward};

const WRITE: Duration = Duration::from_millis(1);

/// The disk.
#[derive(Debug, Default)]
pub(crate) struct SlowDisk(MemDisk);

impl Disk for SlowDisk {
    forward!(0: create_dir_all, rename, link, remove_file, remove_dir_all);
    forward!(0: list, exists, sync_dir, free_bytes, device_of);

    fn open(&self, path: &Path, mode: OpenMode) -> io::Result<Arc<dyn DiskFile>> {
        Ok(Arc::new(SlowFile(self.0.open(path, mode)?)))
    }
}

#[derive(Debug)]
struct SlowFile(Arc<dyn DiskFile>);

impl DiskFile for SlowFile {
    forward!(0: read_exact_at, write_all_at, len, set_len, is_linked, allocate);

    fn sync_data(&self) -> io::Result<()> {
        time::pass(WRITE);
        self.0.sync_data()
    }
}
