//! Ranges of auto-increment values in memory that the processes of one machine share.
//!
//! The sequencer opens a *slot* with the unused rest of a durable range, and followers take values from it. A process
//! may be killed at any instruction, so there are no locks. A slot has three words:
//!
//! | word | content |
//! |---|---|
//! | state | the generation, which is odd while the slot is open, and below it the number of values left |
//! | table | the id of the counter's table |
//! | end | the exclusive end of the range |
//!
//! Only the sequencer writes the last two, and only while the slot is closed. A follower whose compare-and-swap of the
//! state succeeds has therefore read all three from one generation.

use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::SeqCst;

use aurora_page::ObjectId;

const SLOTS: usize = 1024;
const SLOT_WORDS: usize = 3;
/// The number of consecutive slots in which a table's range can be.
const WAYS: usize = 4;
const GENERATION: u64 = 1 << 24;

/// The length of [`SharedWords::range_words`].
pub const SHARED_RANGE_WORDS: usize = SLOTS * SLOT_WORDS;

/// Memory that the sequencer and its followers all see.
pub trait SharedWords: Send + Sync {
    /// [`SHARED_RANGE_WORDS`] words, with any initial contents.
    fn range_words(&self) -> &[AtomicU64];
}

/// The slots.
pub(crate) struct SharedRanges(pub Arc<dyn SharedWords>);

/// A slot that the sequencer has opened.
#[derive(Clone, Copy)]
pub(crate) struct OpenSlot {
    position: usize,
    generation: u64,
}

fn is_open(state: u64) -> bool {
    state & GENERATION != 0
}

fn values_left(state: u64) -> i64 {
    (state % GENERATION).cast_signed()
}

fn next_generation(state: u64) -> u64 {
    (state - state % GENERATION).wrapping_add(GENERATION)
}

fn position(id: ObjectId, way: usize) -> usize {
    (id.0 as usize % SLOTS + way) % SLOTS
}

impl SharedRanges {
    fn slot(&self, position: usize) -> [&AtomicU64; SLOT_WORDS] {
        let words = &self.0.range_words()[position * SLOT_WORDS..];
        [&words[0], &words[1], &words[2]]
    }

    /// Sets the next value of a table's range to what `advance` makes of the unused values. Returns those values as
    /// they were, or `None` if the table has no open slot or `advance` declines.
    pub fn update(
        &self,
        id: ObjectId,
        advance: impl Fn(&Range<i64>) -> Option<i64>,
    ) -> Option<Range<i64>> {
        for way in 0..WAYS {
            let [state, table, end] = self.slot(position(id, way));
            let mut seen = state.load(SeqCst);
            while is_open(seen) && table.load(SeqCst) == id.0 {
                let end = end.load(SeqCst).cast_signed();
                let unused = end.saturating_sub(values_left(seen))..end;
                let taken = advance(&unused)?.clamp(unused.start, end) - unused.start;
                match state.compare_exchange(seen, seen - taken.cast_unsigned(), SeqCst, SeqCst) {
                    Ok(_) => return Some(unused),
                    Err(now) => seen = now,
                }
            }
        }
        None
    }

    /// The table whose slot must be closed before `id` can have one, if any. `turn` varies the choice.
    pub fn occupant(&self, id: ObjectId, turn: u64) -> Option<ObjectId> {
        let [_, table, _] = self.slot(position(id, turn as usize % WAYS));
        (self.closed_position(id).is_none()).then(|| ObjectId(table.load(SeqCst)))
    }

    fn closed_position(&self, id: ObjectId) -> Option<usize> {
        let mut positions = (0..WAYS).map(|way| position(id, way));
        positions.find(|position| !is_open(self.slot(*position)[0].load(SeqCst)))
    }

    /// Offers values to the followers, if a slot is free for them.
    pub fn open(&self, id: ObjectId, values: Range<i64>) -> Option<OpenSlot> {
        let count = (values.end - values.start).cast_unsigned();
        let position = self.closed_position(id).filter(|_| count < GENERATION)?;
        let [state, table, end] = self.slot(position);
        table.store(id.0, SeqCst);
        end.store(values.end.cast_unsigned(), SeqCst);
        let generation = next_generation(state.load(SeqCst));
        state.store(generation + count, SeqCst);
        Some(OpenSlot {
            position,
            generation,
        })
    }

    /// Closes a slot, and returns how many of its values are unused: none if a later sequencer has closed it.
    pub fn close(&self, slot: OpenSlot) -> i64 {
        let is_own = |state: u64| state - state % GENERATION == slot.generation;
        let close = |state| is_own(state).then(|| next_generation(state));
        let closed = self.slot(slot.position)[0].fetch_update(SeqCst, SeqCst, close);
        closed.map_or(0, values_left)
    }

    /// Closes the slots of an earlier sequencer. Their values are below all that this one will reserve.
    pub fn close_all(&self) {
        for position in 0..SLOTS {
            let close = |state| is_open(state).then(|| next_generation(state));
            let _ = self.slot(position)[0].fetch_update(SeqCst, SeqCst, close);
        }
    }
}
