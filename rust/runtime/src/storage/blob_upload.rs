//! Uploads the blobs of a bulk load or a repack to the copies, part by part.
//!
//! ```text
//!   part 0 ── seal ──▶ write at every copy ──▶ Storing ──▶ write part 1 ──▶ … ──▶ write the last part, sync, name: a write quorum has it
//!   part 1 ── seal ─────────────────────────────────────▲
//! ```
//! Several threads seal. What is being written goes from each part to the next one, so pages lie in the order of their index.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};

use aurora_engine::LoadPart;
use aurora_node::Blob;
use aurora_proto::{Manifest, NodeSet};
use aurora_redo::{BlobId, PgId};
use aurora_store::{BlobLayout, BlobPart, BlobWriter, StoreError};
use bytes::Bytes;

use crate::error::Error;
use crate::node::Node;
use crate::storage::Storage;

/// Later blobs of a load leave the page cache at once. Six copies of a large load would push all else out of it.
const CACHED_BLOBS: usize = 4;

/// A blob that is being written at the copies.
pub(crate) struct Storing {
    blob: BlobId,
    layout: BlobLayout,
    /// Those that have all of it so far.
    copies: Vec<Copy>,
    /// In a distributed cluster: its pages so far. They are sent together with the last part.
    unsent: Vec<Bytes>,
    /// It is of no use any more, and its load was told so.
    is_given_up: bool,
}

/// A blob at one of its copies.
struct Copy {
    node: Arc<Node>,
    /// None before the first part, and after the last.
    writer: Option<BlobWriter>,
}

/// A part on its way, with what comes from the one before and goes on to the next.
pub(crate) struct PartOnItsWay {
    part: LoadPart,
    before: Option<Receiver<Storing>>,
    next: Option<SyncSender<Storing>>,
    stays_cached: bool,
    courier: Option<u64>,
}

/// How the last part ends a blob.
#[derive(Clone, Copy)]
struct Ending {
    epoch: u64,
    stays_cached: bool,
}

/// The blobs of which parts are still to come.
#[derive(Default)]
pub(crate) struct OpenBlobs {
    open: BTreeMap<BlobId, Receiver<Storing>>,
    ended: usize,
    /// See [`crate::LoadOptions::courier`].
    pub(crate) courier: Option<u64>,
}

impl OpenBlobs {
    /// Joins a part to the one before it.
    pub(crate) fn join(&mut self, part: LoadPart) -> PartOnItsWay {
        let before = self.open.remove(&part.blob);
        let next = (!part.is_last).then(|| {
            let (next, after) = sync_channel(1);
            self.open.insert(part.blob, after);
            next
        });
        self.ended += usize::from(part.is_last);
        PartOnItsWay {
            part,
            before,
            next,
            stays_cached: self.ended <= CACHED_BLOBS,
            courier: self.courier,
        }
    }

    /// Gives them up: what was written of them goes.
    pub(crate) fn clear(&mut self) {
        self.open.clear();
    }
}

impl Copy {
    /// Writes a part; with the last one comes the epoch, and the blob is durable here.
    fn take(
        mut self,
        (blob, layout): (BlobId, &BlobLayout),
        part: &BlobPart,
        last: Option<Ending>,
    ) -> Result<Copy, StoreError> {
        let writer = match self.writer.take() {
            Some(writer) => writer,
            None => self.node.store.begin_blob(blob)?,
        };
        writer.write(part)?;
        match last {
            Some(last) if last.stays_cached => _ = writer.finish(layout, last.epoch)?,
            Some(last) => _ = writer.finish_uncached(layout, last.epoch)?,
            None => self.writer = Some(writer),
        }
        Ok(self)
    }
}

