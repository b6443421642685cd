//! Gives the coordinator's [`CatchUps`](aurora_coordinator::catch_up::CatchUps) the nodes of this process.

use std::ops::Deref;
use std::sync::OnceLock;
use std::sync::atomic::Ordering;
use std::time::Duration;

use aurora_coordinator::Conversation;
use aurora_coordinator::catch_up::{CopyId, LocalCopies, Presence, Turn};
use aurora_node::Node as State;
use aurora_os::error::{Error, Result};
use aurora_os::io::parallel::parallel_map;
use aurora_page::Lsn;
use aurora_proto::{Copy, NodeId, Summary, Volume, Writer};
use aurora_volume::link::local_network::{LocalNetwork, Undelivered};
use aurora_volume::node::Node;
use parking_lot::Mutex;

use crate::repair::Repair;
use crate::repair::node_rebuild::failure;

impl Repair {
    /// Connects the nodes under the current manifest.
    pub(crate) fn network(&self) -> LocalNetwork {
        LocalNetwork::of(&self.volume, &self.storage.meta.lock().manifest)
    }

    /// Lets lagging copies fetch records. Returns whether more are on their way, and the last failure.
    pub(crate) fn gossip(&self) -> (bool, Result<()>) {
        self.catch_ups.gossip(&Copies(self, OnceLock::new()))
    }

    /// Moves about `budget` bytes of pages. Returns the bytes, and the last failure.
    pub(crate) fn hydrate(&self, budget: u64) -> (u64, Result<()>) {
        (self.catch_ups).hydrate(&Copies(self, OnceLock::new()), budget)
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
                is_busy = moved > 0 || self.catch_ups.is_talking();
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
}

/// The nodes during one call. They are connected only if a copy lags.
struct Copies<'a>(&'a Repair, OnceLock<LocalNetwork>);

impl Copies<'_> {
    fn network(&self) -> &LocalNetwork {
        self.1.get_or_init(|| self.0.network())
    }
}

impl LocalCopies for Copies<'_> {
    type Error = Error;

    fn now(&self) -> Duration {
        self.0.began.elapsed()
    }

    fn is_closed(&self) -> bool {
        self.0.storage.is_closed()
    }

    fn presence(&self) -> Presence {
        let nodes = self.0.volume.nodes();
        let those = |holds: fn(&Node) -> bool| {
            let chosen = nodes.iter().filter(|node| holds(node));
            chosen.map(|node| node.id()).collect()
        };
        Presence {
            live: those(|node| !node.is_lost()),
            with_log: those(Node::has_log),
            readable: those(Node::is_readable),
            acknowledging: those(Node::acknowledges),
            available: those(|node| node.acknowledges() && node.is_readable()),
            tails: self.0.volume.tails(),
        }
    }

    fn points(&self) -> (Lsn, Lsn) {
        (self.0.volume.vdl(), self.0.storage.floor())
    }

    fn writer(&self) -> impl Deref<Target = Writer> {
        self.0.volume.lock_writer()
    }

    fn with_node<T>(&self, id: NodeId, work: impl FnOnce(&mut State) -> T) -> Option<T> {
        Some(self.0.volume.node(id)?.with_state(work))
    }

    fn summary(&self, (pg, id): CopyId) -> Option<Summary> {
        self.network().summary(id, pg)
    }

    fn step(&self, conversation: &mut Conversation) -> Result<(), Undelivered> {
        self.network().step(conversation)
    }

    fn acknowledge(&self, (pg, id): CopyId) -> Result<()> {
        if let Some(node) = self.0.volume.node(id) {
            self.0.volume.acknowledge_waiting(&node)?;
            if let Some(ack) = node.with_copy(pg, Copy::ack) {
                self.0.volume.acknowledge_one(&node, ack);
            }
        }
        Ok(())
    }

    fn failure(&self, id: NodeId, why: &str) -> Error {
        let dir = self.0.volume.node(id).map(|node| node.dir.clone());
        failure(&dir.unwrap_or_default(), why)
    }

    fn on_turn(&self, (pg, id): CopyId, conversation: &Conversation, is_failing: Option<bool>) {
        self.0.rebuilds.moved(id, conversation.bytes);
        (self.0.repaired_records).fetch_add(conversation.records, Ordering::Relaxed);
        if let Some((node, is_failing)) = self.0.volume.node(id).zip(is_failing) {
            node.note_repair(pg, is_failing);
        }
    }

    fn take_turns(&self, turns: Vec<Turn<'_>>) -> Vec<(u64, Result<()>)> {
        let turns = Vec::from_iter(turns.into_iter().map(Mutex::new));
        parallel_map("aurora-repair", &turns, |turn| turn.lock().take(self))
    }
}
