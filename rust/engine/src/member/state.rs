//! The member's side of the protocol. It applies the owner's messages, catches up before a transaction [18], and takes
//! its locks, commits and waits to the next owner [17].

use std::sync::Arc;

use aurora_page::{Lsn, inject_bug};
use aurora_proto::Volume;
use aurora_redo::History;
use serde::Serialize;

use crate::engine::feed::Update;
use crate::engine::shared_ranges::SharedWords;
use crate::error::EngineError;
use crate::forwarding::forwarder::{CommitChannel, Forwarder};
use crate::locks::forwarded::{ForwardedLocks, LockChannel, LockRequest};
use crate::member::message::{
    MemberRole, RejoinState, SyncRequest, ToMember, ToOwner, Welcome, decode,
};
use crate::member::ports::{Counters, LinkError, Outlet};
use crate::member::volume::FollowedVolume;
use crate::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use crate::sync::{Mutex, RwLock};

/// What a [`MemberState`] needs from its driver. No method may block.
pub trait MemberProcess: CommitChannel<Error: LinkError> + Sized {
    /// Whether a caller was interrupted. Its commit is then aborted where it would wait for the commit gate.
    fn is_canceled(caller: &Self::Caller) -> bool;
    /// Notes that the feed starts again after `at`.
    fn restart_feed(&self, _at: Lsn) {}
}

/// Sends on the member's current link. Messages are dropped while there is none.
#[derive(Default)]
pub struct Uplink(RwLock<Option<Arc<dyn Outlet>>>);

impl Uplink {
    /// Sends a message.
    pub fn send<S: Serialize>(&self, message: &ToOwner<S>) {
        if let Some(outbox) = &*self.0.read() {
            outbox.send(message);
        }
    }

    /// Whether there is no link, or the owner has stopped reading it.
    pub fn is_refused(&self) -> bool {
        self.0.read().as_ref().is_none_or(|it| it.is_refused())
    }

    /// The locks of a follower that sends its requests here.
    pub fn locks(self: &Arc<Self>, member_id: u32) -> ForwardedLocks {
        ForwardedLocks::new(member_id, self.clone())
    }
}

impl LockChannel for Uplink {
    fn send(&self, request: LockRequest) {
        Uplink::send::<()>(self, &ToOwner::Lock(request));
    }
}

/// What the member's callers wait on. The driver wakes them after each call that may change it.
#[derive(Default)]
pub struct Link {
    /// Incremented each time the member connects to an owner.
    pub generation: u64,
    /// Whether the member is connected.
    pub is_up: bool,
    /// The name of the last owner.
    pub owner_name: String,
    /// A description of its process, for errors.
    pub owner_process: String,
    /// Set while the owner is unavailable: the reason with which waits for it fail.
    pub fault: Option<String>,
    /// The member's timeline.
    pub history: History,
    /// The tickets of the last sync sent, and of the last one answered.
    tickets: (u64, u64),
    /// The last failure to make an LSN durable.
    not_durable: Option<Failure>,
    /// The last failure to confirm the owner's epoch.
    unconfirmed: Option<Failure>,
    /// The waits for durability that block no thread, each with the driver's id for it.
    awaited: Vec<(Lsn, u64)>,
}

/// An error that the owner has reported for the syncs up to a ticket. It is encoded, because it cannot be cloned.
struct Failure {
    ticket: u64,
    encoded: Vec<u8>,
}

impl Failure {
    fn new(ticket: u64, error: &impl LinkError) -> Failure {
        let encoded = postcard::to_stdvec(error).unwrap_or_default();
        Failure { ticket, encoded }
    }

    fn error<E: LinkError>(&self) -> E {
        decode(&self.encoded).unwrap_or_else(|error| E::from_text(error.to_string()))
    }
}

/// The ids of waits for durability that have ended, and their outcomes.
type Ended<E> = Vec<(u64, Result<(), E>)>;

impl Link {
    /// Returns the error with which waits fail while the owner is unavailable, or `None` if it is available.
    pub fn unavailable(&self) -> Option<EngineError> {
        let fault = self.fault.clone()?;
        let owner = self.owner_process.clone();
        Some(EngineError::OwnerUnavailable { owner, fault })
    }

    /// Whether `lsn` is on the member's timeline, so that no recovery or backtrack has discarded it.
    pub fn has(&self, lsn: Lsn) -> bool {
        inject_bug!(DiscardedLsnTrusted => return true);
        lsn.is_none() || self.history.origin_of(lsn).is_some()
    }

    fn fail_awaited<E>(&mut self, error: impl Fn() -> E) -> Ended<E> {
        let awaited = self.awaited.drain(..);
        awaited.map(|(_, id)| (id, Err(error()))).collect()
    }
}

