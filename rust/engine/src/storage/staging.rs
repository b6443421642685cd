//! Staging: logs the new pages of a large commit in advance, a few per MTR.
//!
//! Commits become durable in the order of their LSNs, so every later commit waits for an MTR of 24 MB. But most of such
//! an MTR fills new pages, which nobody can reach until an older page points to them:
//!
//! ```text
//!   8 new pages | other commits | 8 new pages | other commits | ... | existing pages, and linking the new extents
//! ```
//! A staged extent is marked like those of a bulk load. If the final MTR never happens, the sweep frees it. The sweep
//! cannot free it sooner, because it skips the extents that a commit has reserved.

use std::collections::VecDeque;

use aurora_page::{ExtentState, Geometry, LeafRef, ObjectId, PageId, PageKind, VolumeId};
use aurora_redo::Op;
use rustc_hash::FxHashMap;

use crate::error::Attempt;
use crate::schema::table::FIRST_USER_OBJECT;
use crate::storage::deferred::{Deferred, Reservation};
use crate::storage::edit::Edit;
use crate::storage::extents::Run;
use crate::storage::mtr::{BuiltMtr, MtrBuilder};

/// The pseudo bulk-load id with which staged extents are tagged.
const STAGING_LOAD: u32 = u32::MAX;
/// The most pages in a stage: 256 KiB with the default page size.
const STAGE_PAGES: u32 = 8;

/// A batch of new leaves and overflow pages from one extent, logged in one MTR.
pub(crate) struct Stage {
    object: ObjectId,
    pub extent: u64,
    built: BuiltMtr,
}

impl Stage {
    pub fn leaves(&self) -> impl Iterator<Item = PageId> {
        let leaves = self
            .built
            .pages()
            .filter(|page| page.kind() == PageKind::Leaf);
        leaves.map(|page| page.id())
    }
}

/// Whether an extent's pages can be staged. It must be empty and belong to a user object, because the sweep frees only
/// whole extents and cannot find those of system tables.
fn can_stage(reservation: &Reservation) -> bool {
    reservation.used == 0 && reservation.object.0 >= FIRST_USER_OBJECT
}

impl Deferred {
    /// The extents to stage: none, unless their new pages total at least `min_bytes`.
    pub fn stageable(&mut self, geometry: &Geometry, min_bytes: u64) -> Vec<&mut Reservation> {
        let fresh: Vec<_> = self
            .reservations
            .iter_mut()
            .filter(|it| can_stage(it))
            .collect();
        let pages: u64 = fresh
            .iter()
            .map(|it| u64::from(it.taken.count_ones()))
            .sum();
        match pages * (geometry.page_bytes as u64) < min_bytes {
            true => Vec::new(),
            false => fresh,
        }
    }

    /// Splits the new pages of `built` off into stages, if they total at least `min_bytes`.
    pub fn take_stages(
        &mut self,
        built: &mut BuiltMtr,
        (geometry, origin): (&Geometry, VolumeId),
        min_bytes: u64,
    ) -> VecDeque<Stage> {
        let fresh = self.stageable(geometry, min_bytes);
        if fresh.is_empty() {
            return VecDeque::new();
        }
        let mut stages: VecDeque<Stage> = VecDeque::new();
        let mut stage_of = FxHashMap::default();
        for reservation in fresh {
            let (object, extent) = (reservation.object, reservation.extent);
            for (bit, page) in geometry.page_range(extent).map(PageId).enumerate() {
                if !matches!(
                    built.kind_of(page),
                    Some(PageKind::Leaf | PageKind::Overflow)
                ) {
                    continue;
                }
                if reservation.staged.count_ones().is_multiple_of(STAGE_PAGES) {
                    stages.push_back(Stage {
                        object,
                        extent,
                        built: BuiltMtr::default(),
                    });
                }
                reservation.staged |= 1 << bit;
                stage_of.insert(page, stages.len() - 1);
            }
        }
        let rest = stages.len();
        let part_of = |page| stage_of.get(&page).copied().unwrap_or(rest);
        let mut parts = std::mem::take(built).split(origin, rest + 1, part_of);
        *built = parts.swap_remove(rest);
        for (stage, part) in stages.iter_mut().zip(parts) {
            stage.built = part;
        }
        stages
    }
}

impl Edit<'_> {
    /// Copies a stage into this empty MTR. The stage is not consumed, because the MTR may have to be retried.
    pub fn log_stage(&mut self, stage: &Stage) -> Attempt<()> {
        self.work.resume(stage.built.clone());
        let first = self.geometry.page_range(stage.extent).start;
        let bits = stage
            .built
            .pages()
            .map(|page| 1_u64 << (page.id().0 - first));
        self.mark_staged(stage.object, stage.extent, bits.sum())
    }

    /// Marks pages of a reserved extent as used, without linking the extent.
    pub fn mark_staged(&mut self, object: ObjectId, extent: u64, bits: u64) -> Attempt<()> {
        if self.extent(extent)?.state == ExtentState::Free {
            self.restore_map_of(extent)?;
            self.list_unlinked(object, extent)?;
        }
        self.mark_all_used(extent, bits)
    }

    /// Records an extent as belonging to the pseudo load [`STAGING_LOAD`]. Scans then skip it, and the sweep frees it
    /// once it is no longer reserved.
    fn list_unlinked(&mut self, object: ObjectId, extent: u64) -> Attempt<()> {
        let run = Run {
            load: STAGING_LOAD,
            ..Run::linked(extent, 1)
        };
        self.set_run(run, object, ExtentState::Loading)?;
        self.list_run(object, run)
    }

    /// Frees `pages`, which must be sorted, without reading them. An extent that loses all its pages is left to the
    /// sweep, which saves this MTR three records a page.
    pub fn free_unread(&mut self, pages: &[PageId]) -> Attempt<()> {
        let geometry = self.geometry;
        for pages in pages.chunk_by(|a, b| geometry.extent_of(*a) == geometry.extent_of(*b)) {
            let (extent, _) = self.extent_position_of(pages[0])?;
            let entry = self.extent(extent)?;
            if entry.used.count_ones() as usize == pages.len() && !self.space.is_reserved(extent) {
                self.unlist_extent(entry.owner, extent)?;
                self.list_unlinked(entry.owner, extent)?;
                continue;
            }
            for page in pages {
                self.work.clear(*page)?;
                self.release(*page)?;
            }
        }
        Ok(())
    }
}

impl MtrBuilder<'_> {
    /// Logs a no-op record for a staged leaf, which gives the leaf an LSN within this MTR.
    ///
    /// A writer checks for a conflict only if the row's leaf is newer than its snapshot. Without this record, a
    /// snapshot taken between the stage and the commit would treat the staged rows as already committed.
    pub fn touch_leaf(&mut self, leaf: PageId) -> Attempt<()> {
        let rank = LeafRef::new(&*self.page(leaf)?)?.len() as u16;
        self.change(leaf, &Op::LeafTruncate { rank })
    }
}
