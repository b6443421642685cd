//! Shrinking: a protection group of which no root uses an extent is released, until the volume needs room again.
//!
//! ```text
//!   the floor passes a group's last record -> each full copy reads the group's maps -> all free: its data pages are garbage there
//!                                                                                   -> CAS of the manifest, and an event
//!   a record comes for a released group    -> the maps are read again -> in use: CAS of the manifest, and an event
//! ```
//! The writer asks nobody before it takes an extent of a released group: the manifest follows the maps, a round later.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::ControlFlow;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Instant;

use aurora_page::Lsn;
use aurora_proto::{NodeSet, Volume};
use aurora_redo::{History, PgId};
use aurora_store::Roots;

use crate::error::Error;
use crate::maintenance::Maintenance;
use crate::storage::TICK;

/// Groups whose maps are read in one round.
const GROUPS_A_ROUND: usize = 16;

/// What the answer for a group depends on, besides the Histories.
#[derive(Clone, Copy, PartialEq, Eq)]
struct Standing {
    pgcl: Lsn,
    /// The full copies that have all of it. One that catches up has yet to read the maps.
    complete: NodeSet,
}

/// Which groups were looked at: in a volume that nobody writes to no map is read twice.
#[derive(Default)]
pub(crate) struct Survey {
    histories: Vec<Arc<History>>,
    seen: BTreeMap<PgId, Standing>,
    /// The next round goes on after this group, so that those which cannot be read keep no others waiting.
    last: u32,
    /// When a copy last failed to answer.
    pub(super) unanswered: Option<Instant>,
}

impl Maintenance {
    /// Releases groups that nobody needs any more, and notices those that are in use again.
    pub(crate) fn release_groups(&self, survey: &mut Survey) -> Result<(), Error> {
        let roots = self.storage.roots();
        if survey.histories != roots.histories {
            survey.histories.clone_from(&roots.histories);
            survey.seen.clear();
        }
        let before = self.storage.released();
        let (mut released, mut seen) = (before.clone(), Vec::new());
        let (due, begun) = (
            self.groups_due(survey, &before, roots.floor),
            Instant::now(),
        );
        // A slow node must not hold up the rest of the maintenance.
        for (pg, standing) in due.into_iter().take_while(|_| begun.elapsed() < TICK) {
            survey.last = pg.0;
            let (is_unused, is_final) = self.vacate(pg, standing.complete, &roots);
            if !is_final {
                survey.unanswered = Some(Instant::now());
            }
            match is_unused {
                Some(true) => released.insert(pg),
                Some(false) => released.remove(&pg),
                None => continue,
            };
            // One that is in use above the floor may be free by the time the floor gets there.
            if is_final && (standing.pgcl <= roots.floor || released.contains(&pg)) {
                seen.push((pg, standing));
            }
        }
        if released != before {
            self.storage
                .edit(|manifest| Ok(manifest.with_released(&released)))?;
            self.report_groups("group released", &released - &before);
            self.report_groups("group in use again", &before - &released);
            // What is in the log and in memory alone is not collected.
            let flush_soon = &self.storage.background.flush_soon;
            flush_soon.fetch_or(!released.is_subset(&before), Ordering::Relaxed);
        }
        survey.seen.extend(seen);
        Ok(())
    }

    /// The next groups for which the answer may have changed. The first group has the catalogue, and is always in use.
    fn groups_due(
        &self,
        survey: &Survey,
        released: &BTreeSet<PgId>,
        floor: Lsn,
    ) -> Vec<(PgId, Standing)> {
        let due = |pg: PgId| {
            let pgcl = self.volume.pgcl(pg);
            let is_idle = !pgcl.is_none() && pgcl <= floor;
            if !is_idle && !released.contains(&pg) {
                return None;
            }
            let complete = self
                .volume
                .readable(pg, pgcl)
                .difference(self.volume.mute());
            let standing = Standing { pgcl, complete };
            (survey.seen.get(&pg) != Some(&standing)).then_some((pg, standing))
        };
        let groups = (survey.last + 1..self.volume.segments() as u32).chain(1..=survey.last);
        groups
            .map(PgId)
            .filter_map(due)
            .take(GROUPS_A_ROUND)
            .collect()
    }

    /// Has these copies read a group's maps. Gives whether it is unused, if any could tell, and whether none has to be asked again.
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
