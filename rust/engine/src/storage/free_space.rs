//! Free-space hints. The extent maps are authoritative.
//!
//! Opening reads no map. A segment is looked at when a page is needed and what is known does not help; at most
//! [`LOOKS_MAX`] unknown ones before the volume is asked to grow, so that a full volume of a thousand segments costs no
//! thousand reads, and yet each is looked at in time. Of a volume that cannot grow each is looked at before there is no room.

use std::collections::{BTreeMap, BTreeSet};

use aurora_page::{Geometry, ObjectId, PageId, inject_bug};
use rustc_hash::FxHashMap;

/// Unknown segments that one search looks into.
pub(crate) const LOOKS_MAX: usize = 4;

/// Whether a segment may have free extents.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Hint {
    /// Not looked at.
    Unknown,
    /// Looked at: this map page, counted within the segment, or a later one may have some.
    Free { map_page: u64 },
    /// Looked at: none.
    Full,
}

/// Extents with free pages that are remembered of an object.
const GAPS_MAX: usize = 4_096;

/// Extents of an object in which pages were given back, while others of theirs are in use.
#[derive(Debug)]
struct Gaps {
    extents: BTreeSet<u64>,
    /// From this extent on the object's are to be looked through, as not all such are known. `None` once they are.
    unseen: Option<u64>,
}

/// Nothing is known of what was given back before the engine was opened.
impl Default for Gaps {
    fn default() -> Gaps {
        Gaps {
            extents: BTreeSet::new(),
            unseen: Some(0),
        }
    }
}

/// Hints for finding free pages and extents.
#[derive(Debug, Default)]
pub(crate) struct Space {
    segments: Vec<Hint>,
    /// The extent that each object filled last.
    current: FxHashMap<ObjectId, u64>,
    /// The run of extents that each object was given last: first, count.
    runs: FxHashMap<ObjectId, (u64, u64)>,
    gaps: FxHashMap<ObjectId, Gaps>,
    /// Extents in which only the large commit allocates, each with the object that it is for.
    reserved: BTreeMap<u64, ObjectId>,
}

impl Space {
    /// The volume has so many segments.
    pub fn grow_to(&mut self, segments: u64) {
        let segments = usize::try_from(segments).unwrap_or(usize::MAX);
        if self.segments.len() < segments {
            self.segments.resize(segments, Hint::Unknown);
        }
    }

    /// The segment in which to look for a free extent next, with the first map page to look at: near another one, else
    /// the first that may have some, else one that is not known, of which `looks` more may be looked into. A segment
    /// that turns out to have none is to be noted ([`Space::is_full`]) before asking again.
    pub fn candidate(&self, near: Option<u64>, looks: &mut usize) -> Option<(u64, u64)> {
        let place = |segment: usize| match self.segments.get(segment)? {
            Hint::Free { map_page } => Some((segment as u64, *map_page)),
            _ => None,
        };
        let near = near.and_then(|segment| place(usize::try_from(segment).ok()?));
        if let Some(found) = near.or_else(|| (0..self.segments.len()).find_map(place)) {
            return Some(found);
        }
        *looks = looks.checked_sub(1)?;
        // The newest segment is the likeliest to have room.
        let unknown = |segment: &usize| self.segments[*segment] == Hint::Unknown;
        let newest = self.segments.len().checked_sub(1).filter(unknown);
        let found = newest.or_else(|| (0..self.segments.len()).find(unknown))?;
        Some((found as u64, 0))
    }

    /// Map page `map_page` of the segment has free extents, earlier ones have none.
    pub fn has_free(&mut self, segment: u64, map_page: u64) {
        self.set(segment, Hint::Free { map_page });
    }

    /// What an MTR took of the map page is free again, as the MTR does not happen; earlier ones may have some too.
    pub fn still_has_free(&mut self, segment: u64, map_page: u64) {
        let known = usize::try_from(segment)
            .ok()
            .and_then(|segment| self.segments.get(segment));
        match known {
            // It is looked at from its first map page on.
            Some(Hint::Unknown) | None => {}
            Some(Hint::Free { map_page: from }) => self.has_free(segment, map_page.min(*from)),
            Some(Hint::Full) => self.has_free(segment, map_page),
        }
    }

    /// The segment is said to have free extents; whether that is news. What was seen in its maps counts for more.
    pub fn offer(&mut self, segment: u64) -> bool {
        let known = usize::try_from(segment)
            .ok()
            .and_then(|segment| self.segments.get(segment));
        let is_news = known == Some(&Hint::Unknown);
        if is_news {
            self.has_free(segment, 0);
        }
        is_news
    }

