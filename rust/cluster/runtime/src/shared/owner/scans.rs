//! Runs queries for members in other processes, using the storage nodes in the owner's process.
//!
//! A change of owner does not wait for these queries. It closes their connections, and the members retry on the next
//! owner.

use std::cell::Cell;
use std::io;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Instant;

use aurora_engine::LeafInRange;
use aurora_instance::query::fold::QueryError;
use aurora_instance::query::leaf_batches::{BatchMaker, OrderedError, Part};
use aurora_instance::query::on_servers::Caller;
use aurora_instance::query::ordered::ScanHead;
use aurora_instance::query::ordered_pages::LeafPages;
use aurora_instance::query::scan::WhenFull;
use aurora_instance::query::stats::{PqRequest, ScanReport};
use aurora_instance::scan_cache::extent::UsedPages;
use aurora_os::util::interrupt::Interrupt;
use aurora_page::{KeyBuf, Lsn, ObjectId, PageId};
use aurora_scan::{Job, Partial, WireBatch};
use aurora_volume::remote::work::RowsResult;
use serde::Serialize;

use crate::shared::message::Bytes;
use crate::shared::owner::call::check_read_point;
use crate::shared::owner::{Server, Stage};
use crate::shared::scan_message::{FoldedParts, LeafRows, RowScan, ScanCall, ScanFault, ScanReply};
use crate::shared::socket::{POLL, Socket};

/// A call returns early once its result reaches this size, which is well below the message size limit.
const RESULT_BYTES_MAX: usize = 128 << 20;
/// The limit for a query with `HAVING`. It is higher because the owner can apply the filter only if one call covers all
/// extents.
const FILTERED_BYTES_MAX: usize = 256 << 20;

/// The state of the key-ordered scan that is open on a connection.
pub(super) struct OpenRows {
    maker: BatchMaker,
    pages: LeafPages,
    request: Option<PqRequest>,
}

impl Server {
    /// Serves one scan call. An I/O error ends the connection.
    pub(super) fn serve_scan(
        &self,
        socket: &Socket,
        call: ScanCall,
        open: &mut Option<OpenRows>,
    ) -> io::Result<()> {
        match call {
            ScanCall::Fold {
                table,
                at,
                job,
                having,
                parts,
            } => self.answer(socket, |caller| {
                self.fold((table, parts), (&job, having), at, caller)
            }),
            ScanCall::OpenRows { scan, is_first } => self.answer(socket, |(is_cancelled, _)| {
                *open = Some(self.open_rows(*scan, is_first, is_cancelled)?);
                Ok(())
            }),
            ScanCall::Rows(leaves) => self.answer(socket, |(is_cancelled, _)| {
                (open.as_ref().ok_or(ScanFault::Declined)?).rows(&leaves, is_cancelled)
            }),
            ScanCall::EndRows(whole) => self.answer(socket, |_| {
                Ok(open.take().ok_or(ScanFault::Declined)?.end(&whole))
            }),
        }
    }

