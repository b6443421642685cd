//! Finds copies that are behind, and catches them up from their peers.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use aurora_page::Lsn;
use aurora_proto::{Job, NodeId, Volume, gossip, shared_by_full};
use aurora_redo::PgId;

use crate::error::Error;
use crate::node::Node;
use crate::repair::Repair;
use crate::repair::corruption::sort_by_size;
use crate::repair::hydrate::hydrate;

impl Repair {
    /// Gives each copy that lacks records what a peer has of them. Where these may have been collected it takes the pages of the whole
    /// group, which is left to the repairs: the log is not given up while this goes on.
    pub(crate) fn gossip(&self) {
        // The one on record: a node that was away has perhaps not heard of it yet.
        let (floor, mut by_pages) = (self.storage.floor(), Vec::new());
        for (pg, complete, behind) in self.behind() {
            for node in behind.iter().filter(|node| !self.is_filled(node, pg)) {
                let whole = (self.storage.scl(node, pg) < floor)
                    .then(|| self.whole_group(node, pg, complete, floor));
                // Tails have what a full copy lacks, record by record, where no other full one has it.
                if let Some(whole) = whole.filter(|job| job.is_some() || !self.storage.has_tails())
                {
                    by_pages.extend(whole);
                    continue;
                }
                let outcome = self.gossip_to(node, pg, floor);
                node.note_repair(pg, outcome.is_err());
                if let Err(error) = outcome {
                    self.storage.background.note(error);
                }
            }
        }
        if !by_pages.is_empty() {
            self.queue(by_pages);
        }
    }

    /// The groups of which some copies lack what is durable: up to where that goes, and the nodes that take part and have such a copy.
    fn behind(&self) -> Vec<(PgId, Lsn, Vec<Arc<Node>>)> {
        let vdl = self.volume.vdl();
        let groups = (0..self.volume.segments() as u32).map(PgId);
        let upto = |pg| (pg, self.volume.pgcl(pg).min(vdl), Vec::new());
        let mut groups: Vec<(PgId, Lsn, Vec<Arc<Node>>)> = groups.map(upto).collect();
        let takes_part = |node: &Arc<Node>| node.acknowledges() && !node.gate.is_stalled();
        for node in self.storage.living().into_iter().filter(takes_part) {
            node.with_copies(|copies| {
                for copy in copies.iter() {
                    let group = groups.get_mut(copy.state().pg.0 as usize);
                    if let Some((_, _, behind)) = group.filter(|(_, upto, _)| copy.scl() < *upto) {
                        behind.push(node.clone());
                    }
                }
            });
        }
        groups.retain(|(_, _, behind)| !behind.is_empty());
        groups
    }

    /// Whether a copy is given what it lacks by the repairs, or will be.
    fn is_filled(&self, node: &Node, pg: PgId) -> bool {
        let waits = || self.rebuilds.waits(node.id());
        self.repairs_group(node.id(), pg) || waits()
    }

    /// The repair that gives a copy everything of its group: from a peer that has all that is durable, or else from the one that has most.
    pub(crate) fn whole_group(
        &self,
        node: &Node,
        pg: PgId,
        complete: Lsn,
        floor: Lsn,
    ) -> Option<Job> {
        let mut peers = self.storage.peers(node);
        peers.retain(|peer| !self.volume.is_tail(peer.id()) && peer.holds(pg));
        sort_by_size(&mut peers);
        let scl = |peer: &Arc<Node>| self.storage.scl(peer, pg);
        let whole = peers.iter().find(|peer| scl(peer) >= complete);
        let from = whole.or_else(|| peers.iter().max_by_key(|peer| scl(peer)))?;
        let vdl = self.volume.vdl();
        let job = Job {
            pg,
            from: from.id(),
            to: node.id(),
            after: self.storage.scl(node, pg),
            upto: scl(from).min(vdl).min(self.passed_by(node, pg)),
            pages: true,
        };
        if self.volume.is_tail(node.id()) {
            let passes = (job.upto > job.after).then_some(job);
            return passes.or_else(|| self.kept_by_tail(node, pg, complete));
        }
        // The floor is the volume's, and a group that is idle ends far below it.
        (job.upto >= floor.min(complete)).then_some(job)
    }

