//! Counts the scans and writes of this process's statements, for `pg_stat_user_tables` and its relatives.
//!
//! Each thread adds to one of several shards, so that statements do not contend. A reader sums the shards.

use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::Duration;

use aurora_engine::Table;
use aurora_runtime::wall_us;
use aurora_sql_catalog::hash_of;
use parking_lot::{Mutex, MutexGuard};
use rustc_hash::{FxHashMap, FxHashSet};

const SHARDS: usize = 8;
/// The fewest new entries after which those of dropped objects are removed.
const PRUNE_AFTER_MIN: usize = 4096;

/// What is counted. The first number of a table or an index is the table's stable id.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum Counted {
    Table(u64),
    /// With the hash of its name; `None` for the primary key.
    Index(u64, Option<u64>),
    /// With the hash of its name.
    Database(u64),
    /// A view with one row for the instance, by the name under which it is reset.
    Shared(&'static str),
}

impl Counted {
    pub const BGWRITER: Counted = Counted::Shared("bgwriter");
    pub const IO: Counted = Counted::Shared("io");

    pub fn table(table: &Table) -> Counted {
        Counted::Table(table.stable_id().0)
    }

    pub fn index(table: &Table, name: Option<&str>) -> Counted {
        Counted::Index(table.stable_id().0, name.map(hash_of))
    }

    pub fn database(name: &str) -> Counted {
        Counted::Database(hash_of(name))
    }

    /// The entry that takes over the counts of all removed objects of its kind.
    fn heir(self) -> Counted {
        match self {
            Counted::Table(_) => Counted::Table(u64::MAX),
            Counted::Index(..) => Counted::Index(u64::MAX, None),
            _ => Counted::Database(u64::MAX),
        }
    }

    /// A table's primary key and its other indexes.
    pub fn indexes(table: &Table) -> impl Iterator<Item = Counted> {
        let names = table.indexes.iter().map(|index| Some(index.name()));
        names
            .chain([None])
            .map(move |name| Counted::index(table, name))
    }
}

#[derive(Clone, Copy, Debug)]
pub enum Event {
    Scan,
    Read,
    /// Of a database: the rows that were read through an index.
    Fetch,
    /// The pages that were found in the cache, and those that storage had to send.
    PageHit,
    PageRead,
    TempFile,
    TempByte,
    Insert,
    Update,
    Delete,
    Analyze,
    Vacuum,
    /// The rows that had been changed at the last ANALYZE, and inserted at the last VACUUM.
    ChangesAnalyzed,
    InsertsVacuumed,
    /// In microseconds since 1970.
    VacuumTime,
    ScanTime,
    ResetTime,
    Session,
    /// The sessions that were ended by the loss of their client, by an error, and by an operator.
    Abandoned,
    Fatal,
    Killed,
    /// In microseconds, for the sessions that have ended.
    SessionTime,
    ActiveTime,
    IdleInTransactionTime,
    Deadlock,
    Commit,
    Rollback,
}

impl Event {
    pub const CHANGES: [Event; 3] = [Event::Insert, Event::Update, Event::Delete];
}

type Counts = [u64; Event::Rollback as usize + 1];
type Entries = FxHashMap<Counted, Counts>;

fn add_events(counts: &mut Counts, events: &[(Event, u64)]) {
    for (event, count) in events {
        counts[*event as usize] += count;
    }
}

/// It has a cache line of its own.
#[derive(Debug, Default)]
#[repr(align(64))]
struct Shard {
    entries: Mutex<Entries>,
    /// Set while its mutex seems to have been inherited locked, so that a reader waits for it only once.
    is_stuck: AtomicBool,
}

impl Shard {
    fn lock(&self) -> Option<MutexGuard<'_, Entries>> {
        let entries = match self.is_stuck.load(Ordering::Relaxed) {
            true => self.entries.try_lock(),
            false => self.entries.try_lock_for(Duration::from_secs(1)),
        };
        self.is_stuck.store(entries.is_none(), Ordering::Relaxed);
        entries
    }
}

#[derive(Debug, Default)]
pub struct Counters {
    shards: [Shard; SHARDS],
    /// The entries that were added since the last pruning, and the objects that existed then.
    added: AtomicUsize,
    existing: AtomicUsize,
}

