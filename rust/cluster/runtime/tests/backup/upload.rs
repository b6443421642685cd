//! Backups to an object store that works, fails, fills up, loses replies and returns wrong data.

use crate::common::{self, WITHIN};
use crate::objects;

use std::cell::Cell;
use std::collections::BTreeSet;
use std::ops::Range;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use aurora_page::{Lsn, Value};
use aurora_runtime::{
    BackupKey, BackupOptions, BackupStore, Cluster, Error, ObjectStoreError, OpenOptions, Pieces,
    RestoreAt, Target,
};
use parking_lot::{Condvar, Mutex};

use common::{
    TempDir, accounts, balance, bulky, eventually, has_bulk, never, node_dir, put, small,
};
use objects::{FailureMode, Fault, Objects};

fn at(objects: &Arc<Objects>) -> BackupOptions {
    BackupOptions {
        store: Some(objects.clone()),
        delete_after: Duration::ZERO,
        ..BackupOptions::new("/objects")
    }
}

fn backed_up(dir: &TempDir, objects: &Arc<Objects>) -> Cluster {
    let options = OpenOptions {
        backup: Some(at(objects)),
        ..small(dir)
    };
    Cluster::open(options).unwrap()
}

fn restore(objects: &Arc<Objects>, to: &RestoreAt) -> Cluster {
    Cluster::restore(OpenOptions::memory(), &at(objects), to)
        .unwrap()
        .0
}

fn wait(cluster: &Cluster) {
    cluster.backup_wait(None, WITHIN, &never).unwrap();
}

#[test]
fn commits_are_restored_without_the_cluster() {
    let (dir, objects) = (TempDir::new(), Arc::new(Objects::default()));
    let cluster = backed_up(&dir, &objects);
    let table = accounts(&cluster);
    let mut lsns = Vec::new();
    for n in 0..20 {
        lsns.push(put(&cluster, &table, &[(n % 7, n)]).unwrap().lsn);
        if n == 9 {
            wait(&cluster);
        }
    }
    wait(&cluster);
    cluster.close().unwrap();
    std::fs::remove_dir_all(&dir.0).unwrap();

    let target = TempDir::new();
    let (restored, plan) =
        Cluster::restore(small_of(&target), &at(&objects), &RestoreAt::Latest).unwrap();
    assert_eq!(plan.lsn, lsns[19]);
    let table = accounts(&restored);
    for id in 0..7 {
        let last = (0..20).filter(|n| n % 7 == id).max();
        assert_eq!(balance(&restored, &table, id).unwrap(), last);
    }
    put(&restored, &table, &[(1, 100)]).unwrap();
    restored.close().unwrap();
    let restored = Cluster::open(small_of(&target)).unwrap();
    let table = accounts(&restored);
    assert_eq!(
        balance(&restored, &table, 1).unwrap(),
        Some(100),
        "it is a cluster like any other"
    );
    assert_eq!(balance(&restored, &table, 2).unwrap(), Some(16));

    for n in [0, 9, 10, 18] {
        let then = restore(&objects, &RestoreAt::Lsn(lsns[n]));
        let table = accounts(&then);
        let id = n as i64 % 7;
        assert_eq!(
            balance(&then, &table, id).unwrap(),
            Some(n as i64),
            "commit {n}"
        );
        let next = (n as i64 + 1) % 7;
        let before = (0..=n as i64).filter(|n| n % 7 == next).max();
        assert_eq!(
            balance(&then, &table, next).unwrap(),
            before,
            "nothing of commit {}",
            n + 1
        );
    }
}

fn small_of(dir: &TempDir) -> OpenOptions {
    OpenOptions::at(&dir.0)
}

