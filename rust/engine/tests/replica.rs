//! A replica compared with a model, under delayed redo, fetches that race with redo, eviction and promotion.

use crate::common;

use std::collections::BTreeMap;
use std::sync::Arc;

use aurora_engine::{Engine, EngineError, Mode, Role, Stop, Table, Txn};
use aurora_page::{Geometry, Lsn, Page, PageId, Value};
use aurora_proto::Volume;
use common::{Db, MemVolume, Random, config, people};
use proptest::prelude::*;

type Model = BTreeMap<i64, i64>;

#[derive(Clone, Debug)]
enum Step {
    /// The writer commits this many changes.
    Write { seed: u64, changes: u8 },
    /// Advances the VDL over this percentage of the log that is not durable yet.
    Durable { percent: u8 },
    /// The replica applies up to this many MTRs.
    Follow { count: u8 },
    /// The replica reads everything, and compares.
    Read,
    /// A view begins, to be read again later.
    View,
    /// A page is fetched for the replica and arrives later.
    Late { page: u8 },
    /// The delayed fetches arrive.
    Arrive,
    /// The replica evicts all evictable pages.
    Evict,
    /// The writer commits until the feed's log evicts redo that the replica has not applied, which forces a rejoin.
    Forget,
}

fn steps() -> impl Strategy<Value = Vec<Step>> {
    let step = prop_oneof![
        6 => (any::<u64>(), 1..30u8).prop_map(|(seed, changes)| Step::Write { seed, changes }),
        4 => (0..=100u8).prop_map(|percent| Step::Durable { percent }),
        5 => (1..6u8).prop_map(|count| Step::Follow { count }),
        4 => Just(Step::Read),
        1 => Just(Step::View),
        3 => (0..40u8).prop_map(|page| Step::Late { page }),
        2 => Just(Step::Arrive),
        1 => Just(Step::Evict),
        1 => Just(Step::Forget),
    ];
    prop::collection::vec(step, 1..120)
}

struct Fixture {
    db: Db,
    replica: Engine<MemVolume>,
    table: Arc<Table>,
    history: Vec<(Lsn, Model)>,
    late: Vec<(PageId, Page, Lsn)>,
    views: Vec<Txn>,
}

impl Fixture {
    fn new() -> Fixture {
        let small_log = aurora_engine::EngineConfig {
            feed_log_bytes: 128 << 10,
            ..config()
        };
        let db = Db::with(Geometry::new(1024, 4096), small_log);
        let table = db.create_table("people", people());
        db.volume.set_instant(false);
        db.volume.advance_all();
        let joined = db.volume.last_assigned_lsn();
        let config = aurora_engine::EngineConfig {
            idle_page_us: Some(20),
            ..config()
        };
        let replica = db.engine.replica(config, "first").unwrap();
        Fixture {
            history: vec![(joined, Model::new())],
            late: Vec::new(),
            views: Vec::new(),
            db,
            replica,
            table,
        }
    }

    fn serve<T>(
        &self,
        mut step: impl FnMut(&Engine<MemVolume>) -> aurora_engine::Attempt<T>,
    ) -> Result<T, EngineError> {
        for _ in 0..1000 {
            match step(&self.replica) {
                Ok(done) => return Ok(done),
                Err(Stop::NeedPage { page, at }) => {
                    assert!(at <= self.db.volume.vdl(), "above the VDL [15]");
                    let version = self.db.volume.page_at(page, at);
                    self.replica.install(page, version, at)?;
                }
                Err(Stop::Failed(error)) => return Err(*error),
                Err(other) => panic!("{other:?}"),
            }
        }
        panic!("no progress");
    }

