//! The connections, counters and events of a server.

use std::collections::{BTreeMap, VecDeque};
use std::net::SocketAddr;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

use aurora_datum::{Error, Result, SqlState};
use aurora_sql::{Activity, Signal, SqlDatabase, Usage};
use parking_lot::{Condvar, Mutex, MutexGuard};
use ring::rand::{SecureRandom, SystemRandom};
use rustc_hash::FxHashMap;

use crate::binlog::Binlog;
use crate::config::Config;
use crate::liveness::Liveness;

/// Events that nobody has read. Later ones are dropped.
const EVENTS_MAX: usize = 10_000;
/// At least this many connections may be logging in at a time.
const STARTING_MIN: usize = 64;
/// How long a stop waits for the answer to `aurora_failover()`, and how often it looks.
const FAILOVER_ANSWER_MAX: Duration = Duration::from_secs(10);
const ANSWER_CHECK: Duration = Duration::from_millis(10);

/// How serious a line of the log is.
#[derive(Clone, Copy, Debug)]
pub enum Level {
    /// It is routine.
    Debug,
    /// A client has done something wrong, or a statement was slow.
    Warning,
    /// The server has a fault.
    Error,
}

/// What a server tells its owner.
#[derive(Debug)]
pub enum Event {
    /// A line for the log.
    Log(Level, String),
    /// A request to cancel that names no connection of this server. Another instance may have it.
    Cancel {
        /// The connection's process id.
        id: i32,
        /// Its secret.
        secret: Vec<u8>,
    },
}

#[derive(Default)]
pub(crate) struct Counters {
    pub accepted: AtomicU64,
    pub refused: AtomicU64,
    /// The connections that have ended after their login, and without a farewell.
    pub aborted: AtomicU64,
    pub statements: AtomicU64,
    pub errors: AtomicU64,
    pub slow_statements: AtomicU64,
}

#[inline]
pub(crate) fn count(counter: &AtomicU64) {
    counter.fetch_add(1, Ordering::Relaxed);
}

pub(crate) fn random<const N: usize>() -> Result<[u8; N]> {
    let mut bytes = [0; N];
    match SystemRandom::new().fill(&mut bytes) {
        Ok(()) => Ok(bytes),
        Err(_) => Err(Error::new(
            SqlState::INTERNAL_ERROR,
            "the system gives no random numbers",
        )),
    }
}

/// Its time does not tell where the two differ.
fn is_same_secret(own: &[u8], given: &[u8]) -> bool {
    let difference = own.iter().zip(given).fold(0, |bits, (a, b)| bits | (a ^ b));
    own.len() == given.len() && std::hint::black_box(difference) == 0
}

/// The handle that serves a connection.
pub(crate) struct Backend {
    pub database: Arc<SqlDatabase>,
    pub binlog: Arc<Binlog>,
}

impl Backend {
    fn new(database: Arc<SqlDatabase>) -> Arc<Backend> {
        let binlog = Arc::new(Binlog::new(database.cluster().clone()));
        Arc::new(Backend { database, binlog })
    }
}

#[derive(Default)]
struct State {
    /// Each with the secret that cancels its statements, once it has one.
    connections: FxHashMap<i32, (Arc<Activity>, Option<Vec<u8>>)>,
    /// The ids of those that have not logged in, oldest first.
    starting: BTreeMap<u64, i32>,
    logged_in: usize,
    /// The most that were logged in at once, and when.
    peak: (usize, i64),
    /// How many `max_connections` has refused.
    turned_away: u64,
    /// The counts of the connections that have ended.
    past_usage: Usage,
    next_auto_value: u64,
    is_stopping: bool,
    /// Why nobody may log in for now.
    refusal: Option<String>,
}

impl State {
    /// Ends the connections. Returns whether it has spared one that is failing over.
    fn terminate(&self, spares_failover: bool) -> bool {
        let mut has_spared = false;
        for (activity, _) in self.connections.values() {
            match spares_failover && activity.is_failing_over() {
                true => has_spared = true,
                false => activity.send(Signal::Terminate),
            }
        }
        has_spared
    }
}

