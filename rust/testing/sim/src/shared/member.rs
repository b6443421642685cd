//! A member's process. It runs the product's [`MemberState`], and clients.

use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;
use std::future::poll_fn;
use std::rc::Rc;
use std::sync::Arc;
use std::task::{Context, Poll, Waker};

use aurora_engine::member::{
    Applied, Connection, FollowedVolume, Hello, MemberProcess, MemberRole, MemberState, Outlet,
    Profile, RejoinState, SyncWait, ToMember, ToOwner, Uplink, Welcome,
};
use aurora_engine::{
    Attempt, Commit, CommitChannel, CommitReply, CommitRequest, Engine, EngineError, LockWait,
    Stop, Txn,
};
use aurora_page::{Lsn, PageId};

use crate::database::session::Task;
use crate::managed::Occurrence;
use crate::shared::election::{Ranking, Voter};
use crate::shared::link::{Error, Socket};
use crate::shared::{Cluster, client};

const CLIENTS: usize = 2;
const LOCK_TIMEOUT_US: u64 = 40_000;

pub(super) struct Process {
    pub voter: Voter,
    socket: Option<Arc<Socket>>,
    /// What the process has told the owner whose welcome it awaits.
    hello: Option<Hello<Profile>>,
    /// `None` until an owner has first admitted this process.
    member: Option<Rc<Member>>,
    clients: Vec<Task>,
    paused_until_us: u64,
}

impl Process {
    pub fn new(cluster: &Cluster, role: MemberRole) -> Process {
        cluster.sessions.set(cluster.sessions.get() + 1);
        Process {
            voter: Voter::new(cluster, cluster.sessions.get(), role),
            socket: None,
            hello: None,
            member: None,
            clients: Vec::new(),
            paused_until_us: 0,
        }
    }

    pub fn is_done(&self) -> bool {
        self.clients.is_empty()
    }

    /// Whether a new process sees it as a member that can take over.
    pub fn is_registered(&self) -> bool {
        self.member.is_some() && self.voter.can_own()
    }

    pub fn break_link(&self, cluster: &Cluster) {
        cluster.note(format_args!("the link of m{} breaks", self.voter.session));
        self.socket.iter().for_each(|socket| socket.cut(cluster));
    }

    pub fn pause(&mut self, cluster: &Cluster, us: u64) {
        cluster.note(format_args!("m{} stops for {us} us", self.voter.session));
        self.voter.look_away();
        self.paused_until_us = cluster.now_us.get() + us;
    }

    /// Fails the member's pending waits as if the owner had hung. The replies still arrive later.
    pub fn fail_waits(&self, cluster: &Cluster) {
        let Some(member) = &self.member else { return };
        cluster.note(format_args!("m{} cancels its waits", self.voter.session));
        let (owner, fault) = ("the owner".into(), "is silent".into());
        let error = EngineError::OwnerUnavailable { owner, fault };
        member.engine.fail_lock_waits(&error);
        member.state.fail_waits(member, &|| error.clone().into());
    }

    /// Kills the process and starts a new one.
    pub fn restart(&mut self, cluster: &Cluster) {
        cluster.note(format_args!("m{} is killed", self.voter.session));
        self.break_link(cluster);
        *self = Process::new(cluster, self.voter.profile.role);
    }

    /// Returns whether the process takes the directory lock.
    pub fn step(&mut self, cluster: &Rc<Cluster>, has_members: bool) -> Result<bool, String> {
        let mut wins = false;
        if cluster.now_us.get() >= self.paused_until_us {
            if self.socket.is_none() && cluster.owner.borrow().is_none() {
                wins = self.voter.wins(cluster, has_members);
            }
            (self.follow(cluster)).map_err(|error| format!("a member cannot follow: {error}"))?;
            let mut context = Context::from_waker(Waker::noop());
            (self.clients).retain_mut(|client| client.as_mut().poll(&mut context).is_pending());
            if let Some(member) = self.member.as_ref().filter(|_| cluster.is_tick()) {
                (member.state.uplink).send(&ToOwner::Report(member.engine.oldest_points(), ()));
            }
        }
        self.socket.iter().for_each(|it| it.transmit(cluster));
        Ok(wins)
    }

