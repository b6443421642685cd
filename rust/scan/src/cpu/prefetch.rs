//! CPU prefetch hints. Leaves are scattered in memory, so the processor cannot predict their reads.

use aurora_page::prefetch;

/// Bytes that the processor fetches at once.
pub(crate) const LINE_BYTES: usize = 64;

/// Asks for the memory of a value, without what it points to.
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
