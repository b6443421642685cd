//! Chooses the row that a failed load reports.
//!
//! Constraints are checked in key order, but the error should name the first invalid row in input order. So an invalid
//! row is only recorded, and the earliest is reported when the checks end.

use aurora_engine::EngineError;

/// The input position and error of the earliest invalid row so far.
#[derive(Default)]
pub(crate) struct FirstBadRow(Option<(u64, EngineError)>);

impl FirstBadRow {
    /// Records an invalid row, adding its position to the error.
    pub(crate) fn note(&mut self, row: u64, error: impl FnOnce() -> EngineError) {
        self.note_with_position(row, || EngineError::LoadRow {
            row,
            source: Box::new(error()),
        });
    }

    /// Records an invalid row whose error already has its position. Every row may be invalid, so the error is built
    /// only for the earliest.
    pub(crate) fn note_with_position(&mut self, row: u64, error: impl FnOnce() -> EngineError) {
        if self.is_earliest(row) {
            self.0 = Some((row, error()));
        }
    }

    /// Moves the invalid row recorded in `other` into `self`, keeping whichever comes first in the input.
    pub(crate) fn take_from(&mut self, other: &mut FirstBadRow) {
        if let Some((row, error)) = other.0.take() {
            self.note_with_position(row, || error);
        }
    }

    /// Whether input position `row` precedes every invalid row recorded so far.
    pub(crate) fn is_earliest(&self, row: u64) -> bool {
        self.0.as_ref().is_none_or(|(first, _)| row < *first)
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_none()
    }

    /// Fails with the error of the first bad row, if there is one.
    pub(crate) fn check(&self) -> Result<(), EngineError> {
        self.0
            .as_ref()
            .map_or(Ok(()), |(_, error)| Err(error.clone()))
    }
}
