//! The owner: the process that holds the directory lock or the writer's lease, and serves the others. Its threads never
//! need Python's global interpreter lock (GIL).

pub(crate) mod call;
mod gate;
mod hub;
mod link;
pub(crate) mod own_member;
mod roster;
mod scans;
mod shares;
mod yielding;

use std::io;
use std::net::Shutdown;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use aurora_engine::member::{HubConfig, Limits};
use aurora_engine::{Engine, EngineConfig, LockClaims};
use aurora_instance::instance::Instance;
use aurora_instance::instance::volume::InstanceVolume;
use aurora_net::Backoff;
use aurora_os::error::{AtPath, Result};
use aurora_os::io::members_file::{MembersFile, has_members};
use aurora_os::util::helpers::spawn_named;
use aurora_os::util::random::random_u64;
use aurora_proto::Volume;
use aurora_redo::History;
use aurora_volume::options::OpenOptions;
use aurora_volume::remote::Remote;
use aurora_volume::volume::Failure;
use parking_lot::{Condvar, Mutex};

use crate::cluster::Cluster;
use crate::cluster::lifecycle::WriterSetup;
use crate::shared::message::{Notice, Opening, Succession, Welcome, sendable};
use crate::shared::owner::call::Service;
use crate::shared::owner::gate::claim_within;
use crate::shared::owner::hub::Hub;
use crate::shared::owner::own_member::OwnFlags;
use crate::shared::presence::Presence;
use crate::shared::ranking::Cause;
use crate::shared::settings::Settings;
use crate::shared::socket::{Inbox, Listener, Outbox, Socket};
use crate::startup::open;

/// The interval at which queued changes are sent to replicas. Other members get them every [`TICKS_PER_HEARTBEAT`]
/// ticks.
const TICK: Duration = Duration::from_millis(10);
const TICKS_PER_HEARTBEAT: u32 = 10;
/// How long a connection for calls waits in one read. A stop ends the read by shutting the socket down.
const CALL_READ_LIMIT: Duration = Duration::from_secs(60);
const CONNECTIONS_MAX: usize = 2048;
/// How long a closing owner waits for calls, and then for commits.
const DRAIN_MAX: Duration = Duration::from_secs(10);
/// How long a closing owner waits for members to read their remaining queued messages.
const LAST_SEND_MAX: Duration = Duration::from_secs(1);

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Stage {
    Serving,
    /// New calls are rejected, and running ones may finish. Lock requests and commits are still served, because a call
    /// may be waiting for a member's lock.
    Draining,
    Stopped,
}

/// The member that should take over first in a hand-over.
#[derive(Clone, Copy)]
pub(super) struct Successor {
    pub session: u64,
    pub cause: Cause,
}

/// What a member needs to create the sequencer of its process.
pub(super) struct NewSequencer<'a> {
    pub volume: Arc<InstanceVolume>,
    pub config: EngineConfig,
    pub history: &'a History,
    /// The members that have held locks until the previous owner handed over.
    pub holders: &'a [u32],
}

pub(super) type CreateSequencer<'a> =
    &'a mut dyn FnMut(NewSequencer<'_>) -> Result<Engine<InstanceVolume>>;

/// The parts of a [`Server`] that exist before its cluster is open.
struct Feed {
    hub: Arc<Hub>,
    presence: Option<Arc<Presence>>,
    backoff: Arc<Backoff>,
    own_session: u64,
}

impl Feed {
    fn new(branch_offset: u64, presence: Option<Presence>, own_session: u64) -> Feed {
        let (presence, backoff) = (presence.map(Arc::new), Arc::<Backoff>::default());
        let resting = backoff.clone();
        let hub = Hub::new(HubConfig {
            branch_offset,
            counters: presence.clone().map(|it| it as _),
            own_session,
            limits: Limits::default(),
            note_activity: Box::new(move || resting.note_activity()),
        });
        Feed {
            hub,
            presence,
            backoff,
            own_session,
        }
    }
}

