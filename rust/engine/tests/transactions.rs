//! Concurrent transactions: locks, isolation levels, savepoints and dropped tables.

use crate::common;

use std::collections::BTreeMap;
use std::ops::Bound;
use std::sync::Arc;

use aurora_engine::{
    Attempt, EngineError, ErrorClass, Isolation, LockWaitPolicy, LockWaker, LockingCursor, Mode,
    RangeSpec, RowView, Savepoint, Stop, Table, Txn, TxnId,
};
use aurora_page::{Geometry, KeyBuf, Lsn, Value, ValueRef};
use aurora_proto::Volume;
use common::{Db, Random, check, people};
use parking_lot::Mutex;
use proptest::prelude::*;

const LEVELS: [Isolation; 3] = [
    Isolation::ReadCommitted,
    Isolation::Snapshot,
    Isolation::Serializable,
];

struct Fixture {
    db: Db,
    table: Arc<Table>,
}

fn person(id: i64, count: i64) -> Vec<Value> {
    vec![Value::Int(id), Value::Null, Value::Int(count)]
}

impl Fixture {
    /// Ten people, each with a count of 100.
    fn new() -> Fixture {
        Fixture::with(common::config())
    }

    fn with(config: aurora_engine::EngineConfig) -> Fixture {
        let db = Db::with(Geometry::new(1024, 64), config);
        let table = db.create_table("people", people());
        let fixture = Fixture { db, table };
        let mut setup = fixture.begin(Isolation::Snapshot);
        for id in 0..10 {
            fixture.insert(&mut setup, id, 100).unwrap();
        }
        fixture.commit(&mut setup).unwrap();
        fixture
    }

    fn begin(&self, isolation: Isolation) -> Txn {
        self.db.engine.begin_isolated(isolation, true).unwrap()
    }

    fn key(&self, id: i64) -> KeyBuf {
        self.table.key(&[Value::Int(id)]).unwrap()
    }

    /// Runs one statement, as a driver would.
    fn run<T>(
        &self,
        txn: &mut Txn,
        mut step: impl FnMut(&aurora_engine::Engine<common::MemVolume>, &mut Txn) -> Attempt<T>,
    ) -> Result<T, EngineError> {
        self.db.engine.begin_statement(txn);
        self.db.run(|engine| step(engine, txn))
    }

    fn insert(&self, txn: &mut Txn, id: i64, count: i64) -> Result<(), EngineError> {
        let row = person(id, count);
        self.run(txn, |engine, txn| {
            engine.insert(txn, &self.table, row.clone())
        })
    }

    fn upsert(&self, txn: &mut Txn, id: i64, count: i64) -> Result<(), EngineError> {
        let row = person(id, count);
        self.run(txn, |engine, txn| {
            engine.upsert(txn, &self.table, row.clone())
        })
    }

    fn set(&self, txn: &mut Txn, id: i64, count: i64) -> Result<bool, EngineError> {
        let (key, changes) = (self.key(id), vec![(2, Value::Int(count))]);
        self.run(txn, |engine, txn| {
            engine.update(txn, &self.table, &key, changes.clone())
        })
    }

    fn delete(&self, txn: &mut Txn, id: i64) -> Result<bool, EngineError> {
        let key = self.key(id);
        self.run(txn, |engine, txn| engine.delete(txn, &self.table, &key))
    }

    fn get(&self, txn: &mut Txn, id: i64) -> Result<Option<i64>, EngineError> {
        let key = self.key(id);
        let row = self.run(txn, |engine, txn| engine.get(txn, &self.table, &key))?;
        Ok(row.map(|row| count(&row)))
    }

    fn lock(
        &self,
        txn: &mut Txn,
        id: i64,
        waiting: LockWaitPolicy,
    ) -> Result<Option<i64>, EngineError> {
        let key = self.key(id);
        let row = self.run(txn, |engine, txn| {
            engine.get_for_update(txn, &self.table, &key, waiting)
        })?;
        Ok(row.map(|row| count(&row)))
    }

    fn ids(&self, txn: &mut Txn, low: i64, high: i64) -> Result<Vec<i64>, EngineError> {
        let spec = self.spec(low, high, None);
        let mut cursor = self.run(txn, |engine, txn| {
            engine.range(txn, &self.table, spec.clone())
        })?;
        let mut ids = Vec::new();
        while let Some(block) = self.db.run(|engine| cursor.next_block(engine))? {
            ids.extend(block.rows().unwrap().iter().map(id));
        }
        Ok(ids)
    }

