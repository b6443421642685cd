//! A member process in shared mode. It connects to the owner, applies the owner's stream of redo (the feed), and runs
//! clients.

use std::cell::{Cell, RefCell};
use std::future::poll_fn;
use std::rc::Rc;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::task::{Context, Poll, Waker};

use aurora_engine::{
    Admission, Attempt, Commit, CommitChannel, CommitRequest, Engine, EngineError, FeedStart,
    ForwardedLocks, Forwarder, HeldLocks, LockChannel, LockRequest, LockWait, Stop, Txn, Update,
};
use aurora_page::{Lsn, PageId};
use aurora_proto::Volume;
use aurora_redo::History;
use parking_lot::Mutex;

use crate::database::session::Task;
use crate::managed::Occurrence;
use crate::shared::link::{CommitError, Hello, Link, ToMember, ToOwner};
use crate::shared::volume::FollowedVolume;
use crate::shared::{Cluster, client};

const CLIENTS: usize = 2;
const LOCK_TIMEOUT_US: u64 = 40_000;

#[derive(Default)]
struct Sender {
    /// The outgoing messages of this step. `None` while there is no link, which drops them.
    messages: Mutex<Option<Vec<ToOwner>>>,
}

impl Sender {
    fn put(&self, message: ToOwner) {
        if let Some(messages) = self.messages.lock().as_mut() {
            messages.push(message);
        }
    }
}

impl LockChannel for Sender {
    fn send(&self, request: LockRequest) {
        self.put(ToOwner::Lock(request));
    }
}

pub(super) struct Process {
    number: u32,
    link: Option<Rc<Link>>,
    /// The applied LSN and held locks that the member sent in its `Hello`.
    hello_state: Option<(Lsn, HeldLocks)>,
    /// `None` until an owner has first admitted this process.
    member: Option<Rc<Member>>,
    clients: Vec<Task>,
    paused_until_us: u64,
}

impl Process {
    pub fn new(cluster: &Cluster) -> Process {
        cluster.members.set(cluster.members.get() + 1);
        Process {
            number: cluster.members.get(),
            link: None,
            hello_state: None,
            member: None,
            clients: Vec::new(),
            paused_until_us: 0,
        }
    }

    pub fn is_done(&self) -> bool {
        self.clients.is_empty()
    }

    pub fn break_link(&self, cluster: &Cluster) {
        cluster.note(format_args!("the link of m{} breaks", self.number));
        self.link.iter().for_each(|link| link.cut(cluster));
    }

    pub fn pause(&mut self, cluster: &Cluster, us: u64) {
        cluster.note(format_args!("m{} stops for {us} us", self.number));
        self.paused_until_us = cluster.now_us.get() + us;
    }

    /// Fails the member's pending waits as if the owner had hung. The replies still arrive later.
    pub fn fail_waits(&self, cluster: &Cluster) {
        let Some(member) = &self.member else { return };
        cluster.note(format_args!("m{} cancels its waits", self.number));
        let (owner, fault) = ("the owner".into(), "is silent".into());
        let error = EngineError::OwnerUnavailable { owner, fault };
        member.engine.fail_lock_waits(&error);
        member
            .commits
            .borrow_mut()
            .fail_all(member, |is_in_doubt| match is_in_doubt {
                true => CommitError::Unknown,
                false => CommitError::Refused(error.clone()),
            });
    }

    /// Kills the process and starts a new one.
    pub fn restart(&mut self, cluster: &Cluster) {
        cluster.note(format_args!("m{} is killed", self.number));
        self.break_link(cluster);
        *self = Process::new(cluster);
    }

    pub fn step(&mut self, cluster: &Rc<Cluster>) -> Result<(), String> {
        if cluster.now_us.get() < self.paused_until_us {
            return Ok(());
        }
        self.follow(cluster)
            .map_err(|error| format!("a member cannot follow: {error}"))?;
        self.run_clients();
        let Some((member, link)) = self.member.as_ref().zip(self.link.as_ref()) else {
            return Ok(());
        };
        if cluster.is_tick() {
            member
                .sender
                .put(ToOwner::Report(member.engine.oldest_points()));
        }
        for message in member
            .sender
            .messages
            .lock()
            .iter_mut()
            .flat_map(std::mem::take)
        {
            link.to_owner.put(message);
        }
        link.to_owner.flush(cluster);
        Ok(())
    }

