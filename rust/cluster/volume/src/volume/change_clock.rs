//! Tracks roughly when each page last changed, to validate the scan cache and the disk cache.

use aurora_os::sync::atomic::{AtomicU64, Ordering};
use aurora_page::{Lsn, PageId};

/// The number of slots. Pages share a slot modulo this number, and a collision only makes a cached page be read again.
const SLOTS: usize = 1 << 16;

/// For each slot, the LSN of the newest change to any of its pages.
pub struct ChangeClock {
    newest: Box<[AtomicU64]>,
}

impl ChangeClock {
    /// Creates a clock that tracks changes after `since`. Earlier changes are unknown, so every page counts as changed
    /// at `since`.
    pub fn new(since: Lsn) -> ChangeClock {
        ChangeClock {
            newest: (0..SLOTS).map(|_| AtomicU64::new(since.0)).collect(),
        }
    }

    /// Records that these pages change at or before `lsn`. Call it before `lsn` can become a read point.
    pub fn mark(&self, pages: &[PageId], lsn: Lsn) {
        for page in pages {
            self.slot(*page).fetch_max(lsn.0, Ordering::AcqRel);
        }
    }

    /// Marks every page as changed at `lsn`, for a timeline switch. The new timeline may have records from before the
    /// open, which this clock never saw.
    pub fn mark_all(&self, lsn: Lsn) {
        for slot in &self.newest {
            slot.fetch_max(lsn.0, Ordering::AcqRel);
        }
    }

    /// An upper bound on the LSN of the page's last change.
    #[inline]
    pub fn newest(&self, page: PageId) -> Lsn {
        Lsn(self.slot(page).load(Ordering::Acquire))
    }

    fn slot(&self, page: PageId) -> &AtomicU64 {
        &self.newest[page.0 as usize % SLOTS]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// If pages did not start out as changed, leaves cached by a scan at an LSN before the open would look current to
    /// later scans.
    #[test]
    fn every_page_counts_as_changed_at_the_open() {
        let clock = ChangeClock::new(Lsn(100));
        assert_eq!(clock.newest(PageId(5)), Lsn(100));
        clock.mark(&[PageId(5)], Lsn(120));
        clock.mark(&[PageId(5)], Lsn(110));
        assert_eq!(clock.newest(PageId(5)), Lsn(120));
        assert_eq!(clock.newest(PageId(6)), Lsn(100));
        assert_eq!(clock.newest(PageId(5 + SLOTS as u64)), Lsn(120));
    }
}
