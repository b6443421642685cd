//! What an engine knows in memory about auto-increment counters.

use std::ops::Range;
use std::sync::Arc;

use aurora_page::{Lsn, ObjectId};
use rustc_hash::FxHashMap;

use crate::draw::Draw;
use crate::engine::shared_ranges::{OpenSlot, SharedRanges, SharedWords};

/// Reserved values of one counter.
#[derive(Clone, Copy)]
pub(crate) struct Reserved {
    pub next: i64,
    /// The exclusive end of the values that may be used.
    pub end: i64,
    /// The counter as the reservation stored it. It is above `end` while a shorter reservation is being made.
    pub stored: i64,
    /// The LSN of the reservation. The values may be used once it is durable.
    pub lsn: Lsn,
    /// The ticket of the last draw, or 0. Only that draw's values can be taken back.
    pub last_draw: u64,
    /// While there is one, it has the next value.
    slot: Option<OpenSlot>,
}

impl Reserved {
    pub fn new(next: i64, end: i64, lsn: Lsn) -> Reserved {
        Reserved {
            next,
            end,
            stored: end,
            lsn,
            last_draw: 0,
            slot: None,
        }
    }
}

/// What a follower knows about a counter that it has drawn from.
#[derive(Default)]
pub(crate) struct Followed {
    /// The counter is past all values below this one.
    pub passed: Option<i64>,
    /// The LSN at which the counter was last set. Values that were reserved before it are void.
    pub reset: Lsn,
}

/// The counters of an engine. The writer has reserved ranges, and a follower has none.
#[derive(Default)]
pub(crate) struct Ranges {
    reserved: FxHashMap<ObjectId, Reserved>,
    pub followed: FxHashMap<ObjectId, Followed>,
    pub shared: Option<SharedRanges>,
    /// The last ticket.
    draws: u64,
}

impl Ranges {
    /// Begins or ends the use of shared memory.
    pub fn share(&mut self, words: Option<Arc<dyn SharedWords>>) {
        for id in self.ids() {
            self.own(id);
        }
        self.shared = words.map(SharedRanges);
    }

    /// The tables that have a range, in order.
    pub fn ids(&self) -> Vec<ObjectId> {
        let mut ids = Vec::from_iter(self.reserved.keys().copied());
        ids.sort_unstable();
        ids
    }

    /// A table's range, from which followers then take no values until it is lent again.
    #[inline]
    pub fn own(&mut self, id: ObjectId) -> Option<&mut Reserved> {
        let range = self.reserved.get_mut(&id)?;
        if let Some((slot, shared)) = range.slot.take().zip(self.shared.as_ref()) {
            range.next = range.end - shared.close(slot);
        }
        Some(range)
    }

    /// Lets the followers on this machine take values from a table's range, which must be durable.
    pub fn lend(&mut self, id: ObjectId) {
        self.own(id);
        if let Some(other) = (self.shared.as_ref()).and_then(|it| it.occupant(id, self.draws)) {
            self.own(other);
        }
        if let Some((range, shared)) = self.reserved.get_mut(&id).zip(self.shared.as_ref()) {
            range.slot = shared.open(id, range.next..range.end);
        }
    }

    /// Takes values from a table's range while it is lent, as a follower would. Also returns the LSN of their reservation.
    #[inline]
    pub fn take_lent(&self, draw: Draw) -> Option<(Range<i64>, Lsn)> {
        let shared = self.shared.as_ref()?;
        let range = (self.reserved.get(&draw.table)).filter(|range| range.slot.is_some())?;
        let unused = shared.update(draw.table, |unused| Some(draw.within(unused)?.end))?;
        Some((draw.within(&unused)?, range.lsn))
    }

    /// The next value of a table's range, whether that is here or in shared memory.
    pub fn peek(&self, id: ObjectId) -> Option<i64> {
        let look = |shared: &SharedRanges| shared.update(id, |unused| Some(unused.start));
        let lent = self.shared.as_ref().and_then(look);
        let own = |range: &Reserved| range.slot.map_or(range.next, |_| range.end);
        (lent.map(|unused| unused.start)).or_else(|| self.reserved.get(&id).map(own))
    }

    pub fn next_ticket(&mut self) -> u64 {
        self.draws += 1;
        self.draws
    }

    pub fn insert(&mut self, id: ObjectId, range: Reserved) {
        self.remove(id);
        self.reserved.insert(id, range);
    }

    pub fn remove(&mut self, id: ObjectId) {
        self.own(id);
        self.reserved.remove(&id);
    }

    /// Notes in a follower that the MTR at `lsn` has set a counter.
    pub fn note_reset(&mut self, id: ObjectId, lsn: Lsn) {
        if let Some(followed) = self.followed.get_mut(&id) {
            (followed.passed, followed.reset) = (None, lsn);
        }
    }

    pub fn clear(&mut self) {
        for id in self.ids() {
            self.remove(id);
        }
        self.followed.clear();
    }
}
