//! Checks, foreign keys and auto-increment columns under concurrent transactions.

use crate::common;

use std::collections::BTreeSet;
use std::sync::Arc;

use aurora_engine::{
    CheckSpec, EngineError, Mode, RangeSpec, ReferenceAction, ReferenceSpec, Table, TableSpec, Txn,
};
use aurora_page::{DataType, Geometry, KeyBuf, Schema, Value};
use aurora_scan::expr::{Comparison, Expr};
use common::{Db, Random, check, column, key};
use proptest::prelude::*;

const PARENTS: u64 = 6;
const CHILDREN: u64 = 20;

fn parent_spec() -> TableSpec {
    TableSpec::new(
        Schema::new(1, vec![column(1, "id", DataType::Int64, false)], key(&[0])).unwrap(),
    )
}

fn child_spec(on_delete: ReferenceAction) -> TableSpec {
    let columns = vec![
        column(1, "id", DataType::Int64, false),
        column(2, "parent", DataType::Int64, true),
        column(3, "sibling", DataType::Int64, true),
        column(4, "count", DataType::Int64, true),
    ];
    let reference = |name: &str, column, parent: &str, on_delete| ReferenceSpec {
        name: name.into(),
        columns: vec![column],
        parent: parent.into(),
        on_delete,
        ..ReferenceSpec::default()
    };
    TableSpec {
        references: vec![
            reference("to_parent", 1, "parents", on_delete),
            reference("to_sibling", 2, "children", ReferenceAction::SetNull),
        ],
        checks: vec![CheckSpec {
            name: "not_negative".into(),
            condition: Expr::column("count").compare(Comparison::Ge, Expr::int(0)),
        }],
        ..TableSpec::new(Schema::new(1, columns, key(&[0])).unwrap())
    }
}

struct Fixture {
    db: Db,
    parents: Arc<Table>,
    children: Arc<Table>,
}

impl Fixture {
    fn new(on_delete: ReferenceAction, evict_percent: u64) -> Fixture {
        let mut db = Db::new(Geometry::new(1024, 64));
        db.evict_percent = evict_percent;
        let parents = db.create_table_with("parents", &parent_spec());
        let children = db.create_table_with("children", &child_spec(on_delete));
        db.volume.set_instant(false);
        Fixture {
            db,
            parents,
            children,
        }
    }

    fn begin(&self) -> Txn {
        self.db.run(|engine| engine.begin(Mode::ReadWrite)).unwrap()
    }

    fn commit(&self, mut txn: Txn) -> Result<(), EngineError> {
        let now = self.db.now();
        self.db
            .run(|engine| engine.commit(&mut txn, now, None))
            .map(drop)
    }

    fn id(table: &Table, id: u64) -> KeyBuf {
        table.key(&[Value::Int(id as i64)]).unwrap()
    }

    fn change(&self, txn: &mut Txn, random: &mut Random) -> Result<(), EngineError> {
        let (parent, id) = (random.below(PARENTS), random.below(CHILDREN));
        let nullable = |value: u64, random: &mut Random| match random.below(4) {
            0 => Value::Null,
            _ => Value::Int(value as i64),
        };
        match random.below(6) {
            0 => {
                let row = vec![Value::Int(parent as i64)];
                self.db
                    .run(|engine| engine.upsert(txn, &self.parents, row.clone()))
            }
            1 => {
                let key = Fixture::id(&self.parents, parent);
                self.db
                    .run(|engine| engine.delete(txn, &self.parents, &key))
                    .map(drop)
            }
            2 | 3 => {
                let sibling = random.below(CHILDREN);
                let row = vec![
                    Value::Int(id as i64),
                    nullable(parent, random),
                    nullable(sibling, random),
                    nullable(random.0 % 9, random),
                ];
                self.db
                    .run(|engine| engine.upsert(txn, &self.children, row.clone()))
            }
            4 => {
                let key = Fixture::id(&self.children, id);
                let count = random.below(10) as i64 - 1;
                let changes = vec![(1, nullable(parent, random)), (3, Value::Int(count))];
                self.db
                    .run(|engine| engine.update(txn, &self.children, &key, changes.clone()))
                    .map(drop)
            }
            _ => {
                let key = Fixture::id(&self.children, id);
                self.db
                    .run(|engine| engine.delete(txn, &self.children, &key))
                    .map(drop)
            }
        }
    }

