//! The copies of one protection group at one moment: what a copy that is far behind needs, and who can give it.

use aurora_node::ToNode;
use aurora_page::{Lsn, PageId};
use aurora_proto::{Ask, Gap, Job, NodeId, NodeSet, full_copies_complete_lsn};
use aurora_redo::PgId;

/// A log-only copy may skip only what so many full copies have. It would otherwise stand in a quorum for too few.
pub const FULL_COPIES_MIN: usize = 2;

/// A copy on a node that is not lost.
#[derive(Clone, Copy, Debug)]
pub struct CopyStatus {
    /// Its node.
    pub node: NodeId,
    /// How far it is complete.
    pub scl: Lsn,
    /// For a log-only copy: it may have dropped the records of the present timeline up to here.
    pub released: Lsn,
    /// Whether it can be read now.
    pub answers: bool,
    /// Whether its WAL works.
    pub has_log: bool,
    /// Whether it takes part in commits now.
    pub acknowledges: bool,
}

/// See the module.
#[derive(Clone, Debug)]
pub struct Group {
    /// The group.
    pub pg: PgId,
    /// Its copies, by ascending node.
    pub copies: Vec<CopyStatus>,
    /// The log-only nodes of the volume.
    pub tails: NodeSet,
    /// Its full members that count, without those that are being rebuilt. Log-only copies keep what one of these lacks.
    pub awaited: NodeSet,
    /// The volume's durable LSN.
    pub vdl: Lsn,
    /// A copy that is complete up to here has everything that is durable.
    pub durable: Lsn,
}

/// Whether a job brings pages instead of records. An empty full copy always gets pages.
pub fn by_pages(job: &Job, tails: NodeSet) -> bool {
    job.pages || job.after.is_none() && !tails.contains(job.to)
}

/// The request to a job's source for its first part.
pub fn first_request(job: &Job, epoch: u64, tails: NodeSet, segment_pages: u64) -> ToNode {
    let Job {
        pg, after, upto, ..
    } = *job;
    let pages = by_pages(job, tails) && !tails.contains(job.from);
    let gap = Gap { after, upto };
    ToNode::Ask {
        asker: job.to,
        ask: Ask { pg, epoch, gap },
        resume: pages.then_some(PageId(u64::from(pg.0) * segment_pages)),
    }
}

impl Group {
    /// The copy of a node.
    pub fn copy(&self, node: NodeId) -> Option<&CopyStatus> {
        self.copies.iter().find(|copy| copy.node == node)
    }

    fn is_tail(&self, copy: &CopyStatus) -> bool {
        self.tails.contains(copy.node)
    }

    /// The other full copies that are complete up to an LSN, even if they do not answer now.
    fn full_with(&self, upto: Lsn, not: NodeId) -> impl Iterator<Item = &CopyStatus> {
        let has_all = move |copy: &&CopyStatus| copy.node != not && copy.scl >= upto;
        (self.copies.iter().filter(has_all)).filter(|copy| !self.is_tail(copy))
    }

    /// The number of copies that take part and have everything.
    pub(crate) fn healthy(&self) -> usize {
        let is_healthy = |copy: &&CopyStatus| copy.acknowledges && copy.scl >= self.durable;
        self.copies.iter().filter(is_healthy).count()
    }

    /// How far a node can get without records. A full copy gets pages. A log-only copy skips what all full copies have.
    pub fn passed_by(&self, node: NodeId) -> Lsn {
        if !self.tails.contains(node) {
            return Lsn::MAX;
        }
        let scl = |id| Some(self.copy(id).filter(|copy| copy.has_log)?.scl);
        let others = self.copies.iter().filter(|copy| copy.node != node);
        full_copies_complete_lsn(self.awaited.iter().map(scl), others.map(|it| it.released))
    }

    /// The repair of an empty copy, if a full copy has everything. Adjacent groups get different sources.
    pub fn first_fill(&self, node: NodeId) -> Option<Job> {
        let upto = self.durable.min(self.passed_by(node));
        let sources: Vec<_> = self.full_with(upto, node).collect();
        let from = sources.get(self.pg.0 as usize % sources.len().max(1))?;
        (!upto.is_none() && self.copy(node)?.scl.is_none()).then_some(Job {
            pg: self.pg,
            from: from.node,
            to: node,
            after: Lsn::NONE,
            upto,
            pages: true,
        })
    }

    /// The repair of a copy that is below the GC horizon `floor`. Its source is the first of `peers` that has
    /// everything, or else the one that has most.
    pub fn catch_up(&self, node: NodeId, peers: &[NodeId], floor: Lsn) -> Option<Job> {
        let peers = || peers.iter().filter_map(|peer| self.copy(*peer));
        let full = || peers().filter(|peer| !self.is_tail(peer));
        let whole = full().find(|peer| peer.scl >= self.durable);
        let from = whole.or_else(|| full().max_by_key(|peer| peer.scl))?;
        let job = Job {
            pg: self.pg,
            from: from.node,
            to: node,
            after: self.copy(node)?.scl,
            upto: from.scl.min(self.vdl).min(self.passed_by(node)),
            pages: true,
        };
        if !self.tails.contains(node) {
            // An idle group ends far below the horizon.
            return (job.upto >= floor.min(self.durable)).then_some(job);
        }
        if job.upto > job.after {
            return Some(job);
        }
        // It may skip nothing, and full copies have collected what it lacks. Another log-only copy may have kept that.
        let has_kept = |peer: &&CopyStatus| peer.scl >= self.durable && peer.released <= job.after;
        let from = peers().filter(|peer| self.is_tail(peer)).find(has_kept)?;
        Some(Job {
            from: from.node,
            upto: self.durable,
            pages: false,
            ..job
        })
    }

    /// The nodes that can give all that a job brings, in ascending order.
    pub fn sources(&self, job: &Job, floor: Lsn) -> Vec<NodeId> {
        let by_records = !by_pages(job, self.tails);
        let is_collected = !self.tails.is_empty() && by_records && job.after < floor;
        let gives = |copy: &&CopyStatus| {
            let has_kind = if self.is_tail(copy) {
                by_records
            } else {
                !is_collected
            };
            has_kind && copy.answers && copy.node != job.to && copy.scl >= job.upto
        };
        self.copies.iter().filter(gives).map(|it| it.node).collect()
    }

    /// Whether a job waits for pages that no full copy has. Log-only copies may have the records, but gossip leaves a
    /// copy alone while it has a repair.
    pub(crate) fn is_left_to_tails(&self, job: &Job) -> bool {
        let wants_pages = by_pages(job, self.tails) && !self.tails.contains(job.to);
        !self.tails.is_empty() && wants_pages && self.full_with(job.upto, job.to).next().is_none()
    }
}
