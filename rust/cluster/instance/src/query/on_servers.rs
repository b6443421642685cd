//! Parallel query on storage servers: the plan goes out, and partial results come back.
//!
//! ```text
//!   extents --> tasks of adjacent extents --> sent to the copies round-robin --> partial results --> merged
//! ```
//! A task goes to another copy if its node fails, refuses or is late, and only the first answer counts. All instances
//! choose the same node for a given extent, so that several nodes do not cache the same data.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::{Duration, Instant};

use aurora_coordinator::read_point;
use aurora_engine::{EngineError, Table};
use aurora_node::wire::Called;
use aurora_os::error::{Error, Result};
use aurora_os::util::clock::micros;
use aurora_os::util::interrupt::check_interrupt;
use aurora_page::{Geometry, Lsn, ObjectId};
use aurora_proto::{NodeId, NodeSet, Volume};
use aurora_redo::{History, PgId};
use aurora_scan::{Job, Partial};
use aurora_volume::remote::client::{Exchange, NodeClient, Route};
use aurora_volume::remote::work::{
    Bytes, Extent, Fold, Folded, Lane, RequiredState, Work, result_of,
};
use aurora_volume::volume::change_clock::ChangeClock;
use aurora_volume::volume::group_of;

use crate::query::Query;
use crate::query::fold::QueryError;
use crate::query::head::Head;
use crate::query::hedge::{NextCopy, late_after, next_copy};
use crate::query::spill::{Scanned, Spill, spill_share};
use crate::query::stats::{NodeReport, ScanReport};
use crate::scan_cache::extent::UsedPages;

/// Each aligned range of this many extents goes to one node, as one task.
const TASK_EXTENTS: u64 = 16;
/// The maximum number of tasks in flight at one node, not counting hedged requests.
const IN_FLIGHT_MAX: usize = 4;
/// The size limit of an encoded plan. A larger one, such as one with the keys of a large join, would cost more to send
/// than the pages cost to fetch.
const JOB_BYTES_MAX: usize = 4 << 20;
/// A task lists up to this many other protection groups of the table, from which the node may read overflow values.
pub(super) const OTHER_GROUPS_MAX: usize = 64;
/// The limit of [`Gather::Few`], as `(base, divisor)`: at most `base + scanned / divisor` rows pass the filter.
const FEW_ROWS: (u64, u64) = (16 << 10, 16);
pub(super) const POLL_INTERVAL: Duration = Duration::from_millis(10);

/// A caller's two callbacks: its interrupt, and the one that receives the progress.
pub type Caller<'c> = (&'c dyn Fn() -> bool, &'c (dyn Fn(u64, u64) + Sync));
/// The result of a scan on the storage servers, or `None` if they did not run it.
pub type Outcome = Result<Option<(Scanned, ScanReport)>, QueryError>;
/// The statistics and partial result from one replica, for a query that is split among replicas.
pub type Share = (NodeReport, Folded);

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

/// An instance's view of the storage servers at a read point.
pub struct Servers<'s> {
    /// Sends the requests.
    pub client: &'s NodeClient,
    /// The sizes of pages and segments.
    pub geometry: Geometry,
    /// The volume epoch.
    pub epoch: u64,
    /// The read point.
    pub at: Lsn,
    /// The LSN of each page's last change, with which the nodes validate their caches.
    pub changes: &'s ChangeClock,
    /// Returns the nodes of a protection group, and the SCL that a copy needs to serve the read point.
    pub locate: &'s dyn Fn(PgId) -> (NodeSet, Lsn),
    /// Slow or unresponsive nodes, which are tried last.
    pub slow: NodeSet,
    /// Returns the place for results that outgrow memory.
    pub spill: &'s dyn Fn(&Arc<Job>) -> Spill,
    /// Receives the leaves that the nodes could not read by column, as candidates for repacking into column runs.
    pub repack: &'s dyn Fn(Vec<UsedPages>),
}

struct Task {
    pg: PgId,
    /// The extents whose results are not merged yet.
    extents: Vec<Extent>,
    /// The copies that have not been asked, in order of preference.
    unasked: VecDeque<NodeId>,
    /// The copies that may still answer. `sent` is the time of the last request.
    awaited: NodeSet,
    sent: Instant,
}

/// One request in flight: `(task id, the task's extent count when sent, target node, time sent)`.
type Attempt = (usize, usize, NodeId, Instant);

