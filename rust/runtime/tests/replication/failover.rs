//! Failover: planned, forced, after a crash, again and again under load; with every acknowledged commit looked at.

use crate::common;

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, Barrier, Once};
use std::time::Duration;

use aurora_engine::{EngineError, LockWaiting, Mode, Role, Table, Txn};
use aurora_runtime::{Cluster, CommitCrash, Error, OpenOptions, ReplicaSpec};
use common::{WITHIN, accounts, balance, eventually, never, put, row};

fn open(replicas: usize) -> (Cluster, Arc<Table>) {
    open_with(replicas, Duration::from_millis(50))
}

fn open_with(replicas: usize, detection: Duration) -> (Cluster, Arc<Table>) {
    let cluster = Cluster::open(OpenOptions {
        replicas,
        detection,
        ..OpenOptions::memory()
    })
    .unwrap();
    let table = accounts(&cluster);
    (cluster, table)
}

/// A transaction that changes the first row, and at whose commit the writer is to crash: nothing of it reaches storage.
fn begin_with_a_crash(cluster: &Cluster, table: &Arc<Table>) -> Txn {
    let mut txn = cluster.run(&never, |e| e.begin(Mode::ReadWrite)).unwrap();
    cluster
        .run(&never, |e| e.upsert(&mut txn, table, row(1, 2)))
        .unwrap();
    cluster.crash_writer_at_commit(CommitCrash::Lost).unwrap();
    txn
}

fn writer(cluster: &Cluster) -> String {
    cluster.writer().name().to_owned()
}

#[test]
fn a_planned_failover_keeps_the_cache_and_swaps_the_roles() {
    let (cluster, table) = open(2);
    put(
        &cluster,
        &table,
        &(0..500).map(|id| (id, id)).collect::<Vec<_>>(),
    )
    .unwrap();
    let target = cluster.instance("instance-3").unwrap();
    cluster
        .wait_shown(&target, cluster.vdl(), None, &never)
        .unwrap();
    let txn = cluster
        .run_on(&target, &never, |e| e.begin(Mode::ReadOnly { at: None }))
        .unwrap();
    for id in 0..500 {
        let key = table.key(&[aurora_page::Value::Int(id)]).unwrap();
        cluster
            .run_on(&target, &never, |e| e.get(&txn, &table, &key))
            .unwrap();
    }
    let misses = target.cache_stats().misses;
    let done = cluster.failover(Some("instance-3"), false, &never).unwrap();
    assert_eq!(
        (done.from.as_str(), done.to.as_str()),
        ("instance-1", "instance-3")
    );
    assert_eq!(writer(&cluster), "instance-3");
    for id in 0..500 {
        assert_eq!(balance(&cluster, &table, id).unwrap(), Some(id));
    }
    assert_eq!(target.cache_stats().misses, misses, "the cache was kept");
    let commit = put(&cluster, &table, &[(1, -1)]).unwrap();
    // The old writer and the other replica follow the new one.
    for name in ["instance-1", "instance-2"] {
        let replica = cluster.instance(name).unwrap();
        cluster
            .wait_shown(&replica, commit.lsn, Some(WITHIN), &never)
            .unwrap();
        let refused = cluster.run_on(&replica, &never, |e| e.begin(Mode::ReadWrite));
        assert!(matches!(
            refused,
            Err(Error::Engine(EngineError::ReadOnlyInstance { writer })) if writer == "instance-3"
        ));
    }
    let events = cluster.events();
    let last = events.last().unwrap();
    assert_eq!((&*last.what, last.who.as_str()), ("failover", "instance-3"));
    assert_eq!(last.took, Some(done.gap));
    assert!(matches!(
        cluster.failover(Some("instance-3"), false, &never),
        Err(Error::InvalidOption { option: "to", .. })
    ));
}

