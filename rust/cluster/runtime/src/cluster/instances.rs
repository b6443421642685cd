//! Instances, endpoints, failover and row lock waits.

use std::sync::Arc;
use std::time::Duration;

use aurora_engine::LockWait;
use aurora_instance::instance::registry::EndpointRule;
use aurora_instance::instance::set::{ReplicaSpec, WriterChooser, unknown_instance};
use aurora_instance::instance::{Instance, InstanceSpec};
use aurora_os::error::{Error, Result};
use aurora_os::util::clock::wall_us;
use aurora_page::Lsn;
use aurora_proto::Volume;
use aurora_volume::telemetry::events::Event;

use crate::cluster::Cluster;
use crate::failover::Failover;

impl Cluster {
    /// The instance that writes.
    pub fn writer(&self) -> Arc<Instance> {
        self.parts().instances.writer()
    }

    /// All instances, the writer first.
    pub fn instances(&self) -> Vec<Arc<Instance>> {
        self.parts().instances.all()
    }

    /// The instance of this name.
    ///
    /// # Errors
    /// [`Error::UnknownInstance`].
    pub fn instance(&self, name: &str) -> Result<Arc<Instance>> {
        self.parts().instances.find(name)
    }

    /// Adds a replica: an instance with its own cache that reads this cluster's storage and follows its writer. It
    /// persists across reopens.
    ///
    /// # Errors
    /// [`Error::InvalidOption`] for a sixteenth replica, another region, or a name in use.
    pub fn add_replica(&self, spec: ReplicaSpec) -> Result<Arc<Instance>> {
        self.check_open()?;
        self.parts().instances.add_replica(spec, true)
    }

    /// Removes a replica permanently. Read-only snapshots (views) that are already open on it remain usable.
    ///
    /// # Errors
    /// [`Error::UnknownInstance`]; [`Error::Unavailable`] for the writer.
    pub fn remove_replica(&self, name: &str) -> Result<()> {
        self.check_open()?;
        self.parts().instances.remove_replica(name)
    }

    /// Picks the instance for a new connection to the reader endpoint. Among the replicas that are not lagging, it is
    /// the one with the fewest connections. If there is none, it is the writer.
    pub fn reader(&self) -> Arc<Instance> {
        let parts = self.parts();
        parts.instances.reader(&parts.instances.replicas())
    }

    /// Like [`Cluster::reader`], among the named instances that still exist.
    ///
    /// # Errors
    /// [`Error::UnknownInstance`] when none of them is left.
    pub fn reader_among(&self, names: &[String]) -> Result<Arc<Instance>> {
        let parts = self.parts();
        let mut among = parts.instances.all();
        among.retain(|instance| names.iter().any(|name| name == instance.name()));
        if among.is_empty() {
            return Err(unknown_instance(&names.join(", "), &parts.instances.all()));
        }
        Ok(parts.instances.reader(&among))
    }

    /// Returns an instance's replication lag, both in milliseconds and in LSNs.
    pub fn lag(&self, instance: &Instance) -> (f64, u64) {
        let parts = self.parts();
        let lsns = parts.volume.vdl().0.saturating_sub(instance.readable().0);
        let lsns = if instance.is_writer() { 0 } else { lsns };
        (instance.link_lag_us(wall_us()) as f64 / 1000.0, lsns)
    }

    /// Waits until everything up to `lsn` is visible on an instance.
    ///
    /// # Errors
    /// [`Error::ReplicaLag`] after `limit`, [`Error::InstanceGone`], the volume's failure, [`Error::Interrupted`].
    pub fn wait_until_visible(
        &self,
        instance: &Instance,
        lsn: Lsn,
        limit: Option<Duration>,
        interrupt: &dyn Fn() -> bool,
    ) -> Result<()> {
        self.check_open()?;
        self.parts().volume.wait(lsn, interrupt)?;
        let vdl = self.vdl();
        if lsn > vdl {
            // The LSN was durable, but a backtrack has abandoned it.
            return Err(Error::lsn_outside(lsn, self.floor(), vdl));
        }
        instance.wait_until_visible(lsn, limit, interrupt)
    }

    /// The cluster's persistent replicas. They are listed even if the cluster was opened read-only, which does not
    /// start them.
    pub fn persistent_replicas(&self) -> Vec<InstanceSpec> {
        self.parts().instances.registry.replicas()
    }

    /// The custom endpoints that belong to the cluster.
    pub fn endpoints(&self) -> Vec<EndpointRule> {
        self.parts().instances.registry.endpoints()
    }

    /// Replaces the cluster's custom endpoints.
    ///
    /// # Errors
    /// [`Error::Closed`].
    pub fn set_endpoints(&self, endpoints: Vec<EndpointRule>) -> Result<()> {
        self.check_open()?;
        self.parts().instances.registry.set_endpoints(endpoints);
        self.parts().instances.persist_registry();
        Ok(())
    }

    /// Waits until the lock is granted. A `limit` of `None` means no timeout.
    ///
    /// # Errors
    /// `EngineError::LockTimeout`, [`Error::Interrupted`] or [`Error::Closed`]. The transaction then leaves the lock's
    /// queue.
    pub fn wait_lock(
        &self,
        wait: &LockWait,
        limit: Option<Duration>,
        interrupt: &dyn Fn() -> bool,
    ) -> Result<()> {
        self.check_open()?;
        self.parts().instances.wait_lock(wait, limit, interrupt)
    }

    /// Posts `id` to [`Cluster::completions`] when the lock is granted or the cluster closes.
    pub fn notify_lock(&self, wait: &LockWait, id: u64) {
        self.parts().instances.notify_lock(wait, id);
    }

    /// Ends a wait that [`Cluster::notify_lock`] registered, because it has timed out. `waited` is the elapsed time to
    /// report in the error. `Ok` means that the lock was granted after all, and its completion will arrive.
    ///
    /// # Errors
    /// `EngineError::LockTimeout`: the transaction has left the queue, and gets no completion.
    pub fn cancel_lock_wait(&self, wait: &LockWait, waited: Duration) -> Result<()> {
        self.parts().instances.cancel_lock_wait(wait, waited)
    }

    /// Cancels a wait that [`Cluster::notify_lock`] registered. If the lock was just granted, the transaction keeps it.
    pub fn abandon_lock_wait(&self, wait: &LockWait) {
        self.parts().instances.abandon_lock_wait(wait);
    }

    /// How many transactions of this process wait for a lock.
    pub fn lock_waiters(&self) -> usize {
        self.parts().instances.locks.count()
    }

    /// Promotes `to`, or the replica that the policy chooses. A planned failover waits for running work and loses
    /// nothing. A forced one fences the old writer. Without a replica, the writer is restarted.
    ///
    /// # Errors
    /// [`Error::UnknownInstance`], [`Error::InvalidOption`] for the writer itself, [`Error::ReplicaLag`] when the
    /// target does not catch up, the volume's failure, [`Error::Interrupted`]. After an error, the old writer stays in
    /// service.
    pub fn failover(
        &self,
        to: Option<&str>,
        forced: bool,
        interrupt: &dyn Fn() -> bool,
    ) -> Result<Failover> {
        self.check_open()?;
        self.parts()
            .supervisor
            .request_failover(to, forced, interrupt)
    }

    /// Sets the hook that picks the next writer. `None` selects the built-in rule.
    pub fn set_writer_chooser(&self, choose: Option<WriterChooser>) {
        *self.parts().instances.choose.lock() = choose;
    }

    /// The recent events, oldest first.
    pub fn events(&self) -> Vec<Event> {
        self.parts().storage.events.list()
    }
}
