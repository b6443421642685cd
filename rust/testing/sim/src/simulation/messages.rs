//! The events of a run, and how messages appear in its trace.

use aurora_node::wire::{Report, Request};
use aurora_node::{Caller, Reply, ToNode};
use aurora_proto::NodeId;
use aurora_redo::PgBatch;
use aurora_store::Export;

use crate::backup::BackupEvent;
use crate::database::TaskId;
use crate::database::session::Response;
use crate::env::net::{Endpoint, InstanceId};

/// A scheduled event.
#[derive(Clone, Debug)]
pub enum Event {
    /// A message arrives at a node.
    ToNode {
        /// The node.
        node: NodeId,
        /// The instance to which replies are sent.
        from: Caller,
        /// The message.
        message: ToNode,
    },
    /// A request arrives at a storage server.
    ToServer {
        /// The server.
        machine: usize,
        /// Its boot count when the request was sent.
        boot: u64,
        /// The sender.
        from: Endpoint,
        /// The request.
        request: Request,
    },
    /// A server's report arrives at an instance.
    Report {
        /// The instance.
        to: InstanceId,
        /// The server's node.
        node: NodeId,
        /// A later report has a higher number.
        number: u64,
        /// The report.
        report: Box<Report>,
    },
    /// A message arrives at an instance.
    ToInstance(Reply),
    /// A machine writes its nodes' accepted entries to the WAL and syncs it.
    Sync {
        /// The machine.
        machine: usize,
        /// The machine's boot count. The event is ignored after a restart.
        boot: u64,
    },
    /// A machine starts.
    Boot {
        /// The machine.
        machine: usize,
    },
    /// An instance does its periodic work.
    Tick(InstanceId),
    /// A machine runs gossip, corruption repair and compaction.
    Maintenance {
        /// The machine.
        machine: usize,
        /// The machine's boot count. The event is ignored after a restart.
        boot: u64,
    },
    /// A client's wait is over.
    Wake {
        /// The client.
        task: TaskId,
        /// Identifies the wait.
        ticket: u64,
        /// The outcome of the wait.
        response: Response,
    },
    /// The retry timer of the read with this id fires. If the read is still unanswered, it goes to another copy.
    RetryRead(u64),
    /// The retry timer of the blob upload with this id fires. The blob is resent to copies that have not acknowledged
    /// it.
    RetryBlobUpload(u64),
    /// The transient fault with this id ends.
    FaultEnds(u64),
    /// The replica with this index polls for redo.
    Follow(InstanceId, usize),
    /// An event of the backup simulation.
    Backup(BackupEvent),
    /// A control tick of a managed run.
    ControlTick,
    /// A random fault is injected.
    InjectFault,
    /// The periodic checkers run.
    Check,
}

impl Event {
    /// The message for a node that it delivers.
    pub(crate) fn message(&self) -> Option<&ToNode> {
        match self {
            Event::ToNode { message, .. }
            | Event::ToServer {
                request: Request::Message { message, .. },
                ..
            } => Some(message),
            _ => None,
        }
    }
}

/// Describes a request for the trace.
pub(crate) fn request_name(request: &Request) -> String {
    match request {
        Request::Message { message, .. } => name(message),
        Request::Heartbeat { .. } => "heartbeat".into(),
        Request::Configure(it) => format!("configure v{} e{}", it.version, it.epoch),
        Request::Review(it) => format!("review v{} e{}", it.version, it.epoch),
        Request::Assign { identity, .. } => format!("assign incarnation {}", identity.incarnation),
        other => format!("{other:?}"),
    }
}

/// Returns the size of the records and pages in a message.
pub(crate) fn payload_bytes(message: &ToNode) -> u64 {
    let (batch, exports): (&PgBatch, &[Export]) = match message {
        ToNode::Batch(batch) => (batch, &[]),
        ToNode::Answer(_, answer) => (&answer.batch, &[]),
        ToNode::Hydrate { answer, pages, .. } => (&answer.batch, &pages.exports),
        ToNode::Replicate { batch, pages, .. } => (batch, &pages.exports),
        ToNode::PutBlob { blob, .. } => {
            return blob.pages.iter().map(|page| page.len() as u64).sum();
        }
        _ => return 0,
    };
    let mut packed = Vec::new();
    batch.encode_into(&mut packed);
    packed.len() as u64 + page_bytes(exports)
}

/// Returns the size of the images and records of pages.
pub(crate) fn page_bytes(exports: &[Export]) -> u64 {
    let chains = || exports.iter().flat_map(|export| &export.chains);
    let images = chains()
        .flat_map(|chain| &chain.images)
        .map(|image| image.sealed.len());
    let records = chains()
        .flat_map(|chain| &chain.records)
        .map(|record| record.op.len());
    images.chain(records).sum::<usize>() as u64
}

/// Describes a message for the trace.
pub(crate) fn name(message: &ToNode) -> String {
    match message {
        ToNode::Batch(batch) => {
            format!("batch {} ..{} e{}", batch.pg, batch.last_lsn(), batch.epoch)
        }
        ToNode::Summary(summary) => format!(
            "summary {} scl {} from {}",
            summary.pg, summary.scl, summary.node
        ),
        ToNode::Ask { asker, ask, .. } => format!(
            "{asker} asks {} {}..{}",
            ask.pg, ask.gap.after, ask.gap.upto
        ),
        ToNode::Answer(_, answer) => {
            format!("answer {} ..{}", answer.batch.pg, answer.complete_to)
        }
        ToNode::Hydrate { answer, .. } => {
            format!("hydrate {} ..{}", answer.batch.pg, answer.complete_to)
        }
        ToNode::Fence { pg, epoch, .. } => format!("fence {pg} e{epoch}"),
        ToNode::Give { job, epoch, .. } => format!(
            "give {} to {} {}..{} e{epoch}",
            job.pg, job.to, job.after, job.upto
        ),
        ToNode::Replicate { job, batch, .. } => {
            let count = batch.records.len();
            format!(
                "replicate {} {}..{} with {count} records e{}",
                job.pg, job.after, job.upto, batch.epoch
            )
        }
        ToNode::Install { epoch, history, .. } => format!("install e{epoch} {history}"),
        ToNode::PutBlob { blob, epoch } => {
            format!("blob {} of {} e{epoch}", blob.id, blob.pg)
        }
        ToNode::WantBlob { asker, blob, .. } => format!("{asker} wants blob {blob}"),
        ToNode::WantPages { asker, request } => format!("{asker} wants {request:?}"),
        ToNode::Compare { asker, .. } => format!("compare for {asker}"),
        ToNode::Compared {
            witness, mismatch, ..
        } => format!("compared by {witness}: {mismatch:?}"),
        ToNode::Patch { request, .. } => format!("patch {request:?}"),
        ToNode::Read { page, point, .. } => format!("read page {page} at {}", point.at),
        ToNode::Scan { pages, point, .. } => format!("scan pages {pages:?} at {}", point.at),
        ToNode::FindCommit { query, .. } => format!("find {query:?}"),
        ToNode::Confirm { read } => format!("confirm {read}"),
        ToNode::Settle { round, vdl, .. } => format!("settle round {round} at {vdl}"),
        ToNode::Skip { pg, upto, last, .. } => format!("skip {pg} to {upto}, last {last}"),
        ToNode::Release { epoch, upto, .. } => format!("release to {upto} e{epoch}"),
    }
}
