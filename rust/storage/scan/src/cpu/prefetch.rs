//! CPU prefetch hints. Leaves are scattered in memory, so the processor cannot predict their reads.

use aurora_page::prefetch;

/// The size of a cache line.
pub(crate) const LINE_BYTES: usize = 64;

/// Prefetches a value's own bytes, without following pointers.
#[inline]
pub fn prefetch_value<T>(value: &T) {
    let start = std::ptr::from_ref(value).cast::<u8>();
    (0..size_of::<T>() + LINE_BYTES)
        .step_by(LINE_BYTES)
        .for_each(|at| prefetch(start.wrapping_add(at)));
}

pub(crate) fn prefetch_all(bytes: &[u8]) {
    bytes
        .chunks(LINE_BYTES)
        .for_each(|line| prefetch(line.as_ptr()));
}
