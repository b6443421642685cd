//! Commit: a transaction's changes take effect in one MTR [6].
//!
//! Under the commit lock:
//!
//! 1. Validate the read set of a serializable transaction.
//! 2. Apply each row change to private copies of the latest pages.
//! 3. Update the indexes, and check unique and foreign keys.
//! 4. Append the MTR to the volume, which assigns its LSNs.
//! 5. Install those copies in the buffer pool as the latest versions.
//! 6. Record the changed keys for later conflict checks.
//!
//! The row locks are then released, so waiters need not wait for the disk. The caller waits until the VDL reaches the
//! commit's LSN.
//!
//! First-committer-wins was checked when each row was locked. Since then only a bulk load, which locks no rows, can
//! have changed it.
//!
//! A commit with schema changes rewrites the catalog first (`publish`).
//!
//! A large commit builds its pages before it takes the lock (`write::large`). One that does not fit in memory builds
//! them in a temporary file (`write::spilled`).
//!
//! The SQL calls of index entries are computed outside the lock (`write::calls`).
//!
//! A missing page stops the attempt without any effect. The page is fetched and stays pinned until the commit
//! completes. Before the retry, all other needed pages are fetched outside the lock (`read::prefetch`), because one
//! attempt per page would take quadratic time.

use std::cell::{Cell, RefCell};
use std::sync::Arc;

use aurora_page::{KeyBuf, Lsn, ObjectId, inject_bug, skip_if_bug};
use aurora_proto::Volume;

use crate::engine::Engine;
use crate::engine::claims::MtrConcurrency;
use crate::error::{Attempt, EngineError, Stop};
use crate::lock_wait::LockName;
use crate::locks::COMMIT_GATE_LOCK;
use crate::locks::{COMMIT_GATE, LockWaitPolicy};
use crate::naming::is_replicated;
use crate::schema::table::{Table, same_definition};
use crate::storage::edit::Edit;
use crate::storage::overflow::Chains;
use crate::sync::atomic::Ordering;
use crate::txn::changed_keys::ChangedKeys;
use crate::txn::conflicts::{Conflicts, Verdict};
use crate::txn::read_set::{ReadRange, Reads};
use crate::txn::{Commit, CommitFetch, Forwarded, Isolation, Txn, Writes};
use crate::write::apply::Definitions;
use crate::write::publish::Published;
use crate::write::tokens;

/// A failed attempt loses the leaves that it has changed in place. After this many, a commit copies them, so that its
/// pinned pages stay cached.
const ATTEMPTS_IN_PLACE_MAX: u8 = 2;

/// One attempt to commit a transaction.
#[derive(Clone, Copy)]
pub(super) struct Request<'r> {
    pub txn: &'r Txn,
    pub now_us: i64,
    pub token: Option<&'r str>,
}

/// Whether the transaction's MTR must wait for another transaction's large commit, or may run concurrently with it.
#[inline]
pub(super) fn concurrency_of(txn: &Txn) -> MtrConcurrency {
    match txn.has_drafts() {
        true => MtrConcurrency::Serial,
        false => MtrConcurrency::Concurrent,
    }
}

impl<V: Volume> Engine<V> {
    /// Commits a transaction. Do not acknowledge it until [`Commit::lsn`] is durable. With a token, the commit happens
    /// at most once however often it is retried, and `token_status` can report its outcome later.
    ///
    /// After an error the transaction is as it was; its caller drops it, or tries again if the error was the volume's.
    /// It must not write in between, because a large commit keeps the pages that it has built.
    pub fn commit(&self, txn: &mut Txn, now_us: i64, token: Option<&str>) -> Attempt<Commit> {
        txn.check_open("commit")?;
        if txn.commits_nothing(token) {
            return Ok(self.close_unchanged(txn, now_us));
        }
        if txn.prepared.is_none() && txn.spilled_commit.is_none() {
            self.check_deferred(txn)?;
        }
        if txn.forwarded.is_none() {
            txn.pass_commit_gate(LockWaitPolicy::Wait)?;
            self.verify_reads(txn)?;
        }
        self.spool_drafts(txn, now_us)?;
        self.spool_journal(txn, now_us)?;
        let attempt = match self.prepare_calls(txn) {
            Ok(()) if txn.commits_in_batches() => self.commit_spilled(txn, now_us, token),
            Ok(()) => self.commit_in_memory(txn, now_us, token),
            Err(failed @ Stop::Failed(_)) => Err(failed),
            Err(stop) => return Err(stop),
        };
        match attempt {
            Err(_) if txn.lacks_number.load(Ordering::Relaxed) => {
                txn.lacks_number.store(false, Ordering::Relaxed);
                self.supply_number(txn, now_us)?;
                self.commit(txn, now_us, token)
            }
            Err(Stop::NeedResults(results)) => {
                self.begin_calls(txn, results)?;
                self.commit(txn, now_us, token)
            }
            Err(Stop::Failed(error))
                if matches!(*error, EngineError::TransactionTooLarge { .. })
                    && !txn.commits_in_batches()
                    && self.spill_store.get().is_some() =>
            {
                (txn.has_oversized_commit, txn.commit_fetch, txn.calls) = (true, None, None);
                txn.pins.release();
                Err(Stop::Yield)
            }
            Err(Stop::Failed(error)) if matches!(*error, EngineError::WriteConflict { .. }) => {
                Err(self.with_other_writer(*error).into())
            }
            Err(stop) => {
                self.pin_missing_page(txn, &stop);
                Err(stop)
            }
            Ok(None) => Ok(self.close_unchanged(txn, now_us)),
            Ok(Some(commit)) => {
                let after = txn.newest_read();
                txn.close();
                Ok(Commit { after, ..commit })
            }
        }
    }

