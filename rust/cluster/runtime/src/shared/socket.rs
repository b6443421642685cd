//! The Unix socket between an owner and its members.
//!
//! Each direction starts with a magic number and the protocol version. Frames follow.

use std::collections::VecDeque;
use std::fs::{File, Permissions};
use std::io::{self, BufWriter, ErrorKind, IoSlice, Read, Write};
use std::net::Shutdown;
use std::os::fd::AsRawFd;
use std::os::unix::fs::PermissionsExt;
use std::os::unix::net::{UnixListener, UnixStream};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Weak};
use std::time::Duration;

use aurora_engine::member::{Frame, Outlet, check_length};
pub(super) use aurora_engine::member::{decode, frame_of, malformed};
use aurora_fork::ClosedInFork;
use aurora_net::{Inlet, version_mismatch};
use aurora_os::util::helpers::spawn_named;
use parking_lot::Mutex;
use postcard::ser_flavors::Size;
use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::io::Errno;
use rustix::net::{
    AddressFamily, SendAncillaryBuffer, SendFlags, SocketAddrUnix, SocketFlags, SocketType,
    connect, sendmsg, socket_with,
};
use serde::Serialize;
use serde::de::DeserializeOwned;

/// The socket's name in the cluster's directory.
const SOCKET_FILE: &str = "owner.sock";
/// `AURS`, and the protocol version. Raise the version with every change of a message, or of the rules that index
/// keys depend on.
const GREETING: [u8; 8] = *b"AURS\x15\0\0\0";
const READ_BYTES: usize = 16 << 10;
/// The size of the write buffer, which combines the small pieces of a message into one send.
const WRITE_BYTES: usize = 32 << 10;
/// A read buffer that has grown beyond this is freed when it is empty.
const READ_BYTES_KEPT: usize = 1 << 20;
/// How long a read or write blocks before its caller can check for timeouts and interrupts.
pub(super) const POLL: Duration = Duration::from_millis(50);

/// The protocol version in a greeting, if it is one.
fn version_of(greeting: &[u8; 8]) -> Option<u32> {
    let version = greeting.strip_prefix(&GREETING[..4])?.first_chunk()?;
    Some(u32::from_le_bytes(*version))
}

/// The error for a greeting that is not this release's.
fn foreign_greeting(greeting: &[u8; 8]) -> io::Error {
    match version_of(greeting).zip(version_of(&GREETING)) {
        Some((theirs, ours)) => {
            io::Error::new(ErrorKind::Unsupported, version_mismatch(theirs, ours))
        }
        None => malformed("it is no greeting"),
    }
}

/// Runs `call` with a short path to the socket, through `/proc/self/fd`, because a Unix socket address is limited to
/// 107 bytes.
fn with_address<T>(dir: &Path, call: impl FnOnce(&Path) -> io::Result<T>) -> io::Result<T> {
    let dir = File::open(dir)?;
    call(Path::new(&format!(
        "/proc/self/fd/{}/{SOCKET_FILE}",
        dir.as_raw_fd()
    )))
}

/// Where an owner's connections come from.
pub(super) enum Listener {
    /// The socket in the cluster's directory, and its path.
    Unix(ClosedInFork<UnixListener>, PathBuf),
    /// The port of a distributed cluster's writer.
    Tunnels(Arc<Inlet>),
}

impl Listener {
    /// Binds the socket. The caller holds the directory lock, so an existing socket file belongs to a dead owner.
    pub fn bind(dir: &Path) -> io::Result<Listener> {
        let path = dir.join(SOCKET_FILE);
        let _ = std::fs::remove_file(&path);
        let listener = with_address(dir, |address| {
            ClosedInFork::open(|| UnixListener::bind(address))
        })?;
        listener.set_nonblocking(true)?;
        std::fs::set_permissions(&path, Permissions::from_mode(0o600))?;
        Ok(Listener::Unix(listener, path))
    }

