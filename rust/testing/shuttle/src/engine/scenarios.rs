//! Transactions, readers and a cache that is too small, side by side.

use std::sync::Arc;

use aurora_page::{Geometry, Lsn, Value, ValueRef, encode_row};
use aurora_shuttle::harness::Scenario;
use aurora_shuttle::sync::{Condvar, one_in, thread};

use crate::common::{Db, MemVolume, check, config, people};
use crate::pool::read_points::ReadPoints;
use crate::storage::deferred::Claimant;
use crate::sync::Mutex;
use crate::sync::atomic::{AtomicU64, Ordering};
use crate::{
    Attempt, Engine, EngineConfig, EngineError, ErrorClass, LockWait, LockWaker, Mode, RangeSpec,
    Stop, Table, TxnId,
};

pub(crate) const SCENARIOS: &[Scenario] = &[
    Scenario {
        name: "transfers while a reader sums",
        run: transfers,
        mistakes: &[
            "what is numbered is taken for published",
            "a fetch goes over what is newer",
        ],
    },
    Scenario {
        name: "small commits beside a large one",
        run: large_commit,
        mistakes: &["a claimed page is changed", "a reserved extent is used"],
    },
    Scenario {
        name: "read points and what may be collected",
        run: read_points,
        mistakes: &["a read point is chosen before the lock"],
    },
    Scenario {
        name: "a load and a write beside a truncation",
        run: truncation,
        mistakes: &[
            "a table that was just emptied is taken for gone",
            "a table that was just emptied is taken for live",
            "a locked row is read in a tree that is gone",
        ],
    },
];

const ACCOUNTS: i64 = 3;
const EACH: i64 = 100;
/// A commit of this many rows is large.
const LARGE: i64 = 6;

/// Where threads wait for row locks.
#[derive(Default)]
struct Bell {
    rung: Mutex<u64>,
    rings: Condvar,
}

impl LockWaker for Bell {
    fn wake(&self, _granted: &[TxnId]) {
        *self.rung.lock() += 1;
        self.rings.notify_all();
    }
}

struct Bank {
    db: Db,
    table: Arc<Table>,
    bell: Arc<Bell>,
}

impl Bank {
    /// Pages go now and then, all of those that may, and nothing becomes durable by itself.
    fn open() -> Arc<Bank> {
        let config = EngineConfig {
            large_changes: LARGE as u64,
            ..config()
        };
        let db = Db::with(Geometry::new(1024, 256), config);
        let create = db.run(|engine| engine.create_table("t", people(), false, db.now()));
        let (table, _) = create.expect("a table");
        let mut txn = db
            .run(|engine| engine.begin(Mode::ReadWrite))
            .expect("begun");
        for id in 0..ACCOUNTS {
            let row = vec![Value::Int(id), Value::Null, Value::Int(EACH)];
            let inserted = db.run(|engine| engine.insert(&mut txn, &table, row.clone()));
            inserted.expect("inserted");
        }
        let made = db.run(|engine| engine.commit(&mut txn, db.now(), None));
        made.expect("committed");
        drop(txn);
        db.volume.set_instant(false);
        let bell = Arc::new(Bell::default());
        db.engine.set_lock_waker(bell.clone());
        Arc::new(Bank { db, table, bell })
    }

    fn run<T>(
        &self,
        mut step: impl FnMut(&Engine<MemVolume>) -> Attempt<T>,
    ) -> Result<T, EngineError> {
        loop {
            if one_in(4) {
                self.db.engine.evict_all();
            }
            match step(&self.db.engine) {
                Ok(done) => return Ok(done),
                Err(Stop::WaitLock(wait)) => self.wait(&wait),
                Err(stop) => self.db.settle(stop)?,
            }
        }
    }

    fn wait(&self, wait: &LockWait) {
        let mut rung = self.bell.rung.lock();
        while self.db.engine.is_lock_awaited(wait) {
            self.bell.rings.wait(&mut rung);
        }
    }

