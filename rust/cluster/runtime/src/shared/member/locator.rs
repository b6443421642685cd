//! Finds the owner of a distributed cluster: the holder of the writer's lease in etcd.

use std::io::{self, ErrorKind};
use std::os::unix::net::UnixStream;
use std::sync::{Arc, OnceLock, Weak};
use std::time::{Duration, Instant};

use aurora_net::{Backoff, Claim, Dialer, Etcd, Inlet, MEMBERS_KEY, MemberEntry, WriterEntry};
use aurora_os::error::{AtPath, Error, Result};
use aurora_os::util::helpers::spawn_named;
use aurora_volume::options::{LEASE_DEFAULT, RemoteOptions};
use aurora_volume::remote::registry::{is_on_this_host, own_process};
use aurora_volume::remote::{Remote, reach};
use parking_lot::Mutex;

use crate::shared::socket::Socket;

/// The lease is polled every tenth of the lease period, clamped to these bounds.
const POLL_INTERVAL_BOUNDS: (Duration, Duration) =
    (Duration::from_millis(50), Duration::from_millis(250));

/// Watches the writer's lease in etcd, and connects to its holder.
pub(super) struct Locator {
    etcd: Arc<Etcd>,
    pub dialer: Dialer,
    state: Mutex<State>,
    candidacy: Mutex<Option<Candidacy>>,
    lease: Duration,
    /// Lets the polling rest while the owner sends heartbeats and nothing is written.
    pub backoff: Arc<Backoff>,
}

/// This process's registration in etcd as a failover candidate. Joining processes and `status` read it.
struct Candidacy {
    claim: Claim,
    entry: MemberEntry,
    /// The time of the last renewal, unless that failed.
    renewed: Option<Instant>,
}

struct State {
    /// The holder of the lease, and when that was learned.
    holder: (Option<WriterEntry>, Instant),
    /// The owner that was dialed last.
    target: Option<WriterEntry>,
    /// The error of the connection to `target`, if it failed.
    failure: Arc<OnceLock<io::Error>>,
    /// The instance id of the last owner that accepted a link. `takeover_target` is the id of an unresponsive owner
    /// which the user's `takeover` option allows this process to replace. 0 means none.
    answered: u64,
    takeover_target: u64,
    /// The listener for members' connections, while this process is the owner.
    own: Weak<Inlet>,
    /// The instance id with which this process last took the lease, or 0 if it never has.
    own_instance: u64,
    is_stopped: bool,
}

impl Locator {
    /// Starts to watch the lease, until the returned locator is stopped or dropped.
    pub fn start(at: &RemoteOptions, lease: Duration) -> Result<Arc<Locator>> {
        let (etcd, dialer) = reach(at)?;
        let state = Mutex::new(State {
            holder: (etcd.writer()?, Instant::now()),
            target: None,
            failure: Arc::default(),
            answered: 0,
            takeover_target: 0,
            own: Weak::new(),
            own_instance: 0,
            is_stopped: false,
        });
        let locator = Arc::new(Locator {
            etcd,
            dialer,
            state,
            candidacy: Mutex::default(),
            lease,
            backoff: Arc::default(),
        });
        let backoff = locator.backoff.clone();
        let (watched, pause) = (
            Arc::downgrade(&locator),
            (lease / 10).clamp(POLL_INTERVAL_BOUNDS.0, POLL_INTERVAL_BOUNDS.1),
        );
        let watch = move || {
            while watched
                .upgrade()
                .filter(|it| !it.state.lock().is_stopped)
                .inspect(|it| it.refresh_holder_if_due())
                .inspect(|it| it.renew())
                .is_some()
            {
                if !backoff.rest(lease.min(LEASE_DEFAULT) * 2 / 5) {
                    std::thread::sleep(pause);
                }
            }
        };
        spawn_named("aurora-watch", watch).at_path(at.url.as_ref())?;
        Ok(locator)
    }

