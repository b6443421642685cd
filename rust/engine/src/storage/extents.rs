//! Allocates pages and extents to objects, and frees them.
//!
//! The extent map pages at the start of each segment are authoritative, and are redo-logged like any page. A user
//! table's extents are also listed as runs in the system table `aurora.extents`, so that a drop or a scan need not
//! search every map. The system tables' own extents are not listed: they are never dropped, and listing them would make
//! allocation recursive.

use aurora_page::{
    ExtentEntry, ExtentRef, ExtentState, LeafRef, ObjectId, Page, PageId, PageKind, Value,
    ValueRef, inject_bug, prefix_end, skip_if_bug,
};
use aurora_redo::Op;

use crate::error::{Attempt, EngineError, Stop};
use crate::schema::table::{FIRST_USER_OBJECT, Table, extents_column};
use crate::storage::btree::{Pages, descend, descend_below, descend_to};
use crate::storage::deferred::{Deferred, Reservation};
use crate::storage::edit::Edit;
use crate::storage::free_space::{FreeSpace, SEGMENT_PROBES_MAX};

/// The most runs that one MTR frees.
const FREE_RUNS_MAX: usize = 64;
/// An MTR stops freeing extents once it has cleared this many pages.
const CLEAR_PAGES_MAX: u32 = 1_024;
/// The number of an object's runs to search for free pages before it gets another extent.
const GAP_SEARCH_RUNS: usize = 2;

/// A run of extents of one object, within one segment.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Run {
    /// The first extent.
    pub first: u64,
    /// The number of extents.
    pub count: u64,
    /// The id of the bulk load that is filling the extents; 0 once they are linked, that is, part of the object's tree.
    pub load: u32,
}

impl Run {
    /// A run that belongs to no load.
    pub(crate) fn linked(first: u64, count: u64) -> Run {
        let load = 0;
        Run { first, count, load }
    }

    /// `count` extents of this run, from `first` on.
    fn part(self, first: u64, count: u64) -> Run {
        let load = self.load;
        Run { first, count, load }
    }

    /// Decodes a row of `aurora.extents`.
    pub(crate) fn of_row(leaf: &LeafRef<'_>, rank: usize) -> Run {
        let number = |column: usize| match leaf.value_at(rank, column) {
            ValueRef::Int(number) => number as u64,
            _ => 0,
        };
        Run {
            first: number(extents_column::FIRST),
            count: number(extents_column::COUNT),
            load: number(extents_column::LOAD) as u32,
        }
    }

    fn row(self, object: ObjectId) -> [Value; 4] {
        let number = |number: u64| Value::Int(number as i64);
        [
            number(object.0),
            number(self.first),
            number(self.count),
            number(u64::from(self.load)),
        ]
    }

    pub(crate) fn contains(self, extent: u64) -> bool {
        (self.first..self.first + self.count).contains(&extent)
    }
}

