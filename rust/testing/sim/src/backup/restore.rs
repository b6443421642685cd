//! A point-in-time restore from the newest backup manifest. Truncated and timed-out downloads are retried.

use std::collections::BTreeMap;
use std::rc::Rc;

use aurora_control::backup::driver::{Failure, Fault, ObjectReader, newest};
use aurora_control::backup::manifest::{BackupManifest, ObjectEntry};
use aurora_control::backup::{
    self as decide, BaseFacts, CommitSearch, MissingPart, RestoreObjects,
};
use aurora_page::Lsn;
use aurora_redo::{BlobId, CommitPoint, History};

use super::mailbox::Mailbox;
use super::owner::SALT_BYTES;

/// The maximum number of attempts for one object.
const TRIES: usize = 6;

/// The point in time to restore.
#[derive(Clone, Debug)]
pub enum Target {
    /// The latest restorable commit.
    Latest,
    /// A commit that was restorable once, and must stay so for the retention period.
    Promised(History, Lsn),
    /// A commit time, and the LSN to which it must resolve.
    Time(i64, Lsn),
    /// A named snapshot.
    Snapshot(String),
}

/// The data that a restore has downloaded.
pub(super) struct Restored {
    /// A description of the restore, for the trace.
    pub why: String,
    /// The restored timeline.
    pub history: History,
    /// The LSN of the restored commit.
    pub lsn: Lsn,
    /// Layer files by number.
    pub layers: BTreeMap<u64, Vec<u8>>,
    /// Blob files.
    pub blobs: BTreeMap<BlobId, Vec<u8>>,
    /// The GC horizon of the base backup.
    pub floor: Lsn,
    /// The base backup's last commit at or below that horizon.
    pub floor_commit: Option<CommitPoint>,
}

/// A restore that has read its manifest.
struct Restore<'a> {
    mailbox: &'a Mailbox,
    manifest: BackupManifest,
    why: String,
    begun_us: u64,
    delete_after_us: u64,
}

/// Restores `target` and compares the result with the model.
pub(super) async fn restore(mailbox: Rc<Mailbox>, target: Target, delete_after_us: u64) {
    let begun_us = mailbox.now_us.get();
    let Some(manifest) = read_newest(&mailbox).await else {
        return;
    };
    let restore = Restore {
        mailbox: &mailbox,
        why: format!("restore of manifest {} to {target:?}", manifest.number),
        manifest,
        begun_us,
        delete_after_us,
    };
    if let Some(restored) = restore.read(&target).await {
        mailbox.post(move |sim| sim.compare_restored(&restored));
    }
}

async fn read_newest(mailbox: &Mailbox) -> Option<BackupManifest> {
    for _ in 0..TRIES {
        if let Ok(found) = newest(mailbox).await {
            return found.map(|(manifest, _)| manifest);
        }
    }
    None
}

