//! Full restores: cancellation, failures, and the files that they create.

use crate::common::{self, WITHIN};
use crate::objects;

use std::fs;
use std::ops::Range;
use std::os::unix::fs::{FileExt, MetadataExt};
use std::path::PathBuf;
use std::sync::Arc;

use aurora_engine::Table;
use aurora_runtime::{
    BackupOptions, BackupStore, Cluster, Error, NodeState, ObjectStoreError, ObjectStoreFault,
    OpenOptions, Pieces, RestoreAt, copy_snapshot,
};
use parking_lot::{Condvar, Mutex};

use common::{TempDir, accounts, balance, never, node_dir, put, small, states};
use objects::Objects;

const ROWS: i64 = 300;

fn from(store: Arc<dyn BackupStore>) -> BackupOptions {
    BackupOptions {
        store: Some(store),
        ..BackupOptions::new("/objects")
    }
}

/// A cluster that is backed up, with an empty table.
fn with_backup(dir: &TempDir, objects: &Arc<Objects>) -> (Cluster, Arc<Table>) {
    let options = OpenOptions {
        backup: Some(from(objects.clone())),
        ..small(dir)
    };
    let cluster = Cluster::open(options).unwrap();
    let table = accounts(&cluster);
    (cluster, table)
}

fn fill(cluster: &Cluster, table: &Arc<Table>) {
    let rows: Vec<_> = (0..ROWS).map(|id| (id, id)).collect();
    put(cluster, table, &rows).unwrap();
}

/// A backup with layers and log.
fn backed_up() -> Arc<Objects> {
    let (dir, objects) = (TempDir::new(), Arc::new(Objects::default()));
    let (cluster, table) = with_backup(&dir, &objects);
    fill(&cluster, &table);
    cluster.backup_base(WITHIN, &never).unwrap();
    put(&cluster, &table, &[(1, 100)]).unwrap();
    cluster.close().unwrap();
    objects
}

fn check(cluster: &Cluster) {
    let table = accounts(cluster);
    cluster.engine().evict_all();
    for id in (0..ROWS).step_by(13) {
        assert_eq!(balance(cluster, &table, id).unwrap(), Some(id));
    }
    assert_eq!(balance(cluster, &table, 1).unwrap(), Some(100));
}

fn layers(dir: &TempDir, node: usize) -> Vec<PathBuf> {
    let entries = fs::read_dir(node_dir(dir, node).join("layers")).unwrap();
    let mut found: Vec<_> = entries.map(|entry| entry.unwrap().path()).collect();
    found.retain(|path| {
        path.file_name()
            .unwrap()
            .to_string_lossy()
            .starts_with("layer-")
    });
    found.sort();
    found
}

/// The nodes must not share hard links, or one bad sector would corrupt all six copies.
#[test]
fn each_node_has_files_of_its_own() {
    let (dir, objects) = (TempDir::new(), backed_up());
    let (cluster, _) =
        Cluster::restore(OpenOptions::at(&dir.0), &from(objects), &RestoreAt::Latest).unwrap();
    cluster.close().unwrap();
    let mut inodes = std::collections::BTreeSet::new();
    for node in 0..6 {
        for path in layers(&dir, node) {
            let meta = fs::metadata(&path).unwrap();
            assert_eq!(meta.nlink(), 1, "{}", path.display());
            assert!(inodes.insert(meta.ino()), "{}", path.display());
        }
    }
    // Corrupt every 40th byte in every layer of two nodes.
    for path in [1, 4].into_iter().flat_map(|node| layers(&dir, node)) {
        let file = fs::OpenOptions::new()
            .read(true)
            .write(true)
            .open(&path)
            .unwrap();
        for at in (20..file.metadata().unwrap().len()).step_by(40) {
            let mut byte = [0];
            file.read_exact_at(&mut byte, at).unwrap();
            file.write_all_at(&[byte[0] ^ 0x20], at).unwrap();
        }
    }
    let cluster = Cluster::open(OpenOptions::at(&dir.0)).unwrap();
    check(&cluster);
    cluster.repair_now().unwrap();
    assert_eq!(states(&cluster), [NodeState::Healthy; 6]);
    cluster.close().unwrap();
    for gone in [0, 2, 3] {
        common::remove_dir(node_dir(&dir, gone));
    }
    check(&Cluster::open(OpenOptions::at(&dir.0)).unwrap());
}

/// A store that hangs after a given number of requests, until it is stopped.
#[derive(Debug)]
struct Silent {
    objects: Arc<Objects>,
    left: Mutex<Option<u32>>,
    given_up: Mutex<bool>,
    told: Condvar,
}

impl Silent {
    fn after(objects: Arc<Objects>, answers: u32) -> Arc<Silent> {
        Arc::new(Silent {
            objects,
            left: Mutex::new(Some(answers)),
            given_up: Mutex::new(false),
            told: Condvar::new(),
        })
    }

