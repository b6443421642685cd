//! The control thread: detects unresponsive instances and nodes.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use aurora_control::Detector;
use aurora_instance::instance::Instance;
use aurora_os::error::Result;
use aurora_os::util::clock::signed_micros;

use crate::failover::{Cause, Supervisor};

/// The number of heartbeat checks within one failure detection time. `CHECK_INTERVAL_MAX` caps their interval.
const CHECKS_PER_DETECTION: u32 = 10;
const CHECK_INTERVAL_MAX: Duration = Duration::from_millis(100);

impl Supervisor {
    /// The body of the control thread: monitors instances and nodes until the cluster is closed.
    pub(crate) fn control(&self) {
        let detection = self.storage.options.detection;
        let check_interval =
            (detection / CHECKS_PER_DETECTION).clamp(Duration::from_millis(1), CHECK_INTERVAL_MAX);
        let mut detector = Detector::new(signed_micros(detection));
        let begun = Instant::now();
        let mut was_idle = false;
        self.control.run(|| {
            if self.storage.is_closed() {
                return None;
            }
            let now_us = signed_micros(begun.elapsed());
            let listened_us = detector.begin_round(now_us, 2 * signed_micros(check_interval));
            self.repair
                .check_nodes(Duration::from_micros(listened_us.unsigned_abs()));
            self.volume.watch_outage();
            self.volume.meter.sample(self.volume.meter.age());
            self.crash_if_due();
            if (self.storage.background.recover_soon).swap(false, Ordering::Relaxed)
                && self.volume.lacks_quorum()
            {
                // Ignore the result, which `crash_writer` records in the event log.
                let _ = self.crash_writer("to rebuild a write quorum");
            }
            self.check_instances(&mut detector, now_us);
            let is_idle = self.storage.is_idle();
            if std::mem::replace(&mut was_idle, is_idle) && !is_idle {
                self.storage.background.wake();
            }
            Some(check_interval)
        });
    }

    fn check_instances(&self, detector: &mut Detector, now_us: i64) {
        if self.storage.read_only.is_some() {
            return;
        }
        let mut check = |it: &Instance| detector.check(it.name(), !it.is_crashed(), now_us);
        let writer = self.instances.writer();
        if let Some(silence_us) = check(&writer) {
            let cause = Cause {
                text: &format!(
                    "{} was unresponsive for {} ms",
                    writer.name(),
                    silence_us / 1000
                ),
                forced: true,
                downtime: Duration::from_micros(silence_us.unsigned_abs()),
                unresponsive_writer: Some(writer.id),
            };
            let _ = self.failover(None, cause, &|| self.storage.is_closed());
        }
        for replica in self.instances.replicas() {
            if check(&replica).is_some()
                && let Err(error) = self.restart_replica(&replica)
            {
                self.storage
                    .note_event("restart failed", replica.name(), error);
            }
        }
    }

    /// Restarts a crashed replica.
    fn restart_replica(&self, replica: &Arc<Instance>) -> Result<()> {
        let _changing = self.instances.changing.lock();
        if self.storage.is_closed() || replica.is_removed() {
            return Ok(());
        }
        let begun = Instant::now();
        self.instances.restart_as_replica(replica)?;
        let events = &self.storage.events;
        events.note(
            "replica restarted",
            replica.name(),
            None,
            Some(begun.elapsed()),
        );
        Ok(())
    }
}
