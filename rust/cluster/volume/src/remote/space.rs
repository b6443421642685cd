//! Monitors and frees the disk space of the storage servers.

use std::ops::ControlFlow;
use std::time::{Duration, Instant};

use aurora_node::wire::{Called, Report};
use aurora_node::{Blob, DiskUsage};
use aurora_os::error::{Error, Result};
use aurora_proto::NodeSet;
use aurora_redo::{BlobId, History, PgId};
use aurora_store::{Roots, Shortage};

use crate::remote::Remote;
use crate::remote::client::Route;
use crate::remote::work::{RequiredState, Work, result_of};
use crate::volume::ClusterVolume;

/// Maintenance waits this long for the servers to free space. A later round asks again.
const ANSWER_LIMIT: Duration = Duration::from_millis(500);

impl Remote {
    /// Returns the last status report of each responsive node that stores pages.
    fn full_reports(&self, volume: &ClusterVolume) -> Vec<(Route, Report)> {
        let reported = |route: &Route| {
            // Skip failed nodes. They collect no garbage, so shortening the backtrack window would not free their
            // space.
            let report = route.report(self.silent_after)?;
            (report.failure.is_none() && !volume.is_tail(route.id()))
                .then(|| (route.clone(), report))
        };
        let routes = self.client.routes();
        routes.iter().filter_map(reported).collect()
    }

    /// Returns the host name and disk usage of each responsive node that stores pages.
    pub(crate) fn disk_usage(&self, volume: &ClusterVolume) -> Vec<(String, DiskUsage)> {
        let on_host = |(route, report): (Route, Report)| {
            let (host, _port) = route.endpoint.address.rsplit_once(':')?;
            Some((host.to_owned(), report.size.disk?))
        };
        let reports = self.full_reports(volume).into_iter();
        reports.filter_map(on_host).collect()
    }

    /// Fails with `DiskFull` if full disks keep a blob from reaching a write quorum. `lacking` holds the nodes that
    /// have not stored it yet.
    pub(super) fn check_free_space(
        &self,
        volume: &ClusterVolume,
        blob: &Blob,
        lacking: NodeSet,
    ) -> Result<()> {
        let is_full = |route: &&Route| {
            let report = route.endpoint.report(self.silent_after);
            let free = report.and_then(|it| it.size.disk?.free);
            lacking.contains(route.id()) && free.is_some_and(|free| !blob.fits_in(free))
        };
        let routes = self.client.routes();
        let mut writable_nodes = volume
            .nodes_of(blob.pg)
            .difference(volume.unavailable_nodes());
        let full: Vec<&Route> = routes.iter().filter(is_full).collect();
        // Check whether a quorum would exist if the nodes with full disks had space. Count them even if they are
        // unavailable, since the lack of space may be the reason.
        let with_free_space = writable_nodes.union(full.iter().map(|it| it.id()).collect());
        if !volume.is_write_quorum(blob.pg, with_free_space) {
            // The quorum is missing for another reason, so do not report a full disk.
            return Ok(());
        }
        for route in full {
            writable_nodes.remove(route.id());
            if !volume.is_write_quorum(blob.pg, writable_nodes) {
                return Err(Error::DiskFull {
                    path: route.endpoint.address.clone().into(),
                    shortage: Shortage::Space,
                });
            }
        }
        Ok(())
    }

    /// Estimates the garbage collection rate of all servers together, given the background I/O `limit` in bytes per
    /// second.
    pub(crate) fn collected_bytes_per_s(&self, volume: &ClusterVolume, limit: u64) -> u64 {
        // The limit applies to each server.
        aurora_node::collected_bytes_per_s(limit) * self.full_reports(volume).len() as u64
    }

    /// The fraction of the stored bytes that only old page versions need, according to the largest node that has an
    /// estimate.
    pub fn history_share(&self, volume: &ClusterVolume) -> Option<f64> {
        let sizes = self.full_reports(volume).into_iter().map(|it| it.1.size);
        let estimated = sizes.filter(|size| size.history_share.is_some());
        estimated.max_by_key(|size| size.bytes)?.history_share
    }

    /// Sends a call to the `asked` nodes. Yields the answers that arrive in time, each with its server's address.
    fn call_each<'a>(
        &'a self,
        routes: &'a [Route],
        asked: NodeSet,
        call: Vec<u8>,
    ) -> impl Iterator<Item = (&'a String, Called)> {
        let (mut exchange, begun) = (self.client.exchange(), Instant::now());
        for route in routes.iter().filter(|it| asked.contains(it.id())) {
            exchange.send(route, call.clone(), &route.endpoint.address);
        }
        let next = move || exchange.next(ANSWER_LIMIT.saturating_sub(begun.elapsed()));
        std::iter::from_fn(next).take(asked.len())
    }

    /// Asks the servers to delete blobs that no record will ever refer to. Returns whether every node has confirmed.
    pub(crate) fn discard_blobs(&self, blobs: &[BlobId]) -> bool {
        let Ok(call) = Work::DiscardBlobs(blobs.to_vec()).encode() else {
            return false;
        };
        let routes = self.client.routes();
        let answers = self.call_each(&routes, self.responsive(), call);
        let done = answers.filter(|(_, called)| matches!(result_of(called), Some(Ok(()))));
        done.count() == routes.len()
    }

    /// Asks these copies to drop a protection group's pages if no retained version uses it. `on_answer` is called for
    /// each timely reply, with true if the group is unused.
    pub(crate) fn vacate(
        &self,
        volume: &ClusterVolume,
        (pg, copies): (PgId, NodeSet),
        roots: &Roots,
        on_answer: &mut dyn FnMut(Result<bool>) -> ControlFlow<()>,
    ) -> ControlFlow<()> {
        let work = Work::Vacate {
            state: RequiredState {
                epoch: volume.epoch(),
                groups: vec![(pg, volume.pgcl(pg))],
            },
            histories: (roots.histories.iter().map(|it| History::clone(it))).collect(),
            floor: roots.floor,
        };
        let call = match work.encode() {
            Ok(call) => call,
            Err(error) => return on_answer(Err(error)),
        };
        let routes = self.client.routes();
        let answers = self.call_each(&routes, copies.intersection(self.responsive()), call);
        let mut answers = answers.filter_map(|(address, called)| {
            let failed = |it| self.unavailable(format!("the node at {address} has failed: {it}"));
            Some(result_of(&called)?.map_err(failed))
        });
        answers.try_for_each(on_answer)
    }
}
