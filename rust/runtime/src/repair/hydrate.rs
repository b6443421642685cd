//! Giving a copy what it lacks: records from a peer, or everything a peer has of the group's pages.

use std::ops::RangeInclusive;
use std::sync::Arc;

use aurora_coordinator::{FULL_COPIES_MIN, by_pages};
use aurora_page::{Lsn, PageId};
use aurora_proto::{Accepted, Ack, Job, Manifest, NodeId, NodeSet, Refuse};
use aurora_redo::{BlobId, History, PgBatch, PgId, Record};
use aurora_store::{LogEntry, StoreError, Ticket};
use parking_lot::MutexGuard;

use crate::error::Error;
use crate::io::parallel::parallel_map;
use crate::node::{Node, referenced};
use crate::storage::blob_transfer::{Uncopied, copy_blob};
use crate::sync::atomic::Ordering;
use crate::volume::log_device::{Device, device_of};

/// Bytes of records or pages moved at a time.
const CHUNK_BYTES: u64 = 8 << 20;
/// Peers that each give a blob at one time.
const PEERS_MAX: usize = 3;

/// How far a hydration is.
#[derive(Clone)]
pub(crate) struct Progress {
    next: Next,
    /// Bytes moved.
    pub(crate) bytes: u64,
}

impl Progress {
    /// Whether its next step writes nothing but layers and blobs, as several may at once.
    pub(crate) fn moves_pages(&self) -> bool {
        matches!(self.next, Next::Page(_) | Next::Blobs(..))
    }
}

#[derive(Clone)]
enum Next {
    Page(PageId),
    /// The chunk from this page on refers to these, which may be gigabytes: they come first, a few with each step.
    Blobs(PageId, Vec<BlobId>),
    /// The receiver is a tail, which takes no pages.
    GivenUp,
    After(Lsn),
    /// All of it is there, and nobody has been told.
    Complete,
}

/// What a hydration needs to know besides its job.
pub(crate) struct Hydration<'a> {
    pub(crate) from: &'a Node,
    pub(crate) to: &'a Node,
    /// The log device of the receiving node.
    pub(crate) device: &'a Device,
    pub(crate) epoch: u64,
    pub(crate) vdl: Lsn,
    /// The group's last record up to where the job ends, if a writer knows it.
    pub(crate) last: Option<Lsn>,
    /// Whom to compare with.
    pub(crate) nodes: &'a [Arc<Node>],
    /// Those that keep the end of the log and no pages.
    pub(crate) tails: NodeSet,
    pub(crate) segment_pages: u64,
    /// All that are kept.
    pub(crate) histories: Vec<Arc<History>>,
    /// Under a recovery's fence, before the epoch is installed.
    pub(crate) fenced: bool,
}

