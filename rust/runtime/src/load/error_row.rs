//! Chooses the row that a failed load reports.
//!
//! Rules are checked in the order of some key, and the caller knows rows in the order in which they came. So a bad row does not end
//! the checks: it is noted, and at their end the earliest is named.

use aurora_engine::EngineError;

/// Of the bad rows so far the one that came first, with its error.
#[derive(Default)]
pub(crate) struct Blame(Option<(u64, EngineError)>);

impl Blame {
    /// Notes a row by an error that does not say its number.
    pub(crate) fn note(&mut self, row: u64, error: impl FnOnce() -> EngineError) {
        self.note_numbered(row, || EngineError::LoadRow {
            row,
            source: Box::new(error()),
        });
    }

    /// Notes a row by an error that does. It is made only if the row is the first: every row may be bad.
    pub(crate) fn note_numbered(&mut self, row: u64, error: impl FnOnce() -> EngineError) {
        if self.would_name(row) {
            self.0 = Some((row, error()));
        }
    }

    /// Takes over what other checks have found so far.
    pub(crate) fn take_from(&mut self, other: &mut Blame) {
        if let Some((row, error)) = other.0.take() {
            self.note_numbered(row, || error);
        }
    }

    /// Whether a row came before all that are known to be bad.
    pub(crate) fn would_name(&self, row: u64) -> bool {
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
