//! Counts the threads that work for statements. What each takes is unseen by the allocator.

use std::sync::{Mutex, OnceLock};

use aurora_fork::PerProcess;

use crate::ledger::{self, locked};

/// A thread's stack, and the free parts of its own heap pages.
const THREAD_BYTES: usize = 256 << 10;
/// A thread has a heap page for each size of block, some megabytes in all, and touches little of most. But a page that
/// is cut from memory which was freed and not yet returned to the system is resident in full.
const HEAP_PAGES_BYTES: usize = 8 << 20;

#[derive(Default)]
struct Threads {
    count: usize,
    is_crowd: bool,
}

static THREADS: PerProcess<Mutex<Threads>> = PerProcess::new(Mutex::default);
static ON_CROWD: OnceLock<fn(bool)> = OnceLock::new();

/// Names the function that learns when the threads become a crowd, and when they no longer are. The heap pages of a
/// crowd could fill the budget, so the allocator must then return freed memory to the system at once.
pub fn on_crowd(tell: fn(bool)) {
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
    let mut threads = locked(&THREADS);
    threads.count = threads.count.saturating_add_signed(change);
    let most = ledger::limit() / HEAP_PAGES_BYTES;
    // A count that swings around the mark must not switch at each thread.
    let mark = if threads.is_crowd { most / 4 * 3 } else { most };
    if threads.is_crowd != (threads.count > mark) {
        threads.is_crowd = !threads.is_crowd;
        ON_CROWD.get().inspect(|tell| tell(threads.is_crowd));
    }
}
