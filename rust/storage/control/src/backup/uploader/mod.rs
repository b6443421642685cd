//! The upload round: its steps, their order, and what follows a failure. The product and the simulator both run it.
//!
//! A [`Driver`] does the I/O. Its loop must:
//!
//! 1. Call [`Uploader::connect`] until it succeeds.
//! 2. Call [`Uploader::round`] at each interval, and after a pause if the round failed.
//! 3. Stop permanently if the backup belongs to another owner ([`Failure::refused`]).

use std::collections::{BTreeMap, BTreeSet};

use aurora_page::{Lsn, inject_bug, mark};
use aurora_proto::Manifest;
use aurora_redo::{CommitPoint, History};

use super::driver::{ClusterState, Driver, Event, Failure, ObjectReader, PutMode, Status, newest};
use super::manifest::{
    BackupManifest, BaseEntry, EraEntry, Restorable, SnapshotEntry, VolumeFacts, is_object_name,
    manifest_name,
};
use crate::backup::{self as decide, Era};

mod base;
mod expiry;
mod gc;
mod ranges;

pub use base::{BaseFile, upload_base};
use expiry::Expiry;

/// The limits and intervals of an uploader.
#[derive(Clone, Copy, Debug)]
pub struct Rules {
    /// The retention period in days.
    pub retention_days: u32,
    /// The size limit for the records of a new range, in bytes.
    pub range_bytes: u64,
    /// How many adjacent ranges of one level are merged into one.
    pub fan_in: usize,
    /// The maximum number of delta manifests per full manifest.
    pub changes_max: u64,
    /// A manifest is written at least this often. This lets an idle owner detect a successor, and advances the latest
    /// restorable time.
    pub heartbeat_us: u64,
    /// The interval of garbage collection.
    pub gc_every_us: u64,
    /// How long an object stays after it has become obsolete.
    pub delete_after_us: u64,
    /// The pause after a failed pass of deletes. It doubles each time, because every pass lists the manifests.
    pub delete_pause_us: u64,
    /// The longest such pause.
    pub delete_pause_us_max: u64,
}

/// Uploads the backup of one cluster. It runs in the cluster's owner process.
pub struct Uploader<D> {
    driver: D,
    rules: Rules,
    /// The newest manifest, with any delta applied.
    known: BackupManifest,
    /// The newest manifest that was stored in full.
    whole: BackupManifest,
    /// The base that is being uploaded.
    base: Option<BaseEntry>,
    /// Whether a base has finished that no manifest lists yet.
    has_unlisted_base: bool,
    collected_us: Option<u64>,
    /// When the last manifest was written. `None` after a failed round, which forces the next round to write one. A
    /// round that only starts a base would not show whether the store works again.
    written_us: Option<u64>,
    swept: bool,
    /// Whether the cluster's manifest lists this owner as a writer of the backup.
    registered: bool,
    newest: Option<NewestCommit>,
    expiry: Expiry,
}

/// A cached lookup of the newest commit on `history` at or below `upto`.
struct NewestCommit {
    upto: Lsn,
    history: History,
    commit: Option<CommitPoint>,
}

impl<D: Driver> Uploader<D> {
    /// Loads the existing backup's manifest, or starts an empty backup.
    pub async fn connect(
        driver: D,
        rules: Rules,
        cluster: &ClusterState,
    ) -> Result<Self, D::Error> {
        let mut uploader = Uploader {
            driver,
            rules,
            known: empty(&cluster.manifest),
            whole: empty(&cluster.manifest),
            base: None,
            has_unlisted_base: false,
            collected_us: None,
            written_us: None,
            swept: false,
            registered: false,
            newest: None,
            expiry: Expiry::default(),
        };
        uploader.reload(cluster).await?;
        Ok(uploader)
    }

    /// Reads the newest manifest.
    async fn reload(&mut self, cluster: &ClusterState) -> Result<(), D::Error> {
        let manifest = &cluster.manifest;
        let found = newest(self.driver.objects()).await?;
        let (known, whole) = found.unwrap_or_else(|| (empty(manifest), empty(manifest)));
        self.driver.check_lineage(manifest, &known)?;
        if known.epoch > manifest.epoch {
            return Err(D::Error::refused(format!(
                "another owner has the cluster open: manifest {} has epoch {}, and this owner has epoch {}",
                known.number, known.epoch, manifest.epoch
            )));
        }
        mark!("a late manifest brings a base while another runs" if self.base.is_some() && known.bases.last().map(|it| it.id) > self.known.bases.last().map(|it| it.id));
        mark!("a late manifest drops a layer that a running base reuses" if objects_of(&self.base).any(|it| self.known.objects.contains_key(it) && !known.objects.contains_key(it)));
        (self.known, self.whole) = (known, whole);
        let whole = self.is_whole(cluster, &self.known)?;
        self.publish_status(None, self.driver.elapsed_us(), true, whole);
        Ok(())
    }

