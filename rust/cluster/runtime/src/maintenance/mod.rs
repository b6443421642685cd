//! The maintenance thread: flush, compaction, garbage collection, scrub and repair, within a byte budget per second.
//!
//! ```text
//!   WAL --flush--> delta layers --compact--> larger deltas, images --collect--> versions below the GC horizon deleted
//! ```
//! The thread works in *rounds*, each under the maintenance lock. A round is the same in every cluster, apart from how
//! it learns of absent nodes, and from the upkeep that storage servers do themselves (`local_nodes`, `servers`).

pub(crate) mod gc_horizon;
mod linker;
mod local_nodes;
mod reclaim;
mod repack;
mod servers;
mod shrink;
mod slots;

use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::time::{Duration, Instant};

use aurora_coordinator::Shrinker;
use aurora_instance::instance::set::Instances;
use aurora_node::policy::Budget;
use aurora_os::error::Error;
use aurora_os::io::throttle::Pace;
use aurora_os::util::clock::{retention_clock_us, wall_us};
use aurora_volume::storage::{Storage, TICK};
use aurora_volume::volume::ClusterVolume;
use parking_lot::Mutex;

use crate::backup::Backups;
use crate::faults::Faults;
use crate::maintenance::gc_horizon::SpaceShortage;
use crate::maintenance::local_nodes::LocalState;
use crate::maintenance::servers::ServersState;
use crate::repair::Repair;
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
/// The longest pause between two rounds of an idle cluster.
const IDLE_PAUSE_MAX: Duration = Duration::from_secs(1);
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
    reported_slots: Mutex<slots::Reported>,
}

/// The state that the thread keeps between rounds.
struct RoundState {
    gc_advanced: Instant,
    /// When the free disk space was last checked.
    space_checked: Instant,
    last_upkeep: Instant,
    /// Whether the engine's last housekeeping run hit its time limit with work left.
    has_more_to_sweep: bool,
    next_repack: Instant,
    /// The pace of background I/O.
    pace: Pace,
    /// Records are piling up in memory, so this thread must get to the next flush quickly.
    is_backlogged: bool,
    started: Instant,
    /// The time from the start of the previous round to the start of this one.
    last_round: Duration,
    repairs: Budget,
    short: SpaceShortage,
    shrinker: Shrinker,
    local: LocalState,
    servers: ServersState,
}

impl RoundState {
    /// What a rate limit has allowed since the previous round.
    fn earned(&self, bytes_per_s: u64) -> u64 {
        let elapsed = self.last_round.min(Duration::from_secs(1));
        ((bytes_per_s as f64 * elapsed.as_secs_f64()) as u64).max(1)
    }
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
            reported_slots: Mutex::default(),
        }
    }

    /// The body of the maintenance thread.
    pub(crate) fn maintain(&self) {
        let now = Instant::now();
        let mut state = RoundState {
            gc_advanced: now,
            space_checked: now,
            last_upkeep: now,
            has_more_to_sweep: false,
            next_repack: now,
            pace: Pace::Unthrottled,
            is_backlogged: false,
            started: now,
            last_round: Duration::ZERO,
            repairs: Budget::default(),
            short: SpaceShortage::default(),
            shrinker: Shrinker::default(),
            local: LocalState::new(now),
            servers: ServersState::default(),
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

    /// The pause until the next round, if a distributed cluster is idle. The control thread ends it when work arrives.
    fn idle_pause(&self, state: &RoundState) -> Option<Duration> {
        let has_work = state.has_more_to_sweep
            || self.instances.warmup.is_pending()
            || !self.repair.backfills.is_empty();
        // The GC horizon must keep up with a short backtrack window.
        let pause = || (self.timeline.window() / 4).clamp(TICK, IDLE_PAUSE_MAX);
        (self.storage.is_idle() && !has_work).then(pause)
    }

    /// Runs one round. Returns true if the next should follow at once, because copies are catching up.
    fn maintain_once(&self, state: &mut RoundState) -> bool {
        let (storage, remote) = (&self.storage, self.storage.remote.as_deref());
        state.last_round = std::mem::replace(&mut state.started, Instant::now()).elapsed();
        storage.events.write();
        self.instances.resize_scan_cache();
        let absent = match remote {
            Some(_) if self.volume.failure().is_some() => return false,
            Some(remote) => self.watch_servers(remote, &mut state.servers),
            None if !self.flush_local_nodes(state) => return false,
            None => {
                self.repair.rebuild_lost(false);
                Some(self.repair.absent())
            }
        };
        // Without the manifest's store nothing is changed. An attempt would hold the manifest lock, which statements
        // need, until it timed out.
        let may_edit = absent.is_some();
        storage.note_discarded();
        if let Some(absent) = absent {
            self.timeline.check_clock();
            storage.note_failure(self.repair.rebalance(absent));
        }
        storage.trim_tails(|| self.is_loading());
        let (repaired, has_more) = self.fill_copies(state, may_edit);
        self.instances.warm_some();
        let has_quorum = !self.volume.lacks_quorum();
        self.watch_space(state, may_edit && has_quorum);
        if may_edit && has_quorum {
            storage.note_failure(self.release_groups(&mut state.shrinker));
        }
        match remote {
            Some(remote) => {
                *self.history_share.lock() = remote.history_share(&self.volume);
                remote.adopt(&storage.meta.lock().manifest);
            }
            None => self.tend_local_nodes(state, repaired),
        }
        if state.has_more_to_sweep || state.last_upkeep.elapsed() >= UPKEEP_EVERY {
            state.last_upkeep = Instant::now();
            state.has_more_to_sweep = !self.volume.lacks_quorum() && self.engine_upkeep();
        }
        if may_edit && repaired == 0 && !state.is_backlogged {
            state.pace.runs(|| self.repack_some(&mut state.next_repack));
        }
        // Run the next round at once after any repair, even one that overspent its budget. The budget grows with
        // elapsed time, so this round's duration may already cover the excess.
        repaired > 0 || has_more
    }

    /// Lets the copies in this process catch up, and advances the backfills. Returns the bytes that count against the
    /// rate limit, and whether more records are on their way.
    fn fill_copies(&self, state: &mut RoundState, may_backfill: bool) -> (u64, bool) {
        let (repair, limit) = (&self.repair, self.storage.options.repair_bytes_per_s);
        repair.fetch_missing_blobs();
        let (has_more, gossiped) = repair.gossip();
        self.storage.note_failure(gossiped);
        self.faults.resend();
        state.repairs.grant(state.earned(limit));
        let granted = state.repairs.left();
        let pace = match state.is_backlogged {
            true => Pace::Unthrottled,
            false => Pace::of_repairs(limit, state.last_round),
        };
        let repaired = pace.runs(|| {
            let (moved, hydrated) = repair.hydrate(granted);
            self.storage.note_failure(hydrated);
            match may_backfill {
                true => moved + repair.backfill_some(granted.saturating_sub(moved)),
                false => moved,
            }
        });
        state.repairs.spend(repaired);
        (repaired, has_more)
    }

    /// Whether a bulk load may be under way.
    fn is_loading(&self) -> bool {
        let is_loading = self.instances.serve(|engine| Ok(engine.is_loading()));
        is_loading.unwrap_or(true)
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

    use crate::{Cluster, OpenOptions};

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
