//! An ordered scan at a member of a distributed cluster. What the servers do not give, it reads through its buffer pool.

use std::collections::VecDeque;
use std::sync::Arc;

use aurora_engine::{Attempt, LeafPlace, LeafWalk, OverflowReader, Prefetch, Stop};
use aurora_page::{Lsn, OverflowRef, PageId};
use aurora_scan::Job;

use crate::error::Error;
use crate::query::leaf_batches::{Held, Leaves};
use crate::query::on_servers::Servers;
use crate::query::ordered::{OrderedScan, ScanHead};
use crate::query::ordered_pages::LastExtent;
use crate::query::rows_on_servers::{Answer, ReachesServers};
use crate::shared::member::storage::group_of;
use crate::shared::member::{Core, Member};
use crate::util::interrupt::Interrupt;

/// So many leaves are fetched together with a missing one.
const READ_AHEAD: usize = 16;

struct MemberHead {
    core: Arc<Core>,
    at: Lsn,
}

impl MemberHead {
    /// Runs a step that reads at the scan's read point, and so can only lack pages.
    fn read<T>(
        &self,
        gone: Interrupt<'_>,
        mut step: impl FnMut() -> Attempt<T>,
    ) -> Result<T, Error> {
        loop {
            self.core.check_open()?;
            match step() {
                Ok(done) => return Ok(done),
                Err(Stop::NeedPage { page, at }) => self.core.fetch(page, at, gone)?,
                Err(Stop::Failed(error)) => return Err(error.into()),
                Err(other) => return Err(Error::corrupt(format!("a read stopped for {other:?}"))),
            }
        }
    }
}

impl Leaves for MemberHead {
    fn get(
        &self,
        place: LeafPlace,
        next: &VecDeque<LeafPlace>,
        _: &mut Option<LastExtent>,
        gone: Interrupt<'_>,
    ) -> Result<Held, Error> {
        let (instance, at) = (&self.core.instance, self.at);
        if instance.resident(place.page, at).is_none() {
            let ahead = next.iter().take(READ_AHEAD).map(|it| it.page);
            let ahead: Vec<_> = ahead
                .filter(|it| instance.resident(*it, at).is_none())
                .collect();
            self.core.hints.prefetch(&ahead, at);
        }
        let page = self.read(gone, || instance.page_at(place.page, at));
        page.map(Held::Pooled)
    }

    fn long(&self, reference: OverflowRef, gone: Interrupt<'_>) -> Result<Vec<u8>, Error> {
        let mut reader = OverflowReader::new(reference, self.at);
        self.read(gone, || self.core.instance.read_overflow_on(&mut reader))
    }
}

impl ReachesServers for MemberHead {
    fn has_servers(&self) -> bool {
        self.core.direct.is_some()
    }

    fn ask(
        &self,
        last: PageId,
        gone: Interrupt<'_>,
        request: &dyn Fn(&Servers<'_>) -> Answer,
    ) -> Answer {
        self.core.check_open()?;
        let newest = group_of(self.core.volume.geometry, last);
        self.core.on_servers((self.at, newest), gone, request)
    }
}

impl ScanHead for MemberHead {}

impl Member {
    /// See [`crate::Cluster::ordered_scan`].
    ///
    /// # Errors
    /// As [`Member::run`].
    pub fn ordered_scan(
        &self,
        walk: LeafWalk,
        job: Option<Arc<Job>>,
        interrupt: Interrupt<'_>,
    ) -> Result<OrderedScan, Error> {
        let (core, at) = (self.core.clone(), walk.at());
        self.wait_durable(at, interrupt)?;
        let head = Box::new(MemberHead { core, at });
        Ok(OrderedScan::new(head, (walk, job), None))
    }
}
