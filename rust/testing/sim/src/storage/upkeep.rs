//! Runs the product's schedule of upkeep on a machine that is not a storage server, with sizes that a short run crosses.

use std::cell::RefCell;
use std::sync::Arc;

use aurora_node::Rounds;
use aurora_node::policy::compact_together;
use aurora_node::schedule::{Allowance, Occasion, Tended};
use aurora_proto::{Manifest, NodeSet};
use aurora_store::{Load, NodeStore, Roots, StoreError};

use crate::env::rng::Rng;
use crate::storage::machine::Machine;

/// The scrub's budget for a round while a node is corrupt, and otherwise. Sound nodes would only cost the run time.
const SCRUB_BYTES: (u64, u64) = (1 << 30, 16 << 10);

/// A machine's nodes during the slices of a round.
struct Tending<'a> {
    machine: &'a mut Machine,
    manifest: &'a Manifest,
    rng: Rng,
    /// Often so small that a merge outlasts a turn.
    turn_bytes: u64,
}

impl Machine {
    /// Runs a round of upkeep. `is_requested` asks for a flush, and the `corrupt` nodes have injected faults.
    pub(crate) fn tend(
        &mut self,
        manifest: &Manifest,
        is_requested: bool,
        corrupt: NodeSet,
    ) -> Result<(), String> {
        let Some(wal) = self.log.clone() else {
            return Ok(());
        };
        self.host.kept = manifest.histories().cloned().map(Arc::new).collect();
        let vdl = self.nodes.values().map(|it| it.vdl_hint()).max();
        let (vdl, stores) = (vdl.unwrap_or_default(), self.stores());
        let occasion = Occasion {
            is_requested,
            has_paused: self.schedule.has_paused(vdl, Rounds::PAUSE),
        };
        if let Some(flush) = self.config.flush_limits().due(&wal, &stores, occasion) {
            self.flush()?;
            if flush.shrinks_wal {
                wal.shrink().map_err(|error| error.to_string())?;
            }
        }
        // One of several machines may have missed a move, so it looks for stale copies as a storage server does.
        if self.config.machines > 1 && manifest.is_spread() {
            let mut has_left = false;
            for node in self.nodes.values_mut() {
                has_left |= node.leave_groups(manifest);
            }
            if has_left {
                self.flush()?;
            }
        }
        let mut rng = Rng::new(self.config.seed ^ self.disk.operations());
        let turn_bytes = *rng.pick(&[1 << 10, 8 << 10, 32 << 10]);
        let compaction_bytes = turn_bytes * stores.len() as u64 * rng.between(1, 6);
        let allowance = Allowance {
            elapsed: Rounds::PAUSE,
            compaction_bytes,
            slice_bytes: compaction_bytes.div_ceil(rng.between(1, 2)),
            scrub_bytes: match corrupt.intersection(self.ids).is_empty() {
                true => SCRUB_BYTES.1,
                false => SCRUB_BYTES.0,
            },
            is_idle: false,
        };
        let mut schedule = std::mem::take(&mut self.schedule);
        let mut nodes = Tending {
            machine: self,
            manifest,
            rng,
            turn_bytes,
        };
        let done = schedule.compact_and_scrub(&mut nodes, vdl, allowance);
        self.schedule = schedule;
        done
    }

    fn stores(&self) -> Vec<Arc<NodeStore>> {
        let alive = self.nodes.values().filter(|node| node.alive());
        alive.filter_map(|node| node.store.clone()).collect()
    }
}

impl Tended for Tending<'_> {
    type Error = String;

    fn stores(&self) -> Vec<Arc<NodeStore>> {
        self.machine.stores()
    }

    /// A node may miss a turn, as when it hangs.
    fn compact(&mut self, bytes: u64, load: Load) -> Result<bool, String> {
        let ready = self.stores().into_iter().filter_map(|store| {
            let roots = self.machine.roots(store.identity().node, self.manifest)?;
            Some((store, roots))
        });
        let (stores, roots): (Vec<Arc<NodeStore>>, Vec<Roots>) = ready.unzip();
        // As in an embedded cluster, a node that lags gets the VDL of the others.
        let Some(roots) = roots.into_iter().max_by_key(|it| it.vdl) else {
            return Ok(false);
        };
        let (absence, failed) = (*self.rng.pick(&[0, 200]), RefCell::new(None));
        let on_error = |error: StoreError| {
            if !error.other_copy_may_have_it() {
                failed.borrow_mut().get_or_insert(error.to_string());
            }
        };
        let (all, rng) = (stores.iter().map(|it| &**it), &mut self.rng);
        let (_, has_more) = compact_together(
            || all.clone().filter(|_| !rng.chance(absence)).collect(),
            (&roots, load),
            (bytes, self.turn_bytes),
            || failed.borrow().is_none(),
            on_error,
        );
        failed.into_inner().map_or(Ok(has_more), Err)
    }

    /// As in an embedded cluster, the scrub tries again in the next round after an I/O error.
    fn scrub(&mut self, store: &NodeStore, bytes: u64) -> Result<bool, String> {
        let repair = self.machine.repairs.entry(store.identity().node);
        let scrubbed = repair.or_default().scrub(store, bytes);
        Ok(scrubbed.is_ok_and(|report| report.finished))
    }

    fn between_slices(&mut self) -> bool {
        true
    }
}
