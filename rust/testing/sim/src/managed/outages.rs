//! The checker of failovers: none begins before the detection time or long after it, and an undisturbed one ends in time.

use std::collections::BTreeMap;

use super::{DETECTION_LOOKS, Occurrence};
use crate::env::net::InstanceId;
use crate::faults::transient::End;
use crate::world::World;

/// From the loss of a writer until the next one has opened the volume: detection, a start, and a recovery whose messages may be lost.
const OUTAGE_LOOKS_MAX: u64 = DETECTION_LOOKS + 40;

#[derive(Debug, Default)]
pub(super) struct Outages {
    /// When each instance was last heard, or first seen.
    heard_us: BTreeMap<InstanceId, u64>,
    /// The writer that was last seen at work, unless a fault has hit storage or a successor since.
    writer: Option<InstanceId>,
    /// Looks since then.
    looks: u64,
}

impl Outages {
    pub(super) fn heard(&mut self, id: InstanceId, now_us: u64) {
        self.heard_us.insert(id, now_us);
    }
}

impl World {
    fn looks_unheard(&mut self, id: InstanceId) -> u64 {
        let now_us = self.queue.now_us();
        let heard_us = self.managed.outages.heard_us.entry(id).or_insert(now_us);
        (now_us - *heard_us) / self.config.look_us()
    }

    /// An instance is taken for dead.
    pub(super) fn check_suspicion(&mut self, id: InstanceId) {
        let looks = self.looks_unheard(id);
        if looks < DETECTION_LOOKS {
            self.fail(format!(
                "failover: too early, {id} was heard {looks} looks ago"
            ));
        }
    }

    pub(super) fn check_outage(&mut self) {
        let newest = self.newest_instance();
        let looks = self.looks_unheard(newest);
        if looks > DETECTION_LOOKS {
            self.fail(format!(
                "failover: nobody takes over from {newest}, silent for {looks} looks"
            ));
        }
        let Outages { writer, looks, .. } = self.managed.outages;
        if self.writer() == Some(newest) && self.is_reachable(newest) {
            if writer.is_some_and(|old| old != newest) && looks >= DETECTION_LOOKS {
                self.count(Occurrence::FailoverInTime);
            }
            (self.managed.outages.writer, self.managed.outages.looks) = (Some(newest), 0);
        } else if self.writer().is_some_and(|id| Some(id) < writer) {
            // One that began earlier has started over and won: the volume has a writer.
            self.managed.outages.writer = None;
        } else if let Some(old) = writer {
            let is_successor = newest.0 == old.0 + 1 && self.is_reachable(newest);
            self.managed.outages.looks += 1;
            if !(self.is_storage_well() && (newest == old || is_successor)) {
                self.managed.outages.writer = None;
            } else if looks > OUTAGE_LOOKS_MAX {
                self.fail(format!("failover: no writer {looks} looks after {old}"));
            }
        }
    }

    fn is_storage_well(&self) -> bool {
        let lasts = self
            .ends
            .values()
            .any(|end| !matches!(end, End::Isolation(_)));
        !lasts
            && self
                .harmed
                .union(self.presence().mute)
                .union(self.hanging())
                .is_empty()
    }
}
