//! The volume of a cluster, and its group commit.
//!
//! No other lock is taken while a *leaf lock* is held.
//!
//! `append` assigns LSNs to an MTR under the engine's commit lock, without I/O. The committer then calls `wait`. One
//! waiting thread becomes the *leader* and runs a *round*, which is one group commit:
//!
//! ```text
//!   A appends LSNs 11-12 and leads    offers the batch to the copies, then writes and syncs each WAL device
//!   B appends 13, C appends 14-15     both find the leader lock taken, and park
//!   A's sync ends                     the copies acknowledge; VDL = 12; A wakes B to lead, and returns
//!   B leads                           one write covers 13-15; VDL = 15; B wakes C
//! ```
//! With one WAL device the leader writes it itself, so a commit costs one batch of durable writes and no context
//! switch. With several, each device has a thread, and the commit waits for the quorum rather than the slowest [9].
//!
//! | module | subject |
//! |---|---|
//! | `wait` | waiting for an LSN to become durable |
//! | `leader` | choosing the leader of a round |
//! | `write` | one device's part of a round |
//! | `messages` | other messages to the nodes of a device |
//! | `remote` | a round when the nodes are in other processes |
//! | `fault_link` | injected loss and delay on the links to the nodes |
//! | `failure` | the failures that stop commits |

pub mod change_clock;
pub(crate) mod commit_delay;
pub(crate) mod commit_outcomes;
pub mod completions;
mod failure;
pub(crate) mod fault_link;
pub(crate) mod flush;
mod leader;
pub mod log_device;
pub mod messages;
pub mod nodes;
mod outage;
pub(crate) mod remote;
mod wait;
pub mod wake_chain;
mod write;

use std::sync::{Arc, OnceLock, Weak};
use std::time::Duration;

use aurora_control::growth::GrowthWatch;
use aurora_os::error::{Error, Result};
use aurora_os::io::dir_lock::DirectoryLock;
use aurora_os::io::unlink_watch::UnlinkWatch;
use aurora_os::sync::atomic::{AtomicBool, AtomicU8, AtomicU64, Ordering};
use aurora_os::sync::{Instant, Mutex, MutexGuard, RwLock, planted};
use aurora_os::util::waiters::{Parker, Waiters};
use aurora_page::{Geometry, Lsn, PageId, VolumeId};
use aurora_proto::{AssignedLsns, Membership, NodeInfo, NodeSet, Points, Refused, Volume, Writer};
use aurora_redo::{History, Mtr, PgId};
use smallvec::SmallVec;

use crate::node::Node;
use crate::telemetry::metrics::Meter;
use crate::volume::change_clock::ChangeClock;
use crate::volume::commit_delay::CommitDelay;
use crate::volume::commit_outcomes::CommitOutcomes;
use crate::volume::completions::CompletionQueue;
use crate::volume::fault_link::FaultLink;
use crate::volume::log_device::{Device, join_hosts};
use crate::volume::nodes::first_acks;
use crate::volume::remote::{Commits, RemoteNodes};
use crate::volume::wake_chain::WakeChain;

pub use failure::Failure;

/// How often a waiting thread polls its interrupt.
pub const INTERRUPT_EVERY: Duration = Duration::from_millis(50);

/// The normal state of `ack_state`: the nodes' acknowledgements advance the VDL.
const ACKS_ACCEPTED: u8 = 0;
/// The writer has crashed. Acknowledgements are ignored until the next writer takes over.
const HALTED: u8 = 1;
/// A timeline switch may or may not be in the manifest. Acknowledgements are ignored permanently.
const IN_DOUBT: u8 = 2;

/// The reason recorded for a node whose directory or identity file was removed.
pub(crate) const DIRECTORY_MISSING: &str = "its directory is gone";

/// The protection group that stores a page.
#[inline]
pub fn group_of(geometry: Geometry, page: PageId) -> PgId {
    PgId(geometry.segment_of(page) as u32)
}

