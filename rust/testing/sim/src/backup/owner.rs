//! The owner of a backup: what `runtime/backup/uploader.rs` does in a round, step by step, over a store that answers late or not at all.
//!
//! Decisions are the production code of `control::backup`; layers, records and ranges are those of the node stores. It may be dropped
//! between any two steps, which is what a crash of its process is.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::sync::Arc;

use aurora_control::backup::{self as decide, Era, PendingDeletions};
use aurora_page::Lsn;
use aurora_redo::{BlobId, History};
use aurora_store::LogRange;

use super::desk::{Answer, Ask, Desk, Moment, Taken};
use super::manifest::{
    BackupManifest, BaseEntry, MANIFESTS, MANIFESTS_KEPT, ObjectEntry, SnapshotEntry, blob_name,
    manifest_name, manifest_number,
};
use super::objects::{Content, Reply, Request};
use crate::env::net::InstanceId;
use crate::env::rng::Rng;
use crate::injected_bug::InjectedBug;

/// A look while all goes well.
const EVERY_US: u64 = 4_000;
/// After a failure.
const BACK_OFF_US: u64 = 3_000;
/// Objects of a base that go up in one round, between its log and its manifest.
const BASE_STEP: usize = 2;
/// Manifests at least in the time for which an object that is needed no more stays.
const HEARTBEATS: u64 = 4;
/// What nobody needs any more is looked for in one of so many rounds.
const RETIRE_EVERY: u64 = 4;

/// What is fixed of an owner.
#[derive(Clone, Debug, Default)]
pub struct Rules {
    /// The instance that it belongs to.
    pub id: InstanceId,
    /// Days that the backup reaches back.
    pub retention_days: u32,
    /// An object that is needed no more stays for so long.
    pub delete_after_us: u64,
    /// Bytes of records in one range.
    pub range_bytes: u64,
    /// What is built in.
    pub bug: Option<InjectedBug>,
}

/// Why a round did not end.
#[derive(Debug)]
pub enum Failed {
    /// The store did not answer, or not all of it came.
    Store(String),
    /// An object is not there, or not as the manifest says.
    Lost(String),
    /// There is another owner, of a later epoch.
    Refused,
    /// Its instance is gone, or no node can give what is wanted.
    Cluster,
}

/// A base on its way.
pub(super) struct BaseJob {
    entry: BaseEntry,
    items: Vec<(String, Item)>,
    uploaded: BTreeMap<String, ObjectEntry>,
}

/// What becomes an object of a base.
enum Item {
    Layer(Arc<Vec<u8>>),
    /// Read when its turn comes.
    Blob(BlobId),
}

impl BaseJob {
    /// Names of what it needs.
    fn objects(&self) -> impl Iterator<Item = &String> {
        self.entry.objects.values().chain(&self.entry.blobs)
    }
}

/// The backup of a volume, as its owner sees it.
#[derive(Default)]
pub(super) struct Owner {
    pub(super) desk: Rc<Desk>,
    pub(super) rules: Rules,
    pub(super) rng: Rng,
    known: BackupManifest,
    base: Option<BaseJob>,
    pub(super) base_wanted: bool,
    doomed: PendingDeletions,
    swept: bool,
    rounds: u64,
    /// When the last manifest was written.
    written_us: u64,
    /// More has come than one range could take.
    has_more: bool,
}

/// The life of an owner: until its instance is gone, or another one has taken over.
pub async fn own(desk: Rc<Desk>, rules: Rules, rng: Rng) {
    let mut owner = Owner {
        desk,
        rules,
        rng,
        ..Owner::default()
    };
    let mut connected = false;
    loop {
        let done = match connected {
            true => owner.step().await,
            false => owner.connect().await,
        };
        let wait = match done {
            Ok(()) => {
                connected = true;
                match owner.has_more {
                    true => 1,
                    false => owner.rng.between(EVERY_US / 2, EVERY_US),
                }
            }
            Err(Failed::Refused) => {
                owner.say("another one owns the backup".into()).await;
                return;
            }
            Err(Failed::Cluster) => owner.rng.between(BACK_OFF_US / 2, BACK_OFF_US),
            Err(Failed::Store(what) | Failed::Lost(what)) => {
                owner.say(format!("no sound answer about {what}")).await;
                owner.rng.between(BACK_OFF_US / 2, BACK_OFF_US)
            }
        };
        owner.desk.ask(Ask::Sleep(wait)).await;
    }
}

