//! The calls, times and rows of each kind of statement, for `pg_stat_statements`.
//!
//! An entry has a lock of its own, and each thread remembers the entries that it has used. So a statement that the
//! thread has seen costs one hash of its text. A text that is new to the thread is split into tokens for its query id,
//! and only an id that is new to the thread takes the lock of the whole table.

use std::cell::{Cell, RefCell};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::{Duration, Instant};

use aurora_runtime::{generation, wall_us};
use aurora_sql_catalog::hash_of;
use aurora_sql_syntax::{Dialect, Layout, first_word, normalized};
use parking_lot::{Mutex, MutexGuard};
use rustc_hash::FxHashMap;

/// As PostgreSQL's default `pg_stat_statements.max`.
const ENTRIES_MAX: usize = 5000;
const TEXT_BYTES_MAX: usize = 32 << 10;
const ALL_TEXT_BYTES_MAX: usize = 16 << 20;
/// An eviction removes one entry in so many.
const EVICTED_PART: usize = 20;
/// Each eviction multiplies the usage of all entries by this, so that statements which no longer run make room.
const USAGE_DECAY: f64 = 0.99;
const REMEMBERED_MAX: usize = 256;

/// The count, sum, extremes and spread of some durations, in milliseconds.
#[derive(Clone, Copy, Default, Debug)]
pub struct Times {
    pub count: u64,
    pub total: f64,
    pub min: f64,
    pub max: f64,
    pub mean: f64,
    /// The sum of the squared differences from the mean, by Welford's method.
    squares: f64,
}

impl Times {
    fn add(&mut self, time: Duration) {
        let (ms, old_mean) = (time.as_secs_f64() * 1000.0, self.mean);
        // Both extremes are 0 at first and after their reset.
        self.min = if self.max == 0.0 {
            ms
        } else {
            self.min.min(ms)
        };
        self.max = self.max.max(ms);
        self.count += 1;
        self.total += ms;
        self.mean += (ms - old_mean) / self.count as f64;
        self.squares += (ms - old_mean) * (ms - self.mean);
    }

    /// The standard deviation of the population.
    pub fn deviation(&self) -> f64 {
        (self.squares / self.count.max(1) as f64).sqrt()
    }
}

/// What one call of a statement has taken and given.
#[derive(Clone, Copy, Default, Debug)]
pub struct Sample {
    /// Set for the first call that uses a plan.
    pub planning: Option<Duration>,
    pub began: Option<Instant>,
    pub time: Duration,
    pub rows: u64,
    /// Whether those rows are a result, and not just a count of changes.
    pub has_result: bool,
    pub pages_hit: u64,
    pub pages_read: u64,
    pub spilled_bytes: u64,
}

/// The sums of an entry's samples.
#[derive(Clone, Copy, Default, Debug)]
pub struct Figures {
    pub planning: Times,
    pub execution: Times,
    pub rows: u64,
    /// The part of `rows` that was in results.
    pub rows_sent: u64,
    pub last_began: Option<Instant>,
    pub pages_hit: u64,
    pub pages_read: u64,
    pub spilled_bytes: u64,
    /// When the entry was added, and when the extremes of its times were last reset.
    pub since_us: i64,
    pub extremes_since_us: i64,
    usage: f64,
}

/// A fork may inherit a mutex locked, so it never waits for one.
fn lock<T>(mutex: &Mutex<T>, made_in: u32) -> Option<MutexGuard<'_, T>> {
    match made_in == generation() {
        true => Some(mutex.lock()),
        false => mutex.try_lock_for(Duration::from_millis(1)),
    }
}

/// The figures of one kind of statement, role and database.
#[derive(Debug)]
pub struct Entry {
    figures: Mutex<Figures>,
    is_removed: AtomicBool,
    generation: u32,
}