impl Edit<'_> {
    /// Allocates a page for `object`, close to its page `near` if possible.
    pub fn allocate(&mut self, object: ObjectId, near: PageId) -> Attempt<PageId> {
        if let Some(claimant) = self.work.claimant() {
            return (self.deferred).allocate(claimant, &self.geometry, (object, near));
        }
        let (extent, used) = self.extent_with_free_page(object, near)?;
        self.own_extent(object, extent)?;
        let page = PageId(self.geometry.page_range(extent).start + u64::from(used.trailing_ones()));
        skip_if_bug!(PageNotMarked, self.mark_used(page)?);
        self.space.set_current_extent(object, extent);
        Ok(page)
    }

    /// Reserves the extent that [`Edit::allocate`] would use, for the commit whose claims have the id `claims`.
    pub fn reserve_extent(
        &mut self,
        object: ObjectId,
        near: PageId,
        claims: u64,
    ) -> Attempt<Reservation> {
        let (extent, used) = self.extent_with_free_page(object, near)?;
        self.space.reserve(object, extent, claims);
        Ok(Reservation {
            object,
            extent,
            used,
            taken: 0,
            staged: 0,
        })
    }

    /// Records in the extent maps what an MTR has allocated and freed without the commit lock.
    pub fn apply_deferred(&mut self, deferred: Deferred) -> Attempt<()> {
        for reservation in deferred.reservations {
            let (object, extent) = (reservation.object, reservation.extent);
            if reservation.staged == 0 {
                self.restore_map_of(extent)?;
                self.own_extent(object, extent)?;
            } else {
                self.link_run(object, Run::linked(extent, 1))?;
            }
            self.mark_all_used(extent, reservation.taken & !reservation.staged)?;
            self.space.set_current_extent(object, extent);
        }
        let mut freed = deferred.freed.into_iter();
        freed.try_for_each(|page| self.release(page))
    }

    /// Reformats the extent maps of a reserved extent's segment if they are gone. That happens if another commit
    /// empties the segment, and the segment is released, while the reservation is held.
    pub(super) fn restore_map_of(&mut self, extent: u64) -> Attempt<()> {
        let (map, _) = self.geometry.map_position(extent);
        if self.page(map)?.kind() == PageKind::Free {
            self.format_maps(self.geometry.segment_of(map))?;
        }
        Ok(())
    }

    pub(super) fn mark_all_used(&mut self, extent: u64, bits: u64) -> Attempt<()> {
        for (bit, page) in self.geometry.page_range(extent).enumerate() {
            if bits >> bit & 1 == 1 {
                self.mark_used(PageId(page))?;
            }
        }
        Ok(())
    }

    /// Links a run that a bulk load or a large commit has filled: makes its non-empty extents part of the object, and
    /// frees the empty ones.
    pub fn link_run(&mut self, object: ObjectId, run: Run) -> Attempt<()> {
        self.unlist_run(object, run.first)?;
        let end = run.first + run.count;
        let mut first = run.first;
        while first < end {
            let used = self.extent(first)?.used != 0;
            let mut count = 1;
            while first + count < end && (self.extent(first + count)?.used != 0) == used {
                count += 1;
            }
            let part = Run::linked(first, count);
            if used {
                self.set_run(part, object, ExtentState::Linked)?;
                self.list_run(object, part)?;
            } else {
                self.set_run(part, ObjectId(0), ExtentState::Free)?;
            }
            first += count;
        }
        Ok(())
    }

    /// Finds an extent of the object that has a free page, or else a free extent. Also returns its bitmap of used
    /// pages.
    fn extent_with_free_page(&mut self, object: ObjectId, near: PageId) -> Attempt<(u64, u64)> {
        for extent in self.space.extents_of(object, near, &self.geometry) {
            if let Some(used) = self.used_bits_if_allocatable(object, extent)? {
                return Ok((extent, used));
            }
        }
        while let Some(extent) = self.gap_of(object)? {
            if let Some(used) = self.used_bits_if_allocatable(object, extent)? {
                return Ok((extent, used));
            }
            self.space.forget_gap(object, extent);
        }
        let segment = (near != PageId::default()).then(|| self.geometry.segment_of(near));
        Ok((self.find_extents(segment, 1)?.0, 0))
    }

    /// Assigns a free extent to the object. Does nothing if the object already owns it.
    fn own_extent(&mut self, object: ObjectId, extent: u64) -> Attempt<()> {
        let entry = self.extent(extent)?;
        match entry.state {
            ExtentState::Free => {
                let run = Run::linked(extent, 1);
                self.set_run(run, object, ExtentState::Linked)?;
                self.list_run(object, run)
            }
            ExtentState::Linked if entry.owner == object => Ok(()),
            _ => {
                Err(self.corrupt_extent(extent, "was chosen for a new page, but has another owner"))
            }
        }
    }

    /// Finds a partly used extent of the object. The in-memory hints start empty, so a few of the object's runs are
    /// searched each time it would otherwise get a new extent.
    fn gap_of(&mut self, object: ObjectId) -> Attempt<Option<u64>> {
        let known = self.space.gap_of(object);
        // System tables cannot be searched, because `aurora.extents` does not list their extents.
        if known.is_some() || object.0 < FIRST_USER_OBJECT {
            return Ok(known);
        }
        if let Some(search_from) = self.space.gap_search_start(object) {
            let runs = runs_from(
                self,
                &self.system.extents,
                object,
                search_from,
                GAP_SEARCH_RUNS,
            )?;
            let linked = runs.iter().filter(|run| run.load == 0);
            let mut gaps = Vec::new();
            for extent in linked.flat_map(|run| run.first..run.first + run.count) {
                if self.used_bits_if_allocatable(object, extent)?.is_some() {
                    gaps.push(extent);
                }
            }
            let next = runs.get(GAP_SEARCH_RUNS - 1).map(|run| run.first + 1);
            self.space.set_gap_search_start(object, next);
            (gaps.into_iter()).for_each(|extent| self.space.note_gap(object, extent));
        }
        Ok(self.space.gap_of(object))
    }

    /// The extent's bitmap of used pages, if the object can allocate a page in it.
    fn used_bits_if_allocatable(&self, object: ObjectId, extent: u64) -> Attempt<Option<u64>> {
        let entry = self.extent(extent)?;
        let ours = entry.owner == object && entry.state == ExtentState::Linked;
        let has_room = u64::from(entry.used.trailing_ones()) < self.geometry.extent_pages;
        Ok((ours && has_room && !self.space.is_reserved(extent)).then_some(entry.used))
    }

    /// The extent of a page, and the page's position in it.
    pub(crate) fn extent_position_of(&self, page: PageId) -> Attempt<(u64, u64)> {
        let Some(extent) = self.geometry.extent_of(page) else {
            let (expected, got) = ("a page of an extent", "a page outside every extent");
            return Err(EngineError::corrupt(page, self.at, expected, got).into());
        };
        Ok((extent, page.0 - self.geometry.page_range(extent).start))
    }

    /// Marks a page as used.
    pub fn mark_used(&mut self, page: PageId) -> Attempt<()> {
        let (extent, bit) = self.extent_position_of(page)?;
        let (map, index) = self.geometry.map_position(extent);
        self.change(
            map,
            &Op::ExtentUse {
                extent: index as u32,
                bit: bit as u8,
            },
        )
    }

    /// Marks a page as free. Freeing the last used page also frees the extent.
    pub fn release(&mut self, page: PageId) -> Attempt<()> {
        inject_bug!(PageNotReleased => return Ok(()));
        let (extent, bit) = self.extent_position_of(page)?;
        let (map, index) = self.geometry.map_position(extent);
        self.change(
            map,
            &Op::ExtentRelease {
                extent: index as u32,
                bit: bit as u8,
            },
        )?;
        let entry = self.extent(extent)?;
        if entry.used != 0 {
            self.space.set_current_extent(entry.owner, extent);
            return Ok(());
        }
        self.space.discard_current_hints(entry.owner);
        self.space.forget_gap(entry.owner, extent);
        self.set_run(Run::linked(extent, 1), ObjectId(0), ExtentState::Free)?;
        self.unlist_extent(entry.owner, extent)
    }

    /// Reads an extent's entry in the extent map.
    pub fn extent(&self, extent: u64) -> Attempt<ExtentEntry> {
        let (map, index) = self.geometry.map_position(extent);
        let page = self.page(map)?;
        if page.kind() == PageKind::Free {
            return Ok(ExtentEntry::default());
        }
        Ok(ExtentRef::new(&page)?.get(index)?)
    }

    /// Allocates up to `count` adjacent free extents.
    pub fn take_extents(
        &mut self,
        object: ObjectId,
        near: Option<u64>,
        count: u64,
        load: u32,
    ) -> Attempt<Run> {
        let (first, count) = self.find_extents(near, count)?;
        let run = Run { first, count, load };
        let state = match load {
            0 => ExtentState::Linked,
            _ => ExtentState::Loading,
        };
        self.set_run(run, object, state)?;
        Ok(run)
    }

    /// Finds up to `count` adjacent free extents, preferably in segment `near`. Returns (first extent, count).
    fn find_extents(&mut self, near: Option<u64>, count: u64) -> Attempt<(u64, u64)> {
        self.space.grow_to(self.segments);
        let mut probes_left = if self.can_grow {
            SEGMENT_PROBES_MAX
        } else {
            usize::MAX
        };
        while let Some((segment, map_page)) = self.space.candidate(near, &mut probes_left) {
            if let Some(found) = self.find_free(segment, map_page, count)? {
                return Ok(found);
            }
        }
        Err(Stop::NeedSegment)
    }

    /// Searches a segment's map pages, starting at the `from`th, for up to `count` adjacent free extents. Returns
    /// (first extent, count).
    fn find_free(&mut self, segment: u64, from: u64, count: u64) -> Attempt<Option<(u64, u64)>> {
        let layout: Vec<_> = self
            .geometry
            .map_layout(segment)
            .skip(from as usize)
            .collect();
        for (index, (map, first, extents)) in layout.into_iter().enumerate() {
            self.format_map(map, first, extents)?;
            let found = free_run(&*self.page(map)?, count, self.space)?;
            if let Some((free, len)) = found {
                self.space.note_free(segment, from + index as u64);
                return Ok(Some((first + free, len)));
            }
        }
        self.space.note_full(segment);
        Ok(None)
    }

    fn format_map(&mut self, map: PageId, first_extent: u64, count: u32) -> Attempt<()> {
        if self.page(map)?.kind() != PageKind::Free {
            return Ok(());
        }
        self.start(
            map,
            &Op::FormatExtentMap {
                first_extent,
                count,
            },
        )
    }

    /// Formats a segment's map pages, unless they are formatted already.
    pub fn format_maps(&mut self, segment: u64) -> Attempt<()> {
        let layout: Vec<_> = self.geometry.map_layout(segment).collect();
        layout
            .into_iter()
            .try_for_each(|(map, first, count)| self.format_map(map, first, count))
    }

    /// Frees an object's extents, up to the limits for one MTR. Returns whether all are now freed.
    pub fn free_runs(&mut self, object: ObjectId) -> Attempt<bool> {
        let runs = self.runs_of(object, FREE_RUNS_MAX + 1)?;
        let (mut cleared, mut is_run_freed) = (0, true);
        for run in runs.iter().take(FREE_RUNS_MAX) {
            is_run_freed = self.free_run(object, *run, &mut cleared)?;
            if !is_run_freed {
                break;
            }
        }
        self.space.forget_object(object);
        Ok(is_run_freed && runs.len() <= FREE_RUNS_MAX)
    }

    /// Clears and frees a run's extents until `cleared` reaches the MTR's page limit. Returns whether the whole run was
    /// freed.
    pub fn free_run(&mut self, object: ObjectId, run: Run, cleared: &mut u32) -> Attempt<bool> {
        let (mut next, end) = (run.first, run.first + run.count);
        while next < end && *cleared < CLEAR_PAGES_MAX {
            *cleared += self.clear_extent(next)?;
            next += 1;
        }
        if next == run.first {
            return Ok(false);
        }
        let freed_run = Run::linked(run.first, next - run.first);
        self.set_run(freed_run, ObjectId(0), ExtentState::Free)?;
        self.unlist_run(object, run.first)?;
        if next < end {
            let left = run.part(next, end - next);
            self.insert_run(&self.system.extents.clone(), object, left)?;
        }
        Ok(next == end)
    }

    /// Logs the used pages of an extent as freed, and returns their number. Storage can then garbage-collect their
    /// content once no read point needs it.
    fn clear_extent(&mut self, extent: u64) -> Attempt<u32> {
        let used = self.extent(extent)?.used;
        for (bit, page) in self.geometry.page_range(extent).enumerate() {
            if used >> bit & 1 == 1 {
                self.work.clear(PageId(page))?;
            }
        }
        Ok(used.count_ones())
    }

    /// Returns up to `max` of the object's runs, in extent order.
    pub fn runs_of(&self, object: ObjectId, max: usize) -> Attempt<Vec<Run>> {
        runs_from(self, &self.system.extents, object, 0, max)
    }

    /// Sets owner, load and state of a run of extents, map page by map page.
    pub fn set_run(&mut self, run: Run, owner: ObjectId, state: ExtentState) -> Attempt<()> {
        let (mut next, end) = (run.first, run.first + run.count);
        while next < end {
            let (map, index) = self.geometry.map_position(next);
            let on_page = ExtentRef::new(&*self.page(map)?)?.len() - index;
            let count = (end - next).min(on_page as u64);
            let (first, extents) = (index as u32, count as u32);
            self.change(
                map,
                &Op::ExtentSet {
                    first,
                    count: extents,
                    owner,
                    load: run.load,
                    state,
                },
            )?;
            next += count;
        }
        if state == ExtentState::Free {
            self.space.note_free(
                self.geometry
                    .segment_of(self.geometry.map_position(run.first).0),
                0,
            );
        }
        Ok(())
    }

    /// Notes in `aurora.extents` that a run belongs to a user's table.
    pub fn list_run(&mut self, object: ObjectId, run: Run) -> Attempt<()> {
        if object.0 < FIRST_USER_OBJECT {
            return Ok(());
        }
        let table = self.system.extents.clone();
        if let Some((first, count)) = self.space.run_of(object)
            && run.load == 0
            && first + count == run.first
            && first / self.geometry.extents() == run.first / self.geometry.extents()
            && self.listed(&table, object, first)? == Some(Run::linked(first, count))
        {
            let longer = Run::linked(first, count + run.count);
            self.relist(&table, object, longer)?;
            self.space.set_run(object, first, longer.count);
            return Ok(());
        }
        self.insert_run(&table, object, run)?;
        if run.load == 0 {
            self.space.set_run(object, run.first, run.count);
        }
        Ok(())
    }

    /// The run that `aurora.extents` lists with this first extent.
    fn listed(&self, table: &Table, object: ObjectId, first: u64) -> Attempt<Option<Run>> {
        let key = run_key(table, object, first)?;
        let page = descend(self, table, &key, &mut Default::default())?;
        let leaf = LeafRef::new(&page)?;
        Ok(leaf.search(&key).ok().map(|rank| Run::of_row(&leaf, rank)))
    }

    /// Whether `aurora.extents` has exactly this run.
    pub fn is_listed(&self, object: ObjectId, run: Run) -> Attempt<bool> {
        let table = self.system.extents.clone();
        Ok(self.listed(&table, object, run.first)? == Some(run))
    }

    /// Updates the extent count and load id of a run's row in `aurora.extents`.
    pub fn relist(&mut self, table: &Table, object: ObjectId, run: Run) -> Attempt<()> {
        let key = run_key(table, object, run.first)?;
        let changes = [
            (extents_column::COUNT as u16, Value::Int(run.count as i64)),
            (extents_column::LOAD as u16, Value::Int(i64::from(run.load))),
        ];
        self.update_row(
            table,
            &key,
            &aurora_page::encode_changes(&table.schema, &changes),
        )
    }

    pub fn insert_run(&mut self, table: &Table, object: ObjectId, run: Run) -> Attempt<()> {
        let key = run_key(table, object, run.first)?;
        self.insert_row(
            table,
            &key,
            &aurora_page::encode_row(&table.schema, &run.row(object)),
        )
    }

    /// Deletes a run's row from `aurora.extents`.
    pub fn unlist_run(&mut self, object: ObjectId, first: u64) -> Attempt<()> {
        let table = self.system.extents.clone();
        let key = run_key(&table, object, first)?;
        self.delete_row(&table, &key)
    }

    /// Removes one extent from `aurora.extents`, which shortens or splits its run.
    pub(super) fn unlist_extent(&mut self, object: ObjectId, extent: u64) -> Attempt<()> {
        if object.0 < FIRST_USER_OBJECT {
            return Ok(());
        }
        let table = self.system.extents.clone();
        let above = run_key(&table, object, extent + 1)?;
        let run = match descend_below(self, &table, &above)? {
            Some((page, rank)) => Run::of_row(&LeafRef::new(&page)?, rank),
            None => Run::default(),
        };
        if !run.contains(extent) {
            return Err(self.corrupt_extent(extent, "has no run in aurora.extents"));
        }
        let (before, after) = (extent - run.first, run.first + run.count - extent - 1);
        if before == 0 {
            self.unlist_run(object, run.first)?;
        } else {
            self.relist(&table, object, run.part(run.first, before))?;
        }
        if after > 0 {
            self.insert_run(&table, object, run.part(extent + 1, after))?;
        }
        Ok(())
    }

    fn corrupt_extent(&self, extent: u64, fault: &str) -> Stop {
        let (map, index) = self.geometry.map_position(extent);
        let fault = format!("extent {extent} (entry {index}) {fault}");
        EngineError::inconsistent(map, self.at, fault)
    }
}