/// A transaction that is open goes on at the new writer with its locks, and is told of a conflict that it could have had at
/// the old one.
#[test]
fn an_open_transaction_survives_a_planned_failover() {
    let (cluster, table) = open(1);
    put(&cluster, &table, &[(1, 1), (2, 2)]).unwrap();
    let mut quiet = cluster.run(&never, |e| e.begin(Mode::ReadWrite)).unwrap();
    cluster
        .run(&never, |e| e.upsert(&mut quiet, &table, row(1, 10)))
        .unwrap();
    let mut late = cluster.run(&never, |e| e.begin(Mode::ReadWrite)).unwrap();
    let key = |id: i64| table.key(&row(id, 0)[..1]).unwrap();
    cluster
        .run(&never, |e| e.get(&late, &table, &key(2)))
        .unwrap();
    put(&cluster, &table, &[(2, 3)]).unwrap();
    cluster.failover(None, false, &never).unwrap();
    let locked = cluster.run(&never, |e| {
        e.get_for_update(&mut late, &table, &key(1), LockWaiting::NoWait)
    });
    assert!(matches!(
        locked,
        Err(Error::Engine(EngineError::LockNotAvailable { holder, .. })) if holder == quiet.id()
    ));
    let now = cluster.now_us();
    let commit = cluster
        .run(&never, |e| e.commit(&mut quiet, now, None))
        .unwrap();
    cluster.wait_durable(commit.lsn, &never).unwrap();
    let conflict = cluster.run(&never, |e| e.upsert(&mut late, &table, row(2, 20)));
    assert!(matches!(
        conflict,
        Err(Error::Engine(EngineError::WriteConflict { .. }))
    ));
    assert_eq!(balance(&cluster, &table, 1).unwrap(), Some(10));
    assert_eq!(balance(&cluster, &table, 2).unwrap(), Some(3));
}

#[test]
fn a_crashed_writer_is_found_and_replaced_by_the_lowest_tier() {
    let (cluster, table) = open(1);
    for (name, tier, class) in [("big", 3, "xlarge"), ("first", 0, "small")] {
        let spec = ReplicaSpec {
            name: Some(name.into()),
            tier: Some(tier),
            class: Some(class.into()),
            region: None,
        };
        cluster.add_replica(spec).unwrap();
    }
    put(&cluster, &table, &[(1, 1)]).unwrap();
    let old = cluster.writer();
    old.crash();
    // Who writes meanwhile waits, and goes on.
    put(&cluster, &table, &[(1, 2)]).unwrap();
    assert_eq!(writer(&cluster), "first");
    assert_eq!(balance(&cluster, &table, 1).unwrap(), Some(2));
    eventually("the crashed one is made anew and follows", || {
        let again = cluster.instance("instance-1");
        again.is_ok_and(|again| again.readable() == cluster.vdl() && !again.is_crashed())
    });
    // The old one is fenced, and says so.
    let refused = cluster.run(&never, |_| old.begin(Mode::ReadWrite));
    assert!(refused.is_err() || !old.is_writer());
    assert!(matches!(
        old.begin(Mode::ReadWrite),
        Err(aurora_engine::Stop::Failed(EngineError::WriterMoved { writer: Some(by), .. })) if by == "first"
    ));
    cluster.set_choose(Some(Arc::new(|_| Some("big".into()))));
    // On a busy machine, even a fast policy can miss its time limit.
    let ignored = || {
        let events = cluster.events();
        events.iter().filter(|e| e.what == "policy ignored").count()
    };
    eventually("the policy answers in time", || {
        if writer(&cluster) != "first" {
            cluster.failover(Some("first"), false, &never).unwrap();
        }
        let before = ignored();
        cluster.failover(None, true, &never).unwrap();
        ignored() == before
    });
    assert_eq!(writer(&cluster), "big");
    // A policy that does not answer in time is not waited for.
    let failed_over = Arc::new(Barrier::new(2));
    let gate = failed_over.clone();
    cluster.set_choose(Some(Arc::new(move |_| {
        gate.wait();
        Some("instance-2".into())
    })));
    cluster.failover(None, false, &never).unwrap();
    failed_over.wait();
    assert_eq!(writer(&cluster), "first");
}