    /// Runs one round: advances the base, uploads log, merges ranges, writes a manifest and deletes obsolete objects.
    pub async fn round(&mut self) -> Result<(), D::Error> {
        let done = self.steps().await;
        if std::mem::take(&mut self.has_unlisted_base) {
            self.driver.report(Event::BaseLost(true));
        }
        if done.is_err() {
            self.written_us = None;
        }
        done
    }

    /// Whether no base backup is running, the search for orphaned objects is done, and no deletion is pending.
    pub fn is_idle(&self) -> bool {
        self.base.is_none() && self.swept && self.expiry.pending.is_empty()
    }

    async fn steps(&mut self) -> Result<(), D::Error> {
        self.driver.check_writable().await?;
        // Record this owner in the cluster's manifest before writing to the backup. Otherwise, after a crash, the
        // cluster would not recognise the backup's last writer, and would take the backup for another cluster's.
        if !self.registered {
            self.driver.register(&self.known)?;
            self.registered = true;
        }
        let begun_us = self.driver.elapsed_us();
        // Read the time first, so that every commit up to `checked_us` has an LSN at or below `assigned`.
        let (checked_us, assigned) = (self.driver.now_us(), self.driver.assigned_lsn().await?);
        let cluster = self.driver.cluster().await?;
        let mut next = self.known.clone();
        self.describe(&cluster, &mut next).await?;
        self.advance_base(&cluster, &mut next).await?;
        let awaits_base = self.log_from(&cluster, &next).is_none();
        let complete = self.upload_log(&cluster, &mut next).await?;
        // Candidates for deletion include objects that this round uploads and then merges or expires.
        let mut obsolete: BTreeSet<String> = self.known.objects.keys().cloned().collect();
        obsolete.extend(next.objects.keys().cloned());
        self.merge(&cluster, &mut next).await?;
        obsolete.extend(next.objects.keys().cloned());
        // Skip GC during a base upload, because the manifest does not yet list the objects that the base needs.
        if self.is_due(self.collected_us, self.rules.gc_every_us) && self.base.is_none() {
            gc::collect(&mut next, self.driver.retention_now_us())?;
            mark!("a base expires" if self.known.bases.iter().any(|old| next.bases.iter().all(|it| it.id != old.id)));
            self.collected_us = Some(begun_us);
        }
        let whole = self.update_restorable(&cluster, &mut next).await?;
        obsolete.retain(|name| !next.objects.contains_key(name));
        inject_bug!(DeletedBeforeManifest => for name in &obsolete { self.driver.delete(name).await? });
        // A time after the last uploaded commit is restorable only if no other commit happened before that time.
        let has_every_commit = whole && complete && next.covered() >= assigned;
        let written_us = match has_every_commit {
            true => checked_us,
            false => self.known.written_us.max(next.restorable.time_us),
        };
        if self.is_due(self.written_us, self.rules.heartbeat_us) || next != self.known {
            self.write(next, written_us, &cluster).await?;
        }
        self.has_unlisted_base = false;
        self.expiry
            .pending
            .queue_unlisted(self.driver.elapsed_us(), obsolete);
        self.publish_status(Some(&cluster), begun_us, complete && !awaits_base, whole);
        if !complete {
            self.driver.report(Event::Behind);
        }
        let is_needed = |name: &str| {
            self.known.objects.contains_key(name) || objects_of(&self.base).any(|it| it == name)
        };
        self.expiry.run(&self.driver, &self.rules, is_needed).await;
        self.sweep().await
    }

    fn is_due(&self, last_us: Option<u64>, every_us: u64) -> bool {
        last_us.is_none_or(|last_us| self.driver.elapsed_us() - last_us >= every_us)
    }