    fn run_clients(&mut self) {
        if self.member.is_none() {
            return;
        }
        let mut context = Context::from_waker(Waker::noop());
        self.clients
            .retain_mut(|client| client.as_mut().poll(&mut context).is_pending());
    }

    fn follow(&mut self, cluster: &Rc<Cluster>) -> Result<(), EngineError> {
        let Some(link) = self.link.clone() else {
            self.connect(cluster);
            return Ok(());
        };
        while let Some(message) = link.to_member.next(cluster) {
            match (message, &self.member) {
                (ToMember::Welcome(admission), Some(member)) => {
                    member.link_up(&admission, self.hello_state.take());
                }
                (ToMember::Welcome(admission), None) => {
                    let member = Rc::new(Member::new(cluster, self.number, &admission.start)?);
                    member.link_up(&admission, None);
                    let client = || Box::pin(client::run(member.clone())) as Task;
                    self.clients = std::iter::repeat_with(client).take(CLIENTS).collect();
                    self.member = Some(member);
                }
                (message, Some(member)) => member.apply(message)?,
                (_, None) => unreachable!("a link starts with its welcome"),
            }
        }
        if link.to_member.has_ended() {
            self.link = None;
            self.member.iter().for_each(|member| member.link_down());
        }
        Ok(())
    }

    fn connect(&mut self, cluster: &Cluster) {
        let mut owner = cluster.owner.borrow_mut();
        let Some(owner) = owner.as_mut() else { return };
        let (link, number) = (Rc::new(Link::new(self.number)), self.number);
        self.hello_state =
            (self.member.as_ref()).map(|member| (member.engine.published(), member.locks().held()));
        let returning = self.hello_state.clone();
        link.to_owner
            .put(ToOwner::Hello(Hello { number, returning }));
        link.to_owner.flush(cluster);
        owner.accept(link.clone());
        self.link = Some(link);
    }
}

type Outcome = Rc<Cell<Option<Result<Commit, CommitError>>>>;

pub(super) struct Member {
    pub cluster: Rc<Cluster>,
    pub number: u32,
    pub engine: Engine<FollowedVolume>,
    sender: Arc<Sender>,
    commits: RefCell<Forwarder<Member>>,
    history: RefCell<History>,
    /// The number of times that this member has connected to an owner.
    generation: Cell<u64>,
    /// How often an owner has legitimately stopped protecting this member's snapshots from GC, for example after its
    /// lease expired.
    lapses: Cell<u64>,
    feed_start: Cell<Lsn>,
    position: Cell<u64>,
    /// The tickets (sequence numbers) of the last sync request sent and of the last one answered. A sync request asks
    /// the owner to wait until a given LSN is durable, send any queued redo, and then reply.
    tickets: Cell<(u64, u64)>,
}

impl CommitChannel for Member {
    type Volume = FollowedVolume;
    type Caller = Outcome;
    type Error = CommitError;

    fn engine(&self) -> &Engine<FollowedVolume> {
        &self.engine
    }

    fn send(&self, request: CommitRequest) {
        self.sender.put(ToOwner::Commit(request));
    }

    fn finish(&self, caller: Outcome, outcome: Result<Commit, CommitError>) {
        caller.set(Some(outcome));
    }
}

