//! What `runtime/backup/ranges.rs` does: ranges go up with the blobs that they refer to, are merged, and mended where the store has lost
//! them.

use std::sync::Arc;

use aurora_control::backup::{self as decide, RangeFacts};
use aurora_page::Lsn;
use aurora_redo::BlobId;
use aurora_store::LogRange;

use super::desk::{Answer, Ask, Moment};
use super::manifest::{BackupManifest, LogEntry, ObjectEntry, blob_name};
use super::objects::{Content, Reply, Request};
use super::owner::{Failed, Owner, read};
use crate::injected_bug::InjectedBug;

/// Objects that go up after the manifest that names them: an injected bug.
pub(super) type Late = Vec<(String, Arc<Vec<u8>>)>;

/// Bytes before a blob in its object: no two packings of one content are equal, as where they are encrypted.
pub const SALT_BYTES: usize = 8;

impl Owner {
    /// Uploads a range.
    pub(super) async fn put_range(
        &mut self,
        next: &mut BackupManifest,
        (from, to): (Lsn, Lsn),
        range: LogRange,
        level: u8,
        late: &mut Late,
    ) -> Result<(), Failed> {
        let mut blobs = Vec::with_capacity(range.blobs.len());
        for blob in &range.blobs {
            let name = blob_name(*blob);
            if !next.objects.contains_key(&name) {
                let entry = self.put_blob(&name, *blob).await?;
                next.objects.insert(name.clone(), entry);
            }
            blobs.push(name);
        }
        let name = format!("log/{:020}-{:020}-{:016x}", from.0, to.0, self.rng.bits());
        let bytes = Arc::new(range.bytes);
        next.objects.insert(name.clone(), ObjectEntry::of(&bytes));
        next.log.push(LogEntry {
            facts: RangeFacts {
                from,
                to,
                first_us: range.commits.first().map_or(0, |commit| commit.time_us),
                last_us: range.commits.last().map_or(0, |commit| commit.time_us),
                bytes: bytes.len() as u64,
                level,
            },
            object: name.clone(),
            blobs,
        });
        next.log.sort_by_key(|log| (log.facts.from, log.facts.to));
        if self.has(InjectedBug::ManifestBeforeObjects) {
            late.push((name, bytes));
            return Ok(());
        }
        self.put(&name, bytes).await
    }

    pub(super) async fn put(&self, name: &str, bytes: Arc<Vec<u8>>) -> Result<(), Failed> {
        self.put_as(name, bytes, false).await.map(drop)
    }

    /// False if something lies there already, and nothing was to be replaced.
    async fn put_as(&self, name: &str, bytes: Arc<Vec<u8>>, create: bool) -> Result<bool, Failed> {
        self.desk.busy.set(true);
        let put = Request::Put {
            name: name.to_owned(),
            content: Content::File(bytes),
            create,
        };
        match self.desk.object(put).await {
            Reply::Done => Ok(true),
            Reply::Exists => Ok(false),
            _ => Err(Failed::Store(name.to_owned())),
        }
    }

    /// Uploads a blob, which a base and the log may both be doing, and says which of the two is there: never one over the other.
    pub(super) async fn put_blob(
        &mut self,
        name: &str,
        blob: BlobId,
    ) -> Result<ObjectEntry, Failed> {
        let Answer::File(file) = self.desk.ask(Ask::Blob(self.rules.id, blob)).await else {
            return Err(Failed::Cluster);
        };
        let mut bytes = self.rng.bits().to_le_bytes().to_vec();
        bytes.extend_from_slice(&file);
        let (ours, bytes) = (ObjectEntry::of(&bytes), Arc::new(bytes));
        if self
            .put_as(name, bytes, !self.has(InjectedBug::BlobOverwritten))
            .await?
        {
            return Ok(ours);
        }
        let there = self.there(name, ours.bytes).await?;
        there.ok_or_else(|| Failed::Store(name.to_owned()))
    }

    /// What somebody else has uploaded under this name, or an upload that was interrupted, if it has so many bytes.
    pub(super) async fn there(
        &self,
        name: &str,
        bytes: u64,
    ) -> Result<Option<ObjectEntry>, Failed> {
        match self.desk.object(Request::Tail(name.to_owned())).await {
            Reply::Tail(tail) => Ok(tail.filter(|tail| tail.bytes == bytes)),
            _ => Err(Failed::Store(name.to_owned())),
        }
    }

    /// Makes one range of many small ones. They are read back for it, so that a store that has lost or changed one is found out.
    pub(super) async fn merge(
        &mut self,
        moment: &Moment,
        next: &mut BackupManifest,
        late: &mut Late,
    ) -> Result<(), Failed> {
        let Some(ranges) = decide::mergeable(&next.range_facts()) else {
            return Ok(());
        };
        let merged: Vec<LogEntry> = next.log[ranges].to_vec();
        let mut files = Vec::with_capacity(merged.len());
        for log in &merged {
            let entry = next.objects.get(&log.object).copied();
            let mut file = read(&self.desk, &log.object, entry).await;
            if matches!(file, Err(Failed::Lost(_))) {
                // What was torn on its way here is whole the next time.
                file = read(&self.desk, &log.object, entry).await;
            }
            match file {
                Ok(file) => files.push((*file).clone()),
                Err(Failed::Lost(_)) if self.has(InjectedBug::LostRangeLeftOut) => {}
                Err(Failed::Lost(_)) => return self.mend(moment, next, log, late).await,
                Err(failed) => return Err(failed),
            }
        }
        let range = LogRange::merge(&files).map_err(|e| Failed::Store(e.to_string()))?;
        let (Some(first), Some(last)) = (merged.first(), merged.last()) else {
            return Ok(());
        };
        next.log
            .retain(|log| !merged.iter().any(|one| one.object == log.object));
        for log in &merged {
            next.objects.remove(&log.object);
        }
        let stretch = (first.facts.from, last.facts.to);
        let level = first.facts.level + 1;
        self.put_range(next, stretch, range, level, late).await
    }

    /// A range that the store has lost or changed is uploaded once more, if its records are still all there.
    async fn mend(
        &mut self,
        moment: &Moment,
        next: &mut BackupManifest,
        log: &LogEntry,
        late: &mut Late,
    ) -> Result<(), Failed> {
        let (mut from, to) = (log.facts.from, log.facts.to);
        next.log.retain(|other| other.object != log.object);
        next.objects.remove(&log.object);
        if moment.manifest.collection_floor > from {
            self.say(format!("{} is lost for good", log.object)).await;
            self.desk.ask(Ask::GivenUp(from, to)).await;
            self.base_wanted = true;
            return Ok(());
        }
        self.say(format!("{} is mended", log.object)).await;
        while from < to {
            let of = Box::new(moment.clone());
            let ask = Ask::Records(self.rules.id, of, from, to, u64::MAX);
            let Answer::Records(records, (begin, end)) = self.desk.ask(ask).await else {
                return Err(Failed::Cluster);
            };
            if begin < end.min(to) {
                let range = LogRange::of(records).map_err(|e| Failed::Store(e.to_string()))?;
                self.put_range(next, (begin, end), range, log.facts.level, late)
                    .await?;
            }
            from = end.max(begin);
        }
        Ok(())
    }
}
