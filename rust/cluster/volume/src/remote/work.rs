//! Requests for the worker threads of a storage server. `storage_node` runs them.

use std::time::{Duration, Instant};

use aurora_node::wire::{self, Called};
use aurora_node::{Blob, Seed};
use aurora_os::error::{Error, Result};
use aurora_page::Lsn;
use aurora_proto::Manifest;
use aurora_redo::{BlobId, History, PgId};
use aurora_store::{CommitPoint, Export, NodeFile};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::abandoned_pages::PartRequest;
use crate::node::condition::DiskFault;
use crate::remote::client::Route;
pub use crate::remote::endpoint::Lane;
use crate::remote::{Remote, TICK};

/// A request is repeated after this long, because it may have been lost. The pause then grows, because the node
/// may just be slow.
const REPEAT_AFTER: Duration = Duration::from_secs(5);
const WORK_LIMIT: Duration = Duration::from_secs(300);

/// A request to a storage server's worker threads. The reply is a `Result` with the value that the variant documents
/// (otherwise `()`), or the node's error text.
#[derive(Debug, Serialize, Deserialize)]
pub enum Work {
    /// Runs a share of a scan. The request and the whole reply have the types of `aurora-instance`.
    Scan {
        /// The epoch and SCLs that the node must have: for the pages' groups, and for those that may hold overflow
        /// values.
        state: RequiredState,
        /// For each extent, an LSN after which none of its pages has changed up to the read point. The node uses it to
        /// validate its cache.
        changed: Vec<Lsn>,
        /// The encoded request.
        request: Bytes,
    },
    /// Reads the log records in an LSN range, for a backup. Returns them, and the LSN up to which they are complete.
    Records {
        /// The epoch and SCLs that the node must have.
        state: RequiredState,
        /// The bounds of the LSN range.
        range: (Lsn, Lsn),
        /// The timelines that are retained.
        histories: Vec<History>,
        /// The size limit of the result.
        max_bytes: u64,
    },
    /// Flushes the node and pins its current layer files, so that they stay readable despite compaction. `pin` is the
    /// id of the pinned set. Returns [`PinnedLayerList`].
    PinLayers {
        /// The epoch and SCLs that the node must have.
        state: RequiredState,
        /// The id of the pinned set.
        pin: u64,
    },
    /// Reads a byte range of a layer file in the pinned set `pin`. Returns [`Bytes`].
    Read {
        /// The id of the pinned set.
        pin: u64,
        /// The layer file.
        layer: usize,
        /// The position in the file, in bytes.
        offset: u64,
        /// The number of bytes.
        length: u32,
    },
    /// Releases the pinned set of layer files with this id.
    UnpinLayers(u64),
    /// Verifies a blob's digest, and returns its file as [`Bytes`].
    Blob {
        /// The blob's id.
        blob: BlobId,
    },
    /// Notifies the node that a block of one of its layers has failed its checksum.
    ReportCorruption {
        /// The layer file.
        layer: String,
        /// The position in the file, in bytes.
        offset: u64,
    },
    /// Writes a piece of a file to a new node, for a restore or a clone.
    Put {
        /// The file.
        file: NodeFile,
        /// The position in the file, in bytes.
        offset: u64,
        /// The piece.
        bytes: Bytes,
    },
    /// Installs the files sent by `Put` as the node's data.
    Adopt(Seed),
    /// Erases the node, because its cluster is dropped.
    Erase,
    /// Starts, renews or ends an injected disk fault. `version` holds the writer's instance id and its count of fault
    /// changes, which orders the requests.
    DiskFault {
        /// Orders the requests.
        version: (u64, u64),
        /// The fault, or `None` to end it.
        fault: Option<DiskFault>,
    },
    /// Injects corruption into a sector of one of the node's layers. Returns its location as `Option<Corruption>`.
    Corrupt,
    /// Drops the pages of the one protection group in `state`, if no retained version uses it. Returns whether it is
    /// unused.
    Vacate {
        /// The epoch and SCLs that the node must have.
        state: RequiredState,
        /// The timelines that are retained.
        histories: Vec<History>,
        /// The GC horizon.
        floor: Lsn,
    },
    /// Deletes blobs that no record will ever refer to.
    DiscardBlobs(Vec<BlobId>),
    /// Stores a copy of a manifest that is committed in etcd on the node's disk.
    StoreManifest(Box<Manifest>),
    /// Returns the node's copy of the manifest and its epochs, as a `Testimony`. With `promise`, the node first
    /// promises that epoch.
    ReportManifest {
        /// The epoch to promise first.
        promise: Option<u64>,
    },
    /// Reads a part of a backfill. Returns it as an [`Export`], and the bytes that were examined.
    ExportAbandoned(RequiredState, PartRequest),
    /// Stores such a part, unless the node lacks some of its blobs. Returns their ids.
    ImportAbandoned(RequiredState, Export),
    /// Reads a blob of a group. Returns a [`Blob`].
    BlobPages(PgId, BlobId),
    /// Stores a blob, which is not garbage collected during the epoch.
    StoreBlob(RequiredState, Blob),
}

