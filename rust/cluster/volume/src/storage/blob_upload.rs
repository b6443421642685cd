//! Uploads the blobs (files of pages) of a bulk load, a repack or a spilled commit to the copies, part by part.
//!
//! ```text
//!   part 0 ── seal ──▶ write to every copy ──▶ BlobUpload
//!                                                 ▼
//!   part 1 ── seal ─────────────────────────▶ write to every copy ──▶ … ──▶ last part: sync on a write quorum
//! ```
//! Parts are sealed (compressed) in parallel. The upload's state, `BlobUpload`, passes from each part to the next, so
//! the pages are written in order.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};

use aurora_engine::{LoadPart, Upload};
use aurora_os::error::{Error, Result};
use aurora_os::util::pipeline::Parts;
use aurora_os::util::random::random_u64;
use aurora_proto::Manifest;
use aurora_redo::{BlobId, PgId};
use bytes::Bytes;

use crate::link::blob::{BlobUpload, LastPart};
use crate::storage::Storage;

/// The number of threads that help a spilled commit to compress and store its parts. `COMMIT_PARTS_AHEAD` limits how
/// many parts are in memory at once.
const COMMIT_HELPERS: usize = 2;
const COMMIT_PARTS_AHEAD: usize = COMMIT_HELPERS + 2;

/// Only this many blobs of a load stay in the OS page cache. Six copies of a large load would evict everything else.
const CACHED_BLOBS: usize = 4;

/// A part to upload, with the channels that pass the upload's state from the previous part and to the next.
pub struct PendingPart {
    part: LoadPart,
    before: Option<Receiver<BlobUpload>>,
    next: Option<SyncSender<BlobUpload>>,
    last: Option<LastPart>,
}

/// The blobs whose last part has not arrived.
#[derive(Default)]
pub struct OpenBlobs {
    open: BTreeMap<BlobId, Receiver<BlobUpload>>,
    ended: usize,
    /// The member process that sends the blobs to the storage servers on the owner's behalf, if any
    /// (`LoadOptions::courier`).
    pub courier: Option<u64>,
}

impl OpenBlobs {
    /// Chains a part to the previous part of its blob, so that they are written in order.
    pub fn join(&mut self, part: LoadPart) -> PendingPart {
        let before = self.open.remove(&part.blob);
        let next = (!part.is_last).then(|| {
            let (next, after) = sync_channel(1);
            self.open.insert(part.blob, after);
            next
        });
        self.ended += usize::from(part.is_last);
        let last = part.is_last.then_some(LastPart {
            stays_cached: self.ended <= CACHED_BLOBS,
            courier: self.courier,
        });
        PendingPart {
            part,
            before,
            next,
            last,
        }
    }

    /// Aborts the unfinished blobs, which discards their written parts.
    pub fn clear(&mut self) {
        self.open.clear();
    }
}

impl Storage {
    /// Raises the volume's feature level (its storage format version) before its first column run is stored.
    pub fn allow_column_runs(&self) -> Result<()> {
        self.record_feature(Manifest::COLUMN_RUNS_KEY)
    }

    /// Stores the setting that raises the volume's feature level, unless the manifest has it.
    pub fn record_feature(&self, key: &str) -> Result<()> {
        if !self.with_recent_manifest(|manifest| manifest.config.contains_key(key)) {
            let next = self.edit(|manifest| Ok(manifest.with_config(key, "1")))?;
            // Update the cached manifest that `with_recent_manifest` falls back to, so that it has the feature too.
            self.remote.iter().for_each(|remote| remote.adopt(&next));
        }
        Ok(())
    }

    /// Stores the pages of a spilled commit on a write quorum.
    pub fn store_commit_pages(
        self: &Arc<Self>,
        upload: &Upload,
        interrupt: &dyn Fn() -> bool,
    ) -> Result<()> {
        self.allow_column_runs()?;
        self.record_feature(Manifest::SPILLED_COMMITS_KEY)?;
        let (storage, if_open) = (self.clone(), Arc::downgrade(self));
        let discard = move |blobs| {
            if let Some(storage) = if_open.upgrade() {
                storage.abandon_blobs_later(blobs);
            }
        };
        upload.begin(random_u64()?, Box::new(discard));
        let parts = Parts::new(move |part, _: &dyn Fn() -> bool| storage.store_part(part));
        let mut blobs = OpenBlobs::default();
        loop {
            while parts.pending() < COMMIT_PARTS_AHEAD
                && let Some(part) = upload.take_part()?
            {
                parts.push(blobs.join(part));
                parts.help(COMMIT_HELPERS);
            }
            if self.is_closed() {
                return Err(Error::Closed);
            }
            if parts.next(interrupt)?.transpose()?.is_none() {
                upload.finish();
                return Ok(());
            }
        }
    }

    /// Compresses a part, waits for the previous part, and writes it to the nodes. After the last part, returns the id
    /// of the now durable blob.
    pub fn store_part(&self, pending: PendingPart) -> Result<Option<BlobId>> {
        let PendingPart {
            part,
            before,
            next,
            last,
        } = pending;
        let sealed: Vec<Bytes> = part.seal().into_iter().map(Bytes::from).collect();
        let (blob, group) = (part.blob, PgId(part.segment as u32));
        drop(part);
        let mut storing = match before {
            Some(before) => before.recv().map_err(|_| Error::Closed)?,
            None => self.link.begin_blob(blob, group),
        };
        let stored = self.link.store_pages(&mut storing, sealed, last);
        if let Some(next) = next {
            // There is no receiver if the load was aborted.
            let _ = next.send(storing);
        }
        stored
    }
}
