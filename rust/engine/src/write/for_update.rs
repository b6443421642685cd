//! Range reads for update: a cursor over a table or an index that locks each row it returns.

use std::collections::VecDeque;
use std::sync::Arc;

use aurora_page::{KeyBuf, Lsn};
use aurora_proto::Volume;

use crate::engine::Engine;
use crate::error::{Attempt, Stop};
use crate::index::cursor::IndexCursor;
use crate::locks::{Acquisition, LockMode, LockWaitPolicy};
use crate::read::cursor::{Block, Cursor, RangeSpec};
use crate::schema::index::Index;
use crate::schema::table::Table;
use crate::storage::row::RowView;
use crate::txn::Txn;

/// A cursor that locks each row as it returns it.
///
/// It first reads candidate rows, then locks and rereads each one. A row that was deleted meanwhile, or has left the
/// index range, is skipped. Skipped rows do not count toward the limit.
pub struct LockingCursor {
    table: Arc<Table>,
    /// The index to scan; `None` for the primary key.
    index: Option<Arc<Index>>,
    spec: RangeSpec,
    mode: LockMode,
    waiting: LockWaitPolicy,
    left: usize,
    /// The remaining candidate rows of the current block, as read before locking.
    rows: VecDeque<(KeyBuf, RowView)>,
    candidates: Option<Candidates>,
}

/// The cursor that yields candidate rows before they are locked. Reading them does not count as the transaction's
/// first read, so taking a lock may still advance its snapshot.
enum Candidates {
    ByKey(Cursor),
    ByIndex(Box<IndexCursor>),
}

impl Candidates {
    fn at(&self) -> Lsn {
        match self {
            Candidates::ByKey(cursor) => cursor.at(),
            Candidates::ByIndex(cursor) => cursor.at(),
        }
    }

    fn next_block<V: Volume>(&mut self, engine: &Engine<V>, txn: &Txn) -> Attempt<Option<Block>> {
        match self {
            Candidates::ByKey(cursor) => cursor.next_block(engine),
            Candidates::ByIndex(cursor) => cursor.next_block(engine, txn),
        }
    }
}

impl LockingCursor {
    /// Creates a cursor positioned before the first row.
    pub fn new(table: Arc<Table>, spec: RangeSpec, waiting: LockWaitPolicy) -> LockingCursor {
        LockingCursor {
            table,
            index: None,
            mode: LockMode::Exclusive,
            waiting,
            left: spec.limit.unwrap_or(usize::MAX),
            spec: RangeSpec {
                limit: None,
                ..spec
            },
            rows: VecDeque::new(),
            candidates: None,
        }
    }

    /// Scans `index` instead of the primary key. The locks are still on the rows, not on their entries.
    pub fn by_index(self, index: Arc<Index>) -> LockingCursor {
        LockingCursor {
            index: Some(index),
            ..self
        }
    }

    /// Uses `mode` instead of exclusive locks.
    pub fn in_mode(self, mode: LockMode) -> LockingCursor {
        LockingCursor { mode, ..self }
    }

    /// Locks and returns the next row; `None` at the end. The cursor keeps its position if a call must be retried, as
    /// after a cache miss.
    pub fn next<V: Volume>(
        &mut self,
        engine: &Engine<V>,
        txn: &mut Txn,
    ) -> Attempt<Option<RowView>> {
        self.next_if(engine, txn, &mut |_, _| Ok(true))
    }

    /// Locks and returns the next row that `wanted` accepts; `None` at the end. `wanted` gets the row and its read
    /// point twice: before the lock, so that other rows stay unlocked, and again after it. The cursor keeps its
    /// position after a cache miss, a lock wait or an error.
    pub fn next_if<V: Volume, E: From<Stop>>(
        &mut self,
        engine: &Engine<V>,
        txn: &mut Txn,
        wanted: &mut dyn FnMut(&RowView, Lsn) -> Result<bool, E>,
    ) -> Result<Option<RowView>, E> {
        engine.prepare(txn, &self.table, "range for update")?;
        while self.left > 0 && self.fill(engine, txn)? {
            let Some((key, seen)) = self.rows.front() else {
                break;
            };
            let read_at = self.candidates.as_ref().map(Candidates::at);
            if !wanted(seen, read_at.unwrap_or(txn.snapshot()))? {
                self.rows.pop_front();
                continue;
            }
            let taken = engine.lock_as(txn, &self.table, key, (self.mode, self.waiting))?;
            if txn.is_unread() && read_at != Some(txn.snapshot()) {
                // Taking the lock advanced the snapshot, so restart the scan there. The lock stays held, so this
                // terminates.
                self.candidates = None;
                self.rows.clear();
                continue;
            }
            let row = match taken {
                Acquisition::Skipped => None,
                Acquisition::Acquired | Acquisition::AlreadyHeld => {
                    engine.current(txn, &self.table, key)?
                }
            };
            let qualifies = match &row {
                Some(row) => self.is_within(engine, txn, row)? && wanted(row, txn.snapshot())?,
                None => false,
            };
            self.rows.pop_front();
            if qualifies {
                self.left -= 1;
                return Ok(row);
            }
        }
        txn.freeze_snapshot();
        Ok(None)
    }

    /// Whether a row is still in the index range. The previous lock holder may have changed its indexed columns.
    fn is_within<V: Volume>(&self, engine: &Engine<V>, txn: &Txn, row: &RowView) -> Attempt<bool> {
        let Some(Candidates::ByIndex(cursor)) = &self.candidates else {
            return Ok(true);
        };
        let entry = engine.entry_of(txn, &self.table, cursor.index(), row)?;
        Ok(entry.is_some_and(|entry| self.spec.contains(&entry.key)))
    }

    fn open<V: Volume>(&self, engine: &Engine<V>, txn: &Txn) -> Attempt<Candidates> {
        let (table, spec) = (&self.table, self.spec.clone());
        let Some(known) = &self.index else {
            return engine.open_range(txn, table, spec).map(Candidates::ByKey);
        };
        let index = engine.matching_index(txn, table, known)?;
        let cursor = engine.open_index_range(txn, table, &index, spec)?;
        Ok(Candidates::ByIndex(Box::new(
            cursor.with_expected_rows(self.left),
        )))
    }

    /// Refills the candidate rows if there are none. Returns false at the end of the range.
    fn fill<V: Volume>(&mut self, engine: &Engine<V>, txn: &Txn) -> Attempt<bool> {
        while self.rows.is_empty() {
            let Some(candidates) = &mut self.candidates else {
                self.candidates = Some(self.open(engine, txn)?);
                continue;
            };
            let Some(block) = candidates.next_block(engine, txn)? else {
                return Ok(false);
            };
            let keys = block.keys(&self.table)?;
            self.rows = keys.into_iter().zip(block.rows()?).collect();
        }
        Ok(true)
    }
}
