//! Numbers the rows of a statement as MySQL does.
//!
//! Its drivers compute the keys of a multi-row insert from the first one, so those must be consecutive. A statement takes
//! an *interval* with a value for each of its rows. One that does not know its rows takes 1, 2, 4 values and so on.
//! Values that are left at its end are skipped.

use std::ops::Range;

use aurora_page::Value;
use aurora_proto::Volume;

use crate::catalog::numbering::{Numbering, checked_value};
use crate::draw::Draw;
use crate::engine::Engine;
use crate::error::Attempt;
use crate::schema::table::Table;

const INTERVAL_MAX: i64 = 65_535;

/// The intervals of a statement, which inserts into one table.
#[derive(Default)]
pub struct Intervals {
    unused: Range<i64>,
    count: u32,
    /// How many more rows the last interval was taken for. Rows with explicit values count too.
    rows_left: i64,
    /// The value of the present row, until that is inserted.
    tentative: Option<i64>,
}

impl Intervals {
    /// Notes that the present row has been inserted.
    pub fn keep(&mut self) {
        self.tentative = None;
    }

    /// Gives the value of a row that is not inserted to the next one.
    pub fn reuse(&mut self) {
        match self.tentative.take() {
            Some(value) => self.unused.start = value,
            None => self.rows_left -= 1,
        }
    }

    fn next_length(&self, expected_rows: i64) -> i64 {
        let length = match (self.rows_left, self.count) {
            (left @ 1.., _) => left,
            (_, 0) => expected_rows.max(1),
            (_, count) => 1 << count.min(16),
        };
        length.min(INTERVAL_MAX)
    }
}

impl<V: Volume> Engine<V> {
    /// As [`Engine::number_row`], from the statement's intervals.
    pub fn number_row_in_intervals(
        &self,
        table: &Table,
        row: &mut [Value],
        numbering: &mut Numbering,
        now_us: i64,
    ) -> Attempt<()> {
        let Some(auto) = table.auto.map(usize::from) else {
            return Ok(());
        };
        if let Value::Int(value) = row[auto] {
            self.number_row(table, row, numbering, now_us)?;
            let intervals = &mut numbering.intervals;
            intervals.unused.start = intervals.unused.start.max(value.saturating_add(1));
            intervals.tentative = None;
        } else {
            if numbering.intervals.unused.is_empty() {
                self.take_interval(table, numbering, now_us)?;
            }
            let intervals = &mut numbering.intervals;
            intervals.tentative = intervals.unused.next();
            row[auto] = checked_value(table, auto, intervals.tentative)?;
        }
        numbering.intervals.rows_left -= 1;
        Ok(())
    }

    fn take_interval(&self, table: &Table, numbering: &mut Numbering, now_us: i64) -> Attempt<()> {
        // The interval must begin with any values that were drawn ahead of explicit ones.
        if !numbering.is_calling() {
            self.end_numbering(numbering, now_us)?;
        }
        let length = numbering.intervals.next_length(numbering.expected);
        let draw = Draw::of_interval(table.id, length);
        let unused = self.take_values(table, (draw, 1), numbering, now_us)?;
        let intervals = &mut numbering.intervals;
        (intervals.unused, intervals.rows_left) = (unused, length);
        intervals.count += 1;
        Ok(())
    }
}
