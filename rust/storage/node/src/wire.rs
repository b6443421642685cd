//! The frames of a connection to a storage server, and their encoding.
//!
//! A connection begins with a [`Hello`] in each direction. After that the client sends [`Request`]s and the server
//! sends [`Response`]s. Every frame is encoded with postcard.

use std::sync::Arc;

use aurora_page::Lsn;
use aurora_proto::{ClusterId, Manifest, NodeId};
use aurora_redo::PgId;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use thiserror::Error;

use crate::codec;
use crate::message::{Caller, Reply, ToNode};
use crate::space::DiskUsage;

/// The version of the frames. Peers must have the same one.
pub const VERSION: u32 = 13;

/// The first frame. Its encoding is the same in every version.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Hello {
    /// The sender's [`VERSION`].
    pub version: u32,
    /// The name of the sender's cluster.
    pub cluster: String,
    /// Set by an instance on the one connection that should get the answers which other nodes cause.
    pub instance: Option<u64>,
}

/// The place of a storage server in a volume.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Identity {
    /// The volume's cluster.
    pub cluster: ClusterId,
    /// The node.
    pub node: NodeId,
    /// Its incarnation.
    pub incarnation: u64,
}

impl Identity {
    /// The identity of a node of a manifest.
    pub fn of(manifest: &Manifest, node: NodeId) -> Option<Identity> {
        Some(Identity {
            cluster: manifest.cluster,
            node,
            incarnation: manifest.node(node)?.incarnation,
        })
    }
}

/// A frame to a storage server.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Request {
    /// A message of the storage protocol. A server with another identity drops it.
    Message {
        /// The node that is meant.
        to: Identity,
        /// Who gets the answer.
        from: Caller,
        /// The message.
        message: ToNode,
    },
    /// Asks for a [`Report`].
    Heartbeat {
        /// Set by a writer.
        writer: Option<WriterState>,
    },
    /// The present manifest. It names the node's peers and what garbage collection must keep.
    Configure(#[serde(with = "codec::shared")] Arc<Manifest>),
    /// Erases the server's data, and makes it an empty node of a volume. The answer is a [`Report`].
    Assign {
        /// The identity that the sender saw. A server that has another one by now refuses.
        replaces: Option<Identity>,
        /// The new identity.
        identity: Identity,
        /// The volume. A server that has promised a later epoch refuses.
        #[serde(with = "codec::shared")]
        manifest: Arc<Manifest>,
    },
    /// A request for the server's worker threads: a part of a query, of a backup or of a restore. The answer comes on
    /// the same connection.
    Call {
        /// The node that is meant.
        to: Identity,
        /// The number that the answer repeats.
        id: u64,
        /// The encoded request.
        #[serde(with = "aurora_page::wire::bytes")]
        work: Vec<u8>,
    },
    /// For a node that has crashed: see [`Node::vouch`](crate::Node::vouch).
    Vouch {
        /// The [`Report::crashed`] that the writer saw before it took `ends`.
        crashed: u64,
        /// The writer's epoch.
        epoch: u64,
        /// The newest record of each of the node's groups, ascending by group.
        ends: Vec<(PgId, Lsn)>,
    },
    /// The present manifest, for a node that was replaced: it may hold commits that a recovery has missed.
    Review(#[serde(with = "codec::shared")] Arc<Manifest>),
    /// Nobody waits any more for the [`Request::Call`] of this connection with this number. A part of a query then
    /// stops.
    Cancel(u64),
}

/// What a writer tells its nodes with each heartbeat.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct WriterState {
    /// Its cluster.
    pub cluster: ClusterId,
    /// Its epoch.
    pub epoch: u64,
    /// Its VDL.
    pub vdl: Lsn,
    /// Each node's limit on the I/O of compaction and scrubbing.
    pub background_bytes_per_s: u64,
    /// Each node's limit on the rate at which it refills its copies.
    pub refill_bytes_per_s: u64,
}

/// The answer to a [`Request::Call`].
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Called {
    /// The encoded result.
    Done(#[serde(with = "aurora_page::wire::bytes")] Vec<u8>),
    /// The server is not that node, or its queue is full.
    Refused,
}

/// The state of a storage server.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Report {
    /// Its Availability Zone.
    pub zone: String,
    /// Its place in a volume. `None` for a spare, and for a node that has lost its files.
    pub identity: Option<Identity>,
    /// The highest epoch that it has promised.
    pub promised: u64,
    /// The version of the manifest that it has; 0 for none.
    pub manifest_version: u64,
    /// The newest version that it has ever had, also before a restart.
    pub seen_version: u64,
    /// Why it answers no messages for now, such as a full disk.
    pub failure: Option<String>,
    /// Whether it has corruption that it cannot repair from its peers.
    pub is_corrupt: bool,
    /// The corrupt parts that it has repaired since it was opened.
    pub repaired: u64,
    /// What it stores, as of its last count.
    pub size: Size,
    /// While it may lack records that it acknowledged before a crash: a number that differs after each start.
    pub crashed: Option<u64>,
    /// The first LSN of the newest timeline's last interval that it has compared its records with.
    pub reviewed: Lsn,
    /// The folders in which it keeps records that a recovery has missed.
    pub discarded: Vec<String>,
}

impl Report {
    /// Whether its node has seen a later epoch or version of a manifest.
    pub fn is_ahead_of(&self, manifest: &Manifest) -> bool {
        let is_own = (self.identity).is_some_and(|it| it.cluster == manifest.cluster);
        is_own && (self.promised > manifest.epoch || self.seen_version > manifest.version)
    }
}

/// What a storage server stores.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Size {
    /// Bytes of its layers and blobs, and of records that are not yet in layers.
    pub bytes: u64,
    /// The number of its layers.
    pub layers: u64,
    /// The part of its bytes that only past versions need. `None` before the first estimate.
    pub history_share: Option<f64>,
    /// The writer shrinks the backtrack window by this, before the disk fills.
    pub disk: Option<DiskUsage>,
}

/// A frame from a storage server.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Response {
    /// An answer of the storage protocol.
    Reply(Reply),
    /// The server's state.
    Report(Report),
    /// The answer to the call with this number.
    Called(u64, Called),
}

/// A frame that cannot be encoded or decoded.
#[derive(Debug, Error)]
#[error("invalid frame: {0}")]
pub struct FrameError(String);

/// Appends the encoding of a frame to `out`.
pub fn encode(frame: &impl Serialize, out: Vec<u8>) -> Result<Vec<u8>, FrameError> {
    postcard::to_extend(frame, out).map_err(|error| FrameError(error.to_string()))
}

/// Appends the bytes that make a [`Request::Message`] when the encoding of its message follows them.
///
/// A message for six nodes is then encoded only once.
pub fn encode_envelope(to: Identity, from: Caller, out: Vec<u8>) -> Result<Vec<u8>, FrameError> {
    const MESSAGE_VARIANT: u32 = 0;
    encode(&(MESSAGE_VARIANT, to, from), out)
}

/// Decodes a frame, which must use all of the bytes.
pub fn decode<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, FrameError> {
    match postcard::take_from_bytes(bytes) {
        Ok((frame, [])) => Ok(frame),
        Ok((_, rest)) => Err(FrameError(format!("{} bytes follow its end", rest.len()))),
        Err(error) => Err(FrameError(error.to_string())),
    }
}