#[test]
fn without_a_replica_the_writer_is_made_anew() {
    let (cluster, table) = open(0);
    put(&cluster, &table, &[(1, 1)]).unwrap();
    cluster.writer().crash();
    put(&cluster, &table, &[(1, 2)]).unwrap();
    assert_eq!(writer(&cluster), "instance-1");
    assert_eq!(balance(&cluster, &table, 1).unwrap(), Some(2));
    assert!(
        cluster
            .events()
            .iter()
            .any(|event| event.what == "failover")
    );
    cluster.failover(None, false, &never).unwrap();
    put(&cluster, &table, &[(1, 3)]).unwrap();
    assert_eq!(balance(&cluster, &table, 1).unwrap(), Some(3));
}

#[test]
fn a_crashed_replica_is_made_anew() {
    let (cluster, table) = open(2);
    let crashed = cluster.instance("instance-2").unwrap();
    crashed.crash();
    eventually("the replica is made anew", || {
        cluster
            .events()
            .iter()
            .any(|event| event.what == "replica restarted")
    });
    let commit = put(&cluster, &table, &[(1, 1)]).unwrap();
    let again = cluster.instance("instance-2").unwrap();
    cluster
        .wait_shown(&again, commit.lsn, Some(WITHIN), &never)
        .unwrap();
}

/// Under load from several threads: every commit that was acknowledged is there, and nobody is told of an error that a retry does
/// not mend.
#[test]
fn failovers_in_a_row_lose_nothing() {
    let (cluster, table) = open(3);
    let (done, rows) = (AtomicBool::new(false), AtomicUsize::new(0));
    let told = std::thread::scope(|scope| {
        let running = common::StopOnDrop(&done);
        let writers: Vec<_> = (0..3_i64)
            .map(|thread| {
                let (cluster, table, done, rows) = (&cluster, &table, &done, &rows);
                scope.spawn(move || {
                    let mut told = BTreeMap::new();
                    let mut n = 0_i64;
                    while !done.load(Ordering::Acquire) {
                        n += 1;
                        let id = thread * 1000 + n % 50;
                        match put(cluster, table, &[(id, n)]) {
                            Ok(_) => {
                                let is_new = told.insert(id, n).is_none();
                                rows.fetch_add(usize::from(is_new), Ordering::Relaxed);
                            }
                            Err(Error::Engine(error)) => assert!(
                                matches!(error.class(), aurora_engine::ErrorClass::Retry),
                                "{error}"
                            ),
                            Err(error) => panic!("{error}"),
                        }
                    }
                    told
                })
            })
            .collect();
        for round in 0..60_usize {
            // On a busy machine the failovers would be over before much was written.
            eventually("the writers keep up", || {
                rows.load(Ordering::Relaxed) >= 2 * round
            });
            match round % 3 {
                0 => drop(cluster.failover(None, false, &never).unwrap()),
                1 => drop(cluster.failover(None, true, &never).unwrap()),
                _ => {
                    let writer = cluster.writer();
                    writer.crash();
                    eventually("another one writes", || {
                        !Arc::ptr_eq(&writer, &cluster.writer()) && cluster.writer().is_writer()
                    });
                }
            }
        }
        drop(running);
        writers
            .into_iter()
            .flat_map(|writer| writer.join().unwrap())
            .collect::<Vec<_>>()
    });
    assert!(told.len() > 100);
    for (id, n) in told {
        assert_eq!(balance(&cluster, &table, id).unwrap(), Some(n), "row {id}");
    }
    let failovers = cluster
        .events()
        .iter()
        .filter(|event| event.what == "failover")
        .count();
    assert!(failovers >= 60, "{failovers}");
}

/// A replica crashes, and before its silence is found another instance becomes the writer. That told every replica whom it follows
/// now, and so made a living one of the dead one: it beat again, and its thread was gone. It was never made anew, and its readers
/// saw the same moment for ever. Found by failovers that overlap, in `tests/replication/test_repeated_failovers.py`.
#[test]
fn a_failover_does_not_bring_a_crashed_replica_back() {
    let (cluster, table) = open_with(2, Duration::from_millis(300));
    put(&cluster, &table, &[(1, 1)]).unwrap();
    let crashed = cluster.instance("instance-2").unwrap();
    crashed.crash();
    cluster.failover(Some("instance-3"), false, &never).unwrap();
    assert!(crashed.is_crashed());
    let commit = put(&cluster, &table, &[(1, 2)]).unwrap();
    eventually("it is made anew, and follows", || {
        let again = cluster.instance("instance-2").unwrap();
        !Arc::ptr_eq(&again, &crashed) && again.readable() >= commit.lsn
    });
}