    fn spec(&self, low: i64, high: i64, limit: Option<usize>) -> RangeSpec {
        RangeSpec {
            low: Bound::Included(self.key(low)),
            high: Bound::Excluded(self.key(high)),
            reverse: false,
            limit,
        }
    }

    fn lock_range(
        &self,
        txn: &mut Txn,
        spec: RangeSpec,
        waiting: LockWaitPolicy,
    ) -> Result<Vec<(i64, i64)>, EngineError> {
        let mut cursor = LockingCursor::new(self.table.clone(), spec, waiting);
        self.db.engine.begin_statement(txn);
        let mut rows = Vec::new();
        while let Some(row) = self.db.run(|engine| cursor.next(engine, txn))? {
            rows.push((id(&row), count(&row)));
        }
        Ok(rows)
    }

    fn commit(&self, txn: &mut Txn) -> Result<Lsn, EngineError> {
        let commit = self
            .db
            .run(|engine| engine.commit(txn, self.db.now(), None))?;
        Ok(commit.lsn)
    }

    /// Changes one row in a transaction of its own.
    fn set_alone(&self, id: i64, count: i64) -> Lsn {
        let mut txn = self.begin(Isolation::Snapshot);
        assert!(self.set(&mut txn, id, count).unwrap());
        self.commit(&mut txn).unwrap()
    }
}

fn id(row: &RowView) -> i64 {
    number(row, 0)
}

fn count(row: &RowView) -> i64 {
    number(row, 2)
}

fn number(row: &RowView, column: usize) -> i64 {
    let ValueRef::Int(number) = row.value(column).unwrap() else {
        panic!("{row:?}")
    };
    number
}

#[derive(Default)]
struct Woken(Mutex<Vec<TxnId>>);

impl LockWaker for Woken {
    fn wake(&self, granted: &[TxnId]) {
        self.0.lock().extend(granted);
    }
}

#[test]
fn a_lock_is_handed_over_in_order_when_the_commit_is_numbered() {
    let fixture = Fixture::new();
    let woken = Arc::new(Woken::default());
    fixture.db.engine.set_lock_waker(woken.clone());
    // Nothing becomes durable: locks do not wait for the disk.
    fixture.db.volume.set_instant(false);
    let engine = &fixture.db.engine;
    let mut txns: Vec<Txn> = (0..3).map(|_| fixture.begin(Isolation::Snapshot)).collect();
    let key = fixture.key(1);
    let bump = |txn: &mut Txn, by: i64| -> Attempt<()> {
        let row = engine.get_for_update(txn, &fixture.table, &key, LockWaitPolicy::Wait)?;
        let now = count(&row.unwrap());
        engine
            .update(txn, &fixture.table, &key, vec![(2, Value::Int(now + by))])
            .map(|found| assert!(found))
    };
    bump(&mut txns[0], 1).unwrap();
    for at in [1, 2] {
        let stop = bump(&mut txns[at], 10).unwrap_err();
        let Stop::WaitLock(wait) = stop else {
            panic!("{stop:?}")
        };
        assert_eq!(wait.txn, txns[at].id());
        assert!(engine.is_lock_awaited(&wait));
    }
    for at in [0, 1, 2] {
        engine
            .commit(&mut txns[at], fixture.db.now(), None)
            .unwrap();
        let next: Vec<TxnId> = txns.get(at + 1).map(Txn::id).into_iter().collect();
        assert_eq!(std::mem::take(&mut *woken.0.lock()), next);
        // The next waiter sees the commit that it waited for.
        if let Some(txn) = txns.get_mut(at + 1) {
            bump(txn, 10).unwrap();
        }
    }
    assert_eq!(engine.locks_held(), 0);
    fixture.db.volume.advance_all();
    assert_eq!(
        fixture
            .get(&mut fixture.begin(Isolation::Snapshot), 1)
            .unwrap(),
        Some(121)
    );
}

