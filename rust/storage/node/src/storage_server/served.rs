//! The open node of a storage server, and the marks that show how far it has come.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64};

use aurora_page::Lsn;
use aurora_proto::{Manifest, NodeId, VolumeState};
use aurora_store::NodeStore;
use parking_lot::Mutex;

use crate::corruption::CorruptionRepair;
use crate::directory::{Directory, Marks};
use crate::host::Host;
use crate::node::Node;
use crate::refill_limit::RefillLimit;
use crate::schedule::Schedule;
use crate::space::HistoryMeter;
use crate::storage_server::StorageServer;
use crate::storage_server::peers::Peers;
use crate::storage_server::shared_host::SharedHost;
use crate::testimony::Testimony;
use crate::wire::{Identity, Size};

/// A node that is open.
pub(super) struct Served {
    pub(super) identity: Identity,
    pub(super) server: SharedHost,
    pub(super) repairs: Mutex<CorruptionRepair>,
    pub(super) refill_limit: Mutex<RefillLimit<NodeId>>,
    pub(super) peers: Mutex<Peers>,
    pub(super) repaired: AtomicU64,
    /// Whether it has corruption that it cannot repair.
    pub(super) is_corrupt: AtomicBool,
    pub(super) size: Mutex<Size>,
    /// Only upkeep locks these.
    pub(super) schedule: Mutex<Schedule>,
    pub(super) history: Mutex<HistoryMeter>,
    /// Whether garbage collection waits for a flush.
    pub(super) flush_soon: AtomicBool,
    /// The marks that are on disk.
    pub(super) marks: Mutex<Marks>,
    /// Held while they are written.
    pub(super) marking: Mutex<()>,
    /// See [`Report::reviewed`](crate::wire::Report::reviewed).
    pub(super) reviewed: AtomicU64,
    /// The first LSN of the last interval of the timeline whose records it has put into a folder.
    pub(super) kept: Mutex<Option<Lsn>>,
    /// Tells this opening of the node from the others.
    pub(super) opening: u64,
}

impl Served {
    pub(super) fn new(
        identity: Identity,
        host: Host,
        marks: Marks,
        storage: &StorageServer,
    ) -> Box<Served> {
        let env = &storage.env;
        Box::new(Served {
            identity,
            server: SharedHost::new(host),
            repairs: Mutex::default(),
            refill_limit: Mutex::default(),
            peers: Mutex::default(),
            repaired: AtomicU64::new(0),
            is_corrupt: AtomicBool::new(false),
            size: Mutex::default(),
            schedule: Mutex::default(),
            history: Mutex::default(),
            flush_soon: AtomicBool::new(false),
            marks: Mutex::new(marks),
            marking: Mutex::default(),
            reviewed: AtomicU64::new(0),
            kept: Mutex::default(),
            opening: env.unique_number(),
        })
    }

    /// The node's page store, unless the node has stopped.
    pub(super) fn store(&self) -> Option<Arc<NodeStore>> {
        let host = self.server.host.lock();
        host.nodes.get(&self.identity.node)?.store.clone()
    }

    /// Writes the marks if there is a new manifest or, `with_wal`, if the WAL has grown.
    pub(super) fn mark(&self, directory: &Directory, with_wal: bool) -> io::Result<()> {
        let _marking = self.marking.lock();
        let before = *self.marks.lock();
        let newer = self.peers.lock().manifest.clone();
        let newer = newer.filter(|it| it.version > before.seen_version);
        let seen_version = newer.as_ref().map_or(before.seen_version, |it| it.version);
        if seen_version == before.seen_version && !with_wal {
            return Ok(());
        }
        let wal_groups = {
            let (_wal, host) = (self.server.wal.lock(), self.server.host.lock());
            let log = host.log.as_ref();
            log.map_or(before.wal_groups, |log| log.position().groups())
        };
        let marks = Marks {
            wal_groups,
            seen_version,
        };
        if marks != before {
            // The manifest of a recovery has the new epoch, but not yet its timeline.
            let newer = newer.filter(|it| it.state != VolumeState::Recovering);
            directory.write_marks(marks, newer.as_deref())?;
            *self.marks.lock() = marks;
        }
        Ok(())
    }

    /// Writes a manifest to disk, unless a later one is there. The node acts on it only once it is configured with it.
    pub(super) fn keep(&self, directory: &Directory, manifest: &Manifest) -> io::Result<()> {
        let _marking = self.marking.lock();
        let mut marks = *self.marks.lock();
        if manifest.version > marks.seen_version {
            marks.seen_version = manifest.version;
            directory.write_marks(marks, Some(manifest))?;
            *self.marks.lock() = marks;
        }
        Ok(())
    }

    /// See [`Testimony`]. `None` after a failure.
    pub(super) fn testify(&self, directory: &Directory) -> Option<Testimony> {
        let _marking = self.marking.lock();
        let kept = directory.kept_manifest().ok()?;
        // A full disk may have kept the newest one from being written.
        let heard = self.peers.lock().manifest.clone();
        let seen = heard.as_ref().map_or(0, |it| it.version);
        let seen = seen.max(self.marks.lock().seen_version);
        let heard = heard.filter(|it| it.state != VolumeState::Recovering);
        let copies = kept.into_iter().chain(heard.as_deref().cloned());
        let newest = copies.max_by_key(|it| it.version);
        self.server.host.lock().testify(self.identity, newest, seen)
    }

    /// Whether it may lack records that it has acknowledged. After a failure, nothing is known.
    pub(super) fn is_doubtful(&self) -> bool {
        let host = self.server.host.lock();
        (host.nodes.get(&self.identity.node)).is_none_or(Node::is_doubtful)
    }

    /// Records the end of the WAL, and that no acknowledged record lies beyond it, if that is known.
    pub(super) fn note_stop(&self, directory: &Directory) -> io::Result<()> {
        self.mark(directory, true)?;
        match self.is_doubtful() {
            true => Ok(()),
            false => directory.note_clean_stop(),
        }
    }

    /// Whether it has never installed an epoch, and so has no data.
    pub(super) fn is_unused(&self) -> bool {
        let host = self.server.host.lock();
        let node = host.nodes.get(&self.identity.node);
        node.is_some_and(|node| node.installed == 0)
    }
}