#[test]
fn a_failing_store_does_not_affect_commits() {
    for fault in [Fault::Full, Fault::Denied, Fault::Unreachable] {
        let (dir, objects) = (TempDir::new(), Arc::new(Objects::default()));
        objects.set_failure_mode(FailureMode::Refuses(fault));
        let cluster = backed_up(&dir, &objects);
        let table = accounts(&cluster);
        put(&cluster, &table, &[(1, 1)]).unwrap();
        let refused = cluster.backup_wait(None, Duration::from_millis(300), &never);
        assert!(matches!(refused, Err(Error::Backup { .. })), "{refused:?}");
        eventually("the backup fails", || {
            cluster.backup_status().unwrap().state == "failing"
        });
        let status = cluster.backup_status().unwrap();
        assert!(status.last_error.is_some() && status.restorable.is_none());
        assert!(
            cluster
                .events()
                .iter()
                .any(|event| event.what == "backup failed")
        );
        objects.set_failure_mode(FailureMode::Working);
        put(&cluster, &table, &[(1, 2)]).unwrap();
        wait(&cluster);
        assert_eq!(cluster.backup_status().unwrap().last_error, None);
        let restored = restore(&objects, &RestoreAt::Latest);
        assert_eq!(
            balance(&restored, &accounts(&restored), 1).unwrap(),
            Some(2)
        );
    }
}

/// A failed delete is an event. It neither fails the backup nor causes another base.
#[test]
fn a_store_that_keeps_everything_gets_a_base_once() {
    let (dir, objects) = (TempDir::new(), Arc::new(Objects::default()));
    // An orphan from an interrupted upload, which the uploader will try to delete.
    let left = format!("log/{:020}-{:020}-{:016x}", 1, 2, 3);
    objects.objects.lock().unwrap().insert(left, Vec::new());
    objects.set_failure_mode(FailureMode::DeniesDeletes);
    let cluster = backed_up(&dir, &objects);
    let table = accounts(&cluster);
    wait(&cluster);
    let told = |what: &str| cluster.events().iter().any(|event| event.what == what);
    eventually("a delete fails", || told("backup cannot delete"));
    put(&cluster, &table, &[(1, 0)]).unwrap();
    cluster.backup_base(WITHIN, &never).unwrap();
    let bases = objects.names("base");
    for n in 1..=20 {
        put(&cluster, &table, &[(1, n)]).unwrap();
        wait(&cluster);
    }
    assert_eq!(objects.names("base"), bases);
    assert!(!told("backup failed"));
}

#[test]
fn lost_answers_are_looked_up() {
    let (dir, objects) = (TempDir::new(), Arc::new(Objects::default()));
    let cluster = backed_up(&dir, &objects);
    let table = accounts(&cluster);
    wait(&cluster);
    objects.set_failure_mode(FailureMode::LosesAnswers);
    put(&cluster, &table, &[(1, 1)]).unwrap();
    eventually("the backup fails", || {
        cluster.backup_status().unwrap().state == "failing"
    });
    objects.set_failure_mode(FailureMode::Working);
    wait(&cluster);
    put(&cluster, &table, &[(1, 2)]).unwrap();
    wait(&cluster);
    let restored = restore(&objects, &RestoreAt::Latest);
    assert_eq!(
        balance(&restored, &accounts(&restored), 1).unwrap(),
        Some(2)
    );
}

#[test]
fn an_upload_that_stops_anywhere_goes_on_at_the_next_opening() {
    for writes in 0..8 {
        let (dir, objects) = (TempDir::new(), Arc::new(Objects::default()));
        objects.refuse_after(writes);
        let cluster = backed_up(&dir, &objects);
        let table = accounts(&cluster);
        put(&cluster, &table, &[(1, 7)]).unwrap();
        let _ = cluster.backup_wait(None, Duration::from_millis(200), &never);
        cluster.close().unwrap();
        objects.set_failure_mode(FailureMode::Working);
        let cluster = backed_up(&dir, &objects);
        let table = accounts(&cluster);
        put(&cluster, &table, &[(2, 8)]).unwrap();
        wait(&cluster);
        cluster.close().unwrap();
        let restored = restore(&objects, &RestoreAt::Latest);
        let table = accounts(&restored);
        assert_eq!(
            balance(&restored, &table, 1).unwrap(),
            Some(7),
            "after {writes} writes"
        );
        assert_eq!(
            balance(&restored, &table, 2).unwrap(),
            Some(8),
            "after {writes} writes"
        );
    }
}