    /// Makes the next request hang.
    fn fall_silent(&self) {
        *self.left.lock() = Some(0);
    }

    fn ask(&self) -> Result<(), ObjectStoreError> {
        if let Some(left) = &mut *self.left.lock()
            && *left > 0
        {
            *left -= 1;
            return Ok(());
        }
        if self.left.lock().is_none() {
            return Ok(());
        }
        let mut given_up = self.given_up.lock();
        while !*given_up {
            self.told.wait(&mut given_up);
        }
        Err(ObjectStoreError::new(ObjectStoreFault::Stopped, "given up"))
    }
}

impl BackupStore for Silent {
    fn put(&self, name: &str, bytes: Vec<u8>, create_only: bool) -> Result<(), ObjectStoreError> {
        self.ask()?;
        self.objects.put(name, bytes, create_only)
    }

    fn put_pieces(&self, name: &str, pieces: &mut Pieces<'_>) -> Result<(), ObjectStoreError> {
        self.ask()?;
        self.objects.put_pieces(name, pieces)
    }

    fn get(&self, name: &str) -> Result<Vec<u8>, ObjectStoreError> {
        self.ask()?;
        self.objects.get(name)
    }

    fn get_range(&self, name: &str, range: Range<u64>) -> Result<Vec<u8>, ObjectStoreError> {
        self.ask()?;
        self.objects.get_range(name, range)
    }

    fn size(&self, name: &str) -> Result<Option<u64>, ObjectStoreError> {
        self.ask()?;
        self.objects.size(name)
    }

    fn list(&self, prefix: &str) -> Result<Vec<String>, ObjectStoreError> {
        self.ask()?;
        self.objects.list(prefix)
    }

    fn delete(&self, name: &str) -> Result<(), ObjectStoreError> {
        self.ask()?;
        self.objects.delete(name)
    }

    fn stop(&self) {
        *self.given_up.lock() = true;
        self.told.notify_all();
    }
}

/// Ctrl-C cancels a restore promptly, and leaves no files that block the next attempt.
#[test]
fn a_restore_that_is_ended_leaves_nothing_and_can_be_repeated() {
    let objects = backed_up();
    for answers in [0, 1, 2, 3, 4, 5] {
        let dir = TempDir::new();
        let silent = Silent::after(objects.clone(), answers);
        let ended = Cluster::restore_watched(
            OpenOptions::at(&dir.0),
            &from(silent),
            &RestoreAt::Latest,
            &|_| true,
        );
        assert!(matches!(ended, Err(Error::Interrupted)), "{answers}");
        assert!(!dir.0.exists(), "after {answers} answers");
        // An existing directory is kept, with nothing in it but the lock file.
        fs::create_dir(&dir.0).unwrap();
        let silent = Silent::after(objects.clone(), answers);
        let ended = Cluster::restore_watched(
            OpenOptions::at(&dir.0),
            &from(silent),
            &RestoreAt::Latest,
            &|_| true,
        );
        assert!(matches!(ended, Err(Error::Interrupted)), "{answers}");
        let left: Vec<_> = fs::read_dir(&dir.0)
            .unwrap()
            .map(|entry| entry.unwrap().file_name())
            .collect();
        assert!(left.iter().all(|name| name == "owner.lock"), "{left:?}");
        let (cluster, _) = Cluster::restore(
            OpenOptions::at(&dir.0),
            &from(objects.clone()),
            &RestoreAt::Latest,
        )
        .unwrap();
        check(&cluster);
    }
}

#[test]
fn a_restore_that_fails_leaves_nothing() {
    let objects = backed_up();
    let plan =
        Cluster::explain_restore(&from(objects.clone()), &RestoreAt::Latest, &never).unwrap();
    let last = plan.objects.last().unwrap();
    let sound = objects.objects.lock().unwrap().remove(&last.name).unwrap();
    let dir = TempDir::new();
    let restore = || {
        Cluster::restore(
            OpenOptions::at(&dir.0),
            &from(objects.clone()),
            &RestoreAt::Latest,
        )
    };
    assert!(matches!(restore(), Err(Error::Backup { .. })));
    assert!(!dir.0.exists());
    objects
        .objects
        .lock()
        .unwrap()
        .insert(last.name.clone(), sound);
    check(&restore().unwrap().0);
}

/// The user can interrupt a close that waits for an unresponsive store.
#[test]
fn the_wait_for_the_last_upload_can_be_ended() {
    let (dir, objects) = (TempDir::new(), Arc::new(Objects::default()));
    let silent = Silent::after(objects, 0);
    *silent.left.lock() = None;
    let options = OpenOptions {
        backup: Some(from(silent.clone())),
        ..small(&dir)
    };
    let cluster = Cluster::open(options).unwrap();
    let table = accounts(&cluster);
    cluster.backup_wait(None, WITHIN, &never).unwrap();
    silent.fall_silent();
    put(&cluster, &table, &[(1, 1)]).unwrap();
    let asked = std::sync::atomic::AtomicU32::new(0);
    let closed = cluster.close_unless(&|| {
        asked.fetch_add(1, std::sync::atomic::Ordering::Relaxed);
        true
    });
    assert!(matches!(closed, Err(Error::Interrupted)), "{closed:?}");
    assert_eq!(asked.into_inner(), 1);
    let cluster = Cluster::open(small(&dir)).unwrap();
    assert_eq!(balance(&cluster, &accounts(&cluster), 1).unwrap(), Some(1));
}

