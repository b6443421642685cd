//! The upload loop: each round uploads new data, writes a manifest and deletes garbage.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};

use aurora_control::backup::{self as decide, Era};
use aurora_page::Lsn;
use aurora_proto::Manifest;
use aurora_redo::History;
use aurora_store::CommitPoint;

use super::base::BaseJob;
use super::claim::claim;
use super::expiry::Expiry;
use super::lineage;
use super::progress::{MetadataVersion, State};
use super::source::BackupSource;
use crate::format::manifest::{
    BackupManifest, CHANGES_MAX, EraEntry, Restorable, SnapshotEntry, VolumeFacts, is_object_name,
    manifest_name,
};
use crate::format::pack::{pack, random_id};
use crate::object_store::ObjectPlace;
use crate::object_store::address::directory;
use crate::objects::{
    StepError, at, check_arrived, check_present, disappeared, newest, read_manifest,
};
use crate::options::BackupOptions;
use crate::redact::redact;

/// After a failure, twice as long each time.
const BACK_OFF: Duration = Duration::from_millis(500);
const BACK_OFF_MAX: Duration = Duration::from_secs(30);
/// A manifest is written after this time in any case: a time up to it can be restored, though nothing was committed.
const HEARTBEAT: Duration = Duration::from_secs(60);
/// The interval of garbage collection.
const GC_EVERY: Duration = Duration::from_secs(60);

/// What the cluster is at one moment.
pub(super) struct ClusterState {
    pub(super) manifest: Manifest,
    pub(super) vdl: Lsn,
    pub(super) metadata: MetadataVersion,
}

impl ClusterState {
    pub(super) fn of(source: &dyn BackupSource) -> ClusterState {
        // Proofs first, so that the manifest has the snapshot of each.
        let proofs = source.state().proofs.lock().len();
        let (manifest, vdl) = source.manifest_and_vdl();
        let version = manifest.version;
        let metadata = MetadataVersion { version, proofs };
        ClusterState {
            manifest,
            vdl,
            metadata,
        }
    }
}

/// The backup of one cluster, as its owner sees it.
pub(super) struct Uploader<'a> {
    pub(super) source: &'a Arc<dyn BackupSource>,
    pub(super) options: &'a BackupOptions,
    pub(super) place: Arc<dyn ObjectPlace>,
    /// What the newest manifest says, in full.
    pub(super) known: BackupManifest,
    /// What it says besides commits, as far as this owner has written it.
    metadata: MetadataVersion,
    /// The newest one that is whole.
    pub(super) whole: BackupManifest,
    pub(super) base: Option<BaseJob>,
    /// A base has ended, and no manifest names it yet.
    pub(super) unnamed: bool,
    collected: Option<Instant>,
    /// When the last manifest was written.
    written: Option<Instant>,
    /// The last round did not go well.
    failed: bool,
    swept: bool,
    /// The cluster's manifest names this owner as a writer of the backup.
    registered: bool,
    /// The newest commit up to an LSN of a History, as the last range said.
    pub(super) newest: Option<Newest>,
    expiry: Expiry,
    /// An event has said that the store lacks conditional puts.
    told_unfenced: bool,
}

/// The newest commit of a History up to an LSN.
pub(super) struct Newest {
    pub(super) upto: Lsn,
    pub(super) history: History,
    pub(super) commit: Option<CommitPoint>,
}

/// The body of the backup thread. Dropping it stops a base that is being uploaded.
pub struct UploadLoop<'a> {
    source: &'a Arc<dyn BackupSource>,
    options: &'a BackupOptions,
    /// `None` until the object store has been reached.
    uploader: Option<Uploader<'a>>,
    /// Consecutive failed rounds.
    failures: u32,
}