    /// Copies the cluster's metadata into `next`: volume parameters, epoch, retention, eras and snapshots.
    async fn describe(
        &self,
        cluster: &ClusterState,
        next: &mut BackupManifest,
    ) -> Result<(), D::Error> {
        let manifest = &cluster.manifest;
        next.volume = facts(manifest);
        next.epoch = manifest.epoch;
        next.retention_days = self.rules.retention_days;
        let era = |history: &History, since_us, until_us| Era {
            history: history.clone(),
            since_us,
            until_us,
        };
        let abandoned = manifest.abandoned.iter();
        let abandoned: Vec<Era> = abandoned
            .map(|past| era(&past.history, past.since_us, Some(past.until_us)))
            .collect();
        let present = era(&manifest.history, manifest.history_since_us, None);
        let eras = decide::eras(&self.known.eras()?, &abandoned, &present);
        next.eras = eras.iter().map(EraEntry::from).collect();
        let known: BTreeMap<&str, &SnapshotEntry> = self
            .known
            .snapshots
            .iter()
            .map(|known| (&*known.name, known))
            .collect();
        let mut snapshots = Vec::with_capacity(manifest.snapshots.len());
        for snapshot in &manifest.snapshots {
            let same = known
                .get(&*snapshot.name)
                .filter(|known| known.lsn == snapshot.lsn.0);
            let mut entry = match same {
                Some(known) => (*known).clone(),
                None => SnapshotEntry {
                    name: snapshot.name.clone(),
                    history: (&snapshot.history).into(),
                    lsn: snapshot.lsn.0,
                    time_us: self.driver.snapshot_time_us(snapshot).await?,
                    created_us: snapshot.created_us,
                    tables: None,
                },
            };
            entry.tables = self.driver.snapshot_tables(snapshot).or(entry.tables);
            snapshots.push(entry);
        }
        next.snapshots = snapshots;
        Ok(())
    }

    /// Drops unreferenced objects from `next` and updates its restorable period. Returns whether the backup's newest
    /// point can be restored.
    async fn update_restorable(
        &mut self,
        cluster: &ClusterState,
        next: &mut BackupManifest,
    ) -> Result<bool, D::Error> {
        let mut needed = next.needed();
        needed.extend(objects_of(&self.base).cloned());
        next.objects.retain(|name, _| needed.contains(name));
        let covered = next.covered().min(cluster.vdl);
        let history = &cluster.manifest.history;
        let whole = self.is_whole(cluster, next)?;
        if !next.bases.is_empty() && !whole {
            // The log has a hole, so leave the restorable period unchanged. Later commits become restorable with the
            // next base.
            return Ok(false);
        }
        // Ignore bases that are kept only for a snapshot, because the log does not continue from them.
        let (bases, ranges) = (next.base_facts()?, next.range_facts());
        let first = decide::first_base(&bases, &ranges, history, covered);
        let Some(first) = first.map(|i| &next.bases[i]) else {
            next.restorable = Restorable::default();
            return Ok(whole);
        };
        let newest = self.newest_at(covered, history).await?;
        // Advertise the newest commit only if it can be restored. The log may end within a commit, and the previous
        // commit may be below the base's GC horizon.
        let newest = newest.filter(|it| decide::parts(&bases, &ranges, history, it.lsn).is_ok());
        // Start the restorable period at the first base's GC horizon, because the base holds page versions back to
        // there.
        let (from_lsn, from_us) = first
            .floor_commit
            .map_or((1, next.volume.created_us), |(lsn, _, time_us)| {
                (lsn, time_us)
            });
        let from = Restorable {
            from_lsn,
            from_us,
            ..Restorable::default()
        };
        next.restorable = match newest {
            Some(newest) => Restorable {
                lsn: newest.lsn.0,
                time_us: newest.time_us,
                ..from
            },
            None => Restorable {
                lsn: first.lsn,
                time_us: first.time_us,
                ..from
            },
        };
        Ok(whole)
    }

    /// The newest commit at or below `upto`. It is usually cached from the last uploaded range. Otherwise the nodes are
    /// asked, and each must search its in-memory records.
    async fn newest_at(
        &mut self,
        upto: Lsn,
        history: &History,
    ) -> Result<Option<CommitPoint>, D::Error> {
        match &self.newest {
            Some(known) if known.upto == upto && known.history == *history => Ok(known.commit),
            _ => {
                let commit = self.driver.commit_at(upto, history).await?;
                let history = history.clone();
                self.newest = Some(NewestCommit {
                    upto,
                    history,
                    commit,
                });
                Ok(commit)
            }
        }
    }

    /// Whether the newest point in `next` can be restored. A hole between a base and the log prevents that until the
    /// next base.
    fn is_whole(&self, cluster: &ClusterState, next: &BackupManifest) -> Result<bool, D::Error> {
        let history = &cluster.manifest.history;
        let (bases, ranges) = (next.base_facts()?, next.range_facts());
        Ok(decide::is_whole(&bases, &ranges, history, cluster.vdl))
    }