    pub fn stop(&self) {
        self.state.lock().is_stopped = true;
        self.backoff.note_activity();
        // Use a timeout, because a renewal may hold this lock while etcd is unreachable, and closing must not wait for
        // it.
        let candidacy = self.candidacy.try_lock_for(POLL_INTERVAL_BOUNDS.1);
        if let Some(mut own) = candidacy.and_then(|mut it| it.take())
            && own.renewed.is_some()
        {
            own.claim.release();
        }
    }

    /// Registers this process as one that may take over.
    pub fn register_candidate(&self, session: u64, name: &str, role: &str) {
        let entry = MemberEntry {
            process: own_process(),
            name: name.to_owned(),
            role: role.to_owned(),
            instance: 0,
        };
        let key = format!("{MEMBERS_KEY}{session:016x}");
        *self.candidacy.lock() = Some(Candidacy {
            claim: Claim::new(self.etcd.clone(), key, entry.encode(), self.lease),
            entry,
            renewed: None,
        });
        self.renew();
    }

    fn renew(&self) {
        let instance = self.state.lock().own_instance;
        let Some(own) = &mut *self.candidacy.lock() else {
            return;
        };
        if std::mem::replace(&mut own.entry.instance, instance) != instance {
            own.claim.set_value(own.entry.encode());
            own.renewed = None;
        }
        if own.renewed.is_none_or(|it| it.elapsed() >= self.lease / 4) {
            own.renewed = own.claim.keep(&|_| true).ok().map(|_| Instant::now());
        }
    }

    /// Whether a process that may take over has the cluster open.
    pub fn has_members(&self) -> bool {
        (self.etcd.list(MEMBERS_KEY)).is_ok_and(|members| !members.is_empty())
    }

    fn refresh_holder_if_due(&self) {
        let age = self.state.lock().holder.1.elapsed();
        if age >= self.lease.min(LEASE_DEFAULT) || !self.backoff.is_idle() {
            self.refresh_holder();
        }
    }

    /// Refreshes the lease holder from etcd. While etcd is unreachable, the last known holder stays the owner.
    fn refresh_holder(&self) {
        let begun = Instant::now();
        if let Ok(holder) = self.etcd.writer() {
            let mut state = self.state.lock();
            if state.holder.1 <= begun {
                state.holder = (holder, Instant::now());
            }
        }
    }

    /// Notes that this process has taken the lease.
    pub fn own(&self, remote: &Remote) {
        let entry = WriterEntry {
            process: own_process(),
            instance: remote.instance,
            address: remote.inlet.address().into(),
        };
        let mut state = self.state.lock();
        (state.holder, state.own) = ((Some(entry), Instant::now()), Arc::downgrade(&remote.inlet));
        state.own_instance = remote.instance;
    }

    /// Closes the port on which this process listened when it was last the owner. The old `Cluster` closes in the
    /// background, which takes long without a quorum, and the new one may need the same port.
    pub fn free_own_port(&self) {
        if let Some(inlet) = self.state.lock().own.upgrade() {
            inlet.close();
        }
    }

    /// Connects to the current lease holder, in order to join the cluster.
    pub fn connect(&self) -> io::Result<Socket> {
        self.backoff.note_activity();
        let mut state = self.state.lock();
        let is_dead = state.dead().is_some();
        state.target = state.holder.0.clone();
        if is_dead {
            return Err(ErrorKind::ConnectionRefused.into());
        }
        state.failure = Arc::default();
        let (stream, failure) = self.tunnel(&state)?;
        state.failure = failure;
        Socket::of(stream)
    }

    /// Opens another connection to the owner that was dialed last.
    pub fn connect_again(&self) -> io::Result<Socket> {
        Socket::of(self.tunnel(&self.state.lock())?.0)
    }

    fn tunnel(&self, state: &State) -> io::Result<(UnixStream, Arc<OnceLock<io::Error>>)> {
        let target = state.target.as_ref().ok_or(ErrorKind::ConnectionRefused)?;
        let own = state
            .own
            .upgrade()
            .filter(|it| it.address() == target.address);
        if let Some(Ok(stream)) = own.map(|inlet| inlet.connect()) {
            return Ok((stream, Arc::default()));
        }
        let tunnel = self.dialer.tunnel(&target.address)?;
        Ok((tunnel.stream, tunnel.failure))
    }

