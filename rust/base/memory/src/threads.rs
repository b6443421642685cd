//! Counts the threads that work for statements. What each takes is unseen by the allocator.

use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::SeqCst;
use std::sync::{Mutex, OnceLock};
use std::time::{Duration, Instant};

use aurora_fork::PerProcess;

use crate::ledger::{self, locked};

/// A thread's stack, and the free parts of its own heap pages.
const THREAD_BYTES: usize = 256 << 10;
/// A thread has a heap page for each size of block, some megabytes in all, and touches little of most. But a page that
/// is cut from memory which was freed and not yet returned to the system is resident in full.
const HEAP_PAGES_BYTES: usize = 8 << 20;
/// Helpers come and go with each statement, which must not begin and end a crowd each time.
const CROWD_LIFETIME: Duration = Duration::from_secs(1);

#[derive(Default)]
struct Threads {
    /// Their number, and when they last were too many.
    counted: Mutex<(usize, Option<Instant>)>,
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

/// A thread, which counts against the budget until this is dropped.
#[derive(Debug)]
pub struct CountedThread(());

impl CountedThread {
    /// Counts the calling thread, whether there is room or not.
    pub fn begin() -> CountedThread {
        ledger::add(THREAD_BYTES);
        recount(1);
        CountedThread(())
    }
}

impl Drop for CountedThread {
    fn drop(&mut self) {
        ledger::subtract(THREAD_BYTES);
        recount(-1);
    }
}

fn recount(change: isize) {
    let mut counted = locked(&THREADS.counted);
    let (count, crowded) = &mut *counted;
    *count = count.saturating_add_signed(change);
    if *count > ledger::limit() / HEAP_PAGES_BYTES {
        *crowded = Some(Instant::now());
    }
    crowded.take_if(|at| at.elapsed() > CROWD_LIFETIME);
    let has_changed = THREADS.is_crowd.swap(crowded.is_some(), SeqCst) != crowded.is_some();
    drop(counted);
    if has_changed {
        ON_CROWD.get().inspect(|tell| tell());
    }
}
