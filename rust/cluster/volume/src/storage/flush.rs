//! Flushes the WALs into layers when their schedule says so.

use std::collections::BTreeSet;
use std::sync::atomic::Ordering;

use aurora_node::schedule::{Flush, FlushLimits, Occasion};
use aurora_os::error::Result;
use aurora_proto::NodeSet;

use crate::storage::Storage;
use crate::volume::log_device::Device;

impl Storage {
    /// Flushes every device on the calling thread.
    pub fn flush_all(&self) -> Result<()> {
        let _work = self.lock_maintenance()?;
        self.volume
            .devices()
            .iter()
            .try_for_each(|device| self.flush(device))
    }

    /// Asks for a flush even though the WAL is small.
    pub fn flush_soon(&self) {
        self.background.flush_soon.store(true, Ordering::Relaxed);
    }

    /// Preallocates WAL files, and flushes each device for which a flush is due or was requested.
    pub fn prepare_and_flush(&self, has_paused: bool) {
        let occasion = Occasion {
            is_requested: self.background.flush_soon.swap(false, Ordering::Relaxed),
            has_paused: has_paused && self.read_only.is_none(),
        };
        let is_full = |device: &Device| self.due_flush(device, Occasion::default()).is_some();
        for device in self.volume.devices().iter().filter(|it| self.answers(it)) {
            loop {
                match device.log().prepare() {
                    // Stop preallocating once a flush is due. A busy writer may use up new files as fast as they are
                    // created, and only a flush frees old ones.
                    Ok(true) if !self.is_closed() && !is_full(device) => {}
                    Ok(_) => break,
                    Err(error) => {
                        self.background.note(error);
                        break;
                    }
                }
            }
            self.note_failure(self.flush_if_due(device, occasion));
        }
        // Retry any failed write of a node's copy states.
        for node in self.live_nodes().iter().filter(|it| !it.reach.is_hung()) {
            self.note_failure(self.volume.acknowledge_waiting(node));
        }
    }

    /// Flushes where that frees disk space, and removes the WAL files that a burst of commits has left.
    pub fn flush_for_space(&self) {
        let occasion = Occasion {
            is_requested: false,
            has_paused: true,
        };
        for device in self.volume.devices().iter().filter(|it| self.answers(it)) {
            self.note_failure(self.flush_if_due(device, occasion));
        }
    }

    /// Whether a device's disk is neither hung nor stalled. Such a disk must not delay the work for the others.
    fn answers(&self, device: &Device) -> bool {
        let note = |error| self.background.note(error);
        !device.nodes().iter().any(|id| self.is_hung(id))
            && device.io_unless_stalled().map_err(note).is_ok()
    }

    fn due_flush(&self, device: &Device, occasion: Occasion) -> Option<Flush> {
        let living = self.live_nodes();
        let nodes = living.iter().filter(|it| device.nodes().contains(it.id()));
        let stores = Vec::from_iter(nodes.map(|node| node.store.clone()));
        FlushLimits::DEFAULT.due(&device.log(), &stores, occasion)
    }

    fn flush_if_due(&self, device: &Device, occasion: Occasion) -> Result<()> {
        let Some(flush) = self.due_flush(device, occasion) else {
            return Ok(());
        };
        self.flush(device)?;
        match flush.shrinks_wal {
            true => self.volume.check_owner().and_then(|()| device.shrink()),
            false => Ok(()),
        }
    }

    /// Flushes the nodes of a device to layers, then trims its WAL.
    pub fn flush(&self, device: &Device) -> Result<()> {
        let flushed = &self.background.flushed_bytes;
        let on_flushed = |written| match written {
            Ok(bytes) => drop(flushed.fetch_add(bytes, Ordering::Relaxed)),
            Err(error) => self.background.note(error),
        };
        self.volume.flush(device, &on_flushed, || {
            self.mark_abandoned_incomplete(device)
        })?;
        // Record the WAL's progress in the manifest (see `stale_copy`). A failure is harmless, because the older value
        // is still a valid lower bound.
        self.note_failure(self.record_wal_progress());
        Ok(())
    }

    /// Records in the manifest that the device's lost nodes no longer hold any abandoned timeline in full. (A backtrack
    /// abandons a timeline, and a later one can return to it.) This must precede trimming the WAL, which drops those
    /// nodes' unflushed records. Otherwise, if a lost node's directory reappeared at the next open, a backtrack could
    /// rely on records that are gone.
    fn mark_abandoned_incomplete(&self, device: &Device) -> Result<()> {
        let living: NodeSet = self.live_nodes().iter().map(|node| node.id()).collect();
        let lost = device.nodes().difference(living);
        let abandoned = self.manifest().abandoned;
        let known = abandoned.iter().flat_map(|past| &past.complete);
        let known: BTreeSet<_> = known.filter(|(node, _)| lost.contains(*node)).collect();
        for node in known {
            self.edit(|manifest| Ok(manifest.with_incomplete_node(*node)))?;
        }
        Ok(())
    }
}
