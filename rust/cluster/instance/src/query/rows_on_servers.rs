//! An ordered scan on storage servers: the plan and a list of leaves go out, and record batches come back.
//!
//! Each request covers one *part*, a list of consecutive leaves. If no copy returns a part's rows, the instance reads
//! those leaves itself, which also yields the exact error for a row on which the plan fails. The instance also reads
//! all further parts itself once a node has reported an error, or the rows have proved larger than their pages.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use aurora_os::error::{Error, Result};
use aurora_os::util::clock::micros;
use aurora_os::util::interrupt::Interrupt;
use aurora_page::PageId;
use aurora_proto::NodeSet;
use aurora_redo::PgId;
use aurora_scan::Job;
use aurora_volume::remote::client::Route;
use aurora_volume::remote::work::{Bytes, Lane, RequiredState, Rows, RowsResult, Work, result_of};
use aurora_volume::volume::group_of;
use parking_lot::Mutex;

use crate::query::hedge::{NextCopy, late_after, next_copy};
use crate::query::leaf_batches::{BatchMaker, OrderedError, Part, PartOutput};
use crate::query::on_servers::{OTHER_GROUPS_MAX, POLL_INTERVAL, Servers, encode_job};
use crate::query::stats::NodeReport;

/// The rows of a part, and the address of the node that returned them. `None` if no copy returned them.
pub type Answer = Result<Option<(RowsResult, String)>>;

/// An instance that may send plans to storage servers.
pub trait ReachesServers {
    /// Whether the cluster has storage servers.
    fn has_servers(&self) -> bool;

    /// Calls `request` with the storage servers, if they can serve pages up to page id `last` at the scan's read point.
    fn ask(
        &self,
        last: PageId,
        is_cancelled: Interrupt<'_>,
        request: &dyn Fn(&Servers<'_>) -> Answer,
    ) -> Answer;
}

/// The state shared by the parts of one scan.
pub(crate) struct ServerRows {
    job: Bytes,
    turn: AtomicUsize,
    prefers_pages: AtomicBool,
    node_stats: Mutex<NodeStats>,
}

#[derive(Default)]
struct NodeStats {
    /// Nodes that were late, and are asked last.
    slow: NodeSet,
    /// The longest response time so far, per leaf.
    slowest: Option<Duration>,
    /// For each node address, the pages scanned and the time taken in microseconds.
    nodes: BTreeMap<String, (u64, u64)>,
}

impl ServerRows {
    /// Prepares a plan for sending. Returns `None` if it is too large.
    pub(crate) fn new(job: &Job) -> Option<ServerRows> {
        Some(ServerRows {
            job: Bytes(encode_job(job)?),
            turn: AtomicUsize::new(0),
            prefers_pages: AtomicBool::new(false),
            node_stats: Mutex::default(),
        })
    }

    pub(crate) fn by_node(&self) -> Vec<NodeReport> {
        let node_stats = self.node_stats.lock();
        NodeReport::of_all(node_stats.nodes.iter().map(|(node, done)| (&**node, *done)))
    }

    /// Asks a storage server to build the batches of a part. Returns `None` if the caller must build them itself.
    pub(crate) fn make(
        &self,
        head: &dyn ReachesServers,
        maker: &BatchMaker,
        part: &Part,
        is_cancelled: Interrupt<'_>,
    ) -> Result<Option<PartOutput>, OrderedError> {
        let is_wanted = !part.has_partly_read_leaf() && !self.prefers_pages.load(Ordering::Relaxed);
        let last = part.leaves.iter().map(|leaf| leaf.page).max();
        let Some(last) = last.filter(|_| is_wanted) else {
            return Ok(None);
        };
        let begun = Instant::now();
        let answer = head.ask(last, is_cancelled, &|it| {
            self.request(it, (maker, part), is_cancelled)
        })?;
        let is_whole =
            |(rows, _): &(RowsResult, _)| rows.counters.pages == part.leaves.len() as u64;
        let Some((rows, node)) = answer.filter(is_whole) else {
            return Ok(None);
        };
        let bytes: usize = rows.batches.iter().map(|batch| batch.bytes()).sum();
        if bytes as u64 > rows.bytes_scanned {
            self.prefers_pages.store(true, Ordering::Relaxed);
        }
        let builder = maker.reader.builder(1)?;
        let batches = rows.batches.iter().map(|it| it.decode(builder.schema()));
        let Some(batches) = batches.collect() else {
            return Ok(None);
        };
        let mut node_stats = self.node_stats.lock();
        let (pages, took_us) = node_stats.nodes.entry(node).or_default();
        (*pages, *took_us) = (
            *pages + rows.counters.pages,
            *took_us + micros(begun.elapsed()),
        );
        Ok(Some(PartOutput {
            batches,
            rest: None,
            leaves: part.leaves.len(),
            counters: rows.counters,
            bytes_scanned: rows.bytes_scanned,
        }))
    }

