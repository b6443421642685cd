//! The owner's process. It runs the product's [`Hub`], and takes turns among the work for which the product has threads.

use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use aurora_engine::member::{
    self, Hello, Hub, HubConfig, Lane, Lease, Limits, Newcomer, Outlet, OwnerProcess, Peer,
    PeerCommit, Profile, Progress, Replier, ReplyQueue, Served, ToOwner,
};
use aurora_engine::{Attempt, Commit, Engine, EngineError, LockClaims, Stop, Violation};
use aurora_page::{Lsn, Page, PageId};
use aurora_proto::Volume;

use crate::managed::Occurrence;
use crate::shared::client::create_lists;
use crate::shared::election::Ranking;
use crate::shared::link::{Error, Socket};
use crate::shared::volume::ModelVolume;
use crate::shared::{Cluster, LEASE_US, STEP_US};

const LEASE: Duration = Duration::from_micros(LEASE_US);
/// How long a new owner waits for members to reclaim their locks.
const CLAIM_WITHIN: Duration = Duration::from_micros(LEASE_US / 2);
/// The chance that a wait for the disks ends in one step.
const SYNC_PER_MILLE: u32 = 100;

type Batch = member::Batch<Error>;

/// A link that the owner serves, and the work of its threads.
struct Link {
    peer: Arc<Peer<()>>,
    socket: Arc<Socket>,
    lease: Lease,
    /// The batch for which the link's thread waits. It reads no message meanwhile.
    awaited: Option<Batch>,
    replies: ReplyQueue<Error>,
    slow: VecDeque<PeerCommit>,
    detached: Vec<PeerCommit>,
}

pub(super) struct Owner {
    engine: Engine<ModelVolume>,
    hub: Arc<Hub<()>>,
    limits: Limits,
    /// Links whose first message has not arrived.
    accepted: Vec<Arc<Socket>>,
    links: Vec<Link>,
    started_us: u64,
    /// Whether the owner has run for one lease period. After that, members that have not reconnected may lose their
    /// snapshots to GC. The hub has the same timer, but the checker must not rely on the code under test.
    has_waited: bool,
}

impl Owner {
    /// Initializes a new volume and returns its first owner.
    pub fn create(cluster: &Cluster) -> Result<Owner, String> {
        let volume = &cluster.volume;
        let create = || {
            let engine = Engine::new(volume.clone(), cluster.engine_config())?;
            volume.run(&engine, |engine| engine.bootstrap(0))?;
            volume.run(&engine, create_lists).map(drop)
        };
        create().map_err(|error| format!("the volume cannot be created: {error}"))?;
        volume.sync(usize::MAX);
        Owner::take_over(cluster)
    }

    /// Recovers the volume [19].
    pub fn take_over(cluster: &Cluster) -> Result<Owner, String> {
        cluster.volume.recover();
        let engine = Engine::new(cluster.volume.clone(), cluster.engine_config());
        let engine = engine.map_err(|error| format!("an engine cannot begin: {error}"))?;
        engine.set_spill_store(cluster.spill_store.clone());
        cluster.report.borrow_mut().opened += 1;
        cluster.note(format_args!("an owner opens at {}", engine.published()));
        let mut limits = Limits::default();
        if cluster.chance(300) {
            limits.queue_bytes = cluster.between(2 << 10, 16 << 10) as usize;
        }
        limits.slow_size = cluster.between(2, 4) as usize;
        let hub = Hub::new(HubConfig {
            branch_offset: cluster.rng.borrow_mut().bits(),
            counters: Some(cluster.counters.clone()),
            own_session: 0,
            limits,
            note_activity: Box::new(|| {}),
        });
        let claims = LockClaims::new(cluster.holders.take(), CLAIM_WITHIN);
        hub.begin_term(&engine, &cluster.volume.history(), (claims, true));
        Ok(Owner {
            engine,
            hub,
            limits,
            accepted: Vec::new(),
            links: Vec::new(),
            started_us: cluster.now_us.get(),
            has_waited: false,
        })
    }

