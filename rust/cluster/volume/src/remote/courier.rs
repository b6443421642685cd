//! Lets another instance send the writer's messages to the nodes, so that the six copies of each message use that
//! instance's network bandwidth instead of the writer's.
//!
//! ```text
//!   writer ── one copy ──> courier ── six copies ──> nodes ── answers ──> writer
//! ```
//! That instance is a *courier*. It gets the blobs of its own bulk load, or the log batches of its own commits.
//! To the protocol it is only a slow and lossy link: the messages carry the writer's identity and epoch, and the writer
//! resends any that are not answered.

use std::collections::{BTreeMap, VecDeque};
use std::io;
use std::sync::Arc;
use std::sync::mpsc::{RecvTimeoutError, SyncSender, TrySendError, sync_channel};
use std::time::{Duration, Instant};

use aurora_control::placement::COPIES_PER_ZONE;
use aurora_net::{Body, Frame};
use aurora_node::{Caller, ToNode};
use aurora_page::Lsn;
use aurora_proto::{NodeSet, Volume};
use aurora_redo::{PgBatch, PgId};
use parking_lot::Mutex;
use rustc_hash::FxHashMap;
use serde::{Deserialize, Serialize};

use crate::remote::client::NodeClient;
use crate::remote::endpoint::Lane;
use crate::remote::{Remote, TICK};
use crate::volume::ClusterVolume;

/// The writer sends batches itself if they are not durable this long after a courier got them. All later commits wait
/// meanwhile.
const RESEND_AFTER: Duration = Duration::from_millis(10);
/// The most deliveries queued for one courier. The writer sends further ones itself.
const WAITING_MAX: usize = 8;

/// A log batch or a blob, and its destination nodes.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Parcel {
    pub(crate) from: Caller,
    pub(crate) to: NodeSet,
    /// The protection group.
    pub pg: PgId,
    pub(crate) message: ToNode,
}

impl Parcel {
    fn lane(&self) -> Lane {
        self.last_lsn().map_or(Lane::Bulk, |_| Lane::Log)
    }

    fn last_lsn(&self) -> Option<Lsn> {
        match &self.message {
            ToNode::Batch(batch) => Some(batch.last_lsn()),
            _ => None,
        }
    }
}

/// The registered couriers. Each is identified by a *ticket*: its session id if it sends commits, or an id that is
/// valid for one bulk load.
#[derive(Default)]
pub struct Couriers {
    queues: Mutex<FxHashMap<u64, Arc<SyncSender<Vec<Parcel>>>>>,
    /// The commits that couriers have made, and whose records may not have been sent yet. A commit with LSNs in
    /// `(after, last]` is stored as `last -> (after, ticket)`.
    commits: Mutex<BTreeMap<Lsn, (Lsn, u64)>>,
}

impl Couriers {
    /// Notes that a session's commit has LSNs in `(after, last]`. It does nothing unless that session is a courier.
    pub fn note_commit(&self, session: u64, (after, last): (Lsn, Lsn)) {
        if last > after && self.queues.lock().contains_key(&session) {
            self.commits.lock().insert(last, (after, session));
        }
    }

    /// Splits the batches of one group commit, and queues for each courier the records of its own commits. Returns the
    /// parcels that the writer must send itself.
    pub(super) fn assign_to_couriers(&self, round: Vec<Parcel>) -> Vec<Parcel> {
        let mut commits = self.commits.lock();
        if commits.is_empty() {
            return round;
        }
        let origin = |lsn: Lsn| {
            let (_, (after, session)) = commits.range(lsn..).next()?;
            (*after < lsn).then_some(*session)
        };
        let mut shares = BTreeMap::<Option<u64>, Vec<Parcel>>::new();
        for parcel in &round {
            let ToNode::Batch(batch) = &parcel.message else {
                shares.entry(None).or_default().push(parcel.clone());
                continue;
            };
            for records in batch
                .records
                .chunk_by(|a, b| origin(a.lsn) == origin(b.lsn))
            {
                let part = PgBatch {
                    records: records.to_vec(),
                    ..**batch
                };
                let message = ToNode::Batch(Arc::new(part));
                let share = shares.entry(origin(records[0].lsn)).or_default();
                share.push(Parcel { message, ..*parcel });
            }
        }
        let sent = round.iter().filter_map(Parcel::last_lsn).max();
        commits.retain(|last, _| Some(*last) > sent);
        drop(commits);
        let refused = |(ticket, parcels)| self.try_enqueue(ticket, parcels);
        shares.into_iter().flat_map(refused).collect()
    }