/// Starts the sequencer of a shared cluster.
struct SequencerSetup<'a> {
    feed: Feed,
    create: CreateSequencer<'a>,
    /// `None` unless the cluster had members.
    succession: Option<Succession>,
    holders: Vec<u32>,
}

impl WriterSetup for &mut SequencerSetup<'_> {
    fn create(
        &mut self,
        (volume, config): (Arc<InstanceVolume>, EngineConfig),
        history: &History,
        remote: Option<&Remote>,
    ) -> Result<Engine<InstanceVolume>> {
        self.holders = match remote {
            Some(remote) => (self.succession.as_ref())
                .filter(|it| it.epoch == remote.previous_epoch.load(Ordering::Relaxed))
                .map(|it| it.holders.clone()),
            None => (self.feed.presence.as_ref()).map(|members| members.swap_holders(&[])),
        }
        .unwrap_or_default();
        let holders = &self.holders;
        (self.create)(NewSequencer {
            volume,
            config,
            history,
            holders,
        })
    }

    fn prepare(&mut self, engine: &Engine<InstanceVolume>, history: &History) {
        let claims = LockClaims::new(self.holders.clone(), claim_within());
        (self.feed.hub).begin_term(engine, history, (claims, self.succession.is_some()));
    }
}

/// A cluster that is open in this process, with the server for other processes.
pub struct Owner {
    server: Arc<Server>,
}

struct Server {
    cluster: Cluster,
    hub: Arc<Hub>,
    /// `None` if the cluster is open exclusively.
    presence: Option<Arc<Presence>>,
    /// Lets the heartbeat thread rest.
    backoff: Arc<Backoff>,
    started: Instant,
    /// Signals an admission to those that wait for the hub's claims.
    admitted: Condvar,
    service: Service,
    settings: Settings,
    /// The session id of the member in this process. A session id identifies a member across reconnections.
    own_session: u64,
    /// That member's follower, once it runs on the sequencer.
    own_follower: OnceLock<Arc<Instance>>,
    own_flags: Arc<OwnFlags>,
    listener: Listener,
    /// Held while a member is being added or removed.
    admitting: Mutex<()>,
    /// When this owner started, if the cluster had members then.
    took_over: Option<Instant>,
    /// Why the previous owner chose this one, if it did.
    cause: Option<Cause>,
    /// Rejects new calls like `draining`, but can be taken back. See [`Owner::begin_yielding`].
    is_yielding: AtomicBool,
    draining: OnceLock<()>,
    stopped: OnceLock<Instant>,
    calls: AtomicUsize,
    shares: shares::Shares,
    connections: Mutex<Vec<(Arc<Socket>, JoinHandle<()>)>>,
    acceptor: Mutex<Option<JoinHandle<()>>>,
    ticker: Mutex<Option<JoinHandle<()>>>,
}

impl Owner {
    /// Lets readers attach to a cluster that this process opened exclusively. Returns `None` if the cluster is in
    /// memory or read-only, or its directory cannot hold a socket. The cluster still works in those cases.
    pub fn exclusive(cluster: &Cluster, service: Service) -> Option<Owner> {
        let storage = &cluster.parts().storage;
        if storage.in_memory || storage.read_only.is_some() {
            return None;
        }
        let (feed, listener) = (Feed::new(0, None, 0), listener_of(cluster).ok()?);
        Owner::start(cluster.clone(), feed, listener, service, None).ok()
    }

