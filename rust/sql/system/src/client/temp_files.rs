//! The temporary files of running statements. They have no names on disk, so `pg_ls_tmpdir` reads this list.

use std::sync::atomic::{AtomicI64, AtomicU64, Ordering};
use std::sync::{Arc, Weak};

use aurora_runtime::wall_us;
use parking_lot::Mutex;

/// A file is listed until this is dropped.
#[derive(Debug)]
pub struct ListedFile {
    /// The process id of its connection, or 0.
    pid: i32,
    number: u64,
    bytes: AtomicU64,
    written_us: AtomicI64,
}

impl ListedFile {
    pub fn add_bytes(&self, bytes: u64) {
        self.bytes.fetch_add(bytes, Ordering::Relaxed);
        self.written_us.store(wall_us(), Ordering::Relaxed);
    }

    /// The name that PostgreSQL would give it.
    pub fn name(&self) -> String {
        format!("pgsql_tmp{}.{}", self.pid, self.number)
    }

    pub fn bytes(&self) -> u64 {
        self.bytes.load(Ordering::Relaxed)
    }

    pub fn written_us(&self) -> i64 {
        self.written_us.load(Ordering::Relaxed)
    }
}

#[derive(Debug, Default)]
pub struct TempFiles {
    created: AtomicU64,
    files: Mutex<Vec<Weak<ListedFile>>>,
}

impl TempFiles {
    pub fn add(&self, pid: i32) -> Arc<ListedFile> {
        let file = Arc::new(ListedFile {
            pid,
            number: self.created.fetch_add(1, Ordering::Relaxed),
            bytes: AtomicU64::new(0),
            written_us: AtomicI64::new(wall_us()),
        });
        let mut files = self.files.lock();
        files.retain(|of| of.strong_count() > 0);
        files.push(Arc::downgrade(&file));
        file
    }

    pub fn list(&self) -> Vec<Arc<ListedFile>> {
        self.files.lock().iter().filter_map(Weak::upgrade).collect()
    }
}
