//! Messages between instances and storage nodes, and between nodes.

use std::collections::BTreeSet;
use std::sync::Arc;

use aurora_page::{Lsn, Page, PageId};
use aurora_proto::{Ack, Answer, Ask, Inventory, Job, NodeId, Summary};
use aurora_redo::{BlobId, History, Op, PgBatch, PgId, Record};
use aurora_store::{CommitPoint, Export, LogError, NodeStore, ScanPage, StoreError};
use bytes::Bytes;
use serde::{Deserialize, Serialize};
use thiserror::Error;

use crate::codec;
use crate::comparison::{Mismatch, PartDigest, PartId};

/// Who gets the answer to a request. Nodes return it unchanged, also when they pass the request on.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Caller {
    /// The instance.
    pub instance: u64,
    /// How often it had dropped copies when it asked. An answer from before a drop does not count for that copy [20].
    pub stamp: u64,
}

/// The sealed pages of a bulk load.
#[derive(Debug, Serialize, Deserialize)]
pub struct Blob {
    /// Their name.
    pub id: BlobId,
    /// The group of all of them.
    pub pg: PgId,
    /// Their bytes.
    #[serde(with = "codec::byte_strings")]
    pub pages: Vec<Bytes>,
}

/// One part of a group's pages, for a copy that lacks records which were garbage collected.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Pages {
    /// Where this part begins; `None` for the first part.
    pub resume: Option<PageId>,
    /// The pages, ascending.
    #[serde(with = "codec::shared")]
    pub exports: Arc<Vec<Export>>,
    /// They lack no record up to this durable LSN. In a long transfer it lies far above the end of the range.
    pub complete_to: Lsn,
    /// Whether the receiver has stored them. See [`Out::Again`].
    #[serde(skip)]
    pub is_stored: bool,
    /// The digest of the stored pages, if a second peer has to confirm them.
    #[serde(skip)]
    pub digest: Option<Arc<PartDigest>>,
}

impl Pages {
    /// Where the next part begins; `None` after the last part.
    pub fn next(&self) -> Option<PageId> {
        self.exports.last()?.next
    }
}

/// Some pages of one group, which replace a corrupt part of a copy.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PageRequest {
    /// The group.
    pub pg: PgId,
    /// The epoch that the peer must have installed.
    pub epoch: u64,
    /// The peer must be complete up to here, or the corrupt copy would forget what it has acknowledged.
    pub need: Lsn,
    /// The first page and the last.
    pub pages: (PageId, PageId),
}

/// The state of the volume that a read asks for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReadPoint {
    /// The read point.
    pub at: Lsn,
    /// A copy that is not complete up to this LSN refuses the read [21].
    pub need: Lsn,
    /// A node that has installed another epoch refuses it too.
    pub epoch: u64,
}

/// A question about the commits of a timeline.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum CommitQuery {
    /// The newest commit at or before a time, in microseconds since 1970.
    AtTime(i64),
    /// The newest commit at or below an LSN.
    AtLsn(Lsn),
    /// The oldest commit.
    Oldest,
}

impl CommitQuery {
    /// The answer of one node, which knows the commits that end in its own groups.
    pub fn ask(
        self,
        store: &NodeStore,
        history: &History,
    ) -> Result<Option<CommitPoint>, StoreError> {
        match self {
            CommitQuery::AtTime(time_us) => store.lsn_at(time_us, history),
            CommitQuery::AtLsn(lsn) => store.commit_at(lsn, history),
            CommitQuery::Oldest => store.oldest_commit(history),
        }
    }

    /// Combines the answers of several nodes.
    pub fn best(self, answers: impl IntoIterator<Item = CommitPoint>) -> Option<CommitPoint> {
        match self {
            CommitQuery::Oldest => answers.into_iter().min_by_key(|commit| commit.lsn),
            _ => answers.into_iter().max_by_key(|commit| commit.lsn),
        }
    }
}

