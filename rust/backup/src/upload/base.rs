//! Base backups: a separate thread uploads the layers and blobs of a covering set of nodes.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::thread::{Builder, JoinHandle};
use std::time::{Duration, Instant};

use aurora_control::backup as decide;
use aurora_page::{Lsn, crc32c};
use aurora_redo::BlobId;
use aurora_store::{BlockCheck, Sealed, SealedFile, StoreError};

use super::source::{BackupSource, SourceNode, known_as};
use super::uploader::{ClusterState, Uploader};
use crate::error::Error;
use crate::format::manifest::{BackupManifest, BaseEntry, LAYER, ObjectEntry, PART};
use crate::format::pack::{CHUNK_BYTES, Key, Packed, Packer};
use crate::object_store::{ObjectPlace, PlaceError, PlaceFault};
use crate::objects::{StepError, at, check_arrived, put_once, there};

const THREAD: &str = "aurora-base";
/// Bytes at the end of a layer that tell it from another of its name.
const FOOTER_BYTES: u64 = 512;
/// How far a base stands back behind everything else that runs: it holds no lock of a commit.
const NICE: i32 = 10;
/// An upload that keeps its pace looks this often whether it is to end.
const STOP_EVERY: Duration = Duration::from_millis(50);

/// A file and the object that it becomes.
struct Item {
    name: String,
    content: Content,
    /// Whose file it is.
    node: Arc<dyn SourceNode>,
    /// What the manifest has of it, if an earlier base or the log has brought it.
    known: Option<ObjectEntry>,
}

/// The files of a base: the names of layers and of blobs, and all that is to be uploaded if it is not there yet.
#[derive(Default)]
struct Files {
    layers: Vec<String>,
    blobs: BTreeSet<String>,
    items: Vec<Item>,
}

enum Content {
    Layer(SealedFile),
    Blob(BlobId),
}

/// The upload of a base.
pub(super) struct BaseJob {
    entry: BaseEntry,
    thread: JoinHandle<Result<BTreeMap<String, ObjectEntry>, StepError>>,
    stop: Arc<AtomicBool>,
    /// Set before the thread wakes the uploader, which may look before the thread has exited.
    is_done: Arc<AtomicBool>,
}

impl BaseJob {
    pub(super) fn lsn(&self) -> Lsn {
        Lsn(self.entry.lsn)
    }

    /// Names of what it needs.
    pub(super) fn objects(&self) -> impl Iterator<Item = &String> {
        self.entry.objects.iter().chain(&self.entry.blobs)
    }

    /// Ends it without its having ended: what was uploaded is found by the next one.
    pub(super) fn end(self) {
        self.stop.store(true, Ordering::Release);
        // A thread that panicked has been reported on standard error.
        let _ = self.thread.join();
    }
}