#[test]
fn backtracks_and_snapshots_come_back() {
    let (dir, objects) = (TempDir::new(), Arc::new(Objects::default()));
    let cluster = backed_up(&dir, &objects);
    let table = accounts(&cluster);
    let first = put(&cluster, &table, &[(1, 1)]).unwrap();
    cluster.snapshot("one").unwrap();
    let second = put(&cluster, &table, &[(1, 2)]).unwrap();
    wait(&cluster);
    cluster
        .backtrack(&Target::Lsn(first.lsn), false, &never)
        .unwrap();
    let third = put(&cluster, &table, &[(2, 3)]).unwrap();
    wait(&cluster);
    cluster.close().unwrap();
    let read = |to: RestoreAt| {
        let restored = restore(&objects, &to);
        let table = accounts(&restored);
        [1, 2].map(|id| balance(&restored, &table, id).unwrap())
    };
    assert_eq!(read(RestoreAt::Latest), [Some(1), Some(3)]);
    assert_eq!(
        read(RestoreAt::Lsn(second.lsn)),
        [Some(2), None],
        "what a backtrack left"
    );
    assert_eq!(read(RestoreAt::Lsn(third.lsn)), [Some(1), Some(3)]);
    assert_eq!(read(RestoreAt::Snapshot("one".into())), [Some(1), None]);
    let unknown = Cluster::restore(
        OpenOptions::memory(),
        &at(&objects),
        &RestoreAt::Snapshot("two".into()),
    );
    assert!(matches!(unknown, Err(Error::UnknownSnapshot { .. })));
    let early = Cluster::restore(OpenOptions::memory(), &at(&objects), &RestoreAt::Time(5));
    assert!(matches!(early, Err(Error::OutsideWindow { .. })));
}

#[test]
fn every_object_that_is_changed_or_missing_is_named() {
    let (dir, objects) = (TempDir::new(), Arc::new(Objects::default()));
    let cluster = backed_up(&dir, &objects);
    let table = accounts(&cluster);
    // The first base starts at once and may be empty. This one has layers, and later commits are in the log. The
    // request must not be lost if it arrives while the first base is starting.
    cluster.backup_base(WITHIN, &never).unwrap();
    put(&cluster, &table, &[(1, 1)]).unwrap();
    wait(&cluster);
    cluster.close().unwrap();
    let plan = Cluster::explain_restore(&at(&objects), &RestoreAt::Latest, &never).unwrap();
    let names: Vec<String> = plan
        .objects
        .iter()
        .map(|object| object.name.clone())
        .collect();
    assert!(
        names.iter().any(|name| name.starts_with("base/"))
            && names.iter().any(|name| name.starts_with("log/")),
        "{names:?} {plan:?}"
    );
    for name in names {
        let sound = objects.objects.lock().unwrap().get(&name).cloned().unwrap();
        for at_byte in (0..sound.len()).step_by(7) {
            let mut changed = sound.clone();
            changed[at_byte] ^= 1;
            objects
                .objects
                .lock()
                .unwrap()
                .insert(name.clone(), changed);
            named(&objects, &name);
        }
        objects.objects.lock().unwrap().remove(&name);
        named(&objects, &name);
        objects.objects.lock().unwrap().insert(name, sound);
    }
    restore(&objects, &RestoreAt::Latest);
}

fn named(objects: &Arc<Objects>, name: &str) {
    match Cluster::restore(OpenOptions::memory(), &at(objects), &RestoreAt::Latest) {
        Err(Error::Backup { detail, .. }) => assert!(detail.contains(name), "{name}: {detail}"),
        Err(other) => panic!("{name}: {other}"),
        Ok(_) => panic!("{name} was not missed"),
    }
}

#[test]
fn an_encrypted_backup_opens_with_its_key_only() {
    let (dir, objects) = (TempDir::new(), Arc::new(Objects::default()));
    let keyed = |byte| BackupOptions {
        key: Some(BackupKey::new(&[byte; 32]).unwrap()),
        ..at(&objects)
    };
    let open = |backup| {
        Cluster::open(OpenOptions {
            backup: Some(backup),
            ..small(&dir)
        })
        .unwrap()
    };
    let cluster = open(keyed(1));
    let table = accounts(&cluster);
    put(&cluster, &table, &[(1, 1)]).unwrap();
    wait(&cluster);
    cluster.close().unwrap();
    let text = b"owner 1";
    for (name, object) in objects.objects.lock().unwrap().iter() {
        assert!(
            !object.windows(text.len()).any(|part| part == text),
            "{name}"
        );
    }
    let restored = Cluster::restore(OpenOptions::memory(), &keyed(1), &RestoreAt::Latest)
        .unwrap()
        .0;
    assert_eq!(
        balance(&restored, &accounts(&restored), 1).unwrap(),
        Some(1)
    );
    for wrong in [keyed(2), at(&objects)] {
        let refused = Cluster::restore(OpenOptions::memory(), &wrong, &RestoreAt::Latest);
        assert!(matches!(refused, Err(Error::Backup { .. })));
        let cluster = open(wrong);
        let refused = cluster.backup_wait(None, WITHIN, &never);
        assert!(matches!(refused, Err(Error::Backup { .. })), "{refused:?}");
        assert_eq!(cluster.backup_status().unwrap().state, "refused");
    }
}

