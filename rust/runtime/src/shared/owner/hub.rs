//! Sends the feed to all members, and publishes what has been acknowledged.
//!
//! A commit only queues its frame. A member gets its queue with the next reply, or at the next tick. So idle members
//! cost a commit no system call.

use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use aurora_engine::{Guest, LockWaker, Subscriber, TxnId, Update};
use aurora_page::Lsn;
use aurora_redo::History;
use parking_lot::{Mutex, MutexGuard, RwLock};

use crate::faults::RemoteReplicas;
use crate::options::MemberRole;
use crate::shared::message::{FeedStart, Report, ToMember};
use crate::shared::owner::Server;
use crate::shared::presence::Presence;
use crate::shared::socket::{Frame, Outbox, frame_of};

/// A member with more than this in its queue, beside the largest message, is dropped. It rejoins with an empty cache.
const QUEUE_BYTES_MAX: usize = 64 << 20;
const BACKLOG_BYTES_MAX: usize = 16 << 20;
/// Commits whose time is kept, to compute lags.
const TIMES_MAX: usize = 4096;

/// A member, as the owner knows it.
pub(super) struct Peer {
    pub session: u64,
    pub number: u32,
    pub name: String,
    pub role: MemberRole,
    pub tier: u8,
    pub guest: Guest,
    pub outbox: Arc<Outbox>,
    pub report: Mutex<Option<Report>>,
    /// Held by the thread that serves the link.
    pub serving: Mutex<()>,
    /// Whether it may take locks: the gate is open, and its link is served.
    pub takes_locks: RwLock<bool>,
    /// The position that it was told last.
    pub told: AtomicU64,
    /// Set during an injected replica failure. It is locked only under the feed's lock.
    pub withheld: Mutex<Option<Withheld>>,
}

/// The feed that a replica does not get yet. Heartbeats still reach it, so that it does not suspect the owner.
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

    /// Queues a frame of the feed, and returns the bytes that wait.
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

/// The feed since the owner started, for members that come from its predecessor.
struct Backlog {
    start: FeedStart,
    frames: Vec<Frame>,
    bytes: usize,
}

#[derive(Default)]
pub(super) struct Feed {
    pub peers: Vec<Arc<Peer>>,
    tip: Lsn,
    durable: Lsn,
    history: History,
    /// The engine's branch.
    branch: u64,
    position: u64,
    backlog: Option<Backlog>,
    times: VecDeque<(Lsn, i64)>,
}

/// The subscriber of the owner's engine. Its lock is taken under the commit lock.
pub(super) struct Hub {
    feed: Mutex<Feed>,
    /// Added to the engine's branch, so that no two owners name a branch alike.
    salt: u64,
    pub members: Option<Arc<Presence>>,
}

impl Hub {
    pub fn new(salt: u64, members: Option<Arc<Presence>>) -> Hub {
        let feed = Mutex::default();
        Hub {
            feed,
            salt,
            members,
        }
    }

    pub fn lock(&self) -> MutexGuard<'_, Feed> {
        self.feed.lock()
    }

    pub fn peers(&self) -> Vec<Arc<Peer>> {
        self.lock().peers.clone()
    }

    /// The engine's branch for one that a member names.
    pub fn engine_branch(&self, named: u64) -> u64 {
        named.wrapping_sub(self.salt)
    }

    /// Sets the History at the start of the feed.
    pub fn set_history(&self, history: &History) {
        let mut feed = self.lock();
        if history.first_new_lsn() >= feed.history.first_new_lsn() {
            feed.history = history.clone();
        }
    }

    /// Keeps the feed from here on, until [`Hub::drop_backlog`].
    pub fn keep_backlog(&self) {
        let mut feed = self.lock();
        feed.durable = feed.tip;
        feed.backlog = Some(Backlog {
            start: self.start_now(&feed),
            frames: Vec::new(),
            bytes: 0,
        });
    }

    /// The LSN after which the backlog begins.
    pub fn backlog_start(&self) -> Option<Lsn> {
        self.lock().backlog.as_ref().map(|backlog| backlog.start.at)
    }

    pub fn drop_backlog(&self) {
        self.lock().backlog = None;
    }

    fn start_now(&self, feed: &Feed) -> FeedStart {
        FeedStart {
            at: feed.tip,
            durable: feed.durable,
            history: feed.history.clone(),
            branch: feed.branch.wrapping_add(self.salt),
        }
    }

    /// Where a member's feed begins, and its first frames. The backlog is of use to one that has all before it.
    pub fn start_for(&self, feed: &Feed, applied: Option<Lsn>) -> (FeedStart, Vec<Frame>) {
        match &feed.backlog {
            Some(backlog) if applied >= Some(backlog.start.at) => {
                (backlog.start.clone(), backlog.frames.clone())
            }
            _ => (self.start_now(feed), Vec::new()),
        }
    }

    /// Notes the VDL. Commits up to it may be acknowledged once this returns [18].
    pub fn note_durable(&self, feed: &mut Feed, vdl: Lsn) {
        // An MTR can be durable a moment before it is in the feed.
        let durable = vdl.min(feed.tip);
        if durable > feed.durable {
            feed.durable = durable;
            self.advance(feed);
        }
    }

    /// The same before a reply on a member's link. The reply itself tells that member, so only others need the word to
    /// change. If it changed, the member's transactions would wait for the reply to arrive.
    pub fn note_durable_for(&self, feed: &mut Feed, vdl: Lsn, peer: &Peer) {
        match &feed.peers[..] {
            [only] if std::ptr::eq(&**only, peer) => {
                feed.durable = feed.durable.max(vdl.min(feed.tip))
            }
            _ => self.note_durable(feed, vdl),
        }
    }

    /// Makes every member ask for the feed before its next transaction.
    pub fn advance(&self, feed: &mut Feed) {
        feed.position = self
            .members
            .as_deref()
            .map_or(feed.position + 1, Presence::advance);
    }
}

