//! Frames over TLS. A frame is its length in four bytes, little-endian, and then its bytes.
//!
//! Any thread may send, and never waits for the peer: what the socket does not take goes to a bounded queue, and what
//! does not fit there is dropped. One thread receives, and also writes the queue out. A side that has had nothing to
//! send for a few seconds sends an empty frame (a ping), so that silence means that the peer is gone.

use std::collections::VecDeque;
use std::io::{self, BufRead, ErrorKind, Write};
use std::net::{Shutdown, TcpStream};
use std::os::fd::OwnedFd;
use std::sync::Arc;
use std::time::{Duration, Instant};

use aurora_fork::ClosedInFork;
use aurora_node::wire::{self, FrameError, Hello, Identity, VERSION};
use aurora_node::{Caller, ToNode};
use parking_lot::Mutex;
use rustix::event::{EventfdFlags, PollFd, PollFlags, Timespec, eventfd, poll};
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::upgrade::version_mismatch;

const LENGTH_BYTES: usize = 4;
/// A frame holds at least the largest transaction. Memory is touched only as its bytes arrive.
const FRAME_BYTES_MAX: usize = 2 << 30;
/// Room for so much of a frame is reserved when its length is known.
const RESERVED_BYTES_MAX: usize = 128 << 20;
/// The limit until the peer has introduced itself.
const HELLO_BYTES_MAX: usize = 1 << 10;
/// A frame is dropped if the queue holds this much already.
const QUEUE_BYTES_MAX: usize = 64 << 20;
/// A smaller body is copied into its frame, which saves a TLS record.
const COPIED_BYTES_MAX: usize = 16 << 10;
/// The receiver handles what it has after this much, however fast more arrives.
const READ_BYTES_MAX: usize = 4 << 20;
/// The time for the TLS handshake and both greetings.
const HELLO_LIMIT: Duration = Duration::from_secs(10);
/// That deadline is checked this often.
const HELLO_POLL: Duration = Duration::from_millis(500);
const PING_EVERY: Duration = Duration::from_secs(5);
/// A thread that is awake anyway pings this much early. The two sides then ping together, and wake each other less.
const PING_EARLY: Duration = Duration::from_secs(2);
/// The connection ends after this long without a byte from the peer.
const SILENCE_MAX: Duration = Duration::from_secs(15);
/// A frame gets that long too, and one more second for so many of its bytes that have arrived.
const BYTES_PER_S_MIN: usize = 64 << 10;

/// An encoded message, which the frames for several nodes share.
#[derive(Clone, Debug)]
pub struct Body(Arc<Vec<u8>>);

impl Body {
    /// Encodes a message.
    pub fn new(message: &ToNode) -> Result<Body, FrameError> {
        Ok(Body(wire::encode(message, Vec::new())?.into()))
    }

    /// Its length.
    pub fn bytes(&self) -> usize {
        self.0.len()
    }
}

/// An encoded frame with its length, in one or two parts.
#[derive(Clone, Debug)]
pub struct Frame(Arc<Vec<u8>>, Option<Body>);

impl Frame {
    /// Encodes a value.
    pub fn new(value: &impl Serialize) -> Result<Frame, FrameError> {
        Ok(Frame::of(wire::encode(value, Frame::start())?, None))
    }

    /// The request that takes a message to a node.
    pub fn message(to: Identity, from: Caller, body: &Body) -> Result<Frame, FrameError> {
        let mut head = wire::encode_envelope(to, from, Frame::start())?;
        if body.0.len() > COPIED_BYTES_MAX {
            return Ok(Frame::of(head, Some(body.clone())));
        }
        head.extend_from_slice(&body.0);
        Ok(Frame::of(head, None))
    }

    fn start() -> Vec<u8> {
        let mut bytes = Vec::with_capacity(512);
        bytes.extend([0; LENGTH_BYTES]);
        bytes
    }

    fn of(mut head: Vec<u8>, body: Option<Body>) -> Frame {
        let length = head.len() - LENGTH_BYTES + body.as_ref().map_or(0, |it| it.0.len());
        // The receiver refuses a length that is cut here.
        let length = u32::try_from(length).unwrap_or(u32::MAX);
        head[..LENGTH_BYTES].copy_from_slice(&length.to_le_bytes());
        Frame(head.into(), body)
    }
}

