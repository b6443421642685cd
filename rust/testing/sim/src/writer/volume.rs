//! An instance's volume: the production writer behind the `Volume` trait, recording each appended MTR for the model.
//!
//! Page-level runs append to the writer directly. Database runs append through an engine.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use aurora_control::growth::GrowthWatch;
use aurora_engine::Redo;
use aurora_page::{Geometry, Lsn, PageId, VolumeId};
use aurora_proto::{AssignedLsns, Refused, Volume, Writer};
use aurora_redo::{History, Mtr, PgBatch, Record};
use parking_lot::{Mutex, MutexGuard};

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

/// State shared by a writer and its engines. A run has one thread, so the locks only satisfy `Sync`.
#[derive(Debug)]
pub struct SimVolume {
    writer: Mutex<Writer>,
    appended: Mutex<Vec<Appended>>,
    /// The last LSN and the commit time of every MTR, from which the checker computes replica lag.
    commits: Mutex<Vec<(Lsn, i64)>>,
    /// The LSN of each page's last change by this writer, and the VDL at which it began.
    changes: (Mutex<BTreeMap<PageId, Lsn>>, Lsn),
    geometry: Geometry,
    segments: AtomicU64,
    pub(crate) growth: GrowthWatch,
    /// The LSN just below the first one that this writer may assign.
    spent: Lsn,
    /// The batches that were closed before the next MTR was appended.
    first: Mutex<Vec<Arc<PgBatch>>>,
}

impl SimVolume {
    /// Creates the volume around a production writer.
    pub fn new(writer: Writer, history: &History, geometry: Geometry) -> Arc<SimVolume> {
        Arc::new(SimVolume {
            segments: AtomicU64::new(writer.pgs() as u64),
            growth: GrowthWatch::new(&geometry, writer.pgs() as u64),
            changes: (Mutex::default(), writer.vdl()),
            writer: Mutex::new(writer),
            appended: Mutex::default(),
            commits: Mutex::default(),
            geometry,
            spent: history.first_new_lsn().prev(),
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

    /// Updates the segment count after a protection group was added.
    pub fn grown(&self) {
        let pgs = self.writer.lock().pgs() as u64;
        self.segments.store(pgs, Ordering::Relaxed);
        self.growth.on_grown(&self.geometry, pgs);
    }

    /// The last LSN and the time of the first MTR that ends above an LSN.
    pub(crate) fn commit_after(&self, lsn: Lsn) -> Option<(Lsn, i64)> {
        let commits = self.commits.lock();
        let next = commits.partition_point(|(last, _)| *last <= lsn);
        commits.get(next).copied()
    }

    /// An upper bound on the LSN of a page's last change.
    pub(crate) fn last_change(&self, page: PageId) -> Lsn {
        *self.changes.0.lock().get(&page).unwrap_or(&self.changes.1)
    }

    /// Takes the MTRs appended since the last call.
    pub fn take_appended(&self) -> Vec<Appended> {
        std::mem::take(&mut *self.appended.lock())
    }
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

    fn append(&self, mtr: Mtr) -> Result<AssignedLsns, Refused> {
        let mut writer = self.writer.lock();
        let (numbered, time_us) = (writer.append(mtr.clone())?, mtr.time_us);
        // In production, another thread may start a group commit between any two MTRs.
        if writer.epoch() % 2 == 1 {
            (self.first.lock()).extend(std::iter::from_fn(|| writer.poll_send()));
        }
        let pages: Vec<_> = mtr.records.iter().map(|record| record.page).collect();
        self.growth.on_written(&pages);
        (self.changes.0.lock()).extend(pages.iter().map(|page| (*page, numbered.last)));
        self.commits.lock().push((numbered.last, time_us));
        let redo = Redo::new(numbered, writer.origin(), mtr);
        self.appended.lock().push(Appended {
            numbered,
            time_us,
            records: redo.records().collect(),
        });
        Ok(numbered)
    }
}