impl Hydration<'_> {
    /// Does one job; the acknowledgement of the receiving copy when all of it is on disk.
    ///
    /// # Errors
    /// What a store or the log answered: another source may do, and repeating a job is harmless.
    pub(crate) fn run(&self, job: &Job) -> Result<Ack, Error> {
        let mut progress = self.begin(job);
        loop {
            if let Some(ack) = self.step(job, &mut progress)? {
                return Ok(ack);
            }
        }
    }

    /// Where a job begins.
    pub(crate) fn begin(&self, job: &Job) -> Progress {
        let next = match by_pages(job, self.tails) {
            true if self.tails.contains(job.to) => Next::GivenUp,
            true => Next::Page(PageId(u64::from(job.pg.0) * self.segment_pages)),
            false => Next::After(job.after),
        };
        Progress { next, bytes: 0 }
    }

    /// Moves one chunk; the acknowledgement after the last. Between two steps anything may happen at both nodes.
    ///
    /// # Errors
    /// As of [`Hydration::run`].
    pub(crate) fn step(&self, job: &Job, progress: &mut Progress) -> Result<Option<Ack>, Error> {
        let (next, bytes) = match progress.next {
            Next::Page(page) => self.copy_pages(job.pg, page, 0)?,
            Next::Blobs(page, ref blobs) if blobs.is_empty() => {
                self.copy_pages(job.pg, page, usize::MAX)?
            }
            Next::Blobs(page, ref blobs) => {
                let (now, later) = blobs.split_at(blobs.len().min(PEERS_MAX));
                (Next::Blobs(page, later.to_vec()), self.gather_blobs(now)?)
            }
            Next::GivenUp => self.give_up(job)?,
            Next::After(after) => self.copy_records(job, after)?,
            Next::Complete => return self.end(job).map(Some),
        };
        *progress = Progress {
            next,
            bytes: progress.bytes + bytes,
        };
        Ok(None)
    }

    fn end(&self, job: &Job) -> Result<Ack, Error> {
        let is_linked = self.to.has_upto(job.pg, job.upto);
        let ack = self.complete(job)?;
        // It stays owed where writing fails: the next attempt finds the copy complete.
        let is_owed = &self.to.owes_state;
        is_owed.fetch_or(!is_linked && ack.scl >= job.upto, Ordering::Relaxed);
        if by_pages(job, self.tails) || is_owed.load(Ordering::Relaxed) {
            self.keep_states()?;
            is_owed.store(false, Ordering::Relaxed);
        }
        // A node whose directory is gone is a lost copy, whatever was written.
        if !self.to.is_alive() {
            return Err(Error::corrupt(format!("{} is gone", self.to.id())));
        }
        Ok(ack)
    }

    /// Says in the log that the stretch of the job is here: an entry without records, for they are in the log or in layers already.
    fn complete(&self, job: &Job) -> Result<Ack, Error> {
        let pg = job.pg;
        let _io = self.io()?;
        let number = self
            .to
            .with_copies(|copies| copies.get_mut(pg).map(|c| c.hydrating(job.after, job.upto)));
        let number =
            number.ok_or_else(|| Error::corrupt(format!("no copy of {pg} at {}", self.to.id())))?;
        let ack = self.append(self.batch(pg, Vec::new()), number)?;
        ack.ok_or_else(|| {
            Error::corrupt(format!("no acknowledgement of {pg} from {}", self.to.id()))
        })
    }

    /// Under a fence, the VDL is a plan and not yet true. In the log of a recovery that crashes it would be believed by the next
    /// one, which may find fewer records [11].
    fn batch(&self, pg: PgId, records: Vec<Record>) -> Arc<PgBatch> {
        let vdl = if self.fenced { Lsn::NONE } else { self.vdl };
        Arc::new(PgBatch {
            pg,
            epoch: self.epoch,
            vdl,
            records,
        })
    }

    /// The right to write to the device. What it had no room for goes before anything else: a copy that waits for it must not be
    /// told that it has everything.
    fn io(&self) -> Result<MutexGuard<'_, ()>, Error> {
        let io = self.device.io_unless_stalled()?;
        // The disk may have been given up during the wait. It would refuse the write, and that would fail the WAL.
        if self.to.gate.is_hung() {
            let source = std::io::ErrorKind::TimedOut.into();
            return Err(Error::io(&self.to.dir, source));
        }
        if self.device.has_held() {
            return Err(Error::DiskFull {
                path: self.to.dir.clone(),
                shortage: self.device.shortage(),
            });
        }
        Ok(io)
    }

    /// Writes a batch under a ticket of the copy. Where that fails, the copy forgets the ticket. The caller holds the device.
    fn append(&self, batch: Arc<PgBatch>, number: u64) -> Result<Option<Ack>, Error> {
        let pg = batch.pg;
        let entry = LogEntry::batch(
            batch,
            [Ticket {
                node: self.to.id(),
                pg,
                number,
            }],
        );
        match self.device.append(&[entry]) {
            Ok(appended) => Ok(appended
                .tokens
                .into_iter()
                .filter_map(|token| self.to.persisted(token))
                .last()),
            Err(error) => {
                self.to
                    .with_copies(|copies| copies.get_mut(pg).map(|copy| copy.withdraw(number)));
                Err(error.into())
            }
        }
    }

    /// How far a copy is complete that was made from pages, or was told that there is nothing in a stretch, no record in its log tells:
    /// it is written down before it counts.
    fn keep_states(&self) -> Result<(), Error> {
        let (states, unsettled) = {
            let _io = self.device.io_unless_stalled()?;
            self.to.states()
        };
        self.to.store.flush_settled(&states, unsettled)?;
        Ok(())
    }

    /// What all full copies have counts as given up at a tail: whoever has made the job knows how far that is.
    fn give_up(&self, job: &Job) -> Result<(Next, u64), Error> {
        let has_all = |node: &&Arc<Node>| {
            let is_full = !self.tails.contains(node.id());
            is_full && node.has_log() && node.has_upto(job.pg, job.upto)
        };
        let full = self.nodes.iter().filter(has_all).count();
        if full < FULL_COPIES_MIN {
            return Err(Error::corrupt(format!(
                "{} is a log-only copy of {}: expected {FULL_COPIES_MIN} full copies complete up to LSN {}, got {full}",
                self.to.id(),
                job.pg,
                job.upto
            )));
        }
        self.to
            .store
            .release_group(job.pg, self.last_record(job)?)?;
        if !self.fenced {
            // No link of a record leads from what it had heard of to there.
            self.to.with_copies(|copies| {
                let copy = copies.get_mut(job.pg);
                copy.map(|copy| copy.hear_vdl(self.vdl))
            });
        }
        Ok((Next::Complete, 0))
    }

    /// The last record of a job's stretch. The writer knows it until the next one is at a write quorum. Where no record links to
    /// below the end of the stretch, no copy can fall back to there, and the end does as well.
    fn last_record(&self, job: &Job) -> Result<Lsn, Error> {
        if let Some(last) = self.last {
            return Ok(last);
        }
        let (history, mut unread) = (self.history(job.pg)?, None);
        let knows = |node: &&Arc<Node>| node.answers() && node.holds(job.pg);
        for node in self.nodes.iter().filter(knows) {
            match node.store.last_upto(job.pg, job.upto, &history) {
                Ok(Some(last)) => return Ok(last),
                Ok(None) => {}
                Err(error) => unread = Some(error),
            }
        }
        unread.map_or(Ok(job.upto), |error| Err(error.into()))
    }

    /// One chunk of a group's pages, from one page on, unless more than so many of its blobs are missing.
    fn copy_pages(&self, pg: PgId, page: PageId, missing_max: usize) -> Result<(Next, u64), Error> {
        let last = PageId((u64::from(pg.0) + 1) * self.segment_pages - 1);
        let range: RangeInclusive<PageId> = page..=last;
        // Asked before: all of it is in what the peer gives then.
        let at = self.from.scl(pg).unwrap_or(Lsn::NONE).min(self.vdl);
        let export = self
            .from
            .store
            .export_needed(range, CHUNK_BYTES, &self.histories)?;
        let missing = export.blobs.iter().copied();
        let missing: Vec<BlobId> = missing
            .filter(|blob| !self.to.store.has_blob(*blob))
            .collect();
        if missing.len() > missing_max {
            return Ok((Next::Blobs(page, missing), 0));
        }
        let blobs = self.copy_blobs(missing.into_iter())?;
        let bytes = self.to.store.import(&export)?;
        if !self.fenced {
            self.compare(pg, &export, at)?;
        }
        Ok((
            export.next.map_or(Next::Complete, Next::Page),
            blobs + bytes,
        ))
    }

    /// The History of the copy that is filled.
    pub(crate) fn history(&self, pg: PgId) -> Result<Arc<History>, Error> {
        let history = self
            .to
            .with_copies(|copies| copies.get(pg).map(|copy| copy.state().history.clone()));
        history.ok_or_else(|| Error::corrupt(format!("no copy of {pg} at {}", self.to.id())))
    }

    /// One chunk of the records of a job, above an LSN.
    fn copy_records(&self, job: &Job, after: Lsn) -> Result<(Next, u64), Error> {
        let history = self.history(job.pg)?;
        let mut records = self
            .from
            .store
            .records(job.pg, after, job.upto, CHUNK_BYTES)?;
        // Asked after they were read: a tail says so before it gives anything up, and a full copy before it collects.
        let gone = match self.tails.contains(self.from.id()) {
            true => self.from.store.released(job.pg),
            false if self.tails.is_empty() => Lsn::NONE,
            false => self.from.store.floor(),
        };
        let gone = history.floor(gone);
        let first = records
            .iter()
            .find(|record| history.contains(record.origin, record.lsn));
        // Where the next record lies above that, nothing that counts is gone.
        let follows = first.is_some_and(|record| record.lsn > gone && record.prev_pg <= after);
        if after < gone && !follows {
            return Err(Error::corrupt(format!(
                "{} has truncated the records of {} up to LSN {gone}, but those above LSN {after} are needed",
                self.from.id(),
                job.pg
            )));
        }
        let Some(last) = records.last().map(|record| record.lsn) else {
            return Ok((Next::Complete, 0));
        };
        // A record that was cut off may still be kept, and must not come back.
        records.retain(|record| history.contains(record.origin, record.lsn));
        let mut bytes = self.copy_blobs(referenced(&records))?;
        bytes += records
            .iter()
            .map(|record| record.weight() as u64)
            .sum::<u64>();
        if !records.is_empty() {
            self.take(self.batch(job.pg, records))?;
        }
        Ok((Next::After(last), bytes))
    }

    /// Has the copy take a batch: offered, written, ingested, acknowledged, as from the writer.
    fn take(&self, batch: Arc<PgBatch>) -> Result<(), Error> {
        let _io = self.io()?;
        let accepted = self.offer(&batch)?;
        if !accepted.is_duplicate() {
            self.to.ingest(&batch, &accepted.fresh);
            self.append(batch, accepted.ticket)?;
        }
        Ok(())
    }

    fn offer(&self, batch: &PgBatch) -> Result<Accepted, Error> {
        let refused = |refuse: Refuse| {
            Error::corrupt(format!("{} rejected {}: {refuse}", self.to.id(), batch.pg))
        };
        let accepted = match self.fenced {
            false => self.to.receive(batch),
            true => self
                .to
                .with_copies(|copies| copies.get_mut(batch.pg).map(|c| c.receive_fenced(batch))),
        };
        accepted
            .unwrap_or(Err(Refuse::WrongPg {
                expected: batch.pg,
                got: batch.pg,
            }))
            .map_err(refused)
    }

    /// Brings some blobs at once, each from another peer. What one cannot give is asked for again with the pages that refer to it.
    fn gather_blobs(&self, blobs: &[BlobId]) -> Result<u64, Error> {
        let from = |(turn, blob): (usize, &BlobId)| {
            Some((self.peers_with(*blob).into_iter().cycle().nth(turn)?, *blob))
        };
        let asked: Vec<(&Node, BlobId)> = blobs.iter().enumerate().filter_map(from).collect();
        let copied = parallel_map("aurora-copy", &asked, |(peer, blob)| {
            match self.copy_blob(peer, *blob) {
                Err(Uncopied::Giver(_)) => Ok(0),
                copied => copied.map_err(Uncopied::into_error),
            }
        });
        Ok(copied.into_iter().sum::<Result<u64, StoreError>>()?)
    }

    /// The other nodes that answer and have a blob.
    pub(crate) fn peers_with(&self, blob: BlobId) -> Vec<&Node> {
        let has =
            |node: &&Node| node.id() != self.to.id() && node.answers() && node.store.has_blob(blob);
        self.nodes.iter().map(|node| &**node).filter(has).collect()
    }

    fn copy_blob(&self, from: &Node, blob: BlobId) -> Result<u64, Uncopied> {
        copy_blob(&from.store, &self.to.store, blob, self.epoch)
    }

    /// No SCL passes a reference without its blob.
    fn copy_blobs(&self, blobs: impl Iterator<Item = BlobId>) -> Result<u64, Error> {
        let mut bytes = 0;
        for blob in blobs {
            if !self.to.store.has_blob(blob) {
                let copied = self.copy_blob(self.from, blob);
                bytes += copied.map_err(Uncopied::into_error)?;
            }
        }
        Ok(bytes)
    }
}