#[test]
fn a_rolled_back_transaction_gives_its_locks_and_its_place_back() {
    let fixture = Fixture::new();
    let woken = Arc::new(Woken::default());
    fixture.db.engine.set_lock_waker(woken.clone());
    let engine = &fixture.db.engine;
    let key = fixture.key(1);
    let lock = |txn: &mut Txn| {
        engine
            .get_for_update(txn, &fixture.table, &key, LockWaitPolicy::Wait)
            .map(drop)
    };
    let mut txns: Vec<Txn> = (0..4).map(|_| fixture.begin(Isolation::Snapshot)).collect();
    lock(&mut txns[0]).unwrap();
    for txn in &mut txns[1..] {
        lock(txn).unwrap_err();
    }
    let third = txns.remove(2);
    drop(third);
    drop(txns.remove(0));
    assert_eq!(std::mem::take(&mut *woken.0.lock()), [txns[0].id()]);
    // This transaction was granted the lock, and releases it without ever having retried its step.
    drop(txns.remove(0));
    assert_eq!(*woken.0.lock(), [txns[0].id()]);
    lock(&mut txns[0]).unwrap();
    drop(txns);
    assert_eq!(engine.locks_held(), 0);
}

#[test]
fn a_busy_lock_fails_is_skipped_or_times_out() {
    let fixture = Fixture::new();
    let mut holder = fixture.begin(Isolation::Snapshot);
    assert!(fixture.set(&mut holder, 1, 5).unwrap());
    let mut other = fixture.begin(Isolation::Snapshot);
    let error = fixture
        .lock(&mut other, 1, LockWaitPolicy::NoWait)
        .unwrap_err();
    assert_eq!(
        error.to_string(),
        format!("key (1) in table \"people\" is locked by {}", holder.id())
    );
    assert_eq!(error.class(), ErrorClass::Retry);
    assert_eq!(
        fixture.lock(&mut other, 1, LockWaitPolicy::Skip).unwrap(),
        None
    );
    let error = fixture.set(&mut other, 1, 6).unwrap_err();
    assert!(
        matches!(&error, EngineError::LockTimeout { holder: by, .. } if *by == holder.id()),
        "{error}"
    );
    // The transaction continues with other rows, and gets the lock when it is free.
    assert!(fixture.set(&mut other, 2, 6).unwrap());
    drop(holder);
    assert!(fixture.set(&mut other, 1, 7).unwrap());
    fixture.commit(&mut other).unwrap();
    assert_eq!(
        fixture
            .get(&mut fixture.begin(Isolation::Snapshot), 1)
            .unwrap(),
        Some(7)
    );
}

#[test]
fn the_transaction_that_closes_a_cycle_gets_the_deadlock_error() {
    let fixture = Fixture::new();
    let (mut a, mut b) = (
        fixture.begin(Isolation::Snapshot),
        fixture.begin(Isolation::Snapshot),
    );
    assert!(fixture.set(&mut a, 1, 1).unwrap() && fixture.set(&mut b, 2, 2).unwrap());
    let waits = |engine: &aurora_engine::Engine<_>, txn: &mut Txn, id: i64| {
        engine.get_for_update(txn, &fixture.table, &fixture.key(id), LockWaitPolicy::Wait)
    };
    assert!(matches!(
        waits(&fixture.db.engine, &mut a, 2),
        Err(Stop::WaitLock(_))
    ));
    let error = fixture.lock(&mut b, 1, LockWaitPolicy::Wait).unwrap_err();
    assert_eq!(
        error.to_string(),
        format!(
            "deadlock: {b} waits for table \"people\", key (1), which {a} holds; \
             {a} waits for table \"people\", key (2), which {b} holds",
            a = a.id(),
            b = b.id()
        )
    );
    assert_eq!(error.class(), ErrorClass::Retry);
    drop(b);
    assert!(waits(&fixture.db.engine, &mut a, 2).unwrap().is_some());
}

#[test]
fn an_upsert_of_the_values_that_a_row_has_is_a_write() {
    let fixture = Fixture::new();
    let upsert_alone = || {
        let mut txn = fixture.begin(Isolation::Snapshot);
        fixture.upsert(&mut txn, 1, 7).unwrap();
        fixture.upsert(&mut txn, 2, 7).unwrap();
        fixture.commit(&mut txn).unwrap();
    };
    upsert_alone();
    let mut slow = fixture.begin(Isolation::Snapshot);
    assert_eq!(fixture.get(&mut slow, 1).unwrap(), Some(7));
    let records = fixture.db.volume.record_count();
    upsert_alone();
    assert_eq!(
        fixture.db.volume.record_count(),
        records + 1,
        "one for the leaf"
    );
    for id in [1, 2] {
        let error = fixture.set(&mut slow, id, 8).unwrap_err();
        assert!(
            matches!(error, EngineError::WriteConflict { .. }),
            "{error}"
        );
    }
    assert!(fixture.set(&mut slow, 3, 8).unwrap());
}

