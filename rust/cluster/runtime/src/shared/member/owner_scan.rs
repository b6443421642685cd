//! Runs a grouped or sorted query on the storage nodes in the owner's process: directly if this process is the owner,
//! and otherwise through calls over the socket.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Instant;

use aurora_engine::Table;
use aurora_instance::query::fold::QueryError;
use aurora_instance::query::head::Head;
use aurora_instance::query::on_servers::{Caller, Gather, Outcome};
use aurora_instance::query::spill::{Scanned, Spill, spill_share};
use aurora_instance::query::stats::ScanReport;
use aurora_os::error::{Error, Result};
use aurora_os::util::clock::micros;
use aurora_os::util::interrupt::{Interrupt, check_interrupt};
use aurora_page::Lsn;
use aurora_scan::{Job, Partial, ScanError};
use serde::de::DeserializeOwned;

use crate::shared::member::call::{Channel, Failure};
use crate::shared::member::{Core, Member};
use crate::shared::message::{Bytes, Call};
use crate::shared::owner::call::check_read_point;
use crate::shared::scan_message::{FoldedParts, ScanCall, ScanFault, ScanReply};

/// The size limit of an encoded plan, which must fit in one message.
const JOB_BYTES_MAX: usize = 512 << 20;

/// Encodes a plan for the owner. Returns `None` if it is too large to send.
pub(super) fn encode_for_owner(job: &Job) -> Option<Bytes> {
    let encoded = job.encode().filter(|it| it.len() <= JOB_BYTES_MAX);
    encoded.map(Bytes)
}

impl Member {
    /// Implements [`Member::scan`] for an embedded cluster. The read point `at` must already be durable.
    pub(super) fn scan_at_owner(
        &self,
        source: (&Arc<Table>, Option<&BTreeSet<u64>>),
        job: &Arc<Job>,
        at: Lsn,
        caller: Caller<'_>,
    ) -> Result<Result<Option<(Scanned, ScanReport)>, ScanError>> {
        if let Some(cluster) = self.own_cluster() {
            check_read_point(&cluster, at)?;
            let done = cluster.scan(source, (job, Gather::All), at, caller);
            // If a hand-over closed the cluster meanwhile, fall through and run the scan on the next owner.
            if matches!(done, Ok(Ok(_)) | Err(Error::Interrupted)) || !cluster.is_closed() {
                return done;
            }
        }
        QueryError::split(self.scan_by_calls(source, job, at, caller))
    }

    fn scan_by_calls(
        &self,
        source: (&Arc<Table>, Option<&BTreeSet<u64>>),
        job: &Arc<Job>,
        at: Lsn,
        (interrupt, on_progress): Caller<'_>,
    ) -> Outcome {
        let (core, begun) = (&self.core, Instant::now());
        let Some(encoded) = encode_for_owner(job) else {
            return Ok(None);
        };
        let parts = self.used_pages(source, at, interrupt)?;
        let (mut total, mut spill) = (Partial::new(job.clone()), None::<Spill>);
        let mut report = ScanReport::default();
        let mut having = job.encode_having().map(Bytes);
        while let Some(left @ [_, ..]) = parts.get(report.parts as usize..) {
            let call = Call::Scan(ScanCall::Fold {
                table: source.0.id,
                at,
                job: encoded.clone(),
                having: having.take(),
                parts: left.to_vec(),
            });
            let on_progress = |more| on_progress(report.parts + more, parts.len() as u64);
            let read_reply =
                |channel: &mut Channel| core.read_scan_reply(channel, interrupt, &on_progress);
            let (channel, folded) = core.call_with_retry(&call, interrupt, read_reply)?;
            core.recycle_channel(channel);
            let folded: FoldedParts = match folded {
                Ok(folded) => folded,
                Err(fault) => return fault.into_outcome(),
            };
            for partial in &folded.partials {
                total.merge_wire(partial)?;
                if total.is_over(spill_share(job, 1)) {
                    let create = || Spill::new(self.temp_location(), job);
                    spill.get_or_insert_with(create).take(&mut total)?;
                }
                check_interrupt(interrupt)?;
            }
            report.add(folded.report);
        }
        (report.at, report.spilled) = (at, spill.is_some());
        let scanned = Scanned::of(total, spill)?;
        report.took_us = micros(begun.elapsed());
        Ok(Some((scanned, report)))
    }
}

impl Core {
    /// Waits for the answer to a [`ScanCall`]. The callback receives the number of extents started so far.
    pub(super) fn read_scan_reply<T: DeserializeOwned>(
        &self,
        channel: &mut Channel,
        interrupt: Interrupt<'_>,
        on_progress: &dyn Fn(u64),
    ) -> Result<Result<T, ScanFault>, Failure> {
        loop {
            match self.receive::<ScanReply<T>>(channel, interrupt)? {
                ScanReply::Done(done) => return Ok(done),
                ScanReply::Progress(parts) => on_progress(parts),
            }
            if interrupt() {
                return Err(Failure::Aborted(Error::Interrupted));
            }
        }
    }
}
