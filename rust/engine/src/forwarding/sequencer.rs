//! The sequencer's side: holds a follower's locks and read points, and commits its write sets.

use std::sync::Arc;

use aurora_page::{
    KeyBuf, Lsn, Value, ValueRef, decode_row, encode_key_from, inject_bug, read_row, row_heap_max,
};
use aurora_proto::Volume;
use rustc_hash::FxHashMap;
use smallvec::SmallVec;
use thiserror::Error;

use crate::catalog::table_of;
use crate::engine::Engine;
use crate::error::{Attempt, EngineError, Stop};
use crate::forwarding::follower::OldestReadPoints;
use crate::forwarding::row_stream::RowBatch;
use crate::forwarding::write_set::{
    CommitId, ListedTable, RowChange, RowWrite, TableRef, WriteSet,
};
use crate::lock_wait::{LockWait, TxnId};
use crate::locks::COMMIT_GATE_LOCK;
use crate::locks::forwarded::{HeldLocks, LockAction, LockReply, LockRequest, Outcome, Take};
use crate::locks::{
    Acquisition, LockMode, LockSpec, LockWaitPolicy, LockWaker, Locks, ReaderAction, TxnLockSet,
    key_hash, scratch_lock, table_lock,
};
use crate::naming::{SCRATCH_PREFIX, check_draft_name};
use crate::pool::read_points::{ReadPoint, ReadPoints};
use crate::schema::table::Table;
use crate::storage::overflow::Spill;
use crate::sync::Mutex;
use crate::sync::atomic::{AtomicBool, Ordering};
use crate::txn::conflicts::Watch;
use crate::txn::{Commit, Forwarded, Isolation, Row, Txn, Write, check_limits};
use crate::write::{buffered_row, check_outside_key, check_values_of, check_whole_row};