/// Does one job.
pub(crate) fn hydrate(
    manifest: &Manifest,
    nodes: &[Arc<Node>],
    devices: &[Arc<Device>],
    job: &Job,
    vdl: Lsn,
    fenced: bool,
) -> Result<Ack, Error> {
    hydration(manifest, nodes, devices, job, vdl, fenced)?.run(job)
}

/// What does a job, at once or step by step.
pub(crate) fn hydration<'a>(
    manifest: &Manifest,
    nodes: &'a [Arc<Node>],
    devices: &'a [Arc<Device>],
    job: &Job,
    vdl: Lsn,
    fenced: bool,
) -> Result<Hydration<'a>, Error> {
    let find = |id: NodeId| {
        let node = nodes.iter().find(|node| node.id() == id);
        node.filter(|node| node.answers())
    };
    let (Some(from), Some(to), Some(device)) =
        (find(job.from), find(job.to), device_of(devices, job.to))
    else {
        return Err(Error::corrupt(format!(
            "cannot copy from {} to {}: a node or its WAL is missing",
            job.from, job.to
        )));
    };
    let epoch = manifest.epoch;
    Ok(Hydration {
        from,
        to,
        device,
        epoch,
        vdl,
        last: None,
        nodes,
        tails: manifest.tails(),
        segment_pages: manifest.segment_pages,
        histories: manifest.histories().cloned().map(Arc::new).collect(),
        fenced,
    })
}
