//! Log ranges: uploads new records, merges small ranges, and uploads lost ranges again.

use aurora_page::{Lsn, inject_bug, mark};
use aurora_redo::{CommitPoint, History, Record};

use super::base::put_blob;
use super::{NewestCommit, Uploader};
use crate::backup::driver::{
    ClusterState, Driver, Event, Failure, Fault, LogRange, ObjectReader, PutMode,
};
use crate::backup::manifest::{BackupManifest, LogEntry, blob_name};
use crate::backup::{self as decide, NodeIncarnation};

impl<D: Driver> Uploader<D> {
    /// Uploads the next log range. Returns false if more log is waiting.
    pub(super) async fn upload_log(
        &mut self,
        cluster: &ClusterState,
        next: &mut BackupManifest,
    ) -> Result<bool, D::Error> {
        let Some(from) = self.log_from(cluster, next) else {
            return Ok(true);
        };
        let upto = decide::upto(&cluster.manifest, cluster.vdl);
        if upto <= from {
            return Ok(true);
        }
        let nodes = self.driver.covering_nodes(cluster, from).await?;
        let (from, end) = Self::next_available_range(cluster, &nodes, from, upto);
        let read = self.records(cluster, &nodes, (from, end), self.rules.range_bytes);
        let Some((records, to)) = read.await? else {
            return Ok(false);
        };
        if records.is_empty() {
            return Ok(true);
        }
        let range = D::encode_range(records)?;
        self.put_range(cluster, next, &nodes, (from, to), &range, 0)
            .await?;
        self.cache_newest_commit(cluster, to, &range);
        Ok(to >= upto)
    }

    fn next_available_range(
        cluster: &ClusterState,
        nodes: &[D::Node],
        from: Lsn,
        to: Lsn,
    ) -> (Lsn, Lsn) {
        let nodes: Vec<NodeIncarnation> = nodes.iter().map(D::node_incarnation).collect();
        decide::next_available_range(&cluster.manifest, &nodes, from, to)
    }

    /// Reads the records of an LSN range, and returns them with the LSN up to which they are complete.
    ///
    /// `None` if the GC horizon has passed `from` since the round began, as happens when the nodes run short of space.
    /// Records may then be missing, and only a new base can continue the backup.
    async fn records(
        &self,
        cluster: &ClusterState,
        nodes: &[D::Node],
        (from, mut end): (Lsn, Lsn),
        max_bytes: u64,
    ) -> Result<Option<(Vec<Record>, Lsn)>, D::Error> {
        let histories: Vec<History> = cluster.manifest.histories().cloned().collect();
        let (mut all, each) = (Vec::new(), max_bytes / nodes.len().max(1) as u64);
        for node in nodes {
            let read = self.driver.records(node, (from, end), &histories, each);
            let (records, to) = read.await?;
            (all, end) = (merge_records(all, records, to), to);
        }
        // The horizon is recorded before anything is collected, so check it after reading the records.
        let floor = self.driver.gc_horizon().await?;
        inject_bug!(UploadSkipsCollectedRecords => let floor = Lsn::NONE);
        Ok((floor <= from).then_some((all, end)))
    }

    /// Caches the range's last commit on the current timeline, if any, as the backup's newest commit.
    fn cache_newest_commit(&mut self, cluster: &ClusterState, to: Lsn, range: &LogRange) {
        let (upto, history) = (to.min(cluster.vdl), &cluster.manifest.history);
        let is_on_timeline = |commit: &&CommitPoint| {
            commit.lsn <= upto && history.contains(commit.origin, commit.lsn)
        };
        self.newest = range
            .commits
            .iter()
            .rev()
            .find(is_on_timeline)
            .map(|last| NewestCommit {
                upto,
                history: history.clone(),
                commit: Some(*last),
            });
    }

    /// The start of the next log range. `None` until there is a finished or running base to continue from.
    pub(super) fn log_from(&self, cluster: &ClusterState, next: &BackupManifest) -> Option<Lsn> {
        let bases = next
            .bases
            .iter()
            .chain(&self.base)
            .map(|base| Lsn(base.lsn));
        let floor = cluster.manifest.collection_floor;
        decide::log_from(&next.range_facts(), bases, floor)
    }

