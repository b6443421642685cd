//! Mirrors the log of one disk across several WALs, one for each zone.
//!
//! Every group (the entries of one append) goes to all healthy WALs, and the append waits for all of them. Each WAL
//! therefore has the disk's whole log, and a corrupt one is repaired by copying another. An append needs at least half
//! of the WALs and an open needs more than half, so an open always finds a WAL with every acknowledged group.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use aurora_page::invariant;
use aurora_proto::NodeSet;
use parking_lot::{Mutex, RwLock};

use super::append::{Appended, PerWal, append_to_all};
use super::device::{LogConfig, LogDevice, WalGeometry};
use super::{LogEntry, Position};
use crate::disk::{Disk, Submit};
use crate::error::LogError;

/// The location and geometry of one WAL.
#[derive(Clone, Debug)]
pub struct WalLocation {
    /// The WAL's directory.
    pub dir: PathBuf,
    /// The nodes that have a block in each stripe.
    pub blocks: NodeSet,
    /// The file size and the number of spare files.
    pub config: LogConfig,
}

/// The locations of a disk's WALs, and the I/O interfaces used to access them.
#[derive(Clone, Debug)]
pub struct WalLayout {
    /// The disk.
    pub disk: Arc<dyn Disk>,
    /// One or more WALs. A WAL's index is its position here.
    pub places: Vec<WalLocation>,
    /// The seed of the WALs' checksums. It should differ from that of other clusters.
    pub salt: u64,
    /// Performs the writes of an append.
    pub submit: Submit,
}

impl WalLayout {
    pub(super) fn shape(&self, index: usize) -> WalGeometry {
        let location = &self.places[index];
        WalGeometry::new(location.blocks, self.salt, location.config)
    }

    /// Creates an empty WAL at `index`, replacing any existing files.
    pub(super) fn create(&self, index: usize, start: Position) -> Result<LogDevice, LogError> {
        let dir = &self.places[index].dir;
        super::files::remove_all(&*self.disk, dir)?;
        LogDevice::create_at(self.disk.clone(), dir, self.shape(index), start)
    }

    /// Removes the files of all WALs, and their directories unless something else is in them.
    pub fn remove(&self) -> Result<(), LogError> {
        self.places.iter().try_for_each(|WalLocation { dir, .. }| {
            super::files::remove_all(&*self.disk, dir)?;
            if self.disk.list(dir).is_ok_and(|names| names.is_empty()) {
                self.disk.remove_dir_all(dir).map_err(LogError::io(dir))?;
            }
            Ok(())
        })
    }
}

/// One WAL of a set.
#[derive(Clone, Debug)]
pub(super) enum Mirror {
    /// The WAL has every group, and accepts appends.
    Healthy(Arc<LogDevice>),
    /// The WAL lacks at most the last group, as can happen in a crash.
    Behind(Arc<LogDevice>),
    /// The WAL has failed for the given reason.
    Failed(String),
}

/// The WALs of one disk.
///
/// Appends and repairs are serialised. `used_bytes`, `position`, `trim` and `prepare` never wait for them.
#[derive(Debug)]
pub struct WalSet {
    layout: WalLayout,
    mirrors: RwLock<Vec<Mirror>>,
    end: Mutex<Position>,
    /// Held for a whole append or repair.
    writing: Mutex<()>,
}

impl WalSet {
    /// Creates an empty WAL at each location of the layout.
    pub fn create(layout: WalLayout) -> Result<WalSet, LogError> {
        let create = |index| {
            Ok(Mirror::Healthy(
                layout.create(index, Position::START)?.into(),
            ))
        };
        let mirrors: Result<_, LogError> = (0..layout.places.len()).map(create).collect();
        Ok(WalSet::new(layout, mirrors?, Position::START))
    }

    pub(super) fn new(layout: WalLayout, mirrors: Vec<Mirror>, end: Position) -> WalSet {
        WalSet {
            layout,
            mirrors: RwLock::new(mirrors),
            end: Mutex::new(end),
            writing: Mutex::new(()),
        }
    }