/// A store that pauses a base after each blob upload, until the log uploader reaches the same blob.
#[derive(Debug, Default)]
struct LogAfterBase {
    objects: Objects,
    blobs: Mutex<Blobs>,
    told: Condvar,
}

#[derive(Debug, Default)]
struct Blobs {
    base_waits: bool,
    by_log: BTreeSet<String>,
}

impl LogAfterBase {
    fn pass(
        &self,
        name: &str,
        put: impl FnOnce() -> Result<(), ObjectStoreError>,
    ) -> Result<(), ObjectStoreError> {
        let done = put();
        if !name.starts_with("blob/") {
            return done;
        }
        let mut blobs = self.blobs.lock();
        if std::thread::current().name() == Some("aurora-base") {
            blobs.base_waits = true;
            self.told.notify_all();
            while !blobs.by_log.contains(name) {
                let late = self.told.wait_for(&mut blobs, WITHIN).timed_out();
                assert!(!late, "the log did not come to upload {name}");
            }
        } else {
            blobs.by_log.insert(name.into());
            self.told.notify_all();
        }
        done
    }

    fn wait_for_base(&self) {
        let mut blobs = self.blobs.lock();
        while !blobs.base_waits {
            let late = self.told.wait_for(&mut blobs, WITHIN).timed_out();
            assert!(!late, "no base came to upload a blob");
        }
    }
}

impl BackupStore for LogAfterBase {
    fn put(&self, name: &str, bytes: Vec<u8>, create_only: bool) -> Result<(), ObjectStoreError> {
        self.pass(name, || self.objects.put(name, bytes, create_only))
    }

    fn put_pieces(&self, name: &str, pieces: &mut Pieces<'_>) -> Result<(), ObjectStoreError> {
        self.pass(name, || self.objects.put_pieces(name, pieces))
    }

    fn get(&self, name: &str) -> Result<Vec<u8>, ObjectStoreError> {
        self.objects.get(name)
    }

    fn get_range(&self, name: &str, range: Range<u64>) -> Result<Vec<u8>, ObjectStoreError> {
        self.objects.get_range(name, range)
    }

    fn size(&self, name: &str) -> Result<Option<u64>, ObjectStoreError> {
        self.objects.size(name)
    }

    fn list(&self, prefix: &str) -> Result<Vec<String>, ObjectStoreError> {
        self.objects.list(prefix)
    }

    fn delete(&self, name: &str) -> Result<(), ObjectStoreError> {
        self.objects.delete(name)
    }
}

