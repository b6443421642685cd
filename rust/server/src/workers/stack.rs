//! A worker's stack. It is large, because the parser would otherwise map one for each statement.

use std::ffi::c_void;
use std::hint::black_box;
use std::thread::Builder;

use rustix::mm::{Advice, madvise};

/// Only the pages that are touched take memory.
const STACK_BYTES: usize = 232 << 20;
/// The part that ordinary statements use. It is a multiple of every page size.
const KEPT_BYTES: usize = 256 << 10;

pub(super) fn with_large_stack(thread: Builder) -> Builder {
    // A few large stacks would use up a limited address space.
    match aurora_memory::address_space::limit() {
        None => thread.stack_size(STACK_BYTES),
        Some(_) => thread,
    }
}

/// Returns the pages of a finished recursion to the system.
#[inline(never)]
pub(super) fn release_unused() {
    let remaining = aurora_sql::remaining_stack().unwrap_or(0);
    let here = std::ptr::from_ref(black_box(&remaining)).addr();
    // The margin at the bottom covers the distance between the two frames, and the guard page.
    let start = (here.saturating_sub(remaining) + KEPT_BYTES).next_multiple_of(KEPT_BYTES);
    let end = here.saturating_sub(KEPT_BYTES) / KEPT_BYTES * KEPT_BYTES;
    if start < end {
        let pages = std::ptr::without_provenance_mut::<c_void>(start);
        // SAFETY: the range lies within this thread's stack, and at least `KEPT_BYTES` below every live frame.
        let _ = unsafe { madvise(pages, end - start, Advice::LinuxDontNeed) };
    }
}
