//! Fault injection.

use std::time::Duration;

use aurora_engine::{Attempt, Commit, Engine};

use crate::cluster::Cluster;
use crate::error::Error;
use crate::failover::crash::CommitCrash;
use crate::faults::corrupt::Corruption;
use crate::faults::{Fault, FaultInfo};
use crate::instance::volume::InstanceVolume;
use crate::storage::nodes::NodeName;

impl Cluster {
    /// How the storage nodes are called.
    pub fn node_names(&self) -> Vec<NodeName> {
        let names = self.parts().storage.names();
        names.into_iter().map(|(_, name)| name).collect()
    }

    /// Has something break, until [`Cluster::end_fault`] or the cluster is closed.
    ///
    /// # Errors
    /// [`Error::InvalidOption`] for a node that is not there, a share that is none, the writer where a replica is meant;
    /// [`Error::UnknownInstance`].
    pub fn start_fault(&self, fault: Fault) -> Result<FaultInfo, Error> {
        self.check_open()?;
        self.parts().faults.start_fault(fault, None)
    }

    /// Starts a fault that ends after `interval` at the latest.
    ///
    /// # Errors
    /// As [`Cluster::start_fault`].
    pub fn start_fault_for(&self, fault: Fault, interval: Duration) -> Result<FaultInfo, Error> {
        self.check_open()?;
        self.parts().faults.start_fault_for(fault, interval)
    }

    /// Whether [`Cluster::start_fault`] would take this one.
    ///
    /// # Errors
    /// As [`Cluster::start_fault`].
    pub fn check_fault(&self, fault: &Fault) -> Result<(), Error> {
        self.check_open()?;
        self.parts().faults.meant_by(fault).map(drop)
    }

    /// Has it work again; false when it does already.
    pub fn end_fault(&self, id: u64) -> bool {
        self.parts().faults.end_fault(id)
    }

    /// Ends every fault, also a crash that waits for a commit.
    pub fn end_faults(&self) {
        self.parts().end_all_faults();
    }

    /// The faults that are on.
    pub fn faults(&self) -> Vec<FaultInfo> {
        self.parts().faults.active()
    }

    /// Has all dice of the faults fall from a seed on.
    pub fn seed_faults(&self, seed: u64) {
        self.parts().storage.disk_faults.rng.seed(seed);
        self.parts().volume.fault_link.rng().seed(seed);
    }

    /// Spoils a sector of a layer on a node's disk, drawn by the faults' dice. What is in memory is put into layers first, so that
    /// there is one. Reads go to another copy; scrub, or the first read that comes upon it, has it rebuilt from one.
    ///
    /// # Errors
    /// [`Error::InvalidOption`] for a node that is not there or has nothing on disk; what the disk says.
    pub fn corrupt_page(&self, node: &str) -> Result<Corruption, Error> {
        self.check_open()?;
        self.parts().faults.corrupt_page(node)
    }

    /// Ends the writer as a crash would: transactions that are open must begin again, commits under way have an unknown outcome, and
    /// another instance takes over after the detection time.
    ///
    /// # Errors
    /// What keeps the crash from being recovered from, such as a full disk: commits go on then.
    pub fn crash_writer(&self) -> Result<(), Error> {
        self.check_open()?;
        self.check_writable()?;
        self.parts().supervisor.crash_writer("on request")
    }

    /// The same during the next commit of a transaction. Gives the number by which [`Cluster::call_off_crash`] knows it; none where
    /// another such crash is on its way already.
    ///
    /// # Errors
    /// [`Error::Closed`], [`Error::ReadOnly`].
    pub fn crash_writer_at_commit(&self, crash: CommitCrash) -> Result<Option<u64>, Error> {
        self.check_open()?;
        self.check_writable()?;
        self.parts().supervisor.crash_writer_at_commit(crash)
    }

    /// Has the crash not come that waits for a commit, if it is the one of this number. One that a commit has met comes.
    pub fn call_off_crash(&self, number: u64) {
        self.parts().supervisor.call_off_crash(number);
    }

    /// Whether a crash waits for the next commit.
    pub fn crash_is_armed(&self) -> bool {
        self.parts().supervisor.crash_is_armed()
    }

    /// Ends an instance that is no writer as a crash would; it is made anew after the detection time.
    ///
    /// # Errors
    /// [`Error::UnknownInstance`]; [`Error::InvalidOption`] for the writer.
    pub fn crash_replica(&self, name: &str) -> Result<(), Error> {
        self.check_open()?;
        let instance = self.instance(name)?;
        if instance.id == self.writer().id {
            let got = format!("{name}, which is the writer");
            return Err(Error::invalid("name", "a replica", got));
        }
        // First: it is made anew by whoever finds it silent.
        let events = &self.parts().storage.events;
        events.note("replica crashed", name, None, None);
        instance.crash();
        Ok(())
    }

    /// Numbers a transaction's commit: where every such commit passes.
    #[inline]
    pub fn committing(
        &self,
        engine: &Engine<InstanceVolume>,
        commit: impl FnOnce(&Engine<InstanceVolume>) -> Attempt<Commit>,
    ) -> Attempt<Commit> {
        self.parts().supervisor.committing(engine, commit)
    }
}
