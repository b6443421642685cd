//! Commit: a transaction's changes become one MTR [6].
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
//! A page that is missing stops the attempt; nothing has changed then. It is fetched, stays pinned until the commit has
//! come through, and the attempt starts again. Before that all other pages that it will need are gathered, without the lock
//! (`read::prefetch`): an attempt for each of them would cost the square of their number.

use std::sync::Arc;

use aurora_page::{
    KeyBuf, LeafRef, Lsn, ObjectId, OverflowRef, PageError, Value, ValueRef, encode_changes,
    encode_row, inject_bug, read_row, skip_if_bug,
};
use aurora_proto::Volume;
use rustc_hash::FxHashMap;

use crate::engine::Engine;
use crate::error::{Attempt, EngineError, Stop};
use crate::index::maintain::Derived;
use crate::schema::table::{Table, same_definition};
use crate::storage::btree::{Found, Pages};
use crate::storage::edit::Edit;
use crate::storage::overflow::{Chains, var_bytes};
use crate::txn::conflicts::{Conflicts, Verdict};
use crate::txn::read_set::Reads;
use crate::txn::{Commit, Forwarded, Isolation, Row, Txn, Write, Writes};
use crate::write::tokens;

impl<V: Volume> Engine<V> {
    /// Commits a transaction. The answer says which LSN must be durable before anybody may be told ([`Commit::lsn`]).
    /// With a token, the commit can be asked for later (`token_status`), and happens once however often it is tried.
    ///
    /// After an error the transaction is as it was; its caller drops it, or tries again if the error was the volume's.
    pub fn commit(&self, txn: &mut Txn, now_us: i64, token: Option<&str>) -> Attempt<Commit> {
        txn.check_open("commit")?;
        if txn.commits_nothing(token) {
            return Ok(self.close_unchanged(txn, now_us));
        }
        if txn.gathering.is_some() {
            self.gather(txn)?;
        }
        let attempt = self.try_commit(txn, now_us, token);
        match attempt {
            Err(stop) => {
                self.keep_awaited(txn, &stop);
                // Where one page is missing, others may be.
                txn.gathering = matches!(stop, Stop::NeedPage { .. }).then(Box::default);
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

    fn try_commit(
        &self,
        txn: &mut Txn,
        now_us: i64,
        token: Option<&str>,
    ) -> Attempt<Option<Commit>> {
        let (snapshot, since) = (txn.snapshot(), txn.loads_since());
        // Trimmed by what nobody can still ask about: read before the lock, so that it can only be too old.
        let oldest = self.points.oldest_writer(self.published());
        let (writes, chains, reads) = (&txn.writes, &mut txn.chains, &txn.reads);
        let (branch, isolation) = (txn.branch, txn.isolation);
        let forwarded = txn.forwarded.as_deref();
        let make = |edit: &mut Edit<'_>, conflicts: &Conflicts| {
            edit.check_branch(branch)?;
            if let Some(forwarded) = forwarded {
                skip_if_bug!(
                    ForwardedNotValidated,
                    self.check_forwarded(forwarded, conflicts, edit.at)?
                );
            }
            let heads = self.heads_of(writes, edit.at)?;
            inject_bug!(ReadsNotChecked => let reads = &None);
            if let Some(reads) = reads {
                self.check_reads(reads, conflicts, snapshot, edit.at)?;
            }
            let mut noted = Vec::with_capacity(writes.len());
            let mut derived = Derived::default();
            let mut changes = writes.iter();
            while let Some((object, key, write)) = changes.next() {
                // Entries of indexes are in the buffer for the transaction to read; here they follow from the rows.
                let (Some(table), Some(head)) = (writes.table(object), heads.get(&object)) else {
                    continue;
                };
                let found = edit.find(table, key)?;
                if let Some(row) = new_row(write).filter(|_| !head.is_followed()) {
                    let run = changes.clone().take_while(|(of, _, _)| *of == object);
                    let rest = run.map_while(|(_, key, write)| Some((key, new_row(write)?)));
                    // A load of the table is a conflict, of which the change of a single row tells.
                    let is_loaded = conflicts.load_since(table.id, since).is_some();
                    let taken = match is_loaded {
                        true => 0,
                        false => edit.append_run(table, &found, (key, row), rest)?,
                    };
                    if taken > 0 {
                        noted.push((object, key.clone()));
                        let others = changes.by_ref().take(taken - 1);
                        noted.extend(others.map(|(object, key, _)| (object, key.clone())));
                        continue;
                    }
                }
                let before = edit.seen(head, key, false)?;
                let mut change = Change {
                    edit: &mut *edit,
                    table,
                    key,
                    chains: &mut *chains,
                };
                change.apply(found, write, since, conflicts)?;
                noted.push((object, key.clone()));
                derived.note(head, key, before, edit.seen(head, key, true)?);
            }
            // At READ COMMITTED nothing that came later is a conflict: a duplicate is one.
            let seen = match isolation {
                Isolation::ReadCommitted => edit.at,
                Isolation::Snapshot | Isolation::Serializable => snapshot,
            };
            let head_of = |edit: &Edit<'_>, name: &str| self.head_in(edit, name);
            skip_if_bug!(
                IndexNotKept,
                derived.apply(edit, seen, &mut noted, &head_of)?
            );
            inject_bug!(TokenNotWritten => let token = None);
            if let Some(token) = token {
                tokens::insert(edit, token)?;
            }
            if let Some(forwarded) = forwarded {
                skip_if_bug!(IdentityNotStored, tokens::stamp(edit, &forwarded.identity)?);
            }
            Ok(noted)
        };
        let note = |conflicts: &mut Conflicts, lsn: Lsn, noted: &Vec<(ObjectId, KeyBuf)>| {
            for (object, key) in noted {
                inject_bug!(ConflictNotNoted => continue);
                conflicts.note(*object, key, lsn);
            }
            conflicts.trim(oldest);
            self.feed.note_keys(noted, writes, forwarded);
        };
        Ok(self.mutate(now_us, make, note)?.1)
    }

    /// The newest definitions of the tables that were written. Fails if one has other columns by now.
    pub(crate) fn heads_of(
        &self,
        writes: &Writes,
        at: Lsn,
    ) -> Attempt<FxHashMap<ObjectId, Arc<Table>>> {
        let head_of = |table: &Arc<Table>| {
            let head = self.check_still_live(table, at)?;
            same_definition(&head, table)?;
            Ok((table.id, head))
        };
        let tables = writes.tables().filter(|table| table.index_of.is_none());
        tables.map(head_of).collect()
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
        let key = |hash: &u64| conflicts.since(*hash, snapshot);
        let range = |(tree, low, high): &(ObjectId, Option<KeyBuf>, Option<KeyBuf>)| {
            conflicts.range_since(*tree, low.as_ref(), high.as_ref(), snapshot)
        };
        let mut verdicts =
            (forwarded.keys.iter().map(key)).chain(forwarded.ranges.iter().map(range));
        let is_valid = conflicts.covers(snapshot)
            && self.feed.catalog_changed() <= snapshot
            && verdicts.all(|verdict| verdict == Verdict::Unchanged);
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
        reads: &Reads,
        conflicts: &Conflicts,
        snapshot: Lsn,
        at: Lsn,
    ) -> Attempt<()> {
        let judge = |table: &Table, verdict: Verdict, what: &dyn Fn() -> String| {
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

/// The bytes of a row of which the transaction knows that there was none with its key.
fn new_row(write: &Write) -> Option<&[u8]> {
    match write {
        Write::Put {
            row: Row::Inline(bytes),
            new: true,
        } => Some(bytes),
        _ => None,
    }
}

/// One change of one row, at the head.
pub(crate) struct Change<'c, 'e> {
    pub edit: &'c mut Edit<'e>,
    pub table: &'c Table,
    pub key: &'c KeyBuf,
    pub chains: &'c mut Chains,
}

impl Change<'_, '_> {
    fn apply(
        &mut self,
        found: Found,
        write: &Write,
        since: Lsn,
        conflicts: &Conflicts,
    ) -> Attempt<()> {
        if let Some(by) = conflicts.load_since(self.table.id, since) {
            return Err(self.conflict(since, by));
        }
        let found = self
            .edit
            .upgraded(self.table, self.key, found, self.chains)?;
        match (write, found.rank) {
            (Write::Put { row, .. }, Err(rank)) => self.insert(&found, rank, row),
            (Write::Put { row, new: false }, Ok(rank)) => self.replace(&found, rank, row),
            (Write::Update { changes, spill }, Ok(rank)) => {
                if spill.is_empty() {
                    return self.update(&found, rank, changes);
                }
                let mut stored = Vec::with_capacity(changes.len());
                for (column, value) in changes {
                    if !spill.contains(column) {
                        stored.push((*column, value.clone()));
                    } else if self.unchanged(&found, rank, *column, value)?.is_none() {
                        stored.push((*column, self.store(value)?));
                    }
                }
                self.update(&found, rank, &stored)
            }
            (Write::Delete, Ok(rank)) => self.delete(&found, rank),
            // Put over and then deleted by the transaction itself: there never was such a row.
            (Write::Delete, Err(_)) => Ok(()),
            (Write::Put { new: true, .. }, Ok(_)) | (Write::Update { .. }, Err(_)) => {
                Err(self.conflict(since, found.seen))
            }
        }
    }

    fn conflict(&self, snapshot: Lsn, by: Lsn) -> Stop {
        let by = by.min(self.edit.at);
        self.table.write_conflict(self.key, snapshot, by).into()
    }

    pub fn insert(&mut self, found: &Found, rank: usize, row: &Row) -> Attempt<()> {
        self.edit.count(self.table.id, 1);
        match row {
            Row::Inline(bytes) => self
                .edit
                .insert_at(self.table, self.key, found, rank, bytes),
            Row::Spilled { values, spill } => {
                let values = self.spilled(values, spill, None)?;
                let bytes = encode_row(&self.table.schema, &values);
                self.edit
                    .insert_at(self.table, self.key, found, rank, &bytes)
            }
        }
    }

    /// The row is there: only the columns that differ are changed.
    pub fn replace(&mut self, found: &Found, rank: usize, row: &Row) -> Attempt<()> {
        let stored;
        let bytes;
        let values: Vec<ValueRef<'_>> = match row {
            Row::Inline(inline) => {
                bytes = inline;
                let read = read_row(&self.table.schema, bytes).collect::<Result<_, _>>();
                read.map_err(|source| PageError::Row {
                    page: found.leaf,
                    source,
                })?
            }
            Row::Spilled { values, spill } => {
                stored = self.spilled(values, spill, Some((found, rank)))?;
                stored.iter().map(Value::as_ref).collect()
            }
        };
        let mut changes = Vec::new();
        {
            let page = self.edit.page(found.leaf)?;
            let leaf = LeafRef::new(&page)?;
            for (column, value) in values.into_iter().enumerate() {
                let in_key = self
                    .table
                    .key_columns()
                    .any(|key| usize::from(key) == column);
                if !in_key && !leaf.value_at(rank, column).is_identical(value) {
                    changes.push((column as u16, value.to_owned()));
                }
            }
        }
        self.update(found, rank, &changes)
    }

    fn update(&mut self, found: &Found, rank: usize, changes: &[(u16, Value)]) -> Attempt<()> {
        if changes.is_empty() {
            return Ok(());
        }
        let columns = changes.iter().map(|(column, _)| usize::from(*column));
        let dropped = self.edit.overflows(found, rank, columns)?;
        let bytes = encode_changes(&self.table.schema, changes);
        self.edit
            .update_at(self.table, self.key, found, rank, &bytes)?;
        self.edit.free_values(dropped, self.chains)
    }

    pub fn delete(&mut self, found: &Found, rank: usize) -> Attempt<()> {
        let columns = 0..self.table.schema.columns().len();
        let dropped = self.edit.overflows(found, rank, columns)?;
        self.edit.delete_at(self.table, found, rank)?;
        self.edit.count(self.table.id, -1);
        self.edit.free_values(dropped, self.chains)
    }

    /// The values with those of the `spill` columns in pages of their own. What the `old` row has already stays where it is.
    fn spilled(
        &mut self,
        values: &[Value],
        spill: &[u16],
        old: Option<(&Found, usize)>,
    ) -> Attempt<Vec<Value>> {
        let stored = |(column, value): (u16, &Value)| {
            if !spill.contains(&column) {
                return Ok(value.clone());
            }
            if let Some((found, rank)) = old
                && let Some(reference) = self.unchanged(found, rank, column, value)?
            {
                return Ok(Value::Overflow(reference));
            }
            self.store(value)
        };
        (0..).zip(values).map(stored).collect()
    }

    /// Where the row has this very value in overflow pages, if it does.
    fn unchanged(
        &mut self,
        found: &Found,
        rank: usize,
        column: u16,
        value: &Value,
    ) -> Attempt<Option<OverflowRef>> {
        let old = self
            .edit
            .overflows(found, rank, [usize::from(column)])?
            .pop();
        let Some((old, bytes)) = old.zip(var_bytes(value.as_ref())) else {
            return Ok(None);
        };
        Ok(self.edit.holds(old, bytes, self.chains)?.then_some(old))
    }

    fn store(&mut self, value: &Value) -> Attempt<Value> {
        let Some(bytes) = var_bytes(value.as_ref()) else {
            return Ok(value.clone());
        };
        let stored = self.edit.store_value(self.table.id, self.table.root, bytes);
        stored.map(Value::Overflow)
    }
}