#[test]
fn the_first_committer_wins() {
    let fixture = Fixture::new();
    for isolation in [Isolation::Snapshot, Isolation::Serializable] {
        let mut slow = fixture.begin(isolation);
        assert!(fixture.get(&mut slow, 5).unwrap().is_some());
        let first = fixture.set_alone(1, 7);
        for attempt in [
            fixture.set(&mut slow, 1, 8),
            fixture.delete(&mut slow, 1),
            fixture.upsert(&mut slow, 1, 8).map(|()| true),
            fixture
                .lock(&mut slow, 1, LockWaitPolicy::Wait)
                .map(|_| true),
        ] {
            let error = attempt.unwrap_err();
            assert!(
                matches!(&error, EngineError::WriteConflict { by, .. } if *by == first),
                "{error}"
            );
            assert!(error.to_string().contains("\"people\": key (1)"), "{error}");
        }
        // Changing another row of the same page is no conflict.
        assert!(fixture.set(&mut slow, 2, 8).unwrap());
        fixture.commit(&mut slow).unwrap();
    }
    // A row inserted after the snapshot is invisible, but its key cannot be inserted.
    let mut slow = fixture.begin(Isolation::Snapshot);
    assert_eq!(fixture.get(&mut slow, 50).unwrap(), None);
    let mut other = fixture.begin(Isolation::Snapshot);
    fixture.insert(&mut other, 50, 1).unwrap();
    fixture.commit(&mut other).unwrap();
    assert_eq!(fixture.get(&mut slow, 50).unwrap(), None);
    assert!(matches!(
        fixture.insert(&mut slow, 50, 2),
        Err(EngineError::WriteConflict { .. })
    ));
    check::everything(&fixture.db);
}

#[test]
fn the_first_lock_advances_an_unread_snapshot() {
    let fixture = Fixture::new();
    for isolation in LEVELS {
        let mut late = fixture.begin(isolation);
        fixture.set_alone(1, 55);
        assert_eq!(
            fixture.lock(&mut late, 1, LockWaitPolicy::Wait).unwrap(),
            Some(55)
        );
        assert!(fixture.set(&mut late, 1, 56).unwrap());
        fixture.commit(&mut late).unwrap();
    }
}

#[test]
fn each_operation_of_read_committed_sees_the_newest_state() {
    let fixture = Fixture::new();
    let mut txn = fixture.begin(Isolation::ReadCommitted);
    assert_eq!(fixture.get(&mut txn, 1).unwrap(), Some(100));
    let by = fixture.set_alone(1, 7);
    assert_eq!(fixture.get(&mut txn, 1).unwrap(), Some(7));
    assert!(txn.newest_read() >= by);
    assert!(fixture.set(&mut txn, 1, 8).unwrap());
    fixture.set_alone(2, 9);
    assert_eq!(fixture.get(&mut txn, 1).unwrap(), Some(8));
    assert_eq!(fixture.get(&mut txn, 2).unwrap(), Some(9));
    fixture.commit(&mut txn).unwrap();
}

#[test]
fn reads_of_a_cursor_opened_earlier_count_for_the_commit() {
    let fixture = Fixture::new();
    fixture.db.volume.set_instant(false);
    let mut txn = fixture.begin(Isolation::ReadCommitted);
    let by = fixture.set_alone(9, 7);
    fixture.db.engine.begin_statement(&mut txn);
    let mut cursor = fixture
        .db
        .run(|engine| engine.range(&txn, &fixture.table, RangeSpec::default()))
        .unwrap();
    fixture.db.engine.begin_statement(&mut txn);
    while fixture
        .db
        .run(|engine| cursor.next_block(engine))
        .unwrap()
        .is_some()
    {}
    let commit = fixture
        .db
        .run(|engine| engine.commit(&mut txn, fixture.db.now(), None))
        .unwrap();
    assert!(commit.after >= by, "[15]");
}

/// Write skew (G2-item): two transactions each check a shared balance, and then withdraw from different rows.
fn write_skew(fixture: &Fixture, isolation: Isolation) -> Result<Lsn, EngineError> {
    let (mut a, mut b) = (fixture.begin(isolation), fixture.begin(isolation));
    for txn in [&mut a, &mut b] {
        let sum = fixture.get(txn, 1)?.unwrap() + fixture.get(txn, 2)?.unwrap();
        assert_eq!(sum, 200);
    }
    assert!(fixture.set(&mut a, 1, -100)?);
    assert!(fixture.set(&mut b, 2, -100)?);
    fixture.commit(&mut a).unwrap();
    fixture.commit(&mut b)
}

