//! Auto-increment columns. No value is handed out twice. A *follower* is an engine that forwards its commits to another
//! engine, the *sequencer*, which also reserves its values.
//!
//! Values are reserved a range at a time. A small MTR advances the first free value in `aurora.sequences`, and the
//! range is used only once that MTR is durable. A row with an explicit value advances the counter past it.
//!
//! A clean shutdown returns the unused rest of each range, and a clone continues with it. After a crash or a failover
//! the rest is skipped. A statement that inserts many rows reserves longer ranges. When it ends, it keeps at most
//! `RANGE` unused values and returns the others.

use std::collections::hash_map::Entry;

use aurora_page::{LeafRef, Lsn, ObjectId, Value, ValueRef, encode_changes, encode_row};
use aurora_proto::Volume;

use crate::engine::Engine;
use crate::engine::claims::MtrConcurrency;
use crate::engine::counters::{Range, UnusedAutoValues};
use crate::error::{Attempt, EngineError, Stop};
use crate::schema::counter::CounterState;
use crate::schema::table::Table;
use crate::storage::btree::{Pages, descend};
use crate::storage::edit::Edit;
use crate::txn::Commit;

/// The size of an ordinary range: the most values that one MTR reserves for single-row inserts.
const RANGE: i64 = 1000;
/// The size limit of a bulk range. Each reservation waits for a durable write, so a large statement reserves more at
/// once: its row count so far, divided by `BULK_RANGE_DIVISOR`.
const BULK_RANGE_MAX: i64 = 100_000;
const BULK_RANGE_DIVISOR: u64 = 8;
/// A statement that generates values for up to this many rows reserves only ordinary ranges.
pub const SHORT_RANGE_ROWS_MAX: u64 = RANGE as u64 * BULK_RANGE_DIVISOR;

/// The column of `aurora.sequences` that holds the first unreserved value.
const NEXT: usize = 1;

/// The key of a counter's second row, which exists once SQL has set the counter. The row encodes PostgreSQL's
/// `is_called` flag: the flag is false while the counter's next value equals the row's value, so 0 means true. Earlier
/// releases ignore the row, and it does not affect the generated values.
fn uncalled_row(id: ObjectId) -> ObjectId {
    ObjectId(id.0.wrapping_neg())
}

impl<V: Volume> Engine<V> {
    /// Replaces a null in the row's auto-increment column with the next value. An explicit value advances the counter
    /// past it. A generated value is consumed even if the row is never written.
    pub fn assign_auto_increment(
        &self,
        table: &Table,
        row: &mut [Value],
        now_us: i64,
    ) -> Attempt<()> {
        self.assign_auto_increment_in_batch(table, row, 0, now_us)
    }

    /// As [`Engine::assign_auto_increment`], in a statement that has already handled `earlier` rows.
    pub fn assign_auto_increment_in_batch(
        &self,
        table: &Table,
        row: &mut [Value],
        earlier: u64,
        now_us: i64,
    ) -> Attempt<()> {
        let count = (earlier / BULK_RANGE_DIVISOR).cast_signed().max(RANGE);
        let Some(auto) = table.auto else {
            return Ok(());
        };
        let column = &table.schema.columns()[usize::from(auto)];
        let last = column
            .data_type
            .int_range()
            .map_or(i64::MAX, |(_, max)| max);
        match row.get(usize::from(auto)) {
            Some(Value::Null) => {
                let auto_value = self.take_auto_values(table, count, now_us)?;
                let auto_value = auto_value.filter(|auto_value| *auto_value <= last);
                row[usize::from(auto)] =
                    Value::Int(auto_value.ok_or_else(|| EngineError::AutoIncrementEnd {
                        table: table.name.clone(),
                        column: column.name.clone(),
                        last,
                    })?);
                Ok(())
            }
            Some(Value::Int(auto_value)) => {
                let next = auto_value.saturating_add(1);
                if let Some(counter) = &table.draft_counter {
                    counter.advance_to(next);
                } else if !self.advance_within_reserved_range(table.id, *auto_value) {
                    self.reserve(table.id, (next, count), now_us)?;
                }
                Ok(())
            }
            _ => Ok(()),
        }
    }

