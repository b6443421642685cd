//! An instance's volume: the production writer behind the `Volume` trait, recording each appended MTR for the model.
//!
//! Page-level runs append to the writer directly. Database runs append through an engine.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicI64, AtomicU64, Ordering};

use aurora_control::growth::growth_trigger_page;
use aurora_page::{Geometry, Lsn, VolumeId};
use aurora_proto::{AssignedLsns, Next, Redo, RedoLog, Refused, Volume, Writer};
use aurora_redo::{History, Mtr, MtrRecord, Op, PgBatch, Record};
use parking_lot::{Mutex, MutexGuard};

use crate::injected_bug::InjectedBug;

/// An MTR with its assigned LSNs.
#[derive(Clone, Debug)]
pub struct Appended {
    /// Its LSNs.
    pub numbered: AssignedLsns,
    /// Its commit time.
    pub time_us: i64,
    /// Its records.
    pub records: Vec<Record>,
}

/// The size limit of the redo stream for replicas. It is small, so that slow replicas sometimes miss redo.
const STREAM_BYTES_MAX: usize = 48 << 10;

/// State shared by a writer and its engines. A run has one thread, so the locks only satisfy `Sync`.
#[derive(Debug)]
pub struct SimVolume {
    writer: Mutex<Writer>,
    appended: Mutex<Vec<Appended>>,
    /// The last LSN and the commit time of every MTR, from which the checker computes replica lag.
    commits: Mutex<Vec<(Lsn, i64)>>,
    /// The redo stream, once there are replicas.
    stream: Mutex<Option<RedoLog>>,
    geometry: Geometry,
    segments: AtomicU64,
    /// Whether a page near the end of the last segment was written.
    nearly_full: AtomicBool,
    /// The LSN just below the first one that this writer may assign.
    spent: Lsn,
    bug: Option<InjectedBug>,
    /// The number of MTRs that an injected bug has split. Each split shifts later commit times by one microsecond.
    splits: AtomicI64,
    /// The batches of a split MTR's first part, which are sent ahead of the rest.
    first: Mutex<Vec<Arc<PgBatch>>>,
}

impl SimVolume {
    /// Creates the volume around a production writer.
    pub fn new(
        writer: Writer,
        history: &History,
        geometry: Geometry,
        bug: Option<InjectedBug>,
    ) -> Arc<SimVolume> {
        Arc::new(SimVolume {
            segments: AtomicU64::new(writer.pgs() as u64),
            writer: Mutex::new(writer),
            appended: Mutex::default(),
            commits: Mutex::default(),
            stream: Mutex::default(),
            nearly_full: AtomicBool::new(false),
            geometry,
            spent: history.first_new_lsn().prev(),
            bug,
            splits: AtomicI64::new(0),
            first: Mutex::default(),
        })
    }

    /// The writer.
    pub fn writer(&self) -> MutexGuard<'_, Writer> {
        self.writer.lock()
    }

    /// Takes the next batch to send.
    pub fn poll_send(&self) -> Option<Arc<PgBatch>> {
        let mut first = self.first.lock();
        match first.is_empty() {
            true => self.writer.lock().poll_send(),
            false => Some(first.remove(0)),
        }
    }

    /// Updates the segment count after a protection group was added, and clears the "nearly full" flag.
    pub fn grown(&self) {
        let pgs = self.writer.lock().pgs() as u64;
        self.segments.store(pgs, Ordering::Relaxed);
        if self.bug != Some(InjectedBug::StaysNearlyFull) {
            self.nearly_full.store(false, Ordering::Relaxed);
        }
    }

    /// Whether the last segment will be full soon.
    pub(crate) fn is_nearly_full(&self) -> bool {
        self.nearly_full.load(Ordering::Relaxed)
    }

    /// The last LSN and the time of the first MTR that ends above an LSN.
    pub(crate) fn commit_after(&self, lsn: Lsn) -> Option<(Lsn, i64)> {
        let commits = self.commits.lock();
        let next = commits.partition_point(|(last, _)| *last <= lsn);
        commits.get(next).copied()
    }

    /// Takes the MTRs appended since the last call.
    pub fn take_appended(&self) -> Vec<Appended> {
        std::mem::take(&mut *self.appended.lock())
    }

    /// Starts the redo stream if necessary. Returns the LSN after which a new replica receives every MTR.
    pub fn join_stream(&self) -> Lsn {
        let writer = self.writer.lock();
        let tip = writer.last_assigned_lsn();
        let mut stream = self.stream.lock();
        stream.get_or_insert_with(|| RedoLog::new(STREAM_BYTES_MAX, tip));
        tip
    }

    /// The next step for a replica that has applied redo up to `applied`.
    pub fn next_redo(&self, applied: Lsn, vdl: Lsn, count_max: usize) -> Next {
        match &*self.stream.lock() {
            Some(log) => log.next(applied, vdl, count_max),
            None => Next::Nothing,
        }
    }

    /// Returns the time of the oldest durable commit in the redo stream after the LSN `applied`.
    pub(crate) fn behind(&self, applied: Lsn) -> Option<i64> {
        let vdl = self.vdl();
        self.stream.lock().as_ref()?.behind(applied, vdl)
    }

    /// Discards redo up to the position of the slowest replica.
    pub fn trim_redo(&self, slowest: Lsn) {
        if let Some(log) = &mut *self.stream.lock() {
            log.trim(slowest);
        }
    }

    /// Adds an MTR to the redo stream. The caller holds the lock under which its LSNs were assigned.
    fn publish_redo(&self, numbered: AssignedLsns, origin: VolumeId, mtr: Mtr) {
        let mut stream = self.stream.lock();
        let Some(log) = &mut *stream else { return };
        let mut push = |numbered, mtr| {
            let redo = Redo::new(numbered, origin, mtr);
            log.push(Arc::new(redo));
        };
        if self.bug == Some(InjectedBug::RedoInParts) && mtr.records.len() > 1 {
            let (first, second) = halves(mtr);
            let middle = numbered.base.offset(first.records.len() as u64 - 1);
            let AssignedLsns { base, last } = numbered;
            let of_first = AssignedLsns { base, last: middle };
            push(of_first, first);
            let base = middle.next();
            return push(AssignedLsns { base, last }, second(of_first));
        }
        push(numbered, mtr);
    }

    fn assign_lsns(&self, mtr: Mtr) -> Result<AssignedLsns, Refused> {
        let time_us = mtr.time_us;
        let copy = mtr.clone();
        let mut writer = self.writer.lock();
        let numbered = writer.append(mtr)?;
        let origin = writer.origin();
        self.publish_redo(numbered, origin, copy.clone());
        drop(writer);
        self.commits.lock().push((numbered.last, time_us));
        let from = growth_trigger_page(&self.geometry, self.segments());
        if copy.records.iter().any(|record| record.page >= from) {
            self.nearly_full.store(true, Ordering::Relaxed);
        }
        let redo = aurora_proto::Redo::new(numbered, origin, copy);
        let records = redo.records().collect();
        self.appended.lock().push(Appended {
            numbered,
            time_us,
            records,
        });
        Ok(numbered)
    }
}

