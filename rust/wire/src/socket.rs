//! A socket, with or without TLS, whose waits end at a deadline or when the connection is terminated.

use std::io::{self, ErrorKind, Read, Write};
use std::net::{Ipv4Addr, Shutdown, SocketAddr, TcpStream};
use std::os::fd::BorrowedFd;
use std::sync::Arc;
use std::time::{Duration, Instant};

use aurora_datum::{Error, Result, SqlState};
use aurora_sql::{Activity, Encryption, Signal, Transport};
use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::io::Errno;
use rustix::net::{RecvFlags, SendFlags, recv, send};
use rustls::{ServerConfig, ServerConnection, Stream};

use crate::compression::{Codec, Compression};
use crate::config::Tls;
use crate::workers;

/// How often a write to a client that does not read looks for a reason to give up.
const WRITE_CHECK: Duration = Duration::from_millis(200);
/// A write that can be stopped hands over so many bytes at a time.
const PART_BYTES: usize = 256 << 10;

/// The bytes on the network.
struct Tcp {
    stream: Arc<TcpStream>,
    activity: Arc<Activity>,
    deadline: Option<Instant>,
    /// How long the client may take no bytes, and since when it has taken none.
    stall_limit: Option<Duration>,
    stalled: Option<Instant>,
    /// The size of the statement when its thread last returned its free pages during this stall.
    shed_at: Option<usize>,
    /// Set while a write keeps what the system does not take at once, instead of waiting.
    keeps_unsent: bool,
    /// It goes before the bytes of any later write.
    unsent: Vec<u8>,
    /// Set while a read fails instead of waiting.
    is_probing: bool,
    /// Whether the last read has taken all that had arrived. The workers learn of anything later.
    is_drained: bool,
}

impl Tcp {
    fn time_left(&self) -> io::Result<Option<Duration>> {
        match self
            .deadline
            .map(|deadline| deadline.saturating_duration_since(Instant::now()))
        {
            Some(Duration::ZERO) => Err(ErrorKind::TimedOut.into()),
            left => Ok(left),
        }
    }

    fn is_terminated(&self) -> bool {
        self.activity.signal() == Some(Signal::Terminate)
    }

    /// Whether one of the events happens in time.
    fn poll(&self, events: PollFlags, limit: Duration) -> bool {
        if !limit.is_zero() {
            workers::leave_seat();
        }
        let limit = Timespec::try_from(limit).ok();
        poll(&mut [PollFd::new(&*self.stream, events)], limit.as_ref()).is_ok_and(|ready| ready > 0)
    }
}

impl Read for Tcp {
    fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        while !self.is_terminated() {
            let may_wait = !self.is_probing && workers::duty().is_none();
            let flags = match may_wait {
                false => RecvFlags::DONTWAIT,
                true => match self.time_left()? {
                    Some(left) if !self.poll(PollFlags::IN, left) => continue,
                    _ => RecvFlags::empty(),
                },
            };
            match recv(&*self.stream, &mut *into, flags) {
                Ok((count, _)) => {
                    self.is_drained = count < into.len();
                    self.activity.usage.bytes_received.add(count as u64);
                    return Ok(count);
                }
                Err(Errno::INTR) => {}
                Err(Errno::AGAIN) if !may_wait && !self.is_probing => workers::leave_seat(),
                Err(error) => {
                    self.is_drained = true;
                    return Err(error.into());
                }
            }
        }
        Ok(0)
    }
}

impl Tcp {
    /// Sends some of the bytes. Returns zero if the client takes none at once or, if it `may_wait`, for a while.
    fn send_some(&mut self, bytes: &[u8], may_wait: bool) -> io::Result<usize> {
        let flags = match may_wait {
            true => SendFlags::NOSIGNAL,
            false => SendFlags::NOSIGNAL | SendFlags::DONTWAIT,
        };
        match send(&*self.stream, bytes, flags) {
            Err(Errno::AGAIN | Errno::INTR) => workers::leave_seat(),
            sent => {
                (self.stalled, self.shed_at) = (None, None);
                let sent = sent?;
                self.activity.usage.bytes_sent.add(sent as u64);
                return Ok(sent);
            }
        }
        // A statement that ends during the stall frees more.
        let held = aurora_memory::held();
        if may_wait && self.shed_at.replace(held) != Some(held) {
            aurora_memory::shed_free_pages();
        }
        self.time_left()?;
        if self.is_terminated() {
            return Err(ErrorKind::ConnectionAborted.into());
        }
        // TLS ignores the error of one write and tries again, so the time must outlast this call.
        let stalled = self.stalled.get_or_insert_with(Instant::now).elapsed();
        if let Some(limit) = self.stall_limit.filter(|limit| stalled >= *limit) {
            let message = format!("it has not read its answer for {limit:?}");
            return Err(io::Error::new(ErrorKind::TimedOut, message));
        }
        Ok(0)
    }

