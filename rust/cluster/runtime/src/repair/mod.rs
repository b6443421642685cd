//! Restores redundancy while the cluster is open.
//!
//! A *repair* replaces missing or corrupt data in one copy. A *rebuild* replaces a lost node with an empty one, which
//! is then *hydrated*: filled from its peers. These modules drive the procedures of `aurora_node`, `aurora_coordinator`
//! and `aurora_control`. `docs/design/repair-and-membership.md` has worked examples.

mod backfill;
pub(crate) mod corruption;
pub(crate) mod degraded_quorum;
pub(crate) mod empty_node;
pub(crate) mod exchange;
pub(crate) mod gossip;
pub(crate) mod hung_nodes;
pub(crate) mod hydrate;
mod membership;
pub(crate) mod node_admin;
pub(crate) mod node_rebuild;
pub(crate) mod rebalance;
pub(crate) mod scheduler;
mod set_aside;
pub(crate) mod verify;
mod wal;

use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::time::Instant;

use aurora_coordinator::{MemberChange, RepairQueue};
use aurora_os::error::Result;
use aurora_proto::{Job, NodeId};
use aurora_redo::PgId;
use aurora_volume::storage::Storage;
use aurora_volume::volume::ClusterVolume;
use parking_lot::Mutex;

use crate::faults::Faults;
use crate::repair::backfill::Backfills;
use crate::repair::hung_nodes::HungNodes;
use crate::repair::hydrate::Progress;
use crate::repair::node_rebuild::Rebuilds;
use crate::repair::rebalance::Rebalancer;
use crate::repair::wal::WalFaults;

/// The repair queue, and the state of rebuilds and rebalancing.
pub(crate) struct Repair {
    storage: Arc<Storage>,
    volume: Arc<ClusterVolume>,
    faults: Arc<Faults>,
    /// The queued repairs. Changed only under the maintenance lock.
    jobs: Mutex<RepairQueue<Progress>>,
    /// The zero point of the repair queue's clock.
    began: Instant,
    /// The running membership change, if any. Lock the manifest before this.
    membership_change: Mutex<Option<MemberChange>>,
    pub(crate) rebuilds: Rebuilds,
    pub(crate) backfills: Backfills,
    wal_faults: WalFaults,
    hung_nodes: HungNodes,
    rebalancer: Rebalancer,
    pub(crate) repaired_records: AtomicU64,
    pub(crate) repaired_parts: AtomicU64,
}

impl Repair {
    /// `jobs` are the repairs that recovery left for later.
    pub(crate) fn new(storage: Arc<Storage>, faults: Arc<Faults>, jobs: Vec<Job>) -> Repair {
        Repair {
            volume: storage.volume.clone(),
            storage,
            faults,
            jobs: Mutex::new(RepairQueue::new(jobs)),
            began: Instant::now(),
            membership_change: Mutex::default(),
            rebuilds: Rebuilds::default(),
            backfills: Backfills::default(),
            wal_faults: WalFaults::default(),
            hung_nodes: HungNodes::default(),
            rebalancer: Rebalancer::default(),
            repaired_records: AtomicU64::new(0),
            repaired_parts: AtomicU64::new(0),
        }
    }

    /// The number of queued repairs.
    pub(crate) fn pending(&self) -> usize {
        self.jobs.lock().tasks().len()
    }

    /// Reorders the queue and ends every back-off, after the set of responsive nodes has changed.
    pub(crate) fn reschedule(&self) {
        self.queue(Vec::new());
        self.jobs.lock().end_back_offs();
    }

    /// Empties the queue after a change of timeline. Gossip then finds out again what each copy lacks.
    pub(crate) fn forget_jobs(&self) {
        self.jobs.lock().retain(|_| false);
    }

    /// Whether any copy of a node has a queued repair.
    pub(crate) fn repairs(&self, node: NodeId) -> bool {
        self.jobs.lock().tasks().any(|task| task.job.to == node)
    }

    /// Whether a node's copy of one group has a queued repair.
    pub(crate) fn repairs_group(&self, node: NodeId, pg: PgId) -> bool {
        self.jobs.lock().has(pg, node)
    }

    /// Drops the repairs of a node that was replaced or removed.
    pub(crate) fn forget_jobs_of(&self, node: NodeId) {
        self.jobs.lock().retain(|job| job.to != node);
    }

    /// Drops the repair of one copy, so that a later copy of that group on the node starts from the beginning.
    pub(crate) fn forget_job(&self, node: NodeId, pg: PgId) {
        self.jobs
            .lock()
            .retain(|job| (job.to, job.pg) != (node, pg));
    }

    /// Does every repair that is pending, now and in the calling thread.
    pub(crate) fn repair_all(&self) -> Result<()> {
        self.storage.check_restored("a repair")?;
        let _work = self.storage.lock_maintenance()?;
        self.storage.find_lost();
        let mut filled = Ok(());
        // Three rounds: catch up the surviving nodes, rebuild the lost ones, and record that they are complete.
        for _ in 0..3 {
            self.fetch_missing_blobs();
            self.gossip();
            self.rebuild_lost(true);
            self.storage.note_failure(self.rebalance());
            filled = self.repair_pending();
            self.storage.check_open()?;
        }
        // Corruption is repaired even if a hydration has failed.
        self.repair_corruption(None);
        self.rebuild_lost(true);
        self.backfill_while(|_| !self.storage.is_closed());
        filled
    }
}
