//! A spilled commit is atomic and isolated, lets other commits pass, and leaves nothing behind if it fails.

use std::ops::Range;
use std::sync::Arc;

use aurora_engine::{
    EngineConfig, EngineError, IndexSpec, MemorySpillStore, Mode, RangeSpec, ReferenceSpec, Stop,
    Table, TableSpec, Txn,
};
use aurora_page::{Geometry, Value};

use crate::common::{Db, Random, check, config, int_at, people};
use crate::load_over::{Model, now, read, row};

/// An id, and the row's new count. `None` deletes the row.
type Change = (i64, Option<i64>);

struct Fixture {
    db: Db,
    store: Arc<MemorySpillStore>,
}

fn indexed(is_unique: bool) -> TableSpec {
    TableSpec {
        indexes: vec![IndexSpec::by("by_count", &[(2, false)], is_unique)],
        ..TableSpec::new(people())
    }
}

fn set(ids: Range<i64>, count: impl Fn(i64) -> i64) -> Vec<Change> {
    ids.map(|id| (id, Some(count(id)))).collect()
}

fn apply(model: &mut Model, changes: &[Change]) {
    for &(id, count) in changes {
        match count {
            Some(count) => model.insert(id, row(id, count)),
            None => model.remove(&id),
        };
    }
}

impl Fixture {
    fn new() -> Fixture {
        Fixture::with(EngineConfig {
            tx_spill_bytes: 4096,
            staged_bytes: 8192,
            ..config()
        })
    }

    fn with(config: EngineConfig) -> Fixture {
        let db = Db::with(Geometry::new(1024, 256), config);
        let store = Arc::new(MemorySpillStore::default());
        db.engine.set_spill_store(store.clone());
        db.volume.set_instant(false);
        Fixture { db, store }
    }

    fn write(&self, table: &Arc<Table>, changes: &[Change]) -> Result<Txn, EngineError> {
        let mut txn = self.db.run(|engine| engine.begin(Mode::ReadWrite))?;
        for &(id, count) in changes {
            let key = table.key(&[Value::Int(id)])?;
            self.db.run(|engine| match count {
                Some(count) => engine.upsert(&mut txn, table, row(id, count)),
                None => engine.delete(&mut txn, table, &key).map(drop),
            })?;
        }
        Ok(txn)
    }

    /// Runs one step of a commit. Returns its stop, or `None` once the transaction has committed.
    fn step(&self, txn: &mut Txn) -> Result<Option<Stop>, EngineError> {
        match self.db.engine.commit(txn, self.db.now(), None) {
            Ok(_) => Ok(None),
            Err(stop) => self.db.settle(stop.clone()).map(|()| Some(stop)),
        }
    }

    fn step_past_upload(&self, txn: &mut Txn) {
        while !matches!(self.step(txn).unwrap().unwrap(), Stop::StoreBlobs(_)) {}
    }

    /// Commits, unless that means waiting for a spilled commit.
    fn finish(&self, txn: &mut Txn) -> Result<bool, EngineError> {
        loop {
            match self.step(txn)? {
                None => return Ok(true),
                Some(Stop::WaitSpilledCommit(_)) => return Ok(false),
                Some(_) => {}
            }
        }
    }

    fn commits(&self, table: &Arc<Table>, changes: &[Change]) -> bool {
        self.finish(&mut self.write(table, changes).unwrap())
            .unwrap()
    }

    fn filled(&self, name: &str, spec: &TableSpec, rows: i64) -> (Arc<Table>, Model) {
        let (table, mut model) = (self.db.create_table_with(name, spec), Model::new());
        let changes = set(0..rows, |id| id);
        assert!(self.commits(&table, &changes));
        apply(&mut model, &changes);
        (table, model)
    }

    fn sweep(&self) {
        while self.db.run(|engine| engine.sweep(self.db.now())).unwrap() {}
    }

