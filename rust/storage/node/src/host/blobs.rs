//! The blobs of bulk loads: from the writer to the copies of their group, and from copy to copy.
//!
//! No SCL passes a reference without its blob. A node drops a message with such a reference and asks a peer for the
//! blob. The writer repeats its batch. In a transfer, each blob that arrives asks for the next, and the last one asks
//! for the dropped message.

use std::collections::BTreeSet;
use std::sync::Arc;

use aurora_page::mark;
use aurora_proto::NodeId;
use aurora_redo::{BlobId, Op, PgId, Record};
use aurora_store::Export;

use crate::host::{At, Host, Task};
use crate::message::{Blob, Out, ToInstance, ToNode, referred_to};
use crate::node::Fetching;

/// The blob that a record refers to, and the page in it.
pub fn reference(record: &Record) -> Option<(BlobId, usize)> {
    if !record.initializes_page() {
        return None;
    }
    match Op::parse(&record.op) {
        Ok(Op::Reference { blob, index, .. }) => Some((blob, index as usize)),
        _ => None,
    }
}

impl Host {
    pub(super) fn put_blob(&mut self, (id, from): At, blob: Arc<Blob>, epoch: u64) -> Option<Task> {
        let node = self.nodes.get_mut(&id)?;
        let (sender, store) = (node.sender(), node.store.clone()?);
        mark!("a blob arrives", id);
        mark!("a blob arrives from a peer" if node.fetching.get(&blob.pg).is_some_and(|it| it.awaited.contains(&blob.id)), id);
        let next = node.on_fetched(blob.pg, blob.id);
        Some(Box::new(move || {
            match store.put_blob(blob.id, epoch, &blob.pages) {
                Ok(_) => {
                    let next = next.map(|(to, message)| Out::Peer { to, from, message });
                    let stored = sender.reply(from, ToInstance::BlobStored { blob: blob.id });
                    [stored].into_iter().chain(next).collect()
                }
                Err(error) => vec![Out::Failed(error.into())],
            }
        }))
    }

    pub(super) fn give_blob(
        &self,
        (id, from): At,
        to: NodeId,
        (pg, blob): (PgId, BlobId),
    ) -> Option<Task> {
        let node = self.nodes.get(&id)?;
        // The receiver is about to take a reference, so it must not collect the blob as one of an old epoch.
        let epoch = node.promised.max(node.installed);
        let store = node.store.clone().filter(|store| store.has_blob(blob))?;
        Some(Box::new(move || {
            vec![match store.blob_pages(blob) {
                Ok(pages) => {
                    let blob = Arc::new(Blob {
                        id: blob,
                        pg,
                        pages,
                    });
                    let message = ToNode::PutBlob { blob, epoch };
                    Out::Peer { to, from, message }
                }
                Err(error) => Out::Unreadable(error),
            }]
        }))
    }

    /// Whether the node has every blob that these records and pages refer to. If not, it asks the source of a
    /// transfer, and later sends it the message `again`. Outside a transfer it asks another peer each time.
    pub(super) fn has_blobs(
        &mut self,
        (id, from): At,
        again: Option<(NodeId, ToNode)>,
        (pg, records, exports): (PgId, &[Record], &[Export]),
        outs: &mut Vec<Out>,
    ) -> bool {
        let Some(node) = self.nodes.get_mut(&id) else {
            return false;
        };
        if !self.config.checks_files {
            return true;
        }
        let mut missing = referred_to(records, exports);
        missing.retain(|blob| node.store.as_ref().is_none_or(|it| !it.has_blob(*blob)));
        if missing.is_empty() {
            return true;
        }
        mark!("pages wait for their blobs" if !exports.is_empty(), id);
        let nodes = self.config.nodes;
        node.asked = (node.asked + 1) % (nodes - 1);
        let to = again
            .as_ref()
            .map_or(NodeId((id.0 + 1 + node.asked) % nodes), |(source, _)| {
                *source
            });
        let awaited: BTreeSet<BlobId> = (0..self.config.blobs_at_once)
            .map_while(|_| missing.pop_first())
            .collect();
        if let Some((source, again)) = again {
            let awaited = awaited.clone();
            node.fetching.insert(
                pg,
                Fetching {
                    source,
                    awaited,
                    missing,
                    again,
                },
            );
        }
        for blob in awaited {
            outs.push(Out::Note(format!("{id} lacks blob {blob} of {pg}")));
            let asker = id;
            let message = ToNode::WantBlob { asker, pg, blob };
            outs.push(Out::Peer { to, from, message });
        }
        false
    }

    /// Whether a record that waits for the disk refers to a blob. The store would take that blob for garbage.
    pub(super) fn has_pending_reference(&self) -> bool {
        self.pending.entries.iter().any(|entry| match entry {
            aurora_store::LogEntry::Batch { batch, .. } => {
                batch.records.iter().any(|it| reference(it).is_some())
            }
            _ => false,
        })
    }
}