/// Splits an MTR in half, for an injected bug.
fn halves(mtr: Mtr) -> (Mtr, impl FnOnce(AssignedLsns) -> Mtr) {
    let at = mtr.records.len() / 2;
    parts(mtr, at)
}

/// The record at which the injected bug `SplitInTwoParts` splits an MTR: after a leaf is truncated, before the removed
/// rows are written elsewhere.
fn split_point(mtr: &Mtr) -> Option<usize> {
    let cuts = |record: &MtrRecord| matches!(Op::parse(&record.op), Ok(Op::LeafTruncate { .. }));
    let after = mtr.records.iter().position(cuts)? + 1;
    (after < mtr.records.len()).then_some(after)
}

/// Splits an MTR at record `at`. The second part is built once the first has its LSNs.
fn parts(mut mtr: Mtr, at: usize) -> (Mtr, impl FnOnce(AssignedLsns) -> Mtr) {
    use aurora_redo::Prev;
    let rest = mtr.records.split_off(at);
    let time_us = mtr.time_us;
    let second = move |first: AssignedLsns| {
        let mut mtr = Mtr::new(time_us);
        for mut record in rest {
            record.prev = match record.prev {
                Prev::InMtr(index) if (index as usize) < at => {
                    Prev::Lsn(first.base.offset(u64::from(index)))
                }
                Prev::InMtr(index) => Prev::InMtr(index - at as u32),
                other => other,
            };
            mtr.records.push(record);
        }
        mtr
    };
    (mtr, second)
}

impl Volume for SimVolume {
    fn origin(&self) -> VolumeId {
        self.writer.lock().origin()
    }

    fn vdl(&self) -> Lsn {
        self.writer.lock().vdl()
    }

    fn last_assigned_lsn(&self) -> Lsn {
        self.writer.lock().last_assigned_lsn()
    }

    fn spent(&self) -> Lsn {
        self.last_assigned_lsn().max(self.spent)
    }

    fn geometry(&self) -> Geometry {
        self.geometry
    }

    fn segments(&self) -> u64 {
        self.segments.load(Ordering::Relaxed)
    }

    fn append(&self, mut mtr: Mtr) -> Result<AssignedLsns, Refused> {
        let at = match self.bug {
            Some(InjectedBug::CommitInTwoParts) if mtr.records.len() > 1 => {
                Some(mtr.records.len() / 2)
            }
            Some(InjectedBug::SplitInTwoParts) => split_point(&mtr),
            _ => None,
        };
        mtr.time_us += self.splits.load(Ordering::Relaxed);
        if let Some(at) = at {
            let (first, second) = parts(mtr, at);
            let first = self.assign_lsns(first)?;
            while let Some(batch) = self.writer.lock().poll_send() {
                self.first.lock().push(batch);
            }
            let mut second = second(first);
            // Use a distinct commit time, or the timestamp check would catch the bug before the intended checker.
            second.time_us += 1;
            self.splits.fetch_add(1, Ordering::Relaxed);
            let second = self.assign_lsns(second)?;
            return Ok(AssignedLsns {
                base: first.base,
                last: second.last,
            });
        }
        self.assign_lsns(mtr)
    }
}
