//! The volume of an embedded cluster, and its group commit.
//!
//! ```text
//!   append (in the engine's commit section)   numbers an MTR, no I/O
//!   wait                                      one waiting thread leads: it takes every pending batch, offers it to the copies,
//!                                             writes and syncs each log device once, hands the store's tokens to the copies, and
//!                                             their acknowledgements to the writer; the VDL moves; everybody it covers wakes
//! ```
//! With one log device the leader writes it itself: a commit then costs one batch of durable writes, and no thread hop. With several,
//! each has a thread, and the commit waits for the quorum and not for the slowest [9].
//!
//! | module | is about |
//! |---|---|
//! | `wait` | waiting for an LSN to become durable |
//! | `leader` | who leads a round |
//! | `write` | one device's part of it |
//! | `messages` | everything else that the nodes of a device are told |
//! | `remote` | a round when the nodes are in other processes |
//! | `fault_link` | injected loss and delay on the way to the nodes |
//! | `failure` | why no more commits become durable |

pub(crate) mod change_clock;
pub(crate) mod commit_delay;
pub(crate) mod commit_outcomes;
pub(crate) mod completions;
mod failure;
pub(crate) mod fault_link;
pub(crate) mod flush;
mod leader;
pub(crate) mod log_device;
pub(crate) mod members;
pub(crate) mod messages;
mod outage;
pub(crate) mod redo_stream;
pub(crate) mod remote;
mod wait;
mod write;

use std::sync::{Arc, OnceLock, Weak};
use std::time::Duration;

use aurora_control::growth::ahead_from;
use aurora_page::{Geometry, Lsn, PageId, VolumeId};
use aurora_proto::{Membership, NodeInfo, NodeSet, Numbered, Points, Refused, Volume, Writer};
use aurora_redo::{History, Mtr, PgId};
use smallvec::SmallVec;

use crate::error::Error;
use crate::io::dir_lock::DirectoryLock;
use crate::io::unlink_watch::UnlinkWatch;
use crate::node::Node;
use crate::sync::atomic::{AtomicBool, AtomicU8, AtomicU64, Ordering};
use crate::sync::{Instant, Mutex, RwLock, planted};
use crate::telemetry::metrics::Meter;
use crate::util::waiters::{Parker, Waiters};
use crate::volume::change_clock::ChangeClock;
use crate::volume::commit_delay::CommitDelay;
use crate::volume::commit_outcomes::CommitOutcomes;
use crate::volume::completions::CompletionQueue;
use crate::volume::fault_link::FaultLink;
use crate::volume::log_device::{Device, join_hosts};
use crate::volume::members::first_acks;
use crate::volume::redo_stream::Stream;
use crate::volume::remote::{Commits, RemoteNodes};

pub(crate) use failure::Failure;

/// How long a thread waits before it asks its interrupt again.
pub(crate) const INTERRUPT_EVERY: Duration = Duration::from_millis(50);

/// Every acknowledgement counts.
const COUNTS: u8 = 0;
/// The writer has crashed: no acknowledgement counts until the next one is there.
const HALTED: u8 = 1;
/// A branch may have been written, or not: none counts any more.
const IN_DOUBT: u8 = 2;

/// Why a node is lost whose directory, or the identity in it, has no name any more.
pub(crate) const GONE: &str = "its directory is gone";

