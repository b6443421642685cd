//! Decides when to add a segment to the volume, so that it exists before a write needs it.

use aurora_page::{Geometry, PageId};

/// A segment is added when this fraction of the last one is used. Filling the rest of 10 GiB takes longer than adding a
/// segment, even while the maintenance thread is busy.
const GROW_AT_FRACTION: (u64, u64) = (3, 4);

/// Returns the first page whose allocation triggers adding a segment. Extents are allocated in ascending order, so
/// reaching this page means that the last segment is nearly full.
pub fn growth_trigger_page(geometry: &Geometry, segments: u64) -> PageId {
    let last = geometry.first_page(segments.saturating_sub(1));
    PageId(last.0 + geometry.segment_pages * GROW_AT_FRACTION.0 / GROW_AT_FRACTION.1)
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
