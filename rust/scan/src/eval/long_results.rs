//! Asks for memory while the long strings that were computed for a page's rows pile up.
//!
//! A small page can give gigabytes of them. This crate does not know the process's budget, so its caller supplies the check.

use std::sync::OnceLock;

use crate::error::ScanError;

/// Shorter results take about as much memory as their pages.
const LONG_BYTES: usize = 256;
const BYTES_PER_CHECK: usize = 1 << 20;

/// Fails if there is no room to go on with results of so many bytes.
type RoomCheck = fn(usize) -> Result<(), ScanError>;

static CHECK: OnceLock<RoomCheck> = OnceLock::new();

/// Sets the check that all folds of the process make for their long results. Only the first call has an effect.
pub fn check_room_with(check: RoomCheck) {
    CHECK.get_or_init(|| check);
}

/// Counts the long results of one page.
#[derive(Default)]
pub(crate) struct LongResults {
    unchecked_bytes: usize,
}

impl LongResults {
    /// Counts a result. With it, the caller keeps `kept_bytes`.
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
