//! How full inserts leave their pages, and the reuse of the space of deleted rows.

use crate::common;

use std::sync::Arc;

use aurora_engine::{Mode, Table};
use aurora_page::{Geometry, Value};
use aurora_proto::Volume;
use common::{Db, check, people};

fn insert(db: &Db, table: &Arc<Table>, ids: std::ops::Range<i64>) {
    let mut txn = db.run(|engine| engine.begin(Mode::ReadWrite)).unwrap();
    let mut rows = db.engine.new_rows(table);
    ids.for_each(|id| {
        let row = vec![Value::Int(id), Value::Null, Value::Int(id)];
        rows.push(row).unwrap();
    });
    db.run(|engine| engine.insert_many(&mut txn, &mut rows))
        .unwrap();
    db.run(|engine| engine.commit(&mut txn, db.now(), None))
        .unwrap();
}

fn extents(db: &Db, table: &Table) -> u64 {
    let at = db.volume.vdl();
    let runs = db.run(|engine| engine.extents_of(table, at)).unwrap();
    runs.iter().map(|run| run.count).sum()
}

/// A table that loses nine of every ten rows, and then gets half its original row count appended, must not grow. That
/// needs underfull leaves to merge with their left sibling, and freed pages to be found in all extents.
#[test]
fn pages_of_deleted_rows_are_used_again_wherever_they_lie() {
    const ROWS: i64 = 20_000;
    for is_reopened in [false, true] {
        let mut db = Db::new(Geometry::new(1024, 8192));
        let table = db.create_table("people", people());
        for from in (0..ROWS).step_by(1_000) {
            insert(&db, &table, from..from + 1_000);
        }
        let before = extents(&db, &table);
        assert!(before > 8, "{before} extents");
        for from in (0..ROWS).step_by(1_000) {
            db.delete(&table, (from..from + 1_000).filter(|id| id % 10 != 0));
        }
        if is_reopened {
            db = db.crash();
        }
        for from in (ROWS..ROWS + ROWS / 2).step_by(1_000) {
            insert(&db, &table, from..from + 1_000);
        }
        check::everything(&db);
        let after = extents(&db, &table);
        assert!(after <= before, "{before} extents became {after}");
    }
}

#[test]
fn interleaved_runs_of_ascending_keys_fill_their_leaves() {
    const ROWS: i64 = 80_000;
    const STEP: i64 = 50;
    let extents_with = |runs: i64| {
        // Half a leaf must hold enough rows to be recognised as a run.
        let db = Db::new(Geometry::new(4096, 8192));
        let table = db.create_table("people", people());
        for step in 0..ROWS / STEP {
            let from = step % runs * ROWS + step / runs * STEP;
            insert(&db, &table, from..from + STEP);
        }
        check::everything(&db);
        extents(&db, &table)
    };
    let (one, eight) = (extents_with(1), extents_with(8));
    assert!(
        one >= 8 && 4 * eight <= 5 * one,
        "{eight} extents for {one}"
    );
}
