//! CPU cache prefetching.

/// Prefetches the cache line at an address. An invalid address is harmless.
#[inline]
pub fn prefetch<T>(at: *const T) {
    #[cfg(target_arch = "x86_64")]
    {
        use std::arch::x86_64::{_MM_HINT_T0, _mm_prefetch};
        // SAFETY: a prefetch has no effect that the program can observe, and never faults.
        unsafe { _mm_prefetch::<_MM_HINT_T0>(at.cast()) };
    }
    #[cfg(not(target_arch = "x86_64"))]
    let _ = at;
}

#[cfg(test)]
mod tests {
    #[test]
    fn no_address_faults() {
        super::prefetch(std::ptr::null::<u8>());
        super::prefetch([0_u8; 8].as_ptr().wrapping_add(1 << 30));
    }
}
