//! The steps of a round that an embedded cluster takes for its nodes. Storage servers take them themselves, by the same
//! [`Schedule`].

use std::convert::Infallible;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Instant;

use aurora_node::HistoryMeter;
use aurora_node::policy::compact_together;
use aurora_node::schedule::{Allowance, FlushLimits, Schedule, Tended};
use aurora_os::io::throttle::{Inflow, Pace};
use aurora_proto::Volume;
use aurora_store::{Load, NodeStore};

use crate::maintenance::{Maintenance, RoundState};
use crate::repair::corruption::REPAIR_TIME_MAX;

/// One second's budget is spent in this many slices, because nothing is flushed during a slice.
const SLICES: u64 = 5;
/// The most that a node compacts before the next one's turn.
const TURN_BYTES_MAX: u64 = 4 << 20;

/// What those steps keep between rounds.
pub(super) struct LocalState {
    schedule: Schedule,
    history: HistoryMeter,
    inflow: Inflow,
}

impl LocalState {
    pub(super) fn new(now: Instant) -> LocalState {
        LocalState {
            schedule: Schedule::default(),
            history: HistoryMeter::default(),
            inflow: Inflow::new(now),
        }
    }
}

impl Maintenance {
    /// Takes the steps that commits depend on. Returns whether the round may go on.
    pub(super) fn flush_local_nodes(&self, state: &mut RoundState) -> bool {
        // Grow the volume first: that is quick, and a commit may need the new protection group before a long round
        // ends.
        self.storage.note_failure(self.storage.grow_ahead());
        self.instances.scans.redo.collect(&self.volume);
        self.storage.find_lost();
        let has_paused = (state.local.schedule).has_paused(self.volume.vdl(), state.last_round);
        self.flush_at_pace(state, has_paused);
        self.volume.flush_pending();
        // The other steps would block on files that a lazy restore has not downloaded yet.
        let is_restoring = self.storage.is_restoring();
        if is_restoring {
            self.storage.trim_tails(|| true);
            self.faults.resend();
        }
        !is_restoring
    }

    /// Repairs corruption, compacts and scrubs. `repaired` is what this round has spent on filling copies.
    pub(super) fn tend_local_nodes(&self, state: &mut RoundState, repaired: u64) {
        self.repair.repair_corruption(Some(REPAIR_TIME_MAX));
        if !state.is_backlogged {
            self.measure_history(&mut state.local.history);
        }
        let rate = self.storage.options.background_bytes_per_s;
        let budget = state.earned(rate);
        let allowance = Allowance {
            elapsed: state.last_round,
            // Repairs take their bytes from the budget first, but compaction keeps at least half of it.
            compaction_bytes: budget.saturating_sub(repaired).max(budget / 2),
            slice_bytes: rate.div_ceil(SLICES),
            // Filling a missing copy is more urgent than searching for corruption.
            scrub_bytes: if repaired == 0 { budget } else { 0 },
            is_idle: false,
        };
        let mut schedule = std::mem::take(&mut state.local.schedule);
        let nodes = &mut LocalNodes(self, state);
        let Ok(()) = schedule.compact_and_scrub(nodes, self.volume.vdl(), allowance);
        state.local.schedule = schedule;
    }

    fn flush_at_pace(&self, state: &mut RoundState, has_paused: bool) {
        state.pace = self.pace(state);
        (state.pace).runs(|| self.storage.prepare_and_flush(has_paused));
    }

    /// Chooses the pace of background I/O: throttled, unless records would pile up or the work falls behind its budget.
    fn pace(&self, state: &mut RoundState) -> Pace {
        let bytes = self
            .storage
            .live_nodes()
            .iter()
            .map(|node| node.store.unflushed_bytes())
            .max();
        let bytes = bytes.unwrap_or(0);
        state.is_backlogged = state.local.inflow.is_high(bytes, Instant::now())
            || bytes >= 2 * FlushLimits::DEFAULT.memory_bytes;
        match state.is_backlogged {
            true => Pace::Unthrottled,
            false => Pace::within(
                self.storage.options.background_bytes_per_s,
                state.last_round,
            ),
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

/// The nodes of this process during the slices of a round.
struct LocalNodes<'a>(&'a Maintenance, &'a mut RoundState);

/// A node's failure goes into the status, and the round goes on for the others.
impl Tended for LocalNodes<'_> {
    type Error = Infallible;

    fn stores(&self) -> Vec<Arc<NodeStore>> {
        let nodes = self.0.storage.live_nodes().into_iter();
        let responsive = nodes.filter(|node| !node.reach.is_hung());
        responsive.map(|node| node.store.clone()).collect()
    }

    fn compact(&mut self, bytes: u64, load: Load) -> Result<bool, Infallible> {
        Ok(self.1.pace.runs(|| self.0.rewrite(bytes, load)))
    }

    fn scrub(&mut self, store: &NodeStore, bytes: u64) -> Result<bool, Infallible> {
        let node = self.0.volume.node(store.identity().node);
        // Its disk may have failed during an earlier slice.
        let Some(node) = node.filter(|it| !it.is_lost() && !it.reach.is_hung()) else {
            return Ok(true);
        };
        let scrubbed = node.corruption.lock().scrub(store, bytes);
        let report = scrubbed.map_err(|error| self.0.storage.background.note(error));
        let report = report.unwrap_or_default();
        (self.0.scrubbed_bytes).fetch_add(report.bytes, Ordering::Relaxed);
        Ok(report.finished)
    }

    fn between_slices(&mut self) -> bool {
        let is_open = !self.0.storage.is_closed();
        if is_open {
            self.0.flush_at_pace(self.1, false);
        }
        is_open
    }
}
