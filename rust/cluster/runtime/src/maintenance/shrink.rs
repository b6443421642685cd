//! Gives the coordinator's [`Shrinker`] the volume, and reports the groups that it releases.

use std::collections::BTreeSet;
use std::ops::ControlFlow;
use std::sync::atomic::Ordering;
use std::time::Duration;

use aurora_coordinator::{Shrinker, Shrinking};
use aurora_os::error::{Error, Result};
use aurora_page::Lsn;
use aurora_proto::{NodeSet, Volume};
use aurora_redo::PgId;
use aurora_store::Roots;

use crate::maintenance::Maintenance;

impl Maintenance {
    pub(super) fn release_groups(&self, shrinker: &mut Shrinker) -> Result<()> {
        let (roots, before) = (&self.storage.roots(), &self.storage.released());
        let groups = &mut Groups(self, roots, before);
        shrinker.round(groups, (&roots.histories, roots.floor), before)
    }
}

/// The volume during a round, what it retains, and the groups that were released before.
struct Groups<'a>(&'a Maintenance, &'a Roots, &'a BTreeSet<PgId>);

impl Shrinking for Groups<'_> {
    type Error = Error;

    fn now(&self) -> Duration {
        self.0.repair.began.elapsed()
    }

    fn groups(&self) -> u32 {
        self.0.volume.segments() as u32
    }

    fn pgcl(&self, pg: PgId) -> Lsn {
        self.0.volume.pgcl(pg)
    }

    fn complete(&self, pg: PgId, upto: Lsn) -> NodeSet {
        let volume = &self.0.volume;
        (volume.readable(pg, upto)).difference(volume.unavailable_nodes())
    }

    fn vacate(&mut self, pg: PgId, copies: NodeSet) -> Option<usize> {
        let (storage, mut unused) = (&self.0.storage, 0);
        let in_use = storage.link.vacate((pg, copies), self.1, &mut |answer| {
            match answer {
                Ok(true) => unused += 1,
                Ok(false) => return ControlFlow::Break(()),
                Err(error) => storage.background.note(error),
            }
            ControlFlow::Continue(())
        });
        in_use.is_continue().then_some(unused)
    }

    fn store(&mut self, released: &BTreeSet<PgId>) -> Result<()> {
        let (storage, before) = (&self.0.storage, self.2);
        storage.edit(|manifest| Ok(manifest.with_released(released)))?;
        for pg in released.difference(before) {
            (storage.events).note("group released", &pg.to_string(), None, None);
            // Garbage collection sees only layer files, so the group's records must be flushed.
            (storage.background.flush_soon).store(true, Ordering::Relaxed);
        }
        for pg in before.difference(released) {
            (storage.events).note("group in use again", &pg.to_string(), None, None);
        }
        Ok(())
    }
}
