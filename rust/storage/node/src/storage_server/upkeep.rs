//! What a storage server does by itself: flush, compaction, garbage collection, scrub and gossip.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use aurora_proto::Manifest;
use aurora_store::{Load, LogError, NodeStore, Shortage, StoreError, is_full};
use parking_lot::MutexGuard;

use crate::message::{Caller, HostError, ToNode};
use crate::node::Node;
use crate::node_server::NodeServer;
use crate::policy::Compaction;
use crate::schedule::{Allowance, Occasion, Tended};
use crate::storage_server::messages::Serving;
use crate::storage_server::served::Served;
use crate::storage_server::{Slot, StorageServer};

const TICK: Duration = Duration::from_millis(100);
/// Slower work is done in one of so many rounds: counting bytes, and opening a node again after a failure.
const SLOW_EVERY: u64 = 10;
/// An idle server runs only the slow rounds.
const IDLE_TICK: Duration = TICK.saturating_mul(SLOW_EVERY as u32);
/// The end of the WAL is recorded, and a node that could not be read is tried again, in one of so many rounds.
const RARE_EVERY: u64 = 100;
/// In a round, compaction and garbage collection may each use one part in so many of a second's background I/O.
const COMPACT_SHARE: u64 = 32;
/// A higher limit on background I/O is spent in slices of this much, because a new epoch waits for the end of a slice.
const SLICE_BYTES_PER_S: u64 = 64 << 20;
/// A higher limit on background I/O says nothing about how fast a server's disk is.
const DISK_BYTES_PER_S: u64 = 256 << 20;

/// About how fast one server collects garbage under this limit on background I/O.
pub fn collected_bytes_per_s(limit: u64) -> u64 {
    // A round lasts longer than its pause, by the time of its work.
    let round = TICK + TICK / 4;
    limit.min(DISK_BYTES_PER_S) / COMPACT_SHARE * 1000 / round.as_millis() as u64
}

/// The rounds of a server's upkeep.
pub struct Rounds {
    round: u64,
    /// When the last round began.
    started: Duration,
}

impl Rounds {
    /// The pause before a round.
    pub const PAUSE: Duration = TICK;
    /// The pause while the server is idle. Activity ends it early.
    pub const REST: Duration = IDLE_TICK;

    /// Begins the upkeep of a server, which must have no other.
    pub fn new(storage: &StorageServer) -> Rounds {
        let started = storage.env.now();
        Rounds { round: 0, started }
    }

    /// Runs a round. `has_rested` says whether the pause before it was a [`Rounds::REST`].
    pub fn run(&mut self, storage: &StorageServer, has_rested: bool) {
        let mut round = self.round;
        let now = storage.env.now();
        let mut elapsed = now - std::mem::replace(&mut self.started, now);
        if has_rested && storage.env.is_idle() {
            round = round.next_multiple_of(SLOW_EVERY);
        } else if has_rested {
            // A rest must not add to the budget of a refill that has just begun.
            elapsed = elapsed.min(TICK);
        }
        let is_slow = round.is_multiple_of(SLOW_EVERY);
        let is_rare = round > 0 && round.is_multiple_of(RARE_EVERY);
        self.round = round + 1;
        if is_rare {
            retry_lost(storage);
            retry_unusable(storage);
        }
        if is_slow {
            storage.list_discarded();
        }
        let failure = match &*storage.slot.read() {
            Slot::Blank => None,
            Slot::Served(served) => {
                continue_refills(storage, served, elapsed);
                let mark = |()| match served.mark(&storage.directory, is_rare) {
                    // The new manifest may be the one that lets garbage collection free space.
                    Err(error) if is_full(&error) => Ok(()),
                    marked => marked.map_err(|it| it.to_string()),
                };
                if let Err(fault) = tend(storage, served, elapsed, is_slow).and_then(mark) {
                    served.server.fail(&mut served.server.host.lock(), fault);
                }
                estimate_history(storage, served);
                served.server.failure()
            }
        };
        if let Some(fault) = failure.filter(|_| is_slow) {
            reopen(storage, &fault);
        }
    }
}

/// Sends the requests that the rate limit has delayed.
fn continue_refills(storage: &StorageServer, served: &Served, elapsed: Duration) {
    let mut limit = served.refill_limit.lock();
    limit.tick(elapsed);
    let due = Vec::from_iter(std::iter::from_fn(|| limit.next_due()));
    drop(limit);
    for (peer, message) in due {
        storage.env.note_activity();
        let route = served.peers.lock().route(peer);
        route.inspect(|it| it.send(Caller::default(), message));
    }
}

