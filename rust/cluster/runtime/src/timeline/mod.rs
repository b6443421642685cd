//! Time travel: branches, backtrack, snapshots and clones.

pub(crate) mod backtrack;
pub(crate) mod branch;
pub(crate) mod clone;
mod doubtful_times;
pub(crate) mod kept;
pub(crate) mod lookup;
pub(crate) mod space_budget;

use std::sync::Arc;
use std::time::Duration;

use aurora_instance::instance::set::Instances;
use aurora_volume::storage::Storage;
use aurora_volume::volume::ClusterVolume;
use parking_lot::Mutex;

use crate::faults::Faults;
use crate::repair::Repair;
use crate::startup::clone_links::CloneLinks;
use crate::timeline::doubtful_times::Clocks;

/// Implements backtracks, snapshots and clones, and resolves times to commits.
pub(crate) struct Timeline {
    storage: Arc<Storage>,
    volume: Arc<ClusterVolume>,
    instances: Arc<Instances>,
    faults: Arc<Faults>,
    repair: Arc<Repair>,
    /// The backtrack window that the caller chose, which overrides the manifest's.
    window_override: Mutex<Option<Duration>>,
    clocks: Mutex<Clocks>,
    /// Held for all steps of a backtrack.
    pub(crate) backtracking: Mutex<()>,
    /// In an in-memory clone: the hard links to its parent's files, until it is closed.
    pub(crate) parent_links: Mutex<Option<CloneLinks>>,
}

impl Timeline {
    pub(crate) fn new(
        storage: Arc<Storage>,
        instances: Arc<Instances>,
        faults: Arc<Faults>,
        repair: Arc<Repair>,
        parent_links: Option<CloneLinks>,
    ) -> Timeline {
        Timeline {
            volume: storage.volume.clone(),
            window_override: Mutex::new(storage.options.window),
            clocks: Mutex::new(Clocks::new()),
            backtracking: Mutex::new(()),
            storage,
            instances,
            faults,
            repair,
            parent_links: Mutex::new(parent_links),
        }
    }
}