    fn follow(&mut self, cluster: &Rc<Cluster>) -> Result<(), EngineError> {
        let Some(socket) = self.socket.clone() else {
            self.connect(cluster);
            return Ok(());
        };
        if self.hello.is_some()
            && let Some(Ok(welcome)) = socket.next::<Result<Welcome<()>, Error>>(cluster)
        {
            if self.member.is_none() {
                let identity = (self.voter.session, self.voter.profile.role);
                let member = Rc::new(Member::new(cluster, identity, &welcome)?);
                let client = || Box::pin(client::run(member.clone())) as Task;
                self.clients = std::iter::repeat_with(client).take(CLIENTS).collect();
                self.member = Some(member);
            }
            self.voter.on_joined();
            let told = self.hello.take().and_then(|hello| hello.returning);
            (self.member.iter()).for_each(|it| it.link_up(&welcome, told.as_ref(), &socket));
        }
        if let Some(member) = self.member.as_ref().filter(|_| self.hello.is_none()) {
            while let Some(message) = socket.next(cluster) {
                if let Applied::Notice(ranking) = member.apply(message)? {
                    self.voter.ranking = ranking;
                }
            }
        }
        if socket.has_ended() {
            self.socket = None;
            self.member.iter().for_each(|it| it.state.link_down());
        }
        Ok(())
    }

    fn connect(&mut self, cluster: &Cluster) {
        let mut owner = cluster.owner.borrow_mut();
        let Some(owner) = owner.as_mut() else { return };
        self.voter.look_away();
        let [socket, theirs] = Socket::pair(self.voter.session as u32);
        let hello = Hello {
            session: self.voter.session,
            details: self.voter.profile,
            returning: (self.member.as_ref()).map(|it| it.state.rejoin_state(it, true)),
        };
        <dyn Outlet>::send(&*socket, &hello);
        owner.accept(theirs);
        (self.socket, self.hello) = (Some(socket), Some(hello));
    }
}

type Outcome = Rc<Cell<Option<Result<Commit, Error>>>>;

pub(super) struct Member {
    pub cluster: Rc<Cluster>,
    pub session: u64,
    pub role: MemberRole,
    pub engine: Engine<FollowedVolume>,
    state: MemberState<Member>,
    /// Whether it is on another machine, where it cannot read the owner's counters and must check its epoch.
    is_distant: bool,
    /// How often an owner has legitimately stopped protecting this member's snapshots from GC, for example after its
    /// lease expired.
    lapses: Cell<u64>,
    /// The slots of the commits that this member has asked an owner about.
    asked: RefCell<BTreeSet<u32>>,
}

impl CommitChannel for Member {
    type Volume = FollowedVolume;
    type Caller = Outcome;
    type Error = Error;

    fn engine(&self) -> &Engine<FollowedVolume> {
        &self.engine
    }

    fn send(&self, request: CommitRequest) {
        match &request {
            CommitRequest::Resolve(id) => _ = self.asked.borrow_mut().insert(id.slot),
            CommitRequest::Rows(_, rows) if !rows.is_last() => {
                self.cluster.count(Occurrence::RowsStreamed);
            }
            _ => {}
        }
        self.state.uplink.send::<()>(&ToOwner::Commit(request));
    }

    fn finish(&self, caller: Outcome, outcome: Result<Commit, Error>) {
        caller.set(Some(outcome));
    }
}

impl MemberProcess for Member {
    fn is_canceled(_: &Outcome) -> bool {
        false
    }
}

/// Methods that the member's background thread runs.
impl Member {
    fn new(
        cluster: &Rc<Cluster>,
        (session, role): (u64, MemberRole),
        welcome: &Welcome<()>,
    ) -> Result<Member, EngineError> {
        let (start, uplink) = (&welcome.admission.start, Arc::<Uplink>::default());
        let volume = FollowedVolume::new(welcome.origin, welcome.geometry, start.at, start.durable);
        let (volume, locks) = (Arc::new(volume), uplink.locks(welcome.member_id));
        let engine = Engine::follower(volume.clone(), cluster.engine_config(), locks, 0)?;
        engine.set_spill_store(cluster.spill_store.clone());
        Ok(Member {
            cluster: cluster.clone(),
            session,
            role,
            engine,
            state: MemberState::new((session, role), welcome, volume, uplink),
            is_distant: cluster.chance(200),
            lapses: Cell::new(0),
            asked: RefCell::default(),
        })
    }

