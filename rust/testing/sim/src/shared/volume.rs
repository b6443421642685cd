//! A model of the volume: one log, with a durable prefix and a GC horizon.

use std::collections::BTreeMap;

use aurora_engine::{Attempt, Engine, EngineError, LoadPart, Stop};
use aurora_node::reference;
use aurora_page::{Geometry, Lsn, Page, PageId, VolumeId, unseal};
use aurora_proto::{AssignedLsns, Refused, Volume};
use aurora_redo::{BlobId, History, Mtr, apply, apply_reference};
use bytes::Bytes;
use parking_lot::Mutex;

use crate::simulation::ORIGIN;

/// The number of LSNs that a recovery skips.
const RECOVERY_LSN_GAP: u64 = 100_000;

/// The volume as the owner sees it.
pub struct ModelVolume {
    geometry: Geometry,
    log: Mutex<Log>,
}

struct Log {
    /// All versions of each page: one for each MTR that changed it.
    versions: BTreeMap<PageId, Vec<Page>>,
    /// The last LSN and the time of each MTR.
    mtrs: Vec<(Lsn, i64)>,
    /// The pages of each blob, in their compressed storage form.
    blobs: BTreeMap<BlobId, Vec<Bytes>>,
    history: History,
    vdl: Lsn,
    floor: Lsn,
    segments: u64,
}

impl Log {
    fn last_assigned_lsn(&self) -> Lsn {
        self.mtrs.last().map_or(Lsn::NONE, |(last, _)| *last)
    }
}

impl ModelVolume {
    /// An empty volume.
    pub fn new(geometry: Geometry) -> ModelVolume {
        let log = Mutex::new(Log {
            versions: BTreeMap::new(),
            mtrs: Vec::new(),
            blobs: BTreeMap::new(),
            history: History::new(ORIGIN),
            vdl: Lsn::NONE,
            floor: Lsn::NONE,
            segments: 1,
        });
        ModelVolume { geometry, log }
    }

    /// Retries an engine step until it completes, servicing its I/O requests. A wait for the VDL syncs the log at once.
    ///
    /// # Errors
    /// Any error of the step, and `SnapshotTooOld` for a page read below the GC horizon.
    pub fn run<T>(
        &self,
        engine: &Engine<ModelVolume>,
        mut step: impl FnMut(&Engine<ModelVolume>) -> Attempt<T>,
    ) -> Result<T, EngineError> {
        loop {
            match step(engine) {
                Ok(done) => return Ok(done),
                Err(Stop::NeedPage { page, at }) => {
                    engine.install(page, self.page(page, at)?, at)?
                }
                Err(Stop::NeedSegment) => self.log.lock().segments += 1,
                Err(Stop::WaitLsn(_)) => self.sync(usize::MAX),
                Err(Stop::Failed(error)) => return Err(*error),
                Err(stop) => unreachable!("the sequencer stopped for {stop:?}"),
            }
        }
    }

    fn page(&self, page: PageId, at: Lsn) -> Result<Page, EngineError> {
        let log = self.log.lock();
        assert!(at <= log.vdl, "[15] page {page} is read above the VDL");
        if at < log.floor {
            let (snapshot, floor) = (at, log.floor);
            return Err(EngineError::SnapshotTooOld { snapshot, floor });
        }
        let mut versions = log.versions.get(&page).into_iter().flatten().rev();
        let found = versions.find(|version| version.lsn() <= at).cloned();
        Ok(found.unwrap_or_else(|| Page::empty(page, self.geometry.page_bytes)))
    }

    /// Appends pages to a blob.
    pub(super) fn store(&self, part: &LoadPart) {
        let pages = part.seal().into_iter().map(Bytes::from);
        self.log
            .lock()
            .blobs
            .entry(part.blob)
            .or_default()
            .extend(pages);
    }

    /// Makes up to `mtrs` more MTRs durable.
    pub(super) fn sync(&self, mtrs: usize) {
        let mut log = self.log.lock();
        let durable = log.mtrs.partition_point(|(last, _)| *last <= log.vdl);
        if let Some((last, _)) = log.mtrs[durable..].iter().take(mtrs).next_back() {
            log.vdl = *last;
        }
    }

    /// Simulates a recovery: discards the MTRs above the VDL, and continues the timeline in a new LSN interval.
    pub(super) fn recover(&self) {
        let mut log = self.log.lock();
        let vdl = log.vdl;
        log.mtrs.retain(|(last, _)| *last <= vdl);
        for versions in log.versions.values_mut() {
            versions.retain(|version| version.lsn() <= vdl);
        }
        log.history = log.history.branch(vdl, ORIGIN, RECOVERY_LSN_GAP);
    }

    /// Raises the GC horizon, below which no page can be read.
    pub(super) fn collect(&self, floor: Lsn) {
        let mut log = self.log.lock();
        log.floor = floor.max(log.floor);
    }

    /// The pages that changed in a range of LSNs, ascending.
    pub(super) fn pages_changed(&self, after: Lsn, upto: Lsn) -> Vec<PageId> {
        let log = self.log.lock();
        let is_within = |version: &&Page| after < version.lsn() && version.lsn() <= upto;
        let changed =
            (log.versions.values()).filter_map(|versions| versions.iter().find(is_within));
        changed.map(Page::id).collect()
    }

    pub(super) fn history(&self) -> History {
        self.log.lock().history.clone()
    }

    pub(super) fn last_time_us(&self) -> i64 {
        let log = self.log.lock();
        log.mtrs.last().map_or(0, |(_, time_us)| *time_us)
    }
}

impl Volume for ModelVolume {
    fn origin(&self) -> VolumeId {
        ORIGIN
    }

    fn vdl(&self) -> Lsn {
        self.log.lock().vdl
    }

    fn last_assigned_lsn(&self) -> Lsn {
        self.log.lock().last_assigned_lsn()
    }

    fn geometry(&self) -> Geometry {
        self.geometry
    }

    fn segments(&self) -> u64 {
        self.log.lock().segments
    }

    fn append(&self, mtr: Mtr) -> Result<AssignedLsns, Refused> {
        let mut log = self.log.lock();
        let base = log
            .last_assigned_lsn()
            .next()
            .max(log.history.first_new_lsn());
        let last = base.offset(mtr.len() as u64 - 1);
        let redo = aurora_engine::Redo::new(AssignedLsns { base, last }, ORIGIN, mtr.clone());
        for record in redo.records() {
            let page_bytes = self.geometry.page_bytes;
            let replacement = reference(&record).map(|(blob, index)| {
                let content = unseal(&log.blobs[&blob][index], record.page, page_bytes);
                apply_reference(
                    &record,
                    content.expect("a blob has sealed pages"),
                    page_bytes,
                )
            });
            let versions = log.versions.entry(record.page).or_default();
            let mut page = match versions.pop_if(|version| version.lsn() >= base) {
                Some(of_this_mtr) => of_this_mtr,
                None => (versions.last().cloned())
                    .unwrap_or_else(|| Page::empty(record.page, self.geometry.page_bytes)),
            };
            match replacement {
                Some(new) => page = new.expect("a reference matches its blob's page"),
                None => apply(&mut page, &record).expect("[5] a record continues its page"),
            }
            versions.push(page);
        }
        log.mtrs.push((last, mtr.time_us));
        Ok(AssignedLsns { base, last })
    }
}