    /// Deregisters a courier.
    pub(super) fn dismiss(&self, ticket: Option<u64>) {
        self.queues.lock().retain(|it, _| Some(*it) != ticket);
    }

    /// Queues parcels for a courier. Returns them if there is no such courier, or if its queue is full.
    pub(super) fn try_enqueue(&self, ticket: Option<u64>, parcels: Vec<Parcel>) -> Vec<Parcel> {
        let queues = self.queues.lock();
        let Some(queue) = ticket.and_then(|ticket| queues.get(&ticket)) else {
            return parcels;
        };
        match queue.try_send(parcels) {
            Ok(()) => Vec::new(),
            Err(TrySendError::Full(parcels) | TrySendError::Disconnected(parcels)) => parcels,
        }
    }
}

impl Remote {
    /// Registers a courier, and passes its parcels to `send` until that fails or `has_left` returns true. The first
    /// call of `send` has no parcels, and confirms the registration.
    pub fn serve_courier(
        &self,
        (volume, ticket): (&ClusterVolume, u64),
        send: impl Fn(&[Parcel]) -> io::Result<()>,
        has_left: impl Fn() -> bool,
    ) {
        let (queue, waiting) = sync_channel(WAITING_MAX);
        let queue = Arc::new(queue);
        self.couriers.queues.lock().insert(ticket, queue.clone());
        let mut unanswered = VecDeque::<(Instant, Vec<Parcel>)>::new();
        let resend = |mut parcels: Vec<Parcel>| {
            parcels.retain(|it| it.last_lsn().is_none_or(|last| last > volume.vdl()));
            self.client.deliver(&parcels);
        };
        let mut is_connected = send(&[]).is_ok();
        while is_connected {
            let due = unanswered.front().map(|(due, _)| *due);
            let wait = due.map_or(TICK, |due| due.saturating_duration_since(Instant::now()));
            match waiting.recv_timeout(wait) {
                Ok(parcels) => {
                    is_connected = send(&parcels).is_ok();
                    // Schedule a resend for log batches and failed sends only. A blob upload does its own retries.
                    if !is_connected || parcels.iter().any(|it| it.last_lsn().is_some()) {
                        unanswered.push_back((Instant::now() + RESEND_AFTER, parcels));
                    }
                }
                Err(RecvTimeoutError::Timeout) => is_connected = !has_left(),
                Err(RecvTimeoutError::Disconnected) => is_connected = false,
            }
            let now = Instant::now();
            let late = unanswered.partition_point(|(due, _)| *due <= now);
            unanswered.drain(..late).for_each(|(_, it)| resend(it));
        }
        // Deregister by queue rather than by ticket, because the same session may already have a newer connection.
        (self.couriers.queues.lock()).retain(|_, other| !Arc::ptr_eq(other, &queue));
        let left = unanswered.into_iter().map(|(_, parcels)| parcels);
        left.chain(waiting.try_iter()).for_each(resend);
    }
}

impl NodeClient {
    /// Whether this client has links to enough of a parcel's nodes for a write quorum.
    pub fn reaches_quorum(&self, parcel: &Parcel) -> bool {
        let up = self.nodes_where(|it| it.is_up(parcel.lane()));
        parcel.to.difference(up).len() <= COPIES_PER_ZONE
    }

    /// Sends parcels to their nodes without waiting. Returns the bytes of all copies.
    pub fn deliver(&self, parcels: &[Parcel]) -> u64 {
        let bodies = (parcels.iter()).filter_map(|it| Some((it, Body::new(&it.message).ok()?)));
        let bodies: Vec<(&Parcel, Body)> = bodies.collect();
        // The first parcel decides which connection (lane) is used, because a delivery holds either only log batches or
        // one blob.
        let lane = parcels.first().map_or(Lane::Bulk, Parcel::lane);
        let mut bytes = 0;
        for route in self.routes().iter().filter(|it| it.is_up(lane)) {
            let node = route.id();
            let own = bodies.iter().filter(|(it, _)| it.to.contains(node));
            bytes += own.clone().map(|(_, it)| it.bytes() as u64).sum::<u64>();
            let frames = own.filter_map(|(parcel, body)| route.frame(parcel.from, body));
            route
                .endpoint
                .link(lane)
                .send(&frames.collect::<Vec<Frame>>());
        }
        bytes
    }
}
