//! An instance's interface to the storage nodes, whether they are in this process or are servers.
//!
//! Commits bypass this interface. The `volume` layer below chooses between local and remote nodes for them, so that in
//! an embedded cluster a committing thread can write the WAL itself.
//!
//! | module | job |
//! |---|---|
//! | `pace` | chooses the node for each read of a scan |
//! | `read_pool` | threads that read for scans |
//! | `local` | reads from the nodes in this process |
//! | `blob` | writes a blob to the nodes of its protection group |
//! | `backfill` | copies the pages of abandoned timelines between nodes |
//! | `scan` | the reads of one scan |

pub mod backfill;
pub(crate) mod blob;
pub mod blob_transfer;
mod local;
pub mod pace;
mod read_pool;
pub mod scan;

use std::ops::ControlFlow;
use std::path::Path;
use std::sync::Arc;

use aurora_node::{CommitQuery, DiskUsage};
use aurora_os::error::Result;
use aurora_page::{Lsn, Page, PageId};
use aurora_proto::{Manifest, NodeId, NodeSet};
use aurora_redo::{History, PgId};
use aurora_store::{CommitPoint, Roots};

use crate::link::local::LocalNodes;
use crate::remote::Remote;
use crate::volume::ClusterVolume;

/// Dispatches each request to the local nodes or to the servers.
pub struct NodeLink {
    volume: Arc<ClusterVolume>,
    nodes: Nodes,
}

enum Nodes {
    Local(LocalNodes),
    Remote(Arc<Remote>),
}

/// A page that was read.
pub(crate) struct Fetched {
    pub(crate) page: Page,
    /// Whether reading the page from storage again would cost more than keeping it in the disk cache.
    pub(crate) is_worth_keeping: bool,
}

impl NodeLink {
    /// Links to the storage servers of `remote` if it is given, and otherwise to the volume's local nodes.
    pub fn new(volume: Arc<ClusterVolume>, remote: Option<Arc<Remote>>) -> NodeLink {
        let local = || Nodes::Local(LocalNodes::new(volume.clone()));
        let nodes = remote.map_or_else(local, Nodes::Remote);
        NodeLink { volume, nodes }
    }

    /// Returns the connection to the storage servers, for pushing queries down. `None` in an embedded cluster.
    pub fn servers(&self) -> Option<&Remote> {
        match &self.nodes {
            Nodes::Local(_) => None,
            Nodes::Remote(remote) => Some(remote),
        }
    }

    /// Reads a page as of `at` from any copy that has every record up to that LSN. `older` is an earlier version of the
    /// page, and the last LSN at which that version is known to be current. A node may apply later records to it.
    ///
    /// # Errors
    /// [`Error::Corrupt`](aurora_os::error::Error::Corrupt) if every reachable copy is corrupt,
    /// [`Error::OutsideWindow`](aurora_os::error::Error::OutsideWindow) if `at` is below the GC horizon,
    /// [`Error::QuorumLost`](aurora_os::error::Error::QuorumLost) if no copy is left.
    pub(crate) fn page(
        &self,
        page: PageId,
        (at, history): (Lsn, &Arc<History>),
        older: Option<(Page, Lsn)>,
    ) -> Result<Fetched> {
        match &self.nodes {
            Nodes::Local(local) => local.page(page, (at, history), older),
            Nodes::Remote(remote) => Ok(Fetched {
                page: remote.page(&self.volume, page, at)?,
                // Cache the page only if the timeline is unchanged. Servers read on their current timeline, which a
                // backtrack may have switched during the read.
                is_worth_keeping: Arc::ptr_eq(history, &self.volume.history()),
            }),
        }
    }

    /// Looks up a commit of a timeline.
    pub fn find_commit(
        &self,
        query: CommitQuery,
        history: &History,
    ) -> Result<Option<CommitPoint>> {
        match &self.nodes {
            Nodes::Local(local) => local.find_commit(query, history),
            Nodes::Remote(remote) => remote.find_commit(&self.volume, query, history),
        }
    }

    /// Lists the pages that changed in `(after, upto]`, or returns `None` if the nodes cannot list them cheaply.
    pub fn pages_changed(&self, after: Lsn, upto: Lsn) -> Option<Vec<PageId>> {
        match &self.nodes {
            Nodes::Local(local) => local.pages_changed(after, upto),
            Nodes::Remote(_) => None,
        }
    }

    /// Succeeds only if no other writer had acknowledged a commit when the call began [18].
    pub fn confirm_epoch(&self) -> Result<()> {
        match &self.nodes {
            // No check is needed, because the directory lock excludes any other writer.
            Nodes::Local(_) => Ok(()),
            Nodes::Remote(remote) => remote.confirm_epoch(&self.volume),
        }
    }

    /// The nodes that take part in commits now, each with its incarnation.
    pub fn available_nodes(&self, manifest: &Manifest) -> Vec<(NodeId, u64)> {
        match &self.nodes {
            Nodes::Local(local) => local.available_nodes(),
            Nodes::Remote(_) => {
                let unavailable: NodeSet = self.volume.unavailable_nodes();
                let available = manifest
                    .nodes
                    .iter()
                    .filter(|it| !unavailable.contains(it.id));
                available.map(|it| (it.id, it.incarnation)).collect()
            }
        }
    }

    /// Returns the host name and disk usage of each node that stores pages. For a node in this process, the host name
    /// is empty and `free` supplies the free bytes.
    pub fn disk_usage(&self, free: impl Fn(&Path) -> Option<u64>) -> Vec<(String, DiskUsage)> {
        match &self.nodes {
            Nodes::Local(local) => local.disk_usage(free),
            Nodes::Remote(remote) => remote.disk_usage(&self.volume),
        }
    }

    /// Estimates the garbage collection rate of all nodes together, given the background I/O `limit` in bytes per
    /// second.
    pub fn collected_bytes_per_s(&self, limit: u64) -> u64 {
        match &self.nodes {
            // Halve the limit, because each byte is both read and written.
            Nodes::Local(_) => limit / 2,
            Nodes::Remote(remote) => remote.collected_bytes_per_s(&self.volume, limit),
        }
    }

    /// Asks the given copies of a protection group to read its extent maps, and to drop its pages if no retained
    /// version (`roots`) uses any extent. `on_answer` is called for each copy that answers, with true if the group is
    /// unused. It can stop the iteration.
    pub fn vacate(
        &self,
        copies: (PgId, NodeSet),
        roots: &Roots,
        on_answer: &mut dyn FnMut(Result<bool>) -> ControlFlow<()>,
    ) -> ControlFlow<()> {
        match &self.nodes {
            Nodes::Local(local) => local.vacate(copies, roots, on_answer),
            Nodes::Remote(remote) => remote.vacate(&self.volume, copies, roots, on_answer),
        }
    }

    /// Drains the list of pages that reads found corrupt on nodes in this process. Storage servers track their own
    /// corruption.
    pub fn take_damaged(&self) -> Vec<(NodeId, PageId)> {
        match &self.nodes {
            Nodes::Local(local) => std::mem::take(&mut *local.damaged.lock())
                .into_iter()
                .collect(),
            Nodes::Remote(_) => Vec::new(),
        }
    }

    /// Stops the threads that read for scans.
    pub fn close(&self) {
        if let Nodes::Local(local) = &self.nodes {
            local.read_pool.close();
        }
    }
}
