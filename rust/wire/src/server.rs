//! Accepts connections, and stops them.

use std::io::{self, ErrorKind};
use std::net::{Shutdown, SocketAddr, TcpListener, TcpStream};
use std::os::fd::OwnedFd;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::thread::{self, JoinHandle};
use std::time::Duration;

use aurora_sql::SqlDatabase;
use parking_lot::Mutex;
use rustix::event::{EventfdFlags, PollFd, PollFlags, Timespec, eventfd, poll};
use rustix::net::{SocketFlags, accept_with};

use crate::config::{Config, Tls};
use crate::conversation::Conversation;
use crate::shared::{Event, Level, Shared, count};
use crate::workers::{Task, Workers};
use crate::{mysql, postgres, socket};

/// The pause after `accept` has failed, as it does while the process has no free descriptor.
const ACCEPT_PAUSE: Duration = Duration::from_millis(200);

/// How often the server looks for deadlocks of locks and memory.
const DEADLOCK_CHECK_SECONDS: i64 = 1;

/// What the clients of a socket speak.
#[derive(Clone, Copy, Debug)]
pub enum Protocol {
    /// Version 3 of PostgreSQL's protocol.
    Postgres,
    /// MySQL's client and replication protocol.
    MySql,
}

/// A server. Dropping it stops it.
pub struct Server {
    shared: Arc<Shared>,
    workers: Arc<Workers>,
    /// It becomes readable at the stop.
    stopped: Arc<OwnedFd>,
    /// Those that end when `stopped` is readable.
    threads: Mutex<Vec<JoinHandle<()>>>,
    /// A forked child has none of the threads, and must not disturb the parent's sockets.
    process: u32,
}

impl Server {
    /// A server without sockets.
    pub fn new(database: Arc<SqlDatabase>, config: Config) -> io::Result<Server> {
        let shared = Arc::new(Shared::new(database, config).map_err(io::Error::other)?);
        let log = Arc::downgrade(&shared);
        let report = move |error: &io::Error| {
            if let Some(shared) = log.upgrade() {
                let line = format!("cannot start a thread, so requests may wait: {error}");
                shared.tell(Event::Log(Level::Error, line));
            }
        };
        let server = Server {
            shared,
            stopped: Arc::new(eventfd(0, EventfdFlags::CLOEXEC)?),
            workers: Workers::start(report)?,
            threads: Mutex::default(),
            process: std::process::id(),
        };
        let (shared, stopped) = (server.shared.clone(), server.stopped.clone());
        let thread = thread::Builder::new().name("aurora-liveness".into());
        let thread = thread.spawn(move || shared.liveness.run(&stopped))?;
        server.threads.lock().push(thread);
        let (shared, stopped) = (server.shared.clone(), server.stopped.clone());
        let thread = thread::Builder::new().name("aurora-deadlock".into());
        let thread = thread.spawn(move || watch_memory_waits(&shared, &stopped))?;
        server.threads.lock().push(thread);
        Ok(server)
    }

    /// Serves the connections to a listening socket, which may also be a Unix socket.
    pub fn listen(&self, listener: TcpListener, protocol: Protocol) -> io::Result<()> {
        listener.set_nonblocking(true)?;
        let (shared, stopped) = (self.shared.clone(), self.stopped.clone());
        let workers = self.workers.clone();
        let work = move || accept(&shared, &workers, &listener, protocol, &stopped);
        let thread = thread::Builder::new().name("aurora-accept".into());
        self.threads.lock().push(thread.spawn(work)?);
        Ok(())
    }

    /// Serves a connection that was accepted elsewhere. With a `client`, it is one that the console has made on this
    /// machine for the browser at that address.
    pub fn adopt(&self, stream: TcpStream, protocol: Protocol, client: Option<SocketAddr>) {
        adopt(&self.shared, &self.workers, stream, protocol, client);
    }

    /// Serves new connections from another handle of the same cluster. The others stay on theirs.
    pub fn switch_to(&self, database: Arc<SqlDatabase>) {
        self.shared.switch_to(database);
    }

    /// Whether a connection still uses the handle from before [`Server::switch_to`].
    pub fn uses_previous_handle(&self) -> bool {
        self.shared.uses_previous_backend()
    }

    /// Whether it has no connection, not even one that is logging in.
    pub fn is_idle(&self) -> bool {
        self.shared.is_idle()
    }

    /// Waits for the next event. Returns `None` once the server has stopped.
    pub fn next_event(&self) -> Option<Event> {
        self.shared.next_event()
    }

    /// Carries out an [`Event::Cancel`] of another server.
    pub fn cancel(&self, id: i32, secret: &[u8]) {
        self.shared.cancel(id, secret);
    }