impl Uploader<'_> {
    /// Begins a base when one is due, and takes it into the manifest when it is there.
    pub(super) fn take_base(
        &mut self,
        cluster: &ClusterState,
        next: &mut BackupManifest,
    ) -> Result<(), StepError> {
        if self
            .base
            .as_ref()
            .is_some_and(|base| base.is_done.load(Ordering::Acquire) || base.thread.is_finished())
        {
            self.end_base(next)?;
        }
        let progress = &self.source.state().progress;
        if self.base.is_none() && (self.is_due(cluster, next)? || progress.is_base_wanted()) {
            let wanted = progress.begin_base();
            let id = next.bases.iter().map(|base| base.id).max().unwrap_or(0) + 1;
            self.begin_base(id)
                .inspect_err(|_| progress.lose_base(wanted))?;
        }
        Ok(())
    }

    fn is_due(&self, cluster: &ClusterState, next: &BackupManifest) -> Result<bool, StepError> {
        let (bases, ranges) = (next.base_facts()?, next.range_facts());
        let ClusterState { manifest, vdl, .. } = cluster;
        let now_us = self.source.now_us();
        Ok(decide::base_is_wanted(
            &bases, &ranges, manifest, *vdl, now_us,
        ))
    }

    fn end_base(&mut self, next: &mut BackupManifest) -> Result<(), StepError> {
        let Some(job) = self.base.take() else {
            return Ok(());
        };
        let died = |_| StepError::Other(Error::panicked(THREAD));
        let uploaded = job
            .thread
            .join()
            .map_err(died)
            .and_then(|uploaded| uploaded);
        let objects = match uploaded {
            Ok(objects) => objects,
            Err(failed) => {
                self.source.state().progress.lose_base(true);
                return match failed {
                    // Found before it went up. The node mends it; another one gives the next base.
                    StepError::Source { .. } => {
                        let (url, detail) = (&self.options.url, Some(failed.to_string()));
                        self.source.event("backup found damage", url, detail);
                        self.source.wake_repair();
                        self.source.state().wake();
                        Ok(())
                    }
                    failed => Err(failed),
                };
            }
        };
        next.objects.extend(objects);
        next.bases.push(job.entry);
        next.bases.sort_by_key(|base| base.id);
        self.sweep_again();
        self.unnamed = true;
        Ok(())
    }

    /// Seals the files of a covering set of nodes and starts their upload.
    fn begin_base(&mut self, number: u64) -> Result<(), StepError> {
        let before = self.source.seal()?;
        let sealed = before.files;
        let nodes: Vec<Arc<dyn SourceNode>> = sealed.iter().map(|(_, node)| node.clone()).collect();
        let highest = sealed.iter().max_by_key(|(sealed, _)| sealed.floor);
        let floor = highest.map_or(Lsn::NONE, |(sealed, _)| sealed.floor);
        let commits = sealed.iter().filter_map(|(sealed, _)| sealed.floor_commit);
        let floor_commit = commits.max_by_key(|commit| commit.lsn);
        let files = self.files(sealed)?;
        // Those of what was left that these nodes have all of.
        let known_as = known_as(&nodes);
        let histories = decide::known_histories(&before.manifest, &known_as);
        let (id, incarnation) = known_as[0];
        let entry = BaseEntry {
            id: number,
            node: id.0,
            incarnation,
            lsn: before.vdl.0,
            time_us: before.time_us,
            taken_us: self.source.now_us(),
            floor: floor.0,
            floor_commit: floor_commit.map(|c| (c.lsn.0, c.origin.0, c.time_us)),
            histories: histories.iter().map(Into::into).collect(),
            segments: before.manifest.pgs.len() as u32,
            // What an earlier base has uploaded is known by then.
            objects: files.layers,
            blobs: files.blobs.into_iter().collect(),
            tables: None,
        };
        self.base = Some(self.start(entry, files.items)?);
        Ok(())
    }

    /// What a base has of these nodes.
    fn files(&self, sealed: Vec<(Sealed, Arc<dyn SourceNode>)>) -> Result<Files, StepError> {
        let mut files = Files::default();
        let is_whole = sealed.len() == 1;
        for (sealed, node) in sealed {
            let (id, incarnation) = (node.info().id.0, node.info().incarnation);
            for layer in sealed.layers {
                let file = match is_whole {
                    true => layer.name.clone(),
                    false => layer.name.replacen(LAYER, PART, 1),
                };
                let mark = mark(&layer, &*node)?;
                let name = format!("base/n{id}-{incarnation}/{file}-{mark:08x}");
                files.layers.push(name.clone());
                let item = self.item(name, Content::Layer(layer), &node);
                files.items.push(item);
            }
            for blob in sealed.blobs {
                let name = format!("blob/{:032x}", blob.0);
                // Several may have it.
                if files.blobs.insert(name.clone()) {
                    let item = self.item(name, Content::Blob(blob), &node);
                    files.items.push(item);
                }
            }
        }
        Ok(files)
    }

    fn item(&self, name: String, content: Content, node: &Arc<dyn SourceNode>) -> Item {
        let known = self.known.objects.get(&name).cloned();
        Item {
            name,
            content,
            node: node.clone(),
            known,
        }
    }

    fn start(&self, entry: BaseEntry, items: Vec<Item>) -> Result<BaseJob, StepError> {
        let stop = Arc::new(AtomicBool::new(false));
        let source = self.source.clone();
        let upload = Upload {
            place: self.place.clone(),
            url: self.options.url.clone(),
            key: self.options.key().cloned(),
            stop: stop.clone(),
            bytes_per_s: self.options.bytes_per_s(),
            source: source.clone(),
        };
        let is_done = Arc::new(AtomicBool::new(false));
        let ended = is_done.clone();
        let run = move || {
            // It compresses for minutes, and commits want the same cores. A system that refuses leaves it as it is.
            let _ = rustix::process::nice(NICE);
            let done = upload.all(items, &source.state().uploaded);
            ended.store(true, Ordering::Release);
            source.state().wake();
            done
        };
        let thread = Builder::new()
            .name(THREAD.into())
            .spawn(run)
            .map_err(|source| Error::io(std::path::Path::new(THREAD), source))?;
        Ok(BaseJob {
            entry,
            thread,
            stop,
            is_done,
        })
    }
}

