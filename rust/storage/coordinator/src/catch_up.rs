//! Lets the lagging copies in the writer's process catch up from their peers.
//!
//! The nodes do that themselves, as storage servers do: a copy that hears a peer's summary asks for the records or
//! pages that it lacks, and has a second peer confirm the pages. Servers cannot see each other's copies, so they send
//! summaries all the time. This writer sees all copies. Only one that lacks durable records gets a summary, so an idle
//! cluster sends none.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Deref;
use std::time::Duration;

use aurora_control::repair::{BackOff, CONCURRENT_REPAIRS_MAX};
use aurora_node::{Node, ToNode};
use aurora_page::{Lsn, mark};
use aurora_proto::{NodeId, NodeSet, Summary, Writer};
use aurora_redo::PgId;
use parking_lot::Mutex;

use crate::conversation::{Conversation, Undelivered};
pub use crate::lag::CopyId;
use crate::lag::{Lag, Source, find_lagging};

/// The most summaries that a copy gets in one turn. That is enough for its source to become its witness, if no other
/// peer can.
const SUMMARIES_MAX: usize = 12;
/// No further transfer begins after so long, because nothing is flushed meanwhile.
const ROUND_MAX: Duration = Duration::from_millis(100);

/// What the nodes of the process can do now.
#[derive(Clone, Copy, Debug, Default)]
pub struct Presence {
    /// Those that are not lost.
    pub live: NodeSet,
    /// Those of them whose WAL has not failed.
    pub with_log: NodeSet,
    /// Those that can be read.
    pub readable: NodeSet,
    /// Those that take part in commits, even if their reads are paused.
    pub acknowledging: NodeSet,
    /// Those that take part in commits and can be read.
    pub available: NodeSet,
    /// The log-only nodes.
    pub tails: NodeSet,
}

/// The writer and the nodes of one process. No garbage collection runs during a call of [`CatchUps`].
pub trait LocalCopies: Sized {
    /// A failure of a node.
    type Error;

    /// The time since any fixed moment.
    fn now(&self) -> Duration;
    /// Whether the volume is closing.
    fn is_closed(&self) -> bool;
    /// See [`Presence`].
    fn presence(&self) -> Presence;
    /// The VDL and the GC horizon.
    fn points(&self) -> (Lsn, Lsn);
    /// Locks the writer.
    fn writer(&self) -> impl Deref<Target = Writer>;
    /// Runs `work` under the lock of a node's host.
    fn with_node<T>(&self, id: NodeId, work: impl FnOnce(&mut Node) -> T) -> Option<T>;
    /// What a readable node's copy can tell its peers.
    fn summary(&self, copy: CopyId) -> Option<Summary>;
    /// Delivers a conversation's next message, or a part of it.
    fn step(&self, conversation: &mut Conversation) -> Result<(), Undelivered<Self::Error>>;
    /// Tells the writer that a copy has caught up.
    fn acknowledge(&self, copy: CopyId) -> Result<(), Self::Error>;
    /// The error for a node that cannot catch up.
    fn failure(&self, id: NodeId, why: &str) -> Self::Error;

    /// Hears what a turn has delivered, and whether the copy's repair is failing, if the turn shows that.
    fn on_turn(&self, _: CopyId, _: &Conversation, _is_failing: Option<bool>) {}

    /// Takes these turns, at the same time if it can.
    fn take_turns(&self, turns: Vec<Turn<'_>>) -> Vec<(u64, Result<(), Self::Error>)> {
        turns.into_iter().map(|mut it| it.take(self)).collect()
    }
}

/// The copies that are catching up. One thread at a time changes them, and any may ask about them.
#[derive(Debug, Default)]
pub struct CatchUps {
    /// The most urgent first.
    running: Mutex<Vec<CatchUp>>,
    /// Those that the status shows: they need pages, a recovery has left them, or one turn was not enough. A leaf lock.
    pending: Mutex<BTreeSet<CopyId>>,
    /// The nodes that took part in commits in the previous round.
    acknowledging: Mutex<NodeSet>,
}

