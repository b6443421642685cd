//! Parallel query in other processes: the plan goes out, and the partial results that come back are merged.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Instant;

use aurora_os::error::Result;
use aurora_os::io::temp_file::TempLocation;
use aurora_os::util::clock::micros;
use aurora_os::util::interrupt::{Interrupt, check_interrupt};
use aurora_page::{Geometry, Lsn, ObjectId};
use aurora_redo::PgId;
use aurora_scan::{Job, Partial};
use aurora_volume::remote::work::Bytes;
use aurora_volume::volume::group_of;
use parking_lot::Mutex;

use crate::query::fold::{Caller, QueryError};
use crate::query::link::{Reach, Requests, ScanLink};
use crate::query::message::{Pages, ScanPlan, ScanReply};
use crate::query::spill::{Scanned, Spill, spill_share};
use crate::query::stats::ScanReport;
use crate::scan_cache::extent::UsedPages;

/// The limit of [`Gather::Few`], as `(base, divisor)`: at most `base + scanned / divisor` rows pass the filter.
const FEW_ROWS: (u64, u64) = (16 << 10, 16);

/// The result of a parallel query, or `None` if the other processes did not run it.
pub type Outcome = Result<Option<(Scanned, ScanReport)>, QueryError>;

/// Limits the size of the result that an instance collects from the storage nodes. Beyond the limit, the pushed-down
/// scan is abandoned and returns `None`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Gather {
    /// Collect any result, spilling to files if necessary.
    All,
    /// Collect the result only if it fits in memory.
    Unspilled,
    /// Collect the result only if it fits in memory and few rows pass the filter. Many rows are cheaper to transfer as
    /// pages.
    Few,
}

impl ScanPlan {
    /// The plan of a job over some extents. Returns `None` if it is too large to send.
    pub fn of_extents(
        (table, at): (ObjectId, Lsn),
        (geometry, extents): (Geometry, &[UsedPages]),
        job: &Job,
        reach: Reach,
    ) -> Option<ScanPlan> {
        let groups = extents.iter().map(|it| group_of(geometry, it.first));
        Some(ScanPlan {
            table,
            at,
            select: reach.encode(job)?,
            bounds: [None, None],
            groups: groups.collect::<BTreeSet<PgId>>().into_iter().collect(),
        })
    }
}

/// The results of a parallel query so far. Several links may contribute, one after another.
pub struct Gathering<'g> {
    /// What the other processes are asked.
    pub plan: &'g ScanPlan,
    job: &'g Arc<Job>,
    gather: Gather,
    /// The extents whose results are not merged yet.
    left: Vec<UsedPages>,
    total: Partial,
    spill: Option<Spill>,
    location: TempLocation,
    /// Set if `total` is too large, or holds only a part of some reply.
    is_abandoned: bool,
    /// The leaves that are candidates for repacking.
    pub(super) loose: Vec<UsedPages>,
    pub(super) report: ScanReport,
    begun: Instant,
}

impl<'g> Gathering<'g> {
    /// Starts with all of `extents` left. Results that outgrow memory go to `location`.
    pub fn new(
        (plan, extents): (&'g ScanPlan, Vec<UsedPages>),
        (job, gather): (&'g Arc<Job>, Gather),
        location: TempLocation,
    ) -> Gathering<'g> {
        Gathering {
            plan,
            job,
            gather,
            left: extents,
            total: Partial::new(job.clone()),
            spill: None,
            location,
            is_abandoned: false,
            loose: Vec::new(),
            report: ScanReport::default(),
            begun: Instant::now(),
        }
    }

    /// The extents whose results are not merged yet.
    pub fn left(&self) -> &[UsedPages] {
        &self.left
    }

    /// Asks a link for the extents that are left, and merges the results that it gets.
    pub fn ask(
        &mut self,
        link: &mut dyn ScanLink,
        (interrupt, on_progress): Caller<'_>,
    ) -> Result<(), QueryError> {
        let having = (self.report.parts == 0).then(|| self.job.encode_having());
        let pages = Pages::Extents {
            extents: self.left.clone(),
            having: having.flatten().map(Bytes),
        };
        let (pace, all) = (Mutex::default(), self.report.parts + pages.count() as u64);
        let mut requests = Requests::new(link, (self.plan, &pages), &pace, 0);
        let mut is_merged = vec![false; pages.count()];
        let mut merge_all = || {
            while !self.is_abandoned {
                let merged = self.report.parts;
                match requests.next((interrupt, &|started| on_progress(merged + started, all))) {
                    Ok(Some((units, reply))) => {
                        is_merged[units].fill(true);
                        self.merge(reply, interrupt)?;
                    }
                    Ok(None) => break,
                    Err(fault) => return fault.into_outcome::<(), QueryError>().map(drop),
                }
            }
            Ok(())
        };
        let done = merge_all();
        // Do this after an error too, because the caller may try again over another link.
        let mut is_merged = is_merged.into_iter();
        self.left.retain(|_| is_merged.next() == Some(false));
        done
    }

    fn merge(&mut self, reply: ScanReply, interrupt: Interrupt<'_>) -> Result<(), QueryError> {
        self.is_abandoned = true;
        for partial in &reply.partials {
            self.total.merge_wire(partial)?;
            let (counters, gather) = (self.total.counters, self.gather);
            let is_full = self.total.is_over(spill_share(self.job, 1));
            let are_many = counters.rows_passed > FEW_ROWS.0 + counters.rows_scanned / FEW_ROWS.1;
            if gather != Gather::All && is_full || gather == Gather::Few && are_many {
                return Ok(());
            }
            if is_full {
                let create = || Spill::new(self.location.clone(), self.job);
                (self.spill.get_or_insert_with(create)).take(&mut self.total)?;
            }
            check_interrupt(interrupt)?;
        }
        self.report.add(reply.report);
        self.loose.extend(reply.loose);
        self.is_abandoned = false;
        Ok(())
    }

    /// Whether the result covers every extent.
    pub(super) fn is_complete(&self) -> bool {
        !self.is_abandoned && self.left.is_empty()
    }

    /// Returns the result, if it is complete. Otherwise the caller runs the query itself, which also gives the exact
    /// error if the plan fails on a row.
    pub fn finish(self) -> Outcome {
        if !self.is_complete() {
            return Ok(None);
        }
        let mut report = self.report;
        (report.at, report.spilled) = (self.plan.at, self.spill.is_some());
        let scanned = Scanned::of(self.total, self.spill)?;
        report.took_us = micros(self.begun.elapsed());
        Ok(Some((scanned, report)))
    }
}
