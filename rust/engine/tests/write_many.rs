//! Batch writes: atomicity, locks, indexes, and constraints that are checked against the final rows.

use crate::common;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use aurora_engine::{
    CheckSpec, EngineError, IndexSpec, Isolation, Mode, NewRows, RangeSpec, ReferenceAction,
    ReferenceSpec, Stop, Table, TableSpec, Txn,
};
use aurora_page::{DataType, Geometry, Schema, Value};
use aurora_proto::Volume;
use aurora_scan::expr::{Comparison, Expr};
use common::{Db, Random, check, column, key, people};
use proptest::prelude::*;

type Model = BTreeMap<i64, (i64, Option<i64>)>;

/// id, a number that is unique and not negative, and another row's id or null.
fn spec() -> TableSpec {
    let columns = vec![
        column(1, "id", DataType::Int64, false),
        column(2, "number", DataType::Int64, false),
        column(3, "boss", DataType::Int64, true),
    ];
    TableSpec {
        indexes: vec![IndexSpec::by("by_number", &[(1, false)], true)],
        checks: vec![CheckSpec {
            name: "not_negative".into(),
            condition: Expr::column("number").compare(Comparison::Ge, Expr::int(0)),
        }],
        references: vec![ReferenceSpec {
            name: "boss".into(),
            columns: vec![2],
            parent: "people".into(),
            on_delete: ReferenceAction::Restrict,
            ..ReferenceSpec::default()
        }],
        ..TableSpec::new(Schema::new(1, columns, key(&[0])).unwrap())
    }
}

struct Fixture {
    db: Db,
    table: Arc<Table>,
}

fn values(id: i64, (number, boss): (i64, Option<i64>)) -> Vec<Value> {
    let boss = boss.map_or(Value::Null, Value::Int);
    vec![Value::Int(id), Value::Int(number), boss]
}

fn person(id: i64, count: i64) -> Vec<Value> {
    vec![Value::Int(id), Value::Null, Value::Int(count)]
}

impl Fixture {
    fn new(spec: &TableSpec) -> Fixture {
        let db = Db::new(Geometry::new(1024, 64));
        let table = db.create_table_with("people", spec);
        Fixture { db, table }
    }

    fn begin(&self, isolation: Isolation) -> Txn {
        self.db.engine.begin_isolated(isolation, true).unwrap()
    }

    fn rows(&self, rows: impl IntoIterator<Item = Vec<Value>>) -> NewRows {
        let mut new = self.db.engine.new_rows(&self.table);
        rows.into_iter().for_each(|row| new.push(row).unwrap());
        new
    }

    fn write(&self, txn: &mut Txn, rows: &mut NewRows, upsert: bool) -> Result<(), EngineError> {
        self.db.engine.begin_statement(txn);
        self.db.run(|engine| match upsert {
            true => engine.upsert_many(txn, rows),
            false => engine.insert_many(txn, rows),
        })
    }

    fn insert(&self, txn: &mut Txn, rows: &[Vec<Value>]) -> Result<(), EngineError> {
        self.write(txn, &mut self.rows(rows.iter().cloned()), false)
    }

    fn upsert(&self, txn: &mut Txn, rows: &[Vec<Value>]) -> Result<(), EngineError> {
        self.write(txn, &mut self.rows(rows.iter().cloned()), true)
    }

    fn commit(&self, txn: &mut Txn) -> Result<(), EngineError> {
        let now = self.db.now();
        self.db
            .run(|engine| engine.commit(txn, now, None))
            .map(drop)
    }

    fn seen(&self, txn: &Txn) -> Vec<Vec<Value>> {
        let spec = RangeSpec::default();
        self.db
            .map_range(txn, &self.table, spec.clone(), |row| row.values().unwrap())
    }

    fn now(&self) -> Vec<Vec<Value>> {
        self.seen(&self.begin(Isolation::Snapshot))
    }