    /// Writes the next manifest. If a different manifest already has its number, reloads the backup and fails.
    async fn write(
        &mut self,
        mut next: BackupManifest,
        written_us: i64,
        cluster: &ClusterState,
    ) -> Result<(), D::Error> {
        self.check_ranges(&next)?;
        let needs_full_manifest = self.whole.number == 0 || self.is_full_manifest_missing().await?;
        next.number = self.known.number + 1;
        next.nonce = format!("{:016x}", self.driver.random_id()?);
        next.written_us = written_us;
        let whole = needs_full_manifest || next.number - self.whole.number > self.rules.changes_max;
        let content = match whole {
            true => next.clone(),
            false => next.delta_against(&self.whole),
        };
        let name = manifest_name(next.number);
        let object = self.driver.pack_manifest(&name, content)?;
        // An owner that has lost the cluster must not publish a manifest.
        self.driver.check_writable().await?;
        mark!("a backup's manifest is sent");
        let mode = PutMode::CreateOnly;
        inject_bug!(ManifestOverwritten => let mode = PutMode::Replace);
        if let Err(error) = self.driver.put(&name, object, mode).await {
            // The write may have succeeded despite the error. The nonce shows whether the stored manifest is ours.
            let found = self.driver.objects().read_manifest(next.number).await;
            match found {
                Ok(found) if found.nonce == next.nonce => {}
                Ok(_) => return self.reload(cluster).await.and(Err(error)),
                Err(_) => return Err(error),
            }
        }
        self.written_us = Some(self.driver.elapsed_us());
        if whole {
            // Keep the previous full manifest and its deltas for readers that are still using them.
            self.expiry.manifests_before = Some(self.whole.number);
            self.whole = next.clone();
        }
        self.known = next;
        Ok(())
    }

    /// Verifies that the log ranges which `next` adds, and their blobs, have arrived in the store. The upload of a base
    /// verifies its own objects.
    fn check_ranges(&self, next: &BackupManifest) -> Result<(), D::Error> {
        let log = next.log.iter();
        let names = log.flat_map(|log| log.blobs.iter().chain([&log.object]));
        let new = names.filter(|name| !self.known.objects.contains_key(*name));
        let new = new.filter_map(|name| next.objects.get_key_value(name));
        self.driver.check_arrived(new)
    }

    /// Whether the full manifest that the next delta would refer to is missing. Fails if the whole backup is gone.
    async fn is_full_manifest_missing(&self) -> Result<bool, D::Error> {
        let name = manifest_name(self.whole.number);
        match self.driver.exists(&name).await? {
            true => Ok(false),
            false => self.driver.check_present().map(|()| true),
        }
    }

    /// Queues the orphans of unfinished uploads for deletion, once after each base. Unrelated files are left alone.
    async fn sweep(&mut self) -> Result<(), D::Error> {
        if self.swept || self.base.is_some() || self.known.bases.is_empty() {
            return Ok(());
        }
        for prefix in ["base", "log", "blob"] {
            let mut found = self.driver.objects().list(prefix).await?;
            found.retain(|name| is_object_name(name) && !self.known.objects.contains_key(name));
            self.expiry
                .pending
                .queue_orphans(self.driver.elapsed_us(), found);
        }
        // Removing temporary upload files is safe here, because no base is running and so no upload is in progress.
        self.driver.clear_unfinished()?;
        self.swept = true;
        Ok(())
    }

    fn publish_status(
        &self,
        cluster: Option<&ClusterState>,
        begun_us: u64,
        is_caught_up: bool,
        is_whole: bool,
    ) {
        let in_progress = self.base.as_ref().map(|base| Lsn(base.lsn));
        self.driver.publish_status(&Status {
            known: &self.known,
            cluster,
            is_whole,
            begun_us,
            is_caught_up,
            pinned: decide::pinned(&self.known.range_facts(), in_progress),
            base_in_progress: self.base.is_some() || self.has_unlisted_base,
        });
    }
}

/// The names of the objects that a running base needs.
fn objects_of(base: &Option<BaseEntry>) -> impl Iterator<Item = &String> {
    let base = base.iter();
    base.flat_map(|base| base.objects.iter().chain(&base.blobs))
}

fn empty(manifest: &Manifest) -> BackupManifest {
    BackupManifest::begin(manifest.cluster.to_string(), facts(manifest))
}

fn facts(manifest: &Manifest) -> VolumeFacts {
    VolumeFacts {
        origin: manifest.origin.0,
        region: manifest.region.clone(),
        page_bytes: manifest.page_bytes,
        segment_pages: manifest.segment_pages,
        window: manifest.window,
        segments: manifest.pgs.len() as u32,
        created_us: manifest.created_us,
        config: manifest.config.clone(),
        feature_level: manifest.feature_level().number(),
    }
}
