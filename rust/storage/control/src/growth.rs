//! Decides when to add a segment to the volume, so that it exists before a write needs it.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use aurora_page::{Geometry, PageId, inject_bug, skip_if_bug};

/// A segment is added when this fraction of the last one is used. Filling the rest of 10 GiB takes longer than adding a
/// segment, even while the maintenance thread is busy.
const GROW_AT_FRACTION: (u64, u64) = (3, 4);

/// Returns the first page whose allocation triggers adding a segment. Extents are allocated in ascending order, so
/// reaching this page means that the last segment is nearly full.
pub fn growth_trigger_page(geometry: &Geometry, segments: u64) -> PageId {
    let last = geometry.first_page(segments.saturating_sub(1));
    PageId(last.0 + geometry.segment_pages * GROW_AT_FRACTION.0 / GROW_AT_FRACTION.1)
}

/// Notices when the last segment is nearly full. Change it only under the writer's lock, so that a write to the
/// previous segment cannot count after the volume has grown.
#[derive(Debug, Default)]
pub struct GrowthWatch {
    trigger_page: AtomicU64,
    is_nearly_full: AtomicBool,
}

impl GrowthWatch {
    /// The watch of a volume with so many segments.
    pub fn new(geometry: &Geometry, segments: u64) -> GrowthWatch {
        let watch = GrowthWatch::default();
        watch.on_grown(geometry, segments);
        watch
    }

    /// Takes the pages of an MTR.
    #[inline]
    pub fn on_written(&self, pages: &[PageId]) {
        inject_bug!(GrowsOnDemandOnly => return);
        let from = self.trigger_page.load(Ordering::Relaxed);
        if pages.iter().any(|page| page.0 >= from) {
            self.is_nearly_full.store(true, Ordering::Relaxed);
        }
    }

    /// Takes the new number of segments.
    pub fn on_grown(&self, geometry: &Geometry, segments: u64) {
        let from = growth_trigger_page(geometry, segments);
        self.trigger_page.store(from.0, Ordering::Relaxed);
        skip_if_bug!(
            StaysNearlyFull,
            self.is_nearly_full.store(false, Ordering::Relaxed)
        );
    }

    /// Whether the last segment will be full soon.
    pub fn is_nearly_full(&self) -> bool {
        self.is_nearly_full.load(Ordering::Relaxed)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_last_quarter_of_the_last_segment_calls_for_the_next() {
        let geometry = Geometry::new(32 << 10, 100);
        assert_eq!(growth_trigger_page(&geometry, 1), PageId(75));
        assert_eq!(growth_trigger_page(&geometry, 3), PageId(275));
        assert_eq!(geometry.segment_of(growth_trigger_page(&geometry, 3)), 2);
    }
}
