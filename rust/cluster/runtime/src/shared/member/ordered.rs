//! A member's scan in key order. Leaves that the storage nodes cannot serve are read through the member's buffer pool.

use std::collections::VecDeque;
use std::sync::Arc;

use aurora_engine::{LeafInRange, LeafWalk, OverflowReader, Prefetch};
use aurora_instance::query::leaf_batches::{Leaves, LoadedLeaf, RunLeaves};
use aurora_instance::query::link::Reach;
use aurora_instance::query::ordered::{Asked, OrderedScan, OverLink, ScanHead};
use aurora_instance::query::ordered_pages::{LastExtent, LeafPages};
use aurora_instance::query::stats::{PqRequest, ScanReport};
use aurora_os::error::Result;
use aurora_os::util::interrupt::Interrupt;
use aurora_page::{Lsn, OverflowRef, PageId};
use aurora_scan::Job;
use aurora_volume::volume::group_of;

use crate::cluster::Cluster;
use crate::shared::member::owner_scan::OwnerRows;
use crate::shared::member::{Core, Member};
use crate::shared::owner::call::check_read_point;
use crate::shared::owner::own_member::Sequencer;

/// The number of following leaves that are prefetched on a cache miss.
const READ_AHEAD: usize = 16;

struct MemberHead {
    core: Arc<Core>,
    at: Lsn,
    nodes: Nodes,
}

/// Where the storage nodes are.
enum Nodes {
    /// This process is the owner, and reads from the nodes for as long as it is.
    Own(Box<LeafPages>, Arc<Sequencer>),
    /// The nodes run in another process, which is the owner.
    Owner(OwnerRows),
    /// The nodes are storage servers.
    Servers,
}

impl MemberHead {
    /// Reads from the nodes in this process. `None` if this process is not the owner, or has handed over.
    fn read_own<T>(&self, read: impl FnOnce(&LeafPages) -> Result<T>) -> Option<Result<T>> {
        let Nodes::Own(pages, own) = &self.nodes else {
            return None;
        };
        Some(read(pages)).filter(|read| read.is_ok() || !own.has_left())
    }
}

impl Leaves for MemberHead {
    fn run(
        &self,
        job: &Arc<Job>,
        next: &VecDeque<LeafInRange>,
        last: &mut Option<LastExtent>,
    ) -> Result<Option<RunLeaves>> {
        self.read_own(|pages| pages.run(job, next, last))
            .unwrap_or(Ok(None))
    }

    fn get(
        &self,
        place: LeafInRange,
        next: &VecDeque<LeafInRange>,
        last: &mut Option<LastExtent>,
        is_cancelled: Interrupt<'_>,
    ) -> Result<LoadedLeaf> {
        if let Some(read) = self.read_own(|pages| pages.get(place, next, last, is_cancelled)) {
            return read;
        }
        let (instance, at) = (&self.core.instance, self.at);
        if instance.resident(place.page, at).is_none() {
            let ahead = next.iter().take(READ_AHEAD).map(|it| it.page);
            let ahead: Vec<_> = ahead
                .filter(|it| instance.resident(*it, at).is_none())
                .collect();
            self.core.hints.prefetch(&ahead, at);
        }
        let page = self
            .core
            .run_step(is_cancelled, |engine| engine.page_at(place.page, at));
        page.map(LoadedLeaf::Pooled)
    }

    fn read_overflow(
        &self,
        reference: OverflowRef,
        is_cancelled: Interrupt<'_>,
    ) -> Result<Vec<u8>> {
        if let Some(read) = self.read_own(|pages| pages.read_overflow(reference, is_cancelled)) {
            return read;
        }
        let mut reader = OverflowReader::new(reference, self.at);
        self.core.run_step(is_cancelled, |engine| {
            engine.resume_overflow_read(&mut reader)
        })
    }

    fn report(&self, report: &mut ScanReport) {
        if let Nodes::Own(pages, _) = &self.nodes {
            pages.report(report);
        }
    }
}

impl ScanHead for MemberHead {
    fn reach(&self) -> Option<Reach> {
        match self.nodes {
            Nodes::Owner(_) => Some(Reach::Owner),
            _ => self.core.direct.as_ref().map(|_| Reach::Servers),
        }
    }

    fn with_link(&self, last: PageId, is_cancelled: Interrupt<'_>, ask: OverLink<'_>) -> Asked {
        self.core.check_open()?;
        if let Nodes::Owner(rows) = &self.nodes {
            return ask(&mut rows.link(&self.core));
        }
        let newest = group_of(self.core.volume.geometry(), last);
        (self.core).on_servers((self.at, newest), is_cancelled, |it| ask(&mut it.link()))
    }

    fn end(&self, report: &ScanReport) {
        if let Nodes::Owner(rows) = &self.nodes {
            rows.end(&self.core, report);
        }
    }
}

impl Member {
    /// Starts a scan that yields record batches in key order, like [`crate::Cluster::ordered_scan`].
    ///
    /// # Errors
    /// As [`Member::run`].
    pub fn ordered_scan(
        &self,
        walk: LeafWalk,
        job: Option<Arc<Job>>,
        interrupt: Interrupt<'_>,
    ) -> Result<OrderedScan> {
        let (core, at) = (self.core.clone(), walk.at());
        self.wait_durable(at, interrupt)?;
        let (nodes, request) = self.nodes_for(&walk, interrupt)?;
        let head = Box::new(MemberHead { core, at, nodes });
        Ok(OrderedScan::new(head, (walk, job), request))
    }

    fn nodes_for(
        &self,
        walk: &LeafWalk,
        interrupt: Interrupt<'_>,
    ) -> Result<(Nodes, Option<PqRequest>)> {
        if let Some(own) = self.core.sequencer() {
            let open = |cluster: &Cluster, interrupt: Interrupt<'_>| {
                let (query, at) = (&cluster.parts().query, walk.at());
                let request = query.begin_ordered();
                let pages = LeafPages::open(query, (walk.table().id, at), interrupt)?;
                check_read_point(cluster, at).map(|()| (pages, Some(request)))
            };
            if let Some((pages, request)) = self.core.at_sequencer(&own, interrupt, open)? {
                return Ok((Nodes::Own(Box::new(pages), own), request));
            }
        }
        if self.is_distributed() {
            return Ok((Nodes::Servers, None));
        }
        Ok((Nodes::Owner(OwnerRows::begin(&self.core, interrupt)?), None))
    }
}
