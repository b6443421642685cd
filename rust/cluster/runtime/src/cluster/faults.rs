//! Fault injection.

use std::time::Duration;

use aurora_engine::{Attempt, Commit, Engine};
use aurora_instance::instance::volume::InstanceVolume;
use aurora_os::error::{Error, Result};
use aurora_volume::storage::nodes::NodeName;

use crate::cluster::Cluster;
use crate::failover::crash::CommitCrash;
use crate::faults::corrupt::Corruption;
use crate::faults::{Fault, FaultInfo};

impl Cluster {
    /// The names of the storage nodes.
    pub fn node_names(&self) -> Vec<NodeName> {
        let names = self.parts().storage.names();
        names.into_iter().map(|(_, name)| name).collect()
    }

    /// Injects a fault, which lasts until [`Cluster::end_fault`] or the close.
    ///
    /// # Errors
    /// [`Error::InvalidOption`] for an unknown node, an invalid percentage, or a replica fault that names the writer;
    /// [`Error::UnknownInstance`].
    pub fn start_fault(&self, fault: Fault) -> Result<FaultInfo> {
        self.check_open()?;
        self.parts().faults.start_fault(fault, None)
    }

    /// Starts a fault that ends after `interval` at the latest.
    ///
    /// # Errors
    /// As [`Cluster::start_fault`].
    pub fn start_fault_for(&self, fault: Fault, interval: Duration) -> Result<FaultInfo> {
        self.check_open()?;
        self.parts().faults.start_fault_for(fault, interval)
    }

    /// Validates a fault without starting it.
    ///
    /// # Errors
    /// As [`Cluster::start_fault`].
    pub fn check_fault(&self, fault: &Fault) -> Result<()> {
        self.check_open()?;
        self.parts().faults.targets_of(fault).map(drop)
    }

    /// Ends a fault. Returns false if it has already ended.
    pub fn end_fault(&self, id: u64) -> bool {
        self.parts().faults.end_fault(id)
    }

    /// Ends every fault, including a crash that is armed for the next commit.
    pub fn end_faults(&self) {
        self.parts().end_all_faults();
    }

    /// The active faults.
    pub fn faults(&self) -> Vec<FaultInfo> {
        self.parts().faults.active()
    }

    /// Seeds the random generators of fault injection.
    pub fn seed_faults(&self, seed: u64) {
        self.parts().storage.disk_faults.rng.seed(seed);
        self.parts().volume.fault_link.rng().seed(seed);
    }

    /// Corrupts a random sector of one of a node's layers, after a flush so that a layer exists. Reads fall back to
    /// another copy. The scrub or the first affected read triggers a repair.
    ///
    /// # Errors
    /// [`Error::InvalidOption`] for a node that is unknown or has no layers, or an I/O error.
    pub fn corrupt_page(&self, node: &str) -> Result<Corruption> {
        self.check_open()?;
        self.parts().faults.corrupt_page(node)
    }

    /// Crashes the writer. Open transactions must restart, commits in flight have an unknown outcome, and another
    /// instance takes over after the detection time.
    ///
    /// # Errors
    /// Any failure that prevents the recovery, such as a full disk. Commits then continue.
    pub fn crash_writer(&self) -> Result<()> {
        self.check_open()?;
        self.check_writable()?;
        self.parts().supervisor.crash_writer("on request")
    }

    /// Arms a writer crash for the next transaction's commit. Returns its id for [`Cluster::cancel_armed_crash`], or
    /// `None` if a commit has already triggered an earlier crash that is still pending.
    ///
    /// # Errors
    /// [`Error::Closed`], [`Error::ReadOnly`].
    pub fn crash_writer_at_commit(&self, crash: CommitCrash) -> Result<Option<u64>> {
        self.check_open()?;
        self.check_writable()?;
        self.parts().supervisor.crash_writer_at_commit(crash)
    }

    /// Cancels the armed crash with this id, unless a commit has already triggered it.
    pub fn cancel_armed_crash(&self, crash_id: u64) {
        self.parts().supervisor.cancel_armed_crash(crash_id);
    }

    /// Whether an injected writer crash is armed for the next commit.
    pub fn crash_is_armed(&self) -> bool {
        self.parts().supervisor.crash_is_armed()
    }

    /// Crashes a replica. It is restarted after the detection time.
    ///
    /// # Errors
    /// [`Error::UnknownInstance`]; [`Error::InvalidOption`] for the writer.
    pub fn crash_replica(&self, name: &str) -> Result<()> {
        self.check_open()?;
        let instance = self.instance(name)?;
        if instance.id == self.writer().id {
            let got = format!("{name}, which is the writer");
            return Err(Error::invalid("name", "a replica", got));
        }
        // Record the event first, so that it precedes the restart's.
        let events = &self.parts().storage.events;
        events.note("replica crashed", name, None, None);
        instance.crash();
        Ok(())
    }

    /// Runs a transaction's commit step. All such commits pass through here, so that they can trigger an armed crash.
    #[inline]
    pub fn committing(
        &self,
        engine: &Engine<InstanceVolume>,
        commit: impl FnOnce(&Engine<InstanceVolume>) -> Attempt<Commit>,
    ) -> Attempt<Commit> {
        self.parts().supervisor.committing(engine, commit)
    }
}