/// A message to a storage node.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum ToNode {
    /// Records from the writer.
    Batch(#[serde(with = "codec::shared")] Arc<PgBatch>),
    /// What a peer has.
    Summary(Summary),
    /// A peer asks for records.
    Ask {
        /// The peer.
        asker: NodeId,
        /// What it lacks.
        ask: Ask,
        /// It wants pages, from this one on. Otherwise it gets pages only if the records were garbage collected.
        resume: Option<PageId>,
    },
    /// The records that were asked for, and their sender.
    Answer(NodeId, Answer),
    /// Pages instead, because the records were garbage collected.
    Hydrate {
        /// The sender.
        source: NodeId,
        /// The range that the transfer completes. Only the last part has records.
        answer: Answer,
        /// One part of the pages.
        pages: Pages,
    },
    /// Promise this epoch, and answer with an inventory.
    Fence {
        /// The group whose copy is meant.
        pg: PgId,
        /// The epoch.
        epoch: u64,
        /// The timeline of the manifest that is being recovered.
        #[serde(with = "codec::shared")]
        history: Arc<History>,
        /// The incarnation of the node that is meant.
        incarnation: u64,
        /// The node has that timeline up to here, although its copies have followed another one since.
        recalled: Lsn,
    },
    /// Send `job.to` what it lacks, under the fence of a recovery.
    Give {
        /// What, and to whom.
        job: Job,
        /// The epoch of the fence.
        epoch: u64,
        /// The next part of a transfer of pages that has begun.
        resume: Option<PageId>,
    },
    /// The data of such a job.
    Replicate {
        /// The job, or the part of it that the records cover.
        job: Job,
        /// Its records.
        #[serde(with = "codec::shared")]
        batch: Arc<PgBatch>,
        /// One part of its pages.
        pages: Pages,
    },
    /// An epoch and its timeline, from a manifest that was written. A node that has it already answers with
    /// acknowledgements.
    Install {
        /// The epoch.
        epoch: u64,
        /// Its timeline.
        #[serde(with = "codec::shared")]
        history: Arc<History>,
        /// The incarnation that `recalled` speaks of.
        incarnation: u64,
        /// As in a fence, which may not have reached the node.
        recalled: Lsn,
        /// Groups of which the node holds a copy.
        pgs: Vec<PgId>,
    },
    /// Store a blob.
    PutBlob {
        /// The blob.
        #[serde(with = "codec::shared")]
        blob: Arc<Blob>,
        /// The sender's epoch. The blob is not garbage collected during it.
        epoch: u64,
    },
    /// A peer lacks a blob.
    WantBlob {
        /// The peer.
        asker: NodeId,
        /// The group of its pages.
        pg: PgId,
        /// The blob.
        blob: BlobId,
    },
    /// Send a page.
    Read {
        /// The number that the answer repeats.
        read: u64,
        /// The page.
        page: PageId,
        /// Its version.
        point: ReadPoint,
    },
    /// Send pages of one group for a scan.
    Scan {
        /// The number that the answer repeats.
        read: u64,
        /// The pages.
        pages: Vec<PageId>,
        /// Their version.
        point: ReadPoint,
    },
    /// Look up a commit.
    FindCommit {
        /// The number that the answer repeats.
        read: u64,
        /// Which commit.
        query: CommitQuery,
        /// The timeline to search.
        #[serde(with = "codec::shared")]
        history: Arc<History>,
        /// The epoch that the node must have installed.
        epoch: u64,
        /// How far it must have a group for its answer to cover that group [21].
        needs: Vec<(PgId, Lsn)>,
    },
    /// Tell the highest epoch that was promised.
    Confirm {
        /// The number that the answer repeats.
        read: u64,
    },
    /// Write down a VDL, before log-only copies drop or skip what lies below it.
    Settle {
        /// The epoch that the node must have installed.
        epoch: u64,
        /// The number that the answer repeats.
        round: u64,
        /// The VDL.
        vdl: Lsn,
        /// The ends of the ranges that are to be skipped.
        ends: Vec<(PgId, Lsn)>,
    },
    /// For a log-only copy: count as having a group up to an LSN, and acknowledge that.
    Skip {
        /// The epoch that the node must have installed.
        epoch: u64,
        /// The VDL that the full copies have written down.
        vdl: Lsn,
        /// The group.
        pg: PgId,
        /// The LSN.
        upto: Lsn,
        /// The group's last record up to there.
        last: Lsn,
    },
    /// For a log-only node: drop the layers that all full copies have.
    Release {
        /// The epoch that the node must have installed.
        epoch: u64,
        /// The VDL that the full copies have written down.
        vdl: Lsn,
        /// They have everything up to here.
        upto: Lsn,
        /// The timelines that are kept.
        histories: Vec<History>,
    },
    /// A peer has a corrupt part.
    WantPages {
        /// The peer.
        asker: NodeId,
        /// What it needs.
        request: PageRequest,
    },
    /// The first of those pages.
    Patch {
        /// The request.
        request: PageRequest,
        /// The pages.
        pages: Pages,
    },
    /// A peer has received pages from another node, and asks whether this node has the same.
    Compare {
        /// The peer.
        asker: NodeId,
        /// The checksums of the peer's pages.
        #[serde(with = "codec::shared")]
        digest: Arc<PartDigest>,
        /// An earlier witness's objection. Only a node that can read that page or blob answers.
        dispute: Option<Mismatch>,
    },
    /// The answer to [`ToNode::Compare`].
    Compared {
        /// The sender.
        witness: NodeId,
        /// The part that was compared.
        part: PartId,
        /// The first difference.
        mismatch: Option<Mismatch>,
    },
}