/// The volume: the protocol's state machines and the WAL devices.
pub struct ClusterVolume {
    origin: VolumeId,
    /// The volume epoch. It changes with each timeline switch, under the writer's lock.
    epoch: AtomicU64,
    geometry: Geometry,
    /// The directory lock, until the cluster releases it. Unset for an in-memory cluster.
    pub(crate) owner: OnceLock<Weak<DirectoryLock>>,
    /// Watches the lock file and the nodes' identity files.
    pub(crate) unlinks: UnlinkWatch,
    pub(crate) writer: Mutex<Writer>,
    /// The volume durable LSN. Changed under the writer's lock.
    vdl: AtomicU64,
    /// Every LSN up to this one is either durable or discarded. It can exceed the VDL after a timeline switch.
    settled: AtomicU64,
    numbered: AtomicU64,
    segments: AtomicU64,
    /// The maximum number of segments.
    segments_max: AtomicU64,
    growth: GrowthWatch,
    /// Whether acknowledgements are applied: `ACKS_ACCEPTED`, `HALTED` or `IN_DOUBT`. Changed under the writer's lock.
    ack_state: AtomicU8,
    /// The outcomes of commits that were in flight at a writer crash.
    pub outcomes: CommitOutcomes,
    /// Injects loss and delay into the links to the nodes.
    pub fault_link: FaultLink,
    history: RwLock<Arc<History>>,
    /// The open nodes. A lost node stays until its rebuilt incarnation replaces it.
    pub(crate) nodes: RwLock<Arc<[Arc<Node>]>>,
    /// The nodes that the manifest lists.
    pub(crate) listed: RwLock<Arc<[NodeInfo]>>,
    /// The nodes that hold log-only copies.
    pub(crate) tails: RwLock<NodeSet>,
    /// The nodes that are excluded from quorums. A leaf lock.
    pub(crate) excluded: RwLock<NodeSet>,
    /// The (available, voting) node counts of the group with the fewest available nodes. A leaf lock.
    pub(crate) weakest_group_counts: RwLock<(usize, usize)>,
    /// The start of the current loss of the write quorum. A leaf lock.
    outage_since: Mutex<Option<Instant>>,
    pub(crate) devices: RwLock<Arc<[Arc<Device>]>>,
    /// The nodes of a distributed cluster, which has no `nodes` and no `devices` here.
    pub(crate) remote: Option<Arc<dyn RemoteNodes>>,
    /// The last LSN of the latest round sent to remote nodes. Changed under the writer's lock.
    in_flight: AtomicU64,
    /// Counts the commits of remote rounds. A leaf lock.
    commits: Commits,
    /// The leader lock. It also guards the statistics that decide the commit delay.
    lead: Mutex<CommitDelay>,
    /// Every LSN up to this one has been sent, or is being sent by the leader.
    polled: AtomicU64,
    waiters: Waiters,
    /// Notifies event loops of durable commits and granted locks.
    pub completions: Arc<CompletionQueue>,
    /// The threads of the replicas in this process.
    pub followers: WakeChain,
    failure: RwLock<Option<Failure>>,
    failed: AtomicBool,
    /// Tracks the LSN of each page's last change, to validate the scan cache and the disk cache.
    pub changes: ChangeClock,
    /// The metrics of commits and reads.
    pub meter: Meter,
    /// Wakes the log thread, which leads group commits when only event loops are waiting.
    log_thread: Mutex<Option<Arc<Parker>>>,
}

impl ClusterVolume {
    /// Builds the volume around a recovered `writer`, with its open nodes and their devices.
    pub fn new(
        writer: Writer,
        geometry: Geometry,
        history: Arc<History>,
        nodes: Vec<Arc<Node>>,
        devices: Vec<Arc<Device>>,
        listed: &[NodeInfo],
    ) -> Result<ClusterVolume> {
        let completions =
            CompletionQueue::new().map_err(|source| Error::io("eventfd".as_ref(), source))?;
        let since = writer.vdl().max(writer.last_assigned_lsn());
        let excluded = excluded_nodes_of(&writer);
        join_hosts(&nodes, &devices);
        Ok(ClusterVolume {
            origin: writer.origin(),
            epoch: AtomicU64::new(writer.epoch()),
            geometry,
            owner: OnceLock::new(),
            unlinks: UnlinkWatch::default(),
            vdl: AtomicU64::new(writer.vdl().0),
            settled: AtomicU64::new(0),
            numbered: AtomicU64::new(writer.last_assigned_lsn().0),
            segments: AtomicU64::new(writer.pgs() as u64),
            segments_max: AtomicU64::new(u64::MAX),
            growth: GrowthWatch::new(&geometry, writer.pgs() as u64),
            followers: WakeChain::default(),
            writer: Mutex::new(writer),
            ack_state: AtomicU8::new(ACKS_ACCEPTED),
            outcomes: CommitOutcomes::default(),
            fault_link: FaultLink::default(),
            history: RwLock::new(history),
            nodes: RwLock::new(nodes.into()),
            listed: RwLock::new(listed.into()),
            tails: RwLock::default(),
            excluded: RwLock::new(excluded),
            weakest_group_counts: RwLock::new((0, 0)),
            outage_since: Mutex::new(None),
            devices: RwLock::new(devices.into()),
            remote: None,
            in_flight: AtomicU64::new(0),
            commits: Commits::default(),
            lead: Mutex::default(),
            polled: AtomicU64::new(since.0),
            waiters: Waiters::default(),
            completions: Arc::new(completions),
            failure: RwLock::new(None),
            failed: AtomicBool::new(false),
            changes: ChangeClock::new(since),
            meter: Meter::new(),
            log_thread: Mutex::new(None),
        })
    }