    /// Takes the next value; `None` if the counter is exhausted. Reserves up to `count` at a time, and a crash skips
    /// the unused ones.
    pub fn next_auto_value(&self, table: &Table, count: i64, now_us: i64) -> Attempt<Option<i64>> {
        self.take_auto_values(table, count.min(RANGE), now_us)
    }

    /// Takes between one and `wanted` consecutive values, or none if the counter is exhausted. A new reservation is no
    /// larger than `wanted`.
    pub fn next_auto_values(
        &self,
        table: &Table,
        wanted: i64,
        now_us: i64,
    ) -> Attempt<std::ops::Range<i64>> {
        let Some(first) = self.take_auto_values(table, wanted, now_us)? else {
            return Ok(0..0);
        };
        let mut end = first + 1;
        if table.earlier_counters.is_empty()
            && table.draft_counter.is_none()
            && let Some(range) = self.sequences.lock().get_mut(&table.id)
            && range.next == end
            && range.reserved <= self.volume.vdl()
        {
            end = first.saturating_add(wanted).min(range.end).max(end);
            range.next = end;
        }
        Ok(first..end)
    }

    fn take_auto_values(&self, table: &Table, count: i64, now_us: i64) -> Attempt<Option<i64>> {
        if let Some(counter) = &table.draft_counter {
            return Ok(counter.take());
        }
        let id = table.id;
        loop {
            // During an uncommitted table rewrite, also advance the original table's counter, so that a rollback cannot
            // reuse a value. Only one transaction can see the new table, so `range.next` is the value that is taken
            // below.
            for earlier in &table.earlier_counters {
                if let Some(range) = self.reserved_range(id) {
                    self.advance_counter_past(*earlier, range.next, now_us)?;
                }
            }
            if let Some(range) = self.sequences.lock().get_mut(&id) {
                if range.next < range.end {
                    if self.volume.vdl() < range.reserved {
                        return Err(Stop::WaitLsn(range.reserved));
                    }
                    range.next += 1;
                    return Ok(Some(range.next - 1));
                }
                if range.end == i64::MAX {
                    return Ok(None);
                }
            }
            self.reserve(id, (1, count), now_us)?;
        }
    }

    /// Advances the counter past `auto_value`, which a row has used.
    pub fn advance_counter_past(&self, id: ObjectId, auto_value: i64, now_us: i64) -> Attempt<()> {
        match self.advance_within_reserved_range(id, auto_value) {
            true => Ok(()),
            false => self.reserve(id, (auto_value.saturating_add(1), RANGE), now_us),
        }
    }

    /// As [`Engine::advance_counter_past`], within this engine's reserved range. Returns false if `auto_value` is
    /// beyond it.
    pub(crate) fn advance_within_reserved_range(&self, id: ObjectId, auto_value: i64) -> bool {
        let after = auto_value.saturating_add(1);
        let mut ranges = self.sequences.lock();
        let range = ranges.get_mut(&id).filter(|range| after <= range.end);
        range
            .map(|range| range.next = range.next.max(after))
            .is_some()
    }

    /// A value above all that were handed out, without consuming it. This is the next value, unless another instance
    /// has reserved later ones.
    pub fn peek_auto_value(&self, table: &Table) -> Attempt<i64> {
        match &table.draft_counter {
            Some(counter) => Ok(counter.get().next),
            None => self.peek_auto_value_with_range(table.id, None),
        }
    }

