//! The maintenance thread: flush, compaction, garbage collection, scrub and repair, within a byte budget per second.
//!
//! ```text
//!   WAL --flush--> delta layers --compact--> larger deltas, images --collect--> versions below the GC horizon deleted
//! ```
//! The thread works in *rounds*, each under the maintenance lock. The policies that both this thread and the storage
//! servers follow are in `aurora_node::policy`.

mod compaction;
pub(crate) mod gc_horizon;
mod linker;
mod reclaim;
mod remote;
mod repack;
pub(crate) mod shrink;
pub(crate) mod tail_trim;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use aurora_control::repair::Budget;
use aurora_coordinator::TailTrim;
use aurora_instance::instance::set::Instances;
use aurora_node::policy::{FLUSH_AT_MEMORY_BYTES, LoadMeter, unhurried_scrub_budget};
use aurora_node::{HistoryMeter, Idleness};
use aurora_os::error::Error;
use aurora_os::io::throttle::{Inflow, Pace};
use aurora_os::util::clock::{retention_clock_us, wall_us};
use aurora_proto::{NodeId, NodeSet, Volume};
use aurora_volume::remote::rebuild::Absences;
use aurora_volume::storage::{Storage, TICK};
use aurora_volume::volume::ClusterVolume;
use parking_lot::Mutex;

use crate::backup::Backups;
use crate::faults::Faults;
use crate::maintenance::gc_horizon::SpaceShortage;
use crate::maintenance::shrink::CheckedGroups;
use crate::repair::Repair;
use crate::repair::corruption::REPAIR_TIME_MAX;
use crate::timeline::Timeline;

/// How often the GC horizon advances. Each advance is a CAS of the manifest. A short backtrack window shortens this
/// interval.
const GC_EVERY: Duration = Duration::from_secs(5);
/// How often the GC horizon advances when old page versions take up much of a disk.
const GC_EVERY_LOW_SPACE: Duration = Duration::from_secs(1);
/// The shortest interval between two advances of the GC horizon.
const GC_EVERY_MIN: Duration = Duration::from_millis(200);
/// How often the engine's housekeeping runs.
const UPKEEP_EVERY: Duration = Duration::from_secs(5);
/// How often the nodes' bytes are counted for the scrub. That opens every blob.
const COUNT_EVERY: Duration = Duration::from_secs(300);
/// The time limit per round for freeing extents, because that competes with transactions for the commit lock.
const SWEEP_MAX: Duration = Duration::from_millis(10);
/// How long a commit's idempotency token is retained: one day.
const TOKEN_RETENTION_US: i64 = 24 * 3600 * 1_000_000;

/// The components that the maintenance thread drives, and its counters.
pub(crate) struct Maintenance {
    storage: Arc<Storage>,
    volume: Arc<ClusterVolume>,
    instances: Arc<Instances>,
    faults: Arc<Faults>,
    repair: Arc<Repair>,
    timeline: Arc<Timeline>,
    backups: Arc<Backups>,
    pub(crate) linking: linker::Linking,
    pub(crate) compacted_bytes: AtomicU64,
    pub(crate) scrubbed_bytes: AtomicU64,
    /// The fraction of the stored bytes that only old page versions need. `None` before the first estimate.
    pub(crate) history_share: Mutex<Option<f64>>,
}

/// The state that the thread keeps between rounds.
struct RoundState {
    gc_advanced: Instant,
    /// When the free disk space was last checked.
    space_checked: Instant,
    last_upkeep: Instant,
    /// Whether the engine's last housekeeping run hit its time limit with work left.
    has_more_to_sweep: bool,
    idleness: Idleness,
    next_repack: Instant,
    history: HistoryMeter,
    inflow: Inflow,
    load: LoadMeter,
    /// Records are piling up in memory, so this thread must get to the next flush quickly.
    is_backlogged: bool,
    started: Instant,
    /// The time from the start of the previous round to the start of this one.
    last_round: Duration,
    scrub_next: usize,
    /// The size of all nodes, and when it was counted.
    stored_bytes: Option<(u64, Instant)>,
    repairs: Budget,
    /// The nodes that were unavailable in the previous round.
    unavailable: NodeSet,
    short: SpaceShortage,
    checked_groups: CheckedGroups,
    tail_trim: TailTrim,
    absences: Absences,
    /// How many corrupt parts each storage server had repaired as of the previous round.
    repaired: BTreeMap<NodeId, u64>,
    /// Whether etcd was unreachable in the previous round.
    is_etcd_down: bool,
    lacks_manifest: bool,
    /// Whether a round of a distributed cluster has looked at its nodes.
    has_run: bool,
}