impl Restore<'_> {
    async fn read(&self, target: &Target) -> Option<Restored> {
        let manifest = &self.manifest;
        let (bases, ranges) = (
            self.ok_or_fail(manifest.base_facts())?,
            manifest.range_facts(),
        );
        let (history, lsn) = self.find(&bases, target).await?;
        let parts = decide::parts(&bases, &ranges, &history, lsn);
        let parts = parts.map_err(|lacks| self.report_missing_part(&history, lsn, lacks));
        let wanted = RestoreObjects::of(manifest, &parts.ok()?);
        let (mut layers, mut blobs) = (BTreeMap::new(), BTreeMap::new());
        for (number, name) in self.ok_or_fail(wanted.layers())? {
            layers.insert(number, self.fetch(&name).await?);
        }
        for name in wanted.blobs() {
            let id = self.ok_or_fail(u128::from_str_radix(name.trim_start_matches("blob/"), 16))?;
            let salted = self.fetch(&name).await?;
            blobs.insert(BlobId(id), salted.into_iter().skip(SALT_BYTES).collect());
        }
        Some(Restored {
            why: self.why.clone(),
            history,
            lsn,
            layers,
            blobs,
            floor: Lsn(wanted.base.floor),
            floor_commit: wanted.base.floor_commit(),
        })
    }

    /// Resolves a target to a timeline and commit LSN. `None` if the backup does not offer it.
    async fn find(&self, bases: &[BaseFacts], target: &Target) -> Option<(History, Lsn)> {
        let (manifest, eras) = (&self.manifest, self.ok_or_fail(self.manifest.eras())?);
        match *target {
            Target::Latest if bases.is_empty() => None,
            Target::Latest => Some((eras.last()?.history.clone(), Lsn(manifest.restorable.lsn))),
            Target::Promised(ref history, lsn) => Some((history.clone(), lsn)),
            Target::Snapshot(ref name) => {
                let snapshot = manifest.snapshots.iter().find(|s| s.name == *name)?;
                let (history, lsn) = (
                    self.ok_or_fail(snapshot.history.history())?,
                    Lsn(snapshot.lsn),
                );
                // A snapshot is not restorable until the uploaded log covers its LSN.
                (lsn <= manifest.covered()).then_some((history, lsn))
            }
            Target::Time(time_us, lsn) => {
                let era = decide::era_at(&eras, time_us).ok_or("no History is of that time");
                let history = &self.ok_or_fail(era)?.history;
                let wanted = &|commit: &CommitPoint| commit.time_us <= time_us;
                let search = CommitSearch {
                    manifest,
                    bases,
                    history,
                    wanted,
                };
                let commits_of = async |name: &str| {
                    let file = self.fetch(name).await.ok_or(())?;
                    self.ok_or_fail(aurora_store::commits_in(&file)).ok_or(())
                };
                let found = search.newest(commits_of).await.ok()?;
                let found = found
                    .map_err(|end| {
                        self.report_missing_part(history, lsn, MissingPart::Log(end, lsn))
                    })
                    .ok()?;
                let wrong = format!("expected commit {lsn}, found {} of {history}", found.lsn);
                self.ok_or_fail(
                    (found.lsn == lsn)
                        .then(|| (history.clone(), lsn))
                        .ok_or(wrong),
                )
            }
        }
    }

    /// Reports a missing base or log range to the checker.
    fn report_missing_part(&self, history: &History, lsn: Lsn, lacks: MissingPart) {
        let why = &self.why;
        let bases = Vec::from_iter(self.manifest.bases.iter().map(|it| it.floor..it.lsn));
        let log = Vec::from_iter(self.manifest.log.iter().map(|it| it.from..it.to));
        let what = format!(
            "[backup] {why}: {lsn} of {history} cannot be restored: {lacks:?}; bases {bases:?}, log {log:?}"
        );
        self.mailbox
            .post(move |sim| sim.on_missing_part(what, lacks));
    }

    /// Fails the run on an error.
    fn ok_or_fail<T>(&self, result: Result<T, impl std::fmt::Display>) -> Option<T> {
        let fail = |error| {
            let what = format!("[backup] {}: {error}", self.why);
            self.mailbox.post(move |sim| sim.fail(what));
        };
        result.map_err(fail).ok()
    }

    /// Downloads an object. Reports a missing or corrupt one to the checker.
    async fn fetch(&self, name: &str) -> Option<Vec<u8>> {
        let entry = self.manifest.objects.get(name);
        let entry: ObjectEntry = self
            .ok_or_fail(entry.ok_or(format!("{name} has no entry")))?
            .clone();
        let (since_us, mut fault) = (self.mailbox.now_us.get(), Fault::Other);
        for _ in 0..TRIES {
            match self.mailbox.read(name, Some(&entry)).await {
                Ok(bytes) => return Some(bytes),
                Err(failed) => fault = failed.fault(),
            }
            if fault == Fault::Missing {
                break;
            }
        }
        let waited_us = self.mailbox.now_us.get() - self.begun_us;
        let how = match fault {
            Fault::Corrupt => "not as the manifest says",
            // Report a missing object only if the restore has run for less than `delete_after_us`. After that, its
            // manifest may be so old that garbage collection has legitimately deleted the object.
            Fault::Missing if waited_us < self.delete_after_us => "not there",
            _ => return None,
        };
        let (what, name) = (
            format!("[backup] {}: {name} is {how}", self.why),
            name.to_owned(),
        );
        self.mailbox
            .post(move |sim| sim.on_bad_object(&name, &entry, since_us, what));
        None
    }
}