    /// Accepts the next connection. Rejects other users, who may have connected before the socket's mode was set.
    pub fn accept(&self) -> io::Result<Socket> {
        let listener = match self {
            Listener::Unix(listener, _) => listener,
            Listener::Tunnels(inlet) => return Socket::new(ClosedInFork::of(inlet.accept()?)),
        };
        poll(&mut [PollFd::new(&**listener, PollFlags::IN)], None)?;
        let socket = Socket::new(ClosedInFork::open(|| Ok(listener.accept()?.0))?)?;
        let uid = socket.credentials()?.uid;
        match uid == 0 || uid == rustix::process::geteuid().as_raw() {
            true => Ok(socket),
            false => Err(ErrorKind::PermissionDenied.into()),
        }
    }

    pub fn unlink(&self) {
        if let Listener::Unix(_, path) = self {
            let _ = std::fs::remove_file(path);
        }
    }

    /// Refuses further connections, and ends a blocked [`Listener::accept`].
    pub fn close(&self) {
        match self {
            Listener::Unix(socket, _) => {
                _ = rustix::net::shutdown(&**socket, rustix::net::Shutdown::Both)
            }
            Listener::Tunnels(inlet) => inlet.refuse(),
        }
    }
}

/// One end of a connection.
pub(super) struct Socket(ClosedInFork<UnixStream>);

impl Socket {
    /// Connects to the owner's socket in `dir`. Never blocks, even if the owner is suspended and its listen backlog is
    /// full.
    pub fn connect(dir: &Path) -> io::Result<Socket> {
        let flags = SocketFlags::CLOEXEC | SocketFlags::NONBLOCK;
        let open = || socket_with(AddressFamily::UNIX, SocketType::STREAM, flags, None);
        let stream = ClosedInFork::open(|| Ok(UnixStream::from(open()?)))?;
        with_address(dir, |address| {
            Ok(connect(&*stream, &SocketAddrUnix::new(address)?)?)
        })?;
        stream.set_nonblocking(false)?;
        Socket::new(stream)?.greeted()
    }

    /// Wraps the local end of a TLS tunnel in a distributed cluster.
    pub fn of(stream: UnixStream) -> io::Result<Socket> {
        Socket::new(ClosedInFork::of(stream))?.greeted()
    }

    fn new(stream: ClosedInFork<UnixStream>) -> io::Result<Socket> {
        stream.set_read_timeout(Some(POLL))?;
        Ok(Socket(stream))
    }

    fn greeted(self) -> io::Result<Socket> {
        self.greet().map(|()| self)
    }

    /// Sends the protocol version. Each side checks the other's before it reads a message.
    pub fn greet(&self) -> io::Result<()> {
        self.send_all(&GREETING, &|| true)
    }

    /// Sets how long a read waits, in place of [`POLL`].
    pub fn set_read_limit(&self, limit: Duration) -> io::Result<()> {
        self.0.set_read_timeout(Some(limit))
    }

    fn credentials(&self) -> io::Result<libc::ucred> {
        let mut peer = libc::ucred {
            pid: 0,
            uid: 0,
            gid: 0,
        };
        let mut size = size_of::<libc::ucred>() as libc::socklen_t;
        let (fd, out) = (self.0.as_raw_fd(), (&raw mut peer).cast());
        // SAFETY: `out` points to `size` writable bytes, and the descriptor is open.
        match unsafe { libc::getsockopt(fd, libc::SOL_SOCKET, libc::SO_PEERCRED, out, &mut size) } {
            0 => Ok(peer),
            _ => Err(io::Error::last_os_error()),
        }
    }

    /// Returns the peer's PID, or 0 if the peer is in another PID namespace.
    pub fn peer_pid(&self) -> u32 {
        self.credentials().map_or(0, |peer| peer.pid as u32)
    }