fn run_key(table: &Table, object: ObjectId, first: u64) -> Attempt<aurora_page::KeyBuf> {
    Ok(table.key(&[Value::Int(object.0 as i64), Value::Int(first as i64)])?)
}

/// Returns up to `max` of the object's runs that start at or after extent `first`.
pub(crate) fn runs_from(
    pages: &impl Pages,
    table: &Table,
    object: ObjectId,
    first: u64,
    max: usize,
) -> Attempt<Vec<Run>> {
    let mut from = run_key(table, object, first)?;
    let end = prefix_end(&table.key(&[Value::Int(object.0 as i64)])?).unwrap_or_default();
    let mut runs = Vec::new();
    while runs.len() < max {
        let (page, fences) = descend_to(pages, table, &from)?;
        let leaf = LeafRef::new(&page)?;
        let ranks = leaf.lower_bound(&from)..leaf.lower_bound(&end);
        runs.extend(ranks.map(|rank| Run::of_row(&leaf, rank)));
        match fences.upper {
            Some(upper) if upper < end => from = upper,
            _ => break,
        }
    }
    runs.truncate(max);
    Ok(runs)
}

/// Finds the first run of up to `max` free, unreserved extents in a map page. Returns (index in the page, length).
fn free_run(page: &Page, max: u64, space: &FreeSpace) -> Attempt<Option<(u64, u64)>> {
    let map = ExtentRef::new(page)?;
    let is_free = |index: &usize| {
        map.get(*index)
            .is_ok_and(|entry| entry.state == ExtentState::Free)
            && !space.is_reserved(map.first_extent() + *index as u64)
    };
    let first = map
        .find_free()
        .and_then(|from| (from..map.len()).find(is_free));
    Ok(first.map(|first| {
        let run = (first..map.len()).take(max as usize).take_while(is_free);
        (first as u64, run.count() as u64)
    }))
}
