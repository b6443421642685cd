//! Gives a statement its auto-increment values, which ascend across all processes.
//!
//! The writer takes them from its reserved range. A follower on its machine takes them from the same range, through
//! shared memory. Any other follower draws them from the sequencer: once, if the statement knows its rows, and otherwise
//! in growing batches. Only that statement uses them, and it returns the rest when it ends.

use std::ops::Range;
use std::sync::{Arc, OnceLock};

use aurora_page::{ObjectId, Value};
use aurora_proto::Volume;

use crate::catalog::intervals::Intervals;
use crate::draw::{AutoValueCall, AutoValueRequest, Draw, Drawn, RANGE};
use crate::engine::Engine;
use crate::error::{Attempt, EngineError, Stop};
use crate::schema::table::Table;

/// Each reservation waits for a durable write, so a large statement reserves more at once: its rows so far, divided by
/// this.
const BULK_RANGE_DIVISOR: u64 = 8;
/// A statement that does not know its rows draws this many values singly. Each later batch is this many times the
/// values that it has used.
const DRAW_GROWTH: i64 = 4;
/// A batch is at most this fraction of a column's values, so that it does not exhaust a small type for other writers.
const DRAW_DIVISOR: i64 = 1000;

/// The state of a statement that numbers rows. A step that stops must be retried with the same one.
#[derive(Default)]
pub struct Numbering {
    rows: u64,
    pub(super) expected: i64,
    /// The values that it has taken, if it numbers as MySQL does.
    pub intervals: Intervals,
    counters: Vec<Counter>,
    /// The answer to the last call, and the [`Engine::branch`] of that call.
    answer: Option<Arc<OnceLock<Drawn>>>,
    branch: u64,
    /// A value that has been taken, while the counters of the table's earlier versions may not be past it yet.
    unconfirmed: Option<(ObjectId, i64)>,
}

/// A counter for which a statement has called the sequencer, or has asked for long ranges.
struct Counter {
    id: ObjectId,
    drawn: Option<Drawn>,
    /// The rows that it has served.
    used: i64,
    is_bulk: bool,
}

impl Counter {
    fn has_surplus(&self) -> bool {
        self.is_bulk || self.drawn.is_some_and(|drawn| drawn.next < drawn.end)
    }
}

impl Numbering {
    /// Counts rows towards longer reservations, which a crash would skip.
    pub fn count_rows(&mut self, rows: u64) {
        self.rows += rows;
    }

    /// Says how many rows the statement will number.
    pub fn expect_rows(&mut self, rows: usize) {
        self.expected = rows.try_into().unwrap_or(i64::MAX);
    }

    /// Whether [`Engine::end_numbering`] has anything to do.
    #[inline]
    pub fn has_surplus(&self) -> bool {
        self.answer.is_some() || self.counters.iter().any(Counter::has_surplus)
    }

    /// Whether its last step has stopped for an [`AutoValueCall`] that draws.
    pub(super) fn is_calling(&self) -> bool {
        self.answer.is_some()
    }

    fn counter(&mut self, id: ObjectId) -> &mut Counter {
        let known = self.counters.iter().position(|counter| counter.id == id);
        let at = known.unwrap_or_else(|| {
            self.counters.push(Counter {
                id,
                drawn: None,
                used: 0,
                is_bulk: false,
            });
            self.counters.len() - 1
        });
        &mut self.counters[at]
    }

    /// Stores the answer to the last call, if it has come.
    fn receive(&mut self) -> Option<Drawn> {
        let drawn = *self.answer.take()?.get()?;
        self.counter(drawn.table).drawn = Some(drawn);
        Some(drawn)
    }

    /// How many values to draw for this row and the following ones.
    fn batch(&mut self, id: ObjectId) -> i64 {
        let used = self.counter(id).used;
        match self.expected - used {
            left @ 1.. => left,
            _ if used < DRAW_GROWTH => 1,
            _ => used.saturating_mul(DRAW_GROWTH),
        }
    }
}

