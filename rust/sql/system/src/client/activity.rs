//! What each connection of a server is doing, and signals to it.

use std::fmt;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicU8, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock, Weak};
use std::time::Duration;

use aurora_engine::TxnId;
use aurora_runtime::wall_us;
use aurora_session::{Actor, WaitSlot};
use aurora_sql_catalog::routines::HostFunctions;
use aurora_sql_syntax::{connection_string_at, may_hold_password};
use parking_lot::Mutex;
use rustc_hash::FxHashMap;

use super::claims::Claims;
use super::counters::{Counters, Event};
use super::statement_stats::StatementStats;
use super::usage::Usage;

/// The most bytes of a statement that are shown.
const QUERY_BYTES_MAX: usize = 1024;

/// The `application_name` of the connections that the console keeps open for its own queries.
const CONSOLE_MONITOR: &str = "aurora-engine console monitor";

/// What a connection is asked to do. A later kind overrides an earlier one.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Signal {
    /// End the running statement.
    Cancel = 1,
    /// End the connection.
    Terminate,
}

/// The part of an [`Activity`] that changes. Times are in microseconds since 1970.
#[derive(Clone, Default)]
pub struct Progress {
    pub user: String,
    pub user_oid: u32,
    pub database: String,
    pub application_name: String,
    pub state: &'static str,
    pub query: String,
    /// Set if there is an audit log, which needs the end of a long statement too.
    pub keeps_long_query: bool,
    /// All of the running statement, if `query` is only its beginning.
    long_query: Option<Arc<str>>,
    pub transaction_us: Option<i64>,
    pub query_us: Option<i64>,
    pub changed_us: i64,
    /// Whether a request to cancel is meant for the statement of `query_us` alone.
    is_cancel_aimed: bool,
    /// Set from a call of `aurora_failover` until the client gets its answer.
    pub is_failing_over: bool,
    pub task: Weak<Task>,
    /// Its last transaction that has asked for a number, as `txid_current` does.
    pub number: Option<(TxnId, i64)>,
    /// Its session's number among the [`Claims`].
    pub claimant: Option<u64>,
    /// Set if it has registered as a replica of MySQL.
    pub replica: Option<Arc<Registration>>,
    /// Set while it streams a replication slot.
    pub sender: Option<SenderProgress>,
    times: SessionTimes,
}

/// What a replica of MySQL says about itself.
pub struct Registration {
    pub server_id: u32,
    pub host: String,
    pub port: u16,
    pub uuid: String,
}

/// How far a stream of logical replication has come.
#[derive(Clone, Copy, Default)]
pub struct SenderProgress {
    pub has_caught_up: bool,
    pub sent: u64,
    /// What the consumer has written, flushed and applied, by its last report.
    pub reported: [u64; 3],
    pub reported_us: Option<i64>,
}

/// How a connection has spent its time from `since_us` to `until_us`.
#[derive(Clone, Copy, Default)]
struct SessionTimes {
    since_us: i64,
    until_us: i64,
    active_us: u64,
    idle_in_transaction_us: u64,
}

impl SessionTimes {
    fn starting(now_us: i64) -> SessionTimes {
        SessionTimes {
            since_us: now_us,
            until_us: now_us,
            ..SessionTimes::default()
        }
    }
}

impl Progress {
    /// Counts the time that has passed in the present state.
    fn pass_time(&mut self, now_us: i64) {
        let times = &mut self.times;
        let passed_us = (now_us - times.until_us).max(0);
        times.until_us += passed_us;
        match self.state {
            "" | "idle" => {}
            "active" => times.active_us += passed_us.cast_unsigned(),
            _ => times.idle_in_transaction_us += passed_us.cast_unsigned(),
        }
    }

    /// The times that its database's counters do not have yet.
    pub fn times(&mut self) -> [(Event, u64); 3] {
        self.pass_time(wall_us());
        let of = self.times;
        [
            (
                Event::SessionTime,
                (of.until_us - of.since_us).cast_unsigned(),
            ),
            (Event::ActiveTime, of.active_us),
            (Event::IdleInTransactionTime, of.idle_in_transaction_us),
        ]
    }

    pub fn reset_times(&mut self) {
        self.times = SessionTimes::starting(wall_us());
    }
}

/// Long work that a view of progress shows until this is dropped.
pub struct Task {
    /// The statement's first words.
    pub command: &'static str,
    /// The stored name of its table.
    pub table: Option<String>,
    pub rows: AtomicU64,
}

impl Task {
    /// Only the statement's own thread calls it.
    #[inline]
    pub fn count_row(&self) {
        self.rows
            .store(self.rows.load(Ordering::Relaxed) + 1, Ordering::Relaxed);
    }
}

