//! Followers and their sequencer, with the test as the network: it decides when each message arrives.

use std::collections::VecDeque;
use std::sync::Arc;

use aurora_engine::{
    Attempt, Commit, CommitId, Engine, EngineConfig, EngineError, ForwardedLocks, Guest, Isolation,
    LockChannel, LockRequest, Stop, Subscriber, Table, Txn, Update, WriteSet,
};
use aurora_page::{DataType, Geometry, Lsn, Schema, Value, VolumeId};
use aurora_proto::{AssignedLsns, Refused, Volume};
use aurora_redo::Mtr;
use parking_lot::Mutex;

use crate::common::{Db, MemVolume, config};

/// Messages in flight.
struct Queue<T>(Mutex<VecDeque<T>>);

impl<T> Queue<T> {
    fn new() -> Arc<Queue<T>> {
        Arc::new(Queue(Mutex::default()))
    }

    fn pop(&self) -> Option<T> {
        self.0.lock().pop_front()
    }
}

struct Link {
    requests: Arc<Queue<LockRequest>>,
}

impl LockChannel for Link {
    fn send(&self, request: LockRequest) {
        self.requests.0.lock().push_back(request);
    }
}

/// The feed of each follower.
struct Feeds(Vec<Arc<Queue<Update>>>);

impl Subscriber for Feeds {
    fn start(&self, _: Lsn, _: u64) {}

    fn publish(&self, update: Update) {
        for feed in &self.0 {
            feed.0.lock().push_back(update.clone());
        }
    }
}

struct Followed(Arc<MemVolume>);

impl Volume for Followed {
    fn origin(&self) -> VolumeId {
        self.0.origin()
    }

    fn vdl(&self) -> Lsn {
        self.0.vdl()
    }

    fn fetchable(&self) -> Lsn {
        Lsn::MAX
    }

    fn last_assigned_lsn(&self) -> Lsn {
        self.0.last_assigned_lsn()
    }

    fn geometry(&self) -> Geometry {
        self.0.geometry()
    }

    fn segments(&self) -> u64 {
        0
    }

    fn append(&self, _: Mtr) -> Result<AssignedLsns, Refused> {
        unreachable!("a follower numbers nothing")
    }
}

struct Follower {
    engine: Engine<Followed>,
    guest: Guest,
    feed: Arc<Queue<Update>>,
    requests: Arc<Queue<LockRequest>>,
    table: Arc<Table>,
    number: u32,
}

/// A sequencer with the rows (1, 0) and (2, 0), and two followers.
fn cluster() -> (Db, [Follower; 2]) {
    cluster_with(config())
}

fn cluster_with(config: EngineConfig) -> (Db, [Follower; 2]) {
    let db = Db::with(Geometry::new(16 << 10, 1 << 12), config);
    let schema = Schema::not_null(&[("id", DataType::Int64), ("n", DataType::Int64)], 1).unwrap();
    let table = db.create_table("t", schema.clone());
    let mut txn = db.engine.begin_isolated(Isolation::Snapshot, true).unwrap();
    for id in [1, 2] {
        db.run(|engine| engine.insert(&mut txn, &table, vec![Value::Int(id), Value::Int(0)]))
            .unwrap();
    }
    db.run(|engine| engine.commit(&mut txn, db.now(), None))
        .unwrap();
    let feeds = [Queue::new(), Queue::new()];
    db.engine.subscribe(Some(Arc::new(Feeds(feeds.to_vec()))));
    let followers = [1, 2].map(|number| {
        let (requests, volume) = (Queue::new(), Arc::new(Followed(db.volume.clone())));
        let link = Arc::new(Link {
            requests: requests.clone(),
        });
        let locks = ForwardedLocks::new(number, link);
        let mut follower = Follower {
            engine: Engine::follower(volume, db.config, locks, 0).unwrap(),
            guest: db.engine.guest(number, &format!("w{number}")),
            feed: feeds[number as usize - 1].clone(),
            requests,
            table: table.clone(),
            number,
        };
        let found = follower.run(&db, |engine| engine.table("t", engine.published()));
        follower.table = found.unwrap().unwrap();
        follower
    });
    (db, followers)
}

impl Follower {
    fn follow(&self) {
        while let Some(Update::Mtr(update)) = self.feed.pop() {
            self.engine.follow_mtr(*update).unwrap();
        }
    }

