//! Instances, endpoints, failover and row lock waits.

use std::sync::Arc;
use std::time::Duration;

use aurora_engine::LockWait;
use aurora_page::Lsn;
use aurora_proto::Volume;

use crate::cluster::Cluster;
use crate::error::Error;
use crate::failover::Failover;
use crate::instance::registry::EndpointRule;
use crate::instance::set::{Choose, ReplicaSpec, unknown_instance};
use crate::instance::{Instance, InstanceSpec};
use crate::telemetry::events::Event;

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
    pub fn instance(&self, name: &str) -> Result<Arc<Instance>, Error> {
        self.parts().instances.find(name)
    }

    /// Adds a replica: an instance with a cache of its own that reads this cluster's storage and follows its writer. It belongs to the
    /// cluster, and is there after the next opening.
    ///
    /// # Errors
    /// [`Error::InvalidOption`] for the sixteenth, for another region, for a name that is taken.
    pub fn add_replica(&self, spec: ReplicaSpec) -> Result<Arc<Instance>, Error> {
        self.check_open()?;
        self.parts().instances.add_replica(spec, true)
    }

    /// Removes a replica, for good. What is open there can still be read.
    ///
    /// # Errors
    /// [`Error::UnknownInstance`]; [`Error::Unavailable`] for the writer.
    pub fn remove_replica(&self, name: &str) -> Result<(), Error> {
        self.check_open()?;
        self.parts().instances.remove_replica(name)
    }

    /// The instance that a connection of the reader endpoint goes to: the replica with the fewest connections that keeps up, or
    /// the writer when there is none.
    pub fn reader(&self) -> Arc<Instance> {
        let parts = self.parts();
        parts.instances.reader(&parts.instances.replicas())
    }

    /// The same among instances of these names; those that are gone are left out.
    ///
    /// # Errors
    /// [`Error::UnknownInstance`] when none of them is left.
    pub fn reader_among(&self, names: &[String]) -> Result<Arc<Instance>, Error> {
        let parts = self.parts();
        let mut among = parts.instances.all();
        among.retain(|instance| names.iter().any(|name| name == instance.name()));
        if among.is_empty() {
            return Err(unknown_instance(&names.join(", "), &parts.instances.all()));
        }
        Ok(parts.instances.reader(&among))
    }

    /// How far an instance is behind: milliseconds and LSNs.
    pub fn lag(&self, instance: &Instance) -> (f64, u64) {
        let parts = self.parts();
        let lsns = parts.volume.vdl().0.saturating_sub(instance.readable().0);
        let lsns = if instance.is_writer() { 0 } else { lsns };
        (parts.instances.lag_us(instance) as f64 / 1000.0, lsns)
    }

    /// Waits until an instance shows everything up to `lsn`.
    ///
    /// # Errors
    /// [`Error::ReplicaLag`] after `limit`, [`Error::InstanceGone`], the volume's failure, [`Error::Interrupted`].
    pub fn wait_shown(
        &self,
        instance: &Instance,
        lsn: Lsn,
        limit: Option<Duration>,
        interrupt: &dyn Fn() -> bool,
    ) -> Result<(), Error> {
        self.check_open()?;
        self.parts().volume.wait(lsn, interrupt)?;
        let vdl = self.vdl();
        if lsn > vdl {
            // It was durable, and a backtrack has left it.
            return Err(Error::lsn_outside(lsn, self.floor(), vdl));
        }
        instance.wait_shown(lsn, limit, interrupt)
    }

    /// The replicas that belong to the cluster, also where it is only read and they do not run.
    pub fn kept_replicas(&self) -> Vec<InstanceSpec> {
        self.parts().instances.registry.replicas()
    }

    /// The custom endpoints that belong to the cluster.
    pub fn endpoints(&self) -> Vec<EndpointRule> {
        self.parts().instances.registry.endpoints()
    }

    /// Has these custom endpoints belong to the cluster, and no others.
    ///
    /// # Errors
    /// [`Error::Closed`].
    pub fn set_endpoints(&self, endpoints: Vec<EndpointRule>) -> Result<(), Error> {
        self.check_open()?;
        self.parts().instances.registry.set_endpoints(endpoints);
        self.parts().instances.persist_registry();
        Ok(())
    }

    /// Waits until the lock has come, for at most `limit`; `None` waits for ever.
    ///
    /// # Errors
    /// `EngineError::LockTimeout`, [`Error::Interrupted`] or [`Error::Closed`]; the place in the queue is given up then.
    pub fn wait_lock(
        &self,
        wait: &LockWait,
        limit: Option<Duration>,
        interrupt: &dyn Fn() -> bool,
    ) -> Result<(), Error> {
        self.check_open()?;
        self.parts().instances.wait_lock(wait, limit, interrupt)
    }

    /// Has `id` appear in [`Cluster::completions`] when the lock has come, or the cluster closes.
    pub fn notify_lock(&self, wait: &LockWait, id: u64) {
        self.parts().instances.notify_lock(wait, id);
    }

    /// Ends a wait of [`Cluster::notify_lock`] that has lasted for `waited`. `Ok` means that the lock has come after all, and
    /// its completion is on the way.
    ///
    /// # Errors
    /// `EngineError::LockTimeout`: the place in the queue is given up, and no completion comes.
    pub fn leave_lock(&self, wait: &LockWait, waited: Duration) -> Result<(), Error> {
        self.parts().instances.leave_lock(wait, waited)
    }

    /// Ends a wait of [`Cluster::notify_lock`] that nobody is interested in any more. If the lock has just come, it stays the
    /// transaction's.
    pub fn forget_lock(&self, wait: &LockWait) {
        self.parts().instances.forget_lock(wait);
    }

    /// How many transactions of this process wait for a lock.
    pub fn lock_waiters(&self) -> usize {
        self.parts().instances.locks.count()
    }

    /// Has another instance write: `to`, or whom policy chooses. Planned, it waits for what is under way and loses nothing; forced,
    /// it asks nobody. Without a replica the writer is made anew.
    ///
    /// # Errors
    /// [`Error::UnknownInstance`], [`Error::InvalidOption`] for the writer itself, [`Error::ReplicaLag`] when the target does not
    /// catch up, the volume's failure, [`Error::Interrupted`]. The old writer goes on then.
    pub fn failover(
        &self,
        to: Option<&str>,
        forced: bool,
        interrupt: &dyn Fn() -> bool,
    ) -> Result<Failover, Error> {
        self.check_open()?;
        self.parts()
            .supervisor
            .request_failover(to, forced, interrupt)
    }

    /// Who is asked which replica becomes the writer; `None` for the built-in rule.
    pub fn set_choose(&self, choose: Option<Choose>) {
        *self.parts().instances.choose.lock() = choose;
    }

    /// What happened, the oldest first.
    pub fn events(&self) -> Vec<Event> {
        self.parts().storage.events.list()
    }
}
