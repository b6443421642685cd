//! Shrinks the volume: releases each protection group in which no retained version uses an extent.
//!
//! ```text
//!   the GC horizon passes a group's last record -> each full copy reads the group's extent maps
//!       all extents free -> its data pages are garbage; the manifest marks the group as released
//!   a released group gets a record -> the maps are read again
//!       an extent in use -> the manifest drops the mark
//! ```
//! The writer may allocate extents in a released group at any time. The manifest is updated one round later.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use aurora_page::{Lsn, mark};
use aurora_proto::NodeSet;
use aurora_redo::{History, PgId};

/// The maximum number of groups whose extent maps are read in one round.
const GROUPS_PER_ROUND: usize = 16;
/// A round reads no further group after so long, so that a slow node does not hold up the rest of the maintenance.
const ROUND_MAX: Duration = Duration::from_millis(100);
/// The pause after a copy has failed to answer, so that not every round waits for its timeout.
const PAUSE: Duration = Duration::from_secs(5);

/// The writer, its manifest and its nodes.
pub trait Shrinking {
    /// A failure of the manifest's store.
    type Error;

    /// The time since any fixed moment.
    fn now(&self) -> Duration;
    /// The number of groups.
    fn groups(&self) -> u32;
    /// The PGCL of a group.
    fn pgcl(&self, pg: PgId) -> Lsn;
    /// The available full copies that are complete up to an LSN.
    fn complete(&self, pg: PgId, upto: Lsn) -> NodeSet;
    /// Has these copies read a group's extent maps. Returns how many found it unused, or `None` if one found it in use.
    fn vacate(&mut self, pg: PgId, copies: NodeSet) -> Option<usize>;
    /// Stores in the manifest that these groups are released, and no others.
    fn store(&mut self, released: &BTreeSet<PgId>) -> Result<(), Self::Error>;
}

/// A protection group's state when its extent maps were last read. They are read again when this state or the retained
/// timelines change.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct GroupState {
    pgcl: Lsn,
    /// The copies that store pages and had all of the group's records. One that catches up later must read the extent
    /// maps too.
    complete: NodeSet,
}

/// Remembers the groups that were checked, so that an idle volume reads no map twice.
#[derive(Debug, Default)]
pub struct Shrinker {
    histories: Vec<Arc<History>>,
    seen: BTreeMap<PgId, GroupState>,
    /// The next round resumes after this group, so that unreadable groups do not starve the others.
    last: u32,
    paused_until: Duration,
}

impl Shrinker {
    /// Marks unused groups as released, and clears that mark on groups that are in use again. The manifest retains these
    /// `histories` from the GC horizon `floor` on, and has released the groups `before`.
    pub fn round<V: Shrinking>(
        &mut self,
        volume: &mut V,
        (histories, floor): (&[Arc<History>], Lsn),
        before: &BTreeSet<PgId>,
    ) -> Result<(), V::Error> {
        if volume.now() < self.paused_until {
            return Ok(());
        }
        if self.histories != histories {
            self.histories = histories.to_vec();
            self.seen.clear();
        }
        let (mut released, mut seen) = (before.clone(), Vec::new());
        let (due, until) = (self.due(volume, before, floor), volume.now() + ROUND_MAX);
        for (pg, state) in due {
            if volume.now() >= until {
                break;
            }
            self.last = pg.0;
            let unused = volume.vacate(pg, state.complete);
            let is_final = unused.is_none_or(|count| count == state.complete.len());
            if !is_final {
                self.paused_until = volume.now() + PAUSE;
            }
            match unused {
                Some(0) => continue,
                Some(_) => released.insert(pg),
                None => released.remove(&pg),
            };
            // Do not mark a group as checked if it is in use and has records above the GC horizon. It may become free
            // once the horizon passes them.
            if is_final && (state.pgcl <= floor || released.contains(&pg)) {
                seen.push((pg, state));
            }
        }
        if released != *before {
            volume.store(&released)?;
            mark!("a group is released" if !released.is_subset(before));
        }
        self.seen.extend(seen);
        Ok(())
    }

    /// Returns the next groups to check: those that may have become unused, or be in use again. Skips group 0, which
    /// holds the catalog and so is always in use.
    fn due(
        &self,
        volume: &impl Shrinking,
        released: &BTreeSet<PgId>,
        floor: Lsn,
    ) -> Vec<(PgId, GroupState)> {
        let due = |pg: PgId| {
            let pgcl = volume.pgcl(pg);
            let is_idle = !pgcl.is_none() && pgcl <= floor;
            if !is_idle && !released.contains(&pg) {
                return None;
            }
            let complete = volume.complete(pg, pgcl);
            let state = GroupState { pgcl, complete };
            (self.seen.get(&pg) != Some(&state)).then_some((pg, state))
        };
        let groups = (self.last + 1..volume.groups()).chain(1..=self.last);
        let due = groups.map(PgId).filter_map(due);
        due.take(GROUPS_PER_ROUND).collect()
    }
}