/// The volume: protocol cores and the devices they are written to.
pub struct EmbeddedVolume {
    origin: VolumeId,
    /// The volume epoch; it changes with the branch, under the writer's lock.
    epoch: AtomicU64,
    geometry: Geometry,
    /// Gone once the cluster has given the directory up; none on memory disks.
    pub(crate) owner: OnceLock<Weak<DirectoryLock>>,
    /// Of the lock and of the nodes' identity files.
    pub(crate) unlinks: UnlinkWatch,
    pub(crate) writer: Mutex<Writer>,
    /// Changed under the writer's lock.
    vdl: AtomicU64,
    /// What became of every LSN at or below it is known, though the VDL may lie below it since a branch.
    settled: AtomicU64,
    /// A branch is under way: nothing is numbered.
    branching: AtomicBool,
    numbered: AtomicU64,
    segments: AtomicU64,
    /// It has no more than so many.
    segments_max: AtomicU64,
    /// Who writes a page from here on uses the end of the last segment.
    ahead_from: AtomicU64,
    nearly_full: AtomicBool,
    /// Whether acknowledgements count. Changed under the writer's lock.
    counting: AtomicU8,
    /// Who is told of a commit, where a crash came between.
    pub(crate) outcomes: CommitOutcomes,
    /// Batches on their way to nodes whose disks are slow.
    pub(crate) fault_link: FaultLink,
    history: RwLock<Arc<History>>,
    /// The nodes that are here. One that was lost stays until another making of it takes its place.
    pub(crate) nodes: RwLock<Arc<[Arc<Node>]>>,
    /// The nodes there should be.
    pub(crate) members: RwLock<Arc<[NodeInfo]>>,
    /// Those of them that keep the end of the log and no pages.
    pub(crate) tails: RwLock<NodeSet>,
    /// Those of them that do not count in any group. A leaf among the locks.
    pub(crate) out: RwLock<NodeSet>,
    /// Of the group of which the fewest members take part: how many do, of how many that count. A leaf among the locks.
    pub(crate) fewest: RwLock<(usize, usize)>,
    /// When the write quorum was first found unreachable, while it is. A leaf among the locks.
    outage_since: Mutex<Option<Instant>>,
    pub(crate) devices: RwLock<Arc<[Arc<Device>]>>,
    /// The nodes of a distributed cluster, which has no `nodes` and no `devices` here.
    pub(crate) remote: Option<Arc<dyn RemoteNodes>>,
    /// Where the last round to those nodes ends. Changed under the writer's lock.
    in_flight: AtomicU64,
    /// The commits of those rounds. A leaf among the locks.
    commits: Commits,
    /// Held by the one thread that sends, with what it goes by.
    lead: Mutex<CommitDelay>,
    /// Everything numbered up to here has been sent, or is being sent by whoever leads.
    polled: AtomicU64,
    waiters: Waiters,
    pub(crate) completions: Arc<CompletionQueue>,
    /// What replicas follow.
    pub(crate) stream: Stream,
    failure: RwLock<Option<Failure>>,
    failed: AtomicBool,
    /// When pages changed last, for caches of scans.
    pub(crate) changes: ChangeClock,
    pub(crate) meter: Meter,
    /// The thread that leads for commits that no thread waits for.
    log_thread: Mutex<Option<Arc<Parker>>>,
}

