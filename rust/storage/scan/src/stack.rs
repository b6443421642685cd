//! Keeps recursion from overflowing the stack of the calling thread, which may be small.
//!
//! A closure passed here must not call back into Python, which checks its own recursion against the bounds of the
//! thread's stack.

/// The stack space needed for one level of an expression, including the work at a leaf.
const LEVEL_BYTES: usize = 64 << 10;
/// The stack space reserved for a library that recurses without its own checks.
const LIBRARY_BYTES: usize = 1 << 20;
/// The size of an additional stack. Only the pages that are used take memory.
const SEGMENT_BYTES: usize = 4 << 20;

/// Runs one level of a recursion, on an additional stack if little of the current one is left.
#[inline]
pub(crate) fn recurse<T>(level: impl FnOnce() -> T) -> T {
    aurora_stack::with_room(LEVEL_BYTES, SEGMENT_BYTES, level)
}

/// Calls a library that recurses deeply, such as the compiler of regular expressions.
pub(crate) fn with_large_stack<T>(call: impl FnOnce() -> T) -> T {
    aurora_stack::with_room(LIBRARY_BYTES, SEGMENT_BYTES, call)
}
