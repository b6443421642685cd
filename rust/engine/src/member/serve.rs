//! Serves the requests on one member's link: locks, commits, syncs and reports.
//!
//! All transactions of a member share its link, so a commit that takes long moves to another [`Lane`]. The driver gives
//! each lane a thread.

use std::time::Duration;

use aurora_page::{Lsn, invariant};
use aurora_proto::Volume;
use aurora_redo::History;

use crate::engine::Engine;
use crate::error::{Attempt, EngineError, Stop};
use crate::forwarding::forwarder::CommitRequest;
use crate::forwarding::row_stream::RowBatch;
use crate::forwarding::sequencer::{Received, Violation};
use crate::forwarding::write_set::{CommitId, WriteSet};
use crate::lock_wait::TxnId;
use crate::locks::forwarded::LockRequest;
use crate::member::hub::{Hub, Peer, Running};
use crate::member::message::{MemberRole, ToMember, ToOwner};
use crate::member::ports::{LinkError, OwnerProcess};
use crate::member::replies::Batch;
use crate::sync::atomic::Ordering;
use crate::txn::Commit;

/// A commit of this many rows, or as many KiB, is slow once it has had a cache miss, because it may have one for each
/// row.
const SLOW_COLD_SIZE: usize = 64;

/// Measures how long the other end of a link has been silent.
#[derive(Debug)]
pub struct Lease {
    period: Duration,
    silence: Duration,
}

impl Lease {
    /// Begins a lease that expires after `period` without a message.
    pub fn new(period: Duration) -> Lease {
        let silence = Duration::ZERO;
        Lease { period, silence }
    }

    /// How long one read may wait.
    pub fn read_limit(&self) -> Duration {
        self.period / 4
    }

    /// Notes a read that took `waited`. It counts only up to its limit, so that a pause of the owner does not expire
    /// the members' leases.
    pub fn note_read(&mut self, has_arrived: bool, waited: Duration) {
        self.silence = match has_arrived {
            true => Duration::ZERO,
            false => self.silence + waited.min(self.read_limit()),
        };
    }

    /// Whether the driver must end the link, and dismiss the member.
    pub fn expels<X>(&self, peer: &Peer<X>) -> bool {
        self.silence >= self.period && !peer.is_own
    }
}

/// Where a commit runs. It only ever moves down this list.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Lane {
    /// Between two messages of the link.
    Link,
    /// After the member's earlier slow commits. It is large, or has to wait for long.
    Slow,
    /// On its own, because it may take hours: it is spilled, waits for a spilled commit, or runs a user's function.
    Detached,
}

/// A commit that a member has sent, and that has no outcome yet.
pub struct PeerCommit {
    id: CommitId,
    /// The sequencer's branch on which the transaction ran.
    branch: u64,
    token: Option<String>,
    set: WriteSet,
    lane: Lane,
    received: Option<Box<Received>>,
    /// The rows of a spilled commit that are being checked.
    rows: Option<RowBatch>,
    /// Whether the transaction had locks when the commit moved off the link.
    has_locks: bool,
}

impl PeerCommit {
    /// Where it must run.
    pub fn lane(&self) -> Lane {
        self.lane
    }

    /// The member's transaction.
    pub fn txn(&self) -> TxnId {
        self.set.txn()
    }

    /// The lane in which the commit may wait for `stop`.
    fn lane_for(&self, stop: &Stop) -> Lane {
        let is_unbounded = matches!(
            stop,
            Stop::Yield | Stop::StoreBlobs(_) | Stop::WaitSpilledCommit(_) | Stop::NeedResults(_)
        );
        match (self.lane, stop) {
            (Lane::Link, Stop::WaitCommit | Stop::NeedFeatureLevel) => Lane::Slow,
            (Lane::Link, Stop::NeedPage { .. }) if self.set.reaches(SLOW_COLD_SIZE) => Lane::Slow,
            (Lane::Link, _) if is_unbounded => Lane::Slow,
            (Lane::Slow, _) if is_unbounded => Lane::Detached,
            (lane, _) => lane,
        }
    }
}

/// What the driver must do after [`Hub::serve`].
#[expect(clippy::large_enum_variant, reason = "most messages are commits")]
pub enum Served<S> {
    /// Nothing.
    Done,
    /// Run this commit in its lane, with [`Peer::step_commit`] and then [`Peer::end_commit`].
    Commit(PeerCommit),
    /// Wake the commits that lack rows.
    Rows,
    /// Take note of the member's status.
    Status(S),
}

/// The result of [`Peer::step_commit`].
#[derive(Debug)]
pub enum Progress {
    /// The commit has its LSN.
    Committed(Commit),
    /// The commit must continue in its new lane.
    Moved,
    /// The commit continues once [`Peer::has_rows`].
    LacksRows,
}