impl EmbeddedVolume {
    pub(crate) fn new(
        writer: Writer,
        geometry: Geometry,
        history: Arc<History>,
        nodes: Vec<Arc<Node>>,
        devices: Vec<Arc<Device>>,
        members: &[NodeInfo],
    ) -> Result<EmbeddedVolume, Error> {
        let completions =
            CompletionQueue::new().map_err(|source| Error::io("eventfd".as_ref(), source))?;
        let since = writer.vdl().max(writer.numbered());
        let out = out_of(&writer);
        join_hosts(&nodes, &devices);
        Ok(EmbeddedVolume {
            origin: writer.origin(),
            epoch: AtomicU64::new(writer.epoch()),
            geometry,
            owner: OnceLock::new(),
            unlinks: UnlinkWatch::default(),
            vdl: AtomicU64::new(writer.vdl().0),
            settled: AtomicU64::new(0),
            branching: AtomicBool::new(false),
            numbered: AtomicU64::new(writer.numbered().0),
            segments: AtomicU64::new(writer.pgs() as u64),
            segments_max: AtomicU64::new(u64::MAX),
            ahead_from: AtomicU64::new(ahead_from(&geometry, writer.pgs() as u64).0),
            nearly_full: AtomicBool::new(false),
            stream: Stream::new(writer.numbered()),
            writer: Mutex::new(writer),
            counting: AtomicU8::new(COUNTS),
            outcomes: CommitOutcomes::default(),
            fault_link: FaultLink::default(),
            history: RwLock::new(history),
            nodes: RwLock::new(nodes.into()),
            members: RwLock::new(members.into()),
            tails: RwLock::default(),
            out: RwLock::new(out),
            fewest: RwLock::new((0, 0)),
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

    /// The present History.
    pub(crate) fn history(&self) -> Arc<History> {
        self.history.read().clone()
    }

    /// The volume epoch of this owner.
    pub(crate) fn epoch(&self) -> u64 {
        self.epoch.load(Ordering::Acquire)
    }

    /// What became of everything up to here is known: it is durable, or was left by a branch.
    fn known(&self) -> Lsn {
        self.vdl().max(Lsn(self.settled.load(Ordering::Acquire)))
    }

    /// From now on nothing is numbered, until [`EmbeddedVolume::resume`]: whoever tries is told to begin again.
    pub(crate) fn pause(&self) {
        let _writer = self.writer.lock();
        self.branching.store(true, Ordering::Release);
    }

    /// Ends a pause.
    pub(crate) fn resume(&self) {
        let mut writer = self.writer.lock();
        self.branching.store(false, Ordering::Release);
        if self.end_halt() {
            // The crash did not come about: what was acknowledged meanwhile counts after all.
            first_acks(&mut writer, &self.nodes());
            self.vdl.fetch_max(writer.vdl().0, Ordering::AcqRel);
        }
    }

    /// The writer crashes: nothing more is numbered, and no acknowledgement counts any more, until [`EmbeddedVolume::switch`] or
    /// [`EmbeddedVolume::resume`]. Gives the VDL that stays.
    pub(crate) fn halt(&self) -> Lsn {
        let writer = self.writer.lock();
        self.branching.store(true, Ordering::Release);
        self.counting.fetch_max(HALTED, Ordering::AcqRel);
        writer.vdl()
    }

    /// Acknowledgements count again, if they did not because of a crash. The caller holds the writer's lock.
    fn end_halt(&self) -> bool {
        let ended =
            self.counting
                .compare_exchange(HALTED, COUNTS, Ordering::AcqRel, Ordering::Acquire);
        ended.is_ok()
    }

    /// Whether the writer is crashing.
    pub(crate) fn is_halted(&self) -> bool {
        self.counting.load(Ordering::Acquire) == HALTED
    }

    /// Numbers a commit after which the writer crashes. Whether anybody hears of it is then open; with `lost` it does not even
    /// reach storage. False for a commit that has nothing to make durable.
    pub(crate) fn crash_within<T, E>(
        &self,
        lost: bool,
        commit: impl FnOnce() -> Result<T, E>,
        place: impl FnOnce(&T) -> Lsn,
    ) -> Result<(T, bool), E> {
        // Nothing is sent as long as the lead is held.
        let _lead = self.lead.lock();
        let before = self.numbered();
        let made = commit()?;
        let last = place(&made);
        if last <= before {
            return Ok((made, false));
        }
        self.outcomes.hold(before.next(), last);
        if lost {
            self.halt();
        }
        Ok((made, true))
    }

    /// Goes over to another branch: its writer, and the copies, which `install` has take epoch and History under the writer's
    /// lock, so that no acknowledgement of the one is counted for the other. Nothing is in flight, and nothing is numbered.
    pub(crate) fn switch(&self, history: Arc<History>, install: impl FnOnce() -> Writer) {
        {
            let mut writer = self.writer.lock();
            let was_numbered = writer.numbered();
            *writer = install();
            self.meter.cut();
            self.in_flight.store(0, Ordering::Release);
            // Under the lock: what is newer must not be overwritten by what is older.
            writer.set_lost(self.mute());
            if self.end_halt() {
                // Before anything above them is durable.
                self.outcomes.forget(writer.vdl().next(), was_numbered);
            }
            self.settled
                .fetch_max(history.first_new_lsn().prev().0, Ordering::AcqRel);
            self.changes.mark_all(writer.vdl());
            *self.history.write() = history;
            self.vdl.store(writer.vdl().0, Ordering::Release);
            self.numbered.store(writer.numbered().0, Ordering::Release);
            self.epoch.store(writer.epoch(), Ordering::Release);
        }
        self.completions.advance(self.known(), &self.outcomes);
        self.waiters.wake_all();
    }

    /// VDL, VCL, allocated and LAL.
    pub(crate) fn points(&self) -> Points {
        self.writer.lock().points()
    }

    /// The members of a group that can serve a read at `at`.
    pub(crate) fn readable(&self, pg: PgId, at: Lsn) -> NodeSet {
        let complete = self.writer.lock().readable(pg, at);
        complete.difference(self.tails())
    }

    /// Whether these nodes are a write quorum of a group.
    pub(crate) fn is_write_quorum(&self, pg: PgId, nodes: NodeSet) -> bool {
        self.writer
            .lock()
            .membership(pg)
            .is_some_and(|members| members.write_quorum().satisfied(nodes))
    }

    /// Up to where a write quorum of a group has everything.
    pub(crate) fn pgcl(&self, pg: PgId) -> Lsn {
        self.writer.lock().pgcl(pg)
    }

    /// Up to where a copy of each group must have everything to have all that is durable at this VDL.
    pub(crate) fn durable_by_group(&self, vdl: Lsn) -> Vec<Lsn> {
        let writer = self.writer.lock();
        let groups = (0..writer.pgs() as u32).map(PgId);
        groups.map(|pg| writer.pgcl(pg).min(vdl)).collect()
    }

    /// The newest record of a group.
    pub(crate) fn tail(&self, pg: PgId) -> Lsn {
        self.writer.lock().tail(pg)
    }

    /// The last record of a group up to an LSN, unless the next one has reached its quorum.
    pub(crate) fn last_upto(&self, pg: PgId, lsn: Lsn) -> Option<Lsn> {
        self.writer.lock().last_upto(pg, lsn)
    }

    /// Sets how many segments it may have.
    pub(crate) fn set_segments_max(&self, segments: u64) {
        self.segments_max.store(segments, Ordering::Release);
    }

    /// The volume grew: the manifest with the new group is written.
    pub(crate) fn add_segment(&self, members: Membership) {
        let mut writer = self.writer.lock();
        let pg = PgId(writer.pgs() as u32);
        let holders = members.nodes();
        for node in self.nodes().iter().filter(|n| holders.contains(n.id())) {
            node.add_copy(pg);
        }
        writer.add_pg(members);
        let segments = writer.pgs() as u64;
        self.segments.store(segments, Ordering::Release);
        // Under the lock: whoever writes to the end of the one before says so no more.
        self.ahead_from
            .store(ahead_from(&self.geometry, segments).0, Ordering::Relaxed);
        self.nearly_full.store(false, Ordering::Relaxed);
    }

    /// Whether the last segment will be full soon.
    pub(crate) fn is_nearly_full(&self) -> bool {
        self.nearly_full.load(Ordering::Relaxed)
    }
}

/// The members that are out in some group.
pub(crate) fn out_of(writer: &Writer) -> NodeSet {
    let groups = (0..writer.pgs() as u32).map(PgId);
    let members = groups.filter_map(|pg| writer.membership(pg));
    members
        .map(Membership::out)
        .fold(NodeSet::EMPTY, NodeSet::union)
}

impl Volume for EmbeddedVolume {
    fn origin(&self) -> VolumeId {
        self.origin
    }

    fn vdl(&self) -> Lsn {
        Lsn(self.vdl.load(Ordering::Acquire))
    }

    fn numbered(&self) -> Lsn {
        Lsn(self.numbered.load(Ordering::Acquire))
    }

    fn spent(&self) -> Lsn {
        self.numbered().max(self.history().first_new_lsn().prev())
    }

    fn geometry(&self) -> Geometry {
        self.geometry
    }

    fn segments(&self) -> u64 {
        self.segments.load(Ordering::Acquire)
    }

    fn can_grow(&self) -> bool {
        self.segments() < self.segments_max.load(Ordering::Relaxed)
    }

    fn append(&self, mtr: Mtr) -> Result<Numbered, Refused> {
        // A reader has fenced nobody: it would number what the owner numbers. Asked why, the volume says that it is read-only.
        if self.is_read_only() {
            return Err(Refused::QuorumLost {
                missing: NodeSet::EMPTY,
            });
        }
        let pages: SmallVec<[PageId; 8]> = mtr.records.iter().map(|record| record.page).collect();
        let mut writer = self.writer.lock();
        if self.branching.load(Ordering::Acquire) {
            return Err(Refused::Branching);
        }
        let followed = self.stream.is_on().then(|| mtr.clone());
        let numbered = writer.append(mtr)?;
        if planted("marked after it is numbered") {
            self.numbered.store(numbered.last.0, Ordering::Release);
        }
        let from = self.ahead_from.load(Ordering::Relaxed);
        if pages.iter().any(|page| page.0 >= from) {
            self.nearly_full.store(true, Ordering::Relaxed);
        }
        // Under the lock: before any of it can be durable, and a scan's read point beyond it.
        self.changes.mark(&pages, numbered.last);
        self.numbered.store(numbered.last.0, Ordering::Release);
        if let Some(mtr) = followed.filter(|mtr| !mtr.is_empty()) {
            self.stream.push(numbered, self.origin, mtr);
        }
        if self.remote.is_some() {
            self.commits.add();
        }
        Ok(numbered)
    }
}