    /// The id that the unique index has for a number.
    fn id_of(&self, txn: &Txn, number: i64) -> Option<Value> {
        let index = self.table.index("by_number").unwrap().clone();
        let prefix = index.tree.key(&[Value::Int(number)]).unwrap();
        let row = self
            .db
            .run(|engine| engine.index_get(txn, &self.table, &index, &prefix));
        row.unwrap().map(|row| row.values().unwrap()[0].clone())
    }

    fn count(&self, txn: &mut Txn, id: i64) -> Option<i64> {
        let key = self.table.key(&[Value::Int(id)]).unwrap();
        let row = self.db.run(|engine| engine.get(txn, &self.table, &key));
        row.unwrap().map(|row| match row.values().unwrap()[2] {
            Value::Int(count) => count,
            ref other => panic!("a count is an int, not {other:?}"),
        })
    }
}

fn plain() -> Fixture {
    Fixture::new(&TableSpec::new(people()))
}

#[test]
fn a_call_that_waits_for_a_lock_has_changed_nothing_and_goes_on() {
    for (isolation, upsert) in [
        (Isolation::ReadCommitted, false),
        (Isolation::ReadCommitted, true),
        (Isolation::Snapshot, false),
        (Isolation::Snapshot, true),
    ] {
        let fixture = plain();
        let mut first = fixture.begin(Isolation::Snapshot);
        fixture.insert(&mut first, &[person(3, 30)]).unwrap();
        let mut second = fixture.begin(isolation);
        let mut rows = fixture.rows((1..6).map(|id| person(id, 1)));
        let engine = &fixture.db.engine;
        engine.begin_statement(&mut second);
        let mut attempt = |rows: &mut NewRows| match upsert {
            true => engine.upsert_many(&mut second, rows),
            false => engine.insert_many(&mut second, rows),
        };
        let Err(Stop::WaitLock(wait)) = attempt(&mut rows) else {
            panic!("the key is locked");
        };
        assert!(engine.is_lock_awaited(&wait));
        assert_eq!(rows.len(), 5);
        fixture.commit(&mut first).unwrap();
        assert!(!engine.is_lock_awaited(&wait));
        // The transaction read nothing before it waited, so it sees the commit that it waited for.
        let done = attempt(&mut rows);
        if upsert {
            done.unwrap();
            assert!(rows.is_empty());
            fixture.commit(&mut second).unwrap();
            assert_eq!(fixture.now().len(), 5);
            assert_eq!(fixture.now()[2], person(3, 1));
        } else {
            assert!(matches!(
                done.as_ref().map_err(Stop::error),
                Err(Some(EngineError::DuplicateKey { .. }))
            ));
            assert_eq!(second.changes(), 0);
            assert_eq!(fixture.now(), [person(3, 30)]);
        }
    }
}