/// How a client is connected.
pub struct Transport {
    /// The address that it has reached.
    pub server: SocketAddr,
    pub tls: Option<Encryption>,
}

/// The parameters of a connection's TLS.
pub struct Encryption {
    pub version: String,
    pub cipher: String,
    pub bits: i32,
}

/// A connection, as others see it.
pub struct Activity {
    /// What PostgreSQL calls its process id.
    pub id: i32,
    /// The client's address.
    pub peer: SocketAddr,
    /// Whether the console has connected on behalf of that client.
    pub is_relayed: bool,
    pub connected_us: i64,
    pub progress: Mutex<Progress>,
    /// What its statement waits for.
    pub waits: Arc<WaitSlot>,
    /// Set at the login.
    pub transport: OnceLock<Transport>,
    /// What it has sent, run and waited for.
    pub usage: Usage,
    /// The id of its last transaction that may take locks.
    transaction: AtomicU64,
    signal: AtomicU8,
    wake: Box<dyn Fn() + Send + Sync>,
}

impl Activity {
    /// `wake` ends the connection's wait for its client.
    pub fn new(id: i32, peer: SocketAddr, wake: impl Fn() + Send + Sync + 'static) -> Activity {
        let connected_us = wall_us();
        Activity {
            id,
            peer,
            is_relayed: false,
            connected_us,
            progress: Mutex::new(Progress {
                times: SessionTimes::starting(connected_us),
                ..Progress::default()
            }),
            waits: Arc::default(),
            transport: OnceLock::new(),
            usage: Usage::default(),
            transaction: AtomicU64::new(0),
            signal: AtomicU8::new(0),
            wake: Box::new(wake),
        }
    }

    /// The client's machine, as MySQL names it.
    pub fn host(&self) -> String {
        match self.peer.ip().to_canonical() {
            address if address.is_loopback() => "localhost".to_owned(),
            address => address.to_string(),
        }
    }

    /// The client, as the audit log names it.
    pub fn actor(&self, is_mysql: bool) -> Actor {
        let interface = match (self.is_relayed, is_mysql) {
            (true, _) => "console",
            (false, true) => "mysql",
            (false, false) => "postgresql",
        };
        let address = SocketAddr::new(self.peer.ip().to_canonical(), self.peer.port());
        Actor {
            interface: interface.to_owned(),
            address: Some(address.to_string()),
            connection: Some(self.id),
            ..Actor::default()
        }
    }

    /// Whether the console only keeps it for later. It then stands in nobody's way, because the console connects again.
    pub fn is_idle_monitor(&self) -> bool {
        let progress = self.progress.lock();
        self.is_relayed && progress.state == "idle" && progress.application_name == CONSOLE_MONITOR
    }

    /// Sends it a signal.
    pub fn send(&self, signal: Signal) {
        self.signal.fetch_max(signal as u8, Ordering::AcqRel);
        self.waits.wake();
        if signal == Signal::Terminate {
            (self.wake)();
        }
    }

    /// Cancels the statement that began at `query_us`, and no later one. Returns whether it was still running.
    pub fn cancel_statement(&self, query_us: i64) -> bool {
        let mut progress = self.progress.lock();
        let is_running = progress.state == "active" && progress.query_us == Some(query_us);
        if is_running && self.signal().is_none() {
            progress.is_cancel_aimed = true;
            self.send(Signal::Cancel);
        }
        is_running
    }

    /// Between two statements: whether the pending signal was meant for the first, which has ended without seeing it.
    pub fn has_stale_cancel(&self) -> bool {
        self.progress.lock().is_cancel_aimed && self.signal() == Some(Signal::Cancel)
    }

    /// The signal that it has not handled yet.
    #[inline]
    pub fn signal(&self) -> Option<Signal> {
        let signal = self.signal.load(Ordering::Acquire);
        [Signal::Cancel, Signal::Terminate]
            .into_iter()
            .find(|known| *known as u8 == signal)
    }

    /// Forgets a request to cancel.
    pub fn resume(&self) {
        let _ = (self.signal).compare_exchange(
            Signal::Cancel as u8,
            0,
            Ordering::AcqRel,
            Ordering::Relaxed,
        );
    }

    /// Records that a transaction begins which may take locks.
    pub fn begin_locking(&self, id: u64) {
        self.transaction.store(id, Ordering::Release);
    }

    /// Its last transaction that may take locks.
    pub fn transaction(&self) -> TxnId {
        TxnId(self.transaction.load(Ordering::Acquire))
    }

    /// Records that a statement begins.
    pub fn begin(&self, text: &str) {
        let (mut progress, now) = (self.progress.lock(), wall_us());
        progress.pass_time(now);
        aurora_datum::truncated(text, QUERY_BYTES_MAX).clone_into(&mut progress.query);
        progress.long_query =
            (progress.keeps_long_query && text.len() > QUERY_BYTES_MAX).then(|| text.into());
        (progress.state, progress.changed_us, progress.query_us) = ("active", now, Some(now));
        progress.transaction_us.get_or_insert(now);
        if std::mem::take(&mut progress.is_cancel_aimed) {
            self.resume();
        }
    }

