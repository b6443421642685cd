//! Byte streams between the instances of a cluster.
//!
//! Instances speak the protocol of shared mode, which is written for a Unix socket. Each end of a tunnel is such a
//! socket, and a thread relays it over mutual TLS. Backpressure and the end of either direction pass through.

use std::collections::VecDeque;
use std::io::{self, ErrorKind, Read, Write};
use std::net::{Shutdown, TcpStream, ToSocketAddrs, UdpSocket};
use std::os::unix::net::UnixStream;
use std::sync::{Arc, OnceLock};
use std::thread::Builder;
use std::time::{Duration, Instant};

use aurora_etcd::{ClusterUrl, NetError};
use aurora_fork::ClosedInFork;
use parking_lot::{Condvar, Mutex};
use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::io::Errno;
use rustix::net::{SendFlags, sockopt};

use crate::connection::{Connection, Input, read_available};
use crate::link::Dialer;
use crate::listener::{Admitted, Listener};

const READ_BYTES: usize = 64 << 10;
/// How long a relay still delivers after its own end was closed.
const LINGER: Duration = Duration::from_secs(5);
/// The kernel probes a connection that has been idle for so long, and ends it if the peer's machine is gone.
const KEEPALIVE: Duration = Duration::from_secs(10);
/// Tunnels that wait for [`Inlet::accept`]. More are closed.
const WAITING_MAX: usize = 256;

/// The caller's end of a tunnel.
pub struct Tunnel {
    /// It can be written at once, and ends if the connection cannot be made.
    pub stream: UnixStream,
    /// Why the connection could not be made. It is set before the stream ends.
    pub failure: Arc<OnceLock<io::Error>>,
}

impl Dialer {
    /// Starts a tunnel to an [`Inlet`], without waiting.
    pub fn tunnel(&self, address: &str) -> io::Result<Tunnel> {
        let ((stream, far), failure) = (UnixStream::pair()?, Arc::<OnceLock<_>>::default());
        let far = ClosedInFork::of(far);
        let (dialer, address, failed) = (self.clone(), address.to_owned(), failure.clone());
        let run = move || match dialer.connect(&address, None) {
            Ok((connection, input)) => relay(connection, input, far),
            Err(error) => {
                let _ = failed.set(error);
                let _ = far.shutdown(Shutdown::Both);
            }
        };
        Builder::new().name("aurora-tunnel".into()).spawn(run)?;
        Ok(Tunnel { stream, failure })
    }
}

/// The port at which a writer accepts tunnels.
pub struct Inlet {
    listener: Listener,
    /// `None` once no more are accepted.
    waiting: Mutex<Option<VecDeque<UnixStream>>>,
    arrived: Condvar,
}

impl Inlet {
    /// Listens on `HOST:PORT`. The default is any port of the address from which this machine reaches etcd.
    pub fn open(
        dialer: &Dialer,
        url: &ClusterUrl,
        listen: Option<&str>,
    ) -> Result<Arc<Inlet>, NetError> {
        let listen = listen.map_or_else(|| own_address(url), |it| Ok(it.to_owned()))?;
        let inlet = Arc::new(Inlet {
            listener: Listener::bind(&listen, None)?,
            waiting: Mutex::new(Some(VecDeque::new())),
            arrived: Condvar::new(),
        });
        let (dialer, own, served) = (dialer.clone(), inlet.clone(), inlet.clone());
        let serve = move |_, admitted: Admitted| {
            if let Ok((connection, input, _)) = admitted
                && let Ok(far) = served.connect()
            {
                relay(connection, input, ClosedInFork::of(far));
            }
        };
        let thread = Builder::new().name("aurora-listen".into());
        let started = thread.spawn(move || own.listener.run(&dialer, drop, serve));
        started.map(|_| inlet).map_err(NetError::Thread)
    }

    /// The `HOST:PORT` at which others reach it.
    pub fn address(&self) -> &str {
        &self.listener.address
    }

    /// A stream from within this process, whose other end [`Inlet::accept`] returns.
    pub fn connect(&self) -> io::Result<UnixStream> {
        let (near, far) = UnixStream::pair()?;
        let mut waiting = self.waiting.lock();
        let queue = waiting.as_mut().filter(|it| it.len() < WAITING_MAX);
        queue.ok_or(ErrorKind::ConnectionReset)?.push_back(far);
        self.arrived.notify_one();
        Ok(near)
    }

    /// Waits for the next stream. Fails after [`Inlet::refuse`].
    pub fn accept(&self) -> io::Result<UnixStream> {
        let mut waiting = self.waiting.lock();
        loop {
            match waiting.as_mut().map(VecDeque::pop_front) {
                None => return Err(ErrorKind::NotConnected.into()),
                Some(Some(stream)) => return Ok(stream),
                Some(None) => self.arrived.wait(&mut waiting),
            }
        }
    }

    /// Ends every further tunnel at once. The port stays open, so that nobody takes the process for dead.
    pub fn refuse(&self) {
        *self.waiting.lock() = None;
        self.arrived.notify_all();
    }

    /// Frees the port. Tunnels that were accepted go on.
    pub fn close(&self) {
        self.refuse();
        self.listener.close();
    }
}

fn own_address(url: &ClusterUrl) -> Result<String, NetError> {
    let towards = |member: &String| {
        let mut all = member.to_socket_addrs()?.collect::<Vec<_>>();
        // A name such as localhost has both kinds, and every machine has IPv4.
        all.sort_by_key(|it| it.is_ipv6());
        let to = all.first().ok_or(ErrorKind::NotFound)?;
        // This only looks up the route: nothing is sent.
        let socket = UdpSocket::bind(if to.is_ipv4() { "0.0.0.0:0" } else { "[::]:0" })?;
        socket.connect(to)?;
        let mut own = socket.local_addr()?;
        own.set_port(0);
        io::Result::Ok(own.to_string())
    };
    let none = Err(ErrorKind::NotFound.into());
    let found = (url.etcd.iter()).fold(none, |found, it| found.or_else(|_| towards(it)));
    found.map_err(|error| NetError::Etcd {
        address: url.etcd.join(","),
        fault: error.to_string(),
    })
}