impl Storing {
    /// Writes a part at every living copy, all at once. A copy that fails has no such blob; the last failure is given back.
    fn write(&mut self, part: &BlobPart, last: Option<Ending>) -> Option<Error> {
        let mut failed = None;
        let mut copies = std::mem::take(&mut self.copies);
        copies.retain(|copy| copy.node.answers() && copy.node.is_alive());
        let storing = (self.blob, &self.layout);
        std::thread::scope(|scope| {
            let taking = copies.into_iter().map(|copy| {
                let node = copy.node.id();
                (node, scope.spawn(move || copy.take(storing, part, last)))
            });
            for (node, taken) in taking.collect::<Vec<_>>() {
                match taken.join() {
                    Ok(Ok(copy)) => self.copies.push(copy),
                    Ok(Err(error)) => failed = Some(Error::from(error)),
                    Err(_) => {
                        let detail = format!("storing blob {} at {node} panicked", self.blob);
                        failed = Some(Error::Corrupt { detail });
                    }
                }
            }
        });
        failed
    }
}

impl Storage {
    /// Raises the volume's feature level before its first column run is stored.
    pub(crate) fn allow_column_runs(&self) -> Result<(), Error> {
        self.record_feature(Manifest::COLUMN_RUNS_KEY)
    }

    /// Stores the setting that raises the volume's feature level, unless the manifest has it.
    pub(crate) fn record_feature(&self, key: &str) -> Result<(), Error> {
        if !self.meta.lock().manifest.config.contains_key(key) {
            self.edit(|manifest| Ok(manifest.with_config(key, "1")))?;
        }
        Ok(())
    }

    /// Stores a part of a blob at every living copy of its group. Gives the blob once all of it is durable at a write quorum, for only
    /// then may a reference be logged. A copy that failed, was away, or comes later gets it from its peers before it takes the reference.
    pub(crate) fn store_part(&self, coming: PartOnItsWay) -> Result<Option<BlobId>, Error> {
        let PartOnItsWay {
            part,
            before,
            next,
            stays_cached,
            courier,
        } = coming;
        let sealed: Vec<Bytes> = part.seal().into_iter().map(Bytes::from).collect();
        let (blob, group, is_last) = (part.blob, PgId(part.segment as u32), part.is_last);
        drop(part);
        let mut storing = match before {
            Some(before) => before.recv().map_err(|_| Error::Closed)?,
            None => self.begin_storing(blob, group),
        };
        let mut stored = Ok(None);
        if let Some(remote) = &self.remote {
            storing.unsent.extend(sealed);
            if is_last {
                let (id, pg, pages) = (blob, group, storing.unsent);
                remote.store_blob(&self.volume, Blob { id, pg, pages }, courier)?;
                return Ok(Some(blob));
            }
        } else if !storing.is_given_up {
            let part = storing.layout.add(&sealed);
            drop(sealed);
            // As it is now: under an older one a copy could collect the blob before a record refers to it.
            let epoch = self.volume.epoch();
            let failed = storing.write(
                &part,
                is_last.then_some(Ending {
                    epoch,
                    stays_cached,
                }),
            );
            let nodes: NodeSet = storing.copies.iter().map(|copy| copy.node.id()).collect();
            stored = match self.volume.is_write_quorum(group, nodes) {
                true => Ok(is_last.then_some(blob)),
                false => Err(failed.unwrap_or_else(|| self.volume.quorum_lost())),
            };
            storing.is_given_up = stored.is_err();
        }
        if storing.is_given_up {
            storing.copies.clear();
        }
        if let Some(next) = next {
            // Nobody waits for it where the load was given up.
            let _ = next.send(storing);
        }
        stored
    }

    fn begin_storing(&self, blob: BlobId, group: PgId) -> Storing {
        let nodes = self.volume.nodes();
        let copies = nodes.iter().filter(|node| node.holds(group)).cloned();
        Storing {
            blob,
            layout: BlobLayout::default(),
            copies: copies.map(|node| Copy { node, writer: None }).collect(),
            unsent: Vec::new(),
            is_given_up: false,
        }
    }
}
