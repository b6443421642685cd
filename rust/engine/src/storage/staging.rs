//! Logs the new pages of a large commit ahead of it, one extent in each MTR.
//!
//! Commits become durable in the order of their LSNs, so every later commit waits for an MTR of 24 MB. But most of such an
//! MTR fills new pages, which nobody can reach until an older page points to them:
//!
//! ```text
//!   extent 7 | other commits | extent 8 | other commits | ... | the older pages, and the link of extents 7, 8, ...
//! ```
//! A staged extent is marked as those of a bulk load are. If the last MTR never comes, the sweep frees it. The sweep cannot
//! take it sooner, because it waits while a large commit has claims.

use std::collections::VecDeque;

use aurora_page::{ExtentState, Geometry, LeafRef, PageId, PageKind, VolumeId};
use aurora_redo::Op;
use rustc_hash::FxHashMap;

use crate::error::Attempt;
use crate::schema::table::FIRST_USER_OBJECT;
use crate::storage::deferred::{Deferred, Reservation};
use crate::storage::edit::Edit;
use crate::storage::extents::Run;
use crate::storage::mtr::{Built, Work};

/// The load to which staged extents belong.
const STAGING_LOAD: u32 = u32::MAX;

/// The new leaves and overflow pages of one extent.
pub(crate) struct Stage {
    reservation: Reservation,
    built: Built,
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

/// Only empty extents of user objects are staged, because the sweep frees whole extents, and finds no others.
fn can_stage(reservation: &Reservation) -> bool {
    reservation.used == 0 && reservation.object.0 >= FIRST_USER_OBJECT
}

impl Deferred {
    /// Moves the new pages out of `built`, if they have at least `min_bytes`.
    pub fn take_stages(
        &mut self,
        built: &mut Built,
        (geometry, origin): (&Geometry, VolumeId),
        min_bytes: u64,
    ) -> VecDeque<Stage> {
        let mut fresh: Vec<_> = self
            .reservations
            .iter_mut()
            .filter(|it| can_stage(it))
            .collect();
        let pages: u64 = fresh
            .iter()
            .map(|it| u64::from(it.taken.count_ones()))
            .sum();
        if pages * (geometry.page_bytes as u64) < min_bytes {
            return VecDeque::new();
        }
        let by_extent: FxHashMap<u64, usize> = fresh.iter().map(|it| it.extent).zip(0..).collect();
        let mut by_page = FxHashMap::default();
        for page in built.pages() {
            if matches!(page.kind(), PageKind::Leaf | PageKind::Overflow)
                && let Some(extent) = geometry.extent_of(page.id())
                && let Some(&stage) = by_extent.get(&extent)
            {
                fresh[stage].staged |= 1 << (page.id().0 - geometry.page_range(extent).start);
                by_page.insert(page.id(), stage);
            }
        }
        let rest = fresh.len();
        let part_of = |page| by_page.get(&page).copied().unwrap_or(rest);
        let mut parts = std::mem::take(built).split(origin, rest + 1, part_of);
        *built = parts.swap_remove(rest);
        (fresh.into_iter().zip(parts))
            .filter(|(reservation, _)| reservation.staged != 0)
            .map(|(&mut reservation, built)| Stage { reservation, built })
            .collect()
    }
}

impl Edit<'_> {
    /// Fills an empty MTR with a stage. The stage is kept, because the MTR may have to be made again.
    pub fn log_stage(&mut self, Stage { reservation, built }: &Stage) -> Attempt<()> {
        self.work.resume(built.clone());
        let run = Run {
            load: STAGING_LOAD,
            ..Run::linked(reservation.extent, 1)
        };
        self.restore_map_of(run.first)?;
        self.set_run(run, reservation.object, ExtentState::Loading)?;
        self.list_run(reservation.object, run)?;
        self.mark_all_used(run.first, reservation.staged)
    }
}

impl Work<'_> {
    /// Gives a staged leaf an LSN of this MTR, by a record that changes no row.
    ///
    /// A writer looks for a conflict only if the row's leaf is newer than its snapshot. Without this record, a snapshot
    /// from between the stage and the commit would take the leaf's rows for older ones.
    pub fn touch_leaf(&mut self, leaf: PageId) -> Attempt<()> {
        let rank = LeafRef::new(&*self.page(leaf)?)?.len() as u16;
        self.change(leaf, &Op::LeafTruncate { rank })
    }
}
