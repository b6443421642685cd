//! Runs a scan request for another process.

use std::cell::OnceCell;
use std::sync::Arc;

use aurora_engine::LeafInRange;
use aurora_os::util::interrupt::Interrupt;
use aurora_page::{KeyBuf, PageId, Schema};
use aurora_scan::{Job, Partial, WireBatch};
use aurora_volume::remote::work::Bytes;

use crate::query::fold::{Caller, Folds};
use crate::query::leaf_batches::{BatchMaker, Leaves, Part};
use crate::query::message::{Pages, ScanAnswer, ScanFault, ScanPlan, ScanReply, Select};
use crate::scan_cache::extent::UsedPages;

/// A process's way to the pages of one table at one read point.
pub trait Site {
    /// Runs a job over the first of some extents, until the result is large enough for a reply. `is_filtered` says that
    /// the reply will be smaller than the result, provided that it covers all extents.
    fn fold(
        &self,
        job: &Arc<Job>,
        extents: &[UsedPages],
        is_filtered: bool,
        caller: Caller<'_>,
    ) -> Result<Folds, ScanFault>;

    /// The source of leaves, and the most bytes of rows that a reply can hold. `None` if it has no leaves.
    fn leaves(&self) -> Option<(&dyn Leaves, usize)>;

    /// Whether a reply has the rows of all leaves that were asked for. Otherwise it ends with the first batch.
    fn finishes_parts(&self) -> bool {
        false
    }
}

/// A decoded [`ScanPlan`], which may serve many requests.
pub struct OpenScan {
    plan: ScanPlan,
    job: Option<Arc<Job>>,
    /// Created on first use, because it takes a share of the memory budget.
    maker: OnceCell<BatchMaker>,
}

impl OpenScan {
    /// Decodes a plan. Declines it if it is invalid.
    pub fn new(plan: ScanPlan) -> Result<OpenScan, ScanFault> {
        OpenScan::decoding_with(plan, |job| Job::decode(job).map(Arc::new))
    }

    /// Like [`OpenScan::new`], for a caller that caches decoded jobs.
    pub fn decoding_with(
        plan: ScanPlan,
        decode: impl FnOnce(&[u8]) -> Option<Arc<Job>>,
    ) -> Result<OpenScan, ScanFault> {
        let job = match &plan.select {
            Select::All(_) => None,
            Select::Job(job) => Some(decode(&job.0).ok_or(ScanFault::Declined)?),
        };
        let maker = OnceCell::new();
        Ok(OpenScan { plan, job, maker })
    }

    /// Scans the first of `pages`, as many as make one reply.
    pub fn run(&self, site: &dyn Site, pages: &Pages, caller: Caller<'_>) -> ScanAnswer {
        match pages {
            Pages::Extents { extents, having } => self.fold(site, extents, having.as_ref(), caller),
            Pages::Leaves(leaves) => self.rows(site, leaves, caller.0),
        }
    }

    fn fold(
        &self,
        site: &dyn Site,
        extents: &[UsedPages],
        having: Option<&Bytes>,
        caller: Caller<'_>,
    ) -> ScanAnswer {
        let job = self.job.as_ref().ok_or(ScanFault::Declined)?;
        let having = having.and_then(|having| job.decode_having(&having.0));
        let folds = site.fold(job, extents, having.is_some(), caller)?;
        let (mut partials, mut report) = (folds.partials.into_iter(), folds.report);
        let units = report.parts as usize;
        let partials = match having.filter(|_| units == extents.len()) {
            Some(having) => {
                let mut total = Partial::new(job.clone());
                partials.try_for_each(|partial| total.merge(partial))?;
                vec![total.into_wire_where(&having)]
            }
            None => partials.map(Partial::into_wire).collect(),
        };
        report.bytes_returned = partials.iter().map(|it| it.bytes() as u64).sum();
        Ok(ScanReply {
            units,
            partials,
            batches: Vec::new(),
            loose: folds.loose,
            report,
        })
    }

    /// Reads all leaves, or one batch of rows plus the rest of the leaf in which it ends.
    fn rows(
        &self,
        site: &dyn Site,
        leaves: &[(PageId, bool)],
        is_cancelled: Interrupt<'_>,
    ) -> ScanAnswer {
        let (source, bytes_max) = site.leaves().ok_or(ScanFault::Declined)?;
        let (plan, schema) = (&self.plan, self.schema().ok_or(ScanFault::Declined)?);
        let maker = self.maker.get_or_init(|| {
            let bound = |at: usize| plan.bounds[at].as_deref().map(KeyBuf::from_slice);
            let (job, bounds) = (self.job.clone(), (bound(0), bound(1)));
            BatchMaker::new((plan.table, schema), job, bounds, plan.at)
        });
        let leaf = |&(page, is_cut): &(PageId, bool)| LeafInRange { page, is_cut };
        let mut next = Some(Part::new(leaves.iter().map(leaf).collect()));
        let mut reply = ScanReply {
            units: leaves.len(),
            ..ScanReply::default()
        };
        while let Some(part) = next {
            let made = maker.make(source, part, is_cancelled)?;
            reply.batches.extend(made.batches.iter().map(WireBatch::of));
            reply.report.counters.add(&made.counters);
            reply.report.bytes_scanned += made.bytes_scanned;
            if reply.batches.iter().map(WireBatch::bytes).sum::<usize>() > bytes_max {
                return Err(ScanFault::Declined);
            }
            if site.finishes_parts() {
                next = made.rest;
                continue;
            }
            reply.units -= made.rest.as_ref().map_or(0, |rest| rest.leaves.len());
            next = made.rest.and_then(Part::into_open_leaf);
        }
        source.report(&mut reply.report);
        Ok(reply)
    }

    /// The table's schema. `None` if the job returns groups, and so has no rows in key order.
    fn schema(&self) -> Option<&Schema> {
        if let Select::All(schema) = &self.plan.select {
            return Some(schema);
        }
        let plan = self.job.as_ref()?.plan();
        (!plan.is_grouped()).then(|| plan.input())
    }
}
