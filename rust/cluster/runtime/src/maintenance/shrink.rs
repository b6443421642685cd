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
use std::ops::ControlFlow;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Instant;

use aurora_os::error::Result;
use aurora_page::Lsn;
use aurora_proto::{NodeSet, Volume};
use aurora_redo::{History, PgId};
use aurora_store::Roots;
use aurora_volume::storage::TICK;

use crate::maintenance::Maintenance;

/// The maximum number of groups whose extent maps are read in one round.
const GROUPS_PER_ROUND: usize = 16;

/// A protection group's state when its extent maps were last read. They are read again when this state or the retained
/// timelines change.
#[derive(Clone, Copy, PartialEq, Eq)]
struct GroupState {
    pgcl: Lsn,
    /// The copies that store pages and had all of the group's records. One that catches up later must read the extent
    /// maps too.
    complete: NodeSet,
}

/// Remembers the groups that were checked, so that an idle volume reads no map twice.
#[derive(Default)]
pub(crate) struct CheckedGroups {
    histories: Vec<Arc<History>>,
    seen: BTreeMap<PgId, GroupState>,
    /// The next round resumes after this group, so that unreadable groups do not starve the others.
    last: u32,
    /// When a copy last failed to answer.
    pub(super) unanswered: Option<Instant>,
}

impl Maintenance {
    /// Marks unused protection groups as released, and clears that mark on groups that are in use again.
    pub(crate) fn release_groups(&self, checked_groups: &mut CheckedGroups) -> Result<()> {
        let roots = self.storage.roots();
        if checked_groups.histories != roots.histories {
            checked_groups.histories.clone_from(&roots.histories);
            checked_groups.seen.clear();
        }
        let before = self.storage.released();
        let (mut released, mut seen) = (before.clone(), Vec::new());
        let (due, begun) = (
            self.groups_due(checked_groups, &before, roots.floor),
            Instant::now(),
        );
        // Stop after one tick, so that a slow node does not hold up the rest of the maintenance.
        for (pg, group_state) in due.into_iter().take_while(|_| begun.elapsed() < TICK) {
            checked_groups.last = pg.0;
            let (is_unused, is_final) = self.vacate(pg, group_state.complete, &roots);
            if !is_final {
                checked_groups.unanswered = Some(Instant::now());
            }
            match is_unused {
                Some(true) => released.insert(pg),
                Some(false) => released.remove(&pg),
                None => continue,
            };
            // Do not mark a group as checked if it is in use and has records above the GC horizon. It may become free
            // once the horizon passes them.
            if is_final && (group_state.pgcl <= roots.floor || released.contains(&pg)) {
                seen.push((pg, group_state));
            }
        }
        if released != before {
            self.storage
                .edit(|manifest| Ok(manifest.with_released(&released)))?;
            self.report_groups("group released", &released - &before);
            self.report_groups("group in use again", &before - &released);
            // Garbage collection sees only layer files, so the group's records must be flushed.
            let flush_soon = &self.storage.background.flush_soon;
            flush_soon.fetch_or(!released.is_subset(&before), Ordering::Relaxed);
        }
        checked_groups.seen.extend(seen);
        Ok(())
    }

    /// Returns the next groups to check: those that may have become unused, or be in use again. Skips group 0, which
    /// holds the catalog and so is always in use.
    fn groups_due(
        &self,
        checked_groups: &CheckedGroups,
        released: &BTreeSet<PgId>,
        floor: Lsn,
    ) -> Vec<(PgId, GroupState)> {
        let due = |pg: PgId| {
            let pgcl = self.volume.pgcl(pg);
            let is_idle = !pgcl.is_none() && pgcl <= floor;
            if !is_idle && !released.contains(&pg) {
                return None;
            }
            let complete = self
                .volume
                .readable(pg, pgcl)
                .difference(self.volume.unavailable_nodes());
            let group_state = GroupState { pgcl, complete };
            (checked_groups.seen.get(&pg) != Some(&group_state)).then_some((pg, group_state))
        };
        let groups =
            (checked_groups.last + 1..self.volume.segments() as u32).chain(1..=checked_groups.last);
        groups
            .map(PgId)
            .filter_map(due)
            .take(GROUPS_PER_ROUND)
            .collect()
    }

    /// Asks these copies to read a group's extent maps. Returns whether the group is unused (`None` if no copy
    /// answered), and whether that result is final: a copy found it in use, or all copies answered.
    fn vacate(&self, pg: PgId, copies: NodeSet, roots: &Roots) -> (Option<bool>, bool) {
        let mut unused = 0;
        let in_use = self
            .storage
            .link
            .vacate((pg, copies), roots, &mut |answer| {
                match answer {
                    Ok(true) => unused += 1,
                    Ok(false) => return ControlFlow::Break(()),
                    Err(error) => self.storage.background.note(error),
                }
                ControlFlow::Continue(())
            });
        match in_use.is_break() {
            true => (Some(false), true),
            false => ((unused > 0).then_some(true), unused == copies.len()),
        }
    }

    fn report_groups(&self, what: &'static str, groups: BTreeSet<PgId>) {
        for pg in groups {
            self.storage.events.note(what, &pg.to_string(), None, None);
        }
    }
}
