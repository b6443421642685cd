//! Lazy restores: reads during the download, and failures of the object store or the disk.

use crate::common::{self, WITHIN};
use crate::gated;
use crate::objects;

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use aurora_engine::Table;
use aurora_page::Value;
use aurora_runtime::{
    BackupKey, BackupOptions, BackupStore, Cluster, Error, NodeState, OpenOptions, RestoreAt,
    Target,
};

use aurora_runtime::OsDisk;
use aurora_store::MemDisk;
use common::moody::moody;
use common::{
    TempDir, accounts, balance, bulky, durable_table, eventually, has_bulk, never, node_dir, put,
    put_bulk, small, states,
};
use gated::Gated;
use objects::{FailureMode, Fault, Objects};

/// The number of incompressible 60 KB rows, which make layers large enough to be fetched in parts.
const LARGE: i64 = 60;
/// The number of bulk-loaded rows, which are stored in blobs.
const LOADED: i64 = 3000;
const ROWS: i64 = 300;

fn from(store: Arc<dyn BackupStore>) -> BackupOptions {
    BackupOptions {
        store: Some(store),
        ..BackupOptions::new("/objects")
    }
}

fn loaded(id: i64) -> Vec<Value> {
    let mut seed = id as u64;
    let bytes = (0..2000).map(|_| {
        seed = seed.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
        (seed >> 33) as u8
    });
    vec![Value::Int(1000 + id), Value::Bytes(bytes.collect())]
}

/// A backup with layers of several parts, blobs and log.
fn backed_up(options: BackupOptions) {
    let dir = TempDir::new();
    let options = OpenOptions {
        backup: Some(options),
        ..small(&dir)
    };
    let cluster = Cluster::open(options).unwrap();
    let (table, large) = (accounts(&cluster), bulky(&cluster));
    let mut load = cluster.bulk_load(&large, 16 << 20, &never).unwrap();
    for id in 0..LOADED {
        load.push(&loaded(id), &never).unwrap();
    }
    load.finish(&never).unwrap();
    for id in 0..LARGE {
        put_bulk(&cluster, &large, id).unwrap();
    }
    let rows: Vec<_> = (0..ROWS).map(|id| (id, id)).collect();
    put(&cluster, &table, &rows).unwrap();
    cluster.backup_base(WITHIN, &never).unwrap();
    put(&cluster, &table, &[(1, 100)]).unwrap();
    cluster.close().unwrap();
}

fn plain() -> Arc<Objects> {
    let objects = Arc::new(Objects::default());
    backed_up(from(objects.clone()));
    objects
}

fn check(cluster: &Cluster) {
    let (table, large) = (accounts(cluster), bulky(cluster));
    cluster.engine().evict_all();
    for id in (0..ROWS).step_by(13) {
        assert_eq!(balance(cluster, &table, id).unwrap(), Some(id));
    }
    assert_eq!(balance(cluster, &table, 1).unwrap(), Some(100));
    for id in (0..LARGE).chain((1000..1000 + LOADED).step_by(7)) {
        assert!(has_bulk(cluster, &large, id), "row {id}");
    }
}

/// Restores a cluster lazily from a store that blocks the background download.
fn opened(dir: &TempDir, objects: &Arc<Objects>) -> (Cluster, Arc<Gated>) {
    let gated = Gated::shut(objects.clone());
    let options = OpenOptions::at(&dir.0);
    let to = RestoreAt::Latest;
    let (cluster, _) =
        Cluster::restore_lazily(options, &from(gated.clone()), &to, &|_| false).unwrap();
    (cluster, gated)
}

fn reopen(dir: &Path, store: Arc<dyn BackupStore>) -> Result<Cluster, Error> {
    Cluster::open(OpenOptions {
        restore: Some(from(store)),
        ..OpenOptions::at(dir)
    })
}

fn read(cluster: &Cluster, table: &Arc<Table>, id: i64) -> Result<bool, Error> {
    let txn = cluster.run(&never, |engine| {
        engine.begin(aurora_engine::Mode::ReadOnly { at: None })
    })?;
    let key = table.key(&[Value::Int(id)])?;
    let found = cluster.run(&never, |engine| engine.get(&txn, table, &key))?;
    Ok(found.is_some())
}