    /// Sends as much as possible without blocking, and returns the number of bytes sent.
    fn try_send(&self, parts: &[IoSlice<'_>]) -> io::Result<usize> {
        let flags = SendFlags::DONTWAIT | SendFlags::NOSIGNAL;
        match sendmsg(&*self.0, parts, &mut SendAncillaryBuffer::default(), flags) {
            Err(Errno::AGAIN | Errno::INTR) => Ok(0),
            sent => Ok(sent?),
        }
    }

    fn poll(&self, events: PollFlags, limit: Duration) -> PollFlags {
        let mut fds = [PollFd::new(&*self.0, events)];
        let _ = poll(&mut fds, Timespec::try_from(limit).ok().as_ref());
        fds[0].revents()
    }

    /// Sends all bytes. While the socket is full, calls `should_abort` after each [`POLL`], and times out if it is
    /// true.
    pub fn send_all(&self, mut bytes: &[u8], should_abort: &dyn Fn() -> bool) -> io::Result<()> {
        loop {
            bytes = &bytes[self.try_send(&[IoSlice::new(bytes)])?..];
            if bytes.is_empty() {
                return Ok(());
            }
            if self.poll(PollFlags::OUT, POLL).is_empty() && should_abort() {
                return Err(ErrorKind::TimedOut.into());
            }
        }
    }

    /// Serializes a message straight into the socket, which avoids copying its large buffers into a frame.
    pub fn send_in_place(
        &self,
        message: &impl Serialize,
        should_abort: &dyn Fn() -> bool,
    ) -> io::Result<()> {
        let length: usize =
            postcard::serialize_with_flavor(message, Size::default()).map_err(malformed)?;
        check_length(length)?;
        let mut out = BufWriter::with_capacity(
            WRITE_BYTES,
            Sending {
                socket: self,
                should_abort,
            },
        );
        out.write_all(&(length as u32).to_le_bytes())?;
        let sent = postcard::to_io(message, &mut out)
            .map_err(io::Error::other)
            .and_then(Write::flush);
        // Discard the buffer without flushing. After a failure, a normal drop would try to send it again.
        drop(out.into_parts());
        sent
    }

    /// Whether the peer has closed its end.
    pub fn is_hung_up(&self) -> bool {
        !self.poll(PollFlags::RDHUP, Duration::ZERO).is_empty()
    }

    /// Whether the connection is closed in both directions.
    pub fn is_closed(&self) -> bool {
        self.poll(PollFlags::empty(), Duration::ZERO)
            .contains(PollFlags::HUP)
    }

    pub fn shut_down(&self, how: Shutdown) {
        let _ = self.0.shutdown(how);
    }
}

/// Adapts [`Socket::send_all`] to the `Write` trait.
struct Sending<'s> {
    socket: &'s Socket,
    should_abort: &'s dyn Fn() -> bool,
}

