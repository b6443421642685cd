//! Group commit when the nodes are in other processes.
//!
//! One round is in flight at a time, and commits gather meanwhile. The thread that gets the acknowledgement which ends
//! a round sends the next one, so no thread waits for the network while it leads.

use std::sync::Arc;

use aurora_proto::{Ack, NodeSet, Volume};
use aurora_redo::PgBatch;

use super::EmbeddedVolume;
use crate::sync::atomic::Ordering;

/// The storage nodes of a distributed cluster.
pub(crate) trait RemoteNodes: Send + Sync {
    /// Sends each batch to its nodes, without waiting.
    fn send(&self, batches: Vec<(Arc<PgBatch>, NodeSet)>);
    /// The members that do not answer. It may be called under the writer's lock.
    fn mute(&self) -> NodeSet;
}

impl EmbeddedVolume {
    /// Whether a round waits for its quorum.
    pub(super) fn is_round_in_flight(&self) -> bool {
        self.vdl().0 < self.in_flight.load(Ordering::Acquire)
    }

    /// Sends every pending batch, unless a round is in flight. The caller holds the lead.
    pub(super) fn send_round(&self, remote: &dyn RemoteNodes) -> bool {
        let mut writer = self.writer.lock();
        if self.is_round_in_flight() {
            return false;
        }
        let batches: Vec<_> = std::iter::from_fn(|| writer.poll_send()).collect();
        let numbered = writer.numbered();
        self.meter.sent(&batches, numbered);
        self.polled.fetch_max(numbered.0, Ordering::AcqRel);
        self.in_flight.store(numbered.0, Ordering::Release);
        let addressed = batches.into_iter().map(|batch| {
            let recipients = writer.recipients(batch.pg);
            (batch, recipients)
        });
        let addressed: Vec<_> = addressed.collect();
        drop(writer);
        let has_any = !addressed.is_empty();
        if has_any {
            remote.send(addressed);
        }
        has_any
    }

    /// Counts acknowledgements whose sender the caller has checked. Returns whether the VDL has moved.
    pub(crate) fn acknowledge_remote(&self, acks: &[Ack]) -> bool {
        self.count(acks.iter().copied())
    }

    /// Sends the next round if there is one, and wakes the commits that are durable.
    pub(crate) fn send_next(&self) {
        match self.numbered().0 > self.polled.load(Ordering::Acquire) {
            true => self.flush_pending(),
            false => self.hand_on(),
        }
    }
}
