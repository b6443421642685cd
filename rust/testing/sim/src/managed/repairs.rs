//! Passes the nodes' requests for pages through the product's [`RefillLimit`], which serves the whole cluster. On a
//! single machine no such request crosses the network.

use std::collections::BTreeMap;
use std::time::Duration;

use aurora_node::{Caller, Out, RefillLimit, ToNode};
use aurora_page::Lsn;
use aurora_proto::{Ask, NodeId};
use aurora_redo::PgId;

use super::Occurrence;
use crate::env::net::InstanceId;
use crate::simulation::Simulation;

#[derive(Debug, Default)]
pub(super) struct Repairs {
    /// Holds the requests that have reached their sources.
    limit: RefillLimit<(NodeId, Caller)>,
    /// The copies that have asked for pages and are not complete yet. Each has its first request, and the number of
    /// groups that the volume had then.
    unfinished: BTreeMap<(PgId, NodeId), (Ask, usize)>,
}

impl Simulation {
    /// Gives a message to its node, unless it asks for pages and must wait for the limit.
    pub(crate) fn on_node_message(&mut self, node: NodeId, from: Caller, message: ToNode) {
        if !self.note_request_for_pages(&message) {
            return self.deliver_to_node(node, from, message, |_| {});
        }
        if let Some(message) = self.managed.repairs.limit.admit((node, from), message) {
            self.give_pages((node, from), message);
        }
    }

    /// Returns whether this is a managed run's request for pages. Its copy then counts as unfinished.
    pub(crate) fn note_request_for_pages(&mut self, message: &ToNode) -> bool {
        match *message {
            ToNode::Ask {
                asker,
                ask,
                resume: Some(_),
            } if self.config.kind.is_managed() => {
                let groups = self.meta.latest().pgs.len();
                let copy = self.managed.repairs.unfinished.entry((ask.pg, asker));
                copy.or_insert((ask, groups));
                true
            }
            _ => false,
        }
    }

    /// Whether the volume has grown since an unfinished repair began.
    pub(super) fn has_grown_in_repair(&self) -> bool {
        let mut unfinished = self.managed.repairs.unfinished.iter();
        unfinished.any(|((_, id), (ask, groups))| {
            self.still_lacks(*id, ask) && *groups < self.meta.latest().pgs.len()
        })
    }

    fn still_lacks(&self, id: NodeId, ask: &Ask) -> bool {
        let scl = self.scl(ask.pg, id);
        ask.epoch == self.meta.epoch() && scl.is_some_and(|scl| scl < ask.gap.upto)
    }

    /// Returns a copy's SCL, or `None` unless the copy is open in the current epoch.
    pub(crate) fn scl(&self, pg: PgId, id: NodeId) -> Option<Lsn> {
        let copy = self.machines[self.home[&id]]
            .nodes
            .get(&id)?
            .copies
            .get(&pg)?;
        (copy.is_open() && copy.state().epoch == self.meta.epoch()).then(|| copy.scl())
    }

    /// Runs one round of repairs, until the byte budget is used up.
    pub(super) fn repair_some(&mut self, writer: Option<InstanceId>) {
        let mut repairs = std::mem::take(&mut self.managed.repairs);
        (repairs.unfinished).retain(|(_, id), (ask, _)| self.still_lacks(*id, ask));
        // The limit takes a tick for a second.
        repairs.limit.bytes_per_s = Some(self.config.repair_bytes);
        repairs.limit.tick(Duration::from_secs(1));
        let asks = Vec::from_iter(repairs.unfinished.values().map(|(ask, _)| *ask));
        self.managed.repairs = repairs;
        self.managed.meter.drain(self.config.repair_bytes);
        if writer.is_some() {
            self.lose_only_source(&asks);
        }
        while let Some((to, request)) = self.managed.repairs.limit.next_due() {
            self.give_pages(to, request);
        }
        if writer.is_some() && self.managed.repairs.limit.is_delaying() {
            self.count(Occurrence::RepairsThrottled);
            self.disturb_repairs();
        }
    }

    /// Lets a source answer a request. One that has failed meanwhile loses it.
    fn give_pages(&mut self, (source, from): (NodeId, Caller), request: ToNode) {
        if self.hanging().contains(source) {
            return;
        }
        let mut answers = Vec::new();
        self.deliver_to_node(source, from, request, |outs| {
            for out in outs {
                if let Out::Peer { message, .. } = out {
                    answers.push(message.clone());
                }
            }
        });
        for answer in answers {
            self.managed.repairs.limit.charge(&answer);
            self.check_budget(&answer);
        }
    }

    /// Grows the volume during a repair and then kills the writer. Repairs are too short for random faults to do both.
    pub(crate) fn disturb_repairs(&mut self) {
        if !self.config.kind.is_embedded() || self.ending {
            return;
        }
        match self.has_grown_in_repair() {
            true if self.fault_rng.chance(500) => self.kill_writer(),
            false if self.fault_rng.chance(100) => self.grow(),
            _ => {}
        }
    }
}
