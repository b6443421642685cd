//! Lets the lagging copies in this process catch up from their peers.
//!
//! The nodes do that themselves, as storage servers do: a copy that hears a peer's summary asks for the records or
//! pages that it lacks, and has a second peer confirm the pages. [`find_lagging`] decides who hears one.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Instant;

use aurora_control::repair::{BackOff, CONCURRENT_REPAIRS_MAX};
use aurora_coordinator::catch_up::{CopyId, Lag, Source, find_lagging};
use aurora_node::ToNode;
use aurora_os::error::Result;
use aurora_os::io::parallel::parallel_map;
use aurora_page::Lsn;
use aurora_proto::{Copy, Job, NodeId, Volume};
use aurora_redo::PgId;
use aurora_volume::link::local_network::{Conversation, LocalNetwork, Undelivered};
use aurora_volume::node::Node;
use aurora_volume::storage::TICK;
use parking_lot::Mutex;

use crate::repair::Repair;
use crate::repair::node_rebuild::failure;

/// The most summaries that a copy gets in one turn. That is enough for its source to become its witness, if no other
/// peer can.
const SUMMARIES_MAX: usize = 12;

/// The copies that are catching up. Changed only under the maintenance lock.
pub(crate) struct CatchUps {
    /// The most urgent first.
    running: Mutex<Vec<CatchUp>>,
    /// Those that the status shows: they need pages, a recovery has left them, or one turn was not enough. A leaf lock.
    pending: Mutex<BTreeSet<CopyId>>,
    /// The zero point of the back-offs.
    began: Instant,
}

#[derive(Default)]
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

impl CatchUps {
    /// `jobs` are the repairs that a recovery has left for later.
    pub(super) fn new(jobs: &[Job]) -> CatchUps {
        CatchUps {
            running: Mutex::default(),
            pending: Mutex::new(jobs.iter().map(|job| (job.pg, job.to)).collect()),
            began: Instant::now(),
        }
    }

    /// The number of copies that need a repair.
    pub(crate) fn pending(&self) -> usize {
        self.pending.lock().len()
    }

    /// The group of each, in their order.
    #[cfg(test)]
    pub(crate) fn groups(&self) -> Vec<PgId> {
        self.running.lock().iter().map(|it| it.lag.copy.0).collect()
    }

    /// Whether any copy of a node needs a repair.
    pub(crate) fn has(&self, node: NodeId) -> bool {
        self.pending.lock().iter().any(|(_, of)| *of == node)
    }

    /// Drops the repairs of copies that are gone, or on another timeline. Gossip then finds out again what they lack.
    pub(crate) fn forget(&self, is_over: impl Fn(PgId, NodeId) -> bool) {
        (self.running.lock()).retain(|it| !is_over(it.lag.copy.0, it.lag.copy.1));
        self.pending.lock().retain(|(pg, id)| !is_over(*pg, *id));
    }

    /// Lets every repair go on at once, as if it had never failed.
    pub(crate) fn end_back_offs(&self) {
        (self.running.lock().iter_mut()).for_each(|it| it.back_off = BackOff::default());
    }
}

impl Repair {
    /// Connects the nodes under the current manifest.
    pub(crate) fn network(&self) -> LocalNetwork {
        LocalNetwork::of(&self.volume, &self.storage.meta.lock().manifest)
    }

    /// Gives each lagging copy a turn, in which it fetches records. That is not rate limited, because a commit may be
    /// waiting. A copy that asks for pages is left to [`Repair::hydrate`].
    ///
    /// Returns whether more records are on their way, and the last failure.
    pub(crate) fn gossip(&self) -> (bool, Result<()>) {
        let mut running = self.catch_ups.running.lock();
        self.add_lagging(&mut running);
        if running.is_empty() {
            return (false, Ok(()));
        }
        let (network, until) = (self.network(), Instant::now() + TICK);
        let (now, mut has_more, mut outcome) = (self.catch_ups.began.elapsed(), false, Ok(()));
        let should_pause = |it: &CatchUp| {
            it.awaits_pages() || it.conversation.bytes > 0 && Instant::now() >= until
        };
        for it in running.iter_mut() {
            let has_caught_up = it.lag.healthy.contains(it.lag.copy.1);
            if has_caught_up || it.back_off.is_ready(now) && !it.awaits_pages() {
                outcome = self.take_turn(&network, it, should_pause).and(outcome);
                has_more |= it.is_talking() && !it.awaits_pages();
            }
        }
        running.retain(|it| !it.is_done);
        (has_more, outcome)
    }