    fn balance(&self, txn: &crate::Txn, id: i64) -> Result<i64, EngineError> {
        let key = self.table.key(&[Value::Int(id)])?;
        let row = self.run(|engine| engine.get(txn, &self.table, &key))?;
        match row.expect("an account").value(2).expect("a column") {
            ValueRef::Int(balance) => Ok(balance),
            other => panic!("{other:?}"),
        }
    }

    fn transfer(&self, from: i64, to: i64) -> Result<(), EngineError> {
        let mut txn = self.run(|engine| engine.begin(Mode::ReadWrite))?;
        for (id, change) in [(from, -1), (to, 1)] {
            let balance = self.balance(&txn, id)?;
            let key = self.table.key(&[Value::Int(id)])?;
            let changes = vec![(2, Value::Int(balance + change))];
            self.run(|engine| engine.update(&mut txn, &self.table, &key, changes.clone()))?;
        }
        self.run(|engine| engine.commit(&mut txn, self.db.now(), None))?;
        Ok(())
    }

    /// Adds empty accounts whose names fill a leaf soon.
    fn add_accounts(&self, table: &Arc<Table>, ids: std::ops::Range<i64>) {
        let mut txn = self
            .run(|engine| engine.begin(Mode::ReadWrite))
            .expect("begun");
        for id in ids {
            let row = vec![Value::Int(id), Value::Text("x".repeat(300)), Value::Int(0)];
            let inserted = self.run(|engine| engine.insert(&mut txn, table, row.clone()));
            inserted.expect("inserted");
        }
        let made = self.run(|engine| engine.commit(&mut txn, self.db.now(), None));
        made.expect("committed");
    }

    fn sum(&self, mode: Mode) -> Result<i64, EngineError> {
        let txn = self.run(|engine| engine.begin(mode))?;
        let mut cursor =
            self.run(|engine| engine.range(&txn, &self.table, RangeSpec::default()))?;
        let mut sum = 0;
        while let Some(block) = self.run(|engine| cursor.next_block(engine))? {
            for row in block.rows().expect("rows") {
                let ValueRef::Int(balance) = row.value(2).expect("a column") else {
                    panic!("a balance is a number")
                };
                sum += balance;
            }
        }
        Ok(sum)
    }
}

/// A table was emptied between two looks of a load, which then said `UnknownTable`, and was not run again. In another
/// order the load put the table's old number back among the live ones, and went on with a tree whose pages were given
/// back.
fn truncation() {
    let bank = Bank::open();
    bank.db.volume.set_instant(true);
    if one_in(2) {
        // As after an opening: only the catalogue knows of the table.
        *bank.db.engine.names.write() = Default::default();
    }
    let load = |bank: &Bank| {
        let begun = bank.run(|engine| engine.begin_merging_load(&bank.table, bank.db.now()));
        begun.map(|mut load| bank.db.engine.load_abort(&mut load))
    };
    // A load of few rows is one transaction.
    let few = |bank: &Bank| {
        let mut txn = bank.run(|engine| engine.begin(Mode::ReadWrite))?;
        let row = [Value::Int(ACCOUNTS), Value::Null, Value::Int(0)];
        let mut rows = bank.db.engine.new_rows(&bank.table);
        rows.push_encoded(
            bank.table.key_of(&row)?,
            encode_row(&bank.table.schema, &row),
        )?;
        bank.run(|engine| engine.upsert_many(&mut txn, &mut rows))
    };
    let beside = |work: fn(&Bank) -> Result<(), EngineError>| {
        let bank = bank.clone();
        thread::spawn(move || match work(&bank) {
            Ok(()) | Err(EngineError::SchemaChanged { .. }) => {}
            Err(error) => panic!("{error}"),
        })
    };
    let threads = [
        beside(load),
        beside(few),
        beside(|bank| bank.transfer(0, 1)),
    ];
    let emptied = bank.run(|engine| engine.truncate_table("t", bank.db.now()));
    emptied.expect("emptied");
    for thread in threads {
        thread.join().expect("a thread's failure ends the run");
    }
    let late = load(&bank);
    assert!(
        matches!(late, Err(EngineError::SchemaChanged { .. })),
        "{late:?}"
    );
}