    /// Runs `work`, and sends its progress and result. Cancels it if the member disconnects or this owner stops.
    fn answer<T: Serialize>(
        &self,
        socket: &Socket,
        work: impl FnOnce(Caller<'_>) -> Result<T, ScanFault>,
    ) -> io::Result<()> {
        let (last_polled, has_left) = (Cell::new(Instant::now()), Cell::new(false));
        let begun = AtomicU64::new(0);
        let on_progress = |parts: u64, _: u64| begun.store(parts, Ordering::Relaxed);
        let is_over = || {
            if last_polled.get().elapsed() >= POLL && !has_left.get() {
                last_polled.set(Instant::now());
                let progress = ScanReply::<()>::Progress(begun.load(Ordering::Relaxed));
                has_left.set(socket.is_hung_up() || self.send(socket, &progress).is_err());
            }
            has_left.get() || self.stage() == Stage::Stopped
        };
        // Catch panics: a member retries an unanswered call, and would trigger the same panic again.
        let done = catch_unwind(AssertUnwindSafe(|| work((&is_over, &on_progress))));
        if is_over() {
            return Err(io::ErrorKind::ConnectionAborted.into());
        }
        let done = done.unwrap_or(Err(ScanFault::Declined));
        socket.send_in_place(&ScanReply::Done(done), &self.send_abort_check())
    }

    fn fold(
        &self,
        parts: (ObjectId, Vec<UsedPages>),
        (job, having): (&Bytes, Option<Bytes>),
        at: Lsn,
        caller: Caller<'_>,
    ) -> Result<FoldedParts, ScanFault> {
        let (query, volume) = (&self.cluster.parts().query, &self.cluster.parts().volume);
        let job = Arc::new(Job::decode(&job.0).ok_or(ScanFault::Declined)?);
        let (request, history) = (PqRequest::begin(query), volume.history());
        check_read_point(&self.cluster, at)?;
        volume.wait(at, caller.0)?;
        let having = having.and_then(|having| job.decode_having(&having.0));
        let when_full = WhenFull::Stop(
            having
                .as_ref()
                .map_or(RESULT_BYTES_MAX, |_| FILTERED_BYTES_MAX),
        );
        let all_parts = parts.1.len() as u64;
        let folds = query.fold_parts(parts, (&job, when_full), (at, history), caller);
        let folds = folds.map_err(|failed| match failed {
            QueryError::Cluster(error) => ScanFault::from(error),
            QueryError::Scan(error) => ScanFault::from(error),
        })?;
        let (mut partials, mut report) = (folds.partials.into_iter(), folds.report);
        let partials = match having.filter(|_| report.parts == all_parts) {
            Some(having) => {
                let mut total = Partial::new(job);
                partials.try_for_each(|partial| total.merge(partial))?;
                let passing = total.into_wire_where(&having);
                report.bytes_returned = passing.bytes() as u64;
                vec![passing]
            }
            None => partials.map(Partial::into_wire).collect(),
        };
        request.executed(&report);
        Ok(FoldedParts { partials, report })
    }

    fn open_rows(
        &self,
        scan: RowScan,
        is_first: bool,
        is_cancelled: Interrupt<'_>,
    ) -> Result<OpenRows, ScanFault> {
        let decode = |job: Bytes| Job::decode(&job.0).ok_or(ScanFault::Declined);
        let job = scan.job.map(decode).transpose()?.map(Arc::new);
        let query = &self.cluster.parts().query;
        // Check before `open_leaves` too: it would wait forever for an LSN that was never assigned.
        check_read_point(&self.cluster, scan.at)?;
        let (pages, request) = query.open_leaves((scan.table, scan.at), is_first, is_cancelled)?;
        check_read_point(&self.cluster, scan.at)?;
        let [low, high] = scan.bounds.map(|key| key.map(KeyBuf::from_vec));
        Ok(OpenRows {
            maker: BatchMaker::new((scan.table, &scan.schema), job, (low, high), scan.at),
            pages,
            request,
        })
    }
}

impl OpenRows {
    /// Reads one batch of rows, plus the rest of the leaf in which the batch ends.
    fn rows(
        &self,
        leaves: &[(PageId, bool)],
        is_cancelled: Interrupt<'_>,
    ) -> Result<LeafRows, ScanFault> {
        let place = |&(page, is_cut): &(PageId, bool)| LeafInRange { page, is_cut };
        let mut next = Some(Part::new(leaves.iter().map(place).collect()));
        let (mut rows, mut unread) = (RowsResult::default(), 0);
        while let Some(part) = next {
            let made = self.maker.make(&self.pages, part, is_cancelled);
            let made = made.map_err(|error| match error {
                OrderedError::Cluster(error) => ScanFault::from(error),
                OrderedError::Scan(error) => ScanFault::from(error),
                OrderedError::Rows(_) => ScanFault::Declined,
            })?;
            rows.batches.extend(made.batches.iter().map(WireBatch::of));
            rows.counters.add(&made.counters);
            rows.bytes_scanned += made.bytes_scanned;
            if rows.batches.iter().map(WireBatch::bytes).sum::<usize>() > RESULT_BYTES_MAX {
                return Err(ScanFault::Declined);
            }
            unread += made.rest.as_ref().map_or(0, |rest| rest.leaves.len());
            next = made.rest.and_then(Part::into_open_leaf);
        }
        let leaves = leaves.len() - unread;
        Ok(LeafRows { leaves, rows })
    }

    fn end(self, whole: &ScanReport) -> ScanReport {
        if let Some(request) = self.request {
            request.executed(whole);
        }
        let mut read = ScanReport::default();
        self.pages.report(&mut read);
        read
    }
}