    /// Moves the pages that copies have asked for, until about `budget` bytes are copied or a tick has passed. Returns
    /// the bytes, and the last failure.
    pub(crate) fn hydrate(&self, budget: u64) -> (u64, Result<()>) {
        let mut running = self.catch_ups.running.lock();
        let (begun, mut moved, mut outcome) = (Instant::now(), 0, Ok(()));
        let mut is_in_time = true;
        while is_in_time && !self.storage.is_closed() {
            let is_due = |it: &&mut CatchUp| it.awaits_pages() && (moved < budget || it.is_awaited);
            let due = running.iter_mut().filter(is_due);
            let due = Vec::from_iter(due.take(CONCURRENT_REPAIRS_MAX).map(Mutex::new));
            if due.is_empty() {
                break;
            }
            let network = self.network();
            // A turn ends with a part that its witness has confirmed, or with a few blobs.
            let should_pause = |it: &CatchUp| it.conversation.bytes > 0 && !it.awaits_witness();
            let turn = |it: &Mutex<&mut CatchUp>| {
                let it = &mut **it.lock();
                let outcome = self.take_turn(&network, it, should_pause);
                (it.conversation.bytes, outcome)
            };
            for (bytes, result) in parallel_map("aurora-repair", &due, turn) {
                (moved, outcome) = (moved + bytes, result.and(outcome));
            }
            is_in_time = begun.elapsed() < TICK;
        }
        running.retain(|it| !it.is_done);
        (moved, outcome)
    }

    /// Lets all copies catch up now, without a rate limit. Fails if one still needs a repair after as many attempts as
    /// there are nodes.
    pub(crate) fn catch_up_all(&self) -> Result<()> {
        let mut outcome = Ok(());
        for _ in 0..self.volume.nodes().len() {
            self.catch_ups.end_back_offs();
            let mut is_busy = true;
            outcome = Ok(());
            while is_busy {
                self.storage.check_open()?;
                // Whether a load is under way is not known here, so the log-only copies only skip.
                self.storage.trim_tails(|| true);
                let gossiped = self.gossip().1;
                let (moved, hydrated) = self.hydrate(u64::MAX);
                outcome = hydrated.and(gossiped).and(outcome);
                is_busy = moved > 0
                    || self
                        .catch_ups
                        .running
                        .lock()
                        .iter()
                        .any(CatchUp::is_talking);
                if is_busy {
                    self.storage.prepare_and_flush(false);
                }
            }
            if outcome.is_ok() || self.catch_ups.pending() == 0 {
                self.storage.note_failure(outcome);
                return Ok(());
            }
        }
        outcome
    }

    /// Adds the available copies that lack durable records, and sorts all by urgency.
    fn add_lagging(&self, running: &mut Vec<CatchUp>) {
        let nodes = self.storage.live_nodes();
        if nodes.is_empty() {
            return;
        }
        let mut known = BTreeMap::from_iter(running.drain(..).map(|it| (it.lag.copy, it)));
        let mut begun = self.catch_ups.pending.lock().clone();
        begun.extend(known.keys());
        let (vdl, floor) = (self.volume.vdl(), self.storage.floor());
        let pgcls = self.volume.durable_by_group(Lsn::MAX);
        let last_durable = |pg| {
            let named = |node: &Arc<Node>| node.with_copy(pg, |copy| copy.last_upto(vdl))?;
            (self.volume.last_upto(pg, vdl)).or_else(|| nodes.iter().find_map(named))
        };
        let available = nodes.iter().filter(|node| is_available(node));
        let scls = available.flat_map(|node| {
            let id = node.id();
            (node.scls().into_iter()).map(move |(pg, scl)| ((pg, id), scl))
        });
        for lag in find_lagging((vdl, &pgcls), last_durable, scls, begun) {
            if lag.scl.is_some_and(|scl| scl < floor.max(Lsn(1))) {
                self.catch_ups.pending.lock().insert(lag.copy);
            }
            running.push(CatchUp {
                lag,
                is_awaited: !self.volume.is_write_quorum(lag.copy.0, lag.healthy),
                ..known.remove(&lag.copy).unwrap_or_default()
            });
        }
    }