/// The preconditions of a request: the epoch that the node must have installed, and its minimum SCL in some groups
/// [21].
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct RequiredState {
    /// The volume epoch.
    pub epoch: u64,
    /// The minimum SCL of each group.
    pub groups: Vec<(PgId, Lsn)>,
}

/// Describes the files that [`Work::PinLayers`] has pinned. `layers` holds each layer's file name and length.
#[derive(Debug, Serialize, Deserialize)]
pub struct PinnedLayerList {
    /// The file name and length of each layer.
    pub layers: Vec<(String, u64)>,
    /// The node's blobs.
    pub blobs: Vec<BlobId>,
    /// The GC horizon.
    pub floor: Lsn,
    /// The last commit at or below the horizon, if it is known.
    pub floor_commit: Option<CommitPoint>,
}

/// Bytes that are serialized in one piece, not as a sequence of numbers.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Bytes(#[serde(with = "aurora_page::wire::bytes")] pub Vec<u8>);

impl Bytes {
    /// Encodes a value.
    pub fn of(value: &impl Serialize) -> Result<Bytes> {
        let encoded = postcard::to_stdvec(value);
        encoded.map(Bytes).map_err(Error::corrupt)
    }
}

impl Work {
    /// Encodes the request for the wire.
    pub fn encode(&self) -> Result<Vec<u8>> {
        wire::encode(self, Vec::new()).map_err(Error::corrupt)
    }
}

/// Decodes the reply to a [`Work`] request. Returns `None` if the node declined it, in which case another node may be
/// asked.
pub fn result_of<T: DeserializeOwned>(called: &Called) -> Option<Result<T, String>> {
    match called {
        Called::Done(bytes) => Some(wire::decode(bytes).unwrap_or_else(|it| Err(it.to_string()))),
        Called::Refused => None,
    }
}

impl Remote {
    /// Runs a request on one node, and waits for the result.
    pub fn work<T: DeserializeOwned>(&self, node: &Route, work: &Work) -> Result<T> {
        let done = self.work_on_nodes(std::slice::from_ref(node), work)?.pop();
        done.ok_or_else(|| self.unavailable("no node was asked"))
    }

    /// Runs a request on several nodes concurrently. Fails if any of them fails.
    pub(crate) fn work_on_nodes<T: DeserializeOwned>(
        &self,
        nodes: &[Route],
        work: &Work,
    ) -> Result<Vec<T>> {
        let (call, mut exchange, begun) = (work.encode()?, self.client.exchange(), Instant::now());
        let mut results: Vec<Option<T>> = nodes.iter().map(|_| None).collect();
        let failed = |at: usize, fault: &str| {
            let address = &nodes[at].endpoint.address;
            self.unavailable(format!("the node at {address} {fault}"))
        };
        // Never resend these requests, which are not idempotent. A duplicate would be rejected, possibly before the
        // original is answered.
        let is_repeatable = !matches!(work, Work::Adopt(_) | Work::Erase | Work::Corrupt);
        let mut sent = None::<Instant>;
        while results.iter().any(Option::is_none) {
            let is_late = |sent: Instant| sent.elapsed() >= REPEAT_AFTER + (sent - begun);
            let is_due = match sent {
                // A link drops what it gets before it is connected, and the log lane, which has the heartbeats, may
                // connect first.
                None => nodes.iter().all(|it| it.is_up(Lane::Bulk)),
                Some(sent) => is_repeatable && is_late(sent),
            };
            for at in (0..nodes.len()).filter(|at| results[*at].is_none()) {
                let (route, link) = (&nodes[at], nodes[at].endpoint.link(Lane::Bulk));
                // Ignore missing heartbeats during a non-idempotent request, because it blocks the whole server.
                let is_unresponsive =
                    is_repeatable && route.endpoint.report(self.silent_after).is_none();
                if is_unresponsive
                    || route.endpoint.fault().is_some()
                    || begun.elapsed() > WORK_LIMIT
                {
                    return Err(failed(at, "does not answer; check it and the network"));
                }
                if is_due && (sent.is_none() || link.is_idle()) {
                    exchange.send(route, call.clone(), at);
                }
            }
            sent = is_due.then(Instant::now).or(sent);
            if let Some((at, called)) = exchange.next(TICK) {
                let refused = || failed(at, "has changed meanwhile, or is overloaded; try again");
                let result = result_of(&called).ok_or_else(refused)?;
                results[at] = Some(result.map_err(|it| failed(at, &format!("has failed: {it}")))?);
            }
            if self.is_closing() {
                return Err(Error::Closed);
            }
        }
        Ok(results.into_iter().flatten().collect())
    }

    /// Sends a request without waiting for its reply.
    pub fn send_without_reply(&self, node: &Route, work: &Work) {
        if let Ok(call) = work.encode() {
            self.client.exchange().send(node, call, ());
        }
    }
}