    /// As [`Engine::peek_auto_value`], also considering a follower's range `other`.
    pub fn peek_auto_value_with_range(&self, id: ObjectId, other: Option<Range>) -> Attempt<i64> {
        let own = self.reserved_range(id);
        if let Some(own) = own.filter(|_| self.locks.remote.is_none()) {
            return Ok(own.next);
        }
        let view = self.view(self.published());
        let stored = stored_counter(&view, &self.system.sequences, id)?.unwrap_or(1);
        // The most recently reserved range is above those of all other followers, so its next value is the answer.
        let last = own.or(other).filter(|range| range.end >= stored);
        Ok(last.map_or(stored, |range| range.next))
    }

    /// Combines the counter's next value, which the caller supplies, with its stored `is_called` flag.
    pub fn counter_state(&self, id: ObjectId, next: i64) -> Attempt<CounterState> {
        let view = self.view(self.published());
        let uncalled = stored_counter(&view, &self.system.sequences, uncalled_row(id))?;
        let is_called = uncalled.map(|at| at != next);
        Ok(CounterState { next, is_called })
    }

    /// The range that this engine has reserved since the counter was last set, if any.
    pub fn reserved_range(&self, id: ObjectId) -> Option<Range> {
        self.sequences.lock().get(&id).copied()
    }

    /// Sets the counter's next value, which may be lower than now but is at least 1. A rollback does not undo this.
    pub fn set_counter(
        &self,
        id: ObjectId,
        state: CounterState,
        now_us: i64,
    ) -> Attempt<Option<Commit>> {
        let set = |edit: &mut Edit<'_>, _: &_| edit.set_counter(id, state);
        let forget = |_: &mut _, lsn: Lsn, (): &()| self.invalidate_reserved_ranges(id, lsn);
        Ok(self
            .mutate_system_with(MtrConcurrency::Concurrent, now_us, set, forget)?
            .1)
    }

    /// Makes every instance discard its reserved range, because the counter was set. Called under the commit lock.
    pub(crate) fn invalidate_reserved_ranges(&self, id: ObjectId, lsn: Lsn) {
        self.sequences.lock().remove(&id);
        self.feed.note_counter_reset(id, lsn);
    }

    /// Releases the unused values of all reserved ranges, so that the next writer can continue without a gap. Returns
    /// `None` if there are none.
    pub fn release_reserved_ranges(&self) -> Option<UnusedAutoValues> {
        self.shorten_ranges(0, |_| true)
    }

    /// After a large statement, releases the table's reserved values beyond the ordinary range size. This limits the
    /// gap that a crash leaves.
    pub fn release_surplus_values(&self, table: ObjectId) -> Option<UnusedAutoValues> {
        self.shorten_ranges(RANGE, |id| id == table)
    }

    /// Releases a table's unused values and forgets its range, so that the stored counter may be rewound below it.
    pub fn release_reserved_range(&self, table: ObjectId) -> Option<UnusedAutoValues> {
        let at = self.published();
        let Range { next, end, .. } = self.sequences.lock().remove(&table)?;
        let unused_ranges = vec![(table, next, end)];
        (next < end).then_some(UnusedAutoValues { unused_ranges, at })
    }

    fn shorten_ranges(
        &self,
        values_to_keep: i64,
        is_target: impl Fn(ObjectId) -> bool,
    ) -> Option<UnusedAutoValues> {
        // Read the LSN before the ranges. If a counter was explicitly set at or before that LSN, its range has already
        // been discarded, so no stale range is released.
        let at = self.published();
        let mut unused_ranges = Vec::new();
        for (id, range) in self.sequences.lock().iter_mut() {
            let end = range.next.saturating_add(values_to_keep);
            if end < range.end && is_target(*id) {
                unused_ranges.push((*id, end, std::mem::replace(&mut range.end, end)));
            }
        }
        unused_ranges.sort_unstable();
        (!unused_ranges.is_empty()).then_some(UnusedAutoValues { unused_ranges, at })
    }