/// The read error that made a node count as lost may have passed.
fn retry_lost(storage: &StorageServer) {
    if matches!(*storage.slot.read(), Slot::Blank) && !storage.directory.is_blank() {
        let mut slot = storage.slot.write();
        if matches!(*slot, Slot::Blank) && !storage.env.is_stopped() {
            storage
                .load(&mut slot)
                .unwrap_or_else(|it| storage.env.warn(&it.to_string()));
        }
    }
}

/// Makes a server that could not create its node a spare again, once its disk takes writes.
fn retry_unusable(storage: &StorageServer) {
    let slot = storage.slot.read();
    let is_due = storage.unusable.lock().is_some() && !storage.env.is_stopped();
    if is_due && (matches!(*slot, Slot::Served(_)) || storage.directory.is_writable(0)) {
        *storage.unusable.lock() = None;
    }
}

/// Starts again from the disk, as after a crash. A node that came back only to fail again would never be replaced, so
/// the disk must take a write first.
fn reopen(storage: &StorageServer, fault: &str) {
    storage.env.warn(&format!(
        "the disk has failed ({fault}); the node opens again once the disk takes writes"
    ));
    if let Slot::Served(served) = &*storage.slot.read()
        && let _marking = served.marking.lock()
        && let needed = served.server.needed_bytes.load(Ordering::Relaxed)
        && !storage.directory.is_writable(needed)
    {
        return;
    }
    let mut slot = storage.slot.write();
    let has_failed = matches!(&*slot, Slot::Served(served) if served.server.failure().is_some());
    if has_failed && !storage.env.is_stopped() {
        storage
            .load(&mut slot)
            .unwrap_or_else(|it| storage.env.warn(&it.to_string()));
    }
}

/// Lets the node go on when background work finds the disk full. The WAL keeps the records, and garbage collection
/// may free space.
fn unless_full<T>(
    storage: &StorageServer,
    done: Result<T, impl Into<HostError>>,
) -> Result<(), HostError> {
    match done.map_err(Into::into) {
        Err(
            HostError::Store(StoreError::Full { source, .. })
            | HostError::Wal(LogError::Full { source, .. }),
        ) => {
            // The same text for every step, because the log drops only repeated lines.
            let shortage = Shortage::of(&source);
            let (fault, remedy) = (shortage.fault(), shortage.remedy());
            storage
                .env
                .warn(&format!("{fault} the node's new layers; {remedy}"));
            Ok(())
        }
        done => done.map(drop),
    }
}

fn tend(
    storage: &StorageServer,
    served: &Served,
    elapsed: Duration,
    is_slow: bool,
) -> Result<(), String> {
    let id = served.identity.node;
    let is_tail = served.server.host.lock().tails.contains(id);
    let (store, wal) = {
        let host = served.server.host.lock();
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
    // Before any write, because the writer must hear of a disk that is full.
    if is_slow {
        measure(storage, served, &store);
    }
    let vdl = (served.server.host.lock().nodes.get(&id)).map(Node::vdl_hint);
    let vdl = vdl.unwrap_or_default();
    let work = || -> Result<(), HostError> {
        unless_full(storage, wal.prepare())?;
        // A log-only node keeps a blob until the references to it are in a layer, and they are few.
        let keeps_blobs = is_tail && is_slow && store.layers().is_empty() && store.has_blobs()?;
        let occasion = Occasion {
            is_requested: keeps_blobs && store.unflushed_bytes() > 0
                || is_slow && served.flush_soon.swap(false, Ordering::Relaxed),
            has_paused: served.schedule.lock().has_paused(vdl, elapsed),
        };
        let limits = storage.directory.sizes.flush;
        if let Some(flush) = limits.due(&wal, std::slice::from_ref(&store), occasion) {
            storage.env.note_activity();
            unless_full(storage, Serving(storage, served).flush())?;
            if flush.shrinks_wal {
                unless_full(storage, wal.shrink())?;
            }
        }
        // From here on no epoch changes, and no data from a peer arrives. Commits and reads go on.
        let background = served.server.background.lock();
        if is_slow && leave_groups(served) {
            Serving(storage, served).flush()?;
        }
        let mut node = Tending {
            storage,
            served,
            store: &store,
            background,
            begun: storage.env.now(),
        };
        let allowance = allowance(storage, elapsed);
        (served.schedule.lock()).compact_and_scrub(&mut node, vdl, allowance)?;
        let Some(manifest) = served.peers.lock().manifest.clone() else {
            return Ok(());
        };
        gossip(served, &manifest);
        repair(storage, served, &store, &manifest)
    };
    work().map_err(|error| error.to_string())
}

fn allowance(storage: &StorageServer, elapsed: Duration) -> Allowance {
    let rate = storage.background_bytes_per_s.load(Ordering::Relaxed);
    let (bytes, is_idle) = (rate.div_ceil(COMPACT_SHARE), storage.env.is_idle());
    Allowance {
        elapsed,
        compaction_bytes: bytes,
        slice_bytes: SLICE_BYTES_PER_S / COMPACT_SHARE,
        scrub_bytes: if is_idle { bytes * SLOW_EVERY } else { bytes },
        is_idle,
    }
}

/// A server's node during the slices of a round.
struct Tending<'s> {
    storage: &'s StorageServer,
    served: &'s Served,
    store: &'s Arc<NodeStore>,
    background: MutexGuard<'s, ()>,
    begun: Duration,
}