/// A caller's wait for the answer to a sync; see [`MemberState::poll`].
pub struct SyncWait {
    /// The LSN that must become durable. `None` waits for the feed up to now.
    durable: Option<Lsn>,
    checks_epoch: bool,
    /// The link on which the sync was last sent, and its ticket there.
    generation: u64,
    ticket: u64,
}

impl SyncWait {
    /// Waits until the member has everything that is durable at the owner now. See [`SyncRequest::checks_epoch`].
    pub fn catch_up(checks_epoch: bool) -> SyncWait {
        SyncWait {
            durable: None,
            checks_epoch,
            generation: 0,
            ticket: u64::MAX,
        }
    }

    /// Waits until an LSN that the member has applied is durable.
    pub fn durable(lsn: Lsn) -> SyncWait {
        SyncWait {
            durable: Some(lsn),
            ..SyncWait::catch_up(false)
        }
    }
}

/// The member's end of a link that an owner has accepted.
pub struct Connection {
    /// Its send queue.
    pub outbox: Arc<dyn Outlet>,
    /// The owner's counters. A member that cannot read them syncs before each transaction.
    pub counters: Option<Arc<dyn Counters>>,
    /// See [`Link::owner_process`].
    pub owner_process: String,
}

/// What the driver must do after [`MemberState::apply`].
pub enum Applied<E, N> {
    /// Nothing.
    Done,
    /// Take note of an MTR.
    Mtr {
        /// The number of cached pages that it changed.
        pages: usize,
        /// Its commit time.
        time_us: i64,
    },
    /// Wake those that wait on the [`Link`], and complete these waits of [`MemberState::await_durable`].
    Answered(Ended<E>),
    /// Handle a message from the owner's driver.
    Notice(N),
}

/// A member, across all its links. Lock order: `commits`, the engine's locks, then one of the rest.
pub struct MemberState<P: MemberProcess> {
    /// Its id, which is 0 for a reader.
    pub member_id: u32,
    /// Its commits in flight.
    pub commits: Mutex<Forwarder<P>>,
    /// Its link.
    pub link: Mutex<Link>,
    /// Sends on that link.
    pub uplink: Arc<Uplink>,
    role: MemberRole,
    volume: Arc<FollowedVolume>,
    counters: RwLock<Option<Arc<dyn Counters>>>,
    /// The position up to which the member has applied the feed.
    position: AtomicU64,
    /// The LSN at which the feed started. The member has not seen the schema changes up to this LSN, so it cannot read
    /// at an earlier LSN, and must wait until this one is durable.
    feed_start: AtomicU64,
    /// The first LSN after the timeline's most recent branch point. Every later LSN is on the current timeline.
    last_interval_start: AtomicU64,
    /// Whether a commit may be waiting for the commit gate. If not, a lock reply need not lock `commits`.
    waits_at_gate: AtomicBool,
}

impl<P: MemberProcess> MemberState<P> {
    /// Creates a member from its first [`Welcome`]. Its follower uses `volume` and the locks of `uplink`. The driver
    /// then calls [`MemberState::link_up`].
    pub fn new<D>(
        (session, role): (u64, MemberRole),
        welcome: &Welcome<D>,
        volume: Arc<FollowedVolume>,
        uplink: Arc<Uplink>,
    ) -> MemberState<P> {
        MemberState {
            member_id: welcome.member_id,
            commits: Mutex::new(Forwarder::new(session)),
            link: Mutex::new(Link {
                history: welcome.admission.start.history.clone(),
                ..Link::default()
            }),
            uplink,
            role,
            volume,
            counters: RwLock::default(),
            position: AtomicU64::new(0),
            feed_start: AtomicU64::new(0),
            last_interval_start: AtomicU64::new(0),
            waits_at_gate: AtomicBool::new(false),
        }
    }

    /// What to tell the next owner. `can_resume` is false if the follower's state is not exact, as after an update that
    /// was half applied.
    pub fn rejoin_state(&self, process: &P, can_resume: bool) -> RejoinState {
        let engine = process.engine();
        let held = engine.forwarded_locks().map(ForwardedLocks::held);
        RejoinState {
            origin: self.volume.origin(),
            member_id: self.member_id,
            applied: match can_resume {
                true => engine.published(),
                false => Lsn::NONE,
            },
            held: held.unwrap_or_default(),
        }
    }