    fn assert_has(&self, table: &Arc<Table>, model: &Model) {
        assert!(now(&self.db, table) == *model, "the rows differ");
        let txn = self.db.run(|engine| engine.begin(Mode::ReadWrite)).unwrap();
        let all = RangeSpec::default;
        let mut rows = (self.db).map_range(&txn, table, all(), |it| (int_at(it, 2), int_at(it, 0)));
        rows.sort_unstable();
        for index in &table.indexes {
            let entries = (self.db).map_range(&txn, &index.tree, all(), |it| {
                (int_at(it, 0), int_at(it, 1))
            });
            assert_eq!(entries, rows);
        }
        self.sweep();
        self.db.volume.advance_all();
        check::everything(&self.db);
        assert_eq!(self.store.bytes(), 0);
    }
}

/// Up to `most` adjacent rows, which are all written, all deleted, or a mixture.
fn random_changes(random: &mut Random, most: u64) -> Vec<Change> {
    let (first, deletes) = (random.below(1500) as i64, random.below(6).saturating_sub(2));
    let ids = first..=first + random.below(most) as i64;
    ids.map(|id| {
        (
            id,
            (random.below(3) >= deletes).then_some(id / 8 + random.below(3) as i64),
        )
    })
    .collect()
}

#[test]
fn commits_between_its_steps_are_kept() {
    let (mut passed, mut waited) = (0, 0);
    for seed in 0..12 {
        let (mut fixture, random) = (Fixture::new(), &mut Random(seed));
        fixture.db.evict_percent = seed % 3 * 5;
        let spec = [TableSpec::new(people()), indexed(false)];
        let (table, mut model) = fixture.filled("t", &spec[seed as usize % 2], 600);
        for _ in 0..6 {
            let (old, old_rows) = (fixture.write(&table, &[]).unwrap(), model.clone());
            let changes = random_changes(random, 700);
            let ids = changes[0].0..=changes[changes.len() - 1].0;
            let mut txn = fixture.write(&table, &changes).unwrap();
            while fixture.step(&mut txn).unwrap().is_some() {
                fixture.sweep();
                let mut small = random_changes(random, 12);
                small.retain(|(id, _)| !ids.contains(id));
                if fixture.commits(&table, &small) {
                    apply(&mut model, &small);
                    passed += usize::from(!small.is_empty());
                } else {
                    waited += 1;
                }
            }
            apply(&mut model, &changes);
            fixture.assert_has(&table, &model);
            assert!(read(&fixture.db, &old, &table) == old_rows, "seed {seed}");
        }
    }
    assert!(passed > 100 && waited > 100, "{passed} and {waited}");
}

#[test]
fn only_writers_of_its_pages_wait() {
    let fixture = Fixture::new();
    let (table, mut model) = fixture.filled("t", &TableSpec::new(people()), 400);
    // Each row keeps its size, so no leaf splits.
    let changes = set(100..300, |id| id + 1);
    let mut txn = fixture.write(&table, &changes).unwrap();
    fixture.step_past_upload(&mut txn);
    // Appends split leaves, and so change inner pages that the commit has read.
    for id in 400..480 {
        assert!(fixture.commits(&table, &[(id, Some(1))]));
        apply(&mut model, &[(id, Some(1))]);
    }
    let (other, other_rows) = fixture.filled("other", &indexed(true), 300);
    assert!(now(&fixture.db, &table) == model);
    assert!(fixture.finish(&mut txn).unwrap());
    apply(&mut model, &changes);
    fixture.assert_has(&table, &model);
    fixture.assert_has(&other, &other_rows);
}

#[test]
fn a_table_in_which_it_changes_few_rows_stays_open() {
    let fixture = Fixture::new();
    let (log, mut model) = fixture.filled("log", &indexed(true), 3);
    let (table, _) = fixture.filled("t", &indexed(false), 0);
    let mut txn = fixture.write(&table, &set(0..300, |id| id)).unwrap();
    (fixture.db)
        .run(|engine| engine.insert(&mut txn, &log, row(3, 3)))
        .unwrap();
    fixture.step_past_upload(&mut txn);
    assert!(fixture.commits(&log, &[(4, Some(4))]));
    assert!(fixture.finish(&mut txn).unwrap());
    apply(&mut model, &set(3..5, |id| id));
    fixture.assert_has(&log, &model);
}

