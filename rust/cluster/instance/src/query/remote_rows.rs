//! An ordered scan in other processes: lists of leaves go out, and record batches come back.
//!
//! If no process returns the rows of a part, the instance reads those leaves itself, which also yields the exact error
//! for a row on which the plan fails.

use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

use aurora_coordinator::Pace;
use aurora_engine::LeafWalk;
use aurora_scan::{Job, WireBatch};
use parking_lot::Mutex;

use crate::query::leaf_batches::{BatchMaker, OrderedError, Part, PartOutput};
use crate::query::link::{Reach, Requests, ScanLink};
use crate::query::message::{Pages, ScanFault, ScanPlan, Select};
use crate::query::stats::ScanReport;

/// The state shared by the parts of one scan.
pub(super) struct RemoteRows {
    pub(super) reach: Reach,
    plan: ScanPlan,
    pace: Mutex<Pace>,
    turn: AtomicUsize,
    /// Set once a server has declined, or the rows have proved more costly to send than their pages.
    prefers_pages: AtomicBool,
    /// The reads of the storage nodes.
    pub(super) reads: Mutex<ScanReport>,
}

impl RemoteRows {
    /// Prepares a scan for sending. Returns `None` if the instance should read the pages itself.
    pub(super) fn new(reach: Reach, walk: &LeafWalk, job: Option<&Job>) -> Option<RemoteRows> {
        let (table, (low, high)) = (walk.table(), walk.range());
        let select = match (job, reach) {
            (Some(job), _) => reach.encode(job)?,
            (None, Reach::Owner) => Select::All(table.schema.clone()),
            (None, Reach::Servers) => return None,
        };
        let plan = ScanPlan {
            table: table.id,
            at: walk.at(),
            select,
            bounds: [low, high].map(|key| key.map(|key| key.to_vec())),
            groups: Vec::new(),
        };
        Some(RemoteRows {
            reach,
            plan,
            pace: Mutex::default(),
            turn: AtomicUsize::new(0),
            prefers_pages: AtomicBool::new(false),
            reads: Mutex::default(),
        })
    }

    /// Whether another process should build the batches of this part.
    pub(super) fn wants(&self, part: &Part) -> bool {
        !part.has_partly_read_leaf() && !self.prefers_pages.load(Ordering::Relaxed)
    }

    /// Asks for the batches of a part. Returns `None` if the caller must build them itself.
    pub(super) fn make(
        &self,
        link: &mut dyn ScanLink,
        (maker, part): (&BatchMaker, &Part),
        is_cancelled: &dyn Fn() -> bool,
    ) -> Result<Option<PartOutput>, OrderedError> {
        let pages = Pages::Leaves(part.leaves.iter().map(|it| (it.page, it.is_cut)).collect());
        let turn = self.turn.fetch_add(1, Ordering::Relaxed);
        let mut requests = Requests::new(link, (&self.plan, &pages), &self.pace, turn);
        let reply = match requests.next((is_cancelled, &|_| ())) {
            Ok(Some((_, reply))) => reply,
            Ok(None) => return Ok(None),
            Err(fault) => {
                // The owner declines only a part whose rows are too large.
                let is_declined =
                    matches!(fault, ScanFault::Declined) && self.reach == Reach::Servers;
                self.prefers_pages.fetch_or(is_declined, Ordering::Relaxed);
                return fault.into_outcome();
            }
        };
        let (leaves, report) = (reply.units, reply.report);
        let bytes: usize = reply.batches.iter().map(WireBatch::bytes).sum();
        if self.reach == Reach::Servers && bytes as u64 > report.bytes_scanned {
            self.prefers_pages.store(true, Ordering::Relaxed);
        }
        let builder = maker.reader.builder(1)?;
        let batches = reply.batches.iter().map(|it| it.decode(builder.schema()));
        let is_whole = report.counters.pages == leaves as u64;
        let Some(batches) = batches.collect::<Option<_>>().filter(|_| is_whole) else {
            return Ok(None);
        };
        self.reads.lock().add(ScanReport {
            nodes: report.nodes,
            fallback_pages: report.fallback_pages,
            ..ScanReport::default()
        });
        let rest = || Part::new(part.leaves.iter().skip(leaves).copied().collect());
        Ok(Some(PartOutput {
            batches,
            rest: (leaves < part.leaves.len()).then(rest),
            leaves,
            counters: report.counters,
            bytes_scanned: report.bytes_scanned,
        }))
    }
}
