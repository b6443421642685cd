//! Adding constraints to a table that has rows: concurrent commits are validated too, and an aborted build leaves
//! nothing behind.

use crate::common;

use std::sync::Arc;

use aurora_engine::{
    CheckSpec, ConstraintBuild, EngineError, IndexSpec, Mode, NewConstraint, ReferenceAction,
    ReferenceSpec, Table, TableSpec,
};
use aurora_page::{DataType, Geometry, Schema, Value};
use aurora_scan::expr::{Comparison, Expr};
use common::{Db, check, column, key};

const ROWS: i64 = 2_000;

fn table(db: &Db, name: &str) -> Arc<Table> {
    let columns = vec![
        column(1, "id", DataType::Int64, false),
        column(2, "n", DataType::Int64, true),
    ];
    let spec = TableSpec {
        indexes: vec![IndexSpec::by("n_fk", &[(1, false)], false)],
        ..TableSpec::new(Schema::new(1, columns, key(&[0])).unwrap())
    };
    db.create_table_with(name, &spec)
}

fn put(
    db: &Db,
    table: &Arc<Table>,
    rows: impl Iterator<Item = (i64, Value)>,
) -> Result<(), EngineError> {
    let mut txn = db.run(|engine| engine.begin(Mode::ReadWrite))?;
    for (id, n) in rows {
        db.run(|engine| engine.upsert(&mut txn, table, vec![Value::Int(id), n.clone()]))?;
    }
    db.run(|engine| engine.commit(&mut txn, db.now(), None))
        .map(drop)
}

fn filled() -> (Db, Arc<Table>, Arc<Table>) {
    let db = Db::new(Geometry::new(1024, 64));
    let (parents, rows) = (table(&db, "parents"), table(&db, "rows"));
    put(&db, &parents, (0..50).map(|id| (id, Value::Null))).unwrap();
    for chunk in 0..ROWS / 500 {
        let ids = chunk * 500..(chunk + 1) * 500;
        put(&db, &rows, ids.map(|id| (id, Value::Int(id % 50)))).unwrap();
    }
    (db, parents, rows)
}

fn not_negative() -> NewConstraint {
    NewConstraint::Check(CheckSpec {
        name: "not_negative".into(),
        condition: Expr::column("n").compare(Comparison::Ge, Expr::int(0)),
    })
}

fn to_parents() -> NewConstraint {
    NewConstraint::Reference(ReferenceSpec {
        name: "n_fk".into(),
        columns: vec![1],
        parent: "parents".into(),
        on_delete: ReferenceAction::Restrict,
        ..ReferenceSpec::default()
    })
}

/// Runs a constraint build to its end. `between` runs after every step.
fn run_build(
    db: &Db,
    build: &mut ConstraintBuild,
    mut between: impl FnMut(u64),
) -> Result<(), EngineError> {
    loop {
        let progress = db.run(|engine| engine.constraint_build_step(build))?;
        between(progress.rows);
        if progress.done
            && db
                .run(|engine| engine.finish_constraint_build(build, db.now()))?
                .is_some()
        {
            return Ok(());
        }
    }
}

fn broken_key(error: EngineError) -> String {
    match error {
        EngineError::RowViolation { key, .. } => key,
        other => panic!("expected a row that breaks it, got {other}"),
    }
}

#[test]
fn rows_committed_during_a_build_are_validated() {
    let (db, _, rows) = filled();
    let mut build = db
        .run(|engine| engine.begin_constraint_build(&rows, &not_negative()))
        .unwrap();
    // Change a row that the scan has already passed.
    let mut done = false;
    let between = |passed: u64| {
        if passed > 1_000 && !std::mem::replace(&mut done, true) {
            put(&db, &rows, [(3, Value::Int(-3))].into_iter()).unwrap();
        }
    };
    assert_eq!(
        broken_key(run_build(&db, &mut build, between).unwrap_err()),
        "(3)"
    );
    db.engine.abandon_constraint_build(&build);
    put(&db, &rows, [(3, Value::Null)].into_iter()).unwrap();
    let mut build = db
        .run(|engine| engine.begin_constraint_build(&rows, &not_negative()))
        .unwrap();
    let mut number = 0;
    run_build(&db, &mut build, |_| {
        number += 1;
        put(
            &db,
            &rows,
            [(number % ROWS, Value::Int(number % 50))].into_iter(),
        )
        .unwrap();
    })
    .unwrap();
    let refused = put(&db, &rows, [(4, Value::Int(-4))].into_iter());
    assert!(
        matches!(refused, Err(EngineError::SchemaChanged { .. })),
        "{refused:?}"
    );
    let head = db.run(|engine| engine.latest_definition(&rows)).unwrap();
    let refused = put(&db, &head, [(4, Value::Int(-4))].into_iter());
    assert!(
        matches!(refused, Err(EngineError::CheckViolation { .. })),
        "{refused:?}"
    );
    check::everything(&db);
}