    /// Starts to use a link, and repeats on it whatever the last one has left unanswered. A returning member passes
    /// what it has told this owner. Returns whether the follower had to discard its cache.
    pub fn link_up<D>(
        &self,
        process: &P,
        (welcome, told): (&Welcome<D>, Option<&RejoinState>),
        connection: Connection,
    ) -> bool {
        let (engine, start) = (process.engine(), &welcome.admission.start);
        self.forget_position();
        self.set_counters(process, connection.counters);
        let mut commits = self.commits.lock();
        let switch = || self.switch(process, &start.history, start.at, start.durable);
        let send_on_link = || *self.uplink.0.write() = Some(connection.outbox);
        let mut is_discarded = false;
        if welcome.is_own {
            switch();
            send_on_link();
        } else {
            let (old, applied) = (self.link.lock().history.clone(), told.map(|it| it.applied));
            is_discarded = engine.join_feed(&welcome.admission, (&old, applied), switch);
            match self.role {
                MemberRole::Replica => engine.set_writer(&welcome.owner),
                _ => engine.accept_writes(),
            }
            send_on_link();
            // This comes first, because a lock request that is sent again must wait for this member's readers too.
            if welcome.is_shared && self.role != MemberRole::Reader {
                engine.restart_readers(engine.is_writer());
            }
            if let Some((locks, told)) = engine.forwarded_locks().zip(told) {
                locks.resend(&told.held);
            }
        }
        commits.link_up(process, start.branch);
        drop(commits);
        let mut link = self.link.lock();
        (link.generation, link.is_up, link.fault) = (link.generation + 1, true, None);
        (link.owner_name, link.owner_process) = (welcome.owner.clone(), connection.owner_process);
        if let Some(lsn) = link.awaited.iter().map(|(lsn, _)| *lsn).max() {
            self.send_sync(&mut link, lsn, false);
        }
        is_discarded
    }

    /// Ends the link. Requests are held until the next [`MemberState::link_up`].
    pub fn link_down(&self) {
        self.commits.lock().link_down();
        let outbox = self.uplink.0.write().take();
        outbox.inspect(|outbox| outbox.close());
        self.link.lock().is_up = false;
    }

    /// Sets the memory that this member shares with the owner.
    pub fn set_counters(&self, process: &P, counters: Option<Arc<dyn Counters>>) {
        let words = counters.clone().filter(|it| !it.range_words().is_empty());
        (process.engine()).use_shared_ranges(words.map(|it| it as Arc<dyn SharedWords>));
        *self.counters.write() = counters;
    }

    /// Switches the member's view of the volume to the timeline `history`, on which the feed continues after `at`.
    pub fn switch(&self, process: &P, history: &History, at: Lsn, durable: Lsn) {
        process.restart_feed(at);
        let mut link = self.link.lock();
        let open = history.intervals().last().map_or(Lsn::MAX, |it| it.first);
        self.last_interval_start.store(open.0, Ordering::Release);
        link.history = history.clone();
        self.feed_start.store(at.0, Ordering::Release);
        self.volume.reset(at, durable);
    }

    /// Applies the next message of the link. After an error, the link must end, and the feed cannot be resumed.
    pub fn apply<N>(
        &self,
        process: &P,
        message: ToMember<P::Error, N>,
    ) -> Result<Applied<P::Error, N>, EngineError> {
        let engine = process.engine();
        match message {
            ToMember::Feed(Update::Mtr(update)) => {
                let time_us = update.time_us();
                self.volume.set_numbered(update.numbered.last);
                let pages = engine.follow_mtr(*update)?;
                return Ok(Applied::Mtr { pages, time_us });
            }
            ToMember::Feed(Update::Hold(until)) => engine.follow_hold(until),
            ToMember::Feed(Update::Branch(update)) => {
                let mut commits = self.commits.lock();
                commits.next_branch();
                let (history, at) = (update.history.clone(), update.at);
                engine.follow_branch(update, || self.switch(process, &history, at, at));
            }
            ToMember::Durable {
                lsn,
                position,
                ticket,
            } => {
                self.volume.advance_durable(lsn);
                if lsn.0 >= self.feed_start.load(Ordering::Acquire) {
                    self.position.store(position, Ordering::Release);
                }
                return Ok(Applied::Answered(self.note_answer(ticket)));
            }
            ToMember::NotDurable(error) => {
                let mut link = self.link.lock();
                let failure = Failure::new(link.tickets.1, &error);
                let failed = link.fail_awaited(|| failure.error());
                link.not_durable = Some(failure);
                return Ok(Applied::Answered(failed));
            }
            ToMember::Unconfirmed(ticket, error) => {
                self.link.lock().unconfirmed = Some(Failure::new(ticket, &error));
                return Ok(Applied::Answered(Vec::new()));
            }
            ToMember::Lock(reply) => {
                engine.receive_lock(reply);
                self.continue_at_gate(process);
            }
            ToMember::Committed(slot, reply) => {
                let mut commits = self.commits.lock();
                commits.receive(process, slot, reply);
                commits.cancel_at_gate(process, P::is_canceled, P::Error::interrupted());
                (self.waits_at_gate).store(commits.waits_at_gate(), Ordering::Release);
            }
            ToMember::SendRows(slot) => self.commits.lock().send_rows(process, slot),
            ToMember::Notice(notice) => return Ok(Applied::Notice(notice)),
        }
        Ok(Applied::Done)
    }

