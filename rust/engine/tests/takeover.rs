//! A member that runs on a sequencer in its own process, while that sequencer is replaced or closed.

use std::sync::Arc;

use aurora_engine::{
    Attempt, Commit, CommitChannel, CommitRequest, Engine, EngineConfig, EngineError,
    ForwardedLocks, Forwarder, LOG_ATTACHMENTS, LockChannel, LockRequest, LogEntry, LogEvent,
    LogRequest, Malformed, Mode, Stop, Table, TableSpec, Txn, WriteSet, decode_definitions,
    decode_row_changes,
};
use aurora_page::{Geometry, Value};
use aurora_redo::History;

use crate::changes::{fetch, open_with, purge, stored_ids, switch_on};
use crate::common::{Db, MemVolume, ORIGIN, config, people};
use crate::load_over::{Model, link, merge, row};

struct NoLink;

impl LockChannel for NoLink {
    fn send(&self, _: LockRequest) {}
}

/// `db` has the sequencer.
struct Owner {
    db: Db,
    follower: Engine<MemVolume>,
    table: Arc<Table>,
}

impl Owner {
    fn open() -> Owner {
        let (db, table) = open_with(Geometry::new(16 << 10, 1 << 12), config());
        let locks = ForwardedLocks::new(1, Arc::new(NoLink));
        let follower = (db.engine.idle_follower(db.volume.clone(), db.config, locks)).unwrap();
        follower.run_on(&db.engine);
        follower.open_locks(&db.engine);
        Owner {
            db,
            follower,
            table,
        }
    }

    /// Hands over, and takes over again. The new lock table is not open yet.
    fn replace_sequencer(&mut self) {
        let Owner { db, follower, .. } = self;
        follower.withdraw_locks(&db.engine);
        db.volume.advance_all();
        assert!(follower.follow_again(Some(&db.engine), |_| {}));
        let config = EngineConfig {
            last_time_us: db.engine.last_commit_us(),
            ..db.config
        };
        let history = History::new(ORIGIN);
        let applied = (&history, follower.published());
        let taken = follower.take_over(
            (db.volume.clone(), config),
            applied,
            (&history, true),
            || {},
        );
        db.engine = taken.unwrap().0;
    }

    fn begin(&self) -> Txn {
        let mut txn = self.db.run(|engine| engine.begin(Mode::ReadWrite)).unwrap();
        self.follower.adopt_txn(&mut txn);
        txn
    }

    /// Runs a step until it ends, or has to wait for a lock or for durability.
    fn step<T>(
        &self,
        txn: &mut Txn,
        mut step: impl FnMut(&Engine<MemVolume>, &mut Txn) -> Attempt<T>,
    ) -> Attempt<T> {
        loop {
            self.db.engine.enter(txn);
            match step(&self.db.engine, txn) {
                done @ (Ok(_) | Err(Stop::WaitLock(_) | Stop::WaitLsn(_))) => return done,
                Err(stop) => self.db.settle(stop)?,
            }
        }
    }

    fn insert(&self, txn: &mut Txn, id: i64) -> Attempt<()> {
        self.step(txn, |engine, txn| {
            engine.insert(txn, &self.table, row(id, 1)).map(drop)
        })
    }

    fn commit(&self, txn: &mut Txn) -> Attempt<Commit> {
        self.step(txn, |engine, txn| engine.commit(txn, self.db.now(), None))
    }
}

impl CommitChannel for Owner {
    type Volume = MemVolume;
    type Caller = ();
    type Error = EngineError;

    fn engine(&self) -> &Engine<MemVolume> {
        &self.follower
    }

    fn write_set(&self, txn: &Txn) -> Result<WriteSet, EngineError> {
        self.db.engine.write_set(txn)
    }

    fn send(&self, _: CommitRequest) {}

    fn finish(&self, (): (), _: Result<Commit, EngineError>) {}
}

/// The number of rows in the attachments that the change log's entries name.
fn attached_rows(db: &Db) -> usize {
    let attachment = |id| {
        fetch(db, LogRequest::Attachment, (id, 1))
            .remove(&id)
            .unwrap()
    };
    let definition =
        |id, index: usize| Ok::<_, Malformed>(decode_definitions(&attachment(id))?[index].clone());
    let mut count = 0;
    for (position, bytes) in fetch(db, LogRequest::Entries, (1, 0)) {
        for event in LogEntry::decode(position as u64, &bytes, definition)
            .unwrap()
            .events
        {
            if let LogEvent::Load {
                table,
                attachment: id,
            } = event
            {
                count += decode_row_changes(&table, &attachment(id)).unwrap().0.len();
            }
        }
    }
    count
}

