//! Several processes on one cluster: forwarded commits, remote locks and changes of sequencer.
//!
//! The protocol is the product's, in [`aurora_engine::member`]. This module replaces its sockets and threads. It also
//! replaces storage with a simple model, because other scenarios test the quorums.
//!
//! | Module | Role |
//! |---|---|
//! | `volume` | the log, of which a recovery keeps at least the durable part |
//! | `link` | ordered streams over the simulated network |
//! | `election` | the directory lock, and who takes it |
//! | `owner` | the sequencer's process |
//! | `member` | a follower's process |
//! | `client` | transactions that append to lists |

mod client;
mod election;
mod link;
mod member;
mod owner;
pub mod volume;

use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;
use std::rc::Rc;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, AtomicU64, Ordering};

use aurora_engine::member::{Counters, MemberRole};
use aurora_engine::{EngineConfig, MemorySpillStore, SharedWords};
use aurora_page::Geometry;

use crate::config::Config;
use crate::env::net::Net;
use crate::env::rng::Rng;
use crate::managed::Occurrence;
use crate::report::Report;
use crate::shared::client::Lists;
use crate::shared::election::Lock;
use crate::shared::member::Process;
use crate::shared::owner::Owner;
use crate::shared::volume::ModelVolume;
use crate::simulation::caught;
use crate::simulation::trace::Trace;

/// Every process takes a step at this interval.
const STEP_US: u64 = 100;
/// The interval at which members report their oldest read points and the owner sends heartbeats.
const TICK_US: u64 = 10_000;
const LEASE_US: u64 = 100_000;
/// After the faults have ended, all transactions must end and release their locks within this time.
const QUIESCE_US: u64 = 3_000_000;
const WORKERS: usize = 4;

/// The memory that the processes of one machine share.
#[derive(Default)]
struct SharedMemory {
    position: AtomicU64,
    members: AtomicU32,
}

impl SharedWords for SharedMemory {
    fn range_words(&self) -> &[AtomicU64] {
        &[]
    }
}

impl Counters for SharedMemory {
    fn position(&self) -> u64 {
        self.position.load(Ordering::Relaxed)
    }

    fn advance(&self) -> u64 {
        self.position.fetch_add(1, Ordering::Relaxed) + 1
    }

    fn next_member(&self) -> u32 {
        self.members.fetch_add(1, Ordering::Relaxed) + 1
    }
}

/// What the processes of a run share.
struct Cluster {
    config: Config,
    now_us: Cell<u64>,
    rng: RefCell<Rng>,
    net: RefCell<Net>,
    volume: Arc<ModelVolume>,
    /// The temporary files of all processes.
    spill_store: Arc<MemorySpillStore>,
    owner: RefCell<Option<Owner>>,
    lock: Cell<Lock>,
    /// When a process last took the lock.
    elected_us: Cell<u64>,
    /// How often owners have ranked their members.
    rankings: Cell<u64>,
    /// The session of the newest process.
    sessions: Cell<u64>,
    counters: Arc<SharedMemory>,
    /// The ids of the members that held locks when the last owner exited cleanly.
    holders: RefCell<Vec<u32>>,
    /// The sessions whose snapshots an owner has legitimately stopped protecting from GC. One is removed when it
    /// reconnects.
    lapsed: RefCell<BTreeSet<u64>>,
    lists: RefCell<Lists>,
    trace: RefCell<Trace>,
    report: RefCell<Report>,
}

/// Runs one seed.
pub(crate) fn run(config: Config, trace: Trace) -> Report {
    let mut rng = Rng::new(config.seed);
    let geometry = Geometry::new(config.page_bytes, config.segment_pages);
    let cluster = Rc::new(Cluster {
        now_us: Cell::new(0),
        net: RefCell::new(Net::new(rng.fork(), config.net)),
        rng: RefCell::new(rng.fork()),
        volume: Arc::new(ModelVolume::new(geometry)),
        spill_store: Arc::default(),
        owner: RefCell::default(),
        lock: Cell::new(Lock::Owned),
        elected_us: Cell::new(0),
        rankings: Cell::new(0),
        sessions: Cell::new(0),
        counters: Arc::default(),
        holders: RefCell::default(),
        lapsed: RefCell::default(),
        lists: RefCell::default(),
        trace: RefCell::new(trace),
        report: RefCell::new(Report::blank(config.seed)),
        config,
    });
    if let Err(what) = caught(|| play(&cluster, rng)).and_then(|played| played) {
        cluster.fail(what);
    }
    let trace = cluster.trace.borrow();
    Report {
        hash: trace.hash(),
        events: trace.events(),
        now_us: cluster.now_us.get(),
        trace: trace.tail(usize::MAX),
        ..cluster.report.take()
    }
}

