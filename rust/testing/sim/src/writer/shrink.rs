//! Gives a writer's [`Shrinker`](aurora_coordinator::Shrinker) its volume. Its requests bypass the network, because it
//! waits for their outcome.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use aurora_coordinator::Shrinking;
use aurora_page::Lsn;
use aurora_proto::NodeSet;
use aurora_redo::PgId;
use aurora_store::Roots;

use crate::env::net::InstanceId;
use crate::simulation::Simulation;
use crate::writer::volume::SimVolume;

impl Simulation {
    /// Runs a round. Page-level runs have no extent maps.
    pub(crate) fn release_groups(&mut self, id: InstanceId) {
        let (latest, may) = (
            self.meta.latest(),
            self.is_database() && self.writer() == Some(id),
        );
        let Some(writing) = self.writing_of(id).filter(|_| may) else {
            return;
        };
        let (mut shrinker, volume) = (
            std::mem::take(&mut writing.shrinker),
            writing.volume.clone(),
        );
        let roots = Roots {
            histories: latest.histories().cloned().map(Arc::new).collect(),
            vdl: volume.writer().vdl(),
            floor: latest.collection_floor,
        };
        let groups = &mut Groups(self, &volume, &roots);
        // The next round tries again.
        let _ = shrinker.round(groups, (&roots.histories, roots.floor), &latest.released());
        if let Some(writing) = self.writing_of(id) {
            writing.shrinker = shrinker;
        }
    }
}

struct Groups<'s>(&'s mut Simulation, &'s SimVolume, &'s Roots);

impl Shrinking for Groups<'_> {
    type Error = ();

    fn now(&self) -> Duration {
        Duration::from_micros(self.0.queue.now_us())
    }

    fn groups(&self) -> u32 {
        self.1.writer().pgs() as u32
    }

    fn pgcl(&self, pg: PgId) -> Lsn {
        self.1.writer().pgcl(pg)
    }

    fn complete(&self, pg: PgId, upto: Lsn) -> NodeSet {
        let full = self.1.writer().readable(pg, upto).difference(self.0.tails);
        full.difference(self.0.presence().unresponsive)
    }

    fn vacate(&mut self, pg: PgId, copies: NodeSet) -> Option<usize> {
        let (latest, pgcl) = (self.0.meta.latest(), self.pgcl(pg));
        let nodes = copies.iter().filter_map(|id| self.0.present(id, &latest));
        let stores = nodes.filter_map(|it| it.store.as_ref().filter(|_| it.scl(pg) >= pgcl));
        let mut answers = stores.filter_map(|it| it.reclaim_if_unused(pg, self.2).ok());
        answers.try_fold(0, |count, is_unused| is_unused.then_some(count + 1))
    }

    fn store(&mut self, released: &BTreeSet<PgId>) -> Result<(), ()> {
        self.0.note(format_args!("{released:?} are released"));
        let next = self.0.meta.latest().with_released(released);
        self.0.write_manifest(next).then_some(()).ok_or(())
    }
}
