//! Bounds the wait for a commit that was in flight when the write quorum became unreachable.
//!
//! New commits are rejected at once. A commit that already has an LSN stays in flight, and becomes durable if the nodes
//! return. Only its waiters time out.

use std::time::Duration;

use aurora_os::error::Result;
use aurora_os::sync::Instant;
use aurora_proto::Volume;

use super::ClusterVolume;
use crate::volume::nodes::Outage;

/// How long an outage may last before waiting committers get an error.
const OUTAGE_MAX: Duration = Duration::from_secs(10);

impl ClusterVolume {
    /// Whether too many nodes are unreachable for a commit to become durable.
    pub fn lacks_quorum(&self) -> bool {
        let unavailable = self.unavailable_nodes();
        !unavailable.is_empty() && self.is_blocked_without(unavailable)
    }

    /// Returns the reason why commits cannot become durable, if any. Waiting for a copy's repair is not an outage,
    /// unless that repair is failing.
    fn outage(&self) -> Option<Outage> {
        match self.lacks_quorum() {
            true => Some(self.quorum_outage()),
            false => self.repair_outage(),
        }
    }

    /// Notes whether the write quorum is reachable. Returns the outage once it has lasted [`OUTAGE_MAX`].
    fn long_outage(&self) -> Option<Outage> {
        let Some(outage) = self.outage() else {
            *self.outage_since.lock() = None;
            return None;
        };
        let since = *self.outage_since.lock().get_or_insert_with(Instant::now);
        (since.elapsed() >= OUTAGE_MAX).then_some(outage)
    }

    /// Ends a thread's wait during a long outage, with [`Error::QuorumLost`](aurora_os::error::Error::QuorumLost).
    pub(super) fn check_outage(&self) -> Result<()> {
        self.long_outage()
            .map_or(Ok(()), |outage| Err(outage.error()))
    }

    /// During a long outage, reports an error to asynchronous callers (such as Python's asyncio) that await commits
    /// through the completion queue. The failure detector calls it periodically.
    pub fn watch_outage(&self) {
        if let Some(outage) = self.long_outage() {
            self.completions
                .fail(self.vdl(), &self.outcomes, || outage.error());
        }
    }
}