    /// Whether a commit may be waiting for the commit gate.
    pub fn waits_at_gate(&self) -> bool {
        self.waits_at_gate.load(Ordering::Acquire)
    }

    /// Resends the commits that have been granted the commit gate's lock. Only the thread that applies messages may
    /// call it.
    pub fn continue_at_gate(&self, process: &P) {
        if self.waits_at_gate() {
            let mut commits = self.commits.lock();
            commits.continue_at_gate(process);
            (self.waits_at_gate).store(commits.waits_at_gate(), Ordering::Release);
        }
    }

    /// Whether the follower is known to have every commit that was acknowledged in any process [18].
    #[inline]
    pub fn has_every_commit(&self) -> bool {
        (self.counters.read().as_ref())
            .is_some_and(|it| it.position() == self.position.load(Ordering::Acquire))
    }

    /// Makes the member catch up before its next transaction.
    pub fn forget_position(&self) {
        self.position.store(0, Ordering::Release);
    }

    /// Whether `lsn` follows the last change of the timeline that the member knows of.
    #[inline]
    pub fn is_recent(&self, lsn: Lsn) -> bool {
        lsn.is_none() || lsn.0 >= self.last_interval_start.load(Ordering::Acquire)
    }

    /// Whether the follower knows that `lsn` is durable and on the current timeline.
    #[inline]
    pub fn is_durable(&self, lsn: Lsn) -> bool {
        lsn <= self.volume.vdl() && (self.is_recent(lsn) || self.link.lock().has(lsn))
    }

    /// Returns `Ok` if `lsn` is durable, an error if it was lost, and `None` while it is pending.
    pub fn outcome(&self, link: &Link, lsn: Lsn) -> Option<Result<(), P::Error>> {
        match link.has(lsn) {
            true => (lsn <= self.volume.vdl()).then_some(Ok(())),
            false => Some(Err(P::Error::discarded())),
        }
    }

    /// Returns the outcome of a wait, once there is one. It sends the wait's sync, and again to each new owner.
    pub fn poll(&self, link: &mut Link, wait: &mut SyncWait) -> Option<Result<(), P::Error>> {
        if link.is_up && link.generation != wait.generation {
            wait.generation = link.generation;
            wait.ticket =
                self.send_sync(link, wait.durable.unwrap_or(Lsn::NONE), wait.checks_epoch);
        }
        let failed = |failure: &Option<Failure>| {
            let failure = failure.as_ref().filter(|it| it.ticket >= wait.ticket)?;
            Some(Err(failure.error()))
        };
        match wait.durable {
            Some(lsn) => (self.outcome(link, lsn)).or_else(|| failed(&link.not_durable)),
            // Check for a failure first: the answered ticket may have advanced because of a later sync that needed no
            // epoch check, so it does not prove that this check passed.
            None => failed(&link.unconfirmed).or((link.tickets.1 >= wait.ticket).then_some(Ok(()))),
        }
    }

    /// Waits for a pending LSN without a thread. [`Applied::Answered`] returns `id` with the outcome.
    pub fn await_durable(&self, link: &mut Link, lsn: Lsn, id: u64) {
        link.awaited.push((lsn, id));
        self.send_sync(link, lsn, false);
    }

    /// Fails the commits in flight, and returns the failed waits of [`MemberState::await_durable`].
    pub fn fail_waits(&self, process: &P, error: &dyn Fn() -> P::Error) -> Ended<P::Error> {
        let error_of = |is_in_doubt| match is_in_doubt {
            true => P::Error::unknown_commit(error()),
            false => error(),
        };
        self.commits.lock().fail_all(process, error_of);
        self.link.lock().fail_awaited(error)
    }

    fn send_sync(&self, link: &mut Link, durable: Lsn, checks_epoch: bool) -> u64 {
        link.tickets.0 += 1;
        self.uplink.send::<()>(&ToOwner::Sync(SyncRequest {
            ticket: link.tickets.0,
            durable: durable.max(Lsn(self.feed_start.load(Ordering::Acquire))),
            checks_epoch,
        }));
        link.tickets.0
    }

    fn note_answer(&self, ticket: u64) -> Ended<P::Error> {
        let (mut link, mut ended) = (self.link.lock(), Vec::new());
        link.tickets.1 = link.tickets.1.max(ticket);
        for (lsn, id) in std::mem::take(&mut link.awaited) {
            match self.outcome(&link, lsn) {
                Some(outcome) => ended.push((id, outcome)),
                None => link.awaited.push((lsn, id)),
            }
        }
        ended
    }
}