#[test]
fn whoever_changes_a_row_first_wins() {
    let fixture = plain();
    let mut setup = fixture.begin(Isolation::Snapshot);
    let all: Vec<_> = (0..100).map(|id| person(id, 0)).collect();
    fixture.insert(&mut setup, &all).unwrap();
    fixture.commit(&mut setup).unwrap();
    for (isolation, count) in [(Isolation::Snapshot, 10), (Isolation::Serializable, 20)] {
        for upsert in [false, true] {
            // Use a new value, because writing the same one would change nothing.
            let count = count + i64::from(upsert);
            let mut late = fixture.begin(isolation);
            assert!(fixture.count(&mut late, 0).is_some());
            let mut first = fixture.begin(Isolation::Snapshot);
            let mut rows = fixture.rows([person(50, count), person(200, count)]);
            fixture.write(&mut first, &mut rows, true).unwrap();
            fixture.commit(&mut first).unwrap();
            // These rows share a leaf with a changed row, but are unchanged themselves.
            let mut others = fixture.rows([person(49, 8), person(51, 8)]);
            fixture.write(&mut late, &mut others, true).unwrap();
            let before = late.changes();
            let mut rows = fixture.rows([person(1, 9), person(200, 9)]);
            let result = fixture.write(&mut late, &mut rows, upsert);
            let conflict = result.expect_err(&format!("{isolation:?} {upsert} {}", rows.len()));
            match upsert {
                true => assert!(matches!(conflict, EngineError::WriteConflict { .. })),
                // Row 1 existed all along, so the insert may also fail as a duplicate.
                false => assert!(matches!(
                    conflict,
                    EngineError::WriteConflict { .. } | EngineError::DuplicateKey { .. }
                )),
            }
            assert_eq!(late.changes(), before);
            fixture.commit(&mut late).unwrap();
        }
    }
    let mut late = fixture.begin(Isolation::ReadCommitted);
    assert_eq!(fixture.count(&mut late, 50), Some(21));
    let mut first = fixture.begin(Isolation::Snapshot);
    let mut rows = fixture.rows([person(50, 70)]);
    fixture.write(&mut first, &mut rows, true).unwrap();
    fixture.commit(&mut first).unwrap();
    let mut rows = fixture.rows([person(50, 71)]);
    fixture.write(&mut late, &mut rows, true).unwrap();
    fixture.commit(&mut late).unwrap();
    assert_eq!(fixture.now()[50], person(50, 71));
    check::everything(&fixture.db);
}

/// Ascending inserts must not log one redo record per row, which all six copies would store.
#[test]
fn rows_in_the_order_of_their_keys_share_records() {
    let fixture = plain();
    let mut txn = fixture.begin(Isolation::Snapshot);
    let before = fixture.db.volume.record_count();
    let rows: Vec<_> = (0..1_000).map(|id| person(id, id)).collect();
    fixture.insert(&mut txn, &rows).unwrap();
    fixture.commit(&mut txn).unwrap();
    let records = fixture.db.volume.record_count() - before;
    assert!(records < rows.len() / 3, "{records} records");
    check::everything(&fixture.db);
    // Insert rows out of order, and then change the last one.
    let mut txn = fixture.begin(Isolation::Snapshot);
    let more = [person(1_001, 0), person(1_003, 0), person(1_002, 0)];
    fixture.insert(&mut txn, &more).unwrap();
    fixture.upsert(&mut txn, &[person(1_003, 7)]).unwrap();
    fixture.commit(&mut txn).unwrap();
    check::everything(&fixture.db);
    assert_eq!(fixture.now().len(), 1_003);
}

#[test]
fn a_savepoint_takes_back_what_a_call_has_written() {
    for fixture in [plain(), Fixture::new(&spec())] {
        let row = |id: i64| match fixture.table.indexes.is_empty() {
            true => person(id, 0),
            false => values(id, (id, None)),
        };
        let mut txn = fixture.begin(Isolation::Snapshot);
        fixture.insert(&mut txn, &[row(1), row(2)]).unwrap();
        let (changes, bytes) = (txn.changes(), txn.bytes());
        let savepoint = txn.savepoint(None).unwrap();
        fixture.insert(&mut txn, &[row(3), row(4)]).unwrap();
        assert!(fixture.insert(&mut txn, &[row(5), row(4)]).is_err());
        let mut again = fixture.rows([row(1), row(6)]);
        fixture.write(&mut txn, &mut again, true).unwrap();
        assert_eq!(fixture.seen(&txn).len(), 5);
        txn.rollback_to(savepoint).unwrap();
        assert_eq!((txn.changes(), txn.bytes()), (changes, bytes));
        fixture.insert(&mut txn, &[row(3)]).unwrap();
        fixture.commit(&mut txn).unwrap();
        assert_eq!(fixture.now(), [row(1), row(2), row(3)]);
        check::everything(&fixture.db);
    }
}