    fn rows(&self, txn: &Txn, table: &Arc<Table>) -> Vec<Vec<Value>> {
        self.db.map_range(txn, table, RangeSpec::default(), |row| {
            row.values().unwrap()
        })
    }

    /// Asserts that all foreign keys and checks hold in the transaction's view, including its own changes.
    fn holds(&self, txn: &Txn) {
        let ids = |table| -> BTreeSet<i64> {
            let id = |row: Vec<Value>| match row[0] {
                Value::Int(id) => id,
                _ => panic!("{row:?}"),
            };
            self.rows(txn, table).into_iter().map(id).collect()
        };
        let (parents, children) = (ids(&self.parents), ids(&self.children));
        for row in self.rows(txn, &self.children) {
            for (column, there) in [(1, &parents), (2, &children)] {
                if let Value::Int(id) = row[column] {
                    assert!(
                        there.contains(&id),
                        "{row:?} refers to {id}, which is not there"
                    );
                }
            }
            assert!(!matches!(row[3], Value::Int(count) if count < 0), "{row:?}");
        }
    }

    fn race(&self, seed: u64) {
        let mut random = Random(seed);
        let mut txns = [self.begin(), self.begin()];
        for _ in 0..1 + random.below(12) {
            let txn = &mut txns[random.below(2) as usize];
            match self.change(txn, &mut random) {
                Ok(()) => {}
                Err(
                    EngineError::ParentMissing { .. }
                    | EngineError::ParentReferenced { .. }
                    | EngineError::CheckViolation { .. }
                    | EngineError::WriteConflict { .. }
                    // The other transaction holds the lock. This one times out at once and continues.
                    | EngineError::LockTimeout { .. },
                ) => self.holds(txn),
                Err(other) => panic!("{other}"),
            }
        }
        for txn in txns {
            self.holds(&txn);
            match self.commit(txn) {
                Ok(()) | Err(EngineError::WriteConflict { .. }) => {}
                Err(other) => panic!("{other}"),
            }
            self.holds(&self.begin());
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 120, max_shrink_iters: 200, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn no_row_is_left_without_its_parent(
        seeds in prop::collection::vec(any::<u64>(), 1..30),
        on_delete in prop::sample::select(vec![ReferenceAction::Restrict, ReferenceAction::Cascade, ReferenceAction::SetNull]),
        evict in prop_oneof![Just(0u64), Just(30)],
    ) {
        let fixture = Fixture::new(on_delete, evict);
        for seed in seeds {
            fixture.race(seed);
        }
        check::everything(&fixture.db);
    }
}

fn child(id: i64, parent: Option<i64>, count: i64) -> Vec<Value> {
    vec![
        Value::Int(id),
        parent.map_or(Value::Null, Value::Int),
        Value::Null,
        Value::Int(count),
    ]
}

/// Write skew across two tables: each transaction is valid on its own.
#[test]
fn a_parent_delete_conflicts_with_a_concurrent_child_insert() {
    for parent_first in [true, false] {
        let fixture = Fixture::new(ReferenceAction::Restrict, 0);
        let mut txn = fixture.begin();
        fixture
            .db
            .run(|engine| engine.insert(&mut txn, &fixture.parents, vec![Value::Int(1)]))
            .unwrap();
        fixture.commit(txn).unwrap();
        let (mut goes, mut comes) = (fixture.begin(), fixture.begin());
        let key = Fixture::id(&fixture.parents, 1);
        fixture
            .db
            .run(|engine| engine.delete(&mut goes, &fixture.parents, &key))
            .unwrap();
        fixture
            .db
            .run(|engine| engine.insert(&mut comes, &fixture.children, child(7, Some(1), 0)))
            .unwrap();
        let (first, second) = if parent_first {
            (goes, comes)
        } else {
            (comes, goes)
        };
        fixture.commit(first).unwrap();
        assert!(matches!(
            fixture.commit(second),
            Err(EngineError::WriteConflict { .. })
        ));
        fixture.holds(&fixture.begin());
    }
}

#[test]
fn each_violation_says_what_and_where_and_leaves_the_transaction_usable() {
    let fixture = Fixture::new(ReferenceAction::Restrict, 0);
    let mut txn = fixture.begin();
    let insert = |txn: &mut Txn, row: Vec<Value>| {
        fixture
            .db
            .run(|engine| engine.insert(txn, &fixture.children, row.clone()))
    };
    fixture
        .db
        .run(|engine| engine.insert(&mut txn, &fixture.parents, vec![Value::Int(1)]))
        .unwrap();
    insert(&mut txn, child(1, Some(1), 5)).unwrap();
    assert_eq!(
        insert(&mut txn, child(2, Some(9), 5))
            .unwrap_err()
            .to_string(),
        "table \"children\" violates foreign key \"to_parent\": key (9) does not exist in table \"parents\""
    );
    assert_eq!(
        insert(&mut txn, child(2, None, -5))
            .unwrap_err()
            .to_string(),
        "key (2) in table \"children\" violates check \"not_negative\": expected count >= 0, got count = -5"
    );
    let key = Fixture::id(&fixture.parents, 1);
    let refused = fixture
        .db
        .run(|engine| engine.delete(&mut txn, &fixture.parents, &key))
        .unwrap_err();
    assert_eq!(
        refused.to_string(),
        "cannot delete key (1) from table \"parents\": table \"children\" still references it (foreign key \
         \"to_parent\")"
    );
    // A null passes a check.
    insert(
        &mut txn,
        vec![Value::Int(3), Value::Null, Value::Null, Value::Null],
    )
    .unwrap();
    assert_eq!(fixture.rows(&txn, &fixture.children).len(), 2);
    fixture.commit(txn).unwrap();
    fixture.holds(&fixture.begin());
}

#[test]
fn a_row_may_refer_to_itself_and_takes_a_chain_with_it() {
    let db = Db::new(Geometry::new(1024, 64));
    let columns = vec![
        column(1, "id", DataType::Int64, false),
        column(2, "boss", DataType::Int64, false),
    ];
    let spec = TableSpec {
        references: vec![ReferenceSpec {
            name: "boss".into(),
            columns: vec![1],
            parent: "people".into(),
            on_delete: ReferenceAction::Cascade,
            ..ReferenceSpec::default()
        }],
        ..TableSpec::new(Schema::new(1, columns, key(&[0])).unwrap())
    };
    let table = db.create_table_with("people", &spec);
    let mut txn = db.run(|engine| engine.begin(Mode::ReadWrite)).unwrap();
    for (id, boss) in [(1, 1), (2, 1), (3, 2), (4, 3), (5, 5)] {
        let row = vec![Value::Int(id), Value::Int(boss)];
        db.run(|engine| engine.insert(&mut txn, &table, row.clone()))
            .unwrap();
    }
    db.run(|engine| engine.commit(&mut txn, db.now(), None))
        .unwrap();
    let mut txn = db.run(|engine| engine.begin(Mode::ReadWrite)).unwrap();
    let one = table.key(&[Value::Int(1)]).unwrap();
    assert!(
        db.run(|engine| engine.delete(&mut txn, &table, &one))
            .unwrap()
    );
    db.run(|engine| engine.commit(&mut txn, db.now(), None))
        .unwrap();
    assert_eq!(check::row_count(&db, &table), 1);
    check::everything(&db);
    // The table refers to itself only: it can be dropped.
    db.run(|engine| engine.drop_table("people", db.now()))
        .unwrap()
        .unwrap();
    check::everything(&db);
}

#[test]
fn a_parent_is_dropped_after_its_children() {
    let fixture = Fixture::new(ReferenceAction::Cascade, 0);
    let drop = |name: &str| {
        fixture
            .db
            .run(|engine| engine.drop_table(name, fixture.db.now()))
    };
    assert!(
        matches!(drop("parents"), Err(EngineError::TableReferenced { by, .. }) if by == "children")
    );
    let refused = fixture
        .db
        .run(|engine| engine.drop_index(&fixture.children, "to_parent", fixture.db.now()));
    assert!(matches!(refused, Err(EngineError::IndexSpec { .. })));
    drop("children").unwrap().unwrap();
    drop("parents").unwrap().unwrap();
    check::everything(&fixture.db);
}

#[test]
fn invalid_constraints_are_rejected() {
    let db = Db::new(Geometry::new(1024, 64));
    let create = |name: &str, spec: &TableSpec| {
        db.run(|engine| engine.create_table_with(name, spec, false, db.now()))
            .map(drop)
    };
    assert!(matches!(
        create("children", &child_spec(ReferenceAction::Restrict)),
        Err(EngineError::UnknownTable { .. })
    ));
    create("parents", &parent_spec()).unwrap();
    let mut spec = child_spec(ReferenceAction::Restrict);
    spec.references[0].columns = vec![1, 2];
    let refused = create("children", &spec).unwrap_err().to_string();
    assert!(
        refused.contains(
            "expected as many columns as the primary key of table \"parents\" (1), got 2"
        ),
        "{refused}"
    );
    let mut spec = child_spec(ReferenceAction::SetNull);
    spec.references[0].columns = vec![0];
    let refused = create("children", &spec).unwrap_err().to_string();
    assert!(refused.contains("nullable"), "{refused}");
    let mut spec = child_spec(ReferenceAction::Restrict);
    spec.checks[0].condition = Expr::column("amount");
    let refused = create("children", &spec).unwrap_err().to_string();
    assert!(
        refused.contains("not_negative") && refused.contains("amount"),
        "{refused}"
    );
    create("children", &child_spec(ReferenceAction::Restrict)).unwrap();
    check::everything(&db);
}

fn numbered(db: &Db) -> Arc<Table> {
    let columns = vec![
        column(1, "id", DataType::Int64, false),
        column(2, "n", DataType::Int64, true),
    ];
    let spec = TableSpec {
        auto: Some(0),
        ..TableSpec::new(Schema::new(1, columns, key(&[0])).unwrap())
    };
    db.run(|engine| engine.create_table_with("numbered", &spec, true, db.now()))
        .unwrap()
        .0
}

#[test]
fn numbers_are_never_given_twice_also_after_a_crash() {
    let mut db = Db::new(Geometry::new(1024, 64));
    db.volume.set_instant(false);
    let mut given = BTreeSet::new();
    for round in 0..6 {
        let table = numbered(&db);
        for _ in 0..700 {
            let mut row = vec![Value::Null, Value::Null];
            db.run(|engine| engine.assign_auto_increment(&table, &mut row, db.now()))
                .unwrap();
            let Value::Int(number) = row[0] else {
                panic!("{row:?}")
            };
            assert!(given.insert(number), "{number} again, in round {round}");
        }
        // A row with an explicit auto-increment value.
        let brought = given.last().unwrap() + [5, 1500][round % 2];
        let mut row = vec![Value::Int(brought), Value::Null];
        db.run(|engine| engine.assign_auto_increment(&table, &mut row, db.now()))
            .unwrap();
        given.insert(brought);
        let mut row = vec![Value::Null, Value::Null];
        db.run(|engine| engine.assign_auto_increment(&table, &mut row, db.now()))
            .unwrap();
        assert_eq!(row[0], Value::Int(brought + 1));
        given.insert(brought + 1);
        db = db.crash();
        db.volume.set_instant(false);
    }
    check::everything(&db);
}

#[test]
fn a_column_of_few_bits_runs_out_of_numbers() {
    let db = Db::new(Geometry::new(1024, 64));
    let spec = TableSpec {
        auto: Some(0),
        ..TableSpec::new(
            Schema::new(1, vec![column(1, "id", DataType::Int8, false)], key(&[0])).unwrap(),
        )
    };
    let table = db.create_table_with("small", &spec);
    for expected in 1..=127 {
        let mut row = vec![Value::Null];
        db.run(|engine| engine.assign_auto_increment(&table, &mut row, db.now()))
            .unwrap();
        assert_eq!(row[0], Value::Int(expected));
    }
    let ended = db
        .run(|engine| engine.assign_auto_increment(&table, &mut [Value::Null], db.now()))
        .unwrap_err();
    assert!(ended.to_string().contains("after 127"), "{ended}");
}