/// Methods that the member's background thread runs.
impl Member {
    fn new(cluster: &Rc<Cluster>, number: u32, start: &FeedStart) -> Result<Member, EngineError> {
        let sender = Arc::<Sender>::default();
        let volume = FollowedVolume::new(cluster.volume.geometry(), start.durable, start.at);
        let locks = ForwardedLocks::new(number, sender.clone());
        let engine = Engine::follower(Arc::new(volume), cluster.engine_config(), locks, 0)?;
        engine.set_spill_store(cluster.spill_store.clone());
        Ok(Member {
            cluster: cluster.clone(),
            number,
            engine,
            sender,
            commits: RefCell::new(Forwarder::new(number.into())),
            history: RefCell::new(start.history.clone()),
            generation: Cell::new(0),
            lapses: Cell::new(0),
            feed_start: Cell::new(start.at),
            position: Cell::new(0),
            tickets: Cell::new((0, 0)),
        })
    }

    fn locks(&self) -> &ForwardedLocks {
        self.engine
            .forwarded_locks()
            .expect("the engine is a follower")
    }

    fn link_up(&self, admission: &Admission, hello_state: Option<(Lsn, HeldLocks)>) {
        let (start, applied) = (&admission.start, hello_state.as_ref().map(|it| it.0));
        let old = self.history.replace(start.history.clone());
        if !admission.is_resumed && applied > Some(old.common_prefix(&start.history)) {
            self.cluster.count(Occurrence::AppliedCommitLost);
        }
        let switch = || self.engine.volume().set(start.durable, start.at);
        self.engine.join_feed(admission, (&old, applied), switch);
        self.lapses.set(self.lapses());
        self.cluster.lapsed.borrow_mut().remove(&self.number);
        self.feed_start.set(start.at);
        self.position.set(0);
        self.generation.set(self.generation.get() + 1);
        *self.sender.messages.lock() = Some(Vec::new());
        hello_state
            .iter()
            .for_each(|(_, held)| self.locks().resend(held));
        self.commits.borrow_mut().link_up(self, start.branch);
    }

    fn link_down(&self) {
        self.commits.borrow_mut().link_down();
        *self.sender.messages.lock() = None;
    }

    fn apply(&self, message: ToMember) -> Result<(), EngineError> {
        let volume = self.engine.volume();
        match message {
            ToMember::Feed(Update::Mtr(update)) => {
                volume.set(volume.vdl(), update.numbered.last);
                self.engine.follow_mtr(*update)?;
            }
            ToMember::Durable {
                lsn,
                position,
                ticket,
            } => {
                volume.set(lsn.max(volume.vdl()), volume.last_assigned_lsn());
                if lsn >= self.feed_start.get() {
                    self.position.set(position);
                }
                let (sent, answered) = self.tickets.get();
                self.tickets.set((sent, answered.max(ticket)));
            }
            ToMember::Lock(reply) => self.engine.receive_lock(reply),
            ToMember::SendRows(slot) => self.commits.borrow_mut().send_rows(self, slot),
            ToMember::Committed(slot, reply) => {
                self.commits.borrow_mut().receive(self, slot, reply)
            }
            ToMember::Feed(Update::Branch(_) | Update::Hold(_)) | ToMember::Welcome(_) => {
                unreachable!("these runs have no backtrack, and a link has one welcome")
            }
        }
        Ok(())
    }
}

/// Methods that the member's clients call.
impl Member {
    /// Returns a counter that increases whenever the member's snapshots lose their protection from GC.
    pub fn lapses(&self) -> u64 {
        self.lapses.get() + u64::from(self.cluster.lapsed.borrow().contains(&self.number))
    }

    fn is_up(&self) -> bool {
        self.sender.messages.lock().is_some()
    }

    pub async fn pause(&self, least_us: u64, most_us: u64) {
        let end_us = self.cluster.now_us.get() + self.cluster.between(least_us, most_us);
        until(|| (self.cluster.now_us.get() >= end_us).then_some(())).await;
    }

    /// Waits until a transaction that begins now sees every acknowledged commit [18].
    pub async fn catch_up(&self) {
        if self.position.get() != self.cluster.position.load(Ordering::Relaxed) {
            let is_answered = |ticket| (self.tickets.get().1 >= ticket).then_some(());
            self.synced(Lsn::NONE, is_answered).await;
        }
    }

