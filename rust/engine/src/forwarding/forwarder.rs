//! Forwards a follower's commits to the sequencer, and determines their outcome even if the sequencer changes meanwhile
//! [17]. A *link* is one connection to a sequencer. Each commit in flight occupies a numbered *slot*, which identifies
//! it in replies.
//!
//! ```text
//!   validate ── send ──> committed, or an error
//!      ^          ├── "too old": validate again, against the commits that the feed has delivered since
//!      │          ├── the commit gate is closed: wait for the gate's lock, then validate again
//!      │          └── the link ends: the next sequencer is asked whether the commit has happened
//!      └───────────── if it has not
//! ```

use std::collections::BTreeMap;

use aurora_page::{inject_bug, invariant, skip_if_bug};
use aurora_proto::Volume;
use serde::{Deserialize, Serialize};

use crate::engine::Engine;
use crate::error::{EngineError, Stop};
use crate::forwarding::row_stream::{RowBatch, RowStream};
use crate::forwarding::write_set::{CommitId, WriteSet};
use crate::lock_wait::LockWait;
use crate::locks::{COMMIT_GATE, LockWaitPolicy};
use crate::txn::{Commit, Txn};

/// The most times that a commit is sent before a retryable rejection, such as `SnapshotTooOld`, reaches its caller.
const SENDS_MAX: u32 = 16;

/// A follower's request to the sequencer about a commit.
#[derive(Debug, Serialize, Deserialize)]
#[expect(
    clippy::large_enum_variant,
    reason = "nearly every request is a commit"
)]
pub enum CommitRequest {
    /// Commits a write set.
    Commit {
        /// The commit's identity.
        id: CommitId,
        /// The sequencer's id for the timeline on which the transaction ran.
        branch: u64,
        /// The caller's idempotency token.
        token: Option<String>,
        /// The changes.
        set: WriteSet,
    },
    /// Asks whether a commit that was sent on an earlier link has happened.
    Resolve(CommitId),
    /// The next rows of the spilled commit in this slot; see [`Forwarder::send_rows`].
    Rows(u32, RowBatch),
    /// Aborts the spilled commit in this slot, unless it has already been assigned its LSN. This request has no reply
    /// of its own: the reply to the commit reports the outcome.
    Cancel(u32),
}

/// The sequencer's reply to a [`CommitRequest`].
#[derive(Debug, Serialize, Deserialize)]
pub enum CommitReply<E> {
    /// The commit is durable.
    Committed(Commit),
    /// The commit has not happened, and never will: it was canceled, or lost with an earlier link.
    NotCommitted,
    /// The sequencer's engine rejected the commit.
    Refused(EngineError),
    /// The commit failed for another reason.
    Failed(E),
    /// The commit may or may not have happened.
    Unknown(E),
}

/// The operations that a [`Forwarder`] needs from its driver. No method may block.
pub trait CommitChannel {
    /// The volume of the follower's engine.
    type Volume: Volume;
    /// The handle of a caller that waits for a commit.
    type Caller;
    /// The error that a caller gets.
    type Error: From<EngineError>;

    /// The follower's engine.
    fn engine(&self) -> &Engine<Self::Volume>;
    /// Calls [`Engine::write_set`] on the engine that the member uses now.
    fn write_set(&self, txn: &Txn) -> Result<WriteSet, EngineError> {
        self.engine().write_set(txn)
    }
    /// Takes the rows of a large commit that has happened. Freeing them takes long, so a driver may leave it to the caller.
    fn discard(&self, _: &Self::Caller, _rows: Box<dyn Send>) {}
    /// Sends a request, in order with the lock requests.
    fn send(&self, request: CommitRequest);
    /// Gives a caller the outcome of its commit.
    fn finish(&self, caller: Self::Caller, outcome: Result<Commit, Self::Error>);
}

struct InFlight<C: CommitChannel> {
    /// The transaction, which keeps its locks and is validated again before each send.
    txn: Txn,
    token: Option<String>,
    id: CommitId,
    sends: u32,
    /// Whether a sequencer may have committed it.
    is_in_doubt: bool,
    /// Whether the commit request went to the current sequencer, which then releases the locks when it commits.
    is_at_sequencer: bool,
    rows: RowStream,
    /// Set once the commit is canceled: the error that its caller gets instead of another attempt.
    cancellation: Option<C::Error>,
    caller: C::Caller,
}

/// The commits that a follower has in flight.
pub struct Forwarder<C: CommitChannel> {
    session: u64,
    /// The sequencer's id for the current timeline; `None` while disconnected.
    branch: Option<u64>,
    /// A transaction is large, and the map would otherwise move several for each commit.
    in_flight: BTreeMap<u32, Box<InFlight<C>>>,
    /// The slots whose commits wait for the commit gate.
    at_gate: Vec<u32>,
    /// The free slots, each with the time of its last commit. A slot whose commit has an unknown outcome is never
    /// reused.
    free: Vec<(u32, i64)>,
    slots: u32,
}