/// A base and the log uploader may upload the same blob concurrently. With encryption the two objects differ, so the
/// manifest must record the SHA-256 of the one that remains.
#[test]
fn a_base_and_the_log_that_upload_the_same_blob_leave_one_that_the_manifest_knows() {
    const ROWS: i64 = 12_000;
    let (dir, store) = (TempDir::new(), Arc::new(LogAfterBase::default()));
    let backup = BackupOptions {
        key: Some(BackupKey::new(&[7; 32]).unwrap()),
        store: Some(store.clone()),
        ..BackupOptions::new("/objects")
    };
    let cluster = Cluster::open(OpenOptions {
        backup: Some(backup.clone()),
        ..small(&dir)
    })
    .unwrap();
    let large = bulky(&cluster);
    wait(&cluster);
    let mut load = cluster.bulk_load(&large, 16 << 20, &never).unwrap();
    // The callback runs while a blob is being sent to the nodes. One of the next calls logs the reference to it.
    let is_under_way = Cell::new(false);
    let tell = || {
        is_under_way.set(true);
        false
    };
    let row = |id: i64| {
        // Incompressible bytes.
        let mut seed = id as u64;
        let bytes = (0..2000).map(|_| {
            seed = seed.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
            (seed >> 33) as u8
        });
        [Value::Int(id), Value::Bytes(bytes.collect())]
    };
    let mut ids = 0..ROWS;
    while !is_under_way.get() {
        load.push(&row(ids.next().unwrap()), &tell).unwrap();
    }
    let has_blob = |node| {
        let blobs = std::fs::read_dir(node_dir(&dir, node).join("blobs"));
        let is_complete =
            |file: std::fs::DirEntry| !file.file_name().to_string_lossy().starts_with("new-");
        blobs.is_ok_and(|files| files.flatten().any(is_complete))
    };
    eventually("all nodes have the blob", || (0..6).all(has_blob));
    std::thread::scope(|scope| {
        // A node lists a blob only a moment after the file has its name, so the first base may miss it.
        scope.spawn(|| {
            eventually("a base uploads the blob", || {
                cluster.backup_base(WITHIN, &never).unwrap();
                store.blobs.lock().base_waits
            });
        });
        store.wait_for_base();
        ids.for_each(|id| load.push(&row(id), &never).unwrap());
        load.finish(&never).unwrap();
    });
    wait(&cluster);
    cluster.close().unwrap();
    let (restored, _) =
        Cluster::restore(OpenOptions::memory(), &backup, &RestoreAt::Latest).unwrap();
    let large = bulky(&restored);
    for id in 0..ROWS {
        assert!(has_bulk(&restored, &large, id), "row {id}");
    }
}

#[test]
fn the_place_of_another_cluster_is_refused() {
    let objects = Arc::new(Objects::default());
    let (first, second) = (TempDir::new(), TempDir::new());
    wait(&backed_up(&first, &objects));
    let other = backed_up(&second, &objects);
    match other.backup_wait(None, WITHIN, &never) {
        Err(Error::Backup { detail, .. }) => {
            assert!(detail.contains("another cluster's backup"), "{detail}")
        }
        done => panic!("{done:?}"),
    }
    let table = accounts(&other);
    put(&other, &table, &[(1, 1)]).unwrap();
}

#[test]
fn small_log_ranges_are_merged_and_lost_ones_repaired() {
    let (dir, objects) = (TempDir::new(), Arc::new(Objects::default()));
    let cluster = backed_up(&dir, &objects);
    let table = accounts(&cluster);
    wait(&cluster);
    let mut lsns: Vec<Lsn> = Vec::new();
    for n in 0..70 {
        lsns.push(put(&cluster, &table, &[(n % 5, n)]).unwrap().lsn);
        wait(&cluster);
        if n == 20 {
            let lost = objects.names("log/").pop().unwrap();
            objects.objects.lock().unwrap().remove(&lost);
        }
    }
    assert!(
        objects.names("log/").len() < 70 - 32,
        "{:?}",
        objects.names("log/").len()
    );
    assert!(
        cluster
            .events()
            .iter()
            .any(|event| event.what == "backup repaired")
    );
    cluster.close().unwrap();
    for n in [0, 20, 21, 40, 69] {
        let then = restore(&objects, &RestoreAt::Lsn(lsns[n]));
        assert_eq!(
            balance(&then, &accounts(&then), n as i64 % 5).unwrap(),
            Some(n as i64)
        );
    }
}

/// The store neither lists nor deletes the temporary file of a killed upload, so the backup must remove it.
#[test]
fn an_upload_that_was_killed_leaves_nothing_in_a_directory() {
    let (dir, store) = (TempDir::new(), TempDir::new());
    let log = store.0.join("log");
    std::fs::create_dir_all(&log).unwrap();
    let left = log.join(format!("{:020}-{:020}-{:016x}#1", 1, 2, 3));
    let foreign = log.join("notes#1");
    for path in [&left, &foreign] {
        std::fs::write(path, "half of it").unwrap();
    }
    let options = OpenOptions {
        backup: Some(BackupOptions::new(store.0.display().to_string())),
        ..small(&dir)
    };
    let cluster = Cluster::open(options).unwrap();
    wait(&cluster);
    eventually("it is removed", || !left.exists());
    assert!(foreign.exists());
    cluster.close().unwrap();
}

