//! Injects faults that leave some records only on log-only copies.

use aurora_page::Lsn;
use aurora_proto::{Ask, NodeId, NodeSet};
use aurora_redo::PgId;

use super::{EXCLUDE_ZONE_TICKS, Occurrence};
use crate::env::net::Direction;
use crate::simulation::Simulation;

impl Simulation {
    /// Partitions two full copies of a group, or raises the GC horizon. Together these faults leave some records only
    /// on log-only copies.
    pub(crate) fn leave_full_behind(&mut self) {
        if self.fault_rng.chance(600) {
            return self.raise_floor();
        }
        let latest = self.meta.latest();
        let full = self
            .fault_rng
            .pick(&latest.pgs)
            .nodes()
            .difference(self.tails);
        let Some(stays) = self.any_of(full) else {
            return;
        };
        let delay = self
            .fault_rng
            .between(EXCLUDE_ZONE_TICKS / 2, 2 * EXCLUDE_ZONE_TICKS)
            * self.config.tick_us();
        self.cut_for(full.without(stays), &[Direction::In, Direction::Out], delay);
    }

    /// Sometimes wipes the only source of a repair. Repairs are too short for random faults to hit this case.
    pub(super) fn lose_only_source(&mut self, asks: &[Ask]) {
        if self.tails.is_empty() || self.ending {
            return;
        }
        let only_source = |ask: &Ask| {
            let sources = self.full_copies_with(ask.pg, ask.gap.upto);
            sources.first().filter(|_| sources.len() == 1)
        };
        if let Some(source) = asks.iter().find_map(only_source)
            && self.fault_rng.chance(300)
        {
            self.wipe_node(source);
        }
    }

    /// The full copies of a group that are complete up to an LSN.
    pub(super) fn full_copies_with(&self, pg: PgId, upto: Lsn) -> NodeSet {
        let full = self.meta.nodes().difference(self.tails).iter();
        full.filter(|id| self.scl(pg, *id) >= Some(upto)).collect()
    }

    /// Counts a coverage event if the node is log-only.
    pub(super) fn count_if_tail(&mut self, id: NodeId, what: Occurrence) {
        if self.tails.contains(id) {
            self.count(what);
        }
    }
}