#[derive(Debug, Default)]
struct CatchUp {
    /// As of this round.
    lag: Lag,
    /// Whether commits need this copy, so that no rate limit applies.
    is_awaited: bool,
    conversation: Conversation,
    /// The number of summaries so far, which chooses the next peer.
    summaries: usize,
    /// Counts the failed transfers of pages.
    back_off: BackOff,
    is_done: bool,
}

impl CatchUp {
    fn is_talking(&self) -> bool {
        self.conversation.next_message().is_some()
    }

    /// Whether the next step moves pages, or their blobs.
    fn awaits_pages(&self) -> bool {
        match self.conversation.next_message() {
            Some(ToNode::Ask { resume, .. }) => resume.is_some(),
            next => matches!(next, Some(ToNode::Hydrate { .. })),
        }
    }

    fn awaits_witness(&self) -> bool {
        let next = self.conversation.next_message();
        matches!(next, Some(ToNode::Compare { .. } | ToNode::Compared { .. }))
    }
}

/// A copy's turn to move pages.
pub struct Turn<'a>(&'a CatchUps, &'a mut CatchUp);

impl Turn<'_> {
    /// Moves a part and has its witness confirm it, or moves a few blobs. Returns the bytes, and the failure.
    pub fn take<C: LocalCopies>(&mut self, copies: &C) -> (u64, Result<(), C::Error>) {
        let should_pause = |it: &CatchUp| it.conversation.bytes > 0 && !it.awaits_witness();
        let outcome = self.0.take_turn(copies, self.1, should_pause);
        (self.1.conversation.bytes, outcome)
    }
}

impl CatchUps {
    /// Begins with the copies that a recovery has left for later.
    pub fn new(left: impl IntoIterator<Item = CopyId>) -> CatchUps {
        CatchUps {
            pending: Mutex::new(left.into_iter().collect()),
            ..CatchUps::default()
        }
    }

    /// The number of copies that need a repair.
    pub fn pending(&self) -> usize {
        self.pending.lock().len()
    }

    /// The group of each, in their order. Only for tests.
    #[doc(hidden)]
    pub fn groups(&self) -> Vec<PgId> {
        self.running.lock().iter().map(|it| it.lag.copy.0).collect()
    }

    /// Whether any copy of a node needs a repair.
    pub fn has(&self, node: NodeId) -> bool {
        self.pending.lock().iter().any(|(_, of)| *of == node)
    }

    /// Drops the repairs of copies that are gone, or on another timeline. Gossip then finds out again what they lack.
    pub fn forget(&self, is_over: impl Fn(PgId, NodeId) -> bool) {
        (self.running.lock()).retain(|it| !is_over(it.lag.copy.0, it.lag.copy.1));
        self.pending.lock().retain(|(pg, id)| !is_over(*pg, *id));
    }

    /// Lets every repair go on at once, as if it had never failed.
    pub fn end_back_offs(&self) {
        (self.running.lock().iter_mut()).for_each(|it| it.back_off = BackOff::default());
    }

    /// Whether any copy has a message on its way.
    pub fn is_talking(&self) -> bool {
        self.running.lock().iter().any(CatchUp::is_talking)
    }

    /// Gives each lagging copy a turn, in which it fetches records. That is not rate limited, because a commit may be
    /// waiting. A copy that asks for pages is left to [`CatchUps::hydrate`].
    ///
    /// Returns whether more records are on their way, and the last failure.
    pub fn gossip<C: LocalCopies>(&self, copies: &C) -> (bool, Result<(), C::Error>) {
        let nodes = copies.presence();
        let before = std::mem::replace(&mut *self.acknowledging.lock(), nodes.acknowledging);
        if before != nodes.acknowledging {
            // The source of a failed repair may be back.
            self.end_back_offs();
        }
        let mut running = self.running.lock();
        if !nodes.live.is_empty() {
            self.add_lagging(copies, &nodes, &mut running);
        }
        let (now, mut has_more, mut outcome) = (copies.now(), false, Ok(()));
        let should_pause = |it: &CatchUp| {
            it.awaits_pages() || it.conversation.bytes > 0 && copies.now() >= now + ROUND_MAX
        };
        for it in running.iter_mut() {
            let has_caught_up = it.lag.healthy.contains(it.lag.copy.1);
            if has_caught_up || it.back_off.is_ready(now) && !it.awaits_pages() {
                outcome = self.take_turn(copies, it, should_pause).and(outcome);
                has_more |= it.is_talking() && !it.awaits_pages();
            }
        }
        running.retain(|it| !it.is_done);
        (has_more, outcome)
    }

