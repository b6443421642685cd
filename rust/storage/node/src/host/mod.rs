//! One WAL and the storage nodes that write to it.
//!
//! | Module | Messages |
//! |---|---|
//! | `log` | batches, fences and installs: what is answered after an fsync |
//! | `blobs` | the pages of bulk loads |
//! | `read` | pages and commit times |
//! | `upkeep` | none: checkpoints and the rounds of gossip |
//! | `log_only` | what a copy that keeps no pages may drop or skip |
//! | `source` | requests of peers for records and pages |
//! | `witness` | a second peer's check of the pages that arrive |
//! | `transfer` | the records and pages that arrive, by gossip and in a recovery |
//! | `patch` | the pages that replace a corrupt part |

pub(crate) mod blobs;
pub(crate) mod log;
mod log_only;
pub(crate) mod patch;
mod read;
mod source;
mod transfer;
pub(crate) mod upkeep;
mod witness;

use std::collections::BTreeMap;
use std::sync::Arc;

use aurora_page::{Lsn, PageId, inject_bug, mark};
use aurora_proto::{Manifest, NodeId, NodeSet};
use aurora_redo::{History, PgId};
use aurora_store::WalSet;

use crate::comparison::ForEach;
use crate::host::log::Pending;
use crate::message::{Caller, Out, ToInstance, ToNode};
use crate::node::Node;

/// The sizes that a host works with.
#[derive(Clone, Copy, Debug)]
pub struct HostConfig {
    /// Pages of a segment.
    pub segment_pages: u64,
    /// The nodes of the volume have the ids below this number.
    pub nodes: u16,
    /// Bytes of records in one answer to gossip.
    pub gossip_reply_bytes: u64,
    /// Bytes in one part of a transfer of pages, or of a recovery's job.
    pub part_bytes: u64,
    /// Bytes of pages that the receiver of a part stores as one layer.
    pub export_bytes: u64,
    /// How many missing blobs are requested at a time.
    pub blobs_at_once: usize,
    /// Whether [`Host::dispatch`] looks for a node's directory and for blobs. If not, it never waits for a disk, and
    /// the driver must make both checks.
    pub checks_files: bool,
}

impl HostConfig {
    /// For the nodes of a volume, whose transfers have parts of about this size.
    pub fn of(manifest: &Manifest, part_bytes: u64) -> HostConfig {
        HostConfig {
            segment_pages: manifest.segment_pages,
            nodes: HostConfig::id_limit(manifest),
            gossip_reply_bytes: part_bytes,
            part_bytes,
            export_bytes: part_bytes,
            blobs_at_once: 4,
            checks_files: true,
        }
    }

    /// The first page of a group, and its last.
    fn pages_of(&self, pg: PgId) -> (PageId, PageId) {
        let first = u64::from(pg.0) * self.segment_pages;
        (PageId(first), PageId(first + self.segment_pages - 1))
    }

    fn id_limit(manifest: &Manifest) -> u16 {
        let ids = manifest.nodes.iter().map(|info| info.id.0);
        ids.fold(1, u16::max).saturating_add(1)
    }
}

/// Work that needs only a node's page store. A driver may run it while the host handles other messages.
pub type Task = Box<dyn FnOnce() -> Vec<Out> + Send>;

/// See the module.
#[derive(Debug)]
pub struct Host {
    /// Its WAL. Without one it answers nothing.
    pub log: Option<Arc<WalSet>>,
    /// Its nodes.
    pub nodes: BTreeMap<NodeId, Node>,
    /// The nodes of the volume that are log-only.
    pub tails: NodeSet,
    /// The timelines that are kept, the present one first. Transfers of pages leave out what none of them needs.
    pub kept: Vec<Arc<History>>,
    /// Builds the pages that are compared. By default it takes them one by one.
    pub for_each: ForEach,
    config: HostConfig,
    pending: Pending,
}

impl Host {
    /// A host without a WAL or nodes.
    pub fn new(config: HostConfig) -> Host {
        Host {
            log: None,
            nodes: BTreeMap::new(),
            tails: NodeSet::EMPTY,
            config,
            kept: Vec::new(),
            for_each: |count, work| (0..count).for_each(work),
            pending: Pending::default(),
        }
    }

    /// Drops everything in memory, as a crash does.
    pub fn stop(&mut self) {
        *self = Host {
            tails: self.tails,
            for_each: self.for_each,
            ..Host::new(self.config)
        };
    }

    /// Puts a node in the place of an earlier incarnation, whose unwritten records are dropped.
    pub fn insert(&mut self, mut node: Node) {
        self.pending.forget(node.id);
        node.checks_directory = self.config.checks_files;
        self.nodes.insert(node.id, node);
    }

    /// Learns which nodes the volume has now, which of them are log-only, and which timelines it keeps.
    pub fn configure(&mut self, manifest: &Manifest) {
        self.config.nodes = HostConfig::id_limit(manifest);
        self.tails = manifest.tails();
        self.kept = manifest.histories().cloned().map(Arc::new).collect();
    }

    /// A node that may answer.
    pub fn alive(&mut self, id: NodeId) -> Option<&mut Node> {
        self.nodes.get_mut(&id).filter(|node| node.alive())
    }

