//! The storage server: one node behind a TCP port.
//!
//! ```text
//!   listener   accepts connections; each gets a thread, which handles its requests and syncs the WAL for them
//!   upkeep     flushes, compacts, scrubs and gossips
//!   registry   keeps the server's address in etcd
//! ```
//! The server needs etcd only to be found. It learns everything else from the writer.

mod peers;
mod requests;
mod state;
mod upkeep;

use std::io;
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread::{Builder, JoinHandle};
use std::time::Duration;

use aurora_node::Directory;
use parking_lot::Mutex;
use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustls::ServerConnection;

use crate::connection::Connection;
use crate::error::NetError;
use crate::etcd::{Claim, Etcd, NODES_KEY};
use crate::link::Dialer;
use crate::server::state::State;
use crate::tls::Tls;
use crate::url::ClusterUrl;

/// A server's key outlives it by this long.
const REGISTRATION: Duration = Duration::from_secs(10);
const REGISTER_AGAIN: Duration = Duration::from_millis(500);
/// Connections that have not shown the cluster's certificate yet. More are closed at once.
const STRANGERS_MAX: usize = 128;
/// How often the listener looks whether the server has stopped.
const ACCEPT_LIMIT: Duration = Duration::from_millis(200);

/// How a storage server runs.
#[derive(Clone, Debug)]
pub struct ServerOptions {
    /// Its Availability Zone.
    pub zone: String,
    /// The `HOST:PORT` that it listens on. Port 0 is any free port.
    pub listen: String,
    /// The `HOST:PORT` at which others reach it, if that differs.
    pub advertise: Option<String>,
    /// Its cluster.
    pub url: ClusterUrl,
    /// The cluster's certificates.
    pub tls: Tls,
}

/// A running storage server. It stops when it is dropped.
pub struct Server {
    state: Arc<State>,
    address: String,
    threads: Mutex<Vec<JoinHandle<()>>>,
}

impl Server {
    /// Opens the node in a directory, if there is one, and starts to serve. Nobody else may use the directory.
    pub fn start(directory: Directory, options: ServerOptions) -> Result<Server, NetError> {
        let bound = TcpListener::bind(&options.listen).and_then(|listener| {
            listener.set_nonblocking(true)?;
            Ok((listener.local_addr()?, listener))
        });
        let (local, listener) = bound.map_err(|error| {
            let got = format!("{} ({error})", options.listen);
            NetError::option("listen", "a free HOST:PORT of this machine", got)
        })?;
        let address = advertised(&options, local)?;
        let etcd = Arc::new(Etcd::new(options.url.clone(), options.tls.clone())?);
        let key = format!("{NODES_KEY}{address}");
        let claim = Claim::new(etcd, key, options.zone.clone().into(), REGISTRATION);
        let dialer = Dialer {
            tls: options.tls,
            cluster: options.url.name,
        };
        let server = Server {
            state: Arc::new(State::open(directory, options.zone, dialer).map_err(Box::new)?),
            address,
            threads: Mutex::default(),
        };
        server.spawn("aurora-listen", move |state| accept(state, &listener))?;
        server.spawn("aurora-upkeep", |state| upkeep::run(state))?;
        server.spawn("aurora-registry", |state| register(state, claim))?;
        Ok(server)
    }

    fn spawn(
        &self,
        name: &str,
        body: impl FnOnce(&Arc<State>) + Send + 'static,
    ) -> Result<(), NetError> {
        let state = self.state.clone();
        let thread = Builder::new().name(name.into()).spawn(move || body(&state));
        let failed = |error| NetError::option("listen", "a process that can start threads", error);
        self.threads.lock().push(thread.map_err(failed)?);
        Ok(())
    }

    /// The address at which others reach it.
    pub fn address(&self) -> &str {
        &self.address
    }

    /// Waits up to `limit` for lines for the log, and returns them. Each says whether it is a warning.
    pub fn take_events(&self, limit: Duration) -> Vec<(bool, String)> {
        self.state.events.take(limit)
    }

