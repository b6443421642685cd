//! Transition tables: the old or the new rows of a statement, for its AFTER triggers.

use aurora_datum::{Array, Datum, Result};

use super::Firing;
use crate::execute::RowFile;

pub(super) struct TransitionTable(RowFile);

impl TransitionTable {
    pub fn new(firing: Firing<'_>) -> TransitionTable {
        TransitionTable(RowFile::new(Some(firing.txn), 1))
    }

    pub fn push(&mut self, image: Datum) -> Result<()> {
        self.0.push([image])
    }

    /// The value that stands for it in a function.
    pub fn value(&mut self) -> Result<Datum> {
        let rows = (0..self.0.len()).map(|index| Ok(self.0.row(index)?[0].clone()));
        Ok(Array::new(rows.collect::<Result<_>>()?).into())
    }
}