impl Maintenance {
    pub(crate) fn new(
        storage: Arc<Storage>,
        instances: Arc<Instances>,
        faults: Arc<Faults>,
        repair: Arc<Repair>,
        timeline: Arc<Timeline>,
        backups: Arc<Backups>,
    ) -> Maintenance {
        Maintenance {
            volume: storage.volume.clone(),
            storage,
            instances,
            faults,
            repair,
            timeline,
            backups,
            linking: linker::Linking::default(),
            compacted_bytes: AtomicU64::new(0),
            scrubbed_bytes: AtomicU64::new(0),
            history_share: Mutex::default(),
        }
    }

    /// The body of the maintenance thread.
    pub(crate) fn maintain(&self) {
        let now = Instant::now();
        if self.storage.has_tails()
            && let Ok(_work) = self.storage.lock_maintenance()
        {
            // Make the full copies persist the new VDL first. During the recovery, a log-only copy may have skipped a
            // range of records before the full copies had persisted that VDL.
            self.storage
                .note_failure(self.storage.persist_vdl_on_full_copies());
        }
        let mut state = RoundState {
            gc_advanced: now,
            space_checked: now,
            last_upkeep: now,
            has_more_to_sweep: false,
            idleness: Idleness::default(),
            next_repack: now,
            history: HistoryMeter::default(),
            inflow: Inflow::new(now),
            load: LoadMeter::default(),
            is_backlogged: false,
            started: now,
            last_round: Duration::ZERO,
            scrub_next: 0,
            stored_bytes: None,
            repairs: Budget::default(),
            unavailable: NodeSet::EMPTY,
            short: SpaceShortage::default(),
            checked_groups: CheckedGroups::default(),
            tail_trim: TailTrim::default(),
            absences: Absences::default(),
            repaired: BTreeMap::new(),
            is_etcd_down: false,
            lacks_manifest: false,
            has_run: false,
        };
        self.storage.background.rounds.run(|| {
            if self.storage.is_closed() {
                return None;
            }
            let has_more_work = self
                .storage
                .lock_maintenance()
                .is_ok_and(|_work| self.maintain_once(&mut state));
            Some(match has_more_work {
                true => Duration::ZERO,
                false => self.idle_pause(&state).unwrap_or(TICK),
            })
        });
    }