    fn send_unsent(&mut self) -> io::Result<()> {
        workers::leave_seat();
        let mut unsent = std::mem::take(&mut self.unsent);
        let sent = self.send_some(&unsent, true)?;
        if sent < unsent.len() {
            unsent.drain(..sent);
            self.unsent = unsent;
        }
        Ok(())
    }
}

impl Write for Tcp {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if self.keeps_unsent {
            let sent = match self.unsent.is_empty() {
                true => self.send_some(bytes, false)?,
                false => 0,
            };
            self.unsent.extend_from_slice(&bytes[sent..]);
            return Ok(bytes.len());
        }
        while !self.unsent.is_empty() {
            self.send_unsent()?;
        }
        loop {
            let sent = self.send_some(bytes, workers::duty().is_none())?;
            if sent > 0 || bytes.is_empty() {
                return Ok(sent);
            }
        }
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

pub(crate) struct Socket {
    tcp: Tcp,
    tls: Option<Box<ServerConnection>>,
    compression: Option<Compression>,
    /// The certificate of the handshake. The server may have loaded another since.
    pub identity: Option<Arc<Tls>>,
    /// Set once a write has failed. Part of a message may have left, so nothing more is sent.
    is_broken: bool,
}

/// Makes an accepted socket ready for use.
/// Returns the client's address. The client of a Unix socket counts as one on the loopback address.
pub(crate) fn configure(stream: &TcpStream) -> io::Result<SocketAddr> {
    stream.set_nonblocking(false)?;
    stream.set_write_timeout(Some(WRITE_CHECK))?;
    if rustix::net::sockopt::socket_domain(stream)? == rustix::net::AddressFamily::UNIX {
        return Ok((Ipv4Addr::LOCALHOST, 0).into());
    }
    stream.set_nodelay(true)?;
    stream.peer_addr()
}

pub(crate) fn terminated() -> Error {
    Error::new(
        SqlState::ADMIN_SHUTDOWN,
        "terminating connection due to administrator command",
    )
}

impl Socket {
    pub fn new(stream: Arc<TcpStream>, activity: Arc<Activity>) -> Socket {
        Socket {
            tcp: Tcp {
                stream,
                activity,
                deadline: None,
                stall_limit: None,
                stalled: None,
                shed_at: None,
                keeps_unsent: false,
                unsent: Vec::new(),
                is_probing: false,
                is_drained: false,
            },
            tls: None,
            identity: None,
            compression: None,
            is_broken: false,
        }
    }

    /// Waits fail once this time has passed.
    pub fn set_timeout(&mut self, limit: Option<Duration>) {
        self.tcp.deadline = limit.and_then(|limit| Instant::now().checked_add(limit));
    }

    /// Writes fail once the client has taken no bytes for this long.
    pub fn set_stall_limit(&mut self, limit: Option<Duration>) {
        self.tcp.stall_limit = limit;
    }

    pub fn deadline(&self) -> Option<Instant> {
        self.tcp.deadline
    }

    pub fn is_overdue(&self) -> bool {
        self.tcp.time_left().is_err()
    }

    /// The port at which the client has arrived.
    pub fn port(&self) -> u16 {
        self.tcp
            .stream
            .local_addr()
            .map_or(0, |address| address.port())
    }

    pub fn is_encrypted(&self) -> bool {
        self.tls.is_some()
    }

    /// The handshake happens in the next read.
    pub fn start_tls(&mut self, identity: Arc<Tls>) -> Result<()> {
        self.begin_handshake(identity.config.clone(), identity, &[])
    }

    /// The same for a client of PostgreSQL. `hello` is what has been read of the handshake.
    pub fn start_postgres_tls(&mut self, identity: Arc<Tls>, hello: &[u8]) -> Result<()> {
        self.begin_handshake(identity.postgres_config.clone(), identity, hello)
    }

