//! Accepts connections, and admits only peers that have the cluster's certificate, name and protocol version.

use std::io::{self, ErrorKind};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::thread::Builder;
use std::time::Duration;

use aurora_etcd::NetError;
use aurora_fork::ClosedInFork;
use aurora_node::wire::Hello;
use rustls::ServerConnection;

use crate::connection::{Connection, Input};
use crate::link::Dialer;

/// Connections that have not shown the cluster's certificate yet. More are closed at once.
const STRANGERS_MAX: usize = 128;
/// The pause after a failure, such as a lack of descriptors.
const FAILURE_PAUSE: Duration = Duration::from_millis(200);

/// A connection of a member, with its greeting, or why the peer was not admitted.
pub(crate) type Admitted = io::Result<(Connection, Input, Hello)>;

/// See the module.
pub(crate) struct Listener {
    socket: ClosedInFork<TcpListener>,
    /// The `HOST:PORT` at which others reach it.
    pub(crate) address: String,
    is_closed: AtomicBool,
}

impl Listener {
    /// Listens on `HOST:PORT`. `advertise` is the address for others, if that differs.
    pub(crate) fn bind(listen: &str, advertise: Option<&str>) -> Result<Listener, NetError> {
        let bound = TcpListener::bind(listen).and_then(|it| Ok((it.local_addr()?, it)));
        let (local, socket) = bound.map_err(|error| {
            let got = format!("{listen} ({error})");
            NetError::option("listen", "a free HOST:PORT of this machine", got)
        })?;
        let given = advertise.unwrap_or(listen);
        let parts = given.rsplit_once(':').filter(|(host, _)| !host.is_empty());
        let address = match parts.and_then(|(host, port)| Some((host, port.parse::<u16>().ok()?))) {
            Some(("0.0.0.0" | "[::]", _)) | None => {
                let option = advertise.map_or("listen", |_| "advertise");
                let expected = "the HOST:PORT at which other machines reach this one";
                return Err(NetError::option(option, expected, given));
            }
            Some((host, 0)) => format!("{host}:{}", local.port()),
            Some(_) => given.to_owned(),
        };
        Ok(Listener {
            socket: ClosedInFork::of(socket),
            address,
            is_closed: AtomicBool::new(false),
        })
    }

    /// Runs `serve` in a new thread for each connection, until the listener is closed.
    pub(crate) fn run(
        &self,
        dialer: &Dialer,
        warn: impl Fn(String),
        serve: impl Fn(SocketAddr, Admitted) + Clone + Send + 'static,
    ) {
        let strangers = Arc::new(AtomicUsize::new(0));
        loop {
            match self.socket.accept() {
                _ if self.is_closed.load(Ordering::Acquire) => return,
                Ok((socket, peer)) => {
                    if let Some(stranger) = Stranger::admit(&strangers) {
                        let (dialer, serve) = (dialer.clone(), serve.clone());
                        // Without a thread the socket closes, and the peer tries again.
                        let _ = (Builder::new().name("aurora-peer".into()))
                            .spawn(move || serve(peer, stranger.greet(socket, &dialer)));
                    }
                }
                Err(error) if error.kind() == ErrorKind::ConnectionAborted => {}
                Err(error) => {
                    warn(format!("cannot accept a connection: {error}"));
                    std::thread::sleep(FAILURE_PAUSE);
                }
            }
        }
    }

    /// Frees the port, and ends [`Listener::run`].
    pub(crate) fn close(&self) {
        self.is_closed.store(true, Ordering::Release);
        // It fails only if the listener is closed already.
        let _ = rustix::net::shutdown(&*self.socket, rustix::net::Shutdown::Both);
    }
}

/// One of the places for connections whose handshake has not ended.
struct Stranger(Arc<AtomicUsize>);

impl Stranger {
    fn admit(count: &Arc<AtomicUsize>) -> Option<Stranger> {
        let before = count.fetch_add(1, Ordering::Relaxed);
        Some(Stranger(count.clone())).filter(|_| before < STRANGERS_MAX)
    }

    fn greet(self, socket: TcpStream, dialer: &Dialer) -> Admitted {
        let tls = ServerConnection::new(dialer.tls.server()).map_err(io::Error::other)?;
        Connection::open(socket, tls.into(), &dialer.hello(None))
    }
}

impl Drop for Stranger {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Ordering::Relaxed);
    }
}
