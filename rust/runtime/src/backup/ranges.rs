//! The log in a backup: ranges that are uploaded, merged, and mended where the store has lost them.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use aurora_control::backup::{self as decide, KnownAs};
use aurora_page::Lsn;
use aurora_redo::{BlobId, History, PgId, Record};
use aurora_store::{CommitPoint, LogRange, SealedFile};

use super::base::BaseJob;
use super::format::{BackupManifest, LogEntry};
use super::objects::{Failed, at, put_once, read_object};
use super::pack::{CHUNK_BYTES, Packed, Packer, pack};
use super::place::PlaceFault;
use super::uploader::{Moment, Newest, Uploader};
use crate::cluster::create::random_u64;
use crate::error::Error;
use crate::node::Node;
use crate::storage::covering_sets::Cover;

/// Records of one range in memory, at most.
const RANGE_BYTES: u64 = 64 << 20;

impl Uploader<'_> {
    /// Uploads what has come since the last range; false when there is more.
    pub(super) fn take_log(
        &mut self,
        moment: &Moment,
        next: &mut BackupManifest,
    ) -> Result<bool, Failed> {
        let Some(from) = self.log_from(moment, next) else {
            return Ok(true);
        };
        let upto = decide::upto(&moment.manifest, moment.vdl);
        if upto <= from {
            return Ok(true);
        }
        let Some(nodes) = self.source(moment, from) else {
            return Err(Failed::Cluster(self.shared.volume.quorum_lost()));
        };
        let (from, end) = decide::next_stretch(&moment.manifest, &known_as(&nodes), from, upto);
        let Some((records, to)) = self.records(moment, &nodes, (from, end), RANGE_BYTES)? else {
            return Ok(false);
        };
        if records.is_empty() {
            return Ok(true);
        }
        let range = LogRange::of(records)?;
        self.put_range(next, &nodes, (from, to), &range, 0)?;
        self.remember(moment, to, &range);
        Ok(to >= upto)
    }

    /// Records of a stretch, and up to where they are all of them. None if there was no more room for them since the round began: some may be
    /// collected, and only a base goes on from here.
    fn records(
        &self,
        moment: &Moment,
        nodes: &[Arc<Node>],
        (from, mut end): (Lsn, Lsn),
        max_bytes: u64,
    ) -> Result<Option<(Vec<Record>, Lsn)>, Failed> {
        let histories: Vec<History> = moment.manifest.histories().cloned().collect();
        let (mut all, each) = (Vec::new(), max_bytes / nodes.len().max(1) as u64);
        for node in nodes {
            let (records, to) = node.store.records_in(from, end, &histories, each)?;
            (all, end) = (together(all, records, to), to);
        }
        // The floor is on record before anything is collected, so it is looked at after the records.
        let floor = self.shared.meta.lock().manifest.collection_floor;
        Ok((floor <= from).then_some((all, end)))
    }

    /// The newest commit is the last one of the newest range, if that has one of the present History.
    fn remember(&mut self, moment: &Moment, to: Lsn, range: &LogRange) {
        let (upto, history) = (to.min(moment.vdl), &moment.manifest.history);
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
    pub(super) fn log_from(&self, moment: &Moment, next: &BackupManifest) -> Option<Lsn> {
        let bases = next.bases.iter().map(|base| Lsn(base.lsn));
        let bases = bases.chain(self.base.iter().map(BaseJob::lsn));
        decide::log_from(&next.range_facts(), bases, moment.manifest.collection_floor)
    }

    /// Nodes that together have everything up to the VDL, one of six; such that have all of what backtracks have left above `from`, if there are any.
    pub(super) fn source(&self, moment: &Moment, from: Lsn) -> Option<Cover> {
        let shared = self.shared;
        let (manifest, groups) = (&moment.manifest, moment.manifest.pgs.len());
        let pgs = (0..groups as u32).map(PgId);
        let tails: Vec<Lsn> = pgs
            .map(|pg| shared.volume.tail(pg).min(moment.vdl))
            .collect();
        let has = |node: &Arc<Node>, pg: PgId| {
            let is_there = shared.scl(node, pg) >= tails[pg.0 as usize];
            is_there && !shared.maintenance.repairs_group(node.id(), pg)
        };
        let mut living = shared.full();
        living.retain(|node| node.acknowledges() && !shared.rebuilds.fills(node.id()));
        // One that is to be mended comes last.
        living.sort_by_key(|node| !node.store.damage().is_empty());
        let sources = shared.covers(&living, groups, has);
        // Where nobody knows all of what was left, that is lost with its nodes; the present is not. The log leaves it out.
        let knows = |nodes: &&Cover| decide::knows_left(manifest, &known_as(nodes), from);
        let best = sources.iter().find(knows);
        best.or(sources.first()).cloned()
    }

    /// Uploads a range and the blobs that it refers to.
    fn put_range(
        &self,
        next: &mut BackupManifest,
        nodes: &[Arc<Node>],
        (from, to): (Lsn, Lsn),
        range: &LogRange,
        level: u8,
    ) -> Result<(), Failed> {
        let blobs = self.put_blobs(next, nodes, &range.blobs)?;
        let name = format!("log/{:020}-{:020}-{:016x}", from.0, to.0, random_u64()?);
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
        nodes: &[Arc<Node>],
        blobs: &BTreeSet<BlobId>,
    ) -> Result<Vec<String>, Failed> {
        let mut names = Vec::with_capacity(blobs.len());
        let holder = |blob| {
            let has_it = |node: &&Arc<Node>| node.store.has_blob(blob);
            nodes.iter().find(has_it).or(nodes.first())
        };
        for blob in blobs {
            let name = format!("blob/{:032x}", blob.0);
            if !next.objects.contains_key(&name)
                && let Some(node) = holder(*blob)
            {
                let file = self.shared.sound_blob(node, *blob)?;
                // A base that is on its way may be uploading it too.
                let entry = put_once(&*self.place, &name, || {
                    let (object, packed) = self.pack_file(&name, node, &file)?;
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
        node: &Node,
        file: &SealedFile,
    ) -> Result<(Vec<u8>, Packed), Failed> {
        let (mut packer, mut object) = Packer::new(name, self.options.key());
        let (mut at, mut piece) = (0, vec![0; CHUNK_BYTES]);
        while at < file.bytes {
            let raw = &mut piece[..(file.bytes - at).min(CHUNK_BYTES as u64) as usize];
            let read = file.file.read_exact_at(raw, at);
            read.map_err(|source| Error::io(&node.dir, source))?;
            object.extend_from_slice(&packer.chunk(raw)?);
            at += raw.len() as u64;
        }
        let (end, packed) = packer.finish();
        object.extend_from_slice(&end);
        Ok((object, packed))
    }

    fn put(&self, next: &mut BackupManifest, name: &str, raw: &[u8]) -> Result<(), Failed> {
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
        self.shared
            .backups
            .uploaded
            .fetch_add(bytes, Ordering::Relaxed);
    }

    /// Makes one range of many small ones. They are read back for it, so that a store that has lost or changed one is found out.
    pub(super) fn merge(&self, moment: &Moment, next: &mut BackupManifest) -> Result<(), Failed> {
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
                Err(Failed::Damaged { .. }) => read(),
                read => read,
            };
            match file {
                Ok(file) => files.push(file),
                Err(failed) => return self.mend(moment, next, log, failed),
            }
        }
        let range = LogRange::merge(&files)?;
        let (Some(first), Some(last)) = (merged.first(), merged.last()) else {
            return Ok(());
        };
        let Some(nodes) = self.source(moment, Lsn(first.from)) else {
            return Err(Failed::Cluster(self.shared.volume.quorum_lost()));
        };
        next.log
            .retain(|log| !merged.iter().any(|one| one.object == log.object));
        for log in &merged {
            next.objects.remove(&log.object);
        }
        let stretch = (Lsn(first.from), Lsn(last.to));
        self.put_range(next, &nodes, stretch, &range, first.level + 1)
    }

    /// A range that the store has lost or changed is uploaded once more, if its records are still all there.
    fn mend(
        &self,
        moment: &Moment,
        next: &mut BackupManifest,
        log: &LogEntry,
        failed: Failed,
    ) -> Result<(), Failed> {
        let gone = matches!(&failed, Failed::Damaged { .. })
            || matches!(&failed, Failed::Place { error, .. } if error.what == PlaceFault::NotFound);
        let (from, to) = (Lsn(log.from), Lsn(log.to));
        if !gone {
            return Err(failed);
        }
        if moment.manifest.collection_floor > from {
            // Its records are collected in part: what it was needed for cannot be restored. Only a base goes on from here.
            let events = &self.shared.instances.events;
            events.note(
                "backup damaged",
                &log.object,
                Some(failed.to_string()),
                None,
            );
            next.log.retain(|other| other.object != log.object);
            next.objects.remove(&log.object);
            self.shared.backups.progress.want_base();
            return Ok(());
        }
        let Some(nodes) = self.source(moment, from) else {
            return Err(failed);
        };
        let events = &self.shared.instances.events;
        events.note("backup mended", &log.object, Some(failed.to_string()), None);
        next.log.retain(|other| other.object != log.object);
        next.objects.remove(&log.object);
        self.put_again(moment, next, &nodes, (from, to), log.level)
    }

    /// Uploads a stretch of log once more, as far as these nodes have it.
    fn put_again(
        &self,
        moment: &Moment,
        next: &mut BackupManifest,
        nodes: &[Arc<Node>],
        (mut from, to): (Lsn, Lsn),
        level: u8,
    ) -> Result<(), Failed> {
        while from < to {
            let known = known_as(nodes);
            let (begin, end) = decide::next_stretch(&moment.manifest, &known, from, to);
            if begin < end.min(to) {
                let Some((records, _)) = self.records(moment, nodes, (begin, end), u64::MAX)?
                else {
                    self.shared.backups.progress.want_base();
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

/// What the manifest knows nodes by.
pub(super) fn known_as(nodes: &[Arc<Node>]) -> Vec<KnownAs> {
    let nodes = nodes.iter();
    nodes
        .map(|node| (node.id(), node.info.incarnation))
        .collect()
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