fn files(dir: &Path) -> Vec<PathBuf> {
    let below = ["layers", "blobs"].map(|sub| fs::read_dir(dir.join(sub)).unwrap());
    let mut found: Vec<_> = below
        .into_iter()
        .flatten()
        .map(|entry| entry.unwrap().path())
        .collect();
    found.sort();
    found
}

#[test]
fn the_first_query_does_not_wait_for_the_rest() {
    let (dir, objects) = (TempDir::new(), plain());
    let (cluster, gated) = opened(&dir, &objects);
    let (table, large) = (accounts(&cluster), bulky(&cluster));
    assert_eq!(balance(&cluster, &table, 1).unwrap(), Some(100));
    assert!(read(&cluster, &large, LARGE / 2).unwrap());
    let status = cluster.restore_status().unwrap();
    assert!(!status.complete);
    assert!(status.bytes < status.total_bytes / 2, "{status:?}");
    // Operations that read the whole volume, or would copy sparse files, fail until the restore is complete.
    let incomplete = |done: Result<(), Error>| {
        let error = done.unwrap_err();
        assert!(matches!(error, Error::Incomplete { .. }), "{error}");
    };
    incomplete(cluster.clone_to(OpenOptions::memory(), None).map(drop));
    incomplete(
        cluster
            .backtrack(&Target::Lsn(cluster.vdl()), false, &never)
            .map(drop),
    );
    incomplete(cluster.repair_now());
    incomplete(cluster.restore_wait(Some(Duration::ZERO), &never));
    let interrupted = cluster.restore_wait(None, &|| true);
    assert!(matches!(interrupted, Err(Error::Interrupted)));

    gated.open();
    cluster.restore_wait(Some(WITHIN), &never).unwrap();
    let status = cluster.restore_status().unwrap();
    assert!(
        status.complete && status.bytes == status.total_bytes,
        "{status:?}"
    );
    // From here on the store receives no requests.
    objects.objects.lock().unwrap().clear();
    let asked = gated.asked();
    check(&cluster);
    cluster.repair_now().unwrap();
    assert_eq!(states(&cluster), [NodeState::Healthy; 6]);
    cluster.close().unwrap();
    assert!(!dir.0.join("restoring").exists());
    let cluster = Cluster::open(OpenOptions::at(&dir.0)).unwrap();
    assert_eq!(cluster.restore_status(), None);
    check(&cluster);
    assert_eq!(gated.asked(), asked);
    cluster.close().unwrap();
    for gone in [0, 2, 3] {
        common::remove_dir(node_dir(&dir, gone));
    }
    check(&Cluster::open(OpenOptions::at(&dir.0)).unwrap());
}

/// A lazy restore produces the same six files for each object as a full restore.
#[test]
fn lazy_and_full_restores_produce_the_same_files() {
    let (dir, whole, objects) = (TempDir::new(), TempDir::new(), plain());
    let (cluster, gated) = opened(&dir, &objects);
    check(&cluster);
    gated.open();
    cluster.restore_wait(Some(WITHIN), &never).unwrap();
    let (other, _) = Cluster::restore(
        OpenOptions::at(&whole.0),
        &from(objects),
        &RestoreAt::Latest,
    )
    .unwrap();
    let mut compared = 0;
    for path in files(&node_dir(&whole, 0)) {
        let inside = path.strip_prefix(node_dir(&whole, 0)).unwrap();
        // A merge is still writing this one.
        if inside.to_string_lossy().starts_with("layers/new-") {
            continue;
        }
        for node in 0..6 {
            // Background work may have merged one of them on either side since.
            let (ours, theirs) = (
                node_dir(&dir, node).join(inside),
                node_dir(&whole, node).join(inside),
            );
            if let (Ok(ours), Ok(theirs)) = (fs::read(ours), fs::read(theirs)) {
                assert!(ours == theirs, "{} of node {node}", inside.display());
                compared += 1;
            }
        }
    }
    assert!(compared >= 12, "{compared}");
    drop((cluster, other));
}

