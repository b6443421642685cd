//! The messages between nodes in the writer's process. A delivery is a call, so its outcome is known at once.

use std::collections::BTreeSet;

use aurora_node::{Out, Reply, ToNode};
use aurora_proto::NodeId;
use aurora_redo::BlobId;

/// A message, and all that follow from it. It may rest between two steps for any time, like a message in a network.
#[derive(Debug, Default)]
pub struct Conversation {
    /// The last one is delivered first, so that one request is finished before the next begins.
    pub undelivered: Vec<Envelope>,
    /// The blobs that were copied or found intact.
    pub verified: BTreeSet<BlobId>,
    /// The answers for the writer.
    pub replies: Vec<Reply>,
    /// The bytes of the records, pages and blobs that were delivered.
    pub bytes: u64,
    /// The number of records that were delivered without pages.
    pub records: u64,
}

/// A message on its way.
#[derive(Debug)]
pub struct Envelope {
    /// The sender, which supplies the blobs that the message refers to.
    pub from: NodeId,
    /// The receiver.
    pub to: NodeId,
    /// The message.
    pub message: ToNode,
    /// The blobs that must be copied first, as far as they are known.
    pub blobs: Vec<BlobId>,
}

/// Why a conversation has ended early.
#[derive(Debug)]
pub struct Undelivered<E> {
    /// The node that has failed.
    pub node: NodeId,
    /// Its failure.
    pub error: E,
}

impl Conversation {
    /// Adds a message.
    pub fn send(&mut self, from: NodeId, to: NodeId, message: ToNode) {
        self.undelivered.push(Envelope {
            from,
            to,
            message,
            blobs: Vec::new(),
        });
    }

    /// Drops the messages that were not delivered.
    pub fn end(&mut self) {
        self.undelivered.clear();
    }

    /// The message that the next step works on. `None` once the conversation has ended.
    pub fn next_message(&self) -> Option<&ToNode> {
        self.undelivered.last().map(|it| &it.message)
    }

    /// Has `call` give a message to its node, and adds those that follow. A failure ends the conversation.
    pub fn deliver<E>(
        &mut self,
        Envelope {
            to: node, message, ..
        }: Envelope,
        call: impl FnOnce(ToNode) -> Result<Vec<Out>, E>,
    ) -> Result<(), Undelivered<E>> {
        let (records, exports) = message.data();
        let weights = records.iter().map(|record| record.weight() as u64);
        let bytes: u64 = weights.chain(exports.iter().map(|it| it.bytes())).sum();
        let records = match message {
            ToNode::Answer(..) => records.len() as u64,
            _ => 0,
        };
        let outs = call(message).inspect_err(|_| self.end());
        let outs = outs.map_err(|error| Undelivered { node, error })?;
        for out in outs.into_iter().rev() {
            match out {
                Out::Peer { to, message, .. } => self.send(node, to, message),
                Out::Reply(reply) => self.replies.push(reply),
                _ => {}
            }
        }
        self.bytes += bytes;
        self.records += records;
        Ok(())
    }
}
