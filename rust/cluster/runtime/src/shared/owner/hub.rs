//! Sends the owner's change stream (the *feed*) to all members, and publishes how far commits have been acknowledged.
//!
//! A commit only appends its encoded message (frame) to each member's queue. The queue is sent with the next reply to
//! that member, or on a timer. Idle members therefore add no system calls to a commit.

use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Instant;

use aurora_engine::{Guest, LockWaker, Publisher, Subscriber, TxnId, Update};
use aurora_net::Backoff;
use aurora_page::Lsn;
use aurora_volume::options::MemberRole;
use parking_lot::{Mutex, MutexGuard, RwLock};

use crate::faults::MemberReplicas;
use crate::shared::message::{Report, ToMember};
use crate::shared::owner::Server;
use crate::shared::owner::detached::DetachedCommits;
use crate::shared::presence::Presence;
use crate::shared::ranking::Profile;
use crate::shared::socket::{Frame, Outbox, frame_of};

/// A member whose queue exceeds this size, not counting its largest message, is disconnected and rejoins with an empty
/// cache. The limit allows for the largest transaction, 128 MiB, which is split into many messages.
const QUEUE_BYTES_MAX: usize = (64 + 128) << 20;
/// The number of recent commit timestamps kept to compute replica lag.
const COMMIT_TIMES_MAX: usize = 4096;

/// A member, as the owner knows it.
pub(super) struct Peer {
    pub session: u64,
    /// Whether it runs on the sequencer, and so needs no feed and has its locks and read points there already.
    pub is_own: bool,
    pub member_id: u32,
    pub name: String,
    pub profile: Profile,
    pub joined: Instant,
    pub guest: Guest,
    pub outbox: Arc<Outbox>,
    pub report: Mutex<Option<Report>>,
    /// When the last report arrived.
    pub reported: Mutex<Instant>,
    /// Held by the thread that serves the link.
    pub serving: Mutex<()>,
    /// Whether the member may take locks. True while its connection is being served. After a hand-over, it stays false
    /// until members have reacquired the locks that they held under the previous owner, or have run out of time.
    pub may_take_locks: RwLock<bool>,
    pub detached: DetachedCommits,
    /// The feed position last sent to the member. The owner advances a shared position counter before it acknowledges
    /// commits, and a member compares that counter with its own position to detect that it is behind.
    pub sent_position: AtomicU64,
    /// Set during an injected replica failure. It is locked only under the feed's lock.
    pub withheld: Mutex<Option<Withheld>>,
}

/// Feed messages held back from a replica by an injected fault. Heartbeats still reach the replica, so that it does not
/// suspect the owner.
pub(super) struct Withheld {
    durable: Lsn,
    position: u64,
    frames: Vec<Frame>,
    bytes: usize,
}

impl Peer {
    pub fn send(&self, message: &ToMember) {
        self.outbox.put(message);
        self.outbox.flush();
    }

    /// Queues a frame of the feed, and returns the size of the backlog in bytes.
    fn queue(&self, frame: Frame) -> usize {
        match &mut *self.withheld.lock() {
            None => self.outbox.push(frame),
            Some(withheld) => {
                withheld.bytes += frame.len();
                withheld.frames.push(frame);
                withheld.bytes
            }
        }
    }
}

pub(super) struct Feed {
    pub peers: Vec<Arc<Peer>>,
    pub publisher: Publisher<Frame>,
    commit_times: VecDeque<(Lsn, i64)>,
}

/// Receives every change from the owner's engine, and queues it for the members. The engine's commit lock is taken
/// before the `feed` lock.
pub(super) struct Hub {
    feed: Mutex<Feed>,
    /// A random offset added to the engine's timeline id (branch number), so that these ids differ between owners.
    branch_offset: u64,
    pub presence: Option<Arc<Presence>>,
    /// Lets the heartbeat thread rest.
    pub backoff: Backoff,
}

impl Hub {
    pub fn new(branch_offset: u64, presence: Option<Arc<Presence>>) -> Hub {
        let counter = presence.clone();
        let raise = move |last| counter.as_deref().map_or(last + 1, Presence::advance);
        let feed = Mutex::new(Feed {
            peers: Vec::new(),
            publisher: Publisher::new(raise),
            commit_times: VecDeque::new(),
        });
        Hub {
            feed,
            branch_offset,
            presence,
            backoff: Backoff::default(),
        }
    }

    pub fn lock(&self) -> MutexGuard<'_, Feed> {
        self.feed.lock()
    }

    pub fn peers(&self) -> Vec<Arc<Peer>> {
        self.lock().peers.clone()
    }

    /// Converts a branch number sent by a member to the engine's own.
    pub fn engine_branch(&self, member_branch: u64) -> u64 {
        member_branch.wrapping_sub(self.branch_offset)
    }
}

impl Feed {
    /// Whether a member follows the feed, or may yet come for it.
    pub fn needs_frames(&self) -> bool {
        self.publisher.keeps_frames() || self.peers.iter().any(|peer| !peer.is_own)
    }