    /// The repair that gives a tail records that full copies may have collected: from one that has kept all of them. They may be many.
    fn kept_by_tail(&self, node: &Node, pg: PgId, complete: Lsn) -> Option<Job> {
        let after = self.storage.scl(node, pg);
        let mut tails = self.storage.peers(node);
        tails.retain(|peer| self.volume.is_tail(peer.id()) && peer.has_upto(pg, complete));
        let from = tails
            .iter()
            .find(|tail| self.storage.records_from(tail, pg, Lsn::NONE) <= after)?;
        Some(Job {
            pg,
            from: from.id(),
            to: node.id(),
            after,
            upto: complete,
            pages: false,
        })
    }

    /// Gives a copy that has everything up to the floor the records that it lacks.
    fn gossip_to(&self, node: &Arc<Node>, pg: PgId, floor: Lsn) -> Result<(), Error> {
        let mut failed = None;
        for peer in self.storage.peers(node) {
            let floor = self.storage.records_from(&peer, pg, floor);
            let summary =
                peer.with_copies(|copies| copies.get(pg).map(|copy| gossip::summary(copy, floor)));
            let Some(summary) = summary else { continue };
            let asks =
                node.with_copies(|copies| copies.get(pg).map(|copy| gossip::asks(copy, &summary)));
            for ask in asks.into_iter().flatten() {
                let gap = ask.gap;
                if gap.after < floor && self.storage.has_tails() {
                    continue;
                }
                // Above the VDL the writer's own batches may still be on their way. To end between two records costs a flush.
                let vdl = self.volume.vdl();
                let named = || peer.with_copies(|copies| copies.get(pg)?.last_upto(vdl));
                let last = self.volume.last_upto(pg, vdl).or_else(named);
                let upto = gap.upto.min(last.unwrap_or(vdl));
                // And a peer speaks only for what it has on disk.
                let vouched =
                    peer.with_copies(|copies| copies.get(pg).and_then(|copy| copy.vouches(&gap)));
                let Some(upto) = vouched
                    .map(|vouched| upto.min(vouched))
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
                let manifest = self.storage.meta.lock().manifest.clone();
                let volume = &self.volume;
                match hydrate(
                    &manifest,
                    &volume.nodes(),
                    &volume.devices(),
                    &job,
                    volume.vdl(),
                    false,
                ) {
                    Ok(ack) => {
                        self.repaired_records
                            .fetch_add(upto.0 - gap.after.0, Ordering::Relaxed);
                        volume.acknowledge_one(node, ack);
                    }
                    // Another peer may have it whole.
                    Err(error) => failed = Some(error),
                }
            }
        }
        failed.map_or(Ok(()), Err)
    }

    /// Up to here a node can be given a group without its records: a full copy gets pages, and a tail need not have what all full copies have.
    /// Where one of those is away, other tails know: what they have given up it has. One that is being filled gets pages.
    pub(crate) fn passed_by(&self, node: &Node, pg: PgId) -> Lsn {
        if !self.volume.is_tail(node.id()) {
            return Lsn::MAX;
        }
        let mut tails = self.storage.tails();
        tails.retain(|tail| tail.id() != node.id() && tail.holds(pg));
        let given_up = tails.iter().map(|tail| tail.store.released(pg));
        // As the writer knows them: whoever changes members has the manifest locked, and asks for this meanwhile.
        let full = self.volume.full_members(pg);
        let awaited = full.iter().filter(|id| !self.rebuilds.fills(*id));
        let scl = |id: NodeId| {
            let node = self.volume.node(id).filter(|node| node.has_log())?;
            Some(self.storage.scl(&node, pg))
        };
        shared_by_full(awaited.map(scl), given_up)
    }
}
