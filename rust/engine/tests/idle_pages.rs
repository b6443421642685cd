//! New pages replace idle ones in a pool that has room, on a writer and on a replica.

use crate::common;

use std::ops::Range;
use std::sync::Arc;

use aurora_engine::{Engine, EngineConfig, Mode, Table};
use aurora_page::{DataType, Geometry, Schema, Value};
use common::{Db, MemVolume, column, config, key};

/// The test's clock advances by 10 µs for each commit, so this is 200 commits.
const IDLE_US: i64 = 2_000;

fn row(id: i64) -> Vec<Value> {
    vec![Value::Int(id), Value::Text(format!("{id:0100}"))]
}

struct Fixture {
    db: Db,
    table: Arc<Table>,
}

impl Fixture {
    /// The pool has room for all the rows of any test.
    fn new(idle_page_us: Option<i64>) -> Fixture {
        Fixture::with_cache(4 << 20, idle_page_us)
    }

    fn with_cache(cache_bytes: u64, idle_page_us: Option<i64>) -> Fixture {
        let config = EngineConfig {
            cache_bytes,
            idle_page_us,
            ..config()
        };
        let db = Db::with(Geometry::new(1024, 4096), config);
        let columns = vec![
            column(1, "id", DataType::Int64, false),
            column(2, "text", DataType::Text, false),
        ];
        let table = db.create_table("log", Schema::new(1, columns, key(&[0])).unwrap());
        Fixture { db, table }
    }

    fn commit(&self, row: &[Value]) {
        let mut txn = self.db.run(|engine| engine.begin(Mode::ReadWrite)).unwrap();
        let upserted = (self.db).run(|engine| engine.upsert(&mut txn, &self.table, row.to_vec()));
        upserted.unwrap();
        let now = self.db.now();
        let committed = self.db.run(|engine| engine.commit(&mut txn, now, None));
        committed.unwrap();
        self.db.volume.advance_all();
    }

    /// Commits each row on its own.
    fn write(&self, ids: Range<i64>) {
        ids.for_each(|id| self.commit(&row(id)));
    }

    /// Writes each row in four commits, so that many commits lie between two new pages.
    fn write_gradually(&self, ids: Range<i64>) {
        for id in ids {
            for draft in 1..4 {
                self.commit(&[Value::Int(id), row(id + draft).remove(1)]);
            }
            self.commit(&row(id));
        }
    }

    /// Checks the rows as `reader` sees them, and returns how many pages it had to fetch.
    fn read(&self, reader: &Db, ids: Range<i64>) -> u64 {
        let before = reader.engine.cache_stats().misses;
        let begin = |engine: &Engine<MemVolume>| engine.begin(Mode::ReadOnly { at: None });
        let txn = reader.run(begin).unwrap();
        for id in ids {
            let key = self.table.key(&[Value::Int(id)]).unwrap();
            let found = reader.run(|engine| engine.get(&txn, &self.table, &key));
            assert_eq!(found.unwrap().unwrap().values().unwrap(), row(id));
        }
        reader.engine.cache_stats().misses - before
    }

    fn pages(&self) -> u64 {
        self.db.engine.cache_stats().pages
    }
}

#[test]
fn rows_that_are_only_written_do_not_fill_the_pool() {
    let (limited, unlimited) = (Fixture::new(Some(IDLE_US)), Fixture::new(None));
    let growth = |fixture: &Fixture| {
        fixture.write(0..4_000);
        let half = fixture.pages();
        fixture.write(4_000..8_000);
        fixture.pages().saturating_sub(half)
    };
    let (small, large) = (growth(&limited), growth(&unlimited));
    assert!(large > 400 && small < large / 10, "{small} and {large}");
    assert!(limited.read(&limited.db, 0..8_000) > 0);
    assert_eq!(unlimited.read(&unlimited.db, 0..8_000), 0);
}

#[test]
fn a_growing_table_whose_old_rows_are_read_now_and_then_does_not_fill_the_pool() {
    // A pool of this size has one shard. Each of many shards would have too few pages to choose from.
    let fixture = Fixture::with_cache(255 << 10, Some(4 * IDLE_US));
    // Readers fall further and further behind, as the deliveries of orders do.
    let bytes_after = |ids: Range<i64>| {
        for id in ids.step_by(2) {
            fixture.write_gradually(id..id + 2);
            for behind in [id * 7 / 8, id * 6 / 8] {
                fixture.read(&fixture.db, behind..behind + 1);
            }
        }
        fixture.db.engine.cache_stats().bytes
    };
    let (early, late) = (bytes_after(0..300), bytes_after(300..3_000));
    assert!(late <= early + early / 20, "{early} and then {late}");
    // A full pool would not grow either.
    assert!(late < fixture.db.engine.cache_stats().bytes_max * 3 / 4);
}

#[test]
fn a_table_that_is_read_twice_in_the_idle_time_stays_in_a_pool_that_holds_its_size() {
    let fixture = Fixture::with_cache(255 << 10, Some(4 * IDLE_US));
    fixture.write(0..20);
    for start in (20..3_000).step_by(100) {
        assert_eq!(fixture.read(&fixture.db, 0..20), 0, "at row {start}");
        fixture.write_gradually(start..start + 100);
    }
    assert!(fixture.read(&fixture.db, 100..1_000) > 0);
}

#[test]
fn pages_that_are_read_stay() {
    let fixture = Fixture::new(Some(IDLE_US));
    fixture.write(0..100);
    for start in (100..6_000).step_by(100) {
        assert_eq!(fixture.read(&fixture.db, 0..100), 0, "at row {start}");
        fixture.write(start..start + 100);
    }
    assert!(fixture.read(&fixture.db, 100..1_000) > 0);
}

#[test]
fn reads_and_updates_find_no_pages_to_evict() {
    let fixture = Fixture::new(Some(IDLE_US));
    fixture.write(0..4_000);
    // The candidates that these writes have left go too.
    fixture.db.engine.evict_all();
    assert!(fixture.read(&fixture.db, 0..2_000) > 0);
    (0..1_000).for_each(|_| fixture.write(0..1));
    assert!(fixture.read(&fixture.db, 2_000..4_000) > 0);
    assert_eq!(fixture.read(&fixture.db, 0..4_000), 0);
}

#[test]
fn a_replica_that_reads_only_the_latest_rows_levels_off() {
    let fixture = Fixture::new(Some(IDLE_US));
    let volume = &fixture.db.volume;
    volume.advance_all();
    let mut replica = Db::open(volume.clone(), fixture.db.config);
    replica.engine = (fixture.db.engine.replica(replica.config, "writer")).unwrap();
    let follow = |ids: Range<i64>| {
        for start in ids.step_by(50) {
            fixture.write(start..start + 50);
            assert!(replica.engine.follow_link(usize::MAX, |_| {}));
            fixture.read(&replica, start..start + 50);
        }
        replica.engine.cache_stats().pages
    };
    let (half, whole) = (follow(0..4_000), follow(4_000..8_000));
    assert!(whole < half + 40, "{half} and then {whole}");
}
