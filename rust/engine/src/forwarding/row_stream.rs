//! Sends the rows of a spilled transaction from a follower to a sequencer in another process.
//!
//! The rows do not fit in one message, so the write set arrives without them. The sequencer then asks for one batch at a
//! time, which bounds the memory of both sides and lets other messages use the link in between.
//!
//! ```text
//!   follower                      sequencer
//!   Commit (no rows)      ──>
//!                         <──     asks for rows
//!   Rows                  ──>     checks the batch, and spills it to its own temporary file
//!                         <──     asks for rows
//!   Rows (the last)       ──>     commits
//! ```
//! The follower keeps its spilled rows until it knows the outcome. After a failover it resends them from the start.
//! A large journal travels in the same way, before any rows.

use aurora_page::{ObjectId, wire};
use serde::{Deserialize, Serialize};

use crate::error::EngineError;
use crate::forwarding::write_set::{ListedTable, RowChange, RowWrite, TableRef};
use crate::txn::journal::JournalReader;
use crate::txn::{Txn, WriteCursor};

/// A batch ends as soon as its size exceeds this many bytes. Batches are small because the follower cannot apply
/// commits from the feed while it reads one.
const BATCH_BYTES: u64 = 256 << 10;

/// Consecutive rows of a spilled transaction, in the order of table ids and keys.
#[derive(Debug, Serialize, Deserialize)]
pub struct RowBatch {
    pub(super) tables: Vec<ListedTable>,
    /// The next part of a large journal.
    #[serde(with = "wire::bytes")]
    pub(super) steps: Vec<u8>,
    is_last: bool,
}

impl RowBatch {
    /// Whether the transaction has no further rows.
    pub fn is_last(&self) -> bool {
        self.is_last
    }
}

/// A position in a transaction's journal and rows.
#[derive(Default)]
pub(super) struct RowStream {
    journal: JournalReader,
    /// The current table, and its rows that were not sent. `None` is the start.
    rows: Option<(ObjectId, Box<WriteCursor>)>,
}

impl RowStream {
    /// Reads the next batch. It is no larger than the spill threshold `spill_bytes`, apart from its last row.
    pub fn next_batch(&mut self, txn: &Txn, spill_bytes: u64) -> Result<RowBatch, EngineError> {
        let mut steps = Vec::new();
        if txn.writes.journal.is_large() && self.journal.read(&txn.writes, &mut steps)? {
            return Ok(RowBatch {
                tables: Vec::new(),
                steps,
                is_last: false,
            });
        }
        let mut unsent = Vec::from_iter(txn.writes.applied_tables().filter(|_| txn.is_spilled()));
        unsent.retain(|table| self.rows.as_ref().is_none_or(|(id, _)| table.id >= *id));
        unsent.sort_unstable_by_key(|table| table.id);
        let (mut tables, mut bytes) = (Vec::new(), 0);
        for table in unsent {
            let mut cursor = match self.rows.take() {
                Some((_, open)) => open,
                None => Box::new(txn.writes.cursor(table.id, &[])?),
            };
            let mut rows = Vec::new();
            while bytes <= BATCH_BYTES.min(spill_bytes)
                && let Some((key, write)) = cursor.next()?
            {
                let change = RowChange::of(write);
                bytes += (size_of::<RowWrite>() + key.len() + change.bytes()) as u64;
                rows.push(RowWrite { key, change });
            }
            tables.push((TableRef::of(table), rows));
            if cursor.peek().is_some() {
                self.rows = Some((table.id, cursor));
                break;
            }
        }
        let is_last = self.rows.is_none();
        Ok(RowBatch {
            tables,
            steps,
            is_last,
        })
    }
}