struct Run<'r> {
    servers: &'r Servers<'r>,
    routes: BTreeMap<NodeId, Route>,
    groups: BTreeMap<PgId, (NodeSet, Lsn)>,
    table: ObjectId,
    job: Bytes,
    /// The unfinished tasks.
    tasks: BTreeMap<usize, Task>,
    exchange: Exchange<'r, Attempt>,
    slow: NodeSet,
    slowest: Option<Duration>,
}

/// The results so far.
struct Merged {
    total: Partial,
    spill: Option<Spill>,
    report: ScanReport,
}

/// Encodes a plan for the storage servers. Returns `None` if it is too large to send.
pub fn encode_job(job: &Job) -> Option<Vec<u8>> {
    job.encode().filter(|it| it.len() <= JOB_BYTES_MAX)
}

/// Returns the segment of an extent, and the round-robin position that chooses its node.
fn placement(geometry: Geometry, used: &UsedPages) -> (u64, u64) {
    (geometry.segment_of(used.first), used.extent / TASK_EXTENTS)
}

/// Returns the protection groups that store the given extents.
pub fn groups_of(geometry: Geometry, parts: &[UsedPages]) -> Vec<PgId> {
    let groups = parts.iter().map(|it| group_of(geometry, it.first));
    groups.collect::<BTreeSet<PgId>>().into_iter().collect()
}

/// Groups the extents of a scan into tasks, each of which goes to one node.
pub fn tasks_of(geometry: Geometry, parts: &[UsedPages]) -> impl Iterator<Item = &[UsedPages]> {
    parts.chunk_by(move |a, b| placement(geometry, a) == placement(geometry, b))
}

impl Servers<'_> {
    /// Merges one partial result into the total. Returns false if the total now exceeds what `gather` allows.
    fn merge(
        &self,
        into: &mut Merged,
        folded: &Folded,
        (job, gather): (&Arc<Job>, Gather),
    ) -> Result<bool, QueryError> {
        let Merged {
            total,
            spill,
            report,
        } = into;
        total.merge_wire(&folded.partial)?;
        let (counters, is_full) = (total.counters, total.is_over(spill_share(job, 1)));
        let are_many = counters.rows_passed > FEW_ROWS.0 + counters.rows_scanned / FEW_ROWS.1;
        if gather != Gather::All && is_full || gather == Gather::Few && are_many {
            return Ok(false);
        }
        if is_full {
            spill.get_or_insert_with(|| (self.spill)(job)).take(total)?;
        }
        report.parts += folded.extents as u64;
        report.pages_cached += folded.pages_cached;
        report.bytes_scanned += folded.bytes_scanned;
        Ok(true)
    }

    /// Runs a job on the storage servers over some pages of a table, and merges in `shares`, the partial results from
    /// replicas. Returns `None` if the servers cannot run it. The caller then runs it locally, which also produces the
    /// exact error if the plan fails on a row.
    pub fn scan(
        &self,
        (table, parts, groups): (ObjectId, &[UsedPages], &[PgId]),
        (job, gather, shares): (&Arc<Job>, Gather, &[Share]),
        (interrupt, on_progress): Caller<'_>,
    ) -> Outcome {
        let begun = Instant::now();
        let Some(encoded) = encode_job(job) else {
            return Ok(None);
        };
        let mut run = self.plan((table, parts, groups), Bytes(encoded));
        let mut merged = Merged {
            total: Partial::new(job.clone()),
            spill: None,
            report: ScanReport::default(),
        };
        for (replica, folded) in shares {
            merged.report.replicas.push(replica.clone());
            if !self.merge(&mut merged, folded, (job, gather))? {
                return Ok(None);
            }
        }
        let all = merged.report.parts + parts.len() as u64;
        let (mut nodes, mut loose) = (BTreeMap::<NodeId, (u64, u64)>::new(), Vec::new());
        while !run.tasks.is_empty() {
            on_progress(merged.report.parts, all);
            check_interrupt(interrupt)?;
            if !run.send_due()? {
                return Ok(None);
            }
            let Some((attempt @ (.., node, sent), called)) = run.exchange.next(POLL_INTERVAL)
            else {
                continue;
            };
            let Some(folded) = run.take(attempt, &called) else {
                continue;
            };
            if !self.merge(&mut merged, &folded, (job, gather))? {
                return Ok(None);
            }
            let used = |&(extent, first, bits)| UsedPages {
                extent,
                first,
                bits,
            };
            loose.extend(folded.loose.iter().map(used));
            if let Called::Done(bytes) = called {
                merged.report.bytes_returned += bytes.len() as u64;
            }
            let (pages, took_us) = nodes.entry(node).or_default();
            (*pages, *took_us) = (*pages + folded.pages, *took_us + micros(sent.elapsed()));
        }
        let Merged {
            total,
            spill,
            report,
        } = merged;
        (self.repack)(loose);
        let threads = (nodes.len() + shares.len()) as u64;
        let named = |(node, done)| (&*run.routes[&node].endpoint.address, done);
        let report = ScanReport {
            at: self.at,
            threads,
            counters: total.counters,
            spilled: spill.is_some(),
            nodes: NodeReport::of_all(nodes.into_iter().map(named)),
            took_us: micros(begun.elapsed()),
            ..report
        };
        let scanned = Scanned::of(total, spill)?;
        Ok(Some((scanned, report)))
    }

    fn plan(
        &self,
        (table, parts, groups): (ObjectId, &[UsedPages], &[PgId]),
        job: Bytes,
    ) -> Run<'_> {
        let extent = |used: &UsedPages| Extent {
            number: used.extent,
            first: used.first,
            bits: used.bits,
            changed: (used
                .among(u64::MAX)
                .map(|page| self.changes.newest(page))
                .max())
            .unwrap_or_default(),
        };
        let groups: BTreeMap<_, _> = groups.iter().map(|pg| (*pg, (self.locate)(*pg))).collect();
        let task = |parts: &[UsedPages]| {
            let (segment, turn) = placement(self.geometry, &parts[0]);
            let pg = PgId(segment as u32);
            let (holders, _) = groups[&pg];
            let mut unasked: VecDeque<NodeId> = holders.iter().collect();
            // Add the segment's number, because with small segments many groups have the same round-robin position.
            unasked.rotate_left((turn + segment) as usize % holders.len().max(1));
            Task {
                pg,
                extents: parts.iter().map(extent).collect(),
                unasked,
                awaited: NodeSet::EMPTY,
                sent: Instant::now(),
            }
        };
        let tasks = tasks_of(self.geometry, parts).map(task);
        let routes = self.client.routes();
        Run {
            servers: self,
            routes: routes.iter().map(|it| (it.id(), it.clone())).collect(),
            tasks: tasks.enumerate().collect(),
            groups,
            table,
            job,
            exchange: self.client.exchange(),
            slow: self.slow,
            slowest: None,
        }
    }
}