#[test]
fn an_index_cursor_gives_a_row_once_that_returns_to_its_stored_entry() {
    let fixture = Fixture::new(&spec());
    let rows: Vec<_> = (0..200).map(|id| values(id, (2 * id, None))).collect();
    let mut txn = fixture.begin(Isolation::Snapshot);
    fixture.insert(&mut txn, &rows).unwrap();
    fixture.commit(&mut txn).unwrap();

    let mut txn = fixture.begin(Isolation::Snapshot);
    fixture.upsert(&mut txn, &[values(199, (1, None))]).unwrap();
    let index = fixture.table.index("by_number").unwrap().clone();
    let mut cursor = fixture
        .db
        .run(|engine| engine.index_range(&txn, &fixture.table, &index, RangeSpec::default()))
        .unwrap();
    let mut given = 0;
    while let Some(next) = fixture
        .db
        .run(|engine| cursor.next_rows(engine, &txn))
        .unwrap()
    {
        given += next.len();
        fixture.upsert(&mut txn, &rows[199..]).unwrap();
    }
    assert_eq!(given, rows.len());
}

#[test]
fn rows_of_one_call_may_refer_to_each_other_in_any_order() {
    let fixture = Fixture::new(&spec());
    let mut txn = fixture.begin(Isolation::Snapshot);
    // A cycle of references, and a row that references itself.
    let ring = [(1, Some(2)), (2, Some(3)), (3, Some(1)), (4, Some(4))];
    let rows: Vec<_> = ring.map(|(id, boss)| values(id, (id, boss))).into();
    fixture.insert(&mut txn, &rows).unwrap();
    let refused = |txn: &mut Txn, id: i64, row| {
        let before = (txn.changes(), txn.bytes());
        let error = fixture
            .insert(txn, &[values(30, (30, None)), values(id, row)])
            .unwrap_err();
        assert_eq!((txn.changes(), txn.bytes()), before);
        error
    };
    assert!(matches!(
        refused(&mut txn, 9, (9, Some(8))),
        EngineError::ParentMissing { .. }
    ));
    assert!(matches!(
        refused(&mut txn, 9, (-1, None)),
        EngineError::CheckViolation { .. }
    ));
    assert!(matches!(
        refused(&mut txn, 9, (3, None)),
        EngineError::DuplicateKey { index: Some(_), .. }
    ));
    assert!(matches!(
        refused(&mut txn, 9, (30, None)),
        EngineError::DuplicateKey { index: Some(_), .. }
    ));
    fixture.commit(&mut txn).unwrap();
    assert_eq!(fixture.now(), rows);
    // A parent is deleted while its first child is being inserted.
    let mut child = fixture.begin(Isolation::Snapshot);
    fixture
        .insert(&mut child, &[values(10, (10, Some(4)))])
        .unwrap();
    let mut other = fixture.begin(Isolation::Snapshot);
    let four = fixture.table.key(&[Value::Int(4)]).unwrap();
    let unbound = vec![(2, Value::Null)];
    fixture
        .db
        .run(|engine| engine.update(&mut other, &fixture.table, &four, unbound.clone()))
        .unwrap();
    fixture
        .db
        .run(|engine| engine.delete(&mut other, &fixture.table, &four))
        .unwrap();
    fixture.commit(&mut other).unwrap();
    assert!(fixture.commit(&mut child).is_err());
    check::everything(&fixture.db);
}

/// Ids and their numbers, which are unique; none has a boss.
fn numbered<const N: usize>(rows: [(i64, i64); N]) -> Vec<Vec<Value>> {
    rows.map(|(id, number)| values(id, (number, None))).into()
}