    /// Sends the request to the next copy in round-robin order, and to another whenever the last one is late or rejects
    /// it.
    fn request(
        &self,
        servers: &Servers<'_>,
        (maker, part): (&BatchMaker, &Part),
        is_cancelled: Interrupt<'_>,
    ) -> Answer {
        let group = |page| group_of(servers.geometry, page);
        let groups: BTreeSet<PgId> = part.leaves.iter().map(|it| group(it.page)).collect();
        let holders: Vec<_> = groups.iter().map(|pg| (servers.locate)(*pg).0).collect();
        // Also list the nearby protection groups in the request, because overflow values are usually stored near their
        // leaves.
        let (first, reach) = (
            groups.first().map_or(0, |pg| pg.0),
            OTHER_GROUPS_MAX as u32 / 2,
        );
        let near = (first.saturating_sub(reach)..first.saturating_add(reach)).map(PgId);
        let needs = near.chain(groups).collect::<BTreeSet<_>>().into_iter();
        let needs = needs
            .map(|pg| (pg, (servers.locate)(pg)))
            .filter(|(_, (copies, _))| !copies.is_empty());
        let work = Work::Rows(Rows {
            state: RequiredState {
                epoch: servers.epoch,
                groups: needs.map(|(pg, (_, need))| (pg, need)).collect(),
            },
            at: maker.at,
            table: maker.table,
            job: self.job.clone(),
            bounds: [&maker.low, &maker.high].map(|key| key.as_deref().map(<[u8]>::to_vec)),
            leaves: part.leaves.iter().map(|it| (it.page, it.is_cut)).collect(),
        });
        let (work, all_routes) = (work.encode()?, servers.client.routes());
        let has_all = |node| holders.iter().all(|copies| copies.contains(node));
        let eligible = (all_routes.iter()).filter(|it| has_all(it.id()) && it.is_up(Lane::Bulk));
        let mut routes: Vec<_> = eligible.collect();
        let turn = self.turn.fetch_add(1, Ordering::Relaxed) % routes.len().max(1);
        routes.rotate_left(turn);
        let (mut exchange, leaves) = (servers.client.exchange(), part.leaves.len() as u32);
        let (mut awaited, mut sent) = (Vec::<&Route>::new(), Instant::now());
        while !is_cancelled() {
            awaited.retain(|it| it.is_up(Lane::Bulk));
            let mut node_stats = self.node_stats.lock();
            let expected = node_stats.slowest.map(|it| it * leaves);
            if awaited.is_empty() || sent.elapsed() >= late_after(expected) {
                let late = awaited.iter().map(|it| it.id()).collect();
                node_stats.slow = node_stats.slow.union(servers.slow).union(late);
                let nodes = routes.iter().map(|it| it.id());
                let waited = (!awaited.is_empty()).then(|| sent.elapsed());
                match next_copy(nodes, node_stats.slow, waited, expected) {
                    NextCopy::At(at) => {
                        let route = routes.remove(at);
                        sent = Instant::now();
                        exchange.send_query(route, work.clone(), (route, sent));
                        awaited.push(route);
                    }
                    NextCopy::Wait => {}
                    NextCopy::NoneLeft => return Ok(None),
                }
            }
            drop(node_stats);
            let Some(((from, since), called)) = exchange.next(POLL_INTERVAL) else {
                continue;
            };
            awaited.retain(|it| it.identity != from.identity);
            match result_of::<RowsResult>(&called) {
                Some(Ok(rows)) => {
                    let mut node_stats = self.node_stats.lock();
                    node_stats.slow.remove(from.id());
                    node_stats.slowest = node_stats.slowest.max(Some(since.elapsed() / leaves));
                    return Ok(Some((rows, from.endpoint.address.clone())));
                }
                Some(Err(_)) => {
                    self.prefers_pages.store(true, Ordering::Relaxed);
                    return Ok(None);
                }
                None => {}
            }
        }
        Err(Error::Interrupted)
    }
}
