//! Limits and charges the memory that a crowd of threads takes beyond what is counted for it.
//!
//! A thread's heap pages stay resident while a single block in them lives. After a join has spilled, that can double what
//! the thread takes. Only the system knows how much it is.

use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::Relaxed;

use crate::{allocator, ledger, recycling, threads};

/// The most that is charged for each thread. Any more is the host program's own memory, which is outside the budget.
const THREAD_BYTES_MAX: usize = 512 << 10;

static CHARGED: AtomicUsize = AtomicUsize::new(0);
static UNCHARGED: AtomicUsize = AtomicUsize::new(0);

/// Brings the charge up to date. A server calls it regularly. With few threads it reads nothing, and charges nothing.
pub fn charge_unseen() {
    let resident = threads::are_many().then(anonymous_bytes).flatten();
    let counted = ledger::used().saturating_sub(CHARGED.load(Relaxed));
    // The marks leave this much for what the allocator wastes.
    let expected = counted.saturating_add(ledger::limit() / 16);
    let excess = resident.map_or(0, |bytes| bytes.saturating_sub(expected));
    let excess = excess.min(threads::count() * THREAD_BYTES_MAX);
    // Ending a statement does not end its thread. So the charge may make work take turns, but must not make it fail.
    let limit = ledger::limit();
    let room = (ledger::reserve_mark(limit) - limit / 12).saturating_sub(counted);
    set_charge(excess.min(room), excess.saturating_sub(room));
}

/// The excess that is not charged. It counts only against statements whose clients do not read.
pub(crate) fn uncharged_bytes() -> usize {
    UNCHARGED.load(Relaxed)
}

/// Call it when a thread of a crowd will sleep for long. The allocator would keep its free pages until it ran again.
pub fn shed_free_pages() {
    if threads::are_many() {
        recycling::free_kept_blocks();
        allocator::purge_own();
    }
}

/// Call it when no [`charge_unseen`] will follow.
pub fn end_unseen_charge() {
    set_charge(0, 0);
}

fn set_charge(bytes: usize, uncharged: usize) {
    UNCHARGED.store(uncharged, Relaxed);
    // The sum may be too high for a moment, but never too low.
    ledger::add(bytes);
    ledger::subtract(CHARGED.swap(bytes, Relaxed));
}

/// The process's resident memory, without mapped files.
fn anonymous_bytes() -> Option<usize> {
    let status = std::fs::read_to_string("/proc/self/status").ok()?;
    let line = status
        .lines()
        .find_map(|line| line.strip_prefix("RssAnon:"))?;
    let kib: usize = line.split_whitespace().next()?.parse().ok()?;
    Some(kib << 10)
}