/// With the rows (1, a) and (2, b) stored, a batch of (1, b) and (2, a) must succeed: uniqueness applies to the final
/// state.
#[test]
fn rows_of_one_call_may_exchange_their_unique_values() {
    let fixture = Fixture::new(&spec());
    let before = numbered([(1, 10), (2, 20), (3, 30), (4, 40)]);
    let mut setup = fixture.begin(Isolation::Snapshot);
    fixture.insert(&mut setup, &before).unwrap();
    fixture.commit(&mut setup).unwrap();
    for isolation in [
        Isolation::ReadCommitted,
        Isolation::Snapshot,
        Isolation::Serializable,
    ] {
        let mut txn = fixture.begin(isolation);
        let two = numbered([(1, 20), (2, 10)]);
        fixture.upsert(&mut txn, &two).unwrap();
        // Three rows rotate their values, two of them already buffered. Another takes the value that a later row
        // releases.
        let circle = numbered([(5, 40), (1, 30), (2, 20), (3, 10), (4, 50)]);
        fixture.upsert(&mut txn, &circle).unwrap();
        let after = numbered([(1, 30), (2, 20), (3, 10), (4, 50), (5, 40)]);
        assert_eq!(fixture.seen(&txn), after);
        for (number, id) in [(10, 3), (20, 2), (30, 1), (40, 5), (50, 4)] {
            assert_eq!(fixture.id_of(&txn, number), Some(Value::Int(id)));
        }
        fixture.commit(&mut txn).unwrap();
        assert_eq!(fixture.now(), after);
        // Swap the values back, now that they are committed.
        let mut txn = fixture.begin(isolation);
        let five = fixture.table.key(&[Value::Int(5)]).unwrap();
        fixture.db.engine.begin_statement(&mut txn);
        fixture
            .db
            .run(|engine| engine.delete(&mut txn, &fixture.table, &five))
            .unwrap();
        fixture.upsert(&mut txn, &before).unwrap();
        fixture.commit(&mut txn).unwrap();
        assert_eq!(fixture.now(), before);
        check::everything(&fixture.db);
    }
}

/// A batch that leaves a duplicate has no effect, and the transaction stays usable.
#[test]
fn a_unique_value_that_two_rows_end_with_is_refused() {
    let fixture = Fixture::new(&spec());
    let mut setup = fixture.begin(Isolation::Snapshot);
    let before = numbered([(1, 10), (2, 20), (3, 30)]);
    fixture.insert(&mut setup, &before).unwrap();
    fixture.commit(&mut setup).unwrap();
    for isolation in [Isolation::ReadCommitted, Isolation::Snapshot] {
        let mut txn = fixture.begin(isolation);
        fixture.upsert(&mut txn, &numbered([(3, 60)])).unwrap();
        fixture.upsert(&mut txn, &numbered([(3, 30)])).unwrap();
        let (changes, bytes) = (txn.changes(), txn.bytes());
        for (rows, taken) in [
            // The value is taken by another row of the batch: an earlier one, a later one, or one that keeps its value.
            (numbered([(1, 20), (2, 10), (8, 80), (9, 80)]), 80),
            (numbered([(1, 20), (2, 50), (9, 20)]), 20),
            (numbered([(1, 20), (2, 20), (3, 10)]), 20),
            // The value is taken by a row outside the batch.
            (numbered([(1, 20), (2, 10), (9, 30)]), 30),
            (numbered([(1, 20), (2, 30)]), 30),
        ] {
            let error = fixture.upsert(&mut txn, &rows).unwrap_err();
            let EngineError::DuplicateKey { index, key, .. } = &error else {
                panic!("{error}");
            };
            assert_eq!(index.as_deref(), Some("by_number"));
            assert_eq!(*key, format!("({taken})"), "{rows:?}");
            assert_eq!((txn.changes(), txn.bytes()), (changes, bytes));
            assert_eq!(fixture.seen(&txn), before);
        }
        let savepoint = txn.savepoint(None).unwrap();
        let exchanged = numbered([(1, 20), (2, 10)]);
        fixture.upsert(&mut txn, &exchanged).unwrap();
        txn.rollback_to(savepoint).unwrap();
        assert_eq!(fixture.seen(&txn), before);
        assert_eq!(fixture.id_of(&txn, 10), Some(Value::Int(1)));
        fixture.upsert(&mut txn, &exchanged).unwrap();
        assert_eq!(fixture.id_of(&txn, 10), Some(Value::Int(2)));
        drop(txn);
        check::everything(&fixture.db);
    }
}