/// A planned failover asked a writer that had crashed, and was not found silent yet, for what it knew, and believed it. Of one that
/// broke down within a change nothing is to be believed: the failover is a forced one then, and the writer is made anew.
#[test]
fn a_planned_failover_does_not_believe_a_writer_that_has_crashed() {
    let (cluster, table) = open_with(1, Duration::from_secs(60));
    put(&cluster, &table, &[(1, 1)]).unwrap();
    let old = cluster.writer();
    let mut open = cluster.run(&never, |e| e.begin(Mode::ReadWrite)).unwrap();
    let key = table.key(&row(1, 0)[..1]).unwrap();
    cluster.run(&never, |e| e.get(&open, &table, &key)).unwrap();
    put(&cluster, &table, &[(1, 2)]).unwrap();
    old.crash();
    cluster.failover(None, false, &never).unwrap();
    assert_eq!(writer(&cluster), "instance-2");
    let again = cluster.instance("instance-1").unwrap();
    assert!(
        !Arc::ptr_eq(&again, &old),
        "it has no part in what comes after"
    );
    let commit = put(&cluster, &table, &[(2, 3)]).unwrap();
    cluster
        .wait_shown(&again, commit.lsn, Some(WITHIN), &never)
        .unwrap();
    // Nobody knows any more whether the row has changed since: with a hand-over it would be a conflict.
    let refused = cluster.run(&never, |e| e.upsert(&mut open, &table, row(1, 10)));
    assert!(
        matches!(
            refused,
            Err(Error::Engine(EngineError::SnapshotTooOld { .. }))
        ),
        "{refused:?}"
    );
}

/// A planned failover to a replica that had crashed waited ten seconds for it to catch up, and all that time nobody could make it
/// anew: that waits until the failover is over.
#[test]
fn a_crashed_replica_is_no_target() {
    let (cluster, table) = open_with(2, Duration::from_secs(60));
    put(&cluster, &table, &[(1, 1)]).unwrap();
    let target = cluster.instance("instance-2").unwrap();
    // It is behind, so a wait for it would end in `ReplicaLag`.
    target.pause(true);
    put(&cluster, &table, &[(2, 1)]).unwrap();
    target.crash();
    for forced in [false, true] {
        let refused = cluster.failover(Some("instance-2"), forced, &never);
        assert!(
            matches!(&refused, Err(Error::InvalidOption { option: "to", got, .. }) if got.contains("crashed")),
            "{refused:?}"
        );
    }
    assert_eq!(writer(&cluster), "instance-1");
    put(&cluster, &table, &[(1, 2)]).unwrap();
}

/// While a planned failover waits for its target to catch up, the writer dies. What was planned for ten seconds is done at once then:
/// found silent or not, the writer would be replaced only after the wait, for one failover follows another.
#[test]
fn a_writer_that_dies_while_its_target_catches_up_is_replaced_at_once() {
    let (cluster, table) = open_with(1, Duration::from_millis(50));
    let target = cluster.instance("instance-2").unwrap();
    target.pause(true);
    put(&cluster, &table, &[(1, 1)]).unwrap();
    let old = cluster.writer();
    // The wait polls for an interrupt. If it went on after the crash, it would end in `ReplicaLag`.
    let crashed = Once::new();
    let crash_during_the_wait = || {
        crashed.call_once(|| old.crash());
        false
    };
    cluster
        .failover(Some("instance-2"), false, &crash_during_the_wait)
        .unwrap();
    assert!(crashed.is_completed(), "the failover waited for its target");
    assert_eq!(writer(&cluster), "instance-2");
    put(&cluster, &table, &[(1, 2)]).unwrap();
    assert_eq!(balance(&cluster, &table, 1).unwrap(), Some(2));
}

