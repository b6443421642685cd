//! The counters of auto-increment columns. No value is handed out twice. A *follower* is an engine that forwards its
//! commits to another engine, the *sequencer*, from which it also draws its values.
//!
//! The writer reserves values a range at a time. A small MTR advances the first free value in `aurora.sequences`, and
//! the range is used only once that MTR is durable. A counter has one range, from which all processes draw.
//!
//! A clean shutdown returns the unused rest of each range, and a clone continues with it. After a crash or a failover
//! the rest is skipped. A statement that inserts many rows reserves longer ranges. When it ends, it keeps at most
//! `RANGE` unused values and returns the others.

use std::sync::Arc;

use aurora_page::{LeafRef, Lsn, ObjectId, Value, ValueRef, encode_changes, encode_row};
use aurora_proto::Volume;

use crate::draw::{AutoValueRequest, Draw, Drawn, RANGE};
use crate::engine::Engine;
use crate::engine::claims::MtrConcurrency;
use crate::engine::ranges::Reserved;
use crate::engine::shared_ranges::SharedWords;
use crate::error::{Attempt, EngineError, Stop};
use crate::schema::counter::CounterState;
use crate::schema::table::Table;
use crate::storage::btree::{Pages, descend};
use crate::storage::edit::Edit;
use crate::txn::Commit;

/// The size limit of a bulk range.
const BULK_RANGE_MAX: i64 = 100_000;

/// The column of `aurora.sequences` that holds the first unreserved value.
const NEXT: usize = 1;

/// The key of a counter's second row, which exists once SQL has set the counter. The row encodes PostgreSQL's
/// `is_called` flag: the flag is false while the counter's next value equals the row's value, so 0 means true. Earlier
/// releases ignore the row, and it does not affect the generated values.
fn uncalled_row(id: ObjectId) -> ObjectId {
    ObjectId(id.0.wrapping_neg())
}

impl<V: Volume> Engine<V> {
    /// Draws from the writer's range. The values are empty if the counter is exhausted.
    #[inline]
    pub(super) fn draw(&self, draw: Draw, is_for_follower: bool, now_us: i64) -> Attempt<Drawn> {
        loop {
            let mut ranges = self.sequences.lock();
            let ticket = ranges.next_ticket();
            let drawn = |values: std::ops::Range<i64>, reserved| Drawn {
                table: draw.table,
                next: values.start,
                end: values.end,
                reserved,
                ticket,
            };
            // Taking the range back would cost the followers a call for their next value.
            if !is_for_follower && let Some((values, reserved)) = ranges.take_lent(draw) {
                return Ok(drawn(values, reserved));
            }
            if let Some(range) = ranges.own(draw.table)
                && let Some(values) = draw.within(&(range.next..range.end))
            {
                // The writer's own row with an explicit value commits after the reservation, so it need not wait.
                if (is_for_follower || draw.wanted > 0) && self.volume.vdl() < range.lsn {
                    return Err(Stop::WaitLsn(range.lsn));
                }
                (range.next, range.last_draw) = (values.end, ticket);
                let reserved = range.lsn;
                if is_for_follower {
                    ranges.lend(draw.table);
                }
                return Ok(drawn(values, reserved));
            }
            drop(ranges);
            self.reserve(draw.table, (draw.least, draw.count), now_us)?;
        }
    }

    /// Answers a follower's [`Stop::NeedAutoValues`].
    pub fn serve_auto_values(
        &self,
        request: &AutoValueRequest,
        now_us: i64,
    ) -> Attempt<Option<Drawn>> {
        let (id, drawn) = match *request {
            AutoValueRequest::Draw(draw) => return self.draw(draw, true, now_us).map(Some),
            AutoValueRequest::Return(id, drawn) => (id, drawn),
        };
        let is_long = self.sequences.lock().own(id).is_some_and(|range| {
            if let Some(drawn) = drawn
                && (range.lsn, range.last_draw, range.next)
                    == (drawn.reserved, drawn.ticket, drawn.end)
            {
                (range.next, range.last_draw) = (drawn.next.min(drawn.end), 0);
            }
            range.stored - range.next > RANGE
        });
        if is_long {
            self.reserve(id, (1, RANGE), now_us)?;
        }
        Ok(None)
    }

    /// Advances the counter past `auto_value`, which a row has used. A follower cannot call it.
    pub(crate) fn advance_counter_past(
        &self,
        id: ObjectId,
        auto_value: i64,
        now_us: i64,
    ) -> Attempt<()> {
        (self.draw(Draw::past(id, auto_value, RANGE), false, now_us)).map(drop)
    }

    /// The next value, without consuming it. A replica or a follower may see the end of the writer's range instead.
    pub fn peek_auto_value(&self, table: &Table) -> Attempt<i64> {
        match &table.draft_counter {
            Some(counter) => Ok(counter.get().next),
            None => Ok(self.peek_counter(table.id)?.0),
        }
    }

    /// As [`Engine::peek_auto_value`]. Also returns whether the value is from the range that is in use.
    pub fn peek_counter(&self, id: ObjectId) -> Attempt<(i64, bool)> {
        if let Some(next) = self.peek_range(id) {
            return Ok((next, true));
        }
        let view = self.view(self.published());
        let stored = stored_counter(&view, &self.system.sequences, id)?;
        Ok((stored.unwrap_or(1), false))
    }

