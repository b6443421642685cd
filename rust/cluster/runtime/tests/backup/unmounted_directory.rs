//! A manifest never names an object that was uploaded while the backup directory was unmounted.
//!
//! Such an object lands in the bare mount point. If the directory is remounted and the next manifest lists the object,
//! the backup looks healthy but cannot be restored.

use std::ops::Range;
use std::sync::Arc;

use aurora_runtime::{
    BackupOptions, BackupStore, Cluster, ObjectStoreError, OpenOptions, Pieces, RestoreAt,
};

use crate::common::{TempDir, WITHIN, accounts, balance, never, put, small};
use crate::objects::Objects;

/// A directory that is unmounted during the first upload below `prefix`.
#[derive(Debug, Default)]
struct Away {
    prefix: &'static str,
    mounted: Objects,
    beneath: Objects,
}

impl Away {
    fn target(&self, name: &str) -> &Objects {
        match name.starts_with(self.prefix) && self.beneath.names("").is_empty() {
            true => &self.beneath,
            false => &self.mounted,
        }
    }
}

impl BackupStore for Away {
    fn put(&self, name: &str, bytes: Vec<u8>, create_only: bool) -> Result<(), ObjectStoreError> {
        self.target(name).put(name, bytes, create_only)
    }

    fn put_pieces(&self, name: &str, pieces: &mut Pieces<'_>) -> Result<(), ObjectStoreError> {
        self.target(name).put_pieces(name, pieces)
    }

    fn get(&self, name: &str) -> Result<Vec<u8>, ObjectStoreError> {
        self.mounted.get(name)
    }

    fn get_range(&self, name: &str, range: Range<u64>) -> Result<Vec<u8>, ObjectStoreError> {
        self.mounted.get_range(name, range)
    }

    fn size(&self, name: &str) -> Result<Option<u64>, ObjectStoreError> {
        self.mounted.size(name)
    }

    fn list(&self, prefix: &str) -> Result<Vec<String>, ObjectStoreError> {
        self.mounted.list(prefix)
    }

    fn delete(&self, name: &str) -> Result<(), ObjectStoreError> {
        self.mounted.delete(name)
    }
}

fn is_restored_after_losing(prefix: &'static str) {
    let dir = TempDir::new();
    // So that the first base has a layer.
    accounts(&Cluster::open(small(&dir)).unwrap());
    let store = Arc::new(Away {
        prefix,
        ..Away::default()
    });
    let backup = BackupOptions {
        store: Some(store.clone()),
        ..BackupOptions::new("/objects")
    };
    let options = OpenOptions {
        backup: Some(backup.clone()),
        ..small(&dir)
    };
    let cluster = Cluster::open(options).unwrap();
    for value in [1, 2] {
        put(&cluster, &accounts(&cluster), &[(1, value)]).unwrap();
        cluster.backup_wait(None, WITHIN, &never).unwrap();
    }
    cluster.close().unwrap();
    assert_eq!(store.beneath.names("").len(), 1);
    let (restored, _) =
        Cluster::restore(OpenOptions::memory(), &backup, &RestoreAt::Latest).unwrap();
    assert_eq!(
        balance(&restored, &accounts(&restored), 1).unwrap(),
        Some(2)
    );
}

#[test]
fn a_layer_of_a_base_is_uploaded_again() {
    is_restored_after_losing("base/");
}

#[test]
fn a_range_of_the_log_is_uploaded_again() {
    is_restored_after_losing("log/");
}
