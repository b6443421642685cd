//! A commit of many rows changes leaves in place while the pool is full. No reader may notice, whether the commit
//! succeeds, fails or is retried.

use crate::common;

use std::sync::Arc;

use aurora_engine::{EngineConfig, EngineError, Isolation, Mode, RangeSpec, Table, Txn};
use aurora_page::{Geometry, Value};
use common::{Db, check, config, int_at, people};

const ROWS: i64 = 6_000;
/// A batch changes every `STEP`th row, so each change has a leaf of its own.
const STEP: i64 = 60;

struct Fixture {
    db: Db,
    table: Arc<Table>,
}

impl Fixture {
    fn new() -> Fixture {
        let config = EngineConfig {
            cache_bytes: 64 << 10,
            ..config()
        };
        let db = Db::with(Geometry::new(1024, 4096), config);
        let table = db.create_table("people", people());
        let fixture = Fixture { db, table };
        for from in (0..ROWS).step_by(50) {
            fixture
                .commit(fixture.written(from..from + 50, 0), None)
                .unwrap();
        }
        fixture
    }

    fn written(&self, ids: impl Iterator<Item = i64>, count: i64) -> Txn {
        let mut txn = self.reader();
        for id in ids {
            let row = vec![
                Value::Int(id),
                Value::Text("a name".into()),
                Value::Int(count),
            ];
            self.db
                .run(|engine| engine.upsert(&mut txn, &self.table, row.clone()))
                .unwrap();
        }
        txn
    }

    fn batch(&self, count: i64) -> Txn {
        self.written((0..ROWS).step_by(STEP as usize), count)
    }

    /// A transaction that sees commits before they are durable.
    fn reader(&self) -> Txn {
        self.db
            .run(|engine| engine.begin_isolated(Isolation::Snapshot, true))
            .unwrap()
    }

    fn commit(&self, mut txn: Txn, token: Option<&str>) -> Result<(), EngineError> {
        self.db
            .run(|engine| engine.commit(&mut txn, self.db.now(), token))
            .map(drop)
    }

    /// Checks that a transaction sees the batch with this count.
    fn check(&self, txn: &Txn, count: i64) {
        let counts = self
            .db
            .map_range(txn, &self.table, RangeSpec::default(), |row| int_at(row, 2));
        assert!(
            counts
                .into_iter()
                .eq((0..ROWS).map(|id| count * i64::from(id % STEP == 0)))
        );
        check::cached_pages_are_what_the_log_says(&self.db);
    }
}

#[test]
fn earlier_snapshots_and_held_rows_stay_as_they_were() {
    let fixture = Fixture::new();
    let (db, before) = (&fixture.db, fixture.reader());
    db.volume.set_instant(false);
    let (batch, key) = (
        fixture.batch(1),
        fixture.table.key(&[Value::Int(ROWS - STEP)]).unwrap(),
    );
    let held = db.run(|engine| engine.get(&before, &fixture.table, &key));
    fixture.commit(batch, None).unwrap();
    let stats = db.engine.cache_stats();
    assert!(
        stats.bytes < stats.pages * 1024 * 3 / 2,
        "the leaves have older versions: {stats:?}"
    );
    assert_eq!(int_at(&held.unwrap().unwrap(), 2), 0);
    // Storage cannot serve this snapshot, so the next commit must keep the leaves that it sees.
    let between = fixture.reader();
    fixture.commit(fixture.batch(2), None).unwrap();
    fixture.check(&before, 0);
    fixture.check(
        &db.run(|engine| engine.begin(Mode::ReadOnly { at: None }))
            .unwrap(),
        0,
    );
    fixture.check(&between, 1);
    fixture.check(&fixture.reader(), 2);
}

#[test]
fn a_failed_commit_leaves_no_trace_and_a_refused_one_is_retried() {
    let fixture = Fixture::new();
    fixture.commit(fixture.batch(1), Some("used")).unwrap();
    let failed = fixture.commit(fixture.batch(2), Some("used"));
    assert!(matches!(failed, Err(EngineError::TokenUsed { .. })));
    fixture.check(&fixture.reader(), 1);
    let mut txn = fixture.batch(3);
    fixture.db.volume.set_pressure(4);
    while let Err(error) = fixture
        .db
        .run(|engine| engine.commit(&mut txn, fixture.db.now(), None))
    {
        assert!(matches!(error, EngineError::Volume(_)), "{error}");
    }
    fixture.check(&fixture.reader(), 3);
}
