//! Fills a lagging or empty copy from a peer, one part at a time: either with log records, or with all pages of its
//! protection group.
//!
//! `aurora_node` implements the transfer. This driver passes its messages, copies the blobs that a part refers to
//! before the part itself, and verifies copied pages against a third copy.

use aurora_coordinator::FULL_COPIES_MIN;
use aurora_node::{Out, ToNode};
use aurora_os::error::{Error, Result};
use aurora_page::Lsn;
use aurora_proto::{Copy, Job, Volume};
use aurora_redo::BlobId;

use crate::repair::Repair;
use crate::repair::exchange::Exchange;

/// The number of peers from which blobs are copied in parallel.
const PEERS_MAX: usize = 3;

/// The position from which a job resumes.
#[derive(Clone)]
pub(crate) struct Progress {
    /// The request for the next part.
    request: ToNode,
    /// The blobs that the next part refers to and the receiver lacks, or `None` until the part has been read. Each step
    /// copies only a few, because they may total gigabytes.
    blobs: Option<Vec<BlobId>>,
}

impl Progress {
    fn new(request: ToNode) -> Progress {
        Progress {
            request,
            blobs: None,
        }
    }

    /// Whether the next step copies pages or blobs. Such steps may run in parallel.
    pub(crate) fn moves_pages(&self) -> bool {
        matches!(self.request, ToNode::Ask { resume, .. } if resume.is_some())
    }
}

impl Repair {
    /// Creates an [`Exchange`] for passing messages between nodes under the current manifest.
    pub(crate) fn exchange(&self) -> Exchange {
        let meta = self.storage.meta.lock();
        Exchange::new(&meta.manifest, self.volume.nodes(), self.volume.devices())
    }

    /// Runs a repair job to completion, and passes the repaired copy's acknowledgement to the writer.
    ///
    /// # Errors
    /// The error of either node. Another source may succeed, and repeating a job is harmless.
    pub(crate) fn copy_now(&self, job: &Job) -> Result<()> {
        let mut progress = None;
        loop {
            self.copy_part(job, &mut progress)?;
            if progress.is_none() {
                return Ok(());
            }
        }
    }

    /// Copies one part of a repair job, and returns its size in bytes. `progress` is `None` before the first part and
    /// after the last. Both nodes may change freely between two parts.
    ///
    /// # Errors
    /// As [`Repair::copy_now`].
    pub(crate) fn copy_part(&self, job: &Job, progress: &mut Option<Progress>) -> Result<u64> {
        let exchange = self.exchange();
        let to = exchange.reach(job.to)?.0;
        let (next, bytes) = if to.has_upto(job.pg, job.upto) {
            (None, 0)
        } else if job.pages && exchange.tails.contains(job.to) {
            self.skip(&exchange, job).map(|()| (None, 0))?
        } else {
            let begun = progress.clone();
            let begun = begun.unwrap_or_else(|| Progress::new(exchange.first_request(job)));
            self.next_part(&exchange, job, begun)?
        };
        if next.is_none() {
            self.volume.acknowledge_waiting(to)?;
            if let Some(ack) = to.with_copy(job.pg, Copy::ack) {
                self.volume.acknowledge_one(to, ack);
            }
        }
        *progress = next;
        Ok(bytes)
    }

    fn next_part(
        &self,
        exchange: &Exchange,
        job: &Job,
        Progress { request, blobs }: Progress,
    ) -> Result<(Option<Progress>, u64)> {
        if let Some(due) = blobs.as_ref().filter(|due| !due.is_empty()) {
            let (now, later) = due.split_at(due.len().min(PEERS_MAX));
            let blobs = Some(later.to_vec());
            let bytes = exchange.gather_blobs(job.to, now)?;
            return Ok((Some(Progress { request, blobs }), bytes));
        }
        // The SCL is read before the fetch, so the fetched pages include every record up to it.
        let at = self.storage.scl(exchange.reach(job.from)?.0, job.pg);
        let at = at.min(self.volume.vdl());
        let part = exchange.fetch(job.from, request.clone())?;
        let Some((complete_to, part)) = part.and_then(|it| Some((complete_to(&it)?, it))) else {
            let Job {
                pg, from, to, upto, ..
            } = job;
            return Err(Error::corrupt(format!(
                "{from} does not have what {to} lacks of {pg} up to LSN {upto}"
            )));
        };
        let missing = exchange.missing_blobs(job.to, &part)?;
        let (records, exports) = part.data();
        if blobs.is_none() && !exports.is_empty() && !missing.is_empty() {
            let blobs = Some(missing);
            return Ok((Some(Progress { request, blobs }), 0));
        }
        let records = records.iter().map(|record| record.weight() as u64);
        let bytes: u64 = records.chain(exports.iter().map(|it| it.bytes())).sum();
        let bytes = bytes + exchange.copy_blobs((job.from, job.to), &missing)?;
        let compare = |stored: &ToNode| {
            let mut exports = stored.data().1.iter();
            exports.try_for_each(|export| exchange.compare(job, export, at))
        };
        let next = Out::take_for_peer(&mut exchange.deliver(job.to, part, &compare)?);
        let rest = Job {
            after: complete_to,
            pages: false,
            ..*job
        };
        let rest = || (rest.after < rest.upto).then(|| exchange.first_request(&rest));
        Ok((next.or_else(rest).map(Progress::new), bytes))
    }

    /// Lets a log-only copy skip a range that the full copies have. The job's creator has chosen the end of the range.
    fn skip(&self, exchange: &Exchange, job: &Job) -> Result<()> {
        let Job { pg, to, upto, .. } = *job;
        let (epoch, vdl) = (exchange.epoch, self.volume.vdl());
        self.storage.persist_vdl_on_full_copies()?;
        let full = self.storage.full().into_iter();
        let full = full
            .filter(|it| it.has_log() && it.has_upto(pg, upto))
            .count();
        if full < FULL_COPIES_MIN {
            return Err(Error::corrupt(format!(
                "{to} is a log-only copy of {pg}: expected {FULL_COPIES_MIN} full copies complete up to LSN {upto}, got {full}",
            )));
        }
        let last = self.last_record(job)?;
        let skip = ToNode::Skip {
            epoch,
            vdl,
            pg,
            upto,
            last,
        };
        exchange.deliver(to, skip, &|_| Ok(())).map(drop)
    }

    /// Finds the LSN of the group's last record in a job's range. The writer knows it until the next record reaches a
    /// write quorum. After that, it is found in the next record, which links to its predecessor in the group. If no
    /// node has such a link, returns the end of the range, which is safe because no copy's SCL can then fall below it.
    fn last_record(&self, job: &Job) -> Result<Lsn> {
        if let Some(last) = self.volume.last_upto(job.pg, job.upto) {
            return Ok(last);
        }
        let (history, mut unread) = (self.volume.history(), None);
        let nodes = self.volume.nodes();
        for node in nodes
            .iter()
            .filter(|it| it.is_readable() && it.holds(job.pg))
        {
            match node.store.last_upto(job.pg, job.upto, &history) {
                Ok(Some(last)) => return Ok(last),
                Ok(None) => {}
                Err(error) => unread = Some(error),
            }
        }
        unread.map_or(Ok(job.upto), |error| Err(error.into()))
    }
}

/// The LSN up to which the receiver is complete after this part or, for pages, after the transfer's last part.
fn complete_to(part: &ToNode) -> Option<Lsn> {
    match part {
        ToNode::Answer(_, answer) | ToNode::Hydrate { answer, .. } => Some(answer.complete_to),
        _ => None,
    }
}