/// Money moves, and none is lost or made: at every read point, whatever the cache has.
fn transfers() {
    let bank = Bank::open();
    let mover = |from: i64, to: i64| {
        let bank = bank.clone();
        thread::spawn(move || {
            for _ in 0..2 {
                match bank.transfer(from, to) {
                    Ok(()) => {}
                    Err(error) if error.class() == ErrorClass::Retry => {}
                    Err(error) => panic!("{error}"),
                }
            }
        })
    };
    let reader = {
        let bank = bank.clone();
        thread::spawn(move || {
            for mode in [Mode::ReadOnly { at: None }, Mode::ReadWrite] {
                let sum = bank.sum(mode).expect("a sum");
                assert_eq!(sum, ACCOUNTS * EACH, "{mode:?}");
                bank.db.volume.advance_all();
            }
        })
    };
    for thread in [mover(0, 1), mover(1, 2), reader] {
        thread.join().expect("a thread's failure ends the run");
    }
    bank.db.volume.advance_all();
    let sum = bank.sum(Mode::ReadOnly { at: None }).expect("a sum");
    assert_eq!(sum, ACCOUNTS * EACH);
    assert_eq!(bank.db.engine.locks_held(), 0);
    check::cached_pages_are_what_the_log_says(&bank.db);
}

/// A large commit shares leaves with some small ones, and the extent maps with all.
fn large_commit() {
    let bank = Bank::open();
    let db = &bank.db;
    let create = db.run(|engine| engine.create_table("other", people(), false, db.now()));
    let (other, _) = create.expect("a table");
    bank.add_accounts(&bank.table, 100..140);
    // A commit of another table passes, although it allocates pages.
    let holder = Arc::new(());
    let claimant = db
        .engine
        .begin_claims(&holder, db.now())
        .expect("no other claims");
    db.run(|_| claimant.claim(bank.table.root)).expect("a page");
    bank.add_accounts(&other, 0..2);
    drop((claimant, holder));
    let add = |table: &Arc<Table>, ids| {
        let (bank, table) = (bank.clone(), table.clone());
        thread::spawn(move || bank.add_accounts(&table, ids))
    };
    let threads = [
        add(&bank.table, 10..10 + LARGE),
        add(&bank.table, 200..202),
        add(&other, 2..4),
    ];
    bank.transfer(0, 1).expect("no row is shared");
    for thread in threads {
        thread.join().expect("a thread's failure ends the run");
    }
    db.volume.advance_all();
    let rows = [&bank.table, &other].map(|table| check::row_count(db, table) as i64);
    assert_eq!(rows, [ACCOUNTS + 40 + LARGE + 2, 4]);
    assert_eq!(bank.sum(Mode::ReadWrite).expect("a sum"), ACCOUNTS * EACH);
    check::everything(db);
}

/// Nothing is collected that an open read point needs.
fn read_points() {
    let (points, newest) = (ReadPoints::default(), Arc::new(AtomicU64::new(1)));
    let floor = Arc::new(AtomicU64::new(0));
    let reader = || {
        let (points, newest, floor) = (points.clone(), newest.clone(), floor.clone());
        thread::spawn(move || {
            for _ in 0..2 {
                let point = points.open(true, || Lsn(newest.load(Ordering::Acquire)));
                for _ in 0..2 {
                    let floor = floor.load(Ordering::Acquire);
                    assert!(
                        floor <= point.at.0,
                        "{floor} was collected below {}",
                        point.at
                    );
                }
            }
        })
    };
    let collector = {
        let (points, newest, floor) = (points.clone(), newest.clone(), floor.clone());
        thread::spawn(move || {
            for _ in 0..3 {
                newest.fetch_add(1, Ordering::AcqRel);
                let now = Lsn(newest.load(Ordering::Acquire));
                let oldest = points.oldest_writer(now);
                floor.fetch_max(oldest.0, Ordering::AcqRel);
            }
        })
    };
    for thread in [reader(), reader(), collector] {
        thread.join().expect("a thread's failure ends the run");
    }
    assert_eq!(points.oldest(), None);
}