    /// The last statement, unless its end may have been cut off.
    pub fn whole_query(&self) -> Option<String> {
        let query = self.progress.lock().query.clone();
        (query.len() + char::MAX.len_utf8() <= QUERY_BYTES_MAX).then_some(query)
    }

    /// The running statement with its values, for the audit log to remove them.
    pub fn audited_query(&self) -> String {
        let progress = self.progress.lock();
        progress
            .long_query
            .as_deref()
            .unwrap_or(&progress.query)
            .to_owned()
    }

    /// The beginning of the last statement, in a form that may be logged.
    pub fn query(&self) -> String {
        without_passwords(self.progress.lock().query.trim())
    }

    /// Whether it has asked for a failover, and has not answered its client yet.
    pub fn is_failing_over(&self) -> bool {
        self.progress.lock().is_failing_over
    }

    pub fn wait(&self, state: &'static str, transaction_us: Option<i64>) {
        let (mut progress, now) = (self.progress.lock(), wall_us());
        progress.pass_time(now);
        (progress.state, progress.changed_us, progress.transaction_us) =
            (state, now, transaction_us);
        (progress.is_failing_over, progress.long_query) = (false, None);
    }
}

impl fmt::Debug for Activity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "connection {}", self.id)
    }
}

/// Cuts a statement about a role at the word "password" or "identified", and any other at the first string after that word.
pub fn without_passwords(text: &str) -> String {
    let is_string = |at: &usize| matches!(text.as_bytes()[*at..], [b'\'', ..] | [b'$', b'$' | b'A'..=b'z' | 128.., ..]);
    let lower = text.to_ascii_lowercase();
    let identified = lower.find("identified").filter(|_| may_hold_password(text));
    let word = identified.into_iter().chain(lower.find("password")).min();
    let cut = word.and_then(|word| match may_hold_password(text) {
        true => Some(word),
        false => (word..text.len()).find(is_string),
    });
    let cut = cut.into_iter().chain(connection_string_at(text)).min();
    cut.map_or_else(|| text.to_owned(), |at| format!("{}<hidden>", &text[..at]))
}

/// A function of the embedding program.
pub struct Callback(pub Box<dyn Fn() + Send + Sync>);

impl fmt::Debug for Callback {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a callback")
    }
}

/// The connections to a database in this process, and what they do.
#[derive(Debug)]
pub struct Activities {
    /// The functions that the embedding program has given the handle which these sessions share.
    pub host_functions: Arc<HostFunctions>,
    connections: Mutex<Vec<Weak<Activity>>>,
    pub claims: Arc<Claims>,
    pub counters: Counters,
    pub statements: StatementStats,
    pub temp_files: super::TempFiles,
    pub started_us: i64,
    /// The absolute path of the cluster's directory, if it has one.
    pub data_directory: OnceLock<String>,
    /// Called when a statement creates or alters a subscription, so that the program follows it.
    pub on_subscription: OnceLock<Callback>,
}

impl Activities {
    pub fn new(claims: Arc<Claims>) -> Activities {
        Activities {
            host_functions: Arc::default(),
            connections: Mutex::default(),
            claims,
            counters: Counters::default(),
            statements: StatementStats::default(),
            temp_files: super::TempFiles::default(),
            started_us: wall_us(),
            data_directory: OnceLock::new(),
            on_subscription: OnceLock::new(),
        }
    }

    /// The transactions that may have locks, each with the id of its connection.
    pub fn transactions(&self) -> FxHashMap<TxnId, i32> {
        let (mut all, mut claimants) = (FxHashMap::default(), FxHashMap::default());
        for of in self.list() {
            all.insert(of.transaction(), of.id);
            claimants.insert(of.progress.lock().claimant, of.id);
        }
        for (txn, session) in self.claims.transactions() {
            all.extend(claimants.get(&Some(session)).map(|id| (txn, *id)));
        }
        all
    }

    pub fn add(&self, activity: &Arc<Activity>) {
        let mut all = self.connections.lock();
        all.retain(|known| known.strong_count() > 0 && known.as_ptr() != Arc::as_ptr(activity));
        all.push(Arc::downgrade(activity));
    }

    pub fn list(&self) -> Vec<Arc<Activity>> {
        // A fork may inherit the mutex locked.
        let all = self.connections.try_lock_for(Duration::from_secs(1));
        all.map_or_else(Vec::new, |all| {
            all.iter().filter_map(Weak::upgrade).collect()
        })
    }
}
