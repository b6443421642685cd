//! Opens the WALs of a disk: compares them, and decides whether every acknowledged group is still there.
//!
//! Zeros over the end of one WAL look like its normal end. Only a witness shows the loss: a longer WAL, or the end that the manifest
//! recorded. A crash leaves the WALs at most one group apart, so a WAL that is further behind is damaged, and does not count.

use std::path::PathBuf;
use std::sync::Arc;

use aurora_page::inject_bug;

use super::device::LogDevice;
use super::replay::{self, Replay};
use super::set::{Member, WalLayout, WalSet, check_end};
use super::{LogEntry, Position};
use crate::error::{LogError, is_full};

/// What the manifest knows about the end of the log.
#[derive(Clone, Copy, Debug, Default)]
pub struct KnownEnd {
    /// The log has had at least so many groups.
    pub groups: u64,
    /// The cluster was closed there, so nothing later was acknowledged.
    pub is_final: bool,
}

/// The WALs of a disk as an opening finds them. Faulty ones are not repaired yet.
#[derive(Debug)]
pub struct FoundWals {
    /// The WALs.
    pub set: WalSet,
    /// Everything appended since the last trim, from the longest WAL.
    pub entries: Vec<LogEntry>,
    /// Whether `entries` is certain to have every acknowledged group. Then it serves the nodes of faulty WALs too.
    pub is_complete: bool,
    /// Whether each WAL counts: it is intact, and at most a crash behind the longest.
    pub is_sound: Vec<bool>,
    /// How many blocks of each WAL were rewritten from the other blocks of their stripes.
    pub healed_blocks: Vec<u64>,
}

impl WalSet {
    /// Opens and replays the WALs.
    ///
    /// # Errors
    /// Only what says nothing about the WALs' state: a newer format, missing permissions, exhausted resources.
    pub fn open(layout: WalLayout, known: KnownEnd) -> Result<FoundWals, LogError> {
        let mut opened = Vec::new();
        for (index, place) in layout.places.iter().enumerate() {
            match LogDevice::open_as(layout.disk.clone(), &place.dir, layout.shape(index)) {
                Err(error) if !is_damage(&error) => return Err(error),
                outcome => opened.push(outcome.map(|(log, replay)| (Arc::new(log), replay))),
            }
        }
        let healed = |(_, replay): &(_, Replay)| replay.healed.values().sum::<u64>();
        let healed_blocks = opened.iter().map(|wal| wal.as_ref().map_or(0, healed));
        let healed_blocks = healed_blocks.collect();
        // An interrupted recovery may have put its fence where another WAL has an unacknowledged group.
        let rank = |(log, replay): &&mut (Arc<LogDevice>, Replay)| {
            inject_bug!(ShortestWalWins => return (u64::MAX - log.position().groups(), None, 0));
            let epoch = replay.entries.iter().filter_map(LogEntry::epoch).max();
            (log.position().groups(), epoch, log.tail.lock().at)
        };
        let longest = opened.iter_mut().flatten().max_by_key(rank);
        let (longest, entries) = longest
            .map(|(log, replay)| (log.clone(), std::mem::take(&mut replay.entries)))
            .unzip();
        let end = longest.as_ref().map_or(Position::START, |l| l.position());
        let classify = |opened: Result<(Arc<LogDevice>, Replay), LogError>| {
            let (log, _) = opened?;
            check_end(&log, known.groups)?;
            if log.position().groups() + 1 < end.groups() {
                check_end(&log, end.groups())?;
            }
            Ok::<_, LogError>(log)
        };
        let sound: Vec<_> = opened.into_iter().map(classify).collect();
        let is_sound: Vec<bool> = sound.iter().map(Result::is_ok).collect();
        let count = sound.iter().flatten().count();
        let member = |sound: Result<Arc<LogDevice>, LogError>| match (sound, &longest) {
            (Err(error), _) => Member::Failed(error.to_string()),
            (Ok(log), Some(longest)) if !Arc::ptr_eq(&log, longest) => compare(log, longest),
            (Ok(log), _) => Member::Healthy(log),
        };
        let members = sound.into_iter().map(member).collect();
        Ok(FoundWals {
            is_complete: count * 2 > is_sound.len() || count > 0 && known.is_final,
            set: WalSet::new(layout, members, end),
            entries: entries.unwrap_or_default(),
            is_sound,
            healed_blocks,
        })
    }
}

fn compare(log: Arc<LogDevice>, longest: &LogDevice) -> Member {
    if !log.is_prefix_of(longest) {
        let dir = log.dir().display();
        Member::Failed(format!("{dir}: the WAL ends with an abandoned write"))
    } else if log.position() == longest.position() && log.tail.lock().at == longest.tail.lock().at {
        Member::Healthy(log)
    } else {
        Member::Behind(log)
    }
}

fn is_damage(error: &LogError) -> bool {
    match error {
        LogError::NewerFormat { .. } => false,
        LogError::Io { source, .. } => {
            !is_full(source) && source.kind() != std::io::ErrorKind::PermissionDenied
        }
        _ => true,
    }
}

impl WalLayout {
    /// The longest run of intact groups that any WAL has after its trim mark, whatever is damaged behind it. Changes no record.
    pub fn readable_entries(&self) -> Vec<LogEntry> {
        let read = |(index, dir)| {
            let shape = self.shape(index);
            replay::readable_part(&shape.files(self.disk.clone(), dir), &shape).ok()
        };
        let dirs = self.places.iter().map(|place| place.dir.as_path());
        let longest = dirs.enumerate().filter_map(read).max_by_key(|part| part.1);
        longest.unwrap_or_default().0
    }

    /// Replaces WALs that cannot be trusted with new ones that hold `entries`. The old files stay in a subdirectory of each WAL, where
    /// the next salvage does not look.
    pub fn salvage(self, entries: &[LogEntry]) -> Result<WalSet, LogError> {
        for place in &self.places {
            let mut names = (1..).map(|n| place.dir.join(format!("damaged-{n}")));
            let kept: PathBuf = names.find(|dir| !self.disk.exists(dir)).unwrap_or_default();
            super::files::link_all(&*self.disk, &place.dir, &kept)?;
        }
        let set = WalSet::create(self)?;
        set.append(entries)?;
        Ok(set)
    }
}
