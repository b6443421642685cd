//! Counts the threads that work for statements. What each takes is unseen by the allocator.

use std::sync::atomic::Ordering::{Relaxed, SeqCst};
use std::sync::atomic::{AtomicBool, AtomicUsize};
use std::sync::{Mutex, OnceLock};
use std::time::{Duration, Instant};

use aurora_fork::PerProcess;

use crate::ledger::{self, locked};

/// A thread's stack, and the free parts of its own heap pages.
const THREAD_BYTES: usize = 384 << 10;
/// A thread has a heap page for each size of block, some megabytes in all, and touches little of most. But a page that
/// is cut from memory which was freed and not yet returned to the system is resident in full.
const HEAP_PAGES_BYTES: usize = 8 << 20;
/// Helpers come and go with each statement, which must not begin and end a crowd each time.
const CROWD_LIFETIME: Duration = Duration::from_secs(1);
/// Buffers are sized as if at least so many statements shared the budget.
const STATEMENTS_AT_ONCE: usize = 64;
/// The threads that may help statements, whatever the budget. That is as many as two statements can use.
const HELPERS_MIN: usize = 32;

#[derive(Default)]
struct Threads {
    count: AtomicUsize,
    /// Those of them that only help a statement.
    helpers: AtomicUsize,
    /// When they last were too many.
    crowded: Mutex<Option<Instant>>,
    is_crowd: AtomicBool,
}

static THREADS: PerProcess<Threads> = PerProcess::new(Threads::default);
static ON_CROWD: OnceLock<fn()> = OnceLock::new();

/// Whether the heap pages of the threads could fill the budget. Freed memory must then return to the system at once.
pub fn is_crowd() -> bool {
    THREADS.is_crowd.load(SeqCst)
}

/// Names the function that is called when [`is_crowd`] has changed.
pub fn on_crowd(tell: fn()) {
    let _ = ON_CROWD.set(tell);
}

pub(crate) fn count() -> usize {
    THREADS.count.load(Relaxed)
}

/// Whether there are more threads than the statements that fit in the budget without any care.
pub(crate) fn are_many() -> bool {
    count() > STATEMENTS_AT_ONCE
}

/// The size from which those of a new statement's buffers follow. They cannot spill, so all statements' must fit at once.
#[inline]
pub fn buffer_bytes() -> usize {
    ledger::limit() / THREADS.count.load(Relaxed).max(STATEMENTS_AT_ONCE)
}

/// A thread, which counts against the budget until this is dropped.
#[derive(Debug)]
pub struct CountedThread {
    is_helper: bool,
}

impl CountedThread {
    /// Counts the calling thread, whether there is room or not.
    pub fn begin() -> CountedThread {
        ledger::add(THREAD_BYTES);
        recount(1);
        CountedThread { is_helper: false }
    }

    /// Counts a thread that is about to help a statement, unless there are too many. The statement then does without.
    pub fn for_helper() -> Option<CountedThread> {
        let most = (ledger::limit() / HEAP_PAGES_BYTES / 2).max(HELPERS_MIN);
        let one_more = |count| (count < most).then_some(count + 1);
        THREADS
            .helpers
            .fetch_update(Relaxed, Relaxed, one_more)
            .ok()?;
        let mut counted = CountedThread::begin();
        counted.is_helper = true;
        Some(counted)
    }
}

impl Drop for CountedThread {
    fn drop(&mut self) {
        ledger::subtract(THREAD_BYTES);
        recount(-1);
        (THREADS.helpers).fetch_sub(usize::from(self.is_helper), Relaxed);
    }
}

fn recount(change: isize) {
    let mut crowded = locked(&THREADS.crowded);
    let count = THREADS.count.load(Relaxed).saturating_add_signed(change);
    THREADS.count.store(count, Relaxed);
    if count > ledger::limit() / HEAP_PAGES_BYTES {
        *crowded = Some(Instant::now());
    }
    crowded.take_if(|at| at.elapsed() > CROWD_LIFETIME);
    let has_changed = THREADS.is_crowd.swap(crowded.is_some(), SeqCst) != crowded.is_some();
    drop(crowded);
    if has_changed {
        ON_CROWD.get().inspect(|tell| tell());
    }
}