impl ToNode {
    /// The records and the pages that it brings.
    pub fn data(&self) -> (&[Record], &[Export]) {
        match self {
            ToNode::Batch(batch) => (&batch.records, &[]),
            ToNode::Answer(_, answer) => (&answer.batch.records, &[]),
            ToNode::Hydrate { answer, pages, .. } => (&answer.batch.records, &pages.exports),
            ToNode::Replicate { batch, pages, .. } => (&batch.records, &pages.exports),
            ToNode::Patch { pages, .. } => (&[], &pages.exports),
            _ => (&[], &[]),
        }
    }

    /// The blobs that those refer to.
    pub fn blobs(&self) -> BTreeSet<BlobId> {
        let (records, exports) = self.data();
        referred_to(records, exports)
    }
}

/// The blobs that records and pages refer to.
pub fn referred_to(records: &[Record], exports: &[Export]) -> BTreeSet<BlobId> {
    let referred = records.iter().filter_map(|record| Op::blob_in(&record.op));
    let exported = exports.iter().flat_map(|export| &export.blobs).copied();
    referred.chain(exported).collect()
}

/// Why a node does not answer a read.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum NoPage {
    /// That version was garbage collected.
    TooOld,
    /// The copy is incomplete or of another epoch. It may serve the read later.
    NotReady,
    /// The copy cannot be read.
    Unreadable,
}

/// A page for a scan, or why there is none.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Scanned(
    pub PageId,
    #[serde(with = "codec::scan_page")] pub Result<Arc<ScanPage>, NoPage>,
);

