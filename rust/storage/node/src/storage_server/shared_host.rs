//! The host of a storage server and its locks. After a failure of the disk it stops, and answers nothing.
//!
//! Lock order: `background`, `blobs`, the repairs of [`Served`](super::served::Served), its `marking`, `wal`, `host`.
//! The others are leaves.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicU64, Ordering};

use aurora_redo::BlobId;
use parking_lot::Mutex;

use crate::host::Host;

/// See the module.
#[derive(Debug)]
pub(super) struct SharedHost {
    /// Held during compaction and a trim, while data from a peer is on its way to disk, and while the epoch changes.
    /// Garbage collection removes the blobs of older epochs that the store has no reference to.
    pub(super) background: Mutex<()>,
    /// Held while a blob is written, because the writer and a peer may send the same one.
    pub(super) blobs: Mutex<()>,
    /// Held during a sync, and while a checkpoint is taken.
    pub(super) wal: Mutex<()>,
    pub(super) host: Mutex<Host>,
    /// The bytes of the blobs that it has taken and not yet acknowledged.
    pub(super) arriving_bytes: AtomicU64,
    /// The blobs that its node has asked its peers for, and that have not arrived.
    pub(super) wanted_blobs: Mutex<BTreeSet<BlobId>>,
    /// The size of a blob whose write has failed. The host should open again only with room for that.
    pub(super) needed_bytes: AtomicU64,
    failure: Mutex<Option<String>>,
    /// The highest epoch that its node has promised, also after a failure.
    promised: AtomicU64,
}

impl SharedHost {
    /// Shares a host that has just been opened or created.
    pub(super) fn new(host: Host) -> SharedHost {
        SharedHost {
            background: Mutex::default(),
            blobs: Mutex::default(),
            wal: Mutex::default(),
            host: Mutex::new(host),
            arriving_bytes: AtomicU64::new(0),
            wanted_blobs: Mutex::default(),
            needed_bytes: AtomicU64::new(0),
            failure: Mutex::default(),
            promised: AtomicU64::new(0),
        }
    }

    /// Why it answers nothing. Only a host that was opened again will.
    pub(super) fn failure(&self) -> Option<String> {
        self.failure.lock().clone()
    }

    /// Stops the host after a failure of its disk. What it has in memory may promise more than the disk has [8].
    pub(super) fn fail(&self, host: &mut Host, fault: impl ToString) {
        self.promised(host);
        self.failure.lock().get_or_insert_with(|| fault.to_string());
        host.stop();
    }

    pub(super) fn promised(&self, host: &Host) -> u64 {
        let now = host.nodes.values().map(|node| node.promised).max();
        let now = now.unwrap_or(0);
        self.promised.fetch_max(now, Ordering::Relaxed).max(now)
    }
}