impl Feed {
    /// Queues the durable LSN for a member.
    pub fn tell_durable(&self, peer: &Peer, ticket: u64) {
        peer.told.store(self.position, Ordering::Relaxed);
        let (lsn, position) = match &*peer.withheld.lock() {
            None => (self.durable, self.position),
            Some(withheld) => (withheld.durable, withheld.position),
        };
        peer.outbox.put(&ToMember::Durable {
            lsn,
            position,
            ticket,
        });
    }

    pub fn has_news_for(&self, peer: &Peer) -> bool {
        peer.told.load(Ordering::Relaxed) != self.position
    }

    /// How many LSNs a reader at `readable` is behind, and the time of the oldest durable commit that it lacks.
    pub fn behind(&self, readable: Lsn) -> (u64, Option<i64>) {
        let next = self.times.partition_point(|(lsn, _)| *lsn <= readable);
        let next = self.times.get(next).filter(|(lsn, _)| *lsn <= self.durable);
        (
            self.durable.0.saturating_sub(readable.0),
            next.map(|(_, time_us)| *time_us),
        )
    }

    fn queue(&mut self, frame: &Frame) {
        for peer in &self.peers {
            if peer.queue(frame.clone()) > QUEUE_BYTES_MAX {
                peer.outbox.close();
            }
        }
        if let Some(backlog) = &mut self.backlog {
            backlog.bytes += frame.len();
            backlog.frames.push(frame.clone());
        }
        self.backlog
            .take_if(|backlog| backlog.bytes > BACKLOG_BYTES_MAX);
    }
}

impl Subscriber for Hub {
    fn start(&self, at: Lsn, branch: u64) {
        let mut feed = self.lock();
        (feed.tip, feed.durable, feed.branch) = (at, Lsn::NONE, branch);
        feed.times.clear();
        self.advance(&mut feed);
    }

    fn publish(&self, update: Update) {
        let message = ToMember::Feed(update);
        let frame = frame_of(&message);
        let mut feed = self.lock();
        match &frame {
            Ok(frame) => feed.queue(frame),
            // Nobody may continue without it.
            Err(_) => {
                feed.peers.iter().for_each(|peer| peer.outbox.close());
                feed.backlog = None;
            }
        }
        match message {
            ToMember::Feed(Update::Mtr(mtr)) => {
                feed.tip = mtr.numbered.last;
                if feed.times.len() == TIMES_MAX {
                    feed.times.pop_front();
                }
                feed.times.push_back((mtr.numbered.last, mtr.time_us()));
            }
            ToMember::Feed(Update::Branch(branch)) => {
                (feed.tip, feed.durable, feed.history) = (branch.at, branch.at, branch.history);
                feed.branch += 1;
                feed.times.clear();
                self.advance(&mut feed);
            }
            _ => {}
        }
    }
}

impl RemoteReplicas for Server {
    fn names(&self) -> Vec<String> {
        let peers = self.candidates().into_iter();
        let replicas = peers.filter(|peer| peer.role == MemberRole::Replica);
        replicas.map(|peer| peer.name.clone()).collect()
    }

    fn cut_off(&self, names: &[&str]) {
        let feed = self.hub.lock();
        for peer in &feed.peers {
            let mut withheld = peer.withheld.lock();
            if names.contains(&peer.name.as_str()) {
                withheld.get_or_insert_with(|| Withheld {
                    durable: feed.durable,
                    position: feed.position,
                    frames: Vec::new(),
                    bytes: 0,
                });
            } else if let Some(Withheld { frames, .. }) = withheld.take() {
                drop(withheld);
                frames.into_iter().for_each(|frame| _ = peer.queue(frame));
                feed.tell_durable(peer, 0);
            }
        }
    }
}

/// Sends members the locks that they have waited for. It is weak because a peer refers to the lock table.
pub(super) struct GrantSender(pub std::sync::Weak<Hub>);

impl LockWaker for GrantSender {
    fn wake(&self, granted: &[TxnId]) {
        for txn in granted.iter().filter(|txn| txn.follower() != 0) {
            let find = |hub: Arc<Hub>| {
                let feed = hub.lock();
                feed.peers
                    .iter()
                    .find(|peer| peer.number == txn.follower())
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