fn greatest_value(table: &Table, auto: usize) -> i64 {
    let range = table.schema.columns()[auto].data_type.int_range();
    range.map_or(i64::MAX, |(_, max)| max)
}

/// Fails unless there is a value, and it fits the auto-increment column at the position `auto`.
pub(super) fn checked_value(table: &Table, auto: usize, value: Option<i64>) -> Attempt<Value> {
    let last = greatest_value(table, auto);
    match value {
        Some(value) if value <= last => Ok(Value::Int(value)),
        _ => Err(EngineError::AutoIncrementEnd {
            table: table.name.clone(),
            column: table.schema.columns()[auto].name.clone(),
            last,
        }
        .into()),
    }
}

fn call(request: AutoValueRequest, answer: Arc<OnceLock<Drawn>>) -> Stop {
    Stop::NeedAutoValues(Box::new(AutoValueCall { request, answer }))
}

impl<V: Volume> Engine<V> {
    /// [`Engine::number_row`] for a single row, in an engine that is no follower.
    pub fn assign_auto_increment(
        &self,
        table: &Table,
        row: &mut [Value],
        now_us: i64,
    ) -> Attempt<()> {
        self.number_row(table, row, &mut Numbering::default(), now_us)
    }

    /// Replaces a null in the row's auto-increment column with the next value. An explicit value advances the counter
    /// past it. A generated value is consumed even if the row is never written.
    pub fn number_row(
        &self,
        table: &Table,
        row: &mut [Value],
        numbering: &mut Numbering,
        now_us: i64,
    ) -> Attempt<()> {
        let Some(auto) = table.auto.map(usize::from) else {
            return Ok(());
        };
        let count = RANGE.max((numbering.rows / BULK_RANGE_DIVISOR).cast_signed());
        if count > RANGE {
            numbering.counter(table.id).is_bulk = true;
        }
        let batch_max = count.min(greatest_value(table, auto) / DRAW_DIVISOR);
        match row.get(auto) {
            Some(Value::Null) => {
                let draw = Draw::of_values(table.id, 1, count);
                let mut values = self.take_values(table, (draw, batch_max), numbering, now_us)?;
                row[auto] = checked_value(table, auto, values.next())?;
            }
            Some(Value::Int(value)) => match &table.draft_counter {
                Some(counter) => counter.advance_to(value.saturating_add(1)),
                None => {
                    let draw = Draw::past(table.id, *value, count);
                    self.draw_for((draw, batch_max), numbering, now_us)?;
                }
            },
            _ => {}
        }
        Ok(())
    }

    /// Takes the next value; `None` if the counter is exhausted. Reserves up to `count` at a time, and a crash skips
    /// the unused ones.
    pub fn next_auto_value(
        &self,
        table: &Table,
        count: i64,
        numbering: &mut Numbering,
        now_us: i64,
    ) -> Attempt<Option<i64>> {
        let draw = Draw::of_values(table.id, 1, count.min(RANGE));
        let mut values = self.take_values(table, (draw, draw.count), numbering, now_us)?;
        Ok(values.next())
    }

    /// Takes between one and `wanted` consecutive values, or none if the counter is exhausted. A new reservation is no
    /// larger than `wanted`.
    pub fn next_auto_values(
        &self,
        table: &Table,
        wanted: i64,
        numbering: &mut Numbering,
        now_us: i64,
    ) -> Attempt<Range<i64>> {
        let draw = Draw::of_values(table.id, wanted, wanted);
        self.take_values(table, (draw, 1), numbering, now_us)
    }

    /// Returns what a statement has drawn or reserved beyond its needs. That closes the gap before the next value, and
    /// limits the one that a crash leaves.
    pub fn end_numbering(&self, numbering: &mut Numbering, now_us: i64) -> Attempt<()> {
        numbering.receive();
        while let Some(counter) = numbering.counters.last() {
            let drawn = counter.drawn.filter(|_| numbering.branch == self.branch());
            let request = AutoValueRequest::Return(counter.id, drawn);
            if counter.has_surplus() {
                if self.locks.forwarded.is_some() {
                    numbering.counters.pop();
                    return Err(call(request, Arc::default()));
                }
                self.serve_auto_values(&request, now_us)?;
            }
            numbering.counters.pop();
        }
        Ok(())
    }

