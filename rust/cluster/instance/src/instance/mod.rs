//! One instance of a cluster: an engine with its own cache, writer or replica.

mod following;
pub mod lock_wait;
pub(crate) mod prefetch;
pub mod promotions;
pub mod registry;
pub(crate) mod scan_budget;
pub mod set;
pub mod steps;
pub mod volume;
pub(crate) mod warmup;

use std::ops::Deref;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use aurora_engine::{Engine, EngineConfig};
use aurora_os::error::{Error, Result};
use aurora_os::util::clock::wall_us;
use aurora_os::util::waiters::{Parker, Waiters};
use aurora_page::Lsn;
use aurora_volume::options::OpenOptions;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};

use crate::instance::volume::InstanceVolume;

/// How often a waiting thread polls its interrupt.
const INTERRUPT_EVERY: Duration = Duration::from_millis(50);
/// The number of lag samples kept.
const LAG_SAMPLES: usize = 4096;

/// An instance's name, promotion tier and class. The field names are part of the manifest's format.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct InstanceSpec {
    /// Its name, unique in the cluster.
    pub name: String,
    /// Its promotion tier, from 0, which is first, to 15.
    pub tier: u8,
    /// The instance class: one of [`aurora_control::CLASSES`], or an Amazon name such as `db.r6g.large`. A larger class
    /// has a larger buffer pool.
    pub class: String,
}

/// The configuration of an instance's engine, whose buffer pool has `cache_bytes`.
pub fn engine_config(options: &OpenOptions, cache_bytes: u64) -> EngineConfig {
    let defaults = EngineConfig::default();
    EngineConfig {
        cache_bytes,
        idle_page_us: options.idle_page_us(),
        conflict_bytes: options.conflict_bytes,
        feed_log_bytes: defaults.feed_log_bytes.min(aurora_memory::limit() / 16),
        tx_spill_bytes: options.transaction_spill_bytes,
        replication: true,
        free_memory: aurora_memory::free_for_commit,
        ..defaults
    }
}

/// Recent replica lags: the time from a commit's LSN assignment until it is visible on the replica.
#[derive(Default)]
struct LagSamples {
    us: Vec<u32>,
    next: usize,
}

impl LagSamples {
    fn add(&mut self, us: u32) {
        if self.us.len() < LAG_SAMPLES {
            self.us.push(us);
        } else {
            self.us[self.next] = us;
            self.next = (self.next + 1) % LAG_SAMPLES;
        }
    }

    fn percentile(&self, percent: usize) -> u32 {
        let Some(last) = self.us.len().checked_sub(1) else {
            return 0;
        };
        let at = (self.us.len() * percent / 100).min(last);
        *self.us.clone().select_nth_unstable(at).1
    }
}

/// A replica's redo counters.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Progress {
    /// MTRs that were applied.
    pub mtrs: u64,
    /// Cached pages that the applied MTRs changed.
    pub pages: u64,
    /// How often the replica fell too far behind, dropped its cache and resumed from the newest MTR.
    pub rejoins: u64,
}

/// One instance.
pub struct Instance {
    /// Distinguishes the instance from earlier ones with the same name.
    pub id: u64,
    spec: InstanceSpec,
    engine: Engine<InstanceVolume>,
    waiters: Waiters,
    lags: Mutex<LagSamples>,
    mtrs: AtomicU64,
    pages: AtomicU64,
    rejoins: AtomicU64,
    connections: AtomicUsize,
    removed: AtomicBool,
    /// How many threads were started to follow its link. Only the latest one runs.
    threads_started: AtomicU64,
    paused: AtomicBool,
    /// An injected fault that blocks redo from the writer.
    redo_blocked: AtomicBool,
}

impl Deref for Instance {
    type Target = Engine<InstanceVolume>;

    #[inline]
    fn deref(&self) -> &Engine<InstanceVolume> {
        &self.engine
    }
}

impl Instance {
    /// Wraps `engine`.
    pub fn new(id: u64, spec: InstanceSpec, engine: Engine<InstanceVolume>) -> Instance {
        Instance {
            id,
            spec,
            engine,
            waiters: Waiters::default(),
            lags: Mutex::default(),
            mtrs: AtomicU64::new(0),
            pages: AtomicU64::new(0),
            rejoins: AtomicU64::new(0),
            connections: AtomicUsize::new(0),
            removed: AtomicBool::new(false),
            threads_started: AtomicU64::new(0),
            paused: AtomicBool::new(false),
            redo_blocked: AtomicBool::new(false),
        }
    }

    /// Its name.
    pub fn name(&self) -> &str {
        &self.spec.name
    }

    /// Its promotion tier: 0 is first.
    pub fn tier(&self) -> u8 {
        self.spec.tier
    }

