//! Chooses the leader of each group commit (a round), and passes the leadership on.

use std::time::Duration;

use aurora_os::sync::atomic::{AtomicBool, Ordering};
use aurora_os::sync::{Instant, planted};
use aurora_os::util::waiters::Parker;
use aurora_proto::Volume;
use aurora_store::{LogError, Shortage};

use super::{ClusterVolume, Failure, INTERRUPT_EVERY};

/// The log thread's wait while no event loop awaits a commit. A new waiter wakes it.
const IDLE_WAIT: Duration = Duration::from_secs(5);

impl ClusterVolume {
    /// The body of the log thread: leads group commits on behalf of event loops, which cannot block to lead their own.
    pub fn run_log_thread(&self, stop: &AtomicBool) {
        let parker = Parker::current();
        *self.log_thread.lock() = Some(parker.clone());
        while !stop.load(Ordering::Acquire) {
            if !self.completions.is_waiting() {
                parker.park(IDLE_WAIT);
                continue;
            }
            if self.failure().is_some() || self.last_assigned_lsn() <= self.vdl() {
                parker.park(INTERRUPT_EVERY);
                continue;
            }
            let lead = self.lead.lock();
            let sent = self.round();
            drop(lead);
            self.pass_leadership();
            if !sent {
                parker.park(INTERRUPT_EVERY);
            }
        }
    }

    /// Wakes every thread of the volume, so that it checks its stop flag.
    pub fn wake_threads(&self) {
        self.wake_log_thread();
        self.devices().iter().for_each(|device| device.wake());
    }

    /// Wakes the log thread, so that it checks its stop flag.
    pub(super) fn wake_log_thread(&self) {
        if let Some(thread) = self.log_thread.lock().as_ref() {
            thread.wake();
        }
    }

    /// Sends all pending batches without waiting for a quorum. Used at shutdown, and to retry after a full disk.
    pub fn flush_pending(&self) {
        let lead = self.lead.lock();
        self.round();
        drop(lead);
        self.pass_leadership();
    }

    /// Leads one round unless another thread is leading, and returns whether anything was sent. `registered` says
    /// whether the caller is already counted among the waiters.
    pub(super) fn try_lead(&self, registered: bool) -> bool {
        let Some(mut lead) = self.lead.try_lock() else {
            return false;
        };
        let own = usize::from(!registered);
        if self.remote.is_none()
            && let Some((committers, limit)) = lead.before(Instant::now())
        {
            lead.record_arrivals(own + self.waiters.gather(committers - own, limit));
        }
        let began = Instant::now();
        let sent = self.round();
        if sent && self.remote.is_none() {
            lead.after(began, Instant::now(), own + self.waiters.count());
        }
        if planted("woken before the lead is free") {
            self.pass_leadership();
            return sent;
        }
        drop(lead);
        self.pass_leadership();
        sent
    }

    /// Wakes the waiters whose commits are durable, and a new leader if there are unsent records. If a thread failed to
    /// get the leader lock, it had appended its records before that lock was released, so this check sees them. Without
    /// unsent records no leader is woken, or the waiters would keep waking each other.
    pub(super) fn pass_leadership(&self) {
        let pending = self.last_assigned_lsn().0 > self.polled.load(Ordering::Acquire)
            && !(self.remote.is_some() && self.is_round_in_flight());
        let leads = pending || planted("somebody is always woken to lead");
        self.waiters.advance(self.vdl(), leads);
    }

    /// Sends every pending batch to every device. With one device, its acknowledgements have been applied when this
    /// returns.
    fn round(&self) -> bool {
        // A read-only volume sends nothing, even if a caller appended without checking.
        if self.is_read_only() {
            return false;
        }
        if let Some(remote) = &self.remote {
            return self.send_round(&**remote);
        }
        let devices = self.devices();
        let mut batches = Vec::new();
        // The recipients of each batch, needed only if there are several devices.
        let mut recipients = Vec::new();
        {
            let mut writer = self.writer.lock();
            while let Some(batch) = writer.poll_send() {
                if devices.len() > 1 {
                    recipients.push(writer.recipients(batch.pg));
                }
                batches.push(batch);
            }
            self.meter.sent(&batches, writer.last_assigned_lsn());
            self.polled
                .fetch_max(writer.last_assigned_lsn().0, Ordering::AcqRel);
        }
        match &*devices {
            [only] if batches.is_empty() && !only.has_held() => false,
            [only] => match self.write(only, &batches) {
                Err(LogError::Full { path, source, .. }) => {
                    let shortage = Shortage::of(&source);
                    self.fail(Failure::DiskFull { path, shortage });
                    false
                }
                _ => true,
            },
            devices => {
                let vdl = self.vdl();
                for device in devices {
                    let nodes = device.nodes();
                    let for_device = recipients.iter().zip(&batches);
                    let for_device =
                        for_device.filter(|(of, _)| !of.intersection(nodes).is_empty());
                    device.enqueue(for_device.map(|(_, batch)| batch.clone()), vdl);
                }
                !batches.is_empty()
            }
        }
    }
}
