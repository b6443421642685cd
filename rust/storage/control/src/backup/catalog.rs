//! The points that a backup can restore: resolves a target to a commit, and chooses the objects that it needs.

use std::ops::RangeInclusive;

use aurora_page::{Lsn, VolumeId};
use aurora_proto::{ClusterId, Manifest, NewCluster};
use aurora_redo::{CommitPoint, History, RedoError};

use super::manifest::BackupManifest;
use super::restore::{CommitSearch, RestoreObjects};
use super::{BaseFacts, Era, MissingPart, RangeFacts, era_at, parts};
use crate::clock::{DoubtfulTimes, is_ahead};

/// A running backup writes a manifest every minute. After this long without one, the backup is considered stopped.
const STALE_AFTER_US: i64 = 120_000_000;

/// The point in time to restore.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RestoreAt {
    /// The latest commit that can be restored.
    Latest,
    /// The newest commit at or before a time, in microseconds since 1970.
    Time(i64),
    /// The newest commit at or below an LSN.
    Lsn(Lsn),
    /// The snapshot of this name.
    Snapshot(String),
}

/// A restore target, resolved to a commit on a timeline.
#[derive(Clone, Debug)]
pub struct ResolvedTarget {
    /// The timeline.
    pub history: History,
    /// The LSN of the commit.
    pub lsn: Lsn,
    /// Its time.
    pub time_us: i64,
    /// When the backup was last up to date, if the requested time is well after that.
    pub stale_since_us: Option<i64>,
}

impl ResolvedTarget {
    fn at(history: History, lsn: Lsn, time_us: i64) -> ResolvedTarget {
        ResolvedTarget {
            history,
            lsn,
            time_us,
            stale_since_us: None,
        }
    }
}

/// A target that the backup does not offer.
#[derive(Debug, thiserror::Error)]
#[expect(missing_docs, reason = "each message explains its variant and fields")]
pub enum BadTarget {
    #[error("snapshot {name:?} does not exist")]
    UnknownSnapshot { name: String },
    #[error("LSN {lsn} is outside the restorable window {window:?}")]
    LsnOutsideWindow {
        lsn: Lsn,
        window: RangeInclusive<Lsn>,
    },
    #[error("time {time_us} is outside the restorable window {window_us:?}")]
    TimeOutsideWindow {
        time_us: i64,
        window_us: RangeInclusive<i64>,
    },
    #[error("time {time_us} is unreliable because the clock was ahead; use an LSN up to {last}")]
    DoubtfulTime {
        time_us: i64,
        period: DoubtfulTimes,
        last: Lsn,
    },
}

