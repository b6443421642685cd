//! Seeded lazy restores to random points in time, from a store that fails at random. The cluster is read and written
//! during the restore, killed on a disk that loses unsynced writes, reopened, and compared with a model.
//!
//! `RESTORE_SEEDS=100 cargo test -p aurora-runtime --test main restore::lazy_random::` tries more; `RESTORE_SEED=7`
//! one.

use crate::common::{self, WITHIN};
use crate::objects;

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;
use std::sync::OnceLock;

use aurora_engine::Table;
use aurora_page::Lsn;
use aurora_page::SplitMix;
use aurora_runtime::{
    BackupOptions, BackupStore, Cluster, Error, NodeState, ObjectStoreError, ObjectStoreFault,
    OpenOptions, Pieces, RestoreAt,
};
use aurora_store::MemDisk;
use parking_lot::Mutex;

use common::seeds::run_seeds;
use common::{accounts, balance, bulky, eventually, has_bulk, never, put, put_bulk, states};
use objects::Objects;

const SEEDS: u64 = 8;
const LIVES: u64 = 4;
const IDS: i64 = 12;
/// Rows of 60 KB: layers of several chunks.
const LARGE: i64 = 24;
const DIR: &str = "/restored";

type State = BTreeMap<i64, i64>;

/// A store that fails `refuses` percent of requests, and corrupts some responses.
#[derive(Debug)]
struct FlakyStore {
    objects: Arc<Objects>,
    dice: Mutex<SplitMix>,
    refuses: u64,
}

impl FlakyStore {
    fn over(objects: &Arc<Objects>, seed: u64, refuses: u64) -> Arc<FlakyStore> {
        Arc::new(FlakyStore {
            objects: objects.clone(),
            dice: Mutex::new(SplitMix(seed)),
            refuses,
        })
    }

    fn read<T>(
        &self,
        read: impl FnOnce() -> Result<T, ObjectStoreError>,
    ) -> Result<T, ObjectStoreError> {
        match self.dice.lock().below(100) < self.refuses {
            true => Err(ObjectStoreError::new(
                ObjectStoreFault::Unreachable,
                "refused",
            )),
            false => read(),
        }
    }

    /// Occasionally flips a bit, to simulate corruption in transit.
    fn torn(&self, mut bytes: Vec<u8>) -> Vec<u8> {
        let mut dice = self.dice.lock();
        if self.refuses > 0 && !bytes.is_empty() && dice.below(20) == 0 {
            let at = dice.below(bytes.len() as u64) as usize;
            bytes[at] ^= 1;
        }
        bytes
    }
}

impl BackupStore for FlakyStore {
    fn put(&self, _: &str, _: Vec<u8>, _: bool) -> Result<(), ObjectStoreError> {
        panic!("a restore writes nothing into its backup");
    }

    fn put_pieces(&self, _: &str, _: &mut Pieces<'_>) -> Result<(), ObjectStoreError> {
        panic!("a restore writes nothing into its backup");
    }

    fn get(&self, name: &str) -> Result<Vec<u8>, ObjectStoreError> {
        self.read(|| self.objects.get(name))
            .map(|bytes| self.torn(bytes))
    }

    fn get_range(&self, name: &str, range: Range<u64>) -> Result<Vec<u8>, ObjectStoreError> {
        self.read(|| self.objects.get_range(name, range))
            .map(|bytes| self.torn(bytes))
    }

    fn size(&self, name: &str) -> Result<Option<u64>, ObjectStoreError> {
        self.read(|| self.objects.size(name))
    }

    fn list(&self, prefix: &str) -> Result<Vec<String>, ObjectStoreError> {
        self.read(|| self.objects.list(prefix))
    }

    fn delete(&self, _: &str) -> Result<(), ObjectStoreError> {
        panic!("a restore deletes nothing of its backup");
    }
}

fn from(store: Arc<dyn BackupStore>) -> BackupOptions {
    BackupOptions {
        store: Some(store),
        ..BackupOptions::new("/objects")
    }
}

/// The objects of a backup, and the expected content at some of its commits.
type BackedUp = (BTreeMap<String, Vec<u8>>, Vec<(Lsn, State)>);