    pub(super) fn take_values(
        &self,
        table: &Table,
        (draw, batch_max): (Draw, i64),
        numbering: &mut Numbering,
        now_us: i64,
    ) -> Attempt<Range<i64>> {
        if let Some(counter) = &table.draft_counter {
            return Ok(counter.take().map_or(0..0, |value| value..value + 1));
        }
        if table.earlier_counters.is_empty() {
            return self.draw_for((draw, batch_max), numbering, now_us);
        }
        let value = match numbering.unconfirmed {
            Some((id, value)) if id == table.id => value,
            _ => {
                let one = draw.first();
                match self.draw_for((one, batch_max), numbering, now_us)?.next() {
                    Some(value) => value,
                    None => return Ok(0..0),
                }
            }
        };
        // During an uncommitted table rewrite, also advance the original table's counter, so that a rollback cannot
        // reuse the value.
        numbering.unconfirmed = Some((table.id, value));
        for earlier in &table.earlier_counters {
            let past = Draw::past(*earlier, value, RANGE);
            self.draw_for((past, batch_max), numbering, now_us)?;
        }
        numbering.unconfirmed = None;
        Ok(value..value + 1)
    }

    /// A follower without shared memory draws up to `batch_max` values at once.
    #[inline]
    fn draw_for(
        &self,
        (draw, batch_max): (Draw, i64),
        numbering: &mut Numbering,
        now_us: i64,
    ) -> Attempt<Range<i64>> {
        match self.locks.forwarded {
            Some(_) => self.draw_in_follower((draw, batch_max), numbering),
            None => (self.draw(draw, false, now_us)).map(|drawn| drawn.next..drawn.end),
        }
    }

    fn draw_in_follower(
        &self,
        (mut draw, batch_max): (Draw, i64),
        numbering: &mut Numbering,
    ) -> Attempt<Range<i64>> {
        let (id, branch, is_writer) = (draw.table, self.branch(), self.is_writer());
        if std::mem::replace(&mut numbering.branch, branch) != branch {
            (numbering.answer, numbering.counters) = (None, Vec::new());
        }
        let answer = numbering.receive();
        let mut ranges = self.sequences.lock();
        if let Some(drawn) = answer
            && let Some(followed) = ranges.followed.get_mut(&drawn.table)
            && followed.reset < drawn.reserved
        {
            followed.passed = followed.passed.max(Some(drawn.next));
        }
        if let Some(counter) = numbering.counters.iter_mut().find(|it| it.id == id)
            && let Some(drawn) = &mut counter.drawn
            && (ranges.followed.get(&id)).is_some_and(|followed| followed.reset < drawn.reserved)
            && let Some(values) = draw.within(&(drawn.next..drawn.end))
        {
            (drawn.next, counter.used) = (values.end, counter.used + 1);
            return Ok(values);
        }
        let wanted = match &ranges.shared {
            Some(shared) => {
                let advance = |unused: &_| Some(draw.within(unused).filter(|_| is_writer)?.end);
                if let Some(values) = shared.update(id, advance).and_then(|it| draw.within(&it)) {
                    return Ok(values);
                }
                draw.wanted
            }
            None => {
                let passed = ranges.followed.get(&id).and_then(|it| it.passed);
                if draw.wanted == 0 && passed.is_some_and(|passed| draw.least <= passed) {
                    return Ok(0..0);
                }
                // A row with an explicit value needs none of the batch.
                let batch = numbering.batch(id).min(batch_max) - i64::from(draw.wanted == 0);
                batch.max(draw.wanted)
            }
        };
        ranges.followed.entry(id).or_default();
        draw.ahead = wanted - draw.wanted;
        let request = AutoValueRequest::Draw(draw);
        Err(call(
            request,
            numbering.answer.insert(Arc::default()).clone(),
        ))
    }
}