    pub(super) fn healthy(&self) -> PerWal<(usize, Arc<LogDevice>)> {
        let mirrors = self.mirrors.read();
        let healthy = |(index, mirror): (usize, &Mirror)| match mirror {
            Mirror::Healthy(log) => Some((index, log.clone())),
            Mirror::Behind(_) | Mirror::Failed(_) => None,
        };
        mirrors.iter().enumerate().filter_map(healthy).collect()
    }

    pub(super) fn fail(&self, index: usize, error: &LogError) {
        self.mirrors.write()[index] = Mirror::Failed(error.to_string());
    }

    /// Durably writes the entries to every healthy WAL [8]. A WAL that fails is excluded until it is repaired, and the
    /// caller must not count its nodes' acknowledgements: see [`WalSet::faults`].
    ///
    /// # Errors
    /// [`LogError::Full`] if the disk is full, or a WAL's error if fewer than half of the WALs remain healthy.
    pub fn append(&self, entries: &[LogEntry]) -> Result<Appended, LogError> {
        let _writing = self.writing.lock();
        if let Some(reason) = self.failure() {
            let path = self.dir().to_path_buf();
            return Err(LogError::Poisoned { path, reason });
        }
        let healthy = self.healthy();
        let logs: PerWal<&LogDevice> = healthy.iter().map(|(_, log)| &**log).collect();
        let outcomes = append_to_all(&logs, entries, self.layout.submit)?;
        let is_stored = outcomes.iter().any(Result::is_ok);
        let mut failed = None;
        for ((index, _), outcome) in healthy.iter().zip(outcomes) {
            match outcome {
                Ok(end) => *self.end.lock() = end,
                Err(error) => self.fail(*index, failed.insert(error)),
            }
        }
        match failed.filter(|_| self.failure().is_some()) {
            Some(error) => Err(error),
            None => {
                invariant!(
                    is_stored,
                    "[8] tokens are issued for a write that no WAL has"
                );
                Ok(Appended::new(entries, self.position()))
            }
        }
    }

    /// Returns the reason why appends are rejected, if more than half of the WALs are faulty.
    pub fn failure(&self) -> Option<String> {
        let faults = self.faults();
        let too_many = faults.len() * 2 > self.layout.places.len();
        let reasons = faults.into_iter().map(|(_, reason)| reason);
        too_many.then(|| reasons.collect::<Vec<_>>().join("; "))
    }

    /// Returns the index of each WAL that needs repair, with the reason.
    pub fn faults(&self) -> Vec<(usize, String)> {
        let fault = |(index, mirror): (usize, &Mirror)| match mirror {
            Mirror::Healthy(_) => None,
            Mirror::Behind(log) => {
                let dir = log.dir().display();
                Some((index, format!("{dir}: the WAL lacks the last write")))
            }
            Mirror::Failed(reason) => Some((index, reason.clone())),
        };
        let mirrors = self.mirrors.read();
        mirrors.iter().enumerate().filter_map(fault).collect()
    }

    /// Marks a WAL as failed if one of its files was removed or truncated, which an append does not always notice.
    pub fn check(&self) {
        for (index, log) in self.healthy() {
            if let Err(error) = log.check() {
                self.fail(index, &error);
            }
        }
    }

    /// Makes a faulty WAL a copy of a healthy one. Appends wait meanwhile.
    pub fn repair(&self, index: usize) -> Result<(), LogError> {
        let _writing = self.writing.lock();
        let mirror = self.mirrors.read()[index].clone();
        let behind = match mirror {
            Mirror::Healthy(_) => return Ok(()),
            Mirror::Behind(log) => Some(log),
            Mirror::Failed(_) => None,
        };
        let log = self.copy_to(&self.layout, index, behind)?;
        self.mirrors.write()[index] = Mirror::Healthy(log);
        Ok(())
    }