#[test]
fn serializable_transactions_notice_that_what_they_read_has_changed() {
    write_skew(&Fixture::new(), Isolation::ReadCommitted).unwrap();
    write_skew(&Fixture::new(), Isolation::Snapshot).unwrap();
    let error = write_skew(&Fixture::new(), Isolation::Serializable).unwrap_err();
    assert!(
        matches!(error, EngineError::SerializationFailure { .. }),
        "{error}"
    );
    assert!(
        error
            .to_string()
            .starts_with("serialization failure in table \"people\": key (1) was read at"),
        "{error}"
    );
    assert_eq!(error.class(), ErrorClass::Retry);
}

#[test]
fn serializable_transactions_notice_new_rows_in_ranges_they_read() {
    for (isolation, inside, fails) in [
        (Isolation::Snapshot, 25, false),
        (Isolation::Serializable, 25, true),
        (Isolation::Serializable, 35, false),
    ] {
        let fixture = Fixture::new();
        let mut txn = fixture.begin(isolation);
        assert!(fixture.ids(&mut txn, 20, 30).unwrap().is_empty());
        let mut other = fixture.begin(isolation);
        fixture.insert(&mut other, inside, 1).unwrap();
        fixture.commit(&mut other).unwrap();
        assert!(fixture.set(&mut txn, 1, 5).unwrap());
        let done = fixture.commit(&mut txn);
        assert_eq!(done.is_err(), fails, "{isolation:?} {inside}: {done:?}");
        if let Err(error) = done {
            assert!(
                error.to_string().contains("range from (20) to (30)"),
                "{error}"
            );
        }
    }
}

#[test]
fn a_range_that_ends_with_its_limit_was_not_read_beyond() {
    for (reverse, touched, fails) in [
        (false, 2, true),
        (false, 3, false),
        (true, 7, true),
        (true, 6, false),
    ] {
        let fixture = Fixture::new();
        let mut txn = fixture.begin(Isolation::Serializable);
        let spec = RangeSpec {
            reverse,
            limit: Some(3),
            ..RangeSpec::default()
        };
        let mut cursor = fixture
            .run(&mut txn, |engine, txn| {
                engine.range(txn, &fixture.table, spec.clone())
            })
            .unwrap();
        while fixture
            .db
            .run(|engine| cursor.next_block(engine))
            .unwrap()
            .is_some()
        {}
        fixture.set_alone(touched, 1);
        fixture.insert(&mut txn, 40, 1).unwrap();
        assert_eq!(
            fixture.commit(&mut txn).is_err(),
            fails,
            "{reverse} {touched}"
        );
    }
}

#[test]
fn a_serializable_transaction_that_only_reads_never_fails() {
    let fixture = Fixture::new();
    let mut txn = fixture.begin(Isolation::Serializable);
    assert_eq!(fixture.ids(&mut txn, 0, 100).unwrap().len(), 10);
    fixture.set_alone(1, 7);
    assert_eq!(fixture.get(&mut txn, 1).unwrap(), Some(100));
    fixture.commit(&mut txn).unwrap();
}

#[test]
fn rows_are_compared_once_changes_are_forgotten() {
    let config = aurora_engine::EngineConfig {
        conflict_bytes: 64 * 20,
        ..common::config()
    };
    let fixture = Fixture::with(config);
    let (mut old, mut reader) = (
        fixture.begin(Isolation::Snapshot),
        fixture.begin(Isolation::Serializable),
    );
    assert_eq!(fixture.get(&mut old, 1).unwrap(), Some(100));
    assert_eq!(fixture.get(&mut reader, 1).unwrap(), Some(100));
    assert!(fixture.set(&mut old, 2, 0).unwrap());
    assert!(fixture.set(&mut reader, 8, 0).unwrap());
    fixture.set_alone(4, 0);
    for round in 0..30 {
        fixture.set_alone(3, round);
    }
    assert!(fixture.set(&mut old, 5, 0).unwrap());
    let error = fixture.set(&mut old, 4, 0).unwrap_err();
    assert!(
        matches!(error, EngineError::WriteConflict { .. }),
        "{error}"
    );
    // The snapshot is still readable, and rows that were locked earlier can still be committed.
    assert_eq!(fixture.get(&mut old, 3).unwrap(), Some(100));
    fixture.commit(&mut old).unwrap();
    fixture.commit(&mut reader).unwrap();
}