/// Reads the newest manifest.
pub async fn newest(desk: &Desk) -> Result<Option<Arc<BackupManifest>>, Failed> {
    let late = || Failed::Store("the list of manifests".into());
    let Reply::Names(names) = desk.object(Request::List(MANIFESTS)).await else {
        return Err(late());
    };
    let Some(number) = names.iter().filter_map(|name| manifest_number(name)).max() else {
        return Ok(None);
    };
    read_manifest(desk, number).await.map(Some)
}

async fn read_manifest(desk: &Desk, number: u64) -> Result<Arc<BackupManifest>, Failed> {
    let name = manifest_name(number);
    match desk.object(Request::Get(name.clone())).await {
        Reply::Content(Content::Manifest(manifest)) => Ok(manifest),
        _ => Err(Failed::Store(name)),
    }
}

impl Owner {
    pub(super) fn has(&self, bug: InjectedBug) -> bool {
        self.rules.bug == Some(bug)
    }

    pub(super) async fn say(&self, what: String) {
        let what = format!("backup of {}: {what}", self.rules.id);
        self.desk.ask(Ask::Note(what)).await;
    }

    async fn moment(&self) -> Result<Moment, Failed> {
        match self.desk.ask(Ask::Moment(self.rules.id)).await {
            Answer::Moment(moment) => Ok(*moment),
            _ => Err(Failed::Cluster),
        }
    }

    async fn connect(&mut self) -> Result<(), Failed> {
        let moment = self.moment().await?;
        self.reload(&moment).await
    }

    async fn reload(&mut self, moment: &Moment) -> Result<(), Failed> {
        let known = newest(&self.desk).await?;
        let known = known.map(|known| (*known).clone()).unwrap_or_default();
        if known.epoch > moment.manifest.epoch {
            return Err(Failed::Refused);
        }
        self.known = known;
        self.show(None);
        Ok(())
    }

    async fn step(&mut self) -> Result<(), Failed> {
        let had_base = self.base.is_some();
        let done = self.round().await;
        if done.is_err() && had_base && self.base.is_none() {
            // It was there, and no manifest says so.
            self.base_wanted = true;
        }
        done
    }

    async fn round(&mut self) -> Result<(), Failed> {
        let moment = self.moment().await?;
        self.rounds += 1;
        self.has_more = false;
        let mut next = self.known.clone();
        let mut late = Vec::new();
        self.describe(&moment, &mut next);
        self.take_base(&moment, &mut next).await?;
        self.take_log(&moment, &mut next, &mut late).await?;
        // What goes up now and is merged at once, or is older than the retention, goes too.
        let mut before: BTreeSet<String> = self.known.objects.keys().cloned().collect();
        before.extend(next.objects.keys().cloned());
        self.merge(&moment, &mut next, &mut late).await?;
        before.extend(next.objects.keys().cloned());
        // What a base on its way needs is known to it alone.
        if self.rounds.is_multiple_of(RETIRE_EVERY) && self.base.is_none() {
            self.retire(&mut next);
        }
        self.settle(&moment, &mut next);
        let gone = |names: &BTreeMap<String, ObjectEntry>| -> Vec<String> {
            let gone = before.iter().filter(|name| !names.contains_key(*name));
            gone.cloned().collect()
        };
        if self.has(InjectedBug::DeletedBeforeManifest) {
            for name in gone(&next.objects) {
                self.desk.object(Request::Delete(name)).await;
            }
        }
        // An owner with nothing to say would not learn that there is another one, and would delete what that one has uploaded.
        let silent_us = self.desk.now_us.get() - self.written_us;
        if next != self.known || silent_us >= self.rules.delete_after_us / HEARTBEATS {
            self.write(next, &moment).await?;
        }
        for (name, bytes) in late {
            self.put(&name, bytes).await?;
        }
        self.doomed
            .left(self.desk.now_us.get(), gone(&self.known.objects));
        self.show(Some(&moment));
        // Last: a store from which nothing may be deleted takes backups all the same.
        self.forget_manifests().await?;
        self.delete_doomed().await?;
        self.sweep().await?;
        self.show(Some(&moment));
        Ok(())
    }

