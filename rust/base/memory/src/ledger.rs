//! The bytes in use, and the limits that follow from the budget.

use std::cell::Cell;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicU8, AtomicUsize};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Instant;

/// About what the interpreter and the code take. The allocator does not see it.
pub const PROCESS_BYTES: usize = 32 << 20;
/// Work of this size is never refused, whatever the budget. A commit that reads a few pages needs it.
const SMALL_BYTES_MIN: usize = 256 << 10;

/// No operator can hold more than is free.
const AMPLE: u8 = 0;
const TIGHT: u8 = 1;
const SHORT: u8 = 2;

/// Keeps a value out of the cache lines of others.
#[repr(align(128))]
struct Apart<T>(T);

static LIMIT: AtomicUsize = AtomicUsize::new(usize::MAX);
/// The bytes that are allocated or promised.
static USED: Apart<AtomicUsize> = Apart(AtomicUsize::new(0));
static PEAK: Apart<AtomicUsize> = Apart(AtomicUsize::new(0));
/// The size of the large blocks that growing buffers have left behind. They are free, although `USED` has not fallen.
static OUTGROWN: Apart<AtomicUsize> = Apart(AtomicUsize::new(0));
/// It is read for each row, and so must be written far less often than `USED`.
static PRESSURE: Apart<AtomicU8> = Apart(AtomicU8::new(AMPLE));

/// How far a statement has come at the gate of [`admission`](crate::admission).
#[derive(Clone, Copy, PartialEq)]
pub(crate) enum Admission {
    /// It needs no place yet.
    Small,
    /// It waits for a place, or has got one.
    Asked(u64),
    /// It has given up its place, and needs no other.
    Passed,
}

/// What is known of one thread. It has no destructor, so the allocator can use it at any time.
pub(crate) struct Account {
    /// What it has allocated and not freed since its statement began.
    pub held: Cell<usize>,
    /// What is counted already, and will be allocated soon.
    pub promised: Cell<usize>,
    /// Whether it runs a statement. The engine's own threads are counted, and never refused.
    pub is_statement: Cell<bool>,
    /// The limit that a superuser has given the statement, or zero.
    pub raised_limit: Cell<usize>,
    /// The part of `held` that is stack.
    pub frames: Cell<usize>,
    /// The part of `held` that a helper thread has taken over from the statement's own thread.
    pub inherited: Cell<usize>,
    /// The group of that thread, or zero.
    pub lead_group: Cell<usize>,
    /// False during work that nothing can interrupt.
    pub may_wait: Cell<bool>,
    /// False if its statement is known to keep no other from getting a lock.
    pub may_hold_locks: Cell<bool>,
    /// Its place in the queue, or zero.
    pub ticket: Cell<u64>,
    pub admission: Cell<Admission>,
    /// The size that it last reported to the queue as running, and when.
    pub reported: Cell<Option<(usize, Instant)>>,
}

impl Account {
    /// What the end of this thread's work would free.
    pub fn own_bytes(&self) -> usize {
        self.held.get().saturating_sub(self.inherited.get()) + self.promised.get()
    }

    /// A number that only the threads of one statement share.
    pub fn group(&self) -> usize {
        match self.lead_group.get() {
            0 => std::ptr::from_ref(self).addr(),
            group => group,
        }
    }
}

thread_local! {
    pub(crate) static ACCOUNT: Account = const {
        Account {
            held: Cell::new(0),
            promised: Cell::new(0),
            is_statement: Cell::new(false),
            raised_limit: Cell::new(0),
            frames: Cell::new(0),
            inherited: Cell::new(0),
            lead_group: Cell::new(0),
            may_wait: Cell::new(true),
            may_hold_locks: Cell::new(true),
            ticket: Cell::new(0),
            admission: Cell::new(Admission::Small),
            reported: Cell::new(None),
        }
    };
}

pub(crate) fn locked<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Sets the budget.
pub fn set_limit(bytes: usize) {
    LIMIT.store(bytes, Relaxed);
    note(used());
}