fn play(cluster: &Rc<Cluster>, mut fault_rng: Rng) -> Result<(), String> {
    let config = &cluster.config;
    *cluster.owner.borrow_mut() = Some(Owner::create(cluster)?);
    let mut roles = vec![MemberRole::Worker; WORKERS];
    roles.push(*fault_rng.pick(&[MemberRole::Replica, MemberRole::Reader]));
    let mut processes = Vec::from_iter(roles.iter().map(|role| Process::new(cluster, *role)));
    let mut fault_us = config.fault_interval_us;
    while cluster.report.borrow().failure.is_none() {
        let now_us = cluster.now_us.get() + STEP_US;
        cluster.now_us.set(now_us);
        if now_us >= fault_us
            && !cluster.is_ending()
            && cluster.report.borrow().faults < config.faults_max
        {
            cluster.report.borrow_mut().faults += 1;
            fault_us = now_us + fault_rng.between(1, 2 * config.fault_interval_us);
            let victim = &mut processes[fault_rng.index(roles.len())];
            match fault_rng.below(10) {
                0..=2 => cluster.end_owner(Owner::kill),
                3 | 4 => cluster.end_owner(Owner::hand_over),
                5 => victim.break_link(cluster),
                6 => victim.pause(cluster, fault_rng.between(1, 2 * LEASE_US)),
                7 | 8 => victim.fail_waits(cluster),
                _ => victim.restart(cluster),
            }
        }
        if matches!(cluster.lock.get(), Lock::OpensAt(us) if us <= now_us) {
            cluster.lock.set(Lock::Owned);
            *cluster.owner.borrow_mut() = Some(Owner::take_over(cluster)?);
        }
        if let Some(owner) = cluster.owner.borrow_mut().as_mut() {
            owner.step(cluster);
        }
        for index in 0..processes.len() {
            let has_members = processes.iter().any(Process::is_registered);
            if processes[index].step(cluster, has_members)? {
                cluster.elect(
                    &processes[index].voter,
                    processes.iter().map(|it| &it.voter),
                );
            }
        }
        if cluster.is_ending()
            && processes.iter().all(Process::is_done)
            && cluster.spill_store.bytes() == 0
            && let Some(owner) = cluster
                .owner
                .borrow()
                .as_ref()
                .filter(|owner| !owner.has_locks())
        {
            return cluster.lists.borrow_mut().check(owner);
        }
        if now_us > config.end_us + QUIESCE_US {
            return Err(
                "[14] shared: transactions, their locks or their temporary files remain".into(),
            );
        }
    }
    Ok(())
}

impl Cluster {
    /// Ends the owner, if there is one. Its process takes a while to exit.
    fn end_owner(&self, end: fn(Owner, &Cluster)) {
        if let Some(owner) = self.owner.take() {
            end(owner, self);
            let exited_us = self.now_us.get() + self.between(0, 8_000);
            self.lock.set(Lock::FreeFrom(exited_us));
        }
    }

    fn is_ending(&self) -> bool {
        self.now_us.get() >= self.config.end_us
    }

    fn is_tick(&self) -> bool {
        self.now_us.get().is_multiple_of(TICK_US)
    }

    fn engine_config(&self) -> EngineConfig {
        EngineConfig {
            cache_bytes: self.config.cache_bytes,
            idle_page_us: self.config.idle_page_us(),
            conflict_bytes: self.config.conflict_bytes,
            last_time_us: self.volume.last_time_us(),
            tx_spill_bytes: self
                .config
                .spill_bytes
                .unwrap_or(EngineConfig::default().tx_spill_bytes),
            ..EngineConfig::default()
        }
    }

    fn between(&self, low: u64, high: u64) -> u64 {
        self.rng.borrow_mut().between(low, high)
    }

    fn chance(&self, per_mille: u32) -> bool {
        self.rng.borrow_mut().chance(per_mille)
    }

    fn note(&self, what: std::fmt::Arguments<'_>) {
        self.trace.borrow_mut().note(self.now_us.get(), what);
    }

    fn count(&self, what: Occurrence) {
        *self.report.borrow_mut().occurred.entry(what).or_default() += 1;
    }

    /// Records an invariant violation. The first one ends the run.
    fn fail(&self, what: String) {
        self.note(format_args!("VIOLATION {what}"));
        self.report.borrow_mut().failure.get_or_insert(what);
    }
}