/// The files of a directory store that belong to bases: layers and blobs.
fn of_bases(store: &TempDir) -> Vec<PathBuf> {
    let files = |dir: PathBuf| {
        std::fs::read_dir(dir)
            .unwrap()
            .map(|entry| entry.unwrap().path())
    };
    let layers = files(store.0.join("base")).flat_map(files);
    layers.chain(files(store.0.join("blob"))).collect()
}

/// A base must check that the objects it reuses still exist. Otherwise a deleted object is missing from every later
/// base, while the status reports a healthy backup.
#[test]
fn a_base_uploads_again_what_the_store_has_lost() {
    for key in [None, Some(BackupKey::new(&[7; 32]).unwrap())] {
        let (dir, store) = (TempDir::new(), TempDir::new());
        let backup = BackupOptions {
            key,
            ..BackupOptions::new(store.0.display().to_string())
        };
        let options = OpenOptions {
            backup: Some(backup.clone()),
            ..small(&dir)
        };
        let cluster = Cluster::open(options).unwrap();
        let (table, large) = (accounts(&cluster), bulky(&cluster));
        let mut load = cluster.bulk_load(&large, 16 << 20, &never).unwrap();
        for id in 0..100 {
            let row = [Value::Int(id), Value::Bytes(vec![id as u8; 2000])];
            load.push(&row, &never).unwrap();
        }
        load.finish(&never).unwrap();
        cluster.backup_base(WITHIN, &never).unwrap();
        put(&cluster, &table, &[(1, 1)]).unwrap();
        cluster.backup_base(WITHIN, &never).unwrap();

        let lost = of_bases(&store);
        assert!(lost.len() > 2, "{lost:?}");
        for (number, path) in lost.iter().enumerate() {
            match number {
                0 => std::fs::File::options()
                    .write(true)
                    .open(path)
                    .unwrap()
                    .set_len(100)
                    .unwrap(),
                _ => std::fs::remove_file(path).unwrap(),
            }
        }
        cluster.backup_base(WITHIN, &never).unwrap();
        let events = cluster.events();
        let repaired = events
            .iter()
            .filter(|event| event.what == "backup repaired");
        assert_eq!(repaired.count(), lost.len(), "{events:?}");
        cluster.close().unwrap();
        let (restored, _) =
            Cluster::restore(OpenOptions::memory(), &backup, &RestoreAt::Latest).unwrap();
        assert_eq!(
            balance(&restored, &accounts(&restored), 1).unwrap(),
            Some(1)
        );
        assert!((0..100).all(|id| has_bulk(&restored, &bulky(&restored), id)));
    }
}

/// A timeline abandoned before the first base is contained in that base, so it must be restorable by LSN and by time.
#[test]
fn a_timeline_abandoned_before_the_first_base_is_restorable() {
    let (dir, objects) = (TempDir::new(), Arc::new(Objects::default()));
    let cluster = Cluster::open(small(&dir)).unwrap();
    let table = accounts(&cluster);
    let first = put(&cluster, &table, &[(1, 1)]).unwrap();
    let left = put(&cluster, &table, &[(1, 2)]).unwrap();
    cluster
        .backtrack(&Target::Lsn(first.lsn), false, &never)
        .unwrap();
    put(&cluster, &table, &[(2, 3)]).unwrap();
    cluster.close().unwrap();
    let cluster = backed_up(&dir, &objects);
    let table = accounts(&cluster);
    cluster.backup_base(WITHIN, &never).unwrap();
    // Run more rounds, so that garbage collection happens.
    put(&cluster, &table, &[(2, 4)]).unwrap();
    wait(&cluster);
    cluster.close().unwrap();
    let cluster = backed_up(&dir, &objects);
    wait(&cluster);
    cluster.close().unwrap();
    for to in [RestoreAt::Lsn(left.lsn), RestoreAt::Time(left.time_us)] {
        let restored = restore(&objects, &to);
        let table = accounts(&restored);
        let found = [1, 2].map(|id| balance(&restored, &table, id).unwrap());
        assert_eq!(found, [Some(2), None], "{to:?}");
    }
}