/// See the module.
pub(crate) struct Connection {
    socket: ClosedInFork<TcpStream>,
    /// Tells the receiving thread that the queue is no longer empty.
    wake: OwnedFd,
    output: Mutex<Output>,
}

struct Output {
    tls: rustls::Connection,
    /// The parts of frames.
    queue: VecDeque<Arc<Vec<u8>>>,
    /// Bytes of the first part that were encrypted already.
    offset: usize,
    queued_bytes: usize,
    /// Whether a frame was queued since the receiving thread last looked.
    has_sent: bool,
}

impl Output {
    fn is_idle(&self) -> bool {
        self.queue.is_empty() && !self.tls.wants_write()
    }

    /// Writes as much as the socket takes.
    fn flush(&mut self, mut socket: &TcpStream) -> io::Result<()> {
        loop {
            while let Some(bytes) = self.queue.front() {
                let taken = self.tls.writer().write(&bytes[self.offset..])?;
                (self.offset, self.queued_bytes) = (self.offset + taken, self.queued_bytes - taken);
                if self.offset < bytes.len() {
                    break;
                }
                self.offset = 0;
                self.queue.pop_front();
            }
            if !self.tls.wants_write() {
                return Ok(());
            }
            match self.tls.write_tls(&mut socket) {
                Err(error) if error.kind() == ErrorKind::WouldBlock => return Ok(()),
                Err(error) if error.kind() != ErrorKind::Interrupted => return Err(error),
                _ => {}
            }
        }
    }
}

/// The state of the receiving thread.
pub(crate) struct Input {
    bytes: Vec<u8>,
    /// The frames before this offset were taken.
    taken: usize,
    frame_bytes_max: usize,
    /// A time at or before which this side last sent a frame, and when the thread last looked for one.
    sent: Instant,
    looked: Instant,
    /// The time spent waiting since the last byte, and since the last whole frame. A pause of this process counts only
    /// up to the timeout of one wait.
    silent: Duration,
    frameless: Duration,
}

impl Input {
    fn new(now: Instant) -> Input {
        Input {
            bytes: Vec::new(),
            taken: 0,
            frame_bytes_max: HELLO_BYTES_MAX,
            sent: now,
            looked: now,
            silent: Duration::ZERO,
            frameless: Duration::ZERO,
        }
    }

    /// A tunnel has no frames after the greeting, and the greeting has its own deadline.
    fn is_greeted(&self) -> bool {
        self.frame_bytes_max > HELLO_BYTES_MAX
    }

    /// The time until a ping is due, or until the peer has been silent for too long.
    fn wait_limit(&self, now: Instant) -> Duration {
        if !self.is_greeted() {
            return HELLO_POLL;
        }
        let until_ping = PING_EVERY.saturating_sub(now - self.sent);
        until_ping.min(SILENCE_MAX.saturating_sub(self.silent))
    }

    /// Counts a wait, and fails if the peer is silent or lets a frame trickle in.
    fn on_wait(&mut self, waited: Duration, has_bytes: bool) -> io::Result<()> {
        self.silent = match has_bytes {
            true => Duration::ZERO,
            false => self.silent + waited,
        };
        self.frameless += waited;
        let earned = Duration::from_secs((self.bytes.len() / BYTES_PER_S_MIN) as u64);
        let fault = if self.silent >= SILENCE_MAX {
            "the peer is unresponsive"
        } else if self.frameless > SILENCE_MAX + earned {
            "a frame from the peer did not arrive in time"
        } else {
            return Ok(());
        };
        Err(io::Error::new(ErrorKind::TimedOut, fault))
    }

