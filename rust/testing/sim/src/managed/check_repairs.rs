//! Checks repairs: their priority order, concurrency, rate limit, back-off and choice of source after a failure.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use aurora_page::Lsn;
use aurora_proto::{Job, NodeId, NodeSet};
use aurora_redo::PgId;

use super::Occurrence;
use crate::env::net::InstanceId;
use crate::simulation::Simulation;

/// The maximum number of concurrent repairs, according to the design.
const CONCURRENT_MAX: usize = 4;
/// The design's maximum back-off, in control ticks. The first back-off is one tick.
const BACK_OFF_TICKS_MAX: u64 = 150;

/// For each group, the bounds on its number of healthy copies. The lower bound counts the copies that have all of the
/// group's records that reached a write quorum. The upper bound requires only the records up to the VDL.
type Health = BTreeMap<PgId, RangeInclusive<usize>>;

/// A leaky bucket that checks the repair rate limit. Transferred bytes fill it, and it drains at the budgeted rate, so
/// the limit is checked over every time interval.
#[derive(Debug, Default)]
pub(super) struct LeakyBucket {
    bytes: u64,
    at_us: u64,
}

impl LeakyBucket {
    pub(super) fn add(&mut self, bytes: u64) {
        self.bytes += bytes;
    }
}

/// The last failure of a repair.
#[derive(Clone, Copy, Debug)]
pub(super) struct Failure {
    at_us: u64,
    wait_ticks: u64,
    /// The source node that failed, and all sources that were available then. The repair's next step clears this.
    failed_source: Option<(NodeId, NodeSet)>,
}

impl Simulation {
    /// Computes the bounds on the number of healthy copies of each group under repair, at the start of a round.
    pub(super) fn health_of(&self, repairs: &[Job], writer: InstanceId) -> Health {
        let Some(writing) = self.instances[&writer].written() else {
            return Health::new();
        };
        let (manifest, unresponsive) = (self.meta.latest(), self.presence().unresponsive);
        let health = |pg: PgId| {
            let members = manifest.pgs[pg.0 as usize].nodes().difference(unresponsive);
            let having = |lsn: Lsn| {
                members
                    .iter()
                    .filter(|id| self.scl(pg, *id) >= Some(lsn))
                    .count()
            };
            let writer = writing.writer();
            let durable = self
                .model
                .tail(self.pages_of(pg), writer.vdl(), &manifest.history);
            (pg, having(writer.pgcl(pg))..=having(durable))
        };
        repairs.iter().map(|repair| health(repair.pg)).collect()
    }

    /// Checks for deadlock: all surviving full copies of a group wait for repairs that none of them can serve. Copies
    /// under repair do not gossip, so they would never catch up [14].
    pub(super) fn check_sources(&mut self, repairs: &[Job]) {
        if self.tails.is_empty() {
            return;
        }
        let no_source = self.presence().lost.union(self.tails);
        for (pg, members) in (0..).map(PgId).zip(self.meta.latest().pgs.clone()) {
            let full = members.nodes().difference(no_source);
            let most = full.iter().filter_map(|id| self.scl(pg, id)).max();
            let has_no_source = |repair: &&Job| repair.pg == pg && most < Some(repair.upto);
            let waiting: NodeSet = repairs.iter().filter(has_no_source).map(|r| r.to).collect();
            if !full.is_empty() && full.is_subset(waiting) {
                return self.fail(format!(
                    "[14] repairs: all full copies wait for each other, {full} of {pg}"
                ));
            }
        }
    }

    /// Checks that a pending repair is ready exactly if it has not failed or its back-off has expired.
    pub(super) fn check_back_offs(&mut self, pending: &[Job], ready: &[Job]) {
        for &Job { pg, to, .. } in pending {
            let failure = self.managed.failures.get(&(pg, to));
            let due_us = failure.map_or(0, |f| f.at_us + f.wait_ticks * self.config.tick_us());
            let is_ready = ready.iter().any(|other| (other.pg, other.to) == (pg, to));
            match (is_ready, due_us <= self.queue.now_us()) {
                (true, true) => {}
                (false, false) => self.count(Occurrence::RepairBackedOff),
                (true, false) => self.fail(format!("repairs: tried again too soon, {pg} at {to}")),
                (false, true) => self.fail(format!("[14] repairs: not tried again, {pg} at {to}")),
            }
        }
    }

    /// Records a repair step. After a source node has failed, checks that the next step uses a different source,
    /// provided that one was available at both steps.
    pub(super) fn check_step(
        &mut self,
        &Job { pg, to, .. }: &Job,
        (from, sources): (Option<NodeId>, NodeSet),
        has_failed: bool,
    ) {
        let mut last = self.managed.failures.get_mut(&(pg, to));
        let failed_source = last.as_mut().and_then(|last| last.failed_source.take());
        let wait_ticks = last.map_or(1, |last| BACK_OFF_TICKS_MAX.min(2 * last.wait_ticks));
        if let Some((failed, earlier)) = failed_source {
            let others = sources.intersection(earlier).without(failed);
            if from == Some(failed) && !others.is_empty() {
                self.fail(format!(
                    "repairs: the source that failed is asked again, {failed} for {pg} at {to} and none of {others}"
                ));
            } else if from != Some(failed) && !has_failed {
                self.count(Occurrence::RepairSwitchedSource);
            }
        }
        if has_failed {
            let failure = Failure {
                at_us: self.queue.now_us(),
                wait_ticks,
                failed_source: from.map(|from| (from, sources)),
            };
            self.managed.failures.insert((pg, to), failure);
        }
    }

    /// Checks concurrency, priority and budget before the `served` repairs transfer a chunk each.
    pub(super) fn check_repairs(&mut self, served: &[Job], waiting: &[Job], health: &Health) {
        let (count, all) = (served.len(), served.len() + waiting.len());
        if count != all.min(CONCURRENT_MAX) {
            self.fail(format!("repairs: a wrong number at once, {count} of {all}"));
        } else if count == CONCURRENT_MAX {
            self.count(Occurrence::RepairsAtConcurrencyLimit);
        }
        let is_worse = |a: &Job, b: &Job| health[&a.pg].end() < health[&b.pg].start();
        for first in served {
            if let Some(passed) = waiting.iter().find(|other| is_worse(other, first)) {
                self.fail(format!(
                    "repairs: out of order, {first:?} before {passed:?} with {health:?}"
                ));
            } else if waiting.iter().any(|other| is_worse(first, other)) {
                self.count(Occurrence::RepairPreferred);
            }
        }
        let (now_us, budget) = (self.queue.now_us(), self.config.repair_bytes);
        let meter = &mut self.managed.meter;
        let drained = (now_us - meter.at_us) * budget / self.config.tick_us();
        let bytes = meter.bytes.saturating_sub(drained);
        *meter = LeakyBucket {
            bytes,
            at_us: now_us,
        };
        if bytes >= budget {
            self.fail(format!(
                "repairs: over budget, {bytes} bytes ahead of {budget} a tick"
            ));
        }
    }
}