    fn begin_handshake(
        &mut self,
        config: Arc<ServerConfig>,
        identity: Arc<Tls>,
        mut hello: &[u8],
    ) -> Result<()> {
        let tls =
            ServerConnection::new(config).map_err(|error| self.lost(&io::Error::other(error)))?;
        self.identity = Some(identity);
        let tls = self.tls.insert(Box::new(tls));
        let mut fed: io::Result<()> = Ok(());
        while !hello.is_empty() && fed.is_ok() {
            fed = match tls.read_tls(&mut hello) {
                Ok(0) => Err(ErrorKind::UnexpectedEof.into()),
                Ok(_) => tls
                    .process_new_packets()
                    .map(drop)
                    .map_err(io::Error::other),
                Err(error) => Err(error),
            };
        }
        if fed.is_err() {
            // The alert tells the client why, and nothing may follow it.
            let _ = tls.write_tls(&mut self.tcp);
            self.is_broken = true;
        }
        fed.map_err(|error| self.lost(&error))
    }

    /// The protocol on which the handshake has agreed.
    pub fn application_protocol(&self) -> Option<&[u8]> {
        self.tls.as_ref()?.alpn_protocol()
    }

    /// Shows the server's address and the encryption in the connection's activity. Call it after the handshake.
    pub fn publish_transport(&self) {
        let tls = self.tls.as_ref().and_then(|tls| {
            let cipher = tls.negotiated_cipher_suite()?.suite().as_str()?;
            Some(Encryption {
                version: tls.protocol_version()?.as_str()?.replace('_', "."),
                cipher: cipher.replace("TLS13", "TLS"),
                bits: if cipher.contains("AES_128") { 128 } else { 256 },
            })
        });
        if let Ok(server) = self.tcp.stream.local_addr() {
            self.tcp
                .activity
                .transport
                .get_or_init(|| Transport { server, tls });
        }
    }

    /// Compresses all further bytes in both directions.
    pub fn start_compression(&mut self, codec: Codec) {
        self.compression = Some(Compression::new(codec));
    }

    pub fn is_compressed(&self) -> bool {
        self.compression.is_some()
    }

    /// Whether the client has closed its side. It does not wait.
    pub fn has_hung_up(&self) -> bool {
        self.tcp.poll(PollFlags::RDHUP, Duration::ZERO)
    }

    /// Whether a read would probably not wait, after waiting up to `limit` for that.
    pub fn is_readable(&self, limit: Duration) -> bool {
        self.tls.as_ref().is_some_and(|tls| !tls.wants_read())
            || self.tcp.poll(PollFlags::IN, limit)
    }

    /// Waits until the socket or another descriptor is readable. Returns false if it is the socket, or the time is up.
    pub fn wait_for_other(&self, other: BorrowedFd<'_>) -> bool {
        let has_input = self.tls.as_ref().is_some_and(|tls| !tls.wants_read());
        let (Ok(left), false) = (self.tcp.time_left(), has_input || self.tcp.is_terminated())
        else {
            return false;
        };
        workers::leave_seat();
        let mut both = [
            PollFd::new(&*self.tcp.stream, PollFlags::IN),
            PollFd::new(&other, PollFlags::IN),
        ];
        // After a signal, the caller finds nothing and waits again.
        let _ = poll(
            &mut both,
            left.and_then(|left| Timespec::try_from(left).ok()).as_ref(),
        );
        both[0].revents().is_empty()
    }

    /// Notes that input may have arrived since the last read.
    pub fn expect_input(&mut self) {
        self.tcp.is_drained = false;
    }

    /// False if all input has been read, apart from what arrives after the last read.
    pub fn may_have_input(&self) -> bool {
        !self.tcp.is_drained
            || self.tls.as_ref().is_some_and(|tls| !tls.wants_read())
            || (self.compression.as_ref()).is_some_and(Compression::has_contents)
    }

    /// As [`Socket::read`], but returns `None` instead of waiting for a message to begin.
    pub fn try_read(&mut self, into: &mut [u8]) -> Result<Option<usize>> {
        if let Some(compression) = &self.compression {
            // The read of a frame cannot be resumed.
            let has_input = compression.has_contents() || self.is_readable(Duration::ZERO);
            self.tcp.is_drained = !has_input;
            return has_input.then(|| self.read(into)).transpose();
        }
        self.tcp.is_probing = true;
        let read = self.read_some(into);
        self.tcp.is_probing = false;
        match read {
            Err(error) if error.kind() == ErrorKind::WouldBlock => Ok(None),
            read => read.map(Some).map_err(|error| self.lost(&error)),
        }
    }

