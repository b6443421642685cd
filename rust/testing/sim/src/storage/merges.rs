//! The compaction of nodes that share a disk, and so compute equal images and merges only once.

use std::cell::RefCell;
use std::sync::Arc;

use aurora_node::policy::compact_together;
use aurora_proto::Manifest;
use aurora_store::{Load, NodeStore, Roots, StoreError};

use crate::env::rng::Rng;
use crate::storage::machine::Machine;

impl Machine {
    /// Gives the nodes a few turns. Those are often so small that a merge outlasts them, and a node may miss one, as when
    /// it hangs.
    pub(super) fn compact_together(&mut self, manifest: &Manifest) -> Result<(), String> {
        let alive = self.nodes.values().filter(|node| node.alive());
        let ready = alive.filter_map(|it| Some((it.store.clone()?, self.roots(it.id, manifest)?)));
        let (stores, roots): (Vec<Arc<NodeStore>>, Vec<Roots>) = ready.unzip();
        // As in an embedded cluster, a node that lags gets the VDL of the others.
        let Some(roots) = roots.into_iter().max_by_key(|it| it.vdl) else {
            return Ok(());
        };
        let mut rng = Rng::new(self.config.seed ^ self.disk.operations());
        let (turn, failed) = (*rng.pick(&[1 << 10, 8 << 10, 32 << 10]), RefCell::new(None));
        let absence = *rng.pick(&[0, 200]);
        let on_error = |error: StoreError| {
            if !error.other_copy_may_have_it() {
                failed.borrow_mut().get_or_insert(error.to_string());
            }
        };
        let budget = turn * stores.len() as u64 * rng.between(1, 16);
        let all = stores.iter().map(|it| &**it);
        compact_together(
            || all.clone().filter(|_| !rng.chance(absence)).collect(),
            (&roots, Load::Light),
            (budget, turn),
            || failed.borrow().is_none(),
            on_error,
        );
        failed.into_inner().map_or(Ok(()), Err)
    }
}
