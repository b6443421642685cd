//! The sockets and threads that put a [`StorageServer`] behind a TCP port.
//!
//! ```text
//!   listener   accepts connections; each gets a thread, which handles its requests and syncs the WAL for them
//!   workers    run queries, and read and write files for backups and restores
//!   upkeep     flushes, compacts, scrubs and gossips
//!   registry   keeps the server's address in etcd
//! ```
//! The server needs etcd only to be found. It learns everything else from the writer.

mod process;
mod session;
mod work;

use std::io::ErrorKind;
use std::net::SocketAddr;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::thread::{Builder, JoinHandle};
use std::time::Duration;

use aurora_etcd::{Claim, ClusterUrl, Etcd, NODES_KEY, NetError, Tls};
use aurora_node::{Directory, Environment, Rounds, StorageServer};
use parking_lot::Mutex;

use crate::link::Dialer;
use crate::listener::{Admitted, Listener};
use crate::server::process::Process;
pub use crate::server::work::Worker;

/// A server's key outlives it by this long.
const REGISTRATION: Duration = Duration::from_secs(10);
const REGISTER_AGAIN: Duration = Duration::from_millis(500);
/// The number of worker threads is that of the cores, within these bounds.
const WORKERS: (usize, usize) = (2, 16);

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
    storage: Arc<StorageServer>,
    process: Arc<Process>,
    listener: Arc<Listener>,
    threads: Mutex<Vec<JoinHandle<()>>>,
}

impl Server {
    /// Opens the node in a directory, if there is one, and starts to serve. Nobody else may use the directory.
    pub fn start(
        directory: Directory,
        options: ServerOptions,
        worker: Arc<dyn Worker>,
    ) -> Result<Server, NetError> {
        let listener = Arc::new(Listener::bind(
            &options.listen,
            options.advertise.as_deref(),
        )?);
        let etcd = Arc::new(Etcd::new(options.url.clone(), options.tls.clone())?);
        let key = format!("{NODES_KEY}{}", listener.address);
        let claim = Claim::new(etcd, key, options.zone.clone().into(), REGISTRATION);
        let dialer = Dialer {
            tls: options.tls,
            cluster: options.url.name,
        };
        let process = Arc::new(Process::new(dialer, worker));
        let storage = StorageServer::open(directory, options.zone, process.clone());
        let server = Server {
            storage: Arc::new(storage.map_err(Box::new)?),
            process,
            listener: listener.clone(),
            threads: Mutex::default(),
        };
        server.spawn("aurora-listen", move |storage, process| {
            accept(storage, process, &listener)
        })?;
        let cores = std::thread::available_parallelism().map_or(1, usize::from);
        for _ in 0..cores.clamp(WORKERS.0, WORKERS.1) {
            server.spawn("aurora-worker", |storage, process| {
                work::run(storage, process)
            })?;
        }
        server.spawn("aurora-upkeep", |storage, process| {
            keep_up(storage, process)
        })?;
        server.spawn("aurora-registry", |_, process| register(process, claim))?;
        Ok(server)
    }

    fn spawn(
        &self,
        name: &str,
        body: impl FnOnce(&Arc<StorageServer>, &Arc<Process>) + Send + 'static,
    ) -> Result<(), NetError> {
        let (storage, process) = (self.storage.clone(), self.process.clone());
        let thread = Builder::new()
            .name(name.into())
            .spawn(move || body(&storage, &process));
        self.threads.lock().push(thread.map_err(NetError::Thread)?);
        Ok(())
    }

    /// The address at which others reach it.
    pub fn address(&self) -> &str {
        &self.listener.address
    }

    /// Waits up to `limit` for lines for the log, and returns them. Each says whether it is a warning.
    pub fn take_events(&self, limit: Duration) -> Vec<(bool, String)> {
        self.process.events.take(limit)
    }

    /// Whether one of its threads has panicked. The process should then end, and be started again.
    pub fn has_failed(&self) -> bool {
        self.threads.lock().iter().any(JoinHandle::is_finished)
    }

    /// Stops the server. Everything that it has acknowledged is on disk already.
    pub fn stop(&self) {
        self.listener.close();
        self.process.halt();
        self.storage.close();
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

fn keep_up(storage: &StorageServer, process: &Process) {
    let mut rounds = Rounds::new(storage);
    loop {
        let has_rested = process.backoff.rest(Rounds::REST);
        if process.is_stopped() || !has_rested && !process.sleep(Rounds::PAUSE) {
            return;
        }
        rounds.run(storage, has_rested);
    }
}

fn register(process: &Process, mut claim: Claim) {
    let mut was_registered = None;
    loop {
        // The server has the port, so another holder of the key is an earlier run of it.
        let held = claim.keep(&|_| true);
        if was_registered.replace(held.is_ok()) != Some(held.is_ok()) {
            match &held {
                Ok(_) => process.events.info("registered in etcd"),
                Err(error) => process.events.warn(error),
            }
        }
        if !process.sleep(held.map_or(REGISTER_AGAIN, |_| REGISTRATION * 2 / 5)) {
            return claim.release();
        }
    }
}

fn accept(storage: &Arc<StorageServer>, process: &Arc<Process>, listener: &Listener) {
    let (storage, served) = (storage.clone(), process.clone());
    let serve = move |peer, admitted| {
        // A panic may have left the node half changed.
        catch_unwind(AssertUnwindSafe(|| {
            serve(&storage, &served, peer, admitted)
        }))
        .unwrap_or_else(|_| served.halt());
    };
    listener.run(&process.dialer, |line| process.events.warn(line), serve);
}

fn serve(storage: &StorageServer, process: &Process, peer: SocketAddr, admitted: Admitted) {
    let served = admitted.and_then(|(connection, input, hello)| {
        session::serve(
            storage,
            process,
            &Arc::new(connection),
            input,
            hello.instance,
        )
    });
    if let Err(error) = served
        && matches!(
            error.kind(),
            ErrorKind::InvalidData | ErrorKind::Unsupported
        )
    {
        process
            .events
            .warn(format!("refused {}: {error}", peer.ip()));
    }
}