    fn link_up(&self, welcome: &Welcome<()>, told: Option<&RejoinState>, socket: &Arc<Socket>) {
        let (cluster, admission) = (&self.cluster, &welcome.admission);
        let (at, is_resumed) = (admission.start.at, admission.is_resumed);
        cluster.note(format_args!(
            "{} joins at {at}, resumed: {is_resumed}",
            welcome.name
        ));
        let common = (self.state.link.lock().history).common_prefix(&admission.start.history);
        if !is_resumed && told.is_some_and(|it| it.applied > common) {
            cluster.count(Occurrence::AppliedCommitLost);
        }
        let has_counters = !self.is_distant && self.role != MemberRole::Reader;
        let connection = Connection {
            outbox: socket.clone(),
            counters: has_counters.then(|| cluster.counters.clone() as _),
            owner_process: String::new(),
        };
        self.state.link_up(self, (welcome, told), connection);
        self.lapses.set(self.lapses());
        cluster.lapsed.borrow_mut().remove(&self.session);
    }

    fn apply(
        &self,
        message: ToMember<Error, Ranking>,
    ) -> Result<Applied<Error, Ranking>, EngineError> {
        if let ToMember::Committed(slot, reply) = &message {
            let occurrence = match (self.asked.borrow_mut().remove(slot), reply) {
                (true, CommitReply::Committed(_)) => Some(Occurrence::CommitInDoubtFound),
                (true, CommitReply::NotCommitted) => Some(Occurrence::CommitInDoubtNotFound),
                (_, CommitReply::NotCommitted) => Some(Occurrence::SpilledCommitCanceled),
                (_, CommitReply::Refused(EngineError::SnapshotTooOld { .. })) => {
                    Some(Occurrence::ValidationTooOld)
                }
                _ => None,
            };
            occurrence.inspect(|it| self.cluster.count(*it));
        }
        self.state.apply(self, message)
    }
}

/// Methods that the member's clients call.
impl Member {
    /// Returns a counter that increases whenever the member's snapshots lose their protection from GC.
    pub fn lapses(&self) -> u64 {
        self.lapses.get() + u64::from(self.cluster.lapsed.borrow().contains(&self.session))
    }

    pub async fn pause(&self, least_us: u64, most_us: u64) {
        let end_us = self.cluster.now_us.get() + self.cluster.between(least_us, most_us);
        until(|| (self.cluster.now_us.get() >= end_us).then_some(())).await;
    }

    /// Waits until a transaction that begins now sees every acknowledged commit [18].
    pub async fn catch_up(&self) {
        if !self.state.has_every_commit() {
            while (self.synced(SyncWait::catch_up(self.is_distant)).await).is_err() {}
        }
    }

    /// Waits until `lsn` is durable. Fails if a recovery has discarded it.
    pub async fn durable(&self, lsn: Lsn) -> Result<(), EngineError> {
        if self.state.is_durable(lsn) {
            return Ok(());
        }
        (self.synced(SyncWait::durable(lsn)).await).or(Err(EngineError::Branched { at: lsn }))
    }

    async fn synced(&self, mut wait: SyncWait) -> Result<(), Error> {
        until(|| self.state.poll(&mut self.state.link.lock(), &mut wait)).await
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
            Some(
                owner
                    .as_ref()
                    .filter(|_| self.state.link.lock().is_up)?
                    .page(page, at),
            )
        };
        let found = until(ask).await?;
        self.pause(0, delay_us).await;
        self.engine.install_of(branch, page, found, at)
    }

    async fn wait_lock(&self, wait: &LockWait) {
        let end_us = self.cluster.now_us.get() + LOCK_TIMEOUT_US;
        let ready = || {
            if self.cluster.now_us.get() >= end_us {
                (self.engine.forwarded_locks())
                    .inspect(|it| it.time_out(wait, LOCK_TIMEOUT_US / 1000));
            }
            (!self.engine.is_lock_awaited(wait)).then_some(())
        };
        until(ready).await;
        self.cluster.report.borrow_mut().locks[0] += 1;
    }

    /// Commits a transaction that has changes.
    pub async fn forward(&self, txn: Txn) -> Result<Commit, Error> {
        let outcome = Outcome::default();
        let cancels = txn.is_spilled() && self.cluster.chance(100);
        self.state
            .commits
            .lock()
            .forward(self, txn, None, outcome.clone());
        if cancels {
            self.pause(0, 3_000).await;
            let is_caller = |caller: &Outcome| Rc::ptr_eq(caller, &outcome);
            self.state
                .commits
                .lock()
                .cancel_spilled(self, is_caller, Error::Interrupted);
        }
        until(|| outcome.take()).await
    }
}

/// Waits until `ready` returns a value. No waker is needed, because each client is polled at every step of its process.
async fn until<T>(mut ready: impl FnMut() -> Option<T>) -> T {
    poll_fn(|_| ready().map_or(Poll::Pending, Poll::Ready)).await
}
