//! The upload round: its steps, their order, and what follows a failure. The product and the simulator both run it.
//!
//! A [`Driver`] does the I/O. Its loop must:
//!
//! 1. Call [`Uploader::connect`] until it succeeds.
//! 2. Call [`Uploader::round`] at each interval, and after a pause if the round failed.
//! 3. Stop at an error that [`Failure::refused`] made.

use std::collections::{BTreeMap, BTreeSet};

use aurora_page::{Lsn, inject_bug};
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
    /// Days that the backup reaches back.
    pub retention_days: u32,
    /// Bytes of records in one new range, at most.
    pub range_bytes: u64,
    /// Adjacent ranges of one level that are merged into one.
    pub fan_in: usize,
    /// Manifests that are changes of one whole manifest, at most.
    pub changes_max: u64,
    /// A manifest is written after this time in any case. An idle owner learns of its successor that way, and a time
    /// up to it can be restored.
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

/// The backup of one cluster, as its owner sees it.
pub struct Uploader<D> {
    driver: D,
    rules: Rules,
    /// What the newest manifest says, in full.
    known: BackupManifest,
    /// The newest one that is whole.
    whole: BackupManifest,
    /// The base that is being uploaded.
    base: Option<BaseEntry>,
    /// A base has ended, and no manifest names it yet.
    unnamed: bool,
    collected_us: Option<u64>,
    /// When the last manifest was written. `None` after a failed round, so that the next one writes in any case: a
    /// round in which only a base begins says nothing of the store.
    written_us: Option<u64>,
    swept: bool,
    /// The cluster's manifest names this owner as a writer of the backup.
    registered: bool,
    newest: Option<Newest>,
    expiry: Expiry,
}

/// The newest commit of a History up to an LSN.
struct Newest {
    upto: Lsn,
    history: History,
    commit: Option<CommitPoint>,
}

