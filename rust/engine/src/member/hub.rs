//! The owner's list of members. It admits and dismisses them, and sends them the feed.
//!
//! A commit only appends its frame to each member's queue. The queue is sent with the next reply to that member, or at
//! a tick. Idle members therefore add no system calls to a commit.

use std::ops::Deref;
use std::sync::{Arc, Weak};
use std::time::Duration;

use aurora_page::{Lsn, PageId, invariant};
use aurora_proto::Volume;
use aurora_redo::History;
use serde::Serialize;

use crate::engine::Engine;
use crate::engine::feed::{Subscriber, Update};
use crate::engine::shared_ranges::SharedWords;
use crate::forwarding::admission::LockClaims;
use crate::forwarding::publisher::Publisher;
use crate::forwarding::row_stream::RowBatch;
use crate::forwarding::sequencer::Guest;
use crate::lock_wait::TxnId;
use crate::locks::LockWaker;
use crate::locks::forwarded::LockRequest;
use crate::member::message::{Frame, Hello, MemberRole, Profile, ToMember, Welcome, frame_of};
use crate::member::ports::{Counters, Outlet, OwnerProcess};
use crate::sync::Mutex;
use crate::sync::atomic::{AtomicBool, AtomicU64, Ordering};

/// A member's queue that exceeds this size is sent at the next tick, without waiting for a heartbeat.
const QUEUE_BYTES_DUE: usize = 128 << 10;

/// The sizes from which a member or a commit must not hold up the others.
#[derive(Clone, Copy, Debug)]
pub struct Limits {
    /// A member whose queue exceeds this size, not counting its largest message, is disconnected and must rejoin.
    pub queue_bytes: usize,
    /// A commit of this many rows, or as many KiB, is slow.
    pub slow_size: usize,
}

impl Default for Limits {
    fn default() -> Limits {
        Limits {
            // This allows for the largest transaction, 128 MiB, which is split into many messages.
            queue_bytes: (64 + 128) << 20,
            slow_size: 1024,
        }
    }
}

/// What a [`Hub`] is made of.
pub struct HubConfig {
    /// A random offset added to the engine's branch numbers, so that members can tell those of two owners apart.
    pub branch_offset: u64,
    /// `None` if the owner has opened the cluster exclusively, and so serves only readers.
    pub counters: Option<Arc<dyn Counters>>,
    /// The session of the member in the owner's process.
    pub own_session: u64,
    /// See [`Limits`].
    pub limits: Limits,
    /// Called for each change and request, so that the driver's ticks can rest in between.
    pub note_activity: Box<dyn Fn() + Send + Sync>,
}

/// A member that the driver has accepted, for [`Hub::admit`].
pub struct Newcomer<X> {
    /// From [`Hub::member_id_for`].
    pub member_id: u32,
    /// Its name.
    pub name: String,
    /// Its role, and its place in an election.
    pub profile: Profile,
    /// The owner's end of its link.
    pub outbox: Arc<dyn Outlet>,
    /// The driver's own state for it, to which its [`Peer`] dereferences.
    pub local: X,
}

/// A member, as the owner knows it for the life of one link.
pub struct Peer<X> {
    /// See [`Hello::session`].
    pub session: u64,
    /// Whether it runs on the sequencer, and so needs no feed and has its locks and read points there already.
    pub is_own: bool,
    /// Its id, which is 0 for a reader.
    pub member_id: u32,
    /// Its name.
    pub name: String,
    /// Its role.
    pub role: MemberRole,
    /// Its place in an election.
    pub profile: Profile,
    /// Its locks and read points.
    pub guest: Guest,
    /// The owner's end of its link.
    pub outbox: Arc<dyn Outlet>,
    pub(super) running: Mutex<Vec<Running>>,
    pub(super) has_link_ended: AtomicBool,
    /// The position that it was last sent.
    sent_position: AtomicU64,
    /// Locked only under the feed's lock.
    withheld: Mutex<Option<Withheld>>,
    local: X,
}

/// A commit that runs beside its link, and what the link has brought for it meanwhile.
pub(super) struct Running {
    pub slot: u32,
    pub txn: TxnId,
    pub is_detached: bool,
    pub is_canceled: bool,
    pub rows: Option<RowBatch>,
    pub postponed: Vec<LockRequest>,
}

/// The feed that is held back from a replica; see [`Hub::withhold`].
struct Withheld {
    durable: Lsn,
    position: u64,
    frames: Vec<Frame>,
    bytes: usize,
}