impl<C: CommitChannel> Forwarder<C> {
    /// Creates a forwarder that is not connected yet. `session` is a random id that is unique to this follower.
    pub fn new(session: u64) -> Forwarder<C> {
        Forwarder {
            session,
            branch: None,
            in_flight: BTreeMap::new(),
            at_gate: Vec::new(),
            free: Vec::new(),
            slots: 0,
        }
    }

    /// Sends a transaction that has changes or a token, now or on the next link.
    pub fn forward(&mut self, channel: &C, mut txn: Txn, token: Option<String>, caller: C::Caller) {
        txn.forget_commit_attempts();
        let (slot, after_us) = self.free.pop().unwrap_or_else(|| {
            self.slots += 1;
            (self.slots, 0)
        });
        let session = self.session;
        let commit = InFlight {
            txn,
            token,
            id: CommitId {
                session,
                slot,
                after_us,
            },
            sends: 0,
            is_in_doubt: false,
            is_at_sequencer: false,
            rows: RowStream::default(),
            cancellation: None,
            caller,
        };
        self.send(channel, Box::new(commit));
    }

    /// Handles the sequencer's reply for the commit in `slot`: completes the commit or sends it again.
    pub fn receive(&mut self, channel: &C, slot: u32, reply: CommitReply<C::Error>) {
        let Some(mut commit) = self.in_flight.remove(&slot) else {
            return;
        };
        commit.is_in_doubt = matches!(reply, CommitReply::Unknown(_));
        let engine = channel.engine();
        let outcome = match reply {
            CommitReply::Committed(done) => {
                if commit.txn.is_spilled() || engine.is_large(&commit.txn) {
                    let rows = std::mem::take(&mut commit.txn.writes);
                    channel.discard(&commit.caller, Box::new(rows));
                }
                Ok(engine.close_forwarded(&mut commit.txn, done, commit.is_at_sequencer))
            }
            CommitReply::NotCommitted => return self.send(channel, commit),
            CommitReply::Refused(EngineError::SnapshotTooOld { .. })
                if commit.sends < SENDS_MAX =>
            {
                return self.send(channel, commit);
            }
            CommitReply::Refused(EngineError::LockNotAvailable { table, .. })
                if table == COMMIT_GATE && commit.sends < SENDS_MAX =>
            {
                return self.pass_gate(channel, commit);
            }
            CommitReply::Refused(error) => Err(engine.with_other_writer(error).into()),
            CommitReply::Failed(error) | CommitReply::Unknown(error) => Err(error),
        };
        self.finish(channel, commit, outcome);
    }

    /// Answers the sequencer's request for the next rows of the spilled commit in `slot`.
    pub fn send_rows(&mut self, channel: &C, slot: u32) {
        let spill_bytes = channel.engine().config.tx_spill_bytes;
        let batch = self.in_flight.get_mut(&slot).and_then(|commit| {
            let batch = commit.rows.next_batch(&commit.txn, spill_bytes);
            batch
                .map_err(|error| commit.cancellation = Some(error.into()))
                .ok()
        });
        channel.send(batch.map_or(CommitRequest::Cancel(slot), |batch| {
            CommitRequest::Rows(slot, batch)
        }));
    }

    /// Asks the sequencer to abort a caller's commit, if it is a spilled one. The caller gets `error`, unless the commit
    /// happens first.
    pub fn cancel_spilled(
        &mut self,
        channel: &C,
        is_caller: impl Fn(&C::Caller) -> bool,
        error: C::Error,
    ) {
        let mut commits = self.in_flight.values_mut();
        if let Some(commit) = commits.find(|it| it.txn.is_spilled() && is_caller(&it.caller)) {
            commit.cancellation = Some(error);
            channel.send(CommitRequest::Cancel(commit.id.slot));
        }
    }

    /// Whether a commit waits for the commit gate. If so, call [`Forwarder::continue_at_gate`] after each reply about a
    /// lock.
    pub fn waits_at_gate(&self) -> bool {
        !self.at_gate.is_empty()
    }

    /// Resends the waiting commits that have now been granted the commit gate's lock.
    pub fn continue_at_gate(&mut self, channel: &C) {
        for slot in std::mem::take(&mut self.at_gate) {
            if let Some(commit) = self.in_flight.remove(&slot) {
                self.pass_gate(channel, commit);
            }
        }
    }

    /// Returns the caller and the lock wait of each commit that is blocked at the commit gate. Timing out such a wait
    /// fails the commit.
    pub fn gate_waits(&self) -> impl Iterator<Item = (&C::Caller, LockWait)> {
        self.commits_at_gate().map(|commit| {
            let txn = commit.txn.id();
            (&commit.caller, LockWait { txn })
        })
    }

