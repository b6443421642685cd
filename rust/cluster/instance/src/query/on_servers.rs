//! The link of a scan to the storage servers.
//!
//! All instances choose the same node for a given extent, so that several nodes do not cache the same data.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::time::{Duration, Instant};

use aurora_coordinator::{Attempt, Task, read_point};
use aurora_engine::EngineError;
use aurora_node::wire::{self, Called};
use aurora_os::error::{Error, Result};
use aurora_page::{Geometry, Lsn};
use aurora_proto::{NodeId, NodeSet, Volume};
use aurora_redo::{History, PgId};
use aurora_volume::remote::client::{Exchange, NodeClient, Route};
use aurora_volume::remote::work::{Bytes, Lane, RequiredState, Work};
use aurora_volume::volume::change_clock::ChangeClock;
use aurora_volume::volume::group_of;

use crate::query::Query;
use crate::query::fold::{Caller, QueryError};
use crate::query::gather::Gathering;
use crate::query::link::{ScanLink, Waiter};
use crate::query::message::{Pages, ScanAnswer, ScanFault, ScanPlan, ScanRequest};
use crate::scan_cache::extent::UsedPages;

/// Each aligned range of this many extents goes to one node, as one task.
const TASK_EXTENTS: u64 = 16;
/// A task fails if the last available copy has not answered for this long.
const TASK_LIMIT_US: u64 = 30_000_000;
/// A request lists this many protection groups on each side of its own, from which the node may read overflow values.
/// Those are usually stored near their leaves.
const NEAR_GROUPS: usize = 32;
const POLL_INTERVAL: Duration = Duration::from_millis(10);

/// An instance's view of the storage servers at a read point.
pub struct Servers<'s> {
    /// Sends the requests.
    pub client: &'s NodeClient,
    /// The sizes of pages and segments.
    pub geometry: Geometry,
    /// The volume epoch.
    pub epoch: u64,
    /// The LSN of each page's last change, with which the nodes validate their caches.
    pub changes: &'s ChangeClock,
    /// Returns the nodes of a protection group, and the SCL that a copy needs to serve the read point.
    pub locate: &'s dyn Fn(PgId) -> (NodeSet, Lsn),
    /// Slow or unresponsive nodes, which are tried last.
    pub slow: NodeSet,
    /// Receives the leaves that the nodes could not read by column, as candidates for repacking into column runs.
    pub repack: &'s dyn Fn(Vec<UsedPages>),
}

/// Requests in flight to the storage servers.
pub struct ServerLink<'s> {
    servers: &'s Servers<'s>,
    routes: BTreeMap<NodeId, Route>,
    /// The results of [`Servers::locate`] so far.
    groups: BTreeMap<PgId, (NodeSet, Lsn)>,
    /// The last change of each extent when the scan began. A later one would make a node distrust its cache for nothing.
    changed: BTreeMap<u64, Lsn>,
    exchange: Exchange<'s, (Attempt, Instant)>,
}

/// Divides extents into ranges, each of which goes to one node.
pub fn ranges_of(geometry: Geometry, extents: &[UsedPages]) -> Vec<Range<usize>> {
    let place = |it: &UsedPages| (geometry.segment_of(it.first), it.extent / TASK_EXTENTS);
    let (chunks, mut end) = (extents.chunk_by(|a, b| place(a) == place(b)), 0);
    let range = |chunk: &[UsedPages]| {
        end += chunk.len();
        end - chunk.len()..end
    };
    chunks.map(range).collect()
}

impl Servers<'_> {
    /// Opens a link to the servers.
    pub fn link(&self) -> ServerLink<'_> {
        let routes = self.client.routes();
        ServerLink {
            servers: self,
            routes: routes.iter().map(|it| (it.id(), it.clone())).collect(),
            groups: BTreeMap::new(),
            changed: BTreeMap::new(),
            exchange: self.client.exchange(),
        }
    }

    /// Asks the servers for the rest of a parallel query. Returns `None` if it remains incomplete.
    pub fn gather(
        &self,
        gathering: &mut Gathering<'_>,
        caller: Caller<'_>,
    ) -> Result<Option<()>, QueryError> {
        gathering.ask(&mut self.link(), caller)?;
        if !gathering.is_complete() {
            return Ok(None);
        }
        (self.repack)(std::mem::take(&mut gathering.loose));
        let report = &mut gathering.report;
        report.threads = (report.nodes.len() + report.replicas.len()) as u64;
        Ok(Some(()))
    }
}