impl Write for Sending<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.socket
            .send_all(bytes, self.should_abort)
            .map(|()| bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Reads frames. The buffer grows only with the bytes received, whatever length a frame claims.
#[derive(Default)]
pub(super) struct Inbox {
    buffer: Vec<u8>,
    start: usize,
    end: usize,
    is_greeted: bool,
    /// Set while more large frames are expected, so that the buffer is not freed between them.
    pub expects_large: bool,
}

impl Inbox {
    /// Reads once. Returns false if nothing came within [`POLL`], or the socket's own limit.
    pub fn fill(&mut self, socket: &Socket) -> io::Result<bool> {
        if self.start > 0 {
            self.buffer.copy_within(self.start..self.end, 0);
            (self.start, self.end) = (0, self.end - self.start);
        }
        if self.end == 0 && self.buffer.len() > READ_BYTES_KEPT && !self.expects_large {
            self.buffer = Vec::new();
        }
        if self.end == self.buffer.len() {
            self.buffer.resize(READ_BYTES.max(2 * self.end), 0);
        }
        match (&*socket.0).read(&mut self.buffer[self.end..]) {
            Ok(0) => Err(ErrorKind::UnexpectedEof.into()),
            Ok(read) => {
                self.end += read;
                Ok(true)
            }
            Err(error)
                if matches!(error.kind(), ErrorKind::WouldBlock | ErrorKind::Interrupted) =>
            {
                Ok(false)
            }
            Err(error) => Err(error),
        }
    }

    /// Returns the next message, if it has been received in full.
    pub fn next<T: DeserializeOwned>(&mut self) -> io::Result<Option<T>> {
        if !self.is_greeted {
            let Some(greeting) = self.buffer[self.start..self.end].first_chunk() else {
                return Ok(None);
            };
            if *greeting != GREETING {
                return Err(foreign_greeting(greeting));
            }
            (self.start, self.is_greeted) = (self.start + GREETING.len(), true);
        }
        let Some((length, rest)) = self.buffer[self.start..self.end].split_first_chunk() else {
            return Ok(None);
        };
        let length = u32::from_le_bytes(*length) as usize;
        check_length(length)?;
        let Some(message) = rest.get(..length) else {
            return Ok(None);
        };
        self.start += 4 + length;
        decode(message).map(Some)
    }

    /// Waits for the next message. `should_abort` is called after each read that leaves the message incomplete.
    pub fn receive<T: DeserializeOwned>(
        &mut self,
        socket: &Socket,
        should_abort: &dyn Fn() -> bool,
    ) -> io::Result<T> {
        let mut has_read = false;
        loop {
            if let Some(message) = self.next()? {
                return Ok(message);
            }
            if has_read && should_abort() {
                return Err(ErrorKind::TimedOut.into());
            }
            self.fill(socket)?;
            has_read = true;
        }
    }
}

/// A queue of outgoing frames. No call blocks: if the socket is full, a helper thread sends the rest.
pub(super) struct Outbox {
    socket: Arc<Socket>,
    queue: Mutex<Queue>,
    /// For the helper thread.
    this: Weak<Outbox>,
}

#[derive(Default)]
struct Queue {
    frames: VecDeque<Frame>,
    /// The number of bytes of the first frame that have been sent.
    sent: usize,
    bytes: usize,
    /// The size of the largest frame since the queue was last empty.
    largest: usize,
    has_helper: bool,
    is_broken: bool,
}

impl Outbox {
    pub fn of(socket: Arc<Socket>) -> Arc<dyn Outlet> {
        Arc::<Outbox>::new_cyclic(|this| Outbox {
            socket,
            queue: Mutex::default(),
            this: this.clone(),
        })
    }

    fn drain(&self) {
        loop {
            self.socket.poll(PollFlags::OUT, POLL);
            let mut queue = self.queue.lock();
            if queue.send(&self.socket) {
                queue.has_helper = false;
                return;
            }
        }
    }
}

impl Outlet for Outbox {
    fn push(&self, frame: Frame) -> usize {
        let mut queue = self.queue.lock();
        if !queue.is_broken {
            queue.bytes += frame.len();
            queue.largest = queue.largest.max(frame.len());
            queue.frames.push_back(frame);
        }
        queue.bytes.saturating_sub(queue.largest)
    }

    fn bytes(&self) -> usize {
        self.queue.lock().bytes
    }

    fn flush(&self) {
        let mut queue = self.queue.lock();
        if queue.has_helper || queue.send(&self.socket) {
            return;
        }
        // If the helper thread cannot start, the next flush sends the rest.
        let start =
            |outbox: Arc<Outbox>| spawn_named("aurora-send", move || outbox.drain()).is_ok();
        queue.has_helper = self.this.upgrade().is_some_and(start);
    }

    fn close(&self) {
        self.queue.lock().discard();
        self.socket.shut_down(Shutdown::Both);
    }

    fn is_refused(&self) -> bool {
        self.socket.try_send(&[]).is_err()
    }
}

impl Queue {
    /// Sends the queued frames without blocking. Returns false if the socket fills up first.
    fn send(&mut self, socket: &Socket) -> bool {
        while !self.frames.is_empty() {
            let mut parts: Vec<_> = self
                .frames
                .iter()
                .take(256)
                .map(|frame| IoSlice::new(frame))
                .collect();
            parts[0].advance(self.sent);
            match socket.try_send(&parts) {
                Ok(0) => return false,
                Ok(sent) => self.advance(sent),
                // Just drop the queue. The reading thread detects the broken connection itself, after it has read the
                // messages still in transit.
                Err(_) => self.discard(),
            }
        }
        self.largest = 0;
        true
    }

    fn advance(&mut self, sent: usize) {
        (self.bytes, self.sent) = (self.bytes - sent, self.sent + sent);
        while let Some(length) = self.frames.front().map(|frame| frame.len())
            && length <= self.sent
        {
            self.sent -= length;
            self.frames.pop_front();
        }
    }

    fn discard(&mut self) {
        self.frames.clear();
        (self.sent, self.bytes, self.is_broken) = (0, 0, true);
    }
}