impl Entry {
    pub fn add(&self, sample: &Sample) {
        let Some(mut figures) = lock(&self.figures, self.generation) else {
            return;
        };
        if let Some(time) = sample.planning {
            figures.planning.add(time);
        }
        figures.execution.add(sample.time);
        figures.rows += sample.rows;
        figures.rows_sent += if sample.has_result { sample.rows } else { 0 };
        figures.last_began = figures.last_began.max(sample.began);
        figures.pages_hit += sample.pages_hit;
        figures.pages_read += sample.pages_read;
        figures.spilled_bytes += sample.spilled_bytes;
        figures.usage += 1.0;
    }
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct StatementKey {
    pub user: u32,
    pub database: String,
    pub dialect: Dialect,
    pub query_id: i64,
}

/// A statement that has run.
#[derive(Clone, Copy)]
pub struct FinishedStatement<'a> {
    pub user: u32,
    pub database: &'a str,
    pub dialect: Dialect,
    pub text: &'a str,
    /// The text of its plan, which statements that differ only in their literals may share.
    pub shape: &'a str,
}

#[derive(Debug)]
struct Table {
    entries: FxHashMap<StatementKey, (Arc<Entry>, Arc<str>)>,
    text_bytes: usize,
    evictions: u64,
    reset_us: i64,
}

impl Table {
    fn remove(&mut self, key: &StatementKey) {
        if let Some((entry, text)) = self.entries.remove(key) {
            entry.is_removed.store(true, Ordering::Relaxed);
            self.text_bytes -= text.len();
        }
    }

    /// Removes the least used entries.
    fn evict(&mut self) {
        let decayed = |entry: &Entry| {
            lock(&entry.figures, entry.generation).map_or(0.0, |mut figures| {
                figures.usage *= USAGE_DECAY;
                figures.usage
            })
        };
        let mut all = Vec::from_iter((self.entries.iter()).map(|(key, of)| (decayed(&of.0), key)));
        all.sort_unstable_by(|one, other| one.0.total_cmp(&other.0));
        let least = all.iter().take(all.len().div_ceil(EVICTED_PART));
        for key in Vec::from_iter(least.map(|(_, key)| (*key).clone())) {
            self.remove(&key);
        }
        self.evictions += 1;
    }
}

/// The entries that a thread has used, by a hash of what it has looked for.
#[derive(Default)]
struct Remembered(FxHashMap<u64, Arc<Entry>>);

impl Remembered {
    #[inline]
    fn entry(
        &mut self,
        hash: u64,
        find: impl FnOnce() -> Option<Arc<Entry>>,
    ) -> Option<Arc<Entry>> {
        let known = self.0.get(&hash);
        if let Some(entry) = known.filter(|of| !of.is_removed.load(Ordering::Relaxed)) {
            return Some(entry.clone());
        }
        let entry = find()?;
        if self.0.len() >= REMEMBERED_MAX {
            self.0.clear();
        }
        self.0.insert(hash, entry.clone());
        Some(entry)
    }
}

thread_local! {
    /// By text, and by query id.
    static REMEMBERED: RefCell<(Remembered, Remembered)> = RefCell::default();
    static IS_THREAD_COUNTED: Cell<bool> = const { Cell::new(true) };
}

/// Sets whether the statements of this thread are counted, and returns whether they were.
pub fn count_statements_of_thread(is_counted: bool) -> bool {
    IS_THREAD_COUNTED.replace(is_counted)
}

/// The statistics of one instance's statements.
#[derive(Debug)]
pub struct StatementStats {
    is_on: AtomicBool,
    /// Tells its entries from those of the process's other instances.
    number: u64,
    generation: u32,
    table: Mutex<Table>,
}

impl Default for StatementStats {
    fn default() -> StatementStats {
        static NEXT: AtomicU64 = AtomicU64::new(0);
        StatementStats {
            is_on: AtomicBool::new(true),
            number: NEXT.fetch_add(1, Ordering::Relaxed),
            generation: generation(),
            table: Mutex::new(Table {
                entries: FxHashMap::default(),
                text_bytes: 0,
                evictions: 0,
                reset_us: wall_us(),
            }),
        }
    }
}

impl StatementStats {
    #[inline]
    pub fn is_counting(&self) -> bool {
        self.is_on.load(Ordering::Relaxed) && IS_THREAD_COUNTED.get()
    }

    /// Stops counting, and forgets the counts.
    pub fn turn_off(&self) {
        self.is_on.store(false, Ordering::Relaxed);
        self.reset(&|_| true, wall_us());
    }