    /// Lets a copy talk to its peers until it has caught up, gets no further, or `should_pause`.
    fn take_turn(
        &self,
        network: &LocalNetwork,
        it: &mut CatchUp,
        should_pause: impl Fn(&CatchUp) -> bool,
    ) -> Result<()> {
        let ((pg, id), moves_pages) = (it.lag.copy, it.awaits_pages());
        let was_pending = self.catch_ups.pending.lock().contains(&it.lag.copy);
        (it.conversation.bytes, it.conversation.records) = (0, 0);
        let node = self.volume.node(id);
        // A lost node is filled from the beginning once it is rebuilt.
        let node = node.filter(|node| node.has_log() && node.holds(pg));
        let outcome = match &node {
            Some(node) if is_available(node) => self.converse(network, node, it, should_pause),
            Some(node) if was_pending => Err(failure(&node.dir, "it is unreachable")),
            _ => {
                it.is_done = true;
                Ok(())
            }
        };
        self.rebuilds.moved(id, it.conversation.bytes);
        (self.repaired_records).fetch_add(it.conversation.records, Ordering::Relaxed);
        if it.is_done || outcome.is_err() {
            it.conversation.end();
        }
        // Each attempt to settle a dispute has a witness build all pages of the part again.
        let has_dispute = |node: &Arc<Node>| node.with_state(|state| state.has_dispute(pg));
        if outcome.is_err() && (moves_pages || node.as_ref().is_some_and(has_dispute)) {
            it.back_off.on_failure(self.catch_ups.began.elapsed());
        }
        // A new request for pages does not show yet that the last failure is over.
        if let Some(node) = node.filter(|_| moves_pages || !it.awaits_pages()) {
            node.note_repair(pg, outcome.is_err());
        }
        let mut pending = self.catch_ups.pending.lock();
        if it.is_done {
            pending.remove(&it.lag.copy);
        } else if it.is_talking() {
            pending.insert(it.lag.copy);
        }
        outcome
    }

    fn converse(
        &self,
        network: &LocalNetwork,
        node: &Node,
        it: &mut CatchUp,
        should_pause: impl Fn(&CatchUp) -> bool,
    ) -> Result<()> {
        let ((pg, id), mut failed, mut summaries) = (it.lag.copy, None, 0..SUMMARIES_MAX);
        let (mut peers, before) = (self.peers_of(node, it), node.scl(pg));
        node.with_state(|state| state.ask_again(pg));
        while !node.has_upto(pg, it.lag.upto) {
            if !it.is_talking() {
                if peers.is_empty() || summaries.next().is_none() {
                    let is_stuck = node.scl(pg) == before && self.should_advance(it);
                    let stuck = || failure(&node.dir, "no other copy supplies what it lacks");
                    return failed.or_else(|| is_stuck.then(stuck)).map_or(Ok(()), Err);
                }
                send_summary(network, peers[it.summaries % peers.len()], node, it);
                it.summaries += 1;
            } else if should_pause(it) {
                return Ok(());
            }
            match network.step(&mut it.conversation) {
                Err(Undelivered { node, error }) if node == id => return Err(error),
                Err(Undelivered { node, error }) => {
                    peers.retain(|peer| *peer != node);
                    failed = Some(error);
                }
                Ok(()) => {}
            }
        }
        self.volume.acknowledge_waiting(node)?;
        if let Some(ack) = node.with_copy(pg, Copy::ack) {
            self.volume.acknowledge_one(node, ack);
        }
        it.is_done = true;
        Ok(())
    }

    /// The peers that a copy hears from, the best sources first.
    fn peers_of(&self, node: &Node, it: &CatchUp) -> Vec<NodeId> {
        let source = |peer: &Arc<Node>| {
            Some(Source {
                id: peer.id(),
                scl: peer.scl(it.lag.copy.0)?,
                is_tail: self.volume.is_tail(peer.id()),
                is_damaged: !peer.store.damage().is_empty(),
            })
        };
        let peers = self.storage.peers(node);
        (it.lag).order_sources(peers.iter().filter_map(source).collect())
    }

    /// Whether it is a failure if a copy gets nothing. A log-only copy may have to wait until it can skip a range, and
    /// a short lag may outlast a pause of the peers.
    fn should_advance(&self, it: &CatchUp) -> bool {
        let ((pg, id), full) = (it.lag.copy, self.storage.full());
        let is_pending = self.catch_ups.pending.lock().contains(&it.lag.copy);
        is_pending
            && !self.volume.is_tail(id)
            && full.iter().any(|peer| peer.has_upto(pg, it.lag.upto))
    }
}

fn is_available(node: &Node) -> bool {
    node.acknowledges() && node.is_readable()
}

/// Tells a copy what a peer has, as far as that is durable.
fn send_summary(network: &LocalNetwork, peer: NodeId, node: &Node, it: &mut CatchUp) {
    let (pg, id) = it.lag.copy;
    if let Some(summary) = network.summary(peer, pg) {
        let summary = it.lag.durable_part(summary);
        node.with_state(|state| state.ask_again(pg));
        it.conversation.send(peer, id, ToNode::Summary(summary));
    }
}
