//! The shortcuts of lookups give the same answers as a descent through whole pages: excerpts of missing leaves, the
//! remembered catalog rows, and a transaction's last lookup.

use crate::common;

use std::ops::Bound;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use aurora_engine::{
    Alter, EngineError, Excerpt, ExcerptSource, IndexSpec, Isolation, LockWaitPolicy, RangeSpec,
    Table, TableSpec, Txn, separator,
};
use aurora_page::{DataType, Geometry, KeyBuf, LeafRef, Lsn, PageId, Value};
use common::{Db, MemVolume, int_at, people};

/// The table has the even ids below this.
const IDS: i64 = 1_200;
/// This many adjacent rows have the same count, which is indexed. They fill several excerpts.
const GROUP_ROWS: i64 = 150;

/// Cuts every leaf that it is asked for.
struct Cutter {
    volume: Arc<MemVolume>,
    served: AtomicUsize,
}

impl ExcerptSource for Cutter {
    fn excerpt(&self, leaf: PageId, at: Lsn, key: &[u8]) -> Option<Excerpt> {
        let whole = self.volume.page_at(leaf, at);
        let leaf = LeafRef::new(&whole).ok()?;
        let (mut lower, mut rank) = (None, 0);
        for page in leaf.excerpts(1024, usize::MAX)? {
            rank += LeafRef::new(&page).unwrap().len();
            let upper =
                (rank < leaf.len()).then(|| separator(&leaf.key_at(rank - 1), &leaf.key_at(rank)));
            if upper.as_deref().is_none_or(|upper| key < upper) {
                self.served.fetch_add(1, Ordering::Relaxed);
                return Some(Excerpt { page, lower, upper });
            }
            lower = upper;
        }
        None
    }
}

struct Fixture {
    db: Db,
    table: Arc<Table>,
    cutter: Arc<Cutter>,
}

impl Fixture {
    fn new() -> Fixture {
        let db = Db::new(Geometry::new(8192, 4096));
        let spec = TableSpec {
            indexes: vec![IndexSpec::by("by_count", &[(2, false)], false)],
            ..TableSpec::new(people())
        };
        let table = db.create_table_with("people", &spec);
        let cutter = Arc::new(Cutter {
            volume: db.volume.clone(),
            served: AtomicUsize::new(0),
        });
        db.engine.set_excerpt_source(cutter.clone());
        let fixture = Fixture { db, table, cutter };
        let mut txn = fixture.begin(Isolation::Snapshot);
        (0..IDS)
            .step_by(2)
            .for_each(|id| fixture.put(&mut txn, id, id / 2 / GROUP_ROWS));
        fixture.commit(txn).unwrap();
        fixture
    }

    fn begin(&self, isolation: Isolation) -> Txn {
        self.db
            .run(|engine| engine.begin_isolated(isolation, true))
            .unwrap()
    }

    fn put(&self, txn: &mut Txn, id: i64, count: i64) {
        let row = vec![
            Value::Int(id),
            Value::Text(format!("person {id:20}")),
            Value::Int(count),
        ];
        self.db
            .run(|engine| engine.upsert(txn, &self.table, row.clone()))
            .unwrap();
    }

    fn commit(&self, mut txn: Txn) -> Result<(), EngineError> {
        self.db
            .run(|engine| engine.commit(&mut txn, self.db.now(), None))
            .map(drop)
    }

    fn put_alone(&self, id: i64, count: i64) {
        let mut txn = self.begin(Isolation::Snapshot);
        self.put(&mut txn, id, count);
        self.commit(txn).unwrap();
    }

    fn key(&self, id: i64) -> KeyBuf {
        self.table.key(&[Value::Int(id)]).unwrap()
    }

    /// Runs a read with an empty cache, and checks that it has used an excerpt.
    fn cold<T>(&self, read: impl FnOnce() -> T) -> T {
        self.db.engine.evict_all();
        let before = self.cutter.served.load(Ordering::Relaxed);
        let found = read();
        assert!(self.cutter.served.load(Ordering::Relaxed) > before);
        found
    }

    fn ids_from(&self, txn: &Txn, id: i64, limit: usize) -> Vec<i64> {
        let spec = RangeSpec {
            low: Bound::Included(self.key(id)),
            limit: Some(limit),
            ..RangeSpec::default()
        };
        self.cold(|| {
            self.db
                .map_range(txn, &self.table, spec, |row| int_at(row, 0))
        })
    }
}

#[test]
fn gets_and_short_ranges_read_excerpts() {
    let fixture = Fixture::new();
    let (db, table, txn) = (
        &fixture.db,
        &fixture.table,
        fixture.begin(Isolation::Snapshot),
    );
    let stored = |id: &i64| id % 2 == 0 && (0..IDS).contains(id);
    for id in (-1..=IDS).filter(|id| *id < 400 || *id > IDS - 30) {
        let key = fixture.key(id);
        let row = fixture.cold(|| db.run(|engine| engine.get(&txn, table, &key)).unwrap());
        assert_eq!(row.map(|row| int_at(&row, 0)), Some(id).filter(stored));
        let expected = Vec::from_iter((id..IDS).filter(stored).take(10));
        assert_eq!(fixture.ids_from(&txn, id, 10), expected);
    }
    for step in [1, 7, 333] {
        let ids = Vec::from_iter((0..200).map(|n| n * step % IDS));
        let (keys, mut rows) = (
            Vec::from_iter(ids.iter().map(|id| fixture.key(*id))),
            Vec::new(),
        );
        fixture.cold(|| {
            db.run(|engine| engine.get_many(&txn, table, &keys, &mut rows))
                .unwrap()
        });
        let found = rows
            .iter()
            .map(|row| row.as_ref().map(|row| int_at(row, 0)));
        assert!(found.eq(ids.iter().map(|id| Some(*id).filter(stored))));
    }
}