/// A message to an instance.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum ToInstance {
    /// How far a copy is complete.
    Ack(Ack),
    /// The answer to a fence.
    Inventory {
        /// What the copy has.
        inventory: Inventory,
        /// For a log-only copy: it may have dropped the records up to here.
        released: Option<Lsn>,
        /// See [`Node::is_doubtful`](crate::Node::is_doubtful).
        is_doubtful: bool,
    },
    /// The node has promised a later epoch.
    Stale {
        /// That epoch.
        epoch: u64,
    },
    /// The node has installed an epoch.
    Installed {
        /// The epoch.
        epoch: u64,
    },
    /// The node has not installed the sender's epoch yet.
    NotInstalled,
    /// A blob is on disk.
    BlobStored {
        /// The blob.
        blob: BlobId,
    },
    /// The answer to a read.
    Page {
        /// The number of the request.
        read: u64,
        /// The page.
        #[serde(with = "codec::page")]
        page: Result<Arc<Page>, NoPage>,
    },
    /// The answer to a scan.
    Scanned {
        /// The number of the request.
        read: u64,
        /// The pages.
        pages: Vec<Scanned>,
    },
    /// The answer to a search for a commit.
    Commit {
        /// The number of the request.
        read: u64,
        /// What the node knows.
        found: Result<FoundCommit, NoPage>,
    },
    /// The answer to [`ToNode::Confirm`].
    Promised {
        /// The number of the request.
        read: u64,
        /// The epoch.
        epoch: u64,
    },
    /// The answer to [`ToNode::Settle`].
    Settled {
        /// The epoch of the request.
        epoch: u64,
        /// Its number.
        round: u64,
        /// From a full copy, the last record of each range where it knows that. From a log-only copy, what it has
        /// dropped.
        lasts: Vec<(PgId, Lsn)>,
    },
}

impl ToInstance {
    /// The number of the request, if this answers one that has a number.
    pub fn read(&self) -> Option<u64> {
        match self {
            ToInstance::Page { read, .. }
            | ToInstance::Scanned { read, .. }
            | ToInstance::Commit { read, .. }
            | ToInstance::Promised { read, .. } => Some(*read),
            _ => None,
        }
    }
}

/// One node's part of a search for a commit.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct FoundCommit {
    /// The best of the commits that end in its groups.
    pub commit: Option<CommitPoint>,
    /// Those of the groups asked for that it has as far as needed.
    pub complete: Vec<PgId>,
}

/// A message to an instance, with its sender.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Reply {
    /// Who asked.
    pub to: Caller,
    /// The node that answers.
    pub node: NodeId,
    /// Its incarnation, so that a late answer never counts for a node that was rebuilt [20].
    pub incarnation: u64,
    /// The answer.
    pub message: ToInstance,
}

/// A failure of a host's disk.
#[derive(Debug, Error)]
pub enum HostError {
    /// Of the WAL.
    #[error(transparent)]
    Wal(#[from] LogError),
    /// Of a page store.
    #[error(transparent)]
    Store(#[from] StoreError),
}

/// What a host asks its driver to do.
#[derive(Debug)]
pub enum Out {
    /// Send an answer to an instance.
    Reply(Reply),
    /// Send a message to another node.
    Peer {
        /// The node.
        to: NodeId,
        /// The instance that gets any answer.
        from: Caller,
        /// The message.
        message: ToNode,
    },
    /// A task has stored what a message needs. Give the host that message again, before any garbage collection.
    Again(ToNode),
    /// A sender has broken the protocol, or two copies differ.
    Violation(String),
    /// A write has failed. After a failure of the WAL the host must answer nothing more, and start again from its disk.
    Failed(HostError),
    /// The node cannot read what a peer needs.
    Unreadable(StoreError),
    /// The node does not give or take the data of a transfer, for this reason.
    Refused(String),
    /// Something that is worth a line in a trace.
    Note(String),
}

impl Out {
    /// Removes the message that a node has just put out for a peer.
    pub fn take_for_peer(outs: &mut Vec<Out>) -> Option<ToNode> {
        match outs.pop_if(|out| matches!(out, Out::Peer { .. })) {
            Some(Out::Peer { message, .. }) => Some(message),
            _ => None,
        }
    }

    /// Removes the [`Out::Again`] that a task has just put out.
    pub fn take_again(outs: &mut Vec<Out>) -> Option<ToNode> {
        match outs.pop_if(|out| matches!(out, Out::Again(_))) {
            Some(Out::Again(message)) => Some(message),
            _ => None,
        }
    }
}
