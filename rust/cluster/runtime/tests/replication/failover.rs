//! Planned, forced and automatic failovers, also repeated under load. Every acknowledged commit must survive.

use crate::common;

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, Barrier, Once};
use std::time::Duration;

use aurora_engine::{EngineError, LockWaitPolicy, Mode, Role, Table, Txn};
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

/// Begins a transaction that updates the first row, and arms a writer crash before its commit reaches storage.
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
        .wait_until_visible(&target, cluster.vdl(), None, &never)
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
            .wait_until_visible(&replica, commit.lsn, Some(WITHIN), &never)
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

/// An open transaction continues on the new writer with its locks, and sees the same conflicts as on the old one.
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
        e.get_for_update(&mut late, &table, &key(1), LockWaitPolicy::NoWait)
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
    // A write during the failover waits and then succeeds.
    put(&cluster, &table, &[(1, 2)]).unwrap();
    assert_eq!(writer(&cluster), "first");
    assert_eq!(balance(&cluster, &table, 1).unwrap(), Some(2));
    eventually("the crashed one is restarted and follows", || {
        let again = cluster.instance("instance-1");
        again.is_ok_and(|again| again.readable() == cluster.vdl() && !again.is_crashed())
    });
    // The old writer is fenced, and reports that.
    let refused = cluster.run(&never, |_| old.begin(Mode::ReadWrite));
    assert!(refused.is_err() || !old.is_writer());
    assert!(matches!(
        old.begin(Mode::ReadWrite).as_ref().map_err(aurora_engine::Stop::error),
        Err(Some(EngineError::WriterMoved { writer: Some(by), .. })) if by == "first"
    ));
    cluster.set_writer_chooser(Some(Arc::new(|_| Some("big".into()))));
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
    cluster.set_writer_chooser(Some(Arc::new(move |_| {
        gate.wait();
        Some("instance-2".into())
    })));
    cluster.failover(None, false, &never).unwrap();
    failed_over.wait();
    assert_eq!(writer(&cluster), "first");
}

#[test]
fn without_a_replica_the_writer_is_restarted() {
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
fn a_crashed_replica_is_restarted() {
    let (cluster, table) = open(2);
    let crashed = cluster.instance("instance-2").unwrap();
    crashed.crash();
    eventually("the replica is restarted", || {
        cluster
            .events()
            .iter()
            .any(|event| event.what == "replica restarted")
    });
    let commit = put(&cluster, &table, &[(1, 1)]).unwrap();
    let again = cluster.instance("instance-2").unwrap();
    cluster
        .wait_until_visible(&again, commit.lsn, Some(WITHIN), &never)
        .unwrap();
}

/// Under load from several threads, every acknowledged commit survives and every error is retryable.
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

/// A failover points every replica at the new writer. It must not revive the heartbeat of a replica whose crash is
/// still undetected: that replica would never be restarted, and would serve stale reads forever.
#[test]
fn a_failover_does_not_bring_a_crashed_replica_back() {
    let (cluster, table) = open_with(2, Duration::from_millis(300));
    put(&cluster, &table, &[(1, 1)]).unwrap();
    let crashed = cluster.instance("instance-2").unwrap();
    crashed.crash();
    cluster.failover(Some("instance-3"), false, &never).unwrap();
    assert!(crashed.is_crashed());
    let commit = put(&cluster, &table, &[(1, 2)]).unwrap();
    eventually("it is restarted, and follows", || {
        let again = cluster.instance("instance-2").unwrap();
        !Arc::ptr_eq(&again, &crashed) && again.readable() >= commit.lsn
    });
}

/// A writer may crash in the middle of a change, so its state cannot be trusted. A planned failover from a writer whose
/// crash is still undetected becomes a forced one, and the writer is restarted.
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
        .wait_until_visible(&again, commit.lsn, Some(WITHIN), &never)
        .unwrap();
    // The conflict history was lost with the writer, so the row's versions show the conflict.
    let refused = cluster.run(&never, |e| e.upsert(&mut open, &table, row(1, 10)));
    assert!(
        matches!(
            refused,
            Err(Error::Engine(EngineError::WriteConflict { .. }))
        ),
        "{refused:?}"
    );
}

/// A failover to a crashed replica fails at once. Waiting for it to catch up is futile, because its restart waits for
/// the failover.
#[test]
fn a_crashed_replica_is_no_target() {
    let (cluster, table) = open_with(2, Duration::from_secs(60));
    put(&cluster, &table, &[(1, 1)]).unwrap();
    let target = cluster.instance("instance-2").unwrap();
    // The target lags, so a wait for it would end in `ReplicaLag`.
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

/// If the writer dies while a planned failover waits for its target, the failover proceeds at once. Failovers are
/// serialized, so nothing else could replace the writer during the wait.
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

/// After a commit that triggers an injected crash, nothing becomes durable until the crash has run. A failover that
/// waits for durability must yield to the crash. Instance changes are serialized, so they would otherwise deadlock.
#[test]
fn a_failover_gives_way_to_a_crash_that_is_bound_to_a_commit() {
    for forced in [false, true] {
        let (cluster, table) = open(2);
        put(&cluster, &table, &[(1, 1)]).unwrap();
        let first = cluster.writer();
        let mut txn = begin_with_a_crash(&cluster, &table);
        std::thread::scope(|scope| {
            // The failover is queued ahead of the crash, and then blocks on the commit lock.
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
                cluster.wait_to_acknowledge(commit.lsn, &never),
                Err(Error::WriterCrashed)
            ));
        });
        put(&cluster, &table, &[(2, 2)]).unwrap();
        assert!(!Arc::ptr_eq(&first, &cluster.writer()));
        assert_eq!(balance(&cluster, &table, 1).unwrap(), Some(1));
        assert_eq!(balance(&cluster, &table, 2).unwrap(), Some(2));
    }
}

/// An automatic failover runs on the thread that also runs injected crashes. It must run a pending crash, or it would
/// wait for itself.
#[test]
fn an_automatic_failover_runs_a_pending_crash() {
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

/// A second injected crash must not replace one that a commit has already triggered. Nothing becomes durable until the
/// first has run.
#[test]
fn a_second_injected_crash_does_not_replace_a_pending_one() {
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
        // The second crash either is no longer armed, or hits this commit.
        let told = put(&cluster, &table, &[(2, round)]);
        assert!(matches!(told, Ok(_) | Err(Error::WriterCrashed)));
    }
}