    /// Names the other instance in a write conflict that the sequencer has reported.
    pub(crate) fn with_other_writer(&self, error: EngineError) -> EngineError {
        self.committing.lock().conflicts.with_writer(error)
    }

    fn commit_in_memory(
        &self,
        txn: &mut Txn,
        now_us: i64,
        token: Option<&str>,
    ) -> Attempt<Option<Commit>> {
        let expects_misses = self.expects_misses(txn);
        if txn.commit_fetch.is_none() && expects_misses {
            txn.commit_fetch = Some(Box::default());
        }
        if txn.commit_fetch.is_some() {
            self.fetch_commit_pages(txn)?;
        }
        let mut chains = std::mem::take(&mut txn.chains);
        let mut attempt = Ok(None);
        if self.is_large(txn) && !txn.has_drafts() {
            attempt = self.commit_large((txn, &mut chains), now_us, token);
        }
        if let Ok(None) = attempt {
            // In a full pool, the older versions that copies leave behind would only push out other pages.
            let in_place = expects_misses && txn.attempts_in_place < ATTEMPTS_IN_PLACE_MAX;
            txn.attempts_in_place += u8::from(in_place);
            attempt = self.try_commit(Request { txn, now_us, token }, &mut chains, in_place);
        }
        txn.chains = chains;
        // One cache miss suggests more, so fetch all needed pages before the retry.
        if matches!(attempt, Err(Stop::NeedPage { .. })) && txn.prepared.is_none() {
            txn.commit_fetch = Some(Box::new(CommitFetch::after_miss()));
        }
        attempt
    }

    fn close_unchanged(&self, txn: &mut Txn, now_us: i64) -> Commit {
        let after = txn.newest_read();
        inject_bug!(ReadDependencyNotAwaited => let after = Lsn::NONE);
        txn.close();
        Commit {
            lsn: after,
            time_us: now_us,
            after,
        }
    }

    fn try_commit(
        &self,
        request: Request<'_>,
        chains: &mut Chains,
        in_place: bool,
    ) -> Attempt<Option<Commit>> {
        let txn = request.txn;
        self.commit_with(concurrency_of(txn), request, |edit, conflicts, heads| {
            if in_place {
                edit.work.change_in_place(edit.at);
            }
            let published = self.commit_drafts(edit, (txn, chains), conflicts, heads)?;
            let keys = self.apply_writes(edit, txn, (&txn.writes, chains), heads, &published)?;
            Ok((keys, published))
        })
    }

    /// Writes the transaction's schema changes to the MTR, and adds the new definitions to `heads`.
    #[inline]
    pub(super) fn commit_drafts(
        &self,
        edit: &mut Edit<'_>,
        (txn, chains): (&Txn, &mut Chains),
        conflicts: &Conflicts,
        heads: &mut Definitions,
    ) -> Attempt<Published> {
        if !txn.has_drafts() {
            return Ok(Published::default());
        }
        let published = self.publish_drafts(edit, (&txn.writes, chains), conflicts)?;
        heads.extend(published.tables().map(|table| (table.id, table.clone())));
        edit.log_draft_spools(txn, published.tables())?;
        Ok(published)
    }

