//! The transport to storage servers.

use std::ops::ControlFlow;
use std::path::Path;
use std::sync::Arc;

use aurora_node::{Blob, CommitQuery, DiskUsage};
use aurora_os::error::Result;
use aurora_page::{Lsn, Page, PageId};
use aurora_proto::{Manifest, NodeId, NodeSet};
use aurora_redo::{BlobId, History, PgId};
use aurora_store::{CommitPoint, Roots};
use parking_lot::Mutex;

use crate::abandoned_pages::PartRequest;
use crate::link::backfill::{Copied, Transfer, copy_part, gone};
use crate::link::transport::{Fetched, Transport};
use crate::meta::manifest_store::Meta;
use crate::remote::Remote;
use crate::remote::work::{RequiredState, Work};
use crate::volume::ClusterVolume;

/// The storage servers of a volume.
pub(super) struct OverTls {
    pub(super) volume: Arc<ClusterVolume>,
    pub(super) remote: Arc<Remote>,
}

impl Transport for OverTls {
    fn servers(&self) -> Option<&Remote> {
        Some(&self.remote)
    }

    fn page(
        &self,
        page: PageId,
        (at, history): (Lsn, &Arc<History>),
        _: Option<(Page, Lsn)>,
    ) -> Result<Fetched> {
        Ok(Fetched {
            page: self.remote.page(&self.volume, page, at)?,
            // Cache the page only if the timeline is unchanged. Servers read on their current timeline, which a
            // backtrack may have switched during the read.
            is_worth_keeping: Arc::ptr_eq(history, &self.volume.history()),
        })
    }

    fn find_commit(&self, query: CommitQuery, history: &History) -> Result<Option<CommitPoint>> {
        self.remote.find_commit(&self.volume, query, history)
    }

    fn pages_changed(&self, _: Lsn, _: Lsn) -> Option<Vec<PageId>> {
        None
    }

    fn confirm_epoch(&self) -> Result<()> {
        self.remote.confirm_epoch(&self.volume)
    }

    fn available_nodes(&self, manifest: &Manifest) -> Vec<(NodeId, u64)> {
        let unavailable = self.volume.unavailable_nodes();
        let nodes = manifest.nodes.iter().map(|it| (it.id, it.incarnation));
        nodes.filter(|(id, _)| !unavailable.contains(*id)).collect()
    }

    fn available_copies(&self) -> Vec<(PgId, Lsn)> {
        let listed = self.volume.listed_nodes();
        let nodes = listed.iter().filter_map(|info| self.remote.node(info.id));
        let answering = nodes.filter(|node| node.report.is_some());
        answering.flat_map(|node| node.scls).collect()
    }

    fn has_all(&self, pg: PgId, node: NodeId) -> bool {
        // Compare with the group's durable LSN of a recent heartbeat. Under a steady load, a node that is slower than
        // the quorum never has the very last commit.
        let recent = self.remote.recent_pgcl(pg).unwrap_or(Lsn::MAX);
        let upto = self.volume.pgcl(pg).min(recent);
        !self.volume.unavailable_nodes().contains(node) && self.remote.has_upto(pg, node, upto)
    }

    fn complete_nodes(&self) -> Vec<(NodeId, u64)> {
        self.remote.complete(&self.volume)
    }

    fn disk_usage(&self, _: &dyn Fn(&Path) -> Option<u64>) -> Vec<(String, DiskUsage)> {
        self.remote.disk_usage(&self.volume)
    }

    fn collected_bytes_per_s(&self, limit: u64) -> u64 {
        self.remote.collected_bytes_per_s(&self.volume, limit)
    }

    fn vacate(
        &self,
        copies: (PgId, NodeSet),
        roots: &Roots,
        on_answer: &mut dyn FnMut(Result<bool>) -> ControlFlow<()>,
    ) -> ControlFlow<()> {
        self.remote.vacate(&self.volume, copies, roots, on_answer)
    }

    fn discard_blobs(&self, blobs: &[BlobId]) -> bool {
        self.remote.discard_blobs(blobs)
    }

    fn trim_tails(&self, _: &Mutex<Meta>, is_loading: &dyn Fn() -> bool) -> Result<()> {
        self.remote.trim_tails(&self.volume, is_loading());
        Ok(())
    }

    fn takes_backfill(&self, node: NodeId, pg: PgId, lsn: Lsn) -> bool {
        self.remote.has_upto(pg, node, lsn)
    }

    /// The data passes through the writer.
    fn backfill(&self, transfer: Transfer, request: PartRequest) -> Result<Copied> {
        let (Transfer { pg, epoch, .. }, remote) = (transfer, &self.remote);
        let routes = remote.client.routes();
        let route = |id| (routes.iter().find(|it| it.id() == id)).ok_or_else(|| gone(id));
        let (from, to) = (route(transfer.from)?, route(transfer.to)?);
        let state = || RequiredState {
            epoch,
            groups: vec![(pg, Lsn::NONE)],
        };
        copy_part(
            remote.work(from, &Work::ExportAbandoned(state(), request))?,
            |export| remote.work(to, &Work::ImportAbandoned(state(), export.clone())),
            |blob| {
                let blob: Blob = remote.work(from, &Work::BlobPages(pg, blob))?;
                let bytes = blob.bytes();
                let stored = remote.work::<()>(to, &Work::StoreBlob(state(), blob));
                stored.map(|()| bytes)
            },
        )
    }

    fn take_damaged(&self) -> Vec<(NodeId, PageId)> {
        Vec::new()
    }
}