    /// What a manifest says of the cluster besides what it holds.
    fn describe(&self, moment: &Moment, next: &mut BackupManifest) {
        let manifest = &moment.manifest;
        next.epoch = manifest.epoch;
        next.segments = manifest.pgs.len() as u32;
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
        next.eras = decide::eras(&self.known.eras, &abandoned, &present);
        let snapshots = manifest.snapshots.iter().map(|snapshot| SnapshotEntry {
            name: snapshot.name.clone(),
            history: snapshot.history.clone(),
            lsn: snapshot.lsn,
        });
        next.snapshots = snapshots.collect();
    }

    /// Begins a base when one is due, brings it on, and takes it into the manifest when it is there.
    async fn take_base(
        &mut self,
        moment: &Moment,
        next: &mut BackupManifest,
    ) -> Result<(), Failed> {
        if let Some(mut job) = self.base.take() {
            let done = self.bring_base(&mut job).await;
            match done {
                Ok(true) => {
                    next.objects.append(&mut job.uploaded);
                    next.bases.push(job.entry);
                    next.bases.sort_by_key(|base| base.facts.id);
                    self.swept = false;
                    self.say("a base is there".into()).await;
                }
                Ok(false) => self.base = Some(job),
                Err(failed) => {
                    self.base_wanted = true;
                    return Err(failed);
                }
            }
        }
        let (bases, ranges) = (next.base_facts(), next.range_facts());
        let now_us = self.desk.clock_us.get();
        let wanted = decide::base_is_wanted(&bases, &ranges, &moment.manifest, moment.vdl, now_us);
        let asked = self.desk.base_wanted.get() || self.base_wanted;
        if self.base.is_none() && (wanted || asked) {
            self.begin_base().await?;
            self.desk.base_wanted.set(false);
            self.base_wanted = false;
        }
        Ok(())
    }

    async fn begin_base(&mut self) -> Result<(), Failed> {
        let Answer::Taken(taken) = self.desk.ask(Ask::Seal(self.rules.id)).await else {
            return Err(Failed::Cluster);
        };
        let Taken {
            mut facts,
            floor_commit,
            layers,
            blobs,
        } = *taken;
        facts.id = 1 + self
            .known
            .bases
            .iter()
            .map(|base| base.facts.id)
            .max()
            .unwrap_or(0);
        facts.bytes = layers.iter().map(|(_, _, bytes)| bytes.len() as u64).sum();
        let objects = layers
            .iter()
            .map(|(number, name, _)| (*number, name.clone()));
        let objects = objects.collect();
        let layers = layers
            .into_iter()
            .map(|(_, name, bytes)| (name, Item::Layer(bytes)));
        let of_blobs = blobs
            .iter()
            .map(|blob| (blob_name(*blob), Item::Blob(*blob)));
        let mut items: Vec<_> = layers.chain(of_blobs).collect();
        // What an earlier base has uploaded is known by then.
        items.retain(|(name, _)| !self.known.objects.contains_key(name));
        self.base = Some(BaseJob {
            entry: BaseEntry {
                facts,
                floor_commit,
                objects,
                blobs: blobs.into_iter().map(blob_name).collect(),
            },
            items,
            uploaded: BTreeMap::new(),
        });
        Ok(())
    }

    /// Uploads some of it. True when all of it is there.
    async fn bring_base(&mut self, job: &mut BaseJob) -> Result<bool, Failed> {
        for _ in 0..BASE_STEP {
            let Some((name, item)) = job.items.pop() else {
                return Ok(true);
            };
            let bytes = match item {
                Item::Layer(bytes) => bytes,
                Item::Blob(blob) => {
                    let entry = self.put_blob(&name, blob).await?;
                    job.uploaded.insert(name, entry);
                    continue;
                }
            };
            let entry = ObjectEntry::of(&bytes);
            // What an upload that was interrupted has left is taken.
            if self.there(&name, entry.bytes).await?.is_none() {
                self.put(&name, bytes).await?;
            }
            job.uploaded.insert(name, entry);
        }
        Ok(job.items.is_empty())
    }