    /// Opens a cluster for members, or fails with [`Error::AlreadyOpen`](crate::Error::AlreadyOpen) or
    /// [`Error::WriterExists`](crate::Error::WriterExists).
    pub(super) fn shared(
        options: OpenOptions,
        service: Service,
        own_session: u64,
        (succession, create): (Succession, CreateSequencer<'_>),
        interrupt: &dyn Fn() -> bool,
    ) -> Result<Owner> {
        let salt = random_u64()?;
        let setup_of = |presence, is_successor: bool| SequencerSetup {
            feed: Feed::new(salt, Some(presence), own_session),
            create,
            succession: is_successor.then_some(succession),
            holders: Vec::new(),
        };
        let mut setup;
        let cluster = if options.remote.is_some() {
            let presence = Presence::Local {
                position: AtomicU64::new(0),
                members: AtomicU64::new(salt >> 32),
            };
            // Infer a takeover from `create`, which is always off for a member that takes over.
            setup = setup_of(presence, !options.create);
            Cluster::open_with(options, interrupt, &mut setup)?
        } else {
            let opened = open::open(&options, interrupt)?;
            let (dir, lease) = (&opened.site.dir, options.lease());
            let is_successor = has_members(dir);
            let members = MembersFile::open(dir, true).at_path(dir)?;
            members.set_lease(lease);
            setup = setup_of(Presence::File(members), is_successor);
            Cluster::start_with(options, opened, None, &mut setup)?
        };
        let listener = listener_of(&cluster)?;
        Owner::start(cluster, setup.feed, listener, service, setup.succession)
    }

    fn start(
        cluster: Cluster,
        feed: Feed,
        listener: Listener,
        service: Service,
        succession: Option<Succession>,
    ) -> Result<Owner> {
        let own_flags = Arc::<OwnFlags>::default();
        own_flags.has_followers.store(true, Ordering::Relaxed);
        let server = Arc::new(Server {
            settings: Settings::of(&cluster.parts().storage.options),
            cluster,
            hub: feed.hub,
            presence: feed.presence,
            backoff: feed.backoff,
            started: Instant::now(),
            admitted: Condvar::new(),
            service,
            own_session: feed.own_session,
            own_follower: OnceLock::new(),
            own_flags,
            listener,
            admitting: Mutex::default(),
            took_over: succession.is_some().then(Instant::now),
            cause: succession.and_then(|it| it.cause),
            is_yielding: AtomicBool::new(false),
            draining: OnceLock::new(),
            stopped: OnceLock::new(),
            calls: AtomicUsize::new(0),
            shares: shares::Shares::default(),
            connections: Mutex::default(),
            acceptor: Mutex::default(),
            ticker: Mutex::default(),
        });
        if server.presence.is_some() {
            let replicas = Arc::downgrade(&server);
            let _ = server.cluster.parts().faults.members.set(replicas);
        }
        let acceptor = server.spawn("aurora-accept", |server| server.accept_all());
        let dir = &server.cluster.parts().storage.dir;
        *server.acceptor.lock() = Some(acceptor.at_path(dir)?);
        Ok(Owner { server })
    }

    /// Returns the cluster.
    #[inline]
    pub fn cluster(&self) -> &Cluster {
        &self.server.cluster
    }

    /// Whether this owner of a distributed cluster can never commit again; see [`Server::is_replaced`].
    pub(super) fn is_replaced(&self) -> bool {
        self.server.is_replaced()
    }

    /// Hands over to the members, if there are any, and closes the cluster.
    ///
    /// # Errors
    /// As [`Cluster::close_unless`].
    pub fn close_unless(&self, interrupt: &dyn Fn() -> bool) -> Result<()> {
        self.hand_over(None, interrupt)
    }

    /// Drains the running calls, closes the cluster and ends all links.
    pub(super) fn hand_over(
        &self,
        successor: Option<Successor>,
        interrupt: &dyn Fn() -> bool,
    ) -> Result<()> {
        let server = &self.server;
        if server.cluster.pid() != std::process::id() || server.draining.set(()).is_err() {
            return Ok(());
        }
        if server.presence.is_some() {
            wait_until(DRAIN_MAX, || server.calls.load(Ordering::SeqCst) == 0);
        }
        server.stop_serving();
        let peers = server.hub.peers();
        if let Some(members) = &server.presence {
            if let Some(follower) = server.own_follower.get() {
                follower.withdraw_locks(&server.cluster.engine());
            }
            let mut holders = server.hub.holders();
            holders.extend(server.own_claimant());
            members.swap_holders(&holders);
            for peer in &peers {
                let chosen = successor.filter(|it| it.session == peer.session);
                peer.notify(Notice::Leaving(Succession {
                    cause: chosen.map(|it| it.cause),
                    holders: holders.clone(),
                    epoch: server.cluster.parts().volume.epoch(),
                }));
            }
        }
        let successor = successor.map(|it| it.session);
        if server.cluster.parts().storage.remote.is_some() {
            // Send the failover order before closing the cluster, because members disconnect as soon as the lease is
            // released.
            server.send_ranks(successor);
        }
        let closed = server.cluster.close_unless(interrupt);
        server.send_ranks(successor);
        server.stop_ticker();
        server.hub.tick(&**server, true);
        wait_until(LAST_SEND_MAX, || {
            peers.iter().all(|peer| peer.outbox.bytes() == 0)
        });
        server.hub.end_term();
        server.cluster.engine().subscribe(None);
        closed
    }
}

impl Drop for Owner {
    fn drop(&mut self) {
        // A drop cannot return an error, and the next open runs recovery.
        let _ = self.close_unless(&|| false);
    }
}

fn listener_of(cluster: &Cluster) -> Result<Listener> {
    let storage = &cluster.parts().storage;
    match &storage.remote {
        Some(remote) => Ok(Listener::Tunnels(remote.inlet.clone())),
        None => Listener::bind(&storage.dir).at_path(&storage.dir),
    }
}

fn wait_until(limit: Duration, holds: impl Fn() -> bool) {
    let begun = Instant::now();
    while !holds() && begun.elapsed() < limit {
        thread::sleep(Duration::from_millis(1));
    }
}

fn join(thread: Option<JoinHandle<()>>) {
    if let Some(thread) = thread {
        thread.thread().unpark();
        // Ignore a panic of the thread, which has already been printed to standard error.
        let _ = thread.join();
    }
}

impl Server {
    fn stage(&self) -> Stage {
        std::sync::atomic::fence(Ordering::SeqCst);
        match (self.stopped.get(), self.draining.get()) {
            (Some(_), _) => Stage::Stopped,
            (None, Some(())) => Stage::Draining,
            (None, None) => Stage::Serving,
        }
    }