    /// Its class.
    pub fn class(&self) -> &str {
        &self.spec.class
    }

    /// Its name, tier and class.
    pub fn spec(&self) -> &InstanceSpec {
        &self.spec
    }

    /// Views and transactions that are open through an endpoint of this instance.
    pub fn connections(&self) -> usize {
        self.connections.load(Ordering::Relaxed)
    }

    /// Whether the instance was removed from its cluster. Its open views can still read.
    pub fn is_removed(&self) -> bool {
        self.removed.load(Ordering::Acquire)
    }

    pub(crate) fn remove(&self) {
        self.removed.store(true, Ordering::Release);
        self.link().close();
        self.waiters.wake_all();
    }

    /// Pauses or resumes applying redo, to simulate a slow replica in tests.
    pub fn pause(&self, paused: bool) {
        self.paused.store(paused, Ordering::Release);
    }

    pub(crate) fn is_paused(&self) -> bool {
        self.paused.load(Ordering::Acquire) || self.redo_blocked.load(Ordering::Acquire)
    }

    /// Starts or ends the injected fault that blocks redo from the writer.
    pub fn set_redo_blocked(&self, redo_blocked: bool) {
        self.redo_blocked.store(redo_blocked, Ordering::Release);
    }

    /// Records that an MTR with the commit time `time_us` has changed this many cached pages.
    #[inline]
    pub fn applied(&self, pages: usize, time_us: i64) {
        self.mtrs.fetch_add(1, Ordering::Relaxed);
        self.pages.fetch_add(pages as u64, Ordering::Relaxed);
        let lag_us = u32::try_from((wall_us() - time_us).max(0)).unwrap_or(u32::MAX);
        self.lags.lock().add(lag_us);
    }

    /// Counts that the replica dropped its cache and resumed from the newest MTR.
    pub fn rejoined(&self) {
        self.rejoins.fetch_add(1, Ordering::Relaxed);
    }

    /// The instance's redo counters.
    pub fn progress(&self) -> Progress {
        let get = |counter: &AtomicU64| counter.load(Ordering::Relaxed);
        Progress {
            mtrs: get(&self.mtrs),
            pages: get(&self.pages),
            rejoins: get(&self.rejoins),
        }
    }

    /// A percentile of the replica's lag in microseconds: the time from a commit's LSN assignment until it was visible
    /// here.
    pub fn lag_us(&self, percent: usize) -> u32 {
        self.lags.lock().percentile(percent)
    }

    /// Wakes all waiters, so that they recheck the instance's state.
    pub(crate) fn wake_all(&self) {
        self.waiters.wake_all();
    }

    /// Waits until the durable `lsn` is visible on this instance.
    ///
    /// # Errors
    /// [`Error::ReplicaLag`] after `limit`; [`Error::InstanceGone`] when it was removed; [`Error::Interrupted`].
    pub fn wait_until_visible(
        &self,
        lsn: Lsn,
        limit: Option<Duration>,
        interrupt: &dyn Fn() -> bool,
    ) -> Result<()> {
        let begun = Instant::now();
        let parker = Parker::current();
        loop {
            if self.readable() >= lsn {
                return Ok(());
            }
            if self.is_removed() {
                return Err(self.removed_error());
            }
            let left = limit.map_or(INTERRUPT_EVERY, |limit| {
                limit.saturating_sub(begun.elapsed())
            });
            if left.is_zero() {
                return Err(self.lag_error(lsn));
            }
            self.waiters.register(lsn, &parker);
            let woken = self.readable() >= lsn || parker.park(left.min(INTERRUPT_EVERY));
            self.waiters.unregister(&parker);
            if !woken && interrupt() {
                return Err(Error::Interrupted);
            }
        }
    }

    /// The error for a read that needs `expected`, which this replica has not applied.
    pub fn lag_error(&self, expected: Lsn) -> Error {
        Error::ReplicaLag {
            instance: self.name().to_owned(),
            expected,
            got: self.readable(),
        }
    }

    fn removed_error(&self) -> Error {
        Error::InstanceGone {
            instance: self.name().to_owned(),
        }
    }
}

/// A view or transaction that is open at an instance.
pub struct Connection(Arc<Instance>);

impl Connection {
    /// Counts a new connection to the instance.
    pub fn open(instance: &Arc<Instance>) -> Connection {
        instance.connections.fetch_add(1, Ordering::Relaxed);
        Connection(instance.clone())
    }

    /// The instance.
    pub fn instance(&self) -> &Arc<Instance> {
        &self.0
    }
}

impl Drop for Connection {
    fn drop(&mut self) {
        self.0.connections.fetch_sub(1, Ordering::Relaxed);
    }
}
