//! Free-space hints. The extent maps are authoritative.
//!
//! Startup reads no extent map. A segment is examined only when the hints cannot satisfy an allocation. One search
//! examines at most [`SEGMENT_PROBES_MAX`] unknown segments before it asks the volume to grow. So a full volume of a
//! thousand segments does not cost a thousand reads, yet every segment is examined eventually. If the volume cannot
//! grow, all segments are examined before the allocation fails.

use std::collections::{BTreeMap, BTreeSet};

use aurora_page::{Geometry, ObjectId, PageId, inject_bug};
use rustc_hash::FxHashMap;

/// The most unknown segments that one search examines.
pub(crate) const SEGMENT_PROBES_MAX: usize = 4;

/// Whether a segment may have free extents.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Hint {
    /// Not examined yet.
    Unknown,
    /// This map page, counted within the segment, or a later one may have free extents.
    Free { map_page: u64 },
    /// Examined, and has no free extents.
    Full,
}

/// The most partly used extents that are remembered per object.
const GAPS_MAX: usize = 4_096;

/// An object's partly used extents, called gaps.
#[derive(Debug)]
struct Gaps {
    extents: BTreeSet<u64>,
    /// The extent from which the object must still be searched for gaps. `None` once all gaps are known.
    search_from: Option<u64>,
}

/// Gaps from before startup are unknown, so the whole object must be searched.
impl Default for Gaps {
    fn default() -> Gaps {
        Gaps {
            extents: BTreeSet::new(),
            search_from: Some(0),
        }
    }
}

/// Hints for finding free pages and extents.
#[derive(Debug, Default)]
pub(crate) struct FreeSpace {
    segments: Vec<Hint>,
    /// The extent that each object currently allocates from.
    current: FxHashMap<ObjectId, u64>,
    /// Each object's most recently allocated run, as (first extent, count).
    runs: FxHashMap<ObjectId, (u64, u64)>,
    gaps: FxHashMap<ObjectId, Gaps>,
    /// The extents reserved for commits that are being built without the commit lock, each with its object and the id
    /// of the commit's claims.
    reserved: BTreeMap<u64, (ObjectId, u64)>,
}

impl FreeSpace {
    /// Extends the hints to cover `segments` segments.
    pub fn grow_to(&mut self, segments: u64) {
        let segments = usize::try_from(segments).unwrap_or(usize::MAX);
        if self.segments.len() < segments {
            self.segments.resize(segments, Hint::Unknown);
        }
    }

    /// The next segment to search for a free extent, and its first map page to read. Prefers `near`, then the first
    /// segment known to have free extents, then an unknown one, which uses up one of `probes_left`. If the segment is
    /// full, call [`FreeSpace::note_full`] before asking again.
    pub fn candidate(&self, near: Option<u64>, probes_left: &mut usize) -> Option<(u64, u64)> {
        let free_map_page = |segment: usize| match self.segments.get(segment)? {
            Hint::Free { map_page } => Some((segment as u64, *map_page)),
            _ => None,
        };
        let near = near.and_then(|segment| free_map_page(usize::try_from(segment).ok()?));
        if let Some(found) = near.or_else(|| (0..self.segments.len()).find_map(free_map_page)) {
            return Some(found);
        }
        *probes_left = probes_left.checked_sub(1)?;
        // The newest segment is the most likely to have free space.
        let unknown = |segment: &usize| self.segments[*segment] == Hint::Unknown;
        let newest = self.segments.len().checked_sub(1).filter(unknown);
        let found = newest.or_else(|| (0..self.segments.len()).find(unknown))?;
        Some((found as u64, 0))
    }

    /// Records that `map_page` is the segment's first map page with free extents.
    pub fn note_free(&mut self, segment: u64, map_page: u64) {
        self.set(segment, Hint::Free { map_page });
    }

    /// Records that `map_page` has free extents again, as after an abandoned MTR. Earlier map pages may have some too.
    pub fn restore_free_hint(&mut self, segment: u64, map_page: u64) {
        let known = usize::try_from(segment)
            .ok()
            .and_then(|segment| self.segments.get(segment));
        match known {
            // An unknown segment is searched from its first map page anyway.
            Some(Hint::Unknown) | None => {}
            Some(Hint::Free { map_page: from }) => self.note_free(segment, map_page.min(*from)),
            Some(Hint::Full) => self.note_free(segment, map_page),
        }
    }

    /// Takes the driver's hint that a segment has free extents. Returns false, and ignores the hint, if the segment is
    /// already known.
    pub fn offer(&mut self, segment: u64) -> bool {
        let known = usize::try_from(segment)
            .ok()
            .and_then(|segment| self.segments.get(segment));
        let was_unknown = known == Some(&Hint::Unknown);
        if was_unknown {
            self.note_free(segment, 0);
        }
        was_unknown
    }

    /// Records that the segment has no free extents.
    pub fn note_full(&mut self, segment: u64) {
        self.set(segment, Hint::Full);
    }

    fn set(&mut self, segment: u64, hint: Hint) {
        if let Some(slot) = usize::try_from(segment)
            .ok()
            .and_then(|segment| self.segments.get_mut(segment))
        {
            *slot = hint;
        }
    }

    /// Extents in which the object may have free pages: that of `near`, and the one it filled last.
    pub fn extents_of(
        &self,
        object: ObjectId,
        near: PageId,
        geometry: &Geometry,
    ) -> impl Iterator<Item = u64> + use<> {
        let current = self.current.get(&object).copied();
        let near = geometry
            .extent_of(near)
            .filter(|near| Some(*near) != current);
        current.into_iter().chain(near)
    }