    /// Rewinds counters over the values that this engine or a follower has released, unless later ones are reserved.
    pub fn reclaim_unused_auto_values(
        &self,
        unused: &UnusedAutoValues,
        now_us: i64,
    ) -> Attempt<Option<Commit>> {
        let store = |edit: &mut Edit<'_>, _: &_| {
            // Do not rewind if a counter was set after the release. Another engine may then hold a new range that
            // happens to have the same end.
            if self.feed.counters_set() > unused.at {
                return Ok(());
            }
            for (id, first, end) in &unused.unused_ranges {
                if edit.sequence(*id)? == Some(*end) {
                    edit.set_sequence(*id, *first)?;
                }
            }
            Ok(())
        };
        Ok(self
            .mutate_system_with(MtrConcurrency::Concurrent, now_us, store, |_, _, _| {})?
            .1)
    }

    /// Lets a new clone continue with the ranges of its source's writer. The clone has the source's commits up to `at`.
    ///
    /// Each range is its counter's last reservation on the source's current timeline. If it was reserved at or before
    /// `at`, it is therefore also the last reservation that the clone has.
    pub fn inherit_reserved_ranges(&self, source: &Engine<V>, at: Lsn) {
        let mut ranges = source.sequences.lock().clone();
        // Copy ranges only from a live writer, because the last reservation of a crashed one may have been lost.
        ranges.retain(|_, range| range.reserved <= at && source.is_writer());
        *self.sequences.lock() = ranges;
    }

    /// Reserves up to `count` values, none of them below `least`.
    #[inline(never)]
    fn reserve(&self, id: ObjectId, (least, count): (i64, i64), now_us: i64) -> Attempt<()> {
        if self.locks.remote.is_some() {
            return Err(Stop::NeedAutoValues {
                table: id,
                least,
                count,
            });
        }
        let keep = |range| _ = self.sequences.lock().insert(id, range);
        self.reserve_range(id, (least, count), now_us, keep)
            .map(drop)
    }

    /// Answers a follower's [`Stop::NeedAutoValues`]. The follower may use the range once it is durable.
    pub fn reserve_for_follower(
        &self,
        id: ObjectId,
        (least, count): (i64, i64),
        now_us: i64,
    ) -> Attempt<Range> {
        // The follower's range takes the place of this engine's own.
        let forget = |_| _ = self.sequences.lock().remove(&id);
        self.reserve_range(id, (least, count), now_us, forget)
    }

    /// Installs a range that the sequencer has reserved for this follower. Ignores it if [`Engine::branch`] is no
    /// longer `branch`, or if a later range is already installed.
    pub fn install_reserved_range(&self, branch: u64, id: ObjectId, range: Range) {
        let committing = self.committing.lock();
        let mut ranges = self.sequences.lock();
        let is_newest = ranges.get(&id).is_none_or(|own| own.end <= range.next);
        if committing.branch == branch && is_newest {
            ranges.insert(id, range);
        }
    }

    /// Durably advances the counter by one range. `on_reserved` receives the range under the commit lock.
    fn reserve_range(
        &self,
        id: ObjectId,
        (least, count): (i64, i64),
        now_us: i64,
        on_reserved: impl FnOnce(Range),
    ) -> Attempt<Range> {
        let reserve = |edit: &mut Edit<'_>, _: &_| {
            let mut next = edit.sequence(id)?.unwrap_or(1);
            // Start with the unused rest of this engine's own range, such as one that it reserved to run a bulk load
            // for a follower.
            if let Entry::Occupied(own) = self.sequences.lock().entry(id)
                && own.get().end == next
            {
                next = own.remove().next;
            }
            let next = next.max(least);
            let end = next.saturating_add(count.clamp(1, BULK_RANGE_MAX));
            edit.set_sequence(id, end)?;
            Ok((next, end))
        };
        let range = |reserved, (next, end)| Range {
            next,
            end,
            reserved,
        };
        let note = |_: &mut _, lsn: Lsn, ends: &(i64, i64)| on_reserved(range(lsn, *ends));
        let (ends, commit) =
            self.mutate_system_with(MtrConcurrency::Concurrent, now_us, reserve, note)?;
        Ok(range(commit.map_or(Lsn::NONE, |commit| commit.lsn), ends))
    }
}