impl Run<'_> {
    /// Sends the unassigned tasks, and resends those whose node is late. Returns false if a task has no copy left to
    /// try.
    fn send_due(&mut self) -> Result<bool> {
        let up = self.routes.iter().filter(|(_, it)| it.is_up(Lane::Bulk));
        let up: NodeSet = up.map(|(node, _)| *node).collect();
        let late = late_after(self.slowest);
        let mut load = BTreeMap::<NodeId, usize>::new();
        for node in self
            .tasks
            .values()
            .take(self.window())
            .flat_map(|it| it.awaited)
        {
            *load.entry(node).or_default() += 1;
        }
        let (window, mut due) = (self.window(), Vec::new());
        for (task_id, task) in self.tasks.iter_mut().take(window) {
            task.awaited = task.awaited.intersection(up);
            task.unasked.retain(|node| up.contains(*node));
            if !task.awaited.is_empty() && task.sent.elapsed() < late {
                continue;
            }
            self.slow = self.slow.union(task.awaited);
            let waited = (!task.awaited.is_empty()).then(|| task.sent.elapsed());
            let at = match next_copy(
                task.unasked.iter().copied(),
                self.slow,
                waited,
                self.slowest,
            ) {
                NextCopy::At(at) => at,
                NextCopy::Wait => continue,
                NextCopy::NoneLeft => return Ok(false),
            };
            let load = load.entry(task.unasked[at]).or_default();
            if (*load < IN_FLIGHT_MAX || !task.awaited.is_empty())
                && let Some(node) = task.unasked.remove(at)
            {
                *load += 1;
                (task.awaited, task.sent) = (task.awaited.with(node), Instant::now());
                due.push((*task_id, node));
            }
        }
        due.into_iter()
            .try_for_each(|(task_id, node)| self.send(task_id, node))?;
        Ok(true)
    }

    /// Returns the number of unfinished tasks that each poll examines. The bound keeps its cost independent of the
    /// table's size.
    fn window(&self) -> usize {
        4 * IN_FLIGHT_MAX * self.routes.len().max(1)
    }

    fn send(&mut self, task_id: usize, node: NodeId) -> Result<()> {
        let (task, servers) = (&self.tasks[&task_id], self.servers);
        let earlier = self
            .groups
            .range(..=task.pg)
            .rev()
            .take(OTHER_GROUPS_MAX / 2);
        let later = self
            .groups
            .range(task.pg..)
            .skip(1)
            .take(OTHER_GROUPS_MAX / 2);
        let groups = earlier.chain(later).map(|(pg, (_, need))| (*pg, *need));
        let work = Work::Fold(Fold {
            state: RequiredState {
                epoch: servers.epoch,
                groups: groups.collect(),
            },
            at: servers.at,
            table: self.table,
            job: self.job.clone(),
            extents: task.extents.clone(),
        });
        let attempt = (task_id, task.extents.len(), node, Instant::now());
        (self.exchange).send_query(&self.routes[&node], work.encode()?, attempt);
        Ok(())
    }

    /// Handles a node's response. Returns its partial result, or `None` if the request failed or another node has
    /// already answered for these extents.
    fn take(&mut self, (task_id, extents, node, sent): Attempt, called: &Called) -> Option<Folded> {
        let result = result_of::<Folded>(called).and_then(Result::ok);
        if result.is_some() {
            self.slow.remove(node);
            self.slowest = self.slowest.max(Some(sent.elapsed()));
        }
        let task = self
            .tasks
            .get_mut(&task_id)
            .filter(|it| it.extents.len() == extents)?;
        task.awaited.remove(node);
        let folded = result.filter(|it| (1..=extents).contains(&it.extents))?;
        task.extents.drain(..folded.extents);
        // If the answer covers only some of the task's extents, ask the same node first for the rest.
        let others = self.groups[&task.pg].0.without(node);
        (task.unasked, task.awaited) = ([node].into_iter().chain(others).collect(), NodeSet::EMPTY);
        if task.extents.is_empty() {
            self.tasks.remove(&task_id);
        }
        Some(folded)
    }
}