impl<X> Deref for Peer<X> {
    type Target = X;

    fn deref(&self) -> &X {
        &self.local
    }
}

impl<X> Peer<X> {
    /// Sends a message to the member's driver.
    pub fn notify(&self, notice: impl Serialize) {
        self.outbox.send(&ToMember::<(), _>::Notice(notice));
    }

    pub(super) fn send(&self, message: &ToMember) {
        self.outbox.send(message);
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

struct Feed<X> {
    peers: Vec<Arc<Peer<X>>>,
    publisher: Publisher<Frame>,
}

impl<X> Feed<X> {
    fn needs_frames(&self) -> bool {
        self.publisher.keeps_frames() || self.peers.iter().any(|peer| !peer.is_own)
    }

    fn queue_durable(&self, peer: &Peer<X>, ticket: u64) {
        let (durable, position) = (self.publisher.durable(), self.publisher.position());
        invariant!(
            durable <= self.publisher.end(),
            "[18] {durable} is announced ahead of the feed"
        );
        peer.sent_position.store(position, Ordering::Relaxed);
        let (lsn, position) = match &*peer.withheld.lock() {
            None => (durable, position),
            Some(withheld) => (withheld.durable, withheld.position),
        };
        let message: ToMember = ToMember::Durable {
            lsn,
            position,
            ticket,
        };
        peer.outbox.put(&message);
    }
}

/// The members of one owner. `X` is the driver's state for each. The engine's commit lock is taken before the feed's.
pub struct Hub<X> {
    /// The members that may still reclaim their locks. The driver reads no link until that is over.
    pub claims: Mutex<LockClaims>,
    feed: Mutex<Feed<X>>,
    pub(super) config: HubConfig,
}

impl<X: Send + Sync + 'static> Hub<X> {
    /// Creates a hub without members.
    pub fn new(config: HubConfig) -> Arc<Hub<X>> {
        let counters = config.counters.clone();
        let advance = move |last| counters.as_ref().map_or(last + 1, |it| it.advance());
        Arc::new(Hub {
            claims: Mutex::new(LockClaims::new(Vec::new(), Duration::ZERO)),
            feed: Mutex::new(Feed {
                peers: Vec::new(),
                publisher: Publisher::new(advance),
            }),
            config,
        })
    }

    /// Starts an engine's feed. It reads the timeline afterwards, so that no switch falls in between.
    pub fn subscribe_to<V: Volume>(
        self: &Arc<Self>,
        engine: &Engine<V>,
        history: impl FnOnce() -> History,
    ) {
        engine.subscribe(Some(self.clone()));
        let history = history();
        self.feed.lock().publisher.set_history(&history);
    }

    /// Begins the term of a shared cluster's sequencer [19]. `claims` names the members that held locks at the
    /// hand-over. If the cluster `had_members`, the feed is kept for them until they return.
    pub fn begin_term<V: Volume>(
        self: &Arc<Self>,
        engine: &Engine<V>,
        history: &History,
        (claims, had_members): (LockClaims, bool),
    ) {
        self.subscribe_to(engine, || history.clone());
        engine.set_guest_waker(Arc::new(GrantSender(Arc::downgrade(self))));
        *self.claims.lock() = claims;
        let publisher = &mut self.feed.lock().publisher;
        publisher.begin_grace(engine);
        if !had_members {
            publisher.drop_backlog();
        }
    }
}

impl<X> Hub<X> {
    /// Whether the cluster is open in shared mode.
    pub fn is_shared(&self) -> bool {
        self.config.counters.is_some()
    }

    /// The members, in the order of their admission.
    pub fn peers(&self) -> Vec<Arc<Peer<X>>> {
        self.feed.lock().peers.clone()
    }

    /// Whether a member follows the feed, or may yet come for it.
    pub fn is_followed(&self) -> bool {
        self.feed.lock().needs_frames()
    }

    /// Chooses the id of a joining member. Fails with that id if another member has it.
    pub fn member_id_for<D>(&self, hello: &Hello<D>, role: MemberRole) -> Result<u32, u32> {
        let id = match (&hello.returning, &self.config.counters) {
            (_, None) => return Ok(0),
            _ if role == MemberRole::Reader => return Ok(0),
            (Some(returning), _) => returning.member_id,
            (None, Some(counters)) => counters.next_member(),
        };
        let is_taken = (self.feed.lock().peers.iter()).any(|peer| peer.member_id == id);
        if is_taken { Err(id) } else { Ok(id) }
    }