    fn write(&mut self, seed: u64, changes: u8) {
        let mut random = Random(seed);
        let mut model = self.history.last().unwrap().1.clone();
        let mut txn = self.db.run(|e| e.begin(Mode::ReadWrite)).unwrap();
        for _ in 0..changes {
            let id = random.below(300) as i64;
            let key = self.table.key(&[Value::Int(id)]).unwrap();
            if random.below(4) == 0 {
                self.db
                    .run(|e| e.delete(&mut txn, &self.table, &key))
                    .unwrap();
                model.remove(&id);
            } else {
                let count = random.below(1000) as i64;
                let name = Value::Text("n".repeat(random.below(60) as usize));
                let row = vec![Value::Int(id), name, Value::Int(count)];
                self.db
                    .run(|e| e.upsert(&mut txn, &self.table, row.clone()))
                    .unwrap();
                model.insert(id, count);
            }
        }
        let now = self.db.now();
        let commit = self.db.run(|e| e.commit(&mut txn, now, None)).unwrap();
        if commit.lsn > self.history.last().unwrap().0 {
            self.history.push((commit.lsn, model));
        }
    }

    fn follow(&mut self, count: usize) {
        self.replica.follow_link(count, |_| {});
    }

    fn model_at(&self, at: Lsn) -> &Model {
        let end = self.history.partition_point(|(lsn, _)| *lsn <= at);
        &self.history[end - 1].1
    }

    fn check(&self, txn: &Txn) {
        let model = self.model_at(txn.snapshot());
        for id in 0..300 {
            let key = self.table.key(&[Value::Int(id)]).unwrap();
            let row = self.serve(|e| e.get(txn, &self.table, &key)).unwrap();
            let count = row.map(|row| row.values().unwrap()[2].clone());
            let expected = model.get(&id).map(|count| Value::Int(*count));
            assert_eq!(count, expected, "row {id} at {}", txn.snapshot());
        }
    }

    fn begin(&self) -> Txn {
        let txn = self
            .serve(|e| e.begin(Mode::ReadOnly { at: None }))
            .unwrap();
        assert!(txn.snapshot() <= self.db.volume.vdl());
        txn
    }

    fn step(&mut self, step: Step) {
        match step {
            Step::Write { seed, changes } => self.write(seed, changes),
            Step::Durable { percent } => {
                let (vdl, numbered) = (self.db.volume.vdl(), self.db.volume.last_assigned_lsn());
                let lsn = vdl.0 + (numbered.0 - vdl.0) * u64::from(percent) / 100;
                self.db.volume.advance(Lsn(lsn));
            }
            Step::Follow { count } => self.follow(count.into()),
            Step::Read => self.check(&self.begin()),
            Step::View => {
                let view = self.begin();
                self.views.push(view);
            }
            Step::Late { page } => {
                let (page, at) = (PageId(page.into()), self.replica.readable());
                let version = self.db.volume.page_at(page, at);
                self.late.push((page, version, at));
            }
            Step::Arrive => {
                for (page, version, at) in std::mem::take(&mut self.late) {
                    self.replica.install(page, version, at).unwrap();
                }
            }
            Step::Evict => self.replica.evict_all(),
            Step::Forget => {
                while !self.replica.link().has_gap() {
                    self.write(self.history.len() as u64, 29);
                }
            }
        }
    }

    /// Checks that every head in the replica's cache equals the page in storage.
    fn check_heads(&self) {
        for head in self.replica.cached_heads() {
            let stored = self
                .db
                .volume
                .page_at(head.id(), self.replica.readable().max(head.lsn()));
            assert_eq!(*head, stored, "page {}", head.id());
        }
    }

