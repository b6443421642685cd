//! Splits one large query of a distributed cluster among several replicas. The head is the member that issued the
//! query, and a fragment is the subset of extents that one replica handles.
//!
//! ```text
//!   head ───── query fragments ─────> owner ──> replicas ── tasks ──> nodes
//!        <─────────────── one merged result from each ───── <── partial results ──
//! ```
//! The storage nodes still do the scanning. The replicas relieve the head of merging the many partial results. The head
//! runs any fragment that a replica does not answer.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{RecvTimeoutError, channel};
use std::thread::Builder;
use std::time::{Duration, Instant};

use aurora_instance::query::on_servers::{Gather, Share, encode_job, tasks_of};
use aurora_instance::query::spill::Scanned;
use aurora_instance::query::stats::NodeReport;
use aurora_instance::scan_cache::extent::UsedPages;
use aurora_os::error::{Error, Result};
use aurora_os::util::clock::micros;
use aurora_os::util::interrupt::Interrupt;
use aurora_page::{Lsn, ObjectId};
use aurora_redo::PgId;
use aurora_scan::Job;
use aurora_volume::remote::work::Folded;
use serde::{Deserialize, Serialize};

use crate::shared::member::Core;
use crate::shared::message::{Bytes, Call};
use crate::shared::socket::{POLL, decode};

/// The minimum number of tasks (requests to a storage node) in a fragment. With fewer, a replica has nothing to merge.
const TASKS_MIN: usize = 2;
/// A replica rejects its fragment if it cannot catch up with the read point within this time.
const CATCH_UP_LIMIT: Duration = Duration::from_secs(1);
/// A replica rejects further fragments while it runs this many.
const RUNNING_MAX: usize = 8;

/// One replica's fragment of a query. The head pins the read point against garbage collection.
#[derive(Debug, Serialize, Deserialize)]
pub(in crate::shared) struct FragmentRequest {
    table: ObjectId,
    at: Lsn,
    job: Bytes,
    parts: Vec<UsedPages>,
    /// The protection groups of the whole query. Overflow values may be stored in any of them.
    groups: Vec<PgId>,
}

impl Core {
    /// Splits a query among the replicas. Returns their results, and the extents that the caller must still scan.
    pub(super) fn split_among_replicas(
        &self,
        (table, parts, groups): (ObjectId, Vec<UsedPages>, &[PgId]),
        (job, at): (&Job, Lsn),
        interrupt: Interrupt<'_>,
    ) -> Result<(Vec<Share>, Vec<UsedPages>)> {
        let tasks: Vec<&[UsedPages]> = tasks_of(self.volume.geometry(), &parts).collect();
        let Some(job) = encode_job(job).filter(|_| tasks.len() >= 2 * TASKS_MIN) else {
            return Ok((Vec::new(), parts));
        };
        let mut replicas: Vec<String> = self.ask(&Call::Replicas, interrupt)?;
        replicas.truncate(tasks.len() / TASKS_MIN);
        if replicas.len() < 2 {
            return Ok((Vec::new(), parts));
        }
        let boundary = |index: usize| index * tasks.len() / replicas.len();
        let request = |index: usize| FragmentRequest {
            table,
            at,
            job: Bytes(job.clone()),
            parts: tasks[boundary(index)..boundary(index + 1)].concat(),
            groups: groups.to_vec(),
        };
        let requests: Vec<FragmentRequest> = (0..replicas.len()).map(request).collect();
        let results = self.ask_replicas(&replicas, &requests, interrupt)?;
        let unanswered = requests
            .into_iter()
            .zip(&results)
            .filter(|(_, it)| it.is_none());
        let left = unanswered.flat_map(|(request, _)| request.parts).collect();
        Ok((results.into_iter().flatten().collect(), left))
    }

    /// Sends the replicas their fragments in parallel. Only the calling thread may call `interrupt`.
    fn ask_replicas(
        &self,
        replicas: &[String],
        requests: &[FragmentRequest],
        interrupt: Interrupt<'_>,
    ) -> Result<Vec<Option<Share>>> {
        let (stop, (done, answers)) = (AtomicBool::new(false), channel());
        let mut results: Vec<Option<Share>> = replicas.iter().map(|_| None).collect();
        std::thread::scope(|scope| {
            for (index, (replica, request)) in replicas.iter().zip(requests).enumerate() {
                let (done, stop) = (done.clone(), || stop.load(Ordering::Acquire));
                let ask = move || done.send((index, self.ask_replica(replica, request, &stop)));
                // If the thread cannot start, this fragment stays unanswered and the head runs it itself.
                let _ = (Builder::new().name("aurora-share".into())).spawn_scoped(scope, ask);
            }
            drop(done);
            loop {
                match answers.recv_timeout(POLL) {
                    Ok((index, result)) => results[index] = result,
                    Err(RecvTimeoutError::Disconnected) => return Ok(results),
                    Err(RecvTimeoutError::Timeout) if interrupt() => {
                        stop.store(true, Ordering::Release);
                        return Err(Error::Interrupted);
                    }
                    Err(RecvTimeoutError::Timeout) => {}
                }
            }
        })
    }

    fn ask_replica(
        &self,
        name: &str,
        request: &FragmentRequest,
        stop: Interrupt<'_>,
    ) -> Option<Share> {
        let (replica, request, begun) = (name.into(), Bytes::of(request).ok()?, Instant::now());
        let result: Option<Bytes> = self
            .ask(&Call::RelayFragment { replica, request }, stop)
            .ok()?;
        let folded: Folded = decode(&result?.0).ok()?;
        let report = NodeReport {
            node: name.into(),
            pages: folded.pages,
            took_us: micros(begun.elapsed()),
        };
        Some((report, folded))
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
        let (request, begun) = (decode::<FragmentRequest>(request).ok()?, Instant::now());
        let job = Arc::new(Job::decode(&request.job.0)?);
        (self.wait_durable(request.at, &|| begun.elapsed() > CATCH_UP_LIMIT)).ok()?;
        let source = (request.table, &request.parts[..], &request.groups[..]);
        let query = (&job, Gather::Unspilled, &[][..]);
        let done = self.scan_on_nodes(source, query, request.at, (has_ended, &|_, _| ()));
        let (Scanned::Whole(partial), report) = done.ok()?? else {
            return None;
        };
        let folded = Folded {
            loose: Vec::new(),
            extents: request.parts.len(),
            partial: partial.into_wire(),
            pages: report.nodes.iter().map(|node| node.pages).sum(),
            pages_cached: report.pages_cached,
            bytes_scanned: report.bytes_scanned,
        };
        Bytes::of(&folded).ok()
    }
}
