//! Carries the gossip of nodes that are not storage servers. A single machine is the writer's process, whose
//! [`CatchUps`](aurora_coordinator::catch_up::CatchUps) give the copies their turns. Several gossip as servers do.

use std::cell::{Cell, RefCell};
use std::ops::Deref;
use std::time::Duration;

use aurora_coordinator::catch_up::{CopyId, LocalCopies, Presence};
use aurora_coordinator::{Conversation, Undelivered};
use aurora_node::{Caller, Node, Out, Rounds, ToNode};
use aurora_page::Lsn;
use aurora_proto::{NodeId, NodeSet, Summary, Writer};

use crate::simulation::Simulation;
use crate::writer::volume::SimVolume;

/// The most that a delivery takes on the clock of the turns. Many rounds then end in the middle of a conversation.
const STEP_US_MAX: u64 = 8_000;

impl Simulation {
    /// Runs a round of gossip.
    pub(crate) fn gossip(&mut self, machine: usize, from: Caller) {
        if self.machines.len() == 1 {
            return self.catch_up();
        }
        let manifest = self.meta.latest();
        for id in self.machines[machine].ids {
            let running = &mut self.machines[machine];
            let round = (running.incarnation(id)).and_then(|_| running.gossip(id, &manifest));
            if let Some((to, summaries)) = round {
                let messages = summaries.into_iter().map(ToNode::Summary);
                let outs = messages.map(|message| Out::Peer { to, from, message });
                self.route(machine, Some(id), outs.collect());
            }
        }
    }

    fn catch_up(&mut self) {
        let earned = 4 * self.config.repair_bytes.max(self.config.gossip_reply_bytes);
        let Some(id) = self.writer() else { return };
        let Some(writing) = self.writing_of(id) else {
            return;
        };
        let (catch_ups, volume) = (writing.catch_ups.clone(), writing.volume.clone());
        let (mut budget, now) = writing.repairs;
        let copies = Copies(RefCell::new(self), &volume, Cell::new(now + Rounds::PAUSE));
        let (_, gossiped) = catch_ups.gossip(&copies);
        budget.grant(earned);
        let (moved, hydrated) = catch_ups.hydrate(&copies, budget.left());
        budget.spend(moved);
        let now = copies.now();
        if let Some(writing) = self.writing_of(id) {
            writing.repairs = (budget, now);
        }
        if let Err(error) = hydrated.and(gossiped) {
            self.note(format_args!("a copy cannot catch up: {error}"));
        }
    }
}

/// The nodes of the only machine, their writer, and the clock of their turns.
struct Copies<'s>(RefCell<&'s mut Simulation>, &'s SimVolume, Cell<Duration>);

impl LocalCopies for Copies<'_> {
    type Error = String;

    fn now(&self) -> Duration {
        self.2.get()
    }

    fn is_closed(&self) -> bool {
        !self.0.borrow().machines[0].up
    }

    /// A node counts once it has installed the writer's epoch, which an embedded cluster's open waits for.
    fn presence(&self) -> Presence {
        let sim = self.0.borrow();
        let (latest, ids) = (sim.meta.latest(), sim.machines[0].ids.iter());
        let live = NodeSet::from_iter(ids.filter(|id| sim.present(*id, &latest).is_some()));
        let readable = live.difference(sim.presence().unresponsive);
        Presence {
            live,
            with_log: live,
            readable,
            acknowledging: readable,
            available: readable,
            tails: sim.tails,
        }
    }

    fn points(&self) -> (Lsn, Lsn) {
        (
            self.writer().vdl(),
            self.0.borrow().meta.latest().collection_floor,
        )
    }

    fn writer(&self) -> impl Deref<Target = Writer> {
        self.1.writer()
    }

    fn with_node<T>(&self, id: NodeId, work: impl FnOnce(&mut Node) -> T) -> Option<T> {
        self.0.borrow_mut().machines[0].nodes.get_mut(&id).map(work)
    }

    fn summary(&self, (pg, id): CopyId) -> Option<Summary> {
        self.0.borrow().machines[0].summary(id, pg)
    }

    fn step(&self, conversation: &mut Conversation) -> Result<(), Undelivered<String>> {
        let mut sim = self.0.borrow_mut();
        let took = Duration::from_micros(sim.work.below(STEP_US_MAX));
        self.2.set(self.now() + took);
        sim.step_conversation(conversation)
    }

    /// The writer's heartbeat asks the copies that seem to be behind.
    fn acknowledge(&self, _: CopyId) -> Result<(), String> {
        Ok(())
    }

    fn failure(&self, id: NodeId, why: &str) -> String {
        format!("{id}: {why}")
    }
}
