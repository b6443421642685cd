//! What a storage server does by itself: flush, compaction, garbage collection, scrub and gossip.

use std::sync::Arc;
use std::time::Duration;

use aurora_node::{Caller, HostError, ToNode, compact};
use aurora_redo::PgId;
use aurora_store::Roots;

use crate::server::state::{Served, Slot, State};

const TICK: Duration = Duration::from_millis(100);
/// Slower work is done in one of so many rounds: counting bytes, and opening a node again after a failure.
const SLOW_EVERY: u64 = 10;
/// The end of the WAL is recorded, and a node that could not be read is tried again, in one of so many rounds.
const RARE_EVERY: u64 = 100;
/// Records are flushed when they take this much memory, or this much of the WAL.
const FLUSH_AT_MEMORY_BYTES: u64 = 4 << 20;
const FLUSH_AT_WAL_BYTES: u64 = 40 << 20;
/// What compaction and garbage collection may each write in a round.
const COMPACT_BYTES: u64 = 2 << 20;
/// A node tells one peer about so many groups in a round.
const GOSSIP_GROUPS: usize = 256;

/// The position of the thread in its cycles.
#[derive(Default)]
struct Turn {
    round: u64,
    /// The group that gossip goes on with.
    next_group: PgId,
    /// The number of complete passes over the groups, which chooses the peer.
    passes: usize,
}

/// The body of the thread.
pub(super) fn run(state: &State) {
    let mut turn = Turn::default();
    while state.sleep(TICK) {
        let is_slow = turn.round % SLOW_EVERY == 0;
        turn.round += 1;
        let is_rare = turn.round % RARE_EVERY == 0;
        if is_rare {
            retry_lost(state);
        }
        let failure = match &*state.slot.read() {
            Slot::Blank => None,
            Slot::Served(served) => {
                let mark = |()| {
                    served
                        .mark(&state.directory, is_rare)
                        .map_err(|it| it.to_string())
                };
                if let Err(fault) = tend(state, served, &mut turn, is_slow).and_then(mark) {
                    served.fail(&mut served.host.lock(), fault);
                }
                served.failure.lock().clone()
            }
        };
        if let Some(fault) = failure.filter(|_| is_slow) {
            reopen(state, &fault);
        }
    }
}

/// The read error that made a node count as lost may have passed.
fn retry_lost(state: &State) {
    if matches!(*state.slot.read(), Slot::Blank) && !state.directory.is_blank() {
        let mut slot = state.slot.write();
        if matches!(*slot, Slot::Blank) && !state.is_stopped() {
            state
                .load(&mut slot)
                .unwrap_or_else(|it| state.events.warn(it));
        }
    }
}

/// Starts again from the disk, as after a crash.
fn reopen(state: &State, fault: &str) {
    let mut slot = state.slot.write();
    let has_failed = matches!(&*slot, Slot::Served(served) if served.failure.lock().is_some());
    if has_failed && !state.is_stopped() {
        state.events.warn(format!(
            "the disk has failed ({fault}); opening the node again"
        ));
        state
            .load(&mut slot)
            .unwrap_or_else(|it| state.events.warn(it));
    }
}

fn tend(state: &State, served: &Served, turn: &mut Turn, is_slow: bool) -> Result<(), String> {
    let id = served.identity.node;
    let is_tail = served.host.lock().tails.contains(id);
    let (store, wal) = {
        let host = served.host.lock();
        let store = host.nodes.get(&id).and_then(|node| node.store.clone());
        let Some(open) = store.zip(host.log.clone()) else {
            return Ok(());
        };
        open
    };
    wal.check();
    if let Some(fault) = wal.failure() {
        return Err(fault);
    }
    if !store.is_alive() {
        return Err("the node's directory is gone".into());
    }
    let work = || -> Result<(), HostError> {
        wal.prepare()?;
        // A log-only node keeps a blob until the references to it are in a layer, and they are few.
        let keeps_blobs = is_tail && is_slow && store.layers().is_empty() && store.has_blobs()?;
        if store.unflushed_bytes() >= FLUSH_AT_MEMORY_BYTES
            || keeps_blobs && store.unflushed_bytes() > 0
            || wal.used_bytes() >= FLUSH_AT_WAL_BYTES
        {
            served.flush()?;
        }
        let _background = served.background.lock();
        if is_slow && leave_groups(served) {
            served.flush()?;
        }
        if let Some(roots) = roots(served).filter(|_| !is_tail) {
            compact(&store, [], &roots, COMPACT_BYTES)?;
        }
        served.repairs.lock().tend(served, &store, &state.events)
    };
    work().map_err(|error| error.to_string())?;
    gossip(served, turn);
    if is_slow {
        let bytes = store.used_bytes() + store.unflushed_bytes();
        *served.size.lock() = (bytes, store.layers().len() as u64);
    }
    Ok(())
}

/// Drops the copies that have moved to other nodes. Returns whether there were any.
fn leave_groups(served: &Served) -> bool {
    // The host stays locked, so nothing is acknowledged under a later manifest before this has ended.
    let mut host = served.host.lock();
    let manifest = served.peers.lock().manifest.clone();
    let manifest = manifest.filter(|it| it.is_spread());
    manifest.is_some_and(|it| host.nodes.values_mut().any(|node| node.leave_groups(&it)))
}

/// What must be kept.
fn roots(served: &Served) -> Option<Roots> {
    let host = served.host.lock();
    let node = host.nodes.get(&served.identity.node)?;
    let manifest = served.peers.lock().manifest.clone();
    let manifest = manifest.filter(|it| node.follows(it) && !host.has_pending_reference())?;
    Some(Roots {
        histories: manifest.histories().cloned().map(Arc::new).collect(),
        vdl: node.vdl_hint(),
        floor: manifest.collection_floor,
    })
}

/// Tells one peer what the node has of the next groups. The peer asks for what it lacks.
fn gossip(served: &Served, turn: &mut Turn) {
    let id = served.identity.node;
    let Some(manifest) = served.peers.lock().manifest.clone() else {
        return;
    };
    // Each node starts with its successor, so that a peer hears from one node at a time.
    let (earlier, later): (Vec<_>, Vec<_>) = (manifest.nodes.iter().map(|info| info.id))
        .filter(|other| *other != id)
        .partition(|other| *other < id);
    let others = [later, earlier].concat();
    let Some(peer) = others.get(turn.passes % others.len().max(1)).copied() else {
        return;
    };
    let is_shared = |pg: &PgId| {
        let members = manifest.membership(*pg);
        members.map_or(!manifest.is_spread(), |it| it.holds(id) && it.holds(peer))
    };
    let route = served.peers.lock().route(peer);
    let summaries: Vec<_> = {
        let host = served.host.lock();
        let copies = host
            .nodes
            .get(&id)
            .map(|it| it.copies.range(turn.next_group..));
        let mut groups = copies.into_iter().flatten().map(|(pg, _)| *pg);
        let due = groups.by_ref().filter(is_shared).take(GOSSIP_GROUPS);
        let summaries = due.filter_map(|pg| host.summary(id, pg)).collect();
        turn.next_group = groups.next().unwrap_or_default();
        summaries
    };
    turn.passes += usize::from(turn.next_group == PgId::default());
    // A peer that has not taken the last answers yet would only ask for the same again.
    if let Some(route) = route.filter(|route| route.link.is_idle()) {
        for summary in summaries {
            route.send(Caller::default(), ToNode::Summary(summary));
        }
    }
}
