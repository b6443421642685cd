//! Seeded backup tests. A cluster is killed at random while it uploads to a store that loses, delays, duplicates and
//! tears requests. Restores to random points in time are compared with a model, row by row.
//!
//! `BACKUP_SEEDS=100 cargo test -p aurora-runtime --test main backup::upload_random::` tries more; `BACKUP_SEED=7` one.

use crate::common::{self, WITHIN};
use crate::objects;

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use aurora_page::Lsn;
use aurora_page::SplitMix;
use aurora_runtime::{
    BackupOptions, BackupStore, Cluster, Error, ObjectStoreError, ObjectStoreFault, OpenOptions,
    Pieces, RestoreAt, Target,
};
use aurora_store::MemDisk;
use parking_lot::Mutex;

use common::seeds::run_seeds;
use common::{accounts, balance, never, put};
use objects::Objects;

const SEEDS: u64 = 6;
const LIVES: usize = 4;
const STEPS: u64 = 25;
const IDS: i64 = 12;
/// The timeout of waits while the store may be failing.
const SHORT: Duration = Duration::from_millis(40);

type State = BTreeMap<i64, i64>;

/// The fault injected into a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Fate {
    Done,
    /// The request is applied, but its reply is lost.
    Unanswered,
    /// The request is applied twice.
    Twice,
    /// The request is applied, and replayed after later requests.
    TwiceLater,
    /// Only half of the data arrives.
    Torn,
}

/// A faulty connection to the store, which lasts for one process lifetime.
#[derive(Debug)]
struct FaultyStore {
    objects: Arc<Objects>,
    dice: Mutex<SplitMix>,
    late: Mutex<Vec<(String, Vec<u8>, bool)>>,
    calm: bool,
    dead: AtomicBool,
}

fn refused(detail: &str) -> ObjectStoreError {
    ObjectStoreError::new(ObjectStoreFault::Unreachable, detail)
}

impl FaultyStore {
    fn new(objects: &Arc<Objects>, seed: u64, calm: bool) -> Arc<FaultyStore> {
        Arc::new(FaultyStore {
            objects: objects.clone(),
            dice: Mutex::new(SplitMix(seed)),
            late: Mutex::default(),
            calm,
            dead: AtomicBool::new(false),
        })
    }

    /// Simulates the death of the process: all later requests fail.
    fn kill(&self) {
        self.dead.store(true, Ordering::Release);
    }

    fn fate(&self) -> Result<Fate, ObjectStoreError> {
        if self.dead.load(Ordering::Acquire) {
            return Err(refused("whoever asks is dead"));
        }
        if self.calm {
            return Ok(Fate::Done);
        }
        let (fate, delay) = {
            let mut dice = self.dice.lock();
            (dice.below(100), dice.below(10))
        };
        if delay == 0 {
            std::thread::sleep(Duration::from_millis(2));
        }
        if fate % 7 == 0 {
            self.arrive_late();
        }
        match fate {
            0..8 => Err(refused("the request is lost")),
            8..14 => Ok(Fate::Unanswered),
            14..18 => Ok(Fate::Twice),
            18..22 => Ok(Fate::TwiceLater),
            22..26 => Ok(Fate::Torn),
            _ => Ok(Fate::Done),
        }
    }

    fn arrive_late(&self) {
        for (name, bytes, create_only) in self.late.lock().drain(..) {
            // Nobody waits for the answer.
            let _ = self.objects.put(&name, bytes, create_only);
        }
    }

    fn write(
        &self,
        fate: Fate,
        name: &str,
        bytes: Vec<u8>,
        create: bool,
    ) -> Result<(), ObjectStoreError> {
        match fate {
            Fate::Torn => return Err(refused("half of it arrived: there is no such object")),
            Fate::TwiceLater => self.late.lock().push((name.into(), bytes.clone(), create)),
            Fate::Twice => {
                self.objects.put(name, bytes.clone(), create)?;
                // The caller gets the reply to the duplicate.
                return self.objects.put(name, bytes, create);
            }
            Fate::Done | Fate::Unanswered => {}
        }
        self.objects.put(name, bytes, create)?;
        match fate {
            Fate::Unanswered => Err(refused("the answer is lost")),
            _ => Ok(()),
        }
    }

