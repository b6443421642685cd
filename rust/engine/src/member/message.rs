//! The messages on a link. A frame is a 32-bit length, then a message in postcard's encoding.
//!
//! The type parameters stand for what only the driver understands. They default to `()` where a message does not use
//! them, which leaves its encoding the same.

use std::io;
use std::sync::Arc;

use aurora_page::{Geometry, Lsn, VolumeId};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::engine::feed::Update;
use crate::forwarding::admission::Admission;
use crate::forwarding::follower::OldestReadPoints;
use crate::forwarding::forwarder::{CommitReply, CommitRequest};
use crate::locks::forwarded::{HeldLocks, LockReply, LockRequest};

/// The frame size limit. It exceeds the largest MTR, and the largest write set that is sent in one message.
const FRAME_BYTES_MAX: usize = 1 << 30;

/// A process's role in a shared cluster. In a failover, the roles listed first are preferred as the next owner.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum MemberRole {
    /// A named instance that reads and writes.
    Writer,
    /// A named instance that only reads, unless it is promoted to be the owner.
    Replica,
    /// An anonymous process that reads and writes.
    #[default]
    Worker,
    /// An anonymous process that only reads. It never becomes the owner.
    Reader,
}

impl MemberRole {
    /// Returns the role's name for status reports.
    pub fn name(self) -> &'static str {
        match self {
            MemberRole::Writer => "writer",
            MemberRole::Replica => "replica",
            MemberRole::Worker => "worker",
            MemberRole::Reader => "reader",
        }
    }
}

/// How a process of a shared cluster runs. The kinds listed first make better owners, because all writes stop while the
/// owner is suspended.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum ProcessKind {
    /// An instance of `serve` that is meant to take writes.
    Server,
    /// A program without a terminal, such as a service.
    #[default]
    Background,
    /// A program that Ctrl-Z can suspend.
    Terminal,
    /// A prompt, a notebook or a single command.
    Interactive,
}

/// What a member says about itself when it joins.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct Profile {
    /// Its role.
    pub role: MemberRole,
    /// The promotion tier. Lower tiers are promoted first.
    pub tier: u8,
    /// How its process runs.
    pub kind: ProcessKind,
    /// A number that is equal in the forks of one program.
    pub opener: Option<u64>,
    /// Whether it was a member before this link, and so probably under the previous owner.
    pub is_returning: bool,
}

impl Profile {
    /// The sort key of the failover order.
    pub fn precedence(&self) -> (bool, MemberRole, u8, ProcessKind) {
        (self.is_interactive(), self.role, self.tier, self.kind)
    }

    /// Whether it stays the owner whoever joins. Names and tiers order a failover, but never start one.
    pub fn keeps_ownership(&self) -> bool {
        self.role != MemberRole::Worker && !self.is_interactive()
    }

    /// Whether its kind is [`ProcessKind::Interactive`].
    pub fn is_interactive(&self) -> bool {
        self.kind == ProcessKind::Interactive
    }
}

/// A member's first message on a link.
#[derive(Debug, Serialize, Deserialize)]
pub struct Hello<D> {
    /// A random id for the member, which stays the same when it reconnects.
    pub session: u64,
    /// What the owner's driver needs to know of the process.
    pub details: D,
    /// The member's previous state, if it is reconnecting.
    pub returning: Option<RejoinState>,
}

/// What a member had when its last link ended.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct RejoinState {
    /// The volume that it has followed.
    pub origin: VolumeId,
    /// The id that an owner has assigned to it.
    pub member_id: u32,
    /// The last LSN that it has applied.
    pub applied: Lsn,
    /// The locks of its transactions.
    pub held: HeldLocks,
}

/// The owner's first message on a link, as the `Ok` of a `Result`.
#[derive(Debug, Serialize, Deserialize)]
pub struct Welcome<D> {
    /// False if the owner opened the cluster exclusively, and so serves only readers.
    pub is_shared: bool,
    /// Whether the member is the one in the owner's process, which gets no feed.
    pub is_own: bool,
    /// The owner's name.
    pub owner: String,
    /// The member's id, which is 0 for a reader.
    pub member_id: u32,
    /// The member's name.
    pub name: String,
    /// The volume.
    pub origin: VolumeId,
    /// The sizes of its pages and segments.
    pub geometry: Geometry,
    /// Where the feed begins, and what the member keeps.
    pub admission: Admission,
    /// What the member's driver needs to know of the cluster.
    pub details: D,
}

/// Asks the owner to wait until an LSN is durable, and then to send the feed so far.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SyncRequest {
    /// The request's sequence number. The answer to a ticket also answers all earlier ones.
    pub ticket: u64,
    /// The LSN that must be durable.
    pub durable: Lsn,
    /// Whether the owner must first make sure that it has not been replaced [18].
    pub checks_epoch: bool,
}

/// What a member sends on its link.
#[derive(Debug, Serialize, Deserialize)]
pub enum ToOwner<S = ()> {
    /// Takes or releases locks.
    Lock(LockRequest),
    /// Commits, or asks about a commit.
    Commit(CommitRequest),
    /// Asks for the feed.
    Sync(SyncRequest),
    /// Reports the member's read points and its driver's status, and renews its lease.
    Report(OldestReadPoints, S),
}

/// What an owner sends on a link.
#[derive(Debug, Serialize, Deserialize)]
pub enum ToMember<E = (), N = ()> {
    /// The next change.
    Feed(Update),
    /// Announces the durable LSN. Also serves as the owner's heartbeat.
    Durable {
        /// The durable LSN.
        lsn: Lsn,
        /// The position. While the published counter equals it, the member has every acknowledged commit.
        position: u64,
        /// The newest sync that this message answers.
        ticket: u64,
    },
    /// The LSN that a sync waits for cannot become durable, because of this error.
    NotDurable(E),
    /// The owner could not confirm that its epoch is current. Holds the sync's ticket and the error.
    Unconfirmed(u64, E),
    /// Answers a lock request.
    Lock(LockReply),
    /// The outcome of the commit in this slot.
    Committed(u32, CommitReply<E>),
    /// Asks for the next rows of the spilled commit in this slot.
    SendRows(u32),
    /// A message from the owner's driver to the member's.
    Notice(N),
}

/// An encoded message with its length.
pub type Frame = Arc<Vec<u8>>;

/// Encodes a message.
#[inline(never)]
pub fn frame_of(message: &impl Serialize) -> io::Result<Frame> {
    let mut bytes = Vec::with_capacity(128);
    bytes.extend([0; 4]);
    postcard::to_io(message, &mut bytes).map_err(malformed)?;
    let length = bytes.len() - 4;
    check_length(length)?;
    bytes[..4].copy_from_slice(&(length as u32).to_le_bytes());
    Ok(Arc::new(bytes))
}

/// Decodes the bytes that follow a frame's length.
pub fn decode<T: DeserializeOwned>(bytes: &[u8]) -> io::Result<T> {
    match postcard::take_from_bytes(bytes).map_err(malformed)? {
        (message, []) => Ok(message),
        _ => Err(malformed("bytes after its end")),
    }
}

/// The error that ends a connection whose other end breaks the protocol.
pub fn malformed(fault: impl std::fmt::Display) -> io::Error {
    let text = format!("malformed message: {fault}");
    io::Error::new(io::ErrorKind::InvalidData, text)
}

/// Fails if a message of this length is too large for a frame.
pub fn check_length(length: usize) -> io::Result<()> {
    match length <= FRAME_BYTES_MAX {
        true => Ok(()),
        false => Err(malformed(format!("it has {length} bytes"))),
    }
}