    /// Delivers the lock requests. A reply follows the feed.
    fn deliver(&self, db: &Db) {
        while let Some(request) = self.requests.pop() {
            if let Some(reply) = db.engine.serve_lock(&self.guest, request).unwrap() {
                self.follow();
                self.engine.receive_lock(reply);
            }
        }
    }

    fn run<T>(
        &self,
        db: &Db,
        mut step: impl FnMut(&Engine<Followed>) -> Attempt<T>,
    ) -> Result<T, Stop> {
        loop {
            match step(&self.engine) {
                Err(Stop::NeedPage { page, at }) => {
                    let found = db.run(|engine| engine.page_at(page, at)).unwrap();
                    self.engine.install(page, (*found).clone(), at).unwrap();
                }
                Err(Stop::WaitLock(wait)) => {
                    self.deliver(db);
                    if self.engine.is_lock_awaited(&wait) {
                        return Err(Stop::WaitLock(wait));
                    }
                }
                done => return done,
            }
        }
    }

    fn begin(&self, isolation: Isolation) -> Txn {
        self.engine.begin_isolated(isolation, true).unwrap()
    }

    fn read(&self, db: &Db, txn: &Txn, id: i64) -> Value {
        let key = self.table.key(&[Value::Int(id)]).unwrap();
        let row = self.run(db, |engine| engine.get(txn, &self.table, &key));
        row.unwrap().unwrap().values().unwrap().remove(1)
    }

    fn set(&self, db: &Db, txn: &mut Txn, id: i64, n: i64) -> Result<bool, Stop> {
        let key = self.table.key(&[Value::Int(id)]).unwrap();
        self.run(db, |engine| {
            engine.update(txn, &self.table, &key, vec![(1, Value::Int(n))])
        })
    }

    fn id(&self, after_us: i64) -> CommitId {
        CommitId {
            session: self.number.into(),
            slot: 1,
            after_us,
        }
    }

    fn send(&self, db: &Db, set: &WriteSet) -> Result<Commit, EngineError> {
        let received = db.run(|engine| engine.receive(&self.guest, (self.id(0), 0), set))?;
        let mut received = received.unwrap();
        db.run(|engine| engine.commit_received(&self.guest, &mut received, db.now(), None))
    }

    fn commit(&self, db: &Db, mut txn: Txn) -> Commit {
        let commit = self
            .send(db, &self.engine.write_set(&txn).unwrap())
            .unwrap();
        self.engine.close_forwarded(&mut txn, commit, true)
    }

    fn put(&self, db: &Db, id: i64, n: i64) -> Commit {
        let mut txn = self.begin(Isolation::Snapshot);
        self.set(db, &mut txn, id, n).unwrap();
        self.commit(db, txn)
    }
}

#[test]
fn a_queued_lock_brings_the_newest_row_before_it_is_durable() {
    let (db, [a, b]) = cluster();
    db.volume.set_instant(false);
    let (mut first, mut second) = (a.begin(Isolation::Snapshot), b.begin(Isolation::Snapshot));
    a.set(&db, &mut first, 1, 10).unwrap();
    assert!(matches!(
        b.set(&db, &mut second, 1, 20),
        Err(Stop::WaitLock(_))
    ));
    assert!(b.guest.granted(second.id()).is_none());

    let commit = a.commit(&db, first);
    b.follow();
    b.engine.receive_lock(b.guest.granted(second.id()).unwrap());
    assert_eq!(b.set(&db, &mut second, 1, 20), Ok(true));
    assert_eq!(second.snapshot(), commit.lsn);
    assert!(db.volume.vdl() < commit.lsn);
    let reader = b.engine.begin_isolated(Isolation::Snapshot, false).unwrap();
    assert_eq!(b.read(&db, &reader, 1), Value::Int(0));
}

#[test]
fn the_first_committer_wins_and_is_named() {
    let (db, [a, b]) = cluster();
    let mut late = b.begin(Isolation::Snapshot);
    b.read(&db, &late, 1);
    a.put(&db, 1, 10);
    let updated = b.set(&db, &mut late, 1, 20);
    let Err(Some(EngineError::WriteConflict { writer, .. })) =
        updated.as_ref().map_err(Stop::error)
    else {
        panic!("the update was accepted");
    };
    assert_eq!(writer.as_deref(), Some("w1"));
    assert_eq!(b.set(&db, &mut late, 2, 20), Ok(true));
}