    /// Reads at least one byte.
    pub fn read(&mut self, into: &mut [u8]) -> Result<usize> {
        self.read_some(into).map_err(|error| self.lost(&error))
    }

    fn read_some(&mut self, into: &mut [u8]) -> io::Result<usize> {
        let mut read_from = |mut source: &mut dyn Read| match &mut self.compression {
            Some(compression) => compression.read(&mut source, into),
            None => source.read(into),
        };
        let read = match &mut self.tls {
            Some(tls) => read_from(&mut Stream::new(&mut **tls, &mut self.tcp)),
            None => read_from(&mut self.tcp),
        };
        match read {
            Ok(0) => Err(ErrorKind::UnexpectedEof.into()),
            read => read,
        }
    }

    pub fn write(&mut self, bytes: &[u8]) -> Result<()> {
        let frames = self.compression.as_mut().map(|of| of.frames(bytes));
        let frames = frames.transpose().map_err(|error| self.lost(&error))?;
        let bytes = frames.as_deref().unwrap_or(bytes);
        let written = match &mut self.tls {
            _ if self.is_broken => Err(ErrorKind::BrokenPipe.into()),
            Some(tls) => {
                let mut stream = Stream::new(&mut **tls, &mut self.tcp);
                stream.write_all(bytes).and_then(|()| stream.flush())
            }
            None => self.tcp.write_all(bytes),
        };
        self.is_broken = written.is_err();
        written.map_err(|error| self.lost(&error))
    }

    /// Writes the bytes and removes them. While the client takes none, `check` gets the time since when, and its error
    /// ends the wait. The stream stays whole, because the next write continues where this one has stopped.
    pub fn write_until(
        &mut self,
        bytes: &mut Vec<u8>,
        check: &dyn Fn(Instant) -> Result<()>,
    ) -> Result<()> {
        // Some clients cannot join a long packet from many compressed frames.
        let part_bytes = match self.is_compressed() {
            true => usize::MAX,
            false => PART_BYTES,
        };
        let mut taken = 0;
        let written = bytes.chunks(part_bytes).try_for_each(|part| {
            taken += part.len();
            self.tcp.keeps_unsent = true;
            let written = self.write(part);
            self.tcp.keeps_unsent = false;
            written.and_then(|()| self.await_reader(check))
        });
        bytes.drain(..taken);
        written
    }

    fn await_reader(&mut self, check: &dyn Fn(Instant) -> Result<()>) -> Result<()> {
        let send = |socket: &mut Socket| {
            let sent = socket.tcp.send_unsent();
            socket.is_broken = sent.is_err();
            sent.map_err(|error| socket.lost(&error))
        };
        if !self.tcp.unsent.is_empty() {
            send(self)?;
        }
        if self.tcp.unsent.is_empty() {
            return Ok(());
        }
        // This may take hours.
        before_long_wait();
        aurora_memory::release_stack();
        aurora_memory::without_large_stack(|| {
            while !self.tcp.unsent.is_empty() {
                check(self.tcp.stalled.unwrap_or_else(Instant::now))?;
                send(self)?;
            }
            Ok(())
        })
    }

    fn lost(&self, error: &io::Error) -> Error {
        match self.tcp.is_terminated() {
            true => terminated(),
            false => Error::new(
                SqlState::CONNECTION_FAILURE,
                format!("the connection to the client is lost: {error}"),
            ),
        }
    }
}

/// Leaves to other statements what this one does not need while it waits for a client, a lock or a timer.
pub(crate) fn before_long_wait() {
    aurora_memory::note_pause();
    aurora_runtime::HelperScope::dismiss_helpers();
}

impl Drop for Socket {
    fn drop(&mut self) {
        if let Some(tls) = self
            .tls
            .as_mut()
            .filter(|_| !self.is_broken && self.tcp.unsent.is_empty())
        {
            tls.send_close_notify();
            let _ = tls.write_tls(&mut &*self.tcp.stream);
        }
        // A forked child may have a copy of the descriptor.
        let _ = self.tcp.stream.shutdown(Shutdown::Both);
    }
}
