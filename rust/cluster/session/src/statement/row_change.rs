//! A write as a list of row changes, for a table whose rows only the SQL layer can write.

use aurora_engine::{EngineError, Txn};
use aurora_page::{KeyBuf, Value};

use crate::statement::Statement;
use crate::step::{Engine, Tried};

/// A change of one row. Without a key there is no such row, and only statement triggers fire.
pub enum RowChange {
    /// Inserts a row. Null in the auto-increment column asks for the next number.
    Insert(Vec<Value>),
    /// The same, unless a row has its key.
    InsertOrSkip(Vec<Value>),
    /// The same, or replaces the row with its key, except for the listed columns.
    Upsert(Vec<Value>, Vec<u16>),
    /// Assigns columns.
    Update(Option<KeyBuf>, Vec<(u16, Value)>),
    /// Deletes a row.
    Delete(Option<KeyBuf>),
}

/// Changes that may come from a temporary file.
pub type ChangeList = Box<dyn Iterator<Item = Result<RowChange, EngineError>> + Send>;

impl RowChange {
    pub(super) fn alone(self) -> ChangeList {
        Box::new(std::iter::once(Ok(self)))
    }
}

/// A statement that can leave its writes to the caller.
pub trait RowChanges: Statement {
    /// Finds what it would change. As [`Statement::attempt`], it is tried again after a halt.
    fn changes(&mut self, engine: &Engine, txn: &mut Txn) -> Tried<ChangeList>;

    /// Whether it changes rows without giving all their columns.
    fn keeps_columns(&self) -> bool {
        false
    }

    /// Its result once so many rows were written.
    fn output(written: usize) -> Self::Output;
}