    /// Records that the owner dialed last has accepted a link. Returns the name of its process.
    pub fn note_answer(&self) -> String {
        let mut state = self.state.lock();
        let target = state.target.clone();
        state.answered = target.as_ref().map_or(0, |it| it.instance);
        target.map(|it| it.process).unwrap_or_default()
    }

    /// Allows this process to take the lease from the owner dialed last. An owner that has never answered this process
    /// may just be busy with its recovery. Only a process that has not joined yet may replace such an owner, and only
    /// once. Otherwise two processes could keep fencing each other's recoveries forever.
    pub fn allow_takeover(&self) {
        let mut state = self.state.lock();
        let target = state.target.as_ref().map_or(0, |it| it.instance);
        if target == state.answered || (state.answered, state.takeover_target) == (0, 0) {
            state.takeover_target = target;
        }
    }

    /// Whether the lease holder, or the owner dialed last, differs from `instance`.
    pub fn has_seen_other_owner(&self, instance: u64) -> bool {
        let state = self.state.lock();
        (state.holder.0.iter().chain(&state.target)).any(|it| it.instance != instance)
    }

    /// Whether nobody holds the lease, or only a dead process.
    pub fn is_free(&self) -> bool {
        let state = self.state.lock();
        state.holder.0.is_none() || state.dead().is_some()
    }

    /// Returns the lease holder's instance id, if the holder is presumed dead.
    pub fn dead(&self) -> Option<u64> {
        self.state.lock().dead()
    }

    /// Whether the owner dialed last has lost its lease. With `to_another`, only if another process now holds it.
    pub fn has_lost_lease(&self, to_another: bool) -> bool {
        let state = self.state.lock();
        match &state.holder.0 {
            Some(holder) => Some(holder) != state.target.as_ref(),
            None => !to_another,
        }
    }

    /// The error for an owner that was dialed last and runs an incompatible release.
    pub fn other_release(&self) -> Option<Error> {
        let state = self.state.lock();
        let fault = (state.failure.get()).filter(|it| it.kind() == ErrorKind::Unsupported)?;
        let (url, process) = (self.etcd.url(), &state.target.as_ref()?.process);
        let detail = format!("{url}: cannot join its writer, {process}: {fault}");
        Some(Error::Unreachable { detail })
    }

    /// Returns the error that explains why no owner can be reached.
    pub fn unreachable(&self) -> Error {
        let (state, url) = (self.state.lock(), self.etcd.url());
        let detail = match state.target.as_ref().filter(|_| state.dead().is_none()) {
            Some(WriterEntry {
                process, address, ..
            }) => format!(
                "{url}: its writer, {process}, does not answer at {address}{}; check the network, or give the writer another address with listen",
                state
                    .failure
                    .get()
                    .map(|it| format!(" ({it})"))
                    .unwrap_or_default()
            ),
            None => format!(
                "{url} has no writer to attach to; start one with `aurora-engine serve`, or open without read_only"
            ),
        };
        Error::Unreachable { detail }
    }
}

impl State {
    /// Returns the lease holder's instance id, if the holder is presumed dead.
    ///
    /// A writer keeps its port open while it holds the lease, so a refused connection suggests that it died. A firewall
    /// may refuse connections too, so this counts only if the writer has answered before or runs on this machine.
    fn dead(&self) -> Option<u64> {
        let holder = self
            .holder
            .0
            .as_ref()
            .filter(|it| Some(*it) == self.target.as_ref())?;
        let is_refused =
            (self.failure.get()).is_some_and(|it| it.kind() == ErrorKind::ConnectionRefused);
        let is_dead = is_refused && (holder.instance == self.answered || is_on_this_host(holder));
        (is_dead || holder.instance == self.takeover_target).then_some(holder.instance)
    }
}