    /// Moves the pages that copies have asked for, until about `budget` bytes are copied or the round's time is up.
    /// Returns the bytes, and the last failure.
    pub fn hydrate<C: LocalCopies>(&self, copies: &C, budget: u64) -> (u64, Result<(), C::Error>) {
        let mut running = self.running.lock();
        let (until, mut moved, mut outcome) = (copies.now() + ROUND_MAX, 0, Ok(()));
        let mut is_in_time = true;
        while is_in_time && !copies.is_closed() {
            let is_due = |it: &&mut CatchUp| it.awaits_pages() && (moved < budget || it.is_awaited);
            let due = running.iter_mut().filter(is_due);
            let due = Vec::from_iter(due.take(CONCURRENT_REPAIRS_MAX).map(|it| Turn(self, it)));
            if due.is_empty() {
                break;
            }
            for (bytes, result) in copies.take_turns(due) {
                (moved, outcome) = (moved + bytes, result.and(outcome));
            }
            is_in_time = copies.now() < until;
        }
        running.retain(|it| !it.is_done);
        (moved, outcome)
    }

    /// Adds the available copies that lack durable records, and sorts all by urgency.
    fn add_lagging(&self, copies: &impl LocalCopies, nodes: &Presence, running: &mut Vec<CatchUp>) {
        let mut known = BTreeMap::from_iter(running.drain(..).map(|it| (it.lag.copy, it)));
        let mut begun = self.pending.lock().clone();
        begun.extend(known.keys());
        let ((vdl, floor), writer) = (copies.points(), copies.writer());
        let pgcls = Vec::from_iter((0..writer.pgs() as u32).map(|pg| writer.pgcl(PgId(pg))));
        drop(writer);
        let last_durable = |pg: PgId| {
            let named = |id| copies.with_node(id, |node| node.copies.get(&pg)?.last_upto(vdl))?;
            let tracked = copies.writer().last_upto(pg, vdl);
            tracked.or_else(|| nodes.live.iter().find_map(named))
        };
        let scls = |node: &mut Node| {
            Vec::from_iter(
                node.copies
                    .iter()
                    .map(|(pg, it)| ((*pg, node.id), it.scl())),
            )
        };
        let scls = (nodes.available.iter()).filter_map(|id| copies.with_node(id, scls));
        for lag in find_lagging((vdl, &pgcls), last_durable, scls.flatten(), begun) {
            if lag.scl.is_some_and(|scl| scl < floor.max(Lsn(1))) {
                self.pending.lock().insert(lag.copy);
            }
            let has_quorum = (copies.writer().membership(lag.copy.0))
                .is_some_and(|it| it.write_quorum().satisfied(lag.healthy));
            running.push(CatchUp {
                lag,
                is_awaited: !has_quorum,
                ..known.remove(&lag.copy).unwrap_or_default()
            });
        }
    }