    /// The entry of a statement, which is added if it is new. As in PostgreSQL, `PREPARE` and `DEALLOCATE` have none.
    #[inline]
    pub fn entry(&self, of: FinishedStatement<'_>) -> Option<Arc<Entry>> {
        let scope = (self.number, of.user, of.database, of.dialect);
        REMEMBERED.with_borrow_mut(|(by_text, by_id)| {
            by_text.entry(hash_of((scope, of.shape)), || {
                let id = aurora_sql_syntax::query_id(of.text, of.dialect);
                by_id.entry(hash_of((scope, id)), || self.find_or_add(of, id))
            })
        })
    }

    #[cold]
    fn find_or_add(&self, of: FinishedStatement<'_>, query_id: i64) -> Option<Arc<Entry>> {
        let is_it = |word: &&str| word.eq_ignore_ascii_case(first_word(of.text));
        if ["prepare", "deallocate"].iter().any(is_it)
            || query_id == aurora_sql_syntax::query_id("", of.dialect)
        {
            return None;
        }
        let key = StatementKey {
            user: of.user,
            database: of.database.to_owned(),
            dialect: of.dialect,
            query_id,
        };
        if let Some((entry, _)) = self.table()?.entries.get(&key) {
            return Some(entry.clone());
        }
        let text = normalized(of.text, of.dialect, Layout::AsWritten, TEXT_BYTES_MAX);
        let mut table = self.table()?;
        if let Some((entry, _)) = table.entries.get(&key) {
            return Some(entry.clone());
        }
        while table.entries.len() >= ENTRIES_MAX
            || table.text_bytes + text.len() > ALL_TEXT_BYTES_MAX
        {
            table.evict();
        }
        let now_us = wall_us();
        let entry = Arc::new(Entry {
            figures: Mutex::new(Figures {
                since_us: now_us,
                extremes_since_us: now_us,
                ..Figures::default()
            }),
            is_removed: AtomicBool::new(false),
            generation: generation(),
        });
        table.text_bytes += text.len();
        table.entries.insert(key, (entry.clone(), text.into()));
        Some(entry)
    }

    fn table(&self) -> Option<MutexGuard<'_, Table>> {
        lock(&self.table, self.generation)
    }

    /// The entries that have a finished call, each with its text.
    pub fn list(&self) -> Vec<(StatementKey, Arc<str>, Figures)> {
        let entries = self.table().map(|table| table.entries.clone());
        let read = |(key, (entry, text)): (_, (Arc<Entry>, _))| {
            let figures = *lock(&entry.figures, entry.generation)?;
            (figures.execution.count > 0).then_some((key, text, figures))
        };
        entries.into_iter().flatten().filter_map(read).collect()
    }

    /// The number of evictions, and the time at which all entries were last removed.
    pub fn summary(&self) -> Option<(u64, i64)> {
        self.table().map(|table| (table.evictions, table.reset_us))
    }

    /// Resets the least and the greatest times of the entries that pass a test.
    pub fn reset_extremes(&self, is_named: &dyn Fn(&StatementKey) -> bool, now_us: i64) {
        let entries = self.table().map(|table| table.entries.clone());
        for (key, (entry, _)) in entries.into_iter().flatten() {
            if is_named(&key)
                && let Some(mut figures) = lock(&entry.figures, entry.generation)
            {
                (figures.planning.min, figures.planning.max) = (0.0, 0.0);
                (figures.execution.min, figures.execution.max) = (0.0, 0.0);
                figures.extremes_since_us = now_us;
            }
        }
    }

    /// Removes the entries that pass a test.
    pub fn reset(&self, is_doomed: &dyn Fn(&StatementKey) -> bool, now_us: i64) {
        let Some(mut table) = self.table() else {
            return;
        };
        let keys = table.entries.keys();
        let doomed = keys.filter(|key| is_doomed(key));
        for key in Vec::from_iter(doomed.cloned()) {
            table.remove(&key);
        }
        if table.entries.is_empty() {
            (table.evictions, table.reset_us) = (0, now_us);
        }
    }
}
