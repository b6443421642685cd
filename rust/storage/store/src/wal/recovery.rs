//! Opens the WALs of a disk, compares them, and decides whether every acknowledged group (append) is still there.
//!
//! A WAL whose last groups were zeroed looks like a valid shorter one. Only a longer WAL, or the end recorded in the
//! manifest, reveals the loss. A crash leaves the WALs at most one group apart, so a WAL that is further behind is
//! corrupt.
//!
//! ```text
//!   groups in three WALs   verdict
//!   9, 9, 8                complete; the third WAL missed the last append in a crash
//!   9, 9, 5                complete; the third WAL is corrupt, but a majority is intact
//!   9, 5, missing          possibly incomplete, unless the manifest records a clean shutdown
//! ```

use std::sync::Arc;

use aurora_page::inject_bug;

use super::device::LogDevice;
use super::heal::PendingRepairs;
use super::replay::Replay;
use super::set::{Mirror, WalLayout, WalSet, check_end};
use super::{LogEntry, Position};
use crate::error::LogError;

/// What the manifest knows about the end of the log.
#[derive(Clone, Copy, Debug, Default)]
pub struct KnownEnd {
    /// A lower bound on the number of groups appended.
    pub groups: u64,
    /// Whether the cluster was shut down cleanly at that point, so that nothing later was acknowledged.
    pub is_final: bool,
}

/// The state of a disk's WALs when they are opened, before faulty ones are repaired.
#[derive(Debug)]
pub struct FoundWals {
    /// The WALs.
    pub set: WalSet,
    /// Everything appended since the last trim, from the longest WAL.
    pub entries: Vec<LogEntry>,
    /// Whether `entries` is certain to have every acknowledged group. If so, nodes whose own WAL is faulty can recover
    /// from these entries too.
    pub is_complete: bool,
    /// For each WAL, whether it is intact and at most one group behind the longest.
    pub is_sound: Vec<bool>,
    /// How many blocks of each WAL were rewritten from the other blocks of their stripes.
    pub repaired_blocks: Vec<u64>,
    pending_repairs: Vec<PendingRepairs>,
}

impl FoundWals {
    /// Performs the writes that replay deferred: repairs corrupt blocks and truncates torn tails. A WAL on which those
    /// writes fail is marked faulty.
    ///
    /// # Errors
    /// If no healthy WAL remains, or if a failure is due to the host rather than the WAL.
    pub fn heal(&mut self) -> Result<(), LogError> {
        for (index, pending_repairs) in std::mem::take(&mut self.pending_repairs)
            .into_iter()
            .enumerate()
        {
            if let Err(error) = pending_repairs.apply() {
                self.set.fail(index, &error);
                if !error.is_damage() || self.set.healthy().is_empty() {
                    return Err(error);
                }
            }
        }
        Ok(())
    }
}

impl WalSet {
    /// Replays the WALs with [`WalSet::inspect`], then applies their repairs with [`FoundWals::heal`].
    pub fn open(layout: WalLayout, known: KnownEnd) -> Result<FoundWals, LogError> {
        let mut found = WalSet::inspect(layout, known)?;
        found.heal()?;
        Ok(found)
    }

    /// Replays the WALs without writing to their files, although leftover temporary files are removed. Call
    /// [`FoundWals::heal`] before appending to the WALs or copying them.
    ///
    /// # Errors
    /// Only failures that do not indicate corruption: a newer format, missing permissions, exhausted resources.
    pub fn inspect(layout: WalLayout, known: KnownEnd) -> Result<FoundWals, LogError> {
        let mut opened = Vec::new();
        for (index, location) in layout.places.iter().enumerate() {
            let inspect =
                || LogDevice::inspect(layout.disk.clone(), &location.dir, layout.shape(index));
            match layout.check_not_salvaging(index).and_then(|()| inspect()) {
                Err(error) if !error.is_damage() => return Err(error),
                outcome => opened.push(outcome.map(|(log, replay)| (Arc::new(log), replay))),
            }
        }
        let take = |(_, replay): &mut (_, Replay)| std::mem::take(&mut replay.pending_repairs);
        let pending_repairs = opened
            .iter_mut()
            .map(|wal| wal.as_mut().map(take).unwrap_or_default());
        let pending_repairs = pending_repairs.collect();
        let healed = |(_, replay): &(_, Replay)| replay.healed.values().sum::<u64>();
        let repaired_blocks = opened.iter().map(|wal| wal.as_ref().map_or(0, healed));
        let repaired_blocks = repaired_blocks.collect();
        // Equally long WALs can differ: a WAL that failed may end with an append that was abandoned. At that position,
        // the others have either the retried append or the entry that starts a recovery's new epoch. Prefer the ending
        // that most WALs share, and then the highest epoch.
        let ends: Vec<_> = opened
            .iter()
            .flatten()
            .map(|(log, _)| log.last_bytes())
            .collect();
        let rank = |(log, replay): &&mut (Arc<LogDevice>, Replay)| {
            let (end, own) = (log.position(), log.last_bytes());
            let groups = end.groups();
            inject_bug!(ShortestWalWins => let groups = u64::MAX - groups);
            let votes = ends.iter().filter(|other| **other == own).count();
            let epoch = replay.entries.iter().filter_map(LogEntry::epoch).max();
            (groups, votes, epoch, end, own.len())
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
        let mirror = |sound: Result<Arc<LogDevice>, LogError>| match (sound, &longest) {
            (Err(error), _) => Mirror::Failed(error.to_string()),
            (Ok(log), Some(longest)) if !Arc::ptr_eq(&log, longest) => compare(log, longest),
            (Ok(log), _) => Mirror::Healthy(log),
        };
        let mirrors = sound.into_iter().map(mirror).collect();
        Ok(FoundWals {
            is_complete: count * 2 > is_sound.len() || count > 0 && known.is_final,
            set: WalSet::new(layout, mirrors, end),
            entries: entries.unwrap_or_default(),
            is_sound,
            repaired_blocks,
            pending_repairs,
        })
    }
}

fn compare(log: Arc<LogDevice>, longest: &LogDevice) -> Mirror {
    if !log.is_prefix_of(longest) {
        let dir = log.dir().display();
        Mirror::Failed(format!("{dir}: the WAL ends with an abandoned write"))
    } else if log.position() == longest.position() && log.last_bytes() == longest.last_bytes() {
        Mirror::Healthy(log)
    } else {
        Mirror::Behind(log)
    }
}
