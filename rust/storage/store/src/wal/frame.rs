//! WAL entries and their encoding. The entries of one append form the body of a *group*.
//!
//! ```text
//!   body    entry, entry, ...
//!   entry   kind u8 | nodes | length varint | content
//!   nodes   a varint bitmap; if an id is above 63, kind has the WIDE bit and nodes is: count, ids (all varints)
//!   content batch: as aurora-redo encodes it;  fence, install: epoch varint | timeline;  new incarnation: varint
//! ```

use std::sync::Arc;

use aurora_proto::{Manifest, NodeId, NodeSet};
use aurora_redo::varint::{Reader, put_u64};
use aurora_redo::{History, PgBatch, PgId, RedoError};
use bytes::Bytes;
use smallvec::SmallVec;

use crate::wal::token::PersistedToken;

/// Identifies a write that a copy has accepted but not yet acknowledged. The copy acknowledges when the WAL returns the
/// ticket as a [`PersistedToken`] [8]. Tickets are not stored.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Ticket {
    /// The node.
    pub node: NodeId,
    /// The protection group.
    pub pg: PgId,
    /// The sequence number that the copy assigned to the write.
    pub number: u64,
}

/// A request that nodes of this device have accepted, and that must be durable before they acknowledge it.
#[derive(Clone, Debug)]
pub enum LogEntry {
    /// Records for the copies of a protection group.
    Batch {
        /// The nodes that accepted it.
        nodes: NodeSet,
        /// One ticket per node. Empty in replayed entries.
        tickets: SmallVec<[Ticket; 6]>,
        /// The records.
        batch: Arc<PgBatch>,
    },
    /// The nodes reject older epochs from now on, and adopt the timeline that is being recovered.
    Fence {
        /// The nodes.
        nodes: NodeSet,
        /// One ticket for each copy that is waiting for this entry to become durable.
        tickets: SmallVec<[Ticket; 6]>,
        /// The new epoch.
        epoch: u64,
        /// The timeline before the new epoch.
        history: History,
    },
    /// The nodes adopt this timeline as authoritative from this epoch on.
    Install {
        /// The nodes.
        nodes: NodeSet,
        /// One ticket for each copy that is waiting for this entry to become durable.
        tickets: SmallVec<[Ticket; 6]>,
        /// The epoch.
        epoch: u64,
        /// The epoch's timeline.
        history: History,
    },
    /// A node was rebuilt or added. Earlier entries for this node belong to an incarnation that is gone.
    NewIncarnation {
        /// The node.
        node: NodeId,
        /// The incarnation that begins here.
        incarnation: u64,
    },
}

const BATCH: u8 = 1;
const FENCE: u8 = 2;
const INSTALL: u8 = 3;
const NEW_INCARNATION: u8 = 4;
/// A flag in the kind byte: the nodes are encoded as a list of ids instead of a bitmap.
const WIDE: u8 = 0x80;

impl LogEntry {
    /// Creates the entry for a batch, with the tickets of the copies that accepted it.
    pub fn batch(batch: Arc<PgBatch>, tickets: impl IntoIterator<Item = Ticket>) -> LogEntry {
        let tickets: SmallVec<[Ticket; 6]> = tickets.into_iter().collect();
        LogEntry::Batch {
            nodes: nodes_of(&tickets),
            tickets,
            batch,
        }
    }

    /// The entry by which nodes take a manifest's epoch and timeline, if no answer waits for it.
    pub fn install(nodes: NodeSet, manifest: &Manifest) -> LogEntry {
        LogEntry::Install {
            nodes,
            tickets: Default::default(),
            epoch: manifest.epoch,
            history: manifest.history.clone(),
        }
    }

    /// The nodes that the entry applies to.
    pub fn nodes(&self) -> NodeSet {
        match self {
            LogEntry::Batch { nodes, .. }
            | LogEntry::Fence { nodes, .. }
            | LogEntry::Install { nodes, .. } => *nodes,
            LogEntry::NewIncarnation { node, .. } => NodeSet::EMPTY.with(*node),
        }
    }

    /// The entry's epoch, if its kind has one.
    pub fn epoch(&self) -> Option<u64> {
        match self {
            LogEntry::Fence { epoch, .. } | LogEntry::Install { epoch, .. } => Some(*epoch),
            LogEntry::Batch { batch, .. } => Some(batch.epoch),
            LogEntry::NewIncarnation { .. } => None,
        }
    }

    /// The entry's tickets, in the order in which their tokens are returned.
    pub fn tickets(&self) -> &[Ticket] {
        match self {
            LogEntry::Batch { tickets, .. }
            | LogEntry::Fence { tickets, .. }
            | LogEntry::Install { tickets, .. } => tickets,
            LogEntry::NewIncarnation { .. } => &[],
        }
    }

    /// Converts the tickets into tokens. Only the WAL calls this, after its sync.
    pub(super) fn redeem(&self, out: &mut Vec<PersistedToken>) {
        out.extend(self.tickets().iter().map(PersistedToken::new));
    }

    pub(super) fn encode_into(&self, out: &mut Vec<u8>) {
        let start = out.len();
        let kind = match self {
            LogEntry::Batch { batch, .. } => {
                batch.encode_into(out);
                BATCH
            }
            LogEntry::Fence { epoch, history, .. } => {
                put_epoch(out, *epoch, history);
                FENCE
            }
            LogEntry::Install { epoch, history, .. } => {
                put_epoch(out, *epoch, history);
                INSTALL
            }
            LogEntry::NewIncarnation { incarnation, .. } => {
                put_u64(out, *incarnation);
                NEW_INCARNATION
            }
        };
        // The header contains the content's length, so it is encoded last and rotated to the front. That is cheaper
        // than a second buffer.
        let length = out.len() - start;
        put_nodes(out, kind, self.nodes());
        put_u64(out, length as u64);
        let header = out.len() - start - length;
        out[start..].rotate_right(header);
    }
}