impl Tended for Tending<'_> {
    type Error = HostError;

    fn stores(&self) -> Vec<Arc<NodeStore>> {
        vec![self.store.clone()]
    }

    fn compact(&mut self, bytes: u64, load: Load) -> Result<bool, HostError> {
        let (served, id, mut used) = (self.served, self.served.identity.node, 0);
        let manifest = served.peers.lock().manifest.clone();
        let Some(roots) = manifest.and_then(|it| served.server.host.lock().roots(id, &it)) else {
            return Ok(false);
        };
        let compaction = Compaction {
            load,
            ..Compaction::new(&roots, bytes)
        };
        let compacted = compaction.run(self.store, drop);
        unless_full(self.storage, compacted.map(|bytes| used = bytes))?;
        if used > 0 {
            self.storage.env.note_activity();
        }
        Ok(used >= bytes / 2)
    }

    fn scrub(&mut self, store: &NodeStore, bytes: u64) -> Result<bool, HostError> {
        Ok(self.served.repairs.lock().scrub(store, bytes)?.finished)
    }

    /// The round ends after a tick, so that the next one can flush.
    fn between_slices(&mut self) -> bool {
        MutexGuard::bump(&mut self.background);
        self.storage.env.now() - self.begun < TICK
    }
}

fn measure(storage: &StorageServer, served: &Served, store: &NodeStore) {
    let bytes = store.used_bytes() + store.unflushed_bytes();
    let (layers, disk) = (store.layers().len() as u64, storage.directory.usage(store));
    let mut size = served.size.lock();
    (size.bytes, size.layers, size.disk) = (bytes, layers, Some(disk));
}

fn estimate_history(storage: &StorageServer, served: &Served) {
    let sample = || {
        let (host, id) = (served.server.host.lock(), served.identity.node);
        let node = host.nodes.get(&id).filter(|_| !host.tails.contains(id))?;
        Some((node.store.clone()?, node.history.clone(), node.vdl_hint()))
    };
    if let Some(share) = served.history.lock().estimate(|| storage.env.now(), sample) {
        served.size.lock().history_share = Some(share);
    }
}

/// Drops the copies that have moved to other nodes. Returns whether there were any.
fn leave_groups(served: &Served) -> bool {
    // The host stays locked, so nothing is acknowledged under a later manifest before this has ended.
    let mut host = served.server.host.lock();
    let manifest = served.peers.lock().manifest.clone();
    let manifest = manifest.filter(|it| it.is_spread());
    manifest.is_some_and(|it| host.nodes.values_mut().any(|node| node.leave_groups(&it)))
}

/// One round of the repair of what is corrupt. If the peers do not help, the writer rebuilds the node.
fn repair(
    storage: &StorageServer,
    served: &Served,
    store: &NodeStore,
    manifest: &Manifest,
) -> Result<(), HostError> {
    let node = Serving(storage, served);
    if !(node.lock_host().nodes.get(&served.identity.node)).is_some_and(|it| it.follows(manifest)) {
        return Ok(());
    }
    let round = served.repairs.lock().round(&node, store, manifest);
    for file in round.repaired {
        served.repaired.fetch_add(1, Ordering::Relaxed);
        storage
            .env
            .warn(&format!("repaired corruption in {file} from a peer"));
    }
    served.is_corrupt.store(round.is_stuck, Ordering::Relaxed);
    if let Some((peer, message)) = round.send {
        storage.env.note_activity();
        let route = served.peers.lock().route(peer);
        route.inspect(|it| it.send(Caller::default(), message));
    }
    let failure = round.failure.filter(|_| round.needs_restart);
    failure.map_or(Ok(()), |error| Err(error.into()))
}

fn gossip(served: &Served, manifest: &Manifest) {
    let round = (served.server.host.lock()).gossip(served.identity.node, manifest);
    let Some((peer, summaries)) = round else {
        return;
    };
    // A peer that has not taken the last answers yet would only ask for the same again.
    let route = served.peers.lock().route(peer);
    if let Some(route) = route.filter(|route| route.link.is_idle()) {
        for summary in summaries {
            route.send(Caller::default(), ToNode::Summary(summary));
        }
    }
}