impl<D: Driver> Uploader<D> {
    /// Reads what is there, or begins.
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
            unnamed: false,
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
        (self.known, self.whole) = (known, whole);
        let whole = self.is_whole(cluster, &self.known)?;
        self.show(None, self.driver.elapsed_us(), true, whole);
        Ok(())
    }

    /// One round: base, log, merges, a manifest, and then what goes.
    pub async fn round(&mut self) -> Result<(), D::Error> {
        let done = self.steps().await;
        if std::mem::take(&mut self.unnamed) {
            self.driver.report(Event::BaseLost(true));
        }
        if done.is_err() {
            self.written_us = None;
        }
        done
    }

    /// Whether no base is under way, and no object waits to be found or deleted.
    pub fn is_idle(&self) -> bool {
        self.base.is_none() && self.swept && self.expiry.pending.is_empty()
    }

    async fn steps(&mut self) -> Result<(), D::Error> {
        self.driver.check_writable().await?;
        // The cluster knows of a writer before the backup does, so that no crash leaves it with a backup that it takes for another's.
        if !self.registered {
            self.driver.register(&self.known)?;
            self.registered = true;
        }
        let begun_us = self.driver.elapsed_us();
        // Before the moment: nothing is committed up to this time that has a later number.
        let (looked_us, numbered) = (self.driver.now_us(), self.driver.assigned_lsn().await?);
        let cluster = self.driver.cluster().await?;
        let mut next = self.known.clone();
        self.describe(&cluster, &mut next).await?;
        self.take_base(&cluster, &mut next).await?;
        let waits = self.log_from(&cluster, &next).is_none();
        let complete = self.take_log(&cluster, &mut next).await?;
        // What goes up now and is merged at once, or is older than the retention, goes too.
        let mut gone: BTreeSet<String> = self.known.objects.keys().cloned().collect();
        gone.extend(next.objects.keys().cloned());
        self.merge(&cluster, &mut next).await?;
        gone.extend(next.objects.keys().cloned());
        // What a base on its way needs is known to it alone.
        if self.is_due(self.collected_us, self.rules.gc_every_us) && self.base.is_none() {
            gc::collect(&mut next, self.driver.retention_now_us())?;
            self.collected_us = Some(begun_us);
        }
        let whole = self.settle(&cluster, &mut next).await?;
        gone.retain(|name| !next.objects.contains_key(name));
        inject_bug!(DeletedBeforeManifest => for name in &gone { self.driver.delete(name).await? });
        // A time after the last commit can be restored as the state of that commit only if there was none since.
        let is_all = whole && complete && next.covered() >= numbered;
        let written_us = match is_all {
            true => looked_us,
            false => self.known.written_us.max(next.restorable.time_us),
        };
        if self.is_due(self.written_us, self.rules.heartbeat_us) || next != self.known {
            self.write(next, written_us, &cluster).await?;
        }
        self.unnamed = false;
        self.expiry.pending.left(self.driver.elapsed_us(), gone);
        self.show(Some(&cluster), begun_us, complete && !waits, whole);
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

    /// What a manifest says of the cluster besides what it holds.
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

    /// What can be restored with what there is; whether that [is whole](Self::is_whole).
    async fn settle(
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
            // What could be restored can be; what came since, not before the next base.
            return Ok(false);
        }
        // Not those that are kept for a snapshot alone: the log does not go on from them.
        let (bases, ranges) = (next.base_facts()?, next.range_facts());
        let first = decide::first_base(&bases, &ranges, history, covered);
        let Some(first) = first.map(|i| &next.bases[i]) else {
            next.restorable = Restorable::default();
            return Ok(whole);
        };
        let newest = self.newest_at(covered, history).await?;
        // The log may end within a commit, and the commit before it may lie below the floor of the base.
        let newest = newest.filter(|it| decide::parts(&bases, &ranges, history, it.lsn).is_ok());
        // The first base has versions from before it was taken too.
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

    /// The newest commit up to an LSN: the nodes, all of which look through what they have in memory, are asked where the last range
    /// has not said it.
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
                self.newest = Some(Newest {
                    upto,
                    history,
                    commit,
                });
                Ok(commit)
            }
        }
    }

    /// Whether what a manifest names gives the newest moment that it covers: between a base and the log there may be a hole, until
    /// the next base is there.
    fn is_whole(&self, cluster: &ClusterState, next: &BackupManifest) -> Result<bool, D::Error> {
        let history = &cluster.manifest.history;
        let (bases, ranges) = (next.base_facts()?, next.range_facts());
        Ok(decide::is_whole(&bases, &ranges, history, cluster.vdl))
    }

    /// Writes the next manifest. Where another's is found under its number, what is there is read again.
    async fn write(
        &mut self,
        mut next: BackupManifest,
        written_us: i64,
        cluster: &ClusterState,
    ) -> Result<(), D::Error> {
        self.check_ranges(&next)?;
        let needs_whole = self.whole.number == 0 || self.has_lost_whole().await?;
        next.number = self.known.number + 1;
        next.nonce = format!("{:016x}", self.driver.random_id()?);
        next.written_us = written_us;
        let whole = needs_whole || next.number - self.whole.number > self.rules.changes_max;
        let content = match whole {
            true => next.clone(),
            false => next.change_of(&self.whole),
        };
        let name = manifest_name(next.number);
        let object = self.driver.pack_manifest(&name, content)?;
        // Whoever has lost the cluster must not say what its backup is.
        self.driver.check_writable().await?;
        let mode = PutMode::CreateOnly;
        inject_bug!(ManifestOverwritten => let mode = PutMode::Replace);
        if let Err(error) = self.driver.put(&name, object, mode).await {
            // Without a clear answer it may be there: ours if it has our nonce.
            let found = self.driver.objects().read_manifest(next.number).await;
            match found {
                Ok(found) if found.nonce == next.nonce => {}
                Ok(_) => return self.reload(cluster).await.and(Err(error)),
                Err(_) => return Err(error),
            }
        }
        self.written_us = Some(self.driver.elapsed_us());
        if whole {
            // The last whole one and its changes stay for whoever has begun to read them.
            self.expiry.manifests_before = Some(self.whole.number);
            self.whole = next.clone();
        }
        self.known = next;
        Ok(())
    }

    /// Checks the ranges that are new in a manifest, and their blobs. A base checks its objects itself.
    fn check_ranges(&self, next: &BackupManifest) -> Result<(), D::Error> {
        let log = next.log.iter();
        let names = log.flat_map(|log| log.blobs.iter().chain([&log.object]));
        let new = names.filter(|name| !self.known.objects.contains_key(*name));
        let new = new.filter_map(|name| next.objects.get_key_value(name));
        self.driver.check_arrived(new)
    }

    /// Whether the manifest is gone that the next one would be a change of. Fails if all of the backup is gone.
    async fn has_lost_whole(&self) -> Result<bool, D::Error> {
        let name = manifest_name(self.whole.number);
        match self.driver.exists(&name).await? {
            true => Ok(false),
            false => self.driver.check_present().map(|()| true),
        }
    }

    /// Has what uploads that did not end have left removed, once after each base. Nothing else that lies there is touched.
    async fn sweep(&mut self) -> Result<(), D::Error> {
        if self.swept || self.base.is_some() || self.known.bases.is_empty() {
            return Ok(());
        }
        for prefix in ["base", "log", "blob"] {
            let mut found = self.driver.objects().list(prefix).await?;
            found.retain(|name| is_object_name(name) && !self.known.objects.contains_key(name));
            self.expiry.pending.found(self.driver.elapsed_us(), found);
        }
        // Nothing is being uploaded now: no base is on its way.
        self.driver.clear_unfinished()?;
        self.swept = true;
        Ok(())
    }

    fn show(
        &self,
        cluster: Option<&ClusterState>,
        begun_us: u64,
        is_caught_up: bool,
        is_whole: bool,
    ) {
        let in_progress = self.base.as_ref().map(|base| Lsn(base.lsn));
        self.driver.show(&Status {
            known: &self.known,
            cluster,
            is_whole,
            begun_us,
            is_caught_up,
            pinned: decide::pinned(&self.known.range_facts(), in_progress),
            base_in_progress: self.base.is_some() || self.unnamed,
        });
    }
}

/// The names of what a base in progress needs.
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
    }
}