    /// Durably copies the log into a new layout. The caller must persist the new layout before removing the old one.
    /// After a crash before that, the old WALs remain in use, and the next attempt replaces the partial copies.
    pub fn convert(&self, layout: WalLayout) -> Result<WalSet, LogError> {
        let _writing = self.writing.lock();
        let copy = |index| self.copy_to(&layout, index, None).map(Mirror::Healthy);
        let mirrors: Result<_, LogError> = (0..layout.places.len()).map(copy).collect();
        Ok(WalSet::new(layout, mirrors?, self.position()))
    }

    /// Catches up the WAL `behind`, or creates a new one, from the first healthy WAL that can be copied completely.
    fn copy_to(
        &self,
        layout: &WalLayout,
        index: usize,
        behind: Option<Arc<LogDevice>>,
    ) -> Result<Arc<LogDevice>, LogError> {
        let dir = &layout.places[index].dir;
        let copy = |source: &LogDevice| {
            source.erase_rolled_back(&mut source.tail.lock())?;
            let trimmed = source.points.lock().trimmed;
            match &behind {
                Some(log) => log.copy_from(source)?,
                None => layout.create(index, trimmed)?.copy_from(source)?,
            }
            let (log, _) = LogDevice::open_as(layout.disk.clone(), dir, layout.shape(index))?;
            check_end(&log, source.position().groups())?;
            Ok(Arc::new(log))
        };
        let mut copied = Err(LogError::Missing { path: dir.clone() });
        for (_, source) in self.healthy() {
            copied = copied.or_else(|_| copy(&source));
        }
        copied
    }

    /// Does one step of preallocating file space. The runtime calls it in the background until it returns false.
    pub fn prepare(&self) -> Result<bool, LogError> {
        let steps: PerWal<_> = self.healthy().iter().map(|(_, l)| l.prepare()).collect();
        steps
            .into_iter()
            .try_fold(false, |any, step| Ok(step? || any))
    }

    /// Discards the log before `position`: see [`LogDevice::trim`]. All nodes of the disk must have flushed that far.
    pub fn trim(&self, position: Position) -> Result<(), LogError> {
        let healthy = self.healthy();
        let trimmed: PerWal<_> = healthy.iter().map(|(_, l)| l.trim(position)).collect();
        trimmed.into_iter().collect()
    }

    /// Whether a trim and [`WalSet::shrink`] would remove files.
    pub fn is_oversized(&self) -> bool {
        self.healthy()
            .iter()
            .any(|(_, log)| log.files.has_excess_files())
    }

    /// Frees disk space when the log is idle: see [`LogDevice::shrink`]. A WAL whose write fails is excluded until it
    /// is repaired.
    pub fn shrink(&self) -> Result<(), LogError> {
        let _writing = self.writing.lock();
        let mut outcome = Ok(());
        for (index, log) in self.healthy() {
            if let Err(error) = log.shrink() {
                if matches!(error, LogError::Poisoned { .. }) {
                    self.fail(index, &error);
                }
                outcome = Err(error);
            }
        }
        outcome
    }

    /// The end of the log: everything appended so far is before it.
    pub fn position(&self) -> Position {
        *self.end.lock()
    }

    /// The total bytes between the trim position and the end of all healthy WALs, which a restart would have to replay.
    pub fn used_bytes(&self) -> u64 {
        self.healthy().iter().map(|(_, log)| log.used_bytes()).sum()
    }

    /// The locations of the WALs.
    pub fn layout(&self) -> &WalLayout {
        &self.layout
    }

    /// The directory of the first WAL, which error messages use to identify the whole set.
    pub fn dir(&self) -> &Path {
        &self.layout.places[0].dir
    }
}

/// Fails if a WAL holds fewer than `expected` groups (appends).
pub(super) fn check_end(log: &LogDevice, expected: u64) -> Result<(), LogError> {
    let (path, got) = (log.dir().to_path_buf(), log.position().groups());
    match got >= expected {
        true => Ok(()),
        false => Err(LogError::Short {
            path,
            expected,
            got,
        }),
    }
}
