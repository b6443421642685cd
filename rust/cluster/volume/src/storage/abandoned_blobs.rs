//! Removes the blobs (files of pages) that an aborted load or commit has stored, and that no log record refers to.
//!
//! A node cannot tell these blobs from those of a running load, so its own garbage collection keeps them until the next
//! epoch.

use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use aurora_redo::BlobId;
use parking_lot::Mutex;

use crate::storage::Storage;

/// A blob can still be in transit to a slow node when its load ends, so removals are repeated for at least this long.
const ARRIVAL_MAX: Duration = Duration::from_secs(20);

/// The blobs that some node may still have, each with the time at which its load ended.
#[derive(Default)]
pub struct AbandonedBlobs(Mutex<Vec<(BlobId, Instant)>>);

impl Storage {
    /// Removes these blobs from the nodes that answer now, and later from the others.
    pub fn abandon_blobs(&self, blobs: Vec<BlobId>) {
        if !blobs.is_empty() {
            self.discard(&blobs);
            self.abandon_blobs_later(blobs);
        }
    }

    /// Leaves the removal of these blobs to the maintenance thread.
    pub(crate) fn abandon_blobs_later(&self, blobs: Vec<BlobId>) {
        let now = Instant::now();
        (self.abandoned_blobs.0.lock()).extend(blobs.into_iter().map(|blob| (blob, now)));
    }

    /// Repeats the removals that a node may have missed.
    pub fn discard_abandoned_blobs(&self) {
        let (list, begun) = (&self.abandoned_blobs.0, Instant::now());
        let blobs: Vec<BlobId> = list.lock().iter().map(|(blob, _)| *blob).collect();
        if !blobs.is_empty() && self.discard(&blobs) {
            list.lock()
                .retain(|(_, ended)| *ended + ARRIVAL_MAX > begun);
        }
    }

    /// Removes blobs, and returns whether every node has done so.
    fn discard(&self, blobs: &[BlobId]) -> bool {
        // Delete nothing after the close, because another process may own the files by then.
        !self.stop.load(Ordering::Acquire) && self.link.discard_blobs(blobs)
    }
}