    /// Registers a member, and queues its [`Welcome`] and the start of its feed. The owner goes by the name of its own
    /// member, or else by `owner_name`.
    ///
    /// The driver admits and dismisses one member at a time, and first dismisses any earlier peer of this session.
    pub fn admit<P: OwnerProcess, D>(
        &self,
        process: &P,
        (hello, new): (&Hello<D>, Newcomer<X>),
        (owner_name, details): (&str, impl Serialize),
    ) -> Arc<Peer<X>> {
        (self.config.note_activity)();
        let peer = Arc::new(Peer {
            session: hello.session,
            is_own: hello.session == self.config.own_session,
            guest: process.with_engine(|engine| engine.guest(new.member_id, &new.name)),
            member_id: new.member_id,
            name: new.name,
            role: new.profile.role,
            profile: new.profile,
            outbox: new.outbox,
            running: Mutex::default(),
            has_link_ended: AtomicBool::new(false),
            sent_position: AtomicU64::new(0),
            withheld: Mutex::default(),
            local: new.local,
        });
        if peer.is_own {
            peer.guest.hold_no_points();
        }
        let returning = hello.returning.as_ref();
        let applied = returning.filter(|_| !peer.is_own).map(|it| it.applied);
        if applied.is_some() && peer.role != MemberRole::Reader && self.is_shared() {
            peer.guest.await_reads();
        }
        let mut claims = self.claims.lock();
        let has_locks = returning.is_some_and(|it| claims.arrive(&peer.guest, &it.held));
        drop(claims);
        let missed = applied.and_then(|applied| self.missed_after(process, applied));
        let volume = process.with_engine(|engine| engine.volume().clone());
        let mut feed = self.feed.lock();
        let (admission, frames) =
            (feed.publisher).admit(volume.vdl(), (applied, has_locks), missed);
        let is_resumed = admission.is_resumed;
        let own = feed.peers.iter().chain([&peer]).find(|peer| peer.is_own);
        peer.outbox.put(&Ok::<_, ()>(Welcome {
            is_shared: self.is_shared(),
            is_own: peer.is_own,
            owner: own.map_or(owner_name, |own| &own.name).to_owned(),
            member_id: peer.member_id,
            name: peer.name.clone(),
            origin: volume.origin(),
            geometry: volume.geometry(),
            admission,
            details,
        }));
        for frame in frames {
            peer.outbox.push(frame);
        }
        feed.queue_durable(&peer, 0);
        feed.peers.push(peer.clone());
        drop(feed);
        if !is_resumed {
            peer.guest.release_locks();
        }
        peer
    }

    /// Returns the pages changed by the previous owner's last commits, which a returning member missed, and the LSN at
    /// which those commits end. `None` if the member is too far behind or storage cannot list the pages.
    pub fn missed_after(
        &self,
        process: &impl OwnerProcess,
        applied: Lsn,
    ) -> Option<(Lsn, Vec<PageId>)> {
        let upto = self.feed.lock().publisher.short_gap_after(applied)?;
        Some((upto, process.pages_changed(applied, upto)?))
    }

    /// Forgets a member whose commits have all ended, and releases its locks. Returns whether it was the last.
    pub fn dismiss(&self, peer: &Arc<Peer<X>>) -> bool {
        let mut feed = self.feed.lock();
        feed.peers.retain(|other| !Arc::ptr_eq(other, peer));
        // The member may still be alive. It must not consider its cache current while the others commit without it [18].
        feed.publisher.advance();
        let was_last = feed.peers.is_empty();
        drop(feed);
        peer.outbox.close();
        peer.guest.release_locks();
        was_last
    }

    /// Makes the durable commits visible to all members, before they are acknowledged [18]. Returns their last LSN.
    pub fn publish_durable(&self, process: &impl OwnerProcess) -> Lsn {
        let publisher = &mut self.feed.lock().publisher;
        publisher.note_durable(process.vdl());
        publisher.durable()
    }

    /// As [`Hub::publish_durable`], ahead of a reply to `peer`, which also answers its sync with this ticket.
    pub(super) fn before_reply(&self, process: &impl OwnerProcess, peer: &Peer<X>, ticket: u64) {
        let mut feed = self.feed.lock();
        let is_only = matches!(&feed.peers[..], [only] if std::ptr::eq(&**only, peer));
        feed.publisher.before_reply(process.vdl(), is_only);
        feed.queue_durable(peer, ticket);
    }

