//! A worker's stack. It is large, because the parser would otherwise map one for each statement.

use std::ffi::c_void;
use std::thread::Builder;

use rustix::mm::{Advice, madvise};

/// Only the pages that are touched take memory.
const STACK_BYTES: usize = 232 << 20;
/// The part that ordinary statements use. It is a multiple of every page size.
const KEPT_BYTES: usize = 256 << 10;
/// More than the thread's own variables and first frames take from the top.
const MARGIN_BYTES: usize = 4 << 20;

#[derive(Clone, Copy)]
pub(super) struct Stack {
    is_large: bool,
}

impl Stack {
    /// Gives a new thread its stack.
    pub fn for_thread(thread: Builder) -> (Builder, Stack) {
        // A few large stacks would use up a limited address space.
        match aurora_memory::address_space::limit() {
            None => (thread.stack_size(STACK_BYTES), Stack { is_large: true }),
            Some(_) => (thread, Stack { is_large: false }),
        }
    }

    /// Returns the pages of a deep recursion to the system. The thread calls it between two turns.
    #[inline(never)]
    pub fn release_unused(self) {
        if !self.is_large {
            return;
        }
        let here = 0_u8;
        let end =
            (std::ptr::from_ref(std::hint::black_box(&here)).addr() / KEPT_BYTES - 1) * KEPT_BYTES;
        let length = STACK_BYTES - MARGIN_BYTES;
        let start = std::ptr::without_provenance_mut::<c_void>(end - length);
        // SAFETY: this frame is less than `MARGIN_BYTES - 2 * KEPT_BYTES` from the top of the thread's own stack, which
        // grows downwards. So the range lies within that stack, and at least `KEPT_BYTES` below every live frame.
        let _ = unsafe { madvise(start, length, Advice::LinuxDontNeed) };
    }
}
