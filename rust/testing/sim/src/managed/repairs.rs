//! Drives the [`Budget`] of repairs. The nodes fill their copies themselves, by gossip. As in an embedded cluster, a
//! request for pages waits until the writer has bytes to spend, and requests for records never wait.

use std::collections::{BTreeMap, VecDeque};

use aurora_node::policy::Budget;
use aurora_node::{Caller, Out, ToNode};
use aurora_page::{Lsn, PageId};
use aurora_proto::{Ask, NodeId};
use aurora_redo::PgId;

use super::Occurrence;
use crate::env::net::InstanceId;
use crate::simulation::Simulation;
use crate::simulation::messages::payload_bytes;

#[derive(Debug, Default)]
pub(super) struct Repairs {
    /// At most one for each copy, the oldest first.
    waiting: VecDeque<PageRequest>,
    /// The copies that have asked for pages and are not complete yet. Each has its first request, and the number of
    /// groups that the volume had then.
    unfinished: BTreeMap<(PgId, NodeId), (Ask, usize)>,
    budget: Budget,
}

/// A request for pages that has reached its source.
#[derive(Clone, Copy, Debug)]
struct PageRequest {
    source: NodeId,
    from: Caller,
    asker: NodeId,
    ask: Ask,
    first: PageId,
}

impl Simulation {
    /// Keeps a message for a later round of repairs if it asks for pages. Returns whether it does.
    pub(crate) fn defers_to_repairs(
        &mut self,
        source: NodeId,
        from: Caller,
        message: &ToNode,
    ) -> bool {
        let (&ToNode::Ask { asker, ask, resume }, true) = (message, self.config.kind.is_managed())
        else {
            return false;
        };
        let Some(first) = resume else { return false };
        let new = PageRequest {
            source,
            from,
            asker,
            ask,
            first,
        };
        let (repairs, groups) = (&mut self.managed.repairs, self.meta.latest().pgs.len());
        (repairs.unfinished.entry((ask.pg, asker))).or_insert((ask, groups));
        let mut waiting = repairs.waiting.iter_mut();
        match waiting.find(|it| (it.ask.pg, it.asker) == (ask.pg, asker)) {
            // Gossip takes a request that waits for a lost one, and starts over.
            Some(old) if (old.ask.epoch, old.first) > (ask.epoch, first) => {}
            Some(old) => *old = new,
            None => repairs.waiting.push_back(new),
        }
        true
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
        (repairs.waiting).retain(|it| self.still_lacks(it.asker, &it.ask));
        (repairs.unfinished).retain(|(_, id), (ask, _)| self.still_lacks(*id, ask));
        repairs.budget.grant(self.config.repair_bytes);
        let asks = Vec::from_iter(repairs.waiting.iter().map(|it| it.ask));
        self.managed.repairs = repairs;
        if writer.is_none() {
            return;
        }
        self.lose_only_source(&asks);
        while self.managed.repairs.budget.left() > 0
            && let Some(request) = self.managed.repairs.waiting.pop_front()
        {
            let moved = self.give_pages(request);
            self.managed.repairs.budget.spend(moved);
        }
        if !self.managed.repairs.waiting.is_empty() {
            self.count(Occurrence::RepairsThrottled);
            self.disturb_repairs();
        }
    }

    /// Lets a source answer a request, and returns the size of its answer. A source that has failed meanwhile loses the
    /// request.
    fn give_pages(&mut self, request: PageRequest) -> u64 {
        let PageRequest {
            source, asker, ask, ..
        } = request;
        if self.hanging().contains(source) {
            return 0;
        }
        let (resume, mut bytes) = (Some(request.first), 0);
        let message = ToNode::Ask { asker, ask, resume };
        self.deliver_to_node(source, request.from, message, |out| {
            if let Out::Peer { message, .. } = out {
                bytes += payload_bytes(message);
            }
        });
        self.check_budget(bytes);
        bytes
    }

    /// Grows the volume during a repair and then kills the writer. Repairs are too short for random faults to do both.
    fn disturb_repairs(&mut self) {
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
