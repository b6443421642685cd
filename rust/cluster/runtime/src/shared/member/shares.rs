//! Splits one large query of a distributed cluster among several replicas. The head is the member that issued the
//! query, and a fragment is the subset of extents that one replica handles.
//!
//! ```text
//!   head ───── query fragments ─────> owner ──> replicas ── tasks ──> nodes
//!        <─────────────── one merged result from each ───── <── partial results ──
//! ```
//! The storage nodes still do the scanning. The replicas relieve the head of merging the many partial results. The head
//! runs any fragment that a replica does not answer.

use std::ops::Range;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{Receiver, Sender, channel};
use std::thread::{Builder, Scope};
use std::time::{Duration, Instant};

use aurora_coordinator::{Attempt, Task};
use aurora_instance::query::fold::{Caller, Folds, QueryError};
use aurora_instance::query::gather::{Gather, Gathering};
use aurora_instance::query::leaf_batches::Leaves;
use aurora_instance::query::link::{ScanLink, Waiter};
use aurora_instance::query::message::{
    Pages, ScanAnswer, ScanFault, ScanPlan, ScanReply, ScanRequest,
};
use aurora_instance::query::on_servers::ranges_of;
use aurora_instance::query::run::{OpenScan, Site};
use aurora_instance::query::spill::Scanned;
use aurora_instance::scan_cache::extent::UsedPages;
use aurora_os::error::Result;
use aurora_os::util::interrupt::Interrupt;
use aurora_proto::{NodeId, NodeSet};
use aurora_scan::Job;

use crate::shared::member::Core;
use crate::shared::message::{Bytes, Call};
use crate::shared::socket::{POLL, decode};

/// The minimum number of tasks (requests to a storage node) in a fragment. With fewer, a replica has nothing to merge.
const TASKS_MIN: usize = 2;
/// A replica rejects its fragment if it cannot catch up with the read point within this time.
const CATCH_UP_LIMIT: Duration = Duration::from_secs(1);
/// A replica rejects further fragments while it runs this many.
const RUNNING_MAX: usize = 8;

/// The link of a query to the replicas. A node's id is an index in `names`. Each request waits in a thread of its own.
struct ReplicaLink<'scope, 'env> {
    core: &'env Core,
    names: &'env [String],
    /// The extents, as the storage servers' tasks. A fragment splits none of them.
    ranges: &'env [Range<usize>],
    scope: &'scope Scope<'scope, 'env>,
    is_dropped: &'env AtomicBool,
    sender: Sender<(Attempt, ScanAnswer)>,
    answers: Receiver<(Attempt, ScanAnswer)>,
}

impl ScanLink for ReplicaLink<'_, '_> {
    fn tasks(&mut self, _: &Pages) -> Vec<Task> {
        let (ranges, count) = (self.ranges, self.names.len());
        let task = |index: usize| {
            let own = &ranges[index * ranges.len() / count..(index + 1) * ranges.len() / count];
            let units = own[0].start..own[own.len() - 1].end;
            Task::new(units, NodeSet::one(NodeId(index as u16)))
        };
        (0..count).map(task).collect()
    }

    fn is_optional(&self) -> bool {
        true
    }

    fn send(&mut self, attempt: Attempt, plan: &ScanPlan, pages: Pages) -> Result<()> {
        let plan = Some(Box::new(plan.clone()));
        let request = Bytes::of(&ScanRequest { plan, pages })?;
        let (core, is_dropped) = (self.core, self.is_dropped);
        let name = &self.names[usize::from(attempt.node.0)];
        let (sender, own) = (self.sender.clone(), attempt.clone());
        let ask = move || {
            let ask = || core.ask_replica(name, request, &|| is_dropped.load(Ordering::Acquire));
            // The scan waits for an answer, also after a panic.
            let reply = catch_unwind(AssertUnwindSafe(ask)).ok().flatten();
            // The send fails only if the link is dropped.
            let _ = sender.send((own, reply.ok_or(ScanFault::Unavailable)));
        };
        let thread = Builder::new().name("aurora-share".into());
        if thread.spawn_scoped(self.scope, ask).is_err() {
            let _ = self.sender.send((attempt, Err(ScanFault::Unavailable)));
        }
        Ok(())
    }

    fn receive(&mut self, _: Waiter<'_>) -> Result<Option<(Attempt, ScanAnswer)>> {
        Ok(self.answers.recv_timeout(POLL).ok())
    }
}