/// A base backup must not upload corrupt layers.
///
/// Compaction may find the corruption first, in which case the base uses another node from the start. So the test
/// repeats until the base finds it.
#[test]
fn corrupt_layers_are_not_uploaded() {
    assert!((0..8).any(|_| the_base_was_first()));
}

/// Corrupts three nodes and takes a base, which must be intact. Returns whether the base found the corruption.
fn the_base_was_first() -> bool {
    let (dir, objects) = (TempDir::new(), Arc::new(Objects::default()));
    let options = OpenOptions {
        backup: Some(from(objects.clone())),
        // On a busy machine the scrubber would otherwise find the damage first, every time.
        background_bytes_per_s: 1,
        ..small(&dir)
    };
    let cluster = Cluster::open(options).unwrap();
    let table = accounts(&cluster);
    cluster.backup_wait(None, WITHIN, &never).unwrap();
    fill(&cluster, &table);
    put(&cluster, &table, &[(1, 100)]).unwrap();
    // Complete every node, so that the base uses the first. Also finish the log upload, which reads the same layers.
    cluster.repair_now().unwrap();
    cluster.flush_now().unwrap();
    cluster.backup_wait(None, WITHIN, &never).unwrap();
    // Corrupt the first block of every layer on three nodes, in place. It has not been read since it was written.
    for path in (0..3).flat_map(|node| layers(&dir, node)) {
        let file = fs::OpenOptions::new()
            .read(true)
            .write(true)
            .open(&path)
            .unwrap();
        let mut byte = [0];
        file.read_exact_at(&mut byte, 512 + 20).unwrap();
        file.write_all_at(&[byte[0] ^ 0x20], 512 + 20).unwrap();
    }
    cluster.backup_base(WITHIN, &never).unwrap();
    let found = |event: &aurora_runtime::Event| event.what == "backup found corruption";
    let was_first = cluster.events().iter().any(found);
    common::eventually("all of it is repaired", || {
        cluster.repair_now().is_ok() && states(&cluster) == [NodeState::Healthy; 6]
    });
    cluster.close().unwrap();
    let (restored, _) =
        Cluster::restore(OpenOptions::memory(), &from(objects), &RestoreAt::Latest).unwrap();
    check(&restored);
    was_first
}

#[test]
fn a_copied_snapshot_is_a_backup_of_its_own() {
    let (dir, objects) = (TempDir::new(), Arc::new(Objects::default()));
    let (cluster, table) = with_backup(&dir, &objects);
    fill(&cluster, &table);
    put(&cluster, &table, &[(1, 100)]).unwrap();
    cluster.snapshot("kept").unwrap();
    put(&cluster, &table, &[(1, 200), (26, 0)]).unwrap();
    cluster.backup_wait(None, WITHIN, &never).unwrap();
    cluster.close().unwrap();

    // An interrupted copy is not a valid backup, and can be repeated. A finished copy is never overwritten.
    let copy = Arc::new(Objects::default());
    let keyed = |store: Arc<Objects>| BackupOptions {
        key: Some(aurora_runtime::BackupKey::new(&[3; 32]).unwrap()),
        ..from(store)
    };
    for writes in 0..3 {
        copy.refuse_after(writes);
        let ended = copy_snapshot(
            &from(objects.clone()),
            "kept",
            &keyed(copy.clone()),
            &|_| false,
        );
        assert!(matches!(ended, Err(Error::Backup { .. })), "{ended:?}");
        copy.set_failure_mode(objects::FailureMode::Working);
        let none = Cluster::backups(&keyed(copy.clone()), &never);
        assert!(matches!(none, Err(Error::Backup { .. })), "{none:?}");
    }
    let copied = || {
        copy_snapshot(
            &from(objects.clone()),
            "kept",
            &keyed(copy.clone()),
            &|_| false,
        )
    };
    copied().unwrap();
    assert!(matches!(copied(), Err(Error::Backup { .. })));
    let unknown = copy_snapshot(
        &from(objects.clone()),
        "none",
        &from(Arc::new(Objects::default())),
        &|_| false,
    );
    assert!(matches!(unknown, Err(Error::UnknownSnapshot { .. })));
    // Nothing of the first backup is needed.
    objects.objects.lock().unwrap().clear();
    for to in [RestoreAt::Latest, RestoreAt::Snapshot("kept".into())] {
        let (restored, _) =
            Cluster::restore(OpenOptions::memory(), &keyed(copy.clone()), &to).unwrap();
        check(&restored);
    }
}