    /// Uploads what has come since the last range.
    async fn take_log(
        &mut self,
        moment: &Moment,
        next: &mut BackupManifest,
        late: &mut Vec<(String, Arc<Vec<u8>>)>,
    ) -> Result<(), Failed> {
        let bases = next.bases.iter().map(|base| base.facts.lsn);
        let bases = bases.chain(self.base.iter().map(|job| job.entry.facts.lsn));
        let floor = moment.manifest.collection_floor;
        let Some(from) = decide::log_from(&next.range_facts(), bases, floor) else {
            return Ok(());
        };
        let upto = decide::upto(&moment.manifest, moment.vdl);
        if upto <= from {
            return Ok(());
        }
        let of = Box::new(moment.clone());
        let bytes = self.rules.range_bytes;
        let ask = Ask::Records(self.rules.id, of, from, upto, bytes);
        let Answer::Records(records, (from, to)) = self.desk.ask(ask).await else {
            return Err(Failed::Cluster);
        };
        if records.is_empty() {
            return Ok(());
        }
        self.has_more = to < upto;
        let range = LogRange::of(records).map_err(|e| Failed::Store(e.to_string()))?;
        self.put_range(next, (from, to), range, 0, late).await
    }

    /// Takes out of a manifest what nothing needs any more.
    fn retire(&self, next: &mut BackupManifest) {
        let (bases, ranges) = (next.base_facts(), next.range_facts());
        let snapshots = next.snapshots.iter();
        let snapshots: Vec<_> = snapshots.map(|s| (s.history.clone(), s.lsn)).collect();
        let (now_us, days) = (self.desk.clock_us.get(), self.rules.retention_days);
        let points = decide::points(&next.eras, &ranges, &snapshots, now_us, days);
        let keep = decide::keep(&bases, &ranges, &points, snapshots.len());
        next.bases
            .retain(|base| keep.bases.contains(&base.facts.id));
        let mut place = 0..;
        next.log
            .retain(|_| place.next().is_some_and(|i| keep.ranges.contains(&i)));
        // Eras that nothing reaches into any more. A base has versions from before it was taken, down to its floor.
        let reaches_us = |base: &BaseEntry| base.floor_commit.map_or(i64::MIN, |c| c.time_us);
        let oldest_us = next.bases.iter().map(reaches_us).min().unwrap_or(i64::MIN);
        next.eras.retain(|era| decide::is_reached(era, oldest_us));
    }

    /// What can be restored with what there is.
    fn settle(&self, moment: &Moment, next: &mut BackupManifest) {
        let mut needed = next.needed();
        let job = self.base.iter();
        needed.extend(job.flat_map(BaseJob::objects).cloned());
        next.objects.retain(|name, _| needed.contains(name));
        let (bases, ranges) = (next.base_facts(), next.range_facts());
        let history = &moment.manifest.history;
        if !next.bases.is_empty() && !decide::is_whole(&bases, &ranges, history, moment.vdl) {
            return;
        }
        let covered = decide::covered(&bases, &ranges).min(moment.vdl);
        let first = decide::first_base(&bases, &ranges, history, covered);
        next.window = first.map(|i| {
            let from = next.bases[i]
                .floor_commit
                .map_or(Lsn(1), |commit| commit.lsn);
            (from, history.floor(covered))
        });
    }

    /// Writes the next manifest. Where another's is found under its number, what is there is read again.
    async fn write(&mut self, mut next: BackupManifest, moment: &Moment) -> Result<(), Failed> {
        next.number = self.known.number + 1;
        next.nonce = self.rng.bits();
        self.desk.busy.set(true);
        // Whoever has lost the cluster must not say what its backup is.
        self.moment().await?;
        let put = Request::Put {
            name: manifest_name(next.number),
            content: Content::Manifest(Arc::new(next.clone())),
            create: !self.has(InjectedBug::ManifestOverwritten),
        };
        match self.desk.object(put).await {
            Reply::Done => {}
            // Without a clear answer it may be there: ours if it has our nonce.
            _ => match read_manifest(&self.desk, next.number).await {
                Ok(found) if found.nonce == next.nonce => {}
                Ok(_) => {
                    self.reload(moment).await?;
                    return Err(Failed::Store("another's manifest".into()));
                }
                Err(failed) => return Err(failed),
            },
        }
        self.known = next;
        self.written_us = self.desk.now_us.get();
        Ok(())
    }

