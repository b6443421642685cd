//! Runs queries for members in other processes, using the storage nodes in the owner's process.
//!
//! A change of owner does not wait for these queries. It closes their connections, and the members retry on the next
//! owner.

use std::cell::Cell;
use std::io;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Instant;

use aurora_instance::query::fold::Caller;
use aurora_instance::query::message::{Pages, ScanAnswer, ScanFault, ScanRequest};
use aurora_instance::query::ordered_pages::LeafPages;
use aurora_instance::query::run::OpenScan;
use aurora_instance::query::stats::{PqRequest, ScanReport};

use crate::cluster::Cluster;
use crate::shared::message::{ScanEvent, sendable};
use crate::shared::owner::call::check_read_point;
use crate::shared::owner::{Server, Stage};
use crate::shared::socket::{POLL, Socket};

/// What a connection keeps of an ordered scan between calls.
#[derive(Default)]
pub(super) struct ConnectionScan {
    open: Option<(OpenScan, LeafPages)>,
    counted: Option<PqRequest>,
}

impl ConnectionScan {
    pub fn begin(&mut self, cluster: &Cluster) {
        self.counted = Some(cluster.parts().query.begin_ordered());
    }

    pub fn end(&mut self, whole: &ScanReport) {
        if let Some(counted) = std::mem::take(self).counted {
            counted.executed(whole);
        }
    }

    fn run(&mut self, cluster: &Cluster, request: ScanRequest, caller: Caller<'_>) -> ScanAnswer {
        let query = &cluster.parts().query;
        let is_ordered = matches!(request.pages, Pages::Leaves(_));
        let counted = (!is_ordered).then(|| PqRequest::begin(query));
        let (scan, pages) = match request.plan {
            None => self.open.take().ok_or(ScanFault::Declined)?,
            Some(plan) => {
                // Check before `open` too: it would wait forever for an LSN that was never assigned.
                check_read_point(cluster, plan.at)?;
                let pages = LeafPages::open(query, (plan.table, plan.at), caller.0)?;
                check_read_point(cluster, plan.at)?;
                (OpenScan::new(*plan)?, pages)
            }
        };
        let reply = scan.run(&pages, &request.pages, caller)?;
        match counted {
            Some(counted) => counted.executed(&reply.report),
            None => self.open = Some((scan, pages)),
        }
        Ok(reply)
    }
}

impl Server {
    /// Runs a request, and sends its progress and result. Cancels it if the member disconnects or this owner stops. An
    /// I/O error ends the connection.
    pub(super) fn serve_scan(
        &self,
        socket: &Socket,
        request: ScanRequest,
        scan: &mut ConnectionScan,
    ) -> io::Result<()> {
        let (last_polled, has_left) = (Cell::new(Instant::now()), Cell::new(false));
        let begun = AtomicU64::new(0);
        let on_progress = |parts: u64, _: u64| begun.store(parts, Ordering::Relaxed);
        let is_over = || {
            if last_polled.get().elapsed() >= POLL && !has_left.get() {
                last_polled.set(Instant::now());
                let progress = ScanEvent::Progress(begun.load(Ordering::Relaxed));
                has_left.set(socket.is_hung_up() || self.send(socket, &progress).is_err());
            }
            has_left.get() || self.stage() == Stage::Stopped
        };
        // Catch panics: a member retries an unanswered call, and would trigger the same panic again.
        let run = || scan.run(&self.cluster, request, (&is_over, &on_progress));
        let done = catch_unwind(AssertUnwindSafe(run));
        if is_over() {
            return Err(io::ErrorKind::ConnectionAborted.into());
        }
        let answer = match done.unwrap_or(Err(ScanFault::Declined)) {
            Err(ScanFault::Cluster(error)) => Err(sendable(*error).into()),
            answer => answer,
        };
        socket.send_in_place(&ScanEvent::Done(Box::new(answer)), &self.send_abort_check())
    }
}
