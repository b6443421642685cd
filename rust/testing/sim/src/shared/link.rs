//! The link between a member and an owner: two ordered streams of frames, like the product's socket.
//!
//! The network delays, duplicates and drops each packet. A stream retransmits, and delivers each frame once and in
//! order. A link that breaks loses any suffix of each stream.

use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use aurora_engine::EngineError;
use aurora_engine::member::{Frame, LinkError, Outlet, decode};
use parking_lot::Mutex;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::env::net::{Endpoint, InstanceId};
use crate::shared::Cluster;

const RETRANSMIT_US: u64 = 2_000;

/// The error of the simulated processes.
#[derive(Debug, Serialize, Deserialize)]
pub(super) enum Error {
    Engine(EngineError),
    Interrupted,
    Discarded,
    UnknownCommit,
    Other(String),
}

impl From<EngineError> for Error {
    fn from(error: EngineError) -> Error {
        Error::Engine(error)
    }
}

impl std::fmt::Display for Error {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(out, "{self:?}")
    }
}

impl LinkError for Error {
    fn interrupted() -> Error {
        Error::Interrupted
    }

    fn discarded() -> Error {
        Error::Discarded
    }

    fn unknown_commit(_: Error) -> Error {
        Error::UnknownCommit
    }

    fn from_text(text: String) -> Error {
        Error::Other(text)
    }

    fn is_interrupted(&self) -> bool {
        matches!(self, Error::Interrupted)
    }

    fn is_unknown_commit(&self) -> bool {
        matches!(self, Error::UnknownCommit)
    }

    fn as_engine(&self) -> Option<&EngineError> {
        match self {
            Error::Engine(error) => Some(error),
            _ => None,
        }
    }
}

/// One process's end of a link.
pub(super) struct Socket {
    sent: Arc<Mutex<Stream>>,
    received: Arc<Mutex<Stream>>,
    /// The most bytes that a push has reported.
    pub peak_bytes: AtomicUsize,
}

struct Stream {
    ends: (Endpoint, Endpoint),
    /// The frames that were not flushed yet.
    queued: Vec<Frame>,
    /// The flushed frames, each with its arrival time once the network has it.
    flushed: VecDeque<(Frame, Option<u64>)>,
    is_closed: bool,
}

impl Stream {
    fn sizes(&self) -> impl Iterator<Item = usize> {
        let flushed = self.flushed.iter().map(|(frame, _)| frame);
        flushed.chain(&self.queued).map(|frame| frame.len())
    }
}

impl Socket {
    /// Connects the process with this number to the owner. Returns the member's end, then the owner's.
    pub fn pair(process: u32) -> [Arc<Socket>; 2] {
        let (member, owner) = (Endpoint::Instance(InstanceId(process)), Endpoint::Owner);
        let [up, down] = [(member, owner), (owner, member)].map(|ends| {
            Arc::new(Mutex::new(Stream {
                ends,
                queued: Vec::new(),
                flushed: VecDeque::new(),
                is_closed: false,
            }))
        });
        [(up.clone(), down.clone()), (down, up)].map(|(sent, received)| {
            Arc::new(Socket {
                sent,
                received,
                peak_bytes: AtomicUsize::new(0),
            })
        })
    }

    /// The next message, if it has arrived.
    pub fn next<M: DeserializeOwned>(&self, cluster: &Cluster) -> Option<M> {
        let (mut stream, now_us) = (self.received.lock(), cluster.now_us.get());
        let (_, arrival_us) = stream.flushed.front()?;
        arrival_us.filter(|at| *at <= now_us)?;
        let (frame, _) = stream.flushed.pop_front()?;
        Some(decode(&frame[size_of::<u32>()..]).expect("a message decodes as it was encoded"))
    }

    /// Gives the network what both ends have flushed.
    pub fn transmit(&self, cluster: &Cluster) {
        for stream in [&self.sent, &self.received] {
            let (mut stream, mut net) = (stream.lock(), cluster.net.borrow_mut());
            let (from, to) = stream.ends;
            for (_, arrival_us) in stream.flushed.iter_mut().filter(|(_, at)| at.is_none()) {
                let mut attempts = (cluster.now_us.get()..).step_by(RETRANSMIT_US as usize);
                *arrival_us =
                    attempts.find_map(|sent_us| Some(sent_us + net.arrivals(from, to).min()?));
            }
        }
    }

    /// Closes the link, and drops a random suffix of the frames in flight.
    pub fn cut(&self, cluster: &Cluster) {
        self.close();
        for stream in [&self.sent, &self.received] {
            let flushed = &mut stream.lock().flushed;
            flushed.truncate(cluster.between(0, flushed.len() as u64) as usize);
        }
    }

    /// Whether the link is closed, and this end has read all that will arrive.
    pub fn has_ended(&self) -> bool {
        let stream = self.received.lock();
        stream.is_closed && stream.flushed.is_empty()
    }
}

/// A frame counts as queued until the other end has read it, as if the socket had no buffer.
impl Outlet for Socket {
    fn push(&self, frame: Frame) -> usize {
        let mut stream = self.sent.lock();
        if !stream.is_closed {
            stream.queued.push(frame);
        }
        let bytes = stream.sizes().sum::<usize>() - stream.sizes().max().unwrap_or(0);
        self.peak_bytes.fetch_max(bytes, Ordering::Relaxed);
        bytes
    }

    fn bytes(&self) -> usize {
        self.sent.lock().sizes().sum()
    }

    fn flush(&self) {
        let stream = &mut *self.sent.lock();
        (stream.flushed).extend(stream.queued.drain(..).map(|frame| (frame, None)));
    }

    fn close(&self) {
        for stream in [&self.sent, &self.received] {
            let mut stream = stream.lock();
            stream.queued.clear();
            stream.is_closed = true;
        }
    }

    fn is_refused(&self) -> bool {
        self.sent.lock().is_closed
    }
}
