//! Prefetching: which pages readers request, and that a cached scan requests none.

use std::ops::Bound;
use std::sync::Arc;

use aurora_engine::{IndexSpec, Mode, Prefetch, RangeSpec, Table, TableSpec};
use aurora_page::{DataType, Geometry, Lsn, PageId, Schema, Value};
use parking_lot::Mutex;

use crate::common::{Db, column, int_at, key};

/// Records prefetch requests without fetching anything.
#[derive(Default)]
pub struct PrefetchRecorder(pub Mutex<Vec<(PageId, Lsn)>>);

impl Prefetch for PrefetchRecorder {
    fn prefetch(&self, pages: &[PageId], at: Lsn) {
        self.0.lock().extend(pages.iter().map(|page| (*page, at)));
    }
}

impl PrefetchRecorder {
    fn take(&self) -> Vec<PageId> {
        let prefetched = std::mem::take(&mut *self.0.lock());
        prefetched.into_iter().map(|(page, _)| page).collect()
    }
}

const ROWS: i64 = 3_000;

/// A table of many leaves, with an index in another order.
fn filled() -> (Db, Arc<Table>) {
    let db = Db::new(Geometry::new(16 << 10, 4096));
    let columns = vec![
        column(1, "id", DataType::Int64, false),
        column(2, "other", DataType::Int64, false),
        column(3, "text", DataType::Text, false),
    ];
    let spec = TableSpec {
        indexes: vec![IndexSpec::by("by_other", &[(1, false)], false)],
        ..TableSpec::new(Schema::new(1, columns, key(&[0])).unwrap())
    };
    let table = db.create_table_with("rows", &spec);
    for chunk in 0..ROWS / 500 {
        let mut txn = db.run(|engine| engine.begin(Mode::ReadWrite)).unwrap();
        for id in chunk * 500..(chunk + 1) * 500 {
            let row = vec![
                Value::Int(id),
                Value::Int(id * 7919 % ROWS),
                Value::Text("t".repeat(100)),
            ];
            db.run(|engine| engine.insert(&mut txn, &table, row.clone()))
                .unwrap();
        }
        db.run(|engine| engine.commit(&mut txn, db.now(), None))
            .unwrap();
    }
    (db, table)
}

/// Another engine over the same volume: nothing is in memory.
fn cold(db: Db) -> (Db, Arc<PrefetchRecorder>) {
    let db = db.crash();
    let prefetched = Arc::new(PrefetchRecorder::default());
    db.engine.set_prefetch(prefetched.clone());
    (db, prefetched)
}

fn read(db: &Db, table: &Arc<Table>, spec: &RangeSpec) -> Vec<i64> {
    let txn = db
        .run(|engine| engine.begin(Mode::ReadOnly { at: None }))
        .unwrap();
    db.map_range(&txn, table, spec.clone(), |row| int_at(row, 0))
}

#[test]
fn a_cold_scan_prefetches_leaves_and_a_warm_one_does_not() {
    for reverse in [false, true] {
        let (db, table) = filled();
        let (db, prefetched) = cold(db);
        let spec = RangeSpec {
            reverse,
            ..RangeSpec::default()
        };
        let mut expected: Vec<i64> = (0..ROWS).collect();
        if reverse {
            expected.reverse();
        }
        assert_eq!(read(&db, &table, &spec), expected);
        let mut pages = prefetched.take();
        pages.sort_unstable();
        pages.dedup();
        // Every leaf except the first, which the cursor fetched itself.
        assert!(pages.len() > 20, "{} pages were told of", pages.len());
        assert_eq!(read(&db, &table, &spec), expected);
        assert_eq!(prefetched.take(), []);
    }
}

#[test]
fn nothing_is_prefetched_beyond_the_bound_or_the_limit() {
    let (db, table) = filled();
    let (db, prefetched) = cold(db);
    let few = RangeSpec {
        limit: Some(20),
        ..RangeSpec::default()
    };
    assert_eq!(read(&db, &table, &few), (0..20).collect::<Vec<_>>());
    assert_eq!(prefetched.take(), []);
    let (db, prefetched) = cold(db);
    let bound = |id| table.key(&[Value::Int(id)]).unwrap();
    let short = RangeSpec {
        low: Bound::Included(bound(100)),
        high: Bound::Excluded(bound(300)),
        ..RangeSpec::default()
    };
    assert_eq!(read(&db, &table, &short), (100..300).collect::<Vec<_>>());
    assert!(
        prefetched.take().len() < 8,
        "leaves beyond the end were told of"
    );
}

#[test]
fn an_index_scan_prefetches_a_round_of_rows() {
    let (db, table) = filled();
    let (db, prefetched) = cold(db);
    let table = db.run(|engine| engine.latest_definition(&table)).unwrap();
    let txn = db
        .run(|engine| engine.begin(Mode::ReadOnly { at: None }))
        .unwrap();
    let index = db
        .run(|engine| engine.index_at(&txn, &table, "by_other"))
        .unwrap();
    let spec = RangeSpec {
        reverse: true,
        ..RangeSpec::default()
    };
    let mut cursor = db
        .run(|engine| engine.index_range(&txn, &table, &index, spec.clone()))
        .unwrap();
    let block = db
        .run(|engine| cursor.next_block(engine, &txn))
        .unwrap()
        .unwrap();
    assert!(block.is_reverse());
    // The rows of the first round are scattered over the table.
    let mut pages = prefetched.take();
    pages.sort_unstable();
    pages.dedup();
    assert!(pages.len() > 20, "{} pages were told of", pages.len());
    let mut others = Vec::new();
    let mut next = Some(block);
    while let Some(block) = next {
        for row in block.rows().unwrap() {
            let Value::Int(other) = row.values().unwrap()[1] else {
                panic!("no number")
            };
            others.push(other);
        }
        next = db.run(|engine| cursor.next_block(engine, &txn)).unwrap();
    }
    assert_eq!(others, (0..ROWS).rev().collect::<Vec<_>>());
}
