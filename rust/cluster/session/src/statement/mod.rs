//! Statements: reads and writes of rows. Each owns its arguments and is tried until it finishes.

mod json;
pub(crate) mod long_values;
pub(crate) mod lookup;
pub(crate) mod read;
pub(crate) mod row_change;
pub(crate) mod row_key;
pub(crate) mod write;
pub(crate) mod write_many;

use aurora_engine::Txn;

use crate::database::Database;
use crate::step::{Engine, Tried};

/// Work that a transaction runs as one statement.
pub trait Statement {
    /// Its result.
    type Output;

    /// Whether it writes or locks. A cluster that takes no writes rejects it before anything is buffered.
    fn writes(&self) -> bool {
        true
    }

    /// Whether it takes the key from a row that others may refer to.
    fn may_cascade(&self) -> bool {
        false
    }

    /// Whether a halted attempt leaves some of its writes behind. It then runs to its end under a savepoint.
    fn writes_in_steps(&self) -> bool {
        false
    }

    /// Tries it once. After a halt it is tried again, so it keeps its progress in `self`.
    fn attempt(&mut self, db: &Database, engine: &Engine, txn: &mut Txn) -> Tried<Self::Output>;
}
