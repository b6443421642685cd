//! A full copy-on-write disk rejects even overwrites. The WALs must accept appends again once space is free.

use std::io;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};

use aurora_proto::NodeId;
use aurora_store::{
    Disk, DiskFile, KnownEnd, LogConfig, LogError, MemDisk, OpenMode, WalLayout, WalLocation,
    WalSet, forward, write_sequentially,
};

use crate::common::{batches, entry, payload_batch};

/// How a durable write fails once the disk is full.
#[derive(Clone, Copy, Debug)]
enum Failure {
    /// The write changes nothing.
    Refused,
    /// The first half of the write reaches the disk.
    Torn,
    /// The whole write is readable, but not durable.
    Unsynced,
    /// As `Unsynced`, but the disk is broken and not full.
    Broken,
}

#[derive(Clone, Debug)]
struct Cow<T> {
    inner: T,
    /// The number of durable writes that will still succeed.
    room: Arc<AtomicI64>,
    failure: Failure,
}

impl Disk for Cow<MemDisk> {
    forward!(inner: create_dir_all, rename, link, remove_file, remove_dir_all);
    forward!(inner: list, exists, sync_dir, free_bytes, device_of);

    fn open(&self, path: &Path, mode: OpenMode) -> io::Result<Arc<dyn DiskFile>> {
        let (inner, room, failure) = (
            self.inner.open(path, mode)?,
            self.room.clone(),
            self.failure,
        );
        Ok(Arc::new(Cow {
            inner,
            room,
            failure,
        }))
    }
}

impl DiskFile for Cow<Arc<dyn DiskFile>> {
    forward!(inner: read_exact_at, write_all_at, sync_data, len, set_len, is_linked);

    fn write_durable_at(&self, buf: &[u8], offset: u64) -> io::Result<()> {
        if self.room.fetch_sub(1, Ordering::Relaxed) > 0 {
            return self.inner.write_durable_at(buf, offset);
        }
        match self.failure {
            Failure::Refused => {}
            Failure::Torn => self.inner.write_durable_at(&buf[..buf.len() / 2], offset)?,
            Failure::Unsynced | Failure::Broken => self.inner.write_all_at(buf, offset)?,
        }
        Err(match self.failure {
            Failure::Broken => io::Error::other("the disk is broken"),
            _ => io::ErrorKind::StorageFull.into(),
        })
    }
}

fn layout(disk: Arc<dyn Disk>) -> WalLayout {
    let place = |n: u16| WalLocation {
        dir: format!("/wal{n}").into(),
        blocks: (2 * n..2 * n + 2).map(NodeId).collect(),
        config: LogConfig {
            file_bytes: 4 * 2 * 4096,
            spare_files_max: 2,
        },
    };
    WalLayout {
        disk,
        places: (0..3).map(place).collect(),
        salt: 42,
        submit: write_sequentially,
    }
}

fn create(failure: Failure) -> (Cow<MemDisk>, WalSet) {
    let (inner, room) = (MemDisk::faulty(), Arc::new(AtomicI64::new(i64::MAX)));
    let disk = Cow {
        inner,
        room,
        failure,
    };
    let set = WalSet::create(layout(Arc::new(disk.clone()))).unwrap();
    (disk, set)
}

fn append(set: &WalSet, lsn: u64, bytes: usize) -> Result<(), LogError> {
    set.append(&[entry(payload_batch(lsn, bytes), 6)]).map(drop)
}

/// The LSNs that a replay finds after a crash at this point.
fn after_crash(disk: &Cow<MemDisk>, seed: u64) -> Vec<u64> {
    let found = WalSet::open(
        layout(Arc::new(disk.inner.crash(seed))),
        KnownEnd::default(),
    )
    .unwrap();
    assert_eq!(found.is_sound, [true; 3], "{:?}", found.set.faults());
    let batches = batches(&found.entries);
    batches.iter().map(|batch| batch.last_lsn().0).collect()
}

#[test]
fn an_append_to_a_full_disk_is_rolled_back() {
    const REFUSED: u64 = 1000;
    for failure in [Failure::Refused, Failure::Torn, Failure::Unsynced] {
        let (disk, set) = create(failure);
        let mut acknowledged = Vec::new();
        for lsn in 1..=24 {
            // Vary the size (within a stripe, several stripes, into the next file), and which of the three WALs fails
            // first.
            let bytes = [50, 5000, 3000, 20_000][lsn as usize % 4];
            for room in [lsn as i64 % 3, 0, 1] {
                disk.room.store(room, Ordering::Relaxed);
                let refused = append(&set, REFUSED, bytes);
                assert!(matches!(refused, Err(LogError::Full { .. })), "{refused:?}");
                let mut found = after_crash(&disk, lsn);
                found.pop_if(|last| *last == REFUSED);
                assert_eq!(found, acknowledged, "{failure:?}");
            }
            disk.room.store(i64::MAX, Ordering::Relaxed);
            append(&set, lsn, lsn as usize * 331 % 3000).unwrap();
            acknowledged.push(lsn);
            assert_eq!(set.faults(), []);
            assert_eq!(after_crash(&disk, lsn), acknowledged, "{failure:?}");
        }
    }
}

/// A large append is written in steps, so the disk can fill up between two of them.
#[test]
fn a_large_append_to_a_full_disk_is_rolled_back() {
    const BYTES: usize = 5 << 20;
    let (disk, _) = create(Failure::Torn);
    let large = |disk: Arc<dyn Disk>| {
        let mut layout = layout(disk);
        (layout.places.iter_mut()).for_each(|place| place.config.file_bytes = 8 << 20);
        layout
    };
    let disk = Cow {
        inner: MemDisk::faulty(),
        ..disk
    };
    let set = WalSet::create(large(Arc::new(disk.clone()))).unwrap();
    let after_crash = |seed| {
        let found =
            WalSet::open(large(Arc::new(disk.inner.crash(seed))), KnownEnd::default()).unwrap();
        assert_eq!(found.is_sound, [true; 3], "{:?}", found.set.faults());
        let batches = batches(&found.entries);
        batches
            .iter()
            .map(|batch| batch.last_lsn().0)
            .collect::<Vec<_>>()
    };
    append(&set, 1, 50).unwrap();
    for room in [1, 4, 7] {
        disk.room.store(room, Ordering::Relaxed);
        let refused = append(&set, 1000, BYTES);
        assert!(matches!(refused, Err(LogError::Full { .. })), "{refused:?}");
        assert_eq!(after_crash(room as u64), [1]);
        disk.room.store(i64::MAX, Ordering::Relaxed);
    }
    for (lsn, bytes) in [(2, 50), (3, BYTES), (4, 50)] {
        append(&set, lsn, bytes).unwrap();
    }
    assert_eq!(after_crash(9), [1, 2, 3, 4]);
}

#[test]
fn any_other_failure_is_final() {
    let (disk, set) = create(Failure::Broken);
    disk.room.store(0, Ordering::Relaxed);
    assert!(matches!(
        append(&set, 1, 50),
        Err(LogError::Poisoned { .. })
    ));
    disk.room.store(i64::MAX, Ordering::Relaxed);
    assert!(matches!(
        append(&set, 2, 50),
        Err(LogError::Poisoned { .. })
    ));
}