    fn read<T>(
        &self,
        read: impl FnOnce() -> Result<T, ObjectStoreError>,
    ) -> Result<T, ObjectStoreError> {
        match self.fate()? {
            Fate::Unanswered => Err(refused("the answer is lost")),
            _ => read(),
        }
    }
}

impl BackupStore for FaultyStore {
    fn put(&self, name: &str, bytes: Vec<u8>, create_only: bool) -> Result<(), ObjectStoreError> {
        self.write(self.fate()?, name, bytes, create_only)
    }

    fn put_pieces(&self, name: &str, pieces: &mut Pieces<'_>) -> Result<(), ObjectStoreError> {
        let fate = self.fate()?;
        let mut bytes = Vec::new();
        while let Some(piece) = pieces()? {
            bytes.extend_from_slice(&piece);
        }
        self.write(fate, name, bytes, false)
    }

    fn get(&self, name: &str) -> Result<Vec<u8>, ObjectStoreError> {
        let fate = self.fate()?;
        let mut bytes = self.objects.get(name)?;
        match fate {
            Fate::Torn => bytes.truncate(bytes.len() / 2),
            Fate::Unanswered => return Err(refused("the answer is lost")),
            _ => {}
        }
        Ok(bytes)
    }

    fn get_range(&self, name: &str, range: Range<u64>) -> Result<Vec<u8>, ObjectStoreError> {
        self.read(|| self.objects.get_range(name, range))
    }

    fn size(&self, name: &str) -> Result<Option<u64>, ObjectStoreError> {
        self.read(|| self.objects.size(name))
    }

    fn list(&self, prefix: &str) -> Result<Vec<String>, ObjectStoreError> {
        self.read(|| self.objects.list(prefix))
    }

    fn delete(&self, name: &str) -> Result<(), ObjectStoreError> {
        let fate = self.fate()?;
        self.objects.delete(name)?;
        match fate {
            Fate::Unanswered => Err(refused("the answer is lost")),
            _ => Ok(()),
        }
    }
}

fn from(store: Arc<dyn BackupStore>) -> BackupOptions {
    BackupOptions {
        store: Some(store),
        delete_after: Duration::ZERO,
        ..BackupOptions::new("/objects")
    }
}

fn content(cluster: &Cluster) -> State {
    let table = accounts(cluster);
    let of = |id| {
        balance(cluster, &table, id)
            .unwrap()
            .map(|value| (id, value))
    };
    (0..IDS).filter_map(of).collect()
}

/// A cluster and its expected content, now and at each acknowledged commit.
struct Scenario {
    seed: u64,
    dice: SplitMix,
    disk: MemDisk,
    objects: Arc<Objects>,
    model: State,
    moments: Vec<(Lsn, State)>,
}

impl Scenario {
    fn new(seed: u64) -> Scenario {
        Scenario {
            seed,
            dice: SplitMix(seed),
            disk: MemDisk::faulty(),
            objects: Arc::default(),
            model: State::new(),
            moments: Vec::new(),
        }
    }

    fn open(&mut self, calm: bool) -> (Cluster, Arc<FaultyStore>) {
        let wild = FaultyStore::new(&self.objects, self.dice.next(), calm);
        let options = OpenOptions {
            segment_bytes: Some(4 << 20),
            backup: Some(from(wild.clone())),
            ..OpenOptions::at("/c")
        };
        let cluster = Cluster::open_on(options, Arc::new(self.disk.clone())).unwrap();
        (cluster, wild)
    }

