//! Log ranges: uploads new records, merges small ranges, and uploads lost ranges again.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use aurora_control::backup as decide;
use aurora_page::Lsn;
use aurora_redo::{BlobId, History, Record};
use aurora_store::{CommitPoint, LogRange, SealedFile};

use super::base::BaseJob;
use super::source::{SourceNode, known_as};
use super::uploader::{ClusterState, Newest, Uploader};
use crate::error::Error;
use crate::format::manifest::{BackupManifest, LogEntry};
use crate::format::pack::{CHUNK_BYTES, Packed, Packer, pack, random_id};
use crate::object_store::PlaceFault;
use crate::objects::{StepError, at, put_once, read_object};

/// Records of one range in memory, at most.
const RANGE_BYTES: u64 = 64 << 20;

impl Uploader<'_> {
    /// Uploads what has come since the last range; false when there is more.
    pub(super) fn take_log(
        &mut self,
        cluster: &ClusterState,
        next: &mut BackupManifest,
    ) -> Result<bool, StepError> {
        let Some(from) = self.log_from(cluster, next) else {
            return Ok(true);
        };
        let upto = decide::upto(&cluster.manifest, cluster.vdl);
        if upto <= from {
            return Ok(true);
        }
        let nodes = self.nodes(cluster, from)?;
        let (from, end) = decide::next_stretch(&cluster.manifest, &known_as(&nodes), from, upto);
        let Some((records, to)) = self.records(cluster, &nodes, (from, end), RANGE_BYTES)? else {
            return Ok(false);
        };
        if records.is_empty() {
            return Ok(true);
        }
        let range = LogRange::of(records)?;
        self.put_range(next, &nodes, (from, to), &range, 0)?;
        self.remember(cluster, to, &range);
        Ok(to >= upto)
    }

    /// Records of a stretch, and up to where they are all of them. None if there was no more room for them since the round began: some may be
    /// collected, and only a base goes on from here.
    fn records(
        &self,
        cluster: &ClusterState,
        nodes: &[Arc<dyn SourceNode>],
        (from, mut end): (Lsn, Lsn),
        max_bytes: u64,
    ) -> Result<Option<(Vec<Record>, Lsn)>, StepError> {
        let histories: Vec<History> = cluster.manifest.histories().cloned().collect();
        let (mut all, each) = (Vec::new(), max_bytes / nodes.len().max(1) as u64);
        for node in nodes {
            let (records, to) = node.records_in((from, end), &histories, each)?;
            (all, end) = (together(all, records, to), to);
        }
        // The floor is on record before anything is collected, so it is looked at after the records.
        let floor = self.source.gc_horizon();
        Ok((floor <= from).then_some((all, end)))
    }

    /// The newest commit is the last one of the newest range, if that has one of the present History.
    fn remember(&mut self, cluster: &ClusterState, to: Lsn, range: &LogRange) {
        let (upto, history) = (to.min(cluster.vdl), &cluster.manifest.history);
        let counts = |commit: &&CommitPoint| {
            commit.lsn <= upto && history.contains(commit.origin, commit.lsn)
        };
        self.newest = range.commits.iter().rev().find(counts).map(|last| Newest {
            upto,
            history: history.clone(),
            commit: Some(*last),
        });
    }

    /// Where the next range begins. None as long as no base is there, or on its way, that it could go on from.
    pub(super) fn log_from(&self, cluster: &ClusterState, next: &BackupManifest) -> Option<Lsn> {
        let bases = next.bases.iter().map(|base| Lsn(base.lsn));
        let bases = bases.chain(self.base.iter().map(BaseJob::lsn));
        decide::log_from(
            &next.range_facts(),
            bases,
            cluster.manifest.collection_floor,
        )
    }

    fn nodes(&self, cluster: &ClusterState, from: Lsn) -> Result<Vec<Arc<dyn SourceNode>>, Error> {
        self.source
            .covering_nodes(&cluster.manifest, cluster.vdl, from)
    }

    /// Uploads a range and the blobs that it refers to.
    fn put_range(
        &self,
        next: &mut BackupManifest,
        nodes: &[Arc<dyn SourceNode>],
        (from, to): (Lsn, Lsn),
        range: &LogRange,
        level: u8,
    ) -> Result<(), StepError> {
        let blobs = self.put_blobs(next, nodes, &range.blobs)?;
        let name = format!("log/{:020}-{:020}-{:016x}", from.0, to.0, random_id()?);
        self.put(next, &name, &range.bytes)?;
        next.log.push(LogEntry {
            object: name,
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
        Ok(())
    }

    fn put_blobs(
        &self,
        next: &mut BackupManifest,
        nodes: &[Arc<dyn SourceNode>],
        blobs: &BTreeSet<BlobId>,
    ) -> Result<Vec<String>, StepError> {
        let mut names = Vec::with_capacity(blobs.len());
        let holder = |blob| {
            let has_it = |node: &&Arc<dyn SourceNode>| node.may_have_blob(blob);
            nodes.iter().find(has_it).or(nodes.first())
        };
        for blob in blobs {
            let name = format!("blob/{:032x}", blob.0);
            if !next.objects.contains_key(&name)
                && let Some(node) = holder(*blob)
            {
                let file = node.verified_blob(*blob)?;
                // A base that is on its way may be uploading it too.
                let entry = put_once(&*self.place, &name, || {
                    let (object, packed) = self.pack_file(&name, &**node, &file)?;
                    self.count(object.len() as u64);
                    Ok((object, packed))
                })?;
                next.objects.insert(name.clone(), entry);
            }
            names.push(name);
        }
        Ok(names)
    }

    /// Packs a file piece by piece: its content is not in memory beside the object.
    fn pack_file(
        &self,
        name: &str,
        node: &dyn SourceNode,
        file: &SealedFile,
    ) -> Result<(Vec<u8>, Packed), StepError> {
        let (mut packer, mut object) = Packer::new(name, self.options.key());
        let (mut at, mut piece) = (0, vec![0; CHUNK_BYTES]);
        while at < file.bytes {
            let raw = &mut piece[..(file.bytes - at).min(CHUNK_BYTES as u64) as usize];
            let read = file.file.read_exact_at(raw, at);
            read.map_err(|source| Error::io(node.dir(), source))?;
            object.extend_from_slice(&packer.chunk(raw)?);
            at += raw.len() as u64;
        }
        let (end, packed) = packer.finish();
        object.extend_from_slice(&end);
        Ok((object, packed))
    }

    fn put(&self, next: &mut BackupManifest, name: &str, raw: &[u8]) -> Result<(), StepError> {
        let (object, packed) = pack(name, self.options.key(), raw)?;
        self.count(object.len() as u64);
        let mut object = Some(object);
        self.place
            .put_pieces(name, &mut || Ok(object.take()))
            .map_err(at(name))?;
        next.objects.insert(name.into(), packed.into());
        Ok(())
    }

    pub(super) fn count(&self, bytes: u64) {
        self.source
            .state()
            .uploaded
            .fetch_add(bytes, Ordering::Relaxed);
    }

    /// Makes one range of many small ones. They are read back for it, so that a store that has lost or changed one is found out.
    pub(super) fn merge(
        &self,
        cluster: &ClusterState,
        next: &mut BackupManifest,
    ) -> Result<(), StepError> {
        let Some(ranges) = decide::mergeable(&next.range_facts()) else {
            return Ok(());
        };
        let merged: Vec<LogEntry> = next.log[ranges].to_vec();
        let mut files = Vec::with_capacity(merged.len());
        for log in &merged {
            let entry = next.objects.get(&log.object);
            let read = || read_object(&*self.place, self.options, &log.object, entry);
            let file = match read() {
                // What was torn on its way here is whole the next time.
                Err(StepError::Damaged { .. }) => read(),
                read => read,
            };
            match file {
                Ok(file) => files.push(file),
                Err(failed) => return self.repair(cluster, next, log, failed),
            }
        }
        let range = LogRange::merge(&files)?;
        let (Some(first), Some(last)) = (merged.first(), merged.last()) else {
            return Ok(());
        };
        let nodes = self.nodes(cluster, Lsn(first.from))?;
        next.log
            .retain(|log| !merged.iter().any(|one| one.object == log.object));
        for log in &merged {
            next.objects.remove(&log.object);
        }
        let stretch = (Lsn(first.from), Lsn(last.to));
        self.put_range(next, &nodes, stretch, &range, first.level + 1)
    }

    /// A range that the store has lost or changed is uploaded once more, if its records are still all there.
    fn repair(
        &self,
        cluster: &ClusterState,
        next: &mut BackupManifest,
        log: &LogEntry,
        failed: StepError,
    ) -> Result<(), StepError> {
        let gone = matches!(&failed, StepError::Damaged { .. })
            || matches!(&failed, StepError::Place { error, .. } if error.what == PlaceFault::NotFound);
        let (from, to) = (Lsn(log.from), Lsn(log.to));
        if !gone {
            return Err(failed);
        }
        if cluster.manifest.collection_floor > from {
            // Its records are collected in part: what it was needed for cannot be restored. Only a base goes on from here.
            self.source
                .event("backup damaged", &log.object, Some(failed.to_string()));
            next.log.retain(|other| other.object != log.object);
            next.objects.remove(&log.object);
            self.source.state().progress.want_base();
            return Ok(());
        }
        let Ok(nodes) = self.nodes(cluster, from) else {
            return Err(failed);
        };
        self.source
            .event("backup mended", &log.object, Some(failed.to_string()));
        next.log.retain(|other| other.object != log.object);
        next.objects.remove(&log.object);
        self.put_again(cluster, next, &nodes, (from, to), log.level)
    }

    /// Uploads a stretch of log once more, as far as these nodes have it.
    fn put_again(
        &self,
        cluster: &ClusterState,
        next: &mut BackupManifest,
        nodes: &[Arc<dyn SourceNode>],
        (mut from, to): (Lsn, Lsn),
        level: u8,
    ) -> Result<(), StepError> {
        while from < to {
            let known = known_as(nodes);
            let (begin, end) = decide::next_stretch(&cluster.manifest, &known, from, to);
            if begin < end.min(to) {
                let Some((records, _)) = self.records(cluster, nodes, (begin, end), u64::MAX)?
                else {
                    self.source.state().progress.want_base();
                    return Ok(());
                };
                let range = LogRange::of(records)?;
                self.put_range(next, nodes, (begin, end), &range, level)?;
            }
            from = end.max(begin);
        }
        Ok(())
    }
}

/// The records of several nodes up to an LSN, each once: what two of them have is the same.
fn together(mut all: Vec<Record>, more: Vec<Record>, upto: Lsn) -> Vec<Record> {
    if all.is_empty() {
        return more;
    }
    all.retain(|record| record.lsn <= upto);
    all.extend(more);
    all.sort_by_key(|record| (record.lsn, record.origin));
    all.dedup_by_key(|record| (record.lsn, record.origin));
    all
}