#[test]
fn ranges_for_update_lock_skip_and_count() {
    let fixture = Fixture::new();
    let mut first = fixture.begin(Isolation::ReadCommitted);
    let rows = fixture
        .lock_range(
            &mut first,
            fixture.spec(0, 100, Some(2)),
            LockWaitPolicy::Skip,
        )
        .unwrap();
    assert_eq!(rows, [(0, 100), (1, 100)]);
    let mut second = fixture.begin(Isolation::ReadCommitted);
    let rows = fixture
        .lock_range(
            &mut second,
            fixture.spec(0, 100, Some(3)),
            LockWaitPolicy::Skip,
        )
        .unwrap();
    assert_eq!(rows, [(2, 100), (3, 100), (4, 100)]);
    let mut third = fixture.begin(Isolation::ReadCommitted);
    assert!(matches!(
        fixture.lock_range(
            &mut third,
            fixture.spec(0, 100, None),
            LockWaitPolicy::NoWait
        ),
        Err(EngineError::LockNotAvailable { .. })
    ));
    assert!(fixture.delete(&mut first, 0).unwrap());
    assert!(fixture.set(&mut first, 1, 5).unwrap());
    fixture.commit(&mut first).unwrap();
    let mut again = fixture.begin(Isolation::ReadCommitted);
    let back = RangeSpec {
        reverse: true,
        ..fixture.spec(0, 3, None)
    };
    assert_eq!(
        fixture
            .lock_range(&mut again, back, LockWaitPolicy::Skip)
            .unwrap(),
        [(1, 5)]
    );
}

/// A queue worker finds a job, but another worker finishes it before the lock is granted. That must not be a conflict,
/// because the first worker has not received any row yet.
#[test]
fn the_first_row_of_a_locked_range_moves_the_snapshot() {
    let fixture = Fixture::new();
    for isolation in LEVELS {
        let mut worker = fixture.begin(isolation);
        let mut first = fixture.begin(Isolation::Snapshot);
        let low = fixture.lock_range(
            &mut first,
            fixture.spec(0, 100, Some(1)),
            LockWaitPolicy::Wait,
        );
        let (low, _) = low.unwrap()[0];
        let mut cursor = LockingCursor::new(
            fixture.table.clone(),
            fixture.spec(0, 100, Some(1)),
            LockWaitPolicy::Wait,
        );
        let stop = cursor.next(&fixture.db.engine, &mut worker).unwrap_err();
        assert!(matches!(stop, Stop::WaitLock(_)), "{stop:?}");
        assert!(fixture.delete(&mut first, low).unwrap());
        fixture.commit(&mut first).unwrap();
        let row = fixture
            .db
            .run(|engine| cursor.next(engine, &mut worker))
            .unwrap();
        assert_eq!(row.map(|row| id(&row)), Some(low + 1));
        fixture.commit(&mut worker).unwrap();
    }
}

#[test]
fn a_dropped_table_says_so() {
    let fixture = Fixture::new();
    let (mut open, mut wrote) = (
        fixture.begin(Isolation::Snapshot),
        fixture.begin(Isolation::Snapshot),
    );
    let mut committed = fixture.begin(Isolation::ReadCommitted);
    assert_eq!(fixture.get(&mut open, 1).unwrap(), Some(100));
    assert!(fixture.set(&mut wrote, 1, 1).unwrap());
    let dropped = fixture
        .db
        .run(|engine| engine.drop_table("people", fixture.db.now()))
        .unwrap()
        .unwrap();
    let says_so = |result: Result<(), EngineError>| {
        let error = result.unwrap_err();
        assert!(
            matches!(&error, EngineError::TableDropped { table, dropped: at }
                if table == "people" && *at == dropped.lsn),
            "{error}"
        );
    };
    // A snapshot still has the table, but nothing can be changed in it.
    assert_eq!(fixture.get(&mut open, 1).unwrap(), Some(100));
    says_so(fixture.set(&mut open, 1, 2).map(drop));
    says_so(fixture.commit(&mut wrote).map(drop));
    says_so(fixture.get(&mut committed, 1).map(drop));
    says_so(
        fixture
            .ids(&mut fixture.begin(Isolation::Snapshot), 0, 9)
            .map(drop),
    );
    says_so(
        fixture
            .db
            .run(|engine| engine.get_readable(&fixture.table, &fixture.key(1)))
            .map(drop),
    );
    let keys = [fixture.key(1)];
    says_so(
        fixture
            .run(&mut fixture.begin(Isolation::Snapshot), |engine, txn| {
                engine.get_many(txn, &fixture.table, &keys, &mut Vec::new())
            })
            .map(drop),
    );
    // A new table with the same name is a different table.
    let (again, _) = fixture
        .db
        .run(|engine| engine.create_table("people", people(), false, fixture.db.now()))
        .unwrap();
    let txn = fixture.begin(Isolation::Snapshot);
    assert!(
        fixture
            .db
            .run(|engine| engine.get(&txn, &again, &fixture.key(1)))
            .unwrap()
            .is_none()
    );
    says_so(
        fixture
            .get(&mut fixture.begin(Isolation::Snapshot), 1)
            .map(drop),
    );
}

