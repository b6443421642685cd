//! Handles duplicate keys in a load.

use aurora_engine::{EngineError, Table};
use aurora_os::error::Result;
use aurora_os::io::external_sort::{Merge, SortedRow, Sorter};

use super::{Counts, OnConflict};
use crate::load::error_row::FirstBadRow;

/// Sorted rows with duplicate keys resolved.
pub(super) struct Unique<'s> {
    rows: Merge<'s>,
    next: Option<SortedRow>,
    on_conflict: OnConflict,
    table: &'s Table,
    /// The earliest duplicate, if duplicates are errors.
    pub(super) first_bad: FirstBadRow,
}

impl<'s> Unique<'s> {
    pub(super) fn new(
        sorter: &'s mut Sorter,
        on_conflict: OnConflict,
        table: &'s Table,
    ) -> Result<Unique<'s>> {
        let mut rows = sorter.sorted()?;
        Ok(Unique {
            next: rows.next_row()?,
            rows,
            on_conflict,
            table,
            first_bad: FirstBadRow::default(),
        })
    }

    pub(super) fn next(&mut self, counts: &mut Counts) -> Result<Option<SortedRow>> {
        let Some(mut row) = self.next.take() else {
            return Ok(None);
        };
        loop {
            self.next = self.rows.next_row()?;
            let Some(twin) = self.next.take_if(|next| next.key == row.key) else {
                return Ok(Some(row));
            };
            if self.replaces(&twin, Some(row.input_index), counts) {
                row = twin;
            }
        }
    }

    /// Resolves a duplicate key, and returns whether `row` wins. `other` is the input position of the earlier row, or
    /// `None` for a row of the table.
    pub(super) fn replaces(
        &mut self,
        row: &SortedRow,
        other: Option<u64>,
        counts: &mut Counts,
    ) -> bool {
        let duplicate = || EngineError::LoadDuplicate {
            table: self.table.name.clone(),
            key: self.table.show_key(&row.key),
            row: row.input_index,
            other,
        };
        match self.on_conflict {
            OnConflict::Replace => counts.replaced += 1,
            OnConflict::Skip => counts.skipped += 1,
            OnConflict::Error => self
                .first_bad
                .note_with_position(row.input_index, duplicate),
        }
        self.on_conflict == OnConflict::Replace
    }
}