#[test]
fn a_commit_that_continues_on_the_next_sequencer_logs_all_of_its_new_table() {
    let mut owner = Owner::open();
    switch_on(&owner.db);
    let (db, mut txn, mut reserved) = (&owner.db, owner.begin(), None);
    let name = owner.step(&mut txn, |engine, txn| {
        engine.reserve_scratch(txn, &mut reserved)
    });
    let (name, spec) = (name.unwrap(), TableSpec::new(people()));
    let scratch = db.run(|engine| engine.create_scratch(&name, &spec, db.now()));
    let wide = |id| vec![Value::Int(id), Value::Text("x".repeat(1000)), Value::Int(0)];
    let rows: Model = (0..1500).map(|id| (id, wide(id))).collect();
    link(db, &mut merge(db, &scratch.unwrap().0, &rows).0).unwrap();
    let adopted = owner.step(&mut txn, |engine, txn| {
        engine.adopt_table(txn, "copy", &name, &[])
    });
    adopted.unwrap();

    // The commit writes the first part of its attachment, and waits until that is durable.
    db.volume.set_instant(false);
    assert!(matches!(owner.commit(&mut txn), Err(Stop::WaitLsn(_))));
    db.volume.set_instant(true);
    owner.replace_sequencer();
    owner.follower.open_locks(&owner.db.engine);
    let attachments = stored_ids(&owner.db, LOG_ATTACHMENTS);
    purge(&owner.db, 0);
    assert_eq!(stored_ids(&owner.db, LOG_ATTACHMENTS), attachments - 1);

    owner.commit(&mut txn).unwrap();
    assert_eq!(attached_rows(&owner.db), rows.len());
}

#[test]
fn a_wait_for_the_lock_table_to_open_ends_when_the_owner_is_unavailable() {
    let mut owner = Owner::open();
    owner.replace_sequencer();
    let mut txn = owner.begin();
    let Err(Stop::WaitLock(wait)) = owner.insert(&mut txn, 1) else {
        panic!("a lock was granted before the claims");
    };
    let (process, fault) = ("process 1".to_owned(), "cannot be joined".to_owned());
    let error = EngineError::OwnerUnavailable {
        owner: process,
        fault,
    };
    owner.follower.fail_lock_waits(&error);
    assert!(!owner.follower.is_lock_awaited(&wait));
    assert_eq!(owner.insert(&mut txn, 1), Err(error.into()));

    owner.follower.open_locks(&owner.db.engine);
    owner.insert(&mut txn, 1).unwrap();
    owner.commit(&mut txn).unwrap();
}

#[test]
fn a_running_commit_keeps_its_locks_through_a_close_until_it_ends() {
    let owner = Owner::open();
    let (engine, mut running, mut idle) = (&owner.db.engine, owner.begin(), owner.begin());
    owner.insert(&mut running, 1).unwrap();
    owner.db.volume.set_pressure(1);
    assert!(engine.commit(&mut running, owner.db.now(), None).is_err());
    let held = engine.locks_held();
    owner.insert(&mut idle, 2).unwrap();
    assert!(engine.locks_held() > held);

    owner.follower.release_locks();
    assert_eq!(engine.locks_held(), held);
    drop(running);
    assert_eq!(engine.locks_held(), 0);
}

#[test]
fn a_commit_on_the_own_link_keeps_its_locks_through_a_close_until_it_ends() {
    let owner = Owner::open();
    let (engine, mut txn, mut commits) = (&owner.db.engine, owner.begin(), Forwarder::new(1));
    owner.insert(&mut txn, 1).unwrap();
    let held = engine.locks_held();
    commits.link_up(&owner, 0);
    commits.forward(&owner, txn, None, ());

    commits.keep_locks();
    owner.follower.release_locks();
    assert!(held > 0 && engine.locks_held() == held);
    commits.fail_all(&owner, |_| EngineError::TransactionClosed {
        operation: "commit",
    });
    assert_eq!(engine.locks_held(), 0);
}
