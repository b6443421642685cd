//! A blocking call polls its interrupt with no lock held.

use std::cell::Cell;
use std::time::Duration;

use aurora_os::error::Error;
use aurora_page::Lsn;
use aurora_volume::options::OpenOptions;

use crate::testing::ids;
use crate::{Cluster, Target};

/// A lock timeout that only a deadlock reaches.
const LIMIT: Duration = Duration::from_secs(60);

fn create(cluster: &Cluster, table: &str) -> Lsn {
    let now_us = cluster.now_us();
    let made = cluster.run(&|| false, |engine| {
        engine.create_table(table, ids(), false, now_us)
    });
    made.unwrap().1.unwrap().lsn
}

/// Runs `work` while a commit is in flight. The commit cannot become durable until `work` returns.
fn with_commit_in_flight(work: impl FnOnce(&Cluster)) {
    let cluster = Cluster::open(OpenOptions {
        // Prevents an automatic failover.
        detection: Duration::from_secs(3600),
        ..OpenOptions::memory()
    })
    .unwrap();
    let nothing_is_sent = || {
        create(&cluster, "in_flight");
        work(&cluster);
        Err::<Lsn, ()>(())
    };
    let volume = &cluster.parts().volume;
    let crashes = volume.commit_before_crash(false, nothing_is_sent, |lsn| *lsn);
    assert!(crashes.is_err());
    let lsn = create(&cluster, "after");
    cluster.wait_durable(lsn, &|| false).unwrap();
}

/// Polling the interrupt under the manifest lock would deadlock with a thread that holds the GIL and reads the
/// status.
#[test]
fn a_backtrack_polls_its_interrupt_without_locks() {
    with_commit_in_flight(|cluster| {
        let parts = cluster.parts();
        let interrupt = || {
            assert!(parts.storage.meta.try_lock_for(LIMIT).is_some());
            assert!(parts.instances.changing.try_lock_for(LIMIT).is_some());
            true
        };
        let ended = cluster.backtrack(&Target::Lsn(cluster.vdl()), false, &interrupt);
        assert!(matches!(ended, Err(Error::Interrupted)), "{ended:?}");
    });
}

/// Ctrl-C must work while a failover waits for commits that do not become durable.
#[test]
fn a_failover_that_waits_for_commits_can_be_ended() {
    with_commit_in_flight(|cluster| {
        for forced in [false, true] {
            let ended = cluster.failover(None, forced, &|| true);
            assert!(matches!(ended, Err(Error::Interrupted)), "{ended:?}");
            assert!(cluster.writer().is_writer());
        }
    });
}

/// Polling the interrupt under the instances' lock would deadlock a signal handler that closes the cluster.
#[test]
fn an_interrupt_handler_may_close_the_cluster_during_a_failover() {
    let cluster = Cluster::open(OpenOptions {
        replicas: 1,
        ..OpenOptions::memory()
    })
    .unwrap();
    cluster.instance("instance-2").unwrap().pause(true);
    let not_shown = create(&cluster, "not_shown");
    cluster.wait_durable(not_shown, &|| false).unwrap();
    let asked = Cell::new(0);
    let close = || {
        asked.set(asked.get() + 1);
        cluster.close().unwrap();
        false
    };
    let ended = cluster.failover(Some("instance-2"), false, &close);
    assert!(matches!(ended, Err(Error::Interrupted)), "{ended:?}");
    assert!(asked.get() > 0);
}