    /// The incarnation of a node that may answer.
    pub fn incarnation(&self, id: NodeId) -> Option<u64> {
        self.nodes.get(&id).filter(|it| it.alive())?.incarnation()
    }

    /// Whether anything waits for [`Host::begin_sync`], or for the states of copies after it.
    pub fn has_pending(&self) -> bool {
        !self.pending.entries.is_empty() || self.nodes.values().any(Node::holds_answers)
    }

    /// Handles a message for one of the nodes. Reads and writes of the page store are left to the caller.
    pub fn dispatch(
        &mut self,
        id: NodeId,
        from: Caller,
        message: ToNode,
        outs: &mut Vec<Out>,
    ) -> Option<Task> {
        self.log.as_ref()?;
        let own = self.incarnation(id)?;
        let at = (id, from);
        match message {
            ToNode::Batch(batch) => self.on_batch(at, &batch, outs),
            ToNode::Fence {
                pg,
                epoch,
                history,
                incarnation,
                recalled,
            } => {
                // A rebuilt node does not answer for the one that was lost.
                let is_meant = incarnation == own;
                inject_bug!(LostCopyNotNoticed => let is_meant = true);
                if is_meant {
                    self.on_fence(at, pg, (epoch, &history, recalled), outs);
                }
            }
            ToNode::Install {
                epoch,
                history,
                incarnation,
                recalled,
                pgs,
            } => {
                mark!("a rebuilt node is told what its predecessor had" if incarnation != own && !recalled.is_none(), id);
                // A rebuilt node has nothing of what the lost one had.
                let recalled = if incarnation == own {
                    recalled
                } else {
                    Lsn::NONE
                };
                self.on_install(at, &pgs, (epoch, &history, recalled), outs);
            }
            ToNode::Summary(summary) => self.on_summary(at, &summary, outs),
            ToNode::Ask { asker, ask, resume } => return self.on_ask(at, asker, (ask, resume)),
            ToNode::Answer(source, answer) => {
                return self.on_answer(at, (source, answer), None, outs);
            }
            ToNode::Hydrate {
                source,
                answer,
                pages,
            } => return self.on_answer(at, (source, answer), Some(pages), outs),
            ToNode::Compare {
                asker,
                digest,
                dispute,
            } => return self.on_compare(at, asker, digest, dispute),
            ToNode::Compared {
                witness,
                part,
                mismatch,
            } => {
                let confirmed = self.on_compared(at, (witness, part), mismatch, outs)?;
                return self.dispatch(id, from, confirmed, outs);
            }
            ToNode::Give { job, epoch, resume } => {
                return self.on_give(at, (job, resume), epoch, outs);
            }
            ToNode::Replicate { job, batch, pages } => {
                return self.on_replicate(at, job, (batch, pages), outs);
            }
            ToNode::WantPages { asker, request } => return self.give_pages(at, asker, request),
            ToNode::Patch { request, pages } => return self.on_patch(at, request, pages, outs),
            ToNode::PutBlob { blob, epoch } => return self.put_blob(at, blob, epoch),
            ToNode::WantBlob { asker, pg, blob } => return self.give_blob(at, asker, (pg, blob)),
            ToNode::Read { read, page, point } => return self.read(at, read, page, point),
            ToNode::Scan { read, pages, point } => return self.scan(at, read, pages, point),
            ToNode::FindCommit {
                read,
                query,
                history,
                epoch,
                needs,
            } => return self.find_commit(at, read, (query, history), (epoch, &needs)),
            ToNode::Settle {
                epoch,
                round,
                vdl,
                ends,
            } => return self.settle(at, (epoch, round), vdl, ends),
            ToNode::Skip {
                epoch,
                vdl,
                pg,
                upto,
                last,
            } => return self.skip(at, (epoch, vdl), (pg, upto, last), outs),
            ToNode::Release {
                epoch,
                vdl,
                upto,
                histories,
            } => return self.release(id, (epoch, vdl), upto, histories),
            ToNode::Confirm { read } => {
                let node = self.nodes.get(&id)?;
                let epoch = node.promised;
                outs.push(
                    node.sender()
                        .reply(from, ToInstance::Promised { read, epoch }),
                );
            }
        }
        None
    }
}

/// The node that a message is for, and who gets the answer.
type At = (NodeId, Caller);

#[cfg(test)]
mod tests {
    use aurora_store::MemDisk;

    use super::*;
    use crate::testing::{handle, host, manifest};

    /// After a backtrack to an abandoned timeline, an install tells a node what it has of that timeline. An empty
    /// successor of that node believed it, and served pages that it did not have.
    #[test]
    fn a_rebuilt_node_does_not_recall_what_its_predecessor_had() {
        let (manifest, id, pg) = (manifest(), NodeId(0), PgId(0));
        let scl_after_install_for = |incarnation| {
            let mut host = host(id, &MemDisk::new());
            let install = ToNode::Install {
                epoch: manifest.epoch + 1,
                history: manifest
                    .history
                    .branch(Lsn(50), manifest.origin, manifest.window)
                    .into(),
                incarnation,
                recalled: Lsn(50),
                pgs: vec![pg],
            };
            handle(&mut host, id, install);
            host.nodes[&id].scl(pg)
        };
        assert_eq!([1, 2].map(scl_after_install_for), [Lsn::NONE, Lsn(50)]);
    }
}
