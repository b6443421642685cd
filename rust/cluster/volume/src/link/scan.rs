//! Routes a scan's reads round-robin, and around nodes that are slow, unreachable or corrupt.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use aurora_engine::EngineError;
use aurora_os::error::Result;
use aurora_page::{Lsn, PageId};
use aurora_proto::Volume;
use aurora_redo::{History, PgId};
use aurora_store::{ColumnChoice, ScanPage, Scanned};

use crate::link::NodeLink;
use crate::link::pace::{NodeLatencies, RoundRobin};
use crate::link::read_pool::{Batch, PageRead};
use crate::node::Node;
use crate::remote::Remote;
use crate::volume::{ClusterVolume, group_of};

/// A page or a column run, and the index of the node that returned it. The index is `None` if the page came from a
/// storage server, or from another copy because the chosen node failed.
pub struct NodePage {
    /// The page or column run.
    pub found: Scanned,
    /// The node's index.
    pub from: Option<usize>,
}

/// Reads the pages of one scan.
pub struct ScanReads {
    volume: Arc<ClusterVolume>,
    link: Arc<NodeLink>,
    /// The nodes in this process. A node index is a position in this list.
    nodes: Arc<[Arc<Node>]>,
    paces: NodeLatencies,
    fallback_pages: AtomicU64,
    /// The timeline that the scan reads.
    pub history: Arc<History>,
    /// The read point.
    pub at: Lsn,
}

impl ScanReads {
    /// Starts the reads of a scan at `at`.
    pub fn new(link: Arc<NodeLink>, history: Arc<History>, at: Lsn) -> ScanReads {
        let nodes = link.volume.nodes();
        ScanReads {
            volume: link.volume.clone(),
            link,
            paces: NodeLatencies::new(nodes.len()),
            fallback_pages: AtomicU64::new(0),
            nodes,
            history,
            at,
        }
    }

    /// The names of the nodes, by index.
    pub fn names(&self) -> impl ExactSizeIterator<Item = &str> {
        self.nodes.iter().map(|node| &*node.info.path)
    }

    /// The indexes of the nodes that store a group's pages.
    pub fn holders(&self, pg: PgId) -> Arc<[usize]> {
        self.volume.full_holders(&self.nodes, pg)
    }

    /// The index of the node that should read next.
    pub fn choose_node(&self, turn: RoundRobin<'_>) -> usize {
        self.paces.choose(turn)
    }

    /// Reads pages of one extent, in any order. If a node is too slow, others supply the rest. `check_cancelled` is
    /// polled to cancel the read.
    pub fn pages(
        &self,
        pages: &[PageId],
        choice: Option<Arc<dyn ColumnChoice>>,
        turn: RoundRobin<'_>,
        check_cancelled: &dyn Fn() -> Result<()>,
    ) -> Result<Vec<NodePage>> {
        if let Some(remote) = self.link.servers() {
            return self.remote_pages(remote, pages);
        }
        let (mut read, mut missing) = (Vec::new(), pages.to_vec());
        while let Some(next) = missing.first() {
            let node_index = self.choose_node(turn);
            if let Some(node) = self.node_if_readable(node_index, *next) {
                let batch = Batch {
                    node: node.clone(),
                    pages: missing.clone(),
                    at: self.at,
                    history: self.history.clone(),
                    choice: choice.clone(),
                };
                let should_abandon = |waited| {
                    check_cancelled().map(|()| self.paces.should_abandon(node_index, waited, turn))
                };
                let (received, is_finished) = self.link.read_pool.read(batch, should_abandon)?;
                for PageRead { found, took } in received {
                    let pages = found.pages();
                    self.paces.note(node_index, pages.len(), took);
                    missing.retain(|page| !pages.contains(page));
                    let from = Some(node_index);
                    read.push(NodePage { found, from });
                }
                if !is_finished {
                    continue;
                }
            }
            // The node failed on this page, so fall back to any copy.
            if !missing.is_empty() {
                read.push(self.read_from_any_copy(missing.remove(0))?);
            }
        }
        Ok(read)
    }

    fn remote_pages(&self, remote: &Remote, pages: &[PageId]) -> Result<Vec<NodePage>> {
        let found = remote.scan(&self.volume, pages, self.at)?;
        // Servers read on their current timeline. Fail if a backtrack has made it diverge from the scan's timeline
        // below the read point.
        if self.history.common_prefix(&self.volume.history()) < self.at {
            return Err(EngineError::Branched { at: self.at }.into());
        }
        let page = |(id, page)| NodePage {
            found: Scanned::Page(id, page),
            from: None,
        };
        Ok(found.into_iter().map(page).collect())
    }

    /// The pages that each node has read since the last call, and the microseconds that they took, by index.
    pub fn take_totals(&self) -> impl Iterator<Item = (u64, u64)> {
        self.paces.take_totals()
    }

    /// The number of pages since the last call that had to be read from a node other than the chosen one.
    pub fn take_fallback_pages(&self) -> u64 {
        self.fallback_pages.swap(0, Ordering::Relaxed)
    }

    /// Returns the node at `node_index`, if it is reachable and has all records needed to serve the page.
    fn node_if_readable(&self, node_index: usize, page: PageId) -> Option<&Arc<Node>> {
        let pg = group_of(self.volume.geometry(), page);
        let node = self
            .nodes
            .get(node_index)
            .filter(|node| node.is_readable())?;
        let readable = self.volume.readable(pg, self.at);
        readable.contains(node.id()).then_some(node)
    }

    /// Reads a page from any copy, through the ordinary read path.
    fn read_from_any_copy(&self, page: PageId) -> Result<NodePage> {
        let plain = self.link.page(page, (self.at, &self.history), None)?.page;
        self.fallback_pages.fetch_add(1, Ordering::Relaxed);
        Ok(NodePage {
            found: Scanned::Page(page, ScanPage::Plain(plain)),
            from: None,
        })
    }
}
