//! Commit: a transaction's changes take effect in one MTR [6].
//!
//! ```text
//!   under the commit lock                              without it
//!   is what a serializable transaction read            the caller waits until the VDL has reached
//!     still so?                                        the commit's LSN
//!   for each change: descend at the heads,
//!     change drafts
//!   change the entries of indexes that follow
//!   number (volume.append)
//!   publish the drafts as heads
//!   note the keys for later conflict checks
//!   then give the row locks back: whoever waits for one need not wait for the disk
//! ```
//! That the first committer wins was seen to when each row was locked: since then nobody else can have changed it, but
//! for a bulk load, which locks no rows.
//!
//! A commit with schema changes rewrites the catalog first (`publish`).
//!
//! A large commit changes its drafts before it takes the lock (`write::large`).
//!
//! A page that is missing stops the attempt; no row has changed then. It is fetched, stays pinned until the commit has
//! come through, and the attempt starts again. Before that all other pages that it will need are gathered, without the lock
//! (`read::prefetch`): an attempt for each of them would cost the square of their number.

use std::cell::Cell;
use std::sync::Arc;

use aurora_page::{KeyBuf, Lsn, ObjectId, inject_bug, skip_if_bug};
use aurora_proto::Volume;

use crate::engine::Engine;
use crate::engine::claims::Turn;
use crate::error::{Attempt, EngineError, Stop};
use crate::lock_wait::LockName;
use crate::locks::commit_gate::PASSAGE;
use crate::locks::{COMMIT_GATE, LockWaiting};
use crate::naming::is_replicated;
use crate::schema::table::{Table, same_definition};
use crate::storage::edit::Edit;
use crate::storage::overflow::Chains;
use crate::txn::changed_keys::ChangedKeys;
use crate::txn::conflicts::{Conflicts, Verdict};
use crate::txn::read_set::Reads;
use crate::txn::{Commit, Forwarded, Txn, Writes};
use crate::write::apply::Definitions;
use crate::write::publish::Published;
use crate::write::tokens;

/// One attempt to commit a transaction.
#[derive(Clone, Copy)]
pub(super) struct Request<'r> {
    pub txn: &'r Txn,
    pub now_us: i64,
    pub token: Option<&'r str>,
}