    /// Whether this owner of a distributed cluster can never commit again.
    fn is_replaced(&self) -> bool {
        let parts = self.cluster.parts();
        // A WAL failure of an exclusive writer does not count: that writer stays open, and its readers must receive the
        // error.
        let is_final =
            |failure| self.presence.is_some() || !matches!(failure, Failure::LogFailed { .. });
        parts.storage.remote.is_some() && parts.volume.failure().is_some_and(is_final)
            || self.own_flags.is_abandoned.load(Ordering::SeqCst)
    }

    fn admits_members(&self) -> bool {
        self.stage() != Stage::Stopped && !self.own_flags.is_abandoned.load(Ordering::SeqCst)
    }

    /// Whether the owner stopped more than `DRAIN_MAX` ago. Commits that are still running are then aborted.
    fn is_overdue(&self) -> bool {
        self.stopped
            .get()
            .is_some_and(|stopped| stopped.elapsed() > DRAIN_MAX)
    }

    fn spawn(
        self: &Arc<Self>,
        name: &str,
        body: impl FnOnce(&Arc<Server>) + Send + 'static,
    ) -> io::Result<JoinHandle<()>> {
        let server = self.clone();
        spawn_named(name, move || body(&server))
    }

    fn accept_all(self: &Arc<Self>) {
        while self.stage() != Stage::Stopped {
            let Ok(socket) = self.listener.accept().map(Arc::new) else {
                // Pause before retrying, because the process may be out of file descriptors.
                thread::park_timeout(TICK);
                continue;
            };
            let mut connections = self.connections.lock();
            connections.retain(|(_, thread)| !thread.is_finished());
            let own = socket.clone();
            if connections.len() < CONNECTIONS_MAX
                && let Ok(thread) = self.spawn("aurora-serve", move |server| server.serve(&own))
            {
                connections.push((socket, thread));
            }
        }
    }