    /// Kills the process. A random prefix of its unsynced MTRs turns out to be durable.
    pub fn kill(self, cluster: &Cluster) {
        cluster.note(format_args!("the owner is killed"));
        cluster.volume.sync(cluster.between(0, 2) as usize);
        let served = self.links.iter().map(|link| &link.socket);
        served.chain(&self.accepted).for_each(|it| it.cut(cluster));
    }

    /// Exits cleanly: finishes the pending commits, and records for the next owner which members hold locks. It may
    /// name a successor.
    pub fn hand_over(mut self, cluster: &Cluster) {
        cluster.note(format_args!("the owner hands over"));
        let mut links = std::mem::take(&mut self.links);
        let process = self.process(cluster);
        links.iter_mut().for_each(|link| process.finish(link));
        *cluster.holders.borrow_mut() = self.hub.holders();
        cluster.volume.sync(usize::MAX);
        let candidates = self.hub.candidates();
        let successor = candidates.get(cluster.between(0, 2 * candidates.len() as u64) as usize);
        process.send_ranks(successor.map(|it| it.session));
        self.hub.tick(&process, true);
        self.hub.end_term();
        self.accepted.iter().for_each(|socket| socket.close());
    }

    pub fn accept(&mut self, socket: Arc<Socket>) {
        self.accepted.push(socket);
    }

    pub fn has_locks(&self) -> bool {
        self.links.iter().any(|link| link.peer.guest.has_locks())
    }

    pub fn run<T>(
        &self,
        step: impl FnMut(&Engine<ModelVolume>) -> Attempt<T>,
    ) -> Result<T, EngineError> {
        self.engine.volume().run(&self.engine, step)
    }

    /// Reads a page as of an LSN for a member.
    pub fn page(&self, page: PageId, at: Lsn) -> Result<Page, EngineError> {
        let volume = &**self.engine.volume();
        member::check_read_point(volume, &volume.history(), at)?;
        self.run(|engine| engine.page_at(page, at))
            .map(Arc::unwrap_or_clone)
    }

    pub fn step(&mut self, cluster: &Cluster) {
        let age = Duration::from_micros(cluster.now_us.get() - self.started_us);
        if cluster.chance(SYNC_PER_MILLE / 2) {
            cluster.volume.sync(cluster.between(1, 4) as usize);
        }
        let (mut links, mut accepted) = (
            std::mem::take(&mut self.links),
            std::mem::take(&mut self.accepted),
        );
        let process = self.process(cluster);
        accepted.retain(|socket| {
            let Some(hello) = socket.next::<Hello<Profile>>(cluster) else {
                return !socket.has_ended();
            };
            // A member that has closed this link may have a newer one.
            if !socket.is_refused() {
                let is_earlier = |link: &mut Link| link.peer.session == hello.session;
                (links.extract_if(.., is_earlier)).for_each(|link| process.dismiss(link));
                links.push(process.admit(&hello, socket));
            }
            false
        });
        if self.hub.claims.lock().expire(age).is_none() {
            (links.extract_if(.., |link| !process.serve(link))).for_each(|it| process.dismiss(it));
        }
        self.hub.expire_grace(age, LEASE);
        // Tick ten times for each heartbeat, as the product does.
        if cluster.is_tick() || cluster.chance(100) {
            self.hub.tick(&process, cluster.is_tick());
        }
        if age > LEASE && !std::mem::replace(&mut self.has_waited, true) {
            let is_missing = |session: &u64| links.iter().all(|it| it.peer.session != *session);
            let missing = (1..=cluster.sessions.get()).filter(is_missing);
            cluster.lapsed.borrow_mut().extend(missing);
        }
        (self.links, self.accepted) = (links, accepted);
        (cluster.volume).collect(self.engine.oldest_read_point().min(cluster.volume.vdl()));
    }

    fn process<'a>(&'a self, cluster: &'a Cluster) -> Process<'a> {
        let (engine, hub) = (&self.engine, &*self.hub);
        Process {
            cluster,
            engine,
            hub,
            limits: self.limits,
        }
    }
}

/// What the owner's threads share.
struct Process<'a> {
    cluster: &'a Cluster,
    engine: &'a Engine<ModelVolume>,
    hub: &'a Hub<()>,
    limits: Limits,
}