pub(crate) struct Shared {
    /// The backend of new connections, and the one before it, which lives as long as its connections.
    backends: Mutex<(Arc<Backend>, Weak<Backend>)>,
    pub config: Config,
    pub counters: Counters,
    pub liveness: Liveness,
    /// It makes the salts of users that do not exist.
    pub secret: [u8; 32],
    /// In microseconds since 1970.
    pub started_us: i64,
    state: Mutex<State>,
    left: Condvar,
    /// The flag is set when no more will come.
    events: Mutex<(VecDeque<Event>, bool)>,
    has_event: Condvar,
}

/// A connection's place in its server. Dropping it frees the place.
pub(crate) struct Place {
    pub server: Arc<Shared>,
    pub backend: Arc<Backend>,
    pub activity: Arc<Activity>,
    number: u64,
    is_logged_in: bool,
}

impl Shared {
    pub fn new(database: Arc<SqlDatabase>, config: Config) -> Result<Shared> {
        Ok(Shared {
            backends: Mutex::new((Backend::new(database), Weak::new())),
            config,
            counters: Counters::default(),
            liveness: Liveness::default(),
            secret: random()?,
            started_us: aurora_runtime::wall_us(),
            state: Mutex::default(),
            left: Condvar::new(),
            events: Mutex::default(),
            has_event: Condvar::new(),
        })
    }

    /// Takes a new connection in. If too many are logging in, the oldest of them is ended.
    pub fn admit(
        self: &Arc<Shared>,
        peer: SocketAddr,
        is_relayed: bool,
        wake: impl Fn() + Send + Sync + 'static,
    ) -> Result<Place> {
        let mut state = self.state.lock();
        if state.is_stopping {
            return Err(Error::new(
                SqlState::ADMIN_SHUTDOWN,
                "the server is stopping",
            ));
        }
        if state.starting.len() >= self.config.max_connections.max(STARTING_MIN)
            && let Some((_, oldest)) = state.starting.pop_first()
        {
            state.connections[&oldest].0.send(Signal::Terminate);
        }
        // Ids are random, so that those of the instances behind one endpoint differ.
        let id = loop {
            let id = i32::from_ne_bytes(random()?) & i32::MAX;
            if id != 0 && !state.connections.contains_key(&id) {
                break id;
            }
        };
        let mut activity = Activity::new(id, peer, wake);
        activity.is_relayed = is_relayed;
        let activity = Arc::new(activity);
        let number = state.next_auto_value;
        state.next_auto_value += 1;
        state.connections.insert(id, (activity.clone(), None));
        state.starting.insert(number, id);
        Ok(Place {
            server: self.clone(),
            backend: self.backend(),
            activity,
            number,
            is_logged_in: false,
        })
    }

    /// The backend of new connections.
    pub fn backend(&self) -> Arc<Backend> {
        self.backends.lock().0.clone()
    }

    pub fn uses_previous_backend(&self) -> bool {
        self.backends.lock().1.strong_count() > 0
    }

    pub fn switch_to(&self, database: Arc<SqlDatabase>) {
        let mut backends = self.backends.lock();
        database.list_connections_of(&backends.0.database);
        *backends = (Backend::new(database), Arc::downgrade(&backends.0));
    }

    /// Lets new connections see one that was logging in during [`Shared::switch_to`].
    pub fn note_login(&self, backend: &Arc<Backend>) {
        let current = self.backend();
        if !Arc::ptr_eq(&current, backend) {
            current.database.list_connections_of(&backend.database);
        }
    }

    pub fn is_idle(&self) -> bool {
        self.state.lock().connections.is_empty()
    }

    pub fn logged_in(&self) -> usize {
        self.state.lock().logged_in
    }

    /// What it has counted since its start, under the names of MySQL's status variables.
    pub fn status(&self) -> Vec<(&'static str, u64)> {
        let (state, usage) = (self.state.lock(), Usage::default());
        usage.absorb(&state.past_usage);
        for (activity, _) in state.connections.values() {
            usage.absorb(&activity.usage);
        }
        let (mut all, counters) = (usage.status(), &self.counters);
        let uptime = (aurora_runtime::wall_us() - self.started_us)
            .max(0)
            .cast_unsigned()
            / 1_000_000;
        all.extend([
            ("Aborted_clients", counters.aborted.load(Ordering::Relaxed)),
            ("Aborted_connects", counters.refused.load(Ordering::Relaxed)),
            ("Connection_errors_max_connections", state.turned_away),
            ("Connections", counters.accepted.load(Ordering::Relaxed)),
            ("Max_used_connections", state.peak.0 as u64),
            ("Max_used_connections_time", state.peak.1.cast_unsigned()),
            (
                "Slow_queries",
                counters.slow_statements.load(Ordering::Relaxed),
            ),
            ("Uptime", uptime),
            ("Uptime_since_flush_status", uptime),
        ]);
        all
    }

