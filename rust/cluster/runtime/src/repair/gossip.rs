//! Finds copies that are behind, and catches them up from their peers.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use aurora_os::error::Result;
use aurora_page::Lsn;
use aurora_proto::{Job, NodeId, Volume, gossip};
use aurora_redo::PgId;
use aurora_volume::node::Node;

use crate::repair::Repair;
use crate::repair::corruption::sort_sources;

impl Repair {
    /// Copies missing records from peers. A copy that lags below the GC horizon needs all pages of its group instead.
    /// That long transfer is left to the repair queue, because running it here in one go would keep the WAL from being
    /// trimmed meanwhile.
    pub(crate) fn gossip(&self) {
        // Use the manifest's GC horizon, because a node that was unreachable may have an older one.
        let (floor, mut by_pages) = (self.storage.floor(), Vec::new());
        for (pg, lagging_copies) in self.lagging_copies() {
            for node in lagging_copies
                .iter()
                .filter(|node| !self.is_handled_by_repair_queue(node, pg))
            {
                let page_copy_job =
                    (self.storage.scl(node, pg) < floor).then(|| self.whole_group(node, pg, floor));
                // If no full copy can supply the pages, log-only copies may still have the records.
                if let Some(page_copy_job) =
                    page_copy_job.filter(|job| job.is_some() || !self.storage.has_tails())
                {
                    by_pages.extend(page_copy_job);
                    continue;
                }
                let outcome = self.gossip_to(node, pg, floor);
                node.note_repair(pg, outcome.is_err());
                self.storage.note_failure(outcome);
            }
        }
        if !by_pages.is_empty() {
            self.queue(by_pages);
        }
    }

    /// For each group, the available nodes whose copies lack durable records.
    fn lagging_copies(&self) -> Vec<(PgId, Vec<Arc<Node>>)> {
        let vdl = self.volume.vdl();
        let groups = (0..self.volume.segments() as u32).map(PgId);
        let upto = |pg| (pg, self.volume.pgcl(pg).min(vdl), Vec::new());
        let mut groups: Vec<(PgId, Lsn, Vec<Arc<Node>>)> = groups.map(upto).collect();
        let is_available = |node: &Arc<Node>| node.acknowledges() && node.is_readable();
        for node in self.storage.live_nodes().into_iter().filter(is_available) {
            for (pg, scl) in node.scls() {
                let group = groups.get_mut(pg.0 as usize);
                if let Some((_, _, lagging_copies)) = group.filter(|(_, upto, _)| scl < *upto) {
                    lagging_copies.push(node.clone());
                }
            }
        }
        groups.retain(|(_, _, lagging_copies)| !lagging_copies.is_empty());
        groups
            .into_iter()
            .map(|(pg, _, lagging_copies)| (pg, lagging_copies))
            .collect()
    }

    /// Whether the repair queue is filling a copy, or is about to.
    fn is_handled_by_repair_queue(&self, node: &Node, pg: PgId) -> bool {
        let waits = || self.rebuilds.lacks_pages(node.id());
        self.repairs_group(node.id(), pg) || waits()
    }

    /// Plans a job that brings a copy from below the GC horizon (`floor`) up to date with a peer's pages. Returns
    /// `None` if no peer can supply them.
    pub(crate) fn whole_group(&self, node: &Node, pg: PgId, floor: Lsn) -> Option<Job> {
        let mut peers = self.storage.peers(node);
        sort_sources(&mut peers);
        let peers: Vec<NodeId> = peers.iter().map(|peer| peer.id()).collect();
        self.group(pg).catch_up(node.id(), &peers, floor)
    }

    /// Fetches the missing records of a copy that is complete up to the GC horizon.
    fn gossip_to(&self, node: &Arc<Node>, pg: PgId, floor: Lsn) -> Result<()> {
        let mut failed = None;
        for peer in self.storage.peers(node) {
            let floor = self.storage.records_from(&peer, pg, floor);
            let summary = peer.with_copy(pg, |copy| gossip::summary(copy, floor));
            let Some(summary) = summary else { continue };
            let asks = node.with_copy(pg, |copy| gossip::asks(copy, &summary));
            for ask in asks.into_iter().flatten() {
                let gap = ask.gap;
                if gap.after < floor && self.storage.has_tails() {
                    continue;
                }
                // Copy only up to the group's last record at or below the VDL. Later batches may still be in flight,
                // and an SCL that is not a record's LSN would need a flush to become durable.
                let vdl = self.volume.vdl();
                let named = || peer.with_copy(pg, |copy| copy.last_upto(vdl)).flatten();
                let last = self.volume.last_upto(pg, vdl).or_else(named);
                let upto = gap.upto.min(last.unwrap_or(vdl));
                // A peer supplies only the records that it has on disk.
                let peer_durable = peer
                    .with_copy(pg, |copy| copy.complete_prefix_end(&gap))
                    .flatten();
                let Some(upto) = peer_durable
                    .map(|peer_durable| upto.min(peer_durable))
                    .filter(|upto| *upto > gap.after)
                else {
                    continue;
                };
                let job = Job {
                    pg,
                    from: peer.id(),
                    to: node.id(),
                    after: gap.after,
                    upto,
                    pages: false,
                };
                match self.copy_now(&job) {
                    Ok(()) => {
                        _ = (self.repaired_records)
                            .fetch_add(upto.0 - gap.after.0, Ordering::Relaxed)
                    }
                    // Another peer may have an intact copy.
                    Err(error) => failed = Some(error),
                }
            }
        }
        failed.map_or(Ok(()), Err)
    }
}