    /// The next value of the range that is in use, if this engine has it or shares it.
    pub fn peek_range(&self, id: ObjectId) -> Option<i64> {
        self.sequences.lock().peek(id)
    }

    /// Lets a follower take values from the memory that its sequencer shares, or ends that.
    pub fn use_shared_ranges(&self, words: Option<Arc<dyn SharedWords>>) {
        self.sequences.lock().share(words);
    }

    /// Combines the counter's next value, which the caller supplies, with its stored `is_called` flag.
    pub fn counter_state(&self, id: ObjectId, next: i64) -> Attempt<CounterState> {
        let view = self.view(self.published());
        let uncalled = stored_counter(&view, &self.system.sequences, uncalled_row(id))?;
        let is_called = uncalled.map(|at| at != next);
        Ok(CounterState { next, is_called })
    }

    /// Sets the counter's next value, which may be lower than now but is at least 1. A rollback does not undo this.
    pub fn set_counter(
        &self,
        id: ObjectId,
        state: CounterState,
        now_us: i64,
    ) -> Attempt<Option<Commit>> {
        let set = |edit: &mut Edit<'_>, _: &_| edit.set_counter(id, state);
        let forget = |_: &mut _, _: Lsn, (): &()| self.invalidate_reserved_ranges(id);
        Ok(self
            .mutate_system_with(MtrConcurrency::Concurrent, now_us, set, forget)?
            .1)
    }

    /// Voids the reserved range and what followers have drawn, because the counter was set. Called under the commit
    /// lock.
    pub(crate) fn invalidate_reserved_ranges(&self, id: ObjectId) {
        self.sequences.lock().remove(id);
        self.feed.note_counter_reset(id);
    }

    /// Rewinds the counters over the unused values of all ranges, so that the next writer continues without a gap.
    pub fn release_reserved_ranges(&self, now_us: i64) -> Attempt<Option<Commit>> {
        let mut ranges = self.sequences.lock();
        let mut ids = ranges.ids();
        ids.retain(|id| ranges.own(*id).is_some_and(|it| it.next < it.stored));
        drop(ranges);
        if ids.is_empty() {
            return Ok(None);
        }
        let rewind = |edit: &mut Edit<'_>, _: &_| {
            for id in &ids {
                let stored = edit.sequence(*id)?;
                if let Some(next) = stored.and_then(|stored| self.shorten_range(*id, stored, 0)) {
                    edit.set_sequence(*id, next)?;
                }
            }
            Ok(())
        };
        let forget = |_: &mut _, _: Lsn, (): &()| self.sequences.lock().clear();
        Ok(self
            .mutate_system_with(MtrConcurrency::Concurrent, now_us, rewind, forget)?
            .1)
    }

    /// If a table's range is the reservation that ends at `stored`, cuts it to at most `kept` unused values and returns
    /// its next value.
    fn shorten_range(&self, id: ObjectId, stored: i64, kept: i64) -> Option<i64> {
        let mut ranges = self.sequences.lock();
        let range = ranges.own(id).filter(|range| range.stored == stored)?;
        range.end = range.end.min(range.next.saturating_add(kept));
        Some(range.next)
    }

    /// Lets a new clone continue with the ranges of its source's writer. The clone has the source's commits up to `at`.
    ///
    /// Each range is its counter's last reservation on the source's current timeline. If it was reserved at or before
    /// `at`, it is therefore also the last reservation that the clone has.
    pub fn inherit_reserved_ranges(&self, source: &Engine<V>, at: Lsn) {
        let mut ranges = source.sequences.lock();
        let ids = ranges.ids().into_iter();
        let copies = Vec::from_iter(ids.filter_map(|id| Some((id, *ranges.own(id)?))));
        drop(ranges);
        // Copy ranges only from a live writer, because the last reservation of a crashed one may have been lost.
        for (id, range) in copies {
            if range.lsn <= at && source.is_writer() {
                self.sequences.lock().insert(id, range);
            }
        }
    }

    /// Durably reserves up to `count` values, none of them below `least`. They begin with the rest of the present range.
    #[inline(never)]
    fn reserve(&self, id: ObjectId, (least, count): (i64, i64), now_us: i64) -> Attempt<()> {
        let count = count.clamp(1, BULK_RANGE_MAX);
        let reserve = |edit: &mut Edit<'_>, _: &_| {
            let stored = edit.sequence(id)?.unwrap_or(1);
            let next = self.shorten_range(id, stored, count).unwrap_or(stored);
            let next = next.max(least);
            let end = next.saturating_add(count);
            edit.set_sequence(id, end)?;
            Ok((next, end))
        };
        let install = |_: &mut _, lsn: Lsn, (next, end): &(i64, i64)| {
            let mut ranges = self.sequences.lock();
            // Others have gone on drawing from the present range.
            let next = ranges.own(id).map_or(*next, |old| old.next.max(*next));
            ranges.insert(id, Reserved::new(next.min(*end), *end, lsn));
        };
        self.mutate_system_with(MtrConcurrency::Concurrent, now_us, reserve, install)
            .map(drop)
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
