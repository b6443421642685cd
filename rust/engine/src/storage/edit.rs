//! An edit: one MTR under construction, together with the state that it may change.

use std::sync::Arc;

use aurora_page::{ExtentRef, ExtentState, Geometry, Lsn, ObjectId, Page, PageId, PageKind};
use aurora_redo::Op;
use rustc_hash::FxHashSet;

use crate::error::{Attempt, EngineError, Stop};
use crate::pool::excerpts::Excerpt;
use crate::schema::cache::DefinitionCache;
use crate::schema::table::{System, Table};
use crate::storage::btree::{Pages, descend};
use crate::storage::calls::CallSource;
use crate::storage::deferred::Deferred;
use crate::storage::effects::Effects;
use crate::storage::free_space::FreeSpace;
use crate::storage::mtr::{MtrBuilder, PageRef};
use crate::sync::RwLock;

/// One MTR under construction. All changes to trees, extents and the catalog go through it.
pub(crate) struct Edit<'e> {
    pub work: MtrBuilder<'e>,
    pub space: &'e mut FreeSpace,
    /// Tracks allocations and frees instead of `space` while the MTR is built without the commit lock.
    pub deferred: Deferred,
    pub system: &'e System,
    pub names: &'e RwLock<DefinitionCache>,
    pub geometry: Geometry,
    /// The number of segments in the volume.
    pub segments: u64,
    /// Whether the volume can add segments.
    pub can_grow: bool,
    /// The LSN of the latest published commit, on which the edit builds.
    pub at: Lsn,
    /// The net change in row count, by table.
    pub counted: Vec<(ObjectId, i64)>,
    pub effects: Effects,
    pub calls: CallSource,
    /// The time that the commit will have.
    pub time_us: i64,
    /// The engine's count of timeline switches when the edit began.
    pub branch: u64,
}

impl Pages for Edit<'_> {
    type Ref<'a>
        = PageRef<'a>
    where
        Self: 'a;

    #[inline]
    fn page(&self, id: PageId) -> Attempt<PageRef<'_>> {
        self.work.page(id)
    }

    fn at(&self) -> Lsn {
        self.at
    }
}

impl Edit<'_> {
    /// Fails if the timeline has switched since an operation began on branch `begun`.
    pub fn check_branch(&self, begun: u64) -> Result<(), EngineError> {
        if begun == self.branch {
            Ok(())
        } else {
            Err(EngineError::Branched { at: self.at })
        }
    }

    /// Changes a page.
    pub fn change(&mut self, page: PageId, op: &Op<'_>) -> Attempt<()> {
        self.work.change(page, op)
    }

    /// Adjusts a table's row count by `change`.
    #[inline]
    pub fn count(&mut self, object: ObjectId, change: i64) {
        match self.counted.last_mut() {
            Some((last, total)) if *last == object => *total += change,
            _ => self.counted.push((object, change)),
        }
    }

    /// Formats a page, ignoring its previous content.
    pub fn start(&mut self, page: PageId, op: &Op<'_>) -> Attempt<()> {
        self.work.start(page, op)
    }

    /// Frees a page and returns it to its extent.
    pub fn free_page(&mut self, page: PageId) -> Attempt<()> {
        self.work.change(page, &Op::Free)?;
        if self.work.claimant().is_some() {
            self.deferred.freed.push(page);
            return Ok(());
        }
        self.release(page)
    }

    /// Discards the MTR, and restores the free-space hints from the committed extent maps. Simply forgetting the hints
    /// would make an MTR that needs several new segments search the old ones again on each attempt.
    pub fn abandon(self) {
        let mut owners = FxHashSet::default();
        for (draft, before) in self.work.drafted() {
            owners.insert(draft.object());
            if draft.kind() == PageKind::ExtentMap {
                if let Some(before) = before {
                    extents_allocated_in(draft, before)
                        .for_each(|(owner, extent)| self.space.note_gap(owner, extent));
                }
                let segment = self.geometry.segment_of(draft.id());
                let map_page = draft.id().0 - self.geometry.first_page(segment).0;
                let free = before.is_none_or(|before| {
                    ExtentRef::new(before).is_ok_and(|map| map.find_free().is_some())
                });
                match (free, self.geometry.map_pages()) {
                    (true, _) => self.space.restore_free_hint(segment, map_page),
                    (false, 1) => self.space.note_full(segment),
                    // Leave the hint unchanged, because the segment's other map pages may have free extents.
                    (false, _) => {}
                }
            }
        }
        owners
            .into_iter()
            .for_each(|owner| self.space.discard_current_hints(owner));
    }
}

/// Compares a modified extent map page with its previous version, and returns (owner, extent) for each existing extent
/// in which pages were allocated. Discarding the MTR frees those pages again.
fn extents_allocated_in(draft: &Page, before: &Page) -> impl Iterator<Item = (ObjectId, u64)> {
    let maps = ExtentRef::new(draft).ok().zip(ExtentRef::new(before).ok());
    maps.into_iter().flat_map(|(now, then)| {
        (0..then.len()).filter_map(move |index| {
            let (now, before) = (now.get(index).ok()?, then.get(index).ok()?);
            let is_same = now.owner == before.owner && before.state == ExtentState::Linked;
            let took = now.used & !before.used != 0;
            (is_same && took).then_some((before.owner, then.first_extent() + index as u64))
        })
    })
}

/// Pages as of one read point.
pub(crate) struct View<'v> {
    pub pool: &'v crate::pool::Pool,
    pub at: Lsn,
    pub vdl: Lsn,
}

impl View<'_> {
    /// Answers a descent to `key` that has stopped. If it has missed a leaf of which there is an excerpt, returns that,
    /// and raises `newest` to its LSN. Otherwise returns the stop.
    #[cold]
    pub fn excerpt_for(
        &self,
        stop: Stop,
        (table, key): (&Table, &[u8]),
        newest: &mut Lsn,
    ) -> Attempt<Excerpt> {
        let Stop::NeedPage { page, .. } = stop else {
            return Err(stop);
        };
        let excerpt = self.pool.excerpt(page, self.at, key);
        let excerpt = excerpt.filter(|it| it.page.object() == table.id);
        let excerpt = excerpt.ok_or(stop)?;
        *newest = (*newest).max(excerpt.page.lsn());
        Ok(excerpt)
    }

    /// The leaf where `key` belongs, or an excerpt of it. It is for readers that will not change the row.
    #[inline]
    pub fn leaf_or_excerpt(
        &self,
        table: &Table,
        key: &[u8],
        newest: &mut Lsn,
    ) -> Attempt<Arc<Page>> {
        descend(self, table, key, newest)
            .or_else(|stop| Ok(Arc::new(self.excerpt_for(stop, (table, key), newest)?.page)))
    }
}

impl Pages for View<'_> {
    type Ref<'a>
        = Arc<Page>
    where
        Self: 'a;

    #[inline]
    fn page(&self, id: PageId) -> Attempt<Arc<Page>> {
        self.pool.at(id, self.at, self.vdl)
    }

    fn at(&self) -> Lsn {
        self.at
    }
}
