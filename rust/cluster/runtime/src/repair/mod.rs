//! Restores redundancy while the cluster is open.
//!
//! A *repair* replaces missing or corrupt data in one copy. A *rebuild* replaces a lost node with an empty one, which
//! is then *hydrated*: filled from its peers. These modules drive the procedures of `aurora_node`, `aurora_coordinator`
//! and `aurora_control`. `docs/design/repair-and-membership.md` has worked examples.

mod backfill;
pub(crate) mod corruption;
pub(crate) mod empty_node;
pub(crate) mod gossip;
pub(crate) mod hung_nodes;
mod membership;
pub(crate) mod node_admin;
pub(crate) mod node_rebuild;
pub(crate) mod rebalance;
mod set_aside;
mod wal;

use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::time::Instant;

use aurora_control::moves::Mover;
use aurora_coordinator::Rebalancer;
use aurora_coordinator::catch_up::CatchUps;
use aurora_os::error::Result;
use aurora_proto::Job;
use aurora_volume::storage::Storage;
use aurora_volume::volume::ClusterVolume;
use parking_lot::Mutex;

use crate::faults::Faults;
use crate::repair::backfill::Backfills;
use crate::repair::hung_nodes::HungNodes;
use crate::repair::node_rebuild::Rebuilds;
use crate::repair::wal::WalFaults;

/// The state of repairs, rebuilds and rebalancing.
pub(crate) struct Repair {
    storage: Arc<Storage>,
    volume: Arc<ClusterVolume>,
    faults: Arc<Faults>,
    /// Lock the manifest before this.
    rebalancer: Mutex<Rebalancer>,
    /// Its plan after the last round, for the status, which must not wait for a write of the manifest.
    planned_moves: Mutex<Mover>,
    /// Changed only under the maintenance lock.
    pub(crate) catch_ups: CatchUps,
    /// The zero point of the times that the procedures get.
    pub(crate) began: Instant,
    pub(crate) rebuilds: Rebuilds,
    pub(crate) backfills: Backfills,
    wal_faults: WalFaults,
    hung_nodes: HungNodes,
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
            catch_ups: CatchUps::new(jobs.iter().map(|job| (job.pg, job.to))),
            began: Instant::now(),
            rebalancer: Mutex::default(),
            planned_moves: Mutex::default(),
            rebuilds: Rebuilds::default(),
            backfills: Backfills::default(),
            wal_faults: WalFaults::default(),
            hung_nodes: HungNodes::default(),
            repaired_records: AtomicU64::new(0),
            repaired_parts: AtomicU64::new(0),
        }
    }

    /// Does every repair that is pending, now and in the calling thread.
    pub(crate) fn repair_all(&self) -> Result<()> {
        self.storage.check_restored("a repair")?;
        let _work = self.storage.lock_maintenance()?;
        self.storage.find_lost();
        // Catch up the surviving nodes, then rebuild the lost ones and fill them. A move takes a round to begin, and
        // another to end.
        self.fetch_missing_blobs();
        let mut filled = self.catch_up_all();
        for _ in 0..3 {
            self.storage.check_open()?;
            self.fetch_missing_blobs();
            self.rebuild_lost(true);
            self.storage.note_failure(self.rebalance(self.absent()));
            filled = self.catch_up_all();
        }
        // Corruption is repaired even if a hydration has failed.
        self.repair_corruption(None);
        self.rebuild_lost(true);
        self.backfill_while(|_| !self.storage.is_closed());
        filled
    }
}