#[test]
fn a_long_prefix_goes_on_from_its_excerpts_in_the_whole_leaf() {
    let fixture = Fixture::new();
    let (txn, tree) = (
        fixture.begin(Isolation::Snapshot),
        &fixture.table.indexes[0].tree,
    );
    for count in 0..IDS / 2 / GROUP_ROWS {
        let spec = RangeSpec::prefix(tree.key(&[Value::Int(count)]).unwrap());
        let ids = fixture.cold(|| {
            fixture
                .db
                .map_range(&txn, tree, spec, |entry| int_at(entry, 1))
        });
        let rows = count * GROUP_ROWS..(count + 1) * GROUP_ROWS;
        assert_eq!(ids, Vec::from_iter(rows.map(|n| 2 * n)));
    }
}

#[test]
fn a_range_that_was_read_from_excerpts_is_validated() {
    for (new_id, conflicts) in [(99, false), (101, true), (117, true), (119, false)] {
        let fixture = Fixture::new();
        let mut txn = fixture.begin(Isolation::Serializable);
        assert_eq!(fixture.ids_from(&txn, 100, 10).last(), Some(&118));
        fixture.put_alone(new_id, 0);
        fixture.put(&mut txn, IDS + 1, 0);
        assert_eq!(fixture.commit(txn).is_err(), conflicts, "{new_id}");
    }
}

/// A batch restarts at each miss. Reading excerpts would leave its pages uncached, and so cause further misses.
#[test]
fn a_write_that_has_waited_for_a_page_reads_whole_leaves() {
    let fixture = Fixture::new();
    let (db, table) = (&fixture.db, &fixture.table);
    let (mut txn, mut rows) = (
        fixture.begin(Isolation::Snapshot),
        db.engine.new_rows(table),
    );
    db.engine.evict_all();
    rows.push(vec![Value::Int(1), Value::Null, Value::Int(0)])
        .unwrap();
    db.run(|engine| engine.insert_many(&mut txn, &mut rows))
        .unwrap();
    let key = fixture.key(IDS - 2);
    assert!(
        db.run(|engine| engine.get(&txn, table, &key))
            .unwrap()
            .is_some()
    );
    assert_eq!(fixture.cutter.served.load(Ordering::Relaxed), 0);
}

#[test]
fn a_name_finds_the_table_that_it_had_at_each_read_point() {
    let db = Db::new(Geometry::new(1024, 4096));
    let columns = |name: &str, at: Lsn| {
        let table = db.run(|engine| engine.table(name, at)).unwrap();
        table.map(|table| table.schema.columns().len())
    };
    let mut history = Vec::new();
    let mut check = |expected: [Option<usize>; 2]| {
        history.push((db.engine.published(), expected));
        for (at, expected) in history.iter().chain(history.iter().rev()) {
            assert_eq!(
                ["a", "b"].map(|name| columns(name, *at)),
                *expected,
                "at {at}"
            );
        }
    };
    let alter = |name: &str, change: Alter| {
        db.run(|engine| engine.alter_table(name, &change, db.now()))
            .unwrap();
    };
    db.create_table("a", people());
    check([Some(3), None]);
    let added = Alter::AddColumn {
        name: "more".into(),
        data_type: DataType::Int64,
        nullable: true,
        initial: Value::Null,
    };
    alter("a", added);
    check([Some(4), None]);
    alter("a", Alter::Rename { to: "b".into() });
    check([None, Some(4)]);
    // These split the catalog's leaves.
    for n in 0..30 {
        db.create_table(&format!("a{n}"), people());
    }
    db.create_table("a", people());
    check([Some(3), Some(4)]);
    db.run(|engine| engine.drop_table("b", db.now())).unwrap();
    check([Some(3), None]);
}

#[test]
fn a_row_is_looked_up_again_at_a_new_snapshot() {
    let fixture = Fixture::new();
    let (db, mut txn) = (&fixture.db, fixture.begin(Isolation::ReadCommitted));
    for (id, before) in [(4, Some(0)), (5, None)] {
        let key = fixture.key(id);
        let locked = |txn: &mut Txn| {
            let row = db.run(|engine| {
                engine.get_for_update(txn, &fixture.table, &key, LockWaitPolicy::Wait)
            });
            row.unwrap().map(|row| int_at(&row, 2))
        };
        let mark = txn.mark_locks();
        assert_eq!(locked(&mut txn), before);
        let hits = db.engine.cache_stats().hits;
        assert_eq!(
            (locked(&mut txn), db.engine.cache_stats().hits),
            (before, hits)
        );
        txn.unlock_keys_since(mark);
        fixture.put_alone(id, 9);
        assert_eq!(locked(&mut txn), Some(9));
    }
}

/// The catalog splits several times, so the names fall within its leaves and at their ends.
#[test]
fn a_table_that_was_absent_is_found_from_its_creation_on() {
    let db = Db::new(Geometry::new(8192, 4096));
    let exists = |name: &str, at| db.run(|engine| engine.table(name, at)).unwrap().is_some();
    for number in (0..120).step_by(2).chain((1..120).step_by(2)) {
        let (name, before) = (format!("table_{number:090}"), db.engine.published());
        assert!(!exists(&name, before));
        db.create_table(&name, people());
        assert!(!exists(&name, before));
        assert!(exists(&name, db.engine.published()));
        assert!(!exists(&name, before));
    }
}