impl Query {
    /// Runs [`Servers::scan`] from the writer. Returns `None` if the servers cannot run the job, or the cluster is
    /// embedded.
    pub(super) fn scan_on_servers(
        &self,
        source: (&Arc<Table>, Option<&BTreeSet<u64>>),
        (job, gather): (&Arc<Job>, Gather),
        at: Lsn,
        (interrupt, on_progress): Caller<'_>,
    ) -> Outcome {
        if self.storage.link.servers().is_none() {
            return Ok(None);
        }
        self.volume.wait(at, interrupt)?;
        let history = self.volume.history();
        let parts = self.used_pages(source, at, interrupt)?;
        let groups = groups_of(self.volume.geometry(), &parts);
        let (table, query) = (
            (source.0.id, &parts[..], &groups[..]),
            (job, gather, &[][..]),
        );
        self.on_servers((at, &history), |it| {
            it.scan(table, query, (interrupt, on_progress))
        })
    }

    /// Calls `request` with the storage servers, to read at the durable LSN `at` of the timeline `history`. Returns
    /// `None` in an embedded cluster.
    pub fn on_servers<T, E: From<Error>>(
        &self,
        (at, history): (Lsn, &History),
        request: impl FnOnce(&Servers<'_>) -> Result<Option<T>, E>,
    ) -> Result<Option<T>, E> {
        let (Some(remote), volume) = (self.storage.link.servers(), &self.volume) else {
            return Ok(None);
        };
        let all: NodeSet = volume.listed_nodes().iter().map(|info| info.id).collect();
        let done = request(&Servers {
            client: &remote.client,
            geometry: volume.geometry(),
            epoch: volume.epoch(),
            at,
            changes: &volume.changes,
            locate: &|pg| {
                let (tails, writer) = (volume.tails(), volume.lock_writer());
                (
                    writer.recipients(pg).difference(tails),
                    read_point(&writer, pg, at).0.need,
                )
            },
            slow: all.difference(remote.responsive()),
            spill: &|job| Spill::new(self.storage.temp_location(), job),
            repack: &|loose| self.offer_for_repack(loose, at),
        })?;
        // Discard the result if the timeline has branched below the read point, because the nodes read on the timeline
        // of their current epoch.
        match history.common_prefix(&volume.history()) < at {
            true => Err(Error::from(EngineError::Branched { at }).into()),
            false => Ok(done),
        }
    }
}