    fn record_update(&mut self, update: &Update, frame: Option<&Frame>) {
        (self.publisher).publish(update, frame.map(|frame| (frame, frame.len())));
        match update {
            Update::Mtr(mtr) => {
                if self.commit_times.len() == COMMIT_TIMES_MAX {
                    self.commit_times.pop_front();
                }
                self.commit_times
                    .push_back((mtr.numbered.last, mtr.time_us()));
            }
            Update::Branch(_) => self.commit_times.clear(),
            Update::Hold(_) => {}
        }
    }

    /// Publishes the durable LSN before a reply to `peer`, so that every member can see the commits that the reply
    /// acknowledges. See [`Publisher::before_reply`].
    pub fn before_reply(&mut self, vdl: Lsn, peer: &Peer) {
        let is_only = matches!(&self.peers[..], [only] if std::ptr::eq(&**only, peer));
        self.publisher.before_reply(vdl, is_only);
    }

    /// Queues the durable LSN for a member.
    pub fn queue_durable(&self, peer: &Peer, ticket: u64) {
        peer.sent_position
            .store(self.publisher.position(), Ordering::Relaxed);
        let (lsn, position) = match &*peer.withheld.lock() {
            None => (self.publisher.durable(), self.publisher.position()),
            Some(withheld) => (withheld.durable, withheld.position),
        };
        peer.outbox.put(&ToMember::Durable {
            lsn,
            position,
            ticket,
        });
    }

    pub fn has_unsent_position(&self, peer: &Peer) -> bool {
        peer.sent_position.load(Ordering::Relaxed) != self.publisher.position()
    }

    /// Returns the lag of a replica that has reached `readable`: the distance in LSNs, and the timestamp of the oldest
    /// durable commit that it has not applied.
    pub fn replica_lag(&self, readable: Lsn) -> (u64, Option<i64>) {
        let durable = self.publisher.durable();
        let next = self
            .commit_times
            .partition_point(|(lsn, _)| *lsn <= readable);
        let next = self
            .commit_times
            .get(next)
            .filter(|(lsn, _)| *lsn <= durable);
        (durable.0.saturating_sub(readable.0), next.map(|it| it.1))
    }
}

impl Subscriber for Hub {
    fn shared_words(&self) -> Option<Arc<dyn aurora_engine::SharedWords>> {
        let is_mapped = |it: &Arc<Presence>| matches!(**it, Presence::File(_));
        Some(self.presence.clone().filter(is_mapped)?)
    }

    fn start(&self, at: Lsn, branch: u64) {
        self.backoff.note_activity();
        let mut feed = self.lock();
        feed.commit_times.clear();
        feed.publisher
            .start(at, branch.wrapping_add(self.branch_offset));
    }

    fn publish(&self, update: Update) {
        self.backoff.note_activity();
        let mut feed = self.lock();
        let needs_frame = feed.needs_frames();
        let message = ToMember::Feed(update);
        // Release the feed lock while encoding, because a large update takes long and replies need the lock.
        let encode = || MutexGuard::unlocked(&mut feed, || frame_of(&message).ok());
        let frame = needs_frame.then(encode).flatten();
        let ToMember::Feed(update) = message else {
            return;
        };
        feed.record_update(&update, frame.as_ref());
        for peer in feed.peers.iter().filter(|peer| !peer.is_own) {
            let waiting = frame.clone().map(|frame| peer.queue(frame));
            // A member must not skip an update, so disconnect it if encoding failed or its queue is full.
            if waiting.is_none_or(|bytes| bytes > QUEUE_BYTES_MAX) {
                peer.outbox.close();
            }
        }
    }
}

impl MemberReplicas for Server {
    fn names(&self) -> Vec<String> {
        let peers = self.candidates().into_iter();
        let replicas = peers.filter(|peer| peer.profile.role == MemberRole::Replica);
        replicas.map(|peer| peer.name.clone()).collect()
    }

    fn cut_off(&self, names: &[&str]) {
        self.hub.backoff.note_activity();
        let feed = self.hub.lock();
        for peer in &feed.peers {
            let mut withheld = peer.withheld.lock();
            if names.contains(&peer.name.as_str()) {
                withheld.get_or_insert_with(|| Withheld {
                    durable: feed.publisher.durable(),
                    position: feed.publisher.position(),
                    frames: Vec::new(),
                    bytes: 0,
                });
            } else if let Some(Withheld { frames, .. }) = withheld.take() {
                drop(withheld);
                frames.into_iter().for_each(|frame| _ = peer.queue(frame));
                feed.queue_durable(peer, 0);
            }
        }
    }
}

/// Notifies members when a lock that they waited for is granted. The reference is weak to avoid a cycle: a peer refers
/// to the lock table.
pub(super) struct GrantSender(pub std::sync::Weak<Hub>);

impl LockWaker for GrantSender {
    fn wake(&self, granted: &[TxnId]) {
        for txn in granted.iter().filter(|txn| txn.follower() != 0) {
            let find = |hub: Arc<Hub>| {
                let feed = hub.lock();
                feed.peers
                    .iter()
                    .find(|peer| peer.member_id == txn.follower())
                    .cloned()
            };
            if let Some(peer) = self.0.upgrade().and_then(find)
                && let Some(reply) = peer.guest.granted(*txn)
            {
                peer.send(&ToMember::Lock(reply));
            }
        }
    }
}