/// The budget.
#[inline]
pub fn limit() -> usize {
    LIMIT.load(Relaxed)
}

/// The bytes that are allocated or promised.
pub fn used() -> usize {
    USED.0.load(Relaxed)
}

/// Whether a good part of the budget was freed since the last true answer.
pub(crate) fn has_freed_much() -> bool {
    let used = used();
    let fallen = PEAK.0.load(Relaxed).saturating_sub(used);
    let is_much = fallen.saturating_add(OUTGROWN.0.load(Relaxed)) > limit() / 32;
    if is_much {
        PEAK.0.store(used, Relaxed);
        OUTGROWN.0.store(0, Relaxed);
    }
    is_much
}

/// A buffer has moved from a block of so many bytes to a larger one.
pub(crate) fn note_outgrown(bytes: usize) {
    // Smaller blocks are soon used again. Their sum would make ordinary queries purge all the time.
    if bytes >= limit() / 256 {
        OUTGROWN.0.fetch_add(bytes, Relaxed);
    }
}

/// The budget as this thread's work sees it.
pub(crate) fn own_limit() -> usize {
    limit().max(ACCOUNT.with(|account| account.raised_limit.get()))
}

fn heap_bytes(limit: usize) -> usize {
    limit - PROCESS_BYTES.min(limit / 4)
}

pub(crate) fn spill_mark(limit: usize) -> usize {
    heap_bytes(limit) / 8 * 5
}

pub(crate) fn refusal_mark(limit: usize) -> usize {
    heap_bytes(limit) / 4 * 3
}

/// Modest work may take turns up to this mark.
pub(crate) fn reserve_mark(limit: usize) -> usize {
    heap_bytes(limit) / 16 * 15
}

/// The size of work that may use the reserve.
pub(crate) fn modest_bytes(limit: usize) -> usize {
    heap_bytes(limit) / 4
}

/// The size of work that never waits for room.
pub(crate) fn small_bytes(limit: usize) -> usize {
    (limit / 1024).max(SMALL_BYTES_MIN)
}

/// Whether memory is far from short.
#[inline]
pub fn is_ample() -> bool {
    PRESSURE.0.load(Relaxed) == AMPLE
}

/// Whether large work must wait or fail.
#[inline]
pub fn is_short() -> bool {
    PRESSURE.0.load(Relaxed) == SHORT
}

/// Whether an operator that holds so many bytes should spill. It may keep as much as it leaves free, and always
/// enough to make progress.
#[inline]
pub fn is_crowded_by(bytes: usize) -> bool {
    !is_ample()
        && bytes > small_bytes(limit()) / 2
        && bytes > spill_mark(own_limit()).saturating_sub(used())
}

pub(crate) fn add(bytes: usize) {
    note(USED.0.fetch_add(bytes, Relaxed).wrapping_add(bytes));
}

/// Adds the bytes unless the total would pass a mark.
pub(crate) fn add_within(bytes: usize, mark: usize) -> bool {
    let sum = |used: usize| used.checked_add(bytes).filter(|sum| *sum <= mark);
    let added = USED.0.fetch_update(Relaxed, Relaxed, sum);
    added.map(|before| note(before + bytes)).is_ok()
}

pub(crate) fn subtract(bytes: usize) {
    note(USED.0.fetch_sub(bytes, Relaxed).wrapping_sub(bytes));
}

/// Two threads may store in the wrong order. The next allocation that is counted corrects that.
fn note(used: usize) {
    if used > PEAK.0.load(Relaxed) {
        PEAK.0.store(used, Relaxed);
    }
    let limit = limit();
    let pressure = match used {
        _ if used > refusal_mark(limit) => SHORT,
        _ if used > spill_mark(limit) / 2 => TIGHT,
        _ => AMPLE,
    };
    if PRESSURE.0.load(Relaxed) != pressure {
        PRESSURE.0.store(pressure, Relaxed);
    }
}
