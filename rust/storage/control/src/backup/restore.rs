//! Finds the target commit of a restore, and lists the objects to read.

use std::collections::{BTreeMap, BTreeSet};

use aurora_page::{Lsn, VolumeId};
use aurora_redo::{CommitPoint, History};

use super::manifest::{BackupManifest, BaseEntry, LAYER, LogEntry, PART};
use super::{BaseFacts, RestoreParts, base_end, touches};

/// The base and log ranges that a restore reads.
pub struct RestoreObjects<'c> {
    /// The base backup.
    pub base: &'c BaseEntry,
    /// The log ranges to apply to the base, in LSN order.
    pub log: Vec<&'c LogEntry>,
}

impl<'c> RestoreObjects<'c> {
    /// Looks up the manifest entries that `parts` refers to.
    pub(super) fn of(manifest: &'c BackupManifest, parts: &RestoreParts) -> RestoreObjects<'c> {
        RestoreObjects {
            base: &manifest.bases[parts.base],
            log: parts.ranges.iter().map(|i| &manifest.log[*i]).collect(),
        }
    }

    /// The names of the layer and log objects, keyed by the layer number that each gets on a restored node.
    pub fn layers(&self) -> Result<BTreeMap<u64, String>, String> {
        let (mut layers, mut parts, mut last) = (BTreeMap::new(), Vec::new(), 0);
        for name in &self.base.objects {
            let (number, is_part) = layer_number(name)
                .ok_or_else(|| format!("invalid layer name {name:?} in the manifest"))?;
            last = number.max(last);
            match is_part {
                true => parts.push(name),
                false => drop(layers.insert(number, name.clone())),
            }
        }
        // Give the log ranges, and the layers of a multi-node base, new layer numbers above `last`. A layer only
        // supersedes layers with lower numbers, so no restored layer can list the new numbers as superseded.
        let ranges = self.log.iter().map(|log| &log.object);
        layers.extend((last + 1..).zip(parts.into_iter().chain(ranges).cloned()));
        Ok(layers)
    }

    /// Returns the object names of the blobs that the base and the log ranges refer to.
    pub fn blobs(&self) -> BTreeSet<String> {
        let log = self.log.iter().flat_map(|log| &log.blobs);
        self.base.blobs.iter().chain(log).cloned().collect()
    }
}

/// Parses a layer's object name. Returns its layer number on the source node, and whether it is part of a multi-node
/// base, in which layer numbers may collide.
fn layer_number(name: &str) -> Option<(u64, bool)> {
    let mut file = name.rsplit('/').next()?.split('-');
    let is_part = match file.next()? {
        LAYER => false,
        PART => true,
        _ => return None,
    };
    Some((file.next()?.parse().ok()?, is_part))
}

/// Resolves a target time or LSN to a commit.
pub(super) struct CommitSearch<'a> {
    /// The backup.
    pub manifest: &'a BackupManifest,
    /// The planning metadata of each base backup, in the order of `manifest.bases`.
    pub bases: &'a [BaseFacts],
    /// The timeline of the commit.
    pub history: &'a History,
    /// Accepts the commits at or before the target. Every rejected commit must be newer than every accepted one.
    pub wanted: &'a dyn Fn(&CommitPoint) -> bool,
}

impl CommitSearch<'_> {
    /// Finds the newest commit at or before the target. If the backup cannot determine it, the inner `Err` holds the
    /// LSN after which commits are missing. `commits_of` reads the commits in an object.
    pub(super) async fn newest<E>(
        &self,
        commits_of: impl AsyncFn(&str) -> Result<Vec<CommitPoint>, E>,
    ) -> Result<Result<CommitPoint, Lsn>, E> {
        let (history, wanted) = (self.history, self.wanted);
        let counts =
            |commit: &CommitPoint| history.contains(commit.origin, commit.lsn) && wanted(commit);
        let (mut logged, ranges) = (None, self.manifest.range_facts());
        for (log, range) in self.manifest.log.iter().zip(&ranges).rev() {
            let may_have = log.commits > 0 && touches(history, range) && wanted(&first_commit(log));
            if may_have && logged.is_none() {
                logged = commits_of(&log.object).await?.into_iter().rfind(counts);
            }
        }
        let of_bases = self.manifest.bases.iter().map(base_commit);
        let of_bases = of_bases.filter(|it| history.origin_of(it.lsn).is_some() && wanted(it));
        let known = logged.into_iter().chain(of_bases).max_by_key(|it| it.lsn);
        if let Some(known) = known.filter(|known| self.is_last(*known)) {
            return Ok(Ok(known));
        }
        // A commit in a hole of the log, or before the first base, can only be in the next base after it.
        let end = known.map_or(Lsn::NONE, |commit| commit.lsn);
        let bases = self.bases.iter().zip(&self.manifest.bases);
        let bases = bases.filter(|(facts, _)| has_more(facts, history, end));
        let Some((_, base)) = bases.min_by_key(|(base, _)| base.lsn) else {
            return Ok(Err(end));
        };
        let mut newest = base.floor_commit().filter(counts);
        for name in &base.objects {
            let kept = commits_of(name).await?.into_iter();
            let kept = kept.filter(|commit| commit.lsn.0 >= base.floor && counts(commit));
            newest = newest.into_iter().chain(kept).max_by_key(|it| it.lsn);
        }
        Ok(newest.ok_or(end))
    }

    /// Whether the log shows that the timeline's next commit after `known` is past the target.
    fn is_last(&self, mut known: CommitPoint) -> bool {
        let (history, wanted) = (self.history, self.wanted);
        for log in &self.manifest.log {
            if Lsn(log.to) <= known.lsn {
                continue;
            }
            // The gap between two intervals of a timeline has no records, so it is not a hole in the log.
            let next = history.next_after(known.lsn).map_or(known.lsn, Lsn::prev);
            if Lsn(log.from) > known.lsn.max(next) {
                return !wanted(&earliest_commit_after(known));
            }
            if log.commits > 0 && Lsn(log.from) >= known.lsn && !wanted(&first_commit(log)) {
                return true;
            }
            known.lsn = known.lsn.max(Lsn(log.to));
            known.time_us = known.time_us.max(log.last_us);
        }
        // A base taken after the last range may hold later commits.
        let has_more = |base: &BaseFacts| has_more(base, history, known.lsn);
        !self.bases.iter().any(has_more) || !wanted(&earliest_commit_after(known))
    }
}

/// A lower bound for the first commit of a range.
fn first_commit(log: &LogEntry) -> CommitPoint {
    CommitPoint {
        lsn: Lsn(log.from).next(),
        origin: VolumeId(0),
        time_us: log.first_us,
    }
}

/// A lower bound for the commit that follows `known`.
fn earliest_commit_after(known: CommitPoint) -> CommitPoint {
    CommitPoint {
        lsn: known.lsn.next(),
        time_us: known.time_us + 1,
        ..known
    }
}

/// Whether `base` holds commits above `known`, because it was taken later or has them on an abandoned timeline.
fn has_more(base: &BaseFacts, history: &History, known: Lsn) -> bool {
    let next = history.next_after(known).unwrap_or(known);
    base_end(base, history, next) > known
}

fn base_commit(base: &BaseEntry) -> CommitPoint {
    CommitPoint {
        lsn: Lsn(base.lsn),
        origin: VolumeId(0),
        time_us: base.time_us,
    }
}