    /// The current timeline.
    #[inline]
    pub fn history(&self) -> Arc<History> {
        self.history.read().clone()
    }

    /// The volume epoch of this owner.
    #[inline]
    pub fn epoch(&self) -> u64 {
        self.epoch.load(Ordering::Acquire)
    }

    /// Locks the protocol state of the writer. Commits wait meanwhile.
    pub fn lock_writer(&self) -> MutexGuard<'_, Writer> {
        self.writer.lock()
    }

    /// The LSN up to which every record is either durable or discarded by a timeline switch.
    fn known(&self) -> Lsn {
        self.vdl().max(Lsn(self.settled.load(Ordering::Acquire)))
    }

    /// Stops assigning LSNs until [`ClusterVolume::resume`]. Appends fail with `Refused::Branching` meanwhile.
    pub fn pause(&self) {
        self.writer.lock().set_paused(true);
    }

    /// Ends a pause.
    pub fn resume(&self) {
        let mut writer = self.writer.lock();
        writer.set_paused(false);
        if self.end_halt() {
            // The injected writer crash was cancelled, so apply the acknowledgements that were ignored meanwhile.
            first_acks(&mut writer, &self.nodes());
            self.vdl.fetch_max(writer.vdl().0, Ordering::AcqRel);
        }
    }

    /// Simulates a writer crash: assigns no LSNs and ignores acknowledgements until [`ClusterVolume::switch`] or
    /// [`ClusterVolume::resume`]. Returns the frozen VDL.
    pub fn halt(&self) -> Lsn {
        let mut writer = self.writer.lock();
        writer.set_paused(true);
        self.ack_state.fetch_max(HALTED, Ordering::AcqRel);
        writer.vdl()
    }

    /// Accepts acknowledgements again after `halt`, and returns whether the volume was halted. The caller holds the
    /// writer's lock.
    fn end_halt(&self) -> bool {
        let ended = self.ack_state.compare_exchange(
            HALTED,
            ACKS_ACCEPTED,
            Ordering::AcqRel,
            Ordering::Acquire,
        );
        ended.is_ok()
    }

    /// Whether the writer is crashing.
    #[inline]
    pub fn is_halted(&self) -> bool {
        self.ack_state.load(Ordering::Acquire) == HALTED
    }

    /// Runs a commit and withholds its acknowledgement, ahead of an injected writer crash. With `lost`, the commit does
    /// not become durable either. The returned flag is false if the commit wrote nothing.
    pub fn commit_before_crash<T, E>(
        &self,
        lost: bool,
        commit: impl FnOnce() -> Result<T, E>,
        lsn_of: impl FnOnce(&T) -> Lsn,
    ) -> Result<(T, bool), E> {
        // Nothing is sent while the leader lock is held.
        let _lead = self.lead.lock();
        let before = self.last_assigned_lsn();
        let made = commit()?;
        let last = lsn_of(&made);
        if last <= before {
            return Ok((made, false));
        }
        self.outcomes.hold(before.next(), last);
        if lost {
            self.halt();
        }
        Ok((made, true))
    }

    /// Switches to a new timeline. `install` gives the copies the new epoch and timeline, and returns the new writer.
    /// It runs under the writer's lock, so that acknowledgements of the two timelines cannot mix. The volume must be
    /// paused, with nothing in flight.
    pub fn switch(&self, history: Arc<History>, install: impl FnOnce() -> Writer) {
        {
            let mut writer = self.writer.lock();
            let (was_numbered, is_paused) = (writer.last_assigned_lsn(), writer.is_paused());
            *writer = install();
            writer.set_paused(is_paused);
            self.meter.cut();
            self.in_flight.store(0, Ordering::Release);
            // Read the unavailable nodes and pass them to the writer under its lock, so that a stale set cannot
            // overwrite a newer one.
            writer.set_lost(self.unavailable_nodes());
            if self.end_halt() {
                // Mark these LSNs as lost before the VDL can pass them.
                self.outcomes.forget(writer.vdl().next(), was_numbered);
            }
            self.settled
                .fetch_max(history.first_new_lsn().prev().0, Ordering::AcqRel);
            self.changes.mark_all(writer.vdl());
            // Whoever sees the new timeline and then opens a link of the feed must get its tip.
            self.numbered
                .store(writer.last_assigned_lsn().0, Ordering::Release);
            *self.history.write() = history;
            self.vdl.store(writer.vdl().0, Ordering::Release);
            self.epoch.store(writer.epoch(), Ordering::Release);
        }
        self.wake_committers();
    }

    /// Returns the log positions: the VDL, the VCL, the highest assigned LSN and the LSN allocation limit.
    pub fn points(&self) -> Points {
        self.writer.lock().points()
    }

    /// The nodes of a group that can serve a read at `at`.
    pub fn readable(&self, pg: PgId, at: Lsn) -> NodeSet {
        let complete = self.writer.lock().readable(pg, at);
        complete.difference(self.tails())
    }

    /// Whether these nodes are a write quorum of a group.
    pub fn is_write_quorum(&self, pg: PgId, nodes: NodeSet) -> bool {
        self.writer
            .lock()
            .membership(pg)
            .is_some_and(|membership| membership.write_quorum().satisfied(nodes))
    }

    /// The LSN up to which a write quorum of the group is complete.
    pub fn pgcl(&self, pg: PgId) -> Lsn {
        self.writer.lock().pgcl(pg)
    }

    /// For each group, the SCL at which a copy holds all records that are durable at `vdl`.
    pub fn durable_by_group(&self, vdl: Lsn) -> Vec<Lsn> {
        let writer = self.writer.lock();
        let groups = (0..writer.pgs() as u32).map(PgId);
        groups.map(|pg| writer.pgcl(pg).min(vdl)).collect()
    }

    /// The newest record of a group.
    pub fn tail(&self, pg: PgId) -> Lsn {
        self.writer.lock().tail(pg)
    }

    /// Returns the LSN of a group's last record at or below `lsn`. `None` once the group's next record has reached a
    /// write quorum, because the writer then no longer tracks it.
    pub fn last_upto(&self, pg: PgId, lsn: Lsn) -> Option<Lsn> {
        self.writer.lock().last_upto(pg, lsn)
    }

    /// Sets the maximum number of segments.
    pub fn set_segments_max(&self, segments: u64) {
        self.segments_max.store(segments, Ordering::Release);
    }

    /// Adds a protection group, which must already be in the manifest.
    pub fn add_segment(&self, membership: Membership) {
        let mut writer = self.writer.lock();
        let pg = PgId(writer.pgs() as u32);
        let holders = membership.nodes();
        for node in self.nodes().iter().filter(|n| holders.contains(n.id())) {
            node.add_copy(pg);
        }
        writer.add_pg(membership);
        let segments = writer.pgs() as u64;
        self.segments.store(segments, Ordering::Release);
        self.growth.on_grown(&self.geometry, segments);
    }

    /// Whether the last segment will be full soon.
    pub(crate) fn is_nearly_full(&self) -> bool {
        self.growth.is_nearly_full()
    }
}