    /// Runs the part of a commit that holds the commit lock. `change` puts the transaction's writes into the MTR.
    #[inline]
    pub(super) fn commit_with(
        &self,
        concurrency: MtrConcurrency,
        Request { txn, now_us, token }: Request<'_>,
        change: impl FnOnce(
            &mut Edit<'_>,
            &Conflicts,
            &mut Definitions,
        ) -> Attempt<(ChangedKeys, Published)>,
    ) -> Attempt<Option<Commit>> {
        // The horizon for trimming the conflict index. Reading it before the lock can only make it too old, which is
        // safe.
        let oldest = self.points.oldest_writer(self.published());
        let forwarded = txn.forwarded.as_deref();
        // A follower's reports of its read points are too rare for this.
        if forwarded.is_none() {
            self.note_oldest_reader();
        }
        let changed = Cell::<ChangedKeys>::default();
        let make = |edit: &mut Edit<'_>, conflicts: &Conflicts| {
            edit.check_branch(txn.branch)?;
            let mut heads = self.check_commit(txn, conflicts, edit.at)?;
            let (mut keys, published) = change(edit, conflicts, &mut heads)?;
            self.log_journal(edit, txn)?;
            keys.rekeyed.clone_from(&txn.rekeyed);
            changed.set(keys);
            inject_bug!(TokenNotWritten => let token = None);
            if let Some(token) = token {
                tokens::insert(edit, token)?;
                edit.log_token(token);
            }
            let reset_counters = txn
                .applied
                .as_deref()
                .map(|applied| edit.apply_tokens_and_counters(applied));
            let reset_counters = reset_counters.transpose()?.unwrap_or_default();
            if let Some(forwarded) = forwarded {
                skip_if_bug!(IdentityNotStored, tokens::stamp(edit, &forwarded.identity)?);
            }
            Ok((published, reset_counters))
        };
        let note = |conflicts: &mut Conflicts, lsn: Lsn, made: &(Published, Vec<ObjectId>)| {
            let ((published, reset_counters), keys) = (made, changed.take());
            self.note_published(published, lsn);
            skip_if_bug!(ConflictNotNoted, conflicts.note(&keys, lsn));
            conflicts.trim(oldest);
            self.feed.note_keys(keys, forwarded);
            reset_counters
                .iter()
                .chain(&published.restarted)
                .for_each(|id| self.invalidate_reserved_ranges(*id));
        };
        Ok(self.mutate(concurrency, now_us, make, note)?.1)
    }

    /// Runs the commit checks that read no pages, and returns the latest definitions of the written tables.
    pub(super) fn check_commit(
        &self,
        txn: &Txn,
        conflicts: &Conflicts,
        at: Lsn,
    ) -> Attempt<Definitions> {
        // A commit that is spilled or has computed SQL calls takes too long to be repeated because of an unrelated
        // change. It skips `check_forwarded` if the tables that it read are unchanged. Like a local commit, it relies on
        // its locks and on the checks below.
        let is_long = txn.commits_in_batches() || txn.calls.is_some();
        if let Some(forwarded) = &txn.forwarded
            && !(is_long && self.has_unchanged_reads(forwarded, conflicts))
        {
            skip_if_bug!(
                ForwardedNotValidated,
                self.check_forwarded(forwarded, txn.isolation, conflicts, at)?
            );
        }
        let heads = self.latest_definitions(&txn.writes, at)?;
        let (reads, since) = (&txn.reads, txn.loads_since());
        inject_bug!(ReadsNotChecked => let reads = &None);
        if let Some(reads) = reads {
            self.check_reads(txn, reads, conflicts, at)?;
        }
        for (id, head) in heads.iter().filter(|(_, head)| !txn.has_drafted(head)) {
            if let Some(by) = conflicts.load_since(*id, since)
                && let Some((key, _)) = txn.writes.key_bounds(*id)
            {
                return Err(head.write_conflict(&key, since, by.min(at)).into());
            }
        }
        Ok(heads)
    }

    /// Returns the latest definitions of the written tables. Fails if one was altered or dropped after the write.
    pub(crate) fn latest_definitions(&self, writes: &Writes, at: Lsn) -> Attempt<Definitions> {
        let head_of = |table: &Arc<Table>| {
            if table.is_draft() || table.index_of.is_some() {
                return Ok((table.id, table.clone()));
            }
            let head = self.check_still_live(table, at)?;
            same_definition(&head, table)?;
            Ok((table.id, head))
        };
        writes.applied_tables().map(head_of).collect()
    }

    /// Whether no table that a follower's transaction has read has changed since the follower validated it.
    fn has_unchanged_reads(&self, forwarded: &Forwarded, conflicts: &Conflicts) -> bool {
        forwarded.read_tables.iter().all(|table| {
            conflicts.tree_since(*table, forwarded.validated) == Verdict::Unchanged
                && self
                    .names
                    .read()
                    .changed_after(*table, forwarded.validated)
                    .is_none()
        })
    }

    /// Rejects a follower's transaction as too old if anything that it depends on may have changed since the follower
    /// validated it [16]. The follower then validates it again, and so finds the exact error if there is one.
    fn check_forwarded(
        &self,
        forwarded: &Forwarded,
        isolation: Isolation,
        conflicts: &Conflicts,
        at: Lsn,
    ) -> Attempt<()> {
        let snapshot = forwarded.validated;
        let range = |(tree, low, high): &(ObjectId, Option<KeyBuf>, Option<KeyBuf>)| {
            conflicts.range_since(*tree, low.as_ref(), high.as_ref(), snapshot)
        };
        let mut verdicts = forwarded.ranges.iter().map(range);
        let is_valid = conflicts.covers(snapshot)
            && !(isolation == Isolation::Serializable && conflicts.has_unlisted_since(snapshot))
            && (isolation == Isolation::ReadCommitted || self.feed.catalog_changed() <= snapshot)
            && (snapshot >= at
                || conflicts.are_unchanged(&forwarded.keys, snapshot)
                    && verdicts.all(|verdict| verdict == Verdict::Unchanged));
        match is_valid {
            true => Ok(()),
            false => Err(EngineError::SnapshotTooOld {
                snapshot,
                floor: at,
            }
            .into()),
        }
    }

    /// Checks that nothing in a serializable transaction's read set has changed, so that it can be serialized at its
    /// commit.
    pub(crate) fn check_reads(
        &self,
        txn: &Txn,
        reads: &Reads,
        conflicts: &Conflicts,
        at: Lsn,
    ) -> Attempt<()> {
        if self.undecided_reads(txn, reads, conflicts, at)?.is_empty() {
            return Ok(());
        }
        let snapshot = txn.snapshot();
        Err(EngineError::SnapshotTooOld {
            snapshot,
            floor: at,
        }
        .into())
    }

    /// Fails if the conflict index shows that something in the read set has changed. Returns the reads for which the
    /// index cannot tell.
    pub(crate) fn undecided_reads(
        &self,
        txn: &Txn,
        reads: &Reads,
        conflicts: &Conflicts,
        at: Lsn,
    ) -> Attempt<Vec<ReadRange>> {
        let (snapshot, undecided) = (txn.snapshot(), RefCell::new(Vec::new()));
        let since = reads.valid_at(snapshot);
        let judge = |table: &Table, verdict: Verdict, read: &dyn Fn() -> ReadRange| {
            // Skip a table that is locked for a schema change. It was verified to be unchanged when the transaction
            // locked it.
            if txn.has_drafted(table) {
                return Ok(());
            }
            let is_present = self.names.read().has_tree(table);
            if !is_present && table.index_of.is_none() {
                // This fails with the precise error: dropped or redefined.
                self.check_still_live(table, at)?;
            }
            // For an index, check its table, because a bulk load is recorded only under the table's id.
            let loaded = conflicts.load_since(table.index_of.unwrap_or(table.id), snapshot);
            let changed = match loaded {
                Some(by) => Verdict::Changed(by),
                // Changes are no longer recorded for a dropped index, so assume the worst.
                None if !is_present => Verdict::Changed(at),
                None => verdict,
            };
            match changed {
                Verdict::Unchanged => {}
                Verdict::Unknown(_) => undecided.borrow_mut().push(read()),
                Verdict::Changed(by) => {
                    return Err(Stop::from(read().serialization_failure(snapshot, by)));
                }
            }
            Ok(())
        };
        reads.check(
            |hash, table, key| {
                let verdict = conflicts.key_since(table.id, hash, since);
                judge(table, verdict, &|| ReadRange::of_key(table, key))
            },
            |read| {
                let (low, high) = (read.low.as_ref(), read.high.as_ref());
                let verdict = conflicts.range_since(read.table.id, low, high, since);
                judge(&read.table, verdict, &|| read.clone())
            },
        )?;
        Ok(undecided.into_inner())
    }
}

impl Txn {
    /// If the transaction changes a replicated table, takes the commit gate's lock. No session can then suspend commits
    /// until this one has ended.
    pub(crate) fn pass_commit_gate(&mut self, waiting: LockWaitPolicy) -> Attempt<()> {
        let drafted =
            (self.writes.drafts.iter()).flat_map(|draft| draft.base.iter().chain(&draft.table));
        if self.skips_commit_gate
            || self.writes.journal.count == 0
                && !(self.writes.tables().chain(drafted))
                    .any(|table| table.index_of.is_none() && is_replicated(&table.name))
        {
            return self.locks.begin_commit();
        }
        let name = || LockName {
            table: COMMIT_GATE.to_owned(),
            key: String::new(),
        };
        self.locks.take(COMMIT_GATE_LOCK, waiting, name).map(drop)
    }
}