#[test]
fn an_append_waits_even_if_it_leaves_the_claimed_leaf_unchanged() {
    // For one of these sizes, the last leaf is full.
    for rows in 100..130 {
        let fixture = Fixture::new();
        let (table, _) = fixture.filled("t", &TableSpec::new(people()), rows);
        let changes = set(10..rows, |id| id ^ 1);
        let mut txn = fixture.write(&table, &changes).unwrap();
        fixture.step_past_upload(&mut txn);
        assert!(!fixture.commits(&table, &[(rows, Some(1))]));
    }
}

#[test]
fn unique_values_move_between_rows() {
    let fixture = Fixture::new();
    let (table, mut model) = fixture.filled("t", &indexed(true), 300);
    let mut up = set(0..300, |id| id + 1);
    up.reverse();
    for changes in [up, set(0..300, |id| id)] {
        assert!(fixture.commits(&table, &changes));
        apply(&mut model, &changes);
        fixture.assert_has(&table, &model);
    }
}

#[test]
fn deleting_every_row_frees_every_page() {
    let fixture = Fixture::new();
    let (table, _) = fixture.filled("t", &indexed(false), 1500);
    assert!(fixture.commits(&table, &Vec::from_iter((0..1500).map(|id| (id, None)))));
    fixture.assert_has(&table, &Model::new());
    assert_eq!(check::page_count(&fixture.db, &table), 1);
}

#[test]
fn a_rollback_at_any_step_leaves_nothing() {
    let fixture = Fixture::new();
    let (table, model) = fixture.filled("t", &indexed(false), 100);
    let blobs = fixture.db.volume.blob_count();
    for steps in (1..20).map(Some).chain([None]) {
        let mut txn = fixture.write(&table, &set(50..450, |_| 7)).unwrap();
        match steps {
            Some(steps) => {
                (0..steps).for_each(|_| assert!(fixture.step(&mut txn).unwrap().is_some()))
            }
            None => fixture.step_past_upload(&mut txn),
        }
        drop(txn);
        assert_eq!(fixture.db.volume.blob_count(), blobs);
        assert!(!fixture.db.engine.is_loading());
        fixture.assert_has(&table, &model);
    }
}

#[test]
fn a_full_temporary_disk_fails_the_commit() {
    let fixture = Fixture::new();
    let (table, model) = fixture.filled("t", &indexed(false), 400);
    let mut txn = fixture.write(&table, &set(0..400, |_| 7)).unwrap();
    fixture.store.set_capacity(fixture.store.bytes() + 10_000);
    let failed = fixture.finish(&mut txn);
    assert!(
        matches!(
            failed,
            Err(EngineError::TemporaryFile { is_full: true, .. })
        ),
        "{failed:?}"
    );
    drop(txn);
    fixture.assert_has(&table, &model);
}

#[test]
fn an_index_that_is_created_meanwhile_gets_the_new_rows() {
    let fixture = Fixture::new();
    let (table, mut model) = fixture.filled("t", &TableSpec::new(people()), 200);
    let (db, changes) = (&fixture.db, set(100..400, |id| id % 9));
    let mut txn = fixture.write(&table, &changes).unwrap();
    fixture.step_past_upload(&mut txn);
    let spec = &indexed(false).indexes[0];
    let mut build = db
        .run(|engine| engine.begin_index(&table, spec, db.now()))
        .unwrap();
    while !db
        .run(|engine| engine.index_step(&mut build, db.now()))
        .unwrap()
        .done
    {}
    let table = db
        .run(|engine| engine.finish_index(&build, db.now()))
        .unwrap()
        .0;
    assert!(fixture.finish(&mut txn).unwrap());
    apply(&mut model, &changes);
    assert_eq!(table.indexes.len(), 1);
    fixture.assert_has(&table, &model);
}

