//! Spends the budget for compaction and garbage collection on the nodes in this process, which share their results.

use std::sync::atomic::Ordering;

use aurora_node::policy::{compact_together, slices};
use aurora_proto::Volume;
use aurora_store::Load;

use crate::maintenance::{Maintenance, RoundState};

/// One second's budget is spent in this many slices, because nothing is flushed during a slice.
const SLICES: u64 = 5;
/// The most that a node does before the next one's turn.
const TURN_BYTES_MAX: u64 = 4 << 20;

impl Maintenance {
    /// Spends `budget` in several slices, and flushes between them.
    pub(super) fn rewrite_in_slices(&self, budget: u64, state: &mut RoundState) {
        let nodes = self.storage.full();
        let reads = nodes.iter().map(|node| node.store.pages_read()).sum();
        drop(nodes);
        let load = (state.local.load).measure(self.volume.vdl(), reads, state.last_round);
        let slice_bytes = self.storage.options.background_bytes_per_s.div_ceil(SLICES);
        for (index, slice) in slices(budget.max(1), slice_bytes.max(1)).enumerate() {
            if index > 0 {
                state.pace = self.pace(state);
                state.pace.runs(|| self.storage.prepare_and_flush());
            }
            if !state.pace.runs(|| self.rewrite(slice, load)) || self.storage.is_closed() {
                break;
            }
        }
    }

    /// Compacts each full node and collects its garbage, for about `budget` bytes. Returns whether work may be left.
    pub(crate) fn rewrite(&self, budget: u64, load: Load) -> bool {
        let (roots, full) = (self.storage.roots(), self.storage.full());
        let responsive = full.iter().filter(|node| !node.reach.is_hung());
        let (used, has_more) = compact_together(
            || responsive.clone().map(|node| &*node.store).collect(),
            (&roots, load),
            (budget, TURN_BYTES_MAX),
            || !self.storage.is_closed(),
            |error| self.storage.background.note(error),
        );
        self.compacted_bytes.fetch_add(used, Ordering::Relaxed);
        has_more
    }
}