impl<'a> UploadLoop<'a> {
    /// A loop that has not contacted the object store yet.
    pub fn new(source: &'a Arc<dyn BackupSource>, options: &'a BackupOptions) -> UploadLoop<'a> {
        UploadLoop {
            source,
            options,
            uploader: None,
            failures: 0,
        }
    }

    /// Runs one round. Returns the pause before the next, or `None` if the loop has ended.
    pub fn round(&mut self) -> Option<Duration> {
        let done = self.step();
        if self.source.is_closed() {
            // The close itself may have caused a failure. A success must show, or the close would warn of an old one.
            if done.is_ok() {
                self.publish(State::Running, None);
            }
            return None;
        }
        let back_off = BACK_OFF_MAX.min(BACK_OFF * 2_u32.saturating_pow(self.failures.min(16)));
        let (state, pause) = match &done {
            Ok(()) => (State::Running, Some(self.options.interval())),
            Err(StepError::Refused(_)) => (State::Refused, None),
            Err(_) => (State::Failing, Some(back_off)),
        };
        self.publish(state, done.err().map(|error| redact(&error.to_string())));
        pause
    }

    fn step(&mut self) -> Result<(), StepError> {
        let uploader = match &mut self.uploader {
            Some(uploader) => uploader,
            none => none.insert(Uploader::connect(self.source, self.options)?),
        };
        uploader.step()
    }

    /// Publishes the outcome of a round.
    fn publish(&mut self, state: State, error: Option<String>) {
        let url = &self.options.url;
        match (&error, self.failures) {
            (Some(_), 0) => self.source.event("backup failed", url, error.clone()),
            (None, 1..) => self.source.event("backup goes on", url, None),
            _ => {}
        }
        self.failures = error
            .as_ref()
            .map_or(0, |_| self.failures.saturating_add(1));
        self.source.state().progress.update(|reached| {
            reached.state = state;
            reached.last_error = error;
            reached.rounds += 1;
            // A refused backup uploads nothing, so it pins nothing.
            if state == State::Refused {
                reached.pinned = Some(Lsn::MAX);
            }
        });
    }
}

impl Drop for UploadLoop<'_> {
    fn drop(&mut self) {
        if let Some(base) = self.uploader.as_mut().and_then(|u| u.base.take()) {
            base.end();
        }
    }
}