impl Process<'_> {
    fn admit(&self, hello: &Hello<Profile>, socket: &Arc<Socket>) -> Link {
        let member_id = self.hub.member_id_for(hello, hello.details.role);
        let new = Newcomer {
            member_id: member_id.expect("no two members have one id"),
            name: format!("m{}", hello.session),
            profile: hello.details,
            outbox: socket.clone(),
            local: (),
        };
        let peer = self.hub.admit(self, (hello, new), ("the owner", ()));
        socket.flush();
        self.send_ranks(None);
        if peer.guest.has_locks() {
            self.cluster.count(Occurrence::LocksHandedOver);
        }
        Link {
            peer,
            socket: socket.clone(),
            lease: Lease::new(LEASE),
            awaited: None,
            replies: ReplyQueue::default(),
            slow: VecDeque::new(),
            detached: Vec::new(),
        }
    }

    fn send_ranks(&self, successor: Option<u64>) {
        let number = self.cluster.rankings.get() + 1;
        self.cluster.rankings.set(number);
        self.hub.send_ranks(successor, |rank| Ranking {
            rank,
            number,
            successor,
        });
    }

    fn dismiss(&self, mut link: Link) {
        if link.socket.peak_bytes.load(Ordering::Relaxed) > self.limits.queue_bytes {
            self.cluster.count(Occurrence::QueueOverflowed);
        }
        link.socket.cut(self.cluster);
        self.finish(&mut link);
        self.hub.dismiss(&link.peer);
        self.send_ranks(None);
        self.cluster.lapsed.borrow_mut().insert(link.peer.session);
    }

    /// Waits for the threads of a link that is no longer read.
    fn finish(&self, link: &mut Link) {
        while let Some(commit) = link.slow.pop_front() {
            self.commit(link, commit, None);
        }
        link.peer.end_link();
        for commit in std::mem::take(&mut link.detached) {
            self.commit(link, commit, None);
        }
        let reply = |batch| self.hub.reply(self, &link.peer, batch);
        link.awaited.take().map(reply);
        link.replies.answer(reply);
    }

    /// Gives each thread of a link a turn. Returns false if the link has ended.
    fn serve(&self, link: &mut Link) -> bool {
        let cluster = self.cluster;
        if let Some(batch) = link.awaited.take_if(|_| cluster.chance(SYNC_PER_MILLE)) {
            self.hub.reply(self, &link.peer, batch);
        }
        if link.awaited.is_none() {
            self.read(link);
        }
        if let Some(commit) = cluster.chance(100).then(|| link.slow.pop_front()).flatten() {
            cluster.count(Occurrence::SlowCommitQueued);
            self.commit(link, commit, None);
        }
        for commit in std::mem::take(&mut link.detached) {
            self.commit(link, commit, None);
        }
        if cluster.chance(SYNC_PER_MILLE) {
            (link.replies).answer(|batch| self.hub.reply(self, &link.peer, batch));
        }
        let is_expelled = link.lease.expels(&link.peer);
        if is_expelled {
            cluster.count(Occurrence::LeaseExpired);
        }
        !is_expelled && !link.socket.has_ended()
    }

    fn read(&self, link: &mut Link) {
        let (mut batch, mut has_arrived) = (Batch::default(), false);
        while let Some(message) = link.socket.next::<ToOwner>(self.cluster) {
            has_arrived = true;
            let served = self.hub.serve(self, &link.peer, message, &mut batch);
            match self.checked(served) {
                Some(Served::Commit(commit)) if commit.lane() == Lane::Link => {
                    self.commit(link, commit, Some(&mut batch));
                }
                Some(Served::Commit(commit)) => link.queue(commit),
                _ => {}
            }
        }
        (link.lease).note_read(has_arrived, Duration::from_micros(STEP_US));
        match self.hub.route(self, (&link.peer, &link.replies), batch) {
            Some((Replier::Link, batch)) => link.awaited = Some(batch),
            Some((Replier::Queue, batch)) => link.replies.push(batch),
            None => {}
        }
    }

    /// Runs a commit until it ends, or has to wait in its lane. Its outcome goes into `batch`, or else the reply queue.
    fn commit(&self, link: &mut Link, mut commit: PeerCommit, batch: Option<&mut Batch>) {
        let peer = &link.peer;
        let stepped = match peer.is_abandoned(commit.txn()) {
            true => Err(Error::Interrupted),
            false => self.run(|engine| {
                let progress = peer.step_commit(self, engine, &mut commit);
                progress.map(Some).or_else(|stop| self.pause_at(stop))
            }),
        };
        let outcome = match stepped.map(|it| self.checked(it?)) {
            Ok(Some(Progress::Committed(done))) => Ok(done),
            Ok(_) => return link.queue(commit),
            Err(error) => Err(error),
        };
        (self.cluster).note(format_args!(
            "{} {:?}: {outcome:?}",
            peer.name,
            commit.txn()
        ));
        let mut own = Batch::default();
        let is_queued = batch.is_none();
        self.checked(peer.end_commit(self, &mut commit, outcome, batch.unwrap_or(&mut own)));
        if is_queued {
            link.replies.push(own);
        }
    }

    /// Does the work for which a detached commit stops, and ends its turn.
    fn pause_at<T>(&self, stop: Stop) -> Attempt<Option<T>> {
        let cluster = self.cluster;
        match stop {
            Stop::Yield => {}
            Stop::WaitSpilledCommit(_) => cluster.count(Occurrence::SpilledCommitAwaited),
            Stop::StoreBlobs(id) => {
                let upload = (self.engine.upload_of(id)).expect("the commit has its claims");
                upload.begin(cluster.rng.borrow_mut().bits(), Box::new(drop));
                while let Some(part) = upload.take_part()? {
                    cluster.volume.store(&part);
                }
                upload.finish();
                cluster.count(Occurrence::SpilledPagesStored);
            }
            stop => return Err(stop),
        }
        Ok(None)
    }

    /// Fails the run on a violation, because every member follows the protocol.
    fn checked<T>(&self, served: Result<T, Violation>) -> Option<T> {
        let fail = |violation| self.cluster.fail(format!("[16] {violation}"));
        served.map_err(fail).ok()
    }
}