/// What tells a layer from another one that had its number: that of a layer which went before a crash may be given once more.
fn mark(layer: &SealedFile, node: &dyn SourceNode) -> Result<u32, Error> {
    let mut footer = vec![0; FOOTER_BYTES.min(layer.bytes) as usize];
    let from = layer.bytes - footer.len() as u64;
    layer
        .file
        .read_exact_at(&mut footer, from)
        .map_err(|source| Error::io(node.dir(), source))?;
    Ok(crc32c(&footer))
}

/// What the thread of a base works with.
struct Upload {
    place: Arc<dyn ObjectPlace>,
    url: String,
    key: Option<Key>,
    stop: Arc<AtomicBool>,
    bytes_per_s: u64,
    source: Arc<dyn BackupSource>,
}

impl Upload {
    /// Uploads what is not there yet; gives what the manifest does not know, or has otherwise.
    fn all(
        &self,
        items: Vec<Item>,
        uploaded: &AtomicU64,
    ) -> Result<BTreeMap<String, ObjectEntry>, StepError> {
        let mut objects = BTreeMap::new();
        for item in items {
            let (name, place) = (&item.name, &*self.place);
            if self.is_kept(&item)? {
                continue;
            }
            let object = match item.content {
                Content::Layer(file) => match there(place, name, file.bytes)? {
                    Some(object) => object,
                    None => self.layer(name, &file, &*item.node, uploaded)?,
                },
                Content::Blob(blob) => {
                    // One that is gone by now was needed by nothing that is kept; the base was not, and is taken again.
                    let file = item.node.verified_blob(blob)?;
                    match there(place, name, file.bytes)? {
                        Some(object) => object,
                        None => put_once(place, name, || {
                            self.blob(name, &file, &*item.node, uploaded)
                        })?,
                    }
                }
            };
            objects.insert(item.name, object);
        }
        check_arrived(&*self.place, &self.url, objects.iter())?;
        Ok(objects)
    }

    /// Whether the store still has an object that the manifest knows. One that somebody has removed would be missing in this base and in
    /// every later one, and nobody would know before a restore. Its length alone does not tell: an upload after which no manifest was
    /// written has left another SHA-256 where it is encrypted.
    fn is_kept(&self, item: &Item) -> Result<bool, StepError> {
        let Some(known) = &item.known else {
            return Ok(false);
        };
        let look = || there(&*self.place, &item.name, known.raw);
        let mut found = look()?;
        if found != item.known {
            // What was torn on its way here is whole the next time.
            found = look()?;
        }
        let is_kept = found == item.known;
        if !is_kept {
            let said = |object: &ObjectEntry| format!("sha-256 {}", object.sha256);
            let got = found
                .as_ref()
                .map_or("a missing or truncated object".into(), said);
            let detail = format!("expected {}, got {got}", said(known));
            self.source.event("backup mended", &item.name, Some(detail));
        }
        Ok(is_kept)
    }

    /// Uploads a layer piece by piece.
    fn layer(
        &self,
        name: &str,
        file: &SealedFile,
        node: &dyn SourceNode,
        uploaded: &AtomicU64,
    ) -> Result<ObjectEntry, StepError> {
        let mut pieces = FilePieces::new(self, name, file);
        let put = self.place.put_pieces(name, &mut || pieces.next());
        Ok(self.sent(name, pieces, put, (node, uploaded))?.into())
    }

    /// Packs a blob as a whole: it is uploaded in one request, which does not replace what the log has uploaded meanwhile.
    fn blob(
        &self,
        name: &str,
        file: &SealedFile,
        node: &dyn SourceNode,
        uploaded: &AtomicU64,
    ) -> Result<(Vec<u8>, Packed), StepError> {
        let mut pieces = FilePieces::new(self, name, file);
        let mut object = Vec::new();
        let mut gather = || -> Result<(), PlaceError> {
            while let Some(piece) = pieces.next()? {
                object.extend_from_slice(&piece);
            }
            Ok(())
        };
        let gathered = gather();
        let packed = self.sent(name, pieces, gathered, (node, uploaded))?;
        Ok((object, packed))
    }