impl Drop for ReplicaLink<'_, '_> {
    fn drop(&mut self) {
        self.is_dropped.store(true, Ordering::Release);
    }
}

/// A replica, which passes its fragment on to the storage servers.
struct ViaServers<'v>(&'v Core, &'v ScanPlan);

impl Site for ViaServers<'_> {
    fn fold(
        &self,
        job: &Arc<Job>,
        extents: &[UsedPages],
        _: bool,
        caller: Caller<'_>,
    ) -> Result<Folds, ScanFault> {
        let (work, location) = (
            (self.1, extents.to_vec()),
            self.0.owner_finder.temp_location(),
        );
        let gathering = Gathering::new(work, (job, Gather::Unspilled), location);
        let Some((Scanned::Whole(partial), report)) =
            self.0.finish_on_servers(gathering, caller)?
        else {
            return Err(ScanFault::Declined);
        };
        Ok(Folds {
            partials: vec![*partial],
            loose: Vec::new(),
            report,
        })
    }

    fn leaves(&self) -> Option<(&dyn Leaves, usize)> {
        None
    }
}

impl Core {
    /// Splits a query among the replicas, if it is large enough.
    pub(super) fn gather_from_replicas(
        &self,
        gathering: &mut Gathering<'_>,
        caller: Caller<'_>,
    ) -> Result<(), QueryError> {
        let ranges = ranges_of(self.volume.geometry(), gathering.left());
        if ranges.len() < 2 * TASKS_MIN {
            return Ok(());
        }
        let mut names: Vec<String> = self.ask(&Call::Replicas, caller.0)?;
        names.truncate(ranges.len() / TASKS_MIN);
        if names.len() < 2 {
            return Ok(());
        }
        let (is_dropped, (sender, answers)) = (AtomicBool::new(false), channel());
        std::thread::scope(|scope| {
            let mut link = ReplicaLink {
                core: self,
                names: &names,
                ranges: &ranges,
                scope,
                is_dropped: &is_dropped,
                sender,
                answers,
            };
            gathering.ask(&mut link, caller)
        })
    }

    fn ask_replica(&self, name: &str, request: Bytes, stop: Interrupt<'_>) -> Option<ScanReply> {
        let (replica, begun) = (name.into(), Instant::now());
        let call = Call::RelayFragment { replica, request };
        let result: Option<Bytes> = self.ask(&call, stop).ok()?;
        let mut reply: ScanReply = decode(&result?.0).ok()?;
        reply.report.replicas = reply.report.as_work_of(name, begun.elapsed());
        reply.report.nodes.clear();
        Some(reply)
    }

    /// Runs a fragment in a thread of its own, because the link's thread must go on applying the feed.
    pub(super) fn begin_fragment(self: &Arc<Self>, ticket: u64, request: Bytes) -> Result<()> {
        let (core, mut running) = (self.clone(), self.shares.lock());
        let has_room = running.len() < RUNNING_MAX;
        running.extend(has_room.then_some(ticket));
        drop(running);
        let run = move || {
            let has_ended = || core.check_open().is_err() || !core.shares.lock().contains(&ticket);
            let run = AssertUnwindSafe(|| core.run_fragment(&request.0, &has_ended));
            let result = has_room.then(|| catch_unwind(run).ok()?).flatten();
            core.end_fragment(ticket);
            // Retry until the answer is delivered, because the head waits for it as long as this replica is connected.
            let answer = Call::FragmentResult { ticket, result };
            while core.ask::<()>(&answer, &|| false).is_err() && core.check_open().is_ok() {
                std::thread::sleep(POLL);
            }
        };
        self.spawn("aurora-share", run)
            .inspect_err(|_| self.end_fragment(ticket))
    }

    pub(super) fn end_fragment(&self, ticket: u64) {
        self.shares.lock().retain(|other| *other != ticket);
    }

    fn run_fragment(&self, request: &[u8], has_ended: Interrupt<'_>) -> Option<Bytes> {
        let (request, begun) = (decode::<ScanRequest>(request).ok()?, Instant::now());
        let plan = request.plan?;
        (self.wait_durable(plan.at, &|| begun.elapsed() > CATCH_UP_LIMIT)).ok()?;
        let (scan, site) = (
            OpenScan::new((*plan).clone()).ok()?,
            ViaServers(self, &plan),
        );
        let reply = scan.run(&site, &request.pages, (has_ended, &|_, _| ()));
        Bytes::of(&reply.ok()?).ok()
    }
}
