//! A cluster's parallel query settings and counters.

use std::collections::BTreeMap;

use aurora_runtime::{NotChosen, PqMode};
use parking_lot::Mutex;

/// Whether a cluster's queries run on the storage nodes by default, and how often they did not.
#[derive(Default)]
pub struct ParallelQuery {
    setting: Mutex<(PqMode, Option<String>)>,
    not_chosen: Mutex<BTreeMap<&'static str, u64>>,
}

impl ParallelQuery {
    /// The default mode and the cluster's instance class.
    pub fn get(&self) -> (PqMode, Option<String>) {
        self.setting.lock().clone()
    }

    /// Sets the default mode and the cluster's instance class.
    pub fn set(&self, mode: PqMode, class: Option<String>) {
        *self.setting.lock() = (mode, class);
    }

    /// The number of queries that did not run on the storage nodes, by reason.
    pub fn not_chosen(&self) -> BTreeMap<&'static str, u64> {
        self.not_chosen.lock().clone()
    }

    pub(crate) fn count_not_chosen(&self, why: &NotChosen) {
        *self.not_chosen.lock().entry(why.counter()).or_default() += 1;
    }
}