#[test]
fn deleting_a_parent_fails_the_build_only_if_it_is_referenced() {
    let (db, parents, rows) = filled();
    put(&db, &parents, [(99, Value::Null)].into_iter()).unwrap();
    for (gone, lost) in [(99, None), (7, Some("(7)"))] {
        let mut build = db
            .run(|engine| engine.begin_constraint_build(&rows, &to_parents()))
            .unwrap();
        let mut done = false;
        let between = |passed: u64| {
            if passed > 1_500 && !std::mem::replace(&mut done, true) {
                db.delete(&parents, [gone]);
            }
        };
        let looked = run_build(&db, &mut build, between);
        assert_eq!(looked.err().map(broken_key).as_deref(), lost);
        db.engine.abandon_constraint_build(&build);
        if lost.is_none() {
            let head = db.run(|engine| engine.latest_definition(&rows)).unwrap();
            db.run(|engine| engine.drop_constraint(&head, "n_fk", db.now()))
                .unwrap();
            assert_eq!(
                db.run(|engine| engine.latest_definition(&rows))
                    .unwrap()
                    .indexes
                    .len(),
                0
            );
            let begun = db.run(|engine| {
                engine.begin_index(
                    &head,
                    &IndexSpec::by("n_fk", &[(1, false)], false),
                    db.now(),
                )
            });
            let mut build = begun.unwrap();
            while !db
                .run(|engine| engine.index_step(&mut build, db.now()))
                .unwrap()
                .done
            {}
            db.run(|engine| engine.finish_index(&build, db.now()))
                .unwrap();
        }
    }
    check::everything(&db);
}

#[test]
fn a_crash_loses_an_unfinished_constraint_and_keeps_a_finished_one() {
    let (db, _, rows) = filled();
    let mut build = db
        .run(|engine| engine.begin_constraint_build(&rows, &not_negative()))
        .unwrap();
    db.run(|engine| engine.constraint_build_step(&mut build))
        .unwrap();
    drop(build);
    let db = db.crash();
    let rows = db
        .run(|engine| engine.table("rows", engine.published()))
        .unwrap()
        .unwrap();
    put(&db, &rows, [(4, Value::Int(-4))].into_iter()).unwrap();
    let not_null = NewConstraint::NotNull { column: "n".into() };
    let mut build = db
        .run(|engine| engine.begin_constraint_build(&rows, &not_null))
        .unwrap();
    run_build(&db, &mut build, |_| {}).unwrap();
    let db = db.crash();
    let rows = db
        .run(|engine| engine.table("rows", engine.published()))
        .unwrap()
        .unwrap();
    let refused = put(&db, &rows, [(4, Value::Null)].into_iter());
    assert!(
        matches!(refused, Err(EngineError::Value { .. })),
        "{refused:?}"
    );
    // Old leaves are upgraded, and the index keys stay valid.
    put(
        &db,
        &rows,
        (0..ROWS).step_by(3).map(|id| (id, Value::Int(id))),
    )
    .unwrap();
    db.delete(&rows, [1]);
    check::everything(&db);
}

#[test]
fn a_build_that_stops_for_a_page_of_the_parent_skips_no_row() {
    let (db, _, rows) = filled();
    put(&db, &rows, [(1, Value::Int(77))].into_iter()).unwrap();
    let mut build = db
        .run(|engine| engine.begin_constraint_build(&rows, &to_parents()))
        .unwrap();
    db.engine.evict_all();
    let failed = run_build(&db, &mut build, |_| {}).unwrap_err();
    assert_eq!(broken_key(failed), "(1)");
}
