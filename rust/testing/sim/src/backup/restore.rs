//! Downloads the objects of a restore, as the production [`Catalog`] chooses them, and checks its refusals. Truncated
//! and timed-out downloads are retried.

use std::rc::Rc;

use aurora_control::backup::driver::{Failure, Fault, ObjectReader, newest};
use aurora_control::backup::manifest::{BackupManifest, ObjectEntry};
use aurora_control::backup::{
    BadTarget, Catalog, FindError, MissingPart, RestoreAt, RestoreObjects,
};
use aurora_control::branch::BranchPoint;
use aurora_page::Lsn;
use aurora_proto::Manifest;
use aurora_redo::{CommitPoint, History};
use aurora_store::NodeFile;

use super::mailbox::Mailbox;
use super::owner::SALT_BYTES;

/// The maximum number of attempts for one object.
const TRIES: usize = 6;

/// The point in time to restore. For a time or an LSN, also the commit to which it must resolve: one that was
/// restorable once, and must stay so for the retention period.
pub(super) type Target = (RestoreAt, Option<(History, Lsn)>);

/// The data that a restore has downloaded.
pub(super) struct Restored {
    /// A description of the restore, for the trace.
    pub why: String,
    pub parent: Manifest,
    pub point: BranchPoint,
    /// The base backup's last commit at or below its GC horizon.
    pub floor_commit: Option<CommitPoint>,
    pub files: Vec<(NodeFile, Vec<u8>)>,
}

/// A restore that has read its manifest.
struct Restore<'a> {
    mailbox: &'a Mailbox,
    catalog: Catalog,
    why: String,
    begun_us: u64,
    delete_after_us: u64,
}

/// Restores `target` and compares the result with the model.
pub(super) async fn restore(mailbox: Rc<Mailbox>, target: Target, delete_after_us: u64) {
    let begun_us = mailbox.now_us.get();
    // A manifest with an invalid timeline has failed the run when it was published.
    let Some(Ok(catalog)) = read_newest(&mailbox).await.map(Catalog::new) else {
        return;
    };
    let restore = Restore {
        mailbox: &mailbox,
        why: format!(
            "restore of manifest {} to {target:?}",
            catalog.manifest.number
        ),
        catalog,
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
        let (history, at) = self.resolve(target).await?;
        let wanted = self.objects(&history, at)?;
        let mut files = Vec::new();
        for (file, name) in self.ok_or_fail(NodeFile::of_restore(&wanted))? {
            let salt = SALT_BYTES * usize::from(matches!(file, NodeFile::Blob(_)));
            files.push((
                file,
                self.fetch(&name).await?.into_iter().skip(salt).collect(),
            ));
        }
        let parent = self.ok_or_fail(self.catalog.parent(&wanted))?;
        Some(Restored {
            why: self.why.clone(),
            point: BranchPoint::of_files(&parent, history, at),
            parent,
            floor_commit: wanted.base.floor_commit(),
            files,
        })
    }

    /// Resolves a target, and checks that it gives the promised commit. `None` if the backup does not offer it.
    async fn resolve(&self, (at, promised): &Target) -> Option<(History, Lsn)> {
        if let Some((history, lsn)) = promised {
            self.objects(history, *lsn)?;
        }
        let commits_of = async |name: &str| {
            let file = self.fetch(name).await;
            let commits = file.and_then(|it| self.ok_or_fail(aurora_store::commits_in(&it)));
            commits.ok_or("an object is unreadable")
        };
        let now_us = self.mailbox.clock_us.get();
        let found = self.catalog.resolve(at, now_us, &commits_of).await;
        match (found, promised) {
            (Ok(found), Some((_, lsn))) if found.lsn != *lsn => {
                let (got, history) = (found.lsn, found.history);
                self.ok_or_fail(Err(format!(
                    "expected commit {lsn}, found {got} of {history}"
                )))
            }
            // A snapshot is not restorable until the uploaded log covers its LSN.
            (Ok(found), None)
                if *at != RestoreAt::Latest && found.lsn > self.catalog.manifest.covered() =>
            {
                None
            }
            (Ok(found), _) => Some((found.history, found.lsn)),
            (Err(FindError::Read(_)), _) => None,
            (
                Err(FindError::NoBase | FindError::Target(BadTarget::UnknownSnapshot { .. })),
                None,
            ) => None,
            // The window of times begins at a base of the current timeline. An earlier commit must still restore.
            (Err(FindError::Target(BadTarget::TimeOutsideWindow { time_us, window_us })), _)
                if time_us < *window_us.start() =>
            {
                promised.clone()
            }
            (Err(FindError::UnknownCommits(end)), Some((history, lsn))) => {
                self.report_missing_part(history, *lsn, MissingPart::Log(end, *lsn));
                None
            }
            (Err(error), _) => self.ok_or_fail(Err(error)),
        }
    }

    fn objects(&self, history: &History, lsn: Lsn) -> Option<RestoreObjects<'_>> {
        let wanted = self.catalog.objects(history, lsn);
        (wanted.map_err(|lacks| self.report_missing_part(history, lsn, lacks))).ok()
    }

    /// Reports a missing base or log range to the checker.
    fn report_missing_part(&self, history: &History, lsn: Lsn, lacks: MissingPart) {
        let (why, manifest) = (&self.why, &self.catalog.manifest);
        let bases = Vec::from_iter(manifest.bases.iter().map(|it| it.floor..it.lsn));
        let log = Vec::from_iter(manifest.log.iter().map(|it| it.from..it.to));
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
        let entry = self.catalog.manifest.objects.get(name);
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