impl<X> Hub<X> {
    /// Serves the next message of a link. The replies that must wait for durability are added to `batch`.
    pub fn serve<P: OwnerProcess, S>(
        &self,
        process: &P,
        peer: &Peer<X>,
        message: ToOwner<S>,
        batch: &mut Batch<P::Error>,
    ) -> Result<Served<S>, Violation> {
        invariant!(
            !cfg!(debug_assertions) || self.claims.lock().is_over(),
            "[19] a link is served while the last owner's locks may still be claimed"
        );
        match message {
            ToOwner::Report(points, status) => {
                if !peer.is_own {
                    peer.guest.report(points);
                }
                return Ok(Served::Status(status));
            }
            ToOwner::Sync(sync) => batch.add_sync(sync),
            _ if peer.role == MemberRole::Reader => return Err(Violation("a write as a reader")),
            ToOwner::Lock(request) => {
                (self.config.note_activity)();
                if let Some(request) = peer.postpone(request) {
                    peer.serve_lock(process, request)?;
                }
            }
            ToOwner::Commit(request) => {
                (self.config.note_activity)();
                return self.serve_commit(process, peer, request, batch);
            }
        }
        Ok(Served::Done)
    }

    fn serve_commit<P: OwnerProcess, S>(
        &self,
        process: &P,
        peer: &Peer<X>,
        request: CommitRequest,
        batch: &mut Batch<P::Error>,
    ) -> Result<Served<S>, Violation> {
        match request {
            CommitRequest::Commit {
                id,
                branch,
                token,
                set,
            } => {
                let mut commit = PeerCommit {
                    id,
                    branch: branch.wrapping_sub(self.config.branch_offset),
                    token,
                    set,
                    lane: Lane::Link,
                    received: None,
                    rows: None,
                    has_locks: false,
                };
                // A schema change must not overtake the slow commits, which the member would then have to resend.
                let has_slow = || peer.running.lock().iter().any(|it| !it.is_detached);
                let set = &commit.set;
                if set.is_spilled() {
                    peer.move_to(Lane::Detached, &mut commit);
                } else if set.reaches(self.config.limits.slow_size)
                    || set.has_drafts() && has_slow()
                {
                    peer.move_to(Lane::Slow, &mut commit);
                }
                return Ok(Served::Commit(commit));
            }
            // A commit that has failed since it asked for rows is no longer listed.
            CommitRequest::Rows(slot, rows) => {
                let earlier = peer.in_slot(slot, |commit| commit.rows.replace(rows));
                return match earlier.flatten() {
                    Some(_) => Err(Violation("rows that were not requested")),
                    None => Ok(Served::Rows),
                };
            }
            CommitRequest::Cancel(slot) => _ = peer.in_slot(slot, |it| it.is_canceled = true),
            // A member asks only about the commits of earlier links, which have ended before this one was admitted.
            CommitRequest::Resolve(id) if peer.in_slot(id.slot, |_| ()).is_some() => {
                return Err(Violation("a question about a commit that is running"));
            }
            CommitRequest::Resolve(id) => {
                // If the lookup fails, the commit may still have happened.
                let outcome = resolve(process, id).map_err(|error| match error.is_interrupted() {
                    true => error,
                    false => P::Error::unknown_commit(error),
                });
                batch.commits.push((id.slot, outcome));
            }
        }
        Ok(Served::Done)
    }
}

/// Refuses a member's read point that is not on the volume's timeline, `history`.
pub fn check_read_point(
    volume: &impl Volume,
    history: &History,
    at: Lsn,
) -> Result<(), EngineError> {
    let is_known = at.is_none() || history.origin_of(at).is_some();
    match is_known && at <= volume.last_assigned_lsn() {
        true => Ok(()),
        false => Err(EngineError::Branched { at }),
    }
}

/// Looks up whether a commit that was sent on an earlier link has happened [17].
fn resolve<P: OwnerProcess>(process: &P, id: CommitId) -> Result<Option<Commit>, P::Error> {
    let Some(found) = process.run(|engine| engine.commit_of(id))? else {
        return Ok(None);
    };
    process.wait_durable(found.lsn)?;
    // The engine knows only an upper bound on the commit's LSN.
    let lsn = process.lsn_at(found.time_us).unwrap_or(found.lsn);
    Ok(Some(Commit {
        lsn,
        after: lsn,
        ..found
    }))
}

impl<X> Peer<X> {
    /// Takes a commit one step further on the sequencer.
    pub fn step_commit<P: OwnerProcess>(
        &self,
        process: &P,
        engine: &Engine<P::Volume>,
        commit: &mut PeerCommit,
    ) -> Attempt<Result<Progress, Violation>> {
        let (txn, slot) = (commit.txn(), commit.id.slot);
        invariant!(
            !commit.has_locks || self.guest.has_locks_of(txn),
            "[16] a commit has lost its locks while it was running"
        );
        let received = match &mut commit.received {
            Some(received) => received,
            None => match engine.receive(&self.guest, (commit.id, commit.branch), &commit.set)? {
                Err(violation) => return Ok(Err(violation)),
                Ok(received) => {
                    if received.lacks_rows() {
                        self.send(&ToMember::SendRows(slot));
                    }
                    commit.received.insert(Box::new(received))
                }
            },
        };
        if received.lacks_rows() {
            if commit.rows.is_none() {
                commit.rows = self.of_txn(txn, |it| it.rows.take()).flatten();
                // Request the next batch now, so that the member reads it while the engine checks this one.
                if commit.rows.as_ref().is_some_and(|rows| !rows.is_last()) {
                    self.send(&ToMember::SendRows(slot));
                }
            }
            if let Some(rows) = &commit.rows
                && let Err(violation) = engine.receive_rows(received, rows)?
            {
                return Ok(Err(violation));
            }
            commit.rows = None;
            if received.lacks_rows() {
                return Ok(Ok(Progress::LacksRows));
            }
        }
        let token = commit.token.as_deref();
        let apply = |now_us| engine.commit_received(&self.guest, received, now_us, token);
        let stop = match process.committing(engine, apply) {
            Ok(done) => return Ok(Ok(Progress::Committed(done))),
            Err(stop) => stop,
        };
        match commit.lane_for(&stop) {
            lane if lane == commit.lane => Err(stop),
            lane => {
                self.move_to(lane, commit);
                Ok(Ok(Progress::Moved))
            }
        }
    }

