//! Counts allocations by sampling addresses.
//!
//! Every `PERIOD`th address is marked, and a block counts `PERIOD` bytes for each mark in it. Most small blocks have
//! none, and cost neither a thread-local nor an atomic. A block is freed with the marks that it was allocated with, so
//! the total never drifts.

use std::alloc::{GlobalAlloc, Layout};
use std::sync::OnceLock;

use crate::ledger::{self, ACCOUNT};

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
        let moved = unsafe { self.0.realloc(block, layout, size) };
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

/// Returns free memory to the system, if much was freed, and the budget is near or so many bytes are a good part of it.
#[inline]
pub(crate) fn purge_if_due(wanted: usize) {
    let matters = !ledger::is_ample() || wanted > ledger::limit() / 16;
    if let Some(purge) = PURGE.get().filter(|_| matters && ledger::has_fallen()) {
        purge();
    }
}
