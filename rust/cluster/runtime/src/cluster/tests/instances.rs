//! The stored list of instances, and the events of a change of writer.

use std::sync::Arc;
use std::time::Duration;

use aurora_instance::instance::set::ReplicaSpec;
use aurora_store::MemDisk;
use aurora_volume::options::OpenOptions;
use parking_lot::Mutex;

use crate::Cluster;

#[test]
fn a_list_that_cannot_be_read_is_noted_and_stays_until_something_changes() {
    let disk = Arc::new(MemDisk::new());
    let open = || Cluster::open_on(OpenOptions::at("/cluster"), disk.clone()).unwrap();
    let found = |cluster: &Cluster| {
        let events = cluster.events();
        let unread = events
            .iter()
            .filter(|e| e.what == "instance list unreadable");
        (unread.count(), cluster.instances().len())
    };
    let cluster = open();
    let parts = cluster.parts();
    let edited = parts
        .storage
        .edit(|m| Ok(m.with_config("roster", "of a later version")));
    edited.unwrap();
    cluster.close().unwrap();
    let cluster = open();
    assert_eq!(found(&cluster), (1, 1));
    cluster.close().unwrap();
    let cluster = open();
    assert_eq!(found(&cluster), (2, 1));
    cluster.add_replica(ReplicaSpec::default()).unwrap();
    cluster.close().unwrap();
    assert_eq!(found(&open()), (2, 2));
}

/// Events must be in causal order: the crash, the failover, and only then writes at the new writer.
#[test]
fn a_crash_is_noted_before_anybody_takes_over_and_a_failover_with_it() {
    let cluster = Cluster::open(OpenOptions {
        // Prevents an automatic failover.
        detection: Duration::from_secs(3600),
        ..OpenOptions::memory()
    })
    .unwrap();
    let (parts, recorded) = (cluster.parts(), Arc::new(Mutex::new(Vec::new())));
    let (seen, by) = (Arc::downgrade(&parts.instances), recorded.clone());
    let witness = move |what: &str| {
        let Some(instances) = seen.upgrade() else {
            return;
        };
        let nobody_changes = instances.changing.is_locked();
        let nobody_meets_the_writer = instances.is_writer_locked();
        let event = (what.to_owned(), nobody_changes, nobody_meets_the_writer);
        by.lock().push(event);
    };
    assert!(parts.storage.events.set_witness(Box::new(witness)));
    cluster.crash_writer().unwrap();
    cluster.failover(None, true, &|| false).unwrap();
    let crash = ("writer crashed".to_owned(), true, false);
    let failover = ("failover".to_owned(), true, true);
    assert_eq!(*recorded.lock(), [crash, failover]);
}
