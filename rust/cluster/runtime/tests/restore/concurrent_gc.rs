//! Restores whose objects are garbage collected before they have been downloaded.

use crate::common::{self, WITHIN};
use crate::objects;

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use aurora_runtime::{
    BackupOptions, BackupStore, Cluster, ObjectStoreError, OpenOptions, Pieces, RestoreAt,
};

use common::{TempDir, accounts, balance, eventually, never, put, small};
use objects::Objects;

/// A store that shows an old state until the first data object is read, and the current state from then on.
#[derive(Debug)]
struct Aging {
    before: Objects,
    now: Arc<Objects>,
    is_now: AtomicBool,
}

impl Aging {
    fn new(before: &BTreeMap<String, Vec<u8>>, now: &Arc<Objects>) -> Arc<Aging> {
        let store = Aging {
            before: Objects::default(),
            now: now.clone(),
            is_now: AtomicBool::new(false),
        };
        store.before.objects.lock().unwrap().clone_from(before);
        Arc::new(store)
    }

    fn at(&self, name: &str) -> &Objects {
        if name.starts_with("log/") || name.starts_with("base/") {
            self.is_now.store(true, Ordering::Relaxed);
        }
        match self.is_now.load(Ordering::Relaxed) {
            true => &self.now,
            false => &self.before,
        }
    }
}

impl BackupStore for Aging {
    fn put(&self, name: &str, bytes: Vec<u8>, create_only: bool) -> Result<(), ObjectStoreError> {
        self.at(name).put(name, bytes, create_only)
    }

    fn put_pieces(&self, name: &str, pieces: &mut Pieces<'_>) -> Result<(), ObjectStoreError> {
        self.at(name).put_pieces(name, pieces)
    }

    fn get(&self, name: &str) -> Result<Vec<u8>, ObjectStoreError> {
        self.at(name).get(name)
    }

    fn get_range(&self, name: &str, range: Range<u64>) -> Result<Vec<u8>, ObjectStoreError> {
        self.at(name).get_range(name, range)
    }

    fn size(&self, name: &str) -> Result<Option<u64>, ObjectStoreError> {
        self.at(name).size(name)
    }

    fn list(&self, prefix: &str) -> Result<Vec<String>, ObjectStoreError> {
        self.at(prefix).list(prefix)
    }

    fn delete(&self, name: &str) -> Result<(), ObjectStoreError> {
        self.at(name).delete(name)
    }
}

/// A slow restore must continue when a log range that it needs has been merged into a larger one and deleted.
#[test]
fn a_restore_goes_on_with_what_has_taken_the_place_of_deleted_objects() {
    let (dir, objects) = (TempDir::new(), Arc::new(Objects::default()));
    let at = |store: Arc<dyn BackupStore>| BackupOptions {
        store: Some(store),
        delete_after: Duration::ZERO,
        ..BackupOptions::new("/objects")
    };
    let options = OpenOptions {
        backup: Some(at(objects.clone())),
        ..small(&dir)
    };
    let cluster = Cluster::open(options).unwrap();
    let table = accounts(&cluster);
    let commit = |n: i64| {
        put(&cluster, &table, &[(1, n)]).unwrap();
        cluster.backup_wait(None, WITHIN, &never).unwrap();
    };
    (1..=8).for_each(commit);
    let before = objects.objects.lock().unwrap().clone();
    let ranges = objects.names("log/");
    assert!(!ranges.is_empty());
    let mut n = 8;
    eventually("the log is merged, and its parts deleted", || {
        n += 1;
        commit(n);
        let now = objects.names("log/");
        !ranges.iter().any(|range| now.contains(range))
    });
    cluster.close().unwrap();

    let (to, target) = (RestoreAt::Latest, TempDir::new());
    let store = || at(Aging::new(&before, &objects));
    let (whole, _) = Cluster::restore(OpenOptions::memory(), &store(), &to).unwrap();
    let options = OpenOptions::at(&target.0);
    let (at_once, _) = Cluster::restore_lazily(options, &store(), &to, &|_| false).unwrap();
    for restored in [whole, at_once] {
        let table = accounts(&restored);
        assert_eq!(balance(&restored, &table, 1).unwrap(), Some(8));
    }
}
