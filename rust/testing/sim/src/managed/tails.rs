//! Repairs log-only copies, and injects faults that leave some records only on such copies.

use aurora_coordinator::FULL_COPIES_MIN;
use aurora_node::ToNode;
use aurora_page::Lsn;
use aurora_proto::{Job, NodeId, NodeSet};
use aurora_redo::PgId;

use super::{EXCLUDE_ZONE_TICKS, Occurrence};
use crate::env::net::{Direction, InstanceId};
use crate::simulation::Simulation;

impl Simulation {
    /// Repairs a log-only copy by advancing its SCL to `upto` without sending it the records. Does so only if enough
    /// full copies (`holders`) have those records.
    pub(super) fn skip_to(
        &mut self,
        tail: NodeId,
        (pg, upto): (PgId, Lsn),
        holders: NodeSet,
        writer: InstanceId,
    ) -> Option<()> {
        if holders.len() < FULL_COPIES_MIN {
            return None;
        }
        let writing = self.instances[&writer].written()?.writer();
        let (epoch, vdl, last) = (
            writing.epoch(),
            writing.vdl(),
            self.last_record(&writing, pg, upto),
        );
        drop(writing);
        self.check_skip(pg, last, upto);
        if !self.persist_vdl_on_full_copies(writer, (epoch, vdl)) {
            return None;
        }
        self.on_node_message(
            tail,
            self.caller(writer),
            ToNode::Skip {
                epoch,
                vdl,
                pg,
                upto,
                last,
            },
        );
        self.count(Occurrence::TailSkippedRange);
        let home = self.home[&tail];
        self.on_sync(home, self.machines[home].boot);
        Some(())
    }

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
    pub(super) fn lose_only_source(&mut self, repairs: &[Job]) {
        if self.tails.is_empty() || self.ending {
            return;
        }
        let full = self.meta.nodes().difference(self.tails);
        let only_source = |repair: &Job| {
            let has_all = |id: &NodeId| self.scl(repair.pg, *id) >= Some(repair.upto);
            let sources: NodeSet = full.iter().filter(has_all).collect();
            sources.first().filter(|_| sources.len() == 1)
        };
        if let Some(source) = repairs.iter().find_map(only_source)
            && self.fault_rng.chance(300)
        {
            self.wipe_node(source);
        }
    }

    /// Counts a coverage event if the node is log-only.
    pub(super) fn count_if_tail(&mut self, id: NodeId, what: Occurrence) {
        if self.tails.contains(id) {
            self.count(what);
        }
    }
}
