//! Checks the memory budget while long computed strings accumulate for the rows of a page.
//!
//! Expressions can produce gigabytes from one small page. This crate does not know the process's budget, so its caller
//! supplies the check.

use std::sync::OnceLock;

use crate::error::ScanError;

/// A computed string counts as *long* from this many bytes. Shorter results together take about as much memory as the
/// page.
const LONG_BYTES: usize = 256;
const BYTES_PER_CHECK: usize = 1 << 20;

/// Fails if the memory budget does not allow continuing with this many bytes of results.
type MemoryCheck = fn(usize) -> Result<(), ScanError>;

static CHECK: OnceLock<MemoryCheck> = OnceLock::new();

/// Installs the process-wide memory check for long results. Only the first call has an effect.
pub fn set_memory_check(check: MemoryCheck) {
    CHECK.get_or_init(|| check);
}

/// Counts the long results of one page.
#[derive(Default)]
pub(crate) struct LongResults {
    unchecked_bytes: usize,
}

impl LongResults {
    /// Counts a result of `bytes`, and periodically runs the check. `kept_bytes` is the caller's total, including this
    /// result.
    #[inline]
    pub(crate) fn add(&mut self, bytes: usize, kept_bytes: usize) -> Result<(), ScanError> {
        if bytes >= LONG_BYTES {
            self.unchecked_bytes += bytes;
        }
        if self.unchecked_bytes < BYTES_PER_CHECK {
            return Ok(());
        }
        self.unchecked_bytes = 0;
        CHECK.get().map_or(Ok(()), |check| check(kept_bytes))
    }
}