#[test]
fn swapped_values_are_locked_and_a_duplicate_error_awaits_durability() {
    let fixture = Fixture::new(&spec());
    let mut setup = fixture.begin(Isolation::Snapshot);
    fixture
        .insert(&mut setup, &numbered([(1, 10), (2, 20)]))
        .unwrap();
    fixture.commit(&mut setup).unwrap();
    fixture.db.volume.set_instant(false);
    let mut first = fixture.begin(Isolation::ReadCommitted);
    fixture
        .upsert(&mut first, &numbered([(1, 20), (2, 10)]))
        .unwrap();
    let mut second = fixture.begin(Isolation::ReadCommitted);
    let wanted = numbered([(3, 10)]);
    let waits = fixture.upsert(&mut second, &wanted).unwrap_err();
    assert!(matches!(waits, EngineError::LockTimeout { .. }), "{waits}");
    fixture.commit(&mut first).unwrap();
    let error = fixture.upsert(&mut second, &wanted).unwrap_err();
    assert!(matches!(error, EngineError::DuplicateKey { .. }), "{error}");
    // Until the other commit is durable, a crash could undo the duplicate [15].
    assert!(error.depends_on_lsn() > fixture.db.volume.vdl());
    fixture
        .upsert(&mut second, &numbered([(1, 10), (2, 30), (3, 20)]))
        .unwrap();
    fixture.commit(&mut second).unwrap();
    assert_eq!(fixture.now(), numbered([(1, 10), (2, 30), (3, 20)]));
}

#[test]
fn explicit_values_advance_the_auto_increment_counter() {
    let spec = TableSpec {
        auto: Some(0),
        ..TableSpec::new(people())
    };
    let fixture = Fixture::new(&spec);
    let mut txn = fixture.begin(Isolation::Snapshot);
    let mut rows = fixture.rows([person(5_000, 0), person(7, 0)]);
    let now = fixture.db.now();
    fixture
        .db
        .run(|engine| engine.advance_counter_past_batch(&rows, now))
        .unwrap();
    fixture.write(&mut txn, &mut rows, false).unwrap();
    let mut row = vec![Value::Null, Value::Null, Value::Int(0)];
    let now = fixture.db.now();
    fixture
        .db
        .run(|engine| engine.assign_auto_increment(&fixture.table, &mut row, now))
        .unwrap();
    assert_eq!(row[0], Value::Int(5_001));
}

/// The model after the batch; `None` if the batch must fail. Only the final state is checked.
fn applied(model: &Model, rows: &[(i64, (i64, Option<i64>))], upsert: bool) -> Option<Model> {
    let mut after = model.clone();
    for (id, row) in rows {
        if after.insert(*id, *row).is_some() && !upsert {
            return None;
        }
    }
    let numbers: BTreeSet<i64> = after.values().map(|(number, _)| *number).collect();
    let is_present =
        |(_, boss): &(i64, Option<i64>)| boss.is_none_or(|boss| after.contains_key(&boss));
    let holds = numbers.len() == after.len() && after.values().all(is_present);
    holds.then_some(after)
}