    /// Uploads a range and the blobs that it refers to.
    async fn put_range(
        &mut self,
        cluster: &ClusterState,
        next: &mut BackupManifest,
        nodes: &[D::Node],
        (from, to): (Lsn, Lsn),
        range: &LogRange,
        level: u8,
    ) -> Result<(), D::Error> {
        let mut blobs = Vec::with_capacity(range.blobs.len());
        for &blob in &range.blobs {
            let name = blob_name(blob);
            let has_blob = |node: &&D::Node| D::may_have_blob(node, blob);
            if !next.objects.contains_key(&name)
                && let Some(node) = nodes.iter().find(has_blob).or(nodes.first())
            {
                let file = self.driver.blob(node, blob).await?;
                let entry = put_blob(&self.driver, &name, node, &file).await?;
                next.objects.insert(name.clone(), entry);
            }
            blobs.push(name);
        }
        let id = self.driver.random_id()?;
        let name = format!("log/{:020}-{:020}-{id:016x}", from.0, to.0);
        let (object, entry) = self.driver.pack_range(&name, &range.bytes)?;
        next.objects.insert(name.clone(), entry);
        next.log.push(LogEntry {
            object: name.clone(),
            from: from.0,
            to: to.0,
            first_us: range.commits.first().map_or(0, |commit| commit.time_us),
            last_us: range.commits.last().map_or(0, |commit| commit.time_us),
            records: range.records,
            commits: range.commits.len() as u64,
            level,
            blobs,
        });
        next.log.sort_by_key(|log| (log.from, log.to));
        inject_bug!(ManifestBeforeObjects => self.write(next.clone(), 0, cluster).await?);
        mark!("a range is sent");
        self.driver.put(&name, object, PutMode::Large).await
    }

    /// Merges small adjacent ranges into one. They are read back from the store, which also detects lost or corrupt
    /// ones.
    pub(super) async fn merge(
        &mut self,
        cluster: &ClusterState,
        next: &mut BackupManifest,
    ) -> Result<(), D::Error> {
        let Some(ranges) = decide::mergeable(&next.range_facts(), self.rules.fan_in) else {
            return Ok(());
        };
        let merged: Vec<LogEntry> = next.log[ranges].to_vec();
        let mut files = Vec::with_capacity(merged.len());
        for log in &merged {
            match self.read_back(next, &log.object).await {
                Ok(file) => files.push(file),
                Err(failed) if matches!(failed.fault(), Fault::Corrupt | Fault::Missing) => {
                    mark!("a merge finds a range lost or corrupt");
                    inject_bug!(LostRangeLeftOut => continue);
                    return self.repair(cluster, next, log, failed).await;
                }
                Err(failed) => return Err(failed),
            }
        }
        let range = D::merge_ranges(&files)?;
        let (Some(first), Some(last)) = (merged.first(), merged.last()) else {
            return Ok(());
        };
        let lsns = (Lsn(first.from), Lsn(last.to));
        let nodes = self.driver.covering_nodes(cluster, lsns.0).await?;
        merged.iter().for_each(|log| remove(next, log));
        self.put_range(cluster, next, &nodes, lsns, &range, first.level + 1)
            .await
    }

    async fn read_back(&self, next: &BackupManifest, name: &str) -> Result<Vec<u8>, D::Error> {
        let (objects, entry) = (self.driver.objects(), next.objects.get(name));
        match objects.read(name, entry).await {
            // Retry once, in case the data was corrupted in transit.
            Err(failed) if failed.fault() == Fault::Corrupt => objects.read(name, entry).await,
            read => read,
        }
    }

    /// Uploads a lost or corrupt range again, as far as the nodes still have its records.
    async fn repair(
        &mut self,
        cluster: &ClusterState,
        next: &mut BackupManifest,
        log: &LogEntry,
        failed: D::Error,
    ) -> Result<(), D::Error> {
        let (mut from, to, cause) = (Lsn(log.from), Lsn(log.to), failed.to_string());
        remove(next, log);
        if cluster.manifest.collection_floor > from {
            // Some of its records may be garbage collected. The points that need the range cannot be restored, and only
            // a new base can continue the backup.
            self.driver.report(Event::Damaged(&log.object, cause));
            self.driver.report(Event::Gap(from, to));
            return Ok(());
        }
        let Ok(nodes) = self.driver.covering_nodes(cluster, from).await else {
            return Err(failed);
        };
        self.driver.report(Event::Repaired(&log.object, cause));
        while from < to {
            let (begin, end) = Self::next_available_range(cluster, &nodes, from, to);
            if begin < end.min(to) {
                let read = self.records(cluster, &nodes, (begin, end), u64::MAX);
                let Some((records, _)) = read.await? else {
                    self.driver.report(Event::Gap(begin, to));
                    return Ok(());
                };
                let range = D::encode_range(records)?;
                self.put_range(cluster, next, &nodes, (begin, end), &range, log.level)
                    .await?;
            }
            from = end.max(begin);
        }
        Ok(())
    }
}

fn remove(next: &mut BackupManifest, log: &LogEntry) {
    next.log.retain(|other| other.object != log.object);
    next.objects.remove(&log.object);
}

/// Merges the records of several nodes up to `upto`. Records with the same LSN and origin are identical, and are kept
/// once.
fn merge_records(mut all: Vec<Record>, more: Vec<Record>, upto: Lsn) -> Vec<Record> {
    if all.is_empty() {
        return more;
    }
    all.retain(|record| record.lsn <= upto);
    all.extend(more);
    all.sort_by_key(|record| (record.lsn, record.origin));
    all.dedup_by_key(|record| (record.lsn, record.origin));
    all
}