    /// Waits until `lsn` is durable. Fails if a recovery has discarded it.
    pub async fn durable(&self, lsn: Lsn) -> Result<(), EngineError> {
        let outcome = |_| match lsn.is_none() || self.history.borrow().origin_of(lsn).is_some() {
            true => (lsn <= self.engine.volume().vdl()).then_some(Ok(())),
            false => Some(Err(EngineError::Branched { at: lsn })),
        };
        match outcome(0) {
            Some(known) => known,
            None => self.synced(lsn, outcome).await,
        }
    }

    /// Sends a sync request to the owner, again after each reconnect, and waits until `outcome_of` returns a value for
    /// the request's ticket.
    async fn synced<T>(&self, durable: Lsn, outcome_of: impl Fn(u64) -> Option<T>) -> T {
        let (mut generation, mut ticket) = (0, u64::MAX);
        let ask = || {
            if self.is_up() && generation != self.generation.get() {
                let (sent, answered) = self.tickets.get();
                (generation, ticket) = (self.generation.get(), sent + 1);
                self.tickets.set((ticket, answered));
                let durable = durable.max(self.feed_start.get());
                self.sender.put(ToOwner::Sync { ticket, durable });
            }
            outcome_of(ticket)
        };
        until(ask).await
    }

    /// Retries an engine step until it completes, servicing the page fetches and waits that interrupt it.
    pub async fn run<T>(
        &self,
        mut step: impl FnMut(&Engine<FollowedVolume>) -> Attempt<T>,
    ) -> Result<T, EngineError> {
        loop {
            match step(&self.engine) {
                Ok(done) => return Ok(done),
                Err(Stop::NeedPage { page, at }) => self.fetch(page, at).await?,
                Err(Stop::WaitLsn(lsn)) => self.durable(lsn).await?,
                Err(Stop::WaitLock(wait)) => self.wait_lock(&wait).await,
                Err(Stop::Failed(error)) => {
                    return self.durable(error.depends_on_lsn()).await.and(Err(*error));
                }
                Err(stop) => unreachable!("a follower stopped for {stop:?}"),
            }
        }
    }

    /// Fetches a page from the owner. Fetches use a separate connection, so the page may arrive ahead of the feed or
    /// behind it.
    async fn fetch(&self, page: PageId, at: Lsn) -> Result<(), EngineError> {
        let (branch, delay_us) = (self.engine.branch(), self.cluster.config.net.delay_us_max);
        self.pause(0, delay_us).await;
        let ask = || {
            let owner = self.cluster.owner.borrow();
            Some(owner.as_ref().filter(|_| self.is_up())?.page(page, at))
        };
        let found = until(ask).await?;
        self.pause(0, delay_us).await;
        self.engine.install_of(branch, page, found, at)
    }

    async fn wait_lock(&self, wait: &LockWait) {
        let end_us = self.cluster.now_us.get() + LOCK_TIMEOUT_US;
        let ready = || {
            if self.cluster.now_us.get() >= end_us {
                self.locks().time_out(wait, LOCK_TIMEOUT_US / 1000);
            }
            (!self.engine.is_lock_awaited(wait)).then_some(())
        };
        until(ready).await;
    }

    /// Commits a transaction that has changes.
    pub async fn forward(&self, txn: Txn) -> Result<Commit, CommitError> {
        let outcome = Outcome::default();
        let cancels = txn.is_spilled() && self.cluster.chance(100);
        self.commits
            .borrow_mut()
            .forward(self, txn, None, outcome.clone());
        if cancels {
            self.pause(0, 3_000).await;
            let is_caller = |caller: &Outcome| Rc::ptr_eq(caller, &outcome);
            self.commits
                .borrow_mut()
                .cancel_spilled(self, is_caller, CommitError::Canceled);
        }
        until(|| outcome.take()).await
    }
}

/// Waits until `ready` returns a value. No waker is needed, because each client is polled at every step of its process.
async fn until<T>(mut ready: impl FnMut() -> Option<T>) -> T {
    poll_fn(|_| ready().map_or(Poll::Pending, Poll::Ready)).await
}