    /// Whether one of its threads has panicked. The process should then end, and be started again.
    pub fn has_failed(&self) -> bool {
        self.threads.lock().iter().any(JoinHandle::is_finished)
    }

    /// Stops the server. Everything that it has acknowledged is on disk already.
    pub fn stop(&self) {
        self.state.stop();
        for thread in self.threads.lock().drain(..) {
            // A panic has been reported on standard error.
            let _ = thread.join();
        }
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        self.stop();
    }
}

fn advertised(options: &ServerOptions, local: SocketAddr) -> Result<String, NetError> {
    let given = options.advertise.as_ref().unwrap_or(&options.listen);
    let parts = given.rsplit_once(':').filter(|(host, _)| !host.is_empty());
    let parts = parts.and_then(|(host, port)| Some((host, port.parse::<u16>().ok()?)));
    match parts {
        Some(("0.0.0.0" | "[::]", _)) | None => {
            let expected = "the HOST:PORT at which other machines reach this node";
            Err(NetError::option("advertise", expected, given))
        }
        Some((host, 0)) => Ok(format!("{host}:{}", local.port())),
        Some(_) => Ok(given.clone()),
    }
}

fn register(state: &State, mut claim: Claim) {
    let mut was_registered = None;
    loop {
        // The server has the port, so another holder of the key is an earlier run of it.
        let held = claim.hold(true);
        if was_registered.replace(held.is_ok()) != Some(held.is_ok()) {
            match &held {
                Ok(_) => state.events.info("registered in etcd"),
                Err(error) => state.events.warn(error),
            }
        }
        if !state.sleep(held.map_or(REGISTER_AGAIN, |_| REGISTRATION / 3)) {
            return claim.release();
        }
    }
}

fn accept(state: &Arc<State>, listener: &TcpListener) {
    let strangers = Arc::new(AtomicUsize::new(0));
    let limit = Timespec::try_from(ACCEPT_LIMIT).ok();
    while !state.is_stopped() {
        let (socket, peer) = match listener.accept() {
            Ok(accepted) => accepted,
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => {
                // After an error, such as a signal, the loop tries again.
                let _ = poll(&mut [PollFd::new(listener, PollFlags::IN)], limit.as_ref());
                continue;
            }
            Err(error) => {
                state
                    .events
                    .warn(format!("cannot accept a connection: {error}"));
                state.sleep(ACCEPT_LIMIT);
                continue;
            }
        };
        if let Some(stranger) = Stranger::admit(&strangers) {
            let state = state.clone();
            // Without a thread the socket closes, and the peer tries again.
            let thread = Builder::new().name("aurora-node".into());
            let _ = thread.spawn(move || {
                let serving = AssertUnwindSafe(|| serve(&state, (socket, peer), stranger));
                // A panic may have left the node half changed.
                catch_unwind(serving).unwrap_or_else(|_| state.halt());
            });
        }
    }
}

fn serve(state: &State, (socket, peer): (TcpStream, SocketAddr), stranger: Stranger) {
    let tls = ServerConnection::new(state.dialer.tls.server.clone()).map_err(io::Error::other);
    let opened =
        tls.and_then(|tls| Connection::open(socket, tls.into(), &state.dialer.hello(None)));
    drop(stranger);
    let served = opened.and_then(|(connection, input, hello)| {
        requests::serve(state, &Arc::new(connection), input, hello.instance)
    });
    if let Err(error) = served
        && error.kind() == io::ErrorKind::InvalidData
    {
        state.events.warn(format!("refused {}: {error}", peer.ip()));
    }
}

/// One of the places for connections whose handshake has not ended.
struct Stranger(Arc<AtomicUsize>);

impl Stranger {
    fn admit(count: &Arc<AtomicUsize>) -> Option<Stranger> {
        let before = count.fetch_add(1, Ordering::Relaxed);
        Some(Stranger(count.clone())).filter(|_| before < STRANGERS_MAX)
    }
}

impl Drop for Stranger {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Ordering::Relaxed);
    }
}