impl ServerLink<'_> {
    fn locate(&mut self, pg: PgId) -> (NodeSet, Lsn) {
        *(self.groups.entry(pg)).or_insert_with(|| (self.servers.locate)(pg))
    }

    fn changed_at(&mut self, used: &UsedPages) -> Lsn {
        let newest = |page| self.servers.changes.newest(page);
        let changed = || used.among(u64::MAX).map(newest).max().unwrap_or_default();
        *self.changed.entry(used.extent).or_insert_with(changed)
    }

    fn groups_of(&self, pages: &Pages) -> BTreeSet<PgId> {
        let group = |page| group_of(self.servers.geometry, page);
        pages.first_pages().into_iter().map(group).collect()
    }

    /// The epoch and the SCLs that a node must have: for the groups of `pages`, and for those nearby.
    fn required_state(&mut self, plan: &ScanPlan, pages: &Pages) -> RequiredState {
        let mut groups = self.groups_of(pages);
        let first = groups.first().copied().unwrap_or_default();
        let near = |at: usize| at.saturating_sub(NEAR_GROUPS)..=at + NEAR_GROUPS;
        // If the table's groups are unknown, any group may be one of them.
        match plan.groups.binary_search(&first) {
            Ok(at) => groups.extend(near(at).filter_map(|at| plan.groups.get(at))),
            Err(_) => groups.extend(near(first.0 as usize).map(|pg| PgId(pg as u32))),
        }
        let need = |pg| {
            let (copies, need) = self.locate(pg);
            (!copies.is_empty()).then_some((pg, need))
        };
        let groups = groups.into_iter().filter_map(need).collect();
        let epoch = self.servers.epoch;
        RequiredState { epoch, groups }
    }
}

impl ScanLink for ServerLink<'_> {
    fn tasks(&mut self, pages: &Pages) -> Vec<Task> {
        let Pages::Extents { extents, .. } = pages else {
            let copies = (self.groups_of(pages).into_iter()).map(|pg| self.locate(pg).0);
            let copies = copies.fold(NodeSet::ALL, NodeSet::intersection);
            return vec![Task {
                weight: pages.count() as u64,
                limit_us: TASK_LIMIT_US,
                ..Task::new(0..pages.count(), copies)
            }];
        };
        for used in extents {
            self.changed_at(used);
        }
        let geometry = self.servers.geometry;
        let task = |units: Range<usize>| {
            let first = extents[units.start];
            let pg = group_of(geometry, first.first);
            Task {
                // Add the group's number, because with small segments many groups have the same position.
                turn: (first.extent / TASK_EXTENTS) as usize + pg.0 as usize,
                limit_us: TASK_LIMIT_US,
                ..Task::new(units, self.locate(pg).0)
            }
        };
        ranges_of(geometry, extents).into_iter().map(task).collect()
    }

    fn reachable(&self) -> NodeSet {
        let up = self.routes.values().filter(|it| it.is_up(Lane::Bulk));
        up.map(Route::id).collect()
    }

    fn slow(&self) -> NodeSet {
        self.servers.slow
    }

    fn send(&mut self, attempt: Attempt, plan: &ScanPlan, pages: Pages) -> Result<()> {
        let state = self.required_state(plan, &pages);
        let changed = match &pages {
            Pages::Extents { extents, .. } => {
                extents.iter().map(|it| self.changed_at(it)).collect()
            }
            Pages::Leaves(_) => Vec::new(),
        };
        // The required state has the groups that the node may need.
        let (groups, plan) = (Vec::new(), plan.clone());
        let plan = Some(Box::new(ScanPlan { groups, ..plan }));
        let work = Work::Scan {
            state,
            changed,
            request: Bytes::of(&ScanRequest { plan, pages })?,
        };
        let route = &self.routes[&attempt.node];
        (self.exchange).send_query(route, work.encode()?, (attempt, Instant::now()));
        Ok(())
    }

    fn receive(&mut self, _: Waiter<'_>) -> Result<Option<(Attempt, ScanAnswer)>> {
        let Some(((attempt, sent), called)) = self.exchange.next(POLL_INTERVAL) else {
            return Ok(None);
        };
        let mut answer: ScanAnswer = match called {
            Called::Done(bytes) => wire::decode(&bytes).unwrap_or(Err(ScanFault::Unavailable)),
            Called::Refused => Err(ScanFault::Unavailable),
        };
        if let Ok(reply) = &mut answer {
            let address = &self.routes[&attempt.node].endpoint.address;
            reply.report.nodes = reply.report.as_work_of(address, sent.elapsed());
        }
        Ok(Some((attempt, answer)))
    }
}

impl Query {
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
            changes: &volume.changes,
            locate: &|pg| {
                let (tails, writer) = (volume.tails(), volume.lock_writer());
                (
                    writer.recipients(pg).difference(tails),
                    read_point(&writer, pg, at).0.need,
                )
            },
            slow: all.difference(remote.responsive()),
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
