//! Counts allocations by sampling addresses.
//!
//! Every `PERIOD`th address is marked, and a block counts `PERIOD` bytes for each mark in it. Most small blocks have
//! none, and cost neither a thread-local nor an atomic. A block is freed with the marks that it was allocated with, so
//! the total never drifts.

use std::alloc::{GlobalAlloc, Layout};
use std::sync::OnceLock;

use crate::ledger::{self, ACCOUNT};
use crate::statement::LARGE_BYTES;

/// A prime, so that the marks fall evenly on blocks of any size and alignment.
const PERIOD: usize = 16_381;

/// An allocator whose blocks are charged to the budget.
pub struct Counting<A>(pub A);

#[inline(always)]
fn has_mark(block: *mut u8, size: usize) -> bool {
    block.addr() % PERIOD + size >= PERIOD
}

fn weight(block: *mut u8, size: usize) -> usize {
    match block.is_null() {
        true => 0,
        false => (block.addr() % PERIOD + size) / PERIOD * PERIOD,
    }
}

#[inline(never)]
fn count_new(block: *mut u8, size: usize) {
    let bytes = weight(block, size);
    let promised = ACCOUNT.with(|account| {
        account.held.set(account.held.get().saturating_add(bytes));
        let promised = account.promised.get();
        account.promised.set(promised.saturating_sub(bytes));
        promised
    });
    ledger::add(bytes.saturating_sub(promised));
}

#[inline(never)]
fn count_freed(block: *mut u8, size: usize) {
    let bytes = weight(block, size);
    ACCOUNT.with(|account| account.held.set(account.held.get().saturating_sub(bytes)));
    ledger::subtract(bytes);
}

#[inline(always)]
fn allocated(block: *mut u8, size: usize) -> *mut u8 {
    if has_mark(block, size) {
        count_new(block, size);
    }
    block
}

#[inline(always)]
fn freed(block: *mut u8, size: usize) {
    if has_mark(block, size) {
        count_freed(block, size);
    }
}

/// Runs `grow`, which resizes a block of `old` bytes to `new`, and counts the growth meanwhile. Copying a large block
/// takes so long that many other threads could otherwise see the same room as free.
#[inline(never)]
fn grow_large(block: *mut u8, old: usize, new: usize, grow: impl FnOnce() -> *mut u8) -> *mut u8 {
    let promised = ACCOUNT.with(|account| account.promised.get());
    let growth = (new - old).saturating_sub(promised);
    ledger::add(growth);
    let moved = grow();
    ledger::subtract(growth);
    if !moved.is_null() && moved != block {
        ledger::note_outgrown(old);
    }
    moved
}

// SAFETY: each call goes to `A` unchanged. The counting neither allocates nor panics.
unsafe impl<A: GlobalAlloc> GlobalAlloc for Counting<A> {
    #[inline]
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        // SAFETY: the caller keeps the contract, which is the same for `A`.
        allocated(unsafe { self.0.alloc(layout) }, layout.size())
    }

    #[inline]
    unsafe fn alloc_zeroed(&self, layout: Layout) -> *mut u8 {
        // SAFETY: as in `alloc`.
        allocated(unsafe { self.0.alloc_zeroed(layout) }, layout.size())
    }

    #[inline]
    unsafe fn dealloc(&self, block: *mut u8, layout: Layout) {
        freed(block, layout.size());
        // SAFETY: as in `alloc`.
        unsafe { self.0.dealloc(block, layout) }
    }

    #[inline]
    unsafe fn realloc(&self, block: *mut u8, layout: Layout, size: usize) -> *mut u8 {
        // SAFETY: as in `alloc`.
        let resize = || unsafe { self.0.realloc(block, layout, size) };
        let moved = match size >= LARGE_BYTES && size > layout.size() {
            true => grow_large(block, layout.size(), size, resize),
            false => resize(),
        };
        if !moved.is_null() {
            freed(block, layout.size());
        }
        allocated(moved, size)
    }
}

static PURGE: OnceLock<fn()> = OnceLock::new();

/// Names the function that returns free memory to the system. The allocator may keep much that no new block fits in.
pub fn purge_with(purge: fn()) {
    let _ = PURGE.set(purge);
}

/// Returns this thread's free memory to the system. No other thread can do that for it.
pub(crate) fn purge_own() {
    PURGE.get().inspect(|purge| purge());
}

/// Returns free memory to the system, if much was freed, and the budget is near or so many bytes are a good part of it.
#[inline]
pub(crate) fn purge_if_due(wanted: usize) {
    let matters = !ledger::is_ample() || wanted > ledger::limit() / 16;
    if let Some(purge) = PURGE.get().filter(|_| matters && ledger::has_freed_much()) {
        purge();
    }
}

#[cfg(test)]
mod tests {
    use std::alloc::System;
    use std::cell::Cell;

    use super::*;

    const MIB: usize = 1 << 20;

    /// Moves each block that it resizes, and records the bytes in use during the copy.
    struct Moving(Cell<usize>);

    // SAFETY: all blocks are those of `System`, and a copy stays within both blocks.
    unsafe impl GlobalAlloc for Moving {
        unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
            self.0.set(ledger::used());
            // SAFETY: the caller keeps the contract, which is the same for `System`.
            unsafe { System.alloc(layout) }
        }

        unsafe fn dealloc(&self, block: *mut u8, layout: Layout) {
            // SAFETY: as in `alloc`.
            unsafe { System.dealloc(block, layout) }
        }
    }

    #[test]
    fn a_growing_block_counts_before_it_is_copied_and_makes_a_purge_due() {
        let allocator = Counting(Moving(Cell::new(0)));
        let layout = |size| Layout::from_size_align(size, 1).unwrap();
        ledger::set_limit(64 * MIB);
        // SAFETY: each block is resized and freed with the layout that it has then.
        unsafe {
            let block = allocator.alloc_zeroed(layout(4 * MIB));
            assert!(!ledger::has_freed_much());
            let block = allocator.realloc(block, layout(4 * MIB), 8 * MIB);
            assert!(allocator.0.0.get().abs_diff(8 * MIB) < PERIOD);
            assert!(ledger::has_freed_much());
            assert!(!ledger::has_freed_much());
            for _ in 0..100 {
                let small = allocator.alloc(layout(MIB / 8));
                let small = allocator.realloc(small, layout(MIB / 8), MIB / 4);
                allocator.dealloc(small, layout(MIB / 4));
            }
            assert!(!ledger::has_freed_much());
            allocator.dealloc(block, layout(8 * MIB));
        }
        assert_eq!(ledger::used(), 0);
    }
}
