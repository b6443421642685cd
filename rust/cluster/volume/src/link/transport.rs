//! What the writer's process asks of the storage nodes, wherever they are.

use std::ops::ControlFlow;
use std::path::Path;
use std::sync::Arc;

use aurora_node::{CommitQuery, DiskUsage};
use aurora_os::error::Result;
use aurora_page::{Lsn, Page, PageId};
use aurora_proto::{Manifest, NodeId, NodeSet};
use aurora_redo::{BlobId, History, PgId};
use aurora_store::{CommitPoint, Roots};
use parking_lot::Mutex;

use crate::abandoned_pages::PartRequest;
use crate::link::backfill::{Copied, Transfer};
use crate::meta::manifest_store::Meta;
use crate::remote::Remote;

/// A page that was read.
pub struct Fetched {
    pub(crate) page: Page,
    /// Whether reading the page from storage again would cost more than keeping it in the disk cache.
    pub(crate) is_worth_keeping: bool,
}

/// The way to the storage nodes: calls within this process, or TLS connections to servers.
pub trait Transport: Send + Sync {
    /// Returns the connection to the storage servers, for pushing queries down. `None` in an embedded cluster.
    fn servers(&self) -> Option<&Remote>;

    /// Reads a page as of `at` from any copy that has every record up to that LSN. `older` is an earlier version of the
    /// page, and the last LSN at which that version is known to be current. A node may apply later records to it.
    ///
    /// # Errors
    /// [`Error::Corrupt`](aurora_os::error::Error::Corrupt) if every reachable copy is corrupt,
    /// [`Error::OutsideWindow`](aurora_os::error::Error::OutsideWindow) if `at` is below the GC horizon,
    /// [`Error::QuorumLost`](aurora_os::error::Error::QuorumLost) if no copy is left.
    fn page(
        &self,
        page: PageId,
        at: (Lsn, &Arc<History>),
        older: Option<(Page, Lsn)>,
    ) -> Result<Fetched>;

    /// Looks up a commit of a timeline.
    fn find_commit(&self, query: CommitQuery, history: &History) -> Result<Option<CommitPoint>>;

    /// Lists the pages that changed in `(after, upto]`, or returns `None` if the nodes cannot list them cheaply.
    fn pages_changed(&self, after: Lsn, upto: Lsn) -> Option<Vec<PageId>>;

    /// Succeeds only if no other writer had acknowledged a commit when the call began [18].
    fn confirm_epoch(&self) -> Result<()>;

    /// The nodes that take part in commits now, each with its incarnation.
    fn available_nodes(&self, manifest: &Manifest) -> Vec<(NodeId, u64)>;

    /// The group and the SCL of each copy on those nodes.
    fn available_copies(&self) -> Vec<(PgId, Lsn)>;

    /// Whether a node is available and has every durable record of a group.
    fn has_all(&self, pg: PgId, node: NodeId) -> bool;

    /// The nodes whose copies hold all of the current timeline, each with its incarnation. No batch may be in flight.
    fn complete_nodes(&self) -> Vec<(NodeId, u64)>;

    /// Returns the host name and disk usage of each node that stores pages. For a node in this process, the host name
    /// is empty and `free` supplies the free bytes.
    fn disk_usage(&self, free: &dyn Fn(&Path) -> Option<u64>) -> Vec<(String, DiskUsage)>;

    /// Estimates the garbage collection rate of all nodes together, given the background I/O `limit` in bytes per
    /// second.
    fn collected_bytes_per_s(&self, limit: u64) -> u64;

    /// Asks the given copies of a protection group to read its extent maps, and to drop its pages if no retained
    /// version (`roots`) uses any extent. `on_answer` is called for each copy that answers, with true if the group is
    /// unused. It can stop the iteration.
    fn vacate(
        &self,
        copies: (PgId, NodeSet),
        roots: &Roots,
        on_answer: &mut dyn FnMut(Result<bool>) -> ControlFlow<()>,
    ) -> ControlFlow<()>;

    /// Removes blobs that no record refers to, or ever will. Returns whether every node has done so.
    fn discard_blobs(&self, blobs: &[BlobId]) -> bool;

    /// Lets log-only copies drop, or skip, what all full copies have. They drop nothing while a bulk load may be under
    /// way. The caller holds the maintenance lock, so the timeline cannot change.
    fn trim_tails(&self, meta: &Mutex<Meta>, is_loading: &dyn Fn() -> bool) -> Result<()>;

    /// Whether a node's copy has the current timeline up to `lsn`, and no known corruption that awaits a repair.
    fn takes_backfill(&self, node: NodeId, pg: PgId, lsn: Lsn) -> bool;

    /// Copies a part of a backfill, and its blobs. The caller holds the maintenance lock.
    fn backfill(&self, transfer: Transfer, request: PartRequest) -> Result<Copied>;

    /// Drains the list of pages that reads found corrupt. Storage servers track their own corruption.
    fn take_damaged(&self) -> Vec<(NodeId, PageId)>;
}
