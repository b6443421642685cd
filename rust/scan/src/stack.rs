//! Keeps recursion from overflowing the stack of the calling thread, which may be small.
//!
//! No closure passed here may call back into the program: Python checks its own recursion against
//! the bounds of the thread's stack.

/// Room for one level of an expression, and for the work at a leaf.
const LEVEL_BYTES: usize = 64 << 10;
/// Room for a library that recurses without checks of its own.
const LIBRARY_BYTES: usize = 1 << 20;
/// The size of an additional stack. Only the pages that are used take memory.
const SEGMENT_BYTES: usize = 4 << 20;

/// Runs one level of a recursion, on an additional stack if little of the current one is left.
#[inline]
pub(crate) fn recurse<T>(level: impl FnOnce() -> T) -> T {
    stacker::maybe_grow(LEVEL_BYTES, SEGMENT_BYTES, level)
}

/// Calls a library that recurses deeply, such as the compiler of regular expressions.
pub(crate) fn with_large_stack<T>(call: impl FnOnce() -> T) -> T {
    stacker::maybe_grow(LIBRARY_BYTES, SEGMENT_BYTES, call)
}