#[test]
fn a_store_that_goes_away_is_an_error_of_reads_and_of_nothing_else() {
    let (dir, objects) = (TempDir::new(), plain());
    let (cluster, gated) = opened(&dir, &objects);
    let (table, large) = (accounts(&cluster), bulky(&cluster));
    assert!(read(&cluster, &large, 3).unwrap());
    objects.set_failure_mode(FailureMode::Refuses(Fault::Unreachable));
    gated.open();
    cluster.engine().evict_all();
    // Restored data can be read and updated. Reads of missing data fail with an error that names it.
    assert!(read(&cluster, &large, 3).unwrap());
    assert_eq!(balance(&cluster, &table, 1).unwrap(), Some(100));
    put(&cluster, &table, &[(1, 100), (ROWS + 1, 5)]).unwrap();
    let mut away = 0;
    for id in (0..LARGE).chain((1000..1000 + LOADED).step_by(101)) {
        match read(&cluster, &large, id) {
            Ok(found) => assert!(found, "row {id}"),
            Err(Error::Incomplete { url, detail }) => {
                assert_eq!(url, "/objects");
                assert!(
                    detail.contains("base/") || detail.contains("blob/"),
                    "{detail}"
                );
                away += 1;
            }
            Err(error) => panic!("row {id}: {error}"),
        }
    }
    assert!(away > 10, "{away}");
    let error = cluster.restore_wait(Some(WITHIN), &never).unwrap_err();
    assert!(matches!(error, Error::Incomplete { .. }), "{error}");
    assert!(cluster.restore_status().unwrap().last_error.is_some());
    assert_eq!(states(&cluster), [NodeState::Healthy; 6]);
    // An incomplete cluster cannot be reopened read-only. A writable open works with the data restored so far.
    cluster.close().unwrap();
    let reading = OpenOptions {
        read_only: true,
        ..OpenOptions::at(&dir.0)
    };
    let refused = Cluster::open(reading).map(drop).unwrap_err();
    assert!(matches!(refused, Error::Incomplete { .. }), "{refused}");
    let cluster = reopen(&dir.0, objects.clone()).unwrap();
    let table = accounts(&cluster);
    assert_eq!(balance(&cluster, &table, ROWS + 1).unwrap(), Some(5));
    objects.set_failure_mode(FailureMode::Working);
    cluster.restore_wait(Some(WITHIN), &never).unwrap();
    objects.objects.lock().unwrap().clear();
    check(&cluster);
    assert_eq!(cluster.restore_status().unwrap().last_error, None);
    assert_eq!(states(&cluster), [NodeState::Healthy; 6]);
}

/// A read from an unresponsive store can be abandoned, and a close does not wait for it.
#[test]
fn a_store_that_does_not_answer_holds_nobody() {
    let (dir, objects) = (TempDir::new(), plain());
    let (cluster, gated) = opened(&dir, &objects);
    let large = bulky(&cluster);
    gated.shut_for_all();
    cluster.engine().evict_all();
    let key = large.key(&[Value::Int(1000 + LOADED / 2)]).unwrap();
    let txn = cluster
        .run(&never, |engine| {
            engine.begin(aurora_engine::Mode::ReadOnly { at: None })
        })
        .unwrap();
    let ended = cluster.run(&|| true, |engine| {
        engine.get(&txn, &large, &key).map(|row| row.is_some())
    });
    assert!(matches!(ended, Err(Error::Interrupted)), "{ended:?}");
    drop(txn);
    cluster.close().unwrap();
    let cluster = reopen(&dir.0, objects).unwrap();
    cluster.restore_wait(Some(WITHIN), &never).unwrap();
    check(&cluster);
}