    /// Opens the cluster, works with it, and kills it.
    fn live(&mut self) {
        let (cluster, wild) = self.open(false);
        let table = accounts(&cluster);
        let steps = self.dice.below(STEPS) + 5;
        let mut doubtful = None;
        for _ in 0..steps {
            if self.dice.below(40) == 0 {
                self.disk.stop_after(self.dice.below(12));
            }
            match self.dice.below(14) {
                0 => drop(cluster.backup_base(SHORT, &never)),
                1 | 2 => drop(cluster.backup_wait(None, SHORT, &never)),
                3 => drop(cluster.flush_now()),
                4 if !self.moments.is_empty() => {
                    let at = self.dice.below(self.moments.len() as u64) as usize;
                    let (lsn, state) = self.moments[at].clone();
                    match cluster.backtrack(&Target::Lsn(lsn), false, &never) {
                        Ok(_) => self.model = state,
                        Err(_) => {
                            doubtful = Some(state);
                            break;
                        }
                    }
                }
                5 => self.try_restore(),
                _ => {
                    let id = self.dice.below(IDS as u64) as i64;
                    let rows = [(id, self.dice.below(1000) as i64), ((id + 1) % IDS, 7)];
                    let mut next = self.model.clone();
                    next.extend(rows);
                    match put(&cluster, &table, &rows) {
                        Ok(commit) => {
                            self.moments.push((commit.lsn, next.clone()));
                            self.model = next;
                        }
                        Err(_) => {
                            doubtful = Some(next);
                            break;
                        }
                    }
                }
            }
        }
        wild.kill();
        self.disk = self.disk.crash(self.dice.next());
        drop(cluster);
        self.check_after_crash(doubtful);
    }

    /// Reopens the cluster and checks it against the model. An unacknowledged commit may be present or absent.
    fn check_after_crash(&mut self, doubtful: Option<State>) {
        let options = OpenOptions::at("/c");
        let cluster = Cluster::open_on(options, Arc::new(self.disk.clone())).unwrap();
        let found = content(&cluster);
        let expected = std::iter::once(&self.model).chain(&doubtful);
        assert!(
            expected.into_iter().any(|state| *state == found),
            "seed {}: {found:?}, expected {:?} or {doubtful:?}",
            self.seed,
            self.model
        );
        self.model = found;
        cluster.close().unwrap();
    }

    /// Restores from the faulty store. The result must be correct or an error.
    fn try_restore(&mut self) {
        let Some((lsn, state)) = self.some_moment() else {
            return;
        };
        let wild = FaultyStore::new(&self.objects, self.dice.next(), false);
        match Cluster::restore(OpenOptions::memory(), &from(wild), &RestoreAt::Lsn(lsn)) {
            // An LSN that is not uploaded yet may resolve to an earlier commit, so compare only exact matches.
            Ok((restored, plan)) if plan.lsn == lsn => {
                assert_eq!(content(&restored), state, "seed {}, LSN {lsn}", self.seed);
            }
            Ok(_) | Err(Error::Backup { .. } | Error::OutsideWindow { .. }) => {}
            Err(error) => panic!("seed {}: {error}", self.seed),
        }
    }

    fn some_moment(&mut self) -> Option<(Lsn, State)> {
        let moments = self.moments.len() as u64;
        let at = (moments > 0).then(|| self.dice.below(moments) as usize)?;
        self.moments.get(at).cloned()
    }

    /// Checks that acknowledged commits can be restored once the store is healthy.
    fn end(&mut self) {
        let (cluster, _) = self.open(true);
        cluster
            .backup_wait(None, WITHIN, &never)
            .unwrap_or_else(|error| panic!("seed {}: {error}", self.seed));
        cluster.close().unwrap();
        let restore = |to: RestoreAt| {
            let restored =
                Cluster::restore(OpenOptions::memory(), &from(self.objects.clone()), &to);
            let (restored, plan) =
                restored.unwrap_or_else(|error| panic!("seed {}, {to:?}: {error}", self.seed));
            (content(&restored), plan.lsn)
        };
        assert_eq!(
            restore(RestoreAt::Latest).0,
            self.model,
            "seed {}",
            self.seed
        );
        let every = (self.moments.len() / 8).max(1);
        for (lsn, state) in self.moments.iter().step_by(every) {
            let (found, at) = restore(RestoreAt::Lsn(*lsn));
            assert_eq!((&found, at), (state, *lsn), "seed {}", self.seed);
        }
    }
}

fn run(seed: u64) {
    let mut world = Scenario::new(seed);
    for _ in 0..LIVES {
        world.live();
    }
    world.end();
}

#[test]
fn random_restores_match_the_model() {
    run_seeds("BACKUP", SEEDS, run);
}