    /// Adds a commit's outcome to `batch`, and serves the lock requests that have waited for it.
    pub fn end_commit<P: OwnerProcess>(
        &self,
        process: &P,
        commit: &mut PeerCommit,
        outcome: Result<Commit, P::Error>,
        batch: &mut Batch<P::Error>,
    ) -> Result<(), Violation> {
        // This frees the transaction's temporary files before its caller learns the outcome.
        commit.received = None;
        if commit.lane == Lane::Link {
            batch.commits.push((commit.id.slot, outcome.map(Some)));
            return Ok(());
        }
        // Keep the lock, so that the link cannot serve a later request of this transaction first.
        let mut running = self.running.lock();
        let ended = running.extract_if(.., |it| it.txn == commit.txn()).next();
        let is_canceled = ended.as_ref().is_some_and(|it| it.is_canceled);
        let outcome = match outcome {
            Err(error) if is_canceled && error.is_interrupted() => Ok(None),
            outcome => outcome.map(Some),
        };
        batch.commits.push((commit.id.slot, outcome));
        let mut postponed = ended.into_iter().flat_map(|it| it.postponed);
        postponed.try_for_each(|request| self.serve_lock(process, request))
    }

    /// Whether the driver must end this transaction's commit with [`LinkError::interrupted`]. Only a detached commit
    /// ends early: when the member cancels it, or when the link ends, because the member cannot return until then.
    pub fn is_abandoned(&self, txn: TxnId) -> bool {
        let has_link_ended = self.has_link_ended.load(Ordering::Acquire);
        self.of_txn(txn, |it| {
            it.is_detached && (it.is_canceled || has_link_ended)
        }) == Some(true)
    }

    /// Whether the next rows of this transaction's spilled commit have arrived.
    pub fn has_rows(&self, txn: TxnId) -> bool {
        self.of_txn(txn, |it| it.rows.is_some()) == Some(true)
    }

    /// Whether a detached commit is running, which a hand-over would interrupt.
    pub fn has_detached_commit(&self) -> bool {
        self.running.lock().iter().any(|it| it.is_detached)
    }

    /// Notes that the driver has stopped reading the link.
    pub fn end_link(&self) {
        self.has_link_ended.store(true, Ordering::Release);
    }

    fn move_to(&self, lane: Lane, commit: &mut PeerCommit) {
        let (txn, is_detached) = (commit.txn(), lane == Lane::Detached);
        if std::mem::replace(&mut commit.lane, lane) != Lane::Link {
            self.of_txn(txn, |it| it.is_detached = is_detached);
            return;
        }
        // Partial work could block the commits that are ahead of this one in its new lane.
        commit.received = None;
        commit.has_locks = self.guest.has_locks_of(txn);
        self.running.lock().push(Running {
            slot: commit.id.slot,
            txn,
            is_detached,
            is_canceled: false,
            rows: None,
            postponed: Vec::new(),
        });
    }

    /// Postpones a lock request until its transaction's commit has ended. Returns the request if there is no such
    /// commit. A member that abandons a commit asks to release its locks, but the commit still depends on them [16].
    fn postpone(&self, request: LockRequest) -> Option<LockRequest> {
        let mut running = self.running.lock();
        let Some(commit) = running.iter_mut().find(|it| it.txn == request.txn()) else {
            return Some(request);
        };
        commit.postponed.push(request);
        None
    }

    fn serve_lock(
        &self,
        process: &impl OwnerProcess,
        request: LockRequest,
    ) -> Result<(), Violation> {
        let reply = process.with_engine(|engine| engine.serve_lock(&self.guest, request))?;
        if let Some(reply) = reply {
            self.send(&ToMember::Lock(reply));
        }
        Ok(())
    }

    fn in_slot<T>(&self, slot: u32, work: impl FnOnce(&mut Running) -> T) -> Option<T> {
        (self.running.lock().iter_mut().find(|it| it.slot == slot)).map(work)
    }

    fn of_txn<T>(&self, txn: TxnId, work: impl FnOnce(&mut Running) -> T) -> Option<T> {
        (self.running.lock().iter_mut().find(|it| it.txn == txn)).map(work)
    }
}