#[test]
fn the_sequencer_refuses_a_row_whose_lock_was_lost() {
    let (db, [a, _]) = cluster();
    let mut txn = a.begin(Isolation::Snapshot);
    a.set(&db, &mut txn, 1, 10).unwrap();
    a.guest.release_locks();
    let set = a.engine.write_set(&txn).unwrap();
    let received = db.run(|engine| engine.receive(&a.guest, (a.id(0), 0), &set));
    assert!(received.unwrap().is_err());
}

#[test]
fn the_sequencer_finds_write_skew_that_the_follower_has_not_seen_yet() {
    let (db, [a, b]) = cluster();
    let mut skewed = b.begin(Isolation::Serializable);
    b.read(&db, &skewed, 1);
    b.set(&db, &mut skewed, 2, 20).unwrap();
    a.put(&db, 1, 10);

    let unaware = b.engine.write_set(&skewed).unwrap();
    assert!(matches!(
        b.send(&db, &unaware),
        Err(EngineError::SnapshotTooOld { .. })
    ));
    b.follow();
    let refused = b.engine.write_set(&skewed);
    assert!(matches!(
        refused,
        Err(EngineError::SerializationFailure { .. })
    ));
}

#[test]
fn a_trimmed_conflict_index_never_answers_unchanged() {
    let (db, [a, b]) = cluster();
    let mut skewed = b.begin(Isolation::Serializable);
    b.read(&db, &skewed, 1);
    b.set(&db, &mut skewed, 2, 20).unwrap();
    let unaware = b.engine.write_set(&skewed).unwrap();
    a.put(&db, 1, 10);
    a.follow();
    // Both reports are newer than the open transaction, so the next commit trims the note of the first.
    for guest in [&a.guest, &b.guest] {
        guest.report(a.engine.oldest_points());
    }
    let mut other = a.begin(Isolation::Snapshot);
    let row = vec![Value::Int(3), Value::Int(0)];
    a.run(&db, |engine| {
        engine.insert(&mut other, &a.table, row.clone())
    })
    .unwrap();
    a.commit(&db, other);
    assert!(matches!(
        b.send(&db, &unaware),
        Err(EngineError::SnapshotTooOld { .. })
    ));
}

#[test]
fn a_schema_change_reaches_a_commit_that_is_on_its_way() {
    let (db, [a, _]) = cluster();
    let mut txn = a.begin(Isolation::Snapshot);
    a.set(&db, &mut txn, 1, 10).unwrap();
    let unaware = a.engine.write_set(&txn).unwrap();
    db.run(|engine| engine.truncate_table("t", db.now()))
        .unwrap();
    assert!(matches!(
        a.send(&db, &unaware),
        Err(EngineError::SnapshotTooOld { .. })
    ));
    a.follow();
    let refused = a.engine.write_set(&txn);
    assert!(matches!(refused, Err(EngineError::SchemaChanged { .. })));
}

#[test]
fn a_successor_knows_which_commit_of_a_slot_survived() {
    let (db, [a, _]) = cluster();
    let durable = a.put(&db, 1, 10);
    db.volume.set_instant(false);
    a.put(&db, 1, 11);
    let (first, second) = (a.id(0), a.id(durable.time_us));
    assert!(db.run(|engine| engine.commit_of(second)).unwrap().is_some());

    let successor = db.crash();
    let time_of = |id| {
        successor
            .run(|engine| engine.commit_of(id))
            .unwrap()
            .map(|commit| commit.time_us)
    };
    assert_eq!(
        (time_of(first), time_of(second)),
        (Some(durable.time_us), None)
    );
}

#[test]
fn a_follower_that_reads_only_the_latest_rows_evicts_its_idle_pages() {
    let (db, [follower, _]) = cluster_with(EngineConfig {
        cache_bytes: 3 << 20,
        idle_page_us: Some(100),
        ..config()
    });
    let table = db.run(|engine| engine.table("t", engine.published()));
    let table = table.unwrap().unwrap();
    for first in (100..60_000).step_by(200) {
        let mut txn = db.engine.begin_isolated(Isolation::Snapshot, true).unwrap();
        for id in first..first + 200 {
            db.run(|engine| engine.insert(&mut txn, &table, vec![Value::Int(id), Value::Int(id)]))
                .unwrap();
        }
        db.run(|engine| engine.commit(&mut txn, db.now(), None))
            .unwrap();
        follower.follow();
        let txn = follower.begin(Isolation::Snapshot);
        assert_eq!(follower.read(&db, &txn, first), Value::Int(first));
    }
    let stats = follower.engine.cache_stats();
    assert!(stats.misses > 50 && stats.pages < 20, "{stats:?}");
}