#[test]
fn a_changed_or_missing_object_is_named_and_others_come() {
    let (dir, objects) = (TempDir::new(), plain());
    let (cluster, gated) = opened(&dir, &objects);
    let large = bulky(&cluster);
    let blobs = objects.names("blob/");
    let (missing, changed) = (&blobs[0], &blobs[1]);
    let (gone, sound) = {
        let mut all = objects.objects.lock().unwrap();
        let gone = all.remove(missing).unwrap();
        let object = all.get_mut(changed).unwrap();
        let sound = object.clone();
        let middle = object.len() / 2;
        object[middle] ^= 0x40;
        (gone, sound)
    };
    gated.open();
    let mut named = std::collections::BTreeSet::new();
    cluster.engine().evict_all();
    for id in 0..LOADED {
        match read(&cluster, &large, 1000 + id) {
            Ok(found) => assert!(found, "row {id}"),
            Err(Error::Incomplete { detail, .. }) => {
                // The error for a garbage-collected object must give the remedy.
                let helps = detail.contains("restore the same point in time again");
                assert_eq!(helps, detail.contains(missing), "{detail}");
                let of = blobs.iter().find(|blob| detail.contains(*blob));
                named.insert(of.unwrap_or_else(|| panic!("{detail}")).clone());
            }
            Err(error) => panic!("row {id}: {error}"),
        }
    }
    assert_eq!(named, [missing.clone(), changed.clone()].into());
    let error = cluster
        .restore_wait(Some(WITHIN), &never)
        .unwrap_err()
        .to_string();
    assert!(
        error.contains(missing) || error.contains(changed),
        "{error}"
    );
    // All other objects were restored, and no node was marked as faulty.
    let status = cluster.restore_status().unwrap();
    let plan =
        Cluster::explain_restore(&from(objects.clone()), &RestoreAt::Latest, &never).unwrap();
    let of = |name: &String| plan.objects.iter().find(|o| o.name == *name).unwrap().raw;
    assert!(
        status.bytes >= status.total_bytes - of(missing) - of(changed),
        "{status:?}"
    );
    assert_eq!(states(&cluster), [NodeState::Healthy; 6]);
    {
        let mut all = objects.objects.lock().unwrap();
        all.insert(missing.clone(), gone);
        all.insert(changed.clone(), sound);
    }
    cluster.restore_wait(Some(WITHIN), &never).unwrap();
    check(&cluster);
}

#[test]
fn a_wrong_sha_256_is_reported_again_after_a_reopen() {
    let (dir, objects) = (TempDir::new(), plain());
    let blobs = objects.names("blob/");
    {
        let mut all = objects.objects.lock().unwrap();
        let largest = blobs.iter().max_by_key(|name| all[*name].len()).unwrap();
        let object = all.get_mut(largest).unwrap();
        assert!(object.len() > 512 << 10, "it must be fetched in parts");
        // A plain object does not use its salt. With the header's CRC corrected, only the SHA-256 shows the change.
        object[8] ^= 1;
        let crc = aurora_page::crc32c(&object[..44]);
        object[44..48].copy_from_slice(&crc.to_le_bytes());
    }
    let fails = |cluster: Cluster| {
        let error = cluster.restore_wait(Some(WITHIN), &never).unwrap_err();
        assert!(error.to_string().contains("sha-256"), "{error}");
        cluster.close().unwrap();
    };
    let (cluster, gated) = opened(&dir, &objects);
    gated.open();
    fails(cluster);
    fails(reopen(&dir.0, objects).unwrap());
}

#[test]
fn a_node_that_is_lost_meanwhile_is_rebuilt_when_everything_is_there() {
    let (dir, objects) = (TempDir::new(), plain());
    let (cluster, gated) = opened(&dir, &objects);
    let table = accounts(&cluster);
    common::remove_dir(node_dir(&dir, 2));
    common::remove_dir(node_dir(&dir, 3));
    put(&cluster, &table, &[(7, 70)]).unwrap();
    cluster.flush_now().unwrap();
    put(&cluster, &table, &[(7, 7), (ROWS + 7, 9)]).unwrap();
    check(&cluster);
    // Reopen before the restore ends. The lost nodes are recreated in place, and the restore must not write to them.
    cluster.close().unwrap();
    let again = Gated::shut(objects.clone());
    let cluster = reopen(&dir.0, again.clone()).unwrap();
    check(&cluster);
    put(&cluster, &accounts(&cluster), &[(ROWS + 8, 8)]).unwrap();
    assert!(!cluster.restore_status().unwrap().complete);
    gated.open();
    again.open();
    cluster.restore_wait(Some(WITHIN), &never).unwrap();
    eventually("all six have everything", || {
        cluster.repair_now().is_ok() && states(&cluster) == [NodeState::Healthy; 6]
    });
    objects.objects.lock().unwrap().clear();
    check(&cluster);
    cluster.close().unwrap();
    for gone in [0, 1, 4] {
        common::remove_dir(node_dir(&dir, gone));
    }
    let cluster = Cluster::open(OpenOptions::at(&dir.0)).unwrap();
    check(&cluster);
    let table = accounts(&cluster);
    assert_eq!(balance(&cluster, &table, ROWS + 7).unwrap(), Some(9));
    assert_eq!(balance(&cluster, &table, ROWS + 8).unwrap(), Some(8));
}

const LATER: i64 = 5000;