    /// The replica takes over, with or without what the writer hands over, and writes.
    fn promote(mut self, hand_over: bool) {
        let mut open = self.db.run(|e| e.begin(Mode::ReadWrite)).unwrap();
        let row = |id, count| vec![Value::Int(id), Value::Null, Value::Int(count)];
        self.db
            .run(|e| e.upsert(&mut open, &self.table, row(7, 77)))
            .unwrap();
        let role = Role::Fenced {
            writer: "second".into(),
        };
        let handed = self.db.engine.retire(role);
        let refused = self.db.run(|e| e.begin(Mode::ReadWrite));
        assert!(
            matches!(refused, Err(EngineError::WriterMoved { writer: Some(by), .. }) if by == "second")
        );
        self.db.volume.advance_all();
        while self.replica.readable() < self.db.volume.vdl() {
            self.follow(usize::MAX);
        }
        self.check_heads();
        let last_time_us = handed.last_time_us();
        self.replica
            .promote(hand_over.then_some(handed), last_time_us);
        // The transaction that was open continues at the new writer.
        let now = self.db.now();
        let moved = self.serve(|e| e.commit(&mut open, now, None));
        let mut model = self.history.last().unwrap().1.clone();
        match moved {
            Ok(_) => drop(model.insert(7, 77)),
            Err(error) => assert!(
                !hand_over && matches!(error.class(), aurora_engine::ErrorClass::Retry),
                "{error}"
            ),
        }
        let mut txn = self.serve(|e| e.begin(Mode::ReadWrite)).unwrap();
        for id in (0..300).step_by(3) {
            self.serve(|e| e.upsert(&mut txn, &self.table, row(id, -id)))
                .unwrap();
            model.insert(id, -id);
        }
        let now = self.db.now();
        let commit = self.serve(|e| e.commit(&mut txn, now, None)).unwrap();
        self.db.volume.advance_all();
        // The new writer's own commits do not come back to it.
        assert!(self.replica.link().next(commit.lsn, 1).is_none());
        self.history.push((commit.lsn, model));
        self.check(&self.begin());
        self.check_heads();
        // The old writer becomes a replica.
        self.db.engine.begin_following();
        self.db.engine.set_writer("second");
        let refused = self.db.run(|e| e.begin(Mode::ReadWrite));
        assert!(
            matches!(refused, Err(EngineError::ReadOnlyInstance { writer }) if writer == "second")
        );
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 60, ..ProptestConfig::default() })]

    #[test]
    fn a_replica_shows_what_was_durable_and_nothing_else(steps in steps(), hand_over in any::<bool>()) {
        let mut fixture = Fixture::new();
        for step in steps {
            fixture.step(step);
        }
        for view in &fixture.views {
            fixture.check(view);
        }
        fixture.check_heads();
        fixture.promote(hand_over);
    }
}

/// A page that was fetched before a change must not be mistaken for the latest version.
#[test]
fn a_miss_in_flight_while_redo_passes_is_read_again() {
    let mut fixture = Fixture::new();
    fixture.write(1, 29);
    fixture.db.volume.advance_all();
    fixture.follow(9);
    (0..40).for_each(|page| fixture.step(Step::Late { page }));
    fixture.write(1, 29);
    fixture.write(2, 29);
    fixture.db.volume.advance_all();
    fixture.follow(9);
    fixture.step(Step::Arrive);
    fixture.check(&fixture.begin());
    assert_eq!(fixture.replica.readable(), fixture.db.volume.vdl());
}

#[test]
fn a_replica_refuses_to_write_and_names_the_writer() {
    let fixture = Fixture::new();
    let refused = fixture.serve(|e| e.begin(Mode::ReadWrite));
    assert!(matches!(refused, Err(EngineError::ReadOnlyInstance { writer }) if writer == "first"));
    let refused = fixture.serve(|e| e.create_table("t", people(), false, 1));
    assert!(matches!(refused, Err(EngineError::WriterMoved { .. })));
}

#[test]
fn a_crashed_engine_writes_no_more() {
    let fixture = Fixture::new();
    fixture.db.engine.crash();
    assert!(fixture.db.engine.is_crashed() && !fixture.db.engine.is_writer());
    let refused = fixture.db.run(|e| e.begin(Mode::ReadWrite));
    assert!(matches!(
        refused,
        Err(EngineError::WriterMoved { writer: None, .. })
    ));
}