fn put_epoch(out: &mut Vec<u8>, epoch: u64, history: &History) {
    put_u64(out, epoch);
    out.extend_from_slice(&history.encode());
}

fn take_epoch(what: &'static str, content: &[u8]) -> Result<(u64, History), RedoError> {
    let mut content = Reader::new(what, content);
    let epoch = content.u64()?;
    Ok((epoch, History::decode(content.rest())?))
}

fn nodes_of(tickets: &[Ticket]) -> NodeSet {
    tickets
        .iter()
        .fold(NodeSet::EMPTY, |set, t| set.with(t.node))
}

fn put_nodes(out: &mut Vec<u8>, kind: u8, nodes: NodeSet) {
    if let Some(bits) = nodes.low_bits() {
        out.push(kind);
        return put_u64(out, bits);
    }
    out.push(kind | WIDE);
    put_u64(out, nodes.len() as u64);
    nodes.iter().for_each(|node| put_u64(out, node.0.into()));
}

fn take_nodes(kind: u8, reader: &mut Reader<'_>) -> Result<NodeSet, RedoError> {
    if kind & WIDE == 0 {
        return Ok(NodeSet::of_low_bits(reader.u64()?));
    }
    let mut nodes = NodeSet::EMPTY;
    for _ in 0..reader.u64()? {
        let id = reader.u64()?;
        let node = u16::try_from(id).ok().filter(|id| *id < NodeId::LIMIT);
        nodes.insert(NodeId(node.ok_or(RedoError::Unknown {
            what: "log group",
            field: "node id",
            expected: "an id below 1024",
            got: id,
        })?));
    }
    Ok(nodes)
}

/// Decodes the entries of one append into `out`. Their records refer to `body` without copying it.
pub(super) fn decode_group(body: &Bytes, out: &mut Vec<LogEntry>) -> Result<(), RedoError> {
    let mut reader = Reader::new("log group", body);
    while reader.remaining() > 0 {
        let kind = reader.u8()?;
        let nodes = take_nodes(kind, &mut reader)?;
        let kind = kind & !WIDE;
        let len = reader.length()?;
        let start = reader.position();
        let content = reader.bytes(len)?;
        out.push(match kind {
            BATCH => {
                let batch = Arc::new(PgBatch::decode(body.slice(start..start + len))?);
                LogEntry::Batch {
                    nodes,
                    tickets: SmallVec::new(),
                    batch,
                }
            }
            FENCE => {
                let (epoch, history) = take_epoch("fence", content)?;
                LogEntry::Fence {
                    nodes,
                    tickets: SmallVec::new(),
                    epoch,
                    history,
                }
            }
            INSTALL => {
                let (epoch, history) = take_epoch("install", content)?;
                LogEntry::Install {
                    nodes,
                    tickets: SmallVec::new(),
                    epoch,
                    history,
                }
            }
            NEW_INCARNATION => {
                let incarnation = Reader::new("new incarnation", content).u64()?;
                let Some(node) = nodes.iter().next().filter(|_| nodes.len() == 1) else {
                    return Err(RedoError::Unknown {
                        what: "log group",
                        field: "node count of a rebuild entry",
                        expected: "one",
                        got: nodes.len() as u64,
                    });
                };
                LogEntry::NewIncarnation { node, incarnation }
            }
            got => {
                let expected = "batch, fence, install or rebuild";
                return Err(RedoError::Unknown {
                    what: "log group",
                    field: "kind",
                    expected,
                    got: got.into(),
                });
            }
        });
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Node ids below 64 keep the compact bitmap encoding, and larger ids round-trip too.
    #[test]
    fn the_nodes_of_an_entry_come_back_whatever_their_ids() {
        for (ids, bytes) in [
            (vec![0, 5], 4),
            (vec![63], 12),
            (vec![64], 5),
            (vec![3, 700, 1023], 9),
        ] {
            let mut out = Vec::new();
            for id in &ids {
                let rebuilt = LogEntry::NewIncarnation {
                    node: NodeId(*id),
                    incarnation: 7,
                };
                rebuilt.encode_into(&mut out);
            }
            let nodes: NodeSet = ids.iter().copied().map(NodeId).collect();
            let mut read = Vec::new();
            decode_group(&out.into(), &mut read).unwrap();
            assert_eq!(
                read.iter()
                    .fold(NodeSet::EMPTY, |set, e| set.union(e.nodes())),
                nodes
            );
            let mut listed = Vec::new();
            put_nodes(&mut listed, INSTALL, nodes);
            let mut reader = Reader::new("nodes", &listed[1..]);
            assert_eq!(take_nodes(listed[0], &mut reader).unwrap(), nodes);
            assert!(listed.len() <= bytes, "{ids:?}: {} bytes", listed.len());
        }
        let beyond = [NEW_INCARNATION | WIDE, 1, 0x80, 0x08, 1, 7];
        let refused = decode_group(&beyond.to_vec().into(), &mut Vec::new());
        assert!(
            matches!(
                refused,
                Err(RedoError::Unknown {
                    field: "node id",
                    got: 1024,
                    ..
                })
            ),
            "{refused:?}"
        );
    }
}