    /// Fails a caller's commit if it waits for the commit gate. This is safe because no sequencer holds the request.
    pub fn cancel_at_gate(
        &mut self,
        channel: &C,
        is_caller: impl Fn(&C::Caller) -> bool,
        error: C::Error,
    ) {
        let found = self.commits_at_gate().find(|it| is_caller(&it.caller));
        let slot = found.map(|commit| commit.id.slot);
        if let Some(commit) = slot.and_then(|slot| self.in_flight.remove(&slot)) {
            self.at_gate.retain(|slot| *slot != commit.id.slot);
            self.finish(channel, commit, Err(error));
        }
    }

    fn commits_at_gate(&self) -> impl Iterator<Item = &InFlight<C>> {
        (self.at_gate.iter()).filter_map(|slot| self.in_flight.get(slot).map(Box::as_ref))
    }

    fn pass_gate(&mut self, channel: &C, mut commit: Box<InFlight<C>>) {
        match commit.txn.pass_commit_gate(LockWaitPolicy::Wait) {
            Ok(()) => self.send(channel, commit),
            Err(Stop::Failed(error)) => self.finish(channel, commit, Err((*error).into())),
            Err(_) => {
                self.at_gate.push(commit.id.slot);
                self.in_flight.insert(commit.id.slot, commit);
            }
        }
    }

    /// Resumes after connecting to a sequencer whose timeline id is `branch`. Asks for the outcome of commits that are
    /// in doubt, and sends the others.
    pub fn link_up(&mut self, channel: &C, branch: u64) {
        self.branch = Some(branch);
        self.at_gate.clear();
        for (slot, mut commit) in std::mem::take(&mut self.in_flight) {
            commit.is_at_sequencer = false;
            inject_bug!(ResentWithoutAsking => commit.is_in_doubt = false);
            if commit.is_in_doubt {
                channel.send(CommitRequest::Resolve(commit.id));
                self.in_flight.insert(slot, commit);
            } else {
                self.send(channel, commit);
            }
        }
    }

    /// Records a disconnect. Commits are held until the next [`Forwarder::link_up`].
    pub fn link_down(&mut self) {
        self.branch = None;
    }

    /// Records that the feed has switched to the sequencer's next branch.
    pub fn next_branch(&mut self) {
        self.branch = self.branch.map(|branch| branch.wrapping_add(1));
    }

    /// Fails all commits in flight. `error` builds each error, and its argument is true if that commit may have
    /// succeeded.
    pub fn fail_all(&mut self, channel: &C, error: impl Fn(bool) -> C::Error) {
        self.at_gate.clear();
        for commit in std::mem::take(&mut self.in_flight).into_values() {
            let outcome = Err(error(commit.is_in_doubt));
            self.finish(channel, commit, outcome);
        }
    }

    /// Lets the commits in flight keep their locks through [`Engine::release_locks`], because the sequencer of this
    /// process may be running them [16].
    pub fn keep_locks(&self) {
        for commit in self.in_flight.values().filter(|it| it.is_at_sequencer) {
            // It fails only for a step on an engine, and a forwarded commit is none.
            let _ = commit.txn.locks.begin_commit();
        }
    }

    /// Whether no commit is in flight.
    pub fn is_idle(&self) -> bool {
        self.in_flight.is_empty()
    }

    /// Whether a commit with this token is in flight.
    pub fn has_token(&self, token: &str) -> bool {
        (self.in_flight.values()).any(|commit| commit.token.as_deref() == Some(token))
    }

    /// Validates a commit and sends it, unless there is no connection.
    fn send(&mut self, channel: &C, mut commit: Box<InFlight<C>>) {
        invariant!(
            !commit.is_in_doubt,
            "[17] a commit that may have happened is sent again"
        );
        if let Some(error) = commit.cancellation.take() {
            return self.finish(channel, commit, Err(error));
        }
        if let Some(branch) = self.branch {
            let set = match channel.write_set(&commit.txn) {
                Ok(set) => set,
                Err(error) => return self.finish(channel, commit, Err(error.into())),
            };
            let (id, token) = (commit.id, commit.token.clone());
            skip_if_bug!(RowStreamNotRestarted, commit.rows = RowStream::default());
            commit.sends += 1;
            (commit.is_in_doubt, commit.is_at_sequencer) = (true, true);
            channel.send(CommitRequest::Commit {
                id,
                branch,
                token,
                set,
            });
        }
        self.in_flight.insert(commit.id.slot, commit);
    }

    #[expect(clippy::boxed_local, reason = "the callers have it in a box")]
    fn finish(&mut self, channel: &C, commit: Box<InFlight<C>>, outcome: Result<Commit, C::Error>) {
        // Release the locks first, before the caller can begin its next transaction.
        drop(commit.txn);
        let is_known = !commit.is_in_doubt;
        inject_bug!(UnknownSlotReused => let is_known = true);
        if is_known {
            let time_us = outcome
                .as_ref()
                .map_or(commit.id.after_us, |done| done.time_us);
            self.free.push((commit.id.slot, time_us));
        }
        channel.finish(commit.caller, outcome);
    }
}
