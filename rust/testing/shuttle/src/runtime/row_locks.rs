//! Waits for row locks: who asked first gets it first, nobody waits for ever, circles are named.

use std::sync::Arc;
use std::time::Duration;

use aurora_engine::{EngineError, LockWaitPolicy, Mode, Stop, Table, Txn, TxnId};
use aurora_page::{Geometry, Value};
use aurora_shuttle::harness::Scenario;
use aurora_shuttle::sync::allow_timeouts;
// A lock of the machine's: what is noted under it is noted at the moment of what it is about, and nobody comes between.
use parking_lot::Mutex;

use crate::error::Error;
use crate::events::collect;
use crate::instance::lock_wait::LockWaiters;
use crate::instance::set::{Instances, Storage};
use crate::sync::atomic::{AtomicU64, Ordering};
use crate::sync::thread;
use crate::world::{Db, body, never, people, together, volume};

pub(crate) const SCENARIOS: &[Scenario] = &[
    Scenario {
        name: "a hot row",
        run: || hot_row(false),
        mistakes: &["no look after registering for a lock"],
    },
    Scenario {
        name: "a hot row, with patience",
        run: || hot_row(true),
        mistakes: &[],
    },
    Scenario {
        name: "two rows in two orders",
        run: circle,
        mistakes: &["no look after registering for a lock"],
    },
    Scenario {
        name: "a lock that an event loop awaits",
        run: await_lock,
        mistakes: &[
            "no look after registering an event for a lock",
            "an event is told of its lock twice",
        ],
    },
];

/// A database of which only the locks matter, and who waits for them.
struct World {
    instances: Instances,
    table: Arc<Table>,
    /// Who had to wait, and who went on after waiting.
    queued: Mutex<Vec<TxnId>>,
    served: Mutex<Vec<TxnId>>,
    inside: AtomicU64,
}

impl World {
    fn new() -> Arc<World> {
        let db = Db::new(Geometry::new(1024, 64));
        let create = db.run(|engine| engine.create_table("t", people(), false, db.now()));
        let (table, _) = create.expect("a table");
        let volume = volume(1);
        let locks = Arc::new(LockWaiters::new(volume.completions.clone()));
        db.engine.set_lock_waker(locks.clone());
        let instances = Instances {
            db,
            storage: Storage::default(),
            volume,
            locks,
        };
        Arc::new(World {
            instances,
            table,
            queued: Mutex::default(),
            served: Mutex::default(),
            inside: AtomicU64::new(0),
        })
    }

    fn db(&self) -> &Db {
        &self.instances.db
    }

    fn begin(&self) -> Txn {
        let begun = self.db().run(|engine| engine.begin(Mode::ReadWrite));
        begun.expect("a transaction")
    }

    /// Locks a row; `wait` does what a shell does when it has to wait.
    fn lock(
        &self,
        txn: &mut Txn,
        row: i64,
        wait: impl Fn(&aurora_engine::LockWait) -> Result<(), Error>,
    ) -> Result<(), Error> {
        let key = self.table.key(&[Value::Int(row)])?;
        let mut waited = None;
        loop {
            let engine = &self.db().engine;
            match engine.get_for_update(txn, &self.table, &key, LockWaitPolicy::Wait) {
                Ok(_) => {
                    self.served.lock().extend(waited);
                    return Ok(());
                }
                Err(Stop::WaitLock(lock)) => {
                    assert!(waited.is_none(), "{} was woken without its lock", lock.txn);
                    waited = Some(lock.txn);
                    self.queued.lock().push(lock.txn);
                    wait(&lock)?;
                }
                Err(stop) => self.db().settle(stop)?,
            }
        }
    }

    fn wait(&self, lock: &aurora_engine::LockWait, limit: Option<Duration>) -> Result<(), Error> {
        // As the facade does, which also gives the scheduler a point to switch at.
        assert!(!self.instances.storage.is_closed());
        self.instances.wait_lock(lock, limit, &never)
    }

    /// Nobody else is here meanwhile.
    fn alone(&self) {
        assert_eq!(
            self.inside.fetch_add(1, Ordering::AcqRel),
            0,
            "two have the lock"
        );
        assert_eq!(
            self.inside.fetch_sub(1, Ordering::AcqRel),
            1,
            "two have the lock"
        );
    }

    fn is_quiet(&self) {
        assert_eq!(self.db().engine.locks_held(), 0);
    }
}

fn hot_row(impatient: bool) {
    let world = World::new();
    allow_timeouts(impatient);
    let limit = impatient.then(|| Duration::from_millis(120));
    let holder = |_| {
        body(&world, move |world| {
            let mut txn = world.begin();
            match world.lock(&mut txn, 1, |lock| world.wait(lock, limit)) {
                Ok(()) => world.alone(),
                Err(Error::Engine(EngineError::LockTimeout { .. })) if impatient => {}
                Err(error) => panic!("{error}"),
            }
        })
    };
    together((0..3).map(holder).collect());
    world.is_quiet();
    if !impatient {
        assert_eq!(
            *world.queued.lock(),
            *world.served.lock(),
            "first come, first served"
        );
    }
}

fn circle() {
    let world = World::new();
    let refused = Arc::new(AtomicU64::new(0));
    let locker = |rows: [i64; 2]| -> Box<dyn FnOnce() + Send> {
        let (world, refused) = (world.clone(), refused.clone());
        Box::new(move || {
            let mut txn = world.begin();
            for row in rows {
                match world.lock(&mut txn, row, |lock| world.wait(lock, None)) {
                    // The engine here has locks of the machine's: it is between its steps that others come.
                    Ok(()) => thread::yield_now(),
                    Err(Error::Engine(EngineError::Deadlock { cycle })) => {
                        assert_eq!(cycle.len(), 2, "{cycle:?}");
                        assert_eq!(
                            (cycle[0].txn, cycle[0].holder),
                            (cycle[1].holder, cycle[1].txn)
                        );
                        refused.fetch_add(1, Ordering::AcqRel);
                        return;
                    }
                    Err(error) => panic!("{error}"),
                }
            }
        })
    };
    together(vec![locker([1, 2]), locker([2, 1])]);
    assert!(refused.load(Ordering::Acquire) <= 1, "one of two is enough");
    world.is_quiet();
}

fn await_lock() {
    let world = World::new();
    let threads = |_| {
        body(&world, move |world| {
            let mut txn = world.begin();
            let locked = world.lock(&mut txn, 1, |lock| world.wait(lock, None));
            locked.expect("it comes");
            world.alone();
        })
    };
    let event_loop = body(&world, move |world| {
        let mut txn = world.begin();
        let locked = world.lock(&mut txn, 1, |lock| {
            world.instances.notify_lock(lock, 5);
            let volume = &world.instances.volume;
            assert_eq!(collect(volume, 5..=5), 0);
            Ok(())
        });
        locked.expect("it comes");
        world.alone();
        drop(txn);
        let volume = &world.instances.volume;
        assert!(volume.completions.drain().is_empty(), "it was told twice");
    });
    let mut bodies: Vec<Box<dyn FnOnce() + Send>> = (0..2).map(threads).collect();
    bodies.push(event_loop);
    together(bodies);
    assert_eq!(
        *world.queued.lock(),
        *world.served.lock(),
        "first come, first served"
    );
    world.is_quiet();
}