    /// The next frame that has arrived in full.
    pub(crate) fn next<T: DeserializeOwned>(&mut self) -> io::Result<Option<T>> {
        while let Some((length, rest)) = self.bytes[self.taken..].split_first_chunk() {
            let (length, most) = (u32::from_le_bytes(*length) as usize, self.frame_bytes_max);
            if length > most {
                return Err(invalid(format!(
                    "a frame of {length} bytes exceeds the limit of {most}"
                )));
            }
            let Some(frame) = rest.get(..length) else {
                break;
            };
            self.taken += LENGTH_BYTES + length;
            self.frameless = Duration::ZERO;
            if length > 0 {
                return wire::decode(frame).map(Some).map_err(invalid);
            }
        }
        self.bytes.drain(..std::mem::take(&mut self.taken));
        if let Some((length, arrived)) = self.bytes.split_first_chunk() {
            // A buffer that doubles would copy a large frame several times.
            let length = (u32::from_le_bytes(*length) as usize).min(RESERVED_BYTES_MAX);
            if length > READ_BYTES_MAX && self.bytes.capacity() < length {
                self.bytes
                    .reserve(length.saturating_sub(arrived.len()) + 2 * READ_BYTES_MAX);
            }
        }
        if self.bytes.is_empty() {
            self.bytes.shrink_to(2 * READ_BYTES_MAX);
        }
        Ok(None)
    }
}

impl Connection {
    /// Completes the TLS handshake and exchanges greetings. Returns the peer's greeting.
    ///
    /// A peer without the cluster's certificate, of another cluster or of another version is an error.
    pub(crate) fn open(
        socket: TcpStream,
        tls: rustls::Connection,
        own: &Hello,
    ) -> io::Result<(Connection, Input, Hello)> {
        socket.set_nodelay(true)?;
        socket.set_nonblocking(true)?;
        let connection = Connection {
            socket: ClosedInFork::of(socket),
            wake: eventfd(0, EventfdFlags::CLOEXEC | EventfdFlags::NONBLOCK)?,
            output: Mutex::new(Output {
                tls,
                queue: VecDeque::new(),
                offset: 0,
                queued_bytes: 0,
                has_sent: false,
            }),
        };
        let begun = Instant::now();
        let mut input = Input::new(begun);
        // rustls holds it back until the handshake has checked the peer's certificate.
        connection.send(&Frame::new(own).map_err(invalid)?);
        let peer: Hello = loop {
            if let Some(hello) = input.next()? {
                break hello;
            }
            if begun.elapsed() > HELLO_LIMIT {
                return Err(io::Error::new(ErrorKind::TimedOut, "no greeting in time"));
            }
            connection.receive(&mut input)?;
        };
        if peer.version != VERSION {
            let fault = version_mismatch(peer.version, VERSION);
            return Err(io::Error::new(ErrorKind::Unsupported, fault));
        }
        if peer.cluster != own.cluster {
            let (theirs, ours) = (peer.cluster, &own.cluster);
            return Err(invalid(format!(
                "the peer belongs to cluster {theirs:?}, not to {ours:?}"
            )));
        }
        input.frame_bytes_max = FRAME_BYTES_MAX;
        Ok((connection, input, peer))
    }

    /// Takes a new connection apart. Returns what has arrived after the greeting too.
    pub(crate) fn into_parts(
        self,
        mut input: Input,
    ) -> (ClosedInFork<TcpStream>, rustls::Connection, Vec<u8>) {
        let received = input.bytes.split_off(input.taken);
        (self.socket, self.output.into_inner().tls, received)
    }