/// The nodes that are excluded from some group's quorum.
pub fn excluded_nodes_of(writer: &Writer) -> NodeSet {
    let groups = (0..writer.pgs() as u32).map(PgId);
    let memberships = groups.filter_map(|pg| writer.membership(pg));
    memberships
        .map(Membership::excluded_nodes)
        .fold(NodeSet::EMPTY, NodeSet::union)
}

impl Volume for ClusterVolume {
    #[inline]
    fn origin(&self) -> VolumeId {
        self.origin
    }

    #[inline]
    fn vdl(&self) -> Lsn {
        Lsn(self.vdl.load(Ordering::Acquire))
    }

    #[inline]
    fn last_assigned_lsn(&self) -> Lsn {
        Lsn(self.numbered.load(Ordering::Acquire))
    }

    fn spent(&self) -> Lsn {
        self.last_assigned_lsn()
            .max(self.history().first_new_lsn().prev())
    }

    #[inline]
    fn geometry(&self) -> Geometry {
        self.geometry
    }

    #[inline]
    fn segments(&self) -> u64 {
        self.segments.load(Ordering::Acquire)
    }

    #[inline]
    fn can_grow(&self) -> bool {
        self.segments() < self.segments_max.load(Ordering::Relaxed)
    }

    fn append(&self, mtr: Mtr) -> Result<AssignedLsns, Refused> {
        // Reject appends after a read-only open. Such an open has not fenced the owner, so the two processes would
        // assign the same LSNs. The error here is a placeholder, and `check` gives the caller the real reason.
        if self.is_read_only() {
            return Err(Refused::QuorumLost {
                missing: NodeSet::EMPTY,
            });
        }
        let pages: SmallVec<[PageId; 8]> = mtr.records.iter().map(|record| record.page).collect();
        let mut writer = self.writer.lock();
        let numbered = writer.append(mtr)?;
        if planted("marked after it is numbered") {
            self.numbered.store(numbered.last.0, Ordering::Release);
        }
        self.growth.on_written(&pages);
        // Mark the pages as changed under the writer's lock, before these records can be durable and visible to a scan.
        self.changes.mark(&pages, numbered.last);
        self.numbered.store(numbered.last.0, Ordering::Release);
        if self.remote.is_some() {
            self.commits.add();
        }
        Ok(numbered)
    }
}