fn later_table(cluster: &Cluster) -> Arc<Table> {
    durable_table(cluster, "later", &common::schema(), 1)
}

#[test]
fn writes_meanwhile_stay_and_the_cluster_is_backed_up_when_it_is_whole() {
    let (dir, objects) = (TempDir::new(), plain());
    let gated = Gated::shut(objects.clone());
    let second = Arc::new(Objects::default());
    let options = OpenOptions {
        backup: Some(BackupOptions {
            store: Some(second.clone()),
            ..BackupOptions::new("/second")
        }),
        ..OpenOptions::at(&dir.0)
    };
    let (cluster, _) =
        Cluster::restore_lazily(options, &from(gated.clone()), &RestoreAt::Latest, &|_| {
            false
        })
        .unwrap();
    let (table, large) = (accounts(&cluster), bulky(&cluster));
    for id in 0..20 {
        put(&cluster, &table, &[(ROWS + id, id), (id, id + 1)]).unwrap();
        put_bulk(&cluster, &large, LARGE + id).unwrap();
    }
    // Create new blobs while others are still being restored.
    let later = later_table(&cluster);
    let mut load = cluster.bulk_load(&later, 1 << 20, &never).unwrap();
    (0..LATER).for_each(|id| load.push(&common::row(id, id), &never).unwrap());
    load.finish(&never).unwrap();
    cluster.flush_now().unwrap();
    assert!(!cluster.restore_status().unwrap().complete);
    assert_eq!(cluster.backup_status().unwrap().restorable, None);
    let check = |cluster: &Cluster| {
        let (table, large) = (accounts(cluster), bulky(cluster));
        cluster.engine().evict_all();
        for id in 0..20 {
            assert_eq!(balance(cluster, &table, ROWS + id).unwrap(), Some(id));
            assert_eq!(balance(cluster, &table, id).unwrap(), Some(id + 1));
        }
        let ids = (0..LARGE + 20).chain((1000..1000 + LOADED).step_by(7));
        ids.for_each(|id| assert!(has_bulk(cluster, &large, id), "row {id}"));
        let later = later_table(cluster);
        (0..LATER).step_by(50).for_each(|id| {
            assert_eq!(balance(cluster, &later, id).unwrap(), Some(id));
        });
    };
    check(&cluster);
    gated.open();
    cluster.restore_wait(Some(WITHIN), &never).unwrap();
    cluster.backup_wait(None, WITHIN, &never).unwrap();
    cluster.close().unwrap();
    let again = TempDir::new();
    let (restored, _) = Cluster::restore_lazily(
        OpenOptions::at(&again.0),
        &from(second),
        &RestoreAt::Latest,
        &|_| false,
    )
    .unwrap();
    check(&restored);
    drop(restored);
    check(&Cluster::open(OpenOptions::at(&dir.0)).unwrap());
}

#[test]
fn the_key_is_asked_for_again() {
    let (dir, objects) = (TempDir::new(), Arc::new(Objects::default()));
    let keyed = |store: Arc<dyn BackupStore>| BackupOptions {
        key: Some(BackupKey::new(&[3; 32]).unwrap()),
        ..from(store)
    };
    backed_up(keyed(objects.clone()));
    let gated = Gated::shut(objects.clone());
    let (cluster, _) = Cluster::restore_lazily(
        OpenOptions::at(&dir.0),
        &keyed(gated),
        &RestoreAt::Latest,
        &|_| false,
    )
    .unwrap();
    cluster.close().unwrap();
    let refused = reopen(&dir.0, objects.clone()).map(drop);
    assert!(
        matches!(
            refused,
            Err(Error::InvalidOption {
                option: "restore_key",
                ..
            })
        ),
        "{refused:?}"
    );
    let cluster = Cluster::open(OpenOptions {
        restore: Some(keyed(objects)),
        ..OpenOptions::at(&dir.0)
    })
    .unwrap();
    cluster.restore_wait(Some(WITHIN), &never).unwrap();
    check(&cluster);
}

