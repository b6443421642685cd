//! Carries the gossip of nodes that are not storage servers. A single machine is the writer's process, whose
//! [`CatchUps`](aurora_coordinator::catch_up::CatchUps) give the copies their turns. Several gossip as servers do.

use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;
use std::ops::Deref;
use std::time::Duration;

use aurora_coordinator::catch_up::{CopyId, LocalCopies, Presence, Turn};
use aurora_coordinator::{Conversation, Undelivered};
use aurora_node::policy::Budget;
use aurora_node::{Caller, Node, Out, Rounds, ToNode};
use aurora_page::Lsn;
use aurora_proto::{NodeId, NodeSet, Summary, Writer};
use aurora_redo::PgId;

use crate::managed::check_repairs::LeakyBucket;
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
        let mut pace = writing.repairs;
        pace.meter.drain(earned);
        let mut copies = Copies {
            sim: RefCell::new(self),
            volume: &volume,
            now: Cell::new(pace.now + Rounds::PAUSE),
            earned,
            meter: Cell::new(pace.meter),
            limited: BTreeSet::new(),
            last_moved: Cell::new(None),
        };
        copies.limited = copies.groups_with_quorum();
        let (_, gossiped) = catch_ups.gossip(&copies);
        pace.budget.grant(earned);
        let (moved, hydrated) = catch_ups.hydrate(&copies, pace.budget.left());
        pace.budget.spend(moved);
        (pace.now, pace.meter) = (copies.now(), copies.meter.get());
        if let Err(error) = hydrated.and(gossiped) {
            self.note(format_args!("a copy cannot catch up: {error}"));
        }
        if let Some(writing) = self.writing_of(id) {
            writing.repairs = pace;
            if catch_ups.is_talking() {
                self.disturb_repairs();
            }
        }
    }
}

/// What a writer's repairs carry from one round to the next.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Pace {
    budget: Budget,
    /// The time on the clock of the turns.
    now: Duration,
    meter: LeakyBucket,
}

/// The nodes of the only machine, and their writer, during a round.
struct Copies<'s> {
    sim: RefCell<&'s mut Simulation>,
    volume: &'s SimVolume,
    now: Cell<Duration>,
    /// The bytes that a round is granted.
    earned: u64,
    meter: Cell<LeakyBucket>,
    /// The groups whose repairs must keep to the grant, because no commit waits for them.
    limited: BTreeSet<PgId>,
    /// The group of the last turn, if that has moved any data.
    last_moved: Cell<Option<PgId>>,
}

impl Copies<'_> {
    /// The groups in which a write quorum of the available copies is complete.
    fn groups_with_quorum(&self) -> BTreeSet<PgId> {
        let (available, writer) = (self.presence().available, self.writer());
        let nodes = &self.sim.borrow().machines[0].nodes;
        let has_quorum = |pg: &PgId| {
            let scl = |id| Some(nodes.get(&id)?.copies.get(pg)?.scl());
            let has_all = |id: &NodeId| scl(*id) >= Some(writer.pgcl(*pg));
            let complete = available.iter().filter(has_all).collect();
            (writer.membership(*pg)).is_some_and(|it| it.write_quorum().satisfied(complete))
        };
        let groups = (0..writer.pgs() as u32).map(PgId);
        groups.filter(has_quorum).collect()
    }
}

impl LocalCopies for Copies<'_> {
    type Error = String;

    fn now(&self) -> Duration {
        self.now.get()
    }

    fn is_closed(&self) -> bool {
        !self.sim.borrow().machines[0].up
    }

    /// A node counts once it has installed the writer's epoch, which an embedded cluster's open waits for.
    fn presence(&self) -> Presence {
        let sim = self.sim.borrow();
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
            self.sim.borrow().meta.latest().collection_floor,
        )
    }

    fn writer(&self) -> impl Deref<Target = Writer> {
        self.volume.writer()
    }

    fn with_node<T>(&self, id: NodeId, work: impl FnOnce(&mut Node) -> T) -> Option<T> {
        self.sim.borrow_mut().machines[0]
            .nodes
            .get_mut(&id)
            .map(work)
    }

    fn summary(&self, (pg, id): CopyId) -> Option<Summary> {
        self.sim.borrow().machines[0].summary(id, pg)
    }

    fn step(&self, conversation: &mut Conversation) -> Result<(), Undelivered<String>> {
        let mut sim = self.sim.borrow_mut();
        let took = Duration::from_micros(sim.work.below(STEP_US_MAX));
        self.now.set(self.now() + took);
        sim.step_conversation(conversation)
    }

    /// The writer's heartbeat asks the copies that seem to be behind.
    fn acknowledge(&self, _: CopyId) -> Result<(), String> {
        Ok(())
    }

    fn failure(&self, id: NodeId, why: &str) -> String {
        format!("{id}: {why}")
    }

    fn on_turn(&self, (pg, _): CopyId, conversation: &Conversation, _: Option<bool>) {
        self.last_moved.set((conversation.bytes > 0).then_some(pg));
    }

    /// Checks that the grant had room for these turns when they began, which in the product is at the same time.
    fn take_turns(&self, turns: Vec<Turn<'_>>) -> Vec<(u64, Result<(), String>)> {
        let (mut meter, mut taken) = (self.meter.get(), Vec::new());
        let room = meter.check(self.earned);
        for mut turn in turns {
            let (bytes, outcome) = turn.take(self);
            let is_limited = (self.last_moved.get()).is_some_and(|pg| self.limited.contains(&pg));
            if is_limited && let Err(what) = &room {
                self.sim.borrow_mut().fail(what.clone());
            }
            meter.fill(bytes);
            taken.push((bytes, outcome));
        }
        self.meter.set(meter);
        taken
    }
}