impl<V: Volume> Engine<V> {
    /// Commits a transaction. The answer says which LSN must be durable before anybody may be told ([`Commit::lsn`]).
    /// With a token, the commit can be asked for later (`token_status`), and happens once however often it is tried.
    ///
    /// After an error the transaction is as it was; its caller drops it, or tries again if the error was the volume's.
    /// It must not write in between, because a large commit keeps the pages that it has built.
    pub fn commit(&self, txn: &mut Txn, now_us: i64, token: Option<&str>) -> Attempt<Commit> {
        txn.check_open("commit")?;
        if txn.commits_nothing(token) {
            return Ok(self.close_unchanged(txn, now_us));
        }
        if txn.prepared.is_none() {
            self.check_deferred(txn)?;
        }
        if txn.forwarded.is_none() {
            txn.pass_commit_gate(LockWaiting::Wait)?;
        }
        if txn.gathering.is_some() {
            self.gather(txn)?;
        }
        self.spool_drafts(txn, now_us)?;
        let mut chains = std::mem::take(&mut txn.chains);
        let mut attempt = Ok(None);
        if self.is_large(txn) && !txn.has_drafts() {
            attempt = self.commit_large((txn, &mut chains), now_us, token);
        }
        if let Ok(None) = attempt {
            attempt = self.try_commit(Request { txn, now_us, token }, &mut chains);
        }
        txn.chains = chains;
        match attempt {
            Err(stop) => {
                self.keep_awaited(txn, &stop);
                // Where one page is missing, others may be.
                let is_cold = matches!(stop, Stop::NeedPage { .. }) && txn.prepared.is_none();
                txn.gathering = is_cold.then(Box::default);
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

    fn close_unchanged(&self, txn: &mut Txn, now_us: i64) -> Commit {
        let after = txn.newest_read();
        inject_bug!(AfterForgotten => let after = Lsn::NONE);
        txn.close();
        Commit {
            lsn: after,
            time_us: now_us,
            after,
        }
    }

    fn try_commit(&self, request: Request<'_>, chains: &mut Chains) -> Attempt<Option<Commit>> {
        let txn = request.txn;
        if txn.has_drafts() {
            return self.commit_with(Turn::Alone, request, |edit, conflicts, heads| {
                let published = self.publish_drafts(edit, (&txn.writes, chains), conflicts)?;
                heads.extend(published.tables().map(|table| (table.id, table.clone())));
                edit.log_draft_spools(txn, published.tables())?;
                let keys = self.apply_writes(edit, (txn, chains), heads, &published)?;
                Ok((keys, published))
            });
        }
        self.commit_with(Turn::Beside, request, |edit, _, heads| {
            let nothing = Published::default();
            Ok((
                self.apply_writes(edit, (txn, chains), heads, &nothing)?,
                nothing,
            ))
        })
    }

    /// The part of a commit under the lock. `change` puts the transaction's writes into the MTR.
    #[inline]
    pub(super) fn commit_with(
        &self,
        turn: Turn,
        Request { txn, now_us, token }: Request<'_>,
        change: impl FnOnce(
            &mut Edit<'_>,
            &Conflicts,
            &mut Definitions,
        ) -> Attempt<(ChangedKeys, Published)>,
    ) -> Attempt<Option<Commit>> {
        // Trimmed by what nobody can still ask about: read before the lock, so that it can only be too old.
        let oldest = self.points.oldest_writer(self.published());
        let forwarded = txn.forwarded.as_deref();
        let changed = Cell::<ChangedKeys>::default();
        let make = |edit: &mut Edit<'_>, conflicts: &Conflicts| {
            edit.check_branch(txn.branch)?;
            let mut heads = self.check_commit(txn, conflicts, edit.at)?;
            let (keys, published) = change(edit, conflicts, &mut heads)?;
            changed.set(keys);
            inject_bug!(TokenNotWritten => let token = None);
            if let Some(token) = token {
                tokens::insert(edit, token)?;
                edit.log_token(token);
            }
            let renumbered = txn
                .applied
                .as_deref()
                .map(|applied| edit.apply_marks(applied));
            let renumbered = renumbered.transpose()?.unwrap_or_default();
            if let Some(forwarded) = forwarded {
                skip_if_bug!(IdentityNotStored, tokens::stamp(edit, &forwarded.identity)?);
            }
            Ok((published, renumbered))
        };
        let note = |conflicts: &mut Conflicts, lsn: Lsn, made: &(Published, Vec<ObjectId>)| {
            let ((published, renumbered), keys) = (made, changed.take());
            self.note_published(published, lsn);
            skip_if_bug!(ConflictNotNoted, conflicts.note(&keys, lsn));
            conflicts.trim(oldest);
            self.feed.note_keys(keys, &txn.writes, forwarded);
            renumbered
                .iter()
                .for_each(|id| self.forget_numbers(*id, lsn));
        };
        Ok(self.mutate(turn, now_us, make, note)?.1)
    }

    /// Checks all that does not depend on pages.
    pub(super) fn check_commit(
        &self,
        txn: &Txn,
        conflicts: &Conflicts,
        at: Lsn,
    ) -> Attempt<Definitions> {
        if let Some(forwarded) = &txn.forwarded {
            skip_if_bug!(
                ForwardedNotValidated,
                self.check_forwarded(forwarded, conflicts, at)?
            );
        }
        let heads = self.heads_of(&txn.writes, at)?;
        let (reads, since) = (&txn.reads, txn.loads_since());
        inject_bug!(ReadsNotChecked => let reads = &None);
        if let Some(reads) = reads {
            self.check_reads(txn, reads, conflicts, at)?;
        }
        for (id, head) in heads.iter().filter(|(_, head)| !txn.has_drafted(head)) {
            if let Some(by) = conflicts.load_since(*id, since)
                && let Some((key, _)) = txn.writes.of(*id).next()
            {
                return Err(head.write_conflict(key, since, by.min(at)).into());
            }
        }
        Ok(heads)
    }

    /// The newest definitions of the tables that were written. Fails if one has other columns by now.
    pub(crate) fn heads_of(&self, writes: &Writes, at: Lsn) -> Attempt<Definitions> {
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

    /// Refuses a follower's transaction as too old unless nothing that it rests on has changed since the follower
    /// validated it [16]. The follower then validates it again, and so finds the exact error if there is one.
    fn check_forwarded(
        &self,
        forwarded: &Forwarded,
        conflicts: &Conflicts,
        at: Lsn,
    ) -> Attempt<()> {
        let snapshot = forwarded.validated;
        let range = |(tree, low, high): &(ObjectId, Option<KeyBuf>, Option<KeyBuf>)| {
            conflicts.range_since(*tree, low.as_ref(), high.as_ref(), snapshot)
        };
        let mut verdicts = forwarded.ranges.iter().map(range);
        let is_valid = conflicts.covers(snapshot)
            && self.feed.catalog_changed() <= snapshot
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

    /// What a serializable transaction has read is still so: it might as well have read it now.
    pub(crate) fn check_reads(
        &self,
        txn: &Txn,
        reads: &Reads,
        conflicts: &Conflicts,
        at: Lsn,
    ) -> Attempt<()> {
        let snapshot = txn.snapshot();
        let judge = |table: &Table, verdict: Verdict, what: &dyn Fn() -> String| {
            // It was unchanged when the transaction locked it.
            if txn.has_drafted(table) {
                return Ok(());
            }
            let is_there = self.names.read().has_tree(table);
            if !is_there && table.index_of.is_none() {
                // It says what has become of the table.
                self.check_still_live(table, at)?;
            }
            // An index is loaded with its table.
            let loaded = conflicts.load_since(table.index_of.unwrap_or(table.id), snapshot);
            let changed = match loaded {
                Some(by) => Verdict::Changed(by),
                // Of an index that has gone, alone or with its table, no changes are noted any more.
                None if !is_there => Verdict::Changed(at),
                None => verdict,
            };
            match changed {
                Verdict::Unchanged => Ok(()),
                Verdict::Unknown(floor) => {
                    Err(EngineError::SnapshotTooOld { snapshot, floor }.into())
                }
                Verdict::Changed(by) => Err(Stop::Failed(EngineError::SerializationFailure {
                    table: table.name.clone(),
                    what: what(),
                    snapshot,
                    by,
                })),
            }
        };
        reads.check(
            |hash, table, key| {
                let what = || format!("key {}", table.show_key(key));
                judge(table, conflicts.since(hash, snapshot), &what)
            },
            |read| {
                let (low, high) = (read.low.as_ref(), read.high.as_ref());
                let verdict = conflicts.range_since(read.table.id, low, high, snapshot);
                judge(&read.table, verdict, &|| read.show())
            },
        )
    }
}

impl Txn {
    /// Keeps the gate open until the transaction ends, if its commit needs that.
    pub(crate) fn pass_commit_gate(&mut self, waiting: LockWaiting) -> Attempt<()> {
        let drafted =
            (self.writes.drafts.iter()).flat_map(|draft| draft.base.iter().chain(&draft.table));
        if !(self.writes.tables().chain(drafted))
            .any(|table| table.index_of.is_none() && is_replicated(&table.name))
        {
            return Ok(());
        }
        let name = || LockName {
            table: COMMIT_GATE.to_owned(),
            key: String::new(),
        };
        self.locks.take(PASSAGE, waiting, name).map(drop)
    }
}