/// Like a full restore, a lazy restore that fails before the cluster opens leaves nothing behind.
#[test]
fn a_restore_that_fails_before_it_opens_leaves_nothing() {
    let objects = plain();
    let plan =
        Cluster::explain_restore(&from(objects.clone()), &RestoreAt::Latest, &never).unwrap();
    let layer = plan
        .objects
        .iter()
        .find(|o| o.name.starts_with("log/"))
        .unwrap();
    let sound = objects.objects.lock().unwrap().remove(&layer.name).unwrap();
    let dir = TempDir::new();
    let restore = || {
        Cluster::restore_lazily(
            OpenOptions::at(&dir.0),
            &from(objects.clone()),
            &RestoreAt::Latest,
            &|_| false,
        )
    };
    let error = restore().map(drop).unwrap_err();
    assert!(matches!(error, Error::Backup { .. }), "{error}");
    assert!(error.to_string().contains(&layer.name), "{error}");
    assert!(!dir.0.exists());
    objects
        .objects
        .lock()
        .unwrap()
        .insert(layer.name.clone(), sound);
    check(&restore().unwrap().0);
}

/// A restore fails up front if six copies do not fit. If the disk fills later, reads report that.
#[test]
fn a_full_disk_is_reported_before_and_during_a_restore() {
    let (objects, disk) = (plain(), MemDisk::faulty());
    let restore = |store: Arc<dyn BackupStore>| {
        let (options, to) = (OpenOptions::at("/c"), RestoreAt::Latest);
        Cluster::restore_lazily_on(options, Arc::new(disk.clone()), &from(store), &to)
    };
    disk.set_capacity(Some(8 << 20));
    let error = restore(objects.clone()).map(drop).unwrap_err();
    assert!(matches!(error, Error::DiskFull { .. }), "{error}");
    disk.set_capacity(None);
    let gated = Gated::shut(objects);
    let (cluster, _) = restore(gated.clone()).unwrap();
    let large = bulky(&cluster);
    disk.set_capacity(Some(disk.used_bytes()));
    gated.open();
    let mut full = 0;
    for id in (0..LARGE).chain((1000..1000 + LOADED).step_by(101)) {
        match read(&cluster, &large, id) {
            Ok(found) => assert!(found, "row {id}"),
            Err(Error::DiskFull { .. }) => full += 1,
            Err(error) => panic!("row {id}: {error}"),
        }
    }
    assert!(full > 10, "{full}");
    assert!(cluster.restore_wait(Some(WITHIN), &never).is_err());
    let told = cluster.restore_status().unwrap().last_error.unwrap();
    assert!(told.contains("no space left"), "{told}");
    disk.set_capacity(None);
    cluster.restore_wait(Some(WITHIN), &never).unwrap();
    check(&cluster);
    assert_eq!(states(&cluster), [NodeState::Healthy; 6]);
}

/// A node that was out of space copies its files from the other five before the restore counts as complete.
#[test]
fn a_node_without_room_gets_its_files_from_the_others() {
    let (dir, objects) = (TempDir::new(), plain());
    let disk = moody(Arc::new(OsDisk), node_dir(&dir, 4).join("blobs"));
    let gated = Gated::shut(objects.clone());
    let options = OpenOptions {
        rebuild_after: Duration::MAX,
        ..OpenOptions::at(&dir.0)
    };
    let to = RestoreAt::Latest;
    let (cluster, _) =
        Cluster::restore_lazily_on(options, disk.clone(), &from(gated.clone()), &to).unwrap();
    disk.full.store(true, std::sync::atomic::Ordering::Release);
    check(&cluster);
    gated.open();
    let error = cluster
        .restore_wait(Some(WITHIN), &never)
        .unwrap_err()
        .to_string();
    let status = cluster.restore_status().unwrap();
    assert!(
        error.contains("no space left") && error.contains("node5"),
        "{error}"
    );
    assert_eq!((status.complete, status.bytes), (false, status.total_bytes));
    disk.full.store(false, std::sync::atomic::Ordering::Release);
    objects.objects.lock().unwrap().clear();
    cluster.restore_wait(Some(WITHIN), &never).unwrap();
    cluster.close().unwrap();
    // Keep only three nodes, including the one that was out of space.
    for gone in [0, 1, 2] {
        common::remove_dir(node_dir(&dir, gone));
    }
    let cluster = Cluster::open(OpenOptions::at(&dir.0)).unwrap();
    check(&cluster);
    drop(cluster);
    let blobs = |node| {
        files(&node_dir(&dir, node))
            .iter()
            .filter(|p| p.to_string_lossy().contains("blob-"))
            .count()
    };
    assert!(blobs(3) > 0 && blobs(4) == blobs(3));
}