    /// Lets a copy talk to its peers until it has caught up, gets no further, or `should_pause`.
    fn take_turn<C: LocalCopies>(
        &self,
        copies: &C,
        it: &mut CatchUp,
        should_pause: impl Fn(&CatchUp) -> bool,
    ) -> Result<(), C::Error> {
        let ((pg, id), moves_pages, nodes) = (it.lag.copy, it.awaits_pages(), copies.presence());
        let was_pending = self.pending.lock().contains(&it.lag.copy);
        (it.conversation.bytes, it.conversation.records) = (0, 0);
        // A lost node is filled from the beginning once it is rebuilt.
        let exists = nodes.with_log.contains(id) && scl(copies, (pg, id)).is_some();
        let outcome = if exists && nodes.available.contains(id) {
            converse(copies, &nodes, (it, was_pending), should_pause)
        } else if exists && was_pending {
            Err(copies.failure(id, "it is unreachable"))
        } else {
            it.is_done = true;
            Ok(())
        };
        if it.is_done || outcome.is_err() {
            it.conversation.end();
        }
        // Each attempt to settle a dispute has a witness build all pages of the part again.
        let has_dispute = || copies.with_node(id, |node| node.has_dispute(pg)) == Some(true);
        if outcome.is_err() && (moves_pages || has_dispute()) {
            mark!("a failed transfer of pages waits", id);
            it.back_off.on_failure(copies.now());
        }
        // A new request for pages does not show yet that the last failure is over.
        let is_telling = exists && (moves_pages || !it.awaits_pages());
        copies.on_turn(
            (pg, id),
            &it.conversation,
            is_telling.then_some(outcome.is_err()),
        );
        let mut pending = self.pending.lock();
        if it.is_done {
            pending.remove(&it.lag.copy);
        } else if it.is_talking() {
            pending.insert(it.lag.copy);
        }
        outcome
    }
}

fn converse<C: LocalCopies>(
    copies: &C,
    nodes: &Presence,
    (it, is_pending): (&mut CatchUp, bool),
    should_pause: impl Fn(&CatchUp) -> bool,
) -> Result<(), C::Error> {
    let ((pg, id), upto, mut summaries) = (it.lag.copy, it.lag.upto, 0..SUMMARIES_MAX);
    let (mut peers, before) = (peers_of(copies, nodes, &it.lag), scl(copies, (pg, id)));
    let (has_all, mut failed) = (|id| scl(copies, (pg, id)) >= Some(upto), None);
    let ask_again = || copies.with_node(id, |node| node.ask_again(pg));
    ask_again();
    while !has_all(id) {
        if !it.is_talking() {
            if peers.is_empty() || summaries.next().is_none() {
                // A log-only copy may have to wait until it can skip a range, and a short lag may outlast a pause of
                // the peers.
                let is_stuck = scl(copies, (pg, id)) == before
                    && is_pending
                    && !nodes.tails.contains(id)
                    && nodes.live.difference(nodes.tails).iter().any(has_all);
                let stuck = || copies.failure(id, "no other copy supplies what it lacks");
                return failed.or_else(|| is_stuck.then(stuck)).map_or(Ok(()), Err);
            }
            let peer = peers[it.summaries % peers.len()];
            if let Some(summary) = copies.summary((pg, peer)) {
                ask_again();
                (it.conversation).send(peer, id, ToNode::Summary(it.lag.durable_part(summary)));
            }
            it.summaries += 1;
        } else if should_pause(it) {
            return Ok(());
        }
        match copies.step(&mut it.conversation) {
            Err(Undelivered { node, error }) if node == id => return Err(error),
            Err(Undelivered { node, error }) => {
                peers.retain(|peer| *peer != node);
                failed = Some(error);
            }
            Ok(()) => {}
        }
    }
    copies.acknowledge((pg, id))?;
    it.is_done = true;
    Ok(())
}

/// The peers that a copy hears from, the best sources first.
fn peers_of(copies: &impl LocalCopies, nodes: &Presence, lag: &Lag) -> Vec<NodeId> {
    let source = |id| {
        let store = copies.with_node(id, |node| node.store.clone())??;
        Some(Source {
            id,
            scl: scl(copies, (lag.copy.0, id))?,
            is_tail: nodes.tails.contains(id),
            is_damaged: !store.damage().is_empty(),
        })
    };
    let peers = nodes.readable.without(lag.copy.1).iter();
    lag.order_sources(peers.filter_map(source).collect())
}

/// The SCL of a copy, if it exists.
fn scl(copies: &impl LocalCopies, (pg, id): CopyId) -> Option<Lsn> {
    copies.with_node(id, |node| Some(node.copies.get(&pg)?.scl()))?
}