#[test]
fn a_parent_can_be_updated_at_any_step_but_no_child_loses_it() {
    let spec = TableSpec {
        references: vec![ReferenceSpec {
            name: "to_parent".into(),
            columns: vec![2],
            parent: "parents".into(),
            ..ReferenceSpec::default()
        }],
        ..TableSpec::new(people())
    };
    let changes = set(0..100, |id| id % 20);
    for steps in 0.. {
        let fixture = Fixture::new();
        let (parents, _) = fixture.filled("parents", &TableSpec::new(people()), 21);
        let (children, _) = fixture.filled("children", &spec, 0);
        let mut txn = fixture.write(&children, &changes).unwrap();
        if (0..steps).any(|_| fixture.step(&mut txn).unwrap().is_none()) {
            return assert!(steps > 5);
        }
        assert!(fixture.commits(&parents, &[(20, Some(1))]));
        let deleted =
            (fixture.write(&parents, &[(19, None)])).and_then(|mut it| fixture.finish(&mut it));
        assert_ne!(deleted == Ok(true), fixture.finish(&mut txn) == Ok(true));
    }
}

/// Every row with one of these ids has four overflow pages.
fn long_rows(count: i64) -> Vec<Change> {
    (0..300).map(|id| (97 * id, Some(count))).collect()
}

#[test]
fn the_last_mtr_has_no_record_for_most_overflow_pages() {
    let fixture = Fixture::new();
    let (table, mut model) = fixture.filled("t", &TableSpec::new(people()), 0);
    let mut records = 0;
    for count in 1..=3 {
        let mut txn = fixture.write(&table, &long_rows(count)).unwrap();
        let mut before = 0;
        while fixture.step(&mut txn).unwrap().is_some() {
            before = fixture.db.volume.record_count();
        }
        records = fixture.db.volume.record_count() - before;
        apply(&mut model, &long_rows(count));
        fixture.assert_has(&table, &model);
    }
    // Without staging and the sweep, each replaced page would take five records.
    assert!(
        records < 2 * check::page_count(&fixture.db, &table),
        "{records}"
    );
}

#[test]
fn the_sweep_frees_the_staged_pages_of_a_failed_commit() {
    let fixture = Fixture::new();
    let (table, model) = fixture.filled("t", &TableSpec::new(people()), 10);
    let (db, token) = (&fixture.db, Some("token"));
    let mut txn = fixture.write(&table, &long_rows(1)).unwrap();
    let mut first = fixture.write(&table, &[]).unwrap();
    db.run(|engine| engine.commit(&mut first, db.now(), token))
        .unwrap();
    let failed = db.run(|engine| engine.commit(&mut txn, db.now(), token));
    assert!(matches!(failed, Err(EngineError::TokenUsed { .. })));
    drop(txn);
    assert!(
        db.run(|engine| engine.make_room(db.now()))
            .unwrap()
            .has_freed
    );
    fixture.assert_has(&table, &model);
}

#[test]
fn a_small_transaction_with_too_many_pages_commits_in_batches() {
    let fixture = Fixture::with(EngineConfig {
        free_memory: || 0,
        ..config()
    });
    let (table, mut model) = fixture.filled("t", &TableSpec::new(people()), 3000);
    let changes: Vec<Change> = (0..300).map(|id| (id * 10, Some(1))).collect();
    let mut txn = fixture.write(&table, &changes).unwrap();
    fixture.db.volume.advance_all();
    fixture.db.engine.evict_all();
    assert!(!txn.is_spilled());
    assert!(fixture.finish(&mut txn).unwrap());
    assert!(fixture.db.volume.blob_count() > 0);
    apply(&mut model, &changes);
    fixture.assert_has(&table, &model);
}