    /// Runs one round. Returns true if the next should follow at once, because copies are being hydrated.
    fn maintain_once(&self, state: &mut RoundState) -> bool {
        if let Some(remote) = &self.storage.remote {
            self.maintain_remote(remote, state);
            return false;
        }
        state.last_round = state.started.elapsed();
        let elapsed = state.last_round.min(Duration::from_secs(1));
        state.started = Instant::now();
        let earned =
            |bytes_per_s: u64| ((bytes_per_s as f64 * elapsed.as_secs_f64()) as u64).max(1);
        let budget = earned(self.storage.options.background_bytes_per_s);
        // Grow the volume first: that is quick, and a commit may need the new protection group before a long round
        // ends.
        self.storage.note_failure(self.storage.grow_ahead());
        self.storage.events.write();
        self.instances.resize_scan_cache();
        self.instances.scans.redo.collect(&self.volume);
        self.storage.find_lost();
        let pace = self.pace(state);
        pace.runs(|| self.storage.prepare_and_flush());
        self.volume.flush_pending();
        if self.storage.is_restoring() {
            // The remaining steps would block on files that the lazy restore has not downloaded yet.
            self.faults.resend();
            return false;
        }
        self.timeline.check_clock();
        self.repair.rebuild_lost(false);
        self.storage.note_discarded();
        let long_unavailable = self
            .repair
            .unavailable_for(self.storage.options.narrow_after);
        let adjusted = self.repair.adjust_quorum(long_unavailable);
        let rebalanced = adjusted.and_then(|()| self.repair.rebalance());
        self.storage.note_failure(rebalanced);
        let unavailable = self.volume.unavailable_nodes();
        if std::mem::replace(&mut state.unavailable, unavailable) != unavailable {
            // Reorder the repair queue, because group priorities may have changed and a repair's source may be back.
            self.repair.reschedule();
        }
        let granted = state
            .repairs
            .grant(earned(self.storage.options.repair_bytes_per_s));
        let repair_pace = match state.is_backlogged {
            true => Pace::Unthrottled,
            false => Pace::of_repairs(self.storage.options.repair_bytes_per_s, state.last_round),
        };
        let repaired = repair_pace.runs(|| {
            let repaired = self.repair.repair_some(granted);
            repaired + self.repair.backfill_some(granted.saturating_sub(repaired))
        });
        state.repairs.spend(repaired);
        self.instances.warm_some();
        self.repair.fetch_missing_blobs();
        self.repair.gossip();
        self.faults.resend();
        self.release_tails(&mut state.tail_trim);
        self.repair.repair_corruption(Some(REPAIR_TIME_MAX));
        self.watch_space(state, true);
        if state.last_upkeep.elapsed() >= UPKEEP_EVERY && !state.is_backlogged {
            self.measure_history(&mut state.history);
        }
        if state.has_more_to_sweep || state.last_upkeep.elapsed() >= UPKEEP_EVERY {
            state.last_upkeep = Instant::now();
            state.has_more_to_sweep = self.engine_upkeep();
        }
        if state.idleness.begins(self.volume.vdl(), state.last_round) {
            self.flush_for_space();
        }
        self.storage
            .note_failure(self.release_groups(&mut state.checked_groups));
        // Repairs take their bytes from the budget first, but compaction keeps at least half of it.
        self.rewrite_in_slices(budget.saturating_sub(repaired).max(budget / 2), pace, state);
        if repaired == 0 && !state.is_backlogged {
            pace.runs(|| self.repack_some(&mut state.next_repack));
        }
        if repaired == 0 {
            // Scrub only in rounds without repairs: filling a missing copy is more urgent than searching for
            // corruption.
            self.scrub(budget, state);
        }
        // Run the next round at once after any repair, even one that overspent its budget. The budget grows with
        // elapsed time, so this round's duration may already cover the excess.
        repaired > 0
    }

    /// Resizes the disk cache to the free disk space. If `may_collect`, also advances the GC horizon when that is due.
    fn watch_space(&self, state: &mut RoundState, may_collect: bool) {
        let is_check_due = state.space_checked.elapsed() >= GC_EVERY_LOW_SPACE;
        if is_check_due {
            state.space_checked = Instant::now();
            self.storage.resize_disk_cache();
        }
        let every = (self.timeline.window() / 4).clamp(GC_EVERY_MIN, GC_EVERY);
        if may_collect && (state.gc_advanced.elapsed() >= every || is_check_due && self.is_tight())
        {
            state.gc_advanced = Instant::now();
            self.storage
                .note_failure(self.advance_gc_horizon(&mut state.short));
        }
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
        state.is_backlogged =
            state.inflow.is_high(bytes, Instant::now()) || bytes >= 2 * FLUSH_AT_MEMORY_BYTES;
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
        let Some(node) = nodes.get(state.scrub_next % nodes.len().max(1)) else {
            return;
        };
        if state.load.load().is_heavy() {
            let count = || nodes.iter().map(|node| node.store.used_bytes()).sum();
            (state.stored_bytes).take_if(|(_, counted)| counted.elapsed() >= COUNT_EVERY);
            let (stored, _) =
                *(state.stored_bytes).get_or_insert_with(|| (count(), Instant::now()));
            budget = unhurried_scrub_budget(budget, stored, state.last_round);
        }
        match node.corruption.lock().scrub(&node.store, budget) {
            Ok(report) => {
                self.scrubbed_bytes
                    .fetch_add(report.bytes, Ordering::Relaxed);
                state.scrub_next += usize::from(report.finished);
            }
            Err(error) => self.storage.background.note(error),
        }
    }