fn backed_up() -> &'static BackedUp {
    static MADE: OnceLock<BackedUp> = OnceLock::new();
    MADE.get_or_init(|| {
        let objects = Arc::new(Objects::default());
        let options = OpenOptions {
            segment_bytes: Some(4 << 20),
            backup: Some(from(objects.clone())),
            ..OpenOptions::at("/source")
        };
        let cluster = Cluster::open_on(options, Arc::new(MemDisk::new())).unwrap();
        let (table, large) = (accounts(&cluster), bulky(&cluster));
        (0..LARGE).for_each(|id| put_bulk(&cluster, &large, id).unwrap());
        let (mut state, mut moments, mut dice) = (State::new(), Vec::new(), SplitMix(1));
        for n in 0..60 {
            let id = dice.below(IDS as u64) as i64;
            let rows = [(id, n), ((id + 1) % IDS, 7)];
            let commit = put(&cluster, &table, &rows).unwrap();
            state.extend(rows);
            if n == 20 {
                cluster.flush_now().unwrap();
            }
            if n == 30 {
                cluster.backup_base(WITHIN, &never).unwrap();
            }
            if n >= 30 {
                moments.push((commit.lsn, state.clone()));
            }
            if n % 10 == 9 {
                cluster.backup_wait(None, WITHIN, &never).unwrap();
            }
        }
        cluster.close().unwrap();
        let objects = std::mem::take(&mut *objects.objects.lock().unwrap());
        (objects, moments)
    })
}

/// Whether a failure is the store's.
fn is_store_error(error: &Error) -> bool {
    matches!(error, Error::Incomplete { .. } | Error::Backup { .. })
}

struct Scenario {
    seed: u64,
    dice: SplitMix,
    disk: MemDisk,
    objects: Arc<Objects>,
    model: State,
}

impl Scenario {
    fn new(seed: u64) -> Scenario {
        let objects = Arc::new(Objects::default());
        *objects.objects.lock().unwrap() = backed_up().0.clone();
        Scenario {
            seed,
            dice: SplitMix(seed),
            disk: MemDisk::faulty(),
            objects,
            model: State::new(),
        }
    }

    fn store(&mut self, refuses: u64) -> Arc<FlakyStore> {
        FlakyStore::over(&self.objects, self.dice.below(u64::MAX), refuses)
    }

    /// Retries the restore until the cluster opens. A failed attempt must not block the next.
    fn restore(&mut self) -> Cluster {
        let moments = &backed_up().1;
        let at = self.dice.below(moments.len() as u64) as usize;
        let (lsn, state) = moments[at].clone();
        self.model = state;
        loop {
            let stops = self.dice.below(2) == 0;
            if stops {
                self.disk.stop_after(self.dice.below(300));
            }
            let options = OpenOptions::at(DIR);
            let (store, disk) = (self.store(15), Arc::new(self.disk.clone()));
            let to = RestoreAt::Lsn(lsn);
            match Cluster::restore_lazily_on(options, disk, &from(store), &to) {
                Ok((cluster, plan)) => {
                    assert_eq!(plan.lsn, lsn);
                    if !stops {
                        return cluster;
                    }
                    // The disk may fail at any time now. A cluster that was reported as restored must survive that.
                    self.kill(cluster);
                    return self.open(15);
                }
                // The cluster already existed when the disk or its first reads failed.
                Err(Error::Incomplete { .. }) if !stops => return self.open(15),
                Err(Error::NotACluster { got, .. }) if got.contains("a cluster") => {
                    self.disk = self.disk.crash(self.dice.below(u64::MAX));
                    return self.open(15);
                }
                Err(error) => {
                    assert!(
                        stops || is_store_error(&error),
                        "seed {}: {error}",
                        self.seed
                    )
                }
            }
            if stops {
                self.disk = self.disk.crash(self.dice.below(u64::MAX));
            }
        }
    }

    fn open(&mut self, refuses: u64) -> Cluster {
        for _ in 0..200 {
            let options = OpenOptions {
                restore: Some(from(self.store(refuses))),
                ..OpenOptions::at(DIR)
            };
            match Cluster::open_on(options, Arc::new(self.disk.clone())) {
                Ok(cluster) => return cluster,
                Err(error) => assert!(is_store_error(&error), "seed {}: {error}", self.seed),
            }
        }
        panic!("seed {}: it does not open", self.seed);
    }

