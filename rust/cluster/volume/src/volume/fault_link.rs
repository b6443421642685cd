//! Injects faults into the links between the writer and the nodes in this process: drops and delays batches, and
//! reports each link's state.
//!
//! Delayed batches wait here for a delivery thread. Without a fault a batch costs one atomic load.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::{Builder, JoinHandle};
use std::time::{Duration, Instant};

use aurora_os::error::{Error, Result};
use aurora_os::util::rng::Rng;
use aurora_os::util::waiters::Parker;
use aurora_proto::NodeId;
use aurora_redo::PgBatch;
use parking_lot::Mutex;

use crate::node::Node;
use crate::node::condition::Condition;
use crate::volume::ClusterVolume;
use crate::volume::log_device::device_of;

/// How often the delivery thread checks its stop flag.
const STOP_POLL_INTERVAL: Duration = Duration::from_millis(50);
/// The maximum number of delayed batches. Beyond it, those due first are dropped, and gossip fills the gap.
const DELAYED_MAX: usize = 4096;

type DelayedBatches = BTreeMap<(Instant, u64), (NodeId, Arc<PgBatch>)>;

/// The injected faults of each link, and the queue of delayed batches.
#[derive(Default)]
pub struct FaultLink {
    conditions: Mutex<BTreeMap<NodeId, Condition>>,
    rng: Rng,
    delay_queue: Mutex<(u64, DelayedBatches)>,
    has_thread: AtomicBool,
    parker: Mutex<Option<Arc<Parker>>>,
    thread: Mutex<Option<JoinHandle<()>>>,
}

impl FaultLink {
    /// Sets the injected faults of the link to a node.
    pub fn set(&self, node: &Node, condition: Condition) {
        self.conditions.lock().insert(node.id(), condition);
        node.reach.set_link(condition.of_link());
    }

    /// Returns whether a batch should be delivered to a node now. If not, the batch is dropped, or queued for delayed
    /// delivery.
    #[inline]
    pub(super) fn should_deliver_now(&self, node: &Node, batch: &Arc<PgBatch>) -> bool {
        node.reach.is_fault_free() || self.should_deliver_despite_fault(node, batch)
    }

    #[cold]
    fn should_deliver_despite_fault(&self, node: &Node, batch: &Arc<PgBatch>) -> bool {
        let condition = self.condition(node);
        if !node.reach.takes_batches() || self.rng.percent(condition.percent) {
            return false;
        }
        let late = condition.delay.and_then(|delay| self.rng.delay(delay));
        late.map(|after| self.queue_delayed(node.id(), batch.clone(), after))
            .is_none()
    }

    fn condition(&self, node: &Node) -> Condition {
        let conditions = self.conditions.lock();
        conditions.get(&node.id()).copied().unwrap_or_default()
    }

    /// The random generator that decides losses and delays.
    pub fn rng(&self) -> &Rng {
        &self.rng
    }

    /// Queues a batch for delayed delivery.
    fn queue_delayed(&self, node: NodeId, batch: Arc<PgBatch>, after: Duration) {
        {
            let (sequence, due) = &mut *self.delay_queue.lock();
            *sequence += 1;
            due.insert((Instant::now() + after, *sequence), (node, batch));
            if due.len() > DELAYED_MAX {
                due.pop_first();
            }
        }
        if let Some(parker) = self.parker.lock().as_ref() {
            parker.wake();
        }
    }

    /// Whether any batch is queued for a node.
    fn has_delayed(&self, node: NodeId) -> bool {
        let due = &self.delay_queue.lock().1;
        due.values().any(|(to, _)| *to == node)
    }

    /// Takes the batches that are due, or else returns how long to wait.
    fn take_due(&self) -> Result<Vec<(NodeId, Arc<PgBatch>)>, Duration> {
        let due = &mut self.delay_queue.lock().1;
        let now = Instant::now();
        let mut ready = Vec::new();
        while let Some(first) = due.first_entry().filter(|first| first.key().0 <= now) {
            ready.push(first.remove());
        }
        if !ready.is_empty() {
            return Ok(ready);
        }
        let next = due.keys().next();
        Err(next.map_or(STOP_POLL_INTERVAL, |(at, _)| *at - now))
    }

    /// Joins the delivery thread after the cluster was marked as closed.
    pub fn join(&self) {
        if let Some(thread) = self.thread.lock().take() {
            // Ignore a thread's panic, which was already printed to standard error.
            let _ = thread.join();
        }
    }
}

impl ClusterVolume {
    /// Resends the batches that a node has missed. Returns whether any were sent.
    pub fn send_missed(&self, node: &Node) -> bool {
        let link = &self.fault_link;
        let Condition { percent, delay, .. } = link.condition(node);
        // Do not resend while delayed batches are still queued.
        if percent > 0 && link.rng.percent(percent)
            || delay.is_some() && link.has_delayed(node.id())
        {
            return false;
        }
        let missed = self.missed(node);
        match delay {
            _ if missed.is_empty() => return false,
            None => self.deliver(node, &missed),
            Some(delay) => {
                for batch in missed {
                    link.queue_delayed(node.id(), batch, link.rng.delay(delay).unwrap_or_default());
                }
            }
        }
        true
    }

    /// Delivers batches to one node. Errors are ignored because `write_to` has already handled them: if the disk is
    /// full, it keeps the batches in memory for a retry, and otherwise it marks the device's WALs as failed.
    fn deliver(&self, node: &Node, batches: &[Arc<PgBatch>]) {
        if let Some(device) = device_of(&self.devices(), node.id()) {
            let _ = self.write_to(device, batches, Some(node.id()));
        }
    }

    /// Starts the delivery thread, unless it is running.
    pub fn start_delayed_delivery(
        self: &Arc<Self>,
        is_closed: impl Fn() -> bool + Send + 'static,
    ) -> Result<()> {
        let late = &self.fault_link;
        if late.has_thread.swap(true, Ordering::AcqRel) {
            return Ok(());
        }
        let volume = self.clone();
        let started = Builder::new()
            .name("aurora-late".into())
            .spawn(move || volume.deliver_delayed(is_closed));
        match started {
            Ok(thread) => {
                *late.thread.lock() = Some(thread);
                Ok(())
            }
            Err(source) => {
                late.has_thread.store(false, Ordering::Release);
                Err(Error::io("aurora-late".as_ref(), source))
            }
        }
    }

    fn deliver_delayed(&self, is_closed: impl Fn() -> bool) {
        let (parker, late) = (Parker::current(), &self.fault_link);
        *late.parker.lock() = Some(parker.clone());
        while !is_closed() {
            match late.take_due() {
                Ok(ready) => {
                    for (id, batch) in ready {
                        if let Some(node) = self.node(id) {
                            self.deliver(&node, &[batch]);
                        }
                    }
                    self.wake_waiters();
                }
                Err(wait) => drop(parker.park(wait.min(STOP_POLL_INTERVAL))),
            }
        }
    }
}