    /// Makes `extent` the one that the object allocates from. The previous one is remembered as a gap.
    pub fn set_current_extent(&mut self, object: ObjectId, extent: u64) {
        let before = self.current.insert(object, extent);
        if let Some(before) = before.filter(|before| *before != extent) {
            self.note_gap(object, before);
        }
    }

    /// Records that an extent of the object has free pages.
    pub fn note_gap(&mut self, object: ObjectId, extent: u64) {
        let gaps = self.gaps.entry(object).or_default();
        if gaps.extents.len() < GAPS_MAX {
            gaps.extents.insert(extent);
        } else if !gaps.extents.contains(&extent) {
            // The set is full. A new search finds this extent once the known gaps are used up.
            gaps.search_from = Some(0);
        }
    }

    /// Forgets a gap, because the extent is full or no longer belongs to the object.
    pub fn forget_gap(&mut self, object: ObjectId, extent: u64) {
        if let Some(gaps) = self.gaps.get_mut(&object) {
            gaps.extents.remove(&extent);
        }
    }

    /// An extent of the object that has free pages as far as is known.
    pub fn gap_of(&self, object: ObjectId) -> Option<u64> {
        self.gaps.get(&object)?.extents.first().copied()
    }

    /// The extent at which the search for the object's gaps resumes.
    pub fn gap_search_start(&self, object: ObjectId) -> Option<u64> {
        self.gaps
            .get(&object)
            .map_or(Some(0), |gaps| gaps.search_from)
    }

    /// Sets where the search for gaps resumes; `None` if it is complete.
    pub fn set_gap_search_start(&mut self, object: ObjectId, next: Option<u64>) {
        self.gaps.entry(object).or_default().search_from = next;
    }

    /// The run of extents that the object was given last.
    pub fn run_of(&self, object: ObjectId) -> Option<(u64, u64)> {
        self.runs.get(&object).copied()
    }

    /// Records the run that the object was given last.
    pub fn set_run(&mut self, object: ObjectId, first: u64, count: u64) {
        self.runs.insert(object, (first, count));
    }

    /// Reserves an extent for the commit whose claims have the id `claims`, so that no other MTR allocates in it.
    pub fn reserve(&mut self, object: ObjectId, extent: u64, claims: u64) {
        self.reserved.insert(extent, (object, claims));
    }

    pub fn is_reserved(&self, extent: u64) -> bool {
        inject_bug!("a reserved extent is used" => return false);
        self.reserved.contains_key(&extent)
    }

    /// Ends a commit's reservations. Searches treated those extents as full, so the hints are reset to include them.
    pub fn end_reservations(&mut self, claims: u64, geometry: &Geometry) {
        let mut ended = Vec::new();
        self.reserved.retain(|extent, (object, of)| {
            ended.extend((*of == claims).then_some((*extent, *object)));
            *of != claims
        });
        for (extent, object) in ended {
            self.note_gap(object, extent);
            self.restore_free_hint(geometry.segment_of(geometry.map_position(extent).0), 0);
        }
    }

    /// Discards the object's current extent and last run, which may be stale. The extent is kept as a gap, because gaps
    /// are verified before use.
    pub fn discard_current_hints(&mut self, object: ObjectId) {
        if let Some(extent) = self.current.remove(&object) {
            self.note_gap(object, extent);
        }
        self.runs.remove(&object);
    }

    /// Drops all hints for an object that was freed or got a new tree.
    pub fn forget_object(&mut self, object: ObjectId) {
        self.discard_current_hints(object);
        self.gaps.remove(&object);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn known_free_segments_come_first_and_few_unknown_ones_are_probed() {
        let mut space = FreeSpace::default();
        space.grow_to(10);
        let mut probes_left = SEGMENT_PROBES_MAX;
        let mut looked = Vec::new();
        while let Some((segment, _)) = space.candidate(Some(3), &mut probes_left) {
            looked.push(segment);
            space.note_full(segment);
        }
        assert_eq!(looked, [9, 0, 1, 2]);
        space.note_free(5, 1);
        space.note_free(3, 0);
        let mut probes_left = SEGMENT_PROBES_MAX;
        assert_eq!(space.candidate(Some(3), &mut probes_left), Some((3, 0)));
        assert_eq!(space.candidate(Some(4), &mut probes_left), Some((3, 0)));
        space.note_full(3);
        assert_eq!(space.candidate(Some(3), &mut probes_left), Some((5, 1)));
        assert_eq!(probes_left, SEGMENT_PROBES_MAX);
        // A segment that was added is looked at first.
        space.note_full(5);
        space.grow_to(11);
        assert_eq!(space.candidate(None, &mut probes_left), Some((10, 0)));
        // When several map pages of a segment have free extents again, the search starts at the first.
        space.note_full(10);
        space.restore_free_hint(10, 3);
        space.restore_free_hint(10, 1);
        space.restore_free_hint(10, 2);
        assert_eq!(space.candidate(None, &mut probes_left), Some((10, 1)));
    }

    #[test]
    fn a_partly_used_extent_is_remembered() {
        let (mut space, object) = (FreeSpace::default(), ObjectId(9));
        space.set_current_extent(object, 4);
        space.set_current_extent(object, 2);
        assert_eq!(space.gap_of(object), Some(4));
        space.forget_gap(object, 4);
        space.discard_current_hints(object);
        assert_eq!(space.gap_of(object), Some(2));
    }
}