    /// The segment has no free extents.
    pub fn is_full(&mut self, segment: u64) {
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

    /// The object fills this extent now.
    pub fn fills(&mut self, object: ObjectId, extent: u64) {
        let before = self.current.insert(object, extent);
        if let Some(before) = before.filter(|before| *before != extent) {
            self.has_gap(object, before);
        }
    }

    /// An extent of the object has free pages.
    pub fn has_gap(&mut self, object: ObjectId, extent: u64) {
        let gaps = self.gaps.entry(object).or_default();
        if gaps.extents.len() < GAPS_MAX {
            gaps.extents.insert(extent);
        } else if !gaps.extents.contains(&extent) {
            // It is found again when these are filled.
            gaps.unseen = Some(0);
        }
    }

    /// The extent has no free pages, or is not the object's any more.
    pub fn has_no_gap(&mut self, object: ObjectId, extent: u64) {
        if let Some(gaps) = self.gaps.get_mut(&object) {
            gaps.extents.remove(&extent);
        }
    }

    /// An extent of the object that has free pages as far as is known.
    pub fn gap_of(&self, object: ObjectId) -> Option<u64> {
        self.gaps.get(&object)?.extents.first().copied()
    }

    /// From which extent on the object's are to be looked through for free pages.
    pub fn unseen_of(&self, object: ObjectId) -> Option<u64> {
        self.gaps.get(&object).map_or(Some(0), |gaps| gaps.unseen)
    }

    /// They were looked through up to this one; `None` if those were all.
    pub fn saw_to(&mut self, object: ObjectId, next: Option<u64>) {
        self.gaps.entry(object).or_default().unseen = next;
    }

    /// The run of extents that the object was given last.
    pub fn run_of(&self, object: ObjectId) -> Option<(u64, u64)> {
        self.runs.get(&object).copied()
    }

    /// The object was given this run of extents.
    pub fn set_run(&mut self, object: ObjectId, first: u64, count: u64) {
        self.runs.insert(object, (first, count));
    }

    /// Keeps other MTRs out of an extent.
    pub fn reserve(&mut self, object: ObjectId, extent: u64) {
        self.reserved.insert(extent, object);
    }

    pub fn is_reserved(&self, extent: u64) -> bool {
        inject_bug!("a reserved extent is used" => return false);
        self.reserved.contains_key(&extent)
    }

    /// Ends all reservations. Searches took those extents for full, so they have to look at them again.
    pub fn end_reservations(&mut self, geometry: &Geometry) {
        for (extent, object) in std::mem::take(&mut self.reserved) {
            self.has_gap(object, extent);
            self.still_has_free(geometry.segment_of(geometry.map_place(extent).0), 0);
        }
    }

    /// What was filled last may not be so. Gaps are looked at before they are used.
    pub fn doubt(&mut self, object: ObjectId) {
        if let Some(extent) = self.current.remove(&object) {
            self.has_gap(object, extent);
        }
        self.runs.remove(&object);
    }

    /// The object is gone, or has other extents.
    pub fn forget_object(&mut self, object: ObjectId) {
        self.doubt(object);
        self.gaps.remove(&object);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_known_to_be_free_comes_before_what_is_unknown_and_few_unknown_are_looked_at() {
        let mut space = Space::default();
        space.grow_to(10);
        let mut looks = LOOKS_MAX;
        let mut looked = Vec::new();
        while let Some((segment, _)) = space.candidate(Some(3), &mut looks) {
            looked.push(segment);
            space.is_full(segment);
        }
        assert_eq!(looked, [9, 0, 1, 2]);
        space.has_free(5, 1);
        space.has_free(3, 0);
        let mut looks = LOOKS_MAX;
        assert_eq!(space.candidate(Some(3), &mut looks), Some((3, 0)));
        assert_eq!(space.candidate(Some(4), &mut looks), Some((3, 0)));
        space.is_full(3);
        assert_eq!(space.candidate(Some(3), &mut looks), Some((5, 1)));
        assert_eq!(looks, LOOKS_MAX);
        // A segment that was added is looked at first.
        space.is_full(5);
        space.grow_to(11);
        assert_eq!(space.candidate(None, &mut looks), Some((10, 0)));
        // Two map pages of one segment are free again: the first of them is where to look.
        space.is_full(10);
        space.still_has_free(10, 3);
        space.still_has_free(10, 1);
        space.still_has_free(10, 2);
        assert_eq!(space.candidate(None, &mut looks), Some((10, 1)));
    }

    #[test]
    fn an_extent_that_is_left_before_it_is_full_is_come_back_to() {
        let (mut space, object) = (Space::default(), ObjectId(9));
        space.fills(object, 4);
        space.fills(object, 2);
        assert_eq!(space.gap_of(object), Some(4));
        space.has_no_gap(object, 4);
        space.doubt(object);
        assert_eq!(space.gap_of(object), Some(2));
    }
}