/// Some of the rows, each with the number of the next one.
fn rotated(model: &Model, random: &mut Random) -> Vec<(i64, (i64, Option<i64>))> {
    let some: Vec<_> = model.iter().filter(|_| random.below(4) == 0).collect();
    let next = some.iter().cycle().skip(1);
    some.iter()
        .zip(next)
        .map(|((id, (_, boss)), (_, (number, _)))| (**id, (*number, *boss)))
        .collect()
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(96))]

    /// In a table without indexes or constraints, new rows after a leaf's last row are appended together. None may
    /// cross the leaf's upper fence.
    #[test]
    fn runs_of_new_rows_end_where_their_leaf_does(seed: u64, evict_percent in 0_u64..8) {
        let mut fixture = plain();
        fixture.db.evict_percent = evict_percent;
        let (fixture, mut random, mut model) = (fixture, Random(seed), BTreeMap::new());
        for count in 0..12 {
            let mut txn = fixture.begin(Isolation::Snapshot);
            for _ in 0..=random.below(3) {
                let (first, step) = (random.below(900) as i64, 1 + random.below(4) as i64);
                let ids = (0..random.below(90) as i64).map(|n| first + n * step);
                let new: Vec<i64> = ids.filter(|id| !model.contains_key(id)).collect();
                let rows: Vec<_> = new.iter().map(|id| person(*id, count)).collect();
                fixture.insert(&mut txn, &rows).unwrap();
                model.extend(new.iter().map(|id| (*id, count)));
                // A change of an existing row interrupts the run.
                if let Some(id) = model.keys().copied().nth(random.below(300) as usize) {
                    fixture.upsert(&mut txn, &[person(id, -1 - count)]).unwrap();
                    model.insert(id, -1 - count);
                }
            }
            fixture.commit(&mut txn).unwrap();
            let rows: Vec<_> = model.iter().map(|(id, count)| person(*id, *count)).collect();
            prop_assert_eq!(fixture.now(), rows);
        }
        check::everything(&fixture.db);
    }

    /// Random batches, some of them invalid, match a model under random eviction. So does the index.
    #[test]
    fn many_rows_are_what_a_model_says(seed: u64, evict_percent in 0_u64..8) {
        let mut fixture = Fixture::new(&spec());
        fixture.db.evict_percent = evict_percent;
        let (fixture, mut random) = (fixture, Random(seed));
        let mut committed = Model::new();
        for _ in 0..12 {
            let isolation = [Isolation::ReadCommitted, Isolation::Snapshot][random.below(2) as usize];
            let mut txn = fixture.begin(isolation);
            let mut model = committed.clone();
            for _ in 0..random.below(4) {
                let upsert = random.below(2) == 0;
                let mut batch = Vec::new();
                if upsert && random.below(2) == 0 {
                    batch = rotated(&model, &mut random);
                }
                let more = if batch.is_empty() { 12 } else { 3 };
                for _ in 0..random.below(more) {
                    let boss = (random.below(4) == 0).then(|| random.below(40) as i64);
                    batch.push((random.below(40) as i64, (random.below(400) as i64, boss)));
                }
                let mut rows = fixture.rows(batch.iter().map(|(id, row)| values(*id, *row)));
                let before = (txn.changes(), txn.bytes());
                match (fixture.write(&mut txn, &mut rows, upsert), applied(&model, &batch, upsert)) {
                    (Ok(()), Some(after)) => model = after,
                    (Err(_), None) => {
                        prop_assert_eq!((txn.changes(), txn.bytes()), before);
                        prop_assert_eq!(rows.len(), batch.len());
                    }
                    (got, expected) => panic!("{got:?}, model {expected:?}, {upsert} {batch:?} over {model:?}"),
                }
                let seen: Vec<_> = model.iter().map(|(id, row)| values(*id, *row)).collect();
                prop_assert_eq!(fixture.seen(&txn), seen);
            }
            if random.below(4) > 0 {
                fixture.commit(&mut txn).unwrap();
                committed = model;
            }
        }
        let index = fixture.table.index("by_number").unwrap().clone();
        let txn = fixture.db.run(|engine| engine.begin(Mode::ReadOnly { at: None })).unwrap();
        let mut entries = 0;
        let spec = RangeSpec::default();
        let mut cursor = fixture
            .db
            .run(|engine| engine.index_range(&txn, &fixture.table, &index, spec.clone()))
            .unwrap();
        while let Some(rows) = fixture.db.run(|engine| cursor.next_rows(engine, &txn)).unwrap() {
            entries += rows.len();
        }
        prop_assert_eq!(entries, committed.len());
        check::everything(&fixture.db);
    }
}
