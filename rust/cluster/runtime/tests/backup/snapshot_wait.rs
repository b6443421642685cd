//! A wait for the backup includes new snapshots and their table proofs.
//!
//! A snapshot creates no commit, so a wait or a close that considered only commits could miss the snapshot or its
//! proofs. A restore drill would then compare nothing and report success.

use crate::common::{self, WITHIN};
use crate::gated::Gated;
use crate::objects::Objects;

use std::sync::Arc;

use aurora_runtime::{BackupOptions, Cluster, Error, OpenOptions, RestoreAt, TableChecksum};
use common::{TempDir, accounts, never, put, small};

fn at(objects: &Arc<Objects>) -> BackupOptions {
    BackupOptions {
        store: Some(objects.clone()),
        ..BackupOptions::new("/objects")
    }
}

/// The table proofs that the backup holds for a snapshot.
fn counted(objects: &Arc<Objects>, snapshot: &str) -> Result<Option<Vec<TableChecksum>>, Error> {
    let moment = RestoreAt::Snapshot(snapshot.into());
    Cluster::explain_restore(&at(objects), &moment, &never).map(|plan| plan.tables)
}

#[test]
fn a_backup_that_was_waited_for_has_snapshots_and_their_proofs() {
    let (dir, objects) = (TempDir::new(), Arc::new(Objects::default()));
    let gate = Gated::shut(objects.clone());
    gate.open();
    let backup = BackupOptions {
        store: Some(gate.clone()),
        ..at(&objects)
    };
    let cluster = Cluster::open(OpenOptions {
        backup: Some(backup),
        ..small(&dir)
    })
    .unwrap();
    let table = accounts(&cluster);
    put(&cluster, &table, &[(1, 1)]).unwrap();
    cluster.backup_wait(None, WITHIN, &never).unwrap();
    // The store is blocked until the wait polls this callback.
    let waited_for = || {
        gate.open();
        false
    };
    let proof = vec![TableChecksum {
        name: "accounts".into(),
        rows: 1,
        digest: "0".repeat(32),
    }];

    gate.shut_for_all();
    cluster.snapshot("kept").unwrap();
    cluster.backup_wait(None, WITHIN, &waited_for).unwrap();
    assert_eq!(counted(&objects, "kept").unwrap(), None);

    gate.shut_for_all();
    cluster.record_tables("kept", proof.clone()).unwrap();
    cluster.backup_wait(None, WITHIN, &waited_for).unwrap();
    assert_eq!(counted(&objects, "kept").unwrap(), Some(proof.clone()));

    gate.shut_for_all();
    cluster.delete_snapshot("kept").unwrap();
    cluster.snapshot("last").unwrap();
    cluster.record_tables("last", proof.clone()).unwrap();
    cluster.close_unless(&waited_for).unwrap();
    assert_eq!(counted(&objects, "last").unwrap(), Some(proof));
    assert!(matches!(
        counted(&objects, "kept"),
        Err(Error::UnknownSnapshot { .. })
    ));
}