    async fn forget_manifests(&self) -> Result<(), Failed> {
        if !self.known.number.is_multiple_of(MANIFESTS_KEPT) {
            return Ok(());
        }
        let Reply::Names(names) = self.desk.object(Request::List(MANIFESTS)).await else {
            return Err(Failed::Store("the list of manifests".into()));
        };
        for name in names {
            let number = manifest_number(&name).unwrap_or(u64::MAX);
            if number + MANIFESTS_KEPT < self.known.number {
                self.delete(name).await?;
            }
        }
        Ok(())
    }

    async fn delete(&self, name: String) -> Result<(), Failed> {
        match self.desk.object(Request::Delete(name.clone())).await {
            Reply::Done => Ok(()),
            _ => Err(Failed::Store(name)),
        }
    }

    async fn delete_doomed(&mut self) -> Result<(), Failed> {
        while let Some(name) = self
            .doomed
            .due(self.desk.now_us.get(), self.rules.delete_after_us)
        {
            // One that has come to be needed again meanwhile stays.
            let of_base = |job: &BaseJob| job.objects().any(|needed| needed == name);
            let wanted = self.base.as_ref().is_some_and(of_base);
            if !wanted && !self.known.objects.contains_key(name) {
                self.delete(name.to_owned()).await?;
            }
            self.doomed.done();
        }
        Ok(())
    }

    /// Has what uploads that did not end have left removed, once after each base.
    async fn sweep(&mut self) -> Result<(), Failed> {
        if self.swept || self.base.is_some() || self.known.bases.is_empty() {
            return Ok(());
        }
        for prefix in ["base/", "log/", "blob/"] {
            let Reply::Names(mut found) = self.desk.object(Request::List(prefix)).await else {
                return Err(Failed::Store(prefix.into()));
            };
            found.retain(|name| !self.known.objects.contains_key(name));
            self.doomed.found(self.desk.now_us.get(), found);
        }
        self.swept = true;
        Ok(())
    }

    /// What others see of it.
    fn show(&self, moment: Option<&Moment>) {
        let in_progress = self.base.as_ref().map(|job| job.entry.facts.lsn);
        let pinned = decide::pinned(&self.known.range_facts(), in_progress);
        self.desk.pinned.set(pinned.unwrap_or(Lsn::NONE));
        let (bases, ranges) = (self.known.base_facts(), self.known.range_facts());
        let history = self.known.eras.last().map(|era| era.history.clone());
        let whole = moment.is_some_and(|moment| {
            !bases.is_empty()
                && decide::is_whole(&bases, &ranges, &moment.manifest.history, moment.vdl)
        });
        let covered = decide::covered(&bases, &ranges);
        *self.desk.reached.borrow_mut() = history.filter(|_| whole).map(|h| (covered, h));
        *self.desk.doomed.borrow_mut() = self.doomed.names().map(str::to_owned).collect();
        self.desk
            .busy
            .set(self.base.is_some() || self.base_wanted || !self.swept || self.has_more);
    }
}

/// The content of an object, as the manifest says that it must be.
pub async fn read(
    desk: &Desk,
    name: &str,
    entry: Option<ObjectEntry>,
) -> Result<Arc<Vec<u8>>, Failed> {
    match desk.object(Request::Get(name.to_owned())).await {
        Reply::Content(Content::File(bytes))
            if entry.is_none_or(|e| e == ObjectEntry::of(&bytes)) =>
        {
            Ok(bytes)
        }
        Reply::Content(_) | Reply::NotFound => Err(Failed::Lost(name.to_owned())),
        _ => Err(Failed::Store(name.to_owned())),
    }
}