#[inline(never)]
fn stored_counter(pages: &impl Pages, sequences: &Table, id: ObjectId) -> Attempt<Option<i64>> {
    let key = key_of(sequences, id)?;
    let page = descend(pages, sequences, &key, &mut Lsn::default())?;
    let leaf = LeafRef::new(&page)?;
    Ok(
        match leaf.search(&key).map(|rank| leaf.value_at(rank, NEXT)) {
            Ok(ValueRef::Int(next)) => Some(next),
            _ => None,
        },
    )
}

impl Edit<'_> {
    pub fn sequence(&self, id: ObjectId) -> Attempt<Option<i64>> {
        stored_counter(self, &self.system.sequences, id)
    }

    pub fn set_sequence(&mut self, id: ObjectId, next: i64) -> Attempt<()> {
        if self.effects.is_watched() {
            self.effects.auto_values.push((id, next));
        }
        self.store_counter(id, next)
    }

    pub fn set_counter(&mut self, id: ObjectId, state: CounterState) -> Attempt<()> {
        let next = state.next.max(1);
        if let Some(is_called) = state.is_called {
            self.set_uncalled(id, if is_called { 0 } else { next })?;
        }
        self.set_sequence(id, next)
    }

    fn set_uncalled(&mut self, id: ObjectId, at: i64) -> Attempt<()> {
        if self.effects.is_watched() {
            self.effects.auto_values.push((id, -at));
        }
        self.store_counter(uncalled_row(id), at)
    }

    /// Returns a counter's stored `is_called` state and next value, encoded for the change log as in
    /// [`crate::changes::format::LogEvent::Numbers`].
    pub fn encoded_counter_values(
        &self,
        id: ObjectId,
    ) -> Attempt<impl Iterator<Item = i64> + use<>> {
        let uncalled = self.sequence(uncalled_row(id))?.map(i64::saturating_neg);
        Ok(uncalled.into_iter().chain(self.sequence(id)?))
    }

    /// Applies a counter value from another cluster's change log. A positive one is the next value, and any other
    /// encodes `is_called`.
    pub fn apply_counter_value(&mut self, id: ObjectId, encoded: i64) -> Attempt<()> {
        match encoded {
            1.. => self.set_sequence(id, encoded),
            _ => self.set_uncalled(id, encoded.saturating_neg()),
        }
    }

    fn store_counter(&mut self, id: ObjectId, next: i64) -> Attempt<()> {
        let table = self.system.sequences.clone();
        let key = key_of(&table, id)?;
        let found = self.find(&table, &key)?;
        match found.rank {
            Ok(rank) => {
                let changes = encode_changes(&table.schema, &[(NEXT as u16, Value::Int(next))]);
                self.update_at(&table, &key, &found, rank, &changes)
            }
            Err(rank) => {
                let row = [Value::Int(id.0 as i64), Value::Int(next)];
                let row = encode_row(&table.schema, &row);
                self.insert_at(&table, &key, &found, rank, &row)
            }
        }
    }

    /// Deletes the counter of a dropped or truncated table.
    pub fn forget_sequence(&mut self, id: ObjectId) -> Attempt<()> {
        let table = self.system.sequences.clone();
        for row in [id, uncalled_row(id)] {
            let found = self.find(&table, &key_of(&table, row)?)?;
            let Ok(rank) = found.rank else { break };
            self.delete_at(&table, &found, rank)?;
        }
        Ok(())
    }
}

fn key_of(table: &Table, id: ObjectId) -> Result<aurora_page::KeyBuf, EngineError> {
    table.key(&[Value::Int(id.0 as i64)])
}

impl Range {
    /// The LSN of the MTR that reserved the range.
    pub fn reserved(&self) -> Lsn {
        self.reserved
    }
}