    /// Sends frames with as few writes as possible, or drops them if the queue is full.
    pub(crate) fn send_all<'f>(&self, frames: impl IntoIterator<Item = &'f Frame>) {
        let mut output = self.output.lock();
        let was_idle = output.is_idle();
        for Frame(head, body) in frames {
            if output.queued_bytes >= QUEUE_BYTES_MAX {
                break;
            }
            output.has_sent = true;
            for part in [head].into_iter().chain(body.iter().map(|it| &it.0)) {
                output.queued_bytes += part.len();
                output.queue.push_back(part.clone());
            }
        }
        if !was_idle {
            return;
        }
        match output.flush(&self.socket) {
            Err(_) => self.close(),
            // The counter cannot overflow, because the receiving thread resets it.
            Ok(()) if !output.is_idle() => {
                let _ = rustix::io::write(&self.wake, &1_u64.to_ne_bytes());
            }
            Ok(()) => {}
        }
    }

    /// Sends one frame.
    pub(crate) fn send(&self, frame: &Frame) {
        self.send_all([frame]);
    }

    /// Whether the socket has taken everything that was sent.
    pub(crate) fn is_idle(&self) -> bool {
        self.output.lock().is_idle()
    }

    /// Ends the connection. The receiving thread gets an error.
    pub(crate) fn close(&self) {
        // It fails only if the connection has ended already.
        let _ = self.socket.shutdown(Shutdown::Both);
    }

    /// Waits a moment for the socket, adds what has arrived to `input`, and writes what is queued.
    pub(crate) fn receive(&self, input: &mut Input) -> io::Result<()> {
        let wanted = match self.output.lock().tls.wants_write() {
            true => PollFlags::IN | PollFlags::OUT,
            false => PollFlags::IN,
        };
        let mut waits = [
            PollFd::new(&*self.socket, wanted),
            PollFd::new(&self.wake, PollFlags::IN),
        ];
        let begun = Instant::now();
        let limit = input.wait_limit(begun);
        match poll(&mut waits, Timespec::try_from(limit).ok().as_ref()) {
            Err(rustix::io::Errno::INTR) => return Ok(()),
            polled => polled?,
        };
        if !waits[1].revents().is_empty() {
            rustix::io::read(&self.wake, &mut [0_u8; 8])?;
        }
        let (mut output, before) = (self.output.lock(), input.bytes.len());
        let read = read_available(&mut output.tls, &self.socket, &mut input.bytes);
        // Also after an error: the peer then learns why its certificate was refused.
        let flushed = output.flush(&self.socket);
        let has_sent = std::mem::take(&mut output.has_sent);
        drop(output);
        let has_bytes = input.bytes.len() > before;
        // After bytes, an error comes again at the next call, when their frames were handled.
        if !has_bytes {
            read.and(flushed)?;
        }
        if !input.is_greeted() {
            return Ok(());
        }
        let now = Instant::now();
        input.on_wait((now - begun).min(limit), has_bytes)?;
        let looked = std::mem::replace(&mut input.looked, now);
        if has_sent {
            input.sent = looked;
        }
        if now - input.sent >= PING_EVERY - PING_EARLY {
            input.sent = now;
            self.send(&Frame::of(Frame::start(), None));
        }
        Ok(())
    }
}

/// Decrypts what the socket has, up to about [`READ_BYTES_MAX`].
pub(crate) fn read_available(
    tls: &mut rustls::Connection,
    mut socket: &TcpStream,
    bytes: &mut Vec<u8>,
) -> io::Result<()> {
    /// rustls reads at least this much if it is there, so a shorter read has emptied the socket.
    const TLS_READ_BYTES: usize = 1 << 10;
    let most = bytes.len() + READ_BYTES_MAX;
    while bytes.len() < most {
        let read = match tls.read_tls(&mut socket) {
            Ok(0) => {
                return Err(io::Error::new(
                    ErrorKind::UnexpectedEof,
                    "the peer closed the connection",
                ));
            }
            Err(error) if error.kind() == ErrorKind::WouldBlock => break,
            Err(error) if error.kind() == ErrorKind::Interrupted => continue,
            read => read?,
        };
        tls.process_new_packets().map_err(invalid)?;
        let mut reader = tls.reader();
        while let Ok(plain @ [_, ..]) = reader.fill_buf() {
            bytes.extend_from_slice(plain);
            let length = plain.len();
            reader.consume(length);
        }
        if read < TLS_READ_BYTES {
            break;
        }
    }
    Ok(())
}

fn invalid(fault: impl Into<Box<dyn std::error::Error + Send + Sync>>) -> io::Error {
    io::Error::new(ErrorKind::InvalidData, fault)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The seconds after which a peer is dropped that sends a frame of 10 MB at this rate, if it is.
    fn dropped_after(bytes_per_s: usize) -> Option<usize> {
        let frame = Frame::new(&vec![7_u8; 10_000_000]).unwrap().0;
        let mut input = Input::new(Instant::now());
        input.frame_bytes_max = FRAME_BYTES_MAX;
        frame.chunks(bytes_per_s).position(|part| {
            input.bytes.extend(part);
            input.next::<Vec<u8>>().unwrap();
            input.on_wait(Duration::from_secs(1), true).is_err()
        })
    }

    #[test]
    fn a_frame_that_trickles_in_ends_the_connection() {
        assert_eq!(dropped_after(1), Some(SILENCE_MAX.as_secs() as usize));
        assert_eq!(dropped_after(BYTES_PER_S_MIN), None);
    }
}