/// A protocol violation by a follower.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Error)]
#[error("the follower sent {0}")]
pub struct Violation(pub(crate) &'static str);

/// The sequencer's state for one follower. Dropping it releases the follower's locks and read points.
pub struct Guest {
    pub(super) follower: u32,
    name: String,
    locks: Arc<Locks>,
    points: ReadPoints,
    txns: Mutex<FxHashMap<TxnId, TxnLockSet>>,
    /// The request number and lock of each queued request. This has its own mutex, because a lock release reads it
    /// while `txns` may be held.
    queued: Mutex<FxHashMap<TxnId, (u64, LockSpec)>>,
    oldest: Mutex<Vec<Arc<ReadPoint>>>,
    /// Set once the follower has sent a serializable range read. Makes the conflict index also keep changed keys in key
    /// order, which validating a range needs.
    watch: Mutex<Option<Watch>>,
    /// Whether the lock table has the follower among its listeners, on behalf of this guest and not of a later one.
    is_listening: AtomicBool,
}

impl Drop for Guest {
    fn drop(&mut self) {
        self.stop_listening();
    }
}

impl Guest {
    /// Holds the follower's read points until its next report.
    pub fn report(&self, points: OldestReadPoints) {
        let reader = self.points.open(false, || points.reader);
        let writer = self.points.open(true, || points.writer);
        *self.oldest.lock() = vec![reader, writer];
    }

    /// Holds no read points, for the member that runs on the sequencer itself.
    pub fn hold_no_points(&self) {
        self.oldest.lock().clear();
    }

    /// Reacquires the locks that the follower held under the previous sequencer. If any is unavailable, acquires none
    /// and returns false.
    pub(super) fn claim(&self, held: &HeldLocks) -> bool {
        let claims = held.0.iter().map(|(txn, grants)| {
            let txn = Some(*txn).filter(|txn| txn.follower() == self.follower)?;
            Some((txn, TxnLockSet::claim(&self.locks, txn, grants)?))
        });
        let claimed: Option<_> = claims.collect();
        claimed.map(|claimed| *self.txns.lock() = claimed).is_some()
    }

    /// Whether a transaction of the follower holds or awaits a lock.
    pub fn has_locks(&self) -> bool {
        !self.txns.lock().is_empty()
    }

    /// Whether this transaction holds or awaits a lock.
    pub(crate) fn has_locks_of(&self, txn: TxnId) -> bool {
        self.txns.lock().contains_key(&txn)
    }

    /// Whether the follower has locks or reads that the next sequencer must wait to hear of.
    pub fn has_claims(&self) -> bool {
        self.has_locks() || self.locks.table.lock().has_reads_of(self.follower)
    }

    /// Makes requests that keep readers out wait until the follower has reported its reads, or has said that it has none.
    /// Call it when the follower returns after a handover.
    pub fn await_reads(&self) {
        self.is_listening.store(true, Ordering::Release);
        // The follower is sent the list when it asks for it.
        (self.locks.table.lock()).serve_readers(
            self.follower,
            ReaderAction::Listen,
            &mut Vec::new(),
        );
    }

    /// Releases all locks.
    pub fn release_locks(&self) {
        self.queued.lock().clear();
        let txns = std::mem::take(&mut *self.txns.lock());
        drop(txns);
        self.stop_listening();
    }

    fn stop_listening(&self) {
        if self.is_listening.swap(false, Ordering::AcqRel) {
            self.serve_readers(ReaderAction::Leave);
        }
    }

    fn serve_readers(&self, action: ReaderAction) -> Option<LockReply> {
        let (is_listening, mut woken) = (matches!(action, ReaderAction::Listen), Vec::new());
        self.is_listening.fetch_or(is_listening, Ordering::AcqRel);
        (self.locks.table.lock()).serve_readers(self.follower, action, &mut woken);
        self.locks.wake(&woken);
        None
    }

    /// The reply to a queued request, if its wait is over. The follower's base id gets the list of closed tables.
    pub fn granted(&self, txn: TxnId) -> Option<LockReply> {
        if txn == TxnId::base_of(self.follower) {
            let (number, closed) = self.locks.table.lock().closed_tables();
            return Some(LockReply {
                txn,
                number,
                outcome: Outcome::Closed(closed),
            });
        }
        let mut queued = self.queued.lock();
        let (number, spec) = *queued.get(&txn)?;
        // Check that the wait is really over, because the wake-up may belong to an earlier, cancelled request.
        let table = self.locks.table.lock();
        (!table.is_waiting(txn)).then(|| {
            queued.remove(&txn);
            let outcome = match table.holds(txn, spec) {
                true => Outcome::Granted(0),
                false => Outcome::AskAgain,
            };
            LockReply {
                txn,
                number,
                outcome,
            }
        })
    }

    fn take(&self, txn: TxnId, take: Take) -> Option<LockReply> {
        let number = take.number;
        self.queued.lock().remove(&txn);
        let mut txns = self.txns.lock();
        let held = txns
            .entry(txn)
            .or_insert_with(|| TxnLockSet::of(&self.locks, txn));
        held.set_context(take.context);
        held.offered.clone_from(&take.ranges);
        let name = || take.name.clone();
        let has_table = (take.table).is_none_or(|table| {
            held.take(table, LockWaitPolicy::Skip, name) != Ok(Acquisition::Skipped)
        });
        let outcome = match has_table.then(|| held.take(take.spec, take.waiting, name)) {
            None => Outcome::AskAgain,
            Some(Ok(Acquisition::Skipped)) => Outcome::Skipped,
            Some(Ok(_)) => Outcome::Granted(held.try_acquire_past_gate(&take.ahead)),
            Some(Err(Stop::Failed(error))) => Outcome::Failed(error),
            Some(Err(_)) => {
                self.queued.lock().insert(txn, (number, take.spec));
                return self.granted(txn);
            }
        };
        Some(LockReply {
            txn,
            number,
            outcome,
        })
    }

    /// Applies a lock request that needs no reply. Does nothing if the transaction has ended. Such a request means that
    /// the transaction is no longer waiting, so its entry in `queued` is removed.
    fn update(&self, txn: TxnId, change: impl FnOnce(&mut TxnLockSet)) -> Option<LockReply> {
        self.queued.lock().remove(&txn);
        change(self.txns.lock().get_mut(&txn)?);
        None
    }

    fn release(&self, txn: TxnId) {
        self.queued.lock().remove(&txn);
        let held = self.txns.lock().remove(&txn);
        drop(held);
    }
}

/// A follower's transaction, ready for [`Engine::commit_received`].
pub struct Received {
    txn: Txn,
    follower_txn: TxnId,
    is_spilled: bool,
    lacks_rows: bool,
}

impl Received {
    /// Whether the driver must first ask the follower for more rows, and pass them to [`Engine::receive_rows`].
    pub fn lacks_rows(&self) -> bool {
        self.lacks_rows
    }
}

impl<V: Volume> Engine<V> {
    /// Registers the waker for locks that followers are granted. Call it once; see [`Guest::granted`].
    pub fn set_guest_waker(&self, waker: Arc<dyn LockWaker>) {
        let _ = self.locks.guest_waker.set(waker);
    }

    /// Registers a new follower. Until it first reports its read points, garbage collection and the trimming of the
    /// conflict index are held back.
    pub fn guest(&self, follower: u32, name: &str) -> Guest {
        let guest = Guest {
            follower,
            name: name.to_owned(),
            locks: self.locks.clone(),
            points: self.points.clone(),
            txns: Mutex::default(),
            queued: Mutex::default(),
            oldest: Mutex::default(),
            watch: Mutex::default(),
            is_listening: AtomicBool::new(false),
        };
        guest.report(OldestReadPoints {
            reader: Lsn::NONE,
            writer: self.published(),
        });
        guest
    }

    /// Serves a lock request. Returns no reply for a release, or for a request that has to wait.
    pub fn serve_lock(
        &self,
        guest: &Guest,
        request: LockRequest,
    ) -> Result<Option<LockReply>, Violation> {
        let txn = request.txn;
        if txn.follower() != guest.follower || guest.follower == 0 {
            return Err(Violation("a transaction id that is not its own"));
        }
        Ok(match request.action {
            LockAction::Take(take) => guest.take(txn, take),
            LockAction::CancelWait(waited_ms) => {
                let error = self.cancel_lock_wait(&LockWait { txn }, waited_ms);
                error.and_then(|error| {
                    let (number, _) = guest.queued.lock().remove(&txn)?;
                    let outcome = Outcome::Failed(Box::new(error));
                    Some(LockReply {
                        txn,
                        number,
                        outcome,
                    })
                })
            }
            LockAction::MarkWritten(context, spec) => guest.update(txn, |held| {
                held.set_context(context);
                held.try_acquire_past_gate(&[spec]);
            }),
            LockAction::JoinGroup(group) => guest.update(txn, |held| held.join_group(group)),
            LockAction::Unlock(grants) => guest.update(txn, |held| held.unlock(&grants)),
            LockAction::ReleaseSince(scope) => guest.update(txn, |held| held.release_since(scope)),
            LockAction::Readers(action) => guest.serve_readers(action),
            LockAction::Release => {
                guest.release(txn);
                None
            }
        })
    }

    /// Checks a write set's rows, and that the follower holds their locks [16]. The follower's transaction began on
    /// `branch` of this engine.
    pub fn receive(
        &self,
        guest: &Guest,
        (id, branch): (CommitId, u64),
        set: &WriteSet,
    ) -> Attempt<Result<Received, Violation>> {
        let at = self.published();
        if branch != self.branch() {
            return Err(EngineError::Branched { at: set.snapshot }.into());
        }
        if set.snapshot > set.validated || set.validated > self.volume.last_assigned_lsn() {
            return Ok(Err(Violation("an LSN that was not assigned")));
        }
        // At READ COMMITTED only the written tables matter, and `resolve` checks those. Otherwise a steady stream of
        // unrelated schema changes could fail every attempt.
        let needs_catalog = set.isolation != Isolation::ReadCommitted && !set.is_spilled;
        if needs_catalog && self.feed.catalog_changed() > set.validated {
            let (snapshot, floor) = (set.validated, at);
            return Err(EngineError::SnapshotTooOld { snapshot, floor }.into());
        }
        let mut txn = self.begin_txn(set.isolation, true, || set.snapshot);
        (txn.branch, txn.writes.since) = (branch, Some(set.validated));
        txn.applied.clone_from(&set.applied);
        txn.number = set.number;
        txn.rekeyed.clone_from(&set.rekeyed);
        let mut specs: Vec<LockSpec> = set.scratch.iter().map(|name| scratch_lock(name)).collect();
        if !set
            .scratch
            .iter()
            .all(|name| name.starts_with(SCRATCH_PREFIX))
        {
            return Ok(Err(Violation("a scratch table that is none")));
        }
        txn.writes.scratch.clone_from(&set.scratch);
        txn.deferred.has_ignored_foreign_keys = set.has_ignored_foreign_keys;
        for draft in &set.drafts {
            let draft = draft.convert(|stored| table_of(stored, &self.names).map(Arc::new))?;
            let mode = match draft.mode {
                LockMode::ShareRowExclusive | LockMode::ShareUpdateExclusive => draft.mode,
                _ => LockMode::Exclusive,
            };
            for table in draft.base.iter().chain(&draft.table) {
                check_draft_name(&table.name)?;
                specs.push(table_lock(&table.name, mode));
            }
            // Load the definition of a locked but unchanged table into the cache. The commit needs it, and this engine
            // may never have looked it up.
            if let Some(base) = draft.base.as_ref().filter(|_| !draft.is_changed()) {
                self.resolve(&TableRef::of(base))?;
            }
            txn.writes.drafts.push(draft);
        }
        if let Err(violation) = self.buffer_rows(&mut txn, &set.rows)? {
            return Ok(Err(violation));
        }
        self.receive_journal(&set.journal, &mut txn.writes.journal)?;
        let listed = if set.is_spilled { 0 } else { txn.changes() };
        let mut keys = Vec::with_capacity(listed);
        for table in txn.writes.tables() {
            if !set.is_spilled && !txn.has_drafted(table) {
                keys.extend((txn.writes.of(table.id)).map(|(key, _)| key_hash(table.id, key)));
            }
        }
        let is_own = set.txn.follower() == guest.follower;

        if !is_own || !self.locks.holds_all(set.txn, &keys, &specs) {
            return Ok(Err(Violation("a row that it has not locked")));
        }
        if !set.read_ranges.is_empty() {
            let watch = self.committing.lock().conflicts.watch(self.published());
            *guest.watch.lock() = Some(watch);
        }
        keys.extend(&set.read_keys);
        keys.sort_unstable();
        let bound = |key: &Option<Vec<u8>>| key.as_deref().map(KeyBuf::from_slice);
        let ranges = set.read_ranges.iter();
        txn.forwarded = Some(Box::new(Forwarded {
            validated: set.validated,
            read_tables: set.read_tables.iter().copied().collect(),
            keys,
            ranges: ranges
                .map(|(tree, low, high)| (*tree, bound(low), bound(high)))
                .collect(),
            identity: id.token(),
            writer: guest.name.clone(),
        }));
        Ok(Ok(Received {
            txn,
            follower_txn: set.txn,
            is_spilled: set.is_spilled,
            lacks_rows: set.is_spilled(),
        }))
    }

    /// Checks the next rows of a spilled transaction, and adds them to its write buffer.
    pub fn receive_rows(
        &self,
        received: &mut Received,
        batch: &RowBatch,
    ) -> Attempt<Result<(), Violation>> {
        let txn = &mut received.txn;
        if let Err(violation) = self.buffer_rows(txn, &batch.tables)? {
            return Ok(Err(violation));
        }
        self.spill_journal_if_full(txn)?;
        txn.writes.journal.tail.extend_from_slice(&batch.steps);
        match batch.is_last() {
            _ if !received.is_spilled => {}
            // Always spill, because the rows alone may fit in memory although their index entries do not.
            true => self.spill_writes(txn)?,
            false => self.spill_if_full(txn)?,
        }
        received.lacks_rows = !batch.is_last();
        Ok(Ok(()))
    }

    /// Returns the definition of a written table. `txn` must already contain the follower's schema changes.
    fn resolve_written(&self, txn: &Txn, table: &TableRef) -> Attempt<Arc<Table>> {
        match txn.writes.drafted_tree(table.id) {
            Some(tree) => Ok(tree.clone()),
            None => self.resolve(table),
        }
    }

    /// Checks rows from another process, and puts them into the write buffer of `txn`.
    fn buffer_rows(&self, txn: &mut Txn, tables: &[ListedTable]) -> Attempt<Result<(), Violation>> {
        for (table, rows) in tables {
            let table = self.resolve_written(txn, table)?;
            if !rows.is_sorted_by(|a, b| a.key < b.key) {
                return Ok(Err(Violation("rows that are not in key order")));
            }
            let mut writes = Vec::with_capacity(rows.len());
            for row in rows {
                let Some(write) = self.checked_write(&table, row) else {
                    return Ok(Err(Violation("a row that does not fit its table")));
                };
                writes.push((KeyBuf::from_slice(&row.key), write));
            }
            txn.writes.put_rows(&table, writes.into_iter())?;
            check_limits(txn.bytes(), txn.changes() as u64, self.limits_of(txn))?;
        }
        Ok(Ok(()))
    }

    /// Validates a follower's row change and converts it to a buffered write. Returns `None` if it would corrupt the
    /// table.
    fn checked_write(&self, table: &Table, write: &RowWrite) -> Option<Write> {
        let put = |values: Vec<Value>, new| {
            let key = self.check_row(table, &values).ok()?;
            let row = buffered_row(table, &key, values, self.geometry.page_bytes).ok()?;
            (key == write.key).then_some(Write::Put { row, new })
        };
        match &write.change {
            RowChange::PutEncoded { row, new }
                if row.len() <= row_heap_max(self.geometry.page_bytes) =>
            {
                // The row needs no overflow pages, so keep the follower's encoding.
                let values: Result<SmallVec<[ValueRef<'_>; 16]>, _> =
                    read_row(&table.schema, row).collect();
                let values = values.ok()?;
                check_whole_row(table, values.iter().copied()).ok()?;
                let key = encode_key_from(&table.schema, &values).ok()?;
                let row = Row::Inline(row.clone());
                (key == write.key).then_some(Write::Put { row, new: *new })
            }
            RowChange::PutEncoded { row, new } => put(decode_row(&table.schema, row).ok()?, *new),
            RowChange::Put { values, new } => put(values.clone(), *new),
            RowChange::Update { changes, spill } => {
                check_outside_key(table, changes).ok()?;
                check_values_of(table, changes).ok()?;
                let (changes, spill) = (changes.clone(), Spill::from_slice(spill));
                let ascends = changes.is_sorted_by(|a, b| a.0 < b.0);
                ascends.then_some(Write::Update { changes, spill })
            }
            RowChange::Delete => Some(Write::Delete),
        }
    }

    /// Commits a follower's transaction and releases its locks. After an error it keeps them.
    pub fn commit_received(
        &self,
        guest: &Guest,
        received: &mut Received,
        now_us: i64,
        token: Option<&str>,
    ) -> Attempt<Commit> {
        assert!(!received.lacks_rows, "a commit began before its last rows");
        // The commit gate is a lock that a session can take to block all commits. `received.txn` has its own id, so its
        // request fails whenever such a session is queued. Ignore that failure if the follower's transaction already
        // holds the gate's lock.
        if let Err(closed) = received.txn.pass_commit_gate(LockWaitPolicy::NoWait)
            && !self
                .locks
                .table
                .lock()
                .holds(received.follower_txn, COMMIT_GATE_LOCK)
        {
            return Err(closed);
        }
        let commit = self.commit(&mut received.txn, now_us, token)?;
        guest.release(received.follower_txn);
        Ok(commit)
    }

    /// Returns the commit with this id, if it has happened [17]. The returned LSN is only an upper bound, as in
    /// [`Engine::token_status`].
    pub fn commit_of(&self, id: CommitId) -> Attempt<Option<Commit>> {
        let last = self.token_status(&id.token())?;
        inject_bug!(EarlierCommitCounts => return Ok(last));
        Ok(last.filter(|commit| commit.time_us > id.after_us))
    }
}