/// A crash was bound to a commit that does not reach storage, so nothing becomes durable until the writer has crashed. A failover
/// that began a moment before waited for just that, and kept the crash from coming: one change of instances follows another. It
/// stood still until the cluster was closed. Found by failovers that overlap, in `tests/replication/test_repeated_failovers.py`.
#[test]
fn a_failover_gives_way_to_a_crash_that_is_bound_to_a_commit() {
    for forced in [false, true] {
        let (cluster, table) = open(2);
        put(&cluster, &table, &[(1, 1)]).unwrap();
        let first = cluster.writer();
        let mut txn = begin_with_a_crash(&cluster, &table);
        std::thread::scope(|scope| {
            // Its place in the line is taken before the commit is made; what it does then waits for the commit lock.
            let moved = cluster.committing(&first, |engine| {
                let commit = engine.commit(&mut txn, cluster.now_us(), None)?;
                let failover =
                    scope.spawn(|| drop(cluster.failover(Some("instance-3"), forced, &never)));
                eventually(
                    "the failover has ended the writer, or has come too late",
                    || !first.is_writer() || failover.is_finished(),
                );
                Ok(commit)
            });
            let commit = moved.unwrap_or_else(|stop| panic!("{stop:?}"));
            assert!(matches!(
                cluster.wait_told(commit.lsn, &never),
                Err(Error::WriterCrashed)
            ));
        });
        put(&cluster, &table, &[(2, 2)]).unwrap();
        assert!(!Arc::ptr_eq(&first, &cluster.writer()));
        assert_eq!(balance(&cluster, &table, 1).unwrap(), Some(1));
        assert_eq!(balance(&cluster, &table, 2).unwrap(), Some(2));
    }
}

/// The same with a failover of the cluster's own, after a silence: it was in the thread that has such crashes come, and waited for itself. Found
/// by the same test, when three of it ran at once.
#[test]
fn a_failover_after_a_silence_has_the_crash_come_that_is_due() {
    let (cluster, table) = open(2);
    put(&cluster, &table, &[(1, 1)]).unwrap();
    let first = cluster.writer();
    let mut txn = begin_with_a_crash(&cluster, &table);
    let commit = cluster.committing(&first, |engine| {
        let commit = engine.commit(&mut txn, cluster.now_us(), None);
        first.crash();
        eventually("the failover has begun", || {
            matches!(first.role(), Role::Fenced { .. })
        });
        commit
    });
    assert!(commit.is_ok());
    eventually("another one writes", || {
        let writer = cluster.writer();
        writer.is_writer() && !Arc::ptr_eq(&writer, &first)
    });
    put(&cluster, &table, &[(2, 2)]).unwrap();
    assert_eq!(balance(&cluster, &table, 1).unwrap(), Some(1));
}

/// A crash was bound to a commit, which was made, and before the crash came another one was asked for: that took the place of the
/// first, for which everything waited, and nothing became durable any more. Found by failovers that overlap.
#[test]
fn a_crash_that_is_asked_for_does_not_take_the_place_of_one_that_is_due() {
    let (cluster, table) = open(2);
    put(&cluster, &table, &[(1, 1)]).unwrap();
    for round in 0..5 {
        let first = cluster.writer();
        let mut txn = begin_with_a_crash(&cluster, &table);
        let commit = cluster.committing(&first, |engine| {
            let commit = engine.commit(&mut txn, cluster.now_us(), None);
            cluster.crash_writer_at_commit(CommitCrash::Kept).unwrap();
            commit
        });
        cluster.crash_writer_at_commit(CommitCrash::Kept).unwrap();
        assert!(commit.is_ok());
        eventually("another one writes", || {
            let writer = cluster.writer();
            writer.is_writer() && !Arc::ptr_eq(&writer, &first)
        });
        // Of the second none is left, or it meets this commit, whose fate is told to nobody.
        let told = put(&cluster, &table, &[(2, round)]);
        assert!(matches!(told, Ok(_) | Err(Error::WriterCrashed)));
    }
}