impl Counters {
    fn free_shard(&self) -> Option<MutexGuard<'_, Entries>> {
        static THREADS: AtomicUsize = AtomicUsize::new(0);
        thread_local!(static HOME: usize = THREADS.fetch_add(1, Ordering::Relaxed) % SHARDS);
        // A fork may inherit a mutex locked, so a statement never waits for one.
        let shards = self.shards.iter().cycle().skip(HOME.with(|home| *home));
        shards.take(4 * SHARDS).find_map(|of| of.entries.try_lock())
    }

    fn counts<'e>(&self, entries: &'e mut Entries, of: Counted) -> &'e mut Counts {
        entries.entry(of).or_insert_with(|| {
            self.added.fetch_add(1, Ordering::Relaxed);
            Default::default()
        })
    }

    pub fn add(&self, of: Counted, events: &[(Event, u64)]) {
        self.add_to_each(&[of], events);
    }

    pub fn add_to_each(&self, all: &[Counted], events: &[(Event, u64)]) {
        if let Some(mut entries) = self.free_shard() {
            for of in all {
                add_events(self.counts(&mut entries, *of), events);
            }
        }
    }

    /// Adds to a table or an index, and adds its rows to its database, whose counts must not fall when a table is dropped.
    pub fn add_within(&self, database: Counted, of: Counted, events: &[(Event, u64)]) {
        let Some(mut entries) = self.free_shard() else {
            return;
        };
        let own = self.counts(&mut entries, of);
        add_events(own, events);
        if events.iter().any(|of| matches!(of, (Event::Scan, 1..))) {
            own[Event::ScanTime as usize] = wall_us().cast_unsigned();
        }
        let sums = self.counts(&mut entries, database);
        for &(event, count) in events {
            match (event, of) {
                (Event::Read, Counted::Index(..)) => {
                    add_events(sums, &[(event, count), (Event::Fetch, count)])
                }
                (Event::Read | Event::Insert | Event::Update | Event::Delete, _) => {
                    add_events(sums, &[(event, count)])
                }
                _ => {}
            }
        }
    }

    /// Replaces a count. The first shard holds it, so `add` must not be used for the same event.
    pub fn set(&self, of: Counted, event: Event, value: u64) {
        if let Some(mut entries) = self.shards[0].lock() {
            entries.entry(of).or_default()[event as usize] = value;
        }
    }

    fn sum(&self, of: Counted, events: &[Event]) -> u64 {
        let shards = self
            .each_shard()
            .filter_map(|entries| entries.get(&of).copied());
        shards
            .flat_map(|counts| events.iter().map(move |event| counts[*event as usize]))
            .sum()
    }

    pub fn note_analyze(&self, table: &Table) {
        let of = Counted::table(table);
        self.add(of, &[(Event::Analyze, 1)]);
        self.set(of, Event::ChangesAnalyzed, self.sum(of, &Event::CHANGES));
    }

    pub fn note_vacuum(&self, table: &Table, now_us: i64) {
        let of = Counted::table(table);
        self.add(of, &[(Event::Vacuum, 1)]);
        self.set(of, Event::InsertsVacuumed, self.sum(of, &[Event::Insert]));
        self.set(of, Event::VacuumTime, now_us.cast_unsigned());
    }

    fn each_shard(&self) -> impl Iterator<Item = MutexGuard<'_, Entries>> {
        self.shards.iter().filter_map(Shard::lock)
    }

    /// Resets the counts of all other objects.
    pub fn retain(&self, is_kept: &dyn Fn(&Counted) -> bool) {
        for mut entries in self.each_shard() {
            let removed =
                Vec::from_iter(entries.extract_if(|of, _| *of != of.heir() && !is_kept(of)));
            for (of, counts) in removed {
                let sums = entries.entry(of.heir()).or_default();
                for (sum, count) in sums.iter_mut().zip(counts) {
                    *sum = sum.wrapping_add(count);
                }
            }
        }
    }

    /// The sum over all objects of a kind. It includes those that were dropped or reset, so it never falls.
    pub fn total(&self, is_of_kind: fn(&Counted) -> bool, event: Event) -> u64 {
        let sums = self.each_shard().map(|entries| {
            let wanted = entries.iter().filter(|(of, _)| is_of_kind(of));
            wanted
                .map(|(_, counts)| counts[event as usize])
                .sum::<u64>()
        });
        sums.sum()
    }

    #[inline]
    pub fn needs_pruning(&self) -> bool {
        self.added.load(Ordering::Relaxed) > PRUNE_AFTER_MIN + self.existing.load(Ordering::Relaxed)
    }

    /// Forgets the objects that were dropped.
    pub fn prune(&self, existing: &FxHashSet<Counted>) {
        self.added.store(0, Ordering::Relaxed);
        self.existing.store(existing.len(), Ordering::Relaxed);
        self.retain(&|of| matches!(of, Counted::Shared(_)) || existing.contains(of));
    }
}

/// The counts of one session since the end of its last transaction.
#[derive(Debug, Default)]
pub struct TransactionCounts(Mutex<Entries>);

impl TransactionCounts {
    pub fn add(&self, of: Counted, events: &[(Event, u64)]) {
        add_events(self.0.lock().entry(of).or_default(), events);
    }

    pub fn clear(&self) {
        // Clearing takes time for the whole capacity.
        const KEPT_MAX: usize = 14;
        let mut entries = self.0.lock();
        entries.clear();
        entries.shrink_to(KEPT_MAX);
    }
}

/// Reads counts. Without a source they are 0.
#[derive(Clone, Copy)]
pub enum Totals<'c> {
    Instance(Option<&'c Counters>),
    Transaction(Option<&'c TransactionCounts>),
}

impl Totals<'_> {
    pub fn get(&self, of: Counted, event: Event) -> u64 {
        let count = match self {
            Totals::Instance(all) => all.map(|all| all.sum(of, &[event])),
            Totals::Transaction(own) => {
                own.and_then(|own| own.0.lock().get(&of).map(|counts| counts[event as usize]))
            }
        };
        count.unwrap_or(0)
    }

    /// When a table or an index was last scanned; 0 if never.
    pub fn scan_time(&self, of: Counted) -> u64 {
        let Totals::Instance(Some(all)) = self else {
            return 0;
        };
        let times = all
            .each_shard()
            .filter_map(|entries| Some(entries.get(&of)?[Event::ScanTime as usize]));
        times.max().unwrap_or(0)
    }

    /// The sum over a table's indexes.
    pub fn of_indexes(&self, table: &Table, event: Event) -> u64 {
        Counted::indexes(table).map(|of| self.get(of, event)).sum()
    }

    /// A count of pages. Those of a primary key are also those of its table.
    pub fn pages(&self, of: Counted, event: Event) -> u64 {
        match of {
            Counted::Table(id) => self.get(of, event) + self.get(Counted::Index(id, None), event),
            _ => self.get(of, event),
        }
    }
}