    /// Cancels the statement of a connection if the secret is right. Returns false if there is no such connection.
    pub fn cancel(&self, id: i32, given: &[u8]) -> bool {
        let state = self.state.lock();
        let found = state.connections.get(&id);
        if let Some((activity, Some(secret))) = found
            && is_same_secret(secret, given)
        {
            activity.send(Signal::Cancel);
        }
        found.is_some()
    }

    /// See [`crate::Server::set_refusal`].
    pub fn set_refusal(&self, refusal: Option<String>) {
        let mut state = self.state.lock();
        if refusal.is_some() && state.refusal.is_none() {
            state.terminate(false);
        }
        state.refusal = refusal;
    }

    /// Ends all connections, and waits until they have released their transactions.
    pub fn stop(&self) {
        let mut state = self.state.lock();
        state.is_stopping = true;
        // A failover stops the old writer's server, but whoever has asked for it gets the answer first.
        let deadline = Instant::now() + FAILOVER_ANSWER_MAX;
        while state.terminate(Instant::now() < deadline) {
            MutexGuard::unlocked(&mut state, || std::thread::sleep(ANSWER_CHECK));
        }
        self.left
            .wait_while(&mut state, |state| !state.connections.is_empty());
        self.events.lock().1 = true;
        self.has_event.notify_all();
    }

    pub fn tell(&self, event: Event) {
        let mut events = self.events.lock();
        if events.0.len() < EVENTS_MAX {
            events.0.push_back(event);
            self.has_event.notify_one();
        }
    }

    pub fn next_event(&self) -> Option<Event> {
        let mut events = self.events.lock();
        self.has_event
            .wait_while(&mut events, |(events, has_ended)| {
                events.is_empty() && !*has_ended
            });
        events.0.pop_front()
    }
}

impl Place {
    /// Counts the connection against `max_connections`.
    pub fn log_in(&mut self) -> Result<()> {
        let (mut state, most) = (self.server.state.lock(), self.server.config.max_connections);
        if let Some(refusal) = &state.refusal {
            return Err(Error::new(SqlState("57P03"), refusal.clone()));
        }
        if state.logged_in >= most {
            state.turned_away += 1;
            let message = format!(
                "too many clients: the connection limit of {most} is reached; close a connection, or raise max_connections"
            );
            return Err(Error::new(SqlState::TOO_MANY_CONNECTIONS, message));
        }
        state.starting.remove(&self.number);
        state.logged_in += 1;
        if state.logged_in > state.peak.0 {
            state.peak = (state.logged_in, aurora_runtime::wall_us());
        }
        self.is_logged_in = true;
        Ok(())
    }

    /// Lets the requests to cancel that have this secret reach the connection.
    pub fn set_secret(&self, secret: &[u8]) {
        if let Some((_, own)) = self
            .server
            .state
            .lock()
            .connections
            .get_mut(&self.activity.id)
        {
            *own = Some(secret.to_vec());
        }
    }

    /// Logs a line about the connection. A client's text cannot forge another line.
    pub fn log(&self, level: Level, message: impl std::fmt::Display) {
        let line = format!(
            "connection {} from {}: {message}",
            self.activity.id, self.activity.peer
        );
        self.server
            .tell(Event::Log(level, line.replace(char::is_control, " ")));
    }
}

impl Drop for Place {
    fn drop(&mut self) {
        let mut state = self.server.state.lock();
        state.connections.remove(&self.activity.id);
        self.activity.usage.open_statements.set(0);
        state.past_usage.absorb(&self.activity.usage);
        state.starting.remove(&self.number);
        state.logged_in -= usize::from(self.is_logged_in);
        self.server.left.notify_all();
    }
}
