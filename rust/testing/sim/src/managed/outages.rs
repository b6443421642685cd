//! Checks failover timing. A failover must start when the detection timeout expires. It must finish within
//! `OUTAGE_TICKS_MAX`, unless another fault interferes.

use std::collections::BTreeMap;

use super::{DETECTION_TICKS, Occurrence};
use crate::env::net::InstanceId;
use crate::faults::transient::End;
use crate::simulation::Simulation;

/// The maximum number of ticks from the loss of a writer until its successor has opened the volume. It covers
/// detection, startup and a recovery with message loss.
const OUTAGE_TICKS_MAX: u64 = DETECTION_TICKS + 40;

#[derive(Debug, Default)]
pub(super) struct Outages {
    /// The time of each instance's last heartbeat, or the time at which the checker first saw the instance.
    last_heartbeat_us: BTreeMap<InstanceId, u64>,
    /// The last working writer, whose failover is being timed. `None` if a fault has since hit storage or the
    /// successor, which voids the time limit.
    writer: Option<InstanceId>,
    /// Control ticks since that writer was last seen.
    ticks: u64,
}

impl Outages {
    pub(super) fn record_heartbeat(&mut self, id: InstanceId, now_us: u64) {
        self.last_heartbeat_us.insert(id, now_us);
    }
}

impl Simulation {
    fn ticks_since_heartbeat(&mut self, id: InstanceId) -> u64 {
        let now_us = self.queue.now_us();
        let last_heartbeat_us = self
            .managed
            .outages
            .last_heartbeat_us
            .entry(id)
            .or_insert(now_us);
        (now_us - *last_heartbeat_us) / self.config.tick_us()
    }

    /// Checks that an instance is not declared dead before the timeout.
    pub(super) fn check_suspicion(&mut self, id: InstanceId) {
        let ticks = self.ticks_since_heartbeat(id);
        if ticks < DETECTION_TICKS {
            self.fail(format!(
                "failover: too early, {id} was heard {ticks} ticks ago"
            ));
        }
    }

    pub(super) fn check_outage(&mut self) {
        let newest = self.newest_instance();
        let ticks = self.ticks_since_heartbeat(newest);
        if ticks > DETECTION_TICKS {
            self.fail(format!(
                "failover: nobody takes over from {newest}, silent for {ticks} ticks"
            ));
        }
        let Outages { writer, ticks, .. } = self.managed.outages;
        if self.writer() == Some(newest) && self.is_reachable(newest) {
            if writer.is_some_and(|old| old != newest) && ticks >= DETECTION_TICKS {
                self.count(Occurrence::FailoverInTime);
            }
            (self.managed.outages.writer, self.managed.outages.ticks) = (Some(newest), 0);
        } else if self.writer().is_some_and(|id| Some(id) < writer) {
            // An older instance has restarted its recovery and won, so the volume has a writer.
            self.managed.outages.writer = None;
        } else if let Some(old) = writer {
            let is_successor = newest.0 == old.0 + 1 && self.is_reachable(newest);
            self.managed.outages.ticks += 1;
            if !(self.is_storage_healthy() && (newest == old || is_successor)) {
                self.managed.outages.writer = None;
            } else if ticks > OUTAGE_TICKS_MAX {
                self.fail(format!("failover: no writer {ticks} ticks after {old}"));
            }
        }
    }

    fn is_storage_healthy(&self) -> bool {
        let lasts = self
            .ends
            .values()
            .any(|end| !matches!(end, End::Isolation(_)));
        !lasts
            && self
                .data_loss_nodes
                .union(self.presence().unresponsive)
                .union(self.hanging())
                .is_empty()
    }
}