#[test]
fn unknown_savepoints_are_errors() {
    let fixture = Fixture::new();
    let mut txn = fixture.begin(Isolation::Snapshot);
    let outer = txn.savepoint(Some("a".into())).unwrap();
    let inner = txn.savepoint(Some("a".into())).unwrap();
    assert_eq!(txn.savepoint_named("a").unwrap(), inner);
    txn.rollback_to(outer).unwrap();
    let gone = txn.rollback_to(inner).unwrap_err();
    assert_eq!(
        gone.to_string(),
        "savepoint number 2 does not exist in this transaction"
    );
    txn.release(outer).unwrap();
    assert!(!txn.has_savepoint(outer));
    assert!(txn.savepoint_named("a").is_err());
    fixture.commit(&mut txn).unwrap();
    assert!(matches!(
        txn.savepoint(None),
        Err(EngineError::TransactionClosed { .. })
    ));
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 200, failure_persistence: None, ..ProptestConfig::default() })]

    /// Random changes with savepoints nested in each other, against copies of a dictionary.
    #[test]
    fn savepoints_are_copies_of_a_dictionary(seed in any::<u64>(), steps in 1..120usize) {
        let fixture = Fixture::new();
        let mut random = Random(seed);
        let mut txn = fixture.begin(Isolation::Snapshot);
        let mut model: BTreeMap<i64, i64> = (0..10).map(|id| (id, 100)).collect();
        let mut saved: Vec<(Savepoint, BTreeMap<i64, i64>)> = Vec::new();
        for _ in 0..steps {
            let (id, count) = (random.below(14) as i64, random.below(1000) as i64);
            match random.below(9) {
                0 | 1 => {
                    let done = fixture.insert(&mut txn, id, count).is_ok();
                    prop_assert_eq!(done, !model.contains_key(&id));
                    model.entry(id).or_insert(count);
                }
                2 => {
                    fixture.upsert(&mut txn, id, count).unwrap();
                    model.insert(id, count);
                }
                3 | 4 => {
                    let done = fixture.set(&mut txn, id, count).unwrap();
                    prop_assert_eq!(done, model.contains_key(&id));
                    model.entry(id).and_modify(|old| *old = count);
                }
                5 => {
                    let done = fixture.delete(&mut txn, id).unwrap();
                    prop_assert_eq!(done, model.remove(&id).is_some());
                }
                6 => saved.push((txn.savepoint(None).unwrap(), model.clone())),
                kind => {
                    if saved.is_empty() {
                        continue;
                    }
                    let at = random.below(saved.len() as u64) as usize;
                    if kind == 7 {
                        txn.rollback_to(saved[at].0).unwrap();
                        model = saved[at].1.clone();
                        saved.truncate(at + 1);
                    } else {
                        txn.release(saved[at].0).unwrap();
                        saved.truncate(at);
                    }
                }
            }
            if random.below(8) == 0 {
                let ids: Vec<i64> = model.keys().copied().collect();
                prop_assert_eq!(fixture.ids(&mut txn, 0, 100).unwrap(), ids);
            }
        }
        for id in 0..14 {
            prop_assert_eq!(fixture.get(&mut txn, id).unwrap(), model.get(&id).copied());
        }
        while let Some((savepoint, _)) = saved.pop() {
            txn.release(savepoint).unwrap();
        }
        fixture.commit(&mut txn).unwrap();
        let ids: Vec<i64> = model.keys().copied().collect();
        prop_assert_eq!(fixture.ids(&mut fixture.begin(Isolation::Snapshot), 0, 100).unwrap(), ids);
    }

    /// Serializable transactions in any interleaving have the outcome of some order: that of their commits.
    #[test]
    fn serializable_transactions_are_as_if_one_after_the_other(seed in any::<u64>()) {
        let fixture = Fixture::new();
        let mut random = Random(seed);
        struct Run { txn: Txn, read: Vec<(i64, Option<i64>)>, ranges: Vec<(i64, i64, Vec<i64>)>, wrote: BTreeMap<i64, Option<i64>> }
        let mut open: Vec<Run> = Vec::new();
        let mut state: BTreeMap<i64, i64> = (0..10).map(|id| (id, 100)).collect();
        for _ in 0..150 {
            if open.len() < 4 {
                let txn = fixture.begin(Isolation::Serializable);
                open.push(Run { txn, read: vec![], ranges: vec![], wrote: BTreeMap::new() });
            }
            let at = random.below(open.len() as u64) as usize;
            let run = &mut open[at];
            let (id, count) = (random.below(14) as i64, random.below(1000) as i64);
            match random.below(8) {
                0..=2 => {
                    let got = fixture.get(&mut run.txn, id).unwrap();
                    match run.wrote.get(&id) {
                        Some(own) => prop_assert_eq!(got, *own),
                        None => run.read.push((id, got)),
                    }
                }
                3 if run.wrote.is_empty() => {
                    let high = id + random.below(5) as i64;
                    run.ranges.push((id, high, fixture.ids(&mut run.txn, id, high).unwrap()));
                }
                4 | 5 => {
                    match fixture.upsert(&mut run.txn, id, count) {
                        Ok(()) => { run.wrote.insert(id, Some(count)); }
                        Err(error) => {
                            prop_assert_eq!(error.class(), ErrorClass::Retry);
                            open.remove(at);
                        }
                    }
                }
                6 => {
                    match fixture.delete(&mut run.txn, id) {
                        Ok(_) => { run.wrote.insert(id, None); }
                        Err(error) => {
                            prop_assert_eq!(error.class(), ErrorClass::Retry);
                            open.remove(at);
                        }
                    }
                }
                _ => {
                    let mut run = open.remove(at);
                    let changes = run.txn.changes();
                    match fixture.commit(&mut run.txn) {
                        Err(error) => prop_assert_eq!(error.class(), ErrorClass::Retry),
                        // A transaction without changes is serialized at its snapshot.
                        Ok(_) if changes == 0 => {}
                        Ok(_) => {
                            for (id, got) in run.read {
                                prop_assert_eq!(state.get(&id).copied(), got);
                            }
                            for (low, high, got) in run.ranges {
                                let now: Vec<i64> = state.range(low..high).map(|(id, _)| *id).collect();
                                prop_assert_eq!(now, got);
                            }
                            for (id, count) in run.wrote {
                                match count {
                                    Some(count) => { state.insert(id, count); }
                                    None => { state.remove(&id); }
                                }
                            }
                        }
                    }
                }
            }
        }
        drop(open);
        let ids: Vec<i64> = state.keys().copied().collect();
        prop_assert_eq!(fixture.ids(&mut fixture.begin(Isolation::Snapshot), 0, 100).unwrap(), ids);
        prop_assert_eq!(fixture.db.engine.locks_held(), 0);
    }
}

#[test]
fn a_read_only_transaction_locks_nothing() {
    let fixture = Fixture::new();
    let mut txn = fixture
        .db
        .run(|engine| engine.begin(Mode::ReadOnly { at: None }))
        .unwrap();
    assert!(matches!(
        fixture.lock(&mut txn, 1, LockWaitPolicy::Wait),
        Err(EngineError::ReadOnlyTransaction { .. })
    ));
    // At READ COMMITTED, a read-only transaction sees each commit once it is durable.
    fixture.db.volume.set_instant(false);
    let mut txn = fixture
        .db
        .engine
        .begin_isolated(Isolation::ReadCommitted, false)
        .unwrap();
    fixture.set_alone(1, 7);
    assert_eq!(fixture.get(&mut txn, 1).unwrap(), Some(100), "[15]");
    fixture.db.volume.advance_all();
    assert_eq!(fixture.get(&mut txn, 1).unwrap(), Some(7));
    assert!(txn.snapshot() <= fixture.db.volume.vdl());
}