impl Link {
    fn queue(&mut self, commit: PeerCommit) {
        match commit.lane() {
            Lane::Detached => self.detached.push(commit),
            Lane::Link | Lane::Slow => self.slow.push_back(commit),
        }
    }
}

/// A wait takes no time here. Its thread has waited for its turn instead.
impl OwnerProcess for Process<'_> {
    type Volume = ModelVolume;
    type Error = Error;

    fn with_engine<T>(&self, work: impl FnOnce(&Engine<ModelVolume>) -> T) -> T {
        work(self.engine)
    }

    fn run<T>(&self, step: impl FnMut(&Engine<ModelVolume>) -> Attempt<T>) -> Result<T, Error> {
        Ok(self.cluster.volume.run(self.engine, step)?)
    }

    fn committing(
        &self,
        _: &Engine<ModelVolume>,
        commit: impl FnOnce(i64) -> Attempt<Commit>,
    ) -> Attempt<Commit> {
        commit(self.cluster.now_us.get() as i64)
    }

    fn vdl(&self) -> Lsn {
        self.cluster.volume.vdl()
    }

    fn is_durable(&self, lsn: Lsn) -> bool {
        lsn <= self.vdl()
    }

    fn wait_durable(&self, lsn: Lsn) -> Result<(), Error> {
        while self.vdl() < lsn.min(self.cluster.volume.last_assigned_lsn()) {
            self.cluster.volume.sync(1);
        }
        Ok(())
    }

    fn confirm(&self, commit: &Commit) -> Result<(), Error> {
        self.wait_durable(commit.lsn.max(commit.after))
    }

    fn confirm_epoch(&self) -> Result<(), Error> {
        match self.cluster.chance(20) {
            true => Err(Error::Other("no quorum answers".into())),
            false => Ok(()),
        }
    }

    fn is_replaced(&self) -> bool {
        false
    }

    fn lsn_at(&self, _: i64) -> Option<Lsn> {
        None
    }

    /// Omits the list half of the time, because real storage cannot always provide it.
    fn pages_changed(&self, after: Lsn, upto: Lsn) -> Option<Vec<PageId>> {
        (self.cluster.chance(500)).then(|| self.cluster.volume.pages_changed(after, upto))
    }
}