    /// Whether this process may write, and every node answers.
    fn is_writable_and_healthy(&self) -> bool {
        let is_fault_free = self
            .storage
            .live_nodes()
            .iter()
            .all(|node| node.reach.is_fault_free());
        let may_write = self.storage.read_only.is_none() && self.volume.check_owner().is_ok();
        may_write
            && is_fault_free
            && self.volume.check().is_ok()
            && self.volume.unavailable_nodes().is_empty()
    }

    /// Whether a housekeeping commit should abort. Waiting for the next writer would deadlock, because the recovery
    /// from a writer's crash needs the maintenance lock.
    fn must_not_commit(&self) -> bool {
        let has_writer = self.instances.writer().is_writer() && !self.volume.is_halted();
        self.storage.is_closed() || !has_writer
    }

    /// Whether housekeeping must wait for a later round. It must not block behind a large commit that has begun to
    /// write (stage) its pages, or behind a spilled one, because either may be waiting for this thread to flush.
    fn must_postpone_upkeep(&self) -> bool {
        let writer = self.instances.writer();
        self.must_not_commit() || writer.is_staging() || writer.has_spilled_commit()
    }

    /// Purges old commit tokens and change log entries, and frees unused extents. Returns whether more work is left.
    fn engine_upkeep(&self) -> bool {
        self.storage.discard_abandoned_blobs();
        let before_us = retention_clock_us() - TOKEN_RETENTION_US;
        let purged = self
            .instances
            .run(&|| self.must_postpone_upkeep(), |engine| {
                engine.purge_tokens(before_us, wall_us())
            });
        let swept = self
            .sweep_until(Instant::now() + SWEEP_MAX, &|| false)
            .and_then(|has_more| {
                Ok(self.sweep_temporary_until(Instant::now() + SWEEP_MAX)? || has_more)
            });
        let trimmed = self.purge_changes_until(Instant::now() + SWEEP_MAX);
        let has_more =
            matches!(swept, Ok(true) | Err(Error::Interrupted)) || matches!(trimmed, Ok(true));
        for error in [purged.err(), swept.err(), trimmed.err()]
            .into_iter()
            .flatten()
        {
            if !matches!(error, Error::Interrupted) {
                self.storage.background.note(error);
            }
        }
        has_more
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use aurora_page::Lsn;
    use aurora_redo::PgId;

    use crate::{Cluster, OpenOptions};

    /// The GC horizon belongs to the whole volume, so the last record of an idle group may be far below it.
    #[test]
    fn a_copy_is_filled_also_in_a_group_that_ends_below_the_floor() {
        let cluster = Cluster::open(OpenOptions::memory()).unwrap();
        let parts = cluster.parts();
        let _work = parts.storage.lock_maintenance().unwrap();
        let (group, node) = (PgId(0), parts.storage.live_nodes().swap_remove(5));
        let complete = parts.volume.pgcl(group);
        let job = parts
            .repair
            .whole_group(&node, group, Lsn(complete.0 + 1000));
        assert_eq!(job.map(|job| (job.upto, job.pages)), Some((complete, true)));
    }

    /// Waiting under the maintenance lock would deadlock with a second crash of the writer, which needs that lock.
    #[test]
    fn maintenance_does_not_wait_for_a_writer() {
        let cluster = Cluster::open(OpenOptions {
            // No failover happens until the test asks for one.
            detection: Duration::from_secs(3600),
            ..OpenOptions::memory()
        })
        .unwrap();
        cluster.crash_writer().unwrap();
        let parts = cluster.parts();
        {
            let _work = parts.storage.lock_maintenance().unwrap();
            parts.maintenance.engine_upkeep();
        }
        assert_eq!(cluster.status().background.last_error, None);
        cluster.crash_writer().unwrap();
        cluster.failover(None, true, &|| false).unwrap();
    }
}