/// Returns when both directions have ended.
fn relay(connection: Connection, input: Input, local: ClosedInFork<UnixStream>) {
    let (socket, mut tls, inbound) = connection.into_parts(input);
    // The relay reads from its local end only while nothing is queued.
    tls.set_buffer_limit(None);
    let mut relay = Relay {
        socket,
        tls,
        local,
        inbound,
        has_peer_ended: false,
        has_local_ended: false,
    };
    // The other end learns of a failure as the end of its stream.
    let _ = relay.run();
    let _ = relay.local.shutdown(Shutdown::Both);
    let _ = relay.socket.shutdown(Shutdown::Both);
}

struct Relay {
    socket: ClosedInFork<TcpStream>,
    tls: rustls::Connection,
    local: ClosedInFork<UnixStream>,
    /// Received, and not yet written to the local end.
    inbound: Vec<u8>,
    has_peer_ended: bool,
    has_local_ended: bool,
}

impl Relay {
    fn run(&mut self) -> io::Result<()> {
        self.local.set_nonblocking(true)?;
        sockopt::set_socket_keepalive(&*self.socket, true)?;
        sockopt::set_tcp_keepidle(&*self.socket, KEEPALIVE)?;
        sockopt::set_tcp_keepintvl(&*self.socket, KEEPALIVE)?;
        let (mut buffer, mut looked) = (vec![0; READ_BYTES], Instant::now());
        let mut was_closed = false;
        while !(self.has_peer_ended && self.has_local_ended && self.is_drained()) {
            let [from_peer, from_local] = self.wait()?;
            if from_peer {
                let read = read_available(&mut self.tls, &self.socket, &mut self.inbound);
                self.has_peer_ended = read.is_err();
            }
            self.deliver();
            if from_local {
                self.take(&mut buffer)?;
            }
            self.flush()?;
            if looked.elapsed() >= LINGER {
                looked = Instant::now();
                if std::mem::replace(&mut was_closed, self.is_local_closed()) {
                    break;
                }
            }
        }
        Ok(())
    }

    fn is_drained(&self) -> bool {
        self.inbound.is_empty() && !self.tls.wants_write()
    }

    /// Waits until something can move. Returns whether the peer and the local end should be read.
    fn wait(&self) -> io::Result<[bool; 2]> {
        let (has_inbound, has_outbound) = (!self.inbound.is_empty(), self.tls.wants_write());
        let events = |reads: bool, writes: bool| {
            let when = |is_wanted, flag| if is_wanted { flag } else { PollFlags::empty() };
            when(reads, PollFlags::IN) | when(writes, PollFlags::OUT)
        };
        let reads = [
            !self.has_peer_ended && !has_inbound,
            !self.has_local_ended && !has_outbound,
        ];
        let wanted = [
            events(reads[0], has_outbound),
            events(reads[1], has_inbound),
        ];
        let mut waits = [
            PollFd::new(&*self.socket, wanted[0]),
            PollFd::new(&*self.local, wanted[1]),
        ];
        // A socket that has ended is always ready, so one of which nothing is wanted is left out.
        let polled = usize::from(wanted[0].is_empty())..2 - usize::from(wanted[1].is_empty());
        match poll(&mut waits[polled], Timespec::try_from(LINGER).ok().as_ref()) {
            Ok(_) | Err(Errno::INTR) => {}
            Err(error) => return Err(error.into()),
        }
        Ok([0, 1].map(|at| reads[at] && !waits[at].revents().is_empty()))
    }

    fn deliver(&mut self) {
        if !self.inbound.is_empty() {
            match rustix::net::send(&*self.local, &self.inbound, SendFlags::NOSIGNAL) {
                Ok(sent) => drop(self.inbound.drain(..sent)),
                Err(Errno::AGAIN | Errno::INTR) => {}
                // It reads no more, but may have more to say.
                Err(_) => self.inbound.clear(),
            }
        }
        if self.has_peer_ended && self.inbound.is_empty() {
            let _ = self.local.shutdown(Shutdown::Write);
        }
    }

    fn take(&mut self, buffer: &mut [u8]) -> io::Result<()> {
        match (&*self.local).read(buffer) {
            Err(error) if is_transient(&error) => {}
            Ok(read @ 1..) => self.tls.writer().write_all(&buffer[..read])?,
            // Nothing is queued here. A stream that is cut short is a lost connection to the protocol above.
            Ok(0) | Err(_) => {
                self.has_local_ended = true;
                let _ = self.socket.shutdown(Shutdown::Write);
            }
        }
        Ok(())
    }

    fn flush(&mut self) -> io::Result<()> {
        while self.tls.wants_write() {
            match self.tls.write_tls(&mut &*self.socket) {
                Err(error) if is_transient(&error) => break,
                written => drop(written?),
            }
        }
        Ok(())
    }

    fn is_local_closed(&self) -> bool {
        let mut waits = [PollFd::new(&*self.local, PollFlags::empty())];
        poll(&mut waits, Some(&Timespec::default())).is_ok_and(|ready| ready > 0)
    }
}

fn is_transient(error: &io::Error) -> bool {
    matches!(error.kind(), ErrorKind::WouldBlock | ErrorKind::Interrupted)
}