    /// Serves one connection. An error or a panic ends only that connection.
    fn serve(self: &Arc<Self>, socket: &Arc<Socket>) {
        let (mut inbox, begun) = (Inbox::default(), Instant::now());
        let should_abort =
            || begun.elapsed() > self.settings.lease() || self.stage() == Stage::Stopped;
        let greeted = socket.greet();
        match greeted.and_then(|()| inbox.receive(socket, &should_abort)) {
            Ok(Opening::Calls(origin)) if origin == self.cluster.parts().volume.origin() => {
                let _ = socket.set_read_limit(CALL_READ_LIMIT);
                let _ = catch_unwind(AssertUnwindSafe(|| self.serve_calls(socket, &mut inbox)));
            }
            // Ignore a join request if the member has already closed this connection. Admitting it would close the
            // member's newer link.
            Ok(Opening::Join(hello)) if self.admits_members() && !socket.is_hung_up() => {
                let outbox = Outbox::of(socket.clone());
                match self.admit(&hello, socket, &outbox) {
                    Ok(peer) => {
                        self.serve_link(&peer, &mut inbox);
                        // Keep the member registered: the hand-over records its locks, and still sends it messages.
                        if self.stage() == Stage::Stopped && !socket.is_closed() {
                            return;
                        }
                        self.remove_member(&peer);
                    }
                    Err(error) => outbox.send(&Err::<Welcome, _>(sendable(error))),
                }
            }
            Err(error) if error.kind() == io::ErrorKind::Unsupported => {
                let who = format!("process {}", socket.peer_pid());
                let events = &self.cluster.parts().storage.events;
                events.note_rate_limited("member refused", &who, error.to_string());
            }
            _ => {}
        }
        socket.shut_down(Shutdown::Both);
    }

    /// Stops accepting, and joins the connection threads. Requests that have already arrived are still served.
    fn stop_serving(&self) {
        let _ = self.stopped.set(Instant::now());
        self.listener.close();
        join(self.acceptor.lock().take());
        let connections = std::mem::take(&mut *self.connections.lock());
        connections
            .iter()
            .for_each(|(socket, _)| socket.shut_down(Shutdown::Read));
        connections
            .into_iter()
            .for_each(|(_, thread)| join(Some(thread)));
        // Remove the socket file only if the lock file is still in place. If the directory was moved, the path may now
        // belong to another owner.
        let lock = self.cluster.parts().volume.directory_lock();
        if lock.is_some_and(|lock| lock.is_held()) {
            self.listener.unlink();
        }
    }

    /// Starts the heartbeat thread, unless it is running. Without heartbeats, members consider the owner hung.
    fn start_ticker(self: &Arc<Self>) {
        let mut ticker = self.ticker.lock();
        if ticker.is_none() {
            *ticker = self.spawn("aurora-tick", |server| server.run_ticker()).ok();
        }
    }

    fn stop_ticker(&self) {
        let ticker = self.ticker.lock().take();
        self.backoff.note_activity();
        join(ticker);
    }

    fn run_ticker(&self) {
        let begun = Instant::now();
        let mut has_rested = false;
        for tick in (0..TICKS_PER_HEARTBEAT).cycle() {
            let mut ticker = self.ticker.lock();
            if ticker.is_none() {
                return;
            }
            if self.presence.is_none()
                // Check `admitting` before the member list, because a member is added while that lock is held.
                && !self.admitting.is_locked()
                && self.hub.peers().is_empty()
            {
                *ticker = None;
                return;
            }
            drop(ticker);
            (self.hub).expire_grace(begun.elapsed(), self.settings.lease());
            self.hub.tick(self, tick == 0 || has_rested);
            // Frequent heartbeats also make the members watch the lease of an owner that has trouble with its nodes.
            let parts = self.cluster.parts();
            let is_storage_busy = parts.storage.remote.is_some() && !parts.storage.is_idle();
            if is_storage_busy || parts.volume.vdl() < parts.volume.last_assigned_lsn() {
                self.backoff.note_activity();
            }
            has_rested = self.backoff.rest(self.settings.idle_heartbeat());
            if !has_rested {
                thread::park_timeout(TICK);
            }
        }
    }
}
