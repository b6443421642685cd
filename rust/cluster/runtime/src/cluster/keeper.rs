//! The hook through which higher layers keep rows across a backtrack. `timeline::kept` describes the steps.

use std::any::Any;
use std::sync::OnceLock;

use aurora_os::error::Result;

use crate::cluster::Cluster;

/// Saves and restores the rows that outlast a backtrack. The layers that know their meaning implement it.
pub trait Keeper: Sync {
    /// Returns the present state, and a guard. The state cannot change until the guard is dropped.
    fn save(
        &self,
        cluster: &Cluster,
        interrupt: &dyn Fn() -> bool,
    ) -> Result<(Vec<u8>, Box<dyn Any>)>;

    /// Makes a saved state the present one, durably and on the calling thread. Repeating it must change nothing.
    fn restore(&self, cluster: &Cluster, saved: &[u8]) -> Result<()>;
}

static KEEPER: OnceLock<&'static dyn Keeper> = OnceLock::new();

/// Sets the keeper of all clusters in this process. Without one, a backtrack rewinds every row.
pub fn install_keeper(keeper: &'static dyn Keeper) {
    KEEPER.get_or_init(|| keeper);
}

pub(crate) fn keeper() -> Option<&'static dyn Keeper> {
    KEEPER.get().copied()
}