impl<'a> Uploader<'a> {
    /// Reads what is there, or begins.
    fn connect(
        source: &'a Arc<dyn BackupSource>,
        options: &'a BackupOptions,
    ) -> Result<Uploader<'a>, StepError> {
        let is_gone = |path: PathBuf| matches!(path.try_exists(), Ok(false));
        if options.must_exist && directory(&options.url).is_some_and(is_gone) {
            return Err(disappeared());
        }
        let root = options.place(!options.must_exist)?;
        let progress = &source.state().progress;
        progress.work_at(&root, || source.is_closed());
        let cluster = ClusterState::of(&**source);
        let place = claim(root, &cluster.manifest, options, source.now_us())?;
        let mut uploader = Uploader {
            source,
            options,
            place,
            known: BackupManifest::begin(String::new(), facts(&cluster.manifest)),
            metadata: MetadataVersion::default(),
            whole: BackupManifest::begin(String::new(), facts(&cluster.manifest)),
            base: None,
            unnamed: false,
            collected: None,
            written: None,
            failed: false,
            swept: false,
            registered: false,
            newest: None,
            expiry: Expiry::new(options.delete_after),
            told_unfenced: false,
        };
        uploader.reload(&cluster)?;
        Ok(uploader)
    }

    /// Reads the newest manifest.
    fn reload(&mut self, cluster: &ClusterState) -> Result<(), StepError> {
        let (known, whole) = match newest(&*self.place, self.options)? {
            Some(found) => found,
            None => {
                let empty = BackupManifest::begin(
                    cluster.manifest.cluster.to_string(),
                    facts(&cluster.manifest),
                );
                (empty.clone(), empty)
            }
        };
        lineage::check(&cluster.manifest, &known)?;
        if known.epoch > cluster.manifest.epoch {
            return Err(StepError::Refused(format!(
                "another owner has the cluster open: manifest {} has epoch {}, and this owner has epoch {}",
                known.number, known.epoch, cluster.manifest.epoch
            )));
        }
        (self.known, self.whole, self.metadata) = (known, whole, MetadataVersion::default());
        let whole = self.is_whole(cluster, &self.known)?;
        self.show(Instant::now(), whole);
        Ok(())
    }

    /// One round: log, base, merges, a manifest, and then what goes.
    fn step(&mut self) -> Result<(), StepError> {
        let done = self.round();
        if std::mem::take(&mut self.unnamed) {
            self.source.state().progress.lose_base(true);
        }
        self.failed = done.is_err();
        done
    }

    /// The cluster knows of a writer before the backup does, so that no crash leaves it with a backup that it takes for another's.
    fn register(&mut self) -> Result<(), StepError> {
        if !self.registered {
            let id = random_id()?;
            self.source
                .edit_manifest(&|manifest| lineage::with_writer(manifest, &self.known, id))?;
            self.registered = true;
        }
        Ok(())
    }

    /// Checks the ranges that are new in a manifest, and their blobs. A base checks its objects itself, on its own thread.
    fn check_ranges(&self, next: &BackupManifest) -> Result<(), StepError> {
        let names = next
            .log
            .iter()
            .flat_map(|log| log.blobs.iter().chain([&log.object]));
        let new = names.filter(|name| !self.known.objects.contains_key(*name));
        let new = new.filter_map(|name| next.objects.get_key_value(name));
        check_arrived(&*self.place, &self.options.url, new)
    }

    fn round(&mut self) -> Result<(), StepError> {
        self.source.check_writable()?;
        self.register()?;
        let begun = Instant::now();
        // Before the moment: nothing is committed up to this time that has a later number.
        let (looked_us, numbered) = (self.source.now_us(), self.source.assigned_lsn());
        let cluster = ClusterState::of(&**self.source);
        let mut next = self.known.clone();
        self.describe(&cluster, &mut next)?;
        self.take_base(&cluster, &mut next)?;
        let waits = self.log_from(&cluster, &next).is_none();
        let complete = self.take_log(&cluster, &mut next)?;
        // What goes up now and is merged at once, or is older than the retention, goes too.
        let mut before: BTreeSet<String> = self.known.objects.keys().cloned().collect();
        before.extend(next.objects.keys().cloned());
        self.merge(&cluster, &mut next)?;
        before.extend(next.objects.keys().cloned());
        let gc_is_due = self.collected.is_none_or(|at| at.elapsed() >= GC_EVERY);
        // What a base on its way needs is known to it alone.
        if gc_is_due && self.base.is_none() {
            super::gc::collect(&mut next, self.source.retention_now_us())?;
            self.collected = Some(begun);
        }
        let whole = self.settle(&cluster, &mut next)?;
        // A time after the last commit can be restored as the state of that commit only if there was none since.
        let is_all = whole && complete && next.covered() >= numbered;
        let written_us = match is_all {
            true => looked_us,
            false => self.known.written_us.max(next.restorable.time_us),
        };
        // After a failure the store is asked in any case: a round in which only a base begins says nothing of it.
        let silent = self.failed || self.written.is_none_or(|at| at.elapsed() >= HEARTBEAT);
        let forgotten = match silent || next != self.known {
            true => self.write(next, written_us, &cluster)?,
            false => None,
        };
        self.metadata = cluster.metadata;
        self.unnamed = false;
        let gone = before
            .into_iter()
            .filter(|name| !self.known.objects.contains_key(name));
        self.expiry.dropped(gone);
        let caught_up = match complete && !waits {
            true => begun,
            false => self.caught_up(begun),
        };
        self.show(caught_up, whole);
        if !complete {
            self.source.state().wake();
        }
        if let Some(before) = forgotten {
            self.expiry.forget_manifests(before);
        }
        self.expire();
        self.tell_unfenced();
        self.sweep()
    }

    fn expire(&mut self) {
        let is_needed = |name: &str| {
            let mut of_base = self.base.iter().flat_map(BaseJob::objects);
            self.known.objects.contains_key(name) || of_base.any(|needed| needed == name)
        };
        if let Some(error) = self.expiry.run(&*self.place, is_needed) {
            let detail =
                format!("expired objects stay in the store until it allows deletes: {error}");
            self.source
                .event("backup cannot delete", &self.options.url, Some(detail));
        }
    }

    fn tell_unfenced(&mut self) {
        if !self.told_unfenced && self.place.lacks_conditional_puts() {
            self.told_unfenced = true;
            let detail = "the store has no conditional puts, so two clusters that write here at the same moment may not notice each other";
            self.source
                .event("backup not fenced", &self.options.url, Some(detail.into()));
        }
    }

    fn caught_up(&self, begun: Instant) -> Instant {
        let progress = &self.source.state().progress;
        progress.read(|reached| reached.caught_up).unwrap_or(begun)
    }

    /// What a manifest says of the cluster besides what it holds.
    fn describe(&self, cluster: &ClusterState, next: &mut BackupManifest) -> Result<(), StepError> {
        let manifest = &cluster.manifest;
        next.volume = facts(manifest);
        next.epoch = manifest.epoch;
        next.retention_days = self.options.retention_days();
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
            snapshots.push(match same {
                Some(known) => (*known).clone(),
                None => SnapshotEntry {
                    name: snapshot.name.clone(),
                    history: (&snapshot.history).into(),
                    lsn: snapshot.lsn.0,
                    time_us: self.source.snapshot_time_us(snapshot)?,
                    created_us: snapshot.created_us,
                    tables: None,
                },
            });
        }
        let counted = self.source.state().proofs.lock();
        for snapshot in &mut snapshots {
            let of = (snapshot.name.clone(), Lsn(snapshot.lsn));
            let tables = counted.get(&of).cloned();
            snapshot.tables = tables.or(snapshot.tables.take());
        }
        drop(counted);
        next.snapshots = snapshots;
        Ok(())
    }

    /// What can be restored with what there is; whether that [is whole](Self::is_whole).
    fn settle(
        &mut self,
        cluster: &ClusterState,
        next: &mut BackupManifest,
    ) -> Result<bool, StepError> {
        let mut needed = next.needed();
        needed.extend(self.base.iter().flat_map(BaseJob::objects).cloned());
        next.objects.retain(|name, _| needed.contains(name));
        let covered = next.covered().min(cluster.vdl);
        let history = &cluster.manifest.history;
        let whole = self.is_whole(cluster, next)?;
        if !next.bases.is_empty() && !whole {
            // What could be restored can be; what came since, not before the next base.
            return Ok(false);
        }
        // Not those that are kept for a snapshot alone: the log does not go on from them.
        let first = decide::first_base(&next.base_facts()?, &next.range_facts(), history, covered);
        let Some(first) = first.map(|i| &next.bases[i]) else {
            next.restorable = Restorable::default();
            return Ok(whole);
        };
        let newest = self.newest_at(covered, history)?;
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
    fn newest_at(
        &mut self,
        upto: Lsn,
        history: &History,
    ) -> Result<Option<CommitPoint>, StepError> {
        match &self.newest {
            Some(known) if known.upto == upto && known.history == *history => Ok(known.commit),
            _ => {
                let commit = self.source.commit_at(upto, history)?;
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
    pub(super) fn is_whole(
        &self,
        cluster: &ClusterState,
        next: &BackupManifest,
    ) -> Result<bool, StepError> {
        let history = &cluster.manifest.history;
        let (bases, ranges) = (next.base_facts()?, next.range_facts());
        Ok(decide::is_whole(&bases, &ranges, history, cluster.vdl))
    }

    /// Writes the next manifest; the manifests before the one that is given are needed no more. Where another's is found under its
    /// number, what is there is read again.
    fn write(
        &mut self,
        mut next: BackupManifest,
        written_us: i64,
        cluster: &ClusterState,
    ) -> Result<Option<u64>, StepError> {
        self.check_ranges(&next)?;
        let lost_whole = self.whole.number != 0 && self.has_lost_whole()?;
        next.number = self.known.number + 1;
        next.nonce = format!("{:016x}", random_id()?);
        next.written_us = written_us;
        let whole =
            self.whole.number == 0 || next.number - self.whole.number > CHANGES_MAX || lost_whole;
        let content = if whole {
            next.clone()
        } else {
            next.change_of(&self.whole)
        };
        let name = manifest_name(next.number);
        let json = serde_json::to_vec(&content).map_err(std::io::Error::other)?;
        let (object, _) = pack(&name, self.options.key(), &json)?;
        self.count(object.len() as u64);
        // Whoever has lost the cluster must not say what its backup is.
        self.source.check_writable()?;
        if let Err(error) = self.place.put(&name, object, true) {
            // Without a clear answer it may be there: ours if it has our nonce.
            let ours = |found: &BackupManifest| found.nonce == next.nonce;
            match read_manifest(&*self.place, self.options, next.number) {
                Ok(found) if ours(&found) => {}
                Ok(_) => {
                    self.reload(cluster)?;
                    return Err(at(&name)(error));
                }
                Err(_) => return Err(at(&name)(error)),
            }
        }
        self.written = Some(Instant::now());
        let forgotten = whole.then_some(self.whole.number);
        if whole {
            self.whole = next.clone();
        }
        self.known = next;
        Ok(forgotten)
    }

    /// Whether the manifest is gone that the next one would be a change of.
    ///
    /// # Errors
    /// All of the backup is gone.
    fn has_lost_whole(&self) -> Result<bool, StepError> {
        let whole = manifest_name(self.whole.number);
        if self.place.size(&whole).map_err(at(&whole))?.is_some() {
            return Ok(false);
        }
        check_present(&*self.place)?;
        Ok(true)
    }

    /// Has what uploads that did not end have left removed, once after each base. Nothing else that lies there is touched.
    fn sweep(&mut self) -> Result<(), StepError> {
        if self.swept || self.base.is_some() || self.known.bases.is_empty() {
            return Ok(());
        }
        for prefix in ["base", "log", "blob"] {
            let mut found = self.place.list(prefix).map_err(at(prefix))?;
            found.retain(|name| is_object_name(name) && !self.known.objects.contains_key(name));
            self.expiry.found(found);
        }
        // Nobody but this thread uploads now: no base is on its way.
        let unfinished = "unfinished uploads";
        self.place.clear_unfinished("").map_err(at(unfinished))?;
        self.swept = true;
        Ok(())
    }

    pub(super) fn sweep_again(&mut self) {
        self.swept = false;
    }

    fn show(&self, caught_up: Instant, whole: bool) {
        let known = &self.known;
        let usable = !known.bases.is_empty();
        let restorable = &known.restorable;
        let covered = known.covered();
        let eras = known.eras().unwrap_or_default();
        let history = eras.last().map(|era| era.history.clone());
        let in_progress = self.base.as_ref().map(BaseJob::lsn);
        let pinned = decide::pinned(&known.range_facts(), in_progress);
        let available = |snapshot: &&SnapshotEntry| usable && Lsn(snapshot.lsn) <= covered;
        self.source.state().progress.update(|reached| {
            reached.covered = covered;
            reached.whole = whole;
            reached.history = history;
            reached.metadata = self.metadata;
            reached.pinned = pinned;
            reached.caught_up = Some(caught_up);
            reached.restorable = usable.then_some((Lsn(restorable.lsn), restorable.time_us));
            reached.earliest = usable.then_some((Lsn(restorable.from_lsn), restorable.from_us));
            reached.stored_bytes = known.objects.values().map(|object| object.bytes).sum();
            reached.manifest = known.number;
            // One that no manifest names yet is not there.
            reached.base_in_progress = self.base.is_some() || self.unnamed;
            reached.snapshots = known
                .snapshots
                .iter()
                .filter(available)
                .map(|s| s.name.clone())
                .collect();
        });
    }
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
