//! A commit whose pages are not cached must not take time quadratic in their number.
//!
//! Restarting for each missing page would turn a thousand rows on a thousand leaves into a thousand attempts under the
//! commit lock. So after its first miss, a commit fetches everything that it needs before it takes the lock again.

use crate::common;

use std::sync::Arc;

use aurora_engine::{
    Engine, EngineConfig, Mode, ReferenceAction, ReferenceSpec, Stop, Table, TableSpec, Txn,
};
use aurora_page::{DataType, Geometry, Schema, Value};
use common::{Db, MemVolume, column, config, key};

use crate::prefetch::PrefetchRecorder;

const PAGE_BYTES: usize = 1024;
const ROWS: i64 = 1600;
/// Every `STEP`th row is changed. A leaf holds fewer rows, so each change touches its own leaf and its own parent leaf.
const STEP: i64 = 10;
const CHANGES: usize = (ROWS / STEP) as usize;

/// A value in the leaf: eight of them fill it.
fn short() -> Value {
    Value::Text("s".repeat(100))
}

/// A value that has a page of its own.
fn long(letter: &str) -> Value {
    Value::Text(letter.repeat(PAGE_BYTES / 2))
}

/// Rows that each refer to a parent and have a long value.
struct Fixture {
    db: Db,
    rows: Arc<Table>,
}

impl Fixture {
    fn new(cache_bytes: u64) -> Fixture {
        let config = EngineConfig {
            cache_bytes,
            ..config()
        };
        let db = Db::with(Geometry::new(PAGE_BYTES, 4096), config);
        let columns = vec![
            column(1, "id", DataType::Int64, false),
            column(2, "short", DataType::Text, false),
            column(3, "parent", DataType::Int64, false),
            column(4, "long", DataType::Text, false),
        ];
        let parents = Schema::new(1, columns[..2].to_vec(), key(&[0])).unwrap();
        let rows = TableSpec {
            references: vec![ReferenceSpec {
                name: "to_parent".into(),
                columns: vec![2],
                parent: "parents".into(),
                on_delete: ReferenceAction::Restrict,
                ..ReferenceSpec::default()
            }],
            ..TableSpec::new(Schema::new(1, columns, key(&[0])).unwrap())
        };
        let (parents, rows) = (
            db.create_table_with("parents", &TableSpec::new(parents)),
            db.create_table_with("rows", &rows),
        );
        let fixture = Fixture { db, rows };
        for from in (0..=ROWS).step_by(100) {
            let ids = from..(from + 100).min(ROWS + 1);
            let parent = |id| vec![Value::Int(id), short()];
            fixture.insert(&parents, ids.map(parent));
        }
        for from in (0..ROWS).step_by(100) {
            let row = |id| vec![Value::Int(id), short(), Value::Int(id), long("a")];
            fixture.insert(&fixture.rows, (from..from + 100).map(row));
        }
        fixture
    }

    fn insert(&self, table: &Arc<Table>, rows: impl Iterator<Item = Vec<Value>>) {
        let mut txn = self.begin(Mode::ReadWrite);
        for row in rows {
            let insert = |engine: &Engine<MemVolume>| engine.insert(&mut txn, table, row.clone());
            self.db.run(insert).unwrap();
        }
        let now = self.db.now();
        self.db
            .run(|engine| engine.commit(&mut txn, now, None))
            .unwrap();
    }

    fn begin(&self, mode: Mode) -> Txn {
        self.db.run(|engine| engine.begin(mode)).unwrap()
    }

    /// A transaction that has given every tenth row another parent and another long value. Nothing is in memory any
    /// more.
    fn changed(&self) -> Txn {
        let mut txn = self.begin(Mode::ReadWrite);
        for id in (0..ROWS).step_by(STEP as usize) {
            let key = self.rows.key(&[Value::Int(id)]).unwrap();
            let changes = vec![(2, Value::Int(id + 1)), (3, long("b"))];
            let updated = self
                .db
                .run(|engine| engine.update(&mut txn, &self.rows, &key, changes.clone()));
            assert!(updated.unwrap());
        }
        self.db.engine.evict_all();
        txn
    }

    /// Commits, and returns the number of stops and of fetched pages. All prefetch requests are served before each
    /// retry.
    fn commit(&self, txn: &mut Txn, prefetched: &PrefetchRecorder) -> (usize, usize) {
        let (now, mut stops, mut pages) = (self.db.now(), 0, 0);
        while let Err(stop) = self.db.engine.commit(txn, now, None) {
            stops += 1;
            assert!(stops < 5_000, "no progress: {stop:?}");
            pages += usize::from(matches!(stop, Stop::NeedPage { .. }));
            self.db.settle(stop).unwrap();
            let coming = std::mem::take(&mut *prefetched.0.lock());
            pages += coming.len();
            for (page, at) in coming {
                self.db.settle(Stop::NeedPage { page, at }).unwrap();
            }
        }
        (stops, pages)
    }

    /// Checks that exactly the expected rows have changed.
    fn check(&self) {
        let txn = self.begin(Mode::ReadOnly { at: None });
        for id in 0..ROWS {
            let key = self.rows.key(&[Value::Int(id)]).unwrap();
            let found = self.db.run(|engine| engine.get(&txn, &self.rows, &key));
            let is_changed = id % STEP == 0;
            let parent = id + i64::from(is_changed);
            let values = found.unwrap().unwrap().values().unwrap();
            assert_eq!(values[2], Value::Int(parent), "row {id}");
        }
    }

    fn lookups(&self) -> u64 {
        let stats = self.db.engine.cache_stats();
        stats.hits + stats.misses
    }
}

#[test]
fn pages_are_asked_for_together() {
    let (fixture, prefetched) = (Fixture::new(8 << 20), Arc::new(PrefetchRecorder::default()));
    fixture.db.engine.set_prefetch(prefetched.clone());
    let mut txn = fixture.changed();
    prefetched.0.lock().clear();
    let (stops, pages) = fixture.commit(&mut txn, &prefetched);
    // The leaf of each row, that of its parent, and its long value.
    assert!(pages >= 3 * CHANGES, "{pages} pages");
    // Pages are prefetched 64 at a time. Each tree level costs one more stop, and so do the few pages that cannot be
    // predicted.
    assert!(stops <= pages / 8, "{stops} stops for {pages} pages");
    fixture.check();
}

#[test]
fn a_commit_does_not_restart_for_each_page() {
    let fixture = Fixture::new(8 << 20);
    let mut txn = fixture.changed();
    let before = fixture.lookups();
    let (_, pages) = fixture.commit(&mut txn, &PrefetchRecorder::default());
    assert!(pages >= 3 * CHANGES, "{pages} pages");
    // A change is visited once per tree level and applied a few times, which makes a few hundred page lookups. A
    // restart per page would make thousands.
    let lookups = (fixture.lookups() - before) as usize / CHANGES;
    assert!(lookups < 1_500, "{lookups} look-ups for each change");
    fixture.check();
}

#[test]
fn a_commit_completes_although_every_fetch_evicts_all_other_pages() {
    let mut fixture = Fixture::new(64 << 10);
    let mut txn = fixture.changed();
    fixture.db.evict_percent = 100;
    let now = fixture.db.now();
    let committed = fixture.db.run(|engine| engine.commit(&mut txn, now, None));
    committed.unwrap();
    fixture.db.evict_percent = 0;
    fixture.check();
}