    /// Shows this certificate to new connections, if the server has TLS.
    pub fn set_tls(&self, tls: Tls) {
        if let Some(current) = &self.shared.config.tls {
            *current.write() = Arc::new(tls);
        }
    }

    /// With a reason, ends all connections and refuses logins. Without one, takes them again.
    pub fn set_refusal(&self, refusal: Option<String>) {
        self.shared.set_refusal(refusal);
    }

    /// The number of clients, and counts since the start.
    pub fn statistics(&self) -> Vec<(&'static str, u64)> {
        let counters = &self.shared.counters;
        let totals = [
            ("connections_accepted", &counters.accepted),
            ("connections_refused", &counters.refused),
            ("statements", &counters.statements),
            ("errors", &counters.errors),
            ("slow_statements", &counters.slow_statements),
        ];
        let totals = totals.map(|(name, counter)| (name, counter.load(Ordering::Relaxed)));
        let backend = self.shared.backend();
        let log = backend.database.cluster().audit_log();
        [("connections", self.shared.logged_in() as u64)]
            .into_iter()
            .chain(totals)
            .chain(log.map(|log| ("audit_records_lost", log.lost())))
            .collect()
    }

    /// Stops accepting, ends every connection, and waits until their transactions are rolled back.
    pub fn stop(&self) {
        if self.process == std::process::id() {
            let _ = rustix::io::write(&*self.stopped, &1_u64.to_ne_bytes());
            self.threads
                .lock()
                .drain(..)
                .for_each(|thread| drop(thread.join()));
            self.shared.stop();
            self.workers.stop();
        }
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        self.stop();
    }
}

/// A statement that waits for memory cannot ask the lock table itself, because it may hold any mutex.
fn watch_memory_waits(shared: &Shared, stopped: &OwnedFd) {
    let stops_within = |tv_sec| {
        let limit = Timespec { tv_sec, tv_nsec: 0 };
        poll(&mut [PollFd::new(stopped, PollFlags::IN)], Some(&limit)).is_ok_and(|ready| ready > 0)
    };
    while !stops_within(DEADLOCK_CHECK_SECONDS) {
        aurora_memory::charge_unseen();
        if aurora_memory::is_awaited() || aurora_memory::has_gate_waiters() {
            (shared.backend().database).check_memory_waits(&|| stops_within(0));
        }
    }
    aurora_memory::end_unseen_charge();
}

fn accept(
    shared: &Arc<Shared>,
    workers: &Arc<Workers>,
    listener: &TcpListener,
    protocol: Protocol,
    stopped: &OwnedFd,
) {
    loop {
        let mut waits = [
            PollFd::new(stopped, PollFlags::IN),
            PollFd::new(listener, PollFlags::IN),
        ];
        if poll(&mut waits, None).is_ok() && !waits[0].revents().is_empty() {
            return;
        }
        // The standard library's `accept` refuses the address of a Unix socket.
        match accept_with(listener, SocketFlags::CLOEXEC).map_err(io::Error::from) {
            Ok(stream) => adopt(shared, workers, stream.into(), protocol, None),
            Err(error)
                if matches!(
                    error.kind(),
                    ErrorKind::WouldBlock | ErrorKind::ConnectionAborted | ErrorKind::Interrupted
                ) => {}
            Err(error) => {
                shared.tell(Event::Log(
                    Level::Error,
                    format!("cannot accept a connection: {error}"),
                ));
                thread::sleep(ACCEPT_PAUSE);
            }
        }
    }
}

fn adopt(
    shared: &Arc<Shared>,
    workers: &Arc<Workers>,
    stream: TcpStream,
    protocol: Protocol,
    client: Option<SocketAddr>,
) {
    count(&shared.counters.accepted);
    // These fail only if the client is gone already.
    let Ok(peer) = socket::configure(&stream) else {
        return;
    };
    let stream = Arc::new(stream);
    let _ = shared.liveness.watch(&stream);
    let reader = Arc::downgrade(&stream);
    let wake = move || {
        drop(
            reader
                .upgrade()
                .map(|stream| stream.shutdown(Shutdown::Read)),
        )
    };
    let Ok(place) = shared.admit(client.unwrap_or(peer), client.is_some(), wake) else {
        return;
    };
    let task: Box<dyn Task> = match protocol {
        Protocol::Postgres => Box::new(Conversation::<postgres::State>::new(stream.clone(), place)),
        Protocol::MySql => Box::new(Conversation::<mysql::State>::new(stream.clone(), place)),
    };
    if let Err(error) = workers.add(stream, task) {
        count(&shared.counters.refused);
        shared.tell(Event::Log(
            Level::Error,
            format!("cannot start a thread for the connection from {peer}: {error}"),
        ));
    }
}
