//! The administration of a cluster, as calls to its owner. Each is the `Cluster` method of the same name.

use std::time::Duration;

use aurora_page::{Lsn, ObjectId};
use aurora_runtime as runtime;
use aurora_runtime::{
    BackupOptions, CommitCrash, EncryptionKey, Fault, NodePlacement, OpenOptions, TableChecksum,
    Target,
};

use crate::call::{Outcome, OwnerCall, owner_calls};
use crate::database::Database;
use crate::error::Result;
use crate::step::Waiter;

owner_calls! {
    /// The status. In shared mode its instances are the cluster's processes.
    Status Status {} -> runtime::Status = |at| {
        let mut status = at.cluster.status();
        if let Some(members) = at.served.and_then(|served| served.members()) {
            status.instances = members;
        }
        status
    };
    /// Why the nodes cannot take a commit.
    Read QuorumFault {} -> Option<String> = |at| at.cluster.quorum_fault();
    /// The event log.
    Status Events {} -> Vec<runtime::Event> = |at| at.cluster.events();
    /// The volume's recent activity.
    Read Activity { period: Duration } -> runtime::Activity = |at| at.cluster.activity(period);
    /// The counters of parallel query.
    Read PqStatus {} -> runtime::PqStatus = |at| at.cluster.pq_status();
    /// The holders of the locks of these tables, and all transactions that wait for a lock.
    Read LockEntries { tables: Vec<String> } -> Vec<aurora_engine::LockEntry> =
        |at| at.cluster.run(at.interrupt, |engine| Ok(engine.lock_entries(&tables)))?;
    /// The stored replicas.
    Read KeptReplicas {} -> Vec<runtime::InstanceSpec> = |at| at.cluster.persistent_replicas();
    /// Starts a hand-over of a shared cluster.
    Act HandOver { to: Option<String> } -> () = |at| at.served.map_or(Ok(()), |served| served.hand_over(to.as_deref()))?;

    /// The lowest LSN that can be read.
    Read Floor {} -> Lsn = |at| at.cluster.floor();
    /// The last commit at or before a time.
    Read LsnAt { time_us: i64 } -> Lsn = |at| at.cluster.lsn_at(time_us)?;
    /// The end of the newest commit up to an LSN.
    Read Whole { lsn: Lsn } -> Lsn = |at| at.cluster.whole(lsn, at.interrupt)?;
    /// Fails unless a view can begin at an LSN.
    Read CheckReadable { lsn: Lsn } -> () = |at| drop(at.cluster.begin_at(lsn, at.interrupt)?);
    /// The LSN and time of a point in time.
    Read Find { target: Target } -> (Lsn, i64) = |at| at.cluster.find(&target)?;
    /// Keys that split a table as it was at an LSN.
    Read SplitKeys { table: ObjectId, lsn: Lsn, parts: usize } -> Vec<Vec<u8>> = |at| {
        at.cluster.wait_durable(lsn, at.interrupt)?;
        let tables = at.cluster.run(at.interrupt, |engine| engine.tables(lsn))?;
        let found = tables.iter().find(|found| found.id == table);
        let keys = found.map(|table| at.cluster.split_keys(table, lsn, parts, at.interrupt));
        keys.transpose()?.into_iter().flatten().map(|key| key.into_vec()).collect()
    };
    /// Rewinds the cluster.
    Write Backtrack { to: Target, use_earliest: bool } -> runtime::Backtracked =
        |at| at.cluster.backtrack(&to, use_earliest, at.interrupt)?;
    /// How far a backtrack can go.
    Read BacktrackWindow {} -> runtime::Window = |at| at.cluster.backtrack_window()?;
    /// Sets that.
    Write SetBacktrackWindow { window: Duration } -> () = |at| at.cluster.set_backtrack_window(window)?;
    /// Lists the timelines that backtracks have left.
    Read AbandonedTimelines {} -> Vec<runtime::AbandonedTimeline> = |at| at.cluster.abandoned_timelines()?;
    /// Takes a snapshot.
    Write Snapshot { name: String } -> runtime::SnapshotInfo = |at| at.cluster.snapshot(&name)?;
    /// Lists the snapshots.
    Read Snapshots {} -> Vec<runtime::SnapshotInfo> = |at| at.cluster.snapshots()?;
    /// Deletes a snapshot.
    Write DeleteSnapshot { name: String } -> () = |at| at.cluster.delete_snapshot(&name)?;
    /// Creates a clone in a directory, and closes it.
    Act CloneTo { path: std::path::PathBuf, private: bool, target: Option<Target>, region: Option<String>, key: Option<EncryptionKey> } -> () = |at| {
        let options = OpenOptions { private, region, encryption: key.into(), ..OpenOptions::at(path) };
        at.cluster.clone_unless(options, target.as_ref(), at.interrupt)?.close()?
    };
    /// The same on storage servers. The owner of a distributed cluster uses its own certificates.
    Act CloneToUrl { url: String, tls: std::path::PathBuf, target: Option<Target>, region: Option<String>, key: Option<EncryptionKey> } -> () = |at| {
        let tls = at.cluster.remote_options().map_or(tls, |own| own.tls.clone());
        let remote = Some(runtime::RemoteOptions::at(url.clone(), tls));
        let options = OpenOptions { remote, region, encryption: key.into(), ..OpenOptions::at(url) };
        at.cluster.clone_unless(options, target.as_ref(), at.interrupt)?.close()?
    };

    /// Wraps the data key with a new key.
    Write ChangeEncryptionKey { key: EncryptionKey } -> () = |at| at.cluster.change_encryption_key(&key)?;

    /// Adds a storage node.
    Write AddNode { place: NodePlacement } -> u16 = |at| at.cluster.add_node(&place)?.0;
    /// Drains a storage node.
    Write DrainNode { node: String, undo: bool } -> () = |at| at.cluster.drain_node(&node, undo)?;
    /// Removes a storage node.
    Write RemoveNode { node: String } -> () = |at| at.cluster.remove_node(&node)?;

    /// The status of the backup.
    Status BackupStatus {} -> Option<runtime::BackupStatus> = |at| at.cluster.backup_status();
    /// Waits for the first upload round.
    Read BackupAwaitStart {} -> bool = |at| at.cluster.backup_await_start(at.interrupt)?;
    /// Waits until a commit can be restored.
    Read BackupWait { lsn: Option<Lsn>, limit: Duration } -> Lsn = |at| at.cluster.backup_wait(lsn, limit, at.interrupt)?;
    /// Takes a base backup.
    Write BackupBase { limit: Duration } -> Lsn = |at| at.cluster.backup_base(limit, at.interrupt)?;
    /// Confirms the cluster as the writer of its backup location.
    Write BackupConfirm {} -> () = |at| at.cluster.backup_confirm(at.interrupt)?;
    /// Stores the digests of a snapshot's tables.
    Write RecordTables { snapshot: String, tables: Vec<TableChecksum> } -> () = |at| at.cluster.record_tables(&snapshot, tables)?;
    /// Copies a snapshot to another backup.
    Act CopySnapshot { name: String, to: BackupOptions, limit: Duration } -> runtime::RestorePlan =
        |at| at.cluster.copy_snapshot(&name, &to, limit, &|_| (at.interrupt)())?;
    /// Logs the result of a restore drill.
    Act NoteDrill { held: bool, detail: String, took: Duration } -> () = |at| at.cluster.record_restore_drill(held, detail, took)?;
    /// The progress of a lazy restore.
    Status RestoreStatus {} -> Option<runtime::RestoreStatus> = |at| at.cluster.restore_status();
    /// Waits until a lazy restore is complete.
    Read RestoreWait { limit: Option<Duration> } -> () = |at| at.cluster.restore_wait(limit, at.interrupt)?;

    /// The names of the storage nodes.
    Read NodeNames {} -> Vec<runtime::NodeName> = |at| at.cluster.node_names();
    /// Starts a fault.
    Write StartFault { fault: Fault } -> runtime::FaultInfo = |at| at.cluster.start_fault(fault)?;
    /// Starts a fault that ends by itself.
    Write StartFaultFor { fault: Fault, interval: Duration } -> runtime::FaultInfo = |at| at.cluster.start_fault_for(fault, interval)?;
    /// Validates a fault.
    Read CheckFault { fault: Fault } -> () = |at| at.cluster.check_fault(&fault)?;
    /// Ends a fault.
    Status EndFault { id: u64 } -> bool = |at| at.cluster.end_fault(id);
    /// Ends all faults.
    Status EndFaults {} -> () = |at| at.cluster.end_faults();
    /// The active faults.
    Status Faults {} -> Vec<runtime::FaultInfo> = |at| at.cluster.faults();
    /// Seeds the faults' random numbers.
    Write SeedFaults { seed: u64 } -> () = |at| at.cluster.seed_faults(seed);
    /// Corrupts a sector.
    Write CorruptPage { node: String } -> runtime::Corruption = |at| at.cluster.corrupt_page(&node)?;
    /// Crashes the writer now, or at the next commit.
    Write CrashWriter { at_commit: Option<CommitCrash> } -> Option<u64> = |at| match at_commit {
        None => at.cluster.crash_writer().map(|()| None)?,
        Some(crash) => at.cluster.crash_writer_at_commit(crash)?,
    };
    /// Whether a crash waits for the next commit.
    Status CrashIsArmed {} -> bool = |at| at.cluster.crash_is_armed();
    /// Cancels that crash.
    Status CallOffCrash { number: u64 } -> () = |at| at.cluster.cancel_armed_crash(number);
}

impl Database {
    /// Has another process of a shared cluster take over: the one named `to`, or the first in the order of promotion.
    pub(crate) fn hand_over(
        &self,
        waiter: impl Waiter,
        to: Option<String>,
    ) -> Result<runtime::Failover> {
        let member = self.cluster()?.member().ok_or(runtime::Error::Closed)?;
        waiter.block(|interrupt| {
            let start = || {
                member
                    .call::<Outcome<()>>(&(HandOver::NAME, HandOver { to }), false, interrupt)
                    .map(drop)
            };
            member.failover(start, interrupt)
        })
    }
}