    /// Reads and writes until the cluster is killed. Returns the state after an unacknowledged commit, if there is one.
    fn live(&mut self, cluster: &Cluster) -> Option<State> {
        let mut stopping = false;
        for _ in 0..self.dice.below(30) + 5 {
            if self.dice.below(25) == 0 {
                self.disk.stop_after(self.dice.below(30));
                stopping = true;
            }
            // Once the disk stops, operations may fail, but must not return wrong data.
            let may_fail = |error: &Error| stopping || is_store_error(error);
            let (table, large) = match tables(cluster) {
                Ok(tables) => tables,
                Err(error) => {
                    assert!(may_fail(&error), "seed {}: {error}", self.seed);
                    continue;
                }
            };
            let id = self.dice.below(IDS as u64) as i64;
            match self.dice.below(8) {
                0 => cluster.engine().evict_all(),
                1 => drop(cluster.flush_now()),
                2 | 3 => match balance(cluster, &table, id) {
                    Ok(found) => assert_eq!(
                        found,
                        self.model.get(&id).copied(),
                        "seed {}, row {id}",
                        self.seed
                    ),
                    Err(error) => assert!(may_fail(&error), "seed {}: {error}", self.seed),
                },
                4 | 5 => {
                    let id = self.dice.below(LARGE as u64) as i64;
                    match read(cluster, &large, id) {
                        Ok(found) => assert!(found, "seed {}, large row {id}", self.seed),
                        Err(error) => assert!(may_fail(&error), "seed {}: {error}", self.seed),
                    }
                }
                _ => {
                    let rows = [(id, self.dice.below(1000) as i64)];
                    let mut next = self.model.clone();
                    next.extend(rows);
                    match put(cluster, &table, &rows) {
                        Ok(_) => self.model = next,
                        // The transaction failed before it got an LSN, so it had no effect.
                        Err(error) if is_store_error(&error) => {}
                        Err(_) => return Some(next),
                    }
                }
            }
        }
        None
    }

    fn content(&self, cluster: &Cluster) -> State {
        let table = accounts(cluster);
        let of = |id| {
            balance(cluster, &table, id)
                .unwrap()
                .map(|value| (id, value))
        };
        (0..IDS).filter_map(of).collect()
    }

    /// Reopens the cluster and checks it against the model. An unacknowledged commit may be present or absent.
    fn check_after_crash(&mut self, doubtful: Option<State>) {
        let cluster = self.open(0);
        let found = self.content(&cluster);
        let mut expected = std::iter::once(&self.model).chain(&doubtful);
        assert!(
            expected.any(|state| *state == found),
            "seed {}: {found:?}, expected {:?} or {doubtful:?}",
            self.seed,
            self.model
        );
        self.model = found;
        match self.dice.below(2) {
            0 => cluster.close().unwrap(),
            _ => self.kill(cluster),
        }
    }

    fn kill(&mut self, cluster: Cluster) {
        self.disk = self.disk.crash(self.dice.below(u64::MAX));
        drop(cluster);
    }

    /// Finishes the restore from a healthy store, and checks that the store is no longer needed.
    fn end(&mut self) {
        let cluster = self.open(0);
        cluster
            .restore_wait(Some(WITHIN), &never)
            .unwrap_or_else(|error| panic!("seed {}: {error}", self.seed));
        self.objects.objects.lock().unwrap().clear();
        for cluster in [cluster, self.open_after_close()] {
            cluster.engine().evict_all();
            assert_eq!(self.content(&cluster), self.model, "seed {}", self.seed);
            let large = bulky(&cluster);
            (0..LARGE).for_each(|id| assert!(has_bulk(&cluster, &large, id)));
            eventually("all copies are sound", || {
                cluster.repair_now().is_ok() && states(&cluster) == [NodeState::Healthy; 6]
            });
        }
    }

    /// Simulates a power loss, and opens the cluster without the store.
    fn open_after_close(&mut self) -> Cluster {
        self.disk = self.disk.crash(self.dice.below(u64::MAX));
        Cluster::open_on(OpenOptions::at(DIR), Arc::new(self.disk.clone())).unwrap()
    }
}

fn tables(cluster: &Cluster) -> Result<(Arc<Table>, Arc<Table>), Error> {
    let of = |name: &str| cluster.run(&never, |engine| engine.table(name, cluster.vdl()));
    let (accounts, bulky) = (of("accounts")?, of("bulky")?);
    Ok((accounts.expect("a table"), bulky.expect("a table")))
}

fn read(cluster: &Cluster, table: &Arc<Table>, id: i64) -> Result<bool, Error> {
    let begin = |engine: &aurora_engine::Engine<_>| {
        engine.begin(aurora_engine::Mode::ReadOnly { at: None })
    };
    let txn = cluster.run(&never, begin)?;
    let key = table.key(&[aurora_page::Value::Int(id)])?;
    let found = cluster.run(&never, |engine| engine.get(&txn, table, &key))?;
    Ok(found.is_some())
}

fn run(seed: u64) {
    let mut world = Scenario::new(seed);
    let mut cluster = Some(world.restore());
    for _ in 0..world.dice.below(LIVES) + 1 {
        let refuses = world.dice.below(60);
        let living = match cluster.take() {
            Some(cluster) => cluster,
            None => world.open(refuses.min(30)),
        };
        let doubtful = world.live(&living);
        world.kill(living);
        world.check_after_crash(doubtful);
    }
    world.end();
}

#[test]
fn reads_during_a_lazy_restore_match_the_model() {
    run_seeds("RESTORE", SEEDS, run);
}