/// Why a target was not resolved.
#[derive(Debug, thiserror::Error)]
#[expect(missing_docs, reason = "each message explains its variant and fields")]
pub enum FindError<E> {
    #[error(transparent)]
    Target(#[from] BadTarget),
    #[error("the first base backup is still being uploaded; wait for it to finish")]
    NoBase,
    #[error("the manifest has no timeline")]
    NoTimeline,
    #[error(transparent)]
    Timeline(#[from] RedoError),
    #[error("the commits after LSN {0} are in neither the log nor a base backup")]
    UnknownCommits(Lsn),
    #[error("{0}")]
    Read(E),
}

type Found<E> = Result<ResolvedTarget, FindError<E>>;

/// A backup's manifest, decoded for restores.
pub struct Catalog {
    /// The manifest, with any delta applied.
    pub manifest: BackupManifest,
    bases: Vec<BaseFacts>,
    ranges: Vec<RangeFacts>,
    eras: Vec<Era>,
}

impl Catalog {
    /// Fails if the manifest has an invalid timeline.
    pub fn new(manifest: BackupManifest) -> Result<Catalog, RedoError> {
        Ok(Catalog {
            bases: manifest.base_facts()?,
            ranges: manifest.range_facts(),
            eras: manifest.eras()?,
            manifest,
        })
    }

    /// The base and the log ranges needed to restore `history` at `lsn`.
    pub fn objects(&self, history: &History, lsn: Lsn) -> Result<RestoreObjects<'_>, MissingPart> {
        let parts = parts(&self.bases, &self.ranges, history, lsn)?;
        Ok(RestoreObjects::of(&self.manifest, &parts))
    }

    /// The manifest of the cluster that was backed up, with the fields that a volume restored from `wanted` inherits.
    pub fn parent(&self, wanted: &RestoreObjects<'_>) -> Result<Manifest, String> {
        let volume = &self.manifest.volume;
        let cluster = u128::from_str_radix(&self.manifest.cluster, 16)
            .map_err(|error| format!("invalid cluster id in the manifest: {error}"))?;
        let mut parent = Manifest::create(NewCluster {
            cluster: ClusterId(cluster),
            origin: VolumeId(volume.origin),
            region: volume.region.clone(),
            page_bytes: volume.page_bytes,
            segment_pages: volume.segment_pages,
            window: volume.window,
            nodes: Vec::new(),
            config: volume.config.clone(),
            created_us: volume.created_us,
        });
        parent.epoch = self.manifest.epoch;
        parent.pgs =
            vec![parent.pgs[0].clone(); wanted.base.segments.max(volume.segments) as usize];
        parent.collection_floor = Lsn(wanted.base.floor);
        Ok(parent)
    }

    /// Resolves a restore target to a commit and its timeline. `commits_of` reads the commits in an object.
    pub async fn resolve<E>(
        &self,
        target: &RestoreAt,
        now_us: i64,
        commits_of: &impl AsyncFn(&str) -> Result<Vec<CommitPoint>, E>,
    ) -> Found<E> {
        let window = &self.manifest.restorable;
        if self.bases.is_empty() {
            return Err(FindError::NoBase);
        }
        match *target {
            RestoreAt::Latest => {
                let history = self
                    .eras
                    .last()
                    .ok_or(FindError::NoTimeline)?
                    .history
                    .clone();
                Ok(ResolvedTarget::at(history, Lsn(window.lsn), window.time_us))
            }
            RestoreAt::Snapshot(ref name) => {
                let found = self.manifest.snapshots.iter().find(|it| it.name == *name);
                let found =
                    found.ok_or_else(|| BadTarget::UnknownSnapshot { name: name.clone() })?;
                let history = found.history.history()?;
                Ok(ResolvedTarget::at(history, Lsn(found.lsn), found.time_us))
            }
            RestoreAt::Time(time_us) => {
                let known_us = self.newest_us();
                Ok(ResolvedTarget {
                    stale_since_us: (time_us.saturating_sub(known_us) > STALE_AFTER_US)
                        .then_some(known_us),
                    ..self.resolve_time(time_us, now_us, commits_of).await?
                })
            }
            RestoreAt::Lsn(lsn) => {
                let holds = |era: &&Era| era.history.origin_of(lsn).is_some();
                let window = Lsn(window.from_lsn)..=self.manifest.covered();
                // Also accept an LSN before the restorable window if its base and log still exist. The window only
                // starts after the last gap in the log.
                let is_restorable =
                    |era: &&Era| window.contains(&lsn) || self.objects(&era.history, lsn).is_ok();
                let era = self.eras.iter().rev().find(holds).filter(is_restorable);
                let era = era.ok_or(BadTarget::LsnOutsideWindow { lsn, window })?;
                self.newest_commit(era, &|it| it.lsn <= lsn, commits_of)
                    .await
            }
        }
    }

    /// The newest commit at or before a time, unless a wrong clock has made that time unreliable.
    async fn resolve_time<E>(
        &self,
        time_us: i64,
        now_us: i64,
        commits_of: &impl AsyncFn(&str) -> Result<Vec<CommitPoint>, E>,
    ) -> Found<E> {
        let newest_at = async |time_us, now_us| {
            let era = self.era_of(time_us, now_us)?;
            self.newest_commit(era, &|it| it.time_us <= time_us, commits_of)
                .await
        };
        let found = newest_at(time_us, now_us).await;
        // Accept a time that is exactly a commit's timestamp: it identifies that commit even if the clock was wrong.
        if found.as_ref().is_ok_and(|found| found.time_us == time_us) {
            return found;
        }
        let mut periods = DoubtfulTimes::read(&self.manifest.volume.config);
        // Also distrust timestamps in the future: the source cluster may have stopped before its clock was corrected,
        // and so never recorded the unreliable period.
        if is_ahead(self.latest_us(), now_us) {
            let reliable = match newest_at(now_us, now_us).await {
                Err(FindError::Target(BadTarget::TimeOutsideWindow { .. })) => None,
                found => found.map(|found| Some((found.lsn, found.time_us)))?,
            };
            periods.push(DoubtfulTimes::new(reliable, self.latest_us()));
        }
        let Some(period) = periods.into_iter().find(|it| it.contains(time_us)) else {
            return found;
        };
        let last = newest_at(period.until_us, period.until_us).await;
        Err(FindError::Target(BadTarget::DoubtfulTime {
            time_us,
            period,
            last: last.map_or(self.manifest.covered(), |last| last.lsn),
        }))
    }

    /// The era of a time that is in the restorable window.
    fn era_of<E>(&self, time_us: i64, now_us: i64) -> Result<&Era, FindError<E>> {
        // Extend the window to the present only if the timeline is still open. In a backup made by copying a snapshot,
        // the timeline ends at the snapshot, although the source cluster may have later commits.
        let is_open = |era: &Era| {
            era.history
                .intervals()
                .last()
                .is_some_and(|it| it.is_open())
        };
        let newest_us = match self.eras.last().is_some_and(is_open) {
            true => self.newest_us().max(now_us),
            false => self.newest_us(),
        };
        let window_us = self.manifest.restorable.from_us..=newest_us;
        if !window_us.contains(&time_us) && !self.log_covers(time_us) {
            return Err(BadTarget::TimeOutsideWindow { time_us, window_us }.into());
        }
        era_at(&self.eras, time_us).ok_or(FindError::NoTimeline)
    }

    /// The time of the last commit or backtrack.
    pub fn latest_us(&self) -> i64 {
        let since_us = self.eras.last().map_or(i64::MIN, |era| era.since_us);
        self.manifest.restorable.time_us.max(since_us)
    }

    /// Whether the uploaded log determines the newest commit at a time. This can hold before a gap in the log, although
    /// the restorable window starts after the gap.
    fn log_covers(&self, time_us: i64) -> bool {
        let has_begun = |log: &RangeFacts| log.first_us != 0 && log.first_us <= time_us;
        let Some(at) = self.ranges.iter().rposition(has_begun) else {
            return false;
        };
        let (log, next) = (&self.ranges[at], self.ranges.get(at + 1));
        log.last_us >= time_us || next.is_some_and(|next| next.from == log.to)
    }

    /// The latest time that the backup covers. For an idle cluster, that is the time of the last manifest write.
    fn newest_us(&self) -> i64 {
        self.manifest
            .restorable
            .time_us
            .max(self.manifest.written_us)
    }

    /// Searches the log ranges and base backups for the newest commit of an era that satisfies `wanted`.
    async fn newest_commit<E>(
        &self,
        Era { history, .. }: &Era,
        wanted: &dyn Fn(&CommitPoint) -> bool,
        commits_of: &impl AsyncFn(&str) -> Result<Vec<CommitPoint>, E>,
    ) -> Found<E> {
        let search = CommitSearch {
            manifest: &self.manifest,
            bases: &self.bases,
            history,
            wanted,
        };
        let found = search.newest(commits_of).await.map_err(FindError::Read)?;
        let commit = found.map_err(FindError::UnknownCommits)?;
        Ok(ResolvedTarget::at(
            history.clone(),
            commit.lsn,
            commit.time_us,
        ))
    }
}