    /// How a file went that was packed.
    fn sent(
        &self,
        name: &str,
        pieces: FilePieces<'_>,
        went: Result<(), PlaceError>,
        (node, uploaded): (&dyn SourceNode, &AtomicU64),
    ) -> Result<Packed, StepError> {
        uploaded.fetch_add(pieces.sent, Ordering::Relaxed);
        if let Some(error) = pieces.damage {
            node.report(&error);
            let node = node.info().id.0;
            return Err(StepError::Source { node, error });
        }
        went.map_err(at(name))?;
        pieces.packed.ok_or_else(|| {
            let detail = "the upload ended before the end of the object";
            at(name)(PlaceError::new(PlaceFault::Unreachable, detail))
        })
    }
}

/// A file on its way, packed piece by piece, no faster than it may.
struct FilePieces<'a> {
    upload: &'a Upload,
    file: &'a SealedFile,
    head: Option<Vec<u8>>,
    packer: Option<Packer>,
    packed: Option<Packed>,
    check: Option<BlockCheck>,
    /// What is wrong with the file, if anything is.
    damage: Option<StoreError>,
    read: u64,
    begun: Instant,
    sent: u64,
}

impl<'a> FilePieces<'a> {
    fn new(upload: &'a Upload, name: &str, file: &'a SealedFile) -> FilePieces<'a> {
        let (packer, head) = Packer::new(name, upload.key.as_ref());
        FilePieces {
            upload,
            file,
            head: Some(head),
            packer: Some(packer),
            packed: None,
            check: Some(file.check()),
            damage: None,
            read: 0,
            begun: Instant::now(),
            sent: 0,
        }
    }

    fn next(&mut self) -> Result<Option<Vec<u8>>, PlaceError> {
        let piece = self.piece()?;
        self.sent += piece.as_ref().map_or(0, Vec::len) as u64;
        self.keep_pace()?;
        Ok(piece)
    }

    fn piece(&mut self) -> Result<Option<Vec<u8>>, PlaceError> {
        let failed = |error: std::io::Error| {
            PlaceError::new(
                PlaceFault::Unreachable,
                format!("cannot read the file: {error}"),
            )
        };
        if let Some(head) = self.head.take() {
            return Ok(Some(head));
        }
        let left = self.file.bytes - self.read;
        if left > 0 {
            let mut raw = vec![0; left.min(CHUNK_BYTES as u64) as usize];
            self.file
                .file
                .read_exact_at(&mut raw, self.read)
                .map_err(failed)?;
            self.read += raw.len() as u64;
            let checked = self.check.as_mut().map(|check| check.pass(&raw));
            self.sound(checked)?;
            let packer = self.packer.as_mut();
            return packer
                .map(|packer| packer.chunk(&raw).map_err(failed))
                .transpose();
        }
        let checked = self.check.take().map(BlockCheck::finish);
        self.sound(checked)?;
        let Some(packer) = self.packer.take() else {
            return Ok(None);
        };
        // Whoever has lost the cluster must not replace what its new owner has uploaded.
        let owns = self.upload.source.check_writable();
        owns.map_err(|error| PlaceError::new(PlaceFault::Stopped, error.to_string()))?;
        let (end, packed) = packer.finish();
        self.packed = Some(packed);
        Ok(Some(end))
    }

    /// Ends the upload where the file is damaged: the store then has no such object.
    fn sound(&mut self, checked: Option<Result<(), StoreError>>) -> Result<(), PlaceError> {
        match checked {
            Some(Err(error)) => {
                let told = PlaceError::new(PlaceFault::Stopped, error.to_string());
                self.damage = Some(error);
                Err(told)
            }
            _ => Ok(()),
        }
    }

    /// Waits for as long as what was sent should have taken.
    fn keep_pace(&self) -> Result<(), PlaceError> {
        let due = Duration::from_secs_f64(self.sent as f64 / self.upload.bytes_per_s as f64);
        while let Some(left) = due
            .checked_sub(self.begun.elapsed())
            .filter(|left| !left.is_zero())
        {
            self.check_stop()?;
            std::thread::sleep(left.min(STOP_EVERY));
        }
        self.check_stop()
    }

    fn check_stop(&self) -> Result<(), PlaceError> {
        match self.upload.stop.load(Ordering::Acquire) {
            true => Err(PlaceError::new(
                PlaceFault::Stopped,
                "the cluster is closing",
            )),
            false => Ok(()),
        }
    }
}
