//! The steps of a round that an embedded cluster takes for its nodes. Storage servers take them themselves, by the same
//! policies (`aurora_node::policy`).

use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use aurora_node::policy::{FLUSH_AT_MEMORY_BYTES, LoadMeter, unhurried_scrub_budget};
use aurora_node::{HistoryMeter, Idleness};
use aurora_os::io::throttle::{Inflow, Pace};
use aurora_proto::Volume;

use crate::maintenance::{Maintenance, RoundState, UPKEEP_EVERY};
use crate::repair::corruption::REPAIR_TIME_MAX;

/// How often the nodes' bytes are counted for the scrub. That opens every blob.
const COUNT_EVERY: Duration = Duration::from_secs(300);

/// What those steps keep between rounds.
pub(super) struct LocalState {
    idleness: Idleness,
    history: HistoryMeter,
    history_measured: Instant,
    inflow: Inflow,
    pub(super) load: LoadMeter,
    scrub_next: usize,
    /// The size of all nodes, and when it was counted.
    stored_bytes: Option<(u64, Instant)>,
}

impl LocalState {
    pub(super) fn new(now: Instant) -> LocalState {
        LocalState {
            idleness: Idleness::default(),
            history: HistoryMeter::default(),
            history_measured: now,
            inflow: Inflow::new(now),
            load: LoadMeter::default(),
            scrub_next: 0,
            stored_bytes: None,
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
        state.pace = self.pace(state);
        state.pace.runs(|| self.storage.prepare_and_flush());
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
        let local = &mut state.local;
        if local.history_measured.elapsed() >= UPKEEP_EVERY && !state.is_backlogged {
            local.history_measured = Instant::now();
            self.measure_history(&mut local.history);
        }
        if local.idleness.begins(self.volume.vdl(), state.last_round) {
            self.flush_for_space();
        }
        // Repairs take their bytes from the budget first, but compaction keeps at least half of it.
        let budget = state.earned(self.storage.options.background_bytes_per_s);
        self.rewrite_in_slices(budget.saturating_sub(repaired).max(budget / 2), state);
        // Filling a missing copy is more urgent than searching for corruption.
        if repaired == 0 {
            self.scrub(budget, state);
        }
    }

    /// Chooses the pace of background I/O: throttled, unless records would pile up or the work falls behind its budget.
    pub(super) fn pace(&self, state: &mut RoundState) -> Pace {
        let bytes = self
            .storage
            .live_nodes()
            .iter()
            .map(|node| node.store.unflushed_bytes())
            .max();
        let bytes = bytes.unwrap_or(0);
        state.is_backlogged =
            state.local.inflow.is_high(bytes, Instant::now()) || bytes >= 2 * FLUSH_AT_MEMORY_BYTES;
        match state.is_backlogged {
            true => Pace::Unthrottled,
            false => Pace::within(
                self.storage.options.background_bytes_per_s,
                state.last_round,
            ),
        }
    }

    fn scrub(&self, mut budget: u64, state: &mut RoundState) {
        let mut nodes = self.storage.live_nodes();
        nodes.retain(|node| !node.reach.is_hung());
        let Some(node) = nodes.get(state.local.scrub_next % nodes.len().max(1)) else {
            return;
        };
        if state.local.load.load().is_heavy() {
            let count = || nodes.iter().map(|node| node.store.used_bytes()).sum();
            (state.local.stored_bytes).take_if(|(_, counted)| counted.elapsed() >= COUNT_EVERY);
            let (stored, _) =
                *(state.local.stored_bytes).get_or_insert_with(|| (count(), Instant::now()));
            budget = unhurried_scrub_budget(budget, stored, state.last_round);
        }
        match node.corruption.lock().scrub(&node.store, budget) {
            Ok(report) => {
                self.scrubbed_bytes
                    .fetch_add(report.bytes, Ordering::Relaxed);
                state.local.scrub_next += usize::from(report.finished);
            }
            Err(error) => self.storage.background.note(error),
        }
    }
}
