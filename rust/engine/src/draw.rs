//! The requests for auto-increment values, which a follower sends to the sequencer, and their answers.

use std::ops::Range;
use std::sync::{Arc, OnceLock};

use aurora_page::{Lsn, ObjectId};
use serde::{Deserialize, Serialize};

/// The size of an ordinary range: the most values that one MTR reserves for single-row inserts.
pub(crate) const RANGE: i64 = 1000;

/// A request that takes values from a counter, or moves it past an explicit one.
#[derive(Clone, Copy, PartialEq, Debug, Serialize, Deserialize)]
pub struct Draw {
    pub(crate) table: ObjectId,
    /// The counter first skips the values below this one.
    pub(crate) least: i64,
    /// The fewest values to take, unless the counter ends before.
    needed: i64,
    /// The most values to take.
    pub(crate) wanted: i64,
    /// The most further values to take for later rows.
    pub(crate) ahead: i64,
    /// The size of a new reservation.
    pub(crate) count: i64,
}

impl Draw {
    pub(crate) fn of_values(table: ObjectId, wanted: i64, count: i64) -> Draw {
        Draw {
            table,
            least: 1,
            needed: wanted.min(1),
            wanted,
            ahead: 0,
            count,
        }
    }

    pub(crate) fn of_interval(table: ObjectId, length: i64) -> Draw {
        Draw {
            needed: length,
            ..Draw::of_values(table, length, RANGE + length - 1)
        }
    }

    /// The same draw for a single value.
    pub(crate) fn first(self) -> Draw {
        Draw::of_values(self.table, 1, self.count)
    }

    pub(crate) fn past(table: ObjectId, value: i64, count: i64) -> Draw {
        Draw {
            least: value.saturating_add(1),
            ..Draw::of_values(table, 0, count)
        }
    }

    /// The values that it takes from `unused`, which continues at their end. `None` if it needs later ones.
    #[inline]
    pub(crate) fn within(&self, unused: &Range<i64>) -> Option<Range<i64>> {
        let first = unused.start.max(self.least);
        let needed = first.saturating_add(self.needed);
        // Explicit values that are below the counter give no reason to expect higher ones.
        let ahead = match self.wanted > 0 || first > unused.start {
            true => self.ahead,
            false => 0,
        };
        let end = first.saturating_add(self.wanted).saturating_add(ahead);
        (needed <= unused.end).then(|| first..end.clamp(first, unused.end))
    }
}

/// Values that the sequencer has given to one statement of a follower.
#[derive(Clone, Copy, PartialEq, Debug, Serialize, Deserialize)]
pub struct Drawn {
    pub(crate) table: ObjectId,
    pub(crate) next: i64,
    pub(crate) end: i64,
    /// The LSN of their reservation. Together with the ticket, it identifies the draw.
    pub(crate) reserved: Lsn,
    pub(crate) ticket: u64,
}

/// A follower's request to the sequencer. Repeating one can only skip values.
#[derive(Clone, Copy, PartialEq, Debug, Serialize, Deserialize)]
pub enum AutoValueRequest {
    /// Draws from a counter.
    Draw(Draw),
    /// Returns a statement's unused values, and shortens the table's range to the ordinary size.
    Return(ObjectId, Option<Drawn>),
}

/// What a follower must send to `Engine::serve_auto_values` at the sequencer.
#[derive(Clone, PartialEq, Debug)]
pub struct AutoValueCall {
    /// The request.
    pub request: AutoValueRequest,
    pub(crate) answer: Arc<OnceLock<Drawn>>,
}

impl AutoValueCall {
    /// Passes the sequencer's answer to the statement.
    pub fn answer(&self, drawn: Drawn) {
        let _ = self.answer.set(drawn);
    }
}