    /// Sends what is due: to replicas any news, and to the others only a heartbeat or a long queue.
    pub fn tick(&self, process: &impl OwnerProcess, is_heartbeat: bool) {
        let mut feed = self.feed.lock();
        feed.publisher.note_durable(process.vdl());
        let (mut due, position) = (feed.peers.clone(), feed.publisher.position());
        due.retain(|peer| {
            let has_news = peer.sent_position.load(Ordering::Relaxed) != position;
            is_heartbeat
                || peer.role == MemberRole::Replica && has_news
                || peer.outbox.bytes() > QUEUE_BYTES_DUE
        });
        due.iter().for_each(|peer| feed.queue_durable(peer, 0));
        drop(feed);
        due.iter().for_each(|peer| peer.outbox.flush());
    }

    /// Stops waiting for the previous owner's members once this one has served for longer than `lease` [19].
    pub fn expire_grace(&self, served: Duration, lease: Duration) {
        self.feed.lock().publisher.expire_grace(served, lease);
    }

    /// The other processes' members that the next owner must wait for, once this one has stopped reading its links.
    pub fn holders(&self) -> Vec<u32> {
        let peers = self.peers().into_iter();
        let holders = peers.filter(|peer| !peer.is_own && peer.guest.has_claims());
        holders.map(|peer| peer.member_id).collect()
    }

    /// Ends all links, and with them the term.
    pub fn end_term(&self) {
        let mut feed = self.feed.lock();
        let peers = std::mem::take(&mut feed.peers);
        // The own member shares its read points with this sequencer, and would report those of the grace period.
        feed.publisher.end_grace();
        drop(feed);
        // Close all links before any peer releases its locks, because the next owner would not know of a grant.
        peers.iter().for_each(|peer| peer.outbox.close());
    }

    /// Holds back the feed from the chosen members, as an injected fault, and releases it to the others. Heartbeats
    /// still reach them, so that they do not suspect the owner.
    pub fn withhold(&self, is_chosen: impl Fn(&Peer<X>) -> bool) {
        (self.config.note_activity)();
        let feed = self.feed.lock();
        for peer in &feed.peers {
            let mut withheld = peer.withheld.lock();
            if is_chosen(peer) {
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

    /// The durable LSN that members have been told, or will be next.
    pub fn durable(&self) -> Lsn {
        self.feed.lock().publisher.durable()
    }
}

impl<X: Send + Sync> Subscriber for Hub<X> {
    fn shared_words(&self) -> Option<Arc<dyn SharedWords>> {
        let counters = self.config.counters.clone()?;
        (!counters.range_words().is_empty()).then_some(counters)
    }

    fn start(&self, at: Lsn, branch: u64) {
        (self.config.note_activity)();
        let mut feed = self.feed.lock();
        (feed.publisher).start(at, branch.wrapping_add(self.config.branch_offset));
    }

    fn publish(&self, update: Update) {
        (self.config.note_activity)();
        let mut feed = self.feed.lock();
        let (message, mut frame): (ToMember, _) = (ToMember::Feed(update), None);
        if feed.needs_frames() {
            // Release the lock while encoding, because a large update takes long and replies need the lock.
            drop(feed);
            frame = frame_of(&message).ok();
            feed = self.feed.lock();
        }
        let ToMember::Feed(update) = message else {
            return;
        };
        (feed.publisher).publish(&update, frame.as_ref().map(|frame| (frame, frame.len())));
        let limit = self.config.limits.queue_bytes;
        for peer in feed.peers.iter().filter(|peer| !peer.is_own) {
            let waiting = frame.clone().map(|frame| peer.queue(frame));
            // A member must not skip an update, so disconnect it if encoding failed or its queue is full.
            if waiting.is_none_or(|bytes| bytes > limit) {
                peer.outbox.close();
            }
        }
    }
}

/// Notifies members when a lock that they waited for is granted. The reference is weak to avoid a cycle: a peer refers
/// to the lock table.
struct GrantSender<X>(Weak<Hub<X>>);

impl<X: Send + Sync> LockWaker for GrantSender<X> {
    fn wake(&self, granted: &[TxnId]) {
        for txn in granted.iter().filter(|txn| txn.follower() != 0) {
            let find = |hub: Arc<Hub<X>>| {
                let is_waiter = |peer: &&Arc<Peer<X>>| peer.member_id == txn.follower();
                hub.feed.lock().peers.iter().find(is_waiter).cloned()
            };
            if let Some(peer) = self.0.upgrade().and_then(find)
                && let Some(reply) = peer.guest.granted(*txn)
            {
                peer.send(&ToMember::Lock(reply));
            }
        }
    }
}
